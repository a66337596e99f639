//! Which nodes can be boss, and the order in which they are preferred, as far as this node knows.

use std::fmt;

use crate::health::Health;
use crate::id::NodeId;
use crate::members::{Kind, Member};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::Node;
use crate::preference::{Contender, compare};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Ineligible {
    /// It is not a member.
    Unknown,
    Witness,
    Observer,
    Drained,
    /// It is held off for this much longer.
    HeldOff(Span),
    NotReady,
    Leaving,
    Disk,
    /// The cluster knows another incarnation of it.
    OtherIncarnation,
    /// M8: its state directory is from a backup.
    Outdated,
    /// H3: one of its checks fails.
    Ill,
    /// H3: one of its checks has had no result yet.
    NoResult,
}

impl Node {
    /// The number of members with a vote.
    pub(crate) fn voters(&self) -> usize {
        self.hard.state.members.voting().count()
    }

    /// Returns why `name` cannot be boss, or `None` if it can. Readiness and disk are known only
    /// for this node itself. Its health is judged separately ([`Node::cannot_be_boss`]).
    pub(crate) fn ineligible(&self, name: &NodeId, now: Moment) -> Option<Ineligible> {
        let state = &self.hard.state;
        let Some(member) = state.members.find(name) else { return Some(Ineligible::Unknown) };
        match member.kind {
            Kind::Witness => return Some(Ineligible::Witness),
            Kind::Observer => return Some(Ineligible::Observer),
            Kind::Voter => {}
        }
        if member.drained.is_some() {
            return Some(Ineligible::Drained);
        }
        if let Some(left) = self.held_off(name, now) {
            return Some(Ineligible::HeldOff(left));
        }
        if *name != self.me {
            None
        } else if self.leaving {
            Some(Ineligible::Leaving)
        } else if !self.facts.ready {
            Some(Ineligible::NotReady)
        } else if !self.facts.disk_ok {
            Some(Ineligible::Disk)
        } else if !self.counts() {
            Some(Ineligible::OtherIncarnation)
        } else if self.lost_version().is_some() {
            Some(Ineligible::Outdated)
        } else {
            None
        }
    }

    pub(crate) fn held_off(&self, name: &NodeId, now: Moment) -> Option<Span> {
        if *name == self.me && self.sabotage.is(Mutant::W5ForgetsHoldOff) {
            return None;
        }
        let (_, end) = self.hold_off_ends.get(name)?;
        let runs = !end.over_when_both(now) && !self.is_limit(name);
        runs.then(|| end.left_until_both(now))
    }

    /// The nodes that can be boss, in no particular order.
    pub(crate) fn eligible(&self, now: Moment) -> impl Iterator<Item = (&NodeId, &Member)> {
        let members = &self.hard.state.members;
        members.iter().filter(move |(name, _)| self.ineligible(name, now).is_none())
    }

    /// Returns this node's place among the eligible nodes, or `None` if it cannot be boss.
    pub(crate) fn rank(&self, now: Moment) -> Option<u32> {
        let state = &self.hard.state;
        if self.cannot_be_boss(now).is_some() {
            return None;
        }
        // H2: only a leader knows the health of the others. With positive weights, all nodes would
        // take themselves for the best.
        let lost = i16::try_from(self.facts.health.lost).unwrap_or(i16::MAX);
        let known = |node, member, weight| {
            let health = Health { weight, ..Health::default() };
            Contender { node, member, health, limited: false }
        };
        let mine = known(&self.me, state.members.find(&self.me)?, -lost);
        // A peer that has stopped in order does not campaign, so no slot is left to it.
        let better = self.eligible(now).filter(|(node, member)| {
            !self.stopped.contains(*node)
                && compare(&state.policy.prefer, &known(node, member, 0), &mine).is_lt()
        });
        u32::try_from(better.count()).ok()
    }
}

impl Ineligible {
    /// The text of [`Self::Outdated`]. Other members recognise such a node by it in its alarm.
    pub const OUTDATED: &str = "its state directory is out of date";
}

impl fmt::Display for Ineligible {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("it is not a member"),
            Self::Witness => f.write_str("it is a witness"),
            Self::Observer => f.write_str("it is an observer"),
            Self::Drained => f.write_str("it is drained"),
            Self::HeldOff(left) => write!(f, "it is held off, {left} left"),
            Self::NotReady => f.write_str("its hooks are not in order"),
            Self::Leaving => f.write_str("it is stopping"),
            Self::Disk => f.write_str("its disk refuses writes"),
            Self::OtherIncarnation => {
                f.write_str("its state directory is not the one that the cluster knows")
            }
            Self::Outdated => f.write_str(Self::OUTDATED),
            Self::Ill => f.write_str("one of its checks fails"),
            Self::NoResult => f.write_str("one of its checks has had no result yet"),
        }
    }
}
