//! The data that all tasks of the peer layer share: this node's settings, the peers, and the state
//! of the log lines.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use control::identity::Identity;
use quinn::{Connection, ConnectionError, Endpoint};
use rustls_pki_types::CertificateDer;
use tokio::sync::{Semaphore, mpsc, watch};
use tracing::{debug, info, warn};

use super::agreement;
use super::hello::{self, Hello, Local};
use super::lines::{Lines, left_out};
use super::newcomers::Newcomers;
use super::own_addresses::OwnAddresses;
use super::roster::{PeerHandle, Roster};
use super::setback::Setback;
use super::socket::Socket;
use super::state::{Direction, PeerState};
use super::tls::Tls;
use super::way::Unreachable;
use super::{PeerEvent, PeerSettings};
use crate::elector::joining::Joining;
use crate::journal;

/// An attempt to dial a host that is off takes a second, and its packets occupy the send buffer for
/// longer. Hundreds of observers would fill it. Those that run need no turn, because they dial too.
pub(super) const OBSERVER_DIALS: usize = 4;

pub(super) struct PeerLayer {
    pub(super) settings: PeerSettings,
    pub(super) unborn: AtomicBool,
    /// This node can sign certificates.
    pub(super) signs: AtomicBool,
    /// The id of this process in Hello.
    pub(super) session: u64,
    /// Admits new servers, from a moment after the start on.
    pub(super) joining: OnceLock<Joining>,
    pub(super) endpoint: Endpoint,
    /// The socket of the endpoint.
    pub(super) socket: Arc<Socket>,
    pub(super) own_addresses: OwnAddresses,
    /// A permit for each member without a vote that is being dialled, up to [`OBSERVER_DIALS`].
    pub(super) observer_dials: Semaphore,
    pub(super) tls: Tls,
    /// The ids of the cluster, beginning with that of the state directory.
    pub(super) cluster_ids: RwLock<Arc<[u128]>>,
    pub(super) roster: watch::Sender<Arc<Roster>>,
    /// While this node leads with a committed cluster state: the body of its
    /// [`kind::PUBLISH`](super::wire::kind::PUBLISH), for nodes that were removed.
    pub(super) notice: RwLock<Option<Arc<[u8]>>>,
    /// The same from a follower, when its leader says that it has committed that state.
    pub(super) committed: watch::Sender<Option<Arc<[u8]>>>,
    pub(super) newcomers: Newcomers,
    /// Addresses that move with the boss. This node dials from none of them.
    pub(super) virtual_ips: RwLock<Arc<[IpAddr]>>,
    pub(super) events: mpsc::Sender<PeerEvent>,
    /// Log lines about hosts that are not peers.
    pub(super) lines: Lines,
}

impl PeerLayer {
    pub(super) fn hello(&self, connection: u64, lost: u64) -> Hello {
        let ids = self.cluster_ids();
        let shadow = if self.settings.shadow { hello::SHADOW } else { 0 };
        let authority = if self.signs.load(Ordering::Relaxed) { hello::AUTHORITY } else { 0 };
        let unborn = self.unborn.load(Ordering::Relaxed);
        let founds = if unborn && self.settings.founds { hello::FOUNDS } else { 0 };
        let copy = self.settings.copy.as_ref().filter(|_| unborn);
        let copy = copy.map(|copy| (hello::COPY, agreement::settings_digest(copy).to_vec()));
        let release = (hello::RELEASE, env!("CARGO_PKG_VERSION").as_bytes().to_vec());
        let extensions = hello::other_ids(&ids[1..]).into_iter().chain(copy).chain([release]);
        let knows =
            hello::REPORTS | hello::MEMBERS | hello::RENEWAL | hello::MESSAGES | hello::LATE_ACKS;
        Hello {
            cluster_id: ids[0],
            node: self.settings.me.clone(),
            incarnation: self.settings.incarnation,
            session: self.session,
            connection,
            lost,
            features: knows | authority | founds | shadow,
            unborn,
            canonical: self.settings.canonical.clone(),
            extensions: extensions.collect(),
        }
    }

    pub(super) fn check(&self, hello: &Hello, certificate: &Identity) -> Result<(), String> {
        hello::check(hello, certificate, &self.local(&self.cluster_ids()))
    }

    /// Checks whether the cluster-wide part of the other node's file allows a connection.
    pub(super) fn check_files(&self, hello: &Hello) -> Result<(), String> {
        agreement::check_files(hello, &self.local(&self.cluster_ids()))
    }

    /// Checks a certificate before the Hello has arrived.
    pub(super) fn check_certificate(&self, certificate: &Identity) -> Result<(), String> {
        hello::check_certificate(certificate, &self.local(&self.cluster_ids()))
    }

    fn local<'a>(&'a self, cluster_ids: &'a [u128]) -> Local<'a> {
        Local {
            cluster: &self.settings.cluster,
            cluster_ids,
            me: &self.settings.me,
            shadow: self.settings.shadow,
            unborn: self.unborn.load(Ordering::Relaxed),
            canonical: &self.settings.canonical,
            copy: self.settings.copy.as_deref(),
        }
    }

    /// Returns the present list of members.
    pub(super) fn roster(&self) -> Arc<Roster> {
        Arc::clone(&self.roster.borrow())
    }

    /// Returns the link to a member.
    pub(super) fn peer(&self, name: &str) -> Option<PeerHandle> {
        self.roster.borrow().peers.get(name).cloned()
    }

    /// Returns whether this node is a member.
    pub(super) fn is_member(&self) -> bool {
        self.roster.borrow().me.is_some()
    }

    /// Returns whether this node dials the peer. Two members without a vote need no connection, so
    /// that another observer costs the others nothing.
    pub(super) fn dials(&self, peer: &PeerState) -> bool {
        let votes = self.roster.borrow().me.as_ref().is_some_and(|me| me.votes);
        votes || peer.listed().votes
    }

    /// Returns the message for nodes that were removed, if this node leads.
    pub(super) fn notice(&self) -> Option<Arc<[u8]>> {
        self.notice.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn cluster_ids(&self) -> Arc<[u128]> {
        Arc::clone(&self.cluster_ids.read().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn set_cluster_ids(&self, ids: &[u128]) {
        *self.cluster_ids.write().unwrap_or_else(PoisonError::into_inner) = ids.into();
    }

    /// Returns whether an authority in the current ca.crt has issued the certificate that the peer
    /// showed in the handshake.
    pub(super) fn trusts(&self, connection: &Connection) -> bool {
        let chain = connection
            .peer_identity()
            .and_then(|identity| identity.downcast::<Vec<CertificateDer<'static>>>().ok());
        chain.is_some_and(|chain| self.tls.live().trusts(&chain))
    }

    /// Explains the end of a connection between `from`, on this host, and `to`.
    pub(super) async fn setback(
        &self,
        end: &ConnectionError,
        peer: &PeerState,
        to: SocketAddr,
        from: Option<IpAddr>,
    ) -> Setback {
        if !matches!(end, ConnectionError::TimedOut) {
            return Setback::from_end(end, &peer.name);
        }
        let bound = Some(self.settings.listen.ip()).filter(|ip| !ip.is_unspecified());
        let unreachable = Unreachable {
            peer: &peer.name,
            address: &peer.listed().address,
            to: to.ip().to_canonical(),
            from: from.or(bound).map(|ip| ip.to_canonical()),
            refused: self.socket.refused(to),
        };
        Setback::Failed(unreachable.why(&self.own_addresses.get().await))
    }

    /// Reports a setback of an incoming connection.
    pub(super) async fn report_incoming(
        &self,
        name: Option<&str>,
        address: SocketAddr,
        setback: &Setback,
    ) {
        if setback.is_of_another_name() && self.has_found_any() {
            // The names in DNS do not tell which address belongs to which member.
            debug!("{address} looks for another member at the address of this one");
            return;
        }
        // Nodes dial from the address that they listen on, so a node without a valid certificate
        // can be recognised by it.
        let roster = self.roster();
        let peer = match name {
            Some(name) => roster.peers.get(name),
            None => roster.peers.values().find(|peer| peer.state.has_address(address)),
        };
        let peer = peer.map(|peer| Arc::clone(&peer.state));
        drop(roster);
        match peer {
            Some(peer) => {
                if name.is_some() && matches!(setback, Setback::Failed(_)) {
                    // The peer proved its identity, so it is running and worth dialling now.
                    peer.nudged.notify_waiters();
                }
                let address = address.to_string();
                self.report(&peer, Direction::Accepted, address, setback).await;
            }
            None => {
                if let Some(reason) = self.lines.refused(name, address, setback) {
                    let (peer, address) = (name.map(str::to_owned), address.to_string());
                    self.emit(PeerEvent::Refused { peer, address, reason }).await;
                }
            }
        }
    }

    /// Reports a setback with a peer: once per change, and at a limited rate.
    pub(super) async fn report(
        &self,
        peer: &PeerState,
        direction: Direction,
        address: String,
        setback: &Setback,
    ) {
        let reason = setback.text(&peer.name);
        let Some(missed) = peer.note(direction, setback) else {
            debug!("again, or late: {reason}");
            return;
        };
        let left_out = left_out(missed);
        match setback {
            Setback::Failed(_) => info!("{} not connected: {reason}{left_out}", peer.name),
            Setback::Refused(_) | Setback::RefusedByPeer(_) => {
                warn!(
                    message_id = journal::MEMBER_REFUSED,
                    boss_peer = peer.name,
                    "{reason} ({address}){left_out}"
                );
                self.emit(PeerEvent::Refused { peer: Some(peer.name.clone()), address, reason })
                    .await;
            }
        }
    }

    pub(super) async fn emit(&self, event: PeerEvent) {
        // This fails if the driver has ended. The process is then about to end.
        let _ = self.events.send(event).await;
    }
}
