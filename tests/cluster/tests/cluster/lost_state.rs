//! Servers that have lost their state directory, and whose cluster.toml is old (PROTOCOL.md M8).

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use control::model::{Level, Member, Status};
use harness::observers::without;
use harness::{Acting, Bed, Seen, until};
use nix::sys::signal::{Signal, kill};

use crate::hooks_under_fire::ctl;
use crate::remedies::edit;
use crate::state_directory::wipe;
use crate::steps::{all_say, quick, renewals, stop_all, whole};
use crate::three;

/// Returns the path of the copy of the cluster's settings on a node, once it is there.
fn copy(bed: &Bed, index: usize) -> PathBuf {
    let copy = bed.node(index).dir.join("tls/node.cluster");
    until("a copy of the settings", || copy.exists().then_some(()));
    copy
}

fn stop(bed: &mut Bed, index: usize) {
    bed.node(index).stop();
    assert!(bed.gone(index).expect("ended").success());
}

fn remove_state(bed: &Bed, index: usize) {
    fs::remove_dir_all(bed.node(index).dir.join("state")).expect("ours");
}

/// Waits until a node is UNSAFE because of this member, and blames no other one.
fn names_second_cluster(bed: &mut Bed, index: usize, member: &str) {
    bed.until("the alarm, and no word against the third member", |seen| {
        let posture = &seen[index].status()?.posture;
        let has = |words: &str| posture.reasons.iter().any(|reason| reason.contains(words));
        let is_right = has(&format!("stop bossd on {member} now")) && !has("could take over");
        (posture.level == Level::Unsafe && is_right && !has("is not a member")).then_some(())
    });
}

#[test]
fn a_voter_with_a_new_disk_and_an_old_file_gets_its_vote_back() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    for (wiped, has_copy) in [((boss.index + 1) % 3, true), ((boss.index + 2) % 3, false)] {
        let name = bed.node(wiped).name.clone();
        let votes = |status: &Status| status.member(&name).is_some_and(Member::votes_now);
        all_say(&mut bed, "it votes", votes);
        edit(&bed.node(wiped).config(), "hold-off = \"5s\"", "hold-off = \"7s\"");
        let copy = copy(&bed, wiped);
        if !has_copy {
            // As in a backup of /etc from before the first start.
            fs::remove_file(copy).expect("written");
        }
        wipe(&mut bed, wiped);
        let is_noted = |note: &String| {
            note.starts_with(&format!("{name} has had a new state directory since "))
        };
        all_say(&mut bed, "it votes again, and has a new disk", |status| {
            votes(status) && status.notes.iter().any(is_noted)
        });
    }
    bed.agree_on(&boss);
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "no failover");
}

#[test]
fn the_members_are_unsafe_while_one_from_a_backup_runs_a_cluster_of_its_own() {
    let mut bed = Bed::start(&three());
    let boss = whole(&mut bed);
    let restored = (boss.index + 1) % 3;
    let (name, file) = (bed.node(restored).name.clone(), bed.node(restored).config());
    let copy = copy(&bed, restored);
    let start_with = |bed: &mut Bed, text: &str| {
        stop(bed, restored);
        remove_state(bed, restored);
        fs::remove_file(&copy).and_then(|()| fs::write(&file, text)).expect("ours");
        bed.start_node(restored).expect("started");
    };
    // The backup is from a time when it was the only member, and its network comes late.
    let present = fs::read_to_string(&file).expect("a file");
    let mut sections = present.split("[[member]]");
    let general = sections.next().expect("its beginning");
    let own = sections.find(|it| it.contains(&format!("\"{name}\""))).expect("a member");
    bed.set_isolated(restored, true);
    start_with(&mut bed, &format!("{general}[[member]]{own}"));
    bed.until("its own cluster", |seen| {
        seen[restored].status()?.boss.as_ref().filter(|it| it.node == name).map(drop)
    });
    bed.set_isolated(restored, false);
    names_second_cluster(&mut bed, boss.index, &name);
    until("the copy of its own cluster", || copy.exists().then_some(()));
    start_with(&mut bed, &present);
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
}

/// Lets alpha start alone, saves its state directory, and adds two voters. Returns alpha as the boss,
/// and the file with which it has started.
fn founder_with_a_backup_of_its_time_alone() -> (Bed, Acting, String) {
    let mut bed = Bed::prepare(&three());
    let files = [0, 1, 2].map(|index| bed.node(index).config());
    let whole = fs::read_to_string(&files[0]).expect("a file");
    let alone = without(&whole, &["beta", "gamma"]);
    fs::write(&files[0], &alone).expect("ours");
    bed.start_node(0).expect("started");
    let first = bed.boss();
    let (copy, dir) = (copy(&bed, 0), bed.node(0).dir.clone());
    stop(&mut bed, 0);
    let saved = Command::new("cp").args(["-a", "state", "backup"]).current_dir(&dir).status();
    assert!(saved.expect("it runs").success());

    fs::write(&files[0], whole).expect("ours");
    bed.start_node(0).expect("started");
    let second = bed.boss_after(&first);
    for index in [1, 2] {
        let (name, text) = (bed.node(index).name.clone(), fs::read_to_string(&files[index]));
        let text = text.expect("a file");
        let (before, own) = text.split_at(text.find(&format!("name = \"{name}\"")).expect("in it"));
        let own = own.replacen("\"voter\"", "\"observer\"", 1);
        fs::write(&files[index], format!("{before}{own}")).expect("ours");
        let address = own.split("address = \"").nth(1).and_then(|it| it.split('"').next());
        let add = ["member", "add", &name, address.expect("an address")];
        until("a new member", || (ctl(&bed, 0, &add).0 == Some(0)).then_some(()));
        bed.start_node(index).expect("started");
        all_say(&mut bed, "it votes", |status| status.member(&name).is_some_and(Member::votes_now));
    }

    let has_three_voters = |text: &String| text.contains(": alpha beta gamma\n");
    until("a copy with three voters", || fs::read_to_string(&copy).ok().filter(has_three_voters));
    (bed, second, alone)
}

fn restore(bed: &Bed) {
    let dir = &bed.node(0).dir;
    fs::rename(dir.join("state"), dir.join("replaced")).expect("ours");
    fs::rename(dir.join("backup"), dir.join("state")).expect("ours");
}

/// The same, but stops alpha and puts that directory back. Returns the boss after alpha.
fn founder_with_the_state_of_its_time_alone() -> (Bed, Acting, String) {
    let (mut bed, founder, alone) = founder_with_a_backup_of_its_time_alone();
    stop(&mut bed, 0);
    let next = bed.boss_after(&founder);
    restore(&bed);
    (bed, next, alone)
}

#[test]
fn a_founder_waits_too_if_that_state_is_put_back_while_it_runs() {
    let (mut bed, _, _) = founder_with_a_backup_of_its_time_alone();
    let boss = bed.make_boss(1);
    bed.set_isolated(0, true);
    let (executor, elector) = (bed.node(0).executor(), bed.elector_of(0));
    kill(elector, Signal::SIGSTOP).expect("it runs");
    restore(&bed);
    kill(elector, Signal::SIGKILL).expect("it runs");
    bed.until("what it waits for", |seen| {
        let told = seen[0].status()?.posture.reasons.concat();
        told.contains("the voters were alpha, beta, gamma later").then_some(())
    });
    assert_eq!(bed.node(0).executor(), executor, "a new one would read the copy anew");
    bed.set_isolated(0, false);
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
    bed.judge(Some(&boss));
}

#[test]
fn a_founder_with_the_state_of_its_time_alone_waits_for_the_voters_in_its_copy() {
    let (mut bed, boss, _) = founder_with_the_state_of_its_time_alone();
    bed.set_isolated(0, true);
    bed.start_node(0).expect("started");
    // That is longer than a node that is alone waits for others.
    renewals(&mut bed, &boss, 80);
    assert_eq!(bed.status_of(0).boss, None);
    // It has not replaced the copy.
    stop(&mut bed, 0);
    bed.start_node(0).expect("started");
    bed.until("what it waits for", |seen| {
        let told = seen[0].status()?.posture.reasons.concat();
        told.contains("the voters were alpha, beta, gamma later").then_some(())
    });
    let (_, told) = ctl(&bed, 0, &["explain"]);
    assert!(told.contains("out of date") && told.contains("no node could become boss"), "{told}");
    bed.set_isolated(0, false);
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_founder_with_the_state_of_its_time_alone_goes_on_with_a_higher_epoch_when_it_is_told() {
    let (mut bed, before, _) = founder_with_the_state_of_its_time_alone();
    for index in [3 - before.index, before.index] {
        stop(&mut bed, index);
    }
    bed.start_node(0).expect("started");
    let found = ["force-new-cluster", "--confirm", "test"];
    until("a new cluster", || (ctl(&bed, 0, &found).0 == Some(0)).then_some(()));
    let after = bed.boss();
    assert!(after.index == 0 && after.epoch > before.epoch, "{after:?} after {before:?}");
    let is_alone = |text: &String| text.contains(": alpha\n");
    until("a new copy", || fs::read_to_string(copy(&bed, 0)).ok().filter(is_alone));
    bed.judge(Some(&after));
}

#[test]
fn the_members_are_unsafe_while_the_founder_runs_with_the_state_of_its_time_alone() {
    let (mut bed, third, alone) = founder_with_the_state_of_its_time_alone();
    fs::remove_file(copy(&bed, 0)).expect("ours");
    fs::write(bed.node(0).config(), alone).expect("ours");
    bed.set_isolated(0, true);
    bed.start_node(0).expect("started");
    bed.until("its own cluster", |seen| seen[0].status()?.boss.as_ref().map(drop));
    bed.set_isolated(0, false);
    names_second_cluster(&mut bed, third.index, "alpha");
}

#[test]
fn new_voters_found_no_cluster_beside_a_server_that_has_started_without_them() {
    let mut bed = Bed::prepare(&three());
    let file = bed.node(0).config();
    let whole = fs::read_to_string(&file).expect("a file");
    fs::write(&file, without(&whole, &["beta", "gamma"])).expect("ours");
    bed.start_node(0).expect("started");
    let boss = bed.boss();
    fs::write(&file, whole).expect("ours");
    for index in [1, 2] {
        bed.start_node(index).expect("started");
    }
    bed.until("two servers that wait", |seen| {
        let waits = |seen: &Seen| {
            seen.status().is_some_and(|status| {
                let told = status.posture.reasons.concat();
                status.quorum.connected == 2 && told.contains("alpha runs a cluster without")
            })
        };
        seen[1..].iter().all(waits).then_some(())
    });
    // They remember it.
    bed.set_isolated(0, true);
    renewals(&mut bed, &boss, 40);
    assert!([1, 2].iter().all(|index| bed.status_of(*index).this.state_version.index == 0));
    bed.set_isolated(0, false);

    let apply = ["apply", "--yes", &file.display().to_string()].map(str::to_owned);
    let (code, said) = ctl(&bed, 0, &apply.each_ref().map(String::as_str));
    assert_eq!(code, Some(0), "{said}");
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
    bed.judge(Some(&boss));
}

#[test]
fn a_new_cluster_is_not_safe_while_a_voter_has_the_state_of_the_former_one() {
    let mut bed = Bed::start(&three());
    bed.boss();
    let copies = [1, 2].map(|index| copy(&bed, index));
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
    stop_all(&mut bed);
    for (index, copy) in [1, 2].into_iter().zip(copies) {
        remove_state(&bed, index);
        fs::remove_file(copy).expect("ours");
        bed.start_node(index).expect("started");
    }
    bed.until("a new cluster", |seen| seen[1].status()?.boss.as_ref().map(drop));
    bed.start_node(0).expect("started");
    bed.until("the remedy on a server of the new cluster", |seen| {
        let posture = &seen[1].status()?.posture;
        let is_told = posture.reasons.concat().contains("stop bossd on alpha, empty its state");
        (is_told && posture.level != Level::Safe).then_some(())
    });
}

#[test]
fn removed_servers_with_new_disks_found_no_second_cluster() {
    let mut bed = Bed::start(&quick(&["alpha", "beta", "gamma", "delta", "epsilon"]));
    let boss = bed.boss();
    bed.agree_on(&boss);
    let removed = [1, 2, 3].map(|next| (boss.index + next) % 5);
    // This one does not learn that it was removed.
    copy(&bed, removed[0]);
    stop(&mut bed, removed[0]);
    for index in removed {
        let name = bed.node(index).name.clone();
        until(&format!("{name} is removed"), || {
            (ctl(&bed, boss.index, &["member", "remove", &name]).0 == Some(0)).then_some(())
        });
    }
    for index in &removed[1..] {
        bed.logged(*index, "this node is not a member of the cluster");
        stop(&mut bed, *index);
    }
    // In their files, they are a majority.
    for index in removed {
        remove_state(&bed, index);
        bed.start_node(index).expect("started");
        bed.logged(index, "its state directory is lost");
    }
    // Ten renewals take a second, more than promise and fence window together.
    renewals(&mut bed, &boss, 30);
    bed.until("no other boss", |seen| {
        let no_boss = |seen: &Seen| seen.status().is_some_and(|status| status.boss.is_none());
        removed.iter().all(|index| no_boss(&seen[*index])).then_some(())
    });
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "no failover");
}

#[test]
fn a_cluster_that_has_lost_all_disks_starts_again_when_all_voters_are_there() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    bed.agree_on(&before);
    for index in 0..3 {
        copy(&bed, index);
    }
    stop_all(&mut bed);
    for index in 0..3 {
        remove_state(&bed, index);
    }
    for index in 0..2 {
        bed.start_node(index).expect("started");
    }
    bed.until("two that wait for the third", |seen| {
        let waits = |seen: &Seen| {
            let reasons = &seen.status()?.posture.reasons;
            reasons.iter().any(|reason| reason.contains("missing: gamma.")).then_some(())
        };
        seen[..2].iter().all(|seen| waits(seen).is_some()).then_some(())
    });
    bed.start_node(2).expect("started");
    let after = bed.boss_after(&before);
    bed.judge(Some(&after));
}
