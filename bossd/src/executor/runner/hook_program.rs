//! Finds the file to start for a call: the hook's own file, if it can be trusted. For a promoted
//! hook this is the file if it is unchanged, or else the saved copy, which has the same name and
//! neighbouring files. A file that was too large for a copy is still open. A demote does not wait
//! for a disk to find out. It runs the copy, and runs it again if that has missed a file ([`Doubt`]).

use std::path::{Path, PathBuf};

use election::Span;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::clock;
use crate::hooks::directory::Hook;
use crate::hooks::kept::Kept;
use crate::hooks::kept::now::Now;
use crate::hooks::plan::{Call, HookEvent};
use crate::hooks::{startable, trust};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HookProgram {
    pub(super) path: PathBuf,
    /// The hook's own path, if `path` is a copy of it, or the open file.
    pub(super) copy_of: Option<PathBuf>,
    /// What the program gets in place of the hook's script, if it is an interpreter.
    pub(super) script: Option<PathBuf>,
}

impl HookProgram {
    /// Returns the program of a hook whose files are used as they are.
    fn own(hook: &Hook) -> Self {
        Self { path: hook.path.clone(), copy_of: None, script: None }
    }

    /// Returns the program that uses `file` in place of the hook's own one.
    fn with(hook: &Hook, file: PathBuf, is_copy: bool) -> Self {
        if hook.script() != hook.path {
            return Self { script: Some(file), ..Self::own(hook) };
        }
        Self { path: file, copy_of: is_copy.then(|| hook.path.clone()), script: None }
    }

    /// Returns the arguments of a call of this program.
    pub(super) fn arguments(&self, call: &Call) -> Vec<String> {
        let Some(script) = &self.script else { return call.args.clone() };
        let hook = &call.hook;
        let is_script = |word: &String| hook.script() == Path::new("/").join(word);
        let mut words = call.args.clone();
        let first = words.iter().position(is_script);
        for word in words.iter_mut().filter(|word| is_script(word)) {
            *word = script.display().to_string();
        }
        if let Some((kept, at)) = hook.kept.as_ref().filter(|_| hook.has_starter()).zip(first) {
            words.splice(at..at, kept.interpreter.iter().cloned());
        }
        words
    }
}

/// A copy that a demote runs, while the check of the hook may still link files next to it. A hook that
/// does not find its pid file takes its job for ended, so its success counts only if no link was missing.
#[derive(Debug)]
pub(super) struct Doubt {
    kept: Kept,
    /// The links that the copy finds for certain.
    links: u64,
    check: JoinHandle<()>,
    patience: Span,
}

impl Doubt {
    /// Waits a moment for the check. It has had the whole time of the hook, so if it does not end
    /// now, the disk does not answer.
    pub(super) async fn wait(&mut self) {
        if !self.check.is_finished() {
            tokio::select! {
                _ = &mut self.check => {}
                _ = clock::pause(self.patience) => {}
            }
        }
    }

    /// Returns whether a file was linked next to the copy since it was chosen, or since the last call.
    pub(super) fn take_new_links(&mut self) -> bool {
        let links = self.kept.links_made();
        std::mem::replace(&mut self.links, links) != links
    }
}

/// Returns the program for a call, or why it is missing.
pub(super) async fn find(call: &Call) -> Result<(HookProgram, Option<Doubt>), String> {
    let (hook, event) = (call.hook.clone(), call.event);
    // How long the check may take: a small part of the hook's time.
    let patience = Span::from_millis(call.facts.deadline_ms).part(8);
    let patience = patience.max(LEAST_PATIENCE).min(MOST_PATIENCE);
    let (answer, mut answered) = oneshot::channel();
    let check = tokio::task::spawn_blocking(move || {
        // If the answer is late, the copy runs in place of the hook's own file.
        if let (Err(Ok(program)), Some(kept)) = (answer.send(choose(&hook, event)), &hook.kept)
            && program == HookProgram::own(&hook)
        {
            kept.show_neighbours(hook.script());
        }
    });
    // A promote waits for its disk: if that does not answer, another node can become boss.
    let Some(copy) = copy_of(&call.hook).filter(|_| event != HookEvent::Promote) else {
        return Ok((answered.await.map_err(|_| NO_CHECK)??, None));
    };
    let program = tokio::select! {
        found = &mut answered => found.map_err(|_| NO_CHECK)??,
        _ = clock::pause(patience) => {
            // On a busy host, a result that is available is used even if the time is over.
            answered.close();
            answered.try_recv().unwrap_or_else(|_| Ok(copy.clone()))?
        }
    };
    let kept = call.hook.kept.clone().filter(|_| event == HookEvent::Demote && program == copy);
    let doubt = kept.map(|kept| Doubt { links: kept.links_made(), kept, check, patience });
    Ok((program, doubt))
}

/// Checks the file again right before it runs as root, because the directory was read some time
/// ago. This waits for the disk.
fn choose(hook: &Hook, event: HookEvent) -> Result<HookProgram, String> {
    let script = hook.script();
    let is_own = script == hook.path;
    if !is_own {
        // The interpreter.
        check(&hook.path)?;
    }
    let Some(kept) = &hook.kept else {
        return check(script).map(|()| HookProgram::own(hook));
    };
    // `None`: an earlier check still waits for the disk.
    let now = kept.look(script);
    let is_executed = is_own || hook.has_starter();
    let may_run = || check(script).is_ok() && (!is_executed || startable::check(script).is_ok());
    match &now {
        Some(Now::Same) if event == HookEvent::Promote => {
            return check(script).map(|()| HookProgram::own(hook));
        }
        Some(Now::Same) if check(script).is_ok() => return Ok(HookProgram::own(hook)),
        Some(Now::Different) if kept.turn_of_mended() && may_run() => {
            return Ok(HookProgram::own(hook));
        }
        _ => {}
    }
    if let Some(copy) = &kept.copy {
        check(copy)?;
        if now.is_some() {
            kept.show_neighbours(script);
        }
        return Ok(HookProgram::with(hook, copy.clone(), true));
    }
    match (copy_of(hook), now) {
        // The same file under its new name.
        (_, Some(Now::Renamed(path))) => {
            check(&path).map(|()| HookProgram::with(hook, path, false))
        }
        // This file was checked at its promote, and its path cannot be checked.
        (Some(open), _) => Ok(open),
        // An earlier process ran the promote.
        (None, _) => check(script).map(|()| HookProgram::own(hook)),
    }
}

fn check(path: &Path) -> Result<(), String> {
    trust::check(path).map_err(|distrust| distrust.to_string())
}

/// Returns the copy or the open file.
fn copy_of(hook: &Hook) -> Option<HookProgram> {
    let kept = hook.kept.as_ref()?;
    let file = kept.copy.clone().or_else(|| kept.open_file())?;
    Some(HookProgram::with(hook, file, true))
}

const NO_CHECK: &str = "the check of its file has ended without a result";
/// On a busy host a thread needs this long to start.
const LEAST_PATIENCE: Span = Span::from_millis(5);
/// A disk that works answers within this time.
const MOST_PATIENCE: Span = Span::from_millis(200);
