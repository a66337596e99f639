//! The copy of the cluster's settings and members that each member keeps beside its certificate
//! (PROTOCOL.md M8). It is used only if the state directory, which has them too, is lost or comes from
//! a backup. The executor reads and writes the file, because only root may write there.

use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use election::{ClusterId, ClusterState, Kind, LastVoters, NodeId, Term, Version};

use crate::config::{self, ClusterConfig, Source, Sources, cluster_toml};

/// Begins the first line, which has the ids of the cluster.
const IDS: &str = "# cluster";
/// Begins the second line, which has the [`LastVoters`]. The sections do not name them: they also give the
/// kind "voter" to a member that waits for its vote.
const VOTERS: &str = "# voters since ";
const EXPLANATION: &str = "\
# bossd uses this file only if the state directory of this server is lost or old. To start a new\n\
# cluster, remove it on all servers: see \"A lost majority\" in bossd(8).\n\n";
/// Twice the text of the largest cluster state.
const LONGEST: u64 = 256 * 1024;

/// Reads the line with the voters.
fn parse_voters(line: &str) -> Option<LastVoters> {
    let (version, names) = line.strip_prefix(VOTERS)?.split_once(':')?;
    let (term, index) = version.split_once('.')?;
    let since = Version { term: Term(term.parse().ok()?), index: index.parse().ok()? };
    Some(LastVoters { since, names: names.split_whitespace().map(NodeId::new).collect() })
}

fn voters_line(voters: &LastVoters) -> String {
    let names: Vec<_> = voters.names.iter().map(NodeId::as_str).collect();
    format!("{VOTERS}{}.{}: {}\n", voters.since.term.0, voters.since.index, names.join(" "))
}

/// A copy that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingsCopy {
    clusters: Vec<ClusterId>,
    /// `None` in the copy of a version that did not write them.
    pub voters: Option<LastVoters>,
    /// `None` if the copy does not list this node, or if this version cannot read it.
    pub cluster: Option<ClusterConfig>,
}

impl SettingsCopy {
    /// Reads the text of a copy for the node `me`. Returns `None` if it does not name its cluster.
    pub fn parse(text: &str, me: &NodeId) -> Option<Self> {
        let ids = text.lines().next()?.strip_prefix(IDS)?.split_whitespace();
        let ids = ids.map(|id| u128::from_str_radix(id, 16).ok().map(ClusterId));
        let clusters = ids.collect::<Option<Vec<_>>>()?;
        let cluster = Source { path: "copy".into(), text: text.to_owned() };
        let sources = Sources { cluster, node: None, directory: "/".into(), own_address: None };
        // The cluster runs with these settings, even if this version refuses them in a new file.
        let config = config::parse_kept(&sources, me.as_str()).ok();
        let voters = text.lines().nth(1).and_then(parse_voters);
        Some(Self { clusters, voters, cluster: config.map(|config| config.cluster) })
    }

    /// Returns whether this is the copy of a cluster with one of these ids.
    pub fn is_of(&self, clusters: &[ClusterId]) -> bool {
        self.clusters.iter().any(|id| clusters.contains(id))
    }

    /// Returns the address of the node `me` in the copy.
    pub fn address_of(&self, me: &NodeId) -> Option<String> {
        let member = self.cluster.as_ref()?.state.members.find(me)?;
        Some(member.address.to_string())
    }
}

/// Returns the path of the copy that belongs to this certificate.
pub fn path(certificate: &Path) -> PathBuf {
    certificate.with_extension("cluster")
}

/// Returns the text of a copy. `clusters` are the ids by which the cluster is known.
pub fn text(
    clusters: &[ClusterId],
    voters: &LastVoters,
    name: &str,
    state: &ClusterState,
) -> String {
    let mut text = IDS.to_owned();
    for id in clusters {
        let _ = write!(text, " {id:?}");
    }
    format!("{text}\n{}{EXPLANATION}{}", voters_line(voters), cluster_toml(name, state))
}

/// Returns the text of the copy beside this certificate, or `None` if none exists.
pub fn read(certificate: &Path) -> Option<String> {
    let mut text = String::new();
    let file = File::open(path(certificate)).ok()?;
    file.take(LONGEST).read_to_string(&mut text).ok()?;
    Some(text)
}

/// Returns the settings that the cluster has now, if there is a copy.
pub fn present(config: &config::Config) -> Option<ClusterConfig> {
    SettingsCopy::parse(&read(&config.tls.certificate)?, &config.node.name)?.cluster
}

/// Returns the kind for which this server must be prepared, by its file and by the copy.
pub fn kind(config: &config::Config) -> Kind {
    config.kind_with(present(config).and_then(|present| present.kind_of(&config.node.name)))
}

/// Writes the copy durably, unless the file has this text already.
pub fn write(certificate: &Path, text: &str) -> io::Result<()> {
    let file = path(certificate);
    if text.len() as u64 > LONGEST {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    if fs::read(&file).is_ok_and(|present| present == text.as_bytes()) {
        return Ok(());
    }
    let temporary = file.with_extension("cluster.new");
    let mut options = OpenOptions::new();
    let mut new = options.create(true).truncate(true).write(true).mode(0o644).open(&temporary)?;
    new.write_all(text.as_bytes())?;
    new.sync_all()?;
    fs::rename(&temporary, &file)?;
    File::open(file.parent().unwrap_or(Path::new("/")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use election::{Address, Member, Members, Policy, Profile, Span, Timing};

    use super::*;

    const IDS: [ClusterId; 2] = [ClusterId(7), ClusterId(u128::MAX)];

    fn state() -> ClusterState {
        let member = |host| Member::new(Address::Ip(([10, 0, 0, host], 7).into()), Kind::Voter, 0);
        let members = [("alpha", 1), ("beta", 2)];
        let members = members.map(|(name, host)| (NodeId::new(name), member(host)));
        let members = Members::new(members).expect("valid");
        ClusterState::unborn(members, Timing::of(Profile::Vm), Policy::default())
    }

    /// A state in which each letter is a voter.
    fn voting(letters: &str, index: u64) -> ClusterState {
        let member = |letter: char| {
            let address = Address::Host(letter.to_string(), 7);
            (NodeId::new(&letter.to_string()), Member::new(address, Kind::Voter, 0))
        };
        let members = Members::new(letters.chars().map(member)).expect("valid");
        ClusterState { members, version: Version { term: Term(3), index }, ..state() }
    }

    #[test]
    fn the_voters_are_read_again_and_a_copy_without_them_has_the_same_settings() {
        let state = voting("abc", u64::MAX);
        let voters = LastVoters::of(&state);
        let text = text(&IDS, &voters, "web", &state);
        let read = |text: &str| SettingsCopy::parse(text, &NodeId::new("b")).expect("a copy");
        assert_eq!(read(&text).voters, Some(voters.clone()));
        assert_eq!(read(&text.replace('\n', "\r\n")).voters, Some(voters.clone()));
        let without = read(&text.replace(&voters_line(&voters), ""));
        assert!(without.cluster.is_some());
        assert_eq!(without, SettingsCopy { voters: None, ..read(&text) });
    }

    #[test]
    fn a_copy_has_the_settings_for_its_members_and_belongs_to_one_cluster() {
        let state = state();
        let text = text(&IDS, &LastVoters::of(&state), "web", &state);
        let read = |name: &str| SettingsCopy::parse(&text, &NodeId::new(name)).expect("a copy");
        let beta = read("beta");
        let cluster = beta.cluster.as_ref().expect("it is a member");
        assert_eq!(cluster.canonical, config::canonical_of("web", &state));
        assert_eq!(beta.address_of(&NodeId::new("beta")).as_deref(), Some("10.0.0.2:7"));
        for id in IDS {
            assert!(beta.is_of(&[ClusterId(8), id]));
        }
        assert!(!beta.is_of(&[ClusterId(8)]), "the authority is another one");
        // A removed node and a text of a later version still prove that there was a cluster.
        assert_eq!(read("gamma").cluster, None);
        let later = text.clone() + "\n[later]\nkey = 1\n";
        let later = SettingsCopy::parse(&later, &NodeId::new("beta")).expect("a copy");
        assert!(later.cluster.is_none() && later.is_of(&IDS));
        assert_eq!(SettingsCopy::parse("[cluster]\nname = \"web\"\n", &NodeId::new("beta")), None);
    }

    #[test]
    fn a_copy_has_settings_that_only_the_first_release_accepted() {
        let mut state = state();
        state.timing.fence = Span::from_millis(20);
        let alpha = NodeId::new("alpha");
        let copy = SettingsCopy::parse(&text(&IDS, &LastVoters::of(&state), "web", &state), &alpha)
            .expect("a copy");
        let cluster = copy.cluster.expect("it is a member");
        assert_eq!(cluster.state.timing.fence, state.timing.fence);
    }

    #[test]
    fn a_copy_has_the_store_while_the_second_server_of_a_pair_is_replaced() {
        let (mut state, alpha) = (state(), NodeId::new("alpha"));
        let tie = Address::Store("etcd:https://10.0.0.9:2379/web".to_owned());
        let tie = Some(Member::new(tie, Kind::Witness, 0));
        let members = state.members.with(&NodeId::new("tie"), tie).expect("valid");
        state.members = members.with(&NodeId::new("beta"), None).expect("valid");
        let copy = SettingsCopy::parse(&text(&IDS, &LastVoters::of(&state), "web", &state), &alpha)
            .expect("a copy");
        assert!(copy.cluster.expect("it is a member").state.members.store().is_some());
    }

    #[test]
    fn the_copy_is_beside_the_certificate_and_is_written_only_if_it_has_changed() {
        use std::os::unix::fs::MetadataExt;

        let home = tempfile::tempdir().expect("a directory");
        let certificate = home.path().join("node.crt");
        assert_eq!(read(&certificate), None);
        write(&certificate, "one").expect("writable");
        assert_eq!(read(&certificate).as_deref(), Some("one"));
        let inode = || fs::metadata(home.path().join("node.cluster")).expect("written").ino();
        let before = inode();
        write(&certificate, "one").expect("the same");
        assert_eq!(inode(), before);
        write(&certificate, "two").expect("writable");
        assert_eq!(read(&certificate).as_deref(), Some("two"));
        assert!(write(&home.path().join("nowhere/node.crt"), "one").is_err());
    }
}
