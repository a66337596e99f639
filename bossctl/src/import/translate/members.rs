//! The servers of a cluster: their names, addresses and priorities.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use control::report::TO_FILL_IN;
use keepalived_conf::finding::Kind;
use keepalived_conf::model::Instance;
use keepalived_conf::place::{Given, Place};

use super::findings::{Findings, listed, quoted};
use super::jobs::{Job, Share, Site};
use super::names::{ServerNames, host_name, is_name};
use super::toml::Section;
use crate::import::host::Host;
use crate::import::plan::{ImportedMember, Source};

/// A server of a cluster, as far as it is known.
pub(super) struct Known {
    pub(super) name: String,
    pub(super) address: Result<IpAddr, Unknown>,
    pub(super) priority: Option<u8>,
    /// The line that names it.
    at: Option<Place>,
}

/// Why no file has an address that the others can connect to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Unknown {
    Multicast,
    /// keepalived takes the address of its interface.
    OfInterface,
    /// Every file has the same peers, which are all servers.
    OneOfThePeers,
    /// The one in the file works on a single interface only.
    LinkLocal,
    /// The file was made from a template that was not filled in.
    Placeholder,
}

/// Returns the given servers with their names. A file that was given twice is one server.
pub(super) fn sites<'s>(
    sources: &'s [Source],
    host: &dyn Host,
    names: &mut ServerNames,
    findings: &mut Findings,
) -> Vec<Site<'s>> {
    let mut distinct: Vec<&'s Source> = Vec::new();
    for source in sources {
        if distinct.contains(&source) {
            let text = "This file was given twice and counts as one server. If it is for several \
                        servers, name them: `bossctl import keepalived NAME=FILE NAME=FILE`.";
            let first = source.server.instances.first();
            findings.add(Kind::Note, text, first.map(|instance| instance.at.clone()));
        } else {
            distinct.push(source);
        }
    }
    let wanted: Vec<_> = distinct.iter().map(|source| name_of(source, host)).collect();
    let names = names.of_given(&wanted);
    let is_invented = |index: &usize| wanted[*index].as_ref() != Some(&names[*index]);
    let invented: Vec<_> = (0..names.len()).filter(is_invented).collect();
    if !invented.is_empty() {
        let text = format!(
            "No file has a name for {} that boss can use. To choose one, import again with \
             `NAME=FILE`.",
            listed(&invented.iter().map(|index| names[*index].clone()).collect::<Vec<_>>())
        );
        let first = invented.iter().filter_map(|index| distinct[*index].server.instances.first());
        findings.add(Kind::Note, text, first.map(|instance| instance.at.clone()));
    }
    let own = host.name();
    let is_of_host = |(source, name): &(&&Source, &String)| {
        source.is_here && source.name.is_none() && **name == own
    };
    if let Some((source, _)) = distinct.iter().zip(&names).find(is_of_host) {
        let text = format!(
            "This file is that of this machine, so its server has the host name, {own}. To choose \
             another name, import again with `NAME=FILE`."
        );
        let first = source.server.instances.first();
        findings.add(Kind::Note, text, first.map(|instance| instance.at.clone()));
    }
    let sites = distinct.into_iter().zip(names);
    sites
        .map(|(source, name)| Site { name, is_here: source.is_here, server: &source.server })
        .collect()
}

fn name_of(source: &Source, host: &dyn Host) -> Option<String> {
    let of_host = source.is_here.then(|| host.name());
    // Most people write the same text on all servers, and mostly one that cannot be a name.
    let of_file = source.server.name.as_ref().map(|name| host_name(&name.value));
    [source.name.clone(), of_host, of_file].into_iter().flatten().find(|name| is_name(name))
}

/// Returns all members of a cluster: first those that have a file.
pub(super) fn of(
    job: &Job<'_>,
    host: &dyn Host,
    names: &mut ServerNames,
    findings: &mut Findings,
) -> Vec<Known> {
    let own = own_addresses(job, host, findings);
    let mut peers: BTreeMap<IpAddr, &Given<IpAddr>> = BTreeMap::new();
    let mut order = Vec::new();
    for peer in job.shares.iter().flat_map(|share| &leading(share).peers) {
        if peers.insert(peer.value, peer).is_none() {
            order.push(peer.value);
        }
    }
    let known: BTreeSet<_> = own.iter().flatten().copied().collect();
    let mut others: Vec<_> = order.into_iter().filter(|ip| !known.contains(ip)).collect();
    let leader = leading(&job.shares[0]);
    let mut why = match (leader.unknown_peers.is_empty(), peers.is_empty()) {
        (false, _) => Unknown::Placeholder,
        (_, true) => Unknown::Multicast,
        (_, false) => Unknown::OfInterface,
    };
    if known.is_empty() && others.len() == own.len() && own.len() > 1 {
        // Each list of peers has all servers, also the one that it is for.
        others.clear();
        why = Unknown::OneOfThePeers;
    }
    tell_same_address(job, &own, findings);
    let names_all = |share: &Share<'_>| leading(share).peers.len() + 1 == own.len();
    if known.len() == own.len() && job.shares.iter().all(names_all) {
        for ip in others.drain(..) {
            let text = format!(
                "{ip} is not the own address in any file, but each file has as many peers as there \
                 are other files. So it counts as another address of one of these servers, as behind \
                 NAT. If the others reach that server only there, write it as the `address` of the \
                 member, and the server's own one as `listen` in its file in nodes."
            );
            findings.add(Kind::New, text, peers.get(&ip).map(|peer| peer.at.clone()));
        }
    }
    let is_peer = |share: &Share<'_>, ip| leading(share).peers.iter().any(|it| it.value == ip);
    for ip in others.iter().filter(|ip| !job.shares.iter().all(|share| is_peer(share, **ip))) {
        let text = format!(
            "Only some files have the peer {ip}, which is now a member. If it is a second address \
             of another member, remove it and its file in nodes: a vote that never answers can cost \
             the majority."
        );
        findings.add(Kind::New, text, peers.get(ip).map(|peer| peer.at.clone()));
    }
    let of_files = job.shares.iter().zip(own).map(|(share, own)| {
        let written = leading(share).own_address.as_ref();
        let why = if written.is_some() { Unknown::LinkLocal } else { why };
        Known {
            name: share.site.name.clone(),
            address: own.ok_or(why),
            priority: Some(share.priority().min(HIGHEST)),
            at: Some(written.map_or(&leading(share).at, |own| &own.at).clone()),
        }
    });
    let mut members: Vec<_> = of_files.collect();
    members.extend(others.into_iter().map(|ip| Known {
        name: names.of_other(Some(ip)),
        address: if is_reachable(ip) { Ok(ip) } else { Err(Unknown::LinkLocal) },
        priority: None,
        at: peers.get(&ip).map(|peer| peer.at.clone()),
    }));
    // The given files can be those of the peers.
    let wanted = 1 + leader.peers.len() + leader.unknown_peers.len();
    let missing = wanted.saturating_sub(members.len());
    for (number, peer) in leader.unknown_peers.iter().take(missing).enumerate() {
        let (name, address) = (names.of_placeholder(number), Err(Unknown::Placeholder));
        members.push(Known { name, address, priority: None, at: Some(peer.at.clone()) });
    }
    let first = &members[0];
    if first.address == Err(Unknown::OfInterface) && job.shares.len() == 1 && members.len() > 2 {
        let text = format!(
            "No file has the address of {}. If it is one of those in `unicast_peer`, this server \
             is there twice: remove the other member, and its file in nodes.",
            first.name
        );
        findings.add(Kind::New, text, first.at.clone());
    }
    if members.len() == 1 {
        let address = Err(Unknown::Multicast);
        members.push(Known { name: names.of_other(None), address, priority: None, at: None });
    }
    tell_mixed_priorities(job, findings);
    tell_priorities(job, &members, findings);
    members
}

/// A file that was copied from another server can still have the address of that one.
fn tell_same_address(job: &Job<'_>, own: &[Option<IpAddr>], findings: &mut Findings) {
    for (share, ip) in job.shares.iter().zip(own) {
        if let Some(ip) = ip.filter(|_| own.iter().filter(|other| *other == ip).count() > 1) {
            let text = format!(
                "Several files have {ip} as their own address, and bossd refuses that. Correct \
                 `unicast_src_ip` and `unicast_peer`, and import again."
            );
            findings.add(
                Kind::New,
                text,
                leading(share).own_address.iter().map(|it| it.at.clone()),
            );
        }
    }
}

/// Returns the instance that names most peers. With one for IPv4 and one for IPv6, each peer would
/// otherwise count twice.
fn leading<'s>(share: &Share<'s>) -> &'s Instance {
    let last_first = share.instances.iter().rev().copied();
    let peers = |instance: &&Instance| instance.peers.len() + instance.unknown_peers.len();
    last_first.max_by_key(peers).unwrap_or(share.instances[0])
}

/// Returns the address of each given server, if it is known.
fn own_addresses(job: &Job<'_>, host: &dyn Host, findings: &mut Findings) -> Vec<Option<IpAddr>> {
    let written = |share: &Share<'_>| {
        let instances = std::iter::once(leading(share)).chain(share.instances.iter().copied());
        let mut own = instances.filter_map(|it| it.own_address.as_ref()).map(|own| own.value);
        own.find(|ip| is_reachable(*ip))
    };
    let mut own: Vec<_> = job.shares.iter().map(written).collect();
    let peers = job.shares.iter().flat_map(|share| &leading(share).peers).map(|peer| peer.value);
    let mut free: BTreeSet<_> = peers.collect();
    for ip in own.iter().flatten() {
        free.remove(ip);
    }
    for (share, own) in job.shares.iter().zip(&mut own) {
        if own.is_none() {
            *own = the_missing_peer(share, &free).or_else(|| of_host(share, &free, host, findings));
        }
        if let Some(ip) = *own {
            free.remove(&ip);
        }
    }
    own
}

/// Returns the address that other files name as a peer, but not that of this server.
fn the_missing_peer(share: &Share<'_>, free: &BTreeSet<IpAddr>) -> Option<IpAddr> {
    let peers: BTreeSet<_> = leading(share).peers.iter().map(|peer| peer.value).collect();
    let mut missing = free.difference(&peers).copied().filter(|ip| is_reachable(*ip));
    missing.next().filter(|_| missing.next().is_none())
}

/// Returns the address of this machine, if it is the server.
fn of_host(
    share: &Share<'_>,
    free: &BTreeSet<IpAddr>,
    host: &dyn Host,
    findings: &mut Findings,
) -> Option<IpAddr> {
    let interface = leading(share).interface.as_ref().filter(|_| share.site.is_here)?;
    let instances = &share.site.server.instances;
    let moving: BTreeSet<_> =
        instances.iter().flat_map(|it| &it.addresses).map(|it| it.ip).collect();
    let is_usual = |ip: &IpAddr| {
        let is_link_local = matches!(ip, IpAddr::V4(ip) if ip.is_link_local());
        is_reachable(*ip) && !ip.is_loopback() && !is_link_local && !moving.contains(ip)
    };
    let own: Vec<_> = host.addresses(&interface.value).into_iter().filter(is_usual).collect();
    // A list of peers may have this server too.
    let listed = own.iter().find(|ip| free.contains(*ip));
    let peers_are_ipv6 = !free.is_empty() && free.iter().all(IpAddr::is_ipv6);
    let alike = own.iter().find(|ip| ip.is_ipv6() == peers_are_ipv6);
    let ip = *listed.or(alike).or(own.first())?;
    let text = format!(
        "No file has the address of this server: {ip} is that of {} on this machine.",
        interface.value
    );
    findings.add(Kind::Note, text, [interface.at.clone()]);
    Some(ip)
}

/// Returns whether other servers can connect to the address.
fn is_reachable(ip: IpAddr) -> bool {
    let is_local = match ip {
        IpAddr::V4(ip) => ip.is_broadcast(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !is_local && !ip.is_unspecified() && !ip.is_multicast()
}

/// Says which server is preferred, if that is not plain from the file.
fn tell_priorities(job: &Job<'_>, members: &[Known], findings: &mut Findings) {
    let places = || {
        let first = job.shares.iter().map(|share| share.instances[0]);
        first.map(|it| it.priority_at.as_ref().unwrap_or(&it.at).clone())
    };
    let unknown: Vec<_> = members.iter().filter(|it| it.priority.is_none()).collect();
    if !unknown.is_empty() {
        let names: Vec<_> = unknown.iter().map(|it| it.name.clone()).collect();
        // The first one of several.
        let best = members.iter().rev().max_by_key(|it| it.priority);
        let told = best.and_then(|best| Some((&best.name, best.priority?)));
        let told = told.map(|(name, priority)| match priority {
            USUAL => format!("{name} has the same, and is preferred as the first in the file"),
            101.. => format!("{name} has {priority} and is preferred"),
            _ => format!("{name} has {priority} and comes last"),
        });
        let text = format!(
            "No file was given for {}, so {} and the default priority, {USUAL}. {}. To change a \
             name, replace it in cluster.toml and in nodes/NAME.toml, and rename that file.",
            listed(&names),
            if names.len() == 1 { "it has an invented name" } else { "they have invented names" },
            told.unwrap_or_default()
        );
        findings.add(Kind::Note, text, places());
        tell_missing_priority(job, findings);
        return;
    }
    let best = members.iter().filter_map(|it| it.priority).max().unwrap_or_default();
    let first: Vec<_> = members.iter().filter(|it| it.priority == Some(best)).collect();
    if first.len() > 1 {
        let names: Vec<_> = first.iter().map(|it| it.name.clone()).collect();
        let text = format!(
            "{} have the same priority, {best}. {} is preferred as the first in the file; `prefer` \
             in the section [election] changes that.",
            listed(&names),
            names[0]
        );
        findings.add(Kind::Note, text, places());
    }
    tell_master(job, best, &first[0].name, findings);
}

/// Warns if a server without a file is probably the preferred one. With the default priority, a
/// given one would be preferred.
fn tell_missing_priority(job: &Job<'_>, findings: &mut Findings) {
    let best = job.shares.iter().map(Share::priority).max();
    let is_clear = |it: &Instance| it.master.is_some() || it.preempt.never.is_some();
    if best != Some(USUAL) || job.instances().any(is_clear) {
        return;
    }
    let first = job.shares[0].instances[0];
    let text = format!(
        "`{}` is not `state MASTER` here, so another server is probably preferred today. Its \
         priority is in none of the given files: write it into cluster.toml of {}, or import the \
         files of all servers.",
        first.name, job.name
    );
    findings.add(Kind::New, text, [first.priority_at.as_ref().unwrap_or(&first.at).clone()]);
}

/// Names servers that are `MASTER` in their file, but have a lower priority than another one.
fn tell_master(job: &Job<'_>, best: u8, name: &str, findings: &mut Findings) {
    for share in job.shares.iter().filter(|share| share.priority().min(HIGHEST) < best) {
        let Some(master) = share.instances.iter().find_map(|it| it.master.clone()) else {
            continue;
        };
        let text = format!(
            "`state MASTER` decides nothing: {} has the priority {}, so {name} with {best} is \
             preferred.",
            share.site.name,
            share.priority()
        );
        findings.add(Kind::Note, text, [master]);
    }
}

/// Names instances of a job that have different priorities on the same server.
fn tell_mixed_priorities(job: &Job<'_>, findings: &mut Findings) {
    for share in &job.shares {
        let all: BTreeSet<_> = share.instances.iter().map(|it| it.priority).collect();
        if all.len() > 1 {
            let text = format!(
                "{} always move together, but have different priorities. The cluster has the \
                 highest one, {}.",
                quoted(share.instances.iter().map(|it| it.name.as_str())),
                share.priority()
            );
            let places = share.instances.iter().filter_map(|it| it.priority_at.clone());
            findings.add(Kind::New, text, places);
        }
    }
}

impl Known {
    /// Returns it with the port of this cluster.
    pub(super) fn member(&self, port: u16) -> ImportedMember {
        ImportedMember {
            name: self.name.clone(),
            address: self.address.ok().map(|ip| SocketAddr::new(ip, port).to_string()),
            priority: self.priority,
            at: self.at.clone(),
        }
    }

    /// Returns the text of `address`: the address, or what an operator must write there.
    fn address(&self, port: u16) -> String {
        let why = match self.address {
            Ok(ip) => return SocketAddr::new(ip, port).to_string(),
            Err(Unknown::Multicast) => {
                "keepalived found the others by multicast, so no file has it"
            }
            Err(Unknown::OfInterface) => "keepalived took that of its interface, so no file has it",
            Err(Unknown::OneOfThePeers) => {
                "it is one of those in unicast_peer, but no file says which"
            }
            Err(Unknown::LinkLocal) => "the one in the file works on a single interface only",
            Err(Unknown::Placeholder) => "the file has only a placeholder for it",
        };
        format!("{TO_FILL_IN}the address of this server, with port {port}: {why}")
    }
}

/// Returns the sections `[[member]]`. For two servers, a third vote stands ready as a comment.
pub(super) fn sections(members: &[Known], port: u16, names: &ServerNames) -> Vec<Section> {
    let mut sections: Vec<_> = (1..)
        .zip(members)
        .map(|(number, member)| {
            let section = Section::new("[[member]]")
                .with("name", member.name.clone())
                .with("address", member.address(port))
                .with_some("priority", member.priority);
            let is_voter = number <= MOST_VOTERS;
            section.with_some("kind", (!is_voter).then_some("observer"))
        })
        .collect();
    if members.len() == 2 {
        let why = "There is a boss only while most votes can be reached, so two servers survive no \
                   loss. Add a vote on any third machine:";
        let address = format!("{TO_FILL_IN}the address of any third machine, with port {port}");
        let witness = Section::new("[[member]]")
            .comment(why)
            .with("name", names.of_witness())
            .with("address", address)
            .with("kind", "witness")
            .note(
                "Without a third machine, use a record in a bucket, in etcd or in a database: here \
                 address = \"s3:https://HOST/BUCKET/KEY\", and in [timing] profile = \"pair\". See \
                 boss-witness(7).",
            );
        sections.push(witness.off());
    }
    sections
}

/// 255 means the owner of the address to keepalived, and is not allowed in cluster.toml.
const HIGHEST: u8 = 254;
/// The default of cluster.toml.
const USUAL: u8 = 100;
/// A cluster has no more votes.
const MOST_VOTERS: usize = 15;
