//! X5: how the executor's state machine starts. If a previous run may have left effects, it demotes
//! urgently first.

use std::collections::VecDeque;

use super::Executor;
use super::work::Work;
use crate::executor_messages::{Marker, Permit, fence_reserve};
use crate::id::Epoch;
use crate::moment::{Moment, Span};
#[cfg(feature = "mutants")]
use crate::mutant::Mutant;
use crate::mutant::Sabotage;

/// What a start knows about the part of D that is gone.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lateness {
    /// The time since the start of this process.
    pub waited: Span,
    /// The end of D, if the last run had begun its urgent demote.
    pub fence_end: Option<Moment>,
}

impl Executor {
    /// X5: starts from the marker and from the epoch of this node's claim in the state file. If
    /// effects may be active, the first order is an urgent demote.
    pub fn start(
        now: Moment,
        marker: Marker,
        own_claim: Option<Epoch>,
        fence: Span,
        escalation: Span,
        graceful: Span,
    ) -> Self {
        Self::start_late(now, Lateness::default(), marker, own_claim, fence, escalation, graceful)
    }

    /// Like [`Self::start`], but with less of D.
    pub fn start_late(
        now: Moment,
        Lateness { waited, fence_end }: Lateness,
        marker: Marker,
        own_claim: Option<Epoch>,
        fence: Span,
        escalation: Span,
        graceful: Span,
    ) -> Self {
        let claimed = own_claim.unwrap_or_default();
        let (last, fence, stands) = match marker {
            Marker::Acting { epoch, fence } => (epoch.max(claimed), fence, true),
            Marker::Unreadable => (claimed, fence, true),
            Marker::Missing => (claimed, fence, own_claim.is_some()),
            Marker::Idle { epoch } => (epoch.max(claimed), fence, claimed > epoch),
        };
        let mut executor = Self {
            permit: None,
            work: Work::Idle,
            last,
            channel: false,
            escalation,
            graceful,
            orders: VecDeque::new(),
            sabotage: Sabotage::default(),
        };
        if stands {
            // The time without a process that could demote: a third of D for the watchdog, then the
            // kill.
            let until = now.minus(fence.part(3).plus(fence_reserve(fence)).plus(waited));
            // If that end has just passed, D must not count anew: the hooks have had their time. One that is
            // long over belongs to a demote that has failed, or to the time before a suspend.
            let end = fence_end.filter(|end| !end.plus(fence).over_when_either(now));
            let end = end.map(|end| end.latest(now.plus(fence_reserve(fence))));
            let until = end.map_or(until, |end| until.earliest(end.minus(fence)));
            executor.permit = Some(Permit { epoch: last, until, fence });
            executor.fence(now);
        } else {
            executor.become_idle();
        }
        executor
    }

    /// Breaks one rule on purpose.
    #[cfg(feature = "mutants")]
    pub fn set_mutant(&mut self, mutant: Option<Mutant>) {
        self.sabotage = Sabotage::of(mutant);
        if self.sabotage.is(Mutant::X5IgnoresMarker) && matches!(self.work, Work::Fencing(_)) {
            self.orders.clear();
            self.become_idle();
        }
    }
}
