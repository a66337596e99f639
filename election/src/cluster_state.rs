//! The cluster state: one versioned document that is always replaced whole, like a log of length
//! one (PROTOCOL.md 1). It holds the members, the election's settings, the claim and the latest
//! bosses.

use std::collections::BTreeMap;
use std::fmt;

use crate::former_life::FormerLife;
use crate::id::{Epoch, Incarnation, NodeId, Term, Version};
use crate::members::Members;
use crate::moment::Span;
use crate::preference::Criterion;
use crate::role::{RoleRule, Roles};
use crate::timing::Timing;

/// The most entries in the history.
pub const HISTORY: usize = 64;
/// The longest hold-off. It doubles with each failure up to this.
pub const LONGEST_HOLD_OFF: Span = Span::from_secs(600);
/// The most removed members that are remembered, and the most replaced incarnations, so that the
/// cluster state fits into a frame.
pub const MOST_REMOVED: usize = 100;

/// The document that the voters agree on.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ClusterState {
    /// Index 0 means unborn: the state comes from the file, and no leader has published it.
    pub version: Version,
    pub members: Members,
    pub timing: Timing,
    pub policy: Policy,
    /// Set by a switchover: no failback until the next unplanned change.
    pub stay: bool,
    /// While this is set, no other node becomes boss.
    pub paused: Option<Paused>,
    /// Which node may have active effects.
    pub claim: Claim,
    /// Nodes that may not become boss for a while.
    pub hold_offs: BTreeMap<NodeId, HoldOff>,
    /// The latest bosses and the present claim, oldest first, at most [`HISTORY`].
    pub history: Vec<HistoryEntry>,
    pub member_changes: MemberChanges,
    /// Set if an operator has founded the cluster anew.
    pub founding: Option<Founding>,
    /// Which member has which role.
    pub roles: Roles,
    /// M6: the members that were removed last and not added again, oldest first, at most
    /// [`MOST_REMOVED`].
    pub removed: Vec<NodeId>,
    /// M5: the incarnations of servers that counted last and do not count any more, oldest first, at most
    /// [`MOST_REMOVED`].
    pub replaced: Vec<FormerLife>,
    pub extensions: Extensions,
}

/// Fields that a later version has added, by number. This version stores them and publishes them
/// unchanged with the next state.
pub type Extensions = BTreeMap<u16, Vec<u8>>;

/// Which changes of members the cluster allows (PROTOCOL.md 6). The shell sets it, because only it
/// knows the versions of the nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum MemberChanges {
    /// None: a node with a vote may be of the first release, which does not know these rules.
    #[default]
    Frozen,
    /// Those that an operator requests.
    ByCommand,
    /// M5: also, a leader gives a member with a new state directory its vote back.
    Automatic,
}

/// M7: the last time that an operator founded the cluster anew, which gives it another identity.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Founding {
    /// All later epochs are higher.
    pub term: Term,
    /// The only member that was left.
    pub by: Incarnation,
}

/// What an operator decides for the whole cluster: which node is preferred as boss, when a better
/// one takes over, and which other roles there are.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Policy {
    /// The criteria, the most important first.
    pub prefer: Vec<Criterion>,
    pub failback: Failback,
    /// The program for [`Criterion::Script`], by its full path.
    pub script: Option<String>,
    pub when_all_fail: WhenAllFail,
    /// The first hold-off after a failed promote. It doubles with each further failure.
    pub hold_off: Span,
    /// The roles, the first one served first. Their names are unique.
    pub roles: Vec<RoleRule>,
}

/// Whether a better node takes over from a healthy boss.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Failback {
    Never,
    /// The boss hands over when a better node has been healthy for this long.
    After(Span),
}

/// What happens if the checks of all nodes that could be boss fail.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum WhenAllFail {
    /// The best of them is boss.
    #[default]
    Keep,
    /// There is no boss.
    Release,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            prefer: vec![Criterion::Priority, Criterion::Oldest, Criterion::LowestAddress],
            failback: Failback::Never,
            script: None,
            when_all_fail: WhenAllFail::default(),
            hold_off: Span::from_secs(60),
            roles: Vec::new(),
        }
    }
}

/// An operator's pause: no other node becomes boss.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Paused {
    /// When the pause ends by itself, in seconds of the wall clock. The shell ends it.
    pub until: Option<u64>,
    pub reason: String,
}

/// Which node may have active effects. Written before the first effect (W3), and replaced by `None`
/// after the last one (X6).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Claim {
    /// The cluster is unborn, or was founded anew. A successor waits for its own fence window.
    Unknown,
    /// No effects are active.
    None,
    Held(Held),
}

/// The node that may have active effects, and the conditions under which it acts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Held {
    pub node: NodeId,
    pub incarnation: Incarnation,
    /// The fencing token that the node's hooks receive.
    pub epoch: Epoch,
    /// D for this epoch.
    pub fence: Span,
    /// rho for this epoch.
    pub rho_ppm: u32,
}

impl Held {
    /// W2: returns D' for this claim. The clocks are the same as when it was made, so a rho that the
    /// operator has raised since counts.
    pub fn fence_wait(&self, present: &Timing) -> Span {
        Timing { fence: self.fence, rho_ppm: self.rho_ppm.max(present.rho_ppm), ..*present }
            .fence_wait()
    }
}

impl Claim {
    /// Returns the claim if this incarnation of `node` holds it.
    pub fn held_by(&self, node: &NodeId, incarnation: Incarnation) -> Option<&Held> {
        match self {
            Self::Held(held) if held.node == *node && held.incarnation == incarnation => Some(held),
            Self::Held(_) | Self::Unknown | Self::None => None,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum HoldOffCause {
    PromoteFailed,
    Resigned,
    /// H6: its checks made it hand over. This does not keep it from being boss, but no boss hands over
    /// to it.
    Unhealthy,
}

/// A node that may not become boss for a while. Each node times the hold-off from when it first
/// sees it, because clocks of different hosts are not compared.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct HoldOff {
    /// Failed promotes in a row, or changes of boss because of the health (H6). Each one doubles the
    /// span.
    pub failures: u32,
    pub span: Span,
    pub cause: HoldOffCause,
    /// The index of the version that began this hold-off. It tells hold-offs of one node apart.
    pub begun: u64,
    /// The hold-off is over. The entry stays so that the failures are remembered.
    pub ended: bool,
}

/// How a boss got its epoch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Cause {
    /// By an election without a handover.
    Elected,
    Handover,
    /// The same leader continued with a new epoch (R2).
    Renewed,
    /// By an election after the predecessor's host was confirmed to be off (V7), without waiting
    /// for its fence window (W2).
    Confirmed,
}

/// A past boss, or the node that has the present claim.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct HistoryEntry {
    pub epoch: Epoch,
    pub node: NodeId,
    pub cause: Cause,
}

impl ClusterState {
    /// Creates the state of a cluster that was never started, from the cluster-wide part of the
    /// file.
    pub fn unborn(members: Members, timing: Timing, policy: Policy) -> Self {
        Self {
            version: Version::default(),
            members,
            timing,
            policy,
            stay: false,
            paused: None,
            claim: Claim::Unknown,
            hold_offs: BTreeMap::new(),
            history: Vec::new(),
            member_changes: MemberChanges::default(),
            founding: None,
            roles: Roles::default(),
            removed: Vec::new(),
            replaced: Vec::new(),
            extensions: Extensions::new(),
        }
    }

    /// Returns whether no leader has ever published this state.
    pub fn is_unborn(&self) -> bool {
        self.version.index == 0
    }

    /// Returns whether messages of this incarnation of `node` count. Before the first version,
    /// every member that a certificate names counts; afterwards only the bound incarnation does
    /// (9.15). A member that was never bound does not count: it may have been wiped after it voted,
    /// and a voter that has forgotten its vote must not complete a quorum.
    pub fn knows(&self, node: &NodeId, incarnation: Incarnation) -> bool {
        self.members
            .find(node)
            .is_some_and(|m| self.is_unborn() || m.incarnation == Some(incarnation))
    }

    /// M6: remembers the members of the list before that are not in this one, and their incarnations.
    pub(crate) fn remember_removed(&mut self, before: &Members) {
        let members = &self.members;
        if members == before {
            return;
        }
        let is_gone = |node: &NodeId| members.find(node).is_none();
        self.removed.retain(is_gone);
        let gone = before.iter().map(|(node, _)| node).filter(|node| is_gone(node));
        self.removed.extend(gone.cloned());
        let surplus = self.removed.len().saturating_sub(MOST_REMOVED);
        self.removed.drain(..surplus);
        self.remember_replaced(before);
    }

    /// Returns the boss before `epoch`, if the history contains one. A node counts as boss unless
    /// it is certain that it never was.
    pub fn boss_before(&self, epoch: Epoch) -> Option<&NodeId> {
        let mut before = self.history.iter().rev().filter(|entry| entry.epoch < epoch);
        before.next().map(|entry| &entry.node)
    }

    /// Holds `node` off. A failed promote doubles the previous span. The first change because of the
    /// health costs nothing, and the second one begins with the usual span (H6).
    pub(crate) fn hold_off(&mut self, node: &NodeId, cause: HoldOffCause) {
        let is_limit = cause == HoldOffCause::Unhealthy;
        let alike = |it: &&HoldOff| match it.cause {
            HoldOffCause::Unhealthy => is_limit,
            HoldOffCause::PromoteFailed => !is_limit,
            // The first release turns a limit into this, and keeps the count.
            HoldOffCause::Resigned => true,
        };
        let before = self.hold_offs.get(node).filter(alike).map_or(0, |h| h.failures);
        let failures = match cause {
            HoldOffCause::PromoteFailed | HoldOffCause::Unhealthy => before.saturating_add(1),
            HoldOffCause::Resigned => before,
        };
        let free = if is_limit { 2 } else { 1 };
        let doublings = failures.saturating_sub(free).min(10);
        let span = self.policy.hold_off.times(1 << doublings).min(LONGEST_HOLD_OFF);
        let begun = self.version.index;
        let entry = HoldOff { failures, span, cause, begun, ended: is_limit && failures == 1 };
        self.hold_offs.insert(node.clone(), entry);
    }
}

impl fmt::Display for HoldOffCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::PromoteFailed => "promote failed",
            Self::Resigned => "resigned",
            Self::Unhealthy => "its checks fail again and again",
        })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Elected => "elected",
            Self::Handover => "handover",
            Self::Renewed => "renewed",
            Self::Confirmed => "confirmed-dead",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::{Address, Kind, Member};
    use crate::timing::Profile;

    #[test]
    fn the_members_that_were_removed_last_are_remembered() {
        let list = |names: &[String]| {
            let observer = |name: &String| {
                let address = Address::Host(name.clone(), 26_770);
                (NodeId::new(name), Member::new(address, Kind::Observer, 0))
            };
            let alpha = Member::new(Address::Host("alpha".to_owned(), 26_770), Kind::Voter, 0);
            let members = names.iter().map(observer).chain([(NodeId::new("alpha"), alpha)]);
            Members::new(members).expect("valid")
        };
        let names: Vec<String> = (0..=MOST_REMOVED).map(|n| format!("n{n:03}")).collect();
        let timing = Timing::of(Profile::Lan);
        let mut state = ClusterState::unborn(list(&names), timing, Policy::default());
        for left in (0..names.len()).rev() {
            let before = std::mem::replace(&mut state.members, list(&names[..left]));
            state.remember_removed(&before);
        }
        assert_eq!(state.removed.len(), MOST_REMOVED);
        assert_eq!(state.removed.last(), Some(&NodeId::new("n000")));
        assert!(!state.removed.contains(&NodeId::new("n100")), "it was removed first");
        let before = std::mem::replace(&mut state.members, list(&names[..1]));
        state.remember_removed(&before);
        assert!(!state.removed.contains(&NodeId::new("n000")), "it was added again");
    }

    #[test]
    fn changes_because_of_the_health_are_counted_on_by_the_first_release() {
        let alpha = NodeId::new("alpha");
        let member = Member::new(Address::Host("alpha".to_owned(), 26_770), Kind::Voter, 0);
        let members = Members::new([(alpha.clone(), member)]).expect("valid");
        let timing = Timing::of(Profile::Lan);
        let mut state = ClusterState::unborn(members, timing, Policy::default());
        for (seconds, ended) in [(60, true), (60, false), (120, false)] {
            state.hold_off(&alpha, HoldOffCause::Unhealthy);
            let entry = state.hold_offs.get_mut(&alpha).expect("it was added");
            assert_eq!((entry.span, entry.ended), (Span::from_secs(seconds), ended));
            // It knows only two causes.
            entry.cause = HoldOffCause::Resigned;
        }
    }
}
