//! The connection of a new server that joins with a token. It sends one request on one stream and
//! gets one answer. `elector::joining` decides.

use control::joining::{
    JOIN, JOIN_PROTOCOL, JOINED, JoinReply, JoinRequest, MAX_JOIN_FRAME, TOKEN_REFUSED,
};
use election::Span;
use quinn::crypto::rustls::HandshakeData;
use quinn::{Connection, ConnectionError, Incoming, RecvStream};
use rustls_pki_types::CertificateDer;
use tracing::info;

use super::frame::{self, Frame};
use super::setback::ENDED;
use super::shared::PeerLayer;
use super::tls::token_key;
use super::{transport, wait};
use crate::ipc::tokens::TokenKey;
use crate::journal;
use crate::state::extensions;

/// Completes the handshake of an incoming connection. Only while there are tokens, a client without
/// a certificate of the cluster can connect.
pub(super) async fn handshake(
    shared: &PeerLayer,
    incoming: Incoming,
) -> Result<Connection, ConnectionError> {
    let tokens = shared.joining.get().map(|joining| joining.tokens.known());
    let Some(tokens) = tokens.filter(|tokens| !tokens.is_empty()) else { return incoming.await };
    let address = incoming.remote_address();
    let crypto = shared.tls.live().for_one_handshake(tokens);
    let server = transport::server_with(crypto, shared.settings.keep_alive);
    let connected = incoming.accept_with(server.into())?.await;
    if let Err(ConnectionError::TransportError(error)) = &connected
        && let Some((_, why)) = error.reason.split_once(TOKEN_REFUSED)
    {
        shared.lines.not_joined(address, &format!("its token was refused, because {why}"));
    }
    connected
}

/// Returns whether this connection is that of a new server.
pub(super) fn is_newcomer(connection: &Connection) -> bool {
    let data = connection.handshake_data().and_then(|data| data.downcast::<HandshakeData>().ok());
    data.is_some_and(|data| data.protocol.as_deref() == Some(JOIN_PROTOCOL))
}

/// Answers the request of a new server.
pub(super) async fn serve(shared: &PeerLayer, connection: &Connection) {
    tokio::select! {
        _ = answer(shared, connection) => {}
        () = wait(LIMIT) => {}
    }
    connection.close(ENDED, b"");
}

/// Returns `None` if the connection ends before the server has the answer. It can ask again.
async fn answer(shared: &PeerLayer, connection: &Connection) -> Option<()> {
    let (joining, key) = (shared.joining.get()?, shown_key(connection)?);
    let (mut send, mut receive) = connection.accept_bi().await.ok()?;
    let request = read(&mut receive).await?;
    let outcome = joining.admit(&key, &request).await;
    match &outcome {
        Ok(joined) => info!(
            message_id = journal::JOINED,
            "{} has joined with a token, at {}", request.node, joined.address
        ),
        Err(refusal) => shared.lines.not_joined(connection.remote_address(), &refusal.text),
    }
    let body = extensions::to_bytes(&JoinReply::new(outcome));
    send.write_all(&Frame::new(JOINED, body).to_stream().ok()?).await.ok()?;
    send.finish().ok()?;
    // Returns when the server has acknowledged everything.
    send.stopped().await.ok().map(drop)
}

async fn read(stream: &mut RecvStream) -> Option<JoinRequest> {
    let frame = frame::read(stream, MAX_JOIN_FRAME).await.ok()??;
    let request = extensions::decode(&frame.body).ok().filter(|_| frame.kind == JOIN);
    request.map(|(request, _)| request)
}

/// Returns the key that the new server has proved to have.
fn shown_key(connection: &Connection) -> Option<TokenKey> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    token_key(chain.first()?)
}

/// Longer than the time limits of the single steps together.
const LIMIT: Span = Span::from_secs(30);
