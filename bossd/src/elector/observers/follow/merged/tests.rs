//! Tests of the view that an observer has by its connections.

use std::sync::Arc;

use election::{Address, Kind, Member, Members, Paused, Phase, RoleName, RoleRule, Term};

use super::*;
use crate::elector::observers::wire::frame;
use crate::elector::peers::presence::Absence;
use crate::elector::view::explain::tests::snapshot;

const CLUSTER: ClusterId = ClusterId(7);
const START: Moment = Moment { boot: 0, raw: 0 };

/// The state of the cluster in this version, with incarnations.
fn state(index: u64, change: impl FnOnce(&mut ClusterState)) -> ClusterState {
    let mut state = (*snapshot().state).clone();
    let members = state.members.iter().zip(1..).map(|((name, member), life)| {
        (name.clone(), Member { incarnation: Some(Incarnation(life)), ..member.clone() })
    });
    let members: Vec<_> = members.collect();
    state.members = Members::new(members).expect("valid");
    state.version.index = index;
    change(&mut state);
    state
}

fn merged() -> Merged {
    let mut unborn = state(0, |_| {});
    unborn.version = Version::default();
    unborn.members = with_observer(&unborn.members, &me(), None).expect("no member");
    let mut merged = Merged::new(me(), Incarnation(9), CLUSTER, unborn);
    merged.attached("alpha", 1);
    merged.attached("beta", 2);
    merged
}

fn me() -> NodeId {
    NodeId::new("web-7")
}

fn news(kind: u16, leader: &str, term: Term, message: Message) -> Frame {
    let from = NodeId::new(leader);
    let envelope = Envelope { cluster: CLUSTER, from, incarnation: Incarnation(1), term, message };
    let body = encode(&envelope).body;
    frame(kind, &PassedOn { node: leader.to_owned(), incarnation: 1, body })
}

fn leads(leader: &str, term: u64) -> Frame {
    leads_in(Phase::Boss, leader, term)
}

fn leads_in(phase: Phase, leader: &str, term: u64) -> Frame {
    let message = Message::Heartbeat {
        seq: 0,
        version: Version::default(),
        promise: Span::from_millis(400),
        phase,
        epoch: Some(Epoch(term)),
        permit: None,
    };
    news(kind::LEADER, leader, Term(term), message)
}

fn publishes(state: ClusterState) -> Frame {
    let term = state.version.term;
    news(kind::STATE, "alpha", term, Message::Publish { state: Arc::new(state) })
}

/// The report of a member that has lost this one.
fn without(name: &str) -> Frame {
    let absent = vec![Absence { name: name.to_owned(), left: false, for_ms: None }];
    Frame::new(kind::PRESENCE, PresenceReport { absent, ..PresenceReport::default() }.to_body())
}

/// Returns the message in an event.
fn message(event: PeerEvent) -> Envelope {
    let PeerEvent::Received { peer, incarnation, frame } = event else { panic!("{event:?}") };
    let (node, incarnation) = (NodeId::new(&peer), Incarnation(incarnation));
    let sender = FrameSender { cluster: CLUSTER, node, incarnation };
    decode_election(&frame, sender).expect("valid")
}

#[test]
fn the_leader_of_the_highest_term_counts_and_is_heard_until_no_member_knows_one() {
    let mut merged = merged();
    assert_eq!(merged.beat(), None);
    let leader = |merged: &mut Merged| message(merged.beat().expect("a leader")).from;
    let hear = |merged: &mut Merged, member: &str, frame| {
        assert_eq!(merged.hear(START, member, frame), Ok(Vec::new()));
    };
    hear(&mut merged, "alpha", leads("alpha", 5));
    hear(&mut merged, "beta", leads("beta", 6));
    // Alpha is cut off, and repeats what it knows.
    hear(&mut merged, "alpha", leads("alpha", 5));
    assert_eq!(leader(&mut merged), NodeId::new("beta"));
    hear(&mut merged, "alpha", leads("gamma", 6));
    assert_eq!(leader(&mut merged), NodeId::new("gamma"), "the latest news of the same term");
    assert_eq!(merged.lost(Moment::default(), "alpha", "gone".to_owned()).len(), 1);
    assert_eq!(leader(&mut merged), NodeId::new("beta"));
    hear(&mut merged, "beta", Frame::new(kind::NO_LEADER, Vec::new()));
    assert_eq!(merged.beat(), None);
    let garbage = Frame::new(kind::LEADER, vec![1, 2, 3]);
    assert!(merged.hear(START, "beta", garbage).is_err());
}

#[test]
fn a_boss_that_has_ended_does_not_come_back_by_the_last_word_of_a_silent_member() {
    let empty = |kind| Frame::new(kind, Vec::new());
    // Beta has heard of the boss, and then alpha loses its leader.
    let after = |leader: &str, last_of_alpha: Phase| {
        let mut merged = merged();
        merged.hear(START, "beta", leads(leader, 5)).expect("valid");
        merged.hear(START, "alpha", leads_in(last_of_alpha, leader, 5)).expect("valid");
        merged.hear(START, "alpha", empty(kind::NO_LEADER)).expect("valid");
        merged
    };
    assert_eq!(after("alpha", Phase::Boss).beat(), None, "the leader says so itself");
    assert!(after("gamma", Phase::Boss).beat().is_some(), "alpha may be cut off");
    let mut merged = after("gamma", Phase::Demoting);
    assert_eq!(merged.beat(), None, "alpha has known more");
    merged.hear(START, "beta", empty(kind::ALIVE)).expect("valid");
    assert!(merged.beat().is_some(), "beta would have said if anything had changed");

    merged.hear(START, "beta", leads("beta", 6)).expect("valid");
    merged.hear(START, "alpha", leads("alpha", 5)).expect("valid");
    merged.hear(START, "alpha", empty(kind::NO_LEADER)).expect("valid");
    assert!(merged.beat().is_some(), "beta knows a later term");
}

#[test]
fn a_member_that_the_other_one_has_lost_does_not_say_who_is_there() {
    let mut merged = merged();
    let mut views =
        |member: &str, frame: Frame| merged.hear(START, member, frame).expect("valid").len();
    for (member, is_viewer) in [("alpha", 1), ("beta", 0)] {
        assert_eq!(views(member, leads("gamma", 5)), 0);
        assert_eq!(views(member, without("delta")), is_viewer);
    }
    assert_eq!(views("beta", without("alpha")), 1);
    // Only the link between the two is cut.
    assert_eq!(views("alpha", without("beta")), 0, "each has lost the other");
    assert_eq!(views("beta", without("delta")), 1);
    assert_eq!(views("alpha", Frame::new(kind::ALIVE, Vec::new())), 0, "its report is older");
    assert_eq!(views("alpha", without("delta")), 0);
    assert_eq!(views("alpha", Frame::new(kind::NO_LEADER, Vec::new())), 0);
    assert_eq!(views("alpha", without("beta")), 0, "it is cut off");
}

#[test]
fn the_view_of_the_leader_counts_if_the_link_between_two_servers_is_cut() {
    let orders = [["alpha", "beta"], ["beta", "alpha"]];
    for (attached, [first, second]) in orders.into_iter().flat_map(|it| orders.map(|cut| (it, cut)))
    {
        let mut merged = merged();
        for member in attached {
            merged.hear(START, member, leads("alpha", 5)).expect("valid");
            merged.hear(START, member, without("delta")).expect("valid");
        }
        merged.hear(START, first, without(second)).expect("valid");
        merged.hear(START, second, without(first)).expect("valid");
        assert_eq!(merged.viewer.as_deref(), Some("alpha"), "{attached:?}, {first}");
    }
}

#[test]
fn the_first_report_of_a_restarted_member_does_not_make_the_boss_lost() {
    let mut merged = merged();
    let mut views =
        |member: &str, frame: Frame| merged.hear(START, member, frame).expect("valid").len();
    views("alpha", leads("alpha", 5));
    assert_eq!(views("alpha", without("delta")), 1);
    views("beta", leads("alpha", 5));
    assert_eq!(views("beta", without("alpha")), 0, "it is older than the connections of beta");
}

#[test]
fn the_epoch_of_a_role_grows_also_after_a_restart_without_a_role() {
    let last = Epoch(state(1, |_| {}).version.term.0 + 3);
    let on_disk = state(1, |state| state.roles.last = last);
    let mut merged = Merged::new(me(), Incarnation(9), CLUSTER, on_disk);
    merged.attached("alpha", 1);
    let rest = RoleRule { name: RoleName::new("cache"), share: Share::Rest };
    let next = state(2, |state| state.policy.roles = vec![rest]);
    merged.hear(START, "alpha", publishes(next)).expect("valid");
    assert!(merged.role.is_some_and(|role| role.epoch > last));
}

#[test]
fn a_new_state_comes_once_and_lists_this_node_as_an_observer() {
    let mut merged = merged();
    assert_eq!(merged.has(), None);
    let new = state(12, |_| {});
    let mut events = merged.hear(START, "alpha", publishes(new.clone())).expect("valid");
    let Message::Publish { state: own } = message(events.remove(0)).message else { panic!() };
    assert!(own.knows(&me(), Incarnation(9)) && !own.members.has_vote(&me()));
    assert_eq!(own.members.iter().count(), new.members.iter().count() + 1);
    assert_eq!(merged.has(), Some((new.version.term.0, 12)));
    assert_eq!(merged.hear(START, "beta", publishes(new)), Ok(Vec::new()));
    assert_eq!(merged.hear(START, "beta", publishes(state(11, |_| {}))), Ok(Vec::new()), "older");
    // It was added with a command.
    let listed = state(13, |state| {
        state.members = with_observer(&state.members, &me(), None).expect("no member");
    });
    assert!(!merged.is_listed());
    assert_eq!(merged.hear(START, "beta", publishes(listed)), Ok(Vec::new()));
    assert!(merged.is_listed());
}

#[test]
fn an_observer_attaches_to_servers_and_not_to_a_record_in_a_store() {
    let own = state(1, |state| {
        let members = state.members.iter().map(|(name, member)| {
            let mut member = member.clone();
            if member.kind == Kind::Witness {
                member.address = Address::Store("s3:https://s3.example.com/ha/web".to_owned());
            }
            (name.clone(), member)
        });
        let members: Vec<_> = members.collect();
        state.members = Members::new(members).expect("valid");
    });
    let merged = Merged::new(me(), Incarnation(9), CLUSTER, own);
    let voters: Vec<_> = merged.voters().map(|(name, _)| name).collect();
    assert_eq!(voters, ["alpha", "beta"]);
}

#[test]
fn an_observer_has_the_role_of_the_rest_and_keeps_it_through_later_states() {
    let mut merged = merged();
    let rule = |name: &str, share| RoleRule { name: RoleName::new(name), share };
    let rules = vec![rule("green", Share::Count(1)), rule("cache", Share::Rest)];
    let mut given = |index, rules: &[RoleRule]| {
        let next = state(index, |state| state.policy.roles = rules.to_vec());
        let mut events = merged.hear(START, "alpha", publishes(next)).expect("valid");
        let Message::Publish { state } = message(events.remove(0)).message else { panic!() };
        state.roles.given.get(&me()).map(|given| (given.role.to_string(), given.epoch))
    };
    let first = given(1, &rules).expect("a role");
    assert_eq!(first.0, "cache");
    assert_eq!(given(2, &rules), Some(first.clone()));
    assert_eq!(given(3, &rules[..1]), None);
    assert!(given(4, &rules).expect("again").1 > first.1);
    merged.hear(START, "alpha", leads("alpha", 5)).expect("valid");
    let lease = merged.state.timing.lease;
    assert_eq!(merged.every(), lease.part(2));
    merged.beat();
    let Message::Heartbeat { seq, permit, .. } = message(merged.beat().expect("one")).message
    else {
        panic!()
    };
    let permit = permit.expect("for its role");
    assert_eq!((seq, permit.answered, permit.lasts), (2, 1, lease.times(2)));
}

#[test]
fn a_pause_keeps_the_role_of_an_observer_unless_the_role_is_removed() {
    let mut merged = merged();
    let paused = Some(Paused { until: None, reason: String::new() });
    let mut has_role = |index, paused: &Option<Paused>, name: &str, share| {
        let roles = vec![RoleRule { name: RoleName::new(name), share }];
        let next = state(index, |it| (it.policy.roles, it.paused) = (roles, paused.clone()));
        merged.hear(START, "alpha", publishes(next)).expect("valid");
        merged.state.roles.given.contains_key(&me())
    };
    assert!(has_role(1, &None, "cache", Share::Rest));
    assert!(has_role(2, &paused, "cache", Share::Count(1)), "no role moves");
    assert!(!has_role(3, &paused, "proxy", Share::Rest), "cache ends, and proxy waits");
    assert!(has_role(4, &None, "proxy", Share::Rest));
}

#[test]
fn one_member_at_a_time_says_who_is_there_and_messages_come_from_both() {
    let mut merged = merged();
    let presence = |text: &[u8]| Frame::new(kind::PRESENCE, text.to_vec());
    let from = |events: &[PeerEvent]| -> Vec<String> {
        let peers = events.iter().filter_map(|event| match event {
            PeerEvent::Received { peer, .. } => Some(peer.clone()),
            _ => None,
        });
        peers.collect()
    };
    assert_eq!(from(&merged.hear(START, "beta", presence(b"b")).expect("kept")), ["beta"]);
    assert!(merged.hear(START, "alpha", presence(b"a")).expect("kept").is_empty());
    let now = Moment::default();
    let events = merged.lost(now, "beta", "gone".to_owned());
    assert_eq!(from(&events), ["alpha"], "its view counts now");
    assert!(events.len() == 2 && is_lost(&events[1], "beta"));
    let said = Frame::new(kind::SAID, b"hello".to_vec());
    assert_eq!(from(&merged.hear(START, "alpha", said.clone()).expect("passed on")), ["alpha"]);
    assert!(merged.hear(START, "beta", said).expect("ignored").is_empty(), "it is not attached");

    // Without a connection, the members stay as they were until another one tells, or for a while.
    assert!(merged.lost(now, "alpha", "gone".to_owned()).is_empty());
    assert_eq!(merged.overdue(now), None);
    merged.attached("gamma", 3);
    let events = merged.hear(START, "gamma", presence(b"g")).expect("kept");
    assert!(from(&events) == ["gamma"] && is_lost(&events[1], "alpha"));
    assert!(merged.lost(now, "gamma", "gone".to_owned()).is_empty());
    let overdue = merged.overdue(now.plus(ALONE)).expect("alone for too long");
    assert!(is_lost(&overdue, "gamma"));
}

#[test]
fn the_view_that_takes_over_counts_an_absence_from_its_beginning() {
    let mut merged = merged();
    let absent = vec![Absence { name: "gamma".to_owned(), left: false, for_ms: Some(500) }];
    let body = PresenceReport { absent, ..PresenceReport::default() }.to_body();
    for member in ["beta", "alpha"] {
        merged.hear(START, member, Frame::new(kind::PRESENCE, body.clone())).expect("valid");
    }
    let events = merged.lost(START.plus(Span::from_secs(3_600)), "beta", "gone".to_owned());
    let PeerEvent::Received { frame, .. } = &events[0] else { panic!("the view of alpha") };
    let report = PresenceReport::of_body(&frame.body).expect("valid");
    assert_eq!(report.absent[0].for_ms, Some(3_600_500));
}

#[test]
fn a_member_that_is_cut_off_from_the_leader_does_not_say_who_is_there() {
    let mut merged = merged();
    let mut views =
        |member: &str, frame: Frame| merged.hear(START, member, frame).expect("valid").len();
    let empty = |kind| Frame::new(kind, Vec::new());
    for (member, is_viewer) in [("alpha", 1), ("beta", 0)] {
        assert_eq!(views(member, leads("gamma", 5)), 0);
        assert_eq!(views(member, empty(kind::PRESENCE)), is_viewer);
    }
    assert_eq!(views("alpha", empty(kind::NO_LEADER)), 0, "beta may be lost");
    assert_eq!(views("beta", empty(kind::ALIVE)), 1);
    assert_eq!(views("alpha", empty(kind::PRESENCE)), 0);
    assert_eq!(views("beta", empty(kind::PRESENCE)), 1);

    // Beta has not heard of the next leader, for example because it was removed.
    assert_eq!(views("alpha", leads("gamma", 5)), 0);
    assert_eq!(views("alpha", leads("delta", 6)), 1);
    assert_eq!(views("beta", empty(kind::PRESENCE)), 0);
}

/// A restart does the same, so an empty state directory must not give a lower epoch than that.
#[test]
fn the_first_epoch_of_a_role_is_above_those_of_the_members() {
    let (mut merged, last) = (merged(), Epoch(state(1, |_| {}).version.term.0 + 3));
    let rest = RoleRule { name: RoleName::new("cache"), share: Share::Rest };
    let next = state(2, |state| (state.policy.roles, state.roles.last) = (vec![rest], last));
    merged.hear(START, "alpha", publishes(next)).expect("valid");
    assert!(merged.role.is_some_and(|role| role.epoch > last));
}
