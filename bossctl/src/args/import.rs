//! The arguments of `bossctl import`.

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Make the configuration of boss from the keepalived.conf of one or more servers
    Keepalived {
        /// keepalived.conf of a server, or the directory with it; NAME is the server's name in boss
        #[arg(required = true, value_name = "[NAME=]FILE")]
        files: Vec<PathBuf>,
        /// Directory to write to; it must be empty or not exist
        #[arg(long, value_name = "DIR", default_value = "boss-import")]
        out: PathBuf,
    },
}
