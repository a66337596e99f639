//! The executor's state machine (PROTOCOL.md 4, X1 to X7). The executor acts only under a permit, a
//! copy of the elector's lease that it enforces by its own clocks. The machine receives the
//! elector's orders, the results of hooks and the time, and returns orders for the shell. It does
//! nothing itself. It is created in `start`, and `view` holds what the shell asks it.
//!
//! ```text
//! Idle --permit--> Promoting --ok--> Acting --demote--> Demoting --ok--> Idle
//!                      |  failed        |  expiry, revoke,   | failed
//!                      +-----> Demoting <--- channel's end   +--> urgent --D is over--> Escalating
//!                                                                  ^   | failed              | failed
//!                                                                  +---+                     v
//!                                         Idle <--ok, or the operator's word-- Stuck, tries again (X7)
//! ```

#[cfg(feature = "model")]
mod model;
mod start;
mod view;
mod work;

use std::collections::VecDeque;

use crate::executor_messages::{ExecutorAlarm, ExecutorReport, Order, Permit, fence_reserve};
use crate::id::Epoch;
use crate::moment::{Moment, Span};
use crate::mutant::{Mutant, Sabotage};
pub use start::Lateness;
use work::{Deadlines, Retry, Work, pause_after};

/// The executor's state machine. The caller reads both clocks before each call, and calls
/// [`Self::may_act`] before each effect.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Executor {
    permit: Option<Permit>,
    work: Work,
    /// The highest epoch of a permit or revoke that was read.
    last: Epoch,
    channel: bool,
    /// The part of D that is reserved for the escalation.
    escalation: Span,
    /// `hooks.timeout`, the limit of a planned demote.
    graceful: Span,
    orders: VecDeque<Order>,
    sabotage: Sabotage,
}

impl Executor {
    /// Sets `hooks.timeout` and the part of D for the escalation. They apply to demotes that begin
    /// later.
    pub fn set_budgets(&mut self, escalation: Span, graceful: Span) {
        (self.escalation, self.graceful) = (escalation, graceful);
    }

    /// Returns the oldest order.
    pub fn next_order(&mut self) -> Option<Order> {
        self.orders.pop_front()
    }

    /// A new elector uses a new channel.
    pub fn handle_channel_opened(&mut self) {
        self.channel = true;
    }

    /// X2: the elector is gone. Its permit ends, and its epochs are spent.
    pub fn handle_channel_closed(&mut self, now: Moment) {
        self.channel = false;
        if self.sabotage.is(Mutant::X2OutlivesChannel) {
            self.report_idle();
            return;
        }
        match self.work {
            Work::Idle => self.report_idle(),
            Work::Promoting | Work::Acting | Work::Demoting { .. } => self.fence(now),
            Work::Fencing(_) | Work::Escalating(_) | Work::Stuck(_) => {}
        }
    }

    /// X1, X4: accepts a permit for a new epoch. Ignores one for an epoch at or below the last, and
    /// one that arrives while effects of an earlier epoch may be active.
    pub fn handle_permit(&mut self, now: Moment, permit: Permit) {
        if self.work != Work::Idle {
            return;
        }
        if permit.epoch <= self.last {
            // Otherwise the elector would wait for an answer for ever.
            self.say(ExecutorReport::Idle { epoch: self.last });
            return;
        }
        self.last = permit.epoch;
        if permit.until.over_when_either(now) {
            // The permit was over before it was read, so no effect of it becomes active.
            self.orders.push_back(Order::MarkIdle { epoch: permit.epoch });
            self.report_idle();
            return;
        }
        self.permit = Some(permit);
        self.work = Work::Promoting;
        if self.sabotage.is(Mutant::X5MarksLate) {
            self.orders.push_back(Order::Promote { epoch: permit.epoch });
            self.orders.push_back(Order::MarkActing(permit));
            return;
        }
        self.orders.push_back(Order::MarkActing(permit));
        self.orders.push_back(Order::Promote { epoch: permit.epoch });
    }

    /// X1: extends the permit for the same epoch, only forward, and never after its end.
    pub fn handle_extend(&mut self, now: Moment, epoch: Epoch, until: Moment) {
        self.handle_timeout(now);
        if !matches!(self.work, Work::Promoting | Work::Acting | Work::Demoting { .. }) {
            if self.sabotage.is(Mutant::X1RevivesPermit) && matches!(self.work, Work::Fencing(_)) {
                self.work = Work::Acting;
                self.orders.clear();
            }
            if !self.sabotage.is(Mutant::X1RevivesPermit) {
                return;
            }
        }
        if let Some(permit) = &mut self.permit
            && permit.epoch == epoch
        {
            permit.until = permit.until.latest(until);
        }
    }

    /// Begins a planned demote. The hooks have `hooks.timeout`, and the permit is still extended
    /// (X3).
    pub fn handle_demote(&mut self, now: Moment, epoch: Epoch) {
        self.handle_timeout(now);
        if !self.works_on(epoch) {
            self.record_revoke(epoch);
            return;
        }
        if matches!(self.work, Work::Promoting | Work::Acting) {
            let limit = now.plus(self.graceful);
            self.work = Work::Demoting { limit };
            self.orders.push_back(Order::Demote { epoch, limit, urgent: false });
        }
    }

    /// X2, X4: demotes this epoch urgently. An epoch that was never promoted is recorded as the
    /// last one.
    pub fn handle_revoke(&mut self, now: Moment, epoch: Epoch) {
        if !self.works_on(epoch) {
            self.record_revoke(epoch);
        } else if matches!(self.work, Work::Promoting | Work::Acting | Work::Demoting { .. }) {
            self.fence(now);
        }
    }

    /// The promote hooks have ended. A failed promote is demoted at once, with the time of a
    /// planned demote.
    pub fn handle_promoted(&mut self, now: Moment, success: bool) {
        self.handle_timeout(now);
        let (Work::Promoting, Some(permit)) = (self.work, self.permit) else {
            // A demote has begun meanwhile, and its result counts.
            return;
        };
        if success {
            self.work = Work::Acting;
            self.say(ExecutorReport::Promoted { epoch: permit.epoch });
        } else {
            let limit = now.plus(self.graceful);
            self.work = Work::Demoting { limit };
            self.say(ExecutorReport::PromoteFailed { epoch: permit.epoch });
            self.orders.push_back(Order::Demote { epoch: permit.epoch, limit, urgent: false });
        }
    }

    /// The demote hooks have ended. A failed planned demote is repeated as an urgent one. A failed
    /// urgent demote is retried while the hooks have time (X7), then the escalation follows.
    pub fn handle_demoted(&mut self, now: Moment, success: bool) {
        let Some(permit) = self.permit else { return };
        match self.work {
            Work::Demoting { .. } if success => self.finish_demote(),
            Work::Demoting { .. } => self.fence(now),
            Work::Fencing(_) if success => self.finish_demote(),
            Work::Fencing(deadlines) if !deadlines.hooks.over_when_either(now) => {
                let (epoch, limit) = (permit.epoch, deadlines.hooks);
                self.orders.push_back(Order::Demote { epoch, limit, urgent: true });
            }
            Work::Fencing(deadlines) => {
                self.orders.push_back(Order::Alarm(ExecutorAlarm::DemoteFailed(permit.epoch)));
                self.work = Work::Escalating(deadlines);
                self.orders
                    .push_back(Order::Escalate { epoch: permit.epoch, limit: deadlines.end });
            }
            Work::Stuck(Retry { next: None, by_hand, .. })
                if success || by_hand || self.sabotage.is(Mutant::X7NeedsNoOperator) =>
            {
                self.finish_demote();
            }
            Work::Stuck(retry) => {
                let failed = retry.failed.saturating_add(1);
                let next = Some(now.plus(pause_after(failed)));
                self.work = Work::Stuck(Retry { failed, next, by_hand: false });
            }
            Work::Idle | Work::Promoting | Work::Acting | Work::Escalating(_) => {}
        }
    }

    /// X7: begins the retries of a failed demote anew, without a pause. One that runs is the first.
    pub fn retry_anew(&mut self, now: Moment) {
        if let Work::Stuck(retry) = &mut self.work {
            (retry.failed, retry.next) = (0, retry.next.map(|_| now));
        }
    }

    /// X7: an operator declares that no effect of `epoch` is active. This counts only after the demote
    /// of that epoch has failed. The shell may read a declaration so late that another one has failed.
    pub fn handle_let_go_by_hand(&mut self, epoch: Epoch) {
        let any = self.sabotage.is(Mutant::X7TrustsAnyEpoch);
        if !any && self.permit.is_none_or(|permit| permit.epoch != epoch) {
            return;
        }
        match &mut self.work {
            Work::Stuck(Retry { next: Some(_), .. }) => self.finish_demote(),
            // The running hooks may still change something.
            Work::Stuck(retry) => retry.by_hand = true,
            Work::Fencing(_) if self.sabotage.is(Mutant::X7TrustsTooEarly) => self.finish_demote(),
            _ => {}
        }
    }

    /// The escalation has ended. Either no effect is active any more, or it failed too.
    pub fn handle_escalated(&mut self, now: Moment, success: bool) {
        let (Work::Escalating(_), Some(permit)) = (self.work, self.permit) else { return };
        if success {
            self.finish_demote();
        } else {
            let next = Some(now.plus(pause_after(0)));
            self.work = Work::Stuck(Retry { failed: 0, next, by_hand: false });
            self.orders.push_back(Order::Alarm(ExecutorAlarm::LettingGoFailed(permit.epoch)));
            self.say(ExecutorReport::Stuck { epoch: permit.epoch });
        }
    }

    /// Handles what is due: the end of a permit, of a planned demote's time, of D, or of the pause
    /// before a retry.
    pub fn handle_timeout(&mut self, now: Moment) {
        let Some(permit) = self.permit else { return };
        match &mut self.work {
            Work::Promoting | Work::Acting => {
                if self.sabotage.is(Mutant::X1IgnoresExpiry) {
                    return;
                }
                if self.sabotage.is(Mutant::LeaseNeedsBothClocks)
                    && !permit.until.over_when_both(now)
                {
                    return;
                }
                if permit.until.over_when_either(now) {
                    self.fence(now);
                }
            }
            Work::Demoting { limit } => {
                let late = limit.over_when_either(now);
                if late || permit.until.over_when_either(now) {
                    self.fence(now);
                }
            }
            Work::Fencing(deadlines) | Work::Escalating(deadlines) => {
                if !deadlines.overrun && deadlines.limit.over_when_either(now) {
                    deadlines.overrun = true;
                    let alarm = ExecutorAlarm::FenceOverrun(permit.epoch);
                    self.orders.push_back(Order::Alarm(alarm));
                }
            }
            Work::Stuck(_) if self.sabotage.is(Mutant::X7GivesUp) => {}
            Work::Stuck(retry) if retry.next.is_some_and(|next| next.over_when_either(now)) => {
                retry.next = None;
                // The retry is not urgent, because the next boss has already waited for D.
                let (epoch, limit) = (permit.epoch, now.plus(self.graceful));
                self.orders.push_back(Order::Demote { epoch, limit, urgent: false });
            }
            Work::Idle | Work::Stuck(_) => {}
        }
    }

    fn works_on(&self, epoch: Epoch) -> bool {
        self.work != Work::Idle && self.permit.is_some_and(|p| p.epoch == epoch)
    }

    /// X4: a revoke for an epoch that was never promoted makes it the last one.
    fn record_revoke(&mut self, epoch: Epoch) {
        if epoch > self.last {
            self.last = epoch;
            if self.work == Work::Idle {
                self.orders.push_back(Order::MarkIdle { epoch });
            }
        }
        if self.work == Work::Idle {
            self.say(ExecutorReport::Idle { epoch: self.last });
        }
    }

    /// X2: begins an urgent demote, which must end by min(until, noticed) + D.
    fn fence(&mut self, now: Moment) {
        let Some(permit) = self.permit else { return };
        let limit = permit.until.earliest(now).plus(permit.fence);
        // D counts anew if the end of the permit was noticed too late, for example after a suspend.
        // It does so too if there is no escalation, because hooks that are killed early would leave
        // their effects for ever. An alarm still reports the overrun.
        let counts_anew = self.escalation == Span::ZERO || limit.over_when_either(now);
        let end = if counts_anew { limit.latest(now.plus(permit.fence)) } else { limit };
        // If a part of D is gone, the hooks get a part of the rest, however short it is.
        let least = now.plus(end.left_until_either(now).part(4));
        let kept = self.escalation.plus(fence_reserve(permit.fence));
        let hooks = end.minus(kept).latest(least);
        self.work = Work::Fencing(Deadlines { limit, hooks, end, overrun: false });
        let order = Order::Demote { epoch: permit.epoch, limit: hooks, urgent: true };
        self.orders.push_back(order);
    }

    /// The last effect is gone. The marker is written before the report is sent (X5).
    fn finish_demote(&mut self) {
        // A timeout in the same turn may have requested another demote.
        self.orders.retain(|order| !matches!(order, Order::Demote { .. }));
        self.orders.push_back(Order::MarkIdle { epoch: self.last });
        self.report_idle();
    }

    fn report_idle(&mut self) {
        self.say(ExecutorReport::Idle { epoch: self.last });
        self.become_idle();
    }

    fn become_idle(&mut self) {
        self.permit = None;
        self.work = Work::Idle;
        self.orders.push_back(Order::Idle { last: self.last });
    }

    fn say(&mut self, report: ExecutorReport) {
        if self.channel {
            self.orders.push_back(Order::Say(report));
        }
    }
}

#[cfg(test)]
mod tests;
