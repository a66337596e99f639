//! The role of this node. The elector gives it, and the executor carries it out. Like a permit
//! (X1), it ends by itself if the elector does not extend it.

use serde::{Deserialize, Serialize};

use super::MomentDoc;

/// What the elector tells the executor. The answer to the end of a role is
/// [`ToElector::RoleEnded`](super::ToElector::RoleEnded).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoleOrder {
    /// This node has the role until this moment. An earlier role has ended. `fence_ns` is the fence
    /// window of the cluster, in which the role has to end then. That in the file may be outdated.
    Take { role: String, epoch: u64, until: MomentDoc, fence_ns: u64 },
    /// It keeps the role of this epoch until this later moment.
    Keep { epoch: u64, until: MomentDoc, fence_ns: u64 },
    /// It gives the role up at once.
    Drop { epoch: u64 },
}
