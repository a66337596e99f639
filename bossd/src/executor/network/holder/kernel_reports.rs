//! Handles what the kernel reports: the results of steps, lists, and messages about changes.

use std::collections::BTreeSet;
use std::net::IpAddr;

use election::{Moment, Span};
use nix::errno::Errno;
use tracing::info;

use super::{Holder, LeftAddresses, Listed, Spot, is_same, spot_of};
use crate::config::VirtualIp;
use crate::executor::network::boss_address::{BossAddress, KernelRefusal};
use crate::executor::network::message::{FoundAddress, Interface, Message};

impl Holder {
    /// Handles the result of [`KernelStep::Remove`].
    pub(in super::super) fn handle_removed(
        &mut self,
        now: Moment,
        spot: Spot,
        result: Result<(), Errno>,
    ) {
        let (address, name) = (spot.address, self.name_of(spot.interface));
        match result {
            // The address or the interface was gone already, or the interface has no IPv6 now.
            Ok(()) | Err(Errno::EADDRNOTAVAIL | Errno::ENODEV | Errno::ENXIO) => {
                self.ours.remove(&spot);
                self.found.retain(|found| spot_of(found) != spot);
                // Another program had set it before, with another prefix.
                let same = self.found.iter().map(spot_of).find(|found| is_same(*found, spot));
                self.ours.extend(same.map(|same| (same, None)));
                for one in self.addresses.iter_mut().filter(|one| one.address == address) {
                    (one.was_set, one.rounds) = (false, None);
                }
                info!("{address} is removed from {name}");
            }
            Err(errno) => {
                let why = format!("cannot remove {address} from {name}: {}", why(errno, address));
                self.ours.insert(spot, Some(KernelRefusal::new(now, why)));
            }
        }
    }

    /// Handles the result of [`KernelStep::Set`].
    pub(in super::super) fn handle_set(
        &mut self,
        now: Moment,
        spot: Spot,
        result: Result<(), Errno>,
    ) {
        let (address, name) = (spot.address, self.name_of(spot.interface));
        if result.is_ok() {
            self.found.retain(|found| spot_of(found) != spot);
            let Spot { interface, address } = spot;
            self.found.push(FoundAddress { interface, address, is_ours: true });
        } else if result != Err(NO_ANSWER) && !(self.sets_again && self.has(spot)) {
            // One that was only to get other options is still there.
            self.ours.remove(&spot);
        }
        for one in self.addresses.iter_mut().filter(|one| one.address == address) {
            match result {
                Ok(()) => one.set(now, &name),
                Err(errno) => {
                    let why = why(errno, address);
                    one.refuse(now, format!("cannot set {address} on {name}: {why}"));
                }
            }
        }
    }

    /// Handles the result of [`KernelStep::List`].
    pub(in super::super) fn handle_list(&mut self, now: Moment, result: Result<Listed, Errno>) {
        let Listed { interfaces, addresses } = match result {
            Ok(listed) => listed,
            Err(errno) => {
                self.list_at = Some(now.plus(LIST_AGAIN));
                self.failed_lists = self.failed_lists.saturating_add(1);
                // The kernel's messages tell about the interfaces meanwhile, but some may have been lost.
                let is_only_busy = errno == INTERRUPTED
                    && !self.interfaces.is_empty()
                    && self.failed_lists <= MOST_INTERRUPTED;
                self.unlisted = (!is_only_busy).then_some(errno);
                return;
            }
        };
        (self.list_at, self.unlisted, self.found) = (None, None, addresses);
        self.failed_lists = 0;
        let numbers: BTreeSet<u32> = interfaces.iter().map(|interface| interface.number).collect();
        self.interfaces.retain(|number, _| numbers.contains(number));
        for interface in interfaces {
            self.set_interface(now, interface);
        }
        self.find_places();
        self.find_left();
        // `Some(true)` if the kernel has removed it with the link, which it does with IPv6 addresses.
        let gone_from = |one: &BossAddress| {
            let interface = self.interface_of(one)?;
            let spot = Spot { interface: interface.number, address: one.address };
            let went_down = !interface.is_up && one.address.ip.is_ipv6();
            (one.was_set && !self.has(spot)).then_some(went_down)
        };
        let gone: Vec<Option<bool>> = self.addresses.iter().map(gone_from).collect();
        for (one, went_down) in self.addresses.iter_mut().zip(gone) {
            if let Some(went_down) = went_down {
                (one.rounds, one.went_down) = (None, one.went_down || went_down);
            }
        }
    }

    /// Takes over what an earlier run has left, so that it is removed. An address that no run has
    /// recorded may have been set by hand: it is removed only if the earlier run may have been
    /// boss. It stays if it belongs to another cluster on this server.
    fn find_left(&mut self) {
        let Some(LeftAddresses { recorded, acted }) = self.left.take() else { return };
        let host = self.host;
        for found in &self.found {
            let ip = found.address.ip;
            let mut records = recorded.iter().filter(|place| place.address == found.address);
            let mut configured = self.addresses.iter().filter(|one| one.address.ip == ip);
            // The interface may have another name now.
            let has_mark =
                found.is_ours && (records.clone().count() + configured.clone().count() > 0);
            let is_recorded = records.any(|place| self.is_at(found, ip, Some(&place.interface)));
            let is_configured = configured.any(|one| self.is_at(found, ip, one.place.as_deref()));
            // Read after the list, because each bossd records an address before it sets it.
            let is_held = || {
                let name = self.interfaces.get(&found.interface).map(|it| it.name.as_str());
                let mut held = (host.held)().into_iter();
                held.any(|it| it.address == found.address && Some(it.interface.as_str()) == name)
            };
            if is_recorded || (has_mark || is_configured && acted) && !is_held() {
                self.ours.insert(spot_of(found), None);
            }
        }
    }

    /// Handles a message that the kernel has sent without being asked.
    pub(in super::super) fn handle_message(&mut self, now: Moment, message: Message) {
        match message {
            Message::Interface(interface) => self.set_interface(now, interface),
            Message::InterfaceGone(number) => {
                self.interfaces.remove(&number);
                self.found.retain(|found| found.interface != number);
            }
            // Not believed at once: the message may be older than what was set since.
            Message::Address(found) | Message::AddressGone(found) if self.concerns(&found) => {
                self.list_at = Some(now);
            }
            Message::Address(_)
            | Message::AddressGone(_)
            | Message::End
            | Message::Interrupted
            | Message::Result(_) => {}
        }
    }

    /// Messages of the kernel were lost.
    pub(in super::super) fn handle_loss(&mut self, now: Moment) {
        self.list_at = Some(now);
    }

    fn set_interface(&mut self, now: Moment, interface: Interface) {
        let Interface { number, has_link, mac, .. } = interface;
        let name = interface.name.clone();
        let before = self.interfaces.insert(number, interface);
        if has_link && before.is_some_and(|before| !before.has_link || before.mac != mac) {
            // The neighbours may be others now, or know the former hardware address.
            self.announce(now, |one| one.place.as_ref() == Some(&name));
        }
    }

    fn concerns(&self, found: &FoundAddress) -> bool {
        let ip = found.address.ip;
        self.own.contains(&ip) || self.addresses.iter().any(|one| one.address.ip == ip)
    }

    /// Finds the interface of each address. From the beginning of a promote on, an address stays
    /// where it is.
    pub(super) fn find_places(&mut self) {
        let is_free = self.reign.is_none() && !self.is_asking;
        let is_open = |one: &BossAddress| one.place.is_none() || is_free;
        let is_asked = self.addresses.iter().any(|one| one.interface.is_none() && is_open(one));
        let usual = if is_asked { self.usual_interface() } else { None };
        for one in self.addresses.iter_mut().filter(|one| is_open(one)) {
            one.place = one.interface.clone().or_else(|| usual.clone());
        }
    }

    /// Returns the interface that has this member's own address, or else that of the default route.
    fn usual_interface(&self) -> Option<String> {
        let find = |own: &IpAddr| self.found.iter().find(|found| found.address.ip == *own);
        let own = self.own.iter().find_map(find);
        let interface = own.and_then(|own| self.interfaces.get(&own.interface));
        interface.map(|it| it.name.clone()).or_else(self.host.default_route)
    }
}

/// Returns why the kernel refuses to change an address, with the remedy.
fn why(errno: Errno, address: VirtualIp) -> &'static str {
    match errno {
        Errno::EPERM => "bossd needs the capability CAP_NET_ADMIN",
        Errno::EACCES if address.ip.is_ipv6() => "IPv6 is switched off there (sysctl disable_ipv6)",
        NO_ANSWER => "the kernel does not answer",
        errno => errno.desc(),
    }
}

/// The error if the kernel has not answered. It may have done what it was asked.
pub(in super::super) const NO_ANSWER: Errno = Errno::ETIMEDOUT;
/// The error if a list has changed during each attempt to read it.
pub(in super::super) const INTERRUPTED: Errno = Errno::EAGAIN;
/// How long to wait after a list that has failed.
const LIST_AGAIN: Span = Span::from_millis(100);
/// After so many interrupted lists in a row, the state of the interfaces counts as unknown.
const MOST_INTERRUPTED: u32 = 10;
