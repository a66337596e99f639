//! Candidates: counting pre-votes (C2) and votes (E1).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster_state::Cause;
use crate::id::{NodeId, Term};
use crate::message::{Envelope, Message, Refusal, VoteKind};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::quorum::{VoteResult, VoteTally};
use crate::timing::LONGEST_PROMISE;

/// How often the time for a vote doubles at most. With the profile `lan` a voter's write may then
/// take 7.6 s.
const MOST_DOUBLINGS: u32 = 6;

/// A node that asks whether it would win an election.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct PreCandidate {
    pub proposed: Term,
    pub tally: VoteTally,
    /// The attempt ends when EITHER clock reaches this.
    pub deadline: Moment,
    pub refusals: BTreeMap<NodeId, Refusal>,
    /// The remaining promises of the voters that refused.
    pub promises_left: BTreeMap<NodeId, Span>,
}

/// A node that asks for votes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Candidate {
    pub kind: VoteKind,
    pub tally: VoteTally,
    /// When its own vote was given to the disk.
    pub begun: Moment,
    /// The attempt ends when EITHER clock reaches this. `None` until the own vote is durable,
    /// because no voter is asked before.
    pub deadline: Option<Moment>,
    pub refusals: BTreeMap<NodeId, Refusal>,
    /// The node's own vote counts once this generation is durable.
    pub vote_generation: u64,
    /// W2: when the predecessor's fence window is closed, as the node that handed over said.
    pub fence_window_end: Option<Moment>,
}

impl Node {
    /// T0: returns a term above all terms seen.
    pub(crate) fn proposed_term(&self) -> Term {
        let seen =
            if self.sabotage.is(Mutant::T0IgnoresTermsSeen) { Term(0) } else { self.highest_term };
        let next = self.hard.term.max(seen).next();
        self.own_term(if self.hard.state.is_unborn() { next.max(self.first_term) } else { next })
    }

    /// [`Self::term_of`] for this node.
    pub(crate) fn own_term(&self, least: Term) -> Term {
        self.term_of(&self.me, least)
    }

    /// N12: returns the first term from `least` on that a node may ask for. Of two servers with a record, the
    /// first by name has the odd terms, and the second the even ones.
    pub(crate) fn term_of(&self, node: &NodeId, least: Term) -> Term {
        let members = &self.hard.state.members;
        let Some((store, _)) = members.store() else { return least };
        let Some(other) = members.voting().find(|name| *name != store && *name != node) else {
            return least;
        };
        let is_own = (least.0 % 2 == 1) == (node < other);
        if is_own || self.sabotage.is(Mutant::N12SharesTerms) { least } else { least.next() }
    }

    /// C2: counts only replies to the present attempt.
    pub(crate) fn handle_pre_vote_reply(
        &mut self,
        now: Moment,
        from: &NodeId,
        attempt: u64,
        refusal: Option<&Refusal>,
        better: Option<&NodeId>,
        promise_left: Span,
    ) {
        let stale =
            attempt != self.campaign.attempt && !self.sabotage.is(Mutant::C2CountsStaleReplies);
        if !stale {
            self.campaign.answered.insert(from.clone());
            if self.has_quorum_answered() {
                self.campaign.cut_off_until = now;
            }
        }
        let promise_left = self.time_until_free(from, refusal, promise_left);
        let Mode::PreCandidate(candidate) = &mut self.standing else { return };
        if stale {
            let (node, why) = (from.clone(), "it answers an earlier attempt");
            self.note(Note::Ignored { node, what: "pre-vote-reply", rule: "C2", why });
            return;
        }
        candidate.tally.count(from, refusal.is_none());
        if let Some(refusal) = refusal {
            candidate.refusals.insert(from.clone(), refusal.clone());
            candidate.promises_left.insert(from.clone(), promise_left);
        }
        if let Some(better) = better
            && !self.campaign.yielded
        {
            let to = better.clone();
            self.campaign.yielded = true;
            self.standing = Mode::Follower;
            self.campaign.not_before = now.plus(self.hard.state.timing.slot);
            self.note(Note::Yielded { to });
        }
    }

    /// C2: returns after which time a voter that refused is free. `left` is the rest of its promise.
    /// If that is to a node that is released (V5, V7), the message that told this node reaches the
    /// voter too. It may be lost, so only the first attempt relies on it. A record gets none (N2).
    fn time_until_free(&self, voter: &NodeId, refusal: Option<&Refusal>, left: Span) -> Span {
        let left = left.min(LONGEST_PROMISE);
        let Some(Refusal::Promise { to: Some(to), .. }) = refusal else { return left };
        let mine = self.promise.to.as_ref().filter(|(node, _)| node == to);
        let is_released =
            mine.is_some_and(|(node, life)| self.is_released(node, *life, self.promise.term));
        let is_record = self.hard.state.members.store().is_some_and(|(store, _)| store == voter);
        if is_released && !is_record && self.campaign.failures == 0 {
            left.min(self.hard.state.timing.slot)
        } else {
            left
        }
    }

    /// Counts a reply only in the term of the vote.
    pub(crate) fn handle_vote_reply(
        &mut self,
        env: &Envelope,
        vote: Term,
        refusal: Option<&Refusal>,
    ) {
        if vote != self.hard.term {
            return;
        }
        match &mut self.standing {
            Mode::Candidate(candidate) => {
                candidate.tally.count(&env.from, refusal.is_none());
                if let Some(refusal) = refusal {
                    candidate.refusals.insert(env.from.clone(), refusal.clone());
                }
            }
            Mode::Leader(leader) => {
                if let Some(refresh) = &mut leader.refresh {
                    refresh.tally.count(&env.from, refusal.is_none());
                }
            }
            Mode::Follower | Mode::PreCandidate(_) => {}
        }
    }

    /// C2, V4: makes this node's own vote durable, then asks the other voters.
    pub(crate) fn start_vote(&mut self, now: Moment, term: Term, kind: VoteKind) {
        self.hard.term = term;
        self.hard.voted_for = Some(self.me.clone());
        self.term_generation = self.outbox.changed();
        self.campaign.count_vote(&kind);
        let version = self.hard.state.version;
        if self.sabotage.is(Mutant::E1PublishesEarly) && !self.hard.state.is_unborn() {
            Arc::make_mut(&mut self.hard.state).version.term = term;
        }
        self.standing = Mode::Candidate(Candidate {
            kind: kind.clone(),
            tally: VoteTally::default(),
            begun: now,
            deadline: None,
            refusals: BTreeMap::new(),
            vote_generation: self.term_generation,
            fence_window_end: None,
        });
        self.send_to_voters(&Message::Vote { version, kind });
    }

    /// Evaluates the pre-votes so far.
    pub(crate) fn advance_pre_candidate(&mut self, now: Moment) {
        let Mode::PreCandidate(candidate) = &self.standing else { return };
        let over = candidate.deadline.over_when_either(now);
        match candidate.tally.result(&self.hard.state.members) {
            VoteResult::Won => {
                let term = candidate.proposed;
                self.start_vote(now, term, VoteKind::Normal);
            }
            VoteResult::Pending if !over => {}
            VoteResult::Pending | VoteResult::Lost => {
                let refusals: Vec<_> = candidate.refusals.clone().into_iter().collect();
                let (term, free) = (candidate.proposed, self.promises_over(candidate, now));
                self.note(Note::AttemptFailed { term, pre_vote: true, refusals });
                if !self.has_quorum_answered() {
                    self.note_cut_off(now);
                }
                self.attempt_failed(now, free);
            }
        }
    }

    /// Returns when enough of the refusing voters are free to vote.
    fn promises_over(&self, candidate: &PreCandidate, now: Moment) -> Moment {
        let mut left: Vec<Span> = candidate.promises_left.values().copied().collect();
        left.sort_unstable();
        let granted = self.voters().saturating_sub(left.len());
        let wanting = self.hard.state.members.quorum().saturating_sub(granted);
        let index = wanting.max(1) - 1;
        now.plus(left.get(index).copied().unwrap_or_default())
    }

    /// Evaluates the votes so far.
    pub(crate) fn advance_candidate(&mut self, now: Moment) {
        let Mode::Candidate(candidate) = &mut self.standing else { return };
        let early = self.sabotage.is(Mutant::C2CountsOwnVoteEarly);
        let durable = self.outbox.is_durable(candidate.vote_generation);
        if early || durable {
            candidate.tally.count(&self.me, true);
        }
        if durable && candidate.deadline.is_none() {
            let attempt = self.hard.state.timing.attempt_on(candidate.begun.elapsed(now));
            // The disks of the voters may be even slower.
            let alike = self.sabotage.is(Mutant::C2VotesAlike);
            let before = self.campaign.votes.saturating_sub(1);
            let doubled = if alike { 0 } else { before.min(MOST_DOUBLINGS) };
            let patience = match candidate.kind {
                // The node that hands over waits for as long, and no other node campaigns
                // meanwhile.
                VoteKind::Handover { .. } => self.hard.state.timing.lease.times(2),
                VoteKind::Normal | VoteKind::Refresh => Span::ZERO,
            };
            let attempt = attempt.times(1 << doubled).max(patience);
            candidate.deadline = Some(now.plus(attempt));
        }
        let over = candidate.deadline.is_some_and(|deadline| deadline.over_when_either(now));
        match candidate.tally.result(&self.hard.state.members) {
            VoteResult::Won => {
                let votes = candidate.tally.voters();
                let cause = match candidate.kind {
                    VoteKind::Handover { .. } => Cause::Handover,
                    VoteKind::Normal | VoteKind::Refresh => Cause::Elected,
                };
                let fence_window_end = candidate.fence_window_end;
                self.become_leader(now, cause, votes, fence_window_end);
            }
            VoteResult::Pending if !over => {}
            VoteResult::Pending | VoteResult::Lost => {
                let refusals: Vec<_> = candidate.refusals.clone().into_iter().collect();
                let term = self.hard.term;
                self.note(Note::AttemptFailed { term, pre_vote: false, refusals });
                self.attempt_failed(now, now);
            }
        }
    }
}
