//! Processes that were killed, but that a hanging disk keeps from ending.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::Path;

use control::interface::Switchover;
use control::model::Phase;
use harness::{Bed, StallingDisk, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{successor, with_configuration_on_a_disk};
use crate::hooks_under_fire::wrote;

/// Its parent gets no notice, and everything that it had open stays open.
#[test]
fn a_killed_boss_that_a_hanging_disk_holds_is_cleaned_up_after() {
    is_held_after(Signal::SIGKILL, "a_killed_boss_that_a_hanging_disk_holds");
}

/// A panic ends with this signal. For a core dump, the kernel would wait for the thread first.
#[test]
fn a_crashed_boss_that_a_hanging_disk_holds_is_cleaned_up_after() {
    is_held_after(Signal::SIGABRT, "a_crashed_boss_that_a_hanging_disk_holds");
}

fn is_held_after(signal: Signal, test: &str) {
    let Some((mut bed, disk)) = with_configuration_on_a_disk(test) else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    let executor = held_executor(&bed, &disk);
    bed.set_isolated(0, true);
    kill(executor, signal).expect("ours");
    let after = successor(&mut bed, &boss);
    // The witnesses show that no two nodes ever acted at once.
    bed.judge(Some(&after));
    assert!(exists(executor), "the disk holds it");
    disk.set_stalled(false);
}

#[test]
fn a_held_executor_that_is_killed_before_it_promotes_holds_up_no_other_boss() {
    let test = "a_held_executor_that_is_killed_before_it_promotes";
    let Some((mut bed, disk)) = with_configuration_on_a_disk(test) else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(1);
    let executor = held_executor(&bed, &disk);
    kill(executor, Signal::SIGSTOP).expect("ours");
    let to = bed.node(0).name.clone();
    bed.client(1).switchover(&Switchover { to }).expect("it seems able to take over");
    bed.until("its permit", |seen| (seen[0].phase() == Some(Phase::Promoting)).then_some(()));
    kill(executor, Signal::SIGKILL).expect("ours");
    let after = successor(&mut bed, &boss);
    bed.judge(Some(&after));
    assert!(exists(executor), "the disk holds it");
    disk.set_stalled(false);
}

/// X2: the task goes on with its system call when the disk answers.
#[test]
fn a_stand_in_does_not_overlook_a_held_task_of_an_earlier_bossd() {
    const SURVIVED: &str = "hooks of the last run have survived SIGKILL";
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    let home = bed.node(0).dir.clone();
    let disk = match StallingDisk::mount(&home.join("disk"), &[("data", "")]) {
        Ok(disk) => disk,
        Err(why) => return println!("SKIPPED a_stand_in_does_not_overlook_a_held_task: {why}"),
    };
    let (data, pid) = (disk.path("data"), home.join("task"));
    let script = format!("echo $$ >{}; exec cat {}", pid.display(), data.display());
    let run = format!("run = [\"/bin/sh\", \"-c\", \"{script}\"]");
    let file = OpenOptions::new().append(true).open(home.join("node.toml"));
    writeln!(file.expect("there"), "[[task]]\nname = \"copy\"\nevery = \"100ms\"\n{run}")
        .expect("writable");
    disk.set_content_stalled(true);
    bed.start_all().expect("started");
    let task = until("the task", || wrote(&bed, 0, "task").pop()?.parse().ok().map(Pid::from_raw));
    until("its request", || (disk.waiting() > 0).then_some(()));
    let mut of_bossd = bed.node(0).processes();
    of_bossd.retain(|pid| *pid != task);
    // None of them may react to the end of another one.
    for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
        for pid in &of_bossd {
            kill(*pid, signal).expect("ours");
        }
    }
    bed.gone(0);
    bed.start_node(0).expect("started");
    bed.logged(0, SURVIVED);

    kill(bed.node(0).executor().expect("it runs"), Signal::SIGKILL).expect("ours");
    let read = |file: &Path| fs::read_to_string(file).expect("it is there");
    until("the search of the stand-in", || {
        let marker = read(&home.join("run/acting"));
        assert!(!marker.contains("idle"), "the task is still there: {marker}");
        (read(&bed.node(0).log()).matches(SURVIVED).count() > 1).then_some(())
    });
    disk.set_content_stalled(false);
}

/// Stalls the disk with the configuration of alpha. Returns its executor, with a thread that waits for it.
fn held_executor(bed: &Bed, disk: &StallingDisk) -> Pid {
    disk.set_stalled(true);
    let answer = bed.client(0).reload(true).expect("an answer");
    assert!(answer.to_string().contains("check the disk"), "{answer}");
    bed.node(0).executor().expect("it runs")
}

fn exists(process: Pid) -> bool {
    Path::new(&format!("/proc/{process}")).exists()
}
