//! Waits until a change has taken effect: watches the status that the daemon streams until a
//! [`Goal`] is reached, and reports each step on standard error.

use std::io::{self, Write};
use std::ops::ControlFlow;
use std::path::Path;
use std::thread;
use std::time::Duration;

use control::client::{self, Client, ClientError};
use control::interface::RefusalKind;
use control::model::{Level, Status};
use nix::time::{ClockId, clock_gettime};

use super::causes::Causes;
use super::goal::{Goal, Missing, step};
use crate::exit::Failure;
use crate::render::{plain, span};

/// The default timeout. It covers a demote and a promote, each with the default hook timeout of 30
/// s, with a margin.
pub(super) const PATIENCE: Duration = Duration::from_secs(120);

/// How long to wait for the reason of a failure. A node reports it at most every half second.
const REASON: Duration = Duration::from_secs(1);

/// The delay before the next attempt to connect to the daemon.
pub(super) const AGAIN: Duration = Duration::from_millis(100);

/// Watches the status until the goal is reached, and returns a description of the reached state. It outlasts
/// a restart of the daemon, because a command that is repeated could move the next boss too.
pub(super) fn wait_for(socket: &Path, goal: &Goal, timeout: Duration) -> Result<String, Failure> {
    let mut watcher = Watcher {
        goal,
        begin: boot_time(),
        timeout,
        last_step: String::new(),
        causes: Causes::new(socket),
        lost: None,
        may_be_new: false,
    };
    let mut errors = Errors::default();
    loop {
        // The daemon sends at least one status per second, so the deadline is checked in time.
        let client = Client::connect(socket, client::PATIENCE);
        match client.and_then(|client| client.watch(|status| watcher.look(status))) {
            Ok(end) => return end,
            Err(error) if !errors.may_pass(&error) => return Err(error.into()),
            Err(_) if watcher.is_late() => {
                let what = format!("bossd at {} does not answer", socket.display());
                return Err(Failure::StillWaiting { waited: timeout, what });
            }
            Err(_) => watcher.may_be_new = true,
        }
        thread::sleep(AGAIN);
    }
}

/// Judges the errors of one wait.
#[derive(Default)]
pub(super) struct Errors {
    /// The latest one was a lack of rights.
    was_denied: bool,
}

impl Errors {
    /// Returns whether waiting can resolve this error.
    pub(super) fn may_pass(&mut self, error: &ClientError) -> bool {
        let was_denied = std::mem::take(&mut self.was_denied);
        match error {
            ClientError::NotThere { .. }
            | ClientError::Silent { .. }
            | ClientError::Closed { .. } => true,
            ClientError::Refused(refusal) => refusal.kind == RefusalKind::TryAgain,
            // A daemon that starts gives its socket to the group a moment after it has created it.
            ClientError::Denied { .. } => {
                self.was_denied = true;
                !was_denied
            }
            ClientError::TooOld | ClientError::NotUnderstood { .. } => false,
        }
    }
}

/// A wait for a goal. Its times are those of the boot clock.
struct Watcher<'w> {
    goal: &'w Goal,
    begin: Duration,
    timeout: Duration,
    last_step: String,
    causes: Causes,
    /// Since when the goal cannot be reached.
    lost: Option<Duration>,
    /// The daemon may have just started. Until it knows a leader, it cannot tell whether there is a boss.
    may_be_new: bool,
}

impl Watcher<'_> {
    fn look(&mut self, status: &Status) -> ControlFlow<Result<String, Failure>> {
        let step = step(status);
        if step != self.last_step {
            let since = span(boot_time().saturating_sub(self.begin));
            // A closed stderr loses only the progress.
            drop(writeln!(io::stderr(), "{since:>7}  {}", plain(&step)));
            self.last_step = step;
        }
        self.causes.learn(status);
        self.may_be_new &= !status.members.iter().any(|member| member.leader);
        let found = if self.may_be_new {
            Err(Missing::Yet("there is no leader".to_owned()))
        } else {
            self.goal.look(status)
        };
        match found {
            Ok(reached) => ControlFlow::Break(Ok(reached)),
            Err(Missing::Lost { what, failed }) => {
                let waited = boot_time().saturating_sub(*self.lost.get_or_insert_with(boot_time));
                if waited < REASON && !self.causes.are_complete(status, &failed) {
                    return ControlFlow::Continue(());
                }
                let why = self.causes.explain(status, &failed);
                ControlFlow::Break(Err(Failure::No(format!("{what}. {why}"))))
            }
            Err(Missing::Yet(what)) if self.is_late() => {
                let what = format!("{what}{}", reason(status));
                ControlFlow::Break(Err(Failure::StillWaiting { waited: self.timeout, what }))
            }
            Err(Missing::Yet(_)) => ControlFlow::Continue(()),
        }
    }

    fn is_late(&self) -> bool {
        boot_time().saturating_sub(self.begin) >= self.timeout
    }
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
    fn a_lack_of_rights_ends_a_wait_only_if_it_lasts() {
        let denied = ClientError::Denied { socket: "control.sock".into(), group: None };
        let gone = ClientError::Closed { socket: "control.sock".into(), why: String::new() };
        let mut errors = Errors::default();
        let passes = [&denied, &gone, &denied, &denied].map(|error| errors.may_pass(error));
        assert_eq!(passes, [true, true, true, false]);
    }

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
