//! The failed demotes in the history: when a member has reported that its job may still be active, and
//! when that alarm has ended.

use control::history::MemberEvent;
use control::model::Status;

use super::{MemberLog, up_to_member};
use crate::elector::view::posture::still_active;

/// The events of the alarm, and of its end.
pub(super) const UNSAFE: &str = "unsafe";
const CLEARED: &str = "cleared";

impl MemberLog {
    /// Returns the changes of these alarms that are not recorded yet.
    pub fn new_demotes(&self, at_s: u64, status: &Status) -> Vec<MemberEvent> {
        let news = status.members.iter().filter_map(|member| {
            let (name, job) = (&member.name, format!("the job of {}", member.name));
            let latest = self.changes.values().rev().find(|it| subject(it) == Some(job.as_str()));
            let is_recorded =
                latest.map_or_else(|| self.lasts(name, &job), |it| it.event == UNSAFE);
            // Each report has the number of hooks. Without one, the alarm may still hold.
            let has_reported = member.connected && member.hooks.is_some();
            let (event, what) = match (still_active(status, name), is_recorded) {
                (Some(_), false) => {
                    (UNSAFE, "may still be active there: no demote has succeeded yet")
                }
                (None, true) if has_reported => (CLEARED, "is no longer reported as active there"),
                _ => return None,
            };
            let (member, event) = (name.clone(), event.to_owned());
            Some(MemberEvent { at_s, member, event, text: format!("{job} {what}") })
        });
        news.collect()
    }
}

/// Returns the job of which member a change is about.
pub(super) fn subject(change: &MemberEvent) -> Option<&str> {
    [UNSAFE, CLEARED].contains(&change.event.as_str()).then(|| up_to_member(change)).flatten()
}

#[cfg(test)]
mod tests {
    use control::model::{Alarm, Level};

    use super::*;

    /// Returns a status without a boss, in which beta has this alarm and may have reported.
    fn status(alarm: Option<Level>, has_reported: bool) -> Status {
        let golden = include_str!("../../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        let alarm = alarm.map(|level| Alarm { level, text: "beta: the demote failed".to_owned() });
        (status.boss, status.alarms) = (None, alarm.into_iter().collect());
        for member in &mut status.members {
            (member.connected, member.hooks) = (true, has_reported.then_some(1));
        }
        status
    }

    fn record(log: &mut MemberLog, term: u64, status: &Status) -> Vec<String> {
        let news = log.new_demotes(1, status);
        for change in &news {
            log.record(term, change.clone());
        }
        news.into_iter().map(|change| change.event).collect()
    }

    #[test]
    fn an_alarm_is_recorded_once_and_only_a_report_of_its_member_ends_it() {
        let mut log = MemberLog::default();
        let steps: [(_, _, &[&str]); 6] = [
            (Some(Level::Degraded), true, &[]),
            (Some(Level::Unsafe), true, &[UNSAFE]),
            (Some(Level::Unsafe), true, &[]),
            (None, false, &[]),
            (None, true, &[CLEARED]),
            (None, true, &[]),
        ];
        for (alarm, has_reported, wanted) in steps {
            assert_eq!(record(&mut log, 1, &status(alarm, has_reported)), wanted, "{alarm:?}");
        }
    }

    #[test]
    fn an_alarm_that_two_leaders_have_recorded_is_shown_once() {
        let (mut first, mut second) = (MemberLog::default(), MemberLog::default());
        let stuck = status(Some(Level::Unsafe), true);
        record(&mut first, 1, &stuck);
        record(&mut second, 2, &stuck);
        second.learn(1, first.after(1, None));
        let texts: Vec<_> = second.tell().into_iter().map(|change| change.text).collect();
        let wanted = "the job of beta may still be active there: no demote has succeeded yet";
        assert_eq!(texts, [wanted]);
    }
}
