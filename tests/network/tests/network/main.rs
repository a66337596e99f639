//! Tests of boss in network namespaces. Each test has its own network and waits for conditions. At
//! the end it checks the log of the hooks and the shared address. Tests that work on loopback as
//! well are in `tests/cluster`.

mod beside_keepalived;
mod check_storm;
mod clock;
mod deaths;
mod discovery;
mod disk;
mod failovers;
mod handovers;
mod hooks;
mod load_balancer;
mod lost_address;
mod members;
mod memory;
mod names;
mod narrow_paths;
mod observers;
mod own_address;
mod pair;
mod partitions;
mod phases;
mod roles;
mod terms;
mod virtual_addresses;
mod watch;
mod weather;

use std::sync::OnceLock;

use control::model::Phase;
use harness::{Acting, Seen, acting, until};
use network::{Options, Site, obstacle, plan};

/// Starts a site with this number of hosts. Returns `None` and prints a message if that is not
/// possible here.
fn site(hosts: usize) -> Option<Site> {
    with(hosts, Options::default())
}

/// As [`site`], with options.
fn with(hosts: usize, options: Options) -> Option<Site> {
    allowed().then(|| Site::start(&plan(hosts), options))
}

/// Returns whether sites can be created here. If not, the calling test counts as skipped.
fn allowed() -> bool {
    static WHY: OnceLock<Option<String>> = OnceLock::new();
    let why = WHY.get_or_init(obstacle);
    if let Some(why) = why {
        let name = std::thread::current().name().unwrap_or("test").to_owned();
        println!("SKIPPED {name}: {why}");
    }
    why.is_none()
}

/// Waits for a node that reports to be boss with a later epoch than `before`, whatever the other
/// nodes know.
fn successor(site: &mut Site, before: &Acting) -> Acting {
    site.until(&format!("a boss after {before:?}, by its own word"), |seen| {
        // The previous boss may not have noticed yet that its time is over.
        let others = seen.iter().enumerate();
        let others: Vec<Seen> = others
            .map(|(index, seen)| if index == before.index { Seen::Silent } else { seen.clone() })
            .collect();
        acting(&others).or_else(|| acting(seen)).filter(|acting| acting.epoch > before.epoch)
    })
}

/// Waits until a node other than `but` is in this phase.
fn in_phase(site: &mut Site, phase: Phase, but: Option<usize>) -> Acting {
    site.until(&format!("a node that is {phase:?}"), |seen| {
        seen.iter().enumerate().find_map(|(index, seen)| {
            let status = seen.status().filter(|status| status.this.phase == phase)?;
            let epoch = status.boss.as_ref().map_or(0, |boss| boss.epoch);
            (Some(index) != but).then(|| Acting { index, name: status.node.clone(), epoch })
        })
    })
}

/// Waits until all running nodes report to be idle.
fn all_idle(site: &mut Site) {
    site.until("no node that acts", |seen| {
        let idle = |seen: &Seen| match seen {
            Seen::Down => true,
            Seen::Silent => false,
            Seen::Up(status) => status.this.phase == Phase::Idle,
        };
        seen.iter().all(idle).then_some(())
    });
}

/// Waits until a leader has renewed its lease this often without a change of its epoch.
fn renewals(site: &mut Site, boss: &Acting, often: u32) {
    harness::renewals(boss, often, || site.node(boss.index).status().ok());
}

/// Returns all hosts except these.
fn others(site: &Site, but: &[usize]) -> Vec<usize> {
    (0..site.size()).filter(|host| !but.contains(host)).collect()
}

/// Tells a boss to resign as soon as another node could take over.
fn resign(site: &Site, boss: &Acting) {
    let resign = control::interface::Resign { force: None };
    until("a resignation that is accepted", || site.client(boss.index).resign(&resign).ok());
}
