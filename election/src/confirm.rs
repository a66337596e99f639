//! V7: an operator or the fence command confirms that a host is off, so that no node waits for it.
//! A wrong confirmation can lead to two bosses. A node therefore refuses it, and ignores the
//! message of another node, while it still hears from that host. To ignore the message is safe,
//! because any message may be lost.

use crate::cluster_state::Claim;
use crate::command::CommandError;
use crate::id::{Incarnation, NodeId, Term};
use crate::message::{Envelope, Message};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::Node;
use crate::note::Note;
use crate::released::Released;
use crate::status::Snapshot;

/// A node counts as silent after this number of missed heartbeats.
const HEARTBEATS: u64 = 3;

impl Snapshot {
    /// Returns why this node considers the other one alive, or `None` if it has no sign of life from
    /// it.
    pub fn sign_of_life(&self, node: &NodeId) -> Option<String> {
        let me = &self.me;
        if node == me {
            return Some(format!("{node} is this node, and it is running"));
        }
        let peer = self.peers.iter().find(|peer| peer.node == *node)?;
        let is_store = self.state.members.store().is_some_and(|(name, _)| name == node);
        if peer.connected && is_store {
            return Some(format!(
                "the record in {node} can be read: another server may be the boss by it, or become it. \
                 Only if all other servers are off for good, delete the record, and wait five seconds"
            ));
        }
        if peer.connected {
            return Some(format!(
                "{me} is connected to {node}: it is running, or it failed a moment ago"
            ));
        }
        let since = self.silence(node).filter(|since| *since < self.silence_limit())?;
        Some(format!(
            "{me} heard from {node} {since} ago: it is running, or it failed a moment ago"
        ))
    }

    /// Returns whether the other node, which leads or answers this leader, has missed some
    /// heartbeats.
    pub fn is_silent(&self, node: &NodeId) -> bool {
        self.silence(node).is_some_and(|since| since >= self.silence_limit())
    }

    /// Returns whether this node still waits for the other one: its claim is held and not released,
    /// or a promise to it runs.
    pub fn is_waited_for(&self, node: &NodeId) -> bool {
        let claims = matches!(&self.state.claim, Claim::Held(held) if held.node == *node);
        let runs = self.promise_left > Span::ZERO;
        (claims && self.released_claim.is_none())
            || (runs && self.promise_to.as_ref() == Some(node))
    }

    /// Returns after which time without a heartbeat the other node counts as silent. That is before
    /// the end of a promise, whatever the timing.
    fn silence_limit(&self) -> Span {
        let timing = &self.state.timing;
        timing.heartbeat.times(HEARTBEATS).min(timing.promise().minus(timing.heartbeat))
    }

    /// Returns the time since the other node renewed a promise or answered this leader, at most P.
    /// Returns `None` if it does neither.
    fn silence(&self, node: &NodeId) -> Option<Span> {
        let peer = self.peers.iter().find(|peer| peer.node == *node)?;
        // Each heartbeat renews the promise, which then lasts for P.
        let promised = (self.promise_to.as_ref() == Some(node))
            .then(|| self.state.timing.promise().minus(self.promise_left));
        [promised, peer.heard].into_iter().flatten().min()
    }
}

impl Node {
    /// V7, W2: records that a host is off, and tells all members.
    ///
    /// The message names a term that the node is known to have led, never this node's own. The node
    /// may return and lead any term above the one on its disk. A late message that named such a
    /// term would end the promises that its lease then rests on.
    pub(crate) fn confirm(&mut self, now: Moment, node: &NodeId) -> Result<(), CommandError> {
        let member = self.require_member(node)?;
        if member.address.is_store() {
            return Err(CommandError::NoHost(node.clone()));
        }
        let incarnation = member.incarnation;
        if let Some(why) = self.objection(now, node) {
            return Err(CommandError::Alive(why));
        }
        let Some(incarnation) = incarnation else {
            return Err(CommandError::NeverJoined(node.clone()));
        };
        let term = if self.sabotage.is(Mutant::V7NamesOwnTerm) {
            self.hard.term
        } else {
            self.last_led(node, incarnation)
        };
        if self.sabotage.is(Mutant::V7IgnoresConfirmed) {
            return Ok(());
        }
        self.record_released(now, node, incarnation, Released::confirmed_off(term), "V7");
        self.send_to_all(&Message::Confirmed { node: node.clone(), incarnation, term });
        Ok(())
    }

    /// Handles the message that another node sends after a confirmation.
    pub(crate) fn handle_confirmed(
        &mut self,
        now: Moment,
        env: &Envelope,
        (node, incarnation, term): (&NodeId, Incarnation, Term),
    ) {
        // Only the members are known to be silent or not.
        let is_member = self.hard.state.members.find(node).is_some();
        let ignores = self.sabotage.is(Mutant::V7IgnoresConfirmed);
        if ignores || *node == self.me || !is_member || term > env.term {
            return;
        }
        if self.objection(now, node).is_some() {
            let (from, what) = (env.from.clone(), "confirmed");
            let why = "this node still hears from the host";
            return self.note(Note::Ignored { node: from, what, rule: "V7", why });
        }
        // The host has acted since, so its fence window may be open again.
        if self.last_led(node, incarnation) > term {
            let (from, what) = (env.from.clone(), "confirmed");
            let why = "the host has led a later term since";
            return self.note(Note::Ignored { node: from, what, rule: "V7", why });
        }
        self.record_released(now, node, incarnation, Released::confirmed_off(term), "V7");
    }

    fn objection(&self, now: Moment, node: &NodeId) -> Option<String> {
        if self.sabotage.is(Mutant::V7BelievesAgainstHearing) {
            return None;
        }
        self.snapshot(now).sign_of_life(node)
    }

    /// Returns the highest term that this incarnation of `node` is known to have led: that of a
    /// promise to it, or of its claim.
    fn last_led(&self, node: &NodeId, incarnation: Incarnation) -> Term {
        let promised = self.promise.is_to(node, incarnation).then_some(self.promise.term);
        let claimed = self.hard.state.claim.held_by(node, incarnation);
        promised.max(claimed.map(|held| Term(held.epoch.0))).unwrap_or_default()
    }
}
