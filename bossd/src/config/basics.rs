//! What the files say about this server before they are checked. With it, a start finds the entry of
//! this server in the running cluster, and a clean-up finds the configuration that its daemon has
//! saved.

use std::path::PathBuf;

use election::NodeId;

use super::Sources;
use super::file::{Documents, Table};
use super::paths::check_path;
use super::places::DefaultDirectories;
use super::problems::Problems;
use super::server::check_tls;
use super::values::parse_name;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeBasics {
    pub name: NodeId,
    /// cluster.toml has an entry for this server.
    pub is_listed: bool,
    pub state_directory: PathBuf,
    pub run_directory: PathBuf,
    pub certificate: PathBuf,
}

impl NodeBasics {
    /// Returns `None` if one of these values is invalid. [`parse`](super::parse) reports why.
    pub fn of(sources: &Sources, host_name: &str) -> Option<Self> {
        let mut problems = Problems::new(sources);
        let documents = Documents::parse(sources, &mut problems);
        if problems.syntax_failed() {
            return None;
        }
        // Other problems do not matter here.
        let before = problems.count();
        let table = documents.section("node");
        let name = table.string("name", parse_name, &mut problems);
        let name = NodeId::new(name.map_or(host_name, |given| given.value));
        let places = DefaultDirectories::of(&sources.directory);
        let mut path =
            |key, usual: &str| check_path(&table, key, usual, &sources.directory, &mut problems);
        let state_directory = path("state-directory", &places.state);
        let run_directory = path("run-directory", &places.run);
        let is_valid = problems.count() == before;
        // The rest counts even if this path is invalid.
        let tls = check_tls(&documents.section("tls"), &sources.directory, &mut problems);
        let is_listed = documents.repeated("member").iter().any(|member| {
            let listed = member.value("name").and_then(|given| given.value.as_str());
            listed == Some(name.as_str())
        });
        is_valid.then_some(Self {
            name,
            is_listed,
            state_directory,
            run_directory,
            certificate: tls.certificate,
        })
    }
}

/// Returns the member for which a machine outside of the cluster checks the configuration: the first
/// one that is not a witness. Returns `None` if a file or the host name says which member this is.
pub fn member_elsewhere(sources: &Sources, host_name: &str) -> Option<String> {
    let mut problems = Problems::new(sources);
    let documents = Documents::parse(sources, &mut problems);
    let is_named = || documents.section("node").value("name").is_some();
    if problems.syntax_failed() || sources.own_address.is_some() || is_named() {
        return None;
    }
    let members = documents.repeated("member");
    if members.iter().any(|member| text(member, "name") == Some(host_name)) {
        return None;
    }
    let other = members.iter().find(|member| text(member, "kind") != Some("witness"))?;
    text(other, "name").map(str::to_owned)
}

fn text<'d>(table: &Table<'d>, key: &str) -> Option<&'d str> {
    table.value(key)?.value.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Source;

    fn sources(cluster: &str, node: &str) -> Sources {
        let source = |path: &str, text: &str| Source { path: path.into(), text: text.into() };
        Sources {
            cluster: source("cluster.toml", cluster),
            node: Some(source("node.toml", node)),
            directory: "/etc/boss".into(),
            own_address: None,
        }
    }

    fn basics(cluster: &str, node: &str) -> Option<NodeBasics> {
        NodeBasics::of(&sources(cluster, node), "alpha")
    }

    #[test]
    fn the_basics_are_known_even_if_other_parts_are_invalid() {
        let usual = NodeBasics {
            name: NodeId::new("alpha"),
            is_listed: false,
            state_directory: "/var/lib/boss".into(),
            run_directory: "/run/boss".into(),
            certificate: "/etc/boss/tls/node.crt".into(),
        };
        assert_eq!(basics("[clutser]\n", ""), Some(usual.clone()));
        let member = "[[member]]\nname = \"beta\"\naddress = 7\n";
        assert_eq!(basics(member, ""), Some(usual.clone()));
        let node = "[node]\nname = \"beta\"\nrun-directory = \"run\"\nlisten = 7\n";
        let beta = NodeBasics {
            name: NodeId::new("beta"),
            is_listed: true,
            run_directory: "/etc/boss/run".into(),
            ..usual
        };
        assert_eq!(basics(member, node), Some(beta));
        assert!(basics(member, "[tls]\ncertificate = 7\n").is_some());
        assert_eq!(basics(member, "[node]\nrun-directory = 7\n"), None);
        assert_eq!(basics("[[member]", ""), None);
    }

    #[test]
    fn a_machine_that_is_no_member_checks_for_the_first_one_that_is_no_witness() {
        let member =
            |name: &str, kind: &str| format!("[[member]]\nname = \"{name}\"\nkind = \"{kind}\"\n");
        let cluster = member("gamma", "witness") + &member("beta", "voter");
        let other = |cluster: &str, node: &str| member_elsewhere(&sources(cluster, node), "alpha");
        assert_eq!(other(&cluster, "").as_deref(), Some("beta"));
        assert_eq!(other(&cluster, "[node]\nname = \"gamma\"\n"), None);
        assert_eq!(other(&(cluster + &member("alpha", "voter")), ""), None);
        assert_eq!(other(&member("gamma", "witness"), ""), None);
        assert_eq!(other("[[member]", ""), None);
    }
}
