//! Tests of the role of this node: when it ends, and what its hooks are told.

use super::*;
use crate::executor::leftovers::Leftovers;
use crate::ipc::RoleOrder;

/// The fence window of the cluster. That of the file is another one.
const FENCE: Span = Span::from_millis(300);
/// Logs its event, and the role with its epoch.
const TELLS: &str = "echo $1 $BOSS_ROLE $BOSS_ROLE_EPOCH >>@/log";

impl Queue {
    /// Gives this node the role green until then.
    pub(super) fn takes(&mut self, epoch: u64, until: Moment) {
        let (role, until, fence_ns) = ("green".to_owned(), until.into(), FENCE.as_nanos());
        let order = RoleOrder::Take { role, epoch, until, fence_ns };
        self.transitions.handle_role(clock::now(), order);
        assert_eq!(self.looks(), None);
    }

    pub(super) fn drops(&mut self, epoch: u64) {
        self.transitions.handle_role(clock::now(), RoleOrder::Drop { epoch });
    }

    /// Does what the loop does after each event. Returns the epoch of a role that is over.
    pub(super) fn looks(&mut self) -> Option<u64> {
        let now = clock::now();
        self.transitions.end_role_in_time(now);
        self.transitions.start_role(now, false);
        self.transitions.take_ended_role(now)
    }
}

fn later() -> Moment {
    clock::now().plus(LONG)
}

#[test]
fn a_role_is_over_when_the_hooks_know_that() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", TELLS);
        let mut queue = Queue::new(bench);
        queue.takes(5, later());
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.takes(5, later());
        assert!(queue.next().await.is_none(), "nothing has changed");
        queue.drops(5);
        assert_eq!((queue.looks(), queue.transitions.active_role()), (None, Some(5)));
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!((queue.looks(), queue.transitions.active_role()), (Some(5), None));
        queue.drops(5);
        assert_eq!(queue.looks(), None, "said once");
        queue.drops(6);
        assert_eq!(queue.looks(), Some(6), "nothing of it is active");
        assert_eq!(queue.bench.lines("log"), ["role green 5", "role"]);
    });
}

#[test]
fn a_role_ends_by_itself_when_either_clock_reaches_its_end_and_is_not_extended_then() {
    run(async {
        let mut queue = Queue::new(Bench::new());
        let until = later();
        queue.takes(5, until);
        let longer = until.plus(LONG);
        let fence_ns = FENCE.as_nanos();
        let keep = RoleOrder::Keep { epoch: 5, until: longer.into(), fence_ns };
        queue.transitions.handle_role(clock::now(), keep.clone());
        queue.transitions.end_role_in_time(until);
        assert!(queue.transitions.role.present().is_some());
        queue.transitions.end_role_in_time(Moment { boot: longer.boot, raw: until.raw });
        queue.transitions.handle_role(clock::now(), keep);
        assert!(queue.transitions.role.present().is_none());
        // It can have the same role again when the end was told.
        queue.takes(5, later());
        assert!(queue.transitions.role.present().is_none());
        while queue.transitions.active_role().is_some() {
            queue.next().await;
            queue.looks();
        }
        queue.takes(5, later());
        assert!(queue.transitions.role.present().is_some());
        queue.transitions.end_role_without_elector(clock::now());
        assert!(queue.transitions.role.present().is_none());
    });
}

#[test]
fn a_promote_ends_role_hooks_and_the_boss_is_told_what_holds_then() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{TELLS}; [ \"$1 $BOSS_ROLE\" != 'role green' ] || sleep 60"));
        let mut queue = Queue::new(bench);
        queue.takes(5, later());
        queue.logged("role green 5").await;
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.machine.borrow_mut().handle_promoted(clock::now(), true);
        queue.drops(5);
        assert_eq!(queue.looks(), None, "the hooks may have begun something");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.looks(), Some(5));
        assert_eq!(queue.bench.lines("log"), ["role green 5", "promote green 5", "role"]);
    });
}

#[test]
fn a_hook_that_hangs_delays_the_next_server_for_the_fence_window_only() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{TELLS}; [ -n \"$BOSS_ROLE\" ] || sleep 60"));
        let mut queue = Queue::new(bench);
        queue.takes(5, later());
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.drops(5);
        queue.looks();
        queue.logged("role").await;
        let over = clock::now().plus(FENCE);
        assert_eq!(queue.transitions.take_ended_role(over), Some(5));
        // The next role ends that call.
        queue.takes(6, later());
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.looks();
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.bench.lines("log"), ["role green 5", "role", "role green 6"]);
    });
}

#[test]
fn after_a_crash_the_hooks_have_the_last_fence_window_of_the_cluster() {
    run(async {
        let mut queue = Queue::new(Bench::new());
        queue.transitions.end_last_role(clock::now(), Leftovers::default());
        queue.takes(5, later());
        let longer = Span::from_secs(77);
        let keep = RoleOrder::Keep { epoch: 5, until: later().into(), fence_ns: longer.as_nanos() };
        queue.transitions.handle_role(clock::now(), keep);
        queue.transitions.records.ask(|| ()).await.expect("written");

        let (mut queue, now) = (Queue::new(queue.bench), clock::now());
        queue.transitions.end_last_role(now, Leftovers::default());
        let outcome = queue.outcomes.recv().await.expect("we hold a sender");
        assert!(queue.transitions.finished(outcome).is_none(), "its tasks have ended");
        assert_eq!(queue.transitions.role_wake(), Some(now.plus(longer)));
    });
}

#[test]
fn after_a_crash_the_hooks_are_told_that_the_last_role_is_over() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", TELLS);
        let mut queue = Queue::new(bench);
        queue.transitions.end_last_role(clock::now(), Leftovers::default());
        assert_eq!(queue.transitions.active_role(), None, "there was none");
        queue.takes(5, later());
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.transitions.records.ask(|| ()).await.expect("written");

        let mut queue = Queue::new(queue.bench);
        queue.transitions.end_last_role(clock::now(), Leftovers::default());
        assert_eq!(queue.transitions.active_role(), Some(5));
        let outcome = queue.outcomes.recv().await.expect("we hold a sender");
        assert!(queue.transitions.finished(outcome).is_none(), "its tasks have ended");
        queue.looks();
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.looks(), Some(5));
        queue.transitions.records.ask(|| ()).await.expect("written");
        assert!(!queue.bench.path("run/role").exists());
        assert_eq!(queue.bench.lines("log"), ["role green 5", "role"]);
    });
}
