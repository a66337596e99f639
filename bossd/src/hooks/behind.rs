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

/// Returns whether a program such as nice(1) executes the file that [`behind`] finds.
pub(super) fn is_executed(program: &Path, arguments: &[String]) -> bool {
    behind(program, arguments).is_some() && read_by(program, arguments).is_none()
}

/// Returns the program that a program such as env(1) or nice(1) starts, with its arguments. In `timeout
/// 5 rm /run/x`, that is `rm`.
fn started_by<'a>(program: &Path, mut words: &'a [String]) -> Option<(&'a Path, &'a [String])> {
    let name = name_of(program.to_str()?);
    let (_, short, long) = STARTERS.iter().find(|(starter, ..)| *starter == name)?;
    let mut lacks_time = name == "timeout";
    loop {
        let word = words.split_off_first()?;
        let has_value = if let Some(option) = word.strip_prefix("--") {
            long.contains(&option)
        } else if let Some(letters) = word.strip_prefix('-') {
            // The value may be in the same word, as in -n5.
            letters.find(|letter| short.contains(letter)).is_some_and(|at| at + 1 == letters.len())
        } else if std::mem::take(&mut lacks_time) || name == "env" && word.contains('=') {
            false
        } else {
            return Some((Path::new(word), words));
        };
        if name == "env" && (word.starts_with("-S") || word.starts_with("--split-string")) {
            // The program is inside of a word.
            return None;
        }
        if has_value {
            words.split_off_first();
        }
    }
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
/// Programs that start the program in their arguments, with their short and long options that take a value.
/// sudo(8) is not among them: the other user may own the script.
const STARTERS: &[(&str, &str, &[&str])] = &[
    ("env", "aCu", &["argv0", "chdir", "unset"]),
    ("nice", "n", &["adjustment"]),
    ("ionice", "cn", &["class", "classdata"]),
    ("nohup", "", &[]),
    ("setsid", "", &[]),
    ("timeout", "ks", &["kill-after", "signal"]),
];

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
            ("/usr/bin/timeout -k 1 --signal KILL 5 /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/ionice -c2 -tn 7 nice -5 /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/env -i -C /ka A=/b /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/timeout 5 rm -f /run/flag", None),
            ("/usr/bin/env touch /run/flag", None),
            ("/usr/bin/env -S touch /run/flag", None),
            ("/usr/bin/nice cp /dev/null /bin/sh /run/flag", None),
            ("/bin/sh -c true", None),
            ("/usr/bin/perl -e 1", None),
            ("/bin/sh", None),
            ("/ka/notify.sh /var/lib/state", None),
        ] {
            assert_eq!(found(line).as_deref(), wanted, "{line}");
        }
    }
}
