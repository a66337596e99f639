//! A member in trouble: every member must soon say the same about it, in `bossctl status`, in its
//! exit status, and in `bossctl explain`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use control::explanation::{About, Explanation, Ground};
use control::interface::{Drain, Resign, Undrain};
use control::model::{Level, Status};
use harness::{Bed, until};
use serde_json::from_str;

use crate::bad_disk::{Shim, breaks, mends};
use crate::demote_again::FAILS;
use crate::hooks_under_fire::{ctl, does, jobs};

/// What each member must say.
struct Trouble<'a> {
    /// The member in trouble.
    index: usize,
    /// A part of the reason in the status, besides the member's name.
    reason: &'a str,
    level: Level,
    /// A part of the reason in `explain`, why this member cannot be boss.
    why_not: &'a str,
}

#[test]
fn all_members_tell_the_trouble_of_one_within_two_seconds() {
    let shim = Shim::build();
    let mut bed = Bed::prepare(&shim.under(jobs()));
    for index in 0..bed.size() {
        does(&bed, index, "demote", FAILS);
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let (one, other) = ((boss.index + 1) % 3, (boss.index + 2) % 3);

    breaks(&bed, one, "read-only");
    writes(&bed, boss.index, other);
    bed.logged(one, "the state directory refused a write");
    let reason = "it cannot write its state file";
    all_tell(&bed, &Trouble { index: one, reason, level: Level::Degraded, why_not: "disk" });
    mends(&bed, one);

    // A change of the hooks is noticed at the next check, within a second. The trouble begins when
    // the member refuses them.
    let job = bed.node(other).dir.join("hooks.d/50-job");
    fs::set_permissions(&job, Permissions::from_mode(0o777)).expect("our own file");
    bed.logged(other, "Until then this node is not eligible");
    let reason = "50-job";
    all_tell(&bed, &Trouble { index: other, reason, level: Level::Degraded, why_not: reason });
    fs::set_permissions(&job, Permissions::from_mode(0o755)).expect("our own file");
    bed.logged(other, "the hooks are in order again");

    fs::write(bed.node(boss.index).dir.join("cut"), "").expect("our own directory");
    until("a resignation", || bed.client(boss.index).resign(&Resign { force: None }).ok());
    bed.logged(boss.index, "the demote of epoch");
    let reason = "the demote failed";
    all_tell(&bed, &Trouble { index: boss.index, reason, level: Level::Unsafe, why_not: reason });
}

#[test]
fn a_failed_promote_is_named_with_hook_exit_status_and_output_on_all_members() {
    let mut plan = jobs();
    plan.election = "hold-off = \"10m\"".to_owned();
    plan.members[0].priority = 200;
    let mut bed = Bed::prepare(&plan);
    does(&bed, 0, "promote", ": >\"$d/tried\"; echo no room; exit 3\n");
    bed.start_all().expect("started");
    bed.offer_job(0, "tried");
    let boss = bed.boss();
    let is_named =
        |text: &str| text.contains("50-job exited with status 3") && text.contains("no room");
    // `journalctl -p err` shows the lines of this level.
    let line = bed.logged(0, "promote failed: 50-job");
    assert!(line.contains("ERROR") && is_named(&line), "{line}");
    for asked in 0..bed.size() {
        for command in [&["status", "--json"][..], &["explain", "--json", "alpha"]] {
            until(&format!("the hook in {command:?} of member {asked}"), || {
                is_named(&ctl(&bed, asked, command).1).then_some(())
            });
        }
    }
    bed.judge(Some(&boss));
}

/// Ends when the test allows this event.
const WAITS: &str = "while [ ! -e \"$d/go-$1\" ]; do sleep 0.02; done\n";

#[test]
fn all_members_tell_that_the_boss_is_promoted_or_demoted_while_its_hooks_run() {
    let mut bed = Bed::prepare(&jobs());
    for index in 0..bed.size() {
        does(&bed, index, "promote", WAITS);
        does(&bed, index, "demote", WAITS);
    }
    bed.start_all().expect("started");
    all_are_degraded(&mut bed, "is being promoted");
    allow(&bed, "promote");
    let boss = bed.boss();
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    all_are_degraded(&mut bed, "demotes in order");
    allow(&bed, "demote");
    let after = bed.boss_after(&boss);
    bed.judge(Some(&after));
}

fn allow(bed: &Bed, event: &str) {
    for index in 0..bed.size() {
        let file = bed.node(index).dir.join(format!("go-{event}"));
        fs::write(file, "").expect("our own directory");
    }
}

/// Waits until every member is DEGRADED for this reason.
fn all_are_degraded(bed: &mut Bed, reason: &str) {
    bed.until(&format!("every member says {reason:?}"), |seen| {
        let says = |status: &Status| {
            let posture = &status.posture;
            let is_told = posture.reasons.iter().any(|told| told.contains(reason));
            is_told && posture.level == Level::Degraded
        };
        seen.iter().all(|seen| seen.status().is_some_and(says)).then_some(())
    });
}

/// Makes all members write their state.
fn writes(bed: &Bed, asked: usize, drained: usize) {
    let node = Some(bed.node(drained).name.clone());
    let drain = Drain { node: node.clone(), ..Drain::default() };
    bed.client(asked).drain(&drain).expect("two of three are a majority");
    bed.client(asked).undrain(&Undrain { node }).expect("two of three are a majority");
}

/// Waits until every member tells a trouble that has just begun, and checks how long that takes.
fn all_tell(bed: &Bed, trouble: &Trouble<'_>) {
    let begun = Instant::now();
    let wrong = until("every member tells it, or the time is over", || {
        let all = (0..bed.size()).filter_map(|asked| tells(bed, asked, trouble).err());
        let wrong: Vec<_> = all.collect();
        (wrong.is_empty() || begun.elapsed() > WITHIN).then_some(wrong)
    });
    let (reason, took) = (trouble.reason, begun.elapsed());
    println!("{reason:?}: told by all after {took:.0?}");
    assert!(
        wrong.is_empty() && took <= WITHIN,
        "{reason:?}: after {took:.0?}, at most {WITHIN:?} are allowed, not all members tell it: \
         {wrong:#?}"
    );
}

/// Asks one member as an operator would. Returns what is wrong with its answers.
fn tells(bed: &Bed, asked: usize, trouble: &Trouble<'_>) -> Result<(), String> {
    let (node, name) = (&bed.node(asked).name, &bed.node(trouble.index).name);
    let (exit, text) = ctl(bed, asked, &["status", "--json"]);
    let status: Status = from_str(&text).map_err(|error| format!("{node}: {error}: {text}"))?;
    let posture = &status.posture;
    let is_it = |reason: &String| reason.contains(name) && reason.contains(trouble.reason);
    let wanted = match trouble.level {
        Level::Safe => 0,
        Level::Degraded => 1,
        Level::Unsafe => 2,
    };
    if exit != Some(wanted) || posture.level != trouble.level || !posture.reasons.iter().any(is_it)
    {
        return Err(format!("{node}: status ends with {exit:?}: {posture:?}"));
    }
    let (_, text) = ctl(bed, asked, &["explain", "--json", name]);
    let told: Explanation = from_str(&text).map_err(|error| format!("{node}: {error}: {text}"))?;
    let ground = told.grounds.iter().find(|ground| ground.about == About::Eligibility);
    let is_told =
        |ground: &&Ground| ground.holds == Some(false) && ground.text.contains(trouble.why_not);
    match ground.filter(is_told) {
        Some(_) => Ok(()),
        None => Err(format!("{node}: explain {name}: {ground:?}")),
    }
}

/// A member sends its health at most twice a second, and looks at it at least once a second.
const WITHIN: Duration = Duration::from_secs(2);
