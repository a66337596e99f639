//! The members of a cluster: voters, witnesses and observers. A [`Members`] is always valid: it has
//! at least one voter and no name twice, and it keeps to the limits.

use std::fmt;
use std::net::SocketAddr;

use crate::cluster_state::Extensions;
use crate::id::{Incarnation, NodeId};

/// The most members with a vote. With more, each write would wait for too many disks.
pub const MOST_VOTERS: usize = 15;
/// The most members of any kind, so that the cluster state fits into a frame.
pub const MOST_MEMBERS: usize = 300;
/// The priority of a member without a configured one.
pub const DEFAULT_PRIORITY: u8 = 100;

/// A kind with more rights comes first in the order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Kind {
    /// Votes and can become boss.
    Voter,
    /// Votes, but never becomes boss.
    Witness,
    /// Follows without a vote.
    Observer,
}

impl Kind {
    /// The name in cluster.toml.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Voter => "voter",
            Self::Witness => "witness",
            Self::Observer => "observer",
        }
    }

    pub const fn votes(self) -> bool {
        matches!(self, Self::Voter | Self::Witness)
    }
}

/// Where a member listens. IP addresses are ordered before host names, and IPv4 before IPv6.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Address {
    Ip(SocketAddr),
    /// A host name and a UDP port. The shell resolves the name.
    Host(String, u16),
    /// A record in a store, as in cluster.toml. This member has no elector (PROTOCOL.md 6, N1 to N12).
    Store(String),
}

impl Address {
    /// Returns 0 for a store.
    pub const fn port(&self) -> u16 {
        match self {
            Self::Ip(address) => address.port(),
            Self::Host(_, port) => *port,
            Self::Store(_) => 0,
        }
    }

    pub const fn is_store(&self) -> bool {
        matches!(self, Self::Store(_))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ip(address) => write!(f, "{address}"),
            Self::Host(name, port) => write!(f, "{name}:{port}"),
            Self::Store(place) => f.write_str(place),
        }
    }
}

/// An operator has excluded this node from becoming boss. It still votes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Drained {
    /// When the drain ends by itself, in seconds of the wall clock. The shell ends it.
    pub until: Option<u64>,
    pub reason: String,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Member {
    pub address: Address,
    pub kind: Kind,
    /// From 1 to 254. A higher priority is preferred.
    pub priority: u8,
    /// The incarnation that counts, or `None` until a leader has bound it (PROTOCOL.md 6).
    pub incarnation: Option<Incarnation>,
    /// The rank in order of joining: a lower one is older.
    pub joined: u32,
    pub drained: Option<Drained>,
    /// The kind with a vote that this observer gets when it has caught up: as a new member (M3), or
    /// again with a new state directory (M5).
    pub returns_as: Option<Kind>,
    /// When it was added to the running cluster, in seconds of the leader's wall clock. `None` for the
    /// members of the first start.
    pub added_s: Option<u64>,
    /// Fields that a later version has added.
    pub extensions: Extensions,
}

impl Member {
    /// Creates a member with default priority that no leader has bound yet.
    pub fn new(address: Address, kind: Kind, joined: u32) -> Self {
        Self {
            address,
            kind,
            priority: DEFAULT_PRIORITY,
            incarnation: None,
            joined,
            drained: None,
            returns_as: None,
            added_s: None,
            extensions: Extensions::new(),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MembersError {
    /// No member could become boss.
    NoVoter,
    TooManyVoters(usize),
    TooManyMembers(usize),
    /// A name occurs twice.
    Twice(NodeId),
    /// A record in a store could become boss.
    StoreIsNoServer(NodeId),
    /// The records of two stores would decide without any server.
    SeveralStores,
}

/// The members, sorted by name. They are read at every event, so they are stored in one block.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Members(Vec<(NodeId, Member)>);

impl Members {
    /// Checks and sorts the members.
    pub fn new(list: impl IntoIterator<Item = (NodeId, Member)>) -> Result<Self, MembersError> {
        let mut members: Vec<_> = list.into_iter().collect();
        members.sort_by(|(a, _), (b, _)| a.cmp(b));
        if let Some(twice) = members.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            return Err(MembersError::Twice(twice[0].0.clone()));
        }
        let checked = Self(members);
        let with_vote = checked.voting().count();
        if !checked.0.iter().any(|(_, m)| m.kind == Kind::Voter) {
            return Err(MembersError::NoVoter);
        }
        if with_vote > MOST_VOTERS {
            return Err(MembersError::TooManyVoters(with_vote));
        }
        if checked.0.len() > MOST_MEMBERS {
            return Err(MembersError::TooManyMembers(checked.0.len()));
        }
        let mut stores = checked.0.iter().filter(|(_, m)| m.address.is_store());
        let is_server =
            |(_, m): &&(NodeId, Member)| [Some(m.kind), m.returns_as].contains(&Some(Kind::Voter));
        if let Some((name, _)) = stores.clone().find(is_server) {
            return Err(MembersError::StoreIsNoServer(name.clone()));
        }
        if stores.nth(1).is_some() {
            return Err(MembersError::SeveralStores);
        }
        Ok(checked)
    }

    pub fn find(&self, name: &NodeId) -> Option<&Member> {
        self.0.iter().find(|(other, _)| other == name).map(|(_, member)| member)
    }

    fn find_mut(&mut self, name: &NodeId) -> Option<&mut Member> {
        self.0.iter_mut().find(|(other, _)| other == name).map(|(_, member)| member)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&NodeId, &Member)> {
        self.0.iter().map(|(name, member)| (name, member))
    }

    /// The names of voters and witnesses, in order.
    pub fn voting(&self) -> impl Iterator<Item = &NodeId> {
        self.0.iter().filter(|(_, m)| m.kind.votes()).map(|(name, _)| name)
    }

    /// The member that is a record in a store.
    pub fn store(&self) -> Option<(&NodeId, &Member)> {
        self.iter().find(|(_, member)| member.address.is_store())
    }

    pub fn has_vote(&self, name: &NodeId) -> bool {
        self.find(name).is_some_and(|m| m.kind.votes())
    }

    /// The number of votes in a quorum.
    pub fn quorum(&self) -> usize {
        self.voting().count() / 2 + 1
    }

    /// Returns the list with `member` under this name, or without the name if `member` is `None`.
    pub fn with(&self, name: &NodeId, member: Option<Member>) -> Result<Self, MembersError> {
        let others = self.0.iter().filter(|(other, _)| other != name).cloned();
        Self::new(others.chain(member.map(|member| (name.clone(), member))))
    }

    /// Sets the incarnation of `name` that counts from now on.
    pub(crate) fn bind(&mut self, name: &NodeId, incarnation: Incarnation) {
        if let Some(member) = self.find_mut(name) {
            member.incarnation = Some(incarnation);
        }
    }

    pub(crate) fn set_priority(&mut self, name: &NodeId, priority: u8) {
        if let Some(member) = self.find_mut(name) {
            member.priority = priority;
        }
    }

    /// Drains `name`, or ends its drain if `drained` is `None`.
    pub(crate) fn set_drained(&mut self, name: &NodeId, drained: Option<Drained>) {
        if let Some(member) = self.find_mut(name) {
            member.drained = drained;
        }
    }
}

impl std::error::Error for MembersError {}

impl fmt::Display for MembersError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoVoter => write!(
                f,
                "no member has kind \"voter\", so none could become boss; add at least one"
            ),
            Self::TooManyVoters(n) => write!(
                f,
                "{n} members have a vote, but at most {MOST_VOTERS} can: make the others observers"
            ),
            Self::TooManyMembers(n) => write!(f, "{n} members, at most {MOST_MEMBERS} can be"),
            Self::Twice(name) => write!(f, "member {name} is listed twice"),
            Self::StoreIsNoServer(name) => {
                write!(f, "{name} is a record in a store, so it cannot become boss")
            }
            Self::SeveralStores => f.write_str("more than one member is a record in a store"),
        }
    }
}
