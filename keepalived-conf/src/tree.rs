//! The statements of a configuration, after includes, conditions and variables.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use crate::finding::Finding;
use crate::place::Place;
use crate::read::Passwords;

/// All files of one server.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tree {
    pub statements: Vec<Statement>,
    /// The names after `@` and `@^`, also in lines that were left out. If there are some, the file
    /// is for several servers.
    pub names: BTreeSet<String>,
    /// They are hidden in the statements, and can be hidden in those of other servers.
    pub passwords: Passwords,
    /// The files that were read, the given one first.
    pub files: Vec<Arc<Path>>,
    /// An `include` found no file, so a part of the configuration can be missing.
    pub lacks_files: bool,
    /// What was repaired, and what could not be read.
    pub findings: Vec<Finding>,
}

/// One line, and what follows it in braces. Passwords are left out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Statement {
    pub at: Place,
    /// The line without comment and brace. Command lines are split from this text
    /// ([`crate::words::split`]).
    pub text: String,
    /// The same, split at white space; `"..."` is one word. There is at least one.
    pub words: Vec<String>,
    /// `None` if no brace follows.
    pub block: Option<Vec<Statement>>,
}

impl Statement {
    /// Returns `None` if the text has no word.
    pub(crate) fn parse(at: Place, text: &str) -> Option<Self> {
        let words: Vec<_> = words(text).iter().map(|word| word.text.to_owned()).collect();
        (!words.is_empty()).then(|| Self { at, text: text.to_owned(), words, block: None })
    }

    /// Returns the first word, which is the keyword if it is not a line of a list.
    pub(crate) fn keyword(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }

    /// Counts the words without the block, also those that a command or a list is cut into later.
    pub(crate) fn count_words(&self) -> usize {
        let parts = self.text.split([' ', ',', ';', '"']).filter(|part| !part.is_empty());
        parts.count().max(self.words.len())
    }

    /// Estimates the memory without the block, in bytes.
    pub(crate) fn size(&self) -> usize {
        const OF_LINE: usize = 128;
        const OF_WORD: usize = 56;
        OF_LINE + OF_WORD * self.count_words() + 2 * self.text.len()
    }
}

/// A word of a line as keepalived cuts it, without its quotes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Word<'t> {
    /// Where it begins in the line, with its quote.
    pub(crate) begin: usize,
    pub(crate) text: &'t str,
    pub(crate) is_quoted: bool,
}

/// Cuts a line at white space. `"..."` is one word, and a quote without an end drops the rest.
pub(crate) fn words(line: &str) -> Vec<Word<'_>> {
    let mut words = Vec::new();
    let mut begin = 0;
    while let Some(skipped) = line[begin..].find(|character: char| !character.is_whitespace()) {
        begin += skipped;
        let rest = &line[begin..];
        let (text, length, is_quoted) = if let Some(quoted) = rest.strip_prefix('"') {
            let Some(end) = quoted.find('"') else { break };
            (&quoted[..end], end + 2, true)
        } else {
            let is_end = |character: char| character == '"' || character.is_whitespace();
            let end = rest.find(is_end).unwrap_or(rest.len());
            (&rest[..end], end, false)
        };
        words.push(Word { begin, text, is_quoted });
        begin += length;
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_cut_at_white_space_and_quotes() {
        let cut = |line| words(line).into_iter().map(|word| word.text).collect::<Vec<_>>();
        assert_eq!(cut(r#"script "/x.sh  a" b"#), ["script", "/x.sh  a", "b"]);
        assert_eq!(cut(r#"  a"b c"d  "#), ["a", "b c", "d"]);
        assert_eq!(cut(r#"label "" end"#), ["label", "", "end"]);
        assert_eq!(cut(r#"script "/x.sh"#), ["script"]);
        assert!(cut("  ").is_empty());
    }
}
