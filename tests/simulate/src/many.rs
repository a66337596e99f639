//! Runs many worlds on several threads. Only the figures of a world are kept, so a million worlds
//! need no more memory than ten.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use nix::time::{ClockId, clock_gettime};
use simulate::{Broken, Outcome, Summary, Tell, faults_of, pair, run};

/// How often a long run reports its progress on stderr.
const NEWS: Duration = Duration::from_secs(60);

pub(crate) struct Worlds {
    pub(crate) broken: Broken,
    pub(crate) from: u64,
    pub(crate) seeds: u64,
    /// A limit on the processor time, so that the load of the machine does not change the result.
    pub(crate) seconds: Option<u64>,
    /// `from` and `seeds` count the pairs with a store, and the others are left out.
    pub(crate) pairs: bool,
    /// Reports progress.
    pub(crate) tells: bool,
}

struct Total {
    summary: Summary,
    failure: Option<Outcome>,
    told: SystemTime,
}

impl Worlds {
    /// Runs until a world fails, the seeds are used up, or the time is over. If several worlds fail
    /// at once, the one with the lowest seed is returned.
    pub(crate) fn run(&self, threads: usize) -> (Summary, Option<Outcome>) {
        let begun = SystemTime::now();
        let deadline = self.seconds.map(|seconds| processor_time() + Duration::from_secs(seconds));
        let next = AtomicU64::new(self.from);
        let end = self.from.saturating_add(self.seeds);
        let failed = AtomicBool::new(false);
        let total = Mutex::new(Total { summary: Summary::default(), failure: None, told: begun });
        let in_time = || deadline.is_none_or(|deadline| processor_time() < deadline);
        let work = || {
            while !failed.load(Ordering::Relaxed) && in_time() {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= end {
                    break;
                }
                let seed = if self.pairs { pair(number) } else { number };
                let outcome = run(seed, faults_of(seed), self.broken, Tell::Nothing);
                failed.fetch_or(outcome.violation.is_some(), Ordering::Relaxed);
                let mut total = total.lock().expect("no thread panics while it adds");
                total.add(outcome);
                if self.tells {
                    total.tell(begun, if self.pairs { pair(end) } else { end });
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..threads.max(1) {
                scope.spawn(work);
            }
        });
        let total = total.into_inner().expect("no thread panics while it adds");
        (total.summary, total.failure)
    }
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("Linux has this clock").into()
}

impl Total {
    fn add(&mut self, outcome: Outcome) {
        self.summary.add(&outcome.summary);
        let earlier = self.failure.as_ref().is_none_or(|first| outcome.seed < first.seed);
        if outcome.violation.is_some() && earlier {
            self.failure = Some(outcome);
        }
    }

    fn tell(&mut self, begun: SystemTime, end: u64) {
        if self.told.elapsed().unwrap_or_default() < NEWS {
            return;
        }
        self.told = SystemTime::now();
        let seconds = begun.elapsed().unwrap_or_default().as_secs_f64();
        let (worlds, promotions) = (self.summary.worlds, self.summary.promotions);
        eprintln!(
            "{worlds} worlds up to seed {end}, {promotions} promotions, {:.0} s, {:.1} worlds/s",
            seconds,
            worlds as f64 / seconds
        );
    }
}
