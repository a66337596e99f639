//! One simulated cluster with its faults. The same seed gives the same world.

use std::fmt::Write as _;

use election::{
    ClusterState, Criterion, Epoch, Failback, Profile, RoleRule, SHORTEST_HEARTBEAT, Timing,
};
use world::prelude::*;
use world::{HostId, Instant, MILLI, SECOND};

use crate::draw::{draw_hosts, draw_settings};
use crate::fault::{Fault, Faults, times_change_widely};
use crate::host::Own;
use crate::inject::Injector;
use crate::mutants::{Broken, ShellMutant};
use crate::network::Weather;
use crate::oracle::Oracle;
use crate::random::Random;
use crate::restore::restores;
use crate::roles::roles_of;
use crate::store::{self, is_pair};

pub(crate) type Cluster = world::Cluster<Own, Event>;

/// How long faults happen.
const SAFETY: u64 = 60 * SECOND;
const STREAM_WORLD: u64 = 1_000;
const STREAM_LAST_PHASE: u64 = 3_000;

/// The simulator's own events.
#[derive(Clone, Copy)]
pub(crate) enum Event {
    Judge,
    /// Checks 9.7 again while this effect lasts.
    Look {
        host: HostId,
        epoch: Epoch,
    },
    SaysWritten {
        host: HostId,
        life: u64,
        generation: u64,
    },
    KillExecutor {
        host: HostId,
        life: u64,
    },
    /// An operator repairs a torn state directory.
    Repair {
        host: HostId,
    },
    /// An operator's command that closely follows another one.
    Order {
        fault: Fault,
        host: HostId,
        other: HostId,
    },
    Fault(Fault),
    Undo(Fault, HostId, HostId),
}

/// Where the story of a world goes.
pub(crate) enum Log {
    Silent,
    Print,
    Keep(String),
}

impl Log {
    pub(crate) fn is_silent(&self) -> bool {
        matches!(self, Self::Silent)
    }
}

/// What the cluster is configured with.
pub(crate) struct Settings {
    pub(crate) timing: Timing,
    pub(crate) prefer: Vec<Criterion>,
    pub(crate) failback: Failback,
    pub(crate) roles: Vec<RoleRule>,
    /// The lease can become ten times longer, which also changes the promise in a record (N4).
    pub(crate) change_widely: bool,
}

impl Settings {
    /// The shortest and the longest times that an operator's `apply` gives the cluster. Hooks and
    /// hosts are drawn for the fence window of `timing`, which is the shortest.
    pub(crate) fn applied(&self) -> (Timing, Timing) {
        let Timing { lease, fence, .. } = self.timing;
        let half = lease.part(2).max(SHORTEST_HEARTBEAT.times(8));
        let least = Timing { lease: half, heartbeat: half.part(8), ..self.timing };
        let (longer, fence) = if self.change_widely {
            (lease.times(10), fence.times(4))
        } else {
            (lease.times(3).part(2), fence.times(3).part(2))
        };
        let most = Timing { lease: longer, heartbeat: longer.part(4), fence, ..self.timing };
        (least, most)
    }
}

/// A cluster and everything that the seed decides for it.
pub(crate) struct World {
    pub(crate) cluster: Cluster,
    /// The state that the configuration describes.
    pub(crate) unborn: ClusterState,
    pub(crate) settings: Settings,
    /// The shortest and the longest times that the cluster can ever have.
    pub(crate) timings: (Timing, Timing),
    pub(crate) weather: Weather,
    pub(crate) oracle: Oracle,
    pub(crate) inject: Injector,
    pub(crate) random: Random,
    /// The random numbers for the last phase, if this world has one.
    last_phase: Option<Random>,
    pub(crate) faults: Faults,
    pub(crate) shell: Option<ShellMutant>,
    pub(crate) wiped: u64,
    /// How many times longer than in other worlds faults and the time between them can last. A promise in the
    /// record lasts for ten seconds and more.
    pub(crate) stretch: u64,
    /// Until then the record may get a new life, which has no vote at first (N9).
    pub(crate) new_life_until: Instant,
    /// In per cent.
    pub(crate) disk_errors: u64,
    /// K2: the nodes learn which disks are full.
    pub(crate) disks_warn: bool,
    pub(crate) log: Log,
    /// The faults are over.
    pub(crate) healing: bool,
    /// The messages that are being sent have waited for a write.
    pub(crate) freed: bool,
}

impl World {
    pub(crate) fn new(seed: u64, faults: Faults, broken: Broken, log: Log) -> Self {
        let mut random = Random::new(seed, STREAM_WORLD);
        let pair = is_pair(seed);
        let (mut settings, hooks) = draw_settings(&mut random, pair);
        settings.roles = roles_of(seed);
        settings.change_widely = times_change_widely(seed);
        let (hosts, state) = draw_hosts(&mut random, &settings, pair);
        let count = hosts.len();
        let never = (settings.timing, settings.timing);
        let timings = if faults.has(Fault::Apply) { settings.applied() } else { never };
        let has_last_phase = if pair {
            broken.needs_lasting_cut()
        } else {
            restores(seed) && broken.needs_backups()
        };
        let mut world = Self {
            cluster: Cluster::new(hosts, hooks, broken.core()),
            unborn: state.clone(),
            weather: Weather::default(),
            oracle: Oracle::new(count, &state, &timings, faults.has(Fault::Jumps)),
            timings,
            settings,
            inject: Injector::new(seed),
            random,
            last_phase: has_last_phase.then(|| Random::new(seed, STREAM_LAST_PHASE)),
            faults,
            shell: broken.shell(),
            wiped: 0,
            stretch: if pair { store::stretch(seed) } else { 1 },
            new_life_until: 0,
            disk_errors: 0,
            disks_warn: crate::disk::disks_warn(seed),
            log,
            healing: false,
            freed: false,
        };
        let timing = world.settings.timing;
        if pair {
            world.open_store(timing.profile == Profile::Lan);
        }
        world.say(None, || {
            let names = state.members.iter().map(|(n, m)| format!("{n} {}", m.kind.name()));
            let names: Vec<_> = names.collect();
            format!(
                "seed {seed}: {}; lease {}, fence window {}; faults: {faults}",
                names.join(", "),
                timing.lease,
                timing.fence
            )
        });
        for host in 0..count {
            let delay = world.random.between(0, 300 * MILLI);
            world.cluster.after(delay, world::Event::StartExecutor { host });
        }
        world.begin_faults();
        world
    }

    /// Runs the faults and the time after them. The oracle has the violation, if there was one.
    pub(crate) fn run(&mut self) {
        self.run_until(SAFETY * self.stretch);
        self.oracle.end_of_safety(self.cluster.now);
        if self.oracle.violation.is_none() {
            self.heal();
        }
        if self.oracle.violation.is_none()
            && let Some(mut random) = self.last_phase.take()
        {
            if self.cluster.store.is_some() {
                self.keep_apart(&mut random);
            } else {
                self.restore_backups(&mut random);
            }
        }
    }

    pub(crate) fn run_until(&mut self, end: Instant) {
        while self.oracle.violation.is_none() && self.step(end) {}
        if self.oracle.violation.is_none() {
            self.cluster.now = self.cluster.now.max(end);
        }
    }

    pub(crate) fn after(&mut self, delay: u64, event: Event) {
        self.cluster.own_after(delay, event);
    }

    pub(crate) fn handle(&mut self, event: Event) {
        match event {
            Event::Judge => self.oracle.judge(self.cluster.now, &self.cluster.hosts),
            Event::Look { host, epoch } => self.look(host, epoch),
            Event::SaysWritten { host, life, generation } => {
                self.says_written(host, life, generation);
            }
            Event::KillExecutor { host, life } => {
                if self.cluster.hosts[host].executor_lives(life) {
                    self.kill_executor(host);
                }
            }
            Event::Repair { host } => self.repair(host),
            Event::Order { fault, host, other } => self.operate(fault, host, other, 2 * SECOND),
            Event::Fault(fault) => self.strike(fault),
            Event::Undo(fault, a, b) => self.undo(fault, a, b),
        }
    }

    /// Makes the text only if there is a log.
    pub(crate) fn say(&mut self, host: Option<HostId>, text: impl FnOnce() -> String) {
        if self.log.is_silent() {
            return;
        }
        let who = host.map_or("", |host| self.cluster.hosts[host].name.as_str());
        let line = format!("{:10.3} ms  {who:7} {}", self.cluster.now as f64 / 1e6, text());
        match &mut self.log {
            Log::Silent => {}
            Log::Print => println!("{line}"),
            Log::Keep(story) => {
                let _ = writeln!(story, "{line}");
            }
        }
    }
}
