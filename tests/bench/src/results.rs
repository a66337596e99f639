//! The figures in results.json. Each part has its date, commit, machine and command, so that it can
//! be measured on its own.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Context;
use serde::{Deserialize, Serialize};

use crate::Figures;

/// All parts, by name.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Results {
    parts: BTreeMap<String, Part>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Part {
    /// When it was measured, in UTC.
    pub recorded: String,
    pub commit: String,
    pub machine: String,
    pub command: String,
    /// Name and configuration of each contender, in the order of the table.
    pub contenders: Vec<(String, String)>,
    pub rows: Vec<Row>,
}

/// Some figures of one contender.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    pub contender: String,
    /// What was measured. The table states the unit.
    pub what: String,
    /// One value for each run.
    pub values: Vec<f64>,
}

impl Results {
    /// Reads the results; empty before the first run.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        if !path.exists() {
            return Ok(Self::default());
        }
        let text = fs::read_to_string(path).with_context(|| path.display().to_string())?;
        serde_json::from_str(&text).with_context(|| path.display().to_string())
    }

    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        fs::write(path, text).with_context(|| path.display().to_string())
    }

    /// Replaces a part.
    pub fn set(&mut self, name: &str, part: Part) {
        self.parts.insert(name.to_owned(), part);
    }

    pub fn part(&self, name: &str) -> Option<&Part> {
        self.parts.get(name)
    }
}

impl Part {
    /// Creates a part with the current date, commit and machine.
    pub fn begin(command: &str) -> Self {
        Self {
            recorded: jiff::Timestamp::now().strftime("%Y-%m-%d %H:%M UTC").to_string(),
            commit: commit(),
            machine: machine(),
            command: command.to_owned(),
            ..Self::default()
        }
    }

    /// Adds a contender with its configuration.
    pub fn enter(&mut self, name: String, configured: String) {
        if !self.contenders.iter().any(|(known, _)| *known == name) {
            self.contenders.push((name, configured));
        }
    }

    pub fn add(&mut self, contender: &str, what: &str, value: f64) {
        // JSON cannot store infinity.
        assert!(value.is_finite(), "{contender}, {what}: {value}");
        let known = self.rows.iter_mut().find(|row| row.contender == contender && row.what == what);
        if let Some(row) = known {
            return row.values.push(value);
        }
        let (contender, what) = (contender.to_owned(), what.to_owned());
        self.rows.push(Row { contender, what, values: vec![value] });
    }

    pub fn figures(&self, contender: &str, what: &str) -> Option<Figures> {
        let row = self.rows.iter().find(|row| row.contender == contender && row.what == what)?;
        let mut figures = Figures::default();
        row.values.iter().for_each(|value| figures.add(*value));
        Some(figures)
    }

    pub fn median(&self, contender: &str, what: &str) -> Option<f64> {
        self.figures(contender, what).map(|figures| figures.median())
    }
}

fn commit() -> String {
    let git = |words: &[&str]| {
        let at = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
        let output = Command::new("git").arg("-C").arg(at).args(words).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let Some(commit) = git(&["rev-parse", "--short", "HEAD"]) else {
        return "unknown".to_owned();
    };
    // Changed results and documents do not count as changes of the measured code.
    let tree = ["status", "--porcelain", "--", ":!tests/bench/*.json", ":!*.md"];
    let changed = git(&tree).is_none_or(|text| !text.is_empty());
    if changed { format!("{commit} with changes") } else { commit }
}

fn machine() -> String {
    let cpus = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpus.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    let model = model.map_or("unknown processor", |(_, name)| name.trim());
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let kernel: String =
        kernel.chars().take_while(|it| it.is_ascii_digit() || *it == '.').collect();
    format!("{} processors ({model}), Linux {}", crate::processors(), kernel.trim_end_matches('.'))
}
