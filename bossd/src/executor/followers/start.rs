//! Starts the units that follow the boss at a promote, or when the target was stopped since. This
//! succeeds only if each unit that the target starts runs. Each unit that does not is reported with
//! its own reason.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};

use super::follow::{MOST_TO_TELL, to_tell};
use super::systemctl::{Properties, Systemctl};
use super::units::{Followers, UnitProperties, job_of, names};
use super::verdict::{self, Verdict};
use crate::clock;
use crate::executor::record::Record;

/// Returns when each unit runs. If one does not, the promote fails, and another node takes over.
pub(super) fn start(
    systemd: &Systemctl,
    target: &str,
    record: Option<&Record>,
    limit: Duration,
) -> Result<(), String> {
    start_all(systemd, Followers::of(target, &[]), target, record, limit)
}

/// Starts the target. `followers` are the units that have followed it before in this reign.
fn start_all(
    systemd: &Systemctl,
    mut followers: Followers,
    target: &str,
    record: Option<&Record>,
    limit: Duration,
) -> Result<(), String> {
    let keep = |followers: &Followers| {
        let kept = record.map_or(Ok(()), |record| record.keep(&followers.to_remember()));
        kept.map_err(|error| error.to_string())
    };
    let (begun, since_s) = (Instant::now(), clock::wall_s());
    let asks = systemd.until(begun + limit);
    let before = asks.ask(&mut followers, &verdict::ASKED)?;
    asks.find_lasting(&mut followers, &before);
    // X5: recorded before the first effect. An urgent demote or a clean-up cannot ask systemd.
    keep(&followers)?;
    forgive(&asks, &followers, &before);
    // This fails in time if a unit waits for a disk that does not exist.
    let end = begun + limit.saturating_sub(to_tell(limit, MOST_TO_TELL));
    let ordered = systemd.until(end).order(&["start", target]);
    let mut patience = end.min(Instant::now() + PATIENCE);
    let mut earlier = Earlier::default();
    loop {
        let now = asks.ask(&mut followers, &verdict::ASKED)?;
        if let Err(why) = keep(&followers) {
            eprintln!("{why}");
        }
        let is_over = Instant::now() >= patience;
        match judge(&followers, &before, &now, &mut earlier, is_over) {
            StartResult::All => return ordered.map_err(|why| why + &not_ready(&followers, &now)),
            StartResult::NotYet => std::thread::sleep(BETWEEN_LOOKS),
            StartResult::Queued(_) if Instant::now() < end => {
                // Its time begins with its start.
                patience = end.min(Instant::now() + PATIENCE);
                std::thread::sleep(BETWEEN_LOOKS);
            }
            StartResult::Queued(unit) => {
                let needs = missing(&asks, &unit, 0).map_or_default(|why| format!(": {why}"));
                return Err(format!(
                    "{unit} still waits for its start{needs}{}: see `systemctl list-jobs`",
                    not_ready(&followers, &now)
                ));
            }
            StartResult::Not(units) => return Err(describe(&asks, &units, since_s)),
        }
    }
}

/// Resets units that have failed too often, for example in an earlier reign, so that they can start
/// again. systemd also counts the starts that a former boss had to stop.
fn forgive(systemd: &Systemctl, followers: &Followers, before: &UnitProperties) {
    let has_failed = |unit: &&String| {
        let state = before.get(*unit).and_then(|unit| unit.get("ActiveState"));
        state.is_some_and(|state| state == "failed")
    };
    let failed = followers.started().filter(has_failed).map(String::as_str);
    let words: Vec<_> = ["reset-failed", "--"].into_iter().chain(failed).collect();
    if words.len() > 2
        && let Err(why) = systemd.order(&words)
    {
        eprintln!("{why}");
    }
}

/// Starts the target and its units again if something else has stopped it while this node is boss.
/// Does nothing if it is active, because a single unit may have been stopped on purpose.
pub(super) fn start_again(
    systemd: &Systemctl,
    target: &str,
    record: Option<&Record>,
    limit: Duration,
) -> Result<(), String> {
    let begun = Instant::now();
    let mut followers = Followers::of(target, &[]);
    let properties = systemd.until(begun + limit).ask(&mut followers, &[])?;
    let state = properties.get(target).and_then(|unit| unit.get("ActiveState"));
    if state.is_some_and(|state| state != "inactive") {
        return Ok(());
    }
    // A unit that no longer declares that it follows may still run.
    let recorded = record.map_or_default(Record::read);
    let followers = Followers::of(target, &recorded);
    start_all(systemd, followers, target, record, limit.saturating_sub(begun.elapsed()))
}

/// The result of starting all units.
enum StartResult {
    All,
    /// The result is not known yet.
    NotYet,
    /// The start of this unit has waited for others, and is not complete.
    Queued(String),
    /// These units do not run.
    Not(Vec<Failure>),
}

/// A unit that does not run.
#[derive(Debug, Clone)]
struct Failure {
    unit: String,
    /// The reason, if the unit's own state tells it.
    why: Option<String>,
}

/// What earlier looks have seen.
#[derive(Default)]
struct Earlier {
    /// The first failure of each unit that systemd restarts. Its state may already belong to the next
    /// try.
    tries: BTreeMap<String, Failure>,
    /// The units whose start was queued. The promote waits until they are ready.
    queued: BTreeSet<String>,
}

fn judge(
    followers: &Followers,
    before: &UnitProperties,
    now: &UnitProperties,
    Earlier { tries, queued: were_queued }: &mut Earlier,
    is_over: bool,
) -> StartResult {
    let now_us = now_us();
    let nothing = Properties::new();
    let (mut fail, mut waits, mut queued) = (Vec::new(), false, None);
    for unit in followers.started() {
        let [before, now] =
            [before, now].map(|properties| properties.get(unit).unwrap_or(&nothing));
        let failure = |why| Failure { unit: unit.clone(), why };
        match verdict::of_start(unit, before, now, now_us) {
            Verdict::Queued => {
                were_queued.insert(unit.clone());
                queued = Some(unit.clone());
            }
            Verdict::Runs | Verdict::Young
                if were_queued.contains(unit) && job_of(now).is_some() =>
            {
                queued = Some(unit.clone());
            }
            Verdict::Runs => {}
            Verdict::Young => waits = true,
            Verdict::Restarted => {
                if is_over {
                    // Its reason was seen only if a look came between its end and its next start.
                    let unseen = || failure(Some("it ends again and again".to_owned()));
                    fail.push(tries.get(unit).cloned().unwrap_or_else(unseen));
                }
                waits = true;
            }
            Verdict::Tries(why) => {
                let first = tries.entry(unit.clone()).or_insert_with(|| failure(Some(why)));
                if is_over {
                    fail.push(first.clone());
                }
                waits = true;
            }
            Verdict::Fails(why) => fail.push(failure(Some(why))),
            Verdict::NotBegun => fail.push(failure(None)),
        }
    }
    match queued {
        _ if !fail.is_empty() => StartResult::Not(fail),
        Some(unit) => StartResult::Queued(unit),
        None if waits && !is_over => StartResult::NotYet,
        None => StartResult::All,
    }
}

/// Returns the time on the clock that systemd uses for its timestamps.
pub(super) fn now_us() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_MONOTONIC).map_or_default(Duration::from);
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// Lists the units for which systemd still waits.
fn not_ready(followers: &Followers, now: &UnitProperties) -> String {
    let is_late = |unit: &&String| {
        let state = now.get(*unit).and_then(|unit| unit.get("ActiveState"));
        state.is_some_and(|state| state == "activating")
    };
    let late: Vec<_> = followers.started().filter(is_late).map(String::as_str).collect();
    if late.is_empty() { String::new() } else { format!("; not ready yet: {}", late.join(" ")) }
}

/// Describes the failures, with the last log line of each unit that has one.
fn describe(systemd: &Systemctl, failures: &[Failure], since_s: u64) -> String {
    let one = |Failure { unit, why }: &Failure| {
        let (why, line) = match why {
            Some(why) => (why.clone(), last_line(systemd, unit, since_s)),
            None => (missing(systemd, unit, 0).unwrap_or_else(unknown), String::new()),
        };
        format!("{unit} could not be started: {why}{line}")
    };
    let lines: Vec<_> = failures.iter().take(MOST_TOLD).map(one).collect();
    let names: Vec<_> = failures.iter().map(|failure| failure.unit.as_str()).collect();
    format!("{}: see `systemctl status {}`", lines.join("; "), names.join(" "))
}

fn last_line(systemd: &Systemctl, unit: &str, since_s: u64) -> String {
    match systemd.last_line(unit, since_s) {
        line if line.is_empty() => line,
        line => format!(" ({line})"),
    }
}

/// Finds out why a unit was not started: returns the first of its dependencies that does not run,
/// or what prevents that one.
fn missing(systemd: &Systemctl, unit: &str, depth: u32) -> Option<String> {
    let name = unit.to_owned();
    let properties = systemd.show(std::slice::from_ref(&name), &NEEDS).unwrap_or_default();
    let needed = properties.get(&name).into_iter().flat_map(|properties| names(properties, &NEEDS));
    let needed: Vec<_> = needed.collect();
    if needed.is_empty() {
        return None;
    }
    let wanted = [&["ActiveState"], &verdict::ASKED[..]].concat();
    let properties = systemd.show(&needed, &wanted).unwrap_or_default();
    let nothing = Properties::new();
    for unit in &needed {
        let about = properties.get(unit).unwrap_or(&nothing);
        match verdict::of_needed(unit, about) {
            Verdict::Fails(why) => {
                // Whenever it was written.
                let line = last_line(systemd, unit, 0);
                return Some(format!("it needs {unit}, which does not run: {why}{line}"));
            }
            Verdict::NotBegun if depth < MOST_NEEDED && !unit.ends_with(".device") => {
                let why = missing(systemd, unit, depth + 1).unwrap_or_else(unknown);
                return Some(format!("it needs {unit}, which is not active: {why}"));
            }
            Verdict::NotBegun => return Some(format!("it needs {unit}, which does not exist")),
            _ => {}
        }
    }
    None
}

fn unknown() -> String {
    "one of its dependencies is missing".to_owned()
}

/// The properties with the dependencies that a unit requires.
const NEEDS: [&str; 3] = ["Requires", "BindsTo", "Requisite"];
/// How long a unit that systemd restarts may take to run.
const PATIENCE: Duration = Duration::from_secs(2);
const BETWEEN_LOOKS: Duration = Duration::from_millis(20);
/// How many units a message lists.
const MOST_TOLD: usize = 3;
/// A mount needs a device, and a device needs nothing.
const MOST_NEEDED: u32 = 2;
