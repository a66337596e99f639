//! Changes of tasks that outlast a restart (`bossctl task ... --save`). They are in a file in the state
//! directory, in JSON.

use std::collections::BTreeMap;

use control::task::TaskChange;
use serde::{Deserialize, Serialize};

use crate::config::TaskConfig;

/// The content of the file: the changes of each task, by name.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedTasks(BTreeMap<String, SavedTask>);

/// What differs from the configuration. The default is no difference.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedTask {
    /// The pause between two runs.
    pub(super) every_ms: Option<u64>,
    pub(super) paused: bool,
}

impl SavedTask {
    /// Returns this with the part of the `present` changes that a command has set.
    pub(super) fn with(self, command: TaskChange, present: Self) -> Self {
        match command {
            TaskChange::Set => Self { every_ms: present.every_ms, ..self },
            TaskChange::Pause | TaskChange::Resume => Self { paused: present.paused, ..self },
            TaskChange::Run => self,
        }
    }
}

impl SavedTasks {
    pub(super) fn parse(text: &str) -> serde_json::Result<Self> {
        serde_json::from_str(text)
    }

    pub(super) fn of(&self, task: &str) -> SavedTask {
        self.0.get(task).copied().unwrap_or_default()
    }

    pub(super) fn set(&mut self, task: &str, saved: SavedTask) {
        if saved == SavedTask::default() {
            self.0.remove(task);
        } else {
            self.0.insert(task.to_owned(), saved);
        }
    }

    /// Forgets tasks that the configuration does not have any more. One that is added later under the
    /// same name must not be paused from its start.
    pub(super) fn retain(&mut self, tasks: &[TaskConfig]) {
        self.0.retain(|name, _| tasks.iter().any(|task| task.name == *name));
    }

    pub(super) fn to_json(&self) -> String {
        serde_json::to_string_pretty(&self.0).expect("plain data can always be written") + "\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tasks_with_a_difference_are_saved() {
        let mut all = SavedTasks::default();
        let paused = SavedTask { paused: true, every_ms: None };
        all.set("sync", paused);
        assert_eq!(SavedTasks::parse(&all.to_json()).expect("as written"), all);
        assert_eq!((all.of("sync"), all.of("other")), (paused, SavedTask::default()));
        all.set("sync", SavedTask::default());
        assert_eq!(all.to_json(), "{}\n");
        all.set("sync", paused);
        all.retain(&[]);
        assert_eq!(all, SavedTasks::default());
    }

    #[test]
    fn a_file_of_another_release_is_read() {
        let read = SavedTasks::parse(r#"{"sync": {"every_ms": 5000, "nice": 3}}"#).expect("JSON");
        assert_eq!(read.of("sync"), SavedTask { every_ms: Some(5000), paused: false });
        assert!(SavedTasks::parse("").is_err());
    }
}
