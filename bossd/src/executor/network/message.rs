//! Messages to and from the kernel about interfaces and addresses (rtnetlink(7)). This file only
//! writes and reads bytes.

use std::iter;
use std::net::IpAddr;

use nix::errno::Errno;

use super::PROTOCOL;
use super::frame::Mac;
use crate::config::{AddressOptions, VirtualIp};

/// A message from the kernel.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Message {
    /// The interface exists, or has changed.
    Interface(Interface),
    /// The interface with this number is gone.
    InterfaceGone(u32),
    /// The address exists, or has changed.
    Address(FoundAddress),
    AddressGone(FoundAddress),
    /// The end of a list.
    End,
    /// Something has changed while the kernel made the list, so it may not be complete.
    Interrupted,
    /// The result of a request.
    Result(Result<(), Errno>),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Interface {
    pub(super) number: u32,
    pub(super) name: String,
    /// An operator or a program has switched it on.
    pub(super) is_up: bool,
    /// It can send: the cable is connected, for example.
    pub(super) has_link: bool,
    /// `None` if it is not Ethernet.
    pub(super) mac: Option<Mac>,
}

/// An address of this host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct FoundAddress {
    /// The number of its interface.
    pub(super) interface: u32,
    pub(super) address: VirtualIp,
    /// Whether bossd has set it. Before Linux 5.18, the kernel does not know.
    pub(super) is_ours: bool,
}

/// Returns the request for all interfaces. Its `number` is repeated in the answers.
pub(super) fn list_interfaces(number: u32) -> Vec<u8> {
    request(GET_LINK, DUMP, number, &[0; LINK_HEADER])
}

/// Returns the request for all addresses.
pub(super) fn list_addresses(number: u32) -> Vec<u8> {
    request(GET_ADDRESS, DUMP, number, &[0; ADDRESS_HEADER])
}

/// Returns the request to set an address, also if it is set already. The kernel uses an IPv6 address
/// at once, without asking whether another host has it. By default, the host never uses one with the
/// longest prefix as a source by itself.
pub(super) fn add(
    number: u32,
    interface: u32,
    address: VirtualIp,
    options: &AddressOptions,
) -> Vec<u8> {
    let mut body = place(interface, address);
    if address.ip.is_ipv6() {
        body.extend(attribute(FLAGS, &NO_DETECTION.to_ne_bytes()));
        if !options.preferred.unwrap_or(!address.is_alone()) {
            // Preferred for no time, valid forever. The kernel sets the other two.
            body.extend(attribute(LIFETIME, &[0, u32::MAX, 0, 0].map(u32::to_ne_bytes).concat()));
        }
    }
    if let Some(broadcast) = address.broadcast().filter(|_| options.broadcast) {
        body.extend(attribute(BROADCAST, &broadcast.octets()));
    }
    if let Some(label) = options.label.as_ref().filter(|_| address.ip.is_ipv4()) {
        body.extend(attribute(LABEL, &[label.as_bytes(), &[0]].concat()));
    }
    body.extend(attribute(SET_BY, &[PROTOCOL]));
    request(NEW_ADDRESS, ACKNOWLEDGE | CREATE | REPLACE, number, &body)
}

/// Returns the request to remove an address. The kernel answers `EADDRNOTAVAIL` if it is gone, and
/// `ENODEV` if the interface is.
pub(super) fn remove(number: u32, interface: u32, address: VirtualIp) -> Vec<u8> {
    request(DELETE_ADDRESS, ACKNOWLEDGE, number, &place(interface, address))
}

/// Returns the request to switch on the sysctl `promote_secondaries` of an interface. It also works where
/// /proc/sys is read-only.
pub(super) fn keep_subnet(number: u32, interface: u32) -> Vec<u8> {
    let setting = attribute(PROMOTE_SECONDARIES, &1_u32.to_ne_bytes());
    let of_ipv4 = attribute(IPV4.into(), &attribute(IPV4_SETTINGS, &setting));
    let header = [0, interface, 0, 0].map(u32::to_ne_bytes).concat();
    request(SET_LINK, ACKNOWLEDGE, number, &[header, attribute(LINK_FAMILIES, &of_ipv4)].concat())
}

/// Reads the messages of one datagram, each with the number of the request that it answers. Others
/// than the above are left out.
pub(super) fn read(mut datagram: &[u8]) -> Vec<(u32, Message)> {
    let mut messages = Vec::new();
    while let Some(length) = u32_at(datagram, 0).and_then(|length| usize::try_from(length).ok())
        && let Some(message) = datagram.get(..length)
        && let Some(body) = message.get(HEADER..)
    {
        messages.extend(read_one(message, body));
        if let (Some(flags), Some(number)) = (u16_at(message, 6), u32_at(message, 8))
            && flags & INTERRUPTED != 0
        {
            messages.push((number, Message::Interrupted));
        }
        datagram = datagram.get(padded(length)..).unwrap_or_default();
    }
    messages
}

fn read_one(message: &[u8], body: &[u8]) -> Option<(u32, Message)> {
    let (kind, number) = (u16_at(message, 4)?, u32_at(message, 8)?);
    let message = match kind {
        ERROR => Message::Result(read_result(body)?),
        DONE => match read_result(body) {
            Some(Err(errno)) => Message::Result(Err(errno)),
            Some(Ok(())) | None => Message::End,
        },
        // A bridge tells about its ports in the same way.
        NEW_LINK | DELETE_LINK if body.first() != Some(&ANY_FAMILY) => return None,
        NEW_LINK => Message::Interface(read_interface(body)?),
        DELETE_LINK => Message::InterfaceGone(u32_at(body, 4)?),
        NEW_ADDRESS => Message::Address(read_address(body)?),
        DELETE_ADDRESS => Message::AddressGone(read_address(body)?),
        _ => return None,
    };
    Some((number, message))
}

fn read_result(body: &[u8]) -> Option<Result<(), Errno>> {
    let error = u32_at(body, 0)?.cast_signed().wrapping_neg();
    Some(if error > 0 { Err(Errno::from_raw(error)) } else { Ok(()) })
}

fn read_interface(body: &[u8]) -> Option<Interface> {
    let (kind, number, flags) = (u16_at(body, 2)?, u32_at(body, 4)?, u32_at(body, 8)?);
    let all = body.get(LINK_HEADER..)?;
    let name = value(all, LINK_NAME)?.strip_suffix(&[0])?;
    let mac = value(all, LINK_ADDRESS).filter(|_| kind == ETHERNET);
    Some(Interface {
        number,
        name: String::from_utf8_lossy(name).into_owned(),
        is_up: flags & IS_UP != 0,
        has_link: flags & IS_RUNNING != 0,
        mac: mac.and_then(|mac| mac.try_into().ok()).map(Mac),
    })
}

fn read_address(body: &[u8]) -> Option<FoundAddress> {
    let (prefix, interface) = (*body.get(1)?, u32_at(body, 4)?);
    let all = body.get(ADDRESS_HEADER..)?;
    // The other one is that of the peer, if the interface has one.
    let ip = value(all, OWN).or_else(|| value(all, ADDRESS))?;
    let ip = match ip.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(ip).ok()?),
        _ => IpAddr::from(<[u8; 16]>::try_from(ip).ok()?),
    };
    let is_ours = value(all, SET_BY) == Some(&[PROTOCOL][..]);
    Some(FoundAddress { interface, address: VirtualIp { ip, prefix }, is_ours })
}

/// The beginning of each request about an address.
fn place(interface: u32, address: VirtualIp) -> Vec<u8> {
    let (family, ip) = match address.ip {
        IpAddr::V4(ip) => (IPV4, ip.octets().to_vec()),
        IpAddr::V6(ip) => (IPV6, ip.octets().to_vec()),
    };
    let header = [&[family, address.prefix, 0, EVERYWHERE][..], &interface.to_ne_bytes()];
    let mut body = header.concat();
    body.extend(attribute(OWN, &ip));
    body.extend(attribute(ADDRESS, &ip));
    body
}

fn request(kind: u16, flags: u16, number: u32, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(HEADER + body.len()).expect("requests are short");
    let flags = (flags | IS_REQUEST).to_ne_bytes();
    let kind = kind.to_ne_bytes();
    let sender = [0; 4];
    [&length.to_ne_bytes()[..], &kind, &flags, &number.to_ne_bytes(), &sender, body].concat()
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = ATTRIBUTE_HEADER + value.len();
    let head = u16::try_from(length).expect("attributes are short").to_ne_bytes();
    let mut bytes = [&head[..], &kind.to_ne_bytes(), value].concat();
    bytes.resize(padded(length), 0);
    bytes
}

fn value(all: &[u8], kind: u16) -> Option<&[u8]> {
    attributes(all).find(|(found, _)| *found == kind).map(|(_, value)| value)
}

fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    iter::from_fn(move || {
        let length = usize::from(u16_at(rest, 0)?);
        let (kind, value) = (u16_at(rest, 2)?, rest.get(ATTRIBUTE_HEADER..length)?);
        rest = rest.get(padded(length)..).unwrap_or_default();
        Some((kind, value))
    })
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_ne_bytes(bytes.get(at..at + 2)?.try_into().ok()?))
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(bytes.get(at..at + 4)?.try_into().ok()?))
}

const fn padded(length: usize) -> usize {
    length.next_multiple_of(4)
}

const HEADER: usize = 16;
const ATTRIBUTE_HEADER: usize = 4;
const LINK_HEADER: usize = 16;
const ADDRESS_HEADER: usize = 8;

// From linux/netlink.h.
const ERROR: u16 = 2;
const DONE: u16 = 3;
const IS_REQUEST: u16 = 0x1;
const INTERRUPTED: u16 = 0x10;
const ACKNOWLEDGE: u16 = 0x4;
const REPLACE: u16 = 0x100;
const CREATE: u16 = 0x400;
const DUMP: u16 = 0x300;

// From linux/rtnetlink.h.
const NEW_LINK: u16 = 16;
const DELETE_LINK: u16 = 17;
const GET_LINK: u16 = 18;
const SET_LINK: u16 = 19;
const NEW_ADDRESS: u16 = 20;
const DELETE_ADDRESS: u16 = 21;
const GET_ADDRESS: u16 = 22;
/// The scope of addresses that other hosts can use.
const EVERYWHERE: u8 = 0;

// From linux/if_link.h, if.h and if_arp.h.
const LINK_ADDRESS: u16 = 1;
const LINK_NAME: u16 = 3;
const LINK_FAMILIES: u16 = 26;
const IPV4_SETTINGS: u16 = 1;
const IS_UP: u32 = 0x1;
const IS_RUNNING: u32 = 0x40;
const ETHERNET: u16 = 1;

// From linux/if_addr.h.
const ADDRESS: u16 = 1;
const OWN: u16 = 2;
const LABEL: u16 = 3;
const BROADCAST: u16 = 4;
const LIFETIME: u16 = 6;
const FLAGS: u16 = 8;
const SET_BY: u16 = 11;
/// Use the address without asking whether another host has it.
const NO_DETECTION: u32 = 0x2;

// From linux/ip.h.
const PROMOTE_SECONDARIES: u16 = 20;

// From linux/socket.h.
const ANY_FAMILY: u8 = 0;
const IPV4: u8 = 2;
const IPV6: u8 = 10;

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> VirtualIp {
        text.parse().expect("an address")
    }

    fn labelled(label: &str) -> AddressOptions {
        AddressOptions { label: Some(label.to_owned()), ..AddressOptions::default() }
    }

    #[test]
    fn an_address_is_preferred_and_has_a_broadcast_address_if_it_should() {
        let has = |text: &str, options: &AddressOptions, kind: u16| {
            let message = add(7, 2, address(text), options);
            value(&message[HEADER + ADDRESS_HEADER..], kind).map(<[u8]>::to_vec)
        };
        let plain = AddressOptions::default();
        let broadcast = AddressOptions { broadcast: true, ..AddressOptions::default() };
        assert_eq!(has("192.0.2.10/24", &broadcast, BROADCAST), Some(vec![192, 0, 2, 255]));
        assert_eq!(has("192.0.2.10/24", &plain, BROADCAST), None);
        assert_eq!(has("192.0.2.10", &broadcast, BROADCAST), None);
        let preferred = |it| AddressOptions { preferred: Some(it), ..AddressOptions::default() };
        for (text, options, is_deprecated) in [
            ("2001:db8::10", plain.clone(), true),
            ("2001:db8::10", preferred(true), false),
            ("2001:db8::10/64", plain, false),
            ("2001:db8::10/64", preferred(false), true),
        ] {
            assert_eq!(has(text, &options, LIFETIME).is_some(), is_deprecated, "{text}");
        }
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn an_ipv6_address_is_deprecated_and_used_at_once() {
        let wanted = "64000000 1400 0505 07000000 00000000 \
                      0a800000 02000000 \
                      1400 0200 20010db8000000000000000000000010 \
                      1400 0100 20010db8000000000000000000000010 \
                      0800 0800 02000000 \
                      1400 0600 00000000ffffffff0000000000000000 \
                      0500 0b00 62000000";
        let message = add(7, 2, address("2001:db8::10"), &labelled("no effect"));
        assert_eq!(data_encoding::HEXLOWER.encode(&message), wanted.replace(' ', ""));
    }

    #[test]
    fn what_is_set_is_found_as_it_was_set() {
        for text in ["192.0.2.10/32", "192.0.2.10/24", "2001:db8::10/128", "2001:db8::10/64"] {
            let (interface, address) = (2, address(text));
            let found = FoundAddress { interface, address, is_ours: true };
            // The kernel tells about an address in the same format.
            let set = add(7, interface, address, &labelled("eth0:vip"));
            assert_eq!(read(&set), [(7, Message::Address(found))]);
            let gone = FoundAddress { is_ours: false, ..found };
            let both = [set, remove(8, interface, address)].concat();
            let gone = (8, Message::AddressGone(gone));
            assert_eq!(read(&both), [(7, Message::Address(found)), gone]);
        }
    }

    #[test]
    fn interfaces_and_results_are_read() {
        let state = |family: u8, flags: u32| {
            let header = [&[family, 0][..], &ETHERNET.to_ne_bytes(), &3_u32.to_ne_bytes()].concat();
            let name = attribute(LINK_NAME, b"eth0\0");
            let mac = attribute(LINK_ADDRESS, &[2, 0, 0, 0, 0, 1]);
            let body = [header, flags.to_ne_bytes().to_vec(), vec![0; 4], name, mac].concat();
            read(&request(NEW_LINK, 0, 0, &body))
        };
        let interface = |is_up, has_link| {
            let (name, mac) = ("eth0".to_owned(), Some(Mac([2, 0, 0, 0, 0, 1])));
            [(0, Message::Interface(Interface { number: 3, name, is_up, has_link, mac }))]
        };
        assert_eq!(state(ANY_FAMILY, IS_UP | IS_RUNNING), interface(true, true));
        assert_eq!(state(ANY_FAMILY, IS_UP), interface(true, false));
        assert_eq!(state(7, IS_UP), [], "a port of a bridge");
        let result = |error: i32| read(&request(ERROR, 0, 9, &error.to_ne_bytes()));
        assert_eq!(result(0), [(9, Message::Result(Ok(())))]);
        assert_eq!(result(-99), [(9, Message::Result(Err(Errno::EADDRNOTAVAIL)))]);
    }

    #[test]
    fn a_list_that_changes_while_it_is_made_is_noticed() {
        let end = |flags| read(&request(DONE, flags, 9, &[0; 4]));
        assert_eq!(end(0), [(9, Message::End)]);
        assert_eq!(end(INTERRUPTED), [(9, Message::End), (9, Message::Interrupted)]);
    }

    #[test]
    fn a_list_that_ends_with_an_error_is_not_complete() {
        let end = request(DONE, 0, 9, &(-(Errno::EMSGSIZE as i32)).to_ne_bytes());
        assert_eq!(read(&end), [(9, Message::Result(Err(Errno::EMSGSIZE)))]);
    }

    #[test]
    fn a_message_that_is_cut_off_is_left_out() {
        let whole = add(7, 2, address("192.0.2.10"), &AddressOptions::default());
        for length in 0..whole.len() {
            assert_eq!(read(&whole[..length]), [], "{length}");
        }
        assert_eq!(read(&[0; 64]), []);
    }
}
