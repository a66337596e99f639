//! Ends what a program has left running. Its processes have a variable in their environment, also if
//! they have left its process group.

use std::thread;

use election::Span;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getsid};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use super::{MARK, pause};
use crate::clock;
use crate::executor::environs::{Environs, ProcessesFound};
use crate::executor::runner::survivors::Survivors;
use crate::executor::runner::tree::Spared;
use crate::executor::runner::tree::orphans::{ProgramTree, kill_programs};
use crate::local_task::spawn_local;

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
        left = kill_trees(roots, spared.clone()).await;
    }
    left
}

/// Kills the programs of a worker that hangs. Call this before the worker is killed.
pub(super) async fn end_programs_below(worker: Pid) {
    let runtime = Handle::current();
    // The walk through /proc can wait for the kernel.
    let kill = move || runtime.block_on(kill_programs(worker.as_raw().cast_unsigned()));
    tokio::select! {
        _ = spawn_blocking(kill) => {}
        () = pause(BEFORE_THE_WORKER) => {}
    }
}

/// Kills all orphans that this search finds. `find` returns the present orphans. Returns those that have
/// survived SIGKILL. The search knows those that it could not read.
pub(super) async fn end_orphans(
    environs: &mut Environs,
    find: impl AsyncFn() -> Vec<i32>,
) -> Vec<i32> {
    kill_found(async || environs.search(find().await).await).await
}

/// Counts a process among the `survivors` for as long as it cannot be read. Then a local task kills it if
/// it is one that the `search` looks for, and forgets it otherwise.
pub(in crate::executor) fn await_unread(pid: i32, search: &Environs, survivors: &Survivors) {
    let (read, survivors) = (search.read_patiently(pid), survivors.clone());
    if !survivors.add_unread(pid) {
        return;
    }
    // The threads of the runtime are few, and this wait may have no end.
    let (answer, is_found) = oneshot::channel();
    let _ = thread::Builder::new().name("environs".to_owned()).spawn(move || answer.send(read()));
    spawn_local(async move {
        match is_found.await {
            Ok(true) => survivors.add_of_promote(&kill_trees(vec![pid], Spared::default()).await),
            Ok(false) => {}
            Err(_) => survivors.add(&[pid]),
        }
        survivors.was_read(pid);
    });
}

/// Kills these processes with everything below them. Returns what has survived SIGKILL.
async fn kill_trees(roots: Vec<i32>, spared: Spared) -> Vec<i32> {
    let runtime = Handle::current();
    // The walk through /proc can wait for the kernel.
    let kill = move || runtime.block_on(ProgramTree::of_orphans(&roots).kill(&spared));
    spawn_blocking(kill).await.unwrap_or_default()
}

/// Kills what each `search` finds, until one finds nothing and awaits no process. Returns the processes
/// that have survived SIGKILL.
pub(in crate::executor) async fn kill_found(
    mut search: impl AsyncFnMut() -> ProcessesFound,
) -> Vec<i32> {
    let (mut begun, mut kills) = (clock::now(), 0);
    loop {
        let ProcessesFound { having, must_repeat } = search().await;
        for pid in &having {
            // An error means that it has ended.
            let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
        }
        // The first search can be slow, and a process can leave `exec` late. The time counts from the kill.
        if kills == 0 {
            begun = clock::now();
        }
        let is_over = kills >= LEAST_WALKS && begun.elapsed(clock::now()) >= KILL_WITHIN;
        if !must_repeat && (having.is_empty() || is_over) {
            return having;
        }
        kills = if having.is_empty() { 0 } else { kills + 1 };
        pause(BETWEEN_WALKS).await;
    }
}

/// A killed process ends within this time, unless the kernel holds it.
pub(super) const KILL_WITHIN: Span = Span::from_millis(40);
/// After this time, a worker that hangs is killed although its programs were not all found.
const BEFORE_THE_WORKER: Span = Span::from_secs(5);
/// Even without time left: the death of a process makes orphans of its children.
const LEAST_WALKS: u32 = 3;
/// Long enough for a killed process to end.
const BETWEEN_WALKS: Span = Span::from_millis(1);

#[cfg(test)]
mod tests;
