//! The messages between electors (PROTOCOL.md 2).

use std::fmt;
use std::sync::Arc;

use crate::boss::Phase;
use crate::cluster_state::ClusterState;
use crate::health::Health;
use crate::id::{ClusterId, Epoch, Incarnation, NodeId, Term, Version};
use crate::moment::Span;
use crate::role::{RoleFacts, RolePermit};

/// A message with its sender. The shell has checked that `from` is the name in the peer's TLS
/// certificate.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Envelope {
    pub cluster: ClusterId,
    pub from: NodeId,
    pub incarnation: Incarnation,
    pub term: Term,
    pub message: Message,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// Asks whether the receiver would vote for the sender. It changes nothing (P1).
    PreVote {
        /// The term of the vote that would follow (T0).
        proposed: Term,
        version: Version,
        /// The number of this attempt. Answers to another one do not count (C2).
        attempt: u64,
        /// The candidate's place in the order of preference. 0 is the best.
        rank: u32,
    },
    PreVoteReply {
        attempt: u64,
        /// `None` if the pre-vote is granted.
        refusal: Option<Refusal>,
        version: Version,
        /// A better candidate that the voter knows to be present and up to date.
        better: Option<NodeId>,
        /// The rest of the voter's promise.
        promise_left: Span,
    },
    /// Asks for a vote in the envelope's term.
    Vote {
        /// The version of the candidate's cluster state.
        version: Version,
        kind: VoteKind,
    },
    VoteReply {
        /// The term of the vote.
        vote: Term,
        /// `None` if the vote is granted.
        refusal: Option<Refusal>,
    },
    Heartbeat {
        /// Counts the leader's heartbeats in this term.
        seq: u64,
        version: Version,
        /// P: how long the receiver's promise lasts if it accepts.
        promise: Span,
        phase: Phase,
        /// The epoch of the leader's claim.
        epoch: Option<Epoch>,
        /// G4: permits the receiver to act in its role.
        permit: Option<RolePermit>,
    },
    HeartbeatReply {
        /// The number of the heartbeat, or `None` if it was refused.
        seq: Option<u64>,
        /// The version that is durable at the voter.
        version: Version,
        facts: Facts,
    },
    /// Asks the receiver to adopt this cluster state.
    Publish { state: Arc<ClusterState> },
    PublishReply {
        /// The version that is durable at the voter.
        version: Version,
    },
    /// A released boss asks its successor to campaign by V4.
    TakeOver {
        /// The version that the successor must have.
        version: Version,
        /// W2: the rest of the fence window of the node that this version's claim names, as the
        /// sender knows it.
        window: Span,
    },
    /// No effect of the sender is active, and none at or below this epoch and term will become
    /// active.
    Released {
        /// The highest epoch that the executor has read.
        epoch: Epoch,
        /// The sender's durable term when its executor said "idle".
        term: Term,
    },
    /// The host of this node is off.
    Confirmed {
        node: NodeId,
        incarnation: Incarnation,
        /// No effect of this node at or below this term is active.
        term: Term,
    },
}

impl Message {
    /// The name in logs and scripts.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::PreVote { .. } => "pre-vote",
            Self::PreVoteReply { .. } => "pre-vote-reply",
            Self::Vote { .. } => "vote",
            Self::VoteReply { .. } => "vote-reply",
            Self::Heartbeat { .. } => "heartbeat",
            Self::HeartbeatReply { .. } => "heartbeat-reply",
            Self::Publish { .. } => "publish",
            Self::PublishReply { .. } => "publish-reply",
            Self::TakeOver { .. } => "take-over",
            Self::Released { .. } => "released",
            Self::Confirmed { .. } => "confirmed",
        }
    }

    /// Returns whether the message is sent as a datagram. A datagram may be lost, and never waits
    /// behind another message.
    pub const fn is_datagram(&self) -> bool {
        matches!(self, Self::Heartbeat { .. } | Self::HeartbeatReply { .. })
    }
}

/// The reason for which a vote is asked.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum VoteKind {
    /// After a successful pre-vote.
    Normal,
    /// After TakeOver from a released boss (V4).
    Handover {
        /// The released boss.
        from: NodeId,
        incarnation: Incarnation,
        /// The term in which the released boss led.
        term: Term,
    },
    /// A leader with a live lease moves to a higher term (R1, R2).
    Refresh,
}

/// What a leader has to know about a voter.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Facts {
    /// Its hooks are in order and it is not stopping, so it could be promoted.
    pub ready: bool,
    /// Its last durable write succeeded.
    pub disk_ok: bool,
    /// Fewer than a quorum answered its last campaign or supported its last lease, a short time
    /// ago.
    pub cut_off: bool,
    /// X4: an epoch that its executor knows and that no term of the cluster has reached.
    pub epoch: Option<Epoch>,
    /// V5, V7: it regards this incarnation of the leader as released in this term, and promises it
    /// nothing.
    pub released: bool,
    /// What its checks say.
    pub health: Health,
    /// Its role. `None` if the cluster has no roles, and for a member that cannot have one.
    pub role: Option<RoleFacts>,
}

impl Default for Facts {
    fn default() -> Self {
        Self {
            ready: true,
            disk_ok: true,
            cut_off: false,
            epoch: None,
            released: false,
            health: Health::default(),
            role: None,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Refusal {
    /// V1: a promise runs.
    Promise {
        /// `None` after a restart (S1).
        to: Option<NodeId>,
        left: Span,
    },
    /// V2: the voter's own lease is live and not released.
    OwnLease { left: Span },
    /// V3: the voter is in a higher term.
    OldTerm(Term),
    /// V3: the voter has voted for another node in this term.
    Voted(NodeId),
    /// V3: the candidate's cluster state is older.
    OldVersion(Version),
    /// The voter's disk refuses writes, so the voter gives no vote.
    Disk,
    /// The voter has no vote, or the cluster knows another incarnation of it.
    NoVote,
}

impl Refusal {
    /// The rule that decided.
    pub const fn rule(&self) -> &'static str {
        match self {
            Self::Promise { .. } => "V1",
            Self::OwnLease { .. } => "V2",
            Self::OldTerm(_) | Self::Voted(_) | Self::OldVersion(_) => "V3",
            Self::Disk => "disk",
            Self::NoVote => "no vote",
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Promise { to: Some(to), left } => {
                write!(f, "V1, promise to {to}, {left} left")
            }
            Self::Promise { to: None, left } => {
                write!(f, "V1, restarted, {left} left")
            }
            Self::OwnLease { left } => write!(f, "V2, own lease, {left} left"),
            Self::OldTerm(term) => write!(f, "V3, already in term {term}"),
            Self::Voted(node) => write!(f, "V3, voted for {node}"),
            Self::OldVersion(version) => write!(f, "V3, has newer state {version}"),
            Self::Disk => write!(f, "its disk refuses writes"),
            Self::NoVote => write!(f, "it has no vote"),
        }
    }
}
