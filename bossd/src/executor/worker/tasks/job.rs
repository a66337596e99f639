//! One task at work: starts the program when its [`Schedule`] says so, follows it, and ends it. One
//! local task does all of this, so that the program never runs twice at once.

use std::cell::RefCell;
use std::future::pending;
use std::pin::{Pin, pin};
use std::rc::Rc;

use election::Span;
use tokio::sync::watch;
use tracing::{info, warn};

use super::TaskContext;
use super::output::{LineLimit, RunFollower};
use super::schedule::{News, Schedule, StopManner, TaskStep};
use crate::clock;
use crate::executor::runner::tree::orphans::ProgramTree;
use crate::executor::runner::tree::{Spared, Watched};
use crate::executor::worker::pause;
use crate::executor::worker::program::{self, Run};
use crate::journal;

#[derive(Debug)]
pub(super) struct Job {
    schedule: watch::Sender<Schedule>,
    pub(super) line_limit: RefCell<LineLimit>,
}

impl Job {
    pub(super) fn new(schedule: Schedule) -> Rc<Self> {
        Rc::new(Self { schedule: watch::Sender::new(schedule), line_limit: RefCell::default() })
    }

    /// Changes the schedule, and wakes the job.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut Schedule) -> T) -> T {
        let mut result = None;
        self.schedule.send_modify(|schedule| result = Some(change(schedule)));
        result.expect("the change was made")
    }

    pub(super) fn look<T>(&self, look: impl FnOnce(&Schedule) -> T) -> T {
        look(&self.schedule.borrow())
    }

    /// Waits until `find` returns something.
    pub(super) async fn until<T>(&self, find: impl Fn(&Schedule) -> Option<T>) -> T {
        let mut news = self.schedule.subscribe();
        loop {
            let found = find(&news.borrow_and_update());
            if let Some(found) = found {
                return found;
            }
            // The sender is in `self`.
            let _ = news.changed().await;
        }
    }

    /// Runs the task whenever it is due. A task that was removed waits until there is one with the same
    /// name.
    pub(super) async fn serve(self: Rc<Self>, shared: Rc<TaskContext>) {
        let mut news = self.schedule.subscribe();
        loop {
            let next = news.borrow_and_update().next();
            match next {
                TaskStep::Run => self.run(&shared).await,
                TaskStep::RunAt(at) if at.over_when_either(clock::now()) => self.run(&shared).await,
                TaskStep::RunAt(at) => {
                    let left = at.left_until_either(clock::now());
                    tokio::select! {
                        _ = news.changed() => {}
                        () = pause(left) => {}
                    }
                }
                TaskStep::Wait => drop(news.changed().await),
            }
        }
    }

    async fn run(self: &Rc<Self>, shared: &TaskContext) {
        self.update(|schedule| schedule.begin(clock::wall_s()));
        shared.has_changed();
        let task = self.look(|schedule| schedule.config.clone());
        let (name, (program, epoch)) = (&task.name, shared.program(&task));
        let follower = Rc::new(RunFollower::new(self.clone(), name, epoch));
        // The start is not given up either: the process might begin to act later.
        let running = program::run_followed(&program, &shared.spared, pending(), Some(follower));
        let mut running = pin!(running);
        let run = tokio::select! {
            run = running.as_mut() => run,
            _ = self.until(Schedule::end) => self.end(running.as_mut(), &shared.spared).await,
        };
        self.update(|schedule| schedule.add_left(&run.left));
        self.outlive_survivors().await;
        match self.update(|schedule| schedule.finish(run, clock::now())) {
            Some(News::Fails(why)) => warn!(
                message_id = journal::TASK_FAILS,
                "the task {name} fails: {why} (`bossctl task list` shows its output)"
            ),
            Some(News::Succeeds) => {
                info!(message_id = journal::TASK_SUCCEEDS, "the task {name} succeeds again");
            }
            None => {}
        }
        shared.has_changed();
    }

    /// Ends the program with everything below it, also what has left its process group.
    async fn end(&self, mut running: Pin<&mut impl Future<Output = Run>>, spared: &Spared) -> Run {
        let main = tokio::select! {
            biased;
            run = running.as_mut() => return run,
            main = self.until(Schedule::main) => main,
        };
        let processes = ProgramTree::of(main);
        let is_urgent =
            |schedule: &Schedule| (schedule.end() == Some(StopManner::AtOnce)).then_some(());
        let mut ended = None;
        if self.look(is_urgent).is_none() {
            processes.terminate();
            tokio::select! {
                run = running.as_mut() => ended = Some(run),
                () = self.until(is_urgent) => {}
                () = pause(UNTIL_KILL) => {}
            }
        }
        let left = processes.kill(spared).await;
        self.update(|schedule| schedule.add_left(&left));
        match ended {
            Some(run) => run,
            None => running.await,
        }
    }

    /// Waits while the kernel holds processes that were killed. Until they have ended, the program must
    /// not start again.
    async fn outlive_survivors(&self) {
        let mut left: Vec<_> =
            self.look(|schedule| schedule.left().iter().copied().filter_map(Watched::of).collect());
        while !left.is_empty() {
            pause(BETWEEN_LOOKS).await;
            left.retain(Watched::lives);
        }
    }
}

/// As for checks, and in keepalived.
const UNTIL_KILL: Span = Span::from_secs(2);
const BETWEEN_LOOKS: Span = Span::from_secs(1);
