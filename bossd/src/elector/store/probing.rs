//! Decides when the store is [probed](::store::probe): after each trial or check that has succeeded, and again
//! while this server may not write the record.

use ::store::probe::ProbeResult;
use election::Moment;

use super::trial::LONGEST_PAUSE;

#[derive(Default)]
pub(super) struct Probing {
    due: Option<Moment>,
    is_running: bool,
    trouble: Option<String>,
}

impl Probing {
    /// The object beside the record exists, and this server may write it.
    pub(super) fn ask(&mut self) {
        self.due = Some(Moment::default());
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

    pub(super) fn ended(&mut self, now: Moment, result: ProbeResult) {
        self.is_running = false;
        match result {
            // The verdict of the latter is that of a failed check.
            ProbeResult::Passed | ProbeResult::IgnoresCondition => self.trouble = None,
            ProbeResult::Forbidden(why) => self.trouble = Some(why),
            ProbeResult::Unclear => {}
        }
        if self.trouble.is_some() {
            self.due.get_or_insert(now.plus(LONGEST_PAUSE));
        }
    }

    pub(super) fn trouble(&self) -> Option<&str> {
        self.trouble.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use election::Span;

    use super::*;

    #[test]
    fn a_probe_waits_for_a_whole_cluster_and_is_repeated_until_a_refusal_has_ended() {
        let at = |seconds| Moment::default().plus(Span::from_secs(seconds));
        let mut probing = Probing::default();
        assert!(!probing.begins(at(1), || true));
        probing.ask();
        assert!(!probing.begins(at(1), || false));
        for (seconds, result, trouble) in [
            (20, ProbeResult::Forbidden("403".to_owned()), Some("403")),
            (40, ProbeResult::Unclear, Some("403")),
            (60, ProbeResult::Passed, None),
        ] {
            assert!(probing.begins(at(seconds), || true) && probing.is_running());
            probing.ended(at(seconds), result);
            assert_eq!(probing.trouble(), trouble);
            assert!(!probing.begins(at(seconds + 1), || true));
        }
        assert!(!probing.begins(at(9_999), || true));
    }
}
