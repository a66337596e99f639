//! `force-new-cluster` founds no cluster beside a record in a store (election/PROTOCOL.md, M7).

use std::fs;

use control::model::Phase;
use harness::observers::without;
use harness::store::{Mood, StoreServer, with_record};
use harness::{Bed, until};

use crate::hooks_under_fire::ctl;
use crate::pair::{
    promises, ready, start, start_with, two, with_observer, with_reader_keys, with_s3_keys,
};
use crate::reloading::reload;
use crate::steps::all_say;

/// M7: the other server leads by the record behind a cut link.
#[test]
fn a_server_that_could_not_check_the_store_founds_no_cluster_beside_the_record() {
    let (store, mut bed, boss) = start();
    let other = 1 - boss.index;
    bed.host_dies(other);
    fs::remove_file(bed.node(other).dir.join("state/store.json")).expect("it has checked");
    with_reader_keys(&bed);
    bed.set_isolated(other, true);
    bed.start_node(other).expect("started");
    bed.logged(other, "tie has no vote for this server");
    founds_only_without_the_record(&store, &mut bed, other);
}

/// M7: the other server could return, and win by the record.
#[test]
fn a_server_that_may_only_read_the_record_founds_no_cluster_beside_it() {
    let (store, mut bed, boss) = start();
    let other = 1 - boss.index;
    with_reader_keys(&bed);
    assert!(reload(&bed, other).taken);
    bed.host_dies(boss.index);
    // These are refused, so that the store counts as lost.
    promises(&store, 4);
    founds_only_without_the_record(&store, &mut bed, other);
}

/// M8: the backup is from a time without the store.
#[test]
fn a_server_with_the_state_of_its_time_alone_founds_no_cluster_beside_the_record() {
    let store = StoreServer::start();
    let mut bed = Bed::prepare(&with_record(two(), &store.address("web")));
    let (file, dir) = (bed.node(0).config(), bed.node(0).dir.clone());
    let whole = fs::read_to_string(&file).expect("a file");
    fs::write(&file, without(&whole, &["beta", "tie"])).expect("ours");
    let (state, backup, copy) =
        (dir.join("state"), dir.join("backup"), dir.join("tls/node.cluster"));
    bed.start_node(0).expect("started");
    bed.boss();
    bed.node(0).stop();
    bed.gone(0);
    fs::rename(&state, &backup).and_then(|()| fs::remove_file(&copy)).expect("ours");

    fs::write(&file, whole).expect("ours");
    with_s3_keys(&bed);
    bed.start_all().expect("started");
    ready(&mut bed);
    let has_three_votes = |text: &String| text.contains(": alpha beta tie\n");
    until("a copy of the pair", || fs::read_to_string(&copy).ok().filter(has_three_votes));
    bed.node(0).stop();
    bed.gone(0);
    fs::remove_dir_all(&state).and_then(|()| fs::rename(&backup, &state)).expect("ours");
    bed.set_isolated(0, true);
    bed.start_node(0).expect("started");
    bed.status_of(0);
    let (code, told) = ctl(&bed, 0, &["force-new-cluster", "--confirm", "test"]);
    assert!(code == Some(1) && told.contains("cannot look there for another boss"), "{told}");
}

/// M7: the two servers go on behind a cut link.
#[test]
fn an_observer_founds_no_cluster_beside_the_record() {
    let store = StoreServer::start();
    let mut bed = with_observer(&store);
    bed.start_all().expect("started");
    ready(&mut bed);
    bed.set_isolated(2, true);
    founds_only_without_the_record(&store, &mut bed, 2);
}

/// M7: the operator is wrong about the other server, which notices the deletion only at its next renewal.
#[test]
fn no_cluster_is_founded_while_the_promise_of_a_deleted_record_may_last() {
    let mut plan = two();
    plan.timing += "\nlease = \"4s\"";
    let (store, mut bed, boss) = start_with(plan);
    let other = 1 - boss.index;
    bed.set_isolated(other, true);
    promises(&store, 2);
    until("a new cluster", || {
        // The last write may still be under way.
        store.delete("web");
        let (code, _) = ctl(&bed, other, &["force-new-cluster", "--confirm", "test"]);
        (code == Some(0)).then_some(())
    });
    assert_eq!(bed.status_of(boss.index).this.phase, Phase::Idle, "the boss has not let go");
    let next = bed.until("the founder as boss", harness::acting);
    bed.judge(Some(&next));
}

/// Its election does not read the record any more.
#[test]
fn a_former_voter_founds_a_cluster_when_the_record_is_deleted() {
    let (store, mut bed, boss) = start();
    let other = 1 - boss.index;
    let name = bed.node(other).name.clone();
    until("an observer", || {
        let (code, _) = ctl(&bed, boss.index, &["member", "set-kind", &name, "observer"]);
        (code == Some(0)).then_some(())
    });
    all_say(&mut bed, "that it has no vote", |it| it.member(&name).is_some_and(|it| !it.voter));
    bed.host_dies(boss.index);
    founds_only_without_the_record(&store, &mut bed, other);
}

#[test]
fn the_last_server_of_a_pair_founds_a_cluster_if_it_cannot_check_a_lost_store() {
    let (store, mut bed, boss) = start();
    let other = bed.node(1 - boss.index).name.clone();
    bed.host_dies(1 - boss.index);
    let order = |bed: &Bed, command: &[&str]| {
        until(&command.join(" "), || (ctl(bed, boss.index, command).0 == Some(0)).then_some(()));
    };
    order(&bed, &["member", "remove", &other]);
    bed.host_dies(boss.index);
    store.set(Mood::Away);
    fs::remove_file(bed.node(boss.index).dir.join("state/store.json")).expect("it has checked");
    bed.start_node(boss.index).expect("started");
    order(&bed, &["force-new-cluster", "--confirm", "test"]);
    let next = bed.boss_after(&boss);
    bed.judge(Some(&next));
}

fn founds_only_without_the_record(store: &StoreServer, bed: &mut Bed, index: usize) {
    let found = |bed: &Bed| ctl(bed, index, &["force-new-cluster", "--confirm", "test"]);
    until("a refusal for the record", || {
        let (code, said) = found(bed);
        assert_ne!(code, Some(0), "{said}");
        said.contains("another server may be the boss by it").then_some(())
    });
    for other in (0..bed.size()).filter(|other| *other != index) {
        if bed.node_mut(other).is_running() {
            bed.host_dies(other);
        }
    }
    until("a new cluster", || {
        // A write of the other server may still be under way.
        store.delete("web");
        (found(bed).0 == Some(0)).then_some(())
    });
    let boss = bed.boss();
    bed.judge(Some(&boss));
}
