//! The observers that are attached to this member, and what the other members say about theirs. Members
//! tell each other in their reports of health ([`crate::elector::peers::health`]). The election's thread
//! passes these bytes on and does not read them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use control::model::{AttachedAt, Observers, TroubledObserver};
use serde::{Deserialize, Serialize};

use super::wire::{Report, cut_trouble};
use crate::state::SchemaError;
use crate::state::extensions::{decode, to_bytes};

/// The longest list of names, in bytes, so that it fits into a report of health. More observers are only
/// counted.
const LONGEST_NAMES: usize = 16 * 1024;
/// The number of observers whose problems a member tells. The sum is right with more.
const MOST_TROUBLED: usize = 16;
const SHARED: &str = "several servers have this name: give each its own name and certificate";

/// The observers of one member. Only those count for which it is the first choice, so that the sum over
/// all members has each once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverList {
    pub attached: u32,
    pub in_trouble: u32,
    /// The names of some of them, with their problems.
    pub troubled: Vec<(String, String)>,
    pub names: Vec<String>,
}

impl ObserverList {
    pub fn of_bytes(bytes: &[u8]) -> Result<Self, SchemaError> {
        decode(bytes).map(|(list, _)| list)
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
    connections: u64,
    has_changed: bool,
}

#[derive(Debug)]
struct ObserverConnection {
    number: u64,
    incarnation: u128,
    report: Report,
}

impl Attached {
    /// Adds an observer. Returns the number of its connection. The report of the newest one counts.
    pub fn add(&self, name: &str, incarnation: u128, report: Report) -> u64 {
        let mut present = lock(&self.present);
        present.connections += 1;
        let number = present.connections;
        let open = present.observers.entry(name.to_owned()).or_default();
        open.reserve_exact(1);
        open.push(ObserverConnection { number, incarnation, report: shortened(report) });
        present.has_changed = true;
        number
    }

    /// Handles a new report, or the end of the connection for `None`.
    pub fn set(&self, name: &str, connection: u64, report: Option<Report>) {
        let mut present = lock(&self.present);
        let Some(open) = present.observers.get_mut(name) else { return };
        match (open.iter_mut().find(|it| it.number == connection), report) {
            (Some(known), Some(report)) => known.report = shortened(report),
            _ => open.retain(|it| it.number != connection),
        }
        if open.is_empty() {
            present.observers.remove(name);
        }
        present.has_changed = true;
    }

    /// Updates what others see, if something has changed. Returns the number of observers before and
    /// after that.
    pub fn tell(&self) -> Option<(u32, u32)> {
        let list = {
            let mut present = lock(&self.present);
            if !std::mem::take(&mut present.has_changed) {
                return None;
            }
            present.list()
        };
        let after = list.attached;
        let bytes = (after > 0).then(|| Arc::from(to_bytes(&list)));
        let mut told = lock(&self.told);
        let before = told.list.attached;
        *told = PublishedList { list: Arc::new(list), bytes };
        Some((before, after))
    }

    pub fn told(&self) -> PublishedList {
        lock(&self.told).clone()
    }
}

impl Present {
    fn list(&self) -> ObserverList {
        let mut list = ObserverList::default();
        let mut room = LONGEST_NAMES;
        for (name, open) in &self.observers {
            let Some(newest) = open.last().filter(|it| it.report.is_first) else { continue };
            list.attached += 1;
            let is_shared = open.iter().any(|it| it.incarnation != newest.incarnation);
            if let Some(trouble) = is_shared.then_some(SHARED).or(newest.report.trouble.as_deref())
            {
                list.in_trouble += 1;
                if list.troubled.len() < MOST_TROUBLED {
                    list.troubled.push((name.clone(), trouble.to_owned()));
                }
            }
            // The length precedes the name.
            room = room.saturating_sub(name.len() + 1);
            if room > 0 {
                list.names.push(name.clone());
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
    for (member, list) in lists {
        let ObserverList { attached, in_trouble, troubled, names } = list;
        sum.attached = sum.attached.saturating_add(*attached);
        sum.in_trouble = sum.in_trouble.saturating_add(*in_trouble);
        sum.names.extend(names.iter().cloned());
        sum.troubled.extend(
            troubled
                .iter()
                .map(|(name, text)| TroubledObserver { name: name.clone(), text: text.clone() }),
        );
        if *attached > 0 {
            sum.at.push(AttachedAt { member, attached: *attached });
        }
    }
    // One that has just moved is at two members for a moment.
    sum.attached = sum.attached.saturating_sub(once_each(&mut sum.names, |name| name));
    sum.in_trouble = sum.in_trouble.saturating_sub(once_each(&mut sum.troubled, |it| &it.name));
    sum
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
mod tests {
    use super::*;
    use crate::elector::peers::health::Health;

    fn report(is_first: bool, trouble: Option<&str>) -> Report {
        Report { is_first, trouble: trouble.map(str::to_owned) }
    }

    #[test]
    fn each_observer_counts_once_and_a_late_end_of_an_old_connection_removes_nothing() {
        let (alpha, beta) = (Attached::default(), Attached::default());
        let old = alpha.add("web-1", 1, report(true, None));
        alpha.add("web-1", 1, report(true, Some("web-1: its disk is full")));
        alpha.add("web-2", 1, report(false, None));
        beta.add("web-1", 1, report(false, None));
        let second = beta.add("web-2", 1, report(true, None));
        alpha.set("web-1", old, None);
        assert_eq!((alpha.tell(), beta.tell(), beta.tell()), (Some((0, 1)), Some((0, 1)), None));
        let lists = [("alpha", alpha.told().list), ("beta", beta.told().list)];
        let all = sum(lists.iter().map(|(member, list)| ((*member).to_owned(), &**list)));
        assert_eq!((all.attached, all.in_trouble, all.at.len()), (2, 1, 2));
        assert_eq!(all.names, ["web-1", "web-2"]);
        assert_eq!(all.troubled[0].text, "web-1: its disk is full");
        let moved = sum(["alpha", "gamma"].map(|member| (member.to_owned(), &*lists[0].1)));
        let counts = (moved.attached, moved.in_trouble, moved.troubled.len());
        assert_eq!(counts, (1, 1, 1), "one member has not yet told that it has left");
        beta.set("web-2", second, None);
        assert_eq!(beta.tell(), Some((1, 0)));
        assert_eq!(beta.told().bytes, None);
    }

    #[test]
    fn two_servers_with_one_name_are_a_problem_and_either_can_stay() {
        let attached = Attached::default();
        attached.add("web-1", 1, report(true, None));
        let second = attached.add("web-1", 2, report(true, None));
        attached.tell();
        assert_eq!(attached.told().list.troubled, [("web-1".to_owned(), SHARED.to_owned())]);
        attached.set("web-1", second, None);
        assert_eq!(attached.tell(), Some((1, 1)));
        assert_eq!(attached.told().list.in_trouble, 0);
    }

    #[test]
    fn the_list_of_thousands_fits_into_a_report_of_health() {
        let attached = Attached::default();
        for number in 0..4_000 {
            let name = format!("a-long-name-of-an-observer-{number:04}");
            attached.add(&name, 1, report(true, Some(&"ä".repeat(1_000))));
        }
        assert_eq!(attached.tell(), Some((0, 4_000)));
        let PublishedList { list, bytes } = attached.told();
        let health = Health { observers: bytes, ..Health::default() };
        let (read, _) = Health::of_body(&health.to_body(Vec::new())).expect("valid");
        let read = ObserverList::of_bytes(&read.observers.expect("there are some")).expect("valid");
        assert_eq!(read, *list);
        assert_eq!((read.attached, read.in_trouble, read.troubled.len()), (4_000, 4_000, 16));
        assert!((400..4_000).contains(&read.names.len()), "{}", read.names.len());
    }
}
