//! Tests that acknowledgements travel with the heartbeats, and that lost frames do not wait for them.

use election::Span;

use super::super::frame::Frame;
use super::super::hello::{self, Hello, LATE_ACKS, WELCOME};
use super::super::wire::kind;
use super::bench::{Cluster, Node, Raw, hello_of, until, within};
use super::frame;
use crate::clock::pause;
use crate::testing::free_address;

/// Returns alpha, and a connection to it from beta with these features.
async fn connected(features: u64) -> (Node, Raw) {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("web", "beta");
    let beta = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    let mut answer = beta.say(&Hello { features, ..hello_of(&settings, "beta") }).await;
    within(hello::read(&mut answer, WELCOME)).await.expect("a Welcome");
    alpha.connected("beta").await;
    (alpha, beta)
}

async fn next_kind(raw: &Raw) -> u16 {
    let bytes = within(raw.connection.read_datagram()).await.expect("a datagram");
    Frame::from_datagram(&bytes).expect("a frame").kind
}

#[tokio::test]
async fn a_heartbeat_and_its_reply_are_the_only_packets() {
    let (mut alpha, beta) = connected(LATE_ACKS).await;
    let received = || beta.connection.stats().udp_rx.datagrams;
    // The first rounds still carry the end of the handshake, and a busy machine can spoil others.
    within(async {
        loop {
            let before = received();
            alpha.peers.send_datagram("beta", &frame("heartbeat")).expect("short");
            next_kind(&beta).await;
            let reply = frame("reply").to_datagram().expect("short");
            beta.connection.send_datagram(reply.into()).expect("connected");
            alpha.received("beta").await;
            pause(Span::from_millis(60)).await.expect("a timer");
            if received() == before + 1 {
                return;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn only_the_node_that_has_dialled_keeps_an_idle_connection_alive() {
    let (_alpha, beta) = connected(LATE_ACKS).await;
    let frames = || beta.connection.stats();
    // A busy machine can spoil a round.
    within(async {
        loop {
            let before = frames();
            until(|| frames().frame_tx.ping >= before.frame_tx.ping + 3).await;
            if frames().frame_rx.ping == before.frame_rx.ping {
                return;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn a_probe_follows_a_frame_only_for_a_peer_that_knows_it() {
    let (old_alpha, old_beta) = connected(0).await;
    let (alpha, beta) = connected(LATE_ACKS).await;
    for alpha in [&old_alpha, &alpha] {
        alpha.peers.send("beta", &frame("vote")).expect("short");
    }
    assert_eq!(next_kind(&beta).await, kind::PROBE);
    let marker = frame("heartbeat");
    old_alpha.peers.send_datagram("beta", &marker).expect("short");
    assert_eq!(next_kind(&old_beta).await, marker.kind);
}

#[tokio::test]
async fn a_probe_is_not_passed_to_the_election() {
    let (mut alpha, beta) = connected(LATE_ACKS).await;
    for frame in [Frame::new(kind::PROBE, Vec::new()), frame("heartbeat")] {
        beta.connection.send_datagram(frame.to_datagram().expect("short").into()).expect("sent");
    }
    assert_eq!(alpha.received("beta").await, b"heartbeat");
}
