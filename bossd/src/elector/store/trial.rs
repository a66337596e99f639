//! Tries one write beside the record, after each start, reload and failed write, and once an hour. A follower
//! only reads the record, so credentials that may not write would otherwise be noticed in a failover, when it
//! is too late.

use std::time::Duration;

use ::store::check::{REFUSES_CONDITION, Unfit, padded};
use ::store::probe::{ProbeResult, Tries, probe};
use ::store::{Failure, Store, Swap};
use election::{Moment, Span, Timing};
use tokio::time::{Instant, timeout_at};

use crate::clock;
use crate::elector::view::store_status::too_slow;

/// The pause after a trial that has failed. It doubles, up to the longest.
pub(super) const FIRST_PAUSE: Span = Span::from_secs(5);
pub(super) const LONGEST_PAUSE: Span = Span::from_secs(12);
/// The pause after a trial that has succeeded. The permissions of a store can change at any time.
const AFTER_SUCCESS: Span = Span::from_secs(3600);
/// The proxy forgets a failed write after a minute. A failover is over long before this.
const AFTER_FAILED_WRITE: Span = Span::from_secs(30);
/// The checks of a reload have four seconds.
pub(super) const FOR_NEW_FILES: Duration = Duration::from_secs(3);
const NOT_READ_BACK: &str = "the store confirms it, but a read still shows the former content. Is there a \
    cache or a copy in between? Use the address of the store itself";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum TrialResult {
    /// The write took this long.
    MayWrite(Span),
    CannotWrite(Failure),
    /// This says nothing about writes. If the record cannot be read either, the proxy reports that.
    CannotRead,
}

/// Writes to the `object` of the check, which is beside the `record`.
pub(super) async fn try_write(object: &impl Store, record: &impl Store) -> TrialResult {
    let found = match object.read().await {
        Ok(found) => Ok(found),
        Err(_) if record.read().await.is_err() => return TrialResult::CannotRead,
        // The first request may have gone to a host that has failed.
        Err(_) => object.read().await,
    };
    let found = match found {
        Ok(found) => found,
        // The credentials are only for the record, and maybe only for reading it.
        Err(Failure::Refused(why)) => {
            let why = format!("the object for checks beside the record is refused: {why}");
            return TrialResult::CannotWrite(Failure::Refused(why));
        }
        Err(unknown) => return TrialResult::CannotWrite(unknown),
    };
    let text = format!("boss trial {:016x}\n", crate::elector::seed());
    let begun = clock::now();
    let written =
        object.swap(found.as_ref().map(|it| it.tag.as_str()), &padded(text.as_bytes())).await;
    let took = begun.elapsed(clock::now());
    let is_as_before = async || object.read().await.is_ok_and(|now| now == found);
    match written {
        Ok(Swap::Done(_)) if is_as_before().await => {
            TrialResult::CannotWrite(Failure::Refused(NOT_READ_BACK.to_owned()))
        }
        Ok(Swap::Done(_)) => TrialResult::MayWrite(took),
        Ok(Swap::Changed) if is_as_before().await => {
            TrialResult::CannotWrite(Failure::Refused(REFUSES_CONDITION.to_owned()))
        }
        // A write of an earlier trial may have landed late.
        Ok(Swap::Changed) => TrialResult::CannotRead,
        Err(failure) => TrialResult::CannotWrite(failure),
    }
}

/// Returns why new files could cost this server the vote of the `record`. `object` is beside it. If the
/// `time` is only enough for the read, that counts, so that a slow store can get new credentials too.
pub(super) async fn try_files<S: Store>(
    object: &S,
    record: &S,
    time: Duration,
) -> Result<(), String> {
    let end = Instant::now() + time;
    let read = timeout_at(end, record.read()).await;
    read.map_err(|_| "it has not answered in time: try again")?.map_err(|why| why.to_string())?;
    match timeout_at(end, try_write(object, record)).await {
        Ok(TrialResult::CannotWrite(why)) => Err(format!("a write fails: {why}")),
        Ok(TrialResult::CannotRead) => Err("no write could be tried: try again".to_owned()),
        Ok(TrialResult::MayWrite(_)) => {
            match timeout_at(end, probe(object, Some(record), Tries::Several)).await {
                Ok(ProbeResult::Forbidden(why)) => Err(why),
                Ok(ProbeResult::IgnoresCondition) => Err(Unfit::IgnoresCondition.to_string()),
                Ok(_) | Err(_) => Ok(()),
            }
        }
        Err(_) => Ok(()),
    }
}

impl TrialResult {
    /// N1: a write that takes longer than the proxy waits is one without an answer.
    pub(super) fn in_time_for(self, timing: &Timing) -> Self {
        match self {
            Self::MayWrite(took) => {
                too_slow(timing, took).map_or(self, |why| Self::CannotWrite(Failure::Unknown(why)))
            }
            other => other,
        }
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

    /// A write of the record or a probe has failed. A trial has to show whether that lasts.
    pub(super) fn repeat_soon(&mut self, now: Moment) {
        let soon = now.plus(AFTER_FAILED_WRITE);
        self.due = self.due.filter(|due| due.over_when_either(soon)).or(Some(soon));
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

    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    pub(super) fn ended(&mut self, now: Moment, result: TrialResult) {
        self.is_running = false;
        match result {
            TrialResult::MayWrite(_) => {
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
    use ::store::Object;
    use election::Profile;

    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    /// It has no object, and takes no write to its end.
    struct Stalls {
        answers_reads: bool,
    }

    impl Store for Stalls {
        async fn read(&self) -> Result<Option<Object>, Failure> {
            if self.answers_reads { Ok(None) } else { std::future::pending().await }
        }

        async fn swap(&self, _: Option<&str>, _: &[u8]) -> Result<Swap, Failure> {
            std::future::pending().await
        }
    }

    #[tokio::test]
    async fn new_files_need_at_least_a_read_in_time() {
        for answers_reads in [false, true] {
            let store = Stalls { answers_reads };
            assert_eq!(try_files(&store, &store, Duration::ZERO).await.is_ok(), answers_reads);
        }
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
        trial.ended(at(16), TrialResult::MayWrite(Span::ZERO));
        assert!(trial.trouble().is_none() && !trial.begins(at(3_615)));
        assert!(trial.begins(at(3_616)), "the permissions may have changed");
    }

    /// Its object never changes.
    struct SaysChanged;

    impl Store for SaysChanged {
        async fn read(&self) -> Result<Option<Object>, Failure> {
            Ok(Some(Object { tag: "W/1".to_owned(), bytes: Vec::new() }))
        }

        async fn swap(&self, _: Option<&str>, _: &[u8]) -> Result<Swap, Failure> {
            Ok(Swap::Changed)
        }
    }

    #[tokio::test]
    async fn a_write_fails_if_its_condition_is_refused_wrongly_or_if_it_is_too_slow() {
        let refused = Failure::Refused(REFUSES_CONDITION.to_owned());
        assert_eq!(try_write(&SaysChanged, &SaysChanged).await, TrialResult::CannotWrite(refused));
        let after = |ms| {
            TrialResult::MayWrite(Span::from_millis(ms)).in_time_for(&Timing::of(Profile::Pair))
        };
        assert_eq!(after(900), TrialResult::MayWrite(Span::from_millis(900)));
        let TrialResult::CannotWrite(why) = after(1_500) else { panic!("it is too slow") };
        assert!(why.to_string().contains("lease = \"3s\""), "{why}");
    }

    /// It fails this many reads, and refuses every write.
    struct ReadOnly(std::cell::Cell<u32>);

    impl Store for ReadOnly {
        async fn read(&self) -> Result<Option<Object>, Failure> {
            let failures = self.0.replace(self.0.get().saturating_sub(1));
            if failures > 0 { Err(Failure::Unknown("503".to_owned())) } else { Ok(None) }
        }

        async fn swap(&self, _: Option<&str>, _: &[u8]) -> Result<Swap, Failure> {
            Err(Failure::Refused("403".to_owned()))
        }
    }

    #[tokio::test]
    async fn a_trial_says_nothing_only_if_the_record_cannot_be_read_either() {
        for (beside, record, wanted) in [
            (1, 0, TrialResult::CannotWrite(Failure::Refused("403".to_owned()))),
            (2, 0, TrialResult::CannotWrite(Failure::Unknown("503".to_owned()))),
            (1, 1, TrialResult::CannotRead),
        ] {
            assert_eq!(try_write(&ReadOnly(beside.into()), &ReadOnly(record.into())).await, wanted);
        }
    }

    /// It answers one read, and fails from then on.
    #[derive(Default)]
    struct Breaks(std::cell::Cell<bool>);

    impl Store for Breaks {
        async fn read(&self) -> Result<Option<Object>, Failure> {
            if self.0.replace(true) { Err(Failure::Unknown("503".to_owned())) } else { Ok(None) }
        }

        async fn swap(&self, _: Option<&str>, _: &[u8]) -> Result<Swap, Failure> {
            Err(Failure::Unknown("503".to_owned()))
        }
    }

    #[tokio::test]
    async fn new_files_are_refused_if_the_store_fails_after_the_first_read() {
        let store = Breaks::default();
        let why = try_files(&store, &store, FOR_NEW_FILES).await.expect_err("they may only read");
        assert!(why.ends_with("try again"), "{why}");
    }

    #[test]
    fn a_reload_during_a_trial_brings_another_one() {
        let mut trial = WriteTrial::default();
        trial.ask();
        assert!(trial.begins(at(1)));
        trial.ask();
        assert!(!trial.begins(at(1)));
        trial.ended(at(1), TrialResult::MayWrite(Span::ZERO));
        assert!(trial.begins(at(1)));
    }

    #[test]
    fn a_failed_write_brings_the_next_trial_forward_and_more_do_not_delay_it() {
        let at = |seconds| Moment::default().plus(Span::from_secs(seconds));
        let mut trial = WriteTrial::default();
        trial.repeat_later(at(0));
        trial.repeat_soon(at(10));
        trial.repeat_soon(at(35));
        assert!(!trial.begins(at(39)) && trial.begins(at(41)));
    }
}
