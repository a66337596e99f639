//! Tries one write beside the record, after each start and reload, and once an hour. A follower only reads
//! the record, so credentials that may not write would otherwise be noticed in a failover, when it is too
//! late.

use ::store::{Failure, Store};
use election::{Moment, Span};

/// The pause after a trial that has failed. It doubles, up to the longest.
const FIRST_PAUSE: Span = Span::from_secs(5);
const LONGEST_PAUSE: Span = Span::from_secs(12);
/// The pause after a trial that has succeeded. The permissions of a store can change at any time.
const AFTER_SUCCESS: Span = Span::from_secs(3600);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum TrialResult {
    MayWrite,
    CannotWrite(Failure),
    /// This says nothing about writes. If the record cannot be read either, the proxy reports that.
    CannotRead,
}

/// Writes to the `object` of the check, which is beside the `record`.
pub(super) async fn try_write(object: &impl Store, record: &impl Store) -> TrialResult {
    let found = match object.read().await {
        Ok(found) => found,
        // The credentials are only for the record, and maybe only for reading it.
        Err(Failure::Refused(why)) if record.read().await.is_ok() => {
            let why = format!("the object for checks beside the record is refused: {why}");
            return TrialResult::CannotWrite(Failure::Refused(why));
        }
        Err(_) => return TrialResult::CannotRead,
    };
    let text = format!("boss trial {:016x}\n", crate::elector::seed());
    match object.swap(found.as_ref().map(|it| it.tag.as_str()), text.as_bytes()).await {
        // A store looks at the condition only for those who may write.
        Ok(_) => TrialResult::MayWrite,
        Err(failure) => TrialResult::CannotWrite(failure),
    }
}

/// When the next trial is due, and what the last one has found.
#[derive(Default)]
pub(super) struct WriteTrial {
    due: Option<Moment>,
    is_running: bool,
    failures: u32,
    trouble: Option<String>,
}

impl WriteTrial {
    /// The credentials may be others than those of the last write.
    pub(super) fn ask(&mut self) {
        (self.due, self.failures) = (Some(Moment::default()), 0);
    }

    /// A write has succeeded. The next trial is due in an hour at the latest.
    pub(super) fn repeat_later(&mut self, now: Moment) {
        self.due.get_or_insert(now.plus(AFTER_SUCCESS));
    }

    /// Begins a trial if one is due.
    pub(super) fn begins(&mut self, now: Moment) -> bool {
        let begins =
            !self.is_running && self.due.take_if(|due| due.over_when_either(now)).is_some();
        self.is_running |= begins;
        begins
    }

    pub(super) fn ended(&mut self, now: Moment, result: TrialResult) {
        self.is_running = false;
        match result {
            TrialResult::MayWrite => {
                (self.trouble, self.failures) = (None, 0);
                return self.repeat_later(now);
            }
            // A single write without an answer says little.
            TrialResult::CannotWrite(Failure::Unknown(_)) if self.failures == 0 => {}
            TrialResult::CannotWrite(why) => self.trouble = Some(format!("a write fails: {why}")),
            TrialResult::CannotRead => {}
        }
        let pause = FIRST_PAUSE.times(1 << self.failures.min(10)).min(LONGEST_PAUSE);
        self.failures = self.failures.saturating_add(1);
        self.due.get_or_insert(now.plus(pause));
    }

    pub(super) fn trouble(&self) -> Option<&str> {
        self.trouble.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    #[test]
    fn a_write_is_tried_until_it_succeeds_and_one_without_an_answer_is_no_trouble() {
        let mut trial = WriteTrial::default();
        assert!(!trial.begins(at(1)));
        trial.ask();
        assert!(trial.begins(at(1)) && !trial.begins(at(1)));
        let no_answer = || TrialResult::CannotWrite(Failure::Unknown("no answer".to_owned()));
        trial.ended(at(1), no_answer());
        assert_eq!(trial.trouble(), None);
        assert!(!trial.begins(at(5)) && trial.begins(at(6)));
        trial.ended(at(6), no_answer());
        assert_eq!(trial.trouble(), Some("a write fails: no answer"));
        assert!(!trial.begins(at(15)) && trial.begins(at(16)));
        trial.ended(at(16), TrialResult::MayWrite);
        assert!(trial.trouble().is_none() && !trial.begins(at(3_615)));
        assert!(trial.begins(at(3_616)), "the permissions may have changed");
    }

    #[test]
    fn a_reload_during_a_trial_brings_another_one() {
        let mut trial = WriteTrial::default();
        trial.ask();
        assert!(trial.begins(at(1)));
        trial.ask();
        assert!(!trial.begins(at(1)));
        trial.ended(at(1), TrialResult::MayWrite);
        assert!(trial.begins(at(1)));
    }
}
