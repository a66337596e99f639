//! Hooks that the kernel holds, for example on a disk that hangs. SIGKILL does not end them, and their
//! system call takes effect when the disk continues (X2).

use std::fs;

use harness::Bed;

use crate::bad_disk::FreezingDisk;
use crate::hooks_under_fire::{does, jobs};
use crate::steps::with_long_window;
use crate::with_script;

/// The directory stands for a mount. Only alpha has the disk for it.
const SHARE: &str = "#!/bin/sh\nd=${0%/*}/..\n[ -d \"$d/disk\" ] || exit 0\ncase $1 in\n\
    promote) echo $$ >\"$d/held\"; exec mkdir \"$d/disk/active\";;\n\
    demote) [ ! -d \"$d/disk/active\" ] || rmdir \"$d/disk/active\";;\nesac\n";
/// Lets the disk continue, and waits for the end of the hook that it has held.
const CONTINUES: &str = "fsfreeze --unfreeze \"$d/disk\" || exit 0\n\
    while grep -qs ') [^Z] ' \"/proc/$(cat \"$d/held\")/stat\"; do sleep 0.01; done\n\
    ls \"$d/disk\" >\"$d/seen\"\n";

#[test]
fn a_promote_hook_that_acts_and_ends_during_the_demote_is_demoted_again() {
    // A demote calls 60-share first, and then 50-job.
    let mut plan = with_long_window(with_script(jobs(), "60-share", SHARE));
    plan.members[0].priority = 200;
    "3s".clone_into(&mut plan.members[0].hook_timeout);
    let mut bed = Bed::prepare(&plan);
    let at = bed.node(0).dir.join("disk");
    fs::create_dir(&at).expect("our own directory");
    let disk = match FreezingDisk::mount(&at) {
        Ok(disk) => disk,
        Err(why) => return println!("SKIPPED a_promote_hook_that_acts_and_ends: {why}"),
    };
    disk.set_frozen(true);
    does(&bed, 0, "demote", CONTINUES);
    bed.start_all().expect("started");
    let boss = bed.boss();
    assert_ne!(boss.name, "alpha");
    let seen = fs::read_to_string(bed.node(0).dir.join("seen")).expect("alpha has demoted");
    assert!(seen.contains("active"), "the held hook has not acted: {seen}");
    assert!(!at.join("active").exists(), "its effect is active beside the next boss");
    bed.logged(0, "may have acted after the demote hooks");
    bed.judge(Some(&boss));
}
