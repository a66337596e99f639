//! K2: a boss that expects its disk to refuse a write puts off its own changes of the cluster state,
//! unless another node could follow it. The refusal would make it demote.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::boss::Phase;
use crate::cluster_state::WhenAllFail;
use crate::health::Condition;
use crate::id::NodeId;
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::Node;
use crate::preference::Contender;

impl Node {
    /// Sets the members whose disk is likely to refuse the next write. A store belongs to them if the
    /// other server cannot use it. That can only delay a change.
    pub fn warn_of_disks(&mut self, full: BTreeSet<NodeId>) {
        self.full_disks = full;
    }

    /// Returns whether this boss puts off the changes that can wait.
    pub fn spares_disk(&self, now: Moment) -> bool {
        self.full_disks.contains(&self.me)
            && self.phase == Phase::Boss
            && !self.can_be_followed(now)
            && !self.sabotage.is(Mutant::K2WritesToFullDisk)
    }

    /// The same for the end of the pause and the drains whose time is over at `wall_s`. They keep no node
    /// from following, because the next leader would end them.
    pub fn spares_disk_for_expiry(&self, now: Moment, wall_s: u64) -> bool {
        self.spares_disk(now) && {
            let is_over = |until: Option<u64>| until.is_some_and(|until| until <= wall_s);
            let mut later = self.clone();
            let state = Arc::make_mut(&mut later.hard.state);
            state.paused.take_if(|paused| is_over(paused.until));
            for (name, member) in self.hard.state.members.iter() {
                if member.drained.as_ref().is_some_and(|drained| is_over(drained.until)) {
                    state.members.set_drained(name, None);
                }
            }
            later.spares_disk(now)
        }
    }

    /// Returns whether the others could elect and promote a boss. A node with a full disk gives no vote.
    fn can_be_followed(&self, now: Moment) -> bool {
        let (members, paused) = (&self.hard.state.members, &self.hard.state.paused);
        let has_room = |name: &NodeId| !self.full_disks.contains(name);
        let votes = |name: &&NodeId| match members.store() {
            // N7: it gets no heartbeats while the servers suffice. N9: a new life has no vote yet.
            Some((store, _)) if store == *name => self.has_bound_record(store),
            _ => self.can_commit(name, now),
        };
        // H3
        let would_act = |it: &Contender<'_>| match it.health.condition {
            Condition::Healthy => true,
            Condition::Unknown => false,
            Condition::Fault => self.hard.state.policy.when_all_fail == WhenAllFail::Keep,
        };
        paused.is_none()
            && members.voting().filter(|it| has_room(it)).filter(votes).count() >= members.quorum()
            && self
                .best_of(&self.contenders(now), now, |it| has_room(it.node) && would_act(it))
                .is_some()
    }
}
