//! Records when each boss acted. The cluster state keeps epochs, names and causes, but no times,
//! because clocks of different hosts are never compared. Each node therefore records the times with
//! its own clocks from the start of its elector. It learns earlier times from the other members and
//! from its saved history. This is only for display.

use std::collections::BTreeMap;
use std::sync::Arc;

use control::history::{Entry, History};
use election::{ClusterState, HISTORY, HistoryEntry, Moment, Snapshot, Span};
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
                    (None, since) => since.map(|since| since.elapsed(now).as_millis()),
                };
                let is_me = snapshot.boss.as_ref().is_some_and(|(node, _)| *node == snapshot.me);
                let from_start = self.watches || is_me;
                let (earlier, began) = (Span::ZERO, Span::ZERO);
                let new =
                    Seen { wall_s, earlier, began, first: now, last: now, from_start, without_ms };
                // A boss that was not visible for a while keeps its first time.
                self.seen.entry(epoch).or_insert(new).last = now;
                self.without = None;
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
mod tests {
    use election::{
        Address, Cause, Epoch, Founding, Incarnation, Kind, Member, Members, NodeId, Policy,
        Profile, Term, Timing, Version,
    };

    use super::*;
    use crate::elector::view::explain::tests::snapshot;

    /// A state with these epochs, held by alpha and beta in turn.
    fn state(epochs: &[u64]) -> ClusterState {
        let member =
            |port| Member::new(Address::Host("localhost".to_owned(), port), Kind::Voter, 0);
        let members = [("alpha", member(1)), ("beta", member(2))];
        let members = Members::new(members.map(|(name, m)| (NodeId::new(name), m)));
        let timing = Timing::of(Profile::Lan);
        let mut state = ClusterState::unborn(members.expect("valid"), timing, Policy::default());
        let entry = |(at, epoch): (usize, &u64)| HistoryEntry {
            epoch: Epoch(*epoch),
            node: NodeId::new(["alpha", "beta"][at % 2]),
            cause: if at == 0 { Cause::Elected } else { Cause::Handover },
        };
        state.version.index = 1;
        state.history = epochs.iter().enumerate().map(entry).collect();
        state
    }

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Span::from_millis(ms))
    }

    const WALL: u64 = 1_790_000_000;

    /// Updates the chronicle while alpha acts in this epoch, or while no boss is known.
    fn look(
        chronicle: &mut Chronicle,
        now: Moment,
        wall_s: u64,
        acting: Option<u64>,
        state: &ClusterState,
    ) {
        let boss = acting.map(|epoch| (NodeId::new("alpha"), Epoch(epoch)));
        let state = Arc::new(state.clone());
        chronicle.look(now, wall_s, &Snapshot { boss, state, ..snapshot() });
    }

    #[test]
    fn a_reign_that_was_seen_from_start_to_end_has_all_its_times() {
        let mut chronicle = Chronicle::new(WALL);
        let state = state(&[7, 8, 9]);
        look(&mut chronicle, at(0), WALL, Some(7), &state);
        look(&mut chronicle, at(5_000), WALL + 5, None, &state);
        look(&mut chronicle, at(5_900), WALL + 5, Some(9), &state);
        let told = chronicle.tell(at(7_900), "web", "beta", &state);
        let golden: History =
            serde_json::from_str(include_str!("../../../../control/tests/history.json"))
                .expect("the golden document");
        assert_eq!(told, History { members: Vec::new(), ..golden });
    }

    #[test]
    fn the_first_boss_after_the_cluster_was_founded_anew_has_that_cause() {
        let founding = |term| Some(Founding { term: Term(term), by: Incarnation(1) });
        let causes = |epochs: &[u64], term| -> Vec<String> {
            let state = ClusterState { founding: founding(term), ..state(epochs) };
            state.history.iter().map(|entry| cause(&state, entry)).collect()
        };
        assert_eq!(causes(&[7, 20, 21], 19), ["elected", "founded-anew", "handover"]);
        let later: Vec<u64> = (20..20 + HISTORY as u64).collect();
        assert_eq!(causes(&later, 10)[0], "elected", "the first one is forgotten");
    }

    #[test]
    fn an_immediate_successor_leaves_no_time_without_a_boss() {
        let mut chronicle = Chronicle::new(WALL);
        let state = state(&[7, 8]);
        look(&mut chronicle, at(0), WALL, Some(7), &state);
        look(&mut chronicle, at(10), WALL, Some(8), &state);
        let told = chronicle.tell(at(20), "web", "beta", &state);
        assert_eq!(told.entries[0].without_boss_ms, Some(0));
        assert_eq!(told.entries[1].acted_ms, Some(10));
    }

    #[test]
    fn times_before_the_first_known_boss_are_unknown() {
        let mut chronicle = Chronicle::new(WALL);
        let state = state(&[7, 8]);
        look(&mut chronicle, at(0), WALL, None, &state);
        look(&mut chronicle, at(10), WALL, Some(8), &state);
        let told = chronicle.tell(at(20), "web", "beta", &state);
        let (now, before) = (&told.entries[0], &told.entries[1]);
        assert!(!now.from_start && now.acts, "it may have acted before");
        // It is unknown when the time without a boss began.
        assert_eq!(now.without_boss_ms, None);
        assert_eq!((before.seen_s, before.acted_ms, before.acts), (None, None, false));
    }

    #[test]
    fn a_boss_that_is_seen_again_keeps_its_start_time() {
        let mut chronicle = Chronicle::new(WALL);
        let state = state(&[7]);
        for (ms, acting) in [(0, None), (1_000, Some(7)), (2_000, None), (3_000, Some(7))] {
            look(&mut chronicle, at(ms), WALL, acting, &state);
        }
        let told = chronicle.tell(at(4_000), "web", "beta", &state);
        assert_eq!((told.entries[0].acted_ms, told.bosses), (Some(3_000), 1));
    }

    #[test]
    fn a_restarted_node_learns_the_history_from_the_others() {
        let state = state(&[7, 8]);
        let mut whole = Chronicle::new(WALL);
        look(&mut whole, at(0), WALL, None, &state);
        look(&mut whole, at(1_000), WALL + 1, Some(7), &state);
        look(&mut whole, at(4_000), WALL + 4, None, &state);
        look(&mut whole, at(4_500), WALL + 4, Some(8), &state);
        let mut anew = Chronicle::new(WALL + 9);
        // Its host has been rebooted as well, and a heartbeat arrives before the sights.
        look(&mut anew, at(5), WALL + 9, None, &state);
        look(&mut anew, at(10), WALL + 9, Some(8), &state);
        anew.learn(at(20), WALL + 9, &whole.sights(at(9_500)));
        look(&mut anew, at(1_020), WALL + 10, Some(8), &state);
        assert_eq!(anew.acts_for(at(1_020)), Some(Span::from_millis(6_000)));
        let told = anew.tell(at(1_020), "web", "beta", &state);
        let (now, before) = (&told.entries[0], &told.entries[1]);
        assert_eq!((now.acted_ms, now.without_boss_ms), (Some(6_000), Some(500)));
        assert_eq!((before.acted_ms, before.seen_s), (Some(3_000), Some(WALL + 1)));
        // The other member has nothing to learn from it.
        whole.learn(at(10_500), WALL + 10, &anew.sights(at(1_020)));
        assert_eq!(whole.acts_for(at(10_500)), Some(Span::from_millis(6_000)));
    }

    #[test]
    fn times_that_were_saved_or_learned_are_passed_on_unchanged() {
        let state = state(&[7]);
        let (acted_ms, without_ms) = (Some(3_000), None);
        let saved = SavedTimes { epoch: 7, seen_s: WALL, from_start: true, acted_ms, without_ms };
        let mut restarted = Chronicle::new(WALL + 600);
        restarted.restore(at(0), WALL + 600, &[saved]);
        let mut new = Chronicle::new(WALL + 660);
        new.learn(at(0), WALL + 660, &restarted.sights(at(60_000)));
        for chronicle in [restarted, new] {
            let told = chronicle.tell(at(60_000), "web", "beta", &state);
            assert_eq!(SavedTimes::of(&told.entries[0]), Some(saved));
        }
    }

    #[test]
    fn an_isolated_node_learns_afterwards_what_the_others_saw() {
        let state = state(&[7, 8]);
        let mut chronicles = [Chronicle::new(WALL), Chronicle::new(WALL)];
        for (chronicle, sees_8_at) in chronicles.iter_mut().zip([1_500, 60_000]) {
            look(chronicle, at(0), WALL, Some(7), &state);
            look(chronicle, at(1_000), WALL + 1, None, &state);
            look(chronicle, at(sees_8_at), WALL + sees_8_at / 1_000, Some(8), &state);
        }
        let [connected, mut cut_off] = chronicles;
        cut_off.learn(at(60_010), WALL + 60, &connected.sights(at(60_010)));
        let told = cut_off.tell(at(60_010), "web", "beta", &state);
        let now = &told.entries[0];
        assert_eq!((now.acted_ms, now.without_boss_ms), (Some(58_510), Some(500)));
    }

    #[test]
    fn the_first_boss_of_a_cluster_and_this_node_itself_are_seen_from_their_start() {
        let born = state(&[7]);
        let unborn = ClusterState { version: Version::default(), ..born.clone() };
        let mut chronicle = Chronicle::new(WALL);
        look(&mut chronicle, at(0), WALL, None, &unborn);
        look(&mut chronicle, at(10), WALL, Some(7), &born);
        assert!(chronicle.tell(at(20), "web", "beta", &born).entries[0].from_start);

        let mut chronicle = Chronicle::new(WALL);
        let boss = Some((NodeId::new("beta"), Epoch(7)));
        let snapshot = Snapshot { boss, state: Arc::new(born.clone()), ..snapshot() };
        chronicle.look(at(0), WALL, &snapshot);
        assert!(chronicle.tell(at(20), "web", "beta", &born).entries[0].from_start);
    }

    #[test]
    fn the_chronicle_keeps_no_more_epochs_than_the_cluster_state() {
        let mut chronicle = Chronicle::new(WALL);
        for epoch in 0..1_000 {
            let first = epoch.max(64) - 64;
            let known: Vec<u64> = (first..=epoch).collect();
            look(&mut chronicle, at(epoch), WALL, Some(epoch), &state(&known));
        }
        assert!(chronicle.seen.len() <= 65, "{}", chronicle.seen.len());
        assert_eq!(chronicle.bosses, 999, "no boss has epoch 0");
    }

    #[test]
    fn no_number_of_a_peer_overflows() {
        let mut chronicle = Chronicle::new(0);
        let sight = Sight {
            epoch: u64::MAX,
            began_ms: u64::MAX,
            acted_ms: u64::MAX,
            from_start: true,
            without_ms: Some(u64::MAX),
        };
        chronicle.learn(at(1), 1, &[sight]);
        look(&mut chronicle, at(2), 1, Some(u64::MAX), &state(&[u64::MAX]));
        assert!(chronicle.acts_for(at(3)).is_some());
        assert_eq!(chronicle.sights(at(3)).len(), 1);
    }
}
