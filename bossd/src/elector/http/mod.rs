//! The HTTP server, on its own thread: a page for people, answers for load balancers, and metrics.
//! It only shows what other threads publish. It changes nothing, and no other thread waits for it.
//!
//! - [`server`] accepts connections and limits them, and [`tls`] encrypts them
//! - [`connection`] reads requests ([`request`]) and writes responses ([`response`])
//! - [`answers`] decides which answer a path gets, and [`description`] describes the paths
//! - [`site`] has what the answers are made from, and [`readiness`] judges it
//! - [`page`], [`metrics`] and [`events`] write the larger answers
// A panic in any thread ends the elector, and this node is then no longer boss.
#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

pub mod answers;
pub mod connection;
pub mod description;
pub mod events;
pub mod metrics;
pub mod page;
pub mod readiness;
pub mod request;
pub mod response;
pub mod server;
pub mod site;
pub mod tls;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use control::history::History;
use control::model::Status;
use control::task::Task;
use election::Epoch;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::sync::watch;
use tracing::{error, warn};

use self::connection::Limits;
use super::acting::Acting;
use super::view::picture::Picture;
use crate::config::HttpConfig;
use crate::journal;
use crate::tls::TlsMaterial;

/// What the answers are made from.
#[derive(Clone)]
pub struct SiteSources {
    pub pictures: watch::Receiver<Arc<Picture>>,
    /// What this node may do now, even if the election's thread stands still.
    pub acting: Arc<Acting>,
    /// The certificate of this node, which a reload replaces.
    pub tls: watch::Receiver<TlsMaterial>,
    /// The tasks of this server, in the order of the configuration.
    pub tasks: watch::Receiver<Arc<[Task]>>,
}

/// What the page and the metrics show.
#[derive(Clone, Copy)]
pub struct View<'s> {
    /// As [`present`](super::view::posture::present) returns it.
    pub status: &'s Status,
    pub history: &'s History,
    /// The highest epoch that this node has seen act since its start.
    pub seen_epoch: u64,
    /// The epoch in which this node is boss now, according to [`Acting`].
    pub boss: Option<Epoch>,
    /// The role that this node has now, likewise.
    pub role: Option<&'s str>,
    /// What would happen if the boss died now, as `bossctl explain` says it.
    pub if_lost: &'s str,
    /// The tasks of this server.
    pub tasks: &'s [Task],
    /// The time in seconds since 1970.
    pub now_s: u64,
    /// The name in `bossd@NAME.service`, which commands need.
    pub instance: Option<&'s str>,
}

/// The port of `[http]`. The sandbox forbids to open one, so this comes before it.
pub struct Port {
    config: HttpConfig,
    listener: io::Result<TcpListener>,
}

impl Port {
    #[must_use]
    pub fn open(config: &HttpConfig) -> Self {
        Self { config: config.clone(), listener: listen(config.listen, BACKLOG) }
    }

    /// Serves the port on a new thread. Returns the problem if that is not possible. The node takes
    /// part in elections nevertheless.
    pub fn serve(self, sources: SiteSources) -> Result<(), String> {
        let HttpConfig { listen, tls } = self.config;
        let started = self.listener.and_then(|listener| {
            thread::Builder::new().name("http".to_owned()).spawn(move || {
                if let Err(error) = serve(listener, tls, sources) {
                    let what = "the page and the metrics are not served: restart bossd";
                    error!(message_id = journal::NO_HTTP, "{what}: {error}");
                }
            })
        });
        let Err(error) = started else { return Ok(()) };
        let remedy = match error.kind() {
            io::ErrorKind::PermissionDenied => "Choose a port above 1023",
            _ => "Correct [http] listen, or end the program that has the port",
        };
        let why = format!(
            "the page and the metrics are not served on {listen}: {error}. {remedy}, and restart \
             bossd"
        );
        warn!(message_id = journal::NO_HTTP, "{why}");
        Err(why)
    }
}

fn serve(listener: TcpListener, tls: bool, sources: SiteSources) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(server::serve(listener, tls, sources, Limits::default()))
}

/// Opens a port for TCP. `backlog` is the number of connections that the kernel keeps until they are
/// accepted.
pub(super) fn listen(address: SocketAddr, backlog: i32) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    // The host may get this address later, for example because it is a virtual one.
    if address.is_ipv4() {
        socket.set_freebind_v4(true)?;
    } else {
        socket.set_freebind_v6(true)?;
    }
    // An elector that ends closes its ports a moment after it has given up the state directory.
    let mut pauses = std::iter::repeat_n(BETWEEN_ATTEMPTS, FURTHER_ATTEMPTS);
    while let Err(error) = socket.bind(&address.into()) {
        let pause = pauses.next().filter(|_| error.kind() == io::ErrorKind::AddrInUse);
        thread::sleep(pause.ok_or(error)?);
    }
    socket.listen(backlog)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

const FURTHER_ATTEMPTS: usize = 10;
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(20);
/// People, load balancers and monitoring need far fewer.
const BACKLOG: i32 = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_can_be_opened_before_the_host_has_its_address() {
        // An address for documentation, which no host has.
        for address in ["192.0.2.1:0", "127.0.0.1:0"] {
            let address: SocketAddr = address.parse().expect("valid");
            let bound =
                listen(address, BACKLOG).and_then(|it| it.local_addr()).expect("it is free");
            assert_eq!(bound.ip(), address.ip());
        }
    }
}
