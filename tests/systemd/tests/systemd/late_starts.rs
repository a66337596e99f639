//! What systemd has been too busy to start must not start after the demote. The next boss acts by then.

use harness::until;
use systemd::{Machine, Site, Tree, debian_13};

use crate::broken_followers::call;
use crate::busy_systemd::{HOST, keep_busy};
use crate::possible;

/// A job, and two kinds of units that can start it.
const JOB: &str = "cd /etc/systemd/system
printf '[Service]\\nExecStart=sleep 86416\\n' >job.service
follows='[Unit]\\nPartOf=boss.target\\n[Install]\\nWantedBy=boss.target\\n'
printf \"$follows[Path]\\nPathExists=/run/work\\n\" >job.path
printf \"$follows[Socket]\\nListenFIFO=/run/job.fifo\\n\" >job.socket";

#[test]
fn a_trigger_that_fires_while_systemd_is_busy_starts_nothing_after_an_urgent_demote() {
    let Some((tree, _)) = possible() else { return };
    starts_nothing(&tree);
}

#[test]
fn the_systemd_of_debian_13_starts_nothing_after_an_urgent_demote_either() {
    if possible().is_none() {
        return;
    }
    match debian_13() {
        Ok(tree) => starts_nothing(&tree),
        Err(why) => println!("SKIPPED the_systemd_of_debian_13_starts_nothing: {why}"),
    }
}

/// A job that waits for another service. A stop of the target does not reach it.
const WAITING_JOB: &str = "cd /etc/systemd/system
printf '[Service]\\nType=oneshot\\nExecStart=sleep 86417\\n' >slow.service
printf '[Unit]\\nWants=slow.service\\nAfter=slow.service\\n[Service]\\nExecStart=sleep 86418\\n' >late.service
printf '[Install]\\nWantedBy=boss.target\\n' >>late.service
systemctl enable --quiet late.service
systemctl start --no-block late.service";

#[test]
fn an_urgent_demote_cancels_the_queued_start_of_a_unit_that_is_not_recorded() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.machine(0).done(JOB);
    site.alone();
    let machine = site.machine(0);
    machine.done("systemctl enable --quiet job.socket");
    let promoted = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
    assert!(promoted.success, "{}", promoted.text);
    machine.done(WAITING_JOB);
    assert_eq!(machine.property("late.service", "ActiveState"), "inactive");
    assert_ne!(machine.property("late.service", "Job"), "");
    let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=20000");
    assert!(demoted.success, "{}", demoted.text);
    assert_eq!(machine.property("late.service", "Job"), "", "it would start after the demote");
    machine.done("systemctl stop slow.service");
    assert_eq!(machine.property("late.service", "ActiveState"), "inactive");
}

/// The stop of an inactive unit waits for a service that does not follow the boss, and ends slowly.
/// The socket ends first: its stop would wait for that of its service, and it would stay active.
const WAITING_STOP: &str = "cd /etc/systemd/system
systemctl stop job.socket
printf '[Unit]\\nAfter=job.service\\n[Service]\\nExecStart=sleep 86419\\n' >slow.service
printf 'KillSignal=SIGCONT\\nTimeoutStopSec=infinity\\n' >>slow.service
systemctl start slow.service
systemctl stop --no-block slow.service";

#[test]
fn a_planned_demote_does_not_take_a_queued_stop_for_a_start() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.machine(0).done(JOB);
    site.alone();
    let machine = site.machine(0);
    machine.done("systemctl enable --quiet job.socket");
    let promoted = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
    assert!(promoted.success, "{}", promoted.text);
    machine.done(WAITING_STOP);
    // Its order uses up the time, except for one look. A slow machine may need more for that.
    let failure = |_| {
        let demoted = call(machine, "demote", "BOSS_DEADLINE_MS=2000");
        (!demoted.success).then_some(demoted.text)
    };
    let failures: Vec<_> = (0..5).map_while(failure).collect();
    assert!(failures.len() < 5, "nothing runs, and nothing would start: {failures:?}");
    assert_ne!(machine.property("job.service", "Job"), "", "its stop still waits");
    machine.done("systemctl kill --signal=KILL slow.service");
}

/// The end of one follower starts another one, which first waits for a service that does not follow.
const CHAIN: &str = "cd /etc/systemd/system
printf '[Unit]\\nOnSuccess=late.service\\nOnFailure=late.service\\n' >work.service
printf '[Service]\\nExecStart=sleep 86421\\nExecStopPost=sleep 1\\n[Install]\\nWantedBy=boss.target\\n' >>work.service
printf '[Service]\\nType=oneshot\\nExecStart=sleep 86417\\n' >slow.service
printf '[Unit]\\nPartOf=boss.target\\nWants=slow.service\\nAfter=slow.service\\n' >late.service
printf '[Service]\\nExecStart=sleep 86418\\n' >>late.service
systemctl disable --quiet web.service srv-share.mount
systemctl enable --quiet work.service";

#[test]
fn a_follower_that_the_end_of_another_one_starts_does_not_start_after_an_urgent_demote() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.alone();
    let machine = site.machine(0);
    machine.done(HOST);
    machine.done(CHAIN);
    let mut jobs = Vec::new();
    for is_busy in [false, true] {
        let promoted = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
        assert!(promoted.success, "{}", promoted.text);
        if is_busy {
            keep_busy(machine, "2.5");
        }
        let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=20000");
        assert!(demoted.success, "{}", demoted.text);
        until("the end of the first one", || {
            let state = machine.property("work.service", "ActiveState");
            ["inactive", "failed"].contains(&state.as_str()).then_some(())
        });
        jobs.push(machine.property("late.service", "Job"));
        machine.done("systemctl stop late.service slow.service");
    }
    assert_eq!(jobs, ["", ""], "it would start after the demote");
}

fn starts_nothing(tree: &Tree) {
    let Some((_, packages)) = possible() else { return };
    let mut site = Site::configured_some(tree, &packages, 1);
    let machine = site.machine(0);
    machine.done(HOST);
    machine.done(JOB);
    site.alone();
    let machine = site.machine(0);
    for (trigger, fire) in [("job.socket", "echo >/run/job.fifo"), ("job.path", ": >/run/work")] {
        machine.done(&format!("systemctl enable --quiet {trigger}"));
        let promoted = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
        assert!(promoted.success, "{}", promoted.text);
        keep_busy(machine, "2.5");
        machine.done(fire);
        let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=2000");
        assert!(demoted.success, "{trigger}: {}", demoted.text);
        assert!(machine.path("/run/busy").exists(), "{trigger}: it waited for systemd");
        until("systemd has time again", || (!machine.path("/run/busy").exists()).then_some(()));
        let is_stopped = || machine.property(trigger, "ActiveState") == "inactive";
        until("the trigger has stopped", || is_stopped().then_some(()));
        assert_eq!(log_of_job(machine), "", "{trigger}");
        machine.done(&format!("systemctl disable --quiet {trigger}; rm -f /run/work"));
    }
}

fn log_of_job(machine: &Machine) -> String {
    let log = machine.done("journalctl --sync; journalctl --quiet --no-pager --unit=job.service");
    log.lines().filter(|line| line.contains("Start")).collect()
}
