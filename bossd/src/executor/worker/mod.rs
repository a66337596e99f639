//! The worker: a process of this program that runs what may hang, fail or leave processes behind: the
//! programs of checks, tasks and criteria. It also watches processes, units and files. So none of
//! this can delay the permit's loop, and its processes cannot be mistaken for those of a hook, because
//! the worker adopts its orphans itself. It runs only if the configuration has something to do for it.
//!
//! In the executor, [`keeper`] keeps a worker running, and [`handle`] has the ends of the channel.
//! [`messages`] are what both exchange. In the worker, [`run`] is the main loop, and `program` runs one
//! program to its end. The work is in `checks`, `tasks`, `score` and `store_program`.

mod blocked;
pub(super) mod checks;
mod exchange;
pub(super) mod handle;
pub(super) mod keeper;
pub mod messages;
pub(super) mod orphans;
mod program;
pub mod run;
mod score;
pub(crate) mod store_program;
mod tasks;

use std::time::Duration;

use election::Span;

use crate::clock::{self, AlarmTimer};

/// The hidden option of bossd.
pub(super) const OPTION: &str = "--worker";

/// Only the programs of a worker have this variable. Its value is the process id of the worker.
pub(super) const MARK: &str = "BOSS_WORKER";

/// The tasks of a role have this variable, with the run directory. Hooks and the tasks of the boss have
/// [`RUN_DIRECTORY`](crate::hooks::plan::RUN_DIRECTORY) instead, because they end with the boss.
pub(super) const OF_ROLE: &str = "BOSS_ROLE_RUN_DIRECTORY";

/// Each program that is no task has one of these variables.
pub(super) const OF_NO_TASK: [&str; 3] = [program::OF_CHECKS, OF_SCORES, OF_STORE];
const OF_SCORES: &str = "BOSS_PREFER";
const OF_STORE: &str = "BOSS_STORE";

/// Waits for `span`. Unlike [`crate::clock::pause`] this cannot fail, because it needs no file
/// descriptor. No lease and no permit depends on these waits.
async fn pause(span: Span) {
    tokio::time::sleep(Duration::from_nanos(span.as_nanos())).await;
}

/// The timer for the waits and time limits of work that repeats. It runs on during a suspend. Tokio's
/// timer, which [`pause`] uses, wakes the thread twice if it is 64 ms or more away. It serves only if no
/// descriptor is left.
struct Rest(Option<AlarmTimer>);

impl Rest {
    fn new() -> Self {
        Self(AlarmTimer::new().ok())
    }

    /// Waits for `span`. Only one wait can be in progress.
    async fn take(&self, span: Span) {
        if let Some(alarm) = &self.0
            && alarm.set(clock::now().plus(span)).is_ok()
            && alarm.fired().await.is_ok()
        {
            return;
        }
        pause(span).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{alone, waits};

    #[test]
    fn a_rest_wakes_the_thread_once() {
        alone(|| {
            let waits = waits(async {
                let rest = Rest::new();
                for _ in 0..2 {
                    rest.take(Span::from_millis(200)).await;
                }
            });
            assert!(waits <= 2, "{waits}");
        });
    }
}
