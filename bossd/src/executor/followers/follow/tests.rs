//! Tests the hook with an imitation of systemctl, and with real processes in imitated control
//! groups.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::super::processes::tests::{process_of, started};
use super::*;

/// An imitation of systemctl. It reads the state of each unit from the file `UNIT` and further
/// properties from `UNIT.more`. It logs each order, and runs the script with the order's name, if
/// there is one.
const IMITATION: &str = r#"#!/bin/sh
at=${0%/*}
shift 2
verb=$1
shift
case "$verb" in
show)
    [ ! -e "$at/busy" ] || . "$at/busy"
    shift 2
    echo "$#" >>"$at/shown"
    for unit in "$@"; do
        printf 'Id=%s\nActiveState=%s\n' "$unit" "$(cat "$at/$unit" 2>/dev/null || echo inactive)"
        cat "$at/$unit.more" 2>/dev/null
        echo
    done
    ;;
*)
    echo "$verb $*" >>"$at/log"
    [ ! -e "$at/$verb" ] || . "$at/$verb"
    ;;
esac
"#;

const MINUTE: Duration = Duration::from_secs(60);
/// For an urgent demote that kills, which it does after half of its time.
const SECONDS: Duration = Duration::from_secs(4);

struct Bench {
    home: tempfile::TempDir,
    may_be_followed: fn(&str) -> bool,
    parts_of: fn(&str) -> Vec<String>,
}

impl Bench {
    /// Sets the properties of the target.
    fn new(of_target: &str) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        // Another process writes it, as in the executor's test environment.
        let mut writer = Command::new("/bin/sh")
            .args(["-c", "cat >\"$1\" && chmod 755 \"$1\"", "sh"])
            .arg(home.path().join("systemctl"))
            .stdin(Stdio::piped())
            .spawn()
            .expect("a shell");
        let mut pipe = writer.stdin.take().expect("piped");
        std::io::Write::write_all(&mut pipe, IMITATION.as_bytes()).expect("it reads");
        drop(pipe);
        assert!(writer.wait().expect("our child").success());
        fs::create_dir(home.path().join("proc")).expect("a directory");
        let bench = Self { home, may_be_followed: |_| true, parts_of: |_| Vec::new() };
        bench.write("boss.target", "active");
        bench.write("boss.target.more", of_target);
        bench
    }

    fn path(&self) -> &Path {
        self.home.path()
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path().join(name), format!("{text}\n")).expect("writable");
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.path().join(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn systemd(&self) -> Systemctl {
        let program = self.path().join("systemctl");
        Systemctl::at(program.to_str().expect("plain"), Spared::default())
    }

    fn process_of(&self, unit: &str) -> Child {
        process_of(&self.path().join("proc"), unit)
    }

    fn start(&self) -> Result<(), String> {
        start(&self.systemd(), "boss.target", Some(&Record::of_followers(self.path())), MINUTE)
    }

    fn stop(&self, remembered: &[&str], urgent: bool, limit: Duration) -> Result<(), String> {
        let remembered: Vec<_> = remembered.iter().map(|unit| (*unit).to_owned()).collect();
        let followers = Followers::of("boss.target", &remembered);
        let processes = Processes::at(&self.path().join("proc"));
        let (systemd, mounts) = (self.systemd(), Mounts::of(self.path().join("mounts")));
        let (target, may_be_followed, parts_of) =
            ("boss.target", self.may_be_followed, self.parts_of);
        let stop = Stop {
            systemd,
            processes,
            mounts,
            target,
            followers,
            urgent,
            may_be_followed,
            parts_of,
        };
        stop.carry_out(limit)
    }
}

#[test]
fn a_unit_that_could_not_be_started_is_named_and_fails_the_promote() {
    let bench = Bench::new("ConsistsOf=a.service\nWants=b.service c.timer");
    bench.write("c.timer.more", "Triggers=c.service");
    for failed_by_others in ["a.service", "c.service"] {
        bench.write(failed_by_others, "failed");
    }
    bench.write("start", "for unit in b.service c.timer; do echo active >\"$at/$unit\"; done");
    assert_eq!(bench.start(), Ok(()), "the target starts neither");
    assert_eq!(bench.lines("log"), ["start boss.target"]);
    let remembered = Record::of_followers(bench.path()).read();
    assert_eq!(remembered, ["a.service", "b.service", "c.service", "c.timer"]);
    bench.write("start", "echo failed >\"$at/b.service\"");
    bench.write("b.service.more", "Result=exit-code\nExecMainStatus=3");
    let why = bench.start().expect_err("one failed");
    assert!(why.starts_with("b.service could not be started: it exited with status 3"), "{why}");
    // After some failures systemd would refuse another start.
    bench.write("start", "echo active >\"$at/b.service\"");
    assert_eq!(bench.start(), Ok(()));
    assert_eq!(bench.lines("log")[2..], ["reset-failed -- b.service", "start boss.target"]);
}

#[test]
fn a_crashing_unit_or_a_failed_dependency_fails_the_promote() {
    let bench = Bench::new("Wants=a.service");
    bench.write("start", "echo activating >\"$at/a.service\"");
    bench.write("a.service.more", "SubState=auto-restart\nResult=signal\nExecMainStatus=6");
    let why = bench.start().expect_err("it crashes");
    assert!(why.starts_with("a.service could not be started: it died of signal 6"), "{why}");
    // The next try succeeds.
    bench.write(
        "start",
        "( sleep 0.1; : >\"$at/a.service.more\"; echo active >\"$at/a.service\" ) &",
    );
    assert_eq!(bench.start(), Ok(()));

    bench.write("start", "echo inactive >\"$at/a.service\"");
    bench.write("a.service.more", "Requires=srv.mount");
    bench.write("srv.mount", "failed");
    bench.write("srv.mount.more", "Result=exit-code\nExecMainStatus=32");
    let why = bench.start().expect_err("its disk is missing");
    assert!(why.contains("a.service could not be started: it needs srv.mount"), "{why}");
}

#[test]
fn a_unit_that_systemd_restarts_again_and_again_fails_the_promote() {
    let bench = Bench::new("Wants=a.service");
    bench.write("a.service", "active");
    // Whenever systemd is asked, the unit has just been started.
    bench.write(
        "busy",
        "at_s=$(($(cut -d. -f1 /proc/uptime) + 1))
         printf 'Type=simple\\nNRestarts=5\\nExecMainStartTimestampMonotonic=%s000000\\n' \"$at_s\" \\
             >\"$at/a.service.more\"",
    );
    let why = bench.start().expect_err("it ends again and again");
    assert!(why.starts_with("a.service could not be started: it ends again and again"), "{why}");
}

#[test]
fn a_target_that_was_stopped_is_started_again_and_one_that_is_active_is_left_alone() {
    let bench = Bench::new("Wants=a.service");
    bench.write("start", "for unit in boss.target a.service; do echo active >\"$at/$unit\"; done");
    let again = || start_again(&bench.systemd(), "boss.target", None, MINUTE);
    assert_eq!(again(), Ok(()));
    assert!(bench.lines("log").is_empty(), "a.service may have been stopped for a reason");
    bench.write("boss.target", "inactive");
    assert_eq!(again(), Ok(()));
    assert_eq!(bench.lines("log"), ["start boss.target"]);
}

#[test]
fn a_demote_waits_for_every_unit_and_names_those_still_active() {
    let bench = Bench::new("ConsistsOf=a.service b.service");
    bench.write("a.service", "active");
    let why = bench.stop(&[], false, Duration::from_millis(400)).expect_err("one is active");
    assert!(why.starts_with("still active: a.service"), "{why}");
    assert!(why.ends_with("see `systemctl status a.service`"), "{why}");
    assert_eq!(bench.lines("log")[0], "stop boss.target a.service b.service");
    // The unit becomes inactive only after a while.
    let slow = "n=$(cat \"$at/n\" 2>/dev/null || echo 0); echo $((n + 1)) >\"$at/n\"\n\
                [ \"$n\" -lt 3 ] || echo inactive >\"$at/a.service\"";
    bench.write("stop", slow);
    assert_eq!(bench.stop(&[], false, MINUTE), Ok(()));
    let log = bench.lines("log");
    assert_eq!(log.last().expect("ordered"), "stop boss.target a.service", "only what is left");
    assert!(!log.iter().any(|line| line.starts_with("kill")));
}

#[test]
fn a_process_that_outlives_its_unit_is_waited_for_and_named() {
    let bench = Bench::new("Wants=cron.service");
    let mut job = bench.process_of("cron.service");
    let why = bench.stop(&[], false, Duration::from_millis(400)).expect_err("a job runs");
    let wanted = format!("still running: process {} (sleep) of cron.service: see", job.id());
    assert!(why.starts_with(&wanted), "{why}");
    assert!(job.try_wait().expect("our child").is_none(), "it was not ended");
    // The process ends by itself.
    std::thread::scope(|scope| {
        let stops = scope.spawn(|| bench.stop(&[], false, MINUTE));
        while bench.lines("log").len() < 2 {
            std::thread::yield_now();
        }
        assert!(!stops.is_finished(), "a job runs");
        job.kill().and_then(|()| job.wait()).expect("our child");
        assert_eq!(stops.join().expect("no panic"), Ok(()));
    });
}

#[test]
fn in_an_emergency_a_process_that_outlives_its_unit_is_killed() {
    let bench = Bench::new("Wants=backup.timer");
    bench.write("backup.timer.more", "Triggers=backup.service");
    let mut job = bench.process_of("backup.service");
    let mut other = bench.process_of("other.service");
    assert_eq!(bench.stop(&[], true, MINUTE), Ok(()));
    job.wait().expect("it was killed");
    assert!(other.try_wait().expect("our child").is_none(), "nobody else's was");
    other.kill().and_then(|()| other.wait()).expect("our child");
    // The timer is stopped first, or it could start the service again.
    assert_eq!(bench.lines("log"), ["stop --no-block boss.target backup.timer backup.service"]);
}

#[test]
fn services_that_a_socket_has_started_are_stopped_even_if_systemd_forgot_the_link() {
    for urgent in [false, true] {
        let bench = Bench::new("Wants=calls.socket");
        bench.write("calls.socket.more", "Accept=yes\nTriggers=");
        let mut called = bench.process_of("calls@3-7.service");
        let end = format!("for unit; do case $unit in calls@*) kill {};; esac; done", called.id());
        bench.write("stop", &end);
        std::thread::scope(|scope| {
            let stops = scope.spawn(|| bench.stop(&[], urgent, MINUTE));
            called.wait().expect("our child");
            assert_eq!(stops.join().expect("no panic"), Ok(()));
        });
        if !urgent {
            assert_eq!(bench.lines("log"), ["stop boss.target calls.socket calls@3-7.service"]);
        }
    }
}

#[test]
fn an_urgent_demote_stops_recorded_units_before_it_asks_systemd() {
    let bench = Bench::new("Wants=new.service");
    for unit in ["kept.service", "new.service"] {
        bench.write(unit, "active");
    }
    bench.write("stop", "for unit; do echo inactive >\"$at/$unit\"; done");
    assert_eq!(bench.stop(&["kept.service"], true, MINUTE), Ok(()));
    let wanted =
        ["stop --no-block boss.target kept.service", "stop --no-block boss.target new.service"];
    assert_eq!(bench.lines("log"), wanted);
    // Without new units there is one more call, to check the result of the order.
    fs::remove_file(bench.path().join("shown")).expect("it was asked");
    assert_eq!(bench.stop(&["new.service"], true, MINUTE), Ok(()));
    assert_eq!(bench.lines("shown"), ["2"], "the target and the unit");
}

#[test]
fn in_an_emergency_systemd_is_told_to_kill_what_only_it_can_find() {
    let bench = Bench::new("Wants=a.service b.timer");
    bench.write("a.service", "deactivating");
    bench.write("kill", "echo failed >\"$at/a.service\"");
    assert_eq!(bench.stop(&[], true, SECONDS), Ok(()));
    let log = bench.lines("log");
    assert_eq!(log[0], "stop --no-block boss.target b.timer a.service");
    assert!(log.contains(&"kill --signal=KILL -- a.service".to_owned()), "{log:?}");
}

/// Returns a command that ends with status 7 when it gets SIGTERM, and writes a line when it is ready
/// for that.
fn orderly() -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", "trap 'exit 7' TERM; echo; while :; do sleep 0.01; done"]);
    command.stdout(Stdio::piped());
    command
}

#[test]
fn in_an_emergency_a_service_may_end_in_order_whether_systemd_is_busy_or_not() {
    for is_busy in [false, true] {
        let bench = Bench::new("");
        bench.write("a.service", "active");
        let mut service = started(&bench.path().join("proc"), "a.service", &mut orderly());
        let mut output = service.stdout.take().expect("piped");
        std::io::Read::read_exact(&mut output, &mut [0]).expect("it is ready");
        if is_busy {
            bench.write("stop", "exec sleep 5");
            bench.write("busy", "exec sleep 5");
        } else {
            // Its ExecStop takes a moment.
            let stop =
                format!("sleep 0.1; kill {}; echo inactive >\"$at/a.service\"", service.id());
            bench.write("stop", &stop);
        }
        assert_eq!(bench.stop(&["a.service"], true, SECONDS), Ok(()), "busy: {is_busy}");
        let status = service.wait().expect("our child");
        assert_eq!(status.code(), Some(7), "busy: {is_busy}: it was killed");
    }
}

#[test]
fn in_an_emergency_a_service_that_ignores_its_end_or_is_restarted_is_killed() {
    let bench = Bench::new("");
    bench.write("a.service", "active");
    let mut stubborn = Command::new("sh");
    stubborn.args(["-c", "trap '' TERM; while :; do sleep 0.01; done"]);
    let mut stubborn = started(&bench.path().join("proc"), "a.service", &mut stubborn);
    std::thread::scope(|scope| {
        let stops = scope.spawn(|| bench.stop(&["a.service"], true, SECONDS));
        stubborn.wait().expect("it was killed");
        // systemd has restarted it, and reports its end only after the second kill.
        let mut again = bench.process_of("a.service");
        again.wait().expect("it was killed");
        bench.write("a.service", "failed");
        assert_eq!(stops.join().expect("no panic"), Ok(()));
    });
}

#[test]
fn without_followers_no_unit_is_stopped() {
    let bench = Bench::new("Wants=network.target");
    bench.write("boss.target", "inactive");
    for urgent in [false, true] {
        assert_eq!(bench.stop(&[], urgent, MINUTE), Ok(()));
    }
    assert!(bench.lines("log").is_empty());
}

#[test]
fn an_urgent_demote_does_not_ask_about_units_if_none_can_follow() {
    let bench = Bench { may_be_followed: |_| false, ..Bench::new("") };
    bench.write("stop", "exec sleep 9");
    assert_eq!(bench.stop(&[], true, SECONDS), Ok(()));
    while bench.lines("log").is_empty() {
        std::thread::yield_now();
    }
    assert_eq!(bench.lines("log"), ["stop --no-block boss.target"]);
    assert!(bench.lines("shown").is_empty(), "systemd may be busy");
}

#[test]
fn a_service_that_is_not_recorded_ends_by_its_unit_file_if_systemd_is_busy() {
    for recorded in [&[][..], &["kept.service"][..]] {
        let bench = Bench { parts_of: |_| vec!["late.service".to_owned()], ..Bench::new("") };
        let (mut late, mut other) =
            (bench.process_of("late.service"), bench.process_of("b.service"));
        bench.write("stop", "exec sleep 9");
        bench.write("busy", "exec sleep 9");
        let ended = bench.stop(recorded, true, SECONDS);
        assert_eq!(ended.is_ok(), !recorded.is_empty(), "files prove nothing: {ended:?}");
        assert!(late.try_wait().expect("our child").is_some(), "{recorded:?}: it runs on");
        assert!(other.try_wait().expect("our child").is_none(), "it does not follow the boss");
        other.kill().and_then(|()| other.wait()).expect("our child");
    }
}

#[test]
fn without_systemctl_an_urgent_demote_fails_but_kills_the_processes() {
    let bench = Bench::new("");
    let mut job = bench.process_of("a.service");
    fs::remove_file(bench.path().join("systemctl")).expect("ours");
    assert!(bench.start().is_err());
    assert!(bench.stop(&["a.service"], false, MINUTE).is_err());
    assert!(job.try_wait().expect("our child").is_none(), "not by force yet");
    assert!(bench.stop(&["a.service"], true, MINUTE).is_err());
    job.wait().expect("it was killed");
}

#[test]
fn a_hanging_stop_does_not_prevent_killing_and_naming_what_is_left() {
    let bench = Bench::new("");
    let mut job = bench.process_of("a.service");
    bench.write("stop", "exec sleep 9");
    let why = bench.stop(&["a.service"], true, Duration::from_secs(4));
    assert_eq!(why, Ok(()), "it said that the unit is inactive");
    job.wait().expect("it was killed");
    bench.write("a.service", "active");
    // systemd answers queries, so it is not just busy.
    let why = bench.stop(&["a.service"], true, Duration::from_secs(4)).expect_err("it hangs");
    assert!(why.starts_with("still active: a.service (systemctl stop: not done"), "{why}");
}

#[test]
fn a_busy_systemd_is_not_waited_for_if_all_processes_and_mounts_have_ended() {
    // Nothing is mounted at this place, so it cannot be unmounted either.
    let stays = "30 24 0:30 / /boss-test/none rw - tmpfs none rw";
    for (unit, mounts, is_enough) in [
        ("a.service", stays, true),
        ("boss.mount", stays, true),
        ("boss\\x2dtest-none.mount", stays, false),
        ("boss\\x2dtest-none.mount", "", true),
        ("dev-sda9.swap", "", false),
    ] {
        let bench = Bench::new("");
        bench.write("mounts", mounts);
        let mut job = bench.process_of(unit);
        // systemd answers nothing, but has the order.
        bench.write("stop", "exec sleep 5");
        bench.write("busy", "exec sleep 5");
        let ended = bench.stop(&[unit], true, Duration::from_millis(600));
        assert_eq!(ended.is_ok(), is_enough, "{unit}: {ended:?}");
        job.wait().expect("it was killed");
    }
}

#[test]
fn a_busy_systemd_is_waited_for_if_only_it_can_end_a_service() {
    let bench = Bench::new("Wants=nfs-server.service");
    let about = "RemainAfterExit=yes\nExecStop={ path=/usr/sbin/rpc.nfsd }";
    bench.write("nfs-server.service.more", about);
    bench.write("start", "echo active >\"$at/nfs-server.service\"");
    assert_eq!(bench.start(), Ok(()));
    let recorded = Record::of_followers(bench.path()).read();
    let recorded: Vec<_> = recorded.iter().map(String::as_str).collect();
    // It has no process that could be killed.
    bench.write("stop", "exec sleep 5");
    bench.write("busy", "exec sleep 5");
    let why = bench.stop(&recorded, true, Duration::from_millis(600)).expect_err("it is active");
    assert!(why.starts_with("still active: nfs-server.service"), "{why}");
}

#[test]
fn no_unit_is_started_without_a_record_or_leaves_it_during_a_reign() {
    let bench = Bench::new("Wants=a.service b.service");
    let all = "for unit in boss.target a.service b.service; do echo active >\"$at/$unit\"; done";
    bench.write("start", all);
    let unwritable = Record::of_followers(&bench.path().join("missing"));
    assert!(start(&bench.systemd(), "boss.target", Some(&unwritable), MINUTE).is_err());
    assert!(bench.lines("log").is_empty(), "an urgent demote could not know what to stop");
    assert_eq!(bench.start(), Ok(()));
    // One unit no longer follows, and runs on when something else stops the target.
    bench.write("boss.target.more", "Wants=a.service");
    bench.write("boss.target", "inactive");
    let record = Record::of_followers(bench.path());
    assert_eq!(start_again(&bench.systemd(), "boss.target", Some(&record), MINUTE), Ok(()));
    assert_eq!(record.read(), ["a.service", "b.service"]);
}
