//! Formats the result of a reload: the applied changes, those that need a restart and those that
//! differ from the cluster, or all errors with their positions.

use std::fmt::Write;

use control::names::NAMED;
use control::reload::{Change, Effect, ReloadOutcome};

use super::page::plain;

/// Formats a successful reload.
pub fn reload(reload: &ReloadOutcome) -> String {
    let ReloadOutcome { node, changes, notes, .. } = reload;
    let mut text = String::new();
    let of = |effect| changes.iter().filter(move |change| change.effect == effect);
    if changes.is_empty() {
        let _ = writeln!(text, "{}: reloaded, without any changes", plain(node));
    } else {
        let _ = writeln!(text, "{}: reloaded", plain(node));
    }
    part(&mut text, "applied", of(Effect::Taken));
    part(&mut text, "needs a restart", of(Effect::Restart));
    // An old file can lack hundreds of members.
    part(&mut text, "differs from the cluster", of(Effect::Cluster).take(NAMED));
    if let more @ 1.. = of(Effect::Cluster).skip(NAMED).count() {
        let _ = writeln!(text, "  and {more} more: `bossctl apply --dry-run` lists them");
    }
    for note in notes {
        let _ = writeln!(text, "note: {}", plain(note));
    }
    text
}

/// Formats the errors of a failed reload.
pub fn problems(reload: &ReloadOutcome) -> String {
    let mut text = format!("{}: not reloaded, and nothing has changed:", plain(&reload.node));
    for problem in &reload.problems {
        for line in problem.lines() {
            let _ = write!(text, "\n{}", plain(line));
        }
    }
    text
}

fn part<'a>(text: &mut String, title: &str, changes: impl Iterator<Item = &'a Change>) {
    let mut changes = changes.peekable();
    if changes.peek().is_none() {
        return;
    }
    let _ = writeln!(text, "{title}:");
    for Change { key, old, new, effect: _, why } in changes {
        let shown = |value: &Option<String>| plain(value.as_deref().unwrap_or("none"));
        let (old, new) = (shown(old), shown(new));
        let _ = writeln!(text, "  {}: {old} -> {new}", plain(key));
        if let Some(why) = why {
            let _ = writeln!(text, "    {}", plain(why));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_lists_the_effect_of_each_changed_key() {
        let golden = include_str!("../../../control/tests/reload.json");
        let text = reload(&serde_json::from_str(golden).expect("golden"));
        assert_eq!(text, include_str!("../../tests/reload.txt"));
        let nothing =
            ReloadOutcome { node: "beta".to_owned(), taken: true, ..ReloadOutcome::default() };
        assert_eq!(reload(&nothing), "beta: reloaded, without any changes\n");
    }

    #[test]
    fn hundreds_of_differences_from_the_cluster_are_counted() {
        let change = |number| Change {
            key: format!("member.db-{number}"),
            old: None,
            new: None,
            effect: Effect::Cluster,
            why: None,
        };
        let changes = (0..297).map(change).collect();
        let text = reload(&ReloadOutcome { changes, ..ReloadOutcome::default() });
        assert_eq!(text.lines().count(), NAMED + 3, "{text}");
        assert!(text.contains("and 289 more"), "{text}");
    }

    #[test]
    fn problems_keep_their_lines_and_have_no_control_characters() {
        let refused = ReloadOutcome {
            node: "beta".to_owned(),
            problems: vec![
                "f:1:2: m\n    x\u{1b}[2J\n    ^\n    help: h".to_owned(),
                "g: m".to_owned(),
            ],
            ..ReloadOutcome::default()
        };
        assert_eq!(
            problems(&refused),
            "beta: not reloaded, and nothing has changed:\nf:1:2: m\n    \
             x?[2J\n    ^\n    help: h\ng: m"
        );
    }
}
