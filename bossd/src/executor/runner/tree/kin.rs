//! Kills a running hook or task of a dead bossd with its steps. A step may have no mark, as below `su -`. Then only
//! its parent or its process group tells where it belongs. This process adopts none of them, so it stops
//! them all before the first one is killed.

use std::collections::BTreeSet;

use nix::sys::signal::{Signal, kill as send, killpg};
use nix::unistd::{Pid, getpgid, getpgrp, getpid};

use super::{Process, ProcessTree};
use crate::proc_stat::ids_in;

/// Returns the ids of this process, of its ancestors and of their process groups. A hook may have started
/// one of them, for example an sshd. The kill of its kin would end this process.
fn own_kin() -> BTreeSet<i32> {
    let above = Process::own_ancestors().flat_map(|process| [process.pid, process.group]);
    above.chain([getpid().as_raw(), getpgrp().as_raw(), INIT]).collect()
}

/// Sends SIGKILL to these processes, to the process groups that they lead, and to everything below those.
/// Returns them all. It leaves out [`own_kin`].
pub fn kill(found: &[i32]) -> Vec<i32> {
    if found.is_empty() {
        return Vec::new();
    }
    let (mut seen, mut stopped) = (own_kin(), Vec::new());
    let mut ahead = found.to_vec();
    while !ahead.is_empty() {
        ahead.retain(|pid| seen.insert(*pid));
        stopped.extend(&ahead);
        let mut groups = ahead.clone();
        groups.retain(|pid| signal_with_group(*pid, Signal::SIGSTOP));
        let tree = ProcessTree::look();
        ahead = ahead.iter().flat_map(|pid| tree.ids_below(*pid)).chain(members(&groups)).collect();
    }
    // What was found last goes first: the kernel continues a stopped process group that loses its parent.
    for pid in stopped.iter().rev() {
        signal_with_group(*pid, Signal::SIGKILL);
    }
    stopped
}

/// Returns whether a process group has this id. Its signal also reaches a child that is just being forked.
fn signal_with_group(pid: i32, signal: Signal) -> bool {
    let pid = Pid::from_raw(pid);
    // An error means that it has ended, or that it will count as a survivor.
    let _ = send(pid, signal);
    killpg(pid, signal).is_ok()
}

fn members(groups: &[i32]) -> Vec<i32> {
    if groups.is_empty() {
        return Vec::new();
    }
    let group_of = |pid: &i32| getpgid(Some(Pid::from_raw(*pid)));
    ids_in("/proc")
        .filter(|pid| group_of(pid).is_ok_and(|it| groups.contains(&it.as_raw())))
        .collect()
}

/// A signal to the process group with this id would go to all processes.
const INIT: i32 = 1;

#[cfg(test)]
mod tests {
    use nix::unistd::{getppid, setpgid};

    use super::*;
    use crate::testing::alone;

    #[test]
    fn this_process_and_those_above_it_are_left_out_with_their_groups() {
        alone(|| {
            let parent = Process::read(getppid().as_raw()).expect("it waits");
            setpgid(Pid::from_raw(0), Pid::from_raw(0)).expect("it leads no session");
            let own = [getpid().as_raw(), parent.pid, parent.group, INIT];
            // First, so that a fault kills nothing.
            assert!(own_kin().is_superset(&own.into()));
            assert_eq!(kill(&own[..1]), [0; 0]);
        });
    }
}
