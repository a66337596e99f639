//! Publishes the facts. The control thread composes the status from them.

use std::sync::Arc;

use election::{Span, Standing};

use super::{Driver, PICTURE, QUIET_PICTURE, SIGN_OF_LIFE};
use crate::clock;
use crate::elector::view::store_status;

impl Driver {
    /// Publishes a new picture if something has happened, or if the last one is too old.
    pub(super) fn paint_if_due(&mut self) {
        let now = clock::now();
        let has_boss = self.node.known_boss(now).is_some();
        let lasts = picture_lasts(self.node.standing(), has_boss, self.node.state().timing.lease);
        if self.pictured.is_some_and(|at| !at.plus(lasts).over_when_either(now)) {
            return;
        }
        let has_changed = self.pictured.replace(now).is_none();
        let reads = store_status::is_read_by(self.background.me(), self.node.state());
        self.background.store = reads.then(|| self.store.report(now)).flatten();
        let snapshot = self.node.snapshot(now);
        let picture = self.background.paint(now, snapshot, self.peers.links());
        self.pictures.send_replace(Arc::new(picture));
        // A report costs a status, so it is due only after an event, and once a second.
        if has_changed || self.reported.plus(SIGN_OF_LIFE).over_when_either(now) {
            self.reported = now;
            self.reports.news.notify_one();
        }
    }
}

/// Returns the age at which a picture is replaced. A reader subtracts the age from the lease in it, and
/// a leader must not seem to have none.
fn picture_lasts(standing: Standing, has_boss: bool, lease: Span) -> Span {
    match standing {
        Standing::Leader => PICTURE.min(lease.part(4)),
        _ if has_boss => QUIET_PICTURE.min(lease.part(2)).max(PICTURE),
        _ => PICTURE,
    }
}

#[cfg(test)]
mod tests {
    use election::{Profile, Timing};

    use super::*;

    #[test]
    fn a_leader_replaces_its_picture_before_the_lease_in_it_is_over() {
        for profile in [Profile::Fast, Profile::Lan, Profile::Vm, Profile::Pair, Profile::Wan] {
            let Timing { heartbeat, lease, .. } = Timing::of(profile);
            // The lease was renewed a heartbeat before, and the next event can be a heartbeat late.
            let oldest = picture_lasts(Standing::Leader, true, lease).plus(heartbeat.times(2));
            assert!(oldest < lease, "{profile:?}");
        }
    }
}
