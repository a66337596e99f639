//! The log lines of a transition, with their journal identifiers and fields.

use election::{Epoch, Moment};
use tracing::{error, info};

use super::attempts::Survived;
use super::sequence::{DemoteOutcome, PromoteResult, tell};
use crate::clock;
use crate::executor::followers::mounts::STILL_WRITES;
use crate::hooks::plan::Call;
use crate::journal;

pub(super) fn not_promoting(boss_transition: &str, problem: &str) {
    error!(boss_transition, message_id = journal::PROMOTE_FAILED, "{problem}: not promoting");
}

pub(super) fn promoting(boss_transition: &str, epoch: Epoch, hooks: usize) {
    info!(
        boss_transition,
        message_id = journal::PROMOTING,
        boss_epoch = epoch.0,
        "promoting under epoch {epoch}: {hooks} hooks"
    );
}

pub(super) fn promoted(boss_transition: &str, result: &PromoteResult, begun: Moment) {
    let took = begun.elapsed(clock::now());
    match result {
        PromoteResult::Ok => {
            info!(boss_transition, message_id = journal::PROMOTED, "promoted in {took}");
        }
        PromoteResult::Failed(step) => {
            error!(boss_transition, message_id = journal::PROMOTE_FAILED, "promote failed: {step}");
        }
        PromoteResult::Cancelled(Some(step)) => ended(boss_transition, &format!(": {step}")),
        PromoteResult::Cancelled(None) => ended(boss_transition, " between two hooks"),
        PromoteResult::PermitOver => ended(boss_transition, ": the permit is over"),
    }
}

fn ended(boss_transition: &str, how: &str) {
    info!(boss_transition, message_id = journal::PROMOTE_ENDED, "promote ended{how}");
}

pub(super) fn cannot_demote(boss_transition: &str, problem: &str) {
    error!(
        boss_transition,
        message_id = journal::DEMOTE_FAILED,
        "{problem}: no hook can be called to demote"
    );
}

pub(super) fn demoting(boss_transition: &str, epoch: Epoch, urgent: bool, hooks: usize) {
    let how = if urgent { "at once" } else { "in order" };
    info!(
        boss_transition,
        message_id = journal::LETTING_GO,
        boss_epoch = epoch.0,
        "demoting epoch {epoch} {how}: {hooks} hooks"
    );
}

/// Logs a demote that has succeeded after this number of `failed` attempts.
pub(super) fn demoted(boss_transition: &str, epoch: Epoch, outcome: &DemoteOutcome, failed: u32) {
    let before = match failed {
        0 => String::new(),
        1 => ", after an attempt that failed".to_owned(),
        failed => format!(", after {failed} attempts that failed"),
    };
    info!(
        boss_transition,
        message_id = journal::LET_GO,
        boss_epoch = epoch.0,
        "demoted epoch {epoch} in {}: all hooks succeeded{before}",
        outcome.took
    );
}

/// Logs the hooks that have failed in a repeated demote.
pub(super) fn failed_hooks(calls: &[Call], outcome: &DemoteOutcome) {
    for (call, step) in calls.iter().zip(&outcome.steps) {
        if !step.outcome.is_done() {
            tell(call, step);
        }
    }
}

/// Logs a demote that has failed: hooks have failed, processes of an earlier call have
/// `survived`, or a virtual `address` may still be set.
pub(super) fn not_demoted(
    boss_transition: &str,
    epoch: Epoch,
    outcome: &DemoteOutcome,
    survived: Option<&Survived>,
    address: Option<&str>,
) {
    match survived {
        Some(Survived::StillThere(pids)) => error!(
            boss_transition,
            message_id = journal::HOOK_SURVIVES,
            "processes of killed hooks still exist and may be active: {pids:?} (see ps -l)"
        ),
        Some(Survived::EndedLate(pids)) => error!(
            boss_transition,
            message_id = journal::HOOK_SURVIVES,
            "processes of killed hooks have ended late, and may have acted after the demote hooks: \
             {pids:?}"
        ),
        Some(Survived::Unmount) => {
            error!(boss_transition, message_id = journal::ESCALATION_FAILED, "{STILL_WRITES}");
        }
        None => {}
    }
    if let Some(why) = address {
        error!(
            boss_transition,
            message_id = journal::ADDRESS_REFUSED,
            "virtual addresses may still be set on this server: {why}"
        );
    }
    let judged = match address {
        _ if !outcome.all_ok() => "not all hooks succeeded",
        Some(_) => "all hooks succeeded, but virtual addresses may still be set",
        None if survived == Some(&Survived::Unmount) => {
            "all hooks succeeded, but an unmount goes on"
        }
        None => "all hooks succeeded, but an earlier one survived SIGKILL",
    };
    info!(
        boss_transition,
        message_id = journal::LET_GO,
        boss_epoch = epoch.0,
        "demoted epoch {epoch} in {}: {judged}",
        outcome.took
    );
}
