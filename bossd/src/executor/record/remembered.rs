//! The configuration of the running daemon, saved in the run directory. If the daemon dies, a
//! clean-up demotes with the same hooks and as the same member, even if the files or the host's
//! name have changed since.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use election::Marker;
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::Record;
use crate::config::{self, CONTROL_SOCKET, Config, ConfigError, NodeBasics, Sources};
use crate::ipc::marker::MarkerFile;
use crate::state::directory::own_entry;
use crate::state::own_address::with_own_address;

const FILE: &str = "configuration";
/// systemd sets this variable to the run directory. It is used if something may be active there, or if the
/// configuration cannot be read.
pub(crate) const RUN_DIRECTORY: &str = "RUNTIME_DIRECTORY";
const USUAL_RUN_DIRECTORY: &str = "/run/boss";
/// How long a clean-up waits for the disk with the present files, and for that with the state if the
/// configuration was not saved. This is a part of D.
const PATIENCE: Duration = Duration::from_millis(20);
/// The address of a member whose disks do not answer. A clean-up does not use it.
const UNKNOWN_ADDRESS: &str = "0.0.0.0:0";

/// The saved configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedConfig {
    /// The contents of the files.
    #[serde(flatten)]
    pub(crate) sources: Sources,
    /// The host's name at the start, for a member that is named after its host. Older versions did
    /// not write it.
    #[serde(default)]
    pub(crate) host_name: String,
    /// The one in use. After a reload the files may name another run directory, which applies only
    /// after a restart. Older versions did not write it.
    #[serde(default)]
    run_directory: Option<PathBuf>,
    /// The files of the start, if `sources` are those of a reload. They have the values that only a
    /// restart changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    started: Option<Sources>,
    /// The files of a reload since the promote. Only their `on-fence-failure` counts, and their hooks
    /// directory for the end of a role. The demote calls the hooks that the promote has recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reloaded: Option<Sources>,
}

impl SavedConfig {
    /// For files that no daemon has saved.
    pub(crate) fn of(sources: Sources, host_name: &str) -> Self {
        let host_name = host_name.to_owned();
        Self { sources, host_name, run_directory: None, started: None, reloaded: None }
    }

    /// For a daemon with these files that has reloaded the `present` ones.
    pub(crate) fn after_reload(self, present: Sources) -> Self {
        Self { started: Some(self.sources), sources: present, ..self }
    }

    /// Returns the configuration for a clean-up.
    pub(crate) fn parse(&self) -> Result<Config, ConfigError> {
        let parse = |sources| config::parse_kept(sources, &self.host_name);
        let mut config = parse(&self.sources)?;
        if let Some(Ok(first)) = self.started.as_ref().map(parse) {
            let state = config.cluster.state.clone();
            config = first.reloaded(&config).0;
            // The daemon has had the members and the timing of the cluster, which are probably the newer ones.
            if state.members.find(&config.node.name).is_some() {
                config.cluster.state = state;
            }
        }
        if let Some(directory) = &self.run_directory {
            let named = std::mem::replace(&mut config.node.run_directory, directory.clone());
            if config.control.socket == named.join(CONTROL_SOCKET) {
                config.control.socket = directory.join(CONTROL_SOCKET);
            }
        }
        if let Some(Ok(reloaded)) = self.reloaded.as_ref().map(parse) {
            config.hooks.on_fence_failure = reloaded.hooks.on_fence_failure;
            config.hooks.directory = reloaded.hooks.directory;
        }
        Ok(config)
    }
}

/// Saves the configuration of this daemon. Without fsync, because a reboot empties the run
/// directory. Its methods can wait for a disk.
#[derive(Debug, Clone)]
pub(crate) struct ConfigSaver {
    run_directory: PathBuf,
    /// What could not be written. A clean-up would find an earlier configuration in its place.
    unsaved: Arc<Mutex<Option<SavedConfig>>>,
}

/// Why a clean-up would not find the configuration in use.
#[derive(Debug, thiserror::Error)]
#[error("{} cannot be written, and a clean-up would need it: {error}", path.display())]
pub(crate) struct NotSaved {
    path: PathBuf,
    error: io::Error,
}

impl ConfigSaver {
    pub(crate) fn new(run_directory: &Path) -> Self {
        Self { run_directory: run_directory.to_owned(), unsaved: Arc::default() }
    }

    pub(crate) fn save(&self, config: SavedConfig) {
        let config = SavedConfig { run_directory: Some(self.run_directory.clone()), ..config };
        *self.unsaved.lock().unwrap_or_else(PoisonError::into_inner) = Some(config);
        if let Err(NotSaved { path, error }) = self.complete() {
            warn!("{}: {error}: this is tried again before a promote", path.display());
        }
    }

    /// Writes what [`Self::save`] could not write. Nothing may be promoted if this fails.
    pub(crate) fn complete(&self) -> Result<(), NotSaved> {
        let mut unsaved = self.unsaved.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(config) = &*unsaved {
            let not_saved = |error| NotSaved { path: self.run_directory.join(FILE), error };
            write(&self.run_directory, config).map_err(not_saved)?;
        }
        *unsaved = None;
        Ok(())
    }
}

/// Adds the files of a reload to the saved configuration, with which something is still active.
pub(crate) fn keep_reload(run_directory: &Path, sources: Sources) {
    let path = run_directory.join(FILE);
    let added = fs::read(&path).and_then(|bytes| {
        let kept: SavedConfig = serde_json::from_slice(&bytes)?;
        write(run_directory, &SavedConfig { reloaded: Some(sources), ..kept })
    });
    if let Err(error) = added {
        warn!("{}: {error}: a clean-up would use the former [hooks]", path.display());
    }
}

fn write(run_directory: &Path, kept: &SavedConfig) -> io::Result<()> {
    let temporary = run_directory.join(FILE).with_extension("new");
    let mut options = OpenOptions::new();
    let mut file = options.create(true).truncate(true).write(true).mode(0o600).open(&temporary)?;
    file.write_all(&serde_json::to_vec(kept)?)?;
    fs::rename(&temporary, run_directory.join(FILE))
}

/// Returns the configuration for a clean-up: that of the daemon that died, or else the present
/// files and host name. If their disk does not answer, the run directory is the one that the
/// environment names.
pub(crate) fn kept(path: &Path, host_name: &str) -> Result<SavedConfig, ConfigError> {
    let mut has_acted = earlier_run_directories(path).filter(|directory| may_be_active(directory));
    if let Some(kept) = has_acted.find_map(|directory| load(&directory, path, host_name)) {
        return Ok(kept);
    }
    let given = || given_run_directory().unwrap_or_else(|| USUAL_RUN_DIRECTORY.into());
    let file = path.to_owned();
    let present = match in_time(move || config::read(&file)) {
        Some(present) => present,
        None => match load(&given(), path, host_name) {
            Some(kept) => return Ok(kept),
            None => config::read(path),
        },
    };
    let basics = present.as_ref().ok().and_then(|sources| NodeBasics::of(sources, host_name));
    let run_directory = basics.as_ref().map_or_else(given, |me| me.run_directory.clone());
    if let Some(kept) = load(&run_directory, path, host_name) {
        return Ok(kept);
    }
    let mut sources = present?;
    if let Some(me) = basics.filter(|me| !me.is_listed) {
        sources.own_address = match in_time(move || own_entry(&me.state_directory, &me.name)) {
            Some(entry) => entry.map(|entry| entry.address.to_string()),
            // Without an answer it counts as a member, because it may have been boss.
            None => Some(UNKNOWN_ADDRESS.to_owned()),
        };
    }
    Ok(SavedConfig::of(sources, host_name))
}

/// Returns the same, checked.
pub(crate) fn configuration(path: &Path) -> Result<Config, ConfigError> {
    let host_name = config::host_name().unwrap_or_default();
    kept(path, &host_name)?.parse()
}

/// Returns where a daemon may have run, although the present files name another run directory.
pub(crate) fn earlier_run_directories(path: &Path) -> impl Iterator<Item = PathBuf> {
    given_run_directory().into_iter().chain(config::usual_run_directory(path))
}

/// Removes the record of a role from a run directory that a daemon of these files has left, after its
/// clean-up. It stays if the hooks were slow to hear of the end, and would mislead the next clean-up.
pub(crate) fn forget_role(left: &Path, path: &Path, host_name: &str) {
    if load(left, path, host_name).is_some() {
        // The next start tries again.
        let _ = Record::of_role(left).forget();
    }
}

/// X5: returns whether an earlier run may have left something active under a configuration or a host
/// name that has changed since.
pub(crate) fn has_left_other(path: &Path) -> bool {
    let Ok(host_name) = config::host_name() else { return false };
    let Ok(kept) = kept(path, &host_name) else { return false };
    let Ok(sources) = config::read(path) else { return false };
    let Ok(config) = kept.parse() else { return false };
    // No hook depends on the member's own address.
    let sources = Sources { own_address: kept.sources.own_address.clone(), ..sources };
    let present = NodeBasics::of(&sources, &host_name).map(|me| me.run_directory);
    // A reload has saved the present files, but has not applied all of them.
    let waits = |new: Config| config.reloaded(&new).1.iter().any(|it| it.restart.is_some());
    let is_applied = !config::parse_kept(&sources, &host_name).is_ok_and(waits);
    let is_same = is_applied
        && (kept.sources, kept.host_name) == (sources, host_name)
        && present.as_ref() == Some(&config.node.run_directory);
    may_be_active(&config.node.record_directory()) && !is_same
}

/// Returns whether the records in this directory say that hooks may be promoted, or that there is a role.
pub(crate) fn may_be_active(directory: &Path) -> bool {
    may_stand(directory) || Record::of_role(directory).known().is_some()
}

/// Returns whether the marker in this directory says that hooks may be promoted.
pub(crate) fn may_stand(directory: &Path) -> bool {
    matches!(MarkerFile::new(directory).read(), Marker::Acting { .. } | Marker::Unreadable)
}

/// X7: returns whether a daemon with the present files demotes what an earlier run left: it finds
/// the record of the promoted hooks, and calls the same scripts for keepalived.
pub(crate) fn can_demote_what_is_left(path: &Path) -> bool {
    let Ok(host_name) = config::host_name() else { return false };
    let Ok(kept) = kept(path, &host_name) else { return false };
    let Ok(earlier) = kept.parse() else { return false };
    let present = config::read(path)
        .and_then(|sources| config::parse(&with_own_address(sources, &host_name), &host_name));
    let has_record = Record::of_hooks(&earlier.node.record_directory()).known().is_some();
    let is_alike = |present: Config| {
        present.keepalived == earlier.keepalived
            && present.node.run_directory == earlier.node.run_directory
    };
    has_record && present.is_ok_and(is_alike)
}

/// Returns whether no daemon has run since the service manager created the run directory. Then
/// there is nothing to clean up, even if the configuration is invalid.
pub(crate) fn none_has_run() -> bool {
    given_run_directory()
        .is_some_and(|directory| !["acting", FILE].iter().any(|file| directory.join(file).exists()))
}

fn given_run_directory() -> Option<PathBuf> {
    std::env::var_os(RUN_DIRECTORY).map(PathBuf::from).filter(|path| path.is_absolute())
}

/// Returns `None` if the saved configuration belongs to another file, or if another version wrote
/// it and this one rejects it.
fn load(run_directory: &Path, path: &Path, host_name: &str) -> Option<SavedConfig> {
    let bytes = fs::read(run_directory.join(FILE)).ok()?;
    let mut kept: SavedConfig = serde_json::from_slice(&bytes).ok()?;
    if kept.host_name.is_empty() {
        host_name.clone_into(&mut kept.host_name);
    }
    let same_name = kept.sources.cluster.path.file_name() == path.file_name();
    let same_place = std::path::absolute(path).ok()?.parent() == Some(&*kept.sources.directory);
    let config = kept.parse().ok()?;
    let is_its_own = config.node.run_directory == run_directory;
    (same_name && same_place && is_its_own).then_some(kept)
}

/// Returns what a disk answers, or `None` if that takes longer than [`PATIENCE`].
fn in_time<T: Send + 'static>(ask: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (answer, answered) = mpsc::channel();
    // If no thread can be started, there is no answer.
    let _ = thread::Builder::new().spawn(move || drop(answer.send(ask())));
    answered.recv_timeout(PATIENCE).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str =
        "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \"127.0.0.1:26771\"\n";

    fn keep(run_directory: &Path, sources: &Sources, host_name: &str) {
        ConfigSaver::new(run_directory).save(SavedConfig::of(sources.clone(), host_name));
    }

    fn files(directory: &Path, hooks: &str) -> PathBuf {
        let node = format!("[node]\nrun-directory = \"run\"\n[hooks]\ndirectory = \"{hooks}\"\n");
        fs::create_dir_all(directory.join("run")).expect("a directory");
        fs::write(directory.join("node.toml"), node).expect("writable");
        fs::write(directory.join("cluster.toml"), CLUSTER).expect("writable");
        directory.join("cluster.toml")
    }

    #[test]
    fn a_clean_up_uses_the_configuration_of_the_last_daemon() {
        let home = tempfile::tempdir().expect("a directory");
        let path = files(home.path(), "one");
        let sources = config::read(&path).expect("it is there");
        // No daemon has run yet.
        assert_eq!(kept(&path, "alpha"), Ok(SavedConfig::of(sources.clone(), "alpha")));
        let run_directory = Some(home.path().join("run"));
        let ran_with = SavedConfig { run_directory, ..SavedConfig::of(sources.clone(), "alpha") };
        keep(&home.path().join("run"), &sources, "alpha");
        files(home.path(), "two");
        assert_eq!(kept(&path, "alpha").as_ref(), Ok(&ran_with));
        // A saved configuration of another cluster, or an invalid one, is ignored.
        assert!(load(&home.path().join("run"), &home.path().join("other.toml"), "alpha").is_none());
        fs::write(home.path().join("run").join(FILE), "{}").expect("writable");
        assert_ne!(kept(&path, "alpha").as_ref(), Ok(&ran_with));
    }

    #[test]
    fn a_reload_that_names_another_run_directory_is_found_in_the_one_in_use() {
        let home = tempfile::tempdir().expect("a directory");
        let path = files(home.path(), "two");
        let in_use = home.path().join("in-use");
        fs::create_dir(&in_use).expect("a directory");
        keep(&in_use, &config::read(&path).expect("it is there"), "alpha");
        let config = load(&in_use, &path, "alpha").expect("it was kept").parse().expect("valid");
        assert_eq!(config.node.run_directory, in_use);
        assert!(config.control.socket.starts_with(&in_use));
        assert!(config.hooks.directory.ends_with("two"));
    }

    #[test]
    fn a_reload_changes_only_what_needs_no_restart() {
        let home = tempfile::tempdir().expect("a directory");
        let path = files(home.path(), "one");
        let started = SavedConfig::of(config::read(&path).expect("it is there"), "alpha");
        let node = "[node]\nstate-directory = \"/new\"\n[hooks]\ndirectory = \"two\"\n";
        fs::write(home.path().join("node.toml"), node).expect("writable");
        let beta = "[[member]]\nname = \"beta\"\naddress = \"127.0.0.1:26772\"\n";
        fs::write(&path, [CLUSTER, beta].concat()).expect("writable");
        let run = home.path().join("run");
        ConfigSaver::new(&run)
            .save(started.after_reload(config::read(&path).expect("it is there")));
        let config = load(&run, &path, "alpha").expect("it was kept").parse().expect("valid");
        assert!(config.hooks.directory.ends_with("two"));
        assert_ne!(config.node.state_directory, Path::new("/new"));
        assert_eq!(config.cluster.state.members.iter().count(), 2, "the hooks were told of beta");
    }

    #[test]
    fn only_the_role_of_a_daemon_of_the_same_files_is_forgotten() {
        let home = tempfile::tempdir().expect("a directory");
        let (path, run) = (files(home.path(), "one"), home.path().join("run"));
        keep(&run, &config::read(&path).expect("it is there"), "alpha");
        Record::of_role(&run).keep(&["7 green".to_owned()]).expect("writable");
        forget_role(&run, &home.path().join("other.toml"), "alpha");
        assert!(may_be_active(&run));
        forget_role(&run, &path, "alpha");
        assert!(!may_be_active(&run));
    }

    #[test]
    fn a_clean_up_keeps_the_daemons_node_name_after_the_host_was_renamed() {
        let home = tempfile::tempdir().expect("a directory");
        let path = files(home.path(), "one");
        let run = home.path().join("run");
        let sources = config::read(&path).expect("it is there");
        config::parse(&sources, "omega").expect_err("no member is called so");
        keep(&run, &sources, "alpha");
        let kept = load(&run, &path, "omega").expect("it was kept");
        assert_eq!((kept.host_name.as_str(), &kept.sources), ("alpha", &sources));

        // An older version saved only the contents of the files.
        fs::write(run.join(FILE), serde_json::to_vec(&sources).expect("JSON")).expect("writable");
        let kept = load(&run, &path, "alpha").expect("it is read");
        assert_eq!((kept.host_name.as_str(), &kept.sources), ("alpha", &sources));
        assert_eq!(load(&run, &path, "omega"), None);
    }
}
