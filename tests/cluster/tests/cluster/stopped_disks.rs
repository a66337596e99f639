//! Disks that stop answering under a boss. The loop that enforces the permit must never wait for
//! them: a disconnected boss must demote in time, and a server whose hooks cannot be read must make
//! way for another one.

mod held;

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use control::interface::Resign;
use control::model::Phase;
use harness::{Acting, Bed, StallingDisk, bossctl, until};
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use crate::bad_disk::FreezingDisk;
use crate::steps::{drain, escalate_with, restart};
use crate::three;

/// The executor's log message after its loop had to wait.
const STOOD_STILL: &str = "the loop that enforces the permit stood still";
const HOOK: &str = "#!/bin/sh\nexit 0\n";
/// Tells that it has demoted.
const TELLS: &str = "#!/bin/sh\n[ $1 != demote ] || : >\"$BOSS_RUN_DIRECTORY/../demoted\"\n";
/// Cannot demote.
const FAILS: &str = "#!/bin/sh\n[ $1 != demote ]\n";

/// Prepares three members. One hook of alpha, which is preferred, is a link to a disk that can be
/// stalled. If that is not possible here, returns `None` and prints a message.
fn with_a_disk(test: &str, hook: &str) -> Option<(Bed, StallingDisk)> {
    let mut plan = three();
    plan.members[0].priority = 200;
    let bed = Bed::prepare(&plan);
    let home = bed.node(0).dir.clone();
    let disk = match StallingDisk::mount(&home.join("disk"), &[("hook", hook)]) {
        Ok(disk) => disk,
        Err(why) => {
            println!("SKIPPED {test}: {why}");
            return None;
        }
    };
    symlink(disk.path("hook"), home.join("hooks.d/20-share")).expect("a link in our directory");
    Some((bed, disk))
}

/// Returns whether the loop has waited for half a second. A busy machine causes shorter gaps, and a
/// stalled disk much longer ones.
fn stood_still(bed: &Bed, index: usize) -> bool {
    let log = fs::read(bed.node(index).log()).expect("its log");
    let is_short = |gap: &str| {
        let ms = gap.split_once(" ms").and_then(|(ms, _)| ms.strip_prefix(" for ")?.parse().ok());
        ms.is_some_and(|ms: u64| ms < 500)
    };
    let log = String::from_utf8_lossy(&log);
    log.lines().filter_map(|line| line.split_once(STOOD_STILL)).any(|(_, gap)| !is_short(gap))
}

/// Waits for a node that reports to be boss after `before`, whatever the previous boss knows of it.
fn successor(bed: &mut Bed, before: &Acting) -> Acting {
    bed.until("another boss", |seen| {
        harness::acting(&seen[1..])
            .map(|acting| Acting { index: acting.index + 1, ..acting })
            .filter(|acting| acting.epoch > before.epoch)
    })
}

#[test]
fn a_boss_whose_hooks_disk_hangs_demotes_in_time_when_it_is_cut_off() {
    let test = "a_boss_whose_hooks_disk_hangs";
    let Some((mut bed, disk)) = with_a_disk(test, HOOK) else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    disk.set_stalled(true);
    // When a member returns, the boss calls its hooks (reassert), which would read the disk.
    bed.set_isolated(2, true);
    bed.until("gamma is lost", |seen| {
        let member = seen[0].status()?.member("gamma")?;
        (!member.connected).then_some(())
    });
    bed.set_isolated(2, false);
    bed.agree_on(&boss);
    bed.set_isolated(0, true);
    let after = successor(&mut bed, &boss);
    // The witnesses show that no two nodes ever acted at once.
    bed.judge(Some(&after));
    assert!(!stood_still(&bed, 0), "the loop waited for the disk");
    bed.set_isolated(0, false);
    disk.set_stalled(false);
    bed.agree_on(&after);
}

#[test]
fn a_server_whose_hooks_cannot_be_read_makes_way_for_one_whose_hooks_can() {
    let test = "a_server_whose_hooks_cannot_be_read";
    let Some((mut bed, disk)) = with_a_disk(test, HOOK) else { return };
    bed.start_all().expect("started");
    let first = bed.make_boss(0);
    bed.client(0).resign(&control::interface::Resign { force: None }).expect("two others could");
    let second = bed.boss_after(&first);
    bed.client(second.index)
        .clear(&control::interface::Clear { node: Some("alpha".to_owned()) })
        .expect("it was held off");
    disk.set_stalled(true);
    // alpha is preferred, and does not know yet that its hooks cannot be read.
    bed.host_dies(second.index);
    let third = bed.until("a boss whose hooks can be read", |seen| {
        harness::acting(seen).filter(|acting| acting.epoch > second.epoch)
    });
    assert_ne!(third.name, "alpha");
    bed.logged(0, "could not be read in time");
    assert!(!stood_still(&bed, 0), "the loop waited for the disk");
    bed.judge(Some(&third));
    disk.set_stalled(false);
}

/// Disconnects the boss, whose disk hangs. It must demote before the next one acts.
fn demotes_in_time(bed: &mut Bed, boss: &Acting) -> Acting {
    assert_eq!(boss.name, "alpha");
    bed.set_isolated(0, true);
    let after = successor(bed, boss);
    bed.judge(Some(&after));
    assert!(!stood_still(bed, 0), "the loop waited for the disk");
    after
}

#[test]
fn a_hook_whose_content_cannot_be_read_is_demoted_with_its_copy() {
    let test = "a_hook_whose_content_cannot_be_read_is_demoted_with_its_copy";
    let Some((mut bed, disk)) = with_a_disk(test, TELLS) else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    disk.set_content_stalled(true);
    demotes_in_time(&mut bed, &boss);
    assert!(bed.node(0).dir.join("demoted").exists(), "the hook was not called");
    disk.set_content_stalled(false);
}

#[test]
fn after_a_failed_demote_a_copy_finds_a_new_local_file_although_the_disk_of_its_hook_hangs() {
    let test = "after_a_failed_demote_a_copy_finds_a_new_local_file";
    // The first attempt makes the file.
    let hook = "#!/bin/sh\n[ $1 = demote ] || exit 0\n: >\"$BOSS_RUN_DIRECTORY/../stopped\"\n\
                [ -e \"${0%/*}/../stopped\" ]\n";
    let Some((mut bed, disk)) = with_a_disk(test, hook) else { return };
    // Another hook could make the link for both.
    fs::remove_file(bed.node(0).dir.join("hooks.d/10-witness")).expect("our own directory");
    bed.start_all().expect("started");
    bed.make_boss(0);
    disk.set_stalled(true);
    bed.set_isolated(0, true);
    bed.logged(0, ": all hooks succeeded, after");
    disk.set_stalled(false);
}

#[test]
fn a_copy_finds_a_pid_file_that_is_newer_than_the_promote_although_the_disk_of_its_hook_hangs() {
    let test = "a_copy_finds_a_pid_file_that_is_newer_than_the_promote";
    let hook = "#!/bin/sh\njob=${0%/*}/../job.pid\n\
                [ $1 != demote ] || [ ! -e \"$job\" ] || echo stopped >\"$job\"\n";
    let Some((mut bed, disk)) = with_a_disk(test, hook) else { return };
    let home = bed.node(0).dir.clone();
    // Another hook could make the link for both.
    fs::remove_file(home.join("hooks.d/10-witness")).expect("our own directory");
    bed.start_all().expect("started");
    bed.make_boss(0);
    // The end of the promote may still link the first file, but not both.
    for name in ["early", "job.pid"] {
        fs::write(home.join(name), "runs\n").expect("ours");
        until("a link to it", || home.join("run/kept/0").join(name).exists().then_some(()));
    }
    disk.set_stalled(true);
    bed.set_isolated(0, true);
    bed.logged(0, "the copy of 20-share has demoted");
    assert_eq!(fs::read_to_string(home.join("job.pid")).expect("ours"), "stopped\n");
    disk.set_stalled(false);
}

#[test]
fn an_escalation_does_not_wait_for_a_disk_that_hangs() {
    let test = "an_escalation_does_not_wait_for_a_disk_that_hangs";
    let Some((mut bed, disk)) = with_a_disk(test, FAILS) else { return };
    let isolate = bed.node(0).dir.join("isolate");
    fs::write(&isolate, "#!/bin/sh\n: >\"$0d\"\n").expect("ours");
    fs::set_permissions(&isolate, Permissions::from_mode(0o755)).expect("ours");
    escalate_with(&bed, 0, &[&isolate], "300ms");
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    disk.set_stalled(true);
    demotes_in_time(&mut bed, &boss);
    let isolated = bed.node(0).dir.join("isolated");
    until("the escalation-command", || isolated.exists().then_some(()));
    bed.logged(0, "escalation-command has demoted in place of the demote hooks");
    disk.set_stalled(false);
}

/// Prepares three members. alpha, which is preferred, has this directory on a disk whose writes can be
/// blocked.
fn with_a_directory_on_a_disk(test: &str, directory: &str) -> Option<(Bed, FreezingDisk)> {
    let mut plan = three();
    plan.members[0].priority = 200;
    let bed = Bed::prepare(&plan);
    match FreezingDisk::mount(&bed.node(0).dir.join(directory)) {
        Ok(disk) => Some((bed, disk)),
        Err(why) => {
            println!("SKIPPED {test}: {why}");
            None
        }
    }
}

#[test]
fn a_boss_whose_run_directory_hangs_demotes_in_time() {
    let test = "a_boss_whose_run_directory_hangs_demotes_in_time";
    let Some((mut bed, disk)) = with_a_directory_on_a_disk(test, "run") else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    disk.set_frozen(true);
    let after = demotes_in_time(&mut bed, &boss);
    disk.set_frozen(false);
    bed.set_isolated(0, false);
    bed.agree_on(&after);
}

#[test]
fn a_boss_whose_run_directory_hangs_can_resign() {
    let test = "a_boss_whose_run_directory_hangs_can_resign";
    let Some((mut bed, disk)) = with_a_directory_on_a_disk(test, "run") else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    bed.agree_on(&boss);
    disk.set_frozen(true);
    bed.client(1).resign(&Resign { force: None }).expect("two others could");
    let after = successor(&mut bed, &boss);
    bed.logged(0, "its disk does not answer: cannot record that nothing is active");
    disk.set_frozen(false);
    bed.agree_on(&after);
    let again = bed.make_boss(0);
    bed.judge(Some(&again));
}

#[test]
fn a_boss_whose_state_disk_hangs_demotes_in_time() {
    let test = "a_boss_whose_state_disk_hangs_demotes_in_time";
    let Some((mut bed, disk)) = with_a_directory_on_a_disk(test, "state") else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    // Neither reads nor writes are answered.
    make_unreadable(&bed.node(0).dir.join("state/state"));
    disk.set_frozen(true);
    demotes_in_time(&mut bed, &boss);
    disk.set_frozen(false);
}

/// K3
#[test]
fn a_boss_whose_state_disk_hangs_can_resign() {
    let test = "a_boss_whose_state_disk_hangs_can_resign";
    let Some((mut bed, disk)) = with_a_directory_on_a_disk(test, "state") else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    bed.agree_on(&boss);
    disk.set_frozen(true);
    drain(&bed, 0, "gamma").expect_err("it needs a write");
    bed.until("the finding", |seen| (!seen[0].status()?.this.disk_ok).then_some(()));
    assert_eq!(bed.status_of(0).this.phase, Phase::Boss);
    bed.client(0).resign(&Resign { force: None }).expect("beta could");
    let after = successor(&mut bed, &boss);
    bed.logged(0, "its disk does not answer");
    disk.set_frozen(false);
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

/// Prepares three members. alpha has its configuration and certificates on a disk that can be
/// stalled.
fn with_configuration_on_a_disk(test: &str) -> Option<(Bed, StallingDisk)> {
    let mut plan = three();
    plan.members[0].priority = 200;
    let bed = Bed::prepare(&plan);
    let home = bed.node(0).dir.clone();
    let moved = [
        ("ca.crt", home.join("tls/ca.crt")),
        ("node.crt", home.join("tls/node.crt")),
        ("cluster.toml", home.join("cluster.toml")),
        ("node.toml", home.join("node.toml")),
    ];
    let texts = moved.each_ref().map(|(_, path)| fs::read_to_string(path).expect("of the bed"));
    let files: Vec<_> =
        moved.iter().zip(&texts).map(|((name, _), text)| (*name, text.as_str())).collect();
    let disk = match StallingDisk::mount(&home.join("disk"), &files) {
        Ok(disk) => disk,
        Err(why) => {
            println!("SKIPPED {test}: {why}");
            return None;
        }
    };
    for (name, path) in &moved {
        fs::remove_file(path).expect("ours");
        symlink(disk.path(name), path).expect("a link in our directory");
    }
    Some((bed, disk))
}

#[test]
fn certificates_and_configuration_on_a_disk_that_hangs_hold_nothing_up() {
    let test = "certificates_and_configuration_on_a_disk_that_hangs";
    let Some((mut bed, disk)) = with_configuration_on_a_disk(test) else { return };
    bed.start_all().expect("started");
    let boss = bed.make_boss(0);
    disk.set_stalled(true);
    // The reload reads all of them, and is refused in the end.
    let answer = bed.client(0).reload(true).expect("an answer");
    assert!(answer.to_string().contains("check the disk"), "{answer}");
    bed.agree_on(&boss);
    assert!(!stood_still(&bed, 0), "the loop waited for the disk");
    bed.judge(Some(&boss));
    disk.set_stalled(false);
}

/// Replaces a file by a named pipe. Opening that blocks until it has a writer.
fn make_unreadable(file: &Path) {
    fs::remove_file(file).expect("it is there");
    mkfifo(file, Mode::S_IRWXU).expect("our own directory");
}

/// Kills a boss whose state cannot be read any more. It must demote before the next one acts.
fn is_cleaned_up_after(bed: &mut Bed, boss: &Acting) {
    make_unreadable(&bed.node(boss.index).dir.join("state/state"));
    // Without an elector, the next boss waits only for the end of the fence window.
    bed.kill_both(boss.index);
    let after = bed.boss_after(boss);
    bed.judge(Some(&after));
}

#[test]
fn a_killed_boss_whose_state_disk_hangs_is_cleaned_up_after() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    is_cleaned_up_after(&mut bed, &boss);
}

/// Removes the entry of a node from its own cluster.toml.
fn remove_own_entry(bed: &Bed, index: usize) {
    let (name, file) = (&bed.node(index).name, bed.node(index).config());
    let text = fs::read_to_string(&file).expect("a file");
    let begin = text.find(&format!("\n[[member]]\nname = \"{name}\"")).expect("a member");
    let (before, own) = text.split_at(begin);
    let next = own[1..].find("\n[").expect("the next section") + 1;
    fs::write(&file, format!("{before}{}", &own[next..])).expect("written");
}

/// The file of a member that joined a running cluster may be older than the list of the cluster.
#[test]
fn a_killed_boss_that_only_its_state_lists_is_cleaned_up_after_while_the_state_disk_hangs() {
    let mut bed = Bed::start(&three());
    let first = bed.boss();
    let index = (first.index + 1) % 3;
    remove_own_entry(&bed, index);
    restart(&mut bed, index);
    let (name, socket) = (bed.node(index).name.clone(), bed.node(first.index).socket());
    until("a switchover to the member without an entry", || {
        let mut command = Command::new(bossctl());
        command.arg("--socket").arg(&socket).args(["switchover", "--to", &name, "--wait"]);
        command.output().expect("it runs").status.success().then_some(())
    });
    let boss = bed.boss_after(&first);
    assert_eq!(boss.name, name);
    is_cleaned_up_after(&mut bed, &boss);
}

#[test]
fn a_loop_that_stands_still_says_so() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    let executor = bed.node(follower).executor().expect("it runs");
    kill(executor, Signal::SIGSTOP).expect("ours");
    // The length of the stop is what the executor measures, so there is no condition to wait for:
    // its loop waits for up to 1 s, and reports that it stood still from 100 ms more.
    thread::sleep(Duration::from_millis(1_500));
    kill(executor, Signal::SIGCONT).expect("ours");
    bed.logged(follower, STOOD_STILL);
}
