//! Checks of a store on which two servers rely: the weekly one, and one by hand.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use control::model::Status;
use harness::store::{Mood, StoreServer};
use harness::{Bed, until};

use crate::pair::{promises, start, tie};
use crate::steps::{all_say, renewals};

/// Restarts a follower with a check of the store that is overdue, while the store is in this mood.
fn begin_weekly_check(bed: &mut Bed, follower: usize, store: &StoreServer, mood: Mood) {
    let file = bed.node(follower).dir.join("state/store.json");
    let text = until("the result of the first check", || fs::read(&file).ok());
    let mut result: serde_json::Value = serde_json::from_slice(&text).expect("JSON");
    result["checked_s"] = 1.into();
    fs::write(&file, result.to_string()).expect("our own file");
    bed.node(follower).stop();
    bed.gone(follower);
    store.set(mood);
    bed.start_node(follower).expect("started");
}

#[test]
fn a_weekly_check_makes_way_for_a_failover_and_is_repeated_later() {
    let (store, mut bed, first) = start();
    let follower = 1 - first.index;
    let write = format!("PUT web.check-{}", bed.node(follower).name);
    let before = store.count(&write);
    begin_weekly_check(&mut bed, follower, &store, Mood::Serial(Duration::from_millis(50)));
    until("the first race", || (store.count(&write) > before + 32).then_some(()));
    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    let logged = bed.logged(follower, "the weekly check has no result");
    assert!(logged.contains("the other server was lost"), "{logged}");

    store.set(Mood::Good);
    bed.start_node(first.index).expect("started");
    let checked_s = |status: &Status| tie(status)?.store.as_ref()?.checked_s;
    bed.until("the next check", |seen| (checked_s(seen[follower].status()?)? > 1).then_some(()));
    bed.judge(Some(&second));
}

#[test]
fn a_boss_that_acts_alone_stays_while_an_operator_checks_a_small_store() {
    let (store, mut bed, first) = start();
    bed.host_dies(first.index);
    let boss = bed.boss_after(&first);
    store.set(Mood::Serial(Duration::from_millis(50)));
    let mut command = Command::new(harness::bossd());
    command.arg("--check-store").arg(bed.node(boss.index).config()).stdout(Stdio::null());
    let mut check = command.spawn().expect("it runs");
    // These are three renewals at least, because a late write is sent twice.
    promises(&store, 6);
    let is_running = check.try_wait().expect("our own child").is_none();
    check.kill().and_then(|()| check.wait()).expect("our own child");
    assert!(is_running, "the check has ended early");
    renewals(&mut bed, &boss, 5);
    bed.judge(Some(&boss));
}

#[test]
fn a_weekly_check_without_a_result_is_reported_and_the_next_one_finds_the_fault() {
    let (store, mut bed, boss) = start();
    let follower = 1 - boss.index;
    begin_weekly_check(&mut bed, follower, &store, Mood::HidesRefusals);
    let logged = bed.logged(follower, "the weekly check has no result");
    assert!(logged.contains("503"), "{logged}");
    let is_told = |it: &String| it.contains("has passed no check since 1970") && it.contains("503");
    all_say(&mut bed, "the reason", |status| status.posture.reasons.iter().any(is_told));
    store.set(Mood::IgnoresConditions);
    bed.logged(follower, "tie cannot be a witness");
}
