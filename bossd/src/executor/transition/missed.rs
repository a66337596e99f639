//! Calls that only inform, and for which no hook could be called: a file in the directory was refused, or
//! its disk did not answer. Nothing waits for them. They are made when the hooks are in order again, with
//! what holds then. Otherwise the hooks would stay with a former boss, role or health.

use std::cell::Cell;
use std::rc::Rc;

use election::{Moment, Span};

use super::Transitions;
use crate::clock;
use crate::ipc::HookFacts;

/// The shortest time before a call is repeated. By then the regular check of the hooks has found the
/// problem too, if it still exists.
pub(super) const BEFORE_REPEAT: Span = Span::from_secs(3);

/// How a call of hooks that only inform has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallEnd {
    Made,
    /// Another event has ended it.
    Cancelled,
    Missed,
}

#[derive(Default)]
pub(super) struct MissedCalls {
    /// The task of the running call sets this if it finds no hooks that it may call.
    pub(super) is_refused: Rc<Cell<bool>>,
    /// When the calls may be repeated, if any was missed.
    after: Option<Moment>,
    /// The `follow` that runs.
    pub(super) following: Option<HookFacts>,
    /// The last `follow`, if it was missed.
    follow: Option<HookFacts>,
}

impl MissedCalls {
    /// Handles the end of a call.
    pub(super) fn ended(&mut self, was_cancelled: bool) -> CallEnd {
        let following = self.following.take();
        match (was_cancelled, self.is_refused.take()) {
            (true, _) => CallEnd::Cancelled,
            (false, false) => CallEnd::Made,
            (false, true) => {
                self.after = Some(clock::now().plus(BEFORE_REPEAT));
                self.follow = following.or(self.follow.take());
                CallEnd::Missed
            }
        }
    }

    /// Returns the facts of a `follow` that may be repeated.
    pub(super) fn facts(&mut self) -> impl Iterator<Item = &mut HookFacts> {
        self.following.iter_mut().chain(&mut self.follow)
    }

    /// The last `follow` is out of date.
    pub(super) fn forget_follow(&mut self) {
        (self.following, self.follow) = (None, None);
    }
}

impl Transitions {
    /// Lets the calls that were missed wait for their turn again. Call this while the hooks are in order.
    pub(in crate::executor) fn repeat_missed(&mut self, now: Moment) {
        if self.missed.after.take_if(|after| after.over_when_either(now)).is_none() {
            return;
        }
        self.fault.repeat_missed();
        self.role.repeat_missed();
        self.members.repeat_missed();
        if let Some(facts) = self.missed.follow.take_if(|facts| facts.current == self.followed) {
            self.follow(facts);
        } else if self.missed.follow.is_some() {
            // That boss is lost, and may come back.
            self.missed.after = Some(now.plus(BEFORE_REPEAT));
        }
    }
}
