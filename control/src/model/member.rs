//! The part of the status that describes each member of the cluster.

use serde::{Deserialize, Serialize};

use super::health::{Check, CheckState};
use super::role::MemberRole;
use super::store::StoreStatus;

/// One member of the cluster.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own, in a document")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub name: String,
    /// The configured address.
    pub address: String,
    pub kind: Kind,
    /// Higher values are preferred.
    pub priority: u8,
    /// The life of its state directory that the cluster knows; `None` before its first Hello.
    pub incarnation: Option<String>,
    /// Whether it has a vote.
    pub voter: bool,
    /// Whether it leads the election.
    pub leader: bool,
    /// Whether it is the boss, in any phase.
    pub boss: bool,
    /// Whether it is connected; true for the node that answers. Two observers have no connection:
    /// then the leader says whether the member is connected to it.
    pub connected: bool,
    /// The latest round trip time; `None` for the node that answers and before the first.
    pub rtt_us: Option<u64>,
    /// The time since it was last heard; `None` for the node that answers and for one never heard.
    /// For a store that is lost, the time since its first failure.
    pub last_seen_ms: Option<u64>,
    /// Set while it is out of service.
    pub drained: Option<Drained>,
    /// Set while it is held off: after a failed promote, a resignation, or handovers because of its
    /// health checks.
    pub held_off: Option<HeldOff>,
    /// Whether its hooks can run; `None` if it has not reported this.
    pub hooks_ok: Option<bool>,
    /// The last reported validity of its certificate; `None` if it has not reported this since the
    /// elector of the node that answers has started.
    #[serde(default)]
    pub certificate: Option<MemberCertificate>,
    /// Why its vote does not count although it is connected; `None` if it counts.
    #[serde(default)]
    pub vote_lost: Option<String>,
    /// The number of hooks that a promote calls there, without systemd units; `None` if it has not
    /// reported this.
    #[serde(default)]
    pub hooks: Option<u32>,
    /// The number of systemd units that a promote starts there; `None` if it has not reported this.
    #[serde(default)]
    pub followers: Option<u32>,
    /// The version of its bossd; `None` if it has not reported this.
    #[serde(default)]
    pub version: Option<String>,
    /// When it was added, in seconds since 1970. For a member of the first start, when its state
    /// directory was created; `None` if it has not reported this.
    #[serde(default)]
    pub since_s: Option<u64>,
    /// The kind that this observer gets by itself when it has caught up.
    #[serde(default)]
    pub returns_as: Option<Kind>,
    /// Whether it is there, and if not, whether it left in order; `None` if the daemon does not
    /// report it.
    #[serde(default)]
    pub presence: Option<Presence>,
    /// Its health checks. Empty if it has none, or has not reported them.
    #[serde(default)]
    pub checks: Vec<Check>,
    /// Its priority with the weights of its checks; `None` if it has not reported this.
    #[serde(default)]
    pub effective_priority: Option<u8>,
    /// The number that the program of `prefer` has printed there, in thousandths; `None` if it has
    /// none.
    #[serde(default)]
    pub score: Option<i64>,
    /// Its role; `None` if it has none.
    #[serde(default)]
    pub role: Option<MemberRole>,
    /// What is known of the store; `None` if the member is a server.
    #[serde(default)]
    pub store: Option<StoreStatus>,
    /// Its worst alarm; `None` if there is none.
    #[serde(default)]
    pub alarm: Option<super::Alarm>,
}

/// Whether a member is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Presence {
    Connected,
    /// Its bossd was stopped in order.
    Left,
    /// It is not connected for another reason, or has not connected yet.
    Lost,
}

impl Presence {
    /// The word in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Connected => "connected",
            Self::Left => "left",
            Self::Lost => "lost",
        }
    }
}

impl Member {
    /// Returns whether this is the entry that an attached observer has for itself. No member can have the
    /// port 0.
    pub fn is_attached(&self) -> bool {
        self.address == "127.0.0.1:0"
    }

    /// Returns whether it has a vote that can be cast now.
    pub fn votes_now(&self) -> bool {
        self.voter && self.connected && self.vote_lost.is_none()
    }

    /// Returns whether it says that its hooks cannot run. The last report of a lost member does not
    /// count: it also says so if the main process stood still.
    pub fn cannot_run_hooks(&self) -> bool {
        self.connected && self.hooks_ok == Some(false)
    }

    /// Returns the check that keeps the member from being boss. One without a weight that fails comes
    /// before any that has no result yet.
    pub fn blocking_check(&self) -> Option<&Check> {
        let mut decisive = self.checks.iter().filter(|check| check.weight.is_none());
        let failing = decisive.find(|check| check.state == CheckState::Failing);
        failing.or_else(|| self.checks.iter().find(|check| check.state == CheckState::Waiting))
    }
}

/// A node that waits to be added to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinCandidate {
    /// The name in its certificate.
    pub name: String,
    /// The address that it announces or connects from, which is also the one that it listens on.
    pub address: String,
    /// The version of its bossd; `None` if it has not reported this.
    pub version: Option<String>,
    /// It is a witness in its own file.
    #[serde(default)]
    pub witness: bool,
    /// The time since it last tried to connect or announced itself.
    pub last_seen_ms: u64,
}

/// The role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Votes, and can become boss.
    Voter,
    /// Votes, but never becomes boss.
    Witness,
    /// Follows, without a vote.
    Observer,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drained {
    /// The reason that the operator gave.
    pub reason: Option<String>,
    /// The end on the wall clock, in seconds since 1970; `None` if it has none.
    pub until_s: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldOff {
    /// The remaining time.
    pub left_ms: u64,
    /// The number of promotes that failed in a row.
    pub failures: u32,
    pub cause: String,
    /// Details of the failure; `None` if unknown.
    #[serde(default)]
    pub why: Option<String>,
    /// The member has handed over because of its health checks. Until the end, it becomes boss only if
    /// the boss is lost, so that two members do not pass the job back and forth.
    #[serde(default)]
    pub only_if_lost: bool,
}

/// The validity of a member's certificate. [`Status::certificate`](super::Status::certificate) has
/// all details for the node that answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberCertificate {
    /// End of its validity, or of its authority's if that is earlier, in seconds since 1970.
    pub not_after_s: i64,
    /// Whole days until then, negative afterwards.
    pub days_left: i64,
    /// Whether the member can renew it without an operator: a member with the authority is connected,
    /// and has not refused.
    #[serde(default)]
    pub renews: bool,
}
