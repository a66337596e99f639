//! `bossctl join`: makes this server a member of a running cluster. It creates the key of the
//! server, asks a member for a certificate, and installs the files. The daemon of this server is not
//! needed, and not started.

mod address;
mod connect;
mod error;
mod files;
mod pin;

use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use control::identity::{Identity, NameOf, check_name};
use control::joining::{DEFAULT_PORT, JoinRequest};
use control::model::Kind;
use control::token::Token;
use rcgen::{CertificateParams, KeyPair};

pub use error::JoinError;

use crate::bundle::Installed;
use crate::ca;
use crate::instances::{Daemon, Server};
use files::ConfigDir;

/// What an operator wants.
#[derive(Clone, Copy)]
pub struct Wish<'a> {
    /// The address of the member that has created the token, with or without a port.
    pub member: &'a str,
    pub token: &'a Token,
    /// The name of this server.
    pub name: &'a str,
    /// Whether `bossd` derives another name from the host name.
    pub name_differs: bool,
    /// Where the members reach this server; by default the address from which it reaches them.
    pub address: Option<&'a str>,
    pub kind: Option<Kind>,
    pub dir: &'a Path,
}

/// The result of joining.
#[derive(Debug)]
pub enum Outcome {
    /// This server had joined before, and nothing has changed.
    Before(Identity),
    Now {
        identity: Identity,
        /// What it becomes when it has caught up.
        kind: Kind,
        /// Where the members reach it.
        address: String,
        installed: Installed,
        /// A cluster.toml was there, and stays.
        keeps_config: bool,
        /// The wanted address, if an operator has set another one.
        wanted: Option<String>,
        /// The IP address in `address`, if this server does not have it.
        lacking: Option<IpAddr>,
        /// The program of a store that the new cluster.toml names.
        program: Option<String>,
    },
}

/// Makes this server a member. If this is interrupted or fails, it can be repeated with the same
/// token.
pub fn join(wish: &Wish<'_>) -> Result<Outcome, JoinError> {
    let Wish { token, name, dir, .. } = *wish;
    check_name(NameOf::Node, name)?;
    let place = ConfigDir { dir };
    if let Some(identity) = place.joined_before(name, token.authority)? {
        return Ok(Outcome::Before(identity));
    }
    let addresses = address::look_up(wish.member)?;
    let key = place.key()?;
    let config = place.own_config()?;
    let keeps_config = config.is_some();
    let (mut own, daemon) = (String::new(), Server::this().with_files(dir));
    let request = JoinRequest {
        node: name.to_owned(),
        request: CertificateParams::default().serialize_request(&key)?.der().to_vec(),
        address: String::new(),
        kind: wish.kind,
        config,
        wall_s: u64::try_from(authority::now()).unwrap_or(0),
    };
    let joined = connect::ask(&addresses, token, |to| {
        // The servers of a further cluster use another port, usually the same one.
        let is_further = matches!(daemon, Some(Daemon::Instance(_)));
        own = own_address(wish.address, to, if is_further { to.port() } else { DEFAULT_PORT });
        JoinRequest { address: own.clone(), ..request.clone() }
    })?;
    let (kind, address) = (joined.kind, joined.address.clone());
    let identity = check(&joined.certificate, &key, name)
        .and_then(|it| is_cluster_wide(&joined.config).then_some(it).ok_or("unknown settings"))
        .map_err(|why| JoinError::Answer { to: addresses[0], why: why.to_owned() })?;
    let program = store_program(&joined.config).filter(|_| !keeps_config);
    let installed = place.install(&key, joined, keeps_config, &own_sections(wish))?;
    let wanted = Some(own).filter(|own| *own != address);
    let lacking = control::host::lacking(&address);
    Ok(Outcome::Now { identity, kind, address, installed, keeps_config, wanted, lacking, program })
}

fn own_address(given: Option<&str>, member: SocketAddr, port: u16) -> String {
    match (given, address::own_towards(member)) {
        (Some(given), _) => address::with_port(given, port),
        (None, Some(ip)) => SocketAddr::new(ip, port).to_string(),
        // The member refuses this, and says how to write an address.
        (None, None) => String::new(),
    }
}

/// Returns the identity in the new certificate, or why it is of no use.
fn check(certificate: &str, key: &KeyPair, name: &str) -> Result<Identity, &'static str> {
    let identity = ca::node_of(certificate).ok_or("the certificate names no node")?;
    if identity.node() != name {
        return Err("the certificate is for another node");
    }
    if !ca::is_for_key(certificate, key) {
        return Err("the certificate is for another key");
    }
    Ok(identity)
}

/// Returns whether a cluster.toml has only the sections of the whole cluster, as members write them. The
/// other sections name programs that run as root, which a member must not choose for this server.
fn is_cluster_wide(config: &str) -> bool {
    let is_key = |key: &str| key.bytes().all(|b| b.is_ascii_lowercase() || b == b'-');
    // Another spelling would hide a program from `store_program`.
    let is_plain = |address: &str| {
        let kind = address.split_once(':').map_or(address, |(kind, _)| kind);
        kind.starts_with('"') && !kind.contains('\\')
    };
    config.starts_with("[cluster]\n")
        && config.lines().all(|line| match line.split_once(" = ") {
            Some(("address", it)) if !is_plain(it) => false,
            Some((key, it)) => is_key(key) && !it.contains("\"\"\"") && !it.contains("'''"),
            None => WHOLE_CLUSTER.contains(&line),
        })
}

/// Returns the one program that a member can choose for this server, so that the operator learns of it.
fn store_program(config: &str) -> Option<String> {
    let program = |line| str::strip_prefix(line, "address = \"run:")?.rsplit_once('"');
    config.lines().find_map(program).map(|(program, _)| program.to_owned())
}

/// Returns the sections of cluster.toml that `bossd` needs on this server alone.
fn own_sections(wish: &Wish<'_>) -> String {
    let mut text = String::new();
    if wish.name_differs {
        let _ = writeln!(text, "\n[node]\nname = \"{}\"", wish.name);
    }
    if Server::this().with_files(wish.dir).is_none() {
        text.push_str(
            "\n[tls]\nca = \"tls/ca.crt\"\ncertificate = \"tls/node.crt\"\nkey = \"tls/node.key\"\n",
        );
    }
    text
}

/// The sections that members may send, and the lines between them.
const WHOLE_CLUSTER: [&str; 6] =
    ["", "[cluster]", "[[member]]", "[timing]", "[election]", "[[role]]"];

#[cfg(test)]
mod tests;
