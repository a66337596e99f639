//! 9.14: quorums of adjacent voter sets intersect, and at most one voter set that could win is
//! uncommitted. A set could win if no newer version than its own is committed.

use election::{ClusterState, Incarnation, NodeId, Version};

use super::Verdict;

/// A voter or witness. Another incarnation of it is another vote (M5).
type Vote = (NodeId, Option<Incarnation>);

#[derive(Default)]
pub(super) struct Adjacent {
    /// The newest committed version and its votes.
    committed: (Version, Vec<Vote>),
    /// The last set that was written, and differed from the committed one.
    uncommitted: (Version, Vec<Vote>),
}

impl Adjacent {
    /// The newest version is committed. Returns whether it has other votes than the one before.
    pub(super) fn commits(&mut self, state: &ClusterState) -> Result<bool, String> {
        let new = votes(state);
        let (_, old) = std::mem::replace(&mut self.committed, (state.version, new));
        let new = &self.committed.1;
        if old.is_empty() {
            return Ok(false);
        }
        require_common(&old, new, state.version)?;
        Ok(in_both(&old, new) < old.len().max(new.len()))
    }

    /// A version is written to a disk.
    pub(super) fn written(&mut self, state: &ClusterState) -> Verdict {
        let (committed, old) = &self.committed;
        if old.is_empty() || state.version <= *committed {
            return Ok(());
        }
        let new = votes(state);
        if new == *old {
            return Ok(());
        }
        require_common(old, &new, state.version)?;
        let (version, other) = &self.uncommitted;
        if version > committed && *other != new {
            return Err(format!(
                "9.14: uncommitted are {other:?} (version {version}) and {new:?} (version {})",
                state.version
            ));
        }
        self.uncommitted = (state.version, new);
        Ok(())
    }
}

fn votes(state: &ClusterState) -> Vec<Vote> {
    let voters = state.members.iter().filter(|(_, member)| member.kind.votes());
    voters.map(|(name, member)| (name.clone(), member.incarnation)).collect()
}

fn require_common(old: &[Vote], new: &[Vote], version: Version) -> Verdict {
    if intersect(old, new) {
        return Ok(());
    }
    Err(format!("9.14: quorums of {old:?} and of {new:?} (version {version}) may be apart"))
}

/// Returns whether every majority of one set shares a vote with every majority of the other.
fn intersect(old: &[Vote], new: &[Vote]) -> bool {
    let both = in_both(old, new);
    let quorum = |votes: &[Vote]| votes.len() / 2 + 1;
    // The worst majorities take as many members as possible from outside of the other set.
    let of_both = |votes: &[Vote]| quorum(votes).saturating_sub(votes.len() - both);
    of_both(old) + of_both(new) > both
}

/// Counts the votes in both sets. An incarnation that is bound for the first time is no other vote,
/// because no earlier one ever counted.
fn in_both(old: &[Vote], new: &[Vote]) -> usize {
    let is_in_new = |(name, life): &&Vote| {
        let same = new.iter().find(|(other, _)| other == name);
        same.is_some_and(|(_, other)| life.is_none() || other.is_none() || life == other)
    };
    old.iter().filter(is_in_new).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `c2` is the second incarnation of c.
    fn voters(names: &str) -> Vec<Vote> {
        let vote = |text: &str| {
            let (name, life) = text.split_at(1);
            (NodeId::new(name), Some(Incarnation(life.parse().unwrap_or(1))))
        };
        names.split(' ').map(vote).collect()
    }

    #[test]
    fn quorums_intersect_if_the_voters_differ_by_one() {
        assert!(intersect(&voters("a b c"), &voters("a b c")));
        assert!(intersect(&voters("a b c"), &voters("a b c d")));
        assert!(intersect(&voters("a b c d"), &voters("a b c")));
        assert!(!intersect(&voters("a b c"), &voters("a b c d e")));
        assert!(!intersect(&voters("a b"), &voters("c d")));
    }

    #[test]
    fn a_new_life_is_another_vote_unless_it_is_the_first() {
        assert!(!intersect(&voters("a b c"), &voters("a b c2")));
        let mut unbound = voters("a b c");
        unbound[2].1 = None;
        assert!(intersect(&unbound, &voters("a b c2")));
    }
}
