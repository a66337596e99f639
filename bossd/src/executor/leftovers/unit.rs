//! Ends the other processes in the unit of a clean-up, which it finds by their control group.

use std::fs;
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tracing::info;

use crate::proc_stat::ids_in;

/// After a clean-up that has demoted everything, ends the other processes in its unit: what hooks
/// left running, and an elector that has not ended by itself. `KillMode=process` leaves this to
/// bossd, because the service manager would also kill the stand-in.
pub(in crate::executor) fn end_unit() {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let Some(group) = UnitGroup::of(&groups) else { return };
    let mut told = false;
    for look in 0..LOOKS {
        let left = group.others();
        if left.is_empty() {
            return;
        }
        // An elector whose executor has died hands over and ends by itself.
        if look >= LOOKS_BEFORE_KILL {
            if !std::mem::replace(&mut told, true) {
                info!("killing the processes that are left in bossd's unit: {left:?}");
            }
            for pid in left {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        thread::sleep(BETWEEN_LOOKS);
    }
}

/// The control group of a service, in the hierarchy that systemd uses.
#[derive(Debug, PartialEq, Eq)]
struct UnitGroup(String);

impl UnitGroup {
    /// Returns the group of a process; `None` if it is not in a service.
    fn of(groups: &str) -> Option<Self> {
        // systemd starts a clean-up in a separate group if the unit's group is delegated.
        let group = path(groups)?;
        let group = group.strip_suffix("/.control").unwrap_or(group);
        group.ends_with(".service").then(|| Self(group.to_owned()))
    }

    fn has(&self, groups: &str) -> bool {
        let below = path(groups).and_then(|path| path.strip_prefix(self.0.as_str()));
        below.is_some_and(|below| below.is_empty() || below.starts_with('/'))
    }

    /// Returns all live processes in the group except this one and those that carry an order to
    /// stop units.
    fn others(&self) -> Vec<i32> {
        let is_other = |pid: &i32| {
            let about = |what: &str| fs::read_to_string(format!("/proc/{pid}/{what}"));
            pid.cast_unsigned() != std::process::id()
                && about("cgroup").is_ok_and(|groups| self.has(&groups))
                && !about("stat").is_ok_and(|stat| stat.contains(") Z "))
                && !about("cmdline").is_ok_and(|words| orders_to_stop(&words))
        };
        ids_in("/proc").filter(is_other).collect()
    }
}

/// Returns whether a process with this /proc/PID/cmdline is `systemctl stop`. It sends its order only
/// when systemd has time, and without the order a killed service would be restarted.
fn orders_to_stop(words: &str) -> bool {
    let mut words = words.split('\0');
    let program = words.next().and_then(|program| program.rsplit('/').next());
    program == Some("systemctl") && words.any(|word| word == "stop")
}

/// Returns the path in the hierarchy that systemd uses, from /proc/PID/cgroup: its own, or that of
/// version 2.
fn path(groups: &str) -> Option<&str> {
    let line = |tree: &str| groups.lines().find_map(|line| line.split_once(tree));
    line(":name=systemd:").or_else(|| line("0::")).map(|(_, path)| path)
}

const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
/// A handover takes some ten milliseconds, and the next start waits for this.
const LOOKS_BEFORE_KILL: u32 = 15;
/// A process that still exists after this many checks is held by the kernel.
const LOOKS: u32 = 100;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_group_of_a_service_has_what_is_below_it_and_nothing_else() {
        let hybrid = "9:name=systemd:/system.slice/bossd.service\n4:memory:/\n0::/elsewhere\n";
        let group = UnitGroup::of(hybrid).expect("a service");
        assert!(group.has("1:name=systemd:/system.slice/bossd.service/hook\n0::/\n"));
        assert!(!group.has("1:name=systemd:/system.slice/bossd.service2\n0::/\n"));
        assert!(!group.has("1:name=systemd:/system.slice/other.service\n0::/\n"));
        let delegated = "0::/system.slice/bossd.service/.control\n";
        assert_eq!(UnitGroup::of(delegated).as_ref(), Some(&group));
        for none in ["0::/\n", "0::/user.slice/session-1.scope\n", ""] {
            assert_eq!(UnitGroup::of(none), None, "{none}");
        }
    }

    #[test]
    fn an_order_that_systemd_has_not_taken_yet_is_left_alone() {
        for order in [
            "systemctl\0--no-ask-password\0--no-pager\0stop\0--no-block\0boss.target\0",
            "/usr/bin/systemctl\0stop\0a.service\0",
        ] {
            assert!(orders_to_stop(order), "{order:?}");
        }
        for other in [
            "systemctl\0show\0a.service\0",
            "systemctl\0start\0stop.service\0",
            "sh\0-c\0systemctl stop a.service\0",
            "bossd\0--elector\0",
            "",
        ] {
            assert!(!orders_to_stop(other), "{other:?}");
        }
    }
}
