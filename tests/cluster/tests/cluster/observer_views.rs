//! What an attached observer shows of the cluster, and what the members show of it.

use std::fs;

use control::model::{Level, Status};
use harness::{Bed, observers, until};

use crate::hooks_under_fire::ctl;
use crate::many_observers::{attach, says};
use crate::steps::quick;

#[test]
fn an_observer_is_not_safe_while_a_check_fails_on_a_member() {
    let names = ["alpha", "beta", "gamma", "web-1"];
    let mut bed = Bed::prepare_at(&quick(&names), &observers::places(4));
    attach(&bed);
    let flag = bed.dir().join("healthy");
    fs::write(&flag, "").expect("written");
    let text = fs::read_to_string(bed.node(2).config()).expect("a file");
    let check = format!("\n[[check]]\nname = \"web\"\nrun = [\"/bin/cat\", {flag:?}]\n");
    fs::write(bed.node(2).config(), text + &check).expect("written");
    bed.start_all().expect("started");
    let is_safe = |status: &Status| status.posture.level == Level::Safe;
    says(&mut bed, 3, "the observer is safe", is_safe);
    fs::remove_file(&flag).expect("removed");
    says(&mut bed, 2, "the check fails", |status| {
        status.posture.reasons.iter().any(|it| it.contains("check web fails"))
    });
    says(&mut bed, 3, "the observer has the verdict of a member", |status| {
        let reasons = &status.posture.reasons;
        status.posture.level == Level::Degraded && reasons[0].contains("knows of a problem")
    });
    fs::write(&flag, "").expect("written");
    says(&mut bed, 3, "the observer is safe again", is_safe);
}

#[test]
fn the_members_show_a_check_that_fails_on_an_observer_and_then_that_it_is_gone() {
    let mut bed = Bed::prepare_at(&quick(&["alpha", "web-1"]), &observers::places(2));
    attach(&bed);
    let text = fs::read_to_string(bed.node(1).config()).expect("a file");
    let check = "\n[[check]]\nname = \"web\"\nrun = [\"/bin/false\"]\n";
    fs::write(bed.node(1).config(), text + check).expect("written");
    bed.start_all().expect("started");
    says(&mut bed, 0, "the problem of the observer", |status| {
        status.observers.troubled.iter().any(|it| it.text.contains("check web fails"))
    });
    let said = until("the check in its own explanation", || {
        Some(ctl(&bed, 1, &["explain"]).1).filter(|said| said.contains("its check web fails"))
    });
    assert!(!said.contains("when-all-fail"), "{said}");
    bed.host_dies(1);
    says(&mut bed, 0, "that the observer is gone", |status| !status.observers.gone.is_empty());
    let authority = bed.dir().join("ca");
    let (code, said) =
        ctl(&bed, 0, &["ca", "replace", "--dir", authority.to_str().expect("plain")]);
    assert!(code == Some(1) && said.contains("lock out the attached observers (1 "), "{said}");
    let (_, said) = ctl(&bed, 0, &["member", "list", "--trouble"]);
    assert!(said.contains("gone since ") && said.contains(" UTC: web-1"), "{said}");
}

#[test]
fn a_frozen_observer_is_gone_until_it_continues_and_an_idle_one_stays() {
    let mut bed = Bed::prepare_at(&quick(&["alpha", "web-1", "web-2"]), &observers::places(3));
    attach(&bed);
    bed.start_all().expect("started");
    let boss = bed.boss();
    says(&mut bed, 0, "both are attached", |status| status.observers.attached == 2);
    bed.node_mut(1).set_frozen(true);
    // This takes longer than the usual limit of a wait.
    bed.until_worked("it is gone", |seen| {
        let known = &seen[0].status()?.observers;
        assert!(known.names.iter().any(|name| name == "web-2"), "{known:?}");
        known.gone.iter().any(|observer| observer.name == "web-1").then_some(())
    });
    bed.node_mut(1).set_frozen(false);
    says(&mut bed, 0, "it is back", |status| {
        status.observers.attached == 2 && status.observers.gone.is_empty()
    });
    bed.judge(Some(&boss));
}

#[test]
fn an_observer_claims_nothing_that_only_a_member_can_know_or_do() {
    let mut plan = quick(&["alpha", "web-1"]);
    plan.election.push_str("\n\n[[role]]\nname = \"cache\"\nshare = \"rest\"");
    let mut bed = Bed::prepare_at(&plan, &observers::places(2));
    attach(&bed);
    let answers = |bed: &Bed, words: &[&str], wanted: &str| {
        until(wanted, || Some(ctl(bed, 1, words)).filter(|(_, said)| said.contains(wanted)))
    };
    bed.start_node(1).expect("started");
    answers(&bed, &["explain"], "web-1 has no role: it is attached to no voter");
    answers(&bed, &["explain", "alpha"], "web-1 cannot tell the role of alpha");
    bed.start_node(0).expect("started");
    answers(&bed, &["explain", "alpha"], "depends on health checks");
    let authority = bed.dir().join("ca").display().to_string();
    for (words, wanted) in [
        (&["status", "web-2"][..], "there are alpha. Only the members"),
        (&["drain"], "it is never drained"),
        (&["drain", "alpha"], "run this command on a member"),
        (&["ca", "replace", "--dir", &authority], "lock out the attached observers"),
    ] {
        assert_ne!(answers(&bed, words, wanted).0, Some(0), "{words:?}");
    }
}

#[test]
fn an_observer_that_starts_late_learns_since_when_the_boss_acts() {
    let mut bed = Bed::prepare_at(&quick(&["alpha", "web-1"]), &observers::places(2));
    attach(&bed);
    bed.start_node(0).expect("started");
    says(&mut bed, 0, "a boss that has acted for a while", |status| {
        status.boss.as_ref().is_some_and(|boss| boss.since_ms > Some(2_000))
    });
    bed.start_node(1).expect("started");
    bed.until("the same age on both", |seen| {
        let age = |node: usize| seen[node].status()?.boss.as_ref()?.since_ms;
        (age(0)?.abs_diff(age(1)?) < 1_000).then_some(())
    });
}
