//! Gives the free pages of the heap back after a peak, such as the 32 connections that check a store.
//! The kernel refuses that for locked pages, so the lock is lifted for a moment. A process that needs
//! the whole program never does so.

use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::mman::munlockall;
use tracing::warn;

use super::{BETWEEN_GIVING_BACK, CHANGING_LOCKS, IS_LOCKED, NEEDS_ALL, lock_what_is_used};
use crate::{clock, journal, sys};

static IS_DUE: AtomicBool = AtomicBool::new(false);

/// Shrinks the heap as soon as that is allowed. Await this on the thread that had the peak. It is for rare
/// events in the elector, whose other threads may have to wait meanwhile.
pub async fn shrink_heap() {
    if !IS_DUE.swap(true, Ordering::Relaxed) {
        while clock::pause(BETWEEN_GIVING_BACK).await.is_ok() && !try_to_shrink() {}
        IS_DUE.store(false, Ordering::Relaxed);
    }
}

/// Returns `false` if it is not allowed now.
fn try_to_shrink() -> bool {
    // The thread that has this may wait for a disk.
    let Ok(_changing) = CHANGING_LOCKS.try_lock() else { return false };
    if NEEDS_ALL.load(Ordering::Relaxed) {
        return false;
    }
    // Both calls run once before the lock is lifted. So their code is in memory, and the limits still
    // allow the lock.
    trim();
    let can_lock = IS_LOCKED.load(Ordering::Relaxed) && lock_what_is_used().is_ok();
    if !can_lock || NEEDS_ALL.load(Ordering::Relaxed) || munlockall().is_err() {
        return !can_lock;
    }
    trim();
    if let Err(why) = lock_what_is_used() {
        warn!(
            message_id = journal::SYSTEM_REFUSES,
            "the memory of bossd is no longer locked ({why}): restart it"
        );
    }
    true
}

/// Each thread has its own part of the heap. The GNU C library gives back the end of that part only when
/// it becomes free, and does not notice if the kernel refuses. So this lets the part grow and shrink once
/// more, with blocks that are never filled.
#[inline(never)]
fn trim() {
    drop(black_box([BLOCK; HIGHEST_PEAK / BLOCK].map(Vec::<u8>::with_capacity)));
    sys::trim_heap();
}

const BLOCK: usize = sys::LARGE_BLOCK as usize / 2;
/// More than the check of a store with TLS needs.
const HIGHEST_PEAK: usize = 3 * 1024 * 1024;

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
            let _last = black_box(blocks.pop());
            drop(blocks);
            let half = kilobytes("Anonymous:") - PEAK_KB / 2;
            let shrinks = || {
                let is_done = try_to_shrink();
                assert_eq!(kilobytes("Anonymous:") < half, is_done);
                is_done
            };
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

    #[test]
    fn a_peak_at_the_end_of_the_heap_of_a_thread_is_given_back() {
        const PEAK_KB: usize = 2 * 1024;
        let on_a_thread = || {
            let half = kilobytes("Anonymous:") + PEAK_KB / 2;
            drop(black_box([16 * 1024; PEAK_KB / 16].map(|size| vec![1_u8; size])));
            assert!(try_to_shrink());
            assert!(kilobytes("Anonymous:") < half);
        };
        alone(|| {
            sys::keep_heap_small();
            // Without the right to lock, the peak is given back at once.
            let _ = lock_what_is_used();
            std::thread::spawn(on_a_thread).join().expect("it is given back");
        });
    }
}
