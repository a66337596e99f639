//! Removes passwords, before anything is stored or said.

use super::passwords::{HIDDEN, Passwords};
use crate::keywords::{AUTHENTICATION, find, is_known, nearest_in};
use crate::nearest::nearest;
use crate::tree::Statement;

/// Hides what follows `auth_pass` in a line, also if it is misspelt. Braces in a password are a part
/// of it. Adds the passwords of the line to `found`.
pub(super) fn hide(line: &str, found: &mut Passwords) -> String {
    found.add_options(line);
    let mut hidden = String::with_capacity(line.len());
    let (mut copied, mut begin) = (0, 0);
    while begin < line.len() {
        let rest = &line[begin..];
        let length = rest.find(|character: char| !is_in_name(character)).unwrap_or(rest.len());
        if length == 0 {
            begin += rest.chars().next().map_or(1, char::len_utf8);
            continue;
        }
        let is_hiding = means_password(&line[..begin], &rest[..length]);
        let is_quoted = line[..begin].ends_with('"') && rest[length..].starts_with('"');
        if let Some(keyword) = length_of_keyword(&rest[..length]).filter(|_| is_hiding) {
            found.add(&rest[keyword..length]);
            hidden.push_str(&line[copied..begin + keyword]);
            hidden.push_str(HIDDEN);
            copied = begin + length;
        }
        begin += length + usize::from(is_quoted);
        if is_hiding {
            let after = &line[begin..];
            let secret = after.trim_start_matches([' ', '=', ':']);
            let length = length_of_secret(secret);
            if length > 0 {
                found.add(&secret[..length]);
                begin += after.len() - secret.len();
                hidden.push_str(&line[copied..begin]);
                hidden.push_str(HIDDEN);
                begin += length;
                copied = begin;
            }
        }
    }
    hidden.push_str(&line[copied..]);
    hidden
}

/// Hides what else can be a password: the unknown words of blocks that have passwords, and a line that
/// follows a keyword without its password.
pub(super) fn hide_in(statements: &mut [Statement]) {
    let mut is_awaited = false;
    for statement in statements {
        let is_secret = is_awaited && !is_known(statement.keyword());
        is_awaited = statement.words.len() == 1 && is_auth_pass(statement.keyword());
        if is_secret {
            hide_words(statement, |_, _| false);
        } else if has_passwords(statement.keyword()) {
            for line in statement.block.iter_mut().flatten() {
                hide_unknown(line);
            }
        } else if let Some(block) = &mut statement.block {
            hide_in(block);
        }
    }
}

/// Adds the passwords that stand on the line after their keyword, up to `most` in all.
pub(super) fn find_below(statements: &[Statement], most: usize, found: &mut Passwords) {
    let mut is_awaited = false;
    for statement in statements {
        if is_awaited && !is_known(statement.keyword()) && found.count() < most {
            found.add(&statement.text);
        }
        is_awaited = statement.words.len() == 1 && is_auth_pass(statement.keyword());
        find_below(statement.block.as_deref().unwrap_or_default(), most, found);
    }
}

/// Returns whether a word is followed by a password. `before` is the line up to this word.
fn means_password(before: &str, word: &str) -> bool {
    let is_word = before.is_empty() || before.ends_with([' ', '{', '}', '"', '\'']);
    let is_keyword = before.trim_end().is_empty() || before.trim_end().ends_with(['{', '}']);
    is_word && (is_auth_pass(word) || is_keyword && is_password(word))
}

/// Returns how long the keyword is, if a password follows it without a blank.
fn length_of_keyword(word: &str) -> Option<usize> {
    const SPELLINGS: [&str; 5] = ["", "word", "wd", "wort", "phrase"];
    let keyword = "auth_pass";
    let rest = word.get(keyword.len()..)?;
    let is_glued = word.to_lowercase().starts_with(keyword) && !SPELLINGS.contains(&rest);
    is_glued.then_some(keyword.len())
}

/// Returns whether a word is `auth_pass`, or was meant to be.
fn is_auth_pass(word: &str) -> bool {
    let lower = word.to_lowercase();
    match find(AUTHENTICATION, word).or_else(|| nearest_in(AUTHENTICATION, word)) {
        Some(keyword) => keyword.name == "auth_pass",
        None => lower.contains("auth") && (lower.contains("pas") || lower.contains("pwd")),
    }
}

/// Returns whether a keyword is `password` as in `SSL`, or was meant to be.
fn is_password(word: &str) -> bool {
    const OTHERS: [&str; 5] = ["pass", "passwd", "passphrase", "pwd", "secret"];
    nearest(word, ["password"].into_iter()).is_some()
        || OTHERS.contains(&word.to_lowercase().as_str())
}

/// A password goes up to the next keyword, because it may have blanks.
fn length_of_secret(text: &str) -> usize {
    let mut end = length_of_word(text);
    while end > 0 {
        let next = text[end..].trim_start();
        let blanks = text.len() - end - next.len();
        let word = next.split(' ').next().unwrap_or_default();
        if blanks == 0 || next.starts_with(['{', '}']) || find(AUTHENTICATION, word).is_some() {
            break;
        }
        let length = length_of_word(next);
        if length == 0 {
            break;
        }
        end += blanks + length;
    }
    end
}

/// A `}` at the end of a word closes a block, unless the word has a `{` for it.
fn length_of_word(text: &str) -> usize {
    let quoted = text.strip_prefix('"').and_then(|text| text.find('"')).map_or(0, |end| end + 2);
    let end = text[quoted..].find(' ').map_or(text.len(), |length| quoted + length);
    let word = &text[quoted..end];
    let closing = word.len() - word.trim_end_matches('}').len();
    let count = |brace| word.matches(brace).count();
    end - closing.min(count('}').saturating_sub(count('{')))
}

/// Returns whether the lines of this block can be passwords.
fn has_passwords(keyword: &str) -> bool {
    keyword.to_lowercase().starts_with("auth")
        || nearest(keyword, ["authentication"].into_iter()).is_some()
}

/// Hides all words of a line that are not known to be harmless.
fn hide_unknown(line: &mut Statement) {
    let is_elsewhere = is_known(line.keyword()) && find(AUTHENTICATION, line.keyword()).is_none();
    if is_elsewhere {
        // A line of the block around it: the `}` before it is missing.
        hide_in(std::slice::from_mut(line));
        return;
    }
    line.block = None;
    hide_words(line, |index, word| {
        let word = word.trim_matches(|character: char| !is_in_name(character));
        let is_keyword = index == 0 && (is_auth_pass(word) || is_password(word));
        is_keyword
            || ["PASS", "AH"].contains(&word.to_uppercase().as_str())
            || nearest_in(AUTHENTICATION, word).is_some_and(|keyword| keyword.name == "auth_type")
    });
}

fn hide_words(line: &mut Statement, is_harmless: impl Fn(usize, &str) -> bool) {
    let words: Vec<_> = (line.words.iter().enumerate())
        .map(|(index, word)| if is_harmless(index, word) { word.as_str() } else { HIDDEN })
        .collect();
    if words.contains(&HIDDEN)
        && let Some(hidden) = Statement::parse(line.at.clone(), &words.join(" "))
    {
        *line = hidden;
    }
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || character == '_' || character == '-'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_follows_a_password_keyword_is_hidden() {
        for (line, hidden) in [
            ("auth_pass kiwi", "auth_pass ***"),
            ("auth_pass   kiwi and more", "auth_pass   ***"),
            ("auth_pass \"kiwi 7\"", "auth_pass ***"),
            ("auth_pas=kiwi", "auth_pas=***"),
            ("AUTH_PASS: kiwi;", "AUTH_PASS: ***"),
            ("\"auth_pass\" kiwi", "\"auth_pass\" ***"),
            ("authpass authpass", "authpass ***"),
            ("auth_pass ki{wi", "auth_pass ***"),
            ("auth_pass ki}wi", "auth_pass ***"),
            ("auth_pass kiwi auth_type PASS", "auth_pass *** auth_type PASS"),
            ("a { auth_type PASS auth_pass kiwi}", "a { auth_type PASS auth_pass ***}"),
            ("a { auth_pass kiwi } b {", "a { auth_pass *** } b {"),
            ("SSL { password kiwi }", "SSL { password *** }"),
            ("auth_passkiwi", "auth_pass***"),
            ("auth_password kiwi", "auth_password ***"),
            ("auth_pass }", "auth_pass }"),
            ("auth_pass", "auth_pass"),
            ("auth_type PASS", "auth_type PASS"),
            ("script \"/etc/auth-pass/x.sh up\"", "script \"/etc/auth-pass/x.sh up\""),
            ("track_script { check_password up }", "track_script { check_password up }"),
        ] {
            assert_eq!(hide(line, &mut Passwords::default()), hidden, "{line}");
        }
    }
}
