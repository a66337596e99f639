//! Tests of walks and kills, with real processes in imitated control groups.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::Stdio;

use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use super::*;
use crate::proc_stat::ProcStat;

#[test]
fn the_kernels_lists_and_all_of_proc_name_the_same_child() {
    let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
    let me = std::process::id().cast_signed();
    for tree in [ProcessTree::look(), ProcessTree::read_all()] {
        let children = tree.children_of(me);
        let found = children.iter().find(|process| process.pid == child.id().cast_signed());
        assert!(found.is_some_and(|process| process.lives && process.still_lives()));
    }
    let before = Process::read(child.id().cast_signed()).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(!before.still_lives());
}

#[tokio::test]
async fn a_group_with_a_service_is_not_killed_at_once_whenever_a_process_of_the_hook_ends() {
    let sleep = || std::process::Command::new("sleep").arg("60").spawn().unwrap();
    let mut service = sleep();
    let known = Process::read(as_pid(service.id())).into_iter().collect();
    let bystanders = Bystanders { known, stamp: None };
    for listed_at in 0..4 {
        let home = tempfile::tempdir().unwrap();
        let (list, at_once) = (home.path().join("cgroup.procs"), home.path().join("cgroup.kill"));
        std::fs::write(&at_once, "").unwrap();
        // The list has the child of the hook only in one reading.
        let (mut hook, mut child) = (sleep(), sleep());
        let with_child = format!("{}\n{}\n", service.id(), child.id());
        let alone = format!("{}\n", service.id());
        let texts =
            (0..).map(move |at| if at == listed_at { with_child.clone() } else { alone.clone() });
        serve(list, texts);
        kill(hook.id(), Some(&Group::at(home.path())), &bystanders, &Spared::default()).await;
        child.kill().and_then(|()| child.wait()).and_then(|_| hook.wait()).unwrap();
        assert_eq!(std::fs::read_to_string(at_once).unwrap(), "", "reading {listed_at}");
    }
    service.kill().and_then(|()| service.wait()).unwrap();
}

#[tokio::test]
async fn a_late_kill_spares_what_the_next_hook_has_started_in_the_same_group() {
    let mut next = std::process::Command::new("sh");
    next.args(["-c", "sh -c 'echo $$; read -r _'; exit $?"]);
    let mut next = next.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut child = String::new();
    BufReader::new(next.stdout.take().unwrap()).read_line(&mut child).unwrap();
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("cgroup.procs"), format!("{}\n{child}", next.id())).unwrap();
    let spared = Spared::default();
    let _next = spared.spare(next.id());
    let mut hook = std::process::Command::new("sleep").arg("60").spawn().unwrap();
    kill(hook.id(), Some(&Group::at(home.path())), &Bystanders::default(), &spared).await;
    hook.wait().unwrap();
    // An error means that nothing reads any more.
    let _ = next.stdin.take().unwrap().write_all(b"\n");
    assert_eq!(next.wait().unwrap().code(), Some(0), "its child was killed");
}

/// Gives each reader of `path` the next text, on a thread that is left behind.
fn serve(path: PathBuf, texts: impl Iterator<Item = String> + Send + 'static) {
    let renew = |path: &PathBuf| {
        let next = path.with_extension("next");
        mkfifo(&next, Mode::S_IRWXU)?;
        std::fs::rename(next, path)
    };
    renew(&path).unwrap();
    std::thread::spawn(move || {
        for text in texts {
            let mut pipe = std::fs::OpenOptions::new().write(true).open(&path)?;
            renew(&path)?;
            pipe.write_all(text.as_bytes())?;
        }
        io::Result::Ok(())
    });
}

#[test]
fn a_kill_of_a_group_that_was_given_up_is_not_done_later() {
    let home = tempfile::tempdir().unwrap();
    let at_once = home.path().join("cgroup.kill");
    std::fs::write(&at_once, "").unwrap();
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.max_blocking_threads(1).build().unwrap().block_on(async {
        // The thread of the kill is late.
        let (go_on, wait) = std::sync::mpsc::channel::<()>();
        tokio::task::spawn_blocking(move || wait.recv());
        let group = Group::at(home.path());
        tokio::select! {
            biased;
            () = group.kill() => panic!("there is no thread"),
            () = std::future::ready(()) => drop(go_on),
        }
        tokio::task::spawn_blocking(|| ()).await.unwrap();
        assert_eq!(std::fs::read_to_string(&at_once).unwrap(), "", "it hits the next hook");
        group.kill().await;
        assert_eq!(std::fs::read_to_string(&at_once).unwrap(), "1");
    });
}

#[test]
fn a_killed_process_lives_until_its_last_thread_has_ended() {
    let lives = |state: &str, threads: u32| {
        let stat = format!("7 (a ) b) {state} 1 7 7 0 -1 0 0 0 0 0 0 0 0 0 20 0 {threads} 0 9");
        Process::of(7, &ProcStat::parse(stat.as_bytes())).unwrap().lives
    };
    assert!(lives("S", 1) && lives("Z", 2) && !lives("Z", 1));
}
