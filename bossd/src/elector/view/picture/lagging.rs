//! Finds voters that are connected to this leader, but take no new cluster state. They look healthy,
//! and yet a new boss cannot count on them (K1). A connection needs neither large packets nor a disk.

use std::collections::BTreeMap;

use election::{Moment, NodeId, PeerView, Snapshot, Span, Version};
use tracing::{info, warn};

use crate::journal;

/// A busy disk or a lossy path needs less.
const PATIENCE: Span = Span::from_secs(10);

#[derive(Clone, Default)]
pub(super) struct LaggingVoters(BTreeMap<NodeId, Lag>);

#[derive(Clone)]
struct Lag {
    /// The last version that the voter has taken.
    accepted: Option<Version>,
    since: Moment,
    is_reported: bool,
}

impl LaggingVoters {
    /// Notes who is behind, and logs it if that lasts.
    pub(super) fn look(&mut self, now: Moment, snapshot: &Snapshot) {
        let behind = || snapshot.peers.iter().filter(|peer| lags(peer, snapshot));
        for peer in &snapshot.peers {
            if self
                .0
                .get(&peer.node)
                .is_some_and(|lag| lag.is_reported && peer.accepted > lag.accepted)
            {
                info!("{} stores the cluster state again", peer.node);
            }
        }
        self.0
            .retain(|name, lag| behind().any(|it| it.node == *name && it.accepted == lag.accepted));
        for peer in behind() {
            let new = Lag { accepted: peer.accepted, since: now, is_reported: false };
            let lag = self.0.entry(peer.node.clone()).or_insert(new);
            if !lag.is_reported && lag.since.plus(PATIENCE).over_when_both(now) {
                lag.is_reported = true;
                warn!(message_id = journal::VOTER_LAGS, "{}", text(&peer.node, &snapshot.me));
            }
        }
    }

    pub(super) fn alarms(&self, me: &NodeId) -> impl Iterator<Item = String> {
        self.0.iter().filter(|(_, lag)| lag.is_reported).map(|(name, _)| text(name, me))
    }
}

/// A voter that is lost, cannot write or has another state directory has its own finding. N7: a record needs
/// no present state.
fn lags(peer: &PeerView, snapshot: &Snapshot) -> bool {
    peer.is_behind
        && peer.connected
        && peer.facts.is_none_or(|facts| facts.disk_ok)
        && snapshot.state.members.find(&peer.node).is_some_and(|member| {
            let is_same = member.incarnation.is_none() || member.incarnation == peer.incarnation;
            is_same && member.kind.votes() && !member.address.is_store()
        })
}

fn text(voter: &NodeId, me: &NodeId) -> String {
    format!(
        "{voter} is connected to {me}, but does not store the new cluster state, so a failover may fail: does its \
         disk hang, or does the network drop large packets? See NETWORK in bossd(8)"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elector::view::explain::tests::snapshot;

    #[test]
    fn only_a_voter_that_is_connected_and_makes_no_progress_is_reported() {
        let (mut voters, mut snapshot) = (LaggingVoters::default(), snapshot());
        for (seconds, index, is_connected, is_behind, alarms) in [
            (0, 1, true, false, 0),
            (20, 1, true, true, 0),
            (30, 2, true, true, 0),
            (39, 2, true, true, 0),
            (41, 2, true, true, 1),
            (50, 2, false, true, 0),
            (51, 9, true, false, 0),
            (99, 9, true, false, 0),
        ] {
            snapshot.peers[0].is_behind = is_behind;
            snapshot.peers[0].connected = is_connected;
            snapshot.peers[0].accepted = Some(Version { index, ..snapshot.state.version });
            voters.look(Moment::default().plus(Span::from_secs(seconds)), &snapshot);
            assert_eq!(voters.alarms(&snapshot.me).count(), alarms, "{seconds}");
        }
    }
}
