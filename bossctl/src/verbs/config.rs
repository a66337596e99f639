//! `bossctl config check`: runs `bossd --check` and prints its result. bossctl never parses a
//! configuration itself, and no daemon needs to run.

use std::path::PathBuf;
use std::process::Command;

use control::report::Report;

use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::instances::{Daemon, Server};
use crate::playground::cluster::find_bossd;

/// The exit status of bossd for an invalid configuration (EX_CONFIG).
pub(super) const WRONG: i32 = 78;

/// Checks the given file, or that of the cluster on this server.
pub fn check(named: Option<Daemon>, args: &args::ConfigCheck) -> Result<Exit, Failure> {
    let mut command = Command::new(find_bossd()?);
    let file = match &args.file {
        Some(file) => Some(file.clone()),
        None => file_of(named)?,
    };
    command.arg("--check").args(file);
    if let Some(file) = &args.node_file {
        command.arg("--node-file").arg(file);
    }
    if args.elsewhere {
        command.arg("--elsewhere");
    }
    let status = run(command, &[WRONG], args.json)?;
    Ok(if status == 0 { Exit::Done } else { Exit::No })
}

/// Runs a check of bossd, prints its result, and returns its exit status: 0 or one of `negative`.
pub(super) fn run(mut command: Command, negative: &[i32], json: bool) -> Result<i32, Failure> {
    let bossd = PathBuf::from(command.get_program());
    let output =
        command.output().map_err(|source| Failure::Bossd { bossd: bossd.clone(), source })?;
    let status = output.status.code().filter(|status| *status == 0 || negative.contains(status));
    let Some(status) = status else {
        let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(Failure::No(format!(
            "{} ended with {}: {said}",
            bossd.display(),
            output.status
        )));
    };
    let valid = status == 0;
    let said = if valid { output.stdout } else { output.stderr };
    let text = String::from_utf8_lossy(&said).into_owned();
    if json {
        let report = Report { valid, text };
        answer(&format!("{:#}\n", serde_json::to_value(&report).expect("plain text is JSON")))?;
    } else if valid {
        answer(&text)?;
    } else {
        eprint!("{text}");
    }
    Ok(status)
}

/// Returns the file of an instance, or `None` for the default file of bossd.
pub(super) fn file_of(named: Option<Daemon>) -> Result<Option<PathBuf>, Failure> {
    let server = Server::this();
    // A socket in another place tells nothing about the files.
    let named = named.filter(|daemon| !matches!(daemon, Daemon::At(_)));
    let daemon = named.map_or_else(|| server.usual(), Ok)?;
    Ok(daemon.name().map(|_| server.config(&daemon)))
}
