//! `on-fence-failure` on real hosts: if the demote hooks fail, the units of boss.target are
//! stopped, or the host reboots.

use systemd::{Machine, Site};

use crate::busy_systemd::{HOST, holds, keep_busy};
use crate::possible;

/// Configures `on-fence-failure` in `/etc/boss`, prepares each host, and starts bossd everywhere.
fn started(site: &mut Site, means: &str, prepare: &str) -> harness::Acting {
    let section = format!("[hooks]\\non-fence-failure = \"{means}\"\\n");
    site.at_once(|machine| {
        machine.done(&format!(
            "printf '{section}' >>/etc/boss/cluster.toml
             {prepare}
             bossd --check"
        ));
    });
    site.at_once(|machine| drop(machine.done("systemctl enable bossd")));
    for host in 0..3 {
        site.start(host);
    }
    site.boss()
}

/// Kills the elector of the boss, which must then demote at once.
fn loses_its_elector(site: &Site, host: usize) {
    site.machine(host).done("pkill -KILL -f '^/usr/sbin/bossd --elector'");
}

#[test]
fn a_service_that_does_not_stop_is_killed_within_the_fence_window_and_the_next_boss_does_not_wait()
{
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    // The service and its child processes ignore SIGTERM, and systemd would wait for half a minute.
    // bossd's own hook kills it. Whether another hook has restarted it when the escalation looks
    // depends on milliseconds. A test in `tests/cluster` shows that the escalation kills services.
    // By default, systemd has 200 ms to confirm those kills, and a busy machine can need more.
    let first = started(
        &mut site,
        "stop-units",
        "printf 'escalation-timeout = \"2s\"\\n[timing]\\nprofile = \"vm\"\\nfence-window = \"4s\"\\n' \\
    >>/etc/boss/cluster.toml
cat >/etc/systemd/system/stubborn.service <<'EOF'
[Unit]
PartOf=boss.target
[Service]
ExecStart=/bin/sh -c 'trap \"\" TERM; (while :; do sleep 1; done) & while :; do sleep 1; done'
TimeoutStopSec=30s
[Install]
WantedBy=boss.target
EOF
# It stops at once, and what it has started goes on.
cat >/etc/systemd/system/survived.service <<'EOF'
[Unit]
PartOf=boss.target
[Service]
ExecStart=/bin/sh -c 'sleep 86407 & exec sleep 86408'
KillMode=process
[Install]
WantedBy=boss.target
EOF
cat >/etc/boss/hooks.d/05-back <<'EOF'
#!/bin/sh
# An urgent demote has stopped boss.target by force. This hook starts its services again.
[ \"$1\" != demote ] || {
    systemctl reset-failed stubborn survived
    systemctl start stubborn survived
    exit 1
}
EOF
chmod 0755 /etc/boss/hooks.d/05-back
systemctl daemon-reload
systemctl enable stubborn survived",
    );
    let machine = site.machine(first.index);
    assert_eq!(machine.property("stubborn.service", "ActiveState"), "active");
    loses_its_elector(&site, first.index);
    machine.logged("the units of boss.target are inactive: stubborn.service, survived.service");
    let second = site.boss_after(&first);
    site.nobody_waited(&second);
    // It may only run on the boss, which may be the same host again.
    let runs = |host| site.machine(host).run("systemctl is-active stubborn").success;
    assert_eq!([0, 1, 2].map(runs), [0, 1, 2].map(|host| host == second.index));
    let survivors = |host| site.machine(host).run("pgrep -f -c '^sleep 86407'").text.trim() == "1";
    harness::until("what survives its service runs on the boss alone", || {
        ([0, 1, 2].map(survivors) == [0, 1, 2].map(|host| host == second.index)).then_some(())
    });
    let journal = machine.journal();
    assert!(!journal.contains("took longer than the fence window"), "{journal}");
    site.judge(Some(&second));
}

#[test]
fn an_escalation_ends_a_unit_that_is_not_recorded_while_systemd_is_busy() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    let machine = site.machine(0);
    machine.done(HOST);
    machine.done(
        "printf '[hooks]\\non-fence-failure = \"stop-units\"\\nescalation-timeout = \"3s\"\\n\
             [timing]\\nfence-window = \"6s\"\\n' >>/etc/boss/cluster.toml
cat >/etc/boss/hooks.d/05-late <<'EOF'
#!/bin/sh
[ $1 = demote ] && [ -e /run/fails ] || exit 0
[ ! -e /run/busy ] || exit 1
printf '[Unit]\\nPartOf=boss.target\\n[Service]\\nExecStart=sleep 86416\\n' \\
    >/etc/systemd/system/late.service
systemctl start late.service
echo 20 >/run/busy
systemctl daemon-reload &
until [ -e /run/is-busy ]; do sleep 0.01; done
exit 1
EOF
chmod 0755 /etc/boss/hooks.d/05-late",
    );
    site.start_all();
    let machine = site.machine(0);
    machine.done("touch /run/fails");
    loses_its_elector(&site, 0);
    let line = machine.logged("the units of boss.target are inactive");
    assert!(line.contains("late.service"), "{line}");
    assert!(!machine.run("pgrep -f '^sleep 86416$'").success && !holds(machine));
    assert!(machine.run("pgrep -f '^sleep 20$'").success, "it has waited for systemd");
}

#[test]
fn a_host_whose_demote_hook_fails_reboots_by_force_and_not_again_when_it_fails_after_the_boot() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    let first = started(
        &mut site,
        "reboot",
        "printf '#!/bin/sh\\n[ $1 != promote ] || exec ip address replace 192.0.2.8/32 dev lo\\n\
             test $1 != demote\\n' >/etc/boss/hooks.d/60-fails
         chmod 0755 /etc/boss/hooks.d/60-fails",
    );
    let others = site.others(first.index);
    has_old_drop_ins(&site, others[0]);
    has_example_drop_ins(site.machine(others[1]));
    site.agree_on(&first);
    loses_its_elector(&site, first.index);
    site.reboots_by_itself(first.index);
    let machine = site.machine(first.index);
    machine.logged("not rebooting: nothing was promoted since this host has booted");
    site.count_out(first.index);
    let second = site.boss_after(&first);
    // The host stays up all the time, and a bossd that can demote takes part again.
    let machine = site.machine(first.index);
    machine.run("systemctl stop bossd");
    machine.done("rm /etc/boss/hooks.d/60-fails && systemctl reset-failed bossd");
    site.start(first.index);
    site.agree_on(&second);

    // Drop-ins for the sandbox of earlier versions must not restrict this one.
    let machine = site.machine(second.index);
    machine.done("ip address show dev lo | grep 192.0.2.8");
    loses_its_elector(&site, second.index);
    site.reboots_by_itself(second.index);
    site.count_out(second.index);
    let third = site.boss_after(&second);
    site.judge(Some(&third));
}

/// Installs the example drop-ins of earlier versions, as they are on hosts that were upgraded.
fn has_old_drop_ins(site: &Site, host: usize) {
    let machine = site.machine(host);
    machine.done("mkdir -p /etc/systemd/system/bossd.service.d");
    for (name, text) in [
        ("direct.conf", include_str!("../../drop-ins/direct.conf")),
        ("reboot.conf", include_str!("../../drop-ins/reboot.conf")),
    ] {
        let path = machine.path(&format!("/etc/systemd/system/bossd.service.d/{name}"));
        std::fs::write(path, text).expect("the machine's own disk");
    }
    machine.done("systemctl daemon-reload && systemctl restart bossd");
}

/// Installs the example drop-ins of this version, with the command from the manual of the first
/// release.
fn has_example_drop_ins(machine: &Machine) {
    machine.done(
        "install -D -m 0644 -t /etc/systemd/system/bossd.service.d \
             /usr/share/doc/boss/examples/direct.conf /usr/share/doc/boss/examples/reboot.conf
         systemctl daemon-reload
         systemctl restart bossd",
    );
}

#[test]
fn an_escalation_command_may_do_whatever_root_may_while_systemd_is_busy() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.alone();
    let means = "command\"\\nescalation-command = [\"/usr/local/sbin/isolate\"]\\n\
                 escalation-timeout = \"300ms";
    let first = started(
        &mut site,
        means,
        "cat >/etc/boss/hooks.d/60-forgets <<'EOF'
#!/bin/sh
case $1 in
promote) ip address add 192.0.2.9/32 dev lo ;;
demote) exit 1 ;;
esac
EOF
cat >/usr/local/sbin/isolate <<'EOF'
#!/bin/sh
ip address del 192.0.2.9/32 dev lo
EOF
mkdir -p /etc/systemd/system-generators
cat >/etc/systemd/system-generators/slow <<'EOF'
#!/bin/sh
[ ! -e /run/busy ] || { : >/run/is-busy; sleep $(cat /run/busy); }
EOF
cd /etc/systemd/system-generators
chmod 0755 slow /etc/boss/hooks.d/60-forgets /usr/local/sbin/isolate",
    );
    let machine = site.machine(first.index);
    assert!(machine.done("ip address show dev lo").contains("192.0.2.9"));
    keep_busy(machine, "2.5");
    loses_its_elector(&site, first.index);
    machine.logged("escalation-command succeeded after");
    let has_address = machine.done("ip address show dev lo").contains("192.0.2.9");
    let second = site.boss_after(&first);
    assert!(!has_address || second.index == first.index, "only a new promote may bring it back");
    site.nobody_waited(&second);
    site.judge(Some(&second));
}

#[test]
fn a_boss_whose_demote_fails_says_so_and_tries_again_until_it_succeeds() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    let first = started(
        &mut site,
        "alarm",
        "printf '#!/bin/sh\\n[ \"$1\" != demote ] || [ -e /run/mended ]\\n' \
             >/etc/boss/hooks.d/60-fails
         chmod 0755 /etc/boss/hooks.d/60-fails",
    );
    // bossd keeps running, votes, and reports the failure.
    let machine = site.machine(first.index);
    let main = machine.property("bossd.service", "MainPID");
    machine.run("bossctl resign");
    machine.logged(&format!("the demote of epoch {} failed", first.epoch));
    site.count_out(first.index);
    let second = site.boss_after(&first);

    let machine = site.machine(first.index);
    machine.done("touch /run/mended");
    machine.logged(": all hooks succeeded");
    site.count_in(first.index);
    site.agree_on(&second);
    let machine = site.machine(first.index);
    assert_eq!(machine.property("bossd.service", "MainPID"), main);
    harness::until("the watchdog is that of the unit again", || {
        (machine.property("bossd.service", "WatchdogUSec") == "10s").then_some(())
    });
    site.judge(Some(&second));
}
