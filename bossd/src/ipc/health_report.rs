//! The health of this server, as the executor reports it to the elector.

use control::model::Check;
use election::{Condition, Health};
use serde::{Deserialize, Serialize};

/// The result of all checks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReport {
    /// What the election has to know.
    pub health: HealthDoc,
    /// Each check, for status.
    pub checks: Vec<Check>,
}

/// [`Health`] for serialization.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthDoc {
    condition: ConditionDoc,
    weight: i16,
    lost: u16,
    score: Option<i64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
enum ConditionDoc {
    #[default]
    Healthy,
    Unknown,
    Fault,
}

impl From<Health> for HealthDoc {
    fn from(Health { condition, weight, lost, score }: Health) -> Self {
        let condition = match condition {
            Condition::Healthy => ConditionDoc::Healthy,
            Condition::Unknown => ConditionDoc::Unknown,
            Condition::Fault => ConditionDoc::Fault,
        };
        Self { condition, weight, lost, score }
    }
}

impl From<HealthDoc> for Health {
    fn from(HealthDoc { condition, weight, lost, score }: HealthDoc) -> Self {
        let condition = match condition {
            ConditionDoc::Healthy => Condition::Healthy,
            ConditionDoc::Unknown => Condition::Unknown,
            ConditionDoc::Fault => Condition::Fault,
        };
        Self { condition, weight, lost, score }
    }
}
