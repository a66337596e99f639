//! What all connections share: the latest status, with everything that is made from it. It is made
//! once for all clients.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use control::history::History;
use control::model::{Status, Taken};
use election::{Epoch, Moment, Span};
use serde::Serialize;
use tokio::sync::Semaphore;

use super::events::STREAMS;
use super::{SiteSources, View};
use crate::clock;
use crate::elector::view::explain::explain;
use crate::elector::view::picture::Picture;
use crate::elector::view::posture::present;

/// The election's thread publishes a picture more often than this. If it stands still, the status
/// has to say so, although there is no new picture.
const FRESH: Span = Span::from_millis(250);

pub struct Site {
    pub sources: SiteSources,
    /// The port is on loopback, and no certificate proves the name of this server.
    pub is_local: bool,
    /// The places of clients that get events.
    pub streams: Arc<Semaphore>,
    last: Mutex<Option<Arc<Shown>>>,
}

impl Site {
    pub fn new(sources: SiteSources, is_local: bool) -> Self {
        let streams = Arc::new(Semaphore::new(STREAMS));
        Self { sources, is_local, streams, last: Mutex::new(None) }
    }

    /// Returns the latest picture. It is not borrowed for longer, because the election's thread
    /// would wait for that.
    pub fn picture(&self) -> Arc<Picture> {
        self.sources.pictures.borrow().clone()
    }

    /// Returns the epoch in which this node is boss now. It is read anew each time, because a load
    /// balancer relies on it.
    pub fn boss(&self) -> Option<Epoch> {
        self.sources.acting.boss.epoch(clock::now)
    }

    /// Returns the epoch of the role that this node has now.
    pub fn role(&self) -> Option<Epoch> {
        self.sources.acting.role.epoch(clock::now)
    }

    /// Returns the status as it is now.
    pub fn shown(&self) -> Arc<Shown> {
        let (picture, now) = (self.picture(), clock::now());
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(shown) = &*last
            && Arc::ptr_eq(&shown.picture, &picture)
            && !shown.at.plus(FRESH).over_when_either(now)
        {
            return Arc::clone(shown);
        }
        let shown = Arc::new(Shown::new(picture, now));
        *last = Some(Arc::clone(&shown));
        shown
    }

    /// Renders a document for people or monitoring.
    pub fn render(&self, document: impl FnOnce(&View<'_>) -> String) -> String {
        let shown = self.shown();
        let status = &shown.status;
        let role = status.member(&status.node).and_then(|member| member.role.as_ref());
        let (epoch, tasks) = (self.role(), Arc::clone(&self.sources.tasks.borrow()));
        let file = shown.picture.background.config().files.first();
        document(&View {
            instance: file.and_then(|file| crate::config::instance_of(file)),
            status,
            history: shown.history(),
            seen_epoch: shown.picture.chronicle().latest(),
            if_lost: shown.if_lost(),
            tasks: &tasks,
            now_s: clock::wall_s(),
            role: role.filter(|role| epoch == Some(Epoch(role.epoch))).map(|it| it.name.as_str()),
            boss: self.boss(),
        })
    }
}

/// The status at one moment. The rest is made when a client first asks for it.
pub struct Shown {
    pub status: Status,
    pub picture: Arc<Picture>,
    at: Moment,
    json: OnceLock<Arc<[u8]>>,
    history: OnceLock<History>,
    if_lost: OnceLock<String>,
    settled: OnceLock<Status>,
}

impl Shown {
    pub fn new(picture: Arc<Picture>, at: Moment) -> Self {
        Self {
            status: present(picture.status(), at),
            picture,
            at,
            json: OnceLock::new(),
            history: OnceLock::new(),
            if_lost: OnceLock::new(),
            settled: OnceLock::new(),
        }
    }

    pub fn json(&self) -> Arc<[u8]> {
        Arc::clone(self.json.get_or_init(|| json(&self.status)))
    }

    pub fn history(&self) -> &History {
        self.history.get_or_init(|| self.picture.history())
    }

    /// Returns what would happen if the boss died now, in one sentence.
    pub fn if_lost(&self) -> &str {
        self.if_lost.get_or_init(|| {
            let status = &self.status;
            // The sentence is the same for each member. This node may have been removed.
            let member = status.member(&status.node).or(status.members.first());
            let explained = member.and_then(|it| explain(&self.picture, self.at, &it.name));
            explained.map_or_default(|explained| explained.if_lost)
        })
    }

    /// Returns whether anything has changed since `before`, except what always does.
    pub fn differs(&self, before: &Self) -> bool {
        // What has happened to a member may be noted after it is seen in the status.
        self.settled() != before.settled() || !self.events().eq(before.events())
    }

    fn events(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        let changes = self.history().members.iter();
        changes.map(|it| (it.member.as_str(), it.event.as_str(), it.text.as_str()))
    }

    fn settled(&self) -> &Status {
        self.settled.get_or_init(|| settled(&self.status))
    }
}

/// Returns the document as JSON. The types of documents can always be written.
pub fn json(document: &impl Serialize) -> Arc<[u8]> {
    serde_json::to_vec(document).unwrap_or_default().into()
}

/// Removes the ages and measurements.
fn settled(status: &Status) -> Status {
    let mut status = status.clone();
    (status.taken, status.age_ms) = (Taken::default(), 0);
    (status.max_loop_gap_us, status.p999_loop_gap_us) = (0, 0);
    (status.this.lease_left_ms, status.this.promise_left_ms) = (None, None);
    if let Some(boss) = &mut status.boss {
        boss.since_ms = None;
    }
    for member in &mut status.members {
        (member.rtt_us, member.last_seen_ms) = (None, None);
        if let Some(held_off) = &mut member.held_off {
            held_off.left_ms = 0;
        }
        if let Some(store) = &mut member.store {
            (store.answered_ms, store.took_ms, store.longest_ms) = (None, None, None);
            if let Some(promise) = &mut store.promise {
                (promise.renewed_ms, promise.left_ms) = (0, 0);
            }
        }
    }
    for candidate in &mut status.candidates {
        candidate.last_seen_ms = 0;
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elector::view::explain::tests::{background, snapshot};

    #[test]
    fn a_status_differs_only_if_something_has_happened() {
        let mut background = background(Ok(()));
        let mut at = |ms: u64| {
            let now = Moment::default().plus(Span::from_millis(ms));
            let mut snapshot = snapshot();
            snapshot.promise_left = Span::from_millis(400 - ms);
            let picture = background.paint(now, snapshot, Vec::new());
            Shown::new(Arc::new(picture), now.plus(Span::from_millis(ms)))
        };
        let (first, second) = (at(0), at(90));
        assert_ne!(first.status, second.status);
        assert!(!second.differs(&first));
        background.alarm = Some("its effects may still be active".to_owned());
        let picture = background.paint(Moment::default(), snapshot(), Vec::new());
        assert!(Shown::new(Arc::new(picture), Moment::default()).differs(&first));
    }

    #[test]
    fn the_sentence_about_the_future_is_that_of_the_explanation() {
        let picture = crate::elector::view::explain::tests::beta_follows_alpha();
        let shown = Shown::new(Arc::new(picture), Moment::default());
        assert!(shown.if_lost().starts_with("if alpha died now, "), "{}", shown.if_lost());
    }
}
