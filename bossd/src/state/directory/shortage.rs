//! Foresees that the disk will refuse the next write. A node at rest writes nothing, so otherwise
//! only the next failover would show it. The result is a warning, and no vote depends on it: a
//! file system may have a quota that it does not report.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::errno::Errno;
use nix::sys::statvfs::{FsFlags, statvfs};

use super::{LOCK, STATE};

/// A part of the warning. Other members recognise it by this, so it must stay the same.
pub const HAS_TO_WRITE: &str = "and bossd has to write there when the boss changes";

/// The file with which a shortage is confirmed.
const PROBE: &str = "state.probe";

/// Why the file system of the state directory is likely to refuse a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortage {
    Removed,
    ReadOnly,
    Errors,
    Space,
    Inodes,
}

/// What a file system reports about itself.
#[derive(Debug, Clone, Copy)]
struct Usage {
    is_read_only: bool,
    bytes: Supply,
    inodes: Supply,
}

#[derive(Debug, Clone, Copy)]
struct Supply {
    /// Zero if the file system does not count them, as Btrfs does with inodes.
    total: u64,
    available: u64,
}

impl Shortage {
    /// Asks the file system of `directory`. Returns `None` also if it does not answer.
    pub(super) fn of(directory: &Path) -> Option<Self> {
        // After an error, ext4 and XFS refuse writes without being marked read-only. This writes nothing.
        let opened = OpenOptions::new().write(true).open(directory.join(LOCK));
        match opened.err().and_then(|error| error.raw_os_error()).map(Errno::from_raw) {
            Some(Errno::ENOENT) if !directory.exists() => return Some(Self::Removed),
            Some(Errno::EROFS) => return Some(Self::ReadOnly),
            Some(Errno::EIO) => return Some(Self::Errors),
            _ => {}
        }
        let found = statvfs(directory).ok()?;
        let bytes = |blocks| wide(blocks).saturating_mul(wide(found.fragment_size()));
        let usage = Usage {
            is_read_only: found.flags().contains(FsFlags::ST_RDONLY),
            bytes: Supply {
                total: bytes(found.blocks()),
                available: bytes(found.blocks_available()),
            },
            inodes: Supply { total: wide(found.files()), available: wide(found.files_available()) },
        };
        let size = fs::metadata(directory.join(STATE)).ok()?.len();
        // The numbers leave out a reserve, which this process may be allowed to use.
        usage.shortage(size).filter(|_| !takes_file(directory, size))
    }

    /// Returns the problem and its remedy.
    pub(super) fn describe(self, directory: &Path) -> String {
        let directory = directory.display();
        let (state, remedy) = match self {
            Self::Removed => {
                let remedy = "put it back, or restart bossd to begin with an empty one";
                return format!("{directory} was removed, {HAS_TO_WRITE}: {remedy}");
            }
            Self::ReadOnly => ("is read-only", "look at `dmesg`, and mount it for writing"),
            Self::Errors => ("reports errors", "look at `dmesg`, and repair it"),
            Self::Space => ("is full", "free some space"),
            Self::Inodes => ("has no free inode", "remove some files"),
        };
        format!("the disk of {directory} {state}, {HAS_TO_WRITE}: {remedy}")
    }
}

impl Usage {
    /// A write creates a new file of about `size` bytes before it removes the old one.
    fn shortage(self, size: u64) -> Option<Shortage> {
        let lacks = |supply: Supply, needed| supply.total > 0 && supply.available < needed;
        if self.is_read_only {
            Some(Shortage::ReadOnly)
        } else if lacks(self.bytes, size) {
            Some(Shortage::Space)
        } else {
            lacks(self.inodes, 1).then_some(Shortage::Inodes)
        }
    }
}

/// Returns whether a file of this size can be written to the directory.
fn takes_file(directory: &Path, size: u64) -> bool {
    let path = directory.join(PROBE);
    let mut options = OpenOptions::new();
    let file = options.create(true).truncate(true).write(true).mode(0o600).open(&path);
    let written = file.and_then(|mut file| {
        io::copy(&mut io::repeat(b'\n').take(size), &mut file)?;
        file.sync_all()
    });
    let _ = fs::remove_file(path);
    written.is_ok()
}

/// The width of these numbers depends on the platform.
fn wide(number: impl Into<u64>) -> u64 {
    number.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trial_leaves_no_file() {
        let directory = tempfile::tempdir().expect("a directory");
        assert!(takes_file(directory.path(), 5_000));
        assert_eq!(fs::read_dir(directory.path()).expect("ours").count(), 0);
        assert!(!takes_file(&directory.path().join("missing"), 5_000));
    }

    #[test]
    fn a_write_needs_room_for_one_more_state_and_what_is_not_counted_is_not_missing() {
        let supply = |total, available| Supply { total, available };
        let fine = Usage { is_read_only: false, bytes: supply(9000, 500), inodes: supply(9, 1) };
        assert_eq!(fine.shortage(500), None);
        assert_eq!(fine.shortage(501), Some(Shortage::Space));
        assert_eq!(Usage { inodes: supply(9, 0), ..fine }.shortage(500), Some(Shortage::Inodes));
        assert_eq!(Usage { is_read_only: true, ..fine }.shortage(501), Some(Shortage::ReadOnly));
        assert_eq!(Usage { bytes: supply(0, 0), inodes: supply(0, 0), ..fine }.shortage(500), None);
    }
}
