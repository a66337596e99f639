//! Records when each boss acted. The cluster state keeps epochs, names and causes, but no times,
//! because clocks of different hosts are never compared. Each node therefore records the times with
//! its own clocks from the start of its elector. It learns earlier times from the other members and
//! from its saved history. This is only for display.

use std::collections::BTreeMap;
use std::sync::Arc;

use control::history::{Entry, History};
use election::{Claim, ClusterState, HISTORY, HistoryEntry, Moment, Snapshot, Span, StoreView};
use serde::{Deserialize, Serialize};

use super::saved_history::SavedTimes;
use crate::ipc::transition_id;

/// The bosses that were seen since this elector started.
#[derive(Debug, Clone)]
pub struct Chronicle {
    /// The wall clock's seconds when the recording began.
    since_s: u64,
    seen: BTreeMap<u64, Seen>,
    /// The epochs of which earlier electors of this node saw only the beginning.
    saved: Arc<[SavedTimes]>,
    /// Counts the changes of `seen` and `acting`, except for the time that passes.
    revision: u64,
    /// How many bosses this elector has seen act, and the highest of their epochs. `seen` forgets the
    /// oldest.
    bosses: u64,
    latest: u64,
    /// The epoch that acted at the last update.
    acting: Option<u64>,
    /// Since when no boss has been known. `None` if one is known, or if the beginning was not seen.
    without: Option<Moment>,
    /// The last time since then at which a boss is known to have acted, although this node did not see it.
    unseen_until: Option<Moment>,
    /// The age of the promise in the store at the last update, while it is to a boss that this node does not see.
    promise_age: Option<Span>,
    /// Whether a boss that appears has just begun to act. The first boss that this elector hears of
    /// may have acted before, unless the cluster is new.
    watches: bool,
}

/// What a member has seen of one epoch. Times count back from the moment of sending.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sight {
    epoch: u64,
    began_ms: u64,
    acted_ms: u64,
    from_start: bool,
    without_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Seen {
    wall_s: u64,
    /// How long it had acted before `first`, as reported by another member.
    earlier: Span,
    /// How long before `first` it began.
    began: Span,
    first: Moment,
    last: Moment,
    from_start: bool,
    without_ms: Option<u64>,
}

impl Chronicle {
    pub fn new(wall_s: u64) -> Self {
        let (seen, acting, without) = (BTreeMap::new(), None, None);
        let saved = Arc::default();
        Self {
            since_s: wall_s,
            seen,
            saved,
            revision: 0,
            bosses: 0,
            latest: 0,
            acting,
            without,
            unseen_until: None,
            promise_age: None,
            watches: false,
        }
    }

    /// Takes over what earlier electors of this node have seen. The epochs whose end they saw are
    /// passed on to other members.
    pub(super) fn restore(&mut self, now: Moment, wall_s: u64, saved: &[SavedTimes]) {
        let sight = |it: &SavedTimes| {
            Some(Sight {
                epoch: it.epoch,
                began_ms: wall_s.saturating_sub(it.seen_s).saturating_mul(1_000),
                acted_ms: it.acted_ms?,
                from_start: it.from_start,
                without_ms: it.without_ms,
            })
        };
        self.learn(now, wall_s, &saved.iter().filter_map(sight).collect::<Vec<_>>());
        self.saved = saved.iter().filter(|it| it.acted_ms.is_none()).copied().collect();
    }

    pub(super) fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the highest epoch that this elector has seen act.
    pub(in crate::elector) fn latest(&self) -> u64 {
        self.latest
    }

    /// Records the epoch of the boss that acts now, if one is known. Epochs that the cluster state
    /// has dropped are dropped here too.
    pub fn look(&mut self, now: Moment, wall_s: u64, snapshot: &Snapshot) {
        let acting = snapshot.boss.as_ref().map(|(_, epoch)| epoch.0);
        let before = std::mem::replace(&mut self.acting, acting);
        self.revision += u64::from(before != acting);
        if let Some(seen) = before.and_then(|epoch| self.seen.get_mut(&epoch)) {
            // The boss acted until this update.
            seen.last = now;
        }
        match acting {
            Some(epoch) if before != acting => {
                let without_ms = match (before, self.without) {
                    // One boss followed the other between two updates.
                    (Some(_), _) => Some(0),
                    (None, since) => {
                        self.unseen_until.or(since).map(|since| since.elapsed(now).as_millis())
                    }
                };
                let is_me = snapshot.boss.as_ref().is_some_and(|(node, _)| *node == snapshot.me);
                let from_start = self.watches || is_me;
                let (earlier, began) = (Span::ZERO, Span::ZERO);
                let new =
                    Seen { wall_s, earlier, began, first: now, last: now, from_start, without_ms };
                // A boss that was not visible for a while keeps its first time.
                self.seen.entry(epoch).or_insert(new).last = now;
                (self.without, self.unseen_until) = (None, None);
                if epoch > self.latest {
                    (self.latest, self.bosses) = (epoch, self.bosses + 1);
                }
            }
            None if before.is_some() => self.without = Some(now),
            _ => {}
        }
        self.watches |= acting.is_some() || snapshot.state.is_unborn();
        if let Some(oldest) = snapshot.state.history.first() {
            self.seen = self.seen.split_off(&oldest.epoch.0);
        }
    }

    /// Records that the boss of this epoch acts, while this node sees none.
    pub(super) fn acts_unseen(&mut self, now: Moment, epoch: u64) {
        self.unseen_until = self.without.and(Some(now));
        if let Some(seen) = self.seen.get_mut(&epoch) {
            seen.last = now;
        }
    }

    /// Counts a boss that is out of sight as acting while it has the claim and renews its promise in the store.
    /// The first promise that is read may be of any age, and so may one after a long silence.
    pub(super) fn look_at_store(&mut self, now: Moment, snapshot: &Snapshot, store: &StoreView) {
        let before = self.promise_age.take();
        if let (None, Claim::Held(held), Some((to, age))) =
            (self.acting, &snapshot.state.claim, &store.promise)
            && *to == held.node
            && *to != snapshot.me
        {
            self.promise_age = Some(*age);
            if before.is_some_and(|before| *age < before && before < store.promise_lasts) {
                self.acts_unseen(now, held.epoch.0);
            }
        }
    }

    /// Returns how long the current boss has acted, as far as is known.
    pub fn acts_for(&self, now: Moment) -> Option<Span> {
        let epoch = self.acting?;
        Some(self.acted(now, epoch, self.seen.get(&epoch)?))
    }

    /// Returns how long there has been no boss. Returns `None` if there is one, or if the beginning
    /// was not seen.
    pub fn without(&self, now: Moment) -> Option<Span> {
        self.without.map(|since| since.elapsed(now))
    }

    fn acted(&self, now: Moment, epoch: u64, seen: &Seen) -> Span {
        let until = if self.acting == Some(epoch) { now } else { seen.last };
        seen.earlier.plus(seen.first.elapsed(until))
    }

    /// Returns what this node has seen, for a member that has just started.
    pub fn sights(&self, now: Moment) -> Vec<Sight> {
        let sight = |(epoch, seen): (&u64, &Seen)| Sight {
            epoch: *epoch,
            began_ms: seen.began.plus(seen.first.elapsed(now)).as_millis(),
            acted_ms: self.acted(now, *epoch, seen).as_millis(),
            from_start: seen.from_start,
            without_ms: seen.without_ms,
        };
        self.seen.iter().map(sight).collect()
    }

    /// Learns the epochs that another member has seen for longer. This node may have noticed them
    /// late, after a restart or without a connection.
    pub fn learn(&mut self, now: Moment, wall_s: u64, sights: &[Sight]) {
        for sight in sights.iter().rev().take(HISTORY) {
            let known = self.seen.get(&sight.epoch);
            let knows_more = |known: &Seen| {
                let acted = self.acted(now, sight.epoch, known).as_millis();
                (acted, known.from_start) >= (sight.acted_ms, sight.from_start)
            };
            if known.is_some_and(knows_more) {
                continue;
            }
            let seen = Seen {
                wall_s: wall_s.saturating_sub(sight.began_ms / 1_000),
                earlier: Span::from_millis(1).times(sight.acted_ms),
                began: Span::from_millis(1).times(sight.began_ms),
                first: now,
                last: now,
                from_start: sight.from_start,
                without_ms: sight.without_ms,
            };
            self.seen.insert(sight.epoch, seen);
            self.revision += 1;
        }
        // The next update drops the epochs that the cluster has dropped. Until then, this is the
        // limit.
        while self.seen.len() > 2 * HISTORY {
            self.seen.pop_first();
        }
    }

    /// Returns the history for display.
    pub fn tell(&self, now: Moment, cluster: &str, node: &str, state: &ClusterState) -> History {
        let entries = state.history.iter().rev().map(|entry| {
            let epoch = entry.epoch.0;
            let acts = self.acting == Some(epoch);
            let seen = self.seen.get(&epoch).map(|seen| SavedTimes {
                epoch,
                seen_s: seen.wall_s,
                from_start: seen.from_start,
                acted_ms: Some(self.acted(now, epoch, seen).as_millis()),
                without_ms: seen.without_ms,
            });
            let seen = seen.or_else(|| self.saved.iter().find(|it| it.epoch == epoch).copied());
            Entry {
                epoch,
                node: entry.node.to_string(),
                cause: cause(state, entry),
                transition: transition_id(entry.node.as_str(), epoch, "promote"),
                acts,
                seen_s: seen.map(|seen| seen.seen_s),
                from_start: seen.is_some_and(|seen| seen.from_start),
                acted_ms: seen.and_then(|seen| seen.acted_ms),
                without_boss_ms: seen.and_then(|seen| seen.without_ms),
                failed_check: None,
            }
        });
        History {
            cluster: cluster.to_owned(),
            node: node.to_owned(),
            looks_since_s: self.since_s,
            bosses: self.bosses,
            entries: entries.collect(),
            members: Vec::new(),
        }
    }
}

/// Returns the cause as it is shown. The first boss after the cluster was founded anew has one of its
/// own.
pub(super) fn cause(state: &ClusterState, entry: &HistoryEntry) -> String {
    let is_first = state.founding.is_some_and(|founding| {
        let is_later = |it: &&HistoryEntry| it.epoch.0 > founding.term.0;
        let is_whole =
            state.history.len() < HISTORY || state.history.first().is_some_and(|it| !is_later(&it));
        is_whole && state.history.iter().find(is_later) == Some(entry)
    });
    if is_first { "founded-anew".to_owned() } else { entry.cause.to_string() }
}

#[cfg(test)]
mod tests;
