//! The top of the screen: whether the cluster is safe and why not, the boss, what would happen if
//! the boss failed, and the members.

use control::model::{Boss, Kind, Level, Phase, Status};
use control::names::first_few;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::members::{self, Row};
use super::paint::Paint;
use super::text::{fit, flow, fold, put, shorten};
use crate::render::{ROWS as MANY, has_trouble, phase_name, plain};

/// The cluster as one node sees it.
#[derive(Clone, Debug)]
pub(crate) struct Overview {
    pub(crate) title: String,
    /// The time of day.
    pub(crate) now: String,
    /// `None` if the state is unknown.
    pub(crate) level: Option<Level>,
    /// Why the cluster is not safe, and what to do.
    pub(crate) reasons: Vec<String>,
    /// The boss and the votes, a few words each, the most important first.
    pub(crate) facts: Vec<String>,
    /// The facts have the sums of observers.
    pub(crate) has_sums: bool,
    /// What would happen if the boss failed now, in one sentence.
    pub(crate) if_lost: Option<String>,
    pub(crate) rows: Vec<Row>,
    /// The index of the chosen row.
    pub(crate) chosen: usize,
}

impl Overview {
    /// `since` is the time at which the boss began to act, if that is known.
    pub(crate) fn of(status: &Status, since: Option<&str>) -> Self {
        let mut facts = vec![boss(status, since)];
        if status.paused.is_some() {
            facts.push("PAUSED".to_owned());
        }
        facts.push(format!("votes {} of {}", status.quorum.connected, status.quorum.voters));
        let sums = observers(status);
        let has_sums = !sums.is_empty();
        facts.extend(sums);
        facts.push(format!("as {} sees it", status.node));
        let rows = status.members.iter().map(|member| members::row(status, member));
        Self {
            title: status.cluster.clone(),
            now: String::new(),
            level: Some(status.posture.level),
            reasons: status.posture.reasons.clone(),
            facts,
            has_sums,
            if_lost: None,
            rows: rows.collect(),
            chosen: 0,
        }
    }

    /// Draws what fits, the important parts first, and returns the area below. `below` are the
    /// lines that this area needs.
    pub(crate) fn draw(&self, paint: Paint, below: Below, area: Rect, buffer: &mut Buffer) -> Rect {
        let (width, height) = (usize::from(area.width), usize::from(area.height));
        let verdict = self.verdict(paint, width, usize::MAX).len();
        let facts = self.facts(width, usize::MAX).len();
        let if_lost = self.if_lost(width, usize::MAX).len();
        let rows = self.rows.len() + 1;
        let (sheet, panels) = match below {
            Below::Panels(lines) => (0, lines),
            Below::Sheet(lines) => (lines, 0),
        };
        let [verdict, facts, if_lost, rows, _] = share(
            height,
            &[
                (VERDICT, 1),
                (FACTS, 1),
                (BELOW, sheet),
                // Attached observers are nowhere else.
                (FACTS, if self.has_sums { facts.min(height / 6) } else { 1 }),
                (ROWS, rows.min(height / 2)),
                (BELOW, panels),
                (VERDICT, verdict.min(VERDICT_LINES)),
                (IF_LOST, if_lost),
                (FACTS, facts),
                (VERDICT, verdict),
                (ROWS, rows),
            ],
        );
        let mut lines = self.verdict(paint, width, verdict);
        lines.extend(self.facts(width, facts).into_iter().map(Line::from));
        lines.extend(self.if_lost(width, if_lost).into_iter().map(Line::from));
        lines.extend(members::table(&self.rows, self.chosen, paint, width, rows));
        put(&lines, area, buffer);
        let drawn = u16::try_from(lines.len()).unwrap_or(u16::MAX).min(area.height);
        Rect::new(area.x, area.y + drawn, area.width, area.height - drawn)
    }

    /// Returns the most important facts in a single line.
    pub(crate) fn line(&self, paint: Paint) -> Line<'static> {
        let (word, style) = paint.level(self.level);
        let boss = self.facts.first().map(|boss| format!(" {}", plain(boss)));
        Line::from(vec![Span::styled(word, style), Span::raw(boss.unwrap_or_default())])
    }

    /// Returns the state of the cluster with its reasons. The first line ends with the time of day.
    fn verdict(&self, paint: Paint, width: usize, most: usize) -> Vec<Line<'static>> {
        let (word, style) = paint.level(self.level);
        let title = format!("{} ", plain(&self.title));
        let colon = if self.reasons.is_empty() { "  " } else { ": " };
        let used = title.len() + word.len() + colon.len() + 1 + self.now.len();
        let (first, rest) = (width.saturating_sub(used), width.saturating_sub(INDENT));
        let mut reasons = Vec::new();
        for reason in &self.reasons {
            let room = if reasons.is_empty() { first } else { rest };
            reasons.extend(fold(reason, room, rest));
        }
        shorten(&mut reasons, most, if most == 1 { first } else { rest });
        let mut reasons = reasons.into_iter();
        let why = reasons.next().unwrap_or_default();
        let mut lines = vec![Line::from(vec![
            Span::styled(title, paint.heading()),
            Span::styled(word, style),
            Span::raw(format!("{colon}{why:<first$} {}", self.now)),
        ])];
        lines.extend(reasons.map(|line| Line::from(format!("{:INDENT$}{line}", ""))));
        lines
    }

    fn facts(&self, width: usize, most: usize) -> Vec<String> {
        let lines = flow(self.facts.iter().cloned(), " | ", width).into_iter();
        lines.take(most).map(|line| fit(&line, width)).collect()
    }

    fn if_lost(&self, width: usize, most: usize) -> Vec<String> {
        let Some(sentence) = &self.if_lost else { return Vec::new() };
        let mut lines = fold(sentence, width, width);
        shorten(&mut lines, most, width);
        lines
    }
}

/// Returns the sums of many observers, and the attached ones that need a look. These have no rows.
fn observers(status: &Status) -> Vec<String> {
    let mut facts = Vec::new();
    if status.members.len() > MANY {
        let listed = || status.members.iter().filter(|member| member.kind == Kind::Observer);
        let troubled = listed().filter(|member| has_trouble(member)).count();
        facts.push(format!("{} observers, {troubled} with a problem", listed().count()));
    }
    facts.extend(status.observers.sums());
    let notable = status.observers.to_look_at();
    facts.extend((!notable.is_empty()).then(|| format!("look at {}", first_few(&notable))));
    facts
}

fn boss(status: &Status, since: Option<&str>) -> String {
    if let Some(boss) = &status.reported_boss {
        return format!("boss {}, as {} reports", boss.node, boss.by);
    }
    let Some(Boss { node, epoch, phase, .. }) = &status.boss else {
        return status
            .hidden_boss()
            .map_or_else(|| "no boss".to_owned(), |it| format!("{it} may be boss"));
    };
    if *phase != Phase::Boss {
        return format!("{node} is {}, epoch {epoch}", phase_name(*phase));
    }
    let since = since.map(|since| format!(", since {since}"));
    format!("boss {node}, epoch {epoch}{}", since.unwrap_or_default())
}

/// What is below the overview, and how many lines it needs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Below {
    /// More important than further reasons and most members.
    Panels(usize),
    /// More important than all members.
    Sheet(usize),
}

/// The parts that share the lines of the screen.
const VERDICT: usize = 0;
const FACTS: usize = 1;
const IF_LOST: usize = 2;
const ROWS: usize = 3;
const BELOW: usize = 4;

/// Shares lines out. The goals are in order of importance: each is a part and the number of lines
/// that it should have by then.
fn share(mut lines: usize, goals: &[(usize, usize)]) -> [usize; 5] {
    let mut parts = [0; 5];
    for (part, goal) in goals {
        let more = goal.saturating_sub(parts[*part]).min(lines);
        parts[*part] += more;
        lines -= more;
    }
    parts
}

/// The lines that the reasons get before other parts get more than one.
const VERDICT_LINES: usize = 4;
/// The indentation of further reasons.
const INDENT: usize = 2;
