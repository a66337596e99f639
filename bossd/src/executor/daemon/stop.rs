//! How the executor stops: the elector leaves in order or is killed, the hooks demote, the `stop`
//! hooks run, and the process exits with a status that tells how it went.

use election::{Moment, Span};
use tracing::{info, warn};

use super::Daemon;
use crate::executor::clean_up::AfterFailure;
use crate::ipc::ToElector;
use crate::{journal, sysexits, systemd};

/// How much longer than the demote hooks an elector may take to stop in order.
const LEAVE: Span = Span::from_secs(3);

/// The stage of a stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stopping {
    No,
    /// The elector was told to stop, and has until then.
    Asked {
        until: Moment,
        /// A demote has failed, and the elector votes during one more attempt.
        is_last_attempt: bool,
    },
    /// The elector has ended and no other is started. The process ends once nothing is active.
    Demoting {
        status: u8,
    },
    /// The `stop` hooks run, if there are any.
    Hooks {
        status: u8,
    },
    Done {
        status: u8,
    },
}

impl Daemon {
    /// Handles SIGTERM: stops in order the first time, at once the second time.
    pub(super) fn handle_terminate(&mut self, now: Moment) {
        // X7: no start follows a stop.
        self.told_to_stop = self.told_to_stop.saturating_add(1);
        let ends = self.told_to_stop > 1 || self.environment.is_clean_up;
        self.after_failure = AfterFailure::retry_unless(ends);
        if !ends {
            self.machine.borrow_mut().retry_anew(now);
        }
        match (self.stopping, &self.elector) {
            // An elector that does not serve yet has nothing to hand over.
            (Stopping::No, Some(elector)) if self.serving => {
                info!(message_id = journal::STOPPING, "stopping: demoting and handing over");
                systemd::stopping();
                elector.to.send(ToElector::Leave);
                let until = now.plus(self.environment.config.hooks.timeout).plus(LEAVE);
                let is_last_attempt = self.machine.borrow().is_stuck();
                self.stopping = Stopping::Asked { until, is_last_attempt };
            }
            (Stopping::No | Stopping::Asked { .. }, _) => {
                info!(message_id = journal::STOPPING, "stopping at once");
                self.stop_at_once();
            }
            (Stopping::Demoting { .. } | Stopping::Hooks { .. } | Stopping::Done { .. }, _) => {}
        }
    }

    /// Handles the time limit of a stop in order. A demote that has failed gets its retry (X7), and
    /// an elector that has not left is killed.
    pub(super) fn end_late_stop(&mut self, now: Moment) {
        let Stopping::Asked { until, is_last_attempt } = &mut self.stopping else { return };
        let mut machine = self.machine.borrow_mut();
        if !*is_last_attempt && machine.is_stuck() && until.over_when_either(now) {
            machine.retry_anew(now);
            *is_last_attempt = true;
        }
        let is_idle = machine.is_idle();
        drop(machine);
        if *is_last_attempt && !is_idle {
            // Each hook has its own time in the retry, whose failure ends the stop.
            *until = until.latest(now.plus(LEAVE));
        }
        if !until.over_when_either(now) {
            return;
        }
        if is_idle {
            let what = "the elector did not stop in time: killing it";
            warn!(message_id = journal::ELECTOR_HANGS, "{what}");
        } else {
            let what = "stopping at once: the demote did not end within the timeout of the hooks";
            info!(message_id = journal::STOPPING, "{what}");
        }
        self.stop_at_once();
    }

    pub(super) fn stop_at_once(&mut self) {
        self.stopping = Stopping::Demoting { status: sysexits::OK };
        self.starting = None;
        if let Some(elector) = &mut self.elector {
            elector.kill();
        }
        self.handle_elector_ended();
    }

    /// Ends a stop once no elector runs and nothing is active: the `stop` hooks run last. If a
    /// demote has failed ([`AfterFailure`]), the process ends without them; the next start finds
    /// "acting" and tries again.
    pub(super) fn end_if_due(&mut self) {
        let is_last_attempt =
            matches!(self.stopping, Stopping::Asked { is_last_attempt: true, .. });
        if is_last_attempt && self.machine.borrow().has_retried() {
            self.stop_at_once();
        }
        if self.elector.is_some() || self.reaping.is_some() {
            return;
        }
        let Stopping::Demoting { status } = self.stopping else { return };
        let is_clean_up = self.environment.is_clean_up;
        let has_failed = match self.after_failure {
            AfterFailure::End => self.machine.borrow().is_stuck(),
            AfterFailure::RetryOnce => self.machine.borrow().has_retried(),
        };
        if has_failed {
            self.stopping = Stopping::Done { status: sysexits::SOFTWARE };
        } else if self.is_at_rest() && !self.transitions.is_giving_up_role(is_clean_up) {
            self.stopping = Stopping::Hooks { status };
            if is_clean_up || !self.serving {
                self.stopping = Stopping::Done { status };
            } else {
                self.transitions.stop();
            }
        }
    }
}
