//! Handles the frames of peers. A frame that cannot be decoded is ignored if a later release may
//! have sent it; otherwise the peer is cut off.

use election::{Envelope, Incarnation, Message, NodeId, Note, Span};
use tracing::{debug, warn};

use super::Driver;
use crate::clock;
use crate::elector::orders::Forwards;
use crate::elector::peers::Frame;
use crate::elector::peers::health::LostMember;
use crate::elector::peers::wire::{self, FrameSender, Received};
use crate::journal;
use crate::state::SchemaError;

impl Driver {
    pub(super) fn handle_frame(&mut self, peer: &str, incarnation: u128, frame: &Frame) {
        let sender = FrameSender {
            cluster: self.background.cluster_id(),
            node: NodeId::new(peer),
            incarnation: Incarnation(incarnation),
        };
        let received = match wire::decode(frame, sender) {
            Ok(received) => received,
            Err(error) => return self.handle_unreadable(peer, frame, &error),
        };
        let is_member = self.is_member(peer);
        match received {
            Received::Election(envelope) => self.handle_message(peer, &envelope),
            // A leader that was added while this node was away is not a member here yet, and reports
            // this only once.
            Received::Certificate(certificate) => self.handle_certificate(peer, certificate),
            Received::Health(health, lost) => {
                self.background.set_health(NodeId::new(peer), health);
                self.tell_full_disks();
                let is_member = |lost: &LostMember| self.is_member(&lost.member);
                let lost = lost.into_iter().filter(is_member).collect();
                self.background.learn_lost(lost);
                self.pictured = None;
            }
            Received::Sights(sights) => self.background.learn(&sights),
            Received::Leaving => self.handle_leaving(&NodeId::new(peer)),
            Received::Presence(report) if is_member => {
                self.background.learn_presence(NodeId::new(peer), report);
                self.pictured = None;
            }
            Received::Command(order) if is_member => {
                let warnings = self.background.warnings(&self.node.state().members);
                self.forwards.take_order(peer, order, &mut self.node, &self.peers, &warnings);
            }
            Received::Preview(order) if is_member => {
                let warnings = self.background.warnings(&self.node.state().members);
                Forwards::answer_preview(peer, &order, &self.node, &self.peers, &warnings);
            }
            Received::AskMembers if is_member => self.send_member_list(peer),
            Received::MemberList { version, members, is_committed } => {
                if is_committed && is_member {
                    self.handle_committed(version);
                }
                self.learn_members(version, members);
            }
            Received::Renew(request) if is_member => self.handle_renewal_asked(peer, request),
            Received::Renewed(answer) => self.handle_renewed(peer, answer),
            Received::Said(said) if is_member => self.handle_said(peer, said),
            Received::Answer(report) => self.forwards.take_report(peer, report),
            Received::Previewed(foreseen) => self.forwards.take_preview_answer(peer, foreseen),
            // Only members may ask for something or send messages.
            Received::Presence(_)
            | Received::Command(_)
            | Received::Preview(_)
            | Received::AskMembers
            | Received::Renew(_)
            | Received::Said(_) => {}
        }
    }

    fn handle_message(&mut self, peer: &str, envelope: &Envelope) {
        if let Message::Confirmed { node, .. } = &envelope.message
            && let Some(why) = self.node.snapshot(clock::now()).sign_of_life(node)
        {
            // The node ignores the message, because it still hears from the host (V7).
            warn!(
                message_id = journal::DISBELIEVED,
                "{peer} says that {node} is off, which is ignored: {why}"
            );
        }
        self.node.handle_message(clock::now(), envelope);
    }

    /// Ignores a message that only a later release knows. Cuts the peer off if this release should
    /// know the message but cannot read it.
    fn handle_unreadable(&mut self, peer: &str, frame: &Frame, error: &SchemaError) {
        let kind = frame.kind;
        if !frame.is_of_later() && !matches!(error, SchemaError::UnknownKind(_)) {
            debug!("{peer}, kind {kind}: {error}");
            let why = match error {
                // The decoder's detail does not help: the body does not match the kind.
                SchemaError::Encoding(_) => "it cannot be decoded".to_owned(),
                error => error.to_string(),
            };
            self.peers.cut_off(peer, &format!("an invalid message of kind {kind}: {why}"));
        } else if let Some(missed) = self.ignored.take(clock::now()) {
            warn!("a message from {peer} is ignored: {error} ({missed} more before it)");
        }
    }
}

/// Returns the member if this note shows that the node has accepted the confirmation that its host
/// is off (V7). The node then always notes the effect on its own promise: the promise ends, or the
/// confirmation does not concern it. For a refused confirmation, there is another note or none.
pub(super) fn confirmed_off(note: &Note) -> Option<&NodeId> {
    match note {
        Note::PromiseEnded { node, rule: "V7", .. }
        | Note::Ignored { node, what: "released", rule: "V7", .. } => Some(node),
        _ => None,
    }
}

/// The number of log lines at once about messages that only a later release knows: one for each of
/// its kinds.
pub(super) const IGNORED_LINES: u32 = 8;
/// The time for each further line.
pub(super) const BETWEEN_IGNORED: Span = Span::from_secs(60);
