//! The processes that the hooks of a boss left running. Its demote hooks should stop them. Those
//! that still run afterwards are ended, so that they do not run beside the next boss. Processes
//! that a `follow` or `demote` hook left running are not touched: they may be a replica.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;
use std::pin::pin;

use election::Span;
use nix::sys::signal::Signal;
use nix::unistd::getpgrp;
use tracing::warn;

use super::{
    BETWEEN_WALKS, Process, ProcessTree, Spared, adopted, kill_repeatedly, pause_or_yield,
    reap_adopted, reap_and_list, signal,
};
use crate::clock;
use crate::executor::environs::Environs;
use crate::executor::stamp::{Origin, Stamp};
use crate::hooks::plan::{EVENT, HookEvent};
use crate::journal;

/// The work of the present boss, or of the last one until it has demoted.
#[derive(Debug)]
pub struct BossWork {
    spared: Spared,
    stage: RefCell<WorkStage>,
}

#[derive(Debug, Default)]
enum WorkStage {
    /// Nothing was promoted since the last demote.
    #[default]
    Nothing,
    /// A promote has begun, when these processes already existed.
    Promoted { others: Family },
    /// A demote has begun, when the work consisted of these processes.
    Demoting { others: Family, work: Family },
    /// An executor has died, and processes with this stamp have outlived it. They are not below this process.
    Inherited(Stamp),
}

/// Processes, with their process groups. A process that is orphaned later is recognized by its
/// group.
#[derive(Debug, Default)]
pub(super) struct Family {
    pub(super) processes: BTreeSet<Process>,
    pub(super) groups: BTreeSet<i32>,
}

impl Family {
    /// Returns these processes and their descendants.
    pub(super) fn of(tree: &ProcessTree, processes: impl IntoIterator<Item = Process>) -> Self {
        let mut processes: BTreeSet<_> = processes.into_iter().collect();
        tree.add_descendants(&mut processes);
        let mut groups: BTreeSet<_> = processes.iter().map(|process| process.group).collect();
        groups.remove(&getpgrp().as_raw());
        Self { processes, groups }
    }

    fn add(&mut self, other: &Self) {
        self.processes.extend(&other.processes);
        self.groups.extend(&other.groups);
    }

    fn has(&self, process: &Process) -> bool {
        self.processes.contains(process) || self.groups.contains(&process.group)
    }
}

impl BossWork {
    pub fn new(spared: Spared) -> Self {
        Self { spared, stage: RefCell::default() }
    }

    /// Call this before the first promote hook.
    pub fn promote_begins(&self) {
        let tree = ProcessTree::look();
        let others = Family::of(&tree, adopted(&tree, &self.spared));
        self.stage.replace(WorkStage::Promoted { others });
    }

    /// Takes over the work of a dead executor. Usually there is none, and then the demote needs no further
    /// search among all processes.
    pub fn inherit(&self, run_directory: &Path) {
        let stamp = Stamp::of(Origin::Promote, run_directory);
        if !stamp.processes().is_empty() {
            self.stage.replace(WorkStage::Inherited(stamp));
        }
    }

    /// Call this before the first demote hook. If an earlier demote has failed, the work is what it
    /// was then.
    pub fn demote_begins(&self) {
        let stage = match self.stage.take() {
            WorkStage::Promoted { others } => {
                let tree = ProcessTree::look();
                let found = adopted(&tree, &self.spared).into_iter();
                let work = Family::of(&tree, found.filter(|process| !others.has(process)));
                WorkStage::Demoting { others, work }
            }
            other => other,
        };
        self.stage.replace(stage);
    }

    /// Ends the work after the last demote hook. Until `cut` ends, the processes have
    /// [`super::UNTIL_KILL`] to handle SIGTERM. Returns those that have survived SIGKILL.
    pub async fn end(&self, transition: &str, cut: impl Future) -> Vec<i32> {
        match self.stage.take() {
            WorkStage::Demoting { others, work } => {
                self.end_own(others, work, transition, cut).await
            }
            WorkStage::Inherited(stamp) => end_inherited(stamp, transition, cut).await,
            WorkStage::Nothing | WorkStage::Promoted { .. } => Vec::new(),
        }
    }

    async fn end_own(
        &self,
        others: Family,
        work: Family,
        transition: &str,
        cut: impl Future,
    ) -> Vec<i32> {
        let work = RefCell::new(work);
        let orphans = |tree: &ProcessTree| {
            let mut found = adopted(tree, &self.spared);
            found.retain(|process| work.borrow().has(process) && !others.has(process));
            found
        };
        // What was found once stays part of the work, also after the end of its parent.
        let living = || {
            let tree = ProcessTree::look();
            let mut known = orphans(&tree);
            known.extend(work.borrow().processes.iter().copied().filter(Process::still_lives));
            let found = Family::of(&tree, known);
            work.borrow_mut().add(&found);
            found.processes
        };
        let mut late = LateOrphans::new(&self.spared, &others);
        let mut cut = pin!(cut);
        // No search for more processes may delay the kill of those that are known.
        let has_time = tokio::select! {
            biased;
            _ = cut.as_mut() => false,
            _ = late.add_to(&work) => true,
        };
        let found = living();
        tell(transition, &found);
        if has_time {
            terminate(&found, || !living().is_empty(), cut).await;
        }
        let mut left = kill_repeatedly(living(), None, orphans).await;
        // Until its kill, the work can have left more orphans. No demote succeeds before this has ended.
        for round in 0.. {
            let found = late.add_to(&work).await;
            if found.is_empty() {
                break;
            }
            if round < TOLD_ROUNDS {
                tell(transition, &found);
            } else {
                // It has been faster than the walks.
                signal(&found, Signal::SIGKILL);
            }
            left = kill_repeatedly(living(), None, orphans).await;
        }
        reap_adopted(&self.spared);
        left
    }
}

async fn end_inherited(stamp: Stamp, transition: &str, cut: impl Future) -> Vec<i32> {
    // For example an sshd through which the operator has started this process. They end last and without
    // their descendants.
    let mut above: BTreeSet<_> = Process::own_ancestors().collect();
    above.retain(|process| stamp.is_on(process.pid));
    let stamped = |_: &ProcessTree| {
        let all = stamp.processes().into_iter().filter_map(Process::read);
        all.filter(|process| process.lives && !above.contains(process)).collect()
    };
    let tree = ProcessTree::look();
    let mut found = Family::of(&tree, stamped(&tree)).processes;
    tell(transition, &(&found | &above));
    let mut left = Vec::new();
    if !found.is_empty() {
        terminate(&found, || found.iter().any(Process::still_lives), cut).await;
        found.retain(Process::still_lives);
        left = kill_repeatedly(found, None, stamped).await;
    }
    above.retain(Process::still_lives);
    signal(&above, Signal::SIGKILL);
    left
}

/// Sends SIGTERM, and waits while `any_lives`. Does nothing if `cut` has ended.
async fn terminate(found: &BTreeSet<Process>, any_lives: impl Fn() -> bool, cut: impl Future) {
    let politely = async {
        signal(found, Signal::SIGTERM);
        let give_up = clock::now().plus(super::UNTIL_KILL);
        while !found.is_empty() && any_lives() && !give_up.over_when_either(clock::now()) {
            pause_or_yield(BETWEEN_LOOKS).await;
        }
    };
    tokio::select! {
        biased;
        _ = cut => {}
        () = politely => {}
    }
}

fn tell(transition: &str, found: &BTreeSet<Process>) {
    if !found.is_empty() {
        warn!(
            boss_transition = transition,
            message_id = journal::BACKGROUND_ENDED,
            "the demote hooks did not stop {}, which a promote hook had left running: ending \
             them. Let the demote hook stop what its promote starts, or start a service with \
             `systemctl start` (boss-hooks(7))",
            super::names(found)
        );
    }
}

/// Finds the orphans of the work that their process groups do not tell: the group is newer than the
/// demote, or has reused the number of an older one. They have the stamp of a promote, or at least
/// its event in their environment.
struct LateOrphans<'w> {
    spared: &'w Spared,
    others: &'w Family,
    searches: [Environs; 2],
}

impl<'w> LateOrphans<'w> {
    fn new(spared: &'w Spared, others: &'w Family) -> Self {
        let search =
            |event: HookEvent| Environs::of(EVENT, event.as_str()).in_a_hurry().among_orphans();
        Self { spared, others, searches: [HookEvent::Promote, HookEvent::Reassert].map(search) }
    }

    /// Adds them to `work`, and returns them.
    async fn add_to(&mut self, work: &RefCell<Family>) -> BTreeSet<Process> {
        loop {
            let tree = ProcessTree::look();
            let mut unknown = reap_and_list(&tree, self.spared);
            unknown.retain(|process| {
                !work.borrow().processes.contains(process)
                    && !self.others.processes.contains(process)
            });
            let is_stamped = |process: &Process| Stamp::of_any(Origin::Promote).is_on(process.pid);
            let stamped = Family::of(&tree, unknown.iter().copied().filter(is_stamped)).processes;
            // At once, because the time may end during the slower search.
            work.borrow_mut().processes.extend(&stamped);
            unknown.retain(|process| !stamped.contains(process));
            let (mut marked, mut must_repeat) = (Vec::new(), false);
            for at in 0..self.searches.len() {
                let unread: Vec<_> = self.searches.iter().flat_map(Environs::unread).collect();
                let pids = unknown.iter().map(|it| it.pid).filter(|pid| !unread.contains(pid));
                let found = self.searches[at].search(pids.collect()).await;
                marked.extend(found.having);
                must_repeat |= found.must_repeat;
            }
            if must_repeat && marked.is_empty() && stamped.is_empty() {
                pause_or_yield(BETWEEN_WALKS).await;
                continue;
            }
            unknown.retain(|process| marked.contains(&process.pid));
            let found = Family::of(&tree, unknown.into_iter().chain(stamped));
            work.borrow_mut().add(&found);
            return found.processes;
        }
    }
}

/// A process that leaves a new orphan before each kill must not fill the log.
const TOLD_ROUNDS: u64 = 3;
/// Short compared to the time that a process needs to end in order.
const BETWEEN_LOOKS: Span = Span::from_millis(5);
