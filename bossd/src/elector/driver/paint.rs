//! Publishes the facts. The control thread composes the status from them.

use std::sync::Arc;

use super::{Driver, PICTURE, QUIET_PICTURE, SIGN_OF_LIFE};
use crate::clock;

impl Driver {
    /// Publishes a new picture if something has happened, or if the last one is too old.
    pub(super) fn paint_if_due(&mut self) {
        let now = clock::now();
        let lasts = if self.node.known_boss(now).is_some() { QUIET_PICTURE } else { PICTURE };
        if self.pictured.is_some_and(|at| !at.plus(lasts).over_when_either(now)) {
            return;
        }
        let has_changed = self.pictured.replace(now).is_none();
        self.background.store = self.store.report(now);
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
