//! The address of a member as an operator gives it, with or without a port.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs, UdpSocket};

use control::joining::DEFAULT_PORT;

use super::JoinError;

/// Adds a port to an address or a host name without one.
pub(super) fn with_port(given: &str, port: u16) -> String {
    if given.parse::<SocketAddr>().is_ok() {
        return given.to_owned();
    }
    match given.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => SocketAddr::new(ip, port).to_string(),
        Err(_) if given.contains(':') => given.to_owned(),
        Err(_) => format!("{given}:{port}"),
    }
}

/// Returns the addresses of a member, at least one.
pub(super) fn look_up(given: &str) -> Result<Vec<SocketAddr>, JoinError> {
    let host = with_port(given, DEFAULT_PORT);
    let failed = |source| JoinError::LookUp { host: given.to_owned(), source };
    let found: Vec<_> = host.to_socket_addrs().map_err(failed)?.take(MOST).collect();
    if found.is_empty() {
        return Err(failed(std::io::Error::other("it has no address")));
    }
    Ok(found)
}

/// Returns the address from which this server reaches another one. This sends no packet.
pub(super) fn own_towards(to: SocketAddr) -> Option<IpAddr> {
    let any = if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(to).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// The number of addresses that are tried.
const MOST: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_port_is_added_to_every_form_of_an_address() {
        for (given, whole) in [
            ("10.0.0.1", "10.0.0.1:26770"),
            ("10.0.0.1:7", "10.0.0.1:7"),
            ("fd00::1", "[fd00::1]:26770"),
            ("[fd00::1]", "[fd00::1]:26770"),
            ("[fd00::1]:7", "[fd00::1]:7"),
            ("alpha.example.net", "alpha.example.net:26770"),
            ("alpha:7", "alpha:7"),
        ] {
            assert_eq!(with_port(given, DEFAULT_PORT), whole);
        }
        assert!(look_up("10.0.0.1:x").is_err());
    }
}
