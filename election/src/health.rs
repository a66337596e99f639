//! What the checks of a member say about it (PROTOCOL.md 5), and the priority that follows from it.
//! The shell sets the health of its own node with [`Command::SetHealth`](crate::Command::SetHealth).
//! Members tell theirs in their replies to heartbeats. Safety never depends on it.

/// The priorities that a member can have, with its weights.
const PRIORITIES: (i32, i32) = (1, 254);

/// The health of one member. The default stands for members that do not tell theirs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Health {
    pub condition: Condition,
    /// The sum of the weights of its checks. It is added to the priority.
    pub weight: i16,
    /// How much higher that sum would be if every check succeeded.
    pub lost: u16,
    /// The number that the program for [`Criterion::Script`](crate::Criterion::Script) has printed.
    pub score: Option<i64>,
}

/// What the checks say, apart from their weights.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Condition {
    /// Each has a result, and those without a weight succeed.
    #[default]
    Healthy,
    /// None without a weight fails, and one of any kind has no result yet.
    Unknown,
    /// One without a weight fails.
    Fault,
}

impl Health {
    /// Returns the priority that counts for a member with this configured one.
    pub fn priority(&self, configured: u8) -> u8 {
        let (least, most) = PRIORITIES;
        let sum = i32::from(configured) + i32::from(self.weight);
        u8::try_from(sum.clamp(least, most)).unwrap_or(configured)
    }

    /// Returns whether a check fails.
    pub fn is_ill(&self) -> bool {
        self.condition == Condition::Fault || self.lost > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_move_a_priority_within_its_range() {
        let with = |weight| Health { weight, ..Health::default() };
        for (weight, priority) in
            [(0, 100), (-50, 50), (50, 150), (-100, 1), (200, 254), (i16::MIN, 1), (i16::MAX, 254)]
        {
            assert_eq!(with(weight).priority(100), priority, "{weight}");
        }
    }

    #[test]
    fn a_member_is_ill_if_a_check_fails_whether_it_has_a_weight_or_not() {
        assert!(!Health::default().is_ill());
        assert!(!Health { condition: Condition::Unknown, ..Health::default() }.is_ill());
        assert!(Health { condition: Condition::Fault, ..Health::default() }.is_ill());
        assert!(Health { lost: 50, ..Health::default() }.is_ill());
    }
}
