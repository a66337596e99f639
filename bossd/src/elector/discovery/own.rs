//! The address at which the other servers reach this one.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use election::Address;

use crate::config::Config;
use crate::elector::look_ups::LookUps;
use crate::elector::peers::{by_route, not_virtual, own_addresses};

#[derive(Debug, Clone)]
pub(super) struct OwnAddress {
    /// The address that the elector listens on, which may mean all addresses.
    listen: SocketAddr,
    /// The address in the list of members, unless it is a host name.
    listed: Option<IpAddr>,
    /// The addresses or names that the other servers have, or had.
    others: Vec<String>,
    /// The peer layer looks these names up.
    look_ups: LookUps,
    /// Addresses that move with the boss.
    virtual_ips: Vec<IpAddr>,
    /// The address that was found last.
    found: Option<IpAddr>,
    /// No other server had a known address then.
    is_guess: bool,
}

impl OwnAddress {
    pub(super) fn new(config: &Config, listen: SocketAddr, look_ups: LookUps) -> Self {
        let (me, members) = (&config.node.name, &config.cluster.state.members);
        let others = members.iter().filter(|(name, it)| *name != me && !it.address.is_store());
        Self {
            listen,
            listed: members.find(me).and_then(|me| match me.address {
                Address::Ip(address) => Some(address.ip()),
                Address::Host(..) | Address::Store(_) => None,
            }),
            others: others.map(|(_, member)| member.address.to_string()).collect(),
            look_ups,
            virtual_ips: config.virtual_ips().collect(),
            found: None,
            is_guess: false,
        }
    }

    /// Returns the address, or `None` if this host has none for the others. The one that was found
    /// first stays while the host has it, because hooks can add virtual addresses.
    pub(super) fn find(&mut self) -> Option<SocketAddr> {
        if !self.listen.ip().is_unspecified() {
            return Some(SocketAddr::new(self.listen.ip().to_canonical(), self.listen.port()));
        }
        let is_usable = |to: &SocketAddr| to.is_ipv4() || self.listen.is_ipv6();
        let other = self.others.iter().flat_map(|name| self.look_ups.known(name)).find(is_usable);
        if std::mem::replace(&mut self.is_guess, other.is_none()) && other.is_some() {
            self.found = None;
        }
        let here = own_addresses();
        let is_here = |ip: &IpAddr| here.iter().any(|own| own.ip == *ip);
        let known = self.listed.filter(is_here).or(self.found.filter(is_here));
        self.found = known.or_else(|| {
            let by_default = || ANYWHERE.into_iter().filter(is_usable).find_map(by_route);
            not_virtual(other.map_or_else(by_default, by_route)?, &here, &self.virtual_ips)
        });
        self.found.map(|ip| SocketAddr::new(ip.to_canonical(), self.listen.port()))
    }
}

/// Addresses for documentation. Nothing is sent there: they only select the default route.
const ANYWHERE: [SocketAddr; 2] = [
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 9),
    SocketAddr::new(IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1)), 9),
];

#[cfg(test)]
mod tests {
    use super::*;

    const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn own(bound: &str, listed: Option<IpAddr>) -> OwnAddress {
        OwnAddress {
            listen: bound.parse().expect("an address"),
            listed,
            others: vec!["unknown:7".to_owned(), "127.0.0.1:7".to_owned()],
            look_ups: LookUps::new(|_, _| false),
            virtual_ips: Vec::new(),
            found: None,
            is_guess: false,
        }
    }

    #[test]
    fn the_address_is_the_configured_one_or_else_one_that_this_host_has() {
        let found = |mut own: OwnAddress| own.find().map(|address| address.to_string());
        assert_eq!(found(own("192.0.2.7:1", None)).as_deref(), Some("192.0.2.7:1"));
        assert_eq!(found(own("0.0.0.0:1", Some(LOOPBACK))).as_deref(), Some("127.0.0.1:1"));
        let moved = own("0.0.0.0:1", Some("192.0.2.7".parse().expect("an address")));
        assert_eq!(found(moved).as_deref(), Some("127.0.0.1:1"), "the way to the other member");
    }
}
