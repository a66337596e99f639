//! What the answers of the store change: what is known of the record, and what the promise in it permits
//! this leader (N5, N9, N10). A promise to another one can revoke a confirmation (V7).

use crate::cluster_state::Held;
use crate::id::{Incarnation, Term};
use crate::message::Message;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};

use super::knowledge::{Cover, Failures, Found, Known, Outstanding, Purpose, Seen};
use super::proxy::Proxy;
use super::{Record, StoreAnswer, Tag};

/// For how long a failed write counts although reads succeed. Some stores let a server only read.
pub(super) const WRITE_FAILED: Span = Span::from_secs(60);
/// After so many failures the store counts as lost.
const AWAY: u32 = 3;
const REFUSES_CONDITION: &str = "it refuses a write for its condition, although the record has not \
                                 changed: run `bossctl store check`";

impl Proxy {
    /// Handles the answer to a request. Call [`Proxy::advance`] afterwards.
    pub fn handle_answer(&mut self, now: Moment, node: &Node, id: u64, answer: StoreAnswer) {
        let Some(Outstanding { sent, write, .. }) = self.outstanding.take_if(|it| it.id == id)
        else {
            // It was given up. A read shows what became of it.
            return;
        };
        if let StoreAnswer::Failed { why } = answer {
            return self.has_failed(now, write.is_some(), why);
        }
        let says_changed = matches!(answer, StoreAnswer::Changed);
        let was_said_changed = std::mem::replace(&mut self.is_said_changed, says_changed);
        let is_untrue = was_said_changed && self.shows_no_change(&answer);
        let Failures { last, of_write, refuses_condition, .. } = self.failures;
        // If the store has said that wrongly before, only the next read shows whether writes work.
        let writes_work = if says_changed {
            !refuses_condition
        } else {
            write.is_some() || (was_said_changed && !is_untrue)
        };
        if writes_work || !of_write || last.plus(WRITE_FAILED).over_when_both(now) {
            self.failures = Failures::default();
            self.view.trouble = None;
        }
        self.answered_at = Some(now);
        match answer {
            StoreAnswer::Missing => self.has_read(now, Found::Missing),
            StoreAnswer::Strange { tag, why } => {
                self.view.trouble = Some(why);
                self.has_read(now, Found::Strange(tag));
            }
            StoreAnswer::Found { tag, record } => self.has_found(now, node, tag, *record),
            StoreAnswer::Swapped { tag } => {
                if let Some((purpose, record)) = write {
                    self.seen = Some(Seen::of(&record));
                    self.has_read(now, Found::Record(Known { tag, record, since: now }));
                    self.has_landed(now, node, purpose, sent);
                }
            }
            StoreAnswer::Changed => self.is_stale = true,
            StoreAnswer::Failed { .. } => {}
        }
        if is_untrue {
            // N1: otherwise it would be read and written again without a pause.
            self.has_failed(now, true, REFUSES_CONDITION.to_owned());
            self.failures.refuses_condition = true;
        }
    }

    /// Returns whether a read has found what was known before.
    fn shows_no_change(&self, answer: &StoreAnswer) -> bool {
        match (answer, &self.found) {
            (StoreAnswer::Missing, Found::Missing) => true,
            (StoreAnswer::Strange { tag, .. }, Found::Strange(known)) => tag == known,
            (StoreAnswer::Found { tag, .. }, Found::Record(known)) => *tag == known.tag,
            _ => false,
        }
    }

    /// The result of a request is unknown.
    pub(super) fn has_failed(&mut self, now: Moment, is_write: bool, why: String) {
        self.is_stale = true;
        self.view.trouble = Some(why);
        let Failures { count, of_write, .. } = self.failures;
        let (count, of_write) = (count.saturating_add(1), of_write || is_write);
        self.failures = Failures { count, last: now, of_write, ..self.failures };
    }

    fn has_read(&mut self, now: Moment, found: Found) {
        (self.is_stale, self.read_at) = (false, Some(now));
        self.found = found;
    }

    fn has_found(&mut self, now: Moment, node: &Node, tag: Tag, record: Record) {
        if record.cluster != self.cluster {
            return self.has_read(now, Found::Strange(None));
        }
        if matches!(&self.found, Found::Record(known) if known.tag == tag) {
            // N2: it has not changed since the time that is known.
            (self.is_stale, self.read_at) = (false, Some(now));
            // V7: the next change is newer than the confirmation.
            self.promises_to_confirmed = u8::from(confirmed_boss(&record, node).is_some());
            return;
        }
        let next = Seen::of(&record);
        let Seen { life, nonce, term, .. } = next;
        let lost = self.seen.filter(|seen| next.is_before(seen));
        if let Some(seen) = lost.filter(|_| !node.sabotage.is(Mutant::N10TrustsTheStore)) {
            // N9: an older record, or another one in its place.
            self.breaks(life, seen.term, term);
        } else if self.broken.is_some_and(|(broken, last)| broken == life && term > last) {
            // N10: another leader has written all that the record has to know.
            self.broken = None;
        }
        self.seen = Some(next);
        self.promises_to_confirmed = match confirmed_boss(&record, node) {
            Some(_) => self.promises_to_confirmed.saturating_add(1),
            None => 0,
        };
        self.has_read(now, Found::Record(Known { tag, record, since: now }));
        // N5: the answer to this write was lost.
        let own = self.written.iter().find(|it| it.nonce == nonce);
        if let Some((purpose, sent)) = own.map(|it| (it.purpose, it.sent))
            && self.trusts(life)
        {
            self.has_landed(now, node, purpose, sent);
        }
    }

    /// N5: the record is what this proxy has written.
    fn has_landed(&mut self, now: Moment, node: &Node, purpose: Purpose, sent: Moment) {
        let sent = if node.sabotage.is(Mutant::N5CountsFromAnswer) { now } else { sent };
        self.outdated_at = self.outdated_at.filter(|at| sent.boot < at.boot);
        let Found::Record(known) = &self.found else { return };
        let (life, version) = (known.record.incarnation, known.record.state.version);
        let span = known.record.promise.as_ref().map_or(Span::ZERO, |promise| promise.span);
        let cover = |term| Cover { life, term, until: sent.plus(covered(span)), sent };
        match purpose {
            Purpose::Vote(term) => {
                self.cover = Some(cover(term));
                // The node may ask for a later vote meanwhile.
                if self.vote.as_ref().is_some_and(|asked| asked.term == term) {
                    self.vote = None;
                }
                self.reply(term, Message::VoteReply { vote: term, refusal: None });
            }
            Purpose::Promise(term) => {
                self.cover = Some(cover(term));
                self.reply(term, Message::PublishReply { version });
            }
            Purpose::Release => {}
            Purpose::Begin => {
                self.begun = Some(life);
                self.broken = None;
            }
        }
    }

    /// Tells the node which life the record has, and its newer state (N6).
    pub(super) fn tell(&mut self, now: Moment, node: &mut Node) -> bool {
        let known = match &self.found {
            Found::Record(known) => Some(known),
            Found::Unknown | Found::Missing | Found::Strange(_) => None,
        };
        let before = node.hard.state.version;
        // The state is as good if the record cannot be written.
        if let Some(known) = known.filter(|known| self.trusts(known.record.incarnation)) {
            node.adopt_from_store(now, &self.store, &known.record);
        }
        let has_adopted = node.hard.state.version != before;
        let Some(known) = known.filter(|_| self.failures.count < AWAY) else {
            return self.unlink(now, node) || has_adopted;
        };
        let life = known.record.incarnation;
        // N9: another life is no vote. Only the leader that has begun one presents it.
        let counts = !node.hard.state.is_unborn() && node.hard.state.knows(&self.store, life);
        if counts && self.trusts(life) {
            // The life that broke has been replaced.
            self.broken = None;
        }
        if !matches!(node.standing, Mode::Leader(_)) {
            // The next leader may have begun another one, which this server has not read yet.
            self.begun = None;
        }
        if !counts && self.begun != Some(life) {
            return self.unlink(now, node) || has_adopted;
        }
        if !self.trusts(life) || self.linked == Some(life) {
            return has_adopted;
        }
        self.linked = Some(life);
        node.handle_connected(now, &self.store, life);
        true
    }

    /// Returns the bound life of the record, if it is known to answer no more. A store that fails does not
    /// show that: its late writes may still support a lease (N5).
    pub(super) fn lost_life(&self, node: &Node) -> Option<Incarnation> {
        let bound = node.hard.state.members.find(&self.store)?.incarnation?;
        let is_gone = match &self.found {
            Found::Unknown => false,
            Found::Missing | Found::Strange(_) => true,
            Found::Record(known) => known.record.incarnation != bound,
        };
        (is_gone || !self.trusts(bound)).then_some(bound)
    }

    fn unlink(&mut self, now: Moment, node: &mut Node) -> bool {
        let was_linked = self.linked.take().is_some();
        if was_linked {
            node.handle_lost(now, &self.store);
        }
        was_linked
    }

    /// V7: revokes the confirmation of a boss that renews its promise. What the first read finds
    /// may be older than the confirmation.
    pub(super) fn doubt_confirmation(&mut self, node: &mut Node) {
        let Found::Record(known) = &self.found else { return };
        if self.promises_to_confirmed >= 2
            && let Some(held) = confirmed_boss(&known.record, node)
        {
            self.promises_to_confirmed = 0;
            node.disbelieve((held.node.clone(), held.incarnation), held.epoch);
        }
    }

    /// N10: the promise to this leader has to stay until it is over.
    pub(super) fn judge(&mut self, now: Moment, node: &Node) {
        let Some(cover) = self.cover else { return };
        if cover.until.over_when_either(now) && !node.sabotage.is(Mutant::N5AnswersBeyond) {
            self.cover = None;
            return;
        }
        let leads = |term: Term| match &node.standing {
            Mode::Leader(leader) => leader.term == term && !leader.released,
            Mode::Follower | Mode::PreCandidate(_) | Mode::Candidate(_) => false,
        };
        let record = match &self.found {
            Found::Record(known) if known.record.incarnation == cover.life => Some(&known.record),
            Found::Record(_) | Found::Unknown | Found::Missing | Found::Strange(_) => None,
        };
        let promise = record.and_then(|record| record.promise.as_ref());
        let is_mine = promise.is_some_and(|it| self.is_to_me(it));
        if !is_mine && leads(cover.term) && !node.sabotage.is(Mutant::N10TrustsTheStore) {
            let term = record.map_or_default(|record| record.term);
            self.breaks(cover.life, cover.term, term);
        }
    }

    /// N10: nothing rests on this life of the record any more. It has no vote, also if what was lost comes
    /// back, until it has a higher term than the `last` one that this server relied on.
    fn breaks(&mut self, life: Incarnation, last: Term, term: Term) {
        let before = self.broken.filter(|(broken, _)| *broken == life);
        let last = before.map_or(last, |(_, before)| before.max(last));
        self.broken = (term <= last).then_some((life, last));
        self.cover = None;
    }
}

impl Seen {
    fn of(record: &Record) -> Self {
        let Record { incarnation, count, nonce, term, .. } = *record;
        Self { life: incarnation, count, nonce, term }
    }

    /// Returns whether this record is older than `other`, or in its place.
    fn is_before(&self, other: &Self) -> bool {
        let is_another = self.count == other.count && self.nonce != other.nonce;
        self.life == other.life && (self.count < other.count || is_another)
    }
}

/// Returns the claim in the record if that boss has the promise, and was confirmed to be off.
fn confirmed_boss<'r>(record: &'r Record, node: &Node) -> Option<&'r Held> {
    let promise = record.promise.as_ref()?;
    let held = record.state.claim.held_by(&promise.to, promise.incarnation)?;
    node.is_confirmed_off(held).then_some(held)
}

/// N5: for how long a promise of `span` covers the heartbeats of the leader that it is to. Another node
/// waits for the whole span by its own clocks. Both clocks may be as wrong as any configuration permits
/// (5 %): 0.9 (1 + 0.05) < 1 - 0.05.
fn covered(span: Span) -> Span {
    span.part(10).times(9).minus(Span::from_millis(5))
}
