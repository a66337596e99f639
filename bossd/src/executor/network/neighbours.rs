//! Sockets for frames to and from neighbours (packet(7)). The kernel passes on only frames that
//! claim a virtual address, so that other traffic does not wake the thread.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{LinkAddr, MsgFlags, recvfrom, sendto};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};

use super::frame::{self, Mac};
use super::holder::NeighbourFrame;
use super::host::forwards;

/// The sockets hear all interfaces, and stay open: the kernel takes some ten milliseconds to close
/// one or to bind it to an interface.
#[derive(Default)]
pub(super) struct Neighbours {
    /// `None` until there is an IPv4 address.
    arp: Option<Socket>,
    /// `None` until there is an IPv6 address.
    ipv6: Option<Socket>,
    /// The addresses that are listened for.
    heard: Vec<IpAddr>,
    /// By the number of the interface.
    links: BTreeMap<u32, LinkAddr>,
}

/// An address that a neighbour claims.
pub(super) struct Claim {
    /// The number of the interface that has received it. Older kernels do not tell.
    pub(super) interface: Option<u32>,
    pub(super) ip: IpAddr,
    pub(super) mac: Mac,
}

impl Neighbours {
    /// Listens for claims to these addresses. Does nothing if it does so already.
    pub(super) fn hear(&mut self, ips: Vec<IpAddr>) -> io::Result<()> {
        if ips == self.heard {
            return Ok(());
        }
        let (v6, v4): (Vec<IpAddr>, Vec<IpAddr>) = ips.iter().partition(|ip| ip.is_ipv6());
        listen(&mut self.arp, ARP, &v4)?;
        listen(&mut self.ipv6, IPV6, &v6)?;
        self.heard = ips;
        Ok(())
    }

    /// Sends a frame, if its interface can send.
    pub(super) fn send(&mut self, wanted: &NeighbourFrame) {
        let NeighbourFrame { interface: (number, name), mac, ip, asks } = wanted;
        let frame = if *asks {
            frame::question(*mac, *ip)
        } else {
            frame::announcement(*mac, *ip, ip.is_ipv6() && forwards(name))
        };
        if !self.links.contains_key(number) {
            let links = getifaddrs().into_iter().flatten();
            let links = links.filter_map(|it| it.address?.as_link_addr().copied());
            self.links = links
                .filter_map(|link| Some((u32::try_from(link.ifindex()).ok()?, link)))
                .collect();
        }
        let socket = if ip.is_ipv6() { &self.ipv6 } else { &self.arp };
        if let (Some(socket), Some(link)) = (socket, self.links.get(number)) {
            let _ = sendto(socket.as_raw_fd(), &frame, link, MsgFlags::MSG_DONTWAIT);
        }
    }

    /// Returns the claims that have arrived.
    pub(super) fn claims(&self) -> Vec<Claim> {
        let mut buffer = [0; LONGEST_FRAME];
        let mut claims = Vec::new();
        for socket in [&self.arp, &self.ipv6].into_iter().flatten() {
            for _ in 0..MOST_FRAMES {
                // An error is reported once, for example that an interface went down.
                let received = recvfrom::<LinkAddr>(socket.as_raw_fd(), &mut buffer);
                let Ok((length, link)) = received else { break };
                let interface = link.and_then(|link| u32::try_from(link.ifindex()).ok());
                let claim = frame::claim(&buffer[..length]);
                claims.extend(claim.map(|(ip, mac)| Claim { interface, ip, mac }));
            }
        }
        claims
    }

    /// Become readable when a claim arrives.
    pub(super) fn sockets(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        [&self.arp, &self.ipv6].into_iter().flatten().map(AsFd::as_fd)
    }
}

/// Opens the socket for this type of frames if there are addresses, and lets only claims to them
/// pass.
fn listen(socket: &mut Option<Socket>, kind: u16, ips: &[IpAddr]) -> io::Result<()> {
    let open = match socket.take() {
        None if ips.is_empty() => return Ok(()),
        None => {
            let protocol = Protocol::from(i32::from(kind.to_be()));
            let open = Socket::new(Domain::PACKET, Type::RAW, Some(protocol))?;
            open.set_nonblocking(true)?;
            open
        }
        Some(open) => open,
    };
    let instructions = filter(kind, ips).into_iter();
    let instructions: Vec<_> =
        instructions.map(|(code, yes, no, value)| SockFilter::new(code, yes, no, value)).collect();
    socket.insert(open).attach_filter(&instructions)
}

/// An instruction of the kernel's filters: its code, how many to skip if a comparison is true or
/// false, and a value.
type Instruction = (u16, u8, u8, u32);

/// Returns the filter that accepts ARP from these addresses, or neighbour advertisements for them.
fn filter(kind: u16, ips: &[IpAddr]) -> Vec<Instruction> {
    let ends = ips.iter().map(|ip| match ip {
        IpAddr::V4(ip) => ip.to_bits(),
        // The last four bytes are enough: the thread compares the rest.
        IpAddr::V6(ip) => u32::from_be_bytes(ip.octets()[12..].try_into().expect("four bytes")),
    });
    let count = u8::try_from(ips.len()).expect("a configuration has fewer addresses");
    let (mut filter, at) = if kind == IPV6 {
        let [icmp, advertisement] = [58, 136];
        let head = vec![
            (LOAD_BYTE, 0, 0, 20),
            (IF_EQUAL, 0, count + 3, icmp),
            (LOAD_BYTE, 0, 0, 54),
            (IF_EQUAL, 0, count + 1, advertisement),
        ];
        (head, 74)
    } else {
        (Vec::new(), 28)
    };
    filter.push((LOAD_WORD, 0, 0, at));
    filter.extend((0..count).zip(ends).map(|(index, end)| (IF_EQUAL, count - index, 0, end)));
    filter.extend([(RETURN, 0, 0, 0), (RETURN, 0, 0, u32::MAX)]);
    filter
}

/// The types of frames.
const ARP: u16 = 0x0806;
const IPV6: u16 = 0x86dd;
/// An advertisement of IPv6 with all that is read of it.
const LONGEST_FRAME: usize = 128;
/// The most frames that are read from a socket at a time.
const MOST_FRAMES: u32 = 16;

// From linux/filter.h and bpf_common.h.
const LOAD_BYTE: u16 = 0x30;
const LOAD_WORD: u16 = 0x20;
const IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;

#[cfg(test)]
mod tests {
    use super::*;

    const MAC: Mac = Mac([0x52, 0x54, 0, 0x12, 0x34, 0x56]);

    /// Does what the kernel does with a filter. Returns whether it accepts the frame.
    fn accepts(filter: &[Instruction], frame: &[u8]) -> bool {
        let (mut value, mut at) = (0, 0);
        loop {
            let (code, yes, no, number) = filter[at];
            at += 1;
            let offset = number as usize;
            match code {
                LOAD_BYTE | LOAD_WORD => {
                    let length = if code == LOAD_BYTE { 1 } else { 4 };
                    // The kernel rejects a frame that is too short.
                    let Some(bytes) = frame.get(offset..offset + length) else { return false };
                    value = bytes.iter().fold(0, |value, byte| value << 8 | u32::from(*byte));
                }
                IF_EQUAL => at += usize::from(if value == number { yes } else { no }),
                RETURN => return number > 0,
                _ => panic!("unknown instruction {code:#x}"),
            }
        }
    }

    #[test]
    fn only_claims_to_a_virtual_address_wake_the_thread() {
        let ips = |texts: [&str; 3]| texts.map(|text| text.parse::<IpAddr>().expect("an address"));
        for (kind, all) in [
            (ARP, ips(["192.0.2.10", "192.0.2.11", "192.0.2.12"])),
            (IPV6, ips(["2001:db8::10", "2001:db8::11", "2001:db8::12"])),
        ] {
            let [first, second, other] = all;
            assert!(!accepts(&filter(kind, &[]), &frame::announcement(MAC, first, false)));
            let filter = filter(kind, &[first, second]);
            for ip in [first, second] {
                assert!(accepts(&filter, &frame::announcement(MAC, ip, false)), "{ip}");
                assert!(!accepts(&filter, &frame::question(MAC, ip)), "{ip}");
            }
            assert!(!accepts(&filter, &frame::announcement(MAC, other, false)), "{other}");
            assert!(!accepts(&filter, &[0; 20]));
        }
    }

    #[test]
    fn without_addresses_there_are_no_sockets() {
        let mut neighbours = Neighbours::default();
        neighbours.hear(Vec::new()).expect("nothing to do");
        assert_eq!(neighbours.sockets().count(), 0);
        assert!(neighbours.claims().is_empty());
    }
}
