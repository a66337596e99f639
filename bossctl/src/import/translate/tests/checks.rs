//! Health checks: what they look at, and how much they are worth.

use keepalived_conf::model::{Matching, Never, User};

use super::*;

/// Returns the sections `[[check]]` of cluster.toml, each on one line without its header and name.
fn sections(import: &Import) -> Vec<String> {
    let sections = import.config().split("\n\n").filter_map(|it| it.split_once("[[check]]\n"));
    let keys = sections.map(|(_, section)| section.lines().skip(1).collect::<Vec<_>>().join(", "));
    keys.collect()
}

/// Imports one server with these trackers. bossd must accept the result.
fn with(trackers: Vec<Tracker>) -> Import {
    let found =
        import([server(vec![Instance { trackers, ..instance("VI", 51, 100, &["192.0.2.10"]) }])]);
    read(&found.clusters[0]);
    found
}

fn interface(name: &str, weight: Weight) -> Tracker {
    let (down_for, up_for) = (Duration::ZERO, Duration::ZERO);
    tracker(name, Watched::Interface { down_for, up_for }, weight)
}

fn file(weight: Weight) -> Tracker {
    let (path, begins_with, is_overwritten) = ("/run/drain".to_owned(), Some(0), false);
    tracker("drain", Watched::File { path, begins_with, is_overwritten }, weight)
}

fn process(weight: Weight) -> Tracker {
    let watched = Watched::Process {
        program: "haproxy".to_owned(),
        arguments: Vec::new(),
        matching: Matching::Name,
        least: 1,
        most: None,
        gone_for: Duration::from_millis(1500),
        back_for: Duration::from_secs(300),
    };
    tracker("proxy", watched, weight)
}

#[test]
fn each_kind_of_tracker_has_its_key() {
    let fault = Weight::Fault;
    for (tracker, wanted) in [
        (script("killall -0 haproxy", fault), "process = \"haproxy\""),
        (script("/usr/bin/pgrep asterisk", fault), "run = [\"/usr/bin/pgrep\", \"asterisk\"]"),
        (interface("eth2", fault), "interface = \"eth2\""),
        (file(fault), "file = \"/run/drain\""),
        (process(fault), "process = \"haproxy\", interval = \"4s\", rise = 76, fall = 2"),
    ] {
        assert_eq!(sections(&with(vec![tracker])), [wanted]);
    }
}

#[test]
fn times_and_counts_are_kept_within_the_limits() {
    let timed = |interval, timeout, rise, fall| {
        let mut chk = script("/x.sh", Weight::Fault);
        let Watched::Script { command, .. } = chk.watched else { panic!("a script") };
        let (interval, timeout) = (Duration::from_secs(interval), Duration::from_secs(timeout));
        chk.watched = Watched::Script { command, interval, timeout, rise, fall, fails_first: true };
        with(vec![chk])
    };
    let run = "run = [\"/x.sh\"]";
    let slow = timed(3, 10, 2, 10);
    let wanted = format!("{run}, interval = \"3s\", timeout = \"10s\", rise = 2, fall = 10");
    assert_eq!(sections(&slow), [wanted]);
    assert!(slow.tells(Kind::Note, "It takes 10 failures, 30 seconds at least"));
    assert!(slow.tells(Kind::New, "With `init_fail`, `chk` first had to succeed 2 times"));
    let most = timed(7200, 7200, 1, 200);
    assert_eq!(sections(&most), [format!("{run}, interval = \"3600s\", fall = 100")]);
    assert!(most.tells(Kind::New, "values that boss does not accept"));
}

#[test]
fn a_reversed_tracker_becomes_the_opposite_check_with_the_opposite_weight() {
    let shell = |text: &str| format!("run = [\"/bin/sh\", \"-c\", \"{text}\"]");
    let down = shell("! grep -qs 1 /sys/class/net/wg0/carrier");
    for (tracker, wanted) in [
        (interface("wg0", Weight::Reversed(5)), format!("{down}, weight = -5")),
        (interface("wg0", Weight::Reversed(-5)), format!("{down}, weight = 5")),
        (interface("wg0", Weight::Reversed(0)), down),
        (
            script("/x.sh 'a b'", Weight::Reversed(5)),
            "run = [\"/bin/sh\", \"-c\", \"! \\\"$0\\\" \\\"$@\\\"\", \"/x.sh\", \"a b\"], \
             weight = -5"
                .to_owned(),
        ),
    ] {
        let found = with(vec![tracker]);
        assert_eq!(sections(&found), [wanted]);
        assert!(found.tells(Kind::Note, "boss has no `reverse`"));
    }
}

#[test]
fn the_number_of_a_file_counts_as_one() {
    let is_there = "run = [\"/bin/sh\", \"-c\", \"grep -qs '[1-9]' /run/drain\"]";
    for (weight, wanted) in [
        (Weight::Points(-10), "file = \"/run/drain\", weight = -10".to_owned()),
        (Weight::Reversed(10), "file = \"/run/drain\", weight = -10".to_owned()),
        (Weight::Points(10), format!("{is_there}, weight = 10")),
        (Weight::Points(2), format!("{is_there}, weight = 2")),
        (Weight::Reversed(-10), format!("{is_there}, weight = 10")),
    ] {
        let found = with(vec![file(weight)]);
        assert_eq!(sections(&found), [wanted.as_str()], "{weight:?}");
        assert!(found.tells(Kind::New, "any other one counts like 1"));
        let is_file = wanted.starts_with("file");
        assert_eq!(found.tells(Kind::New, "anything but a single 0"), is_file);
        assert_eq!(found.tells(Kind::New, "the status is DEGRADED"), !is_file);
        assert!(found.tells(Kind::Note, "`bossctl drain`"));
    }
    let usual = with(vec![file(Weight::Points(1))]);
    assert_eq!(sections(&usual), ["file = \"/run/drain\", weight = 1"]);
    assert!(usual.tells(Kind::New, "any other one takes one point away"));
}

#[test]
fn a_weight_that_cannot_move_the_job_becomes_a_fault() {
    let pair = |priority, weight| {
        let trackers = vec![script("/x.sh", weight)];
        pair(Instance { trackers, ..instance("VI", 51, priority, &["192.0.2.10"]) })
    };
    let run = "run = [\"/x.sh\"]";
    let small = pair(180, Weight::Points(2));
    assert_eq!(sections(&small), [run]);
    assert!(small.tells(Kind::New, "182 - 2 is still more than 102"));
    assert!(pair(180, Weight::Points(-2)).tells(Kind::New, "180 - 2 is still more than 100"));
    let small = pair(102, Weight::Points(-2));
    assert_eq!(sections(&small), [run]);
    assert!(small.tells(Kind::New, "102 - 2 is not less than 100"));
    let owner = pair(255, Weight::Points(-200));
    assert!(owner.tells(Kind::New, "255 is still more than 100"));
    let enough = pair(101, Weight::Points(2));
    assert_eq!(sections(&enough), [format!("{run}, weight = 2")]);
    assert!(enough.tells(Kind::Note, "101 is less than 102: the job moves"));
}

#[test]
fn a_fault_of_all_servers_is_told() {
    for (weight, is_told) in [(Weight::Fault, true), (Weight::Points(-5), false)] {
        let found = with(vec![script("/x.sh", weight)]);
        assert_eq!(found.tells(Kind::New, "`when-all-fail = \"release\"`"), is_told);
    }
}

#[test]
fn weights_that_are_enough_together_are_kept() {
    let trackers =
        vec![script("/x.sh", Weight::Points(-30)), interface("eth1", Weight::Points(-30))];
    let together = pair(Instance { trackers, ..instance("VI", 51, 150, &["192.0.2.10"]) });
    let weighted = sections(&together).iter().filter(|it| it.ends_with("weight = -30")).count();
    assert_eq!(weighted, 2);
}

#[test]
fn beside_nopreempt_a_weight_becomes_a_fault() {
    let mut one = instance("VI", 51, 100, &["192.0.2.10"]);
    one.preempt.never = Some(at(12));
    one.trackers = vec![script("/x.sh", Weight::Points(-30))];
    let found = import([server(vec![one])]);
    assert_eq!(sections(&found), ["run = [\"/x.sh\"]"]);
    assert!(found.tells(Kind::New, "Beside `nopreempt`, a weight moves nothing in keepalived"));
}

#[test]
fn a_tracker_of_several_instances_is_one_check() {
    let with = |name: &str, ip: &str, weight| {
        let trackers = vec![script("/x.sh", weight)];
        Instance { trackers, ..instance(name, 51, 100, &[ip]) }
    };
    let mut server = server(vec![
        with("a", "192.0.2.1", Weight::Points(-5)),
        with("b", "2001:db8::1", Weight::Points(-20)),
    ]);
    server.groups = vec![group("BOTH", &["a", "b"])];
    let found = import([server]);
    assert_eq!(sections(&found), ["run = [\"/x.sh\"], weight = -20"]);
    assert!(found.tells(Kind::New, "`chk` has different weights"));
    assert!(found.tells(Kind::New, "keepalived ignores weights in a sync group"));
}

#[test]
fn the_interface_of_an_instance_without_addresses_has_a_check() {
    let found = import([server(vec![instance("VI", 51, 100, &[])])]);
    assert_eq!(sections(&found), ["interface = \"eth0\""]);
    let free = Instance { watches_interface: false, ..instance("VI", 51, 100, &[]) };
    assert!(sections(&import([server(vec![free])])).is_empty());
    let watched = Instance { watches_interface: false, ..instance("VI", 51, 100, &["192.0.2.1"]) };
    let found = import([server(vec![watched])]);
    assert!(found.tells(Kind::New, "also with `dont_track_primary`"));
    let own = with(vec![interface("eth0", Weight::Fault)]);
    assert!(sections(&own).is_empty(), "the address watches it");
}

#[test]
fn a_check_that_never_ran_is_taken_over_and_told() {
    let never = |reason| Tracker { never: Some(reason), ..script("/x.sh --all", Weight::Fault) };
    let found = with(vec![never(Never::DefinedLater)]);
    assert_eq!(sections(&found), ["run = [\"/x.sh\", \"--all\"]"]);
    assert!(
        found.tells(Kind::New, "keepalived has never run the check `chk`: it is defined after")
    );
    assert!(found.tells(Kind::New, "so try it first: `/x.sh --all`"));
    let comment =
        "# keepalived has never run this check. Try it before you rely on it.\n[[check]]\n";
    assert!(found.config().contains(comment), "{}", found.config());

    // The server has a user for scripts, so they did run.
    let host = Table { users: vec!["keepalived_script"], ..Table::default() };
    let trackers = vec![never(Never::NoUser)];
    let server = server(vec![Instance { trackers, ..instance("VI", 51, 100, &["192.0.2.10"]) }]);
    let found = translate(&[Source { name: None, is_here: true, server }], &host);
    assert!(!found.tells(Kind::New, "has never run"));
    assert!(sections(&found)[0].ends_with("user = \"keepalived_script\""));
}

#[test]
fn a_check_runs_as_its_user() {
    let user = |name: &str, group: Option<&str>| {
        let mut chk = script("/x.sh", Weight::Fault);
        let Watched::Script { command, .. } = &mut chk.watched else { panic!("a script") };
        command.user = Some(User { name: name.to_owned(), group: group.map(str::to_owned) });
        let one = Instance { trackers: vec![chk], ..instance("VI", 51, 100, &["192.0.2.10"]) };
        sections(&import([server(vec![one])])).remove(0)
    };
    let run = "run = [\"/x.sh\"]";
    assert_eq!(user("monitor", None), format!("{run}, user = \"monitor\""));
    assert_eq!(user("monitor", Some("adm")), format!("{run}, user = \"monitor:adm\""));
    assert_eq!(user("root", Some("root")), run);
}

#[test]
fn a_check_that_ran_on_one_server_only_is_the_same_check() {
    let with = |never, line| {
        let trackers = vec![Tracker { never, ..script("/x.sh", Weight::Fault) }];
        let one = instance("VI", 51, 100, &["192.0.2.10"]);
        server(vec![Instance { trackers, at: at(line), ..one }])
    };
    let found = import([with(None, 2), with(Some(Never::DefinedLater), 30)]);
    assert_eq!(sections(&found), ["run = [\"/x.sh\"]"]);
}

#[test]
fn a_server_without_a_file_has_the_check_with_its_own_name() {
    let third = |arguments: [&str; 2]| {
        let names = ["alpha", "beta"];
        let all = ["192.0.2.1", "192.0.2.2", "192.0.2.3"].map(ip);
        let sources: Vec<_> = (0..2)
            .map(|index| {
                let mut one = instance("VI", 51, 100, &["192.0.2.10"]);
                one.own_address = Some(given(all[index]));
                one.peers = all.into_iter().filter(|ip| *ip != all[index]).map(given).collect();
                one.trackers =
                    vec![script(&format!("/web-ok {}", arguments[index]), Weight::Fault)];
                Source { name: Some(names[index].to_owned()), ..source(server(vec![one])) }
            })
            .collect();
        let found = translate(&sources, &Table::default());
        let node = found.clusters[0].files.nodes["server-3"].clone();
        (node, found.tells(Kind::New, "For server-3, those of alpha were taken"))
    };
    let (node, is_told) = third(["alpha", "beta"]);
    assert!(node.contains("run = [\"/web-ok\", \"server-3\"]") && !is_told, "{node}");
    let (node, is_told) = third(["--fast", "--slow"]);
    assert!(node.contains("run = [\"/web-ok\", \"--fast\"]") && is_told, "{node}");
}

#[test]
fn checks_that_differ_between_the_servers_are_in_their_own_files() {
    let with = |name: &str| {
        let mut one = instance("VI", 51, 100, &["192.0.2.10"]);
        one.trackers = vec![script(&format!("/web-ok {name}"), Weight::Fault)];
        one.trackers.push(interface("eth2", Weight::Fault));
        Source { name: Some(name.to_owned()), ..source(server(vec![one])) }
    };
    let found = translate(&["alpha", "beta"].map(with), &Table::default());
    assert_eq!(sections(&found), ["interface = \"eth2\""]);
    assert!(found.tells(Kind::Note, "The servers have different checks"));
    let subjects = read(&found.clusters[0]).into_iter().map(|config| {
        let subjects = config.checks.iter().map(|check| check.kind.subject());
        subjects.collect::<Vec<_>>().join(", ")
    });
    assert_eq!(subjects.collect::<Vec<_>>(), ["eth2, /web-ok alpha", "eth2, /web-ok beta"]);
}
