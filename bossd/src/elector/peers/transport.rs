//! The QUIC endpoint and its limits: one UDP socket per node, with small windows and queues,
//! because the defaults are made for the web. Peers notice at once when a node has restarted.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use election::Span;
use quinn::crypto::rustls::QuicServerConfig;
use quinn::{ClientConfig, Endpoint, EndpointConfig, ServerConfig, TransportConfig, VarInt};
use quinn_proto::HashedConnectionIdGenerator;
use ring::hmac;

use super::acks::{self, LateAcks};
use super::congestion::WindowFloor;
use super::frame::MAX_FRAME;
use super::runtime::QuicRuntime;
use super::socket::Socket;
use super::tls::Tls;

/// How long a connection without heartbeats, such as one between two followers, stays silent. Each
/// keep-alive wakes both ends twice. But the longer the silence, the shorter is the pause of a host that
/// ends the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeepAlive(Duration);

impl KeepAlive {
    /// Returns the longest silence with which a connection outlasts a pause as long as this lease, or the
    /// shortest one if there is none.
    pub fn for_lease(lease: Span) -> Self {
        // The silence begins with the late acknowledgement of the last keep-alive.
        let needed = acks::ACK_DELAY + Duration::from_nanos(lease.as_nanos());
        let left = IDLE_TIMEOUT.saturating_sub(needed);
        Self(left.clamp(SHORTEST_SILENCE, LONGEST_SILENCE))
    }

    /// The node that has dialled sends a keep-alive after this time without packets.
    pub fn after_dialling(self) -> Duration {
        self.0
    }

    /// The same for the other node. In a local network, it sends one only after a loss.
    fn after_accepting(self) -> Duration {
        self.0 + LATER
    }
}

/// Binds the endpoint and its socket.
pub(super) fn bind(
    listen: SocketAddr,
    reset_secret: &[u8; 32],
    server: ServerConfig,
) -> io::Result<(Endpoint, Arc<Socket>)> {
    let socket = Arc::new(Socket::bind(listen)?);
    // A restarted node answers packets for its previous process with a reset. This needs a fixed
    // reset key, and connection ids that the new process recognises. Otherwise, the peers would
    // notice the restart only by the idle timeout.
    let secret = hmac::Key::new(hmac::HMAC_SHA256, reset_secret);
    let reset_key = hmac::sign(&secret, b"boss stateless reset");
    let ids = hmac::sign(&secret, b"boss connection ids");
    let id_key =
        u64::from_be_bytes(*ids.as_ref().first_chunk().expect("an HMAC-SHA256 has 32 bytes"));
    let reset_key = hmac::Key::new(hmac::HMAC_SHA256, reset_key.as_ref());
    let mut config = EndpointConfig::new(Arc::new(reset_key));
    config.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(id_key)));
    let below = Arc::clone(&socket);
    let runtime = Arc::new(QuicRuntime::new()?);
    let endpoint = Endpoint::new_with_abstract_socket(config, Some(server), below, runtime)?;
    Ok((endpoint, socket))
}

/// Returns the configuration for incoming connections.
pub(super) fn server(tls: &Tls, keep_alive: KeepAlive) -> ServerConfig {
    server_with(Arc::clone(&tls.live().server), keep_alive)
}

/// The same with another TLS configuration.
pub(super) fn server_with(crypto: Arc<QuicServerConfig>, keep_alive: KeepAlive) -> ServerConfig {
    let mut server = ServerConfig::with_crypto(Arc::new(LateAcks(crypto)));
    server
        .transport_config(transport(keep_alive.after_accepting()))
        .migration(false)
        .max_incoming(MAX_INCOMING)
        .incoming_buffer_size(INCOMING_BUFFER)
        .incoming_buffer_size_total(INCOMING_BUFFER * MAX_INCOMING as u64);
    server
}

/// Returns the configuration for an outgoing connection.
pub(super) fn client(tls: &Tls, keep_alive: KeepAlive) -> ClientConfig {
    let mut client = ClientConfig::new(Arc::new(LateAcks(Arc::clone(&tls.live().client))));
    client.transport_config(transport(keep_alive.after_dialling()));
    client
}

fn transport(keep_alive: Duration) -> Arc<TransportConfig> {
    let mut transport = TransportConfig::default();
    transport
        .max_idle_timeout(Some(IDLE_TIMEOUT.try_into().expect("a second fits")))
        .keep_alive_interval(Some(keep_alive))
        .initial_rtt(INITIAL_RTT)
        .ack_frequency_config(Some(acks::request()))
        .congestion_controller_factory(Arc::new(WindowFloor))
        .max_concurrent_bidi_streams(STREAMS)
        .max_concurrent_uni_streams(STREAMS)
        .stream_receive_window(WINDOW)
        .receive_window(WINDOW)
        .send_window(u64::from(WINDOW))
        .datagram_receive_buffer_size(Some(DATAGRAM_BUFFER))
        .datagram_send_buffer_size(DATAGRAM_BUFFER)
        // Packets of 1,200 bytes pass on every path, and there is little traffic, so MTU discovery
        // is not needed.
        .mtu_discovery_config(None)
        .enable_segmentation_offload(false);
    Arc::new(transport)
}

/// QUIC closes a connection after this time without packets. Failures are detected earlier, by the
/// election.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// For a long lease. A connection then outlasts a pause of 590 ms.
const SHORTEST_SILENCE: Duration = Duration::from_millis(300);
/// QUIC repeats a lost keep-alive twice before the idle timeout of the other end.
const LONGEST_SILENCE: Duration = Duration::from_millis(500);
/// Longer than the late acknowledgement of a keep-alive.
const LATER: Duration = Duration::from_millis(200);
/// The first retransmission of a handshake follows after three times this value. It is short
/// because the servers are near each other.
const INITIAL_RTT: Duration = Duration::from_millis(50);
/// One stream for Hello and Welcome, and one for frames in each direction.
const STREAMS: VarInt = VarInt::from_u32(1);
/// Two of the longest frames, so that one can arrive while the other is read.
const WINDOW: VarInt = VarInt::from_u32(512 * 1024);
const _: () = assert!(WINDOW.into_inner() >= 2 * MAX_FRAME as u64);
/// About 14 full datagrams. A reader that is further behind needs only the latest.
const DATAGRAM_BUFFER: usize = 16 * 1024;
/// The number of handshakes that can wait for the accept loop.
const MAX_INCOMING: usize = 64;
/// The data that can arrive for each of them in the meantime: a certificate chain and some more.
const INCOMING_BUFFER: u64 = 16 * 1024;

#[cfg(test)]
mod tests {
    use election::{Profile, Timing};

    use super::*;

    #[test]
    fn only_a_profile_with_a_short_lease_has_fewer_keep_alives() {
        use Profile::{Fast, Lan, Pair, Vm, Wan};
        for (profile, ms) in [(Fast, 500), (Lan, 490), (Vm, 300), (Pair, 300), (Wan, 300)] {
            let keep_alive = KeepAlive::for_lease(Timing::of(profile).lease);
            assert_eq!(keep_alive.after_dialling().as_millis(), ms, "{profile:?}");
            assert!(keep_alive.after_accepting() < IDLE_TIMEOUT, "{profile:?}");
        }
        let between = KeepAlive::for_lease(Span::from_millis(500));
        assert_eq!(between.after_dialling(), Duration::from_millis(390));
    }
}
