//! What the elector learns from the executor's reports, and what it knows about the executor (X4).

use crate::boss::Phase;
use crate::cluster_state::HoldOffCause;
use crate::executor_messages::ExecutorReport;
use crate::id::Epoch;
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::ready::Reason;
use crate::released::Released;

/// What the elector knows about the executor (X4).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct ExecutorView {
    /// The highest epoch of a permit or revoke that was sent to it.
    pub sent: Epoch,
    /// The highest epoch that its report "idle" has named.
    pub idle: Epoch,
    /// A demote failed and none has succeeded since (X7).
    pub stuck: bool,
}

impl ExecutorView {
    pub(crate) fn is_idle(&self) -> bool {
        self.idle >= self.sent && !self.stuck
    }
}

impl Node {
    /// Handles a report of the executor.
    pub fn handle_hook_outcome(&mut self, now: Moment, report: ExecutorReport) {
        let is_promoting =
            |epoch: Epoch| self.phase == Phase::Promoting && self.executor.sent == epoch;
        match report {
            ExecutorReport::Promoted { epoch } if is_promoting(epoch) => {
                if let Mode::Leader(leader) = &self.standing {
                    let (votes, window) = (leader.votes.clone(), leader.fence_window_closed_by);
                    self.phase = Phase::Boss;
                    self.note(Note::BecameBoss { epoch, votes, window });
                }
            }
            ExecutorReport::PromoteFailed { epoch } if is_promoting(epoch) => {
                // The executor itself demotes the hooks that had started.
                self.phase = Phase::Demoting;
                self.note(Note::PromoteFailed { epoch });
                if let Mode::Leader(leader) = &mut self.standing {
                    leader.hold_off_me = Some(HoldOffCause::PromoteFailed);
                    leader.begin_handover(None, Reason::PromoteFailed);
                }
            }
            // The demote has begun meanwhile.
            ExecutorReport::Promoted { .. } | ExecutorReport::PromoteFailed { .. } => {}
            ExecutorReport::Idle { epoch } => self.handle_idle(epoch),
            ExecutorReport::Stuck { epoch } => {
                // The claim stays. Because this node stops leading, the others continue after their
                // promises and D'. This is the meaning of `on-fence-failure = "alarm"` (section 4).
                self.executor.stuck = true;
                self.note(Note::LettingGoFailed { epoch });
                self.leave_leadership(Reason::LettingGoFailed);
            }
        }
        self.advance(now);
    }

    /// X5: the effects of `epoch` have ended, but the executor cannot record that, and so does not say
    /// "idle". The claim stays, as after a lost lease. The others continue after their promises and D'.
    pub fn handle_not_recorded(&mut self, now: Moment, epoch: Epoch) {
        if epoch == self.executor.sent && !self.executor.is_idle() {
            if self.phase.has_permit() {
                // As after a lost lease, but there is nothing to revoke.
                self.phase = Phase::Fencing;
            }
            self.leave_leadership(Reason::NotRecorded);
            self.advance(now);
        }
    }

    /// X4: ignores a report about an earlier epoch. A report that counts determines the content of
    /// Released (X6).
    fn handle_idle(&mut self, epoch: Epoch) {
        if self.sabotage.is(Mutant::X4AcceptsOldIdle) {
            self.executor.idle = self.executor.sent;
        }
        self.executor.idle = self.executor.idle.max(epoch);
        // X7: the demote that had failed has succeeded.
        self.executor.stuck &= epoch < self.executor.sent;
        if !self.executor.is_idle() {
            let why = "it names an earlier epoch than the last permit";
            let node = self.me.clone();
            self.note(Note::Ignored { node, what: "idle", rule: "X4", why });
            return;
        }
        let phase = std::mem::replace(&mut self.phase, Phase::Idle);
        if matches!(phase, Phase::Idle | Phase::Waiting) {
            self.phase = phase;
            return;
        }
        // The term on disk. The disk may still refuse a higher one, and then this node could lead
        // that term later.
        let (epoch, term) = (self.executor.idle, self.durable.term);
        self.own_released = Some(Released { epoch, term, confirmed: false });
        self.note(Note::Idle { epoch: self.executor.idle });
        // V2: a released lease withholds no vote, even if this node stopped leading before (X7).
        self.own_lease = None;
        if let Mode::Leader(leader) = &mut self.standing {
            leader.released = true;
            if matches!(phase, Phase::Promoting | Phase::Boss) {
                // The executor's permit expired by itself, so the epoch is spent.
                leader.begin_handover(None, Reason::PermitOver);
            }
        }
        self.announce_released(None);
    }
}
