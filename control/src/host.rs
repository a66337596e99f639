//! The IP addresses of this host.

use std::net::{IpAddr, SocketAddr};

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::SockaddrStorage;

/// Returns the IP address in `address` if no interface of this host has it. A name is not looked up,
/// because it may resolve differently on other servers. If the kernel does not answer, the host has every
/// address.
///
/// A trial `bind` would not tell: with `ip_nonlocal_bind`, it accepts every address.
pub fn lacking(address: &str) -> Option<IpAddr> {
    let ip = address.parse::<SocketAddr>().ok()?.ip();
    if ip.is_unspecified() || ip.is_loopback() {
        return None;
    }
    let mut own = getifaddrs().ok()?.filter_map(|found| ip_of(&found.address?));
    own.all(|own| own != ip).then_some(ip)
}

/// Returns the IP address in a socket address of the kernel.
pub fn ip_of(address: &SockaddrStorage) -> Option<IpAddr> {
    let v4 = address.as_sockaddr_in().map(|address| address.ip().into());
    v4.or_else(|| address.as_sockaddr_in6().map(|address| address.ip().into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_ip_address_without_an_interface_is_lacking() {
        assert_eq!(lacking("203.0.113.9:26770"), Some([203, 0, 113, 9].into()));
        assert_eq!(lacking("[2001:db8::9]:26770"), "2001:db8::9".parse().ok());
        for address in ["127.0.0.2:26770", "0.0.0.0:26770", "delta.example.net:26770"] {
            assert_eq!(lacking(address), None, "{address}");
        }
        for own in getifaddrs().expect("a list").filter_map(|found| ip_of(&found.address?)) {
            assert_eq!(lacking(&SocketAddr::new(own, 26770).to_string()), None, "{own}");
        }
    }
}
