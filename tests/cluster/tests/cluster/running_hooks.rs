//! A hook that still runs when the executor dies. It is killed with its steps before the next hook starts,
//! whatever they have done to their environment.

use control::interface::Resign;
use harness::{BROKEN, Bed, until};
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};

use crate::disguised::lives;
use crate::hooks_under_fire::{does, jobs, wrote};
use crate::steps::with_long_window;

/// A step of a hook that records its process, and ends with the bed.
const STEP: &str = "/bin/sh -c \"echo \\$\\$ >>$d/steps; while [ -e $d/steps ]; do sleep 0.05; done\" \
    >/dev/null 2>&1";
/// Resets the limits and the environment of a command.
const RESET: &str = "prlimit --locks=unlimited env -i";
/// With [`RESET`], this does what `su -` does.
const SESSION: &str = "setsid --fork --wait";
/// Records how many of the recorded processes have ended.
const COUNTS: &str = "n=0; for pid in $(cat $d/steps); do\n\
    grep -qs ') [^Z]' /proc/$pid/stat || n=$((n + 1)); done; echo $n >>$d/ended";

/// Returns the bed, and the node that has begun to run this script for `event`.
fn running(event: &str, script: &str) -> (Bed, usize) {
    let mut bed = Bed::start(&with_long_window(jobs()));
    let boss = bed.boss();
    bed.agree_on(&boss);
    let nodes = if event == "promote" { vec![1, 2] } else { vec![0] };
    let nodes: Vec<_> = nodes.iter().map(|later| (boss.index + later) % 3).collect();
    for index in &nodes {
        does(&bed, *index, event, script);
    }
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    let has_begun = |index: &usize| !wrote(&bed, *index, "steps").is_empty();
    let index = until("the hook", || nodes.iter().copied().find(has_begun));
    (bed, index)
}

fn steps(bed: &Bed, index: usize, count: usize) -> Vec<Pid> {
    let all =
        until("the steps", || Some(wrote(bed, index, "steps")).filter(|it| it.len() == count));
    all.iter().map(|pid| Pid::from_raw(pid.parse().expect("a number"))).collect()
}

/// No hook waits for its record.
fn await_record(bed: &Bed, index: usize, exists: bool) {
    let record = bed.node(index).dir.join("run/hook");
    until("the record of the hook", || (record.exists() == exists).then_some(()));
}

fn signal_executor(bed: &Bed, index: usize, signal: Signal) {
    kill(bed.node(index).executor().expect("it runs"), signal).expect("ours");
}

fn ended(bed: &Bed, index: usize) -> usize {
    until("the next hook", || wrote(bed, index, "ended").first()?.parse().ok())
}

/// Kills the executor when the hook has this many steps. They must have ended when the clean-up demotes.
fn crash_during(event: &str, script: &str, count: usize) {
    let (bed, index) = running(event, script);
    assert!(steps(&bed, index, count).into_iter().all(lives));
    await_record(&bed, index, true);
    does(&bed, index, "demote", COUNTS);
    signal_executor(&bed, index, Signal::SIGKILL);
    assert_eq!(ended(&bed, index), count);
}

#[test]
fn the_steps_of_a_promote_end_before_the_demote_hooks_of_a_clean_up() {
    crash_during(
        "promote",
        &format!("(env -i {STEP} &); {SESSION} {RESET} {STEP} & env -i {STEP}"),
        3,
    );
}

#[test]
fn the_steps_of_a_demote_end_before_a_clean_up_demotes_again() {
    crash_during("demote", &format!("(env -i {STEP} &); {SESSION} {RESET} {STEP}"), 2);
}

#[test]
fn a_hook_that_has_reset_its_own_limits_and_environment_ends_too() {
    for event in ["promote", "demote"] {
        crash_during(event, &format!("{SESSION} {RESET} {STEP} & exec {RESET} {STEP}"), 2);
    }
}

#[test]
fn so_do_the_steps_of_a_hook_that_has_died_of_the_crash() {
    let (bed, index) = running("demote", &format!("echo $$ >>$d/steps; {RESET} {STEP}; :"));
    let hook = steps(&bed, index, 2)[0];
    await_record(&bed, index, true);
    does(&bed, index, "demote", COUNTS);
    // As if it had written to its log between the crash and the clean-up.
    signal_executor(&bed, index, Signal::SIGSTOP);
    kill(hook, Signal::SIGPIPE).expect("ours");
    until("its end", || (!lives(hook)).then_some(()));
    signal_executor(&bed, index, Signal::SIGKILL);
    assert_eq!(ended(&bed, index), 2);
}

#[test]
fn a_follow_hook_ends_before_the_hooks_of_the_next_bossd() {
    let (mut bed, index) = running("follow", &format!("{SESSION} {RESET} {STEP} & {STEP}"));
    assert!(steps(&bed, index, 2).into_iter().all(lives));
    await_record(&bed, index, true);
    does(&bed, index, "follow", COUNTS);
    let all =
        [bed.node(index).executor(), bed.node(index).elector()].map(|it| it.expect("it runs"));
    signal_executor(&bed, index, Signal::SIGKILL);
    until("the end of bossd", || (!all.into_iter().any(lives)).then_some(()));
    bed.start_node(index).expect("started");
    assert_eq!(ended(&bed, index), 2);
}

#[test]
fn the_daemons_of_a_promote_that_has_ended_run_until_the_demote_hooks() {
    let script = format!("env -i {STEP} & env -i timeout 1d {STEP} & (env -i {STEP}; :) &");
    let (mut bed, index) = running("promote", &script);
    let (boss, daemons) = (bed.boss(), steps(&bed, index, 3));
    await_record(&bed, index, false);
    does(&bed, index, "demote", COUNTS);
    signal_executor(&bed, index, Signal::SIGKILL);
    assert_eq!(ended(&bed, index), 0);
    bed.boss_after(&boss);
    assert!(!daemons.into_iter().any(lives), "{BROKEN}: they run beside the next boss");
}

#[test]
fn no_handover_waits_for_the_record_of_a_hook() {
    let mut bed = Bed::start(&with_long_window(jobs()));
    let boss = bed.boss();
    bed.agree_on(&boss);
    for index in 0..3 {
        // Nobody reads it, so the next write of the record never ends.
        let temporary = bed.node(index).dir.join("run/hook.new");
        until("the end of the last write", || mkfifo(&temporary, Mode::S_IRWXU).ok());
    }
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    bed.boss_after(&boss);
}
