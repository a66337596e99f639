//! Clusters that servers can follow without being members (`attach` in `[node]`). The observers connect
//! by TCP, which the relay of a playground does not pass on.

use std::fs;
use std::net::{TcpListener, UdpSocket};

use bossctl::playground::cluster::Place;
use bossctl::playground::ports;

use crate::Bed;

/// Returns places on loopback, whose ports are free for both UDP and TCP.
pub fn places(count: usize) -> Vec<Place> {
    let mut reserved = Vec::new();
    while reserved.len() < count {
        let tcp = ports::reserve(TcpListener::bind).expect("a port");
        let address = tcp.local_addr().expect("bound");
        // Another test may have the same port for UDP.
        if let Ok(udp) = UdpSocket::bind(address) {
            reserved.push((address, tcp, udp));
        }
    }
    reserved.iter().map(|(address, ..)| Place { address: *address, launcher: Vec::new() }).collect()
}

/// Lets observers attach to the members, and makes every other node an observer. Call this before the
/// nodes start.
pub fn attach(bed: &Bed) {
    for index in 0..bed.size() {
        let file = bed.node(index).dir.join("node.toml");
        let text = fs::read_to_string(&file).expect("a file");
        fs::write(&file, text.replace("[node]\n", "[node]\nattach = true\n")).expect("written");
    }
}

/// Returns a cluster.toml without the members whose names begin with one of these.
pub fn without(text: &str, names: &[&str]) -> String {
    let is_one = |part: &&str| {
        names.iter().any(|name| part.starts_with(&format!("[[member]]\nname = \"{name}")))
    };
    let rest = text.split("\n\n").filter(|part| !is_one(part)).collect::<Vec<_>>().join("\n\n");
    assert_ne!(rest, text);
    rest
}
