//! Tests of which addresses count as gained or gone, and of the messages about them.

use super::*;
use crate::executor::bench::Bench;

const BEFORE: &[&str] = &["127.0.0.1 lo", "10.0.0.1 eth0", "fe80::1 eth0"];

fn at(ms: u64) -> Moment {
    Moment::default().plus(Span::from_millis(ms))
}

/// Creates a host with these addresses, each with its interface.
fn host(addresses: &[&str]) -> HostAddresses {
    let mut host = HostAddresses::default();
    for address in addresses {
        let (ip, interface) = address.split_once(' ').expect("two words");
        let (ip, interface) = (ip.parse().expect("an address"), interface.to_owned());
        host.interfaces.insert(interface.clone());
        host.addresses.insert(InterfaceAddress { ip, interface });
    }
    host
}

fn with(more: &[&str]) -> HostAddresses {
    host(&[BEFORE, more].concat())
}

/// Handles the result of a check at this stage.
fn saw(
    addresses: &mut Addresses,
    ms: u64,
    stage: NodeStage,
    host: HostAddresses,
) -> Option<AddressChange> {
    addresses.stage = stage;
    addresses.judge(at(ms), host)
}

fn watch() -> Addresses {
    Addresses::new(&Bench::new().environment().config)
}

/// Starts after a promote that has set these addresses.
fn promoted(set: &[&str]) -> Addresses {
    let mut addresses = watch();
    assert_eq!(saw(&mut addresses, 0, NodeStage::Idle(6), with(&[])), None);
    assert_eq!(saw(&mut addresses, 1, NodeStage::Changes, with(set)), None);
    assert_eq!(saw(&mut addresses, 2, NodeStage::Acts(7), with(set)), None);
    addresses
}

#[test]
fn an_address_of_the_promote_that_is_gone_is_named_until_it_is_back() {
    let mut addresses = promoted(&["10.0.0.100 eth0", "fd00::100 eth0"]);
    let acts = NodeStage::Acts(7);
    let rest = || with(&["fd00::100 eth0"]);
    let gone = "10.0.0.100 is gone from eth0".to_owned();
    assert_eq!(saw(&mut addresses, 1_000, acts, rest()), Some(AddressChange::Gone(gone.clone())));
    assert_eq!(saw(&mut addresses, 2_999, acts, rest()), None, "the hooks have their time");
    for ms in [3_000, 5_000] {
        let Some(AddressChange::StillGone(what, told)) = saw(&mut addresses, ms, acts, rest())
        else {
            panic!("it is missing")
        };
        assert_eq!(what, gone);
        assert!(told.starts_with(&gone) && told.contains("by hand"), "{told}");
    }
    let all = with(&["10.0.0.100 eth0", "fd00::100 eth0"]);
    assert_eq!(saw(&mut addresses, 6_000, acts, all.clone()), Some(AddressChange::Restored));
    assert_eq!(saw(&mut addresses, 7_000, acts, all), None, "told once");
    let both = "10.0.0.100 is gone from eth0, fd00::100 is gone from eth0".to_owned();
    assert_eq!(saw(&mut addresses, 8_000, acts, with(&[])), Some(AddressChange::Gone(both)));
}

#[test]
fn an_address_that_the_hooks_restore_in_time_is_no_problem() {
    let set = ["10.0.0.100 eth0"];
    let mut addresses = promoted(&set);
    assert!(saw(&mut addresses, 1_000, NodeStage::Acts(7), with(&[])).is_some());
    assert_eq!(saw(&mut addresses, 1_100, NodeStage::Acts(7), with(&set)), None);
}

#[test]
fn addresses_of_the_configuration_are_not_left_to_the_hooks() {
    let mut bench = Bench::new();
    bench.configure("[[address]]\naddress = \"10.0.0.100\"\n");
    let config = bench.environment().config;
    let mut addresses = Addresses::new(&config);
    saw(&mut addresses, 0, NodeStage::Idle(6), with(&[]));
    saw(&mut addresses, 2, NodeStage::Acts(7), with(&["10.0.0.100 eth0"]));
    assert_eq!(saw(&mut addresses, 1_000, NodeStage::Acts(7), with(&[])), None);
    // A hook has set it, until a reload.
    let mut addresses = promoted(&["10.0.0.100 eth0"]);
    addresses.set_config(&config);
    assert_eq!(saw(&mut addresses, 1_000, NodeStage::Acts(7), with(&[])), None);
}

#[test]
fn addresses_that_the_hooks_did_not_set_are_not_watched() {
    // The bridge of a container, addresses that the kernel assigns by itself, and one that a router
    // advertises.
    let set = ["172.18.0.1 br-web", "fe80::2 eth0", "169.254.7.7 eth0", "fd00::abcd eth0"];
    let mut seen = with(&set);
    seen.passing.insert("fd00::abcd".parse().expect("an address"));
    assert_eq!(seen.gained_since(&with(&[])), BTreeSet::new());
    // The host's own address existed before, and may come and go when its lease is renewed.
    let mut addresses = promoted(&["10.0.0.100 eth0"]);
    let without = host(&["127.0.0.1 lo", "10.0.0.100 eth0"]);
    assert_eq!(saw(&mut addresses, 1_000, NodeStage::Acts(7), without), None);
}

#[test]
fn addresses_are_not_missing_after_a_demote() {
    let mut addresses = promoted(&["10.0.0.100 eth0"]);
    saw(&mut addresses, 1_000, NodeStage::Acts(7), with(&[]));
    assert!(saw(&mut addresses, 4_000, NodeStage::Acts(7), with(&[])).is_some());
    assert_eq!(
        addresses.look(at(4_100), NodeStage::Changes),
        Some(AddressChange::Restored),
        "told, and over"
    );
    assert_eq!(saw(&mut addresses, 4_200, NodeStage::Changes, with(&[])), None);
    assert_eq!(saw(&mut addresses, 4_300, NodeStage::Idle(7), with(&[])), None);
    // The next reign starts without missing addresses.
    assert_eq!(saw(&mut addresses, 5_000, NodeStage::Acts(9), with(&[])), None);
    assert_eq!(saw(&mut addresses, 6_000, NodeStage::Acts(9), with(&[])), None);
}

#[test]
fn a_check_that_began_in_another_stage_does_not_count() {
    let mut addresses = watch();
    let begun = crate::clock::now();
    let late = begun.plus(Span::from_secs(20));
    while addresses.before.is_none() {
        assert_eq!(addresses.look(crate::clock::now(), NodeStage::Idle(3)), None);
        assert!(!late.over_when_either(crate::clock::now()), "no look has ended");
        std::thread::yield_now();
    }
    let seen = addresses.before.clone().expect("it has looked");
    assert!(seen.interfaces.contains("lo"), "{seen:?}");
    // This check began while the node was idle, and ends when it is boss.
    addresses.check.forget();
    addresses.before = None;
    addresses.begun = NodeStage::Idle(3);
    addresses.check.start(crate::clock::now(), || Some(HostAddresses::default()));
    while addresses.reign.is_none() {
        assert_eq!(addresses.look(crate::clock::now(), NodeStage::Acts(5)), None);
        assert!(!late.over_when_either(crate::clock::now()), "no look has ended");
        std::thread::yield_now();
    }
    assert_eq!(addresses.before, None, "what was seen meanwhile is not what was before");
}

#[test]
fn a_check_of_an_earlier_stage_does_not_delay_the_next_one() {
    let mut addresses = watch();
    let now = crate::clock::now();
    // This check begins during the promote.
    assert_eq!(addresses.look(now, NodeStage::Changes), None);
    while addresses.reign.is_none() {
        assert_eq!(addresses.look(now, NodeStage::Acts(7)), None);
        assert!(!addresses.check.is_due(now), "the next check waits for another turn of the loop");
        std::thread::yield_now();
    }
}

#[test]
fn an_idle_node_relies_on_the_kernel_and_a_boss_does_not() {
    for (stage, pause) in [(NodeStage::Idle(3), WHILE_IDLE), (NodeStage::Acts(4), EVERY)] {
        let mut addresses = watch();
        // Other tests may change the interfaces of this host.
        let silent = std::os::unix::net::UnixDatagram::unbound().expect("a socket");
        addresses.events = AddressEvents(Some(silent.into()));
        while addresses.before.is_none() && addresses.reign.is_none() {
            assert_eq!(addresses.look(at(1), stage), None);
            std::thread::yield_now();
        }
        assert!(!addresses.check.is_due(at(0).plus(pause)), "{stage:?}");
        assert!(addresses.check.is_due(at(1).plus(pause)), "{stage:?}");
    }
}

#[test]
fn addresses_for_a_time_are_told_from_those_that_stay() {
    let text = "fd050000000000000000000000000100 02 40 00 82     eth0\n\
                fd050000000000000000000000000101 02 40 00 00     eth0\n\
                fd050000000000000000000000000102 02 40 00 81     eth0\n\
                fd050000000000000000000000000103 02 40 00 c0     eth0\nnonsense\n";
    let passing = passing(text);
    let ends: Vec<_> = passing.iter().map(|ip| ip.segments()[7]).collect();
    assert_eq!(ends, [0x101, 0x102]);
}
