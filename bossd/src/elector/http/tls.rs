//! HTTPS with the certificate of this node. Clients need none, because the page is for people. A new
//! certificate applies to new connections.

use std::sync::Arc;

use rustls::ServerConfig;
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tracing::warn;

use super::connection::{EarlyEnd, Limits, within};
use crate::journal;
use crate::tls::TlsMaterial;

pub struct Https {
    files: watch::Receiver<TlsMaterial>,
    /// `None` until there is a certificate that can be used.
    acceptor: Option<TlsAcceptor>,
}

impl Https {
    pub fn new(mut files: watch::Receiver<TlsMaterial>) -> Self {
        files.mark_changed();
        Self { files, acceptor: None }
    }

    /// Returns what accepts the next connection. If the latest files cannot be used, the ones before
    /// them stay.
    pub fn acceptor(&mut self) -> Option<TlsAcceptor> {
        if self.files.has_changed().unwrap_or(false) {
            // Not borrowed for longer, because the election's thread would wait for that.
            let files = self.files.borrow_and_update().clone();
            match config(&files) {
                Ok(config) => self.acceptor = Some(TlsAcceptor::from(Arc::new(config))),
                Err(error) => warn!(
                    message_id = journal::CERTIFICATES_UNUSABLE,
                    "the page and the metrics are served with the last certificate: {error}"
                ),
            }
        }
        self.acceptor.clone()
    }
}

/// Returns the encrypted connection.
pub async fn accept(
    acceptor: &TlsAcceptor,
    stream: TcpStream,
    limits: Limits,
) -> Result<TlsStream<TcpStream>, EarlyEnd> {
    within(limits.head, acceptor.accept(stream)).await
}

fn config(files: &TlsMaterial) -> Result<ServerConfig, String> {
    let parsed = files.parse().map_err(|error| error.to_string())?;
    let key = files.check_key(&parsed).map_err(|error| error.to_string())?;
    let mut config = ServerConfig::builder_with_provider(crate::tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|error| error.to_string())?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    // A resumed session would outlast its certificate.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}
