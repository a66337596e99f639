//! Keeps all code in memory while it may be needed in a hurry: a demote must not wait for the disk with
//! the program. All processes of a node run the same file, so the lock of one serves them all. The
//! executor and the elector each take one, because the node demotes when either of them dies.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use election::{Moment, Span};
use nix::errno::Errno;
use tracing::warn;

use super::{IS_LOCKED, LAYOUT, Layout, NEEDS_ALL};
use crate::job_thread::JobThread;
use crate::journal;

/// The lock of one process. No method waits for a disk.
#[derive(Debug, Default)]
pub(crate) struct WholeProgram {
    is_needed: bool,
    /// When the lock is renewed.
    again: Moment,
    /// A node that has always followed needs none.
    reader: Option<Reader>,
}

/// Why a demote might have to read the program from a disk.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotInMemory {
    #[error("the disk that holds the program bossd does not answer")]
    Slow,
    /// The kernel reports an error of the disk as a lack of memory.
    #[error(
        "the program bossd cannot be read and locked in memory ({0}). Check the disk that holds it, \
         and the free memory"
    )]
    Refused(Errno),
    #[error("no thread can be started to lock the program bossd in memory ({0})")]
    NoThread(io::Error),
}

/// The thread that reads the program from the disk, and what it has reached.
#[derive(Debug)]
struct Reader {
    thread: JobThread,
    layout: &'static Layout,
    is_whole: Arc<AtomicBool>,
    is_renewing: Arc<AtomicBool>,
}

impl WholeProgram {
    /// Begins to lock all code, or to unlock what is seldom used, if `is_needed` has changed.
    pub(crate) fn set_needed(&mut self, now: Moment, is_needed: bool) {
        if std::mem::replace(&mut self.is_needed, is_needed) == is_needed {
            return self.renew_if_due(now);
        }
        self.again = now.plus(BETWEEN_RENEWALS);
        NEEDS_ALL.store(is_needed, Ordering::Relaxed);
        match self.reader() {
            Ok(Some(reader)) if is_needed => {
                reader.lock(|result| result.unwrap_or_else(|why| cannot_lock(&why)));
            }
            Ok(Some(reader)) => reader.unlock(),
            Err(why) if is_needed => cannot_lock(&why),
            Ok(None) | Err(_) => {}
        }
    }

    /// The kernel can unmap locked pages of a file, for example when it splits a large one. It may then
    /// drop them from its cache, unless they are mapped again.
    fn renew_if_due(&mut self, now: Moment) {
        if !self.is_needed || !self.again.over_when_either(now) {
            return;
        }
        self.again = now.plus(BETWEEN_RENEWALS);
        if let Some(reader) = &self.reader {
            reader.renew();
        }
    }

    /// Locks all code, also if that has failed before. Returns a wait for another thread, which tells
    /// whether that was done within `patience`.
    pub(crate) fn require(
        &mut self,
        patience: Duration,
    ) -> impl FnOnce() -> Result<(), NotInMemory> + Send + 'static {
        self.is_needed = true;
        NEEDS_ALL.store(true, Ordering::Relaxed);
        let (done, result) = mpsc::channel();
        // Nobody waits for a result that is late.
        let tell = move |result| drop(done.send(result));
        match self.reader() {
            Ok(Some(reader)) => reader.lock(tell),
            other => tell(other.map(drop)),
        }
        move || result.recv_timeout(patience).unwrap_or(Err(NotInMemory::Slow))
    }

    /// Returns `None` if this process locks no memory, or every page that it has used.
    fn reader(&mut self) -> Result<Option<&Reader>, NotInMemory> {
        if self.reader.is_none()
            && let Some(layout) = LAYOUT.get().filter(|_| IS_LOCKED.load(Ordering::Relaxed))
        {
            self.reader = Some(Reader::start(layout).map_err(NotInMemory::NoThread)?);
        }
        Ok(self.reader.as_ref())
    }
}

impl Reader {
    fn start(layout: &'static Layout) -> io::Result<Self> {
        let (is_whole, is_renewing) = (Arc::default(), Arc::default());
        Ok(Self { thread: JobThread::start("program")?, layout, is_whole, is_renewing })
    }

    fn lock(&self, tell: impl FnOnce(Result<(), NotInMemory>) + Send + 'static) {
        let (layout, is_whole) = (self.layout, Arc::clone(&self.is_whole));
        self.thread.run(move || {
            let result = if is_whole.load(Ordering::Relaxed) { Ok(()) } else { layout.lock_all() };
            is_whole.store(result.is_ok(), Ordering::Relaxed);
            tell(result.map_err(NotInMemory::Refused));
        });
    }

    /// Locks all code again, unless an earlier renewal still waits for the disk. Only the first of
    /// several failures is logged.
    fn renew(&self) {
        if self.is_renewing.swap(true, Ordering::Relaxed) {
            return;
        }
        let (layout, is_whole) = (self.layout, Arc::clone(&self.is_whole));
        let is_renewing = Arc::clone(&self.is_renewing);
        self.thread.run(move || {
            let result = layout.lock_all();
            if let (true, Err(errno)) = (is_whole.swap(result.is_ok(), Ordering::Relaxed), result) {
                cannot_lock(&NotInMemory::Refused(errno));
            }
            is_renewing.store(false, Ordering::Relaxed);
        });
    }

    fn unlock(&self) {
        let (layout, is_whole) = (self.layout, Arc::clone(&self.is_whole));
        self.thread.run(move || {
            is_whole.store(false, Ordering::Relaxed);
            layout.unlock_seldom();
        });
    }
}

/// For this time, an unmapped page stays in the cache only if memory is not short.
const BETWEEN_RENEWALS: Span = Span::from_secs(5);

fn cannot_lock(why: &NotInMemory) {
    warn!(message_id = journal::SYSTEM_REFUSES, "a demote may have to wait for a disk: {why}");
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::path::Path;

    use super::*;

    const LONG: Duration = Duration::from_secs(20);
    const SIZE: u64 = 8_192;

    /// Returns a lock for a program in this file.
    fn program_in(file: &File) -> WholeProgram {
        file.set_len(SIZE).expect("our own file");
        let layout = Box::leak(Box::new(Layout::of_file(file)));
        let reader = Some(Reader::start(layout).expect("a thread"));
        WholeProgram { reader, ..WholeProgram::default() }
    }

    #[test]
    fn the_wait_ends_when_the_program_is_read_or_its_disk_is_too_slow() {
        assert!(WholeProgram::default().require(LONG)().is_ok(), "nothing is locked");
        let mut program = program_in(&tempfile::tempfile().expect("a file"));
        let (answer, disk) = mpsc::channel::<()>();
        program.reader.as_ref().expect("given").thread.run(move || assert!(disk.recv().is_err()));
        assert!(matches!(program.require(Duration::from_millis(5))(), Err(NotInMemory::Slow)));
        drop(answer);
        assert!(program.require(LONG)().is_ok());
    }

    /// The kernel treats a page after the end of its file like one that the disk cannot read.
    #[test]
    fn a_program_that_cannot_be_read_is_refused_and_tried_again() {
        let file = tempfile::tempfile().expect("a file");
        let mut program = program_in(&file);
        for _ in 0..2 {
            file.set_len(SIZE / 2).expect("our own file");
            program.set_needed(Moment::default(), true);
            assert!(matches!(program.require(LONG)(), Err(NotInMemory::Refused(_))));
            file.set_len(SIZE).expect("our own file");
            assert!(program.require(LONG)().is_ok());
            program.set_needed(Moment::default(), false);
        }
    }

    #[test]
    fn locked_pages_that_the_kernel_has_unmapped_are_mapped_again() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut program = program_in(file.as_file());
        let mapped_after = |program: &mut WholeProgram, seconds| {
            program.set_needed(Moment::default().plus(Span::from_secs(seconds)), true);
            let (done, is_done) = mpsc::channel::<()>();
            program.reader.as_ref().expect("given").thread.run(move || drop(done));
            assert!(is_done.recv().is_err());
            mapped_kb(file.path())
        };
        assert_eq!(mapped_after(&mut program, 0), SIZE / 1024);
        // This unmaps them too.
        for size in [0, SIZE] {
            file.as_file().set_len(size).expect("our own file");
        }
        assert_eq!(mapped_after(&mut program, 4), 0);
        assert_eq!(mapped_after(&mut program, 5), SIZE / 1024);
        // A renewal that fails is not the last one.
        file.as_file().set_len(0).expect("our own file");
        assert_eq!(mapped_after(&mut program, 10), 0);
        file.as_file().set_len(SIZE).expect("our own file");
        assert_eq!(mapped_after(&mut program, 15), SIZE / 1024);
    }

    fn mapped_kb(file: &Path) -> u64 {
        let ranges = fs::read_to_string("/proc/self/smaps").expect("it exists");
        let (_, range) = ranges.split_once(file.to_str().expect("plain")).expect("it is mapped");
        let size = range.lines().find_map(|line| line.strip_prefix("Rss:")).expect("a figure");
        size.trim_end_matches("kB").trim().parse().expect("a number")
    }
}
