//! When faults happen, which host they hit, how long they last, and the commands of operators.

use election::{
    Command, CommandError, Epoch, Health, Kind, Marker, MemberChange, MemberChanges, NodeId,
    Settings, Span,
};
use world::prelude::*;
use world::{HostId, MILLI, SECOND};

use crate::disk::{changed, coming_states};
use crate::fault::Fault;
use crate::random::Random;
use crate::rules::Rule;
use crate::simulation::{Event, World};

pub(crate) struct Injector {
    streams: Vec<Random>,
    /// The mean time between two faults of a kind.
    means: Vec<u64>,
}

impl Injector {
    pub(crate) fn new(seed: u64) -> Self {
        let streams = Fault::ALL.iter().map(|fault| Random::new(seed, *fault as u64 + 1));
        let mut streams: Vec<_> = streams.collect();
        let means = streams.iter_mut().map(|r| [SECOND / 2, 2 * SECOND, 8 * SECOND][r.below(3)]);
        let means = means.collect();
        Self { streams, means }
    }

    pub(crate) fn random(&mut self, fault: Fault) -> &mut Random {
        &mut self.streams[fault as usize]
    }

    fn pause(&mut self, fault: Fault) -> u64 {
        let mean = self.means[fault as usize];
        self.random(fault).between(mean / 4, mean * 7 / 4)
    }
}

impl World {
    /// Sets what holds for the whole run, and queues the faults that happen later.
    pub(crate) fn begin_faults(&mut self) {
        for fault in self.faults.iter() {
            let random = self.inject.random(fault);
            match fault {
                Fault::Loss => self.weather.loss = random.between(1, 25),
                Fault::Duplicate => self.weather.duplicate = random.between(1, 25),
                Fault::Reorder => self.weather.reorder = random.between(1, 15),
                Fault::Rates => self.draw_rates(),
                Fault::Straggle => {
                    let attempt = self.settings.timing.attempt().as_nanos();
                    self.weather.straggle = random.between(attempt / 4, attempt);
                }
                Fault::Reinstalled => self.reinstall(),
                Fault::DiskError => self.disk_errors = random.between(1, 6),
                Fault::HookSlow
                | Fault::HookFail
                | Fault::HookHang
                | Fault::HookEscape
                | Fault::TornWrite
                | Fault::StoreSlow
                | Fault::StoreLate
                | Fault::StoreLost => {}
                _ => {
                    let pause = self.inject.pause(fault);
                    self.after(pause, Event::Fault(fault));
                }
            }
        }
    }

    fn reinstall(&mut self) {
        for (id, host) in self.cluster.hosts.iter_mut().enumerate() {
            let random = self.inject.random(Fault::Reinstalled);
            if random.chance(50) {
                let epoch = Epoch(random.between(1, 30));
                host.marker = Marker::Idle { epoch };
                self.oracle.knows_epoch(id, epoch);
            }
        }
    }

    fn draw_rates(&mut self) {
        let rho = i64::from(self.settings.timing.rho_ppm);
        let rates = [-rho, rho, -rho / 2, rho / 2, 0];
        for host in &mut self.cluster.hosts {
            let random = self.inject.random(Fault::Rates);
            let boot = rates[random.below(5)];
            // Both clocks usually share one oscillator, but one of them may be slewed.
            let raw = if random.chance(70) { boot } else { rates[random.below(5)] };
            host.clock.set_rates(0, (boot, raw));
        }
    }

    pub(crate) fn strike(&mut self, fault: Fault) {
        if self.healing {
            return;
        }
        let pause = self.inject.pause(fault) * self.stretch;
        self.after(pause, Event::Fault(fault));
        let count = self.cluster.hosts.len();
        // Half of all faults hit the leader, where most can go wrong.
        let (leader, longest) = (self.leader(), 8 * SECOND * self.stretch);
        let random = self.inject.random(fault);
        let host = leader.filter(|_| random.chance(50)).unwrap_or_else(|| random.below(count));
        let other = random.below(count);
        let lasts = random.skewed(longest);
        self.say(Some(host), || format!("fault {} ({} ms)", fault.name(), lasts / MILLI));
        match fault {
            Fault::Partition => self.partition(),
            Fault::OneWay if host != other => {
                self.cut(host, other);
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::Jumps => self.jump(host),
            Fault::FreezeElector => {
                self.freeze_elector(host);
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::FreezeExecutor => {
                self.freeze_executor(host);
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::Suspend | Fault::FreezeHost | Fault::VmPause => {
                // Which of the host's clocks stop: BOOTTIME, RAW.
                let stops = (fault == Fault::VmPause, fault != Fault::FreezeHost);
                self.sleep(host, lasts + MILLI, stops);
            }
            Fault::KillElector => self.kill_elector(host),
            Fault::KillExecutor if other.is_multiple_of(3) => {
                self.cluster.hosts[host].own.doomed = self.cluster.now + lasts;
            }
            Fault::KillExecutor => self.kill_executor(host),
            Fault::Power | Fault::Wipe => {
                self.power_off(host);
                if fault == Fault::Wipe {
                    self.wipe(host);
                }
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::Latency => {
                self.weather.latency = lasts / 8;
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::DiskSlow => {
                self.cluster.hosts[host].own.disk_delay = lasts;
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::DiskFull => {
                self.cluster.hosts[host].own.disk_full = true;
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::ChannelSlow => {
                // Around a lease, so that older messages are still on their way when a new permit
                // is sent.
                let lease = self.settings.timing.lease.as_nanos();
                let most = self.inject.random(fault).between(lease / 4, 6 * lease);
                self.cluster.hosts[host].own.channel_delay = most;
                self.after(lasts, Event::Undo(fault, host, other));
            }
            Fault::Flurry => self.flurry(host, other),
            Fault::Ill => self.fall_ill(host, lasts),
            Fault::StoreAway | Fault::StoreDeleted => self.strike_store(fault, host, lasts),
            _ => self.operate(fault, host, other, lasts),
        }
    }

    fn flurry(&mut self, host: HostId, other: HostId) {
        let orders = [
            Fault::Drain,
            Fault::Resign,
            Fault::Switchover,
            Fault::Pause,
            Fault::Clear,
            Fault::Ready,
            Fault::Leave,
        ];
        let random = self.inject.random(Fault::Flurry);
        let chosen: Vec<_> = (0..random.between(2, 6))
            .map(|_| (orders[random.below(orders.len())], random.between(0, 60 * MILLI)))
            .collect();
        for (fault, delay) in chosen {
            self.after(delay, Event::Order { fault, host, other });
        }
    }

    /// Sets one clock of a host, always the same one: the protocol does not cover two wrong clocks
    /// on one host.
    fn jump(&mut self, host: HostId) {
        let random = self.inject.random(Fault::Jumps);
        let forward = i64::try_from(random.skewed(5 * SECOND)).unwrap_or_default();
        let back = i64::try_from(random.between(0, 300 * MILLI)).unwrap_or_default();
        let by = if random.chance(70) { forward } else { -back };
        self.cluster.hosts[host].clock.jump(self.cluster.now, host.is_multiple_of(2), by);
        self.cluster.arm_elector(host);
        self.cluster.arm_executor(host);
    }

    pub(crate) fn operate(&mut self, fault: Fault, host: HostId, other: HostId, lasts: u64) {
        if self.healing {
            return;
        }
        let leader = self.leader();
        let name = self.cluster.hosts[other].name.clone();
        let force = self.inject.random(fault).chance(30);
        let (until, reason) = (None, "simulated".to_owned());
        let (at, command) = match fault {
            Fault::Leave => (Some(host), Command::Leave),
            Fault::Ready => (Some(host), Command::SetReady(false)),
            Fault::Resign => (leader, Command::Resign { force }),
            Fault::Switchover => (leader, Command::Switchover { to: name }),
            Fault::Drain => (leader, Command::Drain { node: name, until, reason, force }),
            Fault::Pause => (leader, Command::Pause { until, reason }),
            Fault::Clear => (leader, Command::Clear { node: name }),
            Fault::Apply => {
                let Some(settings) = leader.and_then(|leader| self.other_settings(leader, other))
                else {
                    return;
                };
                (leader, Command::Apply(Box::new(settings)))
            }
            Fault::Member => {
                let Some(change) =
                    leader.and_then(|leader| self.removal_or_addition(leader, other))
                else {
                    return;
                };
                if !self.goes_on_after(leader, &change) {
                    return;
                }
                (leader, Command::Member(change))
            }
            Fault::Kind => {
                let kinds = [Kind::Voter, Kind::Voter, Kind::Witness, Kind::Observer];
                let kind = kinds[self.inject.random(fault).below(4)];
                let change = MemberChange::SetKind { node: name, kind };
                if !self.goes_on_after(leader, &change) {
                    return;
                }
                (leader, Command::Member(change))
            }
            Fault::Readmit => (
                leader,
                Command::SetMemberChanges(if force {
                    MemberChanges::ByCommand
                } else {
                    MemberChanges::Automatic
                }),
            ),
            // The operator names a host that is off, or by mistake one that this node is connected
            // to. The node must refuse that (V7). A mistake about a host that it does not hear from
            // can lead to a second boss, and does not happen here.
            Fault::Confirm => {
                let off = (0..self.cluster.hosts.len()).find(|host| self.cluster.hosts[*host].off);
                let named = off.or_else(|| self.is_connected(host, &name).then_some(other));
                let Some(named) = named.filter(|named| *named != host) else { return };
                (Some(host), Command::Confirm { node: self.cluster.hosts[named].name.clone() })
            }
            _ => return,
        };
        let Some(at) = at else { return };
        // The command may be refused.
        let _ = self.command(at, command);
        let is_undone = [Fault::Ready, Fault::Drain, Fault::Pause, Fault::Member, Fault::Kind];
        if is_undone.contains(&fault) {
            self.after(lasts, Event::Undo(fault, host, other));
        }
    }

    /// Removes a host from the members that the leader knows, or adds it if it is not among them.
    pub(crate) fn removal_or_addition(&self, leader: HostId, host: HostId) -> Option<MemberChange> {
        let state = self.cluster.hosts[leader].elector.as_ref()?.node.state();
        let node = self.cluster.hosts[host].name.clone();
        if state.members.find(&node).is_some() {
            return Some(MemberChange::Remove { node });
        }
        let file = self.unborn.members.find(&node)?;
        let (address, priority, kind) = (file.address.clone(), file.priority, file.kind);
        Some(MemberChange::Add { node, address, priority, kind, at_s: None })
    }

    /// Returns whether the hosts whose disks are bound are a quorum after a change. A leader refuses a
    /// change if too few answer, but it cannot know of a disk that was lost a moment ago.
    pub(crate) fn goes_on_after(&self, leader: Option<HostId>, change: &MemberChange) -> bool {
        let leader = leader.and_then(|leader| self.cluster.hosts[leader].elector.as_ref());
        let Some(elector) = leader else { return false };
        let bound = |host: &HostId| self.is_intact(*host);
        let bound: Vec<_> = (0..self.cluster.hosts.len()).filter(bound).collect();
        // The leader refuses a list that is not valid.
        let mut after =
            coming_states(&elector.node).into_iter().filter_map(|it| changed(&it, change));
        after.all(|state| self.suffice(&bound, self.life_of_record(), &state))
    }

    /// Returns whether the elector of `host` considers itself connected to that node.
    fn is_connected(&self, host: HostId, node: &NodeId) -> bool {
        let here = &self.cluster.hosts[host];
        let elector = here.elector.as_ref();
        let view = elector.map(|elector| elector.node.snapshot(here.clock.read(self.cluster.now)));
        view.is_some_and(|view| view.peers.iter().any(|peer| peer.node == *node && peer.connected))
    }

    /// Changes the lease with its heartbeat, the fence window, and the priority of one member.
    fn other_settings(&mut self, leader: HostId, other: HostId) -> Option<Settings> {
        let range = self.settings.applied();
        let name = self.cluster.hosts[other].name.clone();
        let mut settings = Settings::of(self.cluster.hosts[leader].elector.as_ref()?.node.state());
        let random = self.inject.random(Fault::Apply);
        let pick = |(least, most): (Span, Span), random: &mut Random| {
            let between = least.plus(most).part(2);
            [least, between, most][random.below(3)]
        };
        settings.timing.lease = pick((range.0.lease, range.1.lease), random);
        settings.timing.fence = pick((range.0.fence, range.1.fence), random);
        settings.timing.heartbeat = settings.timing.lease.part(random.between(4, 8));
        settings.priorities.insert(name, [50, 100, 200][random.below(3)]);
        Some(settings)
    }

    /// Gives an operator's command to the node of `host`.
    pub(crate) fn command(&mut self, host: HostId, command: Command) -> Result<bool, CommandError> {
        let now = self.cluster.clock(host);
        let here = &mut self.cluster.hosts[host];
        let Some(elector) = here.elector.as_mut().filter(|elector| elector.frozen.is_none()) else {
            return Err(CommandError::TryAgain("bossd does not run"));
        };
        here.own.leaving |= command == Command::Leave;
        let text = if self.log.is_silent() { String::new() } else { format!("{command:?}") };
        let off = if let Command::Confirm { node } = &command { Some(node.clone()) } else { None };
        // A member that is removed loses its hold-off too.
        let clears =
            matches!(command, Command::Clear { .. } | Command::Member(MemberChange::Remove { .. }));
        let answer = elector.command(now, command);
        self.say(Some(host), || format!("command {text}: {answer:?}"));
        if clears {
            self.oracle.clears();
        }
        if matches!(answer, Err(CommandError::MembersStay(_))) {
            self.oracle.rules.refused(Rule::M1);
        }
        if let Some(off) = off.filter(|_| answer.is_ok()).and_then(|off| self.cluster.find(&off)) {
            self.oracle.confirmed(host, off, self.cluster.now, &self.cluster.hosts);
        }
        self.follow_up(host, false);
        answer
    }

    pub(crate) fn undo(&mut self, fault: Fault, host: HostId, other: HostId) {
        if self.healing {
            return;
        }
        let leader = self.leader().unwrap_or(host);
        let _ = match fault {
            Fault::Ready => self.command(host, Command::SetReady(true)),
            Fault::Drain => {
                let node = self.cluster.hosts[other].name.clone();
                self.command(leader, Command::Undrain { node })
            }
            Fault::Pause => self.command(leader, Command::Resume),
            Fault::Member => {
                // The new member is an observer, and gets its vote when it has answered.
                self.after(SECOND, Event::Undo(Fault::Kind, host, other));
                let change = self.removal_or_addition(leader, other);
                let Some(add @ MemberChange::Add { .. }) = change else { return };
                self.command(leader, Command::Member(add))
            }
            Fault::Kind => {
                let node = self.cluster.hosts[other].name.clone();
                let Some(kind) = self.unborn.members.find(&node).map(|member| member.kind) else {
                    return;
                };
                let change = MemberChange::SetKind { node, kind };
                if !self.goes_on_after(Some(leader), &change) {
                    return;
                }
                self.command(leader, Command::Member(change))
            }
            Fault::OneWay => return self.heal_cut(host, other),
            Fault::FreezeElector => return self.thaw_elector(host),
            Fault::FreezeExecutor => return self.thaw_executor(host),
            Fault::Power | Fault::Wipe => return self.power_on(host),
            Fault::Latency => return self.weather.latency = 0,
            Fault::ChannelSlow => return self.cluster.hosts[host].own.channel_delay = 0,
            Fault::DiskSlow => return self.cluster.hosts[host].own.disk_delay = 0,
            Fault::DiskFull => return self.cluster.hosts[host].own.disk_full = false,
            Fault::Ill => return self.set_health(host, Health::default()),
            Fault::StoreAway => return self.heal_store(),
            _ => return,
        };
    }

    /// The node that was elected last, if it still runs.
    pub(crate) fn leader(&self) -> Option<HostId> {
        self.oracle.last_leader().filter(|host| self.cluster.hosts[*host].elector.is_some())
    }
}
