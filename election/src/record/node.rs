//! What a node does for a record in a store, beyond what it does for any voter.

use crate::command::Command;
use crate::hearing::is_same_cluster;
use crate::id::{Incarnation, NodeId};
use crate::members::Members;
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};

use super::Record;

/// M1: what the proxy tells its node about the record, because the replies to heartbeats do not show it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct RecordNews {
    /// N9, N10: the bound life of the record, if it is gone or broken.
    pub lost: Option<Incarnation>,
    /// When the write left that has made the promise to this leader.
    pub written_at: Option<Moment>,
}

impl Node {
    /// N6: adopts the newer cluster state in the record, and its term. Otherwise the node that missed
    /// the last changes could never lead: the record would refuse it, and cannot lead itself.
    pub(super) fn adopt_from_store(&mut self, now: Moment, store: &NodeId, record: &Record) {
        let (mine, state) = (&self.hard.state, &record.state);
        // V1: a node that follows a leader gets the state from it.
        let follows = self.promise.runs(now) && self.promise.to.is_some();
        let campaigns = matches!(self.standing, Mode::Follower | Mode::PreCandidate(_));
        let adopts = state.version > mine.version
            && state.knows(store, record.incarnation)
            && (mine.is_unborn() || is_same_cluster(mine, state))
            && campaigns
            && !follows
            && !self.sabotage.is(Mutant::N6KeepsOldState);
        if adopts {
            // The pre-vote named the older version.
            self.standing = Mode::Follower;
            self.adopt_term(state.version.term);
            self.adopt_state(now, state.clone());
            self.advance(now);
        }
    }

    /// N7: returns whether this leader needs the answers of the record although the other voters are
    /// there: the members change (M1), or the record is to get its vote (M3, M5).
    pub(super) fn needs_store(&self, store: &NodeId) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let member = self.hard.state.members.find(store);
        member.is_some_and(|member| member.returns_as.is_some())
            || leader.commands.iter().any(|(_, command)| matches!(command, Command::Member(_)))
    }

    /// N8: returns until when a lease of this node may rest on the answers that the record has given so far.
    pub(super) fn may_rest_on(&self, store: &NodeId) -> Moment {
        let supported = match &self.standing {
            Mode::Leader(leader) => leader.progress.get(store).and_then(|it| it.supports_until),
            Mode::Follower | Mode::PreCandidate(_) | Mode::Candidate(_) => None,
        };
        let lease = self.own_lease.map(|lease| lease.until);
        lease.unwrap_or_default().latest(supported.unwrap_or_default())
    }

    /// N9: returns whether this node has found the record with the bound incarnation.
    pub(crate) fn has_bound_record(&self, store: &NodeId) -> bool {
        let peer = self.peers.get(store).filter(|peer| peer.connected);
        peer.is_some_and(|peer| self.hard.state.knows(store, peer.incarnation))
    }

    /// N9, N10: returns whether the bound incarnation of the record is gone or broken.
    pub(crate) fn has_lost_record(&self, store: &NodeId) -> bool {
        self.record.lost.is_some_and(|life| self.hard.state.knows(store, life))
    }

    /// N7: returns whether a change to `members` has to wait for an answer of the record, which has
    /// given none because no leader needed it. A waiting command makes this leader need it.
    pub(crate) fn awaits_store(&self, changed: &NodeId, members: &Members, now: Moment) -> bool {
        let Some((store, _)) = members.store().filter(|(_, it)| it.kind.votes()) else {
            return false;
        };
        self.has_bound_record(store)
            && !self.has_lost_record(store)
            && self.is_unheard(store, now)
            && (changed == store || !self.has_answers_of_quorum(members, now))
    }
}

/// Returns whether `members` have a record in a store beside more than two servers that have a vote or
/// are to get one. The rules N1 to N12 are checked for two.
pub(crate) fn has_too_many_servers(members: &Members) -> bool {
    let votes = members.iter().filter(|(_, it)| it.kind.votes() || it.returns_as.is_some());
    let servers = votes.filter(|(_, member)| !member.address.is_store()).count();
    members.store().is_some() && servers > 2
}
