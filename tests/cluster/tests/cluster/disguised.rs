//! Daemons whose environment does not tell where they come from, because they have another one or have
//! overwritten it with a title. They do not run beside the next boss, even after a crash of bossd.

use std::fs::{self, OpenOptions};
use std::io::Write;

use harness::{BROKEN, Bed, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::hooks_under_fire::wrote;
use crate::tasks::worker;
use crate::{three, with_script};

/// As [`crate::tasks::TASK`], but a daemon holds the lock. It ends with the bed.
pub(crate) const DAEMON: &str = "exec 9>@.lock >/dev/null 2>&1; flock -n 9 || echo twice >>@.log; \
    env -i setsid --fork /bin/sh -c \"echo $BOSS_NODE >>@.log; while [ -e @.lock ]; do sleep 0.05; done\"; \
    exec sleep 600 9>&-";

/// Each `promote` and `follow` starts a daemon that ends with the bed. The demote stops none, and records
/// whether that of the promote still runs.
const STARTS: &str = "#!/bin/sh\nd=${0%/*}/..\ncase $1 in\n\
    promote | follow) env -i setsid /bin/sh -c \"echo \\$\\$ >>$d/$1; while [ -e $d/$1 ]; do sleep 0.05; done\" \
    >/dev/null 2>&1 &\n;;\n\
    demote) grep -qs ') [^Z]' /proc/$(tail -n 1 $d/promote)/stat && echo runs >$d/seen; exit 0;;\nesac\n";

/// Kills the executor and the worker of a node, so that neither reacts to the other's end.
pub(crate) fn kill_executor_and_worker(bed: &Bed, index: usize) {
    let (executor, worker) = (bed.node(index).executor().expect("it runs"), worker(bed, index));
    kill(executor, Signal::SIGSTOP).expect("ours");
    for pid in [worker, executor] {
        kill(pid, Signal::SIGKILL).expect("ours");
    }
}

pub(crate) fn lives(pid: Pid) -> bool {
    fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

#[test]
fn the_daemon_of_a_promote_ends_after_the_demote_hooks_of_a_clean_up_and_a_replica_lives_on() {
    let mut bed = Bed::start(&with_script(three(), "50-daemon", STARTS));
    let daemon = |bed: &Bed, index, event: &str| {
        let pid = until("a daemon", || wrote(bed, index, event).last()?.parse().ok());
        Pid::from_raw(pid)
    };
    let index = (bed.boss().index + 1) % 3;
    let replica = daemon(&bed, index, "follow");
    let before = bed.make_boss(index);
    let primary = daemon(&bed, index, "promote");
    kill(bed.node(index).executor().expect("it runs"), Signal::SIGKILL).expect("ours");
    let after = bed.boss_after(&before);
    assert!(!lives(primary), "{BROKEN}: it runs beside the next boss");
    assert_eq!(wrote(&bed, index, "seen"), ["runs"], "the demote hook could not stop it in order");
    assert!(lives(replica));
    bed.logged(index, "which a promote hook had left running");
    bed.judge(Some(&after));
}

#[test]
fn the_daemon_of_a_task_ends_with_the_worker_and_with_both_processes() {
    let mut bed = Bed::prepare(&three());
    let files = bed.dir().join("task");
    let task = DAEMON.replace('@', files.to_str().expect("plain"));
    for index in 0..3 {
        let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
        let run = format!("run = [\"/bin/sh\", \"-c\", '''{task}''']");
        writeln!(file.expect("there"), "[[task]]\nname = \"sync\"\nevery = \"100ms\"\n{run}")
            .expect("writable");
    }
    bed.start_all().expect("started");
    let runs = |count: usize| {
        let log = until(&format!("{count} runs"), || {
            let log = fs::read_to_string(files.with_extension("log")).ok()?;
            (log.lines().count() >= count).then_some(log)
        });
        assert!(!log.contains("twice"), "{BROKEN}: {log}");
        log.lines().count()
    };
    let (boss, count) = (bed.boss(), runs(1));
    kill(worker(&bed, boss.index), Signal::SIGKILL).expect("ours");
    let (count, boss) = (runs(count + 1), bed.boss());
    kill_executor_and_worker(&bed, boss.index);
    bed.boss_after(&boss);
    runs(count + 1);
}

#[test]
fn the_daemon_of_a_task_that_a_reload_has_added_ends_with_both_processes() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let dir = bed.node(boss.index).dir.clone();
    let job = "echo \\$\\$ >@; while [ -e @ ]; do sleep 0.05; done";
    let job = job.replace('@', dir.join("daemon").to_str().expect("plain"));
    let run = format!("run = [\"/bin/sh\", \"-c\", '''exec env -i /bin/sh -c \"{job}\" ''']");
    let file = OpenOptions::new().append(true).open(dir.join("node.toml"));
    writeln!(file.expect("there"), "[[task]]\nname = \"sync\"\nevery = \"100ms\"\n{run}")
        .expect("writable");
    bed.client(boss.index).reload(true).expect("an answer");
    let daemon = until("the daemon", || wrote(&bed, boss.index, "daemon").last()?.parse().ok());
    kill_executor_and_worker(&bed, boss.index);
    bed.boss_after(&boss);
    assert!(!lives(Pid::from_raw(daemon)), "{BROKEN}: it runs beside the next boss");
}
