//! The history as it is kept in the state directory. A member that restarts alone learns the history
//! from the others. This is for a cluster whose members were all stopped, and for a single server.

use control::history::{Entry, MemberEvent};
use serde::{Deserialize, Serialize};

use crate::elector::peers::presence::ChangeId;

/// The content of the file. A field that is added needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedHistory {
    pub(super) bosses: Vec<SavedTimes>,
    pub(super) members: Vec<(ChangeId, MemberEvent)>,
}

/// The times of one epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedTimes {
    pub(super) epoch: u64,
    pub(super) seen_s: u64,
    pub(super) from_start: bool,
    /// `None` if the boss still acted when the file was written.
    pub(super) acted_ms: Option<u64>,
    pub(super) without_ms: Option<u64>,
}

impl SavedTimes {
    /// Returns the times of an entry, if it has any.
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        Some(Self {
            epoch: entry.epoch,
            seen_s: entry.seen_s?,
            from_start: entry.from_start,
            acted_ms: entry.acted_ms.filter(|_| !entry.acts),
            without_ms: entry.without_boss_ms,
        })
    }
}

impl SavedHistory {
    /// Reads the file's text. A loss of power can damage it, and then the history is empty.
    pub(crate) fn parse(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_default()
    }

    pub(super) fn render(&self) -> String {
        serde_json::to_string(self).expect("it has only numbers and strings")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Later versions read this text.
    const TEXT: &str = r#"{"bosses":[{"epoch":7,"seen_s":100,"from_start":true,"acted_ms":5,"without_ms":null}],"members":[[[7,0],{"at_s":101,"member":"beta","event":"left","text":"beta left"}]]}"#;

    #[test]
    fn the_file_is_read_as_it_was_written_and_a_damaged_one_is_empty() {
        assert_eq!(SavedHistory::parse(TEXT).render(), TEXT);
        for cut in 0..TEXT.len() {
            assert_eq!(SavedHistory::parse(&TEXT[..cut]), SavedHistory::default());
        }
    }
}
