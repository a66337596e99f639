//! The connection to a member: QUIC, with the key of the token. One request, one answer.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use control::joining::{
    JOIN, JOIN_PROTOCOL, JOINED, JoinReply, JoinRequest, Joined, MAX_JOIN_FRAME, TOKEN_REFUSED,
};
use control::token::Token;
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{Connection, ConnectionError, Endpoint, TransportConfig, TransportErrorCode};
use rcgen::{CertificateParams, KeyPair, PKCS_ED25519};
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::net::UdpSocket;

use super::JoinError;
use super::pin::Pin;

/// Sends the request to the first of these addresses that answers.
pub(super) fn ask(
    addresses: &[SocketAddr],
    token: &Token,
    mut request: impl FnMut(SocketAddr) -> JoinRequest,
) -> Result<Joined, JoinError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|source| JoinError::System { what: "a timer", source })?;
    let mut last = None;
    for to in addresses {
        match runtime.block_on(ask_one(*to, token, &request(*to))) {
            Err(error @ (JoinError::Closed { .. } | JoinError::Silent { .. })) => {
                last.get_or_insert(error);
            }
            outcome => return outcome,
        }
    }
    Err(last.expect("there is at least one address"))
}

async fn ask_one(
    to: SocketAddr,
    token: &Token,
    request: &JoinRequest,
) -> Result<Joined, JoinError> {
    #[expect(deprecated, reason = "ring is the only crypto provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let pin = Arc::new(Pin::new(token.authority, provider.signature_verification_algorithms));
    let tls = client_config(provider, Arc::clone(&pin), token)?;
    let any = if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    let endpoint = Endpoint::client(any.parse().expect("an address"))
        .map_err(|source| JoinError::System { what: "a socket", source })?;
    let explain = |end: &ConnectionError| {
        if pin.is_foreign() { JoinError::Foreign { to } } else { explain(end, to) }
    };
    // The name is not checked, because the new server does not know that of the member.
    let dialled = endpoint
        .connect_with(transport(tls), to, "member.boss")
        .map_err(|error| JoinError::Lost { to, why: error.to_string() })?;
    let connection = tokio::select! {
        connected = dialled => connected.map_err(|end| explain(&end))?,
        () = closed_port(to) => return Err(JoinError::Closed { to }),
    };
    let answer = exchange(&connection, request).await;
    let reply = answer.map_err(|why| match connection.close_reason() {
        // The connection's error is more precise than the stream's.
        Some(end) => explain(&end),
        None => JoinError::Lost { to, why },
    })?;
    connection.close(0_u32.into(), b"");
    endpoint.wait_idle().await;
    parse(&reply).ok_or_else(|| JoinError::Answer { to, why: "its form is unknown".to_owned() })?
}

async fn exchange(connection: &Connection, request: &JoinRequest) -> Result<Vec<u8>, String> {
    let (mut send, mut receive) = connection.open_bi().await.map_err(|error| error.to_string())?;
    send.write_all(&frame(request)).await.map_err(|error| error.to_string())?;
    // This fails only if the stream was finished or reset before.
    let _ = send.finish();
    receive.read_to_end(MAX_JOIN_FRAME + LENGTH).await.map_err(|error| error.to_string())
}

/// Encodes the request as members encode their messages: the length, the kind and the version
/// before the body.
fn frame(request: &JoinRequest) -> Vec<u8> {
    let body = postcard::to_vec(request).expect("plain data");
    let length = u32::try_from(HEADER + body.len()).expect("the configuration is limited");
    let header = [&length.to_be_bytes()[..], &JOIN.to_be_bytes(), &VERSION].concat();
    [header, body].concat()
}

/// Returns `None` if the answer is invalid.
fn parse(frame: &[u8]) -> Option<Result<Joined, JoinError>> {
    let (header, body) = frame.split_at_checked(LENGTH + HEADER)?;
    let kind = u16::from_be_bytes([header[LENGTH], header[LENGTH + 1]]);
    if kind != JOINED || header[LENGTH + 2] != VERSION[0] {
        return None;
    }
    // Later versions add fields after the body.
    let (reply, _) = postcard::take_from_bytes::<JoinReply>(body).ok()?;
    Some(reply.outcome().map_err(JoinError::ByMember))
}

fn client_config(
    provider: Arc<rustls::crypto::CryptoProvider>,
    pin: Arc<Pin>,
    token: &Token,
) -> Result<ClientConfig, JoinError> {
    let key = PrivatePkcs8KeyDer::from(token.private_key());
    let pair = KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ED25519)?;
    let certificate = CertificateParams::default().self_signed(&pair)?;
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("ring has TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(pin)
        .with_client_auth_cert(vec![certificate.der().clone()], key.into())
        .expect("the certificate is for this key");
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![JOIN_PROTOCOL.to_vec()];
    Ok(config)
}

fn transport(tls: ClientConfig) -> quinn::ClientConfig {
    let crypto = QuicClientConfig::try_from(tls).expect("ring has QUIC's initial cipher suite");
    let mut transport = TransportConfig::default();
    transport
        .max_idle_timeout(Some(SILENCE.try_into().expect("it fits")))
        .keep_alive_interval(Some(KEEP_ALIVE));
    let mut config = quinn::ClientConfig::new(Arc::new(crypto));
    config.transport_config(Arc::new(transport));
    config
}

fn explain(end: &ConnectionError, to: SocketAddr) -> JoinError {
    let lost = |why: String| JoinError::Lost { to, why };
    match end {
        ConnectionError::TimedOut => JoinError::Silent { to },
        ConnectionError::ConnectionClosed(close) => {
            let reason = String::from_utf8_lossy(&close.reason);
            if let Some((_, why)) = reason.split_once(TOKEN_REFUSED) {
                return JoinError::Refused { to, why: why.to_owned() };
            }
            if close.error_code == TransportErrorCode::crypto(NO_APPLICATION_PROTOCOL) {
                return JoinError::NoToken { to };
            }
            lost(reason.into_owned())
        }
        other => lost(other.to_string()),
    }
}

/// Returns when the system reports that the port is closed. QUIC ignores these reports, because
/// anyone can forge them, and would wait.
async fn closed_port(to: SocketAddr) {
    if probe(to).await.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
        return;
    }
    pending::<()>().await;
}

/// Sends one byte, which bossd ignores, and waits for an error.
async fn probe(to: SocketAddr) -> io::Result<()> {
    let any = if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(to).await?;
    socket.send(&[0]).await?;
    socket.recv(&mut [0]).await.map(drop)
}

/// How long a member may be silent. A handshake takes a few round trips.
const SILENCE: Duration = Duration::from_secs(5);
/// Members close a connection after a second of silence.
const KEEP_ALIVE: Duration = Duration::from_millis(300);
/// The TLS alert of a server that does not know the protocol for joining.
const NO_APPLICATION_PROTOCOL: u8 = 120;
/// The sizes of the parts before the body.
const LENGTH: usize = 4;
const HEADER: usize = 4;
/// The version of the protocol between members.
const VERSION: [u8; 2] = [1, 1];
