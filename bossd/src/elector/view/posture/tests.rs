//! Tests for the level and the reasons of each problem, and for the age of a status.

use control::model::Level::{Degraded, Unsafe};
use control::model::{Alarm, Check, CheckState, Drained, Kind, Paused, Phase, Presence, Taken};

use super::*;
use crate::elector::view::votes::advice;

/// Three voters without problems: beta answers, alpha is boss, gamma is a witness.
fn well() -> Status {
    let golden = include_str!("../../../../../control/tests/status.json");
    let mut status: Status = serde_json::from_str(golden).expect("the golden document");
    status.quorum.connected = 3;
    status.alarms.clear();
    status.file_differs.clear();
    status.shadow = false;
    (status.this.eligible, status.this.why_not) = (true, None);
    for member in &mut status.members {
        member.connected = true;
        member.drained = None;
        member.held_off = None;
    }
    status
}

fn paused() -> Paused {
    Paused { reason: Some("upgrade".to_owned()), until_s: None }
}

#[track_caller]
fn expect(status: &Status, level: Level, reason: &str) {
    let posture = judge(status);
    assert_eq!(posture.level, level, "{posture:?}");
    assert!(posture.reasons[0].contains(reason), "{posture:?}");
}

#[test]
fn a_cluster_that_is_well_is_safe_and_has_nothing_to_say() {
    assert_eq!(judge(&well()), Posture { level: Level::Safe, reasons: vec![] });
}

#[test]
fn without_quorum_or_boss_it_is_unsafe() {
    let mut status = well();
    status.quorum.connected = 1;
    status.members[0].connected = false;
    status.members[2].connected = false;
    expect(&status, Unsafe, "no quorum: 1 of 3 voters connected, 2 needed; lost: alpha, gamma");

    let mut status = well();
    status.boss = None;
    expect(&status, Unsafe, "no boss");
    status.moving = true;
    expect(&status, Degraded, "the boss moves");
    let mut without_successor = status.clone();
    for member in &mut without_successor.members {
        member.drained = Some(control::model::Drained { reason: None, until_s: None });
    }
    expect(&without_successor, Unsafe, "no boss");
    status.moving = false;
    status.paused = Some(paused());
    expect(&status, Unsafe, "while paused (upgrade) no node becomes boss: `bossctl resume`");
}

#[test]
fn a_node_that_was_removed_says_only_that_and_what_to_do() {
    let mut status = well();
    status.members.retain(|member| member.name != status.node);
    status.boss = None;
    status.quorum.connected = 0;
    expect(&status, Degraded, "beta is not a member of cluster web any more");
    let reasons = judge(&status).reasons;
    assert!(reasons.len() == 1 && reasons[0].contains("bossctl member add beta"), "{reasons:?}");
}

#[test]
fn a_boss_that_does_not_act_is_unsafe_and_one_that_changes_is_degraded() {
    let mut status = well();
    for (phase, level) in [
        (Phase::Waiting, Unsafe),
        (Phase::Fencing, Unsafe),
        (Phase::Promoting, Degraded),
        (Phase::Demoting, Degraded),
    ] {
        status.boss.as_mut().expect("alpha").phase = phase;
        expect(&status, level, "alpha");
    }
}

#[test]
fn a_picture_that_is_old_is_unsafe_whatever_it_says() {
    let mut status = well();
    let taken = Moment { boot: 50_000_000_000, raw: 10_000_000_000 };
    status.taken = Taken { boot_ns: taken.boot, raw_ns: taken.raw };
    status.this.lease_left_ms = Some(300);

    let soon = present(&status, taken.plus(Span::from_millis(120)));
    assert_eq!((soon.age_ms, soon.this.lease_left_ms), (120, Some(180)));
    assert_eq!(soon.posture.level, Level::Safe);

    let suspended = Moment { boot: taken.boot + 6_000_000_000, raw: taken.raw };
    let late = present(&status, suspended);
    assert_eq!((late.age_ms, late.this.lease_left_ms), (6_000, Some(0)));
    expect(&late, Unsafe, "not responded for 6000 ms");
}

#[test]
fn a_node_without_a_quorum_that_hears_of_a_boss_does_not_advise_a_new_cluster() {
    let mut status = well();
    (status.boss, status.quorum.connected) = (None, 1);
    (status.members[0].connected, status.members[2].connected) = (false, false);
    expect(&status, Unsafe, "no quorum");
    assert!(advice(&status).is_some_and(|text| text.contains("force-new-cluster")));
    let (node, by) = ("alpha".to_owned(), "delta".to_owned());
    status.reported_boss = Some(control::model::ReportedBoss { node, epoch: 9, by });
    expect(&status, Degraded, "1 of 3 voters connected");
    assert_eq!(advice(&status), None);
}

#[test]
fn few_voters_are_degraded_with_the_advice() {
    let mut status = well();
    (status.quorum.voters, status.quorum.needed, status.quorum.connected) = (2, 2, 2);
    status.members.pop();
    expect(&status, Degraded, "add a witness on any third machine");
    (status.quorum.voters, status.quorum.needed, status.quorum.connected) = (1, 1, 1);
    status.members.remove(0);
    status.members[0].leader = true;
    status.boss.as_mut().expect("a boss").node = "beta".to_owned();
    expect(&status, Degraded, "no failover");
    assert_eq!(judge(&status).reasons.len(), 1);
}

#[test]
fn a_role_for_more_members_than_there_are_is_degraded() {
    let mut status = well();
    status.roles[0].share = "1".to_owned();
    assert_eq!(judge(&status).level, Level::Safe);
    status.roles[0].share = "3".to_owned();
    expect(&status, Degraded, "3 members should have the role green, but only 1 can have it: add");
    status.members[1].connected = false;
    assert!(judge(&status).reasons.concat().contains("can have it: add"), "beta is not enough");
    status.roles[0].share = "2".to_owned();
    assert!(judge(&status).reasons.concat().contains("can have it: bring back"));
    let mut cut_off = status.clone();
    cut_off.members.iter_mut().for_each(|member| member.leader = false);
    assert!(!judge(&cut_off).reasons.concat().contains("can have it"));
    status.shadow = true;
    assert!(!judge(&status).reasons.iter().any(|reason| reason.contains("green")));
}

#[test]
fn a_node_without_a_leader_says_that_its_role_ends() {
    let about_roles = |status: &Status| {
        let reasons = judge(status).reasons.into_iter();
        reasons.filter(|reason| reason.contains("the role")).collect::<Vec<_>>()
    };
    let mut status = well();
    status.members.iter_mut().for_each(|member| member.leader = false);
    let ends = "the role red of beta has ended or ends soon, because no leader is known";
    assert_eq!(about_roles(&status), [ends], "alpha may reach a leader");
    status.members[1].role = None;
    assert!(about_roles(&status).is_empty());
}

#[test]
fn a_lost_voter_is_degraded_even_with_votes_to_spare() {
    let mut status = well();
    status.members[2].connected = false;
    status.quorum.connected = 2;
    expect(&status, Degraded, "no further voter may be lost; lost: gamma");
    status.quorum.voters = 5;
    status.quorum.needed = 3;
    status.quorum.connected = 4;
    expect(&status, Degraded, "4 of 5 voters connected, 3 needed; lost: gamma");
    status.members[2].presence = Some(Presence::Left);
    expect(&status, Degraded, "4 of 5 voters connected, 3 needed; left: gamma");
    status.members[1].connected = false;
    expect(&status, Degraded, "3 needed; lost: beta; left: gamma");
}

#[test]
fn without_a_successor_it_is_degraded_and_the_reason_is_named_too() {
    let mut status = well();
    status.members[1].drained = Some(Drained { reason: Some("disk".into()), until_s: None });
    expect(&status, Degraded, "no node could take over from alpha");
    assert!(judge(&status).reasons[1].contains("beta is drained (disk)"));
}

fn failing(weight: Option<i16>) -> Vec<Check> {
    let (name, kind) = ("haproxy".to_owned(), "process".to_owned());
    let said = Some("no process haproxy".to_owned());
    vec![Check { name, kind, state: CheckState::Failing, weight, since_s: 0, said }]
}

#[test]
fn a_check_that_fails_is_degraded_with_its_effect_and_the_remedy() {
    let mut status = well();
    status.members[0].checks = failing(Some(-50));
    let text = "the priority of alpha is 50 lower, because its check haproxy fails: no process \
                haproxy; see why that program does not run on alpha";
    expect(&status, Degraded, text);
    status.members[0].checks = failing(None);
    expect(&status, Degraded, "alpha is boss although its check haproxy fails");
    status.members.swap(0, 1);
    status.members[0].checks = failing(None);
    status.members[1].checks.clear();
    expect(&status, Degraded, "no healthy node could take over from alpha");
    assert!(judge(&status).reasons[1].starts_with("beta cannot become boss, because its check"));
    status.members[0].kind = Kind::Witness;
    expect(&status, Degraded, "no node could take over from alpha");
    assert_eq!(judge(&status).reasons.len(), 1, "a witness needs no healthy service");
}

#[test]
fn a_check_without_a_result_is_a_reason_only_on_a_server_that_is_not_the_boss() {
    let waiting = || vec![Check { state: CheckState::Waiting, ..failing(None).remove(0) }];
    let mut status = well();
    status.members[0].checks = waiting();
    assert_eq!(judge(&status).level, Level::Safe);
    status.members[1].checks = waiting();
    let text = "beta cannot become boss, because its check haproxy has no result yet";
    assert_eq!(judge(&status).reasons[1], text);
}

#[test]
fn a_boss_that_is_ill_while_no_other_server_can_take_over_is_unsafe() {
    let mut status = well();
    status.members[0].checks = failing(None);
    status.members[1].checks = failing(None);
    expect(&status, Unsafe, "no healthy server can take over; see why that program");
    status.boss = None;
    expect(
        &status,
        Unsafe,
        "no boss: a check does not succeed on any connected server that could be it",
    );

    let mut status = well();
    status.members[0].checks = failing(None);
    status.paused = Some(paused());
    expect(&status, Unsafe, "no other server takes over while the cluster is paused");
}

#[test]
fn a_full_disk_is_degraded_even_without_a_vote() {
    let mut status = well();
    status.this.disk_ok = false;
    assert!(of_this_node(&status).is_empty(), "the quorum shows the lost vote");
    let beta = &mut status.members[1];
    (beta.kind, beta.voter) = (Kind::Observer, false);
    let text = "beta cannot write its state file: look at its disk".to_owned();
    assert_eq!(of_this_node(&status), [(Degraded, text)]);
}

#[test]
fn odd_states_are_degraded_each_with_its_reason() {
    type Edit = fn(&mut Status);
    let cases: [(Edit, &str); 7] = [
        (|status| status.paused = Some(paused()), "paused (upgrade): if the boss is lost"),
        (
            |status| {
                status.members[1].vote_lost = Some("its disk is full".into());
                status.quorum.connected = 2;
            },
            "lost: beta (its disk is full)",
        ),
        (|status| status.members[1].hooks = Some(0), "beta has no hooks, and alpha has 2"),
        (
            |status| status.members[0].followers = Some(3),
            "beta has no systemd unit that follows the boss, and alpha has 3",
        ),
        (|status| status.file_differs = vec!["timing.lease".into()], "`bossctl apply`"),
        (|status| status.members[0].hooks_ok = Some(false), "alpha cannot run its hooks"),
        (
            |status| {
                status.this.eligible = false;
                status.this.why_not = Some("check nginx fails".into());
            },
            "check nginx fails",
        ),
    ];
    for (edit, reason) in cases {
        let mut status = well();
        edit(&mut status);
        expect(&status, Degraded, reason);
    }
}

#[test]
fn a_member_that_has_stopped_is_not_said_to_have_wrong_hooks() {
    let mut status = well();
    status.members[2].hooks_ok = Some(false);
    expect(&status, Degraded, "gamma cannot run its hooks");
    status.members[2].connected = false;
    let said = format!("{:?}", judge(&status));
    assert!(!said.contains("cannot run its hooks"), "{said}");
}

#[test]
fn scripts_and_systemd_units_are_compared_separately() {
    let mut status = well();
    for member in &mut status.members {
        member.followers = Some(3);
    }
    assert_eq!(judge(&status).level, Level::Safe);
    status.members[1].hooks = Some(0);
    expect(&status, Degraded, "as boss beta would only start its systemd units");
    status.members[1].followers = Some(0);
    expect(&status, Degraded, "as boss beta would do nothing");
    assert_eq!(judge(&status).reasons.len(), 2);
}

#[test]
fn a_file_with_other_members_is_a_remark_and_no_problem() {
    let mut status = well();
    status.file_differs = vec!["member.beta.address".into(), "member.delta".into()];
    expect(&status, Level::Safe, "differs from the cluster in member.beta.address, member.delta;");
    assert!(of_this_node(&status).is_empty(), "the other members are not told");
    status.file_differs.push("member.beta.priority".into());
    expect(&status, Degraded, "differs from the cluster in member.beta.priority;");
    assert_eq!(judge(&status).reasons.len(), 2);
    status.shadow = true;
    assert!(judge(&status).reasons.concat().contains("member.delta; a normal bossd starts with"));
}

#[test]
fn a_member_whose_demote_has_failed_is_no_successor() {
    let mut status = well();
    let text = "beta: its job may still be active".to_owned();
    status.alarms = vec![Alarm { level: Unsafe, text }];
    assert!(judge(&status).reasons.contains(&"no node could take over from alpha".to_owned()));
}

#[test]
fn hooks_too_slow_for_an_urgent_demote_degrade_the_status_with_a_remedy() {
    let mut status = well();
    let time = &mut status.this.demotes[1];
    assert!((time.last_ms, time.urgent_ms) == (2_140, Some(310)), "slow, but not in a hurry");
    time.urgent_ms = None;
    expect(&status, Degraded, "the hooks of beta took 2154 ms to demote, of which 20-database");
    let said = judge(&status).reasons.concat();
    assert!(said.contains("leaves them 750 ms"), "{said}");
    assert!(said.contains("BOSS_URGENT=1") && said.contains("fence-window"), "{said}");
    // Each hook alone would be fast enough, but both together are not.
    for time in &mut status.this.demotes {
        (time.last_ms, time.urgent_ms) = (400, Some(400));
    }
    expect(&status, Degraded, "took 800 ms to demote");
    status.this.demotes[0].last_ms = 100;
    assert_eq!(judge(&status).level, Level::Safe);
    (status.this.demotes[0].urgent, status.this.demotes[0].ok) = (true, false);
    expect(&status, Degraded, "10-address of beta failed in its last urgent demote");
}

#[test]
fn a_shadow_is_never_safe_and_says_what_it_is_first() {
    let mut status = well();
    status.shadow = true;
    status.paused = Some(paused());
    expect(&status, Degraded, "SHADOW: this cluster elects a boss and runs no hooks");
}

#[test]
fn an_alarm_has_its_own_level_and_the_worst_comes_first() {
    let mut status = well();
    status.paused = Some(paused());
    status.alarms = vec![Alarm { level: Unsafe, text: "alpha: the demote failed".into() }];
    expect(&status, Unsafe, "the demote failed");
    assert_eq!(judge(&status).reasons.len(), 2);
}

#[test]
fn the_alarms_of_observers_come_last_within_their_level() {
    let mut status = well();
    let mut observer = status.members[1].clone();
    (observer.name, observer.kind, observer.voter) = ("edge".to_owned(), Kind::Observer, false);
    status.members.push(observer);
    status.members[1].drained = Some(Drained { reason: None, until_s: None });
    let text = "cluster.toml of edge differs from that of alpha".to_owned();
    status.alarms.push(Alarm { level: Degraded, text: text.clone() });
    let reasons = judge(&status).reasons;
    assert!(reasons.len() > 1 && reasons.last() == Some(&text), "{reasons:?}");
    status.alarms[0].level = Unsafe;
    expect(&status, Unsafe, &text);
}

#[test]
fn too_many_processes_are_a_remark_until_the_check_would_fail() {
    let mut status = well();
    status.timing.fence_ms = 50;
    status.this.processes = Some(1_000);
    expect(&status, Level::Safe, "too short for the 1000 processes on beta");
    assert!(of_this_node(&status).is_empty(), "the other members are not told");
    status.this.processes = Some(1_001);
    expect(&status, Degraded, "fence-window to at least 120 ms");
    assert_eq!((judge(&status).reasons.len(), of_this_node(&status).len()), (1, 1));
    status.node = "gamma".to_owned();
    assert_eq!(too_many_processes(&status), None, "a witness never demotes");
}
