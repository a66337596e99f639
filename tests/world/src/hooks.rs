//! The hooks of an executor: how long they run, what kills them, and what their end means.

use election::{Epoch, Moment};

use crate::prelude::*;
use crate::{Cluster, Event, Executing, ExecutorInput, HostId, Instant};

/// How hooks end if nothing kills them, with the time that they take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    Succeeds(u64),
    Fails(u64),
    Hangs,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum What {
    Promote,
    Demote,
    Escalate,
}

/// Hooks that have started and not yet ended.
pub(crate) struct Run {
    pub(crate) id: u64,
    pub(crate) what: What,
    success: bool,
    /// When they end by themselves; `None` if they hang.
    ends: Option<Instant>,
    /// When they are killed.
    limit: Option<Moment>,
}

pub trait Hooks: Environment {
    /// X1: the clocks are read before the effect.
    fn run_promote(&mut self, host: HostId, epoch: Epoch) {
        let now = self.cluster().clock(host);
        let Some(executor) = &self.cluster().hosts[host].executor else { return };
        if !executor.machine.may_act(now, epoch) {
            return self.promote_is_late();
        }
        let timeout = self.cluster().settings.hooks_timeout.as_nanos();
        let outcome = match self.promote(host, epoch) {
            Outcome::Succeeds(takes) if takes <= timeout => Outcome::Succeeds(takes),
            Outcome::Succeeds(takes) | Outcome::Fails(takes) => Outcome::Fails(takes.min(timeout)),
            // `hooks.timeout` ends them.
            Outcome::Hangs => Outcome::Fails(timeout),
        };
        self.cluster_mut().run_hooks(host, What::Promote, outcome);
    }

    /// Ends a running promote and demotes. If the demote hooks run already, they get the new limit.
    fn run_demote(&mut self, host: HostId, limit: Moment, urgent: bool) {
        self.lets_go(host, urgent);
        let running = |executor: &Executing| {
            executor.running.as_ref().is_some_and(|run| run.what == What::Demote)
        };
        if !self.cluster().hosts[host].executor.as_ref().is_some_and(running) {
            let outcome = self.demote(host, urgent);
            self.cluster_mut().run_hooks(host, What::Demote, outcome);
        }
        let Some(executor) = &mut self.cluster_mut().hosts[host].executor else { return };
        if urgent && let Some(wake) = executor.machine.wake() {
            executor.limit = Some(wake);
        }
        if let Some(run) = &mut executor.running {
            run.limit = Some(limit);
        }
        self.kill_at_limit(host);
    }

    fn run_escalation(&mut self, host: HostId) {
        let outcome = self.escalate(host);
        self.cluster_mut().run_hooks(host, What::Escalate, outcome);
    }

    /// Hooks are killed with all their children at their limit.
    fn kill_at_limit(&mut self, host: HostId) {
        let here = &self.cluster().hosts[host];
        let running = here.executor.as_ref().and_then(|executor| executor.running.as_ref());
        let Some(run) = running else { return };
        let Some(limit) = run.limit else { return };
        let left = here.clock.real(limit.left_until_either(self.cluster().clock(host)));
        let (run, ends) = (run.id, run.ends);
        if ends.is_some_and(|ends| ends <= self.cluster().now + left) {
            return;
        }
        let delay = left + self.kill_delay();
        self.cluster_mut().after(delay, Event::HookEnds { host, run });
    }

    fn hook_ends(&mut self, host: HostId, run: u64) {
        let here = &self.cluster().hosts[host];
        let running = here.executor.as_ref().and_then(|executor| executor.running.as_ref());
        let Some(running) = running.filter(|running| running.id == run) else { return };
        if here.sleeps.is_some() {
            // `hooks_wake` looks at them again.
            return;
        }
        // Hooks that are killed at their limit have failed.
        let in_time = running.ends.is_some_and(|ends| ends <= self.cluster().now);
        let success = running.success && in_time;
        if success && running.what != What::Promote {
            self.tell(host, "nothing stands");
            self.effect_ends(host);
        }
        self.executor_input(host, ExecutorInput::HookEnded(run, success));
    }

    /// Hooks that would have ended while the host slept end as it wakes.
    fn hooks_wake(&mut self, host: HostId) {
        let cluster = self.cluster_mut();
        let executor = cluster.hosts[host].executor.as_ref();
        let running = executor.and_then(|executor| executor.running.as_ref());
        if let Some(run) = running.filter(|run| run.ends.is_some_and(|ends| ends <= cluster.now)) {
            let run = run.id;
            return cluster.after(0, Event::HookEnds { host, run });
        }
        // The time until their limit is measured by the host's own clocks.
        self.kill_at_limit(host);
    }
}

impl<W: Environment> Hooks for W {}

impl<H, E> Cluster<H, E> {
    fn run_hooks(&mut self, host: HostId, what: What, outcome: Outcome) {
        let id = self.hosts[host].next_life();
        let (takes, success) = match outcome {
            Outcome::Succeeds(takes) => (Some(takes), true),
            Outcome::Fails(takes) => (Some(takes), false),
            Outcome::Hangs => (None, false),
        };
        let ends = takes.map(|takes| self.now + takes);
        if let Some(executor) = &mut self.hosts[host].executor {
            executor.running = Some(Run { id, what, success, ends, limit: None });
        }
        if let Some(takes) = takes {
            self.after(takes, Event::HookEnds { host, run: id });
        }
    }
}
