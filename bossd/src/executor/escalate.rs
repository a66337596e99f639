//! Carries out `on-fence-failure` after the demote hooks have failed: only the alarm that was
//! already raised, or a step that makes sure that nothing of this node is active any more. That
//! step stops the units of boss.target, reboots this host, or runs a command. It must end by the
//! end of D.
#![deny(clippy::disallowed_methods)]

mod units;

use std::collections::BTreeSet;
use std::rc::Rc;

use election::{Epoch, Moment};
use tokio::sync::{mpsc, watch};
use tracing::{error, info};

use super::blocking::run_within;
use super::followers;
use super::followers::mounts::{Mounts, STILL_WRITES};
use super::followers::units::Followers;
use super::network::Network;
use super::runner::Runner;
use super::runner::survivors::Survivors;
use super::runner::tree::Spared;
use super::transition::Outcome;
use super::transition::addresses::removed_by;
use super::transition::outcome::Step;
use super::transition::sequence::{DemoteLimit, DemoteOutcome, run_demote};
use super::transition::tasks::TasksOfBoss;
use crate::clock;
use crate::config::{Config, OnFenceFailure};
use crate::hooks::directory::{Hook, HookKind};
use crate::hooks::plan::{HookContext, HookEvent, plan};
use crate::{journal, sys};

/// What an escalation needs to know.
pub(super) struct Emergency {
    /// The facts for hooks.
    pub(super) facts: HookContext,
    pub(super) config: Rc<Config>,
    pub(super) limit: Moment,
    /// Runs the command like a hook.
    pub(super) runner: Rc<Runner>,
    pub(super) network: Network,
    /// Something was promoted since this host booted, so a reboot would end it.
    pub(super) acted_since_boot: bool,
    /// Ends the tasks of the boss. The demote may not have done that yet.
    pub(super) tasks: TasksOfBoss,
    /// Unmounts for `stop-units`.
    pub(super) mounts: Mounts,
}

/// Runs the escalation and reports [`Outcome::Escalated`].
pub(super) async fn run(
    emergency: Emergency,
    spared: Spared,
    outcomes: mpsc::UnboundedSender<Outcome>,
) {
    let Emergency { facts, config, limit, runner, network, acted_since_boot, tasks, mounts } =
        emergency;
    let epoch = Epoch(facts.epoch.unwrap_or_default());
    let ended = match &config.hooks.on_fence_failure {
        // The alarm was already raised, and nothing else is tried.
        OnFenceFailure::Alarm => None,
        OnFenceFailure::StopUnits { timeout } => {
            // The units are stopped even if this is noticed late, for example after a suspend.
            let limit = limit.latest(clock::now().plus(*timeout));
            let tasks = tasks.end_at_once(epoch, limit);
            // A run directory that does not answer uses up a quarter of the time, and then the name
            // of the unit has to do.
            let asked = Config::clone(&config);
            let read = move || (followers::name_of_instance(&asked), followers::remembered(&asked));
            let answer = run_within(timeout.part(4), read).await;
            let (target, remembered) =
                answer.unwrap_or_else(|| (followers::name_by_unit(), Vec::new()));
            let followers = Followers::of(&target, &remembered);
            let ended =
                units::end(&target, followers, mounts, &facts.transition, limit, &spared).await;
            tasks.await;
            let survivors = runner.survivors();
            let still_there = [survivors.still_there().await, survivors.outlived_demote()].concat();
            // The units do not have the virtual addresses.
            let removed = removed_by(&network, epoch, limit).await;
            let ended = ended.and_then(|what| survived_by(&still_there, what));
            Some(ended.and_then(|what| without_addresses(removed, what)))
        }
        OnFenceFailure::Reboot { timeout: _ } => {
            Some(Err(reboot(&facts, acted_since_boot, sys::reboot_now)))
        }
        OnFenceFailure::Command { argv, timeout } => {
            // Unlike the stop of units, it takes the place of all hooks.
            runner.survivors().demote_begins().await;
            // The command always gets its full time, even if the kill of the hooks has used some of
            // it.
            let limit = clock::now().plus(*timeout);
            let tasks = tasks.end_at_once(epoch, limit);
            let ended = command(argv, &facts, limit, &runner).await;
            // The command need not know the virtual addresses and the tasks, because they are bossd's own.
            let removed = removed_by(&network, epoch, limit).await;
            tasks.await;
            let ended = match ended {
                // It may just have freed a task that a disk has held.
                Ok(what) => survived_by(&runner.survivors().tasks_left_at(limit).await, what),
                Err(why) => Err(why),
            };
            let ended = ended.and_then(|what| without_unmount(&mounts, what));
            Some(ended.and_then(|what| without_addresses(removed, what)))
        }
    };
    let (boss_transition, boss_epoch) = (&facts.transition, facts.epoch);
    match &ended {
        Some(Ok(what)) => {
            info!(boss_transition, message_id = journal::ESCALATED, boss_epoch, "{what}");
        }
        Some(Err(why)) => {
            error!(boss_transition, message_id = journal::ESCALATION_FAILED, boss_epoch, "{why}");
        }
        None => {}
    }
    let _ = outcomes.send(Outcome::Escalated { success: matches!(ended, Some(Ok(_))) });
}

/// Returns an error if processes of hooks or tasks have survived SIGKILL: they belong to no unit, and
/// may still act, or have acted after the demote hooks.
fn survived_by(pids: &[i32], what: String) -> Result<String, String> {
    if pids.is_empty() {
        return Ok(what);
    }
    let pids = Vec::from_iter(BTreeSet::from_iter(pids));
    Err(format!(
        "{what}; but processes of hooks or tasks have survived SIGKILL and may still be active: \
         {pids:?} (see ps -l)"
    ))
}

/// Returns an error while an unmount goes on that `stop-units` has begun before a reload.
fn without_unmount(mounts: &Mounts, what: String) -> Result<String, String> {
    if mounts.is_unmounting() { Err(format!("{what}; but {STILL_WRITES}")) } else { Ok(what) }
}

/// Returns an error if a virtual address may still be set.
fn without_addresses(removed: Result<(), String>, what: String) -> Result<String, String> {
    match removed {
        Ok(()) => Ok(what),
        Err(why) => Err(format!("{what}; but virtual addresses may still be set: {why}")),
    }
}

/// Reboots this host. Returns only if that fails, with the reason. Does not reboot if nothing was
/// promoted since the boot: another boot would change nothing, and a host whose demote hook fails
/// at every start would reboot forever.
fn reboot(
    facts: &HookContext,
    acted_since_boot: bool,
    reboot_now: impl FnOnce() -> std::io::Error,
) -> String {
    if !acted_since_boot {
        return "not rebooting: nothing was promoted since this host has booted, so another boot \
                would not help. Repair the demote hooks"
            .to_owned();
    }
    error!(
        boss_transition = facts.transition,
        message_id = journal::REBOOTS,
        boss_epoch = facts.epoch,
        "rebooting this host by force: its demote hooks have failed"
    );
    format!("this host does not reboot: {}", reboot_now())
}

/// Runs the command like an urgent demote hook: it must be trusted, and is killed with its whole
/// process tree when its time is over. Nothing else runs meanwhile, because no `follow` hook is
/// called before the demote has succeeded.
async fn command(
    argv: &[String],
    facts: &HookContext,
    limit: Moment,
    runner: &Runner,
) -> Result<String, String> {
    let Some((program, arguments)) = argv.split_first() else {
        return Err(format!("{NAME}: no command is configured"));
    };
    let kind = HookKind::Script { arguments: arguments.to_vec(), behind: None };
    let hook = Hook { kind, ..Hook::new(NAME, program) };
    // The command is not one of the hooks that a promote started.
    let calls = plan(HookEvent::Demote, &[], facts, None, &[hook]);
    let (_limit, limits) = watch::channel(DemoteLimit { deadline: limit, urgent: true });
    let outcome = run_demote(runner, &calls, limits).await;
    judge(&outcome, runner.survivors())
}

/// Returns whether the command has demoted. Its processes that have survived SIGKILL may still act,
/// so it has failed if there are any, and no later demote succeeds while they exist. The same holds for
/// those of a promote, but not for a demote hook that hangs: the command takes its place.
fn judge(outcome: &DemoteOutcome, survivors: &Survivors) -> Result<String, String> {
    survivors.add_of(&outcome.steps);
    survivors.add_of_promote(&outcome.left);
    match outcome.steps.as_slice() {
        [step] if step.outcome.is_done() => survived_by(
            &[survivors.outlived_demote(), step.left.clone()].concat(),
            format!("{NAME} has demoted in place of the demote hooks: {step}"),
        ),
        steps => {
            let why = steps.first().map_or_else(|| "it was not run".to_owned(), Step::to_string);
            Err(format!("nothing has demoted in place of the demote hooks: {why}"))
        }
    }
}

/// The name of the command in the log and in its unit's name.
const NAME: &str = "escalation-command";

#[allow(clippy::disallowed_methods, reason = "a test may wait")]
#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use election::Span;

    use super::*;
    use crate::executor::bench::write_script;
    use crate::executor::runner::direct::Direct;
    use crate::executor::transition::outcome::{Cut, HookOutcome};
    use crate::hooks::plan::HookState;

    fn facts() -> HookContext {
        HookContext {
            cluster: "web".to_owned(),
            node: "alpha".to_owned(),
            state: HookState::Backup,
            epoch: Some(7),
            term: 7,
            current: None,
            current_address: None,
            previous: None,
            reason: String::new(),
            transition: "alpha-7-demote".to_owned(),
            urgent: true,
            deadline_ms: 0,
            priority: 100,
            role: None,
            role_epoch: None,
            message: None,
            sender: None,
            members: Vec::new(),
            presence: None,
            dry_run: false,
            run_directory: String::new(),
        }
    }

    /// This does not really reboot: `tests/systemd` does.
    #[test]
    fn a_host_reboots_only_if_something_was_promoted_since_its_boot() {
        let called = Cell::new(0);
        let refuse = || {
            called.set(called.get() + 1);
            std::io::Error::from(std::io::ErrorKind::PermissionDenied)
        };
        assert!(reboot(&facts(), false, refuse).starts_with("not rebooting"));
        assert_eq!(called.get(), 0);
        assert!(reboot(&facts(), true, refuse).starts_with("this host does not reboot"));
        assert_eq!(called.get(), 1);
    }

    #[test]
    fn stopped_units_are_not_enough_while_an_address_is_set() {
        let what = || "the units are inactive".to_owned();
        assert_eq!(without_addresses(Ok(()), what()), Ok(what()));
        let why = without_addresses(Err("cannot remove 192.0.2.10/32".to_owned()), what());
        assert!(why.is_err_and(|why| why.ends_with("still be set: cannot remove 192.0.2.10/32")));
    }

    async fn run(script: &str) -> (Result<String, String>, String) {
        let home = tempfile::tempdir().expect("a directory");
        fs::set_permissions(home.path(), Permissions::from_mode(0o755)).expect("ours");
        let program = home.path().join("isolate");
        write_script(&program, &format!("d=${{0%/*}}\n{script}"));
        let argv = [program.display().to_string(), "--now".to_owned()];
        let runner = Runner::Direct(Direct::new(Spared::default()).expect("a thread"));
        let limit = clock::now().plus(Span::from_secs(30));
        let ended = command(&argv, &facts(), limit, &runner).await;
        (ended, fs::read_to_string(home.path().join("said")).unwrap_or_default())
    }

    #[tokio::test]
    async fn an_escalation_command_succeeds_only_with_exit_status_0() {
        let (ended, said) = run("echo \"$* $BOSS_EPOCH $BOSS_URGENT\" >\"$d/said\"").await;
        assert!(ended.is_ok_and(|what| what.contains("escalation-command succeeded after")));
        assert_eq!(said, "--now 7 1\n");
        let (ended, _) = run("exit 3").await;
        assert!(ended.is_err_and(|why| why.contains("exited with status 3")));
    }

    #[test]
    fn a_process_of_the_escalation_command_that_survives_sigkill_is_remembered() {
        // It stands for a process that the kernel holds on a disk that does not answer.
        let mut child = std::process::Command::new("sleep").arg("60").spawn().expect("sleep");
        let pid = child.id().cast_signed();
        for outcome in [HookOutcome::Killed(Cut::Urgent), HookOutcome::Done] {
            let step = Step {
                hook: NAME.to_owned(),
                event: HookEvent::Demote,
                urgent: true,
                outcome,
                took: Span::ZERO,
                left: vec![pid],
                said: Vec::new(),
            };
            let outcome = DemoteOutcome { steps: vec![step], left: Vec::new(), took: Span::ZERO };
            let survivors = Survivors::default();
            assert!(judge(&outcome, &survivors).is_err(), "{outcome:?}");
            survivors.look();
            assert_eq!(survivors.known(), [pid], "{outcome:?}");
        }
        child.kill().expect("our child");
        child.wait().expect("our child");
    }
}
