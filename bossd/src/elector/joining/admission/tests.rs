//! Each reason for refusing a new server has its own sentence. Beta answers; alpha and beta have been
//! connected, and gamma has not.

use std::sync::Arc;

use control::model::Kind;
use election::{Incarnation, Member, Members};
use rcgen::{CertificateParams, KeyPair};

use super::*;
use crate::elector::peers::presence::{Absence, PresenceReport};
use crate::elector::view::explain::tests::beta_follows_alpha;
use crate::ipc::tokens::TokenUse;

const NOW: u64 = 1_790_000_000;

fn picture() -> Picture {
    let mut picture = beta_follows_alpha();
    let state = Arc::make_mut(&mut picture.snapshot.state);
    let members = state.members.iter().map(|(name, member)| {
        let incarnation = (name.as_str() != "gamma").then_some(Incarnation(7));
        (name.clone(), Member { incarnation, ..member.clone() })
    });
    state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
    picture
}

fn token(node: &str) -> KnownToken {
    let until_s = NOW + 600;
    KnownToken { key: [7; 32], node: node.to_owned(), kind: Kind::Observer, until_s, used: None }
}

fn request(node: &str) -> JoinRequest {
    let key = KeyPair::generate().expect("a key");
    let request = CertificateParams::default().serialize_request(&key).expect("a request");
    JoinRequest {
        node: node.to_owned(),
        request: request.der().to_vec(),
        address: "10.0.0.4:26770".to_owned(),
        kind: None,
        config: None,
        wall_s: NOW,
    }
}

#[track_caller]
fn refused(token: &KnownToken, request: &JoinRequest, words: &str) {
    let refusal = check(&picture(), token, request, NOW).expect_err(words);
    assert!(refusal.text.contains(words), "{refusal}");
}

#[test]
fn a_new_name_and_one_that_an_operator_has_added_are_free() {
    for node in ["delta", "gamma"] {
        let asked = request(node);
        let key = check(&picture(), &token(node), &asked, NOW).expect("accepted");
        assert_eq!(key, authority::requested_key(&asked.request).expect("a key"));
    }
}

#[test]
fn each_mistake_has_its_own_sentence() {
    let delta = token("delta");
    refused(&token("alpha"), &request("alpha"), "alpha is the name of a member");
    refused(
        &delta,
        &request("omega"),
        "the token is for delta, and this server calls itself omega",
    );
    let late = JoinRequest { wall_s: NOW - 7_300, ..request("delta") };
    refused(&delta, &late, "the clock of delta is 2 hours behind that of beta");
    let early = JoinRequest { wall_s: NOW + 301, ..request("delta") };
    refused(&delta, &early, "the clock of delta is 5 minutes ahead of that of beta");
    let garbled = JoinRequest { request: vec![1, 2], ..request("delta") };
    refused(&delta, &garbled, "the certificate request is invalid");
    let no_port = JoinRequest { address: "10.0.0.4".to_owned(), ..request("delta") };
    refused(&delta, &no_port, "write \"10.0.0.4:26770\"");
}

#[test]
fn a_new_server_can_take_the_place_of_a_lost_one_if_members_are_readmitted() {
    let mut picture = picture();
    let of = |picture: &Picture| check(picture, &token("alpha"), &request("alpha"), NOW);
    picture.snapshot.leader = Some(picture.snapshot.me.clone());
    picture.snapshot.peers[0].connected = false;
    for (changes, advice) in [
        (MemberChanges::Frozen, "`bossctl ca issue alpha`"),
        (MemberChanges::ByCommand, "`bossctl member remove alpha`"),
    ] {
        Arc::make_mut(&mut picture.snapshot.state).member_changes = changes;
        let refusal = of(&picture).expect_err("it would get no vote");
        assert!(refusal.text.contains(advice), "{refusal}");
    }
    Arc::make_mut(&mut picture.snapshot.state).member_changes = MemberChanges::Automatic;
    of(&picture).expect("alpha is lost");
    picture.snapshot.peers[0].connected = true;
    let refusal = of(&picture).expect_err("alpha is there");
    assert!(refusal.text.ends_with("first switch that one off"), "{refusal}");
}

#[test]
fn a_member_that_only_the_asked_one_does_not_reach_keeps_its_place() {
    let (mut picture, gamma) = (picture(), NodeId::new("gamma"));
    let of = |picture: &Picture| check(picture, &token("alpha"), &request("alpha"), NOW);
    Arc::make_mut(&mut picture.snapshot.state).member_changes = MemberChanges::Automatic;
    (picture.snapshot.leader, picture.snapshot.peers[0].connected) = (None, false);
    let refusal = of(&picture).expect_err("no leader can report it");
    assert!(refusal.text.contains("the cluster needs a leader"), "{refusal}");
    picture.snapshot.leader = Some(gamma.clone());
    let refusal = of(&picture).expect_err("gamma has reported nothing yet");
    assert!(refusal.text.contains("the leader has not reported it as lost"), "{refusal}");
    let mut report = PresenceReport::default();
    picture.background.learn_presence(gamma.clone(), report.clone());
    of(&picture).expect_err("gamma reaches alpha");
    report.absent = vec![Absence { name: "alpha".to_owned(), left: false, for_ms: None }];
    picture.background.learn_presence(gamma, report);
    of(&picture).expect("gamma does not reach alpha either");

    let state = Arc::make_mut(&mut picture.snapshot.state);
    let members = state.members.iter().map(|(name, member)| {
        let kind = if name.as_str() == "beta" { election::Kind::Observer } else { member.kind };
        (name.clone(), Member { kind, ..member.clone() })
    });
    state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
    of(&picture).expect("a member without a vote knows it from the leader too");
}

#[test]
fn a_used_token_is_good_for_the_server_that_has_used_it() {
    let (first, second) = (request("gamma"), request("gamma"));
    let server_key = authority::requested_key(&first.request).expect("a key");
    let used = KnownToken { used: Some(TokenUse { at_s: NOW, server_key }), ..token("gamma") };
    assert!(check(&picture(), &used, &first, NOW).is_ok(), "it did not get the answer");
    refused(&used, &second, "the token was used on 2026-");
}

#[test]
fn a_configuration_that_is_to_stay_must_be_that_of_the_cluster() {
    let state = picture().snapshot.state.clone();
    let node = NodeId::new("delta");
    let same = config::cluster_toml_for("web", &state, &node, "10.0.0.4:26770");
    let with = |config: String| JoinRequest { config: Some(config), ..request("delta") };
    check(&picture(), &token("delta"), &with(same.clone()), NOW).expect("it is the same");
    let other = same.replace("hold-off = \"60000ms\"", "hold-off = \"7s\"");
    assert_ne!(other, same);
    refused(
        &token("delta"),
        &with(other),
        "differs from the cluster in election.hold-off. Move it",
    );
    refused(
        &token("delta"),
        &with("[cluster]\n".to_owned()),
        "the cluster.toml on delta is invalid",
    );
}

/// Otherwise delta and gamma could found a second cluster while they do not reach the others.
#[test]
fn a_configuration_is_refused_if_new_servers_have_a_majority_in_it() {
    let mut picture = picture();
    let joins = |picture: &Picture, kind: &str| {
        let file = config::cluster_toml("web", &picture.snapshot.state);
        let own = format!(
            "[[member]]\nname = \"delta\"\naddress = \"10.0.0.4:26770\"\nkind = \"{kind}\"\n"
        );
        let asked = JoinRequest { config: Some(file + &own), ..request("delta") };
        check(picture, &token("delta"), &asked, NOW).map(drop).map_err(|refusal| refusal.text)
    };
    assert_eq!(joins(&picture, "voter"), Ok(()), "they would need alpha or beta");
    let state = Arc::make_mut(&mut picture.snapshot.state);
    let members = state.members.iter().filter(|(name, _)| name.as_str() != "alpha");
    let members: Vec<_> = members.map(|(name, it)| (name.clone(), it.clone())).collect();
    state.members = Members::new(members).expect("valid");
    let why = joins(&picture, "voter").expect_err("two of three");
    assert!(why.contains("second cluster") && why.contains("Move it away"), "{why}");
    assert_eq!(joins(&picture, "observer"), Ok(()));
}
