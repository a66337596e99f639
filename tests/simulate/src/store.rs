//! Two servers with a record in a store as the third vote (PROTOCOL.md 6, N1 to N10): which seeds have
//! them, and the faults of the store. Most keep its word. Broken stores are mutants.

use std::sync::Arc;

use election::{
    Address, ClusterState, Incarnation, Kind, Member, NodeId, Span, StoreAnswer, StoreOrder,
    StoreRequest, Tag,
};
use world::{Breaks, HostId, MILLI, SECOND, SimulatedStore};

use crate::fault::Fault;
use crate::host::Host;
use crate::mutants::ShellMutant;
use crate::random::Random;
use crate::rules::Rule;
use crate::simulation::{Event, World};

/// Every eleventh world has a pair. The seeds in `seeds.txt` that failed before there were pairs are not among
/// them, so these worlds stay as they were.
const OF: u64 = 11;
const WITH_STORE: u64 = 9;

/// Returns whether the world of this seed has two servers and a store.
pub(crate) fn is_pair(seed: u64) -> bool {
    seed % OF == WITH_STORE
}

/// The seed of pair number `number`.
pub fn pair(number: u64) -> u64 {
    number.saturating_mul(OF).saturating_add(WITH_STORE)
}

/// In half of the pairs, faults can last for longer than two promises in the record.
pub(crate) fn stretch(seed: u64) -> u64 {
    if (seed / OF).is_multiple_of(2) { 4 } else { 1 }
}

/// The member that is the record.
pub(crate) fn member(joined: u32) -> (NodeId, Member) {
    let address = Address::Store("s3:https://store.example/boss/web".to_owned());
    (NodeId::new("tie"), Member::new(address, Kind::Witness, joined))
}

impl World {
    /// `is_near`: the store is in the network of the servers, as the profile `lan` needs it.
    pub(crate) fn open_store(&mut self, is_near: bool) {
        let conditions = self.shell == Some(ShellMutant::StoreIgnoresConditions);
        let breaks = Breaks { conditions, tags_are_hashes: self.random.chance(50) };
        let (least, most) = if is_near { (MILLI / 2, 4 * MILLI) } else { (2 * MILLI, 50 * MILLI) };
        let way = self.random.between(least, most);
        self.cluster.store = Some(SimulatedStore::new(breaks, way));
    }

    /// Sends a request over a network that is slow, or loses it. It may be carried out long after its
    /// sender has given it up.
    pub(crate) fn ask_store_with_faults(&mut self, from: (HostId, u64), request: StoreRequest) {
        let Some(store) = &self.cluster.store else { return };
        let (way, present) = (store.way, store.record().map(|record| record.incarnation));
        if store.away.contains(&from.0) {
            // Without an answer the proxy has to notice it.
            if request.id.is_multiple_of(2) {
                self.cluster.store_fails_after(way, from, request.id);
            }
            return;
        }
        let mut there = self.random.between(way / 2, way * 2);
        let mut back = self.random.between(way / 2, way * 2);
        if let Some(random) = self.store_fault(Fault::StoreSlow, 10) {
            let late = random.between(0, 2 * SECOND);
            if random.chance(50) {
                there += late;
            } else {
                back += late;
            }
        }
        if let Some(random) = self.store_fault(Fault::StoreLate, 3) {
            there += random.between(0, 30 * SECOND);
        }
        if let StoreOrder::Swap { record, .. } = &request.order
            && Some(record.incarnation) != present
        {
            self.new_life_until = self.new_life_until.max(self.cluster.now + there);
        }
        let is_lost = self.store_fault(Fault::StoreLost, 3).is_some();
        self.cluster.ask_store_after(there, (!is_lost).then_some(back), from, request);
    }

    /// Returns the random numbers of a fault if it hits this request, as it does `percent` of them.
    fn store_fault(&mut self, fault: Fault, percent: u64) -> Option<&mut Random> {
        if self.healing || !self.faults.has(fault) {
            return None;
        }
        let random = self.inject.random(fault);
        random.chance(percent).then_some(random)
    }

    /// The store has carried out a request, or refused it.
    pub(crate) fn store_has_answered(&mut self, host: HostId, answer: &StoreAnswer) {
        match answer {
            StoreAnswer::Changed => self.oracle.rules.refused(Rule::N1),
            StoreAnswer::Swapped { tag } => {
                self.say_record(host, tag);
                self.watch_record();
                self.break_store();
            }
            _ => {}
        }
    }

    fn say_record(&mut self, host: HostId, tag: &Tag) {
        let Some(record) = self.cluster.store.as_ref().and_then(SimulatedStore::record) else {
            return;
        };
        if self.log.is_silent() {
            return;
        }
        let promise = record.promise.as_ref().map_or("no node", |promise| promise.to.as_str());
        let text = format!(
            "the record is {}: count {}, term {}, vote {:?}, promised to {promise}, version {}",
            tag.0, record.count, record.term, record.voted_for, record.state.version
        );
        self.say(Some(host), || text);
    }

    /// Mutants: the store loses what it has acknowledged, or is restored from a backup. The oracle relies on
    /// what was acknowledged, as the servers do, so it notices what comes of that.
    fn break_store(&mut self) {
        let writes = match self.shell {
            Some(ShellMutant::StoreForgets) => 1,
            Some(ShellMutant::StoreIsRestored) => 2 + self.random.below(8),
            _ => return,
        };
        if self.random.chance(10)
            && let Some(store) = &mut self.cluster.store
        {
            store.restore(writes);
            self.say(None, || format!("the store loses {writes} writes"));
        }
    }

    fn watch_record(&mut self) {
        let record = self.cluster.store.as_ref().and_then(SimulatedStore::record);
        self.oracle.record_changes(self.cluster.now, record);
    }

    /// The store is out of reach for a while, or an operator deletes the record.
    pub(crate) fn strike_store(&mut self, fault: Fault, host: HostId, lasts: u64) {
        if fault == Fault::StoreDeleted {
            return self.delete_record();
        }
        let all = self.inject.random(fault).chance(50);
        let count = self.cluster.hosts.len();
        for host in (0..count).filter(|it| all || *it == host) {
            self.lose_store(host);
        }
        self.after(lasts, Event::Undo(fault, host, host));
    }

    pub(crate) fn lose_store(&mut self, host: HostId) {
        if let Some(store) = &mut self.cluster.store {
            store.away.insert(host);
        }
    }

    /// Every host reaches the store again.
    pub(crate) fn heal_store(&mut self) {
        if let Some(store) = &mut self.cluster.store {
            store.away.clear();
        }
    }

    /// Deletes the record if the servers can go on without it. If one of them has just lost its disk, the
    /// cluster would have no quorum any more, like one that loses two of three machines.
    fn delete_record(&mut self) {
        let intact = |host: &HostId| self.is_intact(*host);
        let hosts: Vec<HostId> = (0..self.cluster.hosts.len()).filter(intact).collect();
        // A new record needs some seconds until it has its vote.
        let seldom = self.inject.random(Fault::StoreDeleted).chance(20);
        if !seldom || self.life_of_record().is_none() || !self.go_on(&hosts, None) {
            return;
        }
        if let Some(store) = &mut self.cluster.store {
            store.delete();
            self.say(None, || "an operator deletes the record".to_owned());
            self.watch_record();
        }
    }

    /// N10: a virtual machine that was paused trusts the promise in the record until it writes the next one.
    /// Its clocks do not show the pause.
    pub(crate) fn trusts_record_after_pause(&self) -> Span {
        let pauses = self.cluster.store.is_some() && self.faults.has(Fault::VmPause);
        if pauses { self.timings.1.record_promise() } else { Span::ZERO }
    }

    /// The life of the record. Returns `None` if there is no record, if it may get another life, or if a
    /// server does not count on it any more (N10).
    pub(crate) fn life_of_record(&self) -> Option<Incarnation> {
        let record = self.cluster.store.as_ref()?.record()?;
        let now = self.cluster.now;
        let distrusts = |host: &Host| {
            let proxy = host.elector.as_ref().and_then(|elector| elector.proxy.as_ref());
            proxy.is_some_and(|proxy| proxy.view(host.clock.read(now)).broke_its_word)
        };
        let stays = now > self.new_life_until && !self.cluster.hosts.iter().any(distrusts);
        stays.then_some(record.incarnation)
    }

    /// The cluster state in the record, with which a node could win (N6).
    pub(crate) fn state_in_record(&self) -> Option<&Arc<ClusterState>> {
        Some(&self.cluster.store.as_ref()?.record()?.state)
    }
}
