//! The scripts that keepalived calls at a change of state: sections `[[keepalived]]`, or a hook if
//! they are the whole job.

use control::report::TO_FILL_IN;
use keepalived_conf::finding::Kind;
use keepalived_conf::model::{Command, Fifo, Scripts};
use keepalived_conf::place::Place;

use super::commands::{joined, meant, meant_with_arguments, quoted};
use super::findings::Findings;
use super::hook::{self, all_are_tried, all_must_succeed};
use super::jobs::{Job, Share};
use super::toml::{Section, Spread, Value};
use super::{programs, secrets};
use crate::import::host::Host;

/// An instance or a group that calls scripts.
struct Caller<'s> {
    /// The key in `[[keepalived]]`.
    key: &'static str,
    /// The first argument of the general script.
    word: &'static str,
    name: &'s str,
    scripts: &'s Scripts,
}

/// A script as cluster.toml has it.
struct Script {
    run: String,
    user: Option<String>,
}

/// Returns the sections `[[keepalived]]` of all servers. A pipe has one reader, so only one cluster
/// `reads_pipes`.
pub(super) fn sections(
    job: &Job<'_>,
    reads_pipes: bool,
    host: &dyn Host,
    findings: &mut Findings,
) -> Spread {
    // Otherwise the scripts are a hook.
    let has_addresses = job.has_addresses();
    let mut places = Vec::new();
    let all = job.shares.iter().map(|share| {
        let mut sections = Vec::new();
        for caller in callers(share) {
            let scripts = if has_addresses { caller.keys() } else { Vec::new() };
            places.extend(scripts.iter().map(|(_, command)| command.at.clone()));
            let scripts = scripts.into_iter().map(|(key, command)| {
                let how = if key == "notify" { meant_with_arguments } else { meant };
                (key, Script::of(command, how, share, host, findings))
            });
            let scripts: Vec<_> = scripts.collect();
            let pipe = share.site.server.fifos.first();
            if scripts.is_empty() && pipe.is_none() {
                continue;
            }
            if has_addresses {
                tell_missing_backup(&caller, findings);
            }
            let section = with_scripts(caller.section(), scripts);
            let is_reader = reads_pipes && sections.is_empty();
            let reader = pipe.and_then(|pipe| pipe.reader.as_ref()).filter(|_| is_reader);
            let reader = reader.map(|reader| {
                Script::of(reader, meant_with_arguments, share, host, findings).value()
            });
            let section = section.with_some("notify-fifo", pipe.map(|pipe| pipe.path.clone()));
            sections.push(section.with_some("notify-fifo-script", reader));
        }
        tell_pipes(&share.site.server.fifos, reads_pipes, findings);
        sections
    });
    let all = Spread::of(all.collect());
    if !places.is_empty() {
        let text = "keepalived does not wait for the scripts that it calls at a change of state. \
                    boss does: if the one for MASTER fails, another server takes over. If the one \
                    for BACKUP fails, the job counts as still running: it must exit with 0 once \
                    the job has ended. As before, the address is already there when they run. If \
                    some work must be done first, let a `promote` hook do it and then set the \
                    address itself, in place of `[[address]]` (man boss-hooks).";
        findings.add(Kind::New, text, places);
    }
    all
}

/// Adds scripts. A user that all of them have is written once.
fn with_scripts(section: Section, scripts: Vec<(&'static str, Script)>) -> Section {
    let user = scripts.first().and_then(|(_, first)| first.user.clone());
    let user = user.filter(|user| scripts.iter().all(|(_, it)| it.user.as_ref() == Some(user)));
    let section = section.with_some("user", user.clone());
    scripts.into_iter().fold(section, |section, (key, script)| {
        let own = script.user.filter(|_| user.is_none());
        section.with(key, Script { run: script.run, user: own }.value())
    })
}

/// With `nopreempt`, a master of keepalived seldom ends without a fault or a stop. A boss often does.
fn tell_missing_backup(Caller { name, scripts, .. }: &Caller<'_>, findings: &mut Findings) {
    let is_missing = scripts.master.is_some() && scripts.backup.is_none() && scripts.any.is_none();
    if let Some(command) = to_stop(scripts).filter(|_| is_missing) {
        let text = format!(
            "`{name}` has no script for BACKUP. A boss that is cut off, drained or resigns becomes \
             BACKUP, and this script does not run then. If it ends what the script for MASTER has \
             started, that would run on two servers: also name it as `notify-backup`."
        );
        findings.add(Kind::New, text, [command.at.clone()]);
    }
}

/// There is one pipe in each section.
fn tell_pipes(pipes: &[Fifo], reads_pipes: bool, findings: &mut Findings) {
    if let Some(pipe) = pipes.first().filter(|pipe| pipe.reader.is_some() && !reads_pipes) {
        let text = format!(
            "All clusters write to {}, but only the first one runs its reader. Stop that cluster \
             last, or the reader misses lines of the others.",
            pipe.path
        );
        findings.add(Kind::New, text, [pipe.at.clone()]);
    }
    for pipe in pipes.iter().skip(1).filter(|pipe| pipe.path != pipes[0].path) {
        let text = format!(
            "boss writes to one pipe only, {}. Nothing comes through {} any more.",
            pipes[0].path, pipe.path
        );
        findings.add(Kind::Lost, text, [pipe.at.clone()]);
    }
}

fn callers<'s>(share: &Share<'s>) -> Vec<Caller<'s>> {
    let instances = share.instances.iter().map(|it| Caller {
        key: "instance",
        word: "INSTANCE",
        name: &it.name,
        scripts: &it.scripts,
    });
    let groups = share.groups.iter().map(|it| Caller {
        key: "group",
        word: "GROUP",
        name: &it.name,
        scripts: &it.scripts,
    });
    instances.chain(groups).collect()
}

impl<'s> Caller<'s> {
    fn section(&self) -> Section {
        let name = self.name.char_indices().take_while(|(at, char)| at + char.len_utf8() <= 63);
        Section::new("[[keepalived]]")
            .with(self.key, name.map(|(_, char)| char).collect::<String>())
    }

    /// Returns the scripts with their keys.
    fn keys(&self) -> Vec<(&'static str, &'s Command)> {
        let Scripts { any, master, backup, fault, stop, reassert } = self.scripts;
        let keys = [
            ("notify", any),
            ("notify-master", master),
            ("notify-backup", backup),
            ("notify-fault", fault),
            ("notify-stop", stop),
            ("notify-master-rx-lower-pri", reassert),
        ];
        keys.into_iter().filter_map(|(key, command)| Some((key, command.as_ref()?))).collect()
    }
}

/// Makes the command that was meant out of the words of a script.
type Meaning = fn(&[String]) -> Vec<String>;

impl Script {
    fn of(
        command: &Command,
        how: Meaning,
        share: &Share<'_>,
        host: &dyn Host,
        findings: &mut Findings,
    ) -> Self {
        let argv = how(&programs::read(command, None, share.site, host, findings));
        let user = programs::user(command, share.site, host, findings);
        if secrets::find(&argv).is_empty() {
            return Self { run: joined(&argv), user };
        }
        let run = format!(
            "{TO_FILL_IN}{} with its arguments, one of which has a password; it runs as {}",
            argv[0],
            user.as_deref().unwrap_or("root")
        );
        Self { run, user: None }
    }

    fn value(self) -> Value {
        match self.user {
            Some(user) => Value::Script { run: self.run, user },
            None => Value::Text(self.run),
        }
    }
}

/// Returns the name of the hook that runs the scripts of a job without addresses, and the hook.
pub(super) fn hook(
    job: &Job<'_>,
    host: &dyn Host,
    findings: &mut Findings,
) -> Option<(String, String)> {
    let all = job.shares.iter().flat_map(callers).flat_map(|caller| caller.keys());
    let places: Vec<Place> = all.map(|(_, command)| command.at.clone()).collect();
    if places.is_empty() || job.has_addresses() {
        return None;
    }
    let name = format!("50-{}", job.name);
    let all = job.shares.iter().map(|share| hook_of(share, host, findings)).collect();
    let text = hook::of_first(&name, job, all, &places, findings)?;
    let told = format!(
        "`{}` has no virtual address, so its scripts are the job. Now they are the hook {name}: if \
         one fails in `promote`, another server takes over, and the next boss waits for the end of \
         `demote`.",
        job.shares[0].instances[0].name
    );
    findings.add(Kind::New, told, places.clone());
    let is_told = |it: &Caller<'_>| it.scripts.backup.is_some() || it.scripts.any.is_some();
    if job.shares.iter().flat_map(callers).any(|caller| is_told(&caller)) {
        let told = format!(
            "The hook {name} tells BACKUP only when its server gives up the job: not at the start, and \
             not after a fault. If the scripts need that, add the events `follow` and `recover`."
        );
        findings.add(Kind::Lost, told, places.clone());
    }
    let told = "A server that is cut off has 0.8 seconds for `demote` (`fence-window`), but a call \
                to a provider can take longer. Measure it and set `fence-window`: `bossd --check` \
                says how much time hooks have, and `bossctl hooks run demote --dry-run` which ones \
                run.";
    findings.add(Kind::New, told, places);
    Some((name, text))
}

/// Returns the hook of one server.
fn hook_of(share: &Share<'_>, host: &dyn Host, findings: &mut Findings) -> Option<String> {
    let callers = callers(share);
    let mut lines = |state: &str, choose: fn(&Scripts) -> Option<&Command>| {
        let mut lines = Vec::new();
        for Caller { word, name, scripts, .. } in &callers {
            let own = choose(scripts).map(|command| line(command, meant, share, host, findings));
            let general = scripts.any.as_ref().filter(|_| !state.is_empty());
            let general = general.map(|command| {
                let line = line(command, meant_with_arguments, share, host, findings);
                let priority = if *word == "GROUP" { "0" } else { "\"$BOSS_PRIORITY\"" };
                format!("{line} {word} {} {state} {priority}", quoted(name))
            });
            lines.extend(own.into_iter().chain(general));
        }
        if state == "MASTER" { all_must_succeed(lines) } else { all_are_tried(lines) }
    };
    let promote = lines("MASTER", |scripts| scripts.master.as_ref());
    let demote = lines("BACKUP", to_stop);
    let reassert = lines("", |scripts| scripts.reassert.as_ref());
    let mut fault =
        lines("FAULT", |scripts| scripts.fault.as_ref().filter(|it| is_new(it, scripts)));
    let stop = lines("STOP", |scripts| scripts.stop.as_ref().filter(|it| is_new(it, scripts)));
    if !fault.is_empty() {
        // The event also comes while the job must go on.
        fault.insert(0, "[ \"$BOSS_STATE\" = FAULT ] || exit 0".to_owned());
    }
    let events = [
        ("promote", promote),
        ("demote", demote),
        ("reassert", reassert),
        ("fault", fault),
        ("stop", stop),
    ];
    let comment = "Runs the scripts that are the job. The next boss starts when demote has ended.";
    let is_empty = events.iter().all(|(_, lines)| lines.is_empty());
    (!is_empty).then(|| hook::text(comment, &events))
}

/// Returns the script that ends the job.
fn to_stop(scripts: &Scripts) -> Option<&Command> {
    scripts.backup.as_ref().or(scripts.fault.as_ref()).or(scripts.stop.as_ref())
}

/// Returns whether a script does more than the one that has already ended the job.
fn is_new(command: &Command, scripts: &Scripts) -> bool {
    to_stop(scripts).is_none_or(|first| first.argv != command.argv)
}

/// Returns the line of a hook that runs a script as its user.
fn line(
    command: &Command,
    how: Meaning,
    share: &Share<'_>,
    host: &dyn Host,
    findings: &mut Findings,
) -> String {
    let Script { run, user } = Script::of(command, how, share, host, findings);
    if run.starts_with(TO_FILL_IN) {
        return format!("{{ echo {} >&2; false; }}", quoted(&run));
    }
    let Some(account) = user else { return run };
    let (user, group) = match account.split_once(':').unwrap_or((&account, "")) {
        (user, "") => (user, format!("\"$(id -g {})\"", quoted(user))),
        (user, group) => (user, quoted(group)),
    };
    // As in keepalived, the script has no other groups. `runuser` would also reset the limit by which bossd
    // recognizes its daemons.
    format!("setpriv --reuid {} --regid {group} --clear-groups -- {run}", quoted(user))
}
