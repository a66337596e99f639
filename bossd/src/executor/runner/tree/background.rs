//! Ends the processes that a successful hook leaves in the background. They may run for a short
//! time, for example to announce an address, while the next hook runs. Before and after a demote
//! hook they are killed at once.
//!
//! Every orphan below this process is such a process, unless a hook runs: then new orphans may be
//! its own. Processes that were moved out of bossd's unit, as su(1) with a login session does, are
//! not ended here.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

use election::{Moment, Span};
use nix::sys::signal::Signal;
use tracing::warn;

use super::{
    Process, ProcessTree, Spared, UNTIL_KILL, adopted, kill_repeatedly, names, pause_or_yield,
    reap_adopted, signal,
};
use crate::clock;
use crate::executor::runner::cgroup::is_where_we_are;
use crate::hooks::directory::HookKind;
use crate::hooks::plan::{Call, HookEvent};
use crate::journal;
use crate::local_task::spawn_local;

#[derive(Debug)]
pub struct BackgroundProcesses {
    spared: Spared,
    /// Processes that are left alone from now on. Some have survived SIGKILL, which was reported:
    /// waiting for them again after each hook would use up the time of an urgent demote. The others
    /// are `systemctl stop`, which sends its order only when a busy systemd answers.
    left_alone: RefCell<BTreeSet<Process>>,
    hook_runs: Cell<bool>,
    /// What each hook has left running, in the order of the hooks.
    left: RefCell<Vec<HookLeftovers>>,
    /// A task ends these processes when their time is over.
    watched: Cell<bool>,
}

/// The processes that one call of a hook has left running.
#[derive(Debug)]
struct HookLeftovers {
    hook: String,
    event: HookEvent,
    transition: String,
    processes: BTreeSet<Process>,
    /// When they are told to end.
    until: Moment,
    told: bool,
}

impl BackgroundProcesses {
    pub fn new(spared: Spared) -> Rc<Self> {
        let (hook_runs, left, watched) = (Cell::default(), RefCell::default(), Cell::default());
        Rc::new(Self { spared, left_alone: RefCell::default(), hook_runs, left, watched })
    }

    /// Call this right before a hook starts.
    pub fn hook_begins(&self) {
        self.look();
        self.hook_runs.set(true);
    }

    /// Call this when the main process of a hook has ended. If the hook has failed, all of its
    /// processes must have been killed. Returns those of a demote that have survived SIGKILL.
    pub async fn hook_ended(self: &Rc<Self>, call: &Call, succeeded: bool) -> Vec<i32> {
        self.hook_runs.set(false);
        if !succeeded {
            return Vec::new();
        }
        if call.event == HookEvent::Demote && matches!(call.hook.kind, HookKind::Target(_)) {
            let orders = self.orphans(&ProcessTree::look());
            self.left_alone.borrow_mut().extend(orders);
            return Vec::new();
        }
        self.left.borrow_mut().push(HookLeftovers {
            hook: call.hook.name.clone(),
            event: call.event,
            transition: call.facts.transition.clone(),
            processes: BTreeSet::new(),
            until: clock::now().plus(UNTIL_TOLD),
            told: false,
        });
        // If a process dies during the first look, its children are found by the second one.
        let found_nothing = !self.look() && !self.look();
        if found_nothing {
            self.left.borrow_mut().pop();
        }
        if call.event == HookEvent::Demote {
            return self.end_now().await;
        }
        if !found_nothing && !self.watched.replace(true) {
            spawn_local(self.clone().watch());
        }
        Vec::new()
    }

    /// Kills everything that hooks have left running. Returns the processes that have survived.
    pub async fn end_now(&self) -> Vec<i32> {
        self.look();
        let mut left = self.left.take();
        left.iter_mut().for_each(HookLeftovers::tell);
        let known: BTreeSet<_> = left.into_iter().flat_map(|left| left.processes).collect();
        // Also if none is known: the looks can miss a process that is just detaching itself.
        let survivors = kill_repeatedly(known, None, |tree| self.left_by_hooks(tree)).await;
        self.have_survived(&survivors);
        reap_adopted(&self.spared);
        survivors
    }

    /// Call this with processes that have survived SIGKILL, and are counted as that.
    pub fn have_survived(&self, pids: &[i32]) {
        self.left_alone.borrow_mut().extend(pids.iter().copied().filter_map(Process::read));
    }

    async fn watch(self: Rc<Self>) {
        while !self.left.borrow().is_empty() {
            pause_or_yield(BETWEEN_LOOKS).await;
            self.look();
            let now = clock::now();
            self.left.borrow_mut().retain_mut(|left| left.go_on(now));
        }
        self.watched.set(false);
    }

    /// Updates the processes of each hook. Returns whether the last hook has left any.
    fn look(&self) -> bool {
        let mut all = self.left.borrow_mut();
        if all.is_empty() {
            return false;
        }
        for left in all.iter_mut() {
            left.processes.retain(Process::still_lives);
        }
        // The search for orphans comes after this check, so that it finds those of a process that
        // has just ended.
        let tree = ProcessTree::look();
        let mut orphans = self.left_by_hooks(&tree);
        orphans.retain(|orphan| !all.iter().any(|left| left.processes.contains(orphan)));
        let Some(last) = all.last_mut() else { return false };
        last.processes.extend(orphans);
        for left in all.iter_mut() {
            tree.add_descendants(&mut left.processes);
            left.processes.retain(|process| process.lives && is_where_we_are(process.pid));
        }
        all.last().is_some_and(|last| !last.processes.is_empty())
    }

    /// Returns nothing while a hook runs, which may have started them. If the kernel held up a
    /// search, the next hook may already run.
    fn left_by_hooks(&self, tree: &ProcessTree) -> Vec<Process> {
        if self.hook_runs.get() { Vec::new() } else { self.orphans(tree) }
    }

    fn orphans(&self, tree: &ProcessTree) -> Vec<Process> {
        let mut found = adopted(tree, &self.spared);
        let left_alone = self.left_alone.borrow();
        // The groups of an ended process are lost. A search must go on after it, for what it has started.
        let may_be_ours = |it: &Process| is_where_we_are(it.pid) || !it.still_lives();
        found.retain(|process| !left_alone.contains(process) && may_be_ours(process));
        found
    }
}

impl HookLeftovers {
    /// Sends the signal that is due. Returns whether there may still be processes.
    fn go_on(&mut self, now: Moment) -> bool {
        if !self.until.over_when_either(now) {
            return true;
        }
        if !self.told {
            self.tell();
            signal(&self.processes, Signal::SIGTERM);
        } else if self.until.plus(UNTIL_KILL).over_when_either(now) {
            signal(&self.processes, Signal::SIGKILL);
        }
        !self.processes.is_empty()
    }

    /// Logs once which processes are ended.
    fn tell(&mut self) {
        if self.processes.is_empty() || std::mem::replace(&mut self.told, true) {
            return;
        }
        let event = self.event.as_str();
        warn!(
            boss_event = event,
            boss_transition = self.transition,
            message_id = journal::BACKGROUND_ENDED,
            boss_hook = self.hook,
            "{} has left {} running after its {event}: ending them. Start a service with `systemctl \
             start`, or let its unit follow boss.target (boss-hooks(7))",
            self.hook,
            names(&self.processes)
        );
    }
}

/// How long a process may run after its hook, for example to announce an address.
const UNTIL_TOLD: Span = Span::from_secs(2);
const BETWEEN_LOOKS: Span = Span::from_millis(50);
