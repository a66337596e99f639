//! Remembers which directory the path of the state directory named when it was locked. A disk can
//! be mounted there later (nofail, `_netdev`, by hand). It then holds the real promises of this
//! node, which must be neither overwritten nor ignored.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::LOCK;

/// A state directory in use, with its path and identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatePlace {
    path: PathBuf,
    pub(super) directory: (u64, u64),
}

impl StatePlace {
    /// The place of the directory that holds the locked file.
    pub(super) fn of(path: &Path, lock: &File) -> io::Result<Self> {
        let directory = identity(&fs::metadata(path)?);
        if identity(&fs::metadata(path.join(LOCK))?) != identity(&lock.metadata()?) {
            return Err(io::Error::other("the directory was just replaced"));
        }
        Ok(Self { path: path.to_owned(), directory })
    }

    /// Returns an error if the path leads to another directory.
    pub fn check(&self) -> io::Result<()> {
        self.replaced().map_or(Ok(()), |why| Err(io::Error::other(why)))
    }

    /// Returns why the path leads to another directory than the one in use. Returns `None` if it is
    /// the same or if the path leads nowhere, which the check for a shortage reports.
    pub(super) fn replaced(&self) -> Option<String> {
        let seen = identity(&fs::metadata(&self.path).ok()?);
        let path = self.path.display();
        match seen {
            seen if seen == self.directory => None,
            (device, _) if device == self.directory.0 => {
                Some(format!("{path}: the directory was replaced while bossd was running"))
            }
            _ => Some(format!("{path}: a disk was mounted over it while bossd was running")),
        }
    }
}

/// The device and inode number.
fn identity(meta: &fs::Metadata) -> (u64, u64) {
    (meta.dev(), meta.ino())
}
