//! What a transition reads from disks before it calls its first hook: which hooks exist, whether
//! they can be trusted, which units follow the boss, and the record of a promote (X5). All of it
//! can block, so it runs on a thread ([`crate::executor::blocking`]).
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::warn;

use crate::config::{Config, KeepalivedConfig};
use crate::executor::followers::{Target, TargetOnDisk};
use crate::executor::network::Placed;
use crate::executor::readiness::HookCheckInput;
use crate::executor::record::Record;
use crate::hooks::directory::{Hook, HookDirectory, HookKind};
use crate::hooks::keepalived;
use crate::hooks::kept;
use crate::hooks::plan::HookState;
use crate::hooks::target::is_target;
use crate::journal;

/// What one transition needs for its questions, ready to be sent to a thread.
#[derive(Debug, Clone)]
pub(super) struct Disks {
    /// A shadow node runs no hooks.
    shadow: bool,
    question: HookCheckInput,
    hooks: PathBuf,
    /// The directory of this executor's records.
    home: PathBuf,
    record: Record,
    /// The virtual addresses that a promote sets, and their record.
    places: Vec<Placed>,
    addresses: Record,
    keepalived: KeepalivedConfig,
    /// Units that have followed the boss in this reign.
    followers: Record,
    target: Option<TargetHook>,
    /// The units that followed the target at the last check.
    members: Vec<String>,
}

/// What is ready for a promote.
#[derive(Debug)]
pub(super) struct PreparedHooks {
    /// The hooks to call.
    pub(super) hooks: Vec<Hook>,
    /// The scripts for keepalived that the demote will call, with their copies.
    pub(super) scripts: Vec<Hook>,
}

/// The hook that starts and stops the units that follow the boss.
#[derive(Debug, Clone)]
struct TargetHook {
    /// If the active units are known; `None` if no unit follows the boss.
    known: Option<Hook>,
    /// If they are not known.
    unknown: Option<Hook>,
    on_disk: TargetOnDisk,
}

impl Disks {
    pub(super) fn of(
        config: &Config,
        kind: Option<election::Kind>,
        target: Option<&Target>,
    ) -> Self {
        Self {
            shadow: config.node.shadow,
            question: HookCheckInput::of(config, kind),
            hooks: config.hooks.directory.clone(),
            home: config.node.record_directory(),
            record: Record::of_hooks(&config.node.record_directory()),
            places: Vec::new(),
            addresses: Record::of_addresses(&config.node.record_directory()),
            keepalived: config.keepalived.clone(),
            followers: Record::of_followers(&config.node.run_directory),
            members: target.map_or_default(Target::members),
            target: target.map(|target| TargetHook {
                known: target.hook(true),
                unknown: target.hook(false),
                on_disk: target.on_disk(),
            }),
        }
    }

    /// Has a promote record these addresses.
    pub(super) fn with_addresses(self, places: &[Placed]) -> Self {
        Self { places: places.to_vec(), ..self }
    }

    /// Returns all hooks, or an error if one cannot be trusted. `is_known` tells whether the active
    /// units are known.
    pub(super) fn trusted(&self, is_known: bool) -> Result<Vec<Hook>, String> {
        if self.shadow {
            return Ok(Vec::new());
        }
        let directory = self.question.read()?;
        match directory.refused.first() {
            None => Ok(self.with_target(directory.hooks, is_known)),
            Some(refused) => Err(refused.reason.to_string()),
        }
    }

    /// The same, and whether the scripts for keepalived can be called. A witness goes on without them.
    pub(super) fn to_inform(&self, is_known: bool) -> Result<(Vec<Hook>, bool), String> {
        let has_scripts =
            self.question.needs_scripts || keepalived::refused(&self.keepalived).is_empty();
        Ok((self.trusted(is_known)?, has_scripts))
    }

    /// The same for a promote: records and copies the hooks before any of them is called (X5).
    pub(super) fn to_promote(&self) -> Result<PreparedHooks, String> {
        let strict = Self { question: self.question.clone().for_voter(), ..self.clone() };
        let hooks = strict.trusted(true)?;
        if self.shadow {
            return Ok(PreparedHooks { hooks, scripts: Vec::new() });
        }
        let of_directory = hooks.iter().filter(|hook| !matches!(hook.kind, HookKind::Target(_)));
        let paths: Vec<_> = of_directory.map(|hook| hook.path.display().to_string()).collect();
        if let Some(path) = paths.iter().find(|path| path.contains(char::is_control)) {
            return Err(format!(
                "{path:?} has a control character in its name, so it cannot be \
                                recorded: rename it"
            ));
        }
        if let Some(target) = &self.target {
            target.on_disk.keep_name(&self.home)?;
        }
        // The record that no unit followed an earlier reign does not apply to this one.
        if self.followers.known().is_some_and(|units| units.is_empty()) {
            self.followers.forget().map_err(|error| error.to_string())?;
        }
        // An urgent demote may come before the hook for the target has recorded its units, and does
        // not have the time to ask systemd.
        if !self.members.is_empty() {
            self.followers.keep(&self.members).map_err(|error| error.to_string())?;
        }
        self.record.keep(&paths).map_err(|error| error.to_string())?;
        if !self.places.is_empty() {
            let lines: Vec<_> = self.places.iter().map(ToString::to_string).collect();
            // A reload meanwhile may have recorded others.
            self.addresses.add(&lines).map_err(|error| error.to_string())?;
        }
        let count = hooks.len();
        let mut hooks =
            kept::keep(&self.home, &[hooks, keepalived::to_keep(&self.keepalived)].concat())?;
        let scripts = hooks.split_off(count);
        Ok(PreparedHooks { hooks, scripts })
    }

    /// Returns the scripts for keepalived that an earlier process has kept for the demote.
    pub(super) fn kept_scripts(&self) -> Vec<Hook> {
        let scripts = keepalived::calls(&self.keepalived, HookState::Backup, 0);
        kept::of_scripts(&self.home, scripts)
    }

    /// Returns the hooks that a demote calls: those that the promote has `started`, even if the
    /// directory has changed since. `None` means that an earlier process ran the promote: then they
    /// are those that it recorded.
    pub(super) fn to_demote(&self, started: Option<Vec<Hook>>) -> Result<Vec<Hook>, String> {
        if let Some(mut started) = started {
            // Units may have begun to follow the boss after the promote, which then did not start
            // their hook.
            if !starts_target(&started) {
                started.extend(self.target_hook(self.followers.read().is_empty()));
            }
            return Ok(started);
        }
        if self.shadow {
            return Ok(Vec::new());
        }
        let Some(recorded) = self.record.known() else {
            return Ok(self.with_target(self.all_in_directory()?, false));
        };
        let hooks = kept::of_record(&self.home, &recorded);
        // A short fence window leaves no time to ask systemd again.
        let nobody_follows = self.followers.known().is_some_and(|units| units.is_empty());
        Ok(if nobody_follows { hooks } else { self.with_target(hooks, false) })
    }

    /// The same if no disk answers: an unnecessary hook does no harm.
    pub(super) fn without_an_answer(&self, mut started: Vec<Hook>) -> Vec<Hook> {
        if !starts_target(&started) {
            started.extend(self.target_hook(false));
        }
        started
    }

    /// Returns what a promote has recorded, to be removed.
    pub(super) fn forgetting(&self) -> Forgetting {
        let records = [self.record.clone(), self.addresses.clone(), self.followers.clone()];
        Forgetting { records, home: self.home.clone() }
    }

    /// Returns whether [`Self::to_demote`] has to read from a disk.
    pub(super) fn has_target(&self) -> bool {
        self.target.is_some()
    }

    /// Returns every hook in the directory, even one that is refused now: each may have been
    /// promoted.
    fn all_in_directory(&self) -> Result<Vec<Hook>, String> {
        let HookDirectory { mut hooks, refused, .. } = self.question.read()?;
        let home = std::path::absolute(&self.hooks).unwrap_or_default();
        if let Some(refused) = refused.iter().find(|refused| refused.path == home) {
            return Err(refused.reason.to_string());
        }
        // The scripts for keepalived are no hooks, even if they are in this directory.
        let paths = refused.iter().map(|refused| refused.path.as_path());
        hooks.extend(
            paths
                .filter(|path| path.parent() == Some(&*home))
                .filter_map(|path| Some(Hook::new(path.file_name()?.to_str()?, path))),
        );
        hooks.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(hooks)
    }

    /// Returns the hook for the target if it is not among these `hooks`.
    pub(super) fn skipped_target(&self, hooks: &[Hook]) -> Option<Hook> {
        self.target_hook(false).filter(|_| !starts_target(hooks))
    }

    /// Returns whether a unit is linked to the target now. It may have been enabled since the last check.
    pub(super) fn is_linked(&self) -> bool {
        self.target.as_ref().is_some_and(|target| target.on_disk.is_linked())
    }

    fn with_target(&self, mut hooks: Vec<Hook>, is_known: bool) -> Vec<Hook> {
        hooks.extend(self.target_hook(is_known));
        hooks
    }

    fn target_hook(&self, is_known: bool) -> Option<Hook> {
        let target = self.target.as_ref()?;
        if is_known { target.known.clone() } else { target.unknown.clone() }
    }
}

/// The records of a reign that is over.
#[derive(Debug, Clone)]
pub(crate) struct Forgetting {
    records: [Record; 3],
    home: PathBuf,
}

impl Forgetting {
    /// Removes the records. One that cannot be removed is replaced or extended by the next promote.
    pub(crate) fn carry_out(self) {
        let forgotten = self.records.iter().map(Record::forget);
        for error in forgotten.chain([kept::forget(&self.home)]).filter_map(Result::err) {
            warn!(
                message_id = journal::NOT_RECORDED,
                "the record of promoted hooks, addresses and units cannot be removed: {error}"
            );
        }
    }
}

fn starts_target(hooks: &[Hook]) -> bool {
    hooks.iter().any(|hook| is_target(&hook.name))
}

/// Allows one preparation of a promote at a time: what an earlier one writes late must not replace
/// what a later one has written. Its lock is never held across a disk.
#[derive(Debug, Clone, Default)]
pub(super) struct Preparing(Arc<Mutex<Stage>>);

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    Busy,
    /// The reign is over, and the preparation still waits for a disk.
    Abandoned(Box<Forgetting>),
}

impl Preparing {
    /// Returns `None` while an earlier preparation still waits for a disk.
    pub(super) fn begin(&self) -> Option<PreparingGuard> {
        let mut stage = self.stage();
        matches!(*stage, Stage::Idle).then(|| {
            *stage = Stage::Busy;
            PreparingGuard(self.clone())
        })
    }

    /// Has a preparation that has not ended remove what it writes late.
    pub(super) fn abandon(&self, forgetting: &Forgetting) {
        let mut stage = self.stage();
        if matches!(*stage, Stage::Busy) {
            *stage = Stage::Abandoned(Box::new(forgetting.clone()));
        }
    }

    fn stage(&self) -> MutexGuard<'_, Stage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The one preparation that may run.
pub(super) struct PreparingGuard(Preparing);

impl PreparingGuard {
    pub(super) fn carry_out(self, disks: &Disks) -> Result<PreparedHooks, String> {
        let prepared = disks.to_promote();
        let stage = std::mem::replace(&mut *self.0.stage(), Stage::Busy);
        if let Stage::Abandoned(forgetting) = stage {
            forgetting.carry_out();
        }
        prepared
    }
}

impl Drop for PreparingGuard {
    fn drop(&mut self) {
        *self.0.stage() = Stage::Idle;
    }
}

/// Returns the error for a hooks directory that could not be read in time.
pub(super) fn does_not_answer(hooks: &Path) -> String {
    format!(
        "the hooks in {} could not be read in time: the disk that holds them, or the targets of \
         their links, does not answer",
        hooks.display()
    )
}
