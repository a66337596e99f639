//! `[[address]]`: the virtual addresses, which the boss has.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;

use election::{Address, NodeId};

use super::Config;
use super::changes::listed;
use super::check::Head;
use super::error::quoted;
use super::file::Table;
use super::problems::{Located, Location, Problems};
use super::values::Mistake;

/// Addresses that move with the boss.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AddressConfig {
    /// At least one. None occurs twice in a configuration, and none is that of a member.
    pub addresses: Vec<VirtualIp>,
    /// The interface that gets them; `None` for the one that has the address of this member.
    pub interface: Option<String>,
    pub options: AddressOptions,
}

/// How the kernel treats the addresses of a section.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AddressOptions {
    /// The label of the IPv4 addresses.
    pub label: Option<String>,
    /// Whether the IPv4 addresses also receive what is sent to the last address of their network.
    pub broadcast: bool,
    /// Whether connections from this host can come from the IPv6 addresses; `None` for only those
    /// whose prefix covers other addresses too.
    pub preferred: Option<bool>,
}

/// An address with the length of its prefix. It is written as `192.0.2.10/32`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct VirtualIp {
    pub ip: IpAddr,
    pub prefix: u8,
}

impl Config {
    /// Returns the virtual addresses of all sections.
    pub fn virtual_ips(&self) -> impl Iterator<Item = IpAddr> {
        let all = self.addresses.iter().flat_map(|section| &section.addresses);
        all.map(|address| address.ip)
    }
}

impl VirtualIp {
    /// Returns the last address of its network, which reaches all its hosts; `None` for an IPv6
    /// address, or if the network has none (RFC 3021).
    pub fn broadcast(&self) -> Option<Ipv4Addr> {
        let IpAddr::V4(ip) = self.ip else { return None };
        (self.prefix <= 30).then(|| (ip.to_bits() | (u32::MAX >> self.prefix)).into())
    }

    /// Returns whether each link has its own address with this number.
    pub fn is_link_local(&self) -> bool {
        match self.ip {
            IpAddr::V4(ip) => ip.is_link_local(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        }
    }

    /// Returns whether the prefix covers this address only.
    pub fn is_alone(&self) -> bool {
        self.prefix == longest_prefix(self.ip)
    }
}

impl fmt::Display for VirtualIp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.ip, self.prefix)
    }
}

impl FromStr for VirtualIp {
    type Err = NotAnAddress;

    /// Without a prefix length, the prefix covers the address only.
    fn from_str(text: &str) -> Result<Self, NotAnAddress> {
        let (ip, prefix) = match text.split_once('/') {
            Some((ip, prefix)) => (ip, Some(prefix)),
            None => (text, None),
        };
        let ip: IpAddr = ip.parse().map_err(|_| NotAnAddress)?;
        let longest = longest_prefix(ip);
        let prefix = prefix.map_or(Ok(longest), str::parse).map_err(|_| NotAnAddress)?;
        if (1..=longest).contains(&prefix) { Ok(Self { ip, prefix }) } else { Err(NotAnAddress) }
    }
}

/// The text is not an address with a possible prefix length.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NotAnAddress;

pub(super) fn check_addresses(
    tables: &[Table<'_>],
    members: &[Head],
    problems: &mut Problems<'_>,
) -> Vec<AddressConfig> {
    let mut known = BTreeMap::new();
    let checked = tables.iter().filter_map(|table| {
        let given = table.words("address", problems);
        if let (Some(at), None) = (table.at(), table.value("address")) {
            let help = "add address = [\"192.0.2.10\"]";
            problems.add(at, Mistake::new("[[address]] has no `address`", help));
        }
        let interface = table.string("interface", parse_interface, problems);
        let label = table.string("label", parse_label, problems);
        let broadcast = table.boolean("broadcast", problems);
        let preferred = table.boolean("preferred", problems);
        let given = given?;
        if given.value.is_empty() {
            let help = "write address = [\"192.0.2.10\"], or remove the section";
            problems.add(&given.at, Mistake::new("`address` is empty", help));
        }
        let addresses = check_list(given.value, members, &mut known, problems);
        let for_ipv4 = [
            ("label", label.as_ref().map(|given| &given.at)),
            ("broadcast", broadcast.as_ref().map(|given| &given.at)),
        ];
        let for_ipv6 = [("preferred", preferred.as_ref().map(|given| &given.at))];
        if !addresses.is_empty() {
            if addresses.iter().all(|address| address.ip.is_ipv6()) {
                refuse(&for_ipv4, "IPv6", problems);
            } else if addresses.iter().all(|address| address.ip.is_ipv4()) {
                refuse(&for_ipv6, "IPv4", problems);
            }
        }
        if let Some(Located { value: true, at }) = &broadcast
            && addresses.iter().any(|address| address.ip.is_ipv4())
            && addresses.iter().all(|address| address.broadcast().is_none())
            && !problems.has_run
        {
            let message = "`broadcast` has no effect on an address without a network";
            let help = "add the length of the prefix, as in \"192.0.2.10/24\", or remove the key";
            problems.add(at, Mistake::new(message, help));
        }
        Some(AddressConfig {
            addresses,
            interface: interface.map(|given| given.value.to_owned()),
            options: AddressOptions {
                label: label.map(|given| given.value.to_owned()),
                broadcast: broadcast.is_some_and(|given| given.value),
                preferred: preferred.map(|given| given.value),
            },
        })
    });
    checked.collect()
}

/// Refuses these keys, if they are given, because the section has only addresses of this family.
fn refuse(keys: &[(&str, Option<&Location>)], family: &str, problems: &mut Problems<'_>) {
    for (key, at) in keys {
        let Some(at) = at else { continue };
        let message = format!("`{key}` has no effect on {family} addresses");
        problems.add(at, Mistake::new(message, "remove it"));
    }
}

/// Checks the addresses of one section. `known` are those of the sections before.
fn check_list(
    given: Vec<Located<&str>>,
    members: &[Head],
    known: &mut BTreeMap<IpAddr, Location>,
    problems: &mut Problems<'_>,
) -> Vec<VirtualIp> {
    let mut addresses = Vec::new();
    for Located { value: text, at } in given {
        let parsed = parse_address(text).and_then(|address| of_no_member(address, members));
        let parsed = if problems.has_run { parsed } else { parsed.and_then(not_for_broadcasts) };
        let Some(Located { value: address, at }) = problems.accept(parsed, at) else { continue };
        if let Some(first) = known.get(&address.ip) {
            let message =
                format!("{} is already on {}", address.ip, problems.line_from(&at, first));
            problems.add(&at, Mistake::new(message, "remove one of the two"));
        } else if known.len() == MOST_ADDRESSES {
            let message = format!("there are more than {MOST_ADDRESSES} virtual addresses");
            problems.add(&at, Mistake::new(message, "route a prefix to one of them instead"));
            break;
        } else {
            known.insert(address.ip, at);
            addresses.push(address);
        }
    }
    addresses
}

fn parse_address(text: &str) -> Result<VirtualIp, Mistake> {
    let address: VirtualIp = text.parse().map_err(|NotAnAddress| {
        let help = "write \"192.0.2.10\" or \"2001:db8::10\", or with the length of a prefix, \
                    \"192.0.2.10/24\"";
        Mistake::new(format!("{} is not an address", quoted(text)), help)
    })?;
    let VirtualIp { ip, prefix } = address;
    let why = match ip {
        ip if ip.is_unspecified() => "means every address of a host",
        ip if ip.is_multicast() => "is a multicast address",
        ip if ip.is_loopback() => "is only reachable on its own host",
        IpAddr::V4(ip) if ip.is_broadcast() => "is a broadcast address",
        IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some() => "is an IPv4 address in another form",
        // The two addresses of a /31 are both those of hosts (RFC 3021).
        IpAddr::V4(ip) if prefix <= 30 && ip.to_bits() << prefix == 0 => {
            "is the address of a network, not of a host"
        }
        IpAddr::V4(_) | IpAddr::V6(_) => return Ok(address),
    };
    let help = "write the address that clients connect to";
    Err(Mistake::new(format!("{} {why}", quoted(text)), help))
}

fn not_for_broadcasts(address: VirtualIp) -> Result<VirtualIp, Mistake> {
    if address.broadcast().is_none_or(|last| last != address.ip) {
        return Ok(address);
    }
    let message = format!("{address} is the broadcast address of its network");
    Err(Mistake::new(message, "write the address that clients connect to"))
}

/// Refuses a virtual address in `[node] listen`: a server could not start before it is boss.
pub(super) fn check_listen(
    node: &Table<'_>,
    addresses: &[AddressConfig],
    problems: &mut Problems<'_>,
) {
    let Some(Located { value, at }) = node.value("listen") else { return };
    let Some(listen) = value.as_str().and_then(|text| text.parse::<SocketAddr>().ok()) else {
        return;
    };
    let mut all = addresses.iter().flat_map(|section| &section.addresses);
    if all.any(|address| address.ip == listen.ip()) && !problems.has_run {
        let message = format!("{} is a virtual address, which only the boss has", listen.ip());
        problems.add(&at, Mistake::new(message, "listen on the server's own address"));
    }
}

/// If a member used the address itself, it would lose its connections when the boss moves.
fn of_no_member(address: VirtualIp, members: &[Head]) -> Result<VirtualIp, Mistake> {
    let has_it = |head: &&Head| matches!(&head.address, Some(Address::Ip(theirs)) if theirs.ip() == address.ip);
    let Some(head) = members.iter().find(has_it) else { return Ok(address) };
    let name = head.name.as_ref().map_or("a member", NodeId::as_str);
    Err(Mistake::new(
        format!("{} is the own address of {name}", address.ip),
        "use an address that no server has by itself",
    ))
}

/// Parses the name of a network interface, by the kernel's rule.
pub(super) fn parse_interface(text: &str) -> Result<&str, Mistake> {
    let is_odd = |char: char| char.is_whitespace() || char.is_control() || "/:".contains(char);
    let fits = (1..=LONGEST_NAME).contains(&text.len()) && !["all", "default"].contains(&text);
    if fits && !text.contains(is_odd) && !text.starts_with('.') {
        return Ok(text);
    }
    let message = format!("{} is not the name of an interface", quoted(text));
    Err(Mistake::new(message, "ip link lists the names, such as \"eth0\""))
}

fn parse_label(text: &str) -> Result<&str, Mistake> {
    let fits = (1..=LONGEST_NAME).contains(&text.len());
    if fits && text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(text);
    }
    let help = format!("a label has 1 to {LONGEST_NAME} letters, as in \"eth0:web\"");
    Err(Mistake::new(format!("{} is not a label", quoted(text)), help))
}

fn longest_prefix(ip: IpAddr) -> u8 {
    if ip.is_ipv4() { 32 } else { 128 }
}

/// The keys of all sections, for the comparison of two configurations.
pub(super) fn values(all: &[AddressConfig]) -> [(&'static str, Option<String>); 5] {
    let addresses = |one: &AddressConfig| {
        let texts: Vec<_> = one.addresses.iter().map(ToString::to_string).collect();
        Some(texts.join(", "))
    };
    [
        ("address.address", listed(all, addresses)),
        ("address.interface", listed(all, |one| one.interface.clone())),
        ("address.label", listed(all, |one| one.options.label.clone())),
        ("address.broadcast", listed(all, |one| one.options.broadcast.then(|| "true".to_owned()))),
        ("address.preferred", listed(all, |one| one.options.preferred.map(|it| it.to_string()))),
    ]
}

/// Each is announced to the neighbours again and again.
const MOST_ADDRESSES: usize = 64;
/// `IFNAMSIZ` of netdevice(7), less the final NUL.
const LONGEST_NAME: usize = 15;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_without_a_prefix_length_stands_alone() {
        for (text, whole, alone) in [
            ("192.0.2.10", "192.0.2.10/32", true),
            ("192.0.2.10/24", "192.0.2.10/24", false),
            ("2001:db8::10", "2001:db8::10/128", true),
            ("2001:db8::10/64", "2001:db8::10/64", false),
        ] {
            let address = parse_address(text).expect(text);
            assert_eq!((address.to_string().as_str(), address.is_alone()), (whole, alone));
            assert_eq!(whole.parse(), Ok(address));
        }
    }

    #[test]
    fn the_last_address_of_a_network_reaches_all_its_hosts() {
        let broadcast = |text| parse_address(text).expect(text).broadcast();
        assert_eq!(broadcast("192.0.2.10/24"), Some(Ipv4Addr::new(192, 0, 2, 255)));
        assert_eq!(broadcast("192.0.2.10/28"), Some(Ipv4Addr::new(192, 0, 2, 15)));
        for alone in ["192.0.2.10", "192.0.2.10/31", "2001:db8::10/64"] {
            assert_eq!(broadcast(alone), None, "{alone}");
        }
    }

    #[test]
    fn an_address_that_no_client_can_connect_to_is_refused() {
        for wrong in [
            "",
            "eth0",
            "192.0.2",
            "192.0.2.10/",
            "192.0.2.10/33",
            "192.0.2.10/0",
            "2001:db8::10/129",
            "192.0.2.10:80",
            "0.0.0.0",
            "::",
            "127.0.0.1",
            "::1",
            "224.0.0.18",
            "ff02::1",
            "255.255.255.255",
            "::ffff:192.0.2.10",
            "192.0.2.0/24",
        ] {
            assert!(parse_address(wrong).is_err(), "{wrong}");
        }
        assert!(parse_address("192.0.2.0").is_ok() && parse_address("192.0.2.10/31").is_ok());
    }

    #[test]
    fn interfaces_have_names_that_the_kernel_accepts() {
        for good in ["eth0", "enp5s0f1np1", "br-web", "eth0.100"] {
            assert_eq!(parse_interface(good), Ok(good));
        }
        for wrong in ["", "eth0:1", "a b", "a/b", "..", "sixteen-letters-", "default"] {
            assert!(parse_interface(wrong).is_err(), "{wrong}");
        }
    }
}
