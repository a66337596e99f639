//! The tasks of a node: the programs that run while it is boss, or is not. `bossctl task` lists and
//! changes them.

use serde::{Deserialize, Serialize};

/// The reply to `io.boss.Cluster.ListTasks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TasksReply {
    /// In the order of the configuration.
    pub tasks: Vec<Task>,
}

/// One task of the node that answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub name: String,
    /// `boss`, `follower`, `always` or `role:NAME`.
    pub when: String,
    /// The program and its arguments.
    pub command: String,
    /// The pause between the end of a run and the next start; `None` if it runs once.
    pub every_ms: Option<u64>,
    pub state: TaskState,
    /// Whether `every_ms` or a pause differs from the configuration.
    pub changed: bool,
    /// Whether that outlasts a restart.
    pub saved: bool,
    /// When the last run started, on the wall clock, in seconds since 1970.
    pub started_s: Option<u64>,
    /// How long the last complete run took.
    pub took_ms: Option<u64>,
    /// How the last complete run failed; `None` if it succeeded.
    pub failed: Option<String>,
    /// The number of failures in a row.
    pub failures: u32,
    /// The last lines of the output of the last complete run.
    pub output: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TaskState {
    Running,
    /// It waits for its next run.
    Waiting,
    /// An operator has paused it.
    Paused,
    /// It runs only while the node has another role.
    Off,
    /// It has run once, and does not run again in this role.
    Done,
}

/// The parameters of `io.boss.Cluster.ChangeTask`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeTask {
    pub task: String,
    pub change: TaskChange,
    /// For `set`: the new pause between two runs.
    #[serde(default)]
    pub every_ms: Option<u64>,
    /// Keep the change over a restart. Not for `run`.
    #[serde(default)]
    pub save: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TaskChange {
    /// Changes the time between two runs.
    Set,
    /// No run starts until the task is resumed.
    Pause,
    Resume,
    /// Runs the task now, unless it is running.
    Run,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_are_written_as_the_golden_document() {
        let golden = include_str!("../tests/tasks.json");
        let read: TasksReply = serde_json::from_str(golden).expect("the golden document");
        assert_eq!(serde_json::to_string_pretty(&read).expect("JSON"), golden.trim_end());
    }

    #[test]
    fn a_change_needs_a_task_and_takes_no_unknown_parameter() {
        let read = |text| serde_json::from_str::<ChangeTask>(text);
        let pause = read(r#"{"task":"sync","change":"pause"}"#).expect("complete");
        assert_eq!((pause.change, pause.every_ms, pause.save), (TaskChange::Pause, None, None));
        assert!(read(r#"{"change":"pause"}"#).is_err());
        assert!(read(r#"{"task":"sync","change":"pause","node":"alpha"}"#).is_err());
    }
}
