use super::*;
use crate::executor_messages::Marker;

const D: Span = Span::from_millis(800);
const GRACEFUL: Span = Span::from_secs(30);
/// The part of D that is reserved for killing the hooks.
const RESERVE: Span = Span::from_millis(50);

fn at(ms: u64) -> Moment {
    Moment::default().plus(Span::from_millis(ms))
}

/// Returns the deadlines of the urgent demote and of the escalation after it.
fn budget(executor: &mut Executor) -> (Moment, Moment) {
    let end = executor.emergency_end().expect("it lets go at once");
    let mut orders = std::iter::from_fn(|| executor.next_order());
    let hooks = orders.find_map(|order| match order {
        Order::Demote { limit, urgent: true, .. } => Some(limit),
        _ => None,
    });
    (hooks.expect("a demote"), end)
}

fn started(now: Moment, escalation: Span) -> Executor {
    let marker = Marker::Acting { epoch: Epoch(7), fence: D };
    Executor::start(now, marker, None, D, escalation, GRACEFUL)
}

/// An executor that acts under a permit until 1 s.
fn acting(escalation: Span) -> Executor {
    let idle = Marker::Idle { epoch: Epoch(1) };
    let mut executor = Executor::start(at(0), idle, None, D, escalation, GRACEFUL);
    executor.handle_permit(at(10), Permit { epoch: Epoch(7), until: at(1_000), fence: D });
    executor.handle_promoted(at(20), true);
    executor
}

#[test]
fn the_clean_up_after_a_dead_process_has_the_rest_of_the_fence_window() {
    let escalation = Span::from_millis(300);
    let now = at(10_000);
    let (hooks, end) = budget(&mut started(now, escalation));
    // A third for the watchdog, and the reserve for the kill.
    let left = D.minus(D.part(3)).minus(RESERVE);
    assert_eq!(end, now.plus(left));
    assert_eq!(hooks, end.minus(escalation).minus(RESERVE));
    // Without an escalation the hooks are not ended early, but an alarm reports that they are late.
    let mut alone = started(now, Span::ZERO);
    let (hooks, end) = budget(&mut alone);
    assert_eq!((hooks, end), (now.plus(D.minus(RESERVE)), now.plus(D)));
    assert_eq!(alone.wake(), Some(now.plus(left)), "for the alarm");
}

#[test]
fn a_wait_before_the_clean_up_counts_against_the_fence_window() {
    let escalation = Span::from_millis(100);
    let marker = Marker::Acting { epoch: Epoch(7), fence: D };
    let now = at(10_000);
    let left = D.minus(D.part(3)).minus(RESERVE);
    let after = |waited: Span| {
        let late = Lateness { waited, fence_end: None };
        budget(&mut Executor::start_late(now, late, marker, None, D, escalation, GRACEFUL))
    };
    let waited = left.part(2);
    let (hooks, end) = after(waited);
    assert_eq!(end, now.plus(left.minus(waited)));
    assert!(!hooks.over_when_either(now) && hooks.plus(RESERVE).over_when_either(end));
    // D is over, so it counts from now on, as after a suspend.
    assert_eq!(after(left), (now.plus(D.minus(escalation).minus(RESERVE)), now.plus(D)));
}

#[test]
fn a_clean_up_during_an_urgent_demote_has_only_the_rest_of_its_fence_window() {
    let (now, escalation) = (at(10_000), Span::from_millis(100));
    let end_with = |end: Moment| {
        let marker = Marker::Acting { epoch: Epoch(7), fence: D };
        let late = Lateness { waited: Span::ZERO, fence_end: Some(end) };
        budget(&mut Executor::start_late(now, late, marker, None, D, escalation, GRACEFUL)).1
    };
    let estimate = budget(&mut started(now, escalation)).1;
    assert_eq!(end_with(now.plus(D.part(4))), now.plus(D.part(4)));
    assert_eq!(end_with(now.plus(D)), estimate, "never more than that");
    assert_eq!(end_with(now.minus(D.part(4))), now.plus(RESERVE), "the escalation is overdue");
    assert_eq!(end_with(now.minus(D)), estimate, "that demote is long over");
}

#[test]
fn a_long_escalation_leaves_the_hooks_a_quarter_of_the_time() {
    let escalation = Span::from_millis(500);
    let now = at(10_000);
    let (hooks, end) = budget(&mut started(now, escalation));
    let left = D.minus(D.part(3)).minus(RESERVE);
    assert_eq!((hooks, end), (now.plus(left.part(4)), now.plus(left)));
}

#[test]
fn a_demote_that_begins_after_the_fence_window_gets_a_whole_window() {
    let escalation = Span::from_millis(300);
    let mut executor = acting(escalation);
    let woken = at(60_000);
    executor.handle_timeout(woken);
    let (hooks, end) = budget(&mut executor);
    assert_eq!(end, woken.plus(D));
    assert_eq!(hooks, end.minus(escalation).minus(RESERVE));
    executor.handle_timeout(woken);
    let told = std::iter::from_fn(|| executor.next_order());
    assert!(
        told.into_iter().any(|order| matches!(order, Order::Alarm(ExecutorAlarm::FenceOverrun(_))))
    );
}

#[test]
fn a_permit_that_runs_out_is_told_from_one_that_is_extended_or_revoked() {
    let executor = acting(Span::ZERO);
    assert_eq!(executor.runs_out(at(999)), None);
    assert_eq!(executor.runs_out(at(1_000)).map(|permit| permit.epoch), Some(Epoch(7)));
    let mut extended = acting(Span::ZERO);
    extended.handle_extend(at(900), Epoch(7), at(1_900));
    assert_eq!(extended.runs_out(at(1_000)), None);
    let mut revoked = acting(Span::ZERO);
    revoked.handle_revoke(at(999), Epoch(7));
    assert_eq!(revoked.runs_out(at(1_000)), None);
}

#[test]
fn a_demote_that_succeeds_in_the_turn_in_which_its_permit_ends_is_not_repeated() {
    let mut executor = acting(Span::ZERO);
    executor.handle_demote(at(900), Epoch(7));
    while executor.next_order().is_some() {}
    executor.handle_timeout(at(1_000));
    executor.handle_demoted(at(1_000), true);
    let orders: Vec<_> = std::iter::from_fn(|| executor.next_order()).collect();
    let demotes = orders.iter().any(|order| matches!(order, Order::Demote { .. }));
    assert!(!demotes && orders.ends_with(&[Order::Idle { last: Epoch(7) }]), "{orders:?}");
}

#[test]
fn a_declaration_by_hand_counts_only_for_the_epoch_whose_demote_has_failed() {
    let mut executor = acting(Span::ZERO);
    executor.handle_let_go_by_hand(Epoch(7));
    assert_eq!(executor.stuck_epoch(), None);
    executor.handle_revoke(at(900), Epoch(7));
    executor.handle_let_go_by_hand(Epoch(7));
    assert!(!executor.is_idle(), "the first demote still runs");
    executor.handle_demoted(at(2_000), false);
    executor.handle_escalated(at(2_000), false);
    assert_eq!(executor.stuck_epoch(), Some(Epoch(7)));
    executor.handle_let_go_by_hand(Epoch(6));
    assert!(!executor.is_idle(), "it was about an earlier epoch");
    executor.handle_let_go_by_hand(Epoch(7));
    assert!(executor.is_idle());
}

#[test]
fn retries_after_the_fence_window_come_each_second_and_then_slower() {
    let pauses = [1, 10, 11, 12, 15, 16, u32::MAX].map(work::pause_after);
    assert_eq!(pauses, [1, 1, 2, 4, 32, 60, 60].map(Span::from_secs));
}
