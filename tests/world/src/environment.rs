//! What a world decides for its cluster, and what it is told.

use election::{
    Act, Answer, Envelope, Epoch, ExecutorAlarm, HardState, Note, RoleName, Span, StoreAnswer,
    StoreRequest, Write,
};

use crate::prelude::*;
use crate::{Cluster, HostId, Outcome};

/// The two processes of bossd.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Process {
    Elector,
    Executor,
}

/// A start that takes time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Launch {
    /// systemd starts bossd.
    Executor,
    /// The executor is idle and starts an elector (X5).
    Elector,
    /// The executor still retries its demote, and its node votes meanwhile (X7).
    ElectorOfStuck,
}

/// The result of a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Synced {
    Durable,
    /// The disk is full.
    Refused,
    /// The fsync failed, and the world has ended the elector.
    Failed,
}

/// Times are in nanoseconds of real time.
pub trait Environment: Sized {
    /// What the world keeps of each host in addition.
    type Host;
    /// The world's own events.
    type Event;

    fn cluster(&self) -> &Cluster<Self::Host, Self::Event>;
    fn cluster_mut(&mut self) -> &mut Cluster<Self::Host, Self::Event>;
    fn own_event(&mut self, event: Self::Event);

    // How long things take, and how they end.

    /// Queues the message's delivery with [`Cluster::deliver_after`], once, several times or never.
    fn send(&mut self, from: HostId, to: HostId, envelope: Envelope);
    /// Queues a request to the store with [`Cluster::ask_store_after`], if there is one. `life` is that of
    /// the elector.
    fn ask_store(&mut self, _host: HostId, _life: u64, _request: StoreRequest) {}
    /// Starts the write with [`Cluster::write`].
    fn write(&mut self, host: HostId, life: u64, write: Write);
    fn launch_delay(&mut self, launch: Launch) -> u64;
    /// The additional delay of a message between the two processes of `host`.
    fn channel_delay(&mut self, _host: HostId) -> u64 {
        0
    }
    /// The seed of an elector's node. `life` is unique on this host.
    fn seed(&mut self, host: HostId, life: u64) -> u64;
    /// The promote hooks start.
    fn promote(&mut self, host: HostId, epoch: Epoch) -> Outcome;
    /// The demote hooks start.
    fn demote(&mut self, host: HostId, urgent: bool) -> Outcome;
    fn escalate(&mut self, host: HostId) -> Outcome;
    /// `bossd --clean-up` demotes. Returns how long that takes, and whether it succeeds.
    fn demote_in_clean_up(&mut self, host: HostId) -> (u64, bool);
    /// How long after their limit hooks are killed.
    fn kill_delay(&mut self) -> u64 {
        0
    }
    /// The time of a write is over.
    fn end_write(&mut self, host: HostId) -> Synced;
    /// Returns whether a write that was under way when its elector ended is on disk.
    fn lands_after_the_end(&mut self) -> bool {
        false
    }

    // What a world can do differently.

    /// The fence window that `host` is configured with.
    fn fence(&self, host: HostId) -> Span {
        self.cluster().hosts[host].disk.state.timing.fence
    }
    /// The epoch that the state of `host` claims for it.
    fn claim(&self, host: HostId) -> Option<Epoch> {
        let here = &self.cluster().hosts[host];
        here.disk.state.claim.held_by(&here.name, here.incarnation).map(|held| held.epoch)
    }
    /// Returns `false` if the world starts the elector later, or never.
    fn may_start_elector(&mut self, _host: HostId, _executor: u64) -> bool {
        true
    }
    /// Gives a message to the node, and carries out what follows.
    fn message(&mut self, host: HostId, _from: HostId, envelope: &Envelope) {
        let now = self.cluster().clock(host);
        if let Some(elector) = &mut self.cluster_mut().hosts[host].elector {
            elector.node.handle_message(now, envelope);
        }
        self.follow_up(host, false);
    }
    /// The executor reads what the elector wrote. `outdated`: that elector has ended since.
    fn act(&mut self, host: HostId, act: &Act, outdated: bool);
    /// A write is durable.
    fn land(&mut self, host: HostId, hard: HardState) {
        self.cluster_mut().hosts[host].disk = hard;
    }

    // What a world is told.

    fn note(&mut self, host: HostId, note: &Note);
    fn alarm(&mut self, host: HostId, alarm: ExecutorAlarm);
    /// The effects on `host` have ended.
    fn effect_ends(&mut self, host: HostId);
    /// The demote has failed, and an alarm reported it: the protocol promises nothing more for this
    /// effect.
    fn excuse(&mut self, host: HostId);
    /// The elector has left the cluster gracefully, and has to be ended.
    fn left(&mut self, host: HostId);
    /// One line of the story, for people who read it.
    fn tell(&mut self, _host: HostId, _text: &'static str) {}
    fn answered(&mut self, _host: HostId, _answer: &Answer) {}
    /// The node has handled an input, and its effects are about to be carried out. `written`: the
    /// input was the end of a write.
    fn handled(&mut self, _host: HostId, _written: bool) {}
    /// The store has carried out a request of `host`, or refused it.
    fn store_answers(&mut self, _host: HostId, _answer: &StoreAnswer) {}
    /// The elector writes to the executor.
    fn passes_on(&mut self, _host: HostId, _act: &Act) {}
    fn started(&mut self, _host: HostId, _process: Process) {}
    fn elector_ends(&mut self, _host: HostId) {}
    /// The elector is about to be stopped, or has just handled what arrived meanwhile.
    fn elector_freezes(&mut self, _host: HostId, _stops: bool) {}
    fn executor_is_killed(&mut self, _host: HostId) {}
    /// The executor has read that its elector ended.
    fn channel_closed(&mut self, _host: HostId) {}
    /// The executor's timeout has been handled.
    fn executor_woke(&mut self, _host: HostId) {}
    /// X1: the permit ended before the promote hooks could start.
    fn promote_is_late(&mut self) {}
    fn lets_go(&mut self, _host: HostId, _urgent: bool) {}
    fn role_begins(&mut self, _host: HostId, _role: &RoleName, _epoch: Epoch) {}
    /// Nothing of the role is active on `host`.
    fn role_ends(&mut self, _host: HostId) {}
    fn sleeps(&mut self, _host: HostId) {}
    fn wakes(&mut self, _host: HostId) {}
}
