//! Disks that fail under real daemons. A small C library, built here and preloaded into bossd,
//! delays or fails the operations on the state file, as a file in the node's directory says. Small
//! file systems that are really full are here too.

use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use bossctl::playground::cluster::Plan;
use harness::{Bed, until};

/// The preloaded library, and the script that preloads it.
pub(crate) struct Shim {
    dir: tempfile::TempDir,
}

impl Shim {
    /// Builds the library that makes disks fail.
    pub(crate) fn build() -> Self {
        Self::of("disk.c")
    }

    /// Builds one of the files in `shim`. There is a C compiler wherever bossd was built, as its
    /// cryptography needs one.
    pub(crate) fn of(file: &str) -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        // Readable for a bossd that runs as another user.
        fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).expect("ours");
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/shim").join(file);
        let built = Command::new("cc")
            .args(["-shared", "-fPIC", "-O1", "-Wall", "-o"])
            .arg(dir.path().join("shim.so"))
            .arg(source)
            .status()
            .expect("a C compiler");
        assert!(built.success(), "cc cannot build the shim");
        Self { dir }
    }

    /// Returns the plan with a bossd that preloads the library.
    pub(crate) fn under(&self, mut plan: Plan) -> Plan {
        let wrapper = self.dir.path().join("bossd");
        let (shim, bossd) = (self.dir.path().join("shim.so"), plan.bossd.display().to_string());
        let script = format!("#!/bin/sh\nLD_PRELOAD='{}' exec '{bossd}' \"$@\"\n", shim.display());
        fs::write(&wrapper, script).expect("our own directory");
        fs::set_permissions(&wrapper, Permissions::from_mode(0o755)).expect("our own file");
        plan.bossd = wrapper;
        plan
    }
}

/// Sets what a node's disk does from now on. `shim/disk.c` lists the words.
pub(crate) fn breaks(bed: &Bed, index: usize, how: &str) {
    let at = bed.node(index).dir.join("state/disk-fault");
    let new = at.with_extension("new");
    fs::write(&new, how).expect("our own directory");
    fs::rename(&new, &at).expect("our own directory");
}

/// Repairs the disk.
pub(crate) fn mends(bed: &Bed, index: usize) {
    fs::remove_file(bed.node(index).dir.join("state/disk-fault")).expect("it was bad");
}

/// Waits until the disk has failed.
pub(crate) fn has_shown(bed: &Bed, index: usize, how: &str) {
    let log = bed.node(index).dir.join("state/disk-fault.log");
    until(&format!("{how:?} in {}", log.display()), || {
        let said = fs::read_to_string(&log).unwrap_or_default();
        said.lines().any(|line| line == how).then_some(())
    });
}

/// A disk that can be filled: a small file system, unmounted when dropped. Without the right to
/// mount one, the library simulates a full disk with a node's state.
pub(crate) struct SmallDisk {
    at: PathBuf,
    mounted: bool,
}

impl SmallDisk {
    /// Mounts it for the state of a node that does not run yet, and whose bossd preloads the
    /// library.
    pub(crate) fn under(bed: &Bed, index: usize) -> Self {
        let disk = Self::mount(bed.node(index).dir.join("state"), "256k");
        if !disk.mounted {
            println!("no right to mount a file system: what is full is played by the shim");
        }
        disk
    }

    /// The same without the library. Returns `None` without the right to mount one.
    pub(crate) fn of_state(bed: &Bed, index: usize) -> Option<Self> {
        Some(Self::mount(bed.node(index).dir.join("state"), "256k")).filter(|disk| disk.mounted)
    }

    /// Mounts it for the run directory of a node that does not run yet. Returns `None` without the
    /// right to mount one.
    pub(crate) fn of_run(bed: &Bed, index: usize) -> Option<Self> {
        // There must be room for the copies of the hooks.
        Some(Self::mount(bed.node(index).dir.join("run"), "16m")).filter(|disk| disk.mounted)
    }

    /// Mounts one without space for any file in the same place.
    pub(crate) fn of_run_without_space(bed: &Bed, index: usize) -> Option<Self> {
        let at = bed.node(index).dir.join("run");
        Some(Self::mount(at, "64k,nr_inodes=1")).filter(|disk| disk.mounted)
    }

    fn mount(at: PathBuf, size: &str) -> Self {
        let mut mount = Command::new("mount");
        let options = format!("size={size},mode=700");
        mount.args(["-t", "tmpfs", "-o", &options, "boss-test"]).arg(&at);
        let mounted = mount.output().is_ok_and(|output| output.status.success());
        Self { at, mounted }
    }

    /// Fills the disk to the last byte.
    pub(crate) fn fill(&self, bed: &Bed, index: usize) {
        if !self.mounted {
            return breaks(bed, index, "full");
        }
        let mut size = 256 * 1024;
        let mut file = fs::File::create(self.at.join("filler")).expect("room for a name");
        while size > 0 {
            // Write smaller and smaller pieces, until not even one byte fits.
            match file.write(&vec![0; size]) {
                Ok(written) if written > 0 => {}
                _ => size /= 2,
            }
        }
    }

    /// Makes the disk read-only until the result is dropped, like a file system after an error. Files
    /// that are open can still be written.
    pub(crate) fn read_only(&self) -> Self {
        let at = self.at.display().to_string();
        run("mount", &["--bind", "-o", "ro", &at, &at]).expect("it was mounted in the same way");
        Self { at: self.at.clone(), mounted: true }
    }

    /// Frees space again.
    pub(crate) fn empty(&self, bed: &Bed, index: usize) {
        if !self.mounted {
            return mends(bed, index);
        }
        fs::remove_file(self.at.join("filler")).expect("it was filled");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        if self.mounted {
            // A lazy unmount, as daemons may still have files open.
            let _ = Command::new("umount").arg("-l").arg(&self.at).status();
        }
    }
}

/// A disk whose writes can be blocked, like one that has failed while its content is still in
/// memory. It is unmounted when dropped.
pub(crate) struct FreezingDisk {
    at: String,
}

impl FreezingDisk {
    /// Mounts it over an empty directory. Returns an error if that is not possible here: it needs
    /// root and a loop device.
    pub(crate) fn mount(at: &Path) -> Result<Self, String> {
        let image = at.with_extension("image");
        let file = fs::File::create(&image).and_then(|file| file.set_len(SIZE));
        file.map_err(|error| format!("{}: {error}", image.display()))?;
        let (image, at) = (image.display().to_string(), at.display().to_string());
        run("mkfs.ext4", &["-q", "-O", "^has_journal", &image])?;
        run("mount", &["-o", "loop", &image, &at])?;
        Ok(Self { at })
    }

    /// Lets the file system stop writing, as it does after an error of the disk.
    pub(crate) fn abort(&self) {
        // Some kernels report an error, because it cannot be written afterwards.
        let _ = run("mount", &["-o", "remount,abort", &self.at]);
    }

    /// Blocks all writes, or lets them continue.
    pub(crate) fn set_frozen(&self, frozen: bool) {
        let how = if frozen { "--freeze" } else { "--unfreeze" };
        run("fsfreeze", &[how, &self.at]).expect("it was mounted for this");
    }
}

impl Drop for FreezingDisk {
    fn drop(&mut self) {
        // This fails if it is not frozen.
        let _ = run("fsfreeze", &["--unfreeze", &self.at]);
        let _ = run("umount", &["--lazy", &self.at]);
    }
}

fn run(program: &str, arguments: &[&str]) -> Result<(), String> {
    let output = Command::new(program).args(arguments).output();
    let output = output.map_err(|error| format!("{program}: {error}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(format!("{program}: {}", said.trim())) }
}

/// Size of the disk in bytes.
const SIZE: u64 = 16 << 20;
