//! Hands over before this host suspends. A lease does not outlive a suspend, and a boss that
//! notices this only after it resumes has acted for a moment without a lease. logind is asked to
//! delay the suspend, which it does for some seconds. Without logind there is no handover.
#![deny(clippy::disallowed_methods)]

use std::cell::RefCell;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use election::Span;
use tokio::sync::mpsc;
use tracing::{debug, info};

use crate::clock;
use crate::local_task::spawn_local;
use crate::systemd::bus::{Bus, BusError, within};
use crate::systemd::sleep::{SleepWatch, delay, is_under_way};

/// logind may have to be started before it answers.
const PATIENCE: Span = Span::from_secs(10);
/// The pause before the next try to reach logind.
const AGAIN: Span = Span::from_secs(60);
/// During a suspend, logind is asked so often whether it has ended.
const BETWEEN_QUESTIONS: Span = Span::from_secs(5);
const LOGIND: &str = "logind";

/// A signal from logind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SleepSignal {
    /// This host is about to suspend.
    Suspending,
    /// It has resumed, or will not suspend after all.
    Resumed,
}

/// The inhibitor lock, while it is held. Dropping it lets the suspend continue.
type Lock = Rc<RefCell<Option<OwnedFd>>>;

/// The state of a suspend.
pub(super) struct Sleep {
    signals: mpsc::UnboundedReceiver<SleepSignal>,
    lock: Lock,
    /// A suspend was announced, and waits until this node has demoted.
    waits: Option<Waits>,
    /// From the announcement until the host has resumed. This node does not become boss meanwhile.
    asleep: bool,
}

/// What a suspend waits for.
#[derive(Debug, Default)]
struct Waits {
    /// The elector has handed over, or cannot.
    handed_over: bool,
}

impl Sleep {
    /// Connects to logind and watches it in a separate task.
    pub(super) fn watched() -> Self {
        let (sender, signals) = mpsc::unbounded_channel();
        let lock = Lock::default();
        spawn_local(look_for_logind(sender, lock.clone()));
        Self { signals, lock, waits: None, asleep: false }
    }

    /// For a process that runs only briefly.
    pub(super) fn unwatched() -> Self {
        Self {
            signals: mpsc::unbounded_channel().1,
            lock: Lock::default(),
            waits: None,
            asleep: false,
        }
    }

    /// Returns the next signal from logind. Stays pending if none exists.
    pub(super) async fn next(&mut self) -> SleepSignal {
        match self.signals.recv().await {
            Some(signal) => signal,
            None => std::future::pending().await,
        }
    }

    /// A suspend was announced: it has to wait until nothing of this node is active.
    pub(super) fn wait(&mut self) {
        self.waits = Some(Waits::default());
        self.asleep = true;
    }

    /// The elector has nothing more to hand over.
    pub(super) fn handed_over(&mut self) {
        if let Some(waits) = &mut self.waits {
            waits.handed_over = true;
        }
    }

    /// Lets the suspend continue once nothing is active and the elector, if there is one, has
    /// handed over.
    pub(super) fn go_on_if_due(&mut self, is_idle: bool, has_elector: bool) {
        let due =
            self.waits.as_ref().is_some_and(|waits| is_idle && (waits.handed_over || !has_elector));
        if due {
            info!("nothing is active on this node any more: the host can suspend");
            self.go_on();
        }
    }

    /// Lets the suspend continue.
    pub(super) fn go_on(&mut self) {
        self.waits = None;
        self.lock.borrow_mut().take();
    }

    /// The host has resumed: the next suspend has to wait again.
    pub(super) fn woke(&mut self) {
        (self.waits, self.asleep) = (None, false);
    }

    /// Returns whether a suspend was announced and has not ended.
    pub(super) fn is_asleep(&self) -> bool {
        self.asleep
    }
}

async fn look_for_logind(sender: mpsc::UnboundedSender<SleepSignal>, lock: Lock) {
    let bus = Bus::new();
    let mut is_logged = false;
    while !sender.is_closed() {
        let listening = async { listen(&bus.connection(PATIENCE).await?, &sender, &lock).await };
        let Err(error) = listening.await else { continue };
        bus.failed();
        lock.borrow_mut().take();
        // logind can no longer report that the host has resumed.
        let _ = sender.send(SleepSignal::Resumed);
        if std::mem::replace(&mut is_logged, true) {
            debug!("no logind: {error}");
        } else {
            info!("there will be no handover before this host suspends: {error}");
        }
        let _ = clock::pause(AGAIN).await;
    }
}

/// Listens until the connection ends.
async fn listen(
    connection: &zbus::Connection,
    sender: &mpsc::UnboundedSender<SleepSignal>,
    lock: &Lock,
) -> Result<(), BusError> {
    let mut watch = within(LOGIND, "listening", PATIENCE, SleepWatch::begin(connection)).await?;
    let take = || within(LOGIND, "asking it to wait", PATIENCE, delay(connection));
    *lock.borrow_mut() = Some(take().await?);
    debug!("a suspend of this host waits until the boss has handed over");
    let mut sleeps = false;
    loop {
        let next = tokio::select! {
            biased;
            next = watch.next() => next,
            () = forgotten(connection), if sleeps => Some(false),
        };
        let Some(next) = next else { break };
        sleeps = next;
        if sleeps {
            let _ = sender.send(SleepSignal::Suspending);
        } else {
            *lock.borrow_mut() = Some(take().await?);
            let _ = sender.send(SleepSignal::Resumed);
        }
    }
    let error =
        zbus::Error::InputOutput(std::sync::Arc::new(std::io::ErrorKind::ConnectionAborted.into()));
    Err(BusError::Failed { callee: LOGIND, what: "listening", error })
}

/// Returns when logind knows of no suspend. After a restart it sends no signal at the end of one.
async fn forgotten(connection: &zbus::Connection) {
    loop {
        let _ = clock::pause(BETWEEN_QUESTIONS).await;
        let answer = within(LOGIND, "asking it", PATIENCE, is_under_way(connection)).await;
        if matches!(answer, Ok(false)) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{ErrorKind, Read};
    use std::os::unix::net::UnixStream;

    use zbus::connection::Builder;
    use zbus::object_server::SignalEmitter;

    use super::*;

    /// A logind that gives the test the other end of each lock.
    struct Logind {
        locks: std::sync::Mutex<Vec<UnixStream>>,
    }

    #[zbus::interface(name = "org.freedesktop.login1.Manager")]
    impl Logind {
        fn inhibit(&self, what: &str, who: &str, why: &str, mode: &str) -> zbus::OwnedFd {
            assert_eq!((what, who, mode), ("sleep", "bossd", "delay"));
            assert!(why.contains("boss"), "systemd-inhibit --list shows it: {why}");
            let (ours, theirs) = UnixStream::pair().expect("a pair");
            ours.set_nonblocking(true).expect("ours");
            self.locks.lock().expect("no holder panics").push(ours);
            std::os::fd::OwnedFd::from(theirs).into()
        }

        #[zbus(signal)]
        async fn prepare_for_sleep(emitter: &SignalEmitter<'_>, start: bool) -> zbus::Result<()>;
    }

    /// Returns whether the lock with this number is held.
    async fn held(server: &zbus::Connection, number: usize) -> bool {
        let logind = server.object_server().interface::<_, Logind>("/org/freedesktop/login1");
        let logind = logind.await.expect("it serves");
        let logind = logind.get().await;
        let locks = logind.locks.lock().expect("no holder panics");
        let read = (&locks[number]).read(&mut [0]);
        read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }

    async fn says(server: &zbus::Connection, sleeps: bool) {
        let emitter = SignalEmitter::new(server, "/org/freedesktop/login1").expect("a path");
        Logind::prepare_for_sleep(&emitter, sleeps).await.expect("said");
    }

    #[tokio::test]
    async fn a_sleep_waits_for_the_lock_which_is_dropped_once_and_taken_anew_afterwards() {
        let (here, there) = std::os::unix::net::UnixStream::pair().expect("a pair");
        let logind = Logind { locks: std::sync::Mutex::default() };
        let server = Builder::unix_stream(there)
            .server(zbus::Guid::generate())
            .p2p()
            .serve_at("/org/freedesktop/login1", logind)
            .build();
        let client = Builder::unix_stream(here).p2p().build();
        let (server, client) = tokio::join!(server, client);
        let (server, client) = (server.expect("served"), client.expect("connected"));
        let (sender, signals) = mpsc::unbounded_channel();
        let lock = Lock::default();
        let mut sleep = Sleep { signals, lock: lock.clone(), waits: None, asleep: false };
        let scenario = async {
            while lock.borrow().is_none() {
                tokio::task::yield_now().await;
            }
            assert!(held(&server, 0).await);
            says(&server, true).await;
            assert_eq!(sleep.next().await, SleepSignal::Suspending);
            sleep.wait();
            sleep.go_on_if_due(false, true);
            sleep.go_on_if_due(true, true);
            assert!(held(&server, 0).await, "the successor has not been told yet");
            sleep.handed_over();
            sleep.go_on_if_due(false, true);
            assert!(held(&server, 0).await, "something acts still");
            sleep.go_on_if_due(true, true);
            assert!(!held(&server, 0).await);
            assert!(sleep.is_asleep(), "until it wakes");
            says(&server, false).await;
            assert_eq!(sleep.next().await, SleepSignal::Resumed);
            sleep.woke();
            assert!(!sleep.is_asleep());
            assert!(held(&server, 1).await, "for the next sleep");
            // Without an elector there is no handover.
            says(&server, true).await;
            assert_eq!(sleep.next().await, SleepSignal::Suspending);
            sleep.wait();
            sleep.go_on_if_due(true, false);
            assert!(!held(&server, 1).await);
        };
        tokio::select! {
            () = scenario => {}
            ended = listen(&client, &sender, &lock) => panic!("{ended:?}"),
        }
    }
}
