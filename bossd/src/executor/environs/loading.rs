//! Decides how long repeated searches wait for processes that are inside `exec`, where the kernel shows
//! no environment. Each gets its own time. One that stays there counts as blocked. On a busy host new
//! ones come all the time, so only those of the first searches are awaited, and those that
//! a late process may have started.

use std::collections::BTreeMap;

use election::{Moment, Span};

/// `exec` takes this long only if it waits for a disk or a processor.
const EXEC_WITHIN: Span = Span::from_millis(40);
/// The same for a process of bossd's unit that was seen to wait for a processor.
const SLOW_EXEC_WITHIN: Span = Span::from_millis(140);
/// Even without time left, because the whole host may have stood still.
const LEAST_SEARCHES: u32 = 4;

/// A process that a search has seen inside `exec`.
#[derive(Debug, Clone, Copy)]
pub(super) struct InExec {
    pub(super) pid: i32,
    /// It is in bossd's unit.
    pub(super) is_ours: bool,
    /// It waits only for a processor.
    pub(super) is_slow: bool,
}

#[derive(Debug, Default)]
pub(super) struct Loading {
    /// How long new processes have been awaited; `None` before the first search.
    takes_new: Option<Wait>,
    has_begun_again: bool,
    /// New processes are awaited whenever they come.
    takes_all: bool,
    awaited: BTreeMap<i32, (InExec, Wait)>,
    blocked: Vec<i32>,
}

#[derive(Debug, Clone, Copy)]
struct Wait {
    since: Moment,
    searches: u32,
}

impl Wait {
    fn begin(since: Moment) -> Self {
        Self { since, searches: 0 }
    }

    /// Counts a search, and returns whether the wait goes on after it.
    fn goes_on(&mut self, now: Moment, limit: Span) -> bool {
        self.searches += 1;
        self.searches < LEAST_SEARCHES || self.since.elapsed(now) < limit
    }
}

impl Loading {
    /// For a search among few processes, of which none may be missed.
    pub(super) fn of_all_new() -> Self {
        Self { takes_all: true, ..Self::default() }
    }

    /// Takes the result of a search, and returns whether another one must follow.
    pub(super) fn see(&mut self, now: Moment, having: &[i32], seen: &[InExec]) -> bool {
        let before = std::mem::take(&mut self.awaited);
        let has_left = |it: &InExec| it.is_ours && seen.iter().all(|still| still.pid != it.pid);
        let may_have_children = !having.is_empty() || before.values().any(|(it, _)| has_left(it));
        if having.iter().any(|pid| before.contains_key(pid)) {
            self.takes_new = None;
        }
        let wait = self.takes_new.get_or_insert(Wait::begin(now));
        let mut takes_new = wait.goes_on(now, EXEC_WITHIN) || self.takes_all;
        if !takes_new && may_have_children && !self.has_begun_again {
            (*wait, takes_new, self.has_begun_again) = (Wait::begin(now), true, true);
        }
        for process in seen {
            let new = takes_new.then_some((*process, Wait::begin(now)));
            let Some((mut known, mut wait)) = before.get(&process.pid).copied().or(new) else {
                continue;
            };
            known.is_slow |= process.is_slow;
            let limit = if known.is_ours && known.is_slow { SLOW_EXEC_WITHIN } else { EXEC_WITHIN };
            if wait.goes_on(now, limit) {
                self.awaited.insert(known.pid, (known, wait));
            } else {
                self.blocked.push(known.pid);
            }
        }
        !self.awaited.is_empty()
    }

    /// Returns the processes that have stayed inside `exec`.
    pub(super) fn blocked(&self) -> &[i32] {
        &self.blocked
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Searches every `step` milliseconds for as long as that is asked for. `host` returns the marked
    /// processes and those inside `exec` at a time. These wait for a processor at first. Returns the last
    /// time and the blocked processes.
    fn run(step: usize, ours: bool, host: fn(i32) -> (Vec<i32>, Vec<i32>)) -> (i32, Vec<i32>) {
        let mut loading = Loading::default();
        let is_last = |ms: &i32| {
            let now = Moment::default().plus(Span::from_millis(ms.cast_unsigned().into()));
            let (having, seen) = host(*ms);
            let seen: Vec<_> = seen
                .into_iter()
                .map(|pid| InExec { pid, is_ours: ours, is_slow: *ms == 0 })
                .collect();
            !loading.see(now, &having, &seen) && having.is_empty()
        };
        let end = (0..10_000).step_by(step).find(is_last).expect("the searches end");
        (end, loading.blocked)
    }

    #[test]
    fn a_process_is_blocked_when_its_time_is_over_and_it_was_seen_several_times() {
        let stays = |_| (vec![], vec![7]);
        assert_eq!(run(1, false, stays), (40, vec![7]));
        assert_eq!(run(1, true, stays), (140, vec![7]));
        assert_eq!(run(500, true, stays), (1_500, vec![7]));
    }

    #[test]
    fn programs_that_a_busy_host_starts_are_not_blocked_and_do_not_prolong_the_searches() {
        assert_eq!(run(1, false, |ms| (vec![], vec![ms])), (40, vec![]));
        assert_eq!(run(1, true, |ms| (vec![], vec![ms])), (80, vec![]));
        assert_eq!(run(1, false, |ms| (vec![], vec![ms / 39])), (78, vec![]));
    }

    #[test]
    fn the_child_of_a_process_that_was_found_late_is_awaited_too() {
        let host = |ms| match ms {
            ..100 => (vec![], vec![7]),
            100 => (vec![7], vec![]),
            _ => (vec![], vec![8]),
        };
        assert_eq!(run(1, true, host), (141, vec![8]));
        // The process ends by itself between two searches.
        assert_eq!(run(1, true, |ms| (vec![], vec![7 + ms.min(100) / 100])), (140, vec![8]));
        // Another process has died slowly before.
        let host = |ms| match ms {
            ..45 => (vec![6], vec![7]),
            45..100 => (vec![], vec![7]),
            100 => (vec![7], vec![]),
            _ => (vec![], vec![8]),
        };
        assert_eq!(run(1, true, host), (141, vec![8]));
    }
}
