//! What the checks of the members decide: which node should be boss, and when an ill boss hands over
//! (PROTOCOL.md 5, H1 to H6). Which node may be boss never depends on it: votes, leases, claims and
//! waits ignore the health.

use crate::boss::Phase;
use crate::cluster_state::{Cause, HoldOff, HoldOffCause, WhenAllFail};
use crate::eligibility::Ineligible;
use crate::handover::Unfit;
use crate::health::{Condition, Health};
use crate::id::NodeId;
use crate::members::Member;
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::preference::{Contender, Criterion, compare, level_scores};
use crate::ready::Reason;

impl Node {
    /// H1: returns what a node has told about its health. One that has told nothing counts as healthy.
    pub(crate) fn health(&self, node: &NodeId, now: Moment) -> Health {
        if *node == self.me {
            return self.facts.health;
        }
        let Mode::Leader(leader) = &self.standing else { return Health::default() };
        let fresh = self.hard.state.timing.lease;
        let told = leader.progress.get(node);
        let told = told.filter(|it| it.heard.is_some_and(|heard| heard.elapsed(now) < fresh));
        told.map_or_default(|it| it.facts.health)
    }

    /// H3: returns what the checks of `node` say against it.
    pub(crate) fn unhealthy(&self, node: &NodeId, now: Moment) -> Option<Ineligible> {
        match self.health(node, now).condition {
            Condition::Healthy => None,
            Condition::Unknown => Some(Ineligible::NoResult),
            Condition::Fault => Some(Ineligible::Ill),
        }
    }

    /// W5, H3: returns why this node does not become boss, or `None` if it can.
    pub(crate) fn cannot_be_boss(&self, now: Moment) -> Option<Ineligible> {
        self.ineligible(&self.me, now).or_else(|| {
            let ill = self.unhealthy(&self.me, now)?;
            let acts = ill == Ineligible::Ill && self.is_best_of_ill(now);
            (!acts && !self.sabotage.is(Mutant::H3PromotesIll)).then_some(ill)
        })
    }

    /// Returns whether this leader becomes boss although its checks fail: no healthy node could take
    /// over, and the others have had the time to say that they are healthy.
    fn is_best_of_ill(&self, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        if self.hard.state.policy.when_all_fail == WhenAllFail::Release
            || self.healthy_successor(now).is_some()
        {
            return false;
        }
        let has_told = |node: &NodeId| {
            let told = leader.progress.get(node).filter(|it| it.heard.is_some());
            told.is_some_and(|it| it.facts.health.condition != Condition::Unknown)
        };
        let patience = self.hard.state.timing.promise();
        leader.elected_at.plus(patience).over_when_both(now)
            || self
                .eligible(now)
                .all(|(node, _)| *node == self.me || self.stopped.contains(node) || has_told(node))
    }

    pub(crate) fn contender<'a>(
        &self,
        node: &'a NodeId,
        member: &'a Member,
        now: Moment,
    ) -> Contender<'a> {
        let mut health = self.health(node, now);
        if self.sabotage.is(Mutant::H2IgnoresWeights) {
            health.weight = 0;
        }
        let limited = *node != self.me && self.limited(node, now).is_some();
        Contender { node, member, health, limited }
    }

    /// H2: returns this node and those that could take over from it now, as a leader compares them.
    pub(crate) fn contenders(&self, now: Moment) -> Vec<Contender<'_>> {
        let members = self.hard.state.members.iter();
        let fit = members.filter(|(node, _)| **node == self.me || self.is_fit(node, now));
        let mut all: Vec<_> = fit.map(|(node, it)| self.contender(node, it, now)).collect();
        level_scores(&mut all);
        all
    }

    /// Returns the best healthy node that could take over now. A doubtful one is not worth a
    /// handover if this node can be boss although it is ill.
    fn healthy_successor(&self, now: Moment) -> Option<NodeId> {
        let has_choice = self.hard.state.policy.when_all_fail == WhenAllFail::Keep;
        let best = self.best_of(&self.contenders(now), now, |it| {
            let is_left_out = has_choice && self.is_doubtful(it.node, now);
            it.health.condition == Condition::Healthy && !is_left_out
        });
        best.map(|best| best.node.clone())
    }

    /// Returns the node to which a leader hands over that cannot be boss for the reason `why`. An ill
    /// leader needs a healthy one: two ill ones would hand over to each other for ever.
    pub(crate) fn successor_instead(
        &self,
        why: Ineligible,
        now: Moment,
    ) -> Option<(NodeId, Reason)> {
        match why {
            Ineligible::Ill | Ineligible::NoResult => {
                Some((self.healthy_successor(now)?, Reason::Unhealthy))
            }
            _ => Some((self.best_successor(now)?, Reason::Ineligible)),
        }
    }

    /// R2: returns whether only this leader can keep the roles going, because its checks fail and no
    /// healthy node could take over. It gives no permits while it has released (G4).
    pub(crate) fn leads_for_roles(&self, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let state = &self.hard.state;
        state.has_roles()
            // A successor may be silent because it writes its vote. A new term would void the handover (V4).
            && leader.seek_after.over_when_both(now)
            && state.policy.when_all_fail == WhenAllFail::Release
            && self.cannot_be_boss(now) == Some(Ineligible::Ill)
            && self.healthy_successor(now).is_none()
    }

    /// Returns the node that takes over from a boss that has demoted for its health. `chosen` may have
    /// fallen ill meanwhile. Then a node that can still be boss itself hands over only to a better one.
    pub(crate) fn successor_of_ill(&self, chosen: Option<&NodeId>, now: Moment) -> Option<NodeId> {
        let is_well = |to: &&NodeId| self.is_fit(to, now) && self.unhealthy(to, now).is_none();
        chosen.filter(is_well).cloned().or_else(|| match self.facts.health.condition {
            Condition::Healthy => self.better_successor(now),
            Condition::Unknown | Condition::Fault => self.healthy_successor(now),
        })
    }

    /// H6: counts a leader that was chosen although it cannot be boss. A member with an earlier version
    /// does not know its health, and would choose it again and again.
    pub(crate) fn count_as_chosen(&mut self, reason: Reason) {
        if let Mode::Leader(leader) = &mut self.standing
            && (leader.cause, reason) == (Cause::Handover, Reason::Unhealthy)
        {
            leader.hold_off_me = Some(HoldOffCause::Unhealthy);
        }
    }

    /// H4, H5: begins a handover if the checks of this boss fail and another node should be boss
    /// instead. Returns whether it has begun one.
    pub(crate) fn give_up_for_health(&mut self, now: Moment) -> bool {
        self.watch_own_health(now);
        if !self.facts.health.is_ill() || self.hard.state.paused.is_some() {
            return false;
        }
        let to = self.healthier(now);
        if to.is_none() && !self.releases(now) {
            return false;
        }
        if let Mode::Leader(leader) = &mut self.standing
            && to.is_some()
        {
            leader.hold_off_me = Some(HoldOffCause::Unhealthy);
        }
        self.give_up(to, Reason::Unhealthy);
        true
    }

    /// Returns the node that should be boss instead of this one, because of the checks of this one.
    fn healthier(&self, now: Moment) -> Option<NodeId> {
        let contenders = self.contenders(now);
        let mine = contenders.iter().find(|it| *it.node == self.me)?;
        let prefer = &self.hard.state.policy.prefer;
        let in_fault = mine.health.condition == Condition::Fault;
        let by_fault = in_fault && !self.sabotage.is(Mutant::H4KeepsIllBoss);
        let by_weight = prefer.contains(&Criterion::Priority)
            && self.phase == Phase::Boss
            && !self.awaits_result()
            && !self.sabotage.is(Mutant::H5KeepsWorseBoss);
        let best = self.best_of(&contenders, now, |it| {
            let weighs_more = it.health.lost < mine.health.lost
                && it.priority() > mine.priority()
                && compare(prefer, it, mine).is_lt();
            it.health.condition == Condition::Healthy
                && !it.limited
                && !self.is_doubtful(it.node, now)
                && (by_fault || (by_weight && weighs_more))
        });
        best.map(|best| best.node.clone())
    }

    /// H3: returns whether this boss stays because a new check has no result yet. Every healthy node is
    /// preferred to it until then, and its priority is not known.
    pub(crate) fn awaits_result(&self) -> bool {
        self.facts.health.condition == Condition::Unknown
            && !self.sabotage.is(Mutant::H3LeavesWithoutResult)
    }

    /// Returns whether this boss demotes although no node takes over: all others are in fault too, and
    /// the cluster wants no boss then. A healthy one that H6 holds off takes over later.
    fn releases(&self, now: Moment) -> bool {
        let in_fault = self.facts.health.condition == Condition::Fault;
        if !in_fault || self.hard.state.policy.when_all_fail == WhenAllFail::Keep {
            return false;
        }
        let others = self.contenders(now);
        let may_be_well = self.best_of(&others, now, |it| {
            it.health.condition != Condition::Fault && !self.is_doubtful(it.node, now)
        });
        may_be_well.is_none()
    }

    /// H6: returns for how much longer no boss hands over to `node` by health or preference.
    pub(crate) fn limited(&self, node: &NodeId, now: Moment) -> Option<Span> {
        let (_, end) = self.hold_off_ends.get(node)?;
        let runs = !end.over_when_both(now) && self.is_limit(node);
        (runs && !self.sabotage.is(Mutant::H6ForgetsChanges)).then(|| end.left_until_both(now))
    }

    /// Returns whether the hold-off of `node` is one of H6, which does not make it ineligible.
    pub(crate) fn is_limit(&self, node: &NodeId) -> bool {
        let hold_off = self.hard.state.hold_offs.get(node);
        hold_off.is_some_and(|it| it.cause == HoldOffCause::Unhealthy)
    }

    /// H6: times how long this node has been boss and healthy, if that matters.
    fn watch_own_health(&mut self, now: Moment) {
        let is_well = self.phase == Phase::Boss && !self.facts.health.is_ill();
        let counts = is_well && self.is_limit(&self.me);
        if let Mode::Leader(leader) = &mut self.standing {
            leader.well_since = if counts { leader.well_since.or(Some(now)) } else { None };
        }
    }

    /// Returns whether the hold-off of this boss is forgotten, with the count in it.
    pub(crate) fn forgets(&self, hold_off: &HoldOff, now: Moment) -> bool {
        let Mode::Leader(leader) = &self.standing else { return false };
        let enough = self.hard.state.policy.hold_off;
        match hold_off.cause {
            // A successful promote ends the doubling.
            HoldOffCause::PromoteFailed | HoldOffCause::Resigned => hold_off.ended,
            HoldOffCause::Unhealthy => {
                leader.well_since.is_some_and(|since| since.plus(enough).over_when_both(now))
            }
        }
    }

    /// Returns why an operator's switchover to `node` is refused. An ill node is refused only if this
    /// one is healthier.
    pub(crate) fn unfit_as_chosen(&self, node: &NodeId, now: Moment) -> Option<Unfit> {
        let is_worse = self.health(node, now).condition > self.facts.health.condition;
        let ill = || self.unhealthy(node, now).filter(|_| is_worse).map(Unfit::Ineligible);
        self.unfit(node, now).or_else(ill)
    }

    /// Returns whether a node could take over that is not in a worse condition than this one.
    pub(crate) fn is_replaceable(&self, now: Moment) -> bool {
        let best = self.best_successor(now);
        best.is_some_and(|best| self.unfit_as_chosen(&best, now).is_none())
    }

    /// Returns how long an ill leader can wait before its health may decide otherwise, without any other
    /// event: until it need not wait for the others' health any more, or a hold-off is over.
    pub(crate) fn wait_of_ill_leader(&self, now: Moment) -> Option<Span> {
        let Mode::Leader(leader) = &self.standing else { return None };
        if !self.facts.health.is_ill() {
            return None;
        }
        let told = leader.elected_at.plus(self.hard.state.timing.promise());
        let ends = self.hold_off_ends.values().map(|(_, end)| *end).chain([told]);
        let ends = ends.filter(|end| !end.over_when_both(now));
        ends.map(|end| end.left_until_both(now)).min()
    }
}
