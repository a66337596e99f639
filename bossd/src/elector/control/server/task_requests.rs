//! Answers requests about the tasks of this server. The worker runs them, and the election thread is not
//! involved. Each change is logged with its caller.

use control::task::{ChangeTask, TasksReply};
use control::varlink::Fault;
use serde_json::Value;

use super::{Connection, in_log};
use crate::elector::control::task_changes::describe;

impl Connection {
    /// Returns the list of tasks.
    pub(super) fn tasks(&self) -> Value {
        let tasks = self.shared.channels.tasks.known().to_vec();
        serde_json::to_value(TasksReply { tasks }).expect("a list is JSON")
    }

    /// Has the worker change or run a task.
    pub(super) async fn change_task(&self, asked: ChangeTask) -> Result<Value, Fault> {
        let what = describe(&asked);
        match self.shared.channels.tasks.change(asked).await {
            Ok(done) => {
                tracing::info!("{what} asked for by {}: {}", self.caller, done.text);
                Ok(serde_json::to_value(done).expect("plain text is JSON"))
            }
            Err(refusal) => {
                tracing::info!(
                    "{what} asked for by {}: {}: {refusal}",
                    self.caller,
                    in_log(&refusal)
                );
                Err(refusal.into())
            }
        }
    }
}
