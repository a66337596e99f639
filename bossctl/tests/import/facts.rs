//! What must come out of a configuration, whatever the words around it are.

use std::collections::{BTreeMap, BTreeSet};

use bossd::config::Config;

use crate::run::{Desk, FILLED_IN, Outcome};

/// The facts about one import.
pub(crate) struct ExpectedImport {
    pub(crate) files: &'static [&'static str],
    /// The exit status; `None` if both 0 and 1 are right.
    pub(crate) status: Option<i32>,
    /// In the order of their names.
    pub(crate) clusters: &'static [Cluster],
    /// Words that the parts of the report must have, with the lines that they must name.
    pub(crate) lost: &'static [Told],
    pub(crate) new: &'static [Told],
    pub(crate) repaired: &'static [Told],
    /// Words that must be anywhere in the report. `a|b`: one of them.
    pub(crate) told: &'static [&'static str],
    pub(crate) untold: &'static [&'static str],
}

/// A word, and the lines of the first file that must stand with it. The word may be empty.
pub(crate) type Told = (&'static str, &'static [usize]);

pub(crate) struct Cluster {
    /// Sorted.
    pub(crate) priorities: &'static [u8],
    /// The addresses of members that the files know.
    pub(crate) known: &'static [&'static str],
    /// `never`, or `auto`, which can have a delay: `auto 5000ms`.
    pub(crate) failback: &'static str,
    /// As `ADDRESS/PREFIX INTERFACE [LABEL]`.
    pub(crate) addresses: &'static [&'static str],
    /// As `KIND SUBJECT; INTERVAL TIMEOUT, RISE up, FALL down, WEIGHT`. `*` stands for any text.
    pub(crate) checks: &'static [&'static str],
    /// Parts of cluster.toml or a hook.
    pub(crate) texts: &'static [&'static str],
}

/// The usual facts, for those that say nothing else.
pub(crate) const FACTS: ExpectedImport = ExpectedImport {
    files: &[],
    status: Some(0),
    clusters: &[],
    lost: &[],
    new: &[],
    repaired: &[],
    told: &[],
    untold: &[],
};

/// Two servers that find each other by multicast.
pub(crate) const PAIR: Cluster = Cluster {
    priorities: &[100, 100],
    known: &[],
    failback: "auto",
    addresses: &[],
    checks: &[],
    texts: &[],
};

/// Imports the files, and compares the result with all facts. Returns what is wrong.
pub(crate) fn differences(desk: &Desk, facts: &ExpectedImport) -> Vec<String> {
    let outcome = desk.import(facts.files);
    let mut wrong = Vec::new();
    let mut compare = |what: &str, is: String, wanted: String| {
        if is != wanted {
            wrong.push(format!("{what}: {is}, not {wanted}"));
        }
    };
    let status = facts.status.unwrap_or(i32::from(outcome.status == 1));
    compare("status", outcome.status.to_string(), status.to_string());
    let directories = outcome.clusters();
    compare("clusters", directories.len().to_string(), facts.clusters.len().to_string());
    for (directory, cluster) in directories.iter().zip(facts.clusters) {
        let configs = outcome.configs(directory);
        compare(directory, seen(&configs), wanted(cluster));
        let checks = checks(&configs);
        let is_there = |wanted: &&str| checks.iter().any(|check| is_like(check, wanted));
        if checks.len() != cluster.checks.len() || !cluster.checks.iter().all(is_there) {
            compare("checks", format!("{checks:#?}"), format!("{:#?}", cluster.checks));
        }
        let failback = failback(&configs);
        if !failback.starts_with(cluster.failback) {
            compare("failback", failback, cluster.failback.to_owned());
        }
        let texts = cluster.texts.iter().filter(|text| !has(&outcome, directory, text));
        compare("missing texts", format!("{:?}", texts.collect::<Vec<_>>()), "[]".to_owned());
    }
    wrong.extend(report(&outcome, facts));
    if !wrong.is_empty() {
        wrong.insert(0, format!("{:?}:\n{}", facts.files, outcome.all()));
    }
    wrong
}

/// Imports each of them, and panics with everything that is wrong.
pub(crate) fn check(directory: &str, all: &[ExpectedImport]) {
    let desk = Desk::copy_of(directory);
    let wrong: Vec<_> = all.iter().flat_map(|facts| differences(&desk, facts)).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns whether the files of a cluster contain this text.
fn has(outcome: &Outcome, directory: &str, text: &str) -> bool {
    outcome.files.iter().any(|(path, is)| path.starts_with(directory) && is.contains(text))
}

/// Formats what a cluster has on all its servers together.
fn seen(configs: &BTreeMap<String, Config>) -> String {
    let mut addresses = BTreeSet::new();
    for config in configs.values() {
        for section in &config.addresses {
            let interface = section.interface.as_deref().unwrap_or("?");
            let label = section.options.label.as_deref().unwrap_or_default();
            let place = format!("{interface} {label}");
            let all = section.addresses.iter();
            addresses.extend(all.map(|address| format!("{address} {}", place.trim_end())));
        }
    }
    let config = configs.values().next().expect("a server");
    let state = &config.cluster.state;
    let mut priorities: Vec<_> = state.members.iter().map(|(_, member)| member.priority).collect();
    priorities.sort_unstable();
    let members = state.members.iter().map(|(_, member)| member.address.to_string());
    let known = members.filter(|address| !address.starts_with(FILLED_IN)).collect();
    described(&priorities, &known, &addresses)
}

/// Returns the checks of all servers.
fn checks(configs: &BTreeMap<String, Config>) -> BTreeSet<String> {
    let checks = configs.values().flat_map(|config| &config.checks);
    let described = checks.map(|check| {
        let (every, within) = (check.interval.as_nanos() / MS, check.timeout.as_nanos() / MS);
        let (kind, subject) = (check.kind.key(), check.kind.subject());
        let weight = check.weight.map_or("fault".to_owned(), |weight| weight.to_string());
        let (rise, fall) = (check.rise, check.fall);
        format!("{kind} {subject}; {every} {within}, {rise} up, {fall} down, {weight}")
    });
    described.collect()
}

/// Compares a text with a pattern, in which `*` stands for any text.
fn is_like(text: &str, pattern: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return text == pattern };
    let Some(mut rest) = text.strip_prefix(first) else { return false };
    let mut parts = others.split('*').peekable();
    while let Some(part) = parts.next() {
        if parts.peek().is_none() {
            return rest.ends_with(part);
        }
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    true
}

/// Returns `never`, or `auto` with the delay.
fn failback(configs: &BTreeMap<String, Config>) -> String {
    let canonical = configs.values().next().map(|config| config.cluster.canonical.as_str());
    let lines = canonical.unwrap_or_default().lines();
    let values = lines.filter(|line| line.starts_with("election.failback"));
    let values: Vec<_> = values.filter_map(|line| line.split(" = ").nth(1)).collect();
    values.join(" ")
}

fn wanted(cluster: &Cluster) -> String {
    let set = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    described(cluster.priorities, &set(cluster.known), &set(cluster.addresses))
}

fn described(priorities: &[u8], known: &BTreeSet<String>, addresses: &BTreeSet<String>) -> String {
    format!("{priorities:?} {known:?} {addresses:#?}")
}

/// Compares the report with the facts. Returns what is missing, and what must not be there.
fn report(outcome: &Outcome, facts: &ExpectedImport) -> Vec<String> {
    let said = words(&outcome.said);
    let mut wrong = Vec::new();
    for (title, told) in [("LOST", facts.lost), ("NEW", facts.new), ("REPAIRED", facts.repaired)] {
        let part = part(&outcome.said, title);
        for (word, lines) in told {
            let is_told = part.iter().any(|finding| {
                let named = lines_of(finding, facts.files[0]);
                is_in(finding, word) && lines.iter().all(|line| named.contains(line))
            });
            if !is_told {
                wrong.push(format!("{title} does not tell {word} with the lines {lines:?}"));
            }
        }
    }
    let missing = facts.told.iter().filter(|word| !is_in(&said, word));
    wrong.extend(missing.map(|word| format!("not told: {word}")));
    let strange = facts.untold.iter().filter(|word| is_in(&said, word));
    wrong.extend(strange.map(|word| format!("told: {word}")));
    wrong
}

/// Returns whether one of the words is there.
fn is_in(text: &str, words: &str) -> bool {
    words.split('|').any(|word| text.contains(word))
}

/// Returns the findings below a title, each in one line.
fn part(said: &str, title: &str) -> Vec<String> {
    let lines = said.lines().skip_while(|line| !line.starts_with(title)).skip(1);
    let part: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    part.join("\n").split("\n- ").map(words).collect()
}

fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the lines that a finding names: `(a.conf:12, 40; b.conf:3)` has 12 and 40 of `a.conf`.
fn lines_of(finding: &str, file: &str) -> BTreeSet<usize> {
    let mut lines = BTreeSet::new();
    for rest in finding.split(&format!("{file}:")).skip(1) {
        let numbers = rest.split([';', ')']).next().unwrap_or_default();
        lines.extend(numbers.split(", ").map_while(|number| number.parse::<usize>().ok()));
    }
    lines
}

const MS: u64 = 1_000_000;
