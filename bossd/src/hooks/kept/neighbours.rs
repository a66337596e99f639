//! Links files next to the copy of a hook. Scripts read other files next to them, or one directory
//! up, by the path that they were called with.

use std::fs::{self, DirEntry};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Links the neighbours of `hook`, of its link's target, and of its directory to the same places
/// around `copy`. Existing entries stay: copies, and earlier links. Failures are ignored.
pub(super) fn show(hook: &Path, copy: &Path) {
    for (from, to) in places(hook, copy) {
        for entry in entries(&from).take(MOST) {
            let _alone = alone();
            let _ = symlink(entry.path(), to.join(entry.file_name()));
        }
    }
}

/// Returns whether `copy` has other files around it than `hook`: a link is missing, or a file was
/// written in place of one. `copies` are all copies of the promote.
pub(super) fn differ(hook: &Path, copy: &Path, copies: &[PathBuf]) -> bool {
    let is_missing = |path: PathBuf| path.symlink_metadata().is_err();
    let is_written =
        |path: PathBuf| !path.is_symlink() && !copies.iter().any(|copy| copy.starts_with(&path));
    places(hook, copy).iter().any(|(from, to)| {
        entries(from).any(|entry| is_missing(to.join(entry.file_name())))
            || entries(to).any(|entry| is_written(entry.path()))
    })
}

/// Keeps other threads from making links. A new link would make the removal of its directory fail.
pub(super) fn alone() -> MutexGuard<'static, ()> {
    static LINKING: Mutex<()> = Mutex::new(());
    LINKING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns each directory around `hook`, with the one around `copy` that stands for it.
fn places<'c>(hook: &Path, copy: &'c Path) -> Vec<(PathBuf, &'c Path)> {
    let (Some(from), Some(to)) = (hook.parent(), copy.parent()) else { return Vec::new() };
    let mut places = vec![(from.to_owned(), to)];
    if hook.is_symlink()
        && let Ok(target) = hook.canonicalize()
        && let Some(beside) = target.parent()
    {
        places.push((beside.to_owned(), to));
    }
    if let (Some(from), Some(to)) = (from.parent(), to.parent()) {
        places.push((from.to_owned(), to));
    }
    places
}

fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

/// Limits the links for a large directory, because the run directory is in memory.
const MOST: usize = 256;
