//! Finds the script that an interpreter is told to run. A user who can change it decides what runs,
//! as with the program itself.

use std::path::{Path, PathBuf};

/// Returns the script that another program is told to run, for example `/etc/x.sh` in `/bin/sh -e
/// /etc/x.sh`.
pub(super) fn behind(program: &Path, arguments: &[String]) -> Option<PathBuf> {
    read_by(program, arguments).or_else(|| {
        let (program, arguments) = started_by(program, arguments)?;
        behind(program, arguments).or_else(|| program.is_absolute().then(|| program.to_owned()))
    })
}

/// Returns the script only if an interpreter reads it.
pub(super) fn read_by(program: &Path, arguments: &[String]) -> Option<PathBuf> {
    let name = name_of(program.to_str()?);
    if INTERPRETERS.contains(&name) {
        // After these options comes the program text itself, or the name of a module.
        let text = match name {
            "python" => ['c', 'm'],
            _ if SHELLS.contains(&name) => ['c', 'c'],
            _ => ['e', 'r'],
        };
        // Hooks start in the root directory. A shell searches its PATH for a name without a slash.
        let is_path = |word: &&String| word.contains('/') || !SHELLS.contains(&name);
        if let Some(word) = arguments.first().filter(|word| !word.starts_with('-')).filter(is_path)
        {
            return Some(Path::new("/").join(word));
        }
        for word in arguments {
            match word.strip_prefix('-') {
                Some(option) if !option.starts_with('-') && option.contains(text) => return None,
                None if word.starts_with('/') => return Some(word.into()),
                // An option or its value, as in -o pipefail.
                _ => {}
            }
        }
        return None;
    }
    let (program, arguments) = started_by(program, arguments)?;
    read_by(program, arguments)
}

/// Returns whether a program such as nice(1) executes the file that [`behind`] finds. In `timeout 5
/// cat /etc/x`, that file is only an argument.
pub(super) fn is_executed(program: &Path, arguments: &[String]) -> bool {
    let Some(file) = behind(program, arguments) else { return false };
    let is_of_starter = |word: &String| {
        word.starts_with(|first: char| first == '-' || first.is_ascii_digit())
            || word.contains('=')
            || STARTERS.contains(&name_of(word))
    };
    let mut before = arguments.iter().take_while(|word| Path::new(word) != file);
    read_by(program, arguments).is_none() && before.all(is_of_starter)
}

/// Returns the program that a program such as env(1) or nice(1) starts, with its arguments.
fn started_by<'a>(program: &Path, arguments: &'a [String]) -> Option<(&'a Path, &'a [String])> {
    if !STARTERS.contains(&name_of(program.to_str()?)) {
        return None;
    }
    // Options and their values, variables and times may come first.
    let next = arguments.iter().position(|word| {
        let name = name_of(word);
        word.starts_with('/')
            || INTERPRETERS.contains(&name)
            || STARTERS.contains(&name)
            || CHANGE_USER.contains(&name)
    })?;
    Some((Path::new(&arguments[next]), &arguments[next + 1..]))
}

/// Returns the name of a program without its version: python for /usr/bin/python3.11.
fn name_of(program: &str) -> &str {
    let name = program.rsplit('/').next().unwrap_or_default();
    name.trim_end_matches(|char: char| char.is_ascii_digit() || char == '.')
}

const SHELLS: &[&str] = &["sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"];
/// The names without a version.
const INTERPRETERS: &[&str] = &[
    "sh", "ash", "bash", "dash", "ksh", "mksh", "zsh", "python", "perl", "ruby", "php", "lua",
    "node", "tclsh",
];
/// Programs that start the program in their arguments.
const STARTERS: &[&str] = &["env", "nice", "ionice", "nohup", "setsid", "timeout"];
/// Programs that run a script as another user, who may own it.
const CHANGE_USER: &[&str] = &["sudo", "su", "runuser", "setpriv"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_executed_only_if_no_other_program_stands_before_it() {
        for (line, wanted) in [
            ("/usr/bin/nice -n 5 /ka/x.sh up", true),
            ("/usr/bin/env A=b timeout 5s /ka/x.sh", true),
            ("/usr/bin/timeout 5 cat /etc/x", false),
            ("/usr/bin/nice /bin/sh /ka/x.sh", false),
            ("/ka/x.sh /etc/x", false),
        ] {
            let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(is_executed(Path::new(&words[0]), &words[1..]), wanted, "{line}");
        }
    }

    #[test]
    fn the_script_behind_an_interpreter_is_found() {
        let found = |line: &str| {
            let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
            behind(Path::new(&words[0]), &words[1..]).map(|path| path.display().to_string())
        };
        for (line, wanted) in [
            ("/bin/sh /ka/x.sh up", Some("/ka/x.sh")),
            ("/bin/bash -e /ka/x.sh", Some("/ka/x.sh")),
            ("/bin/sh ka/x.sh /ka/state", Some("/ka/x.sh")),
            ("/usr/bin/perl x.pl", Some("/x.pl")),
            ("/usr/bin/python3.11 -u /ka/x.py", Some("/ka/x.py")),
            ("/usr/bin/env python3 /ka/x.py", Some("/ka/x.py")),
            ("/usr/bin/nice -n 5 /ka/x.sh up", Some("/ka/x.sh")),
            ("/usr/bin/timeout 5 /bin/sh /ka/x.sh", Some("/ka/x.sh")),
            ("/bin/bash -o pipefail /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/python3 -W ignore /ka/x.py", Some("/ka/x.py")),
            ("/usr/bin/env python3 -m notify /var/lib/state", None),
            ("/usr/bin/sudo -u deploy /home/deploy/x.sh", None),
            ("/usr/bin/timeout 5 sudo -u deploy /home/deploy/x.sh", None),
            ("/bin/sh -c true", None),
            ("/usr/bin/perl -e 1", None),
            ("/bin/sh", None),
            ("/ka/notify.sh /var/lib/state", None),
        ] {
            assert_eq!(found(line).as_deref(), wanted, "{line}");
        }
    }
}
