//! The promote and `reassert`.

use super::*;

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
