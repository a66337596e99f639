//! Load balancing (LVS), which stays with keepalived: it gets a file without VRRP.

use std::fmt::Write as _;

use keepalived_conf::finding::Kind;
use keepalived_conf::keywords::{self, About, Form, Keyword};
use keepalived_conf::model::{Other, Server};
use keepalived_conf::tree::Statement;

use super::commands::quoted;
use super::findings::{Findings, listed};
use super::hook;
use super::jobs::{Job, Share, Site};
use super::secrets;

pub(super) const SYNC_HOOK: &str = "70-ipvs-sync.disabled";

/// Returns a keepalived.conf that has only the load balancer; `None` if no server balances load.
pub(super) fn of(sites: &[Site<'_>], findings: &mut Findings) -> Option<String> {
    let with_it = || sites.iter().filter(|site| !site.server.balancing.is_empty());
    let first = with_it().next()?;
    let text = file(first.server);
    let all = with_it().flat_map(|site| &site.server.balancing).map(|it| it.at.clone());
    let told = format!(
        "boss does not balance load (LVS): {}. keepalived can go on with it beside boss, which \
         moves the address: copy the new keepalived.conf, which has no VRRP part, to each server, \
         and start it as `keepalived --check`. Or let HAProxy do it.",
        named(&first.server.balancing)
    );
    findings.add(Kind::Lost, told, all);
    if with_it().any(|site| file(site.server) != text) {
        let told = format!(
            "The load balancers of the servers differ. The new keepalived.conf is that of {}.",
            first.name
        );
        findings.add(Kind::New, told, with_it().map(|site| site.server.balancing[0].at.clone()));
    }
    let scripts = with_it().flat_map(|site| downs(&site.server.balancing));
    let places: Vec<_> = scripts.map(|line| line.at.clone()).collect();
    if !places.is_empty() {
        let told = "keepalived still calls these scripts when a real server fails. If one stops \
                    keepalived so that the address moves, that no longer works: boss keeps the \
                    address. Remove it, and write a `[[check]]` for that service.";
        findings.add(Kind::New, told, places);
    }
    Some(text)
}

/// Returns the lines that call a script when real servers fail.
fn downs(statements: &[Statement]) -> Vec<&Statement> {
    let mut found = Vec::new();
    for statement in statements {
        if matches!(statement.words[0].as_str(), "notify_down" | "quorum_down") {
            found.push(statement);
        }
        found.extend(downs(statement.block.as_deref().unwrap_or_default()));
    }
    found
}

/// Names the virtual servers for a sentence.
fn named(balancing: &[Statement]) -> String {
    let servers: Vec<_> = balancing.iter().filter(|it| it.words[0] == "virtual_server").collect();
    let count = |keyword: &str| {
        let lines = servers.iter().filter_map(|it| it.block.as_ref()).flatten();
        lines.filter(|line| line.words[0] == keyword).count()
    };
    let real = count("real_server");
    let sorry = if count("sorry_server") > 0 { " and a `sorry_server`" } else { "" };
    let names: Vec<_> = servers.iter().map(|it| format!("`{}`", it.text)).collect();
    let names = match names.len() {
        0 => "its settings".to_owned(),
        1..=MOST_NAMES => listed(&names),
        number => format!("{number} blocks `virtual_server`"),
    };
    format!("{names} with {real} real server{}{sorry}", if real == 1 { "" } else { "s" })
}

fn file(server: &Server) -> String {
    let mut text = String::from(HEAD);
    let others = server.others.iter().filter(|other| {
        let is_balancing = other.keyword.about == About::Balancing;
        other.of.is_none() && (is_balancing || other.keyword.about == About::Mail)
    });
    let is_root = |other: &&Other| keywords::find(keywords::ROOT, other.keyword.name).is_some();
    let (root, global): (Vec<_>, Vec<_>) = others.partition(is_root);
    let global = global.into_iter().filter(|other| other.keyword.name != "lvs_sync_daemon");
    let mut lines = String::new();
    if !server.recipients.is_empty() {
        let recipients = server.recipients.iter().map(|it| format!("        {}\n", it.value));
        let recipients: Vec<_> = recipients.collect();
        let _ = writeln!(lines, "    notification_email {{\n{}    }}", recipients.concat());
    }
    for other in global {
        write(&other.statement, 1, &[], &mut lines);
    }
    if !lines.is_empty() {
        let _ = write!(text, "\nglobal_defs {{\n{lines}}}\n");
    }
    for statement in root.iter().map(|other| &other.statement).chain(&server.balancing) {
        text.push('\n');
        let keyword = keywords::find(keywords::ROOT, &statement.words[0]);
        let known = match keyword.map(|keyword| keyword.form) {
            Some(Form::Block(known)) => known,
            _ => &[],
        };
        write(statement, 0, known, &mut text);
    }
    text
}

/// Writes a statement with its block. `known` has the keywords of the block, so that those without
/// an effect are left out.
fn write(statement: &Statement, depth: usize, known: &[Keyword], text: &mut String) {
    let indent = "    ".repeat(depth);
    let has_secret = statement.text.contains("***") || !secrets::find(&statement.words).is_empty();
    if has_secret && statement.block.is_none() {
        let keyword = &statement.words[0];
        let _ = writeln!(text, "{indent}# Copy `{keyword}` from the old file: it has a password.");
        return;
    }
    let _ = write!(text, "{indent}{}", escaped(&statement.text));
    let Some(block) = &statement.block else {
        text.push('\n');
        return;
    };
    text.push_str(" {\n");
    let is_old = |line: &&Statement| {
        let keyword = known.iter().find(|keyword| keyword.name == line.words[0]);
        keyword.is_some_and(|keyword| keyword.about == About::Old)
    };
    for line in block.iter().filter(|line| !is_old(line)) {
        write(line, depth + 1, &[], text);
    }
    let _ = writeln!(text, "{indent}}}");
}

/// Escapes the signs that begin a comment outside of quotes.
fn escaped(text: &str) -> String {
    let mut is_quoted = false;
    let mut escaped = String::new();
    for char in text.chars() {
        is_quoted ^= char == '"';
        if !is_quoted && matches!(char, '#' | '!') {
            escaped.push('\\');
        }
        escaped.push(char);
    }
    escaped
}

/// Returns a hook that mirrors connections to the other servers; `None` if keepalived did not.
pub(super) fn sync_hook(job: &Job<'_>, findings: &mut Findings) -> Option<String> {
    let found = || job.shares.iter().flat_map(|share| daemons(share).map(|(other, _)| other));
    let places: Vec<_> = found().map(|other| other.statement.at.clone()).collect();
    if job.shares.iter().all(|share| share.site.server.balancing.is_empty()) {
        if !places.is_empty() {
            let text = "These files balance no load (`virtual_server`), so there are no connections to \
                        mirror, and `lvs_sync_daemon` is left out.";
            findings.add(Kind::Note, text, places);
        }
        return None;
    }
    let all =
        job.shares.iter().map(|share| daemons(share).next().map(|(_, options)| sync(&options)));
    let text = hook::of_first(SYNC_HOOK, job, all.collect(), &places, findings)?;
    let is_old = found().any(|other| other.keyword.name == "lvs_sync_daemon_inteface");
    let told = format!(
        "keepalived mirrored the connections of the load balancer to the other server{}. The hook \
         {SYNC_HOOK} does it too: remove `.disabled` from its name to use it.",
        if is_old { ", if it is so old that it knows the spelling `inteface`" } else { "" }
    );
    findings.add(Kind::Lost, told, places);
    Some(text)
}

/// Returns the statements of a job that mirror connections, with the options of ipvsadm(8).
fn daemons<'s>(share: &Share<'s>) -> impl Iterator<Item = (&'s Other, String)> {
    let others = share.site.server.others.iter();
    others.filter_map(move |other| {
        let words = &other.statement.words;
        let name = match other.keyword.name {
            "lvs_sync_daemon" => words.get(2),
            "lvs_sync_daemon_interface" | "lvs_sync_daemon_inteface" => other.of.as_ref(),
            _ => None,
        }?;
        let instance = share.instances.iter().find(|it| it.name == *name)?;
        let written = words.iter().position(|word| word == "id").and_then(|at| words.get(at + 1));
        let router = instance.router.as_ref().map(|router| router.value.to_string());
        let id = written.cloned().or(router).unwrap_or_default();
        let interface = quoted(words.get(1)?);
        Some((other, format!("--mcast-interface {interface} --syncid {id}")))
    })
}

fn sync(options: &str) -> String {
    let state = |state: &str| {
        let stop =
            "ipvsadm --stop-daemon master 2>/dev/null; ipvsadm --stop-daemon backup 2>/dev/null";
        vec![stop.to_owned(), format!("ipvsadm --start-daemon {state} {options}")]
    };
    let comment =
        "Mirrors the connections of the load balancer from the boss to the other servers.";
    hook::text(comment, &[("promote", state("master")), ("demote | follow", state("backup"))])
}

const HEAD: &str = "\
# Only the load balancer: run `keepalived --check` with this file on each server.
# boss moves the addresses. If the old file has script_user, copy that line.
";
/// Of more blocks, only the number is told.
const MOST_NAMES: usize = 3;
