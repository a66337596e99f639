//! The preview document: the predicted result of a drain, a resignation or a switchover. The leader
//! uses the checks of the command itself; this file only defines the document. The JSON fields have
//! the names of the fields here.

use serde::{Deserialize, Serialize};

/// The parameters of `io.boss.Cluster.PreviewOrder`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PreviewOrder {
    pub order: OrderKind,
    /// For a drain, the node, by default the one that answers. For a switchover, the new boss.
    pub node: Option<String>,
    /// The `force` parameter of the command; false by default.
    pub force: Option<bool>,
}

/// The commands that can move the boss away from a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderKind {
    /// Take a node out of service.
    Drain,
    /// The boss resigns.
    Resign,
    /// The boss hands over to a given node.
    Switchover,
}

/// The reply to `PreviewOrder`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewReply {
    pub preview: Preview,
}

/// The predicted result of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preview {
    /// The command in words: `switchover to beta`.
    pub order: String,
    /// The leader, which makes the prediction because only it knows which nodes are eligible.
    pub leader: String,
    /// Whether the command would be accepted.
    pub accepted: bool,
    /// What would happen, or why nothing would, in one sentence.
    pub text: String,
    /// The name of the error that the command would return.
    pub refusal: Option<String>,
    /// The current boss.
    pub boss: Option<String>,
    /// The epoch of the current boss. A successor has a higher one.
    pub epoch: Option<u64>,
    /// Whether the boss would demote because of the command.
    pub lets_go: bool,
    /// The node that would take over; `None` if none exists or the boss stays.
    pub successor: Option<String>,
    /// Every member except the one that the command takes out of service: first those that can
    /// become boss, then the others, each group in order of preference. Empty if no leader has
    /// answered.
    pub candidates: Vec<Candidate>,
}

/// A member, and whether it can become boss.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub node: String,
    /// Whether it can become boss now.
    pub fit: bool,
    /// The reason if it cannot.
    pub why_not: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preview_is_written_as_the_golden_document() {
        let golden = include_str!("../tests/preview.json");
        let read: Preview = serde_json::from_str(golden).expect("the golden document");
        assert_eq!(serde_json::to_string_pretty(&read).expect("JSON"), golden.trim_end());
    }

    #[test]
    fn the_orders_are_written_as_the_interface_names_them() {
        let written = |order| serde_json::to_value(order).expect("a word");
        assert_eq!(written(OrderKind::Drain), "drain");
        assert_eq!(written(OrderKind::Resign), "resign");
        assert_eq!(written(OrderKind::Switchover), "switchover");
    }
}
