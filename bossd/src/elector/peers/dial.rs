//! Makes one attempt to connect to a peer: finds its address, connects and sends Hello. The module
//! `link` decides when to dial and what happens to the connection.

use std::net::{IpAddr, SocketAddr};

use control::identity::Identity;
use quinn::{Connection, ConnectionError};

use super::choice::ConnectionFacts;
use super::hello::{self, HELLO, HelloAnswer};
use super::link::CandidateConnection;
use super::setback::{REFUSED, Setback};
use super::shared::PeerLayer;
use super::state::PeerState;
use super::way::source;
use super::{PeerEvent, random, transport};
use crate::config::ip_version::{can_send, only_one};

/// The address to dial, and the address of this host to dial from. `None` lets the system choose.
#[derive(Debug, Clone, Copy)]
pub(super) struct DialAddresses {
    to: SocketAddr,
    from: Option<IpAddr>,
    /// The name of the peer also has the version of IP that this node lacks.
    has_other_version: bool,
}

/// Finds the addresses. This can take as long as a name service needs. `found` is an address of the
/// peer that is not in the member list.
pub(super) async fn find_route(
    shared: &PeerLayer,
    peer: &PeerState,
    found: Option<SocketAddr>,
) -> Result<DialAddresses, Setback> {
    let (to, has_other_version) = match found {
        Some(found) => (found, false),
        None => resolve(shared, peer).await?,
    };
    Ok(DialAddresses { to, from: source(shared, peer, to).await, has_other_version })
}

/// Connects to the peer and exchanges Hello and Welcome.
pub(super) async fn dial(
    shared: &PeerLayer,
    peer: &PeerState,
    DialAddresses { to, from, has_other_version }: DialAddresses,
) -> Result<CandidateConnection, Setback> {
    let name = &peer.name;
    let identity = Identity::new(&shared.settings.cluster, name).expect("names were checked");
    shared.socket.send_from(to, from);
    let dialled = shared
        .endpoint
        .connect_with(
            transport::client(&shared.tls, shared.settings.keep_alive),
            to,
            &identity.dns_name(),
        )
        .map_err(|error| Setback::Failed(format!("cannot dial {name} at {to}: {error}")))?
        .await;
    peer.note_answer(!matches!(dialled, Err(ConnectionError::TimedOut)));
    let connection = match dialled {
        Ok(connection) => connection,
        Err(end) => {
            return Err(match shared.setback(&end, peer, to, from).await {
                Setback::Failed(why) if has_other_version && end == ConnectionError::TimedOut => {
                    let remedy = only_one(shared.settings.listen);
                    Setback::Failed(format!(
                        "{why}. {name} may listen on IPv4 or IPv6, but {remedy}"
                    ))
                }
                setback => setback,
            });
        }
    };
    let id = random().max(1);
    introduce(shared, peer, &connection, id)
        .await
        .map_err(|setback| {
            if let Setback::Refused(why) = &setback {
                connection.close(REFUSED, why.as_bytes());
            }
            // The connection's error is more precise than the stream's.
            match connection.close_reason() {
                Some(end) if !matches!(setback, Setback::Refused(_)) => {
                    Setback::from_end(&end, name)
                }
                _ => setback,
            }
        })
        .map(|welcome| CandidateConnection {
            connection,
            incarnation: welcome.incarnation,
            features: welcome.features,
            unborn: welcome.unborn,
            facts: ConnectionFacts {
                session: welcome.session,
                id,
                started_by_us: true,
                peer_lost: welcome.lost,
            },
        })
}

async fn introduce(
    shared: &PeerLayer,
    peer: &PeerState,
    connection: &Connection,
    id: u64,
) -> Result<hello::Hello, Setback> {
    let ended = |end| Setback::from_end(&end, &peer.name);
    let certificate = hello::certified(connection)?;
    let (mut send, mut receive) = connection.open_bi().await.map_err(ended)?;
    hello::send(&mut send, HELLO, &shared.hello(id, peer.lost())).await?;
    match hello::read_answer(&mut receive).await? {
        HelloAnswer::Welcome(welcome) => {
            shared.check(&welcome, &certificate).map_err(Setback::Refused)?;
            shared.check_files(&welcome).map_err(Setback::Refused)?;
            Ok(welcome)
        }
        HelloAnswer::NotMember(state) => {
            shared.emit(PeerEvent::Removed { by: peer.name.clone(), state }).await;
            // The reason for the close is the text for the log.
            Err(ended(connection.closed().await))
        }
    }
}

/// Returns an address of the peer that this node's socket can reach, and whether it has others. A host name
/// is looked up for each attempt, which uses one of its addresses at random.
async fn resolve(shared: &PeerLayer, peer: &PeerState) -> Result<(SocketAddr, bool), Setback> {
    let (name, address, listen) = (&peer.name, &peer.listed().address, shared.settings.listen);
    let unreachable =
        || Setback::Failed(format!("{name} cannot be reached at {address}: {}", only_one(listen)));
    if let Ok(literal) = address.parse() {
        return can_send(listen, literal).then_some((literal, false)).ok_or_else(unreachable);
    }
    let unknown =
        |why| Setback::Failed(format!("cannot look up {address}, the address of {name}: {why}"));
    let all = shared.settings.look_ups.addresses(address).await.map_err(unknown)?;
    let (mut found, others): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|to| can_send(listen, *to));
    found.truncate(MAX_ADDRESSES);
    peer.set_resolved(found.clone());
    let turn = usize::try_from(random()).unwrap_or(0);
    let to = found.get(turn % found.len().max(1)).ok_or_else(unreachable)?;
    Ok((*to, !others.is_empty()))
}

/// The number of addresses used per host name.
const MAX_ADDRESSES: usize = 8;
