//! The peer layer: QUIC with mutual TLS between the members. It manages the connections and carries
//! frames. It does not know the content of their bodies, which the election core interprets.
//!
//! ```text
//! Peers ----> link, one per peer ---> channel, one per connection ---> PeerEvent ---> driver
//!   |           dial, choose            frames, datagrams
//!   +-------> accept ---> link
//! ```
//!
//! All tasks run on the caller's runtime. Sending never waits.

mod accept;
mod acks;
pub mod agreement;
mod backoff;
mod channel;
mod choice;
mod congestion;
mod cutoff;
mod dial;
mod elsewhere;
#[cfg(test)]
mod first_release;
pub mod frame;
mod gate;
pub mod health;
pub mod hello;
mod join;
mod lines;
mod link;
mod newcomers;
mod own_addresses;
pub mod presence;
mod roster;
mod runtime;
mod setback;
mod settings;
mod shared;
mod socket;
mod state;
mod tls;
mod transport;
mod way;
pub mod wire;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use control::identity::NameError;
use election::{Moment, Span};
use ring::rand::{SecureRandom, SystemRandom};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tracing::{debug, info};

pub use self::frame::{Frame, FrameError, MAX_DATAGRAM, MAX_FRAME, PROTOCOL_MAJOR, PROTOCOL_MINOR};
pub use self::hello::MAX_CANONICAL;
pub use self::setback::{STOPS, certificate_trouble, is_stop};
pub use self::settings::{PeerAddress, PeerSettings};
pub use self::state::{QUEUE_BYTES, QUEUE_FRAMES, Reach};
pub use self::transport::{IDLE_TIMEOUT, KeepAlive};
pub(in crate::elector) use self::way::{by_route, not_virtual, own_addresses};
pub use crate::tls::identity::{ClusterKind, cluster_id, cluster_ids, fingerprint};
pub use crate::tls::material::{
    CertFacts, MOST_AUTHORITIES, TlsError, TlsFile, TlsMaterial, date, days,
};

use self::lines::Lines;
use self::link::DISTRUSTED;
use self::newcomers::Newcomers;
use self::roster::Roster;
use self::setback::ENDED;
use self::shared::PeerLayer;
use self::tls::{Live, Tls};
use crate::clock;
use crate::elector::joining::Joining;

/// An event for the driver. It names the peer's incarnation, or follows a [`PeerEvent::Connected`]
/// that did. The core decides whether that incarnation counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerEvent {
    /// Hello and Welcome were exchanged and accepted. Frames follow.
    Connected {
        peer: String,
        /// The incarnation of its state directory.
        incarnation: u128,
    },
    /// The connection is lost, and no frames follow. The peer is dialled again.
    Lost {
        peer: String,
        /// The reason, for the log.
        reason: String,
    },
    /// A frame from a stream or a datagram.
    Received {
        peer: String,
        /// The incarnation of its state directory.
        incarnation: u128,
        frame: Frame,
    },
    /// This node refused a connection, or was refused. Reported once per change, not per attempt.
    Refused {
        /// The name, if it is known.
        peer: Option<String>,
        address: String,
        /// The reason and the remedy.
        reason: String,
    },
    /// A new node with a valid certificate has tried to connect, and is not a member. Reported at
    /// most once a minute for each.
    Candidate {
        name: String,
        /// The address that it dials from, which is also the one that it listens on.
        address: String,
        /// The version of its bossd. The first release does not send it.
        version: Option<String>,
        /// It knows how members change, and has no vote in its own file.
        can_join: bool,
        /// It is a witness in its own file.
        is_witness: bool,
    },
    /// A node with a committed cluster state has tried to connect, and is not in this node's list.
    /// It was removed, or another member has a newer list with it. Reported like a candidate.
    Unlisted { name: String, address: String },
    /// The leader `by` says that this node was removed.
    Removed {
        by: String,
        /// The cluster state, as in the body of a frame of [`wire::kind::PUBLISH`].
        state: Vec<u8>,
    },
}

/// The status of one link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkStatus {
    pub peer: String,
    /// The address in the member list.
    pub address: String,
    pub connected: bool,
    /// The round-trip time in microseconds, while connected.
    pub rtt_us: Option<u32>,
    /// The time of the last connect or disconnect.
    pub since: Moment,
    /// The peer is connected, or was at some time.
    pub was_connected: bool,
    /// When the peer ended the last connection, if it did because its list lacks this node.
    pub removed_me_at: Option<Moment>,
    /// Why it or this node refuses the other one. It is running then, although it is not connected.
    pub refusal: Option<String>,
    /// A server at its address has a certificate of another authority. That may be any server.
    pub is_foreign: bool,
    /// The incarnation of the connected peer.
    pub incarnation: Option<u128>,
    /// The invalid message for which the peer was cut off recently.
    pub cut_off: Option<String>,
    /// The number of frames that were not sent, because the peer was not connected or its queue was
    /// full.
    pub dropped: u64,
}

/// The connections to all peers.
pub struct Peers {
    shared: Arc<PeerLayer>,
    /// The links and the accept loop, which end when this is dropped.
    tasks: JoinSet<()>,
    /// By name, a channel that closes when the link has ended.
    links: BTreeMap<String, oneshot::Receiver<()>>,
}

impl Peers {
    /// Binds the endpoint and starts to dial. Needs a running tokio runtime with IO and time.
    pub fn start(
        settings: PeerSettings,
        events: mpsc::Sender<PeerEvent>,
    ) -> Result<Self, PeerError> {
        settings.check()?;
        let tls = Tls::new(&settings.tls)?;
        let listen = settings.listen;
        let server = transport::server(&tls, settings.keep_alive);
        let (endpoint, socket) = transport::bind(listen, &settings.reset_secret, server)
            .map_err(|source| PeerError::Listen { listen, source })?;
        let members = settings.members.clone();
        let shared = Arc::new(PeerLayer {
            unborn: AtomicBool::new(settings.unborn),
            signs: AtomicBool::new(false),
            cluster_ids: RwLock::new(settings.cluster_ids.as_slice().into()),
            settings,
            session: random(),
            joining: OnceLock::new(),
            endpoint,
            socket,
            own_addresses: own_addresses::OwnAddresses::new(),
            observer_dials: tokio::sync::Semaphore::new(shared::OBSERVER_DIALS),
            tls,
            roster: watch::Sender::new(Arc::new(Roster::default())),
            notice: RwLock::default(),
            committed: watch::Sender::new(None),
            newcomers: Newcomers::default(),
            virtual_ips: RwLock::default(),
            events,
            lines: Lines::new(),
        });
        let mut peers = Self { shared, tasks: JoinSet::new(), links: BTreeMap::new() };
        peers.set_members(members);
        peers.tasks.spawn(accept::run(Arc::clone(&peers.shared)));
        Ok(peers)
    }

    /// Queues a frame for a peer's stream without waiting. If the queue is full, its oldest frame
    /// is dropped, but not a report that the peer still needs. If the peer is not connected, this
    /// frame is dropped. [`LinkStatus`] counts both. A frame of a kind that the peer does not
    /// understand is not sent.
    pub fn send(&self, to: &str, frame: &Frame) -> Result<(), FrameError> {
        let bytes = frame.to_stream()?;
        let needed = wire::needed_features(frame.kind);
        if let Some(peer) = self.shared.peer(to)
            && peer.state.has_features(needed)
        {
            peer.state.push(frame.kind, bytes);
        }
        Ok(())
    }

    /// Sends a frame of at most [`MAX_DATAGRAM`] bytes as a datagram, which may be lost.
    pub fn send_datagram(&self, to: &str, frame: &Frame) -> Result<(), FrameError> {
        let bytes = frame.to_datagram()?;
        if let Some(peer) = self.shared.roster().peers.get(to) {
            peer.state.send_datagram(bytes);
        }
        Ok(())
    }

    /// Returns whether a peer would get a frame of this kind now, for messages that are not urgent
    /// and whose sender is told which members get them.
    pub fn reach(&self, to: &str, kind: u16) -> Reach {
        let needed = wire::needed_features(kind);
        self.shared.peer(to).map_or(Reach::Away, |peer| peer.state.reach(needed))
    }

    /// Closes the connection to a peer that sent the invalid message `what`, and refuses new ones
    /// for a while.
    pub fn cut_off(&self, peer: &str, what: &str) {
        if let Some(peer) = self.shared.peer(peer) {
            peer.state.cut_off(what);
        }
    }

    /// Sets the incarnation by which the cluster knows a peer, or `None` before its first Hello.
    /// While that incarnation is connected, no other can replace it.
    pub fn set_known(&self, peer: &str, incarnation: Option<u128>) {
        if let Some(peer) = self.shared.peer(peer) {
            peer.state.set_known(incarnation);
        }
    }

    /// Returns the features in the last Hello of a peer, or `None` if it has not connected since the
    /// start.
    pub fn features(&self, peer: &str) -> Option<u64> {
        self.shared.peer(peer)?.state.announced()
    }

    /// Returns whether a peer is connected that has no cluster state, and would found a cluster
    /// together with all voters that it knows.
    pub fn founds(&self, peer: &str) -> bool {
        self.shared.peer(peer).is_some_and(|peer| peer.state.has_features(hello::FOUNDS))
    }

    /// Returns the ids by which the cluster is known.
    pub fn cluster_ids(&self) -> Arc<[u128]> {
        self.shared.cluster_ids()
    }

    /// Sets whether this node can sign certificates. Later Hellos announce it.
    pub fn set_signs(&self, signs: bool) {
        self.shared.signs.store(signs, Ordering::Relaxed);
    }

    /// Sets the addresses that move with the boss. This node dials from none of them.
    pub fn set_virtual_ips(&self, ips: impl Iterator<Item = IpAddr>) {
        let mut known = self.shared.virtual_ips.write().unwrap_or_else(PoisonError::into_inner);
        *known = ips.collect();
    }

    /// Handles the first committed cluster state. From then on, this side no longer requires equal
    /// files.
    pub fn born(&self) {
        self.shared.unborn.store(false, Ordering::Relaxed);
    }

    /// Uses new certificate files for all further handshakes. Connections stay open, except those
    /// whose certificate no authority in the new ca.crt has issued. These are closed and dialled
    /// again at once. Check the files first. After an error, nothing has changed.
    pub fn renew(&self, material: &TlsMaterial, cluster_ids: &[u128]) -> Result<(), TlsError> {
        self.shared.tls.renew(Live::of(material)?);
        self.shared.set_cluster_ids(cluster_ids);
        let server = transport::server(&self.shared.tls, self.shared.settings.keep_alive);
        self.shared.endpoint.set_server_config(Some(server));
        for peer in self.shared.roster().peers.values() {
            if peer.state.end_unless(|connection| self.shared.trusts(connection), DISTRUSTED) {
                info!("{}: reconnecting, because {DISTRUSTED}", peer.state.name);
            }
            // Dials at once those peers that refused the old files, without waiting for the
            // back-off.
            peer.state.nudged.notify_waiters();
        }
        Ok(())
    }

    /// Returns the status of each link.
    pub fn links(&self) -> Vec<LinkStatus> {
        self.shared.roster().peers.values().map(|peer| peer.state.status()).collect()
    }

    /// Returns why this node and a member refuse each other, or `None` if no member does. That
    /// member is running, although it is not connected.
    pub fn refusal(&self) -> Option<String> {
        let roster = self.shared.roster();
        roster.peers.values().find_map(|peer| peer.state.refused_when_dialled())
    }

    /// Returns a peer whose cluster has started without this node. It counts until it connects without
    /// a cluster state, also if it does not answer any more.
    pub fn started_without_me(&self) -> Option<String> {
        let roster = self.shared.roster();
        let mut peers = roster.peers.iter();
        peers.find(|(_, peer)| peer.state.has_started_without_me()).map(|(name, _)| name.clone())
    }

    /// Lets new servers join from now on, while there are tokens for them.
    pub fn allow_joining(&self, joining: Joining) {
        // It is set only once, after the start.
        let _ = self.shared.joining.set(joining);
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.shared.endpoint.local_addr()
    }

    /// Sends what is queued, tells the peers the reason and ends. This takes at most 400 ms, even if
    /// the peers do not answer.
    pub async fn close(mut self, reason: &str) {
        let roster = self.shared.roster();
        let flushing: Vec<_> = roster.peers.values().filter(|peer| peer.state.flush()).collect();
        let flushed = async {
            for peer in flushing {
                peer.state.flushed.notified().await;
            }
        };
        tokio::select! {
            () = flushed => {}
            () = wait(CLOSE_LIMIT) => debug!("not all queued frames were acknowledged"),
        }
        // This must come before the tasks end, because a dropped connection does not transmit a
        // reason.
        for peer in roster.peers.values() {
            peer.state.close(reason);
        }
        self.shared.endpoint.close(ENDED, reason.as_bytes());
        self.tasks.shutdown().await;
        tokio::select! {
            () = self.shared.endpoint.wait_idle() => {}
            () = wait(REPEAT_CLOSE) => {}
        }
    }
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Peers").field(&self.links()).finish()
    }
}

/// Why the peer layer cannot start.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error(
        "cannot listen on {listen} (UDP): {source}; check [node] listen, and that no other bossd runs"
    )]
    Listen { listen: SocketAddr, source: io::Error },
    /// Invalid keys or certificates.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A name that is not valid in a certificate.
    #[error(transparent)]
    Name(#[from] NameError),
    /// Too long for a Hello.
    #[error(
        "the cluster-wide part of cluster.toml has {size} bytes in its canonical form, and at most {MAX_CANONICAL} are allowed"
    )]
    CanonicalTooLong { size: usize },
}

/// Waits for `span`. Uses tokio's timer if no file descriptor is left for ours.
async fn wait(span: Span) {
    if clock::pause(span).await.is_err() {
        tokio::time::sleep(Duration::from_nanos(span.as_nanos())).await;
    }
}

fn random() -> u64 {
    let mut bytes = [0; 8];
    SystemRandom::new().fill(&mut bytes).expect("the kernel has randomness");
    u64::from_be_bytes(bytes)
}

/// The time limit from the first packet to Welcome. It is longer than the idle timeout, so that a
/// peer that does not answer is reported as such.
const INTRODUCTION_LIMIT: Span = Span::from_secs(2);
/// How long a node that closes waits until its last frames are acknowledged.
const CLOSE_LIMIT: Span = Span::from_millis(300);
/// How long a closed connection repeats its reason for a peer that has not received it.
const REPEAT_CLOSE: Span = Span::from_millis(100);
