//! Detects the end of the parent process. The channel to it closes too, but not while the kernel
//! holds a thread of the dead process on a disk that does not answer, because its files stay open
//! until then. So the kernel sends a signal when the thread that started this process ends. In the
//! executor, that thread never waits for a disk ([`crate::executor::starter`]).

use std::fs::{self, File};
use std::io::{Read, Seek};
use std::sync::Arc;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::{Pid, getppid};

use crate::proc_stat::ProcStat;

/// The signal for the end of the parent. No other program has a reason to send it to bossd.
pub const ENDED: Signal = Signal::SIGPWR;

/// Asks the kernel to send [`ENDED`] to this process. The main thread must call this when it is
/// ready for the signal. Returns `false` if the parent is already dead.
#[must_use]
pub fn tell_its_end() -> bool {
    tell_its_end_by(ENDED)
}

/// The same with another signal.
#[must_use]
pub fn tell_its_end_by(signal: Signal) -> bool {
    // If the kernel does not support this, the channel remains.
    let _ = set_pdeathsig(signal);
    !is_dying(getppid())
}

/// Returns whether the process that was the parent has ended, or is dying.
pub fn has_ended(parent: Pid) -> bool {
    is_dying(parent) || getppid() != parent
}

/// The parent, for a process that cannot open files later.
#[derive(Debug, Clone)]
pub struct OpenParent {
    pid: Pid,
    /// /proc/PID/status, or `None` if it could not be opened.
    status: Option<Arc<File>>,
}

impl OpenParent {
    /// `pid` is the process that has started this one.
    pub fn of(pid: u32) -> Self {
        let status = File::open(format!("/proc/{pid}/status")).ok().map(Arc::new);
        Self { pid: Pid::from_raw(pid.cast_signed()), status }
    }

    /// Returns whether its main thread can do nothing any more. While the kernel holds another one of its
    /// threads, it stays the parent.
    pub fn has_ended(&self) -> bool {
        let mut status = Vec::new();
        if let Some(mut file) = self.status.as_deref() {
            // This fails when the process is gone.
            let _ = file.rewind().and_then(|()| file.read_to_end(&mut status));
        }
        is_killed(&String::from_utf8_lossy(&status)) || getppid() != self.pid
    }
}

/// Returns whether a process has ended or was killed but is still held by the kernel. Returns
/// `false` if the process does not exist.
pub fn is_dying(process: Pid) -> bool {
    let status = fs::read(format!("/proc/{process}/status")).unwrap_or_default();
    // A process that is exiting shows no pending signals.
    is_killed(&String::from_utf8_lossy(&status)) || ProcStat::of(process.as_raw()).is_exiting()
}

/// Returns whether the main thread has ended or has a pending SIGKILL, by /proc/PID/status.
fn is_killed(status: &str) -> bool {
    let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let is_pending = |name: &str| {
        let pending = field(name).and_then(|mask| u64::from_str_radix(mask, 16).ok());
        pending.is_some_and(|mask| mask & SIGKILL != 0)
    };
    field("State:").is_some_and(|state| state.starts_with(['Z', 'X']))
        || is_pending("SigPnd:")
        || is_pending("ShdPnd:")
}

const SIGKILL: u64 = 1 << (nix::libc::SIGKILL - 1);

#[cfg(test)]
mod tests {
    use super::*;

    fn status(state: &str, pending: &str) -> String {
        format!("Name:\tbossd\nState:\t{state}\nSigPnd:\t{pending}\nShdPnd:\t0000000000000000\n")
    }

    #[test]
    fn a_parent_that_runs_has_not_ended() {
        let parent = OpenParent::of(getppid().as_raw().cast_unsigned());
        assert!(parent.status.is_some() && !parent.has_ended());
        assert!(OpenParent::of(std::process::id()).has_ended(), "another process is the parent");
    }

    #[test]
    fn a_killed_process_is_dying_and_one_that_only_waits_for_a_disk_is_not() {
        assert!(!is_killed(&status("S (sleeping)", "0000000000000000")));
        assert!(!is_killed(&status("D (disk sleep)", "0000000000004000")), "a SIGTERM");
        assert!(is_killed(&status("D (disk sleep)", "0000000000000100")));
        assert!(is_killed(&status("Z (zombie)", "0000000000000000")));
        assert!(!is_killed(""), "it is gone");
    }
}
