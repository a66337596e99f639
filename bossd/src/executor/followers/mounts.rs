//! Unmounts mount units without systemd. In an urgent demote, systemd may be too busy to do it, and
//! a file system must not stay mounted here when the next boss mounts it.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, TryLockError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use nix::mount::{MntFlags, umount2};

use super::units::Followers;

/// What an operator is told while [`Mounts::is_unmounting`].
pub(crate) const STILL_WRITES: &str =
    "a file system that stop-units unmounts is still being written: check its disk";

/// What is mounted on this host.
#[derive(Debug, Clone)]
pub(crate) struct Mounts {
    /// The kernel's list, see proc_pid_mountinfo(5).
    list: PathBuf,
    /// Held during an unmount. The kernel removes a file system from the list before it has written
    /// everything to its disk.
    unmounting: Arc<Mutex<()>>,
}

/// Where a unit mounts something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MountPoint {
    path: PathBuf,
    /// It is an automount unit. Another file system may be mounted over it.
    is_automount: bool,
}

impl Mounts {
    /// Uses the list of the service manager, because a drop-in may have given bossd its own mount
    /// namespace.
    pub(crate) fn here() -> Self {
        Self::of("/proc/1/mountinfo")
    }

    pub(crate) fn of(list: impl Into<PathBuf>) -> Self {
        Self { list: list.into(), unmounting: Arc::default() }
    }

    /// Unmounts the units in this list, and what is mounted below them. Returns whether nothing of
    /// it is left. Call this when their processes have been killed. An unmount can wait for its
    /// disk, so a thread does it, which is left behind after `until`.
    pub(crate) fn end(&self, followers: &Followers, until: Instant) -> bool {
        let points = followers.mount_points();
        if points.is_empty() {
            return true;
        }
        let (done, ended) = mpsc::channel();
        let (list, unmounting) = (self.list.clone(), self.unmounting.clone());
        let work = move || {
            let _earlier = unmounting.lock().unwrap_or_else(PoisonError::into_inner);
            let _ = done.send(unmount(&list, &points, until));
        };
        if thread::Builder::new().name("unmount".to_owned()).spawn(work).is_err() {
            return false;
        }
        ended.recv_timeout(until.saturating_duration_since(Instant::now())).unwrap_or(false)
    }

    /// Returns whether a thread that [`end`](Self::end) has left behind still unmounts.
    pub(crate) fn is_unmounting(&self) -> bool {
        matches!(self.unmounting.try_lock(), Err(TryLockError::WouldBlock))
    }
}

impl MountPoint {
    /// Returns the place that the name of a unit tells: systemd accepts no other. Returns `None` for
    /// units of other types, and for the root directory, which is never unmounted.
    pub(super) fn of(unit: &str) -> Option<Self> {
        let (name, kind) = unit.rsplit_once('.')?;
        let is_automount = kind == "automount";
        // systemd cuts off a long name, so that it does not tell the place any more.
        if !(is_automount || kind == "mount") || unit.len() > LONGEST {
            return None;
        }
        let name = format!("/{}", name.replace('-', "/"));
        let path = PathBuf::from(OsString::from_vec(unescape(name.as_bytes(), b"\\x", 2, 16)));
        path.parent()?;
        Some(Self { path, is_automount })
    }

    /// Returns whether a mount has to end with this unit.
    fn covers(&self, path: &Path, is_automount: bool) -> bool {
        if path == self.path {
            is_automount == self.is_automount
        } else {
            !self.is_automount && path.starts_with(&self.path)
        }
    }
}

/// Repeats until nothing is left or the time is over: a killed process may still be ending, and
/// another one may use the mount.
fn unmount(list: &Path, points: &[MountPoint], until: Instant) -> bool {
    for round in 0.. {
        let Ok(mounts) = fs::read(list) else { return false };
        let left = mounted(&mounts, points);
        if left.is_empty() {
            return true;
        }
        if round > 0 {
            if Instant::now() >= until {
                break;
            }
            thread::sleep(BETWEEN_ROUNDS);
        }
        // The last one may be below or over an earlier one.
        for path in left.iter().rev() {
            // The next round sees the result. The unmount is not lazy, because processes could then
            // still write to the file system.
            let _ = umount2(path, MntFlags::UMOUNT_NOFOLLOW);
        }
    }
    false
}

/// Returns the mounts that have to end, from the kernel's list.
fn mounted(mounts: &[u8], points: &[MountPoint]) -> Vec<PathBuf> {
    let lines = mounts.split(|byte| *byte == b'\n').filter_map(|line| {
        let mut fields = line.split(|byte| *byte == b' ');
        let path = PathBuf::from(OsString::from_vec(unescape(fields.nth(4)?, b"\\", 3, 8)));
        // Optional fields come before the dash, and the type of the file system after it.
        let is_automount = fields.skip_while(|field| *field != b"-").nth(1)? == b"autofs";
        points.iter().any(|point| point.covers(&path, is_automount)).then_some(path)
    });
    lines.collect()
}

/// Replaces each `mark`, with this number of digits after it, by the byte that they stand for.
fn unescape(text: &[u8], mark: &[u8], digits: usize, radix: u32) -> Vec<u8> {
    let (mut bytes, mut rest) = (Vec::with_capacity(text.len()), text);
    while let Some((first, next)) = rest.split_first() {
        let escaped = rest.strip_prefix(mark).and_then(|code| {
            let (code, next) = code.split_at_checked(digits)?;
            Some((u8::from_str_radix(str::from_utf8(code).ok()?, radix).ok()?, next))
        });
        let (byte, next) = escaped.unwrap_or((*first, next));
        bytes.push(byte);
        rest = next;
    }
    bytes
}

/// A little less than the longest name of a unit.
const LONGEST: usize = 240;
const BETWEEN_ROUNDS: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests {
    use nix::mount::{MsFlags, mount};

    use super::*;

    fn path_of(unit: &str) -> Option<PathBuf> {
        MountPoint::of(unit).map(|point| point.path)
    }

    #[test]
    fn the_name_of_a_mount_unit_tells_its_place() {
        for (unit, path) in [
            ("srv.mount", "/srv"),
            ("srv-data.automount", "/srv/data"),
            ("srv-my\\x2dshop\\x20x.mount", "/srv/my-shop x"),
            ("srv-\\xc3\\xa4.mount", "/srv/\u{e4}"),
        ] {
            assert_eq!(path_of(unit).as_deref(), Some(Path::new(path)), "{unit}");
        }
        let long = format!("{}.mount", "x".repeat(LONGEST));
        for unit in ["-.mount", "dev-sda1.swap", "a.service", "mount", &long] {
            assert_eq!(path_of(unit), None, "{unit}");
        }
    }

    #[test]
    fn a_mount_ends_with_what_is_below_it_and_an_automount_alone() {
        let mounts = b"24 1 0:22 / / rw shared:1 - ext4 /dev/a rw\n\
            30 24 0:30 / /srv/a\\040b rw shared:5 master:1 - autofs systemd-1 rw\n\
            31 30 0:31 / /srv/a\\040b rw - nfs4 server:/ rw\n\
            32 31 0:32 / /srv/a\\040b/c rw - tmpfs none rw\n\
            33 24 0:33 / /srv/a rw - tmpfs none rw\n";
        let left = |unit| {
            let points: Vec<_> = MountPoint::of(unit).into_iter().collect();
            mounted(mounts, &points).into_iter().map(|path| path.display().to_string()).collect()
        };
        let left: [Vec<String>; 3] =
            ["srv-a\\x20b.mount", "srv-a\\x20b.automount", "srv-b.mount"].map(left);
        assert_eq!(left, [vec!["/srv/a b", "/srv/a b/c"], vec!["/srv/a b"], vec![]]);
    }

    #[test]
    fn a_file_system_that_is_still_written_to_its_disk_is_not_unmounted_yet() {
        let home = tempfile::tempdir().expect("a directory");
        fs::write(home.path().join("mounts"), "").expect("ours");
        let mounts = Mounts::of(home.path().join("mounts"));
        let followers = Followers::of("boss.target", &["srv.mount".to_owned()]);
        let earlier = mounts.unmounting.lock().expect("nobody else has it");
        assert!(!mounts.end(&followers, Instant::now() + Duration::from_millis(20)));
        drop(earlier);
        assert!(mounts.end(&followers, Instant::now() + Duration::from_secs(20)));
    }

    #[test]
    fn a_mount_is_ended_once_no_process_uses_it() {
        let home = tempfile::tempdir().expect("a directory");
        let mounted =
            mount(Some("none"), home.path(), Some("tmpfs"), MsFlags::empty(), None::<&str>);
        if let Err(errno) = mounted {
            println!("SKIPPED a_mount_is_ended_once_no_process_uses_it: {errno}");
            return;
        }
        let path = home.path().to_str().expect("plain").trim_start_matches('/');
        let unit = format!("{}.mount", path.replace('-', "\\x2d").replace('/', "-"));
        let followers = Followers::of("boss.target", &[unit]);
        let mounts = Mounts::of("/proc/self/mountinfo");
        let file = fs::File::create(home.path().join("file")).expect("ours");
        assert!(!mounts.end(&followers, Instant::now() + Duration::from_millis(20)));
        drop(file);
        assert!(mounts.end(&followers, Instant::now() + Duration::from_secs(20)));
        assert!(!home.path().join("file").exists(), "it was on the other file system");
    }
}
