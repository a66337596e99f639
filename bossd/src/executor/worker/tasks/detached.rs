//! Ends what tasks of the boss or of a role have detached from themselves. Such a process may have its
//! own session and another environment, as after su(1). It must not act beside the next server.

use std::collections::BTreeSet;

use nix::unistd::{Pid, getpgid};

use super::environment::MARK;
use crate::config::Config;
use crate::executor::environs::Environs;
use crate::executor::runner::tree::orphans::{ProgramTree, TasksOf, orphans};
use crate::executor::runner::tree::{Spared, reap_adopted};
use crate::executor::worker::blocked::unknown_orphans;
use crate::executor::worker::program::OF_CHECKS;

/// Kills all orphans of this process that no other program has started. Call this when these tasks have
/// ended. Returns the processes that have survived SIGKILL.
pub(super) async fn end(whose: TasksOf, config: &Config, spared: &Spared) -> Vec<i32> {
    reap_adopted(spared);
    // The search may hang at the unknown ones again, so the others do not wait for it.
    let [usual, unknown] =
        [orphans(spared), unknown_orphans()].map(|found| end_among(found, whose, config, spared));
    let (usual, unknown) = tokio::join!(usual, unknown);
    [usual, unknown].concat()
}

/// Kills these orphans, except those that are known to belong to a check or another task: by their own
/// environment, or by that of the leader of their process group.
async fn end_among(
    mut found: Vec<i32>,
    whose: TasksOf,
    config: &Config,
    spared: &Spared,
) -> Vec<i32> {
    let checks = config.checks.iter().map(|check| (OF_CHECKS, &check.name));
    let others = config.tasks.iter().filter(|task| !whose.include(&task.when));
    let leader = |pid: i32| getpgid(Some(Pid::from_raw(pid))).map_or(pid, Pid::as_raw);
    let mut held: Vec<i32> = Vec::new();
    for (mark, name) in checks.chain(others.map(|task| (MARK, &task.name))) {
        if found.is_empty() {
            break;
        }
        let mut environs = Environs::of(mark, name);
        let mut asked: BTreeSet<_> = found.iter().flat_map(|pid| [*pid, leader(*pid)]).collect();
        // Each search would wait for them again.
        asked.retain(|pid| !held.contains(pid));
        let known = environs.search(asked.into_iter().collect()).await.having;
        held.extend(environs.held());
        found.retain(|pid| !known.contains(pid) && !known.contains(&leader(*pid)));
    }
    if found.is_empty() { found } else { ProgramTree::of_orphans(&found).kill(spared).await }
}
