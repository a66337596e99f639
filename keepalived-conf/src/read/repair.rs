//! Finds the braces that are missing or too many.

use super::blocks::Piece;
use crate::finding::{Findings, Kind, quote};
use crate::keywords::{
    Form, GLOBAL_DEFS, Keyword, ROOT, SYNC_GROUP, VRRP_INSTANCE, find, is_known, nearest_in,
};
use crate::tree::Statement;

/// Adds the `{` of blocks that lack it.
pub(super) fn add_openings(pieces: Vec<Piece>, findings: &mut Findings) -> Vec<Piece> {
    let mut repaired = Vec::with_capacity(pieces.len());
    let mut pieces = pieces.into_iter();
    while let Some(piece) = pieces.next() {
        let missing = match (&piece, pieces.as_slice().first()) {
            (Piece::Statement(head), Some(Piece::Statement(next))) if lacks_brace(head, next) => {
                let text =
                    format!("The `{{` after {} is missing. It was added.", quote(&head.text));
                findings.add(Kind::Repaired, text, [head.at.clone()]);
                Some(Piece::Open(head.at.clone()))
            }
            _ => None,
        };
        repaired.push(piece);
        repaired.extend(missing);
    }
    repaired
}

/// Returns whether a block was meant to begin between these lines.
fn lacks_brace(head: &Statement, next: &Statement) -> bool {
    let is_next_in = |block| find(block, next.keyword()).is_some();
    if let Some(Form::Block(block)) = form_of(ROOT, head) {
        return is_next_in(block);
    }
    let blocks = [VRRP_INSTANCE, SYNC_GROUP, GLOBAL_DEFS];
    match blocks.into_iter().find_map(|block| form_of(block, head)) {
        Some(Form::Block(block)) => is_next_in(block),
        Some(Form::List) => head.words.len() == 1 && !is_known(next.keyword()),
        _ => false,
    }
}

fn form_of(block: &'static [Keyword], statement: &Statement) -> Option<Form> {
    find(block, statement.keyword()).map(|keyword| keyword.form)
}

/// How the braces of a part of the file add up. A part goes from one outermost block to the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Balance {
    /// So many `}` are missing.
    pub(super) missing: usize,
    /// So many `}` are too many.
    pub(super) surplus: usize,
}

impl Balance {
    /// Counts up to the next outermost block.
    pub(super) fn of(pieces: &[Piece]) -> Self {
        let (mut opened, mut closed) = (0_usize, 0_usize);
        for (index, piece) in pieces.iter().enumerate() {
            if index > 0 && begins_part(&pieces[index..]) {
                break;
            }
            match piece {
                Piece::Open(_) => opened += 1,
                Piece::Close(_) => closed += 1,
                Piece::Statement(_) => {}
            }
        }
        Self { missing: opened.saturating_sub(closed), surplus: closed.saturating_sub(opened) }
    }
}

/// Returns whether a block begins here that can only stand outside of all others.
pub(super) fn begins_part(pieces: &[Piece]) -> bool {
    let [Piece::Statement(head), Piece::Open(_), ..] = pieces else { return false };
    let has_name = head.words.len() > 1;
    if let Some(keyword) = find(ROOT, head.keyword()) {
        // An instance has a list with this name.
        return keyword.form != Form::Line && (has_name || keyword.name != "track_file");
    }
    let meant = nearest_in(ROOT, head.keyword()).map(|keyword| keyword.form);
    has_name && !is_known(head.keyword()) && matches!(meant, Some(Form::Block(_)))
}
