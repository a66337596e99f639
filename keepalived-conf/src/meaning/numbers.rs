//! Numbers and times as they were meant, and what keepalived makes of them.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::finding::{Kind, quote};

use super::lines::Line;
use super::remarks::Remarks;

/// The keywords of the model that have a number.
pub(super) const KEYWORDS: [&str; 15] = [
    "priority",
    "virtual_router_id",
    "advert_int",
    "preempt_delay",
    "interval",
    "timeout",
    "weight",
    "rise",
    "fall",
    "quorum",
    "quorum_max",
    "delay",
    "terminate_delay",
    "fork_delay",
    "version",
];

/// Returns whether a word begins with a number.
pub(super) fn begins(word: &str) -> bool {
    let digits = word.strip_prefix(['-', '+', '.']).unwrap_or(word);
    digits.starts_with(|character: char| character.is_ascii_digit())
}

/// Reads the whole number after a keyword, and brings it into its range. `otherwise` says what
/// keepalived does with a word that is no number in the range.
pub(super) fn whole(
    line: &Line,
    range: RangeInclusive<i64>,
    otherwise: &str,
    remarks: &mut Remarks,
) -> Option<i64> {
    let word = line.only_value(remarks)?;
    let Some((number, rest)) = split(word) else {
        let text = format!("{} has no number. {otherwise}", quote(&line.statement.text));
        remarks.add(Kind::Repaired, text, line.at());
        return None;
    };
    let number = if rest.is_empty() { number } else { with_digits(word).unwrap_or(number) };
    let near = number.clamp(*range.start(), *range.end());
    if near != number || !rest.is_empty() {
        let text = format!(
            "{} is no whole number from {} to {}. {otherwise} It was read as {near}.",
            quote(&line.statement.text),
            range.start(),
            range.end()
        );
        remarks.add(Kind::Repaired, text, line.at());
    }
    Some(near)
}

/// Reads a number in which letters stand for digits, such as `1OO`.
fn with_digits(word: &str) -> Option<i64> {
    let word = word.replace(['O', 'o'], "0").replace(['l', 'I'], "1");
    split(&word).filter(|(_, rest)| rest.is_empty()).map(|(number, _)| number)
}

/// Reads a whole number at the beginning of a word, and returns what follows it.
pub(super) fn split(word: &str) -> Option<(i64, &str)> {
    let digits = word.strip_prefix(['-', '+']).unwrap_or(word);
    let length = digits.find(|character: char| !character.is_ascii_digit()).unwrap_or(digits.len());
    let (number, rest) = word.split_at(word.len() - digits.len() + length);
    Some((number.parse().ok()?, rest))
}

/// A time after a keyword.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Time {
    /// As it was meant.
    pub(super) meant: Duration,
    /// The number alone, in seconds, as keepalived reads it.
    pub(super) number: Duration,
}

/// Reads the time after a keyword. A unit may follow it, although keepalived knows only seconds.
pub(super) fn time(line: &Line, remarks: &mut Remarks) -> Option<Time> {
    let word = line.value(remarks)?.replace(',', ".");
    let Some((micros, rest)) = split_decimal(&word) else {
        let text = format!("{} has no time. It was left out.", quote(&line.statement.text));
        remarks.add(Kind::Repaired, text, line.at());
        return None;
    };
    let number = Duration::from_micros(micros);
    let next = line.statement.words.get(2).map_or("", String::as_str);
    let unit = if rest.is_empty() { next } else { rest };
    let meant = match unit.to_lowercase().trim_end_matches([';', '.']) {
        "ms" | "msec" | "msecs" | "millisecond" | "milliseconds" => number / 1000,
        "m" | "min" | "mins" | "minute" | "minutes" => number.saturating_mul(60),
        _ => number,
    };
    if !rest.is_empty() || line.statement.words.len() > 2 {
        let text = format!(
            "keepalived knows no units, and reads only the number of {} as seconds. It was read as \
             {meant:?}.",
            quote(&line.statement.text)
        );
        let kind = if meant == number { Kind::Repaired } else { Kind::New };
        remarks.add(kind, text, line.at());
    }
    Some(Time { meant, number })
}

/// Reads seconds without a unit.
pub(super) fn seconds(word: &str) -> Option<Duration> {
    split_decimal(word).map(|(micros, _)| Duration::from_micros(micros))
}

/// Reads a decimal number at the beginning of a word. Returns its millionths and what follows it.
fn split_decimal(word: &str) -> Option<(u64, &str)> {
    let is_in_number = |character: char| character.is_ascii_digit() || character == '.';
    let end = word.find(|character: char| !is_in_number(character)).unwrap_or(word.len());
    let (number, rest) = word.split_at(end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let whole: u64 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    let digits = fraction.chars().filter(char::is_ascii_digit).chain("000000".chars()).take(6);
    let fraction: u64 = digits.collect::<String>().parse().ok()?;
    Some((whole.min(MOST_SECONDS) * 1_000_000 + fraction, rest))
}

/// More than any time that makes sense here.
const MOST_SECONDS: u64 = 1_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_end_where_their_digits_end() {
        assert_eq!(split("100"), Some((100, "")));
        assert_eq!(split("-2x"), Some((-2, "x")));
        assert_eq!(split("+2.5"), Some((2, ".5")));
        assert_eq!(split("x2"), None);
        assert_eq!(split("-"), None);
        assert_eq!(split("99999999999999999999"), None);
    }

    #[test]
    fn decimal_numbers_are_read_in_millionths() {
        assert_eq!(split_decimal("1.5s"), Some((1_500_000, "s")));
        assert_eq!(split_decimal(".2"), Some((200_000, "")));
        assert_eq!(split_decimal("3"), Some((3_000_000, "")));
        assert_eq!(split_decimal("0.12345678"), Some((123_456, "")));
        assert_eq!(split_decimal("."), None);
        assert_eq!(split_decimal("abc"), None);
    }
}
