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
    let no_answer = || TrialResult::CannotWrite(Failure::Unknown("no answer".to_owned()));
    trial.ended(at(0), no_answer());
    assert!(trial.trouble().is_some(), "it is the first one after the start");
    trial.ended(at(0), TrialResult::MayWrite(Span::ZERO));
    trial.ask();
    assert!(trial.begins(at(1)) && !trial.begins(at(1)));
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
    let after =
        |ms| TrialResult::MayWrite(Span::from_millis(ms)).in_time_for(&Timing::of(Profile::Pair));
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

/// It takes each write, except a probe. It answers this many of them unclearly.
#[derive(Default)]
struct Probed {
    unclear: std::cell::Cell<u32>,
    exists: std::cell::Cell<bool>,
}

impl Store for Probed {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        Ok(self.exists.get().then(|| Object { tag: "1".to_owned(), bytes: Vec::new() }))
    }

    async fn swap(&self, expected: Option<&str>, _: &[u8]) -> Result<Swap, Failure> {
        if expected != self.unused_tag() {
            self.exists.set(true);
            return Ok(Swap::Done("1".to_owned()));
        }
        let unclear = self.unclear.replace(self.unclear.get().saturating_sub(1));
        if unclear > 0 { Err(Failure::Unknown("502".to_owned())) } else { Ok(Swap::Changed) }
    }

    fn unused_tag(&self) -> Option<&'static str> {
        Some("0")
    }
}

#[tokio::test]
async fn new_files_are_refused_if_only_the_probes_of_the_record_have_no_clear_answer() {
    let store = |unclear: u32| Probed { unclear: unclear.into(), ..Probed::default() };
    let tried = async |beside, record, time| try_files(&store(beside), &store(record), time).await;
    let (short, long) = (Duration::from_millis(10), Duration::from_secs(60));
    assert_eq!(tried(0, 1, long).await, Ok(()), "the second answer is clear");
    assert_eq!(tried(u32::MAX, u32::MAX, short).await, Ok(()), "a store may answer every probe so");
    let why = tried(0, u32::MAX, short).await.expect_err("the renewals could fail too");
    assert!(why.contains("502") && why.ends_with("try again"), "{why}");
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
