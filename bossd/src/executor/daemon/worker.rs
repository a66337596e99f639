//! The health and the tasks of this server in the executor's loop: takes the news of the worker, looks
//! at interfaces again while their state is in doubt, and has the hooks called when the health has
//! changed. The election decides what a failure means. A demote waits only for the tasks of the boss.

use control::task::{ChangeTask, Task};
use election::Moment;
use tracing::warn;

use super::Daemon;
use super::stop::Stopping;
use crate::config::no_such_task;
use crate::executor::runner::tree::orphans::TasksOf;
use crate::executor::worker::keeper::{WorkerJob, WorkerNews};
use crate::executor::worker::messages::{FromWorker, InUse, TaskChanges, ToWorker};
use crate::ipc::ToElector;
use crate::ipc::store::ProgramCall;

impl Daemon {
    /// Gives the worker its configuration, at the start and after each reload.
    pub(super) fn configure_worker(&mut self) {
        let environment = &self.environment;
        let is_exclusive =
            [TasksOf::Boss, TasksOf::Role].iter().any(|whose| whose.are_in(&environment.config));
        let job = WorkerJob::is_in(&environment.config).then(|| WorkerJob {
            sources: environment.reloaded.as_ref().unwrap_or(&environment.sources).clone(),
            host_name: environment.host_name.clone(),
            in_use: InUse::of(&environment.config),
            is_exclusive,
        });
        if job.is_none() {
            self.set_tasks(Vec::new());
            self.worker.orders().keep_changes(TaskChanges::new());
        }
        self.worker.set_job(job);
    }

    pub(super) fn handle_worker(&mut self, news: WorkerNews) {
        let message = match news {
            WorkerNews::Silent => return self.health.worker_is_silent(),
            WorkerNews::Said(message) => message,
        };
        match message {
            FromWorker::Check(check) => self.health.set(check),
            FromWorker::Score(score) => {
                if let Err(why) = &score {
                    warn!("the program in [election] prefer has given no number: {why}");
                }
                self.health.set_score(score.ok());
            }
            FromWorker::Tasks(tasks) => self.set_tasks(tasks),
            FromWorker::TaskChanges(changes) => self.worker.orders().keep_changes(changes),
            FromWorker::TaskAnswered { ask, answer } => {
                self.tell(ToElector::TaskAnswered { ask, answer });
            }
            FromWorker::StoreAnswered { ask, answer } => {
                self.tell(ToElector::StoreAnswered { ask, answer });
            }
            FromWorker::TasksOfBossEnded { epoch, left } => {
                self.transitions.tasks_ended(epoch, left);
            }
            FromWorker::TasksOfRoleEnded { epoch, left } => {
                self.transitions.role_tasks_ended(epoch, left);
            }
            FromWorker::ReadersEnded => self.transitions.readers_ended(),
            FromWorker::Alive => {}
        }
    }

    /// Tells the elector about the tasks, and remembers them for the next one.
    fn set_tasks(&mut self, tasks: Vec<Task>) {
        if tasks != self.tasks {
            self.tasks.clone_from(&tasks);
            self.tell(ToElector::Tasks(tasks));
        }
    }

    /// Has the worker change or run a task for an operator.
    pub(super) fn change_task(&self, ask: u64, change: ChangeTask) {
        let tasks = &self.environment.config.tasks;
        let is_known = tasks.iter().any(|task| task.name == change.task);
        let unknown = if self.environment.config.node.shadow {
            Some("a shadow runs no tasks (bossd --shadow)".to_owned())
        } else {
            (!is_known).then(|| no_such_task(&change.task, tasks))
        };
        if is_known && self.worker.orders().send(ToWorker::ChangeTask { ask, change }) {
            return;
        }
        let ended = "the process that runs the tasks has ended, and another one starts: try again";
        let answer = Err(unknown.unwrap_or_else(|| ended.to_owned()));
        self.tell(ToElector::TaskAnswered { ask, answer });
    }

    /// Has the worker call the program of a store.
    pub(super) fn call_store(&self, ask: u64, call: ProgramCall) {
        if !self.worker.orders().send(ToWorker::Store { ask, call }) {
            let why = "the process that runs this program has ended, or does not run: if \
                       cluster.toml on this server had no member with this address at the start, add \
                       one, and restart bossd";
            self.tell(ToElector::StoreAnswered { ask, answer: Err(why.to_owned()) });
        }
    }

    /// Looks at interfaces again if it is time, and calls the hooks if the health has changed.
    pub(super) fn look_after_health(&mut self, now: Moment) {
        self.health.look_again(now);
        if self.stopping == Stopping::No {
            self.transitions.start_fault(now, &self.health);
        }
    }
}
