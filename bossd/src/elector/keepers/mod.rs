//! Standing duties of the elector, one per file. The loop calls `Driver::perform_duties` after
//! each event, and then carries out what the duties request. A duty that has nothing to do must
//! cost little, because a busy leader handles hundreds of events per second.

pub(super) mod authority;
mod certificates;
mod discovery;
mod expiry;
pub(super) mod fence;
pub(super) mod known_boss;
pub mod lost_state;
mod member_changes;
pub(super) mod new_incarnation;
mod orphaned;
pub mod own_copy;
pub(super) mod presence;
mod program;
pub(super) mod renewal;
pub(super) mod roster;
mod settings;
pub(super) mod silent_executor;
pub(super) mod sleep;
pub(super) mod tell_health;

use std::sync::Arc;

use election::ClusterState;
use tracing::info;

use super::driver::Driver;
use crate::{clock, journal};

impl Driver {
    /// Performs all duties. Each asks the node for the few facts that it needs. A snapshot, which
    /// copies all of them, is taken when the committed version changes and for `[fence]`.
    pub(super) fn perform_duties(&mut self) {
        let now = clock::now();
        let state = Arc::clone(self.node.state());
        self.keep_roster(&state);
        self.judge_founding(&state);
        let is_same = |last: &Arc<ClusterState>| Arc::ptr_eq(last, &state);
        if !self.last_state.as_ref().is_some_and(is_same) {
            self.follow_store();
            self.handle_new_state(&state);
        }
        self.keep_copy();
        self.end_expired(&state);
        self.watch_executor(now);
        self.send_new_health(now);
        self.tell_new_presence(now);
        self.allow_member_changes();
        self.check_store(now);
        self.send_known_boss(now);
        self.run_fence_commands(now);
        self.continue_sleep(now);
        self.look_for_servers(now);
        self.renew_certificate(now);
        self.replace_authority(now, &state);
        self.end_replaced();
        self.keep_program_in_memory(now);
    }

    /// Handles a change of the cluster state: informs the peer layer, logs the changes, and applies
    /// the new settings.
    #[inline(never)]
    fn handle_new_state(&mut self, state: &Arc<ClusterState>) {
        if self.unborn && !state.is_unborn() {
            self.unborn = false;
            self.peers.born();
        }
        for (name, member) in state.members.iter() {
            self.peers.set_known(name.as_str(), member.incarnation.map(|life| life.0));
        }
        let before = self.last_state.replace(state.clone());
        let before = before.as_deref();
        if before.is_some_and(|before| before.version == state.version) {
            return;
        }
        for line in expiry::changes(before, state) {
            info!(message_id = journal::DRAINS, "{line}");
        }
        member_changes::tell(before, state);
        self.handle_settings(before, state);
        self.record_list_changes(before, state);
    }
}
