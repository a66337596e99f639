//! Decides which messages count (T0, PROTOCOL.md 6): those from members of this cluster, with the
//! incarnation that the cluster knows.

use crate::cluster_state::ClusterState;
use crate::id::NodeId;
use crate::message::{Envelope, Message};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;

/// T0: no cluster gets this far ahead by counting terms.
pub(crate) const CORRUPT_TERM_DISTANCE: u64 = 1 << 32;

/// Which list of members has this node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Listed {
    InCluster,
    /// See [`Node::follow_only`].
    InOwnCopy,
}

impl Node {
    /// Says that this node is no member, and an observer only in its own copy of the cluster state.
    /// It never votes, so that copy protects nothing, and any newer one can replace it.
    pub fn follow_only(&mut self) {
        self.listed = Listed::InOwnCopy;
    }

    /// Returns whether a message counts. It must come from this cluster, and from the known
    /// incarnation of a member.
    pub(crate) fn listens_to(&mut self, env: &Envelope) -> bool {
        if env.cluster != self.cluster || env.from == self.me {
            return false;
        }
        let state = &self.hard.state;
        let member = state.members.find(&env.from);
        let known = member.and_then(|member| member.incarnation);
        let unbound =
            member.is_some() && known.is_none() && self.sabotage.is(Mutant::CountsUnbound);
        let met = member.is_some()
            && self.sabotage.is(Mutant::HearsUnknownLives)
            && self.peers.get(&env.from).is_some_and(|peer| peer.incarnation == env.incarnation);
        let strange = !unbound && !met && !state.knows(&env.from, env.incarnation);
        if strange && !self.introduces_itself(env) {
            let mine = self.hard.state.version;
            match &env.message {
                // M6: the sender learns from the newer state why it does not count.
                Message::PreVote { version, .. } | Message::Vote { version, .. }
                    if *version < mine =>
                {
                    self.send_state(&env.from);
                }
                Message::Heartbeat { version, .. } if *version > mine && self.facts.disk_ok => {
                    self.ask_for_state(&env.from);
                }
                _ => {}
            }
            let (node, incarnation) = (env.from.clone(), env.incarnation);
            // A member that is not bound yet needs no warning: the leader binds it as soon as it
            // has its Hello.
            if known.is_some() && self.complains_first(env, false) {
                self.note(Note::UnknownIncarnation { node, incarnation, known });
            }
            return false;
        }
        let highest = self.hard.term.max(self.first_term).0;
        if env.term.0 > highest.saturating_add(CORRUPT_TERM_DISTANCE) {
            if self.complains_first(env, true) {
                self.note(Note::CorruptTerm { node: env.from.clone(), term: env.term });
            }
            return false;
        }
        self.highest_term = self.highest_term.max(env.term);
        if let Mode::Leader(leader) = &mut self.standing
            && env.term > leader.term
        {
            leader.higher_term = leader.higher_term.max(Some(env.term));
        }
        true
    }

    /// PROTOCOL.md 6: accepts a node that does not count here, if it campaigns with a newer cluster
    /// state or publishes one in which it counts. This node may have missed the version that bound
    /// the other one, added it or gave it a new life. Without this, two voters could ignore each
    /// other for ever. A wiped or removed node has no newer state in which it counts, so it neither
    /// leads nor campaigns.
    fn introduces_itself(&self, env: &Envelope) -> bool {
        let mine = &self.hard.state;
        if self.sabotage.is(Mutant::DeafToUnbound) {
            return false;
        }
        match &env.message {
            Message::Publish { state } => {
                let is_no_member = self.listed == Listed::InOwnCopy;
                state.version > mine.version
                    && state.knows(&env.from, env.incarnation)
                    && (mine.is_unborn() || is_no_member || is_same_cluster(mine, state))
            }
            Message::PreVote { version, .. } | Message::Vote { version, .. } => {
                *version > mine.version
            }
            _ => false,
        }
    }

    /// A2: answers a heartbeat without accepting it. The leader learns that this node has an older
    /// state, and sends its own again. Otherwise a node whose disk has refused the state that lists
    /// the leader would ignore the leader until the next version.
    fn ask_for_state(&mut self, leader: &NodeId) {
        let (version, facts) = (self.durable.state.version, self.facts);
        self.send_after_term(leader.clone(), Message::HeartbeatReply { seq: None, version, facts });
    }

    /// Returns whether this complaint is new. A peer that is ignored goes on sending, and gets one
    /// line in the log, not one per message.
    fn complains_first(&mut self, env: &Envelope, corrupt: bool) -> bool {
        let complaint = (env.incarnation, corrupt);
        self.complaints.insert(env.from.clone(), complaint) != Some(complaint)
    }
}

/// Returns whether `other` is a later state of the cluster that `mine` belongs to: both record a
/// boss of the same epoch, or `other` knows the incarnations of a quorum of the voters of `mine`, as
/// bound or as former ones. If not, most disks were wiped, and `other` may be the state of another
/// cluster that those nodes have founded. Its epochs are higher than those of `mine`.
pub(crate) fn is_same_cluster(mine: &ClusterState, other: &ClusterState) -> bool {
    if mine.history.iter().any(|entry| other.history.contains(entry)) {
        return true;
    }
    let voters = mine.members.iter().filter(|(_, member)| member.kind.votes());
    let same = voters.filter(|(name, member)| {
        let theirs = other.members.find(name).and_then(|it| it.incarnation);
        member.incarnation.is_some_and(|life| {
            theirs == Some(life) || other.replaced.iter().any(|former| former.incarnation == life)
        })
    });
    same.count() >= mine.members.quorum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_state::Policy;
    use crate::id::Incarnation;
    use crate::members::{Address, Kind, Member, Members};
    use crate::timing::{Profile, Timing};

    /// A state without a history, whose three voters have had these incarnations in turn.
    fn after(lives: &[[u128; 3]]) -> ClusterState {
        let members = |lives: &[u128; 3]| {
            let voters = ["alpha", "beta", "gamma"].into_iter().zip(lives).map(|(name, life)| {
                let member = Member::new(Address::Host(name.to_owned(), 26_770), Kind::Voter, 0);
                (NodeId::new(name), Member { incarnation: Some(Incarnation(*life)), ..member })
            });
            Members::new(voters).expect("valid")
        };
        let mut state =
            ClusterState::unborn(members(&lives[0]), Timing::of(Profile::Lan), Policy::default());
        for next in &lives[1..] {
            let before = std::mem::replace(&mut state.members, members(next));
            state.remember_replaced(&before);
        }
        state
    }

    #[test]
    fn a_cluster_that_has_replaced_most_voters_is_the_same_one() {
        let mine = after(&[[1, 2, 3]]);
        assert!(is_same_cluster(&mine, &after(&[[1, 2, 3], [4, 2, 3], [4, 5, 3]])));
        assert!(is_same_cluster(&mine, &after(&[[1, 2, 3], [4, 2, 3], [4, 5, 3], [4, 5, 6]])));
    }

    #[test]
    fn a_cluster_that_wiped_voters_have_founded_is_another_one() {
        let mine = after(&[[1, 2, 3]]);
        assert!(!is_same_cluster(&mine, &after(&[[4, 5, 3]])));
        assert!(!is_same_cluster(&mine, &after(&[[4, 5, 3], [4, 5, 6], [7, 5, 6]])));
    }
}
