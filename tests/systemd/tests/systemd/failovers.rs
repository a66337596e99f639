//! What a change of the boss costs the clients of a service that runs on all servers, at a virtual
//! address that follows a healthy service, as in the README.

use harness::{Acting, Seen, boot_ns, until};
use network::{Bounds, Client, Firewall, Neighbours, SHARED, WebSite};
use systemd::{Machine, NAMES, Site};

use crate::possible;

#[test]
fn no_failover_costs_a_client_of_a_service_more_than_promised() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| with_service(machine));
    // Other machines would take processor time from the client.
    site.alone();
    let mut boss = site.start_all();
    let _web_site = WebSite::start(site.lan()).expect("a web site");
    let client = Client::start(site.lan(), &[SHARED.into()]).expect("a client");
    let neighbours = Neighbours::watch(site.lan(), &[SHARED.into()]).expect("a watch");
    is_served(&client, boss.index);

    let mut all_ms = Vec::new();
    for cause in [Cause::Ill, Cause::Stopped, Cause::Drained].repeat(3) {
        ready(&site);
        let since_ns = boot_ns();
        cause.begin(&mut site, boss.index);
        let next = site.boss_after(&boss);
        assert_ne!(next.index, boss.index, "{cause:?}");
        site.nobody_waited(&next);
        is_served(&client, next.index);
        all_ms.push(client.longest_wait_ms(since_ns));
        cause.end(&mut site, boss.index);
        boss = next;
    }
    println!("planned moves: a client waits {all_ms:.1?} ms");

    let boss = failures(&mut site, boss, &client);
    site.judge(Some(&boss));
    let doubles = neighbours.doubles();
    assert!(doubles.is_empty(), "{doubles:?}");

    all_ms.sort_by(f64::total_cmp);
    let (median, worst) = (all_ms[all_ms.len() / 2], all_ms[all_ms.len() - 1]);
    // For RESULTS.md.
    println!("a client waits {median:.1} ms (median), {worst:.1} ms (worst)");
    // No move waits for the end of a lease. tests/bench judges the speed on an idle machine.
    assert!(median < 150.0 && worst < 300.0, "{all_ms:.1?} ms");
}

/// Lets one boss after the other fail, each in another way. Returns the last one. No failure may cost
/// the client more than `bossd --check` says.
fn failures(site: &mut Site, mut boss: Acting, client: &Client) -> Acting {
    let report = site.machine(boss.index).done("bossd --check");
    let bounds = Bounds::parse(&report).unwrap_or_else(|| panic!("no bounds in {report}"));
    let bound_ms = bounds.worst_ms as f64;
    let mut costs = Vec::new();
    for failure in Failure::ALL {
        ready(site);
        let since_ns = boot_ns();
        failure.begin(site, boss.index);
        let next = site.boss_after(&boss);
        is_served(client, next.index);
        costs.push((failure, client.longest_wait_ms(since_ns)));
        failure.end(site, boss.index);
        boss = next;
    }
    // For RESULTS.md.
    println!("a client waits at most, in ms: {costs:.0?}; bossd --check says {bound_ms}");
    // The client notices the return of the address with its next question.
    let late = costs.iter().find(|(_, cost_ms)| *cost_ms > bound_ms + 10.0);
    assert!(late.is_none(), "{late:?}, and bossd --check says {bound_ms} ms");
    boss
}

/// Waits until this host serves the client.
pub(crate) fn is_served(client: &Client, host: usize) {
    let now_ns = boot_ns();
    until(&format!("{} serves the client", NAMES[host]), || {
        (client.answered_since(now_ns) == Some(host)).then_some(())
    });
}

/// Why the boss hands over.
#[derive(Clone, Copy, Debug)]
enum Cause {
    /// The service that the address follows has ended.
    Ill,
    Stopped,
    Drained,
}

impl Cause {
    fn begin(self, site: &mut Site, host: usize) {
        match self {
            Self::Ill => drop(site.machine(host).done("systemctl stop web")),
            Self::Stopped => site.stop(host),
            Self::Drained => drop(site.machine(host).done("bossctl drain")),
        }
    }

    fn end(self, site: &mut Site, host: usize) {
        match self {
            Self::Ill => drop(site.machine(host).done("systemctl start web")),
            Self::Stopped => site.start(host),
            Self::Drained => drop(site.machine(host).done("bossctl undrain")),
        }
    }
}

/// What happens to the boss.
#[derive(Clone, Copy, Debug)]
enum Failure {
    ElectorKilled,
    ExecutorKilled,
    /// The stand-in process is left.
    BothKilled,
    /// Only the clean-up of systemd is left.
    AllKilled,
    ExecutorFrozen,
    /// The client reaches all machines, but the boss and the others do not reach each other.
    CutOff,
    NoPower,
}

impl Failure {
    /// The machine without power stays off, so that is the last one.
    const ALL: [Self; 7] = [
        Self::ElectorKilled,
        Self::ExecutorKilled,
        Self::BothKilled,
        Self::AllKilled,
        Self::ExecutorFrozen,
        Self::CutOff,
        Self::NoPower,
    ];

    fn begin(self, site: &mut Site, host: usize) {
        let strike = match self {
            Self::ElectorKilled => "pkill -KILL -f '^/usr/sbin/bossd --elector'",
            Self::ExecutorKilled => "systemctl kill --kill-who=main --signal=KILL bossd",
            // One call of kill(1), so that the second process has no time to notice the first death.
            Self::BothKilled => {
                "kill -KILL $(systemctl show --value --property=MainPID bossd) \
                 $(pgrep -f '^/usr/sbin/bossd --elector')"
            }
            Self::AllKilled => "systemctl kill --kill-who=all --signal=KILL bossd",
            Self::ExecutorFrozen => "systemctl kill --kill-who=main --signal=STOP bossd",
            Self::CutOff => {
                // It does not learn of the next boss.
                site.count_out(host);
                let firewall = Firewall::open(NAMES.len()).isolate(host);
                return site.lan().set_firewall(&firewall).expect("a firewall");
            }
            Self::NoPower => return no_power(site, host),
        };
        site.machine(host).done(strike);
    }

    fn end(self, site: &mut Site, host: usize) {
        if let Self::CutOff = self {
            site.lan().set_firewall(&Firewall::open(NAMES.len())).expect("a firewall");
            site.count_in(host);
        }
    }
}

/// Cuts the power of a machine. Its network namespace outlives it, and would go on answering for the
/// address.
fn no_power(site: &mut Site, host: usize) {
    site.lan().set_plug(host, false).expect("a port of our own bridge");
    site.power_off(host);
    site.lan().forget_shared(host).expect("our own namespace");
}

/// Waits until each server could be boss.
fn ready(site: &Site) {
    until("three servers that could be boss", || {
        let is_ready = |seen: &Seen| {
            seen.status().is_some_and(|status| {
                let is_free = status.members.iter().all(|member| member.held_off.is_none());
                status.this.eligible && status.quorum.connected == 3 && is_free
            })
        };
        site.seen().iter().all(is_ready).then_some(())
    });
}

/// Starts a service, and configures the address that follows it. The state of bossd is in memory, so
/// that a slow disk does not count.
fn with_service(machine: &Machine) {
    machine.done(&format!(
        "printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/web.service &&
         systemctl daemon-reload && systemctl start web &&
         mount -t tmpfs -o mode=700,uid=$(id -u boss),gid=$(id -g boss) tmpfs /var/lib/boss &&
         printf '[[address]]\\naddress = [\"{SHARED}\"]\\n' >>/etc/boss/cluster.toml &&
         printf '[[check]]\\nname = \"web\"\\nunit = \"web\"\\n' >>/etc/boss/cluster.toml &&
         bossd --check"
    ));
}
