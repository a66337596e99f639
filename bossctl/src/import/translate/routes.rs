//! Routes and rules that move with the job: a hook sets and removes them. As with keepalived, a route
//! stands before one that the server has itself, and does not replace it.

use std::net::Ipv6Addr;

use keepalived_conf::finding::Kind;
use keepalived_conf::tree::Statement;

use super::commands::joined;
use super::findings::{Findings, quoted};
use super::hook;
use super::jobs::{Job, Share};

pub(super) const NAME: &str = "60-routes";

/// Returns the hook; `None` if the job has no routes and rules.
pub(super) fn hook(job: &Job<'_>, findings: &mut Findings) -> Option<String> {
    let lines = job.instances().flat_map(|it| it.routes.iter().chain(&it.rules));
    let places: Vec<_> = lines.map(|line| line.at.clone()).collect();
    let all = job.shares.iter().map(of_share).collect();
    let text = hook::of_first(NAME, job, all, &places, findings)?;
    let told = format!(
        "boss does not set routes and rules by itself. The hook {NAME} does it: `promote` sets \
         them when the addresses are there, and `demote` removes them. boss does not notice if \
         one is removed meanwhile, as by `ip link set down`."
    );
    findings.add(Kind::New, told, places);
    let routes = job.instances().flat_map(|it| &it.routes);
    for route in routes.filter(|route| route.words.iter().any(|word| word == "or")) {
        let told = format!(
            "The hook {NAME} sets this route without the gateway after `or`. For both, write \
             `nexthop via` before each one there."
        );
        findings.add(Kind::Lost, told, [route.at.clone()]);
    }
    Some(text)
}

/// Returns the interfaces of the routes that keepalived tracks.
pub(super) fn interfaces<'s>(share: &'s Share<'_>) -> impl Iterator<Item = &'s str> {
    let routes = share.instances.iter().flat_map(|it| &it.routes);
    // A route with several ways works without one of them.
    let is_tracked = |route: &&Statement| {
        !route.words.iter().any(|word| ["no_track", "nexthop"].contains(&word.as_str()))
    };
    routes.filter(is_tracked).filter_map(|route| {
        let named = route.words.windows(2).find(|words| ["dev", "oif"].contains(&&*words[0]))?;
        Some(named[1].as_str())
    })
}

fn of_share(share: &Share<'_>) -> Option<String> {
    let routes: Vec<_> =
        share.instances.iter().flat_map(|it| &it.routes).map(RouteOrRule::route).collect();
    let rules: Vec<_> =
        share.instances.iter().flat_map(|it| &it.rules).map(RouteOrRule::rule).collect();
    if routes.is_empty() && rules.is_empty() {
        return None;
    }
    let set = |entry: &RouteOrRule| format!("ensure {} route prepend {}", entry.ip(), entry.words);
    let set_routes = routes.iter().map(set);
    // `ip rule` has no `replace`, and would add the same rule again.
    let set_rules = rules.iter().map(|entry| {
        let (ip, words) = (entry.ip(), &entry.words);
        format!("{{ {ip} rule del {words} 2>/dev/null; {ip} rule add {words}; }}")
    });
    let ensure = ENSURE.iter().filter(|_| !routes.is_empty()).map(|&line| line.to_owned());
    let set = ensure.chain(hook::all_must_succeed(set_routes.chain(set_rules).collect())).collect();
    let unset = |kind: &'static str| {
        move |entry: &RouteOrRule| format!("{} {kind} del {} 2>/dev/null", entry.ip(), entry.words)
    };
    let unset_rules = rules.iter().map(unset("rule"));
    let unset = unset_rules.chain(routes.iter().map(unset("route")));
    // The kernel removes a route with the address or interface that it needs.
    let unset: Vec<_> = unset.chain(["exit 0".to_owned()]).collect();
    let dropped: Vec<_> = routes.iter().chain(&rules).flat_map(|entry| &entry.dropped).collect();
    let mut comment = "The routes and rules that only the boss has.".to_owned();
    if !dropped.is_empty() {
        let words = quoted(dropped.into_iter().map(String::as_str));
        comment = format!("{comment} ip(8) has nothing for {words} of keepalived.conf.");
    }
    Some(hook::text(&comment, &[("promote | reassert", set), ("demote", unset)]))
}

/// A function of the shell. It runs a command of ip(8), and accepts that the route is there already.
const ENSURE: [&str; 5] = [
    "ensure() {",
    r#"    said=$(LC_ALL=C "$@" 2>&1) && return"#,
    r#"    case $said in *"File exists"*) return 0 ;; esac"#,
    r#"    echo "$said" >&2 && return 1"#,
    "}",
];
/// The number with which keepalived marks its routes. A demote removes no route without it.
const PROTOCOL: &str = "18";

/// A route or a rule for ip(8).
struct RouteOrRule {
    words: String,
    is_ipv6: bool,
    /// Words that only keepalived knows.
    dropped: Vec<String>,
}

impl RouteOrRule {
    fn route(statement: &Statement) -> Self {
        let route = Self::of(statement, &["proto", "protocol"]);
        // After `nexthop`, it would be refused.
        Self { words: format!("proto {PROTOCOL} {}", route.words), ..route }
    }

    fn rule(statement: &Statement) -> Self {
        Self::of(statement, &[])
    }

    /// `ignored` are the options that keepalived replaces.
    fn of(statement: &Statement, ignored: &[&str]) -> Self {
        let mut words = Vec::new();
        let mut dropped = Vec::new();
        let mut is_ipv6 = false;
        let mut given = statement.words.iter();
        while let Some(word) = given.next() {
            let address = word.split('/').next().unwrap_or_default();
            is_ipv6 |= word == "inet6" || address.parse::<Ipv6Addr>().is_ok();
            match word.as_str() {
                "inet" | "inet6" => {}
                option if ignored.contains(&option) => drop(given.next()),
                "default6" => {
                    is_ipv6 = true;
                    words.push("default".to_owned());
                }
                "gw" => words.push("via".to_owned()),
                "no_track" => dropped.push(word.clone()),
                "or" | "track_group" => {
                    dropped.push(format!("{word} {}", given.next().map_or("", String::as_str)));
                }
                _ => words.push(word.clone()),
            }
        }
        Self { words: joined(&words), is_ipv6, dropped }
    }

    fn ip(&self) -> &'static str {
        if self.is_ipv6 { "ip -6" } else { "ip" }
    }
}
