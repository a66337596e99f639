//! The connections to a store: where they lead, how they are encrypted, and those that are kept.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustls::{AlertDescription, CertificateError, ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;

use crate::Failure;
use crate::addresses::Addresses;
use crate::connection::{Connection, Tls};
use crate::message::Response;
use crate::place::Place;

/// How long a connection is kept after its use.
pub(crate) const KEEP: Duration = Duration::from_secs(60);
/// As many connections are kept as the check of a store has writers. Otherwise there is only one.
const MOST: usize = 32;
/// The time after which the next address is tried beside those before, as in RFC 8305.
const SLOW: Duration = Duration::from_millis(250);

pub(crate) struct Pool {
    host: String,
    tls: Option<Tls>,
    addresses: Mutex<Addresses>,
    kept: Arc<Mutex<Vec<Kept>>>,
    /// The store has answered, so the scheme of its address is right.
    has_answered: AtomicBool,
}

struct Kept {
    connection: Connection,
    until: Instant,
}

impl Pool {
    pub(crate) fn new(place: &Place, ca_pem: &[u8]) -> Result<Self, String> {
        let mut addresses = Addresses::default();
        // A name has its addresses from the caller.
        addresses.set(place.host().parse().into_iter().collect());
        Ok(Self {
            host: place.host().to_owned(),
            tls: if place.has_tls() { Some(tls(place.name(), ca_pem)?) } else { None },
            addresses: Mutex::new(addresses),
            kept: Arc::default(),
            has_answered: AtomicBool::new(false),
        })
    }

    pub(crate) fn set_addresses(&self, addresses: Vec<SocketAddr>) {
        lock(&self.addresses).set(addresses);
    }

    /// Returns a connection that was used before, if there is one.
    pub(crate) fn kept(&self) -> Option<Connection> {
        loop {
            let Kept { mut connection, until } = lock(&self.kept).pop()?;
            if until > Instant::now() && connection.is_idle() {
                return Some(connection);
            }
        }
    }

    /// Sends a request and takes the connection back. If the host reports an error of its own, the next
    /// request goes to another address.
    pub(crate) async fn exchange(
        &self,
        mut connection: Connection,
        request: &[u8],
    ) -> Result<Response, Failure> {
        let address = connection.address;
        lock(&self.addresses).doubt(address);
        let response = connection.exchange(request).await;
        let response = response.map_err(|error| self.no_answer(&error))?;
        self.has_answered.store(true, Ordering::Relaxed);
        if response.status >= 500 {
            lock(&self.kept).retain(|it| it.connection.address != address);
        } else {
            lock(&self.addresses).trust(address);
            self.keep(connection);
        }
        Ok(response)
    }

    /// Keeps a connection for a while if it can be used again.
    fn keep(&self, mut connection: Connection) {
        if !connection.is_idle() {
            return;
        }
        let mut kept = lock(&self.kept);
        if kept.len() == MOST {
            return;
        }
        kept.push(Kept { connection, until: Instant::now() + KEEP });
        let pool = Arc::downgrade(&self.kept);
        tokio::spawn(async move {
            tokio::time::sleep(KEEP).await;
            if let Some(kept) = pool.upgrade() {
                lock(&kept).retain(|it| it.until > Instant::now());
            }
        });
    }

    /// Connects to the first address that accepts it. The next address is tried when one has failed or
    /// is [`SLOW`].
    pub(crate) async fn connect(&self) -> Result<Connection, Failure> {
        let mut left = lock(&self.addresses).in_order().into_iter();
        let mut failure = Failure::Unknown(format!("no IP address of {} is known", self.host));
        let mut opening = JoinSet::new();
        loop {
            if let Some(address) = left.next() {
                lock(&self.addresses).doubt(address);
                let tls = self.tls.clone();
                opening
                    .spawn(async move { (address, Connection::open(address, tls.as_ref()).await) });
            }
            let Ok(ended) = timeout(SLOW, opening.join_next()).await else { continue };
            match ended.map(|ended| ended.expect("it neither panics nor is aborted")) {
                Some((_, Ok(connection))) => return Ok(connection),
                Some((address, Err(error))) => failure = self.why_not(address, &error),
                None => return Err(failure),
            }
        }
    }

    /// Returns the failure for a request without a valid answer. A server that expects TLS sends an
    /// alert, a text without a length, or nothing.
    fn no_answer(&self, error: &io::Error) -> Failure {
        let may_need_tls = self.tls.is_none() && !self.has_answered.load(Ordering::Relaxed);
        let hint = if may_need_tls {
            "; if it expects encryption, the address needs https://"
        } else {
            ""
        };
        Failure::Unknown(format!("no answer from the store: {error}{hint}"))
    }

    fn why_not(&self, address: SocketAddr, error: &io::Error) -> Failure {
        let host = &self.host;
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        match inner {
            Some(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Failure::Refused(format!(
                "the certificate of {host} is for another name ({error}): use a name in the address \
                 that the certificate has"
            )),
            Some(rustls::Error::InvalidCertificate(CertificateError::Other(why)))
                if why.to_string().contains("CaUsedAsEndEntity") =>
            {
                Failure::Refused(format!(
                    "{host} shows the certificate of an authority as its own: give it one with \
                     basicConstraints CA:FALSE"
                ))
            }
            Some(rustls::Error::InvalidCertificate(_)) => Failure::Refused(format!(
                "the certificate of {host} cannot be verified ({error}): name the certificate of \
                 its authority in [store] ca (or --ca of a check), and see that the clock of this \
                 server is right"
            )),
            Some(rustls::Error::AlertReceived(AlertDescription::ProtocolVersion)) => {
                Failure::Refused(format!(
                    "{host} supports neither TLS 1.2 nor 1.3: enable one there"
                ))
            }
            Some(rustls::Error::InvalidMessage(_)) => Failure::Unknown(format!(
                "{host} does not answer with TLS: if it has no encryption, the address needs http://"
            )),
            _ if *host == address.to_string() => {
                Failure::Unknown(format!("cannot connect to {host}: {error}"))
            }
            _ => Failure::Unknown(format!("cannot connect to {host} at {address}: {error}")),
        }
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn tls(name: &str, ca_pem: &[u8]) -> Result<Tls, String> {
    let mut roots = RootCertStore::empty();
    // Some editors begin a file with a byte-order mark.
    let ca_pem = ca_pem.strip_prefix(b"\xef\xbb\xbf").unwrap_or(ca_pem);
    // Bundles of the system have certificates that this library does not know. They are left out.
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(ca_pem).flatten());
    if roots.is_empty() {
        return Err("there is no certificate of an authority for https://: \
                    the file in [store] ca needs one in PEM format. Without that key, install \
                    ca-certificates"
            .to_owned());
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let name = ServerName::try_from(name.to_owned())
        .map_err(|_| format!("{name} cannot be the name in a certificate"))?;
    Ok(Tls { connector: TlsConnector::from(Arc::new(config)), name })
}
