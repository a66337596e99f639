//! The table of the members: what each one is now, its role, its link, its checks and its version.

use std::borrow::Borrow;

use control::model::{
    AttachedAt, Check, CheckState, Drained, HeldOff, Kind, Level, Member, MemberRole, Observers,
    Phase, Presence, Status,
};

use super::causes::presence;
use super::text::Html;
use super::verdict::boss;
use crate::elector::http::View;
use crate::elector::view::member_log::BACK;

/// With more members than this, those without a vote have no row unless they are in trouble.
const ROWS: usize = 16;
/// The rest of them is counted.
const MOST_ROWS: usize = 40;
/// Attached observers with a problem that are named at once.
const MOST_TROUBLED: usize = 10;

pub(super) fn add(page: &mut Html, view: &View<'_>) {
    let status = view.status;
    let (shown, counted) = rows(view);
    let has_roles = !status.roles.is_empty() || status.members.iter().any(|it| it.role.is_some());
    page.raw("<section aria-labelledby=\"members\">\n<h2 id=\"members\">Members</h2>\n");
    roles(page, status);
    page.raw("<table>\n<thead><tr>");
    page.raw("<th scope=\"col\">Server</th><th scope=\"col\">State</th>");
    page.raw(if has_roles { "<th scope=\"col\">Role</th>" } else { "" });
    page.raw("<th scope=\"col\">Link</th><th scope=\"col\">Checks</th>");
    page.raw("<th scope=\"col\">Version</th></tr></thead>\n<tbody>\n");
    for member in shown {
        row(page, view, member, has_roles);
    }
    page.raw("</tbody>\n</table>\n");
    others(page, &counted);
    attached(page, &status.observers, view.now_s);
    for candidate in &status.candidates {
        let (name, command) = (&candidate.name, status.command_to_add(candidate));
        let text = format!("{name} waits to be added: `{command}`");
        page.raw("<p>").prose(&text).raw("</p>\n");
    }
    page.raw("</section>\n");
}

/// Returns the members with a row, voters first, and those that are only counted.
fn rows<'s>(view: &View<'s>) -> (Vec<&'s Member>, Vec<&'s Member>) {
    let status = view.status;
    let is_small = status.members.len() <= ROWS;
    let (mut shown, mut others): (Vec<&Member>, Vec<&Member>) =
        status.members.iter().partition(|member| member.voter);
    if !is_small {
        // Many may be lost at once, and that is said in the sum.
        others.sort_by_key(|member| member.name != status.node && state(view, member).0 != "ill");
    }
    let mut counted = Vec::new();
    for member in others {
        let is_notable =
            member.name == status.node || ["ill", "lost"].contains(&state(view, member).0);
        if is_small || (is_notable && shown.len() < MOST_ROWS) {
            shown.push(member);
        } else {
            counted.push(member);
        }
    }
    (shown, counted)
}

fn others(page: &mut Html, counted: &[&Member]) {
    if counted.is_empty() {
        return;
    }
    let (mut lost, mut ill, mut well) = (Vec::new(), Vec::new(), Vec::new());
    for member in counted {
        let those = match (member.connected, has_problem(member)) {
            (false, _) => &mut lost,
            (true, true) => &mut ill,
            (true, false) => &mut well,
        };
        those.push(member.name.as_str());
    }
    let with_problem =
        if ill.is_empty() { String::new() } else { format!(", {} with a problem", ill.len()) };
    let (all, away) = (counted.len(), lost.len());
    let sum = format!("{all} more observers, {away} of them not connected{with_problem}");
    page.raw("<details id=\"others\"><summary>").text(&sum).raw("</summary>\n");
    names(page, "With a problem", &ill);
    names(page, "Not connected", &lost);
    names(page, "Connected", &well);
    page.raw("</details>\n");
}

/// Adds a paragraph with these names, if there are any.
fn names<S: Borrow<str>>(page: &mut Html, label: &str, names: &[S]) {
    if !names.is_empty() {
        page.raw("<p><b>").text(label).raw(":</b> ").text(&names.join(", ")).raw("</p>\n");
    }
}

/// Adds the observers that are not members. Those with a problem are visible at once.
fn attached(page: &mut Html, observers: &Observers, now_s: u64) {
    let Some(sum) = observers.sums() else { return };
    for observer in observers.troubled.iter().take(MOST_TROUBLED) {
        page.raw("<p class=\"ill\"><b>").text(&observer.name).raw("</b> ");
        page.text(observer.problem()).raw("</p>\n");
    }
    for observer in observers.gone.iter().take(MOST_TROUBLED) {
        page.raw("<p class=\"ill\"><b>").text(&observer.name).raw("</b> is gone since ");
        page.time(observer.since_s, now_s).raw("</p>\n");
    }
    page.raw("<details id=\"attached\"><summary>").text(&sum).raw("</summary>\n");
    names(page, "With a problem, or gone", &observers.to_look_at());
    page.raw("<p>");
    for AttachedAt { member, attached } in &observers.at {
        page.text(member).text(&format!(": {attached}. "));
    }
    page.text(&observers.names.join(", ")).raw("</p>\n</details>\n");
}

/// Adds how many members have each role.
fn roles(page: &mut Html, status: &Status) {
    if status.roles.is_empty() {
        return;
    }
    page.raw("<ul class=\"roles\">\n");
    for role in &status.roles {
        let short = role.has < role.wanted;
        page.raw(if short { "<li class=\"ill\"><b>" } else { "<li><b>" }).text(&role.name);
        let key = if role.share.parse::<u32>().is_ok() { "count" } else { "share" };
        let sum = format!("{} of {}, {key} {}", role.has, role.wanted, role.share);
        page.raw("</b> ").text(&sum).raw("</li>\n");
    }
    page.raw("</ul>\n");
}

fn row(page: &mut Html, view: &View<'_>, member: &Member, has_roles: bool) {
    let (class, word) = state(view, member);
    page.raw("<tr id=\"member-").text(&member.name).raw("\"><th scope=\"row\">");
    let address = if member.is_attached() { "attached" } else { &member.address };
    page.text(&member.name).raw("<small>").text(address).raw("</small></th>\n");
    page.raw("<td class=\"").raw(class).raw("\">").raw(word);
    remarks(page, view, member);
    if has_roles {
        page.raw("</td>\n<td data-label=\"Role\">");
        role(page, view, member);
    }
    page.raw("</td>\n<td data-label=\"Link\">");
    link(page, view, member);
    page.raw("</td>\n<td data-label=\"Checks\">");
    checks(page, view, member);
    page.raw("</td>\n<td data-label=\"Version\">");
    let no_version = if member.store.is_some() { "a store" } else { "unknown" };
    page.text(member.version.as_deref().unwrap_or(no_version)).raw("</td></tr>\n");
}

/// Returns what a member is now: a class for its colour and shape, and a word.
fn state(view: &View<'_>, member: &Member) -> (&'static str, &'static str) {
    if let Some((boss, phase)) = boss(view)
        && boss == member.name
    {
        return match phase {
            Phase::Boss => ("acts", "boss"),
            Phase::Idle | Phase::Waiting | Phase::Promoting => ("acts", "becomes boss"),
            Phase::Demoting | Phase::Fencing => ("ill", "stops being boss"),
        };
    }
    match (member.presence, member.kind) {
        (Some(Presence::Left), _) if !member.connected => ("away", "stopped"),
        _ if !member.connected && member.incarnation.is_none() && member.last_seen_ms.is_none() => {
            ("away", "never seen")
        }
        _ if !member.connected => ("lost", "lost"),
        (_, Kind::Voter) if is_hindered(member) => ("ill", "not ready"),
        (_, Kind::Voter) => ("well", "ready"),
        (_, Kind::Witness) if member.vote_lost.is_some() => ("ill", "witness"),
        (_, Kind::Witness) => ("well", "witness"),
        (_, Kind::Observer) if has_problem(member) => ("ill", "observer"),
        (_, Kind::Observer) => ("well", "observer"),
    }
}

fn has_problem(observer: &Member) -> bool {
    observer.hooks_ok == Some(false)
        || observer.alarm.is_some()
        || observer.checks.iter().any(|check| check.state == CheckState::Failing)
}

/// Returns whether something on this voter keeps it from taking over.
fn is_hindered(member: &Member) -> bool {
    member.drained.is_some()
        || member.alarm.as_ref().is_some_and(|alarm| alarm.level == Level::Unsafe)
        || member.held_off.as_ref().is_some_and(|held_off| !held_off.only_if_lost)
        || member.hooks_ok == Some(false)
        || member.vote_lost.is_some()
        || member.blocking_check().is_some()
}

/// Adds what is unusual about a member. The reasons at the top have the remedies.
fn remarks(page: &mut Html, view: &View<'_>, member: &Member) {
    if let Some(Drained { reason, until_s }) = &member.drained {
        page.raw("<small>drained");
        if let Some(until_s) = until_s {
            page.raw(" until ").time(*until_s, view.now_s);
        }
        if let Some(reason) = reason {
            page.raw(": <bdi>").text(reason).raw("</bdi>");
        }
        page.raw("</small>");
    }
    if let Some(HeldOff { cause, only_if_lost, .. }) = &member.held_off {
        let begin = if *only_if_lost {
            "<small>takes over only if the boss is lost: "
        } else {
            "<small>held off: "
        };
        page.raw(begin).text(cause).raw("</small>");
    }
    if member.cannot_run_hooks() {
        page.raw("<small>cannot run its hooks</small>");
    }
    // Its reason at the top may be folded away.
    if let Some(alarm) = member.alarm.as_ref().filter(|_| member.kind == Kind::Observer) {
        page.raw("<small>").text(&alarm.text).raw("</small>");
    }
    if let Some(why) = member.vote_lost.as_ref().filter(|_| member.connected) {
        page.raw("<small>does not vote: ").text(why).raw("</small>");
    }
    let store = member.store.as_ref();
    if let Some(why) = store.and_then(|it| it.trouble.as_ref()).filter(|_| !member.connected) {
        page.raw("<small>").text(why).raw("</small>");
    }
    if store.is_some_and(|store| store.in_use) {
        page.raw("<small>this server leads by its promise there</small>");
    }
    if member.returns_as.is_some() {
        page.raw("<small>gets its vote when it has caught up</small>");
    }
}

/// Adds the role of a member. Whether this node itself acts in it is only known from its
/// permission.
fn role(page: &mut Html, view: &View<'_>, member: &Member) {
    let given = member.role.as_ref();
    let is_me = member.name == view.status.node;
    let has = if is_me { view.role } else { given.map(|role| role.name.as_str()) };
    match (given, has) {
        (Some(MemberRole { name, ending: false, .. }), Some(has)) if name == has => {
            page.text(name);
        }
        (Some(MemberRole { name, ending: false, .. }), _) => {
            page.text(name).raw("<small>not active</small>");
        }
        (Some(MemberRole { name, .. }), _) => {
            page.text(name).raw("<small>gives it up</small>");
        }
        (None, Some(has)) => {
            page.text(has).raw("<small>gives it up</small>");
        }
        (None, None) => {
            page.raw("none");
        }
    }
}

fn link(page: &mut Html, view: &View<'_>, member: &Member) {
    if member.name == view.status.node {
        page.raw("this server");
    } else if member.connected {
        page.raw("connected").raw(member.rtt_us.map_or("", round_trip));
    } else if let Some(since_s) = away_since(view, member) {
        page.raw("not connected since ").time(since_s, view.now_s);
    } else {
        page.raw("not connected");
    }
}

/// Returns when a member went. The history has the same time in each picture.
fn away_since(view: &View<'_>, member: &Member) -> Option<u64> {
    let latest = presence(view.history, &member.name).next();
    let recorded = latest.filter(|change| change.event != BACK).map(|change| change.at_s);
    let seen = || Some(view.now_s.saturating_sub(member.last_seen_ms? / 1_000));
    recorded.or_else(seen)
}

/// Returns the round trip time in steps, so that the page stays the same while nothing happens.
fn round_trip(us: u64) -> &'static str {
    match us {
        0..1_000 => ", below 1 ms",
        1_000..2_000 => ", below 2 ms",
        2_000..5_000 => ", below 5 ms",
        5_000..10_000 => ", below 10 ms",
        10_000..20_000 => ", below 20 ms",
        20_000..50_000 => ", below 50 ms",
        50_000..100_000 => ", below 100 ms",
        100_000..200_000 => ", below 200 ms",
        200_000..500_000 => ", below 500 ms",
        _ => ", above 500 ms",
    }
}

/// Adds the checks. Those that succeed are closed.
fn checks(page: &mut Html, view: &View<'_>, member: &Member) {
    if !member.connected || member.checks.is_empty() {
        // Each member reports its checks together with its version. A store has neither.
        let is_known = member.connected && (member.version.is_some() || member.store.is_some());
        page.raw(if is_known { "none" } else { "unknown" });
        return;
    }
    let (well, others): (Vec<&Check>, Vec<&Check>) =
        member.checks.iter().partition(|check| check.state == CheckState::Ok);
    for check in others {
        page.raw("<p><b>").text(&check.name);
        if check.state == CheckState::Waiting {
            page.raw("</b> has no result yet</p>");
            continue;
        }
        page.raw("</b> fails since ").time(check.since_s, view.now_s);
        if let Some(said) = check.said.as_ref().filter(|said| !said.is_empty()) {
            page.raw(" <samp>").text(said).raw("</samp>");
        }
        page.raw("</p>");
    }
    let count = match well.len() {
        0 => return,
        1 => "1 succeeds".to_owned(),
        many => format!("{many} succeed"),
    };
    page.raw("<details id=\"checks-").text(&member.name).raw("\"><summary>").text(&count);
    page.raw("</summary><ul>");
    for check in well {
        page.raw("<li>").text(&check.name).raw(" since ").time(check.since_s, view.now_s);
        page.raw("</li>");
    }
    page.raw("</ul></details>");
}
