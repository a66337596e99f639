//! Tests the search in a directory that imitates /proc.

use std::fs;
use std::path::PathBuf;

use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tempfile::TempDir;

use super::question::PIECE;
use super::*;
use crate::executor::stamp::{self, Origin};
use crate::testing::alone;

const RUN: &str = "/run/boss";

fn with(environments: &[(i32, &str)]) -> TempDir {
    let proc = tempfile::tempdir().expect("a directory");
    for (pid, environment) in environments {
        let own = proc.path().join(pid.to_string());
        fs::create_dir(&own).expect("a directory");
        fs::write(own.join("environ"), environment.replace(' ', "\0")).expect("written");
    }
    proc
}

/// Opening a pipe without a writer blocks, like a process that the kernel holds.
fn hold(proc: &TempDir, pid: i32) -> PathBuf {
    let environment = proc.path().join(format!("{pid}/environ"));
    fs::remove_file(&environment).expect("it was there");
    mkfifo(&environment, Mode::S_IRWXU).expect("a pipe");
    environment
}

fn let_go(pipe: &Path) {
    drop(fs::OpenOptions::new().write(true).open(pipe).expect("its reader waits"));
}

#[tokio::test]
async fn only_processes_with_the_variable_are_found() {
    let ours = "PATH=/bin BOSS_RUN=/run/boss";
    let proc = with(&[(1, "PATH=/bin"), (2, ours), (3, "BOSS_RUN=/run/boss2"), (4, ours)]);
    let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
    // Process 5 does not exist.
    let found = environs.search(vec![1, 2, 3, 4, 5]).await;
    assert_eq!(found, ProcessesFound { having: vec![2, 4], must_repeat: false });
    assert!(environs.held().is_empty());
    let mut environs = Environs::starting(proc.path(), "BOSS_RUN", RUN);
    assert_eq!(environs.search(vec![1, 2, 3, 4]).await.having, [2, 3, 4]);
}

#[tokio::test]
async fn a_process_with_a_program_and_no_environment_is_still_loading() {
    let proc = with(&[(1, ""), (2, "")]);
    let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
    assert_eq!(environs.search(vec![1, 2]).await, ProcessesFound::default());
    std::os::unix::fs::symlink("/bin/sh", proc.path().join("2/exe")).expect("a link");
    assert_eq!(
        environs.search(vec![1, 2]).await,
        ProcessesFound { having: vec![], must_repeat: true }
    );
}

#[tokio::test]
async fn a_process_that_replaces_its_program_during_the_search_is_still_loading() {
    // Only the beginning of the old environment was read, and the new program is there already.
    let proc = with(&[(1, &" ".repeat(PIECE))]);
    fs::write(proc.path().join("1/cmdline"), "sleep").expect("written");
    std::os::unix::fs::symlink("/bin/sh", proc.path().join("1/exe")).expect("a link");
    for (code, unread, loading) in [(4096, 19, true), (0, 0, true), (4096, 0, false)] {
        let end = 100 + PIECE + unread;
        let stat = format!("1 (sh) S {}{code} {}100 {end} 0", "0 ".repeat(22), "0 ".repeat(23));
        fs::write(proc.path().join("1/stat"), stat).expect("written");
        let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
        assert_eq!(environs.search(vec![1]).await.must_repeat, loading, "{code} {end}");
    }
}

#[tokio::test]
async fn only_a_process_with_a_whole_environment_without_the_variable_is_settled() {
    let proc = with(&[(1, "PATH=/bin "), (2, "BOSS_RUN=/run/boss "), (3, ""), (4, ""), (5, "PAT")]);
    // Process 1 needs no other file. Process 3 is ending.
    for pid in [1, 4, 5] {
        let own = proc.path().join(pid.to_string());
        fs::write(own.join("stat"), "1 (sh) S").expect("written");
        std::os::unix::fs::symlink("/bin/sh", own.join("exe")).expect("a link");
    }
    let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
    environs.search(vec![1, 2, 3, 4, 5]).await;
    assert_eq!(environs.unsettled(), [2, 4, 5, 3]);
}

#[tokio::test]
async fn a_process_that_blocks_the_search_is_named_and_skipped() {
    let ours = "BOSS_RUN=/run/boss";
    let proc = with(&[(1, ours), (2, ours), (3, ours)]);
    let pipe = hold(&proc, 2);
    let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
    assert_eq!(environs.search(vec![1, 2, 3]).await.having, [1, 3]);
    assert_eq!(environs.held(), [2]);
    assert!(!environs.gave_up());
    // The second search skips it.
    assert_eq!(environs.search(vec![1, 2, 3]).await.having, [1, 3]);
    assert_eq!(environs.held(), [2]);
    let_go(&pipe);
}

#[tokio::test]
async fn a_search_that_is_only_slow_skips_no_process() {
    // The thread needs several times the patience for this, as if it had to wait for a processor.
    let proc = with(&[(1, "")]);
    let environment = [&vec![0; 5_000_000][..], b"BOSS_RUN=/run/boss"].concat();
    fs::write(proc.path().join("1/environ"), environment).expect("written");
    let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
    let begun = clock::now();
    let found = environs.search(vec![1]).await.having;
    let is_too_slow = begun.elapsed(clock::now()) >= PATIENCE.times(MOST_DELAYS);
    assert!(found == [1] && environs.held().is_empty() || is_too_slow, "{environs:?}");
}

#[tokio::test]
async fn the_search_gives_up_after_several_processes_that_block() {
    let proc = with(&[(1, ""), (2, ""), (3, ""), (4, ""), (5, "BOSS_RUN=/run/boss")]);
    let pipes: Vec<_> = (1..5).map(|pid| hold(&proc, pid)).collect();
    let mut environs = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN));
    assert_eq!(environs.search(vec![1, 2, 3, 4, 5]).await, ProcessesFound::default());
    assert_eq!(environs.held(), [1, 2, 3]);
    assert!(environs.gave_up());
    pipes[..3].iter().for_each(|pipe| let_go(pipe));
}

#[test]
fn a_stamped_process_counts_unless_it_is_known_to_be_no_such_task() {
    alone(|| {
        stamp::put(Origin::Worker, Path::new(RUN));
        let pid = std::process::id().cast_signed();
        let is_found = |environment: &str,
                        words: &str,
                        (state, flags, threads): (&str, u32, u32)| {
            let proc = with(&[(pid, environment)]);
            let own = proc.path().join(pid.to_string());
            let stat = format!("1 (a) {state} 0 0 0 0 0 {flags} {}{threads}", "0 ".repeat(10));
            let sizes = format!(" {}9 {}0 {}", "0 ".repeat(5), "0 ".repeat(23), environment.len());
            fs::write(own.join("stat"), stat + &sizes).expect("written");
            fs::write(own.join("cmdline"), words.replace(' ', "\0")).expect("written");
            let search = Environs::new(proc.path(), "BOSS_RUN", Path::new(RUN))
                .or_disguised(Stamp::of(Origin::Worker, Path::new(RUN)), Some(TasksOf::Boss));
            matches!(search.question.ask_about(pid), Some(EnvironAnswer::Has(_)))
        };
        // A title may overwrite only the beginning.
        for rest in ["", "title BOSS_WORKER=7", "BOSS_WHEN=boss BOSS_WORKER=7"] {
            assert!(is_found(rest, "redis ", ("S", 0, 1)), "{rest}");
        }
        for other in ["BOSS_CHECK=web", "BOSS_STORE=7-1", "BOSS_WHEN=always", "BOSS_WHEN=role:a"] {
            assert!(!is_found(other, "redis ", ("S", 0, 1)), "{other}");
        }
        assert!(!is_found("", "bossd --worker ", ("S", 0, 1)));
        assert!(
            is_found("", "bossd --worker ", ("D", 0x40, 1)),
            "its child is about to start a task"
        );
        assert!(is_found("", "", ("Z", 0, 2)), "only its main thread has ended");
        assert!(!is_found("", "", ("Z", 0, 1)));
    });
}
