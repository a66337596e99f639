//! K3: a write that does not return. The node cannot take the change back, because it may still reach
//! the disk. But the others must not wait for it for ever.

use crate::boss::Phase;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::Node;

/// A write hangs after twice the time of the last one, within these limits. So a cluster whose disks are
/// all slow still gets a boss.
const SHORTEST: Span = Span::from_secs(10);
const LONGEST: Span = Span::from_secs(120);

/// How long the writes of this node take.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct WriteTimes {
    /// The beginning of the write under way.
    pub began: Option<Moment>,
    pub last_took: Span,
}

impl WriteTimes {
    pub(crate) fn end(&mut self, now: Moment) {
        if let Some(began) = self.began.take() {
            self.last_took = began.elapsed(now);
        }
    }
}

impl Node {
    /// Called at the end of every event, because the shell then begins the next write.
    pub(crate) fn time_write(&mut self, now: Moment) {
        let began = self.writes.began.unwrap_or(now);
        self.writes.began = self.outbox.is_outstanding().then_some(began);
    }

    /// Returns whether the disk neither refuses writes nor hangs.
    pub(crate) fn disk_works(&self, now: Moment) -> bool {
        self.facts.disk_ok && !self.disk_hangs(now)
    }

    fn disk_hangs(&self, now: Moment) -> bool {
        let patience = self.writes.last_took.times(2).clamp(SHORTEST, LONGEST);
        self.writes.began.is_some_and(|began| began.plus(patience).over_when_both(now))
            && !self.sabotage.is(Mutant::K3WaitsForDisk)
    }

    /// Returns whether this leader keeps the cluster without a boss. The job of a boss needs no write.
    pub(crate) fn is_held_up_by_disk(&self, now: Moment) -> bool {
        matches!(self.phase, Phase::Idle | Phase::Waiting) && self.disk_hangs(now)
    }
}
