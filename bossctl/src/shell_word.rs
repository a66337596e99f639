//! Writes a word for a command line that a user or a shell will read.

/// Quotes a word, unless it means itself anyway.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "-_./:=,+@%".contains(char);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    let mut text = String::from('\'');
    for char in word.chars() {
        match char {
            // Outside of the quotes, because `words::split`, unlike a shell, has escapes inside of them.
            '\'' => text.push_str(r"'\''"),
            '\\' => text.push_str(r"'\\'"),
            _ => text.push(char),
        }
    }
    text + "'"
}
