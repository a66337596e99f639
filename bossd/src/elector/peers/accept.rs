//! Accepts connections that the gate admits, receives their Hello, and passes each to the link of
//! the peer that its certificate names.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use control::identity::Identity;
use quinn::{Connection, Incoming};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::choice::ConnectionFacts;
use super::gate::{Admission, Attempt, Gate};
use super::hello::{self, HELLO, Hello, WELCOME};
use super::link::CandidateConnection;
use super::roster::PeerHandle;
use super::setback::{REFUSED, Setback};
use super::shared::PeerLayer;
use super::{INTRODUCTION_LIMIT, newcomers, wait};
use crate::clock::now;

/// Accepts connections until the endpoint closes.
pub(super) async fn run(shared: Arc<PeerLayer>) {
    let mut gate = Gate::new(now());
    // The gate limits the number of messages in this channel.
    let (over, mut left) = mpsc::unbounded_channel();
    let mut introductions = JoinSet::new();
    while let Some(incoming) = shared.endpoint.accept().await {
        while introductions.try_join_next().is_some() {}
        while let Ok(attempt) = left.try_recv() {
            gate.leave(attempt);
        }
        let ip = incoming.remote_address().ip();
        let attempt = Attempt {
            ip,
            is_members: is_of_member(&shared, ip),
            proved: incoming.remote_address_validated() || !incoming.may_retry(),
        };
        match gate.judge(attempt, now()) {
            Admission::Enter => {
                let (shared, over) = (Arc::clone(&shared), over.clone());
                introductions.spawn(async move {
                    receive(&shared, incoming).await;
                    // This fails only when the peer layer is closing.
                    let _ = over.send(attempt);
                });
            }
            // `retry` fails only for a validated address, and the gate has checked that.
            Admission::Prove => drop(incoming.retry()),
            Admission::TurnAway => {
                shared.lines.turned_away(attempt);
                incoming.refuse();
            }
        }
    }
}

/// Returns whether a member has this address, as the list or discovery says.
fn is_of_member(shared: &PeerLayer, ip: IpAddr) -> bool {
    let has_ip = |peer: &PeerHandle| peer.state.has_ip(ip) || peer.state.elsewhere.has_ip(ip);
    shared.roster().peers.values().any(has_ip)
}

async fn receive(shared: &PeerLayer, incoming: Incoming) {
    let address = incoming.remote_address();
    let mut introduction = Introduction { address, certificate: None };
    let outcome = tokio::select! {
        outcome = introduction.introduce(shared, incoming) => outcome,
        () = wait(INTRODUCTION_LIMIT) => Err(Setback::Failed("it sent no Hello in time".to_owned())),
    };
    let outcome = match outcome {
        Ok(Arrival::Newcomer(connection)) => return super::join::serve(shared, &connection).await,
        Ok(Arrival::Member(candidate)) => Ok(candidate),
        Err(setback) => Err(setback),
    };
    let name = introduction.certificate.as_ref().map(|certificate| certificate.node().to_owned());
    match outcome {
        Ok(candidate) => {
            // If there is no link any more, the node was removed a moment ago.
            if let Some(peer) = name.and_then(|name| shared.peer(&name)) {
                // This fails only while the peer layer is closing.
                let _ = peer.candidates.send(candidate).await;
            }
        }
        Err(setback) => shared.report_incoming(name.as_deref(), address, &setback).await,
    }
}

/// A new connection after its introduction.
enum Arrival {
    Member(CandidateConnection),
    /// A new server, which has the key of a token and no certificate yet.
    Newcomer(Connection),
}

/// The other side of a new connection.
struct Introduction {
    address: SocketAddr,
    /// The certificate, once the handshake has proved it.
    certificate: Option<Identity>,
}

impl Introduction {
    async fn introduce(
        &mut self,
        shared: &PeerLayer,
        incoming: Incoming,
    ) -> Result<Arrival, Setback> {
        let peer = self.address.to_string();
        let connection = super::join::handshake(shared, incoming)
            .await
            .map_err(|end| Setback::from_end(&end, &peer))?;
        if super::join::is_newcomer(&connection) {
            return Ok(Arrival::Newcomer(connection));
        }
        match self.welcome(shared, &connection).await {
            Ok((Hello { incarnation, features, unborn, .. }, facts)) => {
                let candidate =
                    CandidateConnection { connection, incarnation, features, unborn, facts };
                Ok(Arrival::Member(candidate))
            }
            Err(Setback::Refused(why)) => {
                connection.close(REFUSED, why.as_bytes());
                Err(Setback::Refused(why))
            }
            // The connection's error is more precise than the stream's.
            Err(setback) => {
                Err(connection.close_reason().map_or(setback, |end| Setback::from_end(&end, &peer)))
            }
        }
    }

    async fn welcome(
        &mut self,
        shared: &PeerLayer,
        connection: &Connection,
    ) -> Result<(Hello, ConnectionFacts), Setback> {
        let certificate = self.certificate.insert(hello::certified(connection)?).clone();
        // A node of another cluster is refused before its Hello is read.
        shared.check_certificate(&certificate).map_err(Setback::Refused)?;
        let (mut send, mut receive) = connection
            .accept_bi()
            .await
            .map_err(|end| Setback::from_end(&end, certificate.node()))?;
        let hello = hello::read(&mut receive, HELLO).await?;
        shared.check(&hello, &certificate).map_err(Setback::Refused)?;
        let PeerHandle { state: peer, .. } = match shared.peer(certificate.node()) {
            Some(peer) => peer,
            None => newcomers::judge(shared, &hello, self.address, &mut send).await?,
        };
        shared.check_files(&hello).map_err(Setback::Refused)?;
        if let Some(why) = peer.refusal(hello.incarnation, now()) {
            return Err(Setback::Refused(why));
        }
        let welcome = shared.hello(hello.connection, peer.lost());
        hello::send(&mut send, WELCOME, &welcome).await?;
        let facts = ConnectionFacts {
            session: hello.session,
            id: hello.connection,
            started_by_us: false,
            peer_lost: hello.lost,
        };
        Ok((hello, facts))
    }
}
