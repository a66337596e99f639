//! The boss's life on the leader's side (PROTOCOL.md 4): from Waiting through the claim and the
//! permit to Boss, and back through Demoting or Fencing to Idle. Orders to the executor leave as
//! [`Act`]; its reports are handled in `executor_reports`.

use std::fmt;

use crate::cluster_state::{Cause, Failback, Held};
use crate::eligibility::Ineligible;
use crate::executor_messages::Permit;
use crate::fence_window::FenceWindow;
use crate::id::NodeId;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::preference::compare;
use crate::ready::{Act, Reason};

/// The phase of a node in the boss's life.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Phase {
    /// No effect of this node is active or will become active.
    #[default]
    Idle,
    /// A leader waits for W1 to W5.
    Waiting,
    Promoting,
    Boss,
    /// A planned demote runs.
    Demoting,
    /// An urgent demote runs.
    Fencing,
}

impl Phase {
    /// The name that status shows.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Waiting => "waiting",
            Self::Promoting => "promoting",
            Self::Boss => "boss",
            Self::Demoting => "demoting",
            Self::Fencing => "fencing",
        }
    }

    /// Returns whether the executor holds a permit, or may hold one.
    pub const fn has_permit(self) -> bool {
        matches!(self, Self::Promoting | Self::Boss | Self::Demoting)
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Why a leader does not promote yet: the first of W1 to W5 that does not hold.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Wait {
    Commit,
    /// W2: the predecessor's fence window is open.
    FenceWindow(Span),
    /// W2: this node's own executor is not idle.
    Executor,
    Claim,
    /// W4: too little of the lease is left.
    Margin,
    Paused,
    /// W5, H3: the node is held off, drained, a witness, not ready, or ill.
    Ineligible,
    /// The epoch is spent: R2.
    Spent,
}

impl Node {
    /// Takes the leader's next step towards acting as boss. Called after every event.
    pub(crate) fn advance_phase(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        let (released, handing_over) = (leader.released, leader.handover.is_some());
        match self.phase {
            Phase::Idle if !released => self.phase = Phase::Waiting,
            Phase::Idle if !handing_over => self.seek_successor(now),
            Phase::Waiting if !handing_over => {
                if let Some((to, reason)) = self.better_while_waiting(now) {
                    self.count_as_chosen(reason);
                    self.give_up(Some(to), reason);
                } else if self.promote_waits_for(now).is_none() {
                    self.promote();
                }
            }
            Phase::Promoting | Phase::Boss => {
                // A boss whose hooks are out of order stays boss, because it would need them to
                // demote.
                let ineligible = self.ineligible(&self.me, now);
                if ineligible.is_some_and(|why| why != Ineligible::NotReady) {
                    let reason = if self.leaving { Reason::Leaving } else { Reason::Ineligible };
                    self.give_up(None, reason);
                } else if (ineligible.is_some() || !self.give_up_for_health(now))
                    && let Some(to) = self.failback_due(now)
                {
                    self.give_up(Some(to), Reason::Failback);
                }
            }
            Phase::Idle | Phase::Waiting | Phase::Demoting | Phase::Fencing => {}
        }
    }

    /// Returns the successor to which a waiting leader hands over. No hook has run, so a leader
    /// that was elected normally hands over to a better node at once. One that was elected by
    /// handover does so only if it cannot be boss itself.
    fn better_while_waiting(&self, now: Moment) -> Option<(NodeId, Reason)> {
        let Mode::Leader(leader) = &self.standing else { return None };
        if !self.is_committed() || self.hard.state.paused.is_some() || leader.lease.is_none() {
            return None;
        }
        if let Some(why) = self.cannot_be_boss(now) {
            // Its checks may have a result before it could promote.
            let has_time = why == Ineligible::NoResult && self.fence_window_left(now) > Span::ZERO;
            return self.successor_instead(why, now).filter(|_| !has_time);
        }
        if leader.cause != Cause::Elected || self.hard.state.stay {
            return None;
        }
        let better = self.better_successor(now)?;
        // The successor stays boss. So the best node gets the time to answer, as long as a handover
        // still fits into the fence window.
        let has_time = self.fence_window_left(now) > self.hard.state.timing.fence_wait().part(2);
        let waits = has_time && self.expects_better(&better, now);
        (!waits).then_some((better, Reason::BetterNode))
    }

    /// Returns whether a node that is preferred to `successor` may be able to take over soon: it has
    /// answered this leader's pre-vote but no heartbeat yet, or it says that it is cut off. It
    /// takes that back as soon as a quorum answers it.
    fn expects_better(&self, successor: &NodeId, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let state = &self.hard.state;
        let Some(member) = state.members.find(successor) else { return false };
        let chosen = self.contender(successor, member, now);
        let is_expected = |node: &NodeId| match leader.progress.get(node) {
            Some(progress) if progress.heard.is_some() => {
                progress.facts.cut_off && self.is_fit(node, now)
            }
            _ => self.campaign.answered.contains(node) && !self.stopped.contains(node),
        };
        self.eligible(now).any(|(node, member)| {
            *node != self.me
                && is_expected(node)
                && compare(&state.policy.prefer, &self.contender(node, member, now), &chosen)
                    .is_lt()
        })
    }

    /// Returns the first of W1 to W5 that does not hold, or `None` if the promote may start.
    pub fn promote_waits_for(&self, now: Moment) -> Option<Wait> {
        let Mode::Leader(leader) = &self.standing else { return Some(Wait::Commit) };
        if leader.released {
            return Some(Wait::Spent);
        }
        if let Some(wait) = self.claim_waits_for(now) {
            return Some(wait);
        }
        let committed = self.is_committed() || self.sabotage.is(Mutant::W3PromotesUncommitted);
        if !committed || self.own_claim().is_none_or(|held| Some(held.epoch) != leader.epoch) {
            return Some(Wait::Claim);
        }
        let margin = self.hard.state.timing.promote_margin();
        let margin = if self.sabotage.is(Mutant::W4NoMargin) { Span::ZERO } else { margin };
        if leader.lease.is_none_or(|lease| lease.left(now) < margin || !lease.is_live(now)) {
            return Some(Wait::Margin);
        }
        None
    }

    /// Returns the first of W1, W2 and W5 that does not hold. The claim is not written before they
    /// do.
    pub(crate) fn claim_waits_for(&self, now: Moment) -> Option<Wait> {
        let Mode::Leader(leader) = &self.standing else { return Some(Wait::Commit) };
        let ineligible_ok = self.sabotage.is(Mutant::W5PromotesIneligible);
        if !ineligible_ok {
            if self.hard.state.paused.is_some() {
                return Some(Wait::Paused);
            }
            if self.cannot_be_boss(now).is_some() {
                return Some(Wait::Ineligible);
            }
        }
        if leader.committed.term != leader.term {
            return Some(Wait::Commit);
        }
        if !self.executor.is_idle() {
            return Some(Wait::Executor);
        }
        match self.fence_window(now) {
            FenceWindow::Closed(_) => None,
            FenceWindow::Open(left) => Some(Wait::FenceWindow(left)),
        }
    }

    pub(crate) fn is_mine(&self, held: &Held) -> bool {
        held.node == self.me && held.incarnation == self.incarnation
    }

    pub(crate) fn own_claim(&self) -> Option<&Held> {
        self.hard.state.claim.held_by(&self.me, self.incarnation)
    }

    /// Sends the permit: W1 to W5 hold.
    fn promote(&mut self) {
        let Mode::Leader(leader) = &self.standing else { return };
        let (Some(lease), Some(held)) = (leader.lease, self.own_claim()) else { return };
        let permit = Permit { epoch: held.epoch, until: lease.until, fence: held.fence };
        let cause = leader.cause;
        let previous = self.hard.state.boss_before(permit.epoch).cloned();
        self.phase = Phase::Promoting;
        // The boss that this node followed has been replaced, even if this node gives up later.
        self.followed = None;
        let last = self.executor.sent.max(self.executor.idle);
        assert!(
            permit.epoch > last || self.sabotage.is_any(),
            "9.13: epoch {} after {last}",
            permit.epoch
        );
        self.executor.sent = permit.epoch;
        self.note(Note::Promoting { epoch: permit.epoch });
        self.act(Act::Promote { permit, cause, previous });
    }

    /// Returns the better node that has been healthy for the whole failback delay, if there is one.
    fn failback_due(&mut self, now: Moment) -> Option<NodeId> {
        let Failback::After(delay) = self.hard.state.policy.failback else { return None };
        let stay = self.hard.state.stay && !self.sabotage.is(Mutant::FailbackIgnoresStay);
        // No other node can become boss while the cluster is paused.
        let may = !stay && self.phase == Phase::Boss && self.hard.state.paused.is_none();
        let best = self.better_successor(now).filter(|_| may && !self.awaits_result());
        // H4: among nodes in fault, the preferred one may have the worse fault.
        let best = best.filter(|best| self.unhealthy(best, now).is_none());
        let Mode::Leader(leader) = &mut self.standing else { return None };
        leader.better_since = match (best, leader.better_since.take()) {
            (Some(best), Some((node, since))) if best == node => Some((node, since)),
            (Some(best), _) => Some((best, now)),
            (None, _) => None,
        };
        let (node, since) = leader.better_since.clone()?;
        since.plus(delay).over_when_both(now).then_some(node)
    }

    /// Begins a handover. Demotes first if effects are active.
    pub(crate) fn give_up(&mut self, to: Option<NodeId>, reason: Reason) {
        match self.phase {
            Phase::Promoting | Phase::Boss => {
                self.phase = Phase::Demoting;
                let epoch = self.executor.sent;
                self.note(Note::Demoting { epoch, reason });
                self.act(Act::Demote { epoch, reason });
                if self.sabotage.is(Mutant::TakeOverWithoutRelease) {
                    self.phase = Phase::Idle;
                    self.executor.idle = self.executor.sent;
                    self.release_unpromoted();
                }
            }
            Phase::Waiting | Phase::Idle => self.release_unpromoted(),
            Phase::Demoting | Phase::Fencing => {}
        }
        if let Mode::Leader(leader) = &mut self.standing {
            leader.begin_handover(to, reason);
        }
    }

    /// Releases an epoch for which no permit was sent. There is nothing to demote.
    fn release_unpromoted(&mut self) {
        if let Mode::Leader(leader) = &mut self.standing {
            leader.released = true;
            self.phase = Phase::Idle;
            self.own_lease = None;
        }
    }

    /// Demotes urgently, because the lease is over or another node leads.
    pub(crate) fn fence(&mut self, reason: Reason) {
        match self.phase {
            Phase::Promoting | Phase::Boss | Phase::Demoting => {
                self.phase = Phase::Fencing;
                let epoch = self.executor.sent;
                self.note(Note::Fencing { epoch, reason });
                self.act(Act::Revoke { epoch, reason });
            }
            Phase::Waiting => self.phase = Phase::Idle,
            Phase::Idle | Phase::Fencing => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster_state::{ClusterState, Policy};
    use crate::hard_state::HardState;
    use crate::id::{ClusterId, Epoch, Incarnation, Term};
    use crate::leader::Progress;
    use crate::lease::Lease;
    use crate::members::{Address, Kind, Member, Members};
    use crate::message::Facts;
    use crate::node::InitialState;
    use crate::timing::{Profile, Timing};

    use super::*;

    /// Gamma has just been elected. It is the last choice.
    fn gamma_leads(now: Moment, timing: Timing) -> Node {
        let member =
            |port| Member::new(Address::Host("localhost".to_owned(), port), Kind::Voter, 0);
        let list = [("alpha", member(1)), ("beta", member(2)), ("gamma", member(3))];
        let members = Members::new(list.map(|(name, it)| (NodeId::new(name), it))).expect("valid");
        let state = ClusterState::unborn(members, timing, Policy::default());
        let initial = InitialState {
            me: NodeId::new("gamma"),
            incarnation: Incarnation(3),
            cluster: ClusterId(1),
            hard: HardState::unborn(state),
            first_term: Term(1),
            last_epoch: Epoch(0),
            stuck: false,
            ready: true,
            seed: 1,
        };
        let mut node = Node::start(now, initial);
        node.become_leader(now, Cause::Elected, Vec::new(), None);
        node
    }

    /// A node answers a heartbeat, and the leader's version is committed.
    fn answers(leader: &mut Node, now: Moment, name: &NodeId, cut_off: bool) {
        let version = leader.hard.state.version;
        let Mode::Leader(leader) = &mut leader.standing else { panic!("it leads") };
        leader.committed = version;
        leader.lease = Some(Lease { until: now.plus(Span::from_secs(1)) });
        let facts = Facts { cut_off, ..Facts::default() };
        let progress = Progress { heard: Some(now), facts, ..Progress::default() };
        leader.progress.insert(name.clone(), progress);
    }

    #[test]
    fn a_waiting_leader_leaves_the_best_node_time_to_answer() {
        let (now, timing) = (Moment::default(), Timing::of(Profile::Lan));
        let [alpha, beta] = ["alpha", "beta"].map(NodeId::new);
        let to = |node: &NodeId| Some((node.clone(), Reason::BetterNode));
        let mut gamma = gamma_leads(now, timing);
        answers(&mut gamma, now, &beta, false);
        assert_eq!(gamma.better_while_waiting(now), to(&beta), "alpha is not there");
        gamma.campaign.answered.insert(alpha.clone());
        assert_eq!(gamma.better_while_waiting(now), None, "alpha has answered the pre-vote");
        answers(&mut gamma, now, &alpha, true);
        assert_eq!(gamma.better_while_waiting(now), None, "alpha may reach a quorum again");

        let later = now.plus(timing.fence_wait().part(4).times(3));
        answers(&mut gamma, later, &beta, false);
        answers(&mut gamma, later, &alpha, true);
        assert_eq!(gamma.better_while_waiting(later), to(&beta), "no time is left");
        answers(&mut gamma, later, &alpha, false);
        assert_eq!(gamma.better_while_waiting(later), to(&alpha));
    }
}
