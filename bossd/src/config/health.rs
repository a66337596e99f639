//! `[[check]]`: what must work on a server, so that it can be boss.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use election::Span;

use super::address::parse_interface;
use super::changes::listed;
use super::check::parse_span_within;
use super::error::quoted;
use super::file::Table;
use super::paths::{command_line, parse_path};
use super::problems::{Located, Location, Problems};
use super::values::{Mistake, format_span, parse_user};
use crate::account::Account;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CheckConfig {
    /// No other check has this name.
    pub name: String,
    pub kind: CheckKind,
    /// The time between the starts of two looks.
    pub interval: Span,
    /// The time limit of one run.
    pub timeout: Span,
    /// This many looks in a row must succeed before a failing check succeeds again.
    pub rise: u8,
    /// This many looks in a row must fail before the check fails.
    pub fall: u8,
    /// What is added to the priority while the check succeeds (if positive) or fails (if negative).
    /// `None`: a failure keeps this server from being boss.
    pub weight: Option<i16>,
    /// The user who runs the program; `None` for the user of bossd.
    pub user: Option<Account>,
}

/// What a check looks at.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CheckKind {
    /// This program, by its full path, and its arguments: it ends with status 0.
    Run(Vec<String>),
    /// A process with this name exists.
    Process(String),
    /// This systemd unit is active.
    Unit(String),
    /// This file does not exist, or contains only the number 0.
    File(PathBuf),
    /// This network interface is up and has a link.
    Interface(String),
}

impl CheckKind {
    /// The key in the file.
    pub const fn key(&self) -> &'static str {
        match self {
            Self::Run(_) => "run",
            Self::Process(_) => "process",
            Self::Unit(_) => "unit",
            Self::File(_) => "file",
            Self::Interface(_) => "interface",
        }
    }

    /// The value in the file.
    pub fn subject(&self) -> String {
        match self {
            Self::Run(argv) => argv.join(" "),
            Self::Process(name) | Self::Unit(name) | Self::Interface(name) => name.clone(),
            Self::File(path) => path.display().to_string(),
        }
    }
}

pub(super) fn check_checks(
    tables: &[Table<'_>],
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Vec<CheckConfig> {
    let mut names = UniqueNames::new("check");
    let checked = tables.iter().filter_map(|table| {
        let name = table.required("name", "\"web\"", parse_job, problems);
        let name = name.filter(|name| names.is_new(name, problems));
        let kind = check_kind(table, directory, problems);
        let interval = time(table, "interval", SHORTEST_INTERVAL, problems).unwrap_or(INTERVAL);
        let timeout = time(table, "timeout", SHORTEST_TIMEOUT, problems).unwrap_or(interval);
        let mut count = |key| table.integer(key, COUNTS, problems).map_or(1, |given| given.value);
        let (rise, fall) = (count("rise"), count("fall"));
        let weight = check_weight(table, problems);
        let user = table.string("user", parse_user, problems);
        // It would look like a condition on a process.
        if let (Some(user), Some(kind)) = (&user, &kind)
            && !matches!(kind, CheckKind::Run(_))
            && !problems.has_run
        {
            let message = format!("`user` has no effect on a check with `{}`", kind.key());
            problems.add(&user.at, Mistake::new(message, "remove it: it is only for `run`"));
        }
        Some(CheckConfig {
            name: name?.value.to_owned(),
            kind: kind?,
            interval,
            timeout,
            rise,
            fall,
            weight,
            user: user.map(|given| given.value),
        })
    });
    checked.collect()
}

fn time(table: &Table<'_>, key: &str, least: Span, problems: &mut Problems<'_>) -> Option<Span> {
    let given = table.time(key, |text| parse_span_within(text, least, LONGEST), problems);
    given.map(|given| given.value)
}

/// Reads the one key that says what to look at.
fn check_kind(
    table: &Table<'_>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Option<CheckKind> {
    let given: Vec<_> = KINDS.iter().filter_map(|key| Some((*key, table.place_of(key)?))).collect();
    let [(key, at)] = given.as_slice() else {
        let help = "write process = \"nginx\", unit = \"nginx.service\", run = [\"/path/program\"], \
                    file = \"/path\" or interface = \"eth0\"";
        if let Some((key, at)) = given.get(1) {
            let message = format!("a check looks at one thing, and `{key}` is the second");
            problems.add(at, Mistake::new(message, "write another [[check]] for it"));
        } else {
            let wrong = Mistake::new("[[check]] does not say what to look at", help);
            problems.add_near(table.at(), wrong);
        }
        return None;
    };
    match *key {
        "run" => {
            let words = table.strings("run", problems)?.value;
            if words.is_empty() {
                let help = "write run = [\"/usr/bin/curl\", \"-fsS\", \"http://localhost/\"]";
                problems.add(at, Mistake::new("`run` is empty", help));
            }
            command_line(&words, directory, problems).map(CheckKind::Run)
        }
        "process" => {
            let name = table.string("process", parse_process, problems)?.value;
            Some(CheckKind::Process(name.to_owned()))
        }
        "unit" => table.string("unit", parse_unit, problems).map(|it| CheckKind::Unit(it.value)),
        "file" => {
            let path = table.string("file", |text| parse_path(text, directory), problems)?;
            Some(CheckKind::File(path.value))
        }
        _ => {
            let name = table.string("interface", parse_interface, problems)?.value;
            Some(CheckKind::Interface(name.to_owned()))
        }
    }
}

fn parse_process(text: &str) -> Result<&str, Mistake> {
    if (1..=LONGEST_PROCESS).contains(&text.len()) && !text.contains(['/', '\0', '\n']) {
        return Ok(text);
    }
    let help = "write the name of the program without its directory, as ps -e shows it";
    Err(Mistake::new(format!("{} is not the name of a process", quoted(text)), help))
}

/// Parses the name of a systemd unit. Without a type, it is a service.
fn parse_unit(text: &str) -> Result<String, Mistake> {
    let is_known = |char: char| char.is_ascii_alphanumeric() || ":-_.\\@".contains(char);
    let fits = (1..=LONGEST_UNIT).contains(&text.len()) && text.chars().all(is_known);
    if !fits || text.starts_with(['-', '.']) {
        let help = "systemctl list-units shows the names, such as \"nginx.service\"";
        return Err(Mistake::new(format!("{} is not the name of a unit", quoted(text)), help));
    }
    let has_type = control::names::has_unit_type(text);
    Ok(if has_type { text.to_owned() } else { format!("{text}.service") })
}

/// Returns the weight, or `None` if it is not set or zero, which means the same as in keepalived.
fn check_weight(table: &Table<'_>, problems: &mut Problems<'_>) -> Option<i16> {
    let Located { value, at } = table.value("weight")?;
    let number = value.as_integer();
    let number = number.and_then(|it| i16::from_str_radix(it.as_str(), it.radix()).ok());
    let weight = number.filter(|number| number.unsigned_abs() <= MOST_WEIGHT).ok_or_else(|| {
        let message =
            format!("`weight` must be a whole number from -{MOST_WEIGHT} to {MOST_WEIGHT}");
        Mistake::new(message, "write weight = -50, without quotes")
    });
    problems.accept(weight, at).map(|given| given.value).filter(|weight| *weight != 0)
}

/// Parses the name of a check or a task. It is shown in tables and is part of names in the journal.
pub(super) fn parse_job(text: &str) -> Result<&str, Mistake> {
    let is_known = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let fits = (1..=LONGEST_JOB).contains(&text.len()) && text.bytes().all(is_known);
    if fits && text.starts_with(|char: char| char.is_ascii_alphanumeric()) {
        return Ok(text);
    }
    let help = format!("1 to {LONGEST_JOB} letters, digits and . _ -, such as \"web-2\"");
    Err(Mistake::new(format!("{} is not a name", quoted(text)), help))
}

/// The names of checks or tasks, to find one that occurs twice.
pub(super) struct UniqueNames {
    /// What has these names.
    of: &'static str,
    seen: BTreeMap<String, Location>,
}

impl UniqueNames {
    pub(super) fn new(of: &'static str) -> Self {
        Self { of, seen: BTreeMap::new() }
    }

    /// Returns whether the name is new, and there are not too many. Otherwise records the problem.
    pub(super) fn is_new(&mut self, name: &Located<&str>, problems: &mut Problems<'_>) -> bool {
        let of = self.of;
        if let Some(first) = self.seen.get(name.value) {
            let line = problems.line(first);
            let message = format!("the {of} on {line} is already called {}", quoted(name.value));
            problems.add(&name.at, Mistake::new(message, format!("give each {of} its own name")));
            return false;
        }
        if self.seen.len() == MOST_JOBS {
            let message = format!("there are more than {MOST_JOBS} {of}s");
            problems.add(&name.at, Mistake::new(message, "combine some of them in a script"));
            return false;
        }
        self.seen.insert(name.value.to_owned(), name.at.clone());
        true
    }
}

/// The keys of all sections, for the comparison of two configurations.
pub(super) fn values(all: &[CheckConfig]) -> [(&'static str, Option<String>); 12] {
    let of = |value: fn(&CheckConfig) -> Option<String>| {
        listed(all, |check| value(check).map(|value| format!("{}: {value}", check.name)))
    };
    let kind = |key: &str| {
        let checks = all.iter().filter(|check| check.kind.key() == key).cloned();
        listed(&checks.collect::<Vec<_>>(), |it| {
            Some(format!("{}: {}", it.name, it.kind.subject()))
        })
    };
    [
        ("check.name", listed(all, |check| Some(check.name.clone()))),
        ("check.run", kind("run")),
        ("check.process", kind("process")),
        ("check.unit", kind("unit")),
        ("check.file", kind("file")),
        ("check.interface", kind("interface")),
        ("check.interval", of(|check| Some(format_span(check.interval)))),
        ("check.timeout", of(|check| Some(format_span(check.timeout)))),
        ("check.rise", of(|check| Some(check.rise.to_string()))),
        ("check.fall", of(|check| Some(check.fall.to_string()))),
        ("check.weight", of(|check| check.weight.map(|weight| weight.to_string()))),
        ("check.user", of(|check| check.user.as_ref().map(Account::to_string))),
    ]
}

/// The keys that say what to look at.
const KINDS: [&str; 5] = ["run", "process", "unit", "file", "interface"];
/// As in keepalived.
const INTERVAL: Span = Span::from_secs(1);
/// More looks would only cost processor time.
const SHORTEST_INTERVAL: Span = Span::from_millis(100);
/// On a busy host, a program needs this long to start.
const SHORTEST_TIMEOUT: Span = Span::from_millis(10);
const LONGEST: Span = Span::from_secs(3600);
const COUNTS: (u8, u8) = (1, 100);
/// It moves the lowest priority to the highest one.
const MOST_WEIGHT: u16 = 253;
/// Each has its state in the status of every member.
const MOST_JOBS: usize = 32;
const LONGEST_JOB: usize = 32;
/// `NAME_MAX` of the kernel.
const LONGEST_PROCESS: usize = 255;
/// systemd permits no longer names.
const LONGEST_UNIT: usize = 255;

impl CheckConfig {
    /// Returns whether the two differ at most in their weight, which has no effect on their tests.
    pub fn tests_like(&self, other: &Self) -> bool {
        Self { weight: other.weight, ..self.clone() } == *other
    }

    /// Returns the checks for these interfaces of `[[address]]`, except those that are in `given` without
    /// a weight.
    pub fn of_interfaces<'i>(
        interfaces: impl Iterator<Item = &'i String>,
        given: &[Self],
    ) -> Vec<Self> {
        /// Has no effect on a check whose first failure counts.
        const INTERVAL: Span = Span::from_secs(1);
        let decides = |interface: &str| {
            given.iter().any(|check| {
                matches!(&check.kind, CheckKind::Interface(name) if name == interface)
                    && check.weight.is_none()
            })
        };
        // The name is empty if none was found for an address.
        let shown = |interface: &String| {
            if interface.is_empty() { "of [[address]]".to_owned() } else { interface.clone() }
        };
        let check = |interface: &String| Self {
            // No check of the configuration can have this name.
            name: format!("interface {}", shown(interface)),
            kind: CheckKind::Interface(interface.clone()),
            interval: INTERVAL,
            timeout: INTERVAL,
            rise: 1,
            fall: 1,
            weight: None,
            user: None,
        };
        interfaces.filter(|interface| !decides(interface)).map(check).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_without_a_type_is_a_service() {
        for (text, unit) in [
            ("nginx", "nginx.service"),
            ("nginx.service", "nginx.service"),
            ("postgresql@15-main", "postgresql@15-main.service"),
            ("php8.2-fpm", "php8.2-fpm.service"),
            ("srv-data.mount", "srv-data.mount"),
        ] {
            assert_eq!(parse_unit(text), Ok(unit.to_owned()));
        }
        for wrong in ["", "-x", "a b", "a/b", ".service"] {
            assert!(parse_unit(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn names_fit_into_tables_and_the_journal() {
        for good in ["haproxy", "web-2", "a.b_c", "9"] {
            assert_eq!(parse_job(good), Ok(good));
        }
        for wrong in ["", "-a", ".a", "a b", "\u{e4}", &"x".repeat(33)] {
            assert!(parse_job(wrong).is_err(), "{wrong}");
        }
        assert!(parse_process("haproxy").is_ok() && parse_process("/usr/sbin/haproxy").is_err());
    }
}
