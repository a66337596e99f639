//! Remembers what the files mark as a password, and hides it where else it stands.
//!
//! A password such as `1111` or `secret` can also be a port or a part of a path. So it is hidden only
//! where it is a whole argument of a command. One such as `kiwi77` is hidden in other values too.

use std::collections::BTreeSet;
use std::fmt;

use crate::tree::Statement;

/// Stands for a password.
pub(super) const HIDDEN: &str = "***";

/// Passwords. They can be hidden, but not shown.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Passwords(BTreeSet<String>);

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

impl Passwords {
    /// Adds those of another server.
    pub fn merge(&mut self, others: Self) {
        self.0.extend(others.0);
    }

    /// Hides the passwords in these statements and their blocks.
    pub fn hide_in(&self, statements: &mut [Statement]) {
        // One password can be a part of another.
        let mut passwords: Vec<_> = self.0.iter().map(String::as_str).collect();
        passwords.sort_by_key(|password| std::cmp::Reverse(password.len()));
        hide_all(statements, &passwords);
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Adds a password as it is written.
    pub(super) fn add(&mut self, written: &str) {
        // keepalived reads only the first word.
        let first = written.split(' ').next().filter(|_| !written.starts_with('"'));
        for password in first.into_iter().chain([written]) {
            let password = password.trim_matches(['"', '\'', ';', ' ']);
            if !password.is_empty() {
                self.0.insert(password.to_owned());
                // In quotes, the backslashes stay.
                self.0.insert(password.replace('#', "\\#").replace('!', "\\!"));
            }
        }
    }

    /// Adds the value of a variable or an option if its name says that it is a password.
    pub(super) fn add_named(&mut self, name: &str, value: &str) {
        const NAMES: [&str; 6] = ["pass", "passwd", "pw", "pwd", "secret", "token"];
        /// A shorter value is probably a switch.
        const SHORTEST: usize = 4;
        let name = name.rsplit(['_', '-']).next().unwrap_or_default().to_lowercase();
        let is_named = name.ends_with("password") || NAMES.contains(&name.as_str());
        let bare = value.trim_matches(QUOTES);
        if is_named && bare.len() >= SHORTEST && !bare.starts_with(['/', '$', '-']) {
            self.add(value);
        }
    }

    /// Adds what follows `--password` and `PASSWORD=` in a line.
    pub(super) fn add_options(&mut self, line: &str) {
        let mut before = "";
        for word in line.split_whitespace().map(|word| word.trim_matches(QUOTES)) {
            if let Some((name, value)) = word.split_once('=') {
                self.add_named(name, value);
            } else if before.starts_with("--") && !before.contains('=') {
                self.add_named(before, word);
            }
            before = word;
        }
    }
}

fn hide_all(statements: &mut [Statement], passwords: &[&str]) {
    for statement in statements {
        if let Some(block) = &mut statement.block {
            hide_all(block, passwords);
            continue;
        }
        let arguments = arguments(statement);
        let Some(begin) = arguments.or_else(|| values(statement)) else { continue };
        let (head, written) = statement.text.split_at(begin);
        let mut text = written.to_owned();
        for password in passwords {
            if text.contains(password) && (arguments.is_some() || is_distinct(password)) {
                text = hide(head, &text, password);
            }
        }
        if text != written
            && let Some(hidden) = Statement::parse(statement.at.clone(), &format!("{head}{text}"))
        {
            *statement = hidden;
        }
    }
}

/// Returns where the arguments of a command begin in a line. What is in quotes can be a command,
/// whatever the keyword is.
fn arguments(line: &Statement) -> Option<usize> {
    const OTHERS: [&str; 3] = ["misc_path", "quorum_up", "quorum_down"];
    let keyword = line.keyword();
    let is_command =
        keyword.contains("notify") || keyword.ends_with("script") || OTHERS.contains(&keyword);
    let program = if is_command {
        line.text.len() - line.text.split_once(' ')?.1.trim_start().len()
    } else {
        line.text.find(QUOTES)?
    };
    line.text[program..].find(' ').map(|length| program + length)
}

/// Returns where the values of a line begin; `None` if it names an interface.
fn values(line: &Statement) -> Option<usize> {
    let has_interface = line.keyword().ends_with("interface") || line.text.contains(" dev ");
    line.text.find(' ').filter(|_| !has_interface)
}

/// Returns whether the same text is hardly anywhere by chance.
fn is_distinct(password: &str) -> bool {
    const SHORTEST: usize = 6;
    let has = |kind: fn(char) -> bool| password.contains(kind);
    let kinds = [has(char::is_lowercase), has(char::is_uppercase), has(char::is_numeric)];
    password.len() >= SHORTEST && kinds.into_iter().filter(|is_there| *is_there).count() > 1
}

/// Hides one password in the text that follows `head`.
fn hide(head: &str, text: &str, password: &str) -> String {
    let is_everywhere = is_distinct(password);
    let is_about_program = asks_for_program(head, text);
    let mut hidden = String::new();
    let mut copied = 0;
    for (begin, _) in text.match_indices(password) {
        let (before, after) = (&text[..begin], &text[begin + password.len()..]);
        let is_secret = is_everywhere || !is_about_program && is_argument(before, password, after);
        if is_secret && begin >= copied {
            hidden.push_str(&text[copied..begin]);
            hidden.push_str(HIDDEN);
            // After `auth_pass`, the rest of such a password was a comment.
            let rest = if after.starts_with(['#', '!']) {
                after.find([' ', '"', '\'']).unwrap_or(after.len())
            } else {
                0
            };
            copied = begin + password.len() + rest;
        }
    }
    hidden + &text[copied..]
}

/// Returns whether a command has only options and the name of a program as its arguments. Some use
/// that name as their password too.
fn asks_for_program(head: &str, arguments: &str) -> bool {
    let program = head.rsplit([' ', '/', '"', '\'']).next().unwrap_or_default();
    ["killall", "pidof", "pgrep", "systemctl"].contains(&program)
        && !arguments.contains([';', '|', '&'])
}

/// Returns whether a password is a whole argument here, or the whole value of one.
fn is_argument(before: &str, password: &str, after: &str) -> bool {
    // A number after a colon is a port.
    let follows_user = before.ends_with(':') && !password.chars().all(char::is_numeric);
    let begins = follows_user || before.ends_with([' ', '"', '\'', '=', ',']);
    let ends = after.chars().next().is_none_or(|next| " \"'\\,;&|)>@#!".contains(next));
    begins && ends
}

const QUOTES: [char; 2] = ['"', '\''];
