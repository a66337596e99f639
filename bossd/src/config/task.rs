//! `[[task]]`: programs that run while a server is boss, or is not.

use std::fmt;
use std::path::Path;

use election::{RoleName, RoleRule, Span};

use super::changes::listed;
use super::check::parse_span_within;
use super::error::quoted;
use super::file::{Table, parse_choice};
use super::health::{UniqueNames, parse_job};
use super::paths::command_line;
use super::problems::Problems;
use super::values::{Mistake, format_span, parse_user};
use crate::account::Account;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TaskConfig {
    /// No other task has this name.
    pub name: String,
    pub when: TaskTime,
    /// The program, by its full path, and its arguments.
    pub argv: Vec<String>,
    pub repeat: Repeat,
    /// The user who runs the program; `None` for the user of bossd.
    pub user: Option<Account>,
}

/// How often a task runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Repeat {
    /// Again this long after the end of the last run.
    Every(Span),
    /// Once, each time that its [`TaskTime`] begins.
    Once,
}

/// When a task runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TaskTime {
    /// While this server is boss: from the end of the promote to the beginning of the demote.
    Boss,
    /// While another server is boss.
    Follower,
    /// While bossd runs.
    Always,
    /// While this server has this role.
    Role(RoleName),
}

/// As it is written in the file.
impl fmt::Display for TaskTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Boss => f.write_str("boss"),
            Self::Follower => f.write_str("follower"),
            Self::Always => f.write_str("always"),
            Self::Role(role) => write!(f, "{ROLE}{role}"),
        }
    }
}

fn parse_when(text: &str, roles: &[RoleRule]) -> Result<TaskTime, Mistake> {
    let Some(name) = text.strip_prefix(ROLE) else {
        let words = [
            ("boss", TaskTime::Boss),
            ("follower", TaskTime::Follower),
            ("always", TaskTime::Always),
        ];
        return parse_choice(text, &words).map_err(|Mistake { message, help }| {
            Mistake::new(message, format!("\"{ROLE}NAME\" with the name of a role, or {help}"))
        });
    };
    if let Some(role) = roles.iter().find(|role| role.name.as_str() == name) {
        return Ok(TaskTime::Role(role.name.clone()));
    }
    let names: Vec<_> = roles.iter().map(|role| role.name.as_str()).collect();
    let help = if names.is_empty() {
        format!("add [[role]] with name = \"{name}\"")
    } else {
        format!("the roles are {}", names.join(", "))
    };
    Err(Mistake::new(format!("there is no role {}", quoted(name)), help))
}

/// Parses the pause between two runs. The error contains the remedy.
pub fn parse_every(text: &str) -> Result<Span, String> {
    within(text).map_err(|Mistake { message, help }| format!("{message}; {help}"))
}

/// Says that there is no task of this name, and which ones there are.
pub fn no_such_task(name: &str, tasks: &[TaskConfig]) -> String {
    let names: Vec<_> = tasks.iter().map(|task| task.name.as_str()).collect();
    if names.is_empty() {
        return format!("there is no task {name}: the configuration has no [[task]]");
    }
    format!("there is no task {name}; there are {}", names.join(", "))
}

/// Formats the pause between two runs as in the file.
pub fn format_every(every: Span) -> String {
    format_span(every)
}

fn within(text: &str) -> Result<Span, Mistake> {
    parse_span_within(text, SHORTEST, LONGEST)
}

pub(super) fn check_tasks(
    tables: &[Table<'_>],
    roles: &[RoleRule],
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Vec<TaskConfig> {
    let mut names = UniqueNames::new("task");
    let checked = tables.iter().filter_map(|table| {
        let name = table.required("name", "\"sync\"", parse_job, problems);
        let name = name.filter(|name| names.is_new(name, problems));
        let when = table.string("when", |text| parse_when(text, roles), problems);
        let argv = check_program(table, directory, problems);
        let repeat = check_repeat(table, problems);
        let user = table.string("user", parse_user, problems);
        Some(TaskConfig {
            name: name?.value.to_owned(),
            when: when.map_or(TaskTime::Boss, |given| given.value),
            argv: argv?,
            repeat: repeat?,
            user: user.map(|given| given.value),
        })
    });
    checked.collect()
}

fn check_program(
    table: &Table<'_>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Option<Vec<String>> {
    let words = table.strings("run", problems);
    let is_missing = table.value("run").is_none();
    if is_missing || words.as_ref().is_some_and(|words| words.value.is_empty()) {
        let help = "write run = [\"/usr/local/bin/sync-once\"]";
        let at = table.place_of("run");
        let wrong = Mistake::new("[[task]] does not say what to run", help);
        problems.add_near(at.as_ref().or(table.at()), wrong);
    }
    command_line(&words?.value, directory, problems)
}

/// Reads `every` or `once`, of which a task needs one.
fn check_repeat(table: &Table<'_>, problems: &mut Problems<'_>) -> Option<Repeat> {
    let before = problems.count();
    let every = table.time("every", within, problems);
    let once = table.boolean("once", problems).filter(|once| once.value);
    if problems.count() > before {
        return None;
    }
    match (every, once) {
        (Some(every), None) => Some(Repeat::Every(every.value)),
        (None, Some(_)) => Some(Repeat::Once),
        (Some(_), Some(once)) => {
            let wrong = Mistake::new("a task with `every` does not run once", "remove one of them");
            problems.add(&once.at, wrong);
            None
        }
        (None, None) => {
            let help =
                "add every = \"10s\", which counts from the end of the last run, or once = true";
            let wrong = Mistake::new("[[task]] does not say how often to run", help);
            problems.add_near(table.at(), wrong);
            None
        }
    }
}

/// The keys of all sections, for the comparison of two configurations.
pub(super) fn values(all: &[TaskConfig]) -> [(&'static str, Option<String>); 6] {
    let of = |value: fn(&TaskConfig) -> Option<String>| {
        listed(all, |task| value(task).map(|value| format!("{}: {value}", task.name)))
    };
    [
        ("task.name", listed(all, |task| Some(task.name.clone()))),
        ("task.when", of(|task| Some(task.when.to_string()))),
        ("task.run", of(|task| Some(task.argv.join(" ")))),
        (
            "task.every",
            of(|task| match task.repeat {
                Repeat::Every(pause) => Some(format_span(pause)),
                Repeat::Once => None,
            }),
        ),
        ("task.once", of(|task| (task.repeat == Repeat::Once).then(|| "true".to_owned()))),
        ("task.user", of(|task| task.user.as_ref().map(Account::to_string))),
    ]
}

/// Before the name of a role.
const ROLE: &str = "role:";
/// For shorter pauses, a program should run all the time.
const SHORTEST: Span = Span::from_millis(100);
/// For longer ones there is cron(8).
const LONGEST: Span = Span::from_secs(24 * 3600);
