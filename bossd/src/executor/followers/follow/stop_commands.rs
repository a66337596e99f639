//! Decides which processes an urgent demote may end. Some services have set up something that only their
//! stop commands end, such as containers. systemd never repeats such a command after a kill, and reports
//! the service as ended.
//!
//! The searches run on threads, because a process that hangs in the kernel blocks those who read its
//! environment. Until a search has an answer, the processes are spared.

use std::collections::BTreeSet;
use std::sync::mpsc::Receiver;

use crate::executor::followers::dialog::{on_thread, result_of};
use crate::executor::followers::processes::{Processes, UnitProcess};
use crate::executor::followers::units::{Followers, UnitProperties};

type Search<T> = Receiver<Result<T, String>>;

pub(super) struct StopCommands {
    processes: Processes,
    /// Services of which no process may be ended, see [`Processes::only_stop`].
    only_stop: BTreeSet<String>,
    /// The searches for services in `only_stop` that a kill does end.
    killable: Vec<Search<BTreeSet<String>>>,
    /// Such services with `Type=oneshot`, or whose type systemd has not told yet. Their other process may
    /// be the start command, which `ExecStopPost=` follows. So a search tells only about the processes
    /// that it has seen.
    oneshots: BTreeSet<String>,
    /// The processes of `oneshots` that may be ended, and the next search for them.
    may_end: BTreeSet<UnitProcess>,
    search: Option<Search<Vec<UnitProcess>>>,
}

impl StopCommands {
    pub(super) fn new(processes: Processes) -> Self {
        Self {
            processes,
            only_stop: BTreeSet::new(),
            killable: Vec::new(),
            oneshots: BTreeSet::new(),
            may_end: BTreeSet::new(),
            search: None,
        }
    }

    /// Spares these services of `found`, until a search shows that a kill ends them.
    pub(super) fn spare(&mut self, services: BTreeSet<String>, found: Followers) {
        if services.is_empty() {
            return;
        }
        self.only_stop.extend(services.iter().cloned());
        self.oneshots.extend(services.iter().cloned());
        let processes = self.processes.clone();
        self.killable.push(on_thread(move || Ok(&services - &processes.only_stop(&found))));
    }

    /// Takes the types of the services from an answer of systemd.
    pub(super) fn learn(&mut self, properties: &UnitProperties) {
        self.oneshots.retain(|unit| {
            let kind = properties.get(unit).and_then(|about| about.get("Type"));
            kind.is_none_or(|kind| kind == "oneshot")
        });
    }

    /// Takes the results of the searches, and begins one for the `running` processes if it is needed.
    pub(super) fn look(&mut self, running: &[UnitProcess]) {
        self.killable.retain(|search| {
            let Some(found) = result_of(search) else { return true };
            self.only_stop = &self.only_stop - &found.unwrap_or_default();
            false
        });
        if let Some(search) = &self.search {
            let Some(found) = result_of(search) else { return };
            self.may_end.extend(found.unwrap_or_default());
        }
        let is_ours = |process: &&UnitProcess| {
            self.oneshots.contains(&process.unit) && !self.only_stop.contains(&process.unit)
        };
        let running: Vec<_> = running.iter().filter(is_ours).cloned().collect();
        let is_news = running.iter().any(|process| !self.may_end.contains(process));
        self.search = is_news.then(|| on_thread(move || Ok(beside_the_job(running))));
    }

    /// Returns whether some processes of this unit may have to go on.
    pub(super) fn spares(&self, unit: &str) -> bool {
        self.only_stop.contains(unit) || self.oneshots.contains(unit)
    }

    pub(super) fn may_end(&self, process: &UnitProcess) -> bool {
        !self.spares(&process.unit) || self.may_end.contains(process)
    }
}

/// Returns those of these processes whose service still has one that is no stop command.
fn beside_the_job(mut running: Vec<UnitProcess>) -> Vec<UnitProcess> {
    let working = running.iter().filter(|process| process.does_the_job());
    let working: BTreeSet<_> = working.map(|process| process.unit.clone()).collect();
    running.retain(|process| working.contains(&process.unit));
    running
}
