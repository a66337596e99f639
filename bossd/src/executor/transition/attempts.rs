//! Decides which attempts of a demote are logged (X7): the first one in full, a later one if it
//! fails in another way, and the one that succeeds.

use std::fmt::Write as _;

use election::Epoch;

use super::sequence::DemoteOutcome;
use crate::executor::followers::mounts::Mounts;
use crate::executor::runner::survivors::Survivors;

/// The attempts to demote one epoch.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    epoch: Epoch,
    failed: u32,
    /// How the last attempt has failed.
    failure: String,
}

impl Attempts {
    /// Returns how many attempts to demote this epoch have failed.
    pub(super) fn failed(&self, epoch: Epoch) -> u32 {
        if self.epoch == epoch { self.failed } else { 0 }
    }

    /// Records a failed attempt. Returns whether it has failed in another way than the one before.
    pub(super) fn fail(&mut self, epoch: Epoch, failure: String) -> bool {
        let failed = self.failed(epoch);
        let is_news = failed == 0 || failure != self.failure;
        *self = Self { epoch, failed: failed.saturating_add(1), failure };
        is_news
    }
}

/// X2: what is still at work although it was killed or given up, and fails an attempt.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Survived {
    StillThere(Vec<i32>),
    /// These belong to a promote, and have ended during the attempt.
    EndedLate(Vec<i32>),
    /// An unmount of the escalation still waits for its disk.
    Unmount,
}

impl Survived {
    pub(super) async fn among(survivors: &Survivors, mounts: &Mounts) -> Option<Self> {
        let still_there = survivors.still_there().await;
        if !still_there.is_empty() {
            return Some(Self::StillThere(still_there));
        }
        let late = survivors.outlived_demote();
        if !late.is_empty() {
            return Some(Self::EndedLate(late));
        }
        mounts.is_unmounting().then_some(Self::Unmount)
    }
}

/// Describes how a demote has failed, without what differs each time: its duration, and numbers
/// such as times and process ids. `address` tells why a virtual address may still be set.
pub(super) fn failure(
    outcome: &DemoteOutcome,
    survived: Option<&Survived>,
    address: Option<&str>,
) -> String {
    let mut text = String::new();
    for step in outcome.steps.iter().filter(|step| !step.outcome.is_done()) {
        let said = step.said.concat().replace(|char: char| char.is_ascii_digit(), "");
        write!(text, "{} {:?} {said}; ", step.hook, step.outcome).expect("a string grows");
    }
    text.push_str(match survived {
        Some(Survived::StillThere(_)) => "a process survives",
        Some(Survived::EndedLate(_)) => "a process has ended late",
        Some(Survived::Unmount) => "an unmount goes on",
        None => "",
    });
    text.push_str(address.unwrap_or_default());
    text
}

#[cfg(test)]
mod tests {
    use election::Span;

    use super::*;
    use crate::executor::transition::outcome::{HookOutcome, Step};
    use crate::hooks::plan::HookEvent;

    fn failed(status: i32, said: &str, took_ms: u64) -> String {
        let step = Step {
            hook: "10-a".to_owned(),
            event: HookEvent::Demote,
            urgent: false,
            outcome: HookOutcome::Exited(status),
            took: Span::from_millis(took_ms),
            left: Vec::new(),
            said: vec![said.to_owned()],
        };
        let took = Span::from_millis(took_ms);
        failure(&DemoteOutcome { steps: vec![step], left: Vec::new(), took }, None, None)
    }

    #[test]
    fn only_an_attempt_that_fails_in_another_way_is_news() {
        let mut attempts = Attempts::default();
        assert!(attempts.fail(Epoch(7), failed(1, "12:00:01 busy", 3)));
        assert!(!attempts.fail(Epoch(7), failed(1, "12:00:02 busy", 4)));
        assert!(attempts.fail(Epoch(7), failed(2, "12:00:03 busy", 4)));
        assert!(attempts.fail(Epoch(7), failed(2, "12:00:04 no such device", 4)));
        assert_eq!((attempts.failed(Epoch(7)), attempts.failed(Epoch(9))), (4, 0));
        assert!(attempts.fail(Epoch(9), failed(2, "12:00:05 no such device", 4)));
        assert_eq!(attempts.failed(Epoch(9)), 1);
    }
}
