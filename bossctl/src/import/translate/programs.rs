//! The scripts and programs that keepalived runs: their user, and what is wrong with them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use keepalived_conf::finding::Kind;
use keepalived_conf::model::{Command, User};
use keepalived_conf::place::Place;

use super::commands::needs_shell;
use super::findings::Findings;
use super::jobs::Site;
use super::secrets;
use crate::import::check_script;
use crate::import::host::Host;

/// Returns the user for a script, as `user` has it; `None` for root, the user of bossd.
pub(super) fn user(
    command: &Command,
    site: &Site<'_>,
    host: &dyn Host,
    findings: &mut Findings,
) -> Option<String> {
    let user = match &command.user {
        Some(User { name, group: None }) => Some(name.clone()),
        Some(User { name, group: Some(group) }) => Some(format!("{name}:{group}")),
        None if site.is_here => {
            let user = has_usual_user(host).then(|| USUAL_USER.to_owned());
            let (has, who) = if user.is_some() { ("the", "that user") } else { ("no", "root") };
            let text = format!(
                "No file names a user for these scripts. This machine has {has} user \
                 {USUAL_USER}, so they run as {who}, as with keepalived."
            );
            findings.add(Kind::Note, text, [command.at.clone()]);
            user
        }
        None => {
            let text = format!(
                "No file names a user for these scripts, so boss runs them as root. keepalived \
                 takes the user {USUAL_USER} if the server has one: then write it into `user`."
            );
            findings.add(Kind::Note, text, [command.at.clone()]);
            None
        }
    };
    user.filter(|user| !["root", "root:root"].contains(&user.as_str()))
}

/// Returns whether this machine has keepalived's own user for scripts.
pub(super) fn has_usual_user(host: &dyn Host) -> bool {
    host.has_user(USUAL_USER)
}

/// Returns the words of a command line, after a look at the script behind them. A check may take as
/// long as `timeout`.
pub(super) fn read(
    command: &Command,
    timeout: Option<Duration>,
    site: &Site<'_>,
    host: &dyn Host,
    findings: &mut Findings,
) -> Vec<String> {
    let argv = with_space(command, host, findings);
    if needs_shell(&argv) {
        let text = format!(
            "keepalived runs no shell: it passes the words for a shell in {} on as arguments. Now \
             a shell runs the line as it was meant.",
            secrets::shown(&argv)
        );
        findings.add(Kind::New, text, [command.at.clone()]);
    }
    if !secrets::find(&argv).is_empty() {
        let text = "An argument looks like a password, and is not copied: write it again, or \
                    better into a file that only root can read.";
        findings.add(Kind::New, text, [command.at.clone()]);
    }
    for remark in check_script::look_at_command(&argv, timeout.is_some()) {
        let text = format!("Look at {}. {}", secrets::shown(&argv), remark.text);
        findings.add(Kind::New, text, [command.at.clone()]);
    }
    let Some(path) = script(&argv) else { return argv };
    let Some(file) = host.file(Path::new(path)) else {
        if site.is_here {
            let text = format!("There is no script {path} on this machine, or it cannot be read.");
            findings.add(Kind::New, text, [command.at.clone()]);
        }
        return argv;
    };
    let first_line = check_script::first_line(&file).filter(|_| path == argv[0]);
    for remark in first_line.into_iter().chain(check_script::look(&file, timeout)) {
        let line = remark.line.map(|line| Place { file: Arc::from(file.path.as_path()), line });
        let text = format!("Look at {path}. {}", remark.text);
        findings.add(Kind::New, text, line.into_iter().chain([command.at.clone()]));
    }
    argv
}

/// Finds out whether the path of a script has a space in it, which keepalived takes for its end.
fn with_space(command: &Command, host: &dyn Host, findings: &mut Findings) -> Vec<String> {
    let argv = &command.argv;
    let [program, next, rest @ ..] = argv.as_slice() else { return argv.clone() };
    let is_script = |word: &str| ENDINGS.iter().any(|ending| word.ends_with(ending));
    let is_doubtful = program.contains('/') && !is_script(program) && !is_runner(program);
    if !is_doubtful || !is_script(next) || next.contains('/') {
        return argv.clone();
    }
    let whole = format!("{program} {next}");
    let exists = |path: &str| host.file(Path::new(path)).is_some();
    if exists(&whole) && !exists(program) {
        let text = format!(
            "keepalived ran `{program}` with the argument `{next}`, but the space belongs to the \
             path {whole}. Now that script runs."
        );
        findings.add(Kind::New, text, [command.at.clone()]);
        return std::iter::once(whole).chain(rest.iter().cloned()).collect();
    }
    let text = format!(
        "keepalived runs `{program}` with the argument `{next}`: quotes around the whole do not \
         keep a space together. If the script is called `{whole}`, write that as one word."
    );
    findings.add(Kind::New, text, [command.at.clone()]);
    argv.clone()
}

/// Returns the path of the script, also behind an interpreter.
fn script(argv: &[String]) -> Option<&str> {
    let words = if is_runner(argv.first()?) { &argv[1..] } else { &argv[..1] };
    words.iter().map(String::as_str).find(|word| word.starts_with('/'))
}

/// Returns whether a program runs the one that an argument names: `/usr/bin/python3`.
fn is_runner(program: &str) -> bool {
    let name = program.rsplit('/').next().unwrap_or_default();
    let is_version = |char: char| char.is_ascii_digit() || char == '.';
    RUNNERS.contains(&name.trim_end_matches(is_version))
}

const USUAL_USER: &str = "keepalived_script";
const ENDINGS: [&str; 6] = [".sh", ".bash", ".py", ".pl", ".rb", ".php"];
const RUNNERS: [&str; 8] = ["sh", "bash", "dash", "python", "perl", "env", "sudo", "timeout"];
