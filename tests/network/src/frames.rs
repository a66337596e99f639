//! Ethernet frames by which hosts find each other: ARP for IPv4 (RFC 826), neighbour discovery for
//! IPv6 (RFC 4861). Each question has a token, which its answers repeat. Pure, and independent of
//! what bossd does with such frames.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The hardware address of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mac(pub(crate) [u8; 6]);

/// What a frame says about an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The answer to the question with this token.
    Answer(u8),
    /// All hosts are told without a question.
    Announcement,
}

/// Asks all hosts which of them has an address. The sender is a host that does not exist, with the
/// token in its addresses.
pub(crate) fn question(ip: IpAddr, token: u8) -> Vec<u8> {
    let mac = [&ASKER[..], &[token]].concat();
    match ip {
        IpAddr::V4(ip) => {
            let (none, ip) = (Ipv4Addr::UNSPECIFIED.octets(), ip.octets());
            [&EVERYBODY[..], &mac, &ARP, &REQUEST, &mac, &none, &[0; 6], &ip].concat()
        }
        IpAddr::V6(ip) => {
            let [.., high, low] = ip.segments();
            // The group to which a host with this address listens.
            let group = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00 | (high & 0xff), low);
            let (from, to) = (asker6(token).octets(), group.octets());
            let mut body = [&SOLICITATION[..], &ip.octets(), &[1, 1], &mac].concat();
            let length = u8::try_from(body.len()).expect("a short message");
            let sum = checksum(&[&from[..], &to, &[0, 0, 0, length, 0, 0, 0, 58], &body].concat());
            body[2..4].copy_from_slice(&sum.to_be_bytes());
            let header = [0x60, 0, 0, 0, 0, length, 58, 255];
            [&GROUPS[..], &to[12..], &mac, &IPV6, &header, &from, &to, &body].concat()
        }
    }
}

/// Returns which host claims which address with this frame, and how.
pub(crate) fn claim(frame: &[u8]) -> Option<(IpAddr, Mac, Claim)> {
    let (kind, mac) = (part::<2>(frame, 12)?, Mac(part(frame, 6)?));
    if kind == ARP {
        let (operation, from) = (part::<2>(frame, 20)?, Ipv4Addr::from(part::<4>(frame, 28)?));
        let ip = from.into();
        return match (operation, part::<4>(frame, 38)?) {
            ([0, 2], _) => Some((ip, mac, Claim::Answer(token_of(part(frame, 32)?)?))),
            ([0, 1], target) if target == from.octets() => Some((ip, mac, Claim::Announcement)),
            _ => None,
        };
    }
    let is_advertisement =
        kind == IPV6 && frame.get(20) == Some(&58) && frame.get(54) == Some(&136);
    let (to, ip) = (Ipv6Addr::from(part::<16>(frame, 38)?), Ipv6Addr::from(part::<16>(frame, 62)?));
    let claim = match to.octets() {
        [.., token] if to == asker6(token) => Claim::Answer(token),
        _ if to == ALL => Claim::Announcement,
        _ => return None,
    };
    is_advertisement.then_some((ip.into(), mac, claim))
}

fn token_of([head @ .., token]: [u8; 6]) -> Option<u8> {
    (head == ASKER).then_some(token)
}

fn asker6(token: u8) -> Ipv6Addr {
    Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0xb055, token.into())
}

fn part<const N: usize>(frame: &[u8], at: usize) -> Option<[u8; N]> {
    frame.get(at..at + N)?.try_into().ok()
}

/// The Internet checksum (RFC 1071) of an even number of bytes.
pub(crate) fn checksum(bytes: &[u8]) -> u16 {
    let words = bytes.as_chunks().0.iter().map(|pair| u32::from(u16::from_be_bytes(*pair)));
    let sum: u32 = words.sum();
    let sum = (sum & 0xffff) + (sum >> 16);
    !u16::try_from((sum & 0xffff) + (sum >> 16)).expect("it has 16 bits")
}

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

/// The hardware address of the asker, without the token. No manufacturer has it.
const ASKER: [u8; 5] = [0x02, b'b', b'o', b's', b's'];
const EVERYBODY: [u8; 6] = [0xff; 6];
/// Ethernet addresses of IPv6 groups begin with this.
const GROUPS: [u8; 2] = [0x33; 2];
/// The group of all hosts.
const ALL: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// The types of frames.
const ARP: [u8; 2] = [0x08, 0x06];
const IPV6: [u8; 2] = [0x86, 0xdd];
/// The beginning of an ARP request for IPv4 on Ethernet.
const REQUEST: [u8; 8] = [0, 1, 8, 0, 6, 4, 0, 1];
/// The beginning of the same question for IPv6.
const SOLICITATION: [u8; 8] = [135, 0, 0, 0, 0, 0, 0, 0];

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: [u8; 6] = [0x52, 0x54, 0, 0x12, 0x34, 0x56];

    #[test]
    fn an_answer_over_arp_repeats_the_token() {
        let ip = IpAddr::from([10, 77, 0, 200]);
        let question = question(ip, 7);
        assert_eq!((question.len(), claim(&question)), (42, None));
        let answer = |to: &[u8]| {
            let head = [to, &HOST, &ARP, &[0, 1, 8, 0, 6, 4, 0, 2], &HOST, &[10, 77, 0, 200]];
            [&head.concat()[..], to, &[0; 4]].concat()
        };
        let wanted = (ip, Mac(HOST), Claim::Answer(7));
        assert_eq!(claim(&answer(&question[6..12])), Some(wanted));
        assert_eq!(claim(&answer(&HOST)), None, "another host has asked");
        let mut announcement = answer(&[0xff; 6]);
        announcement[21] = 1;
        assert_eq!(claim(&announcement), None, "a question about the address 0.0.0.0");
        announcement[38..].copy_from_slice(&[10, 77, 0, 200]);
        assert_eq!(claim(&announcement), Some((ip, Mac(HOST), Claim::Announcement)));
    }

    #[test]
    fn a_neighbour_is_asked_in_the_group_of_its_address() {
        let ip: Ipv6Addr = "fd77::a1:b2c3".parse().expect("an address");
        let question = question(ip.into(), 7);
        assert_eq!(question[..6], [0x33, 0x33, 0xff, 0xa1, 0xb2, 0xc3]);
        let group: Ipv6Addr = "ff02::1:ffa1:b2c3".parse().expect("an address");
        assert_eq!(part(&question, 38), Some(group.octets()));
        assert_eq!(claim(&question), None);
        // With its checksum, the message and the addresses have a sum of zero.
        let sum = [&question[22..54], &[0, 0, 0, 32, 0, 0, 0, 58], &question[54..]].concat();
        assert_eq!(checksum(&sum), 0);
        let mut answer = question.clone();
        answer[6..12].copy_from_slice(&HOST);
        answer[38..54].copy_from_slice(&question[22..38]);
        answer[54] = 136;
        assert_eq!(claim(&answer), Some((ip.into(), Mac(HOST), Claim::Answer(7))));
        answer[38..54].copy_from_slice(&ALL.octets());
        assert_eq!(claim(&answer), Some((ip.into(), Mac(HOST), Claim::Announcement)));
        assert!((0..78).all(|length| claim(&answer[..length]).is_none()), "it is cut off");
    }
}
