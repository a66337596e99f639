//! Tests what becomes of the reports of the helpers.

use super::*;
use crate::clock::now;
use crate::elector::look_ups::tests::here;
use crate::elector::view::explain::tests::background;
use crate::tls::authority::Authority;

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// Returns a discovery without beacons, which knows this DNS name.
fn discovery(name: &str) -> Discovery {
    let listen = address("127.0.0.1:26770");
    let tls = Authority::new().issue("web", "beta");
    let mut discovery = Discovery::start(background(Ok(())).config(), &tls, &[7], listen, here());
    assert!(!discovery.is_on());
    let name = DnsName::Host(name.to_owned());
    let found = Vec::new();
    discovery.dns = Some(DnsResults { name, found, trouble: None, asked: None, is_asking: false });
    discovery
}

fn report(discovery: &mut Discovery, report: DiscoveryReport) -> Option<Finding> {
    discovery.reporter.try_send(report).expect("there is room");
    discovery.next(now())
}

fn announced(address: SocketAddr) -> DiscoveryReport {
    let (node, version) = ("alpha".to_owned(), "0.1.0".to_owned());
    let server = AnnouncedServer { node, address, version, can_join: false };
    DiscoveryReport::Server { way: Way::Broadcast, server }
}

#[test]
fn a_member_may_be_where_it_announced_itself_or_at_an_address_in_dns() {
    let mut discovery = discovery("members:7");
    let [old, new, other] = ["192.0.2.1:7", "192.0.2.2:7", "192.0.2.3:7"].map(address);
    for (at, news) in [(old, true), (old, false), (new, true)] {
        let finding = report(&mut discovery, announced(at));
        let is_news = matches!(finding, Some(Finding::Server { is_news: true, .. }));
        assert_eq!(is_news, news, "{finding:?}");
    }
    let names = DiscoveryReport::Names(Ok(vec![other, new, old]));
    assert_eq!(report(&mut discovery, names), Some(Finding::Other));
    assert_eq!(discovery.addresses_of("alpha", "192.0.2.1:7"), [new, other]);
    assert_eq!(discovery.addresses_of("gamma", "192.0.2.1:7"), [other, new]);
    assert_eq!(discovery.next(now()), None);
}

#[test]
fn two_servers_with_one_name_change_its_address_all_the_time_but_do_not_fill_the_log() {
    let mut discovery = discovery("members:7");
    let both = ["192.0.2.1:7", "192.0.2.2:7"].map(address);
    let mut logged = 0;
    for at in both.into_iter().cycle().take(1_000) {
        let finding = report(&mut discovery, announced(at));
        let Some(Finding::Server { is_news: true, is_logged, .. }) = finding else {
            panic!("{finding:?}");
        };
        logged += u32::from(is_logged);
        assert_eq!(discovery.addresses_of("alpha", "alpha:7"), [at]);
    }
    assert_eq!(logged, LINES);
}

#[test]
fn a_name_service_that_is_away_changes_no_address_and_is_shown() {
    let mut discovery = discovery("members:7");
    let found = vec![address("192.0.2.1:7")];
    report(&mut discovery, DiscoveryReport::Names(Ok(found.clone())));
    report(&mut discovery, DiscoveryReport::Names(Err("no answer".to_owned())));
    assert_eq!(discovery.addresses_of("alpha", "alpha:7"), found);
    let status = discovery.status(now(), true).expect("news");
    assert_eq!((status[0].found, status[0].trouble.as_deref()), (1, Some("no answer")));
    assert!(discovery.status(now(), false).is_none(), "nothing is new");
    report(&mut discovery, DiscoveryReport::Names(Ok(found)));
    assert_eq!(discovery.status(now(), true).expect("news")[0].trouble, None);
}

#[tokio::test]
async fn a_name_is_looked_up_at_once_and_then_more_often_while_a_member_is_missing() {
    let mut discovery = discovery("127.0.0.1:7");
    let began = now();
    discovery.look_up(began, true);
    let found = discovery.reports.recv().await.expect("an answer");
    assert!(
        matches!(&found, DiscoveryReport::Names(Ok(found)) if *found == [address("127.0.0.1:7")])
    );
    let is_due = |discovery: &mut Discovery, after: Span, is_missing: bool| {
        let dns = discovery.dns.as_mut().expect("a name");
        (dns.asked, dns.is_asking) = (Some(began), false);
        discovery.look_up(began.plus(after), is_missing);
        discovery.dns.as_ref().expect("a name").is_asking
    };
    assert!(!is_due(&mut discovery, Span::from_secs(9), true));
    assert!(is_due(&mut discovery, Span::from_secs(10), true));
    assert!(!is_due(&mut discovery, Span::from_secs(59), false));
    assert!(is_due(&mut discovery, Span::from_secs(60), false));
}
