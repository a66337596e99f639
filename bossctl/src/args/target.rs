//! Which daemon a command is about: the one that an option or the environment names, or the usual one
//! of this server.

use std::path::PathBuf;

use super::{Args, SOCKET_VARIABLE};
use crate::exit::Failure;
use crate::instances::{Daemon, Server};
use crate::render;

impl Args {
    /// Returns the control socket of the daemon that the command is about. The texts that follow
    /// name its cluster.
    pub fn daemon(&self) -> Result<PathBuf, Failure> {
        let server = Server::this();
        let daemon = self.named().map_or_else(|| server.usual(), Ok)?;
        render::about(&daemon);
        Ok(server.socket(&daemon))
    }

    /// The same for a question about the epoch of a hook or task. Only its own daemon has that epoch.
    pub fn daemon_of_caller(&self) -> Result<PathBuf, Failure> {
        let run = std::env::var_os("BOSS_RUN_DIRECTORY").filter(|_| self.named().is_none());
        let own = run.map(|run| PathBuf::from(run).join("control.sock"));
        let Some(socket) = own.filter(|socket| socket.is_absolute() && socket.exists()) else {
            return self.daemon();
        };
        render::about(&Server::this().with_socket(&socket));
        Ok(socket)
    }

    /// Returns the daemon that the options or the environment name.
    pub fn named(&self) -> Option<Daemon> {
        named_daemon(self.socket.clone(), self.instance.as_deref())
    }
}

/// Returns the daemon that an option names, or else the environment variable.
pub fn named_daemon(socket: Option<PathBuf>, instance: Option<&str>) -> Option<Daemon> {
    let server = Server::this();
    if let (None, Some(name)) = (&socket, instance) {
        return Some(server.named(name));
    }
    let from_environment = || std::env::var_os(SOCKET_VARIABLE).filter(|path| !path.is_empty());
    let socket = socket.or_else(|| from_environment().map(PathBuf::from));
    socket.map(|socket| server.with_socket(&socket))
}

/// Checks the name of an instance, which is a part of paths.
pub(super) fn instance(name: &str) -> Result<String, &'static str> {
    if name.is_empty() || name.starts_with('.') || name.contains('/') {
        return Err("expected the name of a cluster on this server, such as web");
    }
    Ok(name.to_owned())
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::super::read;
    use super::*;
    use crate::exit::Exit;

    fn line(line: &str) -> impl Iterator<Item = OsString> {
        line.split(' ').map(OsString::from)
    }

    #[test]
    fn an_instance_may_be_named_before_or_after_the_verb() {
        for given in ["bossctl -i a-test config check", "bossctl config check --instance a-test"] {
            let args = read(line(given)).expect("fine");
            assert_eq!(args.named(), Some(Daemon::Instance("a-test".to_owned())));
        }
        for wrong in [
            "bossctl -i a/b status",
            "bossctl -i .. status",
            "bossctl -i db --socket /s status",
            "bossctl -i db status --socket /s",
        ] {
            assert_eq!(read(line(wrong)).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
    }
}
