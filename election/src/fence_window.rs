//! W2: whether the predecessor's fence window is closed.

use crate::cluster_state::Claim;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::timing::Timing;

/// The predecessor's fence window.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FenceWindow {
    /// For this reason.
    Closed(&'static str),
    /// For this much longer.
    Open(Span),
}

impl Node {
    /// W2: returns whether the predecessor's fence window is closed, with the reason or the
    /// remaining time.
    pub(crate) fn fence_window(&self, now: Moment) -> FenceWindow {
        if self.sabotage.is(Mutant::W2SkipsFenceWait) || self.sabotage.is(Mutant::W2ClaimsEarly) {
            return FenceWindow::Closed("mutant");
        }
        let Mode::Leader(leader) = &self.standing else {
            return FenceWindow::Open(Span::ZERO);
        };
        let timing = &self.hard.state.timing;
        let (wait, how) = match &self.hard.state.claim {
            Claim::None => return FenceWindow::Closed("no node had effects"),
            Claim::Held(held) if self.is_mine(held) => {
                return FenceWindow::Closed("the claim is its own");
            }
            Claim::Held(held) if self.is_confirmed_off(held) => {
                return FenceWindow::Closed("predecessor confirmed to be off");
            }
            Claim::Held(held) if self.has_released(held) => {
                return FenceWindow::Closed("predecessor released");
            }
            Claim::Held(held) => {
                let ignores = self.sabotage.is(Mutant::W2KeepsSmallRho);
                let timing = if ignores { &Timing { rho_ppm: 0, ..*timing } } else { timing };
                (held.fence_wait(timing), "predecessor's fence window waited out")
            }
            Claim::Unknown if self.hard.state.founding.is_some() => {
                (timing.fence_wait(), "cluster founded anew, own fence window waited out")
            }
            Claim::Unknown => (timing.fence_wait(), "first start, own fence window waited out"),
        };
        let wait = if self.sabotage.is(Mutant::W2WaitsTooShort) { wait.part(2) } else { wait };
        let end = leader.elected_at.plus(wait);
        if end.over_when_both(now) {
            return FenceWindow::Closed(how);
        }
        let left = end.left_until_both(now);
        match leader.fence_window_end {
            Some(end) if end.over_when_both(now) => {
                FenceWindow::Closed("waited out, in part before the handover")
            }
            Some(end) => FenceWindow::Open(left.min(end.left_until_both(now))),
            None => FenceWindow::Open(left),
        }
    }

    /// Returns the rest of the fence window, for a successor.
    pub(crate) fn fence_window_left(&self, now: Moment) -> Span {
        match self.fence_window(now) {
            FenceWindow::Closed(_) => Span::ZERO,
            FenceWindow::Open(left) => left,
        }
    }
}
