//! What a seed decides about the cluster itself: the members and their kinds, timing and policy.

use std::net::{Ipv4Addr, SocketAddr};

use election::{
    Address, ClusterState, Criterion, Failback, HardState, Incarnation, Kind, Member,
    MemberChanges, Members, NodeId, Policy, Profile, Span, Timing,
};
use world::Clock;

use crate::host::{Host, Own};
use crate::random::Random;
use crate::simulation::Settings;
use crate::store;

/// Each begins with a different letter, so that log lines are easy to tell apart.
const NAMES: [&str; 9] =
    ["alpha", "beta", "gamma", "delta", "epsilon", "zeta", "hector", "theta", "iota"];

/// In nanoseconds.
const SHORTEST_TIMER: u64 = 20_000;

/// Mostly three members: bugs appear there first.
const COUNTS: [usize; 20] = [1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 6, 7, 9];

/// `pair`: two servers and a record in a store.
pub(crate) fn draw_settings(random: &mut Random, pair: bool) -> (Settings, world::Settings) {
    let profile = if pair {
        [Profile::Pair, Profile::Pair, Profile::Pair, Profile::Lan, Profile::Lan]
    } else {
        [Profile::Lan, Profile::Lan, Profile::Lan, Profile::Fast, Profile::Vm]
    };
    let mut timing = Timing::of(profile[random.below(5)]);
    if timing.profile == Profile::Lan && random.chance(50) {
        timing.fence = Span::from_millis(random.between(150, 800));
    }
    if random.chance(30) {
        timing.heartbeat = timing.lease.part(random.between(4, 8));
    }
    let escalation = if random.chance(50) { timing.fence.part(4) } else { Span::ZERO };
    let prefer = match random.below(3) {
        0 => vec![Criterion::Priority, Criterion::Oldest],
        1 => vec![Criterion::HighestAddress],
        _ => vec![Criterion::Name],
    };
    let failback = if random.chance(50) {
        Failback::After(Span::from_millis(random.between(100, 5_000)))
    } else {
        Failback::Never
    };
    let hooks_timeout = Span::from_millis(random.between(500, 4_000));
    let settings = Settings { timing, prefer, failback, roles: Vec::new(), change_widely: false };
    (settings, world::Settings { hooks_timeout, escalation })
}

pub(crate) fn draw_hosts(
    random: &mut Random,
    settings: &Settings,
    pair: bool,
) -> (Vec<Host>, ClusterState) {
    let drawn = COUNTS[random.below(COUNTS.len())];
    let count = if pair { 2 } else { drawn };
    let members = (0_u8..).zip(0..count).map(|(number, index)| {
        let kind = match random.below(10) {
            0 | 1 if index > 0 && count > 2 => Kind::Witness,
            2 if index > 0 && count > 3 => Kind::Observer,
            _ => Kind::Voter,
        };
        let address = SocketAddr::from((Ipv4Addr::new(10, 0, 0, number + 1), 7400));
        let member = Member {
            priority: [100, 100, 200, 50][random.below(4)],
            ..Member::new(Address::Ip(address), kind, u32::from(number))
        };
        (NodeId::new(NAMES[index]), member)
    });
    let store = pair.then(|| store::member(2));
    let members = Members::new(members.chain(store)).expect("one voter, and no name twice");
    let policy = Policy {
        prefer: settings.prefer.clone(),
        failback: settings.failback,
        hold_off: Span::from_millis(random.between(200, 5_000)),
        roles: settings.roles.clone(),
        ..Policy::default()
    };
    let mut state = ClusterState::unborn(members, settings.timing, policy);
    if pair {
        // N9: a record that was deleted gets its vote back like a server (M5).
        state.member_changes = MemberChanges::Automatic;
    }
    let hosts = (0..count).map(|index| {
        let incarnation = Incarnation((index as u128 + 1) << 96);
        let disk = HardState::unborn(state.clone());
        let own = Own::new(disk.clone());
        let clock = Clock::new(index, SHORTEST_TIMER);
        Host::new(NodeId::new(NAMES[index]), incarnation, clock, disk, own)
    });
    (hosts.collect(), state)
}
