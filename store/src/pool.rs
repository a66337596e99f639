//! The connections to a store: where they lead, and those that are kept.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use crate::Failure;
use crate::addresses::Addresses;
use crate::connection::Connection;
use crate::message::Response;
use crate::place::Place;
use crate::tls::Tls;

/// How long a connection is kept after its use.
pub(crate) const KEEP: Duration = Duration::from_secs(60);
/// As many connections are kept as the check of a store needs. Otherwise there is only one.
const MOST: usize = crate::check::CONNECTIONS;
/// The time after which the next address is tried beside those before, as in RFC 8305.
const SLOW: Duration = Duration::from_millis(250);

pub(crate) struct Pool {
    host: String,
    tls: Option<Tls>,
    addresses: Arc<Mutex<Addresses>>,
    kept: Arc<Mutex<Vec<Kept>>>,
    /// The store has answered, so the scheme of its address is right.
    has_answered: AtomicBool,
}

struct Kept {
    connection: Connection,
    until: Instant,
    /// The task that closes the connection then. It ends when this is dropped.
    _closing: JoinSet<()>,
}

impl Pool {
    pub(crate) fn new(place: &Place, tls: Option<Tls>) -> Self {
        let mut addresses = Addresses::default();
        // A name has its addresses from the caller.
        addresses.set(place.host().parse().into_iter().collect());
        Self {
            host: place.host().to_owned(),
            tls,
            addresses: Arc::new(Mutex::new(addresses)),
            kept: Arc::default(),
            has_answered: AtomicBool::new(false),
        }
    }

    pub(crate) fn share_addresses_of(&mut self, other: &Self) {
        self.addresses = Arc::clone(&other.addresses);
    }

    pub(crate) fn set_addresses(&self, addresses: Vec<SocketAddr>) {
        lock(&self.addresses).set(addresses);
    }

    /// Returns a connection that was used before, if there is one.
    pub(crate) fn kept(&self) -> Option<Connection> {
        loop {
            let Kept { mut connection, until, .. } = lock(&self.kept).pop()?;
            if until > Instant::now() && connection.is_idle() {
                return Some(connection);
            }
        }
    }

    /// Sends a request and takes the connection back. If the answer is no `is_good` one, the next request
    /// goes to another address.
    pub(crate) async fn exchange(
        &self,
        mut connection: Connection,
        request: &[u8],
        is_good: impl FnOnce(&Response) -> bool,
    ) -> Result<Response, Failure> {
        let address = connection.address;
        lock(&self.addresses).doubt(address);
        let response = connection.exchange(request).await;
        let response = response.map_err(|error| self.no_answer(&error))?;
        self.has_answered.store(true, Ordering::Relaxed);
        // After a 5xx, a new connection may reach another host behind the same address.
        let has_choice = response.status >= 500 || lock(&self.addresses).has_other_than(address);
        if has_choice && !is_good(&response) {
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
        let (pool, until) = (Arc::downgrade(&self.kept), Instant::now() + KEEP);
        let mut closing = JoinSet::new();
        closing.spawn(async move {
            sleep_until(until).await;
            if let Some(kept) = pool.upgrade() {
                lock(&kept).retain(|it| it.until > Instant::now());
            }
        });
        kept.push(Kept { connection, until, _closing: closing });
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
        if let Some(why) = self.refusal(error) {
            return Failure::Unknown(why);
        }
        let may_need_tls = self.tls.is_none() && !self.has_answered.load(Ordering::Relaxed);
        let hint = if may_need_tls {
            "; if it expects encryption, the address needs https://"
        } else {
            ""
        };
        Failure::Unknown(format!("no answer from the store: {error}{hint}"))
    }

    /// Returns what to add to the failure of a request that has run out of time.
    pub(crate) fn hint_for_silence(&self) -> String {
        if self.has_answered.load(Ordering::Relaxed) {
            return String::new();
        }
        format!("; does a firewall drop TCP to {}? No HTTP proxy is used", self.host)
    }

    fn refusal(&self, error: &io::Error) -> Option<String> {
        self.tls.as_ref()?.refusal(&self.host, error)
    }

    fn why_not(&self, address: SocketAddr, error: &io::Error) -> Failure {
        if let Some(why) = self.refusal(error) {
            return Failure::Refused(why);
        }
        let host = &self.host;
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        let is_closed =
            matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof);
        match inner {
            Some(rustls::Error::InvalidMessage(_)) => Failure::Unknown(format!(
                "{host} does not answer with TLS: if it has no encryption, the address needs http:// \
                 and a private IP address"
            )),
            _ if is_closed && self.tls.is_some() && !self.has_answered.load(Ordering::Relaxed) => {
                Failure::Unknown(format!(
                    "{host} has closed the connection: if it has no encryption, the address needs http:// \
                 and a private IP address"
                ))
            }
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
