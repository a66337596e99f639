//! What wakes the loop: a message, the end of some work, a signal, or the timer.

use std::io;

use election::{Moment, Span};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

use super::offer_reload::Read;
use super::orders::{Recorded, Recording, recorded};
use super::stop::Stopping;
use super::{Daemon, Signal};
use crate::clock;
use crate::executor::fence::Fenced;
use crate::executor::look_ups::LookedUp;
use crate::executor::network::NetworkNews;
use crate::executor::periodic_check;
use crate::executor::sleep::SleepSignal;
use crate::executor::supervise::{Elector, StartedElector};
use crate::executor::transition::Outcome;
use crate::executor::worker::keeper::WorkerNews;
use crate::ipc::ToExecutor;
use crate::systemd;

/// What woke the loop.
pub(super) enum Wakeup {
    Elector(Option<ToExecutor>),
    Outcome(Outcome),
    Started(io::Result<StartedElector>),
    Reaped(Option<u8>),
    Recorded(Recorded),
    Network(NetworkNews),
    Read(Read),
    Fenced(Fenced),
    Sleep(SleepSignal),
    LookedUp(LookedUp),
    Worker(WorkerNews),
    Signal(Signal),
    Time,
}

impl Daemon {
    /// Waits for the next event. The elector and the worker come last, so that a flood of their
    /// messages delays no other event.
    pub(super) async fn next_wakeup(&mut self, signals: &mut UnboundedReceiver<Signal>) -> Wakeup {
        tokio::select! {
            biased;
            Some(outcome) = self.outcomes.recv() => Wakeup::Outcome(outcome),
            recorded = recorded(&mut self.recording) => Wakeup::Recorded(recorded),
            Some(news) = self.environment.network_news.recv() => Wakeup::Network(news),
            started = answer_to(&mut self.starting) => {
                Wakeup::Started(started.unwrap_or_else(|gone| Err(io::Error::other(gone))))
            }
            status = answer_to(&mut self.reaping) => Wakeup::Reaped(status.ok().flatten()),
            Some(signal) = signals.recv() => Wakeup::Signal(signal),
            _ = self.alarm.fired() => Wakeup::Time,
            () = periodic_check::ended() => Wakeup::Time,
            read = self.reloads.read() => Wakeup::Read(read),
            Some(fenced) = self.fences.results.next() => Wakeup::Fenced(fenced),
            signal = self.sleep.next() => Wakeup::Sleep(signal),
            Some(looked_up) = self.look_ups.results.next() => Wakeup::LookedUp(looked_up),
            message = next_message(&mut self.elector) => Wakeup::Elector(message),
            // No permit depends on these.
            news = self.worker.next() => Wakeup::Worker(news),
        }
    }

    /// Returns when the timer has to fire next.
    pub(super) fn wake(&self) -> Moment {
        let stop = match self.stopping {
            Stopping::Asked { until, .. } => Some(until),
            _ => None,
        };
        // A restart that waits for the machine to become idle is triggered by that event, not by
        // the timer.
        let may_restart = self.reaping.is_none() && self.machine.borrow().is_idle();
        let recording = self.recording.as_ref().and_then(Recording::wake);
        let restart = self.restart_at.filter(|_| may_restart);
        let watchdog = self.watchdog.due();
        let (permit, elector_watch) = (self.machine.borrow().wake(), self.elector_watch.wake());
        let again = systemd::notify::wake(clock::now());
        let (reload, health) = (self.reloads.wake(), self.health.wake());
        let times =
            [permit, elector_watch, restart, stop, reload, watchdog, again, recording, health];
        let times = times.into_iter().chain([self.transitions.role_wake()]);
        times.flatten().fold(clock::now().plus(IDLE), Moment::earliest)
    }
}

/// The loop wakes at least this often, so that it notices a clock that jumps. The elector's sign of
/// life comes a little more often, so a follower wakes up only for that.
const IDLE: Span = Span::from_millis(1_300);

/// Stays pending without an elector.
async fn next_message(elector: &mut Option<Elector>) -> Option<ToExecutor> {
    match elector {
        Some(elector) => elector.from.recv().await,
        None => std::future::pending().await,
    }
}

/// Stays pending while nothing is asked. It can be cancelled without a loss.
async fn answer_to<T>(
    asked: &mut Option<oneshot::Receiver<T>>,
) -> Result<T, oneshot::error::RecvError> {
    match asked {
        Some(asked) => asked.await,
        None => std::future::pending().await,
    }
}
