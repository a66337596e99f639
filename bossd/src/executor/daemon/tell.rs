//! What the executor reports beside the permit machine's messages: state.json for scripts, the
//! service manager's watchdog, and how long the hooks take to demote.

use election::{ExecutorAlarm, Moment, Order, Span};
use tracing::{info, warn};

use super::Daemon;
use super::stop::Stopping;
use crate::clock;
use crate::executor::clean_up::AfterFailure;
use crate::ipc::ToElector;
use crate::journal;
use crate::systemd::{Extension, notify};

impl Daemon {
    /// Updates state.json with the present role of this node.
    pub(super) fn tell_state(&mut self) {
        let now = clock::now();
        let permit = self.machine.borrow().permit();
        match (self.transitions.acting(now), permit) {
            (Some(epoch), Some(permit)) => {
                let config = &self.environment.config;
                let me = config.cluster.state.members.find(&config.node.name);
                let listed = me.map(|me| me.address.to_string());
                // The address may have changed since cluster.toml was written.
                let address = self.transitions.address_as_boss().or(listed).unwrap_or_default();
                self.state_json.set_master(now, &address, epoch.0, permit.until);
            }
            _ => self.state_json.set_backup(now, self.known.as_ref()),
        }
    }

    /// At the end: invalidates state.json and waits until the last records are written, if their
    /// disk answers.
    pub(super) async fn write_last_records(&mut self) {
        // The last turn may have ended a role.
        self.hold_lifeline(clock::now());
        let end = self.state_json.end(clock::now());
        let written = self.records.ask(move || end.write());
        let answer = tokio::select! {
            biased;
            answer = written => answer.map_err(|_| "its thread has ended".to_owned()),
            _ = clock::pause(LAST_RECORDS) => Err("its disk does not answer".to_owned()),
        };
        let why = answer.and_then(|written| written.map_err(|error| error.to_string()));
        if let Err(why) = why {
            warn!(
                message_id = journal::NO_STATE_JSON,
                "state.json cannot be written or removed ({why}): it expires by itself"
            );
        }
    }

    /// Warns if the loop stood still. A turn takes less than a millisecond and begins when its
    /// timer fires. One that takes long or begins late has waited for something or got no processor
    /// time, so the end of the permit may have been noticed late. `since` is the beginning of the
    /// turn, or when it was due.
    pub(super) fn tell_gap(&mut self, since: Moment) {
        let now = clock::now();
        let took = since.elapsed(now);
        let is_told = self.gap_told.is_some_and(|told| told.elapsed(now) < BETWEEN_GAPS);
        if took >= LONGEST_TURN && !is_told {
            self.gap_told = Some(now);
            warn!(
                message_id = journal::LOOP_STOOD_STILL,
                "the loop that enforces the permit stood still for {took}"
            );
        }
    }

    /// Ends a turn of the loop: feeds the watchdog and extends the service manager's timeouts.
    pub(super) fn turn_ended(&mut self) {
        let now = clock::now();
        self.hold_lifeline(now);
        // A message that was not delivered is out of date, so a new one is made.
        let message =
            if notify::waits() { self.watchdog.anew(now) } else { self.watchdog.turn(now) };
        match message {
            Some(message) => message.say(),
            None => notify::say_again(),
        }
        // The service manager ignores the messages of a clean-up that is not the unit's main process. That
        // one never retries.
        let is_heard =
            !self.environment.is_clean_up || self.after_failure == AfterFailure::RetryOnce;
        let starts = !self.serving && !self.machine.borrow().is_idle();
        let is_busy = starts || self.stopping != Stopping::No;
        if is_busy && is_heard && self.extension.is_due(now) {
            Extension::ask(self.watchdog.anew(now));
        }
    }

    /// Sets how long this process may stand still before it is killed.
    fn hold_lifeline(&mut self, now: Moment) {
        let (is_clean_up, role) = (self.environment.is_clean_up, self.transitions.role_end());
        self.watchdog.hold(now, &self.machine.borrow(), is_clean_up, role);
    }

    /// Adjusts the watchdog to the permit machine's orders: before a promote, for an urgent demote,
    /// and when nothing is active any more.
    pub(super) fn set_watchdog(&mut self, order: &Order) {
        let now = clock::now();
        let fence = self.machine.borrow().permit().map_or(Span::ZERO, |permit| permit.fence);
        let message = match order {
            Order::MarkActing(permit) => {
                if self.watchdog.is_there() && !self.watchdog.covers(permit.fence) {
                    info!(
                        "a fence window of {} is too short for the watchdog: if this process \
                         freezes, this node may stay active for longer",
                        permit.fence
                    );
                }
                self.watchdog.act(now, permit.fence)
            }
            Order::Demote { urgent: true, .. } => {
                let end = self.machine.borrow().emergency_end().unwrap_or(now);
                self.watchdog.let_go(now, end, fence)
            }
            Order::Escalate { epoch, limit } => {
                let has = self.transitions.escalates_by(*epoch).hooks.escalation_budget();
                self.watchdog.escalate(now, limit.latest(now.plus(has)), fence)
            }
            // Killing this process would not speed up a demote that is stuck, or a record that waits for
            // a disk.
            Order::Alarm(ExecutorAlarm::LettingGoFailed(_)) | Order::MarkIdle { .. } => {
                self.hold_lifeline(now);
                self.watchdog.rest(now)
            }
            Order::Idle { .. } => self.watchdog.rest(now),
            Order::Promote { .. } | Order::Demote { .. } | Order::Say(_) | Order::Alarm(_) => None,
        };
        if let Some(message) = message {
            message.say();
        }
    }

    /// After each demote: reports its duration to the elector, and saves it for the next executor.
    pub(super) fn share_demote_times(&self) {
        let present = self.readiness.present();
        let changed = self.transitions.demote_times().borrow_mut().take_changed(present);
        if let Some(measured) = changed {
            self.tell(ToElector::Demotes(measured.times.clone()));
            self.records.write(move || measured.save());
        }
    }
}

/// Less than the time between SIGTERM and SIGKILL.
const LAST_RECORDS: Span = Span::from_millis(500);
/// A quarter of the lease of the profile `lan`.
const LONGEST_TURN: Span = Span::from_millis(100);
const BETWEEN_GAPS: Span = Span::from_secs(10);

#[cfg(test)]
mod tests {
    use election::{Epoch, Executor, Marker, Permit};

    use super::*;
    use crate::executor::bench::{Bench, LONG, run};
    use crate::ipc::marker::MarkerFile;

    /// The rest of that turn starts the next elector, which takes long on a busy host.
    #[test]
    fn the_kill_timer_stops_as_soon_as_a_demote_has_failed() {
        run(async {
            let bench = Bench::new();
            let (now, epoch) = (clock::now(), Epoch(7));
            let mut machine = Executor::start(now, Marker::Missing, None, LONG, Span::ZERO, LONG);
            let until = now.plus(Span::from_secs(3_600));
            machine.handle_permit(now, Permit { epoch, until, fence: LONG });
            let environment = bench.environment();
            let marker = MarkerFile::new(&bench.path("run"));
            let mut daemon = Daemon::new(environment, machine, marker).expect("threads");
            daemon.hold_lifeline(now);
            assert!(daemon.watchdog.would_kill());
            {
                let mut machine = daemon.machine.borrow_mut();
                machine.handle_revoke(now, epoch);
                machine.handle_demoted(now.plus(LONG), false);
                machine.handle_escalated(now.plus(LONG), false);
            }
            daemon.set_watchdog(&Order::Alarm(ExecutorAlarm::LettingGoFailed(epoch)));
            assert!(!daemon.watchdog.would_kill());
        });
    }
}
