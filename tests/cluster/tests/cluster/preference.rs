//! Each criterion of preference alone, on five voters. Their properties give every criterion a
//! different order. The tests check the first boss, and the next one after each loss.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};

use bossctl::playground::cluster::{Place, Plan};
use bossctl::playground::ports::reserve;
use harness::{Bed, Seen};

use crate::steps::{drain, renewals, undrain, whole};

/// Name, priority, and last part of the address, in the order in which they join. [`PORTS`] has the
/// order of their ports.
const FIVE: [(&str, u8, u8); 5] = [
    ("epsilon", 140, 10),
    ("gamma", 120, 50),
    ("beta", 130, 9),
    ("alpha", 110, 30),
    ("delta", 150, 40),
];
/// The lowest port first.
const PORTS: [&str; 5] = ["delta", "alpha", "epsilon", "gamma", "beta"];

#[test]
fn by_priority() {
    succeed_each_other("priority", ["delta", "epsilon", "beta", "gamma", "alpha"]);
}

#[test]
fn by_oldest() {
    succeed_each_other("oldest", ["epsilon", "gamma", "beta", "alpha", "delta"]);
}

#[test]
fn by_lowest_address() {
    succeed_each_other("lowest-address", ["beta", "epsilon", "alpha", "delta", "gamma"]);
}

#[test]
fn by_highest_address() {
    succeed_each_other("highest-address", ["gamma", "delta", "alpha", "epsilon", "beta"]);
}

#[test]
fn by_lowest_port() {
    succeed_each_other("lowest-port", PORTS);
}

#[test]
fn by_name() {
    succeed_each_other("name", ["alpha", "beta", "delta", "epsilon", "gamma"]);
}

/// The first two are lost with their hosts, after which the rest is still a quorum. The next two
/// are drained and hand over.
fn succeed_each_other(criterion: &str, order: [&str; 5]) {
    // These tests run beside each other, and in the end each needs every answer of its three voters.
    let timing = "profile = \"lan\"\nlease = \"1200ms\"\nfence-window = \"400ms\"".to_owned();
    let mut plan = Plan { timing, ..harness::plan(&FIVE.map(|(name, _, _)| name)) };
    plan.election = format!("prefer = [\"{criterion}\"]");
    for (member, (_, priority, _)) in plan.members.iter_mut().zip(FIVE) {
        member.priority = priority;
    }
    let mut bed = Bed::prepare_at(&plan, &places());
    let place = |bed: &Bed, name: &str| bed.index_of(name).expect("one of five");
    // The preferred node must be up when the others form a quorum. Otherwise another node becomes
    // boss first, and stays.
    let early = [order[0], order[4]].map(|name| place(&bed, name));
    for index in early {
        bed.start_node(index).expect("started");
    }
    bed.until("two that answer", |seen| {
        early.iter().all(|index| matches!(seen[*index], Seen::Up(_))).then_some(())
    });
    bed.start_all().expect("started");
    let first = whole(&mut bed);
    if first.name != order[0] {
        // It has campaigned without a quorum, so it counts as cut off for a second. On a busy machine
        // another node wins meanwhile. That one has to choose it as its successor.
        renewals(&mut bed, &first, 20);
        drain(&bed, first.index, &first.name).expect("another could");
        let second = bed.boss_after(&first);
        undrain(&bed, second.index, &first.name).expect("it is drained");
    }
    for (place, name) in order.iter().enumerate() {
        let boss = whole(&mut bed);
        assert_eq!(boss.name, *name);
        match place {
            0 | 1 => bed.host_dies(boss.index),
            2 | 3 => {
                drain(&bed, boss.index, name).expect("another could");
            }
            _ => {
                let effects = bed.judge(Some(&boss));
                let mut bosses: Vec<_> = effects.iter().map(|it| it.node.as_str()).collect();
                // A node that loses its lease on a busy machine and gets it back is not another
                // boss.
                bosses.dedup();
                assert_eq!(bosses[usize::from(first.name != order[0])..], order);
                return;
            }
        }
        bed.boss_after(&boss);
    }
}

/// Returns addresses on loopback. Their ports are distributed so that they have the wanted order.
fn places() -> Vec<Place> {
    let address = |last| Ipv4Addr::new(127, 0, 0, last);
    let free = |_| {
        // Free on every address.
        let everywhere = |at: SocketAddr| UdpSocket::bind((Ipv4Addr::UNSPECIFIED, at.port()));
        let socket = reserve(everywhere).expect("a free port");
        let port = socket.local_addr().expect("bound").port();
        (port, socket)
    };
    let mut ports: Vec<_> = PORTS.iter().map(free).collect();
    ports.sort_by_key(|(port, _)| *port);
    let port_of = |name: &str| {
        let at = PORTS.iter().position(|other| *other == name).expect("one of five");
        ports[at].0
    };
    let place = |(name, _, last): &(&str, u8, u8)| Place {
        address: SocketAddr::from((address(*last), port_of(name))),
        launcher: Vec::new(),
    };
    FIVE.iter().map(place).collect()
}
