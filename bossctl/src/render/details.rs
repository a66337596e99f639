//! Formats the details of one member.

use control::model::{Discovery, Member, Status, StorePromise};

use super::health::{addresses, checks};
use super::hooks::runner;
use super::page::{Page, duration, round_trip, wall_clock};
use super::{address, cluster, kind, link, notes, roles, standing, this_node};

/// Formats the details of one member, and the posture of the cluster.
pub fn member(status: &Status, member: &Member, colour: bool) -> String {
    let mut page = Page::new(colour);
    page.item("cluster", &cluster(status));
    let at = address(member).map_or_default(|address| format!(" at {address}"));
    page.item("member", &format!("{}{at}", member.name));
    let votes = if member.voter { "votes" } else { "does not vote" };
    let life = member.incarnation.as_deref().unwrap_or("not yet known");
    page.item(
        "",
        &format!(
            "{}, {votes}, priority {}, incarnation {life}",
            kind(member.kind),
            member.priority
        ),
    );
    page.item("standing", standing(status, member));
    let rtt = member.rtt_us.map(|us| format!(", round trip {}", round_trip(us)));
    page.item("link", &format!("{}{}", link(status, member), rtt.unwrap_or_default()));
    if status.reads_store() {
        store(member, &mut page);
    }
    roles::of(member, &mut page);
    if member.name == status.node {
        page.item("node", &this_node(status));
        certificate(status, member, &mut page);
        page.item("hooks", &runner(&status.this.runner));
        demotes(status, &mut page);
        discovery(status, &mut page);
        addresses(status, &mut page);
    } else if let Some(certificate) = &member.certificate {
        let (day, left) = (day(certificate.not_after_s), certificate.days_left);
        let renews = renews(member);
        let text = format!("valid until {day}, {left} days left{renews}, as the node reports");
        page.item("cert", &text);
    }
    if let (Some(hooks), Some(version)) = (member.hooks, &member.version) {
        let followers = member.followers.filter(|number| *number > 0);
        let followers = followers.map(|number| format!(", {number} systemd units follow the boss"));
        let followers = followers.unwrap_or_default();
        page.item("bossd", &format!("version {version}, {hooks} hooks{followers}"));
    }
    checks(member, &mut page);
    for note in notes(member) {
        page.item("note", &note);
    }
    // It may not be among the first reasons below.
    if let Some(alarm) = member.alarm.as_ref().filter(|_| status.members.len() > super::ROWS) {
        page.item("alarm", &alarm.text);
    }
    page.blank();
    page.posture(status);
    page.text
}

/// Adds what the node that replied knows of a record in a store.
fn store(member: &Member, page: &mut Page) {
    let Some(store) = &member.store else { return };
    let checked = store.checked_s.map(|at| format!("tested {}", wall_clock(at)));
    let longest = store.longest_ms.map(|ms| format!("the slowest answer took {}", duration(ms)));
    let known: Vec<_> = checked.into_iter().chain(longest).collect();
    let known = if known.is_empty() { "not tested yet".to_owned() } else { known.join("; ") };
    page.item("store", &known);
    if let Some(StorePromise { to, renewed_ms, left_ms }) = &store.promise {
        let (renewed, left) = (duration(*renewed_ms), duration(*left_ms));
        page.item("", &format!("promise to {to}, renewed {renewed} ago, {left} left"));
    }
}

/// Says that the certificate of a member renews itself.
fn renews(member: &Member) -> &'static str {
    let renews = member.certificate.is_some_and(|certificate| certificate.renews);
    if renews { ", renews itself" } else { "" }
}

/// Adds the certificate of the node that replied.
fn certificate(status: &Status, member: &Member, page: &mut Page) {
    let Some(certificate) = &status.certificate else { return };
    let text = format!(
        "valid until {}, {} days left{}; authority valid until {}, {} days left",
        day(certificate.not_after_s),
        certificate.days_left,
        renews(member),
        day(certificate.authority_not_after_s),
        certificate.authority_days_left,
    );
    page.item("cert", &text);
    page.item("", &certificate.fingerprint);
    if let Some(trouble) = &certificate.trouble {
        page.item("", trouble);
    }
}

fn day(seconds: i64) -> String {
    wall_clock(u64::try_from(seconds).unwrap_or_default())
}

/// Adds the time that each demote hook took on the node that replied.
fn demotes(status: &Status, page: &mut Page) {
    let this = &status.this;
    for (at, time) in this.demotes.iter().enumerate() {
        let label = if at == 0 { "demotes" } else { "" };
        let how = match (time.urgent, time.ok) {
            (true, true) => " (urgent)",
            (true, false) => " (urgent, failed)",
            (false, true) => "",
            (false, false) => " (failed)",
        };
        page.item(
            label,
            &format!(
                "{}: last {}{how}, worst {}, {} runs",
                time.hook,
                duration(time.last_ms),
                duration(time.worst_ms),
                time.count
            ),
        );
    }
    if !this.demotes.is_empty() {
        let room = duration(this.urgent_demote_ms);
        page.item("", &format!("in an emergency all hooks together have {room}"));
    }
}

/// Adds how the node that replied looks for other servers.
fn discovery(status: &Status, page: &mut Page) {
    for (at, Discovery { by, at: target, found, trouble }) in status.discovery.iter().enumerate() {
        let label = if at == 0 { "finds" } else { "" };
        let what = if by == "dns" { "addresses" } else { "servers" };
        let trouble = trouble.as_ref().map_or_default(|why| format!("; {why}"));
        page.item(label, &format!("{found} {what} by {by} ({target}){trouble}"));
    }
}
