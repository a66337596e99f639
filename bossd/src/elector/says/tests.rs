//! Tests which messages count, and which members get a message.

use election::{Address, Kind, Member};

use super::*;

fn at(seconds: u64) -> Moment {
    Moment::default().plus(Span::from_secs(seconds))
}

fn said(from: &str, session: u64, number: u64) -> Said {
    Said { from: from.to_owned(), session, number, text: "hello".to_owned(), pass_on: false }
}

/// Two voters, a witness and two observers.
fn members() -> Members {
    let address = Address::Ip(([10, 0, 0, 1], 26_770).into());
    let list = [
        ("alpha", Kind::Voter),
        ("beta", Kind::Voter),
        ("gamma", Kind::Witness),
        ("delta", Kind::Observer),
        ("epsilon", Kind::Observer),
    ];
    let member = |(name, kind)| (NodeId::new(name), Member::new(address.clone(), kind, 0));
    Members::new(list.map(member)).expect("valid")
}

#[test]
fn a_message_counts_once_and_never_after_a_later_one_of_the_same_process() {
    let mut says = Says::new(7, at(0));
    let mut counts = |session, number| says.hear(at(0), &said("beta", session, number)).is_some();
    assert!(counts(1, 1) && counts(1, 3));
    assert!(!counts(1, 3) && !counts(1, 2));
    // Beta has restarted, and the last message before that is still on its way.
    assert!(counts(2, 1) && counts(1, 4) && counts(2, 2));
    assert!(!counts(2, 1) && !counts(1, 4) && !counts(2, 2));
}

#[test]
fn a_node_that_keeps_to_its_limit_is_heard_also_if_the_network_delays_its_messages() {
    let (mut sender, mut receiver) = (Says::new(7, at(0)), Says::new(8, at(0)));
    let mut on_their_way = Vec::new();
    for second in 0..60 {
        let next = || sender.next(at(second), &NodeId::new("beta"), "hello".to_owned());
        on_their_way.extend(std::iter::from_fn(next));
        if second % 5 == 4 {
            for said in on_their_way.drain(..) {
                assert_eq!(receiver.hear(at(second), &said), Some(0), "{said:?}");
            }
        }
    }
    assert_eq!(sender.number, 10 + 59);
}

#[test]
fn of_too_many_messages_the_rest_is_ignored_and_counted_for_each_sender() {
    let mut says = Says::new(7, at(0));
    let mut hear = |from: &str, second, number| says.hear(at(second), &said(from, 1, number));
    assert_eq!((1..=100).filter(|number| hear("beta", 0, *number).is_some()).count(), 20);
    assert_eq!(hear("gamma", 0, 1), Some(0));
    assert_eq!(hear("beta", 1, 101), Some(80));
    assert_eq!(hear("beta", 1, 102), None);
}

#[test]
fn only_a_member_with_a_vote_can_pass_on_the_messages_of_others() {
    let (members, me) = (members(), NodeId::new("epsilon"));
    let may = |peer: &str, from: &str| check(peer, &me, &members, &said(from, 1, 1)).is_ok();
    assert!(may("delta", "delta") && may("gamma", "delta") && may("alpha", "beta"));
    assert!(!may("delta", "alpha"), "it has no vote");
    assert!(!may("alpha", "epsilon"), "this node has not sent it");
    assert!(!may("alpha", "zeta"), "no member has this name");
    for text in ["", "a\nb", "a\u{1b}[2J", "a\u{202e}b", &"x".repeat(501)] {
        let said = Said { text: text.to_owned(), ..said("alpha", 1, 1) };
        let why = check("alpha", &me, &members, &said).expect_err(text);
        assert!(!why.contains(char::is_control), "{why:?}");
    }
}

#[test]
fn the_answer_names_who_has_got_the_message_and_who_has_not() {
    let members = members();
    let route = |me: &str, leader: Option<&str>, reach: &[(&str, Reach)]| {
        let (me, leader) = (NodeId::new(me), leader.map(NodeId::new));
        let reach = |name: &NodeId| {
            let known = reach.iter().find(|(known, _)| *known == name.as_str());
            known.map_or(Reach::Away, |(_, reach)| *reach)
        };
        Recipients::new(&members, &me, leader.as_ref(), reach).text(&me)
    };
    let (ready, old, busy) = (Reach::Ready, Reach::Old, Reach::Busy);
    assert_eq!(
        route("alpha", None, &[("beta", ready), ("gamma", ready), ("epsilon", old)]),
        "sent to beta and gamma; delta is not connected; epsilon has an older version"
    );
    assert_eq!(
        route("beta", None, &[("gamma", busy)]),
        "only beta has got it; alpha, delta and epsilon are not connected; gamma does not answer"
    );
    // The two observers have no connection to each other.
    let both = [("alpha", ready), ("gamma", ready)];
    assert_eq!(
        route("delta", Some("alpha"), &both),
        "sent to alpha and gamma; beta is not connected; alpha passes it on to other observers"
    );
    assert!(route("delta", None, &both).contains("gamma passes it on"));
    assert_eq!(
        route("delta", Some("alpha"), &[]),
        "only delta has got it; alpha, beta, epsilon and gamma are not connected"
    );
    let alone = members.iter().take(1).map(|(name, member)| (name.clone(), member.clone()));
    let (alone, me) = (Members::new(alone).expect("valid"), NodeId::new("alpha"));
    let text = Recipients::new(&alone, &me, None, |_| Reach::Away).text(&me);
    assert_eq!(text, "alpha is the only member, and has got it");
}

#[test]
fn of_many_members_only_the_first_are_named() {
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
    assert_eq!(list(&names[..1]), "a");
    assert_eq!(list(&names[..8]), "a, b, c, d, e, f, g and h");
    assert_eq!(list(&names), "a, b, c, d, e, f, g and 2 others");
}
