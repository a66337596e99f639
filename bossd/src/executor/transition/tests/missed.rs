//! Tests of calls for which the hooks were refused: they are made later, once.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use control::model::CheckState;
use control::model::Presence::{Connected, Lost};

use super::super::missed::BEFORE_REPEAT;
use super::*;
use crate::executor::health::ServerHealth;

impl Queue {
    /// Makes a call while anybody can change the hook, and corrects that.
    async fn misses_without_repeat(&mut self, call: impl FnOnce(&mut Self)) {
        let hook = self.transitions.config.hooks.directory.join("10-a");
        let set_mode =
            |mode| fs::set_permissions(&hook, Permissions::from_mode(mode)).expect("ours");
        let before = self.bench.lines("log");
        set_mode(0o777);
        call(self);
        assert!(matches!(self.next().await, Some(Outcome::Notified)));
        assert_eq!(self.bench.lines("log"), before);
        set_mode(0o755);
    }

    /// The same, and the call is repeated.
    async fn misses(&mut self, call: impl FnOnce(&mut Self)) {
        self.misses_without_repeat(call).await;
        self.transitions.repeat_missed(clock::now().plus(BEFORE_REPEAT));
    }

    /// Waits for the call that was repeated, and returns what the hook has logged.
    async fn repeated(&mut self) -> Vec<String> {
        assert!(matches!(self.next().await, Some(Outcome::Notified)));
        self.transitions.repeat_missed(clock::now().plus(LONG));
        assert!(self.next().await.is_none(), "once");
        self.bench.lines("log")
    }
}

fn queue(logs: &str) -> Queue {
    let bench = Bench::new();
    bench.hook("10-a", &format!("echo $1 {logs} >>@/log"));
    Queue::new(bench)
}

#[test]
fn a_follow_is_repeated() {
    run(async {
        let mut queue = queue("$BOSS_CURRENT");
        queue.misses(|queue| queue.follow("beta")).await;
        assert_eq!(queue.repeated().await, ["follow beta"]);
    });
}

#[test]
fn a_follow_is_repeated_only_while_its_boss_is_known() {
    run(async {
        let mut queue = queue("$BOSS_CURRENT");
        queue.misses_without_repeat(|queue| queue.follow("beta")).await;
        queue.transitions.set_followed(None);
        queue.transitions.repeat_missed(clock::now().plus(BEFORE_REPEAT));
        assert!(queue.next().await.is_none(), "beta is lost");
        queue.transitions.set_followed(Some("beta".to_owned()));
        queue.transitions.repeat_missed(clock::now().plus(BEFORE_REPEAT.times(2)));
        assert_eq!(queue.repeated().await, ["follow beta"]);
    });
}

#[test]
fn a_follow_is_not_repeated_if_another_one_has_come_meanwhile() {
    run(async {
        let mut queue = queue("$BOSS_CURRENT");
        queue.misses_without_repeat(|queue| queue.follow("beta")).await;
        queue.follow("gamma");
        assert_eq!(queue.repeated().await, ["follow gamma"]);
    });
}

#[test]
fn the_end_of_a_role_is_repeated() {
    run(async {
        let mut queue = queue("$BOSS_ROLE");
        queue.takes(5, clock::now().plus(LONG));
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue
            .misses(|queue| {
                queue.drops(5);
                queue.looks();
            })
            .await;
        queue.looks();
        assert_eq!(queue.repeated().await, ["role green", "role"]);
        assert_eq!((queue.looks(), queue.transitions.active_role()), (Some(5), None));
    });
}

#[test]
fn a_change_of_the_members_is_repeated() {
    run(async {
        let mut queue = queue("$BOSS_REASON");
        queue.members(Connected, Connected);
        queue.misses(|queue| queue.members(Lost, Connected)).await;
        queue.later(1);
        assert_eq!(queue.repeated().await, ["members beta was lost"]);
    });
}

#[test]
fn a_repeated_change_of_the_members_does_not_follow_a_newer_one() {
    run(async {
        let mut queue = queue("$BOSS_REASON");
        queue.members(Connected, Connected);
        queue.misses_without_repeat(|queue| queue.members(Lost, Connected)).await;
        queue.members(Connected, Connected);
        queue.later(1);
        queue.transitions.repeat_missed(clock::now().plus(BEFORE_REPEAT));
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.later(3);
        assert!(queue.next().await.is_none());
        assert_eq!(queue.bench.lines("log"), ["members beta is connected"]);
    });
}

#[test]
fn a_fault_is_repeated() {
    run(async {
        let mut queue = Queue::new(super::fault::bench(":"));
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.misses(|queue| queue.check(&mut health, "web", CheckState::Failing, 0)).await;
        queue.health(&health, 2);
        assert_eq!(queue.repeated().await, ["fault FAULT"]);
    });
}

#[test]
fn the_call_that_takes_back_an_interrupted_change_of_the_members_is_repeated() {
    run(async {
        let bench = Bench::new();
        let hangs = "case $BOSS_REASON in *lost) exec sleep 60;; esac";
        bench.hook("10-a", &format!("[ $1 = follow ] || echo $BOSS_REASON >>@/log; {hangs}"));
        let mut queue = Queue::new(bench);
        queue.members(Connected, Connected);
        queue.members(Lost, Connected);
        queue.logged("beta was lost").await;
        queue.members(Connected, Connected);
        queue.follow("beta");
        while queue.next().await.is_some() {}
        queue.misses(|queue| queue.later(2)).await;
        queue.later(4);
        assert_eq!(queue.repeated().await, ["beta was lost", "beta is connected"]);
    });
}

#[test]
fn the_recover_after_an_interrupted_fault_is_repeated() {
    run(async {
        let mut queue = Queue::new(super::fault::bench("[ $1 != fault ] || exec sleep 60"));
        let mut health = ServerHealth::new(&queue.transitions.config);
        queue.check(&mut health, "web", CheckState::Failing, 0);
        queue.logged("fault FAULT").await;
        queue.check(&mut health, "web", CheckState::Ok, 2);
        queue.acts(true).await;
        queue.misses(|queue| queue.health(&health, 4)).await;
        queue.health(&health, 6);
        assert_eq!(queue.repeated().await[2..], ["recover MASTER"]);
    });
}
