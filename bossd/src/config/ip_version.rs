//! A member has one socket for all others. It has both IPv4 and IPv6 only if it listens on `[::]`.

use std::net::{Ipv6Addr, SocketAddr};

/// Returns whether a socket on `listen` can send to `to`.
pub(crate) fn can_send(listen: SocketAddr, to: SocketAddr) -> bool {
    listen.ip() == Ipv6Addr::UNSPECIFIED || name(listen) == name(to)
}

/// Says which version this server has, and how it gets both.
pub(crate) fn only_one(listen: SocketAddr) -> String {
    format!(
        "this server listens only on {}; for both versions of IP, set listen = \"[::]:{}\" in [node], \
         and restart bossd",
        name(listen),
        listen.port()
    )
}

fn name(address: SocketAddr) -> &'static str {
    if address.ip().to_canonical().is_ipv4() { "IPv4" } else { "IPv6" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_unspecified_address_of_ipv6_has_both_versions() {
        let address = |ip: &str| format!("{ip}:7").parse().expect("an address");
        for (listen, wanted) in [
            ("10.0.0.1", [true, false]),
            ("0.0.0.0", [true, false]),
            ("[::ffff:10.0.0.1]", [true, false]),
            ("[fd00::1]", [false, true]),
            ("[::]", [true, true]),
        ] {
            let found = ["10.0.0.2", "[fd00::2]"].map(|to| can_send(address(listen), address(to)));
            assert_eq!(found, wanted, "{listen}");
        }
    }
}
