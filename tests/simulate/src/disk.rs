//! A host's state directory: late and torn writes, disks that fail, directories that are wiped, and
//! the operator who repairs what a daemon refuses to read (PROTOCOL.md 8).

use std::sync::Arc;

use election::{
    ClusterState, HardState, Incarnation, Kind, Member, MemberChange, Members, Node, NodeId, Write,
    Written,
};
use world::prelude::*;
use world::{ElectorInput, HostId, MILLI};

use crate::fault::Fault;
use crate::mutants::ShellMutant;
use crate::rules::Rule;
use crate::simulation::{Event, World};

/// Set in the incarnation of a host that was wiped.
const LIFE: u128 = 1 << 112;

/// Returns whether full disks are known before they refuse a write, in the world of this seed. The
/// remainders leave the worlds of `seeds.txt` as they were when they failed.
pub(crate) fn disks_warn(seed: u64) -> bool {
    matches!(seed % 13, 8 | 12)
}

impl World {
    /// K2: tells a node which disks are full. It knows that for its next input, so it can be wrong by then.
    pub(crate) fn warn_of_disks(&mut self, host: HostId) {
        if !self.disks_warn {
            return;
        }
        let full = self.cluster.hosts.iter().filter(|it| it.own.disk_full);
        let (full, now) = (full.map(|it| it.name.clone()).collect(), self.cluster.clock(host));
        let Some(elector) = &mut self.cluster.hosts[host].elector else { return };
        elector.node.warn_of_disks(full);
        if elector.node.spares_disk(now) {
            self.oracle.rules.taken(Rule::K2);
        }
    }

    pub(crate) fn begin_write(&mut self, host: HostId, life: u64, write: Write) {
        let mut delay = self.random.between(MILLI / 2, 4 * MILLI);
        let own = &self.cluster.hosts[host].own;
        delay += own.disk_steady;
        if own.disk_delay > 0 {
            delay += self.random.skewed(own.disk_delay);
        }
        let generation = write.generation;
        self.cluster.write(host, life, write, delay);
        if self.shell == Some(ShellMutant::SaysWrittenTooEarly) {
            self.after(0, Event::SaysWritten { host, life, generation });
        }
    }

    /// A careless shell says that a write is durable before it is.
    pub(crate) fn says_written(&mut self, host: HostId, life: u64, generation: u64) {
        if self.cluster.hosts[host].elector_lives(life) {
            let written = Written { generation, durable: true };
            self.elector_input(host, ElectorInput::Written(written));
        }
    }

    /// After a failed fsync it is unknown whether the write is on disk. The elector does not retry,
    /// and ends with status 74.
    pub(crate) fn fsync_fails(&mut self, host: HostId) -> bool {
        let fails = self.disk_errors > 0 && !self.healing && self.random.chance(self.disk_errors);
        if fails {
            self.say(Some(host), || "fsync fails: the elector ends".to_owned());
            self.may_tear(host);
            self.kill_elector(host);
        }
        fails
    }

    /// If power or disk fails during a write, the file may be neither the old nor the new one.
    pub(crate) fn may_tear(&mut self, host: HostId) {
        let tears = self.faults.has(Fault::TornWrite) && !self.healing;
        if tears && self.cluster.hosts[host].unsynced.is_some() && self.random.chance(60) {
            self.cluster.hosts[host].own.torn = true;
        }
    }

    /// The elector reports the torn file and does not start until an operator has repaired it.
    pub(crate) fn state_is_torn(&mut self, host: HostId) {
        if self.shell == Some(ShellMutant::TakesPreviousGeneration) {
            let here = &mut self.cluster.hosts[host];
            here.disk = here.own.previous.clone();
            return self.restored(host);
        }
        self.say(Some(host), || "the state file is torn: the elector does not start".to_owned());
        let delay = if self.healing { MILLI } else { self.random.between(50, 4_000) * MILLI };
        self.after(delay, Event::Repair { host });
    }

    /// Removes the state directory if the cluster can do without this incarnation, and restores the
    /// file otherwise.
    pub(crate) fn repair(&mut self, host: HostId) {
        if !std::mem::take(&mut self.cluster.hosts[host].own.torn) {
            return;
        }
        if !self.wipe(host) {
            self.say(Some(host), || "an operator restores the state file".to_owned());
        }
        self.restored(host);
    }

    fn restored(&mut self, host: HostId) {
        self.cluster.hosts[host].own.torn = false;
        if let Some(executor) = &self.cluster.hosts[host].executor
            && executor.machine.is_idle()
        {
            let executor = executor.life;
            self.cluster.after(MILLI, world::Event::StartElector { host, executor });
        }
    }

    /// Gives a host whose elector does not run a new state directory, and thereby a new
    /// incarnation. Returns `false` if the other hosts that remember their promises would be less
    /// than a quorum, or if none of them could be boss. Then only a forced command helps
    /// (PROTOCOL.md 6), which is not simulated. Each host is wiped once: an incarnation that does
    /// not count has nothing to forget.
    pub(crate) fn wipe(&mut self, host: HostId) -> bool {
        let intact = |other: &HostId| *other != host && self.is_intact(*other);
        let others: Vec<HostId> = (0..self.cluster.hosts.len()).filter(intact).collect();
        let again = self.cluster.hosts[host].incarnation.0 & LIFE != 0;
        if again || !self.go_on(&others, self.life_of_record()) {
            return false;
        }
        self.say(Some(host), || "the state directory is new: another life".to_owned());
        self.oracle.wiped(self.cluster.now, host, &self.cluster.hosts[host]);
        self.wiped += 1;
        let unborn = self.unborn.clone();
        let here = &mut self.cluster.hosts[host];
        here.has_lost_state |= !here.disk.state.is_unborn();
        here.incarnation = Incarnation(here.incarnation.0 | LIFE);
        here.disk = HardState::unborn(unborn);
        here.unsynced = None;
        here.own.torn = false;
        true
    }

    /// Returns whether the cluster can do without all hosts but these. `record`: the life of the
    /// record in a store, if that stays too.
    pub(crate) fn go_on(&self, hosts: &[HostId], record: Option<Incarnation>) -> bool {
        // A node ignores an incarnation that it does not know, so the two make no quorum.
        let strangers = |a: &HostId| hosts.iter().any(|b| !self.has_bound(*a, *b));
        let is_lost = |name: &NodeId| hosts.iter().all(|it| self.cluster.hosts[*it].name != *name);
        // A new directory has the first list. Hosts with new ones may be a quorum of it (M8).
        let suffice = |state: &Arc<ClusterState>| {
            self.suffice(hosts, record, state)
                && self.suffice(hosts, record, &with_next_votes(state, |_| true))
                && self.suffice(hosts, record, &with_next_votes(state, is_lost))
        };
        !hosts.iter().any(strangers) && self.possible_states().iter().all(suffice)
    }

    /// Returns whether these hosts and the record are a quorum of the members of `state`, and one
    /// of them could be boss.
    pub(crate) fn suffice(
        &self,
        hosts: &[HostId],
        record: Option<Incarnation>,
        state: &ClusterState,
    ) -> bool {
        let member = |host: &HostId| {
            let host = &self.cluster.hosts[*host];
            let member = state.members.find(&host.name)?;
            let counts = member.incarnation.is_none_or(|life| life == host.incarnation);
            counts.then_some(member)
        };
        let members = || hosts.iter().filter_map(member);
        let store = state.members.store().filter(|(_, member)| {
            member.kind.votes() && record.is_some() && member.incarnation == record
        });
        let votes = members().filter(|member| member.kind.votes()).count();
        votes + usize::from(store.is_some()) >= state.members.quorum()
            && members().any(|member| member.kind == Kind::Voter)
    }

    /// The cluster states with which a node could still win. None is older than the newest
    /// committed one.
    fn possible_states(&self) -> Vec<Arc<ClusterState>> {
        let committed = self.oracle.newest_committed();
        let known = self.cluster.hosts.iter().flat_map(|host| {
            let unsynced = host.unsynced.as_ref().map(|hard| &hard.state);
            let of_node = host.elector.iter().flat_map(|elector| coming_states(&elector.node));
            [Some(&host.disk.state), unsynced].into_iter().flatten().cloned().chain(of_node)
        });
        let known = known.chain(self.state_in_record().cloned());
        known.filter(|state| state.version >= committed).collect()
    }

    /// Returns whether the state on this host's disk binds its own incarnation.
    pub(crate) fn is_intact(&self, host: HostId) -> bool {
        !self.cluster.hosts[host].own.torn && self.has_bound(host, host)
    }

    /// Returns whether the state on the disk of `host` binds the current incarnation of `other`.
    fn has_bound(&self, host: HostId, other: HostId) -> bool {
        let other = &self.cluster.hosts[other];
        let member = self.cluster.hosts[host].disk.state.members.find(&other.name);
        member.is_some_and(|member| member.incarnation == Some(other.incarnation))
    }
}

/// The node's state, and those that the changes which wait there may lead to. Each may be refused.
pub(crate) fn coming_states(node: &Node) -> Vec<Arc<ClusterState>> {
    let mut states = vec![Arc::clone(node.state())];
    for change in node.waiting_changes() {
        let next: Vec<_> = states.iter().filter_map(|state| changed(state, change)).collect();
        for state in next {
            if !states.contains(&state) {
                states.push(state);
            }
        }
    }
    states
}

/// The state with the votes after a change, or `None` if that list is not valid.
pub(crate) fn changed(state: &ClusterState, change: &MemberChange) -> Option<Arc<ClusterState>> {
    let members = state.members.iter().filter_map(|(name, member)| match change {
        MemberChange::Remove { node } if node == name => None,
        MemberChange::SetKind { node, kind } if node == name => {
            Some((name.clone(), Member { kind: *kind, ..member.clone() }))
        }
        _ => Some((name.clone(), member.clone())),
    });
    Some(Arc::new(ClusterState { members: Members::new(members).ok()?, ..state.clone() }))
}

/// The state in which these members have the vote that they wait for. A leader may give it before it
/// knows that their disk is lost, and before it gives the others theirs.
fn with_next_votes(state: &ClusterState, gets: impl Fn(&NodeId) -> bool) -> ClusterState {
    let members = state.members.iter().map(|(name, member)| {
        let kind = member.returns_as.filter(|_| gets(name)).unwrap_or(member.kind);
        (name.clone(), Member { kind, ..member.clone() })
    });
    let members = Members::new(members).unwrap_or_else(|_| state.members.clone());
    ClusterState { members, ..state.clone() }
}

#[cfg(test)]
mod tests {
    use super::disks_warn;
    use crate::{Broken, Tell, faults_of, run};

    /// K2 is too rare to be required of each run of a few hundred worlds.
    #[test]
    fn some_boss_spares_its_full_disk() {
        let applies = |seed| {
            let summary = run(seed, faults_of(seed), Broken::Nothing, Tell::Nothing).summary;
            !summary.to_string().split_once(" K2 ").expect("it is counted").1.starts_with("0/")
        };
        assert!((1..10_000).filter(|seed| disks_warn(*seed)).any(applies));
    }
}
