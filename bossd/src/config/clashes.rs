//! Finds what a cluster shares by mistake with another one on the same server, such as a virtual
//! address. Reads only configurations, never a state directory: another cluster's disk may hang.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::{Config, NODE_FILE, Sources, parse_kept, read, store_of};

/// What two clusters on one server cannot both use. Each text names the other cluster and its file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Clashes {
    /// Virtual and HTTP addresses. Nothing else prevents that both clusters use them.
    pub refused: Vec<String>,
    /// Ports, sockets, directories and keys in a store. While one bossd uses them, the other one does not
    /// start, has another control socket, or has no third vote. The first release accepted these files, and
    /// the other cluster may be out of use.
    pub warnings: Vec<String>,
}

impl Clashes {
    /// Compares a configuration with all others on this server. They are in the directories `boss`
    /// and `boss@NAME`, which have the same parent. A file in another directory may be a draft of any
    /// of them, and is not compared.
    pub fn of(config: &Config, sources: &Sources, host_name: &str) -> Self {
        let mut clashes = Self::default();
        for (file, other) in others(config, sources, host_name) {
            clashes.add(config, &other, &file);
        }
        clashes
    }

    /// Returns all texts.
    pub fn all(&self) -> impl Iterator<Item = &String> {
        self.refused.iter().chain(&self.warnings)
    }

    fn add(&mut self, own: &Config, other: &Config, file: &Path) {
        let text = |what: &str| {
            let (name, file) = (&other.cluster.name, file.display());
            format!(
                "{what}: the cluster {name} on this server has the same one, in {file}. Change one of \
                 the two, or remove that file if {name} is out of use"
            )
        };
        for ip in own.virtual_ips().filter(|ip| other.virtual_ips().any(|theirs| theirs == *ip)) {
            self.refused.push(text(&format!("[[address]] {ip}")));
        }
        if let (Some(http), Some(theirs)) = (&own.http, &other.http)
            && collide(http.listen, theirs.listen)
        {
            self.refused.push(text(&format!("[http] listen {}", http.listen)));
        }
        if let Some(store) = store_of(own).filter(|store| store_of(other) == Some(store)) {
            self.warnings.push(text(&format!("[[member]] address {store}")));
        }
        let (node, theirs) = (&own.node, &other.node);
        if is_same_port(&node.listen, &theirs.listen) {
            self.warnings.push(text(&format!("[node] listen {}", node.listen)));
        }
        for (key, path, theirs) in [
            ("[control] socket", &own.control.socket, &other.control.socket),
            ("[node] state-directory", &node.state_directory, &theirs.state_directory),
            ("[node] run-directory", &node.run_directory, &theirs.run_directory),
        ] {
            if path == theirs {
                self.warnings.push(text(&format!("{key} {}", path.display())));
            }
        }
    }
}

/// Returns the valid configurations of the other clusters on this server. An invalid one is compared
/// when it is checked itself.
fn others(config: &Config, sources: &Sources, host_name: &str) -> Vec<(PathBuf, Config)> {
    let directory = &sources.directory;
    let is_of_bossd = name_of(directory).is_some_and(|name| name == FIRST || is_instance(name));
    let Some(parent) = directory.parent().filter(|_| is_of_bossd) else { return Vec::new() };
    let files = files_below(parent);
    // With --node-file, the checked file will replace the cluster.toml there.
    let named = sources.cluster.path.file_name().map(|name| directory.join(name));
    let own = named.filter(|own| files.contains(own));
    let own = own.unwrap_or_else(|| directory.join(CLUSTER_FILE));
    let first = parent.join(FIRST);
    let may_be_copy = |file: &Path| [file, own.as_path()].iter().any(|it| it.starts_with(&first));
    let others = files.iter().filter(|file| **file != own).filter_map(|file| {
        let other = read_other(file, host_name)?;
        // The first directory may have drafts, and the file of a cluster that is an instance now.
        let is_copy = may_be_copy(file) && other.cluster.name == config.cluster.name;
        (!is_copy).then(|| (file.clone(), other))
    });
    others.collect()
}

/// Returns the paths at which `bossd@NAME.service` and `bossd.service` find a configuration.
fn files_below(parent: &Path) -> Vec<PathBuf> {
    let is_file = |path: &PathBuf| {
        let name = name_of(path).unwrap_or_default();
        let is_toml = path.extension().is_some_and(|extension| extension == "toml");
        is_toml && !name.starts_with('.') && name != NODE_FILE
    };
    let of_first = entries(&parent.join(FIRST)).into_iter().filter(is_file);
    let instances =
        entries(parent).into_iter().filter(|path| name_of(path).is_some_and(is_instance));
    let mut all: Vec<_> = of_first.chain(instances.map(|path| path.join(CLUSTER_FILE))).collect();
    all.sort();
    all
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).collect()
}

fn name_of(path: &Path) -> Option<&str> {
    path.file_name()?.to_str()
}

fn is_instance(name: &str) -> bool {
    name.starts_with("boss@")
}

fn read_other(file: &Path, host_name: &str) -> Option<Config> {
    let sources = read(file).ok()?;
    let listed = parse_kept(&sources, host_name);
    // The running cluster may have this server as a member, although the file does not.
    let own_address = Some(UNKNOWN_ADDRESS.to_owned());
    listed.or_else(|_| parse_kept(&Sources { own_address, ..sources }, host_name)).ok()
}

/// Compares two addresses to listen on. Host names are not looked up.
fn is_same_port(one: &str, other: &str) -> bool {
    match (one.parse::<SocketAddr>(), other.parse::<SocketAddr>()) {
        (Ok(one), Ok(other)) => collide(one, other),
        _ => one == other,
    }
}

/// Returns whether only one socket can have these addresses.
fn collide(one: SocketAddr, other: SocketAddr) -> bool {
    // `[::]` includes all IPv4 addresses.
    let includes = |all: SocketAddr, one: SocketAddr| {
        all.ip().is_unspecified() && (all.is_ipv6() || one.is_ipv4())
    };
    let is_same_ip = one.ip() == other.ip() || includes(one, other) || includes(other, one);
    one.port() != 0 && one.port() == other.port() && is_same_ip
}

const CLUSTER_FILE: &str = "cluster.toml";
/// The name of the directory of `bossd.service`.
const FIRST: &str = "boss";
/// Port 0 equals no other.
const UNKNOWN_ADDRESS: &str = "0.0.0.0:0";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;

    /// A directory like /etc, with these files. Each has a cluster, its port and further sections.
    fn etc(files: &[(&str, &str, u16, &str)]) -> tempfile::TempDir {
        let etc = tempfile::tempdir().expect("a directory");
        for (file, cluster, port, rest) in files {
            let path = etc.path().join(file);
            fs::create_dir_all(path.parent().expect("it has one")).expect("ours");
            let text = format!(
                "[cluster]\nname = \"{cluster}\"\n[[member]]\nname = \"alpha\"\naddress = \
                 \"10.0.0.1:{port}\"\n[node]\nstate-directory = \"state-{cluster}\"\nrun-directory = \
                 \"run-{cluster}\"\n{rest}"
            );
            fs::write(path, text).expect("ours");
        }
        etc
    }

    fn clashes(etc: &tempfile::TempDir, file: &str) -> Clashes {
        let sources = read(&etc.path().join(file)).expect("it is there");
        let config = parse(&sources, "alpha").expect("valid");
        Clashes::of(&config, &sources, "alpha")
    }

    const ADDRESS: &str = "[[address]]\naddress = [\"192.0.2.9\", \"192.0.2.10\"]\n";
    const SAME: &str = "[[address]]\naddress = \"192.0.2.10/24\"\n";

    #[test]
    fn a_virtual_address_of_another_cluster_is_refused_whichever_is_checked() {
        let files = ["boss/cluster.toml", "boss/old.toml", "boss@web/cluster.toml"];
        let names = ["first", "old", "web"];
        for (one, other) in [(0, 1), (0, 2), (1, 2), (2, 0)] {
            let etc =
                etc(&[(files[one], names[one], 1, ADDRESS), (files[other], names[other], 2, SAME)]);
            let found = clashes(&etc, files[one]);
            let [refused] = &found.refused[..] else { panic!("{found:?}") };
            assert!(refused.starts_with("[[address]] 192.0.2.10: "), "{refused}");
            assert!(refused.contains(names[other]) && refused.contains(files[other]), "{refused}");
            assert_eq!(found.warnings, Vec::<String>::new());
        }
    }

    #[test]
    fn shared_ports_sockets_and_directories_are_named() {
        let socket = "[control]\nsocket = \"/run/of-a-test.sock\"\n";
        let with = |rest: &str| format!("{socket}[http]\nlisten = \"{rest}\"\n");
        let (one, other) = (with("0.0.0.0:8080"), with("127.0.0.1:8080"));
        let etc = etc(&[
            ("boss@db/cluster.toml", "db", 26770, one.as_str()),
            ("boss@web/cluster.toml", "web", 26770, other.as_str()),
        ]);
        let found = clashes(&etc, "boss@web/cluster.toml");
        let starts = |texts: &[String]| -> Vec<String> {
            let before = |text: &String| Some(text.split_once(": the cluster db ")?.0.to_owned());
            texts.iter().filter_map(before).collect()
        };
        assert_eq!(starts(&found.refused), ["[http] listen 127.0.0.1:8080"]);
        let warnings = ["[node] listen 10.0.0.1:26770", "[control] socket /run/of-a-test.sock"];
        assert_eq!(starts(&found.warnings), warnings);
        assert_eq!(found.all().count(), 3);
    }

    #[test]
    fn a_shared_key_in_a_store_is_named() {
        let with = |key: &str| {
            format!(
                "[[member]]\nname = \"beta\"\naddress = \"10.0.0.2:1\"\n[[member]]\nname = \"tie\"\n\
                 kind = \"witness\"\naddress = \"etcd:https://10.0.0.3:2379/{key}\"\n"
            )
        };
        let etc = etc(&[
            ("boss@db/cluster.toml", "db", 1, &with("db")),
            ("boss@mail/cluster.toml", "mail", 2, &with("mail")),
            ("boss@web/cluster.toml", "web", 3, &with("db")),
        ]);
        let found = clashes(&etc, "boss@web/cluster.toml");
        let [warning] = &found.warnings[..] else { panic!("{found:?}") };
        assert!(warning.contains(":2379/db: the cluster db on this server"), "{warning}");
    }

    #[test]
    fn drafts_and_copies_of_the_same_cluster_are_no_other_clusters() {
        let etc = etc(&[
            ("boss/cluster.toml", "web", 1, ADDRESS),
            ("boss/new.toml", "web", 1, ADDRESS),
            ("boss/.hidden.toml", "hidden", 1, ADDRESS),
            ("boss@web/cluster.toml", "web", 1, ADDRESS),
            ("boss@wrong/cluster.toml", "wrong", 1, "[node"),
            ("draft/cluster.toml", "draft", 1, ADDRESS),
        ]);
        for file in
            ["boss/cluster.toml", "boss/new.toml", "boss@web/cluster.toml", "draft/cluster.toml"]
        {
            assert_eq!(clashes(&etc, file), Clashes::default(), "{file}");
        }
    }

    #[test]
    fn a_draft_with_the_node_toml_of_an_instance_is_compared_in_its_place() {
        let etc = etc(&[
            ("boss@web/cluster.toml", "web", 1, ADDRESS),
            ("boss@db/cluster.toml", "db", 2, ADDRESS),
            ("draft/new.toml", "renamed", 1, ADDRESS),
        ]);
        let node = etc.path().join("boss@web/node.toml");
        fs::write(&node, "").expect("ours");
        let draft = etc.path().join("draft/new.toml");
        let sources = crate::config::read_with(&draft, Some(&node)).expect("they are there");
        let config = parse(&sources, "alpha").expect("valid");
        let found = Clashes::of(&config, &sources, "alpha");
        assert_eq!(found.refused.len(), 2, "{found:?}");
        assert!(found.all().all(|it| it.contains("boss@db/cluster.toml")), "{found:?}");
    }

    #[test]
    fn one_port_can_be_used_on_two_addresses() {
        for (one, other, same) in [
            ("10.0.0.1:1", "10.0.0.1:1", true),
            ("10.0.0.1:1", "10.0.0.1:2", false),
            ("10.0.0.1:1", "10.0.0.2:1", false),
            ("0.0.0.0:1", "10.0.0.2:1", true),
            ("10.0.0.1:1", "[::]:1", true),
            ("0.0.0.0:1", "[2001:db8::1]:1", false),
            ("0.0.0.0:0", "0.0.0.0:0", false),
            ("alpha:1", "alpha:1", true),
            ("alpha:1", "alpha:2", false),
        ] {
            assert_eq!(is_same_port(one, other), same, "{one} {other}");
        }
    }
}
