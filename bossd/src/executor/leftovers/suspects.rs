//! Chooses the processes that a search after a crash must read. A host may have thousands, each file of a
//! process takes about 15 us, and the demote waits. So most processes cost one file in the first search,
//! and none in the next ones.

use nix::unistd::{Pid, getpgid};

use crate::executor::listings::Listings;
use crate::executor::stand_in::{self, ExecutorStart};
use crate::proc_stat::ProcStat;

/// The processes that may belong to a hook or a task, for the repeated searches of one clean-up.
#[derive(Debug, Default)]
pub(super) struct Suspects(Listings);

impl Suspects {
    /// Returns the [`Listings`] for the next search. Of the processes that the last search had, they have
    /// only the `unsettled` ones.
    pub(super) fn lists(&mut self, unsettled: &[i32]) -> impl Iterator<Item = Vec<i32>> + use<'_> {
        self.0.begin_again(unsettled);
        let start = stand_in::executor_start();
        let is_suspect = move |pid: &i32| is_suspect(*pid, start);
        self.0.by_ref().map(move |pids| pids.into_iter().filter(is_suspect).collect())
    }
}

/// Reads /proc/PID/stat only if that can clear the process.
fn is_suspect(pid: i32, start: Option<&ExecutorStart>) -> bool {
    if pid.cast_unsigned() == std::process::id() {
        return false;
    }
    let may_be_of_kernel = || getpgid(Some(Pid::from_raw(pid))) == Ok(Pid::from_raw(0));
    if start.is_some_and(|start| start.may_be_older(pid)) || may_be_of_kernel() {
        return may_be_of_hook(&ProcStat::of(pid), start.map(|start| start.ticks));
    }
    true
}

/// Decides by /proc/PID/stat: kernel threads run no program, and processes that started before
/// `since` are older than the first hook. A process without this information may belong to a hook.
fn may_be_of_hook(stat: &ProcStat, since: Option<u64>) -> bool {
    let is_older = stat.began().zip(since).is_some_and(|(began, since)| began < since);
    !stat.is_of_kernel() && !is_older
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn threads_of_the_kernel_and_what_is_older_than_the_first_hook_are_left_out() {
        let stat = |flags: u64, began: u64| {
            let stat =
                format!("7 (a ) b) S 1 7 7 0 -1 {flags} 0 0 0 0 0 0 0 0 20 0 1 0 {began} 0 0");
            ProcStat::parse(stat.as_bytes())
        };
        assert!(may_be_of_hook(&stat(0x0040_0000, 500), None));
        assert!(!may_be_of_hook(&stat(0x0020_8040, 500), None));
        assert!(may_be_of_hook(&stat(0, 500), Some(500)));
        assert!(!may_be_of_hook(&stat(0, 499), Some(500)));
        assert!(may_be_of_hook(&ProcStat::parse(b""), Some(500)), "it is gone, or shows nothing");
    }

    #[test]
    fn a_process_that_the_stand_in_has_listed_at_its_start_is_judged_by_its_age() {
        let mut child = Command::new("sleep").arg("60").spawn().expect("sleep");
        let pid = child.id().cast_signed();
        let began = ProcStat::of(pid).began().expect("it runs");
        assert!(!is_suspect(pid, Some(&ExecutorStart::at(began + 1))));
        // A hook that was faster than the stand-in, or that has the id of an older process.
        assert!(is_suspect(pid, Some(&ExecutorStart::at(began))));
        assert!(is_suspect(pid, None));
        child.kill().expect("our child");
        child.wait().expect("our child");
    }
}
