//! Ends what a program has left running. Its processes have a variable in their environment, also if
//! they have left its process group.

use election::Span;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getsid};
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use super::{MARK, pause};
use crate::clock;
use crate::executor::environs::{Environs, ProcessesFound};
use crate::executor::runner::tree::Spared;
use crate::executor::runner::tree::orphans::ProgramTree;

/// The processes that could not be ended.
#[derive(Debug)]
pub(in crate::executor) struct RemainingOrphans {
    /// They have the variable, and have survived SIGKILL.
    pub(in crate::executor) marked: Vec<i32>,
    /// The kernel does not show their environment.
    pub(in crate::executor) unknown: Vec<i32>,
}

/// Kills the orphans that come from this worker, which has ended, with everything below them. They have
/// its variable or its session. `find` returns the present orphans. Returns the processes that have
/// survived SIGKILL.
pub(super) async fn end_trees(
    worker: i32,
    find: impl AsyncFn() -> Vec<i32>,
    spared: &Spared,
) -> Vec<i32> {
    let mut environs = Environs::of(MARK, &worker.to_string());
    let is_in_session = |pid: i32| getsid(Some(Pid::from_raw(pid))) == Ok(Pid::from_raw(worker));
    let mut left = Vec::new();
    // An orphan that ends by itself before the kill leaves new ones.
    for _ in 0..LEAST_WALKS {
        let mut roots = find().await;
        let marked = environs.search(roots.clone()).await.having;
        roots.retain(|pid| marked.contains(pid) || is_in_session(*pid));
        // One that has survived may have neither.
        roots.append(&mut left);
        if roots.is_empty() {
            break;
        }
        let (spared, runtime) = (spared.clone(), Handle::current());
        // The walk through /proc can wait for the kernel.
        let kill = move || runtime.block_on(ProgramTree::of_orphans(&roots).kill(&spared));
        left = spawn_blocking(kill).await.unwrap_or_default();
    }
    left
}

/// Kills all orphans that this search finds. `find` returns the present orphans.
pub(in crate::executor) async fn end_orphans(
    mut environs: Environs,
    find: impl AsyncFn() -> Vec<i32>,
) -> RemainingOrphans {
    let marked = kill_found(async || environs.search(find().await).await).await;
    RemainingOrphans { marked, unknown: environs.unread() }
}

/// Kills what each `search` finds, until one finds nothing and awaits no process. Returns the processes
/// that have survived SIGKILL.
pub(in crate::executor) async fn kill_found(
    mut search: impl AsyncFnMut() -> ProcessesFound,
) -> Vec<i32> {
    let (mut begun, mut kills) = (clock::now(), 0);
    loop {
        let ProcessesFound { having, loading } = search().await;
        for pid in &having {
            // An error means that it has ended.
            let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
        }
        let is_over = kills >= LEAST_WALKS && begun.elapsed(clock::now()) >= KILL_WITHIN;
        if !loading && (having.is_empty() || is_over) {
            return having;
        }
        // A process that leaves `exec` late gets the whole time.
        (begun, kills) = if having.is_empty() { (clock::now(), 0) } else { (begun, kills + 1) };
        pause(BETWEEN_WALKS).await;
    }
}

/// A killed process ends within this time, unless the kernel holds it.
pub(super) const KILL_WITHIN: Span = Span::from_millis(40);
/// Even without time left: the death of a process makes orphans of its children.
const LEAST_WALKS: u32 = 3;
/// Long enough for a killed process to end.
const BETWEEN_WALKS: Span = Span::from_millis(1);

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::fs;
    use std::os::unix::process::ExitStatusExt;
    use std::path::Path;
    use std::process::Command;

    use super::*;

    /// Imitates /proc with a process that is inside `exec`, in this state.
    fn inside_exec(pid: i32, state: &str) -> tempfile::TempDir {
        let proc = tempfile::tempdir().expect("a directory");
        let own = proc.path().join(pid.to_string());
        fs::create_dir(&own).expect("a directory");
        fs::write(own.join("environ"), "").expect("written");
        fs::write(own.join("stat"), format!("{pid} (sh) {state}")).expect("written");
        std::os::unix::fs::symlink("/bin/sh", own.join("exe")).expect("a link");
        proc
    }

    #[tokio::test]
    async fn a_process_that_stays_inside_exec_is_named() {
        let proc = inside_exec(i32::MAX, "D");
        let environs = Environs::new(proc.path(), MARK, Path::new("7"));
        let left = end_orphans(environs, async || vec![i32::MAX]).await;
        assert_eq!((left.marked, left.unknown), (vec![], vec![i32::MAX]));
    }

    #[tokio::test]
    async fn a_process_that_waits_for_a_processor_inside_exec_is_awaited_and_killed() {
        let child = RefCell::new(Command::new("sleep").arg("60").spawn().expect("sleep"));
        let pid = child.borrow().id().cast_signed();
        let (proc, begun) = (inside_exec(pid, "R"), clock::now());
        let is_overdue = Cell::new(false);
        let find = async || {
            // One more search sees it inside `exec` when the time for the kills is over.
            if is_overdue.replace(begun.elapsed(clock::now()) > KILL_WITHIN.times(2)) {
                let environment = proc.path().join(format!("{pid}/environ"));
                fs::write(environment, format!("{MARK}=7\0")).expect("written");
            }
            let has_ended = child.borrow_mut().try_wait().expect("our child").is_some();
            if has_ended { Vec::new() } else { vec![pid] }
        };
        let left = end_orphans(Environs::new(proc.path(), MARK, Path::new("7")), find).await;
        assert!(left.unknown.is_empty(), "{left:?}");
        // Without a kill, this signal ends it.
        let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
        let end = child.borrow_mut().wait().expect("our child");
        assert_eq!(end.signal(), Some(Signal::SIGKILL as i32));
    }
}
