//! `bossd --clean-up`: the demote after the executor itself has died (PROTOCOL.md 4). It uses the
//! same permit machine and marker. The service manager runs it after the end of the unit. If a
//! stand-in has already demoted, nothing is left to do. Without a service manager and a stand-in, the
//! elector runs it.

use std::path::Path;

use super::{Effects, leftovers};

/// What follows an urgent demote that has failed (X7). An urgent demote kills a slow hook each time, so
/// some process must give that hook the time of a planned demote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterFailure {
    /// The process ends, because another one follows that retries, or the operator does not wait.
    End,
    /// It retries once. It holds the lock meanwhile, so more attempts would keep out a new bossd and
    /// the operator's declaration.
    RetryOnce,
}

impl AfterFailure {
    /// Retries once, unless there is a reason to end.
    pub(super) fn retry_unless(ends: bool) -> Self {
        if ends { Self::End } else { Self::RetryOnce }
    }
}

/// Demotes what may still be active, and returns the exit status: 0 if nothing is active any more.
pub fn run(config: &Path, effects: Effects) -> u8 {
    let is_of_a_unit = std::env::var_os(OF_A_UNIT).is_some();
    let status = super::clean_up(config, effects, AfterFailure::retry_unless(is_of_a_unit));
    if is_of_a_unit {
        leftovers::end_unit();
    }
    status
}

/// systemd sets this variable for commands that it runs after the end of a unit.
const OF_A_UNIT: &str = "SERVICE_RESULT";
