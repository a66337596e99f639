//! The table of the members: what each one does, and what is exceptional about it.

use control::model::{Check, CheckState, Kind, Level, Member, Phase, Presence, Standing, Status};
use control::names::within;
use ratatui::style::{Modifier, Style};
use ratatui::text::{Line, Span};

use super::paint::Paint;
use super::text::short_span;
use crate::render::{phase_name, plain};

#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) name: String,
    pub(crate) state: State,
    /// The node's own report. Only the playground asks every node.
    pub(crate) own: Option<Own>,
    pub(crate) role: Option<String>,
    /// The connection to this node, as the node reports it whose status is shown. `None` for that
    /// node itself.
    pub(crate) link: Option<Link>,
    /// `None` if it has no checks.
    pub(crate) checks: Option<Checks>,
    /// Other facts about the node, in a few words each.
    pub(crate) notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// The node runs, but does not reply.
    Silent,
    /// All processes of the node are stopped.
    Frozen,
    /// The node does not run.
    Ended,
    /// It is not connected, and its bossd was stopped in order.
    Left,
    /// It is not connected for another reason.
    Lost,
    /// It is a record in a store that answers. Says whether the leader needs it now, if that is known.
    Store(Option<bool>),
    /// It is not the boss: its part in the election.
    Votes(Standing),
    /// The phase that the node reports, or the boss has.
    Up(Phase),
}

/// The report of a node about itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Own {
    pub(crate) standing: Standing,
    pub(crate) term: u64,
    /// The remaining and the full lease, in milliseconds.
    pub(crate) lease_ms: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Link {
    pub(crate) connected: bool,
    /// The latest round-trip time.
    pub(crate) rtt_us: Option<u64>,
    /// The time since the last message from the node. It changes all the time, so only the
    /// playground shows it.
    pub(crate) heard_ms: Option<u64>,
}

/// How many checks of a member fail or have no result yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checks {
    pub(crate) failing: usize,
    pub(crate) waiting: usize,
}

/// Returns the row of a member, as the node sees it whose status this is.
pub(crate) fn row(status: &Status, member: &Member) -> Row {
    let other = member.name != status.node;
    let link = Link { connected: member.connected, rtt_us: member.rtt_us, heard_ms: None };
    Row {
        name: member.name.clone(),
        state: state(status, member),
        own: None,
        role: member.role.as_ref().map(|role| role.name.clone()),
        link: other.then_some(link),
        checks: checks(&member.checks),
        notes: notes(member),
    }
}

fn state(status: &Status, member: &Member) -> State {
    if let Some(store) = member.store.as_ref().filter(|_| member.connected) {
        return State::Store(status.reads_store().then_some(store.is_needed()));
    }
    let boss = status.boss.as_ref().filter(|boss| boss.node == member.name);
    match boss {
        Some(boss) if boss.phase != Phase::Idle => State::Up(boss.phase),
        _ if member.name == status.node => State::Votes(status.this.standing),
        _ if member.presence == Some(Presence::Left) => State::Left,
        _ if !member.connected => State::Lost,
        _ if member.leader => State::Votes(Standing::Leader),
        _ => State::Votes(Standing::Follower),
    }
}

fn checks(checks: &[Check]) -> Option<Checks> {
    let count = |state| checks.iter().filter(|check| check.state == state).count();
    let counted =
        Checks { failing: count(CheckState::Failing), waiting: count(CheckState::Waiting) };
    (!checks.is_empty()).then_some(counted)
}

fn notes(member: &Member) -> Vec<String> {
    let mut notes = Vec::new();
    if member.drained.is_some() {
        notes.push("drained".to_owned());
    }
    if let Some(held_off) = &member.held_off {
        notes.push(format!("held {}s", held_off.left_ms.div_ceil(1_000)));
    }
    if member.alarm.as_ref().is_some_and(|alarm| alarm.level == Level::Unsafe) {
        notes.push("UNSAFE".to_owned());
    } else if member.cannot_run_hooks() {
        notes.push("hooks refused".to_owned());
    } else if member.alarm.is_some() && member.kind == Kind::Observer {
        notes.push("alarm".to_owned());
    }
    if member.connected && member.vote_lost.is_some() {
        notes.push("no vote".to_owned());
    }
    if member.role.as_ref().is_some_and(|role| role.ending) {
        notes.push("gives up its role".to_owned());
    }
    if member.kind != Kind::Voter {
        notes.push(if member.kind == Kind::Witness { "witness" } else { "observer" }.to_owned());
    }
    notes
}

/// Returns the table in at most `height` lines of `width` columns. If not all rows fit, the chosen
/// one is among those that are shown.
pub(crate) fn table(
    rows: &[Row],
    chosen: usize,
    paint: Paint,
    width: usize,
    height: usize,
) -> Vec<Line<'static>> {
    let name = rows.iter().map(|row| row.name.chars().count()).max().unwrap_or(0);
    let name = name.clamp(NAME.0, NAME.1);
    let columns = columns(rows, width.saturating_sub(MARK + name));
    // A single line is better used for the chosen member than for the heading.
    let heading = height > 1;
    let room = height.saturating_sub(usize::from(heading));
    let first = (chosen + 1).saturating_sub(room);
    let shown = rows.iter().enumerate().skip(first).take(room);
    let mut lines = Vec::new();
    if heading {
        let titles = columns.iter().map(|column| format!(" {:<1$}", column.title, column.width));
        let notes = match rows.len() {
            all if all > room => format!("{}-{} of {all}", first + 1, first + room),
            _ => "notes".to_owned(),
        };
        let text = format!("{:MARK$}{:<name$}{} {notes}", "", "node", titles.collect::<String>());
        lines.push(Line::styled(text, paint.heading()));
    }
    lines.extend(shown.map(|(at, it)| line(it, at, at == chosen, name, &columns, paint)));
    lines
}

fn line(
    row: &Row,
    at: usize,
    chosen: bool,
    name: usize,
    columns: &[&Column],
    paint: Paint,
) -> Line<'static> {
    let mark = if chosen { '>' } else { ' ' };
    // The first nine can be chosen with a digit.
    let digit = if at < 9 { (at + 1).to_string() } else { " ".to_owned() };
    let name = format!("{mark}{digit} {:<name$}", within(&plain(&row.name), name));
    let style = if chosen { Style::new().add_modifier(Modifier::BOLD) } else { Style::new() };
    let mut spans = vec![Span::styled(name, style)];
    for column in columns {
        let (width, (text, style)) = (column.width, (column.cell)(row, paint));
        spans.push(Span::raw(" "));
        spans.push(Span::styled(format!("{:<width$.width$}", plain(&text)), style));
    }
    spans.push(Span::raw(format!(" {}", plain(&row.notes.join(",")))));
    Line::from(spans)
}

/// The width of the mark, the digit and a space before the name.
const MARK: usize = 3;
/// The least and the greatest width of the names. A longer one loses its middle.
const NAME: (usize, usize) = (7, 20);
/// The least width of the notes.
const NOTES: usize = 8;

/// A column between the name and the notes.
struct Column {
    title: &'static str,
    width: usize,
    /// On a narrow screen, the column with the highest rank is left out first.
    rank: u8,
    is_used: fn(&Row) -> bool,
    cell: fn(&Row, Paint) -> (String, Style),
}

static COLUMNS: [Column; 8] = [
    Column { title: "state", width: 9, rank: 0, is_used: |_| true, cell: state_cell },
    Column {
        title: "standing",
        width: 9,
        rank: 5,
        is_used: |row| row.own.is_some(),
        cell: |row, _| unpainted(row.own.map_or("-", |own| standing(own.standing))),
    },
    Column {
        title: "term",
        width: 10,
        rank: 7,
        is_used: |row| row.own.is_some(),
        cell: |row, _| unpainted(row.own.map_or("-".to_owned(), |own| own.term.to_string())),
    },
    Column {
        title: "lease, ms",
        width: 12,
        rank: 4,
        is_used: |row| row.own.is_some(),
        cell: |row, _| {
            let lease = row.own.and_then(|own| own.lease_ms);
            unpainted(lease.map_or_default(gauge))
        },
    },
    Column {
        title: "role",
        width: 9,
        rank: 2,
        is_used: |row| row.role.is_some(),
        cell: |row, _| unpainted(row.role.as_deref().unwrap_or("-")),
    },
    Column { title: "link", width: 6, rank: 1, is_used: |_| true, cell: link_cell },
    Column {
        title: "heard",
        width: 6,
        rank: 6,
        is_used: |row| row.link.is_some_and(|link| link.heard_ms.is_some()),
        cell: |row, _| {
            let heard = |link: Link| link.heard_ms.map_or("never".to_owned(), short_span);
            unpainted(row.link.map_or("-".to_owned(), heard))
        },
    },
    Column {
        title: "checks",
        width: 7,
        rank: 3,
        is_used: |row| row.checks.is_some(),
        cell: checks_cell,
    },
];

/// Returns the columns that have something to show and fit.
fn columns(rows: &[Row], width: usize) -> Vec<&'static Column> {
    let mut columns: Vec<&Column> =
        COLUMNS.iter().filter(|column| rows.iter().any(column.is_used)).collect();
    let needed = |columns: &[&Column]| columns.iter().map(|it| it.width + 1).sum::<usize>() + NOTES;
    while needed(&columns) > width && columns.len() > 1 {
        let worst = columns.iter().map(|column| column.rank).max();
        columns.retain(|column| Some(column.rank) != worst);
    }
    columns
}

fn unpainted(text: impl Into<String>) -> (String, Style) {
    (text.into(), Style::new())
}

fn state_cell(row: &Row, paint: Paint) -> (String, Style) {
    let (text, style) = match row.state {
        State::Silent => ("silent", paint.warning()),
        State::Frozen => ("frozen", paint.warning()),
        State::Ended => ("ended", paint.bad()),
        State::Left => ("left", Style::new()),
        State::Lost => ("lost", paint.bad()),
        State::Store(None) => ("answers", Style::new()),
        State::Store(Some(false)) => ("at rest", Style::new()),
        State::Store(Some(true)) => ("in use", paint.warning()),
        State::Votes(part) => (standing(part), Style::new()),
        State::Up(Phase::Boss) => ("boss", paint.good()),
        State::Up(Phase::Idle) => ("idle", Style::new()),
        State::Up(Phase::Fencing) => ("fencing", paint.bad()),
        State::Up(phase) => (phase_name(phase), paint.warning()),
    };
    (text.to_owned(), style)
}

fn standing(standing: Standing) -> &'static str {
    match standing {
        Standing::Follower => "follower",
        Standing::PreCandidate => "pre-cand.",
        Standing::Candidate => "candidate",
        Standing::Leader => "leader",
    }
}

/// Formats a lease as a gauge and a number: `######.. 310`.
fn gauge((left, whole): (u64, u64)) -> String {
    let full = (left.min(whole) * GAUGE).div_ceil(whole.max(1));
    let gauge: String = (0..GAUGE).map(|at| if at < full { '#' } else { '.' }).collect();
    format!("{gauge} {left}")
}

/// The width of the gauge.
const GAUGE: u64 = 8;

fn link_cell(row: &Row, paint: Paint) -> (String, Style) {
    let Some(link) = row.link else { return unpainted("-") };
    match (link.connected, link.rtt_us) {
        (false, _) => ("lost".to_owned(), paint.warning()),
        (true, None) => unpainted("up"),
        (true, Some(us)) => unpainted(round_trip(us)),
    }
}

/// Formats a round-trip time as a limit that it keeps, because the time itself always changes.
pub(crate) fn round_trip(us: u64) -> String {
    let limits = [1, 2, 5, 10, 20, 50, 100, 200, 500];
    let limit = limits.into_iter().find(|limit| us < limit * 1_000);
    limit.map_or_else(|| short_span(us / 1_000), |limit| format!("<{limit}ms"))
}

fn checks_cell(row: &Row, paint: Paint) -> (String, Style) {
    match row.checks {
        None => unpainted("-"),
        Some(Checks { failing: 0, waiting: 0 }) => unpainted("ok"),
        Some(Checks { failing: 0, .. }) => ("waiting".to_owned(), paint.warning()),
        Some(Checks { failing: 1, .. }) => ("1 fails".to_owned(), paint.bad()),
        Some(Checks { failing, .. }) => (format!("{failing} fail"), paint.bad()),
    }
}

#[cfg(test)]
mod tests;
