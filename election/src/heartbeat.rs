//! The leader's heartbeats, and the lease that they earn (L1, L2).

use std::sync::Arc;

use crate::boss::Phase;
use crate::hearing::CORRUPT_TERM_DISTANCE;
use crate::id::{Epoch, NodeId, Term, Version};
use crate::lease::Lease;
use crate::membership::has_same_incarnation;
use crate::message::{Facts, Message};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::quorum::acknowledged;
use crate::ready::{Act, Reason};
use crate::role::RoleFacts;
use crate::sharing::ToldRole;

/// How many unanswered heartbeats are remembered. At h = L/4 this covers sixteen leases.
const MOST_SENT: usize = 64;

/// A heartbeat that was sent.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct SentHeartbeat {
    pub seq: u64,
    pub sent: Moment,
    /// L at that moment. The promise in the heartbeat is P of the same timing.
    pub lease: Span,
}

impl Node {
    /// L1: extends the lease to what a majority supports. Each heartbeat counts from the moment
    /// when it was SENT, for the lease that its promise covers.
    pub(crate) fn renew_lease(&mut self, now: Moment) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        if self.sabotage.is(Mutant::L2KeepsActing) && leader.lease.is_some() {
            let forever = now.plus(self.hard.state.timing.lease);
            leader.lease = Some(Lease { until: forever });
        }
        let (me, span) = (&self.me, self.hard.state.timing.lease);
        let progress = &leader.progress;
        // M2: a new list of voters counts when it is on disk.
        let early = self.sabotage.is(Mutant::M2CountsUnwritten);
        let state = if early { &self.hard.state } else { &self.durable.state };
        // M5: until then, what a new incarnation has promised does not count as the vote of the old one.
        let is_written = Arc::ptr_eq(&self.hard.state, &self.durable.state)
            || self.sabotage.is(Mutant::M5CountsNewLife);
        let next = &self.hard.state.members;
        let quorum = acknowledged(&state.members, |voter| {
            if voter == me {
                return Some(now.plus(span));
            }
            let counts = is_written || has_same_incarnation(&state.members, next, voter);
            progress.get(voter).filter(|_| counts)?.supports_until
        });
        let any = self.sabotage.is(Mutant::L1CountsAnyReply);
        let any = progress
            .values()
            .filter(|_| any)
            .filter_map(|p| p.supports_until)
            .reduce(Moment::latest);
        let quorum = any.or(quorum);
        let assumed = leader.lease.is_none() && self.sabotage.is(Mutant::E1AssumesLease);
        let quorum = if assumed { Some(leader.elected_at.plus(span)) } else { quorum };
        let Some(until) = quorum else { return };
        if leader.lease.is_some_and(|lease| lease.is_over(now)) {
            // L2 has priority: a lease that has ended is never revived.
            return;
        }
        let longer = leader.lease.map_or(until, |lease| lease.until.latest(until));
        if leader.lease.is_some_and(|lease| lease.until == longer) {
            return;
        }
        let lease = Lease { until: longer };
        leader.lease = Some(lease);
        self.campaign.without_lease = 0;
        self.campaign.votes = 0;
        self.campaign.cut_off_until = now;
        if !leader.released {
            self.own_lease = Some(lease);
            if self.phase == Phase::Demoting && self.sabotage.is(Mutant::X3StopsExtending) {
                return;
            }
            if self.phase.has_permit() {
                self.act(Act::Extend { epoch: self.executor.sent, until: longer });
            }
        }
    }

    /// L2: steps down if the lease is over, or if there was none within P of the election.
    pub(crate) fn has_lost_its_lease(&mut self, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return true };
        let promise = self.hard.state.timing.promise();
        if self.sabotage.is(Mutant::LeaseNeedsBothClocks)
            && leader.lease.is_some_and(|lease| !lease.until.over_when_both(now))
        {
            return false;
        }
        let reason = match leader.lease {
            Some(lease) if lease.is_over(now) => Reason::LeaseOver,
            None if leader.elected_at.plus(promise).over_when_both(now) => Reason::NoLease,
            Some(_) | None => return false,
        };
        if self.sabotage.is(Mutant::L2KeepsActing) {
            return false;
        }
        if reason == Reason::NoLease {
            let doubled = promise.times(1 << self.campaign.without_lease.min(6));
            self.campaign.without_lease = self.campaign.without_lease.saturating_add(1);
            self.campaign.no_lease_until = now.plus(doubled);
        }
        self.note_cut_off(now);
        self.give_way_after_lease(now);
        self.leave_leadership(reason);
        true
    }

    pub(crate) fn heartbeat_if_due(&mut self, now: Moment) {
        let lease = self.hard.state.timing.lease;
        let Mode::Leader(leader) = &mut self.standing else { return };
        if leader.refresh.is_some() || !leader.next_heartbeat.over_when_either(now) {
            return;
        }
        leader.seq += 1;
        leader.sent.push_back(SentHeartbeat { seq: leader.seq, sent: now, lease });
        if leader.sent.len() > MOST_SENT {
            leader.sent.pop_front();
        }
        leader.next_heartbeat = now.plus(self.hard.state.timing.heartbeat);
        let (seq, epoch, phase) = (leader.seq, leader.epoch, self.phase);
        let (version, promise) = (self.durable.state.version, self.hard.state.timing.promise());
        self.extend_own_right(now);
        // The voters come first, so that hundreds of other replies do not crowd theirs out.
        let voters = self.other_members(|member| member.kind.votes());
        for to in voters.into_iter().chain(self.other_members(|member| !member.kind.votes())) {
            let permit = self.permit_role(&to, now);
            let message = Message::Heartbeat { seq, version, promise, phase, epoch, permit };
            self.send_after_term(to, message);
        }
    }

    /// L1: records an acknowledged heartbeat and the voter's facts.
    pub(crate) fn handle_heartbeat_reply(
        &mut self,
        now: Moment,
        from: &NodeId,
        term: Term,
        seq: Option<u64>,
        version: Version,
        facts: Facts,
    ) {
        let lease = self.hard.state.timing.lease;
        let early = self.sabotage.is(Mutant::L1ReliesEarly);
        let votes = self.hard.state.members.has_vote(from);
        let Mode::Leader(leader) = &mut self.standing else { return };
        if facts.released && term == leader.term && votes && !leader.released {
            return self.leave_unpromised_term(from);
        }
        let any = self.sabotage.is(Mutant::L1CountsOtherTerms);
        let Some(seq) = seq else {
            if term <= leader.term {
                self.send_state_again(now, from, version);
            }
            return;
        };
        if term != leader.term && !any {
            return;
        }
        let mut heartbeat = leader.sent.iter().find(|sent| sent.seq == seq).cloned();
        if self.sabotage.is(Mutant::L1CountsFromReceipt) {
            heartbeat = Some(SentHeartbeat { seq, sent: now, lease });
        }
        if self.sabotage.is(Mutant::N5LeasesForLong)
            && self.hard.state.members.store().is_some_and(|(store, _)| store == from)
        {
            let lease = self.hard.state.timing.record_promise();
            heartbeat = heartbeat.map(|heartbeat| SentHeartbeat { lease, ..heartbeat });
        }
        if let Some(order) = leader.order.as_mut().filter(|order| seq > order.seq) {
            order.answered.insert(from.clone());
        }
        let progress = leader.progress.entry(from.clone()).or_default();
        progress.facts = facts;
        let ahead = |epoch: &Epoch| epoch.0.saturating_sub(leader.term.0);
        let beyond = facts.epoch.filter(|it| (1..=CORRUPT_TERM_DISTANCE).contains(&ahead(it)));
        if let Some(Epoch(epoch)) = beyond.filter(|_| votes) {
            // R1: that voter could act only in a term above its epoch.
            self.highest_term = self.highest_term.max(Term(epoch));
            leader.higher_term = leader.higher_term.max(Some(Term(epoch)));
        }
        if let Some(RoleFacts { active }) = facts.role
            && seq <= leader.seq
            && progress.role.as_ref().is_none_or(|told| told.seq < seq)
        {
            progress.role = Some(ToldRole { seq, at: now, version, active });
        }
        progress.heard = Some(now);
        if version.term == leader.term {
            // K1: the version is durable there. This makes up for a lost reply to Publish.
            progress.accepted = progress.accepted.max(Some(version));
        }
        if let Some(heartbeat) = heartbeat {
            let until = heartbeat.sent.plus(if early { lease } else { heartbeat.lease });
            progress.supports_until =
                Some(progress.supports_until.map_or(until, |before| before.latest(until)));
        }
        self.send_state_again(now, from, version);
    }

    /// A2: sends the state again to a member with an older version: the message was lost, or its disk
    /// refused the write. A member in whose state this node has no vote accepts no heartbeat before
    /// that.
    fn send_state_again(&mut self, now: Moment, to: &NodeId, version: Version) {
        let (current, lease) = (self.durable.state.version, self.hard.state.timing.lease);
        let Mode::Leader(leader) = &mut self.standing else { return };
        let progress = leader.progress.entry(to.clone()).or_default();
        let quiet = progress.published.is_none_or(|at| at.plus(lease).over_when_both(now));
        if version < current && quiet {
            progress.published = Some(now);
            self.send_state(to);
        }
    }

    /// R1: moves to the next term. A voter was told that this node is off (V7), and makes no
    /// promises to it in the present term.
    fn leave_unpromised_term(&mut self, by: &NodeId) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        let (term, next) = (leader.term, Some(leader.term.next()));
        if leader.higher_term < next && !self.sabotage.is(Mutant::R1IgnoresUnpromised) {
            leader.higher_term = next;
            self.note(Note::Unpromised { by: by.clone(), term });
        }
    }
}
