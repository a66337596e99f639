//! Measures the processor time of a search. A limit in this time lets a search get equally far on a
//! busy machine and on an idle one.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

/// The processor time that all threads have used since a search began.
#[derive(Clone, Copy)]
pub(crate) struct Effort {
    before: Duration,
}

impl Effort {
    pub(crate) fn from_now() -> Self {
        Self { before: used() }
    }

    pub(crate) fn so_far(self) -> Duration {
        used().saturating_sub(self.before)
    }
}

fn used() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("Linux has this clock").into()
}
