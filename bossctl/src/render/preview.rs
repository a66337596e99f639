//! Formats a preview: the expected result of a change, and which nodes could be boss.

use std::collections::BTreeMap;

use control::names::NAMED;
use control::preview::{Candidate, Preview};

use super::page::Page;

pub fn preview(preview: &Preview) -> String {
    let mut page = Page::new(false);
    page.item("order", &format!("{}, as predicted by {}", preview.order, preview.leader));
    let boss = match (&preview.boss, preview.epoch) {
        (Some(boss), Some(epoch)) => format!("{boss}, epoch {epoch}"),
        (Some(boss), None) => boss.clone(),
        (None, _) => "none".to_owned(),
    };
    page.item("boss", &boss);
    page.item(if preview.accepted { "yes" } else { "no" }, &preview.text);
    if !preview.candidates.is_empty() {
        page.blank();
        page.text.push_str(&candidates(preview));
    }
    page.text
}

/// Formats the nodes that could be boss, and the reason for each that could not.
pub fn candidates(preview: &Preview) -> String {
    let mut page = Page::new(false);
    let mut with_reason = BTreeMap::<_, Vec<_>>::new();
    for candidate in &preview.candidates {
        with_reason.entry(&candidate.why_not).or_default().push(&candidate.node);
    }
    for Candidate { node, fit: _, why_not } in &preview.candidates {
        let alike = &with_reason[why_not];
        let could = match why_not {
            // Observers can be hundreds.
            Some(_) if alike.len() > NAMED && alike[0] != node => continue,
            Some(why) if alike.len() > NAMED => {
                format!("could not be boss: {why}; the same holds for {} more", alike.len() - 1)
            }
            None if preview.successor.as_ref() == Some(node) => "would take over".to_owned(),
            None => "could be boss".to_owned(),
            Some(why) => format!("could not be boss: {why}"),
        };
        page.wrapped("", 2, &format!("{node} {could}"));
    }
    page.text
}

#[cfg(test)]
mod tests {
    use super::super::page::COLUMNS;
    use super::*;

    fn golden() -> Preview {
        let golden = include_str!("../../../control/tests/preview.json");
        serde_json::from_str(golden).expect("golden")
    }

    #[test]
    fn a_preview_is_shown_with_each_candidate() {
        let text = preview(&golden());
        assert_eq!(text, include_str!("../../tests/preview.txt"));
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS));
    }

    #[test]
    fn hundreds_with_the_same_reason_have_one_line() {
        let mut many = golden();
        let why_not = Some("it is an observer".to_owned());
        let observer = |number| Candidate {
            node: format!("db-{number}"),
            fit: false,
            why_not: why_not.clone(),
        };
        many.candidates.extend((0..297).map(observer));
        let more = "  db-0 could not be boss: it is an observer; the same holds for 296 more\n";
        assert_eq!(candidates(&many), candidates(&golden()) + more);
    }

    #[test]
    fn a_preview_names_the_successor_and_has_no_control_characters() {
        let mut hostile = golden();
        (hostile.accepted, hostile.successor) = (true, Some("beta".to_owned()));
        hostile.candidates[1].why_not = Some("\x1b[2Jdrained".to_owned());
        let text = preview(&hostile);
        assert!(text.contains("\n  beta would take over\n"), "{text}");
        assert!(!text.contains('\x1b'), "{text:?}");
    }
}
