//! Tests when a record has a proxy, and what its answers say about the cluster state.

use std::sync::Arc;

use election::{ClusterId, ClusterState, Incarnation, Record, Span, Tag};

use super::*;
use crate::elector::store::fitness::{FitnessResult, NoVerdict};
use crate::elector::view::explain::tests::{restarted_node, snapshot};
use crate::tls::authority::Authority;
use crate::tls::authority_id;

fn beta() -> Node {
    restarted_node(ClusterState::clone(&snapshot().state))
}

fn seat() -> Seat {
    Seat::new(1, NodeId::new("gamma"), "s3:https://127.0.0.1:9/bucket/web".to_owned())
}

fn answered(id: u64, answer: StoreAnswer, origin: Origin) -> StoreResult {
    StoreResult::Answer(Answered { id, answer, origin, look_up: Span::ZERO })
}

fn verdict(unfit: Option<&str>) -> FitnessResult {
    let unfit = unfit.map(str::to_owned);
    FitnessResult {
        address: seat().address,
        checked_s: 1,
        unfit,
        is_final: false,
        typical_ms: 1,
        longest_ms: 2,
    }
}

#[test]
fn a_store_is_used_only_while_its_last_check_has_succeeded() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Recalled(None));
    assert!(seat.proxy.is_none());
    let facts = seat.report(clock::now(), None);
    assert!(facts.view.trouble.expect("a reason").contains("being checked"));
    for (result, is_used) in [
        (Err(NoVerdict::Unreachable("no answer".to_owned())), false),
        (Ok(verdict(None)), true),
        (Err(NoVerdict::Unreachable("no answer".to_owned())), true),
        (Ok(verdict(Some("two writers have won"))), false),
    ] {
        let what = format!("{result:?}");
        seat.handle(&mut node, StoreResult::Checked(result));
        assert_eq!(seat.proxy.is_some(), is_used, "{what}");
    }
    let facts = seat.report(clock::now(), None);
    assert_eq!(facts.unfit.as_deref(), Some("two writers have won"));
}

#[test]
fn a_server_does_not_count_on_credentials_that_have_expired() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(None))));
    for (end, is_over) in [("2999-01-01", false), ("2020-01-01", true), ("2999-01-01", false)] {
        let text = format!("sas = se={end}&sig=x");
        let credentials = ::store::Credentials::parse(&text, ::store::Kind::Azure).expect("valid");
        seat.handle(&mut node, StoreResult::Opened(credentials.expiry()));
        let facts = seat.report(clock::now(), None);
        assert_eq!(facts.cannot_write, is_over, "{end}");
        assert_eq!(facts.view.trouble.is_some_and(|why| why.contains("expired")), is_over, "{end}");
        assert!(seat.proxy.is_some(), "the election still tries: the clock may be wrong");
    }
}

#[test]
fn a_silent_name_server_is_named_although_the_proxy_has_given_up_before() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(None))));
    let mut now = clock::now();
    let ids = [(); 8].map(|()| {
        now = now.plus(Span::from_secs(60));
        seat.proxy.as_mut().expect("it is fit").advance(now, &mut node);
        seat.request().map(|request| request.id)
    });
    let first = ids[0].expect("a read");
    let lost = format!("store.example:443 {NO_ADDRESS}: no answer");
    for (late, shown) in [(lost.as_str(), NO_ADDRESS), ("it was reset", "no answer within")] {
        let answer = StoreAnswer::Failed { why: late.to_owned() };
        seat.handle(&mut node, answered(first, answer, Origin::Unknown));
        let trouble = seat.report(now, None).view.trouble.expect("nothing was in time");
        assert!(trouble.contains(shown), "{trouble}");
    }
}

#[test]
fn a_new_server_tries_a_write_an_hour_after_its_first_check() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Recalled(None));
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(None))));
    assert!(!seat.trial.begins(clock::now()), "the check has just written");
    assert!(seat.trial.begins(clock::now().plus(Span::from_secs(3_600))));
}

#[test]
fn a_write_is_tried_at_once_when_the_store_is_back_from_an_outage_in_which_one_failed() {
    let (mut node, mut seat) = (beta(), seat());
    let recent = FitnessResult { checked_s: clock::wall_s(), ..verdict(None) };
    seat.handle(&mut node, StoreResult::Checked(Ok(recent)));
    let mut later = clock::now();
    let mut read = |seat: &mut Seat, node: &mut Node, answer| {
        later = later.plus(Span::from_secs(60));
        seat.proxy.as_mut().expect("it is fit").advance(later, node);
        let id = seat.request().expect("a read").id;
        seat.handle(node, answered(id, answer, Origin::Unknown));
    };
    let tries = |seat: &mut Seat, node: &Node, all_are_here| {
        matches!(seat.due_work(clock::now(), node, all_are_here), Some(StoreWork::TryWrite))
    };
    let failed = StoreAnswer::Failed { why: "no route".to_owned() };
    read(&mut seat, &mut node, failed.clone());
    seat.last_write = Some(1);
    seat.handle(&mut node, answered(1, failed, Origin::Unknown));
    assert!(!tries(&mut seat, &node, true), "it could not show anything");
    read(&mut seat, &mut node, StoreAnswer::Missing);
    assert!(!tries(&mut seat, &node, false), "it could delay a failover");
    assert!(tries(&mut seat, &node, true));
    seat.handle(&mut node, StoreResult::Tried(TrialResult::MayWrite(Span::ZERO)));
    assert!(!tries(&mut seat, &node, true));
}

#[test]
fn a_late_write_is_excused_when_the_other_server_is_back_and_causes_a_trial() {
    let (mut node, mut seat) = (beta(), seat());
    let recent = FitnessResult { checked_s: clock::wall_s(), ..verdict(None) };
    seat.handle(&mut node, StoreResult::Checked(Ok(recent)));
    seat.setbacks.sent(clock::now().minus(Span::from_secs(2)), 1);
    seat.last_write = Some(1);
    let written = StoreAnswer::Swapped { tag: Tag("1".into()) };
    seat.handle(&mut node, answered(1, written, Origin::Unknown));
    assert!(seat.due_work(clock::now(), &node, false).is_none());
    assert!(seat.report(clock::now(), None).longest >= Span::from_secs(2));
    assert!(matches!(seat.due_work(clock::now(), &node, true), Some(StoreWork::TryWrite)));
    assert_eq!(seat.report(clock::now(), None).longest, Span::ZERO);
}

#[test]
fn an_old_read_without_a_record_does_not_end_the_wait_for_a_signature() {
    let (mut node, mut seat) = (beta(), seat());
    let new = authority_id(&Authority::new().certificate()).expect("an authority");
    for answer in [StoreAnswer::Missing, StoreAnswer::Failed { why: "no answer".to_owned() }] {
        seat.handle(&mut node, answered(1, answer, Origin::Unknown));
        assert!(seat.awaits_signature(new));
    }
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(Some("two writers have won")))));
    assert!(!seat.awaits_signature(new));
}

#[test]
fn a_signature_counts_only_if_it_was_asked_for_after_all_servers_had_renewed() {
    let (mut node, mut seat) = (beta(), seat());
    let id = || authority_id(&Authority::new().certificate()).expect("an authority");
    let (old, new) = (id(), id());
    let mut waits_after = |seat: &mut Seat, request, issuer| {
        let written = StoreAnswer::Swapped { tag: Tag("1".into()) };
        seat.handle(&mut node, answered(request, written, Origin::Issued(issuer)));
        seat.awaits_signature(new)
    };
    seat.signature.sent(1);
    assert!(waits_after(&mut seat, 1, new), "the wait begins only now");
    assert!(waits_after(&mut seat, 1, new), "this request was sent before");
    seat.signature.sent(2);
    assert!(waits_after(&mut seat, 2, old));
    seat.signature.sent(3);
    assert!(waits_after(&mut seat, 1, new), "this answer is late");
    assert!(!waits_after(&mut seat, 3, new));
}

#[test]
fn a_trouble_keeps_the_time_of_its_beginning_until_it_ends() {
    let mut seat = seat();
    let since = |seat: &mut Seat, trouble: Option<&str>| {
        seat.report(clock::now(), trouble.map(str::to_owned)).failing_since_s
    };
    assert_eq!(since(&mut seat, None), None, "the first check is no failure");
    let before = clock::wall_s();
    assert!(since(&mut seat, Some("403")) >= Some(before));
    seat.failing_since = Some((clock::now(), 7));
    assert_eq!(since(&mut seat, Some("503")), Some(7));
    assert_eq!(since(&mut seat, None), None);
    assert!(since(&mut seat, Some("403")) >= Some(before));
}

#[test]
fn only_a_record_that_knows_itself_keeps_the_servers_from_founding_a_cluster() {
    let (mut node, mut seat) = (beta(), seat());
    let state = snapshot().state;
    let record = |incarnation| {
        let mut state = ClusterState::clone(&state);
        let members = state.members.iter().map(|(name, member)| {
            let incarnation = Some(Incarnation(3));
            (name.clone(), election::Member { incarnation, ..member.clone() })
        });
        state.members = election::Members::new(members.collect::<Vec<_>>()).expect("valid");
        let record = Record {
            cluster: ClusterId(7),
            incarnation: Incarnation(incarnation),
            count: 1,
            nonce: 1,
            term: state.version.term,
            voted_for: None,
            promise: None,
            state: Arc::new(state),
        };
        StoreAnswer::Found { tag: Tag("1".into()), record: Box::new(record) }
    };
    let strange = |tag| StoreAnswer::Strange { tag, why: "damaged".to_owned() };
    for (answer, is_unborn) in [
        (StoreAnswer::Missing, true),
        (StoreAnswer::Failed { why: "no answer".to_owned() }, true),
        (record(3), false),
        (StoreAnswer::Changed, false),
        (record(4), true),
        (strange(None), false),
        (strange(Some(Tag("1".into()))), true),
    ] {
        let what = format!("{answer:?}");
        seat.handle(&mut node, answered(1, answer, Origin::Unknown));
        assert_eq!(seat.is_unborn, is_unborn, "{what}");
    }
}

/// The last read of the proxy may have left before a reload, with the old keys.
#[test]
fn a_trial_that_cannot_read_makes_the_proxy_read_again() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(None))));
    let asks = |seat: &mut Seat, node: &mut Node| {
        seat.proxy.as_mut().expect("the store is good").advance(clock::now(), node);
        seat.request()
    };
    let first = asks(&mut seat, &mut node).expect("a first read");
    seat.handle(&mut node, answered(first.id, StoreAnswer::Missing, Origin::Unknown));
    seat.handle(&mut node, StoreResult::Tried(TrialResult::CannotRead));
    assert!(asks(&mut seat, &mut node).is_some());
}

#[test]
fn the_status_does_not_blame_the_store_for_a_slow_name_server() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(None))));
    seat.proxy.as_mut().expect("the store is good").advance(clock::now(), &mut node);
    let id = seat.request().expect("a first read").id;
    // The request has waited for nothing else.
    let (answer, origin, look_up) = (StoreAnswer::Missing, Origin::Unknown, Span::from_secs(3_600));
    seat.handle(&mut node, StoreResult::Answer(Answered { id, answer, origin, look_up }));
    let facts = seat.report(clock::now(), None);
    assert!(facts.view.answered.is_some());
    assert_eq!((facts.took, facts.longest), (Span::ZERO, Span::ZERO));
}

#[test]
fn the_weekly_check_waits_for_a_trial_that_writes_its_object() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Recalled(Some(verdict(None))));
    assert!(matches!(seat.due_work(clock::now(), &node, false), Some(StoreWork::TryWrite)));
    assert!(seat.due_work(clock::now(), &node, true).is_none());
    seat.handle(&mut node, StoreResult::Tried(TrialResult::MayWrite(Span::ZERO)));
    assert!(matches!(seat.due_work(clock::now(), &node, true), Some(StoreWork::Check { .. })));
}

#[test]
fn the_loss_of_the_other_server_stops_only_the_check_of_a_store_that_has_its_vote() {
    for (last, stops) in
        [(Some(verdict(None)), true), (Some(verdict(Some("it forgets"))), false), (None, false)]
    {
        let (mut node, mut seat, what) = (beta(), seat(), format!("{last:?}"));
        seat.handle(&mut node, StoreResult::Recalled(last));
        let Some(StoreWork::Check { stop }) = seat.due_work(clock::now(), &node, true) else {
            panic!("no check after {what}");
        };
        for (all_are_here, is_stopped) in [(true, false), (false, stops), (true, stops)] {
            assert!(seat.due_work(clock::now(), &node, all_are_here).is_none());
            assert_eq!(stop.load(Ordering::Relaxed), is_stopped, "{what}");
        }
    }
}

/// The follower has read the record between the first two writes of the leader.
#[test]
fn a_record_with_a_vote_is_probed_although_it_did_not_know_itself_when_it_was_read() {
    let (mut node, mut seat) = (beta(), seat());
    seat.handle(&mut node, StoreResult::Checked(Ok(verdict(None))));
    seat.is_unborn = true;
    let later = clock::now().plus(Span::from_secs(2));
    assert!(seat.due_work(later, &node, true).is_none());
    node.handle_connected(later, &seat.store, Incarnation(3));
    let work = seat.due_work(later, &node, true);
    assert!(matches!(work, Some(StoreWork::Probe { with_record: true })));
}
