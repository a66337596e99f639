//! Floods that cost the sender little. The members' connections use the same socket and thread, and
//! must not be affected.

use std::time::Instant;

use harness::until;
use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};

use crate::client::attack;
use crate::siege::{ELSEWHERE, MEMBERS, Siege, VICTIM};

const SECONDS: u64 = 4;

/// Creates the job for a flood. On a busy machine it goes on until it has this size.
fn flood(siege: &Siege, attack: &str, source: &str, at_least: u64) -> Value {
    let mut job = siege.job(attack, source);
    job["seconds"] = json!(SECONDS);
    job["at_least"] = json!(at_least);
    job
}

/// Checks by this count of the attacker that the flood had its size.
fn has_reached(job: &Value, seen: &Value, count: &str) {
    assert!(seen[count].as_u64() >= job["at_least"].as_u64(), "hardly a flood: {seen}");
}

#[test]
fn datagrams_that_are_no_quic() {
    let Some(siege) = Siege::of_three("datagrams_that_are_no_quic") else { return };
    let mut job = flood(&siege, "flood", ELSEWHERE, 10_000);
    job["a_second"] = json!(100_000);
    let seen = attack(&job);
    has_reached(&job, &seen, "sent");
    siege.stands(&seen);
}

#[test]
fn thousands_of_half_open_handshakes_from_elsewhere() {
    let name = "thousands_of_half_open_handshakes_from_elsewhere";
    let Some(siege) = Siege::of_three(name) else { return };
    let job = flood(&siege, "half_open", ELSEWHERE, 3_000);
    let seen = attack(&job);
    has_reached(&job, &seen, "begun");
    assert!(seen["answers"].as_u64().is_some_and(|count| count > 0), "no node answered: {seen}");
    siege.stands(&seen);
}

#[test]
fn thousands_of_half_open_handshakes_under_a_members_address() {
    let name = "thousands_of_half_open_handshakes_under_a_members_address";
    let Some(mut siege) = Siege::of_three(name) else { return };
    let mut job = flood(&siege, "half_open", MEMBERS, 3_000);
    job["different"] = json!(1_500);
    let marker = siege.bed.dir().join("the-flood-has-begun");
    job["marker"] = json!(marker);
    // A member that restarts during the flood proves its address and is accepted.
    let seen = std::thread::scope(|scope| {
        let attacker = scope.spawn(|| attack(&job));
        let follower = if siege.boss.index == 1 { 2 } else { 1 };
        let elector = siege.bed.elector_of(follower);
        until("the flood has begun", || marker.exists().then_some(()));
        kill(elector, Signal::SIGKILL).expect("killed");
        siege.is_unmoved();
        let during = !attacker.is_finished();
        println!("FIGURES {name}: a member came back during the attack: {during}");
        attacker.join().expect("the attacker ends by itself")
    });
    has_reached(&job, &seen, "begun");
    siege.stands(&seen);
}

#[test]
fn half_open_handshakes_that_proved_their_address() {
    let name = "half_open_handshakes_that_proved_their_address";
    let Some(siege) = Siege::of_three(name) else { return };
    let job = flood(&siege, "proved_half_open", ELSEWHERE, 50);
    let began = Instant::now();
    let seen = attack(&job);
    has_reached(&job, &seen, "proved");
    let line = siege.bed.logged(VICTIM, "turned away a connection from 127.0.0.66");
    assert!(line.contains("firewall"), "{line}");
    let lines = siege.log().into_iter().filter(|line| line.contains("turned away")).count();
    // One line in ten seconds. On a busy machine the flood lasts longer.
    let most = 3.max(2 + began.elapsed().as_secs() / 10);
    assert!(lines as u64 <= most, "{lines} lines for {seen}");
    println!("LOG {line}");
    siege.stands(&seen);
}

#[test]
fn whole_handshakes_without_end() {
    let Some(siege) = Siege::of_three("whole_handshakes_without_end") else { return };
    let job = flood(&siege, "handshakes", ELSEWHERE, 100);
    let seen = attack(&job);
    has_reached(&job, &seen, "closed");
    let refused = seen["reasons"]["2: "].as_u64().unwrap_or(0);
    assert!(refused > 0, "none was turned away: {seen}");
    siege.stands(&seen);
}
