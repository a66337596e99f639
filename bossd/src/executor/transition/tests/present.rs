//! Tests that no call names a boss that is gone, if it comes later than its facts.

use control::model::Presence::{Connected, Lost};

use super::*;

/// Logs its event and the boss. It hangs once for an event with a file `hangs-EVENT`.
const TELLS: &str = "echo \"$1 [$BOSS_CURRENT]\" >>@/log; \
    [ ! -e @/hangs-$1 ] || { rm @/hangs-$1; echo hangs >>@/log; exec sleep 60; }";

impl Queue {
    fn follow_in(&mut self, boss: &str, epoch: u64) {
        let (current, epoch) = (Some(boss.to_owned()), Some(epoch));
        self.transitions.follow(HookFacts { epoch, current, ..self.transitions.facts.clone() });
    }
}

fn queue(hangs: &str) -> Queue {
    let bench = Bench::new();
    bench.hook("10-a", TELLS);
    bench.touch(&format!("hangs-{hangs}"));
    Queue::new(bench)
}

#[test]
fn a_members_call_that_a_failover_has_ended_waits_for_the_next_list() {
    run(async {
        let mut queue = queue("members");
        queue.follow_in("beta", 7);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.members(Connected, Connected);
        queue.members(Connected, Lost);
        queue.logged("hangs").await;
        queue.follow_in("gamma", 8);
        while queue.next().await.is_some() {
            queue.later(1);
        }
        assert_eq!(queue.bench.lines("log").last().expect("calls"), "follow [gamma]");
        queue.members(Lost, Connected);
        queue.later(3);
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.bench.lines("log").last().expect("calls"), "members [gamma]");
    });
}

#[test]
fn a_stop_does_not_name_the_boss_before_a_follow_that_waits() {
    run(async {
        let mut queue = queue("follow");
        queue.follow_in("beta", 7);
        queue.logged("hangs").await;
        queue.follow_in("gamma", 8);
        queue.transitions.stop();
        while queue.next().await.is_some() {}
        assert_eq!(queue.bench.lines("log"), ["follow [beta]", "hangs", "stop []"]);
    });
}
