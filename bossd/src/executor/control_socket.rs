//! Binds the control socket, which needs privileges. The elector serves it. The socket of another
//! running bossd stays, because `bossctl` would reach the wrong cluster otherwise. The cluster does not
//! need the socket, so this bossd still starts, with the one in its run directory.

use std::fs;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::net::UnixListener;
use std::path::Path;

use nix::sys::socket::sockopt::PeerCredentials;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, UnixAddr, connect, getsockopt, socket};
use nix::unistd::{Gid, Group, Pid, Uid};
use tracing::warn;

use super::error::{ExecutorError, file};
use crate::config::{CONTROL_SOCKET, Config};
use crate::parent;

/// The group whose members may use the control socket.
const READERS: &str = "boss";

pub(super) fn bind(config: &Config) -> Result<UnixListener, ExecutorError> {
    bind_one_of(&config.control.socket, &config.node.run_directory.join(CONTROL_SOCKET))
}

/// Binds the `wanted` socket, or else the `own` one, which no other bossd may have: the lock of the run
/// directory is taken.
fn bind_one_of(wanted: &Path, own: &Path) -> Result<UnixListener, ExecutorError> {
    if wanted != own
        && let Some(pid) = listener_of(wanted)
    {
        let (wanted, instead) = (wanted.display(), own.display());
        warn!(
            "{wanted}: another running process (pid {pid}) has this control socket, probably the bossd of \
             another cluster. This cluster has {instead} until you change or remove [control] socket in \
             one of the two configurations and restart bossd"
        );
        return replace(own);
    }
    replace(wanted)
}

/// Replaces a socket that an earlier bossd has left.
fn replace(path: &Path) -> Result<UnixListener, ExecutorError> {
    let help = "bossd must be able to create its control socket ([control] socket)";
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(file(path, help)(error));
        }
        _ => {}
    }
    // This can take long, and the members of the group are refused while the socket lacks it.
    let group = Uid::effective().is_root().then(|| Group::from_name(READERS).ok()?).flatten();
    // Other users cannot connect before the group is set.
    let before = nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o177));
    let listener = UnixListener::bind(path);
    nix::sys::stat::umask(before);
    let listener = listener.map_err(file(path, help))?;
    if let Some(group) = group {
        chown(path, None, Some(Gid::as_raw(group.gid))).map_err(file(path, help))?;
    }
    let mode = fs::Permissions::from_mode(0o660);
    fs::set_permissions(path, mode).map_err(file(path, help))?;
    Ok(listener)
}

/// Returns the running process that has opened this socket to listen on it. That is an executor. If
/// only its elector has outlived it, the socket is a leftover, which must not prevent a restart.
fn listener_of(path: &Path) -> Option<i32> {
    // This does not wait, even if the elector is frozen.
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let client = socket(AddressFamily::Unix, SockType::Stream, flags, None).ok()?;
    let address = UnixAddr::new(path).ok()?;
    connect(client.as_raw_fd(), &address).ok()?;
    let pid = getsockopt(&client, PeerCredentials).ok()?.pid();
    // In another container it is 0.
    let exists = pid > 0 && Path::new(&format!("/proc/{pid}")).exists();
    (exists && !parent::is_dying(Pid::from_raw(pid))).then_some(pid)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::until_closed;

    #[test]
    fn a_socket_belongs_to_the_process_that_listens_and_a_left_one_to_none() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("control.sock");
        assert_eq!(listener_of(&path), None, "the socket does not exist");
        let listener = UnixListener::bind(&path).expect("ours");
        assert_eq!(listener_of(&path), Some(std::process::id().cast_signed()));
        drop(listener);
        until_closed(|| listener_of(&path).is_none());
        assert!(path.exists(), "it was left");
    }

    #[test]
    fn a_cluster_starts_although_another_one_has_its_socket() {
        let home = tempfile::tempdir().expect("a directory");
        let [shared, own] = ["shared.sock", CONTROL_SOCKET].map(|name| home.path().join(name));
        let path_of = |listener: &UnixListener| {
            let address = listener.local_addr().expect("bound");
            address.as_pathname().map(Path::to_owned)
        };
        let other = UnixListener::bind(&shared).expect("ours");
        let ours = bind_one_of(&shared, &own).expect("it starts");
        assert_eq!(path_of(&ours), Some(own.clone()));
        assert!(listener_of(&shared).is_some(), "the other one keeps its socket");
        // A process that seems to listen in this node's own run directory does not count.
        assert_eq!(path_of(&bind_one_of(&own, &own).expect("it starts")), Some(own.clone()));
        drop(other);
        until_closed(|| listener_of(&shared).is_none());
        assert_eq!(path_of(&bind_one_of(&shared, &own).expect("it starts")), Some(shared));
    }
}
