//! What there is to know about the chosen member, the worst first.

use std::time::Duration;

use control::model::{Check, CheckState, Kind, Member, Presence, Status};
use control::task::{Task, TaskState};

use crate::render::{address, notes, span};
use crate::screen::members::round_trip;
use crate::screen::text::time;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Detail {
    pub(super) text: String,
    pub(super) fails: bool,
}

/// `tasks` are those of the server that answers.
pub(super) fn details(status: &Status, member: &Member, tasks: &[Task], now_s: u64) -> Vec<Detail> {
    let tasks = tasks.iter().filter(|_| member.name == status.node);
    let checks = member.checks.iter().map(|it| check(it, now_s));
    let jobs = checks.chain(tasks.map(|it| task(it, now_s)));
    let (failing, fine): (Vec<_>, Vec<_>) = jobs.partition(|detail| detail.fails);
    let facts = notes(member).into_iter().chain([link(status, member)]).chain(role(member));
    let facts = facts.map(|text| Detail { text, fails: false });
    // Those of voters are the first reasons on the screen.
    let alarm = member.alarm.iter().filter(|_| member.kind == Kind::Observer);
    let alarm = alarm.map(|alarm| Detail { text: alarm.text.clone(), fails: true });
    alarm.chain(failing).chain(facts).chain(fine).collect()
}

fn check(check: &Check, now_s: u64) -> Detail {
    let does = match check.state {
        CheckState::Waiting => "has no result",
        CheckState::Ok => "succeeds",
        CheckState::Failing => "fails",
    };
    let said = check.said.as_ref().filter(|said| !said.is_empty());
    let said = said.map_or_default(|said| format!(": {said}"));
    let text = format!("check {} {does} since {}{said}", check.name, time(check.since_s, now_s));
    Detail { text, fails: check.state == CheckState::Failing }
}

fn task(task: &Task, now_s: u64) -> Detail {
    let does = match task.state {
        TaskState::Running => "is running",
        TaskState::Waiting => "waits for its next run",
        TaskState::Paused => "is paused",
        TaskState::Off => "is off",
        TaskState::Done => "is done",
    };
    let last = task.started_s.map(|at_s| format!(", last run {}", time(at_s, now_s)));
    let took = task.took_ms.map(|ms| format!(", took {}", span(Duration::from_millis(ms))));
    let said = task.output.last().map_or_default(|said| format!(": {said}"));
    let failed = task.failed.as_ref().map(|why| format!("; it failed: {why}{said}"));
    let more: String = [last, took, failed].into_iter().flatten().collect();
    let text = format!("task {} ({}) {does}{more}", task.name, task.when);
    Detail { text, fails: task.failed.is_some() }
}

fn link(status: &Status, member: &Member) -> String {
    let is = match member.rtt_us {
        _ if member.name == status.node => "this server answers".to_owned(),
        _ if member.presence == Some(Presence::Left) => "stopped in order".to_owned(),
        _ if !member.connected => "not connected".to_owned(),
        Some(us) if member.store.is_some() => format!("answers, round trip {}", round_trip(us)),
        Some(us) => format!("connected, round trip {}", round_trip(us)),
        None => "connected".to_owned(),
    };
    address(member).map_or_else(|| is.clone(), |address| format!("link to {address}: {is}"))
}

fn role(member: &Member) -> Option<String> {
    let role = member.role.as_ref()?;
    let ending = if role.ending { ", which it has to give up" } else { "" };
    Some(format!("role {}, epoch {}{ending}", role.name, role.epoch))
}

#[cfg(test)]
mod tests {
    use control::task::TasksReply;

    use super::*;

    const NOW_S: u64 = 1_790_000_060;

    fn status() -> Status {
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
    }

    fn tasks() -> Vec<Task> {
        let golden = include_str!("../../../control/tests/tasks.json");
        serde_json::from_str::<TasksReply>(golden).expect("golden").tasks
    }

    #[test]
    fn what_fails_comes_first_and_what_is_fine_last() {
        let mut status = status();
        let mut web = status.members[1].checks[0].clone();
        (web.name, web.state) = ("web".to_owned(), CheckState::Failing);
        web.said = Some("curl: (7) Failed to connect".to_owned());
        status.members[1].checks.push(web);
        let details = details(&status, &status.members[1], &tasks(), NOW_S);
        let texts: Vec<&str> = details.iter().map(|detail| detail.text.as_str()).collect();
        assert_eq!(
            texts,
            [
                "check web fails since 14:13:20: curl: (7) Failed to connect",
                "task greet (follower) is done, last run 14:13:20, took 20 ms; it failed: exited \
                 with status 3",
                "held off 34 s, 2 failures: promote failed (10-database exited with status 1 after \
                 140 ms; it wrote: no such table)",
                "link to 10.0.0.2:26770: this server answers",
                "role red, epoch 1790000008",
                "check haproxy succeeds since 14:13:20",
                "task sync (boss) waits for its next run, last run 14:13:20, took 1.2 s",
            ]
        );
        assert_eq!(details.iter().filter(|detail| detail.fails).count(), 2);
    }

    #[test]
    fn tasks_are_shown_only_for_the_server_that_answers() {
        let status = status();
        let details = details(&status, &status.members[0], &tasks(), NOW_S);
        let texts: Vec<&str> = details.iter().map(|detail| detail.text.as_str()).collect();
        let link = "link to 10.0.0.1:26770: connected, round trip <1ms";
        assert_eq!(texts, [link, "role green, epoch 1790000007"]);
    }
}
