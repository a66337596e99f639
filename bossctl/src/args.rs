//! The command line: every subcommand with its arguments. The subcommands that change the cluster are
//! in [`change`], and [`target`] finds the control socket.

mod ca;
mod change;
mod import;
mod join;
mod member;
mod store;
mod target;
mod task;
mod texts;
mod units;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::{CommandFactory, Parser, Subcommand};

pub use ca::{Ca, InstallBundle};
pub use change::{
    Apply, Clear, ConfirmDead, Drain, ForceNewCluster, ForceResign, How, Pause, Resign, Say,
    Switchover, Undrain,
};
pub use import::ImportCommand;
pub use join::{Join, Token, TokenCreate, TokenList, TokenRevoke};
pub use member::{Member, MemberAdd, MemberList, MemberRemove, MemberSetAddress, MemberSetKind};
pub use store::{Store, StoreCheck};
use target::instance;
pub use target::named_daemon;
pub use task::{Task, TaskList, TaskPause, TaskRun, TaskSet};
use units::duration;

use crate::exit::Exit;
use crate::verbs::condition::Condition;

/// The control socket of a server with one cluster.
pub const SOCKET: &str = "/run/boss/control.sock";
/// The environment variable that replaces [`SOCKET`]. Options take precedence.
pub const SOCKET_VARIABLE: &str = "BOSS_SOCKET";

/// Shows and changes the state of a boss cluster
#[derive(Debug, Parser)]
#[command(
    name = "bossctl",
    version,
    after_help = "Exit status: 0 success, 1 failure or negative answer, 2 cluster unsafe, 64 usage \
                  error, 65 nothing to import, 69 bossd not available, 75 try again later, 77 \
                  permission denied, 78 wrong configuration."
)]
pub struct Args {
    /// Control socket of the daemon [default: `BOSS_SOCKET`, else /run/boss/control.sock]
    #[arg(long, global = true, value_name = "PATH")]
    pub socket: Option<PathBuf>,
    /// Name of the cluster, if this server has several
    #[arg(short, long, global = true, value_name = "NAME", value_parser = instance)]
    pub instance: Option<String>,
    #[command(subcommand)]
    pub verb: Verb,
}

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show the status of the cluster; the exit status is 0 if SAFE, 1 if DEGRADED, 2 if UNSAFE
    Status(Status),
    /// Explain why a node is or is not the boss, and what would happen if the boss failed
    Explain(Explain),
    /// Show which nodes were boss, when and for how long
    History(History),
    /// Show the cluster live on the whole screen, with keys to move the boss and to drain nodes
    Watch,
    /// Wait until a condition is met, for scripts
    Wait(Wait),
    /// Succeed only if this node acts as boss under the given epoch, for scripts
    Assert(Assert),
    /// Take a node out of service, until `undrain` or for a limited time
    Drain(Drain),
    /// Take a node back into service
    Undrain(Undrain),
    /// Prevent nodes from becoming boss, until `resume` or for a limited time; the current boss
    /// stays
    Pause(Pause),
    /// End a pause
    Resume,
    /// End the hold-off of a node after a failed promote or a resignation
    Clear(Clear),
    /// Make the boss resign, so that another node takes over
    Resign(Resign),
    /// The same as `resign --force`
    ForceResign(ForceResign),
    /// Hand the role of boss over to a given node
    Switchover(Switchover),
    /// Send a message to all members: to their logs, the page, `watch` and the `message` hooks
    Say(Say),
    /// List, add, remove and change the members
    #[command(subcommand)]
    Member(Member),
    /// Give the cluster the members, timing, election policy and priorities of a file
    Apply(Apply),
    /// Confirm that the host of a lost node is off, so that the cluster does not wait for it
    ConfirmDead(ConfirmDead),
    /// Go on with this server alone, after a majority of the servers is lost for good
    ForceNewCluster(ForceNewCluster),
    /// Show the hooks of a node
    #[command(subcommand)]
    Hooks(Hooks),
    /// List, change and run the tasks of a server
    #[command(subcommand)]
    Task(Task),
    /// Check a configuration
    #[command(subcommand)]
    Config(Config),
    /// Try out a store that is to be the third vote of two servers
    #[command(subcommand)]
    Store(Store),
    /// Reload the configuration and certificates of a node
    Reload(Reload),
    /// Create the cluster's certificate authority and the certificates of its nodes
    #[command(subcommand)]
    Ca(Ca),
    /// Create, list and revoke tokens, with which new servers join the cluster
    #[command(subcommand)]
    Token(Token),
    /// Make this server a member of a running cluster
    Join(Join),
    /// Install a bundle that `ca issue --bundle` created for this server
    InstallBundle(InstallBundle),
    /// Make the configuration of boss from that of another program
    #[command(subcommand)]
    Import(ImportCommand),
    /// Try boss out: start a temporary cluster on this machine and break it with single keys
    Playground(Playground),
    /// Print a script that completes bossctl's command line in a shell
    Completions(Completions),
    /// Print the version
    Version,
}

#[derive(Debug, clap::Args)]
pub struct Status {
    /// Show only this member, in detail
    pub node: Option<String>,
    /// Also show the health checks of all observers, and the virtual addresses
    #[arg(long, conflicts_with_all = ["node", "json"])]
    pub details: bool,
    /// Print the whole document as JSON
    #[arg(long, conflicts_with = "node")]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct Explain {
    /// Name of the node [default: the node that bossctl connects to]
    #[arg(value_parser = texts::node)]
    pub node: Option<String>,
    /// Print the whole document as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct History {
    /// Show only the newest N epochs, and as many changes of the members
    #[arg(long, value_name = "N", conflicts_with = "json")]
    pub last: Option<usize>,
    /// Print the whole document as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct Wait {
    /// Condition to wait for, on the node that bossctl connects to
    #[arg(long = "for", value_name = "WHAT", value_parser = conditions())]
    pub condition: Condition,
    /// Maximum time to wait, for example 500ms, 30s or 5min
    #[arg(long, value_name = "DURATION", default_value = "2min", value_parser = duration)]
    pub timeout: Duration,
}

#[derive(Debug, clap::Args)]
pub struct Assert {
    /// Epoch that the hook received as BOSS_EPOCH
    #[arg(long, value_name = "N")]
    pub epoch: u64,
}

#[derive(Debug, Subcommand)]
pub enum Hooks {
    /// List the hooks, with the reason if one does not run
    List(HooksList),
    /// Show which hooks an event would run, without running them
    Run(HooksRun),
}

#[derive(Debug, clap::Args)]
pub struct HooksList {
    /// Print the whole document as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct HooksRun {
    /// Name of the event
    #[arg(value_parser = [
        "promote", "demote", "follow", "reassert", "members", "fault", "recover", "role", "message",
        "stop",
    ])]
    pub event: String,
    /// Only show the calls; required, because only bossd runs hooks
    #[arg(long, required = true)]
    pub dry_run: bool,
    /// Print the whole document as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum Config {
    /// Check a configuration with bossd; no running daemon is needed
    Check(ConfigCheck),
}

#[derive(Debug, clap::Args)]
pub struct ConfigCheck {
    /// Configuration file [default: /etc/boss/cluster.toml]
    pub file: Option<PathBuf>,
    /// Read the server's own sections from FILE, and check cluster.toml as if it were in the same
    /// directory
    #[arg(long, value_name = "FILE")]
    pub node_file: Option<PathBuf>,
    /// The configuration is for another machine, which has the hooks and certificates
    #[arg(long)]
    pub elsewhere: bool,
    /// Print the result and its text as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct Reload {
    /// Wait until the reload is complete, and show its result
    #[arg(long)]
    pub wait: bool,
    /// Print the whole document as JSON
    #[arg(long, requires = "wait")]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct Playground {
    /// Number of nodes
    #[arg(short = 'n', long, value_name = "N", default_value_t = 3,
          value_parser = clap::value_parser!(u8).range(1..=9))]
    pub nodes: u8,
    /// Run a tour that tests the guarantees of the cluster; the exit status is 0 if all of them
    /// hold
    #[arg(long)]
    pub script: bool,
}

#[derive(Debug, clap::Args)]
pub struct Completions {
    /// Name of the shell
    #[arg(value_parser = ["bash", "zsh", "fish"])]
    pub shell: String,
}

/// Parses the names of [`Condition`], and lists them for help and completions.
fn conditions() -> impl TypedValueParser<Value = Condition> {
    PossibleValuesParser::new(Condition::ALL.map(|(name, _)| name))
        .map(|word| Condition::parse(&word).expect("one of its words"))
}

/// Parses a command line, which includes the program name.
pub fn read(line: impl IntoIterator<Item = OsString>) -> Result<Args, Usage> {
    let args = Args::try_parse_from(line).map_err(Usage)?;
    // clap would miss this if the subcommand is between the two.
    if args.socket.is_some() && args.instance.is_some() {
        let text = "--socket and --instance both name a daemon: leave out one of them";
        return Err(Usage(Args::command().error(ErrorKind::ArgumentConflict, text)));
    }
    Ok(args)
}

/// A command line that names no subcommand to run: it is invalid, or it asks for help.
#[derive(Debug)]
pub struct Usage(clap::Error);

impl Usage {
    /// Returns 0 for help and version, 64 for anything else. clap itself would exit with 2, which
    /// means "unsafe" here.
    pub fn exit(&self) -> Exit {
        match self.0.kind() {
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Exit::Done,
            _ => Exit::Usage,
        }
    }

    /// Prints the help to standard output, or the error to standard error.
    pub fn show(&self) -> Exit {
        // A closed pipe does not change the exit status.
        drop(self.0.print());
        self.exit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(line: &str) -> Result<Args, Usage> {
        read(line.split(' ').map(OsString::from))
    }

    #[test]
    fn the_command_line_is_sound() {
        Args::command().debug_assert();
    }

    #[test]
    fn the_socket_may_be_given_before_or_after_the_verb() {
        for given in ["bossctl --socket /s status", "bossctl status --socket /s"] {
            let socket = line(given).expect("fine").daemon().expect("it is named");
            assert_eq!(socket, PathBuf::from("/s"));
        }
    }

    #[test]
    fn missing_or_conflicting_arguments_are_usage_errors() {
        for wrong in ["bossctl hooks run promote", "bossctl hooks run explode --dry-run"] {
            assert_eq!(line(wrong).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
        for wrong in ["bossctl wait", "bossctl wait --for luck", "bossctl assert"] {
            assert_eq!(line(wrong).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
        for wrong in [
            "bossctl resign --timeout 5s",
            "bossctl drain --json",
            "bossctl switchover --to beta --wait --dry-run",
            "bossctl confirm-dead",
            "bossctl member",
            "bossctl member add delta",
            "bossctl member add delta 10.0.0.4:26770 --kind boss",
            "bossctl member add delta 10.0.0.4:26770 --priority 255",
            "bossctl member set-kind gamma",
            "bossctl member set-kind gamma boss",
            "bossctl apply --remove",
            "bossctl apply --yes --dry-run",
            "bossctl token create",
            "bossctl token create --for delta --for-time 8d1y",
            "bossctl token create --for delta --voter --kind witness",
            "bossctl join 10.0.0.1",
            "bossctl join --kind boss 10.0.0.1 TOKEN",
            "bossctl task",
            "bossctl task set sync",
            "bossctl task set sync --every 5",
            "bossctl task run sync --save",
            "bossctl say",
            "bossctl say two words",
        ] {
            assert_eq!(line(wrong).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
        for right in [
            "bossctl drain --wait --timeout 5s",
            "bossctl resign --dry-run --json",
            "bossctl member add --kind observer --priority 7 delta 10.0.0.4:26770",
            "bossctl apply --yes --remove",
        ] {
            assert!(line(right).is_ok(), "{right}");
        }
    }

    #[test]
    fn a_time_without_a_unit_is_answered_with_an_example() {
        let told = line("bossctl drain --for 2").expect_err("no unit").0.to_string();
        assert!(told.contains("--for <DURATION>") && told.contains("30min"), "{told}");
    }

    #[test]
    fn wrong_usage_is_64_and_help_is_0() {
        for wrong in
            ["bossctl", "bossctl switchover", "bossctl drain --for", "bossctl playground -n 10"]
        {
            assert_eq!(line(wrong).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
        for wrong in ["bossctl pause --for", "bossctl pause now", "bossctl resume alpha"] {
            assert_eq!(line(wrong).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
        for right in ["bossctl --help", "bossctl drain --help", "bossctl --version"] {
            assert_eq!(line(right).expect_err(right).exit(), Exit::Done, "{right}");
        }
    }
}
