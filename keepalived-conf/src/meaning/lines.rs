//! The lines of a block, each with its keyword. A builder takes those that it knows, and the rest is
//! kept for the caller.

use crate::finding::{Kind, quote};
use crate::keywords::Keyword;
use crate::place::Place;
use crate::tree::Statement;

use super::remarks::Remarks;
use super::{one_line, signs, unknown};

/// A line whose keyword is known.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Line {
    pub(super) keyword: &'static Keyword,
    pub(super) statement: Statement,
}

impl Line {
    pub(super) fn at(&self) -> &Place {
        &self.statement.at
    }

    /// Returns the word after the keyword. keepalived does not start if it is missing.
    pub(super) fn value(&self, remarks: &mut Remarks) -> Option<&str> {
        let value = self.statement.words.get(1).map(String::as_str).filter(|word| !word.is_empty());
        if value.is_none() {
            remarks.refuse(format!("`{}` has no value.", self.keyword.name), self.at());
        }
        value
    }

    /// Returns the only word after the keyword, and names the words after it.
    pub(super) fn only_value(&self, remarks: &mut Remarks) -> Option<&str> {
        self.name_others(2, remarks);
        self.value(remarks)
    }

    /// Names the words after the first ones, which keepalived overlooks.
    pub(super) fn name_others(&self, first: usize, remarks: &mut Remarks) {
        let words = &self.statement.words;
        if words.len() > first {
            let text = format!(
                "keepalived overlooks what follows {} in {}. It was left out.",
                quote(&words[..first].join(" ")),
                quote(&self.statement.text)
            );
            remarks.add(Kind::Repaired, text, self.at());
        }
    }

    /// Returns whether a switch is on. Without a value it is.
    pub(super) fn is_on(&self) -> bool {
        let value = self.statement.words.get(1).map(|word| word.to_lowercase());
        !value.is_some_and(|value| ["false", "off", "no", "0"].contains(&value.as_str()))
    }
}

#[derive(Debug)]
pub(super) struct Lines {
    /// What a user calls the block.
    title: String,
    lines: Vec<Line>,
}

impl Lines {
    /// Gives each line its keyword, also if that is misspelt. Lines that nothing is known about are
    /// named and left out.
    pub(super) fn of(
        block: &'static [Keyword],
        title: String,
        written: &[Statement],
        remarks: &mut Remarks,
    ) -> Self {
        let mut lines = Vec::new();
        for statement in written {
            for statement in one_line::cut(block, statement, remarks) {
                let Some(statement) = signs::tidy(block, &statement, remarks) else { continue };
                let meant = unknown::recognise(block, &statement);
                if !matches!(meant, Some((_, true))) {
                    unknown::tell(&title, &statement, meant.map(|(keyword, _)| keyword), remarks);
                }
                lines.extend(meant.map(|(keyword, _)| Line { keyword, statement }));
            }
        }
        Self { title, lines }
    }

    /// Takes all lines with this keyword.
    pub(super) fn take_all(&mut self, keyword: &str) -> Vec<Line> {
        self.lines.extract_if(.., |line| line.keyword.name == keyword).collect()
    }

    /// Takes the line with this keyword. keepalived reads only one of several.
    pub(super) fn take(&mut self, keyword: &str, remarks: &mut Remarks) -> Option<Line> {
        let mut all = self.take_all(keyword);
        let is_first = keyword.starts_with("notify") || keyword == "process";
        let chosen = if is_first { 0 } else { all.len().checked_sub(1)? };
        if all.iter().any(|line| line.statement.words != all[0].statement.words) {
            let text = format!(
                "keepalived reads only the {} `{keyword}` in {}. The others were left out.",
                if is_first { "first" } else { "last" },
                quote(&self.title)
            );
            remarks.add_about(Kind::Note, text, all.iter().map(Line::at));
        }
        (chosen < all.len()).then(|| all.swap_remove(chosen))
    }

    /// Takes a switch, and returns where it is if it is on. Without it, `usual` counts.
    pub(super) fn take_switch(
        &mut self,
        keyword: &str,
        usual: Option<&Place>,
        remarks: &mut Remarks,
    ) -> Option<Place> {
        match self.take(keyword, remarks) {
            Some(line) => line.is_on().then_some(line.statement.at),
            None => usual.cloned(),
        }
    }

    /// Gives back a line that was only looked at.
    pub(super) fn put_back(&mut self, line: Line) {
        self.lines.push(line);
    }

    /// Keeps all lines that no parser has taken. `of` is the instance or group that they belong to.
    pub(super) fn keep(self, of: Option<&str>, remarks: &mut Remarks) {
        for line in self.lines {
            remarks.keep(line, of);
        }
    }
}
