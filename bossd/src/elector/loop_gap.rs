//! Measures how late the election's loop runs: the longest delay, and the delay that 999 of 1,000
//! timers do not exceed. The memory use is constant, a few kilobytes.

use election::Span;

use super::view::copy_on_write::CopyOnWrite;

/// The delays since the start of the elector.
#[derive(Clone, Debug)]
pub(super) struct LoopGaps {
    max: Span,
    /// The number of timers by their delay; see [`slot`].
    late: CopyOnWrite<[u64; SLOTS]>,
}

impl LoopGaps {
    pub(super) fn new() -> Self {
        Self { max: Span::ZERO, late: [0; SLOTS].into() }
    }

    /// Records that an iteration took this long or began this late.
    pub(super) fn record(&mut self, gap: Span) {
        self.max = self.max.max(gap);
    }

    /// Records that the timer fired this late.
    pub(super) fn record_late(&mut self, gap: Span) {
        self.record(gap);
        self.late[slot(gap.as_nanos() / 1_000)] += 1;
    }

    /// Returns the longest delay in microseconds.
    pub(super) fn max_us(&self) -> u64 {
        self.max.as_nanos() / 1_000
    }

    /// Returns the delay in microseconds that 999 of 1,000 timers did not exceed, rounded up by at
    /// most an eighth. With fewer than 1,000 timers, returns the longest delay, and 0 before the
    /// first.
    pub(super) fn p999_us(&self) -> u64 {
        let fired: u64 = self.late.iter().sum();
        // Rounded up: one of 1,000 timers may be later, but none of 999.
        let mut left = fired - fired / 1_000;
        let found = self.late.iter().position(|count| {
            left = left.saturating_sub(*count);
            left == 0
        });
        if fired == 0 { 0 } else { found.map_or(self.max_us(), largest).min(self.max_us()) }
    }
}

/// Each power of two has eight slots of equal width. Below 16, each microsecond has its own slot.
fn slot(us: u64) -> usize {
    let shift = (64 - us.leading_zeros()).saturating_sub(4);
    let index = u64::from(shift) * EIGHT + (us >> shift);
    usize::try_from(index).map_or(SLOTS - 1, |index| index.min(SLOTS - 1))
}

/// Returns the longest time in a slot, in microseconds.
fn largest(slot: usize) -> u64 {
    let slot = slot as u64;
    let shift = (slot / EIGHT).saturating_sub(1);
    ((slot - shift * EIGHT + 1) << shift) - 1
}

const EIGHT: u64 = 8;
/// The slots reach up to a quarter of an hour, which is longer than any lease. The last slot takes
/// all longer times.
const SLOTS: usize = 224;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_upper_bound_of_a_slot_exceeds_its_times_by_an_eighth_at_most() {
        let mut before = 0;
        for us in (0..5_000).chain([90_000, 1_000_000, 59_999_999]) {
            let slot = slot(us);
            assert!(slot >= before && slot < SLOTS - 1, "{us}");
            let most = largest(slot);
            assert!(us <= most && most <= us + us / 8, "{us} is in {slot}, up to {most}");
            before = slot;
        }
        assert_eq!(slot(u64::MAX), SLOTS - 1);
    }

    #[test]
    fn the_p999_ignores_only_the_latest_of_a_thousand_timers() {
        let mut gaps = LoopGaps::new();
        assert_eq!((gaps.max_us(), gaps.p999_us()), (0, 0));
        for _ in 0..998 {
            gaps.record_late(Span::from_micros(10));
        }
        gaps.record_late(Span::from_millis(90));
        assert_eq!(gaps.p999_us(), 90_000, "there are too few to leave one out");
        gaps.record_late(Span::from_micros(14));
        assert_eq!((gaps.max_us(), gaps.p999_us()), (90_000, 14));
        gaps.record_late(Span::from_millis(90));
        assert_eq!(gaps.p999_us(), 90_000);
    }

    #[test]
    fn a_long_turn_does_not_count_as_a_late_timer() {
        let mut gaps = LoopGaps::new();
        gaps.record_late(Span::from_micros(7));
        gaps.record(Span::from_millis(3));
        assert_eq!((gaps.max_us(), gaps.p999_us()), (3_000, 7));
    }
}
