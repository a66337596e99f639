//! Roles: which ones the cluster of a seed has, and how they have to be shared out when all faults are
//! over (PROTOCOL.md 5, G1 to G3). What must hold at any time is checked in `oracle::sharing`.

use std::sync::Arc;

use election::{ClusterState, Command, Epoch, Kind, NodeId, RoleName, RoleRule, Share, sizes};
use world::{Host, MILLI, SECOND};

use crate::simulation::World;

/// How often the roles are looked at.
const LOOK: u64 = 100 * MILLI;
/// How long a sharing has to stay.
const STAYS: u64 = 2 * SECOND;

/// Half of all worlds have roles while faults happen: those with one of these remainders. None of
/// the seeds in `seeds.txt` is among them, so these worlds stay as they were when they failed.
const WITH_ROLES: [u64; 14] = [1, 2, 3, 4, 6, 7, 9, 11, 14, 17, 18, 22, 23, 25];
const OF: u64 = 28;

pub(crate) fn roles_of(seed: u64) -> Vec<RoleRule> {
    match seed % OF {
        other if !WITH_ROLES.contains(&other) => Vec::new(),
        // One place, which two members must never have.
        one if one.is_multiple_of(3) => {
            vec![rule("one", Share::Count(1)), rule("red", Share::Rest)]
        }
        _ => green_and_red(),
    }
}

/// A third of the members is green, rounded up, and the others are red.
fn green_and_red() -> Vec<RoleRule> {
    vec![rule("green", Share::Part { of: 1, whole: 3 }), rule("red", Share::Rest)]
}

fn rule(name: &str, share: Share) -> RoleRule {
    RoleRule { name: RoleName::new(name), share }
}

impl World {
    /// Called when there is a boss after the faults. Each member that is there has its role, and the
    /// next boss changes none. In the end, a third of the members is green in every world.
    pub(crate) fn heal_roles(&mut self) {
        if !self.settings.roles.is_empty() {
            self.change_only_the_boss();
        }
        let last = green_and_red();
        if self.settings.roles != last {
            self.oracle.defines_roles(&last);
            self.settings.roles = last;
            self.wait_for_sharing();
        }
    }

    fn change_only_the_boss(&mut self) {
        self.wait_for_sharing();
        let before = self.entries();
        if let Some(boss) = self.leader() {
            // It is refused if no other node can be boss.
            let _ = self.command(boss, Command::Resign { force: false });
        }
        self.wait_for_sharing();
        let after = self.entries();
        if let Some((node, epoch)) = before.iter().find(|entry| !after.contains(entry)) {
            let text =
                format!("9.22: {node} has lost the role of epoch {epoch} to a change of boss");
            self.oracle.fail(text);
        }
    }

    fn wait_for_sharing(&mut self) {
        let end = self.cluster.now + self.bound() + self.timings.1.role_wait().times(4).as_nanos();
        let mut since = None;
        while self.oracle.violation.is_none() {
            self.run_until(self.cluster.now + LOOK);
            self.operate_in_peace();
            self.define_roles();
            let wrong = self.what_is_wrong();
            since =
                since.filter(|_| wrong.is_none()).or(wrong.is_none().then_some(self.cluster.now));
            if since.is_some_and(|since| self.cluster.now - since >= STAYS) {
                return;
            }
            if let Some(wrong) = wrong.filter(|_| self.cluster.now >= end) {
                self.oracle.fail(format!("9.22: {wrong} at rest"));
            }
        }
    }

    /// Gives the cluster the roles that it should have, unless it has them.
    fn define_roles(&mut self) {
        let roles = self.settings.roles.clone();
        self.apply(|settings| settings.policy.roles = roles);
    }

    /// Compares the members that act in each role with the number of places.
    fn what_is_wrong(&self) -> Option<String> {
        let Some(state) = self.state_of_leader() else { return Some("no leader".to_owned()) };
        let there = self.cluster.hosts.iter().filter(|host| is_there(host, &state)).count();
        let rules = &self.settings.roles;
        rules.iter().zip(sizes(rules, there)).find_map(|(rule, size)| {
            let acts = |held: &&world::HeldRole| held.name == rule.name;
            let held = self.cluster.hosts.iter().filter_map(|host| host.role.as_ref());
            let have = held.filter(acts).count();
            (have != size)
                .then(|| format!("{have} of {there} members have {}, not {size}", rule.name))
        })
    }

    /// Returns the roles of the members that are there. A member that is not may keep its entry for a
    /// while.
    fn entries(&self) -> Vec<(NodeId, Epoch)> {
        let Some(state) = self.state_of_leader() else { return Vec::new() };
        let there = self.cluster.hosts.iter().filter(|host| is_there(host, &state));
        let given = there.filter_map(|host| state.roles.given.get_key_value(&host.name));
        given.map(|(node, entry)| (node.clone(), entry.epoch)).collect()
    }

    fn state_of_leader(&self) -> Option<Arc<ClusterState>> {
        let elector = self.cluster.hosts[self.leader()?].elector.as_ref()?;
        Some(elector.node.state().clone())
    }
}

/// Returns whether a member can have a role.
fn is_there<H>(host: &Host<H>, state: &ClusterState) -> bool {
    let member = state.members.find(&host.name);
    host.elector.is_some()
        && member.is_some_and(|member| {
            member.kind != Kind::Witness
                && member.drained.is_none()
                && member.incarnation == Some(host.incarnation)
        })
}
