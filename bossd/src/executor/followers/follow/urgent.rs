//! The urgent demote of the units that follow the boss. It never waits for systemd, which may be
//! busy for seconds: systemd gets the order to stop the units, and this process acts by its own
//! clock meanwhile.
//!
//! 1. During the first half of the time, services may end in order, with what their units say
//!    (`ExecStop=`). Processes that systemd does not stop get SIGTERM from here: all of them if it
//!    is busy, otherwise those that outlive their units.
//! 2. During the second half, all processes are killed, again and again, because systemd may restart
//!    a service (`Restart=`).
//! 3. If systemd is busy, mounts are unmounted here as soon as no process is left.
//!
//! A hook may have started a service that is not recorded yet. If systemd is busy, such services are
//! found by their unit files, and end like the others.
//!
//! The demote has succeeded if no process is left and systemd reports the units inactive. A busy
//! systemd reports nothing, but it has the order, and handles it before it starts anything. That
//! is not enough if nothing was recorded: the files do not show all that follows the boss.

use std::collections::BTreeSet;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use super::{BETWEEN_LOOKS, Stop, left_of, part, why_not};
use crate::executor::followers::dialog::{Answer, Dialog, on_thread, result_of};
use crate::executor::followers::processes::UnitProcess;
use crate::executor::followers::units::Followers;

/// An urgent demote that runs.
pub(super) struct UrgentStop<'s> {
    stop: Stop<'s>,
    systemd: Dialog,
    kill_at: Instant,
    end: Instant,
    /// The units that were active when systemd last answered.
    active: Vec<String>,
    /// systemd has reported all units inactive, and no process was found since.
    is_proven: bool,
    /// Units that systemd was told to stop.
    ordered: BTreeSet<String>,
    /// When systemd is told once more to end what is active.
    again_at: Instant,
    /// Processes that have got SIGTERM. Some end at once when they get it twice.
    asked: BTreeSet<UnitProcess>,
    search: Search,
    /// Why it is unknown which units follow: none was recorded, and systemd has not answered.
    unknown: Option<String>,
}

/// The search in the unit files for services that are not recorded. It runs on a thread, because a
/// disk may not answer.
enum Search {
    NotBegun,
    Runs(Receiver<Result<Vec<String>, String>>),
    /// It has ended, or an answer of systemd has made it needless.
    Over,
}

impl<'s> UrgentStop<'s> {
    pub(super) fn new(stop: Stop<'s>, end: Instant) -> Self {
        let time = left_of(end);
        let patience = (time / 6).clamp(LEAST_PATIENCE, MOST_PATIENCE).min(time / 4);
        let kill_at = part(end, 2);
        Self {
            systemd: Dialog::new(stop.systemd.clone(), patience),
            kill_at,
            // Even without any time left, what is killed needs a moment to end.
            end: end.max(Instant::now() + KILLING),
            active: stop.followers.units(),
            is_proven: false,
            ordered: BTreeSet::new(),
            again_at: kill_at,
            asked: BTreeSet::new(),
            search: Search::NotBegun,
            unknown: None,
            stop,
        }
    }

    /// No unit was recorded, and the question about them has failed for this reason.
    pub(super) fn unanswered(self, why: String) -> Self {
        Self { unknown: Some(why), ..self }
    }

    /// Returns when nothing of the units is left, or at the end of the time with what is.
    pub(super) fn carry_out(mut self) -> Result<(), String> {
        self.order(self.active.clone(), false);
        loop {
            if let Some(answer) = self.systemd.hear() {
                self.learn(answer);
            }
            self.search_files();
            let running = self.stop.processes.of_with_retry(&self.stop.followers);
            self.is_proven &= running.is_empty();
            if running.is_empty() && self.have_ended() {
                return self.unknown.map_or(Ok(()), Err);
            }
            self.end_processes(&running);
            let is_hopeless = running.is_empty() && self.systemd.is_missing();
            if is_hopeless || left_of(self.end).is_zero() {
                let left = why_not(&self.active, &running, self.systemd.problem());
                return Err(self.unknown.filter(|_| running.is_empty()).unwrap_or(left));
            }
            if !self.is_proven {
                let pause = if running.is_empty() { Duration::ZERO } else { BETWEEN_QUESTIONS };
                self.systemd.ask(&self.stop.followers, pause);
            }
            std::thread::sleep(BETWEEN_LOOKS);
        }
    }

    /// Takes an answer, and has systemd stop the units that are new in it.
    fn learn(&mut self, answer: Answer) {
        self.active = answer.followers.still_active(&answer.properties);
        self.is_proven = self.active.is_empty();
        self.stop.followers = answer.followers;
        (self.search, self.unknown) = (Search::Over, None);
        let is_again = Instant::now() >= self.again_at && self.systemd.is_settled();
        let is_due = |unit: &&String| is_again || !self.ordered.contains(*unit);
        let due: Vec<_> = self.active.iter().filter(is_due).cloned().collect();
        if due.is_empty() {
            return;
        }
        if is_again {
            self.again_at = Instant::now() + BETWEEN_KILLS;
        }
        self.order(due, is_again);
    }

    /// Begins the search when systemd turns out to be busy, and takes its result.
    fn search_files(&mut self) {
        match &self.search {
            Search::NotBegun if self.systemd.is_silent() => {
                let (parts_of, target) = (self.stop.parts_of, self.stop.target.to_owned());
                self.search = Search::Runs(on_thread(move || Ok(parts_of(&target))));
            }
            Search::Runs(search) => {
                let Some(parts) = result_of(search) else { return };
                self.search = Search::Over;
                self.add_running(&parts.unwrap_or_default());
            }
            Search::NotBegun | Search::Over => {}
        }
    }

    /// Adds those of these units that have processes and are not known yet, and has them stopped.
    fn add_running(&mut self, parts: &[String]) {
        let running = self.stop.processes.of(&Followers::of(self.stop.target, parts));
        let units = running.into_iter().map(|process| process.unit);
        let new: BTreeSet<_> = units.filter(|unit| !self.stop.followers.covers(unit)).collect();
        if !new.is_empty() {
            self.stop.followers.add(new.iter());
            self.active.extend(new.iter().cloned());
            self.order(new.into_iter().collect(), false);
        }
    }

    /// Has systemd stop units. It also `kills` them if their time is over, because it knows main
    /// processes that are not in the unit's control group.
    fn order(&mut self, units: Vec<String>, kills: bool) {
        self.ordered.extend(units.iter().cloned());
        if kills {
            let has_processes = |unit: &&String| PROCESSES.iter().any(|kind| unit.ends_with(kind));
            // A unit that has just ended cannot be killed.
            let running: Vec<_> = units.iter().filter(has_processes).cloned().collect();
            self.systemd.kill(&running);
        }
        let words = ["--no-block".to_owned(), self.stop.target.to_owned()];
        self.systemd.stop(words.into_iter().chain(units).collect());
    }

    /// Returns whether the units have ended, if none of their processes runs.
    fn have_ended(&self) -> bool {
        if self.is_proven {
            return self.systemd.is_settled();
        }
        let followers = &self.stop.followers;
        // A slow disk must not fail a demote that has ended all recorded units.
        let has_searched = matches!(self.search, Search::Over) || Instant::now() >= self.kill_at;
        self.systemd.is_silent()
            && has_searched
            && self.systemd.has_orders()
            && followers.can_end_without_systemd()
            && self.stop.mounts.end(followers, part(self.end, 2))
    }

    /// Ends processes, in order while there is time.
    fn end_processes(&mut self, running: &[UnitProcess]) {
        if Instant::now() >= self.kill_at {
            running.iter().for_each(UnitProcess::kill);
            return;
        }
        let (works, followers) = (self.systemd.works(), &self.stop.followers);
        for process in running {
            // A service with containers ends them before it ends itself.
            let is_stopped_by_systemd = self.active.contains(&process.unit)
                || !self.active.is_empty() && followers.manage(&process.unit);
            if !(works && is_stopped_by_systemd) && self.asked.insert(process.clone()) {
                process.terminate();
            }
        }
    }
}

/// systemctl may need this long on a host with much to do, even if systemd has time.
const LEAST_PATIENCE: Duration = Duration::from_millis(40);
const MOST_PATIENCE: Duration = Duration::from_secs(1);
/// While processes run, the answers of systemd only show which of them it does not stop.
const BETWEEN_QUESTIONS: Duration = Duration::from_millis(20);
const BETWEEN_KILLS: Duration = Duration::from_millis(50);
/// A killed process ends within one or two milliseconds. One that hangs in the kernel does not end
/// at all.
const KILLING: Duration = Duration::from_millis(20);
/// Units of other types have no processes, and systemctl refuses to kill them.
const PROCESSES: [&str; 6] = [".service", ".scope", ".socket", ".mount", ".swap", ".slice"];
