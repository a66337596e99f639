//! Kills the process tree of a hook, even if it has no control group. The executor is a subreaper:
//! processes that are orphaned below it become its children. Repeated walks through /proc find and
//! kill them until none is left. Processes that must live are [`Spared`].
//!
//! At most one hook runs at a time. So each child that is not spared, and did not exist before the
//! hook started, counts as the hook's. This means that a process which a service of an earlier hook
//! orphans during this call is killed too. The job of the boss is known by its stamp, and survives a
//! hook that has none. A child that another thread is just starting is not counted. Without
//! [`become_subreaper`] no process is adopted. Then only descendants that a walk has seen are found,
//! and the hook's process group.
//!
//! All of this waits for the kernel, so it runs on the thread of `runner::processes`.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

pub mod background;
mod children;
pub mod kin;
pub mod orphans;
mod process;
pub mod searches;
mod spared;
mod watched;
pub mod work;

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::io;

use election::Span;
use nix::errno::Errno;
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill as send, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use nix::unistd::Pid;

use super::cgroup::ManagerGroups;
use super::groups::Group;
use crate::clock;
use crate::executor::stamp::{Origin, Stamp};
use crate::hooks::plan::HookEvent;
use children::present_children;
use process::{Process, ProcessTree, started_by};
pub use spared::{Spared, SparedGuard, Starting};
pub use watched::Watched;

/// Makes this process the parent of all processes that are orphaned below it. Called once, at its
/// start.
pub fn become_subreaper() -> io::Result<()> {
    Ok(prctl::set_child_subreaper(true)?)
}

/// All descendants of this process at one moment: they existed before a hook started, so they are
/// not its own. Children are not enough, because a service whose parent is about to exit is adopted
/// a moment later.
#[derive(Debug, Default)]
pub struct Bystanders {
    known: BTreeSet<Process>,
    /// Later processes with this stamp are not the hook's either.
    stamp: Option<Stamp>,
}

impl Bystanders {
    /// Returns the present descendants.
    pub fn now() -> Self {
        let tree = ProcessTree::look();
        let mut known = tree.children_of(std::process::id().cast_signed()).into_iter().collect();
        tree.add_descendants(&mut known);
        Self { known, stamp: None }
    }

    /// Leaves out this process, which was started for the hook.
    #[must_use]
    pub fn but(mut self, pid: u32) -> Self {
        self.known.retain(|process| process.pid != as_pid(pid));
        self
    }

    /// Adds the job of the boss, if the hook only informs. No demote follows the failure of such a hook,
    /// so the node would stay boss without its job.
    #[must_use]
    pub fn of_event(self, event: HookEvent) -> Self {
        let informs =
            !matches!(event, HookEvent::Promote | HookEvent::Reassert | HookEvent::Demote);
        Self { stamp: informs.then(|| Stamp::of_any(Origin::Promote)), ..self }
    }

    fn contains(&self, process: &Process) -> bool {
        self.known.contains(process) || self.stamp.is_some_and(|stamp| stamp.is_on(process.pid))
    }

    /// Returns those that still live, and what they have started since.
    fn with_descendants(&self, tree: &ProcessTree) -> BTreeSet<Process> {
        let mut all: BTreeSet<_> =
            self.known.iter().copied().filter(Process::still_lives).collect();
        tree.add_descendants(&mut all);
        all
    }
}

/// Kills the process tree of the hook that was started as `root`, whether `root` still runs or not,
/// and all processes in its control group, if it has one. Returns the processes that still exist
/// after [`KILL_WITHIN`].
pub async fn kill(
    root: u32,
    group: Option<&Group>,
    bystanders: &Bystanders,
    spared: &Spared,
) -> Vec<i32> {
    let root = as_pid(root);
    // No other process can have this id: it is a child that was not waited for, or it has ended.
    let ours = |process: &Process| process.parent == std::process::id().cast_signed();
    let known: BTreeSet<_> = Process::read(root).into_iter().filter(ours).collect();
    // Returns the processes of the hook, and the others: a service of an earlier call may be in the
    // same group, and the next call if this is late. Both come from one reading, because the group
    // changes while the hook is killed.
    let in_group = |tree: &ProcessTree| -> (Vec<Process>, Vec<Process>) {
        let members = group.map_or_default(Group::members).into_iter();
        let members: Vec<_> = members.filter_map(Process::read).filter(|it| it.lives).collect();
        let others = LazyCell::new(|| {
            let is_spared = |process: &Process| {
                process.pid != root
                    && (spared.contains(tree, process) || bystanders.contains(process))
            };
            let mut others = members.iter().copied().filter(is_spared).collect();
            tree.add_descendants(&mut others);
            &others | &bystanders.with_descendants(tree)
        });
        members.iter().partition(|process| process.pid == root || !others.contains(process))
    };
    let at_once = async {
        if let Some(group) = group
            && in_group(&ProcessTree::look()).1.is_empty()
        {
            tokio::select! {
                () = group.kill() => {}
                _ = clock::pause(KILL_WITHIN) => {}
            }
        }
    };
    let one_by_one = kill_repeatedly(known, Some(root), |tree| {
        let mut found = reap_and_list(tree, spared);
        found.retain(|process| !bystanders.contains(process));
        found.extend(in_group(tree).0);
        found
    });
    // Both must end before anything else is started in that group.
    tokio::join!(one_by_one, at_once).0
}

/// Kills all processes of a unit, and the descendants of its main process, even if they were moved
/// elsewhere.
pub async fn kill_unit(unit: &str, main: &Watched) -> Vec<i32> {
    let known = main.0.still_lives().then_some(main.0);
    let groups = ManagerGroups::here();
    kill_repeatedly(known.into_iter().collect(), None, |_| {
        let members = groups.members(|name| name == unit).into_iter().map(|(pid, _)| pid);
        members.filter_map(Process::read).filter(|process| process.lives).collect()
    })
    .await
}

/// Kills all descendants of this process except the spared ones.
pub async fn kill_leftovers(spared: &Spared) -> Vec<i32> {
    let left = kill_repeatedly(BTreeSet::new(), None, |tree| reap_and_list(tree, spared)).await;
    reap_adopted(spared);
    left
}

/// Reaps orphans that have ended, each by its own id. The executor calls this when a child has
/// ended, so that services which hooks left behind do not remain as zombies.
pub fn reap_adopted(spared: &Spared) {
    // One call tells whether any child has ended. The walk below reads a file for each thread.
    let ended = waitid(Id::All, WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT);
    if matches!(ended, Ok(WaitStatus::StillAlive) | Err(Errno::ECHILD)) || !adopts() {
        return;
    }
    let tree = ProcessTree::look();
    for child in tree.children_of(std::process::id().cast_signed()) {
        if !child.lives && !spared.contains(&tree, &child) {
            // An error means that it was reaped already.
            let _ = waitpid(Pid::from_raw(child.pid), Some(WaitPidFlag::WNOHANG));
        }
    }
}

/// Kills `known`, all their descendants and all that `adopted` finds, in repeated walks.
async fn kill_repeatedly(
    known: BTreeSet<Process>,
    group: Option<i32>,
    adopted: impl Fn(&ProcessTree) -> Vec<Process>,
) -> Vec<i32> {
    kill_and_wait(KILL_WITHIN, known, group, adopted).await
}

/// The same with another `patience` for the end of the killed processes. The walks go on for as long as
/// they find new ones, because each of those may have started another before its signal.
async fn kill_and_wait(
    patience: Span,
    mut known: BTreeSet<Process>,
    mut group: Option<i32>,
    adopted: impl Fn(&ProcessTree) -> Vec<Process>,
) -> Vec<i32> {
    let give_up = clock::now().plus(patience);
    let (mut quiet_walks, mut walks_without_new, mut seen) = (0, 0, BTreeSet::new());
    loop {
        let tree = ProcessTree::look();
        known.extend(adopted(&tree));
        tree.add_descendants(&mut known);
        let has_new = !known.is_subset(&seen);
        walks_without_new = if has_new { 0 } else { walks_without_new + 1 };
        seen.extend(known.iter().copied());
        known.retain(Process::still_lives);
        // This comes after the walk, because killing the group orphans processes that have left it.
        if let Some(group) = group.take() {
            let _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        }
        // If a process dies during a walk, its children may be adopted after they were searched
        // for. The second walk that finds nothing makes sure that there are none.
        quiet_walks = if known.is_empty() && !has_new { quiet_walks + 1 } else { 0 };
        // Also on the last walk, so that no process counts as a survivor without a signal.
        signal(&known, Signal::SIGKILL);
        let is_over = give_up.over_when_either(clock::now());
        // Even without time left: one walk to find what was forked meanwhile, one to confirm the end.
        if quiet_walks == 2 || (is_over && walks_without_new >= 2) {
            break;
        }
        if !known.is_empty() {
            pause_or_yield(BETWEEN_WALKS).await;
        } else if has_new {
            tokio::task::yield_now().await;
        }
    }
    known.into_iter().map(|process| process.pid).collect()
}

/// Lets other tasks run even if the system provides no timer.
async fn pause_or_yield(span: Span) {
    if clock::pause(span).await.is_err() {
        tokio::task::yield_now().await;
    }
}

fn signal(processes: &BTreeSet<Process>, signal: Signal) {
    for process in processes {
        // An error means that it has ended.
        let _ = send(Pid::from_raw(process.pid), signal);
    }
}

/// Returns the names and ids of processes, for the log.
fn names(processes: &BTreeSet<Process>) -> String {
    let name = |process: &Process| {
        let name = std::fs::read_to_string(format!("/proc/{}/comm", process.pid));
        format!("{} ({})", name.as_deref().unwrap_or("a process").trim_end(), process.pid)
    };
    let mut names: Vec<_> = processes.iter().take(MOST_NAMES).map(name).collect();
    if processes.len() > MOST_NAMES {
        names.push(format!("{} more", processes.len() - MOST_NAMES));
    }
    names.join(", ")
}

/// Returns children that were adopted: orphans from below a hook.
fn adopted(tree: &ProcessTree, spared: &Spared) -> Vec<Process> {
    if !adopts() {
        return Vec::new();
    }
    present_children(tree, std::process::id().cast_signed(), |child| !spared.contains(tree, child))
}

/// The same for a search that is repeated. Without this, zombies would make each round slower.
fn reap_and_list(tree: &ProcessTree, spared: &Spared) -> Vec<Process> {
    reap_adopted(spared);
    adopted(tree, spared)
}

fn adopts() -> bool {
    prctl::get_child_subreaper().unwrap_or(false)
}

fn as_pid(pid: u32) -> i32 {
    i32::try_from(pid).expect("the kernel's process numbers end at 2^22")
}

/// The fence window reserves 50 ms for the kill (PROTOCOL.md 4). This leaves some of it for what
/// follows.
const KILL_WITHIN: Span = Span::from_millis(40);

/// How long a process may take to end in order after SIGTERM.
pub(super) const UNTIL_KILL: Span = Span::from_secs(1);

/// A log line names at most this many processes.
const MOST_NAMES: usize = 10;

/// Long enough for a killed process to end, but short compared to the whole.
const BETWEEN_WALKS: Span = Span::from_millis(1);

#[cfg(test)]
mod tests;
