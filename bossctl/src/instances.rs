//! The daemons on this server. Usually there is one, with its files in `/etc/boss`. If a server has
//! several clusters, each has a daemon with its name, and directories with that name after an `@`.
//! A command is about one of them: the one that `-i` names, the first one, or the only one.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use control::identity::{NameOf, check_name};
use nix::unistd::gethostname;

use crate::exit::Failure;

/// A daemon of this server. They are in the order in which they are shown.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Daemon {
    /// `bossd.service`: the only cluster of a server, or its first one.
    First,
    /// `bossd@NAME.service`.
    Instance(String),
    /// `bossd-witness@NAME.service`.
    Witness(String),
    /// Any other one, by its control socket.
    At(PathBuf),
}

impl Daemon {
    /// Returns what `-i` calls it.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Instance(name) | Self::Witness(name) => Some(name),
            Self::First | Self::At(_) => None,
        }
    }

    /// Returns its systemd unit.
    pub fn unit(&self) -> String {
        match self {
            Self::First | Self::At(_) => "bossd".to_owned(),
            Self::Instance(name) => format!("bossd@{name}"),
            Self::Witness(name) => format!("bossd-witness@{name}"),
        }
    }
}

/// The directories that the daemons of a server have.
#[derive(Clone, Debug)]
pub struct Server {
    etc: PathBuf,
    run: PathBuf,
}

impl Server {
    pub fn this() -> Self {
        Self::below(Path::new("/"))
    }

    /// Returns a server with another root directory, for tests.
    pub fn below(root: &Path) -> Self {
        Self { etc: root.join("etc"), run: root.join("run") }
    }

    /// Returns the daemon that a command is about if nothing names one: the first one or the only
    /// one. If none exists yet, this is the first one too.
    pub fn usual(&self) -> Result<Daemon, Failure> {
        if self.has(&Daemon::First) {
            return Ok(Daemon::First);
        }
        let mut all = self.daemons();
        match all.len() {
            0 => Ok(Daemon::First),
            1 => Ok(all.remove(0)),
            _ => {
                let names = all.iter().filter_map(Daemon::name).map(str::to_owned).collect();
                Err(Failure::SeveralClusters { names })
            }
        }
    }

    /// Returns the daemon with this name, or the usual one without a name.
    pub fn named_or_usual(&self, name: Option<&str>) -> Result<Daemon, Failure> {
        name.map_or_else(|| self.usual(), |name| Ok(self.named(name)))
    }

    /// Returns the daemon with this name, which need not exist.
    pub fn named(&self, name: &str) -> Daemon {
        let instance = Daemon::Instance(name.to_owned());
        let witness = Daemon::Witness(name.to_owned());
        if !self.has(&instance) && self.has(&witness) { witness } else { instance }
    }

    /// Returns the daemon with this control socket.
    pub fn with_socket(&self, socket: &Path) -> Daemon {
        let directory =
            socket.parent().and_then(|directory| directory.strip_prefix(&self.run).ok());
        let directory = directory.and_then(Path::to_str).unwrap_or_default();
        let name_after =
            |start: &str| directory.strip_prefix(start).filter(|name| !name.contains('/'));
        let daemon = if let Some(name) = name_after("boss@") {
            Daemon::Instance(name.to_owned())
        } else if let Some(name) = name_after("boss-witness/") {
            Daemon::Witness(name.to_owned())
        } else {
            Daemon::First
        };
        if self.socket(&daemon) == socket { daemon } else { Daemon::At(socket.to_owned()) }
    }

    /// Returns all daemons that are configured or running, in the order of their names.
    pub fn daemons(&self) -> Vec<Daemon> {
        let mut all = vec![Daemon::First];
        let instances = |names: Vec<String>| {
            let names =
                names.into_iter().filter_map(|name| name.strip_prefix("boss@").map(str::to_owned));
            names.map(Daemon::Instance).collect::<Vec<_>>()
        };
        all.extend(instances(entries(&self.run)));
        // A copy of such a directory, as in /etc/boss@web.old, is no instance.
        let is_name = |daemon: &Daemon| {
            daemon.name().is_some_and(|name| check_name(NameOf::Cluster, name).is_ok())
        };
        all.extend(instances(entries(&self.etc)).into_iter().filter(is_name));
        for directory in [self.run.join("boss-witness"), self.etc.join("boss/witness")] {
            all.extend(entries(&directory).into_iter().map(Daemon::Witness).filter(is_name));
        }
        all.sort();
        all.dedup();
        all.retain(|daemon| self.has(daemon));
        all
    }

    /// Returns the control socket of a daemon.
    pub fn socket(&self, daemon: &Daemon) -> PathBuf {
        let directory = match daemon {
            Daemon::First => "boss".to_owned(),
            Daemon::Instance(name) => format!("boss@{name}"),
            Daemon::Witness(name) => format!("boss-witness/{name}"),
            Daemon::At(socket) => return socket.clone(),
        };
        self.run.join(directory).join("control.sock")
    }

    /// Returns the cluster.toml of a daemon.
    pub fn config(&self, daemon: &Daemon) -> PathBuf {
        self.earlier_config(daemon).unwrap_or_else(|| self.files(daemon).join("cluster.toml"))
    }

    /// Returns the directory that has `tls` and `ca` of a daemon.
    pub fn files(&self, daemon: &Daemon) -> PathBuf {
        let directory = match daemon {
            Daemon::First | Daemon::At(_) => "boss".to_owned(),
            // The earlier layout.
            Daemon::Instance(name) if self.earlier_config(daemon).is_some() => {
                format!("boss/{name}")
            }
            Daemon::Instance(name) => format!("boss@{name}"),
            Daemon::Witness(name) => format!("boss/witness/{name}"),
        };
        self.etc.join(directory)
    }

    /// Returns the directory for the files of a new cluster.
    pub fn new_files(&self, instance: Option<&str>) -> PathBuf {
        let name = instance.map_or_default(|name| format!("@{name}"));
        self.etc.join(format!("boss{name}"))
    }

    /// Returns the daemon that looks for its files in this directory.
    pub fn with_files(&self, directory: &Path) -> Option<Daemon> {
        let name = directory.strip_prefix(&self.etc).ok()?.to_str()?.strip_prefix("boss")?;
        match name.strip_prefix('@') {
            None => name.is_empty().then_some(Daemon::First),
            Some(name) => (!name.contains('/')).then(|| Daemon::Instance(name.to_owned())),
        }
    }

    /// Returns the file of an instance that was set up for an earlier version. While it exists,
    /// `bossd@NAME.service` reads it.
    pub fn earlier_config(&self, daemon: &Daemon) -> Option<PathBuf> {
        let Daemon::Instance(name) = daemon else { return None };
        let file = self.etc.join("boss").join(format!("{name}.toml"));
        file.symlink_metadata().is_ok().then_some(file)
    }

    /// Returns whether a daemon is configured or runs. A daemon that could not start after a reboot
    /// has no socket, and one that was removed leaves its socket until the next reboot.
    fn has(&self, daemon: &Daemon) -> bool {
        self.config(daemon).exists() || is_served(&self.socket(daemon))
    }
}

/// Returns the node name that bossd derives from the host name: its first label, in lower case.
pub fn host_name() -> String {
    let name = gethostname().map(|name| name.to_string_lossy().to_lowercase());
    name.unwrap_or_default().split('.').next().unwrap_or_default().to_owned()
}

fn is_served(socket: &Path) -> bool {
    let nobody = [ErrorKind::NotFound, ErrorKind::ConnectionRefused];
    UnixStream::connect(socket).map_or_else(|error| !nobody.contains(&error.kind()), |_| true)
}

/// Returns the names in a directory, none if it cannot be read.
fn entries(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    fn write(root: &Path, file: &str) {
        let path = root.join(file);
        fs::create_dir_all(path.parent().expect("a directory")).expect("ours");
        fs::write(path, "").expect("ours");
    }

    fn listen(root: &Path, directory: &str) -> UnixListener {
        let directory = root.join("run").join(directory);
        fs::create_dir_all(&directory).expect("ours");
        UnixListener::bind(directory.join("control.sock")).expect("a socket")
    }

    fn instance(name: &str) -> Daemon {
        Daemon::Instance(name.to_owned())
    }

    #[test]
    fn a_command_is_about_the_first_daemon_or_the_only_one() {
        let home = tempfile::tempdir().expect("a directory");
        let server = Server::below(home.path());
        let usual = || server.usual().map_err(|failure| failure.to_string());
        assert_eq!(usual(), Ok(Daemon::First), "nothing is set up yet");
        write(home.path(), "etc/boss@web/cluster.toml");
        assert_eq!(usual(), Ok(instance("web")));
        let db = listen(home.path(), "boss@db");
        let told = usual().expect_err("two");
        assert!(told.contains("db, web") && told.contains("bossctl -i db"), "{told}");
        write(home.path(), "etc/boss/cluster.toml");
        assert_eq!(usual(), Ok(Daemon::First));
        assert_eq!(server.daemons(), [Daemon::First, instance("db"), instance("web")]);
        // It was stopped and removed, and its socket is left.
        let socket = db.local_addr().expect("bound");
        drop(db);
        // A fork of another test has it until its exec.
        while std::os::unix::net::UnixStream::connect_addr(&socket).is_ok() {}
        assert_eq!(server.daemons(), [Daemon::First, instance("web")]);
    }

    #[test]
    fn a_name_stands_for_an_instance_or_a_witness() {
        let home = tempfile::tempdir().expect("a directory");
        let server = Server::below(home.path());
        write(home.path(), "etc/boss/witness/db/cluster.toml");
        write(home.path(), "etc/boss@web.old/cluster.toml");
        let _listener = listen(home.path(), "boss-witness/mail");
        let witness = |name: &str| Daemon::Witness(name.to_owned());
        assert_eq!(server.daemons(), [witness("db"), witness("mail")]);
        assert_eq!((server.named("db"), server.named("web")), (witness("db"), instance("web")));
        for daemon in [Daemon::First, instance("web"), witness("db")] {
            assert_eq!(server.with_socket(&server.socket(&daemon)), daemon);
        }
        for other in ["run/boss@web/other.sock", "run/boss@a/b/control.sock", "sock"] {
            let socket = home.path().join(other);
            assert_eq!(server.with_socket(&socket), Daemon::At(socket), "{other}");
        }
    }

    #[test]
    fn an_instance_of_the_earlier_layout_keeps_its_files() {
        let home = tempfile::tempdir().expect("a directory");
        let server = Server::below(home.path());
        let files = || {
            let below = |path: PathBuf| path.strip_prefix(home.path()).expect("below").to_owned();
            (below(server.config(&instance("web"))), below(server.files(&instance("web"))))
        };
        assert_eq!(files(), ("etc/boss@web/cluster.toml".into(), "etc/boss@web".into()));
        write(home.path(), "etc/boss/web.toml");
        assert_eq!(files(), ("etc/boss/web.toml".into(), "etc/boss/web".into()));
        for daemon in [Daemon::First, instance("web")] {
            assert_eq!(server.with_files(&server.new_files(daemon.name())), Some(daemon));
        }
        for other in ["etc/boss/web", "etc/boss-old", "etc/boss@web/old", "boss"] {
            assert_eq!(server.with_files(&home.path().join(other)), None, "{other}");
        }
    }
}
