//! The events that a node reports to the log, each with the rule that decided. The texts are the
//! lines that an operator reads.

use std::fmt;
use std::iter::once;

use crate::cluster_state::HoldOffCause;
use crate::former_life::WayBack;
use crate::id::{Epoch, Incarnation, NodeId, Term, Version};
use crate::members::Kind;
use crate::message::Refusal;
use crate::moment::Span;
use crate::ready::Reason;
use crate::role::RoleName;

/// An event for the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Note {
    /// This voter refused a vote or pre-vote.
    RefusedVote { candidate: NodeId, term: Term, pre_vote: bool, refusal: Refusal },
    /// This voter granted a vote.
    Voted { candidate: NodeId, term: Term, ground: &'static str },
    /// An attempt at an election ended without a quorum.
    AttemptFailed { term: Term, pre_vote: bool, refusals: Vec<(NodeId, Refusal)> },
    /// This candidate yields to a better one.
    Yielded { to: NodeId },
    /// This node won a term.
    BecameLeader { term: Term, votes: Vec<NodeId>, ground: &'static str },
    /// This node follows another leader.
    Following { leader: NodeId, term: Term },
    /// This leader stepped down.
    SteppedDown { term: Term, reason: Reason },
    /// This leader waits for a predecessor's fence window (W2).
    WaitingForFence { predecessor: Option<NodeId>, left: Span },
    /// The predecessor's fence window is closed (W2).
    WindowClosed { how: &'static str },
    /// This node's promote hooks start.
    Promoting { epoch: Epoch },
    /// The promote hooks have succeeded, so this node now acts as boss.
    BecameBoss { epoch: Epoch, votes: Vec<NodeId>, window: &'static str },
    /// This node's promote hooks failed.
    PromoteFailed { epoch: Epoch },
    /// This boss begins a planned demote.
    Demoting { epoch: Epoch, reason: Reason },
    /// This boss begins an urgent demote.
    Fencing { epoch: Epoch, reason: Reason },
    /// No effect of this node is active.
    Idle { epoch: Epoch },
    /// The successor was told to take over.
    HandingOver { to: NodeId, reason: Reason },
    /// The successor did not take over, or there was none.
    HandoverFailed { to: Option<NodeId> },
    /// A voter's promise ended early (V5, V7).
    PromiseEnded { node: NodeId, term: Term, rule: &'static str },
    /// A voter promises this leader nothing, because it was told that this node is off (V7).
    Unpromised { by: NodeId, term: Term },
    /// A node acts that was confirmed to be off (V7).
    Disbelieved { node: NodeId, epoch: Epoch },
    /// A message or report that changes nothing, and why.
    Ignored { node: NodeId, what: &'static str, rule: &'static str, why: &'static str },
    /// A leader asks for a higher term (R1) or a new epoch (R2).
    Refreshing { term: Term, rule: &'static str },
    /// The leader has moved to that term.
    Refreshed { term: Term, rule: &'static str },
    /// A version is committed (K1).
    Committed { version: Version },
    /// A node may not become boss until `span` has passed.
    HeldOff { node: NodeId, cause: HoldOffCause, span: Span },
    /// A hold-off is over.
    HoldOffEnded { node: NodeId },
    /// The certificate proves the peer's name, but the cluster knows another state directory of it.
    UnknownIncarnation { node: NodeId, incarnation: Incarnation, known: Option<Incarnation> },
    /// The cluster knows another state directory of this node.
    NotReadmitted { known: Option<Incarnation>, way_back: WayBack },
    /// A member has a new state directory or record, and is an observer until it has the cluster state
    /// (M5).
    NewLife { node: NodeId, is_record: bool },
    /// That member has its vote again (M5).
    Readmitted { node: NodeId, kind: Kind },
    /// This leader has shared out the roles anew (G3).
    RolesShared { given: Vec<(NodeId, RoleName)>, lost: Vec<(NodeId, RoleName)> },
    /// This node is no longer a member in a newer cluster state (M6).
    NoMember,
    /// An operator has founded the cluster anew, with this node as its only member or without it (M7).
    FoundedAnew { term: Term, is_member: bool },
    /// A term that no cluster reaches by counting (T0).
    CorruptTerm { node: NodeId, term: Term },
    /// The disk refused a write.
    DiskRefused,
    /// The disk takes writes again.
    DiskRecovered,
    /// The demote hooks and the escalation have failed (X7).
    LettingGoFailed { epoch: Epoch },
    /// Another node leads although this node's lease was live: a clock is worse than rho.
    LeaseViolated { by: NodeId, term: Term },
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Level {
    /// Details of the protocol.
    Debug,
    /// One line per transition.
    Info,
    /// An operator should look at it.
    Warn,
}

impl Note {
    pub const fn level(&self) -> Level {
        match self {
            Self::RefusedVote { pre_vote: true, .. }
            | Self::AttemptFailed { .. }
            | Self::Yielded { .. }
            | Self::Ignored { .. }
            | Self::Committed { .. } => Level::Debug,
            Self::PromoteFailed { .. }
            | Self::Fencing { .. }
            | Self::UnknownIncarnation { .. }
            | Self::NotReadmitted { .. }
            | Self::NoMember
            | Self::FoundedAnew { .. }
            | Self::CorruptTerm { .. }
            | Self::DiskRefused
            | Self::LettingGoFailed { .. }
            | Self::Unpromised { .. }
            | Self::Disbelieved { .. }
            | Self::LeaseViolated { .. } => Level::Warn,
            _ => Level::Info,
        }
    }

    /// The rule that decided, if there is one.
    pub fn rule(&self) -> Option<&'static str> {
        match self {
            Self::RefusedVote { refusal, .. } => Some(refusal.rule()),
            Self::WaitingForFence { .. } | Self::WindowClosed { .. } => Some("W2"),
            Self::PromiseEnded { rule, .. }
            | Self::Ignored { rule, .. }
            | Self::Refreshing { rule, .. }
            | Self::Refreshed { rule, .. } => Some(rule),
            Self::Unpromised { .. } | Self::Disbelieved { .. } => Some("V7"),
            Self::Committed { .. } => Some("K1"),
            Self::NewLife { .. } | Self::Readmitted { .. } => Some("M5"),
            Self::RolesShared { .. } => Some("G3"),
            Self::NoMember => Some("M6"),
            Self::FoundedAnew { .. } => Some("M7"),
            Self::CorruptTerm { .. } => Some("T0"),
            Self::SteppedDown { reason: Reason::LeaseOver | Reason::NoLease, .. } => Some("L2"),
            Self::SteppedDown { reason: Reason::GivesWay, .. } => Some("N11"),
            _ => None,
        }
    }

    /// The line for the log of the node `me`. A colon sets a sentence with another subject apart, so
    /// that a note about another member does not seem to be about this one.
    pub fn line(&self, me: &NodeId) -> String {
        let colon = if self.has_subject() { ":" } else { "" };
        format!("{me}{colon} {self}")
    }

    /// Whether the text is a sentence of its own. The others continue the name of this node.
    const fn has_subject(&self) -> bool {
        match self {
            Self::AttemptFailed { .. }
            | Self::HandoverFailed { .. }
            | Self::PromiseEnded { .. }
            | Self::Unpromised { .. }
            | Self::Disbelieved { .. }
            | Self::Ignored { .. }
            | Self::Committed { .. }
            | Self::UnknownIncarnation { .. }
            | Self::NotReadmitted { .. }
            | Self::NewLife { .. }
            | Self::Readmitted { .. }
            | Self::RolesShared { .. }
            | Self::NoMember
            | Self::FoundedAnew { is_member: false, .. }
            | Self::CorruptTerm { .. }
            | Self::DiskRefused
            | Self::DiskRecovered
            | Self::LettingGoFailed { .. }
            | Self::LeaseViolated { .. } => true,
            Self::RefusedVote { .. }
            | Self::Voted { .. }
            | Self::Yielded { .. }
            | Self::BecameLeader { .. }
            | Self::Following { .. }
            | Self::SteppedDown { .. }
            | Self::WaitingForFence { .. }
            | Self::WindowClosed { .. }
            | Self::Promoting { .. }
            | Self::BecameBoss { .. }
            | Self::PromoteFailed { .. }
            | Self::Demoting { .. }
            | Self::Fencing { .. }
            | Self::Idle { .. }
            | Self::HandingOver { .. }
            | Self::Refreshing { .. }
            | Self::Refreshed { .. }
            | Self::HeldOff { .. }
            | Self::HoldOffEnded { .. }
            | Self::FoundedAnew { is_member: true, .. } => false,
        }
    }
}

fn names(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::as_str).collect::<Vec<_>>().join(", ")
}

fn kind(pre_vote: bool) -> &'static str {
    if pre_vote { "pre-vote" } else { "vote" }
}

fn known_as(known: Option<Incarnation>) -> String {
    known.map_or_else(|| "none".to_owned(), |k| k.to_string())
}

/// `gamma gets green, delta red`, or `None` without members.
fn moves(all: &[(NodeId, RoleName)], verb: &str) -> Option<String> {
    let ((node, role), others) = all.split_first()?;
    let others = others.iter().map(|(node, role)| format!("{node} {role}"));
    let parts: Vec<String> = once(format!("{node} {verb} {role}")).chain(others).collect();
    Some(parts.join(", "))
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RefusedVote { candidate, term, pre_vote, refusal } => {
                write!(f, "{} refused to {candidate} for term {term}: {refusal}", kind(*pre_vote))
            }
            Self::Voted { candidate, term, ground } => {
                write!(f, "voted for {candidate} in term {term}{ground}")
            }
            Self::AttemptFailed { term, pre_vote, refusals } => {
                write!(f, "no quorum for a {} in term {term}", kind(*pre_vote))?;
                for (node, refusal) in refusals {
                    write!(f, "; {node} refused: {refusal}")?;
                }
                Ok(())
            }
            Self::Yielded { to } => write!(f, "yields to {to}: it is the better candidate"),
            Self::BecameLeader { term, votes, ground } => {
                write!(f, "became leader of term {term}{ground} (votes {})", names(votes))
            }
            Self::Following { leader, term } => write!(f, "follows {leader} in term {term}"),
            Self::SteppedDown { term, reason } => {
                write!(f, "stepped down from term {term}: {reason}")
            }
            Self::WaitingForFence { predecessor: Some(node), left } => {
                write!(f, "waits for the fence window of {node}, {left} left")
            }
            Self::WaitingForFence { predecessor: None, left } => {
                write!(f, "waits for the fence window of an unknown predecessor, {left} left")
            }
            Self::WindowClosed { how } => write!(f, "fence window closed: {how}"),
            Self::Promoting { epoch } => write!(f, "promotes, epoch {epoch}"),
            Self::BecameBoss { epoch, votes, window } => {
                write!(f, "became boss, epoch {epoch} (votes {}; {window})", names(votes))
            }
            Self::PromoteFailed { epoch } => write!(f, "promote failed, epoch {epoch}"),
            Self::Demoting { epoch, reason } => {
                write!(f, "starts a planned demote of epoch {epoch}: {reason}")
            }
            Self::Fencing { epoch, reason } => {
                write!(f, "starts an urgent demote of epoch {epoch}: {reason}")
            }
            Self::Idle { epoch } => write!(f, "idle, last epoch {epoch}"),
            Self::HandingOver { to, reason } => write!(f, "hands over to {to}: {reason}"),
            Self::HandoverFailed { to: Some(to) } => write!(f, "{to} did not take over"),
            Self::HandoverFailed { to: None } => write!(f, "no node could take over"),
            Self::PromiseEnded { node, term, rule } => {
                write!(f, "the promise to {node} of term {term} ends: {rule}")
            }
            Self::Unpromised { by, term } => write!(
                f,
                "{by} promises nothing in term {term}, because it was told that this node is off: \
                 moving to a higher term, R1"
            ),
            Self::Disbelieved { node, epoch } => write!(
                f,
                "{node} acts, epoch {epoch}, but was confirmed to be off: the confirmation is \
                 revoked, V7"
            ),
            Self::Ignored { node, what, rule, why } => {
                write!(f, "{what} from {node} ignored, {rule}: {why}")
            }
            Self::Refreshing { term, rule } => write!(f, "asks for term {term}, {rule}"),
            Self::Refreshed { term, rule } => write!(f, "moved to term {term}, {rule}"),
            Self::Committed { version } => write!(f, "version {version} is committed"),
            Self::HeldOff { node, cause, span } => {
                write!(f, "holds {node} off for {span}: {cause}")
            }
            Self::HoldOffEnded { node } => write!(f, "ends the hold-off of {node}"),
            Self::UnknownIncarnation { node, incarnation, known } => write!(
                f,
                "{node} has another state directory (incarnation {incarnation}) than the cluster \
                 knows ({}): its vote does not count",
                known_as(*known)
            ),
            Self::NotReadmitted { known, way_back: WayBack::NewIncarnation } => write!(
                f,
                "the cluster has replaced this node's state directory, and knows incarnation {} of it: \
                 the node takes a new incarnation, and gets its vote back when it has caught up",
                known_as(*known)
            ),
            Self::NotReadmitted { known, way_back: WayBack::NewerDirectory } => write!(
                f,
                "the cluster has replaced this node's state directory, and knows incarnation {} of it: \
                 it does not vote. Put the newer state directory back, or remove this member and add it \
                 again",
                known_as(*known)
            ),
            Self::NotReadmitted { known, way_back: WayBack::OldDirectory } => write!(
                f,
                "this node's state directory is new, the cluster knows incarnation {} of it: it \
                 does not vote. If the cluster does not give the vote back by itself, put the old state \
                 directory back",
                known_as(*known)
            ),
            Self::NewLife { node, is_record: true } => write!(
                f,
                "{node} has a new record in its store: it is an observer until that has the cluster \
                 state"
            ),
            Self::NewLife { node, is_record: false } => write!(
                f,
                "{node} has a new state directory: it is an observer until it has the cluster state"
            ),
            Self::Readmitted { node, kind } => write!(f, "{node} is a {} now", kind.name()),
            Self::RolesShared { given, lost } => {
                let parts = [moves(given, "gets"), moves(lost, "loses")];
                let parts: Vec<String> = parts.into_iter().flatten().collect();
                write!(f, "roles: {}", parts.join("; "))
            }
            Self::NoMember => write!(
                f,
                "this node is not a member of the cluster: it does not vote and is not elected"
            ),
            Self::FoundedAnew { term, is_member: true } => write!(
                f,
                "founded the cluster anew in term {term}: this node is its only member, and the \
                 others have to join again"
            ),
            Self::FoundedAnew { term, is_member: false } => write!(
                f,
                "the cluster was founded anew in term {term} without this node: it does not vote and \
                 is not elected until it is added again"
            ),
            Self::CorruptTerm { node, term } => {
                write!(f, "{node} is in term {term}, which no cluster reaches: ignored")
            }
            Self::DiskRefused => {
                write!(f, "the state directory refuses writes: this node gives no vote")
            }
            Self::DiskRecovered => write!(f, "the state directory takes writes again"),
            Self::LettingGoFailed { epoch } => write!(
                f,
                "the demote of epoch {epoch} failed: the job may still be active on this node"
            ),
            Self::LeaseViolated { by, term } => write!(
                f,
                "{by} leads term {term} while this node's lease was live: a clock is worse than rho"
            ),
        }
    }
}
