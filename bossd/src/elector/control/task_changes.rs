//! Checks the parameters of `ChangeTask`, and describes the change for the log.

use control::task::{ChangeTask, TaskChange};
use control::varlink::Fault;

/// Checks that the parameters belong together. The worker knows whether the change is possible.
pub(super) fn check(asked: &ChangeTask) -> Result<(), Fault> {
    let wrong = match (asked.change, asked.every_ms, asked.save) {
        (TaskChange::Set, None, _) => "every_ms: missing; set needs it",
        (TaskChange::Pause | TaskChange::Resume | TaskChange::Run, Some(_), _) => {
            "every_ms: only for set"
        }
        (TaskChange::Run, None, Some(true)) => "save: a run changes nothing that could be saved",
        _ => return Ok(()),
    };
    Err(Fault::invalid_parameter(wrong))
}

pub(super) fn describe(asked: &ChangeTask) -> String {
    let what = match asked.change {
        TaskChange::Set => "another pause between the runs",
        TaskChange::Pause => "a pause",
        TaskChange::Resume => "the end of the pause",
        TaskChange::Run => "a run",
    };
    format!("{what} of the task {}", asked.task)
}
