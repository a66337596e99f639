//! The races of the check: all writers expect the same tag, and one at most may win.
//!
//! A small store works on one request at a time, so the servers' own requests wait behind a race. If
//! they rely on the store, the check therefore pauses after each race, and it can be stopped there.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep};

use super::{CONNECTIONS, Check, PAUSE, TRIES, Unfit, WRITERS, median};
use crate::{Failure, Object, Store, Swap};

const RACES: usize = 20;
/// Some stores accept one write a second, so that a race can end without a winner.
const MOST_RACES: usize = 3 * RACES;
/// The most reads during one race.
const LOOKS: usize = 4;
/// Enough for a server to read the record and to write it.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// How a race has ended.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Race {
    /// The tag of the object after it.
    pub(super) tag: String,
    /// Why no writer knows that it has won. Such a race shows nothing: all writes may have landed.
    pub(super) unconfirmed: Option<String>,
}

/// Reads during a race. A store may take several writes and confirm only the last one, and the others are
/// visible only then.
#[derive(Default)]
struct RaceWatch {
    seen: RefCell<Vec<Object>>,
    is_over: Cell<bool>,
}

impl RaceWatch {
    /// The check does not wait for these reads.
    fn start<S: Store + 'static>(store: Rc<S>) -> Rc<Self> {
        let watch = Rc::new(Self::default());
        let shared = Rc::clone(&watch);
        spawn_local(async move {
            for _ in (0..LOOKS).take_while(|_| !shared.is_over.get()) {
                let Ok(found) = store.read().await else { break };
                shared.seen.borrow_mut().extend(found);
            }
        });
        watch
    }
}

impl<S: Store + 'static> Check<S> {
    /// `stop` is `None` if no server relies on the store.
    pub(super) async fn race_often(
        &mut self,
        mut tag: String,
        stop: Option<&AtomicBool>,
    ) -> Result<(), Unfit> {
        // A race has its writes and a read, which take that long in each store.
        let usual = 2 * median(&self.times);
        let delay_since = |started: Instant| started.elapsed().saturating_sub(usual);
        make_way(Duration::ZERO, stop).await?;
        let started = Instant::now();
        self.open_connections().await;
        let mut delay = delay_since(started);
        let (mut won, mut in_vain) = (0, 0);
        for _ in 0..MOST_RACES {
            make_way(delay, stop).await?;
            let started = Instant::now();
            let race = self.race(&tag).await?;
            delay = delay_since(started);
            self.delays.push(delay);
            tag = race.tag;
            if let Some(why) = race.unconfirmed {
                in_vain += 1;
                // Each of the remaining races could take as long as a request may.
                if in_vain == TRIES {
                    return Err(Unfit::NoAnswer(format!(
                        "it confirmed none of {WRITERS} writes in {TRIES} races in a row ({why}). \
                         Is it overloaded, or does a proxy or a program repeat writes?"
                    )));
                }
                sleep(PAUSE).await;
            } else {
                (won, in_vain) = (won + 1, 0);
            }
            if won == RACES {
                return Ok(());
            }
        }
        Err(Unfit::NoAnswer(format!(
            "it confirmed no write in {} of {MOST_RACES} races of {WRITERS} writers. Try again when it \
             has less to do",
            MOST_RACES - won
        )))
    }

    /// Reads on many connections, so that no request of a race waits for one. The results do not
    /// matter.
    async fn open_connections(&self) {
        let read = |store: Rc<S>| spawn_local(async move { drop(store.read().await) });
        self.await_all((0..CONNECTIONS).map(|_| read(Rc::clone(&self.store))).collect()).await;
    }

    /// Waits for requests that were just spawned, and so have not begun yet.
    async fn await_all<T>(&self, requests: Vec<JoinHandle<T>>) -> Vec<T> {
        self.store.expect_queue(true);
        let mut results = Vec::new();
        for request in requests {
            results.push(request.await.expect("a request does not panic"));
        }
        self.store.expect_queue(false);
        results
    }

    /// Lets all writers write at once with the same tag.
    async fn race(&mut self, tag: &str) -> Result<Race, Unfit> {
        let texts: Vec<Vec<u8>> = (0..WRITERS).map(|_| self.texts.fresh()).collect();
        let write = |bytes: Vec<u8>| {
            let (store, tag) = (Rc::clone(&self.store), tag.to_owned());
            spawn_local(async move { store.swap(Some(&tag), &bytes).await })
        };
        let writers: Vec<_> = texts.iter().cloned().map(write).collect();
        let watch = RaceWatch::start(Rc::clone(&self.store));
        let results = self.await_all(writers).await;
        watch.is_over.set(true);
        self.racers.push(results.iter().flatten().count());
        let after = self.read().await;
        // Two winners count even if that read has failed.
        one_at_most(&texts, &results, watch.seen.take().iter().chain(after.iter().flatten()))?;
        judge(tag, &texts, &results, after?)
    }
}

/// Leaves the store to the servers for as long as the check may have delayed them.
async fn make_way(delay: Duration, stop: Option<&AtomicBool>) -> Result<(), Unfit> {
    let Some(stop) = stop else { return Ok(()) };
    sleep(delay.min(LONGEST_PAUSE)).await;
    if stop.load(Ordering::Relaxed) { Err(Unfit::Stopped) } else { Ok(()) }
}

/// Counts the writes of a race that the store has confirmed, or that a read has returned.
pub(super) fn one_at_most<'a>(
    texts: &[Vec<u8>],
    results: &[Result<Swap, Failure>],
    reads: impl IntoIterator<Item = &'a Object>,
) -> Result<(), Unfit> {
    let confirmed = (0..results.len()).filter(|it| matches!(results[*it], Ok(Swap::Done(_))));
    let writer_of = |object: &Object| texts.iter().position(|text| *text == object.bytes);
    let winners: BTreeSet<_> = reads.into_iter().filter_map(writer_of).chain(confirmed).collect();
    if winners.len() > 1 { Err(Unfit::SeveralWinners(winners.len())) } else { Ok(()) }
}

/// Compares what the writers were told with the object after a race with [`one_at_most`]. A write
/// without a clear answer may have won.
pub(super) fn judge(
    tag: &str,
    texts: &[Vec<u8>],
    results: &[Result<Swap, Failure>],
    object: Option<Object>,
) -> Result<Race, Unfit> {
    if let Some(Err(Failure::Refused(why))) =
        results.iter().find(|it| matches!(it, Err(Failure::Refused(_))))
    {
        return Err(Unfit::NoAnswer(why.clone()));
    }
    let object = object.ok_or(Unfit::Forgets)?;
    let written = texts.iter().position(|text| *text == object.bytes);
    let winner = results.iter().find(|it| matches!(it, Ok(Swap::Done(_))));
    match (winner, written) {
        (Some(_), Some(_)) => Ok(Race { tag: object.tag, unconfirmed: None }),
        (None, Some(written)) => Ok(unconfirmed(object.tag, results[written].as_ref().err())),
        (None, None) if object.tag == tag => {
            Ok(unconfirmed(object.tag, results.iter().find_map(|it| it.as_ref().err())))
        }
        (Some(_), None) if object.tag == tag => Err(Unfit::Forgets),
        (_, None) => Err(Unfit::Disturbed),
    }
}

fn unconfirmed(tag: String, failure: Option<&Failure>) -> Race {
    let why = failure
        .map_or_else(|| "it says that the object has changed".to_owned(), Failure::to_string);
    Race { tag, unconfirmed: Some(why) }
}
