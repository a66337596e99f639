//! 9.9: no vote during a promise, except by V4 to V7. The check uses what reached the node, whether
//! the node accepted it (its term shows that), its own clocks at that moment, and every vote that
//! it gives. A promise that ended early, or that was replaced, is tracked by the same rules.

use election::{
    Envelope, HardState, Incarnation, Members, Message, Moment, NodeId, Span, Term, VoteKind,
};
use world::HostId;

use super::Verdict;
use crate::rules::Rule;

/// No voter promises for longer.
const LONGEST: Span = election::LONGEST_PROMISE;

/// What a node has promised, as far as its peers may rely on it.
#[derive(Default)]
struct Promise {
    until: Moment,
    /// The value of `until` when the promise was over.
    ended: Moment,
    to: Option<(HostId, Incarnation)>,
    term: Term,
    /// V5: heartbeats of these incarnations promise nothing up to the given term.
    released: Vec<(HostId, Incarnation, Term)>,
    /// The term, and whether the node has voted in it.
    voted: (Term, bool),
}

#[derive(Default)]
pub(super) struct Promises(Vec<Promise>);

/// The node to check, before or after an event.
#[derive(Clone, Copy)]
pub(super) struct Voter<'a> {
    pub(super) host: HostId,
    pub(super) name: &'a NodeId,
    /// By the node's own clocks.
    pub(super) now: Moment,
    pub(super) term: Term,
    pub(super) voted_for: Option<&'a NodeId>,
    /// V2: the node has a lease that is not over by both clocks.
    pub(super) has_lease: bool,
    /// N12: the server that has the odd terms, if the node's members are a pair.
    pub(super) odd: Option<&'a NodeId>,
}

/// N12: returns the first by name of two servers whose third vote is a record.
pub(super) fn has_odd_terms(members: &Members) -> Option<&NodeId> {
    let (store, _) = members.store()?;
    let servers = || members.voting().filter(|name| *name != store);
    servers().min().filter(|_| servers().count() == 2)
}

impl Voter<'_> {
    /// N12: returns whether a candidate may ask for this term.
    fn allows(&self, candidate: &NodeId, term: Term) -> bool {
        self.odd.is_none_or(|odd| (odd == candidate) == (term.0 % 2 == 1))
    }
}

/// A message that reached the node.
#[derive(Clone, Copy)]
pub(super) struct Heard<'a> {
    pub(super) from: HostId,
    pub(super) envelope: &'a Envelope,
    /// The node's term before the message.
    pub(super) before: Term,
    /// Whether the node knows the sender's incarnation.
    pub(super) counts: bool,
    /// The cluster's P.
    pub(super) promise: Span,
    /// The host that Confirmed names.
    pub(super) about: Option<HostId>,
}

impl Promises {
    pub(super) fn new(hosts: usize) -> Self {
        Self((0..hosts).map(|_| Promise::default()).collect())
    }

    /// A node that starts gives no vote until its longest promise is over (S1).
    pub(super) fn starts(&mut self, host: HostId, now: Moment, hard: &HardState) {
        let silence = hard.promise_hiwater.max(hard.state.timing.promise());
        let voted = (hard.term, hard.voted_for.is_some());
        let until = now.plus(silence);
        self.0[host] = Promise { until, term: hard.term, voted, ..Promise::default() };
    }

    /// Has to be called after every event. Checks a new vote. If it was given during a promise, the
    /// rule that allowed it is returned.
    pub(super) fn votes(
        &mut self,
        voter: Voter<'_>,
        heard: Option<Heard<'_>>,
    ) -> Result<Option<Rule>, String> {
        let promise = &mut self.0[voter.host];
        if promise.until.over_when_both(voter.now) {
            // A promise that is over stays over, even if a clock is set back.
            promise.ended = promise.ended.latest(promise.until);
            promise.until = Moment::default();
        }
        let (term, given) = promise.voted;
        let Some(candidate) = voter.voted_for else {
            promise.voted = (voter.term, false);
            return Ok(None);
        };
        promise.voted = (voter.term, true);
        if voter.term < term || (voter.term == term && given) {
            return Ok(None);
        }
        let for_itself = candidate == voter.name;
        let (name, term) = (voter.name, voter.term);
        if for_itself && !voter.allows(name, term) {
            return Err(format!("N12: {name} asks for {term}, a term of the other server"));
        }
        if voter.has_lease && !for_itself {
            return Err(format!("9.9: {name} votes for {candidate} in {term} in its lease (V2)"));
        }
        if promise.until.over_when_both(voter.now) {
            return Ok(None);
        }
        let Some(heard) = heard else { return Err(promise.is_broken(&voter, candidate)) };
        // V4: the term of a handover is the candidate's next one.
        let is_next = |led: Term| {
            let skips = !voter.allows(candidate, led.next());
            term == if skips { led.next().next() } else { led.next() }
        };
        let is_handed_over = |led| is_next(led) && promise.is_handed_over(heard, led);
        let (allowed, rule) = match &heard.envelope.message {
            // From the node to which the promise was made.
            Message::TakeOver { .. } if for_itself => (is_handed_over(heard.envelope.term), None),
            Message::Vote { kind: VoteKind::Handover { term: led, .. }, .. } if !for_itself => {
                (is_handed_over(*led), Some(Rule::V4))
            }
            Message::Vote { kind: VoteKind::Refresh, .. } if !for_itself => {
                let to = Some((heard.from, heard.envelope.incarnation));
                (promise.to == to, Some(Rule::V6))
            }
            _ => (false, None),
        };
        if allowed { Ok(rule) } else { Err(promise.is_broken(&voter, candidate)) }
    }

    /// Updates the promise after the node has handled a message.
    pub(super) fn heard(&mut self, voter: Voter<'_>, heard: Heard<'_>) {
        let promise = &mut self.0[voter.host];
        let envelope = heard.envelope;
        let life = (heard.from, envelope.incarnation);
        let accepted = heard.counts && envelope.term >= heard.before && envelope.term == voter.term;
        match &envelope.message {
            Message::Heartbeat { promise: span, .. } if accepted => {
                promise.make(voter.now.plus((*span).min(LONGEST)), life, envelope.term);
            }
            Message::Publish { state } if accepted && state.version.term == envelope.term => {
                promise.make(voter.now.plus(heard.promise), life, envelope.term);
            }
            Message::Released { term, .. } if heard.counts && *term <= envelope.term => {
                promise.release(life, *term, voter.now);
            }
            Message::Confirmed { incarnation, term, .. }
                if heard.counts && *term <= envelope.term =>
            {
                if let Some(about) = heard.about.filter(|about| *about != voter.host) {
                    promise.release((about, *incarnation), *term, voter.now);
                }
            }
            _ => {}
        }
    }

    /// E1: a leader promises to itself, and that promise is over at once. Its lease withholds votes
    /// instead (V2).
    pub(super) fn leads(&mut self, voter: HostId, incarnation: Incarnation, now: Moment) {
        let promise = &mut self.0[voter];
        promise.until = Moment::default();
        promise.ended = now;
        promise.to = Some((voter, incarnation));
        promise.term = promise.voted.0;
    }

    /// The end of the promise of `voter`, if it was made to `leader` or to no node.
    pub(super) fn to(&self, voter: HostId, leader: HostId) -> Option<Moment> {
        let promise = &self.0[voter];
        promise.to.is_none_or(|(to, _)| to == leader).then_some(promise.until)
    }

    /// C1: a candidate waits until the promise is over, and for `slots` more.
    pub(super) fn campaigns(&self, voter: HostId, now: Moment, slots: Span) -> Verdict {
        let since = self.0[voter].ended.plus(slots);
        if since.over_when_both(now) {
            return Ok(());
        }
        let left = since.left_until_both(now);
        Err(format!("9.20: host {voter} campaigns {left} before its turn (C1, preference)"))
    }

    /// V7: an operator confirmed at this node that a host is off. That covers the terms that the
    /// host has led, known from its claim or from the promise to it.
    pub(super) fn confirmed(
        &mut self,
        voter: HostId,
        life: (HostId, Incarnation),
        claimed: Term,
        now: Moment,
    ) {
        let promise = &mut self.0[voter];
        let promised = if promise.to == Some(life) { promise.term } else { Term::default() };
        promise.release(life, promised.max(claimed), now);
    }
}

impl Promise {
    fn is_broken(&self, voter: &Voter<'_>, candidate: &NodeId) -> String {
        let left = self.until.left_until_both(voter.now);
        let to = self.to.map(|(host, _)| host);
        format!(
            "9.9: {} votes for {candidate} in term {}, {left} before the end of its promise to \
             host {to:?} of term {}",
            voter.name, voter.term, self.term
        )
    }

    /// A node that accepts a heartbeat makes a promise (A1).
    fn make(&mut self, until: Moment, to: (HostId, Incarnation), term: Term) {
        let is_released = |(host, life, released): &(HostId, Incarnation, Term)| {
            (*host, *life) == to && *released >= term
        };
        if !self.released.iter().any(is_released) {
            self.until = self.until.latest(until);
            self.to = Some(to);
            self.term = term;
        }
    }

    /// Ends a promise to a node that has released, or that was confirmed to be off (V5, V7).
    fn release(&mut self, life: (HostId, Incarnation), term: Term, now: Moment) {
        match self.released.iter_mut().find(|(host, of, _)| (*host, *of) == life) {
            Some((_, _, highest)) => *highest = (*highest).max(term),
            None => self.released.push((life.0, life.1, term)),
        }
        if self.to == Some(life) && self.term <= term && !self.until.over_when_both(now) {
            self.ended = self.until.earliest(now);
            self.until = Moment::default();
        }
    }

    /// V4: the node's term is t, and its promise is to B in t.
    fn is_handed_over(&self, heard: Heard<'_>, led: Term) -> bool {
        let to = match &heard.envelope.message {
            Message::Vote { kind: VoteKind::Handover { incarnation, .. }, .. } => *incarnation,
            _ => heard.envelope.incarnation,
        };
        let from_it = match &heard.envelope.message {
            Message::Vote { .. } => heard.about,
            _ => Some(heard.from),
        };
        heard.before == led
            && self.term == led
            && self.to.is_some_and(|promised| Some(promised) == from_it.map(|host| (host, to)))
    }
}
