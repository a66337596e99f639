//! Ends what the hooks of a dead executor are still doing. Its children have another parent, so
//! they are found by the run directory in their environment, which is unique to an instance. Hooks
//! that run as units are found by the units' names. Neither needs an answer from systemd. The [`RunningHook`] and tasks
//! must be ended with their [`kin`] before the demote, because they would act afterwards. (A hook that has
//! not started yet never does, because its gate is not opened any more.)

mod suspects;
mod unit;

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;

use election::Span;
use nix::unistd::{Pid, getpgid, getsid};
use tracing::{error, warn};

use self::suspects::Suspects;
pub(super) use self::unit::end_unit;
use super::environs::{Environs, ProcessesFound};
use super::runner::cgroup::{self, ManagerGroups};
use super::runner::choice::host_has_systemd;
use super::runner::running_hook::RunningHook;
use super::runner::survivors::Survivors;
use super::runner::tree::kin;
use super::runner::tree::orphans::TasksOf;
use super::runner::unit_name;
use super::stamp::{Origin, Stamp};
use super::worker::OF_ROLE;
use super::worker::orphans::{await_unread, kill_found};
use crate::clock;
use crate::hooks::plan::{EVENT, HookEvent, RUN_DIRECTORY};
use crate::journal;

/// Which processes to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LeftoverScope {
    /// All processes that hooks of this instance left running, including services. The service
    /// manager does the same with a unit's control group.
    All,
    /// Only hooks that still run.
    Running,
}

/// What a search could not end.
#[derive(Debug, Default)]
pub(super) struct Leftovers {
    /// They have survived SIGKILL.
    survived: Vec<i32>,
    /// Processes of this unit that the search could not read.
    unread: Option<(Environs, Vec<i32>)>,
}

impl Leftovers {
    pub(super) fn is_empty(&self) -> bool {
        self.survived.is_empty() && self.unread.as_ref().is_none_or(|(_, pids)| pids.is_empty())
    }

    pub(super) fn with(mut self, survived: Vec<i32>) -> Self {
        self.survived.extend(survived);
        self
    }

    pub(super) fn count_among(self, survivors: &Survivors) {
        survivors.add_of_promote(&self.survived);
        if let Some((search, pids)) = self.unread {
            for pid in pids {
                await_unread(pid, &search, survivors);
            }
        }
    }
}

/// Ends what hooks of this instance left running. The caller must hold the instance's lock and run
/// no hook yet. `has_tasks` tells whether the boss has any.
pub(super) async fn end(run_directory: &Path, scope: LeftoverScope, has_tasks: bool) -> Leftovers {
    let mut environs = search(RUN_DIRECTORY, run_directory, has_tasks.then_some(TasksOf::Boss));
    let mut survived = end_found(run_directory, scope, has_tasks, &mut environs).await;
    let unread = environs.unread();
    let (ours, others): (Vec<i32>, Vec<i32>) =
        unread.iter().partition(|pid| cgroup::is_where_we_are(**pid));
    if !ours.is_empty() && !environs.gave_up() {
        error!(
            message_id = journal::HOOK_SURVIVES,
            "processes {ours:?} in bossd's unit are blocked in the kernel (see ps -l): they may \
             belong to hooks of the last run"
        );
    }
    if environs.gave_up() {
        error!(
            message_id = journal::HOOK_SURVIVES,
            "processes {unread:?} are blocked in the kernel (see ps -l), so the search was given up: \
             hooks of the last run may still be active"
        );
    } else if !others.is_empty() {
        // This happens to every process that uses the disk that does not answer.
        let what = "it is unknown whether a hook of the last run has started them";
        warn!("processes {others:?} of other units are blocked in the kernel (see ps -l): {what}");
    }
    survived.extend(environs.in_place_of_unsearched());
    Leftovers { survived, unread: Some((environs, ours)) }
}

/// Ends the tasks of a role that an earlier bossd has left running, after it and its worker were killed.
/// The conditions of [`end`] apply. Processes that cannot be read count only if this node `had_role`.
pub(super) async fn end_tasks_of_role(
    run_directory: &Path,
    had_role: bool,
    has_tasks: bool,
) -> Leftovers {
    let mut environs = search(OF_ROLE, run_directory, has_tasks.then_some(TasksOf::Role));
    let mut suspects = Suspects::default();
    let with_kin = async || {
        let lists = suspects.lists(environs.unsettled());
        let mut found = environs.search_lists(lists).await;
        found.having.extend(kin::kill(&found.having));
        found
    };
    let mut survived = end_all(with_kin, |_| ()).await;
    if !had_role {
        return Leftovers { survived, unread: None };
    }
    if environs.gave_up() {
        error!(
            message_id = journal::ROLE_SURVIVES,
            "processes {:?} are blocked in the kernel (see ps -l), so the search for tasks of the last \
             role was given up: restart bossd when they run again",
            environs.held()
        );
    }
    survived.extend(environs.in_place_of_unsearched());
    let mut ours = environs.unread();
    ours.retain(|pid| cgroup::is_where_we_are(*pid));
    Leftovers { survived, unread: Some((environs, ours)) }
}

/// Returns a search for the processes with this variable, and for daemons of such tasks that may have lost it.
/// Without tasks, that would find only checks, and no demote must fail because the kernel holds one.
fn search(variable: &str, run_directory: &Path, tasks: Option<TasksOf>) -> Environs {
    let search = Environs::of_instance(variable, run_directory).in_a_hurry();
    match tasks {
        Some(_) => search.or_disguised(Stamp::of(Origin::Worker, run_directory), tasks),
        None => search,
    }
}

/// Ends a `role` hook of the last run that still runs. It could start the job of the role after the next
/// call has stopped it. What earlier calls left is for that call to stop. The conditions of [`end`] apply.
pub(super) async fn end_role_hooks(run_directory: &Path) -> Vec<i32> {
    // A hook has its own process group. A daemon has its own session too.
    let may_be_hook = |pid: &i32| {
        let pid = Pid::from_raw(*pid);
        getpgid(Some(pid)) == Ok(pid) && getsid(Some(pid)) != Ok(pid)
    };
    let mut found: Vec<_> = Suspects::default().lists(&[]).flatten().filter(may_be_hook).collect();
    let of_roles = Environs::of(EVENT, HookEvent::Role.as_str());
    for search in [of_roles, Environs::of_instance(RUN_DIRECTORY, run_directory)] {
        found = having(search.in_a_hurry(), found).await;
    }
    let search =
        async || ProcessesFound { having: kin::kill(&mem::take(&mut found)), must_repeat: false };
    end_all(search, tell_of_kill).await
}

/// Returns those of these processes that the search finds, also if they are just replacing their program.
async fn having(mut search: Environs, pids: Vec<i32>) -> Vec<i32> {
    loop {
        let found = search.search(pids.clone()).await;
        if !found.must_repeat {
            return found.having;
        }
        let _ = clock::pause(BETWEEN_SEARCHES).await;
    }
}

async fn end_found(
    run_directory: &Path,
    scope: LeftoverScope,
    has_tasks: bool,
    environs: &mut Environs,
) -> Vec<i32> {
    // After an orderly stop, the record of a hook that has left a replica may not have been removed.
    let find = if scope == LeftoverScope::All { RunningHook::group } else { RunningHook::process };
    let mut running = RunningHook::recorded(run_directory).and_then(find);
    let (mut suspects, groups) =
        (Suspects::default(), host_has_systemd().then(ManagerGroups::here));
    let is_of_hook = |unit: &str| unit_name::is_of(run_directory, unit);
    let search = async || {
        // First, because the searches take time, and the kill of a parent hides its children.
        let mut killed = kin::kill(running.take().as_slice());
        let others = suspects.lists(environs.unsettled()).map(|mut pids| {
            let of_units = groups.as_ref().map_or_default(|it| it.among(&pids, is_of_hook));
            pids.retain(|pid| !of_units.contains(pid));
            killed.extend(kin::kill(&of_units).into_iter().chain(of_units));
            if scope == LeftoverScope::All { pids } else { Vec::new() }
        });
        let mut found = environs.search_lists(others).await;
        // The others are daemons of hooks. The demote hooks may want to stop what is below them.
        if has_tasks {
            let of_tasks = TasksOf::Boss.search();
            let of_tasks = of_tasks
                .or_disguised(Stamp::of(Origin::Worker, run_directory), Some(TasksOf::Boss));
            killed.extend(kin::kill(&having(of_tasks.in_a_hurry(), found.having.clone()).await));
        }
        found.having.extend(killed);
        found
    };
    let left = end_all(search, tell_of_kill).await;
    if !left.is_empty() {
        error!(
            message_id = journal::HOOK_SURVIVES,
            "hooks of the last run have survived SIGKILL: processes {left:?} (see ps -l)"
        );
    }
    left
}

/// Kills what each `search` finds. `tell` gets the first of them. Returns the processes that have survived
/// SIGKILL.
async fn end_all(mut search: impl AsyncFnMut() -> ProcessesFound, tell: fn(&[i32])) -> Vec<i32> {
    // A process that was found once still counts if it cannot be read any more.
    let (mut seen, killed) = (BTreeSet::new(), Survivors::default());
    kill_found(async || {
        let is_first = seen.is_empty();
        let mut found = search().await;
        found.having.retain(|pid| seen.insert(*pid));
        if is_first && !found.having.is_empty() {
            tell(&found.having);
        }
        killed.add(&found.having);
        // A new one that has ended may have started another before that, so a further search follows.
        let left: BTreeSet<_> =
            killed.still_there().await.into_iter().chain(found.having).collect();
        ProcessesFound { having: left.into_iter().collect(), ..found }
    })
    .await
}

fn tell_of_kill(left: &[i32]) {
    warn!("hooks of the last run are still running: killing processes {left:?}");
}

const BETWEEN_SEARCHES: Span = Span::from_millis(1);

#[cfg(test)]
mod tests;
