//! Services that follow the boss and do not run. If one cannot start, the promote fails with its
//! error. If a service has moved its processes elsewhere, they end with it. If something else stops
//! a service, it is restarted or reported. One host is enough for all of this.

use harness::until;
use systemd::{Machine, Site};

use crate::busy_systemd::COMPOSE;
use crate::possible;
use crate::services::degraded;

/// Each unit with its files, and the text that the promote must report.
const BROKEN: [(&str, &str, &str); 6] = [
    (
        "crashes.service",
        "printf '[Service]\\nRestart=always\\nRestartSec=1\\n\
             ExecStart=sh -c \"echo no database; exit 3\"\\n' >crashes.service",
        "it exited with status 3 (no database)",
    ),
    // It runs for longer than a promote waits, but this one also waits for another unit.
    (
        "ends-later.service",
        "printf '[Unit]\\nBefore=boss.target\\n[Service]\\nType=oneshot\\nExecStart=sleep 2\\n' \
             >slow.service
         printf '[Unit]\\nWants=slow.service\\n[Service]\\nRestart=always\\n\
             ExecStart=sh -c \"sleep 0.4; echo no database; exit 3\"\\n' >ends-later.service",
        "it exited with status 3 (no database)",
    ),
    (
        "lacks-disk.service",
        "printf '[Mount]\\nWhat=/srv/none\\nWhere=/srv/data\\nType=ext4\\nOptions=loop\\n' \
             >srv-data.mount
         printf '[Unit]\\nRequiresMountsFor=/srv/data\\n[Service]\\nExecStart=sleep 86411\\n' \
             >lacks-disk.service",
        "it needs srv-data.mount",
    ),
    (
        "lacks-base.service",
        "printf '[Service]\\nType=oneshot\\nExecStart=false\\n' >base.service
         printf '[Unit]\\nRequires=base.service\\nAfter=base.service\\n\
             [Service]\\nExecStart=sleep 86411\\n' >lacks-base.service",
        "it needs base.service, which does not run: it exited with status 1",
    ),
    // As in the hosts' tree, see `Tree`.
    ("nginx.service", ":", "systemctl unmask nginx.service"),
    ("gone.service", ":", "there is no such unit on this server"),
];

/// As docker.service does: the processes that it starts are in another group, and systemd leaves
/// them running.
const ENGINE: &str = "printf '[Service]\\nDelegate=yes\\nKillMode=process\\n\
    ExecStart=sh -c \"systemd-run --quiet --scope --unit=engine-4f1e sleep 86412 & exec sleep 86413\"\\n' \
    >engine.service";

/// The promote has succeeded before it ends.
const UNSTEADY: &str = "printf '[Unit]\\nStartLimitIntervalSec=0\\n[Service]\\nRestart=always\\n\
    ExecStart=sh -c \"sleep 1.5; echo no database; exit 3\"\\n' >unsteady.service";

/// Its start has set up something and hangs. Its stop waits as long as a file exists.
const HALF_STARTED: &str = "printf '[Service]\\nType=oneshot\\nRemainAfterExit=yes\\n\
    ExecStart=sh -c \"touch /run/containers; exec sleep 86415\"\\n\
    ExecStopPost=sh -c \"while [ -e /run/slow ]; do sleep 0.01; done; rm /run/containers\"\\n' \
    >half.service";

const JOB: &str =
    "printf '[Unit]\\nPartOf=boss.target\\n[Service]\\nExecStart=sleep 86414\\n' >job.service";

#[test]
fn a_broken_follower_fails_the_promote_is_restarted_or_is_reported() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    let machine = site.machine(0);
    for (unit, files, wanted) in BROKEN {
        follows(machine, unit, files);
        let promote = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
        assert!(!promote.success, "{unit}: it was promoted");
        assert!(promote.text.contains(unit) && promote.text.contains(wanted), "{}", promote.text);
        follows_no_more(machine, unit);
    }

    follows(machine, "engine.service", ENGINE);
    for how in ["BOSS_URGENT=1 BOSS_DEADLINE_MS=2000", "BOSS_DEADLINE_MS=10000"] {
        let promote = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
        assert!(promote.success, "{}", promote.text);
        until("the container runs", || {
            machine.run("pgrep -f 'sleep 86412$'").success.then_some(())
        });
        let demote = call(machine, "demote", how);
        let left = machine.run("pgrep -a -f 'sleep 8641[23]$'").text;
        assert!(demote.success && left.is_empty(), "{how}: {left}{}", demote.text);
    }
    follows_no_more(machine, "engine.service");

    // The virtual machines of this service would be in another group.
    follows(
        machine,
        "libvirtd.service",
        "printf '[Service]\\nExecStart=true\\n' >libvirtd.service",
    );
    let report = machine.done("bossd --check");
    assert!(report.contains("libvirtd.service follows the boss"), "{report}");
    follows_no_more(machine, "libvirtd.service");

    follows(machine, "compose.service", COMPOSE);
    is_not_cut_short(machine);
    follows_no_more(machine, "compose.service");

    follows(machine, "half.service", HALF_STARTED);
    ends_what_it_has_begun(machine);
    follows_no_more(machine, "half.service");

    follows(machine, "job.service", JOB);
    follows(machine, "unsteady.service", UNSTEADY);
    let boss = site.start_all();
    let machine = site.machine(0);
    let told =
        degraded(machine, "unsteady.service follows the boss by boss.target, but ends again");
    assert!(told.contains("(no database)"), "{told}");
    machine.done(
        "cd /etc/systemd/system && rm boss.target.wants/unsteady.service
         systemctl daemon-reload && systemctl stop unsteady.service",
    );
    ends_and_comes_back(machine);
    forgets_jobs_that_have_ended(machine);
    site.agree_on(&boss);
    site.judge(Some(&boss));
}

/// A kill of the only command that ends a job would leave the job running.
fn is_not_cut_short(machine: &Machine) {
    let promote = call(machine, "promote", "BOSS_DEADLINE_MS=10000");
    assert!(promote.success, "{}", promote.text);
    machine.done("touch /run/slow");
    for attempt in 1..=2 {
        let demote = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=500");
        assert!(!demote.success, "attempt {attempt} has succeeded while the job runs");
    }
    machine.done("rm /run/slow");
    let demote = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=5000");
    assert!(demote.success && !machine.path("/run/containers").exists(), "{}", demote.text);
    let report = machine.done("bossd --check");
    assert!(report.contains("compose.service follows the boss"), "{report}");
}

/// The demote interrupts the start of the service, and must not kill the command that follows.
fn ends_what_it_has_begun(machine: &Machine) {
    machine.done(
        "touch /run/slow; printf 'half.service\\nhalf.service.lasts\\n' >/run/boss/followers
         systemctl start --no-block half.service",
    );
    until("its start hangs", || machine.run("pgrep -f '^sleep 86415$'").success.then_some(()));
    let demote = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=1000");
    assert!(!demote.success, "it has succeeded while the job runs");
    machine.done("rm /run/slow");
    let demote = call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=5000");
    assert!(demote.success && !machine.path("/run/containers").exists(), "{}", demote.text);
}

/// Units with a new name for each job must not fill the record of the reign.
fn forgets_jobs_that_have_ended(machine: &Machine) {
    let recorded = || machine.done("cat /run/boss/followers").matches("many-").count();
    machine.done(
        "for job in $(seq 110); do
             systemd-run --quiet --unit=many-$job --property=PartOf=boss.target sleep 86416
         done",
    );
    until("all jobs are recorded", || (recorded() == 110).then_some(()));
    // systemd keeps a unit that has failed.
    machine.done("systemctl kill --signal=KILL 'many-*'");
    degraded(machine, "more than 100 failed units follow the boss");
    machine.done("systemctl reset-failed");
    until("the jobs are forgotten", || (recorded() == 0).then_some(()));
}

/// Stops the service from outside of bossd, in three ways.
fn ends_and_comes_back(machine: &Machine) {
    let runs_as = || machine.property("job.service", "MainPID");
    let before = runs_as();
    assert_ne!(before, "0");
    // Linked by an operator, and as a package may do it.
    for place in ["/etc", "/usr/lib"] {
        machine.done(&format!(
            "rm -r /etc/systemd/system/boss.target.wants
             mkdir -p {place}/systemd/system/boss.target.wants
             ln -s /etc/systemd/system/job.service {place}/systemd/system/boss.target.wants/
             systemctl daemon-reload && systemctl isolate multi-user.target"
        ));
        assert_eq!(machine.property("boss.target", "ActiveState"), "active", "{place}");
        assert_eq!(runs_as(), before, "an isolate leaves what follows alone: {place}");
    }

    // bossd must have seen the service running.
    until("the followers are known", || {
        machine.done("cat /run/boss/followers").contains("job.service").then_some(())
    });
    machine.done("systemctl stop boss.target");
    machine.logged("boss.target was stopped although this node is the boss");
    until("it was started again", || (runs_as() != "0").then_some(()));
    machine.logged("the units that follow the boss are in order again");

    machine.done("systemctl stop job.service");
    let told = degraded(machine, "job.service follows the boss by boss.target, but does not run");
    assert!(told.contains("systemctl start job.service"), "{told}");
    assert_eq!(runs_as(), "0", "an operator may work on it");
    machine.done("systemctl start job.service");
}

/// The target waits for neither of them, and the start of the second one is only queued at first.
const IN_TURN: &str = "printf '[Unit]\\nAfter=boss.target\\n[Service]\\nType=oneshot\\n\
    ExecStart=sh -c \"until [ -e /run/ready ]; do sleep 0.01; done\"\\n' >base.service
    printf '[Unit]\\nWants=base.service\\nAfter=boss.target base.service\\n\
    [Service]\\nExecStartPre=sleep 0.5\\nExecStart=sleep 86420\\n' >app.service";

#[test]
fn a_promote_waits_for_a_follower_whose_start_is_queued() {
    let Some((tree, packages)) = possible() else { return };
    let site = Site::configured_some(&tree, &packages, 1);
    let machine = site.machine(0);
    follows(machine, "app.service", IN_TURN);
    let promote = call(machine, "promote", "BOSS_DEADLINE_MS=3000");
    assert!(!promote.success && promote.text.contains("still waits for"), "{}", promote.text);
    // The first one ends some time after the target was started again.
    machine.done(
        "systemctl stop boss.target app.service base.service
         systemd-run --quiet sh -c 'until systemctl -q is-active boss.target; do sleep 0.01; done
             systemctl list-jobs; systemctl list-jobs; touch /run/ready'",
    );
    let promote = call(machine, "promote", "BOSS_DEADLINE_MS=20000");
    assert!(promote.success, "{}", promote.text);
    assert_eq!(machine.property("app.service", "ActiveState"), "active");
}

/// Calls the hook of the target as bossd does.
pub(crate) fn call(machine: &Machine, event: &str, environment: &str) -> systemd::Output {
    let run = "BOSS_RUN_DIRECTORY=/run/boss";
    machine.run(&format!(
        "mkdir -p /run/boss; env {run} {environment} bossd --boss-target boss.target {event}"
    ))
}

fn follows(machine: &Machine, unit: &str, files: &str) {
    machine.done(&format!(
        "cd /etc/systemd/system && mkdir -p boss.target.wants && {{ {files}
         }} && from=$(ls /lib/systemd/system/{unit} 2>/dev/null || echo ../{unit})
         ln -s $from boss.target.wants/ && systemctl daemon-reload"
    ));
}

fn follows_no_more(machine: &Machine, unit: &str) {
    call(machine, "demote", "BOSS_URGENT=1 BOSS_DEADLINE_MS=2000");
    machine.done(&format!(
        "cd /etc/systemd/system && rm -f boss.target.wants/{unit} {unit} /run/boss/followers
         systemctl daemon-reload; systemctl reset-failed"
    ));
}
