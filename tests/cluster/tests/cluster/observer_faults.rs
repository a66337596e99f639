//! What the hooks of an attached observer are told after a pause of its host, and without a quorum.

use std::time::Duration;
use std::{fs, thread};

use control::message::Say;
use harness::{Bed, observers, until};
use nix::sys::signal::{Signal, kill};

use crate::hooks_under_fire::{ctl, wrote};
use crate::many_observers::{attach, says};
use crate::steps::quick;
use crate::with_script;

const TELLS: &str = "#!/bin/sh\n\
    echo \"$1 [$BOSS_CURRENT] $BOSS_REASON\" >>\"$BOSS_RUN_DIRECTORY/../told\"\n";
/// An observer gives up a voter that is silent for 15 seconds.
const PAUSE: Duration = Duration::from_secs(16);

/// Starts these servers, of which the last is an observer, with alpha as the boss.
fn start(names: &[&str]) -> Bed {
    let plan = with_script(quick(names), "50-tells", TELLS);
    let mut bed = Bed::prepare_at(&plan, &observers::places(names.len()));
    attach(&bed);
    bed.start_all().expect("started");
    bed.make_boss(0);
    says(&mut bed, names.len() - 1, "it is attached to two voters", |status| {
        status.notes.iter().any(|note| note.contains("a and "))
    });
    told(&bed, 0, "follow [alpha]");
    bed
}

/// Waits for a call with this text, and returns all calls after the first `known` ones.
fn told(bed: &Bed, known: usize, text: &str) -> Vec<String> {
    until(text, || {
        let calls = wrote(bed, bed.size() - 1, "told").split_off(known);
        calls.iter().any(|call| call.contains(text)).then_some(calls)
    })
}

#[test]
fn after_a_pause_an_observer_follows_only_the_present_boss_and_blames_no_voter() {
    let (mut bed, observer) = (start(&["alpha", "beta", "gamma", "web-1"]), 3);
    let processes = [bed.node(observer).executor().expect("it runs"), bed.elector_of(observer)];
    let signal = |signal| processes.map(|pid| kill(pid, signal).expect("our own process"));
    let known = wrote(&bed, observer, "told").len();
    signal(Signal::SIGSTOP);
    let host_stands_still = thread::spawn(|| thread::sleep(PAUSE));
    for name in ["beta", "gamma"] {
        until("a switchover", || {
            // It is refused if that server is not ready yet, or is the boss already.
            ctl(&bed, 0, &["switchover", "--to", name, "--wait"]);
            bed.status_of(0).boss.filter(|boss| boss.node == name)
        });
    }
    bed.client(0).say(&Say { text: "backup at noon".to_owned() }).expect("sent");
    host_stands_still.join().expect("it only sleeps");
    signal(Signal::SIGCONT);
    let calls = told(&bed, known, "a message from alpha");
    let present = format!("follow [{}]", bed.boss().name);
    let follows: Vec<_> = calls.iter().filter(|call| call.starts_with("follow")).collect();
    assert!(matches!(follows[..], [only] if only.starts_with(&present)), "{calls:?}");
    let log = fs::read_to_string(bed.node(observer).log()).expect("its log");
    assert!(!log.contains("the other side does not answer"), "{log}");
}

#[test]
fn the_hook_of_an_observer_hears_of_no_boss_with_the_loss_that_ends_the_quorum() {
    let mut bed = start(&["alpha", "beta", "web-1"]);
    let known = wrote(&bed, 2, "told").len();
    bed.host_dies(1);
    let calls = told(&bed, known, "beta was lost");
    assert!(calls.contains(&"members [] beta was lost".to_owned()), "{calls:?}");
}
