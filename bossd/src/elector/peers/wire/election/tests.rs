//! Tests that each message is the same after decoding, or is refused.

use election::{
    ClusterState, Kind, Member, Members, Phase, Policy, Profile, RoleFacts, RolePermit, Timing,
    Version, VoteKind,
};

use super::*;

fn sender() -> FrameSender {
    let node = NodeId::new("alpha");
    FrameSender { cluster: ClusterId(7), node, incarnation: Incarnation(u128::MAX - 3) }
}

fn every_message() -> Vec<Message> {
    let version = Version { term: Term(9), index: 4 };
    let member = Member {
        incarnation: Some(Incarnation(5)),
        ..Member::new(election::Address::Host("alpha.example".into(), 26770), Kind::Voter, 0)
    };
    let members = Members::new([(NodeId::new("alpha"), member)]).expect("valid");
    let state = ClusterState::unborn(members, Timing::of(Profile::Lan), Policy::default());
    let refusal = Refusal::Promise { to: Some(NodeId::new("beta")), left: Span::from_millis(3) };
    let handover = VoteKind::Handover {
        from: NodeId::new("beta"),
        incarnation: Incarnation(8),
        term: Term(8),
    };
    vec![
        Message::PreVote { proposed: Term(10), version, attempt: 3, rank: 1 },
        Message::PreVoteReply {
            attempt: 3,
            refusal: Some(refusal),
            version,
            better: Some(NodeId::new("beta")),
            promise_left: Span::from_millis(3),
        },
        Message::Vote { version, kind: handover },
        Message::VoteReply { vote: Term(10), refusal: Some(Refusal::OldVersion(version)) },
        Message::Heartbeat {
            seq: 1,
            version,
            promise: Span::from_millis(410),
            phase: Phase::Boss,
            epoch: Some(Epoch(9)),
            permit: None,
        },
        Message::Heartbeat {
            seq: u64::MAX,
            version,
            promise: Span::from_millis(410),
            phase: Phase::Waiting,
            epoch: None,
            permit: Some(RolePermit {
                epoch: Epoch(u64::MAX),
                answered: u64::MAX,
                lasts: Span::from_millis(800),
                fence: Some(Span::from_millis(50)),
            }),
        },
        Message::HeartbeatReply { seq: Some(1), version, facts: Facts::default() },
        Message::HeartbeatReply {
            seq: Some(1),
            version,
            facts: Facts { role: Some(RoleFacts { active: Some(Epoch(9)) }), ..Facts::default() },
        },
        Message::Publish { state: Arc::new(state) },
        Message::PublishReply { version },
        Message::TakeOver { version, window: Span::from_millis(813) },
        Message::Released { epoch: Epoch(9), term: Term(9) },
        Message::Confirmed {
            node: NodeId::new("beta"),
            incarnation: Incarnation(2),
            term: Term(9),
        },
    ]
}

#[test]
fn every_message_is_decoded_as_it_was_encoded() {
    for message in every_message() {
        let FrameSender { cluster, node, incarnation } = sender();
        let envelope = Envelope { cluster, from: node, incarnation, term: Term(10), message };
        let frame = encode(&envelope);
        assert_eq!(decode_election(&frame, sender()), Ok(envelope));
    }
}

#[test]
fn a_message_carries_extensions_and_is_understood_without_them() {
    let extensions = Extensions::from([(7, vec![1, 2])]);
    let body = Released { epoch: 9, term: 8 };
    let sent = frame(kind::RELEASED, Term(10), body, &extensions);
    let released = Message::Released { epoch: Epoch(9), term: Term(8) };
    let reader = |Released { .. }, found: &Extensions| {
        assert_eq!(found, &extensions);
        Ok(released.clone())
    };
    assert_eq!(read(&sent.body, reader), Ok((Term(10), released.clone())));
    // A version that does not know the extension.
    assert_eq!(decode_election(&sent, sender()).map(|envelope| envelope.message), Ok(released));
}

#[test]
fn a_heartbeat_fits_a_datagram_many_times_over() {
    for message in every_message().into_iter().filter(Message::is_datagram) {
        let FrameSender { cluster, node, incarnation } = sender();
        let term = Term(u64::MAX);
        let frame = encode(&Envelope { cluster, from: node, incarnation, term, message });
        assert!(frame.body.len() < 100, "{} bytes", frame.body.len());
    }
}

#[test]
fn garbage_and_truncated_bodies_are_refused() {
    for message in every_message() {
        let FrameSender { cluster, node, incarnation } = sender();
        let envelope = Envelope { cluster, from: node, incarnation, term: Term(10), message };
        let mut frame = encode(&envelope);
        frame.body.pop();
        assert!(decode_election(&frame, sender()).is_err(), "kind {}", frame.kind);
    }
    let unknown = Frame::new(999, vec![1, 2, 3]);
    assert_eq!(decode_election(&unknown, sender()), Err(SchemaError::UnknownKind(999)));
}

fn decoded(message: Message, term: u64) -> Result<Envelope, SchemaError> {
    let FrameSender { cluster, node, incarnation } = sender();
    let term = Term(term);
    let frame = encode(&Envelope { cluster, from: node, incarnation, term, message });
    decode_election(&frame, sender())
}

fn published(change: impl FnOnce(&mut ClusterState)) -> Result<Envelope, SchemaError> {
    let state = every_message().into_iter().find_map(|message| match message {
        Message::Publish { state } => Some(state),
        _ => None,
    });
    let mut state = state.expect("one is a Publish").as_ref().clone();
    state.version = Version { term: Term(9), index: 4 };
    change(&mut state);
    decoded(Message::Publish { state: Arc::new(state) }, 10)
}

#[test]
fn a_promise_above_the_limit_is_refused() {
    let heartbeat = |promise| Message::Heartbeat {
        seq: 1,
        version: Version::default(),
        promise,
        phase: Phase::Idle,
        epoch: None,
        permit: None,
    };
    assert!(decoded(heartbeat(LONGEST_PROMISE), 10).is_ok());
    let longer = LONGEST_PROMISE.plus(Span::from_nanos(1));
    assert!(decoded(heartbeat(longer), 10).is_err());
}

#[test]
fn a_state_that_would_stop_the_cluster_for_good_is_refused() {
    use election::{Claim, Drained, Held, HoldOff, HoldOffCause};
    let (alpha, long) = (NodeId::new("alpha"), Span::from_secs(3_600));
    let held = |epoch, fence| {
        let (node, incarnation) = (NodeId::new("alpha"), Incarnation(5));
        Claim::Held(Held { node, incarnation, epoch: Epoch(epoch), fence, rho_ppm: 5_000 })
    };
    assert!(published(|_| {}).is_ok());
    assert!(published(|state| state.claim = held(9, Span::from_millis(800))).is_ok());
    assert!(published(|state| state.claim = held(9, long)).is_err(), "a fence window of an hour");
    assert!(published(|state| state.claim = held(9, Span::ZERO)).is_err(), "no fence window");
    assert!(published(|state| state.claim = held(10, long)).is_err(), "an epoch to come");
    assert!(published(|state| state.version.term = Term(11)).is_err(), "a term to come");
    assert!(published(|state| state.version.index = u64::MAX).is_err(), "no index after it");
    assert!(published(|state| state.timing.slot = long).is_err(), "a slot of an hour");
    let hold_off =
        HoldOff { failures: 1, span: long, cause: HoldOffCause::Resigned, begun: 1, ended: false };
    let insert = |state: &mut ClusterState| {
        state.hold_offs.insert(alpha.clone(), hold_off);
    };
    assert!(published(insert).is_err(), "a hold-off of an hour");
    for reason in ["a".repeat(100_000), "a\u{0}".to_owned()] {
        let drained = published(|state| {
            let mut members: Vec<_> =
                state.members.iter().map(|(name, m)| (name.clone(), m.clone())).collect();
            members[0].1.drained = Some(Drained { until: None, reason });
            state.members = Members::new(members).expect("valid");
        });
        assert!(drained.is_err(), "a reason that the state file has no room for");
    }
}

#[test]
fn a_history_with_an_epoch_that_no_boss_can_have_yet_is_refused() {
    use election::{Cause, HistoryEntry};
    let with = |epoch| {
        published(|state| {
            let (epoch, node) = (Epoch(epoch), NodeId::new("alpha"));
            state.history = vec![HistoryEntry { epoch, node, cause: Cause::Elected }];
        })
    };
    assert!(with(9).is_ok(), "the term of the version");
    for epoch in [10, u64::MAX] {
        let refused = with(epoch).expect_err("a later epoch");
        assert_eq!(refused.to_string(), format!("an epoch in the history cannot be {epoch}"));
    }
}

#[test]
fn an_address_can_be_published_again_unchanged() {
    let at = |text: &str| {
        published(|state| {
            let mut members: Vec<_> =
                state.members.iter().map(|(name, m)| (name.clone(), m.clone())).collect();
            members[0].1.address = election::Address::Host(text.to_owned(), 26770);
            state.members = Members::new(members).expect("valid");
        })
    };
    assert!(at("alpha.example").is_ok());
    assert!(at("10.0.0.1").is_ok_and(|envelope| matches!(envelope.message,
        Message::Publish { state } if state.members.iter().all(|(_, member)|
            matches!(member.address, election::Address::Ip(_))))));
    assert!(at("10.0.0.1:+1").is_err() && at("").is_err(), "not as this release writes it");
    // The port as text. A port that no `Address` is written with could not be passed on.
    let mut frame = encode(&at("alpha.example").expect("valid"));
    let port = frame.body.windows(6).position(|w| w == b":26770").expect("the port");
    frame.body[port + 1] = b'+';
    assert!(decode_election(&frame, sender()).is_err(), "a port with a sign");
}
