//! The role of this node, and the `role` hooks: a small machine beside the permit's. The elector gives a
//! role until some moment, and extends it ([`RoleOrder`]). At that moment the role ends, by whichever
//! clock reaches it first, even if the elector or a hook hangs.
//!
//! The tasks of the role then have to end within the fence window. Their processes get SIGKILL if
//! necessary. The hooks are told after that. The elector learns that the role is over when they have
//! ended, but at the end of the fence window at the latest. While a process survives SIGKILL, it learns
//! nothing, and the next server has to wait as for a member that is lost.

mod hooks;

use election::{Epoch, Moment, Span};
use tokio::sync::{mpsc, watch};
use tracing::{error, info};

use self::hooks::RoleHooks;
use super::sequence::DemoteLimit;
use super::tasks::TasksEnding;
use super::{Outcome, Transitions};
use crate::clock;
use crate::config::TaskTime;
use crate::executor::leftovers::Leftovers;
use crate::executor::runner::survivors::Survivors;
use crate::executor::runner::tree::orphans::TasksOf;
use crate::executor::worker::messages::{OwnRole, ToWorker};
use crate::ipc::RoleOrder;
use crate::journal;
use crate::local_task::spawn_local;

/// How often to look at processes that have survived SIGKILL.
const BETWEEN_LOOKS: Span = Span::from_secs(1);

/// What this node has to do with roles.
#[derive(Default)]
pub(super) struct RoleKeeper {
    held: Option<HeldRole>,
    /// The last role, until it is over.
    ending: Option<EndingRole>,
    /// The epoch of the last role that was reported to be over.
    over: Option<u64>,
    /// Tasks of the role may run.
    may_run: bool,
    /// What the worker has answered about its tasks.
    ended: watch::Sender<Option<(Epoch, Vec<i32>)>>,
    hooks: RoleHooks,
}

struct HeldRole {
    role: OwnRole,
    until: Moment,
    /// How long its end may take.
    fence: Span,
}

struct EndingRole {
    epoch: u64,
    /// The end of the fence window. The elector does not wait longer for hooks.
    until: Moment,
    /// The end of the right to the role, and its fence window. `None` if this process never had it.
    right: Option<(Moment, Span)>,
    tasks: EndingTasks,
}

enum EndingTasks {
    /// They still have time.
    Running,
    /// These processes have survived SIGKILL.
    Left(Vec<i32>),
    Ended,
}

impl RoleKeeper {
    /// Returns the role that this node has.
    pub(super) fn present(&self) -> Option<&OwnRole> {
        self.held.as_ref().map(|held| &held.role)
    }

    fn are_tasks_running(&self) -> bool {
        matches!(&self.ending, Some(EndingRole { tasks: EndingTasks::Running, .. }))
    }
}

impl Transitions {
    /// Carries out an order of the elector. Call [`Self::end_role_in_time`] first, so that a role that
    /// has ended is not extended.
    pub(in crate::executor) fn handle_role(&mut self, now: Moment, order: RoleOrder) {
        match order {
            RoleOrder::Take { role, epoch, until, fence_ns } => {
                let role = OwnRole { name: role, epoch };
                let (until, fence) = (until.into(), Span::from_nanos(fence_ns));
                self.take_role(now, HeldRole { role, until, fence });
            }
            RoleOrder::Keep { epoch, until, fence_ns } => {
                if let Some(held) = self.role.held.as_mut().filter(|held| held.role.epoch == epoch)
                {
                    let before = held.fence;
                    (held.until, held.fence) = (until.into(), Span::from_nanos(fence_ns));
                    if held.fence != before {
                        self.record_role(now);
                    }
                }
            }
            RoleOrder::Drop { epoch } => {
                self.end_role(now, "the cluster has taken it back");
                // The elector may have been told that it has ended by itself. A second report could
                // arrive when it has given the same role again, and would count for that one.
                if self.role.over != Some(epoch) {
                    self.expect_end(now, epoch);
                }
            }
        }
    }

    fn take_role(&mut self, now: Moment, taken: HeldRole) {
        let role = &taken.role;
        let is_recorded = |held: &HeldRole| held.role == *role && held.fence == taken.fence;
        let is_recorded = self.role.held.as_ref().is_some_and(is_recorded);
        let new = (self.role.present() != Some(role)).then(|| role.clone());
        if new.is_some() {
            self.end_role(now, "the cluster has given it another one");
            if self.role.ending.is_some() || taken.until.over_when_either(now) {
                // The elector is told that this one is over too, and can give it again.
                return self.expect_end(now, role.epoch);
            }
            let (name, epoch) = (&role.name, role.epoch);
            info!(
                message_id = journal::ROLE_TAKEN,
                "this server has the role {name}, epoch {epoch}"
            );
        }
        self.role.held = Some(taken);
        if !is_recorded {
            self.record_role(now);
        }
        if new.is_some() {
            self.tasks.worker.send(ToWorker::SharedRole(new));
        }
        self.expect_role_tasks();
    }

    /// Makes sure that the elector learns when the role of this epoch is over, which may be now.
    fn expect_end(&mut self, now: Moment, epoch: u64) {
        let over = EndingRole { epoch, until: now, right: None, tasks: EndingTasks::Ended };
        let ending = self.role.ending.get_or_insert(over);
        ending.epoch = ending.epoch.max(epoch);
    }

    /// Remembers that tasks of the role run, if there are any. A reload can add the first one.
    pub(super) fn expect_role_tasks(&mut self) {
        let Some(role) = self.role.present() else { return };
        let is_of_it =
            |when: &TaskTime| matches!(when, TaskTime::Role(it) if it.as_str() == role.name);
        let has_any = self.config.tasks.iter().any(|task| is_of_it(&task.when));
        self.role.may_run |= has_any;
    }

    /// Ends the role if its time is over.
    pub(in crate::executor) fn end_role_in_time(&mut self, now: Moment) {
        if self.role.held.as_ref().is_some_and(|held| held.until.over_when_either(now)) {
            self.end_role(now, "no leader has confirmed it in time");
        }
    }

    /// Ends the role, because the elector has ended.
    pub(in crate::executor) fn end_role_without_elector(&mut self, now: Moment) {
        self.end_role(now, "the elector has ended");
    }

    fn end_role(&mut self, now: Moment, why: &str) {
        let Some(HeldRole { role, until, fence }) = self.role.held.take() else { return };
        let OwnRole { name, epoch } = role;
        info!(
            message_id = journal::ROLE_GIVEN_UP,
            "giving up the role {name}, epoch {epoch}: {why}"
        );
        self.tasks.worker.send(ToWorker::SharedRole(None));
        let (right, until) = (Some((until, fence)), now.plus(fence));
        let may_run = std::mem::take(&mut self.role.may_run);
        let tasks = if may_run { EndingTasks::Running } else { EndingTasks::Ended };
        self.role.ending = Some(EndingRole { epoch, until, right, tasks });
        if may_run {
            self.end_role_tasks(epoch, until);
        }
    }

    fn end_role_tasks(&self, epoch: u64, until: Moment) {
        // The answer to an earlier attempt names processes that may have ended since.
        self.role.ended.send_replace(None);
        let (limit, limits) = watch::channel(DemoteLimit { deadline: until, urgent: false });
        let worker = self.tasks.worker.clone();
        let survivors = worker.survivors_of_roles().clone();
        let answers = self.role.ended.subscribe();
        let (whose, epoch) = (TasksOf::Role, Epoch(epoch));
        let ending = TasksEnding { whose, epoch, worker, answers, limits };
        let (runner, outcomes) = (self.runner.clone(), self.outcomes.clone());
        spawn_local(async move {
            survivors.add(&ending.run(&runner, &survivors).await);
            // The limit counts as long as there is a sender.
            drop(limit);
            tell_end(&survivors, &outcomes).await;
        });
    }

    /// Handles the worker's answer that the tasks of a role have ended.
    pub(in crate::executor) fn role_tasks_ended(&self, epoch: u64, left: Vec<i32>) {
        self.role.ended.send_replace(Some((Epoch(epoch), left)));
    }

    /// Gives up the role that an earlier bossd may have had. Its tasks were ended, except for the
    /// processes that are `left`.
    pub(in crate::executor) fn end_last_role(&mut self, now: Moment, left: Leftovers) {
        let last = self.role.hooks.load(&self.config, self.records.clone());
        if last.is_none() && left.is_empty() {
            return;
        }
        let (epoch, fence) = last.unwrap_or_default();
        let until = now.plus(fence.unwrap_or(self.config.cluster.state.timing.fence));
        let tasks = EndingTasks::Running;
        self.role.ending = Some(EndingRole { epoch, until, right: None, tasks });
        let survivors = self.tasks.worker.survivors_of_roles().clone();
        left.count_among(&survivors);
        let outcomes = self.outcomes.clone();
        spawn_local(async move { tell_end(&survivors, &outcomes).await });
    }

    /// Handles the end of the tasks, or the news that some processes have survived SIGKILL.
    pub(super) fn see_role_tasks(&mut self, left: Vec<i32>) {
        let Some(ending) = &mut self.role.ending else { return };
        if left.is_empty() {
            ending.tasks = EndingTasks::Ended;
            return;
        }
        error!(
            message_id = journal::ROLE_SURVIVES,
            "tasks of the last role of this server have survived SIGKILL: processes {left:?} (see \
             ps -l)"
        );
        ending.tasks = EndingTasks::Left(left);
    }

    /// Returns the epoch of a role if nothing of it is active any more, once.
    pub(in crate::executor) fn take_ended_role(&mut self, now: Moment) -> Option<u64> {
        let are_told = self.role.hooks.know(None);
        let is_over = |ending: &mut EndingRole| {
            let is_late = ending.until.over_when_either(now);
            matches!(ending.tasks, EndingTasks::Ended) && (are_told || is_late)
        };
        let ended = self.role.ending.take_if(is_over)?;
        self.role.over = Some(ended.epoch);
        if are_told {
            self.role.hooks.forget();
        }
        Some(ended.epoch)
    }

    /// Returns the epoch of a role of which something may be active.
    pub(in crate::executor) fn active_role(&self) -> Option<u64> {
        let held = self.role.present().map(|role| role.epoch);
        held.or(self.role.ending.as_ref().map(|ending| ending.epoch))
    }

    /// Returns whether a stop has to wait for the end of a role. A clean-up does not wait for hooks beyond
    /// the fence window.
    pub(in crate::executor) fn is_giving_up_role(&self, is_clean_up: bool) -> bool {
        let is_ending = match &self.role.ending {
            None | Some(EndingRole { tasks: EndingTasks::Left(_), .. }) => false,
            Some(EndingRole { tasks: EndingTasks::Running | EndingTasks::Ended, .. }) => true,
        };
        is_ending || !is_clean_up && !self.role.hooks.know(None)
    }

    /// Returns what keeps the last role from being over, for the operator.
    pub(in crate::executor) fn role_trouble(&self) -> Option<String> {
        let Some(EndingRole { tasks: EndingTasks::Left(left), .. }) = &self.role.ending else {
            return None;
        };
        Some(format!(
            "it has lost its role, but processes {left:?} of its tasks have survived SIGKILL and may \
             still act (see ps -l): end what holds them, or reboot this server"
        ))
    }

    /// Returns the end of the right to the role that this node has or is giving up, and its fence
    /// window. Returns `None` if processes have survived SIGKILL, because nothing ends them.
    pub(in crate::executor) fn role_end(&self) -> Option<(Moment, Span)> {
        let ending = self.role.ending.as_ref();
        let ending = ending.filter(|ending| !matches!(ending.tasks, EndingTasks::Left(_)));
        self.role.held.as_ref().map(|held| (held.until, held.fence)).or_else(|| ending?.right)
    }

    /// Returns whether this node has a role, or is still giving one up.
    pub(in crate::executor) fn has_role(&self) -> bool {
        self.role.held.is_some() || self.role.ending.is_some()
    }

    /// Returns when the loop has to look at the role again.
    pub(in crate::executor) fn role_wake(&self) -> Option<Moment> {
        let is_ended = |ending: &&EndingRole| matches!(ending.tasks, EndingTasks::Ended);
        let ending = self.role.ending.as_ref().filter(is_ended).map(|ending| ending.until);
        self.role.held.as_ref().map(|held| held.until).or(ending)
    }
}

/// Reports processes that have survived SIGKILL, and then that none is left.
async fn tell_end(survivors: &Survivors, outcomes: &mpsc::UnboundedSender<Outcome>) {
    let left = survivors.still_there().await;
    if !left.is_empty() {
        let _ = outcomes.send(Outcome::RoleTasks { left });
        while !survivors.still_there().await.is_empty() {
            let _ = clock::pause(BETWEEN_LOOKS).await;
        }
    }
    let _ = outcomes.send(Outcome::RoleTasks { left: Vec::new() });
}
