//! Makes processes of a machine run out of memory, so that the kernel kills them. They are moved
//! into a control group with a limit that is too small for anything. Other processes of their unit
//! stay outside: they are neither killed nor slowed down by the limit.
//!
//! The memory controller can be in the hierarchy of version 2 or in one of its own. `MemoryMax=` in
//! a drop-in would set the same limit on the whole unit.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use harness::until;

use crate::cgroup::{group_in, mounts, remove, sweep};
use crate::machine::{Machine, PREFIX};

/// A group with a limit.
#[derive(Debug)]
pub struct Memory {
    path: PathBuf,
    version: Version,
    // Must be dropped after the group itself.
    _moved: Option<Moved>,
}

/// Processes from the root of the hierarchy that were moved into a group for a while.
#[derive(Debug)]
struct Moved {
    top: PathBuf,
    aside: PathBuf,
}

/// Version of the control groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

impl Memory {
    /// Creates the group, or returns why that is not possible.
    pub fn limited() -> Result<Self, String> {
        Self::with("0")
    }

    /// Creates a group with room for this many bytes, for processes that must continue. Returns an
    /// error if they would have to leave their units for it.
    pub fn with_room(bytes: u64) -> Result<Self, String> {
        match parent()? {
            (_, Version::Two) => {
                Err("with control groups version 2, bossd would leave its unit".into())
            }
            (_, Version::One) => Self::with(&bytes.to_string()),
        }
    }

    fn with(limit: &str) -> Result<Self, String> {
        let (parent, version) = parent()?;
        sweep(&parent);
        let moved = if version == Version::Two { hand_down(&parent)? } else { None };
        // A group that still has processes of a machine cannot be removed yet.
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let path = parent.join(format!("{PREFIX}{}-memory-{number}", std::process::id()));
        let named = |error: std::io::Error| format!("{}: {error}", path.display());
        fs::create_dir_all(&path).map_err(named)?;
        let made = Self { path: path.clone(), version, _moved: moved };
        let file = match version {
            Version::One => "memory.limit_in_bytes",
            Version::Two => "memory.max",
        };
        fs::write(path.join(file), limit).map_err(named)?;
        // A machine with swap would swap out what does not fit.
        let swap = path.join("memory.swap.max");
        if swap.exists() {
            fs::write(swap, "0").map_err(named)?;
        }
        Ok(made)
    }

    /// Moves processes of a machine into the group, with all that they start later.
    pub fn take(&self, machine: &Machine, pids: &[&str]) {
        for pid in pids {
            fs::write(self.path.join("cgroup.procs"), machine.outside(pid)).expect("our own group");
        }
    }

    /// Moves processes of a machine into the group, and makes them allocate memory until the kernel
    /// has killed one and none of them is left. `pids` are the machine's process ids. Runs `then`
    /// at the moment when the first process is gone.
    pub fn exhaust(&self, machine: &Machine, pids: &[String], then: impl FnOnce()) {
        let pids: Vec<_> = pids.iter().map(|pid| machine.outside(pid)).collect();
        let killed = self.killed();
        let ask = || {
            machine.run("bossctl status --json");
            machine.run("systemctl kill --kill-who=main --signal=HUP bossd");
        };
        self.run_out(&pids, ask, || {
            until("the kernel has killed a process for its memory", || {
                (self.killed() > killed).then_some(())
            });
            then();
        });
    }

    /// Moves processes into the group, and calls `ask` until none of them is left.
    fn run_out(&self, pids: &[String], ask: impl Fn() + Sync, meanwhile: impl FnOnce()) {
        for pid in pids {
            match fs::write(self.path.join("cgroup.procs"), pid) {
                // The first process has already ended, and the second one with it.
                Err(error) if error.raw_os_error() == Some(nix::libc::ESRCH) => {}
                other => other.expect("our own group"),
            }
        }
        thread::scope(|scope| {
            // Each answer allocates memory. The limit on waiting requests ends this loop.
            scope.spawn(|| {
                for _ in 0..MOST_ASKS {
                    if self.is_empty() {
                        break;
                    }
                    ask();
                }
            });
            meanwhile();
            until("none of them is left", || self.is_empty().then_some(()));
        });
    }

    fn is_empty(&self) -> bool {
        let inside = fs::read_to_string(self.path.join("cgroup.procs")).unwrap_or_default();
        inside.trim().is_empty()
    }

    /// Returns how many processes the kernel has killed in this group.
    fn killed(&self) -> u64 {
        let file = match self.version {
            Version::One => "memory.oom_control",
            Version::Two => "memory.events",
        };
        let events = fs::read_to_string(self.path.join(file)).unwrap_or_default();
        let count = events.lines().find_map(|line| line.strip_prefix("oom_kill "));
        count.and_then(|count| count.trim().parse().ok()).unwrap_or(0)
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

/// Returns where a group with a limit can be created.
fn parent() -> Result<(PathBuf, Version), String> {
    let mounts = mounts(&fs::read_to_string("/proc/self/mountinfo").unwrap_or_default());
    let own = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    if let Some(mount) = mounts.iter().find(|mount| mount.has("memory")) {
        let group = own.lines().find_map(|line| group_in(line, "memory")).unwrap_or("/");
        return Ok((mount.at.join(group.trim_start_matches('/')), Version::One));
    }
    let unified = mounts.iter().find(|mount| mount.unified);
    let unified = unified.ok_or("there are no control groups of version 2")?;
    // At the root: a group with processes, as ours is, cannot enable the controller for groups
    // below it.
    Ok((unified.at.clone(), Version::Two))
}

/// Enables the memory controller for the groups directly below this one, which alone limits
/// nothing. In a container the root is an ordinary group, whose processes must be moved out first.
/// Only one test at a time may do this, because the controller is disabled again at the end.
fn hand_down(top: &Path) -> Result<Option<Moved>, String> {
    let has = |file: &str| {
        let list = fs::read_to_string(top.join(file)).unwrap_or_default();
        list.split_whitespace().any(|controller| controller == "memory")
    };
    let named = |error: std::io::Error| format!("{}: memory for groups: {error}", top.display());
    if !has("cgroup.controllers") {
        let why = "the kernel has no limits of memory (cgroup_disable= of its command line?)";
        return Err(format!("{}: {why}", top.display()));
    }
    if has("cgroup.subtree_control") {
        return Ok(None);
    }
    match set(top, "+memory") {
        Err(error) if error.raw_os_error() == Some(nix::libc::EBUSY) => {
            let aside = top.join(format!("{PREFIX}{}-aside", std::process::id()));
            fs::create_dir_all(&aside).map_err(named)?;
            let moved = Moved { top: top.to_owned(), aside };
            move_all(top, &moved.aside);
            set(top, "+memory").map_err(named)?;
            Ok(Some(moved))
        }
        other => other.map(|()| None).map_err(named),
    }
}

fn set(top: &Path, what: &str) -> std::io::Result<()> {
    fs::write(top.join("cgroup.subtree_control"), what)
}

/// Repeats until none is left, as the processes start others meanwhile.
fn move_all(from: &Path, to: &Path) {
    for _ in 0..MOST_MOVES {
        let inside = fs::read_to_string(from.join("cgroup.procs")).unwrap_or_default();
        // Kernel threads cannot be moved, and do no harm here.
        let moved = inside.lines().filter(|pid| fs::write(to.join("cgroup.procs"), pid).is_ok());
        if moved.count() == 0 {
            return;
        }
    }
}

impl Drop for Moved {
    fn drop(&mut self) {
        drop(set(&self.top, "-memory"));
        move_all(&self.aside, &self.top);
        // It may contain the groups of another test's machines. The next run then removes it.
        drop(fs::remove_dir(&self.aside));
    }
}

/// A few calls take a tenth of a second. One is nearly always enough.
const MOST_ASKS: u32 = 100;
const MOST_MOVES: u32 = 100;
/// The number of groups created by this process.
static MADE: AtomicU32 = AtomicU32::new(0);

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    /// This test needs root and a kernel with control groups, but no machine.
    #[test]
    fn a_process_in_the_group_is_killed_by_the_kernel_and_its_neighbour_is_not() {
        let memory = match Memory::limited() {
            Ok(memory) => memory,
            Err(why) => {
                println!("SKIPPED a_process_in_the_group_is_killed: {why}");
                return;
            }
        };
        let mut asks = Command::new("sh");
        // Each line makes the shell use a little more memory.
        asks.args(["-c", "read a; while :; do a=\"$a$a.\"; done"]).stdin(Stdio::piped());
        let mut asks = asks.spawn().expect("a shell");
        let mut neighbour = Command::new("sleep").arg("60").spawn().expect("sleep");
        let input = std::sync::Mutex::new(asks.stdin.take());
        let before = memory.killed();
        let go = || drop(input.lock().expect("no thread panics").take());
        memory.run_out(&[asks.id().to_string()], go, || {
            let status = asks.wait().expect("our child");
            assert_eq!(std::os::unix::process::ExitStatusExt::signal(&status), Some(9));
        });
        assert_eq!(memory.killed(), before + 1);
        assert!(neighbour.try_wait().expect("our child").is_none(), "it is not in the group");
        neighbour.kill().expect("our child");
        neighbour.wait().expect("our child");
    }
}
