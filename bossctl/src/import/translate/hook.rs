//! Writes hooks: shell scripts that handle some events.

use keepalived_conf::finding::Kind;
use keepalived_conf::place::Place;

use super::findings::Findings;
use super::jobs::Job;
use super::toml::write_comment;

/// Returns the hook of the first server that needs one. All servers get the same hooks, so it says
/// if they need different ones. `all` has the hook of each server, and `at` the lines behind it.
pub(super) fn of_first(
    name: &str,
    job: &Job<'_>,
    mut all: Vec<Option<String>>,
    at: &[Place],
    findings: &mut Findings,
) -> Option<String> {
    let index = all.iter().position(Option::is_some)?;
    if all.iter().any(|other| *other != all[index]) {
        let text = format!(
            "The files of the servers differ here. The hook {name} does on all of them what that \
             of {} says. In a hook, `$BOSS_NODE` is the name of the server.",
            job.shares[index].site.name
        );
        findings.add(Kind::New, text, at.iter().cloned());
    }
    all.swap_remove(index)
}

/// Returns a hook that runs these lines for each event.
pub(super) fn text(comment: &str, events: &[(&str, Vec<String>)]) -> String {
    let mut text = String::from("#!/bin/sh\n");
    write_comment(comment, &mut text);
    text.push_str("case \"$1\" in\n");
    for (event, lines) in events.iter().filter(|(_, lines)| !lines.is_empty()) {
        text.push_str(event);
        text.push_str(")\n");
        for line in lines {
            text.push_str("    ");
            text.push_str(line);
            text.push('\n');
        }
        text.push_str("    ;;\n");
    }
    text + "esac\n"
}

/// Joins commands so that one that fails ends the event with a failure.
pub(super) fn all_must_succeed(mut commands: Vec<String>) -> Vec<String> {
    if let Some((_, first)) = commands.split_last_mut() {
        for command in first {
            command.push_str(" &&");
        }
    }
    commands
}

/// Joins commands so that each one runs, and the event fails if one of them has.
pub(super) fn all_are_tried(commands: Vec<String>) -> Vec<String> {
    if commands.len() < 2 {
        return commands;
    }
    let tried = commands.into_iter().map(|command| format!("{command} || status=$?"));
    let lines = std::iter::once("status=0".to_owned()).chain(tried);
    lines.chain(["exit $status".to_owned()]).collect()
}
