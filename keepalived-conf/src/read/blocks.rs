//! Turns a row of lines and braces into statements with their blocks.

use std::vec::IntoIter;

use super::limits;
use super::repair::{self, Balance};
use crate::finding::{Findings, Kind, quote};
use crate::keywords::{Form, Keyword, ROOT, can_be_item, find, nearest_in};
use crate::place::Place;
use crate::tree::Statement;

/// A line without braces, or one brace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Piece {
    Statement(Statement),
    Open(Place),
    Close(Place),
}

pub(super) fn build(pieces: Vec<Piece>, findings: &mut Findings) -> Vec<Statement> {
    let pieces = repair::add_openings(pieces, findings);
    let mut builder = Builder::new(findings, Balance::of(&pieces));
    let mut pieces = pieces.into_iter();
    while let Some(piece) = next(&mut pieces, &mut builder) {
        let following = pieces.as_slice().first();
        match piece {
            Piece::Statement(statement) => builder.add(statement),
            Piece::Open(at) => builder.open(at),
            Piece::Close(at) => builder.close(&at, following),
        }
    }
    builder.close_all("It was added at the end of the file.");
    builder.root
}

/// Takes the next piece. All blocks end before one that stands outside of all others.
fn next(pieces: &mut IntoIter<Piece>, builder: &mut Builder<'_>) -> Option<Piece> {
    if repair::begins_part(pieces.as_slice()) {
        builder.close_all(END_IN_BLOCK);
        builder.balance = Balance::of(pieces.as_slice());
    }
    let piece = pieces.next()?;
    let (Piece::Statement(Statement { at, .. }) | Piece::Open(at) | Piece::Close(at)) = &piece;
    builder.last = Some(at.clone());
    Some(piece)
}

struct Builder<'f> {
    findings: &'f mut Findings,
    balance: Balance,
    root: Vec<Statement>,
    /// The open blocks, the innermost last.
    open: Vec<Level>,
    /// Open blocks beyond the limit. What is in them is dropped.
    beyond: usize,
    /// The last piece was a statement, so a `{` belongs to it.
    has_head: bool,
    /// Where the last piece is.
    last: Option<Place>,
}

struct Level {
    /// What the block belongs to; `None` for a `{` that follows nothing.
    head: Option<Statement>,
    inside: Inside,
    at: Place,
    statements: Vec<Statement>,
}

/// What the lines of a block are.
#[derive(Clone, Copy)]
enum Inside {
    Keywords(&'static [Keyword]),
    List,
    Unknown,
}

impl<'f> Builder<'f> {
    fn new(findings: &'f mut Findings, balance: Balance) -> Self {
        let (root, open) = (Vec::new(), Vec::new());
        Self { findings, balance, root, open, beyond: 0, has_head: false, last: None }
    }

    fn add(&mut self, statement: Statement) {
        if self.beyond > 0 {
            return;
        }
        if let Some(levels) = self.levels_around(&statement)
            && levels <= self.balance.missing
        {
            for _ in 0..levels {
                self.close_unfinished(&statement.at, END_IN_BLOCK);
            }
        }
        self.siblings().push(statement);
        self.has_head = true;
    }

    fn open(&mut self, at: Place) {
        let has_head = std::mem::take(&mut self.has_head);
        if self.beyond > 0 || self.open.len() == limits::BLOCKS {
            if self.beyond == 0 {
                let text = format!(
                    "There are more than {} blocks inside of each other. The innermost ones were \
                     left out.",
                    limits::BLOCKS
                );
                self.findings.add(Kind::Lost, text, [at]);
            }
            self.beyond += 1;
            return;
        }
        let head = if has_head { self.siblings().pop() } else { None };
        if head.is_none() {
            let text = "A `{` follows nothing that has a block. It was left out.";
            self.findings.add(Kind::Repaired, text, [at.clone()]);
            if self.balance.missing > 0 {
                self.balance.missing -= 1;
                return;
            }
        }
        let inside = self.inside(head.as_ref());
        self.open.push(Level { head, inside, at, statements: Vec::new() });
    }

    fn close(&mut self, at: &Place, following: Option<&Piece>) {
        self.has_head = false;
        if self.beyond > 0 {
            self.beyond -= 1;
        } else if self.open.is_empty() || self.is_too_early(following) {
            self.balance.surplus = self.balance.surplus.saturating_sub(1);
            let text = "A `}` is too many. It was left out.";
            self.findings.add(Kind::Repaired, text, [at.clone()]);
        } else {
            self.close_one();
        }
    }

    /// Returns whether a `}` is too many and the outermost block goes on after it.
    fn is_too_early(&self, following: Option<&Piece>) -> bool {
        let [Level { inside: Inside::Keywords(block), .. }] = &*self.open else { return false };
        let Some(Piece::Statement(next)) = following else { return false };
        let is_inside = find(block, next.keyword()).is_some();
        self.balance.surplus > 0 && is_inside && find(ROOT, next.keyword()).is_none()
    }

    /// Returns how many blocks would have to end for this keyword to stand where it is known. `None`
    /// if it is known here, or nowhere.
    fn levels_around(&self, statement: &Statement) -> Option<usize> {
        for (levels, level) in self.open.iter().rev().enumerate() {
            let name = level.head.as_ref().map_or("", Statement::keyword);
            match level.inside {
                Inside::Keywords(block) if find(block, statement.keyword()).is_some() => {
                    return Some(levels).filter(|levels| *levels > 0);
                }
                Inside::Keywords(_) => {}
                Inside::List if !can_be_item(name, &statement.words) => {}
                Inside::List | Inside::Unknown => return None,
            }
        }
        None
    }

    fn inside(&self, head: Option<&Statement>) -> Inside {
        let around = self.open.last().map_or(Inside::Keywords(ROOT), |level| level.inside);
        let (Some(head), Inside::Keywords(block)) = (head, around) else { return around };
        let word = head.keyword();
        match find(block, word).or_else(|| nearest_in(block, word)).map(|keyword| keyword.form) {
            Some(Form::Block(inside)) => Inside::Keywords(inside),
            Some(Form::List) => Inside::List,
            Some(Form::Line | Form::Any) | None => Inside::Unknown,
        }
    }

    fn siblings(&mut self) -> &mut Vec<Statement> {
        self.open.last_mut().map_or(&mut self.root, |level| &mut level.statements)
    }

    fn close_one(&mut self) {
        let Some(mut level) = self.open.pop() else { return };
        level.statements.shrink_to_fit();
        match level.head {
            Some(head) => {
                self.siblings().push(Statement { block: Some(level.statements), ..head });
            }
            None => self.siblings().extend(level.statements),
        }
    }

    /// Ends a block whose `}` is missing.
    fn close_unfinished(&mut self, at: &Place, remedy: &str) {
        if let Some(Level { head, inside, at: begin, .. }) = self.open.last() {
            // What is unknown could be a part of a password.
            let name = match (head, inside) {
                (Some(head), Inside::Keywords(_) | Inside::List) => {
                    quote(&head.words[..head.words.len().min(2)].join(" "))
                }
                _ => "a block".to_owned(),
            };
            let text = format!("The `}}` of {name} is missing. {remedy}");
            self.findings.add(Kind::Repaired, text, [begin.clone(), at.clone()]);
        }
        self.balance.missing = self.balance.missing.saturating_sub(1);
        self.close_one();
    }

    /// Ends all blocks where the last piece is.
    fn close_all(&mut self, remedy: &str) {
        (self.beyond, self.has_head) = (0, false);
        let Some(at) = self.last.clone() else { return };
        while !self.open.is_empty() {
            self.close_unfinished(&at, remedy);
        }
    }
}

/// What is said of a `}` that is missing before a line that cannot be in the block.
const END_IN_BLOCK: &str = "keepalived takes the lines after it for a part of it. Here the block ends \
                            before them.";
