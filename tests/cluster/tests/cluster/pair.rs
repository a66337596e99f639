//! Two servers whose third vote is a record in a store (election/PROTOCOL.md 6, N1 to N12). The link
//! between them can be cut while both reach the store.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use bossctl::playground::cluster::Plan;
use control::model::{Kind, Level, Member, Standing, Status};
use harness::store::{Mood, READER, StoreServer, TIE, is_free, with_record};
use harness::{Acting, Bed, agreed, until, until_closely};

use crate::bad_disk::SmallDisk;
use crate::disk::same_version;
use crate::hooks_under_fire::ctl;
use crate::reloading::reload;
use crate::steps::{all_say, nobody_acts, renewals};

/// In the credentials, and nowhere else.
const SECRET: &str = "hunter2hunter3";

/// Prepares two servers with a record at this address, which needs no credentials.
pub(crate) fn prepare(address: &str) -> Bed {
    Bed::prepare(&with_record(two(), address))
}

pub(crate) fn two() -> Plan {
    Plan { timing: "profile = \"pair\"".to_owned(), ..harness::plan(&["alpha", "beta"]) }
}

/// Starts two servers with a record in a store that wants credentials, and waits until each of them
/// can lose the other.
pub(crate) fn start() -> (StoreServer, Bed, Acting) {
    start_with(two())
}

pub(crate) fn start_with(plan: Plan) -> (StoreServer, Bed, Acting) {
    let store = StoreServer::start();
    let mut bed = Bed::prepare(&with_record(plan, &store.address("web")));
    with_s3_keys(&bed);
    bed.start_all().expect("started");
    // Each server checks it for itself, and the boss does not wait for the other one.
    all_say(&mut bed, "that it has checked the store", |status| {
        tie(status).and_then(|tie| tie.store.as_ref()?.checked_s).is_some()
    });
    let boss = ready(&mut bed);
    (store, bed, boss)
}

pub(crate) fn with_s3_keys(bed: &Bed) {
    with_credentials(bed, &format!("aws_access_key_id = boss\naws_secret_access_key = {SECRET}\n"));
}

/// These keys may not write.
pub(crate) fn with_reader_keys(bed: &Bed) {
    with_credentials(bed, &format!("aws_access_key_id = {READER}\naws_secret_access_key = x\n"));
}

pub(crate) fn with_credentials(bed: &Bed, text: &str) {
    for index in 0..bed.size() {
        let file = bed.node(index).dir.join("store.key");
        fs::write(&file, text).expect("our own directory");
        fs::set_permissions(&file, Permissions::from_mode(0o600)).expect("our own file");
    }
}

/// Waits for a boss for which the record has a vote, but no promise: without one, the other server
/// takes over at once.
pub(crate) fn ready(bed: &mut Bed) -> Acting {
    bed.until("a record with a vote and without a promise", |seen| {
        let boss = agreed(seen)?;
        let status = seen[boss.index].status()?;
        let life = tie(status)?.incarnation.as_ref()?;
        let is_bound = seen.iter().all(|seen| {
            seen.status().and_then(tie).is_some_and(|tie| tie.incarnation.as_ref() == Some(life))
        });
        (is_bound && is_free(status)).then_some(boss)
    })
}

pub(crate) fn tie(status: &Status) -> Option<&Member> {
    status.member(TIE)
}

/// Waits until the promise in the record was renewed so often. A third of it is between two renewals.
pub(crate) fn promises(store: &StoreServer, often: usize) {
    let before = store.count("PUT web");
    until("renewed promises", || (store.count("PUT web") >= before + often).then_some(()));
}

/// Checks that the credentials are in no log, status or report.
fn are_secret(bed: &mut Bed) {
    let mut told = format!("{:?}", bed.statuses());
    for index in 0..bed.size() {
        told += &fs::read_to_string(bed.node(index).log()).expect("its log");
        told += &bed.check(index).expect("a valid configuration");
    }
    assert!(told.contains(TIE) && !told.contains(SECRET), "{told}");
}

#[test]
fn two_servers_start_together_and_then_each_can_lose_the_other() {
    let store = StoreServer::start();
    let mut bed = prepare(&store.address("web"));
    with_s3_keys(&bed);
    bed.start_node(0).expect("started");
    // It reads the record again each time it asks for votes.
    bed.until("a server that has asked for votes several times", |seen| {
        let status = seen[0].status()?;
        assert_ne!(status.this.standing, Standing::Leader, "it could found a second cluster");
        let checked = tie(status)?.store.as_ref()?.checked_s;
        (checked.is_some() && store.count("GET web") > 3).then_some(())
    });
    assert_eq!(store.count("PUT web"), 0, "a server alone begins no record");
    bed.start_node(1).expect("started");
    let first = ready(&mut bed);

    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    renewals(&mut bed, &second, 20);
    bed.start_node(first.index).expect("started");
    assert_eq!(ready(&mut bed), second);

    bed.host_dies(first.index);
    renewals(&mut bed, &second, 20);
    bed.judge(Some(&second));
    are_secret(&mut bed);
}

#[test]
fn the_boss_stays_if_the_link_between_two_servers_is_cut() {
    let (store, mut bed, boss) = start();
    let other = 1 - boss.index;
    bed.set_isolated(boss.index, true);
    // For longer than a single promise lasts.
    promises(&store, 5);
    renewals(&mut bed, &boss, 5);
    // Not while it reads the record again, because the promise that it knows is over.
    bed.until("the reason why the other server does not act", |seen| {
        let reasons = &seen[other].status()?.posture.reasons;
        reasons.iter().any(|reason| reason.contains("has a promise in tie")).then_some(())
    });
    let hint = format!("none known, but {} may be it", boss.name);
    until(&hint, || ctl(&bed, other, &["status"]).1.contains(&hint).then_some(()));
    let hint = format!("{} may be the boss: it has a promise", boss.name);
    until(&hint, || ctl(&bed, other, &["explain", &boss.name]).1.contains(&hint).then_some(()));
    until("the other server shows that the record is in use", || {
        let (_, said) = ctl(&bed, other, &["status"]);
        said.lines().any(|line| line.contains(TIE) && line.contains("in use")).then_some(())
    });
    bed.set_isolated(boss.index, false);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_boss_that_is_cut_off_and_drained_gives_way_to_the_other_server() {
    let (store, mut bed, first) = start();
    bed.set_isolated(first.index, true);
    promises(&store, 1);
    until("it is drained", || {
        (ctl(&bed, first.index, &["drain", "--force", &first.name]).0 == Some(0)).then_some(())
    });
    bed.until("it says what it waits for", |seen| {
        let notes = &seen[first.index].status()?.notes;
        notes.iter().any(|note| note.contains("so that the other one can take over")).then_some(())
    });
    bed.until("the other server acts", |seen| {
        harness::acting(seen).filter(|acting| acting.index != first.index)
    });
    bed.set_isolated(first.index, false);
    let next = bed.boss_after(&first);
    bed.judge(Some(&next));
}

#[test]
fn a_server_that_is_alone_does_not_give_way_beyond_the_end_of_its_drain() {
    let (store, mut bed, first) = start();
    bed.host_dies(1 - first.index);
    promises(&store, 1);
    until("it is drained", || {
        let words = ["drain", "--force", "--for", "8s", &first.name];
        (ctl(&bed, first.index, &words).0 == Some(0)).then_some(())
    });
    bed.logged(first.index, "so this server waits for the other one no longer");
    let next = bed.boss_after(&first);
    bed.judge(Some(&next));
}

/// Prepares a pair with the observer gamma.
pub(crate) fn with_observer(store: &StoreServer) -> Bed {
    let timing = "profile = \"pair\"".to_owned();
    let mut plan = Plan { timing, ..harness::plan(&["alpha", "beta", "gamma"]) };
    plan.members[2].kind = Kind::Observer;
    let bed = Bed::prepare(&with_record(plan, &store.address("web")));
    with_s3_keys(&bed);
    bed
}

#[test]
fn a_pair_is_not_safe_before_its_new_voter_has_checked_the_store() {
    let store = StoreServer::start();
    let mut bed = with_observer(&store);
    bed.start_all().expect("started");
    let boss = ready(&mut bed);
    let changes = |bed: &Bed, command: &[&str]| {
        until("a change", || (ctl(bed, boss.index, command).0 == Some(0)).then_some(()));
    };
    changes(&bed, &["member", "remove", &bed.node(1 - boss.index).name]);
    // The check takes many requests.
    store.set(Mood::Slow(Duration::from_millis(100)));
    changes(&bed, &["member", "set-kind", "gamma", "voter"]);
    let votes = |status: &Status| status.member("gamma").is_some_and(Member::votes_now);
    let status = until_closely("its vote", || Some(bed.status_of(boss.index)).filter(votes));
    let told = status.posture.reasons.concat();
    assert!(told.contains("gamma cannot use tie"), "{told}");
    store.set(Mood::Good);
    bed.until("SAFE", |seen| {
        (seen[boss.index].status()?.posture.level == Level::Safe).then_some(())
    });
}

/// M7: the replaced server does not know the one that has signed the record.
#[test]
fn a_replaced_server_does_not_found_a_cluster_beside_the_record_of_its_successor() {
    let store = StoreServer::start();
    let mut bed = with_observer(&store);
    bed.start_all().expect("started");
    let boss = ready(&mut bed);
    let old = 1 - boss.index;
    bed.host_dies(old);
    let name = bed.node(old).name.clone();
    for command in [&["member", "remove", &name][..], &["member", "set-kind", "gamma", "voter"]] {
        until("a change of members", || {
            (ctl(&bed, boss.index, command).0 == Some(0)).then_some(())
        });
    }
    bed.until("a successor", |seen| {
        let status = seen[boss.index].status().filter(|status| is_free(status))?;
        (status.posture.level == Level::Safe).then_some(())
    });
    bed.host_dies(boss.index);
    let last = bed.boss_after(&boss);
    // Otherwise gamma tells it that it was removed.
    bed.set_isolated(old, true);
    bed.start_node(old).expect("started");
    bed.logged(old, "gamma of cluster test wrote the record");

    let found = || ctl(&bed, old, &["force-new-cluster", "--confirm", "test"]);
    let (code, said) = until("an answer", || Some(found()).filter(|(code, _)| *code != Some(75)));
    assert!(code == Some(1) && said.contains("see `bossctl status` on gamma"), "{said}");
    bed.judge(Some(&last));
    bed.host_dies(last.index);
    store.delete("web");
    until("a new cluster", || {
        (ctl(&bed, old, &["force-new-cluster", "--confirm", "test"]).0 == Some(0)).then_some(())
    });
}

#[test]
fn an_observer_learns_from_the_leader_how_the_store_is() {
    let store = StoreServer::start();
    let mut bed = with_observer(&store);
    // It needs no credentials.
    fs::remove_file(bed.node(2).dir.join("store.key")).expect("our own file");
    bed.start_all().expect("started");
    let boss = ready(&mut bed);
    all_say(&mut bed, "a safe cluster", |status| status.posture.level == Level::Safe);
    for line in ["checking tie: it has no vote", "tie has passed its check"] {
        bed.logged(boss.index, line);
    }
    assert!(!bed.node(2).dir.join("state/store.json").exists(), "it has checked the store");
    let authority = bed.dir().join("ca");
    let create = ["token", "create", "--authority", authority.to_str().expect("plain"), "--for"];
    let (code, said) = ctl(&bed, boss.index, &[&create[..], &["delta", "--voter"]].concat());
    assert!(code == Some(1) && said.contains("add delta as an observer"), "{said}");
    let (code, said) = ctl(&bed, boss.index, &[&create[..], &["delta"]].concat());
    assert_eq!(code, Some(0), "{said}");
    bed.host_dies(1 - boss.index);
    all_say(&mut bed, "a quorum with the store", |status| {
        status.quorum.connected == 2 && status.posture.level == Level::Degraded
    });
    let explained = bed.client(2).explanation(None).expect("explained");
    let prospect = explained["if_lost"].as_str().expect("a text");
    assert!(prospect.ends_with("ask a server with a vote"), "{prospect}");
    let (_, shown) = ctl(&bed, 2, &["status"]);
    assert!(shown.contains(TIE) && !shown.contains("not needed"), "{shown}");
    bed.host_dies(boss.index);
    all_say(&mut bed, "no leader", |status| status.members.iter().all(|it| !it.leader));
}

#[test]
fn an_observer_that_reaches_both_servers_learns_of_the_cut_between_them() {
    let store = StoreServer::start();
    let mut bed = with_observer(&store);
    bed.start_all().expect("started");
    let boss = ready(&mut bed);
    all_say(&mut bed, "a safe cluster", |status| status.posture.level == Level::Safe);
    bed.set_cut(0, 1, true);
    bed.set_cut(1, 0, true);
    bed.until("a warning on the observer", |seen| {
        let reasons = &seen[2].status()?.posture.reasons;
        reasons.iter().any(|reason| reason.contains("leads by its promise in tie")).then_some(())
    });

    // The other server has to wait for the promise, so there is no leader for some seconds.
    bed.host_dies(boss.index);
    bed.until("a store that stays although the leader is lost", |seen| {
        let status = seen[2].status().filter(|status| !status.members[boss.index].connected)?;
        assert!(tie(status)?.connected, "{status:?}");
        Some(())
    });
    store.set(Mood::Away);
    bed.until("the loss of the store", |seen| (!tie(seen[2].status()?)?.connected).then_some(()));
}

#[test]
fn a_store_that_is_away_matters_only_if_a_server_is_lost_too() {
    let (store, mut bed, boss) = start();
    store.set(Mood::Away);
    renewals(&mut bed, &boss, 20);
    bed.host_dies(1 - boss.index);
    nobody_acts(&mut bed);
    bed.logged(boss.index, &format!("{TIE} has not extended the lease in time: "));
    bed.judge(None);
    store.set(Mood::Good);
    let again = bed.boss_after(&boss);
    assert_eq!(again.index, boss.index);
    bed.judge(Some(&again));
}

#[test]
fn orders_warn_of_a_store_that_is_away() {
    let (store, mut bed, boss) = start();
    let other = 1 - boss.index;
    store.set(Mood::Away);
    assert!(reload(&bed, boss.index).taken);
    let warning = format!("Do not stop {} now: without {TIE},", bed.node(other).name);
    until(&warning, || {
        ctl(&bed, other, &["drain", "--dry-run"]).1.contains(&warning).then_some(())
    });
    let (code, said) = ctl(&bed, other, &["drain", "--wait"]);
    assert!(code == Some(0) && said.contains(&warning), "{said}");

    bed.host_dies(other);
    nobody_acts(&mut bed);
    let said = until("a new cluster", || {
        let (code, said) = ctl(&bed, boss.index, &["force-new-cluster", "--confirm", "test"]);
        (code == Some(0)).then_some(said)
    });
    assert!(said.contains("delete it before an old server starts"), "{said}");
}

#[test]
fn a_boss_with_a_full_disk_hands_over_only_if_the_other_server_has_the_store() {
    let store = StoreServer::start();
    let mut bed = prepare(&store.address("web"));
    let Some(disk) = SmallDisk::of_state(&bed, 0) else {
        return println!("SKIPPED a_boss_with_a_full_disk_hands_over: no right to mount");
    };
    with_s3_keys(&bed);
    bed.start_all().expect("started");
    ready(&mut bed);
    bed.make_boss(0);
    let boss = ready(&mut bed);
    same_version(&mut bed);
    disk.fill(&bed, 0);
    let until_answer = |bed: &Bed, wanted: &str| {
        until(wanted, || ctl(bed, 1, &["resign", "--dry-run"]).1.contains(wanted).then_some(()));
    };
    // No reload, and no loss of a server, tells the two that the store is away.
    store.set(Mood::Away);
    until_answer(&bed, "tie is lost");
    store.set(Mood::Good);
    until_answer(&bed, "beta would take over");
    with_reader_keys(&bed);
    assert!(reload(&bed, 1).taken);
    until_answer(&bed, "tie is lost");
    with_s3_keys(&bed);
    assert!(reload(&bed, 1).taken);
    until_answer(&bed, "beta would take over");
    assert_eq!(ctl(&bed, 1, &["resign"]).0, Some(0));
    let after = bed.boss_after(&boss);
    assert_eq!(after.name, "beta");
    bed.judge(Some(&after));
}

#[test]
fn the_store_cannot_be_removed_or_moved_while_the_other_server_has_a_full_disk() {
    let store = StoreServer::start();
    let mut bed = prepare(&store.address("web"));
    let Some(disk) = SmallDisk::of_state(&bed, 1) else {
        return println!("SKIPPED the_store_cannot_be_removed_or_moved: no right to mount");
    };
    with_s3_keys(&bed);
    bed.start_all().expect("started");
    ready(&mut bed);
    bed.make_boss(0);
    ready(&mut bed);
    same_version(&mut bed);
    disk.fill(&bed, 1);
    until("that the boss knows of the disk", || {
        ctl(&bed, 0, &["resign", "--dry-run"]).1.contains("its disk is full").then_some(())
    });
    let other = store.address("other");
    for command in [&["member", "remove", TIE][..], &["member", "set-address", TIE, &other]] {
        let (code, said) = ctl(&bed, 0, command);
        assert!(code == Some(1) && said.contains("without the vote of tie"), "{said}");
    }
}

#[test]
fn a_file_without_the_store_cannot_make_the_lease_too_long_for_it() {
    let (_store, bed, boss) = start();
    let text = fs::read_to_string(bed.node(boss.index).config()).expect("a file");
    let text = harness::observers::without(&text, &[TIE]);
    let file = bed.dir().join("next.toml");
    fs::write(&file, text.replace("[timing]", "[timing]\nlease = \"20s\"")).expect("written");
    let (code, said) = ctl(&bed, boss.index, &["apply", "--yes", file.to_str().expect("plain")]);
    assert!(code == Some(1) && said.contains("it can be at most 14"), "{said}");
}

#[test]
fn a_store_is_left_alone_while_both_servers_are_there() {
    let (store, mut bed, boss) = start();
    // The follower looks for the first life of the record every 30 seconds, which is too long for one
    // wait.
    renewals(&mut bed, &boss, 50);
    all_say(&mut bed, "three votes", |status| status.quorum.connected == 3);
    // On a busy machine, two heartbeats can be late. The boss then needs the store for some seconds.
    until("50 renewals without a request", || {
        let before = store.requests().len();
        renewals(&mut bed, &boss, 50);
        let later = store.requests().split_off(before);
        println!("requests: {later:?}");
        later.is_empty().then_some(())
    });
}
