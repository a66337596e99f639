//! Lets the acknowledgements of QUIC travel with the heartbeats. By default QUIC acknowledges a packet
//! after 25 ms. The leader would then answer each reply to a heartbeat with a packet of its own, which
//! wakes both ends once more.
//!
//! Quinn has no setting for a longer delay. So this node announces one in its transport parameters
//! (RFC 9000, 18.2, and the extension "ACK frequency"), and the peer then asks for that delay. A peer
//! of the first release does not ask, and is acknowledged as before.
//!
//! A lost frame would now be sent again only after the longer delay. [`super::channel`] prevents that
//! with probes. The first release sends none, so it repeats a lost frame 85 ms later than it used to.

use std::sync::Arc;
use std::time::Duration;

use quinn::crypto::{self, Keys, Session, UnsupportedVersion};
use quinn::{AckFrequencyConfig, ConnectError, ConnectionId, Side, VarInt};
use quinn_proto::coding::Codec as _;
use quinn_proto::transport_parameters::TransportParameters;

/// Longer than the heartbeats of the profiles `lan` and `pair`, and short enough for several
/// retransmissions within the idle timeout.
const ACK_DELAY_MS: u32 = 110;
pub(super) const ACK_DELAY: Duration = Duration::from_millis(ACK_DELAY_MS as u64);
/// The delay of QUIC by default.
pub(super) const USUAL_ACK_DELAY: Duration = Duration::from_millis(25);
/// The transport parameter with the longest delay, in milliseconds.
const MAX_ACK_DELAY: VarInt = VarInt::from_u32(0x0b);
/// The transport parameter with the shortest delay that a peer may ask for, in microseconds.
const MIN_ACK_DELAY: VarInt = VarInt::from_u32(0xff04_de1b);

/// Returns the request for the delay that the peer has announced. A second packet or a gap is still
/// acknowledged at once.
pub(super) fn request() -> AckFrequencyConfig {
    let mut request = AckFrequencyConfig::default();
    request.ack_eliciting_threshold(VarInt::from_u32(1)).reordering_threshold(VarInt::from_u32(1));
    request
}

/// A TLS configuration that announces the longer delay.
pub(super) struct LateAcks<Tls>(pub(super) Arc<Tls>);

impl<Tls: crypto::ClientConfig> crypto::ClientConfig for LateAcks<Tls> {
    fn start_session(
        self: Arc<Self>,
        version: u32,
        server_name: &str,
        parameters: &TransportParameters,
    ) -> Result<Box<dyn Session>, ConnectError> {
        Arc::clone(&self.0).start_session(version, server_name, &with_delay(parameters))
    }
}

impl<Tls: crypto::ServerConfig> crypto::ServerConfig for LateAcks<Tls> {
    fn initial_keys(&self, version: u32, id: &ConnectionId) -> Result<Keys, UnsupportedVersion> {
        self.0.initial_keys(version, id)
    }

    fn retry_tag(&self, version: u32, id: &ConnectionId, packet: &[u8]) -> [u8; 16] {
        self.0.retry_tag(version, id, packet)
    }

    fn start_session(
        self: Arc<Self>,
        version: u32,
        parameters: &TransportParameters,
    ) -> Box<dyn Session> {
        Arc::clone(&self.0).start_session(version, &with_delay(parameters))
    }
}

/// Returns the parameters with both delays replaced. Their fields are private, so this edits their
/// encoding: a list of id, length and value. If that fails, QUIC keeps its defaults.
fn with_delay(parameters: &TransportParameters) -> TransportParameters {
    let edited = || {
        let (mut before, mut after) = (Vec::new(), Vec::new());
        parameters.write(&mut before);
        let mut rest = before.as_slice();
        while !rest.is_empty() {
            let id = VarInt::decode(&mut rest).ok()?;
            let length = usize::try_from(VarInt::decode(&mut rest).ok()?.into_inner()).ok()?;
            let value = rest.split_off(..length)?;
            if id != MAX_ACK_DELAY && id != MIN_ACK_DELAY {
                append(&mut after, id, value)?;
            }
        }
        for (id, delay) in [(MAX_ACK_DELAY, ACK_DELAY_MS), (MIN_ACK_DELAY, ACK_DELAY_MS * 1_000)] {
            let mut value = Vec::new();
            VarInt::from_u32(delay).encode(&mut value);
            append(&mut after, id, &value)?;
        }
        // A client may receive every parameter, a server only some.
        TransportParameters::read(Side::Client, &mut after.as_slice()).ok()
    };
    edited().unwrap_or(*parameters)
}

fn append(list: &mut Vec<u8>, id: VarInt, value: &[u8]) -> Option<()> {
    id.encode(list);
    VarInt::try_from(value.len()).ok()?.encode(list);
    list.extend_from_slice(value);
    Some(())
}

#[cfg(test)]
mod tests {
    use election::{Profile, Span, Timing};

    use super::*;

    /// With equal times, the timer of the acknowledgement often fires first.
    #[test]
    fn the_next_heartbeat_is_due_before_the_acknowledgement_of_a_reply() {
        for profile in [Profile::Fast, Profile::Lan, Profile::Pair] {
            let delay = Span::from_millis(ACK_DELAY_MS.into());
            assert!(Timing::of(profile).heartbeat < delay, "{profile:?}");
        }
    }
}
