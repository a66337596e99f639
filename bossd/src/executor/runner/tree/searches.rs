//! What the thread of `runner::processes` does, and what it remembers between two requests.

use std::path::Path;
use std::rc::Rc;

use super::background::BackgroundProcesses;
use super::orphans::{TasksOf, kill_worker};
use super::work::BossWork;
use super::{Bystanders, Spared, Watched, kill, kill_unit, reap_adopted};
use crate::executor::runner::groups::Group;
use crate::hooks::plan::Call;

#[derive(Debug)]
pub struct Searches {
    spared: Spared,
    background: Rc<BackgroundProcesses>,
    work: BossWork,
}

impl Searches {
    /// No search touches the `spared` processes.
    pub fn new(spared: Spared) -> Self {
        let background = BackgroundProcesses::new(spared.clone());
        Self { background, work: BossWork::new(spared.clone()), spared }
    }

    /// Call this before the first promote hook.
    pub fn promote_begins(&self) {
        self.work.promote_begins();
    }

    /// Call this after the death of an executor ([`BossWork::inherit`]).
    pub fn inherit_work(&self, run_directory: &Path) {
        self.work.inherit(run_directory);
    }

    /// Call this before the first demote hook. `ends_background` tells whether background processes
    /// of earlier hooks must not run beside it. Returns those that have survived SIGKILL.
    pub async fn demote_begins(&self, ends_background: bool) -> Vec<i32> {
        let left = if ends_background { self.background.end_now().await } else { Vec::new() };
        self.work.demote_begins();
        left
    }

    /// Call this after the last demote hook ([`BossWork::end`]).
    pub async fn end_work(&self, transition: &str, cut: impl Future) -> Vec<i32> {
        self.work.end(transition, cut).await
    }

    /// Call this before a hook starts, if its background processes are to end.
    pub fn hook_begins(&self) {
        self.background.hook_begins();
    }

    /// Call this after that hook ([`BackgroundProcesses::hook_ended`]).
    pub async fn hook_ended(&self, call: &Call, succeeded: bool) -> Vec<i32> {
        self.background.hook_ended(call, succeeded).await
    }

    /// Returns the processes that exist before a hook, except its main process.
    pub fn before(main: u32) -> Bystanders {
        Bystanders::now().but(main)
    }

    /// Kills the process tree of a hook. Not even zombies stay. Returns the processes that have
    /// survived SIGKILL.
    pub async fn kill(
        &self,
        main: u32,
        group: Option<&Group>,
        bystanders: &Bystanders,
    ) -> Vec<i32> {
        let left = kill(main, group, bystanders, &self.spared).await;
        self.background.have_survived(&left);
        self.reap();
        left
    }

    /// The same for a hook that runs as a unit.
    pub async fn kill_unit(unit: &str, main: Watched) -> Vec<i32> {
        kill_unit(unit, &main).await
    }

    /// Ends the worker and its tasks ([`kill_worker`]).
    pub async fn end_worker(&self, whose: TasksOf, worker: Option<u32>) -> Vec<i32> {
        let left = kill_worker(whose, worker, &self.spared).await;
        self.reap();
        left
    }

    /// Reaps orphans that have ended.
    pub fn reap(&self) {
        reap_adopted(&self.spared);
    }
}
