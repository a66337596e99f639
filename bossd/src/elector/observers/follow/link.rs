//! The connection of an observer to one member: introduces the observer, then passes on what the member
//! says.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use control::identity::Identity;
use election::Span;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, split};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::places::Ending;
use crate::clock;
use crate::elector::look_ups::LookUps;
use crate::elector::observers::news::ALIVE;
use crate::elector::observers::silence::OBSERVER_ALIVE;
use crate::elector::observers::wire::{self, AttachRequest, End, Report, kind};
use crate::elector::observers::{Own, security};
use crate::elector::peers::hello::{self, Hello};
use crate::elector::peers::{Frame, MAX_FRAME};
use crate::tls::TlsMaterial;

/// How long the host of a member may take to answer. It does not while too many observers wait there.
const CONNECTING: Duration = Duration::from_secs(4);
/// How long the member may then take to accept this observer. The next one may answer.
pub const INTRODUCTION: Duration = Duration::from_secs(5);
/// After so many signs of life that did not come, the member counts as lost.
const MISSED_SIGNS: u32 = 3;
/// A member that drops an authority too has ended the connection after this time.
const FOR_THE_MEMBER: Span = Span::from_secs(60);

/// What a connection tells the follower.
#[derive(Debug)]
pub enum Heard {
    /// The member has accepted this observer.
    Attached {
        incarnation: u128,
    },
    News(Frame),
    Ended(Ending, String),
}

/// What is needed for a connection.
pub struct Link {
    pub own: Own,
    pub look_ups: LookUps,
    pub member: String,
    /// They are tried in this order.
    pub addresses: Vec<String>,
    pub has: Option<(u64, u64)>,
    pub report: watch::Receiver<Report>,
    /// The name of the member goes with each message.
    pub heard: mpsc::Sender<(String, Heard)>,
}

impl Link {
    /// Runs until the connection ends, and tells why.
    pub async fn run(self) {
        let (ending, why) = match self.carry().await {
            Ok(()) => (Ending::Other, "the connection has ended".to_owned()),
            Err(end) if end.is_unreachable() => (Ending::Unreachable, end.to_string()),
            Err(end) => (Ending::Other, end.to_string()),
        };
        self.tell(Heard::Ended(ending, why)).await;
    }

    async fn carry(&self) -> Result<(), End> {
        // Not borrowed for longer, because the driver would wait for that.
        let material = self.own.tls.borrow().clone();
        let (stream, welcome) = self.attach_anywhere(&material).await?;
        self.tell(Heard::Attached { incarnation: welcome.incarnation }).await;
        let (mut arriving, mut leaving) = split(stream);
        // Neither is cancelled in the middle of a frame, except at the end of the connection.
        tokio::select! {
            end = self.hear(&mut arriving) => end,
            end = self.send_reports(&mut leaving) => end,
            end = self.distrust(&material) => end,
        }
    }

    /// Ends a connection that may depend on an authority that this server has dropped. A member that was
    /// locked out that way does not end it.
    async fn distrust(&self, material: &TlsMaterial) -> Result<(), End> {
        self.own.drops_authority_of(material).await;
        clock::pause(FOR_THE_MEMBER.plus(security::time_to_renew())).await?;
        Err(End::Renewed)
    }

    /// Tries each address. A refusal says more than the error of any other address.
    async fn attach_anywhere(
        &self,
        material: &TlsMaterial,
    ) -> Result<(TlsStream<TcpStream>, Hello), End> {
        let mut errors = Vec::new();
        for listed in &self.addresses {
            let found = self.look_ups.addresses(listed).await.unwrap_or_else(|why| {
                errors.push(End::NoAddress(why));
                Vec::new()
            });
            for address in found {
                match Box::pin(self.attach(address, material)).await {
                    Ok(attached) => return Ok(attached),
                    Err(end) => errors.push(end),
                }
            }
        }
        let best = errors.into_iter().max_by_key(|end| !end.is_unreachable());
        Err(best.unwrap_or(End::Silent))
    }

    async fn attach(
        &self,
        address: SocketAddr,
        material: &TlsMaterial,
    ) -> Result<(TlsStream<TcpStream>, Hello), End> {
        let client = security::client(material).map_err(|error| End::Refused(error.to_string()))?;
        let report = self.report.borrow().clone();
        let (ids, has) = (self.own.ids(material), self.has);
        let attach = AttachRequest { hello: self.own.hello(&ids), has, report };
        introduce(address, Arc::new(client), &self.own, &ids, &self.member, &attach).await
    }

    async fn hear(&self, stream: &mut (impl AsyncRead + Unpin)) -> Result<(), End> {
        loop {
            let frame = next_frame(stream).await?;
            if frame.kind == kind::REFUSED {
                return Err(End::Refused(wire::body(&frame)?));
            }
            self.tell(Heard::News(frame)).await;
        }
    }

    /// Sends each new report, and signs of life, until the follower ends.
    async fn send_reports(&self, stream: &mut (impl AsyncWrite + Unpin)) -> Result<(), End> {
        let mut reports = self.report.clone();
        // It may have changed since the introduction.
        reports.mark_changed();
        let mut signs = interval(Duration::from_nanos(OBSERVER_ALIVE.as_nanos()));
        signs.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let frame = tokio::select! {
                biased;
                _ = signs.tick() => Frame::new(kind::ALIVE, Vec::new()),
                changed = reports.changed() => match changed {
                    Ok(()) => wire::frame(kind::REPORT, &reports.borrow_and_update().clone()),
                    Err(_) => return Ok(()),
                },
            };
            wire::write(stream, &frame).await?;
        }
    }

    async fn tell(&self, heard: Heard) {
        // This fails if the follower has ended.
        let _ = self.heard.send((self.member.clone(), heard)).await;
    }
}

/// Waits for each sign of life by itself, so that a pause of this host counts only as one: the frames of
/// that time wait in its kernel.
async fn next_frame(stream: &mut (impl AsyncRead + Unpin)) -> Result<Frame, End> {
    let mut read = pin!(wire::read(stream, MAX_FRAME));
    for _ in 0..MISSED_SIGNS {
        if let Ok(frame) = timeout(Duration::from_nanos(ALIVE.as_nanos()), &mut read).await {
            return frame;
        }
    }
    Err(End::Silent)
}

/// Connects to a member and introduces an observer. Returns the connection and the Hello of the member.
/// The bench uses this as well.
pub async fn introduce(
    address: SocketAddr,
    client: Arc<ClientConfig>,
    own: &Own,
    ids: &[u128],
    member: &str,
    attach: &AttachRequest,
) -> Result<(TlsStream<TcpStream>, Hello), End> {
    let refused = |error: &dyn std::fmt::Display| End::Refused(error.to_string());
    let identity = Identity::new(&own.cluster, member).map_err(|error| refused(&error))?;
    let name = ServerName::try_from(identity.dns_name()).map_err(|error| refused(&error))?;
    let stream = timeout(CONNECTING, ::store::tcp::connect(address)).await;
    let stream = stream.unwrap_or(Err(ErrorKind::TimedOut.into()));
    let stream = stream.map_err(|error| End::Unreachable(address, error))?;
    let introduction = async {
        let mut stream = TlsConnector::from(client).connect(name, stream).await?;
        let certificate = security::certified(stream.get_ref().1)?;
        wire::write(&mut stream, &wire::frame(kind::ATTACH, attach)).await?;
        let answer = wire::read(&mut stream, MAX_FRAME).await?;
        if answer.kind != kind::ATTACHED {
            return Err(End::Refused(wire::body(&answer)?));
        }
        let welcome: Hello = wire::body(&answer)?;
        hello::check(&welcome, &certificate, &own.local(ids)).map_err(End::Refused)?;
        Ok((stream, welcome))
    };
    timeout(INTRODUCTION, introduction).await.unwrap_or(Err(End::Silent))
}
