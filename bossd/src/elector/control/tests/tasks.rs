//! The tasks of this server: who may see and change them, and how a change is answered.

use std::sync::{Arc, OnceLock};

use control::task::{ChangeTask, TaskChange, TasksReply};

use super::*;
use crate::elector::tasks::Tasks;

fn golden() -> TasksReply {
    let golden = include_str!("../../../../../control/tests/tasks.json");
    serde_json::from_str(golden).expect("the golden document")
}

/// Tasks that can only be paused.
pub(super) fn tasks() -> Tasks {
    let itself: Arc<OnceLock<Tasks>> = Arc::default();
    let own = itself.clone();
    let tasks = Tasks::new(move |ask, ChangeTask { task, change, .. }| {
        let answer = match change {
            TaskChange::Pause => Ok(Done { text: format!("{task} is paused"), ..Done::default() }),
            TaskChange::Resume => return false,
            _ => Err(format!("there is no task {task}")),
        };
        own.get().expect("set below").answered(ask, answer);
        true
    });
    tasks.told(golden().tasks);
    assert!(itself.set(tasks.clone()).is_ok());
    tasks
}

fn change(change: TaskChange) -> ChangeTask {
    ChangeTask { task: "sync".to_owned(), change, every_ms: None, save: None }
}

#[test]
fn a_reader_sees_the_tasks_and_may_not_change_them() {
    let bed = Bed::new(reader(), ControlLimits::default());
    let mut client = bed.client();
    let tasks = json!({ "tasks": client.tasks().expect("listed") });
    assert_eq!(serde_json::from_value::<TasksReply>(tasks).expect("understood"), golden());
    let refused = client.change_task(&change(TaskChange::Pause)).expect_err("not permitted");
    assert!(
        matches!(&refused, ClientError::Refused(Refusal { kind, .. })
            if *kind == RefusalKind::NotPermitted),
        "{refused}"
    );
}

#[test]
fn the_answer_of_the_worker_reaches_the_client() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut client = bed.client();
    let done = client.change_task(&change(TaskChange::Pause)).expect("possible");
    assert_eq!(done.text, "sync is paused");
    let refused = client.change_task(&change(TaskChange::Run)).expect_err("impossible");
    assert_eq!(refused.to_string(), "there is no task sync");
    assert_eq!(kind_of(&refused), RefusalKind::Refused);
    let undelivered = client.change_task(&change(TaskChange::Resume)).expect_err("not taken");
    assert_eq!(kind_of(&undelivered), RefusalKind::TryAgain);
}
