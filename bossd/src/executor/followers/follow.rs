//! `bossd --boss-target TARGET EVENT`: the hook that starts and stops the units that follow the
//! boss. Like every hook it runs beside the executor, and is killed when its time is over.
//! A planned demote waits for systemd. An urgent one ([`urgent`]) does not.

mod stop_commands;
mod urgent;

use std::path::Path;
use std::time::{Duration, Instant};

use super::links::may_be_followed;
use super::mounts::Mounts;
use super::processes::{Processes, UnitProcess, describe};
use super::start::{start, start_again};
use super::systemctl::Systemctl;
use super::unit_files;
use super::units::{Followers, UnitProperties, has_ended, job_of};
use crate::executor::record::Record;
use crate::executor::runner::tree::Spared;
use crate::hooks::plan::RUN_DIRECTORY;
use crate::sysexits;
pub(crate) use urgent::StopStep;
use urgent::UrgentStop;

/// Handles an event and returns the exit status. Problems are written to standard error.
#[inline(never)]
pub fn run(target: &str, event: &str) -> u8 {
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let urgent = variable("BOSS_URGENT") == "1";
    let limit = variable("BOSS_DEADLINE_MS").parse().map_or(NO_LIMIT, Duration::from_millis);
    let systemd = Systemctl::new(Spared::default());
    let directory = variable(RUN_DIRECTORY);
    // The variable is missing if the command is called by hand.
    let record = (!directory.is_empty()).then(|| Record::of_followers(Path::new(&directory)));
    let done = match event {
        "promote" => start(&systemd, target, record.as_ref(), limit),
        "reassert" => start_again(&systemd, target, record.as_ref(), limit),
        "demote" => {
            let remembered = record.map_or_default(|record| record.read());
            Stop::here(systemd, target, Followers::of(target, &remembered), urgent).carry_out(limit)
        }
        // Other events do not concern the units.
        _ => Ok(()),
    };
    match done {
        Ok(()) => sysexits::OK,
        Err(why) => {
            eprintln!("{why}");
            1
        }
    }
}

/// Returns the units that follow a target, without asking systemd.
type ByFiles = fn(&str) -> Result<Vec<String>, String>;

/// Stops all units that follow the boss.
pub(crate) struct Stop<'s> {
    systemd: Systemctl,
    processes: Processes,
    mounts: Mounts,
    target: &'s str,
    followers: Followers,
    urgent: bool,
    /// Returns whether any unit may follow the target, without asking systemd.
    may_be_followed: fn(&str) -> bool,
    by_files: ByFiles,
}

impl<'s> Stop<'s> {
    /// Prepares a stop on this host. `followers` are the recorded units.
    pub(crate) fn here(
        systemd: Systemctl,
        target: &'s str,
        followers: Followers,
        urgent: bool,
    ) -> Self {
        let (processes, mounts) = (Processes::here(), Mounts::here());
        let by_files = unit_files::followers_of;
        Self { systemd, processes, mounts, target, followers, urgent, may_be_followed, by_files }
    }

    /// Unmounts with `mounts`, so that its owner can ask for an unmount that outlasts this stop.
    pub(crate) fn with_mounts(self, mounts: Mounts) -> Self {
        Self { mounts, ..self }
    }

    /// Ends the units without waiting for systemd, with kills from `kill_at`. Returns the units, or
    /// what is left of them at the `end`.
    pub(crate) fn at_once(
        self,
        kill_at: Instant,
        end: Instant,
        report: &'s dyn Fn(StopStep<'_>),
    ) -> Result<Vec<String>, String> {
        UrgentStop::new(self, kill_at, end, report).carry_out()
    }

    /// The demote. Returns when all units are inactive and none of their processes runs.
    fn carry_out(mut self, limit: Duration) -> Result<(), String> {
        // Keeps some time to report what is left before this process is killed for being late. The
        // hook began earlier than this moment, because systemd needed time to start it.
        let most = if self.urgent { MOST_TO_TELL / 5 } else { MOST_TO_TELL };
        let end = Instant::now() + limit.saturating_sub(to_tell(limit, most));
        if self.urgent && self.followers.is_empty() && !(self.may_be_followed)(self.target) {
            // The target itself may be active. Nothing depends on its end, so this does not wait.
            let _ = self.systemd.until(Instant::now()).stop(&["--no-block", self.target]);
            return Ok(());
        }
        if self.urgent {
            return self.at_once(part(end, 2), end, &|_| {}).map(drop);
        }
        let units = self.systemd.until(end).ask(&mut self.followers, &[])?;
        if self.has_nothing_to_stop(&units) {
            return Ok(());
        }
        self.add_instances();
        self.stop_in_order(end)
    }

    /// Returns whether no unit follows the target, and the target has ended too.
    fn has_nothing_to_stop(&self, units: &UnitProperties) -> bool {
        let state = units.get(self.target).and_then(|target| target.get("ActiveState"));
        self.followers.is_empty() && state.is_some_and(|state| has_ended(state))
    }

    /// The planned demote. `systemctl stop TARGET` returns long before the units have ended, so each
    /// one is named and checked.
    fn stop_in_order(mut self, end: Instant) -> Result<(), String> {
        let mut left = self.followers.units();
        let mut ordered: Vec<String> = Vec::new();
        let (mut refused, mut looked, mut clean_answers) = (None, false, 0);
        for round in 0.. {
            // The first round stops all units. Later rounds stop new ones, and every few rounds all
            // that are left, in case something has started them again.
            let is_due = |unit: &&String| round % REPEAT == 0 || !ordered.contains(unit);
            let due: Vec<String> = left.iter().filter(is_due).cloned().collect();
            if round == 0 || !due.is_empty() {
                refused = self.order_to_stop(&due, end).err().or(refused);
                ordered.extend(due);
            }
            let mut unanswered = None;
            match self.systemd.until(end).ask(&mut self.followers, &[]) {
                Ok(properties) => (left, looked) = (self.may_run(&properties, end), true),
                Err(why) => unanswered = Some(why),
            }
            let running = self.processes.of_with_retry(&self.followers);
            clean_answers =
                if unanswered.is_none() && left.is_empty() { clean_answers + 1 } else { 0 };
            let is_over = clean_answers >= self.followers.answers_needed();
            if is_over && running.is_empty() {
                return Ok(());
            }
            if is_over && self.add_managed(&running) {
                left = self.followers.units();
                continue;
            }
            if left_of(end).is_zero() || is_over && !self.wait_for_processes(end) {
                return Err(why_not(&left, &running, refused.or(unanswered.filter(|_| !looked))));
            }
            if let Some(why) = unanswered {
                return Err(why);
            }
            std::thread::sleep(BETWEEN_LOOKS);
        }
        Ok(())
    }

    /// Returns the units that are active, or whose start may be queued.
    fn may_run(&self, properties: &UnitProperties, end: Instant) -> Vec<String> {
        let active = self.followers.still_active(properties);
        let job = |unit: &String| properties.get(unit).and_then(job_of);
        let mut units = self.followers.units();
        let is_any_queued = units.iter().any(|unit| !active.contains(unit) && job(unit).is_some());
        let stops = if is_any_queued { self.systemd.until(end).stop_jobs() } else { Vec::new() };
        let may_start =
            |unit: &String| job(unit).is_some_and(|job| stops.iter().all(|stop| stop != job));
        units.retain(|unit| active.contains(unit) || may_start(unit));
        units
    }

    /// Adds template instances that only the socket which started them still names. In a planned
    /// demote, a service first ends the units that it manages itself.
    fn add_instances(&mut self) {
        let running = self.processes.of(&self.followers);
        let units = running.iter().map(|process| &process.unit);
        let units: Vec<_> =
            units.filter(|unit| self.urgent || !self.followers.manage(unit)).collect();
        self.followers.add(units.into_iter());
    }

    /// Adds containers that their service has left running, to be stopped as units. Returns whether
    /// there are any.
    fn add_managed(&mut self, running: &[UnitProcess]) -> bool {
        let is_left = |unit: &&String| unit.contains('.') && self.followers.manage(unit);
        let units: Vec<_> = running.iter().map(|process| &process.unit).filter(is_left).collect();
        let is_any = !units.is_empty();
        self.followers.add(units.into_iter());
        is_any
    }

    fn order_to_stop(&self, units: &[String], end: Instant) -> Result<(), String> {
        let until = end.checked_sub(TO_LOOK.min(left_of(end) / 4)).unwrap_or(end);
        let words = [self.target].into_iter().chain(units.iter().map(String::as_str));
        self.systemd.until(until).stop(&words.collect::<Vec<_>>())
    }

    /// Waits for processes that outlive their units, such as the jobs of cron. Checks only
    /// processes, because systemd knows nothing about them. Returns whether they ended in time.
    fn wait_for_processes(&self, end: Instant) -> bool {
        while !self.processes.of(&self.followers).is_empty() {
            if left_of(end) <= BETWEEN_WALKS {
                return false;
            }
            std::thread::sleep(BETWEEN_WALKS);
        }
        true
    }
}

fn what_is_left(active: &[String], running: &[UnitProcess]) -> String {
    let mut left = Vec::new();
    if !active.is_empty() {
        left.push(format!("still active: {}", active.join(" ")));
    }
    if !running.is_empty() {
        left.push(format!("still running: {}", describe(running)));
    }
    left.join("; ")
}

fn why_not(active: &[String], running: &[UnitProcess], refused: Option<String>) -> String {
    let refused = refused.map_or_default(|why| format!(" ({why})"));
    let mut units: Vec<_> =
        active.iter().chain(running.iter().map(|process| &process.unit)).collect();
    units.dedup();
    let units = units.into_iter().map(String::as_str).collect::<Vec<_>>().join(" ");
    format!("{}{refused}: see `systemctl status {units}`", what_is_left(active, running))
}

/// Returns the part of the time that is reserved to report what is left.
pub(super) fn to_tell(limit: Duration, most: Duration) -> Duration {
    (limit / 8).clamp(TO_TELL, most)
}

fn left_of(end: Instant) -> Duration {
    end.saturating_duration_since(Instant::now())
}

/// Returns when the first of `of` equal parts of the remaining time is over.
fn part(end: Instant, of: u32) -> Instant {
    Instant::now() + left_of(end) / of
}

/// If no time limit is given.
const NO_LIMIT: Duration = Duration::from_secs(3600);
/// The time to report what is left.
const TO_TELL: Duration = Duration::from_millis(30);
pub(super) const MOST_TO_TELL: Duration = Duration::from_millis(500);
/// The time that a planned stop reserves to check its result, with up to two calls.
const TO_LOOK: Duration = Duration::from_millis(400);
/// Short compared to the time that systemd needs to notice the end of a process.
const BETWEEN_LOOKS: Duration = Duration::from_millis(5);
/// A process that ends by itself needs seconds.
const BETWEEN_WALKS: Duration = Duration::from_millis(20);
/// An order is repeated after this many checks.
const REPEAT: u32 = 4;

#[cfg(test)]
mod tests;
