//! `bossctl __nodes LINE`: prints the names of the members if LINE, a command line up to the
//! cursor, ends where the name of a node belongs, and those of the tasks if it ends where that of a
//! task belongs. After `-i` these are the clusters on this server. The completion scripts call it
//! when the user presses the Tab key. It never prints an error.

use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use clap::CommandFactory;
use control::client::Client;
use control::identity::{NameOf, check_name};
use control::model::Status;
use control::task::Task;

use super::status::understood;
use crate::args::{Args, named_daemon};
use crate::exit::{Exit, Failure, answer};
use crate::instances::{Daemon, Server};

/// The subcommand. [`Args`] does not contain it, because shells would offer it to users.
pub const VERB: &str = "__nodes";
/// The placeholders of the arguments that take a name.
const NAMES: [(&str, Names); 2] = [("NODE", Names::Nodes), ("TASK", Names::Tasks)];
/// Marks the end of the line. It occurs in no argument. A control character would not be accepted in a name.
const CURSOR: char = '\u{fdd0}';
/// The maximum time for the whole answer, because the user waits for it.
const PATIENCE: Duration = Duration::from_millis(300);

/// Which names belong at the end of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Names {
    Nodes,
    Tasks,
    Clusters,
}

/// Prints the names, one per line. The exit code is 1 if there are none.
pub fn nodes(line: &str) -> Exit {
    let Some((which, socket)) = question(line) else { return Exit::No };
    let (sender, receiver) = mpsc::channel();
    // The timeouts of the client apply to each read, and not to the connection.
    thread::spawn(move || sender.send(names(which, &socket)));
    match receiver.recv_timeout(PATIENCE) {
        Ok(Ok(names)) if !names.is_empty() && answer(&names).is_ok() => Exit::Done,
        _ => Exit::No,
    }
}

fn names(which: Names, socket: &Path) -> Result<String, Failure> {
    let connect = || Client::connect(socket, PATIENCE);
    // Shells would expand special characters in a name from a foreign daemon.
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "._-".contains(char);
    let valid: Vec<String> = match which {
        Names::Nodes => {
            let status: Status = understood(connect()?.status()?)?;
            let names = status.members.into_iter().map(|member| member.name);
            names.filter(|name| check_name(NameOf::Node, name).is_ok()).collect()
        }
        Names::Tasks => {
            let tasks: Vec<Task> = understood(connect()?.tasks()?)?;
            tasks
                .into_iter()
                .map(|task| task.name)
                .filter(|name| name.chars().all(is_plain))
                .collect()
        }
        Names::Clusters => {
            let daemons = Server::this().daemons();
            let names = daemons.iter().filter_map(Daemon::name).map(str::to_owned);
            names.filter(|name| name.chars().all(is_plain)).collect()
        }
    };
    Ok(valid.into_iter().map(|name| name + "\n").collect())
}

/// Returns which names belong at the end of this line, and the control socket; `None` if none do.
fn question(line: &str) -> Option<(Names, PathBuf)> {
    // The line is incomplete, so its errors are ignored.
    let mut command = Args::command().ignore_errors(true);
    let matches = command.try_get_matches_from_mut(words(&format!("{line}{CURSOR}"))).ok()?;
    let (mut command, mut matches) = (&command, &matches);
    while let Some((verb, below)) = matches.subcommand() {
        (command, matches) = (command.find_subcommand(verb)?, below);
    }
    let at_cursor = |argument: &clap::Arg| {
        let values = matches.try_get_raw(argument.get_id().as_str()).ok().flatten();
        values.into_iter().flatten().any(|value| value.to_string_lossy().ends_with(CURSOR))
    };
    let argument = command.get_arguments().find(|argument| at_cursor(argument))?;
    let takes = |(placeholder, _): &&(&str, Names)| {
        argument.get_value_names().is_some_and(|all| all.iter().any(|name| name == *placeholder))
    };
    if argument.get_id().as_str() == "instance" {
        return Some((Names::Clusters, PathBuf::new()));
    }
    let (_, which) = *NAMES.iter().find(takes)?;
    let instance = matches.get_one::<String>("instance").map(String::as_str);
    let server = Server::this();
    let daemon = named_daemon(matches.get_one("socket").cloned(), instance);
    let daemon = daemon.or_else(|| server.usual().ok())?;
    Some((which, server.socket(&daemon)))
}

/// Splits a line into words like a shell, but expands nothing. The last quote may be open.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut chars = line.chars();
    while let Some(char) = chars.next() {
        match char {
            _ if quote == Some(char) => quote = None,
            '\\' if quote != Some('\'') => word.get_or_insert_default().extend(chars.next()),
            '\'' | '"' if quote.is_none() => {
                quote = Some(char);
                word.get_or_insert_default();
            }
            ' ' | '\t' | '\n' if quote.is_none() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(char),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_split_like_in_a_shell() {
        let line = r#"bossctl  --reason "a 'new' \"disk\"" '' 'a\b' c\ d "open e"#;
        let split = ["bossctl", "--reason", r#"a 'new' "disk""#, "", r"a\b", "c d", "open e"];
        assert_eq!(words(line), split);
    }

    #[test]
    fn names_belong_only_where_the_command_line_takes_a_node_or_a_task() {
        let socket = PathBuf::from("/s s");
        let tasks = question("bossctl task set --socket '/s s' --every 5s sy");
        assert_eq!(tasks, Some((Names::Tasks, socket.clone())));
        let nodes = Some((Names::Nodes, socket));
        for line in [
            "bossctl --socket '/s s' drain ",
            "bossctl drain --socket='/s s' --reason 'new disk' --for 2h al",
            "bossctl switchover --socket /s\\ s --to=",
            "bossctl confirm-dead alpha --socket '/s s' --yes \"al",
            "bossctl ca renew --socket '/s s' ",
        ] {
            assert_eq!(question(line), nodes, "{line}");
        }
        for line in ["bossctl -i ", "bossctl --instance=d", "bossctl drain -i d"] {
            let which = question(line).map(|(which, _)| which);
            assert_eq!(which, Some(Names::Clusters), "{line}");
        }
        let socket = PathBuf::from("/run/boss@a-test/control.sock");
        assert_eq!(question("bossctl -i a-test drain "), Some((Names::Nodes, socket)));
        for line in [
            "",
            "bossctl",
            "bossctl ",
            "bossctl drain",
            "bossctl drain -",
            "bossctl drain --for ",
            "bossctl drain alpha ",
            "bossctl drain alpha --reason ",
            "bossctl switchover ",
            "bossctl switchover --to alpha ",
            "bossctl install-bundle --to ",
            "bossctl apply ",
            "bossctl --socket ",
            "bossctl task run sync ",
            "bossctl drain --help ",
        ] {
            assert_eq!(question(line), None, "{line}");
        }
    }
}
