//! Puts the lines into the blocks where they belong, also those that stand one block too high or too
//! low.

use std::collections::BTreeMap;

use crate::finding::{Kind, quote};
use crate::keywords::{About, Form, GLOBAL_DEFS, Keyword, ROOT, can_be_item, find};
use crate::place::Place;
use crate::tree::Statement;

use super::remarks::Remarks;
use super::unknown::{fits, recognise, tell};

/// A block that stands outside of all others, or a line there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Block {
    pub(super) keyword: &'static Keyword,
    /// Its keyword is misspelt, so keepalived has never read the block.
    pub(super) is_misspelt: bool,
    /// The line before the brace.
    pub(super) head: Statement,
    pub(super) lines: Vec<Statement>,
    pub(super) has_braces: bool,
}

impl Block {
    fn new(keyword: &'static Keyword, is_misspelt: bool, statement: &Statement) -> Self {
        let mut head = Statement { block: None, ..statement.clone() };
        if is_misspelt {
            head.text = head.text.replacen(&head.words[0], keyword.name, 1);
            keyword.name.clone_into(&mut head.words[0]);
        }
        let lines = statement.block.clone().unwrap_or_default();
        Self { keyword, is_misspelt, head, lines, has_braces: statement.block.is_some() }
    }

    /// Returns the block with its lines. A misspelt keyword is corrected.
    pub(super) fn statement(&self) -> Statement {
        Statement { block: self.has_braces.then(|| self.lines.clone()), ..self.head.clone() }
    }

    /// Returns the name after the keyword.
    pub(super) fn name(&self, remarks: &mut Remarks) -> String {
        let keyword = self.keyword.name;
        let (name, why) = match &self.head.words[1..] {
            [name] if !name.is_empty() => return name.chars().take(LONGEST_NAME).collect(),
            [] | [_] => (keyword.to_owned(), "has no name"),
            words => (
                words.join(" ").chars().take(LONGEST_NAME).collect(),
                "has a name of several words",
            ),
        };
        let text = format!(
            "This `{keyword}` {why}, so keepalived leaves it out. It was read with the name `{name}`."
        );
        remarks.add(Kind::New, text, &self.head.at);
        name
    }

    /// What a user calls the block.
    pub(super) fn title(&self) -> String {
        self.head.words.join(" ")
    }

    /// The keywords that its lines can have.
    fn keywords(&self) -> &'static [Keyword] {
        match self.keyword.form {
            Form::Block(keywords) if self.keyword.about == About::Model => keywords,
            _ => &[],
        }
    }
}

/// Returns the blocks of all files, in their order. Lines of `global_defs` that stand elsewhere are in
/// a block of their own.
pub(super) fn blocks(statements: &[Statement], remarks: &mut Remarks) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut strays = Vec::new();
    for statement in statements {
        place(statement, &mut blocks, &mut strays, remarks);
    }
    for block in &mut blocks {
        raise(block, remarks);
        let keywords = block.keywords();
        if !keywords.is_empty() && block.keyword.name != GLOBAL {
            let is_stray = |line: &mut Statement| {
                belongs(GLOBAL_DEFS, line) && recognise(keywords, line).is_none()
            };
            strays.extend(block.lines.extract_if(.., is_stray));
        }
    }
    for stray in &strays {
        tell_place(stray, GLOBAL, remarks);
    }
    if let (Some(keyword), Some(first)) = (find(ROOT, GLOBAL), strays.first()) {
        let head = Statement::parse(first.at.clone(), GLOBAL);
        let block = head.map(|head| Block::new(keyword, false, &head));
        blocks.extend(block.map(|block| Block { lines: strays, has_braces: true, ..block }));
    }
    drop_repeated(&mut blocks, remarks);
    drop_excess(&mut blocks, remarks);
    blocks
}

const GLOBAL: &str = "global_defs";
/// Nobody writes longer names. All lines of a block have a copy.
const LONGEST_NAME: usize = 200;
/// The memory of one block, in bytes. Its lines are copied several times while it is read, and those
/// of the load balancer once.
const LARGEST_BLOCK: usize = 256 * 1024;
const LARGEST_BALANCING: usize = 1024 * 1024;
/// Outside of the load balancer, each block and each word can become a large part of the model.
const MOST_BLOCKS: usize = 1024;
const MOST_WORDS: usize = 20_000;

/// Finds the place of a statement that stands outside of all blocks.
fn place(
    written: &Statement,
    blocks: &mut Vec<Block>,
    strays: &mut Vec<Statement>,
    remarks: &mut Remarks,
) {
    let parted = parted(written);
    let statement = parted.as_ref().unwrap_or(written);
    let meant = recognise(ROOT, statement);
    let is_exact = parted.is_none() && matches!(meant, Some((_, true)));
    // An instance has a list with this name.
    let is_sure = is_exact && (statement.keyword() != "track_file" || statement.words.len() > 1);
    if !is_sure {
        let around = blocks.last_mut().filter(|block| belongs(block.keywords(), statement));
        if let Some(around) = around {
            tell_place(statement, around.keyword.name, remarks);
            around.lines.push(statement.clone());
            return;
        }
        if belongs(GLOBAL_DEFS, statement) {
            strays.push(statement.clone());
            return;
        }
    }
    if !is_exact {
        tell("", written, meant.map(|(keyword, _)| keyword), remarks);
    }
    let Some((keyword, _)) = meant else { return };
    let is_repeated = |last: &mut Block| last.lines.is_empty() && last.head.text == statement.text;
    // If its first line occurs twice, a block begins twice, and the first one is empty.
    blocks.pop_if(is_repeated);
    blocks.push(Block::new(keyword, !is_exact, statement));
}

/// Parts a keyword from the name after it, if only the blank is missing: `vrrp_scriptchk {`.
fn parted(statement: &Statement) -> Option<Statement> {
    let [word] = statement.words.as_slice() else { return None };
    if statement.block.is_none() || find(ROOT, word).is_some() {
        return None;
    }
    let mut keywords = ["vrrp_instance", "vrrp_script", "vrrp_sync_group"].into_iter();
    let cut = |keyword: &'static str| Some((keyword, word.strip_prefix(keyword)?));
    // A single letter is more probably a plural.
    let (keyword, name) = keywords.find_map(cut).filter(|(_, name)| name.len() > 1)?;
    let parted = Statement::parse(statement.at.clone(), &format!("{keyword} {name}"))?;
    Some(Statement { block: statement.block.clone(), ..parted })
}

/// Returns whether a line can stand in a block with these keywords.
fn belongs(keywords: &'static [Keyword], line: &Statement) -> bool {
    find(keywords, line.keyword()).is_some_and(|keyword| {
        // A list has no name.
        let is_list = keyword.form == Form::List && line.block.is_some();
        fits(keyword, line) && (!is_list || line.words.len() == 1)
    })
}

/// Takes lines out of the lists and blocks inside of a block if they belong into the block itself.
fn raise(block: &mut Block, remarks: &mut Remarks) {
    let keywords = block.keywords();
    let mut raised = Vec::new();
    for line in &mut block.lines {
        let around = find(keywords, line.keyword());
        let (Some(around), Some(lines)) = (around, &mut line.block) else { continue };
        let is_too_low = |line: &mut Statement| match around.form {
            Form::Block(below) => find(below, line.keyword()).is_none() && belongs(keywords, line),
            // A single word is a name.
            Form::List => {
                let is_line = line.words.len() > 1 || line.block.is_some();
                is_line && !can_be_item(around.name, &line.words) && belongs(keywords, line)
            }
            Form::Line | Form::Any => false,
        };
        raised.extend(lines.extract_if(.., is_too_low));
    }
    for line in &raised {
        tell_place(line, block.keyword.name, remarks);
    }
    block.lines.extend(raised);
}

/// Leaves out blocks that have the same name as an earlier one, as keepalived does.
fn drop_repeated(blocks: &mut Vec<Block>, remarks: &mut Remarks) {
    let mut known: BTreeMap<String, Place> = BTreeMap::new();
    blocks.retain(|block| {
        if block.keywords().is_empty() || block.keyword.name == GLOBAL {
            return true;
        }
        let title = block.title();
        if let Some(first) = known.get(&title) {
            let text = format!(
                "{} occurs several times. keepalived reads only the first one, and the others were left \
                 out. If they are needed, give them names of their own.",
                quote(&title)
            );
            remarks.add_about(Kind::Note, text, [&block.head.at, first]);
            return false;
        }
        known.insert(title, block.head.at.clone());
        true
    });
}

/// Leaves out blocks whose meaning would take too much memory.
fn drop_excess(blocks: &mut Vec<Block>, remarks: &mut Remarks) {
    let (mut count, mut words, mut global) = (0, 0, 0);
    blocks.retain(|block| {
        let is_balancing = block.keyword.about == About::Balancing && block.has_braces;
        let largest = if is_balancing { LARGEST_BALANCING } else { LARGEST_BLOCK };
        let mut size = sum(&block.lines, Statement::size);
        if block.keyword.name == GLOBAL {
            // All of them are read as one.
            global += size;
            size = global;
        }
        if size > largest {
            let text = format!(
                "{} takes more than {} KiB of memory, and was left out.",
                quote(&block.title()),
                largest / 1024
            );
            remarks.add(Kind::Lost, text, &block.head.at);
            return false;
        }
        if is_balancing {
            return true;
        }
        count += 1;
        words += block.head.count_words() + sum(&block.lines, Statement::count_words);
        let has_room = count <= MOST_BLOCKS && words <= MOST_WORDS;
        if !has_room {
            let text = format!(
                "There are more than {MOST_BLOCKS} blocks or {MOST_WORDS} words outside of the \
                 load balancer. The further blocks were left out."
            );
            remarks.add(Kind::Lost, text, &block.head.at);
        }
        has_room
    });
}

/// Adds up a measure of these lines and of all lines inside of them.
fn sum(lines: &[Statement], measure: fn(&Statement) -> usize) -> usize {
    let inside = |line: &Statement| sum(line.block.as_deref().unwrap_or_default(), measure);
    lines.iter().map(|line| measure(line) + inside(line)).sum()
}

fn tell_place(line: &Statement, block: &str, remarks: &mut Remarks) {
    let text = format!(
        "`{}` belongs into `{block}`, and keepalived does not read it where it stands. It was read as \
         a line of that block.",
        line.keyword()
    );
    remarks.add(Kind::Repaired, text, &line.at);
}
