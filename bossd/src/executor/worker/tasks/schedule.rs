//! What one task does next, and how its runs went. This decides, and [`super::job`] carries it out.

use control::task::{Task, TaskState};
use election::{Moment, Span};

use super::saved::SavedTask;
use crate::config::{Repeat, TaskConfig, TaskTime, parse_every};
use crate::executor::runner::tree::orphans::TasksOf;
use crate::executor::worker::messages::{OwnRole, Role};
use crate::executor::worker::program::Run;

#[derive(Debug)]
pub(super) struct Schedule {
    pub(super) config: TaskConfig,
    /// The configuration does not have this task any more.
    is_removed: bool,
    /// What this node is. Nothing runs before this is known.
    role: Option<Role>,
    /// The role of `[[role]]` that this node has.
    own_role: Option<OwnRole>,
    /// What operators have changed.
    pub(super) change: SavedTask,
    /// What remains of that after a restart.
    pub(super) saved: SavedTask,
    /// An operator wants a run now.
    is_wanted: bool,
    present: Option<PresentRun>,
    /// When the last run ended. `None` if there was none since this task began.
    ended: Option<Moment>,
    started_s: Option<u64>,
    last: LastRun,
}

#[derive(Debug)]
struct PresentRun {
    /// The time of the task when it started. A reload may have changed that since.
    when: TaskTime,
    main: Option<u32>,
    /// How it must end, if it must.
    end: Option<StopManner>,
    /// Its processes that have survived SIGKILL.
    left: Vec<i32>,
}

/// How a run must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StopManner {
    /// With SIGTERM, and some time to react.
    InOrder,
    AtOnce,
}

/// The last complete run.
#[derive(Debug, Default)]
struct LastRun {
    took_ms: Option<u64>,
    failed: Option<String>,
    /// The number of failures in a row.
    failures: u32,
    output: Vec<String>,
}

/// What a task does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TaskStep {
    Run,
    RunAt(Moment),
    /// Nothing, until something changes.
    Wait,
}

/// What the log says after a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum News {
    /// The first failure in a row.
    Fails(String),
    Succeeds,
}

impl Schedule {
    pub(super) fn new(config: TaskConfig) -> Self {
        Self {
            config,
            is_removed: false,
            role: None,
            own_role: None,
            change: SavedTask::default(),
            saved: SavedTask::default(),
            is_wanted: false,
            present: None,
            ended: None,
            started_s: None,
            last: LastRun::default(),
        }
    }

    /// Handles a reload. A task with another program or another environment begins anew.
    pub(super) fn set_config(&mut self, config: &TaskConfig) {
        let program =
            |config: &TaskConfig| (config.argv.clone(), config.user.clone(), config.when.clone());
        let has_changed = program(config) != program(&self.config);
        self.turn(|schedule| {
            schedule.config = config.clone();
            schedule.is_removed = false;
        });
        if has_changed {
            self.end_run(StopManner::InOrder);
            self.ended = None;
        }
        self.drop_void_change();
    }

    /// The configuration does not have this task any more. One with the same name may come later, and
    /// is a new one.
    pub(super) fn remove(&mut self) {
        self.turn(|schedule| schedule.is_removed = true);
        (self.change, self.saved) = (SavedTask::default(), SavedTask::default());
        (self.started_s, self.last) = (None, LastRun::default());
    }

    pub(super) fn is_removed(&self) -> bool {
        self.is_removed
    }

    pub(super) fn set_role(&mut self, role: Role) {
        self.turn(|schedule| schedule.role = Some(role));
    }

    pub(super) fn set_own_role(&mut self, role: Option<OwnRole>) {
        self.turn(|schedule| schedule.own_role = role);
    }

    /// Sets the changes that were saved before the start.
    pub(super) fn restore(&mut self, saved: SavedTask) {
        // An operator may have edited the file.
        let is_possible = |every_ms: &u64| parse_every(&format!("{every_ms}ms")).is_ok();
        let saved = SavedTask { every_ms: saved.every_ms.filter(is_possible), ..saved };
        (self.change, self.saved) = (saved, saved);
        self.drop_void_change();
    }

    /// Forgets a changed pause between two runs if it is the configured one or has no effect.
    pub(super) fn drop_void_change(&mut self) {
        let configured = match self.config.repeat {
            Repeat::Every(pause) => Some(pause.as_millis()),
            Repeat::Once => None,
        };
        let differs = |changed: &u64| configured.is_some_and(|configured| configured != *changed);
        self.change.every_ms = self.change.every_ms.filter(differs);
        self.saved.every_ms = self.saved.every_ms.filter(differs);
    }

    /// Makes a change after which this may or may not be the time of the task.
    fn turn(&mut self, change: impl FnOnce(&mut Self)) {
        let was_on = self.is_on();
        change(self);
        match (was_on, self.is_on()) {
            (false, true) => self.ended = None,
            (true, false) => {
                self.is_wanted = false;
                self.end_run(StopManner::InOrder);
            }
            _ => {}
        }
    }

    /// Returns whether this is the time of the task.
    pub(super) fn is_on(&self) -> bool {
        let is_time = match &self.config.when {
            TaskTime::Boss => self.role == Some(Role::Boss),
            TaskTime::Follower => self.role == Some(Role::Follower),
            TaskTime::Always => self.role.is_some(),
            TaskTime::Role(role) => {
                self.own_role.as_ref().is_some_and(|own| own.name == role.as_str())
            }
        };
        is_time && !self.is_removed
    }

    /// Returns the pause between two runs; `None` if the task runs once.
    pub(super) fn every(&self) -> Option<Span> {
        match self.config.repeat {
            Repeat::Every(pause) => Some(self.change.every_ms.map_or(pause, Span::from_millis)),
            Repeat::Once => None,
        }
    }

    /// An operator wants a run now.
    pub(super) fn want_run(&mut self) {
        self.is_wanted = true;
    }

    /// Returns what to do while the task does not run.
    pub(super) fn next(&self) -> TaskStep {
        match (self.ended, self.every()) {
            _ if !self.is_on() => TaskStep::Wait,
            _ if self.is_wanted => TaskStep::Run,
            _ if self.change.paused => TaskStep::Wait,
            (None, _) => TaskStep::Run,
            (Some(ended), Some(every)) => TaskStep::RunAt(ended.plus(every)),
            (Some(_), None) => TaskStep::Wait,
        }
    }

    /// A run starts.
    pub(super) fn begin(&mut self, now_s: u64) {
        let when = self.config.when.clone();
        self.is_wanted = false;
        self.present = Some(PresentRun { when, main: None, end: None, left: Vec::new() });
        self.started_s = Some(now_s);
    }

    /// The program of the run has started as this process.
    pub(super) fn set_main(&mut self, pid: u32) {
        if let Some(run) = &mut self.present {
            run.main = Some(pid);
        }
    }

    pub(super) fn main(&self) -> Option<u32> {
        self.present.as_ref()?.main
    }

    /// Returns the main process of a run that goes on when these tasks end.
    pub(super) fn main_beside(&self, whose: TasksOf) -> Option<u32> {
        self.main().filter(|_| !self.is_of(whose))
    }

    fn end_run(&mut self, how: StopManner) {
        if let Some(run) = &mut self.present {
            run.end = run.end.max(Some(how));
        }
    }

    /// Ends the run if it is one of these tasks.
    pub(super) fn end_run_of(&mut self, whose: TasksOf, how: StopManner) {
        if self.is_of(whose) {
            self.end_run(how);
        }
    }

    fn is_of(&self, whose: TasksOf) -> bool {
        let present = self.present.as_ref();
        present.is_some_and(|run| whose.include(&run.when) || whose.include(&self.config.when))
    }

    /// Returns how the run must end, if it must.
    pub(super) fn end(&self) -> Option<StopManner> {
        self.present.as_ref()?.end
    }

    /// Adds processes of the run that have survived SIGKILL. They may still act.
    pub(super) fn add_left(&mut self, left: &[i32]) {
        if let Some(run) = &mut self.present {
            run.left.extend(left);
            run.left.sort_unstable();
            run.left.dedup();
        }
    }

    pub(super) fn left(&self) -> &[i32] {
        self.present.as_ref().map_or_default(|run| run.left.as_slice())
    }

    /// Returns the processes that have survived the end of these tasks; `None` while the end is under
    /// way.
    pub(super) fn left_of(&self, whose: TasksOf) -> Option<Vec<i32>> {
        if !self.is_of(whose) {
            return Some(Vec::new());
        }
        Some(self.left().to_vec()).filter(|left| !left.is_empty())
    }

    /// Handles the end of a run. One that had to end is not complete.
    pub(super) fn finish(&mut self, run: Run, now: Moment) -> Option<News> {
        let had_to_end = self.present.take().is_none_or(|run| run.end.is_some());
        if had_to_end {
            return None;
        }
        self.ended = Some(now);
        let failed = run.outcome.err();
        let before = self.last.failures;
        self.last = LastRun {
            took_ms: Some(run.took.as_millis()),
            failures: if failed.is_some() { before.saturating_add(1) } else { 0 },
            failed: failed.clone(),
            output: run.said,
        };
        match failed {
            Some(why) => (before == 0).then_some(News::Fails(why)),
            None => (before > 0).then_some(News::Succeeds),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.present.is_some()
    }

    pub(super) fn started_s(&self) -> Option<u64> {
        self.started_s
    }

    /// Returns what operators see.
    pub(super) fn document(&self) -> Task {
        let changed = self.change != SavedTask::default();
        Task {
            name: self.config.name.clone(),
            when: self.config.when.to_string(),
            command: self.config.argv.join(" "),
            every_ms: self.every().map(Span::as_millis),
            state: self.state(),
            changed,
            saved: changed && self.change == self.saved,
            started_s: self.started_s,
            took_ms: self.last.took_ms,
            failed: self.last.failed.clone(),
            failures: self.last.failures,
            output: self.last.output.clone(),
        }
    }

    fn state(&self) -> TaskState {
        match self.next() {
            _ if self.is_running() => TaskState::Running,
            _ if self.change.paused => TaskState::Paused,
            _ if !self.is_on() => TaskState::Off,
            TaskStep::Wait => TaskState::Done,
            TaskStep::Run | TaskStep::RunAt(_) => TaskState::Waiting,
        }
    }
}
