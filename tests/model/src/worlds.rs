//! The small worlds, each for one aspect of the protocol, in a size for every change (ci) and a
//! larger one (deep).

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::ValueEnum;
use election::{
    Command, Kind, MemberChange, MemberChanges, Policy, Profile, Settings, Span, Timing,
};

use crate::coverage::Mark;
use crate::setup::{Budget, Setup, Swift, TICK, name_of};

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(crate) enum Tier {
    /// The small size, searched for every change.
    Ci,
    /// Larger budgets and terms, which take minutes to hours each.
    Deep,
}

/// h = D = one tick, L = P = `lease` ticks. The clocks are perfect, so there is no margin between a
/// lease and the promises that it relies on.
fn timing(lease: u64) -> Timing {
    Timing {
        profile: Profile::Fast,
        heartbeat: TICK,
        lease: TICK.times(lease),
        fence: TICK,
        rho_ppm: 0,
        slot: Span::from_millis(1),
        margin: Span::ZERO,
    }
}

/// Two whole ticks less a little. The slots in which candidates wait then fit in before the tick at
/// which the lease has expired, so that all of them campaign at once.
fn no_slack() -> Timing {
    let less = Span::from_millis(5);
    Timing { lease: TICK.times(2).minus(less), fence: TICK.minus(less), ..timing(2) }
}

fn world(name: &'static str, voters: usize, lease: u64, highest_term: u64) -> Setup {
    Setup {
        name,
        members: vec![Kind::Voter; voters],
        timing: timing(lease),
        rates: Vec::new(),
        terms: Vec::new(),
        alone: None,
        highest_term,
        budget: Budget::default(),
        one_way: false,
        swift: if voters > 2 { Swift::All } else { Swift::Nothing },
        ordered: true,
        slow_disk: false,
        orders: Vec::new(),
        unborn: false,
        member_changes: MemberChanges::Frozen,
        broken: None,
        sometimes: &[],
        seen: Arc::default(),
        stop: Arc::default(),
    }
}

fn resign() -> Command {
    Command::Resign { force: false }
}

fn drain(host: usize) -> Command {
    Command::Drain { node: name_of(host), until: None, reason: String::new(), force: false }
}

fn pause() -> Command {
    Command::Pause { until: None, reason: String::new() }
}

fn set_kind(host: usize, kind: Kind) -> Command {
    Command::Member(MemberChange::SetKind { node: name_of(host), kind })
}

fn remove(host: usize) -> Command {
    Command::Member(MemberChange::Remove { node: name_of(host) })
}

pub(crate) fn all(tier: Tier) -> Vec<Setup> {
    let deep = tier == Tier::Deep;
    let mut worlds = handovers(deep);
    worlds.extend(refreshes(deep));
    worlds.extend(crashes(deep));
    worlds.extend(clocks(deep));
    worlds.extend(members_and_hooks(deep));
    worlds.extend(first_starts(deep));
    worlds.extend(few(deep));
    worlds.extend(changes_of_members(deep));
    worlds
}

/// Applies another lease and keeps all other settings. Four heartbeats must fit into it; one is
/// still sent at every tick.
fn apply(lease: u64) -> Command {
    let timing = Timing { heartbeat: TICK.times(lease).part(4), ..timing(lease) };
    let policy = Policy { hold_off: TICK.times(2), ..Policy::default() };
    Command::Apply(Box::new(Settings { timing, policy, priorities: BTreeMap::new() }))
}

/// World 1: the leader changes, as planned or because links are cut.
fn handovers(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            budget: Budget { cuts: 2, delays: more, orders: 1 + more, ..Budget::default() },
            orders: vec![resign()],
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::V4Grants, Mark::L2Over, Mark::W2Waits],
            ..world("world 1: three voters, handover", 3, 2, if deep { 4 } else { 3 })
        },
        Setup {
            timing: no_slack(),
            budget: Budget { cuts: 1 + more, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::V3Second, Mark::L2Over],
            ..world("world 1: three voters, all campaign at once", 3, 2, 3)
        },
        Setup {
            budget: Budget { cuts: 3, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::L2Over, Mark::W2Waited],
            ..world("world 1: three voters, links cut and joined", 3, 2, if deep { 5 } else { 4 })
        },
        Setup {
            alone: Some(0),
            timing: Timing { fence: TICK.times(2), ..timing(2) },
            budget: Budget { cuts: 2 + more, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::V4Grants, Mark::W2Waited],
            ..world("world 1: three voters, a better voter returns", 3, 2, if deep { 5 } else { 4 })
        },
        Setup {
            budget: Budget { doubles: 1, delays: 1 + more, orders: 1, ..Budget::default() },
            orders: vec![resign()],
            sometimes: &[Mark::Boss, Mark::V4Grants, Mark::V4Ignores],
            ..world("world 1: three voters, TakeOver late, twice", 3, 2, if deep { 5 } else { 4 })
        },
        Setup {
            swift: Swift::AllButAnswers,
            timing: no_slack(),
            budget: Budget { cuts: 1 + more, delays: 2, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::L2Over],
            ..world("world 1: three voters, answers late", 3, 2, 3)
        },
    ]
}

/// World 2: R1 by a voter that was once a candidate in a higher term, R2 after promotes that fail.
fn refreshes(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            terms: vec![1, 1, 3],
            budget: Budget { delays: 2, cuts: 1 + more, ..Budget::default() },
            one_way: true,
            sometimes: &[Mark::Boss, Mark::R1Wins, Mark::V6Grants, Mark::A1Refuses],
            ..world("world 2: three voters, refresh", 3, 2, if deep { 7 } else { 6 })
        },
        Setup {
            budget: Budget { hook_failures: 1, delays: 1 + more, losses: 1, ..Budget::default() },
            sometimes: &[Mark::PromoteFailed, Mark::R2Wins, Mark::HandoverFailed],
            ..world("world 2: three voters, renew", 3, 2, if deep { 5 } else { 4 })
        },
        Setup {
            swift: Swift::AllButAnswers,
            timing: no_slack(),
            budget: Budget { cuts: 1, delays: 1 + more, orders: 1 + more, ..Budget::default() },
            orders: vec![apply(3), apply(2)],
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::L2Over],
            ..world("world 2: three voters, a longer lease applied", 3, 2, 3)
        },
        Setup {
            budget: Budget { cuts: 1 + more, delays: 1, orders: 1 + more, ..Budget::default() },
            orders: vec![apply(2), apply(3)],
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::L2Over],
            ..world("world 2: three voters, a shorter lease applied", 3, 3, 3)
        },
    ]
}

/// World 3: processes and hosts die. Released is delayed, duplicated or lost.
fn crashes(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            budget: Budget { elector_crashes: 1, cuts: 2, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::V5Ends, Mark::W2Released, Mark::S1Withholds],
            ..world("world 3: three voters, an elector dies", 3, 2, 3)
        },
        Setup {
            budget: Budget { elector_crashes: 1, delays: 1 + more, losses: 1, ..Budget::default() },
            sometimes: &[Mark::V5Ends, Mark::V5Ignores, Mark::X2Closed],
            ..world("world 3: three voters, Released late, lost", 3, 2, 3)
        },
        Setup {
            timing: Timing { fence: TICK.times(2), ..timing(2) },
            budget: Budget { elector_crashes: 1, doubles: 1, cuts: 1 + more, ..Budget::default() },
            sometimes: &[Mark::V5Ends, Mark::V5Ignores, Mark::X2Closed],
            ..world("world 3: three voters, Released twice", 3, 2, 5)
        },
        Setup {
            budget: Budget { elector_crashes: 2, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::W2Released],
            ..world("world 3: three voters, two electors die", 3, 2, if deep { 4 } else { 3 })
        },
        Setup {
            budget: Budget { unit_crashes: 1 + more, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::X5Acting, Mark::X5Idle],
            ..world("world 3: three voters, both processes die", 3, 2, 3)
        },
        Setup {
            budget: Budget { power_cuts: 1 + more, orders: 1, delays: 1, ..Budget::default() },
            orders: (0..3).map(|host| Command::Confirm { node: name_of(host) }).collect(),
            sometimes: &[Mark::Boss, Mark::V7Ends, Mark::W2Waited, Mark::W2Confirmed],
            ..world("world 3: three voters, power loss, confirmed", 3, 2, 3)
        },
        Setup {
            budget: Budget { freezes: 1, cuts: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::X2Expired, Mark::V1Refuses],
            ..world("world 3: three voters, a frozen elector", 3, 2, 3)
        },
    ]
}

/// World 4: one clock slow and one fast, as far apart as rho = 1/5 allows; a suspend, which stops
/// RAW.
fn clocks(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    let timing = Timing { rho_ppm: 200_000, ..timing(2) };
    vec![
        Setup {
            timing,
            rates: vec![(80, 80), (120, 120)],
            budget: Budget { cuts: 2 + more, delays: 1, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::L2Over, Mark::W2Waits],
            ..world("world 4: two voters, clocks at rho", 2, 2, if deep { 4 } else { 3 })
        },
        Setup {
            timing: Timing { rho_ppm: 200_000, ..self::timing(3) },
            rates: vec![(80, 120), (120, 80)],
            budget: Budget { cuts: 2 + more, delays: 1, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::L2Over],
            ..world("world 4: two voters, clocks of a pair at rho", 2, 3, if deep { 4 } else { 3 })
        },
        Setup {
            budget: Budget { suspends: 1 + more, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::X2Expired, Mark::L2Over],
            ..world("world 4: three voters, a suspend", 3, 2, 3)
        },
    ]
}

/// World 5: a witness, drain and pause. World 6: hooks that fail or hang.
fn members_and_hooks(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            members: vec![Kind::Voter, Kind::Voter, Kind::Witness],
            budget: Budget { orders: 1 + more, cuts: 1, ..Budget::default() },
            orders: vec![drain(0), drain(1), pause()],
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::V4Grants, Mark::W5Waits],
            ..world("world 5: two voters and a witness, drain, pause", 3, 2, 4)
        },
        Setup {
            budget: Budget { hook_failures: 2, delays: 1, cuts: 1 + more, ..Budget::default() },
            sometimes: &[Mark::PromoteFailed, Mark::DemoteFailed, Mark::V4Grants],
            ..world("world 6: two voters, hooks that fail or hang", 2, 3, 5)
        },
        Setup {
            budget: Budget {
                elector_crashes: 1,
                hook_failures: 1 + more,
                escalation_failures: 1,
                cuts: more,
                ..Budget::default()
            },
            sometimes: &[Mark::Boss, Mark::X7Retries, Mark::X7ByHand],
            ..world("world 6: two voters, a demote by hand", 2, 3, 4)
        },
    ]
}

/// World 7: a first start, and members that were never met or lost their disk.
fn first_starts(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            unborn: true,
            budget: Budget { elector_crashes: 1 + more, delays: 1, losses: 1, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::W2Waits],
            ..world("world 7: two voters, first start", 2, 3, 4)
        },
        Setup {
            unborn: true,
            budget: Budget { cuts: 2, elector_crashes: 1, delays: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::W2Waits],
            ..world("world 7: three voters, first start", 3, 2, 3)
        },
        Setup {
            unborn: true,
            alone: Some(2),
            budget: Budget { power_cuts: 1, wipes: 1, cuts: 1 + more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::W2Waits],
            ..world("world 7: three voters, one never met, one wiped", 3, 2, 6)
        },
        Setup {
            budget: Budget { power_cuts: 1, wipes: 1, cuts: 1 + more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::W2Waited],
            ..world("world 7: three voters, one is wiped", 3, 2, 3)
        },
    ]
}

/// World 8: one or two voters, with late messages in any order and slow disks.
fn few(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            ordered: false,
            budget: Budget {
                cuts: 1 + more,
                delays: 1 + more,
                losses: 1,
                orders: 1,
                ..Budget::default()
            },
            orders: vec![resign()],
            sometimes: &[Mark::Boss, Mark::V1Refuses, Mark::V4Grants, Mark::L2Over],
            ..world("world 8: two voters, late", 2, 3, if deep { 4 } else { 3 })
        },
        Setup {
            slow_disk: true,
            budget: Budget {
                elector_crashes: 1,
                refusals: 1,
                delays: 1 + more,
                cuts: more,
                ..Budget::default()
            },
            sometimes: &[Mark::Boss, Mark::DiskRefused, Mark::S1Withholds],
            ..world("world 8: two voters, slow disks that refuse", 2, 3, 3)
        },
        Setup {
            ordered: false,
            slow_disk: true,
            budget: Budget {
                elector_crashes: 1,
                unit_crashes: 1,
                hook_failures: 1 + more,
                delays: 2,
                orders: 1,
                ..Budget::default()
            },
            orders: vec![Command::Resign { force: true }],
            sometimes: &[Mark::Boss, Mark::W2Own, Mark::X1Refuses],
            ..world("world 8: one voter", 1, 3, if deep { 5 } else { 4 })
        },
    ]
}

/// World 9: up to three lists of members in a row, while leases run.
fn changes_of_members(deep: bool) -> Vec<Setup> {
    let more = u8::from(deep);
    vec![
        Setup {
            members: vec![Kind::Voter, Kind::Voter, Kind::Observer],
            budget: Budget { orders: 2, cuts: 2 + more, delays: more, ..Budget::default() },
            orders: vec![
                set_kind(2, Kind::Voter),
                set_kind(0, Kind::Observer),
                set_kind(1, Kind::Observer),
            ],
            sometimes: &[Mark::Boss, Mark::M1Changes, Mark::L2Over],
            ..world("world 9: two voters, one more, one less", 3, 2, if deep { 4 } else { 3 })
        },
        // M1: a member has just answered when the votes change, so it misses the list only by a loss.
        Setup {
            members: vec![Kind::Voter, Kind::Voter, Kind::Observer],
            budget: Budget { orders: 2, cuts: 1 + more, losses: 1, ..Budget::default() },
            orders: vec![
                set_kind(2, Kind::Voter),
                set_kind(0, Kind::Observer),
                set_kind(1, Kind::Observer),
            ],
            sometimes: &[Mark::Boss, Mark::M1Changes, Mark::M2Votes],
            ..world("world 9: two voters, one more, a list is lost", 3, 2, if deep { 4 } else { 3 })
        },
        Setup {
            members: vec![Kind::Voter, Kind::Voter, Kind::Observer],
            budget: Budget { orders: 1, power_cuts: 1 + more, delays: 1, ..Budget::default() },
            orders: vec![set_kind(2, Kind::Voter)],
            sometimes: &[Mark::Boss, Mark::M1Changes, Mark::W2Waited],
            ..world("world 9: two voters, one more, power loss", 3, 2, if deep { 4 } else { 3 })
        },
        Setup {
            budget: Budget { orders: 2, cuts: 1 + more, delays: more, ..Budget::default() },
            orders: (0..3).map(remove).collect(),
            sometimes: &[Mark::Boss, Mark::M1Changes, Mark::M6Tells],
            ..world("world 9: three voters, two are removed", 3, 2, if deep { 4 } else { 3 })
        },
        Setup {
            member_changes: MemberChanges::Automatic,
            budget: Budget { power_cuts: 1, wipes: 1, cuts: more, ..Budget::default() },
            sometimes: &[Mark::Boss, Mark::M1Changes, Mark::M5Readmits],
            ..world("world 9: three voters, one gets a new disk", 3, 2, if deep { 4 } else { 3 })
        },
        Setup {
            members: vec![Kind::Voter, Kind::Voter, Kind::Voter, Kind::Observer],
            budget: Budget { orders: 2, cuts: 1 + more, ..Budget::default() },
            orders: vec![set_kind(3, Kind::Voter), set_kind(1, Kind::Observer), remove(2)],
            sometimes: &[Mark::Boss, Mark::M1Changes],
            ..world("world 9: three voters, four or two", 4, 2, if deep { 4 } else { 3 })
        },
    ]
}
