//! The state directory: the lock against a second daemon, the state file with its previous
//! generation, the reset secret, and the [`storage`] thread, which makes writes durable without
//! blocking the election (PROTOCOL.md 8). Invalid state is refused with a reason; nothing is
//! guessed.

pub mod authorities;
mod error;
mod history_file;
mod place;
mod replaced;
mod safeguards;
mod settings_file;
mod shortage;
mod storage;

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use election::{ClusterId, ClusterState, HardState, Member, NodeId, Span};
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};

pub use self::shortage::HAS_TO_WRITE;
use super::state_file::{self, MAX_FILE, StateFileError, Stored};
use crate::clock;
use crate::journal;
use crate::sys::is_of_the_disk;
pub use error::StateDirError;
use error::io_error;
pub use history_file::HistoryFile;
pub use place::StatePlace;
use replaced::new_incarnation;
use safeguards::{check_generation, check_permissions};
use settings_file::SettingsFile;
pub use storage::{Storage, StorageEvent};

const STATE: &str = "state";
const PREVIOUS: &str = "state.previous";
const TEMPORARY: &str = "state.new";
const LOCK: &str = "lock";
const RESET_SECRET: &str = "reset-secret";

/// The expected owner of this directory.
#[derive(Debug, Clone)]
pub struct Owner {
    /// The ids of the cluster, one for each authority in ca.crt. Never empty. A new life uses the
    /// first.
    pub clusters: Vec<ClusterId>,
    pub node: NodeId,
}

/// An open state directory, locked against a second daemon.
#[derive(Debug)]
pub struct StateDir {
    path: PathBuf,
    /// The directory that `path` named when it was locked.
    place: StatePlace,
    stored: Stored,
    reset_secret: [u8; 32],
    /// The settings for operators, if they are written.
    settings: Option<SettingsFile>,
    history: HistoryFile,
    /// The disk has refused to write the state again when it was opened.
    is_unconfirmed: bool,
    // Held as long as the directory is in use.
    lock: Flock<File>,
}

/// Whether an empty directory can be the beginning of a new life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expect {
    /// Yes: the daemon has just started.
    AnyLife,
    /// No: an elector of this daemon has used the directory, so the state was removed.
    TheSameLife,
}

/// Creates the directory for a new life, and makes its entry in the parent durable. Must run before
/// this process loses access to everything outside of the directory, also because an error about
/// the owner contains names of users.
pub fn make(path: &Path, expect: Expect) -> Result<(), StateDirError> {
    // A disk that reports errors has not lost the state.
    let has_state = match path.join(STATE).try_exists() {
        Err(error) if is_of_the_disk(&error) => return Err(io_error(path, "reading")(error)),
        found => found.unwrap_or(false),
    };
    if has_state || holds_previous(path) {
        return check_permissions(path);
    }
    if expect == Expect::TheSameLife {
        return Err(StateDirError::Vanished { path: path.to_owned() });
    }
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.map_err(io_error(path, "creating the directory"))?;
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    match File::open(parent.unwrap_or(Path::new("."))).and_then(|parent| parent.sync_all()) {
        // Without permission to open the parent, durability is up to the creator of the directory.
        Err(error) if error.kind() != io::ErrorKind::PermissionDenied => {
            Err(io_error(path, "making the directory durable")(error))
        }
        _ => check_permissions(path),
    }
}

/// Waits until the elector of the last run has given up the directory.
pub fn await_free(path: &Path) -> Result<(), StateDirError> {
    lock(path).map(drop)
}

impl StateDir {
    /// Opens the state, or creates that of a new life if the directory is empty and `expect` allows
    /// it.
    pub fn open(
        path: &Path,
        owner: &Owner,
        unborn: &ClusterState,
        expect: Expect,
    ) -> Result<Self, StateDirError> {
        make(path, expect)?;
        check_permissions(path)?;
        let lock = lock(path)?;
        let place = StatePlace::of(path, &lock).map_err(io_error(path, "checking the lock"))?;
        let found = read(path)?;
        let is_new = found.is_none();
        let stored = match found {
            Some(stored) => check_owner(path, stored, owner)?,
            None => Stored {
                generation: 0,
                cluster: owner.clusters[0],
                node: owner.node.clone(),
                incarnation: new_incarnation(),
                hard: HardState::unborn(unborn.clone()),
            },
        };
        let reset_secret = reset_secret(path)?;
        let (settings, history) = (None, HistoryFile::default());
        let mut dir = Self {
            path: path.to_owned(),
            place,
            stored,
            reset_secret,
            settings,
            history,
            is_unconfirmed: false,
            lock,
        };
        if is_new {
            // The incarnation of a new life must be durable before any peer learns it.
            let written = dir.write(dir.stored.hard.clone());
            written.map_err(|(_, error)| io_error(path, "writing the first state")(error))?;
        } else {
            dir.confirm()?;
            dir.replace_incarnation()?;
        }
        if dir.stored.hard.state.is_unborn() {
            // The cluster has not agreed on the cluster-wide part yet, so the file decides.
            dir.stored.hard.state = std::sync::Arc::new(unborn.clone());
        }
        Ok(dir)
    }

    pub fn stored(&self) -> &Stored {
        &self.stored
    }

    /// Returns the device and the inode number of the directory.
    pub fn identity(&self) -> (u64, u64) {
        self.place.directory
    }

    /// Returns whether the stored state may exist only in memory.
    pub fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed
    }

    /// The secret that lets peers recognise this node's QUIC resets.
    pub fn reset_secret(&self) -> [u8; 32] {
        self.reset_secret
    }

    /// Returns when the directory was created, in seconds since 1970. Its secret is written only
    /// once.
    pub fn since_s(&self) -> Option<u64> {
        let written = fs::metadata(self.path.join(RESET_SECRET)).ok()?.modified().ok()?;
        Some(written.duration_since(std::time::UNIX_EPOCH).ok()?.as_secs())
    }

    /// Writes the state that was read once more before this node acts on it. After a failed fsync
    /// (exit 74), the file may exist only in memory. A vote that never reached the disk would be
    /// given twice after a power loss.
    fn confirm(&mut self) -> Result<(), StateDirError> {
        let hard = self.stored.hard.clone();
        match self.write(hard) {
            Ok(()) => Ok(()),
            // The disk is full or read-only. Nothing can be written, but the existing state can be
            // synced.
            Err((true, refused)) => {
                self.is_unconfirmed = true;
                tracing::warn!(
                    message_id = journal::DISK_REFUSED,
                    "{}: {refused}: this node does not vote until it can write its state",
                    self.path.display()
                );
                let synced = File::open(self.path.join(STATE))
                    .and_then(|state| state.sync_all())
                    .and_then(|()| File::open(&self.path)?.sync_all());
                synced.map_err(io_error(&self.path, "making the state durable"))
            }
            Err((false, error)) => Err(io_error(&self.path, "writing the state again")(error)),
        }
    }

    /// Makes `hard` durable. The bool of an error says whether the old state is certainly
    /// unchanged.
    ///
    /// If a disk was mounted over the directory, it holds promises of another life of this node and
    /// must not be changed. The place is checked before the first step and before the last ones. If
    /// a disk is mounted after that, the temporary file is not on it and the rename fails.
    fn write(&mut self, hard: HardState) -> Result<(), (bool, io::Error)> {
        let fatal = |error: io::Error| (false, error);
        let refused = |error: io::Error| (was_refused(&error), error);
        self.place.check().map_err(fatal)?;
        let next = Stored { generation: self.stored.generation + 1, hard, ..self.stored.clone() };
        let text = state_file::render(&next);
        let temporary = self.path.join(TEMPORARY);
        let current = self.path.join(STATE);
        let mut options = OpenOptions::new();
        options.create(true).truncate(true).write(true).mode(0o600);
        let mut file = options.open(&temporary).map_err(refused)?;
        file.write_all(text.as_bytes()).map_err(refused)?;
        // From here on an error is fatal, because the contents of the disk are unknown. An
        // exception is a previous generation that cannot be kept, which leaves the current one
        // unchanged.
        file.sync_all().map_err(fatal)?;
        self.place.check().map_err(fatal)?;
        keep_previous(&current, &self.path.join(PREVIOUS)).map_err(refused)?;
        fs::rename(&temporary, &current).map_err(fatal)?;
        let directory = File::open(&self.path).map_err(fatal)?;
        directory.sync_all().map_err(fatal)?;
        self.stored = next;
        Ok(())
    }
}

/// This node's claim in the state file under `path`, if it has one. The executor needs
/// it at its start (X5). A directory without a state has no claim. Invalid state is an error, which
/// the elector reports in full.
pub fn own_claim(path: &Path) -> Result<Option<election::Held>, StateDirError> {
    let stored = match read(path) {
        Ok(stored) => stored,
        Err(StateDirError::Io { error, .. }) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    Ok(stored.and_then(|stored| {
        stored.hard.state.claim.held_by(&stored.node, stored.incarnation).cloned()
    }))
}

/// Returns whether there is certainly no state under `path`.
pub fn is_unused(path: &Path) -> bool {
    matches!(path.join(STATE).try_exists(), Ok(false)) && !holds_previous(path)
}

/// Returns why a start would refuse the state file under `path`. A daemon may be using the directory, so
/// only what one read of the file shows counts.
pub fn refusal(path: &Path, owner: &Owner) -> Option<StateDirError> {
    use StateDirError::{Foreign, Missing, Newer, Unusable};
    let checked = read(path).transpose()?.and_then(|stored| check_owner(path, stored, owner));
    checked.err().filter(|error| {
        matches!(error, Foreign { .. } | Missing { .. } | Newer { .. } | Unusable { .. })
    })
}

/// Returns the entry of `node` in the member list of the cluster, if the state file under `path` is
/// that of this node and its cluster has started. The cluster's list counts, and cluster.toml may be
/// older.
pub fn own_entry(path: &Path, node: &NodeId) -> Option<Member> {
    let stored = read(path).ok()??;
    let state = &stored.hard.state;
    let is_proof = stored.node == *node && !state.is_unborn();
    state.members.find(node).filter(|_| is_proof).cloned()
}

fn lock(path: &Path) -> Result<Flock<File>, StateDirError> {
    let path = path.join(LOCK);
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .read(true)
        .write(true)
        .mode(0o600)
        .open(&path);
    // On a read-only disk, an existing lock file can still be locked. This node then follows.
    let file =
        file.or_else(|error| if was_refused(&error) { File::open(&path) } else { Err(error) });
    let mut file = file.map_err(io_error(&path, "opening the lock"))?;
    let give_up = clock::now().plus(LOCK_TIMEOUT);
    loop {
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(mut lock) => {
                // Shown to the next process that finds the directory locked. An error here is
                // harmless.
                let _ = lock.set_len(0).and_then(|()| writeln!(lock, "{}", std::process::id()));
                return Ok(lock);
            }
            Err((back, Errno::EWOULDBLOCK)) if !give_up.over_when_either(clock::now()) => {
                std::thread::sleep(RETRY_INTERVAL);
                file = back;
            }
            Err((_, Errno::EWOULDBLOCK)) => {
                let pid = fs::read_to_string(&path).unwrap_or_default();
                return Err(StateDirError::InUse { path, pid: pid.trim().to_owned() });
            }
            Err((_, errno)) => return Err(io_error(&path, "locking")(errno.into())),
        }
    }
}

/// An elector whose executor died may be about to end. Wait this long for its lock.
const LOCK_TIMEOUT: Span = Span::from_secs(2);
const RETRY_INTERVAL: std::time::Duration = std::time::Duration::from_millis(20);

/// Reads the state. Returns `None` if the directory has never held one.
fn read(directory: &Path) -> Result<Option<Stored>, StateDirError> {
    let path = directory.join(STATE);
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return if holds_previous(directory) {
                Err(StateDirError::Missing { path })
            } else {
                Ok(None)
            };
        }
        Err(error) => return Err(io_error(&path, "opening")(error)),
    };
    let stored = parse(file).map_err(io_error(&path, "reading"))?;
    let stored = stored.map_err(|error| match error {
        // The file is valid, but this version cannot read it.
        StateFileError::Newer(_) => StateDirError::Newer { path, error },
        error => StateDirError::Unusable { path, error },
    })?;
    check_generation(directory, &stored)?;
    Ok(Some(stored))
}

fn parse(file: File) -> io::Result<Result<Stored, StateFileError>> {
    let mut bytes = Vec::new();
    file.take(MAX_FILE + 1).read_to_end(&mut bytes)?;
    // Text that is not UTF-8 fails the checksum, which reports it.
    Ok(state_file::parse(&String::from_utf8_lossy(&bytes)))
}

/// Replaces a file that is only for display, without fsync, because a vote may be waiting for this thread.
/// After an error it leaves no temporary file, which would take the space that a vote needs.
fn replace_unsynced(temporary: &Path, file: &Path, mode: u32, text: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.create(true).truncate(true).write(true).mode(mode);
    let written = options.open(temporary).and_then(|mut new| new.write_all(text.as_bytes()));
    let replaced = written.and_then(|()| fs::rename(temporary, file));
    replaced.inspect_err(|_| drop(fs::remove_file(temporary)))
}

fn holds_previous(directory: &Path) -> bool {
    directory.join(PREVIOUS).exists()
}

fn check_owner(directory: &Path, stored: Stored, owner: &Owner) -> Result<Stored, StateDirError> {
    let known = authorities::read(directory, stored.cluster);
    if owner.clusters.iter().any(|id| known.contains(id)) && stored.node == owner.node {
        return Ok(stored);
    }
    let found = format!("{} of cluster {:?}", stored.node, stored.cluster);
    let wanted = format!("{} of cluster {:?}", owner.node, owner.clusters[0]);
    Err(StateDirError::Foreign { path: directory.join(STATE), found, wanted })
}

fn reset_secret(directory: &Path) -> Result<[u8; 32], StateDirError> {
    let path = directory.join(RESET_SECRET);
    if let Ok(bytes) = fs::read(&path)
        && let Ok(secret) = <[u8; 32]>::try_from(bytes)
    {
        return Ok(secret);
    }
    let mut secret = [0_u8; 32];
    for half in secret.chunks_mut(16) {
        half.copy_from_slice(uuid::Uuid::new_v4().as_bytes());
    }
    // No fsync: if the secret is lost, peers need only a second longer to notice a restart.
    let file = OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(&path);
    let written = file.and_then(|mut file| file.write_all(&secret));
    written.map_err(io_error(&path, "writing the reset secret"))?;
    Ok(secret)
}

/// Keeps the previous generation next to the current one, for manual inspection: as a hard link, or
/// as a copy if the file system has no links.
fn keep_previous(current: &Path, previous: &Path) -> io::Result<()> {
    let missing = |error: &io::Error| error.kind() == io::ErrorKind::NotFound;
    match fs::remove_file(previous) {
        Err(error) if !missing(&error) => return Err(error),
        _ => {}
    }
    match fs::hard_link(current, previous) {
        Err(error) if !missing(&error) => fs::copy(current, previous).map(|_| ()),
        // Before the first write, there is no file to keep.
        _ => Ok(()),
    }
}

/// Disk full, quota exceeded or read-only: nothing was written, so the old state is unchanged.
fn was_refused(error: &io::Error) -> bool {
    let known = [Errno::ENOSPC, Errno::EDQUOT, Errno::EROFS];
    error.raw_os_error().is_some_and(|raw| known.contains(&Errno::from_raw(raw)))
}

impl Drop for StateDir {
    fn drop(&mut self) {
        // Mentioned here because the field is otherwise unused. Dropping it releases the lock.
        let _ = &self.lock;
    }
}

#[cfg(test)]
mod tests;
