//! What stays in memory. A process whose code must first be read from a disk may be too late, so the
//! executor and the elector lock what they use, where the limits allow it.
//!
//! A node at rest runs less than a quarter of its code. The linker puts that part together
//! (`build.rs`). The other code is not locked, and each process gives it back every few seconds, so the
//! kernel may use its pages for something else. While the node leads or has something to give up, both
//! lock all code ([`WholeProgram`]).
//!
//! The compiler merges a function into its only caller. So large functions that a heartbeat does not
//! need are marked `#[inline(never)]`, which lets the linker place them apart. The main function of each
//! process is marked too, so that it does not have the variables of the others on its stack.
//!
//! A build without that layout, such as one for debugging, locks every page that was used.

mod heap;
mod layout;
mod whole_program;

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use election::Span;
use nix::libc;
use nix::sys::mman::{MlockAllFlags, mlockall};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
use tracing::info;

use crate::clock::{self, AlarmTimer};
use crate::sys;
pub use heap::shrink_heap;
pub use layout::Layout;
pub(crate) use whole_program::{NotInMemory, WholeProgram};

static LAYOUT: OnceLock<Layout> = OnceLock::new();
/// [`stay_in_memory`] has succeeded.
static IS_LOCKED: AtomicBool = AtomicBool::new(false);
/// This process needs the [`WholeProgram`].
static NEEDS_ALL: AtomicBool = AtomicBool::new(false);
/// Keeps [`heap`] from lifting a lock of the [`WholeProgram`] that has just been taken, and keeps its code
/// in memory while it has lifted the lock.
static CHANGING_LOCKS: Mutex<()> = Mutex::new(());

/// Tells where the parts of the program are. Only the program bossd knows that.
pub fn set_layout(layout: Layout) {
    // This is the only place that sets it.
    let _ = LAYOUT.set(layout);
}

/// Locks the memory of this process and logs whether that worked. `process` is its name in the log.
pub fn stay_in_memory(process: &str) {
    // What the start has freed cannot be given back under the lock.
    sys::trim_heap();
    match lock_what_is_used() {
        Ok(()) => info!("the memory of the {process} is locked"),
        Err(why) => info!("the memory of the {process} is not locked: {why}"),
    }
}

/// Locks pages only when they are used, so the process needs no more memory than before.
fn lock_what_is_used() -> Result<(), String> {
    let (limit, _) = getrlimit(Resource::RLIMIT_MEMLOCK).map_err(|errno| errno.to_string())?;
    // With a limit, the call succeeds but the stack of the next thread does not fit.
    if limit != RLIM_INFINITY && !sys::may_lock_more_than(limit) {
        return Err(format!("limit {} KiB (LimitMEMLOCK=infinity in the unit)", limit / 1024));
    }
    let on_fault = MlockAllFlags::from_bits_retain(libc::MCL_ONFAULT);
    let flags = MlockAllFlags::MCL_CURRENT | MlockAllFlags::MCL_FUTURE | on_fault;
    mlockall(flags).map_err(|errno| errno.to_string())?;
    IS_LOCKED.store(true, Ordering::Relaxed);
    LAYOUT.get().inspect(|layout| layout.unlock_seldom());
    Ok(())
}

/// Gives back the parts of the program that are seldom used, again and again. They stay in the
/// kernel's cache until it needs the room. This waits for no disk.
pub async fn keep_giving_back() -> Infallible {
    if let Ok(alarm) = AlarmTimer::new() {
        while alarm.set(clock::now().plus(BETWEEN_GIVING_BACK)).is_ok()
            && alarm.fired().await.is_ok()
        {
            if let Some(layout) = LAYOUT.get().filter(|_| !NEEDS_ALL.load(Ordering::Relaxed))
                && let Ok(_changing) = CHANGING_LOCKS.try_lock()
            {
                layout.give_back_seldom();
            }
        }
    }
    std::future::pending().await
}

/// A start and a failover are over by then.
const BETWEEN_GIVING_BACK: Span = Span::from_secs(10);
