//! The two clocks of the protocol (PROTOCOL.md 7). [`now`] reads BOOTTIME and RAW together.
//! [`AlarmTimer`] is the timer for all waits. It runs on BOOTTIME, because timerfd does not support
//! RAW, so a task that it wakes must read both clocks again. `std::time::Instant` is used only where
//! no lease or permit depends on it: for the log, and for the hook that stops the target, which is
//! killed by the two-clock rule if it is late.

use std::io;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::task::{Context, Poll, ready};
use std::time::{SystemTime, UNIX_EPOCH};

use election::{Moment, Span};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use nix::time::{ClockId as Clock, clock_gettime};
use tokio::io::unix::{AsyncFd, AsyncFdReadyGuard};

/// Reads both clocks.
pub fn now() -> Moment {
    Moment { boot: read(Clock::CLOCK_BOOTTIME), raw: read(Clock::CLOCK_MONOTONIC_RAW) }
}

/// The wall clock, in seconds since 1970. For texts and for requests that end at a time of day. The
/// safety of the election must not depend on it.
pub fn wall_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// Formats a time of the wall clock.
pub fn utc(seconds: u64) -> String {
    i64::try_from(seconds)
        .ok()
        .and_then(|seconds| jiff::Timestamp::from_second(seconds).ok())
        .map_or_else(|| "the end of time".to_owned(), |at| at.strftime("%F %T UTC").to_string())
}

fn read(clock: Clock) -> u64 {
    let time = clock_gettime(clock).expect("BOOTTIME and MONOTONIC_RAW exist since Linux 2.6.39");
    u64::try_from(time.tv_sec()).expect("these clocks start at zero") * 1_000_000_000
        + u64::try_from(time.tv_nsec()).expect("nanoseconds are not negative")
}

/// A timer on CLOCK_BOOTTIME that fires once each time it is set.
#[derive(Debug)]
pub struct AlarmTimer {
    timer: AsyncFd<Timer>,
}

impl AlarmTimer {
    /// Creates a timer that is not set. Needs a running tokio runtime with IO.
    #[expect(
        deprecated,
        reason = "its successor is unsafe for the sake of types whose descriptor can change; a \
                  Timer owns one descriptor for its whole life"
    )]
    pub fn new() -> io::Result<Self> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = TimerFd::new(ClockId::CLOCK_BOOTTIME, flags)?;
        Ok(Self { timer: AsyncFd::new(Timer(timer))? })
    }

    /// Lets the timer fire when BOOTTIME reaches `moment.boot`, or at once if that has passed.
    pub fn set(&self, moment: Moment) -> io::Result<()> {
        let timer = &self.timer.get_ref().0;
        // Zero would disarm the timer.
        let once = |ns: u64| {
            Expiration::OneShot(TimeSpec::from_duration(std::time::Duration::from_nanos(ns.max(1))))
        };
        if timer.set(once(moment.boot), TimerSetTimeFlags::TFD_TIMER_ABSTIME).is_err() {
            // The kernel accepts any time, but a library in between may not: libfaketime shifts it
            // by the days that it adds to the wall clock. Use the remaining time instead.
            let left = moment.boot.saturating_sub(now().boot);
            timer.set(once(left), TimerSetTimeFlags::empty())?;
        }
        Ok(())
    }

    /// Waits until the timer fires. Safe to cancel: the event is kept.
    pub async fn fired(&self) -> io::Result<()> {
        loop {
            if let Some(read) = take_event(self.timer.readable().await?) {
                return read;
            }
        }
    }

    /// The same for a future that is written by hand.
    pub fn poll_fired(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            if let Some(read) = take_event(ready!(self.timer.poll_read_ready(context))?) {
                return Poll::Ready(read);
            }
        }
    }
}

/// Takes the event of a timer that has fired. Returns `None` if the timer was set anew since.
fn take_event(mut ready: AsyncFdReadyGuard<'_, Timer>) -> Option<io::Result<()>> {
    let read = ready.try_io(|timer| Ok(nix::unistd::read(&timer.get_ref().0, &mut [0_u8; 8])?));
    let read = read.ok()?.map(drop);
    if read.is_ok() {
        // The timer fires only once, so the next wait need not begin with a read.
        ready.clear_ready();
    }
    Some(read)
}

/// Waits for `span` on BOOTTIME. For pauses on which no safety property depends.
pub async fn pause(span: Span) -> io::Result<()> {
    let alarm = AlarmTimer::new()?;
    alarm.set(now().plus(span))?;
    alarm.fired().await
}

/// Wraps the timer for tokio, because nix gives access only to a borrowed descriptor.
#[derive(Debug)]
struct Timer(TimerFd);

impl AsRawFd for Timer {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_fd().as_raw_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how often this thread has called read.
    fn reads() -> u64 {
        let counts = std::fs::read_to_string("/proc/thread-self/io").expect("Linux counts them");
        let count = counts.lines().find_map(|line| line.strip_prefix("syscr: "));
        count.expect("a line for it").parse().expect("a number")
    }

    #[tokio::test]
    async fn each_wait_for_a_timer_needs_one_read() {
        const WAITS: u64 = 50;
        let alarm = AlarmTimer::new().expect("a timer");
        let before = reads();
        for _ in 0..WAITS {
            alarm.set(now().plus(Span::from_millis(2))).expect("a valid time");
            alarm.fired().await.expect("it can be read");
        }
        // The count itself needs a few.
        let needed = reads() - before;
        assert!((WAITS..WAITS + 10).contains(&needed), "{needed}");
    }

    #[tokio::test]
    async fn a_timer_fires_each_time_that_it_is_set_to_the_past() {
        let alarm = AlarmTimer::new().expect("a timer");
        for _ in 0..1_000 {
            alarm.set(Moment::default()).expect("a valid time");
            let fired = tokio::time::timeout(std::time::Duration::from_secs(20), alarm.fired());
            fired.await.expect("the event is not lost").expect("it can be read");
        }
    }
}
