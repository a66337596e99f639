//! Formats the status document as text for one screen of 80 columns, with the same terms as the
//! logs. Nothing about the cluster is computed here; the posture comes from the daemon.

mod commands;
mod details;
mod explain;
mod health;
mod history;
mod hooks;
mod members;
mod page;
mod preview;
mod reload_result;
mod roles;
mod selection;
mod tasks;
mod tokens;

use std::ffi::OsStr;
use std::fmt::Write;
use std::time::Duration;

use control::model::{
    Boss, Drained, HeldOff, Kind, Member, Paused, Phase, Presence, Standing, Status,
};

pub use commands::{about, for_same_daemon, named, named_here, subject};
pub use details::member;
pub use explain::explanation;
pub use history::history;
pub use hooks::{hooks, plan};
pub use members::members;
use page::{Page, columns, duration, round_trip, wall_clock};
pub use page::{for_programs, plain};
pub use preview::{candidates, preview};
pub use reload_result::{problems, reload};
pub use selection::Selection;
pub(crate) use selection::{has_trouble, urgency};
pub use tasks::tasks;
pub use tokens::{created_token, tokens};

/// With more members than this, observers are only counted, so that the other members stay visible.
pub(crate) const ROWS: usize = 16;
/// The number of observers with a problem that are named.
const NAMED: usize = 5;
/// The number of past epochs that are shown.
const HISTORY: usize = 3;
/// The maximum width of the name column.
const NAME: usize = 20;

/// Returns whether to use colour: on a terminal, unless `NO_COLOR` is set and not empty.
pub fn colour_wanted(terminal: bool, no_color: Option<&OsStr>) -> bool {
    terminal && no_color.is_none_or(OsStr::is_empty)
}

/// Formats a duration, rounded down to whole milliseconds.
pub fn span(span: Duration) -> String {
    duration(u64::try_from(span.as_millis()).unwrap_or(u64::MAX))
}

/// Formats the status of the whole cluster.
pub fn status(status: &Status, colour: bool) -> String {
    whole(status, colour, health::of_listed)
}

/// Formats it with all roles, health checks and virtual addresses.
pub fn in_detail(status: &Status, colour: bool) -> String {
    whole(status, colour, |status, page| {
        roles::all(status, page);
        health::all(status, page);
    })
}

fn whole(status: &Status, colour: bool, add_details: fn(&Status, &mut Page)) -> String {
    let mut page = Page::new(colour);
    page.item("cluster", &cluster(status));
    if status.shadow {
        page.item("SHADOW", "this cluster elects a boss, but runs no hooks (bossd --shadow)");
    }
    page.item("boss", &boss(status));
    if let Some(Paused { reason, until_s }) = &status.paused {
        let until = until_s.map_or_else(|| "it is resumed".to_owned(), wall_clock);
        let reason = reason.as_ref().map_or_default(|reason| format!(" ({reason})"));
        page.item("paused", &format!("no node can become boss until {until}{reason}"));
    }
    let quorum = status.quorum;
    page.item(
        "quorum",
        &format!(
            "{} of {} voters connected, {} needed",
            quorum.connected, quorum.voters, quorum.needed
        ),
    );
    page.item("node", &this_node(status));
    page.item("timing", &timing(status));
    for note in &status.notes {
        page.item("note", note);
    }
    page.blank();
    table(status, &mut page);
    add_details(status, &mut page);
    for candidate in &status.candidates {
        let (name, command) = (&candidate.name, status.command_to_add(candidate));
        page.item("new", &format!("{name} waits to be added: {command}"));
    }
    if !status.history.is_empty() {
        page.blank();
    }
    for (at, past) in status.history.iter().take(HISTORY).enumerate() {
        let label = if at == 0 { "history" } else { "" };
        page.item(label, &format!("epoch {}: {} ({})", past.epoch, past.node, past.cause));
    }
    page.blank();
    page.posture(status);
    page.text
}

fn cluster(status: &Status) -> String {
    let seen = match status.age_ms {
        0..2_000 => "sees it".to_owned(),
        age => format!("saw it {} ago", duration(age)),
    };
    format!("{}, as {} {seen} (bossd {})", status.cluster, status.node, status.version)
}

fn boss(status: &Status) -> String {
    let Some(Boss { node, epoch, address, since_ms, phase }) = &status.boss else {
        let reported = status.reported_boss.as_ref();
        let reported =
            reported.map(|it| format!("{}, epoch {}, as {} reports", it.node, it.epoch, it.by));
        let hidden = || status.hidden_boss().map(|it| format!("none known, but {it} may be it"));
        return reported.or_else(hidden).unwrap_or_else(|| "none".to_owned());
    };
    let since = since_ms.map_or_default(|since| format!(", for {}", duration(since)));
    match phase {
        Phase::Boss => format!("{node} at {address}, epoch {epoch}{since}"),
        other => format!("{node} at {address}, epoch {epoch}, {}", phase_name(*other)),
    }
}

fn this_node(status: &Status) -> String {
    let this = &status.this;
    let mut text = format!(
        "{}: {}, {}, term {}, state {}.{}",
        status.node,
        standing_name(this.standing),
        phase_name(this.phase),
        this.term,
        this.state_version.term,
        this.state_version.index,
    );
    if let Some(left) = this.lease_left_ms {
        let _ = write!(text, "; lease left {}", duration(left));
    }
    if let Some(left) = this.promise_left_ms {
        // After a restart it is unknown to which node.
        let to = this.promise_to.as_ref().map_or_default(|to| format!(" to {to}"));
        let _ = write!(text, "; promise{to}, {} left", duration(left));
    }
    if let (false, Some(why)) = (this.eligible, &this.why_not) {
        let _ = write!(text, "; not eligible: {why}");
    }
    let _ = write!(text, "; pid {}", status.pids.elector);
    if let Some(executor) = status.pids.executor {
        let _ = write!(text, ", executor {executor}");
    }
    // A stall of the event loop matters when it lasts more than a third of the lease (PROTOCOL.md
    // 7).
    if status.max_loop_gap_us / 1_000 > status.timing.lease_ms / 3 {
        let _ = write!(text, "; longest pause {}", duration(status.max_loop_gap_us / 1_000));
    }
    text
}

fn timing(status: &Status) -> String {
    let timing = &status.timing;
    format!(
        "{}: heartbeat {}, lease {}, promise {}, fence window {}",
        timing.profile,
        duration(timing.heartbeat_ms),
        duration(timing.lease_ms),
        duration(timing.promise_ms),
        duration(timing.fence_ms),
    )
}

/// Returns the members that the table only counts, and those that have a row in it.
fn counted_and_listed(status: &Status) -> (Vec<&Member>, Vec<&Member>) {
    let crowd = status.members.len() > ROWS;
    status
        .members
        .iter()
        .partition(|member| crowd && member.kind == Kind::Observer && member.name != status.node)
}

fn table(status: &Status, page: &mut Page) {
    let (counted, shown) = counted_and_listed(status);
    let longest = shown.iter().map(|member| member.name.chars().count()).max().unwrap_or_default();
    let most = if roles::has_roles(status) { roles::NAME } else { NAME };
    let width = longest.clamp("member".len(), most);

    let role = roles::cell(status, None, width);
    page.line(&format!(
        "  {:<width$}  {:<8} {:>4}  {:<13} {:<15} {:>7}{role}",
        "member", "kind", "prio", "standing", "link", "rtt"
    ));
    for member in shown {
        row(status, member, width, page);
    }
    if !counted.is_empty() {
        let lost = counted.iter().filter(|member| !member.connected).count();
        let number = counted.len();
        page.line(&format!("  and {number} observers, {lost} of them not connected"));
        let (names, more) = first_in_trouble(&counted);
        if !names.is_empty() {
            let more = if more { " and more: `bossctl member list --trouble`" } else { "" };
            page.wrapped("", 4, &format!("look at {}{more}", names.join(", ")));
        }
    }
    if let Some(attached) = members::attached(status) {
        page.wrapped("", 2, &format!("and {attached}"));
    }
}

/// Returns the names of some members with a problem, and whether there are more.
fn first_in_trouble<'s>(members: &[&'s Member]) -> (Vec<&'s str>, bool) {
    let mut troubled: Vec<_> = members.iter().filter(|member| has_trouble(member)).collect();
    troubled.sort_by_key(|member| urgency(member));
    let mut names: Vec<_> =
        troubled.iter().map(|member| member.name.as_str()).take(NAMED + 1).collect();
    let more = names.len() > NAMED;
    names.truncate(NAMED);
    (names, more)
}

fn row(status: &Status, member: &Member, width: usize, page: &mut Page) {
    let name = control::names::within(&member.name, width);
    // A store is no server that could be preferred.
    let priority =
        member.store.as_ref().map_or_else(|| member.priority.to_string(), |_| "-".to_owned());
    let line = format!(
        "{} {:<width$}  {:<8} {:>4}  {:<13} {:<15} {:>7}{}",
        if member.boss { '*' } else { ' ' },
        name,
        kind(member.kind),
        priority,
        standing(status, member),
        link(status, member),
        member.rtt_us.map_or_else(|| "-".to_owned(), round_trip),
        roles::cell(status, Some(member), width),
    );
    let notes = notes(member).join("; ");
    if notes.is_empty() {
        page.line(&line);
    } else if line.chars().count() + 2 + notes.chars().count() <= columns() {
        page.line(&format!("{line}  {notes}"));
    } else {
        page.line(&line);
        page.wrapped("", 4, &notes);
    }
}

/// Returns the exceptional facts about a member.
pub(crate) fn notes(member: &Member) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(Drained { reason, until_s }) = &member.drained {
        let reason = reason.as_ref().map_or_default(|reason| format!(" ({reason})"));
        let until = until_s.map(|until| format!(" until {}", wall_clock(until)));
        notes.push(format!("drained{}{reason}", until.unwrap_or_default()));
    }
    if let Some(HeldOff { left_ms, failures, cause, why, only_if_lost }) = &member.held_off {
        let times = match failures {
            0 | 1 => String::new(),
            many => format!(", {many} failures"),
        };
        let why = why.as_ref().map_or_default(|why| format!(" ({why})"));
        let left = duration(*left_ms);
        let what = if *only_if_lost {
            format!("for {left} boss only if the present one is lost")
        } else {
            format!("held off {left}{times}")
        };
        notes.push(format!("{what}: {cause}{why}"));
    }
    if member.cannot_run_hooks() {
        notes.push("cannot run its hooks".to_owned());
    }
    if let Some(priority) = member.effective_priority.filter(|it| *it != member.priority) {
        notes.push(format!("priority {priority} with its checks"));
    }
    if let Some(role) = member.role.as_ref().filter(|role| role.ending) {
        notes.push(format!("gives up the role {}", role.name));
    }
    if let Some(returns_as) = member.returns_as {
        notes.push(format!("becomes a {} when it has caught up", kind(returns_as)));
    }
    if let Some(why) = member.vote_lost.as_ref().filter(|_| member.connected) {
        notes.push(format!("does not vote: {why}"));
    }
    let trouble = member.store.as_ref().and_then(|store| store.trouble.clone());
    notes.extend(trouble.filter(|_| !member.connected));
    notes
}

/// Returns the address of a member. An observer that is not a member has none.
pub fn address(member: &Member) -> Option<&str> {
    (!member.is_attached()).then_some(&member.address)
}

/// Returns the role of a member, as far as the node that replied knows it.
fn standing(status: &Status, member: &Member) -> &'static str {
    if let Some(store) = &member.store {
        return match (member.connected && status.reads_store(), store.is_needed()) {
            (false, _) => "unknown",
            (true, _) if store.trouble.is_some() && !store.in_use => "no vote",
            (true, false) => "not needed",
            (true, true) => "in use",
        };
    }
    let boss = status.boss.as_ref().filter(|boss| boss.node == member.name);
    match boss {
        Some(boss) if boss.phase != Phase::Idle => phase_name(boss.phase),
        _ if status.reported_boss.as_ref().is_some_and(|boss| boss.node == member.name) => "boss",
        _ if member.leader => "leader",
        _ if member.name == status.node => standing_name(status.this.standing),
        _ if member.connected => "follower",
        _ => "unknown",
    }
}

fn link(status: &Status, member: &Member) -> String {
    match member.last_seen_ms {
        _ if member.name == status.node => "this node".to_owned(),
        Some(read) if member.connected && member.store.is_some() => {
            format!("read {}", duration(read))
        }
        _ if member.connected => "up".to_owned(),
        // Its bossd was stopped in order.
        Some(seen) if member.presence == Some(Presence::Left) => format!("left {}", duration(seen)),
        None if member.presence == Some(Presence::Left) => "left".to_owned(),
        Some(seen) => format!("lost {}", duration(seen)),
        // The node that replied has not seen this member since its own start.
        None if member.incarnation.is_some() => "lost".to_owned(),
        None => "never seen".to_owned(),
    }
}

fn kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Voter => "voter",
        Kind::Witness => "witness",
        Kind::Observer => "observer",
    }
}

pub(crate) fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::Idle => "idle",
        Phase::Waiting => "waiting",
        Phase::Promoting => "promoting",
        Phase::Boss => "boss",
        Phase::Demoting => "demoting",
        Phase::Fencing => "fencing",
    }
}

fn standing_name(standing: Standing) -> &'static str {
    match standing {
        Standing::Follower => "follower",
        Standing::PreCandidate => "pre-candidate",
        Standing::Candidate => "candidate",
        Standing::Leader => "leader",
    }
}

#[cfg(test)]
mod tests;
