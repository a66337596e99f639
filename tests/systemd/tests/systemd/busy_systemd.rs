//! Transitions while systemd is busy. It is for a fraction of a second whenever it reloads its units,
//! and for seconds on hosts with many units. The address of a hook must be released in time, a
//! service that follows must not come back, and neither may wait for systemd.
//!
//! The fence window is too short for a demote without systemd if another test uses the processors,
//! so these tests run alone.

use harness::{Acting, until};
use systemd::{Machine, Site};

use crate::broken_followers::call;
use crate::hook_units::{as_units, install};
use crate::phases::{have_time, set_window};
use crate::possible;

/// Takes an address, as most hooks do.
pub(crate) const ADDRESS: &str = "#!/bin/sh
case $1 in
promote) ip address replace 192.0.2.7/32 dev lo ;;
demote) ip address del 192.0.2.7/32 dev lo ;;
esac
";

/// A service that systemd restarts as soon as it can, a mount that follows the boss, and a slow
/// generator: during a reload, systemd does nothing but wait for it.
pub(crate) const HOST: &str = "mkdir -p /etc/systemd/system-generators
printf '#!/bin/sh\\n[ ! -e /run/busy ] || { : >/run/is-busy; sleep \"$(cat /run/busy)\"; }\\n' \\
    >/etc/systemd/system-generators/slow
chmod 755 /etc/systemd/system-generators/slow
printf '[Unit]\\nPartOf=boss.target\\n[Service]\\nExecStart=sleep 86415\\nRestart=always\\n\
    [Install]\\nWantedBy=boss.target\\n' >/etc/systemd/system/web.service
printf '[Unit]\\nPartOf=boss.target\\n[Mount]\\nWhat=none\\nWhere=/srv/share\\nType=tmpfs\\n\
    [Install]\\nWantedBy=boss.target\\n' >/etc/systemd/system/srv-share.mount
systemctl daemon-reload && systemctl enable --quiet web.service srv-share.mount";

/// A planned demote, an urgent one, and one after the death of the main process. The test inserts
/// the id of that process.
pub(crate) const RESIGN: &str = "bossctl resign";
pub(crate) const KILL: &str = "pkill -KILL -f '^/usr/sbin/bossd --elector'";
const KILL_MAIN: &str = "kill -KILL MAIN";

#[test]
fn a_boss_with_a_busy_systemd_releases_its_address_and_services_in_time() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        // With the default window, a stand-in has 250 ms for the units. A slow
        // machine can need more. This window still ends long before the longest reload.
        // `busy_moments` tests the default, but does not kill the main process.
        set_window(machine, "lan", "1500ms");
        install(machine, "20-address", ADDRESS);
        machine.done(HOST);
    });
    site.alone();
    let mut boss = site.start_all();
    for seconds in ["0.2", "0.8", "2.5"] {
        for how in [RESIGN, KILL, KILL_MAIN] {
            boss = releases_in_time(&site, &boss, seconds, how);
        }
    }
}

#[test]
fn a_boss_whose_hooks_are_units_waits_for_a_busy_systemd_only_in_a_planned_demote() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        have_time(machine, "lan");
        as_units(machine);
        install(machine, "20-address", ADDRESS);
        machine.done(HOST);
    });
    let without_unit = "bossd runs the hook without a unit";
    site.alone();
    let first = site.start_all();
    let second = releases_in_time(&site, &first, "2.5", RESIGN);
    let journal = site.machine(first.index).journal();
    assert!(!journal.contains(without_unit), "there was time for a unit: {journal}");
    // The second demote becomes urgent while its hook waits for a unit.
    let resign_and_kill = format!("{RESIGN} && {KILL}");
    let mut boss = second;
    for how in [KILL, &resign_and_kill] {
        let host = boss.index;
        boss = releases_in_time(&site, &boss, "2.5", how);
        let journal = site.machine(host).journal();
        assert!(!journal.contains(without_unit), "it waited for a unit: {journal}");
    }
}

/// Notes how it ends: by its own command, which only systemd knows, and by SIGTERM.
const LEDGER: &str = "cat >/etc/systemd/system/ledger.service <<'EOF'
[Unit]
PartOf=boss.target
[Service]
ExecStart=/bin/sh -c 'trap \"echo closed >>/run/ledger; exit 0\" TERM; while :; do sleep 0.01; done'
ExecStop=/bin/sh -c 'echo asked >>/run/ledger'
Restart=always
[Install]
WantedBy=boss.target
EOF
mkdir -p /run/boss
systemctl daemon-reload && systemctl enable --quiet ledger.service";

#[test]
fn an_urgent_demote_lets_services_end_in_order_without_waiting_for_systemd() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.alone();
    let machine = site.machine(0);
    machine.done(HOST);
    machine.done(LEDGER);
    for (is_busy, wanted) in [(false, "asked\nclosed\n"), (true, "closed\n")] {
        let promoted = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
        assert!(promoted.success && holds(machine), "{}", promoted.text);
        if is_busy {
            keep_busy(machine, "2.5");
        }
        let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=2000");
        let noted = machine.done("cat /run/ledger; rm /run/ledger");
        assert!(demoted.success && !holds(machine), "busy: {is_busy}: {}", demoted.text);
        assert_eq!(noted, wanted, "busy: {is_busy}");
        assert_eq!(machine.path("/run/busy").exists(), is_busy, "it waited for systemd");
    }
    // systemd has the order, although the process that gave it has ended.
    until("systemd has time again", || (!machine.path("/run/busy").exists()).then_some(()));
    machine.done("systemctl daemon-reload");
    assert!(!holds(machine));
    assert!(!machine.run("grep closed /run/ledger").success, "it was started again");
    assert_eq!(machine.property("ledger.service", "ActiveState"), "inactive");
}

/// A check of each process takes longer than the fence window if a host has thousands. Here one process
/// stands for them: a pipe covers the file with its control groups, so a reader waits for ever.
#[test]
fn an_urgent_demote_does_not_check_the_other_processes_of_the_host() {
    let Some((tree, packages)) = possible() else { return };
    let site = Site::configured_some(&tree, &packages, 1);
    let machine = site.machine(0);
    machine.done(HOST);
    for event in ["promote", "demote"] {
        let called = call(machine, event, "BOSS_DEADLINE_MS=10000");
        assert!(called.success, "{}", called.text);
    }
    machine.done("systemd-run --quiet --unit=other --service-type=exec sleep 1000");
    let other = machine.property("other.service", "MainPID");
    machine.done(&format!("mkfifo /run/never && mount --bind /run/never /proc/{other}/cgroup"));
    let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=10000 timeout 15");
    machine.done(&format!("umount --lazy /proc/{other}/cgroup"));
    assert!(demoted.success, "{}", demoted.text);
}

#[test]
fn an_urgent_demote_ends_units_that_are_not_recorded_while_systemd_is_busy() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.alone();
    let machine = site.machine(0);
    machine.done(HOST);
    // A hook starts them, and no check has seen them yet.
    machine.done("systemctl disable --quiet web.service srv-share.mount");
    machine.done("systemctl start web.service srv-share.mount");
    until("the service runs", || holds(machine).then_some(()));
    keep_busy(machine, "2.5");
    let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=2000");
    assert!(demoted.success && !holds(machine), "{}", demoted.text);
    assert!(machine.path("/run/busy").exists(), "it waited for systemd");
    until("systemd has time again", || (!machine.path("/run/busy").exists()).then_some(()));
    machine.done("systemctl daemon-reload");
    assert!(!holds(machine), "it was started again");

    machine.done(COMPOSE);
    machine.done("systemctl start compose.service");
    keep_busy(machine, "2.5");
    let demoted = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=1000");
    assert!(!demoted.success && demoted.text.contains("compose.service"), "{}", demoted.text);
}

/// It has no process, as a unit around `docker compose`. Its stop waits as long as a file exists.
pub(crate) const COMPOSE: &str = "cat >/etc/systemd/system/compose.service <<'EOF'
[Unit]
PartOf=boss.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=touch /run/containers
ExecStop=/bin/sh -c 'while [ -e /run/slow ]; do sleep 0.01; done; rm /run/containers'
[Install]
WantedBy=boss.target
EOF
systemctl daemon-reload";

/// Its promote and its demote wait as long as a file exists.
const WAITS: &str = "#!/bin/sh
case $1 in promote | demote) ;; *) exit 0 ;; esac
[ -e /run/waits ] || exit 0
echo >>/run/$1s
while [ -e /run/waits ]; do sleep 0.01; done
";

#[test]
fn a_promote_whose_hook_ends_while_systemd_is_busy_succeeds() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        as_units(machine);
        install(machine, "30-waits", WAITS);
        machine.done(HOST);
    });
    site.alone();
    let first = site.start_all();
    let others = site.others(first.index);
    for host in &others {
        site.machine(*host).done("touch /run/waits");
    }
    site.machine(first.index).done("bossctl resign");
    let next = until("a promote that waits", || {
        let promotes = |host: &usize| site.machine(*host).path("/run/promotes").exists();
        others.iter().copied().find(promotes)
    });
    keep_busy(site.machine(next), "2.5");
    site.at_once(|machine| drop(machine.done("rm -f /run/waits")));
    let second = site.boss_after(&first);
    assert_eq!(second.index, next, "its promote has failed");
    let journal = site.machine(next).journal();
    assert!(!journal.contains("its exit status is unknown"), "{journal}");
    site.judge(Some(&second));
}

#[test]
fn a_planned_demote_whose_hook_ends_while_systemd_is_busy_runs_it_once() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        as_units(machine);
        install(machine, "30-waits", WAITS);
        machine.done(HOST);
    });
    site.alone();
    let first = site.start_all();
    let machine = site.machine(first.index);
    machine.done("touch /run/waits && bossctl resign");
    until("a demote that waits", || machine.path("/run/demotes").exists().then_some(()));
    keep_busy(machine, "2.5");
    machine.done("rm /run/waits");
    let second = site.boss_after(&first);
    let journal = machine.journal();
    assert!(!journal.contains("its exit status is unknown"), "{journal}");
    assert_eq!(machine.done("cat /run/demotes"), "\n", "it was called again");
    site.judge(Some(&second));
}

/// Makes the boss demote while its systemd is busy, and returns the next boss.
fn releases_in_time(site: &Site, boss: &Acting, seconds: &str, how: &str) -> Acting {
    let what = format!("busy for {seconds} s, {how}");
    let machine = site.machine(boss.index);
    assert!(holds(machine), "{what}");
    let how = how.replace("MAIN", &machine.property("bossd", "MainPID"));
    keep_busy(machine, seconds);
    machine.done(&how);
    has_released(site, boss, &what)
}

/// Checks that the boss demotes, and that nothing of it is left or comes back. Returns the next boss.
pub(crate) fn has_released(site: &Site, boss: &Acting, what: &str) -> Acting {
    let machine = site.machine(boss.index);
    let next = site.boss_after(boss);
    if next.index != boss.index {
        assert!(!holds(machine), "{what}: while {} is boss", next.name);
    }
    site.nobody_waited(&next);
    until(&format!("{what}: systemd has time again"), || {
        (!machine.path("/run/busy").exists()).then_some(())
    });
    // When systemd answers again, it has processed all orders from before.
    machine.done("systemctl daemon-reload");
    assert_eq!(holds(machine), next.index == boss.index, "{what}");
    let journal = machine.journal();
    assert!(!journal.contains("the job may still be active"), "{what}: {journal}");
    site.judge(Some(&next));
    next
}

/// Returns whether the host holds anything of the boss.
pub(crate) fn holds(machine: &Machine) -> bool {
    let found = machine.run(
        "ip -o address show dev lo to 192.0.2.7; pgrep -a -f '^sleep 86415$'
         ! mountpoint -q /srv/share || echo mount",
    );
    !found.text.is_empty()
}

/// Returns as soon as systemd is busy.
pub(crate) fn keep_busy(machine: &Machine, seconds: &str) {
    machine.done(&format!(
        "rm -f /run/is-busy; echo {seconds} >/run/busy
         {{ systemctl daemon-reload; rm /run/busy; }} >/dev/null 2>&1 &"
    ));
    until("systemd is busy", || machine.path("/run/is-busy").exists().then_some(()));
}
