//! The elector's life under the executor (PROTOCOL.md 4, X2). It is started when nothing is active,
//! or while a failed demote (X7) or its record (X5) is retried. It is killed if it hangs. After its
//! end, its exit status decides whether another one starts.

use std::io;

use election::{Epoch, Moment};
use tokio::sync::oneshot;
use tracing::{error, info};

use super::Daemon;
use super::elector_watch::{Hangs, SILENCE};
use super::stop::Stopping;
use crate::clock;
use crate::executor::address_watch::{AddressChange, NodeStage};
use crate::executor::followers::UnitProblems;
use crate::executor::next_start::NextStartProblem;
use crate::executor::settings_copy::CopyProblem;
use crate::executor::stand_in::StandIn;
use crate::executor::supervise::{Elector, Restart, StartedElector};
use crate::executor::tls_files::Trouble;
use crate::ipc::{Part, StartUp, ToElector};
use crate::local_task::spawn_local;
use crate::{journal, sysexits, systemd};

impl Daemon {
    /// Starts the next elector once nothing of this node is active. While a demote is retried, the
    /// elector is told that effects may be active: it votes, but does not lead (X7).
    pub(super) fn start_elector_if_due(&mut self) {
        let now = clock::now();
        // When either clock says so: this pause protects nothing, so it must not outlast a suspend.
        let due = self.restart_at.is_none_or(|at| at.over_when_either(now));
        let is_there = self.elector.is_some() || self.starting.is_some() || self.reaping.is_some();
        if is_there || self.stopping != Stopping::No || !self.may_serve() || !due {
            return;
        }
        if self.readiness.ready(now).is_none() {
            // The end of the first check of the hooks wakes the loop.
            return;
        }
        self.restart_at = None;
        match self.environment.start_elector() {
            Ok(starting) => self.starting = Some(starting),
            Err(error) => self.elector_refused(&error),
        }
    }

    /// Returns whether an elector may run: nothing is active and that is recorded, or the elector
    /// is told that effects may be active (X5, X7).
    fn may_serve(&self) -> bool {
        self.is_at_rest() || self.machine.borrow().is_stuck() || self.lacks_record()
    }

    /// Handles the end of a start: the process runs, or could not be started.
    #[inline(never)]
    pub(super) fn handle_elector_started(&mut self, started: io::Result<StartedElector>) {
        self.starting = None;
        // A demote that was stuck may have succeeded meanwhile, while its record still waits for a
        // disk. Then the next elector has to announce it.
        if self.stopping != Stopping::No || !self.may_serve() {
            // Dropping the channel ends the process.
            return;
        }
        match started.and_then(Elector::of) {
            Ok(elector) => self.introduce(elector),
            Err(error) => self.elector_refused(&error),
        }
    }

    fn elector_refused(&mut self, error: &io::Error) {
        error!(message_id = journal::SYSTEM_REFUSES, "the elector cannot be started: {error}");
        self.judge_end(None);
    }

    /// Sends everything that a new elector must know, in the order in which it reads it.
    fn introduce(&mut self, elector: Elector) {
        let now = clock::now();
        let lacks_record = self.lacks_record();
        let (last_epoch, stuck) = {
            let machine = self.machine.borrow();
            (machine.last_epoch().0, machine.is_stuck() || lacks_record)
        };
        let ready = self.readiness.ready(now).unwrap_or(Ok(()));
        let environment = &self.environment;
        let Some(serving) = &environment.serving else { return };
        // If this process died, no other one would demote.
        let is_alone = environment.config.may_be_boss()
            && !systemd::is_unit()
            && !environment.stand_in.as_ref().is_some_and(StandIn::runs);
        elector.to.send(ToElector::Start(Box::new(StartUp {
            sources: environment.sources.clone(),
            reloaded: environment.reloaded.clone(),
            shadow: environment.config.node.shadow,
            host_name: environment.host_name.clone(),
            tls: serving.tls.clone(),
            last_epoch,
            stuck,
            lacks_record,
            ready,
            served: self.serving,
            last_directory: self.last_directory,
            demotes: self.transitions.demote_times().borrow().all(),
            runner: environment.runner_in_use.clone(),
            executor_pid: std::process::id(),
            cleans_up: serving.user.is_none() && is_alone,
            health: self.health.report(),
            role: self.transitions.active_role(),
            settings_copy: self.settings_copy.latest().or(serving.settings_copy.as_ref()).cloned(),
            store: serving.store.clone(),
        })));
        self.elector_watch.heard(now);
        self.machine.borrow_mut().handle_channel_opened();
        self.tokens.introduce(elector.to.clone());
        self.elector = Some(elector);
        if lacks_record {
            // The machine answers with "idle", which waits for the record.
            self.machine.borrow_mut().handle_revoke(now, Epoch(last_epoch));
        }
        let hooks = self.readiness.report();
        self.tell(hooks);
        self.tell(ToElector::TlsTrouble(self.tls_watch.known()));
        self.tell(ToElector::Addresses(self.virtual_addresses.clone()));
        self.tell_authority(self.authority.known());
        self.tell(ToElector::Trouble { with: Part::Units, why: self.target_watch.known() });
        self.tell(ToElector::Trouble { with: Part::Configuration, why: self.next_start.known() });
        self.tell(ToElector::Trouble { with: Part::SettingsCopy, why: self.settings_copy.known() });
        if let Some(count) = self.process_count.known() {
            self.tell(ToElector::Processes(count));
        }
        (self.told_run_directory, self.told_hooks, self.told_role) = (None, None, None);
        self.tell(ToElector::Alarm(self.alarm_text.clone()));
        self.tell(ToElector::PromoteFailed(self.promote_failed.clone()));
        self.tell(ToElector::Tasks(self.tasks.clone()));
        if self.sleep.is_asleep() {
            self.tell(ToElector::Sleep);
        }
    }

    /// Tells a running elector what has changed on this node. Kills one that hangs: its permit is
    /// long over, and a new one can take part again.
    pub(super) fn look_after_elector(&mut self, now: Moment) {
        let hangs = self.elector_watch.hangs(now).filter(|_| self.serving);
        let Some(elector) = &mut self.elector else { return };
        if let Some(hangs) = hangs {
            let what = match hangs {
                Hangs::PermitExpired => "let its permit expire without a message".to_owned(),
                Hangs::IdleIgnored => {
                    "does not react to the message that this node is idle".to_owned()
                }
                Hangs::Silent => format!("has sent nothing for {SILENCE}"),
            };
            error!(message_id = journal::ELECTOR_HANGS, "the elector {what}: killing it");
            elector.kill();
        } else {
            self.readiness.look_again(now);
        }
        if let Some(hooks) = self.readiness.new_report() {
            self.tell(hooks);
        }
        if self.serving && self.elector_watch.is_alive_due(now) {
            self.tell(ToElector::Alive);
        }
        if self.readiness.is_in_order() && self.stopping == Stopping::No {
            self.transitions.repeat_missed(now);
        }
        if let Some(health) = self.health.news() {
            self.tell(ToElector::Health(Box::new(health)));
        }
        // The copies of the hooks are removed with the end of the reign, which the last check may
        // not have seen yet.
        let changed = self.readiness.changed().filter(|_| !self.is_at_rest()).cloned();
        if changed != self.told_hooks {
            self.told_hooks.clone_from(&changed);
            self.tell(ToElector::Trouble { with: Part::Hooks, why: changed });
        }
        if self.renewal.is_busy(now) {
            self.tls_watch.forget();
        } else if let Some(serving) = &self.environment.serving
            && let Some(Trouble(why)) =
                self.tls_watch.look(now, &self.environment.config, &serving.tls)
        {
            self.tell(ToElector::TlsTrouble(why));
        }
        let file = &self.environment.sources.cluster.path;
        if let Some(NextStartProblem(why)) =
            self.next_start.look(now, file, &self.environment.config)
        {
            self.tell(ToElector::Trouble { with: Part::Configuration, why });
        }
        if let Some(count) = self.process_count.look(now) {
            self.tell(ToElector::Processes(count));
        }
        let certificate = &self.environment.config.tls.certificate;
        if let Some(CopyProblem(why)) = self.settings_copy.look(now, certificate) {
            self.tell(ToElector::Trouble { with: Part::SettingsCopy, why });
        }
        let idle = self.is_at_rest().then(|| self.machine.borrow().last_epoch().0);
        let acting = self.transitions.acting(now);
        if let Some(UnitProblems(why)) = self.target_watch.look(now, idle, acting.is_some()) {
            self.tell(ToElector::Trouble { with: Part::Units, why });
        }
        if self.target_watch.take_stopped() && acting.is_some() {
            self.transitions.reassert_for("what follows the boss was stopped".to_owned());
        }
        let stage = match (idle, acting) {
            (Some(last), _) => NodeStage::Idle(last),
            (None, Some(epoch)) => NodeStage::Acts(epoch.0),
            (None, None) => NodeStage::Changes,
        };
        self.look_after_addresses(now, stage);
    }

    /// Has the hooks restore addresses that something else has removed.
    fn look_after_addresses(&mut self, now: Moment, stage: NodeStage) {
        let found = self.addresses.as_mut().and_then(|addresses| addresses.look(now, stage));
        let why = match found {
            None => return,
            Some(AddressChange::Gone(what)) => return self.transitions.reassert_for(what),
            Some(AddressChange::StillGone(what, why)) => {
                self.transitions.reassert_for(what);
                Some(why)
            }
            Some(AddressChange::Restored) => None,
        };
        self.tell(ToElector::Trouble { with: Part::Addresses, why });
    }

    /// X2, in this order: the channel is closed unread, the process is killed and reaped, the hooks
    /// demote, the machine is idle, a new elector gets a new channel. The demote does not wait for
    /// the reaping, because the permit ends at once. The next elector starts when both are done.
    pub(super) fn handle_elector_ended(&mut self) {
        let Some(elector) = self.elector.take() else { return };
        let now = clock::now();
        self.machine.borrow_mut().handle_channel_closed(now);
        self.transitions.end_role_without_elector(now);
        self.fences.results.forget();
        self.look_ups.results.forget();
        self.reloads.elector_ended();
        let (reaped, reaping) = oneshot::channel();
        self.reaping = Some(reaping);
        let end = elector.end();
        spawn_local(async move {
            let _ = reaped.send(end.await);
        });
    }

    pub(super) fn handle_reaped(&mut self, status: Option<u8>) {
        self.reaping = None;
        match self.stopping {
            Stopping::No => self.judge_end(status),
            Stopping::Asked { .. } => {
                self.stopping = Stopping::Demoting { status: sysexits::OK };
            }
            Stopping::Demoting { .. } | Stopping::Hooks { .. } | Stopping::Done { .. } => {}
        }
    }

    fn judge_end(&mut self, status: Option<u8>) {
        let how = match status {
            Some(status) if sysexits::is_final(status) => {
                self.stopping = Stopping::Demoting { status };
                return;
            }
            Some(sysexits::REPLACED) => {
                info!("starting the elector again, with a new incarnation");
                return self.restart_elector();
            }
            Some(sysexits::IO) => {
                "ended, because the content of its disk is unknown (exit 74)".to_owned()
            }
            Some(status) => format!("ended with status {status}"),
            None => "was killed".to_owned(),
        };
        error!(message_id = journal::ELECTOR_ENDED, "the elector {how}");
        self.restart_elector();
    }

    /// Starts the next elector after a delay, unless too many have ended lately.
    fn restart_elector(&mut self) {
        match self.restarts.record(clock::now()) {
            Restart::After(delay) => self.restart_at = Some(clock::now().plus(delay)),
            Restart::TooMany => {
                let what = "the elector ended five times within a minute";
                error!(message_id = journal::GIVES_UP, "{what}: bossd gives up (exit 70)");
                self.stopping = Stopping::Demoting { status: sysexits::SOFTWARE };
            }
        }
    }
}
