//! Writes the cluster-wide part of cluster.toml from the settings that the cluster has agreed on: for
//! operators, and for a server that joins a running cluster.

use std::fmt::Write as _;

use election::{
    ClusterState, DEFAULT_PRIORITY, Failback, Kind, MemberChanges, NodeId, RoleRule, Span, Timing,
    WhenAllFail,
};

use super::attach::real_members;
use super::check::prefer_words;
use super::role::share_line;

/// Returns the text that means the present settings of the cluster.
pub fn cluster_toml(name: &str, state: &ClusterState) -> String {
    let mut text = head(name);
    add_members(&mut text, state, None);
    text + &timing_section(&state.timing) + &election_section(state) + &role_sections(state)
}

/// Returns the text for the new member `node`, which is an observer in it. So several new servers
/// cannot found a cluster of their own, and the running one decides about their votes.
pub fn cluster_toml_for(name: &str, state: &ClusterState, node: &NodeId, address: &str) -> String {
    let mut text = head(name);
    add_members(&mut text, state, Some(node));
    let own = state.members.find(node).map_or(DEFAULT_PRIORITY, |own| own.priority);
    add_member(&mut text, node, address, own, Kind::Observer);
    text + &timing_section(&state.timing) + &election_section(state) + &role_sections(state)
}

fn head(name: &str) -> String {
    format!("[cluster]\nname = \"{name}\"\n")
}

/// Adds all members except one, in the order in which they have joined.
fn add_members(text: &mut String, state: &ClusterState, except: Option<&NodeId>) {
    let mut oldest_first: Vec<_> = real_members(&state.members).collect();
    oldest_first.sort_by_key(|(name, member)| (member.joined, *name));
    for (name, member) in oldest_first.into_iter().filter(|(name, _)| Some(*name) != except) {
        let kind = member.returns_as.unwrap_or(member.kind);
        add_member(text, name, &member.address.to_string(), member.priority, kind);
    }
}

fn add_member(text: &mut String, name: &NodeId, address: &str, priority: u8, kind: Kind) {
    // The address of a store may have arguments for a program. It has no control characters.
    let (kind, address) = (kind.name(), address.replace('\\', "\\\\").replace('"', "\\\""));
    let _ = write!(
        text,
        "\n[[member]]\nname = \"{name}\"\naddress = \"{address}\"\npriority = {priority}\n\
         kind = \"{kind}\"\n"
    );
}

/// Leaves out what the profile already says.
fn timing_section(timing: &Timing) -> String {
    let usual = Timing::of(timing.profile);
    let mut text = format!("\n[timing]\nprofile = \"{}\"\n", timing.profile.name());
    for (key, value, usual) in [
        ("heartbeat", timing.heartbeat, usual.heartbeat),
        ("lease", timing.lease, usual.lease),
        ("fence-window", timing.fence, usual.fence),
    ] {
        if value != usual {
            let _ = writeln!(text, "{key} = \"{}\"", exact(value));
        }
    }
    if timing.rho_ppm != usual.rho_ppm {
        let (whole, rest) = (timing.rho_ppm / 10_000, timing.rho_ppm % 10_000);
        let _ = writeln!(text, "rho = \"{whole}.{rest:04}%\"");
    }
    text
}

fn election_section(state: &ClusterState) -> String {
    let policy = &state.policy;
    let prefer: Vec<_> = prefer_words(policy).iter().map(|it| format!("{it:?}")).collect();
    let mut text = format!("\n[election]\nprefer = [{}]\n", prefer.join(", "));
    match policy.failback {
        Failback::Never => text.push_str("failback = \"never\"\n"),
        Failback::After(delay) => {
            let _ = writeln!(text, "failback = \"auto\"\nfailback-delay = \"{}\"", exact(delay));
        }
    }
    let _ = writeln!(text, "hold-off = \"{}\"", exact(policy.hold_off));
    if state.member_changes == MemberChanges::ByCommand {
        text.push_str("readmit = false\n");
    }
    if policy.when_all_fail == WhenAllFail::Release {
        text.push_str("when-all-fail = \"release\"\n");
    }
    text
}

fn role_sections(state: &ClusterState) -> String {
    let section = |role: &RoleRule| {
        format!("\n[[role]]\nname = \"{}\"\n{}\n", role.name, share_line(role.share))
    };
    state.policy.roles.iter().map(section).collect()
}

/// Formats a time without rounding.
fn exact(span: Span) -> String {
    let nanos = span.as_nanos();
    match (nanos / 1_000_000, nanos % 1_000_000) {
        (ms, 0) => format!("{ms}ms"),
        (ms, rest) => format!("{ms}.{rest:06}ms"),
    }
}

#[cfg(test)]
mod tests {
    use election::{Address, Member, Members, Policy, Profile, RoleName, Share};

    use super::*;
    use crate::config::{Source, Sources, canonical_of, parse};

    /// Returns the canonical form of the text.
    fn meaning(text: &str) -> String {
        let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
        let sources =
            Sources { cluster, node: None, directory: "/etc/boss".into(), own_address: None };
        let config = parse(&sources, "c").unwrap_or_else(|error| panic!("{error}: {text}"));
        config.cluster.canonical
    }

    #[test]
    fn the_arguments_of_a_store_may_have_quotes_and_backslashes() {
        let address = r#"run:/usr/bin/tie --match a\.b --say "web" web"#;
        let member = |port| Member::new(Address::Host("host".into(), port), Kind::Voter, 0);
        let store = Member::new(Address::Store(address.to_owned()), Kind::Witness, 1);
        let members = [("b", member(1)), ("c", member(2)), ("tie", store)];
        let members = Members::new(members.map(|(name, it)| (NodeId::new(name), it)));
        let timing = Timing::of(Profile::Pair);
        let state = ClusterState::unborn(members.expect("valid"), timing, Policy::default());
        assert!(meaning(&cluster_toml("web", &state)).contains(address));
    }

    #[test]
    fn the_text_means_what_the_cluster_has_agreed_on() {
        let member =
            |joined, kind, port| Member::new(Address::Host("host".into(), port), kind, joined);
        let list = |kind| {
            let newest = Member { priority: 7, ..member(2, kind, 3) };
            let members = [("b", member(0, Kind::Voter, 1)), ("a", member(1, Kind::Witness, 2))];
            let members = members.into_iter().chain([("c", newest)]);
            Members::new(members.map(|(name, it)| (NodeId::new(name), it)).collect::<Vec<_>>())
        };
        let odd = Timing {
            lease: Span::from_nanos(900_000_001),
            fence: Span::from_secs(1),
            rho_ppm: 1_234,
            ..Timing::of(Profile::Lan)
        };
        let failback = Failback::After(Span::from_secs(7));
        let role = |name: &str, share| RoleRule { name: RoleName::new(name), share };
        let third = Share::Part { of: 1, whole: 3 };
        let roles = vec![role("green", third), role("x", Share::Count(2)), role("y", Share::Rest)];
        for (timing, policy) in [
            (Timing::of(Profile::Fast), Policy::default()),
            (Timing::of(Profile::Wan), Policy { roles, ..Policy::default() }),
            (odd, Policy { failback, hold_off: Span::from_millis(250), ..Policy::default() }),
        ] {
            let state = ClusterState::unborn(list(Kind::Voter).expect("valid"), timing, policy);
            let text = cluster_toml("web", &state);
            assert_eq!(meaning(&text), canonical_of("web", &state), "{text}");
            let text = cluster_toml_for("web", &state, &NodeId::new("c"), "host:3");
            let wanted = ClusterState { members: list(Kind::Observer).expect("valid"), ..state };
            assert_eq!(meaning(&text), canonical_of("web", &wanted), "{text}");
        }
    }
}
