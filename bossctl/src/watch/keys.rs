//! The keys of `bossctl watch`, and their descriptions.

use crate::screen::keys::Press;
use crate::screen::text::flow;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Key {
    /// Choose the member above, or scroll up.
    Up,
    /// Choose the member below, or scroll down.
    Down,
    /// Choose the member with this index.
    Choose(usize),
    /// Move the boss to the chosen member.
    Move,
    /// Drain the chosen member, or undrain it.
    Drain,
    /// Type a part of the names of the observers that are shown.
    Filter,
    Yes,
    No,
    Help,
    /// Draw everything again, because another program has written on the screen.
    Redraw,
    /// Stop until the shell continues the job.
    Suspend,
    Quit,
    /// The terminal is gone.
    End,
}

pub(super) fn read(press: Press) -> Option<Key> {
    let letter = match press {
        Press::Byte(letter) => letter,
        Press::Up => return Some(Key::Up),
        Press::Down => return Some(Key::Down),
        Press::Escape => return Some(Key::No),
        Press::Gone => return Some(Key::End),
    };
    Some(match letter {
        b'k' => Key::Up,
        b'j' => Key::Down,
        b'1'..=b'9' => Key::Choose(usize::from(letter - b'1')),
        b'm' => Key::Move,
        b'd' => Key::Drain,
        b'/' => Key::Filter,
        b'y' => Key::Yes,
        b'n' => Key::No,
        b'?' | b'h' => Key::Help,
        b'q' | CTRL_D => Key::Quit,
        CTRL_L => Key::Redraw,
        CTRL_Z => Key::Suspend,
        _ => return None,
    })
}

const CTRL_D: u8 = 0x04;
const CTRL_L: u8 = 0x0c;
const CTRL_Z: u8 = 0x1a;

/// Returns the keys in as few lines as possible, those first that lead to the others.
pub(super) fn legend(width: usize) -> Vec<String> {
    let keys = ["? help", "q quit", "m move boss", "d drain", "j/k choose", "/ find"];
    flow(keys.map(str::to_owned), "  ", width)
}

/// Returns one line of explanation per key.
pub(super) fn sentences() -> Vec<String> {
    let told = [
        "j, k, arrows, 1-9  choose a member: its links, checks and tasks are shown",
        "m  moves the boss to the chosen member",
        "d  drains the chosen member, or undrains it",
        "   Both first show what would happen. Only y then does it.",
        "/  shows only observers with the text that follows in their name, until Esc",
        "?  shows or hides this help",
        "q  quits; the cluster is not changed",
        "",
        "All times are UTC. \"link\" is an upper limit of the round-trip time.",
        "Checks and tasks come from the servers, tasks only from this one.",
    ];
    told.map(str::to_owned).to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_letter_in_the_legend_is_a_key() {
        let keys = legend(80).join("  ");
        for key in keys.split("  ") {
            let letters = key.split(' ').next().expect("a letter");
            let letters = if letters == "/" { vec![letters] } else { letters.split('/').collect() };
            for letter in letters {
                assert!(read(Press::Byte(letter.as_bytes()[0])).is_some(), "{key}");
            }
        }
        assert_eq!(legend(80).len(), 1);
        assert!(sentences().iter().all(|line| line.len() <= 80));
    }

    #[test]
    fn only_one_letter_confirms() {
        let confirms = |byte: &u8| read(Press::Byte(*byte)) == Some(Key::Yes);
        assert_eq!((0..=u8::MAX).filter(confirms).collect::<Vec<_>>(), b"y");
        assert_eq!(read(Press::Escape), Some(Key::No));
    }
}
