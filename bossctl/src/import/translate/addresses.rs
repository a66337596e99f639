//! `[[address]]`: the virtual addresses, each on the interface that it has today.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use control::report::TO_FILL_IN;
use keepalived_conf::finding::Kind;
use keepalived_conf::model::{Address, Preferred};

use super::findings::{Findings, quoted};
use super::jobs::{Job, Share};
use super::members::Known;
use super::names::interface_name;
use super::toml::Section;

/// The sections of a cluster.
pub(super) struct Addresses {
    /// For cluster.toml.
    pub(super) common: Vec<Section>,
    /// For node.toml of each given server.
    pub(super) own: Vec<Vec<Section>>,
    /// The interfaces that have addresses, on each given server. boss watches them.
    pub(super) interfaces: Vec<BTreeSet<String>>,
}

/// An address of the cluster.
struct Virtual {
    ip: IpAddr,
    /// As cluster.toml has it.
    text: String,
    options: Options,
    /// Where each given server has it.
    spots: Vec<Option<Spot>>,
}

#[derive(Clone, PartialEq, Eq)]
struct Spot {
    interface: Option<String>,
    label: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Options {
    broadcast: bool,
    preferred: Option<bool>,
}

pub(super) fn of(job: &Job<'_>, members: &[Known], findings: &mut Findings) -> Addresses {
    let servers = job.shares.len();
    let mut own = vec![Vec::new(); servers];
    let mut interfaces = vec![BTreeSet::new(); servers];
    let mut common = Vec::new();
    for group in grouped(all(job, members, findings)) {
        let addresses: Vec<_> = group.iter().map(|it| it.text.clone()).collect();
        let Virtual { options, spots, .. } = &group[0];
        let spots: Vec<_> = spots.iter().flatten().collect();
        for (interfaces, spot) in interfaces.iter_mut().zip(&spots) {
            interfaces.extend(spot.interface.clone());
        }
        let mut section = Section::new("[[address]]").with("address", addresses);
        if spots.iter().all(|spot| *spot == spots[0]) {
            section = spots[0].add_to(section);
        } else {
            for (own, spot) in own.iter_mut().zip(&spots) {
                own.push(spot.add_to(section.clone()));
            }
        }
        let section = if common.is_empty() { section.comment(WATCHED) } else { section };
        let section = section.with_some("broadcast", options.broadcast.then_some(true));
        common.push(section.with_some("preferred", options.preferred));
    }
    if common.is_empty() {
        common.extend(to_fill_in(job, &mut interfaces));
    }
    Addresses { common, own, interfaces }
}

/// Returns a section for a job whose files have only placeholders for its addresses. Beside a real
/// address, a placeholder has never had an effect.
fn to_fill_in(job: &Job<'_>, interfaces: &mut [BTreeSet<String>]) -> Option<Section> {
    let written: BTreeSet<_> =
        job.instances().flat_map(|it| &it.placeholders).map(|it| it.value.as_str()).collect();
    if written.is_empty() {
        return None;
    }
    let text =
        |written: &str| format!("{TO_FILL_IN}the virtual address: the file has only {written}");
    let section = Section::new("[[address]]").comment(WATCHED);
    let section = section.with("address", written.into_iter().map(text).collect::<Vec<_>>());
    let first = job.shares[0].interfaces();
    let is_same = first.len() == 1 && job.shares.iter().all(|share| share.interfaces() == first);
    let Some(interface) = first.first().filter(|_| is_same) else { return Some(section) };
    let name = interface_name(interface);
    for covered in interfaces {
        covered.insert(name.clone());
    }
    Some(section.with("interface", name))
}

/// Puts addresses with the same keys together. No group is empty.
fn grouped(all: Vec<Virtual>) -> Vec<Vec<Virtual>> {
    let mut groups: Vec<Vec<Virtual>> = Vec::new();
    for address in all {
        let mut same = groups
            .iter_mut()
            .filter(|group| group[0].options == address.options && group[0].spots == address.spots);
        match same.next() {
            Some(group) => group.push(address),
            None => groups.push(vec![address]),
        }
    }
    groups
}

/// Returns the addresses of all servers, in the order of the files.
fn all(job: &Job<'_>, members: &[Known], findings: &mut Findings) -> Vec<Virtual> {
    let owners = members.iter().filter_map(|it| Some((it.address.ok()?, it.name.as_str())));
    let owners: BTreeMap<_, _> = owners.collect();
    let mut all: Vec<Virtual> = Vec::new();
    let mut known: BTreeMap<IpAddr, usize> = BTreeMap::new();
    for (server, share) in job.shares.iter().enumerate() {
        for address in share.instances.iter().flat_map(|instance| &instance.addresses) {
            tell_words(address, findings);
            let index = known.get(&address.ip).copied().unwrap_or(all.len());
            if index == all.len() {
                let owner = owners.get(&address.ip).copied();
                if let Some(why) = refusal(address, owner, all.len()) {
                    let text = format!("{} is not taken over: {why}.", address.ip);
                    findings.add(Kind::Lost, text, [address.at.clone()]);
                    continue;
                }
                known.insert(address.ip, index);
                all.push(Virtual {
                    ip: address.ip,
                    text: text(address),
                    options: Options::of(address, findings),
                    spots: vec![None; job.shares.len()],
                });
            } else if all[index].text != text(address) {
                let text = format!(
                    "{} has several prefix lengths. The first one counts: {}.",
                    address.ip, all[index].text
                );
                findings.add(Kind::New, text, [address.at.clone()]);
            }
            all[index].spots[server].get_or_insert_with(|| Spot::of(address, findings));
        }
    }
    for address in &mut all {
        complete(address, job, findings);
    }
    tell_link_local(job, findings);
    all
}

/// VRRP for IPv6 does not work without a link-local address.
fn tell_link_local(job: &Job<'_>, findings: &mut Findings) {
    let is_link_local = |ip: IpAddr| matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
    if job.addresses().any(|it| it.ip.is_ipv6() && !is_link_local(it.ip)) {
        for address in job.addresses().filter(|it| is_link_local(it.ip)) {
            let text = format!(
                "VRRP needs a link-local address such as {}, and boss does not. Remove it, unless \
                 hosts use it, for example as their gateway.",
                address.ip
            );
            findings.add(Kind::Note, text, [address.at.clone()]);
        }
    }
}

/// Gives an address to the servers whose files do not have it.
fn complete(address: &mut Virtual, job: &Job<'_>, findings: &mut Findings) {
    let mut known = address.spots.iter().zip(&job.shares);
    let Some((usual, from)) = known.find_map(|(spot, share)| Some((spot.clone()?, share))) else {
        return;
    };
    for (spot, share) in address.spots.iter_mut().zip(&job.shares) {
        if spot.is_none() {
            let text = format!(
                "{} is not in the file of {}. Now each server of the cluster takes it.",
                address.ip, share.site.name
            );
            findings.add(Kind::New, text, [share.instances[0].at.clone()]);
            *spot = Some(usual.on_other_server(from, share));
        }
    }
}

impl Spot {
    /// An address on the interface of its instance goes to the interface of the other server's instance.
    fn on_other_server(&self, from: &Share<'_>, to: &Share<'_>) -> Self {
        let name = |share: &Share<'_>| {
            share.instances[0].interface.as_ref().map(|it| interface_name(&it.value))
        };
        match (name(from), name(to)) {
            (Some(old), Some(new)) if self.interface.as_ref() == Some(&old) => {
                let label = self.label.as_ref().map(|label| label.replacen(&old, &new, 1));
                Self { interface: Some(new), label: label.filter(|it| it.len() <= LONGEST_LABEL) }
            }
            _ => self.clone(),
        }
    }

    fn of(address: &Address, findings: &mut Findings) -> Self {
        let fits = |label: &String| address.ip.is_ipv4() && label.len() <= LONGEST_LABEL;
        let label = address.label.clone().filter(fits);
        let Some(interface) = &address.interface else { return Self { interface: None, label } };
        // `eth0:1` is the name that ifconfig shows for an address with this label.
        let Some((real, _)) = interface.split_once(':') else {
            return Self { interface: Some(interface_name(interface)), label };
        };
        let text = format!(
            "There is no interface {interface}, only an address with this label on {real}."
        );
        findings.add(Kind::Repaired, text, [address.at.clone()]);
        let label = label.or(Some(interface.clone())).filter(fits);
        Self { interface: Some(interface_name(real)), label }
    }

    fn add_to(&self, section: Section) -> Section {
        let section = section.with_some("interface", self.interface.clone());
        section.with_some("label", self.label.clone())
    }
}

impl Options {
    fn of(address: &Address, findings: &mut Findings) -> Self {
        Self { broadcast: broadcast(address, findings), preferred: preferred(address, findings) }
    }
}

fn broadcast(address: &Address, findings: &mut Findings) -> bool {
    let (Some(written), IpAddr::V4(ip)) = (&address.broadcast, address.ip) else { return false };
    let has_last = (1..=30).contains(&address.prefix);
    let last = has_last.then(|| Ipv4Addr::from_bits(ip.to_bits() | (u32::MAX >> address.prefix)));
    if last.is_some_and(|last| written == "+" || written.parse::<Ipv4Addr>() == Ok(last)) {
        return true;
    }
    if written != "+" {
        let text = format!(
            "`brd {written}` is not the last address of the network of {}, and boss sets no other \
             one. If it is needed, write `broadcast = true` and the right prefix length.",
            text(address)
        );
        findings.add(Kind::Lost, text, [address.at.clone()]);
    }
    false
}

/// keepalived does not use an address that stands alone for new connections.
fn preferred(address: &Address, findings: &mut Findings) -> Option<bool> {
    let written = address.preferred.filter(|_| address.ip.is_ipv6())?;
    if let Preferred::Seconds(seconds @ 1..) = written {
        let text = format!(
            "`preferred_lft {seconds}` ended the use of {} for new connections after that time. \
             boss has no such limit.",
            address.ip
        );
        findings.add(Kind::New, text, [address.at.clone()]);
    }
    let is_preferred = written != Preferred::Seconds(0);
    // Otherwise it is what boss does without the key.
    (is_preferred == (address.prefix == 128)).then_some(is_preferred)
}

/// Names the words that have no key.
fn tell_words(address: &Address, findings: &mut Findings) {
    if address.is_untracked {
        let text = "boss watches the interface of each address, also with `no_track`: while it is \
                    down, the server cannot be the boss.";
        findings.add(Kind::New, text, [address.at.clone()]);
    }
    let lost = address.others.iter().map(String::as_str);
    let lost: Vec<_> = lost.filter(|words| !WITHOUT_EFFECT.contains(words)).collect();
    if !lost.is_empty() {
        let text = format!(
            "{} of {} has no counterpart. If it is needed, set the address in a hook (man \
             boss-hooks).",
            quoted(lost),
            address.ip
        );
        findings.add(Kind::Lost, text, [address.at.clone()]);
    }
}

fn text(address: &Address) -> String {
    let longest = if address.ip.is_ipv4() { 32 } else { 128 };
    let Address { ip, prefix, .. } = address;
    if *prefix == longest { ip.to_string() } else { format!("{ip}/{prefix}") }
}

/// Returns why boss does not accept an address. `owner` is the member that has it by itself.
fn refusal(address: &Address, owner: Option<&str>, before: usize) -> Option<String> {
    let (ip, prefix) = (address.ip, address.prefix);
    let is_network = |ip: Ipv4Addr| {
        (1..=30).contains(&prefix) && ip.to_bits().checked_shl(prefix.into()) == Some(0)
    };
    let is_last = |ip: Ipv4Addr| is_network(!ip);
    if let Some(owner) = owner {
        return Some(format!("it is the own address of {owner}, and only others can move"));
    }
    let why = match ip {
        _ if prefix == 0 => "its prefix has no length",
        ip if ip.is_unspecified() => "it means every address of a host",
        ip if ip.is_multicast() => "it is a multicast address",
        ip if ip.is_loopback() => "it is only reachable on its own host",
        IpAddr::V4(ip) if ip.is_broadcast() || is_last(ip) => "it is a broadcast address",
        IpAddr::V4(ip) if is_network(ip) => "it is the address of a network, not of a host",
        IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some() => "it is an IPv4 address in another form",
        _ if before >= MOST_ADDRESSES => {
            "a cluster has at most 64 addresses. Route a prefix to one of them"
        }
        IpAddr::V4(_) | IpAddr::V6(_) => return None,
    };
    Some(why.to_owned())
}

const WATCHED: &str = "While its interface is down, a server cannot be the boss.";
/// They say what happens anyway.
const WITHOUT_EFFECT: [&str; 2] = ["scope global", "-nodad"];
const LONGEST_LABEL: usize = 15;
/// The limit of cluster.toml.
const MOST_ADDRESSES: usize = 64;
