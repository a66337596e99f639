//! `bossctl import keepalived`: writes the result of [`crate::import`] to a directory, and prints
//! the report. No daemon needs to run.

use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::path::{Path, PathBuf};

use keepalived_conf::finding::Kind;

use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::import::error::ImportError;
use crate::import::plan::Import;
use crate::import::report::render;

pub fn import(args: &args::ImportCommand) -> Result<Exit, Failure> {
    let args::ImportCommand::Keepalived { files, out } = args;
    refuse_used(out)?;
    let import = crate::import::import(files)?;
    let failed = |source| ImportError::Write { path: out.clone(), source };
    let mut written = write(&import, out).map_err(failed)?;
    let report = out.join(REPORT);
    written.push(report.clone());
    write_new(&report, &render(&import, &written, COLUMNS)).map_err(failed)?;
    // As all text of bossctl, the report is not wrapped in a pipe.
    let width = if io::stdout().is_terminal() { COLUMNS } else { usize::MAX };
    answer(&render(&import, &written, width))?;
    let is_complete = import.findings.iter().all(|finding| finding.kind != Kind::Lost);
    Ok(if is_complete { Exit::Done } else { Exit::No })
}

/// Files of an earlier import may have been completed by hand.
fn refuse_used(out: &Path) -> Result<(), ImportError> {
    let path = out.to_owned();
    match fs::read_dir(out).map(|mut entries| entries.next().is_none()) {
        Ok(true) => Ok(()),
        Ok(false) => Err(ImportError::Exists { path }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(source) => Err(ImportError::Write { path, source }),
    }
}

/// Writes each cluster, the only one directly to `out`. Returns the paths in this order.
fn write(import: &Import, out: &Path) -> io::Result<Vec<PathBuf>> {
    let mut written = Vec::new();
    for cluster in &import.clusters {
        let is_only = import.clusters.len() == 1;
        let directory = if is_only { out.to_owned() } else { out.join(&cluster.name) };
        written.extend(cluster.files.write(&directory)?);
    }
    if let Some(balancing) = &import.balancing {
        let path = out.join(BALANCING);
        write_new(&path, balancing)?;
        written.push(path);
    }
    Ok(written)
}

fn write_new(path: &Path, text: &str) -> io::Result<()> {
    OpenOptions::new().write(true).create_new(true).open(path)?.write_all(text.as_bytes())
}

/// The width of the report in its file and on a terminal.
const COLUMNS: usize = 80;
const REPORT: &str = "report.txt";
/// The load balancer's part, for `keepalived --check`.
const BALANCING: &str = "keepalived.conf";
