//! Tests of programs that end, hang, print too much or cannot start.

use std::sync::atomic::{AtomicU32, Ordering};

use super::*;
use crate::executor::bench::eventually;
use crate::executor::runner::tree::Watched;

/// Each program has its own mark.
static NUMBER: AtomicU32 = AtomicU32::new(0);

fn shell(script: &str) -> WorkerProgram {
    WorkerProgram {
        argv: ["/bin/sh", "-c", script].map(str::to_owned).to_vec(),
        user: None,
        environment: vec![("NAME".to_owned(), "alpha".to_owned())],
        mark: ("BOSS_CHECK", format!("test-{}", NUMBER.fetch_add(1, Ordering::Relaxed))),
        most_output: 4096,
    }
}

async fn ended(script: &str, cut: impl Future<Output = Interruption>) -> Run {
    run(&shell(script), &Spared::default(), cut).await
}

#[tokio::test]
async fn a_program_succeeds_with_status_0_and_its_last_lines_are_kept() {
    let never = std::future::pending;
    let run = ended("echo $NAME $HOME; echo; echo b >&2; exit 0", never()).await;
    assert_eq!(run.outcome, Ok(()));
    assert!(run.said.contains(&"alpha".to_owned()) && run.said.len() == 2, "{run:?}");
    let run = ended("exit 3", never()).await;
    assert!(run.outcome.expect_err("it failed").contains("exit status: 3"));
}

#[tokio::test]
async fn a_program_that_hangs_floods_or_does_not_exist_is_named() {
    let limit = Span::from_millis(50);
    let soon = async {
        let _ = clock::pause(limit).await;
        Interruption::Timeout(limit)
    };
    let run = ended("exec sleep 600", soon).await;
    // On a busy host, the start alone may take as long.
    assert!(run.outcome.expect_err("it hangs").ends_with(" within 50 ms"));
    let run = ended("yes", std::future::pending()).await;
    assert_eq!(run.outcome, Err("wrote more than 4 KiB".to_owned()));
    let missing = WorkerProgram { argv: vec!["/nothing/here".to_owned()], ..shell("") };
    let run = super::run(&missing, &Spared::default(), std::future::pending()).await;
    assert!(run.outcome.expect_err("missing").starts_with("cannot start: "));
    let user = Some(Account::of("nobody-has-this-name"));
    let stranger = WorkerProgram { user, ..shell("exit 0") };
    let run = super::run(&stranger, &Spared::default(), std::future::pending()).await;
    let why = "cannot start: there is no user nobody-has-this-name";
    assert_eq!(run.outcome, Err(why.to_owned()));
}

/// `su -` starts its command so.
#[tokio::test]
async fn a_program_that_is_cut_off_ends_with_a_child_that_has_its_own_session_and_environment() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("pid");
    let script = format!("env -i setsid sh -c 'echo $$ >{}; exec sleep 60' & wait", file.display());
    let pid = || std::fs::read_to_string(&file).ok()?.trim().parse().ok();
    let mut child = None;
    let cut = async {
        eventually(|| pid().is_some()).await;
        child = pid().and_then(Watched::of);
        Interruption::Stop
    };
    assert!(ended(&script, cut).await.outcome.is_err());
    let child = child.expect("it has run");
    eventually(|| !child.lives()).await;
}

/// On a busy host, a program can run before this thread hears that it has started.
#[tokio::test]
async fn a_program_that_is_cut_off_during_its_start_ends_with_its_children() {
    let directory = tempfile::tempdir().expect("a directory");
    // The first child stays below the program. The second is an orphan in its process group.
    for (name, child) in [("below", "env -i setsid CHILD &"), ("orphan", "(env -i CHILD &) ;")] {
        let (file, ready) = (directory.path().join(name), directory.path().join("ready"));
        let sleeps = format!("sh -c 'echo $$ >{}; exec sleep 60'", file.display());
        let _ = std::fs::remove_file(&ready);
        let script =
            format!("{} : >{}; sleep 60", child.replace("CHILD", &sleeps), ready.display());
        let pid = || std::fs::read_to_string(&file).ok()?.trim().parse().ok();
        let mut child = None;
        let cut = async {
            // Nothing else runs on this thread meanwhile.
            let give_up = clock::now().plus(Span::from_secs(30));
            while pid().is_none() || !ready.exists() {
                assert!(!give_up.over_when_either(clock::now()), "{script}");
                std::thread::yield_now();
            }
            child = pid().and_then(Watched::of);
            Interruption::Stop
        };
        assert!(ended(&script, cut).await.outcome.is_err());
        let child = child.expect("it has run");
        eventually(|| !child.lives()).await;
    }
}

#[tokio::test]
async fn a_run_ends_with_its_main_process_although_a_child_floods() {
    // Head ends only after the flood has filled the pipe several times.
    let script = "yes & head -c 300000 /dev/zero";
    let task = WorkerProgram { most_output: usize::MAX, ..shell(script) };
    let spared = Spared::default();
    let run = run(&task, &spared, std::future::pending());
    let run = tokio::time::timeout(std::time::Duration::from_secs(30), run).await;
    assert_eq!(run.expect("it has ended").outcome, Ok(()));
}

#[tokio::test]
async fn the_error_after_a_long_page_is_kept() {
    let page =
        WorkerProgram { most_output: 1024 * 1024, ..shell("seq 100000; echo timeout; exit 28") };
    let run = run(&page, &Spared::default(), std::future::pending()).await;
    assert_eq!(run.said, ["99999", "100000", "timeout"]);
}

#[tokio::test]
async fn a_program_is_not_started_again_while_its_disk_does_not_answer() {
    let (program, spared) = (shell("exit 0"), Spared::default());
    let hangs = Arc::new(());
    let key = (program.mark.0, program.mark.1.clone());
    STARTS.with_borrow_mut(|starts| starts.insert(key, Arc::downgrade(&hangs)));
    let run = super::run(&program, &spared, std::future::pending()).await;
    assert_eq!(run.outcome, Err("cannot start: its disk does not answer".to_owned()));
    // A command that ends must wait for that start, or it leaves the process behind.
    let mut waits = pin!(until_none_starts());
    assert!(std::future::poll_fn(|cx| Poll::Ready(waits.as_mut().poll(cx))).await.is_pending());
    drop(hangs);
    waits.await;
    assert_eq!(super::run(&program, &spared, std::future::pending()).await.outcome, Ok(()));
}

#[tokio::test]
async fn a_program_that_has_ended_while_the_worker_stood_still_is_not_reported_as_late() {
    let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().expect("cat");
    let (input, pid) = (child.stdin.take(), child.id().expect("it runs").cast_signed());
    let cut = pin!(async {
        tokio::task::yield_now().await;
        drop(input);
        // Nothing else runs on this thread meanwhile.
        while Watched::of(pid).is_some() {
            std::thread::yield_now();
        }
        Interruption::Timeout(Span::from_secs(1))
    });
    let is_cut_off = Notify::new();
    assert_eq!(attend(&mut child, cut, &RefCell::default(), 4096, None, &is_cut_off).await, Ok(()));
    assert!(!pin!(is_cut_off.notified()).enable(), "a check would fail");
}

#[tokio::test]
async fn only_a_process_in_the_group_of_a_check_is_known_to_be_no_task() {
    let child = Command::new("sleep").arg("60").process_group(0).kill_on_drop(true).spawn();
    let child = child.expect("sleep");
    let (group, check) = (child.id().expect("it runs"), shell(""));
    let task = WorkerProgram { mark: (OF_TASKS, "sync".to_owned()), ..shell("") };
    let pid = group.cast_signed();
    assert!(is_of_no_task(pid, &check, Some(group)));
    assert!(!is_of_no_task(pid, &check, Some(group + 1)) && !is_of_no_task(pid, &check, None));
    assert!(!is_of_no_task(pid, &task, Some(group)));
}
