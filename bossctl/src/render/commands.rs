//! The commands in texts. If a server has several clusters, they name the one that the text is
//! about: `bossctl -i db drain` instead of `bossctl drain`.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use clap::CommandFactory;

use crate::args::{Args, named_daemon};
use crate::instances::{Daemon, Server};
use crate::shell_word::quoted;

thread_local! {
    /// The daemon that the output of this thread is about.
    static ABOUT: RefCell<Daemon> = const { RefCell::new(Daemon::First) };
}

/// The subcommands. Another word after `bossctl` is a part of a sentence.
static VERBS: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let command = Args::command();
    command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect()
});

/// Makes the texts that follow name the cluster of this daemon.
pub fn about(daemon: &Daemon) {
    ABOUT.set(daemon.clone());
}

/// Returns the daemon that the output is about.
pub fn subject() -> Daemon {
    ABOUT.with_borrow(Clone::clone)
}

/// Adds the name of the cluster to the commands in a text.
pub fn named(text: &str) -> Cow<'_, str> {
    let daemon = subject();
    let Some(name) = daemon.name().filter(|_| text.contains("boss")) else {
        return Cow::Borrowed(text);
    };
    let text = with_name(text, name);
    Cow::Owned(match daemon {
        // The other servers have units with this name too.
        Daemon::Instance(_) => with_unit(&text, &daemon),
        _ => text,
    })
}

/// Like [`named`], for a text about the daemon on this server.
pub fn named_here(text: &str) -> String {
    with_unit(&named(text), &subject())
}

/// Adds `--socket` to a command if the same shell would send it to another daemon without it.
pub fn for_same_daemon(command: &str) -> String {
    let (daemon, server) = (subject(), Server::this());
    let without = named_daemon(None, None).unwrap_or(Daemon::First);
    match command.strip_prefix(PROGRAM) {
        // One with a name gets `-i`.
        Some(rest) if daemon.name().is_none() && daemon != without => {
            let socket = server.socket(&daemon);
            format!("{PROGRAM}--socket {} {rest}", quoted(&socket.to_string_lossy()))
        }
        _ => command.to_owned(),
    }
}

fn with_unit(text: &str, daemon: &Daemon) -> String {
    text.replace(" bossd`", &format!(" {}`", daemon.unit()))
}

fn with_name(text: &str, name: &str) -> String {
    let mut parts = text.split(PROGRAM);
    let mut named = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_part_of_a_word =
            named.ends_with(|last: char| last.is_alphanumeric() || "-_./@".contains(last));
        let verb = part.split(|char: char| !char.is_ascii_lowercase() && char != '-').next();
        named.push_str(PROGRAM);
        if !is_part_of_a_word && verb.is_some_and(|verb| VERBS.contains(verb)) {
            named.push_str("-i ");
            named.push_str(name);
            named.push(' ');
        }
        named.push_str(part);
    }
    named
}

const PROGRAM: &str = "bossctl ";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_name_the_cluster_and_sentences_stay() {
        let text = "bossctl undrain beta; or `bossctl resume`: `bossctl version` and bossctl does \
                    not know /opt/bossctl status (`systemctl start bossd`)";
        assert_eq!(named(text), text);
        about(&Daemon::Instance("db".to_owned()));
        let wanted = "bossctl -i db undrain beta; or `bossctl -i db resume`: `bossctl -i db version` \
                      and bossctl does not know /opt/bossctl status (`systemctl start bossd@db`)";
        assert_eq!(named(text), wanted);
        assert_eq!(named(wanted), wanted, "once");
        about(&Daemon::Witness("db".to_owned()));
        let start = "`systemctl start bossd`";
        assert_eq!(named(start), start, "on the other servers it may have no name");
        assert_eq!(named_here(start), "`systemctl start bossd-witness@db`");
        about(&Daemon::First);
    }
}
