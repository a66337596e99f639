//! Selects members and attached observers by their names, their kind and whether they need attention,
//! because a cluster can have a thousand of them.

use std::collections::BTreeSet;

use control::model::{CheckState, Kind, Member, Observers, Presence, Status};

use super::ROWS;

/// Which members and observers to list. The default lists them all.
#[derive(Clone, Copy, Debug, Default)]
pub struct Selection<'a> {
    /// Names, in which `*` stands for any text. Without any, all names fit.
    pub names: &'a [String],
    pub kind: Option<Kind>,
    /// Only those with a problem.
    pub trouble: bool,
}

impl Selection<'_> {
    pub(super) fn is_all(&self) -> bool {
        self.names.is_empty() && self.kind.is_none() && !self.trouble
    }

    /// Returns the selected members in the order in which they joined. In a long list, those with a problem
    /// come first.
    pub fn members<'s>(&self, status: &'s Status) -> Vec<&'s Member> {
        let fits = |member: &&Member| {
            self.fits(&member.name, member.kind) && (!self.trouble || has_trouble(member))
        };
        let mut members: Vec<_> = status.members.iter().filter(fits).collect();
        if members.len() > ROWS {
            members.sort_by_key(|member| urgency(member));
        }
        members
    }

    /// Returns the lists of the observers that are not members, with only the selected ones. In them, `names`
    /// has only those without a problem.
    pub(crate) fn observers(&self, all: &Observers) -> Observers {
        let fits = |name: &str| self.fits(name, Kind::Observer);
        let notable: BTreeSet<_> = all.to_look_at().into_iter().collect();
        let mut some = all.clone();
        some.troubled.retain(|it| fits(&it.name));
        some.also_troubled.retain(|name| fits(name));
        some.gone.retain(|it| fits(&it.name));
        some.names.retain(|name| !self.trouble && fits(name) && !notable.contains(name.as_str()));
        some
    }

    fn fits(&self, name: &str, kind: Kind) -> bool {
        let is_named = self.names.is_empty() || self.names.iter().any(|it| matches(it, name));
        is_named && self.kind.is_none_or(|wanted| wanted == kind)
    }
}

/// Returns whether this member has a problem that an operator should look at.
pub(crate) fn has_trouble(member: &Member) -> bool {
    !member.connected
        || member.alarm.is_some()
        || member.vote_lost.is_some()
        || member.hooks_ok == Some(false)
        || member.held_off.as_ref().is_some_and(|held_off| !held_off.only_if_lost)
        || member.checks.iter().any(|check| check.state == CheckState::Failing)
}

/// Returns a key that puts the members first that need an operator most. One that was stopped, or has
/// never run, is less of a surprise.
pub(crate) fn urgency(member: &Member) -> u8 {
    match (has_trouble(member), member.connected) {
        (false, _) => 4,
        (true, _) if member.voter => 0,
        (true, true) => 1,
        (true, false) if member.presence == Some(Presence::Left) => 3,
        (true, false) if member.incarnation.is_none() && member.last_seen_ms.is_none() => 3,
        (true, false) => 2,
    }
}

/// Returns whether the name has this pattern. A `*` stands for any text, also for none.
fn matches(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| name.strip_prefix(first)) else {
        return false;
    };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three_nodes() -> Status {
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
    }

    #[test]
    fn a_star_stands_for_any_text() {
        for (pattern, name, fits) in [
            ("web-1", "web-1", true),
            ("web-1", "web-10", false),
            ("web-*", "web-10", true),
            ("web-*", "web", false),
            ("*-1", "web-1", true),
            ("*", "web-1", true),
            ("w*b*1", "web-1", true),
            ("w*b*b", "web", false),
            ("**", "web", true),
            ("", "web", false),
        ] {
            assert_eq!(matches(pattern, name), fits, "{pattern} {name}");
        }
    }

    #[test]
    fn members_are_selected_by_name_and_kind() {
        let (status, names) = (three_nodes(), ["*a".to_owned()]);
        let selected = |selection: Selection<'_>| {
            let members = selection.members(&status);
            members.into_iter().map(|member| member.name.clone()).collect::<Vec<_>>()
        };
        assert_eq!(selected(Selection::default()), ["alpha", "beta", "gamma"]);
        let kind = Some(Kind::Witness);
        assert_eq!(selected(Selection { names: &names, kind, trouble: false }), ["gamma"]);
        let names = ["al*".to_owned(), "beta".to_owned()];
        let selection = Selection { names: &names, ..Selection::default() };
        assert_eq!(selected(selection), ["alpha", "beta"]);
    }

    #[test]
    fn with_a_thousand_members_those_in_trouble_come_first() {
        let mut status = three_nodes();
        for number in 0..1_000 {
            let mut observer = status.members[0].clone();
            observer.name = format!("observer-{number}");
            observer.kind = Kind::Observer;
            observer.connected = number != 700;
            status.members.push(observer);
        }
        let all = Selection::default().members(&status);
        assert_eq!(all.len(), 1_003);
        let trouble = Selection { trouble: true, kind: Some(Kind::Observer), names: &[] };
        let troubled = trouble.members(&status);
        assert!(troubled.iter().any(|member| member.name == "observer-700"));
        assert!(troubled.iter().all(|member| has_trouble(member)));
        let place = all.iter().position(|member| member.name == "observer-700").expect("listed");
        assert!(place < status.members.iter().filter(|member| has_trouble(member)).count());
    }
}
