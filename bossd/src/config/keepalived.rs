//! `[keepalived]`: notify scripts that were written for keepalived, with the names of its
//! configuration. There is one section for each of its instances and groups, or a single one.

use std::path::{Path, PathBuf};

use election::Span;

use super::error::quoted;
use super::file::Table;
use super::paths::parse_path;
use super::problems::Problems;
use super::script::{Script, read_script};
use super::task::{Repeat, TaskConfig, TaskTime};
use super::values::{Mistake, parse_user};
use crate::account::Account;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeepalivedConfig {
    /// In the order of the files.
    pub sections: Vec<KeepalivedSection>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeepalivedSection {
    pub subject: InstanceOrGroup,
    /// Ends the names of everything that this section calls. Empty for the first one.
    pub suffix: String,
    /// The user of the scripts that have none themselves; `None` for the user of bossd.
    pub user: Option<Account>,
    /// Called at every change of state, after the scripts for that state.
    pub notify: Option<Script>,
    /// Called when this node becomes boss.
    pub master: Option<Script>,
    /// Called when this node stops being boss, or follows.
    pub backup: Option<Script>,
    /// Called when this node's health keeps it from being boss.
    pub fault: Option<Script>,
    /// Called when the daemon stops.
    pub stop: Option<Script>,
    /// Called when this node is still boss, but something that it has set up may be missing.
    pub reassert: Option<Script>,
    /// A named pipe, which gets a line for each change.
    pub pipe: Option<PathBuf>,
    /// The program that reads the pipe.
    pub reader: Option<Script>,
}

/// What the general script and the pipe are told about: an instance or a group of keepalived.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct InstanceOrGroup {
    pub is_group: bool,
    pub name: String,
}

impl KeepalivedConfig {
    /// Every script that an event can call.
    pub fn scripts(&self) -> impl Iterator<Item = &Script> {
        self.sections.iter().flat_map(KeepalivedSection::scripts)
    }

    /// Returns the programs that read the pipes. Each runs as long as bossd does.
    pub(super) fn readers(&self) -> Vec<TaskConfig> {
        let mut readers = Vec::<TaskConfig>::new();
        for section in &self.sections {
            let (Some(pipe), Some(reader)) = (&section.pipe, &section.reader) else { continue };
            let command = [reader.path.display().to_string()].into_iter();
            let command = command.chain(reader.arguments.iter().cloned());
            let argv: Vec<_> = command.chain([pipe.display().to_string()]).collect();
            // Several sections can have the same pipe.
            if readers.iter().all(|known| known.argv != argv) {
                readers.push(TaskConfig {
                    name: format!("{READER}{}", section.subject.tidied()),
                    when: TaskTime::Always,
                    argv,
                    repeat: Repeat::Every(BETWEEN_READERS),
                    user: reader.user.clone(),
                });
            }
        }
        readers
    }
}

impl KeepalivedSection {
    /// Returns whether a script hears of MASTER, and none of its end.
    pub const fn misses_end_of_master(&self) -> bool {
        self.master.is_some() && self.backup.is_none() && self.notify.is_none()
    }

    /// Every script that an event can call, those for one state first.
    fn scripts(&self) -> impl Iterator<Item = &Script> {
        let Self { notify, master, backup, fault, stop, reassert, .. } = self;
        [master, backup, fault, stop, reassert, notify].into_iter().flatten()
    }
}

impl TaskConfig {
    /// Returns whether this is a program that reads a pipe of `[keepalived]`. No `[[task]]` can have
    /// such a name.
    pub fn is_reader(&self) -> bool {
        self.name.starts_with(READER)
    }
}

impl InstanceOrGroup {
    /// Returns the word that keepalived has for it.
    pub const fn kind(&self) -> &'static str {
        if self.is_group { "GROUP" } else { "INSTANCE" }
    }

    /// Returns the priority that is told with it. Groups have none.
    pub const fn priority(&self, own: u8) -> u8 {
        if self.is_group { 0 } else { own }
    }

    /// Returns a name that can be a part of the names of hooks and tasks.
    fn tidied(&self) -> String {
        let is_plain = |char: char| char.is_alphanumeric() || char == '_';
        let name = self.name.chars().map(|char| if is_plain(char) { char } else { '-' });
        let group = if self.is_group { "group-" } else { "" };
        group.chars().chain(name).collect()
    }
}

/// Checks the sections. The default instance is the name of the cluster.
pub(super) fn check_keepalived(
    tables: &[Table<'_>],
    cluster: Option<&str>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> KeepalivedConfig {
    let mut config = KeepalivedConfig::default();
    for (index, table) in tables.iter().enumerate() {
        if index == MOST_SECTIONS {
            let wrong = Mistake::new(
                format!("there are more than {MOST_SECTIONS} sections [[keepalived]]"),
                "call the scripts of several instances from one script",
            );
            problems.add_near(table.at(), wrong);
            break;
        }
        let section = check_section(table, index == 0, cluster, directory, problems);
        if let Some(wrong) = contradiction(&config.sections, &section) {
            problems.add_near(table.at(), wrong);
        }
        config.sections.push(section);
    }
    config
}

fn check_section(
    table: &Table<'_>,
    is_first: bool,
    cluster: Option<&str>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> KeepalivedSection {
    let subject = check_subject(table, cluster, problems);
    let suffix = if is_first { String::new() } else { format!("@{}", subject.tidied()) };
    let user = table.string("user", parse_user, problems).map(|given| given.value);
    let mut script = |key: &str| {
        let Script { name, path, arguments, user: own } =
            read_script(table, key, directory, problems)?;
        let user = own.or_else(|| user.clone());
        Some(Script { name: format!("{name}{suffix}"), path, arguments, user })
    };
    let (notify, master, backup) =
        (script("notify"), script("notify-master"), script("notify-backup"));
    let (fault, stop) = (script("notify-fault"), script("notify-stop"));
    let (reassert, reader) = (script("notify-master-rx-lower-pri"), script("notify-fifo-script"));
    let pipe = table.string("notify-fifo", |text| parse_path(text, directory), problems);
    if let (Some(at), None) = (table.place_of("notify-fifo-script"), table.value("notify-fifo")) {
        let help = "add notify-fifo = \"/run/keepalived/notify\"";
        let wrong = Mistake::new("`notify-fifo-script` has no `notify-fifo` to read", help);
        problems.add(&at, wrong);
    }
    let pipe = pipe.map(|given| given.value);
    KeepalivedSection {
        subject,
        suffix,
        user,
        notify,
        master,
        backup,
        fault,
        stop,
        reassert,
        pipe,
        reader,
    }
}

fn check_subject(
    table: &Table<'_>,
    cluster: Option<&str>,
    problems: &mut Problems<'_>,
) -> InstanceOrGroup {
    let instance = table.string("instance", parse_subject, problems);
    let group = table.string("group", parse_subject, problems);
    if let (Some(_), Some(at)) = (table.value("instance"), table.place_of("group")) {
        let help = "remove one of them, and write another [[keepalived]] for it";
        let message = "a section is about an instance or a group, not about both";
        problems.add(&at, Mistake::new(message, help));
    }
    let is_group = group.is_some();
    let given = group.or(instance).map(|given| given.value);
    InstanceOrGroup { is_group, name: given.or(cluster).unwrap_or_default().to_owned() }
}

fn parse_subject(text: &str) -> Result<&str, Mistake> {
    let fits = !text.is_empty() && text.len() <= 63 && !text.contains(char::is_control);
    let help = "write the name as in keepalived.conf, for example \"VI_1\"";
    fits.then_some(text)
        .ok_or_else(|| Mistake::new(format!("{} is not a name", quoted(text)), help))
}

/// Returns why a section cannot stand beside the earlier ones.
fn contradiction(earlier: &[KeepalivedSection], section: &KeepalivedSection) -> Option<Mistake> {
    let name = quoted(&section.subject.name);
    if earlier.iter().any(|other| other.subject.tidied() == section.subject.tidied()) {
        let message = format!("there is already a section [[keepalived]] for {name}");
        let help = "merge the two, or give this one another `instance` or `group`";
        return Some(Mistake::new(message, help));
    }
    let reader = section.reader.as_ref()?;
    let command = |script: &Script| (script.path.clone(), script.arguments.clone());
    let is_another =
        |other: &Script| command(other) != command(reader) || other.user != reader.user;
    let same_pipe = earlier.iter().filter(|other| other.pipe == section.pipe);
    let has_another = same_pipe.filter_map(|other| other.reader.as_ref()).any(is_another);
    has_another.then(|| {
        let message = format!("the `notify-fifo` of {name} has two readers, but each line has one");
        Mistake::new(message, "write the same `notify-fifo-script`, or another `notify-fifo`")
    })
}

/// The keys of all sections, for the comparison of two configurations. Values of later sections have
/// the name of their section.
pub(super) fn values(config: &KeepalivedConfig) -> [(&'static str, Option<String>); 11] {
    let joined = |all: Vec<String>| (!all.is_empty()).then(|| all.join("; "));
    let sections = || config.sections.iter();
    let names = |are_groups: bool| {
        let some = sections().filter(|section| section.subject.is_group == are_groups);
        joined(some.map(|section| section.subject.name.clone()).collect())
    };
    let of = |value: fn(&KeepalivedSection) -> Option<String>| {
        let with_owner = |section: &KeepalivedSection| {
            let (value, name) = (value(section)?, &section.subject.name);
            Some(if section.suffix.is_empty() { value } else { format!("{name}: {value}") })
        };
        joined(sections().filter_map(with_owner).collect())
    };
    [
        ("keepalived.instance", names(false)),
        ("keepalived.group", names(true)),
        ("keepalived.user", of(|it| it.user.as_ref().map(Account::to_string))),
        ("keepalived.notify", of(|it| it.command(it.notify.as_ref()))),
        ("keepalived.notify-master", of(|it| it.command(it.master.as_ref()))),
        ("keepalived.notify-backup", of(|it| it.command(it.backup.as_ref()))),
        ("keepalived.notify-fault", of(|it| it.command(it.fault.as_ref()))),
        ("keepalived.notify-stop", of(|it| it.command(it.stop.as_ref()))),
        ("keepalived.notify-master-rx-lower-pri", of(|it| it.command(it.reassert.as_ref()))),
        ("keepalived.notify-fifo", of(|it| Some(it.pipe.as_ref()?.display().to_string()))),
        ("keepalived.notify-fifo-script", of(|it| it.command(it.reader.as_ref()))),
    ]
}

impl KeepalivedSection {
    /// Returns the command of a script, with its user if it has its own one.
    fn command(&self, script: Option<&Script>) -> Option<String> {
        let script = script?;
        let words = std::iter::once(script.path.display().to_string());
        let words: Vec<_> = words.chain(script.arguments.clone()).collect();
        let own = script.user.as_ref().filter(|user| self.user.as_ref() != Some(*user));
        let user = own.map_or_default(|user| format!(" as {user}"));
        Some(words.join(" ") + &user)
    }
}

/// Begins the names of the tasks that read pipes. The name of a `[[task]]` has no `@`.
const READER: &str = "notify-fifo-script@";
/// A reader that ends at once must not keep the processor busy.
const BETWEEN_READERS: Span = Span::from_secs(1);
/// Their scripts run one after the other, also in an urgent demote.
const MOST_SECTIONS: usize = 32;
