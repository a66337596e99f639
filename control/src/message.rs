//! Messages of operators to all members: `bossctl say`.

use serde::{Deserialize, Serialize};

/// The parameters of `io.boss.Cluster.Say`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Say {
    /// See [`check_text`].
    pub text: String,
}

/// A message that has reached the node that answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// When it arrived, on the wall clock of the node that answers, in seconds since 1970.
    pub at_s: u64,
    /// The node on which it was sent.
    pub from: String,
    pub text: String,
}

/// The longest text in bytes. It has to fit into a line of the log and of a table.
pub const MAX_SAID: usize = 500;

/// Why a text cannot be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    #[error("the message is empty")]
    Empty,
    #[error("the message has {found} bytes, and can have {MAX_SAID}: shorten it")]
    TooLong { found: usize },
    #[error("the message contains {}, which would change the text around it: remove it", .0.escape_unicode())]
    Control(char),
}

/// Checks a text that people have typed. It is shown in terminals, logs and pages, so it is one
/// line, and nothing in it can change what stands beside it.
pub fn check_text(text: &str) -> Result<(), TextError> {
    if text.trim().is_empty() {
        return Err(TextError::Empty);
    }
    if text.len() > MAX_SAID {
        return Err(TextError::TooLong { found: text.len() });
    }
    // The order of the letters around these characters of Unicode depends on them.
    let turns = |char: char| matches!(char, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let breaks = |char: char| char.is_control() || matches!(char, '\u{2028}' | '\u{2029}');
    match text.chars().find(|char| turns(*char) || breaks(*char)) {
        Some(char) => Err(TextError::Control(char)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_one_line_of_plain_text() {
        for right in ["Backup starts in five minutes", "<b>ü</b> \u{5e9}\u{5dc}", &"x".repeat(500)]
        {
            assert_eq!(check_text(right), Ok(()));
        }
        for wrong in ["", "  ", "a\nb", "a\u{1b}[2J", "a\0", "a\u{202e}b", &"x".repeat(501)] {
            let error = check_text(wrong).expect_err(wrong).to_string();
            assert!(!error.contains(char::is_control), "{error:?}");
        }
        let error = check_text("a\u{1b}b").expect_err("an escape").to_string();
        assert!(error.contains("contains \\u{1b}, which"), "{error}");
    }
}
