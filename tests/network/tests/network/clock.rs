//! The wall clock jumps on the boss and on a follower.

use harness::until;
use network::{Options, Site};

use crate::{renewals, resign, with};

#[test]
fn the_time_of_day_of_the_boss_may_jump() {
    let Some(mut site) = with(3, Options { stepped: Some(0), ..Options::default() }) else {
        return;
    };
    let boss = site.make_boss(0);
    for seconds in STEPS {
        site.step_clock(seconds);
        renewals(&mut site, &boss, 3);
    }
    resign(&site, &boss);
    let after = site.boss_after(&boss);
    stepped(&site);
    site.judge(Some(&after));
}

#[test]
fn a_voter_whose_time_of_day_jumps_can_take_over() {
    let Some(mut site) = with(3, Options { stepped: Some(0), ..Options::default() }) else {
        return;
    };
    let boss = site.make_boss(1);
    for seconds in STEPS {
        site.step_clock(seconds);
        renewals(&mut site, &boss, 3);
    }
    // With one voter less, the node with the wrong clock decides.
    site.power_off(1);
    let after = site.boss_after(&boss);
    stepped(&site);
    // Certificates are checked against the time of day, so a node can only reconnect after the
    // clock is right.
    site.step_clock(0);
    site.power_on(1);
    site.agree_on(&after);
    site.judge(Some(&after));
}

#[test]
fn the_status_warns_while_the_clock_is_before_the_certificate() {
    let Some(mut site) = with(3, Options { stepped: Some(0), ..Options::default() }) else {
        return;
    };
    site.boss();
    for (seconds, warns) in [(-86_400 * 800, true), (0, false)] {
        site.step_clock(seconds);
        site.until("the warning, or its end", |seen| {
            let reasons = seen[0].status()?.posture.reasons.join("\n");
            (reasons.contains("node.crt: is not valid before") == warns).then_some(())
        });
    }
}

/// Checks in the daemon's log that the change of the clock has reached it.
fn stepped(site: &Site) {
    until("a line of the log from another year", || {
        let log = std::fs::read_to_string(site.node(0).log()).unwrap_or_default();
        let years = |line: &str| line.get(..4).and_then(|year| year.parse::<u32>().ok());
        let mut years: Vec<_> = log.lines().filter_map(years).collect();
        years.dedup();
        (years.len() > 1).then_some(())
    });
}

/// A day forward, ten years forward, and back to before the start.
const STEPS: [i64; 3] = [86_400, 315_360_000, -86_400 * 800];
