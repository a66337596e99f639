//! Formats the history: one line per epoch, with the times that the node which replied has
//! observed, and one line per change of a member. Unobserved times are marked.

use control::history::{Entry, History};

use super::page::{Page, columns, duration, wall_clock};

/// Formats the newest `last` epochs and as many changes of members, or all of them.
pub fn history(history: &History, last: Option<usize>) -> String {
    let mut page = Page::new(false);
    page.item("cluster", &format!("{}, times as seen by {}", history.cluster, history.node));
    page.blank();
    let last = last.unwrap_or(usize::MAX);
    if history.entries.is_empty() {
        page.line("no boss yet");
    } else {
        epochs(&history.entries[..last.min(history.entries.len())], &mut page);
    }
    for (at, change) in history.members.iter().take(last).enumerate() {
        if at == 0 {
            page.blank();
            page.line("  when (UTC)       members");
        }
        let when = wall_clock(change.at_s);
        let when = when.trim_end_matches(" UTC");
        page.wrapped(&format!("  {when:<16} "), MEMBERS_AT, &change.text);
    }
    page.text
}

/// The column where a change of a member begins.
const MEMBERS_AT: usize = 19;
/// The column where the failed check of an epoch begins.
const CHECK_AT: usize = 4;

/// Adds a line for each epoch. The first three columns are as wide as their longest cells.
fn epochs(entries: &[Entry], page: &mut Page) {
    let longest = |title: &str, cell: fn(&Entry) -> String| {
        entries.iter().map(|entry| cell(entry).chars().count()).fold(title.len(), usize::max)
    };
    let epoch = longest("epoch", |entry| entry.epoch.to_string());
    let cause = longest("cause", |entry| entry.cause.clone());
    // A long name of a node is cut off, so that the line fits.
    let room = columns().saturating_sub(TIMES + epoch + cause).max("boss".len());
    let node = longest("boss", |entry| entry.node.clone()).min(room);
    let line = |mark: char, [number, boss, why, began, acted, without]: [&str; 6]| {
        format!(
            "{mark} {number:<epoch$} {boss:<node$.node$} {why:<cause$} {began:<16} {acted:<13} \
             {without}"
        )
    };
    page.line(&line(' ', ["epoch", "boss", "cause", "began (UTC)", "acted", "no boss"]));
    for entry in entries {
        let [began, acted, without] = times(entry);
        let mark = if entry.acts { '*' } else { ' ' };
        let number = entry.epoch.to_string();
        page.line(&line(mark, [&number, &entry.node, &entry.cause, &began, &acted, &without]));
        if let Some(check) = &entry.failed_check {
            page.wrapped("", CHECK_AT, check);
        }
    }
}

/// Returns when the epoch began, how long its boss acted, and how long there was none before.
fn times(entry: &Entry) -> [String; 3] {
    let began = match (entry.seen_s, entry.from_start) {
        (Some(seen), true) => wall_clock(seen).trim_end_matches(" UTC").to_owned(),
        (Some(_), false) => "earlier".to_owned(),
        (None, _) => "not seen".to_owned(),
    };
    let unknown = || "-".to_owned();
    // If the beginning was not observed, only the minimum duration is known.
    let least = if entry.from_start { "" } else { "> " };
    let acted = entry.acted_ms.map_or_else(unknown, |ms| format!("{least}{}", duration(ms)));
    [began, acted, entry.without_boss_ms.map_or_else(unknown, duration)]
}

/// The width of the mark, the longest times and the spaces between all columns.
const TIMES: usize = 47;

#[cfg(test)]
mod tests {
    use super::super::page::COLUMNS;
    use super::*;

    fn golden() -> History {
        serde_json::from_str(include_str!("../../../control/tests/history.json")).expect("golden")
    }

    #[test]
    fn each_epoch_has_a_line_and_what_was_not_seen_is_said() {
        let text = history(&golden(), None);
        assert_eq!(text, include_str!("../../tests/history.txt"));
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS));
    }

    #[test]
    fn the_check_that_moved_the_job_is_shown_below_the_next_boss() {
        let mut ill = golden();
        let failed = "check web of beta fails: nginx.service is failed";
        ill.entries[0].failed_check = Some(failed.to_owned());
        let text = history(&ill, None);
        let lines: Vec<&str> = text.lines().collect();
        let at = lines.iter().position(|line| line.trim() == failed).expect("it is shown");
        assert!(lines[at - 1].starts_with("* 9 ") && lines[at + 1].starts_with("  8 "), "{text}");
    }

    #[test]
    fn the_history_can_be_limited_to_the_newest_epochs() {
        let text = history(&golden(), Some(1));
        assert!(text.contains("* 9 ") && !text.contains("\n  8 "), "{text}");
        assert!(text.contains("gamma came back") && !text.contains("gamma left"), "{text}");
    }

    #[test]
    fn the_widest_possible_entry_fits() {
        let mut wide = golden();
        let entry = &mut wide.entries[0];
        // Such an epoch follows `bossctl force-new-cluster`.
        entry.epoch = 1_790_000_000;
        entry.node = "n".repeat(63);
        entry.cause = "confirmed-dead".to_owned();
        entry.acted_ms = Some(11 * 3_600_000 + 59 * 60_000);
        entry.from_start = false;
        entry.without_boss_ms = Some(59 * 60_000 + 59_000);
        let text = history(&wide, None);
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
        let column = |line: &str, word: &str| line.find(word).expect("in this line");
        let lines: Vec<&str> = text.lines().skip(2).collect();
        let began = column(lines[0], "began");
        assert_eq!(column(lines[1], "earlier"), began, "{text}");
        assert_eq!(column(lines[2], "not seen"), began, "{text}");
    }

    #[test]
    fn a_cluster_without_a_past_says_so() {
        let mut young = golden();
        young.entries.clear();
        assert!(history(&young, None).contains("no boss yet"));
    }
}
