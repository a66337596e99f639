//! Starts a task on the present thread, with its future on the heap. Tokio copies a future several times
//! on the stack, and compiles its code for tasks anew for each type. With futures of 15 kB, a loop
//! that can start one would touch 50 kB of its stack in each turn, and these pages stay locked.

use std::pin::Pin;

use tokio::task::JoinHandle;

/// Like [`tokio::task::spawn_local`].
#[inline]
pub(crate) fn spawn_local<T: 'static>(work: impl Future<Output = T> + 'static) -> JoinHandle<T> {
    let work: Pin<Box<dyn Future<Output = T>>> = Box::pin(work);
    tokio::task::spawn_local(work)
}
