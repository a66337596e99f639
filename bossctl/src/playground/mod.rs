//! `bossctl playground`: a temporary cluster of real daemons on loopback, created by [`cluster`] in
//! a temporary [`directory`]. With `--script`, a [`tour`] breaks the cluster and checks its
//! guarantees. On a terminal, the user breaks it with single keys: [`live`] uses the full screen,
//! and [`interactive`] prints lines from [`view`] on terminals without cursor control. In both,
//! [`desk`] performs the actions of the keys.

pub mod cluster;
mod crash;
mod desk;
pub mod directory;
mod feeds;
mod files;
mod findings;
mod interactive;
mod keys;
mod live;
pub mod node;
mod panels;
mod picture;
pub mod ports;
pub mod processes;
pub mod relay;
mod text;
mod timeline;
mod tour;
mod view;
mod watch;

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use nix::time::{ClockId, clock_gettime};

use crate::args;
use crate::ca::CaError;
use crate::exit::{Exit, Failure};
use crate::screen::Broken;
use crate::screen::interrupt::Interrupt;
use crate::screen::paint::Paint;
use crate::screen::terminal::can_be_painted_on;
use cluster::{Cluster, Hook, HookContent, MemberPlan, Plan};

/// Runs a playground until the tour is complete or the user quits.
pub fn playground(args: &args::Playground) -> Result<Exit, Failure> {
    let mut out = io::stdout();
    let on_terminal = io::stdin().is_terminal() && out.is_terminal();
    let script = args.script || !on_terminal;
    let whole_screen = can_be_painted_on(std::env::var_os("TERM").as_deref());
    let plan = plan(args.nodes, cluster::find_bossd()?);
    if script && plan.members.len() < tour::LEAST_NODES {
        return Err(PlaygroundError::TooFew { nodes: plan.members.len() }.into());
    }
    let interrupt = Interrupt::listen().map_err(PlaygroundError::from)?;
    for left in directory::remove_leftovers() {
        say(
            &mut out,
            &format!("Removed the directory that a crashed playground left: {}\n", left.display()),
        )?;
    }
    directory::check_trust()?;
    let mut cluster = Cluster::prepare(&plan)?;
    crash::tidy_up_on_panic(cluster.dir().to_owned());
    if !args.script && !on_terminal {
        say(&mut out, "Standard input or output is not a terminal, so the tour runs instead.\n")?;
    }
    say(&mut out, &text::opening(&plan, &cluster, script))?;
    let passed = if script {
        tour::run(&mut cluster, &mut out, &interrupt)?
    } else if whole_screen {
        let no_color = std::env::var_os("NO_COLOR");
        let colour = crate::render::colour_wanted(true, no_color.as_deref());
        live::run(&mut cluster, Paint { colour }, &interrupt)?;
        true
    } else {
        interactive::run(&mut cluster, &mut out, &interrupt)?;
        true
    };
    let dir = cluster.dir().to_owned();
    drop(cluster);
    say(&mut out, &format!("\nAll processes have ended, and {} was removed.\n", dir.display()))?;
    if passed && !interrupt.was_caught() {
        say(&mut out, &text::three_real_servers())?;
    }
    Ok(if passed { Exit::Done } else { Exit::No })
}

/// All nodes have the same priority except the first one, so it is clear which node is preferred.
fn plan(nodes: u8, bossd: PathBuf) -> Plan {
    let hook = Hook { name: "10-tell".to_owned(), content: HookContent::Script(text::HOOK.into()) };
    let members = NAMES.iter().take(usize::from(nodes)).enumerate().map(|(index, name)| {
        let priority = if index == 0 { PREFERRED } else { USUAL };
        MemberPlan { priority, hooks: vec![hook.clone()], ..MemberPlan::voter(name) }
    });
    Plan {
        cluster: "playground".to_owned(),
        members: members.collect(),
        timing: "profile = \"lan\"".to_owned(),
        // A short hold-off, so that a node can soon be boss again after it resigned.
        election: "hold-off = \"5s\"".to_owned(),
        bossd,
    }
}

/// The names of the nodes, which also limit their number.
pub const NAMES: [&str; 9] =
    ["alpha", "beta", "gamma", "delta", "epsilon", "zeta", "eta", "theta", "iota"];
const USUAL: u8 = 100;
const PREFERRED: u8 = 150;

fn say(out: &mut dyn Write, text: &str) -> Result<(), PlaygroundError> {
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(|source| PlaygroundError::Output { source })
}

/// Returns the time of the boot clock, which includes suspends, in milliseconds.
fn boot_ms() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("BOOTTIME exists since Linux 2.6.39");
    let seconds = u64::try_from(time.tv_sec()).expect("this clock starts at zero");
    let nanos = u64::try_from(time.tv_nsec()).expect("never negative");
    seconds * 1000 + nanos / 1_000_000
}

/// Returns the time of day in UTC with milliseconds, as in the logs of the nodes.
fn time_of_day() -> String {
    jiff::Timestamp::now().strftime(TIME_OF_DAY).to_string()
}

const TIME_OF_DAY: &str = "%H:%M:%S.%3f";

/// The reason why the playground failed.
#[derive(Debug, thiserror::Error)]
pub enum PlaygroundError {
    #[error(
        "cannot find bossd next to bossctl, on the PATH, in /usr/sbin or in /usr/local/sbin; install \
         it, or set BOSSD=/path/to/bossd"
    )]
    NoBossd,
    /// The tour kills one node, and the others must still have a quorum.
    #[error(
        "the tour kills a node, so it needs at least {} nodes, not {nodes}; omit -n, or use fewer \
         nodes interactively, on a terminal and without --script",
        tour::LEAST_NODES
    )]
    TooFew { nodes: usize },
    #[error("cannot create {}: {source}; set TMPDIR to a writable directory", path.display())]
    Directory { path: PathBuf, source: io::Error },
    #[error(
        "the path {} is too long for the sockets of the nodes; set TMPDIR to a shorter one",
        path.display()
    )]
    LongPath { path: PathBuf },
    #[error(
        "others may write to {}, so bossd would refuse the hooks below it; set TMPDIR to another \
         directory, such as /tmp",
        path.display()
    )]
    Untrusted { path: PathBuf },
    #[error(transparent)]
    Ca(#[from] CaError),
    #[error("cannot open the sockets of the loopback network: {source}; is the interface lo up?")]
    Network { source: io::Error },
    #[error(
        "cannot start {} for {node}: {source}; set BOSSD=/path/to/bossd to use another one",
        bossd.display()
    )]
    Start { bossd: PathBuf, node: String, source: io::Error },
    /// bossd rejects a generated configuration.
    #[error("bossd --check rejects {}:\n{said}", config.display())]
    Check {
        config: PathBuf,
        /// The output of bossd.
        said: String,
    },
    /// The signal handlers or the terminal could not be set up.
    #[error("cannot {what}: {source}; `bossctl playground --script` needs no terminal")]
    Terminal {
        /// The failed operation.
        what: &'static str,
        source: io::Error,
    },
    #[error("cannot write the output: {source}; all processes were ended and all files removed")]
    Output { source: io::Error },
}

impl From<Broken> for PlaygroundError {
    fn from(Broken { what, source }: Broken) -> Self {
        Self::Terminal { what, source }
    }
}

impl PlaygroundError {
    /// Returns the exit code for this error.
    pub fn exit(&self) -> Exit {
        match self {
            Self::NoBossd => Exit::NotThere,
            Self::TooFew { .. } => Exit::Usage,
            _ => Exit::No,
        }
    }
}
