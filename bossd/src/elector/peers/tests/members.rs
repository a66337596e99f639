//! Tests members that are added, moved and removed while the nodes run, and nodes that are no members
//! yet.

use super::super::hello::{Hello, HelloAnswer, read_answer};
use super::*;

/// Returns the settings of a node whose list lacks `missing`.
fn without(cluster: &Cluster, me: &str, missing: &str) -> PeerSettings {
    let mut settings = cluster.settings(me);
    settings.members.retain(|member| member.name != missing);
    settings
}

/// Waits until the peer is connected. It may have been refused before.
async fn connected_at_last(node: &mut Node, to: &str) {
    while !matches!(node.event().await, PeerEvent::Connected { peer, .. } if peer == to) {}
}

#[tokio::test]
async fn a_member_that_is_added_while_it_knocks_is_connected() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(without(&cluster, "alpha", "beta"));
    let mut beta = Node::start(cluster.settings("beta"));
    let address = cluster.address("beta").to_string();
    assert_eq!(alpha.event().await, PeerEvent::Unlisted { name: "beta".to_owned(), address });
    alpha.peers.set_members(cluster.settings("alpha").members);
    connected_at_last(&mut alpha, "beta").await;
    connected_at_last(&mut beta, "alpha").await;
}

#[tokio::test]
async fn a_member_with_a_new_address_is_found_there_and_its_connection_stays_until_then() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (mut alpha, mut beta) = pair(&cluster).await;
    let mut moved = cluster.settings("beta");
    moved.listen = free_address();
    // From its new address it cannot find alpha.
    moved.members[0].address = free_address().to_string();
    moved.members[1].address = moved.listen.to_string();
    let mut members = cluster.settings("alpha").members;
    members[1].address = moved.listen.to_string();
    alpha.peers.set_members(members);
    assert_eq!(alpha.peers.links()[0].address, moved.listen.to_string());
    alpha.peers.send("beta", &frame("still")).expect("short");
    assert_eq!(beta.received("alpha").await, b"still");
    beta.peers.close("beta moves").await;
    alpha.lost("beta").await;
    let _beta = Node::start(moved);
    connected_at_last(&mut alpha, "beta").await;
}

#[tokio::test]
async fn a_member_that_is_not_at_its_listed_address_is_dialled_where_it_was_found() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut moved = cluster.settings("beta");
    moved.listen = free_address();
    // From its new address it cannot find alpha.
    moved.members[0].address = free_address().to_string();
    let mut alpha = Node::start(cluster.settings("alpha"));
    // A name server knows the addresses of all members.
    alpha.peers.set_found("beta", vec![cluster.address("alpha"), moved.listen]);
    let shared = &alpha.peers.shared;
    let beta = shared.peer("beta").expect("a member").state;
    let mut tried = Vec::new();
    for _ in 0..4 {
        tried.extend(shared.elsewhere(&beta).await);
    }
    assert_eq!(tried, [moved.listen; 2], "never its own address");
    let _beta = Node::start(moved);
    connected_at_last(&mut alpha, "beta").await;
}

#[tokio::test]
async fn a_removed_member_gets_the_last_message_and_is_refused_from_then_on() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (mut alpha, mut beta) = pair(&cluster).await;
    alpha.peers.send("beta", &frame("the last version")).expect("short");
    alpha.peers.set_members(without(&cluster, "alpha", "beta").members);
    assert!(alpha.peers.links().is_empty());
    assert_eq!(beta.received("alpha").await, b"the last version");
    // QUIC sends no reason if the handshake was not yet confirmed.
    let reason = beta.lost("alpha").await;
    let reasons = ["beta is not a member of cluster web any more", "alpha ended the connection"];
    assert!(reasons.iter().any(|text| reason.contains(text)), "{reason}");
    assert_eq!(alpha.lost("beta").await, "it was removed from the cluster");
    beta.refused("beta is not a member").await;
}

#[tokio::test]
async fn a_member_that_is_removed_and_added_again_is_first_lost_then_connected() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (mut alpha, _beta) = pair(&cluster).await;
    alpha.peers.set_members(without(&cluster, "alpha", "beta").members);
    alpha.peers.set_members(cluster.settings("alpha").members);
    alpha.lost("beta").await;
    alpha.connected("beta").await;
    assert!(alpha.peers.links()[0].connected);
}

#[tokio::test]
async fn a_node_that_was_removed_while_it_was_away_gets_the_cluster_state_from_the_leader() {
    let cluster = Cluster::of(&["alpha", "beta", "gamma"]);
    let mut alpha = Node::start(without(&cluster, "alpha", "beta"));
    alpha.peers.set_notice(Some(b"the state".to_vec()));
    let mut beta = Node::start(without(&cluster, "beta", "gamma"));
    let told = PeerEvent::Removed { by: "alpha".to_owned(), state: b"the state".to_vec() };
    while beta.event().await != told {}
    beta.refused("beta is not a member of cluster web any more").await;
    alpha.refused("refused beta: beta is not a member of cluster web any more").await;

    // The first release does not know the message. It learns the reason from the close.
    let settings = cluster.settings("alpha");
    let dial = async || {
        let material = cluster.authority.issue("web", "beta");
        Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await
    };
    let first_release = dial().await;
    let mut answer = first_release.say(&hello_of(&settings, "beta")).await;
    assert!(!matches!(within(frame::read(&mut answer, MAX_FRAME)).await, Ok(Some(_))));
    let end = within(first_release.connection.closed()).await.to_string();
    assert!(end.contains("bossctl member add beta ADDRESS"), "{end}");
    let this_release = dial().await;
    let hello = Hello { features: MEMBERS, ..hello_of(&settings, "beta") };
    let answer = within(read_answer(&mut this_release.say(&hello).await)).await;
    assert!(matches!(answer, Ok(HelloAnswer::NotMember(state)) if state == b"the state"));
}

#[tokio::test]
async fn a_removed_node_that_does_not_know_the_leader_is_told_by_a_follower() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(without(&cluster, "alpha", "beta"));
    let mut beta = Node::start(cluster.settings("beta"));
    while !matches!(alpha.event().await, PeerEvent::Unlisted { .. }) {}
    // Alpha has asked its leader.
    alpha.peers.set_committed(b"the state".to_vec());
    let told = PeerEvent::Removed { by: "alpha".to_owned(), state: b"the state".to_vec() };
    while beta.event().await != told {}
    beta.refused("beta is not a member of cluster web any more").await;
    // Alpha runs, although it is not connected.
    assert!(beta.peers.refusal().is_some_and(|why| why.starts_with("alpha refuses this node")));
    alpha.peers.close("bossd stops").await;
    until(|| beta.peers.refusal().is_none()).await;
}

#[tokio::test]
async fn a_new_node_is_reported_once_with_its_address_and_reads_how_to_add_it() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(without(&cluster, "alpha", "beta"));
    let mut beta = Node::start(PeerSettings { unborn: true, ..cluster.settings("beta") });
    let address = cluster.address("beta").to_string();
    let command = format!("it waits to be added: `bossctl member add beta {address}`");
    let version = Some(env!("CARGO_PKG_VERSION").to_owned());
    // It has a vote in its own file.
    let (name, can_join) = ("beta".to_owned(), false);
    let candidate = PeerEvent::Candidate { name, address, version, can_join, is_witness: false };
    assert_eq!(alpha.event().await, candidate);
    beta.refused(&command).await;
    alpha.refused(&command).await;
    let attempts = || beta.peers.shared.endpoint.stats().outgoing_handshakes;
    let before = attempts();
    until(|| attempts() >= before + 2).await;
    assert!(alpha.events.try_recv().is_err(), "reported again");
}

#[tokio::test]
async fn a_new_witness_is_not_to_be_added_as_a_voter() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(without(&cluster, "alpha", "beta"));
    let canonical = "member.beta.kind = witness\n".to_owned();
    let mut beta =
        Node::start(PeerSettings { unborn: true, canonical, ..cluster.settings("beta") });
    assert!(matches!(alpha.event().await, PeerEvent::Candidate { is_witness: true, .. }));
    beta.refused(" --kind witness`").await;
}

/// M8: without this event, the only voter of a file would found a second cluster.
#[tokio::test]
async fn a_new_node_is_reported_again_as_soon_as_its_cluster_has_started() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha =
        Node::start(PeerSettings { unborn: true, ..without(&cluster, "alpha", "beta") });
    let beta = Node::start(PeerSettings { unborn: true, ..cluster.settings("beta") });
    assert!(matches!(alpha.event().await, PeerEvent::Candidate { .. }));
    beta.peers.born();
    while !matches!(alpha.event().await, PeerEvent::Unlisted { .. }) {}
}

/// M8: the connection can be lost before the cluster state arrives.
#[tokio::test]
async fn a_new_node_remembers_a_started_cluster_until_its_member_has_no_state_either() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let new = |name| PeerSettings { unborn: true, founds: true, ..cluster.settings(name) };
    let mut alpha = Node::start(without(&cluster, "alpha", "beta"));
    let mut beta = Node::start(new("beta"));
    beta.refused("it waits to be added").await;
    alpha.peers.set_members(cluster.settings("alpha").members);
    beta.connected("alpha").await;
    assert_eq!(beta.peers.started_without_me().as_deref(), Some("alpha"));
    alpha.peers.close("bossd stops").await;
    // It is an observer in its new file.
    let _alpha =
        Node::start(PeerSettings { listen: free_address(), founds: false, ..new("alpha") });
    until(|| beta.peers.started_without_me().is_none()).await;
}

#[tokio::test]
async fn an_observer_dials_only_members_with_a_vote_and_accepts_all() {
    let cluster = Cluster::of(&["alpha", "beta", "gamma"]);
    let mut settings = cluster.settings("beta");
    for member in &mut settings.members {
        member.votes = member.name == "alpha";
    }
    let mut beta = Node::start(settings.clone());
    let dials = |beta: &Node, name| {
        let shared = &beta.peers.shared;
        shared.dials(&shared.peer(name).expect("a member").state)
    };
    assert!(dials(&beta, "alpha") && !dials(&beta, "gamma"));
    // An observer of the first release dials every member.
    let material = cluster.authority.issue("web", "gamma");
    let gamma = Raw::dial(free_address(), &material, settings.listen, "beta.web.boss").await;
    gamma.introduce(&settings, "gamma").await;
    beta.connected("gamma").await;
    settings.members[1].votes = true;
    beta.peers.set_members(settings.members);
    assert!(dials(&beta, "gamma"), "beta has a vote now");
}
