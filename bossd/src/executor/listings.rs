//! Lists the processes of this host for a search that must not miss a daemon. A daemon starts a copy of
//! itself and ends. If it does that between the listing and its turn, the search sees neither of them. So
//! the search also gets the processes that are new after it.

use std::collections::BTreeSet;

use crate::proc_stat::{ProcStat, ids_in};

/// Yields all processes, and then those that are new. Search each list before you take the next one.
#[derive(Debug, Default)]
pub(super) struct Listings {
    seen: BTreeSet<i32>,
    last: Vec<i32>,
    count: u32,
}

impl Listings {
    /// Returns whether a process of the last list may have ended before its turn.
    fn is_in_doubt(&self) -> bool {
        let ends = |pid: &i32| {
            let stat = ProcStat::of(*pid);
            stat.has_ended() || stat.is_exiting()
        };
        match self.count {
            // Another listing is cheaper than a look at all processes.
            0 | 1 => true,
            2..MOST => self.last.iter().any(ends),
            MOST.. => false,
        }
    }
}

impl Iterator for Listings {
    type Item = Vec<i32>;

    fn next(&mut self) -> Option<Vec<i32>> {
        if !self.is_in_doubt() {
            return None;
        }
        self.count += 1;
        self.last = ids_in("/proc").filter(|pid| self.seen.insert(*pid)).collect();
        Some(self.last.clone())
    }
}

/// On a busy host some process always ends, and a demote waits for the search.
const MOST: u32 = 8;

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_lists_end_although_new_processes_keep_ending_and_name_none_twice() {
        let start = || Command::new("sleep").arg("60").spawn().expect("sleep");
        let (mut child, mut all, mut lists) = (start(), BTreeSet::new(), 0);
        for list in Listings::default() {
            assert!(list.contains(&child.id().cast_signed()));
            assert!(list.into_iter().all(|pid| all.insert(pid)));
            lists += 1;
            child.kill().expect("our child");
            child.wait().expect("our child");
            child = start();
        }
        assert_eq!(lists, MOST);
        child.kill().expect("our child");
        child.wait().expect("our child");
    }
}
