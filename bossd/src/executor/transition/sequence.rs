//! Runs the calls of a plan one after the other, each within its time, and reports the results. It
//! neither plans them nor decides what follows: the caller demotes after a failed promote.

use std::cell::Cell;

use election::{Moment, Span};
use tokio::sync::watch;

use super::cuts::{cut_by, demote_cut, share};
use super::outcome::{Cut, HookOutcome, Step};
use super::pipes;
use crate::clock::now;
use crate::executor::runner::Runner;
use crate::hooks::directory::{Hook, HookKind};
use crate::hooks::plan::{Call, HookEvent};
use crate::journal;

/// The progress of a promote. The caller holds it, so that it remains even if the promote is
/// dropped midway.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StepLog {
    started: Vec<Hook>,
    steps: Vec<Step>,
}

impl StepLog {
    /// Returns the hooks whose turn came, in their order, however they ended: a demote must reverse
    /// them. A hook that could not be started is not one of them.
    pub fn started(&self) -> &[Hook] {
        &self.started
    }

    /// Returns the calls that have ended, in their order.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PromoteOutcome {
    /// The hooks to demote later, including the one that failed if it ran.
    pub started: Vec<Hook>,
    pub result: PromoteResult,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PromoteResult {
    Ok,
    /// This hook failed. Those after it did not run.
    Failed(Step),
    /// The promote was cancelled while this hook ran, or between two hooks (`None`).
    Cancelled(Option<Step>),
    /// The permit was over when the next hook's turn came.
    PermitOver,
}

/// How long a demote may take. This may change while the demote runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DemoteLimit {
    /// Reached as soon as either clock has reached it.
    pub deadline: Moment,
    /// The hooks share the time, so that one that hangs leaves the others theirs.
    pub urgent: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DemoteOutcome {
    /// One step per hook, in the order in which they ran.
    pub steps: Vec<Step>,
    /// Processes of earlier hooks that have survived SIGKILL.
    pub left: Vec<i32>,
    pub took: Span,
}

impl DemoteOutcome {
    /// Returns whether every hook succeeded.
    pub fn all_ok(&self) -> bool {
        self.steps.iter().all(|step| step.outcome.is_done())
    }

    /// Returns whether a hook was killed or did not run because the time was over.
    pub fn timed_out(&self) -> bool {
        self.steps.iter().any(|step| step.outcome.ran_out_of_time())
    }
}

/// Runs promote hooks until one fails. Each has `timeout`. Before each, `may_act` tells whether the
/// permit is still valid. When `cancel` becomes true or its sender is dropped, the running hook is
/// killed at once with its process tree.
pub async fn run_promote(
    runner: &Runner,
    calls: &[Call],
    timeout: Span,
    mut may_act: impl FnMut() -> bool,
    mut cancel: watch::Receiver<bool>,
    log: &mut StepLog,
) -> PromoteOutcome {
    runner.promote_begins();
    let mut result = PromoteResult::Ok;
    for (index, call) in calls.iter().enumerate() {
        if *cancel.borrow() || cancel.has_changed().is_err() {
            result = PromoteResult::Cancelled(None);
        } else if !may_act() {
            result = PromoteResult::PermitOver;
        } else {
            log.started.push(call.hook.clone());
            // After the last promote hook, the next call is that hook's demote, which may be
            // urgent.
            let (earlier, later) = calls.split_at(index + 1);
            let next = later
                .iter()
                .find(|it| is_program(it))
                .or(earlier.iter().rfind(|it| is_program(it)));
            runner.expect(next);
            let cut = cut_by(now().plus(timeout), &mut cancel);
            let call = call.limited(false, timeout.as_millis());
            let step = run_call(runner, &call, &mut may_act, cut).await;
            if matches!(step.outcome, HookOutcome::NotStarted(_)) {
                log.started.pop();
            }
            log.steps.push(step.clone());
            result = match step.outcome {
                HookOutcome::Done => continue,
                HookOutcome::Killed(Cut::Cancelled) => PromoteResult::Cancelled(Some(step)),
                _ => PromoteResult::Failed(step),
            };
        }
        break;
    }
    PromoteOutcome { started: log.started.clone(), result }
}

/// Runs all demote hooks, even if some fail. In a graceful demote each has until the deadline. In
/// an urgent one each has an equal share of the remaining time, and what one does not use is left
/// to those after it. `limit` may become shorter or urgent at any time, also for the running hook.
/// A hook whose turn has not come by the deadline is reported as not run.
///
/// If the demote becomes urgent midway and a hook fails, the caller calls each hook once more. Time
/// for that is reserved; otherwise a hook that was called without urgency would use up all of it.
/// The hook for boss.target can be repeated quickly, so it is cut off at once.
///
/// Processes that promote hooks left running are ended after the last hook, because they must not
/// run beside the next boss. If a planned demote has failed, this is left to the urgent one that
/// follows, whose hooks may still stop them in order.
pub async fn run_demote(
    runner: &Runner,
    calls: &[Call],
    limit: watch::Receiver<DemoteLimit>,
) -> DemoteOutcome {
    demote(runner, calls, limit, None, tell).await
}

/// Does the same without a log line for each hook, after a demote that has failed.
///
/// X7: no urgent demote follows one that is repeated after the fence window, so each further hook gets
/// `timeout` anew. Otherwise a hook that always hangs would keep the effects of the others active.
pub async fn run_demote_again(
    runner: &Runner,
    calls: &[Call],
    limit: watch::Receiver<DemoteLimit>,
    timeout: Span,
) -> DemoteOutcome {
    demote(runner, calls, limit, Some(timeout), |_, _| {}).await
}

async fn demote(
    runner: &Runner,
    calls: &[Call],
    mut limit: watch::Receiver<DemoteLimit>,
    for_each_further: Option<Span>,
    tell: fn(&Call, &Step),
) -> DemoteOutcome {
    let begun = now();
    let mut steps = Vec::with_capacity(calls.len());
    let began_urgent = limit.borrow().urgent;
    let has = limit.borrow().deadline.left_until_either(begun);
    let mut left = runner.demote_begins(has).await;
    for (index, call) in calls.iter().enumerate() {
        if let Some(time) = for_each_further.filter(|_| index > 0 && !limit.borrow().urgent) {
            // The permit machine does not change the limit of such an attempt.
            (_, limit) = watch::channel(DemoteLimit { deadline: now().plus(time), urgent: false });
        }
        let again = if began_urgent { 0 } else { calls.len() };
        let hooks_left = u64::try_from(calls.len() - index + again).expect("few hooks");
        runner.expect(calls[index + 1..].iter().find(|it| is_program(it)));
        let (call, step) = demote_one(runner, call, hooks_left, &mut limit).await;
        tell(&call, &step);
        steps.push(step);
    }
    let is_urgent = limit.borrow().urgent;
    if is_urgent || steps.iter().all(|step| step.outcome.is_done()) {
        let transition = calls.first().map_or("", |call| call.facts.transition.as_str());
        let cut = async {
            if !is_urgent {
                demote_cut(&mut limit, 1, || false).await;
            }
        };
        left.extend(runner.end_work(transition, cut).await);
    }
    DemoteOutcome { steps, left, took: begun.elapsed(now()) }
}

/// Calls the first of `hooks_left` within its time. If the demote becomes urgent before the hook
/// has begun, the hook is called anew, because an urgent call does not wait for systemd.
async fn demote_one(
    runner: &Runner,
    call: &Call,
    hooks_left: u64,
    limit: &mut watch::Receiver<DemoteLimit>,
) -> (Call, Step) {
    loop {
        let current = *limit.borrow();
        if current.deadline.over_when_either(now()) {
            return not_run(call.limited(current.urgent, 0));
        }
        let time = share(current, hooks_left).left_until_either(now());
        let call = call.limited(current.urgent, time.as_millis());
        let is_target = matches!(call.hook.kind, HookKind::Target(_));
        let has_begun = Cell::new(false);
        let waits = || current.urgent || has_begun.get() && !is_target;
        let cut = demote_cut(limit, hooks_left, waits);
        // A demote is always permitted.
        let mut may_begin = || {
            has_begun.set(true);
            true
        };
        let step = run_silently(runner, &call, &mut may_begin, cut).await;
        if has_begun.get() || current.urgent || !limit.borrow().urgent {
            return (call, step);
        }
    }
}

/// Runs hooks whose outcome decides nothing (follow, reassert, stop), each within `timeout`. A
/// failure is logged and stops nothing. Before each hook, `may_run` is asked; if it refuses, the
/// sequence ends. When `cancel` becomes true or its sender is dropped, the running hook is killed
/// at once with its process tree, and those after it do not run.
pub async fn run_notify(
    runner: &Runner,
    calls: &[Call],
    timeout: Span,
    may_run: impl Fn() -> bool,
    cancel: watch::Receiver<bool>,
) -> Vec<Step> {
    // A boss demotes next, beginning with the last hook.
    let is_hook = |call: &&Call| !matches!(call.hook.kind, HookKind::Script { .. });
    let next = calls.iter().rfind(|call| is_program(call) && is_hook(call));
    let next = next.filter(|call| call.event == HookEvent::Reassert);
    run_notify_before(runner, calls, next, timeout, may_run, cancel).await
}

/// The same, with the call that probably follows the last one. The caller logs failures of the
/// `members` and `message` hooks.
pub(super) async fn run_notify_before(
    runner: &Runner,
    calls: &[Call],
    next: Option<&Call>,
    timeout: Span,
    may_run: impl Fn() -> bool,
    mut cancel: watch::Receiver<bool>,
) -> Vec<Step> {
    let mut steps = Vec::with_capacity(calls.len());
    for (index, call) in calls.iter().enumerate() {
        if *cancel.borrow() || cancel.has_changed().is_err() || !may_run() {
            break;
        }
        runner.expect(calls[index + 1..].iter().find(|it| is_program(it)).or(next));
        let cut = cut_by(now().plus(timeout), &mut cancel);
        let call = call.limited(false, timeout.as_millis());
        steps.push(run_call(runner, &call, &mut || may_run(), cut).await);
    }
    steps
}

/// Runs one call and logs its result.
async fn run_call(
    runner: &Runner,
    call: &Call,
    may_begin: &mut dyn FnMut() -> bool,
    cut: impl Future<Output = Cut>,
) -> Step {
    let step = run_silently(runner, call, may_begin, cut).await;
    tell(call, &step);
    step
}

async fn run_silently(
    runner: &Runner,
    call: &Call,
    may_begin: &mut dyn FnMut() -> bool,
    cut: impl Future<Output = Cut>,
) -> Step {
    tracing::debug!(
        boss_event = call.event.as_str(),
        boss_transition = call.facts.transition,
        boss_urgent = call.facts.urgent,
        "{} starts",
        call.hook.name
    );
    match &call.hook.kind {
        HookKind::Pipe { line, owner } => pipes::write(call, line, owner.as_ref(), may_begin).await,
        _ => runner.run(call, may_begin, cut).await,
    }
}

/// Returns whether a process is started for the call.
fn is_program(call: &Call) -> bool {
    call.hook.is_program()
}

/// Logs the result of a call.
pub(super) fn tell(call: &Call, step: &Step) {
    let facts = &call.facts;
    if step.outcome.is_done() {
        tracing::info!(
            boss_event = call.event.as_str(),
            boss_transition = facts.transition,
            message_id = journal::HOOK_SUCCEEDED,
            boss_hook = call.hook.name,
            boss_epoch = facts.epoch,
            "{step}"
        );
    } else if !matches!(call.event, HookEvent::Members | HookEvent::Message) {
        tell_failure(call, step);
    }
}

/// A failed demote hook is an error, because its effects may be active beside the next boss. After
/// any other hook a demote still follows, or the hook only informed.
pub(super) fn tell_failure(call: &Call, step: &Step) {
    let facts = &call.facts;
    if call.event == HookEvent::Demote {
        tracing::error!(
            boss_event = call.event.as_str(),
            boss_transition = facts.transition,
            message_id = journal::HOOK_FAILED,
            boss_hook = call.hook.name,
            boss_epoch = facts.epoch,
            "{step}"
        );
    } else {
        tracing::warn!(
            boss_event = call.event.as_str(),
            boss_transition = facts.transition,
            message_id = journal::HOOK_FAILED,
            boss_hook = call.hook.name,
            boss_epoch = facts.epoch,
            "{step}"
        );
    }
}

fn not_run(call: Call) -> (Call, Step) {
    let (hook, event, urgent) = (call.hook.name.clone(), call.event, call.facts.urgent);
    let (left, said) = (Vec::new(), Vec::new());
    let outcome = HookOutcome::NotRun;
    (call, Step { hook, event, urgent, outcome, took: Span::ZERO, left, said })
}
