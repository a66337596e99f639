//! The time after the faults: all faults are undone, every daemon runs, and an operator lifts all
//! restrictions. Then the best boss that the policy allows has to appear within a bound
//! (PROTOCOL.md 9.20).

use election::{Command, Failback, Kind, Member, NodeId, Phase, Settings, ranking_by_health};
use world::prelude::*;
use world::{Event, ExecutorInput, HostId, MILLI, SECOND};

use crate::fault::Fault;
use crate::simulation::World;

/// How often the state of the cluster is checked.
const LOOK: u64 = 100 * MILLI;
/// How long a boss has to stay.
const STAYS: u64 = 3 * SECOND;
/// How long a member with a new state directory waits for its vote (M5), if all answer.
const READMITTED: u64 = 5 * SECOND;
/// Added for an election by a store, whose requests may have to be repeated.
const RECORD: u64 = 11 * SECOND;
/// How far BOOTTIME or RAW may have been set back during a promise.
const JUMPED: u64 = 5 * SECOND;

impl World {
    pub(crate) fn heal(&mut self) {
        self.healing = true;
        self.say(None, || "faults are over".to_owned());
        self.heal_network();
        self.heal_store();
        for host in 0..self.cluster.hosts.len() {
            self.heal_host(host);
        }
        let end = self.cluster.now + self.bound();
        let mut found = None;
        while self.oracle.violation.is_none() {
            self.run_until(self.cluster.now + LOOK);
            self.operate_in_peace();
            let boss = self.wanted_boss();
            if boss.is_none() || found.map(|(boss, _)| boss) != boss {
                found = boss.map(|boss| (boss, self.cluster.now));
            }
            if found.is_some_and(|(_, since)| self.cluster.now - since >= STAYS) {
                return self.heal_roles();
            }
            if found.is_none() && self.cluster.now >= end {
                self.no_boss("9.20: no boss", self.bound());
            }
            assert!(self.cluster.now < end + 60 * SECOND, "the boss changes for ever");
        }
    }

    fn heal_host(&mut self, host: HostId) {
        if self.cluster.hosts[host].sleeps.is_some() {
            self.cluster.hosts[host].sleeps = Some(self.cluster.now);
            self.wake(host);
        }
        self.repair(host);
        self.cluster.hosts[host].own.disk_delay = 0;
        self.cluster.hosts[host].own.disk_steady = self.lasting_delay();
        self.cluster.hosts[host].own.disk_full = false;
        self.cluster.hosts[host].own.channel_delay = 0;
        self.thaw_executor(host);
        self.thaw_elector(host);
        let here = &self.cluster.hosts[host];
        if here.elector.is_some() && here.own.leaving {
            self.power_off(host);
        }
        self.boot_if_stuck(host);
        self.power_on(host);
        let _ = self.command(host, Command::SetReady(true));
        self.stay_ill(host);
        self.cluster.after(SECOND, Event::StartExecutor { host });
    }

    /// A disk may stay slower than the others, so that votes take longer than usual. It is never
    /// slower than a handover waits for.
    fn lasting_delay(&mut self) -> u64 {
        let most = self.settings.timing.lease.part(2).as_nanos();
        let random = self.inject.random(Fault::DiskSlow);
        let stays = self.faults.has(Fault::DiskSlow) && random.chance(30);
        if stays { random.between(MILLI, most) } else { 0 }
    }

    /// What an operator does after an alarm: either end the remaining effects by hand and report it
    /// (X7), or reboot the host.
    fn boot_if_stuck(&mut self, host: HostId) {
        let executor = self.cluster.hosts[host].executor.as_ref();
        let stuck = executor.and_then(|executor| executor.machine.stuck_epoch());
        if let Some(epoch) = stuck
            && self.random.chance(50)
        {
            self.effect_ends(host);
            self.executor_input(host, ExecutorInput::ByHand(epoch));
        } else if stuck.is_some() || self.oracle.has_given_up(host) {
            self.power_off(host);
            self.power_on(host);
        }
    }

    /// The time for promises, several attempts, the wait of a leader without a lease, the fence
    /// window and hooks.
    pub(crate) fn bound(&self) -> u64 {
        let timing = &self.timings.1;
        let attempts = timing.attempt().plus(timing.slot.times(20)).times(10).as_nanos();
        let promises = timing.promise().times(8).plus(timing.fence_wait().times(3)).as_nanos();
        let hooks = self.cluster.settings.hooks_timeout.times(4).as_nanos();
        let failback = match self.settings.failback {
            Failback::After(delay) => delay.as_nanos(),
            Failback::Never => 0,
        };
        // Each change takes several writes in a row, and the time for a vote doubles until it is
        // enough.
        let writes =
            self.cluster.hosts.iter().map(|host| host.own.disk_steady).max().unwrap_or(0) * 40;
        let jumped = if self.faults.has(Fault::Jumps) { JUMPED } else { 0 };
        // A member that gets its vote back may be a better boss.
        let readmitted = if self.faults.has(Fault::Readmit) { READMITTED + failback } else { 0 };
        // N2: the record may have promised a server that no vote follows for Q.
        let record = if self.cluster.store.is_some() {
            timing.record_promise().as_nanos() + RECORD
        } else {
            0
        };
        4 * SECOND + attempts + promises + hooks + failback + jumped + writes + readmitted + record
    }

    /// Lifts whatever operators have restricted.
    pub(crate) fn operate_in_peace(&mut self) {
        for host in 0..self.cluster.hosts.len() {
            // Hooks that hung earlier may cause their alarm only now.
            self.boot_if_stuck(host);
        }
        let Some(leader) = self.leader() else { return };
        let Some(elector) = &self.cluster.hosts[leader].elector else { return };
        let state =
            elector.node.snapshot(self.cluster.hosts[leader].clock.read(self.cluster.now)).state;
        if state.paused.is_some() {
            let _ = self.command(leader, Command::Resume);
        }
        for (node, member) in state.members.iter() {
            if member.drained.is_some() {
                let _ = self.command(leader, Command::Undrain { node: node.clone() });
            }
        }
        for (node, hold_off) in &state.hold_offs {
            if !hold_off.ended {
                let _ = self.command(leader, Command::Clear { node: node.clone() });
            }
        }
    }

    /// Asks the leader for other settings, unless it has them. It may refuse, so the caller repeats this.
    pub(crate) fn apply(&mut self, change: impl FnOnce(&mut Settings)) {
        let Some(leader) = self.leader() else { return };
        let Some(elector) = &self.cluster.hosts[leader].elector else { return };
        let present = Settings::of(elector.node.state());
        let mut settings = present.clone();
        change(&mut settings);
        if settings != present {
            let _ = self.command(leader, Command::Apply(Box::new(settings)));
        }
    }

    /// The boss with live effects, if it is the one that the policy wants.
    fn wanted_boss(&self) -> Option<HostId> {
        let (boss, _) = self.oracle.only_effect()?;
        let here = &self.cluster.hosts[boss];
        let snapshot = here.elector.as_ref()?.node.snapshot(here.clock.read(self.cluster.now));
        if snapshot.phase != Phase::Boss || snapshot.committed != Some(true) {
            return None;
        }
        let state = &snapshot.state;
        // An incarnation that the cluster does not know is not chosen: it has to be admitted again.
        let health = |name: &NodeId, member: &Member| {
            let host = self.cluster.find(name).filter(|host| self.is_intact(*host))?;
            (member.kind == Kind::Voter).then_some(self.cluster.hosts[host].health)
        };
        let best = ranking_by_health(&state.members, &state.policy.prefer, health);
        let is_well = |name: &&NodeId| {
            let told = state.members.find(name).and_then(|member| health(name, member));
            told.is_some_and(|told| told.condition == election::Condition::Healthy)
        };
        let fails_back = state.policy.failback != Failback::Never && best.iter().any(is_well);
        let may_stay =
            (state.stay || !fails_back) && !self.has_to_hand_over(&here.name, &best, state);
        (may_stay || best.first() == Some(&&here.name)).then_some(boss)
    }

    /// Fails with the state of each host.
    pub(crate) fn no_boss(&mut self, what: &str, bound: u64) {
        let mut text = format!("{what} within {} ms:", bound / MILLI);
        for host in &self.cluster.hosts {
            let at = host.clock.read(self.cluster.now);
            let is = host.elector.as_ref().map(|e| e.node.snapshot(at));
            text += &is.map_or_else(
                || format!(" {} does not run;", host.name),
                |s| {
                    format!(
                        " {} {} {} term {} waits {:?} ineligible {:?};",
                        s.me, s.standing, s.phase, s.term, s.waits_for, s.ineligible
                    )
                },
            );
        }
        self.oracle.fail(text);
    }
}
