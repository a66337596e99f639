//! The QUIC endpoint and its limits: one UDP socket per node, with small windows and queues,
//! because the defaults are made for the web. Peers notice at once when a node has restarted.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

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

/// Binds the endpoint and its socket.
pub(super) fn bind(
    listen: SocketAddr,
    reset_secret: &[u8; 32],
    tls: &Tls,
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
    let runtime = Arc::new(QuicRuntime::default());
    let endpoint = Endpoint::new_with_abstract_socket(config, Some(server(tls)), below, runtime)?;
    Ok((endpoint, socket))
}

/// Returns the configuration for incoming connections.
pub(super) fn server(tls: &Tls) -> ServerConfig {
    server_with(Arc::clone(&tls.live().server))
}

/// The same with another TLS configuration.
pub(super) fn server_with(crypto: Arc<QuicServerConfig>) -> ServerConfig {
    let mut server = ServerConfig::with_crypto(Arc::new(LateAcks(crypto)));
    server
        .transport_config(transport(LATER_KEEP_ALIVE))
        .migration(false)
        .max_incoming(MAX_INCOMING)
        .incoming_buffer_size(INCOMING_BUFFER)
        .incoming_buffer_size_total(INCOMING_BUFFER * MAX_INCOMING as u64);
    server
}

/// Returns the configuration for an outgoing connection.
pub(super) fn client(tls: &Tls) -> ClientConfig {
    let mut client = ClientConfig::new(Arc::new(LateAcks(Arc::clone(&tls.live().client))));
    client.transport_config(transport(KEEP_ALIVE));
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
/// The node that has dialled sends a keep-alive after this time without packets. QUIC repeats a lost
/// one twice within the idle timeout.
pub const KEEP_ALIVE: Duration = Duration::from_millis(300);
/// The same for the other node. It is longer than a keep-alive and its late acknowledgement together.
/// So in a local network, this node sends one only after a loss.
const LATER_KEEP_ALIVE: Duration = Duration::from_millis(500);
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
