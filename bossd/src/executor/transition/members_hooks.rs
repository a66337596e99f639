//! The `members` hooks: the list of members, or the presence of one of them, has changed. They wait
//! for every other event except a message, and any of these events ends them. Then they are called
//! again later. Their outcome decides nothing.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use election::{Epoch, Moment, Span};
use tokio::sync::watch;
use tracing::debug;

use super::disks::does_not_answer;
use super::knowledge::Knowledge;
use super::missed::CallEnd;
use super::outcome::{Cut, HookOutcome, Step};
use super::sequence::{run_notify_before, tell_failure};
use super::{Outcome, PATIENCE, Running, Transitions};
use crate::clock;
use crate::executor::blocking::run_within;
use crate::hooks::plan::{Call, HookContext, HookEvent, HookState, plan};
use crate::ipc::members::changes;
use crate::ipc::{HookFacts, ListedMember};
use crate::local_task::spawn_local;

/// At most one call in this time, so that an unstable link does not keep the hooks busy.
pub(super) const BETWEEN_CALLS: Span = Span::from_secs(1);

/// What the `members` hooks know and what they have to be told.
#[derive(Default)]
pub(super) struct MembersHooks {
    /// It begins with the first list.
    known: Option<Knowledge<Vec<ListedMember>>>,
    /// The newest list, until its turn comes.
    waiting: Option<MembersCall>,
    /// The same, also after its turn.
    newest: Option<MembersCall>,
    /// The earliest time for the next call.
    after: Moment,
    failing: Failing,
}

/// Hooks whose last call has failed. Only the first failure in a row is logged, because hooks of
/// earlier releases may not know the event.
pub(super) type Failing = Rc<RefCell<BTreeSet<String>>>;

#[derive(Clone)]
pub(super) struct MembersCall {
    facts: HookFacts,
    members: Vec<ListedMember>,
}

impl MembersHooks {
    /// Handles the end of a call.
    pub(super) fn ended(&mut self, call: MembersCall, end: CallEnd) {
        if let Some(known) = &mut self.known {
            known.ended(without_boss(&call.members), end);
        }
        if end == CallEnd::Cancelled {
            self.waiting.get_or_insert(call);
        }
    }

    pub(super) fn repeat_missed(&mut self) {
        if self.known.as_mut().is_some_and(Knowledge::repeat_missed) {
            self.waiting.clone_from(&self.newest);
        }
    }

    /// Returns whether the hooks still have to be told of a change.
    pub(super) fn is_waiting(&self) -> bool {
        self.waiting.as_ref().is_some_and(|call| !self.news(&call.members).is_empty())
    }

    /// Returns what is new in this list for any of the hooks.
    fn news(&self, members: &[ListedMember]) -> Vec<String> {
        let Some(known) = &self.known else { return Vec::new() };
        known.news(|earlier| changes(earlier, members))
    }

    /// Drops what is waiting, because the daemon stops.
    pub(super) fn stop(&mut self) {
        self.waiting = None;
    }
}

impl Transitions {
    /// Stores the newest list. The first one is what the hooks know.
    pub(crate) fn set_members(&mut self, facts: HookFacts, members: Vec<ListedMember>) {
        self.update_members(&facts);
        if self.members.known.is_none() {
            self.members.known = Some(Knowledge::of(without_boss(&members)));
        } else {
            self.members.newest = Some(MembersCall { facts, members });
            self.members.waiting.clone_from(&self.members.newest);
        }
    }

    /// Ends running `members` hooks, because another event is due.
    pub(super) fn interrupt_members(&self) {
        if let Running::Members { cancel, .. } = &self.running {
            cancel.send_replace(true);
        }
    }

    /// Calls the `members` hooks if the list has changed, nothing else runs or waits, and this node
    /// is either boss or has nothing active.
    pub(crate) fn start_members(&mut self, now: Moment) {
        let is_free = matches!(self.running, Running::Nothing)
            && self.follow.is_none()
            && self.reassert.is_none()
            && self.members.after.over_when_either(now);
        let acting = self.acting(now);
        let is_settled = acting.is_some() || self.machine.borrow().is_idle();
        if !is_free || !is_settled {
            return;
        }
        // The list with the next boss is on its way.
        if self.members.waiting.as_ref().is_some_and(|call| self.is_outdated(&call.facts)) {
            return;
        }
        let Some(call) = self.members.waiting.take() else { return };
        let news = self.members.news(&call.members);
        if news.is_empty() {
            return;
        }
        self.members.after = now.plus(BETWEEN_CALLS);
        self.call_members(call, news.join("; "), acting);
    }

    fn call_members(&mut self, call: MembersCall, reason: String, acting: Option<Epoch>) {
        let (mut known, mut members) =
            (HookFacts { reason, ..call.facts.clone() }, call.members.clone());
        if acting.is_none() {
            // The list may have waited for the demote.
            known = self.not_as_boss(known);
            for member in &mut members {
                member.is_boss &= member.name != self.config.node.name.as_str();
            }
        }
        let epoch = acting.unwrap_or(Epoch(call.facts.epoch.unwrap_or_default()));
        let state = self.state_now(acting);
        let mut facts = self.facts_of(known, HookEvent::Members, epoch, state);
        let states = members.iter().map(|member| (member.name.clone(), member.state()));
        facts.presence = Some(states.collect());
        let failing = self.members.failing.clone();
        let cancel = self.inform(HookEvent::Members, facts, acting, failing);
        self.running = Running::Members { cancel, call };
    }

    /// Returns the state of this node, which is boss if it is `acting`.
    pub(super) fn state_now(&self, acting: Option<Epoch>) -> HookState {
        if acting.is_some() { HookState::Master } else { self.state_at_rest() }
    }

    /// Calls all hooks for an event that only informs, while this node is boss in the epoch
    /// `acting`, or while nothing is active. Returns what ends the call.
    pub(super) fn inform(
        &self,
        event: HookEvent,
        facts: HookContext,
        acting: Option<Epoch>,
        failing: Failing,
    ) -> watch::Sender<bool> {
        // The process of the boss's next demote hook is started ahead, as after a promote.
        let started = self.started.as_ref().map(|log| log.borrow().started().to_vec());
        let started = started.filter(|_| acting.is_some()).unwrap_or_default();
        let demote = plan(HookEvent::Demote, &[], &facts, Some(&started), &[]);

        let (runner, outcomes, machine) =
            (self.runner.clone(), self.outcomes.clone(), self.machine.clone());
        let (config, survivors, disks) =
            (self.config.clone(), self.survivors.clone(), self.disks());
        let is_refused = self.missed.is_refused.clone();
        let (cancel, mut cancelled) = watch::channel(false);
        spawn_local(async move {
            let found = tokio::select! {
                biased;
                // A transition that is due now does not wait for a disk.
                _ = cancelled.wait_for(|cancelled| *cancelled) => Ok(Vec::new()),
                found = run_within(PATIENCE, move || disks.trusted(true)) => {
                    found.unwrap_or_else(|| Err(does_not_answer(&config.hooks.directory)))
                }
            };
            let hooks = found.unwrap_or_else(|problem| {
                // The regular check of the hooks logs this as an error.
                debug!("{problem}: {} hooks do not run", event.as_str());
                is_refused.set(true);
                Vec::new()
            });
            let calls = plan(event, &hooks, &facts, None, &[]);
            let may_run = || {
                let machine = machine.borrow();
                match acting {
                    Some(epoch) => machine.may_act(clock::now(), epoch),
                    None => machine.is_idle(),
                }
            };
            let (timeout, next) = (config.hooks.timeout, demote.first());
            let steps = run_notify_before(&runner, &calls, next, timeout, may_run, cancelled).await;
            survivors.add_of(&steps);
            tell_first_failures(&calls, &steps, &mut failing.borrow_mut());
            let _ = outcomes.send(Outcome::Notified);
        });
        cancel
    }
}

/// Another boss is no change of the members.
fn without_boss(members: &[ListedMember]) -> Vec<ListedMember> {
    members.iter().map(|member| ListedMember { is_boss: false, ..member.clone() }).collect()
}

fn tell_first_failures(calls: &[Call], steps: &[Step], failing: &mut BTreeSet<String>) {
    for (call, step) in calls.iter().zip(steps) {
        match step.outcome {
            HookOutcome::Done => {
                failing.remove(&step.hook);
            }
            HookOutcome::Killed(Cut::Cancelled) => {}
            _ if failing.insert(step.hook.clone()) => tell_failure(call, step),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use control::model::Presence::{Connected, Left};

    use super::*;

    #[test]
    fn an_interrupted_change_is_taken_back_also_if_the_boss_changes_meanwhile() {
        let list = |presence, is_boss| {
            let (name, entry) = ("beta".to_owned(), "voter at 10.0.0.2:26770".to_owned());
            vec![ListedMember { name, entry, is_boss, presence }]
        };
        let facts: HookFacts =
            serde_json::from_str(r#"{"term":1,"reason":"","priority":1,"members":[]}"#)
                .expect("facts");
        let known = Some(Knowledge::of(list(Connected, false)));
        let mut hooks = MembersHooks { known, ..MembersHooks::default() };
        for members in [list(Left, false), list(Connected, true)] {
            hooks.ended(MembersCall { facts: facts.clone(), members }, CallEnd::Cancelled);
        }
        assert_eq!(hooks.news(&list(Connected, false)), ["beta is connected"]);
    }
}
