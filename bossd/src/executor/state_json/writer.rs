//! Writes state.json beside the executor's loop, which waits for a disk only at a transition.
//! Posted texts are written by a thread, and only the newest. A settled text is on disk when the
//! call returns, and no text that was posted earlier replaces it.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use tracing::warn;

use super::{remove, temporary};
use crate::journal;

#[derive(Debug)]
pub(super) struct Writer {
    shared: Arc<WriterState>,
}

#[derive(Debug)]
struct WriterState {
    slot: Mutex<Slot>,
    wake: Condvar,
    file: Mutex<File>,
    /// There was no room for a new file beside the old one.
    is_full: AtomicBool,
}

/// The newest text that waits to be written.
#[derive(Debug, Default)]
struct Slot {
    text: Option<Vec<u8>>,
    /// Counts the posted and settled texts.
    number: u64,
    closed: bool,
}

#[derive(Debug)]
struct File {
    path: PathBuf,
    /// The number of the text that was written last.
    number: u64,
    /// The failure to write was already logged.
    failing: bool,
    is_full: bool,
}

impl Writer {
    pub(super) fn start(path: PathBuf) -> io::Result<Self> {
        let file = Mutex::new(File { path, number: 0, failing: false, is_full: false });
        let (slot, wake) = (Mutex::new(Slot::default()), Condvar::new());
        let shared = Arc::new(WriterState { slot, wake, file, is_full: AtomicBool::new(false) });
        let threads = shared.clone();
        thread::Builder::new().name("state.json".to_owned()).spawn(move || threads.write_all())?;
        Ok(Self { shared })
    }

    /// Returns whether the directory has no room. Readers may find no file at times.
    pub(super) fn is_full(&self) -> bool {
        self.shared.is_full.load(Ordering::Relaxed)
    }

    /// Writes the text soon, unless a newer one comes first.
    pub(super) fn post(&self, text: Vec<u8>) {
        let mut slot = lock(&self.shared.slot);
        slot.number += 1;
        slot.text = Some(text);
        // Otherwise the thread would wake up only to wait for the lock.
        drop(slot);
        self.shared.wake.notify_one();
    }

    /// Returns a text for the caller to write on a thread. No text that was posted earlier replaces
    /// it.
    pub(super) fn settling(&self, text: Vec<u8>) -> Settling {
        let mut slot = lock(&self.shared.slot);
        slot.number += 1;
        slot.text = None;
        Settling { shared: self.shared.clone(), number: slot.number, text }
    }
}

/// A text that must be on disk before the next step.
#[derive(Debug)]
pub(super) struct Settling {
    shared: Arc<WriterState>,
    number: u64,
    text: Vec<u8>,
}

impl Settling {
    /// Writes the text. If that fails, the file is removed. An error means that an older text may
    /// still be there.
    pub(super) fn write(self) -> io::Result<()> {
        self.shared.write(self.number, &self.text)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        lock(&self.shared.slot).closed = true;
        self.shared.wake.notify_one();
    }
}

impl WriterState {
    /// Runs on the thread.
    fn write_all(&self) {
        loop {
            let mut slot = lock(&self.slot);
            while slot.text.is_none() && !slot.closed {
                slot = self.wake.wait(slot).unwrap_or_else(PoisonError::into_inner);
            }
            let Some(text) = slot.text.take() else { return };
            let number = slot.number;
            drop(slot);
            // A failure was logged, and the old text expires.
            drop(self.write(number, &text));
        }
    }

    fn write(&self, number: u64, text: &[u8]) -> io::Result<()> {
        let mut file = lock(&self.file);
        let written = file.write(number, text);
        self.is_full.store(file.is_full, Ordering::Relaxed);
        written
    }
}

impl File {
    /// Replaces the file. If that fails, removes it, so that no old content remains. In a full
    /// directory this makes room for the new file.
    fn write(&mut self, number: u64, text: &[u8]) -> io::Result<()> {
        if number < self.number {
            return Ok(());
        }
        self.number = number;
        let replaced = self.replace(text);
        self.is_full =
            replaced.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::StorageFull);
        let replaced = replaced.or_else(|error| {
            remove(&self.path)?;
            self.replace(text).map_err(|_| error)
        });
        match replaced {
            Ok(()) => {
                self.failing = false;
                Ok(())
            }
            Err(error) => {
                if !std::mem::replace(&mut self.failing, true) {
                    warn!(
                        message_id = journal::NO_STATE_JSON,
                        "{}: {error}: scripts that read it see no boss",
                        self.path.display()
                    );
                }
                remove(&self.path)
            }
        }
    }

    /// Replaces the file atomically by a rename. Without fsync, because its content is invalid
    /// after a reboot.
    fn replace(&self, text: &[u8]) -> io::Result<()> {
        let new = temporary(&self.path);
        let mut file = OpenOptions::new().create(true).truncate(true).write(true).open(&new)?;
        // Every user of the host may read it, whatever the umask is.
        file.set_permissions(Permissions::from_mode(0o644))?;
        file.write_all(text)?;
        fs::rename(&new, &self.path)
    }
}

/// A panic in a thread ends the process, but the data behind the mutex is still consistent.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_settled_document_is_not_replaced_by_an_earlier_one() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("state.json");
        let writer = Writer::start(path.clone()).expect("a thread");
        for round in 0..200 {
            for _ in 0..3 {
                writer.post(b"posted".to_vec());
            }
            writer.settling(format!("{round}").into_bytes()).write().expect("written");
            let read = fs::read_to_string(&path).expect("there");
            assert_eq!(read, round.to_string());
        }
        drop(writer.shared.file.lock().expect("no panic"));
        assert_eq!(fs::read_to_string(&path).expect("there"), "199");
    }

    #[test]
    fn a_file_that_cannot_be_replaced_is_removed() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("state.json");
        let writer = Writer::start(path.clone()).expect("a thread");
        writer.settling(b"MASTER".to_vec()).write().expect("written");
        // Blocks the creation of the temporary file.
        fs::create_dir(temporary(&path)).expect("a directory");
        writer.settling(b"BACKUP".to_vec()).write().expect("nothing is said any more");
        assert!(!path.exists());
        fs::remove_dir(temporary(&path)).expect("ours");
        fs::create_dir(&path).expect("a directory that cannot be removed as a file");
        fs::create_dir(temporary(&path)).expect("a directory");
        writer.settling(b"BACKUP".to_vec()).write().expect_err("something may stand there");
    }
}
