//! Follows a run of a task: its output goes line by line to the log, like that of hooks.

use std::rc::Rc;

use election::{Moment, Span};

use super::job::Job;
use crate::clock;
use crate::executor::runner::unit_name;
use crate::executor::worker::program::ProgramWatcher;
use crate::logging::HOOK_OUTPUT;

#[derive(Debug)]
pub(super) struct RunFollower {
    job: Rc<Job>,
    /// The name in the log.
    name: String,
    unit: String,
    epoch: Option<u64>,
}

/// Limits the lines of a task in the log, over all its runs.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct LineLimit {
    /// When the present period ends.
    until: Moment,
    lines: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Fate {
    Logged,
    FirstDropped,
    Dropped,
}

impl LineLimit {
    /// Counts a line. Also returns how many were dropped in the period before, if this begins one.
    fn count(&mut self, now: Moment) -> (Fate, u64) {
        let mut dropped = 0;
        if self.until.over_when_either(now) {
            dropped = self.lines.saturating_sub(MOST_LINES);
            *self = Self { until: now.plus(PERIOD), lines: 0 };
        }
        self.lines += 1;
        let fate = match self.lines.saturating_sub(MOST_LINES) {
            0 => Fate::Logged,
            1 => Fate::FirstDropped,
            _ => Fate::Dropped,
        };
        (fate, dropped)
    }
}

impl RunFollower {
    pub(super) fn new(job: Rc<Job>, task: &str, epoch: Option<u64>) -> Self {
        let name = format!("task-{task}");
        let unit = unit_name::in_journal(&name);
        Self { job, name, unit, epoch }
    }

    fn log(&self, line: &str) {
        tracing::info!(
            target: HOOK_OUTPUT,
            boss_hook = self.name.as_str(),
            boss_epoch = self.epoch,
            // With this field, journalctl attributes a line that root has written to a unit.
            object_systemd_unit = self.unit.as_str(),
            "{line}"
        );
    }
}

impl ProgramWatcher for RunFollower {
    fn started(&self, pid: u32) {
        self.job.update(|schedule| schedule.set_main(pid));
    }

    fn wrote(&self, line: &str) {
        let (fate, dropped) = self.job.line_limit.borrow_mut().count(clock::now());
        if dropped > 0 {
            self.log(&format!("{dropped} lines of output were dropped"));
        }
        match fate {
            Fate::Logged => self.log(line),
            Fate::FirstDropped => {
                self.log(&format!(
                    "further output is dropped: the limit is {MOST_LINES} lines in {PERIOD}"
                ));
            }
            Fate::Dropped => {}
        }
    }
}

/// As many as one call of a hook can log. A task may run for months.
const MOST_LINES: u64 = 1000;
const PERIOD: Span = Span::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_that_is_dropped_is_told_at_once_and_their_number_in_the_next_period() {
        let (mut limit, now) = (LineLimit::default(), clock::now());
        assert!((0..MOST_LINES).all(|_| limit.count(now) == (Fate::Logged, 0)));
        assert_eq!(limit.count(now), (Fate::FirstDropped, 0));
        assert_eq!(limit.count(now), (Fate::Dropped, 0));
        assert_eq!(limit.count(now.plus(PERIOD)), (Fate::Logged, 2));
    }
}
