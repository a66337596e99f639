//! Adds up what the members say about their observers.

use std::collections::{BTreeMap, BTreeSet};

use control::model::{AttachedAt, GoneObserver, Observers, TroubledObserver};

use super::{NameDigest, ObserverList};

/// Adds up the lists of these members.
pub fn sum<'l>(lists: impl IntoIterator<Item = (String, &'l ObserverList)>) -> Observers {
    let lists: Vec<_> = lists.into_iter().collect();
    let mut sum = Observers::default();
    let (mut in_trouble, mut gone) = (Vec::new(), BTreeMap::<&String, u64>::new());
    for (member, list) in &lists {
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
            sum.at.push(AttachedAt { member: member.clone(), attached: *attached });
        }
    }
    // One that has just moved is at two members for a moment.
    sum.attached = sum.attached.saturating_sub(once_each(&mut sum.names, |name| name));
    let twice = once_each(&mut in_trouble, |name| name);
    sum.in_trouble = sum.in_trouble.saturating_sub(twice).min(sum.attached);
    once_each(&mut sum.troubled, |it| &it.name);
    in_trouble.retain(|name| sum.troubled.binary_search_by(|it| it.name.cmp(name)).is_err());
    sum.also_troubled = in_trouble;
    sum.troubled = rarest_first(sum.troubled, |it| (&it.name, &it.text));
    if !gone.is_empty() || sum.also_gone > 0 {
        let attached = Whereabouts::of(lists.iter().map(|(_, list)| *list));
        let gone = gone.into_iter().filter(|(name, _)| !attached.may_have(name));
        sum.gone =
            gone.map(|(name, since_s)| GoneObserver { name: name.clone(), since_s }).collect();
        if attached.lacks_some {
            sum.also_gone = 0;
        }
    }
    sum
}

/// Which observers are attached to some member.
#[derive(Debug, Default)]
pub struct Whereabouts {
    names: BTreeSet<String>,
    unnamed: BTreeSet<NameDigest>,
    /// A member has only counted some.
    lacks_some: bool,
}

impl Whereabouts {
    pub fn of<'l>(lists: impl IntoIterator<Item = &'l ObserverList>) -> Self {
        let mut all = Self::default();
        for ObserverList { attached, names, unnamed, .. } in lists {
            all.names.extend(names.iter().cloned());
            all.unnamed.extend(unnamed);
            all.lacks_some |= usize::try_from(*attached) != Ok(names.len() + unnamed.len());
        }
        all
    }

    pub fn may_have(&self, name: &str) -> bool {
        self.lacks_some || self.names.contains(name) || self.unnamed.contains(&NameDigest::of(name))
    }
}

/// Orders problems so that each kind comes once before any comes again, the rarest first. `parts` returns
/// the name of the observer and the text. Texts are of one kind if they differ only in that name and in
/// numbers.
pub(super) fn rarest_first<T>(problems: Vec<T>, parts: impl Fn(&T) -> (&str, &str)) -> Vec<T> {
    let mut kinds = BTreeMap::<String, Vec<T>>::new();
    for problem in problems {
        let (name, text) = parts(&problem);
        let kind = text.replace(name, "").replace(|it: char| it.is_ascii_digit(), "");
        kinds.entry(kind).or_default().push(problem);
    }
    let mut ranked = Vec::new();
    for kind in kinds.into_values() {
        let count = kind.len();
        ranked.extend(kind.into_iter().enumerate().map(|(turn, problem)| ((turn, count), problem)));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, problem)| problem).collect()
}

/// Sorts a list, and removes the entries whose name was there before. Returns their number.
fn once_each<T>(list: &mut Vec<T>, name: impl Fn(&T) -> &String) -> u32 {
    let listed = list.len();
    list.sort_by(|one, other| name(one).cmp(name(other)));
    list.dedup_by(|one, other| name(one) == name(other));
    u32::try_from(listed - list.len()).unwrap_or(u32::MAX)
}
