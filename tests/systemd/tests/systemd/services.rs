//! nginx from Debian follows the boss through `boss.target`, without a script. At each promote, a
//! hook before it checks whether another host still serves, so the service itself shows that it
//! never runs twice.

use harness::{Acting, until};
use systemd::{Machine, NAMES, Site};

use crate::possible;

#[test]
fn nginx_follows_the_boss_and_never_runs_on_two_hosts() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| with_nginx(machine));
    let first = site.start_all();
    serves_only(&site, &first);

    // The package also enables it at boot. The status reports that, and how to change it.
    let told = degraded(site.machine(0), "multi-user.target also starts it");
    assert!(told.contains("systemctl disable nginx.service"), "{told}");
    site.at_once(|machine| {
        machine.done(
            "systemctl disable --quiet nginx.service
             systemctl add-wants --quiet boss.target nginx.service",
        );
    });
    all_are_safe(&site);
    // A server that would not start it as boss is reported by the others too.
    let forgetful = site.others(first.index)[0];
    site.machine(forgetful).done("systemctl disable --quiet nginx.service");
    let told = format!("{} has no systemd unit that follows the boss", NAMES[forgetful]);
    degraded(site.machine(first.index), &told);
    site.machine(forgetful).done("systemctl add-wants --quiet boss.target nginx.service");
    all_are_safe(&site);
    let listed = site.machine(0).done("bossctl hooks list");
    assert!(listed.contains("boss.target"), "{listed}");

    // A planned move: nginx still serves for half a second, and no other host may start it.
    site.machine(first.index).done("bossctl drain --wait && bossctl undrain");
    let second = site.boss_after(&first);
    site.nobody_waited(&second);
    serves_only(&site, &second);
    let took = letting_go_ms(site.machine(first.index));
    assert!(took >= 500.0, "boss.target stopped after {took} ms");

    // It must not run on a host that is not the boss, whatever has started it.
    site.machine(first.index).done("systemctl start nginx");
    let told = degraded(site.machine(first.index), "active although this node is not the boss");
    assert!(told.contains("systemctl stop nginx.service"), "{told}");
    site.machine(first.index).done("systemctl stop nginx");

    // An urgent demote kills it, as half a second is too long.
    site.machine(second.index).done("systemctl kill --kill-who=main --signal=KILL bossd");
    let third = site.boss_after(&second);
    site.nobody_waited(&third);
    serves_only(&site, &third);

    // A node that cannot start it does not become boss.
    let other = site.others(third.index)[0];
    site.machine(other).done("echo nonsense >>/etc/nginx/nginx.conf");
    let ask = format!("bossctl switchover --to {}", NAMES[other]);
    site.machine(third.index).done(&ask);
    site.machine(other).logged("nginx.service could not be started");
    let fourth = site.boss_after(&third);
    assert_ne!(fourth.index, other);
    serves_only(&site, &fourth);
    site.machine(other).done("sed -i '$d' /etc/nginx/nginx.conf && nginx -t");

    // The shutdown of the host stops it before bossd, which then has nothing left to stop.
    site.reboot(fourth.index);
    let fifth = site.boss_after(&fourth);
    site.nobody_waited(&fifth);
    serves_only(&site, &fifth);
    site.judge(Some(&fifth));
    let violations = site.machine(0).run("cat /mnt/shared/violations");
    assert!(!violations.success, "{}", violations.text);
}

fn all_are_safe(site: &Site) {
    for (host, name) in NAMES.iter().enumerate() {
        until(&format!("{name} is SAFE"), || {
            site.machine(host).run("bossctl status").success.then_some(())
        });
    }
}

/// Sets up nginx as the manual says. In addition, it takes half a second to stop, and a hook checks
/// the other hosts.
fn with_nginx(machine: &Machine) {
    let script = "#!/bin/bash\n\
         [ \"$1\" = promote ] || exit 0\n\
         for host in 1 2 3; do\n\
         \x20   [ \"$(ip -brief -4 address | grep -c \"10.77.0.$host/\")\" = 0 ] || continue\n\
         \x20   if timeout 1 bash -c \"</dev/tcp/10.77.0.$host/80\" 2>/dev/null; then\n\
         \x20       echo \"$BOSS_NODE $BOSS_EPOCH: 10.77.0.$host serves\" >>/mnt/shared/violations\n\
         \x20       exit 1\n\
         \x20   fi\n\
         done\n";
    let hook = "/etc/boss/hooks.d/05-nobody-serves";
    std::fs::write(machine.path(hook), script).expect("the machine's own disk");
    machine.done(&format!(
        "chmod 0755 {hook}
         rm /etc/systemd/system/nginx.service
         mkdir -p /etc/systemd/system/nginx.service.d
         printf '[Unit]\\nPartOf=boss.target\\n[Service]\\nExecStop=\\n\
             ExecStop=/bin/sh -c \"sleep 0.5; kill -QUIT $MAINPID\"\\n' \
             >/etc/systemd/system/nginx.service.d/boss.conf
         systemctl daemon-reload
         systemctl add-wants --quiet boss.target nginx.service"
    ));
    // A drop-in with the same name would hide the one of the generator.
    assert_eq!(machine.property("nginx.service", "IgnoreOnIsolate"), "yes");
}

/// Returns the longest time that a call of the target's hook took, in milliseconds.
fn letting_go_ms(machine: &Machine) -> f64 {
    let journal = machine.journal();
    let told = journal.lines().filter_map(|line| line.split_once("boss.target succeeded after "));
    let times = told.filter_map(|(_, took)| {
        let (number, unit) = took.trim().split_once(' ')?;
        let number: f64 = number.parse().ok()?;
        Some(if unit.starts_with("ms") { number } else { number * 1_000.0 })
    });
    times.fold(0.0, f64::max)
}

/// Checks that nginx runs on the boss and nowhere else.
fn serves_only(site: &Site, boss: &Acting) {
    for (host, name) in NAMES.iter().enumerate() {
        let machine = site.machine(host);
        let runs = machine.run("systemctl is-active nginx").success;
        assert_eq!(runs, host == boss.index, "{name} while {} is boss", boss.name);
        let serves = machine.run("bash -c '</dev/tcp/127.0.0.1/80'").success;
        assert_eq!(serves, host == boss.index, "{name} while {} is boss", boss.name);
    }
}

/// Waits until the status is DEGRADED for this reason, and returns its whole text.
pub(crate) fn degraded(machine: &Machine, reason: &str) -> String {
    until(&format!("{} says {reason:?}", machine.name()), || {
        let said = machine.run("bossctl status --json");
        let found: serde_json::Value = serde_json::from_str(&said.text).ok()?;
        let posture = found["posture"].to_string();
        (posture.contains(reason) && posture.contains("degraded")).then_some(posture)
    })
}
