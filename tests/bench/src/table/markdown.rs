//! Writes figures as the rows and cells of a Markdown table.

use std::fmt::Write as _;

use crate::results::Part;

pub(super) fn contenders(part: &Part) -> impl Iterator<Item = &(String, String)> {
    part.contenders.iter()
}

/// Writes a row for each contender and a column for each figure, leaving out empty ones.
pub(super) fn table(
    text: &mut String,
    part: &Part,
    columns: &[&str],
    cell: impl Fn(&Part, &str, &str) -> Option<String>,
) {
    let names: Vec<&str> = contenders(part).map(|(name, _)| name.as_str()).collect();
    let cell = |name: &str, what: &str| cell(part, name, what);
    let shown: Vec<&str> = columns
        .iter()
        .copied()
        .filter(|what| names.iter().any(|name| cell(name, what).is_some()))
        .collect();
    let mut head = vec![String::new()];
    head.extend(shown.iter().map(|what| (*what).to_owned()));
    line(text, &head);
    rule(text, head.len());
    for name in names {
        let cells: Vec<_> = shown.iter().map(|what| cell(name, what)).collect();
        if cells.iter().any(Option::is_some) {
            let mut words = vec![format!("**{name}**")];
            words.extend(cells.into_iter().map(Option::unwrap_or_default));
            line(text, &words);
        }
    }
}

pub(super) fn line(text: &mut String, words: &[String]) {
    let _ = writeln!(text, "| {} |", words.join(" | "));
}

pub(super) fn rule(text: &mut String, columns: usize) {
    let _ = writeln!(text, "|{}", "---|".repeat(columns));
}

/// Formats median, minimum and maximum, or only the median if all are the same.
pub(super) fn spread(
    part: &Part,
    name: &str,
    what: &str,
    print: fn(f64) -> String,
) -> Option<String> {
    let figures = part.figures(name, what)?;
    let [median, least, most] = [figures.median(), figures.least(), figures.most()].map(print);
    let same = median == least && median == most;
    Some(if same { median } else { format!("{median} ({least} to {most})") })
}

pub(super) fn milliseconds(ms: f64) -> String {
    if ms < 100.0 { format!("{ms:.1}") } else { format!("{ms:.0}") }
}

pub(super) fn two_places(figure: f64) -> String {
    format!("{figure:.2}")
}

pub(super) fn three_places(figure: f64) -> String {
    format!("{figure:.3}")
}

pub(super) fn count(figure: f64) -> String {
    format!("{figure:.0}")
}
