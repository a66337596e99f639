//! Tests of the readiness, with hooks on a real disk.

use super::super::bench::Bench;
use super::*;

fn at(ms: u64) -> Moment {
    Moment::default().plus(Span::from_millis(ms))
}

/// Returns the state in the report for the elector, if there is a new one.
fn news(readiness: &mut Readiness, now: Moment) -> Option<Result<(), String>> {
    readiness.look_again(now);
    let ToElector::Hooks { ready, .. } = readiness.new_report()? else { panic!("no hooks") };
    ready
}

/// Checks repeatedly until there is something to report, always with the same time.
fn told(readiness: &mut Readiness, now: Moment) -> Result<(), String> {
    loop {
        if let Some(found) = news(readiness, now) {
            return found;
        }
        std::thread::yield_now();
    }
}

#[test]
fn a_voter_that_may_not_set_its_address_is_not_ready() {
    let mut bench = Bench::new();
    bench.configure("[[address]]\naddress = \"192.0.2.10\"\ninterface = \"nowhere0\"\n");
    let config = bench.environment().config.clone();
    let ready = |may_set_addresses| {
        let readiness = Readiness::new(config.clone(), None, Survivors::default());
        told(&mut Readiness { may_set_addresses, ..readiness }, at(1))
    };
    assert_eq!(ready(true), Ok(()));
    assert!(ready(false).is_err_and(|why| why.contains("CAP_NET_ADMIN")));
}

#[test]
fn a_hanging_disk_is_reported_without_a_wait_for_it() {
    let bench = Bench::new();
    bench.hook("10-a", ":");
    let config = bench.environment().config.clone();
    let mut readiness = Readiness::new(config, None, Survivors::default());
    assert_eq!(told(&mut readiness, at(1)), Ok(()));
    assert!(readiness.new_report().is_none());
    // A disk that hangs: a check that does not end.
    let (_never, wait) = std::sync::mpsc::channel::<()>();
    readiness.check.start(at(6_000), move || {
        let _ = wait.recv();
        None
    });
    readiness.began = Some(at(6_000));
    assert_eq!(news(&mut readiness, at(15_999)), None);
    let why = news(&mut readiness, at(16_000)).expect("it is late").expect_err("not in order");
    assert!(why.contains("hooks.d") && why.contains("does not answer"), "{why}");
    assert_eq!(news(&mut readiness, at(17_000)), None, "told once");
    assert_eq!(readiness.present().len(), 1);
    // The disk answers again.
    readiness.check.forget();
    readiness.began = None;
    assert_eq!(told(&mut readiness, at(22_000)), Ok(()));
}

#[test]
fn the_number_of_units_that_a_promote_starts_is_reported_at_each_change() {
    let bench = Bench::new();
    let config = bench.environment().config.clone();
    let target = Rc::new(Target::by("/usr/sbin/bossd", &bench.path("run")));
    let mut readiness = Readiness::new(config, Some(target.clone()), Survivors::default());
    let mut reported = |now: Moment| {
        readiness.look_again(now);
        while readiness.began.is_some() {
            std::thread::yield_now();
            readiness.look_again(now);
        }
        match readiness.new_report() {
            Some(ToElector::Hooks { followers, .. }) => Some(followers),
            _ => None,
        }
    };
    assert_eq!(reported(at(1)), Some(None), "systemd has not answered yet");
    target.starts(2);
    assert_eq!(reported(at(2_000)), Some(Some(2)));
    assert_eq!(reported(at(4_000)), None);
    target.starts(0);
    assert_eq!(reported(at(6_000)), Some(Some(0)));
}

#[test]
fn a_node_with_a_surviving_hook_process_is_not_ready_until_it_ends() {
    let bench = Bench::new();
    let survivors = Survivors::default();
    let config = bench.environment().config.clone();
    let mut readiness = Readiness::new(config, None, survivors.clone());
    let mut left = std::process::Command::new("sleep").arg("60").spawn().expect("sleep");
    let pid = left.id().cast_signed();
    survivors.add(&[pid]);
    let why = told(&mut readiness, at(1)).expect_err("one is there");
    assert!(why.contains(&pid.to_string()), "{why}");
    left.kill().expect("ours");
    left.wait().expect("ours");
    assert_eq!(told(&mut readiness, at(6_000)), Ok(()));
}

#[test]
fn a_server_that_has_joined_needs_its_hook_directory_as_soon_as_it_is_a_voter() {
    let bench = Bench::new().joined();
    std::fs::remove_dir_all(bench.path("hooks.d")).expect("ours");
    let config = bench.environment().config.clone();
    let ready = |kind| {
        let mut readiness = Readiness::new(config.clone(), None, Survivors::default());
        readiness.set_kind(kind);
        told(&mut readiness, at(1))
    };
    assert_eq!(ready(Kind::Observer), Ok(()));
    assert!(ready(Kind::Voter).is_err_and(|why| why.contains("hooks.d")));
}
