//! X5: if the executor dies, its stand-in escalates with the same command and by the same time as the
//! executor would have.

use std::fs;
use std::path::PathBuf;

use harness::{Bed, until};
use nix::sys::signal::{Signal, kill};

use crate::hooks_under_fire::{does, jobs, wrote};
use crate::reloading::reload;
use crate::signals::waiting_stand_in;
use crate::steps::escalate_with;

/// A demote hook that writes down its time limit, and hangs.
const HANGS: &str = "echo $BOSS_DEADLINE_MS >>\"$d/limits\"\nsleep 60\n";

/// Starts a cluster with the boss 0, whose escalation creates the file "first".
fn with_boss(fence: &str) -> Bed {
    let mut plan = jobs();
    plan.timing = format!("profile = \"lan\"\nfence-window = \"{fence}\"");
    plan.members[0].priority = 200;
    let mut bed = Bed::prepare(&plan);
    escalation_creates(&bed, "first");
    bed.start_all().expect("started");
    bed.make_boss(0);
    bed
}

fn escalation_creates(bed: &Bed, name: &str) {
    escalate_with(bed, 0, &[PathBuf::from("/bin/touch"), bed.dir().join(name)], "500ms");
}

/// Waits for an escalation, and returns the name of its file.
fn escalation(bed: &Bed) -> &'static str {
    until("the escalation", || {
        ["first", "second"].into_iter().find(|name| bed.dir().join(name).exists())
    })
}

/// Waits until the demote hook was called so often, and returns the time limits of the calls in ms.
fn limits(bed: &Bed, calls: usize) -> Vec<u64> {
    until("a call of the demote hook", || {
        let limits = wrote(bed, 0, "limits");
        (limits.len() >= calls)
            .then(|| limits.iter().map(|ms| ms.parse().expect("a number")).collect())
    })
}

fn kill_executor(bed: &Bed) {
    kill(bed.node(0).executor().expect("it runs"), Signal::SIGKILL).expect("killed");
}

#[test]
fn the_stand_in_escalates_as_a_reload_has_told_the_boss() {
    let bed = with_boss("3s");
    escalation_creates(&bed, "second");
    assert!(reload(&bed, 0).taken);
    let saved = bed.node(0).dir.join("run/configuration");
    until("the saved escalation", || {
        fs::read_to_string(&saved).ok().filter(|text| text.contains("/second"))
    });
    does(&bed, 0, "demote", "exit 1\n");
    kill_executor(&bed);
    assert_eq!(escalation(&bed), "second");
}

#[test]
fn the_stand_in_ignores_a_reload_during_the_urgent_demote() {
    let bed = with_boss("8s");
    does(&bed, 0, "demote", HANGS);
    bed.set_isolated(0, true);
    limits(&bed, 1);
    escalation_creates(&bed, "second");
    assert!(reload(&bed, 0).taken);
    // Seconds have passed by then, in which the reload could have been saved.
    limits(&bed, 2);
    kill_executor(&bed);
    assert_eq!(escalation(&bed), "first");
}

#[test]
fn the_stand_in_keeps_to_the_fence_window_of_the_demote_during_which_the_executor_died() {
    let bed = with_boss("6s");
    // The first call hangs until it is killed. The executor dies during the second one.
    let executor = bed.node(0).executor().expect("it runs");
    let kills = format!("[ $(wc -l <\"$d/limits\") = 2 ] && kill -KILL {executor}\nsleep");
    does(&bed, 0, "demote", &HANGS.replace("sleep", &kills));
    bed.set_isolated(0, true);
    let limits = limits(&bed, 3);
    assert!(limits[2] <= limits[1], "the time of the hooks has grown: {limits:?} ms");
}

#[test]
fn a_stand_in_that_starts_during_the_urgent_demote_keeps_to_its_fence_window() {
    let bed = with_boss("12s");
    does(&bed, 0, "demote", HANGS);
    let first = until("its stand-in", || waiting_stand_in(&bed, 0));
    bed.set_isolated(0, true);
    limits(&bed, 2);
    kill(first, Signal::SIGKILL).expect("killed");
    until("another stand-in", || waiting_stand_in(&bed, 0).filter(|next| *next != first));
    kill_executor(&bed);
    let limits = limits(&bed, 3);
    assert!(limits[2] <= limits[1], "the time of the hooks has grown: {limits:?} ms");
}
