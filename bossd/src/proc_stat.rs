//! The processes in /proc, and the fields of `/proc/PID/stat` that bossd uses. The numbers are those of proc(5).

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::sync::LazyLock;

/// Returns the ids of the processes or threads in a directory of /proc; none if it cannot be read.
pub(crate) fn ids_in(directory: impl AsRef<Path>) -> impl Iterator<Item = i32> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Reads a file of a process. Such a file has no size, so `fs::read` would ask for it in up to ten pieces.
/// A demote may wait for the files of thousands of processes.
pub(crate) fn read_whole(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let mut content = Vec::with_capacity(4096);
    // Without `take`, two more system calls would ask for the size.
    File::open(path)?.take(u64::MAX).read_to_end(&mut content)?;
    Ok(content)
}

/// Returns the id of this boot; an empty one without /proc.
pub(crate) fn boot_id() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}

/// What follows the name of a process. A process that is gone has no fields.
#[derive(Debug)]
pub(crate) struct ProcStat(String);

impl ProcStat {
    /// Reads that of a process of this host. This may wait for the kernel.
    pub(crate) fn of(pid: i32) -> Self {
        Self::read(format!("/proc/{pid}/stat"))
    }

    /// The same for a file of this format.
    pub(crate) fn read(path: impl AsRef<Path>) -> Self {
        Self::parse(&read_whole(path).unwrap_or_default())
    }

    pub(crate) fn parse(stat: &[u8]) -> Self {
        // The name is in parentheses and may contain anything, even parentheses.
        let end_of_name = stat.iter().rposition(|byte| *byte == b')');
        let fields = end_of_name.map_or(&[][..], |end| &stat[end + 1..]);
        Self(String::from_utf8_lossy(fields).into_owned())
    }

    /// Returns whether the main thread has ended, or the process is gone.
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.text(3), None | Some("Z" | "X" | "x"))
    }

    /// Returns whether the main thread runs or waits only for a processor.
    pub(crate) fn is_runnable(&self) -> bool {
        self.text(3) == Some("R")
    }

    pub(crate) fn parent(&self) -> Option<i32> {
        self.number(4)
    }

    pub(crate) fn group(&self) -> Option<i32> {
        self.number(5)
    }

    pub(crate) fn is_exiting(&self) -> bool {
        self.has_flag(PF_EXITING)
    }

    /// Returns whether it still runs the program of its parent.
    pub(crate) fn is_only_forked(&self) -> bool {
        self.has_flag(PF_FORKNOEXEC)
    }

    pub(crate) fn is_of_kernel(&self) -> bool {
        self.has_flag(PF_KTHREAD)
    }

    pub(crate) fn threads(&self) -> Option<u32> {
        self.number(20)
    }

    /// Returns the start time, in ticks since boot.
    pub(crate) fn began(&self) -> Option<u64> {
        self.number(22)
    }

    /// Returns whether this is all of the environment, which was read before these fields. The kernel
    /// shows none of it, or only its beginning, if the process replaces its program meanwhile.
    pub(crate) fn confirms(&self, environment: &[u8]) -> bool {
        // An imitation of the kernel, such as gVisor, shows no sizes.
        static SHOWS_SIZES: LazyLock<bool> = LazyLock::new(|| {
            ProcStat::read("/proc/self/stat").number::<u64>(51).is_some_and(|end| end != 0)
        });
        // The kernel sets the start of the code last.
        let is_loaded = self.number::<u64>(26).is_some_and(|start_of_code| start_of_code != 0);
        let size = || self.number::<u64>(51)?.checked_sub(self.number(50)?);
        !*SHOWS_SIZES || is_loaded && size() == Some(environment.len() as u64)
    }

    fn has_flag(&self, flag: u64) -> bool {
        self.number::<u64>(9).is_some_and(|flags| flags & flag != 0)
    }

    fn number<T: std::str::FromStr>(&self, field: usize) -> Option<T> {
        self.text(field)?.parse().ok()
    }

    fn text(&self, field: usize) -> Option<&str> {
        self.0.split_ascii_whitespace().nth(field - 3)
    }
}

// From the kernel's `linux/sched.h`.
const PF_EXITING: u64 = 4;
const PF_FORKNOEXEC: u64 = 0x40;
const PF_KTHREAD: u64 = 0x0020_0000;

#[cfg(test)]
mod tests {
    use nix::unistd::{getpgrp, getpid, getppid};

    use super::*;

    #[test]
    fn the_fields_of_this_process_are_those_that_the_kernel_tells_otherwise() {
        let own = ProcStat::of(getpid().as_raw());
        assert_eq!(own.parent(), Some(getppid().as_raw()));
        assert_eq!(own.group(), Some(getpgrp().as_raw()));
        assert!(!own.has_ended() && !own.is_exiting() && !own.is_of_kernel(), "{own:?}");
        assert!(!own.is_only_forked(), "{own:?}");
        assert!(own.began().is_some_and(|ticks| ticks > 0), "{own:?}");
        assert!(ProcStat::read("/proc/thread-self/stat").is_runnable());
    }

    #[test]
    fn a_subshell_is_only_forked() {
        let script = "(read -r stat </proc/self/stat; echo \"$stat\"); :";
        let said = std::process::Command::new("/bin/sh").args(["-c", script]).output();
        assert!(ProcStat::parse(&said.expect("a shell").stdout).is_only_forked());
    }

    #[test]
    fn a_name_may_contain_anything_and_a_process_that_is_gone_has_ended() {
        let exiting = ProcStat::parse(b"7 (a ) Z \xff) R 1 7 7 0 -1 4194308 0 0");
        assert!(exiting.is_runnable() && exiting.is_exiting() && !exiting.has_ended());
        assert!(!ProcStat::parse(b"7 (a) S 1 7 7 0 -1 4194304 0 0").is_exiting());
        let gone = ProcStat::of(i32::MAX);
        assert!(gone.has_ended() && !gone.is_exiting() && gone.began().is_none());
    }
}
