//! The observers that are attached to this member, and the list of them for the others. Members tell each
//! other in their reports of health ([`crate::elector::peers::health`]). The election's thread passes these
//! bytes on and does not read them.

mod sums;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use election::{Extensions, Moment, Span};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use self::sums::rarest_first;
pub use self::sums::{Whereabouts, sum};
use super::relay::MOST;
use super::wire::{Report, cut_trouble};
use crate::clock;
use crate::state::SchemaError;
use crate::state::extensions::{decode, encode, from_bytes, to_bytes};

/// The longest list of names, in bytes, so that it fits into a report of health. It includes the
/// digests.
const LONGEST_NAMES: usize = 16 * 1024;
/// With more observers, digests would leave too little room for the names of those in trouble.
const MOST_DIGESTS: usize = 3_000;
/// The number of observers whose problems a member tells. Of the others it tells the names.
const MOST_TROUBLED: usize = 16;
/// The most bytes of a time in the list.
const LONGEST_TIME: usize = 10;
/// An observer that has only moved is in the list of its next member within this time.
const MOVES_WITHIN: Span = Span::from_secs(10);
/// How long an observer counts as gone. It may have been switched off for good.
const REMEMBERED: Span = Span::from_secs(3_600);
/// The extension of the list that has its [`More`].
const MORE: u16 = 1;
/// The extension with the number of those that are gone and not named.
const ALSO_GONE: u16 = 2;
/// The extension with the digests of those that are attached and not named.
const UNNAMED: u16 = 3;
/// A single one may have been on its way.
const SIGNS_OF_A_CLONE: u8 = 2;
const SHARED: &str = "several servers have this name: give each its own name and certificate";

/// The observers of one member. Only those count for which it is the first choice, so that the sum over
/// all members has each once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverList {
    pub attached: u32,
    pub in_trouble: u32,
    /// The names of some of them, with their problems.
    pub troubled: Vec<(String, String)>,
    /// Those with a problem come first.
    pub names: Vec<String>,
    #[serde(skip)]
    more: More,
    #[serde(skip)]
    also_gone: u32,
    #[serde(skip)]
    unnamed: Vec<NameDigest>,
}

/// Stands for a name that does not fit. It shows that an observer has moved here, and so is not gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct NameDigest([u8; 4]);

impl NameDigest {
    fn of(name: &str) -> Self {
        Self(digest(&SHA256, name.as_bytes()).as_ref().first_chunk().copied().unwrap_or_default())
    }
}

/// What earlier versions do not tell.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct More {
    /// How many of the first names are those of observers with a problem.
    troubled_names: usize,
    /// The observers whose connection has ended, with the time in seconds since 1970.
    gone: Vec<(String, u64)>,
}

impl ObserverList {
    pub fn of_bytes(bytes: &[u8]) -> Result<Self, SchemaError> {
        let (list, extensions): (Self, _) = decode(bytes)?;
        let more = extensions.get(&MORE).map(|more| from_bytes(more)).transpose()?;
        let also_gone = extensions.get(&ALSO_GONE).map(|count| from_bytes(count)).transpose()?;
        let unnamed = extensions.get(&UNNAMED).map(|digests| from_bytes(digests)).transpose()?;
        Ok(Self {
            more: more.unwrap_or_default(),
            also_gone: also_gone.unwrap_or(0),
            unnamed: unnamed.unwrap_or_default(),
            ..list
        })
    }

    /// Returns `None` if there is nothing to tell.
    fn to_bytes(&self) -> Option<Arc<[u8]>> {
        let extensions = Extensions::from([
            (MORE, to_bytes(&self.more)),
            (ALSO_GONE, to_bytes(&self.also_gone)),
            (UNNAMED, to_bytes(&self.unnamed)),
        ]);
        (*self != Self::default()).then(|| encode(self, &extensions).into())
    }
}

/// The list that others see. It changes at most once a second.
#[derive(Debug, Clone, Default)]
pub struct PublishedList {
    pub list: Arc<ObserverList>,
    /// The same, encoded. `None` if there is no observer.
    pub bytes: Option<Arc<[u8]>>,
}

#[derive(Debug, Default)]
pub struct Attached {
    present: Mutex<Present>,
    told: Mutex<PublishedList>,
}

#[derive(Debug, Default)]
struct Present {
    /// By name, the open connections, the newest one last. The connection of a host that has rebooted stays
    /// open for a while.
    observers: BTreeMap<String, Vec<ObserverConnection>>,
    /// Those that were counted here, and have no connection any more.
    gone: BTreeMap<String, Gone>,
    connections: u64,
    has_changed: bool,
}

#[derive(Debug)]
struct Gone {
    at: Moment,
    /// The same in seconds since 1970.
    at_s: u64,
    is_told: bool,
}

#[derive(Debug)]
struct ObserverConnection {
    number: u64,
    incarnation: u128,
    report: Report,
    /// Its signs of life since the newest connection of this name began.
    signs: u8,
}

impl Attached {
    /// Adds an observer. Returns the number of its connection. The report of the newest one counts.
    pub fn add(&self, name: &str, incarnation: u128, report: Report) -> u64 {
        let mut present = lock(&self.present);
        present.connections += 1;
        let number = present.connections;
        present.gone.remove(name);
        let open = present.observers.entry(name.to_owned()).or_default();
        for older in open.iter_mut() {
            older.signs = 0;
        }
        open.reserve_exact(1);
        open.push(ObserverConnection { number, incarnation, report: shortened(report), signs: 0 });
        present.has_changed = true;
        number
    }

    /// Handles a new report, or the end of the connection for `None`.
    pub fn set(&self, name: &str, connection: u64, report: Option<Report>) {
        let mut present = lock(&self.present);
        let Some(open) = present.observers.get_mut(name) else { return };
        let was_counted = open.last().is_some_and(|newest| newest.report.is_first);
        match (open.iter_mut().find(|it| it.number == connection), report) {
            (Some(known), Some(report)) => known.report = shortened(report),
            _ => open.retain(|it| it.number != connection),
        }
        if open.is_empty() {
            present.observers.remove(name);
            if was_counted && present.gone.len() < MOST {
                let gone = Gone { at: clock::now(), at_s: clock::wall_s(), is_told: false };
                present.gone.insert(name.to_owned(), gone);
            }
        }
        present.has_changed = true;
    }

    /// Handles a sign of life. A clone has the same incarnation, like a host that has rebooted, but the older
    /// connection stays alive.
    pub fn heard(&self, name: &str, connection: u64) {
        let mut present = lock(&self.present);
        let Some([older @ .., _]) = present.observers.get_mut(name).map(Vec::as_mut_slice) else {
            return;
        };
        if let Some(alive) = older.iter_mut().find(|it| it.number == connection) {
            alive.signs = alive.signs.saturating_add(1);
            present.has_changed = true;
        }
    }

    /// Updates what others see, if something has changed. `is_elsewhere` says whether an observer
    /// without a connection here may be well.
    pub fn tell(&self, now: Moment, is_elsewhere: impl Fn(&str) -> bool) {
        let list = {
            let mut present = lock(&self.present);
            present.age(now, is_elsewhere);
            if !std::mem::take(&mut present.has_changed) {
                return;
            }
            present.list()
        };
        let bytes = list.to_bytes();
        *lock(&self.told) = PublishedList { list: Arc::new(list), bytes };
    }

    pub fn told(&self) -> PublishedList {
        lock(&self.told).clone()
    }
}

impl Present {
    /// Begins and ends the time in which those that are gone are told. One that has moved is forgotten,
    /// because it would seem gone whenever its next member is.
    fn age(&mut self, now: Moment, is_elsewhere: impl Fn(&str) -> bool) {
        let has_changed = &mut self.has_changed;
        self.gone.retain(|name, gone| {
            let is_told = gone.at.plus(MOVES_WITHIN).over_when_either(now);
            let has_ended = gone.at.plus(REMEMBERED).over_when_either(now);
            let is_kept = !(has_ended || is_told && is_elsewhere(name));
            *has_changed |= !is_kept || is_told != gone.is_told;
            gone.is_told = is_told;
            is_kept
        });
    }

    /// Names those with a problem, then those that are gone, and then the others, as far as there is room.
    fn list(&self) -> ObserverList {
        let mut list = ObserverList::default();
        let (mut troubled, mut others) = (Vec::new(), Vec::new());
        for (name, open) in &self.observers {
            let Some(newest) = open.last().filter(|it| it.report.is_first) else { continue };
            list.attached += 1;
            let mut older = open.iter().rev().skip(1);
            let is_shared = older
                .any(|it| it.incarnation != newest.incarnation || it.signs >= SIGNS_OF_A_CLONE);
            match is_shared.then_some(SHARED).or(newest.report.trouble.as_deref()) {
                Some(trouble) => troubled.push((name.as_str(), trouble)),
                None => others.push(name.as_str()),
            }
        }
        list.in_trouble = u32::try_from(troubled.len()).unwrap_or(u32::MAX);
        let told = rarest_first(troubled.clone(), |it| *it).into_iter().take(MOST_TROUBLED);
        list.troubled = told.map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        let mut room = Room::for_observers(troubled.len() + others.len());
        for (name, _) in troubled {
            room.add_attached(name, &mut list);
        }
        list.more.troubled_names = list.names.len();
        for (name, gone) in self.gone.iter().filter(|(_, gone)| gone.is_told) {
            room.add_gone(name, gone.at_s, &mut list);
        }
        for name in others {
            room.add_attached(name, &mut list);
        }
        list
    }
}

/// What is left of [`LONGEST_NAMES`].
struct Room {
    bytes: usize,
    /// The bytes that are set aside for the digest of each attached observer; 0 if there are no digests.
    for_digest: usize,
}

impl Room {
    fn for_observers(attached: usize) -> Self {
        let for_digest = if attached <= MOST_DIGESTS { size_of::<NameDigest>() } else { 0 };
        Self { bytes: LONGEST_NAMES - attached * for_digest, for_digest }
    }

    fn add_attached(&mut self, name: &str, list: &mut ObserverList) {
        // The length precedes the name.
        if self.take((1 + name.len()).saturating_sub(self.for_digest)) {
            list.names.push(name.to_owned());
        } else if self.for_digest > 0 {
            list.unnamed.push(NameDigest::of(name));
        }
    }

    fn add_gone(&mut self, name: &str, at_s: u64, list: &mut ObserverList) {
        if self.take(1 + name.len() + LONGEST_TIME) {
            list.more.gone.push((name.to_owned(), at_s));
        } else {
            list.also_gone += 1;
        }
    }

    /// Once this fails, it always does.
    fn take(&mut self, bytes: usize) -> bool {
        self.bytes = self.bytes.saturating_sub(bytes);
        self.bytes > 0
    }
}

fn shortened(report: Report) -> Report {
    let trouble = report.trouble.map(|text| cut_trouble(&text));
    Report { trouble, ..report }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic aborts the process, so the data behind this lock is always consistent.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
