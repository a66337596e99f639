//! The sockets for announcements. One is bound to the address that all servers send to, so that it
//! receives nothing else. The other one is bound to this server's own address, so that the system
//! sends through the interface that has this address.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV6, UdpSocket};
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use socket2::{Domain, Protocol, SockRef, Socket, Type};

use crate::elector::peers::own_addresses;

/// How servers announce themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    Broadcast,
    /// To this group.
    Multicast(IpAddr),
}

impl Way {
    /// Returns the key in the configuration.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Broadcast => "broadcast",
            Self::Multicast(_) => "multicast",
        }
    }

    /// Returns the address that all servers send to.
    pub(super) fn destination(self) -> IpAddr {
        match self {
            Self::Broadcast => Ipv4Addr::BROADCAST.into(),
            Self::Multicast(group) => group,
        }
    }
}

/// The open sockets of one way.
#[derive(Debug)]
pub(super) struct Segment {
    interface: SegmentInterface,
    to: SocketAddr,
    receiver: UdpSocket,
    sender: UdpSocket,
}

impl Segment {
    /// Opens the sockets on the interface that has `own`, an address of this server.
    pub(super) fn open(way: Way, own: IpAddr) -> Result<Self, String> {
        let destination = way.destination();
        let interface = SegmentInterface::with(own, destination)?;
        let to = interface.address(destination, PORT);
        let receiver = receiver(to, &interface).map_err(|error| match error.kind() {
            ErrorKind::AddrInUse => format!(
                "another program uses port {PORT}/udp: `ss -ulpn sport = :{PORT}` shows which one"
            ),
            _ => format!("cannot listen on {to}: {error}"),
        })?;
        let sender = sender(&interface)
            .map_err(|error| format!("cannot send from {}: {error}", interface.from))?;
        Ok(Self { interface, to, receiver, sender })
    }

    /// Returns whether the interface still has this address of this server.
    pub(super) fn is_on(&self, own: IpAddr) -> bool {
        SegmentInterface::with(own, self.to.ip()).is_ok_and(|interface| interface == self.interface)
    }

    pub(super) fn send(&self, datagram: &[u8]) -> Result<(), String> {
        let sent = self.sender.send_to(datagram, self.to);
        sent.map(drop).map_err(|error| {
            let (from, to) = (self.interface.from, self.to);
            format!("cannot send from {from} to {to} (UDP): {error}")
        })
    }

    /// Waits up to [`PATIENCE`] for a datagram. Returns its length and its source.
    pub(super) fn receive(&self, buffer: &mut [u8]) -> io::Result<Option<(usize, IpAddr)>> {
        match self.receiver.recv_from(buffer) {
            Ok((length, from)) => Ok(Some((length, from.ip()))),
            Err(error) => match error.kind() {
                ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted => Ok(None),
                _ => Err(error),
            },
        }
    }
}

/// A network interface, and its address for the kind of the destination (IPv4 or IPv6).
#[derive(Debug, PartialEq, Eq)]
struct SegmentInterface {
    index: u32,
    from: IpAddr,
}

impl SegmentInterface {
    fn with(own: IpAddr, destination: IpAddr) -> Result<Self, String> {
        let here = own_addresses();
        let name = here.iter().find(|it| it.ip == own).map(|it| &it.interface);
        let name = name.ok_or_else(|| format!("no network interface has {own}"))?;
        let of_kind = here
            .iter()
            .filter(|it| it.interface == *name && it.ip.is_ipv4() == destination.is_ipv4());
        // The own address comes first, if it is one of them.
        let from = of_kind.map(|it| it.ip).min_by_key(|ip| *ip != own).ok_or_else(|| {
            let kind = if destination.is_ipv4() { "IPv4" } else { "IPv6" };
            format!("{name}, the network interface with {own}, has no {kind} address")
        })?;
        Ok(Self { index: index_of(name), from })
    }

    fn address(&self, ip: IpAddr, port: u16) -> SocketAddr {
        match ip {
            IpAddr::V4(_) => SocketAddr::new(ip, port),
            IpAddr::V6(ip) => SocketAddrV6::new(ip, port, 0, self.index).into(),
        }
    }
}

/// Returns the number of an interface. The C library's function for it needs a call that the
/// sandbox forbids.
fn index_of(interface: &str) -> u32 {
    let all = getifaddrs().into_iter().flatten().filter(|it| it.interface_name == interface);
    let mut indexes = all.filter_map(|it| Some(it.address?.as_link_addr()?.ifindex()));
    indexes.next().and_then(|index| u32::try_from(index).ok()).unwrap_or(0)
}

fn receiver(to: SocketAddr, interface: &SegmentInterface) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(to), Type::DGRAM, Some(Protocol::UDP))?;
    // Several instances on one host share the port, and each receives everything.
    socket.set_reuse_address(true)?;
    socket.bind(&to.into())?;
    match (to.ip(), interface.from) {
        (IpAddr::V4(group), IpAddr::V4(from)) if group.is_multicast() => {
            socket.join_multicast_v4(&group, &from)?;
        }
        (IpAddr::V6(group), _) => socket.join_multicast_v6(&group, interface.index)?,
        _ => {}
    }
    socket.set_read_timeout(Some(PATIENCE))?;
    Ok(socket.into())
}

fn sender(interface: &SegmentInterface) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind(interface.address(interface.from, 0))?;
    socket.set_broadcast(true)?;
    if interface.from.is_ipv6() {
        // For IPv4, the source address decides.
        SockRef::from(&socket).set_multicast_if_v6(interface.index)?;
    }
    Ok(socket)
}

/// The port below that of the connections. The witnesses on one host use those above it.
pub(super) const PORT: u16 = 26_769;
/// How often the thread looks for something else to do.
pub(super) const PATIENCE: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;
    use crate::elector::confine::{Reachable, lock_in};

    const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[test]
    fn several_instances_on_one_host_receive_what_one_of_them_sends() {
        let way = Way::Multicast("239.255.77.101".parse().expect("an address"));
        let open = || Segment::open(way, LOOPBACK).expect("the loopback is up");
        let (one, other) = (open(), open());
        assert!(one.is_on(LOOPBACK) && !one.is_on("192.0.2.1".parse().expect("an address")));
        one.send(b"here").expect("the loopback is up");
        for segment in [one, other] {
            let mut buffer = [0; 16];
            let received = segment.receive(&mut buffer).expect("it is open");
            assert_eq!(received, Some((4, LOOPBACK)));
            assert_eq!(&buffer[..4], b"here");
        }
    }

    #[test]
    fn a_sandboxed_elector_can_announce_itself() {
        let state = tempfile::tempdir().expect("a directory");
        let at = state.path().to_owned();
        let way = Way::Multicast("239.255.77.104".parse().expect("an address"));
        let tried = thread::spawn(move || {
            lock_in(&Reachable { state: &at, root_port: false, realtime: false, tcp: false });
            Segment::open(way, LOOPBACK)?.send(b"here")
        });
        assert_eq!(tried.join().expect("nothing is killed for what it tries"), Ok(()));
    }

    #[test]
    fn an_interface_without_the_address_and_a_port_that_is_taken_are_named() {
        let group = Way::Multicast("239.255.77.102".parse().expect("an address"));
        let elsewhere = Segment::open(group, "192.0.2.1".parse().expect("an address"));
        assert_eq!(elsewhere.expect_err("not here"), "no network interface has 192.0.2.1");
        // Like a program that does not share the port.
        let other = UdpSocket::bind((group.destination(), PORT)).expect("a group of this test");
        let taken = Segment::open(group, LOOPBACK).expect_err("taken");
        assert!(taken.contains("ss -ulpn sport = :26769"), "{taken}");
        drop(other);
        Segment::open(group, LOOPBACK).expect("free again");
    }
}
