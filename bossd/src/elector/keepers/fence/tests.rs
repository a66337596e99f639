//! Tests for which members the fence command runs, which node runs it, and when its result counts.

use std::sync::Arc;

use election::{Member, Members, Paused, PeerView};

use super::*;
use crate::elector::view::explain::tests::beta_follows_alpha;

/// No other member is connected to the boss.
const NOBODY: Reaches<'_> = &|_, _| false;

/// Beta, which could be boss, has lost alpha, which holds the claim. Gamma, a witness, is
/// connected.
fn lost() -> Snapshot {
    let mut snapshot = beta_follows_alpha().snapshot;
    let peer = |node: &str, connected| PeerView {
        node: NodeId::new(node),
        incarnation: Some(Incarnation(1)),
        connected,
        heard: None,
        facts: None,
        accepted: None,
        is_behind: false,
    };
    snapshot.peers = vec![peer("alpha", false), peer("gamma", true)];
    snapshot.promise_left = Span::ZERO;
    (snapshot.leader, snapshot.ineligible) = (None, None);
    lives(&mut snapshot, 1);
    snapshot
}

/// Sets the incarnation of every member.
fn lives(snapshot: &mut Snapshot, life: u128) {
    change(snapshot, |state| {
        let members = state.members.iter().map(|(name, member)| {
            let incarnation = Some(Incarnation(life));
            (name.clone(), Member { incarnation, ..member.clone() })
        });
        state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
    });
}

fn change(snapshot: &mut Snapshot, how: impl FnOnce(&mut election::ClusterState)) {
    let mut state = (*snapshot.state).clone();
    how(&mut state);
    snapshot.state = Arc::new(state);
}

fn at(ms: u64) -> Moment {
    Moment::default().plus(SETTLED).plus(Span::from_millis(ms))
}

/// Gamma has been connected for long enough.
fn settled() -> Fences {
    let voters = Voters([(NodeId::new("gamma"), Moment::default())].into());
    Fences { voters, ..Fences::default() }
}

fn targets(orders: &[FenceOrder]) -> Vec<(&str, Option<u64>)> {
    orders.iter().map(|order| (order.target.as_str(), order.epoch)).collect()
}

/// Returns the number of runs within a minute.
fn ever_run(snapshot: &Snapshot) -> usize {
    let mut fences = settled();
    (0..600).map(|tenth| fences.look(at(tenth * 100), snapshot, NOBODY).len()).sum()
}

#[test]
fn a_lost_boss_is_fenced_once_it_has_been_silent_for_the_grace() {
    let (mut fences, snapshot) = (settled(), lost());
    assert_eq!(fences.look(at(0), &snapshot, NOBODY), []);
    assert_eq!(fences.look(at(999), &snapshot, NOBODY), []);
    let orders = fences.look(at(1_000), &snapshot, NOBODY);
    assert_eq!(targets(&orders), [("alpha", Some(1_790_000_007))]);
    assert_eq!(orders[0].address, "10.0.0.1:26770");
    assert_eq!(ever_run(&snapshot), 1, "once for a loss, as long as it has not ended");
    let alpha = NodeId::new("alpha");
    assert_eq!(fences.ended(orders[0].run, &snapshot), Some((alpha.clone(), 0)));
    fences.confirmed(&alpha);
    assert_eq!(fences.look(at(500_000), &snapshot, NOBODY), []);
    assert_eq!(fences.trouble(), None);
}

#[test]
fn the_loop_wakes_up_when_a_fence_command_is_due() {
    let (mut fences, snapshot) = (settled(), lost());
    assert_eq!(fences.wake(at(0)), None);
    fences.look(at(0), &snapshot, NOBODY);
    assert_eq!(fences.wake(at(900)), Some(Span::from_millis(100)));
    let run = fences.look(at(1_000), &snapshot, NOBODY).first().expect("an order").run;
    let (alpha, _) = fences.ended(run, &snapshot).expect("it counts");
    // The second failure in a row, so the pause is two seconds.
    fences.failed(at(1_000), &alpha, 1, "exit status: 1".to_owned());
    assert_eq!(fences.wake(at(2_900)), Some(Span::from_millis(100)));
    assert_eq!(fences.wake(at(3_000)), None, "it would turn without a pause");
}

#[test]
fn a_failing_fence_command_is_retried_with_growing_pauses_and_reported() {
    let (mut fences, snapshot) = (settled(), lost());
    let alpha = NodeId::new("alpha");
    let mut begun = Vec::new();
    fences.look(at(0), &snapshot, NOBODY);
    for tenth in 10..2_000 {
        for order in fences.look(at(tenth * 100), &snapshot, NOBODY) {
            begun.push(tenth / 10);
            let (node, failures) = fences.ended(order.run, &snapshot).expect("it counts");
            fences.failed(at(tenth * 100), &node, failures, "exit status: 1".to_owned());
        }
    }
    assert_eq!(begun, [1, 2, 4, 8, 16, 32, 64, 124, 184]);
    assert!(fences.trouble().expect("told").contains("exit status: 1; failures: 9"));
    let mut back = snapshot.clone();
    back.peers[0].connected = true;
    assert_eq!(fences.look(at(200_000), &back, NOBODY), []);
    assert_eq!(fences.trouble(), None, "{alpha} is back");
}

#[test]
fn no_fence_command_runs_unless_the_cluster_waits_for_a_lost_boss() {
    let mut connected = lost();
    connected.peers[0].connected = true;
    let mut heard = lost();
    heard.promise_left = heard.state.timing.promise();
    let mut released = lost();
    change(&mut released, |state| state.claim = Claim::None);
    let reported = Snapshot { released_claim: Some(election::Epoch(7)), ..lost() };
    let mut paused = lost();
    change(&mut paused, |state| {
        state.paused = Some(Paused { until: None, reason: String::new() });
    });
    for (snapshot, why) in [
        (connected, "connected"),
        (heard, "heard"),
        (released, "released"),
        (reported, "reported"),
        (paused, "paused"),
    ] {
        assert_eq!(ever_run(&snapshot), 0, "{why}");
    }
}

#[test]
fn only_one_node_runs_the_fence_command_and_only_with_a_quorum() {
    let mut alone = lost();
    alone.peers[1].connected = false;
    let mut unfit = lost();
    unfit.ineligible = Some(election::Ineligible::NotReady);
    let mut led = lost();
    led.leader = Some(NodeId::new("gamma"));
    let mut second = lost();
    change(&mut second, |state| {
        let members = state.members.iter().map(|(name, member)| {
            let mut member = Member { kind: Kind::Voter, drained: None, ..member.clone() };
            member.priority = if name.as_str() == "gamma" { 200 } else { 100 };
            (name.clone(), member)
        });
        state.members = Members::new(members.collect::<Vec<_>>()).expect("valid");
    });
    let wrong = [(alone, "alone"), (unfit, "unfit"), (led, "led"), (second.clone(), "second")];
    for (snapshot, why) in wrong {
        assert_eq!(ever_run(&snapshot), 0, "{why}");
    }
    let mut ill = lost();
    ill.ineligible = Some(election::Ineligible::Ill);
    assert_eq!(ever_run(&ill), 1, "no other node would run it");
    // The leader runs it, even if another node is preferred.
    (second.standing, second.leader) = (election::Standing::Leader, Some(second.me.clone()));
    assert_eq!(ever_run(&second), 1);
}

#[test]
fn a_fence_result_for_an_earlier_loss_claim_or_life_does_not_count() {
    let run = |fences: &mut Fences, snapshot: &Snapshot| {
        fences.look(at(0), snapshot, NOBODY);
        fences.look(at(1_000), snapshot, NOBODY).first().expect("an order").run
    };
    let (mut fences, snapshot) = (settled(), lost());
    let number = run(&mut fences, &snapshot);
    let mut back = snapshot.clone();
    back.peers[0].connected = true;
    fences.look(at(1_100), &back, NOBODY);
    fences.look(at(1_200), &snapshot, NOBODY);
    assert_eq!(fences.ended(number, &snapshot), None, "it was heard in between");

    let mut fences = settled();
    let number = run(&mut fences, &snapshot);
    let mut later = snapshot.clone();
    change(&mut later, |state| {
        if let Claim::Held(held) = &mut state.claim {
            held.epoch.0 += 1;
        }
    });
    assert_eq!(fences.ended(number, &later), None, "it has acted in between");

    let mut fences = settled();
    let number = run(&mut fences, &snapshot);
    let mut other = snapshot.clone();
    lives(&mut other, 2);
    assert_eq!(fences.ended(number, &other), None, "it is another one");
    assert_eq!(fences.ended(number + 1, &snapshot), None, "no fence has this number");
}

#[test]
fn a_boss_that_the_third_voter_reaches_is_not_fenced() {
    let (mut fences, snapshot) = (settled(), lost());
    let reaches = |voter: &NodeId, _: &NodeId| voter.as_str() == "gamma";
    assert_eq!([0, 9_000].map(|ms| fences.look(at(ms), &snapshot, &reaches).len()), [0, 0]);
    assert_eq!(fences.look(at(9_100), &snapshot, NOBODY).len(), 1);
}

#[test]
fn after_a_failure_of_the_network_the_boss_has_time_to_connect_too() {
    let (mut fences, snapshot) = (settled(), lost());
    let mut alone = snapshot.clone();
    alone.peers[1].connected = false;
    assert_eq!(fences.look(at(0), &alone, NOBODY), []);
    let runs = [5_000, 7_999, 8_000].map(|ms| fences.look(at(ms), &snapshot, NOBODY).len());
    assert_eq!(runs, [0, 0, 1]);
}
