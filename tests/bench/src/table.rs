//! Writes the tables: all figures to RESULTS.md, and a short table to README.md, each between two
//! marks. Every figure is the median of its runs, with the minimum and the maximum.

mod markdown;
mod readme;
mod sections;

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, bail};

use crate::results::{Part, Results};
use crate::wanted::{self, Verdict};
use crate::{client, crowd, duties, failover, http, idle, instances, observers, unwanted};
use markdown::{contenders, line, rule};

pub fn write_all(results: &Results) -> anyhow::Result<()> {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    put(&own.join("RESULTS.md"), "<!-- bench -->", "<!-- end of bench -->", &render(results))?;
    let Some(short) = readme::short(results) else { return Ok(()) };
    put(&own.join("../../README.md"), "<!-- figures -->", "<!-- end of figures -->", &short)
}

/// Renders one part.
type Section = fn(&Part) -> String;

/// Replaces the text between two marks of a file.
fn put(path: &Path, from: &str, to: &str, text: &str) -> anyhow::Result<()> {
    let whole = fs::read_to_string(path).with_context(|| path.display().to_string())?;
    let marked = whole.split_once(from).and_then(|(head, rest)| {
        let (_, tail) = rest.split_once(to)?;
        Some(format!("{head}{from}\n{text}{to}{tail}"))
    });
    let Some(marked) = marked else { bail!("{} has no {from} and {to}", path.display()) };
    fs::write(path, marked).with_context(|| path.display().to_string())
}

/// Renders the section in RESULTS.md.
pub fn render(results: &Results) -> String {
    let mut text = String::new();
    let verdicts = wanted::judge(results);
    if !verdicts.is_empty() {
        text.push_str("## Targets\n\n");
        line(&mut text, ["target", "limit", "measured", "met"].map(str::to_owned).as_slice());
        rule(&mut text, 4);
        for Verdict { what, wanted, measured, holds } in verdicts {
            let word = if holds { "yes" } else { "**no**" };
            line(&mut text, &[what, wanted, measured, word.to_owned()]);
        }
        text.push('\n');
    }
    let sections: [(&str, Section); 13] = [
        (failover::PART, sections::of_failover),
        (crowd::PART, sections::of_crowd),
        (client::PART, sections::of_client),
        (idle::MEMORY, sections::of_memory),
        (idle::CPU, sections::of_cpu),
        (idle::TRAFFIC, sections::of_traffic),
        (idle::DISK, sections::of_disk),
        (duties::PART, sections::of_duties),
        (http::PART, sections::of_http),
        (instances::PART, sections::of_instances),
        (observers::PART, sections::of_observers),
        (observers::rush::PART, sections::of_rush),
        (unwanted::PART, sections::of_unwanted),
    ];
    for (name, section) in sections {
        if let Some(part) = results.part(name) {
            text.push_str(&section(part));
            let Part { recorded, commit, machine, command, .. } = part;
            let _ = writeln!(text, "\n{recorded}, commit {commit}, {machine}: `{command}`\n");
        }
    }
    let mut known: Vec<&(String, String)> = Vec::new();
    for entry in sections.iter().filter_map(|(name, _)| results.part(name)).flat_map(contenders) {
        if !known.iter().any(|(name, _)| *name == entry.0) {
            known.push(entry);
        }
    }
    if !known.is_empty() {
        text.push_str("## Contenders\n\n");
        for (name, configured) in known {
            let _ = writeln!(text, "- **{name}**: {configured}.");
        }
    }
    text
}
