//! Tests what health checks mean for the explanation of a node.

use control::history::Entry;
use control::model::{Check, CheckState};

use super::*;

fn failing(picture: &mut Picture, at: usize, weight: Option<i16>) {
    let (name, kind) = ("haproxy".to_owned(), "process".to_owned());
    let said = Some("no process haproxy".to_owned());
    let check = Check { name, kind, state: CheckState::Failing, weight, since_s: 0, said };
    picture.status_mut().members[at].checks = vec![check];
}

#[test]
fn a_check_that_fails_is_the_reason_why_a_node_is_not_boss() {
    let mut picture = all_well();
    failing(&mut picture, 1, None);
    picture.snapshot.ineligible = Some(Ineligible::Ill);
    let found = of(&picture, "beta");
    let text = "its check haproxy fails: no process haproxy; it becomes boss only if no node is";
    expect(&found, About::Eligibility, "H3", Some(false), text);
    expect(&found, About::Eligibility, "W5", Some(true), "apart from its checks, it can be boss");
    expect(
        &found,
        About::Preference,
        "C1",
        Some(false),
        "alpha is the first, whose checks succeed",
    );
    assert!(found.if_lost.contains("beta would become boss, although"), "{}", found.if_lost);
    let state = Arc::make_mut(&mut picture.snapshot.state);
    state.policy.when_all_fail = election::WhenAllFail::Release;
    let found = of(&picture, "beta");
    assert!(found.if_lost.contains("no other one is healthy"), "{}", found.if_lost);
}

/// Returns the limit of H6.
fn limited() -> HeldOff {
    let cause = "a check failed".to_owned();
    HeldOff { left_ms: 34_000, failures: 1, cause, why: None, only_if_lost: true }
}

#[test]
fn a_failback_waits_for_the_limit_and_for_the_health_of_the_first() {
    let mut picture = all_well();
    let failback = election::Failback::After(election::Span::from_secs(8));
    Arc::make_mut(&mut picture.snapshot.state).policy.failback = failback;
    picture.status_mut().members[1].effective_priority = Some(250);
    let said = |picture: &Picture, holds, text| {
        expect(&of(picture, "alpha"), About::Preference, "C1", Some(holds), text);
    };
    said(&picture, false, "(failback)");
    expect(&of(&picture, "beta"), About::Preference, "C1", Some(true), "(failback)");
    picture.status_mut().members[1].held_off = Some(limited());
    said(&picture, true, "takes over in 34");
    failing(&mut picture, 0, None);
    failing(&mut picture, 1, None);
    said(&picture, true, "hands over only to a healthy node");
}

#[test]
fn an_ill_boss_is_explained_with_what_keeps_it() {
    let mut picture = all_well();
    failing(&mut picture, 0, None);
    let said = |picture: &Picture, holds, text| {
        expect(&of(picture, "alpha"), About::Eligibility, "H4", holds, text);
    };
    said(&picture, Some(false), "it hands over to a healthy node");
    picture.status_mut().members[1].held_off = Some(limited());
    said(&picture, None, "it stays the boss until the hold-off of a healthy node ends");
    failing(&mut picture, 1, None);
    said(&picture, None, "it stays the boss, because no other node is healthy");
    let paused = Paused { until: None, reason: String::new() };
    Arc::make_mut(&mut picture.snapshot.state).paused = Some(paused);
    said(&picture, None, "it stays the boss while the cluster is paused");
}

#[test]
fn a_check_without_a_result_keeps_a_boss_and_holds_back_the_others() {
    let waiting = |at: usize| {
        let mut picture = all_well();
        failing(&mut picture, at, Some(-50));
        picture.status_mut().members[at].checks[0].state = CheckState::Waiting;
        picture
    };
    let found = of(&waiting(0), "alpha");
    expect(&found, About::Eligibility, "H4", None, "no result yet; it stays the boss");
    expect(&found, About::Preference, "C1", Some(true), "stays until its checks have a result");
    let found = of(&waiting(1), "beta");
    expect(&found, About::Eligibility, "H3", Some(false), "until then, it cannot become boss");
}

#[test]
fn weights_decide_only_against_a_boss_whose_own_checks_fail() {
    let mut picture = all_well();
    picture.status_mut().members[1].effective_priority = Some(250);
    let said = |picture: &Picture, holds, text| {
        expect(&of(picture, "alpha"), About::Preference, "C1", Some(holds), text);
    };
    said(&picture, true, "beta is the first, priority 250 against 200; a boss that acts stays");
    failing(&mut picture, 0, Some(-50));
    picture.status_mut().members[0].effective_priority = Some(150);
    said(&picture, false, "it hands over, because its own checks put it below the first");
    let text = "its check haproxy fails: no process haproxy; that lowers its priority by 50";
    expect(&of(&picture, "alpha"), About::Preference, "H2", Some(false), text);
    picture.status_mut().members[1].held_off = Some(limited());
    said(&picture, true, "the first has just handed over itself, and takes over in 34");
    let found = of(&picture, "beta");
    expect(&found, About::Eligibility, "H6", Some(false), "only if the boss is lost");
    expect(&found, About::Eligibility, "W5", Some(true), "it can be boss");
}

#[test]
fn both_nodes_are_told_which_check_has_moved_the_job() {
    let entry = |node: &str, failed_check| Entry {
        epoch: 7,
        node: node.to_owned(),
        cause: "handover".to_owned(),
        transition: String::new(),
        acts: true,
        seen_s: None,
        from_start: true,
        acted_ms: None,
        without_boss_ms: None,
        failed_check,
    };
    let failed = "check haproxy of beta fails: no process haproxy";
    let entries = vec![entry("alpha", Some(failed.to_owned())), entry("beta", None)];
    let (cluster, node) = (String::new(), String::new());
    let history =
        History { cluster, node, looks_since_s: 0, bosses: 2, entries, members: Vec::new() };
    let picture = all_well();
    let moved = |name: &str| {
        let status = picture.status();
        let member = status.member(name).expect("a member");
        ExplainedNode { status, snapshot: &picture.snapshot, member }.moved(&history)
    };
    let alpha = moved("alpha").expect("it is boss");
    assert_eq!((alpha.holds, alpha.rule.as_deref()), (Some(true), Some("H4")));
    assert_eq!(alpha.text, format!("it has taken over from beta: {failed}"));
    let beta = moved("beta").expect("it was boss");
    assert_eq!(beta.text, format!("alpha has taken over from it: {failed}"));
    assert_eq!(moved("gamma"), None);
}
