//! The status document: what a node knows about its cluster and itself. It is shown as text,
//! printed as JSON, and sent over the control socket. bossd fills it in; this file only defines it.
//! The JSON fields have the names of the fields here. Times are durations before the moment of the
//! reply, in the unit at the end of the field name.

mod discovery;
mod health;
mod member;
mod observers;
mod role;
mod store;
mod this_node;

use serde::{Deserialize, Serialize};

use crate::message::Message;

pub use discovery::Discovery;
pub use health::{Check, CheckState, VirtualAddress};
pub use member::{Drained, HeldOff, JoinCandidate, Kind, Member, MemberCertificate, Presence};
pub use observers::{AttachedAt, GoneObserver, Observers, TroubledObserver};
pub use role::{MemberRole, Role};
pub use store::{StorePromise, StoreStatus};
pub use this_node::{Certificate, DemoteTime, Phase, Pids, Standing, StateVersion, ThisNode};

/// Everything that `bossctl status` shows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The name of the cluster.
    pub cluster: String,
    /// Derived from the authority's key and the name; 32 hexadecimal digits.
    pub cluster_id: String,
    /// The node that answers.
    pub node: String,
    /// The version of its bossd.
    pub version: String,
    pub pids: Pids,
    /// The age of this status: the election thread creates it, and the control thread sends it.
    pub age_ms: u64,
    /// When the election thread created it, on this host's clocks. Not sent; `age_ms` replaces it.
    #[serde(skip)]
    pub taken: Taken,
    /// The number of voters, and how many of them are connected.
    pub quorum: Quorum,
    /// The boss as far as this node knows; `None` if it knows of none.
    pub boss: Option<Boss>,
    /// The boss that another member follows, if this node has no connection to it and knows none.
    #[serde(default)]
    pub reported_boss: Option<ReportedBoss>,
    /// Details about the node that answers.
    pub this: ThisNode,
    /// There is no boss because of a handover: the previous boss has demoted gracefully, and a new
    /// leader has just started.
    #[serde(default)]
    pub moving: bool,
    /// All members in the order in which they joined, including this node.
    pub members: Vec<Member>,
    /// Nodes with a valid certificate that are not members yet, and have tried to connect or
    /// announced themselves lately.
    #[serde(default)]
    pub candidates: Vec<JoinCandidate>,
    /// While the cluster is paused, no other node becomes boss.
    pub paused: Option<Paused>,
    /// Set after a switchover: no failback until the next unclean change of the boss.
    pub stay: bool,
    pub timing: Timing,
    /// The latest changes of the boss, newest first.
    pub history: Vec<Transition>,
    /// The overall assessment.
    pub posture: Posture,
    /// Events that should never happen.
    pub alarms: Vec<Alarm>,
    /// Remarks that do not affect the assessment, such as members with different versions.
    #[serde(default)]
    pub notes: Vec<String>,
    /// The longest time between two turns of the election thread.
    pub max_loop_gap_us: u64,
    /// The delay of the election thread's timer that 99.9 percent of its events do not exceed.
    pub p999_loop_gap_us: u64,
    /// Keys in which cluster.toml differs from the cluster.
    pub file_differs: Vec<String>,
    /// The node is a shadow: it takes part in elections but runs no hooks. No node of its cluster
    /// does.
    #[serde(default)]
    pub shadow: bool,
    /// The certificate of the node; `None` if the daemon does not report it.
    #[serde(default)]
    pub certificate: Option<Certificate>,
    /// How the node looks for other servers. Empty if it is not configured to do so.
    #[serde(default)]
    pub discovery: Vec<Discovery>,
    /// The virtual addresses of the node.
    #[serde(default)]
    pub addresses: Vec<VirtualAddress>,
    /// The roles of the cluster, in the order in which they are served. A removed server has none.
    #[serde(default)]
    pub roles: Vec<Role>,
    /// The latest messages of operators, newest first.
    #[serde(default)]
    pub messages: Vec<Message>,
    /// The observers that are not members.
    #[serde(default)]
    pub observers: Observers,
}

/// A reading of both clocks of the host, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Taken {
    /// `CLOCK_BOOTTIME`.
    pub boot_ns: u64,
    /// `CLOCK_MONOTONIC_RAW`.
    pub raw_ns: u64,
}

/// The numbers of voters, including witnesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quorum {
    /// The number of members with a vote.
    pub voters: u32,
    /// The number of votes for a majority.
    pub needed: u32,
    /// The number of voters that are connected and can vote, including this node if it votes.
    pub connected: u32,
}

/// The boss as this node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boss {
    pub node: String,
    /// The epoch, which is the fencing token.
    pub epoch: u64,
    pub address: String,
    /// How long it has been boss, as far as this node knows.
    pub since_ms: Option<u64>,
    /// The phase of the boss. It acts only in phase `boss`.
    pub phase: Phase,
}

/// A boss that this node only knows from another member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedBoss {
    pub node: String,
    pub epoch: u64,
    /// The member that reports it.
    pub by: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paused {
    /// The reason that the operator gave.
    pub reason: Option<String>,
    /// The end on the wall clock, in seconds since 1970; `None` if it has none.
    pub until_s: Option<u64>,
}

/// The timing of the cluster (PROTOCOL.md 7).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// `fast`, `lan`, `vm`, `pair`, `wan` or `custom`.
    pub profile: String,
    /// The time between two heartbeats.
    pub heartbeat_ms: u64,
    /// How long a boss can act after one acknowledgement.
    pub lease_ms: u64,
    /// How long a voter withholds its vote after an acknowledgement.
    pub promise_ms: u64,
    /// The time limit of an urgent demote.
    pub fence_ms: u64,
    /// The maximum rate error of the clocks, as a fraction.
    pub rho: f64,
}

/// One change of the boss.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transition {
    /// The epoch of the new boss.
    pub epoch: u64,
    /// The node that became boss.
    pub node: String,
    pub cause: String,
    /// The id of the transition in log, hooks and both processes.
    pub transition: String,
}

/// The state of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// There is a boss, and the cluster survives the loss of any voter.
    Safe,
    /// The cluster works, but has a problem that needs attention.
    Degraded,
    /// There is no boss, or safety cannot be guaranteed.
    Unsafe,
}

/// The assessment and its reasons, worst first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posture {
    /// The level of the worst reason.
    pub level: Level,
    /// Empty if there is no problem. With level `safe`, they are remarks.
    pub reasons: Vec<String>,
}

/// An event that should never happen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// `unsafe` if the guarantee of a single boss is affected (a demote failed), otherwise
    /// `degraded`.
    pub level: Level,
    /// What happened, and the remedy.
    pub text: String,
}

impl Status {
    /// Returns the command that adds a node. Two servers with a record in a store have no vote left.
    pub fn command_to_add(&self, candidate: &JoinCandidate) -> String {
        let JoinCandidate { name, address, witness, .. } = candidate;
        let has_store = self.members.iter().any(|member| member.store.is_some());
        let votes = |it: &&Member| it.store.is_none() && (it.voter || it.returns_as.is_some());
        let is_full = has_store && self.members.iter().filter(votes).count() >= 2;
        let kind = if is_full {
            " --kind observer"
        } else if *witness {
            " --kind witness"
        } else {
            ""
        };
        format!("bossctl member add {name} {address}{kind}")
    }

    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }

    /// Returns the server that the node that answers does not reach, and that may be the boss by its promise
    /// in a store.
    pub fn hidden_boss(&self) -> Option<&str> {
        let promise = self.members.iter().find_map(|it| it.store.as_ref()?.promise.as_ref())?;
        let is_hidden = |it: &&Member| promise.left_ms > 0 && !it.connected && it.name != self.node;
        self.member(&promise.to).filter(is_hidden).map(|member| member.name.as_str())
    }

    /// Returns whether the node that answers reads the record in a store, if there is one. The others
    /// only hear whether it has a vote.
    pub fn reads_store(&self) -> bool {
        self.member(&self.node).is_some_and(|me| me.voter || me.returns_as.is_some())
    }

    /// Returns whether the node that answers is an attached observer. It knows neither the checks of the
    /// members nor the other observers.
    pub fn is_attached(&self) -> bool {
        self.member(&self.node).is_some_and(Member::is_attached)
    }

    /// Returns the error for a name that no member has.
    pub fn no_member(&self, name: &str) -> String {
        if name == self.node {
            return format!("{name} is not a member any more: `bossctl status` says what to do");
        }
        if self.observers.names.iter().any(|observer| observer == name) {
            return format!("{name} is an attached observer and no member: run this command there");
        }
        if self.observers.gone.iter().any(|observer| observer.name == name) {
            return format!("{name} was an attached observer, and is gone: see its own log");
        }
        let members = self.members.iter().filter(|member| !member.is_attached());
        let known: Vec<_> = members.map(|member| member.name.as_str()).collect();
        let others = match self.observers.unnamed() {
            0 if self.is_attached() => ". Only the members know the other attached observers",
            0 => "",
            _ => ". It may be an attached observer, because some of those are only counted",
        };
        format!("no member is called {name}; there are {}{others}", crate::names::first_few(&known))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A complete document, which the tests of bossd and bossctl read too.
    const GOLDEN: &str = include_str!("../tests/status.json");

    #[test]
    fn a_full_status_is_written_as_the_golden_document() {
        let status: Status = serde_json::from_str(GOLDEN).expect("the golden document");
        let written = serde_json::to_string_pretty(&status).expect("JSON");
        assert_eq!(written, GOLDEN.trim_end());
    }

    #[test]
    fn a_field_of_a_later_version_is_no_problem() {
        let later = GOLDEN.replacen('{', "{ \"weather\": \"fine\",", 1);
        let status: Status = serde_json::from_str(&later).expect("still a status");
        assert_eq!(status.member("gamma").map(|member| member.kind), Some(Kind::Witness));
    }
}
