//! Runs a check every few seconds on a thread, because a disk or a service manager that hangs must
//! not block the permit's loop. Only one runs at a time, however long it takes.

use election::{Moment, Span};
use tokio::sync::{Notify, oneshot};

use crate::job_thread::JobThread;

/// A check that runs at least this often keeps its thread. To start a thread costs more processor time
/// than such a check, and to keep it costs memory.
const OFTEN: Span = Span::from_secs(2);

/// Notified whenever a check has ended.
static ENDED: Notify = Notify::const_new();

/// Waits until a check has ended since the last call.
pub(super) async fn ended() {
    ENDED.notified().await;
}

/// The repeated checks of one thing.
#[derive(Debug)]
pub(super) struct PeriodicCheck<T> {
    /// The thread's name.
    name: &'static str,
    every: Span,
    next: Moment,
    running: Option<oneshot::Receiver<T>>,
    /// The thread of the last check, if it is kept.
    thread: Option<JobThread>,
}

impl<T: Send + 'static> PeriodicCheck<T> {
    /// The first check is due at once.
    pub(super) fn new(name: &'static str, every: Span) -> Self {
        Self { name, every, next: Moment::default(), running: None, thread: None }
    }

    /// Returns whether it is time to [`start`](Self::start) a check.
    pub(super) fn is_due(&self, now: Moment) -> bool {
        self.running.is_none() && self.next.over_when_either(now)
    }

    /// Makes the next check due now.
    pub(super) fn hurry(&mut self, now: Moment) {
        self.next = now;
    }

    /// Makes the next check due at a later time.
    pub(super) fn put_off(&mut self, until: Moment) {
        self.next = until;
    }

    /// Starts a check. If `look` returns `None`, the result is ignored until the next check.
    pub(super) fn start(&mut self, now: Moment, look: impl FnOnce() -> Option<T> + Send + 'static) {
        self.next = now.plus(self.every);
        let (seen, running) = oneshot::channel();
        // A check that still runs may hang, so the next one does not wait for it.
        let kept = self.thread.take().filter(|_| self.running.is_none());
        self.running = None;
        // If the thread cannot be started, the next check tries again.
        let Some(thread) = kept.or_else(|| JobThread::start(self.name).ok()) else { return };
        thread.run(move || {
            match look() {
                Some(it) => drop(seen.send(it)),
                None => drop(seen),
            }
            ENDED.notify_one();
        });
        self.running = Some(running);
        self.thread = (Span::ZERO < self.every && self.every <= OFTEN).then_some(thread);
    }

    /// Returns the result of a check that has ended since the last call.
    pub(super) fn seen(&mut self) -> Option<T> {
        let seen = self.running.as_mut()?.try_recv();
        if !matches!(seen, Err(oneshot::error::TryRecvError::Empty)) {
            self.running = None;
        }
        seen.ok()
    }

    /// Ignores the result of the running check, because it is out of date. It may hang, so the
    /// next check gets another thread.
    pub(super) fn forget(&mut self) {
        (self.running, self.thread) = (None, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Span::from_millis(ms))
    }

    fn wait<T: Send + 'static>(check: &mut PeriodicCheck<T>) -> Option<T> {
        while check.running.is_some() {
            if let Some(seen) = check.seen() {
                return Some(seen);
            }
            std::thread::yield_now();
        }
        None
    }

    #[test]
    fn only_one_check_runs_at_a_time_and_the_next_when_it_is_due() {
        let mut check = PeriodicCheck::new("test", Span::from_secs(5));
        assert!(check.is_due(at(1)));
        let (go, wait_for) = std::sync::mpsc::channel();
        check.start(at(1), move || wait_for.recv().ok());
        assert!(!check.is_due(at(60_000)), "it hangs");
        assert_eq!(check.seen(), None);
        go.send(7).expect("it waits");
        assert_eq!(wait(&mut check), Some(7));
        assert!(!check.is_due(at(5_000)));
        assert!(check.is_due(at(5_001)));
        check.start(at(5_001), || None);
        assert_eq!(wait(&mut check), None, "nothing was seen");
        assert!(check.is_due(at(20_000)));
    }

    #[test]
    fn a_frequent_check_keeps_its_thread_unless_that_may_hang() {
        let mut check = PeriodicCheck::new("test", OFTEN);
        let thread_of_next = |check: &mut PeriodicCheck<_>| {
            check.start(at(1), || Some(std::thread::current().id()));
            wait(check).expect("it was seen")
        };
        let first = thread_of_next(&mut check);
        assert_eq!(thread_of_next(&mut check), first);
        let (_go, wait_for) = std::sync::mpsc::channel();
        check.start(at(1), move || wait_for.recv().ok());
        check.forget();
        assert_ne!(thread_of_next(&mut check), first);
    }
}
