//! The role of this node: the right to act in it, which the leader extends (G4), and the orders to
//! the executor (G5). Any member has one, whether it votes or leads. Which member gets which role is
//! decided in `sharing`.

use std::collections::VecDeque;

use crate::id::{Epoch, Term};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::Node;
use crate::ready::Act;
use crate::role::{GivenRole, RoleFacts, RolePermit};
use crate::timing::LONGEST_PROMISE;

/// How many replies are remembered. The leader names one that is about a round trip old.
const MOST_REPLIES: usize = 64;
/// A longer right than the longest lease earns is not believed.
const LONGEST_RIGHT: Span = LONGEST_PROMISE.times(2);

/// What this node knows about its own role.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct OwnRole {
    /// Whether this node can have a role. If not, it says nothing about roles, and gets none.
    pub takes_part: bool,
    /// The host is about to sleep.
    pub rests: bool,
    pub executor: RoleExecutor,
    pub replies: Replies,
    pub right: Option<RoleRight>,
    pub active: Option<ActiveRole>,
    /// Since when the executor has to end the last role.
    pub ends_since: Option<Moment>,
}

/// What is known of the executor that carries out the role.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum RoleExecutor {
    #[default]
    Answers,
    /// It stands still, so it would not begin a role.
    Stalled,
    /// It has died, so it will not report the end of the role.
    Dead,
}

/// When this node has sent its replies to the heartbeats of one term.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Replies {
    pub term: Term,
    /// By the number of the heartbeat, which increases.
    pub sent: VecDeque<(u64, Moment)>,
}

/// The right to act in the role with this epoch. It is over when EITHER clock has reached `until`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct RoleRight {
    pub epoch: Epoch,
    pub until: Moment,
    /// The role is over within this time after that. The leader that has given the right waits so long.
    pub fence: Span,
}

/// The role that the executor carries out, until it reports the end.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct ActiveRole {
    pub epoch: Epoch,
    /// The end of the right, as the executor was told it last. `None` if it was told to end the role.
    pub until: Option<Moment>,
}

impl OwnRole {
    /// Returns whether nothing of a role keeps this node from ending.
    pub(crate) fn may_leave(&self) -> bool {
        self.active.is_none() || self.executor == RoleExecutor::Dead
    }

    /// Extends the right, which never becomes shorter. A longer D counts only with the end that it came with.
    pub(crate) fn extend(&mut self, given: RoleRight) {
        let before = self.right.filter(|right| right.epoch == given.epoch).unwrap_or(given);
        let until = before.until.latest(given.until);
        let fence = if until == given.until { given.fence } else { given.fence.min(before.fence) };
        self.right = Some(RoleRight { until, fence, ..given });
    }

    fn sent(&self, term: Term, seq: u64) -> Option<Moment> {
        let mut replies = self.replies.sent.iter().filter(|_| self.replies.term == term);
        replies.find(|(number, _)| *number == seq).map(|(_, sent)| *sent)
    }
}

impl Node {
    /// Lets this node have a role. Called right after its start, except for a node whose executor
    /// carries out no roles. `active` is the epoch of a role that an earlier elector was given, and
    /// that may not have ended yet.
    pub fn take_roles(&mut self, active: Option<Epoch>) {
        self.role.takes_part = true;
        self.role.active = active.map(|epoch| ActiveRole { epoch, until: None });
    }

    /// Handles the executor's report that nothing of the role with this epoch, or of an earlier one,
    /// is active. The executor reports the end of each role once, whether it was told to end it or
    /// its time was over.
    pub fn handle_role_ended(&mut self, now: Moment, epoch: Epoch) {
        self.role.active = self.role.active.filter(|active| active.epoch > epoch);
        // It begins again only after another permit.
        self.role.right = self.role.right.filter(|right| right.epoch > epoch);
        self.advance(now);
    }

    /// Handles the end of the executor. The role counts as active, but this node does not wait for its
    /// end any more before it leaves. The others wait for T.
    pub fn handle_role_orphaned(&mut self, now: Moment) {
        self.role.executor = RoleExecutor::Dead;
        self.advance(now);
    }

    /// Handles that the host is about to sleep, or does not sleep any more. Meanwhile this node has no
    /// role. Otherwise the role would go on for a moment when the host wakes, and another member may
    /// have the place by then.
    pub fn handle_rest(&mut self, now: Moment, rests: bool) {
        self.role.rests = rests;
        self.advance(now);
    }

    /// Handles that the executor stands still, or answers again. Meanwhile this node is not there (G1).
    pub fn handle_executor_stalled(&mut self, now: Moment, is_stalled: bool) {
        if self.role.executor != RoleExecutor::Dead {
            self.role.executor =
                if is_stalled { RoleExecutor::Stalled } else { RoleExecutor::Answers };
        }
        self.advance(now);
    }

    /// Returns whether something of a role is active, or may be.
    pub fn is_in_role(&self) -> bool {
        self.role.active.is_some()
    }

    /// Returns the epoch of the role that the executor is to carry out.
    pub fn role_epoch(&self) -> Option<Epoch> {
        self.role.active.filter(|active| active.until.is_some()).map(|active| active.epoch)
    }

    /// Returns what a reply to a heartbeat says about the role.
    pub(crate) fn role_facts(&self, now: Moment) -> Option<RoleFacts> {
        if !self.can_act_in_role(now) {
            return None;
        }
        let active = self.role.active.map(|active| active.epoch);
        let tells = active.is_some() || (self.role.takes_part && self.hard.state.has_roles());
        tells.then_some(RoleFacts { active })
    }

    /// G1: returns whether this node would act in a role that it is given. Otherwise it would keep the place
    /// from the others. A role begins only with an entry on the disk, but it goes on without a write.
    pub(crate) fn can_act_in_role(&self, now: Moment) -> bool {
        let has_disk = self.is_in_role() || self.disk_works(now);
        has_disk && self.role.executor != RoleExecutor::Stalled && !self.hangs_in_role(now)
    }

    /// Returns whether the last role has not ended in time, for example because a process has
    /// survived SIGKILL. Until it has, this node cannot act in any role.
    fn hangs_in_role(&self, now: Moment) -> bool {
        let since = self.role.ends_since;
        since.is_some_and(|since| since.plus(self.role_wait()).over_when_both(now))
    }

    /// G4: remembers when this node has sent a reply. `now` is read before that.
    pub(crate) fn record_reply(&mut self, now: Moment, term: Term, seq: u64) {
        if !self.role.takes_part || !self.hard.state.has_roles() {
            return;
        }
        let replies = &mut self.role.replies;
        if replies.term != term {
            *replies = Replies { term, ..Replies::default() };
        }
        // The right counts from the first reply to a heartbeat that arrives twice.
        if replies.sent.back().is_some_and(|(last, _)| *last >= seq) {
            return;
        }
        replies.sent.push_back((seq, now));
        if replies.sent.len() > MOST_REPLIES {
            replies.sent.pop_front();
        }
    }

    /// G4: extends the right to act, if the permit is for this node's entry.
    pub(crate) fn accept_permit(&mut self, now: Moment, term: Term, permit: RolePermit) {
        let RolePermit { epoch, answered, lasts, fence } = permit;
        let late = self.sabotage.is(Mutant::G4CountsFromReceipt);
        let sent = if late { Some(now) } else { self.role.sent(term, answered) };
        let Some(sent) = sent else { return };
        // A committed epoch belongs to one entry only. An epoch that this node knows only from its disk
        // may be from a version that was never committed.
        let is_known = self.role.right.is_some_and(|right| right.epoch == epoch);
        let is_of_leader = self.durable.state.version.term == term;
        let is_mine = self.own_entry().is_some_and(|entry| entry.epoch == epoch);
        if is_mine && (is_known || is_of_leader) {
            let until = sent.plus(lasts.min(LONGEST_RIGHT));
            let fence = fence.unwrap_or(self.durable.state.timing.fence);
            self.role.extend(RoleRight { epoch, until, fence });
        }
    }

    /// G5: takes the role, keeps it or gives it up. Called at the end of every event.
    pub(crate) fn advance_role(&mut self, now: Moment) {
        self.order_role(now);
        let ends = matches!(self.role.active, Some(ActiveRole { until: None, .. }));
        self.role.ends_since = ends.then(|| self.role.ends_since.unwrap_or(now));
    }

    fn order_role(&mut self, now: Moment) {
        if self.role.right.is_none() && self.role.active.is_none() {
            return;
        }
        let right = self.live_right(now);
        match (self.role.active, right) {
            (None, Some((given, RoleRight { epoch, until, fence }))) => {
                let role = given.role.clone();
                self.role.active = Some(ActiveRole { epoch, until: Some(until) });
                self.act(Act::TakeRole { role, epoch, until, fence });
            }
            (Some(ActiveRole { epoch, until: Some(told) }), right) => {
                let right = right.map(|(_, right)| right).filter(|right| right.epoch == epoch);
                let Some(RoleRight { until, fence, .. }) = right else {
                    self.role.active = Some(ActiveRole { epoch, until: None });
                    return self.act(Act::DropRole { epoch });
                };
                if until != told && self.is_keep_due(told, now) {
                    self.role.active = Some(ActiveRole { epoch, until: Some(until) });
                    self.act(Act::KeepRole { epoch, until, fence });
                }
            }
            (None, None) | (Some(ActiveRole { until: None, .. }), _) => {}
        }
    }

    /// The executor is told the end of the right again when less than L is left of what it knows. So
    /// it hears that about once in each L, and has the whole right when the leader is lost.
    fn is_keep_due(&self, told: Moment, now: Moment) -> bool {
        told.minus(self.hard.state.timing.lease).over_when_either(now)
    }

    /// Returns this node's entry and its right to act in it now.
    fn live_right(&self, now: Moment) -> Option<(&GivenRole, RoleRight)> {
        let may = !self.leaving && !self.role.rests && self.role.executor != RoleExecutor::Dead;
        let right = self.role.right.filter(|right| may && !right.until.over_when_either(now))?;
        let entry = self.own_entry().filter(|entry| entry.epoch == right.epoch)?;
        let is_own = self.sabotage.is(Mutant::G4EndsWithOwnFence);
        let fence = if is_own { self.hard.state.timing.fence } else { right.fence };
        Some((entry, RoleRight { fence, ..right }))
    }

    /// Returns this node's entry on its disk, unless it has to give its role up.
    fn own_entry(&self) -> Option<&GivenRole> {
        let state = &self.durable.state;
        let entry = state.roles.given.get(&self.me)?;
        let ends = entry.ending && !self.sabotage.is(Mutant::G5IgnoresMark);
        let is_mine = entry.incarnation == self.incarnation;
        (is_mine && !ends && state.knows(&self.me, self.incarnation)).then_some(entry)
    }

    /// Returns when [`Node::advance_role`] has something to do without another event.
    pub(crate) fn role_wake(&self) -> Option<Moment> {
        let told = self.role.active?.until?;
        let can_keep = self.role.right.is_some_and(|right| right.until != told);
        Some(if can_keep { told.minus(self.hard.state.timing.lease) } else { told })
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster_state::{ClusterState, Policy};
    use crate::hard_state::HardState;
    use crate::id::{ClusterId, Incarnation, NodeId};
    use crate::members::{Address, Kind, Member, Members};
    use crate::node::InitialState;
    use crate::role::{RoleName, RoleRule, Share};
    use crate::timing::{Profile, Timing};

    use super::*;

    #[test]
    fn a_member_whose_last_role_does_not_end_leaves_its_place_to_others() {
        let (me, timing) = (NodeId::new("alpha"), Timing::of(Profile::Lan));
        let member = Member::new(Address::Host("localhost".to_owned(), 1), Kind::Voter, 0);
        let members = Members::new([(me.clone(), member)]).expect("valid");
        let roles = vec![RoleRule { name: RoleName::new("green"), share: Share::Rest }];
        let policy = Policy { roles, ..Policy::default() };
        let now = Moment::default();
        let mut node = Node::start(
            now,
            InitialState {
                me,
                incarnation: Incarnation(1),
                cluster: ClusterId(1),
                hard: HardState::unborn(ClusterState::unborn(members, timing, policy)),
                first_term: Term(1),
                last_epoch: Epoch(0),
                stuck: false,
                ready: true,
                seed: 1,
            },
        );
        node.take_roles(Some(Epoch(5)));
        node.handle_timeout(now);
        let active = |node: &Node, at| node.role_facts(at).map(|facts| facts.active);
        assert_eq!(active(&node, now), Some(Some(Epoch(5))));
        let late = now.plus(timing.role_wait());
        assert_eq!(active(&node, late), None);
        node.handle_role_ended(late, Epoch(5));
        assert_eq!(active(&node, late), Some(None), "it can have a role again");
    }
}
