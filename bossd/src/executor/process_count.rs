//! Counts the processes of the host again and again. Each of them delays the demote after a crash, and
//! most of them start after bossd. The elector compares the count with the fence window of the cluster.

use election::{Moment, Span};

use super::periodic_check::PeriodicCheck;
use crate::sys;

const EVERY: Span = Span::from_secs(30);

pub(super) struct ProcessCount {
    check: PeriodicCheck<u64>,
    known: Option<u64>,
}

impl Default for ProcessCount {
    fn default() -> Self {
        Self { check: PeriodicCheck::new("processes", EVERY), known: None }
    }
}

impl ProcessCount {
    /// Returns a new count to report, if there is one.
    pub(super) fn look(&mut self, now: Moment) -> Option<u64> {
        if self.check.is_due(now) {
            self.check.start(now, || Some(sys::processes()));
        }
        let count = self.check.seen()?;
        self.take(count)
    }

    /// Returns the last report, for a new elector.
    pub(super) fn known(&self) -> Option<u64> {
        self.known
    }

    /// Has them counted at once.
    pub(super) fn hurry(&mut self, now: Moment) {
        self.check.hurry(now);
    }

    /// A small change is not reported. Otherwise a warning would come and go with each cron job.
    fn take(&mut self, count: u64) -> Option<u64> {
        if self.known.is_some_and(|known| known.abs_diff(count) <= known / 20) {
            return None;
        }
        self.known = Some(count);
        self.known
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_reported_if_it_differs_from_the_last_report_by_more_than_a_twentieth() {
        let mut count = ProcessCount::default();
        let told = [200, 210, 190, 211, 205, 200].map(|seen| count.take(seen));
        assert_eq!(told, [Some(200), None, None, Some(211), None, Some(200)]);
        assert_eq!(count.known(), Some(200));
    }
}
