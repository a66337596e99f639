//! The result of `bossctl reload`: the changes if the files were applied, or all problems if they
//! were not.

use serde::{Deserialize, Serialize};

/// The result of a reload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReloadOutcome {
    /// The node that answers.
    pub node: String,
    /// Whether the files were applied. If not, nothing has changed.
    pub taken: bool,
    /// The differences from the previous configuration or from the cluster.
    pub changes: Vec<Change>,
    /// The problems, each as reported by `bossd --check`; empty if the files were applied.
    pub problems: Vec<String>,
    /// Further remarks.
    pub notes: Vec<String>,
}

/// One key that differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// `section.key`.
    pub key: String,
    /// The previous value; `None` if there was none. For keys of the cluster: the value in the
    /// cluster.
    pub old: Option<String>,
    /// The value in the files; `None` if none exists.
    pub new: Option<String>,
    pub effect: Effect,
    /// Why it has no effect yet, and what is needed for that.
    pub why: Option<String>,
}

/// When a changed key takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// At once.
    Taken,
    /// After a restart of bossd.
    Restart,
    /// When `bossctl apply` publishes it, because the key belongs to the cluster.
    Cluster,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_is_written_as_the_golden_document() {
        let golden = include_str!("../tests/reload.json");
        let reload: ReloadOutcome = serde_json::from_str(golden).expect("the golden document");
        let written = serde_json::to_string_pretty(&reload).expect("JSON");
        assert_eq!(written, golden.trim_end());
    }
}
