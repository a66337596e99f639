//! Reads processes and their children from /proc.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use nix::unistd::getppid;

use crate::proc_stat::{ProcStat, ids_in};

/// A process, distinguished by its start time from a later one with the same id.
#[derive(Debug, Clone, Copy)]
pub(super) struct Process {
    pub(super) pid: i32,
    pub(super) start: u64,
    pub(super) parent: i32,
    pub(super) group: i32,
    pub(super) lives: bool,
    /// Its main thread ends or has ended. It may still have its children.
    pub(super) is_exiting: bool,
}

impl Process {
    pub(super) fn read(pid: i32) -> Option<Self> {
        Self::of(pid, &ProcStat::of(pid))
    }

    pub(super) fn of(pid: i32, stat: &ProcStat) -> Option<Self> {
        Some(Self {
            pid,
            start: stat.began()?,
            parent: stat.parent()?,
            group: stat.group()?,
            // A process whose main thread has ended lives on while the kernel holds another thread.
            lives: !stat.has_ended() || stat.threads()? > 1,
            is_exiting: stat.is_exiting(),
        })
    }

    /// Returns the parent of this process, its parent, and so on.
    pub(super) fn own_ancestors() -> impl Iterator<Item = Self> {
        successors(Self::read(getppid().as_raw()), |process| Self::read(process.parent))
    }

    pub(super) fn still_lives(&self) -> bool {
        Self::read(self.pid).is_some_and(|now| now == *self && now.lives)
    }

    fn identity(&self) -> (i32, u64) {
        (self.pid, self.start)
    }
}

impl PartialEq for Process {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for Process {}

impl PartialOrd for Process {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Process {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.identity().cmp(&other.identity())
    }
}

/// The parents of processes. This uses the kernel's lists of children if they exist, whose cost
/// depends only on the size of the tree, or else one reading of all of /proc.
pub(super) enum ProcessTree {
    Lists,
    All(BTreeMap<i32, Vec<i32>>),
}

impl ProcessTree {
    pub(super) fn look() -> Self {
        if std::path::Path::new("/proc/thread-self/children").exists() {
            return Self::Lists;
        }
        Self::read_all()
    }

    pub(super) fn read_all() -> Self {
        let mut all = BTreeMap::<i32, Vec<i32>>::new();
        for process in ids_in("/proc").filter_map(Process::read) {
            all.entry(process.parent).or_default().push(process.pid);
        }
        Self::All(all)
    }

    pub(super) fn children_of(&self, parent: i32) -> Vec<Process> {
        let still_its_child = |process: &Process| process.parent == parent;
        self.ids_below(parent)
            .into_iter()
            .filter_map(Process::read)
            .filter(still_its_child)
            .collect()
    }

    pub(super) fn ids_below(&self, parent: i32) -> Vec<i32> {
        match self {
            // The kernel keeps a list for each thread that has forked.
            Self::Lists => {
                let threads = ids_in(format!("/proc/{parent}/task"));
                threads.flat_map(|thread| started_by(parent, thread)).collect()
            }
            Self::All(all) => all.get(&parent).cloned().unwrap_or_default(),
        }
    }

    pub(super) fn add_descendants(&self, known: &mut BTreeSet<Process>) {
        let mut ahead: Vec<Process> = known.iter().copied().collect();
        while let Some(process) = ahead.pop() {
            for child in self.children_of(process.pid) {
                if known.insert(child) {
                    ahead.push(child);
                }
            }
        }
    }
}

/// Returns nothing for a thread that has ended: another thread has inherited its children.
pub(super) fn started_by(parent: i32, thread: i32) -> Vec<i32> {
    let list = std::fs::read_to_string(format!("/proc/{parent}/task/{thread}/children"));
    let list = list.unwrap_or_default();
    list.split_ascii_whitespace().filter_map(|pid| pid.parse().ok()).collect()
}
