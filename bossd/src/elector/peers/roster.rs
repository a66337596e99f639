//! The members that this node can be connected to, each with its link. The list changes while the
//! cluster runs.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use tokio::sync::{mpsc, oneshot};
use tracing::info;

use super::link::{CandidateConnection, PeerLink};
use super::state::PeerState;
use super::{PeerAddress, Peers};

/// One version of the list. A change replaces it, so that no reader holds a lock.
#[derive(Default)]
pub(super) struct Roster {
    /// This node's entry, or `None` if it is not a member.
    pub(super) me: Option<PeerAddress>,
    /// The other members.
    pub(super) peers: BTreeMap<String, PeerHandle>,
}

/// The link to a member. It ends when the last handle is dropped.
#[derive(Clone)]
pub(super) struct PeerHandle {
    pub(super) state: Arc<PeerState>,
    pub(super) candidates: mpsc::Sender<CandidateConnection>,
}

impl Peers {
    /// Replaces the list of members, whose names must be valid.
    ///
    /// A new member is dialled. The connection to a member with another address stays, and the next
    /// one goes to the new address. To a removed member, what is queued is sent, then the connection
    /// is closed. From then on its certificate is refused.
    pub fn set_members(&mut self, members: Vec<PeerAddress>) {
        while self.tasks.try_join_next().is_some() {}
        let runs = |ended: &mut oneshot::Receiver<()>| {
            ended.try_recv() == Err(oneshot::error::TryRecvError::Empty)
        };
        self.links.retain(|_, ended| runs(ended));
        let before = self.shared.roster();
        let mut next = Roster::default();
        let (mut new, mut changed) = (Vec::new(), Vec::new());
        for member in members {
            let name = member.name.clone();
            if name == self.shared.settings.me {
                next.me = Some(member);
            } else if let Some(known) = before.peers.get(&name) {
                let address = member.address.clone();
                if let Some(old) = known.state.set_listed(member) {
                    if old.address != address {
                        info!("{name} has the address {address} now; it was {}", old.address);
                        known.state.elsewhere.begin_again();
                    }
                    changed.push(Arc::clone(&known.state));
                }
                next.peers.insert(name, known.clone());
            } else {
                let (candidates, inbox) = mpsc::channel(CANDIDATES);
                let state = Arc::new(PeerState::new(member));
                new.push((Arc::clone(&state), inbox));
                next.peers.insert(name, PeerHandle { state, candidates });
            }
        }
        if next.me != before.me {
            // This node may have to dial other members than before.
            changed.extend(before.peers.values().map(|peer| Arc::clone(&peer.state)));
        }
        self.shared.roster.send_replace(Arc::new(next));
        for peer in changed {
            peer.nudged.notify_one();
        }
        for (state, inbox) in new {
            self.start_link(state, inbox);
        }
    }

    /// Sets the committed cluster state while this node leads, as the body of a frame of
    /// [`kind::PUBLISH`](super::wire::kind::PUBLISH). Nodes that were removed get it when they connect.
    pub fn set_notice(&self, state: Option<Vec<u8>>) {
        let state = state.map(Arc::from);
        *self.shared.notice.write().unwrap_or_else(PoisonError::into_inner) = state;
    }

    /// Sets a cluster state that the leader of this node has committed, in the same form. A removed
    /// node that waits for the answer to its Hello gets it.
    pub fn set_committed(&self, state: Vec<u8>) {
        self.shared.committed.send_replace(Some(Arc::from(state)));
    }

    fn start_link(&mut self, state: Arc<PeerState>, inbox: mpsc::Receiver<CandidateConnection>) {
        let (alive, ended) = oneshot::channel();
        let before = self.links.insert(state.name.clone(), ended);
        let link = PeerLink::new(Arc::clone(&self.shared), state, inbox);
        self.tasks.spawn(async move {
            let _alive = alive;
            // If the member was removed a moment ago, its old link still closes the connection.
            if let Some(before) = before {
                let _ = before.await;
            }
            link.run().await;
        });
    }
}

/// The number of connections that can wait for their link. One peer has two or three at a time.
const CANDIDATES: usize = 8;
