//! The health of the sender in a [`HeartbeatReply`](election::Message::HeartbeatReply): an extension,
//! which is left out if all is well. Members that do not know it regard the sender as healthy.

use election::{Condition, Extensions, Health};
use serde::{Deserialize, Serialize};

use crate::state::SchemaError;
use crate::state::extensions::{from_bytes, to_bytes};

/// The number of the extension.
const HEALTH: u16 = 1;
/// The conditions in the order of their numbers.
const CONDITIONS: [Condition; 3] = [Condition::Healthy, Condition::Unknown, Condition::Fault];

#[derive(Serialize, Deserialize)]
struct MemberHealthDoc {
    condition: u8,
    weight: i16,
    lost: u16,
    score: Option<i64>,
}

pub(super) fn write(health: &Health) -> Extensions {
    if *health == Health::default() {
        return Extensions::new();
    }
    let Health { condition, weight, lost, score } = *health;
    let condition = match condition {
        Condition::Healthy => 0,
        Condition::Unknown => 1,
        Condition::Fault => 2,
    };
    Extensions::from([(HEALTH, to_bytes(&MemberHealthDoc { condition, weight, lost, score }))])
}

pub(super) fn read(extensions: &Extensions) -> Result<Health, SchemaError> {
    let Some(bytes) = extensions.get(&HEALTH) else { return Ok(Health::default()) };
    let MemberHealthDoc { condition, weight, lost, score } = from_bytes(bytes)?;
    let known = CONDITIONS.get(usize::from(condition)).copied();
    let condition = known.ok_or_else(|| SchemaError::value("a condition", condition))?;
    Ok(Health { condition, weight, lost, score })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_healthy_member_sends_what_the_first_release_sends() {
        assert!(write(&Health::default()).is_empty());
        assert_eq!(read(&Extensions::new()), Ok(Health::default()));
    }

    #[test]
    fn a_health_is_read_as_it_was_written_and_an_unknown_condition_is_refused() {
        for condition in CONDITIONS {
            let health = Health { condition, weight: -50, lost: 50, score: Some(-7) };
            assert_eq!(read(&write(&health)), Ok(health));
        }
        let later = MemberHealthDoc { condition: 3, weight: 0, lost: 0, score: None };
        assert!(read(&Extensions::from([(HEALTH, to_bytes(&later))])).is_err());
    }
}
