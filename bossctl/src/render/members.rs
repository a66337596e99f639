//! Formats the list of members: where each one is, since when, and what it runs. Observers that are not
//! members follow below.

use std::collections::BTreeMap;

use control::model::{CheckState, GoneObserver, Kind, Level, Member, Observers, Status};

use super::page::{Page, date, wall_clock};
use super::selection::Selection;
use super::{ROWS, has_trouble, kind};

const TROUBLE: &str = "`bossctl member list --trouble`";
const HEADER: [&str; 6] = ["member", "kind", "address", "since", "bossd", "certificate"];

/// Formats the selected members as a table, or their problems if only these were asked for.
pub fn members(status: &Status, selection: &Selection<'_>) -> String {
    let members = selection.members(status);
    let mut page = Page::new(false);
    if selection.trouble {
        problems(status, &members, &mut page);
    } else if !members.is_empty() {
        table(&members, &mut page);
    }
    if members.len() > ROWS {
        sums(&members, selection, &mut page);
    }
    observers(status, selection, &mut page);
    if page.text.is_empty() {
        page.line("none");
    }
    if selection.trouble && selection.names.is_empty() {
        beyond_the_list(status, &mut page);
    }
    page.text
}

fn table(members: &[&Member], page: &mut Page) {
    let mut rows = vec![HEADER.map(str::to_owned)];
    rows.extend(members.iter().map(|member| {
        let unknown = || "-".to_owned();
        let certificate = member.certificate.as_ref().map(|it| it.not_after_s);
        let certificate = certificate.and_then(|end| u64::try_from(end).ok());
        [
            member.name.clone(),
            kind(member.kind).to_owned(),
            super::address(member).map_or_else(unknown, str::to_owned),
            member.since_s.map_or_else(unknown, date),
            member.version.clone().unwrap_or_else(unknown),
            certificate.map_or_else(unknown, |end| format!("until {}", date(end))),
        ]
    }));
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let widths: Vec<usize> = (0..HEADER.len()).map(|column| width(column).unwrap_or(0)).collect();
    for row in &rows {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        page.line(&cells.collect::<Vec<_>>().join("  "));
    }
}

/// Adds one line for each member with what is wrong there.
fn problems(status: &Status, members: &[&Member], page: &mut Page) {
    for member in members {
        let away = (!member.connected).then(|| super::link(status, member));
        let failing = member.checks.iter().filter(|check| check.state == CheckState::Failing);
        let failing = failing.map(|check| {
            let said = check.said.as_ref().map_or_default(|said| format!(": {said}"));
            format!("check {} fails{said}", check.name)
        });
        let mut all: Vec<_> = away.into_iter().chain(failing).chain(super::notes(member)).collect();
        all.extend(member.alarm.iter().map(|alarm| alarm.text.clone()));
        let text = format!("{} ({}): {}", member.name, kind(member.kind), all.join("; "));
        page.wrapped("", 2, &text);
    }
}

/// Says where to look for the problems that the list cannot have.
fn beyond_the_list(status: &Status, page: &mut Page) {
    if status.is_attached() {
        page.wrapped("", 0, "An attached observer does not know the others: ask a voter.");
    } else if status.posture.level != Level::Safe {
        page.wrapped("", 0, "The cluster is not SAFE: `bossctl status` has the reasons.");
    }
}

/// Adds the sums of a long list.
fn sums(members: &[&Member], selection: &Selection<'_>, page: &mut Page) {
    let (all, troubled) = (members.len(), members.iter().filter(|it| has_trouble(it)).count());
    let lost = members.iter().filter(|member| !member.connected).count();
    let text = match troubled {
        _ if selection.trouble => format!("{all} members, {lost} of them not connected"),
        0 => format!("{all} members"),
        _ => format!("{all} members, the first {troubled} with a problem: {TROUBLE}"),
    };
    page.wrapped("", 2, &text);
}

/// Adds the observers that are not members: their number, or the names of those that were asked for.
fn observers(status: &Status, selection: &Selection<'_>, page: &mut Page) {
    if selection.is_all() {
        if let Some(sum) = attached(status) {
            page.wrapped("", 0, &format!("and {sum}"));
        }
        return;
    }
    let all = &status.observers;
    let Observers { troubled, also_troubled, gone, names, .. } = selection.observers(all);
    for observer in troubled {
        page.wrapped("", 2, &format!("{}: {}", observer.name, observer.problem()));
    }
    let mut list = |label: &str, names: &[String]| {
        if !names.is_empty() {
            page.wrapped("", 2, &format!("{label}: {}", names.join(", ")));
        }
    };
    list("with a problem (run `bossctl status` on them)", &also_troubled);
    let mut by_time = BTreeMap::<_, Vec<_>>::new();
    for GoneObserver { name, since_s } in gone {
        by_time.entry(wall_clock(since_s)).or_default().push(name);
    }
    for (since, names) in by_time {
        list(&format!("gone since {since}"), &names);
    }
    list("attached observers", &names);
    let (counted, named) = if selection.trouble {
        (all.in_trouble, all.troubled.len() + all.also_troubled.len())
    } else {
        (all.attached, all.names.len())
    };
    let unnamed = usize::try_from(counted).unwrap_or(usize::MAX).saturating_sub(named);
    let also_gone = usize::try_from(all.also_gone).unwrap_or(usize::MAX);
    for (count, what) in [(unnamed, "attached observers"), (also_gone, "that are gone")] {
        if count > 0 && selection.kind.is_none_or(|kind| kind == Kind::Observer) {
            page.wrapped("", 2, &format!("{count} more {what} are only counted, and may fit too"));
        }
    }
}

/// Counts the observers that are not members. Returns `None` without any.
pub(super) fn attached(status: &Status) -> Option<String> {
    let observers = &status.observers;
    let sums = observers.sums()?;
    let are_well =
        observers.in_trouble == 0 && observers.gone.is_empty() && observers.also_gone == 0;
    Some(if are_well { sums } else { format!("{sums}: {TROUBLE}") })
}

#[cfg(test)]
mod tests {
    use control::model::TroubledObserver;

    use super::*;

    fn golden() -> Status {
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
    }

    #[test]
    fn each_member_has_a_row_with_what_is_known_of_it() {
        let text = members(&golden(), &Selection::default());
        assert_eq!(text, include_str!("../../tests/members.txt"));
    }

    #[test]
    fn a_thousand_attached_observers_are_counted_until_they_are_asked_for() {
        let mut status = golden();
        status.observers.attached = 1_000;
        status.observers.names = (0..1_000).map(|number| format!("web-{number}")).collect();
        let text = members(&status, &Selection::default());
        assert!(text.ends_with("\nand 1000 attached observers\n"), "{text}");
        let names = ["web-99*".to_owned()];
        let text = members(&status, &Selection { names: &names, ..Selection::default() });
        assert_eq!(text.matches("web-99").count(), 11, "{text}");
        let names = ["nobody".to_owned()];
        let text = members(&status, &Selection { names: &names, ..Selection::default() });
        assert_eq!(text, "none\n");
    }

    #[test]
    fn each_attached_observer_in_trouble_is_found_by_its_name_and_a_cut_list_says_so() {
        let mut status = golden();
        let text = "w-2: its disk is full".to_owned();
        status.observers = Observers {
            attached: 4,
            in_trouble: 2,
            at: Vec::new(),
            troubled: vec![TroubledObserver { name: "w-2".to_owned(), text }],
            names: ["w-1", "w-2", "w-3", "x-4"].map(str::to_owned).to_vec(),
            also_troubled: vec!["w-3".to_owned()],
            gone: vec![GoneObserver { name: "w-5".to_owned(), since_s: 1_790_000_000 }],
            also_gone: 0,
        };
        let lines = |status: &Status, name: &str, trouble| {
            let text =
                members(status, &Selection { names: &[name.to_owned()], kind: None, trouble });
            text.lines().map(|line| line.trim().to_owned()).collect::<Vec<_>>()
        };
        let all = [
            "w-2: its disk is full",
            "with a problem (run `bossctl status` on them): w-3",
            "gone since 2026-09-21 14:13 UTC: w-5",
            "attached observers: w-1",
        ];
        assert_eq!(lines(&status, "w-*", false), all);
        assert_eq!(lines(&status, "w-*", true), all[..3]);
        assert_eq!(lines(&status, "w-3", true), all[1..2]);
        assert_eq!(lines(&status, "w-1", true), ["none"]);
        status.observers.in_trouble = 4;
        assert!(lines(&status, "w-1", true)[0].starts_with("2 more attached observers are only"));
        status.observers.also_gone = 9;
        assert!(lines(&status, "w-1", true)[1].starts_with("9 more that are gone"));
        let voters = Selection { kind: Some(Kind::Voter), ..Selection::default() };
        assert!(!members(&status, &voters).contains("observer"));
    }

    #[test]
    fn a_long_list_has_a_sum_and_says_what_is_wrong_beginning_with_the_surprises() {
        let mut status = golden();
        let mut observer = status.members[0].clone();
        (observer.kind, observer.voter, observer.connected) = (Kind::Observer, false, false);
        (observer.incarnation, observer.last_seen_ms) = (None, None);
        for number in 0..297 {
            status.members.push(Member { name: format!("db-{number}"), ..observer.clone() });
        }
        status.members[298].last_seen_ms = Some(4_000);
        (status.members[299].connected, status.members[299].hooks_ok) = (true, Some(false));
        let trouble = Selection { trouble: true, kind: Some(Kind::Observer), names: &[] };
        let text = members(&status, &trouble);
        let lines: Vec<_> = text.lines().map(str::trim).collect();
        assert_eq!(lines[0], "db-296 (observer): cannot run its hooks");
        assert!(lines[1].starts_with("db-295 (observer): lost 4"), "{text}");
        assert_eq!(lines[2], "db-0 (observer): never seen");
        assert_eq!(lines[297], "297 members, 296 of them not connected");
        assert!(lines[298].starts_with("The cluster is not SAFE"), "{text}");
        status.members[1].address = bossd::config::nowhere();
        assert!(members(&status, &trouble).ends_with("ask a voter.\n"));
        let text = members(&status, &Selection::default());
        assert!(text.contains("300 members, the first 299 with a problem"), "{text}");
    }

    #[test]
    fn a_long_name_is_listed_whole() {
        let mut status = golden();
        status.members[0].name = "web-frontend-production-001".to_owned();
        assert!(members(&status, &Selection::default()).contains(&status.members[0].name));
    }
}
