//! Tests which announcements a beacon reports. Only the last test uses the network, with a
//! multicast group on the loopback interface.

use std::net::Ipv4Addr;

use super::super::announcement::tests::{announcement, datagram};
use super::*;
use crate::elector::look_ups::LookUps;
use crate::elector::view::explain::tests::background;
use crate::tls::TlsMaterial;
use crate::tls::authority::Authority;

const CLUSTER: u128 = 7;
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const GROUP: Way = Way::Multicast(IpAddr::V4(Ipv4Addr::new(239, 255, 77, 103)));

/// Returns a beacon of a server that listens on the loopback address, and its reports.
fn beacon(authority: &Authority, me: &str) -> (Beacon, mpsc::Receiver<DiscoveryReport>) {
    let tls = authority.issue("web", me);
    let key = tls.check_key(&tls.parse().expect("readable")).expect("a pair");
    let credentials = Credentials {
        cluster: "web".to_owned(),
        me: me.to_owned(),
        cluster_ids: vec![1, CLUSTER],
        key,
        authorities: vec![authority.certificate()],
        can_join: Arc::new(AtomicBool::new(true)),
    };
    let (listen, look_ups) = (SocketAddr::new(LOOPBACK, 26_770), LookUps::new(|_, _| false));
    let own = OwnAddress::new(background(Ok(())).config(), listen, look_ups);
    let (reporter, reports) = mpsc::channel(16);
    (Beacon::new(GROUP, Arc::new(credentials), own, reporter), reports)
}

/// Returns an announcement of this server that was sent some seconds ago.
fn sent(tls: &TlsMaterial, seconds_ago: u64) -> Vec<u8> {
    let sent_ms = wall_ms() - seconds_ago * 1_000;
    datagram(&Announcement { sent_ms, ..announcement() }, tls)
}

fn server(report: Option<DiscoveryReport>) -> AnnouncedServer {
    match report {
        Some(DiscoveryReport::Server { server, .. }) => server,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_later_announcement_of_a_server_counts_and_a_repeated_or_earlier_one_does_not() {
    let authority = Authority::new();
    let alpha = authority.issue("web", "alpha");
    let (mut beacon, mut reports) = beacon(&authority, "beta");
    let later = sent(&alpha, 10);
    beacon.hear(&later, LOOPBACK);
    let heard = server(reports.try_recv().ok());
    assert_eq!((heard.node.as_str(), heard.address), ("alpha", announcement().address));
    beacon.hear(&later, LOOPBACK);
    beacon.hear(&sent(&alpha, 20), LOOPBACK);
    assert!(reports.try_recv().is_err(), "both were ignored");
    beacon.hear(&sent(&alpha, 0), LOOPBACK);
    server(reports.try_recv().ok());
}

#[test]
fn only_other_servers_of_the_cluster_are_reported_and_only_with_a_recent_announcement() {
    let authority = Authority::new();
    let (mut beacon, mut reports) = beacon(&authority, "beta");
    let alpha = authority.issue("web", "alpha");
    let foreign = Announcement { cluster_ids: vec![5], sent_ms: wall_ms(), ..announcement() };
    let ignored = [
        ("a stranger's", sent(&Authority::new().issue("web", "alpha"), 0)),
        ("one of another cluster", sent(&authority.issue("shop", "alpha"), 0)),
        ("its own", sent(&authority.issue("web", "beta"), 0)),
        ("one with another cluster id", datagram(&foreign, &alpha)),
        ("an old one", sent(&alpha, 301)),
        ("garbage", b"boss\x01garbage".to_vec()),
        ("nothing", Vec::new()),
    ];
    for (what, datagram) in ignored {
        beacon.hear(&datagram, LOOPBACK);
        assert!(reports.try_recv().is_err(), "{what}");
    }
    beacon.hear(&sent(&alpha, 299), LOOPBACK);
    server(reports.try_recv().ok());
}

#[test]
fn the_number_of_log_lines_about_strangers_is_bounded() {
    let (mut beacon, _reports) = beacon(&Authority::new(), "beta");
    let logged = (0..1_000).filter(|n| beacon.may_log(&format!("n{n}")).is_some()).count();
    assert_eq!(logged, usize::try_from(LINES).expect("small"));
    assert!(beacon.may_log("n0").is_none(), "it is known");
}

#[test]
fn an_address_that_cannot_be_dialled_is_ignored() {
    let can = |address: &str, from: IpAddr| can_be_dialled(address.parse().expect("valid"), from);
    let other = IpAddr::from([192, 0, 2, 1]);
    for wrong in ["0.0.0.0:7", "192.0.2.2:0", "239.0.0.1:7", "255.255.255.255:7", "[fe80::1]:7"] {
        assert!(!can(wrong, other), "{wrong}");
    }
    assert!(can("192.0.2.2:7", other) && can("[2001:db8::1]:7", other));
    assert!(can("127.0.0.1:7", LOOPBACK) && !can("127.0.0.1:7", other));
}

#[test]
fn two_servers_find_each_other_through_a_multicast_group() {
    let authority = Authority::new();
    let (alpha, mut of_alpha) = beacon(&authority, "alpha");
    let (beta, mut of_beta) = beacon(&authority, "beta");
    alpha.start().expect("a thread");
    beta.start().expect("a thread");
    // Each announces itself three times in the first seconds.
    let found = server(of_alpha.blocking_recv());
    assert_eq!((found.node.as_str(), found.can_join), ("beta", true));
    assert_eq!(found.address, SocketAddr::new(LOOPBACK, 26_770));
    assert_eq!(server(of_beta.blocking_recv()).node, "alpha");
}
