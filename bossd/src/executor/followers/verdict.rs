//! Decides from systemd's properties whether a unit runs, and why not. Pure. The hook that starts
//! the units uses it, and so do the checks during a reign.

use super::systemctl::Properties;
use super::units::job_of;

/// The properties to query for it.
pub(super) const ASKED: [&str; 18] = [
    "LoadState",
    "LoadError",
    "SubState",
    "Type",
    "Result",
    "ExecMainCode",
    "ExecMainStatus",
    "NRestarts",
    "RemainAfterExit",
    "RemainAfterElapse",
    "InactiveExitTimestampMonotonic",
    "ActiveExitTimestampMonotonic",
    "ExecMainStartTimestampMonotonic",
    "ExecMainExitTimestampMonotonic",
    "ConditionTimestampMonotonic",
    "ConditionResult",
    "AssertTimestampMonotonic",
    "AssertResult",
];

/// The result of starting a unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It runs, or it has completed its job.
    Runs,
    /// It runs, but not long enough to know that it works.
    Young,
    /// The same, and systemd has restarted it since its start: it has ended before.
    Restarted,
    /// It does not run at the moment, and systemd continues to try.
    Tries(String),
    /// Its start waits for other units. The target does not wait for a unit that comes after it.
    Queued,
    /// systemd reports no start and no failure of the unit itself: one of its dependencies is
    /// missing.
    NotBegun,
    /// It does not run, for this reason.
    Fails(String),
}

/// Returns the result of starting `unit`, from its properties `before` and `now`. `now_us` is the
/// time on the clock of systemd's timestamps.
pub(super) fn of_start(unit: &str, before: &Properties, now: &Properties, now_us: u64) -> Verdict {
    if let Some(why) = unloadable(unit, now) {
        return Verdict::Fails(why);
    }
    match text(now, "ActiveState") {
        "failed" => Verdict::Fails(reason(unit, now)),
        "activating" if is_restarted(now) => Verdict::Tries(reason(unit, now)),
        "deactivating" => Verdict::Tries("it stops again".to_owned()),
        "inactive" | "" if job_of(now).is_some() => Verdict::Queued,
        "inactive" | "" => {
            // The times are 0 again if systemd has unloaded the unit meanwhile.
            let changed = |property| number(now, property) > number(before, property);
            if changed("InactiveExitTimestampMonotonic") {
                // The unit was a job, and it is done.
                Verdict::Runs
            } else if changed("AssertTimestampMonotonic") && text(now, "AssertResult") == "no" {
                Verdict::Fails("one of its Assert settings is not met".to_owned())
            } else if changed("ConditionTimestampMonotonic") && text(now, "ConditionResult") == "no"
            {
                // Its configuration says to run only if the condition is met.
                Verdict::Runs
            } else {
                Verdict::NotBegun
            }
        }
        _ if restarts(now) > 0 && runs_for_us(now, now_us) < STEADY_US => Verdict::Restarted,
        // For other types, systemd waits until they report that they are ready.
        _ if ["simple", "exec", "idle"].contains(&text(now, "Type"))
            && runs_for_us(now, now_us) < SETTLED_US =>
        {
            Verdict::Young
        }
        _ => Verdict::Runs,
    }
}

/// Returns how often systemd has restarted the unit since it was last started in another way.
pub(super) fn restarts(now: &Properties) -> u64 {
    number(now, "NRestarts")
}

/// Returns how long the unit's main process has run, in microseconds.
pub(super) fn runs_for_us(now: &Properties, now_us: u64) -> u64 {
    now_us.saturating_sub(number(now, "ExecMainStartTimestampMonotonic"))
}

/// Returns whether a unit runs that another one needs.
pub(super) fn of_needed(unit: &str, now: &Properties) -> Verdict {
    match text(now, "ActiveState") {
        "active" | "reloading" => Verdict::Runs,
        "failed" => Verdict::Fails(reason(unit, now)),
        _ => unloadable(unit, now).map_or(Verdict::NotBegun, Verdict::Fails),
    }
}

/// Returns why a unit that the target starts does not run while this node is boss. `None` if it
/// runs, or has ended by itself, which is permitted.
pub(super) fn of_reign(unit: &str, now: &Properties) -> Option<String> {
    match text(now, "ActiveState") {
        _ if unloadable(unit, now).is_some() => None,
        "failed" => Some(reason(unit, now)),
        "activating" if is_restarted(now) => Some(reason(unit, now)),
        "inactive" if was_stopped(unit, now) => Some("it was stopped".to_owned()),
        _ => None,
    }
}

/// Returns why a unit with this name cannot be started at all, with the remedy.
pub(super) fn unloadable(unit: &str, now: &Properties) -> Option<String> {
    match text(now, "LoadState") {
        "masked" => Some(format!("it is masked: systemctl unmask {unit}")),
        "not-found" => Some("there is no such unit on this server".to_owned()),
        "error" | "bad-setting" => {
            // The error has the form of a bus error: its name, then the message in quotes.
            let error = text(now, "LoadError");
            let words = error.split_once('"').map_or(error, |(_, words)| words.trim_matches('"'));
            Some(format!("its file is invalid ({words}): systemd-analyze verify {unit}"))
        }
        _ => None,
    }
}

/// Returns whether systemd waits before it restarts the unit.
fn is_restarted(now: &Properties) -> bool {
    text(now, "SubState").starts_with("auto-restart")
}

/// Returns whether the unit was stopped, and did not end by itself. A service that becomes inactive
/// before its process ends was stopped. A unit without a process, or with none that it needs, does
/// not end by itself.
fn was_stopped(unit: &str, now: &Properties) -> bool {
    let left = number(now, "ActiveExitTimestampMonotonic");
    let ended = number(now, "ExecMainExitTimestampMonotonic");
    if unit.ends_with(".service") {
        return left > 0 && (left < ended || text(now, "RemainAfterExit") == "yes");
    }
    left > 0 && text(now, "RemainAfterElapse") != "no"
}

/// Explains the result that systemd reports.
fn reason(unit: &str, now: &Properties) -> String {
    let status = text(now, "ExecMainStatus");
    match text(now, "Result") {
        "exit-code" if !["", "0"].contains(&status) => format!("it exited with status {status}"),
        "exit-code" => "a step of its start or stop has failed".to_owned(),
        "signal" | "core-dump" => format!("it died of signal {status}"),
        "timeout" => "it was not ready within its timeout".to_owned(),
        "oom-kill" => "it was killed because memory ran out".to_owned(),
        "watchdog" => "it was killed by its watchdog".to_owned(),
        "start-limit-hit" => {
            format!("it has failed too often to be started again: systemctl reset-failed {unit}")
        }
        "" | "success" => "it has ended".to_owned(),
        other => format!("it has failed ({other})"),
    }
}

fn text<'p>(properties: &'p Properties, name: &str) -> &'p str {
    properties.get(name).map_or("", String::as_str)
}

fn number(properties: &Properties, name: &str) -> u64 {
    text(properties, name).parse().unwrap_or_default()
}

/// Most programs that cannot work have ended after this time. This delays nothing: the target is
/// the last hook, and its units already work meanwhile.
const SETTLED_US: u64 = 300_000;
/// A unit that has ended once has to run for longer. Only a promote that still runs sees this, so that
/// it delays no other.
const STEADY_US: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::super::systemctl::parse;
    use super::*;

    fn properties(text: &str) -> Properties {
        parse(&text.replace(' ', "\n")).pop().unwrap_or_default()
    }

    fn start(before: &str, now: &str) -> Verdict {
        of_start("a.service", &properties(before), &properties(now), 1_000_000)
    }

    #[test]
    fn a_start_has_succeeded_if_the_unit_runs_has_finished_or_was_skipped() {
        for now in [
            "ActiveState=active Type=notify",
            "ActiveState=active Type=simple ExecMainStartTimestampMonotonic=700000",
            // The target does not wait for this unit, because no ordering is set.
            "ActiveState=activating SubState=start",
            "ActiveState=inactive InactiveExitTimestampMonotonic=900000",
            "ActiveState=inactive ConditionTimestampMonotonic=9 ConditionResult=no",
        ] {
            assert_eq!(start("ActiveState=inactive", now), Verdict::Runs, "{now}");
        }
        let young = "ActiveState=active Type=simple ExecMainStartTimestampMonotonic=900000";
        assert_eq!(start("", young), Verdict::Young);
    }

    #[test]
    fn a_unit_that_was_restarted_has_to_run_for_a_second() {
        for kind in ["simple", "notify"] {
            let now = |start_us: u64, restarts: u64| {
                format!(
                    "ActiveState=active Type={kind} NRestarts={restarts} \
                     ExecMainStartTimestampMonotonic={start_us}"
                )
            };
            let of =
                |now: &str| of_start("a.service", &properties(""), &properties(now), 9_000_000);
            assert_eq!(of(&now(8_400_000, 4)), Verdict::Restarted, "{kind}");
            assert_eq!(of(&now(8_000_000, 4)), Verdict::Runs, "{kind}");
            assert_eq!(of(&now(8_400_000, 0)), Verdict::Runs, "{kind}");
        }
    }

    #[test]
    fn a_failed_start_is_reported_with_the_result_of_systemd() {
        let why = |now: &str| match start("", now) {
            Verdict::Fails(why) | Verdict::Tries(why) => why,
            other => panic!("{now}: {other:?}"),
        };
        let failed = "ActiveState=failed Result=exit-code ExecMainStatus=";
        assert_eq!(why(&format!("{failed}3")), "it exited with status 3");
        assert_eq!(why(&format!("{failed}0")), "a step of its start or stop has failed");
        let again = "ActiveState=activating SubState=auto-restart Result=signal ExecMainStatus=11";
        assert_eq!(why(again), "it died of signal 11");
        assert!(why("LoadState=masked").contains("systemctl unmask a.service"));
        assert!(why("LoadState=not-found").contains("no such unit"));
        assert!(why("LoadState=bad-setting LoadError=x\"no\"").contains("invalid (no)"));
        let asserted = "ActiveState=inactive AssertTimestampMonotonic=9 AssertResult=no";
        assert!(why(asserted).contains("Assert"));
    }

    #[test]
    fn a_unit_that_was_not_started_waits_for_a_dependency() {
        // The state is unchanged, so an earlier run does not count.
        let same = "ActiveState=inactive InactiveExitTimestampMonotonic=5 ConditionResult=no";
        assert_eq!(start(same, same), Verdict::NotBegun);
        assert_eq!(start("", "ActiveState=inactive"), Verdict::NotBegun);
        assert_eq!(start("", "ActiveState=inactive Job=7"), Verdict::Queued);
        // systemd has forgotten its earlier run meanwhile.
        assert_eq!(start(same, "ActiveState=inactive Job=7"), Verdict::Queued);
        assert_eq!(start(same, "ActiveState=inactive"), Verdict::NotBegun);
        let needed = |now: &str| of_needed("srv.mount", &properties(now));
        assert_eq!(needed(same), Verdict::NotBegun, "it is needed all the time");
        assert_eq!(needed("ActiveState=active"), Verdict::Runs);
        assert!(matches!(needed("ActiveState=failed Result=exit-code"), Verdict::Fails(_)));
    }

    #[test]
    fn a_unit_that_was_stopped_is_told_from_one_that_has_ended() {
        let left = |more: &str| {
            let now = format!("ActiveState=inactive ActiveExitTimestampMonotonic=50 {more}");
            of_reign("a.service", &properties(&now))
        };
        let stopped = Some("it was stopped".to_owned());
        assert_eq!(left("ExecMainExitTimestampMonotonic=51"), stopped);
        assert_eq!(left("ExecMainExitTimestampMonotonic=49"), None);
        assert_eq!(left("ExecMainExitTimestampMonotonic=49 RemainAfterExit=yes"), stopped);
        assert_eq!(
            of_reign("a.service", &properties("ActiveState=inactive")),
            None,
            "it never ran"
        );
        let mount = properties("ActiveState=inactive ActiveExitTimestampMonotonic=50");
        assert_eq!(of_reign("a.mount", &mount), stopped);
        assert_eq!(of_reign("a.service", &properties("ActiveState=active")), None);
        let failed = properties("ActiveState=failed Result=oom-kill");
        assert!(of_reign("a.service", &failed).is_some_and(|why| why.contains("memory")));
    }
}
