//! Beta is the boss. Alpha could take over, and gamma has the third vote.

use std::sync::Arc;

use election::{CommandError, Epoch, Facts, Incarnation, Member, PeerView};

use super::*;
use crate::elector::view::explain::tests::snapshot;

fn leader(gamma_is_connected: bool) -> Snapshot {
    let mut leader = snapshot();
    leader.boss = Some((leader.me.clone(), Epoch(7)));
    let alpha = leader.peers[0].clone();
    let node = NodeId::new("gamma");
    leader.peers.push(PeerView { node, connected: gamma_is_connected, ..alpha });
    leader
}

/// The core's preview. If the boss lets go, the first of `fit` takes over.
fn preview(lets_go: bool, fit: &[&str]) -> Preview {
    let candidates: Vec<_> = fit.iter().map(|name| (NodeId::new(name), None)).collect();
    let successor = candidates.first().filter(|_| lets_go).map(|(node, _)| node.clone());
    Preview { refused: None, boss: None, lets_go, successor, candidates }
}

fn full(name: &str) -> MemberWarnings {
    MemberWarnings { full: vec![NodeId::new(name)], ..MemberWarnings::default() }
}

fn drain(name: &str, force: bool) -> Command {
    Command::Drain { node: NodeId::new(name), until: None, reason: String::new(), force }
}

fn to_alpha() -> Command {
    Command::Switchover { to: NodeId::new("alpha") }
}

#[test]
fn the_boss_stays_if_only_a_server_with_a_full_disk_could_take_over() {
    let judge =
        |command, fit| full("alpha").judge(&command, &leader(true), &mut preview(true, fit));
    let refusal = judge(drain("beta", false), &["alpha"]).expect("refused");
    assert_eq!(refusal.kind, RefusalKind::NobodyEligible);
    assert!(refusal.text.starts_with("alpha cannot take over: its disk is full"), "{refusal}");
    assert!(refusal.text.contains("--force"), "{refusal}");
    let refusal = judge(to_alpha(), &["alpha", "gamma"]).expect("refused");
    assert!(refusal.kind == RefusalKind::Refused && !refusal.text.contains("--force"));
    assert_eq!(judge(drain("beta", true), &["alpha"]), None);
    assert_eq!(judge(Command::Resign { force: true }, &["alpha"]), None);
}

#[test]
fn a_preview_names_the_next_server_that_can_write() {
    let mut preview = preview(true, &["alpha", "gamma"]);
    let resign = Command::Resign { force: false };
    assert_eq!(full("alpha").judge(&resign, &leader(true), &mut preview), None);
    let (alpha, gamma) = (NodeId::new("alpha"), NodeId::new("gamma"));
    assert_eq!(preview.successor, Some(gamma.clone()));
    assert_eq!(preview.candidates, [(gamma, None), (alpha, Some(UNFIT.to_owned()))]);
}

#[test]
fn a_full_disk_of_any_voter_stops_a_handover_only_if_no_vote_is_spare() {
    let judge =
        |name, leader| full(name).judge(&to_alpha(), &leader, &mut preview(true, &["alpha"]));
    assert_eq!(judge("beta", leader(true)), None);
    assert_eq!(judge("gamma", leader(true)), None);
    let refusal = judge("beta", leader(false)).expect("refused");
    assert!(
        refusal.text.contains("disk of beta is full or read-only, and gamma is lost")
            && refusal.text.contains("only 1 of the 2")
    );
}

#[test]
fn a_boss_with_a_full_disk_takes_no_command_that_would_end_it_by_accident() {
    let judge = |name, command| full(name).judge(&command, &leader(true), &mut preview(false, &[]));
    let pause = || Command::Pause { until: None, reason: String::new() };
    for command in [pause(), drain("alpha", false)] {
        let refusal = judge("beta", command.clone()).expect("refused");
        assert!(refusal.text.contains("it would demote"), "{refusal}");
        assert_eq!(judge("alpha", command), None);
    }
    assert!(judge("beta", Command::Resume).is_some());
}

#[test]
fn a_boss_with_a_full_disk_hands_over_only_as_an_election_would() {
    let judge = |command, fit| full("beta").judge(&command, &leader(true), &mut preview(true, fit));
    assert_eq!(judge(Command::Resign { force: false }, &["gamma", "alpha"]), None);
    assert_eq!(judge(to_alpha(), &["alpha", "gamma"]), None);
    for command in [to_alpha(), drain("beta", false)] {
        let refusal = judge(command, &["gamma", "alpha"]).expect("refused");
        assert!(refusal.text.contains("`bossctl resign`"), "{refusal}");
    }
}

#[test]
fn a_voter_with_another_state_directory_is_no_spare_vote() {
    let mut leader = leader(true);
    let (gamma, members) = (NodeId::new("gamma"), &mut Arc::make_mut(&mut leader.state).members);
    let member = members.find(&gamma).cloned().expect("a member");
    let member = Member { incarnation: Some(Incarnation(3)), ..member };
    *members = members.with(&gamma, Some(member)).expect("valid");
    for (incarnation, is_refused) in [(3, false), (4, true)] {
        leader.peers[1].incarnation = Some(Incarnation(incarnation));
        let refusal = full("beta").judge(&to_alpha(), &leader, &mut preview(true, &["alpha"]));
        assert_eq!(refusal.is_some(), is_refused, "{refusal:?}");
    }
}

#[test]
fn a_write_that_has_failed_counts_like_a_warning() {
    let mut leader = leader(false);
    leader.peers[0].facts = Some(Facts { disk_ok: false, ..Facts::default() });
    let judge =
        |command| MemberWarnings::default().judge(&command, &leader, &mut preview(false, &[]));
    assert!(judge(drain("alpha", false)).is_some_and(|it| it.text.contains("disk of alpha")));
    assert_eq!(judge(Command::Resume), None, "it can wait for the repair");
}

#[test]
fn a_boss_whose_disk_hangs_stays_if_its_vote_is_needed() {
    let judge = |gamma_is_connected| {
        let mut leader = leader(gamma_is_connected);
        leader.facts.disk_ok = false;
        MemberWarnings::default().judge(&to_alpha(), &leader, &mut preview(true, &["alpha"]))
    };
    assert_eq!(judge(true), None);
    let refusal = judge(false).expect("refused");
    assert!(refusal.text.ends_with("check whether it hangs"), "{refusal}");
}

#[test]
fn the_refusal_of_the_core_comes_first() {
    let mut preview = Preview { refused: Some(CommandError::NoBoss), ..preview(true, &["alpha"]) };
    assert_eq!(full("alpha").judge(&to_alpha(), &leader(false), &mut preview), None);
}

#[test]
fn a_drain_warns_if_the_vote_of_its_node_is_needed() {
    let told = |name, leader| MemberWarnings::default().needed_vote(&drain(name, false), &leader);
    assert_eq!(told("alpha", leader(true)), None);
    assert_eq!(told("gamma", leader(false)), None, "it is lost already");
    let mut alone = leader(true);
    alone.peers[0].connected = false;
    assert_eq!(told("beta", alone), None, "alpha may only be cut off, and then takes over");
    for name in ["alpha", "beta"] {
        let told = told(name, leader(false)).expect("gamma is lost");
        assert!(told.contains(&format!("Do not stop {name} now: without gamma,")), "{told}");
    }
    let mut two = leader(true);
    let members = &mut Arc::make_mut(&mut two.state).members;
    *members = members.with(&NodeId::new("gamma"), None).expect("valid");
    assert!(told("alpha", two).is_some_and(|it| it.ends_with("no boss while alpha is stopped")));
}

#[test]
fn beside_a_full_disk_only_that_voter_or_a_lost_one_can_be_removed() {
    let judge = |name, leader| {
        let remove = Command::Member(MemberChange::Remove { node: NodeId::new(name) });
        full("alpha").judge(&remove, &leader, &mut preview(false, &[]))
    };
    let refusal = judge("gamma", leader(true)).expect("refused");
    assert!(refusal.text.contains("without the vote of gamma"), "{refusal}");
    assert_eq!(judge("alpha", leader(true)), None);
    assert_eq!(judge("gamma", leader(false)), None);
}

#[test]
fn a_leader_that_cannot_write_to_the_store_warns_of_a_drain_of_the_other_server() {
    let mut leader = leader(true);
    let (gamma, members) = (NodeId::new("gamma"), &mut Arc::make_mut(&mut leader.state).members);
    let address = election::Address::Store("etcd:https://10.0.0.9:2379/web".to_owned());
    *members = members.with(&gamma, Some(Member::new(address, Kind::Witness, 0))).expect("valid");
    let warnings = MemberWarnings { lacks_store: true, ..MemberWarnings::default() };
    assert!(warnings.needed_vote(&drain("alpha", false), &leader).is_some());
    assert_eq!(warnings.needed_vote(&drain("beta", false), &leader), None, "alpha can use it");
}
