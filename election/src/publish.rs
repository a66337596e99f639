//! The leader's versions of the cluster state. Collected changes (E1, W3, X6, M5, G3, commands,
//! hold-offs) become the next version, of which at most one is uncommitted, and a majority commits
//! it (K1).

use std::sync::Arc;

use crate::boss::Phase;
use crate::cluster_state::{
    Cause, Claim, ClusterState, HISTORY, Held, HistoryEntry, HoldOff, HoldOffCause,
};
use crate::fence_window::FenceWindow;
use crate::handover::Stage;
use crate::id::{Epoch, NodeId, Term, Version};
use crate::message::Message;
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;

/// The next version while its changes are collected. A leader checks for changes at every event and
/// finds nearly always none, so the state is copied at the first change.
pub(crate) struct Draft {
    base: Arc<ClusterState>,
    version: Version,
    next: Option<ClusterState>,
}

impl Draft {
    /// The version with the changes so far.
    pub(crate) fn so_far(&self) -> &ClusterState {
        self.next.as_ref().unwrap_or(&self.base)
    }

    pub(crate) fn change(&mut self) -> &mut ClusterState {
        self.next.get_or_insert_with(|| {
            let mut next = (*self.base).clone();
            next.version = self.version;
            next
        })
    }

    /// Returns the new version, or `None` if nothing has changed.
    fn finish(self) -> Option<ClusterState> {
        let mut next = self.next?;
        next.version = self.base.version;
        if next == *self.base {
            return None;
        }
        next.version = self.version;
        Some(next)
    }
}

impl Node {
    /// E1, R1: publishes the state again as a version of this term, so that it can be committed.
    /// After a handover it already contains the new claim, because the predecessor has none any
    /// more.
    pub(crate) fn republish(&mut self, now: Moment) {
        if self.sabotage.is(Mutant::E1SkipsRestamp) {
            return;
        }
        let Mode::Leader(leader) = &self.standing else { return };
        let early = leader.cause == Cause::Handover
            && leader.epoch.is_none()
            && self.hard.state.claim == Claim::None
            && self.hard.state.paused.is_none()
            && self.executor.is_idle()
            && self.cannot_be_boss(now).is_none();
        let early = early || (self.sabotage.is(Mutant::W2ClaimsEarly) && leader.epoch.is_none());
        let mut next = self.new_draft();
        if self.hard.state.is_unborn() {
            self.bind_incarnations(&mut next);
        }
        if early {
            self.write_claim(&mut next);
        }
        next.change();
        if let Some(next) = next.next {
            self.publish(now, next);
        }
    }

    /// K1: records the version that a voter has on disk.
    pub(crate) fn handle_publish_reply(&mut self, from: &NodeId, term: Term, version: Version) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        if term != leader.term {
            return;
        }
        let progress = leader.progress.entry(from.clone()).or_default();
        progress.accepted = progress.accepted.max(Some(version));
    }

    /// K1: commits the version if a majority of the voters has acknowledged exactly this one in the
    /// leader's term.
    pub(crate) fn commit_if_acknowledged(&mut self) {
        let version = self.hard.state.version;
        let early = self.sabotage.is(Mutant::K1CountsOwnCopyEarly);
        let own = self.durable.state.version == version || early;
        let Mode::Leader(leader) = &mut self.standing else { return };
        if leader.committed == version || version.term != leader.term {
            return;
        }
        let members = &self.hard.state.members;
        let have = members
            .voting()
            .filter(|voter| {
                let theirs = leader.progress.get(*voter).and_then(|p| p.accepted);
                if **voter == self.me { own } else { theirs == Some(version) }
            })
            .count();
        let have = if self.sabotage.is(Mutant::K1CommitsAlone) { have + 99 } else { have };
        if have < members.quorum() {
            return;
        }
        leader.committed = version;
        self.note(Note::Committed { version });
        self.answer_commands();
        self.send_state_to_non_voters();
    }

    /// Returns whether this leader's current version is committed.
    pub(crate) fn is_committed(&self) -> bool {
        matches!(&self.standing, Mode::Leader(l) if l.committed == self.hard.state.version)
    }

    /// Publishes the collected changes if the last version is committed.
    pub(crate) fn publish_if_due(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        let may = self.is_committed()
            || self.sabotage.is(Mutant::E1SkipsRestamp)
            || (self.sabotage.is(Mutant::M1ChangesUncommitted) && !leader.commands.is_empty());
        if !may || !self.facts.disk_ok {
            return;
        }
        let handover = leader.handover.as_ref();
        if handover.is_some_and(|handover| matches!(handover.stage, Stage::Sent { .. }))
            && !self.sabotage.is(Mutant::WaitingErasesForeignClaim)
        {
            // TakeOver names the present version. A newer one would cost the successor its votes
            // (V3).
            return;
        }
        if leader.commands.is_empty() && self.spares_disk(now) {
            return self.answer_commands();
        }
        let mut next = self.new_draft();
        self.carry_out_commands(&mut next, now);
        self.readmit(&mut next, now);
        self.bind_incarnations(&mut next);
        self.end_hold_offs(&mut next, now);
        self.update_claim(&mut next, now);
        self.prepare_roles(&mut next, now);
        self.share_roles(&mut next, now);
        let forgotten = |hold_off: &HoldOff| self.forgets(hold_off, now);
        if self.phase == Phase::Boss && next.so_far().hold_offs.get(&self.me).is_some_and(forgotten)
        {
            next.change().hold_offs.remove(&self.me);
        }
        match next.finish() {
            Some(next) => self.publish(now, next),
            None => self.answer_commands(),
        }
    }

    /// Begins the next version.
    fn new_draft(&self) -> Draft {
        let base = self.hard.state.clone();
        let term = match &self.standing {
            Mode::Leader(leader) => leader.term,
            _ => self.hard.term,
        };
        let version = Version { term, index: base.version.index + 1 };
        Draft { base, version, next: None }
    }

    pub(crate) fn publish(&mut self, now: Moment, mut next: ClusterState) {
        next.remember_removed(&self.hard.state.members);
        let state = Arc::new(next);
        let before = std::mem::replace(&mut self.hard.state, state.clone());
        self.outbox.changed();
        self.time_hold_offs(now);
        self.forget_other_incarnations(&before.members);
        if let Mode::Leader(leader) = &mut self.standing {
            for progress in leader.progress.values_mut() {
                progress.published = Some(now);
            }
        }
        self.send_to_voters(&Message::Publish { state });
    }

    /// PROTOCOL.md 6: binds the incarnations that authenticated Hellos have shown. After the first
    /// version this needs a committed version of this term, like any change of votes (M1).
    fn bind_incarnations(&self, next: &mut Draft) {
        let unbound: Vec<(NodeId, bool)> = next
            .so_far()
            .members
            .iter()
            .filter(|(_, m)| m.incarnation.is_none() || self.sabotage.is(Mutant::RebindsLives))
            // N9: a record can get another life without a word to this node.
            .map(|(name, it)| (name.clone(), it.kind.votes() && !it.address.is_store()))
            .collect();
        for (name, votes) in unbound {
            let incarnation = if name == self.me {
                Some(self.incarnation)
            } else {
                // A member that was removed and added again is an observer. Only a Hello since then
                // shows its present incarnation.
                let peer = self.peers.get(&name).filter(|peer| votes || peer.connected);
                peer.map(|peer| peer.incarnation)
            };
            if let Some(incarnation) = incarnation {
                next.change().members.bind(&name, incarnation);
            }
        }
    }

    /// Ends each hold-off that is over by the leader's clocks. This counts for all nodes.
    fn end_hold_offs(&mut self, next: &mut Draft, now: Moment) {
        let over: Vec<NodeId> = self
            .hold_off_ends
            .iter()
            .filter(|(_, (_, end))| end.over_when_both(now))
            .map(|(node, _)| node.clone())
            .collect();
        for node in over {
            let runs = |hold_off: &HoldOff| !hold_off.ended;
            if next.so_far().hold_offs.get(&node).is_some_and(runs)
                && let Some(hold_off) = next.change().hold_offs.get_mut(&node)
            {
                hold_off.ended = true;
                self.note(Note::HoldOffEnded { node });
            }
        }
    }

    /// W3, X6: writes this node's claim before the first effect, and `None` after the last one.
    fn update_claim(&mut self, next: &mut Draft, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        if leader.released {
            if self.phase == Phase::Idle && self.executor.is_idle() {
                self.publish_release(next);
            }
        } else if self.phase == Phase::Waiting
            && leader.epoch.is_none()
            && leader.handover.is_none()
            && self.claim_waits_for(now).is_none()
        {
            if let FenceWindow::Closed(how) = self.fence_window(now) {
                if let Mode::Leader(leader) = &mut self.standing {
                    leader.fence_window_closed_by = how;
                }
                self.note(Note::WindowClosed { how });
            }
            self.write_claim(next);
        }
    }

    /// X6: writes `None` only over this node's own claim. A predecessor's claim stays as it is.
    fn publish_release(&mut self, next: &mut Draft) {
        let claimed = match &next.so_far().claim {
            Claim::Held(held) => self.is_mine(held).then_some(held.epoch),
            Claim::Unknown | Claim::None => None,
        };
        if claimed.is_some() || self.sabotage.is(Mutant::WaitingErasesForeignClaim) {
            next.change().claim = Claim::None;
        }
        let Mode::Leader(leader) = &mut self.standing else { return };
        // The promote was never begun, or it failed. So this node was not boss in that epoch.
        if let Some(epoch) = claimed
            && (self.executor.sent < epoch
                || leader.hold_off_me == Some(HoldOffCause::PromoteFailed))
        {
            next.change().history.retain(|entry| entry.epoch != epoch);
        }
        let set_stay = std::mem::take(&mut leader.set_stay);
        if let Some(cause) = leader.hold_off_me.take() {
            next.change().hold_off(&self.me, cause);
            if let Some(hold_off) = next.so_far().hold_offs.get(&self.me)
                && !hold_off.ended
            {
                let (node, span) = (self.me.clone(), hold_off.span);
                self.note(Note::HeldOff { node, cause, span });
            }
        }
        if set_stay {
            next.change().stay = true;
        }
    }

    fn write_claim(&mut self, next: &mut Draft) {
        let Mode::Leader(leader) = &self.standing else { return };
        let timing = &self.hard.state.timing;
        let held = Held {
            node: self.me.clone(),
            incarnation: self.incarnation,
            epoch: leader.epoch.unwrap_or(Epoch(leader.term.0)),
            fence: timing.fence,
            rho_ppm: timing.rho_ppm,
        };
        let confirmed = matches!(&self.hard.state.claim, Claim::Held(predecessor)
            if !self.is_mine(predecessor) && self.is_confirmed_off(predecessor));
        let cause = if confirmed { Cause::Confirmed } else { leader.cause };
        let entry = HistoryEntry { epoch: held.epoch, node: self.me.clone(), cause };
        let next = next.change();
        if leader.cause == Cause::Elected {
            // An unplanned change ends the `stay` of a switchover.
            next.stay = false;
        }
        next.claim = Claim::Held(held.clone());
        if next.history.last().is_none_or(|last| last.epoch < held.epoch) {
            next.history.push(entry);
            let surplus = next.history.len().saturating_sub(HISTORY);
            next.history.drain(..surplus);
        }
        if let Mode::Leader(leader) = &mut self.standing {
            leader.epoch = Some(held.epoch);
        }
    }
}
