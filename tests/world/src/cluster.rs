//! The state of a simulated cluster, and the queue of events that moves its time forward.

use election::{
    Act, Envelope, Epoch, ExecutorReport, Marker, Moment, Mutant, NodeId, Span, StoreAnswer,
    StoreRequest,
};

use crate::network::Links;
use crate::prelude::*;
use crate::queue::Queue;
use crate::{ElectorInput, ExecutorInput, Host, HostId, Instant, SimulatedStore};

/// `H` is what a world keeps of each host in addition, `E` are its own events.
pub struct Cluster<H, E> {
    pub now: Instant,
    pub hosts: Vec<Host<H>>,
    pub settings: Settings,
    /// The rule of the election that every node breaks.
    pub mutant: Option<Mutant>,
    /// Has the record that is a member of the cluster.
    pub store: Option<SimulatedStore>,
    pub(crate) links: Links,
    queue: Queue<Event<E>>,
}

/// What the executors of all hosts are configured with.
#[derive(Clone, Copy)]
pub struct Settings {
    /// `hooks.timeout`.
    pub hooks_timeout: Span,
    /// The part of the fence window that is reserved for the escalation; zero without one.
    pub escalation: Span,
}

/// Something that happens at an instant. Events for a process have its `life`: if that process has
/// ended, they are ignored. Only a request that is on its way to the store is carried out nevertheless. It
/// is `from` the elector of a host with its life, and its answer takes `back`, or is lost.
pub enum Event<E> {
    Deliver { from: HostId, to: HostId, life: u64, envelope: Envelope },
    ElectorTimer { host: HostId, life: u64 },
    ExecutorTimer { host: HostId, life: u64 },
    Act { host: HostId, life: u64, from: u64, act: Box<Act> },
    ChannelClosed { host: HostId, life: u64 },
    Word { host: HostId, life: u64, word: ExecutorReport },
    DiskWritten { host: HostId, life: u64, generation: u64 },
    MarkerWritten { host: HostId, life: u64, marker: Marker },
    HookEnds { host: HostId, run: u64 },
    RoleTimer { host: HostId },
    RoleEnds { host: HostId, id: u64 },
    RoleEnded { host: HostId, life: u64, epoch: Epoch },
    StartElector { host: HostId, executor: u64 },
    StartExecutor { host: HostId },
    CleanUp { host: HostId, restart: bool },
    CleanedUp { host: HostId, restart: bool, success: bool },
    Watchdog { host: HostId, life: u64, freeze: u64 },
    StoreHears { from: (HostId, u64), back: Option<u64>, request: StoreRequest },
    StoreAnswered { host: HostId, life: u64, id: u64, answer: StoreAnswer },
    Connect { a: HostId, b: HostId },
    Wake { host: HostId },
    Own(E),
}

impl<H, E> Cluster<H, E> {
    /// Nothing runs yet. The world has to start the executors, and they start the electors.
    pub fn new(hosts: Vec<Host<H>>, settings: Settings, mutant: Option<Mutant>) -> Self {
        let links = Links::new(hosts.len());
        Self { now: 0, hosts, settings, mutant, store: None, links, queue: Queue::new() }
    }

    /// Events at the same instant happen in the order of these calls.
    pub fn after(&mut self, delay: u64, event: Event<E>) {
        self.queue.push(self.now + delay, event);
    }

    /// Queues one of the world's own events.
    pub fn own_after(&mut self, delay: u64, event: E) {
        self.after(delay, Event::Own(event));
    }

    pub fn find(&self, name: &NodeId) -> Option<HostId> {
        self.hosts.iter().position(|host| host.name == *name)
    }

    /// The time by the clocks of `host`.
    pub fn clock(&self, host: HostId) -> Moment {
        self.hosts[host].clock.read(self.now)
    }
}

pub trait Events: Environment {
    /// Handles the next event if it is due by `end`. Returns `false` if no event is due.
    fn step(&mut self, end: Instant) -> bool {
        let Some((at, event)) = self.cluster_mut().queue.pop(end) else { return false };
        self.cluster_mut().now = at;
        self.happen(event);
        true
    }

    fn happen(&mut self, event: Event<Self::Event>) {
        match event {
            Event::Deliver { from, to, life, envelope } => self.deliver(from, to, life, envelope),
            Event::ElectorTimer { host, life } => self.elector_timer(host, life),
            Event::ExecutorTimer { host, life } => self.executor_timer(host, life),
            Event::Act { host, life, from, act } => {
                self.executor_hears(host, life, ExecutorInput::Act(from, *act));
            }
            Event::ChannelClosed { host, life } => {
                self.executor_hears(host, life, ExecutorInput::ChannelClosed);
            }
            Event::Word { host, life, word } => {
                if self.cluster().hosts[host].elector_lives(life) {
                    self.elector_input(host, ElectorInput::Word(word));
                }
            }
            Event::DiskWritten { host, life, generation } => {
                self.disk_written(host, life, generation);
            }
            Event::MarkerWritten { host, life, marker } => self.marker_written(host, life, marker),
            Event::HookEnds { host, run } => self.hook_ends(host, run),
            Event::RoleTimer { host } => self.role_timer(host),
            Event::RoleEnds { host, id } => {
                self.executor_input(host, ExecutorInput::RoleOver(id));
            }
            Event::RoleEnded { host, life, epoch } => {
                if self.cluster().hosts[host].elector_lives(life) {
                    self.elector_input(host, ElectorInput::RoleEnded(epoch));
                }
            }
            Event::StartElector { host, executor } => self.start_elector(host, executor),
            Event::StartExecutor { host } => self.start_executor(host),
            Event::CleanUp { host, restart } => self.clean_up(host, restart),
            Event::CleanedUp { host, restart, success } => self.cleaned_up(host, restart, success),
            Event::Watchdog { host, life, freeze } => self.watchdog(host, life, freeze),
            Event::StoreHears { from, back, request } => self.store_hears(from, back, &request),
            Event::StoreAnswered { host, life, id, answer } => {
                if self.cluster().hosts[host].elector_lives(life) {
                    self.elector_input(host, ElectorInput::StoreAnswered(id, answer));
                }
            }
            Event::Connect { a, b } => self.connect(a, b),
            Event::Wake { host } => self.wake(host),
            Event::Own(event) => self.own_event(event),
        }
    }
}

impl<W: Environment> Events for W {}
