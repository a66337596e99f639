//! Which members a leader can count on when the votes change (M1): who has answered it, who is known to be
//! gone, and whose answer an operator's order still waits for.

use std::collections::BTreeSet;

use crate::command::{CommandError, MemberChange};
use crate::id::NodeId;
use crate::members::{Member, Members};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};

/// M1: the last order that changes a vote, while orders wait. Older answers do not count for it, because a
/// voter may have just crashed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct WaitingOrder {
    pub at: Moment,
    /// The number of the last heartbeat before it.
    pub seq: u64,
    /// The members that have answered a later one.
    pub answered: BTreeSet<NodeId>,
}

/// M1: returns whether the others must be there for this change of a member.
pub(super) fn needs_answers(before: Option<&Member>, after: Option<&Member>) -> bool {
    let kind = |member: Option<&Member>| member.map(|it| it.kind).filter(|kind| kind.votes());
    let moves_record = before
        .zip(after)
        .is_some_and(|(old, new)| old.address.is_store() && old.address != new.address);
    kind(before) != kind(after) || (moves_record && kind(before).is_some())
}

impl Node {
    /// M1: returns whether `node` has yet to answer what was sent after the waiting order.
    pub(super) fn owes_answer(&self, node: &NodeId) -> bool {
        let Some(order) = self.waiting_order() else { return false };
        let has_answered = if self.is_store(node) {
            // N5: the proxy answers heartbeats without a request.
            self.record.written_at.is_some_and(|at| at.boot >= order.at.boot)
                || self.sabotage.is(Mutant::M1TrustsOldRecord)
        } else {
            *node == self.me || order.answered.contains(node)
        };
        !has_answered && !self.sabotage.is(Mutant::M1TrustsOldAnswers)
    }

    fn waiting_order(&self) -> Option<&WaitingOrder> {
        let Mode::Leader(leader) = &self.standing else { return None };
        leader.order.as_ref()
    }

    /// M1: refuses an operator's change that is not possible now. If it changes a vote, the members are
    /// asked at once.
    pub(crate) fn examine_change(
        &mut self,
        now: Moment,
        change: &MemberChange,
    ) -> Result<(), CommandError> {
        let members = &self.hard.state.members;
        self.list_after(now, members, change)?;
        if needs_answers(members.find(change.node()), change.applied(members)?.as_ref())
            && let Mode::Leader(leader) = &mut self.standing
        {
            leader.order =
                Some(WaitingOrder { at: now, seq: leader.seq, answered: BTreeSet::new() });
            leader.next_heartbeat = now;
        }
        Ok(())
    }

    pub(super) fn is_store(&self, node: &NodeId) -> bool {
        self.hard.state.members.store().is_some_and(|(name, _)| name == node)
    }

    /// Returns whether a quorum of `members` has answered this leader within L.
    pub(crate) fn has_answers_of_quorum(&self, members: &Members, now: Moment) -> bool {
        members.voting().filter(|voter| self.is_answering(voter, now)).count() >= members.quorum()
    }

    /// M1: returns why no further answer of a member will come, although its last one may be recent.
    pub(super) fn why_gone(&self, node: &NodeId) -> Option<&'static str> {
        if self.is_store(node) {
            return self.has_lost_record(node).then_some("has lost its record");
        }
        if self.stopped.contains(node) {
            return Some("has stopped");
        }
        self.has_other_directory(node).then_some("has come with a new state directory")
    }

    /// Returns whether a server has connected with another incarnation than the bound one.
    pub(super) fn has_other_directory(&self, node: &NodeId) -> bool {
        let server = self.hard.state.members.find(node).filter(|it| !it.address.is_store());
        let bound = server.and_then(|member| member.incarnation);
        self.peers.get(node).zip(bound).is_some_and(|(peer, bound)| peer.incarnation != bound)
    }

    /// Returns whether `node` is this leader, or has answered it within L and is not known to be gone.
    pub(super) fn is_answering(&self, node: &NodeId, now: Moment) -> bool {
        let is_silent = self.is_unheard(node, now) || self.is_overdue(node, now);
        *node == self.me || (!is_silent && self.why_gone(node).is_none())
    }

    /// M1: returns whether `node` has owed an answer for 2L, or a store for two requests if that is longer.
    /// Its old ones may still arrive.
    pub(super) fn is_overdue(&self, node: &NodeId, now: Moment) -> bool {
        let timing = &self.hard.state.timing;
        let request = if self.is_store(node) { timing.store_patience() } else { Span::ZERO };
        let patience = timing.lease.max(request).times(2);
        self.waiting_order().is_some_and(|order| order.at.elapsed(now) >= patience)
            && self.owes_answer(node)
    }

    /// Returns whether `node` would store the next version of this leader.
    pub(crate) fn can_commit(&self, node: &NodeId, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let can_write = leader.progress.get(node).is_none_or(|progress| progress.facts.disk_ok);
        self.is_answering(node, now) && can_write
    }

    /// Returns whether this leader has had no answer from `node` within L.
    pub(crate) fn is_unheard(&self, node: &NodeId, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return true };
        let heard = leader.progress.get(node).and_then(|progress| progress.heard);
        heard.is_none_or(|heard| heard.elapsed(now) >= self.hard.state.timing.lease)
    }
}
