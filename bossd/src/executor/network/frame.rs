//! Ethernet frames that tell neighbours where an address is, or ask them: ARP for IPv4 (RFC 826 and
//! 5227), neighbour discovery for IPv6 (RFC 4861).

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The hardware address of a network interface.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Mac(pub(super) [u8; 6]);

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

/// Returns the frame that tells all neighbours that `mac` has `ip`. `forwards`: the host is a router,
/// which only IPv6 needs to know.
pub(super) fn announcement(mac: Mac, ip: IpAddr, forwards: bool) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => arp_request(mac, ip, ip),
        IpAddr::V6(ip) => {
            let flags = if forwards { ROUTER | OVERRIDE } else { OVERRIDE };
            let head = [ADVERTISEMENT, 0, 0, 0, flags, 0, 0, 0];
            let body = [&head[..], &ip.octets(), &OWN_MAC_FOLLOWS, &mac.0].concat();
            icmp(mac, ip, ALL_NODES, body)
        }
    }
}

/// Returns the frame that asks which host has `ip`, without a claim to it.
pub(super) fn question(mac: Mac, ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => arp_request(mac, Ipv4Addr::UNSPECIFIED, ip),
        IpAddr::V6(ip) => {
            let body = [&[SOLICITATION, 0, 0, 0, 0, 0, 0, 0][..], &ip.octets()].concat();
            icmp(mac, Ipv6Addr::UNSPECIFIED, group_of(ip), body)
        }
    }
}

/// Returns the address that the sender of a received frame claims, and its hardware address.
pub(super) fn claim(frame: &[u8]) -> Option<(IpAddr, Mac)> {
    let kind: [u8; 2] = part(frame, 12)?;
    if kind == ARP {
        let ip = Ipv4Addr::from(part::<4>(frame, 28)?);
        return (!ip.is_unspecified()).then_some((ip.into(), Mac(part(frame, 22)?)));
    }
    let is_advertisement = kind == IPV6
        && part(frame, 20) == Some([ICMP, HOPS])
        && frame.get(54) == Some(&ADVERTISEMENT);
    let ip = Ipv6Addr::from(part::<16>(frame, 62)?);
    is_advertisement.then_some((ip.into(), Mac(part(frame, 6)?)))
}

fn part<const N: usize>(frame: &[u8], at: usize) -> Option<[u8; N]> {
    frame.get(at..at + N)?.try_into().ok()
}

fn arp_request(mac: Mac, sender: Ipv4Addr, target: Ipv4Addr) -> Vec<u8> {
    let (sender, target) = (sender.octets(), target.octets());
    [&EVERYBODY[..], &mac.0, &ARP, &REQUEST, &mac.0, &sender, &[0; 6], &target].concat()
}

/// Puts the checksum into a message of ICMPv6, and the headers before it.
fn icmp(mac: Mac, from: Ipv6Addr, to: Ipv6Addr, mut body: Vec<u8>) -> Vec<u8> {
    let length = u8::try_from(body.len()).expect("these messages are short");
    let (from, to) = (from.octets(), to.octets());
    let sum = checksum(&[&from[..], &to, &[0, 0, 0, length, 0, 0, 0, ICMP], &body].concat());
    body[2..4].copy_from_slice(&sum.to_be_bytes());
    let header = [0x60, 0, 0, 0, 0, length, ICMP, HOPS];
    [&GROUPS[..], &to[12..], &mac.0, &IPV6, &header, &from, &to, &body].concat()
}

/// The Internet checksum (RFC 1071) of an even number of bytes.
fn checksum(bytes: &[u8]) -> u16 {
    let words = bytes.as_chunks().0.iter().map(|pair| u32::from(u16::from_be_bytes(*pair)));
    let mut sum: u32 = words.sum();
    while sum > u32::from(u16::MAX) {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    !u16::try_from(sum).expect("it has 16 bits")
}

/// The group to which a host with this address listens for questions about it.
fn group_of(ip: Ipv6Addr) -> Ipv6Addr {
    let [.., a, b] = ip.segments();
    Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00 | (a & 0xff), b)
}

const EVERYBODY: [u8; 6] = [0xff; 6];
/// Ethernet addresses of IPv6 groups begin with this and end with the last four bytes of the group.
const GROUPS: [u8; 2] = [0x33; 2];
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// The types of frames.
const ARP: [u8; 2] = [0x08, 0x06];
const IPV6: [u8; 2] = [0x86, 0xdd];
/// A request about Ethernet and IPv4, with the lengths of their addresses.
const REQUEST: [u8; 8] = [0, 1, 8, 0, 6, 4, 0, 1];
const ICMP: u8 = 58;
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
const ROUTER: u8 = 0x80;
/// Neighbours must replace what they know.
const OVERRIDE: u8 = 0x20;
/// An option with the hardware address of the target, which is 8 bytes long.
const OWN_MAC_FOLLOWS: [u8; 2] = [2, 1];
/// Neighbours ignore a message that a router has passed on.
const HOPS: u8 = 255;

#[cfg(test)]
mod tests {
    use super::*;

    const MAC: Mac = Mac([0x52, 0x54, 0, 0x12, 0x34, 0x56]);

    fn hex(frame: &[u8]) -> String {
        data_encoding::HEXLOWER.encode(frame)
    }

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn a_hardware_address_is_written_as_usual() {
        assert_eq!(MAC.to_string(), "52:54:00:12:34:56");
    }

    #[test]
    fn an_announcement_of_ipv4_asks_for_its_own_address() {
        let frame = announcement(MAC, ip("192.0.2.10"), true);
        let wanted = "ffffffffffff525400123456080600010800060400015254001234\
                      56c000020a000000000000c000020a";
        assert_eq!(hex(&frame), wanted);
        assert_eq!(claim(&frame), Some((ip("192.0.2.10"), MAC)));
    }

    #[test]
    fn an_announcement_of_ipv6_replaces_what_neighbours_know() {
        let frame = announcement(MAC, ip("2001:db8::10"), false);
        let wanted = "33330000000152540012345686dd6000000000203aff20010db800000000000000\
                      0000000010ff020000000000000000000000000001880074512000000020010db8\
                      0000000000000000000000100201525400123456";
        assert_eq!(hex(&frame), wanted);
        assert_eq!(claim(&frame), Some((ip("2001:db8::10"), MAC)));
        let flags = |forwards| announcement(MAC, ip("2001:db8::10"), forwards)[58];
        assert_eq!((flags(false), flags(true)), (0x20, 0xa0));
    }

    #[test]
    fn a_question_claims_nothing() {
        for text in ["192.0.2.10", "2001:db8::10"] {
            assert_eq!(claim(&question(MAC, ip(text))), None, "{text}");
        }
        let to = &question(MAC, ip("2001:db8::a1:b2c3"))[..6];
        assert_eq!(hex(to), "3333ffa1b2c3");
    }

    #[test]
    fn other_and_short_frames_claim_nothing() {
        let whole = announcement(MAC, ip("2001:db8::10"), false);
        for length in 0..78 {
            assert_eq!(claim(&whole[..length]), None, "{length}");
        }
        let mut other = whole;
        other[12..14].copy_from_slice(&[8, 0]);
        assert_eq!(claim(&other), None);
    }
}
