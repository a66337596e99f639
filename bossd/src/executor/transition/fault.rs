//! The `fault` and `recover` hooks: a check of this server fails, or none fails any more. They only
//! inform. A promote, a demote and a stop end them, and then they are called again later. Repeated
//! changes lead to one call with the latest state.

use election::{Epoch, Moment, Span};

use super::knowledge::Knowledge;
use super::missed::CallEnd;
use super::{Outcome, Running, Transitions};
use crate::clock;
use crate::executor::health::{Illness, ServerHealth};
use crate::hooks::plan::{HookEvent, HookState};

/// A boss that is ill normally hands over at once, and its hooks are told after the demote. One that is
/// still boss after this time remains boss.
const HANDOVER: Span = Span::from_secs(2);
/// At most one call in this time, so that a check that fails now and then does not keep the hooks busy.
const BETWEEN_CALLS: Span = Span::from_secs(1);

/// What the hooks know about the health of this server, and what they have to be told.
#[derive(Debug, Default)]
pub(super) struct FaultHooks {
    known: Knowledge<Illness>,
    /// They have heard of a fault while this node was boss.
    is_ill_boss: bool,
    /// What the running hooks are told.
    told: Option<Illness>,
    present: Illness,
    /// When it became so.
    since: Moment,
    /// The earliest time for the next call.
    after: Moment,
}

impl FaultHooks {
    /// Returns whether the hooks do not know the present health yet.
    pub(super) fn is_waiting(&self) -> bool {
        !self.known.is(&self.present)
    }

    /// Handles a demote. Hooks that have heard of a fault with the state MASTER have kept the job.
    pub(super) fn demotes(&mut self) {
        if std::mem::take(&mut self.is_ill_boss) {
            self.known.doubt();
        }
    }

    /// Handles the end of hooks that only inform.
    pub(super) fn ended(&mut self, end: CallEnd) {
        if let Some(told) = self.told.take() {
            self.known.ended(told, end);
        }
    }

    pub(super) fn repeat_missed(&mut self) {
        self.known.repeat_missed();
    }
}

impl Transitions {
    /// Calls the hooks if the health has changed, nothing else runs or waits, and this node has nothing
    /// active or remains boss.
    pub(in crate::executor) fn start_fault(&mut self, now: Moment, health: &ServerHealth) {
        let illness = health.illness();
        if illness != self.fault.present {
            (self.fault.present, self.fault.since) = (illness, now);
        }
        let is_free = matches!(self.running, Running::Nothing)
            && self.follow.is_none()
            && self.reassert.is_none()
            && self.fault.after.over_when_either(now);
        if self.fault.is_waiting() {
            self.interrupt_role();
        }
        if !self.fault.is_waiting() || !is_free {
            return;
        }
        let acting = self.acting(now);
        let remains = || self.fault.since.plus(HANDOVER).over_when_either(now);
        let is_settled = match acting {
            Some(_) => illness == Illness::None || remains(),
            None => self.machine.borrow().is_idle(),
        };
        if is_settled {
            (self.fault.told, self.fault.after) = (Some(illness), now.plus(BETWEEN_CALLS));
            let is_well = illness == Illness::None;
            self.fault.is_ill_boss = acting.is_some() && !is_well;
            let event = if is_well { HookEvent::Recover } else { HookEvent::Fault };
            self.tell_about_server(event, acting, health.reason());
        }
    }

    /// Calls the hooks with an event about this server, which is boss or has nothing active.
    pub(super) fn tell_about_server(
        &mut self,
        event: HookEvent,
        acting: Option<Epoch>,
        reason: String,
    ) {
        let state = if acting.is_some() { HookState::Master } else { self.state_at_rest() };
        let epoch = acting.unwrap_or(Epoch(self.facts.epoch.unwrap_or_default()));
        let known = self.present_facts(acting, reason);
        let facts = self.facts_of(known, event, epoch, state);
        let started = self.started.as_ref().map(|log| log.borrow().started().to_vec());
        let started = started.filter(|_| acting.is_some());
        let machine = self.machine.clone();
        let may_run = move || {
            let machine = machine.borrow();
            match acting {
                Some(epoch) => machine.may_act(clock::now(), epoch),
                None => machine.is_idle(),
            }
        };
        self.tell_hooks(event, &facts, started.as_deref(), may_run, Outcome::Notified);
    }

    /// Returns the state of this node while it is not boss.
    pub(super) fn state_at_rest(&self) -> HookState {
        match self.fault.present {
            Illness::Fault => HookState::Fault,
            Illness::None | Illness::Weaker => HookState::Backup,
        }
    }
}
