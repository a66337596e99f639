//! Starts the daemon from what the last run left (X5): the marker, this node's own claim in the
//! state file, and processes of hooks. If effects may be active, the daemon demotes first.

use std::io;

use election::{Epoch, Executor, Lateness, Marker, Span};
use tracing::warn;

use super::blocking::run_within;
use super::daemon::Daemon;
use super::environment::Environment;
use super::error::{ExecutorError, system};
use super::leftovers::{self, LeftoverScope, Leftovers};
use super::record::{Record, tasks};
use super::runner::Runner;
use super::runner::survivors::Survivors;
use super::runner::tree::orphans::TasksOf;
use super::stand_in;
use crate::clock;
use crate::config::Config;
use crate::ipc::marker::MarkerFile;
use crate::journal;
use crate::state::directory;

/// How long a start waits for the system bus. Nothing depends on it yet.
const BUS_PATIENCE: Span = Span::from_secs(2);

/// Ends what hooks of the last run are still doing, and returns the daemon.
pub(super) async fn daemon(environment: Environment) -> Result<Daemon, ExecutorError> {
    let config = environment.config.clone();
    let marker = MarkerFile::new(&config.node.record_directory());
    let escalation = config.hooks.escalation_budget();
    // The time that all of this takes counts as part of D.
    let begun = clock::now();
    let found = marker.read();
    // The addresses go first: what follows may wait for a disk, or for processes.
    let acted = matches!(found, Marker::Acting { .. } | Marker::Unreadable);
    remove_addresses(&environment, acted)?;
    let claim = match found {
        // The marker says enough, and the disk with the state may not answer.
        Marker::Acting { .. } if environment.is_clean_up => None,
        _ if environment.is_clean_up => own_claim_in_time(&config).await,
        _ => own_claim(&config),
    };
    // A command may have changed D since the file was written.
    let fence = claim.and_then(|claim| claim.fence).unwrap_or(config.cluster.state.timing.fence);
    let claim = claim.map(|claim| claim.epoch);
    let fence_end = match found {
        Marker::Acting { epoch, .. } => stand_in::fence_end(epoch),
        Marker::Idle { .. } | Marker::Missing | Marker::Unreadable => None,
    };
    let start = || {
        let (now, graceful) = (clock::now(), config.hooks.timeout);
        let late = Lateness { waited: begun.elapsed(now), fence_end };
        Executor::start_late(now, late, found, claim, fence, escalation, graceful)
    };
    let mut machine = start();
    let survivors = environment.runner.survivors().clone();
    let left_of_role = if machine.is_idle() {
        // Hooks that only inform, such as `follow`, must not run on beside the next ones.
        end_leftovers(&config, LeftoverScope::Running, &survivors).await
    } else {
        let was = match found {
            Marker::Acting { epoch, .. } => format!("it was boss, epoch {epoch}"),
            Marker::Unreadable => format!("{} cannot be read", marker.path().display()),
            Marker::Idle { .. } | Marker::Missing => "it had claimed to be boss".to_owned(),
        };
        if !acted {
            remove_addresses(&environment, true)?;
        }
        let what = "the last run may have left hooks promoted";
        warn!(message_id = journal::CLEANS_UP, "{what} ({was}): demoting first");
        environment.runner.inherit_work(&config.node.record_directory());
        let left_of_role = end_leftovers(&config, LeftoverScope::All, &survivors).await;
        machine = start();
        left_of_role
    };
    if !environment.is_clean_up {
        tasks::record_start(&config, machine.is_idle() && left_of_role.is_empty());
    }
    // A clean-up starts no elector, and its demote does not wait for this.
    if (machine.is_idle() || !environment.is_clean_up)
        && let Err(error) = create_marker(&marker, &machine)
    {
        let path = marker.path().display();
        warn!(message_id = journal::NOT_RECORDED, "{path}: {error}: this node cannot be boss");
    }
    if let Runner::Systemd(systemd) = environment.runner.as_ref()
        && !environment.is_clean_up
    {
        systemd.forget_earlier();
    }
    // Only if nothing has to be demoted: a demote must not wait for the bus.
    if let Runner::Systemd(systemd) = environment.runner.as_ref()
        && machine.is_idle()
        && !environment.is_clean_up
        && let Err(why) = systemd.connect(BUS_PATIENCE).await
    {
        warn!(
            message_id = journal::NO_BUS,
            "{why}: until then, hooks are started with systemd-run"
        );
    }
    let daemon = Daemon::new(environment, machine, marker);
    let mut daemon = daemon.map_err(system("setting up a timer"))?;
    daemon.end_last_role(left_of_role);
    Ok(daemon)
}

/// Ends what hooks and the tasks of a role have left running. Returns what remains of the role. What
/// remains of other hooks is added to the `survivors`.
async fn end_leftovers(config: &Config, scope: LeftoverScope, survivors: &Survivors) -> Leftovers {
    let records = config.node.record_directory();
    // If the run directory was full, the saved configuration may lack the tasks too.
    let is_recorded = Record::of_role(&records).known().is_some();
    let is_only_told = !is_recorded && stand_in::had_role();
    let had_role = is_recorded || is_only_told;
    let [has_tasks, boss_has_tasks] =
        [TasksOf::Role, TasksOf::Boss].map(|whose| tasks::may_be_left(config, whose));
    let has_tasks = has_tasks || is_only_told;
    let of_role = async {
        if had_role || has_tasks {
            leftovers::end_tasks_of_role(&config.node.run_directory, had_role, has_tasks).await
        } else {
            Leftovers::default()
        }
    };
    let of_role_hooks = async {
        let is_needed = had_role && scope == LeftoverScope::Running;
        if is_needed { leftovers::end_role_hooks(&records).await } else { Vec::new() }
    };
    let (of_hooks, of_role, of_role_hooks) =
        tokio::join!(leftovers::end(&records, scope, boss_has_tasks), of_role, of_role_hooks);
    of_hooks.count_among(survivors);
    of_role.with(of_role_hooks)
}

/// Has the virtual addresses removed that the last run may have left. `acted`: it may have been
/// boss.
fn remove_addresses(environment: &Environment, acted: bool) -> Result<(), ExecutorError> {
    let record = Record::of_addresses(&environment.config.node.record_directory()).read();
    let recorded = record.iter().filter_map(|line| line.parse().ok()).collect();
    environment.network.clean_up(recorded, acted).map_err(system("starting a thread"))
}

/// Makes sure that the marker exists. An elector can open it only at its start, and would hold the
/// lease without it, because it could not notice the clean-up after a dead executor.
fn create_marker(marker: &MarkerFile, machine: &Executor) -> io::Result<()> {
    match machine.permit() {
        // A reboot has removed the marker, and only the claim says that effects may be active.
        Some(permit) if marker.read() == Marker::Missing => marker.write_acting_before(permit)?,
        Some(_) => {}
        None => marker.reserve(machine.last_epoch())?,
    }
    marker.share()
}

/// Returns the same as [`own_claim`], but waits only for a small part of D.
async fn own_claim_in_time(config: &Config) -> Option<OwnClaim> {
    let (config, patience) = (config.clone(), config.cluster.state.timing.fence.part(8));
    let directory = config.node.state_directory.clone();
    run_within(patience, move || own_claim(&config)).await.unwrap_or_else(|| {
        warn!("{}: not read within {patience}: its disk does not answer", directory.display());
        Some(OwnClaim::default())
    })
}

/// What this node has claimed. The default is a claim of which nothing is known.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct OwnClaim {
    pub(super) epoch: Epoch,
    /// The D for which the next boss waits.
    fence: Option<Span>,
}

/// Returns the claim of this node, according to its state file.
pub(super) fn own_claim(config: &Config) -> Option<OwnClaim> {
    match directory::own_claim(&config.node.state_directory) {
        Ok(held) => held.map(|held| OwnClaim { epoch: held.epoch, fence: Some(held.fence) }),
        Err(error) => {
            // The elector will refuse to start with this state file, and says why in full. If the
            // marker is missing too, it is unknown what the last run left.
            warn!("{error}");
            Some(OwnClaim::default())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marker_exists_before_an_elector_starts_even_after_a_reboot() {
        for (claim, wanted) in [(None, false), (Some(Epoch(7)), true)] {
            let directory = tempfile::tempdir().expect("a directory");
            let marker = MarkerFile::new(directory.path());
            let (now, span) = (clock::now(), Span::from_secs(1));
            let machine = Executor::start(now, marker.read(), claim, span, Span::ZERO, span);
            create_marker(&marker, &machine).expect("writable");
            // As the elector, which is started while a failed demote is retried.
            let open = marker.open();
            assert_eq!(matches!(open.read(), Marker::Acting { epoch: Epoch(7), .. }), wanted);
            assert!(!marker.acted_since_boot(), "a reboot would not help");
            marker.write_idle(Epoch(7)).expect("writable");
            assert_eq!(open.read(), Marker::Idle { epoch: Epoch(7) });
        }
    }
}
