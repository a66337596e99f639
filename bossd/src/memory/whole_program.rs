//! Keeps all code in memory while it may be needed in a hurry: a demote must not wait for the disk with
//! the program. All processes of a node run the same file, so the lock of one serves them all. The
//! executor and the elector each take one, because the node demotes when either of them dies.

use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use tracing::warn;

use super::{IS_LOCKED, LAYOUT, NEEDS_ALL};
use crate::job_thread::JobThread;
use crate::journal;

/// The lock of one process. No method waits for a disk.
#[derive(Debug, Default)]
pub(crate) struct WholeProgram {
    is_needed: bool,
    /// It reads the program from the disk. A node that has always followed needs none.
    thread: Option<JobThread>,
}

impl WholeProgram {
    /// Begins to lock all code, or to unlock what is seldom used, if `is_needed` has changed.
    pub(crate) fn set_needed(&mut self, is_needed: bool) {
        if std::mem::replace(&mut self.is_needed, is_needed) == is_needed {
            return;
        }
        NEEDS_ALL.store(is_needed, Ordering::Relaxed);
        let Some(layout) = LAYOUT.get().filter(|_| IS_LOCKED.load(Ordering::Relaxed)) else {
            return;
        };
        if self.thread.is_none() {
            self.thread = JobThread::start("program").inspect_err(|error| cannot_lock(error)).ok();
        }
        let Some(thread) = &self.thread else { return };
        thread.run(move || {
            if !is_needed {
                layout.unlock_seldom();
            } else if let Err(errno) = layout.lock_all() {
                cannot_lock(&errno);
            }
        });
    }

    /// Returns a wait for another thread. It tells whether the last change was done within `patience`.
    pub(crate) fn wait(&self, patience: Duration) -> impl FnOnce() -> bool + Send + 'static {
        let (done, is_done) = mpsc::channel::<()>();
        match &self.thread {
            Some(thread) => thread.run(move || drop(done)),
            None => drop(done),
        }
        move || is_done.recv_timeout(patience) != Err(RecvTimeoutError::Timeout)
    }
}

fn cannot_lock(error: &dyn std::error::Error) {
    warn!(
        message_id = journal::SYSTEM_REFUSES,
        "the program cannot be locked in memory ({error}): a demote may have to wait for the disk. \
         Check the free memory, and the disk that holds bossd"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_ends_when_the_program_is_read_or_its_disk_is_too_slow() {
        let long = Duration::from_secs(20);
        assert!(WholeProgram::default().wait(long)(), "nothing is locked");
        let thread = JobThread::start("test").expect("a thread");
        let (answer, disk) = mpsc::channel::<()>();
        thread.run(move || assert!(disk.recv().is_err()));
        let program = WholeProgram { is_needed: true, thread: Some(thread) };
        assert!(!program.wait(Duration::from_millis(5))());
        drop(answer);
        assert!(program.wait(long)());
    }
}
