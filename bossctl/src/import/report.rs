//! The report of an import: what is lost, what is new, what was repaired, and the next steps.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use control::report::{TO_FILL_IN, WAYS_FOR_PAIRS};
use keepalived_conf::finding::{Finding, Kind};
use keepalived_conf::place::Place;

use super::plan::{Import, ImportedCluster};
use crate::render::plain;

/// Formats the report for lines of `width` characters. `written` are the files, those of the first
/// cluster first.
pub fn render(import: &Import, written: &[PathBuf], width: usize) -> String {
    let mut page = ReportPage { text: String::new(), width };
    for cluster in &import.clusters {
        members(cluster, &mut page);
    }
    third_vote(import, &mut page);
    for (kind, title) in TITLES {
        let findings = merged(&import.findings, kind);
        if !findings.is_empty() {
            page.title(title);
        }
        for finding in findings {
            page.wrapped("- ", &finding);
        }
    }
    page.title("Written");
    for path in written {
        page.line(&format!("  {}", path.display()));
    }
    next_steps(import, written, &mut page);
    page.text
}

const TITLES: [(Kind, &str); 4] = [
    (Kind::Lost, "LOST: keepalived does this, and boss does not"),
    (Kind::New, "NEW: this changes"),
    (Kind::Repaired, "REPAIRED: this was misspelt or incomplete"),
    (Kind::Note, "NOTES"),
];

fn members(cluster: &ImportedCluster, page: &mut ReportPage) {
    let instances = cluster.instances.join(", ");
    page.wrapped("", &format!("Cluster {}, from {instances}:", cluster.name));
    let width = cluster.members.iter().map(|member| member.name.chars().count()).max();
    let width = width.unwrap_or_default();
    for member in &cluster.members {
        let address = member.address.as_deref().unwrap_or("address to be filled in");
        let priority = match member.priority {
            Some(priority) => format!("priority {priority}"),
            None => "default priority".to_owned(),
        };
        let at = member.at.as_ref().map_or_default(|at| format!(" ({at})"));
        page.line(&format!("  {:<width$}  {address}, {priority}{at}", member.name));
    }
}

/// For pairs of servers: why a third vote is needed, and the ways to get it.
fn third_vote(import: &Import, page: &mut ReportPage) {
    let pairs = import.clusters.iter().filter(|cluster| cluster.members.len() == 2);
    let pairs: Vec<_> = pairs.map(|cluster| cluster.name.as_str()).collect();
    if pairs.is_empty() {
        return;
    }
    page.title("FIRST OF ALL: two servers need a third vote");
    let has = if pairs.len() == 1 { "has two servers" } else { "have two servers each" };
    page.wrapped(
        "",
        &format!(
            "{} {has}, and two survive no loss: when one is gone, the other cannot know whether it \
             is off or only cut off. keepalived takes the addresses anyway, so that both can have \
             them. boss does not: without a third vote, no server has the addresses then.",
            pairs.join(" and ")
        ),
    );
    for way in WAYS_FOR_PAIRS {
        page.wrapped("- ", way);
    }
    page.wrapped(
        "",
        "The third vote is a comment in cluster.toml: remove the `#` before it, and fill in its \
         address. For a cluster that runs: `bossctl member add --kind witness witness ADDRESS`. A store \
         needs a restart: see boss-witness(7).",
    );
}

/// Returns the findings of a kind with their lines. Those that several files have are merged.
pub(super) fn merged(findings: &[Finding], kind: Kind) -> Vec<String> {
    let mut merged: Vec<(&str, Vec<&Place>)> = Vec::new();
    let (mut known, mut seen) = (HashMap::new(), HashSet::new());
    for finding in findings.iter().filter(|finding| finding.kind == kind) {
        let index = *known.entry(finding.text.as_str()).or_insert_with(|| {
            merged.push((finding.text.as_str(), Vec::new()));
            merged.len() - 1
        });
        merged[index].1.extend(finding.at.iter().filter(|place| seen.insert((index, *place))));
    }
    merged.into_iter().map(|(text, at)| format!("{text}{}", places(&at))).collect()
}

/// Formats lines as ` (a.conf:12, 40; b.conf:3)`. The file of the first one comes first.
fn places(at: &[&Place]) -> String {
    let mut files = HashMap::new();
    for place in at {
        let next = files.len();
        files.entry(&place.file).or_insert(next);
    }
    let mut at = at.to_vec();
    at.sort_by_key(|place| (files[&place.file], place.line));
    let mut text = String::new();
    let mut file = None;
    for place in at.iter().take(MOST_LINES) {
        let _ = match file {
            Some(file) if file == &place.file => write!(text, ", {}", place.line),
            Some(_) => write!(text, "; {place}"),
            None => write!(text, " ({place}"),
        };
        file = Some(&place.file);
    }
    match at.len() {
        0 => text,
        1..=MOST_LINES => text + ")",
        all => format!("{text} and {} more)", all - MOST_LINES),
    }
}

/// The commands from here to the change.
fn next_steps(import: &Import, written: &[PathBuf], page: &mut ReportPage) {
    let several = import.clusters.len() > 1;
    let first = written.first().and_then(|config| config.parent()).unwrap_or(Path::new(""));
    let home = if several { first.parent().unwrap_or(first) } else { first };
    let of = |cluster: &ImportedCluster| {
        if several { home.join(&cluster.name) } else { home.to_owned() }
    };
    let (mut missing, mut checks) = (Vec::new(), Vec::new());
    let (mut names, mut nodes) = (Vec::new(), BTreeSet::new());
    for cluster in &import.clusters {
        let directory = of(cluster);
        missing.extend(to_fill_in(cluster, &directory));
        let at = directory.display();
        let files = cluster.files.nodes.keys();
        checks.extend(files.map(|node| {
            format!(
                "bossd --check {at}/cluster.toml --node-file {at}/nodes/{node}.toml --elsewhere"
            )
        }));
        names.push(cluster.name.as_str());
        nodes.extend(cluster.members.iter().map(|member| member.name.as_str()));
    }
    page.title("NEXT");
    if !missing.is_empty() {
        page.wrapped("", "Fill in what no file says:");
        for what in &missing {
            page.wrapped("  ", what);
        }
    }
    page.wrapped("", "Check the result for each server:");
    for command in &checks {
        page.line(&format!("  {command}"));
    }
    page.wrapped("", "Create the certificates, and a bundle for each server:");
    page.line(&format!("  bossctl ca init {}", names.join(" ")));
    for node in &nodes {
        let files = format!("--bundle {node}.bundle --config {}", home.display());
        page.line(&format!("  bossctl ca issue {files} {node}"));
    }
    page.wrapped("", "Copy each bundle to its server, and install it there:");
    for node in &nodes {
        page.line(&format!("  bossctl install-bundle {node}.bundle"));
    }
    page.wrapped("", "Watch boss beside keepalived, then change over:");
    page.line("  man boss-from-keepalived");
}

/// Returns what is still to be filled in, each with its file and line.
fn to_fill_in(cluster: &ImportedCluster, directory: &Path) -> Vec<String> {
    let files = &cluster.files;
    let nodes = files.nodes.iter().map(|(name, text)| (format!("nodes/{name}.toml"), text));
    let hooks = files.hooks.iter().map(|(name, hook)| (format!("hooks.d/{name}"), &hook.text));
    let all = std::iter::once(("cluster.toml".to_owned(), &files.config)).chain(nodes).chain(hooks);
    let mut found = Vec::new();
    for (name, text) in all {
        let path = directory.join(name);
        for (line, number) in text.lines().zip(1..) {
            let what = line
                .split_once(TO_FILL_IN)
                .filter(|(before, _)| !before.trim_start().starts_with('#'));
            if let Some((before, what)) = what {
                let quote = before.chars().next_back().unwrap_or('"');
                let what = what.split(quote).next().unwrap_or_default().trim_end_matches('\\');
                found.push(format!("{}:{number}: {what}", path.display()));
            }
        }
    }
    found
}

/// A text whose lines have a limited width. It contains no control characters of the files.
struct ReportPage {
    text: String,
    width: usize,
}

impl ReportPage {
    /// Adds a line of any width, such as a command.
    fn line(&mut self, line: &str) {
        self.text.push_str(plain(line).trim_end());
        self.text.push('\n');
    }

    fn title(&mut self, title: &str) {
        self.text.push('\n');
        self.line(title);
    }

    /// Adds `first` and the words of `text`. The lines after the first begin with as many spaces.
    fn wrapped(&mut self, first: &str, text: &str) {
        let indent = first.chars().count();
        let mut line = first.to_owned();
        let mut used = indent;
        for word in text.split_whitespace() {
            let length = word.chars().count();
            if used > indent && used + 1 + length > self.width {
                self.line(&line);
                line = " ".repeat(indent);
                used = indent;
            }
            if used > indent {
                line.push(' ');
                used += 1;
            }
            line.push_str(word);
            used += length;
        }
        self.line(&line);
    }
}

/// More lines of one finding are only counted.
const MOST_LINES: usize = 8;

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::plan::ImportedMember;
    use super::*;
    use crate::cluster_files::ClusterFiles;

    fn place(file: &str, line: usize) -> Place {
        Place { file: Path::new(file).into(), line }
    }

    fn cluster(name: &str, members: &[&str]) -> ImportedCluster {
        let member = |name: &&str| ImportedMember {
            name: (*name).to_owned(),
            address: None,
            priority: Some(100),
            at: Some(place("a.conf", 3)),
        };
        let config = "# address = \"TODO: a witness\"\naddress = \"TODO: the address of alpha\"\n";
        ImportedCluster {
            name: name.to_owned(),
            instances: vec!["VI_1".to_owned()],
            members: members.iter().map(member).collect(),
            files: ClusterFiles {
                config: config.to_owned(),
                nodes: BTreeMap::from([("alpha".to_owned(), String::new())]),
                hooks: BTreeMap::new(),
            },
        }
    }

    fn report(import: &Import, written: &[&str]) -> String {
        let written: Vec<_> = written.iter().map(PathBuf::from).collect();
        render(import, &written, 80)
    }

    #[test]
    fn findings_are_in_the_order_of_their_importance_and_merged() {
        let finding = |kind, text: &str, file, line| Finding::new(kind, text, [place(file, line)]);
        let findings = vec![
            finding(Kind::Note, "Small.", "a.conf", 1),
            finding(Kind::New, "New.", "a.conf", 2),
            finding(Kind::Lost, "Mail.", "a.conf", 3),
            finding(Kind::Lost, "Mail.", "a.conf", 4),
            finding(Kind::Lost, "Mail.", "a.conf", 4),
            finding(Kind::Lost, "Mail.", "b.conf", 3),
            finding(Kind::Lost, "Mail.", "a.conf", 2),
            finding(Kind::Repaired, "A word\u{1b}[2J.", "a.conf", 9),
        ];
        let import = Import { findings, ..Import::default() };
        let text = report(&import, &[]);
        let at = |part: &str| text.find(part).unwrap_or_else(|| panic!("no {part}: {text}"));
        let order = ["Mail. (a.conf:2, 3, 4; b.conf:3)", "New.", "A word?[2J.", "Small."].map(at);
        assert!(order.is_sorted(), "{text}");
        assert_eq!(text.matches("Mail.").count(), 1);
    }

    #[test]
    fn long_texts_are_wrapped_and_many_lines_are_counted() {
        let at = (1..=20).map(|line| place("a.conf", line));
        let finding = Finding::new(Kind::New, "word ".repeat(60), at);
        let text = report(&Import { findings: vec![finding], ..Import::default() }, &[]);
        assert!(text.contains("7, 8 and 12 more)"), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }

    #[test]
    fn a_pair_learns_of_the_third_vote_and_three_servers_do_not() {
        let of = |members: &[&str]| Import {
            clusters: vec![cluster("web", members)],
            ..Import::default()
        };
        let told = |members: &[&str]| report(&of(members), &["out/cluster.toml"]);
        let (two, three) = (told(&["alpha", "beta"]), told(&["alpha", "beta", "gamma"]));
        // In the order of preference.
        let ways = ["third vote", "- A witness", "- Without a third machine", "- A command"];
        let at = ways.map(|way| two.find(way).unwrap_or_else(|| panic!("no {way}: {two}")));
        assert!(at.is_sorted(), "{two}");
        assert!(!three.contains("third vote"), "{three}");
    }

    #[test]
    fn the_next_steps_name_what_is_missing_and_each_command() {
        let one = Import { clusters: vec![cluster("web", &["alpha"])], ..Import::default() };
        let text = report(&one, &["out/cluster.toml", "out/nodes/alpha.toml"]);
        for line in [
            "  out/cluster.toml:2: the address of alpha",
            "  bossd --check out/cluster.toml --node-file out/nodes/alpha.toml --elsewhere",
            "  bossctl ca init web",
            "  bossctl ca issue --bundle alpha.bundle --config out alpha",
            "  bossctl install-bundle alpha.bundle",
        ] {
            assert!(text.lines().any(|it| it == line), "{line}: {text}");
        }
        assert!(!text.contains("a witness"), "a comment is no gap: {text}");
        let two = vec![cluster("db", &["alpha"]), cluster("web", &["alpha"])];
        let two = Import { clusters: two, ..Import::default() };
        let text = report(&two, &["out/db/cluster.toml", "out/web/cluster.toml"]);
        for line in [
            "  out/web/cluster.toml:2: the address of alpha",
            "  bossctl ca init db web",
            "  bossctl ca issue --bundle alpha.bundle --config out alpha",
        ] {
            assert_eq!(text.lines().filter(|it| *it == line).count(), 1, "{line}: {text}");
        }
    }
}
