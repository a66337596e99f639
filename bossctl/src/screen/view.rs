//! The frame of the screen: the [`Overview`] at the top, the keys and their results at the bottom,
//! and panels or a [`Sheet`] between them. Everything fits into 80 columns and 24 lines. On a
//! smaller terminal, the less important parts are missing.

use std::cell::Cell;

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::Line;

use super::overview::{Below, Overview};
use super::paint::Paint;
use super::text::{fit, fold, panel, panel_lines, put};
use crate::render::plain;

/// Below this size, there is a single line.
const LEAST: (u16, u16) = (20, 5);

pub(crate) struct View<'a> {
    pub(crate) overview: &'a Overview,
    pub(crate) sheet: Option<&'a Sheet>,
    /// The lines that the panels need.
    pub(crate) panels: usize,
    /// The list of keys, the most important ones in the first line.
    pub(crate) keys: Vec<String>,
    /// The results of keys, the latest last. Empty lines are left out if there is no room.
    pub(crate) said: Vec<String>,
}

/// A text in place of the panels: an explanation, or a question.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sheet {
    pub(crate) heading: String,
    pub(crate) lines: Vec<String>,
    /// The number of lines above the first one that is shown. Drawing limits it, because only then
    /// the size of the screen is known.
    pub(crate) scrolled: Cell<usize>,
}

impl View<'_> {
    /// Draws everything except the panels, and returns the area for these.
    pub(crate) fn draw(&self, paint: Paint, buffer: &mut Buffer) -> Rect {
        let area = buffer.area;
        if area.width < LEAST.0 || area.height < LEAST.1 {
            match self.sheet {
                Some(sheet) => sheet.draw(paint, area, buffer),
                None => put(&[self.overview.line(paint)], area, buffer),
            }
            return Rect::ZERO;
        }
        let bottom = self.bottom(paint, usize::from(area.width), usize::from(area.height / 5));
        let below = u16::try_from(bottom.len()).unwrap_or(u16::MAX).min(area.height);
        let above = Rect { height: area.height - below, ..area };
        put(&bottom, Rect { y: above.bottom(), height: below, ..area }, buffer);
        let Some(sheet) = self.sheet else {
            return self.overview.draw(paint, Below::Panels(self.panels), above, buffer);
        };
        let lines = sheet.folded(usize::from(area.width)).len() + 1;
        let rest = self.overview.draw(paint, Below::Sheet(lines), above, buffer);
        sheet.draw(paint, rest, buffer);
        Rect::ZERO
    }

    /// Returns the keys and the results, in at most `most` lines.
    fn bottom(&self, paint: Paint, width: usize, most: usize) -> Vec<Line<'static>> {
        let mut said: Vec<&String> = self.said.iter().collect();
        if self.keys.len() + said.len() > most {
            said.retain(|line| !line.is_empty());
        }
        // A result is more important than the keys.
        let said = &said[said.len().saturating_sub(most)..];
        let keys = self.keys.iter().take(most - said.len());
        let keys = keys.map(|line| Line::styled(fit(line, width), paint.heading()));
        keys.chain(said.iter().map(|line| Line::from(fit(line, width)))).collect()
    }
}

impl Sheet {
    /// Returns the lines in at most `width` columns.
    fn folded(&self, width: usize) -> Vec<String> {
        // A line that fits keeps its columns.
        let folded = |line: &String| {
            if line.chars().count() <= width { vec![plain(line)] } else { fold(line, width, width) }
        };
        self.lines.iter().flat_map(folded).collect()
    }

    fn draw(&self, paint: Paint, area: Rect, buffer: &mut Buffer) {
        let lines = self.folded(usize::from(area.width));
        let hidden = lines.len().saturating_sub(panel_lines(area));
        let heading = match hidden {
            0 => self.heading.clone(),
            _ => format!("{} ({hidden} more lines)", self.heading),
        };
        self.scrolled.update(|scrolled| scrolled.min(hidden));
        let lines = lines.into_iter().skip(self.scrolled.get()).map(Line::from);
        panel(&heading, &lines.collect::<Vec<_>>(), paint, area, buffer);
    }
}
