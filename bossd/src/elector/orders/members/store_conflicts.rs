//! Changes while a member is a record in a store: the third vote of exactly two servers. Commands keep the
//! rules of cluster.toml, except that one server may be missing while it is replaced.

use std::net::IpAddr;

use control::interface::{Refusal, RefusalKind};
use election::{ClusterState, Command, Kind, Member, MemberChange, NodeId};

use crate::config::{LONGEST_LEASE, dependent_store};

/// Returns why the leader cannot make this change, or `None` if a store does not prevent it.
pub(super) fn conflict(change: &MemberChange, state: &ClusterState) -> Option<Refusal> {
    let find = |node: &NodeId| state.members.find(node);
    let is_store = |node: &NodeId| find(node).is_some_and(|member| member.address.is_store());
    let why = match change {
        MemberChange::Add { node, address, kind, .. } if address.is_store() => {
            new_store(node, *kind, state)
        }
        MemberChange::SetAddress { node, address } => {
            (find(node).is_some() && is_store(node) != address.is_store()).then(|| {
                format!(
                    "a server cannot become a record in a store, nor the reverse: remove {node}, and add \
                     it again"
                )
            })
        }
        MemberChange::SetKind { node, kind } if is_store(node) => {
            (*kind != Kind::Witness).then(|| no_server(node))
        }
        // The core says that it is no member.
        MemberChange::SetKind { node, .. } if find(node).is_none() => None,
        MemberChange::Add { node, kind, .. } | MemberChange::SetKind { node, kind } => {
            third_server(node, *kind, state)
        }
        MemberChange::Remove { .. } => None,
    };
    why.map(|why| Refusal::new(RefusalKind::Refused, why))
}

/// Returns why the store would be of no use after this command: for its place, or for the lease.
/// It also refuses to drain the store, which would have no effect.
pub(in crate::elector) fn useless_store(
    command: &Command,
    state: &ClusterState,
    virtual_ips: &[IpAddr],
) -> Option<Refusal> {
    let why = match command {
        Command::Member(
            MemberChange::Add { node, address, .. } | MemberChange::SetAddress { node, address },
        ) => {
            let mut all: Vec<_> =
                state.members.iter().map(|(name, it)| (name, &it.address)).collect();
            let before = dependent_store(&all, virtual_ips);
            all.retain(|(name, _)| *name != node);
            all.push((node, address));
            // An older fault must not hold up other changes.
            let why =
                dependent_store(&all, virtual_ips).filter(|it| Some(it) != before.as_ref())?;
            format!("{why}. Use a store that works without these servers")
        }
        Command::Apply(new) if new.timing.lease > LONGEST_LEASE.max(state.timing.lease) => {
            let (store, _) = state.members.store()?;
            format!(
                "the lease would be {}, but with a record in a store it can be at most \
                 {LONGEST_LEASE}: make it shorter, or first run `bossctl member remove {store}`",
                new.timing.lease
            )
        }
        Command::Drain { node, .. } if state.members.find(node)?.address.is_store() => format!(
            "{node} is a record in a store, which never becomes boss: it needs no drain. While both \
             servers run, the store can be away"
        ),
        _ => return None,
    };
    Some(Refusal::new(RefusalKind::Refused, why))
}

/// Returns why a server cannot be of this kind beside a store, or `None` if it can.
pub(in crate::elector) fn third_server(
    node: &NodeId,
    kind: Kind,
    state: &ClusterState,
) -> Option<String> {
    let others = servers_with_vote(state).filter(|name| *name != node).count();
    let verb = if state.members.find(node).is_some() { "keep" } else { "add" };
    state.members.store().filter(|_| kind.votes() && others >= 2).map(|(store, _)| {
        format!(
            "{store} is a record in a store, which is the third vote of two servers: {verb} {node} as \
             an observer, or first run `bossctl member remove {store}`. If {node} replaces a lost \
             server, remove that one instead; see boss-witness(7)"
        )
    })
}

fn new_store(node: &NodeId, kind: Kind, state: &ClusterState) -> Option<String> {
    let (servers, lease) = (servers_with_vote(state).count(), state.timing.lease);
    if let Some((store, _)) = state.members.store().filter(|(store, _)| *store != node) {
        Some(format!("{store} is a record in a store already, and there can be only one"))
    } else if kind != Kind::Witness {
        Some(no_server(node))
    } else if servers != 2 {
        Some(format!(
            "a record in a store is the third vote of two servers, but {servers} have a vote here: first \
             add or remove servers, or use a witness on any machine"
        ))
    } else if lease > LONGEST_LEASE {
        Some(format!(
            "the lease of this cluster is {lease}, but with a record in a store it can be at most \
             {LONGEST_LEASE}: change it with `bossctl apply` first"
        ))
    } else {
        None
    }
}

fn no_server(node: &NodeId) -> String {
    format!("{node} is a record in a store, which can only vote: make it a witness")
}

/// Returns the servers that have a vote, or get it when they have caught up.
fn servers_with_vote(state: &ClusterState) -> impl Iterator<Item = &NodeId> {
    let votes = |member: &Member| member.returns_as.unwrap_or(member.kind).votes();
    let servers = state.members.iter().filter(|(_, member)| !member.address.is_store());
    servers.filter(move |(_, member)| votes(member)).map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use election::{Address, Members, Policy, Profile, Span, Timing};

    use super::*;

    fn address(node: &str) -> Address {
        if node == "tie" {
            Address::Store("s3:https://127.0.0.1:9/bucket/web".to_owned())
        } else {
            Address::Host(node.to_owned(), 26_770)
        }
    }

    fn state(names: &[&str]) -> ClusterState {
        let member = |name: &&str| {
            let kind = if *name == "tie" { Kind::Witness } else { Kind::Voter };
            (NodeId::new(name), Member::new(address(name), kind, 0))
        };
        let members = Members::new(names.iter().map(member)).expect("valid");
        ClusterState::unborn(members, Timing::of(Profile::Pair), Policy::default())
    }

    fn add(node: &str, kind: Kind) -> MemberChange {
        let (node, address) = (NodeId::new(node), address(node));
        MemberChange::Add { node, address, priority: 100, kind, at_s: None }
    }

    #[test]
    fn only_a_server_can_be_drained() {
        let refusal = |node| {
            let (node, reason) = (NodeId::new(node), String::new());
            let drain = Command::Drain { node, until: None, reason, force: true };
            useless_store(&drain, &state(&["alpha", "beta", "tie"]), &[])
        };
        assert!(refusal("tie").is_some_and(|it| it.text.contains("needs no drain")));
        assert!(refusal("alpha").is_none() && refusal("gamma").is_none());
    }

    #[test]
    fn a_store_is_the_third_vote_of_two_servers_and_of_no_other_number() {
        let (two, three) = (state(&["alpha", "beta"]), state(&["alpha", "beta", "gamma"]));
        let with_store = state(&["alpha", "beta", "tie"]);
        let node = || NodeId::new("tie");
        let moved = MemberChange::SetAddress { node: node(), address: address("gamma") };
        let voter = MemberChange::SetKind { node: node(), kind: Kind::Voter };
        for (state, change, words) in [
            (&three, add("tie", Kind::Witness), "but 3 have a vote"),
            (&two, add("tie", Kind::Voter), "make it a witness"),
            (&with_store, add("gamma", Kind::Voter), "add gamma as an observer"),
            (&two, add("tie", Kind::Observer), "make it a witness"),
            (&with_store, voter, "make it a witness"),
            (&with_store, moved, "remove tie, and add it again"),
        ] {
            let refusal = conflict(&change, state).expect(words);
            assert!(refusal.text.contains(words), "{refusal}");
        }
        let mut slow = two.clone();
        slow.timing.lease = Span::from_secs(15);
        assert!(conflict(&add("tie", Kind::Witness), &slow).is_some());
        for (state, change) in [
            (&two, add("tie", Kind::Witness)),
            (&two, add("gamma", Kind::Voter)),
            (&with_store, add("gamma", Kind::Observer)),
            (&with_store, MemberChange::Remove { node: NodeId::new("beta") }),
            (&with_store, MemberChange::SetKind { node: NodeId::new("betta"), kind: Kind::Voter }),
            (&with_store, MemberChange::SetKind { node: NodeId::new("beta"), kind: Kind::Voter }),
        ] {
            assert_eq!(conflict(&change, state), None, "{change:?}");
        }
    }

    #[test]
    fn no_command_puts_the_store_on_a_server_or_on_a_virtual_address() {
        let state = state(&["alpha", "beta", "tie"]);
        let refusal =
            |change| useless_store(&Command::Member(change), &state, &[[10, 0, 0, 9].into()]);
        let moved = |host: &str| {
            let address = Address::Store(format!("etcd:https://{host}:2379/web"));
            refusal(MemberChange::SetAddress { node: NodeId::new("tie"), address })
        };
        assert!(moved("alpha").is_some_and(|it| it.text.contains("when alpha is lost")));
        assert!(moved("10.0.0.9").is_some_and(|it| it.text.contains("a virtual address")));
        assert_eq!(moved("10.0.0.8"), None);
        assert_eq!(refusal(add("gamma", Kind::Observer)), None, "it was on the loopback before");
    }

    #[test]
    fn a_store_has_no_version_that_changes_of_members_wait_for() {
        let (state, beta) = (state(&["alpha", "beta", "tie"]), NodeId::new("beta"));
        let unprepared = super::super::unprepared(&state.members, &NodeId::new("alpha"), |_| None);
        assert_eq!(unprepared, [(&beta, false)]);
        let forgotten = state.members.iter().map(|(name, member)| {
            let mut member = member.clone();
            if member.address.is_store() {
                member.address =
                    super::super::parse_address(super::super::NO_SERVER).expect("valid");
            }
            (name.clone(), member)
        });
        let forgotten = Members::new(forgotten).expect("valid");
        let unprepared = super::super::unprepared(&forgotten, &NodeId::new("alpha"), |_| None);
        assert_eq!(unprepared, [(&beta, false)], "the first release has led");
    }
}
