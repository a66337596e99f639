//! What the program of a task gets: the facts that hooks get too, as environment variables.

use crate::config::{Config, TaskConfig, TaskTime};
use crate::executor::runner::tree::orphans::WHEN;
use crate::executor::worker::OF_ROLE;
use crate::executor::worker::messages::OwnRole;
use crate::executor::worker::program::{OF_TASKS, WorkerProgram};
use crate::hooks::directory::Hook;
use crate::hooks::plan::{EVENT, HookContext, HookEvent, HookState, RUN_DIRECTORY, plan};
use crate::ipc::{HookFacts, transition_id};

/// All processes of a task have this variable, with its name.
pub(super) const MARK: &str = OF_TASKS;
/// These are about the call of a hook.
const OF_HOOKS: [&str; 3] = ["BOSS_DEADLINE_MS", "BOSS_DRY_RUN", "BOSS_URGENT"];

pub(super) fn program(
    task: &TaskConfig,
    config: &Config,
    facts: &HookFacts,
    own_role: Option<&OwnRole>,
) -> WorkerProgram {
    WorkerProgram {
        argv: task.argv.clone(),
        user: task.user.clone(),
        environment: environment(&task.when, context(config, facts, own_role)),
        mark: (MARK, task.name.clone()),
        most_output: usize::MAX,
    }
}

fn environment(when: &TaskTime, context: HookContext) -> Vec<(String, String)> {
    // All hooks get the same.
    let calls = plan(HookEvent::Follow, &[Hook::new("", "")], &context, None, &[]);
    let mut variables: Vec<_> = calls.into_iter().flat_map(|call| call.env).collect();
    variables.retain(|(name, _)| !OF_HOOKS.contains(name));
    // After a crash, the clean-up ends all processes that have this variable, as it does with hooks.
    // Only tasks of the boss must have ended before another server is boss.
    variables.retain(|(name, _)| *name != RUN_DIRECTORY || *when == TaskTime::Boss);
    for (name, value) in &mut variables {
        if *name == EVENT {
            "task".clone_into(value);
        }
    }
    if matches!(when, TaskTime::Role(_)) {
        variables.push((OF_ROLE, context.run_directory));
    }
    variables.push((WHEN, when.to_string()));
    variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn context(config: &Config, facts: &HookFacts, own_role: Option<&OwnRole>) -> HookContext {
    let node = config.node.name.to_string();
    let is_boss = facts.current.as_ref() == Some(&node);
    // The transition with which the present state began.
    let event = if is_boss { HookEvent::Promote } else { HookEvent::Follow };
    HookContext {
        cluster: config.cluster.name.clone(),
        transition: transition_id(&node, facts.epoch.unwrap_or_default(), event.as_str()),
        node,
        state: if is_boss { HookState::Master } else { HookState::Backup },
        epoch: facts.epoch,
        term: facts.term,
        current: facts.current.clone(),
        current_address: facts.current_address.clone(),
        previous: facts.previous.clone(),
        reason: facts.reason.clone(),
        urgent: false,
        deadline_ms: 0,
        priority: facts.priority,
        role: own_role.map(|role| role.name.clone()),
        role_epoch: own_role.map(|role| role.epoch),
        message: None,
        sender: None,
        members: facts.members.clone(),
        presence: None,
        dry_run: false,
        run_directory: config.node.run_directory.display().to_string(),
    }
}
