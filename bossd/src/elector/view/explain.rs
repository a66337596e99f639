//! Explains why a node is boss or is not. The reasons come from the latest status, not from the
//! election thread, and each names its rule in PROTOCOL.md. About another node, this one knows only
//! what the cluster state and the connections tell.

mod check_effects;
mod preference;
mod prospect;
mod role_reasons;
mod store_grounds;
mod waits;

use control::explanation::{About, Explanation, Ground};
use control::history::History;
use control::model::{HeldOff, Member, Phase, ReportedBoss, Status};
use election::{Ineligible, Moment, NodeId, Snapshot, Span};

use super::picture::Picture;
use super::posture::{STALE_AFTER, detached, not_ready, present, still_active};
use super::votes::advice;

/// Explains why the member `name` is boss or is not. Returns `None` if there is no such member.
#[must_use]
pub fn explain(picture: &Picture, now: Moment, name: &str) -> Option<Explanation> {
    let status = present(picture.status(), now);
    let member = status.member(name)?;
    let about = ExplainedNode { status: &status, snapshot: &picture.snapshot, member };
    let boss = about.acts() || status.reported_boss.as_ref().is_some_and(|it| it.node == name);
    let history = picture.history();
    let mut grounds = about.grounds(&history);
    grounds.sort_by_key(|ground| match ground.holds {
        Some(false) => 0,
        None => 1,
        Some(true) => 2,
    });
    Some(Explanation {
        node: name.to_owned(),
        asked: status.node.clone(),
        age_ms: status.age_ms,
        boss,
        verdict: about.verdict(),
        grounds,
        role: about.role(&history),
        if_lost: prospect::if_lost(&about),
    })
}

/// The node to explain, as seen by the node that was asked.
struct ExplainedNode<'a> {
    status: &'a Status,
    snapshot: &'a Snapshot,
    member: &'a Member,
}

fn ground(about: About, rule: &str, holds: Option<bool>, text: impl Into<String>) -> Ground {
    let rule = Some(rule.to_owned()).filter(|rule| !rule.is_empty());
    Ground { about, rule, holds, text: text.into() }
}

impl ExplainedNode<'_> {
    fn name(&self) -> &str {
        &self.member.name
    }

    fn is_me(&self) -> bool {
        self.name() == self.status.node
    }

    /// Returns whether the node is known to be the boss and to act.
    fn acts(&self) -> bool {
        let boss = self.status.boss.as_ref();
        boss.is_some_and(|boss| boss.node == self.name() && boss.phase == Phase::Boss)
    }

    fn leads(&self) -> bool {
        self.member.leader
    }

    fn verdict(&self) -> String {
        let name = self.name();
        if let Some(ReportedBoss { node, epoch, by }) = &self.status.reported_boss {
            let is = if node == name {
                "the boss".to_owned()
            } else {
                format!("not the boss: {node} is")
            };
            return format!("{name} is {is}, epoch {epoch}, as {by} reports");
        }
        match &self.status.boss {
            Some(boss) if boss.node == name => match boss.phase {
                Phase::Boss => format!("{name} is the boss, epoch {}", boss.epoch),
                Phase::Promoting => format!("{name} is being promoted, epoch {}", boss.epoch),
                Phase::Demoting | Phase::Fencing => {
                    format!("{name} is being demoted, epoch {}", boss.epoch)
                }
                Phase::Idle | Phase::Waiting => {
                    format!("{name} is elected and does not act yet, epoch {}", boss.epoch)
                }
            },
            Some(boss) => {
                format!("{name} is not the boss: {} is, epoch {}", boss.node, boss.epoch)
            }
            None if self.leads() => format!("{name} leads but is not the boss: there is no boss"),
            None if self.status.hidden_boss() == Some(name) => {
                format!("{name} may be the boss: it has a promise in the store; ask it")
            }
            None => format!("{name} is not the boss: no boss is known"),
        }
    }

    /// Returns the reasons, the most important first.
    fn grounds(&self, history: &History) -> Vec<Ground> {
        let mut grounds = Vec::new();
        let age = Span::from_millis(self.status.age_ms);
        if age > STALE_AFTER {
            let text =
                format!("the election thread has not responded for {age}: this may be outdated");
            grounds.push(ground(About::Picture, "", Some(false), text));
        }
        if self.status.shadow {
            let text = "SHADOW: this cluster elects a boss, but no node does the job";
            grounds.push(ground(About::Picture, "", None, text));
        }
        grounds.push(self.eligibility());
        if let Some(alarm) = detached(self.status) {
            grounds.push(ground(About::Picture, "", Some(false), &alarm.text));
            return grounds;
        }
        grounds.extend(self.checks());
        grounds.extend(self.moved(history));
        if let Some(paused) = &self.snapshot.state.paused {
            let reason = Some(&paused.reason).filter(|reason| !reason.is_empty());
            let reason = reason.map_or_default(|reason| format!(" ({reason})"));
            let text = format!("paused{reason}: no new boss is promoted");
            // A pause does not end a boss. It only prevents the next promotion.
            let holds = if self.acts() { None } else { Some(false) };
            grounds.push(ground(About::Pause, "W5", holds, text));
        }
        if !self.member.connected {
            let text = format!("{} is not connected to it", self.status.node);
            grounds.push(ground(About::Quorum, "", Some(false), text));
        }
        let quorum = self.status.quorum;
        let node = if self.is_me() { "it" } else { &self.status.node };
        let text = format!(
            "{node} is connected to {} of {} voters, including itself if it votes; {} are needed{}",
            quorum.connected,
            quorum.voters,
            quorum.needed,
            advice(self.status).map_or_default(|advice| format!("; {advice}"))
        );
        let holds = quorum.connected >= quorum.needed;
        grounds.push(ground(About::Quorum, "L1", Some(holds), text));
        grounds.push(self.leader());
        grounds.extend(self.promise());
        grounds.extend(store_grounds::grounds(self));
        grounds.extend(waits::grounds(self));
        grounds.extend(self.preference());
        grounds
    }

    /// Returns why the node cannot be boss, or `None` if it can as far as is known here.
    fn obstacle(&self) -> Option<String> {
        if let Some(why) = still_active(self.status, self.name()) {
            return Some(why.to_owned());
        }
        if self.is_me() {
            // Faulty hooks do not end a boss, because it would need them to demote.
            return match self.snapshot.ineligible {
                // The checks have their own reasons.
                None | Some(Ineligible::Ill | Ineligible::NoResult) => None,
                Some(Ineligible::NotReady) if self.acts() => None,
                Some(_) => self.status.this.why_not.clone(),
            };
        }
        let member = self.snapshot.state.members.find(&NodeId::new(self.name()))?;
        let left = self.held_off().map(|held_off| Span::from_millis(held_off.left_ms));
        let why = match member.kind {
            election::Kind::Witness => Some(Ineligible::Witness),
            election::Kind::Observer => Some(Ineligible::Observer),
            election::Kind::Voter if member.drained.is_some() => Some(Ineligible::Drained),
            election::Kind::Voter => left.map(Ineligible::HeldOff),
        };
        if let Some(why) = why {
            return Some(why.to_string());
        }
        if self.member.cannot_run_hooks() {
            let told = not_ready(self.status, self.name()).map(str::to_owned);
            return Some(told.unwrap_or_else(|| Ineligible::NotReady.to_string()));
        }
        self.member.vote_lost.clone()
    }

    /// Returns the hold-off that keeps the node from being boss.
    fn held_off(&self) -> Option<&HeldOff> {
        self.member.held_off.as_ref().filter(|held_off| !held_off.only_if_lost)
    }

    fn eligibility(&self) -> Ground {
        let name = self.name();
        if let Some(why) = still_active(self.status, name) {
            let text = format!("it cannot be boss until a demote has succeeded: {why}");
            return ground(About::Eligibility, "W2", Some(false), text);
        }
        let remedy = match (&self.member.drained, self.held_off()) {
            (Some(_), _) => format!("; `bossctl undrain {name}` ends it"),
            (None, Some(_)) => format!("; `bossctl clear {name}` ends it"),
            (None, None) => String::new(),
        };
        let not_ready = self.is_me() && self.snapshot.ineligible == Some(Ineligible::NotReady);
        match self.obstacle() {
            None if not_ready => {
                let why =
                    self.status.this.why_not.as_deref().unwrap_or("its hooks are not in order");
                let text = format!("{why}; it stays the boss, because a demote needs the hooks");
                ground(About::Eligibility, "W5", None, text)
            }
            Some(why) => {
                let detail = self.held_off().and_then(|held_off| held_off.why.as_ref());
                let detail = detail.map_or_default(|detail| format!(" ({detail})"));
                let text = format!("it cannot be boss: {why}{detail}{remedy}");
                ground(About::Eligibility, "W5", Some(false), text)
            }
            None => {
                let can = match self.member.blocking_check() {
                    Some(_) => "apart from its checks, it can be boss",
                    None => "it can be boss",
                };
                let text = if self.is_me() {
                    format!("{can}: a voter in service, with its hooks and disk in order")
                } else {
                    let node = &self.status.node;
                    format!(
                        "{can} as far as {node} knows: it is a voter in service and not held off"
                    )
                };
                ground(About::Eligibility, "W5", Some(true), text)
            }
        }
    }

    fn leader(&self) -> Ground {
        let term = self.snapshot.term;
        match &self.snapshot.leader {
            Some(leader) if leader.as_str() == self.name() => {
                let text = format!("it leads: a quorum elected it in term {term}");
                ground(About::Leader, "E1", Some(true), text)
            }
            Some(leader) => {
                let text = format!("{leader} leads, in term {term}; only a leader becomes boss");
                ground(About::Leader, "E1", Some(false), text)
            }
            None if self.is_me() => {
                let standing = self.snapshot.standing;
                let text = format!("it is {standing} in term {term}, and no leader is known");
                ground(About::Leader, "C1", Some(false), text)
            }
            None => {
                let text = format!("{} knows of no leader, in term {term}", self.status.node);
                ground(About::Leader, "C1", Some(false), text)
            }
        }
    }

    /// Explains the promise. A node that has promised its vote does not start an election.
    fn promise(&self) -> Option<Ground> {
        if !self.is_me() || self.leads() || !self.member.voter {
            return None;
        }
        let left = Span::from_millis(self.status.this.promise_left_ms?);
        let Some(to) = &self.status.this.promise_to else {
            let text = format!("it may have given a promise before it restarted, {left} left");
            return Some(ground(About::Promise, "S1", Some(false), text));
        };
        let text = format!(
            "it has promised {to} to vote for no other node, {left} left; each heartbeat renews it"
        );
        Some(ground(About::Promise, "V1", Some(false), text))
    }
}

#[cfg(test)]
pub(crate) mod tests;
