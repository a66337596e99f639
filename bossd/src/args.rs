//! The command-line options of bossd. Wrong options end the process with status 64 (sysexits.h).

use std::ffi::OsString;
use std::path::PathBuf;
use std::process;

use clap::{ArgGroup, Parser, error::ErrorKind};

use crate::executor::Effects;
use crate::{config, journal, logging, sysexits};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Args {
    /// Which job to run.
    pub mode: ProgramMode,
    /// The path of cluster.toml.
    pub config: PathBuf,
    /// Whether hooks and other effects run.
    pub effects: Effects,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProgramMode {
    /// The daemon: the executor, which starts its elector.
    Run,
    /// Checks the configuration and prints a report.
    Check(Checking),
    /// Tries out the store that has the third vote, and prints a report.
    CheckStore(StoreChecking),
    /// Runs the demote hooks for what an earlier daemon may have left running.
    CleanUp,
    /// Records that an operator has stopped by hand what an earlier daemon left running.
    ByHand,
    /// The stand-in: demotes if the executor that started it dies.
    StandIn {
        /// The directory with the record of effects.
        records: PathBuf,
    },
    /// The elector, started by the executor. It gets its configuration over their channel.
    Elector,
    /// The worker, started by the executor. It gets its configuration over their channel.
    Worker,
    /// The hook that lets systemd units follow the boss, started by the executor.
    BossTarget {
        /// The target that the units belong to.
        target: String,
        /// The event of the hook.
        event: String,
    },
    /// The hook for a script of another user: the user, the script and its arguments.
    RunAs(Vec<String>),
    /// Looks up one name, started by the executor.
    LookUp(String),
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Checking {
    /// The node.toml to check, if it is not in the directory of cluster.toml.
    pub node_file: Option<PathBuf>,
    /// The configuration is for another machine. Hooks and certificates need not exist here.
    pub elsewhere: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StoreChecking {
    /// The address of the record, if it is not that in the configuration.
    pub address: Option<String>,
    /// The file with the credentials, if it is not that in the configuration.
    pub credentials: Option<PathBuf>,
    /// The same for the certificates of the store's authorities.
    pub ca: Option<PathBuf>,
}

impl StoreChecking {
    /// Returns whether the options say all that is needed.
    pub(crate) fn is_without_configuration(&self) -> bool {
        self.address.is_some() && (self.credentials.is_some() || self.ca.is_some())
    }
}

/// The configuration that bossd reads without a path.
pub(crate) const DEFAULT_FILE: &str = "/etc/boss/cluster.toml";
/// The exit status for wrong options.
pub const USAGE_STATUS: u8 = sysexits::USAGE;

/// Parses the arguments of this process. Prints a text and exits if they ask for help or are wrong.
#[inline(never)]
pub fn parse_args() -> Args {
    parse_args_from(std::env::args_os()).unwrap_or_else(|error| {
        let status = status_of(&error);
        if status != 0 && logging::is_journal() {
            logging::last_words(journal::START_FAILED, &error.to_string());
            logging::end();
        } else {
            // If the output is closed, there is nothing to do about it.
            let _ = error.print();
        }
        process::exit(i32::from(status));
    })
}

/// Like [`parse_args`], for any arguments. The first one is the name of the program.
pub fn parse_args_from<I, T>(arguments: I) -> Result<Args, clap::Error>
where
    I: IntoIterator<Item = T>,
    T: Into<OsString>,
{
    let arguments: Vec<OsString> = arguments.into_iter().map(Into::into).collect();
    of_own_process(&arguments).map_or_else(|| parse_options(arguments), Ok)
}

/// Recognises the lasting processes that bossd starts itself. With clap, each of them would keep about
/// 50 kB of stack that it needs only once.
fn of_own_process(arguments: &[OsString]) -> Option<Args> {
    let plain = |mode| Args { mode, config: DEFAULT_FILE.into(), effects: Effects::Real };
    let stand_in = |effects| {
        let mode = ProgramMode::StandIn { records: PathBuf::from(&arguments[2]) };
        Args { mode, config: PathBuf::from(&arguments[4]), effects }
    };
    let words: Vec<_> = arguments.iter().map(|word| word.to_str().unwrap_or_default()).collect();
    match words[..] {
        [_, "--elector"] => Some(plain(ProgramMode::Elector)),
        [_, "--worker"] => Some(plain(ProgramMode::Worker)),
        [_, "--stand-in", _, "--config", _] => Some(stand_in(Effects::Real)),
        [_, "--stand-in", _, "--config", _, "--shadow"] => Some(stand_in(Effects::None)),
        _ => None,
    }
}

#[inline(never)]
fn parse_options(arguments: Vec<OsString>) -> Result<Args, clap::Error> {
    let options = Options::try_parse_from(arguments)?;
    let mode = match &options {
        Options { boss_target: Some(words), .. } if words.len() == 2 => {
            ProgramMode::BossTarget { target: words[0].clone(), event: words[1].clone() }
        }
        Options { run_as: Some(words), .. } => ProgramMode::RunAs(words.clone()),
        Options { look_up: Some(question), .. } => ProgramMode::LookUp(question.clone()),
        Options { clean_up: true, by_hand: true, .. } => ProgramMode::ByHand,
        Options { clean_up: true, .. } => ProgramMode::CleanUp,
        Options { check: Some(_), node_file, elsewhere, .. } => {
            ProgramMode::Check(Checking { node_file: node_file.clone(), elsewhere: *elsewhere })
        }
        Options { check_store: Some(_), address, credentials, ca, .. } => {
            let (address, credentials, ca) = (address.clone(), credentials.clone(), ca.clone());
            ProgramMode::CheckStore(StoreChecking { address, credentials, ca })
        }
        Options { .. } => ProgramMode::Run,
    };
    let effects = if options.shadow { Effects::None } else { Effects::Real };
    let checked = options.check.or(options.check_store).flatten();
    let config = checked.or(options.instance).unwrap_or(options.config);
    Ok(Args { mode, config, effects })
}

/// The exit status for an error of clap. Help and version count as success.
pub fn status_of(error: &clap::Error) -> u8 {
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => 0,
        _ => USAGE_STATUS,
    }
}

/// Exactly one of your servers does the job.
#[derive(Parser, Debug)]
#[command(name = "bossd", version, about, group = ArgGroup::new("mode").multiple(false))]
#[expect(clippy::struct_excessive_bools, reason = "each is an option")]
struct Options {
    /// Cluster configuration; node.toml in the same directory is read as well
    #[arg(long, value_name = "FILE", default_value = DEFAULT_FILE)]
    config: PathBuf,
    /// Run NAME, one of several clusters on this server, configured in /etc/boss@NAME
    #[arg(long, value_name = "NAME", conflicts_with = "config",
          value_parser = config::file_of_instance)]
    instance: Option<PathBuf>,
    /// Check FILE (or the configuration), print a report of what to expect, and exit
    #[arg(long, value_name = "FILE", num_args = 0..=1, group = "mode")]
    #[expect(clippy::option_option, reason = "no --check, --check alone, --check FILE")]
    check: Option<Option<PathBuf>>,
    /// With --check: use FILE as node.toml, and treat its directory as that of cluster.toml
    #[arg(long, value_name = "FILE", requires = "check")]
    node_file: Option<PathBuf>,
    /// With --check: the configuration is for another machine; do not check hooks and certificates
    /// here
    #[arg(long, requires = "check")]
    elsewhere: bool,
    /// Try out the store that has the third vote in FILE (or the configuration), and exit
    #[arg(long, value_name = "FILE", num_args = 0..=1, group = "mode")]
    #[expect(clippy::option_option, reason = "as for --check")]
    check_store: Option<Option<PathBuf>>,
    /// With --check-store: try out the store with this address
    #[arg(long, value_name = "ADDRESS", requires = "check_store", conflicts_with_all = ["check", "clean_up"])]
    address: Option<String>,
    /// With --check-store: try out the credentials in FILE
    #[arg(long, value_name = "FILE", requires = "check_store", conflicts_with_all = ["check", "clean_up"])]
    credentials: Option<PathBuf>,
    /// With --check-store: trust the authorities in FILE
    #[arg(long, value_name = "FILE", requires = "check_store", conflicts_with_all = ["check", "clean_up"])]
    ca: Option<PathBuf>,
    /// Run the demote hooks if an earlier bossd may have left anything running, and exit
    #[arg(long, group = "mode")]
    clean_up: bool,
    /// With --clean-up: run no hook, because you have already stopped everything that the demote
    /// hooks would stop
    #[arg(long, requires = "clean_up")]
    by_hand: bool,
    /// Take part in elections and report status, but run no hook: for a trial next to your current
    /// solution
    #[arg(long, conflicts_with_all = ["check", "check_store"])]
    shadow: bool,
    /// Run as the hook that lets units follow the boss
    #[arg(long, hide = true, group = "mode", num_args = 2, value_names = ["TARGET", "EVENT"])]
    boss_target: Option<Vec<String>>,
    /// Become USER, and then a script with all its arguments
    #[arg(long, hide = true, group = "mode", num_args = 2.., allow_hyphen_values = true,
          value_names = ["USER", "SCRIPT"])]
    run_as: Option<Vec<String>>,
    /// Look up a name
    #[arg(long, hide = true, group = "mode", value_name = "QUESTION")]
    look_up: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(arguments: &[&str]) -> Result<(ProgramMode, String), u8> {
        parse_args_from(std::iter::once(&"bossd").chain(arguments))
            .map(|args| (args.mode, args.config.display().to_string()))
            .map_err(|error| status_of(&error))
    }

    fn default_path() -> String {
        "/etc/boss/cluster.toml".to_owned()
    }

    #[test]
    fn each_job_has_its_option() {
        let default = default_path();
        assert_eq!(parsed(&[]), Ok((ProgramMode::Run, default.clone())));
        assert_eq!(
            parsed(&["--check"]),
            Ok((ProgramMode::Check(Checking::default()), default.clone()))
        );
        assert_eq!(parsed(&["--clean-up"]), Ok((ProgramMode::CleanUp, default.clone())));
        assert_eq!(
            parsed(&["--clean-up", "--by-hand"]),
            Ok((ProgramMode::ByHand, default.clone()))
        );
        assert_eq!(parsed(&["--elector"]), Ok((ProgramMode::Elector, default.clone())));
        assert_eq!(parsed(&["--worker"]), Ok((ProgramMode::Worker, default)));
        let records = "/run/boss".into();
        let stand_in = parsed(&["--stand-in", "/run/boss", "--config", "b"]);
        assert_eq!(stand_in, Ok((ProgramMode::StandIn { records }, "b".into())));
        let mode = ProgramMode::BossTarget { target: "boss.target".into(), event: "demote".into() };
        let path = default_path();
        assert_eq!(parsed(&["--boss-target", "boss.target", "demote"]), Ok((mode, path)));
        let words = ["--run-as", "mysql:adm", "/x", "", "--help", "--", "-c", "--config", "b"];
        let mode = ProgramMode::RunAs(words[1..].iter().map(|&word| word.to_owned()).collect());
        assert_eq!(parsed(&words), Ok((mode, default_path())));
        let check = || ProgramMode::Check(Checking::default());
        assert_eq!(parsed(&["--check", "a"]), Ok((check(), "a".into())));
        let how = Checking { node_file: Some("n".into()), elsewhere: true };
        let words = ["--check", "a", "--node-file", "n", "--elsewhere"];
        assert_eq!(parsed(&words), Ok((ProgramMode::Check(how), "a".into())));
        let (credentials, ca) = (Some("k".into()), Some("c".into()));
        let how = StoreChecking { address: Some("s3:x".into()), credentials, ca };
        let words = ["--check-store", "--address", "s3:x", "--credentials", "k", "--ca", "c"];
        assert_eq!(parsed(&words), Ok((ProgramMode::CheckStore(how), default_path())));
        let mode = ProgramMode::CheckStore(StoreChecking::default());
        assert_eq!(parsed(&["--check-store", "a"]), Ok((mode, "a".into())));
        assert_eq!(parsed(&["--config", "b"]), Ok((ProgramMode::Run, "b".into())));
        assert_eq!(parsed(&["--config", "b", "--check"]), Ok((check(), "b".into())));
        assert_eq!(parsed(&["--instance="]), Ok((ProgramMode::Run, default_path())));
        let path = "/etc/boss@a-test/cluster.toml".to_owned();
        assert_eq!(parsed(&["--instance", "a-test"]), Ok((ProgramMode::Run, path.clone())));
        assert_eq!(
            parsed(&["--instance", "a-test", "--clean-up"]),
            Ok((ProgramMode::CleanUp, path))
        );
    }

    #[test]
    fn a_shadow_runs_and_cleans_up_as_one() {
        let effects = |arguments: &[&str]| {
            parse_args_from(std::iter::once(&"bossd").chain(arguments))
                .map(|args| args.effects)
                .ok()
        };
        assert_eq!(effects(&[]), Some(Effects::Real));
        assert_eq!(effects(&["--shadow"]), Some(Effects::None));
        assert_eq!(effects(&["--shadow", "--clean-up"]), Some(Effects::None));
        let stand_in = ["--stand-in", "/run/boss", "--config", "b", "--shadow"];
        assert_eq!(effects(&stand_in), Some(Effects::None));
        assert_eq!(effects(&stand_in[..4]), Some(Effects::Real));
    }

    #[test]
    fn mistakes_end_with_64_and_help_with_0() {
        assert_eq!(parsed(&["--chekc"]), Err(64));
        assert_eq!(parsed(&["cluster.toml"]), Err(64));
        assert_eq!(parsed(&["--check", "--clean-up"]), Err(64));
        assert_eq!(parsed(&["--by-hand"]), Err(64));
        assert_eq!(parsed(&["--instance", "a/b"]), Err(64));
        assert_eq!(parsed(&["--instance", "a", "--config", "b"]), Err(64));
        assert_eq!(parsed(&["--elsewhere"]), Err(64));
        assert_eq!(parsed(&["--run-as", "mysql"]), Err(64));
        assert_eq!(parsed(&["--shadow", "--check"]), Err(64));
        assert_eq!(parsed(&["--check-store", "--check"]), Err(64));
        assert_eq!(parsed(&["--check", "--address", "s3:x"]), Err(64));
        assert_eq!(parsed(&["--check", "--credentials", "k"]), Err(64));
        assert_eq!(parsed(&["--help"]), Err(0));
        assert_eq!(parsed(&["--version"]), Err(0));
    }
}
