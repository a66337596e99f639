//! Waits until a change has taken effect: watches the status that the daemon streams until a
//! [`Goal`] is reached, and reports each step on standard error.

use std::io::{self, Write};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use control::model::{Level, Status};
use nix::time::{ClockId, clock_gettime};

use super::causes::Causes;
use super::connect;
use super::goal::{Goal, Missing, step};
use crate::exit::Failure;
use crate::render::{plain, span};

/// The default timeout. It covers a demote and a promote, each with the default hook timeout of 30
/// s, with a margin.
pub(super) const PATIENCE: Duration = Duration::from_secs(120);

/// How long to wait for the reason of a failure. A node reports it at most every half second.
const REASON: Duration = Duration::from_secs(1);

/// Watches the status until the goal is reached, and returns a description of the reached state.
pub(super) fn wait_for(socket: &Path, goal: &Goal, timeout: Duration) -> Result<String, Failure> {
    let begin = boot_time();
    let mut last_step = String::new();
    let mut causes = Causes::new(socket);
    let mut lost = None;
    // The daemon sends at least one status per second, so the deadline is checked in time.
    connect(socket)?.watch(|status| {
        let step = step(status);
        if step != last_step {
            let since = span(boot_time().saturating_sub(begin));
            // A closed stderr loses only the progress.
            drop(writeln!(io::stderr(), "{since:>7}  {}", plain(&step)));
            last_step = step;
        }
        causes.learn(status);
        match goal.look(status) {
            Ok(reached) => ControlFlow::Break(Ok(reached)),
            Err(Missing::Lost { what, failed }) => {
                let waited = boot_time().saturating_sub(*lost.get_or_insert_with(boot_time));
                if waited < REASON && !causes.are_complete(status, &failed) {
                    return ControlFlow::Continue(());
                }
                let why = causes.explain(status, &failed);
                ControlFlow::Break(Err(Failure::No(format!("{what}. {why}"))))
            }
            Err(Missing::Yet(what)) if boot_time().saturating_sub(begin) >= timeout => {
                let what = format!("{what}{}", reason(status));
                ControlFlow::Break(Err(Failure::StillWaiting { waited: timeout, what }))
            }
            Err(Missing::Yet(_)) => ControlFlow::Continue(()),
        }
    })?
}

/// Returns the first reason of an UNSAFE posture, in parentheses, to explain the delay.
fn reason(status: &Status) -> String {
    let worst = status.posture.reasons.first();
    let worst = worst.filter(|_| status.posture.level == Level::Unsafe);
    worst.map_or_default(|reason| format!(" ({reason})"))
}

/// Returns the time of the boot clock, which includes suspends.
fn boot_time() -> Duration {
    let time = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("BOOTTIME exists since Linux 2.6.39");
    time.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_reason_is_given_if_the_cluster_is_unsafe() {
        let golden = include_str!("../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("golden");
        assert_eq!(reason(&status), "");
        status.posture.level = Level::Unsafe;
        status.posture.reasons = vec!["no quorum".to_owned(), "and more".to_owned()];
        assert_eq!(reason(&status), " (no quorum)");
    }
}
