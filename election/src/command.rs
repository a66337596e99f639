//! The commands that an operator or the shell gives to a node, and the answers.

use std::fmt;

use crate::apply::Settings;
use crate::cluster_state::MemberChanges;
use crate::health::Health;
use crate::id::{NodeId, Term};
use crate::members::{Address, Kind};

/// A command from outside the protocol. The shell forwards all of them to the leader, except
/// [`Command::Leave`], [`Command::SetReady`], [`Command::SetHealth`], [`Command::Confirm`] and
/// [`Command::FoundAnew`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Command {
    /// The boss demotes, and the next node takes over.
    Resign {
        /// Resign even if no eligible node could take over.
        force: bool,
    },
    /// The boss hands over to one particular node.
    Switchover {
        to: NodeId,
    },
    /// A drained node goes on voting, but cannot be boss.
    Drain {
        node: NodeId,
        /// When the drain ends by itself, in seconds of the wall clock.
        until: Option<u64>,
        reason: String,
        /// Drain the node even if no other is eligible.
        force: bool,
    },
    Undrain {
        node: NodeId,
    },
    /// No other node becomes boss until the pause ends.
    Pause {
        /// When the pause ends by itself, in seconds of the wall clock.
        until: Option<u64>,
        reason: String,
    },
    Resume,
    /// Ends the hold-off of a node.
    Clear {
        node: NodeId,
    },
    /// Replaces settings of the whole cluster.
    Apply(Box<Settings>),
    /// Changes one member (M1 to M4).
    Member(MemberChange),
    SetMemberChanges(MemberChanges),
    /// An operator or the fence command confirms that this node's host is off (V7, W2).
    Confirm {
        node: NodeId,
    },
    /// M7: a majority of the votes is lost for good. This node goes on as the only member.
    FoundAnew {
        /// The new term is at least this one: the wall clock's seconds, which are above the terms that
        /// the others may have reached.
        least: Term,
    },
    /// The daemon stops: demote, hand over, and report the end with
    /// [`Effect::Left`](crate::Effect::Left).
    Leave,
    /// Whether this node's hooks are in order.
    SetReady(bool),
    /// What this node's checks say.
    SetHealth(Health),
}

/// A change of one member.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum MemberChange {
    /// The new member is an observer at first. It gets its kind when it has caught up (M3).
    Add {
        node: NodeId,
        address: Address,
        /// From 1 to 254.
        priority: u8,
        kind: Kind,
        /// The present time, in seconds of the wall clock, if the shell knows it.
        at_s: Option<u64>,
    },
    Remove {
        node: NodeId,
    },
    SetKind {
        node: NodeId,
        kind: Kind,
    },
    SetAddress {
        node: NodeId,
        address: Address,
    },
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Answer {
    /// The change is committed. Resign and switchover are under way instead, because they take
    /// time.
    Done,
    Refused(CommandError),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum CommandError {
    /// Only the leader can do this. Names the leader if it is known.
    NotLeader(Option<NodeId>),
    UnknownNode(NodeId),
    /// No eligible node could take over. The text gives the reason for each node.
    NobodyEligible(String),
    /// The chosen successor cannot take over, for this reason.
    Unfit(NodeId, String),
    /// The cluster is paused, so a boss that gave up would have no successor.
    Paused,
    AlreadyBoss(NodeId),
    /// There is no boss that could hand over.
    NoBoss,
    /// No cluster could work with these settings, for this reason.
    Unsound(String),
    /// The members stay as they are, for this reason (M1 to M4).
    MembersStay(String),
    /// V7: a host cannot be confirmed to be off while this node hears from it. Says how it does.
    Alive(String),
    /// V7: no node waits for a member that has never joined.
    NeverJoined(NodeId),
    /// V7 does not apply to a record in a store.
    NoHost(NodeId),
    /// Too many commands are waiting, or the node stopped leading before it was done.
    TryAgain(&'static str),
}

impl std::error::Error for CommandError {}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader(Some(leader)) => write!(f, "only the leader can do that: {leader}"),
            Self::NotLeader(None) => {
                write!(
                    f,
                    "no leader is known: without a quorum nothing can be changed; try again, or ask \
                     another server if this one is cut off"
                )
            }
            Self::UnknownNode(node) => write!(f, "{node} is not a member of this cluster"),
            Self::NobodyEligible(why) => write!(
                f,
                "no other node could be boss ({why}); use --force to carry out the command anyway"
            ),
            Self::Unfit(node, why) => write!(f, "{node} cannot take over: {why}"),
            Self::Paused => {
                write!(
                    f,
                    "the cluster is paused, so no other node would become boss: run \"bossctl resume\" \
                     first"
                )
            }
            Self::AlreadyBoss(node) => write!(f, "{node} is boss already"),
            Self::NoBoss => write!(f, "there is no boss at the moment"),
            Self::Unsound(why) => write!(f, "these settings are refused: {why}"),
            Self::MembersStay(why) => write!(f, "the change of members is refused: {why}"),
            Self::Alive(why) => write!(
                f,
                "{why}. Two nodes could act as boss at once. Cut its power first, and try again \
                 when it is silent"
            ),
            Self::NeverJoined(node) => {
                write!(f, "{node} has never joined the cluster: no node waits for it")
            }
            Self::NoHost(node) => {
                write!(f, "{node} is a record in a store: it has no host, and no node waits for it")
            }
            Self::TryAgain(why) => write!(f, "{why}; try again"),
        }
    }
}
