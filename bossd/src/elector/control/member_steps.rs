//! Changes of members on the control socket: checks the parameters of `ChangeMember`, and computes
//! the steps that give the cluster the members of a file.

use control::interface::{ChangeMember, MemberChange};
use control::model::Kind;
use control::varlink::Fault;
use election::{Address, ClusterState, DEFAULT_PRIORITY};

use crate::elector::orders::MemberOrder;
use crate::elector::orders::members::model_kind;

/// Returns the command for these parameters. Each change has the parameters that it needs, and no
/// others.
pub(super) fn order(asked: ChangeMember) -> Result<MemberOrder, Fault> {
    let ChangeMember { change, node, address, kind, priority } = asked;
    let unused = match change {
        MemberChange::Add => None,
        MemberChange::Remove => {
            let address = address.as_ref().map(|_| "address");
            address.or(kind.map(|_| "kind")).or(priority.map(|_| "priority"))
        }
        MemberChange::SetKind => {
            address.as_ref().map(|_| "address").or(priority.map(|_| "priority"))
        }
        MemberChange::SetAddress => kind.map(|_| "kind").or(priority.map(|_| "priority")),
    };
    if let Some(unused) = unused {
        return Err(Fault::invalid_parameter(&format!("{unused}: not allowed for this change")));
    }
    let needed = |name: &str| Fault::invalid_parameter(&format!("{name}: missing"));
    Ok(match change {
        MemberChange::Add => MemberOrder::Add {
            node,
            address: address.ok_or_else(|| needed("address"))?,
            priority: priority.unwrap_or(DEFAULT_PRIORITY),
            kind: kind.unwrap_or(Kind::Voter),
        },
        MemberChange::Remove => MemberOrder::Remove { node },
        MemberChange::SetKind => {
            MemberOrder::SetKind { node, kind: kind.ok_or_else(|| needed("kind"))? }
        }
        MemberChange::SetAddress => {
            MemberOrder::SetAddress { node, address: address.ok_or_else(|| needed("address"))? }
        }
    })
}

/// Returns the changes that give `cluster` the members of `file`. Members are added before others
/// are removed. A member whose address another one gets is removed right before that step. A new
/// member votes only when it has caught up, and no later step waits for that.
pub(super) fn steps(cluster: &ClusterState, file: &ClusterState) -> Vec<ChangeMember> {
    let mut listed: Vec<_> = file.members.iter().collect();
    // The order in the file becomes the order of joining.
    listed.sort_by_key(|(_, member)| member.joined);
    let (mut replaced, mut moved, mut added) = (Vec::new(), Vec::new(), Vec::new());
    let (mut promoted, mut demoted, mut last) = (Vec::new(), Vec::new(), Vec::new());
    let unlisted = cluster.members.iter().filter(|(name, _)| file.members.find(name).is_none());
    for (name, member) in unlisted {
        let is_replaced = file.members.iter().any(|(_, new)| new.address == member.address);
        let removal = ChangeMember::remove(name.as_str());
        if is_replaced {
            replaced.push((&member.address, removal));
        } else {
            last.push(removal);
        }
    }
    for (name, new) in listed {
        let (node, address, kind) = (name.as_str(), new.address.to_string(), model_kind(new.kind));
        let makes_room = replaced.iter().filter(|(freed, _)| **freed == new.address);
        let makes_room = makes_room.map(|(_, removal)| removal.clone());
        let Some(old) = cluster.members.find(name) else {
            added.extend(makes_room);
            added.push(ChangeMember::add(node, &address, kind, Some(new.priority)));
            continue;
        };
        if old.address != new.address {
            let steps = makes_room.chain([ChangeMember::set_address(node, &address)]).collect();
            moved.push(Move { from: &old.address, to: &new.address, steps });
        }
        if old.returns_as.unwrap_or(old.kind) != new.kind {
            let into = if new.kind.votes() { &mut promoted } else { &mut demoted };
            into.push(ChangeMember::set_kind(node, kind));
        }
    }
    [in_order(moved), added, promoted, demoted, last].concat()
}

/// The steps that give a member another address.
struct Move<'a> {
    from: &'a Address,
    to: &'a Address,
    steps: Vec<ChangeMember>,
}

/// Puts each move after the one that frees its address. Members that exchange addresses come last.
fn in_order(mut moves: Vec<Move<'_>>) -> Vec<ChangeMember> {
    let mut steps = Vec::new();
    while !moves.is_empty() {
        let can_go = |next: &Move<'_>| moves.iter().all(|other| other.from != next.to);
        let next = moves.iter().position(can_go).unwrap_or_default();
        steps.extend(moves.remove(next).steps);
    }
    steps
}

#[cfg(test)]
mod tests {
    use election::{Member, Members, NodeId, Policy, Profile, Timing};

    use super::*;

    fn state(members: &[(&str, u16, election::Kind)]) -> ClusterState {
        let member = |(joined, (name, port, kind)): (u32, &(&str, u16, election::Kind))| {
            let address = Address::Host("host".to_owned(), *port);
            (NodeId::new(name), Member::new(address, *kind, joined))
        };
        let members = Members::new((0..).zip(members).map(member)).expect("valid");
        ClusterState::unborn(members, Timing::of(Profile::Lan), Policy::default())
    }

    #[test]
    fn the_steps_add_votes_first_and_remove_members_last() {
        use election::Kind::{Observer, Voter, Witness};
        let cluster =
            state(&[("a", 1, Voter), ("b", 2, Voter), ("c", 3, Witness), ("d", 4, Observer)]);
        assert!(steps(&cluster, &cluster).is_empty());
        let file =
            state(&[("e", 5, Voter), ("a", 1, Observer), ("c", 6, Voter), ("d", 4, Observer)]);
        let wanted = [
            ChangeMember::set_address("c", "host:6"),
            ChangeMember::add("e", "host:5", Kind::Voter, Some(100)),
            ChangeMember::set_kind("c", Kind::Voter),
            ChangeMember::set_kind("a", Kind::Observer),
            ChangeMember::remove("b"),
        ];
        assert_eq!(steps(&cluster, &file), wanted);
        // A member that is about to get its vote needs no step.
        let mut cluster = cluster;
        let members = cluster.members.iter().map(|(name, member)| {
            let returns_as = (name.as_str() == "d").then_some(Witness);
            (name.clone(), Member { returns_as, ..member.clone() })
        });
        cluster.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
        let file = state(&[("a", 1, Voter), ("b", 2, Voter), ("c", 3, Witness), ("d", 4, Witness)]);
        assert!(steps(&cluster, &file).is_empty());
    }

    #[test]
    fn a_member_is_removed_first_if_another_gets_its_address() {
        use election::Kind::Voter;
        let cluster = state(&[("a", 1, Voter), ("b", 2, Voter)]);
        let file = state(&[("a", 1, Voter), ("c", 2, Voter)]);
        let wanted =
            [ChangeMember::remove("b"), ChangeMember::add("c", "host:2", Kind::Voter, Some(100))];
        assert_eq!(steps(&cluster, &file), wanted);
        let wanted = [ChangeMember::remove("b"), ChangeMember::set_address("a", "host:2")];
        assert_eq!(steps(&cluster, &state(&[("a", 2, Voter)])), wanted);
    }

    #[test]
    fn a_member_moves_after_the_one_whose_address_it_gets() {
        use election::Kind::Voter;
        let cluster = state(&[("a", 1, Voter), ("b", 2, Voter), ("c", 3, Voter)]);
        let file = state(&[("a", 2, Voter), ("b", 3, Voter), ("c", 4, Voter)]);
        let moved = ChangeMember::set_address;
        let wanted = [moved("c", "host:4"), moved("b", "host:3"), moved("a", "host:2")];
        assert_eq!(steps(&cluster, &file), wanted);
        // No order works for an exchange. The leader refuses its first step.
        let file = state(&[("a", 2, Voter), ("b", 1, Voter), ("c", 4, Voter)]);
        let wanted = [moved("c", "host:4"), moved("a", "host:2"), moved("b", "host:1")];
        assert_eq!(steps(&cluster, &file), wanted);
    }

    /// `apply` waits for the vote of the new member before the next removal.
    #[test]
    fn members_whose_addresses_others_get_are_replaced_one_after_the_other() {
        use election::Kind::Voter;
        let cluster = state(&[("a", 1, Voter), ("b", 2, Voter), ("c", 3, Voter)]);
        let file = state(&[("a", 1, Voter), ("d", 2, Voter), ("e", 3, Voter)]);
        let add = |node, address| ChangeMember::add(node, address, Kind::Voter, Some(100));
        let remove = ChangeMember::remove;
        let wanted = [remove("b"), add("d", "host:2"), remove("c"), add("e", "host:3")];
        assert_eq!(steps(&cluster, &file), wanted);
    }

    #[test]
    fn each_change_has_its_own_parameters() {
        let add = ChangeMember { kind: None, ..ChangeMember::add("d", "d:7", Kind::Voter, None) };
        let wanted = MemberOrder::Add {
            node: "d".to_owned(),
            address: "d:7".to_owned(),
            priority: 100,
            kind: Kind::Voter,
        };
        assert_eq!(order(add.clone()), Ok(wanted));
        for wrong in [
            ChangeMember { address: None, ..add },
            ChangeMember { kind: Some(Kind::Voter), ..ChangeMember::remove("d") },
            ChangeMember { kind: None, ..ChangeMember::set_kind("d", Kind::Voter) },
            ChangeMember { priority: Some(7), ..ChangeMember::set_kind("d", Kind::Voter) },
            ChangeMember { kind: Some(Kind::Voter), ..ChangeMember::set_address("d", "d:7") },
        ] {
            assert!(order(wrong.clone()).is_err(), "{wrong:?}");
        }
    }
}
