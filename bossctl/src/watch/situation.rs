//! The state of the cluster as far as it decides which node can be boss. If it changes, the leader
//! may answer a question differently.

use control::model::{CheckState, Member, Phase, Status};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Situation {
    boss: Option<(String, u64, Phase)>,
    paused: bool,
    members: Vec<Fitness>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Fitness {
    name: String,
    connected: bool,
    vote_lost: Option<String>,
    drained: bool,
    held_off: bool,
    hooks_ok: Option<bool>,
    checks: Vec<CheckState>,
}

impl Situation {
    pub(super) fn of(status: &Status) -> Self {
        let boss = status.boss.as_ref();
        // Among hundreds of observers, something changes all the time.
        let voters = status.members.iter().filter(|it| it.voter || it.returns_as.is_some());
        Self {
            boss: boss.map(|boss| (boss.node.clone(), boss.epoch, boss.phase)),
            paused: status.paused.is_some(),
            members: voters.map(Fitness::of).collect(),
        }
    }
}

impl Fitness {
    fn of(member: &Member) -> Self {
        Self {
            name: member.name.clone(),
            connected: member.connected,
            vote_lost: member.vote_lost.clone(),
            drained: member.drained.is_some(),
            held_off: member.held_off.is_some(),
            hooks_ok: member.hooks_ok,
            checks: member.checks.iter().map(|check| check.state).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_changes_nothing_and_a_lost_member_does() {
        let golden = include_str!("../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("golden");
        let before = Situation::of(&status);
        status.age_ms += 7;
        status.this.promise_left_ms = Some(400);
        (status.members[0].rtt_us, status.members[0].last_seen_ms) = (Some(9_000), Some(1));
        assert_eq!(Situation::of(&status), before);
        status.members[0].connected = false;
        assert_ne!(Situation::of(&status), before);
    }

    #[test]
    fn an_observer_changes_nothing_and_a_lost_vote_does() {
        let golden = include_str!("../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("golden");
        let before = Situation::of(&status);
        status.members.push(Member { voter: false, returns_as: None, ..status.members[0].clone() });
        assert_eq!(Situation::of(&status), before);
        status.members[0].vote_lost = Some("it has another state directory".to_owned());
        assert_ne!(Situation::of(&status), before);
    }
}
