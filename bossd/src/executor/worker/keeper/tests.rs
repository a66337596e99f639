//! Tests with shells in the place of workers.

use std::fs;
use std::path::Path;
use std::time::Duration;

use tokio::process::Command;

use super::*;
use crate::executor::bench::{Bench, eventually, run};
use crate::executor::runner::tree::become_subreaper;
use crate::testing::alone;

/// Keeps shells in the place of workers. Each first adds its process id to the file `workers`.
fn keep(bench: &Bench, script: &str) -> WorkerKeeper {
    let environment = bench.environment();
    let job = WorkerJob {
        is_exclusive: false,
        sources: environment.sources.clone(),
        host_name: environment.host_name.clone(),
        in_use: InUse::of(&environment.config),
    };
    let mut keeper = WorkerKeeper::new(None, Spared::default(), Survivors::default());
    let script = format!("echo $$ >>{}; {script}", bench.path("workers").display());
    let launch = move || {
        let (sender, started) = oneshot::channel();
        let mut command = Command::new("/bin/sh");
        command.args(["-c", &script]);
        assert!(sender.send(WorkerProcess::start(command, &Spared::default())).is_ok());
        started
    };
    keeper.start(Box::new(launch), Some(job), Span::from_millis(50));
    keeper
}

#[test]
fn a_worker_that_ends_is_replaced_and_one_without_a_job_is_not() {
    run(async {
        let bench = Bench::new();
        let mut keeper = keep(&bench, "exit 3");
        eventually(|| bench.lines("workers").len() >= 2).await;
        keeper.set_job(None);
        let ended = || {
            let all = bench.lines("workers");
            all.iter().all(|pid| !Path::new("/proc").join(pid).exists())
        };
        eventually(ended).await;
        assert!(!keeper.orders().send(ToWorker::EndTasksOfBoss { epoch: 1, urgent: true }));
    });
}

#[test]
fn a_demote_can_kill_a_worker_until_that_was_waited_for() {
    run(async {
        let bench = Bench::new();
        // It goes on when its channel is closed.
        let mut keeper = keep(&bench, "exec sleep 60");
        eventually(|| keeper.orders().pid().is_some()).await;
        keeper.set_job(None);
        let order = || ToWorker::EndTasksOfBoss { epoch: 1, urgent: true };
        eventually(|| !keeper.orders().send(order())).await;
        assert!(keeper.orders().pid().is_some(), "its tasks may still run");
        eventually(|| keeper.orders().pid().is_none()).await;
    });
}

/// Orphans affect the whole process, so this test has one of its own.
#[test]
fn a_busy_host_kills_what_a_worker_has_left() {
    alone(|| {
        become_subreaper().expect("Linux");
        let mut shell = std::process::Command::new("/bin/sh");
        shell.args(["-c", "sleep 60 >/dev/null 2>&1 & echo $!"]).env(MARK, "7");
        let shell = shell.output().expect("a shell");
        let pid = String::from_utf8_lossy(&shell.stdout).trim().to_owned();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().max_blocking_threads(1).build().expect("a runtime");
        tokio::task::LocalSet::new().block_on(&runtime, async {
            // The search gets its thread late.
            drop(tokio::task::spawn_blocking(|| std::thread::sleep(Duration::from_millis(400))));
            let survivors =
                [TasksOf::Boss, TasksOf::Role].map(|whose| (whose, Survivors::default()));
            end_programs(7, true, Spared::default(), survivors).await;
        });
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        assert!(stat.is_empty() || stat.contains(") Z "), "{stat}");
    });
}

#[test]
fn a_worker_that_says_nothing_is_reported_and_replaced() {
    run(async {
        let bench = Bench::new();
        let mut keeper = keep(&bench, "exec cat >/dev/null");
        assert!(matches!(keeper.next().await, WorkerNews::Silent));
        eventually(|| bench.lines("workers").len() >= 2).await;
        let first = bench.lines("workers").remove(0);
        assert!(fs::metadata(format!("/proc/{first}")).is_err(), "it was waited for");
    });
}
