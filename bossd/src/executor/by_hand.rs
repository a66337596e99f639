//! `bossd --clean-up --by-hand`: an operator declares that nothing of this node is active any more
//! (X7). If a bossd is running, the declaration is a file in its run directory, which that bossd
//! looks for while its demote keeps failing. Otherwise the marker is changed at once.
//!
//! No operator can stop a process that the kernel holds, or see an unmount that still writes. A running bossd
//! knows of both, and refuses the declaration meanwhile.
#![deny(clippy::disallowed_methods)]

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use election::{Epoch, Marker, Moment, Span};
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::error::ExecutorError;
use super::followers::mounts::{Mounts, STILL_WRITES};
use super::lock;
use super::network::Network;
use super::periodic_check::PeriodicCheck;
use super::record::Record;
use super::record::remembered;
use super::recovery::own_claim;
use super::runner::survivors::Survivors;
use super::transition::addresses::removed_by;
use crate::clock;
use crate::config::Config;
use crate::ipc::marker::MarkerFile;
use crate::{journal, sysexits};

const FILE: &str = "by-hand";
/// How often a bossd whose demote has failed looks for the file.
const EVERY: Span = Span::from_millis(500);
/// How often the command checks for the answer, and the pause between two checks.
const LOOKS: u32 = 100;
const BETWEEN_LOOKS: Duration = Duration::from_millis(50);
/// How long the kernel may take to remove the virtual addresses.
const TO_REMOVE: Span = Span::from_secs(5);

/// The operator's declaration.
#[derive(Debug, Serialize, Deserialize)]
struct Declaration {
    /// The epoch that is no longer active.
    epoch: u64,
    /// The process that waits for the answer.
    pid: u32,
}

/// Looks for the declaration.
#[derive(Debug)]
pub(super) struct ByHand {
    directory: PathBuf,
    survivors: Survivors,
    mounts: Mounts,
    check: PeriodicCheck<Epoch>,
}

impl ByHand {
    pub(super) fn new(directory: &Path, survivors: Survivors, mounts: Mounts) -> Self {
        Self {
            directory: directory.to_owned(),
            survivors,
            mounts,
            check: PeriodicCheck::new("by-hand", EVERY),
        }
    }

    /// Returns the epoch that an operator has declared to be no longer active. Called at every turn of
    /// the loop while a demote has failed. That epoch may be an earlier one, whose demote has succeeded
    /// since the declaration was read.
    pub(super) fn declared(&mut self, now: Moment) -> Option<Epoch> {
        if self.check.is_due(now) {
            let (directory, survivors) = (self.directory.clone(), self.survivors.clone());
            let mounts = self.mounts.clone();
            let look = move || take(&directory).filter(|_| can_be_true(&survivors, &mounts));
            self.check.start(now, look);
        }
        self.check.seen()
    }
}

/// Takes the declaration, if it exists and applies, and returns its epoch.
#[allow(clippy::disallowed_methods, reason = "the caller is a thread")]
fn take(directory: &Path) -> Option<Epoch> {
    let path = directory.join(FILE);
    let owner = fs::symlink_metadata(&path).ok().filter(fs::Metadata::is_file)?.uid();
    let declaration: Declaration = serde_json::from_slice(&fs::read(&path).ok()?).ok()?;
    drop(fs::remove_file(&path));
    let Marker::Acting { epoch, .. } = MarkerFile::new(directory).read() else { return None };
    let is_ours = owner == 0 || owner == nix::unistd::geteuid().as_raw();
    // If its process has ended, the operator has given up.
    let is_waited_for = Path::new("/proc").join(declaration.pid.to_string()).exists();
    (is_ours && is_waited_for && Epoch(declaration.epoch) == epoch).then_some(epoch)
}

/// Returns whether no unmount and no process of a promote or a task can act any more, and logs what can.
#[allow(clippy::disallowed_methods, reason = "the caller is a thread")]
fn can_be_true(survivors: &Survivors, mounts: &Mounts) -> bool {
    if mounts.is_unmounting() {
        warn!(message_id = journal::ESCALATION_FAILED, "--by-hand is refused: {STILL_WRITES}");
        return false;
    }
    survivors.look();
    let held = survivors.known_of_job();
    if !held.is_empty() {
        warn!(
            message_id = journal::HOOK_SURVIVES,
            "--by-hand is refused: processes of promote hooks or tasks have survived SIGKILL, and \
             can act when the kernel lets them continue: {held:?} (see ps -l). Repair what they wait \
             for, or reboot this server"
        );
    }
    held.is_empty()
}

/// Runs the command and returns the exit status.
#[inline(never)]
pub fn run(path: &Path) -> u8 {
    let config = match remembered::configuration(path) {
        Ok(config) => config,
        Err(error) => {
            eprintln!("{error}");
            return sysexits::CONFIG;
        }
    };
    let (directory, node) = (config.node.record_directory(), &config.node.name);
    let marker = MarkerFile::new(&directory);
    let epoch = match marker.read() {
        Marker::Acting { epoch, .. } => epoch,
        Marker::Unreadable => own_claim(&config).unwrap_or_default().epoch,
        Marker::Idle { .. } | Marker::Missing => {
            print(&format!(
                "As far as bossd knows, nothing is active on {node}: there is nothing to declare."
            ));
            return sysexits::OK;
        }
    };
    let accepted = match lock::take(&config.node.run_directory) {
        Ok(_lock) => record(&config, &marker, epoch),
        Err(ExecutorError::Running(_)) => tell(&directory, &marker, epoch),
        Err(error) => Err(io::Error::other(error.to_string())),
    };
    match accepted {
        Ok(true) => {
            print(&format!("Recorded: nothing of epoch {epoch} is active on {node}."));
            sysexits::OK
        }
        Ok(false) => {
            eprintln!(
                "bossd did not accept this: it is the boss, it is still demoting or unmounting by \
                 itself, or a promote hook or a task has survived SIGKILL. See `bossctl status` and the \
                 log. To make the boss demote, use `bossctl resign`."
            );
            sysexits::BUSY
        }
        Err(error) => {
            eprintln!("{}: {error}", directory.display());
            sysexits::IO
        }
    }
}

/// Prints a line. If nothing reads it, the exit status still tells the result.
fn print(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// Changes the marker if no bossd is running.
fn record(config: &Config, marker: &MarkerFile, epoch: Epoch) -> io::Result<bool> {
    // While this waited for the lock, another epoch may have started and failed.
    if matches!(marker.read(), Marker::Acting { epoch: now, .. } if now != epoch) {
        return Ok(false);
    }
    remove_addresses(config, epoch)?;
    marker.write_idle(epoch)?;
    Record::of_hooks(&config.node.record_directory()).forget()?;
    Record::of_followers(&config.node.run_directory).forget()?;
    Ok(true)
}

/// Removes the virtual addresses. bossd has set them, so the operator has not thought of them.
fn remove_addresses(config: &Config, epoch: Epoch) -> io::Result<()> {
    let record = Record::of_addresses(&config.node.record_directory()).read();
    let (network, _news) = Network::new(false);
    network.clean_up(record.iter().filter_map(|line| line.parse().ok()).collect(), true)?;
    let limit = clock::now().plus(TO_REMOVE);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(removed_by(&network, epoch, limit)).map_err(io::Error::other)
}

/// Tells the running bossd, which accepts it if its demote has failed.
#[allow(clippy::disallowed_methods, reason = "this is another process")]
fn tell(directory: &Path, marker: &MarkerFile, epoch: Epoch) -> io::Result<bool> {
    let path = directory.join(FILE);
    let new = path.with_extension("new");
    let declaration = Declaration { epoch: epoch.0, pid: std::process::id() };
    drop(fs::remove_file(&new));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    file.write_all(&serde_json::to_vec(&declaration)?)?;
    fs::rename(&new, &path)?;
    for _ in 0..LOOKS {
        if matches!(marker.read(), Marker::Idle { epoch: idle } if idle >= epoch) {
            return Ok(true);
        }
        thread::sleep(BETWEEN_LOOKS);
    }
    drop(fs::remove_file(&path));
    Ok(false)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a test may wait")]
mod tests {
    use super::*;
    use crate::executor::bench::Bench;

    fn acting(directory: &Path, epoch: u64) {
        let permit = election::Permit {
            epoch: Epoch(epoch),
            until: Moment::default(),
            fence: Span::from_millis(800),
        };
        MarkerFile::new(directory).write_acting(permit).expect("writable");
    }

    fn said(directory: &Path, epoch: u64, pid: u32) {
        let declaration = serde_json::to_vec(&Declaration { epoch, pid }).expect("plain");
        fs::write(directory.join(FILE), declaration).expect("writable");
    }

    #[test]
    fn a_declaration_counts_once_for_its_epoch_while_its_sender_waits() {
        let directory = tempfile::tempdir().expect("a directory");
        let directory = directory.path();
        acting(directory, 7);
        assert_eq!(take(directory), None, "no declaration was made");
        let me = std::process::id();
        for (epoch, pid, wanted) in [(6, me, None), (7, u32::MAX, None), (7, me, Some(Epoch(7)))] {
            said(directory, epoch, pid);
            assert_eq!(take(directory), wanted, "epoch {epoch} by {pid}");
            assert_eq!(take(directory), None, "it counts once");
        }
        MarkerFile::new(directory).write_idle(Epoch(7)).expect("writable");
        said(directory, 7, me);
        assert_eq!(take(directory), None, "nothing stands");
    }

    #[tokio::test]
    async fn a_declaration_cannot_be_true_while_an_unmount_still_writes() {
        let (bench, survivors) = (Bench::new(), Survivors::default());
        let mounts = bench.begin_unmount().await;
        assert!(!can_be_true(&survivors, &mounts));
        bench.end_unmount(&mounts).await;
        assert!(can_be_true(&survivors, &mounts));
    }

    #[test]
    fn the_marker_is_read_again_after_the_wait_for_the_lock() {
        let bench = Bench::new();
        let config = &bench.environment().config;
        let directory = config.node.record_directory();
        let marker = MarkerFile::new(&directory);
        acting(&directory, 8);
        assert!(!record(config, &marker, Epoch(7)).expect("readable"), "7 was what he looked at");
        assert!(matches!(marker.read(), Marker::Acting { epoch: Epoch(8), .. }));
        assert!(record(config, &marker, Epoch(8)).expect("writable"));
        assert_eq!(marker.read(), Marker::Idle { epoch: Epoch(8) });
    }
}
