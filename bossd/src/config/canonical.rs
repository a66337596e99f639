//! The canonical text of the cluster-wide configuration: one `key = value` per line, defaults
//! included, members sorted by name. Nodes that never started compare it in Hello. A running
//! cluster compares its configuration with the file by it (PROTOCOL.md 6).

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use election::{ClusterState, Failback, MemberChanges, Span, WhenAllFail};

use super::attach::real_members;
use super::check::prefer_words;
use super::role::roles_text;

/// The longest text that Hello can carry.
pub const LONGEST_CANONICAL: usize = 64 * 1024;

/// The canonical text of the part of `state` that a file can set. Version, claims, drains and lives
/// are left out.
pub fn canonical_of(name: &str, state: &ClusterState) -> String {
    let mut text = String::new();
    let mut line = |key: &str, value: &dyn fmt::Display| {
        let _ = writeln!(text, "{key} = {value}");
    };
    line("cluster.name", &name);
    let policy = &state.policy;
    match policy.failback {
        Failback::Never => line("election.failback", &"never"),
        Failback::After(delay) => {
            line("election.failback", &"auto");
            line("election.failback-delay", &Exact(delay));
        }
    }
    line("election.hold-off", &Exact(policy.hold_off));
    line("election.prefer", &prefer_words(policy).join(" "));
    // The first release does not know these keys, so their defaults are left out.
    if state.member_changes == MemberChanges::ByCommand {
        line(READMIT, &"false");
    }
    if policy.when_all_fail == WhenAllFail::Release {
        line("election.when-all-fail", &"release");
    }
    if !policy.roles.is_empty() {
        // In one line, because the first role is served first.
        line("roles", &roles_text(&policy.roles));
    }
    // The rank by join time stays comparable when members are added or removed.
    let mut oldest_first: Vec<_> = real_members(&state.members).collect();
    oldest_first.sort_by_key(|(name, member)| (member.joined, *name));
    let ranks = oldest_first.into_iter().enumerate().map(|(rank, (name, _))| (name, rank));
    let ranks: BTreeMap<_, _> = ranks.collect();
    for (member, facts) in real_members(&state.members) {
        line(&format!("member.{member}.address"), &facts.address);
        line(&format!("member.{member}.joined"), &ranks[member]);
        // A member that is about to get its vote counts as if it had it.
        line(&format!("member.{member}.kind"), &facts.returns_as.unwrap_or(facts.kind).name());
        line(&format!("member.{member}.priority"), &facts.priority);
    }
    let timing = &state.timing;
    line("timing.fence-window", &Exact(timing.fence));
    line("timing.heartbeat", &Exact(timing.heartbeat));
    line("timing.lease", &Exact(timing.lease));
    line("timing.margin", &Exact(timing.margin));
    line("timing.profile", &timing.profile.name());
    line("timing.rho", &format_args!("{}ppm", timing.rho_ppm));
    line("timing.slot", &Exact(timing.slot));
    text
}

/// The keys in which two canonical texts differ, sorted. A member that only one of them has is
/// listed once, as `member.NAME`. The texts may come from a peer: a line that has no ` = ` counts
/// as a key, and control characters are replaced.
pub fn differing_keys(a: &str, b: &str) -> Vec<String> {
    differences(a, b).into_iter().map(|(key, _, _)| key).collect()
}

/// Like [`differing_keys`], with the values in `a` and `b`; `None` if that text lacks the key. For
/// a member that only one text has, the value is its address.
pub fn differences(a: &str, b: &str) -> Vec<(String, Option<String>, Option<String>)> {
    // The usual case, which each status asks for.
    if a == b {
        return Vec::new();
    }
    let (a, b) = (entries(a), entries(b));
    let mut differing: Vec<_> = a
        .keys()
        .chain(b.keys())
        .filter(|key| a.get(*key) != b.get(*key))
        .map(|key| match key.rsplit_once('.') {
            // `member.alpha.kind`, and only one text has `member.alpha`.
            Some((member, _))
                if key.starts_with("member.")
                    && has_member(&a, member) != has_member(&b, member) =>
            {
                let address = format!("{member}.address");
                let of = |texts: &BTreeMap<&str, &str>| texts.get(address.as_str()).map(printable);
                (member.to_owned(), of(&a), of(&b))
            }
            _ => (printable(key), a.get(key).map(printable), b.get(key).map(printable)),
        })
        .collect();
    differing.sort();
    differing.dedup();
    differing
}

/// Returns which changes of members a canonical text allows, once all voters know how members
/// change.
pub fn member_changes(canonical: &str) -> MemberChanges {
    match entries(canonical).get(READMIT) {
        Some(&"false") => MemberChanges::ByCommand,
        _ => MemberChanges::Automatic,
    }
}

/// Returns whether a key of the canonical text is a setting, which is published as one version. The
/// name of the cluster never changes, and members change one by one.
pub fn can_be_applied(key: &str) -> bool {
    let parts: Vec<_> = key.split('.').collect();
    matches!(parts[..], ["timing" | "election", _] | ["roles"] | ["member", _, "priority"])
}

/// Returns whether a key of the canonical text belongs to the list of members.
pub fn is_of_members(key: &str) -> bool {
    key.starts_with("member.") && !can_be_applied(key)
}

/// Returns whether a key of the canonical text is a member's place in the order of joining, which
/// never changes.
pub fn is_order(key: &str) -> bool {
    is_of_members(key) && key.ends_with(".joined")
}

/// Set only if members are not readmitted.
const READMIT: &str = "election.readmit";

fn printable(text: &&str) -> String {
    text.chars().map(|c| if c.is_control() { '?' } else { c }).collect()
}

fn entries(text: &str) -> BTreeMap<&str, &str> {
    text.lines().map(|line| line.split_once(" = ").unwrap_or((line, ""))).collect()
}

fn has_member(entries: &BTreeMap<&str, &str>, member: &str) -> bool {
    let kind = format!("{member}.kind");
    entries.contains_key(kind.as_str())
}

/// Displays a time without rounding.
struct Exact(Span);

impl fmt::Display for Exact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_nanos() {
            ns if ns.is_multiple_of(1_000_000) => write!(f, "{}ms", ns / 1_000_000),
            ns => write!(f, "{ns}ns"),
        }
    }
}
