//! What an observer and a member say to each other. The frames have the form of those between members.
//! The observer introduces itself with [`AttachRequest`]. From then on the member sends news, and the
//! observer a [`Report`] when it has changed. Both send signs of life.

use std::io;
use std::net::SocketAddr;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::elector::peers::frame::{LENGTH, announced};
use crate::elector::peers::hello::Hello;
use crate::elector::peers::{Frame, FrameError, certificate_trouble};
use crate::state::SchemaError;
use crate::state::extensions::{decode, to_bytes};

/// Kinds of frames. A number is never used again for something else.
pub mod kind {
    /// The introduction of the observer: an [`AttachRequest`](super::AttachRequest).
    pub const ATTACH: u16 = 80;
    /// The observer is accepted. The body is the Hello of the member.
    pub const ATTACHED: u16 = 81;
    /// The observer is refused. The body is the reason, as a text.
    pub const REFUSED: u16 = 82;
    /// A heartbeat of the leader, as [`PassedOn`](super::PassedOn). It is valid until there is another.
    pub const LEADER: u16 = 83;
    /// The member knows no leader. Without a body.
    pub const NO_LEADER: u16 = 84;
    /// The cluster state, as [`PassedOn`](super::PassedOn) in a Publish of the leader.
    pub const STATE: u16 = 85;
    /// Which members are there. The body is the same between members.
    pub const PRESENCE: u16 = 86;
    /// A message of an operator. The body is the same between members.
    pub const SAID: u16 = 87;
    /// A sign of life of either side, without a body.
    pub const ALIVE: u16 = 88;
    /// What the observer says about itself: a [`Report`](super::Report).
    pub const REPORT: u16 = 89;
    /// When the bosses so far have acted, once for each connection. The body is the same between members.
    pub const SIGHTS: u16 = 90;
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachRequest {
    pub hello: Hello,
    /// The term and the index of the cluster state that the observer has from another member.
    pub has: Option<(u64, u64)>,
    pub report: Report,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// This member is the first choice of those to which the observer is attached. Only this one counts
    /// the observer.
    pub is_first: bool,
    /// The worst problem of the observer, if there is one.
    pub trouble: Option<String>,
}

/// A message of the leader. `body` is that of the frame between members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassedOn {
    /// The leader.
    pub node: String,
    pub incarnation: u128,
    pub body: Vec<u8>,
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub enum End {
    #[error("{}", in_words(.0))]
    Io(#[from] io::Error),
    #[error(
        "TCP port {0} cannot be reached ({1}). Does bossd run there with `attach = true`, and do the \
         firewalls let TCP through?"
    )]
    Unreachable(SocketAddr, io::Error),
    #[error("the other side sent {0}")]
    Frame(#[from] FrameError),
    #[error("the other side sent an invalid message: {0}")]
    Schema(#[from] SchemaError),
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    NoAddress(String),
    #[error("the other side does not answer")]
    Silent,
    #[error("the authorities of the cluster have changed")]
    Renewed,
}

impl End {
    /// Returns whether the attempt has cost the member nothing.
    pub fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unreachable(..) | Self::NoAddress(_))
    }
}

/// Replaces the errors of TLS by texts for an operator.
fn in_words(error: &io::Error) -> String {
    let text = error.to_string();
    if error.kind() == io::ErrorKind::UnexpectedEof {
        "the connection has ended".to_owned()
    } else if let Some(why) = certificate_trouble(&text) {
        format!("its certificate {why}")
    } else if let Some(alert) = text.strip_prefix("received fatal alert: ") {
        format!(
            "it refuses the certificate of this server ({alert}): see `bossd --check` here, and compare \
             ca.crt on both"
        )
    } else if text.starts_with("received corrupt message") {
        "it does not answer with TLS: is this the port of its section [[member]]?".to_owned()
    } else {
        text
    }
}

/// Creates a frame. Later versions add fields as extensions after the body.
pub fn frame<T: Serialize>(kind: u16, body: &T) -> Frame {
    Frame::new(kind, to_bytes(body))
}

pub fn body<T: DeserializeOwned>(frame: &Frame) -> Result<T, SchemaError> {
    decode(&frame.body).map(|(body, _)| body)
}

/// Reads the next frame of at most `limit` bytes. If this is cancelled, a part of it is lost.
pub async fn read<S: AsyncRead + Unpin>(stream: &mut S, limit: usize) -> Result<Frame, End> {
    let mut length = [0; LENGTH];
    stream.read_exact(&mut length).await?;
    // The length is checked before memory is allocated for it.
    let mut bytes = vec![0; announced(length, limit)?];
    stream.read_exact(&mut bytes).await?;
    Ok(Frame::from_datagram(&bytes)?)
}

pub async fn write<S: AsyncWrite + Unpin>(stream: &mut S, frame: &Frame) -> Result<(), End> {
    stream.write_all(&frame.to_stream()?).await?;
    Ok(stream.flush().await?)
}

/// Takes the first frame out of what has arrived, or returns `None` if it is not complete yet.
pub fn next(arrived: &mut Vec<u8>, limit: usize) -> Result<Option<Frame>, FrameError> {
    let Some((length, rest)) = arrived.split_first_chunk::<LENGTH>() else { return Ok(None) };
    let size = announced(*length, limit)?;
    let Some(bytes) = rest.get(..size) else { return Ok(None) };
    let frame = Frame::from_datagram(bytes)?;
    arrived.drain(..LENGTH + size);
    // Most observers say nothing for days.
    arrived.shrink_to_fit();
    Ok(Some(frame))
}

/// The longest introduction or report of an observer.
pub const MOST_FROM_OBSERVER: usize = 4 * 1024;
/// The longest problem that an observer reports, in bytes.
const LONGEST_TROUBLE: usize = 400;

/// Returns as much of a problem as an observer may report.
pub fn cut_trouble(trouble: &str) -> String {
    let fits = |(at, it): &(usize, char)| at + it.len_utf8() <= LONGEST_TROUBLE;
    trouble.char_indices().take_while(fits).map(|(_, it)| it).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_taken_out_of_the_bytes_when_it_is_complete() {
        let report = Report { is_first: true, trouble: Some("its disk is full".to_owned()) };
        let sent = frame(kind::REPORT, &report);
        let bytes = sent.to_stream().expect("short");
        let mut arrived = Vec::new();
        for byte in &bytes {
            assert_eq!(next(&mut arrived, MOST_FROM_OBSERVER), Ok(None));
            arrived.push(*byte);
        }
        arrived.extend_from_slice(&bytes[..5]);
        let taken = next(&mut arrived, MOST_FROM_OBSERVER).expect("valid").expect("complete");
        assert_eq!((taken.kind, body(&taken)), (kind::REPORT, Ok(report)));
        assert_eq!(arrived, bytes[..5], "the beginning of the next one stays");
        let mut long = vec![255; 8];
        assert!(next(&mut long, MOST_FROM_OBSERVER).is_err());
    }

    #[tokio::test]
    async fn a_frame_is_read_as_it_was_written_and_a_long_one_is_refused() {
        let (mut ours, mut theirs) = tokio::io::duplex(1 << 16);
        let sent = frame(kind::REFUSED, &"x".repeat(5_000));
        write(&mut ours, &sent).await.expect("there is room");
        write(&mut ours, &sent).await.expect("there is room");
        assert_eq!(read(&mut theirs, 1 << 16).await.expect("valid"), sent);
        let refused = read(&mut theirs, MOST_FROM_OBSERVER).await;
        assert!(matches!(refused, Err(End::Frame(FrameError::TooLong { .. }))), "{refused:?}");
    }
}
