//! Checks whether the hooks of this server are in order, before the first elector starts and every
//! second after. So a repaired hook needs no restart. A member that never becomes boss needs
//! no hooks. The disk is read on a thread: a hook may be a link to a disk that does not answer, and
//! the permit's loop must not wait for that.
#![deny(clippy::disallowed_methods)]

use std::path::{Path, PathBuf};
use std::rc::Rc;

use control::hooks::HookFile;
use election::{Kind, Moment, Span};
use tracing::{error, info, warn};

use super::followers::Target;
use super::periodic_check::PeriodicCheck;
use super::record::Record;
use super::runner::survivors::Survivors;
use crate::config::{Config, KeepalivedConfig};
use crate::hooks::directory::{HookDirectory, SkippedHook};
use crate::hooks::keepalived;
use crate::hooks::kept;
use crate::hooks::target::is_target;
use crate::ipc::ToElector;
use crate::journal;

/// There are fewer hooks. This limits the answer if the directory is full of other files.
const MOST_LISTED: usize = 512;
/// How often the directory is read. All members should show a change soon, and a check takes less
/// than a millisecond.
const EVERY: Span = Span::from_secs(1);
/// If a check takes longer, the hooks count as not in order.
const PATIENCE: Span = Span::from_secs(10);
/// The longest that the first elector waits for the first check.
const AT_START: Span = Span::from_secs(1);

/// The state of the hooks. Each change is logged once.
pub(super) struct Readiness {
    config: Rc<Config>,
    /// Processes that keep a demote from succeeding.
    survivors: Survivors,
    target: Option<Rc<Target>>,
    known: Option<Result<(), String>>,
    /// The files at the last check.
    files: Vec<HookFile>,
    /// The number of systemd units that a promote starts; `None` if it is unknown.
    followers: Option<u32>,
    /// The state, the files or the number of units have changed since the elector was told.
    is_unreported: bool,
    /// Files that are not hooks, at the last check.
    skipped_hooks: Vec<SkippedHook>,
    /// How the promoted hooks have changed since their promote.
    changed: Option<String>,
    check: PeriodicCheck<HookCheckResult>,
    /// When the running check began.
    began: Option<Moment>,
    /// The kind of this server in the cluster, once the elector has told it.
    kind: Option<Kind>,
    may_set_addresses: bool,
}

/// What a check needs to read the hooks.
#[derive(Debug, Clone)]
pub(super) struct HookCheckInput {
    directory: PathBuf,
    /// This member never becomes boss.
    needs_none: bool,
    /// The file of a witness may name scripts that only the other servers have.
    pub(super) needs_scripts: bool,
    keepalived: KeepalivedConfig,
    run_directory: PathBuf,
}

/// What one inspection of the hook files has found.
struct HookCheckResult {
    files: Vec<HookFile>,
    skipped_hooks: Vec<SkippedHook>,
    verdict: Result<(), String>,
    changed: Option<String>,
}

impl Readiness {
    pub(super) fn new(
        config: Rc<Config>,
        target: Option<Rc<Target>>,
        survivors: Survivors,
    ) -> Self {
        let (known, files, is_unreported, skipped_hooks) = (None, Vec::new(), false, Vec::new());
        let check = PeriodicCheck::new("hooks", EVERY);
        let (followers, changed, began) = (None, None, None);
        Self {
            config,
            survivors,
            target,
            known,
            files,
            followers,
            is_unreported,
            skipped_hooks,
            changed,
            check,
            began,
            kind: None,
            may_set_addresses: crate::sys::may_set_addresses(),
        }
    }

    /// Sets the kind of this server in the cluster.
    pub(super) fn set_kind(&mut self, kind: Kind) {
        if self.kind.replace(kind) != Some(kind) {
            self.check.hurry(Moment::default());
        }
    }

    /// Sets a new configuration, and checks its hooks soon.
    pub(super) fn set_config(&mut self, config: Rc<Config>) {
        self.config = config;
        self.check.forget();
        self.check.hurry(Moment::default());
        self.began = None;
    }

    /// Returns whether the last check has found no problem.
    pub(super) fn is_in_order(&self) -> bool {
        self.known == Some(Ok(()))
    }

    /// Returns the state for a new elector. Returns `None` while the first check runs, but not for
    /// longer than [`AT_START`] if a disk does not answer.
    pub(super) fn ready(&mut self, now: Moment) -> Option<Result<(), String>> {
        self.look_again(now);
        if let Some(known) = &self.known {
            return Some(known.clone());
        }
        let is_late = self.began?.plus(AT_START).over_when_either(now);
        is_late.then(|| Err(self.does_not_answer(AT_START)))
    }

    /// Stores the hook files that a check has found, and logs new problems with them.
    fn take(&mut self, seen: HookCheckResult) {
        let HookCheckResult { mut files, skipped_hooks, verdict, changed } = seen;
        if changed != self.changed {
            if let Some(why) = &changed {
                warn!(message_id = journal::HOOKS_REFUSED, "{why}");
            }
            self.changed = changed;
        }
        self.log_skipped(skipped_hooks);
        let following = self.target.as_ref().and_then(|target| target.hook(true));
        files.extend(following.map(|hook| HookFile {
            hook: hook.name,
            path: hook.path.display().to_string(),
            runs: true,
            why_not: None,
        }));
        // Without a target, this bossd starts no units.
        let followers = self.target.as_ref().map_or(Some(0), |target| target.started());
        if files != self.files || followers != self.followers {
            (self.files, self.followers, self.is_unreported) = (files, followers, true);
        }
        // A node may become boss only if it can demote. While such a process exists, it cannot.
        let left = self.survivors.lasting();
        let found = if left.is_empty() {
            verdict.and_then(|()| self.has_rights())
        } else {
            Err(format!("processes {left:?} of hooks have survived SIGKILL (see ps -l)"))
        };
        if self.known.as_ref() != Some(&found) {
            match &found {
                Ok(()) if self.known.is_some() => {
                    info!(message_id = journal::HOOKS_IN_ORDER, "the hooks are in order again");
                }
                Ok(()) => {}
                Err(why) => error!(
                    message_id = journal::HOOKS_REFUSED,
                    "{why}. Until then this node is not eligible"
                ),
            }
            (self.known, self.is_unreported) = (Some(found), true);
        }
    }

    /// Returns an error if a promote would lack the right to set the virtual addresses.
    fn has_rights(&self) -> Result<(), String> {
        let is_voter = self.config.kind_with(self.kind) == Kind::Voter;
        if !is_voter || self.config.addresses.is_empty() || self.may_set_addresses {
            return Ok(());
        }
        Err("bossd lacks the capability CAP_NET_ADMIN, which [[address]] needs: run it as root"
            .to_owned())
    }

    /// Logs files that are not run. If an operator forgot to make a hook executable, its job is not
    /// done.
    fn log_skipped(&mut self, found: Vec<SkippedHook>) {
        for hook in found.iter().filter(|hook| !self.skipped_hooks.contains(hook)) {
            let (path, reason) = (hook.path.display(), hook.reason);
            if hook.by_name {
                info!("{path} is skipped: {reason}");
            } else {
                warn!(message_id = journal::HOOK_PASSED_OVER, "{path} is skipped: {reason}");
            }
        }
        self.skipped_hooks = found;
    }

    /// Returns how the hooks have changed since this node was promoted with them, with the remedy.
    pub(super) fn changed(&self) -> Option<&String> {
        self.changed.as_ref()
    }

    /// Returns the hooks for the elector, and marks them as reported.
    pub(super) fn report(&mut self) -> ToElector {
        self.is_unreported = false;
        ToElector::Hooks {
            ready: self.known.clone(),
            files: self.files.clone(),
            followers: self.followers,
        }
    }

    /// Returns the hooks without marking them as reported.
    pub(super) fn present(&self) -> &[HookFile] {
        &self.files
    }

    /// Returns the hooks for the elector if they have changed since the last report.
    pub(super) fn new_report(&mut self) -> Option<ToElector> {
        self.is_unreported.then(|| self.report())
    }

    /// Checks the hooks if it is time.
    pub(super) fn look_again(&mut self, now: Moment) {
        if let Some(seen) = self.seen(now) {
            self.take(seen);
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the check is on a thread")]
    fn seen(&mut self, now: Moment) -> Option<HookCheckResult> {
        if self.check.is_due(now) {
            let question = HookCheckInput::of(&self.config, self.kind);
            let survivors = self.survivors.clone();
            self.check.start(now, move || {
                survivors.look();
                Some(question.ask())
            });
            self.began = Some(now);
        }
        if let Some(seen) = self.check.seen() {
            self.began = None;
            return Some(seen);
        }
        let is_late = self.began?.plus(PATIENCE).over_when_either(now);
        let of_disk = |file: &&HookFile| !is_target(&file.hook);
        is_late.then(|| HookCheckResult {
            files: self.files.iter().filter(of_disk).cloned().collect(),
            skipped_hooks: self.skipped_hooks.clone(),
            changed: self.changed.clone(),
            verdict: Err(self.does_not_answer(PATIENCE)),
        })
    }

    fn does_not_answer(&self, patience: Span) -> String {
        format!(
            "the hooks in {} have not been read for {patience}: the disk that holds them, or the \
             targets of their links, does not answer",
            self.config.hooks.directory.display()
        )
    }
}

impl HookCheckInput {
    /// `present` is the kind of this server in the cluster, if it is known.
    pub(super) fn of(config: &Config, present: Option<Kind>) -> Self {
        let kind = config.kind_with(present);
        Self {
            directory: config.hooks.directory.clone(),
            needs_none: kind != Kind::Voter,
            needs_scripts: kind != Kind::Witness,
            keepalived: config.keepalived.clone(),
            run_directory: config.node.record_directory(),
        }
    }

    /// Asks for all that a boss needs. A server may be a voter although its file says otherwise.
    pub(super) fn for_voter(self) -> Self {
        Self { needs_none: false, needs_scripts: true, ..self }
    }

    fn ask(&self) -> HookCheckResult {
        let directory = self.read();
        let found = directory.as_ref();
        let files = found.map_or_default(|found| list(found, &self.keepalived));
        let skipped_hooks = found.map_or_default(|found| found.skipped.clone());
        let changed = kept::changed(&self.run_directory).or_else(|| self.added(found.ok()?));
        let verdict = directory.and_then(|found| match found.refused.first() {
            None => Ok(()),
            Some(refused) => Err(refused.reason.to_string()),
        });
        HookCheckResult { files, skipped_hooks, verdict, changed }
    }

    /// Names a hook that the promote of this node did not have, with the remedy.
    fn added(&self, found: &HookDirectory) -> Option<String> {
        let promoted = Record::of_hooks(&self.run_directory).known()?;
        // A reload may have changed the directory.
        let is_promoted =
            |path: &Path| promoted.iter().any(|it| Path::new(it).file_name() == path.file_name());
        let added = found.hooks.iter().find(|hook| !is_promoted(&hook.path))?;
        Some(format!(
            "{} is new since this node was promoted: it has started nothing, and the demote will not \
             call it. Stop by hand what it would stop, and promote anew: `bossctl resign`, or a \
             restart of bossd if no other server can be boss",
            added.path.display()
        ))
    }

    /// Reads the hooks. A missing directory counts as empty if the member needs no hooks. This
    /// waits for the disk.
    #[allow(clippy::disallowed_methods, reason = "the caller is a thread")]
    pub(super) fn read(&self) -> Result<HookDirectory, String> {
        let mut directory = if self.needs_none && !self.directory.exists() {
            HookDirectory::default()
        } else {
            HookDirectory::read(&self.directory).map_err(|error| error.to_string())?
        };
        if self.needs_scripts {
            directory.refused.extend(keepalived::refused(&self.keepalived));
        }
        Ok(directory)
    }
}

/// Lists the files by name, each with the reason if it does not run, and then the scripts for
/// keepalived.
fn list(directory: &HookDirectory, keepalived: &KeepalivedConfig) -> Vec<HookFile> {
    let name = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let file = |path: &Path, why_not: Option<String>| HookFile {
        hook: name(path),
        path: path.display().to_string(),
        runs: why_not.is_none(),
        why_not,
    };
    let hooks = directory.hooks.iter().map(|hook| file(&hook.path, None));
    let skipped = directory.skipped.iter();
    let skipped = skipped.map(|skipped| file(&skipped.path, Some(skipped.reason.to_owned())));
    let scripts = keepalived::files(keepalived);
    let is_script = |path: &Path| scripts.iter().any(|script| Path::new(&script.path) == path);
    let refused = directory.refused.iter().filter(|refused| !is_script(&refused.path));
    let refused = refused.map(|refused| file(&refused.path, Some(refused.reason.to_string())));
    let mut files: Vec<_> = hooks.chain(skipped).chain(refused).collect();
    files.sort_by(|a, b| a.hook.cmp(&b.hook));
    files.truncate(MOST_LISTED);
    files.extend(scripts);
    files
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests;
