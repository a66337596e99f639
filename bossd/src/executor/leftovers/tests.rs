//! Tests the search with real processes, and the parsers with what the kernel shows.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use super::*;
use crate::executor::bench::run;
use crate::executor::stamp;
use crate::testing::alone;

fn sleeper(run_directory: &Path) -> std::process::Child {
    let mut command = Command::new("sleep");
    command.arg("60").env_clear().env(RUN_DIRECTORY, run_directory).stdout(Stdio::null());
    command.env("PATH", "/usr/bin:/bin").spawn().expect("sleep is everywhere")
}

#[tokio::test]
async fn a_hook_of_a_dead_executor_is_ended_and_that_of_another_instance_is_not() {
    let directory = tempfile::tempdir().expect("a directory");
    let (ours, theirs) = (directory.path().join("run"), directory.path().join("run2"));
    let (mut hook, mut other) = (sleeper(&ours), sleeper(&theirs));
    end(&ours, LeftoverScope::Units, false).await;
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
fn the_group_of_a_service_has_what_is_below_it_and_nothing_else() {
    let hybrid = "9:name=systemd:/system.slice/bossd.service\n4:memory:/\n0::/elsewhere\n";
    let group = UnitGroup::of(hybrid).expect("a service");
    assert!(group.has("1:name=systemd:/system.slice/bossd.service/hook\n0::/\n"));
    assert!(!group.has("1:name=systemd:/system.slice/bossd.service2\n0::/\n"));
    assert!(!group.has("1:name=systemd:/system.slice/other.service\n0::/\n"));
    let delegated = "0::/system.slice/bossd.service/.control\n";
    assert_eq!(UnitGroup::of(delegated).as_ref(), Some(&group));
    for none in ["0::/\n", "0::/user.slice/session-1.scope\n", ""] {
        assert_eq!(UnitGroup::of(none), None, "{none}");
    }
}

#[test]
fn an_order_that_systemd_has_not_taken_yet_is_left_alone() {
    for order in [
        "systemctl\0--no-ask-password\0--no-pager\0stop\0--no-block\0boss.target\0",
        "/usr/bin/systemctl\0stop\0a.service\0",
    ] {
        assert!(orders_to_stop(order), "{order:?}");
    }
    for other in [
        "systemctl\0show\0a.service\0",
        "systemctl\0start\0stop.service\0",
        "sh\0-c\0systemctl stop a.service\0",
        "bossd\0--elector\0",
        "",
    ] {
        assert!(!orders_to_stop(other), "{other:?}");
    }
}

#[test]
fn threads_of_the_kernel_and_what_is_older_than_the_first_hook_are_left_out() {
    let stat = |flags: u64, began: u64| {
        let stat = format!("7 (a ) b) S 1 7 7 0 -1 {flags} 0 0 0 0 0 0 0 0 20 0 1 0 {began} 0 0");
        ProcStat::parse(stat.as_bytes())
    };
    assert!(may_be_of_hook(&stat(0x0040_0000, 500), None));
    assert!(!may_be_of_hook(&stat(0x0020_8040, 500), None));
    assert!(may_be_of_hook(&stat(0, 500), Some(500)));
    assert!(!may_be_of_hook(&stat(0, 499), Some(500)));
    assert!(may_be_of_hook(&ProcStat::parse(b""), Some(500)), "it is gone, or shows nothing");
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
