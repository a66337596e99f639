//! `state.json` in the run directory tells scripts which node is boss, without a request to the
//! daemon. Its content is valid until `valid_until` on the boot clock, so that readers never trust
//! a daemon that is dead, frozen or late. It says MASTER only while this node is boss under a
//! permit, never beyond that permit's end. MASTER is withdrawn before the elector is told "idle"
//! (X6), because another node may be boss from then on.

mod writer;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use election::{Moment, Span};
use serde::Serialize;
use tracing::warn;

use crate::clock;
use crate::config::Config;
use crate::hooks::plan::HookState;
use crate::proc_stat::boot_id;
use writer::{Settling, Writer};

/// How long a text without a boss is valid. The loop turns about once a second.
const LIVES: Span = Span::from_secs(3);

/// A boss that the elector reported, and until when the report is valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ReportedBoss {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) epoch: u64,
    pub(super) until: Moment,
}

/// The content of the file, and until when it is valid.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Content {
    state: HookState,
    boss: Option<(String, String, u64)>,
    until: Moment,
}

#[derive(Debug)]
pub(super) struct StateJson {
    cluster: String,
    node: String,
    boot_id: String,
    /// A shadow node writes a state that makes scripts do nothing.
    shadow: bool,
    writer: Option<Writer>,
    content: Option<Content>,
    /// The file may say MASTER. This is so at the start, because an earlier process may have
    /// written it.
    may_say_master: bool,
}

/// A text that must be on disk before the next step. Writing it waits for the disk, as for the
/// marker.
pub(super) struct Settle(Option<Settling>);

impl Settle {
    /// Writes the text. After an error the file may still say MASTER.
    pub(super) fn write(self) -> io::Result<()> {
        self.0.map_or(Ok(()), Settling::write).map_err(|error| {
            let text = format!("state.json in the same directory may still say MASTER: {error}");
            io::Error::new(error.kind(), text)
        })
    }
}

/// The document, with one field per line in this order: scripts search for them.
#[derive(Serialize)]
struct StateJsonDoc<'a> {
    version: u32,
    cluster: &'a str,
    node: &'a str,
    state: &'static str,
    epoch: Option<u64>,
    boss: Option<&'a str>,
    boss_address: Option<&'a str>,
    boot_id: &'a str,
    valid_until: f64,
}

impl StateJson {
    /// Starts the writer of `state.json` in the run directory. In some containers `/proc/uptime`
    /// differs from the boot clock. Readers would then trust the file for too long, so none is
    /// written.
    pub(super) fn start(config: &Config) -> io::Result<Self> {
        let path = config.node.run_directory.join("state.json");
        let writer = if uptime_is_boot_clock() {
            Some(Writer::start(path)?)
        } else {
            warn!("/proc/uptime differs from the boot clock: {} is not written", path.display());
            remove(&path)?;
            None
        };
        Ok(Self {
            cluster: config.cluster.name.clone(),
            node: config.node.name.to_string(),
            boot_id: boot_id(),
            shadow: config.node.shadow,
            writer,
            content: None,
            may_say_master: true,
        })
    }

    /// This node is boss: writes MASTER, valid until the permit's end. Called at every turn of the
    /// loop. Most calls change nothing.
    pub(super) fn set_master(&mut self, now: Moment, address: &str, epoch: u64, until: Moment) {
        let boss = Some((self.node.clone(), address.to_owned(), epoch));
        self.update(now, Content { state: HookState::Master, boss, until });
    }

    /// This node is not boss: writes BACKUP, and the boss that the elector reported last.
    pub(super) fn set_backup(&mut self, now: Moment, known: Option<&ReportedBoss>) {
        let known =
            known.filter(|boss| boss.name != self.node && !boss.until.over_when_either(now));
        let content = match known {
            Some(ReportedBoss { name, address, epoch, until }) => Content {
                state: HookState::Backup,
                boss: Some((name.clone(), address.clone(), *epoch)),
                until: *until,
            },
            None => Content { state: HookState::Backup, boss: None, until: now.plus(LIVES) },
        };
        self.update(now, content);
    }

    /// Withdraws MASTER before the elector is told "idle". The returned text has to be written.
    pub(super) fn withdraw_master(&mut self, now: Moment) -> Settle {
        let until = now.plus(LIVES);
        self.settle(now, Content { state: HookState::Backup, boss: None, until })
    }

    /// The daemon ends: makes the content invalid.
    pub(super) fn end(&mut self, now: Moment) -> Settle {
        self.may_say_master = true;
        self.settle(now, Content { state: HookState::Stop, boss: None, until: now })
    }

    /// Returns whether the run directory has no room for the file.
    pub(super) fn has_no_room(&self) -> bool {
        self.writer.as_ref().is_some_and(Writer::is_full)
    }

    /// The text of [`Self::take_back`] was written.
    pub(super) fn settled(&mut self) {
        self.may_say_master = false;
    }

    fn settle(&mut self, now: Moment, content: Content) -> Settle {
        if !self.may_say_master {
            return Settle(None);
        }
        let text = self.text(now, &content);
        self.content = Some(content);
        Settle(self.writer.as_ref().map(|writer| writer.settling(text)))
    }

    fn update(&mut self, now: Moment, content: Content) {
        // The file is written if its content has changed, or if a quarter of its validity is over. So
        // a reader always has enough time left.
        let is_recent = self.content.as_ref().is_some_and(|last| {
            let whole = content.until.left_until_either(now);
            let left = last.until.left_until_either(now);
            last.state == content.state
                && last.boss == content.boss
                && left.plus(whole.part(4)) > whole
        });
        if is_recent {
            return;
        }
        self.may_say_master |= content.state == HookState::Master;
        let text = self.text(now, &content);
        if let Some(writer) = &self.writer {
            writer.post(text);
        }
        self.content = Some(content);
    }

    fn text(&self, now: Moment, content: &Content) -> Vec<u8> {
        let boss = content.boss.as_ref();
        let document = StateJsonDoc {
            version: 1,
            cluster: &self.cluster,
            node: &self.node,
            state: if self.shadow { SHADOW } else { content.state.as_str() },
            epoch: boss.map(|(_, _, epoch)| *epoch),
            boss: boss.map(|(name, _, _)| name.as_str()),
            boss_address: boss.map(|(_, address, _)| address.as_str()),
            boot_id: &self.boot_id,
            valid_until: on_boot_clock(now, content.until),
        };
        let mut text = serde_json::to_vec_pretty(&document).expect("plain data is JSON");
        text.push(b'\n');
        text
    }
}

/// Converts a moment to a time as in `/proc/uptime`: seconds, rounded down to a hundredth. The
/// moment is over when either clock has reached it, but a reader has only one clock.
fn on_boot_clock(now: Moment, until: Moment) -> f64 {
    let boot = now.boot + until.left_until_either(now).as_nanos();
    (boot / HUNDREDTH_NS) as f64 / 100.0
}

fn uptime_is_boot_clock() -> bool {
    let boot = || clock::now().boot / 1_000_000_000;
    let before = boot();
    let told = fs::read_to_string("/proc/uptime").unwrap_or_default();
    let seconds = told.split('.').next().and_then(|seconds| seconds.parse::<u64>().ok());
    // This process may have stood still in between.
    seconds.is_some_and(|seconds| (before.saturating_sub(1)..=boot() + 1).contains(&seconds))
}

/// Removes a file that may not exist. On a read-only disk the removal fails even then.
fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if path.symlink_metadata().is_ok() => Err(error),
        _ => Ok(()),
    }
}

/// Returns the name of the temporary file.
fn temporary(path: &Path) -> PathBuf {
    path.with_extension("json.new")
}

/// Written instead of the state. Scripts that wait for MASTER, or act without one, do not know it.
const SHADOW: &str = "SHADOW";
const HUNDREDTH_NS: u64 = 10_000_000;

#[cfg(test)]
mod tests;
