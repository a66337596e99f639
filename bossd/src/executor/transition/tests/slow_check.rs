//! A demote whose check of the hook's file comes late, as on a busy host. It runs the copy of the hook.

use std::sync::mpsc::{Sender, channel};

use super::*;

/// Ends the job if the file next to the hook says that it runs. A demote lasts until it may go on.
const BY_PID_FILE: &str = "d=${0%/*}/..
    case $1 in
    promote)
        [ -e @/later ] || : >$d/job.pid
        while [ -e @/holds ]; do sleep 0.01; done ;;
    demote)
        if [ -e $d/job.pid ]; then echo stopped >>@/log; else echo idle >>@/log; fi
        [ ! -e @/removes ] || rm -f $d/job.pid
        until [ -s @/go ]; do sleep 0.01; done ;;
    esac";

/// Runs a test with a single thread for all work that may block.
fn with_one_thread(test: impl Future<Output = ()>) {
    let runtime =
        tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_all().build();
    tokio::task::LocalSet::new().block_on(&runtime.expect("a runtime"), test);
}

/// Promotes, and then occupies that thread until the result is dropped.
async fn promoted_and_busy(bench: Bench) -> (Queue, Sender<()>) {
    bench.hook("10-a", BY_PID_FILE);
    bench.touch("log");
    bench.touch("go");
    let mut queue = Queue::new(bench);
    queue.permit(3);
    assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
    (queue, busy().await)
}

/// Occupies that thread until the result is dropped.
async fn busy() -> Sender<()> {
    let ((busy, freed), (begins, has_begun)) = (channel::<()>(), tokio::sync::oneshot::channel());
    tokio::task::spawn_blocking(move || (begins.send(()), freed.recv()));
    has_begun.await.expect("it runs");
    busy
}

/// Demotes, and lets the check through while the copy runs. Returns what the hook has logged.
async fn demoted_with_late_check(queue: &mut Queue, busy: Sender<()>) -> Vec<String> {
    queue.demote(3, LONG, true);
    eventually(|| !queue.bench.lines("log").is_empty()).await;
    drop(busy);
    tokio::task::spawn_blocking(|| ()).await.expect("it runs after the check");
    std::fs::write(queue.bench.path("go"), "go").expect("ours");
    assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
    queue.bench.lines("log")
}

#[test]
fn the_copy_finds_a_file_that_the_promote_has_made_and_is_called_once() {
    with_one_thread(async {
        let (mut queue, busy) = promoted_and_busy(Bench::new()).await;
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["stopped"]);
    });
}

#[test]
fn a_copy_that_has_missed_a_newer_file_is_called_again_before_its_success_counts() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("later");
        let (mut queue, busy) = promoted_and_busy(bench).await;
        queue.bench.touch("job.pid");
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["idle", "stopped"]);
    });
}

#[test]
fn a_hook_is_called_again_if_its_copy_has_removed_only_the_link_to_a_file() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("removes");
        let (mut queue, busy) = promoted_and_busy(bench).await;
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["stopped", "stopped"]);
        assert!(!queue.bench.path("job.pid").exists());
    });
}

#[test]
fn links_that_come_after_the_copy_has_looked_do_not_hide_what_it_has_missed() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.hook("10-a", BY_PID_FILE);
        for file in ["log", "go", "holds"] {
            bench.touch(file);
        }
        let mut queue = Queue::new(bench);
        queue.permit(3);
        eventually(|| queue.bench.path("job.pid").exists()).await;
        let busy = busy().await;
        std::fs::remove_file(queue.bench.path("holds")).expect("ours");
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["idle", "stopped"]);
    });
}
