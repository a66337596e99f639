//! Observers that are not members: servers that follow the cluster, by the thousand, without a part in
//! the election and without an entry in the cluster state (`attach` in `[node]`). They connect to the
//! members by TCP with TLS.
//!
//! ```text
//! member     picture -> news -> relay ----> observer
//! observer   follow: places (which member), link, merged -> PeerEvent -> driver, as from the leader
//! ```
//!
//! - [`choice`] says to which members an observer attaches, and [`wire`] what both sides say
//! - [`relay`] serves the observers of a member on its own thread, from [`news`], and [`attached`] lists
//!   them, except those in which `silence` finds no life
//! - [`follow`] is the side of the observer
// Servers outside of the election decide what is handled here. A panic would end the elector.
#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

pub mod attached;
pub mod choice;
pub mod follow;
pub mod news;
pub mod relay;
pub mod security;
mod silence;
pub mod wire;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use election::{ClusterState, Incarnation, Members, NodeId};
use tokio::sync::{mpsc, watch};

use self::attached::Attached;
use self::follow::{Follower, Following};
use self::relay::RelayPort;
use super::look_ups::LookUps;
use super::peers::PeerEvent;
use super::peers::hello::{self, Hello, Local};
use super::view::picture::Picture;
use crate::config::Attach;
use crate::tls::{ClusterKind, TlsMaterial, cluster_ids};

/// What this node has to do with such observers, for its status.
#[derive(Clone, Debug, Default)]
pub enum Observers {
    #[default]
    None,
    /// They can attach to this member.
    Accepts(Arc<Attached>),
    /// This node is one.
    Follows(Arc<Following>),
}

impl Observers {
    pub fn new(attach: Attach) -> Self {
        match attach {
            Attach::No => Self::None,
            Attach::Accepts => Self::Accepts(Arc::default()),
            Attach::Follows => Self::Follows(Arc::default()),
        }
    }
}

/// This node, as the other side gets to know it.
#[derive(Clone)]
pub struct Own {
    pub cluster: String,
    /// The ids of the cluster that were known at the start.
    pub cluster_ids: Vec<u128>,
    pub kind: ClusterKind,
    pub me: NodeId,
    pub incarnation: Incarnation,
    /// The files with the certificate of this node, which a reload replaces.
    pub tls: watch::Receiver<TlsMaterial>,
    /// The latest picture whose status was composed.
    pub composed: watch::Receiver<Option<Arc<Picture>>>,
}

impl Own {
    /// Returns all ids by which this node knows the cluster. A new authority in ca.crt brings another
    /// one.
    pub fn ids(&self, material: &TlsMaterial) -> Vec<u128> {
        let mut ids = self.cluster_ids.clone();
        let found = self.authorities(material);
        ids.extend(found.into_iter().filter(|id| !self.cluster_ids.contains(id)));
        ids
    }

    /// Returns the id of the cluster for each authority in ca.crt.
    fn authorities(&self, material: &TlsMaterial) -> Vec<u128> {
        cluster_ids(&material.ca.pem, &self.cluster, self.kind).unwrap_or_default()
    }

    /// Waits until ca.crt lacks one of the authorities of these files.
    async fn drops_authority_of(&self, material: &TlsMaterial) {
        let (trusted, mut files) = (self.authorities(material), self.tls.clone());
        files.mark_changed();
        while files.changed().await.is_ok() {
            // Not borrowed for longer, because the election's thread would wait for that.
            let present = files.borrow_and_update().clone();
            let present = self.authorities(&present);
            if !trusted.iter().all(|id| present.contains(id)) {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    pub fn hello(&self, ids: &[u128]) -> Hello {
        let shadow = if self.kind == ClusterKind::Shadow { hello::SHADOW } else { 0 };
        let (first, others) =
            ids.split_first().map_or((0, ids), |(first, others)| (*first, others));
        let others: Vec<u8> =
            others.iter().take(hello::MOST_IDS).flat_map(|id| id.to_be_bytes()).collect();
        let release = env!("CARGO_PKG_VERSION").as_bytes().to_vec();
        Hello {
            cluster_id: first,
            node: self.me.to_string(),
            incarnation: self.incarnation.0,
            session: 0,
            connection: 0,
            lost: 0,
            features: shadow,
            unborn: false,
            canonical: String::new(),
            extensions: vec![(hello::OTHER_IDS, others), (hello::RELEASE, release)],
        }
    }

    /// Returns what the Hello of the other side is checked against.
    pub fn local<'a>(&'a self, cluster_ids: &'a [u128]) -> Local<'a> {
        Local {
            cluster: &self.cluster,
            cluster_ids,
            me: self.me.as_str(),
            shadow: self.kind == ClusterKind::Shadow,
            unborn: false,
            canonical: "",
            copy: None,
        }
    }
}

/// The state with which an observer starts, and where its events go.
pub struct Beginning {
    pub state: Arc<ClusterState>,
    /// The members in cluster.toml.
    pub listed: Members,
    pub look_ups: LookUps,
    pub events: mpsc::Sender<PeerEvent>,
}

/// Serves observers, or attaches to the members. Returns the problem if that is not possible.
pub fn start(
    observers: &Observers,
    own: Own,
    port: Option<RelayPort>,
    beginning: Beginning,
) -> Result<(), String> {
    match observers {
        Observers::None => Ok(()),
        Observers::Accepts(attached) => {
            port.map_or(Ok(()), |port| port.serve(own, Arc::clone(attached)))
        }
        Observers::Follows(following) => {
            let follower = Follower::new(own, beginning, Arc::clone(following));
            tokio::spawn(follower.run());
            Ok(())
        }
    }
}
