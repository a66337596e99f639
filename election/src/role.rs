//! Roles: jobs that are shared out over the members that are there (PROTOCOL.md 5). This file has
//! the types, and how many members each role gets.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::id::{Epoch, Incarnation, NodeId};
use crate::moment::Span;

/// The most roles of a cluster, so that its state stays small.
pub const MOST_ROLES: usize = 32;

/// A role as an operator defines it. The first role in the list is served first.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RoleRule {
    pub name: RoleName,
    pub share: Share,
}

/// The name of a role, unique within its cluster.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RoleName(Arc<str>);

/// How many members get a role.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Share {
    /// This many.
    Count(u8),
    /// A part of the members that are there, rounded up.
    Part { of: u8, whole: u8 },
    /// All members that get no other role.
    Rest,
}

/// The roles that members have.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Roles {
    pub given: BTreeMap<NodeId, GivenRole>,
    /// The highest epoch of a role. Each time that a member gets a role, this grows.
    pub last: Epoch,
    /// G6: how long members may still act under an earlier timing, or zero. It is set when the lease
    /// or the fence window is shortened, because the next leader does not know the longer ones.
    pub patience: Span,
}

/// The role of one member.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct GivenRole {
    pub role: RoleName,
    /// The fencing token for what the member does in this role.
    pub epoch: Epoch,
    /// The incarnation that has the role.
    pub incarnation: Incarnation,
    /// The member has to give the role up, and may not have done so yet.
    pub ending: bool,
}

/// G4: a leader's permission to act in a role. Heartbeats carry it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RolePermit {
    pub epoch: Epoch,
    /// The number of the newest reply that the leader has got from the receiver.
    pub answered: u64,
    /// How long the right lasts, from the moment when the receiver sent that reply.
    pub lasts: Span,
    /// D: how long the leader waits after that. `None` from a leader that does not say so.
    pub fence: Option<Span>,
}

/// What a member tells the leader about its role.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RoleFacts {
    /// The epoch of the role in which it acts, or may still act.
    pub active: Option<Epoch>,
}

impl RoleName {
    pub fn new(name: &str) -> Self {
        Self(Arc::from(name))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Share {
    /// Returns how many of `members` get the role, if all of them are free.
    pub fn of(self, members: usize) -> usize {
        match self {
            Self::Count(count) => members.min(usize::from(count)),
            Self::Part { of, whole } => {
                let part = members * usize::from(of);
                part.div_ceil(usize::from(whole).max(1)).min(members)
            }
            Self::Rest => members,
        }
    }
}

/// Returns how many members get each role if this many are there. Each member gets at most one.
pub fn sizes(rules: &[RoleRule], members: usize) -> Vec<usize> {
    let mut free = members;
    let size = |rule: &RoleRule| {
        let size = rule.share.of(members).min(free);
        free -= size;
        size
    };
    rules.iter().map(size).collect()
}

impl fmt::Display for RoleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for RoleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Count(count) => write!(f, "{count}"),
            Self::Part { of, whole } => write!(f, "{of}/{whole}"),
            Self::Rest => f.write_str("rest"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(shares: &[Share]) -> Vec<RoleRule> {
        shares.iter().map(|share| RoleRule { name: RoleName::new("x"), share: *share }).collect()
    }

    #[test]
    fn a_third_is_rounded_up_and_the_rest_gets_what_is_left() {
        let rules = rules(&[Share::Part { of: 1, whole: 3 }, Share::Rest]);
        for (members, green) in [0, 1, 1, 1, 2, 2, 2, 3, 3, 3, 4].into_iter().enumerate() {
            assert_eq!(sizes(&rules, members), [green, members - green], "{members}");
        }
    }

    #[test]
    fn the_first_role_is_served_first_and_no_member_gets_two() {
        let two = Share::Count(2);
        let half = Share::Part { of: 1, whole: 2 };
        let rules = rules(&[two, half, half, Share::Rest]);
        assert_eq!(sizes(&rules, 1), [1, 0, 0, 0]);
        assert_eq!(sizes(&rules, 5), [2, 3, 0, 0]);
        assert_eq!(sizes(&rules, 12), [2, 6, 4, 0]);
    }
}
