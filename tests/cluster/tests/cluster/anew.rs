//! `bossctl force-new-cluster`: two of three members are lost for good, and the third one goes on as a
//! cluster of its own.

use std::fs;

use control::model::Level;
use harness::{Acting, Bed, acting, until};

use crate::bad_disk::{Shim, breaks, has_shown, mends};
use crate::hooks_under_fire::ctl;
use crate::state_directory::wipe;
use crate::steps::{all_say, quick};
use crate::three;

/// Kills all members except one, and founds the cluster anew there. Returns the new boss.
fn founded_anew(bed: &mut Bed, last: usize) -> Acting {
    let found = ["force-new-cluster", "--confirm", "test"];
    let (status, told) = ctl(bed, last, &found);
    assert_eq!(status, Some(1), "{told}");
    assert!(told.contains("leads the cluster") || told.contains("is connected to"), "{told}");
    // The boss dies last. Otherwise the other two may elect the next one meanwhile.
    let first = bed.boss().index;
    for index in (1..=3).map(|after| (first + after) % 3).filter(|index| *index != last) {
        bed.host_dies(index);
    }
    let (status, told) = ctl(bed, last, &["force-new-cluster", "--confirm", "web"]);
    assert_eq!(status, Some(1), "{told}");
    assert!(told.contains("this is cluster test, not web: nothing was done"), "{told}");
    let told = until("it has looked for the others in vain", || {
        let (status, told) = ctl(bed, last, &found);
        (status == Some(0)).then_some(told)
    });
    assert!(told.contains("only member of the cluster"), "{told}");
    let boss = bed.boss();
    assert_eq!(boss.index, last);
    boss
}

#[test]
fn the_last_of_three_goes_on_alone_and_refuses_the_others() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    bed.agree_on(&before);
    let last = (before.index + 1) % 3;
    let id = bed.status_of(last).cluster_id;
    let boss = founded_anew(&mut bed, last);
    assert!(boss.epoch > before.epoch);
    let status = bed.status_of(last);
    assert_ne!(status.cluster_id, id);
    let members: Vec<_> = status.members.iter().map(|member| member.name.as_str()).collect();
    assert_eq!(members, [boss.name.as_str()]);
    let causes: Vec<_> = status.history.iter().map(|entry| entry.cause.as_str()).collect();
    // The first boss was elected, or a leader handed over to it.
    assert!(causes.len() == 2 && causes[0] == "founded-anew", "{causes:?}");

    // The others return with their old disks. They are a majority of the old list, but do not vote.
    for index in (0..3).filter(|index| *index != last) {
        bed.start_node(index).expect("started");
    }
    for index in (0..3).filter(|index| *index != last) {
        bed.logged(index, "the cluster was founded anew");
    }
    bed.until("no other node acts", |seen| {
        let others = seen.iter().enumerate().filter(|(index, _)| *index != last);
        let idle = others.filter_map(|(_, seen)| seen.status()).filter(|it| it.boss.is_none());
        (idle.count() == 2 && acting(seen).as_ref() == Some(&boss)).then_some(())
    });
    bed.judge(Some(&boss));
}

#[test]
fn a_founding_that_the_disk_refuses_leaves_a_voter_of_the_old_cluster() {
    let shim = Shim::build();
    let mut bed = Bed::start(&shim.under(three()));
    let before = bed.boss();
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
    let (last, others) = ((before.index + 1) % 3, [(before.index + 2) % 3, before.index]);
    for index in others {
        bed.host_dies(index);
    }
    breaks(&bed, last, "read-only");
    until("a write that is refused", || {
        let (status, told) = ctl(&bed, last, &["force-new-cluster", "--confirm", "test"]);
        assert_ne!(status, Some(0), "{told}");
        (!told.contains("is connected to") && !told.contains("still looking")).then_some(())
    });
    has_shown(&bed, last, "read-only");
    mends(&bed, last);
    for index in others {
        bed.start_node(index).expect("started");
    }
    all_say(&mut bed, "SAFE", |status| status.posture.level == Level::Safe);
    let copy = fs::read_to_string(bed.node(last).dir.join("tls/node.cluster")).expect("written");
    assert!(copy.contains(": alpha beta gamma\n"), "{copy}");
}

#[test]
fn a_restart_needs_no_edited_file_and_the_present_settings_are_in_one() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    bed.agree_on(&before);
    let last = before.index;
    let boss = founded_anew(&mut bed, last);
    let settings = bed.node(last).dir.join("state/cluster.toml");
    until("the settings of the new cluster are in the file", || {
        let text = fs::read_to_string(&settings).unwrap_or_default();
        (text.matches("[[member]]").count() == 1).then_some(())
    });
    bed.node(last).stop();
    assert!(bed.gone(last).expect("ended").success());
    bed.start_node(last).expect("started");
    let after = bed.boss_after(&boss);
    assert_eq!(after.index, last);
    bed.judge(Some(&after));
}

#[test]
fn of_two_voters_the_one_that_has_its_disk_goes_on_alone_and_the_history_says_so() {
    let mut bed = Bed::start(&quick(&["alpha", "beta"]));
    let before = bed.boss();
    bed.agree_on(&before);
    let (last, wiped) = (before.index, 1 - before.index);
    wipe(&mut bed, wiped);
    bed.until("no quorum with the new disk, and the advice", |seen| {
        let status = seen[last].status().filter(|status| status.boss.is_none())?;
        let told = status.posture.reasons.join("\n");
        let is_told = told.contains("it has another state directory")
            && told.contains("`bossctl force-new-cluster`");
        is_told.then_some(())
    });
    let found = ["force-new-cluster", "--confirm", "test"];
    let (status, told) = ctl(&bed, last, &found);
    assert_eq!(status, Some(1), "{told}");
    assert!(told.contains("is connected to"), "{told}");
    bed.node(wiped).stop();
    assert!(bed.gone(wiped).expect("ended").success());
    until("the other one goes on", || (ctl(&bed, last, &found).0 == Some(0)).then_some(()));
    let boss = bed.boss();
    assert_eq!(boss.index, last);
    let status = bed.status_of(last);
    assert_eq!(status.history.first().map(|entry| entry.cause.as_str()), Some("founded-anew"));
    let history = ctl(&bed, last, &["history"]).1;
    assert!(history.contains(&format!("{} was removed", bed.node(wiped).name)), "{history}");
    bed.judge(Some(&boss));
}
