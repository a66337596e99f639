//! Event kinds with a MESSAGE_ID in the journal, and the log lines for the election's notes. Each
//! kind has an entry in the catalog (packaging/systemd/boss.catalog), which `journalctl -x` shows.
//! `journalctl MESSAGE_ID=...` selects one kind.

mod kinds;

pub use kinds::*;

use election::{ExecutorAlarm, Level, NodeId, Note};
use tracing::{debug, info, warn};

/// Logs one event of the election, with its kind and its fields.
#[inline(never)]
pub fn tell(me: &NodeId, note: &Note) {
    let (boss_epoch, boss_term, boss_rule) = (epoch(note), term(note), note.rule());
    let boss_peer = peer(note).filter(|peer| *peer != me).map(NodeId::as_str);
    let text = || note.line(me);
    match (note.level(), kind(note)) {
        (Level::Debug, _) => debug!("{}", text()),
        (Level::Info, None) => info!("{}", text()),
        (Level::Info, Some(message_id)) => {
            info!(message_id, boss_epoch, boss_term, boss_rule, boss_peer, "{}", text());
        }
        // Every warning has a kind; a test checks this.
        (Level::Warn, message_id) => {
            warn!(message_id, boss_epoch, boss_term, boss_rule, boss_peer, "{}", text());
        }
    }
}

/// The kind of a note that reports a transition or a problem.
fn kind(note: &Note) -> Option<&'static str> {
    Some(match note {
        Note::BecameLeader { .. } => LEADER,
        Note::Following { .. } => FOLLOWS,
        Note::SteppedDown { .. } => STEPPED_DOWN,
        Note::WaitingForFence { .. } => WAITS_FOR_FENCE,
        Note::BecameBoss { .. } => BECAME_BOSS,
        Note::PromoteFailed { .. } => PROMOTE_FAILED,
        Note::Demoting { .. } => LETS_GO,
        Note::Fencing { .. } => LETS_GO_AT_ONCE,
        Note::HandingOver { .. } => HANDS_OVER,
        Note::HandoverFailed { .. } => HANDOVER_FAILED,
        Note::HeldOff { .. } => HELD_OFF,
        Note::HoldOffEnded { .. } => HOLD_OFF_ENDED,
        Note::UnknownIncarnation { .. } => OTHER_STATE,
        Note::NotReadmitted { .. } => NOT_READMITTED,
        Note::NewLife { .. } => NEW_LIFE,
        Note::Readmitted { .. } => READMITTED,
        Note::RolesShared { .. } => ROLES_SHARED,
        Note::NoMember => NO_MEMBER,
        Note::FoundedAnew { .. } => FOUNDED_ANEW,
        Note::CorruptTerm { .. } => CORRUPT_TERM,
        Note::DiskRefused => DISK_REFUSED,
        Note::DiskRecovered => DISK_RECOVERED,
        Note::LettingGoFailed { .. } => LETTING_GO_FAILED,
        Note::LeaseViolated { .. } => LEASE_VIOLATED,
        Note::Unpromised { .. } => UNPROMISED,
        Note::Disbelieved { .. } => DISBELIEVED,
        // Steps of an election, for tracing. The executor logs the start and end of its hooks.
        Note::RefusedVote { .. }
        | Note::Voted { .. }
        | Note::AttemptFailed { .. }
        | Note::Yielded { .. }
        | Note::WindowClosed { .. }
        | Note::Promoting { .. }
        | Note::Idle { .. }
        | Note::PromiseEnded { .. }
        | Note::Ignored { .. }
        | Note::Refreshing { .. }
        | Note::Refreshed { .. }
        | Note::Committed { .. } => return None,
    })
}

fn epoch(note: &Note) -> Option<u64> {
    match note {
        Note::BecameBoss { epoch, .. }
        | Note::PromoteFailed { epoch }
        | Note::Demoting { epoch, .. }
        | Note::Fencing { epoch, .. }
        | Note::Disbelieved { epoch, .. }
        | Note::LettingGoFailed { epoch } => Some(epoch.0),
        _ => None,
    }
}

/// The member that the note is about, which may be this node.
fn peer(note: &Note) -> Option<&NodeId> {
    match note {
        Note::Following { leader: member, .. }
        | Note::WaitingForFence { predecessor: Some(member), .. }
        | Note::HandingOver { to: member, .. }
        | Note::HandoverFailed { to: Some(member) }
        | Note::HeldOff { node: member, .. }
        | Note::HoldOffEnded { node: member }
        | Note::UnknownIncarnation { node: member, .. }
        | Note::NewLife { node: member, .. }
        | Note::Readmitted { node: member, .. }
        | Note::CorruptTerm { node: member, .. }
        | Note::Unpromised { by: member, .. }
        | Note::Disbelieved { node: member, .. }
        | Note::LeaseViolated { by: member, .. } => Some(member),
        _ => None,
    }
}

fn term(note: &Note) -> Option<u64> {
    match note {
        Note::BecameLeader { term, .. }
        | Note::Following { term, .. }
        | Note::SteppedDown { term, .. }
        | Note::CorruptTerm { term, .. }
        | Note::FoundedAnew { term, .. }
        | Note::Unpromised { term, .. }
        | Note::LeaseViolated { term, .. } => Some(term.0),
        _ => None,
    }
}

/// The kind and epoch of an alarm of the permit machine.
pub fn alarm(alarm: &ExecutorAlarm) -> (&'static str, u64) {
    match alarm {
        ExecutorAlarm::DemoteFailed(epoch) => (DEMOTE_FAILED, epoch.0),
        ExecutorAlarm::LettingGoFailed(epoch) => (LETTING_GO_FAILED, epoch.0),
        ExecutorAlarm::FenceOverrun(epoch) => (FENCE_OVERRUN, epoch.0),
    }
}

#[cfg(test)]
mod tests;
