//! What an operator changes about a task with `bossctl task`, and the answer.

use control::interface::Done;
use control::task::{ChangeTask, TaskChange};

use super::schedule::Schedule;
use crate::clock;
use crate::config::{TaskTime, format_every, parse_every};

/// A change that was made. The answer also says how long it lasts.
#[derive(Debug)]
pub(super) struct Changed {
    what: String,
    /// What the operator should know besides.
    besides: &'static str,
    /// The command that reverts it. It is missing for a run, which changes nothing that lasts.
    undo: Option<String>,
}

/// Makes the change. An error says why not, and what to do.
pub(super) fn change(schedule: &mut Schedule, asked: &ChangeTask) -> Result<Changed, String> {
    match asked.change {
        TaskChange::Set => set(schedule, asked),
        TaskChange::Pause => Ok(pause(schedule)),
        TaskChange::Resume => Ok(resume(schedule)),
        TaskChange::Run => run(schedule),
    }
}

fn set(schedule: &mut Schedule, asked: &ChangeTask) -> Result<Changed, String> {
    let name = &schedule.config.name;
    let Some(before) = schedule.every() else {
        return Err(format!(
            "{name} runs once, so there is no pause to change: write every = \"10s\" instead of once = \
             true in its section [[task]], and reload the configuration"
        ));
    };
    let asked_ms = asked.every_ms.ok_or("every_ms: missing")?;
    let every = parse_every(&format!("{asked_ms}ms"))?;
    let what = format!("{name} runs every {}", format_every(every));
    let undo = Some(format!("{COMMAND} set {name} --every {}", format_every(before)));
    schedule.change.every_ms = Some(asked_ms);
    schedule.drop_void_change();
    Ok(Changed { what, besides: "", undo })
}

fn pause(schedule: &mut Schedule) -> Changed {
    let name = &schedule.config.name;
    let undo = Some(format!("{COMMAND} resume {name}"));
    let already = if schedule.change.paused { " already" } else { "" };
    let what = format!("{name} is paused{already}");
    let besides = if schedule.is_running() { "; the run that is under way goes on" } else { "" };
    schedule.change.paused = true;
    Changed { what, besides, undo }
}

fn resume(schedule: &mut Schedule) -> Changed {
    let name = &schedule.config.name;
    let undo = Some(format!("{COMMAND} pause {name}"));
    let what = if schedule.change.paused { "is resumed" } else { "is not paused" };
    let what = format!("{name} {what}");
    schedule.change.paused = false;
    Changed { what, besides: "", undo }
}

fn run(schedule: &mut Schedule) -> Result<Changed, String> {
    let name = &schedule.config.name;
    if !schedule.is_on() {
        return Err(match &schedule.config.when {
            TaskTime::Boss => format!(
                "{name} runs only while this server is the boss (when = \"boss\"): run it on the boss"
            ),
            TaskTime::Follower => format!(
                "{name} runs only while another server is the boss (when = \"follower\"): run it on \
                 another server"
            ),
            TaskTime::Always => format!("bossd is starting and does not run {name} yet: try again"),
            TaskTime::Role(role) => format!(
                "{name} runs only while this server has the role {role}: `bossctl status` shows which \
                 server has it"
            ),
        });
    }
    if schedule.is_running() {
        let since = clock::utc(schedule.started_s().unwrap_or_default());
        return Err(format!("{name} is running since {since}, and never runs twice at once"));
    }
    let what = format!("{name} runs now");
    schedule.want_run();
    Ok(Changed { what, besides: "", undo: None })
}

impl Changed {
    /// Returns the answer. `schedule` is that of the task after the change was `saved`, if it was.
    pub(super) fn answer(self, schedule: &Schedule, saved: bool) -> Done {
        let Self { what, besides, undo } = self;
        // This is also so if a saved change was reverted without saving that.
        let ends = undo.is_some() && schedule.change != schedule.saved;
        let until = if ends { ", until bossd restarts" } else { "" };
        let undo = undo.map(|undo| if saved { undo + " --save" } else { undo });
        Done { text: format!("{what}{until}{besides}"), undo, epoch: None }
    }
}

const COMMAND: &str = "bossctl task";

#[cfg(test)]
mod tests {
    use election::Span;

    use super::*;
    use crate::config::{Repeat, TaskConfig};
    use crate::executor::worker::messages::Role;

    fn sync(repeat: Repeat) -> Schedule {
        let (name, argv) = ("sync".to_owned(), vec!["/bin/true".to_owned()]);
        Schedule::new(TaskConfig { name, when: TaskTime::Boss, argv, repeat, user: None })
    }

    fn asked(change: TaskChange, every_ms: Option<u64>) -> ChangeTask {
        ChangeTask { task: "sync".to_owned(), change, every_ms, save: None }
    }

    #[test]
    fn the_answer_says_what_was_done_how_long_it_lasts_and_what_reverts_it() {
        let mut schedule = sync(Repeat::Every(Span::from_secs(10)));
        let mut told = |asked: &ChangeTask, save: bool| {
            let changed = change(&mut schedule, asked).expect("possible");
            if save {
                schedule.saved = schedule.change;
            }
            let done = changed.answer(&schedule, save);
            (done.text, done.undo.unwrap_or_default())
        };
        let set = asked(TaskChange::Set, Some(5_000));
        let (pause, resume) = (asked(TaskChange::Pause, None), asked(TaskChange::Resume, None));
        for (asked, save, text, undo) in [
            (&set, false, "sync runs every 5s, until bossd restarts", "set sync --every 10s"),
            (&set, true, "sync runs every 5s", "set sync --every 5s --save"),
            (&pause, true, "sync is paused", "resume sync --save"),
            (&pause, false, "sync is paused already", "resume sync"),
            // After a restart, it is paused again.
            (&resume, false, "sync is resumed, until bossd restarts", "pause sync"),
            (&resume, true, "sync is not paused", "pause sync --save"),
        ] {
            let undo = format!("{COMMAND} {undo}");
            assert_eq!(told(asked, save), (text.to_owned(), undo));
        }
    }

    #[test]
    fn each_change_that_is_impossible_is_refused_with_the_remedy() {
        let refused = |schedule: &mut Schedule, asked: &ChangeTask| {
            change(schedule, asked).expect_err("impossible")
        };
        let mut once = sync(Repeat::Once);
        let set = |every_ms| asked(TaskChange::Set, Some(every_ms));
        assert!(refused(&mut once, &set(5_000)).contains("write every = \"10s\" instead of once"));
        let mut every = sync(Repeat::Every(Span::from_secs(10)));
        assert!(refused(&mut every, &set(99)).contains("from 100ms to 24h"));
        let run = asked(TaskChange::Run, None);
        every.set_role(Role::Follower);
        assert!(refused(&mut every, &run).contains("when = \"boss\""));
        every.set_role(Role::Boss);
        every.begin(1_790_000_000);
        let text = refused(&mut every, &run);
        assert!(text.starts_with("sync is running since 2026-09-21 14:13:20 UTC"), "{text}");
    }
}
