//! Gives the free pages of the heap back after a peak, such as the 32 connections that check a store.
//! The kernel refuses that for locked pages, so the lock is lifted for a moment. A process that needs
//! the whole program never does so.

use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::mman::munlockall;
use tracing::warn;

use super::{CHANGING_LOCKS, IS_LOCKED, NEEDS_ALL, lock_what_is_used};
use crate::{journal, sys};

static IS_DUE: AtomicBool = AtomicBool::new(false);

/// Tells that much of the heap has become free. This is for rare events in the elector: its other threads
/// may have to wait while the heap shrinks.
pub fn shrink_heap_soon() {
    IS_DUE.store(true, Ordering::Relaxed);
}

/// Shrinks the heap if that is due and allowed now. Otherwise it stays due.
pub(super) fn shrink_if_due() {
    // The thread that has this may wait for a disk.
    let Ok(_changing) = CHANGING_LOCKS.try_lock() else { return };
    if NEEDS_ALL.load(Ordering::Relaxed) || !IS_DUE.swap(false, Ordering::Relaxed) {
        return;
    }
    // Both calls run once before the lock is lifted. So their code is in memory, and the limits still
    // allow the lock.
    sys::trim_heap();
    let can_lock = IS_LOCKED.load(Ordering::Relaxed) && lock_what_is_used().is_ok();
    if !can_lock || NEEDS_ALL.load(Ordering::Relaxed) || munlockall().is_err() {
        return;
    }
    sys::trim_heap();
    if let Err(why) = lock_what_is_used() {
        warn!(
            message_id = journal::SYSTEM_REFUSES,
            "the memory of bossd is no longer locked ({why}): restart it"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::alone;

    /// Returns a figure of this process in kilobytes, see proc_pid_smaps(5).
    fn kilobytes(name: &str) -> usize {
        let text = std::fs::read_to_string("/proc/self/smaps_rollup").expect("it exists");
        let line = text.lines().find_map(|line| line.strip_prefix(name)).expect("a field");
        line.trim_end_matches("kB").trim().parse().expect("a number")
    }

    #[test]
    fn only_a_follower_gives_back_its_free_heap_and_it_keeps_its_lock() {
        const PEAK_KB: usize = 16 * 1024;
        alone(|| {
            let is_locked = lock_what_is_used().is_ok();
            let mut blocks: Vec<_> = (0..PEAK_KB / 16).map(|_| vec![1_u8; 16 * 1024]).collect();
            // The last block keeps the heap from shrinking by itself.
            let _last = std::hint::black_box(blocks.pop());
            drop(blocks);
            let half = kilobytes("Anonymous:") - PEAK_KB / 2;
            let shrinks = || {
                shrink_if_due();
                kilobytes("Anonymous:") < half
            };
            assert!(!shrinks(), "it is not due");
            shrink_heap_soon();
            NEEDS_ALL.store(true, Ordering::Relaxed);
            assert!(!shrinks(), "a boss keeps its lock");
            NEEDS_ALL.store(false, Ordering::Relaxed);
            let reading = CHANGING_LOCKS.lock();
            assert!(!shrinks(), "another thread locks the program");
            drop(reading);
            assert!(shrinks());
            assert_eq!(kilobytes("Locked:") > 0, is_locked);
        });
    }
}
