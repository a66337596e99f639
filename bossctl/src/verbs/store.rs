//! `bossctl store check`: runs `bossd --check-store` and prints its result.

use std::process::Command;

use super::config::{WRONG, file_of, run};
use crate::args;
use crate::exit::{Exit, Failure};
use crate::instances::Daemon;
use crate::playground::cluster::find_bossd;

/// The exit status of bossd for a store that cannot have a vote.
const UNFIT: i32 = 1;

pub fn check(named: Option<Daemon>, args: &args::StoreCheck) -> Result<Exit, Failure> {
    let needs_no_file = args.address.is_some() && (args.credentials.is_some() || args.ca.is_some());
    let file = match (&args.file, needs_no_file) {
        (Some(file), true) => {
            return Err(Failure::Usage(format!(
                "--address with --credentials or --ca reads no configuration: leave out {}",
                file.display()
            )));
        }
        (Some(file), false) => Some(file.clone()),
        (None, true) => None,
        (None, false) => file_of(named)?,
    };
    let mut command = Command::new(find_bossd()?);
    command.arg("--check-store").args(file);
    if let Some(address) = &args.address {
        command.arg("--address").arg(address);
    }
    if let Some(file) = &args.credentials {
        command.arg("--credentials").arg(file);
    }
    if let Some(file) = &args.ca {
        command.arg("--ca").arg(file);
    }
    Ok(match run(command, &[UNFIT, WRONG], args.json)? {
        0 => Exit::Done,
        WRONG => Exit::Configuration,
        _ => Exit::No,
    })
}
