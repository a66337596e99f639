//! Decides what the network thread does. Orders, the kernel's messages, frames from neighbours and
//! the time go in. Steps for the thread, frames and news come out. Nothing here waits.
//!
//! The addresses are compared with what they should be after each event, so each event is handled
//! in the same way: an order, an address that another program has removed, and the end of the
//! permit.

mod kernel_reports;
mod neighbours;
mod news;

use std::collections::BTreeMap;
use std::net::IpAddr;

use control::model::VirtualAddress;
use election::{Epoch, Moment, Span};
use nix::errno::Errno;
use tokio::sync::oneshot;

use super::boss_address::{BossAddress, KernelRefusal};
use super::host::HostFiles;
use super::message::{FoundAddress, Interface};
use super::{NetworkConfig, NetworkOrder, Placed};
use crate::config::{AddressOptions, VirtualIp};
pub(super) use kernel_reports::{INTERRUPTED, NO_ANSWER};
pub(super) use neighbours::NeighbourFrame;
use news::InterfaceState;

pub(super) struct Holder {
    host: HostFiles,
    /// This member's own addresses. The first one that an interface has counts.
    own: Vec<IpAddr>,
    addresses: Vec<BossAddress>,
    /// The interfaces of `[[check]]`.
    checked: Vec<String>,
    /// All interfaces and addresses of this host.
    interfaces: BTreeMap<u32, Interface>,
    found: Vec<FoundAddress>,
    /// When to ask for them, if what is known may be out of date.
    list_at: Option<Moment>,
    /// Why the last list has failed.
    unlisted: Option<Errno>,
    /// How many lists have failed since the last complete one.
    failed_lists: u32,
    /// What bossd has set and not yet removed, each with the last attempt to remove it if that has
    /// failed.
    ours: BTreeMap<Spot, Option<KernelRefusal>>,
    /// The last [`KernelStep::Set`] is for an address that was among them before.
    sets_again: bool,
    /// What an earlier run may have left, until it was looked for.
    left: Option<LeftAddresses>,
    /// `None` while the addresses must not be set.
    reign: Option<AddressReign>,
    /// When the permit ends.
    permit: Moment,
    /// The highest epoch whose addresses were removed.
    removed: Epoch,
    /// The demotes that wait until the addresses are gone.
    removals: Vec<ResultSender>,
    /// A promote has begun, and neighbours may answer that they have an address.
    is_asking: bool,
    /// Why neighbours can neither be told nor heard.
    deaf: Option<String>,
    told_addresses: Vec<VirtualAddress>,
    told_interfaces: BTreeMap<String, InterfaceState>,
}

/// The channel for the result of an order.
pub(super) type ResultSender = oneshot::Sender<Result<(), String>>;

/// An address on the interface with this number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Spot {
    pub(super) interface: u32,
    pub(super) address: VirtualIp,
}

/// What the thread has to ask the kernel next. It reports the result with the method in brackets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum KernelStep {
    /// Remove this address ([`Holder::handle_removed`]).
    Remove(Spot),
    /// List all interfaces and addresses ([`Holder::handle_list`]).
    List,
    /// Set this address in this way ([`Holder::handle_set`]).
    Set(Spot, AddressOptions),
}

/// All interfaces and addresses of this host.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Listed {
    pub(super) interfaces: Vec<Interface>,
    pub(super) addresses: Vec<FoundAddress>,
}

#[derive(Debug)]
struct AddressReign {
    epoch: Epoch,
    /// Only recorded addresses are set, so that a clean-up knows them.
    recorded: Vec<Placed>,
    /// The promote that waits until the addresses are set.
    waiting: Vec<ResultSender>,
}

#[derive(Debug)]
struct LeftAddresses {
    recorded: Vec<Placed>,
    /// The earlier run may have been boss.
    acted: bool,
}

impl Holder {
    pub(super) fn new(host: HostFiles) -> Self {
        Self {
            host,
            own: Vec::new(),
            addresses: Vec::new(),
            checked: Vec::new(),
            interfaces: BTreeMap::new(),
            found: Vec::new(),
            list_at: Some(Moment::default()),
            unlisted: None,
            failed_lists: 0,
            ours: BTreeMap::new(),
            sets_again: false,
            left: None,
            reign: None,
            permit: Moment::default(),
            removed: Epoch::default(),
            removals: Vec::new(),
            is_asking: false,
            deaf: None,
            told_addresses: Vec::new(),
            told_interfaces: BTreeMap::new(),
        }
    }

    /// Sets when the permit ends. Nothing is set after it, and what is set then is removed even
    /// without an order.
    pub(super) fn set_permit(&mut self, end: Moment) {
        self.permit = end;
    }

    pub(super) fn handle_order(&mut self, now: Moment, order: NetworkOrder) {
        match order {
            NetworkOrder::Configure(config) => {
                self.configure(config);
                // Messages about the new addresses were ignored.
                self.list_at = Some(now);
            }
            NetworkOrder::Prepare { done } => drop(done.send(self.prepare())),
            NetworkOrder::Set { epoch, places, done } => self.set(epoch, places, done),
            NetworkOrder::Remove { epoch, done } => self.remove(epoch, done),
            NetworkOrder::CleanUp { recorded, acted } => {
                self.left = Some(LeftAddresses { recorded, acted });
                self.list_at = Some(now);
            }
            NetworkOrder::Announce => self.announce(now, |_| true),
            NetworkOrder::End => {}
        }
    }

    fn configure(&mut self, config: NetworkConfig) {
        let NetworkConfig { addresses, interfaces, own } = config;
        let mut known = std::mem::take(&mut self.addresses);
        for section in &addresses {
            for address in &section.addresses {
                let is_same = |one: &BossAddress| {
                    one.address == *address
                        && one.interface == section.interface
                        && one.options == section.options
                };
                self.addresses.push(match known.iter().position(is_same) {
                    Some(at) => known.swap_remove(at),
                    None => BossAddress::new(*address, section),
                });
            }
        }
        (self.checked, self.own) = (interfaces, own);
        // A reload may have made the permit's loop forget an interface.
        self.told_interfaces.clear();
        self.find_places();
    }

    /// Handles the beginning of a promote: returns where the addresses will be set, and has
    /// neighbours asked whether one of them has an address already.
    fn prepare(&mut self) -> Result<Vec<Placed>, String> {
        self.find_places();
        let mut places = Vec::with_capacity(self.addresses.len());
        for one in &self.addresses {
            let Some(interface) = self.interface_of(one) else { return Err(self.no_place(one)) };
            places.push(Placed { address: one.address, interface: interface.name.clone() });
        }
        for one in &mut self.addresses {
            one.asks = true;
        }
        self.is_asking = true;
        Ok(places)
    }

    fn set(&mut self, epoch: Epoch, places: Vec<Placed>, done: ResultSender) {
        if epoch <= self.removed {
            let _ = done.send(Err(NOT_BOSS.to_owned()));
            return;
        }
        let mut reign = match self.reign.take() {
            // After a reload, with new addresses.
            Some(reign) if reign.epoch == epoch => reign,
            _ => {
                self.addresses.iter_mut().for_each(BossAddress::begin);
                AddressReign { epoch, recorded: Vec::new(), waiting: Vec::new() }
            }
        };
        reign.recorded.extend(places);
        reign.waiting.push(done);
        self.reign = Some(reign);
    }

    fn remove(&mut self, epoch: Epoch, done: ResultSender) {
        self.removed = self.removed.max(epoch);
        self.removals.push(done);
        if self.reign.as_ref().is_some_and(|reign| reign.epoch > epoch) {
            return;
        }
        for done in self.reign.take().into_iter().flat_map(|reign| reign.waiting) {
            let _ = done.send(Err(NOT_BOSS.to_owned()));
        }
        self.is_asking = false;
        self.addresses.iter_mut().for_each(BossAddress::end);
        // During the reign they could not move to another interface. The list follows the removals.
        self.list_at = Some(Moment::default());
        // What could not be removed is tried again.
        self.ours.values_mut().for_each(|failed| *failed = None);
    }

    /// Returns what the thread has to do next. Removals come first. Once nothing is left to do for
    /// an order, it is answered.
    pub(super) fn next_step(&mut self, now: Moment) -> Option<KernelStep> {
        let is_due = |failed: &Option<KernelRefusal>| {
            failed.as_ref().is_none_or(|failed| failed.again().over_when_either(now))
        };
        let mut ours = self.ours.iter();
        let gone = ours.find(|(spot, failed)| is_due(failed) && !self.is_wanted(spot, now));
        if let Some((spot, _)) = gone {
            return Some(KernelStep::Remove(*spot));
        }
        self.answer_removals();
        if self.list_at.is_some_and(|at| at.over_when_either(now)) {
            return Some(KernelStep::List);
        }
        if let Some((spot, options)) = self.next_to_set(now) {
            // Even if the answer is lost.
            self.sets_again = self.ours.insert(spot, None).is_some();
            return Some(KernelStep::Set(spot, options));
        }
        self.answer_sets(now);
        None
    }

    /// Returns the name of the interface if the kernel would remove the later addresses of the subnet with
    /// this one. The host's own address is among them if it was set anew during the reign.
    pub(super) fn interface_at_risk(&self, spot: Spot) -> Option<String> {
        let name = &self.interfaces.get(&spot.interface)?.name;
        let has_subnet = spot.address.ip.is_ipv4() && !spot.address.is_alone();
        (has_subnet && !(self.host.keeps_subnet)(name)).then(|| name.clone())
    }

    /// Returns whether the addresses should be set.
    fn acts(&self, now: Moment) -> bool {
        self.reign.is_some() && !self.permit.over_when_either(now)
    }

    fn is_wanted(&self, spot: &Spot, now: Moment) -> bool {
        let is_there = |one: &BossAddress| {
            // The interface may have another name now.
            self.interface_of(one).is_none_or(|interface| interface.number == spot.interface)
        };
        self.acts(now)
            && self.addresses.iter().any(|one| one.address == spot.address && is_there(one))
    }

    fn next_to_set(&self, now: Moment) -> Option<(Spot, AddressOptions)> {
        let reign = self.reign.as_ref().filter(|_| self.acts(now))?;
        self.addresses.iter().find_map(|one| {
            let interface = self.interface_of(one)?;
            let spot = Spot { interface: interface.number, address: one.address };
            let is_recorded =
                |place: &Placed| place.address == one.address && place.interface == interface.name;
            let can_stay = interface.is_up || one.address.ip.is_ipv4();
            // The first time even if it is there, because then it also has to be removed later.
            let is_due = !one.was_set || !self.has(spot) && can_stay && one.pace.allows(now);
            let is_next = is_due && one.may_try(now) && reign.recorded.iter().any(is_recorded);
            is_next.then(|| (spot, one.options.clone()))
        })
    }

    fn answer_removals(&mut self) {
        // What an earlier run has left is known only after the next list.
        if self.removals.is_empty() || self.left.is_some() {
            return;
        }
        let failed: Vec<_> = self.ours.values().flatten().map(|it| it.why.as_str()).collect();
        let result = if failed.is_empty() { Ok(()) } else { Err(failed.join("; ")) };
        for done in self.removals.drain(..) {
            let _ = done.send(result.clone());
        }
    }

    fn answer_sets(&mut self, now: Moment) {
        let acts = self.acts(now);
        let Some(reign) = self.reign.as_ref().filter(|reign| !reign.waiting.is_empty()) else {
            return;
        };
        let is_missing = |one: &&BossAddress| {
            !one.was_set && reign.recorded.iter().any(|place| place.address == one.address)
        };
        let result = match self.addresses.iter().find(is_missing) {
            None => Ok(()),
            Some(_) if !acts => Err("the permit is over".to_owned()),
            Some(one) => {
                let why = one.refusal.as_ref().map(|refusal| refusal.why.clone());
                Err(why.unwrap_or_else(|| self.no_place(one)))
            }
        };
        for done in self.reign.iter_mut().flat_map(|reign| reign.waiting.drain(..)) {
            let _ = done.send(result.clone());
        }
    }

    /// Returns when the thread has something to do, if nothing happens before.
    pub(super) fn wake(&self, now: Moment) -> Option<Moment> {
        // An extension wakes no thread, and may come a moment after the end was seen here.
        let end = if self.acts(now) { self.permit } else { now.plus(FOR_EXTENSION) };
        let permit = self.reign.as_ref().map(|_| end);
        let look = self.lacks_interface().then(|| now.plus(LOOK_AGAIN));
        let times = [permit, look, self.list_at].into_iter().flatten();
        let removals = self.ours.values().flatten().map(KernelRefusal::again);
        let all = times.chain(removals).chain(self.addresses.iter().flat_map(BossAddress::wakes));
        // Nothing is left to do for what is past.
        all.filter(|at| !at.over_when_either(now)).reduce(Moment::earliest)
    }

    fn lacks_interface(&self) -> bool {
        self.addresses.iter().any(|one| self.interface_of(one).is_none())
    }

    fn has(&self, spot: Spot) -> bool {
        self.found.iter().any(|found| is_same(spot_of(found), spot))
    }

    /// Returns whether a found address is this one for the interface `place`. A link-local address on another
    /// interface is another address.
    fn is_at(&self, found: &FoundAddress, ip: IpAddr, place: Option<&str>) -> bool {
        let name = self.interfaces.get(&found.interface).map(|it| it.name.as_str());
        found.address.ip == ip && (name == place || !found.address.is_link_local())
    }

    fn interface_of(&self, one: &BossAddress) -> Option<&Interface> {
        self.interface(one.place.as_deref()?)
    }

    fn interface(&self, name: &str) -> Option<&Interface> {
        self.interfaces.values().find(|interface| interface.name == name)
    }

    fn name_of(&self, interface: u32) -> String {
        let known = self.interfaces.get(&interface);
        known.map_or_else(|| format!("interface {interface}"), |it| it.name.clone())
    }
}

fn spot_of(found: &FoundAddress) -> Spot {
    Spot { interface: found.interface, address: found.address }
}

/// Returns whether the kernel has only one of the two: an interface has an IPv6 address once, with
/// the length of the prefix that it was first set with.
fn is_same(one: Spot, other: Spot) -> bool {
    let is_alike = one.address.ip == other.address.ip && one.address.ip.is_ipv6();
    one.interface == other.interface && (one.address == other.address || is_alike)
}

const NOT_BOSS: &str = "this node is not boss any more";
/// How often to read the end of the permit after it, until a demote begins.
const FOR_EXTENSION: Span = Span::from_millis(10);
/// How often to look for an interface, because the kernel does not tell about a new default route.
const LOOK_AGAIN: Span = Span::from_secs(2);

#[cfg(test)]
mod tests;
