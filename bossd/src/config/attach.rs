//! Servers that follow the cluster without being in its list of members (`attach` in `[node]`). Each
//! of them regards itself as an observer, in its own copy of the list.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use election::{Address, Incarnation, Kind, MOST_MEMBERS, Member, Members, NodeId};

/// What `attach` means for this server.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Attach {
    No,
    /// This server is a member, and such observers can attach to it.
    Accepts,
    /// This server is such an observer.
    Follows,
}

/// Other servers do not connect to such an observer. No member can have the port 0.
const NOWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Returns the address that such an observer has in its own list.
pub fn nowhere() -> String {
    NOWHERE.to_string()
}

/// Returns whether this list is the copy that `me` had as such an observer.
pub fn is_own_copy(members: &Members, me: &NodeId) -> bool {
    members.find(me).is_some_and(|member| member.address == Address::Ip(NOWHERE))
}

/// Returns the members of a list without the entry of [`with_observer`], which no operator has written.
pub(super) fn real_members(members: &Members) -> impl Iterator<Item = (&NodeId, &Member)> {
    members.iter().filter(|(_, member)| member.address != Address::Ip(NOWHERE))
}

/// Returns the list with this server as its last observer, or `None` if it is a member already.
pub fn with_observer(
    members: &Members,
    me: &NodeId,
    incarnation: Option<Incarnation>,
) -> Option<Members> {
    if members.find(me).is_some() {
        return None;
    }
    let joined = members.iter().map(|(_, member)| member.joined).max().unwrap_or(0);
    let mut list: Vec<_> =
        members.iter().map(|(name, member)| (name.clone(), member.clone())).collect();
    // Of a full list, this server can do without the last observer.
    let least = list.iter().rposition(|(_, member)| member.kind == Kind::Observer);
    if let Some(least) = least.filter(|_| list.len() >= MOST_MEMBERS) {
        list.remove(least);
    }
    let own = Member::new(Address::Ip(NOWHERE), Kind::Observer, joined.saturating_add(1));
    list.push((me.clone(), Member { incarnation, ..own }));
    Members::new(list).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, Source, Sources, canonical_of, differing_keys, parse};

    fn config(host: &str, node: &str, own_address: Option<&str>) -> Result<Config, String> {
        let text = format!(
            "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \
             \"10.0.0.1:26770\"\n[discovery]\nbroadcast = true\n[node]\n{node}\n"
        );
        let cluster = Source { path: "cluster.toml".into(), text };
        let own_address = own_address.map(str::to_owned);
        let directory = "/etc/boss".into();
        let sources = Sources { cluster, node: None, directory, own_address };
        parse(&sources, host).map_err(|error| error.to_string())
    }

    #[test]
    fn the_same_file_makes_a_member_accept_observers_and_any_other_server_an_observer() {
        let file = "attach = true\nlisten = \"0.0.0.0:26770\"";
        let alpha = config("alpha", file, None).expect("valid");
        assert_eq!((alpha.node.attach, alpha.discovery.broadcast), (Attach::Accepts, true));
        let web = config("web-7", file, None).expect("valid");
        assert_eq!((web.node.attach, web.node.listen.as_str()), (Attach::Follows, "127.0.0.1:0"));
        let copy = crate::config::cluster_toml("web", &web.cluster.state);
        assert!(copy.contains("alpha") && !copy.contains("web-7"), "{copy}");
        assert!(!web.discovery.broadcast, "it would be added as a member");
        let kind = |name: &str| {
            let member = web.cluster.state.members.find(&NodeId::new(name));
            member.map(|member| member.kind)
        };
        assert_eq!((kind("alpha"), kind("web-7")), (Some(Kind::Voter), Some(Kind::Observer)));
        // After a restart, its own entry is in its state directory.
        let again = config("web-7", file, Some("127.0.0.1:0")).expect("valid");
        assert_eq!(again, web);
        // This one was added with a command, and its file is older.
        let added = config("web-7", file, Some("10.0.0.7:26770")).expect("valid");
        assert_eq!(added.node.attach, Attach::Accepts);
        assert_eq!(config("alpha", "", None).expect("valid").node.attach, Attach::No);
        assert!(
            config("web-7", "", None).is_err() && config("web-7", "", Some("127.0.0.1:0")).is_err()
        );
    }

    #[test]
    fn an_observer_is_the_last_one_in_its_own_list_which_stays_within_its_limit() {
        let web = config("web-7", "attach = true", None).expect("valid").cluster;
        let listed = config("alpha", "attach = true", None).expect("valid").cluster.state;
        let me = NodeId::new("web-7");
        let members = with_observer(&listed.members, &me, Some(Incarnation(7))).expect("no member");
        let state = election::ClusterState { members, ..listed };
        // What it gets from the cluster differs from its file in nothing.
        assert_eq!(
            differing_keys(&web.canonical, &canonical_of("web", &state)),
            Vec::<String>::new()
        );
        assert!(!web.canonical.contains("web-7"), "{}", web.canonical);
        assert_eq!(with_observer(&state.members, &me, None), None);

        let address = Address::Host("a".to_owned(), 1);
        let many = (0..MOST_MEMBERS).map(|number| {
            let kind = if number == 0 { Kind::Voter } else { Kind::Observer };
            (NodeId::new(&format!("n{number:03}")), Member::new(address.clone(), kind, 0))
        });
        let full = Members::new(many).expect("as many as can be");
        let own = with_observer(&full, &me, None).expect("no member");
        assert_eq!(own.iter().count(), MOST_MEMBERS);
        assert!(own.find(&me).is_some() && own.has_vote(&NodeId::new("n000")));
    }
}
