//! The last phase of some clusters: an operator changes the voters, and then restores state
//! directories from backups of that time while the network is split (M8). No second boss may appear, and a
//! boss has to be there when the network is whole again.
//!
//! Only backups that M8 notices are restored, and only at rest. Otherwise a node forgets votes that
//! still count.

use election::{Command, HardState, Incarnation, Kind, LastVoters, MemberChange};
use world::{HostId, SECOND};

use crate::mutants::ShellMutant;
use crate::random::Random;
use crate::rules::Rule;
use crate::simulation::World;

const MOST_CHANGES: u64 = 10;
const MOST_SPLITS: u64 = 3;
/// The longest time between two changes, and the longest split.
const LONGEST_PAUSE: u64 = 8 * SECOND;

/// The state directory of each host at one time.
type Backup = Vec<(Incarnation, HardState)>;

/// Returns whether the world of this seed has this phase.
pub(crate) fn restores(seed: u64) -> bool {
    seed % 19 == 7
}

impl World {
    /// Notes the voters outside of the state directory, as bossd does after a write.
    pub(crate) fn note_voters(&mut self, host: HostId) {
        let here = &mut self.cluster.hosts[host];
        if !here.disk.state.is_unborn() {
            here.own.voters = Some(LastVoters::after(here.own.voters.take(), &here.disk.state));
        }
    }

    /// Tells a node whether that note outdates its cluster state.
    pub(crate) fn compare_voters(&mut self, host: HostId) {
        if self.shell == Some(ShellMutant::TrustsBackup) {
            return;
        }
        let here = &mut self.cluster.hosts[host];
        let (Some(elector), Some(voters)) = (&mut here.elector, &here.own.voters) else { return };
        elector.node.set_outdated(voters.lost_version(elector.node.state()));
    }

    pub(crate) fn restore_backups(&mut self, random: &mut Random) {
        let mut backups = Vec::new();
        for _ in 0..random.between(2, MOST_CHANGES) {
            let hosts = self.cluster.hosts.iter();
            backups.push(hosts.map(|host| (host.incarnation, host.disk.clone())).collect());
            self.change_voters(random);
            self.run_until(self.cluster.now + random.between(SECOND, LONGEST_PAUSE));
        }
        self.heal();
        let chosen = self.choose(&backups, random);
        if chosen.is_empty() || self.oracle.violation.is_some() {
            return;
        }
        for (host, _) in &chosen {
            self.power_off(*host);
        }
        // A restore takes longer than any promise, which the backup may not know of (S1).
        self.run_until(self.cluster.now + self.timings.1.promise().times(2).as_nanos());
        for (host, disk) in chosen {
            self.say(Some(host), || format!("is restored to version {}", disk.state.version));
            self.oracle.rules.taken(Rule::M8);
            self.cluster.hosts[host].disk = disk;
            self.power_on(host);
        }
        for _ in 0..random.between(1, MOST_SPLITS) {
            self.heal_network();
            self.partition();
            self.run_until(self.cluster.now + random.between(SECOND, LONGEST_PAUSE));
        }
        self.heal();
    }

    /// Gives a member another kind, removes it or adds it. The leader may refuse that.
    fn change_voters(&mut self, random: &mut Random) {
        let Some(leader) = self.leader() else { return };
        let host = random.below(self.cluster.hosts.len());
        let node = self.cluster.hosts[host].name.clone();
        let member = self.cluster.hosts[leader].disk.state.members.find(&node);
        let change = match member.map(|member| member.kind).filter(|_| random.chance(70)) {
            Some(Kind::Observer) => Some(MemberChange::SetKind { node, kind: Kind::Voter }),
            Some(_) => Some(MemberChange::SetKind { node, kind: Kind::Observer }),
            None => self.removal_or_addition(leader, host),
        };
        if let Some(change) = change.filter(|change| self.goes_on_after(Some(leader), change)) {
            let _ = self.command(leader, Command::Member(change));
        }
    }

    /// Returns whether each member with a vote has the term and the version of the leader on its disk.
    fn is_at_rest(&self, leader: HostId) -> bool {
        let led = &self.cluster.hosts[leader].disk;
        let mut voting =
            self.cluster.hosts.iter().filter(|it| led.state.members.has_vote(&it.name));
        voting.all(|it| {
            it.unsynced.is_none()
                && (it.disk.term, it.disk.state.version) == (led.term, led.state.version)
        })
    }

    /// Chooses the hosts and their backups. One voter keeps its state, or the cluster would have to be
    /// founded anew (M7).
    fn choose(&self, backups: &[Backup], random: &mut Random) -> Vec<(HostId, HardState)> {
        let Some(leader) = self.leader().filter(|it| self.is_at_rest(*it)) else {
            return Vec::new();
        };
        let (hosts, state) = (&self.cluster.hosts, &self.cluster.hosts[leader].disk.state);
        let kind = |host: HostId| state.members.find(&hosts[host].name).map(|it| it.kind);
        let can_go_on = |host: &HostId| kind(*host) == Some(Kind::Voter) && self.is_intact(*host);
        let voters: Vec<_> = (0..hosts.len()).filter(can_go_on).collect();
        if voters.is_empty() {
            return Vec::new();
        }
        let stays = voters[random.below(voters.len())];
        let usual = random.below(backups.len());
        let mut chosen = Vec::new();
        for (host, here) in hosts.iter().enumerate().filter(|(host, _)| *host != stays) {
            let time = if random.chance(80) { usual } else { random.below(backups.len()) };
            let (incarnation, disk) = &backups[time][host];
            let is_noticed = here.own.voters.as_ref().is_some_and(|it| it.outdate(&disk.state));
            if is_noticed && *incarnation == here.incarnation && random.chance(80) {
                chosen.push((host, disk.clone()));
            }
        }
        chosen
    }
}
