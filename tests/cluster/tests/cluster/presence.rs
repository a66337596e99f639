//! Members that leave in order, are lost and come back: all others say the same, the history has it,
//! and the `members` hooks are called. The other members learn the history from the leader.

use control::history::History;
use control::interface::Resign;
use control::model::Presence::{self, Connected, Left, Lost};
use control::model::{Level, ReportedBoss};
use harness::{Acting, Bed, until};

use crate::hooks_under_fire::{ctl, wrote};
use crate::{three, with_script};

/// Records the changes of the members.
pub(crate) const TELLS: &str = "#!/bin/sh\n[ \"$1\" = members ] || exit 0\n\
    echo \"$BOSS_REASON: $BOSS_PRESENCE\" >>\"$BOSS_RUN_DIRECTORY/../members\"\n";
/// Knows the events of the first release only.
const OLD: &str = "#!/bin/sh\ncase \"$1\" in\npromote | demote | follow | reassert | stop) ;;\n\
    *) exit 64 ;;\nesac\n";

/// Waits until all other members say this about a member.
fn all_say(bed: &mut Bed, index: usize, wanted: Presence) {
    let name = bed.node(index).name.clone();
    bed.until(&format!("{name} is {wanted:?}"), |seen| {
        let others = seen.iter().enumerate().filter(|(at, _)| *at != index);
        let mut said = others.map(|(_, seen)| seen.status()?.member(&name)?.presence);
        said.all(|presence| presence == Some(wanted)).then_some(())
    });
}

/// Waits until the history of a node has exactly these events of members, the newest first.
fn has_history(bed: &Bed, index: usize, wanted: &[&str]) {
    until(&format!("{wanted:?} in the history of {}", bed.node(index).name), || {
        let document = bed.client(index).history().expect("it answers");
        let history: History = serde_json::from_value(document).expect("a history");
        let texts = history.members.iter().map(|change| change.text.as_str());
        texts.eq(wanted.iter().copied()).then_some(())
    });
}

/// Waits until the hook of a node was called with this as its latest call.
fn told(bed: &Bed, index: usize, wanted: &str) {
    until(&format!("{wanted:?} for the hook of {}", bed.node(index).name), || {
        (wrote(bed, index, "members").last()? == wanted).then_some(())
    });
}

fn others(boss: &Acting) -> [usize; 2] {
    [(boss.index + 1) % 3, (boss.index + 2) % 3]
}

#[test]
fn all_members_report_a_connection_that_is_missing_between_two_followers() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let [one, other] = others(&boss);
    let wanted =
        format!("{}: it has no connection to {}", bed.node(one).name, bed.node(other).name);
    for (is_cut, level) in [(true, Level::Degraded), (false, Level::Safe)] {
        bed.set_cut(one, other, is_cut);
        bed.set_cut(other, one, is_cut);
        bed.until(&format!("all say {level:?}"), |seen| {
            let postures = seen.iter().map(|seen| Some(&seen.status()?.posture));
            let postures = postures.collect::<Option<Vec<_>>>()?;
            let is_named = postures[boss.index].reasons.iter().any(|it| it.contains(&wanted));
            (postures.iter().all(|it| it.level == level) && is_named == is_cut).then_some(())
        });
    }
    bed.judge(Some(&boss));
}

#[test]
fn a_member_that_is_cut_off_from_the_boss_only_names_the_same_boss_and_level_as_the_others() {
    let mut bed = Bed::start(&three());
    let boss = bed.boss();
    let [cut_off, other] = others(&boss);
    bed.set_cut(boss.index, cut_off, true);
    bed.set_cut(cut_off, boss.index, true);
    let wanted =
        ReportedBoss { node: boss.name.clone(), epoch: boss.epoch, by: bed_name(other).to_owned() };
    bed.until("all say DEGRADED", |seen| {
        let level = |index: usize| Some(seen[index].status()?.posture.level);
        let is_reported = seen[cut_off].status()?.reported_boss.as_ref() == Some(&wanted);
        (is_reported && (0..3).all(|index| level(index) == Some(Level::Degraded))).then_some(())
    });
    // Without that member, nothing is known.
    bed.set_cut(other, cut_off, true);
    bed.set_cut(cut_off, other, true);
    bed.until("it knows no boss", |seen| {
        let status = seen[cut_off].status()?;
        (status.reported_boss.is_none() && status.posture.level == Level::Unsafe).then_some(())
    });
    bed.judge(Some(&boss));
}

#[test]
fn the_history_survives_a_stop_of_all_members() {
    let mut bed = Bed::start(&three());
    let first = bed.boss();
    bed.agree_on(&first);
    bed.host_dies(first.index);
    all_say(&mut bed, first.index, Lost);
    let (next, survivors) = (bed.boss(), others(&first));
    let lost = format!("{} was lost", first.name);
    let history = |bed: &Bed| -> Option<History> {
        serde_json::from_value(bed.client(survivors[0]).history().ok()?).ok()
    };
    until("the history is saved", || {
        let file = bed.node(survivors[0]).dir.join("state/history.json");
        let text = std::fs::read_to_string(file).ok()?;
        (text.contains(&lost) && text.contains(&format!("\"epoch\":{}", next.epoch))).then_some(())
    });
    let before = history(&bed).expect("it answers");
    for index in survivors {
        bed.host_dies(index);
    }
    // It has no other member to learn from.
    bed.start_node(survivors[0]).expect("started");
    bed.until("it answers", |seen| seen[survivors[0]].status().map(drop));
    let after = history(&bed).expect("it answers");
    let [latest, earlier] = [0, 1].map(|at| (&before.entries[at], &after.entries[at]));
    assert!(earlier.0.acted_ms.is_some() && latest.0.seen_s.is_some(), "{before:?}");
    assert_eq!(earlier.0, earlier.1);
    assert_eq!(
        (latest.1.seen_s, latest.1.acted_ms),
        (latest.0.seen_s, None),
        "its end was not seen"
    );
    assert!(after.members.iter().any(|change| change.text == lost), "{after:?}");
}

#[test]
fn a_single_server_knows_after_a_restart_how_long_it_has_acted() {
    let mut bed = Bed::start(&harness::plan(&["alpha"]));
    let first = bed.boss();
    bed.node(0).stop();
    assert!(bed.gone(0).expect("ended").success());
    bed.start_node(0).expect("started");
    bed.boss_after(&first);
    let history: History =
        serde_json::from_value(bed.client(0).history().expect("it answers")).expect("a history");
    let earlier = history.entries.iter().find(|it| it.epoch == first.epoch).expect("it is listed");
    assert!(earlier.from_start && earlier.acted_ms.is_some(), "{history:?}");
}

#[test]
fn a_member_that_is_stopped_has_left_and_one_that_is_killed_is_lost() {
    let plan = with_script(with_script(three(), "50-tells", TELLS), "60-old", OLD);
    let mut bed = Bed::start(&plan);
    let boss = bed.boss();
    let [away, stays] = others(&boss);
    for index in 0..3 {
        all_say(&mut bed, index, Connected);
    }
    let name = bed.node(away).name.clone();
    // The states of the others do not change.
    let states = |state: &str| {
        let state_of = |index: usize| match index {
            _ if index == boss.index => "boss",
            _ if index == away => state,
            _ => "connected",
        };
        let states = (0..3).map(|index| format!("{}={}", bed_name(index), state_of(index)));
        states.collect::<Vec<_>>().join(" ")
    };

    bed.node(away).stop();
    assert!(bed.gone(away).expect("ended").success());
    all_say(&mut bed, away, Left);
    for index in [boss.index, stays] {
        bed.logged(index, &format!("{name} left: "));
        told(&bed, index, &format!("{name} left: {}", states("left")));
    }
    bed.start_node(away).expect("started");
    all_say(&mut bed, away, Connected);
    for index in [boss.index, stays] {
        told(&bed, index, &format!("{name} is connected: {}", states("connected")));
    }
    bed.host_dies(away);
    all_say(&mut bed, away, Lost);
    for index in [boss.index, stays] {
        told(&bed, index, &format!("{name} was lost: {}", states("lost")));
        let [left, back, lost] = ["left", "came back", "was lost"].map(|it| format!("{name} {it}"));
        has_history(&bed, index, &[&lost, &back, &left]);
        // A hook that does not know the event has failed three times.
        let log = std::fs::read(bed.node(index).log()).expect("its log");
        let log = String::from_utf8_lossy(&log);
        let failures = log.lines().filter(|line| line.contains("60-old exited with status 64"));
        assert_eq!(failures.count(), 1, "{log}");
    }
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

/// Records the boss and the members that each event names.
const NAMES: &str =
    "#!/bin/sh\necho \"$1 [$BOSS_CURRENT] $BOSS_MEMBERS\" >>\"$BOSS_RUN_DIRECTORY/../names\"\n";

/// Waits until the hook of a node was called with this event so often, and returns the last call.
fn names(bed: &Bed, index: usize, event: &str, calls: usize) -> String {
    until(&format!("call {calls} with {event}"), || {
        wrote(bed, index, "names").into_iter().filter(|line| line.starts_with(event)).nth(calls - 1)
    })
}

#[test]
fn hooks_get_the_present_members_and_no_boss_that_is_gone() {
    let mut bed = Bed::start(&with_script(three(), "50-names", NAMES));
    let boss = bed.boss();
    let [removed, stays] = others(&boss);
    (0..3).for_each(|index| all_say(&mut bed, index, Connected));
    until("a member is removed", || {
        let (code, _) = ctl(&bed, boss.index, &["member", "remove", bed_name(removed)]);
        (code == Some(0)).then_some(())
    });
    let left: Vec<_> = (0..3).filter(|index| *index != removed).map(bed_name).collect();
    let (name, left) = (&boss.name, left.join(" "));
    for index in [boss.index, stays] {
        let wanted = format!("members [{name}] {left}");
        until(&wanted, || wrote(&bed, index, "names").contains(&wanted).then_some(()));
    }
    assert_eq!(ctl(&bed, boss.index, &["say", "hello"]).0, Some(0));
    for index in [boss.index, stays] {
        assert_eq!(names(&bed, index, "message", 1), format!("message [{name}] {left}"));
    }

    bed.host_dies(boss.index);
    bed.until("it knows no boss", |seen| seen[stays].status()?.boss.is_none().then_some(()));
    bed.node(stays).stop();
    assert_eq!(names(&bed, stays, "stop", 1), format!("stop [] {left}"));
}

/// With this profile, the connection to a lost boss ends before its lease.
#[test]
fn the_members_hooks_wait_for_the_next_boss_and_a_stop_names_it() {
    let mut plan = with_script(three(), "50-names", NAMES);
    plan.timing = "profile = \"vm\"".to_owned();
    let mut bed = Bed::start(&plan);
    let first = bed.boss();
    (0..3).for_each(|index| all_say(&mut bed, index, Connected));
    bed.host_dies(first.index);
    let next = bed.boss_after(&first);
    let follower = 3 - first.index - next.index;
    for index in [next.index, follower] {
        let call = names(&bed, index, "members", 1);
        assert!(!call.contains(&format!("[{}]", first.name)), "{call}");
    }
    bed.start_node(first.index).expect("started");
    bed.agree_on(&next);
    names(&bed, follower, "follow", 2);
    bed.node(follower).stop();
    assert_eq!(names(&bed, follower, "stop", 1), format!("stop [{}] alpha beta gamma", next.name));
}

/// The names in [`three`].
fn bed_name(index: usize) -> &'static str {
    ["alpha", "beta", "gamma"][index]
}

#[test]
fn a_boss_hands_over_at_once_although_a_better_member_has_just_been_stopped() {
    let mut plan = three();
    // Without the word that it stops, the boss would wait for it for two leases.
    plan.timing = "profile = \"wan\"".to_owned();
    plan.members[0].priority = 200;
    plan.members[1].priority = 150;
    let mut bed = Bed::start(&plan);
    let first = bed.make_boss(0);
    all_say(&mut bed, 1, Connected);
    bed.node(1).stop();
    assert!(bed.gone(1).expect("ended").success());
    let from_ns = harness::boot_ns();
    bed.client(first.index).resign(&Resign { force: None }).expect("gamma could");
    let next = bed.boss_after(&first);
    let took_ms = (harness::boot_ns() - from_ns) / 1_000_000;
    assert_eq!(next.name, "gamma");
    assert!(took_ms < 5_000, "the handover took {took_ms} ms");
    bed.judge(Some(&next));
}
