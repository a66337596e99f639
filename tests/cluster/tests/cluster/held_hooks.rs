//! Hooks that the kernel holds, for example on a disk that hangs. SIGKILL does not end them, and their
//! system call takes effect when the disk continues (X2).

use std::fs;

use harness::{BROKEN, Bed, until};

use crate::bad_disk::FreezingDisk;
use crate::demote_again::{by_hand, stuck};
use crate::hooks_under_fire::{does, jobs, wrote};
use crate::steps::{escalate_with, with_long_window};
use crate::with_script;

/// The directory stands for a mount. Only alpha has the disk for it.
const SHARE: &str = "#!/bin/sh\nd=${0%/*}/..\n[ -d \"$d/disk\" ] || exit 0\ncase $1 in\n\
    promote) echo $$ >\"$d/held\"; exec mkdir \"$d/disk/active\";;\n\
    demote) [ ! -d \"$d/disk/active\" ] || rmdir -v \"$d/disk/active\" >>\"$d/removed\";;\nesac\n";
/// Lets the disk continue, and waits for the end of the hook that it has held.
const CONTINUES: &str = "fsfreeze --unfreeze \"$d/disk\" || exit 0\n\
    while grep -qs ') [^Z] ' \"/proc/$(cat \"$d/held\")/stat\"; do sleep 0.01; done\n\
    ls \"$d/disk\" >\"$d/seen\"\n";

/// Prepares three servers. Alpha is preferred, and its disk hangs. A demote calls 60-share first, and
/// then 50-job.
fn with_hanging_disk(test: &str) -> Option<(Bed, FreezingDisk)> {
    let mut plan = with_long_window(with_script(jobs(), "60-share", SHARE));
    // The end of a lease could kill the hook before the disk holds it.
    plan.timing += "\nlease = \"1s\"";
    plan.members[0].priority = 200;
    "3s".clone_into(&mut plan.members[0].hook_timeout);
    let bed = Bed::prepare(&plan);
    let at = bed.node(0).dir.join("disk");
    fs::create_dir(&at).expect("our own directory");
    let disk =
        FreezingDisk::mount(&at).inspect_err(|why| println!("SKIPPED {test}: {why}")).ok()?;
    disk.set_frozen(true);
    Some((bed, disk))
}

#[test]
fn a_promote_hook_that_acts_and_ends_during_the_demote_is_demoted_again() {
    let test = "a_promote_hook_that_acts_and_ends_during_the_demote";
    let Some((mut bed, _disk)) = with_hanging_disk(test) else { return };
    does(&bed, 0, "demote", CONTINUES);
    bed.start_all().expect("started");
    bed.offer_job(0, "held");
    let boss = bed.boss();
    assert_ne!(boss.name, "alpha");
    let seen = wrote(&bed, 0, "seen");
    assert!(seen.iter().any(|name| name == "active"), "the held hook has not acted: {seen:?}");
    let is_active = bed.node(0).dir.join("disk/active").exists();
    assert!(!is_active, "{BROKEN}: its effect is active beside the next boss");
    bed.logged(0, "may have acted after the demote hooks");
    bed.judge(Some(&boss));
}

#[test]
fn an_escalation_does_not_end_the_retries_while_a_promote_hook_is_held() {
    let test = "an_escalation_does_not_end_the_retries";
    let Some((mut bed, disk)) = with_hanging_disk(test) else { return };
    escalate_with(&bed, 0, &["/bin/true"], "1s");
    bed.start_all().expect("started");
    bed.offer_job(0, "held");
    let told = bed.logged(0, "in place of the demote hooks");
    assert!(told.contains("survived SIGKILL"), "{told}");
    stuck(&mut bed, 0, true);
    disk.set_frozen(false);
    until("the end of the held hook", || {
        let stat = fs::read_to_string(format!("/proc/{}/stat", wrote(&bed, 0, "held").concat()));
        stat.ok().is_none_or(|stat| stat.contains(") Z ")).then_some(())
    });
    stuck(&mut bed, 0, false);
    // Alpha may be the boss again by now.
    assert!(!wrote(&bed, 0, "removed").is_empty(), "no demote has followed its effect");
}

#[test]
fn an_operator_cannot_declare_the_end_of_a_promote_hook_that_is_held() {
    let test = "an_operator_cannot_declare_the_end";
    let Some((mut bed, disk)) = with_hanging_disk(test) else { return };
    bed.start_all().expect("started");
    bed.offer_job(0, "held");
    stuck(&mut bed, 0, true);
    let (status, said) = by_hand(&bed, 0);
    assert_eq!(status, Some(75), "{said}");
    let told = bed.logged(0, "--by-hand is refused");
    assert!(told.contains(&wrote(&bed, 0, "held").concat()), "{told}");
    disk.set_frozen(false);
    stuck(&mut bed, 0, false);
    assert!(!wrote(&bed, 0, "removed").is_empty(), "no demote has followed its effect");
}

#[test]
fn an_escalation_takes_the_place_of_a_demote_hook_that_is_held() {
    let test = "an_escalation_takes_the_place_of_a_demote_hook";
    let Some((mut bed, disk)) = with_hanging_disk(test) else { return };
    disk.set_frozen(false);
    escalate_with(&bed, 0, &["/bin/true"], "1s");
    bed.start_all().expect("started");
    bed.make_boss(0);
    disk.set_frozen(true);
    bed.set_isolated(0, true);
    bed.logged(0, "still exist and may be active");
    let told = bed.logged(0, "in place of the demote hooks");
    assert!(!told.contains("survived SIGKILL"), "{told}");
}
