//! Tells where a process comes from, if its parent and its environment do not. A daemon leaves its parent,
//! its process group and its session, and many overwrite their environment with a title. But it keeps its
//! resource limits.
//!
//! Linux has not enforced the limit for file locks since version 2.4.25, so its soft value can carry a stamp.
//! Reading it waits for no disk. A process loses its stamp if it sets that limit, as su(1) and runuser(1) do on
//! Debian. It gets none if the hard limit is finite. So the searches use the environment too.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use std::fs;
use std::path::Path;

use nix::errno::Errno;
use nix::libc::rlim_t;
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::sys::signal::kill;
use nix::unistd::Pid;

use super::listings::Listings;
use crate::sys;

/// What has started a process, directly or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A hook that was called with `promote` or `reassert`.
    Promote = 0,
    /// The worker, which has this stamp itself.
    Worker = 1,
}

/// The stamp of one instance of bossd, or of any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    origin: Origin,
    instance: Option<u32>,
}

impl Stamp {
    /// For a search among all processes of a host.
    pub fn of(origin: Origin, run_directory: &Path) -> Self {
        Self { origin, instance: Some(instance(run_directory)) }
    }

    /// For a search among the descendants of this process, which have no stamp of another instance.
    pub fn of_any(origin: Origin) -> Self {
        Self { origin, instance: None }
    }

    /// Returns whether a process has this stamp, and this one may kill it. It keeps it until it is reaped.
    pub fn is_on(self, pid: i32) -> bool {
        let found = match sys::limit_of_locks(pid) {
            Ok((soft, u64::MAX)) => u32::try_from(soft).ok().and_then(Self::in_value),
            Ok(_) | Err(Errno::ESRCH) => None,
            // Root in a container may lack the capability. The file takes ten times as long.
            Err(_) => kill(Pid::from_raw(pid), None).ok().and_then(|()| {
                Self::in_limits(&fs::read_to_string(format!("/proc/{pid}/limits")).ok()?)
            }),
        };
        found.is_some_and(|found| found == self || found.any() == self)
    }

    /// Returns the processes of this host that have this stamp.
    pub fn processes(self) -> Vec<i32> {
        Listings::default().flatten().filter(|pid| self.is_on(*pid)).collect()
    }

    fn any(self) -> Self {
        Self::of_any(self.origin)
    }

    /// Parses /proc/PID/limits.
    fn in_limits(limits: &str) -> Option<Self> {
        let line = limits.lines().find_map(|line| line.strip_prefix("Max file locks"))?;
        let mut words = line.split_ascii_whitespace();
        let (soft, hard) = (words.next()?.parse().ok()?, words.next()?);
        Self::in_value(soft).filter(|_| hard == "unlimited")
    }

    fn in_value(value: u32) -> Option<Self> {
        let origin = if value & ORIGIN == 0 { Origin::Promote } else { Origin::Worker };
        let stamp = Self { origin, instance: Some(value & INSTANCE) };
        (value & !(INSTANCE | ORIGIN) == BASE).then_some(stamp)
    }
}

/// Stamps this process and all that it starts from now on.
pub fn put(origin: Origin, run_directory: &Path) {
    if soft_limit().is_some() {
        set_soft_limit((BASE | instance(run_directory) | origin as u32).into());
    }
}

/// Removes a stamp that this process has inherited. Otherwise a replica would pass for the work of a boss.
pub fn remove() {
    if soft_limit().and_then(|soft| Stamp::in_value(u32::try_from(soft).ok()?)).is_some() {
        set_soft_limit(RLIM_INFINITY);
    }
}

/// Returns `None` if the hard limit is finite.
fn soft_limit() -> Option<rlim_t> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_LOCKS).ok()?;
    (hard == RLIM_INFINITY).then_some(soft)
}

fn set_soft_limit(value: rlim_t) {
    // After an error, the searches have only the environment.
    let _ = setrlimit(Resource::RLIMIT_LOCKS, value, RLIM_INFINITY);
}

/// A host sees the processes of its containers, and their bossd may use the same run directory.
fn instance(run_directory: &Path) -> u32 {
    let namespace = fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    let name = format!("{}{}", namespace.display(), run_directory.display());
    crc32fast::hash(name.as_bytes()) & INSTANCE
}

// The bits of a stamp. Its value fits a kernel with 32 bits. A clean-up searches for the stamps of an
// earlier version, so they must not change.
const BASE: u32 = 0x6000_0000;
const INSTANCE: u32 = 0x0fff_fffe;
const ORIGIN: u32 = 1;

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use nix::unistd::Uid;

    use super::*;
    use crate::testing::alone;

    #[test]
    fn a_child_has_the_stamp_of_its_origin_and_instance_and_no_other() {
        alone(|| {
            let home = tempfile::tempdir().expect("a directory");
            put(Origin::Worker, home.path());
            let mut child = Command::new("sleep").arg("60").env_clear().spawn().expect("sleep");
            remove();
            let pid = child.id().cast_signed();
            assert_eq!(Stamp::of(Origin::Worker, home.path()).processes(), [pid]);
            assert!(Stamp::of_any(Origin::Worker).is_on(pid));
            for other in [
                Stamp::of_any(Origin::Promote),
                Stamp::of(Origin::Promote, home.path()),
                Stamp::of(Origin::Worker, &home.path().join("other")),
            ] {
                assert!(!other.is_on(pid), "{other:?}");
            }
            child.kill().expect("our child");
            child.wait().expect("our child");
        });
    }

    #[test]
    fn root_with_few_capabilities_reads_the_stamp_of_another_user_if_it_may_kill_the_process() {
        if !Uid::effective().is_root() {
            return println!("SKIPPED root_with_few_capabilities_reads_the_stamp: not root");
        }
        alone(|| {
            const CAP_KILL: u64 = 1 << 5;
            put(Origin::Promote, Path::new("/run/boss"));
            let mut cat = Command::new("cat");
            let mut child = cat.uid(65_534).stdin(Stdio::piped()).spawn().expect("cat");
            let pid = child.id().cast_signed();
            for kept in [CAP_KILL, 0] {
                sys::drop_capabilities(kept).expect("they may be dropped");
                assert_eq!(sys::limit_of_locks(pid), Err(Errno::EPERM));
                assert_eq!(Stamp::of_any(Origin::Promote).is_on(pid), kept == CAP_KILL);
            }
            child.wait().expect("it ends with its input");
        });
    }

    #[test]
    fn a_hard_limit_of_the_operator_stays() {
        alone(|| {
            setrlimit(Resource::RLIMIT_LOCKS, BASE.into(), BASE.into()).expect("it may be lowered");
            put(Origin::Worker, Path::new("/run/boss"));
            remove();
            assert_eq!(getrlimit(Resource::RLIMIT_LOCKS), Ok((BASE.into(), BASE.into())));
            assert!(!Stamp::of_any(Origin::Promote).is_on(std::process::id().cast_signed()));
        });
    }

    #[test]
    fn usual_limits_are_no_stamps() {
        let found = |soft| Stamp::in_limits(&format!("Max file locks {soft} unlimited locks\n"));
        for soft in ["unlimited", "0", "1024", "1073741824", "2000000000", "2147483647"] {
            assert_eq!(found(soft), None, "{soft}");
        }
        assert_eq!(found("1610612739"), Some(Stamp { origin: Origin::Worker, instance: Some(2) }));
    }
}
