//! Demotes that fail for a while, and a job that an operator stops by hand (X7).

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::process::ExitStatusExt;

use control::history::History;
use control::interface::{ChangeMember, MemberChange};
use control::model::{Level, Status};
use harness::{Acting, Bed, Seen, boot_ns, bossd, until};
use nix::sys::signal::{Signal, kill};

use crate::apply::changed;
use crate::hooks_under_fire::{ctl, does, jobs, wrote};
use crate::steps::with_long_window;
use crate::{three, with_script};

/// Fails as long as the file exists.
pub(crate) const FAILS: &str =
    "[ ! -e \"$d/cut\" ] || { echo 'the provider does not answer' >&2; exit 1; }\n";

fn cut(bed: &Bed, index: usize, is_cut: bool) {
    let path = bed.node(index).dir.join("cut");
    if is_cut {
        fs::write(path, "").expect("our own directory");
    } else {
        fs::remove_file(path).expect("it was there");
    }
}

/// Waits until a node reports that something of it may still act, or that nothing does.
pub(crate) fn stuck(bed: &mut Bed, index: usize, wanted: bool) {
    bed.until(&format!("the demote has failed: {wanted}"), |seen| {
        (is_stuck(&seen[index])? == wanted).then_some(())
    });
}

fn is_stuck(seen: &Seen) -> Option<bool> {
    Some(seen.status()?.posture.reasons.iter().any(|text| text.contains("the demote failed")))
}

/// Waits until both other members show an UNSAFE alarm, or until neither does.
fn others_are_alarmed(bed: &mut Bed, boss: &Acting, wanted: bool) {
    bed.until(&format!("an alarm on the others: {wanted}"), |seen| {
        let mut others = (0..3).filter(|index| *index != boss.index);
        let has_alarm = |status: &Status| status.alarms.iter().any(|it| it.level == Level::Unsafe);
        others.all(|index| seen[index].status().map(has_alarm) == Some(wanted)).then_some(())
    });
}

pub(crate) fn by_hand(bed: &Bed, index: usize) -> (Option<i32>, String) {
    let mut command = bed.node(index).command(&bossd());
    command.arg("--config").arg(bed.node(index).config()).args(["--clean-up", "--by-hand"]);
    let output = command.output().expect("it runs");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8_lossy(&text).into_owned())
}

/// Makes a demote fail for longer than the fence window, and waits until the status says so. Returns
/// the next boss.
pub(crate) fn fails_to_let_go(bed: &mut Bed, boss: &Acting) -> Acting {
    let after = fails_to_demote(bed, boss);
    let is_down = bed.until("the alarm of the failed demote", |seen| match &seen[boss.index] {
        Seen::Down => Some(true),
        seen => is_stuck(seen)?.then_some(false),
    });
    if is_down {
        // A busy machine can pause the executor for so long that its timer kills it. This does what the
        // service manager would do then.
        let node = bed.node_mut(boss.index);
        eprintln!("the executor of {} was killed during its demote", node.name);
        assert_eq!(node.ended().and_then(|it| it.signal()), Some(Signal::SIGKILL as i32));
        node.kill_host();
        bed.start_node(boss.index).expect("started");
        stuck(bed, boss.index, true);
    }
    after
}

fn fails_to_demote(bed: &mut Bed, boss: &Acting) -> Acting {
    cut(bed, boss.index, true);
    let elector = bed.elector_of(boss.index);
    kill(elector, Signal::SIGKILL).expect("killed");
    bed.until("another boss", |seen| {
        harness::acting(seen).filter(|acting| acting.epoch > boss.epoch)
    })
}

#[test]
fn three_servers_whose_demote_fails_for_a_while_all_take_part_again() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let mut boss = bed.boss();
    for _ in 0..3 {
        let after = fails_to_let_go(&mut bed, &boss);
        let executor = bed.node(boss.index).executor();
        cut(&bed, boss.index, false);
        stuck(&mut bed, boss.index, false);
        assert_eq!(bed.node(boss.index).executor(), executor, "no restart was needed");
        bed.agree_on(&after);
        boss = after;
    }
}

/// Waits until the history of each member has these events about the job of a former boss.
fn in_each_history(bed: &Bed, boss: &Acting, wanted: &[&str]) {
    for index in 0..3 {
        until(&format!("{wanted:?} in the history"), || {
            let document = bed.client(index).history().expect("it answers");
            let changes = serde_json::from_value::<History>(document).expect("a history").members;
            let of_job = changes.iter().filter(|it| it.text.starts_with("the job of "));
            let found = of_job.map(|it| (it.member.as_str(), it.event.as_str()));
            found.eq(wanted.iter().map(|event| (boss.name.as_str(), *event))).then_some(())
        });
    }
}

#[test]
fn the_history_has_a_failed_demote_and_its_end() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    fails_to_let_go(&mut bed, &boss);
    in_each_history(&bed, &boss, &["unsafe"]);
    cut(&bed, boss.index, false);
    in_each_history(&bed, &boss, &["cleared", "unsafe"]);
}

#[test]
fn a_demote_that_fails_for_a_moment_of_the_fence_window_is_no_failure() {
    let mut bed = Bed::prepare(&with_long_window(jobs()));
    let once = "echo x >>\"$d/tries\"; [ \"$(wc -l <\"$d/tries\")\" -gt 2 ]\n";
    for index in 0..3 {
        does(&bed, index, "demote", once);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    kill(bed.elector_of(boss.index), Signal::SIGKILL).expect("killed");
    let after = bed.boss_after(&boss);
    assert_eq!(wrote(&bed, boss.index, "tries").len(), 3);
    bed.judge(Some(&after));
}

/// An urgent demote kills the hook each time. Later attempts have the time of a planned one.
#[test]
fn a_demote_that_fails_after_the_death_of_its_bossd_is_tried_again() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    cut(&bed, boss.index, true);
    kill(bed.node(boss.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    // The first clean-up has failed.
    bed.logged(boss.index, "--clean-up --by-hand");
    others_are_alarmed(&mut bed, &boss, true);
    let other = (boss.index + 1) % 3;
    until("its row among the members in trouble", || {
        let (_, text) = ctl(&bed, other, &["member", "list", "--trouble"]);
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let is_listed = words.contains(&format!("{} (voter): ", boss.name));
        (is_listed && words.contains("may still be active")).then_some(())
    });
    cut(&bed, boss.index, false);
    bed.gone(boss.index);
    let after = bed.boss_after(&boss);
    others_are_alarmed(&mut bed, &boss, false);
    bed.judge(Some(&after));
}

#[test]
fn a_stop_whose_demote_succeeds_late_leaves_no_alarm() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    cut(&bed, boss.index, true);
    bed.node(boss.index).stop();
    others_are_alarmed(&mut bed, &boss, true);
    cut(&bed, boss.index, false);
    bed.gone(boss.index);
    let after = bed.boss_after(&boss);
    others_are_alarmed(&mut bed, &boss, false);
    bed.judge(Some(&after));
}

#[test]
fn a_manual_demote_counts_once_the_operator_declares_it() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    // For a boss that acts, the operator's statement is refused.
    let (status, said) = by_hand(&bed, boss.index);
    assert!(status == Some(75) && said.contains("bossctl resign"), "{status:?} {said}");
    bed.agree_on(&boss);
    let after = fails_to_let_go(&mut bed, &boss);
    let (status, said) = by_hand(&bed, boss.index);
    assert!(status == Some(0) && said.contains(&boss.epoch.to_string()), "{status:?} {said}");
    stuck(&mut bed, boss.index, false);
    bed.agree_on(&after);
    let (status, said) = by_hand(&bed, boss.index);
    assert!(status == Some(0) && said.contains("nothing to declare"), "{status:?} {said}");
    // The same without a running bossd.
    fails_to_let_go(&mut bed, &after);
    bed.node_mut(after.index).kill_host();
    let (status, said) = by_hand(&bed, after.index);
    assert!(status == Some(0) && said.contains(&after.epoch.to_string()), "{status:?} {said}");
    bed.start_node(after.index).expect("started");
    stuck(&mut bed, after.index, false);
}

/// A reboot empties the run directory, so only the claim says that effects may be active.
#[test]
fn a_demote_that_fails_after_a_reboot_can_be_declared_too() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    cut(&bed, boss.index, true);
    bed.node_mut(boss.index).kill_host();
    fs::remove_dir_all(bed.node(boss.index).dir.join("run")).expect("ours");
    bed.start_node(boss.index).expect("started");
    stuck(&mut bed, boss.index, true);
    let (status, said) = by_hand(&bed, boss.index);
    assert!(status == Some(0) && said.contains(&boss.epoch.to_string()), "{status:?} {said}");
    stuck(&mut bed, boss.index, false);
}

/// X5. The fence window in the file is outdated after `bossctl apply` with another one.
#[test]
fn the_demote_after_a_reboot_has_the_fence_window_of_the_claim() {
    let mut bed = Bed::start(&with_long_window(jobs()));
    let boss = bed.boss();
    bed.host_dies(boss.index);
    fs::remove_dir_all(bed.node(boss.index).dir.join("run")).expect("ours");
    let outdated = changed(&bed, &[("fence-window = \"3s\"", "")]);
    fs::copy(outdated, bed.node(boss.index).config()).expect("ours");
    does(&bed, boss.index, "demote", "echo $BOSS_DEADLINE_MS >>\"$d/limits\"\n");
    bed.start_node(boss.index).expect("started");
    let limit = until("its demote", || wrote(&bed, boss.index, "limits").first()?.parse().ok());
    assert!((1_000..=3_000_u64).contains(&limit), "{limit} ms; the profile has 800");
}

/// What was promoted is what demotes, so a hook that is disabled afterwards is still called.
#[test]
fn a_broken_hook_that_is_disabled_needs_the_declaration_after_a_restart() {
    const BROKEN: &str = "#!/bin/sh\n[ \"$1\" != demote ] || \
        [ ! -e \"$BOSS_RUN_DIRECTORY/../cut\" ] || { echo 'no such database' >&2; exit 1; }\n";
    let mut bed = Bed::start(&with_script(three(), "50-job", BROKEN));
    let boss = bed.boss();
    let after = fails_to_demote(&mut bed, &boss);
    // The first release says it in other words, and must get as far as the restart.
    bed.logged(boss.index, "by hand");
    let hook = bed.node(boss.index).dir.join("hooks.d/50-job");
    fs::rename(&hook, hook.with_extension("disabled")).expect("ours");
    bed.node(boss.index).stop();
    bed.gone(boss.index);
    let from_ns = boot_ns();
    bed.start_node(boss.index).expect("started");
    bed.until("an answer after the restart", |seen| seen[boss.index].status().map(drop));
    bed.until("the command that ends the alarm", |seen| {
        let reasons = &seen[boss.index].status()?.posture.reasons;
        reasons.iter().any(|reason| reason.contains("`bossd --clean-up --by-hand`")).then_some(())
    });
    let took_ms = (boot_ns() - from_ns) / 1_000_000;
    assert!(took_ms < 10_000, "it answered after {took_ms} ms");
    let (status, said) = by_hand(&bed, boss.index);
    assert!(status == Some(0) && said.contains(&boss.epoch.to_string()), "{status:?} {said}");
    stuck(&mut bed, boss.index, false);
    bed.until("it can be boss again", |seen| {
        seen[boss.index].status()?.this.eligible.then_some(())
    });
    bed.agree_on(&after);
}

#[test]
fn a_bossd_whose_demote_fails_at_its_start_still_votes() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let after = fails_to_let_go(&mut bed, &boss);
    // The second start finds a configuration that was edited since the promote.
    for added in ["", "[log]\nlevel = \"debug\"\n"] {
        bed.node_mut(boss.index).kill_host();
        let file = OpenOptions::new().append(true).open(bed.node(boss.index).dir.join("node.toml"));
        file.and_then(|mut file| file.write_all(added.as_bytes())).expect("appended");
        bed.start_node(boss.index).expect("started");
        stuck(&mut bed, boss.index, true);
    }
    // The third node is down, so the boss needs the vote of the one that is started.
    let third = 3 - boss.index - after.index;
    bed.host_dies(third);
    bed.agree_on(&after);
    cut(&bed, boss.index, false);
    stuck(&mut bed, boss.index, false);
}

#[test]
fn a_member_that_has_restarted_still_shows_the_alarm_of_a_lost_one() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let after = fails_to_let_go(&mut bed, &boss);
    let third = 3 - boss.index - after.index;
    let shows = |seen: &Seen, begin: &str| {
        let reasons = seen.status().map(|status| status.posture.reasons.as_slice());
        reasons.unwrap_or_default().iter().any(|reason| reason.starts_with(begin))
    };
    let its_own = format!("{}: ", boss.name);
    bed.until("its alarm on all", |seen| {
        seen.iter().all(|seen| shows(seen, &its_own)).then_some(())
    });
    bed.host_dies(boss.index);
    let last = format!("{} is no longer connected; it last reported: {its_own}", boss.name);
    for when in ["before", "after"] {
        let elector = bed.elector_of(third);
        kill(elector, Signal::SIGKILL).expect("killed");
        bed.until(&format!("its last alarm, with a restart {when} the loss is noticed"), |seen| {
            let pid = seen[third].status()?.pids.elector;
            (i64::from(pid) != i64::from(elector.as_raw()) && shows(&seen[third], &last))
                .then_some(())
        });
    }
}

#[test]
fn a_drain_that_is_waited_for_tells_of_a_failed_demote() {
    let mut bed = Bed::start(&with_long_window(jobs()));
    let boss = bed.boss();
    does(&bed, boss.index, "demote", "exit 1\n");
    let (code, said) = ctl(&bed, (boss.index + 1) % 3, &["drain", "--wait", &boss.name]);
    assert!(code == Some(0) && said.contains(&format!("UNSAFE on {}: ", boss.name)), "{said}");
}

/// The elector keeps the lease meanwhile.
#[test]
fn no_script_takes_a_server_for_the_boss_after_the_death_of_its_executor() {
    let mut bed = Bed::start(&jobs());
    let boss = bed.boss();
    let (epoch, index) = (boss.epoch.to_string(), boss.index);
    let asserts = |bed: &Bed| ctl(bed, index, &["assert", "--epoch", &epoch]).0;
    until("an assertion that holds", || (asserts(&bed) == Some(0)).then_some(()));
    does(&bed, index, "demote", "echo x >>\"$d/tries\"; exit 1\n");
    kill(bed.node(index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    until("a demote", || wrote(&bed, index, "tries").pop());
    until("an assertion that fails", || (asserts(&bed) == Some(1)).then_some(()));
    assert_ne!(ctl(&bed, index, &["wait", "--for", "boss", "--timeout", "0s"]).0, Some(0));
}

/// The error of a start beside that elector gives this advice.
#[test]
fn a_declaration_ends_an_elector_that_keeps_the_lease_without_its_executor() {
    let mut bed = Bed::start(&jobs());
    let boss = bed.boss();
    does(&bed, boss.index, "demote", "echo x >>\"$d/tries\"; exit 1\n");
    kill(bed.node(boss.index).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
    until("a demote", || wrote(&bed, boss.index, "tries").pop());
    until("the declaration", || (by_hand(&bed, boss.index).0 == Some(0)).then_some(()));
    bed.boss_after(&boss);
    bed.gone(boss.index);
}

#[test]
fn a_server_whose_demote_has_failed_is_removed_only_when_its_job_has_ended() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let next = fails_to_let_go(&mut bed, &boss);
    others_are_alarmed(&mut bed, &boss, true);
    let (change, node) = (MemberChange::Remove, boss.name.clone());
    let removal = ChangeMember { change, node, address: None, kind: None, priority: None };
    let remove = |bed: &Bed| bed.client(next.index).change_member(&removal);
    // The new leader may refuse it for other reasons first.
    until("the refusal", || {
        let refusal = remove(&bed).expect_err("its job may be active").to_string();
        refusal.contains("may still be active there").then_some(())
    });
    cut(&bed, boss.index, false);
    until("the removal", || remove(&bed).ok());
}
