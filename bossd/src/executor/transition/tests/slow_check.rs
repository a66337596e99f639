//! A demote whose check of the hook's file comes late, as on a busy host, or fails. It runs the copy of
//! the hook.

mod stale_links;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::sync::mpsc::{Sender, channel};

use super::*;
use crate::executor::record::Record;
use crate::hooks::kept::Kept;
use crate::testing::{alone, logged};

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
    assert!(succeeds_with_late_check(queue, busy).await);
    queue.bench.lines("log")
}

async fn succeeds_with_late_check(queue: &mut Queue, busy: Sender<()>) -> bool {
    queue.demote(3, LONG, true);
    eventually(|| !queue.bench.lines("log").is_empty()).await;
    drop(busy);
    tokio::task::spawn_blocking(|| ()).await.expect("it runs after the check");
    std::fs::write(queue.bench.path("go"), "go").expect("ours");
    let Some(Outcome::Demoted { success }) = queue.next().await else { panic!("no demote") };
    success
}

fn kept(queue: &Queue) -> Kept {
    let log = queue.transitions.started.as_ref().expect("a promote").borrow();
    log.started().iter().find_map(|hook| hook.kept.clone()).expect("a copy")
}

/// Lets everyone change the hook and its copy, so that a check refuses both.
fn open_to_all(bench: &Bench) {
    std::fs::set_permissions(bench.path(""), Permissions::from_mode(0o777)).expect("ours");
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

#[test]
fn the_late_check_of_a_changed_hook_does_not_hide_what_its_copy_has_missed() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("later");
        let (mut queue, busy) = promoted_and_busy(bench).await;
        queue.bench.touch("job.pid");
        queue.bench.hook("10-a", "echo changed >>@/log");
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["idle", "stopped"]);
    });
}

#[test]
fn a_demote_fails_if_its_copy_has_missed_a_file_and_no_second_call_is_permitted() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("later");
        let (mut queue, busy) = promoted_and_busy(bench).await;
        queue.bench.touch("job.pid");
        open_to_all(&queue.bench);
        assert!(!succeeds_with_late_check(&mut queue, busy).await);
        assert_eq!(queue.bench.lines("log"), ["idle"]);
    });
}

#[test]
fn a_copy_that_has_missed_a_file_does_not_count_while_the_disk_does_not_answer() {
    alone(|| {
        let log = logged(demote_in_doubt);
        let told = "hooks.d or the target of a link there could not be read in time";
        assert_eq!(log.matches(told).count(), 1, "{log}");
    });
}

fn demote_in_doubt() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("later");
        let (mut queue, first) = promoted_and_busy(bench).await;
        queue.bench.touch("job.pid");
        let closed = queue.bench.path("").metadata().expect("ours").permissions();
        open_to_all(&queue.bench);
        assert!(!succeeds_with_late_check(&mut queue, first).await);
        std::fs::set_permissions(queue.bench.path(""), closed).expect("ours");

        kept(&queue).check_hangs(true);
        queue.demote(3, LONG, true);
        // The fourth line shows that two more successes have not counted.
        eventually(|| queue.bench.lines("log").len() >= 4).await;
        kept(&queue).check_hangs(false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert!(!kept(&queue).is_in_doubt());
    });
}

/// Other hooks and a later process use the same links, but know of no comparison.
#[test]
fn a_comparison_links_the_file_that_the_copy_has_missed() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("later");
        let (mut queue, busy) = promoted_and_busy(bench).await;
        queue.bench.touch("job.pid");
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["idle", "stopped"]);
        kept(&queue).check_hangs(true);
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log"), ["idle", "stopped", "stopped"]);
    });
}

/// The last attempts in a fence window have so little time that their checks are often late.
#[test]
fn a_copy_does_not_hide_the_failure_of_its_hook_by_missing_a_newer_file() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.hook("10-a", "[ ! -e ${0%/*}/../job.pid ]");
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        drop(busy().await);
        queue.bench.touch("job.pid");
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));

        kept(&queue).check_hangs(true);
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
        // Once the job has ended, the demote needs no check.
        std::fs::remove_file(queue.bench.path("job.pid")).expect("ours");
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
    });
}

#[test]
fn a_new_link_calls_the_copy_again_even_if_the_disk_does_not_answer() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.touch("later");
        let (mut queue, busy) = promoted_and_busy(bench).await;
        queue.bench.touch("job.pid");
        kept(&queue).check_hangs(true);
        drop(busy);
        queue.demote(3, LONG, true);
        queue.logged("idle").await;
        kept(&queue).show_neighbours(&queue.bench.path("hooks.d/10-a"));
        std::fs::write(queue.bench.path("go"), "go").expect("ours");
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log"), ["idle", "stopped"]);
    });
}

#[test]
fn a_copy_that_has_missed_nothing_needs_no_permission_for_a_second_call() {
    with_one_thread(async {
        let (mut queue, busy) = promoted_and_busy(Bench::new()).await;
        open_to_all(&queue.bench);
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["stopped"]);
    });
}

/// A part of the warning for a success without a comparison.
const NOT_COMPARED: &str = "check that its job has ended";

#[test]
fn the_success_of_a_copy_counts_with_a_warning_if_the_check_never_ends() {
    alone(|| {
        let log = logged(|| {
            with_one_thread(async {
                let (mut queue, _busy) = promoted_and_busy(Bench::new()).await;
                std::fs::write(queue.bench.path("go"), "go").expect("ours");
                queue.demote(3, LONG, true);
                assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
                assert_eq!(queue.bench.lines("log"), ["stopped"]);
            });
        });
        assert!(log.contains(NOT_COMPARED), "{log}");
    });
}

/// Promotes a hook whose pid file comes later, in its own directory. Then each access to that directory
/// fails, as on a broken disk: it is a link to itself.
async fn promoted_and_unreadable() -> Queue {
    let bench = Bench::new();
    bench.hook("10-a", &BY_PID_FILE.replace("/..", ""));
    for file in ["log", "go", "later"] {
        bench.touch(file);
    }
    let mut queue = Queue::new(bench);
    queue.permit(3);
    assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
    tokio::task::spawn_blocking(|| ()).await.expect("it runs after the links are renewed");
    queue.bench.touch("hooks.d/job.pid");
    std::fs::rename(queue.bench.path("hooks.d"), queue.bench.path("away")).expect("ours");
    std::os::unix::fs::symlink("hooks.d", queue.bench.path("hooks.d")).expect("ours");
    queue
}

#[test]
fn a_copy_that_has_missed_a_file_during_an_error_of_the_disk_is_called_again() {
    with_one_thread(async {
        let mut queue = promoted_and_unreadable().await;
        queue.demote(3, LONG, true);
        queue.logged("idle").await;
        tokio::task::spawn_blocking(|| ()).await.expect("it runs after the check");
        std::fs::remove_file(queue.bench.path("hooks.d")).expect("ours");
        std::fs::rename(queue.bench.path("away"), queue.bench.path("hooks.d")).expect("ours");
        std::fs::write(queue.bench.path("go"), "go").expect("ours");
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log"), ["idle", "stopped"]);
    });
}

#[test]
fn a_demote_succeeds_if_only_the_file_of_its_hook_stays_unreadable() {
    with_one_thread(async {
        let mut queue = promoted_and_unreadable().await;
        std::fs::remove_file(queue.bench.path("hooks.d")).expect("ours");
        std::fs::rename(queue.bench.path("away"), queue.bench.path("hooks.d")).expect("ours");
        std::fs::remove_file(queue.bench.path("hooks.d/10-a")).expect("ours");
        std::os::unix::fs::symlink("10-a", queue.bench.path("hooks.d/10-a")).expect("ours");
        std::fs::write(queue.bench.path("go"), "go").expect("ours");
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        let log = queue.bench.lines("log");
        assert!(log.contains(&"stopped".to_owned()) && log.len() <= 2, "{log:?}");
    });
}

#[test]
fn the_success_of_a_copy_counts_with_a_warning_if_the_disk_keeps_failing() {
    alone(|| {
        let log = logged(|| {
            with_one_thread(async {
                let mut queue = promoted_and_unreadable().await;
                std::fs::write(queue.bench.path("go"), "go").expect("ours");
                queue.demote(3, LONG, true);
                assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
            });
        });
        assert!(log.contains(NOT_COMPARED) && log.contains("hooks.d: Too many levels"), "{log}");
    });
}

/// Promotes a hook that is a link into the directory `disk`, changes that, and returns the log of the
/// demote.
fn demoted_behind_a_link(change: impl FnOnce(&Queue)) -> String {
    logged(|| {
        with_one_thread(async {
            let bench = Bench::new();
            bench.hook("10-a", "true");
            std::fs::create_dir(bench.path("disk")).expect("ours");
            std::fs::set_permissions(bench.path("disk"), Permissions::from_mode(0o755))
                .expect("ours");
            std::fs::rename(bench.path("hooks.d/10-a"), bench.path("disk/a")).expect("ours");
            std::os::unix::fs::symlink("../disk/a", bench.path("hooks.d/10-a")).expect("ours");
            let mut queue = Queue::new(bench);
            queue.permit(3);
            assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
            tokio::task::spawn_blocking(|| ()).await.expect("it runs after the links are renewed");
            change(&queue);
            queue.demote(3, LONG, true);
            assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        });
    })
}

#[test]
fn the_warning_also_comes_if_the_hook_is_a_link_to_a_disk_that_fails() {
    alone(|| {
        let log = demoted_behind_a_link(|queue| {
            std::fs::remove_dir_all(queue.bench.path("disk")).expect("ours");
            std::os::unix::fs::symlink("disk", queue.bench.path("disk")).expect("ours");
            // An earlier difference does not fail the demote for as long as that disk is lost.
            kept(queue).doubt();
        });
        assert!(
            log.contains(NOT_COMPARED) && log.contains("10-a could not be read (Too many"),
            "{log}"
        );
    });
}

#[test]
fn a_link_whose_target_was_removed_is_no_error_of_the_disk() {
    alone(|| {
        let log = demoted_behind_a_link(|queue| {
            std::fs::remove_dir_all(queue.bench.path("disk")).expect("ours");
        });
        assert!(!log.contains(NOT_COMPARED), "{log}");
    });
}

/// The next start would take them for the traces of a crash.
#[test]
fn a_promote_that_was_given_up_leaves_no_records_when_its_disk_answers() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.hook("10-a", NOTE);
        let mut queue = Queue::new(bench);
        let stalled = busy().await;
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: false, .. })));
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.transitions.forgetting().carry_out();
        drop(stalled);
        drop(busy().await);
        assert_eq!(Record::of_hooks(&queue.bench.path("run")).known(), None);
        assert_eq!(queue.bench.lines("log"), [""; 0]);
    });
}
