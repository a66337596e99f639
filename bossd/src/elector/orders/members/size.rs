//! Keeps the list of members short enough for a cluster.toml. A new server gets the list as such a file,
//! and each member keeps a copy in that form.

use election::{ClusterState, Member, MemberChange};

use crate::config::{LONGEST_CANONICAL, canonical_of};

/// The room for the name of the cluster, and for settings that an operator changes later.
const RESERVE: usize = 1024;

/// Returns why the list would be too long after this change.
pub(in crate::elector) fn too_long(change: &MemberChange, state: &ClusterState) -> Option<String> {
    let (node, member) = match change {
        MemberChange::Add { node, address, kind, .. } => {
            (node, Member::new(address.clone(), *kind, 0))
        }
        MemberChange::SetAddress { node, address } => {
            (node, Member { address: address.clone(), ..state.members.find(node)?.clone() })
        }
        _ => return None,
    };
    let members = state.members.with(node, Some(member)).ok()?;
    let after = canonical_of("", &ClusterState { members, ..state.clone() }).len();
    let is_too_long = after + RESERVE > LONGEST_CANONICAL && after > canonical_of("", state).len();
    is_too_long.then(|| {
        "the list of members would be too long for a cluster.toml: use shorter names and host names, \
         or let observers attach instead of being members (bossd(8))"
            .to_owned()
    })
}

#[cfg(test)]
mod tests {
    use election::{Address, Kind, Members, NodeId, Policy, Profile, Timing};

    use super::*;

    fn host(length: usize) -> Address {
        Address::Host("h".repeat(length), 26_770)
    }

    #[test]
    fn members_are_added_only_while_a_file_can_list_them() {
        let first = (NodeId::new("alpha"), Member::new(host(50), Kind::Voter, 0));
        let members = Members::new([first]).expect("valid");
        let mut state = ClusterState::unborn(members, Timing::of(Profile::Lan), Policy::default());
        let refused = (1..300).find(|number| {
            let (node, kind) = (NodeId::new(&format!("{number:w>63}")), Kind::Observer);
            let (address, member) = (host(200), Member::new(host(200), kind, *number));
            let add =
                MemberChange::Add { node: node.clone(), address, priority: 1, kind, at_s: None };
            let is_refused = too_long(&add, &state).is_some();
            if !is_refused {
                state.members = state.members.with(&node, Some(member)).expect("valid");
            }
            is_refused
        });
        assert!(refused.is_some_and(|number| number > 100), "{refused:?}");
        assert!(canonical_of(&"c".repeat(63), &state).len() <= LONGEST_CANONICAL);
        let shorter = MemberChange::SetAddress { node: NodeId::new("alpha"), address: host(9) };
        assert_eq!(too_long(&shorter, &state), None);
    }
}
