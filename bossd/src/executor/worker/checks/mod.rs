//! The checks of `[[check]]`, except those of interfaces, which the network thread does
//! ([`crate::executor::network`]). Each check is a local task. It looks again when an event says that
//! something has changed; only the programs of `run` are started at each interval. There is one file
//! for each kind. [`verdict`] turns what they see into the state of a check.

mod file;
mod process;
mod run;
mod unit;
pub(in crate::executor) mod verdict;
mod waits;

use std::rc::Rc;

use control::model::Check;
use election::Moment;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::messages::{FromWorker, ToWorker};
use super::pause;
use super::run::{News, Work};
use crate::clock;
use crate::config::{CheckConfig, CheckKind, Config};
use crate::executor::runner::tree::Spared;
use crate::local_task::spawn_local;
use unit::UnitConnection;
use verdict::CheckVerdict;

/// What one look has seen: a success, with the last line of the program's output, or what is wrong.
type Look = Result<Option<String>, String>;

/// Returns the work that runs the checks.
#[allow(clippy::unnecessary_wraps, reason = "the same type as for the other kinds of work")]
pub(super) fn work(news: &News, spared: &Spared) -> Option<Box<dyn Work>> {
    let (news, spared) = (news.clone(), spared.clone());
    Some(Box::new(Checks { news, spared, systemd: Rc::default(), running: Vec::new() }))
}

struct Checks {
    news: News,
    spared: Spared,
    /// One connection for all units.
    systemd: Rc<UnitConnection>,
    running: Vec<RunningCheck>,
}

struct RunningCheck {
    config: CheckConfig,
    task: JoinHandle<()>,
    /// The task ends when this is dropped.
    _wanted: watch::Sender<()>,
}

/// Something that tells when it may have changed.
trait CheckSource {
    async fn look(&mut self) -> Look;

    /// Waits until it is time for another look. Can be cancelled without a loss.
    async fn change(&mut self);
}

/// Tells the executor what the looks mean.
struct CheckReporter {
    verdict: CheckVerdict,
    news: News,
}

impl Work for Checks {
    fn set_config(&mut self, config: &Rc<Config>) {
        let mut before = std::mem::take(&mut self.running);
        for check in &config.checks {
            if let CheckKind::Interface(_) = check.kind {
                continue;
            }
            let at = before.iter().position(|running| running.config.name == check.name);
            let running = match at.map(|at| before.swap_remove(at)) {
                Some(running) if running.config.tests_like(check) => running,
                other => self.start(check, config, other.map(|other| other.task)),
            };
            self.running.push(running);
        }
    }

    fn handle(&mut self, _message: &ToWorker) {}
}

impl Checks {
    /// Starts a check, after an earlier one with its name has ended.
    fn start(
        &self,
        check: &CheckConfig,
        config: &Rc<Config>,
        before: Option<JoinHandle<()>>,
    ) -> RunningCheck {
        let (wanted, mut stop) = watch::channel(());
        let verdict = CheckVerdict::new(check, clock::wall_s());
        let reporter = CheckReporter { verdict, news: self.news.clone() };
        let (check, config) = (check.clone(), config.clone());
        let (spared, systemd) = (self.spared.clone(), self.systemd.clone());
        let running = check.clone();
        let task = spawn_local(async move {
            if let Some(before) = before {
                // An error means that it has ended by a panic.
                let _ = before.await;
            }
            if let CheckKind::Run(argv) = &check.kind {
                // Its program must be ended, so it is not cancelled.
                let program = run::program(&check, argv, &config);
                return run::repeat(&program, &check, &spared, reporter, stop).await;
            }
            tokio::select! {
                () = stopped(&mut stop) => {}
                () = watch_events(&check, systemd, reporter) => {}
            }
        });
        RunningCheck { config: running, task, _wanted: wanted }
    }
}

async fn watch_events(check: &CheckConfig, systemd: Rc<UnitConnection>, reporter: CheckReporter) {
    let every = check.interval;
    match &check.kind {
        CheckKind::Process(name) => attend(process::ProcessCheck::new(name, every), reporter).await,
        CheckKind::Unit(name) => attend(unit::Unit::new(name, systemd), reporter).await,
        CheckKind::File(path) => attend(file::WatchedFile::new(path, every), reporter).await,
        CheckKind::Run(_) | CheckKind::Interface(_) => {}
    }
}

/// Looks after each event, and again while the state is in doubt.
async fn attend(mut subject: impl CheckSource, mut reporter: CheckReporter) {
    loop {
        let look = subject.look().await;
        reporter.take_event(look);
        tokio::select! {
            biased;
            () = subject.change() => {}
            () = until(reporter.verdict.look_again_at()) => {}
        }
    }
}

/// Stays pending without a moment.
async fn until(moment: Option<Moment>) {
    match moment {
        Some(moment) => pause(moment.left_until_either(clock::now())).await,
        None => std::future::pending().await,
    }
}

/// Returns when the check is not wanted any more.
async fn stopped(stop: &mut watch::Receiver<()>) {
    while stop.changed().await.is_ok() {}
}

impl CheckReporter {
    fn take(&mut self, look: Look) {
        let told = self.verdict.take(look, clock::wall_s());
        self.tell(told);
    }

    fn take_event(&mut self, look: Look) {
        let told = self.verdict.take_event(look, clock::now(), clock::wall_s());
        self.tell(told);
    }

    fn tell(&self, told: Option<Check>) {
        if let Some(check) = told {
            // An error means that the worker ends.
            let _ = self.news.send(FromWorker::Check(check));
        }
    }
}
