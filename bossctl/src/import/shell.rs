//! Reads shell scripts line by line, well enough to find a few commands in them. It does not know
//! what a variable contains, or which branch is taken.

use std::time::Duration;

/// A line without its comment.
#[derive(Debug)]
pub(super) struct Line<'t> {
    /// Counted from 1.
    pub(super) number: usize,
    text: &'t str,
    /// The words of each command, at least one.
    commands: Vec<Vec<&'t str>>,
}

impl<'t> Line<'t> {
    /// Returns the lines of a script; none if it is a program, or for another interpreter.
    pub(super) fn all(text: &'t str) -> Vec<Self> {
        let first = text.lines().next().unwrap_or_default();
        let is_for_a_shell = match first.strip_prefix("#!") {
            Some(program) => program.split_whitespace().any(|word| SHELLS.contains(&base(word))),
            None => !text.contains(['\0', char::REPLACEMENT_CHARACTER]),
        };
        let lines = text.lines().filter(|_| is_for_a_shell).zip(1..);
        lines
            .map(|(line, number)| {
                let text = without_comment(line);
                let commands = text.split(BETWEEN_COMMANDS).map(command);
                let commands = commands.filter(|words| is_command(words)).collect();
                Self { number, text, commands }
            })
            .collect()
    }

    /// Returns whether the service keepalived gets one of these orders, as in `systemctl stop
    /// keepalived`.
    pub(super) fn tells_keepalived(&self, orders: &[&str]) -> bool {
        self.commands.iter().any(|words| {
            let is_about_it = match base(words[0]) {
                "systemctl" | "service" | "rc-service" | "invoke-rc.d" => {
                    words.iter().any(|word| ["keepalived", "keepalived.service"].contains(word))
                }
                "keepalived" => words[0].contains("/init.d/"),
                _ => false,
            };
            is_about_it && words.iter().any(|word| orders.contains(word))
        })
    }

    /// Returns whether keepalived gets a signal that ends it.
    pub(super) fn kills_keepalived(&self) -> bool {
        self.commands.iter().any(|words| {
            let is_about_it = match base(words[0]) {
                "killall" | "pkill" => words.iter().any(|word| word.contains("keepalived")),
                // The process id comes from another command of the line.
                "kill" => self.text.contains("keepalived"),
                _ => false,
            };
            is_about_it && !words.iter().any(|word| HARMLESS_SIGNALS.contains(word))
        })
    }

    /// Returns whether a process stays behind: a well-known daemon, or a command in the background.
    pub(super) fn starts_daemon(&self) -> bool {
        let is_start = |words: &Vec<&str>| {
            let asks = |word: &&str| match base(words[0]) {
                "haproxy" => ["-c", "-v", "-vv"].contains(word),
                _ => ["-t", "-T", "-s", "-v", "-V"].contains(word),
            };
            // In a pattern such as 'apache|nginx', the name looks like a command.
            let is_in_pattern = self.text.contains(&format!("|{}", words[0]));
            DAEMONS.contains(&base(words[0])) && !words.iter().any(asks) && !is_in_pattern
        };
        let end = self.text.trim_end();
        self.commands.iter().any(is_start) || (end.ends_with('&') && !end.ends_with("&&"))
    }

    /// Returns whether the script ends here with a status other than 0.
    pub(super) fn fails(&self) -> bool {
        self.ends().any(|status| status.is_some_and(|status| !["0", "$?"].contains(&status)))
    }

    /// Returns whether a failure here can become the status of the script, before its end.
    pub(super) fn can_fail(&self) -> bool {
        let is_option = |word: &&str| word.starts_with('-') && word.contains('e');
        let is_strict = |words: &[&str]| {
            words[0] == "set" && words.iter().any(|word| is_option(word) || *word == "errexit")
        };
        self.ends().any(|status| status != Some("0"))
            || self.commands.iter().any(|words| is_strict(words) || words[0] == "false")
    }

    /// Returns the name of the last command.
    pub(super) fn last(&self) -> Option<&'t str> {
        self.commands.last().map(|words| base(words[0]))
    }

    /// Returns how long the commands `sleep` take.
    pub(super) fn sleeps(&self) -> Duration {
        let sleeps = self.commands.iter().filter(|words| base(words[0]) == "sleep");
        let times = sleeps.flat_map(|words| &words[1..]).filter_map(|word| duration(word));
        times.fold(Duration::ZERO, Duration::saturating_add)
    }

    /// Returns the status of each `exit` and `return`; `None` for that of the command before.
    fn ends(&self) -> impl Iterator<Item = Option<&'t str>> {
        let ends = self.commands.iter().filter(|words| ["exit", "return"].contains(&words[0]));
        ends.map(|words| words.get(1).copied())
    }
}

fn without_comment(line: &str) -> &str {
    let begins = |(at, _): &(usize, &str)| {
        let before = &line[..*at];
        before.is_empty() || before.ends_with(char::is_whitespace)
    };
    line.match_indices('#').find(begins).map_or(line, |(at, _)| &line[..at])
}

/// Returns the words of a command without quotes, and without what only leads to it.
fn command(text: &str) -> Vec<&str> {
    let words = text.split_whitespace().map(|word| word.trim_matches(['"', '\'']));
    words.filter(|word| !word.is_empty()).skip_while(|word| BEFORE.contains(&base(word))).collect()
}

/// Returns whether this is more than the end of a redirection or of a test, such as the `1` of
/// `2>&1`.
fn is_command(words: &[&str]) -> bool {
    let is_rest = |char: char| char.is_ascii_digit() || "<>-]".contains(char);
    words.first().is_some_and(|word| *word != "$" && !word.starts_with(is_rest))
}

fn base(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// Parses the argument of `sleep`: `2`, `0.5` or `1m`.
fn duration(text: &str) -> Option<Duration> {
    let units = [("s", 1.0), ("m", 60.0), ("h", 3600.0), ("", 1.0)];
    let (number, unit) =
        units.iter().find_map(|(unit, seconds)| Some((text.strip_suffix(*unit)?, seconds)))?;
    Duration::try_from_secs_f64(number.parse::<f64>().ok()? * unit).ok()
}

const SHELLS: [&str; 6] = ["sh", "bash", "dash", "ash", "ksh", "zsh"];
/// Programs that put themselves, or another one, into the background.
const DAEMONS: [&str; 7] =
    ["nginx", "haproxy", "httpd", "redis-server", "mysqld_safe", "setsid", "start-stop-daemon"];
const BETWEEN_COMMANDS: [char; 8] = [';', '&', '|', '(', ')', '`', '{', '}'];
/// Words of the shell, and programs that run another one.
const BEFORE: [&str; 20] = [
    "if", "then", "elif", "else", "fi", "while", "until", "do", "done", "esac", "!", "sudo",
    "exec", "nohup", "command", "xargs", "sh", "bash", "-c", "-r",
];
/// They only ask whether it runs, or make it read its files or write its state.
const HARMLESS_SIGNALS: [&str; 10] =
    ["-0", "-1", "-10", "-12", "-HUP", "-SIGHUP", "-USR1", "-SIGUSR1", "-USR2", "-SIGUSR2"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_found_behind_the_words_of_the_shell() {
        let commands = |line: &'static str| Line::all(line).remove(0).commands;
        let wanted = [vec!["pidof", "haproxy"], vec!["systemctl", "stop", "x"]];
        assert_eq!(commands("if ! pidof haproxy; then sudo systemctl stop x; fi # y"), wanted);
        assert_eq!(commands("sh -c 'exit 1'"), [vec!["exit", "1"]]);
        assert_eq!(commands("echo a#b"), [vec!["echo", "a#b"]]);
        assert!(commands("fi").is_empty());
    }

    #[test]
    fn programs_and_other_languages_are_not_read() {
        assert_eq!(Line::all("#!/usr/bin/env bash\nexit 1\n").len(), 2);
        assert!(Line::all("#!/usr/bin/python3\nprint('exit 1')\n").is_empty());
        assert!(Line::all("\u{7f}ELF\0\0").is_empty());
    }

    #[test]
    fn the_time_of_a_sleep_has_a_unit_or_none() {
        let slept = |line: &'static str| Line::all(line)[0].sleeps().as_millis();
        assert_eq!(slept("sleep 2; sleep 0.5"), 2_500);
        assert_eq!(slept("sleep 1m"), 60_000);
        assert_eq!(slept("sleep $X"), 0);
        assert_eq!(slept("sleep -1; sleep 1e99"), 0);
    }
}
