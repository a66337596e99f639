//! The planned end of a boss: demote, publish that nothing is claimed, tell the successor to take
//! over (V4). If the handover fails, the leader continues to lead, with a spent epoch.

use std::fmt;

use crate::boss::Phase;
use crate::command::CommandError;
use crate::eligibility::Ineligible;
use crate::id::{NodeId, Version};
use crate::leader::Leader;
use crate::message::{Envelope, Message, VoteKind};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::preference::{Contender, compare};
use crate::ready::Reason;

/// A leader that cannot be boss looks for a successor again after two leases. That time doubles up
/// to this many times, so that a successor that cannot win does not fill the log.
const MOST_DOUBLINGS: u32 = 6;

/// How often the wait of a [`Trial`] doubles at most. With the profile `lan` it is 39 s then.
const MOST_TRIALS: u32 = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Handover {
    /// The chosen successor, or `None` for the best one.
    pub to: Option<NodeId>,
    pub reason: Reason,
    pub stage: Stage,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Stage {
    /// The node demotes.
    Demoting,
    /// No effects are active, and the cluster state is about to say so.
    Publishing { since: Moment },
    /// TakeOver was sent.
    Sent { to: NodeId, at: Moment },
}

/// A node that was told to take over. Until it is heard leading, this node does not hand over to it
/// by preference again: it may reach no quorum, and each failed handover leaves the cluster without
/// a boss for a while.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Trial {
    /// The number of handovers in a row, limited by how often the wait doubles.
    pub count: u32,
    /// Over when BOTH clocks have reached it.
    pub until: Moment,
}

/// Why a node could not take over, as far as the leader knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Unfit {
    NoLeader,
    Ineligible(Ineligible),
    Stopped,
    Unheard,
    Silent(Span),
    NotReady,
    Disk,
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLeader => f.write_str("this node does not lead"),
            Self::Ineligible(why) => write!(f, "{why}"),
            Self::Stopped => f.write_str("its bossd was stopped"),
            Self::Unheard => f.write_str("it has not answered"),
            Self::Silent(span) => write!(f, "silent for {span}"),
            Self::NotReady => f.write_str(
                "its hooks are not in order, its host is about to sleep, or it is stopping",
            ),
            Self::Disk => f.write_str("its disk refuses writes, or hangs"),
        }
    }
}

impl Leader {
    /// Begins a handover, or changes successor and reason of one whose TakeOver was not sent yet.
    pub(crate) fn begin_handover(&mut self, to: Option<NodeId>, reason: Reason) {
        match &mut self.handover {
            Some(Handover { stage: Stage::Sent { .. }, .. }) => {}
            Some(handover) => {
                handover.to = to.or(handover.to.take());
                handover.reason = reason;
            }
            None => self.handover = Some(Handover { to, reason, stage: Stage::Demoting }),
        }
    }
}

impl Node {
    /// Takes the next step of the handover. Called after every event.
    pub(crate) fn advance_handover(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        let Some(handover) = leader.handover.clone() else { return };
        let patience = self.hard.state.timing.lease.times(2);
        let gone = self.phase == Phase::Idle && leader.released && self.executor.is_idle();
        let sent = matches!(handover.stage, Stage::Sent { .. });
        if gone && !sent && !self.facts.disk_ok {
            // Nothing can be published, but Released needs no write.
            return self.release_leadership(Reason::DiskRefused);
        }
        match handover.stage {
            Stage::Demoting => {
                if gone {
                    self.set_stage(Stage::Publishing { since: now });
                    self.advance_handover(now);
                }
            }
            Stage::Publishing { since } => {
                if since.plus(patience).over_when_both(now) {
                    self.give_up_handover(now, None);
                } else if self.is_committed()
                    && self.own_claim().is_none()
                    && leader.hold_off_me.is_none()
                    && !leader.set_stay
                {
                    // The version without this leader's claim is committed, with the hold-off and
                    // `stay` that belong to it.
                    self.tell_successor(now, &handover);
                }
            }
            Stage::Sent { to, at } => {
                if at.plus(patience).over_when_both(now) {
                    self.give_up_handover(now, Some(to));
                }
            }
        }
    }

    fn tell_successor(&mut self, now: Moment, handover: &Handover) {
        let chosen = match (&handover.to, handover.reason) {
            (to, Reason::Unhealthy) => {
                let healthy = self.successor_of_ill(to.as_ref(), now);
                if healthy.is_none() {
                    return self.lead_without_boss();
                }
                healthy
            }
            (Some(to), _) if self.is_fit(to, now) => Some(to.clone()),
            (Some(to), Reason::Switchover) if self.stopped.contains(to) => {
                return self.give_up_handover(now, Some(to.clone()));
            }
            // An operator's choice is not replaced by another node.
            (Some(_), Reason::Switchover) => None,
            (Some(_), Reason::BetterNode | Reason::Failback) => {
                let better = self.better_successor(now);
                if better.is_none() {
                    // This node itself is the best: R2.
                    return self.give_up_handover(now, None);
                }
                better
            }
            _ => self.best_successor(now),
        };
        match chosen {
            Some(to) if self.is_caught_up(&to) => {
                let (version, window) = (self.hard.state.version, self.fence_window_left(now));
                self.note(Note::HandingOver { to: to.clone(), reason: handover.reason });
                self.send(to.clone(), Message::TakeOver { version, window });
                // If the successor cannot win, the next try comes after twice the time of an
                // unplanned change, which doubles each time.
                let timing = &self.hard.state.timing;
                let change = timing.promise().plus(timing.fence_wait());
                let count = self.trials.get(&to).map_or(0, |trial| trial.count);
                let until = now.plus(change.times(2 << count));
                let count = (count + 1).min(MOST_TRIALS);
                self.trials.insert(to.clone(), Trial { count, until });
                self.set_stage(Stage::Sent { to, at: now });
            }
            Some(_) => {}
            None if self.leaving => self.give_up_handover(now, None),
            None => {}
        }
    }

    fn set_stage(&mut self, stage: Stage) {
        if let Mode::Leader(leader) = &mut self.standing
            && let Some(handover) = &mut leader.handover
        {
            handover.stage = stage;
        }
    }

    /// Ends the handover of an ill node because no healthy one is left. This node renews (R2) when it
    /// can be boss, or for the roles.
    fn lead_without_boss(&mut self) {
        self.note(Note::HandoverFailed { to: None });
        if let Mode::Leader(leader) = &mut self.standing {
            leader.handover = None;
            leader.better_since = None;
        }
    }

    fn give_up_handover(&mut self, now: Moment, to: Option<NodeId>) {
        self.note(Note::HandoverFailed { to });
        let patience = self.hard.state.timing.lease.times(2);
        if let Mode::Leader(leader) = &mut self.standing {
            leader.handover = None;
            leader.better_since = None;
            let failures = leader.handovers_failed.min(MOST_DOUBLINGS);
            leader.handovers_failed = leader.handovers_failed.saturating_add(1);
            leader.seek_after = now.plus(patience.times(1 << failures));
        }
        if self.leaving {
            self.release_leadership(Reason::Leaving);
        }
    }

    /// For a leader with a spent epoch and no handover under way: looks for a successor if this
    /// node cannot be boss. If it can, it renews (R2).
    pub(crate) fn seek_successor(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        if self.leaving {
            self.release_leadership(Reason::Leaving);
        } else if !self.facts.disk_ok {
            self.release_leadership(Reason::DiskRefused);
        } else if leader.seek_after.over_when_both(now)
            && let Some(why) = self.cannot_be_boss(now)
            && let Some((successor, reason)) = self.successor_instead(why, now)
            && let Mode::Leader(leader) = &mut self.standing
        {
            leader.begin_handover(Some(successor), reason);
        }
    }

    /// Returns the best node that could take over now. A doubtful node is chosen only if there is
    /// no other.
    pub(crate) fn best_successor(&self, now: Moment) -> Option<NodeId> {
        self.best_of(&self.contenders(now), now, |_| true).map(|best| best.node.clone())
    }

    /// Returns the best of the other nodes that `accepts` accepts.
    pub(crate) fn best_of<'a>(
        &self,
        contenders: &[Contender<'a>],
        now: Moment,
        accepts: impl Fn(&Contender<'_>) -> bool,
    ) -> Option<Contender<'a>> {
        let others = contenders.iter().copied();
        others.filter(|it| *it.node != self.me && accepts(it)).min_by(|a, b| {
            let doubtful = self.is_doubtful(a.node, now).cmp(&self.is_doubtful(b.node, now));
            doubtful.then_with(|| compare(&self.hard.state.policy.prefer, a, b))
        })
    }

    /// Returns the best successor if it is preferred to this node, not doubtful, and not held off by H6.
    pub(crate) fn better_successor(&self, now: Moment) -> Option<NodeId> {
        let contenders = self.contenders(now);
        let best = self.best_of(&contenders, now, |_| true)?;
        let mine = contenders.iter().find(|it| *it.node == self.me)?;
        let is_better = compare(&self.hard.state.policy.prefer, &best, mine).is_lt();
        let is_open = !best.limited && !self.is_doubtful(best.node, now);
        (is_better && is_open).then(|| best.node.clone())
    }

    pub(crate) fn is_fit(&self, node: &NodeId, now: Moment) -> bool {
        self.unfit(node, now).is_none()
    }

    /// Returns why `node` could not take over now, or `None` if it could.
    pub(crate) fn unfit(&self, node: &NodeId, now: Moment) -> Option<Unfit> {
        let Mode::Leader(leader) = &self.standing else { return Some(Unfit::NoLeader) };
        if let Some(why) = self.ineligible(node, now) {
            return Some(Unfit::Ineligible(why));
        }
        if self.stopped.contains(node) {
            return Some(Unfit::Stopped);
        }
        let fresh = self.hard.state.timing.lease;
        let Some(progress) = leader.progress.get(node) else { return Some(Unfit::Unheard) };
        match progress.heard {
            Some(heard) if heard.elapsed(now) < fresh => {}
            Some(heard) => return Some(Unfit::Silent(heard.elapsed(now))),
            None => return Some(Unfit::Unheard),
        }
        if !progress.facts.ready {
            return Some(Unfit::NotReady);
        }
        (!progress.facts.disk_ok).then_some(Unfit::Disk)
    }

    /// Returns whether `node` has this leader's present version on disk.
    pub(crate) fn is_caught_up(&self, node: &NodeId) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let accepted = leader.progress.get(node).and_then(|p| p.accepted);
        accepted == Some(self.hard.state.version)
    }

    /// Explains to an operator why no node could take over.
    pub(crate) fn nobody_eligible(&self, now: Moment) -> CommandError {
        let reasons: Vec<String> = self
            .hard
            .state
            .members
            .iter()
            .filter(|(name, _)| **name != self.me)
            .filter_map(|(name, _)| Some(format!("{name}: {}", self.unfit_as_chosen(name, now)?)))
            .collect();
        let text = if reasons.is_empty() {
            "there is no other node".to_owned()
        } else {
            reasons.join("; ")
        };
        CommandError::NobodyEligible(text)
    }

    /// V4: handles the request of a released boss to take over.
    pub(crate) fn handle_take_over(
        &mut self,
        now: Moment,
        env: &Envelope,
        version: Version,
        window: Span,
    ) {
        if let Some(why) = self.why_not_take_over(now, env, version) {
            let node = env.from.clone();
            self.note(Note::Ignored { node, what: "take-over", rule: "V4", why });
            return;
        }
        let from = env.from.clone();
        let kind = VoteKind::Handover { from, incarnation: env.incarnation, term: env.term };
        // W2: the rest of the fence window is stretched for the worst clocks. It counts only for the
        // claim that the sender saw, which the version in TakeOver ensures.
        let is_closed = window == Span::ZERO || self.sabotage.is(Mutant::W2InheritsClosed);
        let wait = if is_closed { Span::ZERO } else { self.hard.state.timing.outlasting(window) };
        self.start_vote(now, self.own_term(self.hard.term.next()), kind);
        if let Mode::Candidate(candidate) = &mut self.standing {
            candidate.fence_window_end = Some(now.plus(wait));
        }
    }

    fn why_not_take_over(
        &self,
        now: Moment,
        env: &Envelope,
        version: Version,
    ) -> Option<&'static str> {
        if self.sabotage.is(Mutant::V4FollowsLateTakeOver) {
            return None;
        }
        let promised =
            self.promise.is_to(&env.from, env.incarnation) && self.promise.term == env.term;
        if env.term != self.hard.term || !matches!(self.standing, Mode::Follower) {
            Some("it is late: the term has moved on")
        } else if !promised {
            Some("the promise is not to it in this term")
        } else if version != self.hard.state.version {
            Some("this node does not have that version")
        } else if self.epoch_beyond(self.hard.term).is_some() {
            Some("its executor knows a later epoch")
        } else if self.phase != Phase::Idle || !self.executor.is_idle() {
            Some("this node is still demoting")
        } else if self.lacks_lease(now) {
            Some("this node led without a lease a moment ago")
        } else if self.ineligible(&self.me, now).is_some() {
            Some("this node is not eligible")
        } else {
            None
        }
    }
}
