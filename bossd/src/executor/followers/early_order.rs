//! Puts an order to stop units into the socket of systemd, whole, while systemd may be busy.
//!
//! systemctl sends its order only after systemd has answered its login. In that pause, systemd runs the
//! jobs that have piled up: a timer, path or socket starts its service after the demote. But systemd reads
//! all that waits in its sockets before it runs a job, so this order comes first.
//!
//! The socket is the one that systemctl uses as root. Nothing is read from it. If the order is lost, that
//! of systemctl still follows.

use std::io;
use std::os::fd::OwnedFd;

use socket2::{Domain, SockAddr, Socket, Type};
use zbus::message::{Flags, Message};

use crate::systemd::unit::{AT, MANAGER};

/// Returns the socket of systemd, unless the variable is set by which systemctl avoids it.
pub(super) fn socket() -> Option<&'static str> {
    let avoids = std::env::var_os("SYSTEMCTL_FORCE_BUS").is_some_and(|value| value == "1");
    (!avoids).then_some("/run/systemd/private")
}

/// Sends the order without waiting. Returns the connection, which must stay open until systemd has time.
pub(super) fn send(path: &str, units: &[&str]) -> io::Result<OwnedFd> {
    let mut bytes = LOGIN.to_vec();
    // systemd reads a short message together with the login, and handles it only when more arrives.
    for unit in units.iter().chain(units.first()) {
        bytes.extend(stop_unit(unit).map_err(io::Error::other)?.data().bytes());
    }
    let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
    socket.connect(&SockAddr::unix(path)?)?;
    // The socket has room for about a thousand units. Further ones are left to systemctl.
    socket.send_with_flags(&bytes, nix::libc::MSG_NOSIGNAL)?;
    Ok(socket.into())
}

fn stop_unit(unit: &str) -> zbus::Result<Message> {
    let call = Message::method_call(AT, "StopUnit").interface(MANAGER);
    call.with_flags(Flags::NO_REPLY_EXPECTED).build(&(unit, "replace"))
}

/// The login of D-Bus for the user that the kernel names.
const LOGIN: &[u8] = b"\0AUTH EXTERNAL\r\nDATA\r\nBEGIN\r\n";
