//! Reloads the configuration of a running daemon, after SIGHUP or a request on the control socket.
//! The files are read on a thread and offered to the elector. Either both processes apply them or
//! neither does. Only one reload runs at a time: a request that comes meanwhile is answered by the
//! next one.

use std::rc::Rc;

use control::reload::{Effect, ReloadOutcome};
use election::{Moment, Span};
use tokio::sync::oneshot;
use tracing::{error, info, warn};

use super::Daemon;
use super::stop::Stopping;
use crate::executor::environment::Environment;
use crate::executor::read_anew::{NewFiles, PresentFiles, ReloadScope, read_anew};
use crate::executor::record::remembered::{self, SavedConfig};
use crate::executor::record::tasks;
use crate::ipc::{AppliedReload, ToElector};
use crate::{clock, journal, logging, systemd};

/// How long to wait for the files, in case their disk hangs.
const READING: Span = Span::from_secs(5);
/// More than the control socket has connections. Beyond this, the oldest requests are dropped:
/// their clients have given up.
const ASKS: usize = 256;

/// Requested reloads, and the one that runs.
#[derive(Default)]
pub(super) struct Reloads {
    /// The running elector serves.
    elector_serves: bool,
    wanted: Option<Wanted>,
    /// The requests that the next reload answers.
    asks: Vec<u64>,
    under_way: Option<UnderWay>,
    /// The applied configuration is not yet saved for a clean-up.
    unkept: bool,
}

/// What the next reload reads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    /// The certificates, because they were renewed.
    Certificates,
    /// The configuration, too.
    Everything,
}

struct UnderWay {
    asks: Vec<u64>,
    stage: ReloadStage,
}

enum ReloadStage {
    Reading {
        found: oneshot::Receiver<Read>,
        until: Moment,
    },
    /// The files are valid, and wait for an elector that serves.
    Sound(Box<NewFiles>),
    /// The elector checks them.
    Offered(Box<NewFiles>),
}

/// The valid configuration, or what is wrong with the files.
pub(super) type Read = Result<Box<NewFiles>, Vec<String>>;

impl Reloads {
    /// Requests a reload: by a signal, or for a client that waits for an answer.
    pub(super) fn ask(&mut self, client: Option<u64>) {
        self.wanted = Some(Wanted::Everything);
        self.asks.extend(client);
        let surplus = self.asks.len().saturating_sub(ASKS);
        self.asks.drain(..surplus);
    }

    /// Requests a reload of the certificates only.
    pub(super) fn ask_for_certificates(&mut self) {
        self.wanted.get_or_insert(Wanted::Certificates);
    }

    /// Returns whether every requested reload has ended.
    pub(super) fn is_idle(&self) -> bool {
        self.under_way.is_none() && self.wanted.is_none()
    }

    /// Valid files can be offered to the elector from now on.
    pub(super) fn elector_serves(&mut self) {
        self.elector_serves = true;
    }

    /// The waiting clients were connected to that elector, so they are dropped. What it was offered
    /// is offered to the next one.
    pub(super) fn elector_ended(&mut self) {
        self.elector_serves = false;
        self.asks.clear();
        if let Some(mut under_way) = self.under_way.take() {
            under_way.asks.clear();
            under_way.stage = match under_way.stage {
                ReloadStage::Offered(found) => ReloadStage::Sound(found),
                other => other,
            };
            self.under_way = Some(under_way);
        }
    }

    /// Returns when reading has taken too long.
    pub(super) fn wake(&self) -> Option<Moment> {
        match &self.under_way {
            Some(UnderWay { stage: ReloadStage::Reading { until, .. }, .. }) => Some(*until),
            _ => None,
        }
    }

    /// Returns the result of reading the files. Stays pending while none are read. It can be
    /// cancelled without a loss.
    pub(super) async fn read(&mut self) -> Read {
        match &mut self.under_way {
            Some(UnderWay { stage: ReloadStage::Reading { found, .. }, .. }) => match found.await {
                Ok(found) => found,
                Err(_) => Err(vec!["the files could not be read: the reader ended".to_owned()]),
            },
            _ => std::future::pending().await,
        }
    }
}

impl Daemon {
    /// Starts a requested reload, offers what was read, and ends a read that takes too long.
    pub(super) fn go_on_with_reload(&mut self, now: Moment) {
        if self.stopping != Stopping::No || !self.serving {
            return;
        }
        if self.reloads.wake().is_some_and(|until| until.over_when_either(now)) {
            let why = format!("the files could not be read within {READING}: check the disk");
            self.refuse_reload(vec![why]);
        }
        if self.reloads.under_way.is_none()
            && let Some(wanted) = self.reloads.wanted.take()
        {
            let Some(serving) = &self.environment.serving else { return };
            let scope = if wanted == Wanted::Everything {
                info!("reloading the configuration and the certificates");
                ReloadScope::Everything(self.environment.sources.cluster.path.clone())
            } else {
                info!("reloading the certificates");
                let reloaded = self.environment.reloaded.as_ref();
                let sources = reloaded.unwrap_or(&self.environment.sources).clone();
                ReloadScope::Certificates { sources }
            };
            systemd::reloading();
            let before = PresentFiles {
                config: (*self.environment.config).clone(),
                tls: serving.tls.clone(),
                store: serving.store.clone().ok(),
                host_name: self.environment.host_name.clone(),
            };
            let (done, found) = oneshot::channel();
            let thread = std::thread::Builder::new().name("reload".to_owned());
            // If the thread cannot be started, the sender is dropped, which counts as an answer.
            let _ = thread.spawn(move || drop(done.send(read_and_record(scope, &before))));
            let asks = std::mem::take(&mut self.reloads.asks);
            let stage = ReloadStage::Reading { found, until: now.plus(READING) };
            self.reloads.under_way = Some(UnderWay { asks, stage });
        }
        let Some(under_way) = self.reloads.under_way.take() else { return };
        let stage = match under_way.stage {
            ReloadStage::Sound(found) if self.reloads.elector_serves => {
                self.tell(ToElector::Reload(Box::new(found.anew.clone())));
                ReloadStage::Offered(found)
            }
            other => other,
        };
        self.reloads.under_way = Some(UnderWay { asks: under_way.asks, stage });
    }

    pub(super) fn handle_read(&mut self, read: Read) {
        match read {
            Err(problems) => self.refuse_reload(problems),
            Ok(found) => {
                if let Some(under_way) = &mut self.reloads.under_way {
                    under_way.stage = ReloadStage::Sound(found);
                }
            }
        }
    }

    /// The elector has accepted or refused the files.
    #[inline(never)]
    pub(super) fn handle_taken(&mut self, taken: Result<AppliedReload, Vec<String>>) {
        let Some(UnderWay { stage: ReloadStage::Offered(_), .. }) = &self.reloads.under_way else {
            return;
        };
        let AppliedReload { changes: of_cluster, notes: of_elector } = match taken {
            Ok(taken) => taken,
            Err(problems) => return self.refuse_reload(problems),
        };
        let Some(UnderWay { asks, stage: ReloadStage::Offered(found) }) =
            self.reloads.under_way.take()
        else {
            return;
        };
        let (mut changes, mut notes) = (found.changes.clone(), found.notes.clone());
        notes.extend(of_elector);
        self.apply(*found);
        changes.extend(of_cluster);
        let taken = changes.iter().filter(|change| change.effect == Effect::Taken).count();
        info!(message_id = journal::RELOADED, "reloaded; changes taken: {taken}");
        for change in &changes {
            let shown = |value: &Option<String>| value.clone().unwrap_or_else(|| "none".to_owned());
            let (key, old, new) = (&change.key, shown(&change.old), shown(&change.new));
            match change.why.as_ref() {
                None => info!("{key}: {old} -> {new}"),
                Some(why) => warn!(
                    message_id = journal::FILE_DIFFERS,
                    "{key}: {old} stays, the file has {new}: {why}"
                ),
            }
        }
        for note in &notes {
            warn!("{note}");
        }
        let outcome =
            ReloadOutcome { node: self.me(), taken: true, changes, problems: Vec::new(), notes };
        self.finish_reload(asks, outcome);
    }

    /// Applies the new files. Hooks that already run are not affected.
    fn apply(&mut self, found: NewFiles) {
        let NewFiles { anew, config, changes: _, notes: _ } = found;
        let config = Rc::new(config);
        let before = &self.environment.config.hooks;
        // X2: an urgent demote keeps the escalation with which it began.
        let cleans_up_otherwise = (config.hooks.on_fence_failure != before.on_fence_failure
            || config.hooks.directory != before.directory)
            && self.machine.borrow().emergency_end().is_none();
        logging::set_level(config.log.level);
        let (escalation, graceful) = (config.hooks.escalation_budget(), config.hooks.timeout);
        self.machine.borrow_mut().set_budgets(escalation, graceful);
        self.transitions.set_config(config.clone());
        self.readiness.set_config(config.clone());
        if let Some(addresses) = &mut self.addresses {
            addresses.set_config(&config);
        }
        self.health.set_config(&config);
        self.process_count.hurry(clock::now());
        self.environment.config = config;
        let Environment { reloaded, sources, .. } = &mut self.environment;
        self.reloads.unkept |= anew.sources != *reloaded.as_ref().unwrap_or(sources);
        *reloaded = Some(anew.sources);
        self.configure_worker();
        if self.machine.borrow().is_idle() || self.promote_waits() {
            self.keep_configuration();
        } else if let Some(sources) =
            self.environment.reloaded.clone().filter(|_| cleans_up_otherwise)
        {
            let directory = self.environment.config.node.run_directory.clone();
            self.records.write(move || remembered::keep_reload(&directory, sources));
        }
        if let Some(serving) = &mut self.environment.serving {
            serving.tls = anew.tls;
            if let Some(store) = anew.store {
                serving.store = Ok(store);
            }
        }
        if let Some(trouble) = self.tls_watch.renewed() {
            self.tell(ToElector::TlsTrouble(trouble.0));
        }
    }

    /// Saves the reloaded configuration for a clean-up, once nothing is active that was promoted
    /// with the old files.
    pub(super) fn keep_configuration(&mut self) {
        if let Some(sources) = &self.environment.reloaded
            && std::mem::take(&mut self.reloads.unkept)
        {
            let Environment { sources: started, host_name, saver, .. } = &self.environment;
            let config = SavedConfig::of(started.clone(), host_name).after_reload(sources.clone());
            let saver = saver.clone();
            self.records.write(move || saver.save(config));
        }
    }

    fn refuse_reload(&mut self, problems: Vec<String>) {
        // One event with many lines, so that a query for its identifier shows all problems.
        error!(
            message_id = journal::RELOAD_REFUSED,
            "not reloaded, and nothing has changed; problems ({}):\n{}",
            problems.len(),
            problems.join("\n")
        );
        let asks = self.reloads.under_way.take().map_or_default(|under_way| under_way.asks);
        let outcome = ReloadOutcome { node: self.me(), problems, ..ReloadOutcome::default() };
        self.finish_reload(asks, outcome);
    }

    fn finish_reload(&mut self, asks: Vec<u64>, outcome: ReloadOutcome) {
        systemd::ready();
        if !asks.is_empty() {
            self.tell(ToElector::Reloaded { asks, outcome });
        }
    }

    fn me(&self) -> String {
        self.environment.config.node.name.to_string()
    }
}

/// Runs on a thread, because it can wait for a disk.
fn read_and_record(scope: ReloadScope, before: &PresentFiles) -> Read {
    let found = read_anew(scope, before)?;
    tasks::record_reload(&before.config, &found.config).map_err(|error| vec![error.to_string()])?;
    Ok(Box::new(found))
}
