//! Finds processes that have a variable in their environment, with a time limit. Reading
//! /proc/PID/environ waits for the memory of that process. If the kernel holds it on a disk that
//! does not answer, that may take forever, and it may be any process on this host.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;

use election::Span;
use nix::unistd::{Pid, gettid};
use tokio::sync::mpsc;

use crate::clock;
use crate::parent::{is_whole, state};

/// If the search sleeps at one process for this time, that process is skipped. Normally some thousand
/// are read in it.
const PATIENCE: Span = Span::from_millis(50);
/// A search that only waits for a processor gets that time so often, for all processes together.
const MOST_DELAYS: u64 = 20;
const DELAYS_IN_A_HURRY: u64 = 2;
/// After this many skipped processes the search ends, because a demote cannot wait for more.
const MOST_HELD: usize = 3;

/// A search, and the processes that could not be read.
#[derive(Debug)]
pub(super) struct Environs {
    question: Arc<EnvironQuestion>,
    held: Vec<i32>,
    gave_up: bool,
    /// How often the search may still stay at a process for `PATIENCE`, if it does not sleep.
    delays_left: u64,
}

#[derive(Debug)]
struct EnvironQuestion {
    proc: PathBuf,
    /// NAME=VALUE
    wanted: Vec<u8>,
    /// The value may be longer.
    is_start: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ProcessesFound {
    /// The processes that have the variable.
    pub having: Vec<i32>,
    /// A process is just being started or replaces its program, so its environment is not known.
    pub loading: bool,
}

#[derive(Debug)]
enum EnvironAnswer {
    Has(i32),
    Loading,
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

    /// As [`Self::new`], for all values that start like this.
    pub(super) fn starting(proc: &Path, name: &str, value: &str) -> Self {
        Self::ask_for(proc, name, Path::new(value), true)
    }

    fn ask_for(proc: &Path, name: &str, value: &Path, is_start: bool) -> Self {
        let wanted = format!("{name}={}", value.display()).into_bytes();
        Self {
            question: Arc::new(EnvironQuestion { proc: proc.to_owned(), wanted, is_start }),
            held: Vec::new(),
            gave_up: false,
            delays_left: MOST_DELAYS,
        }
    }

    /// Makes this a search that demote hooks wait for. It hardly waits for a processor.
    pub(super) fn in_a_hurry(self) -> Self {
        Self { delays_left: DELAYS_IN_A_HURRY, ..self }
    }

    /// Searches these processes, except those that were skipped before. A process that has ended or
    /// may not be read has no environment.
    pub(super) async fn search(&mut self, mut pids: Vec<i32>) -> ProcessesFound {
        let mut found = ProcessesFound::default();
        pids.retain(|pid| !self.held.contains(pid));
        while !pids.is_empty() && self.held.len() < MOST_HELD {
            let Some(at) = self.ask(&pids, &mut found).await else { break };
            self.held.push(pids[at]);
            pids.drain(..=at);
        }
        self.gave_up |= self.held.len() >= MOST_HELD && !pids.is_empty();
        found
    }

    /// Returns whether processes remain unread because too many were skipped.
    pub(super) fn gave_up(&self) -> bool {
        self.gave_up
    }

    /// Returns the processes that could not be read.
    pub(super) fn held(&self) -> &[i32] {
        &self.held
    }

    /// Reads the processes one after the other on a thread. If one cannot be read, the thread is
    /// left behind, and this returns the index of that process.
    async fn ask(&mut self, pids: &[i32], found: &mut ProcessesFound) -> Option<usize> {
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
                answer = answers.recv() => match answer? {
                    EnvironAnswer::Has(pid) => found.having.push(pid),
                    EnvironAnswer::Loading => found.loading = true,
                },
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
    match fs::read_to_string(format!("/proc/self/task/{thread}/stat")) {
        Ok(stat) => state(&stat) == Some("R"),
        Err(_) => true,
    }
}

impl EnvironQuestion {
    fn ask_about(&self, pid: i32) -> Option<EnvironAnswer> {
        let about = |what: &str| fs::read(self.path(pid, what)).unwrap_or_default();
        let environment = fs::read(self.path(pid, "environ"));
        let is_read = environment.is_ok();
        let environment = environment.unwrap_or_default();
        let is_wanted = |variable: &[u8]| {
            if self.is_start { variable.starts_with(&self.wanted) } else { variable == self.wanted }
        };
        if environment.split(|byte| *byte == 0).any(is_wanted) {
            return Some(EnvironAnswer::Has(pid));
        }
        let is_new = environment.is_empty() && about("cmdline").is_empty();
        let is_cut = || {
            let stat = about("stat");
            is_read && !stat.is_empty() && !is_whole(&environment, &String::from_utf8_lossy(&stat))
        };
        // Processes that have ended and kernel threads have no program either.
        let loading = (is_new || is_cut()) && fs::read_link(self.path(pid, "exe")).is_ok();
        loading.then_some(EnvironAnswer::Loading)
    }

    fn path(&self, pid: i32, what: &str) -> PathBuf {
        self.proc.join(pid.to_string()).join(what)
    }
}

#[cfg(test)]
mod tests {
    use nix::sys::stat::Mode;
    use nix::unistd::mkfifo;
    use tempfile::TempDir;

    use super::*;

    const RUN: &str = "/run/boss";

    fn with(environments: &[(i32, &str)]) -> TempDir {
        let proc = tempfile::tempdir().expect("a directory");
        for (pid, environment) in environments {
            let own = proc.path().join(pid.to_string());
            fs::create_dir(&own).expect("a directory");
            fs::write(own.join("environ"), environment.replace(' ', "\0")).expect("written");
        }
        proc
    }

    /// Opening a pipe without a writer blocks, like a process that the kernel holds.
    fn hold(proc: &TempDir, pid: i32) -> PathBuf {
        let environment = proc.path().join(format!("{pid}/environ"));
        fs::remove_file(&environment).expect("it was there");
        mkfifo(&environment, Mode::S_IRWXU).expect("a pipe");
        environment
    }

    fn let_go(pipe: &Path) {
        drop(fs::OpenOptions::new().write(true).open(pipe).expect("its reader waits"));
    }

    #[tokio::test]
    async fn only_processes_with_the_variable_are_found() {
        let ours = "PATH=/bin BOSS_RUN=/run/boss";
        let proc = with(&[(1, "PATH=/bin"), (2, ours), (3, "BOSS_RUN=/run/boss2"), (4, ours)]);
        let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
        // Process 5 does not exist.
        let found = environs.search(vec![1, 2, 3, 4, 5]).await;
        assert_eq!(found, ProcessesFound { having: vec![2, 4], loading: false });
        assert!(environs.held().is_empty());
        let mut environs = Environs::starting(proc.path(), "BOSS_RUN", RUN);
        assert_eq!(environs.search(vec![1, 2, 3, 4]).await.having, [2, 3, 4]);
    }

    #[tokio::test]
    async fn a_process_with_a_program_and_no_environment_is_still_loading() {
        let proc = with(&[(1, ""), (2, "")]);
        let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
        assert_eq!(environs.search(vec![1, 2]).await, ProcessesFound::default());
        std::os::unix::fs::symlink("/bin/sh", proc.path().join("2/exe")).expect("a link");
        assert_eq!(
            environs.search(vec![1, 2]).await,
            ProcessesFound { having: vec![], loading: true }
        );
    }

    #[tokio::test]
    async fn a_process_that_replaces_its_program_during_the_search_is_still_loading() {
        // Only the beginning of the old environment was read, and the new program is there already.
        let proc = with(&[(1, "PATH=/bin ")]);
        fs::write(proc.path().join("1/cmdline"), "sleep").expect("written");
        std::os::unix::fs::symlink("/bin/sh", proc.path().join("1/exe")).expect("a link");
        for (code, end, loading) in [(4096, 129, true), (0, 110, true), (4096, 110, false)] {
            let stat = format!("1 (sh) S {}{code} {}100 {end} 0", "0 ".repeat(22), "0 ".repeat(23));
            fs::write(proc.path().join("1/stat"), stat).expect("written");
            let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
            assert_eq!(environs.search(vec![1]).await.loading, loading, "{code} {end}");
        }
    }

    #[tokio::test]
    async fn a_process_that_blocks_the_search_is_named_and_skipped() {
        let ours = "BOSS_RUN=/run/boss";
        let proc = with(&[(1, ours), (2, ours), (3, ours)]);
        let pipe = hold(&proc, 2);
        let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
        assert_eq!(environs.search(vec![1, 2, 3]).await.having, [1, 3]);
        assert_eq!(environs.held(), [2]);
        assert!(!environs.gave_up());
        // The second search skips it.
        assert_eq!(environs.search(vec![1, 2, 3]).await.having, [1, 3]);
        assert_eq!(environs.held(), [2]);
        let_go(&pipe);
    }

    #[tokio::test]
    async fn a_search_that_is_only_slow_skips_no_process() {
        // The thread needs several times the patience for this, as if it had to wait for a processor.
        let proc = with(&[(1, "")]);
        let environment = [&vec![0; 5_000_000][..], b"BOSS_RUN=/run/boss"].concat();
        fs::write(proc.path().join("1/environ"), environment).expect("written");
        let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
        let begun = clock::now();
        let found = environs.search(vec![1]).await.having;
        let is_too_slow = begun.elapsed(clock::now()) >= PATIENCE.times(MOST_DELAYS);
        assert!(found == [1] && environs.held().is_empty() || is_too_slow, "{environs:?}");
    }

    #[tokio::test]
    async fn the_search_gives_up_after_several_processes_that_block() {
        let proc = with(&[(1, ""), (2, ""), (3, ""), (4, ""), (5, "BOSS_RUN=/run/boss")]);
        let pipes: Vec<_> = (1..5).map(|pid| hold(&proc, pid)).collect();
        let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
        assert_eq!(environs.search(vec![1, 2, 3, 4, 5]).await, ProcessesFound::default());
        assert_eq!(environs.held(), [1, 2, 3]);
        assert!(environs.gave_up());
        pipes[..3].iter().for_each(|pipe| let_go(pipe));
    }
}
