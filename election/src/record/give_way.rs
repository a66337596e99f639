//! N11: a leader that cannot be boss leaves the record to the other server. It cannot hand over to a
//! server that it does not hear, and that one cannot win while the promise in the record is renewed.

use crate::boss::Phase;
use crate::cluster_state::Cause;
use crate::command::{Command, CommandError};
use crate::eligibility::Ineligible;
use crate::id::{NodeId, Version};
use crate::leader::Leader;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::ready::Reason;

/// A leader that cannot act gives way again after this many Q. Commands need a leader meanwhile.
const PROMISES_IN_A_TURN: u64 = 6;

impl Node {
    /// Stops leading if the other server may be the better boss, and only the record keeps it out.
    pub(crate) fn give_way_if_due(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        if self.is_at_rest(leader) && self.is_in_the_way(leader, now) {
            self.begin_wait(now);
            self.release_leadership(Reason::GivesWay);
        }
    }

    /// Begins the wait for a leader that has demoted and now loses its lease. Its promise may be in the
    /// record, so it would win the next election before the other server.
    pub(crate) fn give_way_after_lease(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        if self.has_demoted(leader) && self.server_with_turn(leader, now).is_some() {
            self.begin_wait(now);
        }
    }

    /// Returns whether it is the turn of the other server, and that one has not answered for L.
    pub(crate) fn is_in_the_way(&self, leader: &Leader, now: Moment) -> bool {
        self.server_with_turn(leader, now).is_some_and(|other| {
            let heard = leader.progress.get(other).and_then(|it| it.heard);
            heard.unwrap_or(leader.elected_at).elapsed(now) >= self.hard.state.timing.lease
        })
    }

    /// A leader that has renewed (R2) had released before.
    fn has_demoted(&self, leader: &Leader) -> bool {
        leader.released || (leader.cause == Cause::Renewed && self.phase == Phase::Waiting)
    }

    fn begin_wait(&mut self, now: Moment) {
        // N2, N7: the other server sees the last renewal within Q/5, and then waits for Q.
        let enough = self.hard.state.timing.record_promise().times(3).part(2);
        self.campaign.gives_way_until = now.plus(enough);
        self.campaign.gives_way_uncommitted = !self.is_committed();
    }

    /// Ends the wait for a server that asks for a vote and lacks a version that only this node may have.
    /// It can get that version only from a leader.
    pub(crate) fn end_wait_for_older(&mut self, version: Version) {
        if self.campaign.gives_way_uncommitted && version < self.hard.state.version {
            self.campaign.gives_way_until = Moment::default();
        }
    }

    /// Returns for how much longer this node leaves the election to the other server.
    pub fn gives_way_for(&self, now: Moment) -> Span {
        let left = self.campaign.gives_way_until.left_until_both(now);
        if left > Span::ZERO && self.cannot_be_boss(now).is_some() { left } else { Span::ZERO }
    }

    /// Refuses a command that needs a leader while this node gives way.
    pub(crate) fn require_no_wait(
        &self,
        now: Moment,
        command: &Command,
    ) -> Result<(), CommandError> {
        let needs_no_leader = matches!(
            command,
            Command::SetReady(_)
                | Command::SetHealth(_)
                | Command::Leave
                | Command::Confirm { .. }
                | Command::FoundAnew { .. }
        );
        if needs_no_leader || self.gives_way_for(now) == Span::ZERO {
            return Ok(());
        }
        Err(CommandError::TryAgain(if self.lets_me_return(now, command) {
            "this server has waited for the other one, and leads again soon"
        } else {
            "this server waits some seconds for the other one to take over"
        }))
    }

    /// Ends the wait for a command that lets this node be boss again, so that it succeeds when it is
    /// repeated.
    pub(crate) fn end_wait_for(&mut self, now: Moment, command: &Command) {
        if self.lets_me_return(now, command) {
            self.campaign.gives_way_until = Moment::default();
        }
    }

    fn lets_me_return(&self, now: Moment, command: &Command) -> bool {
        match command {
            Command::Undrain { node } => {
                *node == self.me && self.ineligible(node, now) == Some(Ineligible::Drained)
            }
            Command::Clear { node } => *node == self.me && self.held_off(node, now).is_some(),
            _ => false,
        }
    }

    /// Returns whether no effect is active, and the record has all that the next leader needs.
    fn is_at_rest(&self, leader: &Leader) -> bool {
        matches!(self.phase, Phase::Idle | Phase::Waiting)
            && self.executor.is_idle()
            && leader.handover.is_none()
            && leader.hold_off_me.is_none()
            && leader.commands.is_empty()
            && self.is_committed()
    }

    /// Returns whether `other` should have its chance now.
    fn is_due(&self, leader: &Leader, other: &NodeId, now: Moment) -> bool {
        let is_out_of_service = self.ineligible(&self.me, now).is_some()
            || self.unhealthy(&self.me, now) == Some(Ineligible::Ill);
        let was_heard = leader.progress.get(other).is_some_and(|it| it.heard.is_some());
        // If it has won alone, the other server has just had its chance.
        let is_first =
            self.has_demoted(leader) || was_heard || self.sabotage.is(Mutant::N11GivesWayAtOnce);
        let turn = self.hard.state.timing.record_promise().times(PROMISES_IN_A_TURN);
        let is_again = leader.elected_at.plus(turn).over_when_both(now)
            && self.cannot_be_boss(now).is_some()
            && !self.sabotage.is(Mutant::N11GivesWayOnce);
        // One that has stopped in order is probably off, but may be back behind a link that is cut.
        (is_out_of_service && is_first && !self.stopped.contains(other)) || is_again
    }

    /// Returns the other server of a pair if it could be boss, and should have its chance now.
    fn server_with_turn(&self, leader: &Leader, now: Moment) -> Option<&NodeId> {
        let state = &self.hard.state;
        state.members.store().filter(|(_, record)| record.kind.votes())?;
        if state.paused.is_some() || self.sabotage.is(Mutant::N11KeepsTheRecord) {
            return None;
        }
        let could_be_boss =
            |name: &&NodeId| **name != self.me && self.ineligible(name, now).is_none();
        state.members.voting().find(could_be_boss).filter(|other| self.is_due(leader, other, now))
    }
}
