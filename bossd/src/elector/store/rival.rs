//! M7: finds out whether the store has a record by which another server could be the boss. The election
//! sees only a record that has a vote for this server, and its last read may be old. So the record is read
//! for each command that founds the cluster anew.

use std::path::PathBuf;
use std::time::Duration;

use election::{Moment, Span, StoreAnswer};
use tokio::time::{Instant, sleep, timeout};
use tracing::info;

use super::thread::Origin;
use crate::clock;

/// The store counts as lost only if a read fails that began this long after the first. The store may only
/// be restarting, or this process may have stood still.
const PATIENCE: Duration = Duration::from_secs(4);
const BETWEEN_READS: Duration = Duration::from_millis(500);
/// The time for that last read. The client of the command waits ten seconds.
const LAST_READ: Duration = Duration::from_millis(4_500);

/// What a read has shown.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::elector) enum Rival {
    /// No record is known.
    #[default]
    None,
    /// A voter has written it. It may have no vote for this server.
    Readable,
    /// Why this server cannot use the record.
    Unusable(String),
    /// It is gone, but a promise in it may last for this time.
    Deleted(Span),
    /// M8: only the copy at this path names the store, so the record was not read.
    Unread(PathBuf),
}

impl Rival {
    /// Returns `None` if the answer shows nothing of the object.
    pub(super) fn shown_by(answer: &StoreAnswer, origin: Origin) -> Option<Self> {
        match answer {
            StoreAnswer::Found { .. } | StoreAnswer::Swapped { .. } => Some(Self::Readable),
            StoreAnswer::Strange { why, .. } if origin == Origin::Rival => {
                Some(Self::Unusable(why.clone()))
            }
            StoreAnswer::Strange { .. } | StoreAnswer::Missing => Some(Self::None),
            StoreAnswer::Failed { .. } | StoreAnswer::Changed => None,
        }
    }
}

/// The reads for one command.
pub(super) struct RivalReads {
    began: Moment,
    /// `None` if all have failed.
    shown: Option<Rival>,
}

/// What the answers have shown. Those of the proxy and of commands can overtake each other. So an answer
/// replaces a stronger reason to refuse only if its request began after that was seen.
#[derive(Default)]
pub(super) struct LastRival {
    rival: Rival,
    /// When a record was last seen.
    seen: Moment,
    /// The id of the proxy's last request, and when it was sent.
    asked: Option<(u64, Moment)>,
    /// Since when the answers have shown that there is no record.
    gone_since: Option<Moment>,
}

impl LastRival {
    pub(super) fn sent(&mut self, now: Moment, id: u64) {
        self.asked = Some((id, now));
    }

    /// Notes what the answer to a request of the proxy has shown.
    pub(super) fn answered(&mut self, now: Moment, id: u64, shown: Rival) {
        let is_newer = self.asked.is_some_and(|(last, at)| last == id && self.is_before(at, now));
        self.note(now, shown, is_newer);
    }

    /// Returns what counts after the reads for a command. A record that this server cannot use is
    /// remembered while the store is lost.
    pub(super) fn after(&mut self, now: Moment, reads: RivalReads) -> Rival {
        let is_newer = self.is_before(reads.began, now);
        match reads.shown {
            Some(shown) => self.note(now, shown, is_newer),
            None if is_newer && self.rival == Rival::Readable => return Rival::None,
            None => {}
        }
        self.rival.clone()
    }

    /// Returns why a record that is gone still counts. A boss notices the deletion only when it renews its
    /// `promise`, and not at all if it has lost the store.
    pub(super) fn deleted(&self, now: Moment, promise: Span) -> Option<Rival> {
        let left = self.gone_since?.plus(promise).left_until_both(now);
        (left > Span::ZERO).then_some(Rival::Deleted(left))
    }

    fn is_before(&self, request: Moment, now: Moment) -> bool {
        self.seen.elapsed(now) > request.elapsed(now)
    }

    fn note(&mut self, now: Moment, shown: Rival, is_newer: bool) {
        if shown != Rival::None {
            self.seen = now;
        }
        if is_newer || self.rival == Rival::None || matches!(shown, Rival::Unusable(_)) {
            self.rival = shown;
        }
        self.gone_since = (self.rival == Rival::None).then(|| self.gone_since.unwrap_or(now));
    }
}

/// Reads until the store answers or counts as lost.
pub(super) async fn find(read: impl AsyncFn() -> (StoreAnswer, Origin)) -> RivalReads {
    RivalReads { began: clock::now(), shown: find_within(PATIENCE, LAST_READ, read).await }
}

async fn find_within(
    patience: Duration,
    last_read: Duration,
    read: impl AsyncFn() -> (StoreAnswer, Origin),
) -> Option<Rival> {
    let began = Instant::now();
    let read_within = async |limit| match timeout(limit, read()).await {
        Ok((StoreAnswer::Failed { why }, _)) => Err(why),
        Ok((answer, origin)) => Ok(Rival::shown_by(&answer, origin)),
        Err(_) => Err("it has not answered in time".to_owned()),
    };
    let earlier = async {
        loop {
            let result = read_within((patience + last_read).saturating_sub(began.elapsed())).await;
            if result.is_ok() || began.elapsed() + BETWEEN_READS >= patience {
                return result;
            }
            sleep(BETWEEN_READS).await;
        }
    };
    // An earlier read that is only slow goes on beside this one.
    let last = async {
        sleep(patience).await;
        let failed = |why: &String| info!("the last read for force-new-cluster has failed: {why}");
        read_within(last_read).await.inspect_err(failed)
    };
    tokio::select! {
        biased;
        Ok(rival) = earlier => rival,
        Ok(rival) = last => rival,
        else => None,
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const LONG: Duration = Duration::from_secs(3_600);
    const SHORT: Duration = Duration::from_millis(1);

    fn second(number: u64) -> Moment {
        Moment::default().plus(Span::from_secs(number))
    }

    fn unusable() -> Rival {
        Rival::Unusable("delta".to_owned())
    }

    fn failed() -> (StoreAnswer, Origin) {
        (StoreAnswer::Failed { why: "refused".to_owned() }, Origin::Unknown)
    }

    #[tokio::test]
    async fn a_failed_read_is_repeated_even_if_a_pause_has_used_up_the_patience() {
        for patience in [LONG, Duration::ZERO] {
            let is_back = Cell::new(false);
            let read = async || {
                if !is_back.replace(true) {
                    return failed();
                }
                (StoreAnswer::Strange { tag: None, why: "delta".to_owned() }, Origin::Rival)
            };
            let found = find_within(patience, LONG, read).await;
            assert_eq!(found, Some(Rival::Unusable("delta".to_owned())));
        }
    }

    #[tokio::test]
    async fn a_slow_read_counts_although_the_last_one_has_failed() {
        let (is_asked, last_failed) = (Cell::new(false), tokio::sync::Notify::new());
        let read = async || {
            if is_asked.replace(true) {
                last_failed.notify_one();
                return failed();
            }
            last_failed.notified().await;
            (StoreAnswer::Missing, Origin::Unknown)
        };
        assert_eq!(find_within(SHORT, LONG, read).await, Some(Rival::None));
    }

    #[tokio::test]
    async fn a_store_that_is_silent_or_fails_is_given_up() {
        let silent = find_within(SHORT, SHORT, std::future::pending);
        let failing = find_within(SHORT, LONG, async || failed());
        let both = async { (silent.await, failing.await) };
        assert_eq!(timeout(Duration::from_secs(30), both).await, Ok((None, None)));
    }

    #[test]
    fn a_slow_or_failed_read_hides_neither_a_newer_answer_nor_an_unusable_record() {
        for (at, of_proxy, shown, wanted) in [
            (11, Rival::Readable, Some(Rival::None), Rival::Readable),
            (11, Rival::Readable, None, Rival::Readable),
            (11, Rival::None, Some(Rival::Readable), Rival::Readable),
            (11, unusable(), Some(Rival::Readable), unusable()),
            (9, Rival::Readable, Some(Rival::None), Rival::None),
            (9, Rival::Readable, None, Rival::None),
            (9, unusable(), None, unusable()),
            (9, unusable(), Some(Rival::None), Rival::None),
        ] {
            let mut last = LastRival::default();
            last.answered(second(at), 1, of_proxy);
            let reads = RivalReads { began: second(10), shown };
            assert_eq!(last.after(second(18), reads), wanted, "{at}");
        }
    }

    #[test]
    fn a_deleted_record_counts_for_a_promise_from_the_first_answer_without_it() {
        let mut last = LastRival::default();
        let mut left_after = |at, shown| {
            last.after(second(at), RivalReads { began: second(at - 1), shown });
            last.deleted(second(at), Span::from_secs(10))
        };
        let left = |seconds| Some(Rival::Deleted(Span::from_secs(seconds)));
        assert_eq!(left_after(2, None), None, "the store is lost");
        assert_eq!(left_after(4, Some(Rival::None)), left(10));
        assert_eq!(left_after(6, Some(Rival::Readable)), None);
        assert_eq!(left_after(8, Some(Rival::None)), left(10));
        assert_eq!(left_after(12, None), left(6));
        assert_eq!(left_after(18, Some(Rival::None)), None);
    }

    #[test]
    fn the_proxy_takes_a_record_back_only_by_a_request_that_began_after_it_was_seen() {
        for (record, of_proxy) in [
            (Rival::Readable, Rival::None),
            (unusable(), Rival::None),
            (unusable(), Rival::Readable),
        ] {
            // Request 2 is the last one.
            for (sent, id, wanted) in [(9, 2, &record), (12, 1, &record), (12, 2, &of_proxy)] {
                let reads = |shown| RivalReads { began: second(10), shown };
                let mut last = LastRival::default();
                last.after(second(11), reads(Some(record.clone())));
                last.sent(second(sent), 2);
                last.answered(second(13), id, of_proxy.clone());
                assert_eq!(last.after(second(18), reads(None)), *wanted, "{sent} {id}");
            }
        }
    }
}
