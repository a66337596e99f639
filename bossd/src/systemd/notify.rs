//! Sends notifications to the service manager without ever blocking, so that a manager that does
//! not read cannot delay a demote. Unsent notifications are kept, one of each kind, and sent again
//! in a later turn of the loop.

use std::env;
use std::fmt::Write;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::{LazyLock, Mutex, PoisonError};

use election::{Moment, Span};
use sd_notify::NotifyState;
use tracing::{info, warn};

use crate::journal;

/// The connection to the service manager of this process.
static MANAGER: LazyLock<Mutex<Notifier>> = LazyLock::new(|| Mutex::new(Notifier::of_process()));

/// Sends the states in one datagram, after all waiting ones. An error means that they are lost.
pub(super) fn say(states: &[NotifyState<'_>]) -> io::Result<()> {
    with(|manager| manager.say(states))
}

/// Tries to send waiting notifications again.
pub fn say_again() {
    // Lost notifications do no harm.
    drop(with(Notifier::send));
}

/// Returns whether notifications are waiting.
pub fn waits() -> bool {
    with(|manager| !manager.waiting.is_empty())
}

/// When to try again, if notifications are waiting.
pub fn wake(now: Moment) -> Option<Moment> {
    waits().then(|| now.plus(AGAIN))
}

fn with<T>(act: impl FnOnce(&mut Notifier) -> T) -> T {
    act(&mut MANAGER.lock().unwrap_or_else(PoisonError::into_inner))
}

/// The socket of the service manager, and waiting notifications.
#[derive(Debug)]
struct Notifier {
    /// `None` if there is no service manager.
    connection: Option<(UnixDatagram, SocketAddr)>,
    /// Oldest first, one of each kind.
    waiting: Vec<String>,
    /// Whether it was logged that the manager does not read.
    is_blocked: bool,
}

impl Notifier {
    fn of_process() -> Self {
        let connection = env::var_os("NOTIFY_SOCKET").and_then(|socket| {
            connect(socket.as_bytes())
                .inspect_err(|error| {
                    warn!(
                        message_id = journal::MANAGER_HANGS,
                        "NOTIFY_SOCKET={}: {error}: the service manager gets no notifications",
                        socket.display()
                    );
                })
                .ok()
        });
        Self { connection, waiting: Vec::new(), is_blocked: false }
    }

    fn say(&mut self, states: &[NotifyState<'_>]) -> io::Result<()> {
        if self.connection.is_none() {
            return Ok(());
        }
        let text = states.iter().fold(String::new(), |mut text, state| {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{state}");
            text
        });
        self.waiting.retain(|older| kind(older) != kind(&text));
        self.waiting.push(text);
        self.send()
    }

    /// Sends in order until the socket would block. Notifications that the manager refuses are
    /// dropped.
    fn send(&mut self) -> io::Result<()> {
        let Some((socket, to)) = &self.connection else { return Ok(()) };
        let mut result = Ok(());
        while let Some(text) = self.waiting.first() {
            match socket.send_to_addr(text.as_bytes(), to) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if !std::mem::replace(&mut self.is_blocked, true) {
                        warn!(
                            message_id = journal::MANAGER_HANGS,
                            "the service manager does not read its notifications; bossd repeats \
                             them"
                        );
                    }
                    return result;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                sent => {
                    self.waiting.remove(0);
                    result = result.and(sent.map(drop));
                }
            }
        }
        if std::mem::take(&mut self.is_blocked) {
            info!(
                message_id = journal::MANAGER_READS,
                "the service manager reads its notifications again"
            );
        }
        result
    }
}

/// Parses a path, or an abstract name after an @.
fn connect(socket: &[u8]) -> io::Result<(UnixDatagram, SocketAddr)> {
    let to = match socket {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        path => SocketAddr::from_pathname(std::ffi::OsStr::from_bytes(path))?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    Ok((socket, to))
}

/// The kind of a notification. A newer one replaces an older one of the same kind. Setting the
/// watchdog also counts as a ping.
fn kind(text: &str) -> &str {
    match text.split_once('=').map_or(text, |(kind, _)| kind) {
        "WATCHDOG_USEC" => "WATCHDOG",
        kind => kind,
    }
}

/// Short compared to every watchdog timeout outside of emergencies, and long enough for a manager
/// that never reads again.
const AGAIN: Span = Span::from_millis(50);

#[cfg(test)]
mod tests {
    use super::*;

    fn notifier(socket: &[u8]) -> Notifier {
        Notifier {
            connection: Some(connect(socket).expect("an address")),
            waiting: Vec::new(),
            is_blocked: false,
        }
    }

    fn read_all(manager: &UnixDatagram) -> Vec<String> {
        let mut buffer = [0; 200];
        std::iter::from_fn(|| {
            let count = manager.recv(&mut buffer).ok()?;
            Some(String::from_utf8(buffer[..count].to_vec()).expect("text"))
        })
        .collect()
    }

    #[test]
    fn a_manager_that_does_not_read_blocks_nothing_and_gets_the_newest_state_later() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("notify");
        let manager = UnixDatagram::bind(&path).expect("a socket");
        manager.set_nonblocking(true).expect("ours");
        let mut notifier = notifier(path.as_os_str().as_bytes());
        notifier.say(&[NotifyState::Ready]).expect("there is room");
        for round in 0..5_000 {
            notifier.say(&[NotifyState::Watchdog]).expect("it is kept");
            notifier.say(&[NotifyState::Status(&format!("round {round}"))]).expect("it is kept");
            assert!(notifier.waiting.len() <= 2, "{:?}", notifier.waiting);
        }
        notifier.say(&[NotifyState::Reloading, NotifyState::MonotonicUsec(7)]).expect("kept");
        notifier.say(&[NotifyState::WatchdogUsec(300_000)]).expect("kept");
        notifier.say(&[NotifyState::Ready]).expect("kept");
        let before = read_all(&manager);
        assert_eq!(before[0], "READY=1\n");
        assert!(before.len() < 1_000, "{} were taken", before.len());
        notifier.send().expect("there is room");
        let after = read_all(&manager);
        let wanted = [
            "STATUS=round 4999\n",
            "RELOADING=1\nMONOTONIC_USEC=7\n",
            "WATCHDOG_USEC=300000\n",
            "READY=1\n",
        ];
        assert_eq!(after, wanted);
        assert!(notifier.waiting.is_empty());
    }

    #[test]
    fn a_name_that_is_no_file_is_reached_too_and_a_manager_that_is_gone_is_an_error() {
        let name = format!("boss-test-{}", std::process::id());
        let address = SocketAddr::from_abstract_name(&name).expect("a name");
        let manager = UnixDatagram::bind_addr(&address).expect("the address is free");
        manager.set_nonblocking(true).expect("ours");
        let mut notifier = notifier(format!("@{name}").as_bytes());
        notifier.say(&[NotifyState::Stopping]).expect("it is there");
        assert_eq!(read_all(&manager), ["STOPPING=1\n"]);
        drop(manager);
        let probe = UnixDatagram::unbound().expect("a socket");
        crate::testing::until_closed(|| probe.connect_addr(&address).is_err());
        notifier.say(&[NotifyState::Ready]).expect_err("the manager is gone");
        assert!(notifier.waiting.is_empty());
    }
}
