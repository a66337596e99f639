//! Ends what a program has left running. Its processes have a variable in their environment, also if
//! they have left its process group.

use election::Span;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getsid};
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use super::{MARK, pause};
use crate::clock;
use crate::executor::environs::Environs;
use crate::executor::runner::tree::Spared;
use crate::executor::runner::tree::orphans::ProgramTree;

/// The processes that could not be ended.
#[derive(Debug)]
pub(in crate::executor) struct RemainingOrphans {
    /// They have the variable, and have survived SIGKILL.
    pub(in crate::executor) marked: Vec<i32>,
    /// The kernel does not show their environment.
    pub(super) unknown: Vec<i32>,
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
    let give_up = clock::now().plus(KILL_WITHIN);
    let mut walks = 0;
    loop {
        let found = environs.search(find().await).await;
        let marked = found.having;
        let is_over = walks >= LEAST_WALKS && give_up.over_when_either(clock::now());
        // A process that is just being started has no environment yet.
        if (marked.is_empty() && !found.loading) || is_over {
            return RemainingOrphans { marked, unknown: environs.held().to_vec() };
        }
        for pid in marked {
            // An error means that it has ended.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
        pause(BETWEEN_WALKS).await;
        walks += 1;
    }
}

/// A killed process ends within this time, unless the kernel holds it.
pub(super) const KILL_WITHIN: Span = Span::from_millis(40);
/// Even without time left: the death of a process makes orphans of its children.
const LEAST_WALKS: u32 = 3;
/// Long enough for a killed process to end.
const BETWEEN_WALKS: Span = Span::from_millis(2);
