//! Tests which nodes are admitted, and what both sides report about a refusal.

use super::*;

#[tokio::test]
async fn another_authority_is_refused_on_both_sides() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let tls = Authority::new().issue("web", "beta");
    let mut beta = Node::start(PeerSettings { tls, ..cluster.settings("beta") });
    let event = alpha.refused("refused beta: its certificate is not from this cluster").await;
    assert!(matches!(event, PeerEvent::Refused { peer: Some(peer), .. } if peer == "beta"));
    beta.refused("not from this cluster's authority").await;
}

#[tokio::test]
async fn a_peer_without_a_certificate_is_refused() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let end = Raw::dial_without_certificate(&cluster.authority, cluster.address("alpha")).await;
    assert!(end.contains("certificate"), "{end}");
    alpha.refused("its certificate was not shown").await;
}

#[tokio::test]
async fn a_node_that_is_no_member_is_refused_by_name() {
    let cluster = Cluster::of(&["alpha", "beta", "gamma"]);
    let mut settings = cluster.settings("alpha");
    settings.members.retain(|member| member.name != "gamma");
    let mut alpha = Node::start(settings);
    let mut gamma = Node::start(cluster.settings("gamma"));
    alpha.refused("gamma is not a member of cluster web as alpha knows it").await;
    gamma.refused("alpha refuses this node: gamma is not a member").await;
}

#[tokio::test]
async fn an_unknown_node_is_refused_even_after_it_proved_its_address() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let elsewhere = SocketAddr::from(([127, 0, 0, 2], 0));
    let material = cluster.authority.issue("web", "delta");
    let raw = Raw::dial(elsewhere, &material, cluster.address("alpha"), "alpha.web.boss").await;
    raw.say(&hello_of(&cluster.settings("alpha"), "delta")).await;
    let event = alpha.refused("delta is not a member").await;
    assert!(matches!(event, PeerEvent::Refused { peer: Some(_), .. }));
    let end = within(raw.connection.closed()).await.to_string();
    assert!(end.contains("delta is not a member"), "{end}");
}

#[tokio::test]
async fn a_certificate_for_another_name_than_the_node_gives_is_refused() {
    let cluster = Cluster::of(&["alpha", "beta", "gamma"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let tls = cluster.authority.issue("web", "beta");
    let mut gamma = Node::start(PeerSettings { tls, ..cluster.settings("gamma") });
    alpha.refused("certificate is for node beta, but the node calls itself \"gamma\"").await;
    gamma.refused("certificate is for node beta, but the node calls itself \"gamma\"").await;
}

#[tokio::test]
async fn a_peer_that_answers_with_anothers_certificate_is_refused() {
    let cluster = Cluster::of(&["alpha", "beta", "gamma"]);
    let tls = cluster.authority.issue("web", "beta");
    let mut gamma = Node::start(PeerSettings { tls, members: vec![], ..cluster.settings("gamma") });
    let mut alpha = Node::start(cluster.settings("alpha"));
    alpha.refused("refused gamma: its certificate is for another name").await;
    gamma.refused("the certificate of this node is for another name").await;
}

#[tokio::test]
async fn another_cluster_under_the_same_authority_is_refused() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("shop", "beta");
    let raw = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    let words = "beta has a certificate for cluster shop, and alpha belongs to cluster web";
    alpha.refused(words).await;
    let end = within(raw.connection.closed()).await.to_string();
    assert!(end.contains(words), "{end}");
}

#[tokio::test]
async fn a_shadow_is_not_let_in_by_a_node_that_acts() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let cluster_ids =
        vec![cluster_id(&cluster.authority.pem(), "web", ClusterKind::Shadow).expect("an id")];
    let mut beta =
        Node::start(PeerSettings { cluster_ids, shadow: true, ..cluster.settings("beta") });
    alpha.refused("beta is a shadow").await;
    beta.refused("beta is a shadow").await;
}

#[tokio::test]
async fn unborn_nodes_with_different_files_refuse_each_other_and_name_the_keys() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let unborn = |name| PeerSettings { unborn: true, ..cluster.settings(name) };
    let canonical = "[timing]\nprofile = fast\n".to_owned();
    let other = PeerSettings { canonical, ..unborn("beta") };
    let mut alpha = Node::start(unborn("alpha"));
    let mut beta = Node::start(other);
    // The side that accepts first reports it from its own point of view.
    alpha.refused("cluster-wide part of cluster.toml differs between").await;
    let PeerEvent::Refused { reason, .. } = beta.refused("timing.profile").await else {
        unreachable!()
    };
    assert!(reason.contains("alpha: lan") && reason.contains("beta: fast"), "{reason}");
    // Beta has got the state of a cluster, so alpha can get it too.
    beta.peers.born();
    while !matches!(alpha.event().await, PeerEvent::Connected { .. }) {}
}

#[tokio::test]
async fn a_refusal_is_said_once_and_not_at_every_attempt() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut settings = cluster.settings("alpha");
    settings.members.retain(|member| member.name == "alpha");
    let mut alpha = Node::start(settings);
    let beta = Node::start(cluster.settings("beta"));
    alpha.refused("not a member").await;
    // Beta continues to dial, but alpha reports nothing new.
    let attempts = || beta.peers.shared.endpoint.stats().outgoing_handshakes;
    let before = attempts();
    until(|| attempts() >= before + 3).await;
    assert!(alpha.events.try_recv().is_err(), "said again");
}

#[tokio::test]
async fn another_incarnation_does_not_take_the_place_of_the_one_that_the_cluster_knows() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let (mut alpha, beta) = pair(&cluster).await;
    alpha.peers.set_known("beta", Some(incarnation("beta")));
    let twin = PeerSettings { listen: free_address(), ..cluster.settings("beta") };
    let twin = PeerSettings { incarnation: 666, ..twin };
    let mut other = Node::start(twin.clone());
    other.refused("another state directory").await;
    let PeerEvent::Refused { reason, .. } = alpha.event().await else { panic!("not refused") };
    assert!(reason.contains("refused beta: it has another state directory"), "{reason}");
    assert_eq!(alpha.peers.links()[0].incarnation, Some(incarnation("beta")));
    drop(other);
    // After beta has gone, it is accepted, because a node returns like this after its disk was
    // wiped (PROTOCOL.md 6).
    beta.peers.close("beta stops").await;
    alpha.lost("beta").await;
    let material = cluster.authority.issue("web", "beta");
    let raw = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    raw.introduce_with(&settings, "beta", 666).await;
    assert_eq!(alpha.connected("beta").await, 666);
    // The known incarnation then replaces it. Its closed connection keeps the port for a moment.
    super::bench::until(|| std::net::UdpSocket::bind(cluster.address("beta")).is_ok()).await;
    let _beta = Node::start(cluster.settings("beta"));
    assert_eq!(alpha.connected("beta").await, incarnation("beta"));
}

#[tokio::test]
async fn a_process_that_returns_after_another_one_is_named_as_a_copy() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("web", "beta");
    let mut open = Vec::new();
    for (session, loss) in [
        (1, None),
        (2, Some("it restarted")),
        (3, Some("it restarted")),
        (2, Some("Stop the copy")),
    ] {
        let raw = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
        let answer = raw.say(&Hello { session, ..hello_of(&settings, "beta") }).await;
        open.push((raw, answer));
        if let Some(wanted) = loss {
            let reason = alpha.lost("beta").await;
            assert!(reason.contains(wanted), "{reason}");
        }
        alpha.connected("beta").await;
    }
}

#[tokio::test]
async fn another_major_version_is_refused_before_its_hello_is_read() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("web", "beta");
    let raw = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    let (mut send, _receive) = raw.connection.open_bi().await.expect("a stream");
    send.write_all(&[0, 0, 0, 5, 0, 1, 2, 3, 0]).await.expect("sent");
    alpha.refused("protocol version 2.3, and this bossd speaks 1.1").await;
}
