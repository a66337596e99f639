//! Each way in which a store breaks its word is found.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::task::{LocalSet, yield_now};
use tokio::time::{Instant, sleep};

use super::races::{Race, judge, one_at_most};
use super::{Unfit, check, check_in_use};
use crate::{Failure, Object, Store, Swap};

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    None,
    IgnoresCondition,
    /// Checks the condition first and writes later.
    Races,
    /// Confirms writes that it then loses.
    Forgets,
    /// Has other tags for reads than for writes.
    RenamesTags,
    /// Like a program that passes the content through a variable of the shell.
    DropsLineEnd,
    /// Another program writes too.
    IsShared,
    /// Refuses all credentials.
    Refuses,
    /// Like a program that always exits with 1.
    SaysNo,
    /// Answers no write from the third race on.
    Chokes,
    /// Takes all writes of a race, and answers none.
    Mumbles,
    /// Like a program that writes first, and then compares the version.
    ComparesLate,
    /// Keeps its word, but every fourth confirmation of a race is lost.
    LosesAnswers,
    /// Like a program without a lock: it compares, writes, waits, and confirms the write if that is
    /// still there.
    ReadsBack,
    /// Confirms all writes of the first race, and then refuses each read.
    RacesAndFails,
    /// The first write has no answer, and lands just before the second.
    CreatesLate,
    /// Refuses the first read, as for the time in its signature.
    RefusesOnce,
    /// Like a table with a short column.
    TakesLittle,
}

struct Memory {
    fault: Fault,
    object: RefCell<Option<Object>>,
    writes: Cell<u32>,
}

impl Store for Memory {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        yield_now().await;
        let has_failed = self.fault == Fault::RacesAndFails && self.writes.get() > 11;
        let is_first = self.fault == Fault::RefusesOnce && self.writes.get() == 0;
        self.writes.set(self.writes.get() + u32::from(is_first));
        if self.fault == Fault::Refuses || has_failed || is_first {
            return Err(Failure::Refused("403".to_owned()));
        }
        let mut object = self.object.borrow().clone();
        if let Some(object) = &mut object
            && self.fault == Fault::RenamesTags
        {
            object.tag.insert_str(0, "W/");
        }
        if let Some(object) = &mut object
            && self.fault == Fault::DropsLineEnd
        {
            object.bytes.pop();
        }
        Ok(object)
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        if self.fault == Fault::CreatesLate && self.object.borrow().is_none() {
            if self.writes.replace(1) == 0 {
                return Err(Failure::Unknown("no answer for 5 s".to_owned()));
            }
            self.object.replace(Some(Object { tag: "1".to_owned(), bytes: bytes.to_vec() }));
        }
        if self.fault == Fault::TakesLittle && bytes.len() > 1_500 {
            return Err(Failure::Refused("too long".to_owned()));
        }
        if self.fault == Fault::Chokes && self.writes.get() > 12 {
            return Err(Failure::Unknown("no answer for 5 s".to_owned()));
        }
        if self.fault == Fault::Mumbles && self.writes.get() > 10 && expected != Some("1") {
            self.writes.set(self.writes.get() + 1);
            let tag = self.writes.get().to_string();
            self.object.replace(Some(Object { tag, bytes: bytes.to_vec() }));
            return Err(Failure::Unknown("504".to_owned()));
        }
        let fits = self.object.borrow().as_ref().map(|it| it.tag.as_str()) == expected;
        if matches!(self.fault, Fault::Races | Fault::RacesAndFails) {
            yield_now().await;
        }
        if self.fault == Fault::ReadsBack {
            // The texts end with a number, so that the writes land at different times.
            turns(1 + bytes[bytes.len() - 2] % 10).await;
        }
        let always_writes = matches!(self.fault, Fault::IgnoresCondition | Fault::ComparesLate);
        if self.fault == Fault::SaysNo || !(fits || always_writes) {
            return Ok(Swap::Changed);
        }
        self.writes.set(self.writes.get() + 1);
        let tag = self.writes.get().to_string();
        if self.fault != Fault::Forgets || self.writes.get() < 3 {
            self.object.replace(Some(Object { tag: tag.clone(), bytes: bytes.to_vec() }));
        }
        if self.fault == Fault::IsShared && self.writes.get() == 3 {
            self.object.replace(Some(Object { tag: "other".to_owned(), bytes: Vec::new() }));
        }
        let writes = self.writes.get();
        match self.fault {
            Fault::ComparesLate if !fits => Ok(Swap::Changed),
            Fault::ReadsBack => {
                turns(100).await;
                let stays = self.object.borrow().as_ref().is_some_and(|it| it.tag == tag);
                Ok(if stays { Swap::Done(tag) } else { Swap::Changed })
            }
            Fault::LosesAnswers if writes > 11 && writes.is_multiple_of(4) => {
                Err(Failure::Unknown("504".to_owned()))
            }
            _ => Ok(Swap::Done(tag)),
        }
    }
}

async fn turns(count: u8) {
    for _ in 0..count {
        yield_now().await;
    }
}

async fn check_with(fault: Fault) -> Option<Unfit> {
    let memory = Memory { fault, object: RefCell::default(), writes: Cell::default() };
    LocalSet::new().run_until(check(Rc::new(memory))).await.err()
}

#[tokio::test]
async fn a_store_that_keeps_its_word_is_fit() {
    let memory = Memory { fault: Fault::None, object: RefCell::default(), writes: Cell::default() };
    let figures = LocalSet::new().run_until(check(Rc::new(memory))).await;
    assert_eq!(figures.map(|figures| figures.racers), Ok(32));
}

#[tokio::test]
async fn a_store_that_breaks_its_word_is_refused_with_the_reason() {
    for (fault, unfit) in [
        (Fault::IgnoresCondition, Unfit::IgnoresCondition),
        (Fault::ComparesLate, Unfit::IgnoresCondition),
        (Fault::Races, Unfit::SeveralWinners(32)),
        (Fault::RacesAndFails, Unfit::SeveralWinners(32)),
        (Fault::Forgets, Unfit::Forgets),
        (Fault::RenamesTags, Unfit::RenamesTags),
        (Fault::DropsLineEnd, Unfit::ChangesContent),
    ] {
        assert!(unfit.is_proven());
        assert_eq!(check_with(fault).await, Some(unfit));
    }
}

#[tokio::test]
async fn a_store_that_cannot_be_asked_is_not_judged() {
    let unfit = check_with(Fault::Refuses).await.unwrap();
    assert_eq!(unfit.to_string(), "the store could not be checked: 403");
    assert!(!unfit.is_proven() && matches!(unfit, Unfit::Unreachable(_)));
    let unfit = check_with(Fault::SaysNo).await.unwrap();
    assert!(!unfit.is_proven() && unfit.to_string().contains("must not exit with 1"), "{unfit}");
}

#[tokio::test]
async fn the_races_end_early_with_the_reason_if_no_writer_gets_an_answer() {
    let unfit = check_with(Fault::Chokes).await.unwrap();
    let text = unfit.to_string();
    assert!(text.contains("in 5 races") && text.contains("no answer for 5 s"), "{text}");
    assert!(!unfit.is_proven());
}

#[tokio::test]
async fn a_store_does_not_pass_if_it_hides_who_has_won() {
    let unfit = check_with(Fault::Mumbles).await.expect("it took all writes of each race");
    assert!(!unfit.is_proven() && unfit.to_string().contains("504"), "{unfit}");
}

#[tokio::test]
async fn a_store_is_unfit_if_it_takes_several_writes_and_confirms_only_the_last() {
    let unfit = check_with(Fault::ReadsBack).await;
    assert!(matches!(unfit, Some(Unfit::SeveralWinners(_))), "{unfit:?}");
}

#[tokio::test]
async fn a_race_without_a_confirmed_winner_is_repeated() {
    let fault = Fault::LosesAnswers;
    let memory = Rc::new(Memory { fault, object: RefCell::default(), writes: Cell::default() });
    LocalSet::new().run_until(check(Rc::clone(&memory))).await.expect("it keeps its word");
    assert_eq!(memory.writes.get(), 11 + 20 + 7, "before the races, confirmed, and lost");
}

#[tokio::test]
async fn a_check_that_is_stopped_judges_the_race_that_has_begun_and_begins_no_other() {
    // The check has written eleven times before the races.
    for (fault, stops_after, unfit, writes) in [
        (Fault::None, 0, Unfit::Stopped, 11),
        (Fault::None, 12, Unfit::Stopped, 12),
        (Fault::Races, 12, Unfit::SeveralWinners(32), 11 + 32),
    ] {
        let memory = Rc::new(Memory { fault, object: RefCell::default(), writes: Cell::default() });
        let stop = AtomicBool::new(false);
        let stops = async {
            while memory.writes.get() < stops_after {
                yield_now().await;
            }
            stop.store(true, Ordering::Relaxed);
        };
        let both = async { tokio::join!(biased; stops, check_in_use(Rc::clone(&memory), &stop)) };
        let ((), result) = LocalSet::new().run_until(both).await;
        assert_eq!((result, memory.writes.get()), (Err(unfit), writes));
    }
    assert!(!Unfit::Stopped.is_proven());
}

/// A good store whose writes take [`QUEUE`] while it expects a queue.
struct Queued {
    memory: Memory,
    has_queue: Cell<bool>,
}

const QUEUE: Duration = Duration::from_millis(30);

impl Store for Queued {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        self.memory.read().await
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        if self.has_queue.get() {
            sleep(QUEUE).await;
        }
        self.memory.swap(expected, bytes).await
    }

    fn expect_queue(&self, is_expected: bool) {
        self.has_queue.set(is_expected);
    }
}

/// A busy machine only makes these times longer.
#[tokio::test]
async fn a_store_that_is_in_use_gets_a_pause_as_long_as_the_delay_of_each_race() {
    let memory = Memory { fault: Fault::None, object: RefCell::default(), writes: Cell::default() };
    let store = Rc::new(Queued { memory, has_queue: Cell::new(false) });
    let (stop, started) = (AtomicBool::new(false), Instant::now());
    let figures = LocalSet::new().run_until(check_in_use(Rc::clone(&store), &stop)).await;
    let figures = figures.expect("it keeps its word");
    let least = QUEUE.saturating_sub(2 * figures.typical);
    assert!(figures.typical < QUEUE / 4 && figures.delay >= least, "{figures:?}");
    assert!(started.elapsed() >= 20 * QUEUE + 19 * least);
    assert!(!store.has_queue.get());
}

#[tokio::test]
async fn a_refusal_without_a_change_is_not_blamed_on_another_writer() {
    let object = RefCell::new(Some(Object { tag: "0".to_owned(), bytes: Vec::new() }));
    let memory = Memory { fault: Fault::RenamesTags, object, writes: Cell::default() };
    let unfit = LocalSet::new().run_until(check(Rc::new(memory))).await.unwrap_err();
    assert!(unfit.to_string().contains("change the ETags"), "{unfit}");
}

#[tokio::test]
async fn another_writer_is_no_fault_of_the_store() {
    let unfit = check_with(Fault::IsShared).await.unwrap();
    assert_eq!(unfit, Unfit::Disturbed);
    assert!(!unfit.is_proven());
}

/// The result of a race between two writers that both expected the tag `old`.
fn race(results: &[Result<Swap, Failure>; 2], tag: &str, bytes: &[u8]) -> Result<Race, Unfit> {
    let object = Object { tag: tag.to_owned(), bytes: bytes.to_vec() };
    let texts = [b"a".to_vec(), b"b".to_vec()];
    one_at_most(&texts, results, [&object])?;
    judge("old", &texts, results, Some(object))
}

#[test]
fn a_writer_without_an_answer_may_have_won() {
    let unknown = || Err(Failure::Unknown("503".to_owned()));
    let done = || Ok(Swap::Done("new".to_owned()));
    let ended = |tag: &str, why: Option<&str>| {
        Ok(Race { tag: tag.to_owned(), unconfirmed: why.map(str::to_owned) })
    };
    assert_eq!(race(&[unknown(), Ok(Swap::Changed)], "new", b"a"), ended("new", Some("503")));
    let changed = Some("it says that the object has changed");
    assert_eq!(race(&[unknown(), Ok(Swap::Changed)], "new", b"b"), ended("new", changed));
    assert_eq!(race(&[unknown(), unknown()], "old", b"before"), ended("old", Some("503")));
    assert_eq!(race(&[done(), unknown()], "new", b"a"), ended("new", None));
    // The second one has replaced what the first one wrote, with the same condition.
    assert_eq!(race(&[done(), unknown()], "new", b"b"), Err(Unfit::SeveralWinners(2)));
    assert_eq!(race(&[done(), unknown()], "old", b"before"), Err(Unfit::Forgets));
    assert_eq!(race(&[unknown(), unknown()], "new", b"another"), Err(Unfit::Disturbed));
}

#[tokio::test]
async fn a_write_that_lands_late_is_not_blamed_on_another_writer() {
    assert_eq!(check_with(Fault::CreatesLate).await, None);
}

#[tokio::test]
async fn one_failure_of_the_first_read_does_not_end_the_check() {
    assert_eq!(check_with(Fault::RefusesOnce).await, None);
}

#[tokio::test]
async fn a_store_without_room_for_a_record_does_not_pass() {
    assert_eq!(check_with(Fault::TakesLittle).await, Some(Unfit::NoAnswer("too long".to_owned())));
}
