//! Decides when the store is [probed](::store::probe): after each trial or check that has succeeded, and again
//! while this server may not write the record, or that is unclear.

use ::store::probe::ProbeResult;
use election::Moment;

use super::trial::{BETWEEN_WRITES, FIRST_PAUSE, LONGEST_PAUSE};

/// Fewer probes in a row without a clear answer say little.
const TRIES: u32 = 3;

#[derive(Default)]
pub(super) struct Probing {
    due: Option<Moment>,
    is_running: bool,
    /// The unclear answers about the record since the last clear one.
    unclear: u32,
    /// The probes in a row that did not get as far as the record.
    incomplete: u32,
    trouble: Option<String>,
}

impl Probing {
    /// The object beside the record exists, and this server may write it. It has just done so.
    pub(super) fn ask(&mut self, now: Moment) {
        self.due = Some(now.plus(BETWEEN_WRITES));
    }

    /// Begins a probe if one is due. It waits until the cluster `is_whole`, because it could delay a write that a
    /// failover needs.
    pub(super) fn begins(&mut self, now: Moment, is_whole: impl FnOnce() -> bool) -> bool {
        let begins = !self.is_running
            && self.due.take_if(|due| due.over_when_either(now) && is_whole()).is_some();
        self.is_running |= begins;
        begins
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    /// Returns whether a trial has to write the object beside the record before the next probe.
    #[must_use]
    pub(super) fn ended(&mut self, now: Moment, result: ProbeResult) -> bool {
        self.is_running = false;
        let incomplete = std::mem::take(&mut self.incomplete);
        match result {
            // The verdict of the latter is that of a failed check.
            ProbeResult::Passed | ProbeResult::IgnoresCondition => {
                (self.trouble, self.unclear) = (None, 0);
            }
            ProbeResult::Forbidden(why) => (self.trouble, self.unclear) = (Some(why), 0),
            ProbeResult::Unclear(why) => {
                self.unclear = self.unclear.saturating_add(1);
                if self.unclear >= TRIES {
                    self.trouble = Some(why);
                }
            }
            ProbeResult::NotBeside => {
                self.incomplete = incomplete.saturating_add(1);
                // A store may answer every probe so.
                return self.incomplete < TRIES || self.trouble.is_some();
            }
            ProbeResult::Impossible => return self.trouble.is_some(),
        }
        if self.trouble.is_some() {
            self.due.get_or_insert(now.plus(LONGEST_PAUSE));
        } else if self.unclear > 0 {
            self.due.get_or_insert(now.plus(FIRST_PAUSE));
        }
        false
    }

    pub(super) fn trouble(&self) -> Option<&str> {
        self.trouble.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use election::Span;

    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    #[test]
    fn a_probe_waits_for_a_whole_cluster_and_is_repeated_until_a_refusal_has_ended() {
        let mut probing = Probing::default();
        assert!(!probing.begins(at(1), || true));
        probing.ask(at(1));
        assert!(!probing.begins(at(1), || true), "the store may refuse two writes in a second");
        assert!(!probing.begins(at(3), || false));
        for (seconds, result, trouble) in [
            (20, ProbeResult::Forbidden("403".to_owned()), Some("403")),
            (40, ProbeResult::Unclear("503".to_owned()), Some("403")),
            (60, ProbeResult::Passed, None),
        ] {
            assert!(probing.begins(at(seconds), || true) && probing.is_running());
            assert!(!probing.ended(at(seconds), result));
            assert_eq!(probing.trouble(), trouble);
            assert!(!probing.begins(at(seconds + 1), || true));
        }
        assert!(!probing.begins(at(9_999), || true));
    }

    #[test]
    fn an_unclear_probe_is_repeated_and_shown_if_that_lasts() {
        let mut probing = Probing::default();
        probing.ask(at(0));
        for (seconds, trouble) in [(1, None), (6, None), (11, Some("503")), (23, Some("503"))] {
            assert!(probing.begins(at(seconds), || true));
            assert!(!probing.ended(at(seconds), ProbeResult::Unclear("503".to_owned())));
            assert_eq!(probing.trouble(), trouble);
        }
    }

    #[test]
    fn a_failure_beside_the_record_causes_two_trials_and_more_only_during_a_trouble() {
        let mut probing = Probing::default();
        let trials = |probing: &mut Probing| {
            (0..9).filter(|_| probing.ended(at(0), ProbeResult::NotBeside)).count()
        };
        assert_eq!(trials(&mut probing), 2);
        assert!(!probing.ended(at(0), ProbeResult::Forbidden("403".to_owned())));
        assert_eq!(trials(&mut probing), 9);
    }
}
