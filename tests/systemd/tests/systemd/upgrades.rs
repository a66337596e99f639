//! Upgrades a running cluster with the commands that the package prints.

use harness::{Acting, until};
use systemd::{Machine, Site};

use crate::busy_systemd::HOST;
use crate::phases::have_time;
use crate::{possible, started};

#[test]
fn an_upgrade_leaves_the_running_boss_alone_and_the_cluster_is_rolled_as_it_says() {
    let Some((mut site, first)) = started() else { return };
    let pid = |site: &Site| site.machine(first.index).property("bossd.service", "MainPID");
    let before = pid(&site);
    let configuration = |machine: &Machine| machine.done("cat /etc/boss/cluster.toml");
    let written = configuration(site.machine(0));
    let told = told(&site.machine(0).done(UPGRADE));
    for host in site.others(0) {
        site.machine(host).done(UPGRADE);
    }
    // Without a terminal dpkg cannot ask, and it has no reason to: files of the package, such as
    // the example, are replaced, and the operator's files stay.
    site.at_once(|machine| {
        assert_eq!(configuration(machine), written);
        machine.done("tail -n 1 /usr/share/doc/boss/examples/cluster.toml | grep 'later version'");
        machine.done("tail -n 1 /etc/boss/hooks.d/README | grep 'later version'");
        let questions = machine.run("ls /etc/boss /etc/boss/hooks.d | grep dpkg-").text;
        assert_eq!(questions, "");
    });
    assert_eq!(pid(&site), before);
    site.agree_on(&first);
    // A process that dies now is restarted in the version that is running.
    site.machine(first.index).done("pkill -KILL -f '^/usr/sbin/bossd --elector'");
    let mut boss = site.boss_after(&first);
    assert_eq!(pid(&site), before);

    for host in 0..3 {
        let machine = site.machine(host);
        follow(machine, &told);
        let now = site.boss();
        assert!(now.epoch >= boss.epoch);
        boss = now;
    }
    assert_ne!(pid(&site), before);
    site.judge(Some(&boss));
}

/// The clean-up of the unit comes later, and only when systemd has time for it.
#[test]
fn after_an_upgrade_the_stand_in_of_the_running_version_still_stops_the_units() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    let machine = site.machine(0);
    have_time(machine, "lan");
    machine.done(HOST);
    site.start(0);
    site.boss();
    let machine = site.machine(0);
    machine.done(UPGRADE);
    machine.done("systemctl kill --kill-who=main --signal=KILL bossd");
    machine.logged("demoted epoch");
    let journal = machine.journal();
    assert!(!journal.contains("not all hooks succeeded"), "{journal}");
}

#[test]
fn a_cluster_of_an_older_build_is_rolled_to_this_one_and_both_work_together_meanwhile() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::of_an_older_build(&tree, &packages);
    let first = site.start_all();
    let older = program(site.machine(first.index));
    let other = site.others(first.index)[0];
    let told: Vec<_> = (0..3)
        .map(|host| {
            let machine = site.machine(host);
            let said = machine.done("dpkg --install /mnt/shared/boss.deb 2>&1");
            assert!(said.contains("boss was upgraded from 0.1.0"), "{said}");
            told(&said)
        })
        .collect();
    // The old version is still running, including the process that was restarted.
    assert_eq!(program(site.machine(first.index)), older);
    site.agree_on(&first);
    site.machine(first.index).done("pkill -KILL -f '^/usr/sbin/bossd --elector'");
    let mut boss = site.boss_after(&first);
    site.nobody_waited(&boss);

    // One host takes the new version. The job moves to it, and back to a host with the old version.
    for line in &told[other] {
        follow(site.machine(other), std::slice::from_ref(line));
    }
    assert_ne!(program(site.machine(other)), older);
    boss = site.boss();
    let oldest = site.others(other).into_iter().find(|host| *host != boss.index);
    for host in [other, oldest.unwrap_or(first.index), other] {
        boss = switch_over(&site, &boss, host);
    }
    // The new one dies, and then an old one. systemd restarts each at once, so it may win again.
    site.machine(boss.index).done("systemctl kill --kill-who=all --signal=KILL bossd");
    boss = site.boss_after(&boss);
    site.nobody_waited(&boss);
    if boss.index == other {
        boss = switch_over(&site, &boss, site.others(other)[0]);
    }
    site.machine(boss.index).done("systemctl kill --kill-who=main --signal=KILL bossd");
    // The clean-up and the next start use the new version, so this is also an upgrade, without a
    // regular stop.
    boss = site.boss_after(&boss);
    site.nobody_waited(&boss);

    for host in site.others(other) {
        follow(site.machine(host), &told[host]);
        assert_ne!(program(site.machine(host)), older);
    }
    boss = site.boss();
    site.judge(Some(&boss));
}

/// Returns the program file of the bossd that runs there.
fn program(machine: &Machine) -> String {
    let pid = machine.property("bossd.service", "MainPID");
    let sum = machine.done(&format!("sha256sum </proc/{pid}/exe"));
    sum.trim().to_owned()
}

/// Makes a host the boss, unless it is. Returns the boss.
fn switch_over(site: &Site, boss: &Acting, host: usize) -> Acting {
    if boss.index == host {
        return boss.clone();
    }
    let name = site.machine(host).name();
    follow(
        site.machine(boss.index),
        &[format!("bossctl clear {name}"), format!("bossctl switchover --to {name}")],
    );
    let after = site.boss_after(boss);
    assert_eq!(after.index, host);
    site.nobody_waited(&after);
    after
}

/// Returns the commands that the package tells the operator to run.
pub(crate) fn told(said: &str) -> Vec<String> {
    let lines = said.lines().filter_map(|line| line.strip_prefix("    "));
    let told: Vec<_> = lines.map(str::to_owned).collect();
    assert!(told.len() >= 6 && told[1].contains(" drain --wait"), "{said}");
    told
}

/// Runs the commands one by one. Repeats a command if the cluster says to try again.
pub(crate) fn follow(machine: &Machine, told: &[String]) {
    for line in told {
        until(line, || {
            let output = machine.run(line);
            let again = output.text.contains("; try again");
            assert!(output.success || again, "{}: {line}\n{}", machine.name(), output.text);
            output.success.then_some(())
        });
    }
}

pub(crate) const UPGRADE: &str = "dpkg --install /mnt/shared/boss-later.deb";
