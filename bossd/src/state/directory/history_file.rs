//! The file `history.json` in the state directory: what this node has seen of bosses and members,
//! for the time after a restart. It is only for display, so an error affects nothing else.

use std::fs::File;
use std::io::{self, Read as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::debug;

use super::{StateDir, replace_unsynced};

const FILE: &str = "history.json";
const TEMPORARY: &str = "history.json.new";
/// More than the longest history takes.
const LONGEST: u64 = 1024 * 1024;

/// Hands the next text of the file to the storage thread, without waiting for the disk.
#[derive(Debug, Clone, Default)]
pub struct HistoryFile(Arc<Mutex<Option<String>>>);

impl HistoryFile {
    /// Replaces a text that is not written yet.
    pub fn set(&self, text: String) {
        *self.lock() = Some(text);
    }

    fn lock(&self) -> MutexGuard<'_, Option<String>> {
        // A panic aborts the process, so the data behind this lock is always consistent.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateDir {
    /// Returns the text of the file. A node without a cluster has no history.
    pub fn read_history(&self) -> Option<String> {
        let has_cluster = !self.stored.hard.state.is_unborn();
        let file = File::open(self.path.join(FILE)).ok().filter(|_| has_cluster)?;
        let mut text = String::new();
        file.take(LONGEST).read_to_string(&mut text).ok()?;
        Some(text)
    }

    pub fn history_file(&self) -> HistoryFile {
        self.history.clone()
    }

    /// Writes the latest text. If that fails, the next call tries again.
    pub(super) fn write_history(&self) {
        let Some(text) = self.history.lock().take() else { return };
        if let Err(error) = self.replace_history(&text) {
            debug!("{}: {error}", self.path.join(FILE).display());
            self.history.lock().get_or_insert(text);
        }
    }

    fn replace_history(&self, text: &str) -> io::Result<()> {
        self.place.check()?;
        // A damaged file is ignored.
        replace_unsynced(&self.path.join(TEMPORARY), &self.path.join(FILE), 0o600, text)
    }
}
