//! Checks that fail: what a seed draws for the health of a host, and which boss has to hand over because
//! of it (H4, H5). How often they do that is checked in `oracle::in_turn`.

use election::{ClusterState, Condition, Criterion, Health, NodeId};
use world::HostId;
use world::prelude::*;

use crate::fault::Fault;
use crate::random::Random;
use crate::simulation::{Event, World};

impl World {
    /// The checks of `host` have another result for a while.
    pub(crate) fn fall_ill(&mut self, host: HostId, lasts: u64) {
        let health = draw(self.inject.random(Fault::Ill));
        self.say(Some(host), || format!("its health is {health:?}"));
        self.set_health(host, health);
        self.after(lasts, Event::Undo(Fault::Ill, host, host));
    }

    /// After the faults, some checks still fail. Each has had a result.
    pub(crate) fn stay_ill(&mut self, host: HostId) {
        if !self.faults.has(Fault::Ill) {
            return;
        }
        let random = self.inject.random(Fault::Ill);
        let drawn = if random.chance(50) { Health::default() } else { draw(random) };
        let unknown = drawn.condition == Condition::Unknown;
        let condition = if unknown { Condition::Healthy } else { drawn.condition };
        self.set_health(host, Health { condition, ..drawn });
    }

    /// Returns whether the checks of this boss make it hand over. `ranked` are the nodes that could be
    /// boss, the best one first.
    pub(crate) fn has_to_hand_over(
        &self,
        boss: &NodeId,
        ranked: &[&NodeId],
        state: &ClusterState,
    ) -> bool {
        let health = |name: &NodeId| {
            let host = self.cluster.find(name);
            host.map_or_default(|host| self.cluster.hosts[host].health)
        };
        let priority = |name: &NodeId| {
            let member = state.members.find(name);
            member.map_or(0, |member| health(name).priority(member.priority))
        };
        let mine = health(boss);
        let by_weight = state.policy.prefer.contains(&Criterion::Priority);
        let better = ranked.iter().copied().take_while(|name| *name != boss);
        let mut healthy = better.filter(|name| health(name).condition == Condition::Healthy);
        healthy.any(|name| {
            let weighs_less = health(name).lost < mine.lost && priority(name) > priority(boss);
            mine.condition == Condition::Fault || (by_weight && weighs_less)
        })
    }
}

fn draw(random: &mut Random) -> Health {
    let conditions = [Condition::Healthy, Condition::Unknown, Condition::Fault, Condition::Fault];
    let condition = conditions[random.below(4)];
    let (gained, lost) = ([0, 0, 60][random.below(3)], [0_i16, 0, 20, 60, 150][random.below(5)]);
    Health { condition, weight: gained - lost, lost: lost.unsigned_abs(), score: None }
}
