//! Why a node is boss or not, reason by reason: the document that `bossctl explain` shows. bossd
//! determines the reasons; this file only defines the document. The JSON fields have the names of
//! the fields here.

use serde::{Deserialize, Serialize};

/// Why a node is boss or not, as seen by the node that answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The node that is explained.
    pub node: String,
    /// The node that answers. It knows less about other nodes than they do.
    pub asked: String,
    /// The age of the status that the explanation is based on.
    pub age_ms: u64,
    /// Whether the node acts as boss.
    pub boss: bool,
    /// The result in one sentence.
    pub verdict: String,
    /// The reasons: first those against it, then unknown ones, then those for it. In each group,
    /// the most important comes first.
    pub grounds: Vec<Ground>,
    /// Which role the node has and why, or why it has none, in one sentence; `None` if the cluster has
    /// no roles.
    #[serde(default)]
    pub role: Option<String>,
    /// What would happen if the boss failed now, in one sentence.
    pub if_lost: String,
}

/// One reason why a node is boss or is not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ground {
    /// The subject of the reason.
    pub about: About,
    /// The rule in PROTOCOL.md, such as `W5` or `H4`; `None` if none exists.
    pub rule: Option<String>,
    /// `true` if the reason is for the node being boss, `false` if it is against it, `None` if that
    /// is unknown here or not checked yet.
    pub holds: Option<bool>,
    /// The reason in words and figures.
    pub text: String,
}

/// The subject of a reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum About {
    /// The age of the status.
    Picture,
    /// Whether the node can be boss at all.
    Eligibility,
    /// Whether an operator has paused the cluster.
    Pause,
    /// Whether the node is connected to a majority.
    Quorum,
    /// Which node leads the election.
    Leader,
    /// The node's promise not to vote.
    Promise,
    /// The node's lease.
    Lease,
    /// Whether a version of the node's own term is committed.
    Commit,
    /// Whether its predecessor must have demoted by now.
    Window,
    /// The node's claim.
    Claim,
    /// Whether enough of the lease is left to start the promote.
    Margin,
    /// The node's phase as boss.
    Phase,
    /// The node's place in the order of preference.
    Preference,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_explanation_is_written_as_the_golden_document() {
        let golden = include_str!("../tests/explanation.json");
        let read: Explanation = serde_json::from_str(golden).expect("the golden document");
        assert_eq!(serde_json::to_string_pretty(&read).expect("JSON"), golden.trim_end());
    }
}
