//! `[fence]`: a command that confirms that a lost boss is off. The tests check its effect, which
//! node runs it, and for which host.

use std::fs::{self, OpenOptions, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;

use bossctl::playground::cluster::Plan;
use control::interface::Resign;
use harness::store::{StoreServer, with_record};
use harness::{Acting, Bed, acting, until};
use nix::sys::signal::{Signal, kill};

use crate::pair::{promises, ready, with_s3_keys};
use crate::steps::{renewals, whole};
use crate::three;

/// So long that a node which waits for it can be distinguished from one that does not.
const WINDOW: &str = "6s";

/// Starts three nodes with this script as their fence command. The script first records for which
/// host it runs.
fn start(script: &str, timeout: &str) -> (Bed, Acting) {
    let timing = format!("profile = \"lan\"\nfence-window = \"{WINDOW}\"");
    start_in(Bed::prepare(&Plan { timing, ..three() }), script, timeout)
}

fn start_in(mut bed: Bed, script: &str, timeout: &str) -> (Bed, Acting) {
    let program = bed.dir().join("fence");
    let text = format!(
        "#!/bin/sh\nd=${{0%/*}}\n\
         echo \"$BOSS_NODE $BOSS_TARGET $BOSS_EPOCH $BOSS_TARGET_ADDRESS\" >>\"$d/fenced\"\n{script}\n"
    );
    fs::write(&program, text).expect("our own directory");
    fs::set_permissions(&program, Permissions::from_mode(0o755)).expect("ours");
    for index in 0..bed.size() {
        let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
        let run = program.display();
        let section = format!("\n[fence]\nrun = [\"{run}\"]\ntimeout = \"{timeout}\"\n");
        file.and_then(|mut file| file.write_all(section.as_bytes())).expect("appended");
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    (bed, boss)
}

/// Returns the runs: the node that ran it, the host, and the epoch.
fn fenced(bed: &Bed) -> Vec<(String, String, String)> {
    let text = fs::read_to_string(bed.dir().join("fenced")).unwrap_or_default();
    let runs = text.lines().map(|line| {
        let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
        assert!(words.len() == 4 && words[3].contains(':'), "{line}");
        (words[0].clone(), words[1].clone(), words[2].clone())
    });
    runs.collect()
}

fn waited(bed: &Bed, boss: &Acting) -> bool {
    let line = bed.logged(boss.index, &format!("became boss, epoch {} ", boss.epoch));
    line.contains("waited out")
}

#[test]
fn a_dead_boss_that_the_fence_command_vouches_for_is_not_waited_for() {
    let (mut bed, first) = start("exit 0", "20s");
    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    assert!(!waited(&bed, &second));
    let runs = fenced(&bed);
    assert_eq!(runs.len(), 1, "{runs:?}");
    assert_ne!(runs[0].0, first.name, "{runs:?}");
    assert_eq!((&runs[0].1, &runs[0].2), (&first.name, &first.epoch.to_string()));
    let ran = bed.index_of(&runs[0].0).expect("a member");
    bed.logged(ran, &format!("the fence command confirmed that {} is off", first.name));
    bed.judge(Some(&second));
    // After its return it is an ordinary member.
    bed.start_node(first.index).expect("started");
    bed.agree_on(&second);
    bed.judge(Some(&second));
}

#[test]
fn a_failing_fence_command_is_retried_and_reported_and_an_isolated_node_runs_none() {
    let (mut bed, first) = start("exit 1", "20s");
    bed.set_isolated(first.index, true);
    bed.until("the trouble in the status", |seen| {
        let tells = |reason: &String| reason.contains("could not confirm that it is off");
        seen.iter().enumerate().find_map(|(index, seen)| {
            let told = seen.status()?.posture.reasons.iter().any(tells);
            (told && index != first.index).then_some(())
        })
    });
    let second = bed.until("another boss", |seen| {
        acting(seen).filter(|acting| acting.index != first.index && acting.epoch > first.epoch)
    });
    assert!(waited(&bed, &second));
    let runs = fenced(&bed);
    assert!(runs.len() >= 2, "{runs:?}");
    assert!(runs.iter().all(|(by, of, _)| *by != first.name && *of == first.name), "{runs:?}");
    bed.set_isolated(first.index, false);
    bed.agree_on(&second);
    bed.until("nothing to tell any more", |seen| {
        let tells = |reason: &String| reason.contains("could not confirm");
        let told = |seen: &harness::Seen| Some(seen.status()?.posture.reasons.iter().any(tells));
        seen.iter().all(|seen| told(seen) == Some(false)).then_some(())
    });
    bed.judge(Some(&second));
}

#[test]
fn a_command_that_hangs_is_killed_with_its_group_and_the_window_is_waited_out() {
    let (mut bed, first) =
        start("sh -c 'echo $$ >>\"$0/hanging\"; exec sleep 600' \"$d\" & wait", "300ms");
    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    assert!(waited(&bed, &second));
    let ran = bed.index_of(&fenced(&bed)[0].0).expect("a member");
    bed.logged(ran, "did not end within 300 ms");
    until("the end of all that hung", || {
        let pids = fs::read_to_string(bed.dir().join("hanging")).ok()?;
        let lives = |pid: &str| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
            !stat.is_empty() && !stat.contains(") Z ")
        };
        (!pids.is_empty() && !pids.lines().any(lives)).then_some(())
    });
    bed.judge(Some(&second));
}

#[test]
fn no_fence_command_runs_after_a_handover_or_the_death_of_a_daemon() {
    let (mut bed, first) = start("exit 0", "20s");
    kill(bed.elector_of(first.index), Signal::SIGKILL).expect("killed");
    let second = bed.boss_after(&first);
    kill(bed.node(second.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    bed.gone(second.index);
    let third = bed.boss_after(&second);
    bed.start_node(second.index).expect("started");
    bed.agree_on(&third);
    bed.client(third.index).resign(&Resign { force: None }).expect("others could");
    let fourth = bed.boss_after(&third);
    // There is no wait for a follower whose host is lost.
    let follower = (fourth.index + 1) % 3;
    bed.host_dies(follower);
    bed.until("the loss of a follower", |seen| {
        let lost = seen[fourth.index].status()?.quorum.connected == 2;
        lost.then_some(())
    });
    bed.start_node(follower).expect("started");
    bed.agree_on(&fourth);
    assert_eq!(fenced(&bed), []);
    bed.judge(Some(&fourth));
}

#[test]
fn a_follower_that_has_lost_only_its_link_to_the_boss_does_not_fence_it() {
    let (mut bed, _) = start("exit 0", "20s");
    let boss = whole(&mut bed);
    // Each of them in turn, because only the preferred one would run the command.
    for follower in (0..3).filter(|index| *index != boss.index) {
        let cut = |bed: &Bed, is_cut| {
            bed.set_cut(follower, boss.index, is_cut);
            bed.set_cut(boss.index, follower, is_cut);
        };
        cut(&bed, true);
        bed.until("the report of the third", |seen| {
            seen[follower].status()?.reported_boss.as_ref().map(drop)
        });
        renewals(&mut bed, &boss, 10);
        cut(&bed, false);
        whole(&mut bed);
    }
    assert_eq!(fenced(&bed), []);
    bed.judge(Some(&boss));
}

#[test]
fn in_a_pair_with_a_store_only_a_boss_that_is_lost_is_fenced() {
    let store = StoreServer::start();
    let timing = format!("profile = \"pair\"\nfence-window = \"{WINDOW}\"");
    let plan = Plan { timing, ..harness::plan(&["alpha", "beta"]) };
    let bed = Bed::prepare(&with_record(plan, &store.address("web")));
    with_s3_keys(&bed);
    let (mut bed, _) = start_in(bed, "exit 0", "20s");
    let boss = ready(&mut bed);
    bed.set_isolated(boss.index, true);
    promises(&store, 2);
    assert_eq!(fenced(&bed), [], "the boss has the vote of the store");
    bed.set_isolated(boss.index, false);
    assert_eq!(ready(&mut bed), boss);
    bed.host_dies(boss.index);
    let next = bed.boss_after(&boss);
    assert!(!waited(&bed, &next));
    bed.judge(Some(&next));
}
