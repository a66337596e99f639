//! Checks fail and succeed on all hosts, again and again and at random. The boss may move only as
//! often as PROTOCOL.md permits (H6).

use std::thread;
use std::time::Duration;

use control::model::{CheckState, Member};
use harness::judge::Effect;
use harness::{Seen, agreed, boot_ns};
use network::{HOLD_OFF_S, Random, Service, names, service_plan};

use crate::allowed;

#[test]
fn a_storm_of_failing_checks_does_not_pass_the_job_back_and_forth() {
    if !allowed() {
        return;
    }
    let mut service = Service::start(&service_plan(HOSTS, ""));
    let first = service.ready();
    service.cost_ms(first.index, 0);
    let (mut random, begun_ns) = (Random::new(SEED), boot_ns());
    let mut ill = [false; HOSTS];
    while boot_ns() < begun_ns + seconds() * 1_000_000_000 {
        // An ill leader that is not boss yet hands over to any healthy host, so each change waits for a
        // boss.
        let boss = service.boss();
        let any = usize::try_from(random.between(0, 3)).expect("below 3");
        let host = if random.chance(50) { boss.index } else { any };
        ill[host] = !ill[host];
        service.set_ill(host, ill[host]);
        // Nothing is waited for: this is how fast the checks change.
        thread::sleep(Duration::from_millis(random.between(200, 450)));
    }
    for host in 0..HOSTS {
        service.set_ill(host, false);
    }
    let last = service.until("a boss, and hosts that all say that they are well", |seen| {
        let is_ok = |member: &Member| member.checks.iter().all(|it| it.state == CheckState::Ok);
        let are_well =
            |seen: &Seen| seen.status().is_some_and(|status| status.members.iter().all(is_ok));
        agreed(seen).filter(|_| seen.iter().all(are_well))
    });
    let effects = service.judge(Some(&last));
    let cost_ms = service.cost_ms(last.index, begun_ns);
    println!("{} bosses in {} s; a client waits {cost_ms:.0} ms", effects.len(), seconds());
    assert!(effects.len() > 2, "nothing has moved the boss: {effects:?}");
    for name in &names()[..HOSTS] {
        changes_are_limited(name, &effects);
    }
    assert!(cost_ms < 300.0, "all moves are planned, and a client waits {cost_ms} ms");
}

/// A host may hand over twice in a row. Then no boss hands over to it for the time of the hold-off,
/// unless it was boss and healthy for as long before.
fn changes_are_limited(name: &str, effects: &[Effect]) {
    let own = effects.iter().filter(|effect| effect.node == name);
    let ends: Vec<u64> = own.filter_map(|effect| effect.to_ns).collect();
    for three in ends.windows(3) {
        let within_ms = (three[2] - three[0]) / 1_000_000;
        // The hold-off begins just before the end of the demote.
        assert!(within_ms + 50 >= HOLD_OFF_S * 1_000, "{name}: three times in {within_ms} ms");
    }
}

/// `tests/run deep` makes it last for ten minutes.
fn seconds() -> u64 {
    let given = std::env::var("BOSS_CHECK_STORM_SECONDS").ok();
    given.and_then(|seconds| seconds.parse().ok()).unwrap_or(6)
}

const HOSTS: usize = 3;
const SEED: u64 = 15;
