//! The last phase of a pair: the link between its servers is cut and stays so. Before and after the cut,
//! the servers fall ill, stop, and get commands. Then nothing more happens. If one of them can be boss,
//! a boss has to appear and to stay (PROTOCOL.md 9.20, N11).

use election::{ClusterState, Command, Condition, Health, Ineligible, Kind, Phase, WhenAllFail};
use world::prelude::*;
use world::{HostId, MILLI, SECOND};

use crate::host::Host;
use crate::random::Random;
use crate::simulation::World;

const SERVERS: [HostId; 2] = [0, 1];
/// How often the state of the cluster is checked.
const LOOK: u64 = 250 * MILLI;
/// How long the record may need to get its vote (N9).
const GETS_VOTE: u64 = 30 * SECOND;
/// The longest time between two steps.
const LONGEST_PAUSE: u64 = 40 * SECOND;
const MOST_STEPS: u64 = 12;
/// In promises of the record: the turn of a leader that cannot act, and its wait.
const TURN: u64 = 8;

/// What happens to one server.
#[derive(Clone, Copy, Debug)]
enum Step {
    Checks(Condition),
    HooksReady(bool),
    DiskFull(bool),
    StoreAway(bool),
    Drain,
    Undrain,
    Clear,
    Resign,
    /// bossd is stopped in order. `true`: it is started again.
    Stop(bool),
    KillElector,
    PowerOff,
    PowerOn,
}

const STEPS: [Step; 20] = [
    Step::Checks(Condition::Fault),
    Step::Checks(Condition::Fault),
    Step::Checks(Condition::Fault),
    Step::Checks(Condition::Healthy),
    Step::Checks(Condition::Unknown),
    Step::HooksReady(false),
    Step::HooksReady(true),
    Step::DiskFull(true),
    Step::DiskFull(false),
    Step::StoreAway(true),
    Step::StoreAway(false),
    Step::Drain,
    Step::Undrain,
    Step::Clear,
    Step::Resign,
    Step::Stop(true),
    Step::Stop(false),
    Step::KillElector,
    Step::PowerOff,
    Step::PowerOn,
];

impl World {
    /// Does nothing in a pair that has lost one of its three votes for good.
    pub(crate) fn keep_apart(&mut self, random: &mut Random) {
        let policy = if random.chance(50) { WhenAllFail::Keep } else { WhenAllFail::Release };
        if !self.prepare_pair(policy) {
            return;
        }
        let steps = random.between(1, MOST_STEPS);
        let cut = random.between(0, steps);
        for number in 0..steps {
            if number == cut {
                self.say(None, || "the link is cut for good".to_owned());
                self.cut(0, 1);
                self.cut(1, 0);
                self.wait_some(random);
            }
            self.take_step(STEPS[random.below(STEPS.len())], random.below(SERVERS.len()));
            self.wait_some(random);
        }
        self.heal_store();
        for host in SERVERS.into_iter().filter(|_| random.chance(70)) {
            self.take_step(Step::PowerOn, host);
        }
        self.say(None, || "nothing more happens".to_owned());
        self.require_boss(policy);
    }

    fn wait_some(&mut self, random: &mut Random) {
        // Some steps come in the middle of the change that the last one has caused.
        let longest = if random.chance(40) { SECOND } else { LONGEST_PAUSE };
        self.run_until(self.cluster.now + random.skewed(longest));
    }

    /// Sets the policy. Returns whether each copy of the state has it, and lists three votes.
    fn prepare_pair(&mut self, policy: WhenAllFail) -> bool {
        let end = self.cluster.now + GETS_VOTE;
        while self.oracle.violation.is_none() && self.cluster.now < end {
            if self.states().all(|it| it.policy.when_all_fail == policy && self.all_vote(it)) {
                return true;
            }
            self.apply(|settings| settings.policy.when_all_fail = policy);
            self.run_until(self.cluster.now + LOOK);
        }
        false
    }

    /// Returns the cluster state on the disk of each server.
    fn states(&self) -> impl Iterator<Item = &ClusterState> {
        self.cluster.hosts.iter().map(|host| &*host.disk.state)
    }

    fn all_vote(&self, state: &ClusterState) -> bool {
        let votes = |host: &Host| {
            let member = state.members.find(&host.name);
            member.is_some_and(|it| it.kind == Kind::Voter)
                && state.knows(&host.name, host.incarnation)
        };
        let store = state.members.store().zip(self.life_of_record());
        self.cluster.hosts.iter().all(votes)
            && store.is_some_and(|((name, it), life)| it.kind.votes() && state.knows(name, life))
    }

    fn take_step(&mut self, step: Step, host: HostId) {
        self.say(Some(host), || format!("step {step:?}"));
        let node = self.cluster.hosts[host].name.clone();
        let leader = self.leader().unwrap_or(host);
        // Commands may be refused.
        let _ = match step {
            Step::HooksReady(ready) => self.command(host, Command::SetReady(ready)),
            Step::Drain => {
                let reason = "simulated".to_owned();
                self.command(leader, Command::Drain { node, until: None, reason, force: true })
            }
            Step::Undrain => self.command(leader, Command::Undrain { node }),
            Step::Clear => self.command(leader, Command::Clear { node }),
            Step::Resign => self.command(leader, Command::Resign { force: true }),
            Step::Stop(returns) => {
                self.cluster.hosts[host].own.stays_off = !returns;
                self.command(host, Command::Leave)
            }
            Step::Checks(condition) => {
                return self.set_health(host, Health { condition, ..Health::default() });
            }
            Step::DiskFull(full) => return self.cluster.hosts[host].own.disk_full = full,
            Step::StoreAway(true) => return self.lose_store(host),
            Step::StoreAway(false) => return self.heal_store(),
            Step::KillElector => return self.kill_elector(host),
            Step::PowerOff => return self.power_off(host),
            Step::PowerOn => {
                self.cluster.hosts[host].own.stays_off = false;
                return self.power_on(host);
            }
        };
    }

    /// Waits for a boss that stays for a whole turn. The bound counts while a server can be boss.
    fn require_boss(&mut self, policy: WhenAllFail) {
        let turn = self.timings.1.record_promise().times(TURN).as_nanos();
        let (begun, bound) = (self.cluster.now, self.bound() + turn);
        let (mut can_since, mut found) = (None, None);
        while self.oracle.violation.is_none() {
            self.run_until(self.cluster.now + LOOK);
            let now = self.cluster.now;
            let can = SERVERS.into_iter().any(|host| self.can_be_boss(host, policy));
            can_since = can.then(|| can_since.unwrap_or(now));
            let boss = self.oracle.only_effect();
            if found.map(|(boss, _)| boss) != boss {
                found = boss.map(|boss| (boss, now));
            }
            let Some(can_since) = can_since else {
                // A hold-off ends by itself.
                if now - begun >= turn {
                    return;
                }
                continue;
            };
            match found {
                Some((_, since)) if since - can_since.min(since) > bound => break,
                Some(((host, _), since)) if now - since >= turn && self.is_boss(host) => return,
                _ if now - can_since > bound + turn => break,
                _ => {}
            }
        }
        self.no_boss("9.20: while the link is cut, no lasting boss", bound);
    }

    fn is_boss(&self, host: HostId) -> bool {
        let snapshot = self.cluster.hosts[host].snapshot(self.cluster.now);
        snapshot.is_some_and(|it| it.phase == Phase::Boss)
    }

    /// A drain may be in one copy of the state only, and still come into force.
    fn can_be_boss(&self, host: HostId, policy: WhenAllFail) -> bool {
        let here = &self.cluster.hosts[host];
        let Some(snapshot) = here.snapshot(self.cluster.now) else { return false };
        let is_drained = |state: &ClusterState| {
            state.members.find(&here.name).is_some_and(|member| member.drained.is_some())
        };
        let mut states = self.states().chain(self.state_in_record().map(|state| &**state));
        let is_well_enough = match here.health.condition {
            Condition::Healthy => true,
            Condition::Fault => policy == WhenAllFail::Keep,
            Condition::Unknown => false,
        };
        is_well_enough
            && !here.own.disk_full
            && !states.any(is_drained)
            && !matches!(snapshot.ineligible, Some(Ineligible::NotReady | Ineligible::HeldOff(_)))
    }
}
