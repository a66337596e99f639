//! Detects an elector that hangs, by the messages that it sends. Such an elector holds no permit
//! for long (X2). But until another one replaces it, this node cannot announce that it is released,
//! and the next boss waits for the whole fence window.

use election::{Moment, Permit, Span};

use crate::ipc::BETWEEN_ALIVE;

/// An elector sends a message at least once a second. After this long without one it hangs.
pub(super) const SILENCE: Span = Span::from_secs(10);
/// The fraction of D for which an elector may stay silent after its permit has expired.
const PART_OF_FENCE: u64 = 4;
/// On a busy host a process may not run any earlier.
const LEAST: Span = Span::from_millis(50);
const MOST: Span = Span::from_secs(1);
/// Several times as long as an elector takes to send its new status.
const ANSWER: Span = Span::from_millis(400);
/// If the loop did not turn for longer than this, the executor itself stood still.
const STOOD_STILL: Span = Span::from_secs(2);

/// When the elector last sent a message, and whether it owes one.
#[derive(Debug)]
pub(super) struct ElectorWatch {
    /// When the last message came.
    heard: Moment,
    /// When the loop turned last.
    turned: Moment,
    /// A message that a working elector sends at once, and that has not come yet.
    expects: Option<Expected>,
    /// When the elector is next told that the executor is alive.
    alive_at: Moment,
}

#[derive(Debug, Clone, Copy)]
struct Expected {
    why: Hangs,
    /// When the elector counts as hanging.
    limit: Moment,
    patience: Span,
}

/// Why an elector counts as hanging.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hangs {
    /// It has neither extended nor revoked its permit, and sends nothing.
    PermitExpired,
    /// It was told that this node is idle, and sends nothing.
    IdleIgnored,
    /// It has sent nothing for [`SILENCE`].
    Silent,
}

impl ElectorWatch {
    /// Starts as if a message had just come.
    pub(super) fn new(now: Moment) -> Self {
        Self { heard: now, turned: now, expects: None, alive_at: now }
    }

    /// A message came, or a new elector started.
    pub(super) fn heard(&mut self, now: Moment) {
        (self.heard, self.expects) = (now, None);
    }

    /// Returns whether the elector, which watches the executor too, is to hear from it now.
    pub(super) fn is_alive_due(&mut self, now: Moment) -> bool {
        let is_due = self.alive_at.over_when_either(now);
        if is_due {
            self.alive_at = now.plus(BETWEEN_ALIVE);
        }
        is_due
    }

    /// The permit has expired. A working elector reports that by itself at the same moment, because
    /// its lease has expired as well.
    pub(super) fn permit_expired(&mut self, now: Moment, permit: Permit) {
        let patience = permit.fence.part(PART_OF_FENCE).max(LEAST).min(MOST);
        self.expect(now, Hangs::PermitExpired, patience);
    }

    /// This node is idle, and the elector was told so. It answers with its new status. Peers are
    /// waiting for its Released.
    pub(super) fn told_idle(&mut self, now: Moment) {
        self.expect(now, Hangs::IdleIgnored, ANSWER);
    }

    fn expect(&mut self, now: Moment, why: Hangs, patience: Span) {
        // The first expectation also has the earliest end.
        self.expects.get_or_insert(Expected { why, limit: now.plus(patience), patience });
    }

    /// Returns why the elector counts as hanging, if it does. Called at each turn of the loop.
    /// Reports each case once.
    pub(super) fn hangs(&mut self, now: Moment) -> Option<Hangs> {
        let turned = std::mem::replace(&mut self.turned, now);
        let stood_still = |most: Span| turned.plus(most).over_when_either(now);
        if stood_still(STOOD_STILL) {
            // Messages that came in the meantime are not read yet.
            self.heard = now;
        }
        if let Some(Expected { why, limit, patience }) = &mut self.expects {
            let why = *why;
            if stood_still(*patience) {
                *limit = now.plus(*patience);
            } else if limit.over_when_either(now) {
                self.heard(now);
                return Some(why);
            }
        }
        // Both clocks must agree, because a suspend is not silence.
        let silent = self.heard.plus(SILENCE).over_when_both(now);
        if silent {
            self.heard(now);
        }
        silent.then_some(Hangs::Silent)
    }

    /// Returns when [`Self::hangs`] must be called next, if that is before the loop's usual turn.
    pub(super) fn wake(&self) -> Option<Moment> {
        // The loop must also wake in time not to mistake its own sleep for a standstill.
        self.expects
            .map(|expected| expected.limit.earliest(self.turned.plus(expected.patience.part(2))))
    }
}

#[cfg(test)]
mod tests {
    use election::Epoch;

    use super::*;

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Span::from_millis(ms))
    }

    fn permit(fence_ms: u64) -> Permit {
        Permit { epoch: Epoch(7), until: at(1_000), fence: Span::from_millis(fence_ms) }
    }

    #[test]
    fn an_elector_that_is_silent_after_its_permit_hangs_and_is_reported_once() {
        let mut watch = ElectorWatch::new(at(900));
        watch.permit_expired(at(1_000), permit(800));
        assert_eq!(watch.hangs(at(1_000)), None);
        assert_eq!(watch.hangs(at(1_199)), None);
        assert_eq!(watch.hangs(at(1_200)), Some(Hangs::PermitExpired));
        assert_eq!((watch.hangs(at(1_201)), watch.wake()), (None, None));
    }

    #[test]
    fn an_elector_that_sends_anything_after_its_permit_does_not_hang() {
        let mut watch = ElectorWatch::new(at(900));
        watch.permit_expired(at(1_000), permit(200));
        assert_eq!(watch.wake(), Some(at(925)));
        watch.heard(at(1_010));
        assert_eq!((watch.hangs(at(1_100)), watch.wake()), (None, None));
    }

    #[test]
    fn a_hang_is_noticed_in_time_by_an_otherwise_idle_loop() {
        let mut watch = ElectorWatch::new(at(900));
        watch.told_idle(at(1_000));
        let mut now = at(1_000);
        while watch.hangs(now).is_none() {
            now = watch.wake().expect("it waits for an answer");
            assert!(at(1_000).elapsed(now) <= ANSWER, "{now:?}");
        }
        assert_eq!(now, at(1_400));
    }

    #[test]
    fn an_elector_that_does_not_answer_an_idle_report_hangs() {
        let mut watch = ElectorWatch::new(at(900));
        watch.told_idle(at(1_000));
        assert_eq!(watch.hangs(at(1_000)), None);
        assert_eq!(watch.hangs(at(1_399)), None);
        assert_eq!(watch.hangs(at(1_400)), Some(Hangs::IdleIgnored));
    }

    #[test]
    fn an_executor_that_stood_still_listens_again_before_it_reports_a_hang() {
        let mut watch = ElectorWatch::new(at(900));
        watch.permit_expired(at(1_000), permit(800));
        assert_eq!(watch.hangs(at(1_000)), None);
        assert_eq!(watch.hangs(at(1_500)), None, "half a second without a turn");
        assert_eq!(watch.hangs(at(1_600)), None);
        assert_eq!(watch.hangs(at(1_700)), Some(Hangs::PermitExpired));
    }

    #[test]
    fn ten_seconds_of_silence_are_a_hang_only_if_the_executor_listened() {
        let mut watch = ElectorWatch::new(at(0));
        let said: Vec<_> = (1..=11).filter_map(|second| watch.hangs(at(second * 1_000))).collect();
        assert_eq!(said, [Hangs::Silent]);
        let mut watch = ElectorWatch::new(at(0));
        assert_eq!(watch.hangs(at(60_000)), None, "it did not listen");
    }
}
