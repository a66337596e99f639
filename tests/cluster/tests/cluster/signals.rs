//! Signals that reach the other processes of a boss too, as from `pkill`.

use std::fs;

use harness::{Bed, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};

use crate::deaths::{demoted, with_option};
use crate::three;

fn catches(pid: Pid, signal: Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    caught.is_some_and(|mask| mask & (1 << (signal as i32 - 1)) != 0)
}

/// Returns the stand-in of a node, once it waits for the end of its executor.
pub(crate) fn waiting_stand_in(bed: &Bed, index: usize) -> Option<Pid> {
    let waits = |pid: &Pid| {
        let wait = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        catches(*pid, Signal::SIGCONT) && wait.contains(") S ")
    };
    with_option(bed, index, "--stand-in").filter(waits)
}

/// If a process ends, the kernel may send SIGHUP to its stopped children in other process groups. That
/// depends on which process adopts them, so this test sends it as well.
#[test]
fn the_stand_in_demotes_although_it_was_stopped_together_with_its_executor() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let stand_in = until("a stand-in that waits", || waiting_stand_in(&bed, boss.index));
    let executor = bed.node(boss.index).executor().expect("it runs");
    let elector = bed.elector_of(boss.index);
    bed.node_mut(boss.index).set_frozen(true);
    // If this test is slow, the kernel's timer has killed the executor, and all of them have ended.
    for signal in [Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGQUIT, Signal::SIGPWR] {
        let _ = kill(stand_in, signal);
    }
    // Otherwise the elector could clean up.
    for pid in [elector, executor] {
        let _ = kill(pid, Signal::SIGKILL);
    }
    demoted(&bed, &boss);
    bed.node_mut(boss.index).set_frozen(false);
    let after = bed.boss_after(&boss);
    bed.judge(Some(&after));
}

#[test]
fn a_stopped_process_that_waits_to_become_the_demote_hook_does_not_delay_the_demote() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    until("a gate that waits", || {
        kill(with_option(&bed, boss.index, "--gate")?, Signal::SIGSTOP).ok()
    });
    bed.set_isolated(boss.index, true);
    demoted(&bed, &boss);
    bed.set_isolated(boss.index, false);
    let after = bed.boss_after(&boss);
    bed.judge(Some(&after));
}

#[test]
fn a_boss_whose_processes_all_get_sigquit_demotes() {
    // A shell lets a job in the background ignore this signal. Only a child of a process that catches
    // it has the default again.
    let runtime = Builder::new_current_thread().enable_io().build().expect("a runtime");
    let _caught = runtime.block_on(async { signal(SignalKind::quit()) }).expect("a handler");
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let stand_in = until("a stand-in that waits", || {
        with_option(&bed, boss.index, "--stand-in").filter(|pid| catches(*pid, Signal::SIGQUIT))
    });
    let gate = until("a gate that waits", || with_option(&bed, boss.index, "--gate"));
    let executor = bed.node(boss.index).executor().expect("it runs");
    let elector = bed.elector_of(boss.index);
    // Otherwise the executor could demote when the elector ends, or the elector could clean up.
    bed.node_mut(boss.index).set_frozen(true);
    for pid in [stand_in, gate, elector, executor] {
        let _ = kill(pid, Signal::SIGQUIT);
    }
    bed.node_mut(boss.index).set_frozen(false);
    demoted(&bed, &boss);
    let after = bed.boss_after(&boss);
    bed.judge(Some(&after));
    let ended = bed.gone(boss.index);
    assert!(ended.is_some_and(|it| !it.success()), "{ended:?}");
}
