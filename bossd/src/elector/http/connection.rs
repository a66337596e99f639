//! One connection: its requests and their responses, one after the other. A client that is too slow
//! loses it.

use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::task::yield_now;
use tokio::time::{Instant, timeout, timeout_at};

use super::request::{Heads, HttpRequest, Method, Refusal};
use super::response::Response;
use super::site::Site;
use super::{answers, events};
use crate::clock;

/// How long the server waits for a client.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// For the next request. Load balancers ask each few seconds.
    pub idle: Duration,
    /// For a head, from its first byte to its last one, and for the handshake of TLS.
    pub head: Duration,
    /// While it takes none of the bytes that it asked for.
    pub stall: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        let [idle, head, stall] = [15, 5, 10].map(Duration::from_secs);
        Self { idle, head, stall }
    }
}

/// How long a client can still send after the last response.
const FAREWELL: Duration = Duration::from_secs(1);
const MOST_REQUESTS: u32 = 1000;
/// A body of at most this size goes into one packet with its head.
const SMALL: usize = 1024;

/// Why a connection ended early.
#[derive(Debug, thiserror::Error)]
pub enum EarlyEnd {
    #[error("the client left")]
    Left,
    #[error("the client was too slow")]
    Slow,
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// Since when the server waits until a client has sent its request and read the response, in
/// nanoseconds since the boot of this host.
pub struct Patience(pub AtomicU64);

impl Patience {
    /// For a client that listens to events.
    const ENDLESS: u64 = u64::MAX;
}

impl Default for Patience {
    fn default() -> Self {
        Self(AtomicU64::new(clock::now().boot))
    }
}

pub struct Client<S> {
    stream: S,
    limits: Limits,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Client<S> {
    pub fn new(stream: S, limits: Limits) -> Self {
        Self { stream, limits }
    }

    /// Answers requests until the client or a limit ends the connection.
    pub async fn serve(mut self, site: &Site, patience: &Patience) -> Result<(), EarlyEnd> {
        let mut heads = Heads::default();
        for number in 1..=MOST_REQUESTS {
            patience.0.store(clock::now().boot, Relaxed);
            // Other clients get their turn between two requests of this one. Besides, tokio then does
            // not interrupt the response below.
            yield_now().await;
            let (response, method, stays) = match self.next_request(&mut heads).await? {
                Ok(request) => {
                    let stays = request.stays && number < MOST_REQUESTS;
                    // Nothing may wait between this and the first byte on the wire: the permit of a
                    // boss may end meanwhile.
                    (answers::answer(&request, site), request.method, stays)
                }
                Err(refusal) => (refusal.into(), Method::Get, false),
            };
            let stays = stays && response.events.is_none();
            self.respond(&response, method, stays).await?;
            if let Some(_place) = response.events {
                patience.0.store(Patience::ENDLESS, Relaxed);
                return events::tell(&mut self, site).await;
            }
            if !stays {
                return self.close().await;
            }
        }
        Ok(())
    }

    /// Returns the next request, or why it is refused.
    async fn next_request(
        &mut self,
        heads: &mut Heads,
    ) -> Result<Result<HttpRequest, Refusal>, EarlyEnd> {
        let Limits { idle, head, .. } = self.limits;
        // The client may have sent the next request, or a part of it, together with the last one.
        let mut has_begun = !heads.is_empty();
        let mut deadline = Instant::now() + if has_begun { head } else { idle };
        let mut chunk = [0_u8; 2048];
        loop {
            match heads.next_request() {
                Ok(Some(request)) => return Ok(Ok(request)),
                Ok(None) => {}
                Err(refusal) => return Ok(Err(refusal)),
            }
            let Ok(read) = timeout_at(deadline, self.stream.read(&mut chunk)).await else {
                return if has_begun { Ok(Err(Refusal::Late)) } else { Err(EarlyEnd::Slow) };
            };
            let bytes = chunk.get(..read?).unwrap_or_default();
            if bytes.is_empty() {
                return Err(EarlyEnd::Left);
            }
            if !has_begun {
                (has_begun, deadline) = (true, Instant::now() + head);
            }
            heads.push(bytes);
        }
    }

    async fn respond(
        &mut self,
        response: &Response,
        method: Method,
        stays: bool,
    ) -> Result<(), EarlyEnd> {
        let (mut head, body) = (response.head(stays).into_bytes(), response.body_for(method));
        if body.len() <= SMALL {
            head.extend_from_slice(body);
            return self.send(&head).await;
        }
        self.send(&head).await?;
        self.send(body).await
    }

    /// Sends all bytes. A client that takes none of them for too long loses its connection.
    pub async fn send(&mut self, mut bytes: &[u8]) -> Result<(), EarlyEnd> {
        let stall = self.limits.stall;
        while !bytes.is_empty() {
            match within(stall, self.stream.write(bytes)).await? {
                0 => return Err(EarlyEnd::Left),
                sent => bytes = bytes.get(sent..).unwrap_or_default(),
            }
        }
        within(stall, self.stream.flush()).await
    }

    /// Waits until the client leaves, or sends something although nothing is expected.
    pub async fn breaks_silence(&mut self) {
        let mut byte = [0_u8];
        // An error is an end, too.
        drop(self.stream.read(&mut byte).await);
    }

    /// Ends the connection after the last response. If bytes of the client were unread, the kernel
    /// would discard what the client has not received yet.
    async fn close(&mut self) -> Result<(), EarlyEnd> {
        within(self.limits.stall, self.stream.shutdown()).await?;
        let until = Instant::now() + FAREWELL;
        let mut chunk = [0_u8; 2048];
        while let Ok(read) = timeout_at(until, self.stream.read(&mut chunk)).await {
            if read? == 0 {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the result of `work`, or [`EarlyEnd::Slow`].
pub async fn within<T>(
    limit: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, EarlyEnd> {
    Ok(timeout(limit, work).await.map_err(|_| EarlyEnd::Slow)??)
}
