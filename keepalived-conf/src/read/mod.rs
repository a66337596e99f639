//! Turns the files of one server into statements, as keepalived reads them, and repairs what it
//! can.
//!
//! A line takes these steps, and each of them can leave a line that takes them again:
//!
//! 1. `text` and `line` make lines without comments.
//! 2. A condition (`@name`) counts or not.
//! 3. A definition of `variables` is kept for later.
//! 4. A line with `sequences` is read several times.
//! 5. Variables are replaced.
//! 6. `includes` read other files in its place.
//! 7. `secrets` hides passwords, and the line is cut at each brace.
//!
//! Then `blocks` puts the pieces together, and `repair` finds braces that are missing. At last
//! `passwords` hides each password where else it stands.

mod blocks;
mod braces;
mod includes;
mod limits;
mod line;
mod passwords;
mod repair;
mod secrets;
mod sequences;
mod text;
mod variables;

use std::collections::BTreeSet;
use std::io;
use std::iter::repeat;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::files::Files;
use crate::finding::{Findings, Kind};
use crate::place::Place;
use crate::tree::{Statement, Tree};

use blocks::Piece;
use braces::{brace, end_of_block, is_misread};
use line::{Lines, Repair, clean};
pub use passwords::Passwords;
use sequences::Sequence;
use text::Oddity;
use variables::{Context, Variables};

/// Reads the file of a server with everything that it includes. `id` is the name of the server, for
/// which lines after `@name` count; without one, none of them does. Only a failure with the given
/// file itself is an error.
pub fn read(files: &dyn Files, path: &Path, id: Option<&str>) -> io::Result<Tree> {
    let bytes = files.read(path, limits::FILE as u64 + 1)?;
    let mut reader = Reader {
        files,
        id,
        home: path.parent().unwrap_or(path),
        variables: Variables::default(),
        names: BTreeSet::new(),
        passwords: Passwords::default(),
        read: Vec::new(),
        open: Vec::new(),
        pieces: Vec::new(),
        size: 0,
        text: 0,
        is_full: false,
        lacks_files: false,
        findings: Findings::default(),
    };
    reader.file(path, &bytes, 0);
    let mut statements = blocks::build(reader.pieces, &mut reader.findings);
    secrets::find_below(&statements, limits::PASSWORDS, &mut reader.passwords);
    secrets::hide_in(&mut statements);
    reader.passwords.hide_in(&mut statements);
    Ok(Tree {
        statements,
        names: reader.names,
        passwords: reader.passwords,
        files: reader.read,
        lacks_files: reader.lacks_files,
        findings: reader.findings.into_vec(),
    })
}

struct Reader<'r> {
    files: &'r dyn Files,
    id: Option<&'r str>,
    /// The directory of the given file.
    home: &'r Path,
    variables: Variables,
    names: BTreeSet<String>,
    passwords: Passwords,
    read: Vec<Arc<Path>>,
    /// The files that include each other, the innermost last.
    open: Vec<Arc<Path>>,
    pieces: Vec<Piece>,
    /// So much memory do the statements in `pieces` take, and so much text was read for them.
    size: usize,
    text: usize,
    /// A limit is reached, and nothing more is read.
    is_full: bool,
    /// An `include` found no file.
    lacks_files: bool,
    findings: Findings,
}

/// What is left of a line.
struct Rest {
    text: String,
    at: Place,
    /// How many replacements made this line.
    depth: usize,
    /// It is the whole line, not what follows a brace in it.
    is_whole: bool,
    /// All its variables are replaced.
    is_replaced: bool,
    /// Its passwords are hidden.
    is_safe: bool,
    /// The further lines of its variables. The last ones come first.
    following: Vec<String>,
}

impl Reader<'_> {
    fn file(&mut self, path: &Path, bytes: &[u8], depth: usize) {
        let path: Arc<Path> = path.into();
        let place = |line| Place { file: Arc::clone(&path), line };
        self.read.push(Arc::clone(&path));
        let bytes = if bytes.len() > limits::FILE {
            let text = "The file is larger than 768 KiB. Only its beginning was read.";
            self.findings.add(Kind::Lost, text, [place(1)]);
            &bytes[..limits::FILE]
        } else {
            bytes
        };
        if !self.take(bytes.len(), &place(1)) {
            return;
        }
        let (text, oddity) = text::decode(bytes);
        if let Some(oddity) = oddity {
            self.findings.add(Kind::Repaired, about(oddity), [place(1)]);
        }
        self.open.push(Arc::clone(&path));
        for line in Lines::new(&text) {
            if self.is_full {
                break;
            }
            let at = place(line.number);
            self.tell(&line.repairs, &at);
            self.line(line.text, &at, depth);
        }
        self.open.pop();
    }

    fn line(&mut self, text: String, at: &Place, depth: usize) {
        if depth > limits::REPLACEMENTS {
            let text = format!(
                "More than {} variables or sequences are inside of each other. The innermost ones \
                 were left out.",
                limits::REPLACEMENTS
            );
            self.findings.add(Kind::Lost, text, [at.clone()]);
            return;
        }
        let mut rest = Rest {
            text,
            at: at.clone(),
            depth,
            is_whole: true,
            is_replaced: false,
            is_safe: false,
            following: Vec::new(),
        };
        while !rest.text.is_empty() && !self.is_full {
            let is_changed = self.condition(&mut rest)
                || self.definition(&mut rest)
                || self.sequence(&mut rest)
                || self.replacement(&mut rest)
                || self.include(&mut rest);
            if !is_changed {
                self.cut(&mut rest);
            }
        }
        if self.variables.count() + self.names.len() > limits::NAMES {
            self.stop(&format!("{} variables and names of servers", limits::NAMES), at);
        }
        if self.passwords.count() > limits::PASSWORDS {
            self.stop(&format!("{} passwords", limits::PASSWORDS), at);
        }
        while let Some(lines) = rest.following.pop() {
            for line in lines.split('\n') {
                if self.is_full {
                    return;
                }
                self.line(line.trim().to_owned(), at, depth + 1);
            }
        }
    }

    /// `@name text` counts only on this server, and `@^name text` on all others.
    fn condition(&mut self, rest: &mut Rest) -> bool {
        let Some(condition) = rest.text.strip_prefix('@') else { return false };
        let is_met = condition.split_once(' ').map(|(name, text)| {
            let (is_other, name) = match name.strip_prefix('^') {
                Some(name) => (true, name),
                None => (false, name),
            };
            if name.contains('$') {
                let text = "keepalived replaces no variable in the name after `@`, so no server has \
                            this name. Write the name of the server there.";
                self.findings.add(Kind::Note, text, [rest.at.clone()]);
            } else if !name.is_empty() {
                self.names.insert(name.to_owned());
            }
            let is_met = (self.id == Some(name)) != is_other;
            if !is_met {
                // The password of another server can be an argument on this one.
                secrets::hide(text, &mut self.passwords);
            }
            (is_met, text.trim_start().to_owned())
        });
        rest.text = match is_met {
            Some((true, text)) => text,
            // The whole line is left out, but not the end of a block that began before it.
            _ if rest.is_whole => String::new(),
            _ => rest.text.split_off(end_of_block(&rest.text)),
        };
        true
    }

    /// `$NAME=value`.
    fn definition(&mut self, rest: &mut Rest) -> bool {
        let Some((name, value)) = variables::definition(&rest.text) else { return false };
        self.variables.define(name, value);
        if !value.contains('\n') {
            self.passwords.add_named(name, value);
        }
        rest.text.clear();
        true
    }

    /// `~SEQ(...) text` and `~LST(...) text`.
    fn sequence(&mut self, rest: &mut Rest) -> bool {
        if !rest.text.starts_with("~SEQ") && !rest.text.starts_with("~LST") {
            return false;
        }
        let after = rest.text.split_off(end_of_block(&rest.text));
        let line = std::mem::replace(&mut rest.text, after);
        let (header, text) = line.split_at(line.find(')').map_or(line.len(), |end| end + 1));
        let header = self.with_values(header, rest);
        // Each value of a list is kept until the sequence ends.
        self.take(2 * LEAST_COST * header.matches([',', '{']).count(), &rest.at);
        let Some(Sequence { names, values }) = Sequence::parse(&header) else {
            let text = "keepalived does not understand this sequence, and ignores the line.";
            self.findings.add(Kind::Note, text, [rest.at.clone()]);
            return true;
        };
        for values in values {
            if self.is_full || !self.take(text.len() + LEAST_COST, &rest.at) {
                break;
            }
            let values = values.iter().map(String::as_str).chain(repeat(""));
            for (name, value) in names.iter().zip(values) {
                self.variables.define(name, value);
            }
            self.line(text.trim().to_owned(), &rest.at, rest.depth + 1);
        }
        true
    }

    /// Replaces the variables of the header of a sequence.
    fn with_values(&self, header: &str, rest: &Rest) -> String {
        let mut header = header.to_owned();
        for _ in 0..limits::REPLACEMENTS {
            let replaced = self.variables.replace(&header, self.context(&self.directory(&rest.at)));
            if !replaced.is_changed {
                break;
            }
            header = replaced.text;
        }
        header
    }

    /// Replaces variables once. Their values are read like the line itself.
    fn replacement(&mut self, rest: &mut Rest) -> bool {
        if rest.is_replaced || !rest.text.contains('$') {
            return false;
        }
        let directory = self.directory(&rest.at);
        let replaced = self.variables.replace(&rest.text, self.context(&directory));
        for (kind, text) in replaced.remarks {
            self.findings.add(kind, text, [rest.at.clone()]);
        }
        rest.depth += 1;
        if !replaced.is_changed || rest.depth > limits::REPLACEMENTS {
            if replaced.is_changed {
                let text = "The value of a variable has the variable itself. It was not replaced.";
                self.findings.add(Kind::Lost, text, [rest.at.clone()]);
            }
            rest.is_replaced = true;
            return false;
        }
        rest.text = if replaced.has_signs {
            let (text, repairs) = clean(&replaced.text);
            self.tell(&repairs, &rest.at);
            text
        } else {
            replaced.text.trim().to_owned()
        };
        let following = replaced.following.as_ref().map_or(0, String::len);
        self.take(rest.text.len() + following, &rest.at);
        rest.following.extend(replaced.following);
        true
    }

    /// Where the file of a line is on the server. Copies of the files can be anywhere.
    fn directory(&self, at: &Place) -> PathBuf {
        let directory = at.file.parent().unwrap_or(&at.file);
        let usual = Path::new(includes::USUAL_HOME);
        match directory.strip_prefix(self.home) {
            Ok(below) if !directory.starts_with("/etc") => {
                usual.components().chain(below.components()).collect()
            }
            _ => directory.to_owned(),
        }
    }

    fn context<'c>(&'c self, directory: &'c Path) -> Context<'c> {
        Context { id: self.id, directory }
    }

    /// Takes the text up to the next brace, and the brace.
    fn cut(&mut self, rest: &mut Rest) {
        if !rest.is_safe {
            rest.text = secrets::hide(&rest.text, &mut self.passwords);
            rest.is_safe = true;
        }
        if is_misread(&rest.text) {
            let text = "keepalived ends a quote at `\\\"` too, and takes the braces after it for a \
                        block. Here the whole command was read.";
            self.findings.add(Kind::New, text, [rest.at.clone()]);
        }
        let end = brace(&rest.text).unwrap_or(rest.text.len());
        if let Some(statement) = Statement::parse(rest.at.clone(), rest.text[..end].trim()) {
            self.size += statement.size();
            self.push(Piece::Statement(statement), &rest.at);
        }
        let at = rest.at.clone();
        match rest.text[end..].chars().next() {
            Some('{') => self.push(Piece::Open(at), &rest.at),
            Some(_) => self.push(Piece::Close(at), &rest.at),
            None => {}
        }
        let after = rest.text.get(end + 1..).unwrap_or_default().trim_start().to_owned();
        rest.text = after;
        rest.is_whole = false;
    }

    fn push(&mut self, piece: Piece, at: &Place) {
        self.pieces.push(piece);
        if self.size > limits::SIZE {
            self.stop("2.5 MiB of statements (about 10,000 usual lines)", at);
        } else if self.pieces.len() >= limits::PIECES {
            self.stop("20,000 statements and braces", at);
        }
    }

    /// Counts text that is read. Returns `false` if it was too much.
    fn take(&mut self, length: usize, at: &Place) -> bool {
        self.text += length;
        let is_too_much = self.text > limits::TEXT;
        if is_too_much {
            self.stop("1 MiB of text", at);
        }
        !is_too_much
    }

    fn stop(&mut self, limit: &str, at: &Place) {
        let text = format!("There are more than {limit}. Nothing was read after this line.");
        if !self.is_full {
            self.findings.add(Kind::Lost, text, [at.clone()]);
        }
        self.is_full = true;
    }

    fn tell(&mut self, repairs: &[Repair], at: &Place) {
        for repair in repairs {
            self.findings.add(Kind::Repaired, repair.text(), [at.clone()]);
        }
    }
}

/// What each time of a sequence costs, so that one without text has an end.
const LEAST_COST: usize = 32;

fn about(oddity: Oddity) -> &'static str {
    match oddity {
        Oddity::Mark => {
            "The file begins with an invisible byte order mark. keepalived takes it for a part of the \
             first word, and does not know that word. It was left out."
        }
        Oddity::Utf16 => {
            "The file is in UTF-16, which keepalived cannot read. So it cannot be what is running. \
             Save it as UTF-8."
        }
        Oddity::NoNewlines => {
            "The lines end with carriage returns only. keepalived takes the file for one line. Save \
             it with newlines."
        }
    }
}
