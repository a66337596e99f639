//! Events on a host during a transition: systemd reloads its units or restarts itself, the host
//! reboots, the package is upgraded. A running hook must continue or be ended, as intended, bossd
//! must notice its end, and no other node may act meanwhile.

use harness::{Acting, until};
use systemd::{Machine, NAMES, Packages, Site, Tree};

use crate::hook_units::{as_units, no_units};
use crate::phases::{HELD, Phase, have_time, hold, reach};
use crate::possible;

/// A long lease, so that no node loses it because the machine is busy.
const PROFILE: &str = "vm";

#[test]
fn a_systemd_that_reads_its_units_anew_or_replaces_itself_costs_no_boss_and_no_hook() {
    let Some((tree, packages)) = possible() else { return };
    let (site, mut boss) = started(&tree, &packages);
    for what in ["daemon-reload", "daemon-reexec"] {
        let before = lives(&site);
        for _ in 0..3 {
            site.machine(boss.index).done(&format!("systemctl {what}"));
            site.agree_on(&boss);
        }
        for phase in [Phase::Promoting, Phase::Demoting] {
            let host = reach(&site, &boss, phase);
            let machine = site.machine(host);
            let hook = unit_of_hook(machine);
            for _ in 0..3 {
                machine.done(&format!("systemctl {what}"));
            }
            assert_eq!(unit_of_hook(machine), hook, "{what}: it goes on");
            machine.done(&format!("rm {HELD}-*"));
            let next = site.boss_after(&boss);
            site.nobody_waited(&next);
            assert_eq!(next.name, NAMES[site.others(boss.index)[0]], "{what}: the hook was seen");
            assert!(!machine.journal().contains("has not reported how it ended"), "{what}");
            boss = next;
        }
        assert_eq!(lives(&site), before, "{what}: no process was restarted");
        site.judge(Some(&boss));
    }
}

#[test]
fn a_host_that_reboots_in_the_middle_of_its_promote_leaves_nothing_and_another_one_acts() {
    let Some((tree, packages)) = possible() else { return };
    let (mut site, first) = started(&tree, &packages);
    let victim = reach(&site, &first, Phase::Promoting);
    site.reboot(victim);
    let second = site.boss_after(&first);
    site.agree_on(&second);
    let machine = site.machine(victim);
    no_units(machine);
    site.judge(Some(&second));
}

#[test]
fn an_upgrade_while_a_hook_runs_or_waits_at_its_gate_changes_nothing_for_it() {
    let Some((tree, packages)) = possible() else { return };
    let (site, first) = started(&tree, &packages);
    let before = lives(&site);
    let victim = reach(&site, &first, Phase::Promoting);
    let machine = site.machine(victim);
    let hook = unit_of_hook(machine);
    // Two gates of bossd, started by systemd as units. bossd's own hooks pass the gate within
    // milliseconds, but these stay as long as the test needs.
    machine.done(
        "printf '#!/bin/sh\\necho opened $1; cat\\n' >/root/gated && chmod 755 /root/gated
         for gate in a b; do
             mkfifo /run/$gate.word
             systemd-run --quiet --unit=gate-$gate --remain-after-exit \
                 --property=StandardInput=file:/run/$gate.word \
                 --property=StandardOutput=file:/run/$gate.said \
                 /usr/sbin/bossd --gate /root/gated promote
             exec 3>/run/$gate.word
             sleep 60 >/dev/null 2>&1 & echo $! >/run/$gate.pid; exec 3>&-
         done",
    );
    for gate in ["a", "b"] {
        until("the gate has said that it is there", || {
            let said = machine.done(&format!("cat /run/{gate}.said 2>/dev/null || :"));
            said.contains("boss-gate ").then_some(())
        });
    }
    machine.done("dpkg --install /mnt/shared/boss-later.deb");
    let version = machine.done("dpkg-query --show --showformat='${Version}' boss");
    assert!(version.contains("later"), "{version}");

    // One gate gets the permission, and the other finds that no process is left to give it.
    machine.done("printf '!facts' >/run/a.word; kill $(cat /run/a.pid)");
    until("the gate has opened", || {
        let said = machine.done("cat /run/a.said");
        said.ends_with("opened promote\nfacts").then_some(())
    });
    machine.done("kill $(cat /run/b.pid)");
    until("the gate stays closed", || {
        (machine.property("gate-b.service", "ExecMainStatus") == "125").then_some(())
    });
    assert!(!machine.done("cat /run/b.said").contains("opened"));

    // The promote continues, and the process that waits for it notices its end.
    assert_eq!(unit_of_hook(machine), hook);
    machine.done(&format!("rm {HELD}-*"));
    let second = site.boss_after(&first);
    assert_eq!(second.index, victim);
    assert_eq!(lives(&site), before);
    // The executor of the old version, with the gate of the new version in front of its hooks.
    machine.done("bossctl drain --wait && bossctl undrain");
    let third = site.boss_after(&second);
    site.nobody_waited(&third);
    assert_eq!(lives(&site), before);
    site.judge(Some(&third));
}

/// Starts three hosts whose hooks run as units, one of which can be held.
fn started(tree: &Tree, packages: &Packages) -> (Site, Acting) {
    let mut site = Site::configured(tree, packages);
    site.at_once(|machine| {
        hold(machine);
        have_time(machine, PROFILE);
        as_units(machine);
    });
    let first = site.start_all();
    (site, first)
}

/// Returns the running processes.
fn lives(site: &Site) -> Vec<String> {
    let lives = |host: usize| site.machine(host).property("bossd.service", "MainPID");
    (0..NAMES.len()).map(lives).collect()
}

/// Returns the hook that runs as a unit.
fn unit_of_hook(machine: &Machine) -> String {
    let list = "systemctl list-units --no-legend --plain --state=active 'boss-hook-20-hold-*'";
    machine.done(list).split_whitespace().next().unwrap_or_default().to_owned()
}
