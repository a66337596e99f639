//! A single bossd of a playground: its directory, its main process, and the ways to stop or kill
//! it. The elector is found through the status of the node.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::OpenOptions;
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use control::client::{Client, ClientError};
use control::model::Status;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::cluster::Place;
use super::{PlaygroundError, files, processes};

#[derive(Debug)]
pub struct Node {
    pub name: String,
    pub dir: PathBuf,
    listen: SocketAddr,
    // Reserves the port until bossd binds it for the first time.
    reserved: Option<UdpSocket>,
    // The command that precedes bossd's own command line.
    launcher: Vec<OsString>,
    child: Option<Child>,
    ended: Option<ExitStatus>,
    frozen: bool,
}

impl Node {
    pub(super) fn new(name: &str, dir: PathBuf, reserved: UdpSocket, listen: SocketAddr) -> Self {
        let place = Place { address: listen, launcher: Vec::new() };
        Self { reserved: Some(reserved), ..Self::at(name, dir, &place) }
    }

    /// Creates a node at a given location.
    pub(super) fn at(name: &str, dir: PathBuf, place: &Place) -> Self {
        Self {
            name: name.to_owned(),
            dir,
            listen: place.address,
            reserved: None,
            launcher: place.launcher.clone(),
            child: None,
            ended: None,
            frozen: false,
        }
    }

    /// Returns the address on which the node listens. On loopback, the other members use the
    /// relay's address instead.
    pub fn listen(&self) -> SocketAddr {
        self.listen
    }

    pub fn socket(&self) -> PathBuf {
        self.dir.join(files::SOCKET)
    }

    /// Returns the log of the node, which covers all its starts.
    pub fn log(&self) -> PathBuf {
        self.dir.join("log")
    }

    pub fn config(&self) -> PathBuf {
        self.dir.join("cluster.toml")
    }

    /// Starts bossd if it is not running.
    pub fn start(&mut self, bossd: &Path) -> Result<(), PlaygroundError> {
        if self.is_running() {
            return Ok(());
        }
        drop(self.reserved.take());
        let failed = |source| PlaygroundError::Start {
            bossd: bossd.to_owned(),
            node: self.name.clone(),
            source,
        };
        let open = || OpenOptions::new().create(true).append(true).open(self.log());
        let mut command = self.command(bossd);
        for variable in OF_A_SERVICE_MANAGER {
            command.env_remove(variable);
        }
        let child = command
            .arg("--config")
            .arg(self.config())
            .process_group(0)
            .stdin(Stdio::null())
            .stdout(open().map_err(failed)?)
            .stderr(open().map_err(failed)?)
            .spawn()
            .map_err(failed)?;
        self.child = Some(child);
        self.ended = None;
        self.frozen = false;
        Ok(())
    }

    /// Returns a command that runs a program at the location of this node, as one of its processes.
    pub fn command(&self, program: &Path) -> Command {
        let mut words = self.launcher.iter().map(OsString::as_os_str).chain([program.as_os_str()]);
        let mut command = Command::new(words.next().unwrap_or(program.as_os_str()));
        command.args(words).env(processes::MARK, &self.dir).current_dir(&self.dir);
        command
    }

    /// Returns whether the main process exists. A stopped process counts as running.
    pub fn is_running(&mut self) -> bool {
        if let Some(Ok(Some(status))) = self.child.as_mut().map(Child::try_wait) {
            self.ended = Some(status);
            self.child = None;
        }
        self.child.is_some()
    }

    /// Returns the exit status of the main process, once it has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.is_running();
        self.ended
    }

    /// Returns the main process, which is the executor.
    pub fn executor(&self) -> Option<Pid> {
        self.child.as_ref().map(|child| Pid::from_raw(child.id().cast_signed()))
    }

    /// Returns the elector, as the status of the node reports it.
    pub fn elector(&self) -> Option<Pid> {
        Some(Pid::from_raw(self.status().ok()?.pids.elector.cast_signed()))
    }

    /// Returns all processes of this node: executor, elector, hooks, and the processes that these
    /// have started.
    pub fn processes(&self) -> BTreeSet<Pid> {
        processes::of(&self.dir)
    }

    /// Kills all processes at once, as in a power failure. Returns the time since which none has run.
    pub fn kill_host(&mut self) -> Instant {
        let since = processes::kill(&self.dir);
        self.frozen = false;
        if let Some(mut child) = self.child.take() {
            // The process was killed, so this returns immediately. An error has no consequence.
            self.ended = child.wait().ok();
        }
        since
    }

    /// Stops all processes, like a paused virtual machine, or resumes them.
    pub fn set_frozen(&mut self, frozen: bool) {
        if frozen {
            processes::freeze(&self.dir);
        } else {
            processes::thaw(&self.dir);
        }
        self.frozen = frozen;
    }

    pub fn is_frozen(&self) -> bool {
        self.frozen
    }

    /// Asks bossd to stop cleanly. Use `is_running` to find out when it has.
    pub fn stop(&self) {
        if let Some(pid) = self.executor() {
            // The process may have ended already.
            let _ = kill(pid, Signal::SIGTERM);
        }
    }

    /// Connects to the control socket.
    pub fn client(&self, patience: Duration) -> Result<Client, ClientError> {
        Client::connect(&self.socket(), patience)
    }

    /// Returns the status, if the node replies within a short timeout.
    pub fn status(&self) -> Result<Status, ClientError> {
        let document = self.client(STATUS_PATIENCE)?.status()?;
        serde_json::from_value(document)
            .map_err(|error| ClientError::NotUnderstood { why: error.to_string() })
    }

    /// Returns the last lines of the log. If that is a pipe, it has none: a read would never end.
    pub fn log_tail(&self, lines: usize) -> String {
        if !self.log().is_file() {
            return String::new();
        }
        let text = std::fs::read(self.log()).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let all: Vec<_> = text.lines().collect();
        all[all.len().saturating_sub(lines)..].join("\n")
    }
}

/// The variables of a service manager. If the playground itself runs as a service, its nodes must
/// not inherit them.
const OF_A_SERVICE_MANAGER: [&str; 7] = [
    "INVOCATION_ID",
    "JOURNAL_STREAM",
    "NOTIFY_SOCKET",
    "WATCHDOG_PID",
    "WATCHDOG_USEC",
    "LISTEN_FDS",
    "LISTEN_PID",
];
/// A running node on the same host replies within a few milliseconds.
const STATUS_PATIENCE: Duration = Duration::from_millis(300);
