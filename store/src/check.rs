//! Finds out whether a store keeps its word: reads, writes, writes with an old tag, and races. It
//! works on an object beside the record ([`Place::beside`](crate::Place::beside)), and deletes
//! nothing.

use std::rc::Rc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use data_encoding::HEXLOWER;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::time::{Instant, sleep};

use crate::{Failure, Object, Store, Swap};

mod races;
#[cfg(test)]
mod tests;

/// How many writes are timed.
const WRITES: usize = 10;
pub const WRITERS: usize = 32;
/// For the writers, and for the reads during a race.
pub(crate) const CONNECTIONS: usize = WRITERS + 1;
/// How often a request without a clear answer is repeated, and the pause before that.
const TRIES: usize = 5;
const PAUSE: Duration = Duration::from_secs(1);

/// For [`Store::revives`]: the end of a key that a good store never has. No name of a server has a dot.
pub const MISSING: &str = ".missing";
/// What a bad store has under that key.
pub const REVIVED: &str =
    "boss check: this write had to be refused, because the object was missing\n";

/// The store says that an object has changed, and a read shows that it has not.
pub const REFUSES_CONDITION: &str = "it refuses a write for its condition, although the object has \
    not changed. Does a proxy change the ETags, or answer from a cache? If it is a program, that must be \
    allowed to write, and must not exit with 1 after an error";

/// The time that writes took, and how hard the races were.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Figures {
    pub typical: Duration,
    pub longest: Duration,
    /// How long the first read took, with its connection and a login. Most failovers need those too.
    pub first: Duration,
    /// How many writers of a race got a clear answer, on average. The others may not have taken part.
    pub racers: usize,
    /// How long another request may have to wait behind a typical race.
    pub delay: Duration,
}

impl Figures {
    /// Returns a warning if the races were easy. That is no reason for a refusal: good stores that take
    /// one write a second answer all other writers with 429.
    pub fn few_racers(&self) -> Option<String> {
        (self.racers < WRITERS / 2).then(|| {
            format!(
                "only {} of {WRITERS} writers got a clear answer on average, so the race shows less: \
                 does the store limit connections or writes?",
                self.racers
            )
        })
    }
}

/// Why a store cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unfit {
    #[error(
        "this store ignores If-Match (Garage does): use etcd, S3, Azure or a witness on any machine. \
         If it is a program, that must compare the version"
    )]
    IgnoresCondition,
    #[error(
        "this store ignores If-Match if the object is missing (MinIO did until September 2025), so two \
         servers could act after a deletion. Upgrade it, and then delete the objects KEY.check-*. If it is \
         a program, that must create a record only for an empty version"
    )]
    RevivesDeleted,
    #[error(
        "this store cannot be a witness: it took {0} of {writers} writes that all expected the same \
         record; two servers could act at once. Use etcd, S3, Azure or a witness on any machine",
        writers = WRITERS
    )]
    SeveralWinners(usize),
    #[error(
        "this store cannot be a witness: a write that it had confirmed was not there when the \
         object was read. Is there a cache or a copy in between? Use the address of the store itself"
    )]
    Forgets,
    #[error(
        "this store cannot be a witness: the object has another ETag when it is read than the write \
         was told. Is there a proxy in between? Use the address of the store itself"
    )]
    RenamesTags,
    #[error(
        "this store cannot be a witness: it returns other bytes than were written. A program or a \
         proxy must keep the content exactly, with its line ends, and add nothing"
    )]
    ChangesContent,
    #[error(
        "something else writes to the object of this check: wait until the other check has ended, \
         and try again"
    )]
    Disturbed,
    /// The first request has failed.
    #[error("the store could not be checked: {0}")]
    Unreachable(String),
    /// A later one has failed. Nothing is known about the store.
    #[error("the store could not be checked: {0}")]
    NoAnswer(String),
    /// The caller of [`check_in_use`] wanted that.
    #[error("the check was stopped")]
    Stopped,
}

impl Unfit {
    /// Returns whether the store has broken its word. Otherwise the check may succeed later.
    pub fn is_proven(&self) -> bool {
        match self {
            Self::IgnoresCondition
            | Self::SeveralWinners(_)
            | Self::RevivesDeleted
            | Self::Forgets
            | Self::RenamesTags
            | Self::ChangesContent => true,
            Self::Disturbed | Self::Unreachable(_) | Self::NoAnswer(_) | Self::Stopped => false,
        }
    }
}

/// Checks a store. This takes some seconds, and up to a minute if the store accepts one write a
/// second. Must be called in a [`LocalSet`](tokio::task::LocalSet).
pub async fn check<S: Store + 'static>(store: Rc<S>) -> Result<Figures, Unfit> {
    run(store, None).await
}

/// Checks a store on which servers rely. This takes up to twice as long, because it leaves time for their
/// requests. No race begins once `stop` is set. One that has begun is judged as usual.
pub async fn check_in_use<S: Store + 'static>(
    store: Rc<S>,
    stop: &AtomicBool,
) -> Result<Figures, Unfit> {
    run(store, Some(stop)).await
}

async fn run<S: Store + 'static>(
    store: Rc<S>,
    stop: Option<&AtomicBool>,
) -> Result<Figures, Unfit> {
    let (times, racers, delays) = Default::default();
    let mut check = Check { store, texts: Texts::new(), times, racers, delays };
    let started = Instant::now();
    let found =
        first_read(&*check.store).await.map_err(|why| Unfit::Unreachable(why.to_string()))?;
    let first_took = started.elapsed();
    let first = match found {
        Some(object) => object.tag,
        None => check.write(None).await?.tag,
    };
    check.must_refuse(None).await?;
    let tag = check.write_often(first.clone()).await?;
    check.must_refuse(Some(&first)).await?;
    // A store that gives no clear answer here may still show a fault in the races.
    let revives = until_clear(async || check.store.revives().await).await;
    if revives == Ok(true) {
        return Err(Unfit::RevivesDeleted);
    }
    check.race_often(tag, stop).await?;
    revives.map(|_| check.figures(first_took)).map_err(no_answer)
}

/// Makes a text longer than a packet, but not than the smallest record. Some stores and some
/// networks take only short ones.
pub fn padded(text: &[u8]) -> Vec<u8> {
    const LINE: &[u8; 40] = b"This line only makes the object longer.\n";
    [&LINE.repeat(38), text].concat()
}

/// Reads, and once more after a quick failure. This gets past one error, or a refusal for the clock.
/// Nobody should wait twice for a silent store.
pub async fn first_read(store: &impl Store) -> Result<Option<Object>, Failure> {
    let started = Instant::now();
    match store.read().await {
        Err(_) if started.elapsed() < PAUSE => store.read().await,
        found => found,
    }
}

/// Repeats a request until it has a clear answer.
pub(crate) async fn until_clear<T>(
    ask: impl AsyncFn() -> Result<T, Failure>,
) -> Result<T, Failure> {
    for _ in 1..TRIES {
        match ask().await {
            Err(Failure::Unknown(_)) => {}
            result => return result,
        }
        sleep(PAUSE).await;
    }
    ask().await
}

struct Check<S> {
    store: Rc<S>,
    texts: Texts,
    times: Vec<Duration>,
    /// For each race, the number of clear answers.
    racers: Vec<usize>,
    /// For each race, how much longer it took than single requests do.
    delays: Vec<Duration>,
}

impl<S: Store + 'static> Check<S> {
    /// Writes several times, each time with the tag of the write before, and reads each text again.
    async fn write_often(&mut self, mut tag: String) -> Result<String, Unfit> {
        for _ in 0..WRITES {
            let written = self.write(Some(&tag)).await?;
            match self.read().await? {
                Some(object) if object == written => tag = object.tag,
                Some(object) if object.bytes == written.bytes => return Err(Unfit::RenamesTags),
                Some(object) if object.tag == tag => return Err(Unfit::Forgets),
                Some(object) if object.tag == written.tag => return Err(Unfit::ChangesContent),
                Some(_) => return Err(Unfit::Disturbed),
                None => return Err(Unfit::Forgets),
            }
        }
        Ok(tag)
    }

    /// Writes a new text. The condition is met.
    async fn write(&mut self, expected: Option<&str>) -> Result<Object, Unfit> {
        let bytes = padded(&self.texts.fresh());
        let mut last = String::new();
        for tried in 0..TRIES {
            let started = Instant::now();
            let result = self.store.swap(expected, &bytes).await;
            self.times.push(started.elapsed());
            match result {
                Ok(Swap::Done(tag)) => return Ok(Object { tag, bytes }),
                // An earlier attempt has landed late.
                Ok(Swap::Changed) if tried > 0 && self.holds(&bytes).await? => {}
                Ok(Swap::Changed) => return Err(self.why_changed(expected).await?),
                Err(Failure::Refused(why)) => return Err(Unfit::NoAnswer(why)),
                Err(Failure::Unknown(why)) => last = why,
            }
            sleep(PAUSE).await;
            if let Some(object) = self.read().await?.filter(|object| object.bytes == bytes) {
                return Ok(object);
            }
        }
        Err(Unfit::NoAnswer(last))
    }

    /// Finds out why the store has refused a condition that was met.
    async fn why_changed(&self, expected: Option<&str>) -> Result<Unfit, Unfit> {
        let found = self.read().await?;
        Ok(if found.as_ref().map(|object| object.tag.as_str()) == expected {
            Unfit::NoAnswer(REFUSES_CONDITION.to_owned())
        } else {
            Unfit::Disturbed
        })
    }

    /// Writes with a condition that is not met, and reads whether the refusal is true.
    async fn must_refuse(&mut self, expected: Option<&str>) -> Result<(), Unfit> {
        let bytes = self.texts.fresh();
        let mut last = String::new();
        for _ in 0..TRIES {
            match self.store.swap(expected, &bytes).await {
                Ok(Swap::Done(_)) => return Err(Unfit::IgnoresCondition),
                Err(Failure::Refused(why)) => return Err(Unfit::NoAnswer(why)),
                _ if self.holds(&bytes).await? => return Err(Unfit::IgnoresCondition),
                Ok(Swap::Changed) => return Ok(()),
                Err(Failure::Unknown(why)) => last = why,
            }
            sleep(PAUSE).await;
        }
        Err(Unfit::NoAnswer(last))
    }

    /// Returns whether the object has this content.
    async fn holds(&self, bytes: &[u8]) -> Result<bool, Unfit> {
        Ok(self.read().await?.is_some_and(|object| object.bytes == bytes))
    }

    async fn read(&self) -> Result<Option<Object>, Unfit> {
        until_clear(async || self.store.read().await).await.map_err(no_answer)
    }

    fn figures(&self, first: Duration) -> Figures {
        let longest = self.times.iter().copied().max().unwrap_or_default();
        let racers = self.racers.iter().sum::<usize>().div_ceil(self.racers.len());
        Figures {
            typical: median(&self.times),
            longest,
            first,
            racers,
            delay: median(&self.delays),
        }
    }
}

fn median(times: &[Duration]) -> Duration {
    let mut times = times.to_vec();
    times.sort_unstable();
    times.get(times.len() / 2).copied().unwrap_or_default()
}

fn no_answer(failure: Failure) -> Unfit {
    match failure {
        Failure::Refused(why) | Failure::Unknown(why) => Unfit::NoAnswer(why),
    }
}

/// Texts that no other check writes.
struct Texts {
    name: String,
    count: u32,
}

impl Texts {
    fn new() -> Self {
        let mut name = [0; 8];
        SystemRandom::new().fill(&mut name).expect("the system has random numbers");
        Self { name: HEXLOWER.encode(&name), count: 0 }
    }

    fn fresh(&mut self) -> Vec<u8> {
        self.count += 1;
        format!("boss check {} {}\n", self.name, self.count).into_bytes()
    }
}
