//! Faults of the server around bossd: a network manager that removes addresses, a missing name
//! service, a busy systemd, checks that fail, a process that freezes in the middle of a transition.

use control::model::{Level, Phase};
use harness::{Acting, boot_ns};
use nix::sys::signal::Signal;

use super::members::all_hosts_vote;
use super::{BOSS_MS, SETTLE_MS, Storm};
use crate::lan::SHARED6;
use crate::site::Target;

const FIRST_RELEASE: &str = "0.1.0";

impl Storm {
    /// Restarts nodes of the first release that could not demote, as their log asks the operator to. A
    /// later version tries again by itself (X7), and also shows the alarms of other members.
    pub(super) fn restart_failed(&mut self) {
        for host in 0..self.site.size() {
            let Some(status) = self.site.node(host).status().ok() else { continue };
            let is_unsafe = status.alarms.iter().any(|alarm| alarm.level == Level::Unsafe);
            if is_unsafe && status.version == FIRST_RELEASE {
                self.strike(format!("host {host} could not demote: bossd is started again"));
                self.site.node(host).stop();
                self.wait(BOSS_MS, |storm| (!storm.site.node_mut(host).is_running()).then_some(()));
            }
        }
    }

    /// Removes the address once or twice. The boss must restore it without another promote.
    pub(super) fn address_taken(&mut self, boss: &Acting) {
        let from_ns = boot_ns();
        for _ in 0..self.random.between(1, 3) {
            self.strike(format!("the address is taken from host {}", boss.index));
            if let Err(why) = self.site.lan().forget_shared(boss.index) {
                return self.fail(why);
            }
            // It is gone already if the boss is changing.
            let line = format!("address del {SHARED6}/128 dev eth0\n");
            drop(self.site.lan().host(boss.index).ip(&line));
            let taken_ns = boot_ns();
            let back = |storm: &mut Self| storm.site.address().answered_since(taken_ns);
            if self.wait(BACK_MS, back).is_none() {
                return self.fail(format!("no node has the address again after {BACK_MS} ms"));
            }
            let pause = self.random.between(50, 500);
            self.pass(pause);
        }
        self.withheld_since(from_ns);
    }

    /// Makes hosts ill and well again, sometimes all of them at once.
    pub(super) fn checks_fail(&mut self) {
        let from_ns = boot_ns();
        for _ in 0..self.random.between(3, 9) {
            let (host, ill) = (self.random.below(self.site.size()), self.random.chance(65));
            self.strike(format!("the check of host {host} fails: {ill}"));
            self.site.set_ill(host, ill);
            let pause = self.random.between(20, 600);
            self.pass(pause);
        }
        self.withheld_since(from_ns);
    }

    /// Removes the names while links are lost that need a name to reconnect.
    pub(super) fn names_gone(&mut self, boss: &Acting) {
        let from_ns = boot_ns();
        self.strike("no host name is known any more");
        self.names.set_gone(true);
        let lost = self.mostly(boss);
        self.set_firewall(self.open().isolate(lost), format!("host {lost} is cut off"));
        self.pass_between(500, 2_500);
        self.set_firewall(self.open(), "the network is whole");
        let without = self.random.between(100, 1_500);
        self.pass(without);
        self.strike("host names are known again");
        self.names.set_gone(false);
        self.wait(SETTLE_MS, |storm| {
            let connected = |seen: &harness::Seen| seen.status().is_some_and(all_hosts_vote);
            storm.seen().iter().all(connected).then_some(())
        });
        self.withheld_since(from_ns);
    }

    /// Keeps systemd busy on the boss or on another host, and makes the boss demote before, while or
    /// after it is. Returns false if systemd cannot be imitated here.
    pub(super) fn busy_systemd(&mut self, boss: &Acting) -> bool {
        let from_ns = boot_ns();
        let host = self.mostly(boss);
        let busy = self.random.between(200, 2_500);
        let before = self.random.between(0, busy + 500);
        let stretched = busy * self.profile.stretch();
        match &self.systemd {
            Ok(systemd) => systemd.keep_busy(host, stretched),
            Err(why) => {
                let text = format!("systemd cannot be imitated: {why}");
                self.note(text);
                return false;
            }
        }
        self.strike(format!("systemd of host {host} is busy for {stretched} ms"));
        self.pass(before);
        match self.random.below(3) {
            0 => self.resign(boss),
            1 => self.signal(boss.index, Target::Elector, Signal::SIGKILL),
            _ => self.signal(boss.index, Target::Executor, Signal::SIGKILL),
        }
        self.pass(busy.saturating_sub(before));
        self.withheld_since(from_ns);
        true
    }

    pub(super) fn frozen_in_phase(&mut self, boss: &Acting) {
        let from_ns = boot_ns();
        let target = [Target::Elector, Target::Executor, Target::Both][self.random.below(3)];
        match self.random.below(3) {
            0 => self.frozen_as_it_waits(boss, target),
            1 => self.frozen_as_it_promotes(boss, target),
            _ => self.frozen_as_it_lets_go(boss, target),
        }
        self.withheld_since(from_ns);
    }

    /// Freezes the next leader while it waits for the fence window of a boss that has lost its
    /// power.
    fn frozen_as_it_waits(&mut self, boss: &Acting, target: Target) {
        self.power_off(boss.index);
        if let Some(host) = self.in_phase(Phase::Waiting) {
            self.note(format!("host {host} waits"));
            self.freeze(host, target, 2_000);
        }
        self.power_on(boss.index);
    }

    fn frozen_as_it_promotes(&mut self, boss: &Acting, target: Target) {
        for host in self.others(boss.index) {
            self.site.hold(host, "promote", true);
        }
        self.resign(boss);
        let promoting = self.in_phase(Phase::Promoting);
        for host in self.others(boss.index) {
            self.site.hold(host, "promote", false);
        }
        if let Some(host) = promoting {
            self.note(format!("host {host} promotes"));
            self.freeze(host, target, 2_000);
        }
    }

    fn frozen_as_it_lets_go(&mut self, boss: &Acting, target: Target) {
        self.site.hold(boss.index, "demote", true);
        self.resign(boss);
        let demoting = self.in_phase(Phase::Demoting);
        self.site.hold(boss.index, "demote", false);
        if let Some(host) = demoting {
            self.note(format!("host {host} demotes"));
            self.freeze(host, target, 2_000);
        }
    }

    fn in_phase(&mut self, phase: Phase) -> Option<usize> {
        self.wait(BOSS_MS, |storm| storm.seen().iter().position(|seen| seen.phase() == Some(phase)))
    }
}

/// The hooks are called every five seconds at most, and need some time.
const BACK_MS: u64 = 8_000;
