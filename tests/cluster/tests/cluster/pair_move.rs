//! The record of two servers moves to another store, by the steps of boss-witness(7).

use std::time::SystemTime;
use std::{fs, io};

use bossctl::ca;
use control::model::{Level, Member, Status};
use harness::store::{Mood, StoreServer, TIE};
use harness::{Acting, Bed, until};

use crate::members::changed;
use crate::pair::{ready, start, tie, with_credentials};
use crate::reloading::reload;
use crate::remedies::edit;
use crate::renewing::let_sign;
use crate::steps::{all_say, stop_all};

/// Moves the record to a new store, and waits until both servers know that.
fn move_from(old: &StoreServer, bed: &mut Bed) -> StoreServer {
    let new = StoreServer::start();
    let address = new.address("web");
    for index in 0..bed.size() {
        edit(&bed.node(index).config(), &old.address("web"), &address);
        assert!(reload(bed, index).taken);
    }
    changed(bed, 0, &["set-address", TIE, &address]);
    all_say(bed, "the new address", |status| tie(status).is_some_and(|tie| tie.address == address));
    new
}

/// The status becomes SAFE with the same boss. Once the record is free, the other server can take over.
fn fails_over_when_safe(bed: &mut Bed, boss: &Acting) {
    all_say(bed, "SAFE", |status| status.posture.level == Level::Safe);
    assert_eq!(&ready(bed), boss);
    bed.host_dies(boss.index);
    let next = bed.boss_after(boss);
    bed.judge(Some(&next));
}

#[test]
fn the_old_store_is_not_needed_after_a_move() {
    let (old, mut bed, boss) = start();
    let _new = move_from(&old, &mut bed);
    old.set(Mood::Away);
    fails_over_when_safe(&mut bed, &boss);
}

#[test]
fn the_record_that_a_later_cluster_has_left_gets_no_vote_until_it_is_deleted() {
    let (store, mut bed, boss) = start();
    let (web, trial) = (store.address("web"), store.address("trial"));
    let exchange = |bed: &mut Bed, addresses: [&str; 2], [aside, back]: [&str; 2]| {
        stop_all(bed);
        for dir in [0, 1].map(|index| &bed.node(index).dir) {
            edit(&dir.join("cluster.toml"), addresses[0], addresses[1]);
            for part in ["state", "tls/node.cluster", "run/acting"] {
                let moved = |end: &str| dir.join(format!("{part}.{end}"));
                fs::rename(dir.join(part), moved(aside)).expect("ours");
                // The trial has nothing to put back.
                let _ = fs::rename(moved(back), dir.join(part));
            }
        }
        bed.start_all().expect("started");
        ready(bed)
    };
    // The first term of a cluster is the time of day. A restart adds a few.
    let wall_s = || SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    until("a later time", || (wall_s() > boss.epoch + 12).then_some(()));
    let later = exchange(&mut bed, [&web, &trial], ["real", "trial"]);
    let boss = exchange(&mut bed, [&trial, &web], ["trial", "real"]);
    assert!(boss.epoch < later.epoch, "{boss:?}, {later:?}");

    changed(&bed, 0, &["set-address", TIE, &trial]);
    all_say(&mut bed, "what to do", |it| it.posture.reasons.concat().contains("delete the object"));
    store.delete("trial");
    assert!(reload(&bed, boss.index).taken);
    all_say(&mut bed, "its vote", |status| tie(status).is_some_and(Member::votes_now));
}

#[test]
fn a_move_ends_the_wait_of_a_new_authority_for_a_lost_store() {
    let (old, mut bed, boss) = start();
    let (follower, authority) = (1 - boss.index, bed.dir().join("ca"));
    let_sign(&bed, follower, &authority);
    old.set(Mood::Away);
    assert!(reload(&bed, follower).taken);
    ca::replace(&authority, &mut io::sink()).expect("made");
    // Each step has its own time limit.
    bed.logged(boss.index, "was renewed");
    bed.logged(follower, "until the record in tie is signed anew");
    let _new = move_from(&old, &mut bed);
    bed.logged(follower, "the authority is replaced");
    fails_over_when_safe(&mut bed, &boss);
}

#[test]
fn the_status_names_the_next_step_for_the_credentials_of_another_kind_of_store() {
    let (_store, mut bed, boss) = start();
    with_credentials(&bed, "user = boss\npassword = of-etcd\n");
    assert!(reload(&bed, 1 - boss.index).taken);
    let is_advice = |text: &String| text.contains("another kind of store");
    all_say(&mut bed, "the next step", |it: &Status| it.posture.reasons.iter().any(is_advice));
}
