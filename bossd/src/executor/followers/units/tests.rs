//! Tests which units follow a target, with the properties that systemd would report.

use super::super::systemctl::parse;
use super::*;

/// Queries until all units are known. Returns the number of rounds.
fn ask(followers: &mut Followers, known: &[(&str, &str)]) -> usize {
    followers.ask_again();
    let mut rounds = 0;
    loop {
        let unasked = followers.unasked();
        if unasked.is_empty() {
            return rounds;
        }
        rounds += 1;
        for unit in unasked {
            let properties = known.iter().find(|(name, _)| *name == unit).map_or("", |(_, it)| it);
            followers.learn(&unit, &parse(properties).pop().unwrap_or_default());
        }
    }
}

#[test]
fn parts_and_dependencies_of_a_target_follow_it_except_other_targets() {
    let mut followers = Followers::of("boss.target", &[]);
    let properties = "ConsistsOf=a.service b.mount\nWants=c.service network.target\n\
                Requires=a.service d.timer\n";
    assert_eq!(ask(&mut followers, &[("boss.target", properties)]), 2);
    assert_eq!(followers.units(), ["d.timer", "a.service", "b.mount", "c.service"]);
    let started: Vec<_> = followers.started().collect();
    assert_eq!(started, ["a.service", "c.service", "d.timer"], "something else starts b.mount");
}

/// `RequiresMountsFor=` makes a target require the root file system.
#[test]
fn units_that_cannot_be_stopped_do_not_follow() {
    let mut followers = Followers::of("boss.target", &[]);
    let properties = "Requires=-.mount srv-db.mount dev-drbd0.device system.slice\n";
    ask(&mut followers, &[("boss.target", properties)]);
    assert_eq!(followers.units(), ["srv-db.mount"]);
}

#[test]
fn units_that_a_follower_triggers_or_stops_follow_but_are_not_started() {
    let mut followers = Followers::of("boss.target", &[]);
    let known = [
        ("boss.target", "Wants=backup.timer echo.socket a.service\nConsistsOf=\n"),
        ("backup.timer", "Triggers=backup.service\n"),
        ("echo.socket", "Accept=yes\nTriggers=echo@3-1000.service echo@4-1000.service\n"),
        ("a.service", "ConsistsOf=b.service\nWants=other.service\n"),
    ];
    ask(&mut followers, &known);
    let wanted = [
        "backup.timer",
        "echo.socket",
        "a.service",
        "b.service",
        "backup.service",
        "echo@3-1000.service",
        "echo@4-1000.service",
    ];
    assert_eq!(followers.units(), wanted);
    let started: Vec<_> = followers.started().collect();
    assert_eq!(started, ["a.service", "backup.timer", "echo.socket"]);
    // An instance that systemd no longer connects with the target is recognized by its name,
    // also from the record.
    assert!(followers.covers("echo@5-1.2.service") && followers.covers("a.service"));
    assert!(!followers.covers("echo.service") && !followers.covers("other@5.service"));
    let remembered = followers.to_remember();
    assert!(remembered.contains(&"echo@.service".to_owned()));
    let after_a_crash = Followers::of("boss.target", &remembered);
    assert!(after_a_crash.covers("echo@5-1.2.service"));
    assert_eq!(after_a_crash.units(), followers.units(), "a template is no unit");
}

#[test]
fn containers_belong_only_to_the_service_that_delegates_them() {
    let mut followers = Followers::of("boss.target", &[]);
    let known = [
        ("boss.target", "Wants=docker.service cron.service\n"),
        ("docker.service", "Delegate=yes\nKillMode=process\n"),
        ("cron.service", "Delegate=no\nKillMode=process\n"),
    ];
    ask(&mut followers, &known);
    let after_a_crash = Followers::of("boss.target", &followers.to_remember());
    assert_eq!(after_a_crash.units(), followers.units(), "what it manages is no unit");
    for followers in [followers, after_a_crash] {
        assert!(followers.covers("docker-4f1e.scope") && followers.covers("docker"));
        for other in ["cron-1.scope", "cron", "dockerd.service", "docker-x.service", "a.scope"] {
            assert!(!followers.covers(other), "{other}");
        }
    }
}

#[test]
fn a_service_without_a_process_ends_only_with_its_exec_stop() {
    let recorded = ["a.service", "nfs-server.service"].map(str::to_owned);
    let mut followers = Followers::of("boss.target", &recorded);
    assert!(followers.can_end_without_systemd() && followers.outlived().is_none());
    followers.add_lasting(vec!["nfs-server.service".to_owned()]);
    let after_a_crash = Followers::of("boss.target", &followers.to_remember());
    for followers in [followers, after_a_crash] {
        assert!(!followers.can_end_without_systemd());
        let told = followers.outlived().expect("the operator has to know");
        assert!(told.starts_with("nfs-server.service follows") && !told.contains("a.service"));
        assert_eq!(followers.units(), recorded, "the mark is no unit");
    }
}

#[test]
fn units_of_a_nested_target_follow_and_those_of_a_required_target_do_not() {
    let mut followers = Followers::of("boss.target", &[]);
    let known = [
        ("boss.target", "ConsistsOf=web.target\nWants=web.target multi-user.target\n"),
        ("web.target", "ConsistsOf=a.service deep.target\nWants=b.service network.target\n"),
        ("deep.target", "ConsistsOf=c.service boss.target\n"),
        ("multi-user.target", "Wants=ssh.service\n"),
    ];
    ask(&mut followers, &known);
    let wanted = ["deep.target", "web.target", "a.service", "b.service", "c.service"];
    assert_eq!(followers.units(), wanted);
    assert_eq!(followers.started().collect::<Vec<_>>(), ["b.service", "web.target"]);
}

#[test]
fn recorded_units_still_follow_and_need_only_one_query() {
    let remembered = ["a.service".to_owned(), "gone.service".to_owned()];
    let mut followers = Followers::of("boss.target", &remembered);
    assert_eq!(followers.unasked(), ["boss.target", "a.service", "gone.service"]);
    assert_eq!(ask(&mut followers, &[("boss.target", "Wants=a.service\n")]), 1);
    assert_eq!(followers.units(), remembered);
    assert_eq!(followers.started().collect::<Vec<_>>(), ["a.service"]);
}

#[test]
fn a_unit_without_an_answer_counts_as_active() {
    let remembered = ["a.service", "b.mount", "c.service", "d.service"].map(str::to_owned);
    let followers = Followers::of("boss.target", &remembered);
    let states = [("a.service", "inactive"), ("b.mount", "failed"), ("c.service", "deactivating")];
    let properties = states.map(|(unit, state)| {
        (unit.to_owned(), Properties::from([("ActiveState".to_owned(), state.to_owned())]))
    });
    assert_eq!(followers.still_active(&properties.into()), ["c.service", "d.service"]);
    assert_eq!(followers.still_active(&UnitProperties::new()), remembered);
}

#[test]
fn a_name_with_an_escape_is_read_without_the_quotes_of_systemctl() {
    let mut followers = Followers::of("boss.target", &[]);
    // Old versions of systemctl do not quote.
    let properties = r#"ConsistsOf=a.service "srv-my\\x2dshop.mount" b@x\x2dy.service"#;
    ask(&mut followers, &[("boss.target", properties)]);
    assert_eq!(followers.units(), ["a.service", r"b@x\x2dy.service", r"srv-my\x2dshop.mount"]);
}
