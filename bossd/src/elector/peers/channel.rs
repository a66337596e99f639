//! Carries frames over one established connection in both directions, until it ends, is drained or
//! receives an invalid frame. The module `link` decides which connection is used.

use std::convert::Infallible;
use std::sync::Arc;

use election::Span;
use quinn::Connection;
use tokio::sync::{Notify, watch};

use super::acks::USUAL_ACK_DELAY;
use super::frame::{self, Frame, FrameError, MAX_FRAME};
use super::hello::LATE_ACKS;
use super::setback::{MALFORMED, SURPLUS};
use super::shared::PeerLayer;
use super::state::{PeerState, WriterMode};
use super::wire::kind;
use super::{PeerEvent, wait};

/// A connection, with what is needed to carry its frames.
#[derive(Clone)]
pub(super) struct Channel {
    pub(super) connection: Connection,
    pub(super) incarnation: u128,
    /// The features in the peer's Hello.
    pub(super) features: u64,
    pub(super) peer: Arc<PeerState>,
    pub(super) shared: Arc<PeerLayer>,
}

impl Channel {
    /// Carries the streams until the connection is no longer needed, and returns the reason.
    pub(super) async fn carry(self, mode: watch::Receiver<WriterMode>) -> String {
        let written = Notify::new();
        // The stream is read to its end even after the connection was closed.
        let both = async {
            tokio::try_join!(self.read_stream(), self.write_stream(mode.clone(), &written))
                .map(|_| ())
        };
        let outcome = tokio::select! {
            outcome = both => outcome,
            () = drained_too_long(mode.clone()) => Ok(()),
            never = self.probe(&written) => match never {},
        };
        if let Err(error) = outcome {
            return self.refuse(&error);
        }
        // This must come before `close`, which would replace the reason.
        if let Some(end) = self.connection.close_reason() {
            let (to, from) = (self.connection.remote_address(), self.connection.local_ip());
            return self.shared.setback(&end, &self.peer, to, from).await.text(&self.peer.name);
        }
        self.connection.close(SURPLUS, b"no longer needed");
        "ended by this node".to_owned()
    }

    /// Forwards the frames on the peer's stream until the stream or the connection ends.
    async fn read_stream(&self) -> Result<(), FrameError> {
        let Ok(mut stream) = self.connection.accept_uni().await else { return Ok(()) };
        loop {
            match frame::read(&mut stream, MAX_FRAME).await {
                Ok(Some(frame)) => self.forward(frame).await,
                Ok(None) | Err(FrameError::Ended) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    /// Forwards datagrams until the connection ends. Returns the reason if an invalid one has ended
    /// it. This needs a task of its own, so that a heartbeat does not poll the streams.
    pub(super) async fn read_datagrams(self) -> Option<String> {
        loop {
            match Frame::from_datagram(&self.connection.read_datagram().await.ok()?) {
                Ok(frame) if frame.kind == kind::PROBE => {}
                Ok(frame) => self.forward(frame).await,
                Err(error) => return Some(self.refuse(&error)),
            }
        }
    }

    /// Closes the connection after an invalid frame, and returns the reason.
    fn refuse(&self, error: &FrameError) -> String {
        self.peer.keep_out(&error.to_string());
        let text = format!("{} sent {error}", self.peer.name);
        self.connection.close(MALFORMED, text.as_bytes());
        text
    }

    /// Sends some datagrams after each write to the stream. The peer acknowledges a second packet
    /// at once, so QUIC repeats a lost frame as early as without [`super::acks`].
    async fn probe(&self, written: &Notify) -> Infallible {
        let probe = Frame::new(kind::PROBE, Vec::new()).to_datagram().expect("it has no body");
        loop {
            written.notified().await;
            if self.features & LATE_ACKS == 0 {
                continue;
            }
            for _ in 0..PROBES {
                tokio::time::sleep(USUAL_ACK_DELAY).await;
                // The connection may have ended.
                let _ = self.connection.send_datagram(probe.clone().into());
            }
        }
    }

    async fn forward(&self, frame: Frame) {
        let (peer, incarnation) = (self.peer.name.clone(), self.incarnation);
        self.shared.emit(PeerEvent::Received { peer, incarnation, frame }).await;
    }

    /// Sends queued frames until `mode` changes or the connection ends.
    async fn write_stream(
        &self,
        mut mode: watch::Receiver<WriterMode>,
        written: &Notify,
    ) -> Result<(), FrameError> {
        let Ok(mut stream) = self.connection.open_uni().await else { return Ok(()) };
        let last = loop {
            let bytes = tokio::select! {
                biased;
                last = wait_for_end(&mut mode) => break last,
                _ = self.connection.closed() => return Ok(()),
                bytes = self.peer.next() => bytes,
            };
            if stream.write_all(&bytes).await.is_err() {
                return Ok(());
            }
            written.notify_one();
        };
        while last == WriterMode::Flush
            && let Some(bytes) = self.peer.next_now()
        {
            if stream.write_all(&bytes).await.is_err() {
                return Ok(());
            }
        }
        let _ = stream.finish();
        written.notify_one();
        // Returns when the peer has acknowledged everything, or when the connection has ended.
        let _ = stream.stopped().await;
        if last == WriterMode::Flush {
            self.peer.flushed.notify_one();
        }
        Ok(())
    }
}

/// Returns when a connection is still being drained after [`DRAIN_LIMIT`].
async fn drained_too_long(mut mode: watch::Receiver<WriterMode>) {
    if wait_for_end(&mut mode).await == WriterMode::Flush {
        // The whole peer layer is closing, which has its own time limit.
        std::future::pending::<()>().await;
    }
    wait(DRAIN_LIMIT).await;
}

/// Waits until the writer must end, and returns how.
async fn wait_for_end(mode: &mut watch::Receiver<WriterMode>) -> WriterMode {
    match mode.wait_for(|mode| *mode != WriterMode::Run).await {
        Ok(mode) => *mode,
        // The sender was dropped, so the connection is no longer in use.
        Err(_) => WriterMode::HandOver,
    }
}

/// More than one, because a probe, its acknowledgement or the repeated frame may be lost too.
const PROBES: usize = 3;
/// The time that both sides have to read the rest of a surplus connection.
const DRAIN_LIMIT: Span = Span::from_secs(1);
