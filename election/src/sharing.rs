//! The leader shares out the roles, with the fewest moves. Each member gives its role up in time
//! before another one can get it (PROTOCOL.md 5, G1 to G4 and G6). What a member does in its role is
//! in `own_role`.

use std::collections::{BTreeMap, BTreeSet};

use crate::boss::{Phase, Wait};
use crate::cluster_state::ClusterState;
use crate::id::{Epoch, NodeId, Term, Version};
use crate::leader::Leader;
use crate::members::{Kind, Member};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::own_role::RoleRight;
use crate::publish::Draft;
use crate::role::{GivenRole, RoleName, RolePermit, RoleRule, Roles, sizes};

/// What a member has told this leader about its role, in its newest reply to a heartbeat.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct ToldRole {
    /// The number of the heartbeat.
    pub seq: u64,
    /// When the reply arrived.
    pub at: Moment,
    /// The version that was durable there.
    pub version: Version,
    pub active: Option<Epoch>,
}

/// The members that can have a role now.
type Present<'a> = BTreeMap<&'a NodeId, &'a Member>;
/// Members, each with the role that it gets or loses.
type Moves = Vec<(NodeId, RoleName)>;

impl ClusterState {
    /// Returns how long the leader waits for a silent member to give up its role (T in G6). The
    /// wait is longer while members may still act under an earlier timing.
    pub fn role_wait(&self) -> Span {
        self.timing.role_wait().max(self.roles.patience)
    }

    /// Returns whether any role is defined or given. If not, nodes and messages are as in a version
    /// without roles.
    pub(crate) fn has_roles(&self) -> bool {
        !self.policy.roles.is_empty() || !self.roles.given.is_empty()
    }
}

/// A new sharing of the roles.
struct Sharing {
    roles: Roles,
    given: Moves,
    lost: Moves,
}

impl Leader {
    /// Returns since when this leader can know the members and their rights.
    fn roles_since(&self) -> Moment {
        self.roles_since.map_or(self.elected_at, |since| since.latest(self.elected_at))
    }
}

impl Node {
    /// G1 to G3, G6: puts a new sharing of the roles into the next version if it differs from the
    /// present one. It looks at every member, so it runs only after a heartbeat.
    pub(crate) fn share_roles(&mut self, next: &mut Draft, now: Moment) {
        let Some(Sharing { roles, given, lost }) = self.new_sharing(next.so_far(), now) else {
            return;
        };
        next.change().roles = roles;
        if !given.is_empty() || !lost.is_empty() {
            self.note(Note::RolesShared { given, lost });
        }
    }

    /// G3: marks the entry of a member in the version that drains it. The next sharing may be far away,
    /// and a leader would give permits until then.
    pub(crate) fn end_role_of(&mut self, next: &mut Draft, node: NodeId) {
        let lost = next.change().roles.end([node].into(), |_, _| false);
        if !lost.is_empty() {
            self.note(Note::RolesShared { given: Moves::new(), lost });
        }
    }

    /// Returns the sharing that the next version should have, or `None` if nothing changes.
    fn new_sharing(&self, state: &ClusterState, now: Moment) -> Option<Sharing> {
        let Mode::Leader(leader) = &self.standing else { return None };
        if !state.has_roles() || !self.may_share_roles(leader, state, now) {
            return None;
        }
        let mut roles = state.roles.clone();
        let is_free = |node: &NodeId, entry: &GivenRole| self.is_place_free(node, entry, now);
        if leader.released {
            // G3: no next leader may come, as after the drain of the last voter.
            let drained = state.members.iter().filter(|(_, member)| member.drained.is_some());
            let lost = roles.end(drained.map(|(name, _)| name.clone()).collect(), is_free);
            return (roles != state.roles).then_some(Sharing { roles, given: Moves::new(), lost });
        }
        let present = self.present_members(state, now);
        let lost = roles.end(surplus(state, &present), is_free);
        let given = if state.paused.is_none() {
            roles.give(&state.policy.roles, &present, leader.term)
        } else {
            Moves::new()
        };
        if leader.roles_since().plus(roles.patience).over_when_both(now) {
            roles.patience = Span::ZERO;
        }
        (roles != state.roles).then_some(Sharing { roles, given, lost })
    }

    /// Called for each version, before the roles are shared out. A leader has to hear from the members
    /// again when the first role is defined (G3). When the lease or the fence window is shortened, the
    /// next leader has to know for how long members may still act under the longer ones (G6).
    pub(crate) fn prepare_roles(&mut self, next: &mut Draft, now: Moment) {
        let (before, after) = (&self.hard.state, next.so_far());
        let is_first = after.has_roles() && !before.has_roles();
        let wait = self.role_wait();
        let shortens = before.timing != after.timing && wait > after.timing.role_wait();
        let shortens = shortens && !before.roles.given.is_empty();
        if shortens {
            next.change().roles.patience = wait;
        }
        if let Mode::Leader(leader) = &mut self.standing
            && (is_first || shortens)
        {
            leader.roles_since = Some(now);
        }
    }

    /// G3: returns whether this leader can share out the roles now. The choice of the boss comes first:
    /// another version would delay it.
    fn may_share_roles(&self, leader: &Leader, state: &ClusterState, now: Moment) -> bool {
        let has_sent = leader.sent.back().is_some_and(|heartbeat| heartbeat.sent == now);
        if !has_sent || leader.handover.is_some() {
            return false;
        }
        let becomes_boss = self.phase == Phase::Waiting
            && !matches!(self.promote_waits_for(now), Some(Wait::Paused | Wait::Ineligible));
        let has_told = |(name, member): (&NodeId, &Member)| {
            *name == self.me
                || !can_have_role(member)
                || self.stopped.contains(name)
                || self.told_role(name).is_some()
        };
        let knows_all = || {
            self.sabotage.is(Mutant::G3DecidesAtOnce)
                || leader.roles_since().plus(self.role_wait()).over_when_both(now)
                || state.members.iter().all(has_told)
        };
        !becomes_boss && knows_all()
    }

    /// G1: returns the members that can have a role now. While the cluster is paused, this includes
    /// those that do not answer.
    fn present_members<'a>(&self, state: &'a ClusterState, now: Moment) -> Present<'a> {
        let wait = self.role_wait();
        let is_there = |name: &NodeId| {
            if *name == self.me {
                return self.role.takes_part && !self.leaving && self.can_act_in_role(now);
            }
            let told = self.told_role(name);
            !self.stopped.contains(name) && told.is_some_and(|told| told.at.elapsed(now) < wait)
        };
        let members = state.members.iter().filter(|(_, member)| can_have_role(member));
        members.filter(|(name, _)| state.paused.is_some() || is_there(name)).collect()
    }

    /// G6: returns whether the member cannot act in the role of its present entry any more.
    fn is_place_free(&self, node: &NodeId, entry: &GivenRole, now: Moment) -> bool {
        let has_given_up = || {
            let version = self.hard.state.version;
            if *node == self.me {
                return self.durable.state.version == version && self.role.active.is_none();
            }
            let told = self.told_role(node);
            told.is_some_and(|told| told.version == version && told.active.is_none())
        };
        let member = self.hard.state.members.find(node);
        let is_bound = member.is_some_and(|it| it.incarnation == Some(entry.incarnation));
        // A drain puts the mark into the next version, which no member has seen yet.
        let is_marked = self.hard.state.roles.given.get(node).is_some_and(|it| it.ending);
        let is_marked = is_marked || (entry.ending && self.sabotage.is(Mutant::G6TrustsNextMark));
        (is_marked && is_bound && has_given_up())
            || self.right_ends(node).over_when_both(now)
            || self.sabotage.is(Mutant::G6GivesAtOnce)
    }

    /// G4: returns the permit for another member to act in its role, and records how long it can do
    /// that. One that has stopped gets none before it connects again.
    pub(crate) fn permit_role(&mut self, node: &NodeId, now: Moment) -> Option<RolePermit> {
        let entry = self.hard.state.roles.given.get(node).filter(|entry| !entry.ending)?;
        let may = self.may_permit_roles(now) && !self.stopped.contains(node);
        let told = self.told_role(node).filter(|_| may)?;
        let (epoch, answered) = (entry.epoch, told.seq);
        let end = told.at.plus(self.role_wait()).latest(self.right_ends(node));
        self.set_right_end(node, end);
        let timing = &self.hard.state.timing;
        Some(RolePermit { epoch, answered, lasts: timing.role_right(), fence: Some(timing.fence) })
    }

    /// G4: extends this leader's own right to act in its role. It ends L after the lease, and
    /// within 2L like any other: the lease may have been earned with a longer L.
    pub(crate) fn extend_own_right(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        let entry = self.hard.state.roles.given.get(&self.me);
        let entry = entry.filter(|it| !it.ending && it.incarnation == self.incarnation);
        if let Some(epoch) = entry.map(|entry| entry.epoch)
            && let Some(lease) = leader.lease
            && self.may_permit_roles(now)
        {
            let timing = self.hard.state.timing;
            let is_long = self.sabotage.is(Mutant::G4RestsOnLongLease);
            let end =
                if is_long { lease.until } else { lease.until.earliest(now.plus(timing.lease)) };
            self.role.extend(RoleRight {
                epoch,
                until: end.plus(timing.lease),
                fence: timing.fence,
            });
            self.set_right_end(&self.me.clone(), now.plus(self.role_wait()));
        }
    }

    /// G4: returns whether no other node can have been elected.
    fn may_permit_roles(&self, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let released = leader.released && !self.sabotage.is(Mutant::G4PermitsAfterRelease);
        !released && self.is_committed() && leader.lease.is_some_and(|lease| lease.is_live(now))
    }

    /// G6: handles that a member has stopped in order. It does that only when no role is active there.
    pub(crate) fn free_stopped(&mut self, now: Moment, node: &NodeId) {
        let entry = self.hard.state.roles.given.get(node);
        let life = self.peers.get(node).map(|peer| peer.incarnation);
        if entry.is_some_and(|entry| Some(entry.incarnation) == life) {
            self.set_right_end(node, now);
        }
    }

    /// Returns when the right of `node` is over that this leader or an earlier one has given, and
    /// everything that it has done in its role.
    fn right_ends(&self, node: &NodeId) -> Moment {
        let Mode::Leader(leader) = &self.standing else { return Moment::default() };
        let known = leader.rights.get(node).copied();
        known.unwrap_or_else(|| leader.elected_at.plus(self.role_wait()))
    }

    fn set_right_end(&mut self, node: &NodeId, end: Moment) {
        if let Mode::Leader(leader) = &mut self.standing {
            leader.rights.insert(node.clone(), end);
        }
    }

    fn told_role(&self, node: &NodeId) -> Option<&ToldRole> {
        let Mode::Leader(leader) = &self.standing else { return None };
        leader.progress.get(node)?.role.as_ref()
    }

    /// Returns T of G6 in the state of this node.
    pub(crate) fn role_wait(&self) -> Span {
        self.hard.state.role_wait()
    }
}

/// Returns whether a member can have a role if it is there.
fn can_have_role(member: &Member) -> bool {
    member.kind != Kind::Witness && member.drained.is_none() && member.incarnation.is_some()
}

/// G3: returns the members whose entry has to go.
fn surplus(state: &ClusterState, present: &Present<'_>) -> BTreeSet<NodeId> {
    let mut holders: BTreeMap<&RoleName, Vec<(Epoch, &NodeId)>> = BTreeMap::new();
    let mut going = BTreeSet::new();
    for (node, entry) in &state.roles.given {
        let member = present.get(node);
        if !entry.ending && member.is_some_and(|it| it.incarnation == Some(entry.incarnation)) {
            holders.entry(&entry.role).or_default().push((entry.epoch, node));
        } else {
            going.insert(node.clone());
        }
    }
    for (rule, size) in state.policy.roles.iter().zip(sizes(&state.policy.roles, present.len())) {
        let mut holders = holders.remove(&rule.name).unwrap_or_default();
        holders.sort_unstable();
        if state.paused.is_none() {
            going.extend(holders.into_iter().skip(size).map(|(_, node)| node.clone()));
        }
    }
    // The other roles are not defined any more.
    going.extend(holders.into_values().flatten().map(|(_, node)| node.clone()));
    going
}

impl Roles {
    /// Marks the entries of these members, and removes those whose place is free. Returns the roles that
    /// are lost by that.
    fn end(
        &mut self,
        going: BTreeSet<NodeId>,
        is_free: impl Fn(&NodeId, &GivenRole) -> bool,
    ) -> Moves {
        let mut lost = Moves::new();
        for node in going {
            let Some(entry) = self.given.get_mut(&node) else { continue };
            let is_free = is_free(&node, entry);
            if !std::mem::replace(&mut entry.ending, true) {
                lost.push((node.clone(), entry.role.clone()));
            }
            if is_free {
                self.given.remove(&node);
            }
        }
        lost
    }

    /// Gives the free places to members without a role, in the order of joining.
    fn give(&mut self, rules: &[RoleRule], present: &Present<'_>, term: Term) -> Moves {
        let members = present.iter().map(|(node, member)| (*node, *member));
        let mut idle: Vec<_> =
            members.filter(|(node, _)| !self.given.contains_key(*node)).collect();
        idle.sort_by_key(|(node, member)| (member.joined, *node));
        let mut idle = idle.into_iter();
        let mut given = Moves::new();
        for (rule, size) in rules.iter().zip(sizes(rules, present.len())) {
            let taken = self.given.values().filter(|entry| entry.role == rule.name).count();
            for (node, member) in idle.by_ref().take(size.saturating_sub(taken)) {
                let Some(incarnation) = member.incarnation else { continue };
                self.last = Epoch(self.last.0.saturating_add(1).max(term.0));
                let (role, epoch) = (rule.name.clone(), self.last);
                given.push((node.clone(), role.clone()));
                let entry = GivenRole { role, epoch, incarnation, ending: false };
                self.given.insert(node.clone(), entry);
            }
        }
        given
    }
}

#[cfg(test)]
mod tests;
