//! Units that follow the boss and are not plain services: processes that outlive their service,
//! units started by a timer or a socket, a target with its own units, a mount from fstab, and a
//! unit that begins to follow while the host is boss. Each process has a unique argument, so the
//! process list shows what runs.

use harness::{Acting, until};
use systemd::{Machine, NAMES, Site};

use crate::possible;
use crate::services::degraded;

/// Installs all of them. Each service is a `sleep` with its own argument.
const FOLLOWERS: &str = r#"cd /etc/systemd/system
cat >jobs.service <<'EOF'
[Unit]
PartOf=boss.target
[Service]
KillMode=process
# The job, and the process that has started it: as cron does.
ExecStart=/bin/sh -c 'sleep 86401 & exec sleep 86402'
[Install]
WantedBy=boss.target
EOF
cat >backup.timer <<'EOF'
[Unit]
PartOf=boss.target
[Timer]
OnActiveSec=0
AccuracySec=1ms
[Install]
WantedBy=boss.target
EOF
cat >backup.service <<'EOF'
[Service]
ExecStart=sleep 86403
EOF
cat >calls.socket <<'EOF'
[Unit]
PartOf=boss.target
[Socket]
ListenStream=127.0.0.1:7777
Accept=yes
[Install]
WantedBy=boss.target
EOF
cat >calls@.service <<'EOF'
[Service]
ExecStart=sleep 86404
EOF
cat >web.target <<'EOF'
[Unit]
PartOf=boss.target
[Install]
WantedBy=boss.target
EOF
cat >shop.service <<'EOF'
[Service]
ExecStart=sleep 86405
[Install]
WantedBy=web.target
EOF
mkdir -p /srv/my-shop
echo 'tmpfs /srv/my-shop tmpfs x-systemd.wanted-by=boss.target 0 0' >>/etc/fstab
# Time for a host that runs beside two others: what is killed in it is shown by other tests.
printf '[timing]\nprofile = "vm"\n[hooks]\ntimeout = "3s"\n' >>/etc/boss/cluster.toml
systemctl daemon-reload
systemctl enable --quiet jobs.service backup.timer calls.socket web.target shop.service
bossd --check"#;
/// A unit that declares on the running boss that it follows, without a link in the target.
const LATE: &str = r"cat >/etc/systemd/system/late.service <<'EOF'
[Unit]
PartOf=boss.target
[Service]
ExecStart=sleep 86406
EOF
systemctl daemon-reload
systemctl start late.service";
/// The ones that run on the boss.
const ALL: &str = "86401 86402 86403 86404 86405 mount";

#[test]
fn all_followers_have_ended_before_they_start_on_another_host() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| drop(machine.done(FOLLOWERS)));
    let first = site.start_all();
    acts(&site, &first);

    // An urgent demote.
    let machine = site.machine(first.index);
    follows_late_and_says_so_no_more(machine);
    machine.done("pkill -KILL -f '^/usr/sbin/bossd --elector'");
    let second = lets_go(&site, &first);

    // A planned demote: the process that outlives its service is waited for while there is time,
    // then named and killed.
    let machine = site.machine(second.index);
    machine.done("bossctl drain --wait && bossctl undrain");
    let told = machine.logged("still running: process");
    assert!(told.contains("(sleep) of jobs.service"), "{told}");
    let third = lets_go(&site, &second);

    // The clean-up, which uses the recorded list of units.
    let machine = site.machine(third.index);
    follows_late_and_says_so_no_more(machine);
    machine.done("systemctl kill --kill-who=all --signal=KILL bossd");
    let fourth = lets_go(&site, &third);

    // A socket that does not follow the boss would start a service that does, on any host.
    let other = site.machine(site.others(fourth.index)[0]);
    other.done(
        "printf '[Socket]\\nListenStream=/run/backup.sock\\n' >/run/systemd/system/backup.socket
         systemctl daemon-reload && systemctl start backup.socket",
    );
    degraded(other, "backup.socket also starts it");
    site.judge(Some(&fourth));
}

/// Checks a unit that begins to follow while this host is boss, and that is forgotten after the
/// demote.
fn follows_late_and_says_so_no_more(machine: &Machine) {
    machine.done(LATE);
    until("late.service is remembered", || {
        machine.done("cat /run/boss/followers").contains("late.service").then_some(())
    });
    machine.done("sed -i /PartOf/d /etc/systemd/system/late.service && systemctl daemon-reload");
    assert_eq!(machine.property("boss.target", "ConsistsOf").find("late"), None);
    assert_eq!(running(machine).replace(" mount", ""), ALL.replace("mount", "86406"));
}

/// Checks that the next boss starts at once, after everything of the previous one has ended. It may
/// be the same host.
fn lets_go(site: &Site, before: &Acting) -> Acting {
    let next = site.boss_after(before);
    let machine = site.machine(before.index);
    if next.index != before.index {
        assert_eq!(running(machine), "");
    }
    assert!(!running(machine).contains("86406"), "nothing starts it again");
    site.nobody_waited(&next);
    let journal = machine.journal();
    assert!(!journal.contains("took longer than the fence window"), "{journal}");
    acts(site, &next);
    next
}

/// Checks that all of them run on the boss, and none elsewhere. A client connects to the socket.
fn acts(site: &Site, boss: &Acting) {
    site.machine(boss.index).done(
        "systemd-run --quiet --collect bash -c 'exec 3<>/dev/tcp/127.0.0.1/7777; exec sleep 30'",
    );
    for (host, name) in NAMES.iter().enumerate() {
        let wanted = if host == boss.index { ALL } else { "" };
        until(&format!("{wanted:?} runs on {name} while {} is boss", boss.name), || {
            (running(site.machine(host)) == wanted).then_some(())
        });
    }
}

/// Returns those that run, in order.
fn running(machine: &Machine) -> String {
    let line = "ps -eo args= | sed -n 's/^sleep \\(864..\\)$/\\1/p' | sort -u
                ! mountpoint -q /srv/my-shop || echo mount";
    machine.done(line).split_whitespace().collect::<Vec<_>>().join(" ")
}
