//! Checks before the first use, and weekly, whether the store keeps its word. A store that failed has no
//! vote. The result is kept in the state directory, so that a restarted elector can use the store at
//! once, also when the other server is lost.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use ::store::Store;
use ::store::check::{Figures, Unfit, check_in_use};
use election::{Moment, Span};
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::{clock, journal};

/// In the state directory.
pub(super) const FILE: &str = "store.json";
const TEMPORARY: &str = "store.json.new";
/// In seconds.
const WEEK: u64 = 7 * 24 * 3600;
/// In seconds. The weekly check has had a day to get a result.
const OVERDUE: u64 = WEEK + 24 * 3600;
/// The pause after a check that has found nothing out. It doubles, up to the longest.
const FIRST_PAUSE: Span = Span::from_secs(5);
const LONGEST_PAUSE: Span = Span::from_secs(3600);
/// The longest one if the check has cost only one request.
const WHILE_UNREACHABLE: Span = Span::from_secs(20);
/// The pause after a check that the store has failed, unless that is final. It is longer than every
/// promise: a later proxy knows nothing of the leases that rest on the answers of an earlier one.
const AFTER_FAILED: Span = Span::from_secs(600);

/// The result of a check.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct FitnessResult {
    pub(super) address: String,
    /// In seconds since 1970.
    pub(super) checked_s: u64,
    /// Why the store cannot have a vote.
    pub(super) unfit: Option<String>,
    /// Several writers have won. Such a store can pass the next check by chance, so none follows.
    #[serde(default)]
    pub(super) is_final: bool,
    pub(super) typical_ms: u64,
    pub(super) longest_ms: u64,
}

impl FitnessResult {
    /// Returns the verdict of this moment on the store with this address.
    pub(super) fn new(address: &str, result: Result<Figures, Unfit>) -> Self {
        let ms = |figure: fn(&Figures) -> Duration| {
            let ms = result.as_ref().map_or(0, |figures| figure(figures).as_millis());
            u64::try_from(ms).unwrap_or(u64::MAX)
        };
        Self {
            is_final: matches!(result, Err(Unfit::SeveralWinners(_))),
            address: address.to_owned(),
            checked_s: clock::wall_s(),
            typical_ms: ms(|figures| figures.typical),
            longest_ms: ms(|figures| figures.longest),
            unfit: result.err().map(|unfit| unfit.to_string()),
        }
    }
}

/// Why a check has found nothing out. A store that is away has not failed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) enum NoVerdict {
    /// No request has succeeded.
    Unreachable(String),
    /// The check may have made hundreds of requests.
    Interrupted(String),
}

/// Lets the check run on an object beside the record. Even the first one leaves time for other requests,
/// because the other server may rely on the store already. `stop` ends a weekly check when that server is lost.
pub(super) async fn examine<S: Store + 'static>(
    store: Rc<S>,
    address: &str,
    stop: &AtomicBool,
) -> Result<FitnessResult, NoVerdict> {
    let result = check_in_use(store, stop).await;
    match &result {
        Err(why @ Unfit::Stopped) => {
            return Err(NoVerdict::Interrupted(format!("{why} when the other server was lost")));
        }
        Err(why @ Unfit::Unreachable(_)) => return Err(NoVerdict::Unreachable(why.to_string())),
        Err(why) if !why.is_proven() => {
            // The next one may be an hour away.
            let why = format!("{why} (`bossctl reload` repeats the check at once)");
            return Err(NoVerdict::Interrupted(why));
        }
        _ => {}
    }
    if let Some(warning) = result.as_ref().ok().and_then(Figures::few_racers) {
        warn!(message_id = journal::STORE_CHECK_WEAK, "in the check of the store, {warning}");
    }
    Ok(FitnessResult::new(address, result))
}

/// Returns the last verdict on the store with this address. A damaged file counts as none.
pub(super) fn recall(directory: &Path, address: &str) -> Option<FitnessResult> {
    let text = fs::read_to_string(directory.join(FILE)).ok()?;
    serde_json::from_str(&text).ok().filter(|verdict: &FitnessResult| verdict.address == address)
}

/// Keeps a verdict durably. If the disk has no room for a bad one, the good one before it is gone too.
pub(super) fn keep(directory: &Path, verdict: &FitnessResult) -> io::Result<()> {
    write(directory, verdict).inspect_err(|_| {
        if verdict.unfit.is_some() {
            // The caller logs the first error.
            let _ = fs::remove_file(directory.join(FILE));
        }
    })
}

fn write(directory: &Path, verdict: &FitnessResult) -> io::Result<()> {
    let temporary = directory.join(TEMPORARY);
    let mut file =
        OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(&temporary)?;
    serde_json::to_writer(&mut file, verdict)?;
    file.write_all(b"\n")?;
    file.sync_all()?;
    fs::rename(&temporary, directory.join(FILE))?;
    File::open(directory)?.sync_all()
}

/// What this server knows of the checks, and when the next one is due.
pub(super) struct Fitness {
    verdict: Option<FitnessResult>,
    /// Why the last check has found nothing out.
    trouble: Option<String>,
    failures: u32,
    /// A check runs, or the last verdict is being read.
    is_busy: bool,
    again: Moment,
}

impl Fitness {
    /// The last verdict has to be [recalled](recall) first.
    pub(super) fn new() -> Self {
        Self { verdict: None, trouble: None, failures: 0, is_busy: true, again: Moment::default() }
    }

    /// Handles the last verdict of an earlier elector.
    pub(super) fn recalled(&mut self, verdict: Option<FitnessResult>) {
        (self.verdict, self.is_busy) = (verdict, false);
    }

    /// Handles the end of a check.
    pub(super) fn checked(&mut self, now: Moment, result: Result<FitnessResult, NoVerdict>) {
        self.is_busy = false;
        let pause = match result {
            Ok(verdict) => {
                let pause = if verdict.unfit.is_some() { AFTER_FAILED } else { LONGEST_PAUSE };
                (self.verdict, self.trouble, self.failures) = (Some(verdict), None, 0);
                pause
            }
            Err(no_verdict) => {
                let (why, longest) = match no_verdict {
                    NoVerdict::Unreachable(why) if !self.is_good() => (why, WHILE_UNREACHABLE),
                    NoVerdict::Unreachable(why) | NoVerdict::Interrupted(why) => {
                        (why, LONGEST_PAUSE)
                    }
                };
                let pause = FIRST_PAUSE.times(1 << self.failures.min(10)).min(longest);
                (self.trouble, self.failures) = (Some(why), self.failures.saturating_add(1));
                pause
            }
        };
        self.again = now.plus(pause);
    }

    /// Other files are in use, which may help.
    pub(super) fn files_changed(&mut self) {
        if self.trouble.is_some() {
            (self.again, self.failures) = (Moment::default(), 0);
        }
    }

    /// Returns whether the store has passed the last check.
    pub(super) fn is_good(&self) -> bool {
        self.verdict.as_ref().is_some_and(|verdict| verdict.unfit.is_none())
    }

    /// Returns whether the store is in use, and no check runs.
    pub(super) fn is_at_rest(&self) -> bool {
        self.is_good() && !self.is_busy
    }

    /// Begins a check if it is time for one. `all_are_here` says whether the other servers are connected:
    /// while one is lost, the check of a good store waits.
    pub(super) fn begins(
        &mut self,
        now: Moment,
        wall_s: u64,
        all_are_here: impl FnOnce() -> bool,
    ) -> bool {
        let stands = |verdict: &FitnessResult| {
            verdict.is_final || verdict.unfit.is_none() && wall_s.abs_diff(verdict.checked_s) < WEEK
        };
        if self.is_busy
            || !self.again.over_when_either(now)
            || self.verdict.as_ref().is_some_and(stands)
            || (self.is_good() && !all_are_here())
        {
            return false;
        }
        self.is_busy = true;
        true
    }

    /// Returns why the store has failed its last check.
    pub(super) fn unfit(&self) -> Option<String> {
        let FitnessResult { unfit, is_final, .. } = self.verdict.as_ref()?;
        let why = unfit.as_ref()?;
        Some(if *is_final {
            format!(
                "{why}. If it was repaired, remove {FILE} from the state directory and restart bossd"
            )
        } else {
            why.clone()
        })
    }

    /// Returns why nothing is known about the store.
    pub(super) fn trouble(&self) -> Option<&str> {
        self.trouble.as_deref().filter(|_| self.verdict.is_none())
    }

    /// Returns why a store that has its vote has not passed a check for too long.
    pub(super) fn overdue(&self, wall_s: u64) -> Option<&str> {
        let is_old = wall_s.abs_diff(self.checked_s()?) >= OVERDUE;
        self.trouble.as_deref().filter(|_| is_old && self.is_good())
    }

    /// Returns how long a write usually took in the last check.
    pub(super) fn typical(&self) -> Option<Span> {
        self.verdict.as_ref().map(|verdict| Span::from_millis(verdict.typical_ms))
    }

    pub(super) fn checked_s(&self) -> Option<u64> {
        self.verdict.as_ref().map(|verdict| verdict.checked_s)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use ::store::{Failure, Object, Swap};
    use tokio::task::LocalSet;

    use super::*;

    const NOW_S: u64 = 2_000_000_000;

    fn verdict(checked_s: u64, unfit: Option<&str>) -> FitnessResult {
        let (address, unfit) = ("s3:https://127.0.0.1:9/a/b".to_owned(), unfit.map(str::to_owned));
        FitnessResult { address, checked_s, unfit, is_final: false, typical_ms: 40, longest_ms: 70 }
    }

    fn no_answer() -> Result<FitnessResult, NoVerdict> {
        Err(NoVerdict::Unreachable("no answer".to_owned()))
    }

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    #[test]
    fn a_verdict_is_kept_for_one_address() {
        let directory = tempfile::tempdir().expect("a directory");
        let verdict = verdict(NOW_S, None);
        assert_eq!(recall(directory.path(), &verdict.address), None);
        keep(directory.path(), &verdict).expect("ours");
        assert_eq!(recall(directory.path(), "s3:https://127.0.0.1:9/a/c"), None);
        assert_eq!(recall(directory.path(), &verdict.address), Some(verdict.clone()));
        fs::write(directory.path().join(FILE), "{").expect("ours");
        assert_eq!(recall(directory.path(), &verdict.address), None);
    }

    #[test]
    fn an_unknown_store_is_checked_again_until_it_answers() {
        let mut fitness = Fitness::new();
        assert!(!fitness.begins(at(1), NOW_S, || true), "the last verdict is being read");
        fitness.recalled(None);
        assert!(fitness.begins(at(1), NOW_S, || false), "this server may be alone");
        assert!(!fitness.begins(at(1), NOW_S, || true), "a check runs");
        fitness.checked(at(2), no_answer());
        assert_eq!(fitness.trouble(), Some("no answer"));
        assert!(!fitness.begins(at(6), NOW_S, || true));
        assert!(fitness.begins(at(7), NOW_S, || true));
        fitness.checked(at(8), no_answer());
        assert!(!fitness.begins(at(17), NOW_S, || true), "the pause doubles");
        fitness.files_changed();
        assert!(fitness.begins(at(17), NOW_S, || true));
        fitness.checked(at(18), Ok(verdict(NOW_S, None)));
        assert!(fitness.is_good() && fitness.trouble().is_none());
    }

    #[test]
    fn a_store_that_was_away_for_long_is_checked_soon_after_its_return() {
        let mut fitness = Fitness::new();
        for _ in 0..20 {
            fitness.checked(at(0), Err(NoVerdict::Interrupted("429".to_owned())));
        }
        assert!(!fitness.begins(at(3_000), NOW_S, || true), "each attempt costs many requests");
        fitness.checked(at(0), no_answer());
        assert!(fitness.begins(at(20), NOW_S, || true));
    }

    #[test]
    fn a_good_store_is_checked_weekly_when_no_server_is_lost() {
        let mut fitness = Fitness::new();
        fitness.recalled(Some(verdict(NOW_S, None)));
        assert!(fitness.is_good());
        assert!(!fitness.begins(at(1), NOW_S + WEEK - 1, || true));
        assert!(!fitness.begins(at(1), NOW_S + WEEK, || false), "its vote is needed");
        assert!(fitness.begins(at(1), NOW_S + WEEK, || true));
        fitness.checked(at(2), no_answer());
        assert!(fitness.is_good(), "it has not failed");
        assert!(fitness.begins(at(60), NOW_S + WEEK, || true));
        fitness.checked(at(61), Ok(verdict(NOW_S + WEEK, Some("it forgets"))));
        assert_eq!((fitness.is_good(), fitness.unfit().as_deref()), (false, Some("it forgets")));
        assert!(!fitness.begins(at(600), NOW_S + WEEK, || true));
        assert!(fitness.begins(at(661), NOW_S + WEEK, || true), "it may have been mended");
    }

    #[test]
    fn a_weekly_check_without_a_result_is_overdue_after_a_day() {
        let mut fitness = Fitness::new();
        fitness.recalled(Some(verdict(NOW_S, None)));
        assert_eq!(fitness.overdue(NOW_S + OVERDUE), None, "this server was off");
        fitness.checked(at(2), no_answer());
        assert_eq!(fitness.overdue(NOW_S + OVERDUE - 1), None);
        assert_eq!(fitness.overdue(NOW_S + OVERDUE), Some("no answer"));
        fitness.checked(at(9), Ok(verdict(NOW_S + OVERDUE, None)));
        assert_eq!(fitness.overdue(NOW_S + OVERDUE), None);
    }

    /// Checks the condition, and writes only after other writers have checked it too.
    #[derive(Default)]
    struct Racy(RefCell<Option<Object>>);

    impl Store for Racy {
        async fn read(&self) -> Result<Option<Object>, Failure> {
            Ok(self.0.borrow().clone())
        }

        async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
            if self.0.borrow().as_ref().map(|object| object.tag.as_str()) != expected {
                return Ok(Swap::Changed);
            }
            tokio::task::yield_now().await;
            let tag = String::from_utf8_lossy(bytes).into_owned();
            self.0.replace(Some(Object { tag: tag.clone(), bytes: bytes.to_vec() }));
            Ok(Swap::Done(tag))
        }
    }

    #[tokio::test]
    async fn a_store_with_several_winners_gets_no_further_chance_until_an_operator_gives_it() {
        let stop = AtomicBool::new(false);
        let check = examine(Rc::new(Racy::default()), "run:/bin/store web", &stop);
        let verdict = LocalSet::new().run_until(check).await.expect("a verdict");
        let directory = tempfile::tempdir().expect("a directory");
        keep(directory.path(), &verdict).expect("ours");
        let mut fitness = Fitness::new();
        fitness.recalled(recall(directory.path(), &verdict.address));
        assert!(!fitness.begins(at(WEEK), verdict.checked_s + 2 * WEEK, || true));
        assert!(fitness.unfit().is_some_and(|why| why.contains("remove store.json")));
    }

    #[test]
    fn a_good_verdict_does_not_outlast_a_bad_one_that_cannot_be_written() {
        let directory = tempfile::tempdir().expect("a directory");
        let good = verdict(NOW_S, None);
        keep(directory.path(), &good).expect("ours");
        fs::create_dir(directory.path().join(TEMPORARY)).expect("ours");
        keep(directory.path(), &good).expect_err("a directory is in the way");
        assert_eq!(recall(directory.path(), &good.address), Some(good.clone()));
        keep(directory.path(), &verdict(NOW_S, Some("it forgets"))).expect_err("the same");
        assert_eq!(recall(directory.path(), &good.address), None);
    }
}
