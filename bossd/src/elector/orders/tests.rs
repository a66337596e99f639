//! Tests that each answer reaches the command that it belongs to.

use std::sync::Arc;

use control::interface::{MAX_FOR_S, MAX_REASON};
use election::{
    ClusterId, Command, Criterion, Drained, Incarnation, Kind, Member, Paused, Policy, Profile,
    RoleName, RoleRule, Settings, Share, Term, Timing, WhenAllFail,
};

use super::order::{KINDS, kind_of};
use super::*;
use crate::elector::peers::wire::{FrameSender, Received, decode};
use crate::state::SettingsDoc;

fn waiting_for(
    forwards: &mut Forwards,
    leader: &str,
) -> (u64, oneshot::Receiver<Result<Done, Refusal>>) {
    let (reply, answer) = oneshot::channel();
    forwards.next += 1;
    let leader = NodeId::new(leader);
    forwards.waiting.insert(forwards.next, PendingCommand::Leader { reply, leader });
    (forwards.next, answer)
}

fn done(id: u64) -> CommandReport {
    CommandReport::new(id, Ok(Done { text: "done".to_owned(), undo: None, epoch: Some(3) }))
}

#[test]
fn an_answer_counts_only_from_the_leader_that_was_asked() {
    let mut forwards = Forwards::new(7);
    let (id, mut answer) = waiting_for(&mut forwards, "alpha");
    forwards.take_report("beta", done(id));
    forwards.take_report("alpha", done(id + 1));
    assert!(answer.try_recv().is_err(), "the leader has not answered");
    forwards.take_report("alpha", done(id));
    assert!(answer.try_recv().expect("answered").is_ok());
    forwards.take_report("alpha", done(id));
}

#[test]
fn a_report_does_not_answer_a_command_that_waits_for_the_own_core() {
    let mut forwards = Forwards::new(7);
    let done_here = Done { text: String::new(), undo: None, epoch: None };
    let peer = PendingCommand::Peer { node: "beta".to_owned(), id: 1, done: done_here };
    forwards.waiting.insert(5, peer);
    forwards.take_report("gamma", done(5));
    assert!(forwards.waiting.contains_key(&5));
}

#[test]
fn a_forwarded_command_fails_at_once_if_its_leader_is_lost() {
    let mut forwards = Forwards::new(7);
    let (_, mut of_alpha) = waiting_for(&mut forwards, "alpha");
    let (id, mut of_beta) = waiting_for(&mut forwards, "beta");
    forwards.lost(&NodeId::new("alpha"));
    let told = of_alpha.try_recv().expect("told").expect_err("no result");
    assert_eq!(told.kind, RefusalKind::TryAgain);
    assert!(told.text.contains("leader alpha") && told.text.contains("try again"), "{told}");
    assert!(of_beta.try_recv().is_err(), "beta may still answer");
    forwards.take_report("beta", done(id));
    assert!(of_beta.try_recv().expect("answered").is_ok());
}

#[test]
fn ids_differ_between_processes_and_cannot_overflow() {
    assert_ne!(Forwards::new(1 << 40).next, Forwards::new(1 << 50).next);
    assert!(Forwards::new(u64::MAX).next <= u64::MAX / 2);
}

#[test]
fn too_many_and_abandoned_commands_are_forgotten() {
    let mut forwards = Forwards::new(7);
    let (abandoned, answer) = waiting_for(&mut forwards, "alpha");
    drop(answer);
    let answers: Vec<_> = (0..UNDER_WAY + 5).map(|_| waiting_for(&mut forwards, "alpha")).collect();
    forwards.remove_abandoned();
    assert!(!forwards.waiting.contains_key(&abandoned));
    assert!(forwards.waiting.len() < UNDER_WAY);
    let (newest, _) = answers.last().expect("some");
    assert!(forwards.waiting.contains_key(newest), "the oldest go first");
}

#[test]
fn an_invalid_reason_is_refused_before_it_is_published() {
    let drain = |reason| ClusterCommand::Drain {
        node: "beta".to_owned(),
        reason,
        force: false,
        for_s: None,
    };
    let pause = |reason| ClusterCommand::Pause { reason, for_s: None };
    for reason in ["a".repeat(MAX_REASON + 1), "a\u{1b}[2J".to_owned()] {
        assert!(core_command(&drain(reason.clone()), 0).is_err());
        assert!(core_command(&pause(reason), 0).is_err());
    }
    assert!(core_command(&drain("new kernel".to_owned()), 0).is_ok());
    assert!(core_command(&pause("new kernel".to_owned()), 0).is_ok());
    assert!(
        core_command(&ClusterCommand::Switchover { to: "no such/name".to_owned() }, 0).is_err()
    );
}

#[test]
fn the_end_of_a_duration_is_set_by_the_leaders_wall_clock_within_limits() {
    let end = |for_s| match core_command(
        &ClusterCommand::Pause { reason: String::new(), for_s },
        5_000,
    ) {
        Ok(Command::Pause { until, .. }) => Ok(until),
        other => Err(other),
    };
    assert_eq!(end(None), Ok(None));
    assert_eq!(end(Some(1)), Ok(Some(5_001)));
    assert_eq!(end(Some(MAX_FOR_S)), Ok(Some(5_000 + MAX_FOR_S)));
    assert!(end(Some(0)).is_err() && end(Some(MAX_FOR_S + 1)).is_err());
    let node = "beta".to_owned();
    let drain = ClusterCommand::Drain { node, reason: String::new(), force: false, for_s: Some(7) };
    assert!(matches!(core_command(&drain, 5_000), Ok(Command::Drain { until: Some(5_007), .. })));
}

#[test]
fn only_commands_for_the_own_core_count_as_waiting_for_it() {
    let mut forwards = Forwards::new(7);
    let _reply = waiting_for(&mut forwards, "alpha");
    assert!(!forwards.is_waiting_for_core(), "another node's core has it");
    for waiting in [
        PendingCommand::Internal,
        PendingCommand::Peer { node: "b".into(), id: 1, done: Done::default() },
    ] {
        forwards.waiting.insert(1, waiting);
        assert!(forwards.is_waiting_for_core());
        forwards.waiting.remove(&1);
    }
}

#[test]
fn settings_that_the_first_release_does_not_know_are_forwarded_too() {
    let settings = Settings {
        timing: Timing::of(Profile::Lan),
        policy: Policy {
            prefer: vec![Criterion::Priority, Criterion::Script],
            script: Some("/usr/bin/lag".to_owned()),
            when_all_fail: WhenAllFail::Release,
            roles: vec![RoleRule { name: RoleName::new("green"), share: Share::Rest }],
            ..Policy::default()
        },
        priorities: BTreeMap::new(),
    };
    let command = ClusterCommand::Apply { settings: SettingsDoc::from(&settings) };
    let frame = Frame::new(kind::COMMAND, ForwardedOrder { id: 7, command, uid: 0 }.to_body());
    let node = NodeId::new("beta");
    let sender = FrameSender { cluster: ClusterId(1), node, incarnation: Incarnation(2) };
    let Ok(Received::Command(order)) = decode(&frame, sender) else { panic!("no command") };
    assert_eq!(core_command(&order.command, 0), Ok(Command::Apply(Box::new(settings))));
    // The first release ignores the extension.
    let first: ForwardedOrder = postcard::from_bytes(&frame.body).expect("readable");
    let Ok(Command::Apply(known)) = core_command(&first.command, 0) else { panic!("no settings") };
    assert_eq!((known.policy.prefer, known.policy.script), (vec![Criterion::Priority], None));
}

#[test]
fn a_refusal_keeps_its_kind_over_the_wire() {
    for kind in KINDS {
        let number = KINDS.iter().position(|known| *known == kind).expect("known");
        assert_eq!(kind_of(u8::try_from(number).expect("few")), kind);
    }
    assert_eq!(kind_of(200), RefusalKind::Refused);
}

#[test]
fn the_answer_to_a_new_cluster_names_what_the_operator_still_has_to_do() {
    let mut before = crate::elector::view::explain::tests::snapshot();
    let answer = |before: &_| order::done(&Command::FoundAnew { least: Term(1) }, before).text;
    let plain = answer(&before);
    assert!(plain.contains("when a fence window is over. To add"), "{plain}");

    let state = Arc::make_mut(&mut before.state);
    state.paused = Some(Paused { until: None, reason: String::new() });
    let own = state.members.find(&before.me).expect("a member").clone();
    let drained = Some(Drained { until: None, reason: String::new() });
    let own = Member { drained, kind: Kind::Observer, ..own };
    state.members = state.members.with(&before.me, Some(own)).expect("a valid list");
    let told = answer(&before);
    assert!(told.contains("after `bossctl undrain beta` and `bossctl resume`."), "{told}");
    assert!(told.contains("It had no vote"), "{told}");
}
