//! Finds the file to start for a call: the hook's own file, if it can be trusted. For a promoted
//! hook this is the file if it is unchanged, or else the saved copy, which has the same name and
//! neighbouring files. A file that could not be copied is still open. A demote does not wait
//! for a disk to find out: it runs the copy, and looks afterwards whether that was enough.

use std::path::{Path, PathBuf};

use election::Span;

use crate::clock;
use crate::hooks::directory::Hook;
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

/// The result of [`find`].
#[derive(Debug)]
pub(super) enum Found {
    Checked(HookProgram),
    /// The copy, because the check had no result in time, or the disk has failed.
    Unchecked(HookProgram),
}

/// Returns the program for a call, or why it is missing. Only a promote waits for the disk for
/// longer than `patience`.
pub(super) async fn find(call: &Call, patience: Span) -> Result<Found, String> {
    let (hook, event) = (call.hook.clone(), call.event);
    let copy = copy_of(&hook);
    let looked = tokio::task::spawn_blocking(move || {
        let now = look(&hook)?;
        let program = choose(&hook, event, now.clone())?;
        Ok(match now {
            None | Some(Now::Unreadable(_)) => Found::Unchecked(program),
            Some(_) => Found::Checked(program),
        })
    });
    let look = async { looked.await.unwrap_or_else(|error| Err(error.to_string())) };
    match copy {
        // A promote waits for its disk: if that does not answer, another node can become boss.
        Some(copy) if event != HookEvent::Promote => tokio::select! {
            // Biased, so that on a busy host a result that is available is used even if the time is
            // over.
            biased;
            found = look => found,
            _ = clock::pause(patience) => Ok(Found::Unchecked(copy)),
        },
        _ => look.await,
    }
}

/// The result of [`compare`].
#[derive(Debug)]
pub(super) enum Compared {
    /// The copy had the same files around it as the hook.
    Same,
    /// The same, but the hook is a link whose target has this error. So the directory of the target may
    /// have been left out.
    SameButTarget(String),
    /// The same, but for links without a file, which are removed now. One may have looked like a lock. More
    /// often, the job has removed its pid file.
    SameButStaleLinks,
    /// It had others, so it may have missed a pid file, or removed only the link to a file.
    Different,
    /// The disk has failed, with this directory and error, or has not answered in time.
    Unknown(Option<String>),
}

/// Compares the neighbours of an unchecked copy whose demote has succeeded with this time `left`.
/// `links` is their count from before its start. A difference is recorded, and missing links are
/// made: the copies of other hooks and a later process use them too.
pub(super) async fn compare(call: &Call, links: u32, left: Span) -> Compared {
    let compared = async {
        loop {
            let hook = call.hook.clone();
            let compared = tokio::task::spawn_blocking(move || compare_now(&hook, links));
            if let Some(compared) = compared.await.ok()? {
                return Some(compared);
            }
            clock::pause(LEAST_PATIENCE).await.ok()?;
        }
    };
    tokio::select! {
        biased;
        compared = compared => compared.unwrap_or(Compared::Unknown(None)),
        _ = clock::pause(patience_in_doubt(left)) => Compared::Unknown(None),
    }
}

/// This waits for the disk. Returns `None` if an earlier check still waits for it.
#[expect(clippy::disallowed_methods, reason = "this runs on a thread")]
fn compare_now(hook: &Hook, links: u32) -> Option<Compared> {
    let Some(kept) = &hook.kept else { return Some(Compared::Same) };
    let now = kept.look(hook.script())?;
    Some(match kept.had_other_neighbours(hook.script(), links) {
        Ok(false) if kept.remove_stale_links(hook.script()) => Compared::SameButStaleLinks,
        Ok(false) => match now {
            Now::Unreadable(error) if hook.script().is_symlink() => Compared::SameButTarget(error),
            _ => Compared::Same,
        },
        Ok(true) => {
            // First, because the disk may stop answering before the links are made.
            kept.doubt();
            kept.show_neighbours(hook.script());
            kept.remove_stale_links(hook.script());
            Compared::Different
        }
        Err(error) => Compared::Unknown(Some(error.to_string())),
    })
}

/// Prepares the copy for the next attempt of a failed demote, which may have no time for a check. A copy
/// that misses a pid file would succeed while the job still runs. Nothing waits for this.
pub(super) fn prepare_retry(hook: &Hook) {
    let Some(kept) = hook.kept.clone() else { return };
    let script = hook.script().to_owned();
    tokio::task::spawn_blocking(move || kept.show_new_neighbours(&script));
}

/// Returns how long the first check of a call may take: a small part of the hook's time.
pub(super) fn patience(call: &Call) -> Span {
    Span::from_millis(call.facts.deadline_ms).part(8).max(LEAST_PATIENCE).min(MOST_PATIENCE)
}

/// Returns how long to wait for the disk after an unchecked copy has succeeded.
pub(super) fn patience_in_doubt(left: Span) -> Span {
    left.part(3).min(MOST_TO_COMPARE)
}

/// Checks the file again right before it runs as root, because the directory was read some time
/// ago. This waits for the disk. Returns `None` if an earlier check still waits for it.
fn look(hook: &Hook) -> Result<Option<Now>, String> {
    if hook.script() != hook.path {
        // The interpreter.
        check(&hook.path)?;
    }
    Ok(hook.kept.as_ref().map_or(Some(Now::Same), |kept| kept.look(hook.script())))
}

/// Chooses between the hook's own file and its copy. This waits for the disk.
fn choose(hook: &Hook, event: HookEvent, now: Option<Now>) -> Result<HookProgram, String> {
    let script = hook.script();
    let is_own = script == hook.path;
    let Some(kept) = &hook.kept else {
        return check(script).map(|()| HookProgram::own(hook));
    };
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
            kept.remove_stale_links(script);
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

/// On a busy host a thread needs this long to start.
const LEAST_PATIENCE: Span = Span::from_millis(5);
/// A disk that works answers within this time.
const MOST_PATIENCE: Span = Span::from_millis(200);
/// A disk that does not answer delays the end of each demote hook by this at most.
const MOST_TO_COMPARE: Span = Span::from_millis(500);
