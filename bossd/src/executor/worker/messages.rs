//! The messages between the executor and its worker. Both are the same program, so they need no
//! versions.

use std::collections::BTreeMap;
use std::path::PathBuf;

use control::interface::Done;
use control::model::Check;
use control::task::{ChangeTask, Task};
use election::NodeId;
use serde::{Deserialize, Serialize};

use super::tasks::SavedTask;
use crate::config::{Config, Sources};
use crate::ipc::HookFacts;
use crate::ipc::store::{ProgramCall, ProgramOutput};

/// From the executor to the worker.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToWorker {
    /// The configuration. The first message, and sent again after a reload.
    Configuration {
        sources: Box<Sources>,
        /// The default name of this member.
        host_name: String,
        in_use: InUse,
    },
    /// What operators have changed about the tasks of the last worker. It comes before the first `Role`.
    TaskChanges(TaskChanges),
    /// What this node is now. Tasks start and end with it.
    Role {
        role: Role,
        /// For the environment of the tasks.
        facts: Box<HookFacts>,
    },
    /// Newer facts about the members, for the environment of the tasks: [`HookFacts::update_members`].
    Members(Box<HookFacts>),
    /// A demote has begun: end the tasks of the boss, and answer when they are gone.
    EndTasksOfBoss {
        /// Repeated in the answer.
        epoch: u64,
        /// Kill them at once.
        urgent: bool,
    },
    /// The role that this node has now, if it has one. It has nothing to do with [`Role`]: the boss can
    /// have a role too.
    SharedRole(Option<OwnRole>),
    /// This node gives up its role: end the tasks of that, and answer when they are gone.
    EndTasksOfRole {
        /// Repeated in the answer.
        epoch: u64,
        /// Kill them at once.
        urgent: bool,
    },
    /// The daemon stops: end the programs that read the pipes of `[keepalived]`, and answer when they
    /// are gone.
    EndReaders,
    /// An operator changes a task, or runs it.
    ChangeTask {
        /// Repeated in the answer.
        ask: u64,
        change: ChangeTask,
    },
    /// Call the program behind the address of a store.
    Store {
        /// Repeated in the answer.
        ask: u64,
        call: ProgramCall,
    },
}

/// The values that only a restart changes. After a reload, the files may have others.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct InUse {
    name: String,
    /// A clean-up finds the tasks by it.
    pub run_directory: PathBuf,
    state_directory: PathBuf,
    /// `bossd --shadow`: only the checks run.
    shadow: bool,
}

impl InUse {
    pub fn of(config: &Config) -> Self {
        let node = &config.node;
        Self {
            name: node.name.to_string(),
            run_directory: node.run_directory.clone(),
            state_directory: node.state_directory.clone(),
            shadow: node.shadow,
        }
    }

    /// Returns the configuration of the files with these values.
    pub fn apply(&self, mut config: Config) -> Config {
        config.node.name = NodeId::new(&self.name);
        config.node.run_directory.clone_from(&self.run_directory);
        config.node.state_directory.clone_from(&self.state_directory);
        if self.shadow { config.in_shadow() } else { config }
    }
}

/// All that operators have changed about each task that has an unsaved change.
pub type TaskChanges = BTreeMap<String, SavedTask>;

/// What this node is, for its tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// Its promote hooks have succeeded.
    Boss,
    /// Another node is boss.
    Follower,
    /// Neither: there is no boss, or this node is being promoted or demoted.
    Neither,
}

/// A role of `[[role]]` that this node has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnRole {
    pub name: String,
    pub epoch: u64,
}

/// From the worker to the executor.
#[derive(Debug, Serialize, Deserialize)]
pub enum FromWorker {
    /// The new result of a check.
    Check(Check),
    /// The number that the program of `prefer` has printed, or why it is missing.
    Score(Result<i64, String>),
    /// All tasks, after the start and after each change.
    Tasks(Vec<Task>),
    /// For the next worker, if this one ends.
    TaskChanges(TaskChanges),
    /// The answer to [`ToWorker::ChangeTask`]. The error contains the remedy.
    TaskAnswered { ask: u64, answer: Result<Done, String> },
    /// The answer to [`ToWorker::Store`].
    StoreAnswered { ask: u64, answer: Result<ProgramOutput, String> },
    /// The answer to [`ToWorker::EndTasksOfBoss`].
    TasksOfBossEnded {
        epoch: u64,
        /// Processes that have survived SIGKILL. They may still act.
        left: Vec<i32>,
    },
    /// The answer to [`ToWorker::EndTasksOfRole`].
    TasksOfRoleEnded {
        epoch: u64,
        /// Processes that have survived SIGKILL. They may still act.
        left: Vec<i32>,
    },
    /// The answer to [`ToWorker::EndReaders`].
    ReadersEnded,
    /// Sent every second, also without news. A worker that is silent for longer is replaced.
    Alive,
}
