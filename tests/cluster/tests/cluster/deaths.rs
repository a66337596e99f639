//! Processes and hosts that die or freeze, when idle and in the middle of a promote.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};

use control::interface::Resign;
use control::model::Phase;
use harness::{Acting, Bed, Seen, acting, boot_ns, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::signals::waiting_stand_in;
use crate::{three, with_script};

/// A promote hook that reports that it runs, and waits for a file. If it is not killed, it writes
/// to `late.log` afterwards.
const GATE: &str = "#!/bin/sh\ntest \"$1\" = promote || exit 0\n\
    echo \"$BOSS_NODE\" >> \"${0%/*}/../../gate.log\"\n\
    while ! test -e \"${0%/*}/../../open\"; do sleep 0.02; done\n\
    echo \"$BOSS_NODE\" >> \"${0%/*}/../../late.log\"\n";

#[test]
fn a_killed_elector_is_replaced_and_the_boss_demotes_at_once() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    let elector = bed.elector_of(before.index);
    let executor = bed.node(before.index).executor();
    kill(elector, Signal::SIGKILL).expect("killed");
    let after = bed.boss_after(&before);
    let status = bed.status_of(before.index);
    assert_ne!(status.pids.elector, elector.as_raw().unsigned_abs());
    assert_eq!(bed.node(before.index).executor(), executor);
    bed.judge(Some(&after));
}

#[test]
fn a_killed_executor_is_cleaned_up_after() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    let executor = bed.node(before.index).executor().expect("it runs");
    kill(executor, Signal::SIGKILL).expect("killed");
    bed.gone(before.index);
    let after = bed.boss_after(&before);
    assert_ne!(after.name, before.name);
    bed.judge(Some(&after));
    bed.start_node(before.index).expect("started");
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

#[test]
fn user_signals_do_not_end_the_main_process() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let executor = bed.node(boss.index).executor().expect("it runs");
    // A process that survives them handles the last one.
    for signal in [Signal::SIGUSR1, Signal::SIGUSR2, Signal::SIGHUP] {
        kill(executor, signal).expect("ours");
    }
    bed.logged(boss.index, "reloaded; changes taken");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn user_signals_do_not_end_a_clean_up_that_demotes() {
    let mut bed = Bed::start(&crate::hooks_under_fire::jobs());
    let boss = bed.boss();
    // The signals go to the process that has started the hook.
    let signals = "kill -USR1 $PPID; kill -USR2 $PPID\n";
    let node = bed.node(boss.index);
    let (mut clean_up, config) = (node.command(&harness::bossd()), node.config());
    bed.host_dies(boss.index);
    crate::hooks_under_fire::does(&bed, boss.index, "demote", signals);
    let ended = clean_up.arg("--clean-up").arg("--config").arg(config).output().expect("it runs");
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success() && said.contains("demoted epoch"), "{}: {said}", ended.status);
}

#[test]
fn a_pause_of_the_election_thread_is_measured_shown_and_told() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    let timing = bed.status_of(follower).timing;
    let elector = bed.elector_of(follower);
    // Long enough to be reported, although the timer may be due only 250 ms after the start of the pause.
    // The boss has its lease from the other voters.
    let pause_ms = 250 + timing.lease_ms * 2 / 3;
    kill(elector, Signal::SIGSTOP).expect("stopped");
    let from = boot_ns();
    until("the pause is over", || (boot_ns() - from > pause_ms * 1_000_000).then_some(()));
    kill(elector, Signal::SIGCONT).expect("continued");
    let line = bed.logged(follower, "the election's loop was blocked for");
    assert!(line.contains("WARN"), "{line}");
    bed.until("the pause in the status", |seen| {
        let status = seen[follower].status()?;
        (status.max_loop_gap_us / 1_000 > timing.lease_ms / 3).then_some(())
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn an_elector_that_hangs_for_ever_is_ended_and_replaced() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    let elector = bed.elector_of(follower);
    kill(elector, Signal::SIGSTOP).expect("stopped");
    bed.logged(follower, "the elector has sent nothing for");
    bed.until("a new elector", |seen| {
        let pid = seen[follower].status()?.pids.elector;
        (pid != elector.as_raw().unsigned_abs()).then_some(())
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_follower_whose_processes_die_does_not_disturb_the_boss() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    let elector = bed.elector_of(follower);
    kill(elector, Signal::SIGKILL).expect("killed");
    bed.until("a new elector", |seen| {
        let pid = seen[follower].status()?.pids.elector;
        (pid != elector.as_raw().unsigned_abs()).then_some(())
    });
    bed.agree_on(&boss);
    kill(bed.node(follower).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    bed.gone(follower);
    bed.start_node(follower).expect("started");
    bed.agree_on(&boss);
    let effects = bed.judge(Some(&boss));
    assert_eq!(effects.last().map(|effect| effect.epoch), Some(boss.epoch), "no hook ran");
}

#[test]
fn a_lost_host_is_replaced() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    bed.host_dies(before.index);
    let after = bed.boss_after(&before);
    assert_ne!(after.name, before.name);
    bed.judge(Some(&after));
    bed.start_node(before.index).expect("started");
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

#[test]
fn three_bosses_lost_in_a_row_leave_one_that_acts() {
    let mut bed = Bed::start(&harness::plan(&["alpha", "beta", "gamma", "delta", "epsilon"]));
    let mut boss = bed.boss();
    for _ in 0..2 {
        bed.host_dies(boss.index);
        boss = bed.boss_after(&boss);
    }
    // Without a quorum there is no boss; with one, there is a boss again.
    let lost = boss.clone();
    bed.host_dies(lost.index);
    bed.until("two nodes that know no boss", |seen| {
        let up: Vec<_> = seen.iter().filter_map(Seen::status).collect();
        (up.len() == 2 && up.iter().all(|status| status.this.phase == Phase::Idle)).then_some(())
    });
    bed.judge(None);
    bed.start_node(lost.index).expect("started");
    let after = bed.boss_after(&lost);
    bed.judge(Some(&after));
}

#[test]
fn a_frozen_elector_of_the_boss_is_replaced_without_waiting_out_the_fence_window() {
    let mut bed = Bed::start(&crate::steps::with_long_window(three()));
    let before = bed.boss();
    let elector = bed.elector_of(before.index);
    kill(elector, Signal::SIGSTOP).expect("stopped");
    bed.logged(before.index, "the elector let its permit expire without a message");
    let after = bed.until("a boss of a later epoch", |seen| {
        acting(seen).filter(|acting| acting.epoch > before.epoch)
    });
    let line = bed.logged(after.index, &format!("became boss, epoch {} ", after.epoch));
    assert!(!line.contains("waited out"), "{line}");
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

#[test]
fn a_frozen_executor_is_ended_soon_after_its_permit_and_its_stand_in_demotes() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    let timing = bed.status_of(before.index).timing;
    let executor = bed.node(before.index).executor().expect("it runs");
    let from_ns = boot_ns();
    kill(executor, Signal::SIGSTOP).expect("stopped");
    let ended = bed.gone(before.index).expect("ended");
    assert_eq!(ended.signal(), Some(Signal::SIGKILL as i32), "no process sent it SIGCONT: {ended}");
    let took_ms = (demoted(&bed, &before) - from_ns) / 1_000_000;
    println!("{took_ms} ms from the freeze to the end of the demote");
    assert!(took_ms < timing.lease_ms + timing.fence_ms, "{took_ms} ms");
    let after = bed.boss_after(&before);
    assert_ne!(after.name, before.name);
    bed.judge(Some(&after));
}

#[test]
fn both_processes_of_the_boss_killed_at_once_are_cleaned_up_after_by_the_stand_in() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    let elector = bed.elector_of(before.index);
    let executor = bed.node(before.index).executor().expect("it runs");
    for pid in [elector, executor] {
        kill(pid, Signal::SIGKILL).expect("killed");
    }
    demoted(&bed, &before);
    bed.gone(before.index);
    let after = bed.boss_after(&before);
    bed.judge(Some(&after));
}

#[test]
fn the_stand_in_demotes_although_the_marker_was_removed() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    fs::remove_file(bed.node(before.index).dir.join("run/acting")).expect("ours");
    let elector = bed.elector_of(before.index);
    kill(bed.node(before.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    demoted(&bed, &before);
    // The elector has the old file open.
    bed.logged(before.index, &format!("end it with `kill -9 {elector}`"));
    kill(elector, Signal::SIGKILL).expect("killed");
    let after = bed.boss_after(&before);
    bed.judge(Some(&after));
}

#[test]
fn an_executor_that_dies_before_it_reads_its_permit_holds_up_no_other_boss() {
    let mut bed = Bed::start(&three());
    let first = bed.boss();
    let others = [(first.index + 1) % 3, (first.index + 2) % 3];
    let executors = others.map(|index| bed.node(index).executor().expect("it runs"));
    for executor in executors {
        kill(executor, Signal::SIGSTOP).expect("stopped");
    }
    bed.client(first.index).resign(&Resign { force: None }).expect("two others could");
    let chosen = bed.until("a node whose executor is to promote", |seen| {
        others.iter().position(|index| seen[*index].phase() == Some(Phase::Promoting))
    });
    kill(executors[chosen], Signal::SIGKILL).expect("killed");
    kill(executors[1 - chosen], Signal::SIGCONT).expect("continued");
    bed.gone(others[chosen]);
    let after = bed.boss_after(&first);
    bed.judge(Some(&after));
}

#[test]
fn a_stand_in_that_dies_is_replaced_and_one_whose_executor_leaves_ends_with_it() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let first = until("its stand-in", || stand_in(&bed, boss.index));
    kill(first, Signal::SIGKILL).expect("killed");
    until("another stand-in", || stand_in(&bed, boss.index).filter(|next| *next != first));
    bed.agree_on(&boss);
    kill(bed.node(boss.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    demoted(&bed, &boss);
    let after = bed.boss_after(&boss);
    bed.node(after.index).stop();
    assert!(bed.gone(after.index).expect("ended").success());
    bed.judge(None);
}

/// It need not read such processes, of which a disk may hold any number.
#[test]
fn a_stand_in_that_starts_during_a_reign_leaves_out_what_is_older_than_its_executor() {
    let mut bed = Bed::prepare(&three());
    // Like a service that a hook of an earlier bossd has started on this follower.
    let mut older = Command::new("cat");
    older.env("BOSS_RUN_DIRECTORY", bed.node(0).dir.join("run")).stdin(Stdio::piped());
    let mut older = older.spawn().expect("cat is everywhere");
    // The kernel counts the age of a process in hundredths of a second.
    let began = boot_ns();
    until("the next tick", || (boot_ns() > began + 20_000_000).then_some(()));
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    let first = until("its stand-in", || waiting_stand_in(&bed, 0));
    kill(first, Signal::SIGKILL).expect("killed");
    until("another stand-in", || waiting_stand_in(&bed, 0).filter(|next| *next != first));
    kill(bed.node(0).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    demoted(&bed, &boss);
    // This closes its input.
    let end = older.wait().expect("our child");
    assert!(end.success(), "{end}");
}

/// Returns the process that waits for the death of a node's executor.
fn stand_in(bed: &Bed, index: usize) -> Option<Pid> {
    with_option(bed, index, "--stand-in")
}

/// Returns a process of a node that was started with this option.
pub(crate) fn with_option(bed: &Bed, index: usize, option: &str) -> Option<Pid> {
    let is_one = |pid: &Pid| {
        let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.split(|byte| *byte == 0).any(|word| word == option.as_bytes())
    };
    bed.node(index).processes().into_iter().find(is_one)
}

#[test]
fn an_elector_killed_in_the_middle_of_a_promote_takes_the_promote_with_it() {
    let mut bed = Bed::start(&with_script(three(), "50-gate", GATE));
    let promoting = promoting(&mut bed);
    let elector = bed.elector_of(promoting.index);
    kill(elector, Signal::SIGKILL).expect("killed");
    demoted(&bed, &promoting);
    assert_eq!(late(&bed), "", "the hook of the killed promote went on");
    open(&bed);
    let after = bed.boss_after(&promoting);
    bed.judge(Some(&after));
}

#[test]
fn an_executor_killed_in_the_middle_of_a_promote_takes_the_promote_with_it() {
    let mut bed = Bed::start(&with_script(three(), "50-gate", GATE));
    let promoting = promoting(&mut bed);
    let executor = bed.node(promoting.index).executor().expect("it runs");
    kill(executor, Signal::SIGKILL).expect("killed");
    // Also the hook that the executor left running.
    bed.gone(promoting.index);
    demoted(&bed, &promoting);
    assert_eq!(late(&bed), "", "the hook of the killed promote went on");
    open(&bed);
    let after = bed.boss_after(&promoting);
    assert_ne!(after.name, promoting.name);
    bed.judge(Some(&after));
}

/// Waits until a node is in the middle of its promote hooks.
fn promoting(bed: &mut Bed) -> Acting {
    bed.until("a node that promotes", |seen| {
        seen.iter().enumerate().find_map(|(index, seen)| {
            let status = seen.status().filter(|it| it.this.phase == Phase::Promoting)?;
            let boss = status.boss.as_ref().filter(|boss| boss.node == status.node)?;
            Some(Acting { index, name: boss.node.clone(), epoch: boss.epoch })
        })
    });
    until("the gate, which comes after the witness", || {
        let log = fs::read_to_string(bed.dir().join("gate.log")).unwrap_or_default();
        (!log.is_empty()).then_some(())
    });
    let line = until("the witness's promote", || {
        bed.lines().into_iter().rev().find(|line| line.event == "promote")
    });
    let index = bed.index_of(&line.node).expect("one of ours");
    Acting { index, name: line.node, epoch: line.epoch.expect("a promote has one") }
}

/// Waits for the end of a node's demote, and returns its time.
pub(crate) fn demoted(bed: &Bed, node: &Acting) -> u64 {
    until("the end of the demote", || {
        let its = |line: &&harness::judge::Line| {
            let is_end = line.edge == harness::judge::Edge::End;
            line.node == node.name && line.event == "demote" && is_end
        };
        bed.lines().iter().find(its).map(|line| line.at_ns)
    })
}

fn open(bed: &Bed) {
    fs::write(bed.dir().join("open"), "").expect("our own directory");
}

fn late(bed: &Bed) -> String {
    fs::read_to_string(bed.dir().join("late.log")).unwrap_or_default()
}
