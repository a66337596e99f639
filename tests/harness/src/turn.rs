//! Delays the start of a cluster while the machine has no time. Six tests at once mostly wait on a fast
//! machine. They overload a slow one, on which bosses then lose their leases.

use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

use crate::clock::boot_ms;

/// The processor time of one probe. The kernel prefers a thread for a few milliseconds after its sleep.
const WORK: Duration = Duration::from_millis(20);
/// The machine has time if a probe gets half of a processor. The load average would count idle work too.
const IN_TIME_MS: u64 = 40;
/// A cluster that has just started must be at work before the next probe.
const BETWEEN_PROBES: Duration = Duration::from_millis(200);
/// On a machine that is always busy, the tests go on slowly.
const MOST_PROBES: usize = 12;

/// Waits until the machine has time, and until the clusters that came before have started.
pub fn wait_for_turn() {
    static TURN: Mutex<()> = Mutex::new(());
    if !crate::standstills::is_wanted() {
        return;
    }
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    for _ in 0..MOST_PROBES {
        thread::sleep(BETWEEN_PROBES);
        if probe_ms() <= IN_TIME_MS {
            return;
        }
    }
}

/// Returns how long this thread needs to get [`WORK`].
fn probe_ms() -> u64 {
    let used = || Duration::from(clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("Linux"));
    let (begun, enough) = (boot_ms(), used() + WORK);
    while used() < enough {}
    boot_ms() - begun
}
