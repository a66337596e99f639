//! What can keep bossd from starting: a step before it that fails, repeated crashes, and a state
//! file from a later version. If an operator must fix the cause, there is only one attempt with a
//! clear message, and `systemctl start` is enough afterwards. After a crash bossd is restarted at
//! once, with a limit. In all cases, what was promoted must be demoted.

use std::time::{Duration, Instant};

use harness::until;
use systemd::{Machine, Site};

use crate::started;

#[test]
fn a_boss_whose_restart_fails_is_cleaned_up_after_and_can_start_after_a_repair() {
    let Some((mut site, first)) = started() else { return };
    let machine = site.machine(first.index);
    machine.done(
        "mkdir -p /etc/systemd/system/bossd.service.d
         printf '[Service]\\nExecStartPre=/bin/sh -c \"echo no such disk; exit 3\"\\n' \
             >/etc/systemd/system/bossd.service.d/pre.conf
         systemctl daemon-reload
         systemctl kill --kill-who=main --signal=KILL bossd",
    );
    site.count_out(first.index);
    let second = site.boss_after(&first);
    let machine = site.machine(first.index);
    has_failed(machine);
    // One restart after the crash, and no other after the error.
    assert_eq!(machine.property("bossd.service", "NRestarts"), "1");
    assert!(machine.journal().contains("no such disk"), "{}", machine.journal());
    machine.logged("demoted epoch");
    site.judge(Some(&second));

    machine.done("rm /etc/systemd/system/bossd.service.d/pre.conf && systemctl daemon-reload");
    site.start(first.index);
    site.agree_on(&second);
    site.judge(Some(&second));
}

#[test]
fn a_bossd_that_crashes_is_restarted_a_limited_number_of_times() {
    let Some((mut site, boss)) = started() else { return };
    let host = site.others(boss.index)[0];
    site.stop(host);
    drop_in(&site, host, "ExecStartPre=/bin/sh -c \"kill -KILL $$$$\"");
    site.fail_to_start(host);
    let machine = site.machine(host);
    machine.logged("Start request repeated too quickly");
    has_failed(machine);
    // As often as the unit allows, and the refused attempt.
    let restarts = machine.property("bossd.service", "NRestarts");
    assert!(restarts.parse::<u32>().is_ok_and(|count| (19..=21).contains(&count)), "{restarts}");
    // For the rest of that minute a manual start fails too, unless there is a reset-failed.
    site.fail_to_start(host);
    let journal = site.machine(host).journal();
    let refused = journal.lines().filter(|line| line.contains("repeated too quickly")).count();
    assert_eq!(refused, 2, "{journal}");

    // A disk that fails: bossd is restarted until it works, but not twenty times within seconds.
    drop_in(
        &site,
        host,
        "ExecStart=\nExecStart=/bin/sh -c \"test -e /run/mended && exec /usr/sbin/bossd; \
             echo the disk fails; exit 74\"",
    );
    site.machine(host).done("systemctl reset-failed bossd");
    let begun = Instant::now();
    site.fail_to_start(host);
    let machine = site.machine(host);
    until("it was tried twice again", || {
        (machine.journal().matches("the disk fails").count() == 3).then_some(())
    });
    assert!(begun.elapsed() >= Duration::from_secs(10), "{:?}", begun.elapsed());
    // A stop ends the restarts.
    machine.done("systemctl stop bossd");
    assert_eq!(machine.run("systemctl list-units --no-legend 'again-*'").text, "");
    machine.done("touch /run/mended");
    site.start(host);
    site.agree_on(&boss);
    site.judge(Some(&boss));
}

#[test]
fn an_address_that_the_host_gets_later_is_waited_for_and_tried_again() {
    let Some((mut site, boss)) = started() else { return };
    let host = site.others(boss.index)[0];
    site.stop(host);
    let machine = site.machine(host);
    let address = network::address(host);
    let line = machine.done(&format!("ip -o -4 address show to {address}"));
    let words: Vec<_> = line.split_whitespace().collect();
    let (device, with_mask) = (words[1], words[3]);
    machine.done(&format!("ip address del {with_mask} dev {device}"));
    machine.done("systemctl start --no-block bossd");
    machine.logged(&format!("{address}:26770\": Cannot assign requested address"));
    until("that it waits, in words", || {
        let status = machine.property("bossd.service", "StatusText");
        status.contains("waits for its address").then_some(())
    });
    until("another try after the one that was given up", || {
        (machine.property("bossd.service", "NRestarts") == "1").then_some(())
    });
    machine.logged("It must be an address of this host");
    machine.done(&format!("ip address add {with_mask} dev {device}"));
    // The start waits for pending restarts. Then the other nodes can connect, and bossctl gets an
    // answer.
    site.start(host);
    let machine = site.machine(host);
    machine.done("ss --no-header --listening --udp --numeric sport = :26770 | grep -q .");
    machine.done("bossctl status | grep -q gamma");
    site.agree_on(&boss);
    site.judge(Some(&boss));
}

#[test]
fn an_older_version_refuses_the_state_of_a_newer_one_once_and_says_what_to_install() {
    let Some((mut site, first)) = started() else { return };
    let host = site.others(first.index)[0];
    site.machine(host).done("dpkg --install /mnt/shared/boss-later.deb");
    site.stop(host);
    // As a later version with another format would have written it.
    let machine = site.machine(host);
    let header = machine.done("head -c 13 /var/lib/boss/state");
    let (magic, format) = header.trim().rsplit_once(' ').expect("a header");
    let later = format!("{magic} {}", format.parse::<u32>().expect("a number") + 1);
    machine.done(&format!("sed -i '1s/^{}/{later}/' /var/lib/boss/state", header.trim()));
    let said = machine.done("dpkg --install /mnt/shared/boss.deb 2>&1");
    assert!(said.contains("downgrading"), "{said}");

    site.fail_to_start(host);
    let machine = site.machine(host);
    let journal = machine.journal();
    for part in ["/var/lib/boss/state", "written by a later version", "Install that version again"]
    {
        assert!(journal.contains(part), "no {part} in:\n{journal}");
    }
    assert!(
        !journal.contains("Put the original back"),
        "nothing is wrong with the file: {journal}"
    );
    assert_eq!(machine.property("bossd.service", "ExecMainStatus"), "65");
    assert_eq!(machine.property("bossd.service", "ActiveState"), "failed");
    assert_eq!(machine.property("bossd.service", "NRestarts"), "0");
    site.agree_on(&first);

    // The later version is installed again, and continues where it was.
    let machine = site.machine(host);
    machine.done(&format!(
        "dpkg --install /mnt/shared/boss-later.deb
         sed -i '1s/^{later}/{}/' /var/lib/boss/state",
        header.trim()
    ));
    site.start(host);
    site.agree_on(&first);
    site.judge(Some(&first));
}

/// Adds lines to the section [Service] of bossd's unit.
fn drop_in(site: &Site, host: usize, lines: &str) {
    let machine = site.machine(host);
    let directory = "/etc/systemd/system/bossd.service.d";
    machine.done(&format!("mkdir -p {directory}"));
    let path = machine.path(&format!("{directory}/start.conf"));
    std::fs::write(path, format!("[Service]\n{lines}\n")).expect("the machine's own disk");
    machine.done("systemctl daemon-reload");
}

fn has_failed(machine: &Machine) {
    until("the unit has given up", || {
        (machine.property("bossd.service", "ActiveState") == "failed").then_some(())
    });
}
