//! Processes of hooks that have survived SIGKILL. The kernel holds them, for example on a disk that
//! hangs, and they may act as soon as it continues. While one of them exists, this node counts as
//! active, even if all demote hooks have succeeded. The same applies while a search for such
//! processes has not ended.
//!
//! X2: it is not enough that a process of a promote is gone after the demote hooks. Its last system call,
//! such as a mount, may have taken effect after the hook that reverses it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use election::{Moment, Span};

use super::processes::PATIENCE;
use super::tree::Watched;
use crate::clock;
use crate::executor::blocking::run_within;
use crate::executor::transition::outcome::Step;
use crate::hooks::plan::HookEvent;

/// All clones share the same processes.
#[derive(Debug, Clone, Default)]
pub struct Survivors {
    known: Arc<Mutex<Survivor>>,
}

#[derive(Debug, Default)]
struct Survivor {
    /// `None` until the first look at the process.
    by_pid: BTreeMap<i32, Option<Watched>>,
    /// Processes whose environment cannot be read yet.
    unread: BTreeSet<i32>,
    /// The searches that have not ended in time, by their numbers.
    searches: BTreeMap<u64, HeldUp>,
    /// Those that may belong to a promote and have existed since the last demote began, even if they have
    /// ended.
    of_promote: BTreeSet<i32>,
    /// The hooks that stand for the searches for such processes that had not ended then. What a search has
    /// not killed yet can still act.
    searched_then: Vec<i32>,
    /// Those of `by_pid` that may belong to a task. No hook reverses what they do, so they count only
    /// while they exist.
    of_tasks: BTreeSet<i32>,
}

#[derive(Debug)]
struct HeldUp {
    /// The main process of the hook.
    hook: i32,
    since: Moment,
    whose: Whose,
}

/// Whose processes a search may find.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Whose {
    Promote,
    Tasks,
    #[default]
    Others,
}

impl Whose {
    /// A `reassert` sets up again what the promote has.
    pub(super) fn of(event: HookEvent) -> Self {
        match event {
            HookEvent::Promote | HookEvent::Reassert => Self::Promote,
            _ => Self::Others,
        }
    }
}

impl Survivor {
    /// Returns the hooks of the searches that have not ended, and may find such processes.
    fn searched(&self, whose: Whose) -> impl Iterator<Item = i32> {
        self.searches.values().filter(move |it| it.whose == whose).map(|it| it.hook)
    }
}

impl Survivors {
    /// Adds processes that have survived SIGKILL.
    pub fn add(&self, pids: &[i32]) {
        self.lock().by_pid.extend(pids.iter().map(|pid| (*pid, None)));
    }

    /// The same for processes that may belong to a promote.
    pub fn add_of_promote(&self, pids: &[i32]) {
        let mut known = self.lock();
        known.by_pid.extend(pids.iter().map(|pid| (*pid, None)));
        known.of_promote.extend(pids);
    }

    /// The same for processes that may belong to a task.
    pub fn add_of_tasks(&self, pids: &[i32]) {
        let mut known = self.lock();
        known.by_pid.extend(pids.iter().map(|pid| (*pid, None)));
        known.of_tasks.extend(pids);
    }

    /// Adds the processes that these calls left.
    pub fn add_of(&self, steps: &[Step]) {
        for step in steps {
            match Whose::of(step.event) {
                Whose::Promote => self.add_of_promote(&step.left),
                Whose::Tasks | Whose::Others => self.add(&step.left),
            }
        }
    }

    /// Call this before each attempt to demote, and before the escalation command. That reverses what
    /// the processes that have ended by now have done.
    pub async fn demote_begins(&self) {
        let is_empty = self.lock().of_promote.is_empty();
        if !is_empty {
            self.after_a_look(GLANCE).await;
        }
        let mut known = self.lock();
        let exists = |pid: &i32| known.by_pid.contains_key(pid) || known.unread.contains(pid);
        known.of_promote = known.of_promote.iter().copied().filter(exists).collect();
        known.searched_then = known.searched(Whose::Promote).collect();
    }

    /// Returns the processes of a promote that have existed since [`Self::demote_begins`].
    pub fn outlived_demote(&self) -> Vec<i32> {
        let known = self.lock();
        let earlier = known.of_promote.iter().chain(&known.searched_then).copied();
        let all: BTreeSet<_> = earlier.chain(known.searched(Whose::Promote)).collect();
        all.into_iter().collect()
    }

    /// Returns those that existed at the last look, and the hooks of the searches that have not
    /// ended.
    pub fn known(&self) -> Vec<i32> {
        self.known_for(Span::ZERO)
    }

    /// Returns those of them that may belong to a promote or a task, and so may do the job of the boss.
    pub fn known_of_job(&self) -> Vec<i32> {
        let mut of_job = self.outlived_demote();
        of_job.extend(self.known_of_tasks());
        self.known().into_iter().filter(|pid| of_job.contains(pid)).collect()
    }

    /// Waits for the end of those that may belong to a task. Returns those that still exist at the `limit`.
    pub async fn tasks_left_at(&self, limit: Moment) -> Vec<i32> {
        while !self.known_of_tasks().is_empty() {
            self.after_a_look(GLANCE).await;
            if self.known_of_tasks().is_empty() || limit.over_when_either(clock::now()) {
                break;
            }
            let _ = clock::pause(GLANCE).await;
        }
        self.known_of_tasks()
    }

    fn known_of_tasks(&self) -> Vec<i32> {
        let known = self.lock();
        known.of_tasks.iter().copied().chain(known.searched(Whose::Tasks)).collect()
    }

    /// The same as [`Self::known`] without searches that may only be slow, because this host is busy.
    pub fn lasting(&self) -> Vec<i32> {
        self.known_for(SLOW)
    }

    fn known_for(&self, least: Span) -> Vec<i32> {
        let (known, now) = (self.lock(), clock::now());
        let lasts = |search: &&HeldUp| search.since.elapsed(now) >= least;
        let hooks = known.searches.values().filter(lasts).map(|search| search.hook);
        let all: BTreeSet<_> =
            known.by_pid.keys().chain(&known.unread).copied().chain(hooks).collect();
        all.into_iter().collect()
    }

    /// Forgets those that have ended. Call this on a thread, because it waits for the kernel.
    #[allow(clippy::disallowed_methods, reason = "the caller is a thread")]
    pub fn look(&self) {
        let before = self.lock().by_pid.clone();
        let now = before.into_iter().map(|(pid, process)| {
            let living = match process {
                Some(process) => Some(process).filter(Watched::lives),
                None => Watched::of(pid),
            };
            (pid, process, living)
        });
        let now: Vec<_> = now.collect();
        let mut known = self.lock();
        for (pid, before, living) in now {
            // Another look may have ended meanwhile, or the process was added again.
            if known.by_pid.get(&pid) == Some(&before) {
                known.by_pid.remove(&pid);
                known.by_pid.extend(living.map(|process| (pid, Some(process))));
                if living.is_none() {
                    known.of_tasks.remove(&pid);
                }
            }
        }
    }

    /// Returns those that still exist, or may exist because the kernel does not answer.
    pub async fn still_there(&self) -> Vec<i32> {
        self.after_a_look(PATIENCE).await
    }

    #[allow(clippy::disallowed_methods, reason = "the look is on a thread")]
    async fn after_a_look(&self, patience: Span) -> Vec<i32> {
        let is_empty = self.lock().by_pid.is_empty();
        if !is_empty {
            let survivors = self.clone();
            run_within(patience, move || survivors.look()).await;
        }
        self.known()
    }

    /// Counts a process whose environment cannot be read, until [`Self::was_read`] is called. Returns
    /// `false` if it is counted already.
    pub fn add_unread(&self, pid: i32) -> bool {
        let mut known = self.lock();
        known.of_promote.insert(pid);
        known.unread.insert(pid)
    }

    pub fn was_read(&self, pid: i32) {
        self.lock().unread.remove(&pid);
    }

    /// A search for the processes of this hook has not ended in time.
    pub(super) fn search_goes_on(&self, number: u64, hook: i32, whose: Whose) {
        self.lock().searches.insert(number, HeldUp { hook, since: clock::now(), whose });
    }

    /// The search has ended. These processes have survived SIGKILL.
    pub(super) fn search_ended(&self, number: u64, left: &[i32]) {
        let mut known = self.lock();
        known.by_pid.extend(left.iter().map(|pid| (*pid, None)));
        match known.searches.remove(&number).map_or(Whose::Promote, |it| it.whose) {
            Whose::Promote => known.of_promote.extend(left),
            Whose::Tasks => known.of_tasks.extend(left),
            Whose::Others => {}
        }
    }

    /// Returns the number of searches that have not ended in time.
    pub(super) fn searches(&self) -> usize {
        self.lock().searches.len()
    }

    fn lock(&self) -> MutexGuard<'_, Survivor> {
        self.known.lock().expect("no holder panics")
    }
}

/// Even a busy host runs a thread within this time.
const SLOW: Span = Span::from_secs(2);
/// A look usually takes less than a millisecond.
const GLANCE: Span = Span::from_millis(5);

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_process_that_has_ended_is_no_survivor() {
        let mut child = Command::new("sleep").arg("60").spawn().expect("sleep is everywhere");
        let pid = child.id().cast_signed();
        let survivors = Survivors::default();
        survivors.add(&[pid, i32::MAX]);
        assert_eq!(survivors.known(), [pid, i32::MAX], "nothing is known about them yet");
        survivors.look();
        assert_eq!(survivors.known(), [pid]);
        child.kill().expect("our child");
        child.wait().expect("our child");
        survivors.look();
        assert!(survivors.known().is_empty());
    }

    /// It may be a promote hook, which would act after the demote hooks and then end.
    #[tokio::test]
    async fn a_process_that_is_read_only_after_the_question_has_survived() {
        let survivors = Survivors::default();
        survivors.add_unread(7);
        let (left, ()) = tokio::join!(survivors.still_there(), async { survivors.was_read(7) });
        assert_eq!(left, [7]);
    }

    #[tokio::test]
    async fn a_process_of_a_promote_that_ends_during_a_demote_counts_until_the_next_one() {
        let (survivors, ended) = (Survivors::default(), i32::MAX);
        survivors.demote_begins().await;
        // The search before the first hook is slow, and a task ends late too.
        survivors.search_goes_on(1, 40, Whose::Promote);
        assert_eq!(survivors.outlived_demote(), [40]);
        survivors.search_ended(1, &[ended]);
        survivors.add(&[ended - 1]);
        survivors.look();
        assert_eq!((survivors.known(), survivors.outlived_demote()), (vec![], vec![ended]));
        survivors.demote_begins().await;
        assert!(survivors.outlived_demote().is_empty());
    }

    #[tokio::test]
    async fn a_slow_search_for_a_demote_hook_does_not_count_but_an_unread_process_does() {
        let survivors = Survivors::default();
        survivors.search_goes_on(1, 40, Whose::Others);
        survivors.add_unread(7);
        survivors.demote_begins().await;
        survivors.search_ended(1, &[40]);
        survivors.was_read(7);
        assert_eq!(survivors.outlived_demote(), [7]);
    }

    #[tokio::test]
    async fn a_demote_hook_that_has_stood_for_a_search_does_not_become_part_of_the_promote() {
        let (survivors, hook) = (Survivors::default(), std::process::id().cast_signed());
        survivors.add(&[hook]);
        survivors.search_goes_on(1, hook, Whose::Promote);
        survivors.demote_begins().await;
        survivors.search_ended(1, &[]);
        assert_eq!(survivors.outlived_demote(), [hook]);
        survivors.demote_begins().await;
        assert!(survivors.outlived_demote().is_empty());
    }

    #[tokio::test]
    async fn a_task_and_the_search_for_it_count_for_the_job_until_they_end() {
        let (survivors, ended) = (Survivors::default(), i32::MAX);
        survivors.add(&[ended - 1]);
        survivors.search_goes_on(1, 40, Whose::Tasks);
        assert_eq!(survivors.known_of_job(), [40]);
        survivors.search_ended(1, &[ended]);
        assert_eq!(survivors.known_of_job(), [ended]);
        assert!(survivors.tasks_left_at(clock::now().plus(Span::from_secs(20))).await.is_empty());
        assert!(survivors.outlived_demote().is_empty(), "no hook has to be called again");
    }

    #[test]
    fn a_search_counts_as_its_hook_until_it_ends_and_then_as_what_it_has_found() {
        let survivors = Survivors::default();
        survivors.search_goes_on(1, 40, Whose::Others);
        survivors.search_goes_on(2, 40, Whose::Others);
        survivors.search_ended(1, &[]);
        assert_eq!((survivors.known(), survivors.searches()), (vec![40], 1));
        assert!(survivors.lasting().is_empty(), "it may only be slow");
        survivors.search_ended(2, &[50]);
        assert_eq!((survivors.known(), survivors.searches()), (vec![50], 0));
    }
}
