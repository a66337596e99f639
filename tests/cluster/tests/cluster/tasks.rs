//! A task of the boss on real nodes: it never runs on two of them at once, however the boss or the
//! process that runs the task ends.

mod restless;

use std::fs::{self, OpenOptions};
use std::io::Write;

use control::interface::Switchover;
use harness::{BROKEN, Bed, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::hooks_under_fire::wrote;
use crate::steps::{has_let_go, whole};
use crate::three;

/// Holds a lock as long as one of its processes lives. All nodes have the same files.
pub(crate) const TASK: &str = "exec 9>@.lock; flock -n 9 || echo twice >>@.log; echo $BOSS_NODE >>@.log; \
                    trap '' TERM; while :; do sleep 0.05; done";

pub(crate) fn worker(bed: &Bed, index: usize) -> Pid {
    let is_worker = |pid: &Pid| {
        let words = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        words.split('\0').nth(1) == Some("--worker")
    };
    until("the process for tasks", || bed.node(index).processes().into_iter().find(is_worker))
}

#[test]
fn a_task_has_ended_on_one_node_before_it_runs_on_another() {
    let mut bed = Bed::prepare(&three());
    let files = bed.dir().join("task");
    let task = TASK.replace('@', files.to_str().expect("plain"));
    for index in 0..3 {
        let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
        let lines = format!(
            "[[task]]\nname = \"sync\"\nevery = \"100ms\"\nrun = [\"/bin/sh\", \"-c\", '''{task}''']\n"
        );
        file.expect("there").write_all(lines.as_bytes()).expect("writable");
    }
    bed.start_all().expect("started");
    let log = files.with_extension("log");
    let lines = || fs::read_to_string(&log).unwrap_or_default();
    // Returns the number of runs once there is a new one on this node.
    let runs_on = |name: &str, before: usize| {
        until(&format!("a run on {name} after {before} others"), || {
            let lines = lines();
            let count = lines.lines().count();
            (count > before && lines.lines().next_back() == Some(name)).then_some(count)
        })
    };

    let first = whole(&mut bed);
    let count = runs_on(&first.name, 0);
    let to = bed.node((first.index + 1) % 3).name.clone();
    bed.client(first.index).switchover(&Switchover { to }).expect("it can take over");
    let second = bed.boss_after(&first);
    let count = runs_on(&second.name, count);

    kill(worker(&bed, second.index), Signal::SIGKILL).expect("ours");
    let count = runs_on(&second.name, count);
    bed.agree_on(&second);

    let executor = bed.node(second.index).executor().expect("it runs");
    kill(executor, Signal::SIGKILL).expect("ours");
    let third = bed.boss_after(&second);
    runs_on(&third.name, count);
    assert!(!lines().contains("twice"), "{BROKEN}: {}", lines());
    bed.judge(Some(&third));
}

/// su(1) gives its command another environment and session. Servers such as Redis overwrite their
/// environment.
#[test]
fn tasks_without_their_environment_end_with_a_worker_that_is_killed() {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    let pids = bed.dir().join("pids");
    let job = format!("/bin/sh -c 'echo $$ >>{}; exec sleep 600'", pids.display());
    let tasks =
        [("su", format!("env -i setsid {job} & wait")), ("redis", format!("exec env -i {job}"))];
    let file = OpenOptions::new().append(true).open(bed.node(0).dir.join("node.toml"));
    let mut file = file.expect("there");
    for (name, script) in tasks {
        let run = format!("run = [\"/bin/sh\", \"-c\", \"{script}\"]");
        writeln!(file, "[[task]]\nname = \"{name}\"\nevery = \"100ms\"\n{run}").expect("writable");
    }
    bed.start_all().expect("started");
    let started = |count: usize| {
        until(&format!("{count} runs"), || {
            let text = fs::read_to_string(&pids).ok()?;
            let pids: Vec<_> = text.lines().map(str::to_owned).collect();
            (pids.len() >= count).then_some(pids)
        })
    };
    let first = started(2);
    kill(worker(&bed, 0), Signal::SIGKILL).expect("ours");
    started(4);
    // A zombie has no command line.
    let runs =
        |pid: &&String| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|it| !it.is_empty());
    assert_eq!(first.iter().filter(runs).count(), 0, "{BROKEN}: they run twice");
}

#[test]
fn a_server_that_has_lost_its_lease_tells_no_task_that_it_is_the_boss() {
    let mut bed = Bed::prepare(&three());
    for index in 0..3 {
        let (dir, told) = (&bed.node(index).dir, "$BOSS_STATE [$BOSS_CURRENT]");
        let file = OpenOptions::new().append(true).open(dir.join("node.toml"));
        let lines = format!(
            "[[task]]\nname = \"look\"\nwhen = \"always\"\nevery = \"100ms\"\n\
             run = [\"/bin/sh\", \"-c\", 'echo \"{told}\" >>{}/told']\n",
            dir.display()
        );
        file.expect("there").write_all(lines.as_bytes()).expect("writable");
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let is_told = |bed: &Bed, wanted: &str| {
        until(wanted, || wrote(bed, boss.index, "told").pop().filter(|last| last == wanted));
    };
    is_told(&bed, &format!("MASTER [{}]", boss.name));
    bed.set_isolated(boss.index, true);
    has_let_go(&mut bed, boss.index);
    is_told(&bed, "BACKUP []");
}
