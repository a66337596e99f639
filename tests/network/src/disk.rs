//! A small disk for a directory of a node, which can be filled and which can stop answering.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::command::run;
use crate::sweep::{PREFIX, is_left};

/// A mounted file system in memory. Dropping it unmounts it.
#[derive(Debug)]
pub struct Disk {
    at: PathBuf,
}

impl Disk {
    /// Mounts a disk of this size in bytes over an empty directory.
    pub fn mount(at: &Path, size: u64) -> Result<Self, String> {
        sweep();
        match mount_file(&name(), at, size) {
            Ok(()) => Ok(Self { at: at.to_owned() }),
            // If there is no free loop device, use a disk that cannot hang.
            Err(_) => Self::in_memory(at, size),
        }
    }

    /// As [`mount`](Self::mount), with a disk that always answers at once.
    pub(crate) fn in_memory(at: &Path, size: u64) -> Result<Self, String> {
        let options = format!("size={size},mode=0700");
        run("mount", &["-t", "tmpfs", "-o", &options, &name(), &at.display().to_string()])?;
        Ok(Self { at: at.to_owned() })
    }

    /// Fills the disk to the last byte.
    pub(crate) fn fill(&self) -> io::Result<()> {
        let mut ballast = File::create(self.ballast())?;
        for block in [1 << 20, 4096, 1] {
            // Write smaller and smaller blocks until the disk is full.
            while ballast.write_all(&vec![0; block]).is_ok() {}
        }
        Ok(())
    }

    /// Removes what [`fill`](Self::fill) wrote.
    pub(crate) fn empty(&self) {
        // The file is missing if the disk was not full.
        drop(fs::remove_file(self.ballast()));
    }

    fn ballast(&self) -> PathBuf {
        self.at.join("ballast")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        unmount(&self.at.display().to_string());
    }
}

/// Returns a new name for a disk. It contains the process id, by which a later test finds the disk.
fn name() -> String {
    format!("{PREFIX}{}-disk{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed))
}

/// Mounts a file system in a file, which the kernel can freeze.
fn mount_file(name: &str, at: &Path, size: u64) -> Result<(), String> {
    let image = format!("{MEMORY}/{name}");
    let io = |error: io::Error| format!("{image}: {error}");
    File::create(&image).and_then(|file| file.set_len(size)).map_err(io)?;
    let target = at.display().to_string();
    let mounted = run("mkfs.ext4", &["-q", "-O", "^has_journal", "-m", "0", &image])
        .and_then(|_| run("mount", &["-o", "loop", &image, &target]));
    // The mount keeps the file open, and the kernel keeps its name.
    drop(fs::remove_file(&image));
    mounted?;
    fs::remove_dir(at.join("lost+found")).map_err(io)?;
    fs::set_permissions(at, Permissions::from_mode(0o700)).map_err(io)
}

/// Blocks all writes to the disk in this directory.
pub fn hang(at: &Path) -> Result<(), String> {
    run("fsfreeze", &["--freeze", &at.display().to_string()]).map(drop)
}

/// Lets the disk answer again. Does nothing if it was not blocked.
pub fn answer(at: &Path) {
    drop(run("fsfreeze", &["--unfreeze", &at.display().to_string()]));
}

/// Unmounts a disk. If that fails, the next test unmounts it.
fn unmount(at: &str) {
    answer(Path::new(at));
    drop(run("umount", &["--lazy", at]));
}

/// Removes the disks of tests that were killed, by the names of their files.
fn sweep() {
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    for mount in mounts.lines() {
        let mut words = mount.split(' ');
        let (Some(source), Some(at)) = (words.next(), words.next()) else { continue };
        let Some(device) = source.strip_prefix("/dev/loop") else { continue };
        let file = fs::read_to_string(format!("/sys/block/loop{device}/loop/backing_file"));
        let file = file.unwrap_or_default();
        let name = file.trim().strip_prefix(MEMORY).map(|name| name.trim_start_matches('/'));
        if name.is_some_and(is_left) {
            unmount(at);
        }
    }
}

/// A directory in memory.
const MEMORY: &str = "/dev/shm";
static NEXT: AtomicU32 = AtomicU32::new(0);
