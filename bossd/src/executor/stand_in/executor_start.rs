//! When the executor of a stand-in has started. Older processes are not its hooks, so the search after its
//! end leaves them out, unless an earlier executor has left something active.

use crate::proc_stat::ids_in;

#[derive(Debug)]
pub(in crate::executor) struct ExecutorStart {
    /// In ticks since the boot.
    pub ticks: u64,
    /// The sorted ids of the processes at some later time.
    listed: Box<[i32]>,
}

impl ExecutorStart {
    /// For an executor that has started at this time, which is past.
    pub(in crate::executor) fn at(ticks: u64) -> Self {
        let mut listed: Box<[i32]> = ids_in("/proc").collect();
        listed.sort_unstable();
        Self { ticks, listed }
    }

    /// Returns whether the process may be older than the executor. This reads no file.
    pub(in crate::executor) fn may_be_older(&self, pid: i32) -> bool {
        self.listed.binary_search(&pid).is_ok()
    }
}
