//! Links files next to the copy of a hook. Scripts read other files next to them, or one directory
//! up, by the path that they were called with.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Makes and counts the links for all copies of one promote.
#[derive(Debug, Clone, Default)]
pub(super) struct Links(Arc<AtomicU64>);

impl Links {
    /// Links the neighbours of `hook`, of its link's target, and of its directory to the same places
    /// around `copy`. Failures are ignored.
    pub(super) fn show(&self, hook: &Path, copy: &Path) {
        let (Some(from), Some(to)) = (hook.parent(), copy.parent()) else { return };
        self.link(from, to);
        if hook.is_symlink()
            && let Ok(target) = hook.canonicalize()
            && let Some(beside) = target.parent()
        {
            self.link(beside, to);
        }
        if let (Some(from), Some(to)) = (from.parent(), to.parent()) {
            self.link(from, to);
        }
    }

    /// Returns how many links exist at least. This does not wait for a disk.
    pub(super) fn made(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// Existing entries stay: copies, and earlier links.
    fn link(&self, from: &Path, to: &Path) {
        let Ok(entries) = fs::read_dir(from) else { return };
        for entry in entries.flatten().take(MOST) {
            let _alone = alone();
            if symlink(entry.path(), to.join(entry.file_name())).is_ok() {
                self.0.fetch_add(1, Ordering::Release);
            }
        }
    }
}

/// Keeps other threads from making links. A new link would make the removal of its directory fail.
pub(super) fn alone() -> MutexGuard<'static, ()> {
    static LINKING: Mutex<()> = Mutex::new(());
    LINKING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Limits the links for a large directory, because the run directory is in memory.
const MOST: usize = 256;
