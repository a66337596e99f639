//! Tests the search with real processes.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use super::*;
use crate::executor::bench::{eventually, run};
use crate::executor::runner::tree::Watched;
use crate::executor::runner::tree::orphans::WHEN;
use crate::executor::stamp;
use crate::testing::alone;

fn sleeper(run_directory: &Path) -> Child {
    let mut command = Command::new("sleep");
    command.arg("60").env_clear().env(RUN_DIRECTORY, run_directory).stdout(Stdio::null());
    command.env("PATH", "/usr/bin:/bin").spawn().expect("sleep is everywhere")
}

#[tokio::test]
async fn a_hook_of_a_dead_executor_is_ended_and_that_of_another_instance_is_not() {
    let directory = tempfile::tempdir().expect("a directory");
    let (ours, theirs) = (directory.path().join("run"), directory.path().join("run2"));
    let (mut hook, mut other) = (sleeper(&ours), sleeper(&theirs));
    end(&ours, LeftoverScope::Running, false).await;
    assert!(hook.try_wait().expect("our child").is_none(), "it is no unit");
    end(&ours, LeftoverScope::All, false).await;
    assert!(hook.wait().expect("our child").code().is_none(), "killed, not ended by itself");
    assert!(other.try_wait().expect("our child").is_none(), "still running");
    other.kill().expect("our child");
    other.wait().expect("our child");
}

#[tokio::test]
async fn a_hook_in_a_sandbox_is_ended_and_that_of_a_bossd_in_a_container_is_not() {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("lock"), "").expect("writable");
    let hides = format!("mount -t tmpfs none ${RUN_DIRECTORY}");
    let container = format!("{hides} && : >${RUN_DIRECTORY}/lock");
    for (set_up, lives_on) in [(":", false), (hides.as_str(), false), (&container, true)] {
        let script = format!("{set_up} && echo runs && read go && echo lives");
        let mut sandbox = Command::new("unshare")
            .args(["--pid", "--mount", "--fork", "env"])
            .arg(format!("{RUN_DIRECTORY}={}", directory.path().display()))
            .args(["sh", "-c", &script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("unshare");
        let mut lines = BufReader::new(sandbox.stdout.take().expect("piped")).lines();
        if lines.next().is_none() {
            println!("SKIPPED a_hook_in_a_sandbox_is_ended: this user cannot make namespaces");
            sandbox.wait().expect("our child");
            return;
        }
        end(directory.path(), LeftoverScope::All, false).await;
        // An error means that it has ended.
        let _ = sandbox.stdin.take().expect("piped").write_all(b"go\n");
        assert_eq!(lines.next().is_some(), lives_on, "{set_up}");
        sandbox.wait().expect("our child");
    }
}

#[tokio::test]
async fn only_the_tasks_of_a_role_are_ended_with_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut task = Command::new("sleep");
    let mut task = task.arg("60").env(OF_ROLE, directory.path()).spawn().expect("sleep");
    let mut hook = sleeper(directory.path());
    end(directory.path(), LeftoverScope::All, false).await;
    assert!(hook.wait().expect("our child").code().is_none(), "killed");
    assert!(task.try_wait().expect("our child").is_none(), "it is no hook");
    let mut hook = sleeper(directory.path());
    assert!(end_tasks_of_role(directory.path(), false, true).await.is_empty());
    assert!(task.wait().expect("our child").code().is_none(), "killed");
    assert!(hook.try_wait().expect("our child").is_none(), "still running");
    hook.kill().expect("our child");
    hook.wait().expect("our child");
}

#[test]
fn a_program_of_the_worker_without_its_environment_is_ended_only_if_the_boss_has_tasks() {
    alone(|| {
        let directory = tempfile::tempdir().expect("a directory");
        stamp::put(Origin::Worker, directory.path());
        let mut program = Command::new("sleep").arg("60").env_clear().spawn().expect("sleep");
        stamp::remove();
        run(async {
            end(directory.path(), LeftoverScope::All, false).await;
            assert!(program.try_wait().expect("our child").is_none(), "it can only be a check");
            end(directory.path(), LeftoverScope::All, true).await;
        });
        assert!(program.wait().expect("our child").code().is_none(), "killed");
    });
}

/// Starts a script with this variable, in its own process group. It prints the id of another process.
fn parent_of_other(variable: &str, run_directory: &Path, script: &str) -> (Child, Watched) {
    let mut parent = Command::new("/bin/sh");
    parent.args(["-c", script]).env(variable, run_directory).process_group(0);
    let mut parent = parent.stdout(Stdio::piped()).spawn().expect("a shell");
    let mut lines = BufReader::new(parent.stdout.take().expect("piped")).lines();
    let pid = lines.next().expect("a line").expect("text").parse().expect("a number");
    (parent, Watched::of(pid).expect("it sleeps"))
}

#[tokio::test]
async fn a_task_ends_with_what_it_runs_in_another_environment() {
    let directory = tempfile::tempdir().expect("a directory");
    let step = "env -i /bin/sh -c 'echo $$; exec sleep 60'";
    for script in [format!("setsid --fork --wait {step}"), format!("({step} &); sleep 60")] {
        let of_role = parent_of_other(OF_ROLE, directory.path(), &script);
        end_tasks_of_role(directory.path(), true, true).await;
        let script = format!("exec env {WHEN}=boss /bin/sh -c \"{}\"", script.replace('$', "\\$"));
        let of_boss = parent_of_other(RUN_DIRECTORY, directory.path(), &script);
        end(directory.path(), LeftoverScope::All, true).await;
        for (mut task, step) in [of_role, of_boss] {
            assert!(task.wait().expect("our child").code().is_none(), "killed");
            eventually(|| !step.lives()).await;
        }
    }
}

#[tokio::test]
async fn a_daemon_that_detaches_itself_between_the_listing_and_its_turn_is_found() {
    let directory = tempfile::tempdir().expect("a directory");
    // As a daemon that forks three times. Each copy is a child of this process, which can wait for its end.
    let (mut daemon, mut detaches) = (sleeper(directory.path()), 0..3);
    let mut suspects = Suspects::default();
    let lists = suspects.lists(&[]).inspect(|_| {
        if detaches.next().is_some() {
            let mut parent = mem::replace(&mut daemon, sleeper(directory.path()));
            parent.kill().expect("our child");
            parent.wait().expect("our child");
        }
    });
    let mut environs = search(RUN_DIRECTORY, directory.path(), None);
    let found = environs.search_lists(lists).await;
    let pid = daemon.id().cast_signed();
    // It may still have been inside `exec`.
    assert!(found.having == [pid] || found.must_repeat, "{found:?}");
    assert_eq!(detaches.next(), None);
    daemon.kill().expect("our child");
    daemon.wait().expect("our child");
}

#[tokio::test]
async fn a_daemon_that_detaches_itself_between_its_turn_and_the_kill_is_searched_again() {
    let directory = tempfile::tempdir().expect("a directory");
    let (mut parent, mut copy) = (sleeper(directory.path()), sleeper(directory.path()));
    parent.kill().expect("our child");
    parent.wait().expect("our child");
    let mut results = [parent.id(), copy.id()].map(u32::cast_signed).into_iter();
    let search = async || ProcessesFound {
        having: results.next().into_iter().collect(),
        must_repeat: false,
    };
    end_all(search, |_| ()).await;
    assert!(copy.wait().expect("our child").code().is_none(), "killed");
}
