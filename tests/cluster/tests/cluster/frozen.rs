//! Bosses that are cut off while their main process freezes at the end of its lease. What they have
//! promoted must be demoted before the next boss acts.
//!
//! `tests/run freezes` repeats this with fence windows from the shortest to ten seconds. It sets
//! `BOSS_FREEZE_TIMING`, the lines of `[timing]`, `BOSS_FREEZES`, the number of bosses, and
//! `BOSS_FREEZE_CLUSTERS`, the number of clusters that share them at the same time.

use std::env;
use std::os::unix::process::ExitStatusExt;
use std::panic::resume_unwind;
use std::thread;

use bossctl::playground::cluster::Plan;
use harness::{Bed, Edge, Line, boot_ns, until_closely};
use nix::sys::signal::{Signal, kill};

use crate::three;

#[test]
fn a_boss_that_is_cut_off_and_freezes_at_the_end_of_its_lease_has_demoted_before_the_next_acts() {
    let timing = env::var("BOSS_FREEZE_TIMING").unwrap_or_else(|_| TIMING.to_owned());
    let number = |name: &str, usual: usize| {
        env::var(name).map_or(usual, |text| text.parse().unwrap_or_else(|_| panic!("{name}")))
    };
    let (bosses, clusters) = (number("BOSS_FREEZES", 3), number("BOSS_FREEZE_CLUSTERS", 1));
    let mut all_ms = Vec::new();
    thread::scope(|scope| {
        let start = |cluster| {
            let share = bosses / clusters + usize::from(cluster < bosses % clusters);
            let timing = timing.clone();
            scope.spawn(move || freeze_bosses(timing, share))
        };
        let threads: Vec<_> = (0..clusters).map(start).collect();
        for thread in threads {
            match thread.join() {
                Ok(to_spare_ms) => all_ms.extend(to_spare_ms),
                Err(panic) => resume_unwind(panic),
            }
        }
    });
    all_ms.sort_unstable();
    // For tests/systemd/RESULTS.md.
    println!(
        "{} of {bosses} frozen bosses had demoted before the next one acted: {} ms before, in the \
         worst case, and {} ms in the median",
        all_ms.len(),
        all_ms[0],
        all_ms[all_ms.len() / 2]
    );
}

/// Freezes this number of bosses of one cluster. Returns how many milliseconds each had demoted
/// before the next one acted.
fn freeze_bosses(timing: String, bosses: usize) -> Vec<u64> {
    let mut bed = Bed::start(&Plan { timing, ..three() });
    bed.boss();
    let lease_ms = bed.status_of(0).timing.lease_ms;
    let mut all_ms = Vec::new();
    // Bosses that demote before they are stopped do not count.
    for run in 0..bosses * 3 {
        if all_ms.len() == bosses {
            break;
        }
        let boss = bed.boss();
        let executor = bed.node(boss.index).executor().expect("it runs");
        bed.set_isolated(boss.index, true);
        // Another part of the last quarter in each run. A lease that is renewed has more left.
        let late_ms = lease_ms * (10 - run as u64 % 10) / 40;
        until_closely("a lease that is almost over", || {
            let left_ms = bed.node(boss.index).status().ok()?.this.lease_left_ms;
            left_ms.is_none_or(|left_ms| left_ms < late_ms).then_some(())
        });
        kill(executor, Signal::SIGSTOP).expect("stopped");
        let stopped_ns = boot_ns();
        let has_demoted = |line: &Line| {
            let is_end = line.event == "demote" && line.edge == Edge::End;
            is_end && line.epoch == Some(boss.epoch) && line.at_ns < stopped_ns
        };
        if bed.lines().iter().any(has_demoted) {
            // Nothing of it is active, so its timer may or may not end it.
            bed.host_dies(boss.index);
            bed.set_isolated(boss.index, false);
            bed.start_node(boss.index).expect("started");
            bed.boss_after(&boss);
            continue;
        }
        let ended = bed.gone(boss.index).expect("it ended");
        assert_eq!(ended.signal(), Some(Signal::SIGKILL as i32), "{ended}");
        let after = bed.boss_after(&boss);
        let effects = bed.judge(Some(&after));
        let [.., last, next] = effects.as_slice() else { panic!("two of them: {effects:?}") };
        all_ms.push((next.from_ns - last.to_ns.expect("judged")) / 1_000_000);
        bed.set_isolated(boss.index, false);
        bed.start_node(boss.index).expect("started");
    }
    assert_eq!(all_ms.len(), bosses, "most bosses demoted before they were stopped");
    all_ms
}

/// Shorter than the default, and long enough for a machine that runs other tests.
const TIMING: &str = "profile = \"lan\"\nfence-window = \"400ms\"";
