//! The goals of `--wait`: the status that a change is to reach, what is still missing, and a
//! description of each step on the way.

use control::model::{Boss, Kind, Level, Phase, Status};

/// The status to wait for.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// The node is drained, is not boss, and has no role. `None` stands for the node that replies.
    /// If `after` is set, a successor must also act as boss, under a later epoch than `after`.
    OutOfService { node: Option<String>, after: Option<u64> },
    /// The node acts as boss, under a later epoch than `after`.
    Boss { node: String, after: u64 },
    /// Any node other than `of` acts as boss, under a later epoch than `after`.
    Successor { of: Option<String>, after: u64 },
}

/// The reason why a goal is not reached.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Missing {
    /// The goal can still be reached.
    Yet(String),
    /// The goal cannot be reached any more, because the change had another result.
    Lost {
        what: String,
        /// The nodes that could have taken over, and did not.
        failed: Vec<String>,
    },
}

impl Goal {
    /// Returns a description of the reached state, or what is missing.
    pub(super) fn look(&self, status: &Status) -> Result<String, Missing> {
        match self {
            Self::OutOfService { node, after } => {
                let node = node.as_ref().unwrap_or(&status.node);
                let reached = out_of_service(status, node, *after).map_err(Missing::Yet)?;
                let alarm = status.member(node).and_then(|member| member.alarm.as_ref());
                Ok(match alarm.filter(|alarm| alarm.level == Level::Unsafe) {
                    Some(alarm) => format!("{reached}. UNSAFE on {node}: {}", alarm.text),
                    None => reached,
                })
            }
            Self::Boss { node, after } => match acting_after(status, *after) {
                Some(boss) if boss.node == *node => Ok(became(boss)),
                Some(boss) => Err(Missing::Lost {
                    what: format!(
                        "{node} did not become boss; {} did, epoch {}",
                        boss.node, boss.epoch
                    ),
                    failed: vec![node.clone()],
                }),
                None => Err(Missing::Yet(format!("{node} does not act as boss"))),
            },
            Self::Successor { of, after } => match acting_after(status, *after) {
                Some(boss) if of.as_ref() == Some(&boss.node) => {
                    let what = format!(
                        "no other node took over: {} is boss again, epoch {}",
                        boss.node, boss.epoch
                    );
                    let voters = status.members.iter().filter(|member| member.kind == Kind::Voter);
                    let others = voters.filter(|member| member.name != boss.node);
                    let failed = others.map(|member| member.name.clone()).collect();
                    Err(Missing::Lost { what, failed })
                }
                Some(boss) => Ok(became(boss)),
                None => Err(Missing::Yet("no successor has become boss".to_owned())),
            },
        }
    }
}

fn out_of_service(status: &Status, node: &str, after: Option<u64>) -> Result<String, String> {
    if status.boss.as_ref().is_some_and(|boss| boss.node == node) {
        return Err(format!("{node} is still the boss"));
    }
    if status.node == node && matches!(status.this.phase, Phase::Demoting | Phase::Fencing) {
        return Err(format!("{node} has not demoted yet"));
    }
    let drained = status.member(node).filter(|member| member.drained.is_some());
    let member = drained.ok_or_else(|| format!("{node} is not drained"))?;
    // The entry stays until the tasks of the role have ended (PROTOCOL.md, G6).
    if let Some(role) = &member.role {
        return Err(format!("{node} has not given up the role {} yet", role.name));
    }
    match (&status.boss, after) {
        (_, Some(after)) => acting_after(status, after)
            .map(|boss| format!("{node} is out of service; the boss is {}", boss.node))
            .ok_or_else(|| format!("{node} is out of service, but no successor has become boss")),
        (Some(boss), None) => Ok(format!("{node} is out of service; the boss is {}", boss.node)),
        (None, None) => Ok(format!("{node} is out of service; there is no boss")),
    }
}

fn acting_after(status: &Status, epoch: u64) -> Option<&Boss> {
    let boss = status.boss.as_ref().filter(|boss| boss.phase == Phase::Boss)?;
    (boss.epoch > epoch).then_some(boss)
}

fn became(boss: &Boss) -> String {
    format!("{} became boss, epoch {}", boss.node, boss.epoch)
}

/// Describes the current step of a change of boss.
pub(super) fn step(status: &Status) -> String {
    let Some(boss) = &status.boss else {
        let leader = status.members.iter().find(|member| member.leader);
        return match leader {
            Some(leader) => format!("{} is leader, and there is no boss", leader.name),
            None => "there is no leader".to_owned(),
        };
    };
    let Boss { node, epoch, .. } = boss;
    match boss.phase {
        Phase::Boss => format!("{node} is boss, epoch {epoch}"),
        Phase::Promoting => format!("{node} is being promoted, epoch {epoch}"),
        Phase::Demoting => format!("{node} is being demoted, epoch {epoch}"),
        Phase::Fencing => format!("{node} is being demoted urgently, epoch {epoch}"),
        Phase::Idle | Phase::Waiting => format!("{node} is elected, but not active yet"),
    }
}

#[cfg(test)]
mod tests {
    use control::model::{Drained, MemberRole};

    use super::*;

    const NOW: u64 = 1_790_000_007;

    fn alpha_is_boss() -> Status {
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
    }

    /// As after a restart in the middle of a demote.
    #[test]
    fn a_node_that_still_demotes_is_in_service_although_it_knows_no_boss() {
        let mut status = Status { boss: None, ..alpha_is_boss() };
        for member in &mut status.members {
            (member.drained, member.role) = (Some(Drained { reason: None, until_s: None }), None);
        }
        let goal = Goal::OutOfService { node: None, after: None };
        status.this.phase = Phase::Fencing;
        assert_eq!(goal.look(&status), missing("beta has not demoted yet"));
        status.this.phase = Phase::Idle;
        assert!(goal.look(&status).is_ok());
    }

    fn missing(text: &str) -> Result<String, Missing> {
        Err(Missing::Yet(text.to_owned()))
    }

    #[test]
    fn a_drained_boss_is_waited_for_until_another_acts() {
        let goal = Goal::OutOfService { node: Some("alpha".to_owned()), after: Some(NOW) };
        let mut status = alpha_is_boss();
        assert!(goal.look(&status).is_err());
        status.members[0].drained = Some(Drained { reason: None, until_s: None });
        assert_eq!(goal.look(&status), missing("alpha is still the boss"));
        status.members[0].role = None;
        let boss = status.boss.take();
        assert_eq!(
            goal.look(&status),
            missing("alpha is out of service, but no successor has become boss")
        );
        let nobody_follows = Goal::OutOfService { node: Some("alpha".to_owned()), after: None };
        assert!(nobody_follows.look(&status).expect("reached").contains("there is no boss"));
        status.boss = boss.map(|boss| Boss { node: "beta".to_owned(), epoch: NOW + 1, ..boss });
        assert!(goal.look(&status).expect("reached").contains("the boss is beta"));
    }

    #[test]
    fn a_drain_without_a_name_waits_for_the_answering_node_and_its_role() {
        let goal = Goal::OutOfService { node: None, after: None };
        let mut status = alpha_is_boss();
        assert_eq!(goal.look(&status), missing("beta is not drained"));
        status.members[1].drained = Some(Drained { reason: None, until_s: None });
        for ending in [false, true] {
            status.members[1].role = Some(MemberRole { name: "red".to_owned(), epoch: 9, ending });
            assert_eq!(goal.look(&status), missing("beta has not given up the role red yet"));
        }
        status.members[1].role = None;
        assert!(goal.look(&status).is_ok());
    }

    #[test]
    fn a_successor_has_a_later_epoch_and_acts_and_is_another() {
        let mut status = alpha_is_boss();
        let goal = Goal::Successor { of: Some("beta".to_owned()), after: NOW };
        assert!(goal.look(&status).is_err());
        let boss = status.boss.as_mut().expect("alpha");
        boss.epoch += 1;
        boss.phase = Phase::Promoting;
        assert_eq!(goal.look(&status), missing("no successor has become boss"));
        status.boss.as_mut().expect("alpha").phase = Phase::Boss;
        assert!(goal.look(&status).is_ok());
        let again = Goal::Successor { of: Some("alpha".to_owned()), after: NOW };
        let Err(Missing::Lost { what, failed }) = again.look(&status) else {
            panic!("it is the same")
        };
        assert!(what.contains("alpha is boss again"), "{what}");
        assert_eq!(failed, ["beta"], "gamma is a witness");
    }

    #[test]
    fn a_switchover_is_done_when_the_one_that_was_named_acts() {
        let goal = |node: &str, after| Goal::Boss { node: node.to_owned(), after };
        let reached = goal("alpha", NOW - 1).look(&alpha_is_boss()).expect("reached");
        assert!(reached.contains("epoch 1790000007"));
        assert!(matches!(goal("alpha", NOW).look(&alpha_is_boss()), Err(Missing::Yet(_))));
        assert!(matches!(goal("beta", NOW).look(&alpha_is_boss()), Err(Missing::Yet(_))));
        // The requested node failed to take over, and another one is boss under a later epoch.
        let lost = goal("beta", NOW - 1).look(&alpha_is_boss());
        let Err(Missing::Lost { what, failed }) = lost else { panic!("lost") };
        assert!(what.starts_with("beta did not become boss; alpha did"), "{what}");
        assert_eq!(failed, ["beta"]);
    }

    #[test]
    fn each_step_from_one_boss_to_the_next_is_told() {
        let mut status = alpha_is_boss();
        let mut told = vec![step(&status)];
        for phase in [Phase::Demoting, Phase::Waiting, Phase::Promoting, Phase::Fencing] {
            status.boss.as_mut().expect("alpha").phase = phase;
            told.push(step(&status));
        }
        status.boss = None;
        told.push(step(&status));
        status.members.iter_mut().for_each(|member| member.leader = false);
        told.push(step(&status));
        let wanted = [
            "alpha is boss, epoch 1790000007",
            "alpha is being demoted, epoch 1790000007",
            "alpha is elected, but not active yet",
            "alpha is being promoted, epoch 1790000007",
            "alpha is being demoted urgently, epoch 1790000007",
            "alpha is leader, and there is no boss",
            "there is no leader",
        ];
        assert_eq!(told, wanted);
    }
}
