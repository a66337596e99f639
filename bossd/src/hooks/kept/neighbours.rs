//! Links files next to the copy of a hook. Scripts read other files next to them, or one directory
//! up, by the path that they were called with.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, DirEntry};
use std::io;
use std::iter;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The links around the copies of one promote.
#[derive(Debug, Clone, Default)]
pub(super) struct Links {
    /// How many were added or removed.
    changes: Arc<AtomicU32>,
    temporary: Arc<Mutex<BTreeSet<PathBuf>>>,
}

impl Links {
    /// Returns the links that go with their files. The others stay, because a hook may write through them.
    /// Do not wait for a disk with this lock.
    pub(super) fn temporary(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.temporary.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes those of these links that are temporary and have no file. Returns whether any has gone.
    pub(super) fn remove_stale(&self, links: impl IntoIterator<Item = PathBuf>) -> bool {
        let mut has_removed = false;
        for link in links {
            let is_temporary = self.temporary().contains(&link);
            if is_temporary && self.remove_if_stale(&link) {
                self.temporary().remove(&link);
                has_removed = true;
            }
        }
        has_removed
    }

    /// Returns the count. A link that is being made may be missing in it, except for a thread that
    /// is [`alone`].
    pub(super) fn count(&self) -> u32 {
        self.changes.load(Ordering::Acquire)
    }

    /// Links the neighbours of `hook`, of its link's target, and of its directory to the same places
    /// around `copy`. Existing entries stay: copies, and earlier links. Failures are ignored.
    pub(super) fn show(&self, hook: &Path, copy: &Path) {
        for (from, to) in places(hook, copy) {
            self.show_directory(&from, to, |_| true);
        }
    }

    /// Returns whether the link is gone. A file that a copy has written in its place stays for the comparison.
    fn remove_if_stale(&self, link: &Path) -> bool {
        let Ok(file) = fs::read_link(link) else { return true };
        if !file.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            return false;
        }
        let _alone = alone();
        // The disk of the file may have taken long.
        let is_removed = link.is_symlink() && fs::remove_file(link).is_ok();
        self.changes.fetch_add(is_removed.into(), Ordering::Release);
        is_removed
    }

    /// Links some entries of one of the [`places`]. Returns the new links.
    pub(super) fn show_directory(
        &self,
        from: &Path,
        to: &Path,
        is_wanted: fn(&DirEntry) -> bool,
    ) -> Vec<PathBuf> {
        let mut made = Vec::new();
        for entry in entries(from).take(MOST).filter(is_wanted) {
            let link = to.join(entry.file_name());
            if link.symlink_metadata().is_ok() {
                continue;
            }
            let _alone = alone();
            if symlink(entry.path(), &link).is_ok() {
                self.changes.fetch_add(1, Ordering::Release);
                made.push(link);
            }
        }
        made
    }
}

/// Returns whether `copy` has other files around it than `hook`: a link is missing, or a file was
/// written in place of one. `copies` are all copies of the promote. If the disk fails, the
/// error names the first directory that cannot be read.
pub(super) fn differ(hook: &Path, copy: &Path, copies: &[PathBuf]) -> io::Result<bool> {
    let is_written =
        |path: PathBuf| !path.is_symlink() && !copies.iter().any(|copy| copy.starts_with(&path));
    let mut found = Ok(false);
    for (from, to) in places(hook, copy) {
        let is_missing = |name: &OsString| to.join(name).symlink_metadata().is_err();
        match names(&from) {
            Ok(around) if around.iter().any(is_missing) => return Ok(true),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let named = io::Error::new(error.kind(), format!("{}: {error}", from.display()));
                found = found.and(Err(named));
            }
            _ => {}
        }
        if entries(to).any(|entry| is_written(entry.path())) {
            return Ok(true);
        }
    }
    found
}

/// Keeps other threads from making links. A new link would make the removal of its directory fail.
pub(super) fn alone() -> MutexGuard<'static, ()> {
    static LINKING: Mutex<()> = Mutex::new(());
    LINKING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns each directory around `hook`, with the one around `copy` that stands for it. The target of a
/// link is resolved only after the others, because its disk may not answer.
pub(super) fn places<'c>(hook: &Path, copy: &'c Path) -> impl Iterator<Item = (PathBuf, &'c Path)> {
    let own = hook.ancestors().map(Path::to_owned).zip(copy.ancestors()).skip(1).take(2);
    let of_target = iter::once_with(|| {
        let target = hook.is_symlink().then(|| hook.canonicalize())?.ok()?;
        Some((target.parent()?.to_owned(), copy.parent()?))
    });
    own.chain(of_target.flatten())
}

/// Returns the links around `copy` whose files are gone. This follows no link, because some lead to the
/// disks of other hooks.
pub(super) fn stale_links(hook: &Path, copy: &Path) -> Vec<PathBuf> {
    let mut stale = Vec::new();
    for (from, to) in places(hook, copy) {
        let Ok(around) = names(&from) else { continue };
        let gone = entries(to).map(|entry| entry.file_name()).filter(|name| !around.contains(name));
        let is_ours = |name: &OsString| to.join(name).read_link().ok() == Some(from.join(name));
        stale.extend(gone.filter(is_ours).map(|name| to.join(name)));
    }
    stale
}

fn names(directory: &Path) -> io::Result<BTreeSet<OsString>> {
    fs::read_dir(directory)?.map(|entry| Ok(entry?.file_name())).collect()
}

fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

/// Limits the links for a large directory, because the run directory is in memory.
const MOST: usize = 256;
