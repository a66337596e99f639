//! What the seed decides for the cluster, and what the oracle and the story are told of it.

use election::{
    Act, Envelope, Epoch, ExecutorAlarm, HardState, Marker, Message, Note, RoleName, Span,
    StoreAnswer, StoreRequest, VoteKind, Write,
};
use world::prelude::*;
use world::{HostId, Launch, MILLI, Outcome, Process, Synced};

use crate::host::Own;
use crate::mutants::ShellMutant;
use crate::oracle::Heard;
use crate::rules::Rule;
use crate::simulation::{Cluster, Event, World};

impl Environment for World {
    type Host = Own;
    type Event = Event;

    fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn cluster_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    fn own_event(&mut self, event: Event) {
        self.handle(event);
    }

    fn send(&mut self, from: HostId, to: HostId, envelope: Envelope) {
        self.send_with_faults(from, to, envelope);
    }

    fn ask_store(&mut self, host: HostId, life: u64, request: StoreRequest) {
        self.ask_store_with_faults((host, life), request);
    }

    fn write(&mut self, host: HostId, life: u64, write: Write) {
        self.begin_write(host, life, write);
    }

    fn launch_delay(&mut self, launch: Launch) -> u64 {
        match launch {
            Launch::Executor => self.random.between(MILLI, 200 * MILLI),
            Launch::Elector => self.random.skewed(200 * MILLI),
            Launch::ElectorOfStuck => 200 * MILLI,
        }
    }

    fn channel_delay(&mut self, host: HostId) -> u64 {
        let most = self.cluster.hosts[host].own.channel_delay;
        if most > 0 { self.random.between(most / 2, most) } else { 0 }
    }

    fn seed(&mut self, _host: HostId, _life: u64) -> u64 {
        self.random.next()
    }

    fn promote(&mut self, host: HostId, epoch: Epoch) -> Outcome {
        self.begin_promote(host, epoch);
        self.draw_promote()
    }

    fn demote(&mut self, host: HostId, urgent: bool) -> Outcome {
        self.say(Some(host), || format!("demote hooks start, urgent {urgent}"));
        self.draw_demote()
    }

    fn escalate(&mut self, _host: HostId) -> Outcome {
        let budget = self.cluster.settings.escalation.as_nanos();
        let takes = budget * 9 / 10;
        if budget > 0 { Outcome::Succeeds(takes) } else { Outcome::Fails(takes) }
    }

    fn demote_in_clean_up(&mut self, host: HostId) -> (u64, bool) {
        self.draw_clean_up(host)
    }

    fn kill_delay(&mut self) -> u64 {
        self.draw_search()
    }

    fn end_write(&mut self, host: HostId) -> Synced {
        if self.fsync_fails(host) {
            Synced::Failed
        } else if self.cluster.hosts[host].own.disk_full {
            Synced::Refused
        } else {
            Synced::Durable
        }
    }

    fn lands_after_the_end(&mut self) -> bool {
        self.random.chance(50)
    }

    fn fence(&self, _host: HostId) -> Span {
        self.settings.timing.fence
    }

    /// A torn file claims nothing. The marker records which effects there may be.
    fn claim(&self, host: HostId) -> Option<Epoch> {
        let here = &self.cluster.hosts[host];
        let claim = here.disk.state.claim.held_by(&here.name, here.incarnation);
        claim.filter(|_| !here.own.torn).map(|held| held.epoch)
    }

    fn may_start_elector(&mut self, host: HostId, executor: u64) -> bool {
        let here = &self.cluster.hosts[host];
        if here.own.torn {
            self.state_is_torn(host);
            return false;
        }
        if here.executor.as_ref().is_some_and(|executor| executor.frozen.is_some()) {
            // The executor starts electors, and has not yet read that the last one ended.
            self.cluster.after(10 * MILLI, world::Event::StartElector { host, executor });
            return false;
        }
        true
    }

    fn message(&mut self, host: HostId, from: HostId, envelope: &Envelope) {
        // The other host that the message speaks of.
        let about = match &envelope.message {
            Message::Vote { kind: VoteKind::Handover { from, .. }, .. } => self.cluster.find(from),
            Message::Confirmed { node, .. } => self.cluster.find(node),
            _ => None,
        };
        let now = self.cluster.clock(host);
        let here = &mut self.cluster.hosts[host];
        let Some(elector) = &mut here.elector else { return };
        let heard = Heard::new(from, envelope, about, (&here.name, &elector.node));
        elector.node.handle_message(here.own.cached_now.unwrap_or(now), envelope);
        self.freed = false;
        self.oracle.event(self.cluster.now, host, Some(&heard), &self.cluster.hosts);
        self.compare_voters(host);
        self.warn_of_disks(host);
        self.carry_out(host);
    }

    fn act(&mut self, host: HostId, act: &Act, outdated: bool) {
        let rules = &mut self.oracle.rules;
        if outdated && self.shell != Some(ShellMutant::ReadsOldChannel) {
            return rules.refused(Rule::X2);
        }
        let now = self.cluster.clock(host);
        self.oracle.reads(host, now, act);
        let Some(executor) = &mut self.cluster.hosts[host].executor else { return };
        let rules = &mut self.oracle.rules;
        match *act {
            Act::Promote { mut permit, .. } => {
                if self.shell == Some(ShellMutant::FenceFromFile) {
                    permit.fence = permit.fence.times(2);
                }
                if permit.until.over_when_either(now) {
                    rules.refused(Rule::X1);
                }
                executor.machine.handle_permit(now, permit);
            }
            Act::Extend { epoch, until } => {
                executor.machine.handle_extend(now, epoch, until);
                // A permit that has ended, or whose effects were demoted, is never revived.
                if executor.machine.permit().is_none_or(|permit| permit.until != until) {
                    rules.refused(Rule::X1);
                }
            }
            _ => executor.handle_act(now, act),
        }
    }

    fn land(&mut self, host: HostId, hard: HardState) {
        let here = &mut self.cluster.hosts[host];
        self.oracle.written(host, here, &hard);
        here.own.previous = std::mem::replace(&mut here.disk, hard);
        self.note_voters(host);
    }

    fn note(&mut self, host: HostId, note: &Note) {
        self.say(Some(host), || note.to_string());
        self.oracle.note(self.cluster.now, host, note, &self.cluster.hosts);
    }

    fn alarm(&mut self, host: HostId, alarm: ExecutorAlarm) {
        self.say(Some(host), || format!("alarm: {alarm}"));
        let outside = match alarm {
            ExecutorAlarm::LettingGoFailed(_) => true,
            // With `on-fence-failure = "alarm"` only the hooks can end the effects, so a late start
            // overruns the fence window. The alarm says that another node may already act.
            ExecutorAlarm::FenceOverrun(_) => self.cluster.settings.escalation == Span::ZERO,
            ExecutorAlarm::DemoteFailed(_) => false,
        };
        if outside {
            self.oracle.excuse(host);
        }
    }

    fn effect_ends(&mut self, host: HostId) {
        self.oracle.effect_ends(self.cluster.now, self.cluster.clock(host), host);
    }

    fn excuse(&mut self, host: HostId) {
        self.oracle.excuse(host);
    }

    fn left(&mut self, host: HostId) {
        self.say(Some(host), || "left".to_owned());
        if self.cluster.hosts[host].own.stays_off {
            return self.power_off(host);
        }
        self.end_processes(host);
        let delay = self.random.between(100 * MILLI, 3_000 * MILLI);
        self.cluster.after(delay, world::Event::StartExecutor { host });
    }

    fn tell(&mut self, host: HostId, text: &'static str) {
        self.say(Some(host), || text.to_owned());
    }

    fn handled(&mut self, host: HostId, written: bool) {
        self.freed = written;
        self.oracle.event(self.cluster.now, host, None, &self.cluster.hosts);
        self.compare_voters(host);
        self.warn_of_disks(host);
    }

    fn store_answers(&mut self, host: HostId, answer: &StoreAnswer) {
        self.store_has_answered(host, answer);
    }

    fn passes_on(&mut self, host: HostId, act: &Act) {
        if matches!(act, Act::Extend { .. }) {
            self.oracle.extends(host);
        }
    }

    fn started(&mut self, host: HostId, process: Process) {
        let now = self.cluster.clock(host);
        let here = &mut self.cluster.hosts[host];
        match process {
            Process::Elector => {
                (here.own.leaving, here.own.cached_now) = (false, None);
                self.oracle.elector_starts(host, now, &here.disk);
            }
            Process::Executor => {
                if matches!(here.marker, Marker::Acting { .. }) {
                    self.oracle.rules.taken(Rule::X5);
                }
            }
        }
    }

    fn elector_ends(&mut self, host: HostId) {
        self.oracle.elector_ends(host);
    }

    fn elector_freezes(&mut self, host: HostId, stops: bool) {
        let now = self.cluster.clock(host);
        let here = &mut self.cluster.hosts[host];
        if !stops {
            here.own.cached_now = None;
        } else if self.shell == Some(ShellMutant::CachedNow)
            && here.elector.as_ref().is_some_and(|elector| elector.frozen.is_none())
        {
            here.own.cached_now = Some(now);
        }
    }

    fn executor_is_killed(&mut self, host: HostId) {
        let now = self.cluster.clock(host);
        let here = &mut self.cluster.hosts[host];
        let limit = here.executor.as_ref().and_then(world::Executing::fence_limit);
        here.own.fence_ends =
            limit.map(|limit| self.cluster.now + limit.left_until_either(now).as_nanos());
        self.oracle.permit_ends(host, now);
    }

    fn channel_closed(&mut self, host: HostId) {
        self.oracle.permit_ends(host, self.cluster.clock(host));
        if self.shell == Some(ShellMutant::StartsBeforeIdle)
            && let Some(executor) = &self.cluster.hosts[host].executor
        {
            let executor = executor.life;
            self.cluster.after(MILLI, world::Event::StartElector { host, executor });
        }
    }

    /// X7: the executor has to retry a failed demote when it is due.
    fn executor_woke(&mut self, host: HostId) {
        let now = self.cluster.clock(host);
        let Some(executor) = &self.cluster.hosts[host].executor else { return };
        let machine = &executor.machine;
        if machine.is_stuck() && machine.wake().is_some_and(|at| at.over_when_either(now)) {
            self.oracle.fail(format!("X7: host {host} does not try again to demote"));
        }
    }

    fn promote_is_late(&mut self) {
        self.oracle.rules.refused(Rule::X1);
    }

    fn lets_go(&mut self, host: HostId, urgent: bool) {
        if urgent {
            self.oracle.rules.taken(Rule::X2);
        }
        self.oracle.lets_go(host);
    }

    fn role_begins(&mut self, host: HostId, role: &RoleName, epoch: Epoch) {
        self.say(Some(host), || format!("acts in {role}, epoch {epoch}"));
        self.oracle.role_begins(self.cluster.now, host, (role, epoch), &self.cluster.hosts);
    }

    fn role_ends(&mut self, host: HostId) {
        self.say(Some(host), || "its role is over".to_owned());
    }

    fn sleeps(&mut self, host: HostId) {
        self.oracle.sleeps(host);
    }

    fn wakes(&mut self, host: HostId) {
        // Protocol.md 7 allows the rest of a lease and the fence window, by clocks as slow as rho
        // permits.
        let timing = &self.timings.1;
        let trusts = timing.promise().plus(self.trusts_record_after_pause());
        let excused = trusts.plus(timing.fence_wait()).as_nanos();
        let roles = trusts.plus(timing.role_wait()).as_nanos();
        self.oracle.wakes(host, self.cluster.now + excused, self.cluster.now + roles);
        self.after(excused, Event::Judge);
    }
}
