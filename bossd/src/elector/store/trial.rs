//! Tries one write beside the record, after each start, reload and failed write, and once an hour. A follower
//! only reads the record, so credentials that may not write would otherwise be noticed in a failover, when it
//! is too late.

use std::time::Duration;

use ::store::check::{REFUSES_CONDITION, Unfit, padded};
use ::store::probe::{ProbeResult, Tries, probe};
use ::store::{Failure, Store, Swap};
use election::{Moment, Span, Timing};
use tokio::time::{Instant, sleep, timeout_at};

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
/// Some stores take one write of an object in a second.
pub(super) const BETWEEN_WRITES: Span = Span::from_secs(1);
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
        Ok(TrialResult::MayWrite(_)) => probe_until(object, record, end).await,
        Err(_) => Ok(()),
    }
}

/// Probes until an answer is clear or the time is over. A store may answer every probe unclearly. If it does
/// so only for the record, the renewals could fail too.
async fn probe_until<S: Store>(object: &S, record: &S, end: Instant) -> Result<(), String> {
    let mut so_far = Ok(());
    let probes = async {
        loop {
            match probe(object, Some(record), Tries::One).await {
                ProbeResult::Passed | ProbeResult::Impossible => return Ok(()),
                ProbeResult::Forbidden(why) => return Err(why),
                ProbeResult::IgnoresCondition => return Err(Unfit::IgnoresCondition.to_string()),
                ProbeResult::Unclear(why) => so_far = Err(format!("{why}: try again")),
                ProbeResult::NotBeside => {}
            }
            sleep(Duration::from_nanos(BETWEEN_WRITES.as_nanos())).await;
        }
    };
    timeout_at(end, probes).await.unwrap_or(so_far)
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
    /// A write has succeeded since the start.
    has_written: bool,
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

    /// The store is back from a failure.
    pub(super) fn repeat_now(&mut self) {
        self.due = Some(Moment::default());
    }

    /// A write has succeeded. The next trial is due in an hour at the latest.
    pub(super) fn repeat_later(&mut self, now: Moment) {
        self.has_written = true;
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
            // A single write without an answer says little, unless it is the only one. After a restart,
            // the operator goes on to stop the other server.
            TrialResult::CannotWrite(Failure::Unknown(_))
                if self.has_written && self.failures == 0 => {}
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
mod tests;
