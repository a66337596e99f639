//! Scripts: one grammar for all. A line holds commands separated by `;`, and `#` begins a comment.
//! The golden output is to the right of `->`, and on further lines that begin with it: the notes of
//! level Info and Warn that the line's commands caused, and what `show` printed. A command after
//! `quietly` adds no notes to it: `quietly run until boss` is the set-up of most scripts. A line
//! that begins with `repeat N;` runs its other commands N times.

mod cluster;
mod commands;
mod environment;
mod expect;
mod health;
mod inject;
mod messages;
mod mutants;
mod oracle;
mod roles;
mod simulation;
mod store;
mod words;

use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use election::{Level, Mutant};

use simulation::World;

/// The state of a running script.
pub(crate) struct Stage {
    pub(crate) world: Option<World>,
    broken: Option<Mutant>,
    /// The length of the log and the time at the last `mark`.
    mark: (usize, u64),
    /// The length of the log at the beginning of the current line.
    line: usize,
    printed: Vec<(usize, String)>,
    /// The parts of the log that the current line leaves out.
    quiet: Vec<Range<usize>>,
}

struct Line {
    number: usize,
    /// Without the golden output.
    text: String,
    golden: Vec<String>,
}

pub(crate) struct Failure {
    pub(crate) line: usize,
    pub(crate) text: String,
}

/// The paths of all scripts, sorted.
pub(crate) fn all() -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let entries = std::fs::read_dir(&directory).expect("the scripts' directory");
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|e| e == "txt"))
        .collect();
    paths.sort();
    paths
}

/// Runs a script. Returns it with the golden output of this run.
pub(crate) fn run(source: &str, broken: Option<Mutant>) -> Result<String, Failure> {
    let (printed, quiet) = (Vec::new(), Vec::new());
    let mut stage = Stage { world: None, broken, mark: (0, 0), line: 0, printed, quiet };
    let mut out = String::new();
    for line in parse(source) {
        let said = stage
            .run_line(&line)
            .map_err(|text| Failure { line: line.number, text: text + &stage.tail() })?;
        write_line(&mut out, &line.text, &said);
    }
    Ok(out)
}

fn parse(source: &str) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for (index, raw) in source.lines().enumerate() {
        if let Some(golden) = raw.trim_start().strip_prefix("->") {
            if let Some(last) = lines.last_mut() {
                last.golden.push(golden.trim().to_owned());
            }
            continue;
        }
        let (text, golden) = match raw.split_once(" -> ") {
            Some((text, golden)) => (text, vec![golden.trim().to_owned()]),
            None => (raw, Vec::new()),
        };
        lines.push(Line { number: index + 1, text: text.trim_end().to_owned(), golden });
    }
    lines
}

/// The column of the golden output.
const COLUMN: usize = 48;

fn write_line(out: &mut String, text: &str, said: &[String]) {
    let mut left = text.to_owned();
    if said.is_empty() {
        out.push_str(&left);
        out.push('\n');
    }
    for golden in said {
        let _ = writeln!(out, "{left:COLUMN$} -> {golden}");
        left.clear();
    }
}

impl Stage {
    fn run_line(&mut self, line: &Line) -> Result<Vec<String>, String> {
        let code = line.text.split('#').next().unwrap_or_default();
        self.printed.clear();
        self.quiet.clear();
        self.line = self.world.as_ref().map_or(0, |w| w.log.len());
        let commands = words::commands(code);
        let (times, commands) = match commands.split_first() {
            Some((first, rest)) if first.len() == 2 && first[0] == "repeat" => {
                (first[1].parse().map_err(|_| format!("no number: {}", first[1]))?, rest)
            }
            _ => (1, commands.as_slice()),
        };
        for command in std::iter::repeat_n(commands, times).flatten() {
            let words: Vec<&str> = command.iter().map(String::as_str).collect();
            self.command(&words).map_err(|why| format!("{}: {why}", words.join(" ")))?;
            if let Some(violation) = self.world.as_ref().and_then(|w| w.oracle.violations.first()) {
                return Err(format!("{}: VIOLATION {violation}", words.join(" ")));
            }
        }
        Ok(self.output())
    }

    /// With `BOSS_TRACE`: the whole log since the last `mark`, to find out why a script fails.
    fn tail(&self) -> String {
        let Some(world) = self.world.as_ref().filter(|_| std::env::var_os("BOSS_TRACE").is_some())
        else {
            return String::new();
        };
        let mut text = String::new();
        for line in &world.log[self.mark.0..] {
            let _ = write!(text, "\n    {} {} {}", line.at / 1000, line.node, line.text);
        }
        text
    }

    fn output(&self) -> Vec<String> {
        let Some(world) = &self.world else { return Vec::new() };
        let mut said = Vec::new();
        let mut printed = self.printed.iter().peekable();
        for (index, line) in world.log.iter().enumerate().skip(self.line) {
            while let Some((_, text)) = printed.next_if(|(at, _)| *at <= index) {
                said.push(text.clone());
            }
            let quiet = self.quiet.iter().any(|range| range.contains(&index));
            if line.level >= Level::Info && !quiet {
                said.push(format!("{} {}", line.node, line.text));
            }
        }
        said.extend(printed.map(|(_, text)| text.clone()));
        said
    }

    fn world(&mut self) -> Result<&mut World, String> {
        self.world.as_mut().ok_or_else(|| "no cluster yet".to_owned())
    }
}
