//! The queue of transitions: only one runs at a time. A promote, demote or stop that is due ends a
//! running `follow` or `reassert` (`notify`) with its process tree, and a demote ends a running
//! promote. Each of them ends running `members` and `message` hooks. Each runs as one task, which
//! is awaited to its end and reports its outcome. The loop decides what follows. Disks are asked on
//! a thread (`disks`), for a limited time.
#![deny(clippy::disallowed_methods)]

pub(super) mod addresses;
mod attempts;
pub(super) mod cuts;
mod demote;
mod disks;
mod fault;
mod keepalived_state;
mod knowledge;
mod lines;
mod linking;
mod members_hooks;
mod message;
mod missed;
mod notify;
pub mod outcome;
mod pipes;
mod present;
mod promote;
mod role;
pub mod sequence;
pub(super) mod tasks;

use std::cell::RefCell;
use std::rc::Rc;

use election::{Epoch, Executor, Moment, Reason, Span};
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;

use self::attempts::Attempts;
use self::sequence::{DemoteLimit, StepLog};
use super::environment::Environment;
use super::followers::Target;
use super::followers::mounts::Mounts;
use super::network::Network;
use super::record::demote_times::DemoteTimes;
use super::record::records::Records;
use super::record::remembered::ConfigSaver;
use super::runner::Runner;
use super::runner::survivors::Survivors;
use super::runner::tree::Spared;
use super::worker::messages::Role;
use crate::config::Config;
use crate::hooks::plan::{HookContext, HookEvent, HookState};
use crate::ipc::{HookFacts, reason_text, transition_id};
use disks::{Disks, Forgetting, Preparing};
use fault::FaultHooks;
use keepalived_state::KeepalivedState;
use linking::Linking;
use members_hooks::{MembersCall, MembersHooks};
use message::MessageHooks;
use missed::MissedCalls;
use tasks::TaskOrders;

/// How long a promote waits for the hooks' files. If their disk does not answer, the promote fails
/// and another node takes over.
const PATIENCE: Span = Span::from_secs(2);

/// The result of a transition.
#[derive(Debug)]
pub(super) enum Outcome {
    Promoted {
        /// All hooks succeeded.
        success: bool,
        /// Why the promote failed, if a hook did.
        why_not: Option<String>,
    },
    Demoted {
        /// All hooks succeeded.
        success: bool,
    },
    Escalated {
        /// Nothing is active any more.
        success: bool,
    },
    /// Hooks that only inform have ended.
    Notified,
    /// The tasks of the last role have ended, except for these processes.
    RoleTasks { left: Vec<i32> },
    /// The `stop` hooks have ended.
    Stopped,
}

enum Running {
    Nothing,
    Promote { epoch: Epoch, cancel: watch::Sender<bool> },
    Demote { epoch: Epoch, began_urgent: bool, limit: watch::Sender<DemoteLimit> },
    Notify { cancel: watch::Sender<bool> },
    Members { cancel: watch::Sender<bool>, call: MembersCall },
    Message { cancel: watch::Sender<bool> },
}

/// What starts when the running transition has ended.
#[derive(Clone, Copy)]
enum Next {
    Promote(Epoch),
    Demote(Epoch, DemoteLimit),
    Stop,
}

pub(super) struct Transitions {
    config: Rc<Config>,
    runner: Rc<Runner>,
    spared: Spared,
    survivors: Survivors,
    /// The escalation may have left an unmount behind, which the kernel does not list any more.
    mounts: Mounts,
    target: Option<Rc<Target>>,
    machine: Rc<RefCell<Executor>>,
    records: Records,
    saver: ConfigSaver,
    outcomes: mpsc::UnboundedSender<Outcome>,
    running: Running,
    /// The hooks that the last promote started; `None` if an earlier process ran it.
    started: Option<Rc<RefCell<StepLog>>>,
    linking: Rc<RefCell<Option<Linking>>>,
    next: Option<Next>,
    /// A `follow` that waits for its turn.
    follow: Option<HookFacts>,
    missed: MissedCalls,
    /// The epoch whose promote hooks have succeeded, until something ends it.
    promoted: Option<Epoch>,
    /// A `reassert` that waits for its turn.
    reassert: Option<(Epoch, HookFacts)>,
    /// The earliest time for the next `reassert`.
    reassert_after: Moment,
    members: MembersHooks,
    tasks: TaskOrders,
    role: role::RoleKeeper,
    demote_times: Rc<RefCell<DemoteTimes>>,
    fault: FaultHooks,
    messages: MessageHooks,
    keepalived: Rc<RefCell<KeepalivedState>>,
    preparing: Preparing,
    network: Network,
    /// The task that sets the addresses of the last reload.
    setting_more: Option<AbortHandle>,
    /// The configuration with which the urgent demote of this epoch began.
    urgent: Option<(Epoch, Rc<Config>)>,
    /// Consecutive demotes that have failed.
    failed_demotes: u32,
    /// What the log says about them.
    attempts: Rc<RefCell<Attempts>>,
    facts: HookFacts,
    /// `facts` still say why this node was promoted.
    has_reason_of_promote: bool,
    /// The boss that the elector follows. `facts` can name an earlier one.
    followed: Option<String>,
    /// The kind of this node in the cluster, once the elector has told it.
    kind: Option<election::Kind>,
}

impl Transitions {
    /// Creates an empty queue.
    pub(super) fn new(
        environment: &Environment,
        machine: Rc<RefCell<Executor>>,
        records: Records,
        outcomes: mpsc::UnboundedSender<Outcome>,
    ) -> Self {
        if !environment.is_clean_up {
            pipes::open(&environment.config);
        }
        let state = &environment.config.cluster.state;
        let me = state.members.find(&environment.config.node.name);
        let facts = HookFacts {
            epoch: None,
            term: 0,
            current: None,
            current_address: None,
            previous: None,
            reason: "start".to_owned(),
            priority: me.map_or(election::DEFAULT_PRIORITY, |member| member.priority),
            members: state.members.iter().map(|(name, _)| name.to_string()).collect(),
        };
        Self {
            config: environment.config.clone(),
            runner: environment.runner.clone(),
            spared: environment.spared.clone(),
            survivors: environment.runner.survivors().clone(),
            mounts: Mounts::here(),
            target: environment.target.clone(),
            machine,
            records,
            saver: environment.saver.clone(),
            outcomes,
            running: Running::Nothing,
            started: None,
            linking: Rc::default(),
            next: None,
            follow: None,
            missed: MissedCalls::default(),
            promoted: None,
            setting_more: None,
            reassert: None,
            reassert_after: Moment::default(),
            members: MembersHooks::default(),
            tasks: TaskOrders::default(),
            role: role::RoleKeeper::default(),
            demote_times: Rc::new(RefCell::new(DemoteTimes::load(&environment.config))),
            fault: FaultHooks::default(),
            messages: MessageHooks::default(),
            keepalived: Rc::default(),
            preparing: Preparing::default(),
            network: environment.network.clone(),
            urgent: None,
            failed_demotes: 0,
            attempts: Rc::default(),
            facts,
            has_reason_of_promote: false,
            followed: None,
            kind: None,
        }
    }

    /// Sets the configuration for later transitions. A demote still calls the hooks that its
    /// promote started, even if the directory has changed.
    pub(super) fn set_config(&mut self, config: Rc<Config>) {
        pipes::open(&config);
        self.config = config;
        self.expect_tasks();
        self.expect_role_tasks();
        self.reconfigure_addresses();
    }

    /// Stores the latest facts about the cluster from the elector.
    pub(super) fn learn(&mut self, facts: HookFacts) {
        (self.facts, self.has_reason_of_promote) = (facts, false);
    }

    /// The same for the facts of a promote.
    pub(super) fn learn_promote(&mut self, facts: HookFacts) {
        (self.facts, self.has_reason_of_promote) = (facts, true);
    }

    /// Sets the reason of a demote, unless the elector has ordered it and told one.
    pub(super) fn explain_demote(&mut self, reason: String) {
        if std::mem::take(&mut self.has_reason_of_promote) {
            self.facts.reason = reason;
        }
    }

    /// Returns this node's address in the cluster, if the last facts say that it is boss.
    pub(super) fn address_as_boss(&self) -> Option<String> {
        let is_boss = self.facts.current.as_deref() == Some(self.config.node.name.as_str());
        self.facts.current_address.clone().filter(|_| is_boss)
    }

    pub(super) fn demote_times(&self) -> &Rc<RefCell<DemoteTimes>> {
        &self.demote_times
    }

    /// Returns the epoch under which this node is boss now: its promote hooks have succeeded,
    /// nothing has ended it, and the permit is valid.
    pub(super) fn acting(&self, now: Moment) -> Option<Epoch> {
        self.promoted.filter(|epoch| self.machine.borrow().may_act(now, *epoch))
    }

    /// Starts `next`, or cancels what is running and starts it afterwards.
    fn start(&mut self, next: Next) {
        match &self.running {
            Running::Nothing => self.start_now(next),
            Running::Promote { cancel, .. }
            | Running::Notify { cancel }
            | Running::Members { cancel, .. }
            | Running::Message { cancel } => {
                cancel.send_replace(true);
                self.next = Some(next);
            }
            Running::Demote { .. } => self.next = Some(next),
        }
    }

    fn start_now(&mut self, next: Next) {
        match next {
            Next::Promote(epoch) => self.start_promote(epoch),
            Next::Demote(epoch, limit) => self.start_demote(epoch, limit),
            Next::Stop => {
                let epoch = Epoch(self.facts.epoch.unwrap_or_default());
                let known = self.present_facts(None, reason_text(Reason::Leaving));
                let facts = self.facts_of(known, HookEvent::Stop, epoch, HookState::Stop);
                self.tell_hooks(HookEvent::Stop, &facts, None, || true, Outcome::Stopped);
            }
        }
    }

    /// Runs the `stop` hooks.
    pub(super) fn stop(&mut self) {
        self.follow = None;
        self.missed.forget_follow();
        self.members.stop();
        self.messages.stop();
        self.start(Next::Stop);
    }

    /// Handles the end of a task. Returns `None` if its outcome no longer matters.
    pub(super) fn finished(&mut self, outcome: Outcome) -> Option<Outcome> {
        if let Outcome::RoleTasks { left } = outcome {
            // They end beside the queue.
            self.see_role_tasks(left);
            return None;
        }
        let was = std::mem::replace(&mut self.running, Running::Nothing);
        match (was, &outcome) {
            (Running::Promote { epoch, .. }, Outcome::Promoted { success, .. }) => {
                self.promoted = success.then_some(epoch);
            }
            (Running::Notify { cancel }, Outcome::Notified | Outcome::Stopped) => {
                let end = self.missed.ended(*cancel.borrow());
                self.fault.ended(end);
                self.role.hooks_ended(end);
            }
            (Running::Members { cancel, call }, Outcome::Notified) => {
                self.members.ended(call, self.missed.ended(*cancel.borrow()));
            }
            // A message is not repeated.
            (Running::Message { .. }, Outcome::Notified) => self.missed.is_refused.set(false),
            (Running::Demote { epoch, began_urgent, limit }, Outcome::Demoted { success }) => {
                self.failed_demotes = if *success { 0 } else { self.failed_demotes + 1 };
                if *success {
                    self.keepalived.borrow_mut().set_demoted();
                }
                let limit = *limit.borrow();
                if !success && !began_urgent && limit.urgent {
                    // The demote became urgent after a hook had failed, or after the last one. Each
                    // hook has to be called once under the urgent limit.
                    self.start_demote(epoch, limit);
                    return None;
                }
            }
            // An escalation runs beside the queue.
            (Running::Nothing, Outcome::Escalated { .. }) => {}
            (other, _) => {
                // Another transition started before this outcome was read, and only that one
                // counts.
                self.running = other;
                return matches!(outcome, Outcome::Escalated { .. }).then_some(outcome);
            }
        }
        if let Some(next) = self.next.take() {
            self.promoted = None;
            // The transition that is next takes care of what the ended one had started.
            self.start_now(next);
            return None;
        }
        let has_promoted = matches!(outcome, Outcome::Promoted { success: true, .. });
        if has_promoted && self.acting(crate::clock::now()).is_some() {
            self.set_role(Role::Boss);
        }
        self.start_follow();
        Some(outcome)
    }

    /// Returns the records to remove when nothing is active any more.
    pub(super) fn forgetting(&mut self) -> Forgetting {
        // Closes the files of large hooks, so that their disk can be unmounted.
        if self.started.is_some() {
            self.nothing_started();
        }
        self.failed_demotes = 0;
        self.keepalived.borrow_mut().set_at_rest();
        let forgetting = self.disks().forgetting();
        self.preparing.abandon(&forgetting);
        forgetting
    }

    /// Returns what an escalation unmounts with.
    pub(super) fn mounts(&self) -> &Mounts {
        &self.mounts
    }

    fn disks(&self) -> Disks {
        Disks::of(&self.config, self.kind, self.target.as_deref())
    }

    fn facts_for(&self, event: HookEvent, epoch: Epoch, state: HookState) -> HookContext {
        self.facts_of(self.facts.clone(), event, epoch, state)
    }

    fn facts_of(
        &self,
        known: HookFacts,
        event: HookEvent,
        epoch: Epoch,
        state: HookState,
    ) -> HookContext {
        let node = self.config.node.name.to_string();
        HookContext {
            cluster: self.config.cluster.name.clone(),
            transition: transition_id(&node, epoch.0, event.as_str()),
            node,
            state,
            epoch: (epoch.0 > 0).then_some(epoch.0),
            term: known.term,
            current: known.current,
            current_address: known.current_address,
            previous: known.previous.filter(|_| event == HookEvent::Promote),
            reason: known.reason,
            urgent: false,
            deadline_ms: self.config.hooks.timeout.as_millis(),
            priority: known.priority,
            role: self.role.present().map(|role| role.name.clone()),
            role_epoch: self.role.present().map(|role| role.epoch),
            message: None,
            sender: None,
            members: known.members,
            presence: None,
            dry_run: false,
            run_directory: self.config.node.run_directory.display().to_string(),
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests;
