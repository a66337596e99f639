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
use crate::demote_again::{by_hand, stuck};
use crate::hooks_under_fire::wrote;
use crate::steps::{escalate_with, with_long_window};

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
    let Some((mut bed, disk)) = crashed_with_a_held_task("a_stand_in_does_not_overlook") else {
        return;
    };
    bed.start_node(0).expect("started");
    is_found(&bed, 1);
    kill(bed.node(0).executor().expect("it runs"), Signal::SIGKILL).expect("ours");
    is_found(&bed, 2);
    disk.set_content_stalled(false);
}

#[test]
fn a_start_does_not_overlook_a_held_task_that_its_file_no_longer_has() {
    let Some((mut bed, disk)) = crashed_with_a_held_task("a_start_does_not_overlook") else {
        return;
    };
    let file = bed.node(0).dir.join("node.toml");
    let text = fs::read_to_string(&file).expect("it is there");
    fs::write(&file, text.split_once("[[task]]").expect("it has one").0).expect("ours");
    bed.start_node(0).expect("started");
    // First by a clean-up with the earlier file.
    is_found(&bed, 2);
    disk.set_content_stalled(false);
}

#[test]
fn an_escalation_does_not_take_the_place_of_a_held_task() {
    let mut bed = Bed::prepare(&with_long_window(harness::plan(&["alpha"])));
    escalate_with(&bed, 0, &["/bin/true"], "1s");
    let test = "an_escalation_does_not_take_the_place_of_a_held_task";
    let Some((disk, task)) = start_with_a_held_task(&mut bed, test) else { return };
    kill(bed.node(0).elector().expect("it runs"), Signal::SIGKILL).expect("ours");
    let told = bed.logged(0, "in place of the demote hooks");
    assert!(told.contains("survived SIGKILL") && told.contains(&format!("[{task}]")), "{told}");
    stuck(&mut bed, 0, true);
    disk.set_content_stalled(false);
    stuck(&mut bed, 0, false);
}

#[test]
fn an_escalation_succeeds_if_it_frees_a_held_task_in_time() {
    let mut plan = harness::plan(&["alpha"]);
    "profile = \"lan\"\nfence-window = \"5s\"".clone_into(&mut plan.timing);
    let mut bed = Bed::prepare(&plan);
    escalate_with(&bed, 0, &["/bin/true"], "3s");
    let test = "an_escalation_succeeds_if_it_frees_a_held_task";
    let Some((disk, _)) = start_with_a_held_task(&mut bed, test) else { return };
    kill(bed.node(0).elector().expect("it runs"), Signal::SIGKILL).expect("ours");
    bed.logged(0, "escalation-command succeeded");
    disk.set_content_stalled(false);
    let told = bed.logged(0, "in place of the demote hooks");
    assert!(!told.contains("survived SIGKILL"), "{told}");
}

#[test]
fn an_operator_cannot_declare_the_end_of_a_held_task() {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    let test = "an_operator_cannot_declare_the_end_of_a_held_task";
    let Some((disk, task)) = start_with_a_held_task(&mut bed, test) else { return };
    kill(bed.node(0).elector().expect("it runs"), Signal::SIGKILL).expect("ours");
    stuck(&mut bed, 0, true);
    let (status, said) = by_hand(&bed, 0);
    assert_eq!(status, Some(75), "{said}");
    let told = bed.logged(0, "--by-hand is refused");
    assert!(told.contains(&format!("[{task}]")), "{told}");
    disk.set_content_stalled(false);
    stuck(&mut bed, 0, false);
}

/// Starts a boss with a task that has no environment and waits for the disk. Returns both.
fn start_with_a_held_task(bed: &mut Bed, test: &str) -> Option<(StallingDisk, Pid)> {
    let home = bed.node(0).dir.clone();
    let disk = StallingDisk::mount(&home.join("disk"), &[("data", "")]);
    let disk = disk.inspect_err(|why| println!("SKIPPED {test}: {why}")).ok()?;
    disk.set_content_stalled(true);
    let (data, pid) = (disk.path("data"), home.join("task"));
    let script = format!("echo $$ >{}; exec env -i /bin/cat {}", pid.display(), data.display());
    let run = format!("run = [\"/bin/sh\", \"-c\", \"{script}\"]");
    let file = OpenOptions::new().append(true).open(home.join("node.toml"));
    writeln!(file.expect("there"), "[[task]]\nname = \"copy\"\nevery = \"100ms\"\n{run}")
        .expect("writable");
    bed.start_all().expect("started");
    let task = until("the task", || wrote(bed, 0, "task").pop()?.parse().ok().map(Pid::from_raw));
    until("its request", || (disk.waiting() > 0).then_some(()));
    Some((disk, task))
}

/// Returns a boss of which only such a task is left.
fn crashed_with_a_held_task(test: &str) -> Option<(Bed, StallingDisk)> {
    let mut bed = Bed::prepare(&harness::plan(&["alpha"]));
    let (disk, task) = start_with_a_held_task(&mut bed, test)?;
    let mut of_bossd = bed.node(0).processes();
    of_bossd.remove(&task);
    // None of them may react to the end of another one.
    for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
        for pid in &of_bossd {
            kill(*pid, signal).expect("ours");
        }
    }
    bed.gone(0);
    Some((bed, disk))
}

/// Waits until this number of searches have found the task. No demote may succeed meanwhile.
fn is_found(bed: &Bed, times: usize) {
    let read = |file: &Path| fs::read_to_string(file).expect("it is there");
    until("a search that finds the task", || {
        let marker = read(&bed.node(0).dir.join("run/acting"));
        assert!(!marker.contains("idle"), "the task is still there: {marker}");
        let log = read(&bed.node(0).log());
        (log.matches("of the last run have survived SIGKILL").count() >= times).then_some(())
    });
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
