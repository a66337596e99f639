//! The observers that are attached to this member, and what the other members say about theirs. Members
//! tell each other in their reports of health ([`crate::elector::peers::health`]). The election's thread
//! passes these bytes on and does not read them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use control::model::{AttachedAt, GoneObserver, Observers, TroubledObserver};
use election::{Extensions, Moment, Span};
use serde::{Deserialize, Serialize};

use super::relay::MOST;
use super::wire::{Report, cut_trouble};
use crate::clock;
use crate::state::SchemaError;
use crate::state::extensions::{decode, encode, from_bytes, to_bytes};

/// The longest list of names, in bytes, so that it fits into a report of health. More observers are only
/// counted.
const LONGEST_NAMES: usize = 16 * 1024;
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
        Ok(Self { more: more.unwrap_or_default(), also_gone: also_gone.unwrap_or(0), ..list })
    }

    /// Returns `None` if there is nothing to tell.
    fn to_bytes(&self) -> Option<Arc<[u8]>> {
        let extensions = Extensions::from([
            (MORE, to_bytes(&self.more)),
            (ALSO_GONE, to_bytes(&self.also_gone)),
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

    fn list(&self) -> ObserverList {
        let (mut list, mut others) = (ObserverList::default(), Vec::new());
        let mut names = Vec::new();
        for (name, open) in &self.observers {
            let Some(newest) = open.last().filter(|it| it.report.is_first) else { continue };
            list.attached += 1;
            let mut older = open.iter().rev().skip(1);
            let is_shared = older
                .any(|it| it.incarnation != newest.incarnation || it.signs >= SIGNS_OF_A_CLONE);
            let trouble = is_shared.then_some(SHARED).or(newest.report.trouble.as_deref());
            let Some(trouble) = trouble else {
                others.push(name);
                continue;
            };
            list.in_trouble += 1;
            names.push(name);
            if list.troubled.len() < MOST_TROUBLED {
                list.troubled.push((name.clone(), trouble.to_owned()));
            }
        }
        let mut room = LONGEST_NAMES;
        // The length precedes the name.
        let mut fits = |name: &str, more: usize| {
            room = room.saturating_sub(name.len() + 1 + more);
            room > 0
        };
        let troubled = names.len();
        list.names = names.into_iter().chain(others).filter(|it| fits(it, 0)).cloned().collect();
        list.more.troubled_names = troubled.min(list.names.len());
        for (name, gone) in self.gone.iter().filter(|(_, gone)| gone.is_told) {
            if fits(name, LONGEST_TIME) {
                list.more.gone.push((name.clone(), gone.at_s));
            } else {
                list.also_gone += 1;
            }
        }
        list
    }
}

fn shortened(report: Report) -> Report {
    let trouble = report.trouble.map(|text| cut_trouble(&text));
    Report { trouble, ..report }
}

/// Adds up what the members say about their observers.
pub fn sum<'l>(lists: impl IntoIterator<Item = (String, &'l ObserverList)>) -> Observers {
    let mut sum = Observers::default();
    let (mut in_trouble, mut gone) = (Vec::new(), BTreeMap::<&String, u64>::new());
    for (member, list) in lists {
        let ObserverList { attached, troubled, names, more, .. } = list;
        sum.attached = sum.attached.saturating_add(*attached);
        sum.in_trouble = sum.in_trouble.saturating_add(list.in_trouble);
        sum.names.extend(names.iter().cloned());
        sum.troubled.extend(
            troubled
                .iter()
                .map(|(name, text)| TroubledObserver { name: name.clone(), text: text.clone() }),
        );
        let named = troubled.iter().map(|it| &it.0).chain(names.iter().take(more.troubled_names));
        in_trouble.extend(named.collect::<BTreeSet<_>>().into_iter().cloned());
        sum.also_gone = sum.also_gone.saturating_add(list.also_gone);
        for (name, at_s) in &more.gone {
            let latest = gone.entry(name).or_default();
            *latest = (*at_s).max(*latest);
        }
        if *attached > 0 {
            sum.at.push(AttachedAt { member, attached: *attached });
        }
    }
    // One that has just moved is at two members for a moment.
    sum.attached = sum.attached.saturating_sub(once_each(&mut sum.names, |name| name));
    let twice = once_each(&mut in_trouble, |name| name);
    sum.in_trouble = sum.in_trouble.saturating_sub(twice).min(sum.attached);
    once_each(&mut sum.troubled, |it| &it.name);
    in_trouble.retain(|name| sum.troubled.binary_search_by(|it| it.name.cmp(name)).is_err());
    sum.also_troubled = in_trouble;
    let gone = gone.into_iter().filter(|(name, _)| !may_have(&sum, name));
    sum.gone = gone.map(|(name, since_s)| GoneObserver { name: name.clone(), since_s }).collect();
    if sum.unnamed() > 0 {
        sum.also_gone = 0;
    }
    sum
}

/// Returns whether a [`sum`] has this observer, or lacks some names.
pub(super) fn may_have(sum: &Observers, name: &str) -> bool {
    usize::try_from(sum.attached) != Ok(sum.names.len())
        || sum.names.binary_search_by(|it| it.as_str().cmp(name)).is_ok()
}

/// Sorts a list, and removes the entries whose name was there before. Returns their number.
fn once_each<T>(list: &mut Vec<T>, name: impl Fn(&T) -> &String) -> u32 {
    let listed = list.len();
    list.sort_by(|one, other| name(one).cmp(name(other)));
    list.dedup_by(|one, other| name(one) == name(other));
    u32::try_from(listed - list.len()).unwrap_or(u32::MAX)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic aborts the process, so the data behind this lock is always consistent.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
