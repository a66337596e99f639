//! The executor's loop (PROTOCOL.md 4, X1 to X6). Events come in, the permit machine decides, and
//! its orders are carried out in order. The loop waits only for events: hooks run in their own task
//! and report, and whatever waits for a disk, a program or a service runs on a thread. A timer ends
//! the permit.
#![deny(clippy::disallowed_methods)]

mod drive_role;
mod elector;
mod elector_watch;
mod messages;
mod network;
mod offer_reload;
mod orders;
mod renewal_orders;
mod stop;
mod tell;
mod wakeup;
mod worker;

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use control::task::Task;
use election::{Epoch, Executor, Moment};
use tokio::sync::{mpsc, oneshot};
use tracing::{error, warn};

use elector_watch::ElectorWatch;
use offer_reload::Reloads;
use orders::Recording;
use stop::Stopping;
use wakeup::Wakeup;

use super::address_watch::Addresses;
use super::authority::AuthorityWatch;
use super::by_hand::ByHand;
use super::clean_up::AfterFailure;
use super::environment::Environment;
use super::fence::{FenceCommands, Fenced};
use super::followers::TargetWatch;
use super::health::ServerHealth;
use super::look_ups::{LookUpProcesses, LookedUp};
use super::next_start::NextStart;
use super::process_count::ProcessCount;
use super::readiness::Readiness;
use super::record::records::Records;
use super::renewal::Renewal;
use super::settings_copy::CopyKeeper;
use super::sleep::{Sleep, SleepSignal};
use super::state_json::{ReportedBoss, StateJson};
use super::supervise::{Elector, Restarts, StartedElector};
use super::tls_files::TlsWatch;
use super::tokens::TokenKeeper;
use super::transition::{Outcome, Transitions};
use super::worker::keeper::WorkerKeeper;
use crate::clock::{self, AlarmTimer};
use crate::ipc::marker::MarkerFile;
use crate::ipc::{DirectoryId, ToElector};
use crate::memory::WholeProgram;
use crate::systemd::{Extension, watchdog::Watchdog};
use crate::{journal, sysexits};

/// The executor at work.
pub struct Daemon {
    environment: Environment,
    /// Shared with the hooks' task, which asks it before each effect.
    machine: Rc<RefCell<Executor>>,
    marker: MarkerFile,
    transitions: Transitions,
    outcomes: mpsc::UnboundedReceiver<Outcome>,
    elector: Option<Elector>,
    /// The elector's process that is being started.
    starting: Option<oneshot::Receiver<io::Result<StartedElector>>>,
    /// An elector that ended is killed and reaped beside the loop. One that hangs in the kernel
    /// must not delay the handling of a failed hook.
    reaping: Option<oneshot::Receiver<Option<u8>>>,
    restarts: Restarts,
    fences: FenceCommands,
    sleep: Sleep,
    look_ups: LookUpProcesses,
    tokens: TokenKeeper,
    /// When the next elector starts.
    restart_at: Option<Moment>,
    stopping: Stopping,
    /// What follows if the demote of a stop fails.
    after_failure: AfterFailure,
    /// How often SIGTERM has arrived. The daemon can also end for reasons of its own.
    told_to_stop: u8,
    /// An elector of this daemon has served.
    serving: bool,
    /// The state directory of the last elector.
    last_directory: Option<DirectoryId>,
    reloads: Reloads,
    tls_watch: TlsWatch,
    renewal: Renewal,
    settings_copy: CopyKeeper,
    authority: AuthorityWatch,
    next_start: NextStart,
    process_count: ProcessCount,
    target_watch: TargetWatch,
    records: Records,
    whole_program: WholeProgram,
    /// The record that is being written. The machine's orders wait for it.
    recording: Option<Recording>,
    /// The epoch whose promote was not recorded, and so must not run.
    unrecorded: Option<Epoch>,
    /// `None` if no hook runs.
    addresses: Option<Addresses>,
    /// What the network thread has told last.
    virtual_addresses: Vec<control::model::VirtualAddress>,
    /// The marker may say "acting".
    recorded: bool,
    /// Something was promoted since this host booted and may still be active.
    acted_since_boot: bool,
    /// What is wrong with the run directory.
    run_trouble: Option<String>,
    /// The last such problem that the elector was told.
    told_run_directory: Option<String>,
    /// What the elector was told about changed hook files.
    told_hooks: Option<String>,
    /// What the elector was told about processes of a role that do not end.
    told_role: Option<String>,
    /// An alarm that has not ended.
    alarm_text: Option<String>,
    /// Why the last promote failed; `None` after a successful one.
    promote_failed: Option<String>,
    by_hand: ByHand,
    readiness: Readiness,
    health: ServerHealth,
    worker: WorkerKeeper,
    /// What the worker has told about its tasks, for the next elector.
    tasks: Vec<Task>,
    state_json: StateJson,
    /// The boss that the elector reported.
    known: Option<ReportedBoss>,
    elector_watch: ElectorWatch,
    watchdog: Watchdog,
    extension: Extension,
    alarm: AlarmTimer,
    /// When the last turn of the loop began, and when the next one was due at the latest.
    turned: Moment,
    armed: Moment,
    /// When a gap was last logged.
    gap_told: Option<Moment>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Stop in order. A second one stops at once.
    Terminate,
    Child,
    Hangup,
    /// Ignored. Without a handler it would end the process.
    User,
}

impl Daemon {
    /// Starts with the machine as the marker and the state file left it (X5).
    pub(super) fn new(
        environment: Environment,
        machine: Executor,
        marker: MarkerFile,
    ) -> io::Result<Self> {
        let recorded = !machine.is_idle();
        let acted_since_boot = marker.acted_since_boot();
        let state_json = StateJson::start(&environment.config)?;
        let machine = Rc::new(RefCell::new(machine));
        let (sender, outcomes) = mpsc::unbounded_channel();
        let fences = FenceCommands::new(environment.spared.clone());
        let watches = !environment.is_clean_up && !environment.config.node.shadow;
        let sleep = if watches { Sleep::watched() } else { Sleep::unwatched() };
        let user = environment.serving.as_ref().and_then(|serving| serving.user.as_ref());
        let user = user.map(|user| (user.uid.as_raw(), user.gid.as_raw()));
        let look_ups = LookUpProcesses::new(user, environment.spared.clone());
        let tokens = TokenKeeper::new(&environment.config.node.run_directory);
        let records = Records::start()?;
        let mut transitions =
            Transitions::new(&environment, machine.clone(), records.clone(), sender);
        let target = environment.target.clone();
        let config = environment.config.clone();
        let addresses = watches.then(|| Addresses::new(&config));
        let survivors = environment.runner.survivors().clone();
        let mounts = transitions.mounts().clone();
        let by_hand = ByHand::new(&config.node.record_directory(), survivors.clone(), mounts);
        let health = ServerHealth::new(&config);
        let starter = environment.serving.as_ref().map(|serving| serving.starter.clone());
        let spared = environment.spared.clone();
        let worker = WorkerKeeper::new(starter, spared, survivors.clone());
        transitions.set_worker(worker.orders().clone());
        let readiness = Readiness::new(config, target.clone(), survivors);
        environment.runner.record_hooks(&environment.config.node.record_directory())?;
        let target_watch = TargetWatch::new(target, environment.spared.clone(), records.clone());
        Ok(Self {
            environment,
            machine,
            marker,
            transitions,
            outcomes,
            elector: None,
            starting: None,
            reaping: None,
            restarts: Restarts::default(),
            fences,
            sleep,
            look_ups,
            tokens,
            restart_at: None,
            stopping: Stopping::No,
            after_failure: AfterFailure::End,
            told_to_stop: 0,
            serving: false,
            last_directory: None,
            reloads: Reloads::default(),
            tls_watch: TlsWatch::default(),
            renewal: Renewal::default(),
            settings_copy: CopyKeeper::default(),
            authority: AuthorityWatch::default(),
            next_start: NextStart::default(),
            process_count: ProcessCount::default(),
            target_watch,
            records,
            whole_program: WholeProgram::default(),
            recording: None,
            unrecorded: None,
            addresses,
            virtual_addresses: Vec::new(),
            recorded,
            acted_since_boot,
            run_trouble: None,
            told_run_directory: None,
            told_hooks: None,
            told_role: None,
            alarm_text: None,
            promote_failed: None,
            by_hand,
            readiness,
            health,
            worker,
            tasks: Vec::new(),
            state_json,
            known: None,
            elector_watch: ElectorWatch::new(clock::now()),
            watchdog: Watchdog::of_unit(clock::now()),
            extension: Extension::default(),
            alarm: AlarmTimer::new()?,
            turned: clock::now(),
            armed: clock::now(),
            gap_told: None,
        })
    }

    /// Demotes what an earlier daemon may have left active (`--clean-up`). Starts no elector.
    pub(super) async fn clean_up(mut self, after_failure: AfterFailure) -> u8 {
        self.after_failure = after_failure;
        self.stopping = Stopping::Demoting { status: sysexits::OK };
        let (_none, signals) = mpsc::unbounded_channel();
        self.run(signals).await
    }

    /// Runs until it is told to stop, and returns the exit status.
    pub async fn run(mut self, mut signals: mpsc::UnboundedReceiver<Signal>) -> u8 {
        self.configure_worker();
        loop {
            self.carry_out_orders();
            self.prepare_to_give_up();
            self.share_demote_times();
            self.tell_run_directory();
            self.end_if_due();
            self.start_elector_if_due();
            self.go_on_with_renewal(clock::now());
            self.go_on_with_reload(clock::now());
            let is_idle = !self.has_something_to_give_up();
            self.sleep.go_on_if_due(is_idle, self.elector.is_some());
            if let Stopping::Done { status } = self.stopping {
                self.write_last_records().await;
                return status;
            }
            self.tell_state();
            self.turn_ended();
            let wake = self.wake();
            self.armed = wake.latest(clock::now());
            if let Err(error) = self.alarm.set(wake) {
                error!(
                    message_id = journal::SYSTEM_REFUSES,
                    "timerfd: {error}: the end of the permit could not be noticed"
                );
                return sysexits::SYSTEM;
            }
            self.tell_gap(self.turned);
            let wakeup = self.next_wakeup(&mut signals).await;
            self.tell_gap(self.armed);
            self.turned = clock::now();
            self.handle(wakeup);
        }
    }

    fn handle(&mut self, wakeup: Wakeup) {
        let now = clock::now();
        let wakeup = match wakeup {
            // Handled before the timeout: hooks that have just demoted are not called again.
            Wakeup::Outcome(outcome) => {
                self.handle_outcome(now, outcome);
                Wakeup::Time
            }
            other => other,
        };
        if let Some(permit) = self.machine.borrow().runs_out(now) {
            self.elector_watch.permit_expired(now, permit);
        }
        self.machine.borrow_mut().handle_timeout(now);
        self.transitions.end_role_in_time(now);
        match wakeup {
            Wakeup::Elector(Some(message)) => self.handle_message(now, message),
            Wakeup::Elector(None) => self.handle_elector_ended(),
            Wakeup::Recorded(recorded) => self.handle_recorded(recorded),
            Wakeup::Network(news) => self.handle_network(now, news),
            Wakeup::Started(started) => self.handle_elector_started(started),
            Wakeup::Reaped(status) => self.handle_reaped(status),
            Wakeup::Read(read) => self.handle_read(read),
            Wakeup::Sleep(signal) => self.handle_sleep(signal),
            Wakeup::LookedUp(LookedUp { ask, answer }) => {
                self.tell(ToElector::LookedUp { ask, answer });
            }
            Wakeup::Worker(news) => self.handle_worker(news),
            Wakeup::Fenced(Fenced { run, outcome }) => {
                self.tell(ToElector::Fenced { run, outcome });
            }
            Wakeup::Signal(Signal::Terminate) => self.handle_terminate(now),
            Wakeup::Signal(Signal::Child) => {
                self.environment.runner.reap();
                if let Some(stand_in) = &self.environment.stand_in {
                    stand_in.look_after();
                }
            }
            Wakeup::Signal(Signal::Hangup) => self.reloads.ask(None),
            Wakeup::Signal(Signal::User) | Wakeup::Outcome(_) | Wakeup::Time => {}
        }
        let is_stuck = self.machine.borrow().is_stuck();
        if is_stuck && let Some(epoch) = self.by_hand.declared(now) {
            self.machine.borrow_mut().handle_let_go_by_hand(epoch);
        }
        self.transitions.start_reassert(now);
        self.transitions.link_new_files(now);
        self.look_after_health(now);
        self.look_after_role(now);
        if self.stopping == Stopping::No {
            self.transitions.start_members(now);
            self.transitions.start_messages(now);
        }
        self.look_after_elector(now);
        self.end_late_stop(now);
    }

    #[inline(never)]
    fn handle_outcome(&mut self, now: Moment, outcome: Outcome) {
        let outcome = self.transitions.finished(outcome);
        if let Some(Outcome::Promoted { success, why_not }) = &outcome
            && (*success || why_not.is_some())
        {
            self.promote_failed.clone_from(why_not);
            self.tell(ToElector::PromoteFailed(why_not.clone()));
        }
        let mut machine = self.machine.borrow_mut();
        match outcome {
            Some(Outcome::Promoted { success, .. }) => machine.handle_promoted(now, success),
            Some(Outcome::Demoted { success }) => machine.handle_demoted(now, success),
            Some(Outcome::Escalated { success }) => machine.handle_escalated(now, success),
            Some(Outcome::Stopped) => {
                if let Stopping::Hooks { status } = self.stopping {
                    self.stopping = Stopping::Done { status };
                }
            }
            Some(Outcome::Notified | Outcome::RoleTasks { .. }) | None => {}
        }
    }

    fn handle_sleep(&mut self, signal: SleepSignal) {
        match signal {
            SleepSignal::Suspending if self.elector.is_some() => {
                self.sleep.wait();
                self.tell(ToElector::Sleep);
            }
            SleepSignal::Suspending => self.sleep.wait(),
            SleepSignal::Resumed if self.sleep.is_asleep() => {
                self.sleep.woke();
                self.tell(ToElector::Woke);
            }
            SleepSignal::Resumed => {}
        }
    }

    fn tell(&self, message: ToElector) {
        if let Some(elector) = &self.elector
            && !elector.to.send(message)
        {
            warn!("the elector does not read the executor's messages");
        }
    }
}
