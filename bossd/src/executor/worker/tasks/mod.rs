//! The tasks of `[[task]]`. Each is a [`job`], which runs its program as its [`schedule`] says. Operators
//! change tasks with `bossctl task` ([`change`]), and can keep that over a restart ([`file`]).

mod change;
mod detached;
mod environment;
mod file;
mod job;
mod output;
mod saved;
mod schedule;
#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use control::interface::Done;
use control::task::ChangeTask;
use election::Span;
use tokio::sync::{Notify, OnceCell};

use self::change::change;
use self::file::SavedFile;
use self::job::Job;
pub(super) use self::saved::SavedTask;
use self::schedule::{Schedule, StopManner};
use super::messages::{FromWorker, OwnRole, Role, TaskChanges, ToWorker};
use super::pause;
use super::program::WorkerProgram;
use super::run::{News, Work};
use crate::config::{Config, TaskConfig, no_such_task};
use crate::executor::runner::tree::Spared;
use crate::executor::runner::tree::orphans::TasksOf;
use crate::ipc::HookFacts;
use crate::local_task::spawn_local;

/// Returns the work that runs the tasks.
#[allow(clippy::unnecessary_wraps, reason = "as for the other kinds of work")]
pub(super) fn work(news: &News, spared: &Spared) -> Option<Box<dyn Work>> {
    Some(Box::new(Tasks::new(news, spared)))
}

struct Tasks(Rc<TaskContext>);

/// What all tasks share.
struct TaskContext {
    news: News,
    spared: Spared,
    config: RefCell<Option<Rc<Config>>>,
    /// What this node is. No task runs before this is known.
    role: RefCell<Option<(Role, HookFacts)>>,
    /// The role of `[[role]]` that this node has.
    own_role: RefCell<Option<OwnRole>>,
    /// By their names. Those that were removed stay, because their programs may still run.
    jobs: RefCell<BTreeMap<String, Rc<Job>>>,
    file: OnceCell<SavedFile>,
    /// The saved changes are in effect. No task starts before.
    is_restored: Cell<bool>,
    /// What operators had changed in the last worker, until it is in effect.
    inherited: RefCell<TaskChanges>,
    /// What the executor was told for the next worker.
    told: RefCell<Option<TaskChanges>>,
    /// Something about the tasks has changed that the executor was not told.
    untold: Notify,
}

impl Tasks {
    fn new(news: &News, spared: &Spared) -> Self {
        let tasks = Rc::new(TaskContext {
            news: news.clone(),
            spared: spared.clone(),
            config: RefCell::default(),
            role: RefCell::default(),
            own_role: RefCell::default(),
            jobs: RefCell::default(),
            file: OnceCell::new(),
            is_restored: Cell::new(false),
            inherited: RefCell::default(),
            told: RefCell::default(),
            untold: Notify::new(),
        });
        spawn_local(tasks.clone().tell_changes());
        Self(tasks)
    }
}

impl Work for Tasks {
    fn set_config(&mut self, config: &Rc<Config>) {
        let shared = &self.0;
        shared.config.replace(Some(config.clone()));
        let mut jobs = shared.jobs.borrow_mut();
        let is_removed = |name: &str| !config.tasks.iter().any(|task| task.name == name);
        for (_, job) in jobs.iter().filter(|(name, _)| is_removed(name)) {
            job.update(Schedule::remove);
        }
        for task in &config.tasks {
            let new = || {
                let job = Job::new(Schedule::new(task.clone()));
                spawn_local(job.clone().serve(shared.clone()));
                job
            };
            let job = jobs.entry(task.name.clone()).or_insert_with(new);
            job.update(|schedule| schedule.set_config(task));
        }
        drop(jobs);
        spawn_local(shared.clone().restore());
    }

    fn handle(&mut self, message: &ToWorker) {
        let shared = &self.0;
        match message {
            ToWorker::Configuration { .. } | ToWorker::Store { .. } => {}
            ToWorker::TaskChanges(changes) => drop(shared.inherited.replace(changes.clone())),
            ToWorker::Role { role, facts } => {
                shared.role.replace(Some((*role, HookFacts::clone(facts))));
                shared.share_role();
            }
            ToWorker::Members(newer) => {
                if let Some((_, facts)) = &mut *shared.role.borrow_mut() {
                    facts.update_members(newer);
                }
            }
            ToWorker::EndTasksOfBoss { epoch, urgent } => {
                if let Some((role, _)) = &mut *shared.role.borrow_mut() {
                    *role = Role::Neither;
                }
                shared.end_tasks(TasksOf::Boss, *epoch, *urgent);
            }
            ToWorker::SharedRole(role) => {
                shared.own_role.replace(role.clone());
                shared.share_role();
            }
            ToWorker::EndTasksOfRole { epoch, urgent } => {
                shared.own_role.replace(None);
                shared.end_tasks(TasksOf::Role, *epoch, *urgent);
            }
            ToWorker::EndReaders => {
                spawn_local(shared.clone().end_readers());
            }
            ToWorker::ChangeTask { ask, change } => {
                spawn_local(shared.clone().answer(*ask, change.clone()));
            }
        }
    }
}

impl Drop for Tasks {
    /// Nothing starts any more, because the worker ends.
    fn drop(&mut self) {
        for job in self.0.jobs.borrow().values() {
            job.update(Schedule::remove);
        }
    }
}

impl TaskContext {
    /// After a change of the configuration: puts the saved changes into effect, the first time, and
    /// forgets those of tasks that were removed.
    async fn restore(self: Rc<Self>) {
        let Some(config) = self.config.borrow().clone() else { return };
        let file = self.file(&config).await;
        if !self.is_restored.get() {
            let saved = file.content().await;
            for (name, job) in self.jobs.borrow().iter() {
                job.update(|schedule| schedule.restore(saved.of(name)));
            }
            self.is_restored.set(true);
        }
        self.share_role();
        file.retain(&config.tasks).await;
    }

    /// Returns the file of saved changes, after it was read.
    async fn file(&self, config: &Config) -> &SavedFile {
        self.file.get_or_init(|| SavedFile::read(&config.node.state_directory)).await
    }

    /// Tells all tasks what this node is. Before that starts any, they get the changes of the last worker.
    fn share_role(&self) {
        let role = self.role.borrow().as_ref().map(|(role, _)| *role);
        if let Some(role) = role.filter(|_| self.is_restored.get()) {
            let (own_role, inherited) = (self.own_role.borrow(), self.inherited.take());
            for (name, job) in self.jobs.borrow().iter() {
                job.update(|schedule| {
                    if let Some(change) = inherited.get(name) {
                        schedule.change = *change;
                    }
                    schedule.set_role(role);
                    schedule.set_own_role(own_role.clone());
                });
            }
            self.has_changed();
        }
    }

    /// Returns what a task runs, and the epoch for the log.
    fn program(&self, task: &TaskConfig) -> (WorkerProgram, Option<u64>) {
        let (config, role) = (self.config.borrow(), self.role.borrow());
        let (Some(config), Some((_, facts))) = (&*config, &*role) else {
            unreachable!("a task runs only after both are known");
        };
        let own_role = self.own_role.borrow();
        (environment::program(task, config, facts, own_role.as_ref()), facts.epoch)
    }

    /// Ends the tasks of the boss or of a role, and reports when they are gone.
    fn end_tasks(self: &Rc<Self>, whose: TasksOf, epoch: u64, urgent: bool) {
        self.share_role();
        let how = if urgent { StopManner::AtOnce } else { StopManner::InOrder };
        let jobs: Vec<_> = self.jobs.borrow().values().cloned().collect();
        for job in &jobs {
            job.update(|schedule| schedule.end_run_of(whose, how));
        }
        let shared = self.clone();
        spawn_local(async move {
            let mut left = Vec::new();
            for job in jobs {
                left.extend(job.until(|schedule| schedule.left_of(whose)).await);
            }
            let config = shared.config.borrow().clone();
            if let Some(config) = config {
                let others = || {
                    let jobs = shared.jobs.borrow();
                    let groups =
                        jobs.values().filter_map(|job| job.look(|it| it.main_beside(whose)));
                    detached::Others::than(whose, &config, groups.collect())
                };
                left.extend(detached::end(others, &shared.spared).await);
            }
            let _ = shared.news.send(match whose {
                TasksOf::Boss => FromWorker::TasksOfBossEnded { epoch, left },
                TasksOf::Role => FromWorker::TasksOfRoleEnded { epoch, left },
            });
        });
    }

    /// Ends the programs that read pipes, in order, and reports when they are gone.
    async fn end_readers(self: Rc<Self>) {
        let mut jobs: Vec<_> = self.jobs.borrow().values().cloned().collect();
        jobs.retain(|job| job.look(|schedule| schedule.config.is_reader()));
        for job in &jobs {
            job.update(Schedule::remove);
        }
        for job in jobs {
            job.until(|schedule| (!schedule.is_running()).then_some(())).await;
        }
        let _ = self.news.send(FromWorker::ReadersEnded);
    }

    /// Carries out what an operator wants, and answers.
    async fn answer(self: Rc<Self>, ask: u64, asked: ChangeTask) {
        let answer = self.change(&asked).await;
        // The list comes first, so that the elector knows it when it gets the answer.
        self.tell();
        let _ = self.news.send(FromWorker::TaskAnswered { ask, answer });
    }

    async fn change(&self, asked: &ChangeTask) -> Result<Done, String> {
        let (config, name) = (self.config.borrow().clone(), &asked.task);
        let config = config.ok_or("bossd is starting: try again")?;
        let file = self.file(&config).await;
        let job = self.jobs.borrow().get(name).cloned();
        let job = job.filter(|job| !job.look(Schedule::is_removed));
        let job = job.ok_or_else(|| no_such_task(name, &config.tasks))?;
        let changed = job.update(|schedule| change(schedule, asked))?;
        let is_saved = asked.save == Some(true);
        if is_saved {
            let present = job.look(|schedule| schedule.change);
            let saving = file.save(name, |saved| saved.with(asked.change, present));
            let saved = saving.await.map_err(|error| {
                format!(
                    "{name} has changed until bossd restarts, but that cannot be saved: {error}"
                )
            })?;
            job.update(|schedule| {
                schedule.saved = saved;
                schedule.drop_void_change();
            });
        }
        Ok(job.look(|schedule| changed.answer(schedule, is_saved)))
    }

    /// The executor is told soon.
    fn has_changed(&self) {
        self.untold.notify_one();
    }

    async fn tell_changes(self: Rc<Self>) {
        loop {
            self.untold.notified().await;
            self.tell();
            pause(BETWEEN_LISTS).await;
        }
    }

    /// Sends the list of all tasks to the executor.
    fn tell(&self) {
        let (config, jobs) = (self.config.borrow().clone(), self.jobs.borrow());
        let Some(config) = config.filter(|_| self.role.borrow().is_some()) else { return };
        let jobs = config.tasks.iter().filter_map(|task| jobs.get(&task.name));
        let change =
            |it: &Schedule| (it.change != it.saved).then(|| (it.config.name.clone(), it.change));
        let changes: TaskChanges = jobs.clone().filter_map(|job| job.look(change)).collect();
        if self.is_restored.get()
            && self.told.replace(Some(changes.clone())) != Some(changes.clone())
        {
            let _ = self.news.send(FromWorker::TaskChanges(changes));
        }
        let tasks = jobs.map(|job| job.look(Schedule::document)).collect();
        let _ = self.news.send(FromWorker::Tasks(tasks));
    }
}

/// Some tasks run ten times a second.
const BETWEEN_LISTS: Span = Span::from_millis(200);
