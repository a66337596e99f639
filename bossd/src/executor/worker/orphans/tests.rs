//! Tests the search for real processes that an imitation of /proc shows inside `exec`.

use std::cell::{Cell, RefCell};
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;

use super::*;
use crate::executor::bench::run;

/// Imitates /proc with a process that is inside `exec`, in this state.
fn inside_exec(pid: i32, state: &str) -> tempfile::TempDir {
    let proc = tempfile::tempdir().expect("a directory");
    let own = proc.path().join(pid.to_string());
    fs::create_dir(&own).expect("a directory");
    fs::write(own.join("environ"), "").expect("written");
    fs::write(own.join("stat"), format!("{pid} (sh) {state}")).expect("written");
    std::os::unix::fs::symlink("/bin/sh", own.join("exe")).expect("a link");
    proc
}

#[test]
fn a_process_that_stays_inside_exec_counts_until_it_turns_out_to_be_harmless_or_is_killed() {
    run(async {
        for (mark, end) in [(7, Signal::SIGKILL), (8, Signal::SIGTERM)] {
            let mut child = Command::new("sleep").arg("60").spawn().expect("sleep");
            let pid = child.id().cast_signed();
            let proc = inside_exec(pid, "D");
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
async fn a_process_that_waits_for_a_processor_inside_exec_is_awaited_and_killed() {
    let child = RefCell::new(Command::new("sleep").arg("60").spawn().expect("sleep"));
    let pid = child.borrow().id().cast_signed();
    let (proc, begun) = (inside_exec(pid, "R"), clock::now());
    let is_overdue = Cell::new(false);
    let find = async || {
        // One more search sees it inside `exec` when the time for the kills is over.
        if is_overdue.replace(begun.elapsed(clock::now()) > KILL_WITHIN.times(2)) {
            let environment = proc.path().join(format!("{pid}/environ"));
            fs::write(environment, format!("{MARK}=7\0")).expect("written");
        }
        let has_ended = child.borrow_mut().try_wait().expect("our child").is_some();
        if has_ended { Vec::new() } else { vec![pid] }
    };
    let mut environs = Environs::new(proc.path(), MARK, Path::new("7"));
    end_orphans(&mut environs, find).await;
    assert!(environs.in_exec().is_empty(), "{environs:?}");
    // Without a kill, this signal ends it.
    let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
    let end = child.borrow_mut().wait().expect("our child");
    assert_eq!(end.signal(), Some(Signal::SIGKILL as i32));
}
