//! The roles of members in heartbeats and their replies: an extension of each, which is left out while
//! the cluster has no roles. Members that do not know it get no role.

use election::{Epoch, Extensions, LONGEST_PROMISE, RoleFacts, RolePermit, Span};
use serde::{Deserialize, Serialize};

use crate::state::SchemaError;
use crate::state::extensions::{from_bytes, to_bytes};

/// The extension of a [`Heartbeat`](election::Message::Heartbeat) with the receiver's permit.
const PERMIT: u16 = 1;
/// The extension of a heartbeat with the fence window of that permit, in nanoseconds.
const PERMIT_FENCE: u16 = 2;
/// The extension of a [`HeartbeatReply`](election::Message::HeartbeatReply) with the epoch of the role in
/// which the sender acts.
const ACTIVE: u16 = 2;

#[derive(Serialize, Deserialize)]
struct RolePermitDoc {
    epoch: u64,
    answered: u64,
    lasts_ns: u64,
}

pub(super) fn write_permit(permit: Option<&RolePermit>) -> Extensions {
    let Some(&RolePermit { epoch, answered, lasts, fence }) = permit else {
        return Extensions::new();
    };
    let doc = RolePermitDoc { epoch: epoch.0, answered, lasts_ns: lasts.as_nanos() };
    let fence = fence.map(|fence| (PERMIT_FENCE, to_bytes(&fence.as_nanos())));
    std::iter::once((PERMIT, to_bytes(&doc))).chain(fence).collect()
}

pub(super) fn read_permit(extensions: &Extensions) -> Result<Option<RolePermit>, SchemaError> {
    let Some(bytes) = extensions.get(&PERMIT) else { return Ok(None) };
    let RolePermitDoc { epoch, answered, lasts_ns } = from_bytes(bytes)?;
    let lasts = Span::from_nanos(lasts_ns);
    // No lease is longer than a promise, and the right lasts for two.
    if lasts > LONGEST_PROMISE.times(2) {
        return Err(SchemaError::value("the right to a role", lasts));
    }
    let fence = extensions.get(&PERMIT_FENCE).map(|bytes| from_bytes(bytes)).transpose()?;
    let fence = fence.map(Span::from_nanos);
    if let Some(fence) = fence.filter(|fence| *fence > LONGEST_PROMISE) {
        return Err(SchemaError::value("the fence window of a role", fence));
    }
    Ok(Some(RolePermit { epoch: Epoch(epoch), answered, lasts, fence }))
}

pub(super) fn write_facts(facts: Option<&RoleFacts>, extensions: &mut Extensions) {
    if let Some(RoleFacts { active }) = facts {
        extensions.insert(ACTIVE, to_bytes(&active.map(|epoch| epoch.0)));
    }
}

pub(super) fn read_facts(extensions: &Extensions) -> Result<Option<RoleFacts>, SchemaError> {
    let Some(bytes) = extensions.get(&ACTIVE) else { return Ok(None) };
    let active: Option<u64> = from_bytes(bytes)?;
    Ok(Some(RoleFacts { active: active.map(Epoch) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_without_roles_sends_what_the_first_release_sends() {
        let mut facts = Extensions::new();
        write_facts(None, &mut facts);
        assert!(write_permit(None).is_empty() && facts.is_empty());
        assert_eq!(read_permit(&facts), Ok(None));
        assert_eq!(read_facts(&facts), Ok(None));
    }

    #[test]
    fn a_permit_and_the_active_role_are_read_as_they_were_written() {
        let lasts = LONGEST_PROMISE.times(2);
        let permit = RolePermit { epoch: Epoch(7), answered: 300, lasts, fence: None };
        for permit in [permit, RolePermit { fence: Some(LONGEST_PROMISE), ..permit }] {
            assert_eq!(read_permit(&write_permit(Some(&permit))), Ok(Some(permit)));
        }
        let slower = RolePermit { fence: Some(lasts), ..permit };
        assert!(read_permit(&write_permit(Some(&slower))).is_err());
        let longer = RolePermit { lasts: lasts.plus(Span::from_nanos(1)), ..permit };
        assert!(read_permit(&write_permit(Some(&longer))).is_err());
        for active in [None, Some(Epoch(u64::MAX))] {
            let (facts, mut extensions) = (RoleFacts { active }, Extensions::new());
            write_facts(Some(&facts), &mut extensions);
            assert_eq!(read_facts(&extensions), Ok(Some(facts)));
        }
    }
}
