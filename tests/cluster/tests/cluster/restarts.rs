//! Restarts of all nodes, at once and one by one.

use std::time::Instant;

use control::history::{Entry, History};
use control::interface::Resign;
use harness::{Bed, bossd, until};
use nix::sys::signal::{Signal, kill};

use crate::bad_disk::SmallDisk;
use crate::{three, with_script};

#[test]
fn all_nodes_can_lose_power_at_once() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    for index in 0..bed.size() {
        bed.host_dies(index);
    }
    bed.judge(None);
    bed.start_all().expect("started");
    let after = bed.boss_after(&before);
    bed.judge(Some(&after));
}

#[test]
fn all_nodes_can_be_stopped_and_started() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    for index in 0..bed.size() {
        bed.node(index).stop();
    }
    for index in 0..bed.size() {
        assert!(bed.gone(index).expect("ended").success());
    }
    bed.judge(None);
    bed.start_all().expect("started");
    let after = bed.boss_after(&before);
    bed.judge(Some(&after));
}

#[test]
fn nodes_can_be_restarted_one_by_one() {
    let mut bed = Bed::start(&three());
    let mut boss = bed.boss();
    for index in 0..bed.size() {
        bed.node(index).stop();
        assert!(bed.gone(index).expect("ended").success());
        // The remaining two agree, and do not need the third.
        boss = bed.until("a boss of two", |seen| {
            harness::agreed(seen).filter(|acting| acting.epoch >= boss.epoch)
        });
        bed.start_node(index).expect("started");
        bed.agree_on(&boss.clone());
    }
    bed.judge(Some(&boss));
}

#[test]
fn a_start_in_a_full_run_directory_is_worth_another_try() {
    let mut bed = Bed::prepare(&three());
    let Some(disk) = SmallDisk::of_run_without_space(&bed, 0) else {
        println!("SKIPPED a_start_in_a_full_run_directory: no right to mount a file system");
        return;
    };
    let node = bed.node(0);
    let output = node.command(&bossd()).arg("--config").arg(node.config()).output();
    let output = output.expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("No space left on device"), "{said}");
    // The service manager starts it again after this status.
    assert_eq!(output.status.code(), Some(74), "{said}");
    drop(disk);
    bed.start_all().expect("started");
    let boss = bed.boss();
    bed.judge(Some(&boss));
}

#[test]
fn a_restarted_follower_still_tells_when_each_boss_began() {
    let mut bed = Bed::start(&three());
    let first = bed.boss();
    bed.client(first.index).resign(&Resign { force: None }).expect("two others could");
    let boss = bed.boss_after(&first);
    let follower = 3 - first.index - boss.index;
    let history = |bed: &Bed| -> Vec<Entry> {
        let document = bed.client(follower).history().expect("it answers");
        serde_json::from_value::<History>(document).expect("a history").entries
    };
    let before = history(&bed);
    bed.node(follower).stop();
    assert!(bed.gone(follower).expect("ended").success());
    let restarted = Instant::now();
    bed.start_node(follower).expect("started");
    bed.until("the boss has acted for longer than the follower runs", |seen| {
        let since_ms = seen[follower].status()?.boss.as_ref()?.since_ms?;
        (u128::from(since_ms) > restarted.elapsed().as_millis()).then_some(())
    });
    let after = history(&bed);
    assert_eq!(after.len(), before.len());
    for (before, after) in before.iter().zip(&after) {
        assert_eq!((after.epoch, after.from_start), (before.epoch, before.from_start));
        // The other members saw it a moment earlier or later.
        let began = before.seen_s.zip(after.seen_s);
        let is_same = began.is_some_and(|(before, after)| before.abs_diff(after) <= 2);
        assert!(is_same && after.acted_ms.is_some(), "{before:?}, after the restart {after:?}");
    }
    bed.judge(Some(&boss));
}

#[test]
fn a_second_term_does_not_wait_for_an_elector_that_hangs() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let hangs = (boss.index + 1) % 3;
    let elector = bed.elector_of(hangs);
    kill(elector, Signal::SIGSTOP).expect("stopped");
    bed.node(hangs).stop();
    bed.logged(hangs, "stopping: demoting and handing over");
    assert!(bed.node_mut(hangs).is_running(), "it waits for its elector");
    bed.node(hangs).stop();
    bed.logged(hangs, "stopping at once");
    assert!(bed.gone(hangs).expect("ended").success());
    bed.judge(Some(&boss));
}

#[test]
fn one_transition_id_runs_through_log_hooks_and_history() {
    const NOTE: &str =
        "#!/bin/sh\necho \"$1 $BOSS_TRANSITION\" >> \"${0%/*}/../../transitions.log\"\n";
    let mut bed = Bed::start(&with_script(three(), "50-note", NOTE));
    let boss = bed.boss();
    let id = format!("{}-{}-promote", boss.name, boss.epoch);
    let noted = until("the hook's note", || {
        std::fs::read_to_string(bed.dir().join("transitions.log"))
            .ok()
            .filter(|text| !text.is_empty())
    });
    assert!(noted.lines().any(|line| line == format!("promote {id}")), "{noted}");
    // The line of the elector, which was elected or got a handover from the first boss; then the
    // line of the executor.
    bed.logged(boss.index, &format!("transition=\"{id}\""));
    bed.logged(boss.index, "promoted in");
    let status = bed.status_of(boss.index);
    assert_eq!(status.history.first().map(|entry| entry.transition.as_str()), Some(id.as_str()));
    bed.judge(Some(&boss));
}
