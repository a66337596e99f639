//! Lets time pass by the renewals of a lease, to show that a boss stays.

use control::model::Status;

use crate::Acting;
use crate::bed::{BETWEEN_LOOKS, in_vain, poll};

/// Waits until the lease of this boss was renewed this often in the same epoch. `ask` returns its status.
pub fn renewals(boss: &Acting, often: u32, ask: impl Fn() -> Option<Status>) {
    let (mut count, mut last) = (0, None);
    let done = poll(BETWEEN_LOOKS, || {
        let status = ask()?;
        let epoch = status.boss.as_ref().map(|boss| boss.epoch);
        assert_eq!(epoch, Some(boss.epoch), "{} did not stay boss", boss.name);
        let left = status.this.lease_left_ms;
        count += u32::from(left > last);
        last = left;
        (count >= often).then_some(())
    });
    if done.is_none() {
        let reasons = ask().map(|status| status.posture.reasons);
        in_vain(&format!("{often} renewals of {}, not {count}; it says {reasons:?}", boss.name));
    }
}
