//! The runtime below QUIC: tokio, with timers that wake the thread only when they are due. QUIC moves
//! the timer of a connection several times for each packet. With tokio's own timers, the thread wakes
//! up for many of these moves, and once more before a timer that is 64 ms or more away.
//!
//! All connections share one timer of the system, which is set for the first of them. So handshakes of
//! strangers use up no descriptors, and connections whose packets have arrived together need one call.

use std::collections::BTreeMap;
use std::io;
use std::net::UdpSocket;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use election::Span;
use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime};
use tokio::task::JoinHandle;

use crate::clock::{self, AlarmTimer};

/// Each connection keeps its runtime, so this outlives all timers.
#[derive(Debug)]
pub(super) struct QuicRuntime {
    timers: Arc<Timers>,
    waking: JoinHandle<()>,
}

impl QuicRuntime {
    /// Needs a running tokio runtime with IO.
    pub(super) fn new() -> io::Result<Self> {
        let timers = Arc::new(Timers { alarm: AlarmTimer::new()?, queue: Mutex::default() });
        Ok(Self { waking: tokio::spawn(Arc::clone(&timers).wake_when_due()), timers })
    }
}

impl Drop for QuicRuntime {
    fn drop(&mut self) {
        self.waking.abort();
    }
}

impl Runtime for QuicRuntime {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        Box::pin(QuicTimer { timers: Arc::clone(&self.timers), due: at, place: None })
    }

    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        TokioRuntime.spawn(future);
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

/// The timers of all connections.
#[derive(Debug)]
struct Timers {
    alarm: AlarmTimer,
    queue: Mutex<Queue>,
}

impl Timers {
    /// The alarm fires early after a suspend, and for a timer that was moved or dropped. So only the
    /// clock tells which timers are due.
    async fn wake_when_due(self: Arc<Self>) {
        // The wait fails when tokio shuts down.
        while self.alarm.fired().await.is_ok() {
            let (mut queue, now) = (self.queue(), Instant::now());
            queue.wake_until(now);
            self.set_alarm(&mut queue, None, now);
        }
    }

    fn set_alarm(&self, queue: &mut Queue, moved: Option<Place>, now: Instant) {
        if let Some(due) = queue.new_alarm(moved) {
            let left = u64::try_from(due.saturating_duration_since(now).as_nanos()).unwrap_or(0);
            self.alarm.set(clock::now().plus(Span::from_nanos(left))).expect("the time is valid");
        }
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The tasks that wait for a timer, in the order of their times.
#[derive(Debug, Default)]
struct Queue {
    waiting: BTreeMap<Place, Waker>,
    /// How many places were given out.
    places: u64,
    /// When the alarm fires; `None` if it is not set.
    armed: Option<Instant>,
}

/// A time, and a number that tells equal times apart.
type Place = (Instant, u64);

impl Queue {
    /// Gives up the `old` place, and returns one at the time `due`.
    fn enter(&mut self, old: Option<Place>, due: Instant, task: &Waker) -> Place {
        self.leave(old);
        self.places += 1;
        self.waiting.insert((due, self.places), task.clone());
        (due, self.places)
    }

    fn leave(&mut self, place: Option<Place>) {
        if let Some(place) = place {
            self.waiting.remove(&place);
        }
    }

    /// The alarm has fired.
    fn wake_until(&mut self, now: Instant) {
        self.armed = None;
        while let Some(first) = self.waiting.first_entry().filter(|first| first.key().0 <= now) {
            first.remove().wake();
        }
    }

    /// Returns the time to which the alarm must be set now, or `None` if it can stay as it is. Only
    /// a timer that has just `moved` will probably move again. Another one, such as that of a keep-alive,
    /// would wake the thread twice, which costs far more than the call.
    fn new_alarm(&mut self, moved: Option<Place>) -> Option<Instant> {
        let first @ (due, _) = *self.waiting.keys().next()?;
        let early = if moved == Some(first) { EARLY } else { Duration::ZERO };
        if self.armed.is_some_and(|armed| armed <= due && due - armed <= early) {
            return None;
        }
        self.armed = Some(due);
        self.armed
    }
}

#[derive(Debug)]
struct QuicTimer {
    timers: Arc<Timers>,
    due: Instant,
    place: Option<Place>,
}

impl AsyncTimer for QuicTimer {
    fn reset(mut self: Pin<&mut Self>, at: Instant) {
        self.due = at;
    }

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let Self { timers, due, place } = self.get_mut();
        let (mut queue, now) = (timers.queue(), Instant::now());
        if now >= *due {
            queue.leave(place.take());
            return Poll::Ready(());
        }
        *place = Some(queue.enter(*place, *due, context.waker()));
        timers.set_alarm(&mut queue, *place, now);
        Poll::Pending
    }
}

impl Drop for QuicTimer {
    fn drop(&mut self) {
        self.timers.queue().leave(self.place);
    }
}

/// An alarm that fires this much too early is not set anew. QUIC moves a timer by less than this between
/// receiving a packet and sending the answer.
const EARLY: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests;
