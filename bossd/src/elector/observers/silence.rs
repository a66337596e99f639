//! Finds an observer whose processes are frozen. Its kernel keeps the connection and takes the news, but
//! its signs of life end.

use election::{Moment, Span};

use super::news::ALIVE;

/// The time between two signs of life of an observer.
pub(super) const OBSERVER_ALIVE: Span = Span::from_secs(10);
/// Two signs of life have not come.
const LONGEST: Span = Span::from_secs(25);

/// How long a member has not heard an observer. Only one that has sent a sign of life owes more.
#[derive(Debug, Default)]
pub(super) struct Silence(Option<(Moment, Span)>);

impl Silence {
    pub(super) fn heard(&mut self, now: Moment) {
        self.0 = Some((now, Span::ZERO));
    }

    /// Returns whether the observer counts as gone. Call this for each bulletin. A longer time between
    /// two calls does not count: the member has stood still, and the signs wait in its kernel.
    pub(super) fn is_too_long(&mut self, now: Moment) -> bool {
        let Some((looked, silent)) = &mut self.0 else { return false };
        *silent = silent.plus(looked.elapsed(now).min(ALIVE));
        *looked = now;
        *silent >= LONGEST
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    #[test]
    fn an_observer_is_gone_after_two_missing_signs_but_not_after_a_pause_of_the_member() {
        let mut silence = Silence::default();
        assert!((0..100).all(|second| !silence.is_too_long(at(second))), "it sends none");
        silence.heard(at(100));
        assert!(!silence.is_too_long(at(3_600)));
        silence.heard(at(3_600));
        assert_eq!((3_600..4_000).find(|second| silence.is_too_long(at(*second))), Some(3_625));
    }
}
