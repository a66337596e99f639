//! Notices when this machine stands still, as a virtual one does while its host serves others. A boss
//! then demotes by design, and a test meets a boss that it does not expect. `tests/run` repeats a test
//! of `tests/cluster` that has failed in such a time, but never one that has printed [`BROKEN`].

use std::sync::{Mutex, Once, PoisonError};
use std::thread;
use std::time::Duration;

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

use crate::clock::boot_ms;
use crate::judge::{Violation, judge, parse};

/// Begins the message of a test that has seen two bosses, or a job that runs twice. No standstill excuses
/// that, because the promise holds through pauses too.
pub const BROKEN: &str = "the promise is broken";

/// `tests/run` sets it. The bench must have no threads that wake up all the time.
const WANTED: &str = "BOSS_WATCH_MACHINE";
/// Half of the lease of the profile `lan`. Tests must withstand shorter ones.
const SHORTEST_MS: u64 = 200;
const BETWEEN_LOOKS_MS: u64 = 20;
/// Each processor can stand still alone. Of a large machine, only these are watched.
const MOST_WATCHED: usize = 4;

/// The end and the length of each standstill, in milliseconds.
static SEEN: Mutex<Vec<(u64, u64)>> = Mutex::new(Vec::new());

/// The standstills during one test.
#[derive(Debug)]
pub struct Standstills {
    since_ms: u64,
}

impl Standstills {
    pub fn from_now() -> Self {
        static WATCHERS: Once = Once::new();
        if is_wanted() {
            WATCHERS.call_once(start_watchers);
        }
        Self { since_ms: boot_ms() }
    }

    /// Prints the line that `tests/run` looks for, if one applies. Call this when the test has failed.
    /// `witnessed` is the log of its witnesses, which the test may not have judged yet.
    pub fn report(&self, witnessed: &str) {
        let seen = SEEN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(line) = self.line(&seen, witnessed) {
            eprintln!("--- {line}");
        }
    }

    fn line(&self, seen: &[(u64, u64)], witnessed: &str) -> Option<String> {
        match parse(witnessed).and_then(|lines| judge(&lines, None)) {
            // The effect of the last boss is open.
            Ok(_) | Err(Violation::Open(_)) => {}
            Err(violation) => return Some(format!("{BROKEN}: {violation}")),
        }
        let during = seen.iter().filter(|(end_ms, _)| *end_ms > self.since_ms);
        let longest = during.map(|(_, ms)| ms).max()?;
        Some(format!("the machine stood still for {longest} ms during this test"))
    }
}

pub(crate) fn is_wanted() -> bool {
    std::env::var_os(WANTED).is_some()
}

fn start_watchers() {
    let allowed = sched_getaffinity(Pid::from_raw(0)).expect("of this thread");
    let processors = (0..CpuSet::count()).filter(|index| allowed.is_set(*index) == Ok(true));
    for processor in processors.take(MOST_WATCHED) {
        thread::spawn(move || watch(processor));
    }
}

fn watch(processor: usize) {
    let mut only = CpuSet::new();
    only.set(processor).expect("it is in such a set");
    sched_setaffinity(Pid::from_raw(0), &only).expect("it is allowed");
    let mut before = boot_ms();
    loop {
        thread::sleep(Duration::from_millis(BETWEEN_LOOKS_MS));
        let now = boot_ms();
        let late = (now - before).saturating_sub(BETWEEN_LOOKS_MS);
        if late >= SHORTEST_MS {
            SEEN.lock().unwrap_or_else(PoisonError::into_inner).push((now, late));
        }
        before = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALPHA: &str = "1 alpha promote 7 start\n2 alpha promote 7 end\n";
    const DEMOTE: &str = "3 alpha demote 7 start\n4 alpha demote 7 end\n";
    const BETA: &str = "5 beta promote 8 start\n6 beta promote 8 end\n";

    #[test]
    fn only_a_standstill_during_the_test_is_an_excuse_and_none_for_two_bosses() {
        let test = Standstills { since_ms: 5_000 };
        let (earlier, during) = ((4_000, 900), (6_000, 300));
        let in_turn = [ALPHA, DEMOTE, BETA].concat();
        assert_eq!(test.line(&[earlier], &in_turn), None);
        let excuse = test.line(&[earlier, during], &in_turn).expect("one was during the test");
        assert!(excuse.starts_with("the machine stood still for 300 ms"), "{excuse}");
        let two = test.line(&[during], &[ALPHA, BETA].concat()).expect("a line");
        assert!(two.starts_with(BROKEN) && !two.contains("stood still"), "{two}");
    }
}
