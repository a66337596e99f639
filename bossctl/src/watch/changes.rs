//! The latest changes of the cluster: bosses, members and the messages of operators, in one list.

use std::cmp::Reverse;
use std::time::Duration;

use control::history::{Entry, History};
use control::message::Message;

use crate::render::span;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// In seconds since 1970; `None` if the daemon does not know when it happened.
    pub(super) at_s: Option<u64>,
    pub(super) text: String,
}

/// Returns all changes, newest first.
pub(super) fn changes(history: Option<&History>, messages: &[Message]) -> Vec<Change> {
    // An epoch without a time stays below the next newer one.
    let mut newer = u64::MAX;
    let epochs = history.into_iter().flat_map(|history| &history.entries);
    let mut all: Vec<(u64, Change)> = Vec::new();
    all.extend(epochs.map(|entry| {
        newer = entry.seen_s.unwrap_or(newer);
        (newer, Change { at_s: entry.seen_s, text: boss(entry) })
    }));
    let members = history.into_iter().flat_map(|history| &history.members);
    all.extend(members.map(|change| known(change.at_s, change.text.clone())));
    let said = |it: &Message| known(it.at_s, format!("{} says: {}", it.from, it.text));
    all.extend(messages.iter().map(said));
    all.sort_by_key(|(at_s, _)| Reverse(*at_s));
    all.into_iter().map(|(_, change)| change).collect()
}

fn known(at_s: u64, text: String) -> (u64, Change) {
    (at_s, Change { at_s: Some(at_s), text })
}

fn boss(entry: &Entry) -> String {
    let Entry { epoch, node, cause, .. } = entry;
    // The daemon that answers may have started later, or the promote has not ended.
    let how = match (entry.seen_s, entry.from_start) {
        (None, _) => "was elected",
        (Some(_), true) => "became boss",
        (Some(_), false) => "was boss already",
    };
    let gap = entry.without_boss_ms.map(|ms| span(Duration::from_millis(ms)));
    let gap = gap.map_or_default(|gap| format!(", {gap} after the last one"));
    let check = entry.failed_check.as_ref().map(|check| format!("; {check}"));
    format!("{node} {how}, epoch {epoch} ({cause}){gap}{}", check.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history() -> History {
        serde_json::from_str(include_str!("../../../control/tests/history.json")).expect("golden")
    }

    #[test]
    fn bosses_members_and_messages_are_in_one_list_newest_first() {
        let from = "beta".to_owned();
        let message = Message { at_s: 1_790_000_004, from, text: "<b>hello</b>".to_owned() };
        let changes = changes(Some(&history()), &[message]);
        let texts: Vec<&str> = changes.iter().map(|change| change.text.as_str()).collect();
        assert_eq!(
            texts,
            [
                "alpha became boss, epoch 9 (handover), 900 ms after the last one",
                "beta was elected, epoch 8 (handover)",
                "gamma came back",
                "beta says: <b>hello</b>",
                "alpha was boss already, epoch 7 (elected)",
                "gamma left",
            ]
        );
        assert_eq!((changes[0].at_s, changes[1].at_s), (Some(1_790_000_005), None));
    }

    #[test]
    fn the_check_that_moved_the_job_is_named() {
        let mut ill = history();
        ill.entries[0].failed_check = Some("check web of beta fails".to_owned());
        let changes = changes(Some(&ill), &[]);
        assert!(changes[0].text.ends_with("; check web of beta fails"), "{changes:?}");
        assert_eq!(super::changes(None, &[]), []);
    }
}
