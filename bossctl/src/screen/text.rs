//! Text for the screen: cut or folded to its width, with control characters replaced. Also times in
//! a few characters.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::paint::Paint;
use crate::render::plain;

/// Marks the end of a shortened text.
const CUT: &str = "...";

/// Limits a text to a number of columns.
pub(crate) fn fit(text: &str, columns: usize) -> String {
    let text = plain(text);
    if text.chars().count() <= columns {
        return text;
    }
    let kept = text.chars().take(columns.saturating_sub(CUT.len()));
    kept.chain(CUT.chars()).take(columns).collect()
}

/// Splits a text at its spaces into lines, the first of at most `first` columns, the others of at
/// most `rest`. The first line stays empty if no word fits into it.
pub(crate) fn fold(text: &str, first: usize, rest: usize) -> Vec<String> {
    let (text, rest) = (plain(text), rest.max(1));
    let (mut lines, mut line) = (Vec::new(), String::new());
    for word in text.split_whitespace() {
        let room = if lines.is_empty() { first } else { rest };
        let begun = !line.is_empty();
        if width(&line) + usize::from(begun) + width(word) > room && (begun || room < rest) {
            lines.push(std::mem::take(&mut line));
        } else if begun {
            line.push(' ');
        }
        if width(word) <= rest {
            line.push_str(word);
            continue;
        }
        // A path or an address that is longer than a line.
        for letter in word.chars().map(String::from) {
            if !line.is_empty() && width(&line) + width(&letter) > rest {
                lines.push(std::mem::take(&mut line));
            }
            line.push_str(&letter);
        }
    }
    lines.push(line);
    lines
}

/// Returns the number of columns that a terminal uses for a text.
fn width(text: &str) -> usize {
    Span::raw(text).width()
}

/// Keeps the first lines. The last of them then shows that others are missing.
pub(crate) fn shorten(lines: &mut Vec<String>, most: usize, columns: usize) {
    if lines.len() <= most {
        return;
    }
    lines.truncate(most);
    if let Some(last) = lines.last_mut() {
        let kept: String = last.chars().take(columns.saturating_sub(CUT.len())).collect();
        *last = format!("{}{CUT}", kept.trim_end());
    }
}

/// Joins parts into as few lines as possible.
pub(crate) fn flow(
    parts: impl IntoIterator<Item = String>,
    between: &str,
    columns: usize,
) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for part in parts {
        match lines.last_mut() {
            Some(line) if line.len() + between.len() + part.len() <= columns => {
                line.push_str(between);
                line.push_str(&part);
            }
            _ => lines.push(part),
        }
    }
    lines
}

/// Draws as many lines as fit into the area.
pub(crate) fn put(lines: &[Line<'_>], area: Rect, buffer: &mut Buffer) {
    for (y, line) in (area.top()..area.bottom()).zip(lines) {
        buffer.set_line(area.x, y, line, area.width);
    }
}

/// Draws a heading, and as many of the lines below it as fit.
pub(crate) fn panel(
    heading: &str,
    lines: &[Line<'_>],
    paint: Paint,
    area: Rect,
    buffer: &mut Buffer,
) {
    let width = usize::from(area.width);
    let heading = format!("-- {} {}", plain(heading), "-".repeat(width));
    let heading: String = heading.chars().take(width).collect();
    let heading = (area.height > 1).then(|| Line::styled(heading, paint.heading()));
    put(&heading.into_iter().chain(lines.iter().cloned()).collect::<Vec<_>>(), area, buffer);
}

/// Returns how many lines a panel has. In a single line, there is no heading.
pub(crate) fn panel_lines(area: Rect) -> usize {
    usize::from(if area.height > 1 { area.height - 1 } else { area.height })
}

/// Formats a duration in at most six characters.
pub(crate) fn short_span(ms: u64) -> String {
    match ms / 1_000 {
        0 => format!("{ms} ms"),
        seconds @ 1..10 => format!("{seconds}.{} s", ms % 1_000 / 100),
        seconds @ 10..60 => format!("{seconds} s"),
        seconds @ 60..3_600 => format!("{} min", seconds / 60),
        seconds @ 3_600..86_400 => format!("{} h", seconds / 3_600),
        seconds => format!("{} d", seconds / 86_400),
    }
}

/// Formats a point in time in UTC, in seconds since 1970. The date is left out if it is that of
/// `now_s`.
pub(crate) fn time(at_s: u64, now_s: u64) -> String {
    let format = if at_s / DAY_S == now_s / DAY_S { "%H:%M:%S" } else { "%F %H:%M" };
    i64::try_from(at_s)
        .ok()
        .and_then(|at| jiff::Timestamp::from_second(at).ok())
        .map_or_else(|| "an unknown time".to_owned(), |at| at.strftime(format).to_string())
}

const DAY_S: u64 = 24 * 60 * 60;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_folded_at_spaces_and_a_long_word_anywhere() {
        assert_eq!(fold("no node  could take over", 7, 10), ["no node", "could take", "over"]);
        assert_eq!(fold("unbreakable", 4, 11), ["", "unbreakable"]);
        assert_eq!(fold("see /a/long/path now", 5, 5), ["see", "/a/lo", "ng/pa", "th", "now"]);
        assert_eq!(fold("", 5, 5), [""]);
        // Wide letters need two columns.
        assert_eq!(fold("\u{4f60}\u{597d} \u{4f60}\u{597d}", 8, 8), ["\u{4f60}\u{597d}"; 2]);
    }

    #[test]
    fn a_shortened_text_says_so() {
        let mut lines = fold("one two three four", 7, 7);
        shorten(&mut lines, 3, 7);
        assert_eq!(lines, ["one two", "three", "four"]);
        shorten(&mut lines, 1, 7);
        assert_eq!(lines, ["one..."]);
        assert_eq!((fit("one two", 7), fit("one two", 6)), ("one two".into(), "one...".into()));
    }

    #[test]
    fn what_people_typed_stays_text() {
        let hostile = "<script>\"a\" & 'b'</script> \x1b[2J \u{202e}evil \u{2066} one\ntwo";
        let shown = "<script>\"a\" & 'b'</script> ?[2J ?evil ? one?two";
        assert_eq!(fold(hostile, 80, 80), [shown]);
        assert_eq!(fit(hostile, 80), shown);
    }

    #[test]
    fn a_time_of_another_day_has_its_date() {
        let at = 1_790_000_000;
        assert_eq!(time(at, at + 60), "14:13:20");
        assert_eq!(time(at, at + DAY_S), "2026-09-21 14:13");
        assert_eq!(time(u64::MAX, at), "an unknown time");
    }
}
