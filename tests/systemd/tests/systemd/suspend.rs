//! The host of the boss suspends, with systemd's own logind. A container cannot suspend, so only
//! the last step is replaced: the service that would write to /sys/power/state writes a line for
//! the judge instead, and ends when the host should wake up.

use std::fs;

use harness::until;
use systemd::Site;

use crate::phases::{HELD, IN, hold};
use crate::possible;

/// What logind checks, and the replacement for the suspend. /sys/power/state belongs to the machine
/// that runs the tests, so another file is mounted over it, and nothing ever writes to it. logind
/// grants 60 s instead of its default of 5 s, and the hook takes as long as the test wants: this
/// shows which side waits.
const SLEEPS: &str = "\
set -e
echo mem >/run/power-state
mount --bind /run/power-state /sys/power/state
mkdir -p /etc/systemd/logind.conf.d /etc/systemd/system/systemd-suspend.service.d
printf '[Login]\\nInhibitDelayMaxSec=60s\\n' >/etc/systemd/logind.conf.d/wait.conf
cat >/usr/local/sbin/asleep <<'EOF'
#!/bin/sh
: >/run/asleep
BOSS_NODE=$(hostname) BOSS_EVENT=asleep /etc/boss/hooks.d/10-witness
while [ -e /run/asleep ]; do sleep 0.01; done
EOF
chmod 755 /usr/local/sbin/asleep
cat >/etc/systemd/system/systemd-suspend.service.d/asleep.conf <<'EOF'
[Service]
ExecStart=
ExecStart=/usr/local/sbin/asleep
EOF
systemctl daemon-reload
systemctl restart systemd-logind";

#[test]
fn a_boss_whose_host_is_about_to_sleep_hands_over_first_and_takes_part_again_when_it_wakes() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        hold(machine);
        machine.done(SLEEPS);
        let may = machine.done(
            "busctl call org.freedesktop.login1 /org/freedesktop/login1 \
             org.freedesktop.login1.Manager CanSuspend",
        );
        assert_eq!(may.trim(), "s \"yes\"");
    });
    let first = site.start_all();
    waits(&site, first.index);

    let machine = site.machine(first.index);
    machine.done(&format!(": >{HELD}-demote; systemctl suspend"));
    until("it is in its demote hook", || {
        machine.path(&format!("{IN}-demote")).exists().then_some(())
    });
    // logind has announced the suspend, and waits.
    assert_eq!(machine.property("systemd-suspend.service", "ActiveState"), "inactive");
    assert!(!machine.path("/run/asleep").exists());
    machine.done(&format!("rm {HELD}-demote"));
    until("it sleeps", || machine.path("/run/asleep").exists().then_some(()));
    machine.logged("nothing is active on this node any more: the host can suspend");
    let second = site.boss_after(&first);
    site.nobody_waited(&second);
    let effects = site.judge(Some(&second));
    let slept = slept(&site);
    let before = effects.iter().filter(|effect| effect.node == first.name);
    for effect in before {
        assert!(effect.to_ns.is_some_and(|to| to <= slept), "asleep at {slept}, but {effect}");
    }

    machine.done("rm /run/asleep");
    // bossd has asked logind to wait the next time too, and may become boss.
    waits(&site, first.index);
    site.agree_on(&second);
    // A node that handed over is held off for a while. The boss learns that the node is awake only
    // from the node itself.
    let name = &first.name;
    let ask = format!("bossctl clear {name} && bossctl switchover --to {name}");
    until("a switchover to it that is accepted", || {
        site.machine(second.index).run(&ask).success.then_some(())
    });
    let third = site.boss_after(&second);
    assert_eq!(third.name, first.name);
    site.judge(Some(&third));

    // If nothing acts on the host, logind need not wait.
    let other = site.others(third.index)[0];
    let machine = site.machine(other);
    machine.done("systemctl suspend");
    until("a follower sleeps", || machine.path("/run/asleep").exists().then_some(()));
    // The next logind knows of no suspend, so it sends no signal at its end.
    machine.done("systemctl restart systemd-logind; rm /run/asleep");
    waits(&site, other);
    site.agree_on(&third);
    site.judge(Some(&third));
}

/// Checks that logind waits for bossd.
fn waits(site: &Site, host: usize) {
    let machine = site.machine(host);
    until("logind waits for bossd", || {
        let listed = machine.done("systemd-inhibit --list --no-pager");
        let line = listed.lines().find(|line| line.starts_with("bossd "));
        line.filter(|line| line.contains("sleep") && line.contains("delay")).map(drop)
    });
}

/// Returns when the first suspend began.
fn slept(site: &Site) -> u64 {
    until("the line of the suspend", || {
        let log = fs::read_to_string(site.witnessed()).expect("the witnesses' log");
        let lines = harness::judge::parse(&log).expect("lines of witnesses");
        lines.iter().find(|line| line.event == "asleep").map(|line| line.at_ns)
    })
}
