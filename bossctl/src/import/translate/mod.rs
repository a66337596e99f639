//! Turns the servers of keepalived into clusters of boss: models into cluster.toml, node.toml and
//! hooks.
//!
//! 1. `jobs` finds the instances that are always on the same server. Each job becomes a cluster.
//! 2. `members`, `election`, `addresses`, `checks` and `scripts` return the sections of its files,
//!    and `routes` and `balancing` its other hooks.
//! 3. `lost` says what becomes of everything else.
//!
//! Nothing is invented: what no file says is a text that `bossd --check` refuses.

mod addresses;
mod balancing;
mod checks;
mod commands;
mod election;
mod findings;
mod hook;
mod jobs;
mod lost;
mod members;
mod names;
mod processes;
mod programs;
mod routes;
mod scripts;
mod secrets;
mod toml;
mod weights;
mod without_file;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use findings::Findings;
use jobs::Job;
use members::Known;
use names::ServerNames;
use toml::Section;

use super::host::Host;
use super::plan::{Import, ImportedCluster, Source};
use crate::cluster_files::{ClusterFiles, HookFile};

/// Returns the clusters with their files, and what an operator should know. There is no cluster if
/// the servers have nothing in common.
pub fn translate(servers: &[Source], host: &dyn Host) -> Import {
    let mut findings = Findings::default();
    let mut names = ServerNames::default();
    let sites = members::sites(servers, host, &mut names, &mut findings);
    let jobs = jobs::find(&sites, &mut findings);
    if jobs.is_empty() {
        return Import { findings: findings.into_list(), ..Import::default() };
    }
    // The loudest finding comes first.
    let balancing = balancing::of(&sites, &mut findings);
    let mut clusters = Vec::new();
    for (index, job) in jobs.iter().enumerate() {
        clusters.push(cluster(job, index, host, &mut names, &mut findings));
    }
    lost::tell(&sites, &mut findings);
    for finding in sites.iter().flat_map(|site| &site.server.findings) {
        findings.add(finding.kind, finding.text.clone(), finding.at.iter().cloned());
    }
    Import { clusters, balancing, findings: findings.into_list() }
}

/// Returns the cluster for a job. `index` counts the clusters, each of which has a port of its own.
fn cluster(
    job: &Job<'_>,
    index: usize,
    host: &dyn Host,
    names: &mut ServerNames,
    findings: &mut Findings,
) -> ImportedCluster {
    let port = u16::try_from(index).unwrap_or_default().saturating_mul(10).saturating_add(PORT);
    let members = members::of(job, host, names, findings);
    let is_complete = members.len() == job.shares.len();
    let election = election::sections(job, findings);
    let addresses = addresses::of(job, &members, findings);
    let checks = checks::of(job, &addresses.interfaces, is_complete, host, findings);
    let scripts = scripts::sections(job, index == 0, host, findings);
    let sections = [
        vec![Section::new("[cluster]").with("name", job.name.clone())],
        members::sections(&members, port, names),
        election,
        addresses.common,
        checks.common,
        scripts.common,
    ];
    let own = checks.own.into_iter().zip(scripts.own);
    let mut own: Vec<_> = own.map(|(checks, scripts)| [checks, scripts].concat()).collect();
    let of_others = without_file::sections(job, &members, &own, findings);
    // The interfaces of a server without a file are unknown.
    for (own, addresses) in own.iter_mut().zip(addresses.own) {
        drop(own.splice(0..0, addresses));
    }
    own.extend(of_others);
    let nodes = members.iter().zip(own).map(|(member, own)| node(member, own));
    let files = ClusterFiles {
        config: toml::file(HEAD, &sections.concat()),
        nodes: nodes.collect(),
        hooks: hooks(job, host, findings),
    };
    let members = members.iter().map(|member| member.member(port)).collect();
    let instances = job.instances().map(|instance| instance.name.clone());
    ImportedCluster { name: job.name.clone(), instances: distinct(instances), members, files }
}

/// Returns the name of a member and its node.toml, which begins with its name: a server with an
/// invented name needs no host of that name.
fn node(member: &Known, own: Vec<Section>) -> (String, String) {
    let mut sections = vec![Section::new("[node]").with("name", member.name.clone())];
    sections.extend(own);
    (member.name.clone(), toml::file(&format!("Only for {}.", member.name), &sections))
}

fn hooks(job: &Job<'_>, host: &dyn Host, findings: &mut Findings) -> BTreeMap<String, HookFile> {
    let scripts = scripts::hook(job, host, findings);
    let routes = routes::hook(job, findings).map(|text| (routes::NAME.to_owned(), text));
    let sync = balancing::sync_hook(job, findings);
    let sync = sync.map(|text| (balancing::SYNC_HOOK.to_owned(), text));
    let hooks = [scripts, routes, sync].into_iter().flatten();
    hooks.map(|(name, text)| (name, HookFile::program(text))).collect()
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut distinct = Vec::new();
    for name in names {
        if !distinct.contains(&name) {
            distinct.push(name);
        }
    }
    distinct
}

const HEAD: &str = "From keepalived.conf, by `bossctl import keepalived`. Certificates and QUIC \
                    take the place of VRRP and its passwords.";
/// The usual port of boss.
const PORT: u16 = 26770;
