//! The environment of the node: its initial state, and the answers of others.

use std::collections::BTreeMap;

use bossd::state::state_file::{Stored, parse, render};
use election::{
    Claim, ClusterState, Epoch, Facts, HardState, Incarnation, InitialState, Message, RoleFacts,
    Span, Term, Version,
};

use crate::values::{CLUSTER, life_of, name_of};

/// The node starts only from states that a state file can contain.
pub(super) fn readable(hard: HardState, me: usize) -> HardState {
    let unborn = HardState::unborn(ClusterState {
        hold_offs: BTreeMap::new(),
        history: Vec::new(),
        claim: Claim::Unknown,
        version: Version::default(),
        ..(*hard.state).clone()
    });
    let (node, incarnation) = (name_of(me), life_of(me));
    let stored = Stored { generation: 1, cluster: CLUSTER, node, incarnation, hard };
    parse(&render(&stored)).map_or(unborn, |stored| stored.hard)
}

/// Starts a new life of the node.
pub(super) fn start(
    me: usize,
    incarnation: Incarnation,
    disk: &HardState,
    last_epoch: Epoch,
) -> InitialState {
    InitialState {
        me: name_of(me),
        incarnation,
        cluster: CLUSTER,
        hard: disk.clone(),
        first_term: Term(1),
        last_epoch,
        stuck: false,
        ready: true,
        seed: 0,
    }
}

/// The answer that the sender of `message` hopes for.
pub(super) fn favour(message: &Message, term: Term) -> Option<Message> {
    Some(match message {
        Message::PreVote { version, attempt, .. } => Message::PreVoteReply {
            attempt: *attempt,
            refusal: None,
            version: *version,
            better: None,
            promise_left: Span::ZERO,
        },
        Message::Vote { .. } => Message::VoteReply { vote: term, refusal: None },
        Message::Heartbeat { seq, version, .. } => {
            let facts = Facts { role: Some(RoleFacts { active: None }), ..Facts::default() };
            Message::HeartbeatReply { seq: Some(*seq), version: *version, facts }
        }
        Message::Publish { state } => Message::PublishReply { version: state.version },
        _ => return None,
    })
}
