//! Reads the files of the command line: one server for each, or one for each name after an `@`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use control::identity::{NameOf, check_name};
use keepalived_conf::files::Disk;
use keepalived_conf::finding::{Finding, Kind};
use keepalived_conf::meaning;
use keepalived_conf::place::Place;
use keepalived_conf::read::{Passwords, read};
use keepalived_conf::tree::{Statement, Tree};

use super::error::ImportError;
use super::host::Host;
use super::plan::Source;

/// An argument: a file, or a directory with a keepalived.conf.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Given {
    /// From `NAME=FILE`.
    pub name: Option<String>,
    pub path: PathBuf,
}

impl Given {
    /// `NAME=FILE` is the path of a file if that file exists, or if NAME cannot be the name of a
    /// member.
    pub fn parse(argument: &Path) -> Self {
        let named = argument.to_str().and_then(|text| text.split_once('='));
        let named = named.filter(|(name, path)| {
            let is_name = check_name(NameOf::Node, name).is_ok();
            is_name && !path.is_empty() && argument.symlink_metadata().is_err()
        });
        let (name, path) = match named {
            Some((name, path)) => (Some(name.to_owned()), Path::new(path)),
            None => (None, argument),
        };
        let path = if path.is_dir() { path.join(USUAL_NAME) } else { path.to_owned() };
        Self { name, path }
    }

    /// Reads the file for the server `id`.
    fn tree(&self, id: &str) -> Result<Tree, ImportError> {
        read(&Disk, &self.path, Some(id)).map_err(|source| {
            let help = match source.kind() {
                std::io::ErrorKind::PermissionDenied => "run the command as root, or on a copy",
                _ if self.path.to_string_lossy().contains('=') => {
                    "in NAME=FILE, the name can contain only a-z, 0-9 and -"
                }
                _ => "name the keepalived.conf of a server, or its directory",
            };
            ImportError::Read { path: self.path.clone(), source, help }
        })
    }

    /// Returns whether keepalived on this machine reads this file. Other files in its directory may
    /// be copies from other servers.
    fn is_read_here(&self, host_name: &str, is_only: bool) -> bool {
        let usual = Path::new(HOME).join(USUAL_NAME);
        let (Ok(path), Ok(home)) = (self.path.canonicalize(), Path::new(HOME).canonicalize())
        else {
            return false;
        };
        let is_for_us = self.name.as_ref().is_none_or(|name| name == host_name);
        usual.canonicalize().is_ok_and(|usual| usual == path)
            || is_only && is_for_us && path.starts_with(home)
    }

    /// Returns a finding about the lines that have the name of the server in them. The result is
    /// for all servers, but only this one was read.
    fn own_name(&self, name: &str) -> Result<Option<Finding>, ImportError> {
        let at = uses(&self.tree(UNKNOWN)?.statements, UNKNOWN);
        let text = format!(
            "keepalived puts the name of each server here. Now {name} stands there for all of \
             them. Import the file for each server: `bossctl import keepalived {name}=FILE \
             OTHER=FILE`."
        );
        Ok((!at.is_empty()).then(|| Finding::new(Kind::New, text, at)))
    }

    /// `passwords` are those of all servers.
    fn sources(
        &self,
        host: &dyn Host,
        is_only: bool,
        passwords: &Passwords,
    ) -> Result<Vec<Source>, ImportError> {
        let tree_for = |id: &str| -> Result<Tree, ImportError> {
            let mut tree = self.tree(id)?;
            passwords.hide_in(&mut tree.statements);
            Ok(tree)
        };
        let host_name = host.name();
        let is_here = self.is_read_here(&host_name, is_only);
        let own = is_here.then_some(host_name.as_str());
        let known = self.name.as_deref().or(own);
        let tree = tree_for(known.unwrap_or(UNKNOWN))?;
        if self.name.is_some() || tree.names.is_empty() {
            // A file for several servers is here for each of them.
            let is_ours = tree.names.is_empty() || self.name.as_deref() == own;
            let mut source = source(self.name.clone(), is_here && is_ours, &tree, host);
            if let Some(name) = known.filter(|_| is_only) {
                source.server.findings.extend(self.own_name(name)?);
            }
            return Ok(vec![source]);
        }
        let servers = servers(&tree.names, own);
        if servers.len() > MOST_SERVERS {
            return Err(ImportError::TooMany { path: self.path.clone(), count: servers.len() });
        }
        let read_for = |id: &str| -> Result<Source, ImportError> {
            let is_here = own.is_some_and(|own| id.eq_ignore_ascii_case(own));
            Ok(source(member_name(id), is_here, &tree_for(id)?, host))
        };
        servers.into_iter().map(read_for).collect()
    }
}

/// Reads the files of all servers.
pub fn read_all(given: &[Given], host: &dyn Host) -> Result<Vec<Source>, ImportError> {
    let mut names = BTreeSet::new();
    let mut given_names = given.iter().filter_map(|one| one.name.as_ref());
    if let Some(name) = given_names.find(|name| !names.insert(*name)) {
        return Err(ImportError::SameName { name: name.clone() });
    }
    let mut passwords = Passwords::default();
    for one in given {
        passwords.merge(one.tree(one.name.as_deref().unwrap_or(UNKNOWN))?.passwords);
    }
    let (mut sources, mut first_readers) = (Vec::new(), BTreeMap::new());
    for one in given {
        let mut read = one.sources(host, given.len() == 1, &passwords)?;
        let main = one.path.canonicalize().unwrap_or_else(|_| one.path.clone());
        for Source { server, .. } in &mut read {
            let places = server.instances.iter().map(|instance| instance.at.clone());
            let is_shared =
                |at: &Place| *first_readers.entry(at.clone()).or_insert(main.clone()) != main;
            let shared: Vec<_> = places.filter(is_shared).collect();
            if !shared.is_empty() {
                let text = "The files of several servers include this instance from the same file. If \
                            each server has its own, copy the files of each one into a directory of its \
                            own, and import again.";
                server.findings.push(Finding::new(Kind::New, text, shared));
            }
        }
        sources.extend(read);
    }
    Ok(sources)
}

/// Returns the servers of a file with these names after `@` and `@^`. If it has only one name, its
/// other lines are for another server.
fn servers<'a>(names: &'a BTreeSet<String>, own: Option<&'a str>) -> Vec<&'a str> {
    let mut servers: Vec<_> = names.iter().map(String::as_str).collect();
    let is_named = |own: &&str| names.iter().any(|name| name.eq_ignore_ascii_case(own));
    match own.filter(|own| !is_named(own)) {
        Some(own) => servers.push(own),
        None if names.len() == 1 => servers.push(UNKNOWN),
        None => {}
    }
    servers
}

/// Returns the name of the member for a name after an `@`; `None` if it cannot be one.
fn member_name(id: &str) -> Option<String> {
    let tidy = |char: char| if char.is_ascii_alphanumeric() { char } else { '-' };
    let name: String = id.to_lowercase().chars().map(tidy).collect();
    let is_name = id != UNKNOWN && check_name(NameOf::Node, &name).is_ok();
    is_name.then_some(name)
}

fn source(name: Option<String>, is_here: bool, tree: &Tree, host: &dyn Host) -> Source {
    let mut server = meaning::of(tree);
    let at = uses(&tree.statements, UNKNOWN);
    if !at.is_empty() {
        let text = format!(
            "keepalived puts the name of the server here, which no file says: now {UNKNOWN} stands \
             there. Give the name: `bossctl import keepalived NAME=FILE`."
        );
        server.findings.push(Finding::new(Kind::New, text, at));
    }
    let has_own_address = server.instances.iter().any(|instance| {
        let (Some(own), Some(interface)) = (&instance.own_address, &instance.interface) else {
            return false;
        };
        host.addresses(&interface.value).contains(&own.value)
    });
    Source { name, is_here: is_here || has_own_address, server }
}

/// Returns the lines that contain this text. A `router_id` has no effect.
fn uses(statements: &[Statement], text: &str) -> Vec<Place> {
    let mut found = Vec::new();
    for statement in statements {
        if statement.text.contains(text) && !statement.text.starts_with("router_id") {
            found.push(statement.at.clone());
        }
        found.extend(uses(statement.block.as_deref().unwrap_or_default(), text));
    }
    found
}

/// A file is read once for each of its servers.
pub const MOST_SERVERS: usize = 64;
/// Stands for the name of a server that no file says.
const UNKNOWN: &str = "NAME-OF-THE-SERVER";
/// Where keepalived has its files.
const HOME: &str = "/etc/keepalived";
const USUAL_NAME: &str = "keepalived.conf";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_before_the_file_counts_if_it_can_be_that_of_a_member() {
        let home = tempfile::tempdir().expect("a directory");
        let at = |name: &str| home.path().join(name);
        let given = |text: &str| {
            let Given { name, path } = Given::parse(Path::new(text));
            (name, path.display().to_string())
        };
        assert_eq!(given("a.conf"), (None, "a.conf".to_owned()));
        assert_eq!(given("lb1=a.conf"), (Some("lb1".to_owned()), "a.conf".to_owned()));
        assert_eq!(given("lb1=a=b.conf"), (Some("lb1".to_owned()), "a=b.conf".to_owned()));
        for path in ["LB_1=a.conf", "=a.conf", "lb1="] {
            assert_eq!(given(path), (None, path.to_owned()));
        }
        let file = at("keepalived.conf").display().to_string();
        assert_eq!(given(&home.path().display().to_string()), (None, file.clone()));
        let named = format!("lb1={}", home.path().display());
        assert_eq!(given(&named), (Some("lb1".to_owned()), file));
    }

    #[test]
    fn two_servers_that_include_the_same_instance_are_told() {
        let home = tempfile::tempdir().expect("a directory");
        let write = |name, text| std::fs::write(home.path().join(name), text).expect("ours");
        write("vip.inc", "vrrp_instance VI_1 {\ninterface eth0\nvirtual_router_id 51\n}\n");
        write("a.conf", "include vip.inc\n");
        write("b.conf", "include vip.inc\n");
        let is_told = |files: [&str; 2]| {
            let given = files.map(|file| Given { name: None, path: home.path().join(file) });
            let sources =
                read_all(&given, &crate::import::host::Machine::new(Vec::new())).expect("read");
            let mut findings = sources.iter().flat_map(|it| &it.server.findings);
            findings.any(|it| it.text.contains("from the same file"))
        };
        assert!(is_told(["a.conf", "b.conf"]));
        assert!(!is_told(["a.conf", "a.conf"]), "that file is for both on purpose");
    }

    #[test]
    fn a_file_with_a_single_name_is_for_another_server_too() {
        let names = |names: &[&str]| -> BTreeSet<String> {
            names.iter().map(|name| (*name).to_owned()).collect()
        };
        let cases: [(&[&str], _, &[&str]); 5] = [
            (&["alpha", "beta"], None, &["alpha", "beta"]),
            (&["alpha"], None, &["alpha", UNKNOWN]),
            (&["alpha"], Some("beta"), &["alpha", "beta"]),
            (&["Alpha"], Some("alpha"), &["Alpha", UNKNOWN]),
            (&["alpha", "beta"], Some("gamma"), &["alpha", "beta", "gamma"]),
        ];
        for (after_at, own, wanted) in cases {
            let after_at = names(after_at);
            assert_eq!(servers(&after_at, own), wanted);
        }
        assert_eq!(member_name("LB_1").as_deref(), Some("lb-1"));
        assert_eq!(member_name(UNKNOWN), None);
    }
}
