//! Lists the processes of this host for a search that must not miss a daemon. A daemon starts a copy of
//! itself and ends. If it does that between the listing and its turn, the search sees neither of them. So
//! the search also gets the processes that are new after it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::DirEntryExt;
use std::{fs, mem};

use crate::proc_stat::ProcStat;

/// Yields all processes, and then those that are new. Search each list before you take the next one.
#[derive(Debug, Default)]
pub(super) struct Listings {
    /// Each id with the inode of its directory. A later process with the same id has another inode.
    seen: BTreeMap<i32, u64>,
    /// What an earlier search has settled.
    settled: BTreeSet<(i32, u64)>,
    last: Vec<i32>,
    count: u32,
}

impl Listings {
    /// Begins the lists for another search. They leave out the processes of the last lists, except for the
    /// `unsettled` ones.
    pub(super) fn begin_again(&mut self, unsettled: &[i32]) {
        let mut seen = mem::take(&mut self.seen);
        for pid in unsettled {
            seen.remove(pid);
        }
        *self = Self { settled: seen.into_iter().collect(), ..Self::default() };
    }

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
        self.last.clear();
        for (pid, inode) in processes() {
            if let Entry::Vacant(place) = self.seen.entry(pid) {
                place.insert(inode);
                self.last.extend((!self.settled.contains(&(pid, inode))).then_some(pid));
            }
        }
        Some(self.last.clone())
    }
}

/// Returns the id of each process, and the inode of its directory.
fn processes() -> impl Iterator<Item = (i32, u64)> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.ino())))
}

/// On a busy host some process always ends, and a demote waits for the search.
const MOST: u32 = 8;

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use super::*;

    #[test]
    fn the_next_search_gets_new_processes_unsettled_ones_and_those_with_the_id_of_another() {
        let start = || Command::new("sleep").arg("60").spawn().expect("sleep");
        let mut children = Vec::from([(); 3].map(|()| start()));
        // The kernel keeps the inode of a directory that is open.
        let open = |child: &Child| fs::File::open(format!("/proc/{}", child.id())).expect("ours");
        let mut kept: Vec<_> = children.iter().map(open).collect();
        let mut listings = Listings::default();
        listings.by_ref().for_each(drop);
        children.push(start());
        kept.extend(children.last().map(open));
        let pids: Vec<_> = children.iter().map(|child| child.id().cast_signed()).collect();
        // As if an earlier process had had this id.
        listings.seen.insert(pids[2], 0);
        for (unsettled, wanted) in [(&pids[1..2], &pids[1..]), (&[], &[])] {
            listings.begin_again(unsettled);
            let listed: BTreeSet<_> = listings.by_ref().flatten().collect();
            let ours: Vec<_> = pids.iter().copied().filter(|pid| listed.contains(pid)).collect();
            assert_eq!(ours, wanted);
        }
        for mut child in children {
            child.kill().expect("our child");
            child.wait().expect("our child");
        }
    }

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
