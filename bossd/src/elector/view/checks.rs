//! What a health check says, in the same words in status, explanation, history and log.

use control::model::{Check, CheckState, Member};
use election::{Condition, Health};

/// Completes the sentence "its check web ...".
pub(super) fn outcome(check: &Check) -> String {
    let said = check.said.as_ref().filter(|said| !said.is_empty());
    match (check.state, said) {
        (CheckState::Waiting, _) => "has no result yet".to_owned(),
        (CheckState::Ok, _) => "succeeds".to_owned(),
        (CheckState::Failing, None) => "fails".to_owned(),
        (CheckState::Failing, Some(said)) => format!("fails: {said}"),
    }
}

/// Returns a sentence for a node that knows which one is meant.
pub(in crate::elector) fn of_it(check: &Check) -> String {
    format!("its check {} {}", check.name, outcome(check))
}

/// Returns what the election knows of a member's checks, as far as its report tells.
pub(super) fn health(member: &Member) -> Health {
    let condition = match member.blocking_check().map(|check| check.state) {
        None => Condition::Healthy,
        Some(CheckState::Failing) => Condition::Fault,
        Some(CheckState::Waiting | CheckState::Ok) => Condition::Unknown,
    };
    let priority = member.effective_priority.unwrap_or(member.priority);
    let failing = member.checks.iter().filter(|check| check.state == CheckState::Failing);
    let lost = failing.filter_map(|check| check.weight).map(i16::unsigned_abs);
    Health {
        condition,
        weight: i16::from(priority) - i16::from(member.priority),
        lost: lost.fold(0, u16::saturating_add),
        score: member.score,
    }
}
