//! The sections of this server: `[node]`, `[log]`, `[control]` and `[tls]`. `hooks` has the rest.

use std::path::Path;

use control::report::NO_MEMBER;
use election::{Address, Kind, NodeId};
use tracing::Level;

use super::attach::nowhere;
use super::check::{Head, MemberSections};
use super::credentials;
use super::error::quoted;
use super::file::Table;
use super::paths::{check_path, parse_path};
use super::places::DefaultDirectories;
use super::problems::{Located, Location, Problems};
use super::values::{Mistake, parse_account, parse_address, parse_name};
use super::{
    Attach, ClusterConfig, Config, ControlConfig, LogConfig, NodeConfig, Sources, TlsConfig,
};

impl ClusterConfig {
    /// Returns whether a member of this name can be boss.
    pub fn has_voter(&self, name: &NodeId) -> bool {
        self.kind_of(name) == Some(Kind::Voter)
    }

    /// Returns `None` if no member has this name.
    pub fn kind_of(&self, name: &NodeId) -> Option<Kind> {
        self.state.members.find(name).map(|member| member.kind)
    }
}

impl Config {
    /// Returns whether this server can be boss. Witnesses and observers cannot.
    pub fn may_be_boss(&self) -> bool {
        self.cluster.has_voter(&self.node.name)
    }

    /// Returns the kind for which this server must be prepared: that in its file or the `present` one,
    /// whichever has more rights. The file of a server that has joined calls it an observer for ever.
    pub fn kind_with(&self, present: Option<Kind>) -> Kind {
        let kinds = self.cluster.kind_of(&self.node.name).into_iter().chain(present);
        kinds.min().unwrap_or(Kind::Observer)
    }
}

/// Checks `[node]`. Needs the members, because this server must be one of them, or else have an
/// address in the running cluster.
pub(super) fn check_node(
    table: &Table<'_>,
    members: &MemberSections,
    host_name: &str,
    sources: &Sources,
    problems: &mut Problems<'_>,
) -> Option<NodeConfig> {
    let directory = &sources.directory;
    let name_missing = table.value("name").is_none();
    let given = table.string("name", parse_name, problems);
    let listen = table.string("listen", parse_address, problems);
    let user = table.string("user", parse_account, problems);
    let places = DefaultDirectories::of(directory);
    let state_directory = check_path(table, "state-directory", &places.state, directory, problems);
    let run_directory = check_path(table, "run-directory", &places.run, directory, problems);
    // Each has a file `lock`.
    if state_directory == run_directory && !problems.has_run {
        let at = table.place_of("state-directory").or_else(|| table.place_of("run-directory"));
        let message = "the state directory is the run directory too";
        problems.add_near(at.as_ref(), Mistake::new(message, "give each a directory of its own"));
    }
    let realtime = table.choice("realtime", &[("auto", true), ("off", false)], problems);
    let attaches = table.boolean("attach", problems).is_some_and(|given| given.value);
    let (name, at) = match given {
        Some(Located { value, at }) => (NodeId::new(value), Some(at)),
        None if name_missing => (NodeId::new(host_name), None),
        None => return None,
    };
    let head = members.heads.iter().find(|head| head.name.as_ref() == Some(&name));
    if head.and_then(|own| own.address.as_ref()).is_some_and(Address::is_store) {
        let message = format!("this server is {name}, but that member is a record in a store");
        let help = "set [node] name in node.toml to the member that this server is";
        problems.add_near(at.as_ref(), Mistake::new(message, help));
        return None;
    }
    let known = sources.own_address.as_ref().filter(|address| **address != nowhere());
    let of_member = if attaches { Attach::Accepts } else { Attach::No };
    let (address, attach) = match (head, known) {
        (Some(own), _) => (own.address.as_ref().map(Address::to_string), of_member),
        (None, Some(address)) => (Some(address.clone()), of_member),
        (None, None) if attaches => (Some(nowhere()), Attach::Follows),
        (None, None) => {
            not_a_member(&name, at.as_ref(), &members.heads, problems);
            return None;
        }
    };
    let listen = listen.filter(|_| attach != Attach::Follows);
    let listen = listen.map(|given| given.value.to_string()).or(address)?;
    Some(NodeConfig {
        name,
        listen,
        user: user.map_or(USER, |given| given.value).to_owned(),
        state_directory,
        run_directory,
        realtime: realtime.is_none_or(|given| given.value),
        attach,
        shadow: false,
    })
}

/// Reported only if all member names are valid. Otherwise an invalid one may be this server's.
fn not_a_member(name: &NodeId, at: Option<&Location>, heads: &[Head], problems: &mut Problems<'_>) {
    let names: Option<Vec<_>> = heads.iter().map(|head| head.name.as_ref()).collect();
    let Some(names) = names.filter(|names| !names.is_empty()) else { return };
    let names: Vec<_> = names.into_iter().take(MOST_NAMES).map(NodeId::as_str).collect();
    let more = if heads.len() > MOST_NAMES { " and others" } else { "" };
    let source = if at.is_some() { "from [node] name" } else { "its host name" };
    let message = format!("this server is {} ({source}), but {NO_MEMBER}", quoted(name.as_str()));
    let help = format!(
        "the members are {}{more}; set [node] name in node.toml (for a check, --node-file can name \
         another node.toml), add this server, or make it an observer with [node] attach = true",
        names.join(", ")
    );
    problems.add_near(at, Mistake::new(message, help));
}

pub(super) fn check_log(table: &Table<'_>, problems: &mut Problems<'_>) -> LogConfig {
    let levels = [
        ("error", Level::ERROR),
        ("warn", Level::WARN),
        ("info", Level::INFO),
        ("debug", Level::DEBUG),
        ("trace", Level::TRACE),
    ];
    let level = table.choice("level", &levels, problems);
    LogConfig { level: level.map_or(Level::INFO, |given| given.value) }
}

pub(super) fn check_control(
    table: &Table<'_>,
    node: Option<&NodeConfig>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> ControlConfig {
    let run_directory = node.map_or_else(
        || DefaultDirectories::of(directory).run.into(),
        |node| node.run_directory.clone(),
    );
    let default = run_directory.join(CONTROL_SOCKET);
    let socket = table
        .string("socket", |text| parse_path(text, directory), problems)
        .map_or(default, |given| given.value);
    if socket.as_os_str().len() > LONGEST_SOCKET {
        let message = format!(
            "the path of the control socket is too long: {}",
            quoted(&socket.to_string_lossy())
        );
        let help = format!("a Unix socket path can have at most {LONGEST_SOCKET} bytes");
        problems.add_near(table.place_of("socket").as_ref(), Mistake::new(message, help));
    }
    let operators = table.string("operators", parse_account, problems);
    ControlConfig { socket, operators: operators.map(|given| given.value.to_owned()) }
}

pub(super) fn check_tls(
    table: &Table<'_>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> TlsConfig {
    let authority = table.string("authority", |text| parse_path(text, directory), problems);
    let places = DefaultDirectories::of(directory);
    let mut file = |key: &str, name: &str| {
        let usual = format!("{}/tls/{name}", places.files);
        credentials::or_file(check_path(table, key, &usual, directory, problems), &usual)
    };
    TlsConfig {
        ca: file("ca", "ca.crt"),
        certificate: file("certificate", "node.crt"),
        key: file("key", "node.key"),
        authority: authority.map(|given| given.value),
    }
}

/// The name of the control socket in the run directory. There `bossctl --instance` looks for it.
pub const CONTROL_SOCKET: &str = "control.sock";
const USER: &str = "boss";
/// `sun_path` of unix(7), less the final NUL.
const LONGEST_SOCKET: usize = 107;
/// Enough names to recognise the list.
const MOST_NAMES: usize = 20;
