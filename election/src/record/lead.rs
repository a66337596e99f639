//! What a leader does with the record (N4, N5, N7 to N9), and when it is only read.

use std::sync::Arc;

use crate::id::{Incarnation, NodeId, Term};
use crate::leader::Leader;
use crate::message::{Facts, Message};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};

use super::Record;
use super::answers::WRITE_FAILED;
use super::knowledge::{Found, Purpose};
use super::proxy::Proxy;

/// N8: how long the others have to answer again before the record is released.
const SETTLE: Span = Span::from_secs(3);
/// N7: added to two heartbeats, for the way there and back.
const LATE: Span = Span::from_millis(10);
/// N7: how long before the end of its promise a follower reads the record again.
const BEFORE_CAMPAIGN: Span = Span::from_millis(300);
/// N7: how often a record is read that no leader needs.
const RARELY: Span = Span::from_secs(300);
/// N7: how often it is read while it does not have the life that is bound.
const UNTIL_BOUND: Span = Span::from_secs(30);
/// N10: how often it is read after it has lost a write. A follower learns so that the leader has written it.
const WHILE_BROKEN: Span = Span::from_secs(5);
/// How often its leader writes it then. The write shows that the store still lets it, brings the newest
/// state, and renews the signature.
const HOURLY: Span = Span::from_secs(3600);

impl Proxy {
    /// Does what the record needs without a message to it.
    pub(super) fn look_after(&mut self, now: Moment, node: &Node) {
        match &node.standing {
            Mode::Leader(leader) => self.lead(now, node, leader),
            standing @ (Mode::Follower | Mode::PreCandidate(_) | Mode::Candidate(_)) => {
                (self.others_since, self.is_quiet) = (None, false);
                if !matches!(standing, Mode::Candidate(_)) {
                    // It can lead only in a later term.
                    self.cover = None;
                }
                self.watch(now, node);
            }
        }
    }

    /// N7: a follower reads the record as soon as its leader is silent, which opens a connection, and
    /// again just before its promise is over. So it knows whether the leader goes on by the record. Then
    /// it reads often enough to see the last renewal of a promise soon.
    fn watch(&mut self, now: Moment, node: &Node) {
        let me = node.hard.state.members.find(&self.me);
        if !me.is_some_and(|me| me.kind.votes() || me.returns_as.is_some()) {
            // It cannot lead, and there may be hundreds of observers. One that waits for its vote may have
            // missed the version in which it has it.
            self.look_at = None;
            return;
        }
        let bound = node.hard.state.members.find(&self.store).and_then(|member| member.incarnation);
        if std::mem::replace(&mut self.bound, bound) != bound && self.is_another_life() {
            // The leader has begun that life since the last read.
            self.read_at = None;
        }
        let (timing, left) = (&node.hard.state.timing, node.promise.left(now));
        let is_silent = left.plus(timing.heartbeat.times(2)).plus(LATE) < timing.promise();
        let is_soon = left > Span::ZERO && left <= BEFORE_CAMPAIGN;
        let often = match (is_silent, is_soon) {
            (true, true) => BEFORE_CAMPAIGN,
            (true, false) => timing.record_promise().part(5),
            (false, _) if self.is_stale => Span::ZERO,
            (false, _) if self.broken.is_some() => WHILE_BROKEN,
            (false, _) if self.is_another_life() => UNTIL_BOUND,
            (false, _) if self.failures.of_write => WRITE_FAILED,
            (false, _) => RARELY,
        };
        let again = node.promise.until.minus(BEFORE_CAMPAIGN);
        self.look_at = (is_silent && left > BEFORE_CAMPAIGN).then_some(again);
        if !self.was_read_within(often, now) && self.may_ask(now, is_silent) {
            self.read(now, node);
        }
    }

    /// Returns whether the record that was read is not the one that is bound.
    fn is_another_life(&self) -> bool {
        let found = match &self.found {
            Found::Record(known) => Some(known.record.incarnation),
            Found::Unknown | Found::Missing | Found::Strange(_) => None,
        };
        self.bound.is_some() && self.bound != found
    }

    fn lead(&mut self, now: Moment, node: &Node, leader: &Leader) {
        self.look_at = None;
        let others = self.others_suffice(now, node, leader);
        let since = self.others_since.filter(|_| others).unwrap_or(now);
        self.others_since = others.then_some(since);
        let has_settled = others && since.plus(SETTLE).over_when_both(now);
        let is_wanted = node.needs_store(&self.store);
        self.is_quiet = has_settled && !is_wanted;
        let is_covered = self.cover.is_some_and(|cover| cover.term == leader.term);
        // A leader whose disk refuses writes is about to leave. Its successor would wait for a promise.
        let is_alone = !others && node.facts.disk_ok;
        let is_needed = is_alone || is_wanted || (is_covered && !self.is_quiet);
        // R1: no heartbeat is sent until the refresh is won, and its vote comes first.
        if leader.refresh.is_some() || !self.may_ask(now, is_needed) {
            return;
        }
        let is_unread = self.is_stale || matches!(self.found, Found::Unknown);
        let is_old = !is_covered && !self.was_read_within(RARELY, now);
        // An earlier leader has written it. With the old tag, a promise would take three requests.
        let is_of_earlier_term = others
            && self.voter(node).is_some_and(|known| known.record.term < leader.term)
            && !self.was_read_within(leader.elected_at.elapsed(now).plus(LATE), now);
        if is_unread || is_old || is_of_earlier_term {
            return self.read(now, node);
        }
        // From here on, the record is the one that was read.
        // A member that is to get a vote needs a life first.
        if has_settled && self.begin_life(now, node) {
            return;
        }
        let Some(known) = self.voter(node) else { return };
        let (record, since) = (known.record.clone(), known.since);
        if record.term > leader.term && !node.sabotage.is(Mutant::N4AcceptsLowerTerm) {
            // R1: the node has to go above it.
            if self.heartbeat.take().is_some() {
                let (version, facts) = (record.state.version, Facts::default());
                self.reply(record.term, Message::HeartbeatReply { seq: None, version, facts });
            }
        } else if is_needed {
            self.keep_promise(now, node, leader, record);
        } else if self.is_quiet && self.is_free(now, node) {
            let life = record.incarnation;
            let knows_itself = record.state.knows(&self.store, life)
                || !node.durable.state.knows(&self.store, life);
            let is_old = since.plus(HOURLY).over_when_both(now) || self.outdated_at.is_some();
            // N10: the other server may have seen it lose a write, and waits for a higher term.
            let is_behind = record.term < leader.term;
            // N7: only a write shows that writes work again.
            let is_due = is_old || is_behind || self.failures.of_write;
            if is_covered || record.promise.is_some() || !knows_itself || is_due {
                let next = Record { promise: None, ..led(node, leader.term, record) };
                self.write(now, node, Purpose::Release, next);
            }
        }
    }

    /// N8: returns whether no lease rests on the record any more.
    fn is_free(&self, now: Moment, node: &Node) -> bool {
        self.rests_until.over_when_both(now) || node.sabotage.is(Mutant::N8ReleasesEarly)
    }

    /// N4: writes the promise to this leader if it is missing, if a third of it is over, or if the node
    /// has a newer state. M1: it also does so after an order that changes a vote.
    fn keep_promise(&mut self, now: Moment, node: &Node, leader: &Leader, record: Record) {
        let (term, before) = (leader.term, record.state.version);
        let next = led(node, term, record);
        let renewed = self.cover.filter(|cover| cover.term == term).is_some_and(|cover| {
            let third = node.hard.state.timing.record_promise().part(3);
            !cover.sent.plus(third).over_when_either(now)
                && leader.order.as_ref().is_none_or(|order| cover.sent.boot >= order.at.boot)
        });
        if !renewed || next.state.version != before {
            let next = Record { promise: Some(self.promise(now, node)), ..next };
            self.write(now, node, Purpose::Promise(term), next);
        }
    }

    /// N9: gives the record a new life if the present one has no vote. The other voters bear this
    /// leader. Then the members change by M5, or the first life is bound. Returns whether a request
    /// was made.
    fn begin_life(&mut self, now: Moment, node: &Node) -> bool {
        let state = &node.hard.state;
        let life = match &self.found {
            Found::Missing | Found::Strange(Some(_)) => None,
            Found::Record(known) => {
                // The state directories of the servers are older, or new.
                if known.record.state.version > state.version {
                    return false;
                }
                Some(known.record.incarnation)
            }
            Found::Unknown | Found::Strange(None) => return false,
        };
        let is_good = life.is_some_and(|life| {
            let is_bound = state.knows(&self.store, life);
            self.trusts(life) && (is_bound || self.begun == Some(life))
        });
        if is_good || !node.is_committed() || !self.is_free(now, node) {
            return false;
        }
        if !self.was_read_within(SETTLE, now) {
            // An earlier leader may have begun one since.
            self.read(now, node);
            return true;
        }
        let high = u128::from(self.draw()) << 64;
        let record = Record {
            cluster: node.cluster,
            incarnation: Incarnation(high | u128::from(self.draw())),
            count: 0,
            nonce: 0,
            term: state.version.term,
            voted_for: None,
            promise: None,
            state: Arc::clone(state),
        };
        self.write(now, node, Purpose::Begin, record);
        true
    }

    /// N7: returns whether the voters with a server are a quorum that answers this leader.
    fn others_suffice(&self, now: Moment, node: &Node, leader: &Leader) -> bool {
        let (members, timing) = (&node.hard.state.members, &node.hard.state.timing);
        let patience = timing.heartbeat.times(2).plus(LATE);
        let answers = |name: &&NodeId| {
            if **name == self.me {
                return true;
            }
            let progress = leader.progress.get(*name);
            // K1: without that disk, the leader could commit nothing.
            let can_write = progress.is_none_or(|progress| progress.facts.disk_ok);
            // L1: a reply supports the lease until L after its heartbeat was sent.
            let supports = progress.and_then(|progress| progress.supports_until);
            let sent = supports.map_or(leader.elected_at, |until| until.minus(timing.lease));
            let last = sent.latest(leader.elected_at);
            can_write && !node.stopped.contains(*name) && !last.plus(patience).over_when_either(now)
        };
        let servers = members.voting().filter(|name| **name != self.store);
        servers.filter(answers).count() >= members.quorum()
    }

    /// N5: the promise in the record answers for it, without a request, if it covers the one that the
    /// heartbeat asks for.
    pub(super) fn answer_heartbeat(&mut self, now: Moment, node: &Node) {
        let (Some((term, seq, promise)), Some(cover)) = (self.heartbeat, self.cover) else {
            return;
        };
        let leads = matches!(&node.standing, Mode::Leader(leader) if leader.term == term);
        let is_covered = cover.until.left_until_either(now) >= promise
            || node.sabotage.is(Mutant::N5AnswersBeyond);
        if !leads || cover.term != term || !is_covered || self.is_quiet {
            return;
        }
        let Some(known) = self.voter(node) else { return };
        let version = known.record.state.version;
        self.heartbeat = None;
        self.rests_until = self.rests_until.latest(now.plus(promise));
        let facts = Facts { ready: false, ..Facts::default() };
        self.reply(term, Message::HeartbeatReply { seq: Some(seq), version, facts });
    }
}

/// N4: the record with the leader's term, and the newest state on its disk.
fn led(node: &Node, term: Term, record: Record) -> Record {
    let newest = &node.durable.state;
    let is_newer = newest.version.term == term && newest.version > record.state.version;
    Record {
        voted_for: record.voted_for.filter(|_| record.term == term),
        term,
        state: if is_newer { Arc::clone(newest) } else { record.state },
        ..record
    }
}
