//! What each kind of failover costs a client of the virtual addresses, which bossd moves. The service
//! runs on all hosts.

use std::net::IpAddr;

use bossctl::playground::processes;
use control::interface::Switchover;
use harness::{Acting, boot_ns, until};
use network::{Firewall, SHARED, SHARED6, Service, Target, service_plan};
use nix::sys::signal::Signal;

use crate::{allowed, successor};

#[test]
fn a_planned_move_costs_a_client_little_and_waits_for_no_lease() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(3, ""));
    let mut all_ms = Vec::new();
    for cause in [Planned::Switchover, Planned::Ill, Planned::Stopped].repeat(3) {
        let boss = service.ready();
        let since_ns = boot_ns();
        cause.begin(&service, &boss);
        let after = service.boss_after(&boss);
        assert_ne!(after.index, boss.index, "{cause:?}");
        all_ms.push(service.cost_ms(after.index, since_ns));
        are_told(&service, since_ns);
        cause.end(&mut service, &boss);
    }
    let boss = service.ready();
    service.judge(Some(&boss));
    println!("planned moves: a client waits {all_ms:.1?} ms");
    all_ms.sort_by(f64::total_cmp);
    let (median, worst) = (all_ms[all_ms.len() / 2], all_ms[all_ms.len() - 1]);
    // For RESULTS.md.
    println!("a client waits {median:.1} ms (median), {worst:.1} ms (worst)");
    // No move waits for the end of a lease. tests/bench judges the speed on an idle machine.
    assert!(median < 150.0 && worst < 300.0, "{all_ms:.1?} ms");
}

/// Why the boss hands over, while it can still act.
#[derive(Clone, Copy, Debug)]
enum Planned {
    Switchover,
    /// A check fails.
    Ill,
    /// bossd is stopped, as by systemctl.
    Stopped,
}

impl Planned {
    fn begin(self, service: &Service, boss: &Acting) {
        match self {
            Self::Switchover => {
                let to = Switchover { to: service.node((boss.index + 1) % 3).name.clone() };
                until("a switchover", || service.client(boss.index).switchover(&to).ok());
            }
            Self::Ill => service.set_ill(boss.index, true),
            Self::Stopped => service.node(boss.index).stop(),
        }
    }

    fn end(self, service: &mut Service, boss: &Acting) {
        match self {
            Self::Switchover => {}
            Self::Ill => service.set_ill(boss.index, false),
            Self::Stopped => {
                assert!(service.gone(boss.index).expect("it has ended").success());
                service.start_node(boss.index).expect("started");
            }
        }
    }
}

/// Waits until the neighbours were told of both addresses, and once more in case a packet is lost.
fn are_told(service: &Service, since_ns: u64) {
    for ip in BOTH {
        until(&format!("two announcements of {ip}"), || {
            (service.neighbours().announcements_since(ip, since_ns) > 1).then_some(())
        });
    }
}

#[test]
fn no_failure_of_a_boss_costs_a_client_more_than_bossd_promises() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(3, ""));
    let bound_ms = service.bounds().worst_ms as f64;
    let mut costs = Vec::new();
    for fault in Failure::ALL {
        let boss = service.ready();
        let since_ns = boot_ns();
        fault.begin(&mut service, &boss);
        let after = successor(&mut service, &boss);
        costs.push((fault, service.cost_ms(after.index, since_ns)));
        fault.end(&mut service, &boss, since_ns);
        service.agree_on(&after);
    }
    let boss = service.ready();
    service.judge(Some(&boss));
    // For RESULTS.md.
    println!("a client waits at most, in ms: {costs:.0?}; bossd --check says {bound_ms}");
    // The client notices the return of the address with its next question.
    let late = costs.iter().find(|(_, cost_ms)| *cost_ms > bound_ms + 10.0);
    assert!(late.is_none(), "{late:?}, and bossd --check says {bound_ms} ms");
}

/// What happens to the boss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    ElectorKilled,
    ExecutorKilled,
    /// The stand-in cleans up.
    BothKilled,
    /// The service manager cleans up.
    AllKilled,
    ExecutorFrozen,
    /// The client reaches all hosts, which do not reach each other.
    CutOff,
    NoPower,
}

impl Failure {
    const ALL: [Self; 7] = [
        Self::ElectorKilled,
        Self::ExecutorKilled,
        Self::BothKilled,
        Self::AllKilled,
        Self::ExecutorFrozen,
        Self::CutOff,
        Self::NoPower,
    ];

    fn begin(self, service: &mut Service, boss: &Acting) {
        let host = boss.index;
        let mut strike = |target, signal| {
            assert!(!service.signal(host, target, signal).is_empty(), "there is nothing to kill");
        };
        match self {
            Self::ElectorKilled => strike(Target::Elector, Signal::SIGKILL),
            Self::ExecutorKilled => strike(Target::Executor, Signal::SIGKILL),
            Self::BothKilled => strike(Target::Both, Signal::SIGKILL),
            Self::ExecutorFrozen => strike(Target::Executor, Signal::SIGSTOP),
            Self::AllKilled => all_killed(service, host),
            Self::CutOff => service.set_firewall(Firewall::open(3).isolate(host)),
            Self::NoPower => service.power_off(host),
        }
    }

    fn end(self, service: &mut Service, boss: &Acting, since_ns: u64) {
        match self {
            Self::ElectorKilled | Self::AllKilled => {}
            Self::ExecutorKilled | Self::BothKilled | Self::ExecutorFrozen => {
                // The kernel ends a frozen executor.
                service.gone(boss.index);
                service.revive(boss.index);
            }
            Self::CutOff => {
                let healed_ns = boot_ns();
                service.heal();
                until("the neighbours are told again", || {
                    let count = service.neighbours().announcements_since(BOTH[0], healed_ns);
                    (count > 0).then_some(())
                });
                // A new boss tells them again after five seconds, whether the network has healed or
                // not, and it waits for a second at least before it begins.
                assert!(boot_ns() < since_ns + 6_000_000_000, "not because of the network");
            }
            Self::NoPower => service.power_on(boss.index),
        }
    }
}

/// Kills all processes at once, so that none can demote, and then does what a service manager does.
fn all_killed(service: &mut Service, host: usize) {
    // The executor comes last, because its death wakes the stand-in.
    processes::kill(&service.node(host).dir);
    service.gone(host);
    assert_eq!(has_addresses(service, host), [true; 2], "no process was left to remove them");
    assert!(service.clean_up(host).success());
    assert_eq!(has_addresses(service, host), [false; 2], "the clean-up removes them");
    service.start_node(host).expect("started");
}

/// Returns whether the kernel of a host has each of the two addresses.
fn has_addresses(service: &Service, host: usize) -> [bool; 2] {
    let found = service.lan().host(host).addresses().expect("our own host");
    BOTH.map(|ip| found.contains(&ip))
}

const BOTH: [IpAddr; 2] = [IpAddr::V4(SHARED), IpAddr::V6(SHARED6)];
