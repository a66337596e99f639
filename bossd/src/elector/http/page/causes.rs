//! Explains why a server became boss. The cause is a word, as in `bossctl history`. The changes of
//! the members say more about it.

use control::history::{Entry, History, MemberEvent};

use super::times::duration;
use crate::elector::view::member_log::{BACK, LEFT, LOST};

/// The others may note only after the next boss acts that the previous one has left or was lost.
const NOTED_WITHIN_S: u64 = 10;

/// Returns why the boss with this index in the history became boss.
pub(super) fn cause(history: &History, index: usize) -> String {
    let Some(entry) = history.entries.get(index) else { return String::new() };
    let previous = history.entries.get(index + 1).map(|it| it.node.as_str());
    let previous = previous.filter(|previous| *previous != entry.node);
    match (entry.cause.as_str(), previous) {
        ("handover", Some(previous)) => {
            // The first leader after a loss can hand over to a preferred one before it acts itself.
            if let Some(lost) = lost_before(history, previous, entry) {
                return format!("elected, because {}", lost.text);
            }
            let was_stopped = was_stopped(history, previous, entry);
            let stopped = was_stopped.then_some("bossd was stopped there");
            let why = entry.failed_check.as_deref().or(stopped);
            let because = why.map_or_default(|why| format!(", because {why}"));
            format!("handover from {previous}{because}")
        }
        ("elected", Some(previous)) => {
            match entry.seen_s.and_then(|seen_s| gone(history, previous, seen_s)) {
                Some(change) => format!("elected, because {}", change.text),
                None => format!("elected, without a handover from {previous}"),
            }
        }
        ("renewed", _) => "renewed: it went on under a new epoch".to_owned(),
        ("confirmed-dead", Some(previous)) => {
            format!("confirmed-dead: {previous} was confirmed to be off")
        }
        // The word says it all, or it is of a later version.
        (word, _) => word.to_owned(),
    }
}

/// Returns how long there was no boss before this one, if that is known.
pub(super) fn without_boss(entry: &Entry) -> Option<String> {
    entry.without_boss_ms.map(|ms| format!("{} without a boss", duration(ms)))
}

/// Returns how a member had gone when the next boss began to act, if it had.
fn gone<'h>(history: &'h History, member: &str, began_s: u64) -> Option<&'h MemberEvent> {
    let noted_s = began_s.saturating_add(NOTED_WITHIN_S);
    let known = presence(history, member).skip_while(|change| change.at_s > noted_s);
    // It may have come back meanwhile.
    let mut known = known.skip_while(|change| change.event == BACK && change.at_s >= began_s);
    known.next().filter(|change| change.event != BACK)
}

/// Returns the loss of a member that could not have handed over itself. A loss is noted about a
/// second late.
fn lost_before<'h>(history: &'h History, member: &str, next: &Entry) -> Option<&'h MemberEvent> {
    let began_s = next.seen_s?;
    gone(history, member, began_s)
        .filter(|change| change.event == LOST && change.at_s <= began_s.saturating_add(1))
}

fn was_stopped(history: &History, member: &str, next: &Entry) -> bool {
    let Some(at_s) = next.seen_s else { return false };
    presence(history, member)
        .any(|change| change.event == LEFT && change.at_s.abs_diff(at_s) <= NOTED_WITHIN_S)
}

/// Returns when a member left, was lost and came back, newest first.
pub(super) fn presence<'h>(
    history: &'h History,
    member: &str,
) -> impl Iterator<Item = &'h MemberEvent> {
    let is_presence = |event: &str| [LEFT, LOST, BACK].contains(&event);
    history.members.iter().filter(move |it| it.member == member && is_presence(&it.event))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Beta has followed alpha with this cause, at second 1000.
    fn history(cause: &str, changes: &[(u64, &str)]) -> History {
        let golden = include_str!("../../../../../control/tests/history.json");
        let mut history: History = serde_json::from_str(golden).expect("the golden document");
        history.entries.truncate(2);
        let [new, old] = &mut *history.entries else { panic!("two entries") };
        (new.node, old.node) = ("beta".to_owned(), "alpha".to_owned());
        (new.cause, new.seen_s) = (cause.to_owned(), Some(1_000));
        let change = |(at_s, event): &(u64, &str)| MemberEvent {
            at_s: *at_s,
            member: "alpha".to_owned(),
            event: (*event).to_owned(),
            text: format!("alpha {event}"),
        };
        history.members = changes.iter().map(change).collect();
        history
    }

    #[test]
    fn an_election_names_how_the_previous_boss_has_gone() {
        for (changes, told) in [
            (vec![(999, LOST)], "elected, because alpha lost"),
            (vec![(1_060, BACK), (400, LEFT), (300, BACK)], "elected, because alpha left"),
            (vec![(1_004, BACK), (1_001, LOST)], "elected, because alpha lost"),
            (vec![(1_060, LOST)], "elected, without a handover from alpha"),
            (vec![(900, BACK), (800, LOST)], "elected, without a handover from alpha"),
        ] {
            assert_eq!(cause(&history("elected", &changes), 0), told);
        }
    }

    #[test]
    fn a_handover_names_what_has_caused_it() {
        assert_eq!(cause(&history("handover", &[]), 0), "handover from alpha");
        let lost = history("handover", &[(1_001, LOST)]);
        assert_eq!(cause(&lost, 0), "elected, because alpha lost", "the next leader handed over");
        assert_eq!(cause(&history("handover", &[(1_005, LOST)]), 0), "handover from alpha");
        let stopped = history("handover", &[(1_090, BACK), (1_001, LEFT)]);
        assert_eq!(cause(&stopped, 0), "handover from alpha, because bossd was stopped there");
        assert_eq!(cause(&history("handover", &[(2_000, LEFT)]), 0), "handover from alpha");
        let mut ill = history("handover", &[]);
        ill.entries[0].failed_check = Some("check web of alpha fails: 503".to_owned());
        let told = "handover from alpha, because check web of alpha fails: 503";
        assert_eq!(cause(&ill, 0), told);
    }

    #[test]
    fn each_cause_is_explained_and_a_later_one_is_named() {
        for (word, told) in [
            ("renewed", "renewed: it went on under a new epoch"),
            ("confirmed-dead", "confirmed-dead: alpha was confirmed to be off"),
            ("founded-anew", "founded-anew"),
            ("drawn-by-lot", "drawn-by-lot"),
        ] {
            assert_eq!(cause(&history(word, &[]), 0), told);
        }
    }

    #[test]
    fn an_election_after_no_other_boss_needs_no_reason() {
        let mut history = history("elected", &[]);
        history.entries[1].node = "beta".to_owned();
        assert_eq!(cause(&history, 0), "elected", "it was boss before");
        history.entries.truncate(1);
        assert_eq!(cause(&history, 0), "elected", "it is the first one");
        assert_eq!(cause(&history, 1), "", "there is no such entry");
    }
}
