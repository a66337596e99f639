//! The health checks in the history: when one has failed and when it succeeded again, and which one
//! has moved the job.

use std::collections::BTreeMap;

use control::history::{Entry, MemberEvent};
use control::model::{Check, CheckState, Member};
use election::Cause;

use super::{MemberLog, up_to_member};
use crate::elector::view::checks::outcome;

/// The events of a check that fails, and of one that succeeds again.
pub(super) const ILL: &str = "ill";
const HEALTHY: &str = "healthy";

/// A leader may record a failure only when the next boss acts already: a member reports its checks at
/// most twice a second, and the leader itself may have changed.
const RECORDED_WITHIN_S: u64 = 5;
/// How much the wall clocks of two members may differ if a failure is to explain a handover.
const CLOCKS_DIFFER_S: u64 = 1;

impl MemberLog {
    /// Returns the changes of the members' checks that are not recorded yet.
    pub fn new_checks(&self, at_s: u64, members: &[Member]) -> Vec<MemberEvent> {
        let all = members.iter().flat_map(|it| it.checks.iter().map(move |check| (it, check)));
        let news = all.filter_map(|(member, check)| {
            let name = name_of(check, member);
            let mut changes = self.changes.values().rev().filter(|it| it.member == member.name);
            let latest = changes.find(|it| subject(it) == Some(name.as_str()));
            let fails =
                latest.map_or_else(|| self.lasts(&member.name, &name), |it| it.event == ILL);
            let (at_s, event, outcome) = match check.state {
                CheckState::Failing if !fails => (failed_at(check, at_s), ILL, outcome(check)),
                CheckState::Ok if fails => (at_s, HEALTHY, "succeeds again".to_owned()),
                CheckState::Failing | CheckState::Ok | CheckState::Waiting => return None,
            };
            let (member, event) = (member.name.clone(), event.to_owned());
            Some(MemberEvent { at_s, member, event, text: format!("{name} {outcome}") })
        });
        news.chain(members.iter().flat_map(|member| self.removed_checks(at_s, member))).collect()
    }

    /// Ends the failures of the checks that a member does not have any more.
    fn removed_checks(&self, at_s: u64, member: &Member) -> Vec<MemberEvent> {
        // Each report has the number of hooks. Without one, the checks are unknown.
        if member.hooks.is_none() {
            return Vec::new();
        }
        let changes = self.changes.values().filter(|it| it.member == member.name);
        let mut latest: BTreeMap<_, _> =
            changes.filter_map(|it| Some((subject(it)?, it.event.as_str()))).collect();
        for check in &member.checks {
            latest.remove(name_of(check, member).as_str());
        }
        let removed = latest.into_iter().filter(|(_, event)| *event == ILL);
        let event = |(name, _)| MemberEvent {
            at_s,
            member: member.name.clone(),
            event: HEALTHY.to_owned(),
            text: format!("{name} was removed"),
        };
        removed.map(event).collect()
    }

    /// Names in each handover the check that failed on the previous boss. `entries` has the newest one
    /// first.
    pub fn name_failed_checks(&self, entries: &mut [Entry]) {
        let previous: Vec<String> = entries.iter().skip(1).map(|it| it.node.clone()).collect();
        let handover = Cause::Handover.to_string();
        for (entry, previous) in entries.iter_mut().zip(previous) {
            let seen = entry.seen_s.filter(|_| entry.cause == handover && entry.node != previous);
            entry.failed_check = seen.and_then(|seen| self.failed_check(&previous, seen));
        }
    }

    /// Returns the failure that this member reported last, unless the check succeeded again before
    /// this time.
    fn failed_check(&self, member: &str, at_s: u64) -> Option<String> {
        let mut failing = BTreeMap::new();
        for (number, change) in
            self.changes.values().enumerate().filter(|(_, it)| it.member == member)
        {
            let Some(check) = subject(change) else { continue };
            if change.event == ILL && change.at_s <= at_s.saturating_add(CLOCKS_DIFFER_S) {
                failing.insert(check, (number, &change.text));
            } else if change.event == HEALTHY && change.at_s < at_s {
                failing.remove(check);
            }
        }
        failing.into_values().max().map(|(_, text)| text.clone())
    }
}

/// Returns when a check has failed by the clock of its member, unless that is far from this one.
fn failed_at(check: &Check, now_s: u64) -> u64 {
    let is_near = (now_s.saturating_sub(RECORDED_WITHIN_S)..=now_s).contains(&check.since_s);
    if is_near { check.since_s } else { now_s }
}

/// Returns the [`subject`] of the changes of a check.
fn name_of(check: &Check, member: &Member) -> String {
    format!("check {} of {}", check.name, member.name)
}

/// Returns which check of which member a change is about.
pub(super) fn subject(change: &MemberEvent) -> Option<&str> {
    [ILL, HEALTHY].contains(&change.event.as_str()).then(|| up_to_member(change)).flatten()
}

#[cfg(test)]
mod tests {
    use control::model::Status;

    use super::*;

    /// A member whose check has this state.
    fn member(name: &str, state: CheckState) -> Member {
        let golden = include_str!("../../../../../control/tests/status.json");
        let status: Status = serde_json::from_str(golden).expect("the golden document");
        let check = Check {
            // The interface of an address is checked under such a name.
            name: "interface eth0".to_owned(),
            kind: "interface".to_owned(),
            state,
            weight: None,
            since_s: 0,
            said: Some("eth0 is down".to_owned()),
        };
        Member { name: name.to_owned(), checks: vec![check], ..status.members[0].clone() }
    }

    #[test]
    fn more_checks_can_fail_than_the_log_keeps() {
        let all = (0..100).map(|number| member(&format!("web-{number}"), CheckState::Failing));
        let (all, mut log) = (all.collect::<Vec<_>>(), MemberLog::default());
        for change in log.new_checks(1, &all) {
            log.record(1, change);
        }
        assert_eq!(log.new_checks(2, &all), []);
    }

    fn record(log: &mut MemberLog, term: u64, at_s: u64, state: CheckState) {
        for change in log.new_checks(at_s, &[member("alpha", state)]) {
            log.record(term, change);
        }
    }

    const FAILS: &str = "check interface eth0 of alpha fails: eth0 is down";

    #[test]
    fn each_change_of_a_check_is_recorded_once() {
        let mut log = MemberLog::default();
        for state in [
            CheckState::Waiting,
            CheckState::Ok,
            CheckState::Failing,
            CheckState::Failing,
            CheckState::Waiting,
            CheckState::Ok,
            CheckState::Ok,
        ] {
            record(&mut log, 1, 100, state);
        }
        let texts = |log: &MemberLog| -> Vec<String> {
            log.tell().into_iter().map(|change| change.text).collect()
        };
        assert_eq!(texts(&log), ["check interface eth0 of alpha succeeds again", FAILS]);
        // Two leaders have recorded the same failure.
        let mut other = log.clone();
        record(&mut log, 1, 200, CheckState::Failing);
        record(&mut other, 2, 200, CheckState::Failing);
        log.learn(200, other.after(200, None));
        assert_eq!(texts(&log).len(), 3);
    }

    #[test]
    fn the_failure_of_a_check_ends_when_it_is_removed() {
        let mut log = MemberLog::default();
        record(&mut log, 1, 100, CheckState::Failing);
        let lost = Member { checks: Vec::new(), hooks: None, ..member("alpha", CheckState::Ok) };
        assert!(log.new_checks(200, std::slice::from_ref(&lost)).is_empty());
        let without = [Member { hooks: Some(1), ..lost }];
        for change in log.new_checks(200, &without) {
            log.record(1, change);
        }
        assert_eq!(log.tell()[0].text, "check interface eth0 of alpha was removed");
        assert!(log.new_checks(201, &without).is_empty(), "recorded once");
        assert_eq!(log.failed_check("alpha", 300), None);
    }

    #[test]
    fn a_handover_names_the_check_that_failed_on_the_previous_boss() {
        let golden = include_str!("../../../../../control/tests/history.json");
        let golden: control::history::History = serde_json::from_str(golden).expect("golden");
        let failed = |log: &MemberLog| {
            // Beta has followed alpha.
            let mut entries = golden.entries[..2].to_vec();
            (entries[0].node, entries[1].node) = ("beta".to_owned(), "alpha".to_owned());
            entries[0].seen_s = Some(1_000);
            log.name_failed_checks(&mut entries);
            assert_eq!(entries[1].failed_check, None);
            entries[0].failed_check.clone()
        };
        let mut log = MemberLog::default();
        assert_eq!(failed(&log), None);
        let mut late = member("alpha", CheckState::Failing);
        late.checks[0].since_s = 1_000;
        for change in log.new_checks(1_004, &[late]) {
            log.record(1, change);
        }
        assert_eq!(failed(&log).as_deref(), Some(FAILS), "recorded by the next leader");
        record(&mut log, 2, 1_005, CheckState::Ok);
        assert_eq!(failed(&log).as_deref(), Some(FAILS), "it has succeeded only afterwards");

        let mut log = MemberLog::default();
        record(&mut log, 1, 900, CheckState::Failing);
        record(&mut log, 1, 950, CheckState::Ok);
        assert_eq!(failed(&log), None, "an operator has moved the boss");
        record(&mut log, 2, 1_003, CheckState::Failing);
        assert_eq!(failed(&log), None, "it has failed only afterwards");
    }
}
