//! A journal that hangs, for example with its disk: nothing important may wait for it. And the
//! watchdog: asking systemd for more time must not disable it.

use std::os::unix::net::UnixDatagram;

use harness::{Acting, boot_ns, until};
use systemd::{Machine, Site};

use crate::{possible, started};

/// Stops the journal of a machine, and fills its queue to the last datagram.
fn hang(machine: &Machine) {
    machine.done("systemctl kill --kill-who=main --signal=STOP systemd-journald.service");
    let socket = UnixDatagram::unbound().expect("a socket");
    socket.set_nonblocking(true).expect("ours");
    let journal = machine.path("/run/systemd/journal/socket");
    // Fill the queue completely, so that there is no room for messages of bossd.
    while socket.send_to(b"MESSAGE=nobody reads this\n", &journal).is_ok() {}
    machine.done("for i in $(seq 20); do timeout 0.05 logger \"nor this, $i\"; done; :");
}

fn go_on(machine: &Machine) {
    machine.done("systemctl kill --kill-who=main --signal=CONT systemd-journald.service");
}

/// Returns how long after a moment the first boss had demoted, in milliseconds.
fn let_go_after_ms(site: &Site, first: &Acting, second: &Acting, from_ns: u64) -> u64 {
    let effects = site.judge(Some(second));
    let effect = effects.iter().find(|effect| effect.epoch == first.epoch).expect("it was boss");
    (effect.to_ns.expect("it demoted") - from_ns) / 1_000_000
}

#[test]
fn a_boss_whose_journal_hangs_demotes_within_the_window_and_logs_it_later() {
    let Some((site, first)) = started() else { return };
    let machine = site.machine(first.index);
    let before = machine.property("bossd.service", "MainPID");
    hang(machine);
    let from_ns = boot_ns();
    machine.done("pkill -KILL -f '^/usr/sbin/bossd --elector'");
    let second = site.boss_after(&first);
    let took_ms = let_go_after_ms(&site, &first, &second, from_ns);
    println!("demoted {took_ms} ms after the elector's death");
    assert!(took_ms < WINDOW_MS, "{took_ms} ms");
    // No process had to be killed for that.
    assert_eq!(machine.property("bossd.service", "MainPID"), before);
    go_on(machine);
    machine.logged(&format!("demoted epoch {}", first.epoch));
    site.agree_on(&second);
    site.judge(Some(&second));
}

#[test]
fn an_executor_that_is_killed_while_the_journal_hangs_is_cleaned_up_after_in_time() {
    let Some((site, first)) = started() else { return };
    let machine = site.machine(first.index);
    hang(machine);
    let from_ns = boot_ns();
    machine.done("systemctl kill --kill-who=main --signal=KILL bossd");
    let second = site.boss_after(&first);
    let took_ms = let_go_after_ms(&site, &first, &second, from_ns);
    println!("demoted {took_ms} ms after the executor's death");
    // Its lease continued for a while.
    assert!(took_ms < LEASE_MS + WINDOW_MS, "{took_ms} ms");
    go_on(machine);
    // The lines of the clean-up were lost, but those of the next run were kept. It may have won itself.
    let verb = if second.index == first.index { "became" } else { "is" };
    machine.logged(&format!("{} {verb} boss, epoch {}", second.name, second.epoch));
    site.judge(Some(&second));
}

#[test]
fn a_boss_is_stopped_in_order_while_its_journal_hangs() {
    let Some((mut site, first)) = started() else { return };
    hang(site.machine(first.index));
    site.stop(first.index);
    assert_eq!(site.machine(first.index).property("bossd.service", "Result"), "success");
    let second = site.boss_after(&first);
    go_on(site.machine(first.index));
    site.judge(Some(&second));
}

/// A planned demote takes some time.
const SLOW: &str = "#!/bin/sh\n[ \"$1$BOSS_URGENT\" != demote ] || sleep 8\n";

#[test]
fn a_stop_whose_hooks_take_longer_than_systemd_waits_is_not_killed() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        crate::hook_units::install(machine, "20-slow", SLOW);
        machine.done(
            "printf '[hooks]\\ntimeout = \"30s\"\\n' >>/etc/boss/node.toml && bossd --check &&
             mkdir -p /etc/systemd/system/bossd.service.d &&
             printf '[Service]\\nTimeoutStopSec=3s\\n' \
                 >/etc/systemd/system/bossd.service.d/short.conf &&
             systemctl daemon-reload",
        );
    });
    let first = site.start_all();
    let from_ns = boot_ns();
    site.stop(first.index);
    let machine = site.machine(first.index);
    assert_eq!(machine.property("bossd.service", "Result"), "success");
    let manager = machine.done("journalctl --no-pager --boot --output=cat _PID=1");
    assert!(!manager.contains("timed out") && !manager.contains("Killing"), "{manager}");
    let second = site.boss_after(&first);
    let took_ms = let_go_after_ms(&site, &first, &second, from_ns);
    assert!(took_ms >= 8_000, "{took_ms} ms: the hook was not waited for");
    site.nobody_waited(&second);
}

/// A stop relies on this: a request for more time also postpones the watchdog. If both are in one
/// datagram, the watchdog's value is the one that counts.
#[test]
fn a_watchdog_that_is_set_in_the_datagram_of_an_extension_is_not_put_off_by_it() {
    let Some((tree, packages)) = possible() else { return };
    let site = Site::booted(&tree, &packages, 1);
    let machine = site.machine(0);
    let run = "systemd-run --quiet --property=Type=notify --property=NotifyAccess=all \
               --property=WatchdogSec=30";
    let said = "systemd-notify --ready; systemd-notify WATCHDOG_USEC=500000";
    let more = "EXTEND_TIMEOUT_USEC=40000000";
    machine.done(&format!(
        "{run} --unit=alone sh -c '{said}; systemd-notify {more}; sleep 60'
         {run} --unit=both sh -c '{said}; systemd-notify {more} WATCHDOG_USEC=500000; sleep 60'"
    ));
    until("the watchdog of the second has fired", || {
        (machine.property("both", "Result") == "watchdog").then_some(())
    });
    assert_eq!(machine.property("alone", "Result"), "success", "it was put off");
    machine.done("systemctl kill --signal=KILL alone");
}

/// From profile lan.
const LEASE_MS: u64 = 400;
const WINDOW_MS: u64 = 800;
