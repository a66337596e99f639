//! The configuration: cluster.toml and node.toml in the same directory. [`read`] reads the texts,
//! [`parse`] turns them into a [`Config`] or reports every problem, and reads nothing itself. The
//! rest of bossd sees only checked configurations.

mod address;
mod attach;
mod basics;
mod canonical;
mod changes;
mod check;
mod clashes;
mod credentials;
mod discovery;
mod error;
mod fence;
mod fence_window;
mod file;
mod health;
mod hooks;
mod http;
pub(crate) mod ip_version;
mod keepalived;
mod keys;
mod paths;
mod places;
mod problems;
mod report;
mod role;
mod script;
mod server;
mod shadow;
mod store;
mod task;
mod timing;
mod values;
mod written;

use std::fs::File;
use std::io::{self, Read as _};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use election::{Address, ClusterState, NodeId, Span};
use serde::{Deserialize, Serialize};

pub use address::{AddressConfig, AddressOptions, NotAnAddress, VirtualIp};
pub use attach::{Attach, is_own_copy, nowhere, with_observer};
pub use basics::{NodeBasics, member_elsewhere};
pub use canonical::{
    LONGEST_CANONICAL, can_be_applied, canonical_of, differences, differing_keys, is_of_members,
    is_order, member_changes,
};
pub use changes::{Difference, NEED_RESTART};
pub use check::{parse, parse_kept, parse_to_act};
pub use clashes::Clashes;
pub use credentials::use_credentials_of_unit;
pub use discovery::DnsName;
pub use error::{ConfigError, Place, Problem};
pub use fence_window::TooManyProcesses;
pub use file::place_of;
pub use health::{CheckConfig, CheckKind};
pub use keepalived::{InstanceOrGroup, KeepalivedConfig, KeepalivedSection};
pub use keys::{SECTIONS, Scope, Section};
pub use places::{file_of_instance, instance_of, usual_run_directory};
pub use report::{present_members, report};
pub use script::Script;
pub use server::CONTROL_SOCKET;
// There is a crate of this name too.
pub use self::store::{LONGEST_LEASE, StoreConfig, dependent_store, has_store_key, store_of};
pub use task::{Repeat, TaskConfig, TaskTime, format_every, no_such_task, parse_every};
pub use written::{cluster_toml, cluster_toml_for};

/// What [`parse`] needs to know. The executor reads it and sends it to the elector.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Sources {
    pub cluster: Source,
    /// node.toml in the same directory, if it exists.
    pub node: Option<Source>,
    /// The absolute path of their directory. Relative paths in the files start there.
    pub directory: PathBuf,
    /// The address of this server in the running cluster, if cluster.toml does not list this server
    /// ([`crate::state::own_address`]).
    #[serde(default)]
    pub own_address: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Source {
    /// The path as the operator gave it.
    pub path: PathBuf,
    pub text: String,
}

/// A checked configuration. Only [`parse`] creates one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// The files that it was read from.
    pub files: Vec<PathBuf>,
    /// The part that is the same on every server.
    pub cluster: ClusterConfig,
    pub node: NodeConfig,
    pub log: LogConfig,
    pub control: ControlConfig,
    /// Where the page and the metrics are served; `None` if they are not.
    pub http: Option<HttpConfig>,
    pub tls: TlsConfig,
    /// How this server reaches the store that has a vote; `None` if there is neither a store nor
    /// its section.
    pub store: Option<StoreConfig>,
    /// How this server finds the addresses of others.
    pub discovery: DiscoveryConfig,
    /// The virtual addresses.
    pub addresses: Vec<AddressConfig>,
    /// What must work, so that this server can be boss.
    pub checks: Vec<CheckConfig>,
    /// The program of `prefer`. Each server takes it from its own file, also at a reload.
    pub score_program: Option<String>,
    /// Programs that run while this server is boss, or is not, and those that read the pipes of
    /// `keepalived`.
    pub tasks: Vec<TaskConfig>,
    /// What runs at a transition.
    pub hooks: HooksConfig,
    /// The command that confirms that a lost peer is off.
    pub fence: Option<FenceConfig>,
    /// Scripts that were written for keepalived.
    pub keepalived: KeepalivedConfig,
    /// Prevents other modules from constructing a `Config`.
    checked: Checked,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Checked;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterConfig {
    /// 1 to 63 characters of a-z, 0-9 and -.
    pub name: String,
    /// The state of a cluster that never started; `joined` is the order in the file.
    pub state: ClusterState,
    /// [`canonical_of`] name and state, at most [`LONGEST_CANONICAL`] bytes.
    pub canonical: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeConfig {
    /// The name of this server, which is one of the members, in cluster.toml or in the running
    /// cluster.
    pub name: NodeId,
    /// The UDP address that the elector listens on, `host:port`.
    pub listen: String,
    /// The user that the elector runs as. With root or an unknown user, the elector keeps its own
    /// user.
    pub user: String,
    /// Holds the state file, the lock and the reset secret.
    pub state_directory: PathBuf,
    /// Holds the marker and the control socket.
    pub run_directory: PathBuf,
    /// The election runs with realtime priority, and both processes lock their memory, where the
    /// limits allow it.
    pub realtime: bool,
    /// Whether servers that are not members can follow the cluster, and whether this is one of them.
    pub attach: Attach,
    /// This bossd takes part in elections but runs no hooks: see [`Config::in_shadow`].
    pub shadow: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogConfig {
    /// The least important level that is written.
    pub level: tracing::Level,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ControlConfig {
    /// The path of the control socket, short enough for a Unix socket address.
    pub socket: PathBuf,
    /// The group that can change things, besides root.
    pub operators: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpConfig {
    pub listen: SocketAddr,
    /// Serve HTTPS with the certificate of this member.
    pub tls: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TlsConfig {
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// The directory of the authority, if this server signs certificates for the members.
    pub authority: Option<PathBuf>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DiscoveryConfig {
    /// DNS knows the addresses of the members under this name.
    pub dns: Option<DnsName>,
    /// Servers announce themselves by broadcast.
    pub broadcast: bool,
    /// Servers announce themselves to this multicast group.
    pub multicast: Option<IpAddr>,
    /// While this server leads, it adds new servers that announce themselves as observers.
    pub auto_join: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HooksConfig {
    /// The directory whose executables run in order at every transition.
    pub directory: PathBuf,
    /// The time limit of a promote or a graceful demote.
    pub timeout: Span,
    pub runner: RunnerSetting,
    /// What happens when the urgent demote hooks do not finish within D.
    pub on_fence_failure: OnFenceFailure,
}

/// How hooks are started.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RunnerSetting {
    /// As children of the executor. In a unit, their background processes end with them.
    Auto,
    /// Each as a systemd unit.
    Systemd,
    /// As children of the executor.
    Direct,
}

/// What happens when an urgent demote fails (PROTOCOL.md 4, Fencing).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OnFenceFailure {
    /// Only an alarm is raised.
    Alarm,
    /// The units of boss.target are stopped, and killed if they do not end.
    StopUnits {
        /// The part of D that is reserved for it.
        timeout: Span,
    },
    /// This host reboots by force.
    Reboot {
        /// The part of D that is reserved for it.
        timeout: Span,
    },
    /// A command ensures that this node has stopped acting as boss.
    Command {
        /// The program, by its full path, and its arguments.
        argv: Vec<String>,
        /// Its time limit, which is a part of D.
        timeout: Span,
    },
}

/// `[fence]`, if it has a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FenceConfig {
    /// The program, by its full path, and its arguments.
    pub argv: Vec<String>,
    /// The time limit of the command.
    pub timeout: Span,
}

/// The host's name in the form of a member name: its first label, in lower case.
pub fn host_name() -> io::Result<String> {
    let name = nix::unistd::gethostname()?;
    let name = name.to_string_lossy().to_lowercase();
    Ok(name.split('.').next().unwrap_or_default().to_owned())
}

/// Parses the address of a member as in the file. The error contains the remedy.
pub fn member_address(text: &str) -> Result<Address, String> {
    values::parse_member_address(text).map_err(|wrong| format!("{}; {}", wrong.message, wrong.help))
}

/// Reads cluster.toml at `path` and node.toml in the same directory.
pub fn read(path: &Path) -> Result<Sources, ConfigError> {
    read_with(path, None)
}

/// Like [`read`], with a node.toml from another place. The configuration is read as if cluster.toml
/// were in that directory.
pub fn read_with(path: &Path, node_file: Option<&Path>) -> Result<Sources, ConfigError> {
    if path.file_name().is_some_and(|name| name == NODE_FILE) {
        let help = "name the cluster.toml in the same directory; node.toml is read with it";
        return Err(ConfigError::of_file(path, "holds the sections of one server only", help));
    }
    let Some(cluster) = read_file(path)? else {
        let help = "install it with `bossctl install-bundle`, start from an example \
                    (/usr/share/doc/boss/examples/cluster.toml or cluster.toml(5)), or name \
                    another file with --config";
        return Err(ConfigError::of_file(path, "there is no such file", help));
    };
    let node = match node_file {
        None => read_file(&path.with_file_name(NODE_FILE))?,
        Some(named) => match read_file(named)? {
            None => {
                return Err(ConfigError::of_file(
                    named,
                    "there is no such file",
                    "check --node-file",
                ));
            }
            found => found,
        },
    };
    let directory = std::path::absolute(node_file.unwrap_or(path))
        .ok()
        .and_then(|absolute| absolute.parent().map(Path::to_owned))
        .filter(|directory| directory.to_str().is_some())
        .ok_or_else(|| {
            let help = "move the file to a directory whose path is valid UTF-8";
            ConfigError::of_file(path, "is in a directory whose path cannot be used", help)
        })?;
    Ok(Sources { cluster, node, directory, own_address: None })
}

/// Returns a warning if the node.toml beside this cluster.toml is a link without a target. That can be
/// intended, or its disk is not mounted.
pub fn lost_node_file(path: &Path) -> Option<String> {
    let link = path.with_file_name(NODE_FILE);
    let target = link.read_link().ok().filter(|_| matches!(link.try_exists(), Ok(false)))?;
    let (link, target) = (link.display(), target.display());
    Some(format!(
        "{link} is a link to {target}, which does not exist, so none of its settings apply"
    ))
}

/// Reads one file. Returns `None` if it does not exist.
fn read_file(path: &Path) -> Result<Option<Source>, ConfigError> {
    let unreadable = |error: io::Error| ConfigError::of_reading(path, &error);
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(unreadable)?,
    };
    if !file.metadata().map_err(unreadable)?.is_file() {
        return Err(ConfigError::of_file(path, "is not a plain file", "name a TOML file"));
    }
    let mut bytes = Vec::new();
    file.take(LONGEST_FILE + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > LONGEST_FILE {
        let help = "a configuration is some kilobytes of TOML; is this the right file?";
        return Err(ConfigError::of_file(path, "is larger than 1 MiB", help));
    }
    let text = String::from_utf8(bytes).map_err(|error| {
        let good = error.utf8_error().valid_up_to();
        let line = error.as_bytes()[..good].split(|b| *b == b'\n').count();
        let help = "save the file as UTF-8";
        ConfigError::of_file(path, format!("line {line} is not UTF-8"), help)
    })?;
    Ok(Some(Source { path: path.to_owned(), text }))
}

/// Holds the sections of one server, in the directory of cluster.toml.
const NODE_FILE: &str = "node.toml";
/// A thousand times what a configuration needs. A wrong path must not fill the memory.
const LONGEST_FILE: u64 = 1024 * 1024;
