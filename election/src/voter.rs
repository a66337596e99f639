//! The voter, which is a part of every node in any standing: which votes it refuses (V1 to V3, P1),
//! which are exempt from a promise (V4, V6), and what a granted vote changes. What ends a promise
//! early is in `released` (V5, V7).

use crate::follower::MOST_DOUBLINGS;
use crate::hard_state::HardState;
use crate::id::{Incarnation, NodeId, Term, Version};
use crate::message::{Envelope, Message, Refusal, VoteKind};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::ready::Reason;

/// A request for a vote.
struct VoteRequest<'a> {
    candidate: &'a NodeId,
    incarnation: Incarnation,
    term: Term,
    version: Version,
    kind: &'a VoteKind,
}

impl Node {
    /// P1: answers by the same rules as for a vote. The answer changes and promises nothing.
    pub(crate) fn handle_pre_vote(
        &mut self,
        now: Moment,
        env: &Envelope,
        (proposed, version): (Term, Version),
        attempt: u64,
        rank: u32,
    ) {
        let request = VoteRequest {
            candidate: &env.from,
            incarnation: env.incarnation,
            term: proposed,
            version,
            kind: &VoteKind::Normal,
        };
        let refusal = self.refuses(now, &request);
        if let Some(refusal) = refusal.clone() {
            let candidate = env.from.clone();
            self.note(Note::RefusedVote { candidate, term: proposed, pre_vote: true, refusal });
        }
        self.end_wait_for_older(version);
        let promised = self.promise.runs(now);
        let is_better = self.rank(now).is_some_and(|mine| mine < rank)
            && self.hard.state.version >= version
            && !promised
            && self.could_take_over(now);
        // This node is the only one that it knows to be present and up to date.
        let better = is_better.then(|| self.me.clone());
        let promise_left = if promised { self.promise.left(now) } else { Span::ZERO };
        let version = self.hard.state.version;
        let reply = Message::PreVoteReply { attempt, refusal, version, better, promise_left };
        self.send(env.from.clone(), reply);
    }

    /// V1 to V4, V6: answers a request for a vote in the envelope's term.
    pub(crate) fn handle_vote(
        &mut self,
        now: Moment,
        env: &Envelope,
        version: Version,
        kind: &VoteKind,
    ) {
        let request = VoteRequest {
            candidate: &env.from,
            incarnation: env.incarnation,
            term: env.term,
            version,
            kind,
        };
        let refusal = self.refuses(now, &request);
        match &refusal {
            Some(refusal) => {
                // T0: the term counts if the vote is refused only for the version. It is not
                // adopted during a promise or a lease (V1, V2), because the boss would then refresh
                // for nothing.
                if matches!(refusal, Refusal::OldVersion(_)) && env.term > self.hard.term {
                    self.leave_leadership(Reason::HigherTerm);
                    self.adopt_term(env.term);
                }
                let refusal = refusal.clone();
                let candidate = env.from.clone();
                self.note(Note::RefusedVote {
                    candidate,
                    term: env.term,
                    pre_vote: false,
                    refusal,
                });
            }
            None => self.grant(now, env, kind),
        }
        self.send(env.from.clone(), Message::VoteReply { vote: env.term, refusal });
    }

    fn grant(&mut self, now: Moment, env: &Envelope, kind: &VoteKind) {
        self.leave_leadership(Reason::HigherTerm);
        self.judge_interrupted_campaign(now);
        self.standing = Mode::Follower;
        if self.hard.term != env.term || self.hard.voted_for.as_ref() != Some(&env.from) {
            self.hard.term = env.term;
            self.hard.voted_for = Some(env.from.clone());
            self.term_generation = self.outbox.changed();
            self.campaign.count_vote(kind);
        }
        if self.sabotage.is(Mutant::V6ClearsPromise) && *kind == VoteKind::Refresh {
            self.promise.until = now;
        }
        let ground = match kind {
            VoteKind::Normal => "",
            VoteKind::Handover { .. } => " by handover, V4",
            VoteKind::Refresh => " by refresh, V6",
        };
        self.note(Note::Voted { candidate: env.from.clone(), term: env.term, ground });
    }

    /// Leaves the winner the time of one attempt for its first heartbeat, from the moment this
    /// node's vote is sent. The time doubles with each vote that led to no boss, because the disks
    /// of other voters may be slower.
    pub(crate) fn leave_winner_time(&mut self, now: Moment, before: &HardState) {
        let HardState { term, voted_for, .. } = &self.durable;
        let voted = (*term, voted_for) != (before.term, &before.voted_for)
            && voted_for.as_ref().is_some_and(|candidate| *candidate != self.me);
        if voted {
            let doubled = self.campaign.votes.saturating_sub(1).min(MOST_DOUBLINGS);
            let doubled = if self.sabotage.is(Mutant::C2VotesAlike) { 0 } else { doubled };
            let patience = now.plus(self.hard.state.timing.attempt().times(1 << doubled));
            self.campaign.not_before = self.campaign.not_before.latest(patience);
        }
    }

    /// Returns why the vote is refused, or `None` if it is granted.
    fn refuses(&self, now: Moment, request: &VoteRequest<'_>) -> Option<Refusal> {
        // M2: a newer state may give this node a vote. The candidate decides: it counts only the
        // votes of its own list.
        let newer =
            request.version > self.hard.state.version && !self.sabotage.is(Mutant::M2AsksOwnList);
        let has_vote =
            self.counts() && self.hard.state.members.has_vote(&self.me) && !self.holds_back();
        if !newer && !has_vote {
            return Some(Refusal::NoVote);
        }
        if !self.facts.disk_ok {
            return Some(Refusal::Disk);
        }
        self.withholds(now, request).or_else(|| self.refuses_term_or_version(request))
    }

    /// V1, V2: returns the promise or the lease that withholds the vote.
    fn withholds(&self, now: Moment, request: &VoteRequest<'_>) -> Option<Refusal> {
        let own_lease = self.own_lease.filter(|_| !self.sabotage.is(Mutant::V2VotesWithinOwnLease));
        // The end of the node's own lease is a wait here, not a permission to act, so BOTH clocks
        // count.
        if let Some(lease) = own_lease.filter(|lease| !lease.until.over_when_both(now)) {
            return Some(Refusal::OwnLease { left: lease.until.left_until_both(now) });
        }
        let exempt = self.is_valid_handover(request) || self.is_valid_refresh(request);
        if self.sabotage.is(Mutant::PromiseNeedsOneClock)
            && self.promise.until.over_when_either(now)
        {
            return None;
        }
        if !self.promise.runs(now) || exempt {
            return None;
        }
        if self.sabotage.is(Mutant::V1VotesWithinPromise) {
            return None;
        }
        let to = self.promise.to.as_ref().map(|(node, _)| node.clone());
        Some(Refusal::Promise { to, left: self.promise.left(now) })
    }

    /// V3: compares term, vote and version.
    fn refuses_term_or_version(&self, request: &VoteRequest<'_>) -> Option<Refusal> {
        if request.term < self.hard.term {
            return Some(Refusal::OldTerm(self.hard.term));
        }
        let voted_matters = !self.sabotage.is(Mutant::V3VotesTwice);
        if request.term == self.hard.term
            && voted_matters
            && let Some(voted) = &self.hard.voted_for
            && voted != request.candidate
        {
            return Some(Refusal::Voted(voted.clone()));
        }
        if self.sabotage.is(Mutant::V3IgnoresVersion) {
            return None;
        }
        if self.sabotage.is(Mutant::V3IgnoresIndex) {
            let older = request.version.term < self.hard.state.version.term;
            return older.then_some(Refusal::OldVersion(self.hard.state.version));
        }
        // M8: the version before a backup was restored counts.
        let own = self.lost_version().unwrap_or(self.hard.state.version);
        (request.version < own).then_some(Refusal::OldVersion(own))
    }

    /// V4: this voter's term is t, the vote is for the candidate's next term (N12), and the promise is to
    /// B in t, or this voter is B and has released.
    fn is_valid_handover(&self, request: &VoteRequest<'_>) -> bool {
        let VoteKind::Handover { from, incarnation, term } = request.kind else { return false };
        if self.sabotage.is(Mutant::V4RefusesHandover) {
            return false;
        }
        if self.hard.term != *term || request.term != self.term_of(request.candidate, term.next()) {
            return false;
        }
        let promised = self.promise.is_to(from, *incarnation) && self.promise.term == *term;
        let released_self = *from == self.me
            && *incarnation == self.incarnation
            && matches!(&self.standing, Mode::Leader(l) if l.released && l.term == *term);
        promised || released_self
    }

    /// V6: the promise is to the node that asks for the refresh.
    fn is_valid_refresh(&self, request: &VoteRequest<'_>) -> bool {
        if self.sabotage.is(Mutant::V6WithholdsRefresh) {
            return false;
        }
        if self.sabotage.is(Mutant::V6FromAnybody) {
            return *request.kind == VoteKind::Refresh;
        }
        *request.kind == VoteKind::Refresh
            && self.promise.is_to(request.candidate, request.incarnation)
    }
}
