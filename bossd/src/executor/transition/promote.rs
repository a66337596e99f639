//! Sets the virtual addresses and runs the promote hooks. What they have started is remembered for
//! the demote, also if one of them fails or the promote is cancelled.

use std::cell::RefCell;
use std::rc::Rc;

use election::Epoch;
use tokio::sync::watch;

use super::addresses::{NotBegun, Preparation};
use super::disks::PreparedHooks;
use super::linking::Linking;
use super::sequence::{PromoteResult, StepLog, run_promote};
use super::{Next, Outcome, Running, Transitions, lines};
use crate::clock;
use crate::executor::worker::messages::Role;
use crate::hooks::kept;
use crate::hooks::plan::{HookEvent, HookState, plan};
use crate::local_task::spawn_local;

impl Transitions {
    /// Runs the promote hooks of `epoch`. A running `follow` is ended first, and a waiting one is
    /// dropped if it names a former boss. A later one may be known if this order has waited for its record.
    pub(crate) fn promote(&mut self, epoch: Epoch) {
        self.follow.take_if(|facts| facts.epoch.is_none_or(|followed| followed <= epoch.0));
        self.missed.forget_follow();
        (self.promoted, self.reassert) = (None, None);
        self.nothing_started();
        self.set_role(Role::Neither);
        self.start(Next::Promote(epoch));
    }

    /// Returns whether a promote waits for the end of another hook.
    pub(crate) fn promote_waits(&self) -> bool {
        matches!(self.next, Some(Next::Promote(_)))
    }

    /// Records that no hook was started, for the demote of a promote that failed before its first
    /// hook.
    pub(crate) fn nothing_started(&mut self) {
        self.started = Some(Rc::default());
        self.linking = Rc::default();
    }

    pub(super) fn start_promote(&mut self, epoch: Epoch) {
        let facts = self.facts_for(HookEvent::Promote, epoch, HookState::Master);
        let transition = facts.transition.clone();
        let (cancel, mut cancelled) = watch::channel(false);
        let log = Rc::new(RefCell::new(StepLog::default()));
        self.started = Some(log.clone());
        self.running = Running::Promote { epoch, cancel };
        // A shadow has nothing to demote.
        let saver = (!self.config.node.shadow).then(|| self.saver.clone());
        let preparation = Preparation {
            // This comes after the records of all reloads until now.
            saved: self.records.ask(move || saver.map_or(Ok(()), |saver| saver.complete())),
            config: self.config.clone(),
            network: self.network.clone(),
            machine: self.machine.clone(),
            disks: self.disks(),
            preparing: self.preparing.clone(),
        };
        if let Some(target) = &self.target {
            target.begins();
        }
        let (runner, machine) = (self.runner.clone(), self.machine.clone());
        let (config, outcomes) = (self.config.clone(), self.outcomes.clone());
        let (survivors, keepalived) = (self.survivors.clone(), self.keepalived.clone());
        let linking = self.linking.clone();
        spawn_local(async move {
            let begun = clock::now();
            let prepared = tokio::select! {
                biased;
                // Asked first each time, so that a promote that was cancelled sets no address.
                _ = cancelled.wait_for(|cancelled| *cancelled) => {
                    Err(NotBegun::Cancelled)
                }
                prepared = preparation.carry_out(epoch) => prepared,
            };
            let PreparedHooks { hooks, scripts } = match prepared {
                Ok(prepared) => prepared,
                Err(not_begun) => {
                    let over = |result| {
                        lines::promoted(&transition, &result, begun);
                        None
                    };
                    let why_not = match not_begun {
                        NotBegun::Problem(problem) => {
                            lines::not_promoting(&transition, &problem);
                            Some(problem)
                        }
                        NotBegun::Cancelled => over(PromoteResult::Cancelled(None)),
                        NotBegun::PermitOver => over(PromoteResult::PermitOver),
                    };
                    let _ = outcomes.send(Outcome::Promoted { success: false, why_not });
                    return;
                }
            };
            let copied = [hooks.as_slice(), &scripts].concat();
            keepalived.borrow_mut().keep(scripts);
            let scripts =
                keepalived.borrow_mut().change(&config, HookState::Master, facts.priority);
            let calls = plan(HookEvent::Promote, &hooks, &facts, None, &scripts);
            lines::promoting(&transition, epoch, calls.len());
            let mut steps = StepLog::default();
            let may_act = || machine.borrow().may_act(clock::now(), epoch);
            let timeout = config.hooks.timeout;
            let outcome =
                run_promote(&runner, &calls, timeout, may_act, cancelled, &mut steps).await;
            survivors.add_of(steps.steps());
            *log.borrow_mut() = steps;
            *linking.borrow_mut() = Linking::after_promote(clock::now(), &copied);
            lines::promoted(&transition, &outcome.result, begun);
            let success = outcome.result == PromoteResult::Ok;
            let why_not = match outcome.result {
                PromoteResult::Failed(step) => Some(step.to_string()),
                _ => None,
            };
            let _ = outcomes.send(Outcome::Promoted { success, why_not });
            // Nothing waits for this, because it waits for the disk of the hooks.
            tokio::task::spawn_blocking(move || kept::show_neighbours(&copied));
        });
    }
}
