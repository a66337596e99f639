//! Tests the checks of changes of members, their answers, and what they wait for.

use super::*;
use crate::elector::view::explain::tests::snapshot;

fn add(node: &str, address: &str, priority: u8) -> MemberOrder {
    let (node, address) = (node.to_owned(), address.to_owned());
    MemberOrder::Add { node, address, priority, kind: model::Kind::Witness }
}

fn accepted(order: &MemberOrder) -> MemberChange {
    match core_command(order, 5) {
        Ok(Command::Member(change)) => change,
        other => panic!("{order}: {other:?}"),
    }
}

#[test]
fn a_new_member_needs_a_valid_name_address_and_priority() {
    let right = accepted(&add("delta", "Delta.Example.org:26770", 7));
    let address = Address::Host("delta.example.org".to_owned(), 26_770);
    let node = NodeId::new("delta");
    let (priority, kind, at_s) = (7, Kind::Witness, Some(5));
    assert_eq!(right, MemberChange::Add { node, address, priority, kind, at_s });
    for (wrong, why) in [
        (add("Delta", "10.0.0.4:26770", 7), "it can contain only a-z, 0-9 and -"),
        (add("delta", "10.0.0.4", 7), "write \"10.0.0.4:26770\""),
        (add("delta", "0.0.0.0:26770", 7), "means every address of a host"),
        (add("delta", "10.0.0.4:26770", 0), "a priority is from 1 to 254, not 0"),
        (add("delta", "10.0.0.4:26770", 255), "a priority is from 1 to 254, not 255"),
    ] {
        let refusal = core_command(&wrong, 5).expect_err(why);
        assert_eq!(refusal.kind, RefusalKind::Refused);
        assert!(refusal.text.contains(why), "{refusal}");
    }
    let unknown = MemberOrder::Remove { node: "no/name".to_owned() };
    assert_eq!(core_command(&unknown, 5).expect_err("a name").kind, RefusalKind::UnknownNode);
}

#[test]
fn each_change_says_what_comes_next_and_how_to_undo_it() {
    let snapshot = snapshot();
    let before = &snapshot.state.members;
    let node = || "gamma".to_owned();
    let host = || "gamma.example.org:26770".to_owned();
    let told = |order: &MemberOrder| done(&accepted(order), before);
    let (text, undo) = told(&add("delta", "10.0.0.4:26770", 7));
    assert!(
        text.contains("an observer until it has caught up; then it becomes a witness"),
        "{text}"
    );
    assert_eq!(undo.as_deref(), Some("bossctl member remove delta"));
    let (text, undo) = told(&MemberOrder::Remove { node: node() });
    assert!(text.starts_with("gamma is no longer a member. Next, stop bossd there"), "{text}");
    let again = format!("bossctl member add --kind witness --priority 100 gamma {}", host());
    assert_eq!(undo, Some(again));
    let set_kind = |kind| MemberOrder::SetKind { node: node(), kind };
    let (text, undo) = told(&set_kind(model::Kind::Observer));
    assert_eq!(text, "the kind of gamma is observer");
    assert_eq!(undo.as_deref(), Some("bossctl member set-kind gamma witness"));
    assert_eq!(told(&set_kind(model::Kind::Witness)).1, None, "nothing changes");
    let gamma = election::NodeId::new("gamma");
    let mut waiting = before.find(&gamma).expect("a member").clone();
    (waiting.kind, waiting.returns_as) = (Kind::Observer, Some(Kind::Witness));
    let waiting = before.with(&gamma, Some(waiting)).expect("valid");
    let (_, undo) = done(&accepted(&set_kind(model::Kind::Observer)), &waiting);
    assert_eq!(undo.as_deref(), Some("bossctl member set-kind gamma witness"), "its vote was due");
    let set_address = |address| MemberOrder::SetAddress { node: node(), address };
    let (text, undo) = told(&set_address("10.0.0.9:26770".to_owned()));
    assert!(text.contains("connect to gamma at 10.0.0.9:26770"), "{text}");
    assert_eq!(undo, Some(format!("bossctl member set-address gamma {}", host())));
    assert_eq!(told(&set_address(host())).1, None, "nothing changes");
}

#[test]
fn a_record_that_stays_where_it_is_keeps_its_vote() {
    let [server, other, old, new] =
        ["10.0.0.1:7", "10.0.0.2:7", "run:/bin/tie old", "run:/bin/tie new"]
            .map(|text| parse_address(text).expect("valid"));
    let members =
        [("alpha", server), ("beta", other), ("tie", old.clone())].map(|(name, address)| {
            let kind = if address.is_store() { Kind::Witness } else { Kind::Voter };
            (NodeId::new(name), election::Member::new(address, kind, 0))
        });
    let members = Members::new(members).expect("valid");
    let told =
        |address| done(&MemberChange::SetAddress { node: NodeId::new("tie"), address }, &members).0;
    assert_eq!(told(old), "tie is the record at run:/bin/tie old already");
    assert!(told(new).contains("neither may be lost"));
}

#[test]
fn the_address_of_a_program_is_one_word_for_a_shell() {
    let address = parse_address("run:/bin/store it's web").expect("valid");
    assert_eq!(as_one_word(&address), r"'run:/bin/store it'\''s web'");
}

#[test]
fn the_removal_of_a_store_that_has_lost_its_address_names_no_server_and_no_undo() {
    let (mut members, gamma) = (Vec::new(), NodeId::new("gamma"));
    for (name, member) in snapshot().state.members.iter() {
        let mut member = member.clone();
        if *name == gamma {
            member.address = parse_address(NO_SERVER).expect("valid");
        }
        members.push((name.clone(), member));
    }
    let before = Members::new(members).expect("valid");
    let (text, undo) = done(&MemberChange::Remove { node: gamma }, &before);
    assert!(text.ends_with("run `bossctl apply`") && undo.is_none(), "{text}: {undo:?}");
}

#[test]
fn members_wait_for_the_upgrade_of_each_voter_by_name() {
    let mut leader = snapshot();
    assert_eq!(not_yet(&leader, |_| None), None, "only the leader decides");
    leader.standing = Standing::Leader;
    let features =
        |of_gamma| move |name: &str| if name == "gamma" { of_gamma } else { Some(hello::REPORTS) };
    let refusal = not_yet(&leader, features(None)).expect("two voters are not prepared");
    assert_eq!(refusal.kind, RefusalKind::Refused);
    assert!(refusal.text.contains("upgrade and restart bossd on alpha; start"), "{refusal}");
    assert!(refusal.text.contains("start bossd on gamma, whose version is unknown"), "{refusal}");
    let prepared = |_: &str| Some(hello::REPORTS | hello::MEMBERS);
    let refusal = not_yet(&leader, prepared).expect("it is not published");
    assert_eq!(refusal.kind, RefusalKind::TryAgain);
    assert!(unprepared(&leader.state.members, &leader.me, prepared).is_empty());
    std::sync::Arc::make_mut(&mut leader.state).member_changes = MemberChanges::ByCommand;
    assert_eq!(not_yet(&leader, features(None)), None);
}

#[test]
fn a_leader_of_the_first_release_gets_no_change_of_members() {
    let alpha = NodeId::new("alpha");
    let refusal = too_old(&alpha, Some(hello::REPORTS)).expect("it would not understand it");
    assert!(refusal.text.contains("upgrade and restart bossd on alpha"), "{refusal}");
    assert_eq!(too_old(&alpha, Some(hello::MEMBERS)), None);
    assert_eq!(too_old(&alpha, None), None, "it is not connected");
}
