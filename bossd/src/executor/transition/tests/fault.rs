//! Tests of the `fault` and `recover` hooks: when they run, and which state they and the scripts for
//! keepalived are told.

use control::model::{Check, CheckState};

use super::*;
use crate::executor::health::ServerHealth;

/// A bench with a check that decides and one with a weight. Its hook logs the event and the state.
pub(super) fn bench(more: &str) -> Bench {
    let mut bench = Bench::new();
    bench.configure(
        "[[check]]\nname = \"web\"\nprocess = \"x\"\n\
         [[check]]\nname = \"more\"\nprocess = \"y\"\nweight = -50\n",
    );
    bench.hook("10-a", &format!("echo \"$1 $BOSS_STATE\" >>@/log; {more}"));
    bench
}

impl Queue {
    /// Sets the result of a check, and calls the hooks if it is their turn after so many seconds.
    pub(super) fn check(
        &mut self,
        health: &mut ServerHealth,
        name: &str,
        state: CheckState,
        after_s: u64,
    ) {
        let (name, kind) = (name.to_owned(), "process".to_owned());
        let said = (state == CheckState::Failing).then(|| "it is gone".to_owned());
        health.set(Check { name, kind, state, weight: None, since_s: 0, said });
        self.health(health, after_s);
    }

    pub(super) fn health(&mut self, health: &ServerHealth, after_s: u64) {
        self.transitions.start_fault(clock::now().plus(Span::from_secs(after_s)), health);
    }

    /// Makes this node boss, or idle again.
    pub(super) async fn acts(&mut self, acts: bool) {
        if acts {
            self.permit(3);
            assert!(matches!(self.next().await, Some(Outcome::Promoted { success: true, .. })));
            self.machine.borrow_mut().handle_promoted(clock::now(), true);
        } else {
            self.machine.borrow_mut().handle_demote(clock::now(), Epoch(3));
            self.demote(3, LONG, false);
            assert!(matches!(self.next().await, Some(Outcome::Demoted { success: true })));
            self.machine.borrow_mut().handle_demoted(clock::now(), true);
        }
    }
}

#[test]
fn hooks_and_scripts_for_keepalived_are_told_of_a_fault_and_of_its_end() {
    run(async {
        let mut bench = bench(":");
        bench.hook(".notify.sh", "echo \"$*\" >>@/log");
        bench.configure(
            "[keepalived]\ninstance = \"VI_1\"\nnotify = \"@/hooks.d/.notify.sh\"\n\
             notify-fault = \"@/hooks.d/.notify.sh fault\"\n\
             notify-backup = \"@/hooks.d/.notify.sh backup\"\n",
        );
        let mut queue = Queue::new(bench);
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.follow("beta");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.health(&health, 1);
        assert!(queue.next().await.is_none(), "a check without a result is no fault");
        queue.check(&mut health, "web", CheckState::Failing, 2);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.check(&mut health, "more", CheckState::Failing, 4);
        assert!(queue.next().await.is_none(), "it cannot be boss anyway");
        queue.follow("gamma");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.check(&mut health, "web", CheckState::Ok, 6);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.check(&mut health, "more", CheckState::Ok, 8);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        let told = [
            "follow BACKUP",
            "backup",
            "INSTANCE VI_1 BACKUP 100",
            "fault FAULT",
            "fault",
            "INSTANCE VI_1 FAULT 100",
            "follow FAULT",
            // Now it can be boss, but others are preferred.
            "fault BACKUP",
            "backup",
            "INSTANCE VI_1 BACKUP 100",
            "recover BACKUP",
        ];
        assert_eq!(queue.bench.lines("log"), told);
    });
}

#[test]
fn a_boss_that_hands_over_because_of_a_fault_first_demotes() {
    run(async {
        let mut queue = Queue::new(bench(":"));
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.acts(true).await;
        queue.check(&mut health, "web", CheckState::Failing, 0);
        assert!(queue.next().await.is_none(), "another node may take over");
        queue.acts(false).await;
        queue.health(&health, 0);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        let told = ["promote MASTER", "demote BACKUP", "fault FAULT"];
        assert_eq!(queue.bench.lines("log"), told);
    });
}

#[test]
fn a_demote_ends_the_fault_hooks_of_a_boss_which_are_called_again() {
    run(async {
        let hangs = "[ \"$1 $BOSS_STATE\" != 'fault MASTER' ] || exec sleep 60";
        let mut queue = Queue::new(bench(hangs));
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.acts(true).await;
        queue.check(&mut health, "web", CheckState::Failing, 0);
        queue.health(&health, 3);
        queue.logged("fault MASTER").await;
        queue.acts(false).await;
        queue.health(&health, 5);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        let told = ["promote MASTER", "fault MASTER", "demote BACKUP", "fault FAULT"];
        assert_eq!(queue.bench.lines("log"), told);
    });
}

#[test]
fn a_fault_that_only_some_hooks_have_heard_is_followed_by_recover() {
    run(async {
        let mut queue = Queue::new(bench("[ $1 != fault ] || exec sleep 60"));
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.check(&mut health, "web", CheckState::Failing, 0);
        queue.logged("fault FAULT").await;
        queue.check(&mut health, "web", CheckState::Ok, 2);
        queue.acts(true).await;
        queue.health(&health, 4);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.health(&health, 6);
        assert!(queue.next().await.is_none(), "they know it now");
        assert_eq!(queue.bench.lines("log"), ["fault FAULT", "promote MASTER", "recover MASTER"]);
    });
}

#[test]
fn a_boss_that_hands_over_long_after_its_fault_is_told_of_it_again() {
    run(async {
        let mut queue = Queue::new(bench(":"));
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.acts(true).await;
        queue.check(&mut health, "web", CheckState::Failing, 0);
        queue.health(&health, 3);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.acts(false).await;
        queue.health(&health, 5);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        let told = ["promote MASTER", "fault MASTER", "demote BACKUP", "fault FAULT"];
        assert_eq!(queue.bench.lines("log"), told);
    });
}
