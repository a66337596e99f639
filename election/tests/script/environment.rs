//! What a script decides for the cluster: fixed times, and how hooks end. Notes of the nodes go to
//! the log, and events go to the oracle.

use election::{
    Act, Answer, Envelope, Epoch, ExecutorAlarm, Level, Note, RoleName, StoreRequest, Write,
};
use world::prelude::*;
use world::{HostId, Launch, MILLI, Outcome, Synced};

use super::simulation::{Cluster, Own, World};

const LAUNCH: u64 = 20 * MILLI;
const ESCALATION: u64 = 10 * MILLI;

impl Environment for World {
    type Host = Own;
    type Event = std::convert::Infallible;

    fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn cluster_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    fn own_event(&mut self, event: Self::Event) {
        match event {}
    }

    fn send(&mut self, from: HostId, to: HostId, envelope: Envelope) {
        self.send_by_rules(from, to, envelope);
    }

    fn ask_store(&mut self, host: HostId, life: u64, request: StoreRequest) {
        self.ask_store_by_rules(host, life, request);
    }

    fn write(&mut self, host: HostId, life: u64, write: Write) {
        let own = &mut self.cluster.hosts[host].own;
        own.refuses_write = own.disk_full;
        let delay = own.disk_delay;
        self.cluster.write(host, life, write, delay);
    }

    fn end_write(&mut self, host: HostId) -> Synced {
        let refused = self.cluster.hosts[host].own.refuses_write;
        if refused { Synced::Refused } else { Synced::Durable }
    }

    fn launch_delay(&mut self, _launch: Launch) -> u64 {
        LAUNCH
    }

    fn seed(&mut self, host: HostId, life: u64) -> u64 {
        life.wrapping_mul(0x9e37_79b9).wrapping_add(host as u64)
    }

    fn promote(&mut self, host: HostId, epoch: Epoch) -> Outcome {
        self.oracle.effect_begins(host, epoch, &self.cluster.hosts);
        let own = &mut self.cluster.hosts[host].own;
        own.promotes += 1;
        own.promote
    }

    fn demote(&mut self, host: HostId, _urgent: bool) -> Outcome {
        let own = &mut self.cluster.hosts[host].own;
        own.demotes += 1;
        own.demote
    }

    fn escalate(&mut self, host: HostId) -> Outcome {
        if self.cluster.hosts[host].own.escalation {
            Outcome::Succeeds(ESCALATION)
        } else {
            Outcome::Fails(ESCALATION)
        }
    }

    fn demote_in_clean_up(&mut self, host: HostId) -> (u64, bool) {
        let hooks = self.fence(host).part(2).as_nanos();
        let own = &mut self.cluster.hosts[host].own;
        own.demotes += 1;
        match own.demote {
            Outcome::Succeeds(takes) => (takes, true),
            Outcome::Fails(takes) => (takes, own.escalation),
            Outcome::Hangs => (hooks, own.escalation),
        }
    }

    fn act(&mut self, host: HostId, act: &Act, outdated: bool) {
        let now = self.cluster.clock(host);
        let here = &mut self.cluster.hosts[host];
        let Some(executor) = here.executor.as_mut().filter(|_| !outdated) else { return };
        if let Act::Promote { previous, .. } = act {
            here.own.previous.clone_from(previous);
        }
        executor.handle_act(now, act);
    }

    fn note(&mut self, host: HostId, note: &Note) {
        self.say(host, note.level(), note.to_string());
        match note {
            Note::BecameLeader { term, .. } | Note::Refreshed { term, .. } => {
                self.oracle.leads(host, *term);
            }
            Note::Committed { version } => self.oracle.committed(*version),
            _ => {}
        }
    }

    fn alarm(&mut self, host: HostId, alarm: ExecutorAlarm) {
        if matches!(alarm, ExecutorAlarm::LettingGoFailed(_)) {
            self.oracle.give_up_on(host);
        }
        self.say(host, Level::Warn, format!("alarm: {alarm}"));
    }

    fn effect_ends(&mut self, host: HostId) {
        self.oracle.effect_ends(host);
    }

    fn excuse(&mut self, host: HostId) {
        self.oracle.give_up_on(host);
    }

    fn left(&mut self, host: HostId) {
        self.say(host, Level::Info, "left".to_owned());
        self.end_processes(host);
    }

    fn answered(&mut self, host: HostId, answer: &Answer) {
        match answer {
            Answer::Done => self.say(host, Level::Debug, "answers: done".to_owned()),
            Answer::Refused(error) => self.say(host, Level::Info, format!("answers: {error}")),
        }
    }

    fn role_begins(&mut self, host: HostId, role: &RoleName, epoch: Epoch) {
        self.watch_role(host, role, epoch);
    }

    fn sleeps(&mut self, host: HostId) {
        self.oracle.suspended(host);
    }

    fn wakes(&mut self, host: HostId) {
        // What PROTOCOL.md 7 allows after a sleep: the rest of a lease, and the fence window.
        let timing = &self.cluster.hosts[host].disk.state.timing;
        let exposure = timing.lease.plus(timing.fence).as_nanos();
        self.oracle.resumed(host, self.cluster.now + exposure);
    }
}
