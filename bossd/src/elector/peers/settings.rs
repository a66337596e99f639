//! The settings of the peer layer.

use std::net::SocketAddr;

use control::identity::Identity;

use super::{KeepAlive, MAX_CANONICAL, PeerError};
use crate::elector::look_ups::LookUps;
use crate::tls::TlsMaterial;

#[derive(Debug, Clone)]
pub struct PeerSettings {
    pub cluster: String,
    /// The ids of the cluster from [`cluster_ids`](super::cluster_ids), beginning with that of the
    /// state directory. Never empty.
    pub cluster_ids: Vec<u128>,
    /// This node is a shadow: it runs no hooks, and connects only to other shadows.
    pub shadow: bool,
    pub me: String,
    /// The incarnation of this node's state directory.
    pub incarnation: u128,
    /// The node's own address, or all addresses of this host, but never a virtual one (UDP).
    pub listen: SocketAddr,
    /// All members, including this node unless it was removed. See
    /// [`Peers::set_members`](super::Peers::set_members).
    pub members: Vec<PeerAddress>,
    /// Whether this node would help to found a cluster while it has no cluster state.
    pub founds: bool,
    /// Keys and certificates; see [`TlsMaterial::check`].
    pub tls: TlsMaterial,
    /// Stored in the state directory, so that peers notice a restart of this node at once.
    pub reset_secret: [u8; 32],
    /// For the lease at the start. Another one needs a restart to have an effect here.
    pub keep_alive: KeepAlive,
    /// The cluster-wide part of the file in its canonical form, at most [`MAX_CANONICAL`] bytes.
    pub canonical: String,
    /// The same of the copy of the settings, if this node has lost its state directory and starts
    /// with the copy (PROTOCOL.md M8).
    pub copy: Option<String>,
    /// No cluster state has been committed here yet (PROTOCOL.md 6).
    pub unborn: bool,
    /// Looks up the host names of members.
    pub look_ups: LookUps,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    pub name: String,
    /// `ADDRESS:PORT` or `HOST:PORT`.
    pub address: String,
    /// Whether the member has a vote.
    pub votes: bool,
}

impl PeerSettings {
    /// Checks what would otherwise make every connection fail.
    pub(super) fn check(&self) -> Result<(), PeerError> {
        Identity::new(&self.cluster, &self.me)?;
        for member in &self.members {
            Identity::new(&self.cluster, &member.name)?;
        }
        let size = self.canonical.len();
        if size > MAX_CANONICAL {
            return Err(PeerError::CanonicalTooLong { size });
        }
        Ok(())
    }
}
