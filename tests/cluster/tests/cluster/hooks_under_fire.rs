//! Hooks that hang, fail, fork, flood the log, ignore SIGTERM, exceed the fence window, are
//! replaced while they run, or become writable by others. The tests check what status says about
//! each case, and what ends it.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::Path;
use std::process::Command;

use bossctl::playground::cluster::Plan;
use control::interface::Resign;
use control::model::{DemoteTime, Level, Status};
use harness::{Acting, Bed, bossctl, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Uid;

use crate::steps::with_long_window;
use crate::{three, with_script};

/// A hook that runs the file named after the event in its node's directory, if there is one.
pub(crate) const JOB: &str =
    "#!/bin/sh\nd=${0%/*}/..\nif [ -f \"$d/$1.sh\" ]; then . \"$d/$1.sh\"; fi\n";
/// Ignores SIGTERM, leaves a grandchild in another session that does the same, and hangs.
pub(crate) const HANGS: &str = "trap '' TERM INT HUP\n\
    setsid sh -c 'trap \"\" TERM; sh -c \"echo \\$\\$ >>$0/forked; exec sleep 600\" &' \"$d\"\n\
    while ! [ -s \"$d/forked\" ]; do sleep 0.02; done\n\
    echo hangs >>\"$d/hangs\"\nwhile :; do sleep 1; done\n";

pub(crate) fn jobs() -> Plan {
    with_script(three(), "50-job", JOB)
}

/// Sets what the hook 50-job of a node does for this event from now on.
pub(crate) fn does(bed: &Bed, index: usize, event: &str, script: &str) {
    let at = bed.node(index).dir.join(format!("{event}.sh"));
    let new = at.with_extension("new");
    fs::write(&new, script).expect("our own directory");
    fs::rename(&new, &at).expect("our own directory");
}

/// Returns what a node's hook has written.
pub(crate) fn wrote(bed: &Bed, index: usize, file: &str) -> Vec<String> {
    let text = fs::read_to_string(bed.node(index).dir.join(file)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn resign(bed: &Bed, index: usize) {
    bed.client(index).resign(&Resign { force: None }).expect("two others could");
}

/// Runs `bossctl` against a node. Returns its exit status and its output.
pub(crate) fn ctl(bed: &Bed, index: usize, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(bossctl());
    let output = command.arg("--socket").arg(bed.node(index).socket()).args(arguments).output();
    let output = output.expect("it runs");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8_lossy(&text).into_owned())
}

/// Waits until every process that the hook has forked has ended.
pub(crate) fn all_forked_end(bed: &Bed, index: usize) {
    let forked = until("something that forked away", || {
        let pids = wrote(bed, index, "forked");
        (!pids.is_empty()).then_some(pids)
    });
    for pid in forked {
        until(&format!("the end of {pid}"), || {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
            (stat.is_empty() || stat.contains(") Z ")).then_some(())
        });
    }
}

fn reason(status: &Status, part: &str) -> bool {
    status.posture.reasons.iter().any(|reason| reason.contains(part))
}

#[test]
fn a_promote_that_hangs_and_forks_away_is_killed_whole_and_its_hold_off_can_be_cleared() {
    let mut plan = jobs();
    plan.election = "hold-off = \"10m\"".to_owned();
    plan.members[0].priority = 200;
    plan.members[0].hook_timeout = "1s".to_owned();
    let mut bed = Bed::prepare(&plan);
    does(&bed, 0, "promote", HANGS);
    bed.start_all().expect("started");
    bed.offer_job(0, "forked");
    let boss = bed.boss();
    assert_ne!(boss.name, "alpha");
    bed.logged(0, "50-job was killed after");
    all_forked_end(&bed, 0);
    // Visible on every node, with the command that ends it.
    bed.until("all see that alpha is held off, and why", |seen| {
        let sees = |status: &Status| {
            let held_off = status.member("alpha")?.held_off.clone()?;
            let told = reason(status, "`bossctl clear alpha` ends it");
            let why = held_off.why?.starts_with("50-job was killed after ");
            let is_so = held_off.failures == 1 && held_off.cause == "promote failed" && why;
            (told && is_so).then_some(())
        };
        seen.iter().all(|node| node.status().and_then(sees).is_some()).then_some(())
    });
    let (code, said) = ctl(&bed, boss.index, &["switchover", "--to", "alpha"]);
    assert!(code == Some(1) && said.contains("held off"), "{code:?} {said}");
    // Ask a node that is not the leader.
    let asked = 3 - boss.index;
    let (code, said) = ctl(&bed, asked, &["clear", "alpha"]);
    assert_eq!((code, said.as_str()), (Some(0), "alpha is no longer held off\n"));
    bed.until("no node is held off", |seen| {
        let free = |status: &Status| status.members.iter().all(|one| one.held_off.is_none());
        seen.iter().all(|node| node.status().is_some_and(free)).then_some(())
    });
    let (code, said) = ctl(&bed, asked, &["clear", "alpha"]);
    assert_eq!((code, said.as_str()), (Some(0), "alpha was not held off\n"));
    let (code, said) = ctl(&bed, asked, &["clear", "delta"]);
    assert!(code == Some(1) && said.contains("delta"), "{code:?} {said}");
    // The node is as eligible as its status says.
    does(&bed, 0, "promote", ":");
    let (code, said) = ctl(&bed, boss.index, &["switchover", "--to", "alpha", "--wait"]);
    assert_eq!(code, Some(0), "{said}");
    let after = bed.boss_after(&boss);
    assert_eq!(after.name, "alpha");
    bed.judge(Some(&after));
}

#[test]
fn an_urgent_demote_that_hangs_is_killed_within_the_fence_window_and_the_log_says_what_may_stand() {
    let mut bed = Bed::start(&with_long_window(jobs()));
    let before = bed.boss();
    does(&bed, before.index, "demote", HANGS);
    let elector = bed.elector_of(before.index);
    kill(elector, Signal::SIGKILL).expect("killed");
    let line = bed.logged(before.index, "50-job was killed after");
    assert!(line.contains("it did not end within its time in an urgent demote"), "{line}");
    all_forked_end(&bed, before.index);
    // Nothing could confirm the demote: the claim stands, and the others wait for D' before they
    // act.
    let after = bed.until("another boss", |seen| {
        harness::acting(seen).filter(|acting| acting.epoch > before.epoch)
    });
    assert_ne!(after.index, before.index);
    bed.logged(before.index, "the job may still be active on this node");
    bed.judge(Some(&after));
}

#[test]
fn a_demote_that_takes_longer_than_an_emergency_allows_is_degraded_until_a_faster_one() {
    let mut plan = jobs();
    plan.election = "hold-off = \"100ms\"".to_owned();
    let mut bed = Bed::start(&plan);
    let first = bed.boss();
    does(&bed, first.index, "demote", "sleep 1.2\n");
    resign(&bed, first.index);
    let second = bed.boss_after(&first);
    let status = slow(&mut bed, first.index, true);
    let job = job_of(&status).expect("measured");
    assert!(job.last_ms >= 1_200 && job.worst_ms == job.last_ms && job.ok, "{job:?}");
    assert!(!job.urgent && job.count == 1 && job.urgent_ms.is_none(), "{job:?}");
    assert_eq!(status.this.urgent_demote_ms, 750);
    assert!(reason(&status, "BOSS_URGENT=1") && reason(&status, "fence-window"), "{status:?}");
    bed.logged(first.index, "but an urgent demote leaves them 750 ms");
    let (code, said) = ctl(&bed, first.index, &["status", &first.name]);
    assert!(said.contains("50-job: last 1.") && said.contains("750 ms"), "{code:?} {said}");
    // The failure is still known after a restart of the daemon, and of the elector alone.
    bed.node(first.index).stop();
    assert!(bed.gone(first.index).expect("ended").success());
    bed.start_node(first.index).expect("started");
    bed.agree_on(&second);
    slow(&mut bed, first.index, true);
    // The hook is repaired, and the next demote succeeds.
    does(&bed, first.index, "demote", ":\n");
    let again = switch_over(&mut bed, &second, first.index);
    resign(&bed, first.index);
    let last = bed.boss_after(&again);
    let job = job_of(&slow(&mut bed, first.index, false)).expect("measured");
    assert!(job.count == 2 && job.worst_ms >= 1_200 && job.last_ms < 750, "{job:?}");
    bed.judge(Some(&last));
}

#[test]
fn a_planned_demote_may_take_its_time_when_the_urgent_one_is_fast() {
    let mut plan = jobs();
    plan.election = "hold-off = \"100ms\"".to_owned();
    let mut bed = Bed::start(&plan);
    let first = bed.boss();
    does(&bed, first.index, "demote", "[ \"$BOSS_URGENT\" = 1 ] || sleep 1.2\n");
    kill(bed.elector_of(first.index), Signal::SIGKILL).expect("killed");
    // The same node again, or another one.
    let second = bed.boss_after(&first);
    let job = job_of(&slow(&mut bed, first.index, false)).expect("measured");
    assert!(job.urgent && job.ok && job.urgent_ms == Some(job.last_ms), "{job:?}");
    let again = switch_over(&mut bed, &second, first.index);
    resign(&bed, first.index);
    let last = bed.boss_after(&again);
    bed.until("the planned demote is measured", |seen| {
        let job = job_of(seen[first.index].status()?)?;
        (job.count == 2 && !job.urgent && job.last_ms >= 1_200).then_some(())
    });
    slow(&mut bed, first.index, false);
    bed.judge(Some(&last));
}

#[test]
fn a_hook_that_floods_its_output_fills_neither_log_nor_memory_and_is_named() {
    // One endless line on one stream, and a hundred thousand short ones on the other.
    const FLOODS: &str =
        "head -c 100000000 /dev/zero | tr '\\0' x >&2\nyes flood | head -n 100000\n";
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        does(&bed, index, "promote", FLOODS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    bed.logged(boss.index, "more lines of output were dropped: the limit for a call is 1000");
    let log = fs::read(bed.node(boss.index).log()).expect("its log");
    let log = String::from_utf8_lossy(&log);
    let own = format!("epoch={}", boss.epoch);
    let lines: Vec<&str> = log
        .lines()
        .filter(|line| line.contains("hook=\"50-job\"") && line.contains(&own))
        .collect();
    assert_eq!(lines.len(), 1_001, "as many as may be, and the count of the others");
    for part in ["event=\"promote\"", &format!("transition=\"{}-{}-", boss.name, boss.epoch)] {
        assert!(lines.iter().all(|line| line.contains(part)), "{}", lines[0]);
    }
    assert_eq!(lines.iter().filter(|line| line.contains("were dropped")).count(), 1, "said once");
    assert!(lines.iter().all(|line| line.len() < 2_000), "cut off");
    let executor = bed.node(boss.index).executor().expect("it runs");
    let status = fs::read_to_string(format!("/proc/{executor}/status")).expect("it lives");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a figure");
    let peak: u64 = peak.trim().trim_end_matches(" kB").parse().expect("a number");
    assert!(peak < 64 * 1024, "the executor took {peak} KiB for 100 MB of output");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_hook_that_is_replaced_while_it_runs_is_demoted_with_its_old_version() {
    const OLD: &str = "#!/bin/sh\nd=$BOSS_RUN_DIRECTORY/..\n[ \"$1\" != follow ] || exit 0\n\
        [ \"$1\" != promote ] || echo began >>\"$d/calls\"\n\
        while ! [ -e \"$d/../open\" ]; do sleep 0.02; done\n\
        echo old-$1 >>\"$d/calls\"\n";
    const NEW: &str = "#!/bin/sh\nd=${0%/*}/..\necho new-$1 >>\"$d/calls\"\n";
    let mut bed = Bed::start(&with_script(three(), "60-other", OLD));
    let at = until("a promote that runs", || {
        (0..3).find(|index| wrote(&bed, *index, "calls") == ["began"])
    });
    // Replace the file by another one of the same name, as an installer does.
    let hook = bed.node(at).dir.join("hooks.d/60-other");
    fs::write(hook.with_extension("dpkg-new"), NEW).expect("our own directory");
    chmod(&hook.with_extension("dpkg-new"), 0o755);
    fs::rename(hook.with_extension("dpkg-new"), &hook).expect("our own directory");
    fs::write(bed.dir().join("open"), "").expect("our own directory");
    let boss = bed.boss();
    assert_eq!(boss.index, at);
    assert_eq!(wrote(&bed, at, "calls"), ["began", "old-promote"]);
    resign(&bed, at);
    let after = bed.boss_after(&boss);
    assert_eq!(wrote(&bed, at, "calls")[2], "old-demote");
    bed.judge(Some(&after));
}

#[test]
fn a_hook_of_another_user_or_linked_to_what_others_can_change_is_refused_with_the_remedy() {
    let mut bed = Bed::start(&jobs());
    let boss = bed.boss();
    let other = (boss.index + 1) % 3;
    let dir = bed.node(other).dir.clone();
    let (hook, away) = (dir.join("hooks.d/50-job"), dir.join("elsewhere"));
    // A link to a file that only the owner can change is a valid hook.
    fs::create_dir(&away).expect("made");
    chmod(&away, 0o755);
    fs::rename(&hook, away.join("job")).expect("moved");
    symlink(away.join("job"), &hook).expect("linked");
    let boss = switch_over(&mut bed, &boss, other);
    does(&bed, other, "demote", "echo demoted >>\"$d/calls\"\n");
    // When others can write to its target, it must not run with bossd's privileges any more.
    chmod(&away.join("job"), 0o777);
    let why = ready(&mut bed, other, false);
    assert!(why.contains("elsewhere/job") && why.contains("chmod go-w"), "{why}");
    chmod(&away.join("job"), 0o755);
    ready(&mut bed, other, true);
    // The same for the directory of the target.
    chmod(&away, 0o777);
    let why = ready(&mut bed, other, false);
    assert!(why.contains("elsewhere") && why.contains("chmod"), "{why}");
    chmod(&away, 0o755);
    ready(&mut bed, other, true);
    if Uid::effective().is_root() {
        lchown(away.join("job"), Some(65_534), None).expect("as root");
        let why = ready(&mut bed, other, false);
        assert!(why.contains("elsewhere/job") && why.contains("chown"), "{why}");
        lchown(away.join("job"), Some(0), None).expect("as root");
        ready(&mut bed, other, true);
    } else {
        println!(
            "SKIPPED a_hook_of_another_user_or_linked_to_what_others_can_change_is_refused_with_\
             the_remedy: the part about the owner needs root"
        );
    }
    resign(&bed, other);
    let after = bed.boss_after(&boss);
    assert_eq!(wrote(&bed, other, "calls"), ["demoted"]);
    bed.judge(Some(&after));
}

#[test]
fn a_hook_reads_its_facts_as_json_and_they_are_those_of_its_environment() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..3 {
        let keeps = "cat >\"$d/facts.json\"\nenv >\"$d/facts.env\"\n";
        does(&bed, index, "promote", keeps);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let facts = wrote(&bed, boss.index, "facts.json").concat();
    let facts: serde_json::Value = serde_json::from_str(&facts).expect("one JSON document");
    assert_eq!(facts["event"], "promote");
    assert_eq!(facts["epoch"], boss.epoch);
    assert_eq!(facts["node"], boss.name.as_str());
    assert_eq!(facts["current"], boss.name.as_str());
    assert_eq!(facts["members"], serde_json::json!(["alpha", "beta", "gamma"]));
    assert_eq!(facts["urgent"], false);
    for line in wrote(&bed, boss.index, "facts.env") {
        let Some((name, value)) = line.strip_prefix("BOSS_").and_then(|line| line.split_once('='))
        else {
            continue;
        };
        let told = match &facts[name.to_lowercase()] {
            serde_json::Value::Null | serde_json::Value::Bool(false) => String::new(),
            serde_json::Value::String(text) => text.clone(),
            serde_json::Value::Array(items) => {
                let names: Vec<&str> = items.iter().filter_map(|item| item.as_str()).collect();
                names.join(" ")
            }
            other => other.to_string(),
        };
        assert_eq!(value, told, "{name}");
    }
    bed.judge(Some(&boss));
}

fn switch_over(bed: &mut Bed, from: &Acting, to: usize) -> Acting {
    if from.index == to {
        return from.clone();
    }
    let name = bed.node(to).name.clone();
    until(&format!("a switchover to {name}"), || {
        let to = control::interface::Switchover { to: name.clone() };
        bed.client(from.index).switchover(&to).ok()
    });
    let boss = bed.boss_after(from);
    assert_eq!(boss.name, name);
    boss
}

fn job_of(status: &Status) -> Option<DemoteTime> {
    status.this.demotes.iter().find(|time| time.hook == "50-job").cloned()
}

/// Waits until a node reports that its demote is too slow, or no longer does.
fn slow(bed: &mut Bed, index: usize, wanted: bool) -> Status {
    bed.until(&format!("a slow demote is told: {wanted}"), |seen| {
        let status = seen[index].status()?;
        let told = reason(status, "to demote, of which 50-job");
        let measured = job_of(status).is_some();
        let fits = told == wanted && measured && (!told || status.posture.level > Level::Safe);
        fits.then(|| status.clone())
    })
}

/// Waits until a node's hooks are valid, or invalid, and returns the reason.
fn ready(bed: &mut Bed, index: usize, wanted: bool) -> String {
    bed.until(&format!("hooks in order: {wanted}"), |seen| {
        let status = seen[index].status()?;
        let ok = status.member(&status.node)?.hooks_ok?;
        let why: Vec<_> = status.alarms.iter().map(|alarm| alarm.text.clone()).collect();
        (ok == wanted).then(|| why.concat())
    })
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("our own file");
}
