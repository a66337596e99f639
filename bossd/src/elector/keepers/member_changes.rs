//! Allows changes of members when every voter knows how members change (PROTOCOL.md 6), and logs
//! it on every node. The leader does this, because only the leader changes the cluster state.

use std::sync::Arc;

use election::{ClusterState, Command, MemberChanges, Standing};
use tracing::info;

use crate::elector::driver::Driver;
use crate::elector::orders::members::{allowed, unprepared};
use crate::{clock, config, journal};

impl Driver {
    /// Publishes which changes of members are allowed, if that has to change.
    pub(crate) fn allow_member_changes(&mut self) {
        if self.node.standing() != Standing::Leader || self.forwards.is_waiting_for_core() {
            return;
        }
        let (state, me) = (Arc::clone(self.node.state()), self.background.me());
        let unprepared = unprepared(&state.members, me, |member| self.peers.features(member));
        let is_old = unprepared.iter().any(|(_, has_connected)| *has_connected);
        let present = state.member_changes;
        if let Some(changes) = next(present, is_old, unprepared.is_empty(), self.background.file())
            // K2: only the freeze cannot wait, because it protects a voter of the first release.
            && (changes == MemberChanges::Frozen || !self.node.spares_disk(clock::now()))
        {
            self.forwards.command(Command::SetMemberChanges(changes), &mut self.node);
        }
    }
}

/// Returns the value to publish, or `None` if `present` stays. `is_old` means that a voter runs the
/// first release: its server was downgraded. `file` is the canonical text of this node's file: the
/// first release drops the setting when it leads, and then the file decides again.
fn next(
    present: MemberChanges,
    is_old: bool,
    all_prepared: bool,
    file: &str,
) -> Option<MemberChanges> {
    let is_frozen = present == MemberChanges::Frozen;
    if is_frozen && all_prepared {
        Some(config::member_changes(file))
    } else {
        (!is_frozen && is_old).then_some(MemberChanges::Frozen)
    }
}

/// Logs a change of what is allowed.
pub(super) fn tell(before: Option<&ClusterState>, state: &ClusterState) {
    if before.is_some_and(|before| before.member_changes != state.member_changes) {
        info!(message_id = journal::MEMBER_CHANGES, "{}", allowed(state.member_changes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_may_change_only_while_no_voter_runs_the_first_release() {
        use MemberChanges::{Automatic, ByCommand, Frozen};
        let (plain, without) = ("cluster.name = web\n", "election.readmit = false\n");
        assert_eq!(next(Frozen, false, false, plain), None, "a voter has not connected yet");
        assert_eq!(next(Frozen, true, false, plain), None);
        assert_eq!(next(Frozen, false, true, plain), Some(Automatic));
        assert_eq!(next(Frozen, false, true, without), Some(ByCommand));
        for present in [Automatic, ByCommand] {
            assert_eq!(next(present, false, true, plain), None, "only `bossctl apply` changes it");
            assert_eq!(next(present, false, false, plain), None, "a voter is lost");
            assert_eq!(next(present, true, false, plain), Some(Frozen), "a downgrade");
        }
    }
}
