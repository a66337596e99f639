//! Encodes and decodes the messages of the election. Each message has a frame kind, and its body is
//! postcard. The body does not name the sender, because the connection's certificate does.

mod bodies;
mod health_extension;
mod role_extension;

use std::sync::Arc;

use election::{
    ClusterId, ClusterState, Envelope, Epoch, Extensions, Facts, Incarnation, LONGEST_PROMISE,
    Message, NodeId, Refusal, Span, Term,
};
use serde::{Deserialize, Serialize};

use self::bodies::{
    Confirmed, Heartbeat, HeartbeatReply, PHASES, PreVote, PreVoteReply, RefusalDoc, Released,
    TakeOver, Vote, VoteReply, phase_number,
};
use super::kind;
use crate::elector::peers::Frame;
use crate::state::SchemaError;
use crate::state::document::{Id, StateDoc, VersionDoc, node};
use crate::state::extensions::{self, StateExtensions, to_bytes};

#[derive(Serialize, Deserialize)]
struct Body<T> {
    term: u64,
    message: T,
}

/// The sender of a frame, as proved by the connection.
#[derive(Debug, Clone)]
pub struct FrameSender {
    /// This node's cluster. Connections exist only within it.
    pub cluster: ClusterId,
    /// The name in the certificate.
    pub node: NodeId,
    /// The incarnation in its Hello.
    pub incarnation: Incarnation,
}

/// Encodes a message of the election.
pub fn encode(envelope: &Envelope) -> Frame {
    let Envelope { cluster: _, from: _, incarnation: _, term, message } = envelope;
    let term = *term;
    // Only heartbeats, their replies and a Publish have extensions yet.
    let bare = &Extensions::new();
    match message {
        Message::PreVote { proposed, version, attempt, rank } => {
            let version = (*version).into();
            let message = PreVote { proposed: proposed.0, version, attempt: *attempt, rank: *rank };
            frame(kind::PRE_VOTE, term, message, bare)
        }
        Message::PreVoteReply { attempt, refusal, version, better, promise_left } => {
            let message = PreVoteReply {
                attempt: *attempt,
                refusal: refusal.as_ref().map(RefusalDoc::from),
                version: (*version).into(),
                better: better.as_ref().map(ToString::to_string),
                promise_left_ns: promise_left.as_nanos(),
            };
            frame(kind::PRE_VOTE_REPLY, term, message, bare)
        }
        Message::Vote { version, kind: ground } => {
            frame(kind::VOTE, term, Vote { version: (*version).into(), kind: ground.into() }, bare)
        }
        Message::VoteReply { vote, refusal } => {
            let refusal = refusal.as_ref().map(RefusalDoc::from);
            frame(kind::VOTE_REPLY, term, VoteReply { vote: vote.0, refusal }, bare)
        }
        Message::Heartbeat { seq, version, promise, phase, epoch, permit } => {
            let message = Heartbeat {
                seq: *seq,
                version: (*version).into(),
                promise_ns: promise.as_nanos(),
                phase: phase_number(*phase),
                epoch: epoch.map(|e| e.0),
            };
            frame(kind::HEARTBEAT, term, message, &role_extension::write_permit(permit.as_ref()))
        }
        Message::HeartbeatReply {
            seq,
            version,
            facts: Facts { ready, disk_ok, cut_off, epoch, released, health, role },
        } => {
            let message = HeartbeatReply {
                seq: *seq,
                version: (*version).into(),
                ready: *ready,
                disk_ok: *disk_ok,
                cut_off: *cut_off,
                epoch: epoch.map(|epoch| epoch.0),
                released: *released,
            };
            let mut extensions = health_extension::write(health);
            role_extension::write_facts(role.as_ref(), &mut extensions);
            frame(kind::HEARTBEAT_REPLY, term, message, &extensions)
        }
        Message::Publish { state } => publish(term, state),
        Message::PublishReply { version } => {
            frame(kind::PUBLISH_REPLY, term, VersionDoc::from(*version), bare)
        }
        Message::TakeOver { version, window } => {
            let message = TakeOver { version: (*version).into(), window_ns: window.as_nanos() };
            frame(kind::TAKE_OVER, term, message, bare)
        }
        Message::Released { epoch, term: of } => {
            frame(kind::RELEASED, term, Released { epoch: epoch.0, term: of.0 }, bare)
        }
        Message::Confirmed { node, incarnation, term: of } => {
            let (node, incarnation) = (node.to_string(), Id(incarnation.0));
            frame(kind::CONFIRMED, term, Confirmed { node, incarnation, term: of.0 }, bare)
        }
    }
}

/// Decodes a message of the election from `sender`.
pub fn decode_election(frame: &Frame, sender: FrameSender) -> Result<Envelope, SchemaError> {
    let body = &frame.body;
    let (term, message) = match frame.kind {
        kind::PRE_VOTE => read(body, |PreVote { proposed, version, attempt, rank }, _| {
            let (proposed, version) = (Term(proposed), version.into());
            Ok(Message::PreVote { proposed, version, attempt, rank })
        })?,
        kind::PRE_VOTE_REPLY => read(body, pre_vote_reply)?,
        kind::VOTE => read(body, |Vote { version, kind }, _| {
            Ok(Message::Vote { version: version.into(), kind: kind.try_into()? })
        })?,
        kind::VOTE_REPLY => read(body, |VoteReply { vote, refusal }, _| {
            let refusal = refusal.map(Refusal::try_from).transpose()?;
            Ok(Message::VoteReply { vote: Term(vote), refusal })
        })?,
        kind::HEARTBEAT => read(body, heartbeat)?,
        kind::HEARTBEAT_REPLY => read(body, |doc: HeartbeatReply, extensions| {
            let HeartbeatReply { seq, version, ready, disk_ok, cut_off, epoch, released } = doc;
            let (epoch, health) = (epoch.map(Epoch), health_extension::read(extensions)?);
            let role = role_extension::read_facts(extensions)?;
            let facts = Facts { ready, disk_ok, cut_off, epoch, released, health, role };
            Ok(Message::HeartbeatReply { seq, version: version.into(), facts })
        })?,
        kind::PUBLISH => read_publish(body)?,
        kind::PUBLISH_REPLY => {
            read(body, |doc: VersionDoc, _| Ok(Message::PublishReply { version: doc.into() }))?
        }
        kind::TAKE_OVER => read(body, |TakeOver { version, window_ns }, _| {
            let window = Span::from_nanos(window_ns);
            Ok(Message::TakeOver { version: version.into(), window })
        })?,
        kind::RELEASED => read(body, |Released { epoch, term }, _| {
            Ok(Message::Released { epoch: Epoch(epoch), term: Term(term) })
        })?,
        kind::CONFIRMED => read(body, |doc: Confirmed, _| {
            let Confirmed { node: name, incarnation: Id(incarnation), term } = doc;
            let (node, incarnation) = (node(&name)?, Incarnation(incarnation));
            Ok(Message::Confirmed { node, incarnation, term: Term(term) })
        })?,
        other => return Err(SchemaError::UnknownKind(other)),
    };
    let FrameSender { cluster, node, incarnation } = sender;
    Ok(Envelope { cluster, from: node, incarnation, term, message })
}

/// Encodes a message, followed by its extensions.
fn frame<T: Serialize>(kind: u16, term: Term, message: T, extensions: &Extensions) -> Frame {
    Frame::new(kind, extensions::encode(&Body { term: term.0, message }, extensions))
}

/// Decodes a message. `message` gets its body and its extensions, and skips those that this version
/// does not know.
fn read<T: for<'de> Deserialize<'de>>(
    bytes: &[u8],
    message: impl FnOnce(T, &Extensions) -> Result<Message, SchemaError>,
) -> Result<(Term, Message), SchemaError> {
    let (Body { term, message: doc }, extensions) = extensions::decode(bytes)?;
    Ok((Term(term), message(doc, &extensions)?))
}

fn publish(term: Term, state: &ClusterState) -> Frame {
    let beside = StateExtensions::of(state);
    let extensions = if beside.is_empty() {
        Extensions::new()
    } else {
        Extensions::from([(PUBLISH_BESIDE_STATE, to_bytes(&beside))])
    };
    frame(kind::PUBLISH, term, StateDoc::from(state), &extensions)
}

#[inline(never)]
fn read_publish(bytes: &[u8]) -> Result<(Term, Message), SchemaError> {
    let (term, message) = read(bytes, |doc: StateDoc, extensions| {
        let mut state: ClusterState = doc.try_into()?;
        if let Some(beside) = extensions.get(&PUBLISH_BESIDE_STATE) {
            extensions::from_bytes::<StateExtensions>(beside)?.put_into(&mut state)?;
        }
        Ok(Message::Publish { state: Arc::new(state) })
    })?;
    if let Message::Publish { state } = &message
        && state.version.term > term
    {
        // Only a leader publishes, and only in its own term. Accepting a later one would move this
        // node to a term in which no leader was elected.
        return Err(SchemaError::value("the term of a version", state.version.term));
    }
    Ok((term, message))
}

/// The extension of a [`kind::PUBLISH`] with the [`StateExtensions`].
const PUBLISH_BESIDE_STATE: u16 = 1;

fn pre_vote_reply(doc: PreVoteReply, _: &Extensions) -> Result<Message, SchemaError> {
    let PreVoteReply { attempt, refusal, version, better, promise_left_ns } = doc;
    Ok(Message::PreVoteReply {
        attempt,
        refusal: refusal.map(TryInto::try_into).transpose()?,
        version: version.into(),
        better: better.as_deref().map(node).transpose()?,
        promise_left: Span::from_nanos(promise_left_ns),
    })
}

fn heartbeat(
    Heartbeat { seq, version, promise_ns, phase, epoch }: Heartbeat,
    extensions: &Extensions,
) -> Result<Message, SchemaError> {
    let promise = Span::from_nanos(promise_ns);
    // A longer promise would withhold this node's vote for that time, even after a restart (S1).
    if promise > LONGEST_PROMISE {
        return Err(SchemaError::value("a promise", promise));
    }
    let known = PHASES.get(usize::from(phase)).copied();
    let phase = known.ok_or_else(|| SchemaError::value("a phase", phase))?;
    let (version, epoch, permit) =
        (version.into(), epoch.map(Epoch), role_extension::read_permit(extensions)?);
    Ok(Message::Heartbeat { seq, version, promise, phase, epoch, permit })
}

#[cfg(test)]
mod tests;
