//! Tests the search for real processes that an imitation of /proc shows inside `exec`.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;

use super::*;
use crate::executor::bench::run;

/// Imitates /proc with a process that is inside `exec`.
fn inside_exec(pid: i32) -> tempfile::TempDir {
    let proc = tempfile::tempdir().expect("a directory");
    let own = proc.path().join(pid.to_string());
    fs::create_dir(&own).expect("a directory");
    fs::write(own.join("environ"), "").expect("written");
    fs::write(own.join("stat"), format!("{pid} (sh) D")).expect("written");
    std::os::unix::fs::symlink("/bin/sh", own.join("exe")).expect("a link");
    proc
}

#[test]
fn a_process_that_stays_inside_exec_counts_until_it_turns_out_to_be_harmless_or_is_killed() {
    run(async {
        for (mark, end) in [(7, Signal::SIGKILL), (8, Signal::SIGTERM)] {
            let mut child = Command::new("sleep").arg("60").spawn().expect("sleep");
            let pid = child.id().cast_signed();
            let proc = inside_exec(pid);
            let mut environs = Environs::new(proc.path(), MARK, Path::new("7"));
            assert!(end_orphans(&mut environs, async || vec![pid]).await.is_empty());
            assert_eq!(environs.in_exec(), [pid]);
            let survivors = Survivors::default();
            await_unread(pid, &environs, &survivors);
            assert_eq!(survivors.still_there().await, [pid]);
            let own = proc.path().join(pid.to_string());
            let stat =
                format!("1 (sh) S {}9 {}0 {}", "0 ".repeat(22), "0 ".repeat(23), MARK.len() + 3);
            fs::write(own.join("environ"), format!("{MARK}={mark}\0")).expect("written");
            fs::write(own.join("stat"), stat).expect("written");
            while !survivors.still_there().await.is_empty() {
                pause(BETWEEN_WALKS).await;
            }
            let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
            assert_eq!(child.wait().expect("our child").signal(), Some(end as i32));
        }
    });
}

#[tokio::test]
async fn a_slow_first_search_takes_no_time_from_the_processes_that_it_kills() {
    let mut killed = None;
    let search = async || {
        if killed.is_none() {
            pause(KILL_WITHIN).await;
            killed = Some(clock::now());
        }
        // No process has this id.
        ProcessesFound { having: vec![i32::MAX], must_repeat: false }
    };
    assert_eq!(kill_found(search).await, [i32::MAX]);
    assert!(killed.expect("it has searched").elapsed(clock::now()) >= KILL_WITHIN);
}
