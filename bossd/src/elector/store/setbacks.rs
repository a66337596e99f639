//! Remembers how the latest requests to the store went. A trouble that is too short for the log can still end
//! a lease, and then the log has to name it.

use election::{Moment, Span, StoreAnswer};

#[derive(Default)]
pub(super) struct Setbacks {
    /// When the first request since the last answer left.
    waits_since: Option<Moment>,
    failure: Option<(Moment, String)>,
}

impl Setbacks {
    pub(super) fn sent(&mut self, now: Moment) {
        self.waits_since.get_or_insert(now);
    }

    pub(super) fn answered(&mut self, now: Moment, answer: &StoreAnswer) {
        self.waits_since = None;
        if let StoreAnswer::Failed { why } = answer {
            self.failure = Some((now, why.clone()));
        }
    }

    /// Returns what went wrong during a `lease` that ends now.
    pub(super) fn during(&self, lease: Span, now: Moment) -> Option<String> {
        let failure = self.failure.as_ref().filter(|(at, _)| at.elapsed(now) < lease);
        let waited = self.waits_since.map(|since| since.elapsed(now));
        failure.map(|(_, why)| why.clone()).or_else(|| {
            let waited = waited.filter(|waited| *waited > lease.part(4))?;
            Some(format!("no answer for {} ms", waited.as_millis()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_failure_or_a_long_wait_explains_the_end_of_a_lease() {
        let at = |millis| Moment::default().plus(Span::from_millis(millis));
        let (mut setbacks, lease) = (Setbacks::default(), Span::from_secs(1));
        setbacks.sent(at(0));
        assert_eq!(setbacks.during(lease, at(100)), None);
        setbacks.sent(at(500));
        assert_eq!(setbacks.during(lease, at(600)).as_deref(), Some("no answer for 600 ms"));
        setbacks.answered(at(700), &StoreAnswer::Failed { why: "503".to_owned() });
        setbacks.answered(at(800), &StoreAnswer::Missing);
        assert_eq!(setbacks.during(lease, at(900)).as_deref(), Some("503"));
        assert_eq!(setbacks.during(lease, at(1_800)), None);
    }
}
