//! The keys of the playground: their actions, their descriptions, and the equivalent command for a
//! real cluster. The actions are performed in [`super::desk`].

use crate::screen::keys::Press;
use crate::screen::text::flow;

/// The meaning of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PlaygroundKey {
    /// Select the node with this index.
    Choose(usize),
    /// Select the next node.
    Next,
    /// Select the previous node.
    Previous,
    /// Perform an action on the selected node, or on the boss.
    Do(Action),
    Help,
    Quit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Kill all processes of the node, as in a power failure.
    Kill,
    /// Kill the elector, which talks to the network.
    KillElector,
    /// Kill the executor, which acts on the machine.
    KillExecutor,
    /// Stop all processes of the node, or resume them.
    Freeze,
    /// Stop the daemon cleanly.
    Stop,
    /// Isolate the node from all others, or reconnect it.
    Partition,
    /// Start the node, or stop it cleanly and start it again.
    Restart,
    /// Make the boss resign.
    Resign,
    /// Drain the node, or undrain it.
    Drain,
    /// Make the boss hand over to the selected node.
    Switchover,
}

/// The description of a key: the letter, a short name and a sentence.
#[derive(Clone, Copy, Debug)]
pub(super) struct Told {
    letter: char,
    short: &'static str,
    long: &'static str,
}

/// All letters, in the order in which they are shown.
const TOLD: [Told; 12] = [
    Told { letter: 'k', short: "kill host", long: "simulates a power failure; r starts it again" },
    Told {
        letter: 'l',
        short: "kill elector",
        long: "SIGKILL: its executor demotes and starts a new elector",
    },
    Told {
        letter: 'x',
        short: "kill executor",
        long: "SIGKILL: its elector cleans up and ends; r starts it again",
    },
    Told {
        letter: 'f',
        short: "freeze",
        long: "SIGSTOP: a boss is killed and demotes; press again to resume",
    },
    Told {
        letter: 'p',
        short: "cut off",
        long: "isolates it from all other nodes; press again to reconnect it",
    },
    Told { letter: 's', short: "stop", long: "stops bossd cleanly" },
    Told {
        letter: 'r',
        short: "(re)start",
        long: "starts bossd, or stops it cleanly and starts it again",
    },
    Told {
        letter: 'd',
        short: "drain",
        long: "takes it out of service; press again to undrain it",
    },
    Told { letter: 'w', short: "switch over", long: "makes the boss hand over to it" },
    Told { letter: 'e', short: "resign", long: "makes the current boss resign" },
    Told { letter: 'h', short: "help", long: "shows or hides this help" },
    Told { letter: 'q', short: "quit", long: "ends all processes and removes all files" },
];

/// Returns the meaning of a key.
pub(super) fn read(press: Press) -> Option<PlaygroundKey> {
    let letter = match press {
        Press::Byte(letter) => letter,
        Press::Up => return Some(PlaygroundKey::Previous),
        Press::Down => return Some(PlaygroundKey::Next),
        Press::Escape => return None,
        Press::Gone => return Some(PlaygroundKey::Quit),
    };
    Some(match letter {
        b'1'..=b'9' => PlaygroundKey::Choose(usize::from(letter - b'1')),
        b'\t' => PlaygroundKey::Next,
        b'k' => PlaygroundKey::Do(Action::Kill),
        b'l' => PlaygroundKey::Do(Action::KillElector),
        b'x' => PlaygroundKey::Do(Action::KillExecutor),
        b'f' => PlaygroundKey::Do(Action::Freeze),
        b's' => PlaygroundKey::Do(Action::Stop),
        b'p' => PlaygroundKey::Do(Action::Partition),
        b'r' => PlaygroundKey::Do(Action::Restart),
        b'e' => PlaygroundKey::Do(Action::Resign),
        b'd' => PlaygroundKey::Do(Action::Drain),
        b'w' => PlaygroundKey::Do(Action::Switchover),
        b'h' | b'?' => PlaygroundKey::Help,
        // Ctrl-D also quits, as in a shell.
        b'q' | 4 => PlaygroundKey::Quit,
        _ => return None,
    })
}

/// The state of the selected node when a key is pressed. Some keys undo their own action.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Now {
    pub(super) running: bool,
    pub(super) frozen: bool,
    pub(super) isolated: bool,
    pub(super) drained: bool,
}

/// Returns the equivalent action for a real cluster.
pub(super) fn real(action: Action, node: &str, now: Now) -> String {
    match action {
        Action::Kill => format!("pull the plug of {node}"),
        Action::KillElector => format!("on {node}: kill -KILL the bossd that is the elector"),
        Action::KillExecutor => format!("on {node}: systemctl kill --kill-whom=main -s KILL bossd"),
        Action::Freeze if now.frozen => format!("on {node}: systemctl kill -s CONT bossd"),
        Action::Freeze => format!("on {node}: systemctl kill -s STOP bossd"),
        Action::Stop => format!("on {node}: systemctl stop bossd"),
        Action::Partition if now.isolated => format!("plug the network cable of {node} in again"),
        Action::Partition => format!("unplug the network cable of {node}"),
        Action::Restart if now.running => format!("on {node}: systemctl restart bossd"),
        Action::Restart => format!("power {node} on, or there: systemctl start bossd"),
        Action::Resign => "bossctl resign".to_owned(),
        Action::Drain if now.drained => format!("bossctl undrain {node}"),
        Action::Drain => format!("bossctl drain {node}"),
        Action::Switchover => format!("bossctl switchover --to {node}"),
    }
}

/// Returns all keys for the line view.
pub(super) fn help(names: &[&str]) -> String {
    let nodes = names.iter().enumerate().map(|(index, name)| format!("{} {name}", index + 1));
    let told = TOLD.iter().map(|told| format!("{} {}", told.letter, told.short));
    let lines = flow(nodes, "  ", 74).into_iter().chain(flow(told, "  ", 74));
    let mut text = String::new();
    for (at, line) in lines.enumerate() {
        text.push_str(if at == 0 { "keys: " } else { "      " });
        text.push_str(&line);
        text.push('\n');
    }
    text
}

/// Returns all keys in as few lines of `width` columns as possible.
pub(super) fn legend(nodes: usize, width: usize) -> Vec<String> {
    let choose = if nodes == 1 { "1 choose".to_owned() } else { format!("1-{nodes} choose") };
    let told = TOLD.iter().map(|told| format!("{} {}", told.letter, told.short));
    flow(std::iter::once(choose).chain(told), "  ", width)
}

/// Returns one line of explanation per key.
pub(super) fn sentences(nodes: usize) -> Vec<String> {
    let mut lines =
        vec![format!("1-{nodes}, arrows  choose the node to which the keys below apply")];
    let told =
        TOLD.iter().map(|Told { letter, short, long }| format!("{letter}  {short:<14} {long}"));
    lines.extend(told);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Action; 10] = [
        Action::Kill,
        Action::KillElector,
        Action::KillExecutor,
        Action::Freeze,
        Action::Stop,
        Action::Partition,
        Action::Restart,
        Action::Resign,
        Action::Drain,
        Action::Switchover,
    ];

    #[test]
    fn every_listed_letter_is_a_key_and_every_action_has_one() {
        let told: Vec<_> =
            TOLD.iter().filter_map(|it| read(Press::Byte(u8::try_from(it.letter).ok()?))).collect();
        assert_eq!(told.len(), TOLD.len());
        for action in ALL {
            assert!(told.contains(&PlaygroundKey::Do(action)), "{action:?}");
        }
        assert!(told.contains(&PlaygroundKey::Help) && told.contains(&PlaygroundKey::Quit));
    }

    #[test]
    fn all_keys_are_told_in_two_lines_and_explained_within_eighty_columns() {
        let legend = legend(9, 80);
        assert_eq!(legend.len(), 2, "{legend:?}");
        assert_eq!(sentences(9).len(), TOLD.len() + 1);
        for line in legend.iter().chain(&sentences(9)).chain([&help(&super::super::NAMES)]) {
            assert!(line.lines().all(|line| line.len() <= 80), "{line}");
        }
        for told in TOLD {
            assert!(help(&["alpha"]).contains(&format!("{} {}", told.letter, told.short)));
        }
    }

    #[test]
    fn a_key_that_undoes_an_action_shows_the_real_command_for_that() {
        let now = Now::default();
        assert_eq!(real(Action::Drain, "beta", now), "bossctl drain beta");
        let drained = Now { drained: true, ..now };
        assert_eq!(real(Action::Drain, "beta", drained), "bossctl undrain beta");
        let isolated = Now { isolated: true, ..now };
        assert!(real(Action::Partition, "beta", isolated).contains("in again"));
        let frozen = Now { frozen: true, ..now };
        assert!(real(Action::Freeze, "beta", frozen).contains("CONT"));
        assert!(real(Action::Restart, "beta", now).contains("systemctl start bossd"));
    }
}
