//! Keeps a worker running while the configuration has something to do for it. A worker that ends or
//! hangs is replaced, after everything that it left running was killed. All of this is one local task,
//! and the permit's loop only gets its news. Nothing runs until a worker is needed.

use std::io;
use std::pin::pin;
use std::process::ExitStatus;

use election::Span;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tracing::{info, warn};

use super::handle::{WorkerOrders, WorkerProcess};
use super::messages::{FromWorker, InUse, ToWorker};
use super::orphans::{await_unread, end_orphans, end_programs_below, end_trees};
use super::store_program::PROGRAM;
use super::{MARK, Rest, pause};
use crate::clock;
use crate::config::{self, CheckKind, Config, Sources};
use crate::executor::environs::Environs;
use crate::executor::runner::survivors::Survivors;
use crate::executor::runner::tree::orphans::{TasksOf, orphans};
use crate::executor::runner::tree::{Spared, SparedGuard, Watched};
use crate::executor::stamp::{Origin, Stamp};
use crate::executor::starter::Starter;
use crate::executor::supervise::{Restart, Restarts};
use crate::journal;
use crate::local_task::spawn_local;

/// The executor's side of the workers.
pub(in crate::executor) struct WorkerKeeper {
    /// `None` in a clean-up, which has no worker.
    starter: Option<Starter>,
    spared: Spared,
    survivors: Survivors,
    orders: WorkerOrders,
    /// `None` until a worker is needed for the first time.
    job: Option<watch::Sender<Option<WorkerJob>>>,
    sender: mpsc::UnboundedSender<WorkerNews>,
    news: mpsc::UnboundedReceiver<WorkerNews>,
}

/// What the executor learns from the workers.
#[derive(Debug)]
pub(in crate::executor) enum WorkerNews {
    Said(FromWorker),
    /// No worker has given a sign of life for 5 seconds: the results of its checks are out of date.
    Silent,
}

/// What a worker has to do.
#[derive(Debug, Clone)]
pub(in crate::executor) struct WorkerJob {
    pub(in crate::executor) sources: Sources,
    /// The default name of this member.
    pub(in crate::executor) host_name: String,
    pub(in crate::executor) in_use: InUse,
    /// Some of its tasks must not run on two servers.
    pub(in crate::executor) is_exclusive: bool,
}

impl WorkerJob {
    /// Returns whether a worker has anything to do with this configuration.
    pub(in crate::executor) fn is_in(config: &Config) -> bool {
        // The network thread looks at interfaces.
        let is_work = |kind: &CheckKind| !matches!(kind, CheckKind::Interface(_));
        config.checks.iter().any(|check| is_work(&check.kind))
            || !config.tasks.is_empty()
            || config.score_program.is_some()
            || config::store_of(config).is_some_and(|address| address.starts_with(PROGRAM))
    }

    fn message(self) -> ToWorker {
        let Self { sources, host_name, in_use, is_exclusive: _ } = self;
        ToWorker::Configuration { sources: Box::new(sources), host_name, in_use }
    }
}

impl WorkerKeeper {
    /// Processes of the boss's tasks that survive a dead worker are added to the `survivors`.
    pub(in crate::executor) fn new(
        starter: Option<Starter>,
        spared: Spared,
        survivors: Survivors,
    ) -> Self {
        let (sender, news) = mpsc::unbounded_channel();
        Self {
            starter,
            spared,
            survivors,
            orders: WorkerOrders::default(),
            job: None,
            sender,
            news,
        }
    }

    /// Sets the job, at the start and after each reload. `None` ends the worker.
    pub(in crate::executor) fn set_job(&mut self, job: Option<WorkerJob>) {
        if let Some(present) = &self.job {
            present.send_replace(job);
        } else if let Some(starter) = self.starter.clone().filter(|_| job.is_some()) {
            let spared = self.spared.clone();
            let launch = move || {
                let (spared, runtime) = (spared.clone(), Handle::current());
                starter.run(move || {
                    let _runtime = runtime.enter();
                    WorkerProcess::spawn(&spared)
                })
            };
            self.start(Box::new(launch), job, TURN);
        }
    }

    fn start(&mut self, launch: Launch, job: Option<WorkerJob>, turn: Span) {
        let (sender, job) = watch::channel(job);
        self.job = Some(sender);
        let life = WorkerLife {
            launch,
            job,
            orders: self.orders.clone(),
            news: self.sender.clone(),
            spared: self.spared.clone(),
            survivors: self.survivors.clone(),
            restarts: Restarts::default(),
            logged: None,
            turn,
            silent: 0,
            was_exclusive: false,
        };
        spawn_local(life.run());
    }

    /// Returns the orders to the present worker and all later ones.
    pub(in crate::executor) fn orders(&self) -> &WorkerOrders {
        &self.orders
    }

    /// Returns the next news. Stays pending while there is no worker. It can be cancelled without a
    /// loss.
    pub(in crate::executor) async fn next(&mut self) -> WorkerNews {
        match self.news.recv().await {
            Some(news) => news,
            // This has a sender itself.
            None => std::future::pending().await,
        }
    }
}

/// Starts the process of a worker.
type Launch = Box<dyn Fn() -> oneshot::Receiver<io::Result<WorkerProcess>>>;

/// The task that runs one worker after the other.
struct WorkerLife {
    launch: Launch,
    job: watch::Receiver<Option<WorkerJob>>,
    orders: WorkerOrders,
    news: mpsc::UnboundedSender<WorkerNews>,
    spared: Spared,
    survivors: Survivors,
    restarts: Restarts,
    /// Why the last worker was replaced, until one has run for [`STABLE`].
    logged: Option<String>,
    /// How long to wait for a sign of life at a time. If this process stood still or slept, that is one
    /// turn at most, and then it reads what the worker has sent.
    turn: Span,
    /// The turns since the last sign of life of any worker.
    silent: u32,
    /// A job of the present worker was [exclusive](WorkerJob::is_exclusive).
    was_exclusive: bool,
}

/// Why a worker is not used any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WorkerEnd {
    /// It has ended by itself, or was killed.
    Ended,
    /// It has sent nothing for too long.
    Hangs,
    /// There is nothing to do for it.
    Idle,
}

impl WorkerLife {
    async fn run(mut self) {
        while self.is_needed().await {
            let starting = (self.launch)();
            let started = self.meanwhile(starting).await;
            let why = match started.unwrap_or_else(|gone| Err(io::Error::other(gone))) {
                Ok(worker) => self.serve(worker).await,
                Err(error) => Some(format!("cannot be started: {error}")),
            };
            let Some(why) = why else {
                self.silent = 0;
                continue;
            };
            if self.logged.as_ref() != Some(&why) {
                warn!(message_id = journal::WORKER_ENDED, "the process that runs the checks {why}");
                self.logged = Some(why);
            }
            let delay = match self.restarts.record(clock::now()) {
                Restart::After(delay) => delay,
                Restart::TooMany => LONGEST_DELAY,
            };
            self.meanwhile(pause(delay)).await;
        }
    }

    /// Waits until there is something to do. Returns `false` if the daemon has ended.
    async fn is_needed(&mut self) -> bool {
        let is_needed = self.job.wait_for(Option::is_some).await.is_ok();
        is_needed && self.job.has_changed().is_ok()
    }

    /// Uses a worker until its end. Returns why it must be replaced; `None` if it is not needed.
    async fn serve(&mut self, mut worker: WorkerProcess) -> Option<String> {
        let job = self.job.borrow_and_update().clone();
        let end = match job {
            Some(job) => {
                self.was_exclusive = job.is_exclusive;
                worker.to.send(job.message());
                self.orders.set(&worker);
                self.attend(&mut worker).await
            }
            None => WorkerEnd::Idle,
        };
        self.orders.close();
        let pid = worker.pid.as_raw();
        if end == WorkerEnd::Hangs {
            self.meanwhile(end_programs_below(worker.pid)).await;
        }
        let status = self.meanwhile(worker.end(end == WorkerEnd::Hangs)).await;
        self.orders.waited_for();
        let survivors = [
            (TasksOf::Boss, self.survivors.clone()),
            (TasksOf::Role, self.orders.survivors_of_roles().clone()),
        ];
        let spared = self.spared.clone();
        self.meanwhile(end_programs(pid, self.was_exclusive, spared, survivors)).await;
        match end {
            WorkerEnd::Ended => Some(text(status)),
            WorkerEnd::Hangs => Some("did not answer and was killed".to_owned()),
            WorkerEnd::Idle => None,
        }
    }

    /// Passes on what the worker says, and the changes of its job.
    async fn attend(&mut self, worker: &mut WorkerProcess) -> WorkerEnd {
        let mut silent = 0;
        let (mut stable, rest) = (pin!(pause(STABLE)), Rest::new());
        loop {
            tokio::select! {
                biased;
                () = stable.as_mut(), if self.logged.is_some() => {
                    self.logged = None;
                    info!("the process that runs the checks works again");
                }
                message = worker.from.recv() => {
                    let Some(message) = message else { return WorkerEnd::Ended };
                    (silent, self.silent) = (0, 0);
                    if !matches!(message, FromWorker::Alive) {
                        let _ = self.news.send(WorkerNews::Said(message));
                    }
                }
                changed = self.job.changed() => {
                    let job = self.job.borrow_and_update().clone();
                    let Some(job) = job.filter(|_| changed.is_ok()) else { return WorkerEnd::Idle };
                    self.was_exclusive |= job.is_exclusive;
                    worker.to.send(job.message());
                }
                () = rest.take(self.turn) => {
                    silent += 1;
                    self.turn_passes();
                    if silent == TURNS {
                        return WorkerEnd::Hangs;
                    }
                }
            }
        }
    }

    /// Waits for an event while no worker serves.
    async fn meanwhile<T>(&mut self, event: impl Future<Output = T>) -> T {
        let mut event = pin!(event);
        loop {
            tokio::select! {
                biased;
                result = event.as_mut() => return result,
                () = pause(self.turn) => self.turn_passes(),
            }
        }
    }

    fn turn_passes(&mut self) {
        self.silent = self.silent.saturating_add(1);
        if self.silent == TURNS {
            let _ = self.news.send(WorkerNews::Silent);
        }
    }
}

fn text(status: io::Result<ExitStatus>) -> String {
    match status {
        Ok(status) => format!("has ended ({status})"),
        Err(error) => format!("has ended ({error})"),
    }
}

/// Kills the programs of a worker that has ended. They are children of this process now.
async fn end_programs(
    worker: i32,
    was_exclusive: bool,
    spared: Spared,
    survivors: [(TasksOf, Survivors); 2],
) {
    // Without a time limit: the next worker must not start while tasks of this one may still run.
    let find = async || {
        let spared = spared.clone();
        tokio::task::spawn_blocking(move || orphans(&spared)).await.unwrap_or_default()
    };
    let below = end_trees(worker, &find, &spared).await;
    let of_worker = || Environs::of(MARK, &worker.to_string());
    let mut environs =
        of_worker().or_disguised(Stamp::of_any(Origin::Worker), None).among_orphans();
    let mut left = end_orphans(&mut environs, find).await;
    let marked = of_worker().search(left.clone()).await.having;
    left.retain(|pid| !below.contains(pid));
    left.extend(below);
    // Nothing tells whether these belong to a task, if there was any.
    let unmarked: Vec<_> = left.iter().copied().filter(|pid| !marked.contains(pid)).collect();
    for (_, survivors) in survivors.iter().filter(|_| was_exclusive) {
        survivors.add_of_tasks(&unmarked);
        survivors.add_of_tasks(environs.in_place_of_unsearched());
        for pid in environs.unread() {
            await_unread(pid, &environs, survivors);
        }
    }
    if left.is_empty() {
        return;
    }
    warn!(
        message_id = journal::WORKER_ENDED,
        "processes {:?} of checks or tasks have survived SIGKILL (see ps -l)", left
    );
    // A demote must wait for the tasks of the boss, and the end of a role for those of the role.
    for (whose, survivors) in survivors {
        let mut environs = whose.search();
        survivors.add_of_tasks(&environs.search(left.clone()).await.having);
        if was_exclusive {
            survivors.add_of_tasks(environs.held());
        } else {
            // They are checks, which keep neither an escalation nor an operator from ending a demote.
            survivors.add(environs.held());
        }
        // From this look on, a later process with the same id is not taken for one of them.
        survivors.still_there().await;
    }
    // All of them belong to no hook, and no search may take them for one.
    let spare = |pid: &i32| spared.spare(pid.cast_unsigned());
    let guards: Vec<SparedGuard> = left.iter().map(spare).collect();
    spawn_local(async move {
        for pid in left {
            let Some(process) = Watched::find(pid).await else { continue };
            while process.may_live().await {
                pause(BETWEEN_LOOKS).await;
            }
        }
        drop(guards);
    });
}

/// A worker tells every second that it is alive.
const TURN: Span = Span::from_millis(2_500);
/// After as many turns without a sign of life, a worker hangs.
const TURNS: u32 = 2;
/// The pause between two workers, if one after the other ends.
const LONGEST_DELAY: Span = Span::from_secs(5);
/// After this time, the end of a worker is a new problem, and is logged again.
const STABLE: Span = Span::from_secs(60);
const BETWEEN_LOOKS: Span = Span::from_secs(1);

#[cfg(test)]
mod tests;
