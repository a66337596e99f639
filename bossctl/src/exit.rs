//! The exit codes of bossctl, on which scripts rely, and the error message of each failure.

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use control::client::ClientError;
use control::interface::RefusalKind;
use control::model::Level;

use crate::bundle::BundleError;
use crate::ca::CaError;
use crate::import::error::ImportError;
use crate::join::JoinError;
use crate::playground::PlaygroundError;
use crate::screen::Broken;

/// The exit codes. Codes from 64 on are those of `sysexits.h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success, or SAFE.
    Done = 0,
    /// The answer is no, the command failed, or DEGRADED.
    No = 1,
    /// The status is UNSAFE: the guarantee of at most one boss is at risk.
    Unsafe = 2,
    /// The command line is invalid.
    Usage = 64,
    /// The given files contain nothing that can be used.
    Data = 65,
    /// The daemon is not running, or its answer cannot be parsed.
    NotThere = 69,
    /// A temporary failure.
    TryAgain = 75,
    /// The user lacks the permission.
    NotPermitted = 77,
    /// The configuration is wrong, for a command that needs it.
    Configuration = 78,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

impl From<Level> for Exit {
    fn from(level: Level) -> Self {
        match level {
            Level::Safe => Self::Done,
            Level::Degraded => Self::No,
            Level::Unsafe => Self::Unsafe,
        }
    }
}

impl From<RefusalKind> for Exit {
    fn from(kind: RefusalKind) -> Self {
        match kind {
            RefusalKind::NotPermitted => Self::NotPermitted,
            RefusalKind::NoQuorum | RefusalKind::TryAgain => Self::TryAgain,
            RefusalKind::UnknownNode
            | RefusalKind::NotBoss
            | RefusalKind::NobodyEligible
            | RefusalKind::Refused => Self::No,
        }
    }
}

/// The reason why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error(transparent)]
    Daemon(#[from] ClientError),
    #[error("{0}")]
    NoSuchMember(String),
    /// The command line is syntactically valid, but its values are not.
    #[error("{0}")]
    Usage(String),
    /// The command was refused, or the change had another result than expected.
    #[error("{0}")]
    No(String),
    /// A reload failed. The text lists the errors in the files, one or more lines each.
    #[error("{0}")]
    NotReloaded(String),
    /// The command is about one cluster, and the command line does not say which.
    #[error(
        "this server has the clusters {}: name one, as in `bossctl -i {} status`",
        names.join(", "),
        names.first().map_or("NAME", String::as_str)
    )]
    SeveralClusters { names: Vec<String> },
    /// The change was accepted, but has not taken effect within the timeout.
    #[error(
        "the change was accepted, but after {} {what}; it may still take effect, see `bossctl \
         status`",
        crate::render::span(*waited)
    )]
    StillWaiting {
        waited: Duration,
        /// What has not happened yet.
        what: String,
    },
    /// A condition was not met within the timeout.
    #[error(
        "timed out after {}: {what}; `bossctl explain` shows the reason",
        crate::render::span(*waited)
    )]
    WaitedInVain {
        waited: Duration,
        /// The condition that is not met.
        what: String,
    },
    /// New members have no vote yet, so the member that they replace keeps its own.
    #[error(
        "{missing} got no vote within {}, so {node} keeps its own: start bossd on {missing}, then run \
         the same command again",
        crate::render::span(*waited)
    )]
    NoNewVote {
        waited: Duration,
        /// The new members.
        missing: String,
        node: String,
    },
    /// bossd could not be started to check a configuration.
    #[error(
        "cannot run {}: {source}; install bossd, or set BOSSD=/path/to/bossd",
        bossd.display()
    )]
    Bossd { bossd: PathBuf, source: io::Error },
    #[error("{0}")]
    Ca(CaError),
    #[error(transparent)]
    Bundle(#[from] BundleError),
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error(transparent)]
    Playground(#[from] PlaygroundError),
    #[error(
        "watch needs a terminal that can move the cursor (see TERM); for programs there is `bossctl \
         status --json`, and for scripts `bossctl wait`"
    )]
    NoTerminal,
    /// The signal handlers or the terminal could not be set up, or the terminal has failed.
    #[error("cannot {what}: {source}; `bossctl status` needs no terminal")]
    Terminal {
        /// The failed operation.
        what: &'static str,
        source: io::Error,
    },
    /// Standard output could not be written.
    #[error("cannot write the output: {0}; any requested change was made nevertheless")]
    Output(io::Error),
}

impl Failure {
    /// Returns the exit code for this failure.
    pub fn exit(&self) -> Exit {
        match self {
            Self::Daemon(ClientError::Refused(refusal)) => refusal.kind.into(),
            Self::Daemon(ClientError::Denied { .. }) => Exit::NotPermitted,
            Self::Daemon(ClientError::Closed { .. })
            | Self::StillWaiting { .. }
            | Self::NoNewVote { .. }
            | Self::WaitedInVain { .. } => Exit::TryAgain,
            Self::Bossd { .. } => Exit::NotThere,
            Self::Daemon(
                ClientError::NotThere { .. }
                | ClientError::Silent { .. }
                | ClientError::TooOld
                | ClientError::NotUnderstood { .. },
            ) => Exit::NotThere,
            Self::Join(error) => error.exit(),
            Self::Import(error) => error.exit(),
            Self::Playground(error) => error.exit(),
            Self::Usage(_) | Self::SeveralClusters { .. } | Self::NoTerminal => Exit::Usage,
            Self::No(_)
            | Self::NotReloaded(_)
            | Self::NoSuchMember(_)
            | Self::Ca(_)
            | Self::Bundle(_)
            | Self::Terminal { .. }
            | Self::Output(_) => Exit::No,
        }
    }

    /// Prints the error to standard error and returns the exit code.
    pub fn show(&self) -> Exit {
        drop(io::stderr().write_all(self.told().as_bytes()));
        self.exit()
    }

    /// Returns the error as lines for the user.
    pub fn told(&self) -> String {
        let text = match self {
            // The daemon that does not answer is on this server.
            Self::Daemon(ClientError::NotThere { .. } | ClientError::Silent { .. }) => {
                crate::render::named_here(&self.to_string())
            }
            _ => self.to_string(),
        };
        // The text may come from a daemon: replace control characters other than line ends.
        let lines: Vec<_> = text.lines().map(crate::render::plain).collect();
        format!("bossctl: {}\n", lines.join("\n"))
    }
}

impl From<Broken> for Failure {
    fn from(Broken { what, source }: Broken) -> Self {
        Self::Terminal { what, source }
    }
}

/// Writes to standard output. A closed pipe, as with `| head`, is not an error.
pub fn answer(text: &str) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Failure::Output(error)),
        _ => Ok(()),
    }
}
