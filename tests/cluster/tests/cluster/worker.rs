//! The process that runs the checks ends or hangs: bossd replaces it, and the boss stays boss.

use std::fs;

use harness::{Bed, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Returns the worker of the first node, if it runs.
fn worker(bed: &Bed) -> Option<Pid> {
    let is_worker = |pid: &Pid| {
        let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.split(|byte| *byte == 0).any(|word| word == b"--worker")
    };
    bed.node(0).processes().into_iter().find(is_worker)
}

#[test]
fn a_worker_that_ends_or_hangs_is_replaced_and_checks_fail_only_while_none_answers() {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    let file = bed.node(0).dir.join("node.toml");
    let text = fs::read_to_string(&file).expect("read");
    let check = "[[check]]\nname = \"web\"\nrun = [\"/bin/true\"]\ninterval = \"100ms\"\n\
                 timeout = \"10s\"\n";
    fs::write(&file, format!("{text}\n{check}")).expect("written");
    bed.start_all().expect("started");
    let boss = bed.boss();

    let first = worker(&bed).expect("it runs");
    kill(first, Signal::SIGKILL).expect("ours");
    bed.logged(0, "the process that runs the checks has ended (signal: 9");
    let second = until("another worker", || worker(&bed).filter(|worker| *worker != first));
    kill(second, Signal::SIGKILL).expect("ours");
    let is_new = |worker: &Pid| ![first, second].contains(worker);
    let third = until("a third worker", || worker(&bed).filter(is_new));

    kill(third, Signal::SIGSTOP).expect("ours");
    bed.logged(0, "the process that runs the checks did not answer and was killed");
    bed.logged(0, "the check web succeeds again");
    let log = fs::read_to_string(bed.node(0).log()).expect("a log");
    let ends = log.lines().filter(|line| line.contains("has ended (signal: 9")).count();
    assert_eq!(ends, 1, "the same problem again is not logged again: {log}");
    let failures: Vec<_> =
        log.lines().filter(|line| line.contains("the check web fails")).collect();
    assert!(failures.len() == 1 && failures[0].contains("that runs the checks"), "{failures:?}");

    assert_eq!(bed.boss(), boss, "no other node could be boss");
    bed.judge(Some(&boss));
}

#[test]
fn a_worker_that_is_stopped_ends_with_its_bossd() {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    let file = bed.node(0).dir.join("node.toml");
    let text = fs::read_to_string(&file).expect("read");
    fs::write(&file, text + "\n[[check]]\nname = \"web\"\nrun = [\"/bin/true\"]\n")
        .expect("written");
    bed.start_all().expect("started");
    bed.boss();
    let stopped = worker(&bed).expect("it runs");
    let state = format!("/proc/{stopped}/status");
    kill(stopped, Signal::SIGSTOP).expect("ours");
    until("that it stands still", || {
        fs::read_to_string(&state).ok().filter(|it| it.contains("State:\tT"))
    });
    kill(bed.node(0).executor().expect("it runs"), Signal::SIGKILL).expect("ours");
    until("the end of the worker", || worker(&bed).is_none().then_some(()));
}
