//! Formats the list of members: where each one is, since when, and what it runs. Observers that are not
//! members follow below.

use control::model::{Member, Status};

use super::page::{Page, date};
use super::selection::Selection;
use super::{NAME, kind};

const HEADER: [&str; 6] = ["member", "kind", "address", "since", "bossd", "certificate"];

/// Formats the selected members as a table.
pub fn members(status: &Status, selection: &Selection<'_>) -> String {
    let members = selection.members(status);
    let mut page = Page::new(false);
    if !members.is_empty() {
        table(&members, &mut page);
    }
    observers(status, selection, &mut page);
    if page.text.is_empty() {
        page.line("none");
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
            member.name.chars().take(NAME).collect(),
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

/// Adds the observers that are not members: their number, or the names of those that were asked for.
fn observers(status: &Status, selection: &Selection<'_>, page: &mut Page) {
    if selection.is_all() {
        if let Some(sum) = attached(status) {
            page.wrapped("", 0, &format!("and {sum}"));
        }
        return;
    }
    let (troubled, others): (Vec<_>, Vec<_>) = selection
        .observers(&status.observers)
        .into_iter()
        .partition(|(_, problem)| problem.is_some());
    for (name, problem) in troubled {
        page.wrapped("", 2, &format!("{name}: {}", problem.unwrap_or_default()));
    }
    if !others.is_empty() {
        let names: Vec<_> = others.iter().map(|(name, _)| *name).collect();
        page.wrapped("", 2, &format!("attached observers: {}", names.join(", ")));
    }
}

/// Counts the observers that are not members. Returns `None` without any.
pub(super) fn attached(status: &Status) -> Option<String> {
    let observers = &status.observers;
    let trouble = match observers.in_trouble {
        0 => String::new(),
        many => format!(", {many} of them with a problem: `bossctl member list --trouble`"),
    };
    (observers.attached > 0).then(|| format!("{} attached observers{trouble}", observers.attached))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_member_has_a_row_with_what_is_known_of_it() {
        let golden = include_str!("../../../control/tests/status.json");
        let status = serde_json::from_str(golden).expect("golden");
        let text = members(&status, &Selection::default());
        assert_eq!(text, include_str!("../../tests/members.txt"));
    }

    #[test]
    fn a_thousand_attached_observers_are_counted_until_they_are_asked_for() {
        let golden = include_str!("../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("golden");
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
}
