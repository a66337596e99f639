//! `vrrp_instance`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use crate::finding::{Kind, quote};
use crate::keywords::{AUTHENTICATION, VRRP_INSTANCE};
use crate::model::{Address, Instance};
use crate::place::{Given, Place};
use crate::tree::Statement;

use super::arrange::Block;
use super::global::{self, Globals};
use super::lines::{Line, Lines};
use super::preference::Rank;
use super::remarks::Remarks;
use super::track::{self, Tracked};
use super::{address, command, list, numbers};

/// Returns an instance without its trackers, and their names.
pub(super) fn read(
    block: &Block,
    globals: &Globals,
    remarks: &mut Remarks,
) -> (Instance, Vec<Tracked>) {
    let name = block.name(remarks);
    let mut lines = Lines::of(VRRP_INSTANCE, block.title(), &block.lines, remarks);
    tell_authentication(&mut lines, remarks);
    let interface = interface(&mut lines, "interface", remarks);
    let interface = interface.or_else(|| globals.interface.clone());
    let strict = lines.take_switch("strict_mode", globals.strict.as_ref(), remarks);
    let rank = Rank::take(&mut lines, remarks);
    let own_address = own_address(&mut lines, remarks);
    let lists = lines.take_all("unicast_peer");
    let mut unknown_peers = Vec::new();
    let peers = lists.iter().flat_map(|line| address::peers(line, &mut unknown_peers, remarks));
    let peers = peers.collect();
    let mut placeholders = Vec::new();
    let addresses = addresses(&mut lines, interface.as_ref(), &mut placeholders, remarks);
    let version = version(&mut lines, &addresses, own_address.as_ref(), globals, remarks);
    let own_mac = lines.take("use_vmac", remarks);
    let own_mac = lines.take("use_vmac_addr", remarks).or(own_mac);
    let tracked = track::take(&mut lines, remarks);
    let instance = Instance {
        at: block.head.at.clone(),
        router: router(&mut lines, &block.head, remarks),
        priority: rank.priority,
        preempt: rank.preempt(&mut lines, strict.is_some(), remarks),
        priority_at: rank.priority_at,
        master: rank.master,
        advert: advert(&mut lines, version, remarks),
        routes: statements(&mut lines, "virtual_routes", remarks),
        rules: statements(&mut lines, "virtual_rules", remarks),
        trackers: Vec::new(),
        watches_interface: lines.take("dont_track_primary", remarks).is_none(),
        scripts: command::of_events(&mut lines, globals.user.as_ref(), remarks),
        mail: lines.take_switch("smtp_alert", globals.mail.as_ref(), remarks),
        closed: closed(&mut lines, strict.as_ref(), version, rank.priority, remarks),
        own_mac: own_mac.map(|line| line.statement.at),
        name,
        interface,
        own_address,
        peers,
        unknown_peers,
        addresses,
        placeholders,
    };
    let may_be_empty = lines.take("no_virtual_ipaddress", remarks).is_some();
    let needs_address = !may_be_empty && (version == 3 || strict.is_some());
    refuse(&instance, strict.is_some(), needs_address, remarks);
    lines.keep(Some(&instance.name), remarks);
    (instance, tracked)
}

/// Says why keepalived does not start with an instance.
fn refuse(instance: &Instance, is_strict: bool, needs_address: bool, remarks: &mut Remarks) {
    let Instance { name, at, peers, .. } = instance;
    let interface = instance.interface.as_ref().filter(|given| !is_placeholder(&given.value));
    if interface.is_none() && (peers.is_empty() || instance.own_address.is_none()) {
        remarks.refuse(format!("`vrrp_instance {name}` has no interface."), at);
    }
    if instance.addresses.is_empty() && needs_address {
        remarks.refuse(format!("`vrrp_instance {name}` has no virtual address."), at);
    }
    if let Some(peer) = peers.first().filter(|_| is_strict) {
        remarks.refuse("strict mode has no `unicast_peer`.", &peer.at);
    }
}

/// Reads `authentication` only for what is wrong with it. The password is not needed.
fn tell_authentication(lines: &mut Lines, remarks: &mut Remarks) {
    for line in lines.take_all("authentication") {
        let inside = line.statement.block.as_deref().unwrap_or_default();
        Lines::of(AUTHENTICATION, "authentication".to_owned(), inside, remarks);
        lines.put_back(line);
    }
}

/// Returns the name of an interface, or what stands in its place.
pub(super) fn interface(
    lines: &mut Lines,
    keyword: &str,
    remarks: &mut Remarks,
) -> Option<Given<String>> {
    let line = lines.take(keyword, remarks)?;
    let written = line.value(remarks)?;
    if is_placeholder(written) {
        let text =
            format!("{} names no interface. Write its name there.", quote(&line.statement.text));
        remarks.add(Kind::Repaired, text, line.at());
        let value = line.statement.words[1..].join(" ").chars().take(LONGEST_PLACEHOLDER).collect();
        return Some(Given { value, at: line.statement.at });
    }
    line.name_others(2, remarks);
    let name = written.split([':', '@']).next().unwrap_or_default();
    if name != written {
        let text = format!("There is no interface {}. It was read as `{name}`.", quote(written));
        remarks.add(Kind::Repaired, text, line.at());
    }
    Some(Given { value: name.to_owned(), at: line.at().clone() })
}

/// Returns whether there can be no interface with this name.
fn is_placeholder(name: &str) -> bool {
    name.contains(['<', '>', '$', '{', '[', '%'])
        || name.contains("INTERFACE")
        || name.len() > LONGEST_INTERFACE
}

const LONGEST_INTERFACE: usize = 15;
/// Each address has a copy.
const LONGEST_PLACEHOLDER: usize = 64;

/// Returns the number that all servers of an instance have in common.
fn router(lines: &mut Lines, head: &Statement, remarks: &mut Remarks) -> Option<Given<u8>> {
    let line = lines.take("virtual_router_id", remarks);
    let at = line.as_ref().map_or(&head.at, Line::at);
    let number = line.as_ref().and_then(|line| line.only_value(remarks)).and_then(numbers::split);
    let is_whole = |(_, rest): &(i64, &str)| rest.is_empty();
    let id = number.filter(is_whole).and_then(|(id, _)| u8::try_from(id).ok());
    let id = id.filter(|id| *id > 0);
    if id.is_none() {
        let text = format!("{} has no `virtual_router_id` from 1 to 255.", quote(&head.text));
        remarks.refuse(text, at);
    }
    id.map(|value| Given { value, at: at.clone() })
}

/// `unicast_src_ip` is about the same as `mcast_src_ip`.
fn own_address(lines: &mut Lines, remarks: &mut Remarks) -> Option<Given<IpAddr>> {
    let mut take = |keyword| {
        let line = lines.take(keyword, remarks)?;
        address::plain(line.only_value(remarks)?, line.at(), remarks)
    };
    let multicast = take("mcast_src_ip");
    take("unicast_src_ip").or(multicast)
}

fn addresses(
    lines: &mut Lines,
    interface: Option<&Given<String>>,
    placeholders: &mut Vec<Given<String>>,
    remarks: &mut Remarks,
) -> Vec<Address> {
    let mut addresses: Vec<Address> = Vec::new();
    let mut known = BTreeSet::new();
    for keyword in ["virtual_ipaddress", "virtual_ipaddress_excluded"] {
        let lists = lines.take_all(keyword);
        let read = |line| address::virtual_addresses(line, placeholders, remarks);
        let written: Vec<_> = lists.iter().flat_map(read).collect();
        for mut address in written {
            let usual = || interface.map(|interface| interface.value.clone());
            address.interface = address.interface.or_else(usual);
            if !known.insert((address.ip, address.interface.clone())) {
                remarks.add(Kind::Note, format!("{} occurs twice.", address.ip), &address.at);
                continue;
            }
            let is_other = |first: &Address| first.ip.is_ipv4() != address.ip.is_ipv4();
            if keyword == "virtual_ipaddress" && addresses.first().is_some_and(is_other) {
                let text = "`virtual_ipaddress` has addresses of both IPv4 and IPv6. keepalived leaves \
                            out those that are not like the first one. Now the server has them too.";
                remarks.add(Kind::New, text, &address.at);
            }
            addresses.push(address);
        }
    }
    addresses
}

/// Returns the version of the protocol. Addresses of IPv6 need the later one.
fn version(
    lines: &mut Lines,
    addresses: &[Address],
    own: Option<&Given<IpAddr>>,
    globals: &Globals,
    remarks: &mut Remarks,
) -> i64 {
    let own = own.map(|own| own.value);
    let is_ipv6 = addresses.first().map(|it| it.ip).or(own).is_some_and(|ip| ip.is_ipv6());
    let written = global::version(lines, "version", remarks);
    if is_ipv6 { 3 } else { written.unwrap_or(globals.version) }
}

/// Returns `advert_int` as keepalived uses it, because that is how fast another server takes over.
fn advert(lines: &mut Lines, version: i64, remarks: &mut Remarks) -> Duration {
    let line = lines.take("advert_int", remarks);
    let time = line.as_ref().and_then(|line| numbers::time(line, remarks));
    // keepalived ignores anything else.
    let usual = Duration::from_millis(10)..=Duration::from_secs(255);
    let time = time.filter(|time| usual.contains(&time.number));
    let (Some(line), Some(time)) = (line, time) else { return Duration::from_secs(1) };
    let (step, most): (u64, u32) = if version == 3 { (10, 4095) } else { (1000, 255) };
    let steps = (time.number.as_millis() + u128::from(step) / 2) / u128::from(step);
    let steps = u32::try_from(steps).unwrap_or(most).clamp(1, most);
    let used = Duration::from_millis(step) * steps;
    if version != 3 && time.number.subsec_nanos() != 0 {
        let text = format!(
            "{} is {used:?} to keepalived: only `vrrp_version 3` has fractions of a second.",
            quote(&line.statement.text)
        );
        remarks.add(Kind::Note, text, line.at());
    }
    used
}

/// Returns why keepalived drops packets to the addresses.
fn closed(
    lines: &mut Lines,
    strict: Option<&Place>,
    version: i64,
    priority: u8,
    remarks: &mut Remarks,
) -> Option<Place> {
    let accept = lines.take("accept", remarks);
    let no_accept = lines.take("no_accept", remarks).map(|line| line.statement.at);
    // Version 2 has no exception from strict mode.
    let strict = strict.filter(|_| accept.is_none() || version == 2);
    // With this priority, a server has the addresses as its own.
    no_accept.or_else(|| strict.cloned()).filter(|_| priority < 255)
}

fn statements(lines: &mut Lines, keyword: &str, remarks: &mut Remarks) -> Vec<Statement> {
    lines.take_all(keyword).iter().flat_map(|line| list::items(line, remarks)).collect()
}
