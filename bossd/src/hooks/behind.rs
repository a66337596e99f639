//! Finds the script that an interpreter is told to run. A user who can change it decides what runs,
//! as with the program itself.

use std::path::{Path, PathBuf};

/// Returns the script that another program is told to run, for example `/etc/x.sh` in `/bin/sh -e
/// /etc/x.sh`.
pub(super) fn behind(program: &Path, arguments: &[String]) -> Option<PathBuf> {
    let last = Line::last_of(program, arguments)?;
    let is_started = last.arguments.len() < arguments.len() && last.program.is_absolute();
    last.script().or_else(|| is_started.then(|| last.program.to_owned()))
}

/// Returns the script only if an interpreter reads it.
pub(super) fn read_by(program: &Path, arguments: &[String]) -> Option<PathBuf> {
    Line::last_of(program, arguments)?.script()
}

/// Returns whether a program such as nice(1) executes the file that [`behind`] finds.
pub(super) fn is_executed(program: &Path, arguments: &[String]) -> bool {
    behind(program, arguments).is_some() && read_by(program, arguments).is_none()
}

/// A program with its arguments.
struct Line<'a> {
    program: &'a Path,
    arguments: &'a [String],
    /// It starts in the root directory, as hooks do.
    is_in_root: bool,
}

impl<'a> Line<'a> {
    /// Returns what runs behind all programs such as env(1) or nice(1). In `timeout 5 rm /run/x`, that is
    /// `rm`. Returns `None` if that is not known.
    fn last_of(program: &'a Path, arguments: &'a [String]) -> Option<Self> {
        let mut line = Self { program, arguments, is_in_root: true };
        loop {
            let name = name_of(line.program.to_str()?);
            let Some(starter) = STARTERS.iter().find(|(starter, ..)| *starter == name) else {
                return Some(line);
            };
            line.skip(starter)?;
        }
    }

    /// Removes a starter and its options.
    fn skip(&mut self, &(name, short, long): &Starter) -> Option<()> {
        // A time, a priority or the processors.
        let mut lacks_operand = ["timeout", "chrt", "taskset"].contains(&name);
        loop {
            let word = self.arguments.split_off_first()?;
            let has_value = if let Some(option) = word.strip_prefix("--") {
                !option.is_empty() && long.iter().any(|known| known.starts_with(option))
            } else if let Some(letters) = word.strip_prefix('-') {
                // The value may be in the same word, as in -n5.
                letters
                    .find(|letter| short.contains(letter))
                    .is_some_and(|at| at + 1 == letters.len())
            } else if std::mem::take(&mut lacks_operand) && !word.contains('/')
                || name == "env" && word.contains('=')
            {
                false
            } else {
                self.program = Path::new(word);
                return Some(());
            };
            let is_of_env =
                |short, long| name == "env" && (word.starts_with(short) || word.starts_with(long));
            if is_of_env("-S", "--s")
                && (word != "-S" || self.arguments.first()?.contains(char::is_whitespace))
            {
                // The program is inside of a word.
                return None;
            }
            self.is_in_root &= !is_of_env("-C", "--c");
            if has_value {
                self.arguments.split_off_first();
            }
        }
    }

    /// Returns the script, if the program is an interpreter.
    fn script(&self) -> Option<PathBuf> {
        let name = Some(name_of(self.program.to_str()?)).filter(|it| INTERPRETERS.contains(it))?;
        // Node.js tries several endings, so a name without one may be no file.
        self.script_of(name).filter(|script| name != "node" || script.extension().is_some())
    }

    fn script_of(&self, name: &str) -> Option<PathBuf> {
        // After the first options comes the program text itself, or the name of a module. After the
        // last one comes a path that is not the script.
        let (text, other_path) = match name {
            "python" => (['c', 'm'], None),
            "perl" | "ruby" => (['e', 'r'], Some("-I")),
            "php" => (['e', 'r'], Some("-c")),
            _ if SHELLS.contains(&name) => (['c', 'c'], Some("--rcfile")),
            _ => (['e', 'r'], None),
        };
        // A shell searches its PATH for a name without a slash.
        let is_path = |word: &&String| word.contains('/') || !SHELLS.contains(&name);
        if let Some(word) =
            self.arguments.first().filter(|word| !word.starts_with('-')).filter(is_path)
        {
            return (self.is_in_root || word.starts_with('/')).then(|| Path::new("/").join(word));
        }
        let mut words = self.arguments.iter();
        while let Some(word) = words.next() {
            match word.strip_prefix('-') {
                _ if other_path == Some(word) => _ = words.next(),
                // The rest of such a word is a path, as in -I/usr/share.
                _ if other_path.is_some_and(|option| word.starts_with(option)) => {}
                Some(option) if !option.starts_with('-') && option.contains(text) => return None,
                None if word.starts_with('/') => return Some(word.into()),
                // An option or its value, as in -o pipefail.
                _ => {}
            }
        }
        None
    }
}

/// Returns the name of a program without its version: python for /usr/bin/python3.11. A script may
/// well have the name of a server, such as node1.
fn name_of(program: &str) -> &str {
    let name = program.rsplit('/').next().unwrap_or_default();
    match name.trim_end_matches(|char: char| char.is_ascii_digit() || char == '.') {
        "node" => name,
        plain => plain,
    }
}

/// A program that starts the program in its arguments: its name, and its short and long options that take
/// a value.
type Starter = (&'static str, &'static str, &'static [&'static str]);

const SHELLS: &[&str] = &["sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"];
/// The names without a version.
const INTERPRETERS: &[&str] = &[
    "sh", "ash", "bash", "dash", "ksh", "mksh", "zsh", "python", "perl", "ruby", "php", "lua",
    "node", "tclsh",
];
/// sudo(8) is not among them: the other user may own the script.
const STARTERS: &[Starter] = &[
    ("env", "aCu", &["argv0", "chdir", "unset"]),
    ("nice", "n", &["adjustment"]),
    ("ionice", "cn", &["class", "classdata"]),
    ("nohup", "", &[]),
    ("setsid", "", &[]),
    ("stdbuf", "ieo", &["input", "error", "output"]),
    ("chrt", "DPT", &["sched-deadline", "sched-period", "sched-runtime"]),
    ("taskset", "", &[]),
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
            ("/usr/bin/env -S /bin/sh /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/nice --adjust 5 -- /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/nice taskset -c 0 stdbuf -o L chrt -i 0 bash /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/timeout 5 rm -f /run/flag", None),
            ("/usr/bin/env touch /run/flag", None),
            ("/usr/bin/env -S touch /run/flag", None),
            ("/usr/bin/nice cp /dev/null /bin/sh /run/flag", None),
            ("/usr/bin/perl -I /ka/lib -I/usr/share /ka/x.pl", Some("/ka/x.pl")),
            ("/usr/bin/env -C /ka /bin/sh /ka/x.sh", Some("/ka/x.sh")),
            ("/usr/bin/env -C /ka sh ./x.sh", None),
            ("/usr/bin/node /ka/x.js", Some("/ka/x.js")),
            ("/usr/bin/node /ka/x", None),
            ("/ka/node1 up", None),
            ("/bin/sh -c true", None),
            ("/usr/bin/perl -e 1", None),
            ("/bin/sh", None),
            ("/ka/notify.sh /var/lib/state", None),
        ] {
            assert_eq!(found(line).as_deref(), wanted, "{line}");
        }
    }
}
