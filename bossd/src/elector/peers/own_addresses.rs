//! The addresses of this host, read on a thread. The kernel lists them under the lock for all changes of
//! the network, which a driver or the end of a container can hold for longer than the lease.

use std::sync::Arc;
use std::thread;

use election::{Moment, Span};
use tokio::sync::watch;

use super::wait;
use super::way::{OwnEnd, own_addresses};
use crate::clock::now;

/// A list is used again for this time. Hundreds of connections can end at once.
const FRESH: Span = Span::from_millis(100);
/// After this time the last list has to do.
const PATIENCE: Span = Span::from_millis(200);
const STACK: usize = 128 * 1024;

pub(super) struct OwnAddresses {
    last: watch::Sender<Reading>,
    read: fn() -> Vec<OwnEnd>,
}

#[derive(Default)]
struct Reading {
    list: Arc<[OwnEnd]>,
    /// `None` until the first list is there.
    at: Option<Moment>,
    is_running: bool,
}

impl OwnAddresses {
    pub(super) fn new() -> Self {
        Self { last: watch::Sender::default(), read: own_addresses }
    }

    /// Returns the present addresses, or the last ones if the kernel is slow.
    pub(super) async fn get(&self) -> Arc<[OwnEnd]> {
        let begins = self.last.send_if_modified(|last| {
            let is_due = !last.is_running && last.at.is_none_or(|at| at.elapsed(now()) >= FRESH);
            last.is_running |= is_due;
            is_due
        });
        if begins {
            let (last, read) = (self.last.clone(), self.read);
            let work = move || {
                let found = read().into();
                last.send_replace(Reading { list: found, at: Some(now()), is_running: false });
            };
            // Not a thread of tokio, which panics if the host allows no further one.
            let thread = thread::Builder::new().name("addresses".to_owned()).stack_size(STACK);
            if thread.spawn(work).is_err() {
                self.last.send_modify(|last| last.is_running = false);
            }
        }
        let mut last = self.last.subscribe();
        let has_one = last.borrow().at.is_some();
        tokio::select! {
            biased;
            () = async { drop(last.wait_for(|last| !last.is_running).await) } => {}
            () = wait(PATIENCE), if has_one => {}
        }
        Arc::clone(&self.last.borrow().list)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    static KERNEL: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    static READINGS: AtomicU32 = AtomicU32::new(0);

    fn behind_a_lock() -> Vec<OwnEnd> {
        drop(KERNEL.blocking_lock());
        READINGS.fetch_add(1, Ordering::Relaxed);
        own_addresses()
    }

    #[tokio::test]
    async fn a_kernel_that_does_not_answer_holds_one_thread_and_no_caller() {
        let own = OwnAddresses { read: behind_a_lock, ..OwnAddresses::new() };
        let first = own.get().await;
        assert!(first.iter().any(|own| own.ip.is_loopback()));
        let held = KERNEL.lock().await;
        wait(FRESH).await;
        assert_eq!(tokio::join!(own.get(), own.get()), (first.clone(), first));
        drop(held);
        drop(own.last.subscribe().wait_for(|last| !last.is_running).await);
        assert_eq!(READINGS.load(Ordering::Relaxed), 2);
    }
}
