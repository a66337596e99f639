//! Why a connection failed or ended, as a text for the operator. The errors of QUIC and rustls are
//! converted to texts that do not change from one attempt to the next, so that each is logged once
//! per change.

use quinn::{ConnectionError, VarInt};

use super::way::unexplained;

/// Only a member of a started cluster says this to a new node. That node relies on these words (M8).
pub(super) const WAITS: &str = "it waits to be added";

/// The reason why two electors are not connected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Setback {
    /// This node refuses the other one.
    Refused(String),
    /// The other node refuses this one.
    RefusedByPeer(String),
    /// Any other failure, such as a timeout, a restart or a reset.
    Failed(String),
}

impl Setback {
    /// Returns the full sentence. `peer` is the name of the other side.
    pub(super) fn text(&self, peer: &str) -> String {
        match self {
            Self::Refused(why) => format!("refused {peer}: {why}"),
            Self::RefusedByPeer(why) => format!("{peer} refuses this node: {why}"),
            Self::Failed(why) => why.clone(),
        }
    }

    /// Returns whether the other node expected another member at the address of this node.
    pub(super) fn is_of_another_name(&self) -> bool {
        matches!(self, Self::RefusedByPeer(why) if why.contains(OTHER_NAME))
    }

    /// Returns whether this node does not know the authority of the other one.
    pub(super) fn is_foreign(&self) -> bool {
        matches!(self, Self::Refused(why) if why.contains(FOREIGN))
    }

    /// Returns whether the other node is in a cluster that has started without this one.
    pub(super) fn is_of_a_started_cluster(&self) -> bool {
        matches!(self, Self::RefusedByPeer(why) if why.contains(WAITS))
    }

    /// Returns whether the member that was dialled has answered, so that it is running. Another
    /// server may have its address now. That one has another certificate, which proves nothing.
    pub(super) fn is_sign_of_life(&self) -> bool {
        match self {
            Self::RefusedByPeer(_) => true,
            Self::Refused(why) => !why.contains(OTHER_NAME) && !why.contains(FOREIGN),
            Self::Failed(_) => false,
        }
    }

    /// Converts the error of a closed connection.
    pub(super) fn from_end(error: &ConnectionError, peer: &str) -> Self {
        match error {
            ConnectionError::ApplicationClosed(close) => {
                let reason = readable(&close.reason);
                if close.error_code == REFUSED {
                    Self::RefusedByPeer(reason)
                } else {
                    Self::Failed(ended(peer, &reason))
                }
            }
            ConnectionError::ConnectionClosed(close) => {
                let reason = readable(&close.reason);
                match certificate_trouble(&reason) {
                    Some(why) => Self::RefusedByPeer(format!("the certificate of this node {why}")),
                    None => Self::Failed(ended(peer, &reason)),
                }
            }
            ConnectionError::TransportError(error) => match certificate_trouble(&error.reason) {
                Some(why) => Self::Refused(format!("its certificate {why}")),
                None => Self::Failed(format!("the connection to {peer} broke: {error}")),
            },
            ConnectionError::Reset => {
                Self::Failed(format!("{peer} restarted, or had given up the connection"))
            }
            ConnectionError::TimedOut => Self::Failed(unexplained(peer)),
            ConnectionError::VersionMismatch => {
                Self::Failed(format!("{peer} speaks another version of QUIC"))
            }
            ConnectionError::LocallyClosed => Self::Failed("closed by this node".to_owned()),
            ConnectionError::CidsExhausted => Self::Failed("out of connection ids".to_owned()),
        }
    }
}

/// Returns whether a connection was lost because the other bossd was stopped in order.
pub fn is_stop(reason: &str) -> bool {
    reason.ends_with(STOPS)
}

fn ended(peer: &str, reason: &str) -> String {
    // QUIC sends no reason if the process ended without closing the connection.
    if reason.is_empty() {
        format!("{peer} ended the connection")
    } else {
        format!("{peer} ended the connection: {reason}")
    }
}

/// Converts the verifier's error about a certificate to a text with the remedy, without the times
/// that change with each attempt. The patterns are those of the pinned rustls, and a test checks
/// them.
pub fn certificate_trouble(reason: &str) -> Option<&'static str> {
    const TROUBLES: [(&str, &str); 8] = [
        ("not valid yet", "is not valid yet: check the clock of both servers (timedatectl)"),
        (
            "certificate expired",
            "has expired: issue a new one with `bossctl ca renew NODE`, or check the clock of both servers",
        ),
        ("UnknownIssuer", FOREIGN),
        ("BadSignature", FOREIGN),
        ("not valid for name", OTHER_NAME),
        ("extended key usage", "is not for both directions: issue it with `bossctl ca issue NODE`"),
        ("no certificates", "was not shown: install node.crt and node.key"),
        ("BadEncoding", "cannot be read: issue it with `bossctl ca issue NODE`"),
    ];
    TROUBLES.iter().find(|(said, _)| reason.contains(said)).map(|(_, why)| *why)
}

/// Makes a text from the network safe for the log: without control characters, and with limited
/// length.
fn readable(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes)
        .chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .take(MAX_REASON)
        .collect()
}

const OTHER_NAME: &str = "is for another name than the member list has at this address: check which node.crt is installed there, and whether another server has this address now (bossd(8), MEMBERS AND ADDRESSES)";
const FOREIGN: &str = "is not from this cluster's authority: ca.crt must be the same on every node, and node.crt issued by it";
/// The longest reason accepted from the network. A QUIC packet cannot carry much more.
const MAX_REASON: usize = 1_200;

/// The reason for closing a connection when bossd is stopped in order. Versions that do not know
/// [`kind::LEAVING`](super::wire::kind::LEAVING) say it only here.
pub const STOPS: &str = "bossd stops";

/// The error codes for closing a connection.
pub(super) const ENDED: VarInt = VarInt::from_u32(0);
pub(super) const REFUSED: VarInt = VarInt::from_u32(1);
pub(super) const MALFORMED: VarInt = VarInt::from_u32(2);
pub(super) const SURPLUS: VarInt = VarInt::from_u32(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_from_the_network_are_bounded_and_hold_no_control_characters() {
        assert_eq!(readable(b"a\x1b[31m\nb"), "a [31m b");
        assert_eq!(readable(&[b'x'; 5_000]).len(), MAX_REASON);
    }

    #[test]
    fn a_peer_that_was_stopped_in_order_is_recognised_by_its_last_words() {
        assert!(is_stop(&ended("beta", STOPS)));
        assert!(!is_stop(&ended("beta", "")) && !is_stop(&unexplained("beta")));
    }

    #[test]
    fn a_certificate_that_is_not_valid_yet_is_explained_by_the_clock() {
        let said = "invalid peer certificate: certificate not valid yet: verification time 5";
        assert!(certificate_trouble(said).is_some_and(|why| why.contains("clock")));
        assert_eq!(certificate_trouble("something else"), None);
    }
}
