//! Draws what the daemon said, as a pure function: the view that the playground has too, the chosen
//! member, and the latest changes.

use control::model::{Kind, Member, Status};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::Line;

use super::changes::{Change, changes};
use super::details::{Detail, details};
use super::feeds::Heard;
use super::filter::Filter;
use super::keys;
use crate::render::{plain, urgency};
use crate::screen::members;
use crate::screen::overview::Overview;
use crate::screen::paint::Paint;
use crate::screen::text::{fold, panel, shorten, time};
use crate::screen::view::{Sheet, View};

/// The most lines about the filter. A long name needs one of its own.
const FILTER: usize = 3;

pub(super) struct Picture<'a> {
    /// The present time, in seconds since 1970.
    pub(super) now_s: u64,
    pub(super) heard: &'a Heard,
    /// The name of the chosen member.
    pub(super) chosen: &'a str,
    pub(super) filter: &'a Filter,
    pub(super) sheet: Option<Sheet>,
    /// The result of the latest key.
    pub(super) said: &'a str,
}

/// Draws the picture into the whole buffer.
pub(super) fn draw(picture: &Picture<'_>, paint: Paint, buffer: &mut Buffer) {
    let width = usize::from(buffer.area.width);
    let mut said = fold(picture.said, width, width);
    shorten(&mut said, SAID, width);
    if let Some(filter) =
        picture.filter.line(&picture.heard.status).filter(|_| picture.sheet.is_none())
    {
        let mut lines = fold(&filter, width, width);
        shorten(&mut lines, FILTER, width);
        said.extend(lines);
    }
    let (sheet, keys) = (picture.sheet.as_ref(), keys::legend(width));
    let view = View { overview: &overview(picture), sheet, panels: PANELS, keys, said };
    let area = view.draw(paint, buffer);
    if !area.is_empty() {
        panels(picture, paint, area, buffer);
    }
}

fn panels(picture: &Picture<'_>, paint: Paint, area: Rect, buffer: &mut Buffer) {
    let Rect { x, y, width, height } = area;
    let (about, changes) = (about(picture, paint), latest(picture));
    if width >= WIDE {
        let left = width / 2;
        about.draw(paint, Rect::new(x, y, left - 1, height), buffer);
        changes.draw(paint, Rect::new(x + left, y, width - left, height), buffer);
        return;
    }
    // The latest changes are more important. Without room for both, they are alone.
    let wanted = about.lines(width).len() + 1;
    let upper = u16::try_from(wanted).unwrap_or(u16::MAX).min(height.saturating_sub(CHANGES));
    let upper = if upper < 2 { 0 } else { upper };
    about.draw(paint, Rect::new(x, y, width, upper), buffer);
    changes.draw(paint, Rect::new(x, y + upper, width, height - upper), buffer);
}

/// Returns the members in the order of the table, and the index of the chosen one. Observers come
/// last, because there can be many, and of these the ones with a problem first.
pub(super) fn listed<'a>(
    status: &'a Status,
    chosen: &str,
    filter: &Filter,
) -> (Vec<&'a Member>, usize) {
    // Otherwise the next key would be for another member.
    let is_shown = |member: &&Member| member.name == chosen || filter.shows(member);
    let mut members: Vec<_> = status.members.iter().filter(is_shown).collect();
    members.sort_by_key(|member| match member.kind {
        Kind::Voter | Kind::Witness => 0,
        Kind::Observer => 1 + urgency(member),
    });
    let at = members.iter().position(|member| member.name == chosen);
    (members, at.unwrap_or(0))
}

fn overview(picture: &Picture<'_>) -> Overview {
    let Heard { status, history, if_lost, silent_since_s, refusal, .. } = picture.heard;
    let epoch = status.boss.as_ref().map(|boss| boss.epoch);
    let entries = history.iter().flat_map(|history| &history.entries);
    let entry = entries.filter(|entry| entry.from_start).find(|it| Some(it.epoch) == epoch);
    let since = entry.and_then(|entry| entry.seen_s).map(|at_s| time(at_s, picture.now_s));
    let (members, chosen) = listed(status, picture.chosen, picture.filter);
    let mut overview = Overview {
        now: time(picture.now_s, picture.now_s),
        if_lost: if_lost.clone(),
        rows: members.into_iter().map(|member| members::row(status, member)).collect(),
        chosen,
        ..Overview::of(status, since.as_deref())
    };
    if status.boss.is_some() {
        overview.facts.insert(1, lease(status));
    }
    if let Some(since_s) = silent_since_s {
        let since = time(*since_s, picture.now_s);
        let why = match refusal {
            Some(why) => format!("all below is older than {since}: {}", plain(why)),
            None => format!(
                "bossd does not answer since {since}, and all below is older; see `systemctl status \
                 bossd`"
            ),
        };
        (overview.level, overview.reasons) = (None, vec![why]);
    }
    overview
}

/// Returns the length of the lease, and whether it is renewed as far as this node knows. The
/// remaining time itself always changes.
fn lease(status: &Status) -> String {
    let whole = status.timing.lease_ms;
    match status.this.lease_left_ms {
        Some(left) if left < whole / 2 => format!("lease {left} of {whole} ms left"),
        Some(_) => format!("lease {whole} ms, renewed"),
        None => format!("lease {whole} ms"),
    }
}

/// A heading, and texts that are folded below it.
struct Panel {
    heading: String,
    texts: Vec<Text>,
}

struct Text {
    /// Before the first line.
    label: String,
    body: String,
    style: Style,
}

impl Panel {
    fn lines(&self, width: u16) -> Vec<Line<'static>> {
        let lines = |Text { label, body, style }: &Text| {
            let indent = label.chars().count().max(INDENT);
            let width = usize::from(width);
            let first = width.saturating_sub(label.chars().count());
            let folded = fold(body, first, width.saturating_sub(indent));
            let (label, style) = (label.clone(), *style);
            folded.into_iter().enumerate().map(move |(at, line)| {
                let before = if at == 0 { label.clone() } else { " ".repeat(indent) };
                Line::styled(format!("{before}{line}"), style)
            })
        };
        self.texts.iter().flat_map(lines).collect()
    }

    fn draw(&self, paint: Paint, area: Rect, buffer: &mut Buffer) {
        panel(&self.heading, &self.lines(area.width), paint, area, buffer);
    }
}

/// Returns all about the chosen member.
fn about(picture: &Picture<'_>, paint: Paint) -> Panel {
    let Heard { status, tasks, .. } = picture.heard;
    let (members, chosen) = listed(status, picture.chosen, picture.filter);
    let Some(member) = members.get(chosen) else {
        return Panel { heading: "no members".to_owned(), texts: Vec::new() };
    };
    let text = |Detail { text, fails }| {
        let style = if fails { paint.warning() } else { Style::new() };
        Text { label: String::new(), body: text, style }
    };
    let details = details(status, member, tasks, picture.now_s);
    Panel { heading: member.name.clone(), texts: details.into_iter().map(text).collect() }
}

fn latest(picture: &Picture<'_>) -> Panel {
    let Heard { status, history, .. } = picture.heard;
    let text = |Change { at_s, text }| {
        let at = at_s.map_or_else(|| "not seen".to_owned(), |at_s| time(at_s, picture.now_s));
        Text { label: format!("{at}  "), body: text, style: Style::new() }
    };
    let changes = changes(history.as_deref(), &status.messages);
    Panel {
        heading: "latest changes (UTC)".to_owned(),
        texts: changes.into_iter().take(MOST).map(text).collect(),
    }
}

/// From this width on, the chosen member is shown next to the latest changes.
const WIDE: u16 = 120;
/// The lines that both panels need: a heading and two lines each.
const PANELS: usize = 6;
/// The lines that the latest changes get at least.
const CHANGES: u16 = 4;
/// More changes than any screen shows.
const MOST: usize = 100;
/// The most lines of a result.
const SAID: usize = 3;
/// The indentation of further lines.
const INDENT: usize = 2;

#[cfg(test)]
mod tests;
