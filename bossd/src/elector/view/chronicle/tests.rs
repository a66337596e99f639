//! Tests the times that a node sees, learns from others and saves.

use election::{
    Address, Cause, Epoch, Founding, Incarnation, Kind, Member, Members, NodeId, Policy, Profile,
    Term, Timing, Version,
};

use super::*;
use crate::elector::view::explain::tests::snapshot;

/// A state with these epochs, held by alpha and beta in turn.
fn state(epochs: &[u64]) -> ClusterState {
    let member = |port| Member::new(Address::Host("localhost".to_owned(), port), Kind::Voter, 0);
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
fn the_time_in_which_a_boss_acted_out_of_sight_is_no_time_without_a_boss() {
    let mut chronicle = Chronicle::new(WALL);
    let state = state(&[7, 8]);
    look(&mut chronicle, at(0), WALL, Some(7), &state);
    look(&mut chronicle, at(10_000), WALL + 10, None, &state);
    chronicle.acts_unseen(at(42_000), 7);
    look(&mut chronicle, at(53_000), WALL + 53, Some(8), &state);
    let told = chronicle.tell(at(60_000), "web", "beta", &state).entries;
    assert_eq!((told[0].without_boss_ms, told[1].acted_ms), (Some(11_000), Some(42_000)));
}

#[test]
fn a_boss_behind_a_cut_link_has_acted_until_its_last_renewal_in_the_store() {
    let without = |ages: &[(u64, u64)]| {
        let (mut chronicle, state) = (Chronicle::new(WALL), state(&[7, 8]));
        look(&mut chronicle, at(0), WALL, Some(7), &state);
        look(&mut chronicle, at(10_000), WALL + 10, None, &state);
        for (second, age) in ages {
            let promise = Some((NodeId::new("alpha"), Span::from_secs(*age)));
            let store =
                StoreView { promise, promise_lasts: Span::from_secs(10), ..StoreView::default() };
            chronicle.look_at_store(at(second * 1_000), &snapshot(), &store);
        }
        look(&mut chronicle, at(53_000), WALL + 53, Some(8), &state);
        chronicle.tell(at(60_000), "web", "beta", &state).entries[0].without_boss_ms
    };
    assert_eq!(without(&[(41, 3), (42, 0), (52, 10)]), Some(11_000));
    assert_eq!(without(&[(42, 0), (52, 10)]), Some(43_000), "no renewal was seen");
    assert_eq!(without(&[(41, 30), (42, 0)]), Some(43_000), "the store was away");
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
        serde_json::from_str(include_str!("../../../../../control/tests/history.json"))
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
