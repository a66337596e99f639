use control::model::{JoinCandidate, StorePromise, StoreStatus};

use super::page::COLUMNS;
use super::*;

fn three_nodes() -> Status {
    serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
}

#[test]
fn three_nodes_fit_on_a_screen() {
    let text = status(&three_nodes(), false);
    assert_eq!(text, include_str!("../../tests/status.txt"));
    assert!(text.lines().all(|line| line.chars().count() <= COLUMNS));
    assert!(text.lines().count() <= 24);
}

#[test]
fn one_member_is_shown_in_detail() {
    let all = three_nodes();
    let text = member(&all, all.member("gamma").expect("a member"), false);
    assert_eq!(text, include_str!("../../tests/member.txt"));
}

#[test]
fn a_member_that_was_lost_before_the_last_start_of_the_node_is_not_called_never_seen() {
    let mut all = three_nodes();
    let at = all.members.iter().position(|member| member.name == "gamma").expect("a member");
    all.members[at].last_seen_ms = None;
    all.members[at].incarnation = Some("5b1d0c77".to_owned());
    let link = |all: &Status| member(all, &all.members[at], false);
    assert!(link(&all).contains("\nlink     lost\n"), "{}", link(&all));
    all.members[at].incarnation = None;
    assert!(link(&all).contains("\nlink     never seen\n"), "{}", link(&all));
}

#[test]
fn a_store_is_shown_with_its_last_answer_and_its_promise() {
    let mut all = three_nodes();
    let gamma = all.members.iter_mut().find(|member| member.name == "gamma").expect("a member");
    (gamma.connected, gamma.drained) = (true, None);
    (gamma.rtt_us, gamma.last_seen_ms) = (Some(41_000), Some(180_000));
    gamma.store = Some(StoreStatus::default());
    let row = "  gamma   witness     -  not needed    read 3 min 0 s    41 ms  -\n";
    let text = status(&all, false);
    assert!(text.contains(row), "{text}");
    let gamma = all.members.iter_mut().find(|member| member.name == "gamma").expect("a member");
    gamma.store = Some(StoreStatus { trouble: Some("403".to_owned()), ..StoreStatus::default() });
    assert!(status(&all, false).contains("-  no vote  "), "{}", status(&all, false));
    let gamma = all.members.iter_mut().find(|member| member.name == "gamma").expect("a member");
    gamma.store = Some(StoreStatus {
        longest_ms: Some(60),
        checked_s: Some(1_790_000_000),
        promise: Some(StorePromise { to: "beta".to_owned(), renewed_ms: 2_000, left_ms: 8_000 }),
        in_use: true,
        ..StoreStatus::default()
    });
    assert!(status(&all, false).contains("  in use  "), "{}", status(&all, false));
    let text = member(&all, all.member("gamma").expect("a member"), false);
    let wanted = "\nstore    tested 2026-09-21 14:13 UTC; the slowest answer took 60 ms\n         \
                  promise to beta, renewed 2.0 s ago, 8.0 s left\n";
    assert!(text.contains(wanted), "{text}");
}

#[test]
fn a_member_that_is_to_get_a_vote_is_shown_with_that() {
    let mut all = three_nodes();
    let gamma = all.members.iter_mut().find(|member| member.name == "gamma").expect("a member");
    (gamma.kind, gamma.returns_as, gamma.drained) = (Kind::Observer, Some(Kind::Witness), None);
    let text = status(&all, false);
    assert!(text.contains("becomes a witness when it has caught up"), "{text}");
}

#[test]
fn notes_and_the_number_of_systemd_units_are_shown() {
    let mut all = three_nodes();
    assert!(!status(&all, false).contains("\nnote "));
    all.notes = vec!["the members run different versions".to_owned()];
    let text = status(&all, false);
    assert!(text.contains("\nnote     the members run different versions\n"), "{text}");
    assert!(text.lines().count() <= 24);
    let alpha = |all: &Status| member(all, all.member("alpha").expect("a member"), false);
    assert!(alpha(&all).contains("\nbossd    version 0.2.0, 2 hooks\n"));
    all.members[0].followers = Some(3);
    let text = alpha(&all);
    assert!(text.contains("2 hooks, 3 systemd units follow the boss\n"), "{text}");
}

#[test]
fn a_member_that_was_stopped_in_order_has_left_and_is_not_called_lost() {
    let mut all = three_nodes();
    let at = all.members.iter().position(|member| member.name == "gamma").expect("a member");
    all.members[at].presence = Some(Presence::Left);
    let link = |all: &Status| member(all, &all.members[at], false);
    assert!(link(&all).contains("\nlink     left 1 min 35 s\n"), "{}", link(&all));
    all.members[at].last_seen_ms = None;
    assert!(link(&all).contains("\nlink     left\n"), "{}", link(&all));
}

#[test]
fn a_pause_is_shown_with_its_end_and_its_reason() {
    let mut paused = three_nodes();
    assert!(!status(&paused, false).contains("paused"));
    paused.paused = Some(Paused { reason: None, until_s: None });
    let text = status(&paused, false);
    assert!(text.contains("\npaused   no node can become boss until it is resumed\n"), "{text}");
    let reason = Some("upgrade".to_owned());
    paused.paused = Some(Paused { reason, until_s: Some(1_790_000_000) });
    let text = status(&paused, false);
    assert!(text.contains("until 2026-09-21 14:13 UTC (upgrade)\n"), "{text}");
    assert!(text.lines().count() <= 24);
}

#[test]
fn roles_are_shown_only_if_there_are_some_and_fit_beside_long_names() {
    let mut all = three_nodes();
    let text = in_detail(&all, false);
    let wanted =
        "\nroles    green (1/3): alpha, epoch 1790000007\n         red (rest): beta, epoch";
    assert!(text.contains(wanted), "{text}");
    let alpha = member(&all, all.member("alpha").expect("a member"), false);
    assert!(alpha.contains("\nrole     green, epoch 1790000007\n"), "{alpha}");
    all.members[0].name = "a-long-name-of-a-server".to_owned();
    let role = all.members[0].role.as_mut().expect("it has one");
    (role.name, role.ending) = ("a-long-name-of-a-role".to_owned(), true);
    let text = status(&all, false);
    assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
    assert!(text.contains("gives up the role a-long-name-of-a-role"), "{text}");
    all.roles.clear();
    all.members.iter_mut().for_each(|member| member.role = None);
    assert!(!status(&all, false).contains("role"));
}

#[test]
fn a_node_that_waits_to_be_added_is_shown_with_the_command() {
    let mut growing = three_nodes();
    growing.candidates.push(JoinCandidate {
        name: "delta".to_owned(),
        address: "10.0.0.4:26770".to_owned(),
        version: None,
        witness: true,
        last_seen_ms: 1_000,
    });
    assert!(status(&growing, false).contains(" witness\n"));
    growing.candidates[0].witness = false;
    let text = status(&growing, false);
    let line = "\nnew      delta waits to be added: bossctl member add delta 10.0.0.4:26770\n";
    assert!(text.contains(line), "{text}");
    assert!(!text.contains(" observer\n") && !text.contains(" witness\n"), "{text}");
    growing.members[2].store = Some(control::model::StoreStatus::default());
    assert!(status(&growing, false).contains(" observer\n"));
}

#[test]
fn the_node_that_answers_tells_how_long_its_hooks_take_to_demote() {
    let all = three_nodes();
    let text = member(&all, all.member("beta").expect("a member"), false);
    let wanted = "\
hooks    each in its own systemd unit (auto: systemd has started this bossd as
         root)
demotes  10-address: last 14 ms (urgent), worst 31 ms, 6 runs
         20-database: last 2.1 s, worst 2.1 s, 6 runs
         in an emergency all hooks together have 750 ms
";
    assert!(text.contains(wanted), "{text}");
    assert!(!status(&all, false).contains("10-address"), "the screen has no room for it");
}

#[test]
fn the_node_that_answers_tells_how_it_looks_for_other_servers() {
    let all = three_nodes();
    let text = member(&all, all.member("beta").expect("a member"), false);
    let wanted = "
finds    0 addresses by dns (_boss._udp.example.net); name server 10.0.0.53:
         does not answer
         2 servers by broadcast (255.255.255.255)
";
    assert!(text.contains(wanted), "{text}");
}

#[test]
fn the_node_that_answers_tells_until_when_its_certificate_is_valid() {
    let all = three_nodes();
    let text = member(&all, all.member("beta").expect("a member"), false);
    let wanted = "\
cert     valid until 2028-08-16 00:53 UTC, 690 days left; authority valid until
         2036-07-18 13:20 UTC, 3584 days left
         5B:1D:0C:77
";
    assert!(text.contains(wanted), "{text}");

    let mut renewing = all;
    for member in &mut renewing.members {
        if let Some(certificate) = &mut member.certificate {
            certificate.renews = true;
        }
    }
    for (name, wanted) in [("alpha", "111 days left, renews"), ("beta", "690 days left, renews")] {
        let text = member(&renewing, renewing.member(name).expect("a member"), false);
        assert!(text.contains(wanted), "{text}");
    }
}

#[test]
fn a_shadow_is_called_so_at_the_top() {
    let mut shadow = three_nodes();
    shadow.shadow = true;
    let text = status(&shadow, false);
    assert!(text.lines().nth(1).is_some_and(|line| line.starts_with("SHADOW")), "{text}");
    assert!(text.lines().count() <= 24);
}

#[test]
fn colour_needs_a_terminal_and_no_value_in_no_color() {
    assert!(colour_wanted(true, None));
    assert!(colour_wanted(true, Some(OsStr::new(""))));
    assert!(!colour_wanted(true, Some(OsStr::new("1"))));
    assert!(!colour_wanted(false, None));
    let coloured = status(&three_nodes(), true);
    assert!(coloured.contains("\x1b[1;33mDEGRADED\x1b[0m: "));
    assert_eq!(
        coloured.replace("\x1b[1;33m", "").replace("\x1b[0m", ""),
        status(&three_nodes(), false)
    );
}

#[test]
fn control_characters_in_texts_do_not_reach_the_terminal() {
    let mut hostile = three_nodes();
    let reason = Some("\x1b[2J\u{9b}H\nSAFE".to_owned());
    hostile.members[0].drained = Some(Drained { reason, until_s: None });
    hostile.posture.reasons = vec!["\x1b]0;title\x07".to_owned()];
    let text = status(&hostile, false);
    assert!(text.chars().all(|char| char == '\n' || !char.is_control()), "{text:?}");
    assert!(!text.lines().any(|line| line.starts_with("SAFE")));
}

#[test]
fn a_crowd_of_observers_is_counted() {
    let mut crowd = three_nodes();
    for number in 0..200 {
        let mut observer = crowd.members[0].clone();
        observer.name = format!("observer-{number}");
        observer.kind = Kind::Observer;
        (observer.boss, observer.leader, observer.voter) = (false, false, false);
        observer.connected = number >= 3;
        crowd.members.push(observer);
    }
    let text = status(&crowd, false);
    assert!(text.contains("and 200 observers, 3 of them not connected"), "{text}");
    assert!(text.lines().count() <= 25, "{text}");
}

#[test]
fn times_are_told_in_the_units_that_matter() {
    let cases = [
        (0, "0 ms"),
        (999, "999 ms"),
        (1_250, "1.2 s"),
        (34_000, "34 s"),
        (95_000, "1 min 35 s"),
        (7_500_000, "2 h 5 min"),
        (273_600_000, "3 d 4 h"),
    ];
    for (ms, text) in cases {
        assert_eq!(duration(ms), text);
    }
    assert_eq!((round_trip(412).as_str(), round_trip(83_000).as_str()), ("0.4 ms", "83 ms"));
}
