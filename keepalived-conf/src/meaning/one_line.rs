//! Cuts lines with several keywords, such as a whole block on one line.

use crate::finding::Kind;
use crate::keywords::{About, Form, Keyword, find};
use crate::tree::{self, Statement};

use super::numbers;
use super::remarks::Remarks;

/// Returns a line for each keyword. keepalived reads only the first one.
pub(super) fn cut(
    block: &'static [Keyword],
    statement: &Statement,
    remarks: &mut Remarks,
) -> Vec<Statement> {
    let words = tree::words(&statement.text);
    let mut begins = vec![0];
    for index in 1..words.len() {
        let begin = begins.last().copied().unwrap_or_default();
        if begins_line(block, &words, begin, index) {
            begins.push(index);
        }
    }
    if begins.len() == 1 {
        return vec![statement.clone()];
    }
    let ends = begins.iter().skip(1).map(|begin| words[*begin].begin).chain([statement.text.len()]);
    let texts =
        begins.iter().zip(ends).map(|(begin, end)| &statement.text[words[*begin].begin..end]);
    let mut lines: Vec<_> =
        texts.filter_map(|text| Statement::parse(statement.at.clone(), text.trim_end())).collect();
    if let Some(last) = lines.last_mut() {
        last.block.clone_from(&statement.block);
    }
    let others: Vec<_> = begins.iter().skip(1).map(|begin| name(words[*begin])).collect();
    let has_effect = |name| find(block, name).is_some_and(|keyword| keyword.about == About::Model);
    let kind = if others.iter().copied().any(has_effect) { Kind::New } else { Kind::Note };
    let text = format!(
        "Several keywords stand on one line, and keepalived reads only `{}`. The others were read \
         too: `{}`.",
        name(words[0]),
        others.join("`, `")
    );
    remarks.add(kind, text, &statement.at);
    lines
}

/// Returns whether the word at `index` is the keyword of a line of its own, after one that begins
/// at `begin`.
fn begins_line(
    block: &'static [Keyword],
    words: &[tree::Word<'_>],
    begin: usize,
    index: usize,
) -> bool {
    let (first, word) = (words[begin], words[index]);
    let is_keyword = |word: tree::Word<'_>| !word.is_quoted && find(block, name(word)).is_some();
    if !is_keyword(first) || !is_keyword(word) {
        return false;
    }
    let has_value = index > begin + 1 || first.text.contains('=') || SWITCHES.contains(&first.text);
    // The arguments of a command can be any words.
    let is_command = is_command(name(first));
    let is_open = is_command && words.get(begin + 1).is_some_and(|command| !command.is_quoted);
    let has_number = words.get(index + 1).is_some_and(|value| numbers::begins(value.text));
    let is_sure = word.text.starts_with("notify")
        || numbers::KEYWORDS.contains(&word.text) && has_number
        || index + 1 == words.len()
            && find(block, word.text).is_some_and(|keyword| keyword.form != Form::Line);
    has_value && (!is_open || is_sure)
}

/// The keyword in a word such as `priority=100`.
fn name(word: tree::Word<'_>) -> &str {
    word.text.split(['=', ';']).next().unwrap_or_default()
}

/// Returns whether a command follows the keyword.
pub(super) fn is_command(keyword: &str) -> bool {
    keyword.contains("notify") || ["script", "startup_script", "shutdown_script"].contains(&keyword)
}

/// Keywords that can stand without a value.
const SWITCHES: [&str; 18] = [
    "nopreempt",
    "preempt",
    "dont_track_primary",
    "smtp_alert",
    "smtp_alert_vrrp",
    "use_vmac",
    "use_vmac_addr",
    "vmac_xmit_base",
    "accept",
    "no_accept",
    "strict_mode",
    "no_virtual_ipaddress",
    "native_ipv6",
    "init_fail",
    "init_file",
    "full_command",
    "enable_script_security",
    "vrrp_strict",
];
