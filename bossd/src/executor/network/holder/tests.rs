//! Tests of the decisions, with a kernel that exists only here.

mod host;

use super::*;
use crate::executor::network::NetworkNews;
use crate::executor::network::frame::Mac;
use crate::executor::network::message::Message;
use crate::executor::network::neighbours::Claim;
use host::{ALONE, Host, at, config, placed};

const OTHER: Mac = Mac([2, 0, 0, 0, 0, 9]);

#[test]
fn a_promote_sets_the_addresses_and_a_demote_removes_them() {
    let mut host = Host::with(ALONE);
    let places = host.prepare().expect("eth0 exists");
    assert_eq!(places, [placed("192.0.2.10/32 eth0"), placed("2001:db8::10/128 eth0")]);
    assert_eq!(host.set(3, places), Ok(()));
    assert_eq!(host.take_log(), ["+192.0.2.10", "+2001:db8::10"]);
    assert_eq!(host.remove(3), Ok(()));
    assert_eq!(host.take_log(), ["-192.0.2.10", "-2001:db8::10"]);
    assert_eq!((host.remove(3), host.take_log()), (Ok(()), vec![]), "repeated without harm");
}

#[test]
fn a_late_promote_sets_nothing() {
    let mut host = Host::with(ALONE);
    let places = host.prepare().expect("eth0 exists");
    assert_eq!(host.remove(3), Ok(()));
    assert!(host.set(3, places.clone()).is_err(), "it was demoted");
    // The thread finds both orders at the same time.
    let (set, removed) = (host.order_set(4, places.clone()), host.order_remove(4));
    host.go();
    assert!(host::answer(set).is_err());
    assert_eq!(host::answer(removed), Ok(()));
    host.holder.set_permit(host.now);
    assert_eq!(host.set(5, places), Err("the permit is over".to_owned()));
    assert_eq!(host.take_log(), Vec::<String>::new());
}

#[test]
fn the_end_of_the_permit_removes_the_addresses_without_an_order() {
    let mut host = Host::acting(ALONE);
    let end = host.now.plus(Span::from_millis(400));
    host.holder.set_permit(end);
    assert!(host.holder.wake(host.now).is_some_and(|wake| wake.over_when_either(end)));
    host.now = end;
    host.go();
    assert_eq!(host.take_log(), ["-192.0.2.10", "-2001:db8::10"]);
    // The permit's loop had extended it in time, but this was read too late.
    let wake = host.holder.wake(host.now).expect("no order wakes the thread");
    assert!(host.now.elapsed(wake) < Span::from_millis(100));
    host.holder.set_permit(end.plus(Span::from_millis(400)));
    host.go();
    assert_eq!(host.take_log(), ["+192.0.2.10", "+2001:db8::10"]);
    assert_eq!(host.status("192.0.2.10/32").restored, 0, "no other program has removed it");
}

#[test]
fn what_another_program_removes_is_restored_at_once_and_counted() {
    let mut host = Host::acting(ALONE);
    host.lose("192.0.2.10/32");
    assert_eq!(host.take_log(), ["+192.0.2.10"]);
    let status = host.status("192.0.2.10/32");
    assert_eq!((status.is_set, status.restored, status.trouble), (true, 1, None));
    host.lose("192.0.2.10/32");
    let status = host.status("192.0.2.10/32");
    let trouble = status.trouble.expect("it has happened again");
    assert!(trouble.contains("KeepConfiguration=yes in the .network file of eth0"), "{trouble}");
    for _ in 0..40 {
        host.lose("192.0.2.10/32");
    }
    assert_eq!(host.take_log().len(), 19, "20 times in a second");
    assert!(!host.status("192.0.2.10/32").is_set);
    host.now = host.holder.wake(host.now).expect("it is tried again");
    host.go();
    let status = host.status("192.0.2.10/32");
    assert_eq!((status.is_set, status.restored), (true, 21));
    assert!(status.trouble.is_some_and(|trouble| trouble.contains("again and again")));
    // The operator has changed the configuration of that program.
    let next_day = host.now.plus(Span::from_secs(24 * 3600 + 1));
    host.holder.set_permit(next_day.plus(Span::from_secs(1)));
    host.now = next_day;
    host.go();
    let status = host.status("192.0.2.10/32");
    assert_eq!((status.is_set, status.restored, status.trouble), (true, 21, None));
}

#[test]
fn an_address_whose_change_the_kernel_refuses_is_still_removed() {
    let mut host = Host::acting(ALONE);
    host.refuses = Some(Errno::ENOBUFS);
    let mut changed = config(ALONE, Some("eth0"));
    changed.addresses[0].options.label = Some("eth0:web".to_owned());
    host.order(NetworkOrder::Configure(changed));
    host.go();
    host.refuses = None;
    host.take_log();
    assert_eq!(host.remove(3), Ok(()));
    assert_eq!(host.take_log(), ["-192.0.2.10", "-2001:db8::10"]);
}

#[test]
fn addresses_without_an_interface_follow_the_own_address_after_a_demote() {
    let mut host = Host::with(ALONE);
    let own = vec![IpAddr::from([192, 0, 2, 1])];
    host.order(NetworkOrder::Configure(NetworkConfig { own, ..config(ALONE, None) }));
    let places = host.prepare().expect("eth0 has the own address");
    assert_eq!(host.set(3, places), Ok(()));
    let (old, new) = (host.interfaces.remove(1).number, host.interfaces[1].number);
    host.addresses.retain(|found| !found.is_ours);
    host.addresses.iter_mut().for_each(|found| found.interface = new);
    host.holder.handle_message(host.now, Message::InterfaceGone(old));
    host.holder.handle_loss(host.now);
    host.go();
    assert_eq!(host.status("192.0.2.10/32").interface, "eth0", "not while it is boss");
    assert_eq!(host.remove(3), Ok(()));
    assert_eq!(host.status("192.0.2.10/32").interface, "eth1");
}

#[test]
fn a_refused_address_that_another_program_has_set_does_not_fail_the_demote() {
    let mut host = Host::with(ALONE);
    host.has("192.0.2.10/32", false);
    host.holder.handle_loss(host.now);
    host.refuses = Some(Errno::EPERM);
    let places = host.prepare().expect("eth0 exists");
    assert!(host.set(3, places).is_err());
    assert_eq!(host.remove(3), Ok(()));
}

#[test]
fn an_old_message_about_a_removal_restores_nothing() {
    let mut host = Host::acting(ALONE);
    let found = host.addresses[1];
    host.holder.handle_message(host.now, Message::AddressGone(found));
    host.go();
    host.holder.handle_loss(host.now);
    host.go();
    assert_eq!(host.take_log(), Vec::<String>::new());
}

#[test]
fn an_address_that_went_with_its_interface_comes_back_with_it() {
    let mut host = Host::acting(ALONE);
    host.set_link("eth0", false);
    host.lose("192.0.2.10/32");
    assert_eq!(host.take_log(), ["+192.0.2.10"], "the kernel does not remove these");
    host.lose("2001:db8::10/128");
    assert_eq!(host.take_log(), Vec::<String>::new(), "it would not stay");
    host.set_link("eth0", true);
    assert_eq!(host.take_log(), ["+2001:db8::10"]);
    assert_eq!(host.status("2001:db8::10/128").restored, 0);
}

#[test]
fn a_removal_fails_only_if_the_address_may_still_be_set() {
    for gone in [Errno::EADDRNOTAVAIL, Errno::ENODEV, Errno::ENXIO] {
        let mut host = Host::acting(ALONE);
        host.refuses = Some(gone);
        assert_eq!(host.remove(3), Ok(()), "{gone}");
    }
    let mut host = Host::acting(ALONE);
    host.refuses = Some(Errno::ENOMEM);
    let why = host.remove(3).expect_err("both are still set");
    assert!(why.contains("cannot remove 192.0.2.10/32 from eth0: "), "{why}");
    let again = host.holder.wake(host.now).expect("it is tried again even without an order");
    assert!(again.over_when_either(at(1_000)));
    host.refuses = None;
    assert_eq!(host.remove(3), Ok(()), "each demote tries again");
    assert_eq!(host.addresses.len(), 1, "the own one");
}

#[test]
fn an_ipv6_address_goes_even_if_it_was_set_before_with_another_prefix() {
    let mut host = Host::with(ALONE);
    host.has("2001:db8::10/64", false);
    let places = host.prepare().expect("eth0 exists");
    assert_eq!(host.set(3, places), Ok(()));
    host.holder.handle_loss(host.now);
    host.go();
    assert_eq!(host.status("2001:db8::10/128").restored, 0, "it is there");
    assert_eq!(host.remove(3), Ok(()));
    assert_eq!(host.addresses.len(), 1, "the own one");
}

#[test]
fn without_the_privilege_only_the_promote_fails() {
    let mut host = Host::with(ALONE);
    host.refuses = Some(Errno::EPERM);
    let places = host.prepare().expect("eth0 exists");
    let why = host.set(3, places).expect_err("it is not permitted");
    assert!(why.starts_with("cannot set 192.0.2.10/32 on eth0: ") && why.contains("CAP_NET_ADMIN"));
    assert_eq!(host.remove(3), Ok(()), "there is nothing to remove");
}

#[test]
fn a_clean_up_removes_what_a_crash_has_left_and_nothing_that_was_set_by_hand() {
    let left = |acted: bool| {
        let mut host = Host::with(&["192.0.2.10", "192.0.2.11", "192.0.2.12"]);
        // The first is recorded, though it is not configured any more.
        host.has("192.0.2.9/32", false);
        host.has("192.0.2.10/32", true);
        host.has("192.0.2.11/24", false);
        host.has("192.0.2.77/32", true);
        let recorded = vec![placed("192.0.2.9/32 eth0")];
        host.order(NetworkOrder::CleanUp { recorded, acted });
        assert_eq!(host.remove(2), Ok(()));
        let trouble = host.status("192.0.2.11/32").trouble;
        (host.take_log(), trouble.is_some_and(|it| it.contains("another program has set it")))
    };
    let removed =
        |ends: &[u8]| ends.iter().map(|end| format!("-192.0.2.{end}")).collect::<Vec<_>>();
    assert_eq!(left(false), (removed(&[9, 10]), true));
    // After a reign, an address of the boss must go, also if another program has set it.
    assert_eq!(left(true), (removed(&[9, 10, 11]), false));
}

#[test]
fn a_clean_up_leaves_the_addresses_that_another_cluster_on_this_server_has() {
    for acted in [false, true] {
        let mut host = Host::with(&["192.0.2.10", "192.0.2.11", "192.0.2.12"]);
        host.holder.host.held = || vec![placed("192.0.2.10/32 eth0"), placed("192.0.2.11/32 eth0")];
        for address in ["192.0.2.10/32", "192.0.2.11/32", "192.0.2.12/32"] {
            host.has(address, true);
        }
        // This cluster may have set the second one too, and must not keep it.
        let recorded = vec![placed("192.0.2.11/32 eth0")];
        host.order(NetworkOrder::CleanUp { recorded, acted });
        assert_eq!(host.remove(2), Ok(()));
        assert_eq!(host.take_log(), ["-192.0.2.11", "-192.0.2.12"]);
    }
}

/// Routers have fe80::1 on each of their links.
#[test]
fn a_link_local_address_on_another_interface_is_another_address() {
    let address = "fe80::1/64".parse().expect("an address");
    let on = |interface, is_ours| FoundAddress { interface, address, is_ours };
    let cleaned_up = |found: &[FoundAddress], held: fn() -> Vec<Placed>| {
        let mut host = Host::with(&["fe80::1/64"]);
        host.holder.host.held = held;
        host.addresses = found.to_vec();
        host.order(NetworkOrder::CleanUp {
            recorded: vec![placed("fe80::1/64 eth0")],
            acted: true,
        });
        assert_eq!(host.remove(2), Ok(()));
        let status = host.status("fe80::1/64");
        assert_eq!((status.is_set, status.trouble), (false, None));
        host.addresses
    };
    assert_eq!(cleaned_up(&[on(2, true), on(3, false)], Vec::new), [on(3, false)]);
    let of_another_cluster = || vec![placed("fe80::1/64 eth1")];
    assert_eq!(cleaned_up(&[on(2, false), on(3, true)], of_another_cluster), [on(3, true)]);
    assert_eq!(cleaned_up(&[on(3, true)], Vec::new), [], "eth1 was called eth0");
}

#[test]
fn a_reload_finds_out_whether_a_new_address_is_set_now() {
    let mut host = Host::with(&["192.0.2.10"]);
    // The kernel's messages about them did not concern bossd.
    host.has("192.0.2.11/32", false);
    host.order(NetworkOrder::Configure(config(&["192.0.2.11"], Some("eth0"))));
    host.go();
    assert!(host.status("192.0.2.11/32").trouble.is_some());
}

/// A host with many containers may change its interfaces during each attempt.
#[test]
fn a_list_that_is_interrupted_fails_the_interfaces_only_if_that_goes_on() {
    let mut host = Host::acting(ALONE);
    host.holder.handle_list(host.now, Err(INTERRUPTED));
    assert_eq!(host.holder.state_of("eth0"), Ok(()));
    host.now = host.now.plus(Span::from_secs(1));
    assert_eq!(host.holder.next_step(host.now), Some(KernelStep::List));
    for _ in 0..10 {
        host.holder.handle_list(host.now, Err(INTERRUPTED));
    }
    assert!(host.holder.state_of("eth0").is_err());
    host.now = host.now.plus(Span::from_secs(1));
    host.go();
    host.holder.handle_list(host.now, Err(INTERRUPTED));
    assert_eq!(host.holder.state_of("eth0"), Ok(()));
    host.holder.handle_list(host.now, Err(NO_ANSWER));
    assert!(host.holder.state_of("eth0").is_err());
}

#[test]
fn neighbours_are_asked_before_and_told_after_the_address_is_set() {
    let mut host = Host::with(&["192.0.2.10"]);
    assert_eq!(host.frames(), Vec::<String>::new());
    let places = host.prepare().expect("eth0 exists");
    assert_eq!(host.frames(), ["192.0.2.10?"]);
    assert_eq!(host.set(3, places), Ok(()));
    assert_eq!((host.frames(), host.frames()), (vec!["192.0.2.10!".to_owned()], vec![]));
    host.now = at(61_000);
    assert_eq!(host.frames(), ["192.0.2.10!", "192.0.2.10?"], "asked every minute as well");
    host.order(NetworkOrder::Announce);
    assert_eq!(host.frames(), ["192.0.2.10!"]);
    host.set_link("eth0", false);
    host.set_link("eth0", true);
    assert_eq!(host.frames(), ["192.0.2.10!"]);
    // A bridge takes the hardware address of another port.
    host.interfaces[1].mac = Some(OTHER);
    host.set_link("eth0", true);
    assert_eq!(host.frames(), ["192.0.2.10!"]);
    assert_eq!(host.remove(3), Ok(()));
    host.now = at(200_000);
    assert_eq!(host.frames(), Vec::<String>::new());
}

#[test]
fn another_host_that_answers_for_the_address_is_named_until_it_stops() {
    let mut host = Host::with(&["192.0.2.10"]);
    let ip = "192.0.2.10".parse().expect("an address");
    let conflict = |host: &mut Host| host.status("192.0.2.10/32").conflict;
    let claim = |interface, mac| Claim { interface: Some(interface), ip, mac };
    host.holder.handle_claim(host.now, &claim(2, OTHER));
    assert_eq!(conflict(&mut host), None, "it is boss");
    let places = host.prepare().expect("eth0 exists");
    let own = host.interfaces[1].mac.expect("it is Ethernet");
    host.holder.handle_claim(host.now, &claim(2, own));
    host.holder.handle_claim(host.now, &claim(3, OTHER));
    assert_eq!(conflict(&mut host), None, "this host itself, and a host in another network");
    host.holder.handle_claim(host.now, &claim(2, OTHER));
    assert_eq!(conflict(&mut host).as_deref(), Some("02:00:00:00:00:09"));
    assert_eq!(host.set(3, places), Ok(()), "it is set anyway");
    assert!(conflict(&mut host).is_some());
    host.now = at(91_000);
    assert_eq!(conflict(&mut host), None);
}

#[test]
fn an_address_without_an_interface_goes_where_the_own_address_is() {
    let place = |own: &str| {
        let mut host = Host::with(&[]);
        let own = own.split(' ').filter_map(|own| own.parse().ok()).collect();
        host.order(NetworkOrder::Configure(NetworkConfig { own, ..config(ALONE, None) }));
        host.prepare().map(|places| places[0].interface.clone())
    };
    assert_eq!(place("192.0.2.1").as_deref(), Ok("eth0"));
    assert_eq!(place("203.0.113.9 192.0.2.1").as_deref(), Ok("eth0"), "one of them is outdated");
    assert_eq!(place("a host name").as_deref(), Ok("eth1"), "that of the default route");
    let mut host = Host::with(&[]);
    host.order(NetworkOrder::Configure(config(ALONE, Some("eth7"))));
    let why = host.prepare().expect_err("there is no such interface");
    assert!(why.contains("cannot set 192.0.2.10/32: there is no interface eth7"), "{why}");
}

#[test]
fn the_state_of_each_needed_interface_is_told_once() {
    let mut host = Host::with(&["192.0.2.10"]);
    let interfaces = vec!["eth1".to_owned(), "eth7".to_owned()];
    let config = NetworkConfig { interfaces, ..config(&["192.0.2.10"], Some("eth0")) };
    host.order(NetworkOrder::Configure(config));
    let told = |host: &mut Host| {
        let news = host.holder.news(host.now).into_iter().filter_map(|news| match news {
            NetworkNews::Interface { name, state } => Some((name, state.is_ok())),
            NetworkNews::Addresses(_) => None,
        });
        news.collect::<Vec<_>>()
    };
    let state = |name: &str, is_ok| (name.to_owned(), is_ok);
    assert_eq!(told(&mut host), [state("eth0", true), state("eth1", true), state("eth7", false)]);
    assert!(told(&mut host).is_empty());
    host.set_link("eth0", false);
    assert_eq!(told(&mut host), [state("eth0", false)]);
}

#[test]
fn after_a_reload_old_addresses_go_at_once_and_new_ones_come_when_they_are_recorded() {
    let mut host = Host::acting(ALONE);
    let new = ["192.0.2.10", "192.0.2.11"];
    host.order(NetworkOrder::Configure(config(&new, Some("eth0"))));
    host.go();
    assert_eq!(host.take_log(), ["-2001:db8::10"]);
    let places = host.prepare().expect("eth0 exists");
    assert_eq!(host.set(3, places), Ok(()));
    assert_eq!(host.take_log(), ["+192.0.2.11"]);
    assert_eq!(host.remove(3), Ok(()));
    assert_eq!(host.take_log(), ["-192.0.2.10", "-192.0.2.11"]);
}

#[test]
fn a_check_names_missing_interfaces_and_addresses_that_are_set_already() {
    let mut host = Host::with(&["192.0.2.10", "192.0.2.11"]);
    host.has("192.0.2.10/32", false);
    host.has("192.0.2.11/32", false);
    host.holder.handle_loss(host.now);
    host.go();
    // On older kernels, only the record tells that bossd has set it.
    let problems = host.holder.problems(host.now, &[placed("192.0.2.11/32 eth0")]);
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].starts_with("[[address]] 192.0.2.10: another program has set it on eth0"));
    // Without its own address, this server would be cut off.
    let (own, remove) = (problems[0].find("own address"), problems[0].find("ip address del"));
    assert!(own.is_some() && own < remove, "{problems:?}");
    host.order(NetworkOrder::Configure(config(&["192.0.2.20", "192.0.2.21"], Some("eth7"))));
    let problems = host.holder.problems(host.now, &[]);
    assert_eq!(problems, ["[[address]]: there is no interface eth7; see `ip link`"]);
}
