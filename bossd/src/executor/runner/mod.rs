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
pub mod survivors;
pub mod systemd;
pub mod tree;
pub mod unit_name;

use std::cell::Cell;
use std::pin::Pin;

use election::{Moment, Span};

use self::hook_program::{Found, HookProgram};
use self::output::LastLines;
use self::processes::HookProcesses;
use self::survivors::Survivors;
use self::tree::orphans::TasksOf;
use super::transition::outcome::{Cut, HookOutcome, Step};
use crate::clock::now;
use crate::hooks::kept::Kept;
use crate::hooks::plan::{Call, HookEvent};

/// How hooks are started.
#[derive(Debug)]
pub enum Runner {
    /// As children of the executor.
    Direct(direct::Direct),
    /// As systemd units.
    Systemd(Box<systemd::Systemd>),
}

impl Runner {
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
    /// that an earlier worker has left. Returns their processes that have survived SIGKILL.
    pub async fn end_worker(&self, whose: TasksOf, worker: Option<u32>) -> Vec<i32> {
        self.processes().end_worker(whose, worker).await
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
        match self {
            Self::Direct(direct) => direct.processes(),
            Self::Systemd(systemd) => systemd.processes(),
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
        let mut cut = std::pin::pin!(cut);
        let found = tokio::select! {
            biased;
            cut = cut.as_mut() => Err(HookOutcome::Killed(cut)),
            found = hook_program::find(call) => found.map_err(HookOutcome::NotStarted),
        };
        let last_lines = LastLines::default();
        let (outcome, left) = match found {
            Err(outcome) => (outcome, Vec::new()),
            Ok(found) => self.run_found(call, (found, begun), may_begin, cut, &last_lines).await,
        };
        // A hook has not failed if systemd did not start its unit.
        let was_called =
            !matches!(&outcome, HookOutcome::NotStarted(why) if why == systemd::NO_UNIT);
        if let Some(kept) = &call.hook.kept
            && call.event == HookEvent::Demote
            && was_called
        {
            kept.demoted(outcome.is_done());
        }
        let (hook, event, urgent) = (call.hook.name.clone(), call.event, call.facts.urgent);
        let (took, said) = (begun.elapsed(now()), last_lines.take());
        Step { hook, event, urgent, outcome, took, left, said }
    }

    /// Runs the program. After an unchecked copy, a demote may need a second call.
    async fn run_found(
        &self,
        call: &Call,
        (found, begun): (Found, Moment),
        may_begin: &mut dyn FnMut() -> bool,
        cut: impl Future<Output = Cut>,
        last_lines: &LastLines,
    ) -> (HookOutcome, Vec<i32>) {
        // A hook in a unit can succeed although `cut` has ended, which must not be awaited again.
        let was_cut = Cell::new(false);
        let mut cut = std::pin::pin!(async {
            let why = cut.await;
            was_cut.set(true);
            why
        });
        let was_linking = call.hook.kept.as_ref().is_some_and(Kept::is_linking);
        let (Found::Checked(program) | Found::Unchecked(program)) = &found;
        let (outcome, mut left) =
            self.run_to_end(call, program, may_begin, cut.as_mut(), last_lines).await;
        let is_in_doubt = matches!(found, Found::Unchecked(_)) && call.event == HookEvent::Demote;
        if !is_in_doubt || !outcome.is_done() || was_cut.get() {
            return (outcome, left);
        }
        let has = || Span::from_millis(call.facts.deadline_ms).minus(begun.elapsed(now()));
        let again = tokio::select! {
            biased;
            again = hook_program::find_again(call, was_linking, has()) => again,
            _ = cut.as_mut() => None,
        };
        let Some(program) = again else { return (outcome, left) };
        let call = call.limited(call.facts.urgent, has().as_millis());
        let (outcome, more) = self.run_to_end(&call, &program, may_begin, cut, last_lines).await;
        left.extend(more);
        (outcome, left)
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
