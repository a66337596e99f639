//! The processes of programs that run beside each other. [`super::kill`] is for hooks, of which only one
//! runs at a time.

use std::collections::BTreeSet;
use std::path::Path;

use election::Span;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill as send};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;

use super::work::Family;
use super::{
    BETWEEN_WALKS, Process, ProcessTree, Spared, adopted, as_pid, kill_and_wait, kill_repeatedly,
    pause_or_yield, present_children, signal,
};
use crate::config::{Config, TaskTime};
use crate::executor::environs::Environs;
use crate::executor::stamp::{Origin, Stamp};
use crate::executor::worker::{MARK, OF_NO_TASK};

/// All tasks have this variable with the value of `when`, unless they have changed their environment.
pub const WHEN: &str = "BOSS_WHEN";

/// Tasks that must have ended before they run on another server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TasksOf {
    Boss,
    /// Of the role that this node has.
    Role,
}

impl TasksOf {
    /// Returns whether a task that runs at this time is one of them.
    pub fn include(self, when: &TaskTime) -> bool {
        match self {
            Self::Boss => *when == TaskTime::Boss,
            Self::Role => matches!(when, TaskTime::Role(_)),
        }
    }

    /// Returns whether the configuration has one of them.
    pub fn are_in(self, config: &Config) -> bool {
        config.tasks.iter().any(|task| self.include(&task.when))
    }

    /// Returns whether this `NAME=VALUE` shows that a program of the worker is none of them.
    pub(in crate::executor) fn exclude(self, variable: &[u8]) -> bool {
        let variable = String::from_utf8_lossy(variable);
        match variable.split_once('=') {
            Some((WHEN, when)) if self == Self::Boss => when != "boss",
            Some((WHEN, when)) => !when.starts_with("role:"),
            Some((name, _)) => OF_NO_TASK.contains(&name),
            None => false,
        }
    }

    /// Returns a search for their processes.
    pub(in crate::executor) fn search(self) -> Environs {
        let proc = Path::new("/proc");
        match self {
            Self::Boss => Environs::new(proc, WHEN, Path::new("boss")),
            Self::Role => Environs::starting(proc, WHEN, "role:"),
        }
    }
}

/// Returns the processes that this one has adopted, except those that had ended before the call.
/// [`super::become_subreaper`] must have been called.
pub fn orphans(spared: &Spared) -> Vec<i32> {
    // After most programs no child is left. One call tells that; the walk reads a file for each thread.
    let any = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    if waitid(Id::All, any) == Err(Errno::ECHILD) {
        return Vec::new();
    }
    adopted(&ProcessTree::look(), spared).into_iter().map(|process| process.pid).collect()
}

/// Programs that this process has started, with everything below them.
#[derive(Debug)]
pub struct ProgramTree(Family);

impl ProgramTree {
    /// Returns the present processes of the program that runs as the child `main`.
    pub fn of(main: u32) -> Self {
        Self::below(child(main))
    }

    /// Returns the present processes of what was orphaned, by its process ids.
    pub fn of_orphans(orphans: &[i32]) -> Self {
        Self::below(orphans.iter().copied().filter_map(Process::read))
    }

    fn below(processes: impl IntoIterator<Item = Process>) -> Self {
        Self(Family::of(&ProcessTree::look(), processes))
    }

    pub fn pids(&self) -> impl Iterator<Item = i32> {
        self.0.processes.iter().map(|process| process.pid)
    }

    /// Asks these processes to end.
    pub fn terminate(&self) {
        signal(&self.0.processes, Signal::SIGTERM);
    }

    /// Sends SIGKILL to these processes, for a caller that cannot wait for their end.
    pub fn kill_once(&self) {
        signal(&self.0.processes, Signal::SIGKILL);
    }

    /// Kills these processes and what they have started since, but no other program. Returns those
    /// that have survived SIGKILL.
    pub async fn kill(self, spared: &Spared) -> Vec<i32> {
        let Family { mut processes, groups } = self.0;
        processes.retain(Process::still_lives);
        kill_repeatedly(processes, None, |tree| {
            let mut found = adopted(tree, spared);
            found.retain(|process| groups.contains(&process.group));
            found
        })
        .await
    }
}

/// Returns a living child of this process. If the child was waited for, another process may have its
/// id.
fn child(pid: u32) -> Option<Process> {
    Process::read(as_pid(pid))
        .filter(|process| process.parent == std::process::id().cast_signed() && process.lives)
}

/// Kills the worker with everything that it runs, and the tasks of this kind that an earlier worker has
/// left. Returns the processes that may still run such a task.
pub async fn kill_worker(whose: TasksOf, worker: Option<u32>, spared: &Spared) -> Vec<i32> {
    let worker = worker.and_then(child);
    if let Some(worker) = &worker {
        // From here on it starts nothing.
        let _ = send(Pid::from_raw(worker.pid), Signal::SIGSTOP);
    }
    let mut environs =
        whose.search().or_disguised(Stamp::of_any(Origin::Worker), Some(whose)).among_orphans();
    let mut earlier = orphans(spared);
    let of_earlier = async {
        let mut left = Vec::new();
        loop {
            let found = environs.search(earlier.clone()).await;
            left.extend(found.having);
            // Nothing tells whether these belong to such a task.
            left.extend(environs.in_exec());
            left = ProgramTree::of_orphans(&left).kill(spared).await;
            if !found.must_repeat {
                return left;
            }
            pause_or_yield(BETWEEN_WALKS).await;
            // The kill of a worker makes orphans of its checks. And it has started only after the
            // programs of the earlier one were killed.
            if worker.is_none() {
                earlier = orphans(spared);
            }
        }
    };
    let of_this = async {
        let all = ProgramTree::below(worker);
        if let Some(worker) = worker {
            kill_programs(worker.pid.cast_unsigned()).await;
        }
        all.kill(spared).await
    };
    // The search may be slow, so the kill of the worker does not wait for it.
    let (mut left, of_earlier) = tokio::join!(of_this, of_earlier);
    left.extend(of_earlier);
    if let Some(worker) = worker {
        left = left_of(whose, left, worker.pid).await;
    }
    // The kernel holds these orphans, and does not tell which process has started them.
    left.extend(environs.held());
    left
}

/// Stops the child `worker`, and sends SIGKILL to everything below it. It adopts what they orphan
/// meanwhile. After its own end, nothing would tell where such an orphan comes from.
pub async fn kill_programs(worker: u32) {
    let Some(worker) = child(worker) else { return };
    let _ = send(Pid::from_raw(worker.pid), Signal::SIGSTOP);
    // It reaps nothing, so a walk may take longer than a daemon needs to detach itself.
    let on_sight = |process: &Process| {
        // After its end, another process may have its id.
        let is_below = worker.still_lives();
        if is_below {
            let _ = send(Pid::from_raw(process.pid), Signal::SIGKILL);
        }
        is_below
    };
    let programs = |tree: &ProcessTree| present_children(tree, worker.pid, on_sight);
    kill_and_wait(Span::ZERO, BTreeSet::new(), None, programs).await;
}

/// Leaves out the worker, which starts nothing after SIGKILL, and its checks and other tasks. The
/// kernel may hold them until a disk answers, and a demote must not fail because of that.
async fn left_of(whose: TasksOf, mut left: Vec<i32>, worker: i32) -> Vec<i32> {
    left.retain(|pid| *pid != worker);
    if left.is_empty() {
        return left;
    }
    let mut tasks = whose.search();
    let mut may_act = tasks.search(left.clone()).await.having;
    may_act.extend(tasks.held());
    let worker = worker.to_string();
    let mut all = Environs::of(MARK, &worker);
    let known = all.search(left.clone()).await.having;
    // One that has changed its environment may belong to such a task.
    left.retain(|pid| may_act.contains(pid) || !known.contains(pid));
    left
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use super::*;
    use crate::executor::bench::eventually;

    #[tokio::test]
    async fn a_program_ends_with_what_has_left_its_process_group_and_its_environment() {
        let mut program = Command::new("/bin/sh")
            .args(["-c", "env -i setsid /bin/sh -c 'echo $$; exec sleep 60' & wait"])
            .process_group(0)
            .stdout(Stdio::piped())
            .spawn()
            .expect("a shell");
        let mut line = String::new();
        let output = program.stdout.take().expect("piped");
        BufReader::new(output).read_line(&mut line).expect("it writes");
        let below = Process::read(line.trim().parse().expect("a number")).expect("it sleeps");
        let left = ProgramTree::of(program.id()).kill(&Spared::default()).await;
        // On a busy machine, a killed process may not have ended yet.
        eventually(|| !below.still_lives()).await;
        let killed = [program.id().cast_signed(), below.pid];
        assert!(left.iter().all(|pid| killed.contains(pid)), "{left:?}");
        assert!(program.wait().expect("our child").code().is_none(), "killed");
    }

    #[tokio::test]
    async fn only_tasks_of_the_same_kind_that_survive_a_killed_worker_count() {
        // Each stands for a process that the kernel holds.
        let sleep = |variables: &[(&str, &str)]| {
            let mut command = Command::new("sleep");
            command.arg("60").envs(variables.iter().copied()).spawn().expect("sleep")
        };
        let worker = sleep(&[]);
        let mark = worker.id().to_string();
        let check = sleep(&[(MARK, mark.as_str()), ("BOSS_CHECK", "web")]);
        let task = |when| sleep(&[(MARK, mark.as_str()), (WHEN, when)]);
        let (of_boss, of_role) = (task("boss"), task("role:green"));
        let unknown = sleep(&[]);
        let all = [worker, check, of_boss, of_role, unknown];
        let pids = all.each_ref().map(|child| child.id().cast_signed());
        let [worker, _, of_boss, of_role, unknown] = pids;
        for (whose, left) in [(TasksOf::Boss, of_boss), (TasksOf::Role, of_role)] {
            assert_eq!(left_of(whose, pids.to_vec(), worker).await, [left, unknown]);
        }
        for mut child in all {
            child.kill().expect("our child");
            child.wait().expect("our child");
        }
    }
}
