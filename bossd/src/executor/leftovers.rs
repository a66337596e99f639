//! Ends what the hooks of a dead executor are still doing. Its children have another parent, so
//! they are found by the run directory in their environment, which is unique to an instance. Hooks
//! that run as units are found by the units' names. Neither needs systemd. A promote hook that
//! still runs must be ended before the demote, because it would act afterwards. (A hook that has
//! not started yet never does, because its gate is not opened any more.)

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use election::Span;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid, getsid};
use tracing::{error, info, warn};

use super::environs::{Environs, ProcessesFound};
use super::runner::cgroup::{self, ManagerGroups};
use super::runner::survivors::Survivors;
use super::runner::tree::Spared;
use super::runner::tree::orphans::TasksOf;
use super::runner::unit_name;
use super::stamp::{Origin, Stamp};
use super::stand_in;
use super::worker::OF_ROLE;
use super::worker::orphans::{await_unread, end_orphans, kill_found, kill_trees};
use crate::clock;
use crate::hooks::plan::{EVENT, HookEvent, RUN_DIRECTORY};
use crate::journal;
use crate::proc_stat::{ProcStat, ids_in};

const PROC: &str = "/proc";

/// Which processes to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LeftoverScope {
    /// All processes that hooks of this instance left running, including services. The service
    /// manager does the same with a unit's control group.
    All,
    /// Only hooks that run as units.
    Units,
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
    let mut survived = end_found(run_directory, scope, &mut environs).await;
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
    let mut survived = end_orphans(&mut environs, async || suspects().collect()).await;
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
    let mut found: Vec<_> = suspects().filter(may_be_hook).collect();
    let of_roles = Environs::of(EVENT, HookEvent::Role.as_str());
    for search in [of_roles, Environs::of_instance(RUN_DIRECTORY, run_directory)] {
        found = having(search.in_a_hurry(), found).await;
    }
    if found.is_empty() {
        return found;
    }
    tell_of_kill(&found);
    // From here on they start nothing. Another process has adopted their orphans.
    for group in &found {
        let _ = killpg(Pid::from_raw(*group), Signal::SIGSTOP);
    }
    let is_member = |pid: &i32| ProcStat::of(*pid).group().is_some_and(|it| found.contains(&it));
    kill_trees(suspects().filter(is_member).collect(), Spared::default()).await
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
    environs: &mut Environs,
) -> Vec<i32> {
    let mut told = false;
    let killed = Survivors::default();
    let search = async || {
        let groups = ManagerGroups::here();
        let is_of_unit =
            |pid: &i32| groups.is_in(*pid, |unit| unit_name::is_of(run_directory, unit));
        let (of_units, others): (Vec<i32>, Vec<i32>) = suspects().partition(is_of_unit);
        let found = match scope {
            LeftoverScope::All => environs.search(others).await,
            LeftoverScope::Units => ProcessesFound::default(),
        };
        // A process that was found once still counts if it cannot be read any more.
        killed.add(&[of_units, found.having].concat());
        let left = killed.still_there().await;
        if !left.is_empty() && !std::mem::replace(&mut told, true) {
            tell_of_kill(&left);
        }
        ProcessesFound { having: left, must_repeat: found.must_repeat }
    };
    let left = kill_found(search).await;
    if !left.is_empty() {
        error!(
            message_id = journal::HOOK_SURVIVES,
            "hooks of the last run have survived SIGKILL: processes {left:?} (see ps -l)"
        );
    }
    left
}

fn tell_of_kill(left: &[i32]) {
    warn!("hooks of the last run are still running: killing processes {left:?}");
}

/// After a clean-up that has demoted everything, ends the other processes in its unit: what hooks
/// left running, and an elector that has not ended by itself. `KillMode=process` leaves this to
/// bossd, because the service manager would also kill the stand-in.
pub(super) fn end_unit() {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let Some(group) = UnitGroup::of(&groups) else { return };
    let mut told = false;
    for look in 0..LOOKS {
        let left = group.others();
        if left.is_empty() {
            return;
        }
        // An elector whose executor has died hands over and ends by itself.
        if look >= LOOKS_BEFORE_KILL {
            if !std::mem::replace(&mut told, true) {
                info!("killing the processes that are left in bossd's unit: {left:?}");
            }
            for pid in left {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        thread::sleep(BETWEEN_LOOKS);
    }
}

/// The control group of a service, in the hierarchy that systemd uses.
#[derive(Debug, PartialEq, Eq)]
struct UnitGroup(String);

impl UnitGroup {
    /// Returns the group of a process; `None` if it is not in a service.
    fn of(groups: &str) -> Option<Self> {
        // systemd starts a clean-up in a separate group if the unit's group is delegated.
        let group = path(groups)?;
        let group = group.strip_suffix("/.control").unwrap_or(group);
        group.ends_with(".service").then(|| Self(group.to_owned()))
    }

    fn has(&self, groups: &str) -> bool {
        let below = path(groups).and_then(|path| path.strip_prefix(self.0.as_str()));
        below.is_some_and(|below| below.is_empty() || below.starts_with('/'))
    }

    /// Returns all live processes in the group except this one and those that carry an order to
    /// stop units.
    fn others(&self) -> Vec<i32> {
        let is_other = |pid: &i32| {
            let about = |what: &str| fs::read_to_string(format!("{PROC}/{pid}/{what}"));
            pid.cast_unsigned() != std::process::id()
                && about("cgroup").is_ok_and(|groups| self.has(&groups))
                && !about("stat").is_ok_and(|stat| stat.contains(") Z "))
                && !about("cmdline").is_ok_and(|words| orders_to_stop(&words))
        };
        ids_in(PROC).filter(is_other).collect()
    }
}

/// Returns whether a process with this /proc/PID/cmdline is `systemctl stop`. It sends its order only
/// when systemd has time, and without the order a killed service would be restarted.
fn orders_to_stop(words: &str) -> bool {
    let mut words = words.split('\0');
    let program = words.next().and_then(|program| program.rsplit('/').next());
    program == Some("systemctl") && words.any(|word| word == "stop")
}

/// Returns the path in the hierarchy that systemd uses, from /proc/PID/cgroup: its own, or that of
/// version 2.
fn path(groups: &str) -> Option<&str> {
    let line = |tree: &str| groups.lines().find_map(|line| line.split_once(tree));
    line(":name=systemd:").or_else(|| line("0::")).map(|(_, path)| path)
}

const BETWEEN_SEARCHES: Span = Span::from_millis(1);
const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
/// A handover takes some ten milliseconds, and the next start waits for this.
const LOOKS_BEFORE_KILL: u32 = 15;
/// A process that still exists after this many checks is held by the kernel.
const LOOKS: u32 = 100;

/// Returns processes that may belong to a hook. There may be thousands of processes, and a full
/// check of one takes five times as long as this one.
fn suspects() -> impl Iterator<Item = i32> {
    let since = stand_in::since();
    ids_in(PROC).filter(move |pid: &i32| {
        pid.cast_unsigned() != std::process::id() && may_be_of_hook(&ProcStat::of(*pid), since)
    })
}

/// Decides by /proc/PID/stat: kernel threads run no program, and processes that started before
/// `since` are older than the first hook. A process without this information may belong to a hook.
fn may_be_of_hook(stat: &ProcStat, since: Option<u64>) -> bool {
    let is_older = stat.began().zip(since).is_some_and(|(began, since)| began < since);
    !stat.is_of_kernel() && !is_older
}

#[cfg(test)]
mod tests;
