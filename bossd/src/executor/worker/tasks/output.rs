//! Follows a run of a task: its output goes line by line to the log, like that of hooks.

use std::cell::Cell;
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
    /// When the present period began, and its lines so far.
    period: Cell<(Moment, u64)>,
}

impl RunFollower {
    pub(super) fn new(job: Rc<Job>, task: &str, epoch: Option<u64>) -> Self {
        let name = format!("task-{task}");
        let unit = unit_name::in_journal(&name);
        Self { job, name, unit, epoch, period: Cell::new((clock::now(), 0)) }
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
        let (mut since, mut lines) = self.period.get();
        if since.elapsed(clock::now()) >= PERIOD {
            let dropped = lines.saturating_sub(MOST_LINES);
            if dropped > 0 {
                self.log(&format!(
                    "{dropped} more lines of output were dropped: the limit is {MOST_LINES} in {PERIOD}"
                ));
            }
            (since, lines) = (clock::now(), 0);
        }
        lines += 1;
        self.period.set((since, lines));
        if lines <= MOST_LINES {
            self.log(line);
        }
    }
}

/// As many as one call of a hook can log. A task may run for months.
const MOST_LINES: u64 = 1000;
const PERIOD: Span = Span::from_secs(60);
