//! The part of the status that describes the node that answers.

use serde::{Deserialize, Serialize};

use crate::hooks::RunnerInUse;

/// The node that answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThisNode {
    /// Its role in the election.
    pub standing: Standing,
    /// Its phase as boss.
    pub phase: Phase,
    pub term: u64,
    /// The version of the cluster state that it has.
    pub state_version: StateVersion,
    /// The rest of its lease, if it leads.
    pub lease_left_ms: Option<u64>,
    /// The rest of its promise not to vote.
    pub promise_left_ms: Option<u64>,
    /// The node that has the promise; `None` after a restart, when the promise is to no specific
    /// node.
    pub promise_to: Option<String>,
    /// Whether the state file can be written.
    pub disk_ok: bool,
    /// Whether the node can become boss.
    pub eligible: bool,
    /// The reason if it cannot.
    pub why_not: Option<String>,
    /// The time that all demote hooks together have in an urgent demote: the fence window less the
    /// reserve and the escalation.
    pub urgent_demote_ms: u64,
    /// The number of processes on its host, to within 5 %. Each delays the demote after a crash. `None`
    /// until they are counted.
    #[serde(default)]
    pub processes: Option<u64>,
    /// How the node starts its hooks.
    pub runner: RunnerInUse,
    /// The demote times of its hooks, by name; empty before the first demote since boot.
    pub demotes: Vec<DemoteTime>,
}

/// The role of a node in the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// It follows a leader, or waits for one.
    Follower,
    /// It asks whether it could win an election.
    PreCandidate,
    /// It requests votes.
    Candidate,
    /// It has won a term.
    Leader,
}

/// The phase of a node as boss (PROTOCOL.md 4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// The node is not boss, and nothing of an earlier term as boss is active.
    Idle,
    /// Elected, but the predecessor may still be demoting.
    Waiting,
    /// The promote hooks run.
    Promoting,
    /// The node acts as boss.
    Boss,
    /// The node demotes gracefully.
    Demoting,
    /// The node demotes urgently, within the fence window.
    Fencing,
}

/// The demote times of one hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemoteTime {
    /// The name of the hook.
    pub hook: String,
    /// The time of the latest demote.
    pub last_ms: u64,
    /// Whether the latest demote was urgent.
    pub urgent: bool,
    /// Whether the latest demote ended in time and successfully.
    pub ok: bool,
    /// The latest successful urgent demote.
    pub urgent_ms: Option<u64>,
    /// The longest demote.
    pub worst_ms: u64,
    /// The number of measurements.
    pub count: u64,
}

/// A version of the cluster state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateVersion {
    /// The term of the leader that published it.
    pub term: u64,
    /// Grows by one with each version.
    pub index: u64,
}

/// The processes of one bossd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pids {
    /// The process that uses the network.
    pub elector: u32,
    /// The process that runs the hooks.
    pub executor: Option<u32>,
}

/// The certificate that the node presents to its peers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// End of validity, in seconds since 1970.
    pub not_after_s: i64,
    /// Whole days until then, negative afterwards.
    pub days_left: i64,
    /// End of validity of the authority that issued it.
    pub authority_not_after_s: i64,
    /// Whole days until then, negative afterwards.
    pub authority_days_left: i64,
    /// Its SHA-256, as `bossctl ca show` prints it.
    pub fingerprint: String,
    /// Why the files on the disk cannot be used at the next start or by a reload.
    pub trouble: Option<String>,
}
