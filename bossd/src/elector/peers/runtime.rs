//! The runtime below QUIC: tokio, with timers that wake the thread only when they are due. QUIC moves
//! the timer of a connection several times for each packet. With tokio's own timers, the thread wakes
//! up for many of these moves, and once more before a timer that is 64 ms or more away.

use std::io;
use std::net::UdpSocket;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use election::Span;
use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime};

use crate::clock::{self, AlarmTimer};

/// Each timer needs a descriptor. Any host can begin handshakes, and must not use up the descriptors
/// with them. Further connections use tokio's timers.
const MOST_TIMERS: usize = 64;

#[derive(Debug, Default)]
pub(super) struct QuicRuntime {
    /// Each [`QuicTimer`] holds a reference, so this counts them.
    timers: Arc<()>,
}

impl Runtime for QuicRuntime {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        if Arc::strong_count(&self.timers) <= MOST_TIMERS
            && let Ok(alarm) = AlarmTimer::new()
        {
            let counted = Arc::clone(&self.timers);
            return Box::pin(QuicTimer { alarm, due: at, armed: None, _counted: counted });
        }
        TokioRuntime.new_timer(at)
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

#[derive(Debug)]
struct QuicTimer {
    alarm: AlarmTimer,
    due: Instant,
    /// When `alarm` fires; `None` if it is not set.
    armed: Option<Instant>,
    _counted: Arc<()>,
}

impl AsyncTimer for QuicTimer {
    fn reset(mut self: Pin<&mut Self>, at: Instant) {
        self.due = at;
    }

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        loop {
            let (now, due) = (Instant::now(), self.due);
            if now >= due {
                return Poll::Ready(());
            }
            if !self.armed.is_some_and(|armed| armed <= due && due - armed <= EARLY) {
                let left = Span::from_nanos(u64::try_from((due - now).as_nanos()).unwrap_or(0));
                self.alarm.set(clock::now().plus(left)).expect("the time is valid");
                self.armed = Some(due);
            }
            ready!(self.alarm.poll_fired(context)).expect("a timer can be read");
            self.armed = None;
        }
    }
}

/// A timer that fires this much too early is not set anew. QUIC moves it by about this time between
/// receiving a packet and sending the answer.
const EARLY: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;
    use crate::testing::{alone, waits};

    #[test]
    fn a_timer_that_was_moved_does_not_wake_the_thread_at_the_old_time() {
        alone(|| {
            let waits = waits(async {
                let begun = Instant::now();
                let mut timer = QuicRuntime::default().new_timer(begun + Duration::from_millis(10));
                poll_fn(|context| {
                    let _ = timer.as_mut().poll(context);
                    timer.as_mut().reset(begun + Duration::from_secs(10));
                    assert!(timer.as_mut().poll(context).is_pending(), "it was moved");
                    Poll::Ready(())
                })
                .await;
                clock::pause(Span::from_millis(40)).await.expect("a timer");
            });
            // One until the pause is over. The first one ends at once, because tokio has a new timer.
            assert!(waits <= 2, "{waits}");
        });
    }

    #[test]
    fn many_timers_take_a_limited_number_of_descriptors_and_all_fire() {
        waits(async {
            let (runtime, soon) = (QuicRuntime::default(), Instant::now() + EARLY);
            let timers: Vec<_> = (0..2 * MOST_TIMERS).map(|_| runtime.new_timer(soon)).collect();
            assert_eq!(Arc::strong_count(&runtime.timers) - 1, MOST_TIMERS);
            for mut timer in timers {
                poll_fn(|context| timer.as_mut().poll(context)).await;
            }
            assert_eq!(Arc::strong_count(&runtime.timers), 1);
        });
    }

    #[test]
    fn a_timer_that_was_moved_fires_at_the_new_time() {
        waits(async {
            let begun = Instant::now();
            let mut timer = QuicRuntime::default().new_timer(begun + Duration::from_secs(3_600));
            timer.as_mut().reset(begun + Duration::from_millis(5));
            poll_fn(|context| timer.as_mut().poll(context)).await;
            assert!(begun.elapsed() >= Duration::from_millis(5));
        });
    }
}
