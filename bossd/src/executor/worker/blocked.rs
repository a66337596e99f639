//! Processes of this worker that the kernel holds. They are spared until they end, so that no search for
//! the orphans of another program waits for them.

use std::cell::RefCell;

use crate::executor::runner::tree::{Spared, SparedGuard, Watched};

thread_local! {
    /// Processes that have survived SIGKILL.
    static HELD: RefCell<Vec<(Watched, SparedGuard)>> = const { RefCell::new(Vec::new()) };
    /// Orphans of an unknown program. They have got no signal.
    static UNKNOWN: RefCell<Vec<(Watched, SparedGuard)>> = const { RefCell::new(Vec::new()) };
}

/// Spares an orphan whose environment the kernel does not show. It may belong to any program.
pub(super) fn put_aside(pid: i32, spared: &Spared) {
    let guard = spared.spare(pid.cast_unsigned());
    UNKNOWN.with_borrow_mut(|unknown| unknown.extend(Watched::of(pid).map(|it| (it, guard))));
}

/// Returns the living orphans that were put aside.
pub(super) fn unknown_orphans() -> Vec<i32> {
    UNKNOWN.with_borrow_mut(|unknown| {
        unknown.retain(|(process, _)| process.lives());
        unknown.iter().map(|(process, _)| process.pid()).collect()
    })
}

/// Spares a process that the kernel holds, until it ends. Returns `None` if it has ended.
pub(super) fn hold(pid: i32, guard: SparedGuard) -> Option<i32> {
    let process = Watched::of(pid)?;
    HELD.with_borrow_mut(|held| held.push((process, guard)));
    Some(pid)
}

/// Forgets the processes that have ended.
pub(super) fn forget_ended() {
    for list in [&HELD, &UNKNOWN] {
        list.with_borrow_mut(|list| list.retain(|(process, _)| process.lives()));
    }
}
