//! `[hooks]`: what runs at a transition, and what happens if an urgent demote fails.

use std::path::Path;

use election::Span;

use super::check::parse_span_within;
use super::file::Table;
use super::paths::{check_path, command_line};
use super::places::DefaultDirectories;
use super::problems::{Located, Location, Problems};
use super::values::Mistake;
use super::{HooksConfig, OnFenceFailure, RunnerSetting};

pub(super) fn check_hooks(
    table: &Table<'_>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Option<HooksConfig> {
    let timeout = table.time(
        "timeout",
        |text| parse_span_within(text, SHORTEST_HOOK_TIMEOUT, LONGEST_HOOK_TIMEOUT),
        problems,
    );
    let runners = [
        ("auto", RunnerSetting::Auto),
        ("systemd", RunnerSetting::Systemd),
        ("direct", RunnerSetting::Direct),
    ];
    let runner = table.choice("runner", &runners, problems);
    let usual = format!("{}/hooks.d", DefaultDirectories::of(directory).files);
    Some(HooksConfig {
        directory: check_path(table, "directory", &usual, directory, problems),
        timeout: timeout.map_or(DEFAULT_HOOK_TIMEOUT, |given| given.value),
        runner: runner.map_or(RunnerSetting::Auto, |given| given.value),
        on_fence_failure: check_on_fence_failure(table, directory, problems)?,
    })
}

/// Called where bossd cannot reboot the host. An emergency is too late to find that out.
pub(super) fn refuse_reboot(table: &Table<'_>, problems: &mut Problems<'_>) {
    let key = table.value("on-fence-failure");
    let Some(given) = key.filter(|given| given.value.as_str() == Some("reboot")) else { return };
    let message = "on-fence-failure = \"reboot\" needs the permission to reboot this host, which \
                   bossd does not have";
    let help = "run bossd as root with CAP_SYS_BOOT, which its unit has; or write on-fence-failure = \
                \"stop-units\"";
    problems.add(&given.at, Mistake::new(message, help));
}

/// The values of `on-fence-failure`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FailureAction {
    Alarm,
    StopUnits,
    Reboot,
    Command,
}

fn check_on_fence_failure(
    table: &Table<'_>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Option<OnFenceFailure> {
    let before = problems.count();
    let words = [
        ("alarm", FailureAction::Alarm),
        ("stop-units", FailureAction::StopUnits),
        ("reboot", FailureAction::Reboot),
        ("command", FailureAction::Command),
    ];
    let action = table.choice("on-fence-failure", &words, problems);
    let argv = table.strings("escalation-command", problems);
    let timeout = table.time(
        "escalation-timeout",
        |text| parse_span_within(text, SHORTEST_ESCALATION, LONGEST_HOOK_TIMEOUT),
        problems,
    );
    if problems.count() > before {
        return None;
    }
    let chosen = action.as_ref().map_or(FailureAction::Alarm, |action| action.value);
    if let Some(Located { at, .. }) = action.filter(|action| action.value == FailureAction::Command)
    {
        let argv = check_escalation_command(argv, &at, directory, problems);
        if timeout.is_none() {
            let message = "on-fence-failure = \"command\" needs `escalation-timeout`";
            let help = "set how much of the fence window the command gets: escalation-timeout = \
                        \"200ms\"";
            problems.add(&at, Mistake::new(message, help));
        }
        return Some(OnFenceFailure::Command { argv: argv?, timeout: timeout?.value });
    }
    let has_no_effect = |at: &Location, key: &str, word: &str| {
        let message = format!("`{key}` has no effect with on-fence-failure = \"{word}\"");
        let help = "remove it, or write on-fence-failure = \"command\"";
        (at.clone(), Mistake::new(message, help))
    };
    let word = words.iter().find(|(_, action)| *action == chosen).map_or("alarm", |(word, _)| word);
    let mut wrong = Vec::new();
    if let Some(argv) = argv.filter(|argv| !argv.value.is_empty()) {
        wrong.push(has_no_effect(&argv.at, "escalation-command", word));
    }
    if let (Some(timeout), FailureAction::Alarm) = (&timeout, chosen) {
        wrong.push(has_no_effect(&timeout.at, "escalation-timeout", word));
    }
    for (at, wrong) in wrong {
        problems.add(&at, wrong);
    }
    let kept = |default| timeout.as_ref().map_or(default, |timeout| timeout.value);
    let chosen = match chosen {
        FailureAction::StopUnits => OnFenceFailure::StopUnits { timeout: kept(STOPPING_UNITS) },
        FailureAction::Reboot => OnFenceFailure::Reboot { timeout: kept(REBOOTING) },
        FailureAction::Alarm | FailureAction::Command => OnFenceFailure::Alarm,
    };
    (problems.count() == before).then_some(chosen)
}

fn check_escalation_command(
    given: Option<Located<Vec<Located<&str>>>>,
    command: &Location,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Option<Vec<String>> {
    let words = given.map_or_default(|given| given.value);
    if words.is_empty() {
        let message = "on-fence-failure = \"command\" needs `escalation-command`";
        let help = "write escalation-command = [\"/usr/local/sbin/isolate\", \"--now\"]";
        problems.add(command, Mistake::new(message, help));
        return None;
    }
    command_line(&words, directory, problems)
}

const DEFAULT_HOOK_TIMEOUT: Span = Span::from_secs(30);
/// On a busy host, a shell takes about this long to start.
const SHORTEST_HOOK_TIMEOUT: Span = Span::from_millis(100);
/// A hook that takes longer hangs, and a switchover must end.
const LONGEST_HOOK_TIMEOUT: Span = Span::from_secs(3600);
/// Time to list the units, stop and kill them, and see each of them end (PROTOCOL.md 4, Fencing).
const STOPPING_UNITS: Span = Span::from_millis(300);
/// Time to write the log line and call the kernel.
const REBOOTING: Span = Span::from_millis(100);
/// A process needs longer to start.
const SHORTEST_ESCALATION: Span = Span::from_millis(10);
