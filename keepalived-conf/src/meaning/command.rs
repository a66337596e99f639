//! The command lines of scripts, and the users that run them. No finding has an argument, because it
//! can be a password.

use crate::finding::{Kind, quote};
use crate::model::{Command, Scripts, User};
use crate::words;

use super::lines::{Line, Lines};
use super::remarks::Remarks;

/// Reads the command after `script`. All words after the keyword were meant to be a part of it.
pub(super) fn of_check(line: &Line, user: Option<&User>, remarks: &mut Remarks) -> Option<Command> {
    let (mut argv, others) = split(line, remarks)?;
    if !others.is_empty() {
        let text = "Without quotes around the whole command of `script`, keepalived runs its first \
                    word only. The arguments were read too.";
        remarks.add(Kind::New, text, line.at());
        argv.extend(others);
    }
    Some(Command { at: line.at().clone(), argv, user: user.cloned() })
}

/// Reads the command after `notify` and its like: one word, then a user and a group.
pub(super) fn of_event(line: &Line, user: Option<&User>, remarks: &mut Remarks) -> Option<Command> {
    let (mut argv, others) = split(line, remarks)?;
    let mut command_user = user.cloned();
    if !others.is_empty() {
        let keyword = line.keyword.name;
        if others.len() <= 2 && others.iter().all(|word| can_be_user(word)) {
            let names = quote(&others.join(" "));
            let who =
                if others.len() == 1 { "user that runs" } else { "user and the group that run" };
            let text = format!(
                "{names} after the command of `{keyword}` is the {who} it, and not an argument."
            );
            remarks.add(Kind::Note, text, line.at());
            command_user = user_of(&others);
        } else {
            let text = format!(
                "keepalived takes the words after the command of `{keyword}` for a user and a group, \
                 and does not run it if there are none. They were read as arguments: those need \
                 quotes around the whole command."
            );
            remarks.add(Kind::New, text, line.at());
            argv.extend(others);
        }
    }
    Some(Command { at: line.at().clone(), argv, user: command_user })
}

/// Takes the scripts for changes of state.
pub(super) fn of_events(lines: &mut Lines, user: Option<&User>, remarks: &mut Remarks) -> Scripts {
    let mut take = |keyword: &str| {
        let line = lines.take(keyword, remarks)?;
        of_event(&line, user, remarks)
    };
    Scripts {
        any: take("notify"),
        master: take("notify_master"),
        backup: take("notify_backup"),
        fault: take("notify_fault"),
        stop: take("notify_stop"),
        reassert: take("notify_master_rx_lower_pri"),
    }
}

/// Takes the line with a user.
pub(super) fn take_user(lines: &mut Lines, keyword: &str, remarks: &mut Remarks) -> Option<User> {
    let line = lines.take(keyword, remarks)?;
    line.name_others(3, remarks);
    line.value(remarks)?;
    user_of(&line.statement.words[1..])
}

/// Reads a user, and a group after it. A colon can stand before the group.
fn user_of(words: &[String]) -> Option<User> {
    let is_name = |name: &&str| !name.is_empty() && name.len() <= LONGEST_USER;
    let mut names = words.iter().flat_map(|word| word.split(':')).filter(is_name);
    let name = names.next()?.to_owned();
    Some(User { name, group: names.next().map(str::to_owned) })
}

const LONGEST_USER: usize = 32;

/// Cuts a line as keepalived does: the word after the keyword is cut once more. Returns the command and
/// the other words.
fn split(line: &Line, remarks: &mut Remarks) -> Option<(Vec<String>, Vec<String>)> {
    let text = &line.statement.text;
    if text.split_whitespace().nth(1).is_none() {
        // Says so.
        line.value(remarks)?;
    }
    let cut = |text: &str| {
        words::split(text).map(|words| words.into_iter().map(|word| word.text).collect::<Vec<_>>())
    };
    let (command, others) = match cut(text) {
        Ok(words) => (words.get(1)?.clone(), words.get(2..).unwrap_or_default().to_vec()),
        Err(_) => (text.split_once(char::is_whitespace)?.1.to_owned(), Vec::new()),
    };
    let argv = cut(&command).unwrap_or_else(|_| {
        let told = format!(
            "keepalived does not run the command of `{}`, because a quote or a backslash has no end. \
             It was cut at the blanks.",
            line.keyword.name
        );
        remarks.add(Kind::New, told, line.at());
        let words = command.split_whitespace();
        words.map(|word| word.trim_matches(['"', '\'', '\\']).to_owned()).collect()
    });
    if argv.is_empty() {
        remarks.add(Kind::Note, format!("`{}` has no command.", line.keyword.name), line.at());
        return None;
    }
    Some((argv, others))
}

/// Returns whether a word after a command is meant as a user or a group, not as an argument.
fn can_be_user(word: &str) -> bool {
    const STATES: [&str; 22] = [
        "master",
        "backup",
        "fault",
        "stop",
        "start",
        "restart",
        "up",
        "down",
        "on",
        "off",
        "active",
        "passive",
        "standby",
        "primary",
        "secondary",
        "slave",
        "enable",
        "disable",
        "add",
        "del",
        "true",
        "false",
    ];
    let name = word.trim_start_matches(':');
    let is_name = |character: char| {
        character.is_ascii_lowercase() || character.is_ascii_digit() || "_-:.$".contains(character)
    };
    let is_interface = name.contains(|character: char| character.is_ascii_digit())
        && ["eth", "en", "bond", "br", "vlan", "vip"].iter().any(|begin| name.starts_with(begin));
    name.len() <= LONGEST_USER
        && !is_interface
        && name.chars().all(is_name)
        && !name.starts_with(|character: char| character == '-' || character.is_ascii_digit())
        && !STATES.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_told_from_arguments() {
        for user in ["root", "mysql", "www-data", ":nogroup", "keepalived_script"] {
            assert!(can_be_user(user), "{user}");
        }
        for argument in ["MASTER", "master", "--up", "/etc/x", "10.0.0.1", "eth0", "VI_1"] {
            assert!(!can_be_user(argument), "{argument}");
        }
    }

    #[test]
    fn a_group_can_have_a_colon() {
        let user = |words: &[&str]| {
            let words: Vec<_> = words.iter().map(|word| (*word).to_owned()).collect();
            user_of(&words).map(|user| (user.name, user.group))
        };
        let expected = |group: Option<&str>| Some(("a".to_owned(), group.map(str::to_owned)));
        assert_eq!(user(&["a"]), expected(None));
        assert_eq!(user(&["a", "b"]), expected(Some("b")));
        assert_eq!(user(&["a", ":b"]), expected(Some("b")));
        assert_eq!(user(&["a:b"]), expected(Some("b")));
        assert_eq!(user(&["a", ":"]), expected(None));
        assert_eq!(user(&[]), None);
    }
}
