//! Hooks that only inform: `follow`, `stop`, and `reassert`, which the boss's own hooks get while
//! the permit lasts. Their outcome decides nothing. If several wait, only the newest runs.

use election::{Epoch, Moment, Span};
use tokio::sync::watch;
use tracing::error;

use super::disks::does_not_answer;
use super::sequence::{run_notify, run_notify_before};
use super::{Outcome, PATIENCE, Running, Transitions};
use crate::clock;
use crate::executor::blocking::run_within;
use crate::executor::worker::messages::Role;
use crate::hooks::directory::Hook;
use crate::hooks::plan::{HookContext, HookEvent, HookState, plan};
use crate::ipc::HookFacts;
use crate::journal;
use crate::local_task::spawn_local;

/// At most one `reassert` runs in this time, so that an unstable link does not keep the hooks busy.
pub(super) const BETWEEN_REASSERTS: Span = Span::from_secs(5);

impl Transitions {
    /// Another node is boss: calls the `follow` hooks when it is their turn.
    pub(crate) fn follow(&mut self, facts: HookFacts) {
        self.followed.clone_from(&facts.current);
        self.follow = Some(facts);
        self.missed.forget_follow();
        self.interrupt_members();
        self.interrupt_role();
        self.start_follow();
    }

    /// This node is still boss: calls the `reassert` hooks when it is their turn. If several wait,
    /// only the newest runs.
    pub(crate) fn reassert(&mut self, epoch: Epoch, facts: HookFacts) {
        self.reassert = Some((epoch, facts));
        self.interrupt_members();
        self.interrupt_role();
    }

    /// Something that the hooks had set up is gone: calls the `reassert` hooks when it is their
    /// turn.
    pub(crate) fn reassert_for(&mut self, reason: String) {
        if let Some(epoch) = self.promoted {
            self.reassert(epoch, self.present_facts(Some(epoch), reason));
        }
    }

    /// Starts a waiting `reassert`, if this node is still boss, all its hooks have been promoted,
    /// and the last `reassert` is long enough ago.
    pub(crate) fn start_reassert(&mut self, now: Moment) {
        let free = matches!(self.running, Running::Nothing);
        if !free || !self.reassert_after.over_when_either(now) {
            return;
        }
        let Some((epoch, known)) = self.reassert.take() else { return };
        if self.promoted != Some(epoch) || !self.machine.borrow().may_act(now, epoch) {
            // The reign that it was meant for is over.
            return;
        }
        self.reassert_after = now.plus(BETWEEN_REASSERTS);
        let facts = self.facts_of(known, HookEvent::Reassert, epoch, HookState::Master);
        let started = self.started.as_ref().map(|log| log.borrow().started().to_vec());
        let machine = self.machine.clone();
        let may_run = move || machine.borrow().may_act(clock::now(), epoch);
        self.tell_hooks(
            HookEvent::Reassert,
            &facts,
            started.as_deref(),
            may_run,
            Outcome::Notified,
        );
    }

    /// Starts a waiting `follow` once nothing of this node is active.
    pub(crate) fn start_follow(&mut self) {
        let free = matches!(self.running, Running::Nothing) && self.machine.borrow().is_idle();
        if let Some(facts) = self.follow.take_if(|_| free) {
            let epoch = Epoch(facts.epoch.unwrap_or_default());
            self.missed.following = Some(facts.clone());
            self.facts = facts;
            self.set_role(Role::Follower);
            let facts = self.facts_for(HookEvent::Follow, epoch, self.state_at_rest());
            self.tell_hooks(HookEvent::Follow, &facts, None, || true, Outcome::Notified);
        }
    }

    /// Runs hooks as a best effort: the runner logs an error, and nothing depends on it.
    pub(super) fn tell_hooks(
        &mut self,
        event: HookEvent,
        facts: &HookContext,
        started: Option<&[Hook]>,
        may_run: impl Fn() -> bool + 'static,
        then: Outcome,
    ) {
        let (runner, outcomes) = (self.runner.clone(), self.outcomes.clone());
        let (config, survivors) = (self.config.clone(), self.survivors.clone());
        let (disks, keepalived, facts) = (self.disks(), self.keepalived.clone(), facts.clone());
        let is_known = self.started.is_some();
        let is_refused = self.missed.is_refused.clone();
        let readers = (event == HookEvent::Stop).then(|| self.readers_to_end());
        let started = started.map(<[Hook]>::to_vec);
        let (cancel, mut cancelled) = watch::channel(false);
        self.running = Running::Notify { cancel };
        spawn_local(async move {
            let found = tokio::select! {
                biased;
                // A transition that is due now does not wait for a disk.
                _ = cancelled.wait_for(|cancelled| *cancelled) => Ok((Vec::new(), true)),
                found = run_within(PATIENCE, move || disks.to_inform(is_known)) => {
                    found.unwrap_or_else(|| Err(does_not_answer(&config.hooks.directory)))
                }
            };
            let found = match found {
                // The promoted hooks need no list of the directory, and each is checked at its call.
                Err(_) if event == HookEvent::Reassert && started.is_some() => {
                    Ok((Vec::new(), false))
                }
                found => found,
            };
            let (mut is_change, was_cancelled) = (false, cancelled.clone());
            let calls = match found {
                Ok((hooks, has_scripts)) => {
                    let scripts = match event {
                        _ if !has_scripts => Vec::new(),
                        // A boss is the master whatever its health is.
                        HookEvent::Fault | HookEvent::Recover
                            if facts.state == HookState::Master =>
                        {
                            Vec::new()
                        }
                        HookEvent::Follow
                        | HookEvent::Fault
                        | HookEvent::Recover
                        | HookEvent::Stop => {
                            let calls = keepalived.borrow_mut().change(
                                &config,
                                facts.state,
                                facts.priority,
                            );
                            is_change = !calls.is_empty();
                            calls
                        }
                        HookEvent::Reassert => {
                            keepalived.borrow().calls_to_reassert(&config, facts.priority)
                        }
                        HookEvent::Promote
                        | HookEvent::Demote
                        | HookEvent::Members
                        | HookEvent::Role
                        | HookEvent::Message => Vec::new(),
                    };
                    plan(event, &hooks, &facts, started.as_deref(), &scripts)
                }
                Err(problem) => {
                    error!(
                        boss_transition = facts.transition,
                        message_id = journal::HOOKS_REFUSED,
                        "{problem}: {} hooks do not run",
                        event.as_str()
                    );
                    is_refused.set(true);
                    Vec::new()
                }
            };
            let timeout = config.hooks.timeout;
            let is_about_server =
                matches!(event, HookEvent::Fault | HookEvent::Recover | HookEvent::Role);
            let steps = if is_about_server {
                // The process of the boss's next demote hook is started ahead, as after a promote.
                let started = started.unwrap_or_default();
                let demote = plan(HookEvent::Demote, &[], &facts, Some(&started), &[]);
                let next = demote.first();
                run_notify_before(&runner, &calls, next, timeout, may_run, cancelled).await
            } else {
                run_notify(&runner, &calls, timeout, may_run, cancelled).await
            };
            survivors.add_of(&steps);
            if is_change && *was_cancelled.borrow() {
                keepalived.borrow_mut().cancelled();
            }
            if let Some(readers) = readers {
                readers.end().await;
            }
            let _ = outcomes.send(then);
        });
    }
}
