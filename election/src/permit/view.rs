//! What the shell asks the executor's state machine: whether an effect may start (X1), when to wake
//! up, and what the machine is doing.

use super::Executor;
use super::work::Work;
use crate::executor_messages::Permit;
use crate::id::Epoch;
use crate::moment::Moment;
use crate::mutant::Mutant;

impl Executor {
    /// X1: returns whether an effect of `epoch` may start now. Called before each effect.
    pub fn may_act(&self, now: Moment, epoch: Epoch) -> bool {
        if self.sabotage.is(Mutant::X1IgnoresExpiry) {
            return matches!(self.work, Work::Promoting | Work::Acting);
        }
        matches!(self.work, Work::Promoting | Work::Acting)
            && self.permit.is_some_and(|p| p.epoch == epoch && !p.until.over_when_either(now))
    }

    /// Returns when [`Self::handle_timeout`] has something to do.
    pub fn wake(&self) -> Option<Moment> {
        let permit = self.permit?;
        match self.work {
            Work::Promoting | Work::Acting => Some(permit.until),
            Work::Demoting { limit } => Some(limit.earliest(permit.until)),
            Work::Fencing(deadlines) | Work::Escalating(deadlines) => {
                (!deadlines.overrun).then_some(deadlines.limit)
            }
            Work::Stuck(retry) => retry.next,
            Work::Idle => None,
        }
    }

    /// Returns the permit if it is over and was neither extended nor revoked. Call it before
    /// [`Self::handle_timeout`], which ends the permit.
    pub fn runs_out(&self, now: Moment) -> Option<Permit> {
        let has_it = matches!(self.work, Work::Promoting | Work::Acting | Work::Demoting { .. });
        self.permit.filter(|permit| has_it && permit.until.over_when_either(now))
    }

    /// Returns whether no effect is active and no hook runs.
    pub fn is_idle(&self) -> bool {
        self.work == Work::Idle
    }

    /// Returns whether a demote has failed and is being retried.
    pub fn is_stuck(&self) -> bool {
        matches!(self.work, Work::Stuck(_))
    }

    /// Returns whether a retry with the time of a planned demote has failed too (X7).
    pub fn has_retried(&self) -> bool {
        matches!(self.work, Work::Stuck(retry) if retry.failed > 0)
    }

    /// Returns the epoch whose demote has failed and is being retried.
    pub fn stuck_epoch(&self) -> Option<Epoch> {
        self.permit.filter(|_| self.is_stuck()).map(|permit| permit.epoch)
    }

    /// Returns the permit while effects may be active.
    pub fn permit(&self) -> Option<Permit> {
        self.permit
    }

    /// Returns the deadline of an urgent demote, with its escalation.
    pub fn emergency_end(&self) -> Option<Moment> {
        match self.work {
            Work::Fencing(deadlines) | Work::Escalating(deadlines) => Some(deadlines.end),
            Work::Idle
            | Work::Promoting
            | Work::Acting
            | Work::Demoting { .. }
            | Work::Stuck(_) => None,
        }
    }

    /// The highest epoch of a permit or revoke that was read.
    pub fn last_epoch(&self) -> Epoch {
        self.last
    }

    /// Returns the end of D during an urgent demote. No effect may be active after it.
    #[cfg(feature = "model")]
    pub fn fence_limit(&self) -> Option<Moment> {
        match self.work {
            Work::Fencing(deadlines) | Work::Escalating(deadlines) => Some(deadlines.limit),
            Work::Idle
            | Work::Promoting
            | Work::Acting
            | Work::Demoting { .. }
            | Work::Stuck(_) => None,
        }
    }
}
