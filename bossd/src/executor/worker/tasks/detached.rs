//! Ends what tasks of the boss or of a role have detached from themselves. Such a process may have its
//! own session and another environment, as after su(1). It must not act beside the next server.

use std::collections::BTreeSet;

use nix::unistd::{Pid, getpgid};

use super::environment::MARK;
use crate::config::Config;
use crate::executor::environs::Environs;
use crate::executor::runner::tree::orphans::{ProgramTree, TasksOf, orphans};
use crate::executor::runner::tree::{Spared, Watched, reap_adopted};
use crate::executor::worker::blocked::unknown_orphans;
use crate::executor::worker::program::OF_CHECKS;

/// The checks and tasks that go on.
pub(super) struct Others {
    /// The variable of each, with its value.
    marks: Vec<(&'static str, String)>,
    /// The process groups of the tasks that run. A process title may hide their variable.
    groups: Vec<u32>,
}

impl Others {
    pub(super) fn than(whose: TasksOf, config: &Config, groups: Vec<u32>) -> Self {
        let checks = config.checks.iter().map(|check| (OF_CHECKS, check.name.clone()));
        let tasks = config.tasks.iter().filter(|task| !whose.include(&task.when));
        let marks = checks.chain(tasks.map(|task| (MARK, task.name.clone()))).collect();
        Self { marks, groups }
    }

    /// Returns these orphans, except those that are known to belong to one of the others: by their process
    /// group, by their own environment, or by that of the leader of their group.
    async fn not_of_these(&self, mut found: Vec<i32>) -> Vec<i32> {
        let leader = |pid: i32| getpgid(Some(Pid::from_raw(pid))).map_or(pid, Pid::as_raw);
        found.retain(|pid| !self.groups.contains(&leader(*pid).cast_unsigned()));
        let mut held: Vec<i32> = Vec::new();
        // A leader is read only if that is needed, because the kernel may hold it.
        for witness in [|pid| pid, leader] {
            for (mark, name) in &self.marks {
                let mut asked: BTreeSet<_> = found.iter().copied().map(witness).collect();
                // Each search would wait for them again.
                asked.retain(|pid| !held.contains(pid));
                let mut environs = Environs::of(mark, name);
                let known = environs.search(asked.into_iter().collect()).await.having;
                held.extend(environs.held());
                found.retain(|pid| !known.contains(&witness(*pid)));
            }
        }
        found
    }
}

/// Kills all orphans of this process that none of the present `others` has started. Call this when the
/// tasks have ended. Returns the processes that have survived SIGKILL.
///
/// During a search, an orphan may start a daemon and end. So this goes on until a search finds nothing to
/// kill. If that takes too long, the executor kills the worker with all of its programs.
pub(super) async fn end(others: impl Fn() -> Others, spared: &Spared) -> Vec<i32> {
    let (mut seen, mut left) = (Vec::<Watched>::new(), Vec::new());
    loop {
        reap_adopted(spared);
        seen.retain(Watched::lives);
        let others = others();
        // The search may hang at the unknown ones again, so the usual ones do not wait for it. Those are
        // listed last, because they include what an unknown one leaves when it ends.
        let [unknown, usual] = [unknown_orphans(), orphans(spared)].map(|mut found| {
            found.retain(|pid| seen.iter().all(|process| process.pid() != *pid));
            seen.extend(found.iter().copied().filter_map(Watched::of));
            end_among(found, &others, spared)
        });
        let (usual, unknown) = tokio::join!(usual, unknown);
        if usual.is_none() && unknown.is_none() {
            return left;
        }
        left.extend(usual.into_iter().chain(unknown).flatten());
        tokio::task::yield_now().await;
    }
}

/// Returns the survivors, or `None` if there was nothing to kill.
async fn end_among(found: Vec<i32>, others: &Others, spared: &Spared) -> Option<Vec<i32>> {
    let found = others.not_of_these(found).await;
    if found.is_empty() { None } else { Some(ProgramTree::of_orphans(&found).kill(spared).await) }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::pin::pin;
    use std::process::{Command, Stdio};
    use std::task::Poll;

    use super::*;
    use crate::executor::runner::tree::become_subreaper;
    use crate::testing::alone;

    #[test]
    fn an_orphan_that_becomes_a_daemon_during_the_search_ends_too() {
        alone(|| {
            become_subreaper().expect("Linux");
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime").block_on(detach_during_the_search());
        });
    }

    async fn detach_during_the_search() {
        let mut orphan = Command::new("/bin/sh")
            .args(["-c", "read go; setsid /bin/sh -c 'echo $$; exec sleep 60' &"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("a shell");
        // Each search has a thread. Among so many, the caller has to wait for one.
        let marks = || (0..200).map(|number| (OF_CHECKS, number.to_string())).collect();
        let (others, spared) =
            (|| Others { marks: marks(), groups: Vec::new() }, Spared::default());
        let mut ending = pin!(end(others, &spared));
        let first = std::future::poll_fn(|cx| Poll::Ready(ending.as_mut().poll(cx))).await;
        assert!(first.is_pending());
        orphan.stdin.take().expect("piped").write_all(b"go\n").expect("it lives");
        let mut line = String::new();
        let output = orphan.stdout.take().expect("piped");
        BufReader::new(output).read_line(&mut line).expect("it writes");
        let daemon = Watched::of(line.trim().parse().expect("a number")).expect("it sleeps");
        orphan.wait().expect("our child");
        let left = ending.await;
        assert!(!daemon.lives() || left == [daemon.pid()], "it has escaped");
    }
}
