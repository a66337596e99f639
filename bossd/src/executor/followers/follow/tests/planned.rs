//! The planned demote, and what it has in common with the urgent one.

use super::*;

#[test]
fn a_demote_waits_for_every_unit_and_names_those_still_active() {
    let bench = Bench::new("ConsistsOf=a.service b.service");
    bench.write("a.service", "active");
    let why = bench.stop(&[], false, Duration::from_secs(2)).expect_err("one is active");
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
    let why = bench.stop(&[], false, Duration::from_secs(2)).expect_err("a job runs");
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
fn without_followers_no_unit_is_stopped() {
    let bench = Bench::new("Wants=network.target");
    bench.write("boss.target", "inactive");
    for urgent in [false, true] {
        assert_eq!(bench.stop(&[], urgent, MINUTE), Ok(()));
    }
    assert!(bench.lines("log").is_empty());
}

#[test]
fn a_start_that_is_queued_after_the_first_order_is_cancelled() {
    // The unit is known from the beginning, or only from the answer after the first order.
    for known in ["Wants=a.timer a.service", "Wants=a.timer"] {
        let bench = Bench::new(known);
        let fires =
            r#"echo Job=42 >"$at/a.service.more"; echo Triggers=a.service >"$at/a.timer.more""#;
        let cancels = r#"rm -f "$at/a.service.more""#;
        let order = format!("case \"$*\" in *a.timer*) {fires};; *a.service*) {cancels};; esac");
        bench.write("stop", &order);
        assert_eq!(bench.stop(&[], false, MINUTE), Ok(()));
        assert!(bench.lines("a.service.more").is_empty(), "it would start after the demote");
    }
}

#[test]
fn a_start_that_is_queued_again_after_each_order_fails_the_demote() {
    let bench = Bench::new("Wants=a.service");
    bench.write("a.service.more", "Job=42");
    bench.write("list-jobs", "echo '42 a.service start waiting'; echo '43 b.service stop running'");
    let why = bench.stop(&[], false, Duration::from_secs(2)).expect_err("it would start");
    assert!(why.starts_with("still active: a.service"), "{why}");
}

#[test]
fn a_stop_that_waits_for_another_unit_does_not_fail_the_demote_of_an_inactive_one() {
    let bench = Bench::new("Wants=a.service");
    bench.write("a.service.more", "Job=43");
    bench.write("list-jobs", "echo '43 a.service stop waiting'");
    assert_eq!(bench.stop(&[], false, MINUTE), Ok(()));
}
