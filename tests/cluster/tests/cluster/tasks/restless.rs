//! A task leaves a process that starts a copy of itself in a new session and ends, again and again. It is
//! always in the middle of what a daemon does once, so it finds each gap between a search and a kill.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::sync::{Mutex, PoisonError};

use control::interface::Switchover;
use harness::{BROKEN, Bed, until};
use nix::sys::signal::{Signal, kill};

use super::worker;
use crate::steps::whole;
use crate::three;

/// It ends with the bed, and in any case after some thousand copies.
const COPY: &str = "[ -e \"$0\" ] && [ $1 -lt 20000 ] || exit\n\
                    [ $1 = 5 ] && echo runs >>\"$0.log\"\n\
                    setsid /bin/sh \"$0\" $(($1 + 1)) &";

/// The kernel gives each new session a full share of the processors. So several such processes at once
/// leave too little for any cluster on a small machine.
static TURN: Mutex<()> = Mutex::new(());

/// Starts three nodes whose boss runs such a process through `prefix`. The process holds a lock. In each
/// round, `end` makes the task start again on some node.
fn never_runs_twice(rounds: usize, prefix: &str, end: impl Fn(&mut Bed)) {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let mut bed = Bed::prepare(&three());
    let copy = bed.dir().join("copy");
    fs::write(&copy, COPY).expect("writable");
    let task = format!(
        "exec 9>{0}.lock >/dev/null 2>&1; flock -n 9 || echo twice >>{0}.log; \
         {prefix} /bin/sh {0} 0; exec sleep 600 9>&-",
        copy.display()
    );
    // Each makes the search for the owner of an orphan longer.
    let down = bed.dir().join("down");
    let check =
        |number| format!("[[check]]\nname = \"c{number}\"\nfile = \"{}\"\n", down.display());
    let checks = (0..32).map(check).collect::<Vec<_>>().concat();
    for index in 0..3 {
        let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
        let lines = format!(
            "[[task]]\nname = \"sync\"\nevery = \"100ms\"\nrun = [\"/bin/sh\", \"-c\", '''{task}''']\n\
             {checks}"
        );
        file.expect("there").write_all(lines.as_bytes()).expect("writable");
    }
    bed.start_all().expect("started");
    for round in 0..=rounds {
        if round > 0 {
            end(&mut bed);
        }
        let log = until(&format!("the run of round {round}"), || {
            let log = fs::read_to_string(copy.with_extension("log")).ok()?;
            (log.matches("runs").count() > round).then_some(log)
        });
        assert!(!log.contains("twice"), "{BROKEN}: it has escaped in round {round}");
    }
}

fn switch_over(bed: &mut Bed, before: impl Fn(&Bed, usize)) {
    let boss = whole(bed);
    let to = bed.node((boss.index + 1) % 3).name.clone();
    before(bed, boss.index);
    bed.client(boss.index).switchover(&Switchover { to }).expect("it can take over");
    bed.boss_after(&boss);
}

#[test]
fn it_ends_with_the_demote_although_it_has_another_environment() {
    never_runs_twice(3, "env -i", |bed| switch_over(bed, |_, _| ()));
}

#[test]
fn it_ends_with_a_worker_that_does_not_answer_the_demote() {
    let stop = |bed: &Bed, boss| kill(worker(bed, boss), Signal::SIGSTOP).expect("ours");
    never_runs_twice(1, "env -i", |bed| switch_over(bed, stop));
}

#[test]
fn it_ends_with_a_worker_that_hangs() {
    never_runs_twice(1, "env -i", |bed| {
        let boss = whole(bed);
        kill(worker(bed, boss.index), Signal::SIGSTOP).expect("ours");
    });
}

#[test]
fn it_ends_with_a_worker_that_is_killed() {
    // Each way leaves only one sign of its origin.
    for prefix in ["env -i", "prlimit --locks=unlimited"] {
        never_runs_twice(3, prefix, |bed| {
            let boss = whole(bed);
            kill(worker(bed, boss.index), Signal::SIGKILL).expect("ours");
        });
    }
}
