//! The subcommands, one file per group. Each asks the daemon, or works on the authority's
//! directory, then prints the answer and returns the exit code.

pub mod apply;
pub mod ca;
mod causes;
pub mod change;
pub mod completions;
pub mod condition;
pub mod config;
pub mod confirm;
mod foresee;
mod goal;
mod handover;
pub mod import;
pub mod install;
pub mod join;
pub mod member;
pub mod nodes;
pub mod request_reload;
pub mod status;
pub mod store;
pub mod task;
pub mod tell;
pub mod token;
mod wait;

use std::path::Path;

use control::client::{Client, PATIENCE};

use crate::exit::{Exit, Failure, answer};

pub fn version() -> Result<Exit, Failure> {
    answer(concat!("bossctl ", env!("CARGO_PKG_VERSION"), "\n"))?;
    Ok(Exit::Done)
}

fn connect(socket: &Path) -> Result<Client, Failure> {
    Ok(Client::connect(socket, PATIENCE)?)
}
