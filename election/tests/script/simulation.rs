//! The simulated cluster of a script: fixed times, an oracle, and a log of what the nodes report.

use std::sync::Arc;

use election::{
    ClusterState, Command, CommandError, HardState, Incarnation, Level, Mutant, NodeId, Phase,
    Snapshot, Span, Standing,
};
use world::prelude::*;
use world::{Clock, Event, HostId, Instant, MILLI, Outcome, Settings, SimulatedStore};

use super::messages::Messages;
use super::oracle::Oracle;
use super::roles::Roles;
use super::store::Requests;

pub(crate) type Cluster = world::Cluster<Own, std::convert::Infallible>;
pub(crate) type Host = world::Host<Own>;

/// The time of a write, unless a script sets another one.
pub(crate) const DISK: u64 = 2 * MILLI;
const HOOK: u64 = 10 * MILLI;

/// What a script sets for a host, and what it can ask.
#[allow(clippy::struct_excessive_bools, reason = "a script sets each by itself")]
pub(crate) struct Own {
    pub(crate) disk_delay: u64,
    pub(crate) disk_full: bool,
    /// The electors know that without a write.
    pub(crate) disk_warns: bool,
    /// The disk was full when the write under way began.
    pub(crate) refuses_write: bool,
    pub(crate) promote: Outcome,
    pub(crate) demote: Outcome,
    /// Whether the escalation succeeds.
    pub(crate) escalation: bool,
    /// How often hooks have started since the last `mark`.
    pub(crate) promotes: u64,
    pub(crate) demotes: u64,
    /// The previous boss, as told to the latest promote.
    pub(crate) previous: Option<NodeId>,
    /// The state of a new state directory.
    pub(crate) file: ClusterState,
    /// The state directory before the last `wipe`.
    old_disk: Option<(Incarnation, HardState)>,
}

pub(crate) struct Line {
    pub(crate) at: Instant,
    pub(crate) node: NodeId,
    pub(crate) level: Level,
    pub(crate) text: String,
}

pub(crate) struct World {
    pub(crate) cluster: Cluster,
    pub(crate) messages: Messages,
    pub(crate) oracle: Oracle,
    pub(crate) roles: Roles,
    pub(crate) log: Vec<Line>,
    pub(crate) requests: Requests,
}

fn host(index: usize, name: &NodeId, file: &ClusterState) -> Host {
    let own = Own {
        disk_delay: DISK,
        disk_full: false,
        disk_warns: false,
        refuses_write: false,
        promote: Outcome::Succeeds(HOOK),
        demote: Outcome::Succeeds(HOOK),
        escalation: false,
        promotes: 0,
        demotes: 0,
        previous: None,
        file: file.clone(),
        old_disk: None,
    };
    let incarnation = Incarnation((index as u128 + 1) << 96);
    let (clock, disk) = (Clock::new(index, 0), HardState::unborn(file.clone()));
    Host::new(name.clone(), incarnation, clock, disk, own)
}

impl World {
    /// All members are switched on at the same instant. `late` are other hosts, each with its file,
    /// which stay off.
    pub(crate) fn new(
        state: &ClusterState,
        late: &[(NodeId, ClusterState)],
        settings: Settings,
        broken: Option<Mutant>,
    ) -> Self {
        let servers = state.members.iter().filter(|(_, member)| !member.address.is_store());
        let members = servers.map(|(name, _)| (name, state));
        let members_and_late = members.chain(late.iter().map(|(name, file)| (name, file)));
        let hosts = members_and_late.enumerate();
        let hosts = hosts.map(|(index, (name, file))| host(index, name, file)).collect();
        let mut world = Self {
            cluster: Cluster::new(hosts, settings, broken),
            messages: Messages::default(),
            oracle: Oracle::default(),
            roles: Roles::default(),
            log: Vec::new(),
            requests: Requests::default(),
        };
        world.cluster.store = state.members.store().map(|_| SimulatedStore::default());
        for host in 0..world.cluster.hosts.len() {
            let name = &world.cluster.hosts[host].name;
            if state.members.find(name).is_some() {
                world.cluster.after(0, Event::StartExecutor { host });
            } else {
                world.cluster.hosts[host].off = true;
            }
        }
        world
    }

    pub(crate) fn find(&self, name: &str) -> Option<HostId> {
        self.cluster.find(&NodeId::new(name))
    }

    pub(crate) fn name(&self, host: HostId) -> &str {
        self.cluster.hosts[host].name.as_str()
    }

    /// Lets `span` of real time pass.
    pub(crate) fn advance(&mut self, span: Span) {
        let end = self.cluster.now + span.as_nanos();
        while self.step_watched(end) {}
        self.cluster.now = end;
    }

    /// Handles the next event if it is due by `end`, and checks the oracle.
    pub(crate) fn step_watched(&mut self, end: Instant) -> bool {
        let record = self.cluster.store.as_ref().and_then(SimulatedStore::record);
        self.oracle.record = record.map(|record| Arc::clone(&record.state));
        let handled = self.step(end);
        if handled {
            self.oracle.watch(self.cluster.now, &self.cluster.hosts);
        }
        handled
    }

    /// Gives an operator's command to one node.
    pub(crate) fn command(&mut self, host: HostId, command: Command) -> Result<(), CommandError> {
        let now = self.cluster.clock(host);
        let elector = self.cluster.hosts[host].elector.as_mut();
        let Some(elector) = elector.filter(|elector| elector.frozen.is_none()) else {
            return Err(CommandError::TryAgain("bossd does not run"));
        };
        let answer = elector.command(now, command);
        self.follow_up(host, false);
        answer.map(|_| ())
    }

    /// The others receive the last message of a node that has stopped in order.
    pub(crate) fn announce_stopped(&mut self, stopped: HostId) {
        let name = self.cluster.hosts[stopped].name.clone();
        for host in 0..self.cluster.hosts.len() {
            let now = self.cluster.clock(host);
            let elector = self.cluster.hosts[host].elector.as_mut();
            if let Some(elector) = elector.filter(|elector| elector.frozen.is_none()) {
                elector.node.handle_stopped(now, &name);
                self.follow_up(host, false);
            }
        }
    }

    /// All running electors learn whether the disk of this host is likely to refuse a write, and whether
    /// a server lacks the store.
    pub(crate) fn warn_of_disk(&mut self, host: HostId, warns: bool) {
        let lacks_store = self.cluster.store.as_ref().is_some_and(|store| !store.away.is_empty());
        let hosts = &mut self.cluster.hosts;
        hosts[host].own.disk_warns = warns;
        let full = hosts.iter().filter(|it| it.own.disk_warns).map(|it| it.name.clone());
        let full: std::collections::BTreeSet<_> = full.collect();
        for elector in hosts.iter_mut().filter_map(|it| it.elector.as_mut()) {
            let store = elector.node.state().members.store().filter(|_| lacks_store);
            let all = full.iter().chain(store.map(|(name, _)| name)).cloned().collect();
            elector.node.warn_of_disks(all);
        }
    }

    /// SIGCONT of the elector. It handles the timer that went off meanwhile before anything else.
    pub(crate) fn thaw_at_timeout(&mut self, host: HostId) {
        let now = self.cluster.clock(host);
        if let Some(elector) = &mut self.cluster.hosts[host].elector {
            elector.node.handle_timeout(now);
            self.follow_up(host, false);
        }
        self.thaw_elector(host);
    }

    /// The host loses its power and its disk. It will start as another incarnation.
    pub(crate) fn wipe(&mut self, host: HostId) {
        self.lose_power(host);
        let here = &mut self.cluster.hosts[host];
        here.has_lost_state |= !here.disk.state.is_unborn();
        let disk = HardState::unborn(here.own.file.clone());
        let disk = std::mem::replace(&mut here.disk, disk);
        here.own.old_disk = Some((here.incarnation, disk));
        here.incarnation.0 += 1;
    }

    /// The host loses its power, and gets back the disk that it had before it was wiped.
    pub(crate) fn return_disk(&mut self, host: HostId) -> Result<(), String> {
        self.lose_power(host);
        let here = &mut self.cluster.hosts[host];
        let old = here.own.old_disk.take().ok_or("it was not wiped")?;
        (here.incarnation, here.disk) = old;
        Ok(())
    }

    pub(crate) fn say(&mut self, host: HostId, level: Level, text: String) {
        let node = self.cluster.hosts[host].name.clone();
        self.log.push(Line { at: self.cluster.now, node, level, text });
    }

    /// The host whose node reports that it is boss.
    pub(crate) fn boss(&self) -> Option<HostId> {
        // A stopped node may still report an earlier epoch.
        let acts = |host: HostId| {
            let snapshot = self.snapshot(host).filter(|s| s.phase == Phase::Boss)?;
            Some((snapshot.boss?.1, host))
        };
        (0..self.cluster.hosts.len()).filter_map(acts).max().map(|(_, host)| host)
    }

    /// The leader of the highest term.
    pub(crate) fn leader(&self) -> Option<HostId> {
        let leads = |host: HostId| {
            let snapshot = self.snapshot(host).filter(|s| s.standing == Standing::Leader)?;
            Some((snapshot.term, host))
        };
        (0..self.cluster.hosts.len()).filter_map(leads).max().map(|(_, host)| host)
    }

    /// Returns `None` if the elector does not run.
    pub(crate) fn snapshot(&self, host: HostId) -> Option<Snapshot> {
        self.cluster.hosts[host].snapshot(self.cluster.now)
    }
}
