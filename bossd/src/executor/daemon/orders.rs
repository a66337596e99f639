//! Carries out the permit machine's orders, in their order: the marker before and after the effects
//! (X5), hooks, the escalation, and messages to the elector. Records are written on a thread. Only
//! the orders after a record wait for it.

use std::io;
use std::time::Duration;

use election::{Epoch, ExecutorAlarm, Marker, Moment, Order, Permit, Reason, Span};
use tokio::sync::oneshot;
use tracing::{debug, error, warn};

use super::Daemon;
use super::stop::Stopping;
use crate::clock;
use crate::executor::stand_in::Activity;
use crate::ipc::{Part, ToElector, reason_text};
use crate::memory::NotInMemory;
use crate::{journal, sysexits};

/// If the run directory does not answer within this time, the node does not promote.
const PATIENCE: Span = Span::from_secs(2);
/// The same for the disk with the program. It is shorter, so that the log names the right disk.
const READING: Duration = Duration::from_millis(1_500);
/// How long to wait before a record that could not be written is tried again.
const AGAIN: Span = Span::from_secs(1);
/// How long the cluster waits for the record "idle". Then this node stops leading.
const FOR_IDLE: Span = Span::from_secs(5);

/// A record that is being written.
pub(super) enum Recording {
    /// "Effects of this epoch may be active."
    Acting { epoch: Epoch, until: Moment, written: oneshot::Receiver<Recorded> },
    /// "Nothing is active." The cluster waits for it `until` then; `None` if that is over.
    Idle { epoch: Epoch, until: Option<Moment>, written: oneshot::Receiver<Recorded> },
    /// The same after a failure. It is tried again at `at`.
    IdleAgain { epoch: Epoch, until: Option<Moment>, at: Moment },
}

/// The result of writing a record.
#[derive(Debug)]
pub(super) struct Recorded {
    result: Result<(), NotRecorded>,
    /// The record on disk may say "acting".
    says_acting: bool,
}

#[derive(Debug, thiserror::Error)]
enum NotRecorded {
    #[error(transparent)]
    Disk(#[from] io::Error),
    /// "Acting" is not written then.
    #[error(transparent)]
    Program(#[from] NotInMemory),
}

impl Recording {
    /// Returns when the loop has to check it.
    pub(super) fn wake(&self) -> Option<Moment> {
        match self {
            Self::Acting { until, .. } => Some(*until),
            Self::Idle { until, .. } => *until,
            Self::IdleAgain { until, at, .. } => Some(until.map_or(*at, |it| it.earliest(*at))),
        }
    }
}

/// Stays pending while nothing is written. It can be cancelled without a loss.
pub(super) async fn recorded(recording: &mut Option<Recording>) -> Recorded {
    match recording {
        Some(Recording::Acting { written, .. } | Recording::Idle { written, .. }) => {
            written.await.unwrap_or_else(|_| Recorded {
                result: Err(io::Error::other("the thread that writes has ended").into()),
                says_acting: true,
            })
        }
        Some(Recording::IdleAgain { .. }) | None => std::future::pending().await,
    }
}

impl Daemon {
    /// Carries out the machine's orders, after a write that takes too long was given up, and one that
    /// has failed was repeated. Does not wait for tasks that an order starts.
    pub(super) fn carry_out_orders(&mut self) {
        let due = self.recording.as_ref().and_then(Recording::wake);
        if due.is_some_and(|at| at.over_when_either(clock::now())) {
            match self.recording.take() {
                Some(Recording::Acting { epoch, .. }) => {
                    // The record may still reach the disk.
                    self.recorded = true;
                    self.cannot_promote(epoch, "its disk does not answer");
                }
                Some(Recording::IdleAgain { epoch, until, .. }) => {
                    let is_over = until.is_some_and(|it| it.over_when_either(clock::now()));
                    if is_over {
                        self.give_way(epoch);
                    }
                    self.mark_idle(epoch, until.filter(|_| !is_over));
                }
                Some(Recording::Idle { epoch, written, .. }) => {
                    self.recording = Some(Recording::Idle { epoch, until: None, written });
                    self.note_unrecorded_idle("its disk does not answer");
                    self.give_way(epoch);
                }
                None => {}
            }
        }
        while self.recording.is_none() {
            let order = self.machine.borrow_mut().next_order();
            let Some(order) = order else { return };
            self.set_watchdog(&order);
            self.carry_out(&order);
        }
    }

    /// Returns whether nothing is active and that is recorded.
    pub(super) fn is_at_rest(&self) -> bool {
        self.recording.is_none() && self.machine.borrow().is_idle()
    }

    /// Returns whether nothing is active, and the cluster waits no longer for the record of that. A write
    /// that hangs does not count, because a new elector would hang on the same file.
    pub(super) fn lacks_record(&self) -> bool {
        matches!(self.recording, Some(Recording::IdleAgain { until: None, .. }))
            && self.machine.borrow().is_idle()
    }

    /// Returns whether a promote is due that has not begun. It will use the configuration of that moment.
    pub(super) fn promote_waits(&self) -> bool {
        matches!(self.recording, Some(Recording::Acting { .. })) || self.transitions.promote_waits()
    }

    /// Returns whether this node has effects of the boss or a role.
    pub(super) fn has_something_to_give_up(&self) -> bool {
        !self.is_at_rest() || self.transitions.has_role()
    }

    /// Keeps all code in memory while this node has something to give up. Tells the stand-in whether it has.
    pub(super) fn prepare_to_give_up(&mut self) {
        let is_active = self.has_something_to_give_up();
        self.whole_program.set_needed(clock::now(), is_active);
        if let Some(stand_in) = &self.environment.stand_in {
            let (as_boss, in_role) = (!self.is_at_rest(), self.transitions.has_role_for_hooks());
            stand_in.tell_activity(Activity { as_boss, in_role });
        }
    }

    #[inline(never)]
    fn carry_out(&mut self, order: &Order) {
        match *order {
            Order::MarkActing(permit) => {
                // It is still the old one if the last "idle" could not be recorded.
                self.keep_configuration();
                self.mark_acting(permit);
            }
            Order::Promote { epoch } if self.unrecorded == Some(epoch) => {
                self.transitions.nothing_started();
                self.machine.borrow_mut().handle_promoted(clock::now(), false);
            }
            Order::Promote { epoch } => self.transitions.promote(epoch),
            Order::Demote { epoch, limit, urgent } => {
                if let Some(end) = self.machine.borrow().emergency_end()
                    && let Some(stand_in) = &self.environment.stand_in
                {
                    stand_in.tell_fence_end(epoch, end);
                }
                self.tell(ToElector::Demoting { epoch: epoch.0 });
                self.transitions.explain_demote(self.own_reason(urgent));
                self.transitions.demote(epoch, limit, urgent);
            }
            Order::Escalate { epoch, limit } => {
                self.transitions.escalate(epoch, limit, self.acted_since_boot);
            }
            Order::MarkIdle { epoch } => {
                // From now on no timer ends this process if it freezes.
                self.tell(ToElector::EffectsEnded { epoch: epoch.0 });
                self.mark_idle(epoch, Some(clock::now().plus(FOR_IDLE)));
            }
            Order::Say(word) => self.tell(ToElector::Report(word.into())),
            Order::Alarm(alarm) => {
                if matches!(alarm, ExecutorAlarm::LettingGoFailed(_)) {
                    self.record_failed_demote();
                }
                let (message_id, boss_epoch) = journal::alarm(&alarm);
                error!(message_id, boss_epoch, "{alarm}");
                self.tell(ToElector::Alarm(Some(alarm.to_string())));
                self.alarm_text = Some(alarm.to_string());
            }
            Order::Idle { last } => {
                if self.elector.is_some() {
                    self.elector_watch.told_idle(clock::now());
                }
                debug!("nothing of this node is active, last epoch {last}");
                self.end_alarm();
                self.transitions.start_follow();
            }
        }
    }

    fn end_alarm(&mut self) {
        if self.alarm_text.take().is_some() {
            self.tell(ToElector::Alarm(None));
        }
    }

    /// Returns the reason of a demote that the elector has not ordered.
    fn own_reason(&self, urgent: bool) -> String {
        match (urgent, &self.elector) {
            (false, _) => reason_text(Reason::PromoteFailed),
            (true, Some(_)) => reason_text(Reason::LeaseOver),
            (true, None) if self.told_to_stop > 0 => reason_text(Reason::Leaving),
            (true, None) => "the elector has ended".to_owned(),
        }
    }

    /// X5: written before the first effect, and when the demote has its code.
    fn mark_acting(&mut self, permit: Permit) {
        let (marker, in_memory) = (self.marker.clone(), self.whole_program.require(READING));
        let written = self.records.ask(move || {
            let record = || {
                in_memory()?;
                marker.write_acting(permit).map_err(NotRecorded::Disk)
            };
            let result = record();
            // The record may have reached the disk despite an error.
            let says_acting = !matches!(marker.read(), Marker::Idle { .. } | Marker::Missing);
            Recorded { result, says_acting }
        });
        // A confirmation that is only queued would freeze with this process.
        let promoting = ToElector::Promoting { epoch: permit.epoch.0 };
        let written = match &self.elector {
            Some(elector) => elector.to.deliver_before(promoting, written),
            None => written,
        };
        let until = clock::now().plus(PATIENCE);
        self.recording = Some(Recording::Acting { epoch: permit.epoch, until, written });
    }

    /// X5, X7: makes sure that the marker says "acting". After a reboot only this node's claim says so,
    /// and the next boss replaces the claim. Then neither the next start nor `--clean-up --by-hand`
    /// would know of the effects.
    fn record_failed_demote(&self) {
        let Some(permit) = self.machine.borrow().permit() else { return };
        let (marker, is_of_this_boot) = (self.marker.clone(), self.acted_since_boot);
        self.records.write(move || {
            let result = match marker.read() {
                Marker::Acting { epoch, .. } if epoch == permit.epoch => Ok(()),
                _ if is_of_this_boot => marker.write_acting(permit),
                _ => marker.write_acting_before(permit),
            };
            if let Err(error) = result {
                let (path, epoch) = (marker.path().display(), permit.epoch);
                warn!(
                    message_id = journal::NOT_RECORDED,
                    "{path}: {error}: cannot record that epoch {epoch} may still be active"
                );
            }
        });
    }

    /// X5: written after the last effect is gone, and before the elector is told "idle".
    fn mark_idle(&mut self, epoch: Epoch, until: Option<Moment>) {
        // A reader of state.json must not see MASTER when another node may be boss.
        let withdraw_master = self.state_json.withdraw_master(clock::now());
        let marker = self.marker.clone();
        let written = self.records.ask(move || {
            let result = withdraw_master.write().and_then(|()| marker.write_idle(epoch));
            Recorded { says_acting: result.is_err(), result: result.map_err(NotRecorded::Disk) }
        });
        self.recording = Some(Recording::Idle { epoch, until, written });
    }

    /// Handles the end of a write.
    #[inline(never)]
    pub(super) fn handle_recorded(&mut self, recorded: Recorded) {
        let Recorded { result, says_acting } = recorded;
        match self.recording.take() {
            Some(Recording::Acting { epoch, .. }) => {
                self.recorded = says_acting;
                self.acted_since_boot |= says_acting;
                match result {
                    Ok(()) => self.run_trouble = None,
                    Err(NotRecorded::Disk(error)) => self.cannot_promote(epoch, &error.to_string()),
                    Err(why) => self.lacks_means_to_demote(epoch, &why),
                }
            }
            Some(Recording::Idle { epoch, until, .. }) => match result {
                Ok(()) => {
                    self.recorded = false;
                    self.acted_since_boot = false;
                    self.state_json.settled();
                    self.run_trouble = None;
                    self.keep_configuration();
                    let forget = self.transitions.forgetting();
                    self.records.write(move || forget.carry_out());
                }
                Err(error) if self.recorded => self.cannot_record_idle(epoch, until, &error),
                // "Acting" was never recorded, so the old record is good enough: the next start
                // demotes once more because of the claim, which does no harm.
                Err(error) => {
                    let path = self.marker.path().display();
                    warn!(
                        message_id = journal::NOT_RECORDED,
                        "{path}: {error}: nothing had been promoted"
                    );
                }
            },
            other => self.recording = other,
        }
    }

    /// Without the record there must be no effect, so the promote fails.
    fn cannot_promote(&mut self, epoch: Epoch, why: &str) {
        let path = self.marker.path().display().to_string();
        error!(message_id = journal::NOT_RECORDED, "{path}: {why}: not promoting");
        self.refuse_promote(epoch, format!("{path} cannot be written: {why}"));
        self.run_trouble = Some(format!(
            "{path} cannot be written, and without it this node cannot be boss: {why}"
        ));
    }

    /// A node that could not demote in time must have no effect, so the promote fails.
    fn lacks_means_to_demote(&mut self, epoch: Epoch, why: &NotRecorded) {
        error!(message_id = journal::PROMOTE_FAILED, "not promoting: {why}");
        self.refuse_promote(epoch, why.to_string());
    }

    /// Lets the promote of this epoch fail before its first hook. The status shows `why`.
    fn refuse_promote(&mut self, epoch: Epoch, why: String) {
        self.unrecorded = Some(epoch);
        self.promote_failed = Some(why);
        self.tell(ToElector::PromoteFailed(self.promote_failed.clone()));
    }

    /// Nothing is active, but the record says otherwise. The elector is not told "idle" until it is
    /// written. If this process ends, the clean-up demotes again and writes the record.
    fn cannot_record_idle(&mut self, epoch: Epoch, until: Option<Moment>, error: &NotRecorded) {
        self.note_unrecorded_idle(&error.to_string());
        if self.stopping == Stopping::No && !self.environment.is_clean_up {
            let at = clock::now().plus(AGAIN);
            self.recording = Some(Recording::IdleAgain { epoch, until, at });
        } else {
            // It would keep the lease until a clean-up has written the record.
            if let Some(elector) = &mut self.elector {
                elector.kill();
            }
            self.stopping = Stopping::Done { status: sysexits::IO };
        }
    }

    /// X5: makes the elector stop leading. An alarm about the demote no longer holds.
    fn give_way(&mut self, epoch: Epoch) {
        self.end_alarm();
        self.tell(ToElector::NotRecorded { epoch: epoch.0 });
    }

    /// Puts the problem into the log, once, and into the status.
    fn note_unrecorded_idle(&mut self, problem: &str) {
        let path = self.marker.path().display();
        let why = format!("{path}: {problem}: cannot record that nothing is active on this node");
        if self.run_trouble.as_ref() != Some(&why) {
            error!(message_id = journal::NOT_RECORDED, "{why}");
        }
        self.run_trouble = Some(why);
    }

    /// Tells the elector about problems with the run directory, and when they have ended.
    pub(super) fn tell_run_directory(&mut self) {
        let full = || {
            let directory = self.environment.config.node.run_directory.display();
            let text = format!(
                "{directory} is full: state.json, which tells scripts which node is boss, may be \
                 missing at times. Free some space (df {directory})"
            );
            self.state_json.has_no_room().then_some(text)
        };
        let why = self.run_trouble.clone().or_else(full);
        if why == self.told_run_directory {
            return;
        }
        if let Some(why) = why.as_ref().filter(|_| self.run_trouble.is_none()) {
            warn!(message_id = journal::NO_STATE_JSON, "{why}");
        }
        self.told_run_directory.clone_from(&why);
        self.tell(ToElector::Trouble { with: Part::RunDirectory, why });
    }
}
