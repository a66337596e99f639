//! State directories that are full, read-only, slow or failing (PROTOCOL.md 3 and 8).

use std::fs;
use std::time::UNIX_EPOCH;

use control::interface::{Drain, Resign, Switchover, Undrain};
use control::model::{Level, Standing, Status};
use harness::{Bed, acting, until};
use serde_json::{Value, json};

use crate::bad_disk::{FreezingDisk, Shim, SmallDisk, breaks, has_shown, mends};
use crate::hooks_under_fire::ctl;
use crate::three;

/// Makes all nodes write: a version with a drain, and one without it. A node that cannot write does
/// not block the others.
pub(crate) fn all_write(bed: &Bed, asked: usize, drained: usize) {
    let node = Some(bed.node(drained).name.clone());
    let reason = Some("so that there is something to write".to_owned());
    // Forced, because the leader may know of a full disk already.
    let drain = Drain { node: node.clone(), reason, force: Some(true), ..Drain::default() };
    // If the boss itself cannot write, it gives up, and the command is lost.
    let _ = bed.client(asked).drain(&drain);
    let _ = bed.client(asked).undrain(&Undrain { node });
}

/// Waits until all have the same version, also on their disks, so that no further write begins.
pub(crate) fn same_version(bed: &mut Bed) {
    let files: Vec<_> =
        (0..bed.size()).map(|index| bed.node(index).dir.join("state/state")).collect();
    bed.until("all have stored the same version", |seen| {
        let first = seen[0].status()?.this.state_version;
        seen.iter().zip(&files).try_for_each(|(seen, file)| {
            let text = fs::read_to_string(file).ok()?;
            let stored: Value = serde_json::from_str(text.lines().nth(1)?).ok()?;
            let is_stored = stored["state"]["version"] == json!(first);
            (is_stored && seen.status()?.this.state_version == first).then_some(())
        })
    });
}

fn disk_ok(bed: &mut Bed, index: usize, wanted: bool) {
    bed.until(&format!("disk_ok is {wanted}"), |seen| {
        (seen[index].status()?.this.disk_ok == wanted).then_some(())
    });
}

#[test]
fn a_boss_whose_disk_takes_five_seconds_keeps_its_lease() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let boss = bed.boss();
    breaks(&bed, boss.index, "slow 5");
    all_write(&bed, boss.index, (boss.index + 1) % 3);
    has_shown(&bed, boss.index, "slow begins");
    mends(&bed, boss.index);
    has_shown(&bed, boss.index, "slow ends");
    bed.agree_on(&boss);
    let effects = bed.judge(Some(&boss));
    assert_eq!(effects.last().map(|effect| effect.epoch), Some(boss.epoch), "no hook ran");
}

#[test]
fn a_voter_whose_disk_takes_five_seconds_does_not_hold_the_others_up() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let boss = bed.boss();
    let (slow, other) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    breaks(&bed, slow, "slow 5");
    let node = Some(bed.node(other).name.clone());
    let drain = Drain { node, ..Drain::default() };
    bed.client(boss.index).drain(&drain).expect("two of three are a majority");
    has_shown(&bed, slow, "slow begins");
    mends(&bed, slow);
    has_shown(&bed, slow, "slow ends");
    let name = bed.node(other).name.clone();
    bed.until("the slow one has it too", |seen| {
        seen[slow].status()?.member(&name)?.drained.as_ref().map(drop)
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn after_a_failed_fsync_or_rename_the_elector_ends_and_the_boss_demotes() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let mut boss = bed.boss();
    for how in ["fsync", "rename"] {
        let bad = boss.clone();
        let elector = bed.elector_of(bad.index);
        // The disk fails once: the next elector finds it working.
        breaks(&bed, bad.index, &format!("{how} 1"));
        all_write(&bed, bad.index, (bad.index + 1) % 3);
        has_shown(&bed, bad.index, how);
        let line = bed.logged(bad.index, "the content of the disk is unknown (exit 74)");
        assert!(line.contains("state/state"), "the file is named: {line}");
        boss = bed.boss_after(&bad);
        bed.until("another elector serves there", |seen| {
            let status = seen[bad.index].status()?;
            (status.pids.elector != elector.as_raw().cast_unsigned()).then_some(())
        });
        fs::write(bed.node(bad.index).log(), "").expect("emptied for the next");
    }
    bed.judge(Some(&boss));
}

#[test]
fn a_disk_that_goes_on_failing_ends_the_daemon_and_the_others_go_on() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let before = bed.boss();
    breaks(&bed, before.index, "fsync");
    all_write(&bed, before.index, (before.index + 1) % 3);
    let ended = bed.gone(before.index).expect("it ended");
    assert_eq!(ended.code(), Some(70));
    bed.logged(before.index, "bossd gives up (exit 70)");
    bed.logged(before.index, "writing the state again");
    let after = bed.boss_after(&before);
    mends(&bed, before.index);
    bed.start_node(before.index).expect("started");
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

#[test]
fn a_boss_on_a_disk_that_became_read_only_resigns_until_it_can_write() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let before = bed.boss();
    breaks(&bed, before.index, "read-only");
    all_write(&bed, before.index, (before.index + 1) % 3);
    has_shown(&bed, before.index, "read-only");
    let after = bed.boss_after(&before);
    assert_ne!(after.name, before.name);
    bed.until("it says what is wrong", |seen| {
        let status = seen[before.index].status()?;
        let told = status.posture.reasons.iter().any(|reason| reason.contains("look at its disk"));
        (!status.this.disk_ok && told && status.posture.level >= Level::Degraded).then_some(())
    });
    bed.logged(before.index, "the state directory refused a write: Read-only file system");
    // The demote was not urgent, and no new elector was needed.
    let log = fs::read_to_string(bed.node(before.index).log()).expect("readable");
    assert!(!log.contains("at once") && !log.contains("exit 74"), "{log}");
    mends(&bed, before.index);
    disk_ok(&mut bed, before.index, true);
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

#[test]
fn a_node_starts_on_a_read_only_disk_and_follows_without_a_vote() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    bed.node(follower).stop();
    assert!(bed.gone(follower).expect("ended").success());
    breaks(&bed, follower, "read-only");
    bed.start_node(follower).expect("started");
    bed.agree_on(&boss);
    bed.logged(follower, "this node does not vote until it can write its state");
    // Its last vote may not be on the disk, so it must not give that again either.
    disk_ok(&mut bed, follower, false);
    mends(&bed, follower);
    disk_ok(&mut bed, follower, true);
    bed.judge(Some(&boss));
}

#[test]
fn a_voter_on_a_full_disk_gives_no_vote_until_there_is_room() {
    let shim = Shim::build();
    let mut bed = Bed::prepare(&shim.under(three()));
    let disk = SmallDisk::under(&bed, 1);
    bed.start_all().expect("started");
    let mut boss = bed.boss();
    if boss.index == 1 {
        boss = bed.make_boss(2);
    }
    let other = 2 - boss.index;
    disk.fill(&bed, 1);
    all_write(&bed, boss.index, other);
    disk_ok(&mut bed, 1, false);
    bed.logged(1, "the state directory refused a write: No space left on device");
    its_vote_is_lost(&mut bed, 1);
    all_write(&bed, boss.index, other);
    bed.host_dies(boss.index);
    // The remaining node asks for votes in vain: a node with a full disk promises nothing.
    bed.until("a candidate without a vote", |seen| {
        let status = seen[other].status()?;
        assert_eq!(acting(seen), None, "a boss by a vote that no disk has");
        let asks = matches!(status.this.standing, Standing::Candidate | Standing::PreCandidate);
        (status.boss.is_none() && status.this.term > 0 && asks).then_some(())
    });
    // Each publish and each retry was refused.
    let log = fs::read_to_string(bed.node(1).log()).expect("readable");
    assert_eq!(log.matches("refused a write").count(), 1, "{log}");
    disk.empty(&bed, 1);
    let after = bed.until("a boss once there is room", harness::agreed);
    assert!(after.epoch > boss.epoch);
    disk_ok(&mut bed, 1, true);
    bed.judge(Some(&after));
}

/// Waits until each of three members counts the vote of this one as lost, and checks that none
/// names a successor, which would need that vote.
fn its_vote_is_lost(bed: &mut Bed, index: usize) {
    let name = bed.node(index).name.clone();
    let is_lost = |status: &Status| {
        let is_it = |reason: &String| {
            reason.contains("2 of 3 voters connected") && reason.contains(&format!("lost: {name}"))
        };
        status.posture.level == Level::Degraded && status.posture.reasons.iter().any(is_it)
    };
    bed.until("every member counts two votes of three", |seen| {
        seen.iter().all(|node| node.status().is_some_and(is_lost)).then_some(())
    });
    for asked in 0..3 {
        let (_, told) = ctl(bed, asked, &["explain", "--json"]);
        assert!(told.contains("no node could become boss: 1 of 3 voters"), "{told}");
    }
}

#[test]
fn a_boss_on_a_full_disk_resigns_and_another_takes_over() {
    let mut plan = three();
    plan.members[1].priority = 200;
    let shim = Shim::build();
    let mut bed = Bed::prepare(&shim.under(plan));
    let disk = SmallDisk::under(&bed, 1);
    bed.start_all().expect("started");
    let before = bed.make_boss(1);
    disk.fill(&bed, 1);
    all_write(&bed, 1, 0);
    let after = bed.boss_after(&before);
    assert_ne!(after.index, 1);
    let log = fs::read_to_string(bed.node(1).log()).expect("readable");
    assert!(!log.contains("at once"), "it was no emergency: {log}");
    // A restart on the full disk does not make it forget anything either.
    bed.node(1).stop();
    assert!(bed.gone(1).expect("ended").success());
    bed.start_node(1).expect("started");
    bed.agree_on(&after);
    bed.logged(1, "this node does not vote until it can write its state");
    disk.empty(&bed, 1);
    disk_ok(&mut bed, 1, true);
    bed.judge(Some(&after));
}

#[test]
fn a_command_is_refused_if_a_full_disk_would_cost_the_boss() {
    let mut bed = Bed::prepare(&three());
    let Some(disk) = SmallDisk::of_state(&bed, 1) else {
        println!("SKIPPED a_command_is_refused_for_a_full_disk: no right to mount a file system");
        return;
    };
    bed.start_all().expect("started");
    let boss = bed.make_boss(1);
    same_version(&mut bed);
    disk.fill(&bed, 1);
    bed.logged(1, "is full, and bossd has to write");
    let refused = |bed: &Bed, asked, arguments: &[&str], why: &str| {
        let (code, told) = ctl(bed, asked, arguments);
        assert!(code == Some(1) && told.contains(why), "{arguments:?}: {code:?}: {told}");
    };
    refused(&bed, 0, &["pause"], "the disk of the boss beta is full or read-only");
    bed.host_dies(2);
    bed.until("gamma is lost", |seen| (seen[1].status()?.quorum.connected == 2).then_some(()));
    for asked in [0, 1] {
        for arguments in [&["switchover", "--to", "alpha", "--dry-run"][..], &["resign"]] {
            refused(&bed, asked, arguments, "only 1 of the 2 voters");
        }
    }
    bed.agree_on(&boss);
    disk.empty(&bed, 1);
    bed.logged(1, "is no longer full");
    bed.agree_on(&boss);
    bed.client(1).switchover(&Switchover { to: "alpha".to_owned() }).expect("it can at once");
    let boss = bed.boss_after(&boss);
    bed.judge(Some(&boss));
}

/// K2
#[test]
fn a_boss_with_a_full_disk_puts_off_changes_while_nobody_could_replace_it() {
    let mut plan = three();
    plan.election.push_str("\n[[role]]\nname = \"red\"\nshare = \"rest\"\n");
    let mut bed = Bed::prepare(&plan);
    let Some(disk) = SmallDisk::of_state(&bed, 1) else {
        println!("SKIPPED a_boss_with_a_full_disk_puts_off: no right to mount a file system");
        return;
    };
    bed.start_all().expect("started");
    let boss = bed.make_boss(1);
    let with_role = |status: &Status| status.roles.iter().map(|role| role.has).sum::<u32>();
    bed.until("three roles", |seen| (with_role(seen[1].status()?) == 3).then_some(()));
    same_version(&mut bed);
    disk.fill(&bed, 1);
    bed.logged(1, "is full, and bossd has to write");
    bed.host_dies(2);
    bed.until("a loss that is longer than the leader waits for a role", |seen| {
        let status = seen[1].status()?;
        let wait_ms = 4 * (status.timing.lease_ms + status.timing.fence_ms);
        (status.member("gamma")?.last_seen_ms? > wait_ms).then_some(())
    });
    let reasons = bed.status_of(0).posture.reasons.join("\n");
    assert!(reasons.contains("beta: no other server could take over, so it avoids"), "{reasons}");
    disk.empty(&bed, 1);
    bed.logged(1, "gamma loses red");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

/// K2
#[test]
fn a_boss_with_a_full_disk_ends_a_pause_and_a_drain_only_when_another_can_follow() {
    let mut bed = Bed::prepare(&three());
    let Some(disk) = SmallDisk::of_state(&bed, 1) else {
        println!("SKIPPED a_boss_with_a_full_disk_ends_a_pause: no right to mount a file system");
        return;
    };
    bed.start_all().expect("started");
    let boss = bed.make_boss(1);
    // The disk is looked at every five seconds.
    for name in ["alpha", "gamma"] {
        assert_eq!(ctl(&bed, 1, &["drain", "--force", "--for", "15s", name]).0, Some(0));
    }
    assert_eq!(ctl(&bed, 1, &["pause", "--for", "15s"]).0, Some(0));
    same_version(&mut bed);
    disk.fill(&bed, 1);
    bed.host_dies(2);
    bed.until("a pause that is overdue", |seen| {
        let until_s = seen[1].status()?.paused.as_ref()?.until_s?;
        (UNIX_EPOCH.elapsed().ok()?.as_secs() > until_s + 2).then_some(())
    });
    bed.agree_on(&boss);
    bed.start_node(2).expect("started");
    let next = bed.boss_after(&boss);
    bed.judge(Some(&next));
}

#[test]
fn a_server_with_a_full_disk_is_no_successor() {
    let mut bed = Bed::prepare(&three());
    let Some(disk) = SmallDisk::of_state(&bed, 1) else {
        println!("SKIPPED a_server_with_a_full_disk_is_no_successor: no right to mount");
        return;
    };
    bed.start_all().expect("started");
    let before = bed.make_boss(0);
    same_version(&mut bed);
    disk.fill(&bed, 1);
    bed.until("the boss knows of the disk", |seen| {
        let reasons = &seen[0].status()?.posture.reasons;
        reasons.iter().any(|it| it.contains("is full") || it.contains("its disk")).then_some(())
    });
    let (code, told) = ctl(&bed, 2, &["switchover", "--to", "beta"]);
    assert!(code == Some(1) && told.contains("beta cannot take over"), "{code:?}: {told}");
    let (_, told) = ctl(&bed, 2, &["resign", "--dry-run"]);
    assert!(told.contains("gamma would take over"), "{told}");
    bed.client(0).resign(&Resign { force: None }).expect("gamma could");
    let after = bed.boss_after(&before);
    assert_eq!(after.name, "gamma");
    bed.judge(Some(&after));
}

#[test]
fn a_file_system_that_has_stopped_after_an_error_is_noticed_without_a_write() {
    let mut bed = Bed::prepare(&three());
    let disk = match FreezingDisk::mount(&bed.node(1).dir.join("state")) {
        Ok(disk) => disk,
        Err(why) => return println!("SKIPPED a_file_system_that_has_stopped: {why}"),
    };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    same_version(&mut bed);
    // It is written only at rest. A write of the state would show the fault by itself.
    let history = bed.node(1).dir.join("state/history.json");
    until("a saved history", || history.exists().then_some(()));
    disk.abort();
    bed.logged(1, "and bossd has to write there");
    bed.judge(Some(&boss));
}
