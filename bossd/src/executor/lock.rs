//! Excludes a second executor or clean-up (X5). If a clean-up holds the lock, this waits, because a
//! clean-up ends by itself. If the holder is dead, the lock may never become free: the kernel may
//! hold one of its threads, or a program that it was starting, on a disk that does not answer. The
//! effects of that executor may still be active. So the lock file is then replaced by a new one.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::Once;
use std::thread;
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use nix::sys::stat::{major, minor};
use nix::unistd::Pid;
use tracing::warn;

use super::error::{ExecutorError, file};
use super::stand_in;
use crate::{journal, parent};

/// The first tries follow each other quickly, because effects may be active that have to be
/// demoted.
const BETWEEN_TRIES: Duration = Duration::from_millis(1);
const TRIES: u32 = 50;
/// A process that has just died releases the lock within this many tries.
const TRIES_OF_DYING: u32 = 10;
const BETWEEN_LATER_TRIES: Duration = Duration::from_millis(50);

/// Takes the lock of this run directory, which is created if it is missing. Fails if another bossd
/// is running. Waits for a clean-up; the service manager limits the wait.
pub(super) fn take(run_directory: &Path) -> Result<Flock<File>, ExecutorError> {
    let made = fs::DirBuilder::new().recursive(true).mode(0o755).create(run_directory);
    made.map_err(file(run_directory, "bossd must be able to create its run directory"))?;
    let path = run_directory.join("lock");
    for tries in 1_u32.. {
        let lock = try_to_take(run_directory, &path, tries > TRIES_OF_DYING);
        if let Some(lock) =
            lock.map_err(file(&path, "bossd must be able to write its run directory"))?
        {
            return Ok(lock);
        }
        match LockHolder::of(&path) {
            LockHolder::Daemon => break,
            // For example a process in another container, or not a bossd.
            LockHolder::Unknown if tries > TRIES => break,
            LockHolder::Dead | LockHolder::CleanUp | LockHolder::Unknown => {}
        }
        thread::sleep(if tries < TRIES { BETWEEN_TRIES } else { BETWEEN_LATER_TRIES });
    }
    Err(ExecutorError::Running(path))
}

/// Tells others that the holder of this lock ends by itself, so that they wait for it. Its arguments
/// do not show that if it is a start that has failed.
pub(super) fn mark_as_clean_up(lock: &mut Flock<File>) {
    // A missing line does no harm.
    let _ = writeln!(lock, "{CLEAN_UP}");
}

/// Returns whether a running process has this run directory, as far as the lock file tells. Takes no
/// lock.
pub(super) fn is_held(run_directory: &Path) -> bool {
    matches!(LockHolder::of(&run_directory.join("lock")), LockHolder::Daemon | LockHolder::CleanUp)
}

/// Returns whether a process is in a container that has a bossd of its own with this run directory. A hook
/// that has put itself into a sandbox sees the lock of this bossd, or none. This may wait for a disk.
pub(super) fn sees_another(pid: i32, run_directory: &Path) -> bool {
    let namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/pid")).ok();
    let lock = |process: &str| {
        let lock = fs::metadata(format!("/proc/{process}/root{}/lock", run_directory.display()));
        lock.ok().map(|lock| (lock.dev(), lock.ino()))
    };
    let theirs = pid.to_string();
    namespace(&theirs).zip(namespace("self")).is_some_and(|(theirs, ours)| theirs != ours)
        && lock(&theirs).zip(lock("self")).is_some_and(|(theirs, ours)| theirs != ours)
}

/// Returns `None` if the holder may still live, or is just dying. A second lock file lets only one
/// process check at a time. So the content always describes the present holder, and no process
/// replaces a lock that another one has just taken.
fn try_to_take(
    run_directory: &Path,
    path: &Path,
    from_dead: bool,
) -> io::Result<Option<Flock<File>>> {
    let turn = open(&run_directory.join("lock.turn"))?;
    let _turn = Flock::lock(turn, FlockArg::LockExclusive).map_err(|(_, errno)| errno)?;
    loop {
        match Flock::lock(open(path)?, FlockArg::LockExclusiveNonblock) {
            Ok(mut lock) => {
                // For other processes that find the lock taken. A missing line does no harm.
                let holder = format!("{}\n{}\n", std::process::id(), own_numbers());
                let _ = lock.set_len(0).and_then(|()| lock.write_all(holder.as_bytes()));
                return Ok(Some(lock));
            }
            Err((_, Errno::EWOULDBLOCK))
                if from_dead && LockHolder::of(path) == LockHolder::Dead =>
            {
                match fs::remove_file(path) {
                    // The holder may be a clean-up that could not write its name either.
                    Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => {
                        SAID_READ_ONLY.call_once(|| warn!(
                            message_id = journal::HELD_WHEN_DEAD,
                            "{}: the previous bossd is dead, but its lock is still held, and cannot be replaced \
                             on a read-only disk. Nothing is demoted here until it is free or writable",
                            path.display()
                        ));
                        return Ok(None);
                    }
                    removed => removed?,
                }
                warn!(
                    message_id = journal::HELD_WHEN_DEAD,
                    "{}: the previous bossd is dead, but the kernel still holds its lock: \
                     replacing the lock. A disk may not answer: see ps -eLo pid,stat,wchan,comm",
                    path.display()
                );
            }
            Err((_, Errno::EWOULDBLOCK)) => return Ok(None),
            Err((_, errno)) => return Err(errno.into()),
        }
    }
}

/// Opens the file with access for root only: any process that can read a file can lock it, and
/// block a clean-up.
fn open(path: &Path) -> io::Result<File> {
    let mut options = fs::OpenOptions::new();
    let open = match options.create(true).truncate(false).write(true).mode(0o600).open(path) {
        // A file system stops writing after an error. That must not prevent a demote.
        Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => {
            File::open(path).map_err(|_| error)?
        }
        open => open?,
    };
    // An earlier version created it readable for all users.
    let _ = open.set_permissions(Permissions::from_mode(0o600));
    Ok(open)
}

/// Returns the kernel's name of this process's PID namespace.
fn own_numbers() -> String {
    let name = fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// The process that holds the lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LockHolder {
    /// A running bossd.
    Daemon,
    /// A process that demotes what another one left active.
    CleanUp,
    /// A process that has ended or is ending.
    Dead,
    /// The file names no process, or one that cannot be found from here.
    Unknown,
}

impl LockHolder {
    fn of(lock: &Path) -> Self {
        let written = fs::read_to_string(lock).unwrap_or_default();
        let holder = Self::named_in(&written);
        // The file is empty if its disk is full, and names an earlier holder if that was read-only.
        if (written.is_empty() || holder == Self::Dead)
            && let Some(pid) = holder_by_kernel(lock)
        {
            return Self::named_in(&format!("{pid}\n{}\n", own_numbers()));
        }
        holder
    }

    /// `text` is the content of a lock file.
    fn named_in(text: &str) -> Self {
        let mut lines = text.lines();
        let Some(pid) = lines.next().and_then(|pid| pid.parse().ok()) else { return Self::Unknown };
        if parent::is_dying(Pid::from_raw(pid)) {
            return Self::Dead;
        }
        let is_gone = || !Path::new(&format!("/proc/{pid}")).exists();
        match fs::read(format!("/proc/{pid}/cmdline")) {
            Ok(line) => {
                let cleans_up =
                    |word: &[u8]| CLEAN_UPS.iter().any(|option| option.as_bytes() == word);
                if line.split(|byte| *byte == 0).any(cleans_up) || lines.any(|it| it == CLEAN_UP) {
                    Self::CleanUp
                } else {
                    Self::Daemon
                }
            }
            Err(_) if lines.next() == Some(own_numbers().as_str()) && is_gone() => Self::Dead,
            Err(_) => Self::Unknown,
        }
    }
}

/// Returns the process that has locked this file, if it can be seen from here.
fn holder_by_kernel(lock: &Path) -> Option<u32> {
    let meta = lock.metadata().ok()?;
    let (device, inode) =
        (format!("{:02x}:{:02x}", major(meta.dev()), minor(meta.dev())), meta.ino());
    // Btrfs and overlayfs show the kernel another device than `stat`.
    let has_open = |pid: u32| {
        let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        let locks = files.map(|file| file.path()).filter(|file| {
            // A look at another file could wait for its disk.
            fs::read_link(file).is_ok_and(|to| to.file_name() == lock.file_name())
        });
        locks
            .filter_map(|file| file.metadata().ok())
            .any(|it| (it.dev(), it.ino()) == (meta.dev(), inode))
    };
    fs::read_to_string("/proc/locks").ok()?.lines().find_map(|line| {
        let [_, "FLOCK", _, _, pid, file, ..] = line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let (its_device, _) = file.rsplit_once(':').filter(|(_, it)| it.parse() == Ok(inode))?;
        pid.parse().ok().filter(|pid| *pid != 0 && (its_device == device || has_open(*pid)))
    })
}

static SAID_READ_ONLY: Once = Once::new();

/// The third line of the lock file, if a clean-up holds it.
const CLEAN_UP: &str = "clean-up";
/// The options of processes that take the lock and end by themselves.
const CLEAN_UPS: [&str; 2] = ["--clean-up", stand_in::OPTION];

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the lock with this content of its file.
    fn held(path: &Path, text: &str) -> Flock<File> {
        fs::write(path, text).expect("ours");
        let held = Flock::lock(File::open(path).expect("ours"), FlockArg::LockExclusive);
        held.expect("the lock is free")
    }

    fn one_that_is_gone() -> u32 {
        let mut gone = std::process::Command::new("true").spawn().expect("true");
        gone.wait().expect("ours");
        gone.id()
    }

    #[test]
    fn a_running_holder_of_the_lock_keeps_others_out() {
        let home = tempfile::tempdir().expect("a directory");
        let lock = take(home.path()).expect("the lock is free");
        assert!(matches!(take(home.path()), Err(ExecutorError::Running(_))));
        assert!(is_held(home.path()));
        drop(lock);
        assert!(take(home.path()).is_ok());
    }

    #[test]
    fn exactly_one_process_replaces_a_dead_holder_of_the_lock() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("lock");
        // A zombie, while another descriptor still holds its lock.
        let mut dead = std::process::Command::new("true").spawn().expect("true");
        while !parent::is_dying(Pid::from_raw(dead.id().cast_signed())) {
            thread::yield_now();
        }
        let gone = format!("{}\n{}\n", one_that_is_gone(), own_numbers());
        for text in [format!("{}\n", dead.id()), gone] {
            fs::write(&path, &text).expect("ours");
            // For the kernel too, the holder is a process that has ended.
            let held = open(&path).expect("ours");
            let mut locks = std::process::Command::new("flock");
            let locked = locks.arg("0").stdin(held.try_clone().expect("a descriptor")).status();
            assert!(locked.expect("flock of util-linux").success());
            let takers = [(); 4].map(|()| {
                let directory = home.path().to_owned();
                thread::spawn(move || take(&directory))
            });
            let taken = takers.map(|taker| taker.join().expect("it ended"));
            assert_eq!(taken.iter().filter(|taken| taken.is_ok()).count(), 1, "{text}: {taken:?}");
            assert_ne!(
                held.metadata().map(|it| it.ino()).ok(),
                path.metadata().map(|it| it.ino()).ok()
            );
            drop(held);
            assert!(
                matches!(take(home.path()), Err(ExecutorError::Running(_))),
                "it is another's now"
            );
        }
        dead.wait().expect("ours");
    }

    #[test]
    fn a_clean_up_that_holds_the_lock_is_waited_for() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("lock");
        // A process with the arguments of a clean-up.
        let mut clean_up = std::process::Command::new("sh");
        clean_up.args(["-c", "read line", "bossd", "--clean-up"]);
        let mut clean_up = clean_up.stdin(std::process::Stdio::piped()).spawn().expect("a shell");
        let held = held(&path, &format!("{}\n", clean_up.id()));
        // Between fork and exec, the child still has the arguments of this process.
        while LockHolder::of(&path) != LockHolder::CleanUp {
            thread::yield_now();
        }
        let directory = home.path().to_owned();
        let waiting = thread::spawn(move || take(&directory).is_ok());
        drop(held);
        assert!(waiting.join().expect("it ended"));
        drop(clean_up.stdin.take());
        clean_up.wait().expect("ours");
    }

    #[test]
    fn a_clean_up_that_could_not_write_the_lock_file_is_recognized() {
        // On tmpfs, /proc/locks and `stat` name a file alike.
        let home = tempfile::tempdir_in("/dev/shm").expect("a directory");
        let path = home.path().join("lock");
        let mut clean_up = std::process::Command::new("flock");
        clean_up.arg(&path).args(["sh", "-c", "echo; read line", "--clean-up"]);
        clean_up.stdin(std::process::Stdio::piped()).stdout(std::process::Stdio::piped());
        let mut clean_up = clean_up.spawn().expect("flock of util-linux");
        let mut said = clean_up.stdout.take().expect("a pipe");
        io::Read::read_exact(&mut said, &mut [0]).expect("it has the lock");
        assert_eq!(LockHolder::of(&path), LockHolder::CleanUp);
        // The disk was read-only, so the file still names the executor.
        fs::write(&path, format!("{}\n{}\n", one_that_is_gone(), own_numbers())).expect("ours");
        assert_eq!(LockHolder::of(&path), LockHolder::CleanUp);
        drop(clean_up.stdin.take());
        clean_up.wait().expect("ours");
    }

    #[test]
    fn a_start_that_only_cleans_up_counts_as_a_clean_up() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("lock");
        let mut lock = take(home.path()).expect("the lock is free");
        mark_as_clean_up(&mut lock);
        assert_eq!(LockHolder::of(&path), LockHolder::CleanUp);
        drop(lock);
        let _lock = take(home.path()).expect("it is waited for");
        assert_eq!(LockHolder::of(&path), LockHolder::Daemon);
    }

    #[test]
    fn a_holder_that_cannot_be_identified_counts_as_running() {
        let home = tempfile::tempdir().expect("a directory");
        let path = home.path().join("lock");
        let gone = one_that_is_gone();
        // The holder is in another container, was written by an older version without a namespace,
        // or has not written anything yet.
        for text in [format!("{gone}\npid:[1]\n"), format!("{gone}\n"), String::new()] {
            let held = held(&path, &text);
            assert!(matches!(take(home.path()), Err(ExecutorError::Running(_))), "{text}");
            drop(held);
            assert!(take(home.path()).is_ok());
        }
    }
}
