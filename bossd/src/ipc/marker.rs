//! The marker in the run directory (X5): "acting" before the first effect of a promote, "idle"
//! after the last effect has ended. It survives both processes and is never deleted, so the next
//! start knows whether effects may remain.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use election::{Epoch, Marker, Permit, Span};
use serde::{Deserialize, Serialize};

use crate::proc_stat::boot_id;

/// The marker file of one instance.
#[derive(Debug, Clone)]
pub struct MarkerFile {
    path: PathBuf,
    boot_id: String,
}

/// The marker for a process that cannot open files later.
#[derive(Debug, Clone)]
pub struct OpenMarker {
    /// `None` if it could not be opened.
    file: Option<Arc<File>>,
    path: PathBuf,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "lowercase")]
enum MarkerDoc {
    Acting { epoch: u64, until_boot_ns: u64, until_raw_ns: u64, fence_ns: u64, boot_id: String },
    Idle { epoch: u64, boot_id: String },
}

impl MarkerFile {
    /// The file `acting` in the run directory.
    pub fn new(run_directory: &Path) -> Self {
        // Without /proc the boot id is empty, and the marker still works.
        Self { path: run_directory.join("acting"), boot_id: boot_id() }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads what the previous run left. A marker from an earlier boot counts too, because effects
    /// of hooks may have survived the reboot.
    pub fn read(&self) -> Marker {
        match fs::read(&self.path) {
            Ok(bytes) => parse(&bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Marker::Missing,
            Err(_) => Marker::Unreadable,
        }
    }

    /// Opens the file, which must exist. All later records can be read from it, because they are
    /// written in place.
    pub fn open(&self) -> OpenMarker {
        let file = File::open(&self.path).ok().map(Arc::new);
        OpenMarker { file, path: self.path.clone() }
    }

    /// Returns whether effects may remain that started since the host booted. An unreadable marker
    /// counts, because a boot empties the run directory.
    pub fn acted_since_boot(&self) -> bool {
        let Ok(bytes) = fs::read(&self.path) else { return false };
        match serde_json::from_slice(&bytes) {
            Ok(MarkerDoc::Acting { boot_id, .. }) => boot_id == self.boot_id,
            Ok(MarkerDoc::Idle { .. }) => false,
            Err(_) => true,
        }
    }

    /// Records that effects of this permit may exist.
    pub fn write_acting(&self, permit: Permit) -> io::Result<()> {
        self.write_acting_in(permit, &self.boot_id)
    }

    /// Records the same about effects that are older than this boot.
    pub fn write_acting_before(&self, permit: Permit) -> io::Result<()> {
        self.write_acting_in(permit, "earlier")
    }

    fn write_acting_in(&self, permit: Permit, boot_id: &str) -> io::Result<()> {
        self.write(&MarkerDoc::Acting {
            epoch: permit.epoch.0,
            until_boot_ns: permit.until.boot,
            until_raw_ns: permit.until.raw,
            fence_ns: permit.fence.as_nanos(),
            boot_id: boot_id.to_owned(),
        })
    }

    /// Records that no effects of this or an earlier epoch remain.
    pub fn write_idle(&self, epoch: Epoch) -> io::Result<()> {
        self.write(&MarkerDoc::Idle { epoch: epoch.0, boot_id: self.boot_id.clone() })
    }

    /// Creates the file with room for any record, so that "idle" can be recorded even if the run
    /// directory is full later.
    pub fn reserve(&self, last: Epoch) -> io::Result<()> {
        if self.path.exists() {
            return Ok(());
        }
        self.write_idle(last)?;
        match self.path.parent() {
            Some(directory) => File::open(directory)?.sync_all(),
            None => Ok(()),
        }
    }

    /// Lets the elector open the file. It may run as another user, whatever umask this process has.
    pub fn share(&self) -> io::Result<()> {
        fs::set_permissions(&self.path, Permissions::from_mode(0o644))
    }

    /// Writes durably, because the marker must survive the death of every process. (A reboot
    /// empties the run directory and ends the effects.) The file is overwritten in place with one
    /// call, which needs no free space. If a power loss tears the record, it is unreadable and
    /// counts as "acting".
    fn write(&self, content: &MarkerDoc) -> io::Result<()> {
        let mut text = serde_json::to_vec(content)?;
        text.resize(text.len().max(LENGTH), b' ');
        text.push(b'\n');
        let mut options = OpenOptions::new();
        let mut file = options.create(true).truncate(false).write(true).open(&self.path)?;
        file.write_all(&text)?;
        file.sync_all()
    }
}

impl OpenMarker {
    /// Reads what the file says now. It is unreadable if it is no longer the file at this path,
    /// because then it may be out of date.
    pub fn read(&self) -> Marker {
        self.bytes().map_or(Marker::Unreadable, |bytes| parse(&bytes))
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        let mut file = self.file.as_deref()?;
        let mut bytes = Vec::new();
        file.rewind().and_then(|()| file.read_to_end(&mut bytes)).ok()?;
        // This opens nothing, so that a sandboxed process can do it.
        let (open, present) = (file.metadata().ok()?, fs::metadata(&self.path).ok()?);
        ((open.dev(), open.ino()) == (present.dev(), present.ino())).then_some(bytes)
    }
}

fn parse(bytes: &[u8]) -> Marker {
    match serde_json::from_slice(bytes) {
        Ok(MarkerDoc::Acting { epoch, fence_ns, .. }) => {
            Marker::Acting { epoch: Epoch(epoch), fence: Span::from_nanos(fence_ns) }
        }
        Ok(MarkerDoc::Idle { epoch, .. }) => Marker::Idle { epoch: Epoch(epoch) },
        Err(_) => Marker::Unreadable,
    }
}

/// Longer than any record, and shorter than a page.
const LENGTH: usize = 511;

#[cfg(test)]
mod tests {
    use election::Moment;

    use super::*;

    #[test]
    fn an_open_marker_shows_later_records_until_the_file_is_replaced() {
        let directory = tempfile::tempdir().expect("a directory");
        let marker = MarkerFile::new(directory.path());
        assert_eq!(marker.open().read(), Marker::Unreadable, "the marker does not exist");
        marker.reserve(Epoch(3)).expect("writable");
        let open = marker.open();
        assert_eq!(open.read(), Marker::Idle { epoch: Epoch(3) });
        let fence = Span::from_millis(800);
        let permit = Permit { epoch: Epoch(7), until: Moment::default(), fence };
        marker.write_acting(permit).expect("writable");
        assert_eq!(open.read(), Marker::Acting { epoch: Epoch(7), fence });
        marker.write_idle(Epoch(7)).expect("writable");
        assert_eq!(open.read(), Marker::Idle { epoch: Epoch(7) });
        fs::remove_file(marker.path()).expect("ours");
        marker.write_acting(permit).expect("writable");
        assert_eq!(open.read(), Marker::Unreadable, "the old file says idle");
    }

    #[test]
    fn a_marker_comes_back_as_it_was_written_and_garbage_is_unreadable() {
        let directory = tempfile::tempdir().expect("a directory");
        let marker = MarkerFile::new(directory.path());
        assert_eq!(marker.read(), Marker::Missing);
        let fence = Span::from_millis(800);
        let permit = Permit { epoch: Epoch(7), until: Moment::default(), fence };
        marker.write_acting(permit).expect("writable");
        assert_eq!(marker.read(), Marker::Acting { epoch: Epoch(7), fence });
        assert!(marker.acted_since_boot());
        let later = MarkerFile { path: marker.path.clone(), boot_id: "another".to_owned() };
        assert!(!later.acted_since_boot());
        marker.write_acting_before(permit).expect("writable");
        assert_eq!(marker.read(), Marker::Acting { epoch: Epoch(7), fence });
        assert!(!marker.acted_since_boot());
        marker.write_idle(Epoch(7)).expect("writable");
        assert!(!marker.acted_since_boot());
        assert_eq!(marker.read(), Marker::Idle { epoch: Epoch(7) });
        for garbage in ["", "{", "{\"state\":\"boss\"}", "acting"] {
            fs::write(marker.path(), garbage).expect("writable");
            assert_eq!(marker.read(), Marker::Unreadable, "{garbage:?}");
        }
    }
}
