//! A cluster of real bossd processes in one temporary directory, which is removed on drop. Its
//! methods start, break and repair the nodes. The playground and the tests use it. By default the
//! nodes run on loopback; some tests provide their own network.

use std::ffi::OsString;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use control::model::{Kind, Status};

use super::directory::Directory;
use super::node::Node;
use super::relay::Relay;
use super::{PlaygroundError, files, ports};
use crate::ca;

/// The description of a cluster to create.
#[derive(Clone, Debug)]
pub struct Plan {
    pub cluster: String,
    /// The members. All of them are started.
    pub members: Vec<MemberPlan>,
    pub timing: String,
    pub election: String,
    /// The path of the daemon.
    pub bossd: PathBuf,
}

#[derive(Clone, Debug)]
pub struct MemberPlan {
    pub name: String,
    /// Higher values are preferred.
    pub priority: u8,
    pub kind: Kind,
    pub hooks: Vec<Hook>,
    /// The timeout of a promote and of a normal demote.
    pub hook_timeout: String,
}

/// An executable in a node's hooks.d.
#[derive(Clone, Debug)]
pub struct Hook {
    /// The file name, which determines the order.
    pub name: String,
    pub content: HookContent,
}

#[derive(Clone, Debug)]
pub enum HookContent {
    /// A script, including its `#!` line.
    Script(String),
    /// A copy of the executable at this path.
    Program(PathBuf),
}

impl MemberPlan {
    /// Returns a voter with the default priority and without hooks.
    pub fn voter(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            priority: 100,
            kind: Kind::Voter,
            hooks: Vec::new(),
            hook_timeout: "10s".to_owned(),
        }
    }
}

/// The location of a node that does not run on loopback.
#[derive(Clone, Debug)]
pub struct Place {
    /// The address on which the node listens and at which the other nodes reach it.
    pub address: SocketAddr,
    /// The command that starts bossd at this location. The command line of bossd is appended. It
    /// must replace itself with bossd, not remain as its parent.
    pub launcher: Vec<OsString>,
}

#[derive(Debug)]
pub struct Cluster {
    nodes: Vec<Node>,
    // `None` if the caller provides the network.
    relay: Option<Relay>,
    bossd: PathBuf,
    // The last field, so that the directory is removed after all processes have ended.
    dir: Directory,
}

impl Cluster {
    /// Creates the authority, certificates, configurations and network, but starts no node.
    pub fn prepare(plan: &Plan) -> Result<Self, PlaygroundError> {
        let dir = Directory::create()?;
        let mut nodes = Vec::new();
        for member in &plan.members {
            let reserved = ports::reserve(UdpSocket::bind).map_err(network)?;
            let listen = reserved.local_addr().map_err(network)?;
            let at = dir.path().join(&member.name);
            nodes.push(Node::new(&member.name, at, reserved, listen));
        }
        let listens: Vec<_> = nodes.iter().map(Node::listen).collect();
        let relay = Relay::start(&listens).map_err(network)?;
        let addresses: Vec<_> = (0..nodes.len()).map(|to| relay.front(to)).collect();
        write_all(plan, &nodes, &addresses, dir.path())?;
        Ok(Self { nodes, relay: Some(relay), bossd: plan.bossd.clone(), dir })
    }

    /// Like [`Cluster::prepare`], but on an existing network. `places` has one entry per member, in
    /// the same order.
    pub fn prepare_at(plan: &Plan, places: &[Place]) -> Result<Self, PlaygroundError> {
        let dir = Directory::create()?;
        let at = plan.members.iter().zip(places);
        let nodes: Vec<_> = at
            .map(|(member, place)| Node::at(&member.name, dir.path().join(&member.name), place))
            .collect();
        let addresses: Vec<_> = places.iter().map(|place| place.address).collect();
        write_all(plan, &nodes, &addresses, dir.path())?;
        Ok(Self { nodes, relay: None, bossd: plan.bossd.clone(), dir })
    }

    /// Creates a cluster and starts all nodes.
    pub fn start(plan: &Plan) -> Result<Self, PlaygroundError> {
        let mut cluster = Self::prepare(plan)?;
        cluster.start_all()?;
        Ok(cluster)
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns the log of the playground's hooks.
    pub fn hooks_log(&self) -> PathBuf {
        self.dir().join("hooks.log")
    }

    /// Returns the number of nodes, running or not.
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    /// Returns a node by its index in the plan.
    pub fn node(&self, index: usize) -> &Node {
        &self.nodes[index]
    }

    pub fn node_mut(&mut self, index: usize) -> &mut Node {
        &mut self.nodes[index]
    }

    /// Returns the index of a node in the plan.
    pub fn index_of(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node.name == name)
    }

    /// Starts every node that is not running.
    pub fn start_all(&mut self) -> Result<(), PlaygroundError> {
        (0..self.size()).try_for_each(|index| self.start_node(index))
    }

    /// Starts a node if it is not running.
    pub fn start_node(&mut self, index: usize) -> Result<(), PlaygroundError> {
        self.nodes[index].start(&self.bossd)
    }

    /// Kills all processes of a node, as if its host had lost power. Records this in the hooks'
    /// log, because the node could not log a demote.
    pub fn kill_host(&mut self, index: usize) {
        self.nodes[index].kill_host();
        let line = format!("{} {} host-died\n", super::time_of_day(), self.nodes[index].name);
        let log = OpenOptions::new().create(true).append(true).open(self.hooks_log());
        // An error is ignored: the log only informs the user and the tour, and the tour notices
        // missing lines.
        drop(log.and_then(|mut log| log.write_all(line.as_bytes())));
    }

    /// Drops the datagrams from one node to another, or stops doing so. Panics if the caller
    /// provides the network.
    pub fn set_cut(&self, from: usize, to: usize, cut: bool) {
        self.relay().set_cut(from, to, cut);
    }

    /// Isolates a node from all others in both directions, or reconnects it.
    pub fn set_isolated(&self, index: usize, isolated: bool) {
        for other in (0..self.size()).filter(|other| *other != index) {
            self.set_cut(index, other, isolated);
            self.set_cut(other, index, isolated);
        }
    }

    /// Returns whether a node is isolated from all others in both directions.
    pub fn is_isolated(&self, index: usize) -> bool {
        let mut others = (0..self.size()).filter(|other| *other != index).peekable();
        let relay = self.relay();
        let cut = |other| relay.is_cut(index, other) && relay.is_cut(other, index);
        others.peek().is_some() && others.all(cut)
    }

    fn relay(&self) -> &Relay {
        self.relay.as_ref().expect("only a cluster on loopback is cut here")
    }

    /// Returns the status of each node, or `None` if it does not run or does not reply.
    pub fn statuses(&mut self) -> Vec<Option<Status>> {
        let ask = |node: &mut Node| {
            // A frozen node cannot reply, and waiting for the timeout would take a while.
            let can = node.is_running() && !node.is_frozen();
            can.then(|| node.status().ok()).flatten()
        };
        self.nodes.iter_mut().map(ask).collect()
    }

    /// Returns the output of `bossd --check` for the configuration of a node.
    pub fn check(&self, index: usize) -> Result<String, PlaygroundError> {
        let config = self.nodes[index].config();
        // At its own location, which has other network interfaces.
        let run = self.nodes[index].command(&self.bossd).arg("--check").arg(&config).output();
        let output = run.map_err(|source| PlaygroundError::Start {
            bossd: self.bossd.clone(),
            node: self.nodes[index].name.clone(),
            source,
        })?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() {
            return Ok(text(&output.stdout));
        }
        Err(PlaygroundError::Check { config, said: text(&output.stderr) })
    }
}

/// Finds the daemon: `BOSSD`, else in the directory of this program, else on the `PATH`, else where
/// it is usually installed.
pub fn find_bossd() -> Result<PathBuf, PlaygroundError> {
    if let Some(given) = std::env::var_os("BOSSD").filter(|given| !given.is_empty()) {
        // The system looks for a bare name on the PATH.
        let is_path = given.as_encoded_bytes().contains(&b'/');
        return Ok(if is_path { full_path(given.into()) } else { given.into() });
    }
    let beside = std::env::current_exe().ok().and_then(|exe| Some(exe.parent()?.to_owned()));
    let path = std::env::var_os("PATH").unwrap_or_default();
    let on_path = std::env::split_paths(&path);
    find_bossd_in(beside.into_iter().chain(on_path).chain(INSTALLED.map(PathBuf::from)))
}

/// Returns the first daemon in these directories.
pub fn find_bossd_in(
    directories: impl IntoIterator<Item = PathBuf>,
) -> Result<PathBuf, PlaygroundError> {
    let mut candidates = directories.into_iter().map(|directory| directory.join("bossd"));
    candidates.find(|bossd| bossd.is_file()).map(full_path).ok_or(PlaygroundError::NoBossd)
}

/// Each node starts in its own directory.
fn full_path(path: PathBuf) -> PathBuf {
    std::path::absolute(&path).unwrap_or(path)
}

/// The PATH of an ordinary user may lack these directories.
const INSTALLED: [&str; 2] = ["/usr/sbin", "/usr/local/sbin"];

fn write_all(
    plan: &Plan,
    nodes: &[Node],
    addresses: &[SocketAddr],
    dir: &Path,
) -> Result<(), PlaygroundError> {
    let authority = dir.join("ca");
    ca::init(&authority, &plan.cluster, &mut io::sink())?;
    for (member, node) in plan.members.iter().zip(nodes) {
        let to = dir.join(&member.name).join("tls");
        let request =
            ca::Issue { node: &member.name, dir: &authority, to: Some(&to), addresses: &[] };
        ca::issue(&request, &mut io::sink())?;
        write_files(plan, member, node, addresses)?;
    }
    Ok(())
}

fn write_files(
    plan: &Plan,
    member: &MemberPlan,
    node: &Node,
    addresses: &[SocketAddr],
) -> Result<(), PlaygroundError> {
    for name in ["state", "run", "hooks.d"] {
        let at = node.dir.join(name);
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(&at);
        made.map_err(|source| PlaygroundError::Directory { path: at, source })?;
    }
    let node_toml = files::node_toml(&member.name, &node.dir, node.listen(), &member.hook_timeout);
    write(&node.config(), files::cluster_toml(plan, addresses).as_bytes(), 0o644)?;
    write(&node.dir.join("node.toml"), node_toml.as_bytes(), 0o644)?;
    for hook in &member.hooks {
        let at = node.dir.join("hooks.d").join(&hook.name);
        let bytes = match &hook.content {
            HookContent::Script(text) => text.clone().into_bytes(),
            HookContent::Program(from) => fs::read(from)
                .map_err(|source| PlaygroundError::Directory { path: from.clone(), source })?,
        };
        write(&at, &bytes, 0o755)?;
    }
    Ok(())
}

fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<(), PlaygroundError> {
    // Set the mode independent of the umask: bossd refuses hooks that a group can write.
    fs::write(path, bytes)
        .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)))
        .map_err(|source| PlaygroundError::Directory { path: path.to_owned(), source })
}

fn network(source: io::Error) -> PlaygroundError {
    PlaygroundError::Network { source }
}
