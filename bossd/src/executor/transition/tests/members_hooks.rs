//! Tests of the `members` hooks: when they run, and that every other event has priority.

use control::model::Presence::{self, Connected, Left, Lost};

use super::super::members_hooks::BETWEEN_CALLS;
use super::*;
use crate::ipc::ListedMember;

/// Logs its event and reason.
const TELLS: &str = "echo \"$1 $BOSS_REASON\" >>@/log";

impl Queue {
    /// Stores this presence of beta and gamma, and starts the hooks if it is their turn.
    pub(super) fn members(&mut self, beta: Presence, gamma: Presence) {
        let list = [("beta", beta), ("gamma", gamma)].map(|(name, presence)| ListedMember {
            name: name.to_owned(),
            entry: "voter at 10.0.0.2:26770".to_owned(),
            is_boss: false,
            presence,
        });
        self.transitions.set_members(self.transitions.facts.clone(), list.into());
        self.transitions.start_members(clock::now());
    }

    /// Starts the hooks as if so many pauses had passed.
    pub(super) fn later(&mut self, pauses: u64) {
        self.transitions.start_members(clock::now().plus(BETWEEN_CALLS.times(pauses)));
    }
}

#[test]
fn only_a_change_of_the_members_is_told_and_the_newest_after_a_pause() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", &format!("{TELLS}; echo \"$BOSS_PRESENCE $BOSS_STATE\" >>@/presence"));
        let mut queue = Queue::new(bench);
        queue.members(Connected, Connected);
        assert!(queue.next().await.is_none(), "this is what the hooks know");
        queue.members(Left, Connected);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        // These changes come too soon. The last but one is taken back by the last.
        queue.members(Connected, Lost);
        queue.members(Connected, Connected);
        assert!(queue.next().await.is_none(), "too soon");
        queue.later(1);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.members(Connected, Connected);
        queue.later(3);
        assert!(queue.next().await.is_none(), "nothing has changed");
        assert_eq!(queue.bench.lines("log"), ["members beta left", "members beta is connected"]);
        assert_eq!(queue.bench.lines("presence")[0], "beta=left gamma=connected BACKUP");
    });
}

#[test]
fn a_promote_ends_members_hooks_which_are_called_again_on_the_boss() {
    run(async {
        let bench = Bench::new();
        bench.hook(
            "10-a",
            &format!("{TELLS}; [ \"$1 $BOSS_STATE\" != 'members BACKUP' ] || exec sleep 60"),
        );
        let mut queue = Queue::new(bench);
        queue.members(Connected, Connected);
        queue.members(Lost, Connected);
        queue.logged("members beta was lost").await;
        queue.permit(3);
        queue.later(1);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.machine.borrow_mut().handle_promoted(clock::now(), true);
        queue.later(3);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.members(Connected, Connected);
        queue.demote(3, LONG, true);
        queue.later(5);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.later(7);
        assert!(
            queue.next().await.is_none(),
            "the machine does not know yet that nothing is active"
        );
        let log = queue.bench.lines("log");
        let events: Vec<_> = log.iter().filter_map(|line| line.split(' ').next()).collect();
        assert_eq!(events, ["members", "promote", "members", "demote"]);
    });
}

#[test]
fn a_follow_ends_members_hooks_and_a_hook_that_fails_changes_nothing() {
    run(async {
        let bench = Bench::new();
        bench
            .hook("10-a", &format!("{NOTE}; [ $1 != members ] || [ -e @/known ] || exec sleep 60"));
        bench.hook("20-b", &format!("{NOTE}; [ $1 != members ]"));
        let mut queue = Queue::new(bench);
        queue.members(Connected, Connected);
        queue.members(Connected, Lost);
        queue.logged("members 10-a").await;
        queue.bench.touch("known");
        queue.follow("beta");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)), "the members hooks ended");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)), "the follow hooks ended");
        queue.later(1);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        let calls = ["members 10-a", "follow 10-a", "follow 20-b", "members 10-a", "members 20-b"];
        assert_eq!(queue.bench.lines("log"), calls);
        queue.members(Connected, Lost);
        queue.later(3);
        assert!(queue.next().await.is_none(), "the failed call is not repeated");
    });
}

#[test]
fn a_change_that_only_some_hooks_have_heard_is_taken_back() {
    run(async {
        let bench = Bench::new();
        let hangs = "[ \"$BOSS_REASON\" != 'beta was lost' ] || exec sleep 60";
        bench.hook("10-a", &format!("[ $1 = members ] || exit 0; {TELLS}; {hangs}"));
        let mut queue = Queue::new(bench);
        queue.members(Connected, Connected);
        queue.members(Lost, Connected);
        queue.logged("members beta was lost").await;
        queue.members(Connected, Connected);
        queue.follow("beta");
        while queue.next().await.is_some() {}
        queue.later(2);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.bench.lines("log")[1..], ["members beta is connected"]);
    });
}

#[test]
fn later_events_get_the_new_address_of_the_same_boss() {
    run(async {
        let mut queue = Queue::new(Bench::new());
        queue.follow("beta");
        while queue.next().await.is_some() {}
        let mut after = |boss: &str, address: &str| {
            let (current, current_address) = (Some(boss.to_owned()), Some(address.to_owned()));
            let facts = HookFacts { current, current_address, ..queue.transitions.facts.clone() };
            queue.transitions.set_members(facts, Vec::new());
            queue.transitions.present_facts(None, String::new()).current_address
        };
        assert_eq!(after("beta", "192.0.2.9:1").as_deref(), Some("192.0.2.9:1"));
        assert_eq!(after("gamma", "192.0.2.3:1").as_deref(), Some("192.0.2.9:1"), "until follow");
    });
}

#[test]
fn a_list_that_has_waited_for_a_demote_does_not_name_this_server_as_boss() {
    run(async {
        let bench = Bench::new();
        bench.hook("10-a", "echo \"[$BOSS_CURRENT] ${BOSS_PRESENCE#*=}\" >>@/log");
        let mut queue = Queue::new(bench);
        let name = queue.transitions.config.node.name.to_string();
        let facts = HookFacts { current: Some(name.clone()), ..queue.transitions.facts.clone() };
        queue.transitions.set_members(facts.clone(), Vec::new());
        let me = ListedMember { name, entry: String::new(), is_boss: true, presence: Connected };
        queue.transitions.set_members(facts, vec![me]);
        queue.later(1);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.bench.lines("log"), ["[] connected"]);
    });
}
