//! Carries out what the node requests: writes, messages, orders to the executor, answers and log lines.

use std::sync::Arc;

use election::{Effect, Envelope, Message, NodeId, Note, Ready, Reason};
use tracing::{error, info};

use super::Driver;
use super::peer_frames::confirmed_off;
use crate::elector::peers::{Frame, wire};
use crate::ipc::ToExecutor;
use crate::{clock, journal, sysexits};

/// A message and its frame.
type Encoded = (Envelope, Frame);

fn is_same_state(one: &Envelope, other: &Envelope) -> bool {
    match (&one.message, &other.message) {
        (Message::Publish { state: first }, Message::Publish { state: second }) => {
            Arc::ptr_eq(first, second) && one.term == other.term
        }
        _ => false,
    }
}

impl Driver {
    /// Carries out what the node requests, in order. The answers of the record in a store can lead to
    /// further requests ([`election::Proxy`] describes the order).
    pub(super) fn carry_out(&mut self) {
        loop {
            let Ready { write, mut effects } = self.node.ready();
            self.store.take(&mut effects);
            if let Some(write) = write {
                self.storage.write(write);
            }
            let mut published = None;
            for effect in effects {
                self.carry_out_effect(effect, &mut published);
            }
            if !self.store.advance(&mut self.node) {
                break;
            }
        }
        self.store.ask(self.node.state());
    }

    fn carry_out_effect(&mut self, effect: Effect, published: &mut Option<Encoded>) {
        match effect {
            Effect::Send { to, envelope }
                if matches!(envelope.message, Message::Publish { .. }) =>
            {
                // A new state goes to every member, and there may be hundreds.
                published.take_if(|(last, _)| !is_same_state(last, &envelope));
                let (envelope, frame) =
                    published.get_or_insert_with(|| (envelope.clone(), wire::encode(&envelope)));
                self.send(&to, envelope, frame);
            }
            Effect::Send { to, envelope } => self.send(&to, &envelope, &wire::encode(&envelope)),
            Effect::Act(act) => self.act(act),
            Effect::Answer { id, answer } => {
                self.forwards.answer(id, answer, &self.peers);
            }
            Effect::Note(note) => {
                self.pictured = None;
                if let Some(node) = confirmed_off(&note) {
                    self.background.is_off(node);
                }
                journal::tell(self.background.me(), &note);
                if matches!(note, Note::SteppedDown { reason: Reason::LeaseOver, .. }) {
                    self.store.explain_lost_lease(self.node.state().timing.lease);
                }
            }
            Effect::Left => {
                info!(
                    message_id = journal::LEFT,
                    "bossd is stopping; nothing of the job is active on this node"
                );
                self.executor.send(ToExecutor::Left);
                let gone = self.background.executor_gone;
                self.end = Some(if gone { sysexits::SOFTWARE } else { sysexits::OK });
                if !gone {
                    self.withdraw_alarms(clock::now());
                    self.send_leaving();
                }
            }
        }
    }

    fn send(&mut self, to: &NodeId, envelope: &Envelope, frame: &Frame) {
        let sent = if envelope.message.is_datagram() {
            self.peers.send_datagram(to.as_str(), frame)
        } else {
            self.peers.send(to.as_str(), frame)
        };
        if let Message::Publish { state } = &envelope.message
            && state.members.find(to).is_none()
        {
            self.roster.told(to);
        }
        if let Err(error) = sent {
            let what = envelope.message.name();
            error!(message_id = journal::UNSENT, "a {what} to {to} cannot be sent: {error}");
        }
    }
}
