//! M8: the voters that a node notes outside of its state directory. They show a state directory
//! that comes from a backup.

use crate::cluster_state::ClusterState;
use crate::id::{NodeId, Version};

/// The members that had a vote in the last cluster state on a node's disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastVoters {
    /// The first version in which this node has seen them.
    pub since: Version,
    /// In the order of the member list.
    pub names: Vec<NodeId>,
}

impl LastVoters {
    /// Returns the members that have a vote in `state`.
    pub fn of(state: &ClusterState) -> Self {
        Self { since: state.version, names: state.members.voting().cloned().collect() }
    }

    /// Returns what a node notes when `state` is on its disk, if it has noted `known` so far.
    pub fn after(known: Option<Self>, state: &ClusterState) -> Self {
        let present = Self::of(state);
        // The version stays while the voters do, so that a failover writes nothing. The next start of
        // an outdated node must find the later voters too.
        known.filter(|it| it.names == present.names || it.outdate(state)).unwrap_or(present)
    }

    /// Returns whether these voters are later than those in `state`, and a majority of each can do
    /// without the other. By M1, the list in `state` can then win no election that counts.
    pub fn outdate(&self, state: &ClusterState) -> bool {
        if state.is_unborn() || self.since <= state.version {
            return false;
        }
        let gone = state.members.voting().filter(|name| !self.names.contains(name)).count();
        let majority = self.names.len() / 2 + 1;
        majority + state.members.quorum() <= self.names.len() + gone
    }

    /// Returns the value for [`Node::set_outdated`](crate::Node::set_outdated).
    pub fn lost_version(&self, state: &ClusterState) -> Option<Version> {
        self.outdate(state).then_some(self.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Address, Kind, Member, Members, Policy, Profile, Term, Timing};

    /// A state in which each letter is a voter.
    fn unborn(letters: &str) -> ClusterState {
        let member = |letter: char| {
            let address = Address::Host(letter.to_string(), 7);
            (NodeId::new(&letter.to_string()), Member::new(address, Kind::Voter, 0))
        };
        let members = Members::new(letters.chars().map(member)).expect("valid");
        ClusterState::unborn(members, Timing::of(Profile::Vm), Policy::default())
    }

    fn voting(letters: &str, index: u64) -> ClusterState {
        ClusterState { version: Version { term: Term(3), index }, ..unborn(letters) }
    }

    #[test]
    fn only_later_voters_whose_majority_needs_none_of_the_old_one_outdate_a_state() {
        for (old, later, outdates) in [
            ("a", "a", false),
            ("a", "ab", false),
            ("a", "abc", true),
            ("a", "b", true),
            ("ab", "abc", false),
            ("abc", "ab", false),
            ("abc", "abcd", false),
            ("abc", "abcde", true),
            ("abc", "abd", true),
            ("abc", "a", true),
        ] {
            let voters = LastVoters::of(&voting(later, 9));
            assert_eq!(voters.outdate(&voting(old, 8)), outdates, "{old}, {later}");
            // The copy could not be written, or the first release has run in between.
            assert!(!voters.outdate(&voting(old, 10)), "{old} after {later}");
        }
        assert!(!LastVoters::of(&voting("c", 9)).outdate(&unborn("ab")), "it is lost, not old");
    }

    #[test]
    fn the_note_changes_with_the_voters_unless_the_state_is_outdated() {
        let known = LastVoters::of(&voting("abc", 9));
        let after = |state: &ClusterState| LastVoters::after(Some(known.clone()), state);
        assert_eq!(after(&voting("abc", 12)), known);
        assert_eq!(after(&voting("a", 8)), known);
        assert_eq!(after(&voting("ab", 12)), LastVoters::of(&voting("ab", 12)));
    }
}
