//! Released: no effect of a node is active, and none at or below an epoch and a term will become
//! active. A node says so about itself (X6), or its host was confirmed to be off (V7). This ends the
//! promise to that node (V5) and closes its fence window (W2).

use crate::boss::Phase;
use crate::cluster_state::Held;
use crate::id::{Epoch, Incarnation, NodeId, Term};
use crate::message::{Envelope, Message};
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;

/// What is known to be released of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Released {
    pub epoch: Epoch,
    pub term: Term,
    /// V7: an operator or the fence command has confirmed it, not the node itself.
    pub confirmed: bool,
}

impl Released {
    /// Covers everything that the node may have done up to `term`.
    pub(crate) fn confirmed_off(term: Term) -> Self {
        Self { epoch: Epoch(term.0), term, confirmed: true }
    }
}

impl Node {
    /// X6: sends Released to `to`, or to all members, while the claim names this node and it does
    /// not lead.
    pub(crate) fn announce_released(&mut self, to: Option<&NodeId>) {
        let Some(mut released) = self.own_released else { return };
        let leads = matches!(self.standing, Mode::Leader(_));
        let names_me = self.own_claim().is_some_and(|held| held.epoch <= released.epoch);
        let idle = self.executor.is_idle() && self.phase == Phase::Idle;
        if self.sabotage.is(Mutant::X6ReleasesEarly) && !leads && self.phase == Phase::Fencing {
            let (epoch, term) = (self.executor.sent, self.hard.term);
            return self.send_released(Released { epoch, term, confirmed: false }, to);
        }
        if self.sabotage.is(Mutant::X6ResendsCurrentTerm) {
            released = Released::confirmed_off(self.hard.term);
        }
        if !leads && names_me && idle {
            self.send_released(released, to);
        }
    }

    /// Sends Released to `to`, or to all members.
    pub(crate) fn send_released(&mut self, released: Released, to: Option<&NodeId>) {
        let message = Message::Released { epoch: released.epoch, term: released.term };
        match to {
            Some(to) => self.send(to.clone(), message),
            None => self.send_to_all(&message),
        }
    }

    /// V5, V7, W2: records that no effect of a node is active, and ends the promise to it.
    pub(crate) fn record_released(
        &mut self,
        now: Moment,
        node: &NodeId,
        incarnation: Incarnation,
        released: Released,
        rule: &'static str,
    ) {
        // Only known incarnations are recorded, so that their number is bounded.
        let claimed = self.hard.state.claim.held_by(node, incarnation).is_some();
        if !claimed && !self.hard.state.knows(node, incarnation) {
            return;
        }
        self.released
            .retain(|(other, theirs), _| other != node || *theirs == incarnation || claimed);
        let highest = self.released.entry((node.clone(), incarnation)).or_insert(released);
        if (highest.epoch, !highest.confirmed) < (released.epoch, !released.confirmed) {
            // At the same epoch, the node's own report replaces a confirmation.
            (highest.epoch, highest.confirmed) = (released.epoch, released.confirmed);
        }
        highest.term = highest.term.max(released.term);
        let ignored = if self.promise.runs(now) {
            self.why_released_is_ignored(node, incarnation, released.term)
        } else {
            Some("no promise runs")
        };
        match ignored {
            None => {
                let term = self.promise.term;
                self.promise.until = self.promise.until.earliest(now);
                self.note(Note::PromiseEnded { node: node.clone(), term, rule });
            }
            Some(why) => {
                self.note(Note::Ignored { node: node.clone(), what: "released", rule, why });
            }
        }
    }

    fn why_released_is_ignored(
        &self,
        node: &NodeId,
        incarnation: Incarnation,
        term: Term,
    ) -> Option<&'static str> {
        if self.sabotage.is(Mutant::V5IgnoresReleased) {
            return Some("mutant");
        }
        let (any, without_term) =
            (self.sabotage.is(Mutant::V5FromAnybody), self.sabotage.is(Mutant::V5WithoutTerm));
        if !any && !self.promise.is_to(node, incarnation) {
            return Some("the promise is not to it");
        }
        if !without_term && self.promise.term > term {
            return Some("the promise is of a later term");
        }
        None
    }

    /// V7: revokes a wrong confirmation. The node acts in a higher term with an epoch that the
    /// confirmation covers, so it never released that epoch. Successors have to wait for its fence
    /// window after all.
    pub(crate) fn revoke_confirmation(&mut self, env: &Envelope, epoch: Epoch) {
        let node = (env.from.clone(), env.incarnation);
        let is_wrong = |released: &Released| released.epoch >= epoch && released.term < env.term;
        if self.released.get(&node).is_some_and(is_wrong) {
            self.disbelieve(node, epoch);
        }
    }

    /// V7: forgets the confirmation of a node that still acts in this epoch.
    pub(crate) fn disbelieve(&mut self, node: (NodeId, Incarnation), epoch: Epoch) {
        if !self.sabotage.is(Mutant::V7BelievesForEver) {
            self.released.remove(&node);
            self.note(Note::Disbelieved { node: node.0, epoch });
        }
    }

    /// V5: returns whether `term` of this incarnation is released, so that its heartbeats cause no
    /// promise.
    pub(crate) fn is_released(&self, node: &NodeId, incarnation: Incarnation, term: Term) -> bool {
        self.released.get(&(node.clone(), incarnation)).is_some_and(|it| it.term >= term)
    }

    /// V7: returns whether the fence window is closed because the host was confirmed to be off.
    pub(crate) fn is_confirmed_off(&self, held: &Held) -> bool {
        let node = (held.node.clone(), held.incarnation);
        self.released.get(&node).is_some_and(|it| it.confirmed && it.epoch >= held.epoch)
    }

    /// W2: returns whether the claimed epoch is released.
    pub(crate) fn has_released(&self, held: &Held) -> bool {
        let node = (held.node.clone(), held.incarnation);
        let any = self.sabotage.is(Mutant::W2WithoutEpoch);
        self.released.get(&node).is_some_and(|it| any || it.epoch >= held.epoch)
    }
}
