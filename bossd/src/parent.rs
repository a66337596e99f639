//! Detects the end of the parent process. The channel to it closes too, but not while the kernel
//! holds a thread of the dead process on a disk that does not answer, because its files stay open
//! until then. So the kernel sends a signal when the thread that started this process ends. In the
//! executor, that thread never waits for a disk ([`crate::executor::starter`]).

use std::fs;
use std::sync::LazyLock;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::{Pid, getppid};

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

/// Returns whether a process has ended or was killed but is still held by the kernel. Returns
/// `false` if the process does not exist.
pub fn is_dying(process: Pid) -> bool {
    let about = |what: &str| {
        let text = fs::read(format!("/proc/{process}/{what}")).unwrap_or_default();
        String::from_utf8_lossy(&text).into_owned()
    };
    is_killed(&about("status")) || is_exiting(&about("stat"))
}

/// Returns whether the main thread is exiting, by /proc/PID/stat. Pending signals are not shown in
/// that state.
fn is_exiting(stat: &str) -> bool {
    flags(stat).is_some_and(|flags| flags & PF_EXITING != 0)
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

/// The flags of a process, from its /proc/PID/stat.
pub fn flags(stat: &str) -> Option<u64> {
    number(stat, 9)
}

/// The start time of a process in ticks since boot, from its /proc/PID/stat.
pub fn began(stat: &str) -> Option<u64> {
    number(stat, 22)
}

/// The state of a process or thread, from its /proc/PID/stat. `R` is one that runs or waits for a
/// processor.
pub fn state(stat: &str) -> Option<&str> {
    text(stat, 3)
}

/// Returns whether all of the environment of a process was read, by its /proc/PID/stat from afterwards.
/// The kernel shows none of it, or only its beginning, if the process replaces its program meanwhile.
pub fn is_whole(environment: &[u8], stat: &str) -> bool {
    // An imitation of the kernel, such as gVisor, shows no sizes.
    static SHOWS_SIZES: LazyLock<bool> = LazyLock::new(|| {
        let own = fs::read_to_string("/proc/self/stat").unwrap_or_default();
        number(&own, 51).is_some_and(|end| end != 0)
    });
    // The kernel sets the start of the code last.
    let is_loaded = number(stat, 26).is_some_and(|start_of_code| start_of_code != 0);
    let size = || number(stat, 51)?.checked_sub(number(stat, 50)?);
    !*SHOWS_SIZES || is_loaded && size() == Some(environment.len() as u64)
}

fn number(stat: &str, field: usize) -> Option<u64> {
    text(stat, field)?.parse().ok()
}

/// Field number `field` of proc(5). The second field, a name in brackets, can contain anything.
fn text(stat: &str, field: usize) -> Option<&str> {
    let (_, after_name) = stat.rsplit_once(')')?;
    after_name.split_whitespace().nth(field - 3)
}

const SIGKILL: u64 = 1 << (nix::libc::SIGKILL - 1);
/// From the kernel's `linux/sched.h`.
const PF_EXITING: u64 = 4;

#[cfg(test)]
mod tests {
    use super::*;

    fn status(state: &str, pending: &str) -> String {
        format!("Name:\tbossd\nState:\t{state}\nSigPnd:\t{pending}\nShdPnd:\t0000000000000000\n")
    }

    #[test]
    fn a_killed_process_is_dying_and_one_that_only_waits_for_a_disk_is_not() {
        assert!(!is_killed(&status("S (sleeping)", "0000000000000000")));
        assert!(!is_killed(&status("D (disk sleep)", "0000000000004000")), "a SIGTERM");
        assert!(is_killed(&status("D (disk sleep)", "0000000000000100")));
        assert!(is_killed(&status("Z (zombie)", "0000000000000000")));
        assert!(!is_killed(""), "it is gone");
    }

    #[test]
    fn a_process_that_is_exiting_is_known_by_its_flags() {
        let own = fs::read_to_string("/proc/self/stat").expect("a process has one");
        assert!(!is_exiting(&own), "{own}");
        assert!(began(&own).is_some_and(|ticks| ticks > 0), "{own}");
        assert!(is_exiting("7 (a ) b) R 1 7 7 0 -1 4194308 0 0"));
        assert!(!is_exiting("7 (a) S 1 7 7 0 -1 4194304 0 0"));
        assert!(!is_exiting(""));
    }
}
