//! What this node may do now: be boss, and have a role. The election's thread says it, and the HTTP
//! thread tells load balancers. Neither waits for the other. Each permission ends by itself,
//! because a reader compares both clocks with its end. So the answer is right even while the
//! election's thread stands still.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::thread::yield_now;

use election::{Epoch, Moment};

#[derive(Debug, Default)]
pub struct Acting {
    /// The promote hooks have succeeded, and the permit lasts.
    pub boss: Permission,
    /// The node has a role, which the status names.
    pub role: Permission,
}

/// A permission with its epoch and its end. The default permits nothing.
#[derive(Debug, Default)]
pub struct Permission {
    /// Grows before and after each change, so it is odd during one.
    changes: AtomicU64,
    epoch: AtomicU64,
    boot: AtomicU64,
    raw: AtomicU64,
}

impl Permission {
    /// Replaces the permission. Only one thread may do this.
    pub fn set(&self, present: Option<(Epoch, Moment)>) {
        // The default moment is always over.
        let (Epoch(epoch), Moment { boot, raw }) = present.unwrap_or_default();
        let before = [&self.epoch, &self.boot, &self.raw].map(|value| value.load(SeqCst));
        if before == [epoch, boot, raw] {
            return;
        }
        self.changes.fetch_add(1, SeqCst);
        self.epoch.store(epoch, SeqCst);
        self.boot.store(boot, SeqCst);
        self.raw.store(raw, SeqCst);
        self.changes.fetch_add(1, SeqCst);
    }

    /// Returns the epoch if the permission is valid. Reads the clocks with `clock` after the
    /// permission.
    pub fn epoch(&self, clock: impl Fn() -> Moment) -> Option<Epoch> {
        for _ in 0..TRIES {
            let before = self.changes.load(SeqCst);
            let epoch = Epoch(self.epoch.load(SeqCst));
            let until = Moment { boot: self.boot.load(SeqCst), raw: self.raw.load(SeqCst) };
            if before.is_multiple_of(2) && self.changes.load(SeqCst) == before {
                return (!until.over_when_either(clock())).then_some(epoch);
            }
            // The election's thread may need this processor to complete the change.
            yield_now();
        }
        // The election's thread stands still in the middle of a change.
        None
    }
}

/// A change takes some nanoseconds.
const TRIES: u32 = 10_000;

#[cfg(test)]
mod tests {
    use std::thread;

    use election::Span;

    use super::*;

    #[test]
    fn a_permission_ends_by_itself_when_either_clock_reaches_its_end() {
        let until = Moment { boot: 500, raw: 100 };
        let permission = Permission::default();
        assert_eq!(permission.epoch(Moment::default), None);
        permission.set(Some((Epoch(7), until)));
        assert_eq!(permission.epoch(Moment::default), Some(Epoch(7)));
        assert_eq!(permission.epoch(|| Moment { boot: 499, raw: 99 }), Some(Epoch(7)));
        assert_eq!(permission.epoch(|| Moment { boot: 500, raw: 40 }), None, "after a suspend");
        assert_eq!(permission.epoch(|| Moment { boot: 400, raw: 100 }), None);
        permission.set(None);
        assert_eq!(permission.epoch(Moment::default), None);
    }

    #[test]
    fn a_reader_never_combines_two_permissions() {
        const LAST: u64 = 200_000;
        let permission = Permission::default();
        thread::scope(|scope| {
            scope.spawn(|| {
                for epoch in 1..=LAST {
                    // Only those with an even epoch are valid at the time of the reader.
                    let until = Moment::default().plus(Span::from_nanos((epoch + 1) % 2));
                    permission.set(Some((Epoch(epoch), until)));
                }
            });
            let mut last = 0;
            while last < LAST {
                if let Some(Epoch(epoch)) = permission.epoch(Moment::default) {
                    assert!(epoch.is_multiple_of(2) && epoch >= last, "{epoch} after {last}");
                    last = epoch;
                }
            }
        });
    }

    #[test]
    fn a_change_that_is_never_completed_permits_nothing() {
        let permission = Permission::default();
        permission.set(Some((Epoch(7), Moment { boot: 9, raw: 9 })));
        permission.changes.fetch_add(1, SeqCst);
        assert_eq!(permission.epoch(Moment::default), None);
    }
}
