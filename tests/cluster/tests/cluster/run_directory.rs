//! Run directories that are full or read-only, or in which the marker cannot be written (PROTOCOL.md 4, X5).

use std::fs;
use std::path::PathBuf;

use control::interface::{Resign, Switchover};
use control::model::{Level, Status};
use harness::judge::Line;
use harness::{Bed, Seen, until};
use nix::sys::signal::{Signal, kill};

use crate::bad_disk::SmallDisk;
use crate::hooks_under_fire::{does, jobs};
use crate::steps::whole;
use crate::three;

#[test]
fn a_boss_with_a_full_run_directory_says_so_and_hands_over_in_order() {
    let mut bed = Bed::prepare(&three());
    let Some(disk) = SmallDisk::of_run(&bed, 1) else {
        println!("SKIPPED a_boss_with_a_full_run_directory: no right to mount a file system");
        return;
    };
    bed.start_all().expect("started");
    let before = bed.make_boss(1);
    let executor = bed.node(1).executor();
    let full = |bed: &mut Bed, wanted: bool| {
        bed.until(&format!("the run directory is full: {wanted}"), |seen| {
            let posture = &seen[1].status()?.posture;
            let told = posture.reasons.iter().any(|reason| reason.contains("is full: state.json"));
            (told == wanted && (!told || posture.level == Level::Degraded)).then_some(())
        });
    };
    disk.fill(&bed, 1);
    full(&mut bed, true);
    bed.agree_on(&before);
    bed.client(1).resign(&Resign { force: None }).expect("two others could");
    let after = bed.boss_after(&before);
    let log = fs::read_to_string(bed.node(1).log()).expect("readable");
    assert!(!log.contains("at once"), "it was no emergency: {log}");
    disk.empty(&bed, 1);
    full(&mut bed, false);
    assert_eq!(bed.node(1).executor(), executor, "it was not restarted");
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

#[test]
fn a_boss_whose_main_process_is_killed_demotes_although_its_run_directory_is_read_only() {
    let mut bed = Bed::prepare(&three());
    let Some(disk) = SmallDisk::of_run(&bed, 1) else {
        return println!("SKIPPED a_boss_whose_main_process_is_killed: no right to mount");
    };
    bed.start_all().expect("started");
    let before = bed.make_boss(1);
    let (name, earlier) = (bed.node(1).name.clone(), bed.lines().len());
    let read_only = disk.read_only();
    kill(bed.node(1).executor().expect("it runs"), Signal::SIGKILL).expect("it runs");
    until("its demote", || {
        let demotes = |line: &Line| line.node == name && line.event == "demote";
        bed.lines()[earlier..].iter().any(demotes).then_some(())
    });
    drop(read_only);
    let after = bed.boss_after(&before);
    bed.judge(Some(&after));
}

#[test]
fn a_promote_that_cannot_be_recorded_runs_no_hook_and_all_show_why() {
    let mut plan = three();
    plan.election = "hold-off = \"10m\"".to_owned();
    let mut bed = Bed::start(&plan);
    let before = whole(&mut bed);
    let index = (before.index + 1) % 3;
    let (name, marker) = (bed.node(index).name.clone(), break_marker(&bed, index));
    bed.client(before.index).switchover(&Switchover { to: name.clone() }).expect("it seems fit");
    // X5: it keeps the lease while it tries to record "idle".
    bed.logged(index, "cannot record that nothing is active");
    fs::remove_dir(&marker).expect("our own directory");
    let shows = |status: &Status| {
        let why = status.member(&name).and_then(|member| member.held_off.as_ref()?.why.as_ref());
        why.is_some_and(|why| why.contains("run/acting cannot be written"))
    };
    bed.until("the reason on all nodes", |seen| {
        seen.iter().all(|node| node.status().is_some_and(shows)).then_some(())
    });
    let after = bed.boss_after(&before);
    assert!(!bed.lines().iter().any(|line| line.node == name && line.event == "promote"));
    bed.judge(Some(&after));
}

#[test]
fn a_boss_that_cannot_record_its_demote_gives_way_and_votes() {
    let mut bed = Bed::start(&three());
    let before = whole(&mut bed);
    let marker = break_marker(&bed, before.index);
    bed.client(before.index).resign(&Resign { force: None }).expect("two others could");
    let after = bed.boss_after(&before);
    bed.logged(before.index, "cannot record that nothing is active");

    // Its next elector starts although the marker is not written.
    let elector = bed.elector_of(before.index);
    kill(elector, Signal::SIGKILL).expect("it runs");
    let alarms = bed.until("its next elector", |seen| {
        let status = seen[before.index].status()?;
        let is_new = status.pids.elector != elector.as_raw().cast_unsigned();
        let alarms: Vec<_> = status.alarms.iter().map(|it| it.text.clone()).collect();
        (is_new && alarms.iter().any(|it| it.contains("cannot record"))).then_some(alarms)
    });
    assert!(!alarms.iter().any(|it| it.contains("demote failed")), "{alarms:?}");
    bed.node(after.index).stop();
    assert!(bed.gone(after.index).expect("ended").success());
    let third = bed.boss_after(&after);
    assert_ne!(third.index, before.index);

    fs::remove_dir(&marker).expect("our own directory");
    let again = bed.make_boss(before.index);
    bed.judge(Some(&again));
}

#[test]
fn a_boss_that_is_stopped_and_cannot_record_its_demote_gives_way() {
    let mut bed = Bed::start(&three());
    let before = whole(&mut bed);
    let marker = break_marker(&bed, before.index);
    bed.node(before.index).stop();
    let after = bed.boss_after(&before);
    // Its stand-in repeats the clean-up until then.
    fs::remove_dir(&marker).expect("our own directory");
    assert_eq!(bed.gone(before.index).expect("ended").code(), Some(74));
    bed.judge(Some(&after));
}

#[test]
fn the_alarm_about_a_failed_demote_ends_although_its_success_cannot_be_recorded() {
    let mut bed = Bed::start(&jobs());
    let before = bed.make_boss(0);
    whole(&mut bed);
    does(&bed, 0, "demote", "exit 1");
    bed.client(0).resign(&Resign { force: None }).expect("two others could");
    let is_unsafe =
        |seen: &[Seen]| Some(seen[0].status()?.alarms.iter().any(|it| it.level == Level::Unsafe));
    bed.until("the alarm", |seen| is_unsafe(seen)?.then_some(()));
    bed.boss_after(&before);
    break_marker(&bed, 0);
    does(&bed, 0, "demote", "exit 0");
    bed.logged(0, "cannot record that nothing is active");
    bed.until("the end of the alarm", |seen| (!is_unsafe(seen)?).then_some(()));
}

/// Puts a directory in the place of the marker, and returns its path.
pub(crate) fn break_marker(bed: &Bed, index: usize) -> PathBuf {
    let marker = bed.node(index).dir.join("run/acting");
    fs::remove_file(&marker).and_then(|()| fs::create_dir(&marker)).expect("our own directory");
    marker
}
