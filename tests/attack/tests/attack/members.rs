//! An attacker with the key of gamma, whose host is down. It can connect as gamma, and do nothing
//! more.

use control::model::Level;
use harness::until;
use serde_json::{Value, json};

use crate::certificates::Pair;
use crate::client::attack;
use crate::siege::{ELSEWHERE, Siege, VICTIM};

const GAMMA: usize = 2;
const SECONDS: u64 = 3;

fn as_gamma(siege: &Siege, name: &str) -> Value {
    let mut job = siege.job(name, ELSEWHERE);
    job["node"] = json!("gamma");
    job["incarnation"] = json!(siege.incarnation(GAMMA));
    job["seconds"] = json!(SECONDS);
    Pair::stolen(&siege.bed, GAMMA).give(&mut job);
    job
}

/// A member that sends invalid messages is disconnected and refused for a while, so that it cannot
/// continue at once.
#[test]
fn garbage_is_cut_off_and_named() {
    let Some(mut siege) = Siege::without_gamma("garbage_is_cut_off_and_named") else { return };
    let (mut seen, mut pause_s, mut refusals) = (Value::Null, 1.0, 0);
    for (what, words) in [
        ("long frame", "gamma sent a frame of 4294967295 bytes"),
        ("body", "gamma sent an invalid message of kind 5"),
        ("short datagram", "gamma sent a frame of 1 bytes"),
        ("noise", "gamma sent a frame of"),
    ] {
        // The pause after the last disconnect. After it the member may connect again.
        let mut knock = as_gamma(&siege, "enter");
        knock["stay"] = json!(0.0);
        until("gamma is let in", || (attack(&knock)["welcome"] == true).then_some(()));
        let mut job = as_gamma(&siege, "garbage");
        job["what"] = json!(what);
        seen = attack(&job);
        assert_eq!(seen["welcome"], true, "{seen}");
        let closed = seen["closed"].as_str().unwrap_or_default();
        assert!(closed.starts_with("2: ") && closed.contains(words), "{what}: {seen}");
        let is_refused = seen["again"]["welcome"] == false;
        let is_late = seen["again"]["after"].as_f64().expect("seconds") >= pause_s;
        assert!(is_refused || is_late, "{what}: it was let in again: {seen}");
        refusals += u32::from(is_refused);
        pause_s *= 2.0;
        siege.bed.logged(VICTIM, words);
        siege.is_unmoved();
    }
    assert!(refusals > 0, "no attempt was within its pause");
    let told = until("a line for each cut", || {
        let mut lines = siege.log();
        lines.retain(|line| line.contains("cut off, and refused"));
        (lines.len() >= 4).then_some(lines)
    });
    assert_eq!(told.len(), 4, "{told:#?}");
    for line in told {
        println!("LOG {line}");
    }
    let status = siege.bed.status_of(VICTIM);
    let alarm = status.alarms.iter().find(|alarm| alarm.text.contains("gamma was cut off"));
    assert!(alarm.is_some_and(|alarm| alarm.level == Level::Degraded), "{:?}", status.alarms);
    siege.stands(&seen);
}

/// Connects and sends without end. Unknown messages are not an error, so the attacker is not
/// disconnected, and they must do no harm.
fn sends(siege: &Siege, job: &Value) -> Value {
    let seen = attack(job);
    assert_eq!((&seen["welcome"], &seen["closed"]), (&json!(true), &Value::Null), "{seen}");
    siege.bed.logged(VICTIM, "is ignored");
    // One line for all unknown messages, not one for each: a member could otherwise fill the log.
    let lines = siege.log().into_iter().filter(|line| line.contains("is ignored")).count();
    assert!((1..=12).contains(&lines), "{lines} lines about what is ignored");
    seen
}

#[test]
fn a_stream_without_end() {
    let Some(siege) = Siege::without_gamma("a_stream_without_end") else { return };
    let mut job = as_gamma(&siege, "endless");
    job["at_least"] = json!(4 << 20);
    let seen = sends(&siege, &job);
    let sent = seen["sent"]["stream"].as_u64();
    assert!(sent.is_some_and(|sent| sent >= 4 << 20), "hardly endless: {seen}");
    siege.stands(&seen);
}

#[test]
fn streams_without_number() {
    let Some(siege) = Siege::without_gamma("streams_without_number") else { return };
    let mut job = as_gamma(&siege, "endless");
    job["more_streams"] = json!(10_000);
    let seen = sends(&siege, &job);
    siege.stands(&seen);
}

#[test]
fn datagrams_without_end() {
    let Some(siege) = Siege::without_gamma("datagrams_without_end") else { return };
    let mut job = as_gamma(&siege, "endless");
    job["datagrams"] = json!(true);
    job["at_least"] = json!(5_000);
    let seen = sends(&siege, &job);
    let sent = seen["sent"]["datagrams"].as_u64();
    assert!(sent.is_some_and(|sent| sent >= 5_000), "hardly a flood: {seen}");
    siege.stands(&seen);
}
