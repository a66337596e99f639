//! The state of a check, after as many looks in a row as `rise` and `fall` say.

use control::model::{Check, CheckState};
use election::{Moment, Span};

use super::Look;
use crate::config::CheckConfig;

#[derive(Debug)]
pub(in crate::executor) struct CheckVerdict {
    check: Check,
    interval: Span,
    rise: u8,
    fall: u8,
    /// How many looks in a row have contradicted the state.
    against: u8,
    /// For checks by events: when the next look that contradicts the state counts.
    next: Moment,
    /// When the executor was last told, in seconds since 1970.
    told_s: u64,
    /// Whether there is a line of output that it was not told.
    is_untold: bool,
}

impl CheckVerdict {
    pub(in crate::executor) fn new(config: &CheckConfig, now_s: u64) -> Self {
        let check = Check {
            name: config.name.clone(),
            kind: config.kind.key().to_owned(),
            state: CheckState::Waiting,
            weight: config.weight,
            since_s: now_s,
            said: None,
        };
        Self {
            check,
            interval: config.interval,
            rise: config.rise,
            fall: config.fall,
            against: 0,
            next: Moment::default(),
            told_s: now_s,
            is_untold: false,
        }
    }

    /// Takes one look into account. Returns the check if the executor must be told. The first look
    /// decides alone, as in keepalived.
    pub(super) fn take(&mut self, look: Look, now_s: u64) -> Option<Check> {
        let (seen, said) = match look {
            Ok(said) => (CheckState::Ok, said),
            Err(why) => (CheckState::Failing, Some(why)),
        };
        let needed = match self.check.state {
            CheckState::Waiting => 1,
            CheckState::Ok => self.fall,
            CheckState::Failing => self.rise,
        };
        self.against = if seen == self.check.state { 0 } else { self.against.saturating_add(1) };
        let turns = self.against >= needed;
        if turns {
            (self.check.state, self.check.since_s, self.against) = (seen, now_s, 0);
        }
        if self.against == 0 && self.check.said != said {
            (self.check.said, self.is_untold) = (said, true);
        }
        // Some programs print another line each time.
        let is_time = now_s >= self.told_s.saturating_add(BETWEEN_LINES_S);
        let is_told = turns || (self.is_untold && is_time);
        if is_told {
            (self.told_s, self.is_untold) = (now_s, false);
        }
        is_told.then(|| self.check.clone())
    }

    /// The same for a look that an event has caused. While looks contradict the state, only one counts in
    /// each interval: one change may cause many events.
    pub(in crate::executor) fn take_event(
        &mut self,
        look: Look,
        now: Moment,
        now_s: u64,
    ) -> Option<Check> {
        let contradicts = match self.check.state {
            CheckState::Waiting => true,
            CheckState::Ok => look.is_err(),
            CheckState::Failing => look.is_ok(),
        };
        if contradicts && self.is_in_doubt() && !self.next.over_when_either(now) {
            return None;
        }
        self.next = now.plus(self.interval);
        self.take(look, now_s)
    }

    /// Returns when to look again without an event: some looks have contradicted the state, or the last
    /// line is still to be told.
    pub(in crate::executor) fn look_again_at(&self) -> Option<Moment> {
        let line = || self.next.plus(Span::from_secs(BETWEEN_LINES_S));
        if self.is_in_doubt() { Some(self.next) } else { self.is_untold.then(line) }
    }

    fn is_in_doubt(&self) -> bool {
        self.against > 0
    }
}

/// The state of a check is told at once, a new line of output at most this often.
const BETWEEN_LINES_S: u64 = 10;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::CheckKind;

    fn verdict(rise: u8, fall: u8) -> CheckVerdict {
        let config = CheckConfig {
            name: "web".to_owned(),
            kind: CheckKind::Process("nginx".to_owned()),
            interval: Span::from_secs(1),
            timeout: Span::from_secs(1),
            rise,
            fall,
            weight: None,
            user: None,
        };
        CheckVerdict::new(&config, 0)
    }

    #[allow(clippy::unnecessary_wraps, reason = "the same type as `bad`")]
    fn good(said: &str) -> Look {
        Ok(Some(said.to_owned()))
    }

    fn bad() -> Look {
        Err("it is not there".to_owned())
    }

    #[test]
    fn the_first_look_decides_and_then_as_many_as_configured() {
        let mut verdict = verdict(2, 3);
        let state = |told: Option<Check>| told.map(|check| (check.state, check.since_s));
        assert_eq!(state(verdict.take(good("a"), 1)), Some((CheckState::Ok, 1)));
        assert_eq!(state(verdict.take(bad(), 2)), None);
        assert_eq!(state(verdict.take(bad(), 3)), None);
        assert_eq!(state(verdict.take(good("a"), 4)), None, "it starts again");
        assert!(!verdict.is_in_doubt());
        assert_eq!(state(verdict.take(bad(), 5)), None);
        assert!(verdict.is_in_doubt());
        assert_eq!(state(verdict.take(bad(), 6)), None);
        let told = verdict.take(bad(), 7).expect("the third");
        assert_eq!((told.state, told.since_s), (CheckState::Failing, 7));
        assert_eq!(told.said.as_deref(), Some("it is not there"));
        assert_eq!(state(verdict.take(good("b"), 8)), None);
        assert_eq!(state(verdict.take(good("b"), 9)), Some((CheckState::Ok, 9)));
    }

    #[test]
    fn events_count_once_in_an_interval_until_one_agrees_with_the_state() {
        let mut verdict = verdict(1, 3);
        let at = |ms: u64| Moment::default().plus(Span::from_millis(ms));
        let mut state = |ms: u64, look: Look| {
            let told = verdict.take_event(look, at(ms), ms / 1000);
            (told.map(|check| check.state), verdict.look_again_at())
        };
        assert_eq!(state(5_000, good("a")), (Some(CheckState::Ok), None));
        assert_eq!(state(6_000, bad()), (None, Some(at(7_000))));
        assert_eq!(state(6_010, bad()), (None, Some(at(7_000))), "the same change");
        assert_eq!(state(6_500, good("a")), (None, None), "it was short");
        assert_eq!(state(6_600, bad()), (None, Some(at(7_600))));
        assert_eq!(state(7_600, bad()), (None, Some(at(8_600))));
        assert_eq!(state(8_599, bad()), (None, Some(at(8_600))));
        assert_eq!(state(8_600, bad()), (Some(CheckState::Failing), None));
        assert_eq!(state(8_601, good("a")), (Some(CheckState::Ok), None));
    }

    #[test]
    fn the_last_line_of_several_events_is_told_although_nothing_else_happens() {
        let mut verdict = verdict(1, 1);
        let at = |s: u64| Moment::default().plus(Span::from_secs(s));
        let bad = |why: &str| Err(why.to_owned());
        assert!(verdict.take_event(bad("it is deactivating"), at(5), 5).is_some());
        assert!(verdict.take_event(bad("it has failed"), at(5), 5).is_none());
        assert_eq!(verdict.look_again_at(), Some(at(16)));
        let told = verdict.take_event(bad("it has failed"), at(16), 16).expect("it is time");
        assert_eq!(told.said.as_deref(), Some("it has failed"));
        assert_eq!((told.since_s, verdict.look_again_at()), (5, None));
    }

    #[test]
    fn a_new_line_of_output_is_told_only_now_and_then() {
        let mut verdict = verdict(1, 1);
        assert!(verdict.take(good("1"), 100).is_some());
        assert!(verdict.take(good("2"), 101).is_none());
        assert!(verdict.take(good("2"), 109).is_none());
        let told = verdict.take(good("2"), 110).expect("ten seconds later");
        assert_eq!(told.said.as_deref(), Some("2"));
        assert!(verdict.take(good("2"), 200).is_none(), "nothing is new");
    }
}
