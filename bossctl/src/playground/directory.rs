//! The temporary directory of a cluster. Its name has a fixed prefix, and its owner holds a lock on
//! it. On drop, all processes in it are killed and the directory is removed. If the owner crashes,
//! the lock is released, and the next playground removes the directory.

use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use control::trust::opening;
use nix::unistd::{geteuid, mkdtemp};

use super::{PlaygroundError, processes};

/// A temporary directory and its lock.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    // Only held, never read. The system releases the lock when the process ends.
    _lock: File,
}

impl Directory {
    /// Creates a directory in the default location for temporary files.
    pub fn create() -> Result<Self, PlaygroundError> {
        Self::create_in(&temporary_files())
    }

    fn create_in(parent: &Path) -> Result<Self, PlaygroundError> {
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source: io::Error| PlaygroundError::Directory { path, source }
        };
        if parent.as_os_str().len() > LONGEST_PARENT {
            return Err(PlaygroundError::LongPath { path: parent.to_owned() });
        }
        let path = mkdtemp(&parent.join(format!("{PATTERN}XXXXXX")))
            .map_err(io::Error::from)
            .map_err(failed(parent))?;
        // Lock the file before it gets its final name, so that no other process can see it
        // unlocked.
        let early = path.join("lock.new");
        let lock = File::create_new(&early).map_err(failed(&early))?;
        lock.lock().map_err(failed(&early))?;
        fs::rename(&early, path.join(LOCK)).map_err(failed(&path))?;
        Ok(Self { path, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

/// Returns the full path of the place for temporary files, because each node has another working directory.
fn temporary_files() -> PathBuf {
    // An empty `TMPDIR` has no full path.
    std::path::absolute(std::env::temp_dir()).unwrap_or_else(|_| "/tmp".into())
}

/// Returns an error if bossd would not trust hooks in a new directory.
pub(super) fn check_trust() -> Result<(), PlaygroundError> {
    let Ok(place) = temporary_files().canonicalize() else { return Ok(()) };
    let is_open = |path: &&Path| path.metadata().is_ok_and(|meta| opening(&meta).is_some());
    let open = place.ancestors().find(is_open);
    open.map_or(Ok(()), |path| Err(PlaygroundError::Untrusted { path: path.to_owned() }))
}

/// Kills all processes of a playground's directory, and removes the directory.
pub(super) fn remove(path: &Path) {
    processes::kill(path);
    // If this fails, the next playground removes the directory.
    drop(fs::remove_dir_all(path));
}

/// Removes the directories that crashed playgrounds of this user have left, with their processes.
/// Returns the removed directories.
pub fn remove_leftovers() -> Vec<PathBuf> {
    remove_leftovers_in(&temporary_files())
}

fn remove_leftovers_in(parent: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(parent) else { return Vec::new() };
    entries
        .flatten()
        .filter(|entry| entry.file_name().as_bytes().starts_with(PATTERN.as_bytes()))
        .map(|entry| entry.path())
        .filter(|path| remove_if_left(path))
        .collect()
}

/// Removes the directory if it belongs to this user and its owner has ended.
fn remove_if_left(path: &Path) -> bool {
    // Ignore symbolic links, and directories of other users with the same prefix.
    let ours = |meta: &fs::Metadata| meta.is_dir() && meta.uid() == geteuid().as_raw();
    let Some(meta) = path.symlink_metadata().ok().filter(ours) else { return false };
    let free = if let Ok(lock) = File::open(path.join(LOCK)) {
        lock.try_lock().is_ok()
    } else {
        let changed = meta.modified().ok();
        let age = changed.and_then(|at| SystemTime::now().duration_since(at).ok());
        age.is_some_and(|age| age > UNLOCKED_GRACE)
    };
    if free {
        processes::kill(path);
    }
    free && fs::remove_dir_all(path).is_ok()
}

/// The prefix of the names of these directories.
pub const PATTERN: &str = "boss-playground-";
const LOCK: &str = "lock";
/// The path of a socket is limited to 107 bytes, which must include
/// `boss-playground-123456/epsilon/run/control.sock`.
const LONGEST_PARENT: usize = 55;
/// A directory without a lock is either being created, or its creator has crashed.
const UNLOCKED_GRACE: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_living_owner_keeps_its_directory_and_a_dropped_one_removes_it() {
        let parent = tempfile::tempdir().expect("a directory");
        let mine = Directory::create_in(parent.path()).expect("made");
        assert_eq!(remove_leftovers_in(parent.path()), Vec::<PathBuf>::new());
        let path = mine.path().to_owned();
        assert!(path.join(LOCK).exists());
        drop(mine);
        assert!(!path.exists());
    }

    #[test]
    fn only_directories_of_crashed_playgrounds_are_removed() {
        let parent = tempfile::tempdir().expect("a directory");
        let left = parent.path().join(format!("{PATTERN}abc123"));
        let fresh = parent.path().join(format!("{PATTERN}fresh1"));
        let other = parent.path().join("something-else");
        for dir in [&left, &fresh, &other] {
            fs::create_dir(dir).expect("made");
        }
        fs::write(left.join(LOCK), "").expect("written");
        assert_eq!(remove_leftovers_in(parent.path()), vec![left]);
        assert!(fresh.exists() && other.exists());
    }

    #[test]
    fn a_parent_that_leaves_no_room_for_a_socket_is_refused() {
        let long = PathBuf::from(format!("/{}", "x".repeat(LONGEST_PARENT)));
        assert!(matches!(Directory::create_in(&long), Err(PlaygroundError::LongPath { .. })));
    }
}
