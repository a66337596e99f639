//! Carries out one call of a hook. [`hook_program`] finds the file, [`direct`] starts it as a
//! child of this process and [`systemd`] as a unit, both behind a [`gate`]. [`choice`] chooses
//! between the two. The order of calls, their deadlines and the handling of outcomes are in
//! `sequence`.
//! [`processes`] looks after what hooks leave running. [`run_as`] is the program of hooks that
//! another user runs.
#![deny(clippy::disallowed_methods)]

pub(crate) mod by_command;
pub mod cgroup;
pub mod choice;
pub mod direct;
mod forget;
pub mod gate;
pub mod groups;
mod hook_program;
mod output;
mod own_gate;
mod processes;
pub mod run_as;
pub(super) mod running_hook;
pub mod survivors;
pub mod systemd;
pub mod tree;
mod unchecked;
pub mod unit_name;

use std::borrow::Cow;
use std::cell::OnceCell;
use std::io;
use std::path::Path;
use std::pin::Pin;

use election::Span;

use self::hook_program::{Compared, Found, HookProgram};
use self::output::LastLines;
pub(super) use self::output::printable;
use self::processes::HookProcesses;
use self::running_hook::HookRecorder;
use self::survivors::Survivors;
use self::tree::orphans::TasksOf;
use self::unchecked::UncheckedSuccesses;
use super::transition::outcome::{Cut, HookOutcome, Step};
use crate::clock::now;
use crate::hooks::kept::Kept;
use crate::hooks::plan::{Call, HookEvent};

/// How hooks are started.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a process has one runner")]
pub enum Runner {
    /// As children of the executor.
    Direct(direct::Direct),
    /// As systemd units.
    Systemd(Box<systemd::Systemd>),
}

impl Runner {
    /// From now on, records each [`running_hook`] that is a child of this process.
    pub(super) fn record_hooks(&self, run_directory: &Path) -> io::Result<()> {
        self.direct().record_with(HookRecorder::start(run_directory)?);
        Ok(())
    }

    /// Announces the call that probably follows the next one, so that it can start faster, or that
    /// none follows.
    pub fn expect(&self, next: Option<&Call>) {
        match self {
            Self::Direct(direct) => direct.expect(next),
            Self::Systemd(systemd) => systemd.expect(next),
        }
    }

    /// Call this before the first promote hook: what hooks leave running from then on is the work of
    /// the boss.
    pub fn promote_begins(&self) {
        if let Self::Direct(direct) = self {
            direct.processes().promote_begins();
        }
    }

    /// Call this before the demote that follows the death of an executor. Daemons of its promote hooks that
    /// still run after the demote hooks are then ended like any other work of the boss.
    pub fn inherit_work(&self, run_directory: &Path) {
        if let Self::Direct(direct) = self {
            direct.processes().inherit_work(run_directory.to_owned());
        }
    }

    /// Call this before the first demote hook, with the time for all of them. Kills what hooks have
    /// left in the background, unless it may run until the demote. Returns the processes that have
    /// survived SIGKILL.
    pub async fn demote_begins(&self, has: Span) -> Vec<i32> {
        match self {
            Self::Direct(direct) => direct.demote_begins(has).await,
            // systemd has ended what hooks have left.
            Self::Systemd(_) => Vec::new(),
        }
    }

    /// Call this after the last demote hook. Ends the work of the boss that its demote hooks have
    /// not stopped, with SIGTERM first unless `cut` ends. Returns the processes that have survived
    /// SIGKILL.
    pub async fn end_work(&self, transition: &str, cut: impl Future) -> Vec<i32> {
        match self {
            Self::Direct(direct) => direct.processes().end_work(transition, cut).await,
            Self::Systemd(_) => Vec::new(),
        }
    }

    /// Kills the worker ([`crate::executor::worker`]) with all that it runs, and the tasks of this kind
    /// that an earlier worker has left. Returns their processes that have survived SIGKILL. A search that
    /// takes too long counts among the `survivors` until it ends.
    pub async fn end_worker(
        &self,
        whose: TasksOf,
        worker: Option<u32>,
        survivors: &Survivors,
    ) -> Vec<i32> {
        self.processes().end_worker(whose, worker, survivors).await
    }

    /// Returns the processes of hooks that have survived SIGKILL.
    pub fn survivors(&self) -> &Survivors {
        self.processes().survivors()
    }

    /// Reaps orphans of hooks that have ended. Call this when a child has ended, so that services
    /// which hooks left behind do not remain as zombies.
    pub fn reap(&self) {
        self.processes().reap();
    }

    fn processes(&self) -> &HookProcesses {
        self.direct().processes()
    }

    fn direct(&self) -> &direct::Direct {
        match self {
            Self::Direct(direct) => direct,
            Self::Systemd(systemd) => systemd.direct(),
        }
    }

    /// Runs one call until its process ends, or until `cut` returns why it must be killed. Only one
    /// call may run at a time. Await it to its end: if it is dropped midway, the hook is killed,
    /// but not the processes that it has started.
    ///
    /// A hook starts some time after the call, because that waits for a disk and maybe for systemd.
    /// So `may_begin` is asked right before the start.
    pub async fn run(
        &self,
        call: &Call,
        may_begin: &mut dyn FnMut() -> bool,
        cut: impl Future<Output = Cut>,
    ) -> Step {
        let begun = now();
        let (last_lines, mut left) = (LastLines::default(), Vec::new());
        let outcome = self.run_until_sure(call, may_begin, cut, &last_lines, &mut left).await;
        // A hook has not failed if systemd did not start its unit.
        let was_called =
            !matches!(&outcome, HookOutcome::NotStarted(why) if why == systemd::NO_UNIT);
        if let Some(kept) = &call.hook.kept
            && call.event == HookEvent::Demote
            && was_called
        {
            kept.demoted(outcome.is_done());
            if !outcome.is_done() {
                hook_program::prepare_retry(&call.hook);
            }
        }
        let (hook, event, urgent) = (call.hook.name.clone(), call.event, call.facts.urgent);
        let (took, said) = (begun.elapsed(now()), last_lines.take());
        Step { hook, event, urgent, outcome, took, left, said }
    }

    /// Finds the program and runs it. A demote calls it again if an unchecked copy has missed a file.
    /// Adds the processes that have survived SIGKILL to `left`.
    async fn run_until_sure(
        &self,
        first: &Call,
        may_begin: &mut dyn FnMut() -> bool,
        cut: impl Future<Output = Cut>,
        last_lines: &LastLines,
        left: &mut Vec<i32>,
    ) -> HookOutcome {
        let begun = now();
        let has = || Span::from_millis(first.facts.deadline_ms).minus(begun.elapsed(now()));
        let links = || first.hook.kept.as_ref().map_or(0, Kept::links);
        // A hook in a unit can succeed although `cut` has ended, which must not be awaited again.
        let was_cut = OnceCell::new();
        let mut cut = std::pin::pin!(async {
            let why = cut.await;
            was_cut.get_or_init(|| why).clone()
        });
        let (mut call, mut patience) = (Cow::Borrowed(first), hook_program::patience(first));
        let mut successes = UncheckedSuccesses::default();
        // A success that counts if the next call cannot start.
        let mut likely = None;
        loop {
            let found = tokio::select! {
                biased;
                why = cut.as_mut() => return likely.unwrap_or(HookOutcome::Killed(why)),
                found = hook_program::find(&call, patience) => match found {
                    Ok(found) => found,
                    Err(why) => return likely.unwrap_or(HookOutcome::NotStarted(why)),
                },
            };
            let links_before = links();
            let (Found::Checked(program) | Found::Unchecked(program)) = &found;
            let (outcome, more) =
                self.run_to_end(&call, program, may_begin, cut.as_mut(), last_lines).await;
            left.extend(more);
            if matches!(outcome, HookOutcome::NotStarted(_)) {
                return likely.unwrap_or(outcome);
            }
            let is_unchecked =
                matches!(found, Found::Unchecked(_)) && call.event == HookEvent::Demote;
            if !is_unchecked || !outcome.is_done() {
                return outcome;
            }
            let compared = if was_cut.get().is_some() {
                Compared::Unknown(None)
            } else {
                tokio::select! {
                    biased;
                    compared = hook_program::compare(&call, links_before, has()) => compared,
                    _ = cut.as_mut() => Compared::Unknown(None),
                }
            };
            if successes.counts(&call, &compared, links_before) {
                return outcome;
            }
            if let Some(why) = was_cut.get() {
                return HookOutcome::Killed(why.clone());
            }
            likely = matches!(compared, Compared::SameButStaleLinks).then_some(outcome);
            call = Cow::Owned(first.limited(first.facts.urgent, has().as_millis()));
            patience = hook_program::patience_in_doubt(has());
        }
    }

    async fn run_to_end(
        &self,
        call: &Call,
        program: &HookProgram,
        may_begin: &mut dyn FnMut() -> bool,
        cut: Pin<&mut impl Future<Output = Cut>>,
        last_lines: &LastLines,
    ) -> (HookOutcome, Vec<i32>) {
        match self {
            Self::Direct(direct) => {
                direct.run_to_end(call, program, may_begin, cut, last_lines).await
            }
            Self::Systemd(systemd) => {
                systemd.run_to_end(call, program, may_begin, cut, last_lines).await
            }
        }
    }
}
