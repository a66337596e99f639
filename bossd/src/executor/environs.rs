//! Finds processes that have a variable in their environment, with a time limit. Reading
//! /proc/PID/environ waits for the memory of that process. If the kernel holds it on a disk that
//! does not answer, that may take forever, and it may be any process on this host.

mod loading;
mod question;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use election::Span;
use nix::unistd::{Pid, gettid};
use tokio::sync::mpsc;

use super::runner::tree::orphans::TasksOf;
use super::stamp::Stamp;
use crate::clock;
use crate::proc_stat::ProcStat;
use loading::Loading;
use question::{EnvironAnswer, EnvironQuestion};

/// If the search sleeps at one process for this time, that process is skipped. Normally some thousand
/// are read in it.
const PATIENCE: Span = Span::from_millis(50);
/// A search that only waits for a processor gets that time so often, for all processes together.
const MOST_DELAYS: u64 = 20;
const DELAYS_IN_A_HURRY: u64 = 2;
/// After this many skipped processes the search ends, because a demote cannot wait for more.
const MOST_HELD: usize = 3;
/// Between two looks at a process that stays inside `exec`.
const SHORTEST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

/// A search, and the processes that could not be read.
#[derive(Debug)]
pub(super) struct Environs {
    question: Arc<EnvironQuestion>,
    held: Vec<i32>,
    loading: Loading,
    /// See [`Self::unsettled`].
    unsettled: Vec<i32>,
    /// Among orphans: the processes of the last search that had the variable or were ending.
    met: Option<BTreeSet<i32>>,
    gave_up: bool,
    /// How often the search may still stay at a process for `PATIENCE`, if it does not sleep.
    delays_left: u64,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ProcessesFound {
    /// The processes that have the variable.
    pub having: Vec<i32>,
    /// A process is just being started or replaces its program, so its environment is not known. That
    /// counts for a limited time. [`Environs::among_orphans`] has more reasons.
    pub must_repeat: bool,
}

impl Environs {
    /// `proc` is /proc, or a directory of the same format.
    pub(super) fn new(proc: &Path, name: &str, value: &Path) -> Self {
        Self::ask_for(proc, name, value, false)
    }

    /// The same among the processes of this host.
    pub(super) fn of(name: &str, value: &str) -> Self {
        Self::new(Path::new("/proc"), name, Path::new(value))
    }

    /// The same for a variable with the run directory. A bossd in a container may have the same path, and its
    /// processes are left out.
    pub(super) fn of_instance(name: &str, run_directory: &Path) -> Self {
        let mut search = Self::new(Path::new("/proc"), name, run_directory);
        Arc::make_mut(&mut search.question).run_directory = Some(run_directory.to_owned());
        search
    }

    /// As [`Self::new`], for all values that start like this.
    pub(super) fn starting(proc: &Path, name: &str, value: &str) -> Self {
        Self::ask_for(proc, name, Path::new(value), true)
    }

    fn ask_for(proc: &Path, name: &str, value: &Path, is_start: bool) -> Self {
        let wanted = format!("{name}={}", value.display()).into_bytes();
        let question = EnvironQuestion {
            proc: proc.to_owned(),
            wanted,
            is_start,
            of_worker: None,
            run_directory: None,
        };
        Self {
            question: Arc::new(question),
            held: Vec::new(),
            loading: Loading::default(),
            unsettled: Vec::new(),
            met: None,
            gave_up: false,
            delays_left: MOST_DELAYS,
        }
    }

    /// Also finds the programs of a worker with this stamp that may belong to a task of this kind: all whose
    /// environment does not name something else. `None` stands for all programs.
    pub(super) fn or_disguised(mut self, of_worker: Stamp, whose: Option<TasksOf>) -> Self {
        Arc::make_mut(&mut self.question).of_worker = Some((of_worker, whose));
        self
    }

    /// Makes this a search that demote hooks wait for. It hardly waits for a processor.
    pub(super) fn in_a_hurry(self) -> Self {
        Self { delays_left: DELAYS_IN_A_HURRY, ..self }
    }

    /// Makes this a search that misses no daemon among the orphans of this process, if each search gets the
    /// present ones. It must be repeated after each new process that has the variable or has ended unread,
    /// because that may have started another one. Among all processes of a host, this would never end.
    pub(super) fn among_orphans(self) -> Self {
        Self { met: Some(BTreeSet::new()), loading: Loading::of_all_new(), ..self }
    }

    /// Searches these processes, except those that were skipped before. A process that has ended or
    /// may not be read has no environment.
    pub(super) async fn search(&mut self, pids: Vec<i32>) -> ProcessesFound {
        self.search_lists([pids]).await
    }

    /// The same for several lists. It takes each one after the search of the one before.
    pub(super) async fn search_lists(
        &mut self,
        lists: impl IntoIterator<Item = Vec<i32>>,
    ) -> ProcessesFound {
        let (mut having, mut in_exec, mut ending) = (Vec::new(), Vec::new(), Vec::new());
        let unread = self.unread();
        let mut take = |answer| match answer {
            EnvironAnswer::Has(pid) => having.push(pid),
            EnvironAnswer::Loading(process) => in_exec.push(process),
            EnvironAnswer::Ends(pid) => ending.push(pid),
        };
        for mut pids in lists {
            pids.retain(|pid| !unread.contains(pid));
            while !pids.is_empty() && self.held.len() < MOST_HELD {
                let Some(at) = self.ask(&pids, &mut take).await else { break };
                self.held.push(pids[at]);
                pids.drain(..=at);
            }
            self.gave_up |= self.held.len() >= MOST_HELD && !pids.is_empty();
        }
        let unknown = in_exec.iter().map(|process| &process.pid).chain(&ending);
        self.unsettled = having.iter().chain(unknown).copied().collect();
        let mut must_repeat = self.loading.see(clock::now(), &having, &in_exec);
        if let Some(before) = &mut self.met {
            let met = ending.into_iter().chain(having.iter().copied()).collect::<BTreeSet<_>>();
            must_repeat |= !met.is_subset(before);
            *before = met;
        }
        ProcessesFound { having, must_repeat }
    }

    /// Returns the processes of the last search that had the variable, or showed no environment because they
    /// were inside `exec` or ending. The next search needs only these and new ones.
    pub(super) fn unsettled(&self) -> &[i32] {
        &self.unsettled
    }

    /// Returns whether processes remain unread because too many were skipped.
    pub(super) fn gave_up(&self) -> bool {
        self.gave_up
    }

    /// Returns the processes that could not be read, because they have blocked a search.
    pub(super) fn held(&self) -> &[i32] {
        &self.held
    }

    /// Returns the processes that have stayed inside `exec` during repeated searches.
    pub(super) fn in_exec(&self) -> &[i32] {
        self.loading.blocked()
    }

    /// Returns processes that count as survivors in the place of those that were not searched at all.
    pub(super) fn in_place_of_unsearched(&self) -> &[i32] {
        if self.gave_up { &self.held } else { &[] }
    }

    /// Returns both kinds of processes that could not be read.
    pub(super) fn unread(&self) -> Vec<i32> {
        [self.held(), self.in_exec()].concat()
    }

    /// Returns a wait for another thread, which ends when this process can be read. It tells whether the
    /// process has the variable.
    pub(super) fn read_patiently(&self, pid: i32) -> impl FnOnce() -> bool + Send + 'static {
        let question = Arc::clone(&self.question);
        move || {
            let begun = Instant::now();
            loop {
                match question.ask_about(pid) {
                    Some(EnvironAnswer::Loading(_)) => {}
                    answer => return matches!(answer, Some(EnvironAnswer::Has(_))),
                }
                thread::sleep((begun.elapsed() / 8).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
            }
        }
    }

    /// Reads the processes one after the other on a thread. If one cannot be read, the thread is
    /// left behind, and this returns the index of that process.
    async fn ask(&mut self, pids: &[i32], take: &mut impl FnMut(EnvironAnswer)) -> Option<usize> {
        let (sender, mut answers) = mpsc::unbounded_channel();
        let at = Arc::new(AtomicUsize::new(0));
        let reader = Arc::new(OnceLock::new());
        let asking = {
            let (question, pids, at) = (self.question.clone(), pids.to_vec(), at.clone());
            let reader = reader.clone();
            move || {
                let _ = reader.set(gettid());
                for (place, pid) in pids.iter().enumerate() {
                    at.store(place, Ordering::Relaxed);
                    if let Some(answer) = question.ask_about(*pid)
                        && sender.send(answer).is_err()
                    {
                        return;
                    }
                }
            }
        };
        if thread::Builder::new().name("environs".to_owned()).spawn(asking.clone()).is_err() {
            // Without a thread, it is better to risk a wait than not to search.
            asking();
        }
        drop(asking);
        let (mut before, mut slept) = (None, false);
        loop {
            tokio::select! {
                biased;
                answer = answers.recv() => take(answer?),
                _ = clock::pause(PATIENCE) => {
                    let now = at.load(Ordering::Relaxed);
                    let sleeps = reader.get().is_some_and(|thread| !is_runnable(*thread));
                    if before.replace(now) == Some(now) {
                        if slept && sleeps || self.delays_left == 0 {
                            return Some(now);
                        }
                        self.delays_left -= 1;
                    }
                    slept = sleeps;
                }
            }
        }
    }
}

/// Returns whether a thread of this process runs, waits only for a processor, or has ended.
fn is_runnable(thread: Pid) -> bool {
    let stat = ProcStat::read(format!("/proc/self/task/{thread}/stat"));
    stat.is_runnable() || stat.has_ended()
}

#[cfg(test)]
mod tests;
