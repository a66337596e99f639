//! `bossctl task` while a cluster runs: a task is listed, run, changed and paused. Only a saved change
//! outlasts a restart.

use std::fs;

use control::task::{Task, TaskState};
use harness::{Bed, until};
use nix::sys::signal::{Signal, kill};

use crate::hooks_under_fire::ctl;
use crate::keepalived::write_script;
use crate::reloading::{edit, node_toml, reload};
use crate::steps::restart;
use crate::tasks::worker;

/// Counts its runs, and fails while the file `full` is there.
const SYNC: &str = "#!/bin/sh\nd=${0%/*}\necho run >>\"$d/runs\"\n\
    if [ -e \"$d/full\" ]; then echo the disk is full; exit 3; fi\n";

fn runs(bed: &Bed) -> usize {
    let text = fs::read_to_string(bed.node(0).dir.join("runs")).unwrap_or_default();
    text.lines().count()
}

/// Waits until the only task is like this, and returns it.
fn task(bed: &Bed, what: &str, is_so: impl Fn(&Task) -> bool) -> Task {
    until(&format!("a task that {what}"), || {
        let document = bed.client(0).tasks().ok()?;
        let tasks: Vec<Task> = serde_json::from_value(document).expect("a list of tasks");
        tasks.into_iter().find(|task| is_so(task))
    })
}

/// Runs `bossctl task` with these arguments, which must succeed.
fn done(bed: &Bed, arguments: &[&str]) -> String {
    let (status, said) = ctl(bed, 0, &[&["task"][..], arguments].concat());
    assert_eq!(status, Some(0), "{arguments:?}: {said}");
    said
}

fn start() -> Bed {
    let mut plan = harness::plan(&["alpha"]);
    plan.election = "[[task]]\nname = \"sync\"\nrun = [\"./sync\"]\nevery = \"1h\"\n".to_owned();
    let mut bed = Bed::prepare(&plan);
    write_script(&bed.node(0).dir.join("sync"), SYNC);
    bed.start_all().expect("started");
    bed.boss();
    task(&bed, "has run once", |task| task.state == TaskState::Waiting && task.took_ms.is_some());
    bed
}

/// Returns the task as the next worker has it, once that may run it.
fn after_a_new_worker(bed: &Bed) -> Task {
    kill(worker(bed, 0), Signal::SIGKILL).expect("ours");
    // Only the list of the first one has the earlier run.
    let is_new = |task: &Task| task.took_ms.is_none() && task.state != TaskState::Off;
    task(bed, "has a new worker", |task| is_new(task) || runs(bed) > 1)
}

#[test]
fn a_pause_outlasts_the_worker() {
    let bed = start();
    done(&bed, &["pause", "sync"]);
    let paused = after_a_new_worker(&bed);
    assert_eq!((paused.state, paused.saved, runs(&bed)), (TaskState::Paused, false, 1));
}

#[test]
fn a_new_worker_finds_the_saved_changes_although_the_file_names_another_state_directory() {
    let bed = start();
    done(&bed, &["pause", "sync", "--save"]);
    edit(&node_toml(&bed, 0), "/state\"", "/other\"");
    assert!(reload(&bed, 0).taken);
    let paused = after_a_new_worker(&bed);
    assert_eq!((paused.state, paused.saved), (TaskState::Paused, true));
}

#[test]
fn a_saved_change_does_not_save_an_earlier_one() {
    let mut bed = start();
    done(&bed, &["pause", "sync"]);
    done(&bed, &["set", "sync", "--every", "2h", "--save"]);
    restart(&mut bed, 0);
    bed.boss();
    let saved = task(&bed, "is restored", |task| task.saved);
    assert_eq!(saved.every_ms, Some(7_200_000));
    assert_ne!(saved.state, TaskState::Paused);
}

#[test]
fn a_task_is_changed_while_it_runs_and_only_a_saved_change_outlasts_a_restart() {
    let mut bed = start();
    assert_eq!(runs(&bed), 1);
    assert!(done(&bed, &["list"]).contains("sync"));

    fs::write(bed.node(0).dir.join("full"), "").expect("our own directory");
    done(&bed, &["run", "sync"]);
    let failed = task(&bed, "has failed", |task| task.failures == 1);
    assert_eq!(failed.output, ["the disk is full"]);
    assert_eq!(runs(&bed), 2);
    assert!(done(&bed, &["list"]).contains("the disk is full"));
    fs::remove_file(bed.node(0).dir.join("full")).expect("it was written");

    done(&bed, &["set", "sync", "--every", "100ms", "--save"]);
    until("more runs", || (runs(&bed) > 5).then_some(()));
    done(&bed, &["pause", "sync"]);
    task(&bed, "is paused", |task| task.state == TaskState::Paused);
    let before = runs(&bed);
    restart(&mut bed, 0);
    bed.boss();
    let saved = task(&bed, "runs again", |task| task.took_ms.is_some());
    assert_eq!((saved.every_ms, saved.saved), (Some(100), true), "{saved:?}");
    until("more runs", || (runs(&bed) > before + 2).then_some(()));
    let (status, said) = ctl(&bed, 0, &["task", "run", "sinc"]);
    assert!(status == Some(1) && said.contains("sync"), "{status:?}: {said}");
}
