//! The `message` hooks: an operator has sent a message to all members. Each message is told once,
//! in order. The hooks have the lowest priority: they wait for every other event, and any other
//! event ends them. Such a call is not repeated. Their outcome decides nothing.

use std::collections::VecDeque;

use control::message::Message;
use election::{Epoch, Moment};
use tracing::info;

use super::members_hooks::Failing;
use super::{Running, Transitions};
use crate::hooks::plan::HookEvent;

/// The number of messages that can wait for their hooks.
pub(super) const WAITING: usize = 32;

/// What the `message` hooks have to be told.
#[derive(Default)]
pub(super) struct MessageHooks {
    waiting: VecDeque<Message>,
    failing: Failing,
}

impl MessageHooks {
    /// Drops what is waiting, because the daemon stops.
    pub(super) fn stop(&mut self) {
        self.waiting.clear();
    }
}

impl Transitions {
    /// Stores a message until its turn comes. If too many wait, the oldest is dropped.
    pub(crate) fn hear(&mut self, message: Message) {
        let waiting = &mut self.messages.waiting;
        if waiting.len() >= WAITING
            && let Some(Message { from, text, .. }) = waiting.pop_front()
        {
            info!("the hooks are not told this message of {from}, because too many wait: {text}");
        }
        waiting.push_back(message);
    }

    /// Calls the `message` hooks for the next message if nothing else runs or waits, and this node
    /// is either boss or has nothing active. Ends running ones if another event waits.
    pub(crate) fn start_messages(&mut self, now: Moment) {
        let is_running = matches!(self.running, Running::Message { .. });
        if !is_running && self.messages.waiting.is_empty() {
            return;
        }
        let others_wait = self.follow.is_some()
            || self.reassert.is_some()
            || self.members.is_waiting()
            || self.fault.is_waiting()
            || self.role.is_waiting();
        if let Running::Message { cancel } = &self.running
            && others_wait
        {
            cancel.send_replace(true);
        }
        let is_free = matches!(self.running, Running::Nothing) && !others_wait;
        let acting = self.acting(now);
        let is_settled = acting.is_some() || self.machine.borrow().is_idle();
        if !is_free || !is_settled {
            return;
        }
        let Some(Message { from, text, .. }) = self.messages.waiting.pop_front() else { return };
        let epoch = acting.unwrap_or(Epoch(self.facts.epoch.unwrap_or_default()));
        let reason = format!("a message from {from}");
        let known = self.present_facts(acting, reason);
        let state = self.state_now(acting);
        let mut facts = self.facts_of(known, HookEvent::Message, epoch, state);
        (facts.message, facts.sender) = (Some(text), Some(from));
        let failing = self.messages.failing.clone();
        let cancel = self.inform(HookEvent::Message, facts, acting, failing);
        self.running = Running::Message { cancel };
    }
}
