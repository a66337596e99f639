//! N2, N3: the record's answers to a pre-vote and a vote of this server's node.

use crate::id::{Term, Version};
use crate::message::{Message, Refusal, VoteKind};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};

use super::knowledge::{Found, Purpose};
use super::proxy::Proxy;

/// How long the other voters are waited for before a vote is written. Each write costs a release.
pub(super) const OTHERS_FIRST: Span = Span::from_millis(30);
/// A pre-vote is answered by a record that was read so recently. An older one may not show yet that the
/// leader goes on by the record, and the vote would raise the term for nothing (P1).
const RECENT: Span = Span::from_millis(700);

/// A pre-vote of this server's node.
pub(super) struct AskedPreVote {
    pub attempt: u64,
    pub proposed: Term,
    pub version: Version,
}

/// A vote that this server's node asks for. Its own vote is on disk.
pub(super) struct AskedVote {
    pub term: Term,
    pub version: Version,
    pub at: Moment,
}

impl Proxy {
    /// P1: answers the pre-vote. If the record has changed since it was read, the write of the vote fails.
    pub(super) fn answer_pre_vote(&mut self, now: Moment, node: &Node) {
        let Some(asked) = &self.pre_vote else { return };
        let is_present = matches!(node.standing, Mode::PreCandidate(_))
            && asked.attempt == node.campaign.attempt;
        if !is_present {
            self.pre_vote = None;
            return;
        }
        if self.is_stale || !self.was_read_within(RECENT, now) {
            return self.read(now, node);
        }
        let (attempt, proposed, version) = (asked.attempt, asked.proposed, asked.version);
        self.pre_vote = None;
        let Some(known) = self.voter(node) else { return };
        let (term, theirs) = (known.record.term, known.record.state.version);
        let refusal = self.refuses(now, node, proposed, version);
        let promise_left = match &refusal {
            Some(Refusal::Promise { left, .. }) => *left,
            _ => Span::ZERO,
        };
        let better = None;
        let message =
            Message::PreVoteReply { attempt, refusal, version: theirs, better, promise_left };
        self.reply(term, message);
    }

    /// N3: refuses the vote, or writes it. It is granted when the write has landed.
    pub(super) fn answer_vote(&mut self, now: Moment, node: &Node) {
        let Some(asked) = &self.vote else { return };
        let asks = match &node.standing {
            Mode::Candidate(_) => true,
            Mode::Leader(leader) => leader.refresh.is_some(),
            Mode::Follower | Mode::PreCandidate(_) => false,
        };
        if !asks || asked.term != node.hard.term {
            self.vote = None;
            return;
        }
        let others = node.campaign.answered.iter().any(|it| *it != self.me && *it != self.store);
        // A refresh and a handover begin while another server answers.
        let is_first = matches!(&node.standing, Mode::Candidate(it) if it.kind == VoteKind::Normal);
        let waits = others || !is_first;
        if waits && !asked.at.plus(OTHERS_FIRST).over_when_both(now) {
            return;
        }
        if self.is_stale || matches!(self.found, Found::Unknown) {
            return self.read(now, node);
        }
        let (term, version) = (asked.term, asked.version);
        let Some(known) = self.voter(node) else {
            self.vote = None;
            return;
        };
        let mut next = known.record.clone();
        if let Some(refusal) = self.refuses(now, node, term, version) {
            self.vote = None;
            return self
                .reply(next.term, Message::VoteReply { vote: term, refusal: Some(refusal) });
        }
        next.term = term;
        next.voted_for = Some(self.me.clone());
        next.promise = Some(self.promise(now, node));
        self.write(now, node, Purpose::Vote(term), next);
    }

    /// N2, V3: returns why the record does not vote for this server's node.
    fn refuses(&self, now: Moment, node: &Node, term: Term, version: Version) -> Option<Refusal> {
        let Found::Record(known) = &self.found else { return None };
        let record = &known.record;
        let others = record.promise.as_ref().filter(|promise| {
            !self.is_to_me(promise) && !node.sabotage.is(Mutant::N2VotesWithinPromise)
        });
        if let Some(promise) = others {
            let half = node.sabotage.is(Mutant::N2WaitsHalf);
            let wait = if half { promise.span.part(2) } else { promise.span };
            let end = known.since.plus(wait);
            if !end.over_when_both(now) {
                let (to, left) = (Some(promise.to.clone()), end.left_until_both(now));
                return Some(Refusal::Promise { to, left });
            }
        }
        if term < record.term {
            return Some(Refusal::OldTerm(record.term));
        }
        if term == record.term
            && let Some(voted) = record.voted_for.as_ref().filter(|voted| **voted != self.me)
        {
            return Some(Refusal::Voted(voted.clone()));
        }
        let is_older =
            version < record.state.version && !node.sabotage.is(Mutant::N3IgnoresVersion);
        is_older.then_some(Refusal::OldVersion(record.state.version))
    }
}
