//! State directories that are older than they should be, removed or mounted over at run time, or
//! writable by others (PROTOCOL.md 3 and 8).

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;
use std::process::Command;

use control::history::History;
use control::model::{Member, Status};
use harness::{Bed, Seen, bossd, until};
use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};
use nix::unistd::Uid;

use crate::disk::all_write;
use crate::hooks_under_fire::ctl;
use crate::steps::{all_say, renewals, whole};
use crate::three;

/// Stops a node, removes its state, and starts it again.
pub(crate) fn wipe(bed: &mut Bed, index: usize) {
    bed.node(index).stop();
    assert!(bed.gone(index).expect("ended").success());
    fs::remove_dir_all(bed.node(index).dir.join("state")).expect("ours");
    bed.start_node(index).expect("started");
}

#[test]
fn a_voter_with_a_new_disk_gets_its_vote_back_and_status_and_history_say_so() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let wiped = (boss.index + 1) % 3;
    let name = bed.node(wiped).name.clone();
    let votes = |status: &Status| status.member(&name).is_some_and(Member::votes_now);
    all_say(&mut bed, "it votes", votes);
    wipe(&mut bed, wiped);
    all_say(&mut bed, "it votes again, and has a new disk", |status| {
        let is_noted = |note: &String| {
            note.starts_with(&format!("{name} has had a new state directory since "))
                && note.ends_with(", and has its vote back")
        };
        votes(status) && status.notes.iter().any(is_noted)
    });
    for index in 0..3 {
        until("both steps in the history", || {
            let document = bed.client(index).history().expect("it answers");
            let history: History = serde_json::from_value(document).expect("a history");
            let has = |text: &str| {
                let text = format!("{name} {text}");
                history.members.iter().any(|change| change.text == text)
            };
            let begins = has("has a new state directory, and gets its vote back soon");
            (begins && has("is up to date and votes: voter")).then_some(())
        });
    }
    bed.agree_on(&boss);
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "no failover");
}

#[test]
fn a_voter_whose_old_disk_comes_back_gets_its_vote_back_with_a_new_incarnation() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let late = (boss.index + 1) % 3;
    let name = bed.node(late).name.clone();
    let votes = |status: &Status| status.member(&name).is_some_and(Member::votes_now);
    all_say(&mut bed, "it votes", votes);
    let dir = bed.node(late).dir.clone();
    let (state, old, newer) = (dir.join("state"), dir.join("state-old"), dir.join("state-newer"));
    // The first disk is away, then the second one, then the first one again.
    for (times, away, back) in [(1, &old, None), (2, &newer, Some(&old)), (3, &old, Some(&newer))] {
        bed.node(late).stop();
        assert!(bed.gone(late).expect("ended").success());
        fs::rename(&state, away).expect("ours");
        if let Some(back) = back {
            fs::rename(back, &state).expect("ours");
        }
        bed.start_node(late).expect("started");
        let text = format!("{name} is up to date and votes: voter");
        until(&format!("vote {times} of the late server"), || {
            let document = bed.client(boss.index).history().expect("it answers");
            let history: History = serde_json::from_value(document).expect("a history");
            let returns = history.members.iter().filter(|change| change.text == text).count();
            (returns == times).then_some(())
        });
        all_say(&mut bed, "it votes again", votes);
    }
    bed.agree_on(&boss);
    assert_eq!(bed.judge(Some(&boss)).len(), 1, "no failover");
}

#[test]
fn without_readmission_a_voter_with_a_new_disk_waits_for_an_operator() {
    let mut plan = three();
    plan.election += "\nreadmit = false";
    let mut bed = Bed::start(&plan);
    let boss = bed.boss();
    let (asked, wiped) = ((boss.index + 1) % 3, (boss.index + 2) % 3);
    let name = bed.node(wiped).name.clone();
    wipe(&mut bed, wiped);
    bed.until("a vote that does not count", |seen| {
        let vote_lost = seen[boss.index].status()?.member(&name)?.vote_lost.as_ref()?;
        vote_lost.contains("another state directory").then_some(())
    });
    // Several leases, in each of which it could get its vote back.
    renewals(&mut bed, &boss, 20);
    let status = bed.status_of(boss.index);
    assert!(status.member(&name).is_some_and(|member| member.voter && !member.votes_now()));

    let address = status.member(&name).expect("a member").address.clone();
    for words in [&["remove", &name][..], &["add", &name, &address]] {
        let arguments = [&["member"][..], words].concat();
        until(&format!("{words:?}"), || (ctl(&bed, asked, &arguments).0 == Some(0)).then_some(()));
    }
    all_say(&mut bed, "it votes again", |status| {
        status.member(&name).is_some_and(Member::votes_now)
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn an_older_state_file_is_refused_with_what_to_do() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    all_write(&bed, boss.index, (boss.index + 2) % 3);
    bed.node(follower).stop();
    assert!(bed.gone(follower).expect("ended").success());
    let state = bed.node(follower).dir.join("state");
    let newest = fs::read(state.join("state")).expect("it has one");
    fs::copy(state.join("state.previous"), state.join("state")).expect("put back");
    let line = refused(&mut bed, follower, "the file was replaced by an older one");
    assert!(line.contains("state/state") && line.contains("vote back"), "{line}");
    fs::write(state.join("state"), newest).expect("restored");
    bed.start_node(follower).expect("started");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_state_directory_that_is_removed_under_a_boss_ends_the_daemon_in_order() {
    let mut bed = Bed::start(&three());
    let before = bed.boss();
    let state = bed.node(before.index).dir.join("state");
    let aside = bed.node(before.index).dir.join("state-aside");
    fs::rename(&state, &aside).expect("moved away under it");
    all_write(&bed, before.index, (before.index + 1) % 3);
    // A missing directory cannot be written: exit status 74. And the next elector does not start
    // with a new identity.
    let ended = bed.gone(before.index).expect("it ended");
    assert_eq!(ended.code(), Some(65));
    bed.logged(before.index, "it was removed while bossd was running");
    assert!(!state.exists(), "nothing was made in its place");
    let after = bed.boss_after(&before);
    fs::rename(&aside, &state).expect("put back");
    bed.start_node(before.index).expect("started");
    bed.agree_on(&after);
    bed.judge(Some(&after));
}

/// A mounted file system, unmounted when dropped.
pub(crate) struct Mounted(std::path::PathBuf);

impl Mounted {
    /// Returns `None` without the right to mount one.
    pub(crate) fn over(at: &Path, options: &[&str]) -> Option<Self> {
        let mounted = Command::new("mount").args(options).arg(at).output();
        mounted.is_ok_and(|output| output.status.success()).then(|| Self(at.to_owned()))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        // A lazy unmount, as a daemon may still have files open.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[test]
fn a_disk_that_is_mounted_over_the_state_directory_later_is_left_as_it_is_and_then_used() {
    let mut plan = three();
    // Otherwise the cluster would give the new identity a vote. The first release never does, and
    // does not know the key.
    if std::env::var_os("BOSS_FIRST_RELEASE").is_none() {
        plan.election += "\nreadmit = false";
    }
    let mut bed = Bed::start(&plan);
    let boss = bed.boss();
    let late = (boss.index + 1) % 3;
    bed.node(late).stop();
    assert!(bed.gone(late).expect("ended").success());
    let dir = bed.node(late).dir.clone();
    let (state, disk) = (dir.join("state"), dir.join("disk"));
    fs::create_dir(&disk).expect("ours");
    let options = ["-t", "tmpfs", "-o", "size=1m,mode=700", "boss-test"];
    let Some(_disk) = Mounted::over(&disk, &options) else {
        println!("SKIPPED a_disk_that_is_mounted_over: no right to mount a file system");
        return;
    };
    for file in fs::read_dir(&state).expect("ours") {
        let file = file.expect("ours");
        fs::copy(file.path(), disk.join(file.file_name())).expect("ours");
        fs::remove_file(file.path()).expect("ours");
    }
    let promised = fs::read(disk.join("state")).expect("it had one");
    let life = |text: &[u8]| {
        let text = String::from_utf8_lossy(text).into_owned();
        let (_, after) = text.split_once("\"incarnation\":").expect("every state has one");
        after.split([',', '}']).next().expect("a value").to_owned()
    };
    // The server starts before its disk is mounted: it gets a new identity, which the cluster does
    // not know.
    bed.start_node(late).expect("started");
    let is_strange = |seen: &Seen| {
        let reasons = &seen.status()?.posture.reasons;
        Some(reasons.iter().any(|reason| reason.contains("another state directory")))
    };
    bed.until("a boss that does not know it", |seen| {
        seen[late].status()?;
        is_strange(&seen[boss.index])?.then_some(())
    });
    let hidden = fs::read(state.join("state")).expect("it has begun one");
    assert_ne!(life(&hidden), life(&promised));
    let bind = ["--bind", disk.to_str().expect("ASCII")];
    let mounted = Mounted::over(&state, &bind).expect("it could before");
    all_write(&bed, boss.index, 3 - boss.index - late);
    bed.until("the life that the cluster knows", |_| {
        let now = fs::read(state.join("state")).expect("never without one");
        assert_eq!(life(&now), life(&promised), "what was promised is never overwritten");
        // The elector that accepts the file writes it again.
        (now != promised).then_some(())
    });
    bed.logged(late, "a disk was mounted over it while bossd was running");
    bed.agree_on(&boss);
    bed.until("a boss that knows it again", |seen| (!is_strange(&seen[boss.index])?).then_some(()));
    bed.judge(Some(&boss));
    bed.node(late).stop();
    assert!(bed.gone(late).expect("ended").success());
    drop(mounted);
    assert_eq!(life(&fs::read(state.join("state")).expect("left as it was")), life(&hidden));
}

/// X5: what its hooks have set up may have outlasted the reboot.
#[test]
fn a_claim_on_a_disk_that_comes_late_is_demoted() {
    let mut plan = three();
    plan.election += "\nreadmit = false";
    let mut bed = Bed::start(&plan);
    let before = bed.boss();
    bed.host_dies(before.index);
    let dir = bed.node(before.index).dir.clone();
    let (state, disk) = (dir.join("state"), dir.join("disk"));
    fs::remove_dir_all(dir.join("run")).expect("as by a reboot");
    fs::rename(&state, &disk).expect("ours");
    let after = bed.boss_after(&before);
    bed.start_node(before.index).expect("started");
    bed.until("its start with an empty directory", |seen| seen[before.index].status().map(drop));
    renameat2(AT_FDCWD, &disk, AT_FDCWD, &state, RenameFlags::RENAME_EXCHANGE).expect("ours");
    bed.logged(before.index, "which this bossd has not demoted");
    // The service manager starts it again after this status.
    assert_eq!(bed.gone(before.index).expect("it ended").code(), Some(70));
    bed.start_node(before.index).expect("started");
    bed.logged(before.index, &format!("demoted epoch {}", before.epoch));
    bed.agree_on(&after);
}

/// Otherwise only the next failover would show it.
#[test]
fn the_status_warns_of_a_state_directory_that_was_removed_at_rest() {
    let mut bed = Bed::start(&three());
    let boss = whole(&mut bed);
    renewals(&mut bed, &boss, 10);
    let follower = (boss.index + 1) % 3;
    let dir = bed.node(follower).dir.clone();
    fs::rename(dir.join("state"), dir.join("aside")).expect("ours");
    let is_warned = |seen: &[Seen]| {
        let reasons = &seen[boss.index].status()?.posture.reasons;
        Some(reasons.iter().any(|reason| reason.contains("state was removed")))
    };
    bed.until("a warning", |seen| is_warned(seen)?.then_some(()));
    fs::rename(dir.join("aside"), dir.join("state")).expect("ours");
    bed.until("its end", |seen| (!is_warned(seen)?).then_some(()));
}

#[test]
fn a_state_directory_that_others_could_write_is_refused_until_it_is_repaired() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    bed.node(follower).stop();
    assert!(bed.gone(follower).expect("ended").success());
    let state = bed.node(follower).dir.join("state");
    chmod(&state, 0o777);
    let line = refused(&mut bed, follower, "has mode 0777");
    assert!(line.contains(&format!("chmod 700 {}", state.display())), "{line}");
    chmod(&state, 0o700);
    chmod(&state.join("state"), 0o666);
    let line = refused(&mut bed, follower, "has mode 0666");
    assert!(line.contains(&format!("chmod 600 {}", state.join("state").display())), "{line}");
    chmod(&state.join("state"), 0o600);
    bed.start_node(follower).expect("started");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn root_gives_the_state_directory_its_owner_and_another_user_says_whose_it_is() {
    if !Uid::effective().is_root() {
        println!(
            "SKIPPED root_gives_the_state_directory_its_owner_and_another_user_says_whose_it_is: \
             it needs root"
        );
        return;
    }
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let follower = (boss.index + 1) % 3;
    bed.node(follower).stop();
    assert!(bed.gone(follower).expect("ended").success());
    let dir = bed.node(follower).dir.clone();
    let state = dir.join("state");
    chown(&state, Some(NOBODY), None).expect("as root");
    bed.start_node(follower).expect("started");
    bed.agree_on(&boss);
    assert_eq!(fs::metadata(&state).expect("there").uid(), 0, "given back to the elector's user");
    bed.node(follower).stop();
    assert!(bed.gone(follower).expect("ended").success());
    // Now as a user that cannot change owners: it owns everything except the state directory.
    give_all(&dir, NOBODY);
    chmod(bed.dir(), 0o755);
    give_all(&state, 0);
    // It cannot tell whether it was boss, so it demotes first, with hooks that this user can run.
    let hooks = dir.join("hooks.d");
    fs::rename(&hooks, dir.join("aside")).expect("our own");
    fs::create_dir(&hooks).expect("our own");
    chmod(&hooks, 0o755);
    give_all(&hooks, NOBODY);
    let output = Command::new("setpriv")
        .args(["--reuid=65534", "--regid=65534", "--clear-groups"])
        .arg(bossd())
        .arg("--config")
        .arg(bed.node(follower).config())
        .current_dir(&dir)
        .output()
        .expect("setpriv is everywhere");
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(65), "{said}");
    let wanted = format!("{}: belongs to root, but bossd runs as nobody", state.display());
    assert!(said.contains(&wanted) && said.contains("chown -R nobody"), "{said}");
    fs::remove_dir(&hooks).expect("our own");
    fs::rename(dir.join("aside"), &hooks).expect("our own");
    give_all(&dir, 0);
    bed.start_node(follower).expect("started");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

const NOBODY: u32 = 65_534;

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("our own file");
}

fn give_all(path: &Path, user: u32) {
    let given = Command::new("chown").arg("-Rh").arg(user.to_string()).arg(path).status();
    assert!(given.expect("chown is everywhere").success());
}

/// Starts a node that must refuse to start, and returns the line with the reason.
fn refused(bed: &mut Bed, index: usize, reason: &str) -> String {
    bed.start_node(index).expect("started");
    assert_eq!(bed.gone(index).expect("ended").code(), Some(65), "{reason}");
    bed.logged(index, reason)
}
