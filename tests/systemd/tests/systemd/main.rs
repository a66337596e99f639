//! Tests of boss as it is installed from the .deb, on hosts booted by systemd. Tests that do not
//! need systemd are in `tests/cluster` and `tests/network`.

mod broken_followers;
mod bundles;
mod busy_moments;
mod busy_systemd;
mod deaths;
mod escalation;
mod examples;
mod failovers;
mod fence;
mod followers;
mod forgotten;
mod from_keepalived;
mod frozen;
mod growing;
mod hook_units;
mod installation;
mod instances;
mod journal;
mod journald;
mod late_starts;
mod meanwhile;
mod network_manager;
mod operation;
mod packages;
mod pair;
mod phases;
mod runbook;
mod services;
mod starts;
mod suspend;
mod unit_checks;
mod unit_ends;
mod upgrades;
mod varlink;
mod witness;

use std::sync::OnceLock;

use harness::Acting;
use systemd::{Packages, Site, Tree, obstacle};

/// Returns what machines are made of. If they are not possible here, returns `None` and prints a
/// message.
fn possible() -> Option<(Tree, Packages)> {
    static FOUND: OnceLock<Result<(Tree, Packages), String>> = OnceLock::new();
    match FOUND.get_or_init(obstacle) {
        Ok(found) => Some(found.clone()),
        Err(why) => {
            let name = std::thread::current().name().unwrap_or("test").to_owned();
            println!("SKIPPED {name}: {why}");
            None
        }
    }
}

/// Returns three machines with running daemons, and the boss; or `None`, as [`possible`].
fn started() -> Option<(Site, Acting)> {
    let (tree, packages) = possible()?;
    Some(Site::started(&tree, &packages))
}
