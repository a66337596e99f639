//! Ends the units that follow the boss in an emergency: in an urgent demote, and for `stop-units`.
//! It never waits for systemd, which may be busy for seconds: systemd gets the order to stop the
//! units, and this process acts by its own clock meanwhile.
//!
//! 1. At first, services may end in order, with what their units say (`ExecStop=`). Processes that
//!    systemd does not stop get SIGTERM from here: all of them if it is busy, otherwise those that
//!    outlive their units.
//! 2. Then all processes are killed, again and again, because systemd may restart a service
//!    (`Restart=`). The stop commands of a service without other processes are spared. The caller
//!    says when the kills begin. If systemd is busy, they get at least half of the time.
//! 3. If systemd is busy, mounts are unmounted here as soon as no process is left. They stay if only
//!    systemd can end a unit, because its stop command may need them.
//!
//! A hook may have started a unit that is not recorded yet. If systemd is busy, such units are found
//! by their files, and end like the others.
//!
//! The demote has succeeded if no process is left and systemd reports the units inactive, without a
//! queued start. A busy systemd reports nothing, but it has the order, and handles it before it starts
//! anything (`early_order`).

use std::collections::BTreeSet;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use super::stop_commands::StopCommands;
use super::{BETWEEN_LOOKS, Stop, left_of, part, what_is_left, why_not};
use crate::executor::followers::dialog::{Answer, Dialog, on_thread, result_of};
use crate::executor::followers::processes::UnitProcess;
use crate::executor::followers::units::Followers;

/// A step that the caller may want to log.
#[derive(Debug)]
pub(crate) enum StopStep<'s> {
    /// systemd is told to stop these units.
    Ordered(&'s [String]),
    /// The kills begin. The text says what is left.
    Killing(&'s str),
}

/// An urgent stop that runs.
pub(super) struct UrgentStop<'s> {
    stop: Stop<'s>,
    report: &'s dyn Fn(StopStep<'_>),
    systemd: Dialog,
    kill_at: Instant,
    /// When the kills begin at the latest if systemd is busy.
    half_time: Instant,
    has_killed: bool,
    end: Instant,
    /// The units that were active or about to start when systemd last answered.
    active: Vec<String>,
    /// systemd has reported all units inactive, and no process was found since.
    is_proven: bool,
    /// How many answers in a row have reported that.
    clean_answers: u32,
    /// Units that systemd was told to stop, including the target.
    ordered: BTreeSet<String>,
    /// When systemd is told once more to end what is active.
    again_at: Instant,
    /// Processes that have got SIGTERM. Some end at once when they get it twice.
    asked: BTreeSet<UnitProcess>,
    search: FileSearch,
    stop_commands: StopCommands,
}

/// The search in the unit files for units that are not recorded. It runs on a thread, because a
/// disk may not answer.
enum FileSearch {
    NotBegun,
    Runs(Receiver<Result<Vec<String>, String>>),
    Failed(String),
    /// It has ended, or an answer of systemd has made it needless.
    Over,
}

impl<'s> UrgentStop<'s> {
    pub(super) fn new(
        stop: Stop<'s>,
        kill_at: Instant,
        end: Instant,
        report: &'s dyn Fn(StopStep<'_>),
    ) -> Self {
        let time = left_of(end);
        let patience = (time / 6).clamp(LEAST_PATIENCE, MOST_PATIENCE).min(time / 4);
        Self {
            report,
            systemd: Dialog::new(stop.systemd.clone(), patience),
            kill_at,
            half_time: part(end, 2),
            has_killed: false,
            // Even without any time left, what is killed needs a moment to end.
            end: end.max(Instant::now() + KILLING),
            active: stop.followers.units(),
            is_proven: false,
            clean_answers: 0,
            ordered: BTreeSet::new(),
            again_at: kill_at,
            asked: BTreeSet::new(),
            search: FileSearch::NotBegun,
            stop_commands: StopCommands::new(stop.processes.clone()),
            stop,
        }
    }

    /// Returns the units when nothing of them is left, or at the end of the time what is left.
    pub(super) fn carry_out(mut self) -> Result<Vec<String>, String> {
        let recorded = self.stop.followers.clone();
        self.stop_commands.spare(recorded.lasting().cloned().collect(), recorded);
        // systemd may forget a unit that it has stopped. If none is recorded, the order therefore
        // follows the first answer, or the search in the files.
        if !self.active.is_empty() {
            self.order(self.active.clone(), false);
        }
        loop {
            if let Some(answer) = self.systemd.hear() {
                self.learn(&answer);
            }
            // Time alone changes this. SIGTERM must not follow from a delay that the search has not seen.
            let works = self.systemd.works();
            self.search_files(works);
            // Not sooner: this order overtakes the question, and systemd may forget what it has stopped.
            let is_busy = self.systemd.is_silent() && self.knows_all();
            if is_busy {
                let target = [self.stop.target.to_owned()];
                self.systemd.stop_first([&target, &*self.stop.followers.units()].concat());
            }
            let running = self.stop.processes.of_with_retry(&self.stop.followers);
            self.stop_commands.look(&running);
            self.is_proven &= running.is_empty();
            if running.is_empty() && self.have_ended(is_busy) {
                return Ok(self.stop.followers.units());
            }
            self.end_processes(&running, works);
            let is_hopeless = running.is_empty()
                && self.systemd.is_missing()
                && !matches!(self.search, FileSearch::Runs(_));
            if is_hopeless || left_of(self.end).is_zero() {
                return Err(self.why_not(&running));
            }
            if !self.is_proven {
                let pause = if running.is_empty() { Duration::ZERO } else { BETWEEN_QUESTIONS };
                self.systemd.ask(&self.stop.followers, pause);
            }
            std::thread::sleep(BETWEEN_LOOKS);
        }
    }

    /// Takes an answer, and has systemd stop the units that are new in it.
    fn learn(&mut self, answer: &Answer) {
        self.search = FileSearch::Over;
        self.merge(answer.followers.clone());
        self.stop_commands.learn(&answer.properties);
        if self.ordered.is_empty() && !self.stop.has_nothing_to_stop(&answer.properties) {
            self.stop.add_instances();
            self.active = self.stop.followers.units();
            return self.order(self.active.clone(), false);
        }
        let active = self.stop.followers.still_active(&answer.properties);
        self.active = self.stop.followers.units();
        self.active.retain(|unit| active.contains(unit) || self.systemd.may_start(answer, unit));
        self.clean_answers = if self.active.is_empty() { self.clean_answers + 1 } else { 0 };
        self.is_proven = self.clean_answers >= self.stop.followers.answers_needed();
        let is_again = Instant::now() >= self.again_at && self.systemd.is_settled();
        let is_queued =
            |unit: &String| !active.contains(unit) && self.systemd.needs_order(answer, unit);
        let is_due = |unit: &&String| is_again || !self.ordered.contains(*unit) || is_queued(unit);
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
    fn search_files(&mut self, works: bool) {
        match &self.search {
            FileSearch::NotBegun if !works => {
                let (by_files, target) = (self.stop.by_files, self.stop.target.to_owned());
                self.search = FileSearch::Runs(on_thread(move || by_files(&target)));
            }
            FileSearch::Runs(search) => match result_of(search) {
                Some(Ok(found)) => {
                    self.search = FileSearch::Over;
                    self.merge(Followers::of(self.stop.target, &found));
                    self.active = self.stop.followers.units();
                    let new = self.active.iter().filter(|unit| !self.ordered.contains(*unit));
                    let new: Vec<_> = new.cloned().collect();
                    if !new.is_empty() || self.ordered.is_empty() {
                        self.order(new, false);
                    }
                }
                Some(Err(why)) => self.search = FileSearch::Failed(why),
                None => {}
            },
            FileSearch::NotBegun | FileSearch::Failed(_) | FileSearch::Over => {}
        }
        // Neither systemd nor the files have answered. systemd still stops the parts of the target.
        if self.ordered.is_empty() && !self.knows_all() && Instant::now() >= self.half_time {
            self.order(Vec::new(), false);
        }
    }

    /// Adds what systemd or the files tell.
    fn merge(&mut self, found: Followers) {
        let is_new = |unit: &&String| self.stop.followers.lasting().all(|known| known != *unit);
        self.stop_commands.spare(found.lasting().filter(is_new).cloned().collect(), found.clone());
        self.stop.followers.merge(found);
    }

    /// Has systemd stop units. It also `kills` them if their time is over, because it knows main
    /// processes that are not in the unit's control group.
    fn order(&mut self, units: Vec<String>, kills: bool) {
        if units.iter().any(|unit| !self.ordered.contains(unit)) {
            (self.report)(StopStep::Ordered(&units));
        }
        self.ordered.extend(units.iter().cloned().chain([self.stop.target.to_owned()]));
        if kills {
            let has_processes = |unit: &&String| PROCESSES.iter().any(|kind| unit.ends_with(kind));
            let units = units.iter().filter(|unit| !self.stop_commands.spares(unit));
            // A unit that has just ended cannot be killed.
            let running: Vec<_> = units.filter(has_processes).cloned().collect();
            self.systemd.kill(&running);
        }
        self.systemd.stop([self.stop.target.to_owned()].into_iter().chain(units).collect());
    }

    /// Returns whether the units have ended, if none of their processes runs. If systemd `is_busy`, all
    /// units are known without it.
    fn have_ended(&self, is_busy: bool) -> bool {
        if self.is_proven {
            // systemd only sees that a file system has left the kernel's list.
            return self.systemd.is_settled() && !self.stop.mounts.is_unmounting();
        }
        let followers = &self.stop.followers;
        is_busy
            && self.systemd.has_orders()
            && followers.can_end_without_systemd()
            && self.stop.mounts.end(followers, part(self.end, 2))
    }

    /// Returns whether systemd or the files have told which units follow the boss.
    fn knows_all(&self) -> bool {
        matches!(self.search, FileSearch::Over)
    }

    fn why_not(&self, running: &[UnitProcess]) -> String {
        if running.is_empty() && self.is_proven && self.stop.mounts.is_unmounting() {
            return "a file system is still being unmounted: check its disk".to_owned();
        }
        let problem = self.systemd.problem();
        if !running.is_empty() || self.knows_all() && !self.active.is_empty() {
            return why_not(&self.active, running, problem);
        }
        let problem = match &self.search {
            FileSearch::Failed(why) => Some(why.clone()),
            _ => problem,
        };
        let problem = problem.map_or_default(|why| format!(" ({why})"));
        let target = self.stop.target;
        format!("the state of the units is unknown{problem}: see `systemctl status {target}`")
    }

    /// Ends processes, in order while there is time.
    fn end_processes(&mut self, running: &[UnitProcess], works: bool) {
        let followers = &self.stop.followers;
        // Kills without the help of systemd take longer. If only it can end a unit, they do not help.
        let is_early = !works && followers.can_end_without_systemd();
        let kill_at = if is_early { self.kill_at.min(self.half_time) } else { self.kill_at };
        let may_end = running.iter().filter(|process| self.stop_commands.may_end(process));
        if self.has_killed || Instant::now() >= kill_at {
            if !std::mem::replace(&mut self.has_killed, true) {
                (self.report)(StopStep::Killing(&what_is_left(&self.active, running)));
            }
            may_end.for_each(UnitProcess::kill);
            return;
        }
        // The files may show that a process is a stop command which must not end.
        if matches!(self.search, FileSearch::Runs(_) | FileSearch::Failed(_)) {
            return;
        }
        for process in may_end {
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
/// Units of other types have no processes of their own. The kill of a slice would reach spared services.
const PROCESSES: [&str; 5] = [".service", ".scope", ".socket", ".mount", ".swap"];
