//! Bosses that are cut off while their main process freezes at the end of its lease. What they have
//! promoted must be demoted before the next boss acts. And followers whose main process freezes.
//!
//! `tests/run freezes` repeats the first with fence windows from the shortest to ten seconds. It sets
//! `BOSS_FREEZE_TIMING`, the lines of `[timing]`, `BOSS_FREEZES`, the number of bosses, and
//! `BOSS_FREEZE_CLUSTERS`, the number of clusters that share them at the same time. With
//! `BOSS_FREEZE_CROWD`, that many other processes start after each boss, and the fence window is the one
//! that `bossd --check` then asks for.

use std::env;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::panic::resume_unwind;
use std::thread;

use bossctl::playground::cluster::{Place, Plan};
use control::interface::Resign;
use control::model::{Alarm, Level, Phase};
use harness::{Acting, Bed, Crowd, Edge, Line, Seen, acting, boot_ns, until, until_closely};
use nix::sys::signal::{Signal, kill};

use crate::remedies::free_address;
use crate::run_directory::break_marker;
use crate::steps::whole;
use crate::three;

#[test]
fn a_boss_that_is_cut_off_and_freezes_at_the_end_of_its_lease_has_demoted_before_the_next_acts() {
    let number = |name: &str, usual: usize| {
        env::var(name).map_or(usual, |text| text.parse().unwrap_or_else(|_| panic!("{name}")))
    };
    let (bosses, clusters) = (number("BOSS_FREEZES", 3), number("BOSS_FREEZE_CLUSTERS", 1));
    let crowd = number("BOSS_FREEZE_CROWD", 0);
    let timing = match crowd {
        0 => env::var("BOSS_FREEZE_TIMING").unwrap_or_else(|_| TIMING.to_owned()),
        _ => timing_for(crowd),
    };
    let mut all_ms = Vec::new();
    thread::scope(|scope| {
        let start = |cluster| {
            let share = bosses / clusters + usize::from(cluster < bosses % clusters);
            let timing = timing.clone();
            scope.spawn(move || freeze_bosses(timing, share, crowd))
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

/// Returns the lines of `[timing]` that `bossd --check` asks for among this number of other processes.
fn timing_for(crowd: usize) -> String {
    let timing = |window: &str| format!("profile = \"lan\"\nfence-window = \"{window}\"");
    let bed = Bed::prepare(&Plan { timing: timing("50ms"), ..three() });
    let _crowd = Crowd::start(crowd);
    let said = bed.check(0).unwrap_or_else(|error| error.to_string());
    let (_, advice) = said.split_once("fence-window to at least ").expect(&said);
    let window: String = advice.split_whitespace().take(2).collect();
    println!("among {crowd} other processes, bossd --check asks for a fence window of {window}");
    timing(&window)
}

/// Freezes this number of bosses of one cluster, each among a `crowd` of younger processes. Returns how
/// many milliseconds each had demoted before the next one acted.
fn freeze_bosses(timing: String, bosses: usize, crowd: usize) -> Vec<u64> {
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
        let _crowd = Crowd::start(crowd);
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

/// Starts three servers, and freezes the executor of the one that would take over. Returns the boss.
fn with_frozen_successor() -> (Bed, Acting) {
    let mut plan = three();
    (plan.members[0].priority, plan.members[1].priority) = (200, 150);
    let mut bed = Bed::start(&plan);
    let boss = whole(&mut bed);
    let successor = bed.node(usize::from(boss.index == 0));
    kill(successor.executor().expect("it runs"), Signal::SIGSTOP).expect("stopped");
    (bed, boss)
}

#[test]
fn a_follower_whose_executor_is_frozen_only_votes_until_it_continues() {
    let (mut bed, boss) = with_frozen_successor();
    let frozen = usize::from(boss.index == 0);
    let until_alarm = |bed: &mut Bed, index: usize, wanted: bool| {
        bed.until(&format!("the alarm: {wanted}"), |seen| {
            let reasons = &seen[index].status()?.posture.reasons;
            (reasons.iter().any(|it| it.contains("does not respond")) == wanted).then_some(())
        });
    };
    until_alarm(&mut bed, boss.index, true);
    bed.host_dies(boss.index);
    let next = bed.boss_after(&boss);
    assert_ne!(next.index, frozen);
    kill(bed.node(frozen).executor().expect("it runs"), Signal::SIGCONT).expect("continued");
    until_alarm(&mut bed, next.index, false);
    bed.judge(Some(&next));
}

#[test]
fn a_node_that_is_elected_with_a_frozen_executor_gives_way() {
    let (mut bed, boss) = with_frozen_successor();
    let frozen = usize::from(boss.index == 0);
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    bed.logged(frozen, "stands still, and nothing of it is active");
    // Its control socket is still open, and nothing answers there.
    let next = bed.until("the next boss", |seen| acting(seen).filter(|it| it.epoch > boss.epoch));
    assert_ne!(next.index, frozen);
    // The permit still waits in its channel.
    kill(bed.node(frozen).executor().expect("it runs"), Signal::SIGCONT).expect("continued");
    bed.until("its next elector", |seen| seen[frozen].status()?.boss.as_ref().map(drop));
    bed.judge(Some(&next));
}

/// Starts three servers that get no timer from the kernel.
fn without_the_timer() -> Bed {
    // A timer needs a queued signal.
    let launcher = ["prlimit", "--sigpending=0"].map(Into::into).to_vec();
    let places = [(); 3].map(|()| Place { address: free_address(), launcher: launcher.clone() });
    let mut bed = Bed::prepare_at(&three(), &places);
    bed.start_all().expect("started");
    bed
}

/// Freezes the executor of the boss after a demote, which `cause` brings about, and before it has
/// recorded "idle". Another node must take over.
fn freeze_after_demote(mut bed: Bed, cause: impl FnOnce(&mut Bed, usize)) {
    let boss = whole(&mut bed);
    // X5: the node keeps the lease while it tries to record "idle".
    let marker = break_marker(&bed, boss.index);
    cause(&mut bed, boss.index);
    // The executor reports this after the end of its effects.
    bed.until("the alarm about the record", |seen| {
        let alarms = &seen[boss.index].status()?.alarms;
        alarms.iter().any(|it| it.text.contains("cannot record that nothing")).then_some(())
    });
    let executor = bed.node(boss.index).executor().expect("it runs");
    kill(executor, Signal::SIGSTOP).expect("stopped");
    let next = bed.until("the next boss", |seen| acting(seen).filter(|it| it.epoch > boss.epoch));
    fs::remove_dir(&marker).expect("our own directory");
    kill(executor, Signal::SIGCONT).expect("continued");
    bed.until("its next elector", |seen| seen[boss.index].status()?.boss.as_ref().map(drop));
    bed.judge(Some(&next));
}

#[test]
fn a_boss_whose_executor_freezes_after_a_planned_demote_gives_way() {
    freeze_after_demote(Bed::start(&three()), |bed, boss| {
        bed.client(boss).resign(&Resign { force: None }).expect("two others could");
    });
}

#[test]
fn a_boss_whose_executor_has_demoted_by_itself_and_freezes_gives_way() {
    freeze_after_demote(without_the_timer(), |bed, boss| {
        let lease_ms = bed.status_of(boss).timing.lease_ms;
        let executor = bed.node(boss).executor().expect("it runs");
        kill(executor, Signal::SIGSTOP).expect("stopped");
        let end_ns = boot_ns() + 2 * lease_ms * 1_000_000;
        until("the end of its permit", || (boot_ns() > end_ns).then_some(()));
        kill(executor, Signal::SIGCONT).expect("continued");
    });
}

#[test]
fn without_the_timer_a_node_keeps_the_lease_while_its_frozen_executor_has_promoted() {
    let mut bed = without_the_timer();
    let boss = whole(&mut bed);
    bed.logged(boss.index, "timer_create");
    let timing = bed.status_of(boss.index).timing;
    let executor = bed.node(boss.index).executor().expect("it runs");
    kill(executor, Signal::SIGSTOP).expect("stopped");
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    bed.logged(boss.index, "the executor has sent nothing");
    // Long enough for its elector to end, and for the others to wait for lease and fence window.
    let end_ns = boot_ns() + 3 * (timing.lease_ms + timing.fence_ms) * 1_000_000;
    bed.until("the end of the freeze", |seen| {
        let phases: Vec<_> = seen.iter().map(Seen::phase).collect();
        assert!(!phases.contains(&None), "an elector has ended: {phases:?}");
        (boot_ns() > end_ns).then_some(())
    });
    assert_eq!(bed.status_of(boss.index).this.phase, Phase::Demoting);
    // If it loses the lease, nothing can keep the promise. The status must say so.
    let others = [1, 2].map(|step| (boss.index + step) % 3);
    for frozen in [true, false] {
        for other in others {
            bed.node_mut(other).set_frozen(frozen);
        }
        let node = bed.node(if frozen { boss.index } else { others[0] });
        until_closely("an alarm about the frozen executor", || {
            let alarms = node.status().ok()?.alarms;
            let is_it =
                |it: &Alarm| it.level == Level::Unsafe && it.text.contains("has not demoted");
            alarms.iter().any(is_it).then_some(())
        });
    }
    kill(executor, Signal::SIGCONT).expect("continued");
    whole(&mut bed);
}
