//! Finds out how this host reaches a member: from which of its own addresses it dials, and why a
//! member does not answer.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::PoisonError;

use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;

use super::shared::PeerLayer;
use super::state::PeerState;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::elector) struct OwnEnd {
    pub(in crate::elector) ip: IpAddr,
    /// The interface that has the address.
    pub(in crate::elector) interface: String,
    /// Whether the interface is up and has a carrier.
    is_up: bool,
}

/// Returns the current addresses of this host, or none if they cannot be read. This can take long, so
/// the election's thread uses [`super::own_addresses`].
pub(in crate::elector) fn own_addresses() -> Vec<OwnEnd> {
    let Ok(all) = getifaddrs() else { return Vec::new() };
    let own = all.filter_map(|found| {
        let ip = control::host::ip_of(&found.address?)?;
        let is_up = found.flags.contains(InterfaceFlags::IFF_UP | InterfaceFlags::IFF_RUNNING);
        Some(OwnEnd { ip, interface: found.interface_name, is_up })
    });
    own.collect()
}

/// Returns the address of this host from which to dial `to`, or `None` to let the system choose.
///
/// A boss can have virtual addresses, which move with it. The system might choose one of them. So
/// if this node listens on all addresses, it dials from its address in the member list, by which
/// the other members know it.
///
/// This host may not have that address, because it is behind NAT, or because the name maps to the
/// loopback address here. It then dials from the address that the system chose before any hook had
/// run. If the member does not answer, that address is also tried from time to time, because the
/// member may be reached through another network.
///
/// The system may have chosen before the right network was there, such as a tunnel. If the route leads
/// through another interface by now, the address of that one is tried from time to time, and kept if it
/// works. A hook may have added it, so a host that has its listed address does this only after a while.
pub(super) async fn source(shared: &PeerLayer, peer: &PeerState, to: SocketAddr) -> Option<IpAddr> {
    let settings = &shared.settings;
    if !settings.listen.ip().is_unspecified() {
        return None;
    }
    let here = shared.own_addresses.get().await;
    let is_here = |ip: &IpAddr| here.iter().any(|own| own.ip == *ip);
    let to = SocketAddr::new(to.ip().to_canonical(), to.port());
    let virtual_ips = shared.virtual_ips.read().unwrap_or_else(PoisonError::into_inner).clone();
    let usual = || by_route(to).and_then(|ip| not_virtual(ip, &here, &virtual_ips));
    let stays = |ip: &IpAddr| is_here(ip) && !virtual_ips.contains(ip);
    let first = peer.first_source(stays, usual);
    let listed = match &shared.roster().me {
        Some(me) => settings.look_ups.addresses(&me.address).await.unwrap_or_default(),
        None => Vec::new(),
    };
    let can_reach = |from: &IpAddr| {
        from.is_ipv4() == to.is_ipv4() && from.is_loopback() == to.ip().is_loopback()
    };
    let own =
        listed.into_iter().map(|address| address.ip()).find(|ip| can_reach(ip) && is_here(ip));
    let unanswered = peer.unanswered();
    let interface = |ip: Option<IpAddr>| here.iter().find(|own| Some(own.ip) == ip).map(device);
    // With an own address, these are the only attempts for the first one too, so the two take turns.
    let has_turn = own.is_none() || unanswered >= LONG_SILENCE && unanswered.is_multiple_of(2);
    let is_due = has_turn && is_for_other_way(unanswered);
    let moved = is_due.then(usual).flatten();
    let moved = moved.filter(|moved| interface(Some(*moved)) != interface(first));
    peer.try_source(moved);
    choose(to.ip(), own, moved.or(first), unanswered)
}

fn is_for_other_way(unanswered: u32) -> bool {
    unanswered % EVERY_OTHER_WAY == EVERY_OTHER_WAY - 1
}

/// Returns the name of the interface without its label, as in eth0:web.
fn device(own: &OwnEnd) -> &str {
    own.interface.split(':').next().unwrap_or_default()
}

/// Chooses between the member's own address and the one that the system chose first.
fn choose(
    to: IpAddr,
    own: Option<IpAddr>,
    first: Option<IpAddr>,
    unanswered: u32,
) -> Option<IpAddr> {
    // The first one may be of the other kind (IPv4 or IPv6), if the member has another address now.
    let first = first.filter(|from| from.is_ipv4() == to.is_ipv4());
    if is_for_other_way(unanswered) { first.or(own) } else { own.or(first) }
}

/// Returns the address that the system chooses for `to`. This sends no packet.
pub(in crate::elector) fn by_route(to: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(to).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Returns the address itself, unless it is a virtual one, which moves with the boss. Then returns
/// another address of this host, if possible of the same interface.
pub(in crate::elector) fn not_virtual(
    ip: IpAddr,
    here: &[OwnEnd],
    virtual_ips: &[IpAddr],
) -> Option<IpAddr> {
    if !virtual_ips.contains(&ip) {
        return Some(ip);
    }
    let wanted = here.iter().find(|own| own.ip == ip).map(device);
    let is_usable = |own: &&OwnEnd| {
        let is_local = match own.ip {
            IpAddr::V4(ip) => ip.is_link_local(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        };
        let is_of_kind = own.ip.is_ipv4() == ip.is_ipv4();
        is_of_kind && !is_local && !own.ip.is_loopback() && !virtual_ips.contains(&own.ip)
    };
    let usable = here.iter().filter(is_usable);
    usable.min_by_key(|own| Some(device(own)) != wanted).map(|own| own.ip)
}

/// A member that does not answer, and what is known about the path to it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Unreachable<'s> {
    pub(super) peer: &'s str,
    /// The address in the member list.
    pub(super) address: &'s str,
    /// The address that was dialled.
    pub(super) to: IpAddr,
    /// The address of this host that was used, or `None` if the system chose it.
    pub(super) from: Option<IpAddr>,
    /// The error for the last packet, if the system did not send it.
    pub(super) refused: Option<Errno>,
}

impl Unreachable<'_> {
    /// Returns why the member does not answer, as far as this host can tell. `here` are the
    /// addresses of this host.
    pub(super) fn why(&self, here: &[OwnEnd]) -> String {
        let Self { peer, address, to, from, refused } = *self;
        if to.is_loopback() && !from.is_some_and(|from| from.is_loopback()) {
            return format!(
                "{address}, the address of {peer}, resolves to {to} on this server, which is the \
                 server itself: correct /etc/hosts"
            );
        }
        if from.is_some_and(|from| from.is_loopback()) && !to.is_loopback() {
            return format!(
                "{peer} cannot be reached: this server listens only on the loopback address; \
                 [node] listen must be an address that the other members can reach"
            );
        }
        if let Some(why) = from.and_then(|from| link_trouble(from, here)) {
            return format!("{peer} cannot be reached: {why}");
        }
        match refused {
            Some(Errno::ENETUNREACH | Errno::EHOSTUNREACH | Errno::ENETDOWN) => format!(
                "{peer} cannot be reached: this server has no route to {to}; see `ip route get {to}`"
            ),
            Some(Errno::EMSGSIZE) => format!(
                "{peer} cannot be reached: packets of 1,200 bytes do not fit through the link of this server \
                 to {to}; give it an MTU of 1,280 or more (`ip link`)"
            ),
            Some(Errno::EPERM | Errno::EACCES) => {
                format!("{peer} cannot be reached: a firewall on this server blocks UDP to {to}")
            }
            Some(errno) => format!(
                "{peer} cannot be reached: this server cannot send to {to}: {}",
                errno.desc()
            ),
            None => format!(
                "{} If {peer} no longer has the address {address}, see MEMBERS AND ADDRESSES in \
                 bossd(8)",
                unexplained(peer)
            ),
        }
    }
}

/// The text if nothing is wrong on this host.
pub(super) fn unexplained(peer: &str) -> String {
    format!("no answer from {peer}; is bossd running there, and is UDP allowed in both directions?")
}

fn link_trouble(from: IpAddr, here: &[OwnEnd]) -> Option<String> {
    // The loopback interface has all of 127.0.0.0/8, but lists only one address.
    if here.is_empty() || from.is_loopback() {
        return None;
    }
    match here.iter().find(|own| own.ip == from) {
        None => Some(format!("this server has lost its own address {from}; see `ip address`")),
        Some(own) if !own.is_up => Some(format!(
            "the network link of this server is down ({}); see its cable, and `ip link`",
            own.interface
        )),
        Some(_) => None,
    }
}

/// If the member does not answer, every third attempt uses the other address.
const EVERY_OTHER_WAY: u32 = 3;
/// This many attempts take about half a minute.
const LONG_SILENCE: u32 = 15;

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));

    fn told(to: IpAddr, from: IpAddr, refused: Option<Errno>, is_up: bool) -> String {
        let here = [OwnEnd { ip: OWN, interface: "eth0".to_owned(), is_up }];
        let from = Some(from);
        Unreachable { peer: "beta", address: "beta.example:26770", to, from, refused }.why(&here)
    }

    #[test]
    fn the_other_server_is_blamed_only_when_nothing_is_wrong_on_this_one() {
        let loopback = IpAddr::V4(Ipv4Addr::new(127, 0, 1, 1));
        let unknown = told(PEER, OWN, None, true);
        assert!(unknown.starts_with(&unexplained("beta")), "{unknown}");
        assert!(unknown.contains("no longer has the address beta.example:26770"), "{unknown}");
        assert!(told(loopback, loopback, None, true).starts_with(&unexplained("beta")));
        let words = [
            (told(PEER, OWN, None, false), "the network link of this server is down (eth0)"),
            (told(PEER, PEER, None, true), "has lost its own address 192.0.2.2"),
            (told(PEER, OWN, Some(Errno::ENETUNREACH), true), "`ip route get 192.0.2.2`"),
            (told(PEER, OWN, Some(Errno::EMSGSIZE), true), "MTU of 1,280"),
            (told(PEER, OWN, Some(Errno::EPERM), true), "a firewall on this server"),
            (told(PEER, OWN, Some(Errno::ENOBUFS), true), "cannot send to 192.0.2.2"),
            (
                told(loopback, OWN, None, true),
                "beta.example:26770, the address of beta, resolves to",
            ),
            (told(PEER, loopback, None, true), "listens only on the loopback address"),
        ];
        for (told, part) in words {
            assert!(told.contains(part) && !told.contains("is bossd running"), "{part}: {told}");
        }
    }

    #[test]
    fn the_own_source_address_is_preferred_and_every_third_attempt_uses_another() {
        let (own, first) = (Some(OWN), Some(PEER));
        let ways: Vec<_> = (0..6).map(|it| choose(PEER, own, first, it)).collect();
        assert_eq!(ways, [own, own, first, own, own, first]);
        assert_eq!(choose(PEER, None, first, 0), first, "the own one is not on this host");
        assert_eq!(choose(PEER, own, None, 2), own);
        let moved = IpAddr::from(Ipv6Addr::LOCALHOST);
        assert_eq!(choose(moved, None, first, 0), None, "the system chooses one of its kind");
    }

    #[test]
    fn a_virtual_address_is_not_used_to_dial() {
        let own = |ip: &str, interface: &str| OwnEnd {
            ip: ip.parse().expect("an address"),
            interface: interface.to_owned(),
            is_up: true,
        };
        let here = [
            own("127.0.0.1", "lo"),
            own("10.0.0.1", "eth1"),
            own("192.0.2.10", "eth0:web"),
            own("192.0.2.1", "eth0"),
            own("fe80::1", "eth0"),
            own("2001:db8::10", "eth0"),
        ];
        let [vip, vip6] = [here[2].ip, here[5].ip];
        let chosen = |ip: IpAddr, here: &[OwnEnd]| not_virtual(ip, here, &[vip, vip6]);
        assert_eq!(chosen(OWN, &here), Some(OWN));
        assert_eq!(chosen(vip, &here), Some(OWN), "of the same interface");
        assert_eq!(chosen(vip, &here[..3]), Some(here[1].ip), "of another one");
        assert_eq!(chosen(vip6, &here), None, "the host has no other one");
    }

    #[test]
    fn this_host_knows_its_addresses_and_which_one_it_would_take() {
        let loopback = IpAddr::from(Ipv4Addr::LOCALHOST);
        assert!(own_addresses().iter().any(|own| own.ip == loopback && own.is_up));
        assert_eq!(by_route(SocketAddr::new(loopback, 7)), Some(loopback));
    }
}
