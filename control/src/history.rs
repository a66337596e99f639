//! Which node was boss, when and for how long, and which members came and went: the document that
//! `bossctl history` shows. The cluster agrees on epochs, names and causes. The times are
//! observations of the node that answers, by its own clocks, and `None` where it has none.

use serde::{Deserialize, Serialize};

/// The epochs that the cluster remembers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The name of the cluster.
    pub cluster: String,
    /// The node that answers and has observed the times.
    pub node: String,
    /// The start of its elector, on its wall clock, in seconds since 1970. It has learned earlier
    /// times from other members, or has saved them.
    pub looks_since_s: u64,
    /// How many bosses it has seen since then. `entries` has only the latest.
    #[serde(default)]
    pub bosses: u64,
    /// Newest first, at most 64.
    pub entries: Vec<Entry>,
    /// What happened to the members, newest first, at most 64 changes.
    #[serde(default)]
    pub members: Vec<MemberEvent>,
}

/// A change of one member, as the leader at that time recorded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberEvent {
    /// When it happened, on the wall clock of the node that answers, in seconds since 1970.
    pub at_s: u64,
    pub member: String,
    /// `left`, `lost` or `back`; `ill` or `healthy`, for one of its checks; `added` or `removed`;
    /// `kind`, `address` or `new-disk`; `role`; `unsafe` or `cleared`, for a demote that has failed.
    /// Later versions may add others.
    pub event: String,
    /// The change in one sentence.
    pub text: String,
}

/// The record of one epoch: which node was boss, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The fencing token.
    pub epoch: u64,
    /// The node that was elected boss.
    pub node: String,
    /// The cause: `elected`, `handover`, `renewed`, `confirmed-dead` or `founded-anew`.
    pub cause: String,
    /// The id of its promote in log, hooks and both processes.
    pub transition: String,
    /// Whether it is acting now.
    pub acts: bool,
    /// When it was first seen acting, on the wall clock, in seconds since 1970; `None` if it was
    /// not.
    pub seen_s: Option<u64>,
    /// Whether its start was observed. If not, it was already acting when first seen.
    pub from_start: bool,
    /// How long it was seen acting, up to now if it still is; `None` if it was not seen.
    pub acted_ms: Option<u64>,
    /// How long no boss was known before it; `None` if that was not observed.
    pub without_boss_ms: Option<u64>,
    /// The check that failed on the previous boss when that handed over, in one sentence; `None` if
    /// none did.
    #[serde(default)]
    pub failed_check: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_is_written_as_the_golden_document() {
        let golden = include_str!("../tests/history.json");
        let read: History = serde_json::from_str(golden).expect("the golden document");
        assert_eq!(serde_json::to_string_pretty(&read).expect("JSON"), golden.trim_end());
    }
}
