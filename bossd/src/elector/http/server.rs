//! Accepts connections, and limits their number.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use election::Span;
use tokio::net::TcpStream;
use tokio::task::{AbortHandle, yield_now};
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tracing::{debug, warn};

use super::SiteSources;
use super::connection::{Client, EarlyEnd, Limits, Patience};
use super::site::Site;
use super::tls::{self, Https};
use crate::elector::allowance::Allowance;
use crate::{clock, journal};

/// Far more than people, load balancers and monitoring need. Each uses one descriptor.
const CONNECTIONS: usize = 64;
/// The pause after the system refused a connection, most likely because no descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The log lines about such refusals.
const LINES: u32 = 4;
const BETWEEN_LINES: Span = Span::from_secs(600);

/// Serves the listener until the election's thread ends.
pub async fn serve(
    listener: TcpListener,
    tls: bool,
    sources: SiteSources,
    limits: Limits,
) -> io::Result<()> {
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let is_local = listener.local_addr()?.ip().is_loopback() && !tls;
    // Changes only at a reload, so that this thread sleeps while no client asks.
    let mut life = sources.tls.clone();
    let mut server = HttpServer {
        https: tls.then(|| Https::new(sources.tls.clone())),
        site: Arc::new(Site::new(sources, is_local)),
        limits,
        clients: Vec::new(),
    };
    let mut lines = Allowance::new(LINES, BETWEEN_LINES, clock::now());
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => {
                    server.admit(stream, from);
                    // It is answered before many more come, and one of them takes its place.
                    yield_now().await;
                }
                Err(error) => {
                    if let Some(missed) = lines.take(clock::now()) {
                        warn!(
                            message_id = journal::NO_HTTP,
                            "the system refuses HTTP connections: {error} ({missed} more before it)"
                        );
                    }
                    sleep(ACCEPT_PAUSE).await;
                }
            },
            changed = life.changed() => if changed.is_err() { return Ok(()) },
        }
    }
}

struct HttpServer {
    site: Arc<Site>,
    https: Option<Https>,
    limits: Limits,
    clients: Vec<Connected>,
}

struct Connected {
    task: AbortHandle,
    patience: Arc<Patience>,
}

impl HttpServer {
    /// Starts a task for the connection.
    fn admit(&mut self, stream: TcpStream, from: SocketAddr) {
        self.clients.retain(|client| !client.task.is_finished());
        if self.clients.len() >= CONNECTIONS {
            self.end_slowest();
        }
        // Each answer is one packet, or goes on at once. An error has no consequence.
        let _ = stream.set_nodelay(true);
        let acceptor = self.https.as_mut().and_then(Https::acceptor);
        if self.https.is_some() && acceptor.is_none() {
            // There is no certificate, and the log says why.
            return;
        }
        let (site, limits) = (Arc::clone(&self.site), self.limits);
        let patience = Arc::<Patience>::default();
        let own = Arc::clone(&patience);
        let task = tokio::spawn(async move {
            if let Err(end) = serve_client(stream, acceptor, limits, &site, &own).await {
                debug!("HTTP connection of {from} closed: {end}");
            }
        });
        self.clients.push(Connected { task: task.abort_handle(), patience });
    }

    /// Ends the connection that has waited longest for its client, so that clients which ask and read
    /// at once are always served.
    fn end_slowest(&mut self) {
        let since = |client: &Connected| client.patience.0.load(Relaxed);
        let slowest = self.clients.iter().enumerate().min_by_key(|(_, client)| since(client));
        if let Some((index, _)) = slowest {
            self.clients.swap_remove(index).task.abort();
        }
    }
}

async fn serve_client(
    stream: TcpStream,
    acceptor: Option<TlsAcceptor>,
    limits: Limits,
    site: &Site,
    patience: &Patience,
) -> Result<(), EarlyEnd> {
    match acceptor {
        None => Client::new(stream, limits).serve(site, patience).await,
        Some(acceptor) => {
            let stream = tls::accept(&acceptor, stream, limits).await?;
            Client::new(stream, limits).serve(site, patience).await
        }
    }
}

#[cfg(test)]
mod tests;
