//! Tests the choice of members with a simulated clock.

use super::*;

fn at(ms: u64) -> Moment {
    Moment::default().plus(Span::from_millis(ms))
}

/// Returns an observer that is attached to two of three voters, and these in its order.
fn attached() -> (Places, Vec<String>) {
    let mut places = Places::new("web-7", at(0));
    places.set_voters(["alpha", "beta", "gamma"], []);
    let order = places.order.clone();
    assert_eq!(places.due(at(0), 7), Some(order[0].clone()));
    assert_eq!(places.due(at(0), 7), None, "the second one waits");
    assert_eq!(places.due(at(5_000), 7), Some(order[1].clone()));
    for voter in &order[..2] {
        assert_eq!(places.attached(at(5_000), voter, 0), None);
    }
    assert_eq!(places.due(at(5_100), 7), None, "two are enough");
    (places, order)
}

#[test]
fn a_lost_member_is_replaced_by_the_next_one_without_hurry_and_used_again_later() {
    let (mut places, order) = attached();
    places.ended(at(6_000), &order[0], Ending::Other, 4_000_000_000);
    assert!(!places.is_alone());
    assert_eq!(places.due(at(9_900), 0), None);
    assert_eq!(places.due(at(10_000), 0), Some(order[2].clone()));
    assert_eq!(places.attached(at(10_100), &order[2], 0), None);
    assert_eq!(places.working().cloned().collect::<Vec<_>>(), order[1..]);
    assert_eq!(places.due(at(60_000), 0), None);
    assert_eq!(places.due(at(70_200), 0), Some(order[0].clone()));
    assert_eq!(places.attached(at(70_300), &order[0], 0), Some(order[2].clone()));
    assert_eq!(places.working().cloned().collect::<Vec<_>>(), order[..2]);
    assert_eq!(places.due(at(200_000), 0), None, "these are the best");
}

#[test]
fn an_observer_without_a_connection_hurries_and_tries_each_member() {
    let (mut places, order) = attached();
    places.ended(at(6_000), &order[0], Ending::Other, 0);
    places.ended(at(6_000), &order[1], Ending::Other, 0);
    assert!(places.is_alone());
    assert_eq!(places.due(at(6_250), 0), Some(order[2].clone()));
    places.ended(at(6_300), &order[2], Ending::Other, 0);
    // All rest now. Those that have worked are tried first.
    let next = (6_300..10_000).step_by(10).find_map(|ms| places.due(at(ms), 0));
    assert_eq!(next.as_ref(), Some(&order[0]));
}

#[test]
fn a_thousand_observers_of_a_lost_member_come_within_seconds_and_not_at_once() {
    let mut times: Vec<_> = (0..1_000_u64)
        .map(|number| {
            let (mut places, order) = attached();
            // Even steps stand for random numbers.
            places.ended(at(6_000), &order[0], Ending::Other, number * 5_000_000);
            (6_000..).step_by(10).find(|ms| places.due(at(*ms), 0).is_some()).expect("soon")
        })
        .collect();
    times.sort_unstable();
    assert!(times[0] < 6_100 && times[999] <= 11_000, "{times:?}");
    let busiest = times.windows(200).map(|part| part[199] - part[0]).min();
    assert!(busiest >= Some(900), "200 within {busiest:?} ms");
}

/// Lets ten minutes pass in which only the voters from this place in the order know a leader. Returns
/// the number of connections, and the last time at which the observer had no such voter.
fn divided(voters: usize, first_with_leader: usize) -> (usize, u64) {
    let names: Vec<_> = (0..voters).map(|number| format!("voter-{number}")).collect();
    let mut places = Places::new("web-7", at(0));
    places.set_voters(names.iter().map(String::as_str), []);
    let with_leader = places.order[first_with_leader..].to_vec();
    let (mut connections, mut last) = (0, 0);
    for ms in (0..600_000).step_by(100) {
        let random = ms * 7_919_000_003;
        if let Some(voter) = places.in_minority(at(ms)) {
            places.ended(at(ms), &voter, Ending::NoLeader, random);
        }
        if let Some(voter) = places.due(at(ms), random) {
            connections += 1;
            places.attached(at(ms), &voter, random);
            places.heard(at(ms), &voter, with_leader.contains(&voter));
        }
        if !places.working().any(|voter| with_leader.contains(voter)) {
            last = ms;
        }
    }
    (connections, last)
}

#[test]
fn an_observer_leaves_a_minority_and_stays_with_a_voter_that_knows_a_leader() {
    for (voters, within_ms) in [(5, 13_000), (7, 21_000), (9, 29_000)] {
        let (connections, last) = divided(voters, voters / 2);
        assert!(last < within_ms, "{voters} voters: {last} ms");
        assert_eq!(connections, voters / 2 + 1);
    }
}

#[test]
fn observers_seldom_move_while_there_is_no_leader_at_all() {
    assert_eq!(divided(4, 4).0, 2, "the other two cannot have one");
    let (connections, _) = divided(5, 5);
    assert!((5..=32).contains(&connections), "{connections} in ten minutes");
}

#[test]
fn a_server_that_is_no_voter_any_more_is_replaced() {
    let (mut places, order) = attached();
    let mut gone = places.set_voters([order[2].as_str(), "delta"], []);
    gone.sort_by_key(|name| *name != order[0]);
    assert_eq!(gone, order[..2]);
    for name in &gone {
        places.ended(at(6_000), name, Ending::Other, 0);
    }
    assert_eq!(places.due(at(6_000), 0).as_ref(), Some(&places.order[0]));
}

/// Returns the longest time between two attempts at the last member, while each attempt takes `ms`.
fn longest_pause(mut places: Places, takes_ms: u64) -> u64 {
    let (mut running, mut last, mut longest) = (Vec::new(), 0, 0);
    for ms in (0..600_000).step_by(50) {
        let random = ms * 7_919_000_003;
        if let Some(voter) = places.due(at(ms), random) {
            last = if places.order.last() == Some(&voter) { ms } else { last };
            running.push((ms + takes_ms, voter));
        }
        for (_, voter) in running.extract_if(.., |(end, _)| *end <= ms) {
            places.ended(at(ms), &voter, Ending::Unreachable, random);
        }
        longest = longest.max(ms - last);
    }
    longest
}

#[test]
fn during_a_long_outage_each_member_is_tried_every_few_seconds() {
    let places = |spare: &[&str]| {
        let mut places = Places::new("web-7", at(0));
        places.set_voters(["alpha", "beta", "gamma"], spare.iter().copied());
        places
    };
    let refused = longest_pause(places(&[]), 0);
    assert!(refused <= 3_000, "{refused} ms");
    assert_eq!(places(&["beta", "delta"]).order[3..], ["delta"]);
    let silent = longest_pause(places(&["delta"]), 4_000);
    assert!(silent <= 17_000, "the silent ones keep the spare one waiting for {silent} ms");
}

#[test]
fn a_member_that_was_lost_earlier_is_tried_before_the_one_that_is_lost_now() {
    let (mut places, order) = attached();
    places.ended(at(6_000), &order[1], Ending::Other, 0);
    assert_eq!(places.due(at(6_000), 0), Some(order[2].clone()));
    places.attached(at(6_000), &order[2], 0);
    places.ended(at(7_000), &order[0], Ending::Other, 0);
    assert_eq!(places.due(at(8_000), 0), Some(order[1].clone()));
}

#[test]
fn the_restarted_server_of_a_pair_is_used_again_within_seconds() {
    for away_ms in (0..90_000).step_by(1_700) {
        let mut places = Places::new("web-7", at(0));
        places.set_voters(["alpha", "beta"], []);
        for ms in [0, 5_000] {
            let voter = places.due(at(ms), 0).expect("two connections");
            places.attached(at(ms), &voter, 0);
        }
        let random = |ms: u64| (ms + away_ms) * 7_919_000_003;
        places.ended(at(6_000), "beta", Ending::Other, random(6_000));
        let (back_ms, mut attempts) = (6_000 + away_ms, 0);
        let is_used = |ms: &u64| {
            let is_tried = places.due(at(*ms), random(*ms)).is_some();
            if is_tried && *ms < back_ms {
                attempts += 1;
                places.ended(at(*ms), "beta", Ending::Unreachable, random(*ms));
            }
            is_tried && *ms >= back_ms
        };
        let used_ms = (6_000..).step_by(100).find(is_used).expect("some time");
        assert!(used_ms <= back_ms + 2_000, "away for {away_ms} ms, used at {used_ms} ms");
        assert!(attempts <= away_ms / 1_000, "{attempts} attempts in {away_ms} ms");
    }
}

#[test]
fn a_failed_handshake_after_an_outage_counts_as_the_first_one() {
    let mut places = Places::new("web-7", at(0));
    places.set_voters(["alpha", "beta"], []);
    let kept = places.due(at(0), 0).expect("the first connection");
    places.attached(at(0), &kept, 0);
    let mut ms = 0;
    let mut next_attempt = |ending| {
        let mut steps = (ms..).step_by(100);
        let (begun, voter) = steps.find_map(|it| Some((it, places.due(at(it), 0)?))).expect("one");
        places.ended(at(begun), &voter, ending, 0);
        begun - std::mem::replace(&mut ms, begun)
    };
    for _ in 0..10 {
        next_attempt(Ending::Unreachable);
    }
    next_attempt(Ending::Other);
    assert_eq!([Ending::Other; 3].map(&mut next_attempt), [1_000, 2_000, 4_000]);
}

#[test]
fn a_member_that_refuses_is_tried_less_and_less_often() {
    let mut places = Places::new("web-7", at(0));
    places.set_voters(["alpha"], []);
    let mut attempts = 0;
    for ms in (0..600_000).step_by(100) {
        if places.due(at(ms), 0).is_some() {
            attempts += 1;
            places.ended(at(ms), "alpha", Ending::Other, 0);
        }
    }
    assert!((30..=50).contains(&attempts), "{attempts} in ten minutes");
    assert_eq!(Places::new("web-7", at(0)).due(at(0), 0), None, "there are no voters");
}
