//! The full screen of the playground. Below the view that `bossctl watch` has too are the timeline
//! of bosses, the hook calls and the logs. The latest entry is at the bottom of its panel.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::feeds::LogLine;
use super::keys;
use super::picture::{PlaygroundPicture, ShownReign};
use super::timeline::Before;
use super::watch::LOOK_EVERY_MS;
use crate::screen::paint::Paint;
use crate::screen::text::{fit, panel, panel_lines, short_span};
use crate::screen::view::{Sheet, View};

/// From this width on, the hooks are shown next to the timeline.
const WIDE: u16 = 120;
/// The width of the timeline on a wide terminal, which fits its longest line.
const TIMELINE: u16 = 72;

/// Draws the picture into the whole buffer.
pub(super) fn draw(picture: &PlaygroundPicture, paint: Paint, buffer: &mut Buffer) {
    let (nodes, width) = (picture.overview.rows.len(), usize::from(buffer.area.width));
    let sheet = picture.help.then(|| Sheet {
        heading: "keys".to_owned(),
        lines: keys::sentences(nodes),
        ..Sheet::default()
    });
    let skipped = picture.said.len().saturating_sub(SAID);
    let mut said = picture.said[skipped..].to_vec();
    said.resize_with(SAID, String::new);
    let view = View {
        overview: &picture.overview,
        sheet: sheet.as_ref(),
        panels: PANELS,
        keys: keys::legend(nodes, width),
        said,
    };
    let area = view.draw(paint, buffer);
    panels(picture, paint, area, buffer);
}

/// The number of lines for the results of keys.
const SAID: usize = 2;
/// The lines for three panels, each with a heading and three lines.
const PANELS: usize = 12;

fn panels(picture: &PlaygroundPicture, paint: Paint, area: Rect, buffer: &mut Buffer) {
    let Rect { x, y, width, height } = area;
    if width >= WIDE {
        let upper = height / 2;
        timeline(picture, paint, Rect::new(x, y, TIMELINE - 1, upper), buffer);
        let right = Rect::new(x + TIMELINE, y, width - TIMELINE, upper);
        hooks(picture, paint, right, buffer);
        log(picture, paint, Rect::new(x, y + upper, width, height - upper), buffer);
        return;
    }
    // Omit a panel that has no room for a line below its heading.
    let third = if height / 3 >= 2 { height / 3 } else { 0 };
    let first = if third == 0 { height } else { third + u16::from(height % 3 > 1) };
    timeline(picture, paint, Rect::new(x, y, width, first), buffer);
    hooks(picture, paint, Rect::new(x, y + first, width, third), buffer);
    let rest = height - first - third;
    log(picture, paint, Rect::new(x, y + first + third, width, rest), buffer);
}

fn timeline(picture: &PlaygroundPicture, paint: Paint, area: Rect, buffer: &mut Buffer) {
    let mut lines: Vec<_> = picture.reigns.iter().map(|it| reign(it, paint)).collect();
    if let Some(nobody) = picture.nobody_for_ms {
        let ended = picture.reigns.last().and_then(|last| last.until.as_deref()).unwrap_or("");
        let text = format!("{ended:<12} - {:<12} no boss for {nobody} ms", "now");
        lines.push(Line::styled(text, paint.warning()));
    }
    let heading = format!("bosses, checked every {LOOK_EVERY_MS} ms (UTC; epoch; duration)");
    latest(&heading, &lines, paint, area, buffer);
}

fn reign(reign: &ShownReign, paint: Paint) -> Line<'static> {
    let until = reign.until.as_deref().unwrap_or("now");
    let (node, epoch, long) = (&reign.entry.node, reign.entry.epoch, short_span(reign.for_ms));
    let (before, style) = match reign.entry.before {
        Before::First => (String::new(), Style::new()),
        Before::Nobody(ms) => (format!("gap {ms} ms"), Style::new()),
        Before::Another(ms) => (format!("TWO FOR {ms} ms"), paint.bad()),
    };
    let acts = if reign.until.is_none() { paint.good() } else { Style::new() };
    Line::from(vec![
        Span::raw(format!("{:<12} - {until:<12} ", reign.from)),
        Span::styled(format!("{node:<7.7}"), acts),
        Span::raw(format!(" {epoch:<10} {long:<6}  ")),
        Span::styled(before, style),
    ])
}

fn hooks(picture: &PlaygroundPicture, paint: Paint, area: Rect, buffer: &mut Buffer) {
    let width = usize::from(area.width);
    let line = |call: &String| Line::from(fit(call, width));
    let lines: Vec<_> = picture.calls.iter().map(line).collect();
    latest("hooks called", &lines, paint, area, buffer);
}

fn log(picture: &PlaygroundPicture, paint: Paint, area: Rect, buffer: &mut Buffer) {
    let width = usize::from(area.width);
    let line = |LogLine { node, time, level, text }: &LogLine| {
        let whole = fit(&format!("{time} {node:<7.7} {level:<5} {text}"), width);
        let style = match level.as_str() {
            "WARN" => paint.warning(),
            "ERROR" => paint.bad(),
            _ => Style::new(),
        };
        Line::styled(whole, style)
    };
    let lines: Vec<_> = picture.log.iter().map(line).collect();
    latest("logs", &lines, paint, area, buffer);
}

/// Draws a panel with as many of the latest lines as fit.
fn latest(heading: &str, lines: &[Line<'_>], paint: Paint, area: Rect, buffer: &mut Buffer) {
    let first = lines.len().saturating_sub(panel_lines(area));
    panel(heading, &lines[first..], paint, area, buffer);
}

#[cfg(test)]
mod tests;
