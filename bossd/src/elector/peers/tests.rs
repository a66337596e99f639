//! Tests the peer layer over the loopback interface.

mod acks;
mod admission;
pub(super) mod bench;
mod certificates;
mod joining;
mod members;

use std::net::{SocketAddr, UdpSocket};

use election::{Moment, Span};

use self::bench::{Cluster, Node, Process, Raw, hello_of, incarnation, until, within};
use super::frame::{self, Frame, FrameError, MAX_DATAGRAM, MAX_FRAME};
use super::hello::{self, Hello, MEMBERS, MESSAGES, RENEWAL, REPORTS, WELCOME};
use super::setback::Setback;
use super::state::Direction;
use super::wire::kind;
use super::{PeerEvent, PeerSettings, QUEUE_FRAMES, Reach};
use crate::clock::{now, pause};
use crate::testing::free_address;
use crate::tls::authority::{Authority, HOUR};
use crate::tls::{ClusterKind, TlsMaterial, cluster_id, cluster_ids};

fn frame(text: &str) -> Frame {
    Frame::new(50, text.as_bytes().to_vec())
}

async fn pair(cluster: &Cluster) -> (Node, Node) {
    let mut alpha = Node::start(cluster.settings("alpha"));
    let mut beta = Node::start(cluster.settings("beta"));
    alpha.connected("beta").await;
    beta.connected("alpha").await;
    (alpha, beta)
}

#[tokio::test]
async fn two_nodes_connect_and_exchange_streams_and_datagrams() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let mut beta = Node::start(cluster.settings("beta"));
    assert_eq!(alpha.connected("beta").await, incarnation("beta"));
    assert_eq!(beta.connected("alpha").await, incarnation("alpha"));

    alpha.peers.send("beta", &frame("vote")).expect("short");
    beta.peers.send_datagram("alpha", &frame("heartbeat")).expect("short");
    assert_eq!(beta.received("alpha").await, b"vote");
    assert_eq!(alpha.received("beta").await, b"heartbeat");

    let longest = Frame::new(51, vec![3; MAX_FRAME - 4]);
    alpha.peers.send("beta", &longest).expect("the longest");
    assert_eq!(beta.received("alpha").await, longest.body);
    let full = Frame::new(52, vec![4; MAX_DATAGRAM - 4]);
    alpha.peers.send_datagram("beta", &full).expect("fits");
    assert_eq!(beta.received("alpha").await, full.body);

    let link = &alpha.peers.links()[0];
    assert!(link.connected && link.rtt_us.is_some(), "{link:?}");
    assert_eq!((link.incarnation, link.dropped), (Some(incarnation("beta")), 0));
}

#[tokio::test]
async fn sending_a_frame_over_the_limit_fails() {
    let cluster = Cluster::of(&["alpha"]);
    let alpha = Node::start(cluster.settings("alpha"));
    let long = |size| Frame::new(1, vec![0; size]);
    let too_long = |outcome| matches!(outcome, Err(FrameError::TooLong { .. }));
    assert!(too_long(alpha.peers.send_datagram("beta", &long(MAX_DATAGRAM))));
    assert!(too_long(alpha.peers.send("beta", &long(MAX_FRAME))));
}

#[tokio::test]
async fn the_features_of_a_peer_are_known_from_its_first_hello_on() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    assert_eq!(alpha.peers.features("beta"), None);
    let beta = Node::start(cluster.settings("beta"));
    alpha.connected("beta").await;
    beta.peers.close("beta stops").await;
    alpha.lost("beta").await;
    let features = alpha.peers.features("beta").expect("it was connected");
    assert_ne!(features & REPORTS, 0);
}

#[tokio::test]
async fn a_member_gets_only_the_kinds_that_its_hello_has_announced() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("web", "beta");
    let first_release =
        Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    let welcome = first_release.introduce(&settings, "beta").await;
    assert_eq!(welcome.features, REPORTS | MEMBERS | RENEWAL | MESSAGES | hello::LATE_ACKS);
    alpha.connected("beta").await;
    for kind in [kind::HEALTH, kind::SIGHTS, kind::CERTIFICATE] {
        alpha.peers.send("beta", &Frame::new(kind, vec![1])).expect("short");
    }
    let mut stream = within(first_release.connection.accept_uni()).await.expect("a stream");
    let first = within(frame::read(&mut stream, MAX_FRAME)).await.expect("a frame");
    assert_eq!(first.map(|frame| frame.kind), Some(kind::CERTIFICATE));

    let cluster = Cluster::of(&["alpha", "beta"]);
    let (alpha, mut beta) = pair(&cluster).await;
    alpha.peers.send("beta", &Frame::new(kind::HEALTH, vec![2])).expect("short");
    assert_eq!(beta.received("alpha").await, [2]);
}

#[tokio::test]
async fn a_member_that_knows_neither_renewals_nor_messages_gets_none() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("web", "beta");
    let early = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    let introduction = Hello { features: REPORTS | MEMBERS, ..hello_of(&settings, "beta") };
    let mut answer = early.say(&introduction).await;
    within(hello::read(&mut answer, WELCOME)).await.expect("a Welcome");
    alpha.connected("beta").await;
    for kind in [kind::RENEW, kind::RENEWED, kind::SAY, kind::PRESENCE] {
        alpha.peers.send("beta", &Frame::new(kind, vec![1])).expect("short");
    }
    let mut stream = within(early.connection.accept_uni()).await.expect("a stream");
    let first = within(frame::read(&mut stream, MAX_FRAME)).await.expect("a frame");
    assert_eq!(first.map(|frame| frame.kind), Some(kind::PRESENCE));
}

#[tokio::test]
async fn it_is_known_whether_a_member_would_get_a_message() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (mut alpha, beta) = pair(&cluster).await;
    let reach = |alpha: &Node| alpha.peers.reach("beta", kind::SAY);
    assert_eq!(reach(&alpha), Reach::Ready);
    // Nothing is written before this task waits.
    for _ in 0..=QUEUE_FRAMES / 2 {
        alpha.peers.send("beta", &frame("vote")).expect("short");
    }
    assert_eq!(reach(&alpha), Reach::Busy);
    beta.peers.close("beta stops").await;
    alpha.lost("beta").await;
    assert_eq!(reach(&alpha), Reach::Away);

    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    let mut alpha = Node::start(settings.clone());
    let material = cluster.authority.issue("web", "beta");
    let first_release =
        Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
    first_release.introduce(&settings, "beta").await;
    alpha.connected("beta").await;
    assert_eq!(reach(&alpha), Reach::Old);
}

#[tokio::test]
async fn when_both_dial_one_connection_stays_and_nothing_is_lost() {
    for _ in 0..10 {
        let cluster = Cluster::of(&["alpha", "beta"]);
        let (mut alpha, mut beta) = pair(&cluster).await;
        for n in 0..100 {
            alpha.peers.send("beta", &frame(&n.to_string())).expect("short");
            beta.peers.send("alpha", &frame(&n.to_string())).expect("short");
        }
        for (node, from) in [(&mut alpha, "beta"), (&mut beta, "alpha")] {
            let mut numbers = Vec::new();
            for _ in 0..100 {
                let body = String::from_utf8(node.received(from).await).expect("text");
                numbers.push(body.parse::<u32>().expect("a number"));
            }
            numbers.sort_unstable();
            assert!(numbers.into_iter().eq(0..100), "lost or doubled");
        }
        let one = |node: &Node| node.peers.shared.endpoint.open_connections() == 1;
        until(|| one(&alpha) && one(&beta)).await;
        // Both sides use the same connection, and no event reports the other one.
        alpha.peers.send("beta", &frame("after")).expect("short");
        assert_eq!(beta.received("alpha").await, b"after");
        assert!(alpha.events.try_recv().is_err() && beta.events.try_recv().is_err());
    }
}

#[tokio::test]
async fn three_nodes_connect_each_to_each() {
    let cluster = Cluster::of(&["alpha", "beta", "gamma"]);
    let nodes = ["alpha", "beta", "gamma"].map(|name| Node::start(cluster.settings(name)));
    let all = |node: &Node| node.peers.links().iter().filter(|link| link.connected).count() == 2;
    until(|| nodes.iter().all(all)).await;
}

#[tokio::test]
async fn an_attempt_that_fails_late_does_not_call_a_connected_peer_not_connected() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (mut alpha, beta) = pair(&cluster).await;
    let state = alpha.peers.shared.peer("beta").expect("a member").state;
    let silence = Setback::Failed("no answer".to_owned());
    assert_eq!(state.note(Direction::Dialled, &silence), None, "it is connected");
    beta.peers.close("bossd stops").await;
    alpha.lost("beta").await;
    assert_eq!(state.note(Direction::Dialled, &silence), Some(0), "the same is news after a loss");
}

#[tokio::test]
async fn a_restarted_peer_replaces_its_old_connection_at_once() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut alpha = Node::start(cluster.settings("alpha"));
    let beta = Process::start(cluster.settings("beta"));
    alpha.connected("beta").await;
    drop(beta);
    let restarted = now();
    let _beta = Process::start(cluster.settings("beta"));
    println!("lost: {}", alpha.lost("beta").await);
    alpha.connected("beta").await;
    report("restart, both dial", restarted);
}

#[tokio::test]
async fn a_restarted_peer_that_cannot_dial_is_noticed_by_its_resets() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut unable = cluster.settings("beta");
    unable.members[0].address = free_address().to_string();
    let mut alpha = Node::start(cluster.settings("alpha"));
    let beta = Process::start(unable.clone());
    alpha.connected("beta").await;
    drop(beta);
    let restarted = now();
    let _beta = Process::start(unable);
    let heartbeat = frame("heartbeat");
    let reason = within(async {
        loop {
            alpha.peers.send_datagram("beta", &heartbeat).expect("short");
            match alpha.events.try_recv() {
                Ok(PeerEvent::Lost { reason, .. }) => break reason,
                _ => pause(Span::from_millis(5)).await.expect("a timer"),
            }
        }
    })
    .await;
    println!("lost: {reason}");
    report("restart, noticed", restarted);
    alpha.connected("beta").await;
    report("restart, only the survivor dials", restarted);
}

fn report(what: &str, since: Moment) {
    println!("{what}: {} us", since.elapsed(now()).as_nanos() / 1_000);
}

#[tokio::test]
async fn a_peer_that_went_is_dialled_again() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let mut unable = cluster.settings("beta");
    unable.members[0].address = free_address().to_string();
    let mut alpha = Node::start(cluster.settings("alpha"));
    let mut beta = Node::start(unable.clone());
    alpha.connected("beta").await;
    beta.connected("alpha").await;
    for n in 0..20 {
        beta.peers.send("alpha", &frame(&n.to_string())).expect("short");
    }
    beta.peers.close("beta stops").await;
    for n in 0..20 {
        assert_eq!(alpha.received("beta").await, n.to_string().as_bytes(), "sent before the close");
    }
    let reason = alpha.lost("beta").await;
    assert!(reason.contains("beta stops"), "{reason}");
    assert!(!alpha.peers.links()[0].connected);
    alpha.peers.send("beta", &frame("stale")).expect("short");
    assert_eq!(alpha.peers.links()[0].dropped, 1);
    until(|| UdpSocket::bind(unable.listen).is_ok()).await;
    let mut beta = Node::start(unable);
    alpha.connected("beta").await;
    beta.connected("alpha").await;
    alpha.peers.send("beta", &frame("fresh")).expect("short");
    assert_eq!(beta.received("alpha").await, b"fresh");
}

#[tokio::test]
async fn a_frame_over_the_limit_cuts_the_connection_and_names_the_peer() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let settings = cluster.settings("alpha");
    for bytes in [&[0xff; 8][..], &[0, 0, 0, 1][..], &[0, 0, 0, 9, 0, 40, 2, 0][..]] {
        let mut alpha = Node::start(settings.clone());
        let material = cluster.authority.issue("web", "beta");
        let raw = Raw::dial(free_address(), &material, settings.listen, "alpha.web.boss").await;
        assert_eq!(raw.introduce(&settings, "beta").await.node, "alpha");
        alpha.connected("beta").await;
        let mut stream = raw.connection.open_uni().await.expect("a stream");
        stream.write_all(bytes).await.expect("sent");
        let reason = alpha.lost("beta").await;
        assert!(
            reason.contains("beta sent a frame") || reason.contains("beta sent protocol"),
            "{reason}"
        );
        let end = within(raw.connection.closed()).await.to_string();
        assert!(end.contains("beta sent"), "{end}");
        alpha.peers.close("the test is over").await;
        until(|| UdpSocket::bind(settings.listen).is_ok()).await;
    }
}

#[tokio::test]
async fn a_peer_that_sends_an_invalid_message_is_disconnected_for_a_while_and_shown() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (mut alpha, mut beta) = pair(&cluster).await;
    // If both nodes dialled, the second connection would be refused before the first is lost.
    let one = |node: &Node| node.peers.shared.endpoint.open_connections() == 1;
    until(|| one(&alpha) && one(&beta)).await;
    alpha.peers.cut_off("beta", "an invalid message of kind 5");
    let reason = alpha.lost("beta").await;
    assert_eq!(reason, "beta sent an invalid message of kind 5");
    // Beta learns the reason, and that it may come back.
    let reason = beta.lost("alpha").await;
    assert!(reason.contains("beta sent an invalid message of kind 5"), "{reason}");
    beta.refused("can connect again after a pause").await;
    let cut_off = alpha.peers.links()[0].cut_off.clone();
    assert_eq!(cut_off.as_deref(), Some("an invalid message of kind 5"));
    while !matches!(alpha.event().await, PeerEvent::Connected { .. }) {}
}

#[tokio::test]
async fn a_peer_that_does_not_read_costs_the_oldest_frames_and_no_memory() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (alpha, mut beta) = pair(&cluster).await;
    let body = vec![0; 8 * 1024];
    for _ in 0..1_000 {
        alpha.peers.send("beta", &Frame::new(50, body.clone())).expect("short");
    }
    alpha.peers.send("beta", &frame("newest")).expect("short");
    let dropped = alpha.peers.links()[0].dropped;
    assert!(dropped > 0, "8 MB were queued");
    while beta.received("alpha").await != b"newest" {}
}

#[tokio::test]
async fn a_full_queue_keeps_the_first_and_the_last_report_of_each_kind() {
    let cluster = Cluster::of(&["alpha", "beta"]);
    let (alpha, mut beta) = pair(&cluster).await;
    // The connection that both sides keep carries all frames in order.
    let one = |node: &Node| node.peers.shared.endpoint.open_connections() == 1;
    until(|| one(&alpha) && one(&beta)).await;
    // Nothing is written before this task waits.
    let mut wanted = Vec::new();
    for kind in [kind::HEALTH, kind::PRESENCE, kind::CERTIFICATE, kind::SIGHTS] {
        for number in 0..=QUEUE_FRAMES {
            let body = format!("{kind}: {number}").into_bytes();
            alpha.peers.send("beta", &Frame::new(kind, body.clone())).expect("short");
            if number == 0 || number == QUEUE_FRAMES {
                wanted.push(body);
            }
        }
    }
    for _ in 0..QUEUE_FRAMES {
        alpha.peers.send("beta", &frame("vote")).expect("short");
    }
    wanted.resize(QUEUE_FRAMES, b"vote".to_vec());
    for body in wanted {
        assert_eq!(beta.received("alpha").await, body);
    }
}

#[test]
fn the_cluster_id_depends_on_authority_name_and_shadow_mode() {
    let (ours, other) = (Authority::new().pem(), Authority::new().pem());
    let id_of = |pem: &[u8], name| cluster_id(pem, name, ClusterKind::Real);
    let id = id_of(&ours, "web").expect("an authority");
    assert_eq!(id_of(&ours, "web"), Ok(id));
    assert_ne!(id_of(&ours, "shop"), Ok(id));
    assert_ne!(id_of(&other, "web"), Ok(id));
    assert_ne!(cluster_id(&ours, "web", ClusterKind::Shadow), Ok(id));
    assert_eq!(uuid::Uuid::from_u128(id).get_version_num(), 8);
    assert!(id_of(b"garbage", "web").is_err());
    let both = cluster_ids(&[ours, other.clone()].concat(), "web", ClusterKind::Real);
    assert_eq!(both, Ok(vec![id, id_of(&other, "web").expect("an authority")]));
}
