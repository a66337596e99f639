//! Keeps copies of promoted hooks below the run directory until nothing is active any more. So a
//! demote calls the same programs, even if the files were renamed, removed, disabled or changed
//! since, or their disk does not answer. If a program is too large for a copy, its file stays open,
//! which helps as long as this process lives. [`now`] detects such changes. All functions here may
//! wait for disks, so call them on a thread.

mod neighbours;
pub(crate) mod new_files;
pub mod now;
pub(crate) mod start;

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;

use nix::fcntl::OFlag;
use serde::{Deserialize, Serialize};

use self::neighbours::Links;
use super::directory::{Hook, HookKind};
use super::trust;

/// What is kept of one hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    /// The copy; `None` if the program is too large, or may not be read.
    pub copy: Option<PathBuf>,
    /// The original file.
    identity: Identity,
    /// An interpreter gets the file as an argument, so it need not be executable.
    #[serde(default)]
    is_argument: bool,
    /// The words of the first line of a script. A program such as nice(1) gets them before the copy,
    /// which it could not execute if the run directory is mounted with noexec.
    #[serde(default)]
    pub(crate) interpreter: Vec<String>,
    #[serde(skip)]
    memory: Memory,
}

/// Identifies a file, and distinguishes it from a later version of itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    device: u64,
    inode: u64,
    size: u64,
    modified: (i64, i64),
}

/// What this process knows about a kept hook. All clones of the hook share it.
#[derive(Debug, Clone, Default)]
struct Memory {
    /// How often a demote with the kept version has failed.
    failures: Arc<AtomicU32>,
    /// A check of the file is running.
    is_checking: Arc<AtomicBool>,
    /// [`Kept::show_new_neighbours`] is running.
    is_linking: Arc<AtomicBool>,
    /// The copy has had other files around it than the hook, and no demote has succeeded since.
    is_in_doubt: Arc<AtomicBool>,
    /// All hooks of a promote share this, because they share directories.
    links: Links,
    /// The promoted file, if there is no copy.
    file: Option<Arc<OpenFile>>,
}

#[derive(Debug)]
struct OpenFile(Option<File>);

/// An entry of the index.
#[derive(Debug, Serialize, Deserialize)]
struct IndexEntry {
    name: String,
    path: PathBuf,
    kept: Kept,
}

/// Keeps copies of these hooks before the first of them is promoted, and replaces older copies.
/// Returns the hooks with their copies. bossd's own hook needs none.
pub fn keep(run_directory: &Path, hooks: &[Hook]) -> Result<Vec<Hook>, String> {
    let (home, new) = (run_directory.join(HOME), run_directory.join(NEW));
    if hooks.is_empty() {
        // A shadow node has no hooks, and uses no separate run directory.
        forget(run_directory).map_err(|error| format!("{}: {error}", home.display()))?;
        return Ok(Vec::new());
    }
    let in_words = |error: io::Error| {
        format!("{}: {error}: the hooks could not be copied for their demote", new.display())
    };
    remove(&new).map_err(in_words)?;
    fs::DirBuilder::new().mode(OWN).create(&new).map_err(in_words)?;
    let (mut room, mut index) = (MOST_IN_ALL, Vec::<IndexEntry>::new());
    let mut all = hooks.to_vec();
    let (mut directories, links) = (Vec::new(), Links::default());
    for hook in all.iter_mut().filter(|hook| !matches!(hook.kind, HookKind::Target(_))) {
        let path = hook.script().to_owned();
        // The configuration may name one script for several states.
        if let Some(entry) = index.iter().find(|entry| entry.path == path) {
            hook.kept = Some(entry.kept.clone());
            continue;
        }
        let is_argument = path != hook.path && !hook.has_starter();
        let (file, identity, text) = read(&path, room.min(MOST), is_argument)?;
        let mut memory = Memory { links: links.clone(), ..Memory::default() };
        let interpreter = text.as_deref().map_or_default(start::interpreter);
        let copy = if let Some(text) = text {
            room = room.saturating_sub(identity.size);
            let place = place_of(&path, &mut directories);
            write(&new.join(&place), &text).map_err(in_words)?;
            Some(home.join(place))
        } else {
            memory.file = Some(Arc::new(OpenFile(Some(file))));
            None
        };
        let kept = Kept { copy, identity, is_argument, interpreter, memory };
        hook.kept = Some(kept.clone());
        index.push(IndexEntry { name: hook.name.clone(), path, kept });
    }
    for IndexEntry { path, kept, .. } in &index {
        if let Some(place) = kept.copy.as_ref().and_then(|copy| copy.strip_prefix(&home).ok()) {
            links.show(path, &new.join(place));
        }
    }
    let index = serde_json::to_vec(&index).map_err(|error| in_words(error.into()))?;
    write(&new.join(INDEX), &index).map_err(in_words)?;
    remove(&home).and_then(|()| fs::rename(&new, &home)).map_err(in_words)?;
    Ok(all)
}

/// Links the present neighbours of these hooks next to their copies. A promote may have left a file
/// there that its demote looks for.
pub fn show_neighbours(hooks: &[Hook]) {
    let mut shown = Vec::new();
    for hook in hooks {
        let Some(kept) = hook.kept.as_ref().filter(|kept| kept.copy.is_some()) else { continue };
        let script = hook.script();
        if !shown.contains(&script.parent()) || script.is_symlink() {
            shown.push(script.parent());
            kept.show_neighbours(script);
        }
    }
}

/// Removes the copies when nothing is active any more.
pub fn forget(run_directory: &Path) -> io::Result<()> {
    let home = run_directory.join(HOME);
    // The index is removed first, so that a concurrent reader finds all copies or none.
    match fs::remove_file(home.join(INDEX)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => remove(&home),
    }
}

/// Returns the hooks with these paths and their copies, if there are any, for a process that has
/// not promoted them itself.
pub fn of_record(run_directory: &Path, paths: &[String]) -> Vec<Hook> {
    let mut index = entries(run_directory);
    let hooks = paths.iter().map(Path::new).map(|path| {
        let entry = index.iter().position(|entry| entry.path == path);
        match entry.map(|at| index.swap_remove(at)) {
            Some(IndexEntry { name, path, kept }) => {
                Hook { kept: Some(kept), ..Hook::new(name, path) }
            }
            None => Hook::new(file_name(path), path),
        }
    });
    hooks.collect()
}

/// Returns these scripts with their copies, if there are any, for a process that has not promoted
/// them itself.
pub fn of_scripts(run_directory: &Path, scripts: Vec<Hook>) -> Vec<Hook> {
    let index = entries(run_directory);
    let with_copy = |hook: Hook| {
        let entry = index.iter().find(|entry| entry.path == hook.script());
        Hook { kept: entry.map(|entry| entry.kept.clone()), ..hook }
    };
    scripts.into_iter().map(with_copy).collect()
}

/// Describes how the kept hooks have changed since their promote, with the remedy; `None` if none
/// has.
pub fn changed(run_directory: &Path) -> Option<String> {
    let descriptions =
        entries(run_directory).into_iter().filter_map(|IndexEntry { path, kept, .. }| {
            let now = now::look(&path, &kept);
            now.in_words(&path, kept.copy.is_some())
        });
    let descriptions: Vec<_> = descriptions.take(MOST_TOLD).collect();
    (!descriptions.is_empty()).then(|| descriptions.join("; "))
}

impl Kept {
    /// Records whether a demote has succeeded. If it is repeated because of another hook, the same
    /// version is called again.
    pub fn demoted(&self, success: bool) {
        if success {
            self.memory.is_in_doubt.store(false, Ordering::Relaxed);
        } else {
            self.memory.failures.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Records that the copy has had other files around it than the hook.
    pub(crate) fn doubt(&self) {
        self.memory.is_in_doubt.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`Self::doubt`] was called since the last successful demote.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.memory.is_in_doubt.load(Ordering::Relaxed)
    }

    /// Returns whether the present file should be called next. After a failed demote, the present
    /// file and the kept one take turns, so that a repaired hook gets its chance.
    pub fn turn_of_mended(&self) -> bool {
        self.memory.failures.load(Ordering::Relaxed) % 2 == 1
    }

    /// Returns a path of the promoted file if there is no copy. It stays valid if the file is
    /// removed, for as long as this process lives.
    pub(crate) fn open_file(&self) -> Option<PathBuf> {
        let number = self.memory.file.as_ref()?.0.as_ref()?.as_raw_fd();
        Some(format!("/proc/{}/fd/{number}", std::process::id()).into())
    }

    /// Links the present neighbours of the hook next to its copy.
    pub(crate) fn show_neighbours(&self, path: &Path) {
        if let Some(copy) = &self.copy {
            self.memory.links.show(path, copy);
        }
    }

    /// The same for a caller that repeats it: only one thread waits for a disk that does not answer.
    pub(crate) fn show_new_neighbours(&self, path: &Path) {
        if !self.memory.is_linking.swap(true, Ordering::Acquire) {
            self.show_neighbours(path);
            self.memory.is_linking.store(false, Ordering::Release);
        }
    }

    /// Removes the links of [`new_files`] whose files are gone, because the copy cannot take a lock with such a
    /// name. Returns whether there were any.
    pub(crate) fn remove_stale_links(&self, path: &Path) -> bool {
        let links = &self.memory.links;
        self.copy
            .as_ref()
            .is_some_and(|copy| links.remove_stale(neighbours::stale_links(path, copy)))
    }

    /// Returns how many links were added or removed around the copies. This waits for no disk.
    pub(crate) fn links(&self) -> u32 {
        self.memory.links.count()
    }

    /// Returns whether the copy has had other files around it than the hook, at any time since there
    /// were this many [`Self::links`].
    pub(crate) fn had_other_neighbours(&self, path: &Path, links: u32) -> io::Result<bool> {
        let Some(copy) = &self.copy else { return Ok(false) };
        let run_directory = copy.ancestors().nth(DEPTH_OF_COPY).unwrap_or(copy);
        let copies = entries(run_directory).into_iter().filter_map(|entry| entry.kept.copy);
        let differ = neighbours::differ(path, copy, &copies.collect::<Vec<_>>());
        if matches!(differ, Ok(true)) {
            // At once: a thread that makes a link may hold the lock while the run directory hangs.
            return differ;
        }
        // Counted last, because a change of the links hides a difference.
        let _alone = neighbours::alone();
        if self.links() == links { differ } else { Ok(true) }
    }

    /// Checks the file, unless an earlier check still waits for the disk.
    pub fn look(&self, path: &Path) -> Option<now::Now> {
        if self.memory.is_checking.swap(true, Ordering::Acquire) {
            return None;
        }
        let now = now::look(path, self);
        self.memory.is_checking.store(false, Ordering::Release);
        Some(now)
    }

    /// Acts as if an earlier check still waited for the disk, or had ended.
    #[cfg(test)]
    pub(crate) fn check_hangs(&self, hangs: bool) {
        self.memory.is_checking.store(hangs, Ordering::Release);
    }
}

/// Returns where the copy of a hook goes. Hooks of one directory share a directory, and keep their
/// names, because a script may depend on its name or on files next to it.
fn place_of(hook: &Path, directories: &mut Vec<PathBuf>) -> PathBuf {
    let directory = hook.parent().unwrap_or(Path::new("/"));
    let known = directories.iter().position(|known| known == directory);
    let number = known.unwrap_or_else(|| {
        directories.push(directory.to_owned());
        directories.len() - 1
    });
    let name = directory.file_name().unwrap_or("root".as_ref());
    Path::new(&number.to_string()).join(name).join(file_name(hook))
}

impl PartialEq for Memory {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Memory {}

impl Drop for OpenFile {
    fn drop(&mut self) {
        // The permit's loop drops it, and closing a file can wait for its disk.
        let file = self.0.take();
        let _ = thread::Builder::new().spawn(move || drop(file));
    }
}

impl Identity {
    fn of(meta: &fs::Metadata) -> Self {
        Self {
            device: meta.dev(),
            inode: meta.ino(),
            size: meta.size(),
            modified: (meta.mtime(), meta.mtime_nsec()),
        }
    }
}

/// Opens a hook and reads it consistently. Returns its content only if that may be read, and has no
/// more than `most` bytes.
fn read(
    path: &Path,
    most: u64,
    is_argument: bool,
) -> Result<(File, Identity, Option<Vec<u8>>), String> {
    let in_words = |error: io::Error| {
        format!("{}: {error}: it could not be copied for its demote", path.display())
    };
    for _ in 0..TRIES {
        let (file, is_readable) = open(path, is_argument).map_err(in_words)?;
        let identity = Identity::of(&file.metadata().map_err(in_words)?);
        let text = if is_readable && identity.size <= most {
            let mut text = Vec::new();
            (&file).take(most + 1).read_to_end(&mut text).map_err(in_words)?;
            Some(text)
        } else {
            None
        };
        if Identity::of(&file.metadata().map_err(in_words)?) == identity {
            // This comes after the read, so that the content is trusted only if no other user could
            // have changed it.
            trust::check(path).map_err(|distrust| distrust.to_string())?;
            return Ok((file, identity, text));
        }
    }
    Err(format!("{} is being written: it could not be copied for its demote", path.display()))
}

/// Opens a hook, and returns whether it can be read. A program may be executable without that. A file
/// that is the argument of an interpreter is of no use then, and its demote would fail.
fn open(path: &Path, is_argument: bool) -> io::Result<(File, bool)> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied && !is_argument => {
            let file = File::options().read(true).custom_flags(OFlag::O_PATH.bits()).open(path)?;
            Ok((file, false))
        }
        opened => Ok((opened?, true)),
    }
}

/// Writes a file without fsync: a reboot empties the run directory, and ends what was promoted.
fn write(path: &Path, text: &[u8]) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        fs::DirBuilder::new().recursive(true).mode(OWN).create(directory)?;
    }
    let mut file = File::options().write(true).create_new(true).mode(OWN).open(path)?;
    file.write_all(text)
}

fn remove(directory: &Path) -> io::Result<()> {
    let _alone = neighbours::alone();
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns no entries if nothing was kept, or if another version wrote the index.
fn entries(run_directory: &Path) -> Vec<IndexEntry> {
    let index = fs::read(run_directory.join(HOME).join(INDEX)).unwrap_or_default();
    let mut entries: Vec<IndexEntry> = serde_json::from_slice(&index).unwrap_or_default();
    let links = Links::default();
    for entry in &mut entries {
        entry.kept.memory.links = links.clone();
    }
    entries
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Names below the run directory.
const HOME: &str = "kept";
const NEW: &str = "kept.new";
const INDEX: &str = "index";
/// A copy is at `kept/NUMBER/DIRECTORY/NAME`.
const DEPTH_OF_COPY: usize = 4;
/// Only root may read, write and execute.
const OWN: u32 = 0o700;
/// The run directory is in memory. Scripts and most programs are smaller than this.
const MOST: u64 = 8 << 20;
const MOST_IN_ALL: u64 = 32 << 20;
/// How often to read a file that changes meanwhile.
const TRIES: u32 = 3;
/// More than this would not tell the operator anything new.
const MOST_TOLD: usize = 3;

#[cfg(test)]
mod tests;
