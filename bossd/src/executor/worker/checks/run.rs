//! `run`: a program that ends with status 0. It is started at each interval. A start that is due while
//! the program still runs is left out.

use std::pin::pin;

use election::{Moment, Span};
use tokio::sync::{Notify, watch};
use tracing::warn;

use super::super::program::{self, Interruption, Run, WorkerProgram};
use super::super::{Rest, pause};
use super::{CheckReporter, Look, stopped};
use crate::clock;
use crate::config::{CheckConfig, Config};
use crate::executor::runner::tree::{Spared, Watched};

/// Returns the program of a check.
pub(super) fn program(check: &CheckConfig, argv: &[String], config: &Config) -> WorkerProgram {
    let environment = [
        ("BOSS_CLUSTER", config.cluster.name.clone()),
        ("BOSS_NODE", config.node.name.to_string()),
    ];
    WorkerProgram {
        argv: argv.to_vec(),
        user: check.user.clone(),
        environment: environment.map(|(name, value)| (name.to_owned(), value)).to_vec(),
        mark: (program::OF_CHECKS, check.name.clone()),
        most_output: MOST_OUTPUT,
    }
}

/// Runs the program again and again, until the check is not wanted any more.
pub(super) async fn repeat(
    program: &WorkerProgram,
    check: &CheckConfig,
    spared: &Spared,
    mut reporter: CheckReporter,
    mut stop: watch::Receiver<()>,
) {
    // Processes of the last run that the kernel holds. More of them would not help.
    let mut held: Vec<Watched> = Vec::new();
    let rest = Rest::new();
    let mut has_warned = false;
    loop {
        let begun = clock::now();
        held = still_there(held).await;
        let look = if held.is_empty() {
            let (run, is_reported) =
                run_once(program, check, spared, &rest, &mut reporter, &mut stop).await;
            // A check that succeeds after it has started its service would hide that the service is dead.
            if run.had_orphans && run.outcome.is_ok() && !std::mem::replace(&mut has_warned, true) {
                warn!(
                    "check {} has left a process running, which was killed: a check can start a \
                     service only with systemctl",
                    check.name
                );
            }
            held = run.left.iter().filter_map(|pid| Watched::of(*pid)).collect();
            (!is_reported).then(|| look_of(run))
        } else {
            Some(Err(does_not_end(held.iter().map(|process| process.pid()))))
        };
        if stop.has_changed().is_err() {
            // Its program was ended, so the look says nothing.
            return;
        }
        if let Some(look) = look {
            reporter.take(look);
        }
        tokio::select! {
            () = stopped(&mut stop) => return,
            () = rest.take(until_next(begun, check.interval, clock::now())) => {}
        }
    }
}

/// Runs the program to its end. If it goes on after its time limit, the failure is reported before that
/// end. Returns whether that has happened.
async fn run_once(
    program: &WorkerProgram,
    check: &CheckConfig,
    spared: &Spared,
    rest: &Rest,
    reporter: &mut CheckReporter,
    stop: &mut watch::Receiver<()>,
) -> (Run, bool) {
    let (timeout, is_cut_off) = (Interruption::Timeout(check.timeout), Notify::new());
    let wanted = stop.clone();
    let cut = async {
        tokio::select! {
            () = stopped(stop) => Interruption::Stop,
            () = rest.take(check.timeout) => timeout,
        }
    };
    let goes_on = async {
        is_cut_off.notified().await;
        pause(LAST_WORDS).await;
    };
    let mut running = pin!(program::run_telling(program, spared, cut, &is_cut_off));
    tokio::select! {
        biased;
        run = running.as_mut() => return (run, false),
        () = goes_on => {}
    }
    if wanted.has_changed().is_ok() {
        reporter.take(Err(program::text(timeout)));
    }
    (running.await, true)
}

async fn still_there(processes: Vec<Watched>) -> Vec<Watched> {
    let mut left = Vec::new();
    for process in processes {
        if process.may_live().await {
            left.push(process);
        }
    }
    left
}

fn look_of(run: Run) -> Look {
    let Run { outcome, mut said, left, .. } = run;
    if !left.is_empty() {
        return Err(does_not_end(left.into_iter()));
    }
    match (outcome, said.pop()) {
        (Ok(()), last) => Ok(last),
        (Err(why), Some(last)) => Err(format!("{why}: {last}")),
        (Err(why), None) => Err(why),
    }
}

fn does_not_end(pids: impl Iterator<Item = i32>) -> String {
    let pids: Vec<_> = pids.map(|pid| pid.to_string()).collect();
    format!("does not end, even after SIGKILL (PID {})", pids.join(", "))
}

/// Returns the time until the next start: whole intervals after the last one.
fn until_next(begun: Moment, interval: Span, now: Moment) -> Span {
    let passed = begun.elapsed(now).as_nanos() % interval.as_nanos().max(1);
    interval.minus(Span::from_nanos(passed))
}

/// A check may print a whole web page. More than this is a flood.
const MOST_OUTPUT: usize = 4 * 1024 * 1024;
/// How long the verdict waits for the last words of a program that is over its time.
const LAST_WORDS: Span = Span::from_millis(100);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_that_is_due_during_a_run_is_left_out() {
        let interval = Span::from_secs(1);
        for (took_ms, pause_ms) in [(0, 1_000), (10, 990), (999, 1), (1_000, 1_000), (2_300, 700)] {
            let begun = Moment::default();
            let now = begun.plus(Span::from_millis(took_ms));
            assert_eq!(until_next(begun, interval, now), Span::from_millis(pause_ms), "{took_ms}");
        }
    }

    #[test]
    fn a_failure_has_the_last_line_of_the_output() {
        let run = |outcome: Result<(), &str>, left: &[i32]| Run {
            outcome: outcome.map_err(str::to_owned),
            took: Span::ZERO,
            said: vec!["a".to_owned(), "refused".to_owned()],
            left: left.to_vec(),
            had_orphans: false,
            printed: None,
        };
        assert_eq!(look_of(run(Ok(()), &[])), Ok(Some("refused".to_owned())));
        let failed = look_of(run(Err("ended with exit status: 7"), &[]));
        assert_eq!(failed, Err("ended with exit status: 7: refused".to_owned()));
        let held = look_of(run(Err("did not end within 1.0 s"), &[7, 8]));
        assert_eq!(held, Err("does not end, even after SIGKILL (PID 7, 8)".to_owned()));
    }
}
