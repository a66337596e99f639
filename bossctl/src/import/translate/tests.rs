//! Tests with models that are made by hand: neither the reader nor this machine matters.

mod addresses;
mod checks;
mod jobs;
mod members;
mod others;
mod samples;
mod scripts;

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bossd::config::{self, Config, Sources};
use control::report::TO_FILL_IN;
use keepalived_conf::finding::Kind;
use keepalived_conf::model::{
    Address, Command, Group, Instance, Preempt, Scripts, Server, Tracker, Watched, Weight,
};
use keepalived_conf::place::{Given, Place};
use keepalived_conf::tree::Statement;

use super::*;
use crate::import::host::HostFile;

/// A machine that is a table.
#[derive(Default)]
struct Table {
    users: Vec<&'static str>,
    addresses: Vec<IpAddr>,
    /// The paths and texts of scripts.
    files: Vec<(&'static str, &'static str)>,
}

impl Host for Table {
    fn name(&self) -> String {
        "here".to_owned()
    }

    fn addresses(&self, _interface: &str) -> Vec<IpAddr> {
        self.addresses.clone()
    }

    fn has_user(&self, name: &str) -> bool {
        self.users.contains(&name)
    }

    fn file(&self, path: &Path) -> Option<HostFile> {
        let (path, text) = self.files.iter().find(|(known, _)| Path::new(known) == path)?;
        Some(HostFile { path: path.into(), text: (*text).to_owned(), mode: 0o755, owner: 0 })
    }
}

fn at(line: usize) -> Place {
    Place { file: Arc::from(Path::new("keepalived.conf")), line }
}

fn given<T>(value: T) -> Given<T> {
    Given { value, at: at(1) }
}

fn ip(text: &str) -> IpAddr {
    text.parse().expect(text)
}

/// Returns an address on eth0.
fn address(text: &str) -> Address {
    let (alone, prefix) = text.split_once('/').unwrap_or((text, ""));
    let ip = ip(alone);
    let longest = if ip.is_ipv4() { 32 } else { 128 };
    Address {
        at: at(9),
        ip,
        prefix: prefix.parse().unwrap_or(longest),
        interface: Some("eth0".to_owned()),
        label: None,
        broadcast: None,
        preferred: None,
        is_untracked: false,
        others: Vec::new(),
    }
}

/// Returns an instance on eth0 with this priority and these addresses.
fn instance(name: &str, router: u8, priority: u8, addresses: &[&str]) -> Instance {
    Instance {
        name: name.to_owned(),
        at: at(2),
        router: Some(given(router)),
        interface: Some(given("eth0".to_owned())),
        priority,
        priority_at: Some(at(3)),
        master: None,
        preempt: Preempt::default(),
        advert: Duration::from_secs(1),
        own_address: None,
        peers: Vec::new(),
        unknown_peers: Vec::new(),
        addresses: addresses.iter().map(|text| address(text)).collect(),
        placeholders: Vec::new(),
        routes: Vec::new(),
        rules: Vec::new(),
        trackers: Vec::new(),
        watches_interface: true,
        scripts: Scripts::default(),
        mail: None,
        closed: None,
        own_mac: None,
    }
}

fn group(name: &str, instances: &[&str]) -> Group {
    Group {
        name: name.to_owned(),
        at: at(4),
        instances: instances.iter().map(|name| given((*name).to_owned())).collect(),
        trackers: Vec::new(),
        scripts: Scripts::default(),
        mail: None,
        has_weights: false,
    }
}

/// Returns a script without a user.
fn command(line: &str) -> Command {
    let words = keepalived_conf::words::split(line).expect(line);
    Command { at: at(5), argv: words.into_iter().map(|word| word.text).collect(), user: None }
}

/// Returns a check that runs this command each second.
fn script(line: &str, weight: Weight) -> Tracker {
    let second = Duration::from_secs(1);
    let (interval, timeout, rise, fall) = (second, second, 1, 1);
    let command = command(line);
    let fails_first = false;
    tracker("chk", Watched::Script { command, interval, timeout, rise, fall, fails_first }, weight)
}

fn tracker(name: &str, watched: Watched, weight: Weight) -> Tracker {
    let name = name.to_owned();
    let (at, defined_at) = (at(6), at(7));
    Tracker { name, at, defined_at, watched, weight, weight_at: None, never: None }
}

/// Returns a line with its words, as the reader does.
fn statement(text: &str) -> Statement {
    let words = text.split_whitespace().map(str::to_owned).collect();
    Statement { at: at(8), text: text.to_owned(), words, block: None }
}

fn server(instances: Vec<Instance>) -> Server {
    Server { instances, ..Server::default() }
}

fn source(server: Server) -> Source {
    Source { name: None, is_here: false, server }
}

/// Imports servers that are somewhere else.
fn import(servers: impl IntoIterator<Item = Server>) -> Import {
    let sources: Vec<_> = servers.into_iter().map(source).collect();
    translate(&sources, &Table::default())
}

/// Imports a pair whose second server has the priority 100.
fn pair(first: Instance) -> Import {
    let second = Instance { priority: 100, at: at(30), ..first.clone() };
    import([server(vec![first]), server(vec![second])])
}

impl Import {
    /// Returns cluster.toml of the only cluster.
    fn config(&self) -> &str {
        assert_eq!(self.clusters.len(), 1, "{:?}", self.findings);
        &self.clusters[0].files.config
    }

    /// Returns whether there is a finding of this kind with this text in it.
    fn tells(&self, kind: Kind, text: &str) -> bool {
        self.findings.iter().any(|finding| finding.kind == kind && finding.text.contains(text))
    }
}

/// Reads what was written as each member does. Before that, the placeholders are filled in.
fn read(cluster: &ImportedCluster) -> Vec<Config> {
    let files = &cluster.files;
    let read = |(name, node): (&String, &String)| {
        let source =
            |path: &str, text: &str| config::Source { path: path.into(), text: filled_in(text) };
        let sources = Sources {
            cluster: source("cluster.toml", &files.config),
            node: Some(source("node.toml", node)),
            directory: "/etc/boss".into(),
            own_address: None,
        };
        let config = config::parse(&sources, "elsewhere");
        let config = config.unwrap_or_else(|error| panic!("{error}\n{}\n{node}", files.config));
        assert_eq!(config.node.name.as_str(), name);
        config
    };
    files.nodes.iter().map(read).collect()
}

/// Replaces each text that is still to be filled in.
fn filled_in(text: &str) -> String {
    let begin = format!("\"{TO_FILL_IN}");
    let line = |number: usize, line: &str| {
        let Some((key, rest)) = line.split_once(&begin) else { return format!("{line}\n") };
        let (_, rest) = rest.split_once('"').expect(line);
        let value = match key {
            "address = " => format!("10.9.0.{number}:26770"),
            "address = [" => format!("10.9.1.{number}"),
            "interface = " => "eth9".to_owned(),
            _ => "/filled/in".to_owned(),
        };
        format!("{key}\"{value}\"{rest}\n")
    };
    text.lines().zip(1..).map(|(text, number)| line(number, text)).collect()
}
