//! The copy of a hook demotes beside a link whose file is gone.

use super::*;
use crate::hooks::kept::new_files::NewFiles;

/// Promotes a hook that does nothing while its lock is taken. The lock is linked, and then freed.
async fn promoted_with_a_stale_link() -> (Queue, Sender<()>) {
    let bench = Bench::new();
    let locks = BY_PID_FILE.replace("[ -e $d/job.pid ]", "(set -C; : >$d/lock) && rm $d/lock");
    bench.hook("10-a", &locks);
    for file in ["log", "go"] {
        bench.touch(file);
    }
    let mut queue = Queue::new(bench);
    queue.permit(3);
    assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
    let busy = busy().await;
    comes_and_goes(&queue, "lock");
    (queue, busy)
}

/// Leaves the link of a file that has gone since the last look for new ones.
fn comes_and_goes(queue: &Queue, file: &str) {
    queue.bench.touch(file);
    let log = queue.transitions.started.as_ref().expect("a promote").borrow();
    NewFiles::around(log.started()).expect("a copy").link();
    std::fs::remove_file(queue.bench.path(file)).expect("ours");
}

#[test]
fn a_hook_is_called_again_if_a_stale_link_has_kept_its_copy_from_a_lock() {
    with_one_thread(async {
        let (mut queue, busy) = promoted_with_a_stale_link().await;
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["idle", "stopped"]);
    });
}

#[test]
fn no_stale_link_keeps_the_copy_of_a_changed_hook_from_its_lock() {
    with_one_thread(async {
        let (mut queue, busy) = promoted_with_a_stale_link().await;
        drop(busy);
        queue.bench.hook("10-a", "echo changed >>@/log");
        std::fs::write(queue.bench.path("go"), "go").expect("ours");
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(queue.bench.lines("log").pop().as_deref(), Some("stopped"));
    });
}

#[test]
fn a_job_that_has_removed_its_pid_file_needs_no_permission_for_a_second_call() {
    with_one_thread(async {
        let (mut queue, busy) = promoted_and_busy(Bench::new()).await;
        comes_and_goes(&queue, "worker.pid");
        open_to_all(&queue.bench);
        assert_eq!(demoted_with_late_check(&mut queue, busy).await, ["stopped"]);
    });
}

#[test]
fn the_copy_of_a_changed_hook_can_write_through_a_stale_link_of_the_promote() {
    with_one_thread(async {
        let bench = Bench::new();
        bench.hook("10-a", "if [ $1 = promote ]; then rm @/stop; else : >${0%/*}/../stop; fi");
        bench.hook("20-b", "true");
        bench.touch("stop");
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        for name in ["10-a", "20-b"] {
            queue.bench.hook(name, "exit 0");
        }
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert!(queue.bench.path("stop").exists());
    });
}
