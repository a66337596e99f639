//! What the command line of a script was meant to do. keepalived runs no shell, and finds programs
//! by their names. boss runs no shell either, but wants full paths.

use control::names::has_unit_type;
use control::report::TO_FILL_IN;
use keepalived_conf::words;

pub(super) use crate::shell_word::quoted;

use super::secrets::{self, HIDDEN};

/// What a check looks at, as the keys of its section have it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Look {
    Run(Vec<String>),
    Process(String),
    Unit(String),
    File(String),
    Interface(String),
}

impl Look {
    /// Finds out what the command of a check looks at. boss notices by itself when a process or a
    /// unit ends.
    pub(super) fn of(argv: &[String]) -> Self {
        subject(argv, 0).unwrap_or_else(|| Self::Run(meant(argv)))
    }

    /// Returns the check that succeeds when this one fails.
    pub(super) fn opposite(self) -> Self {
        let text = match self {
            Self::Run(argv) => {
                let not = ["/bin/sh", "-c", r#"! "$0" "$@""#].map(str::to_owned);
                return Self::Run(not.into_iter().chain(argv).collect());
            }
            Self::Process(name) => format!("! pidof {} >/dev/null", quoted(&name)),
            Self::Unit(unit) => format!("! systemctl is-active --quiet {}", quoted(&unit)),
            // A check of a file succeeds if the file is missing or has the number 0.
            Self::File(path) => format!("grep -qs '[1-9]' {}", quoted(&path)),
            Self::Interface(name) => {
                format!("! grep -qs 1 {}", quoted(&format!("/sys/class/net/{name}/carrier")))
            }
        };
        Self::Run(in_shell(text))
    }
}

/// Returns the command that was meant: in a shell if it has words that only a shell understands.
pub(super) fn meant(argv: &[String]) -> Vec<String> {
    if !needs_shell(argv) {
        let has_path = argv.first().is_some_and(|program| program.contains('/'));
        let finder = (!has_path).then(|| "/usr/bin/env".to_owned());
        return finder.into_iter().chain(argv.iter().cloned()).collect();
    }
    in_shell(shell_words(argv).join(" "))
}

/// Like [`meant`], for a command to which more arguments are added when it runs. In a shell, its first
/// program gets them, as it did from keepalived, or the last one if the first is only a condition.
pub(super) fn meant_with_arguments(argv: &[String]) -> Vec<String> {
    let first = argv.first().map_or("", |program| base(program));
    // keepalived could not run a line that begins with a word of the shell.
    if !needs_shell(argv) || FIRST_WORDS.contains(&first) {
        return meant(argv);
    }
    let is_condition = ["[", "test", "cd"].contains(&first);
    let mut words = shell_words(argv);
    let mut open = 0;
    let end = words.iter().position(|word| {
        open = (open + word.matches("$(").count()).saturating_sub(word.matches(')').count());
        open == 0 && (["|", "||", "&", "&&"].contains(&word.as_str()) || word.ends_with(';'))
    });
    match end.filter(|_| !is_condition).map(|end| &mut words[end]) {
        Some(word) if word.ends_with(';') => word.insert_str(word.len() - 1, " \"$@\""),
        Some(word) => word.insert_str(0, "\"$@\" "),
        None => words.push("\"$@\"".to_owned()),
    }
    // The shell takes the first argument as its own name.
    [in_shell(words.join(" ")), vec!["sh".to_owned()]].concat()
}

/// Returns the words of a command as a shell must get them.
fn shell_words(argv: &[String]) -> Vec<String> {
    // The last word of `$(pidof haproxy)` has no sign of its own.
    let is_open = argv.iter().any(|word| has_command(word) && !has_space(word));
    let for_shell = |word: &String| {
        if has_space(word) && has_command(word) {
            format!("\"{}\"", word.replace('"', "\\\""))
        } else if !has_space(word)
            && (is_open
                || is_for_a_shell(word)
                || is_pattern(word)
                || SIGNS.contains(&word.as_str()))
        {
            word.clone()
        } else {
            quoted(word)
        }
    };
    let (secrets, text) = (secrets::find(argv), text_for_a_shell(argv));
    let words = argv.iter().enumerate().map(|(index, word)| {
        if secrets.contains(&index) {
            HIDDEN.to_owned()
        } else if text == Some(index) {
            // Only the inner shell may expand it.
            quoted(word)
        } else {
            for_shell(word)
        }
    });
    words.collect()
}

pub(super) fn in_shell(text: String) -> Vec<String> {
    let shell =
        if FOR_BASH.iter().any(|part| text.contains(part)) { "/bin/bash" } else { "/bin/sh" };
    vec![shell.to_owned(), "-c".to_owned(), text]
}

/// Returns whether a command has words that only a shell understands. keepalived passes them on as
/// arguments.
pub(super) fn needs_shell(argv: &[String]) -> bool {
    let Some((program, arguments)) = argv.split_first() else { return false };
    let is_variable = program.split_once('=').is_some_and(|(name, _)| !name.contains('/'));
    let text = text_for_a_shell(argv);
    let mut own = (1..).zip(arguments).filter(|(at, _)| Some(*at) != text);
    is_variable
        || FIRST_WORDS.contains(&program.as_str())
        || is_for_a_shell(program)
        || own.any(|(_, word)| is_for_a_shell(word))
}

/// Returns the position of the word that a shell runs, also in `docker exec db sh -ec TEXT`.
fn text_for_a_shell(argv: &[String]) -> Option<usize> {
    let after = argv.iter().position(|word| SHELLS.contains(&base(word)))? + 1;
    let is_option = |word: &&String| word.starts_with('-') || *word == "pipefail";
    let mut options = argv[after..].iter().take_while(is_option);
    let count = options.clone().count();
    options.any(|word| !word.starts_with("--") && word.contains('c')).then_some(after + count)
}

/// Returns whether a word means something to a shell, and hardly anything else.
fn is_for_a_shell(word: &str) -> bool {
    if has_command(word) || has_space(word) {
        // With a space in it, the word was in quotes.
        return has_command(word);
    }
    let redirection = word.trim_start_matches(|char: char| char.is_ascii_digit() || char == '&');
    let mut after_dollars = word.split('$').skip(1).filter_map(|after| after.chars().next());
    redirection.starts_with(['<', '>'])
        || ["|", "&", ";"].contains(&word)
        || word.ends_with(';')
        || ["&&", "||", ">/", ">&"].iter().any(|part| word.contains(part))
        || after_dollars.any(|next| next.is_ascii_alphabetic() || matches!(next, '_' | '{'))
}

/// Returns whether a word is a path with `*` or `?`, and has no other sign for a shell.
fn is_pattern(word: &str) -> bool {
    let plain = word.replace(['*', '?'], "");
    word.starts_with('/') && quoted(&plain) == plain
}

fn has_command(word: &str) -> bool {
    word.contains("$(") || word.contains('`')
}

fn has_space(word: &str) -> bool {
    word.contains(char::is_whitespace)
}

/// Returns the process or unit that a command asks for; `None` if it does something else.
fn subject(argv: &[String], depth: usize) -> Option<Look> {
    let mut words: Vec<&str> = argv.iter().map(String::as_str).collect();
    drop_output(&mut words);
    let (program, arguments) = words.split_first()?;
    match (base(program), arguments) {
        _ if depth == DEEPEST => None,
        (shell, ["-c", text]) if SHELLS.contains(&shell) => subject_of(text, depth),
        ("timeout", [_, inner @ ..]) | ("sudo" | "env", inner) => {
            let inner: Vec<_> = inner.iter().map(|word| (*word).to_owned()).collect();
            subject(&inner, depth + 1)
        }
        ("test", test) | ("[", [test @ .., "]"]) => {
            let test = test.strip_prefix(&["-n"]).unwrap_or(test).join(" ");
            let inner = test.strip_prefix("$(").and_then(|test| test.strip_suffix(')'));
            let older = test.strip_prefix('`').and_then(|test| test.strip_suffix('`'));
            subject_of(inner.or(older)?, depth)
        }
        ("killall", arguments) if arguments.contains(&"-0") => only(arguments, &["-0", "-q", "-e"]),
        ("killall", ["-s", "0", name]) | ("ps", ["-C", name]) => only(&[*name], &[]),
        ("pidof", arguments) => only(arguments, &["-s", "-x", "-q"]),
        ("pgrep", arguments) if arguments.contains(&"-x") => only(arguments, &["-x"]),
        (
            "systemctl",
            ["is-active" | "status", unit]
            | ["is-active", "-q" | "--quiet", unit]
            | ["-q" | "--quiet", "is-active", unit],
        ) => service(unit).map(Look::Unit),
        _ => None,
    }
}

fn subject_of(text: &str, depth: usize) -> Option<Look> {
    let words = words::split(text).ok()?.into_iter().map(|word| word.text);
    subject(&words.collect::<Vec<_>>(), depth + 1)
}

/// Drops redirections to /dev/null, and an `exit` that changes nothing.
fn drop_output(words: &mut Vec<&str>) {
    if matches!(words.as_slice(), [.., "||", "exit", status] if *status != "0") {
        words.truncate(words.len() - 3);
    }
    if let [.., "&&", "exit", "0"] = words.as_slice() {
        words.truncate(words.len() - 3);
    }
    let mut is_next = false;
    words.retain(|word| {
        let sign = word.trim_start_matches(['1', '2', '&']);
        let is_target = is_next && *word == "/dev/null";
        is_next = sign == ">";
        !(is_next || is_target || [">/dev/null", ">&1"].contains(&sign))
    });
}

/// Returns the process if there is only one name besides these options.
fn only(arguments: &[&str], options: &[&str]) -> Option<Look> {
    let mut names = arguments.iter().filter(|word| !options.contains(word));
    let name = base(names.next()?);
    let is_name = |char: char| char.is_ascii_alphanumeric() || "._-+:@".contains(char);
    let is_plain = !name.is_empty() && !name.starts_with('-') && name.chars().all(is_name);
    (is_plain && names.next().is_none()).then(|| Look::Process(name.to_owned()))
}

/// Returns the full name of a unit.
fn service(unit: &str) -> Option<String> {
    let is_known = |char: char| char.is_ascii_alphanumeric() || ":-_.\\@".contains(char);
    if unit.is_empty() || unit.starts_with(['-', '.']) || !unit.chars().all(is_known) {
        return None;
    }
    Some(if has_unit_type(unit) { unit.to_owned() } else { format!("{unit}.service") })
}

/// Replaces arguments that have a password by what an operator must write there.
pub(super) fn without_secrets(argv: &[String]) -> Vec<String> {
    let secrets = secrets::find(argv);
    let argv = argv.iter().enumerate().map(|(index, word)| {
        // The rest of a command line is still there, unless that has a password too.
        let is_rest_safe = || secrets::find(&[word.replace(HIDDEN, "-")]).is_empty();
        if !secrets.contains(&index) {
            word.clone()
        } else if word != HIDDEN && word.contains(HIDDEN) && is_rest_safe() {
            format!("{TO_FILL_IN}this command, with its password in place of {HIDDEN}: {word}")
        } else {
            format!("{TO_FILL_IN}the argument of keepalived.conf that has a password")
        }
    });
    argv.collect()
}

/// Joins words so that a shell and `words::split` both read them as they are.
pub(super) fn joined(argv: &[String]) -> String {
    argv.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

fn base(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

const SHELLS: [&str; 4] = ["sh", "bash", "dash", "ash"];
/// They are no programs.
const FIRST_WORDS: [&str; 8] = ["!", "[[", "{", "(", "if", "for", "while", "exit"];
/// They have no meaning for a shell in quotes.
const SIGNS: [&str; 9] = ["!", "[", "]", "[[", "]]", "{", "}", "(", ")"];
/// What only bash understands.
const FOR_BASH: [&str; 4] = ["/dev/tcp/", "/dev/udp/", "[[", "&>"];
/// How many commands can be inside of each other.
const DEEPEST: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    fn argv(line: &str) -> Vec<String> {
        words::split(line).expect(line).into_iter().map(|word| word.text).collect()
    }

    #[test]
    fn a_command_that_asks_for_a_process_or_a_unit_becomes_that() {
        for line in [
            "killall -0 haproxy",
            "/usr/bin/killall -q -0 haproxy",
            "/usr/bin/timeout 2 /usr/bin/killall -0 haproxy",
            "/usr/bin/pidof haproxy",
            "pidof -s /usr/sbin/haproxy",
            "pgrep -x haproxy",
            "/bin/sh -c 'killall -0 haproxy'",
            "sh -c 'pidof haproxy >/dev/null 2>&1 || exit 1'",
            "killall -0 haproxy > /dev/null",
            "killall -0 haproxy && exit 0 || exit 1",
            "test -n '$(pidof haproxy)'",
            "[ $(pidof haproxy) ]",
            "/bin/bash -c '[ -n \"`pidof haproxy`\" ]'",
        ] {
            assert_eq!(Look::of(&argv(line)), Look::Process("haproxy".to_owned()), "{line}");
        }
        for line in ["systemctl is-active haproxy", "systemctl -q is-active haproxy.service"] {
            let unit = Look::Unit("haproxy.service".to_owned());
            assert_eq!(Look::of(&argv(line)), unit, "{line}");
        }
        let unit = Look::Unit("data.automount".to_owned());
        assert_eq!(Look::of(&argv("systemctl is-active data.automount")), unit);
    }

    #[test]
    fn other_commands_stay_as_they_are_with_a_path() {
        for (line, wanted) in [
            ("/usr/bin/pgrep asterisk", &["/usr/bin/pgrep", "asterisk"][..]),
            ("killall -0 a b", &["/usr/bin/env", "killall", "-0", "a", "b"]),
            ("killall haproxy", &["/usr/bin/env", "killall", "haproxy"]),
            ("/x.sh 'to all' http://a/?b&c", &["/x.sh", "to all", "http://a/?b&c"]),
            ("/usr/bin/awk '{print $1}' /x", &["/usr/bin/awk", "{print $1}", "/x"]),
            ("/bin/bash -ec 's=$(/a); test $s'", &["/bin/bash", "-ec", "s=$(/a); test $s"]),
            ("/d exec db sh -c 'test $(/a)'", &["/d", "exec", "db", "sh", "-c", "test $(/a)"]),
            ("/usr/bin/[ -e /x ]", &["/usr/bin/[", "-e", "/x", "]"]),
        ] {
            let wanted = wanted.iter().map(|word| (*word).to_owned()).collect();
            assert_eq!(Look::of(&argv(line)), Look::Run(wanted), "{line}");
        }
    }

    #[test]
    fn a_command_with_words_for_a_shell_gets_one() {
        for (line, shell, text) in [
            ("/x.sh 'a b' >/tmp/log 2>&1", "/bin/sh", "/x.sh 'a b' >/tmp/log 2>&1"),
            ("/a | /b", "/bin/sh", "/a | /b"),
            ("! pidof nginx", "/bin/sh", "! pidof nginx"),
            ("pidof nginx || exit 0", "/bin/sh", "pidof nginx || exit 0"),
            ("pidof nginx && exit 1", "/bin/sh", "pidof nginx && exit 1"),
            ("/x.sh $HOSTNAME", "/bin/sh", "/x.sh $HOSTNAME"),
            ("test $(pgrep -c nginx) -gt 1", "/bin/sh", "test $(pgrep -c nginx) -gt 1"),
            ("</dev/tcp/127.0.0.1/80", "/bin/bash", "</dev/tcp/127.0.0.1/80"),
            ("/a; /b", "/bin/sh", "/a; /b"),
            ("sudo bash /x.sh | grep -c OK", "/bin/sh", "sudo bash /x.sh | grep -c OK"),
            ("/d sh -c ready | grep -q yes", "/bin/sh", "/d sh -c ready | grep -q yes"),
            ("/a | sh -c read", "/bin/sh", "/a | sh -c read"),
            ("ls /run/*.pid a* >/dev/null", "/bin/sh", "ls /run/*.pid 'a*' >/dev/null"),
        ] {
            let wanted = [shell, "-c", text].map(str::to_owned).to_vec();
            assert!(needs_shell(&argv(line)), "{line}");
            assert_eq!(Look::of(&argv(line)), Look::Run(wanted), "{line}");
        }
    }

    #[test]
    fn a_shell_that_is_added_leaves_the_text_of_an_inner_one_alone() {
        let meant = meant(&argv("/bin/sh -c 's=$(echo ok); echo $s' 2>/dev/null"));
        let output = std::process::Command::new(&meant[0]).args(&meant[1..]).output();
        assert_eq!(output.expect("a shell").stdout, b"ok\n", "{meant:?}");
    }

    #[test]
    fn the_first_program_gets_added_arguments_also_through_a_shell() {
        for (line, wanted) in [
            ("/bin/echo a", "a VI_1 MASTER\n"),
            ("/bin/echo a 2>/dev/null", "a VI_1 MASTER\n"),
            ("/bin/echo a | /bin/cat", "a VI_1 MASTER\n"),
            ("[ -e /dev/null ] && /bin/echo a", "a VI_1 MASTER\n"),
            ("( /bin/echo a ) 2>/dev/null", "a\n"),
            ("/bin/echo a; /bin/echo b", "a VI_1 MASTER\nb\n"),
            ("/bin/echo $(/bin/echo a | /bin/cat) && /bin/echo b", "a VI_1 MASTER\nb\n"),
        ] {
            let meant = meant_with_arguments(&argv(line));
            let mut command = std::process::Command::new(&meant[0]);
            let output = command.args(&meant[1..]).args(["VI_1", "MASTER"]).output().expect(line);
            assert_eq!(String::from_utf8_lossy(&output.stdout), wanted, "{meant:?}");
        }
    }

    #[test]
    fn quoted_words_are_read_again_as_they_were() {
        let all = argv(r#"/x.sh 'it\'s' a\\b "" "say \"hi\"" $X 50%"#);
        assert_eq!(all, ["/x.sh", "it's", r"a\b", "", "say \"hi\"", "$X", "50%"]);
        assert_eq!(argv(&joined(&all)), all);
        assert_eq!(quoted("it's"), r"'it'\''s'");
    }
}
