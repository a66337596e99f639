//! The urgent demote.

use super::*;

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
fn an_urgent_demote_stops_recorded_units_before_it_asks_systemd() {
    let bench = Bench::new("Wants=new.service");
    for unit in ["kept.service", "new.service"] {
        bench.write(unit, "active");
    }
    bench.write("stop", "for unit; do echo inactive >\"$at/$unit\"; done");
    // The order must not wait for the answer.
    bench.write("busy", "until [ -s \"$at/log\" ]; do sleep 0.01; done");
    assert_eq!(bench.stop(&["kept.service"], true, MINUTE), Ok(()));
    let wanted =
        ["stop --no-block boss.target kept.service", "stop --no-block boss.target new.service"];
    assert_eq!(bench.lines("log"), wanted);
    // Without new units there is one more call, to check the result of the order.
    fs::remove_file(bench.path().join("shown")).expect("it was asked");
    bench.write("stop", "");
    assert_eq!(bench.stop(&["new.service"], true, MINUTE), Ok(()));
    assert_eq!(bench.lines("shown"), ["2"], "the target and the unit");
}

#[test]
fn a_unit_whose_start_is_queued_has_not_ended() {
    let bench = Bench::new("Wants=late.socket");
    bench.write("late.socket.more", "Job=42");
    // Only a stop of the unit itself cancels its start.
    bench.write("stop", "case \"$*\" in *late.socket*) rm \"$at/late.socket.more\";; esac");
    assert_eq!(bench.stop(&["kept.service"], true, MINUTE), Ok(()));
    assert!(bench.lines("late.socket.more").is_empty(), "it would start after the demote");
}

#[test]
fn a_start_that_a_timer_queues_after_the_first_order_is_cancelled_too() {
    let bench = Bench::new("Wants=a.timer a.service");
    bench.write("a.timer", "active");
    // The timer is not recorded. It fires right before its own order arrives.
    let fires = r#"echo Job=42 >"$at/a.service.more"; echo inactive >"$at/a.timer""#;
    let cancels = r#"rm -f "$at/a.service.more""#;
    bench.write("stop", &format!("case \"$*\" in *a.timer*) {fires};; *) {cancels};; esac"));
    bench.write("busy", "until [ -s \"$at/log\" ]; do sleep 0.01; done");
    assert_eq!(bench.stop(&["a.service"], true, SECONDS), Ok(()));
    assert!(bench.lines("a.service.more").is_empty(), "it would start after the demote");
}

#[test]
fn a_unit_that_starts_before_its_order_arrives_has_not_ended() {
    let bench = Bench::new("Wants=srv.mount");
    bench.write("srv.mount.more", "Job=42");
    // The first answer overtakes the order. Then the unit is active, and does not end.
    let answered = "until [ -e \"$at/answered\" ]; do sleep 0.01; done";
    bench.write("stop", &format!("{answered}; echo deactivating >\"$at/srv.mount\""));
    bench.write("busy", "trap 'touch \"$at/answered\"' EXIT");
    let why = bench.stop(&["srv.mount"], true, SECONDS).expect_err("it is mounted");
    assert!(why.starts_with("still active: srv.mount"), "{why}");
}

#[test]
fn stops_that_wait_for_other_units_do_not_fail_the_demote_of_inactive_units() {
    for (recorded, answer) in [
        (&["a.service", "b.service"][..], ""),
        (&["a.service"], ""),
        (&["a.service"], "sleep 0.06"),
        // The order fails as a whole, because one unit is not loaded.
        (&["a.service", "b.service", "gone.service"], ""),
    ] {
        let bench = Bench::new("Wants=a.service b.service");
        bench.write("a.service.more", "Job=43");
        bench.write("b.service.more", "Job=44");
        bench.write("stop", "case \"$*\" in *gone*) exit 5;; esac");
        bench.write("busy", answer);
        let begun = Instant::now();
        assert_eq!(bench.stop(recorded, true, MINUTE), Ok(()), "{recorded:?} {answer}");
        assert!(begun.elapsed() < MINUTE / 3, "it has waited for the kills: {recorded:?} {answer}");
    }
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

fn owned(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn a_demote_with_a_busy_systemd_fails_if_the_files_leave_a_doubt() {
    let hangs: ByFiles = |_| loop {
        std::thread::park();
    };
    for (by_files, wanted) in [
        (hangs, "the state of the units is unknown"),
        (|_| Err("a.service: I/O error".to_owned()), "unknown (a.service: I/O error)"),
        (|_| Ok(owned(&["nfs.service", "nfs.service.lasts"])), "nfs.service"),
        (|_| Ok(owned(&["boss\\x2dtest-none.mount"])), "none.mount"),
    ] {
        let bench = Bench { by_files, ..Bench::new("") };
        // Nothing is mounted at this place, so it cannot be unmounted either.
        bench.write("mounts", "30 24 0:30 / /boss-test/none rw - tmpfs none rw");
        bench.keep_busy();
        let why = bench.stop(&[], true, Duration::from_secs(2)).expect_err(wanted);
        assert!(why.contains(wanted), "{why}");
        while bench.lines("log").is_empty() {
            std::thread::yield_now();
        }
        assert!(bench.lines("log")[0].starts_with("stop --no-block boss.target"));
    }
}

#[test]
fn the_stop_command_of_a_service_that_is_not_recorded_is_not_killed() {
    let by_files: ByFiles = |_| Err("only systemd knows the unit".to_owned());
    let bench = Bench { by_files, ..Bench::new("ConsistsOf=compose.service") };
    bench.write("compose.service", "deactivating");
    bench.write("compose.service.more", "RemainAfterExit=yes\nExecStop={ path=docker }");
    bench.write("kill", "echo failed >\"$at/compose.service\"");
    let mut down = stop_command_of(&bench.path().join("proc"), "compose.service");
    bench.stop(&[], true, SECONDS).expect_err("it has not ended");
    assert!(down.try_wait().expect("our child").is_none(), "the containers would run for ever");
    down.kill().and_then(|()| down.wait()).expect("our child");
}

#[test]
fn the_stop_command_of_a_service_without_other_processes_is_not_killed() {
    let bench = Bench::new("");
    bench.write("compose.service.more", "Type=forking");
    bench.write("compose.service", "deactivating");
    bench.write("kill", "echo failed >\"$at/compose.service\"");
    let mut down = stop_command_of(&bench.path().join("proc"), "compose.service");
    let recorded = ["compose.service", "compose.service.lasts"];
    let why = bench.stop(&recorded, true, Duration::from_secs(1)).expect_err("it has not ended");
    assert!(why.contains("compose.service"), "{why}");
    assert!(down.try_wait().expect("our child").is_none(), "the containers would run for ever");
    // A service with a daemon ends with it.
    let mut daemon = bench.process_of("compose.service");
    assert_eq!(bench.stop(&recorded, true, SECONDS), Ok(()));
    daemon.wait().and_then(|_| down.wait()).expect("they were killed");
}

#[test]
fn a_stop_command_is_spared_although_its_slice_follows_the_boss() {
    let bench = Bench::new("");
    bench.write("compose.service", "deactivating");
    bench.write("shop.slice", "active");
    let mut down = stop_command_of(&bench.path().join("proc"), "shop.slice/compose.service");
    let recorded = ["compose.service", "compose.service.lasts", "shop.slice"];
    bench.stop(&recorded, true, Duration::from_secs(1)).expect_err("it has not ended");
    assert!(down.try_wait().expect("our child").is_none(), "the containers would run for ever");
    down.kill().and_then(|()| down.wait()).expect("our child");
    assert!(!bench.lines("log").iter().any(|order| order.starts_with("kill")));
}

#[test]
fn a_stop_command_gets_no_signal_if_systemd_becomes_busy_after_it_has_interrupted_the_start() {
    let bench = Bench::new("");
    bench.keep_busy();
    let (proc, mut up) = (bench.path().join("proc"), bench.process_of("compose.service"));
    let systemd = std::thread::spawn(move || {
        up.wait().expect("it was ended");
        stop_command_of(&proc, "compose.service")
    });
    let recorded = ["compose.service", "compose.service.lasts"];
    bench.stop(&recorded, true, SECONDS).expect_err("it has not ended");
    let mut down = systemd.join().expect("it has started");
    assert!(down.try_wait().expect("our child").is_none(), "the containers would run for ever");
    down.kill().and_then(|()| down.wait()).expect("our child");
}

/// systemd runs `ExecStopPost=` when the start of a service has been killed.
#[test]
fn the_stop_command_that_follows_an_interrupted_start_is_not_killed() {
    let bench = Bench::new("");
    bench.write("compose.service", "deactivating");
    bench.write("compose.service.more", "Type=oneshot");
    let (proc, mut up) = (bench.path().join("proc"), bench.process_of("compose.service"));
    let systemd = std::thread::spawn(move || {
        up.wait().expect("it was killed");
        stop_command_of(&proc, "compose.service")
    });
    let recorded = ["compose.service", "compose.service.lasts"];
    let why = bench.stop(&recorded, true, SECONDS).expect_err("it has not ended");
    assert!(why.contains("compose.service"), "{why}");
    let mut down = systemd.join().expect("it has started");
    assert!(down.try_wait().expect("our child").is_none(), "the containers would run for ever");
    // If such a service has a daemon, it ends with it.
    bench.write("compose.service", "failed");
    let mut daemon = bench.process_of("compose.service");
    assert_eq!(bench.stop(&recorded, true, SECONDS), Ok(()));
    daemon.wait().and_then(|_| down.wait()).expect("they were killed");
}

#[test]
fn a_service_that_is_not_recorded_ends_by_its_unit_file_if_systemd_is_busy() {
    for recorded in [&[][..], &["kept.service"][..]] {
        let bench = Bench { by_files: |_| Ok(owned(&["late.service"])), ..Bench::new("") };
        let (mut late, mut other) =
            (bench.process_of("late.service"), bench.process_of("b.service"));
        bench.keep_busy();
        assert_eq!(bench.stop(recorded, true, SECONDS), Ok(()), "{recorded:?}");
        assert!(late.try_wait().expect("our child").is_some(), "{recorded:?}: it runs on");
        assert!(other.try_wait().expect("our child").is_none(), "it does not follow the boss");
        other.kill().and_then(|()| other.wait()).expect("our child");
    }
}

#[test]
fn a_stop_command_gets_no_signal_while_the_files_are_searched() {
    let by_files: ByFiles = |_| Ok(owned(&["compose.service", "compose.service.lasts"]));
    let bench = Bench { by_files, ..Bench::new("") };
    let mut down = stop_command_of(&bench.path().join("proc"), "compose.service");
    bench.keep_busy();
    // One search for processes hangs from the question until the answer is late.
    let hangs = r#"cd "$at/proc"; mkdir 0; mkfifo 0/cgroup; { rm -r 0; sleep 0.8; } 3>0/cgroup"#;
    bench.write("busy", &format!("{hangs}; exec sleep 9"));
    // The record does not say that only its stop command ends it.
    bench.stop(&["compose.service"], true, SECONDS).expect_err("it has not ended");
    assert!(down.try_wait().expect("our child").is_none(), "the containers would run for ever");
    down.kill().and_then(|()| down.wait()).expect("our child");
}

#[test]
fn an_order_that_has_failed_is_given_again_if_systemd_becomes_busy() {
    for (second, is_given) in [("exec sleep 9", true), ("exit 1", false)] {
        let bench = Bench::new("");
        bench.write("a.service", "active");
        bench.write("stop", &format!("echo '{second}' >\"$at/stop\"; exit 1"));
        bench.write("busy", "echo 'exec sleep 9' >\"$at/next\"; mv \"$at/next\" \"$at/busy\"");
        let ended = bench.stop(&["a.service"], true, SECONDS);
        assert_eq!(ended.is_ok(), is_given, "{ended:?}");
        assert!(bench.lines("log").len() > 1, "systemd would restart the service");
    }
}

#[test]
fn an_order_goes_on_after_a_warning_that_no_process_reads() {
    let bench = Bench::new("");
    bench.write("stop", "[ -p /dev/stdin ] && [ /dev/stdin -ef /dev/stderr ] || exit 1");
    // The pipe stays open when this process ends, because systemctl has its other end too.
    assert_eq!(bench.systemd().stop(&["a.service"]), Ok(()));
    bench.write("stop", "echo not loaded >&2; exit 5");
    let why = bench.systemd().stop(&["a.service"]).expect_err("it was refused");
    assert!(why.ends_with("not loaded"), "{why}");
}

#[test]
fn an_unmount_that_still_writes_fails_the_demote_whatever_systemd_reports() {
    let bench = Bench::new("");
    // The thread that unmounts hangs at this list, as it would at a slow disk.
    let list = bench.path().join("mounts");
    nix::unistd::mkfifo(&list, nix::sys::stat::Mode::S_IRWXU).expect("writable");
    bench.write("stop", "exec sleep 9");
    // systemd answers when the unmount has begun.
    bench.write("busy", "rm \"$at/busy\"; { sleep 9 >/dev/null 2>&1 & } 3>\"$at/mounts\"");
    let why = bench.stop(&["srv.mount"], true, SECONDS).expect_err("it still writes");
    assert!(why.contains("is still being unmounted"), "{why}");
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
        let ended = bench.stop(&[unit], true, Duration::from_secs(2));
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
    let why = bench.stop(&recorded, true, Duration::from_secs(2)).expect_err("it is active");
    assert!(why.starts_with("still active: nfs-server.service"), "{why}");
}
