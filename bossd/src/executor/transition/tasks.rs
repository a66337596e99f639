//! The tasks during transitions. The worker runs them ([`crate::executor::worker`]). It is told what this
//! node is. A demote ends the tasks of the boss, and succeeds only when they are gone: before the hooks
//! of a planned demote, which may stop what the tasks use, and beside those of an urgent one.

use std::cell::Cell;
use std::path::PathBuf;
use std::rc::Rc;

use election::{Epoch, Moment, Span};
use tokio::sync::watch;
use tracing::warn;

use super::sequence::DemoteLimit;
use super::{Transitions, pipes};
use crate::clock;
use crate::executor::runner::Runner;
use crate::executor::runner::survivors::Survivors;
use crate::executor::runner::tree::orphans::TasksOf;
use crate::executor::worker::handle::WorkerOrders;
use crate::executor::worker::messages::{Role, ToWorker};
use crate::ipc::HookFacts;
use crate::local_task::spawn_local;

/// What the worker was told, and what it has answered.
#[derive(Clone, Default)]
pub(super) struct TaskOrders {
    pub(super) worker: WorkerOrders,
    /// Tasks of the boss may run.
    may_run: Rc<Cell<bool>>,
    /// The last epoch whose tasks have ended, with the processes that have survived SIGKILL.
    ended: watch::Sender<Option<(Epoch, Vec<i32>)>>,
    /// The programs that read pipes have ended, because the daemon stops.
    readers_ended: watch::Sender<bool>,
}

impl Transitions {
    /// Sets the orders to the worker, which has to know what this node is.
    pub(in crate::executor) fn set_worker(&mut self, worker: WorkerOrders) {
        self.tasks.worker = worker;
        self.set_role(Role::Neither);
    }

    /// Tells the worker, and each later one, what this node is now. Its tasks start and end with that.
    pub(super) fn set_role(&self, role: Role) {
        // A task has the state MASTER if the facts name this node.
        let facts = self.facts.clone();
        let facts = Box::new(match role {
            Role::Boss => facts,
            Role::Follower | Role::Neither => {
                HookFacts { previous: None, ..self.not_as_boss(facts) }
            }
        });
        self.tasks.worker.send(ToWorker::Role { role, facts });
        self.expect_tasks();
    }

    /// Tells the worker, and each later one, the members for the next runs of its tasks.
    pub(super) fn share_members(&self, newer: &HookFacts) {
        self.tasks.worker.send(ToWorker::Members(Box::new(newer.clone())));
    }

    /// Remembers that tasks of the boss run, if there are any. A reload can add the first one.
    pub(super) fn expect_tasks(&self) {
        if TasksOf::Boss.are_in(&self.config) && self.promoted.is_some() {
            self.tasks.may_run.set(true);
        }
    }

    /// Handles the worker's answer that the tasks of the boss have ended.
    pub(crate) fn tasks_ended(&self, epoch: u64, left: Vec<i32>) {
        self.tasks.ended.send_replace(Some((Epoch(epoch), left)));
    }

    /// Handles the worker's answer that the programs that read pipes have ended.
    pub(crate) fn readers_ended(&self) {
        self.tasks.readers_ended.send_replace(true);
    }

    /// Returns the programs that read pipes, for a stop.
    pub(super) fn readers_to_end(&self) -> ReadersToEnd {
        let sections = self.config.keepalived.sections.iter().filter(|it| it.reader.is_some());
        let pipes = sections.filter_map(|section| section.pipe.clone()).collect();
        let worker = self.tasks.worker.clone();
        ReadersToEnd { pipes, worker, has_ended: self.tasks.readers_ended.subscribe() }
    }

    pub(super) fn tasks_of_boss(&self) -> TasksOfBoss {
        TasksOfBoss { orders: self.tasks.clone(), runner: self.runner.clone() }
    }
}

/// The means to end the tasks of the boss.
pub(in crate::executor) struct TasksOfBoss {
    orders: TaskOrders,
    runner: Rc<Runner>,
}

impl TasksOfBoss {
    /// Makes sure that they end, beside the demote that waits for them.
    pub(super) fn end(self, epoch: Epoch, limits: &watch::Receiver<DemoteLimit>) -> EndOfTasks {
        let Self { orders: TaskOrders { worker, may_run, ended, .. }, runner } = self;
        let (done, is_done) = watch::channel(!may_run.get());
        let end = EndOfTasks { is_done, limits: limits.clone() };
        if !may_run.get() {
            return end;
        }
        // The answer to an earlier attempt names processes that may have ended since.
        ended.send_replace(None);
        let (whose, answers) = (TasksOf::Boss, ended.subscribe());
        let ending = TasksEnding { whose, epoch, worker, answers, limits: limits.clone() };
        spawn_local(async move {
            let left = ending.run(&runner, runner.survivors()).await;
            may_run.set(!left.is_empty());
            runner.survivors().add_of_tasks(&left);
            done.send_replace(true);
        });
        end
    }

    /// The same for an escalation. Returns a wait for their end. Processes that have survived SIGKILL are
    /// then among the survivors.
    pub(in crate::executor) fn end_at_once(
        self,
        epoch: Epoch,
        deadline: Moment,
    ) -> impl Future<Output = ()> {
        let (limit, limits) = watch::channel(DemoteLimit { deadline, urgent: true });
        let end = self.end(epoch, &limits);
        async move {
            end.after_hooks().await;
            // The limit counts as long as there is a sender.
            drop(limit);
        }
    }
}

/// The programs that read the pipes of `[keepalived]`. When the daemon ends, the worker kills all of
/// its programs at once. These first get the time to read the last lines.
pub(super) struct ReadersToEnd {
    /// The pipes that they read.
    pipes: Vec<PathBuf>,
    worker: WorkerOrders,
    has_ended: watch::Receiver<bool>,
}

impl ReadersToEnd {
    /// Returns when they have ended, or after some seconds.
    pub(super) async fn end(mut self) {
        if self.pipes.is_empty() {
            return;
        }
        tokio::select! {
            () = pipes::until_read(self.pipes) => {}
            _ = clock::pause(TO_READ) => {}
        }
        if self.worker.send(ToWorker::EndReaders) {
            tokio::select! {
                _ = self.has_ended.wait_for(|has_ended| *has_ended) => {}
                _ = clock::pause(IN_ORDER) => {}
            }
        }
    }
}

/// The end of the boss's tasks, for the demote that waits for it.
pub(super) struct EndOfTasks {
    is_done: watch::Receiver<bool>,
    limits: watch::Receiver<DemoteLimit>,
}

impl EndOfTasks {
    /// Call this before the first hook. Returns when the tasks have ended, or at once if the demote is
    /// urgent.
    pub(super) async fn before_hooks(&mut self) {
        let Self { is_done, limits } = self;
        tokio::select! {
            _ = is_done.wait_for(|is_done| *is_done) => {}
            _ = limits.wait_for(|limit| limit.urgent) => {}
        }
    }

    /// Call this after the last hook. Returns when the tasks have ended. Processes that have survived
    /// SIGKILL are then among the survivors of the hooks.
    pub(super) async fn after_hooks(mut self) {
        drop(self.is_done.wait_for(|is_done| *is_done).await);
    }
}

/// The end of the tasks of the boss or of a role.
pub(super) struct TasksEnding {
    pub(super) whose: TasksOf,
    pub(super) epoch: Epoch,
    pub(super) worker: WorkerOrders,
    /// The last epoch whose tasks have ended, with the processes that have survived SIGKILL.
    pub(super) answers: watch::Receiver<Option<(Epoch, Vec<i32>)>>,
    pub(super) limits: watch::Receiver<DemoteLimit>,
}

impl TasksEnding {
    /// Returns the processes that have survived SIGKILL. A search for them that takes too long counts
    /// among the `survivors` until it ends.
    pub(super) async fn run(mut self, runner: &Runner, survivors: &Survivors) -> Vec<i32> {
        let is_urgent = self.limits.borrow().urgent;
        if !is_urgent && let Some(left) = self.ask(false).await {
            return left;
        }
        if let Some(left) = self.ask(true).await {
            return left;
        }
        let worker = self.worker.pid();
        if worker.is_some() {
            warn!(
                "the process that runs the tasks has not ended them in time: killing it with its \
                 programs"
            );
        }
        runner.end_worker(self.whose, worker, survivors).await
    }

    /// Has the worker end the tasks. Returns `None` if it takes longer than its part of the time, or if
    /// a planned demote becomes urgent.
    async fn ask(&mut self, urgent: bool) -> Option<Vec<i32>> {
        let Self { whose, epoch, worker, answers, limits } = self;
        let epoch = *epoch;
        let most = if urgent { AT_ONCE } else { IN_ORDER };
        let share = share_of(limits, most);
        let order = match whose {
            TasksOf::Boss => ToWorker::EndTasksOfBoss { epoch: epoch.0, urgent },
            TasksOf::Role => ToWorker::EndTasksOfRole { epoch: epoch.0, urgent },
        };
        if !worker.send(order) {
            return None;
        }
        let answer = |answer: &Option<(Epoch, Vec<i32>)>| {
            answer.as_ref().is_some_and(|(ended, _)| *ended == epoch)
        };
        tokio::select! {
            biased;
            answer = answers.wait_for(answer) => {
                answer.ok()?.as_ref().map(|(_, left)| left.clone())
            }
            _ = limits.wait_for(|limit| limit.urgent && !urgent) => None,
            () = share => None,
        }
    }
}

/// Returns a wait for the worker's part of the remaining time, or for `most`. It becomes shorter with the
/// limit, because a planned demote can become urgent at any time.
fn share_of(limits: &watch::Receiver<DemoteLimit>, most: Span) -> impl Future<Output = ()> + use<> {
    let (mut limits, mut end) = (limits.clone(), clock::now().plus(most));
    async move {
        loop {
            let now = clock::now();
            let left = limits.borrow_and_update().deadline.left_until_either(now);
            end = end.earliest(now.plus(left.part(SHARE_OF_TASKS)));
            tokio::select! {
                _ = clock::pause(end.left_until_either(now)) => return,
                Ok(()) = limits.changed() => {}
            }
        }
    }
}

/// The worker has one part in this many of the remaining time to end the tasks. After that it is killed.
const SHARE_OF_TASKS: u64 = 4;
/// A task has two seconds to end after SIGTERM.
const IN_ORDER: Span = Span::from_secs(3);
/// A reader has this time for the last lines, before it gets SIGTERM.
const TO_READ: Span = Span::from_secs(2);
/// A process that is killed ends within milliseconds, unless the kernel holds it.
const AT_ONCE: Span = Span::from_millis(500);

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;
    use std::pin::pin;

    use super::*;
    use crate::executor::worker::messages::FromWorker;
    use crate::ipc;

    #[tokio::test]
    async fn the_wait_for_a_frozen_worker_becomes_shorter_when_the_demote_becomes_urgent() {
        let (ours, _frozen) = UnixStream::pair().expect("a pair");
        let (to, _) = ipc::channel::<ToWorker, FromWorker>(ours).expect("a channel");
        let limit = |seconds, urgent| DemoteLimit {
            deadline: clock::now().plus(Span::from_secs(seconds)),
            urgent,
        };
        let ((limit_to, limits), (_answer, answers)) =
            (watch::channel(limit(30, false)), watch::channel(None));
        let (whose, epoch, worker) = (TasksOf::Boss, Epoch(7), WorkerOrders::over(to));
        let mut ending = TasksEnding { whose, epoch, worker, answers, limits };
        let mut asked = pin!(ending.ask(true));
        tokio::select! {
            biased;
            _ = &mut asked => panic!("it has not waited"),
            () = std::future::ready(()) => limit_to.send(limit(0, true)).expect("it listens"),
        }
        let sooner = async {
            clock::pause(AT_ONCE.part(4)).await.expect("a timer");
            // After a pause of this machine, the events of both timers are read first.
            clock::pause(AT_ONCE.part(4)).await.expect("a timer");
        };
        tokio::select! {
            biased;
            left = asked => assert_eq!(left, None),
            () = sooner => panic!("it waits for the time of the planned demote"),
        }
    }
}
