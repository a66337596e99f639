//! The actions that are possible in a state.

use election::Message;

use crate::setup::{Setup, Swift};
use crate::state::{Host, Parcel, Run, State};

/// Selects a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Which {
    /// The oldest message on the stream from one host to another.
    Stream(usize, usize),
    /// The message at this index of the unordered ones.
    Bag(usize),
}

/// One step that leads from a state of the model to the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Action {
    Deliver(Which),
    /// Delivers a message now and once more later.
    DeliverTwice(Which),
    Lose(Which),
    ExecutorReads(usize),
    ElectorReads(usize),
    HooksEnd(usize, bool),
    /// Urgent demote hooks hang and are killed at their deadline.
    HooksHang(usize),
    /// An operator has ended the effects that a host could not end, and reports it (X7).
    ByHand(usize),
    /// A write becomes durable, or fails.
    DiskAnswers(usize, bool),
    /// The executor's marker is written.
    Marked(usize),
    /// The flag says whether the pending write reached the disk.
    ElectorDies(usize, bool),
    UnitDies(usize, bool),
    PowerFails(usize, bool),
    Wiped(usize),
    CleanedUp(usize),
    ElectorStarts(usize),
    ExecutorStarts(usize),
    Freezes(usize),
    /// The flag says whether its timer fires before it reads what has arrived.
    Thaws(usize, bool),
    FallsAsleep(usize),
    Wakes(usize),
    /// One host is disconnected from all others, or connected again.
    Isolated(usize, bool),
    /// The link between two hosts is cut, or restored.
    Link(usize, usize, bool),
    /// One direction of a link is cut, or restored.
    Way(usize, usize, bool),
    Order(usize, usize),
    Tick,
}

impl Action {
    /// Returns the message that this action concerns.
    pub(crate) fn which(self) -> Option<Which> {
        match self {
            Self::Deliver(which) | Self::DeliverTwice(which) | Self::Lose(which) => Some(which),
            _ => None,
        }
    }
}

impl Setup {
    pub(crate) fn possible(&self, state: &State, all: &mut Vec<Action>) {
        let count = state.hosts.len();
        for (pair, stream) in state.streams.iter().enumerate() {
            let (from, to) = (pair / count, pair % count);
            if !stream.is_empty() && state.hosts[to].1.listens() {
                self.of_message(Which::Stream(from, to), &stream[0].1, state, all);
            }
        }
        for (at, (print, parcel)) in state.bag.iter().enumerate() {
            let same = at > 0 && state.bag[at - 1].0 == *print;
            if !same && state.hosts[parcel.to].1.listens() {
                self.of_message(Which::Bag(at), parcel, state, all);
            }
        }
        for (host, (_, here)) in state.hosts.iter().enumerate() {
            if here.asleep {
                all.push(Action::Wakes(host));
            } else {
                self.of_host(host, here, state, all);
            }
        }
        if state.left.cuts > 0 && (self.swift != Swift::All || state.late() == 0) {
            self.of_network(state, all);
        }
        if self.may_tick(state) {
            all.push(Action::Tick);
        }
    }

    /// Adds the changes of the network: single hosts and, with more than two hosts, the links
    /// between pairs, which can leave a bridge.
    fn of_network(&self, state: &State, all: &mut Vec<Action>) {
        let count = state.hosts.len();
        for host in 0..count {
            let others = || (0..count).filter(move |other| *other != host);
            let cut = |other: usize| state.is_cut(host, other) && state.is_cut(other, host);
            let open = |other: usize| !state.is_cut(host, other) && !state.is_cut(other, host);
            if !others().all(cut) {
                all.push(Action::Isolated(host, true));
            }
            if !others().all(open) {
                all.push(Action::Isolated(host, false));
            }
            for other in others() {
                if count > 2 && host < other {
                    all.push(Action::Link(host, other, open(other)));
                }
                if self.one_way {
                    all.push(Action::Way(host, other, !state.is_cut(host, other)));
                }
            }
        }
    }

    fn of_message(&self, which: Which, parcel: &Parcel, state: &State, all: &mut Vec<Action>) {
        all.push(Action::Deliver(which));
        let message = &parcel.envelope.message;
        let again = matches!(message, Message::Released { .. } | Message::TakeOver { .. });
        if state.left.doubles > 0 && (again || self.swift == Swift::Nothing) {
            all.push(Action::DeliverTwice(which));
        }
        if state.left.losses > 0 {
            all.push(Action::Lose(which));
        }
    }

    fn of_host(&self, host: usize, here: &Host, state: &State, all: &mut Vec<Action>) {
        let left = state.left;
        if !here.acts.is_empty() {
            all.push(Action::ExecutorReads(host));
        }
        if !here.words.is_empty() && here.listens() {
            all.push(Action::ElectorReads(host));
        }
        if let Some(run) = here.run {
            all.push(Action::HooksEnd(host, true));
            if left.escalation_failures > 0 && run == Run::Escalate {
                all.push(Action::HooksEnd(host, false));
            }
            if left.hook_failures > 0 && run != Run::Escalate {
                all.push(Action::HooksEnd(host, false));
                let limit = here.executor.as_ref().and_then(election::Executor::fence_limit);
                if run == Run::Demote && limit.is_some() {
                    all.push(Action::HooksHang(host));
                }
            }
        }
        if here.executor.as_ref().is_some_and(election::Executor::is_stuck) {
            all.push(Action::ByHand(host));
        }
        if here.marking.is_some() {
            all.push(Action::Marked(host));
        }
        let writes = here.writing.is_some();
        if writes && here.listens() {
            all.push(Action::DiskAnswers(host, true));
            if left.refusals > 0 {
                all.push(Action::DiskAnswers(host, false));
            }
        }
        // The pending write reached the disk, or it did not.
        for landed in [false, true].into_iter().filter(|landed| writes || !landed) {
            if left.elector_crashes > 0 && here.elector.is_some() {
                all.push(Action::ElectorDies(host, landed));
            }
            if left.unit_crashes > 0 && here.executor.is_some() {
                all.push(Action::UnitDies(host, landed));
            }
            if left.power_cuts > 0 && here.executor.is_some() {
                all.push(Action::PowerFails(host, landed));
            }
        }
        if left.wipes > 0 && here.off {
            all.push(Action::Wiped(host));
        }
        if here.cleaning.is_some() {
            all.push(Action::CleanedUp(host));
        } else if here.executor.is_none() {
            all.push(Action::ExecutorStarts(host));
        }
        if here.restart {
            all.push(Action::ElectorStarts(host));
        }
        if here.frozen {
            all.extend([Action::Thaws(host, false), Action::Thaws(host, true)]);
        } else if left.freezes > 0 && here.elector.is_some() {
            all.push(Action::Freezes(host));
        }
        if left.suspends > 0 && here.executor.is_some() {
            all.push(Action::FallsAsleep(host));
        }
        if left.orders > 0 && here.listens() {
            all.extend((0..self.orders.len()).map(|order| Action::Order(host, order)));
        }
    }

    /// Returns whether time may pass. It waits for everything urgent: an effect that must end
    /// before the next tick, and messages beyond the budget of delays.
    fn may_tick(&self, state: &State) -> bool {
        let now = self.now();
        state.late() <= usize::from(state.left.delays)
            && state.hosts.iter().enumerate().all(|(host, (_, here))| {
                let limit = here.executor.as_ref().and_then(election::Executor::fence_limit);
                let passed = self.tick_of(host, here.asleep);
                let next = election::Moment {
                    boot: now.boot + passed.boot.as_nanos(),
                    raw: now.raw + passed.raw.as_nanos(),
                };
                let urgent = |limit: election::Moment| limit.over_when_either(next);
                here.asleep || (!limit.is_some_and(urgent) && !here.cleaning.is_some_and(urgent))
            })
    }
}
