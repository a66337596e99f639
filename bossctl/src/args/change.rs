//! The arguments of the subcommands that change the cluster.

use std::path::PathBuf;
use std::time::Duration;

use control::message::{TextError, check_text};

use super::texts;
use super::units::{duration, seconds};

/// The options of the subcommands that can take the role of boss away from a node.
#[derive(Debug, clap::Args)]
pub struct How {
    /// Wait until the change has taken effect or has failed; report each step on standard error
    #[arg(long, conflicts_with = "dry_run")]
    pub wait: bool,
    /// With --wait, the maximum time to wait, for example 500ms, 30s or 5min [default: 2min]
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = duration)]
    pub timeout: Option<Duration>,
    /// Only show what would happen, without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// With --dry-run, print the whole document as JSON
    #[arg(long, requires = "dry_run")]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct Drain {
    /// Name of the node [default: the node that bossctl connects to]
    #[arg(value_parser = texts::node)]
    pub node: Option<String>,
    /// End the drain after this time, for example 90s, 30min, 2h or 1d12h [default: never]
    #[arg(long = "for", value_name = "DURATION", value_parser = seconds)]
    pub for_s: Option<u64>,
    /// Reason to show in the status
    #[arg(long, value_name = "TEXT", value_parser = texts::reason)]
    pub reason: Option<String>,
    /// Drain even if no other node could become boss
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub how: How,
}

#[derive(Debug, clap::Args)]
pub struct Undrain {
    /// Name of the node [default: the node that bossctl connects to]
    #[arg(value_parser = texts::node)]
    pub node: Option<String>,
}

#[derive(Debug, clap::Args)]
pub struct Pause {
    /// End the pause after this time, for example 90s, 30min, 2h or 1d12h [default: never]
    #[arg(long = "for", value_name = "DURATION", value_parser = seconds)]
    pub for_s: Option<u64>,
    /// Reason to show in the status
    #[arg(long, value_name = "TEXT", value_parser = texts::reason)]
    pub reason: Option<String>,
}

#[derive(Debug, clap::Args)]
pub struct Clear {
    /// Name of the node [default: the node that bossctl connects to]
    #[arg(value_parser = texts::node)]
    pub node: Option<String>,
}

#[derive(Debug, clap::Args)]
pub struct Resign {
    /// Resign even if no other node could take over
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub how: How,
}

#[derive(Debug, clap::Args)]
pub struct ForceResign {
    #[command(flatten)]
    pub how: How,
}

#[derive(Debug, clap::Args)]
pub struct Switchover {
    /// Node that is to become boss
    #[arg(long, value_name = "NODE", value_parser = texts::node)]
    pub to: String,
    #[command(flatten)]
    pub how: How,
}

#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
#[derive(Debug, clap::Args)]
pub struct Apply {
    /// Configuration file to apply [default: /etc/boss/cluster.toml]
    pub file: Option<PathBuf>,
    /// Change the members too, without asking; members that are not in the file stay
    #[arg(long, conflicts_with = "dry_run")]
    pub yes: bool,
    /// With --yes, remove the members that are not in the file
    #[arg(long, requires = "yes")]
    pub remove: bool,
    /// Only show the differences between the file and the cluster
    #[arg(long)]
    pub dry_run: bool,
    /// Print the differences as JSON; requires --dry-run
    #[arg(long, requires = "dry_run")]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct ConfirmDead {
    /// Lost node whose host is off
    #[arg(value_parser = texts::node)]
    pub node: String,
    /// Repeat the name of the node instead of typing it at the prompt, for scripts
    #[arg(long, value_name = "NODE")]
    pub yes: Option<String>,
}

#[derive(Debug, clap::Args)]
pub struct ForceNewCluster {
    /// Name of the cluster, instead of typing it at the prompt, for scripts
    #[arg(long, value_name = "CLUSTER")]
    pub confirm: Option<String>,
}

#[derive(Debug, clap::Args)]
pub struct Say {
    /// The message, one line in quotes
    #[arg(value_parser = message)]
    pub text: String,
}

/// Checks a message before anything is sent.
fn message(text: &str) -> Result<String, TextError> {
    check_text(text).map(|()| text.to_owned())
}
