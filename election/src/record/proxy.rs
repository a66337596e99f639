//! The proxy of one server, and its requests to the store (N1). What their answers change is in `answers`.

use std::collections::VecDeque;

use crate::id::{ClusterId, Incarnation, NodeId, Term};
use crate::jitter::Jitter;
use crate::message::{Envelope, Message};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::ready::Effect;

use super::knowledge::{Cover, Failures, Found, Known, Outstanding, Purpose, Seen, SentWrite};
use super::votes::{AskedPreVote, AskedVote, OTHERS_FIRST};
use super::{Record, RecordNews, RecordPromise, StoreOrder, StoreRequest, StoreView};

/// The proxy advances at least this often.
const LONGEST_REST: Span = Span::from_secs(1);
/// The pause after a failed request. It doubles with each further one, up to 12.8 s.
const AFTER_FAILURE: Span = Span::from_millis(50);
/// How many writes without a known result are remembered.
const MOST_WRITES: usize = 8;

/// The member of one server's node that is a record in a store.
///
/// # Order of calls
///
/// The shell has one for the store in its node's cluster state, and calls everything on the election's
/// thread, with clocks that are read after the event.
///
/// 1. After each [`Node::ready`], call [`Proxy::take`] with its effects. It removes the messages to the
///    store. Carry out the others.
/// 2. Then call [`Proxy::advance`]. If it returns `true`, the node has got replies: call
///    [`Node::ready`] again.
/// 3. Send [`Proxy::request`] to the thread that talks to the store. Its answer goes to
///    [`Proxy::handle_answer`], and then from 1.
/// 4. Arm the timer with the smaller of [`Node::wake`] and [`Proxy::wake`].
#[expect(clippy::struct_excessive_bools, reason = "they belong to different rules")]
pub struct Proxy {
    pub(super) store: NodeId,
    pub(super) me: NodeId,
    pub(super) incarnation: Incarnation,
    pub(super) cluster: ClusterId,
    pub(super) found: Found,
    /// The record may have changed: it has to be read before the next write.
    pub(super) is_stale: bool,
    /// The last answer said that it has.
    pub(super) is_said_changed: bool,
    /// `None` if the last read does not count any more.
    pub(super) read_at: Option<Moment>,
    /// N7: the life of the record that was bound when a follower last looked.
    pub(super) bound: Option<Incarnation>,
    pub(super) outstanding: Option<Outstanding>,
    request: Option<StoreRequest>,
    /// Writes whose promise counts if a read shows that they have landed.
    pub(super) written: VecDeque<SentWrite>,
    /// N5: what the promise in the record permits this leader.
    pub(super) cover: Option<Cover>,
    pub(super) pre_vote: Option<AskedPreVote>,
    pub(super) vote: Option<AskedVote>,
    /// The last heartbeat of this server's node that has no reply yet: term, number and P.
    pub(super) heartbeat: Option<(Term, u64, Span)>,
    /// N7: when a follower reads the record again.
    pub(super) look_at: Option<Moment>,
    /// N8: since when the other voters are enough for this leader.
    pub(super) others_since: Option<Moment>,
    /// N8: they have been for a while, so no heartbeat is answered any more.
    pub(super) is_quiet: bool,
    /// N8: no lease rests on an answer of the record after this.
    pub(super) rests_until: Moment,
    /// N7: since when the signature of the record may be outdated.
    pub(super) outdated_at: Option<Moment>,
    /// N9: a life of the record that this leader has begun.
    pub(super) begun: Option<Incarnation>,
    /// N10: a life of the record that has no vote until a leader above this term has written it.
    pub(super) broken: Option<(Incarnation, Term)>,
    pub(super) seen: Option<Seen>,
    /// V7: how many different records with a promise to a boss were read since it was confirmed to be off.
    pub(super) promises_to_confirmed: u8,
    /// The life of the record that the node was told of.
    pub(super) linked: Option<Incarnation>,
    replies: Vec<Envelope>,
    last_id: u64,
    random: Jitter,
    pub(super) view: StoreView,
    pub(super) answered_at: Option<Moment>,
    pub(super) failures: Failures,
    /// N7: whether both servers had a vote and were connected at the last look.
    was_whole: bool,
}

impl Proxy {
    /// `seed` must differ between processes and nodes. A process can make several proxies of one seed, as
    /// the members change. They share no ids and no nonces, because requests of an earlier one may still
    /// be answered.
    pub fn new(node: &Node, store: &NodeId, seed: u64) -> Self {
        let mut random = Jitter::new(draw(&mut Jitter::new(seed)) ^ node.outbox.generation());
        let forgets = node.sabotage.is(Mutant::N8ForgetsEarlierProxy);
        let rests_until = if forgets { Moment::default() } else { node.may_rest_on(store) };
        Self {
            store: store.clone(),
            me: node.me.clone(),
            incarnation: node.incarnation,
            cluster: node.cluster,
            found: Found::Unknown,
            is_stale: true,
            is_said_changed: false,
            read_at: None,
            bound: None,
            outstanding: None,
            request: None,
            written: VecDeque::new(),
            cover: None,
            pre_vote: None,
            vote: None,
            heartbeat: None,
            look_at: None,
            others_since: None,
            is_quiet: false,
            rests_until,
            outdated_at: None,
            begun: None,
            broken: None,
            seen: None,
            promises_to_confirmed: 0,
            linked: None,
            replies: Vec::new(),
            last_id: draw(&mut random) >> 1,
            random,
            view: StoreView::default(),
            answered_at: None,
            failures: Failures::default(),
            was_whole: false,
        }
    }

    /// The member that this proxy answers for.
    pub fn store(&self) -> &NodeId {
        &self.store
    }

    /// N7: has the record read at once, because this server may have other credentials now. It is also
    /// written when this server leads, because it may have another certificate. The old signature ends
    /// with the old authority, and the vote of the record too.
    pub fn handle_reload(&mut self, now: Moment) {
        (self.outdated_at, self.read_at) = (Some(now), None);
        // The pause after a failure is over.
        self.failures.last = Moment::default();
    }

    /// N7: has the record read unless the last read is younger than `span`.
    pub fn read_within(&mut self, span: Span, now: Moment) {
        self.read_at = self.read_at.filter(|_| self.was_read_within(span, now));
    }

    /// Takes the node's messages to the store out of its effects.
    pub fn take(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        effects.retain(|effect| match effect {
            Effect::Send { to, envelope } if *to == self.store => {
                self.hear(now, envelope);
                false
            }
            _ => true,
        });
    }

    fn hear(&mut self, now: Moment, envelope: &Envelope) {
        match &envelope.message {
            Message::PreVote { proposed, version, attempt, .. } => {
                let (attempt, proposed, version) = (*attempt, *proposed, *version);
                self.pre_vote = Some(AskedPreVote { attempt, proposed, version });
            }
            Message::Vote { version, .. } => {
                self.vote = Some(AskedVote { term: envelope.term, version: *version, at: now });
            }
            Message::Heartbeat { seq, promise, .. } => {
                self.heartbeat = Some((envelope.term, *seq, *promise));
            }
            // N4 writes the state that is on the node's disk. The record knows no V5 and V7.
            _ => {}
        }
    }

    /// Does what has become due. Returns whether the node has got an input.
    #[inline(never)]
    pub fn advance(&mut self, now: Moment, node: &mut Node) -> bool {
        let is_late = |it: &mut Outstanding| it.sent.plus(it.patience).over_when_both(now);
        if let Some(late) = self.outstanding.take_if(is_late) {
            // It may still be carried out.
            let why = format!("no answer within {}", late.patience);
            self.has_failed(now, late.write.is_some(), why);
        }
        self.notice_return(node);
        self.judge(now, node);
        self.doubt_confirmation(node);
        let written_at = self.cover.map(|cover| cover.sent);
        node.record = RecordNews { lost: self.lost_life(node), written_at };
        let told = self.tell(now, node);
        if self.may_ask(now, true) {
            self.answer_pre_vote(now, node);
        }
        if self.may_ask(now, true) {
            self.answer_vote(now, node);
        }
        self.look_after(now, node);
        self.answer_heartbeat(now, node);
        let replies = std::mem::take(&mut self.replies);
        for reply in &replies {
            node.handle_message(now, reply);
        }
        told || !replies.is_empty()
    }

    /// N7: has the record read when both servers are there again. The boss has probably written a promise
    /// meanwhile, and requests may have failed only because a cable was pulled.
    fn notice_return(&mut self, node: &Node) {
        let mut servers = node.hard.state.members.voting().filter(|name| **name != self.store);
        let is_here = |name: &NodeId| *name == self.me || node.is_connected(name);
        let is_whole = servers.next().is_some_and(is_here) && servers.next().is_some_and(is_here);
        if std::mem::replace(&mut self.was_whole, is_whole) || !is_whole {
            return;
        }
        let Failures { count, of_write, refuses_condition, .. } = self.failures;
        let leads = matches!(node.standing, Mode::Leader(_));
        // A leader writes again, which also keeps the failed write from landing late.
        if refuses_condition || leads && (of_write || count == 0) {
            return;
        }
        self.failures = Failures { count, ..Failures::default() };
        self.read_at = None;
        // A read that has left during the outage would fail, and begin the next long pause.
        self.outstanding.take_if(|it| count > 0 && it.write.is_none());
    }

    /// Returns whether the store can be asked now. After a failure it is left alone for a while, which
    /// doubles, and stays short if the answer is urgent.
    pub(super) fn may_ask(&self, now: Moment, urgent: bool) -> bool {
        self.outstanding.is_none() && self.free_at(urgent).over_when_both(now)
    }

    fn free_at(&self, urgent: bool) -> Moment {
        let Some(doubled) = self.failures.count.checked_sub(1) else { return Moment::default() };
        let most = if urgent { 4 } else { 8 };
        self.failures.last.plus(AFTER_FAILURE.times(1 << doubled.min(most)))
    }

    /// Returns the record if it has a vote by the state of this server's node (N9).
    pub(super) fn voter(&self, node: &Node) -> Option<&Known> {
        let Found::Record(known) = &self.found else { return None };
        let (state, life) = (&node.hard.state, known.record.incarnation);
        let counts = state.knows(&self.store, life);
        (counts && !state.is_unborn() && self.trusts(life)).then_some(known)
    }

    /// N10: returns whether nothing of this life of the record was lost.
    pub(super) fn trusts(&self, life: Incarnation) -> bool {
        self.broken.is_none_or(|(broken, _)| broken != life)
    }

    /// N4: returns the promise for the next write. It lasts for Q, and at least as long as the one that it
    /// replaces: the lease may have been longer when that was written.
    pub(super) fn promise(&self, now: Moment, node: &Node) -> RecordPromise {
        let left = self.voter(node).and_then(|known| {
            let before = known.record.promise.as_ref().filter(|it| self.is_to_me(it))?;
            Some(known.since.plus(before.span).left_until_both(now))
        });
        let left = left.filter(|_| !node.sabotage.is(Mutant::N4ShortensPromise));
        let span = node.hard.state.timing.record_promise().max(left.unwrap_or(Span::ZERO));
        RecordPromise { to: self.me.clone(), incarnation: self.incarnation, span }
    }

    pub(super) fn is_to_me(&self, promise: &RecordPromise) -> bool {
        promise.to == self.me && promise.incarnation == self.incarnation
    }

    /// Answers as the record, with the term that it has.
    pub(super) fn reply(&mut self, term: Term, message: Message) {
        let life = match &self.found {
            Found::Record(known) => known.record.incarnation,
            Found::Unknown | Found::Missing | Found::Strange(_) => return,
        };
        let (cluster, from) = (self.cluster, self.store.clone());
        self.replies.push(Envelope { cluster, from, incarnation: life, term, message });
    }

    pub(super) fn was_read_within(&self, span: Span, now: Moment) -> bool {
        self.read_at.is_some_and(|at| !at.plus(span).over_when_either(now))
    }

    pub(super) fn read(&mut self, now: Moment, node: &Node) {
        self.ask(now, node, StoreOrder::Read, None);
    }

    /// N1: replaces the record that was read. `next` differs from it in what the rule changes.
    pub(super) fn write(&mut self, now: Moment, node: &Node, purpose: Purpose, next: Record) {
        let repeats = node.sabotage.is(Mutant::N1RepeatsContent);
        let record = Record {
            count: if repeats { next.count } else { next.count.saturating_add(1) },
            nonce: if repeats { next.nonce } else { self.draw() },
            ..next
        };
        let expected = match &self.found {
            Found::Record(known) => Some(known.tag.clone()),
            Found::Strange(tag) => tag.clone(),
            Found::Unknown | Found::Missing => None,
        };
        match purpose {
            Purpose::Release if node.sabotage.is(Mutant::N8CountsOldWrites) => {}
            // N8: this write may land at any time from now on.
            Purpose::Release => {
                self.written.clear();
                self.cover = None;
            }
            Purpose::Begin => self.cover = None,
            Purpose::Vote(_) | Purpose::Promise(_) => {}
        }
        self.written.push_back(SentWrite { nonce: record.nonce, sent: now, purpose });
        if self.written.len() > MOST_WRITES {
            self.written.pop_front();
        }
        let order = StoreOrder::Swap { expected, record: Box::new(record.clone()) };
        self.ask(now, node, order, Some((purpose, record)));
    }

    fn ask(
        &mut self,
        now: Moment,
        node: &Node,
        order: StoreOrder,
        write: Option<(Purpose, Record)>,
    ) {
        self.last_id += 1;
        let patience = node.hard.state.timing.store_patience();
        self.outstanding = Some(Outstanding { id: self.last_id, sent: now, patience, write });
        self.request = Some(StoreRequest { id: self.last_id, order });
    }

    pub(super) fn draw(&mut self) -> u64 {
        draw(&mut self.random)
    }

    /// Returns the next request to the store, once.
    pub fn request(&mut self) -> Option<StoreRequest> {
        self.request.take()
    }

    /// Returns how long the proxy can wait for the next [`Proxy::advance`].
    pub fn wake(&self, now: Moment) -> Span {
        let next = if let Some(request) = &self.outstanding {
            Some(request.sent.plus(request.patience))
        } else {
            let free = self.free_at(true);
            let vote = self.vote.as_ref().map(|it| it.at.plus(OTHERS_FIRST));
            let pre_vote = self.pre_vote.as_ref().map(|_| free);
            let next = [vote, pre_vote, self.look_at].into_iter().flatten();
            next.min_by_key(|at| at.boot).map(|at| at.latest(free))
        };
        next.map_or(LONGEST_REST, |at| at.left_until_both(now).min(LONGEST_REST))
    }

    pub fn view(&self, now: Moment) -> StoreView {
        let promise = match &self.found {
            Found::Record(known) => known.record.promise.as_ref().map(|it| (it, known.since)),
            Found::Unknown | Found::Missing | Found::Strange(_) => None,
        };
        StoreView {
            answered: self.answered_at.map(|at| at.elapsed(now)),
            broke_its_word: self.broken.is_some(),
            promise: promise.map(|(promise, since)| (promise.to.clone(), since.elapsed(now))),
            promise_lasts: promise.map_or(Span::ZERO, |(promise, _)| promise.span),
            leads_by_it: self.cover.is_some() && !self.is_quiet,
            ..self.view.clone()
        }
    }
}

fn draw(random: &mut Jitter) -> u64 {
    random.up_to(Span::from_nanos(u64::MAX)).as_nanos()
}
