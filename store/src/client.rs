//! The client: one connection that is kept, and a second one if the answer is slow.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::select;
use tokio::time::{Instant, timeout};

use crate::clock::StoreClock;
use crate::connection::Connection;
use crate::credentials::Credentials;
use crate::etcd::{Etcd, NEEDS_USER};
use crate::message::{Request, Response};
use crate::place::Place;
use crate::pool::{KEEP, Pool, lock};
use crate::protocol::Protocol;
use crate::s3::S3;
use crate::tls::Tls;
use crate::{Authorities, Failure, MOST_BYTES, Object, Store, Swap};

/// After this time without an answer, the same request is sent on a second connection. Its
/// condition makes that harmless, except for a write that creates the object.
const PATIENCE: Duration = Duration::from_millis(300);
/// How long the answer to the second request waits for another one if it is not enough alone.
const FOR_THE_OTHER: Duration = Duration::from_secs(1);
/// The longest time that a caller waits.
const MOST_TIME: Duration = Duration::from_secs(5);

/// An object in a store that is reached over the network.
pub struct Client {
    protocol: Protocol,
    pool: Pool,
    clock: StoreClock,
    /// What etcd gave for a name and a password, and when. It gives nothing while authentication is off.
    token: Mutex<Option<(Instant, Option<String>)>>,
    /// See [`Store::expect_queue`].
    expects_queue: AtomicBool,
}

/// The results of a request that was sent once or more.
struct Outcome<T> {
    result: Result<T, Failure>,
    /// `None` if the request was sent once.
    other: Option<Result<T, Failure>>,
}

impl Client {
    /// If the place has a name, [`Client::set_addresses`] must follow.
    pub fn new(
        place: Place,
        credentials: Option<Credentials>,
        authorities: &Authorities,
    ) -> Result<Self, String> {
        authorities.check(&place)?;
        let Credentials { secret, certificate } = credentials.unwrap_or_default();
        // A store without TLS needs no certificate, but the next one may.
        let tls = place.has_tls().then(|| Tls::new(place.name(), authorities, certificate));
        let pool = Pool::new(&place, tls.transpose()?);
        let protocol = Protocol::new(place, secret)?;
        Ok(Self {
            protocol,
            pool,
            clock: StoreClock::default(),
            token: Mutex::new(None),
            expects_queue: AtomicBool::new(false),
        })
    }

    /// Shares the IP addresses, which of them have failed, and the time of the store with a client of the same host.
    #[must_use]
    pub fn with_addresses_of(mut self, other: &Self) -> Self {
        self.pool.share_addresses_of(&other.pool);
        self.clock = other.clock.clone();
        self
    }

    /// Starts with the time of the store as another client knows it. Later refusals do not affect that one.
    #[must_use]
    pub fn with_time_of(mut self, other: &Self) -> Self {
        self.clock = other.clock.copy();
        self
    }

    /// Sets the IP addresses of the host in the place. An empty list changes nothing.
    pub fn set_addresses(&self, addresses: Vec<SocketAddr>) {
        self.pool.set_addresses(addresses);
    }

    /// Sends a request, and again if the first answer is late or its connection lost.
    /// `is_good` tells that a response shows no fault of its host, `is_enough` that a result needs no other.
    async fn ask<T>(
        &self,
        request: &Request,
        judge: impl Fn(&Response) -> Result<T, Failure>,
        is_good: impl Fn(&Response) -> bool,
        is_enough: impl Fn(&Result<T, Failure>) -> bool,
    ) -> Outcome<T> {
        let judge =
            |response: Result<Response, Failure>| -> Result<T, Failure> { judge(&response?) };
        let request = request.encode();
        let (kept, started) = (self.pool.kept(), Instant::now());
        let may_be_dead = AtomicBool::new(kept.is_some());
        let mut first = pin!(self.attempt(&request, kept, &is_good));
        let anew = || self.attempt(&request, None, &is_good);
        let early = if self.expects_queue.load(Ordering::Relaxed) {
            Ok(first.as_mut().await)
        } else {
            timeout(PATIENCE, &mut first).await
        };
        match early {
            Ok(Err(lost @ Failure::Unknown(_))) => {
                return Outcome { result: judge(anew().await), other: Some(Err(lost)) };
            }
            Ok(response) => return Outcome { result: judge(response), other: None },
            Err(_) => {}
        }
        let mut second = pin!(async {
            let response = anew().await;
            // A firewall may have forgotten the kept connection, and then waiting for it is in vain.
            if may_be_dead.load(Ordering::Relaxed)
                && is_passing_fault(&response)
                && let Ok(third @ Ok(_)) = timeout(FOR_THE_OTHER, anew()).await.map(judge)
                && is_enough(&third)
            {
                return third;
            }
            // No other result of a third write counts, because the second one may have landed.
            judge(response)
        });
        let (result, is_first) = select! {
            response = &mut first => (judge(response), true),
            result = &mut second => (result, false),
        };
        may_be_dead.store(false, Ordering::Relaxed);
        let pending = || Err(Failure::Unknown("the store has not answered in time".to_owned()));
        if is_enough(&result) {
            return Outcome { result, other: Some(pending()) };
        }
        let other = async { if is_first { second.await } else { judge(first.await) } };
        let patience = if is_first { for_new_connection(started.elapsed()) } else { FOR_THE_OTHER };
        let other = timeout(patience, other).await.unwrap_or_else(|_| pending());
        Outcome { result, other: Some(other) }
    }

    /// Asks for something that changes nothing.
    async fn fetch<T>(
        &self,
        request: &Request,
        judge: impl Fn(&Response) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.ask(request, &judge, |it| judge(it).is_ok(), is_known).await.for_read()
    }

    /// Sends a request once, on the connection `kept` or on a new one.
    async fn attempt(
        &self,
        request: &[u8],
        kept: Option<Connection>,
        is_good: impl Fn(&Response) -> bool,
    ) -> Result<Response, Failure> {
        let connection = match kept {
            Some(connection) => connection,
            None => self.pool.connect().await?,
        };
        self.pool.exchange(connection, request, is_good).await
    }

    /// Returns the token for the next request, if the store wants one.
    async fn token(&self) -> Result<Option<String>, Failure> {
        let Some(login) = self.protocol.login() else { return Ok(None) };
        let known = lock(&self.token).clone();
        if let Some((since, token)) = known
            && since.elapsed() < KEEP
        {
            return Ok(token);
        }
        let token = self.fetch(&login, Etcd::token).await?;
        *lock(&self.token) = Some((Instant::now(), token.clone()));
        Ok(token)
    }

    async fn in_time<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let result = timeout(MOST_TIME, work).await.unwrap_or_else(|_| {
            Err(Failure::Unknown(format!(
                "the store has not answered for {} s{}",
                MOST_TIME.as_secs(),
                self.pool.hint_for_silence()
            )))
        });
        if result.is_err() {
            // It may be the reason.
            *lock(&self.token) = None;
        }
        match result {
            // The next request logs in.
            Err(Failure::Refused(why)) if why == NEEDS_USER && self.protocol.login().is_some() => {
                Err(Failure::Unknown("etcd has switched authentication on".to_owned()))
            }
            result => result,
        }
    }
}

impl Store for Client {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        self.in_time(async {
            let time = self.clock.now();
            let request = self.protocol.read(self.token().await?.as_deref(), time.at);
            let judge = |it: &Response| {
                self.clock.learn(time, it);
                self.protocol.object(it)
            };
            self.fetch(&request, judge).await
        })
        .await
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        if bytes.len() > MOST_BYTES {
            return Err(Failure::Refused(format!("a record has at most {MOST_BYTES} bytes")));
        }
        self.in_time(async {
            let time = self.clock.now();
            let request =
                self.protocol.swap(expected, bytes, self.token().await?.as_deref(), time.at);
            let judge = |it: &Response| {
                self.clock.learn(time, it);
                self.protocol.swapped(it, expected.is_none())
            };
            // Stores say 409 and 429 to writers that meet. The next read shows if it is more than that.
            let is_good = |it: &Response| matches!(it.status, 409 | 429) || judge(it).is_ok();
            if expected.is_none() {
                // Only once: a second copy that lands after the record was deleted would bring it
                // back, without the promises that it has made since (N1).
                return judge(&self.attempt(&request.encode(), self.pool.kept(), is_good).await?);
            }
            self.ask(&request, judge, is_good, |it| matches!(it, Ok(Swap::Done(_))))
                .await
                .for_swap()
        })
        .await
    }

    fn expect_queue(&self, is_expected: bool) {
        self.expects_queue.store(is_expected, Ordering::Relaxed);
    }

    fn unused_tag(&self) -> Option<&'static str> {
        Some(self.protocol.unused_tag())
    }

    fn ignores_credentials(&self) -> bool {
        matches!(*lock(&self.token), Some((_, None)))
    }

    async fn revives(&self) -> Result<bool, Failure> {
        let Protocol::S3(s3) = &self.protocol else { return Ok(false) };
        let now = self.clock.now().at;
        let look =
            async || self.in_time(self.fetch(&s3.read_missing(now), S3::tag_if_missing)).await;
        let Some(tag) = look().await? else { return Ok(true) };
        let request = s3.revive(tag, now).encode();
        let write = self.attempt(&request, self.pool.kept(), |it| S3::revived(it).is_ok());
        // An earlier write that has landed late causes a refusal too.
        Ok(S3::revived(&self.in_time(write).await?)? || look().await?.is_none())
    }
}

impl<T> Outcome<T> {
    /// The first answer that says something counts.
    fn for_read(self) -> Result<T, Failure> {
        match (self.result, self.other) {
            (Err(Failure::Unknown(_)), Some(Ok(found))) => Ok(found),
            (result, _) => result,
        }
    }
}

impl Outcome<Swap> {
    /// If one of two equal writes was refused, the other may have landed: both must say the same.
    fn for_swap(self) -> Result<Swap, Failure> {
        match (self.result, self.other) {
            (Ok(Swap::Done(tag)), _) | (_, Some(Ok(Swap::Done(tag)))) => Ok(Swap::Done(tag)),
            (result, None) => result,
            (Ok(Swap::Changed), Some(Ok(Swap::Changed))) => Ok(Swap::Changed),
            (Err(Failure::Refused(why)), Some(Err(Failure::Refused(_)))) => {
                Err(Failure::Refused(why))
            }
            (Err(Failure::Refused(why) | Failure::Unknown(why)), _)
            | (_, Some(Err(Failure::Refused(why) | Failure::Unknown(why)))) => {
                Err(Failure::Unknown(why))
            }
        }
    }
}

/// Returns how long to wait for the second request if the first one `took` this long. With TCP and TLS, a new
/// connection needs up to four times as many round trips as a kept one.
fn for_new_connection(took: Duration) -> Duration {
    (took * 4).min(MOST_TIME / 2)
}

fn is_known<T>(result: &Result<T, Failure>) -> bool {
    !matches!(result, Err(Failure::Unknown(_)))
}

/// Returns whether a new connection may have more luck. Writers that meet get 409 or 429, which is no such fault.
fn is_passing_fault(response: &Result<Response, Failure>) -> bool {
    response.as_ref().map_or(!is_known(response), |it| matches!(it.status, 500 | 502..=504))
}
