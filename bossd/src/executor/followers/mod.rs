//! `boss.target`: systemd units that follow the boss without a script. It is the last hook of a
//! promote and the first of a demote. bossd runs it as a separate program ([`follow`]), so that
//! deadlines, kills, the clean-up and the log work as for all hooks. This needs a bossd that is a
//! service: `bossd.service` has `boss.target`, and `bossd@NAME.service` has `boss@NAME.target`.
//! [`units`] finds the units, [`processes`] their processes, [`mounts`] their mounts, and
//! [`super::record`] keeps the units of this reign, except those that are [`gone`]. [`look`] finds what else starts such a unit, and
//! [`reign`] finds units that do not run on the boss.

mod dialog;
mod early_order;
pub mod follow;
mod gone;
mod links;
mod look;
pub(super) mod mounts;
pub(super) mod processes;
mod reign;
mod start;
pub(super) mod systemctl;
mod unit_files;
pub(super) mod units;
mod verdict;

use std::cell::{Cell, RefCell};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use nix::unistd::Uid;
use tracing::warn;

use super::record::Record;
use crate::config::Config;
use crate::executor::runner::choice::host_has_systemd;
use crate::hooks::directory::Hook;
use crate::hooks::target::{SUFFIX, hook, is_target};
use crate::journal;
use crate::own_program::own_path;
pub(super) use look::{TargetWatch, UnitProblems};

/// The target of this instance, and what is known about its units.
#[derive(Debug)]
pub(super) struct Target {
    name: String,
    /// The path of bossd.
    program: PathBuf,
    /// The units that follow it; `None` before the first check.
    members: RefCell<Option<Vec<String>>>,
    /// The number of units that start with it; `None` before the first check.
    started: Cell<Option<u32>>,
    /// Whether anything is linked to the target, by a check that is at most a second old; `None`
    /// before the first.
    is_linked: Cell<Option<bool>>,
    /// The units that have followed it in this reign.
    record: Record,
    /// Returns whether anything is linked to a target now.
    has_links: fn(&str) -> bool,
}

/// The questions about a target that wait for a disk, ready to be sent to a thread.
#[derive(Debug, Clone)]
pub(super) struct TargetOnDisk {
    name: String,
    has_links: fn(&str) -> bool,
}

impl TargetOnDisk {
    /// Returns whether anything is linked to it. A unit may have been enabled since the last check.
    pub(super) fn is_linked(&self) -> bool {
        (self.has_links)(&self.name)
    }

    /// Saves its name in this directory, unless it is there.
    pub(super) fn keep_name(&self, home: &Path) -> Result<(), String> {
        keep(&home.join(FILE), &self.name)
    }
}

impl Target {
    /// Returns the target of this instance, if it has one. Its name is saved in the run directory,
    /// so that a clean-up by hand stops the same units.
    pub(super) fn of_instance(config: &Config) -> Option<Self> {
        // Asked in any case, because the permit's loop may need it later and must not wait.
        let of_unit = of_unit();
        let is_possible = Uid::effective().is_root() && host_has_systemd();
        if config.node.shadow || !is_possible {
            return None;
        }
        let record = config.node.record_directory().join(FILE);
        let name = if let Some(name) = of_unit {
            // A promote tries again.
            if let Err(why) = keep(&record, &name) {
                warn!(message_id = journal::NOT_RECORDED, "{why}");
            }
            // Some drop-ins for the unit give this process its own mount namespace, such as those for
            // the sandbox of earlier versions.
            let mounts = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/mnt")).ok();
            if mounts("1").is_some_and(|host| mounts("self").is_some_and(|own| own != host)) {
                warn!(
                    "other processes do not see what hooks mount: a drop-in of the unit sets \
                     ReadWritePaths= or a similar option"
                );
            }
            name
        } else {
            fs::read_to_string(&record).ok().filter(|name| is_target(name))?
        };
        let record = Record::of_followers(&config.node.run_directory);
        Some(Self {
            name,
            program: own_path().to_owned(),
            members: RefCell::new(None),
            started: Cell::new(None),
            is_linked: Cell::new(None),
            record,
            has_links: links::exist,
        })
    }

    pub(super) fn on_disk(&self) -> TargetOnDisk {
        TargetOnDisk { name: self.name.clone(), has_links: self.has_links }
    }

    /// Returns the hook that starts and stops the target; `None` while nothing follows it.
    /// `is_known` tells whether the active units are known. If not, units may have followed the
    /// target.
    pub(super) fn hook(&self, is_known: bool) -> Option<Hook> {
        let nothing_was_found = self.members.borrow().as_ref().is_some_and(Vec::is_empty);
        // A unit may have been enabled since that check.
        if nothing_was_found && is_known && self.is_linked.get() == Some(false) {
            return None;
        }
        Some(hook(&self.name, &self.program))
    }

    /// Returns the number of units that a promote starts; `None` before the first check.
    pub(super) fn started(&self) -> Option<u32> {
        self.started.get()
    }

    /// Returns the units that followed it at the last check, to be recorded before a promote has
    /// started any of them.
    pub(super) fn members(&self) -> Vec<String> {
        let mut members = self.members.borrow().clone().unwrap_or_default();
        members.retain(|unit| !unit.ends_with(units::LASTING_SERVICE));
        members
    }

    /// Stores the result of a check.
    fn found(&self, members: Vec<String>) {
        self.members.replace(Some(members));
    }

    /// Returns a closure that records what the checks have found while this node is boss: the units
    /// that follow it, or that there are none. It may wait for a disk.
    fn remembering(&self) -> impl FnOnce() + Send + use<> {
        let members = self.members.borrow().clone();
        // Before the first check of a reign it is not known what its hooks have started.
        let is_nobody = members.as_ref().is_some_and(Vec::is_empty);
        let is_nobody = is_nobody && self.is_linked.get() == Some(false);
        let members = members.unwrap_or_default();
        let record = self.record.clone();
        move || {
            let known = record.known();
            let kept = match (known.as_ref().is_none_or(Vec::is_empty), members.is_empty()) {
                (false, false) => record.add(&members),
                // An empty record says that no unit follows. Without one, a clean-up asks systemd.
                (true, false) => record.add(&members).inspect_err(|_| drop(record.forget())),
                (true, true) if is_nobody && known.is_none() => record.keep(&[]),
                // A unit has been enabled since, or the units are not known.
                (true, true) if !is_nobody => record.forget(),
                _ => Ok(()),
            };
            if let Err(why) = kept {
                warn!(message_id = journal::NOT_RECORDED, "{why}");
            }
        }
    }

    /// A promote begins. Its hooks may start units that only declare that they stop with the
    /// target, so an earlier check that found none is out of date.
    pub(super) fn begins(&self) {
        let mut members = self.members.borrow_mut();
        if members.as_ref().is_some_and(Vec::is_empty) {
            *members = None;
        }
    }

    /// Removes the record when nothing of this node is active.
    #[cfg(test)]
    pub(super) fn forget(&self) {
        if let Err(error) = self.record.forget() {
            warn!("the record of units that follow the boss cannot be removed: {error}");
        }
    }
}

/// Returns the recorded units that have followed this instance.
pub(super) fn remembered(config: &Config) -> Vec<String> {
    Record::of_followers(&config.node.run_directory).read()
}

/// Returns the target whose units follow this instance, even if bossd does not start them itself.
pub(super) fn name_of_instance(config: &Config) -> String {
    let record = config.node.record_directory().join(FILE);
    let remembered = || fs::read_to_string(record).ok().filter(|name| is_target(name));
    of_unit().or_else(remembered).unwrap_or_else(name_by_unit)
}

/// For `bossd --check`: returns the target of this instance, and what its demote cannot end; `None`
/// if there is no such thing. Waits for systemd.
pub(crate) fn outlived(config: &Config) -> Option<(String, String)> {
    let target = name_of_instance(config);
    let what = host_has_systemd().then(|| look::outlived(&target)).flatten()?;
    Some((target, what))
}

/// Returns the same as [`name_of_instance`] without reading a disk. It is wrong for an instance that
/// was not started by systemd.
pub(super) fn name_by_unit() -> String {
    of_unit().unwrap_or_else(|| format!("boss{SUFFIX}"))
}

/// Returns the target for the unit whose control group this process is in. Only the first call waits
/// for the kernel.
fn of_unit() -> Option<String> {
    static OF_UNIT: OnceLock<Option<String>> = OnceLock::new();
    OF_UNIT.get_or_init(|| target_of(&fs::read_to_string("/proc/self/cgroup").ok()?)).clone()
}

fn target_of(groups: &str) -> Option<String> {
    groups.lines().flat_map(|line| line.split('/')).find_map(|part| {
        let instance = part.strip_prefix("bossd")?.strip_suffix(".service")?;
        (instance.is_empty() || instance.starts_with('@'))
            .then(|| format!("boss{instance}{SUFFIX}"))
    })
}

/// Writes the name of the target. Without fsync: a reboot empties the run directory, and ends the
/// units.
fn keep(path: &Path, name: &str) -> Result<(), String> {
    if fs::read_to_string(path).is_ok_and(|kept| kept == name) {
        return Ok(());
    }
    let temporary = path.with_extension("new");
    fs::write(&temporary, name).and_then(|()| fs::rename(&temporary, path)).map_err(|error| {
        format!("{}: {error}: a clean-up by hand would not stop {name}", path.display())
    })
}

const FILE: &str = "target";

#[cfg(test)]
impl Target {
    /// Creates a target with another program in place of bossd, and a name that exists on no host.
    pub(super) fn by(program: impl Into<PathBuf>, run_directory: &Path) -> Self {
        let (name, members) = ("boss@of-a-test.target".into(), RefCell::new(None));
        let (is_linked, record) = (Cell::new(Some(false)), Record::of_followers(run_directory));
        let (program, started) = (program.into(), Cell::new(None));
        Self { name, program, members, started, is_linked, record, has_links: |_| false }
    }

    /// Replaces the question about links, which the checks here do not ask.
    pub(super) fn with_links(self, has_links: fn(&str) -> bool) -> Self {
        Self { has_links, ..self }
    }

    /// Returns the hook as a demote does.
    fn hook_to_demote(&self) -> Option<Hook> {
        self.hook(self.record.read().is_empty())
    }

    /// A unit is enabled or disabled while this node is boss.
    pub(super) fn links(&self, exist: bool) {
        self.is_linked.set(Some(exist));
        self.remembering()();
    }

    /// Acts as if a check had found that this number of units starts with the target.
    pub(super) fn starts(&self, units: u32) {
        self.started.set(Some(units));
    }

    /// Acts as if a check had found these units.
    pub(super) fn has_members(&self, members: &[&str], acts: bool) {
        self.found(members.iter().map(|unit| (*unit).to_owned()).collect());
        if acts {
            self.remembering()();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hooks::directory::HookKind;

    #[test]
    fn only_the_services_of_bossd_have_a_target() {
        let of = |groups: &str| target_of(groups);
        assert_eq!(of("0::/system.slice/bossd.service\n").as_deref(), Some("boss.target"));
        let legacy = "9:name=systemd:/machine/system.slice/bossd.service/.control\n0::/\n";
        assert_eq!(of(legacy).as_deref(), Some("boss.target"));
        let instance = "0::/system.slice/system-bossd.slice/bossd@web.service\n";
        assert_eq!(of(instance).as_deref(), Some("boss@web.target"));
        for other in ["0::/user.slice/session-1.scope\n", "0::/system.slice/bossd-x.service\n", ""]
        {
            assert_eq!(of(other), None, "{other}");
        }
    }

    #[test]
    fn the_record_that_no_unit_follows_is_removed_if_one_cannot_be_added() {
        let home = tempfile::tempdir().expect("a directory");
        let target = Target::by("/usr/sbin/bossd", home.path());
        target.has_members(&[], true);
        assert_eq!(target.record.known(), Some(Vec::new()));
        fs::create_dir(home.path().join("followers.new")).expect("ours");
        target.has_members(&["late.service"], true);
        assert_eq!(target.record.known(), None);
    }

    #[test]
    fn a_target_without_followers_is_skipped_unless_they_may_be_unknown() {
        let home = tempfile::tempdir().expect("a directory");
        let target = Target::by("/usr/sbin/bossd", home.path());
        assert!(target.hook(true).is_some(), "nobody has looked yet");
        target.has_members(&[], true);
        assert!(target.hook(true).is_none() && target.hook_to_demote().is_none());
        assert!(target.hook(false).is_some());
        target.begins();
        assert!(target.hook_to_demote().is_some(), "its hooks may have started something");
        target.has_members(&["nginx.service"], true);
        let hook = target.hook(true).expect("something follows");
        let words = ["--boss-target", "boss@of-a-test.target"].map(str::to_owned);
        assert_eq!(hook.kind, HookKind::Target(words.to_vec()));
        assert!(is_target(&hook.name));
        // The unit no longer declares that it follows the target.
        target.has_members(&[], true);
        assert!(target.hook(true).is_none() && target.hook_to_demote().is_some());
        target.forget();
        assert!(target.hook_to_demote().is_none());
        target.has_members(&[], true);
        assert_eq!(
            target.record.known(),
            Some(Vec::new()),
            "a look of this reign has found nobody"
        );
        target.forget();
        target.begins();
        target.links(false);
        assert_eq!(target.record.known(), None, "no look has asked what the hooks have started");
        target.has_members(&["nginx.service"], false);
        target.has_members(&[], false);
        assert!(target.hook_to_demote().is_none(), "nobody acted");
    }
}
