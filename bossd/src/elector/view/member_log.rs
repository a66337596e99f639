//! The changes of the members for the history: departures, losses, returns, and what changed in
//! the list. Only the leader records them, and it tells the others, so that all members show the
//! same. The oldest change is forgotten first. If one member has very many, its oldest one is, so that
//! an unstable link does not push out everything else. Observers can push out only half of the others.

mod checks;
mod demotes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use control::history::MemberEvent;
use control::model;
use election::{GivenRole, Member, Members, NodeId, Roles};

use crate::clock::utc;
use crate::elector::peers::presence::{ChangeId, MOST_CHANGES, RecordedChange};

/// The events of a node that is no member any more, and of one that is.
const REMOVED: &str = "removed";
const ADDED: &str = "added";
/// The events of a member's presence.
pub const LEFT: &str = "left";
pub const LOST: &str = "lost";
pub const BACK: &str = "back";
/// The event of a member that has lost its state directory (M5).
const NEW_DISK: &str = "new-disk";
/// The event of a member that gets a role or has given it up (G3, G6).
pub const ROLE: &str = "role";

/// A member with at most so many changes is not unstable.
const USUAL: usize = 8;
/// How long the status has a remark about a new state directory, in seconds.
const REMARKED_S: u64 = 24 * 60 * 60;

/// All known changes. Each picture has a copy, so they are shared.
#[derive(Debug, Clone, Default)]
pub struct MemberLog {
    changes: Arc<BTreeMap<ChangeId, MemberEvent>>,
    /// The absences and failures whose last change is forgotten, by member and subject. Otherwise a leader
    /// would record them again and again if there are more than the log keeps.
    lasting: Arc<BTreeSet<(String, String)>>,
    observers: Arc<BTreeSet<String>>,
}

impl MemberLog {
    /// Sets which members are observers now.
    pub fn set_observers<'n>(&mut self, names: impl Iterator<Item = &'n str>) {
        self.observers = Arc::new(names.map(str::to_owned).collect());
    }

    /// Records a change as the leader of this term.
    pub fn record(&mut self, term: u64, change: MemberEvent) {
        let last = self.changes.range((term, 0)..=(term, u32::MAX)).next_back();
        let number = last.map_or(0, |((_, number), _)| number.saturating_add(1));
        self.add((term, number), change);
    }

    /// Learns what a leader has recorded.
    pub fn learn(&mut self, wall_s: u64, changes: Vec<RecordedChange>) {
        for RecordedChange { id, ago_s, member, event, text } in changes {
            if !self.changes.contains_key(&id) {
                let at_s = wall_s.saturating_sub(ago_s);
                self.add(id, MemberEvent { at_s, member, event, text });
            }
        }
    }

    /// Returns all changes, for the saved history.
    pub(super) fn saved(&self) -> Vec<(ChangeId, MemberEvent)> {
        self.changes.iter().map(|(id, change)| (*id, change.clone())).collect()
    }

    pub(super) fn add(&mut self, id: ChangeId, change: MemberEvent) {
        let changes = Arc::make_mut(&mut self.changes);
        changes.insert(id, change);
        while changes.len() > MOST_CHANGES {
            let Some(oldest) = to_forget(changes, &self.observers) else { return };
            let Some(forgotten) = changes.remove(&oldest) else { return };
            if forgotten.event == REMOVED {
                Arc::make_mut(&mut self.lasting).retain(|(member, _)| *member != forgotten.member);
            }
            let Some(subject) = subject(&forgotten) else { continue };
            let (lasting, key) =
                (Arc::make_mut(&mut self.lasting), key(&forgotten.member, subject));
            if [LEFT, LOST, checks::ILL, demotes::UNSAFE].contains(&forgotten.event.as_str()) {
                lasting.insert(key);
            } else {
                lasting.remove(&key);
            }
        }
    }

    /// Returns the changes after this one, or all of them, for the other members.
    pub fn after(&self, wall_s: u64, known: Option<ChangeId>) -> Vec<RecordedChange> {
        let new = self.changes.iter().filter(|(id, _)| known.is_none_or(|known| **id > known));
        let recorded = |(id, change): (&ChangeId, &MemberEvent)| RecordedChange {
            id: *id,
            ago_s: wall_s.saturating_sub(change.at_s),
            member: change.member.clone(),
            event: change.event.clone(),
            text: change.text.clone(),
        };
        new.map(recorded).collect()
    }

    pub fn latest(&self) -> Option<ChangeId> {
        self.changes.last_key_value().map(|(id, _)| *id)
    }

    /// Returns whether the last change of this member's presence was that it left or was lost.
    pub fn is_away(&self, member: &str) -> bool {
        let mut latest = self.changes.values().rev().filter(|it| it.member == member);
        let latest = latest.find(|it| is_presence(&it.event));
        latest.map_or_else(|| self.lasts(member, member), |it| it.event != BACK)
    }

    /// Returns whether the log has forgotten the beginning of an absence or a failure, and not its end.
    fn lasts(&self, member: &str, subject: &str) -> bool {
        self.lasting.contains(&key(member, subject))
    }

    /// Returns a remark about each of these members that has lost its state directory in the last
    /// day. It gets its vote back within a second, so nothing else in the status would show that.
    pub fn new_disks(&self, wall_s: u64, members: &[model::Member]) -> Vec<String> {
        let remark = |member: &model::Member| {
            let mut latest = self.changes.values().rev().filter(|it| it.event == NEW_DISK);
            let at_s = latest.find(|it| it.member == member.name)?.at_s;
            let vote = match (member.voter, member.returns_as) {
                (true, _) if member.store.is_some() && !member.votes_now() => "",
                (true, _) => ", and has its vote back",
                (false, Some(_)) => ", and gets its vote back when it has caught up",
                (false, None) => "",
            };
            let (name, at) = (&member.name, utc(at_s));
            let is_recent = wall_s.saturating_sub(at_s) < REMARKED_S;
            let what = if member.store.is_some() { "record" } else { "state directory" };
            is_recent.then(|| format!("{name} has had a new {what} since {at}{vote}"))
        };
        members.iter().filter_map(remark).collect()
    }

    /// Returns the changes for display, the newest first. Two leaders may have recorded the same.
    pub fn tell(&self) -> Vec<MemberEvent> {
        let mut known = BTreeMap::<&str, &str>::new();
        let news = self.changes.values().filter(|change| {
            let event = change.event.as_str();
            subject(change).is_none_or(|subject| known.insert(subject, event) != Some(event))
        });
        let mut told: Vec<_> = news.cloned().collect();
        told.reverse();
        told
    }
}

/// Returns which change a full log forgets.
fn to_forget(
    changes: &BTreeMap<ChangeId, MemberEvent>,
    observers: &BTreeSet<String>,
) -> Option<ChangeId> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for change in changes.values() {
        *counts.entry(&change.member).or_default() += 1;
    }
    let most = counts.values().copied().max().unwrap_or_default();
    let is_of_observer = |it: &MemberEvent| observers.contains(&it.member);
    let of_observers = changes.values().filter(|it| is_of_observer(it)).count();
    let may_go = |it: &MemberEvent| match most {
        ..=USUAL => of_observers <= MOST_CHANGES / 2 || is_of_observer(it),
        _ => counts.get(&*it.member) == Some(&most),
    };
    changes.iter().find(|(_, it)| may_go(it)).map(|(id, _)| *id)
}

/// Returns what a change begins or ends: the absence of a member, or the failure of a check or a demote.
fn subject(change: &MemberEvent) -> Option<&str> {
    let absence = is_presence(&change.event).then_some(change.member.as_str());
    absence.or_else(|| checks::subject(change)).or_else(|| demotes::subject(change))
}

/// Returns the text of a change up to the name of its member, as in "check web of alpha".
fn up_to_member(change: &MemberEvent) -> Option<&str> {
    let of_member = format!(" of {}", change.member);
    let at = change.text.find(&format!("{of_member} "))?;
    Some(&change.text[..at + of_member.len()])
}

fn key(member: &str, subject: &str) -> (String, String) {
    (member.to_owned(), subject.to_owned())
}

fn is_presence(event: &str) -> bool {
    [LEFT, LOST, BACK].contains(&event)
}

/// Returns the differences between two lists of members, which happen at this time.
pub fn list_changes(at_s: u64, before: &Members, after: &Members) -> Vec<MemberEvent> {
    let change = |member: &str, (event, text): (&str, String)| MemberEvent {
        at_s,
        member: member.to_owned(),
        event: event.to_owned(),
        text: format!("{member} {text}"),
    };
    let removed = before.iter().filter(|(name, _)| after.find(name).is_none());
    let removed = removed.map(|(name, _)| change(name.as_str(), (REMOVED, "was removed".into())));
    let others = after.iter().flat_map(|(name, now)| {
        let changes = before.find(name).map_or_else(|| vec![added(now)], |was| changed(was, now));
        changes.into_iter().map(|what| change(name.as_str(), what)).collect::<Vec<_>>()
    });
    removed.chain(others).collect()
}

/// Returns the differences between two assignments of the roles, which happen at this time.
pub fn role_changes(at_s: u64, before: &Roles, after: &Roles) -> Vec<MemberEvent> {
    let change = |member: &NodeId, what: String| MemberEvent {
        at_s,
        member: member.to_string(),
        event: ROLE.to_owned(),
        text: format!("{member} {what}"),
    };
    let is_new = |member: &NodeId, now: &GivenRole| {
        before.given.get(member).is_none_or(|was| was.epoch != now.epoch)
    };
    let over = before.given.iter().filter(|(member, _)| !after.given.contains_key(*member));
    let over = over.map(|(member, was)| change(member, format!("has given up {}", was.role)));
    let new = after.given.iter().filter(|(member, now)| is_new(member, now));
    let new = new.map(|(member, now)| change(member, format!("has the role {}", now.role)));
    over.chain(new).collect()
}

fn added(now: &Member) -> (&'static str, String) {
    let later = now.returns_as.map(|kind| format!(", and becomes {} soon", kind.name()));
    (ADDED, format!("was added as {}{}", now.kind.name(), later.unwrap_or_default()))
}

fn changed(was: &Member, now: &Member) -> Vec<(&'static str, String)> {
    let has_new_disk = was.incarnation.is_some() && was.incarnation != now.incarnation;
    let kind = now.kind.name();
    let mut found = Vec::new();
    if has_new_disk {
        // M5: the change of the kind belongs to it.
        let vote = now.returns_as.map(|_| ", and gets its vote back soon");
        let what = if now.address.is_store() { "record" } else { "state directory" };
        let text = format!("has a new {what}{}", vote.unwrap_or_default());
        found.push((NEW_DISK, text));
    } else if was.kind != now.kind && was.returns_as == Some(now.kind) {
        found.push(("kind", format!("is up to date and votes: {kind}")));
    } else if was.kind != now.kind {
        found.push(("kind", format!("is now {kind}")));
    }
    if was.address != now.address {
        found.push(("address", format!("has the address {}", now.address)));
    }
    found
}

#[cfg(test)]
mod tests {
    use election::{Address, Epoch, Incarnation, Kind, RoleName};

    use super::*;

    fn presence(member: &str, event: &str) -> MemberEvent {
        let (member, event) = (member.to_owned(), event.to_owned());
        MemberEvent { at_s: 100, text: format!("{member} {event}"), member, event }
    }

    fn texts(log: &MemberLog) -> Vec<String> {
        log.tell().into_iter().map(|change| change.text).collect()
    }

    #[test]
    fn more_members_can_be_away_than_the_log_keeps() {
        let names: Vec<_> = (0..2 * MOST_CHANGES).map(|number| format!("web-{number}")).collect();
        let mut log = MemberLog::default();
        for (event, is_away) in [(LOST, true), (BACK, false)] {
            for name in &names {
                log.record(1, presence(name, event));
            }
            assert!(names.iter().all(|name| log.is_away(name) == is_away), "{event}");
        }
    }

    #[test]
    fn all_members_show_what_each_leader_has_recorded_and_nothing_twice() {
        let (mut alpha, mut beta) = (MemberLog::default(), MemberLog::default());
        alpha.record(1, presence("gamma", LEFT));
        beta.learn(1_000, alpha.after(160, None));
        assert!(beta.is_away("gamma") && !beta.is_away("alpha"));
        assert_eq!(beta.tell()[0].at_s, 940, "by its own clock");
        let known = alpha.latest();
        alpha.record(1, presence("gamma", BACK));
        assert!(!alpha.is_away("gamma"));
        // Alpha is lost before it has told this, and beta sees gamma too.
        beta.record(2, presence("gamma", BACK));
        beta.record(2, presence("alpha", LOST));
        alpha.learn(1_000, beta.after(1_000, None));
        beta.learn(1_000, alpha.after(1_000, known));
        assert_eq!(texts(&alpha), ["alpha lost", "gamma back", "gamma left"]);
        assert_eq!(texts(&alpha), texts(&beta));
    }

    #[test]
    fn a_new_state_directory_is_remarked_for_a_day() {
        let golden = include_str!("../../../../control/tests/status.json");
        let status: model::Status = serde_json::from_str(golden).expect("the golden document");
        let mut members = status.members;
        let beta = members.iter().position(|member| member.name == "beta").expect("a member");
        let mut log = MemberLog::default();
        log.record(1, presence("alpha", LOST));
        log.record(1, presence("beta", NEW_DISK));
        log.record(1, presence("omega", NEW_DISK));
        (members[beta].voter, members[beta].returns_as) = (false, Some(model::Kind::Voter));
        let waits = log.new_disks(100, &members);
        let wanted = "beta has had a new state directory since 1970-01-01 00:01:40 UTC, and gets";
        assert!(waits.len() == 1 && waits[0].starts_with(wanted), "{waits:?}");
        (members[beta].voter, members[beta].returns_as) = (true, None);
        let votes = log.new_disks(99 + REMARKED_S, &members);
        assert!(votes.len() == 1 && votes[0].ends_with(", and has its vote back"), "{votes:?}");
        assert_eq!(log.new_disks(100 + REMARKED_S, &members), Vec::<String>::new());
    }

    #[test]
    fn an_unstable_link_does_not_push_out_the_changes_of_other_members() {
        let mut log = MemberLog::default();
        log.record(1, presence("delta", "removed"));
        for round in 0..200 {
            log.record(1, presence("beta", if round % 2 == 0 { LOST } else { BACK }));
        }
        assert_eq!((log.changes.len(), log.latest()), (MOST_CHANGES, Some((1, 200))));
        assert_eq!(texts(&log).last().map(String::as_str), Some("delta removed"));
    }

    #[test]
    fn a_restart_of_all_observers_does_not_push_out_the_changes_of_the_voters() {
        let mut log = MemberLog::default();
        let names: Vec<_> = (0..200).map(|number| format!("web-{number}")).collect();
        log.set_observers(names.iter().map(String::as_str));
        log.record(1, presence("beta", LOST));
        for (name, event) in names.iter().flat_map(|name| [(name, LEFT), (name, BACK)]) {
            log.record(1, presence(name, event));
        }
        let texts = texts(&log);
        assert_eq!([&texts[0], &texts[MOST_CHANGES - 1]], ["web-199 back", "beta lost"]);
    }

    #[test]
    fn a_return_does_not_push_out_the_loss_before_it() {
        let mut log = MemberLog::default();
        for number in 0..MOST_CHANGES {
            log.record(1, presence(&format!("web-{number}"), ADDED));
        }
        log.record(1, presence("beta", LOST));
        log.record(1, presence("beta", BACK));
        assert_eq!(texts(&log)[..2], ["beta back", "beta lost"]);
    }

    #[test]
    fn a_member_that_moves_to_another_role_is_told_once() {
        let roles = |given: &[(&str, &str, u64)]| {
            let given = given.iter().map(|(member, role, epoch)| {
                let (role, epoch) = (RoleName::new(role), Epoch(*epoch));
                let given = GivenRole { role, epoch, incarnation: Incarnation(1), ending: false };
                (NodeId::new(member), given)
            });
            Roles { given: given.collect(), last: Epoch(9), ..Roles::default() }
        };
        let before = roles(&[("alpha", "green", 1), ("beta", "red", 2), ("gamma", "red", 3)]);
        let after = roles(&[("alpha", "green", 1), ("beta", "green", 4), ("delta", "red", 5)]);
        let changes = role_changes(7, &before, &after);
        let texts: Vec<_> = changes.iter().map(|change| change.text.as_str()).collect();
        let told = ["gamma has given up red", "beta has the role green", "delta has the role red"];
        assert_eq!(texts, told);
        assert!(changes.iter().all(|change| (change.at_s, change.event.as_str()) == (7, ROLE)));
        let mut ending = after.clone();
        ending.given.values_mut().for_each(|given| given.ending = true);
        assert!(role_changes(7, &after, &ending).is_empty(), "it still has the role");
    }

    #[test]
    fn each_change_of_the_list_is_a_sentence() {
        let member = |port, kind| Member::new(Address::Host("host".to_owned(), port), kind, 0);
        let list = |members: Vec<(&str, Member)>| {
            let members = members.into_iter().map(|(name, member)| (NodeId::new(name), member));
            Members::new(members).expect("valid")
        };
        let voter =
            |port| Member { incarnation: Some(Incarnation(1)), ..member(port, Kind::Voter) };
        let before = list(vec![("alpha", voter(1)), ("beta", voter(2)), ("gamma", voter(3))]);
        let waits = Member { returns_as: Some(Kind::Voter), ..member(4, Kind::Observer) };
        let wiped = Member { incarnation: Some(Incarnation(2)), ..waits.clone() };
        let after = list(vec![("alpha", voter(9)), ("beta", wiped.clone()), ("delta", waits)]);
        let said = |before, after| -> Vec<String> {
            list_changes(7, before, after).into_iter().map(|change| change.text).collect()
        };
        assert_eq!(
            said(&before, &after),
            [
                "gamma was removed",
                "alpha has the address host:9",
                "beta has a new state directory, and gets its vote back soon",
                "beta has the address host:4",
                "delta was added as observer, and becomes voter soon",
            ]
        );
        let restored = Member { kind: Kind::Voter, returns_as: None, ..wiped };
        let again = list(vec![("alpha", voter(9)), ("beta", restored), ("delta", voter(4))]);
        assert_eq!(said(&after, &again)[0], "beta is up to date and votes: voter");
        assert_eq!(said(&again, &again), Vec::<String>::new());
        let [old, new] = [1, 2].map(|life| {
            let record = Member::new(Address::Store("run:/bin/store".to_owned()), Kind::Witness, 0);
            let record = Member { incarnation: Some(Incarnation(life)), ..record };
            list(vec![("alpha", voter(1)), ("beta", voter(2)), ("tie", record)])
        });
        assert_eq!(said(&old, &new), ["tie has a new record"]);
    }
}
