//! A host with two interfaces for the tests, and what the thread would do.

use control::model::VirtualAddress;
use election::{Epoch, Moment, Span};
use nix::errno::Errno;
use tokio::sync::oneshot;

use super::super::{Holder, KernelStep, Listed, Spot, spot_of};
use crate::config::{AddressConfig, AddressOptions, VirtualIp};
use crate::executor::network::frame::Mac;
use crate::executor::network::host::HostFiles;
use crate::executor::network::message::{FoundAddress, Interface, Message};
use crate::executor::network::{NetworkConfig, NetworkNews, NetworkOrder, Placed};

pub(super) const ALONE: &[&str] = &["192.0.2.10", "2001:db8::10"];

pub(super) struct Host {
    pub(super) holder: Holder,
    pub(super) now: Moment,
    /// The loopback, eth0 and eth1.
    pub(super) interfaces: Vec<Interface>,
    /// What is set, without the loopback's.
    pub(super) addresses: Vec<FoundAddress>,
    /// The kernel answers with this error, and changes nothing.
    pub(super) refuses: Option<Errno>,
    /// What was set and removed.
    log: Vec<String>,
}

impl Host {
    /// Starts with these virtual addresses for eth0.
    pub(super) fn with(addresses: &[&str]) -> Self {
        let interface = |number: u8, name: &str| Interface {
            number: number.into(),
            name: name.to_owned(),
            is_up: true,
            has_link: true,
            mac: (number > 1).then_some(Mac([2, 0, 0, 0, 0, number])),
        };
        let files = HostFiles {
            default_route: || Some("eth1".to_owned()),
            keeps_subnet: |_| false,
            held: Vec::new,
        };
        let mut host = Self {
            holder: Holder::new(files),
            now: at(0),
            interfaces: vec![interface(1, "lo"), interface(2, "eth0"), interface(3, "eth1")],
            addresses: Vec::new(),
            refuses: None,
            log: Vec::new(),
        };
        host.has("192.0.2.1/24", false);
        host.holder.set_permit(at(1_000_000));
        host.order(NetworkOrder::Configure(config(addresses, Some("eth0"))));
        host.go();
        host
    }

    /// The same after a promote under epoch 3.
    pub(super) fn acting(addresses: &[&str]) -> Self {
        let mut host = Self::with(addresses);
        let places = host.prepare().expect("eth0 exists");
        assert_eq!(host.set(3, places), Ok(()));
        host.take_log();
        host
    }

    /// Adds an address to eth0.
    pub(super) fn has(&mut self, address: &str, is_ours: bool) {
        let address = address.parse().expect("an address");
        self.addresses.push(FoundAddress { interface: 2, address, is_ours });
    }

    pub(super) fn order(&mut self, order: NetworkOrder) {
        self.holder.handle_order(self.now, order);
    }

    pub(super) fn prepare(&mut self) -> Result<Vec<Placed>, String> {
        let (done, places) = oneshot::channel();
        self.order(NetworkOrder::Prepare { done });
        answer(places)
    }

    pub(super) fn order_set(
        &mut self,
        epoch: u64,
        places: Vec<Placed>,
    ) -> oneshot::Receiver<Result<(), String>> {
        let (done, set) = oneshot::channel();
        self.order(NetworkOrder::Set { epoch: Epoch(epoch), places, done });
        set
    }

    pub(super) fn order_remove(&mut self, epoch: u64) -> oneshot::Receiver<Result<(), String>> {
        let (done, removed) = oneshot::channel();
        self.order(NetworkOrder::Remove { epoch: Epoch(epoch), done });
        removed
    }

    pub(super) fn set(&mut self, epoch: u64, places: Vec<Placed>) -> Result<(), String> {
        let set = self.order_set(epoch, places);
        self.go();
        answer(set)
    }

    pub(super) fn remove(&mut self, epoch: u64) -> Result<(), String> {
        let removed = self.order_remove(epoch);
        self.go();
        answer(removed)
    }

    /// Carries out all steps, like the thread.
    pub(super) fn go(&mut self) {
        while let Some(step) = self.holder.next_step(self.now) {
            match step {
                KernelStep::List => {
                    let (interfaces, addresses) = (self.interfaces.clone(), self.addresses.clone());
                    self.holder.handle_list(self.now, Ok(Listed { interfaces, addresses }));
                }
                KernelStep::Remove(spot) => {
                    let result = self.change(spot, "-");
                    self.holder.handle_removed(self.now, spot, result);
                }
                KernelStep::Set(spot, _) => {
                    let result = self.change(spot, "+");
                    self.holder.handle_set(self.now, spot, result);
                }
            }
        }
    }

    fn change(&mut self, spot: Spot, what: &str) -> Result<(), Errno> {
        self.refuses.map_or(Ok(()), Err)?;
        if self.interfaces.iter().all(|interface| interface.number != spot.interface) {
            return Err(Errno::ENODEV);
        }
        // The kernel leaves the prefix of an IPv6 address as it is.
        let is_other = |found: &FoundAddress| {
            let (found, wanted) = (found.address, spot.address);
            found.ip == wanted.ip && found.ip.is_ipv6() && found != wanted
        };
        if self.addresses.iter().any(is_other) {
            return if what == "+" { Ok(()) } else { Err(Errno::EADDRNOTAVAIL) };
        }
        self.log.push(format!("{what}{}", spot.address.ip));
        self.addresses.retain(|found| spot_of(found) != spot);
        let Spot { interface, address } = spot;
        let found = FoundAddress { interface, address, is_ours: true };
        // The kernel also tells about changes that bossd has made.
        let message = if what == "+" {
            self.addresses.push(found);
            Message::Address(found)
        } else {
            Message::AddressGone(found)
        };
        self.holder.handle_message(self.now, message);
        Ok(())
    }

    /// Another program removes an address from eth0.
    pub(super) fn lose(&mut self, address: &str) {
        let address: VirtualIp = address.parse().expect("an address");
        let is_lost = |found: &FoundAddress| found.address == address;
        if let Some(at) = self.addresses.iter().position(is_lost) {
            let lost = self.addresses.remove(at);
            self.holder.handle_message(self.now, Message::AddressGone(lost));
        }
        self.go();
    }

    /// Switches an interface on or off.
    pub(super) fn set_link(&mut self, name: &str, is_up: bool) {
        let interface = self.interfaces.iter_mut().find(|interface| interface.name == name);
        let interface = interface.expect("it exists");
        (interface.is_up, interface.has_link) = (is_up, is_up);
        self.holder.handle_message(self.now, Message::Interface(interface.clone()));
        self.go();
    }

    /// Returns the frames that are due, each with its address and `?` for a question.
    pub(super) fn frames(&mut self) -> Vec<String> {
        let frames = self.holder.frames(self.now).into_iter();
        frames.map(|it| format!("{}{}", it.ip, if it.asks { '?' } else { '!' })).collect()
    }

    pub(super) fn take_log(&mut self) -> Vec<String> {
        std::mem::take(&mut self.log)
    }

    /// Returns what status shows about an address.
    pub(super) fn status(&mut self, address: &str) -> VirtualAddress {
        // Only what has changed is told.
        self.holder.told_addresses.clear();
        let mut all = self.holder.news(self.now).into_iter().filter_map(|news| match news {
            NetworkNews::Addresses(addresses) => Some(addresses),
            NetworkNews::Interface { .. } => None,
        });
        let found = all.next().into_iter().flatten().find(|one| one.address == address);
        found.expect("it is configured")
    }
}

pub(super) fn at(ms: u64) -> Moment {
    Moment::default().plus(Span::from_secs(1_000)).plus(Span::from_millis(ms))
}

pub(super) fn placed(line: &str) -> Placed {
    line.parse().expect("a line of a record")
}

pub(super) fn config(addresses: &[&str], interface: Option<&str>) -> NetworkConfig {
    let parse = |text: &&str| text.parse().expect("an address");
    let section = AddressConfig {
        addresses: addresses.iter().map(parse).collect(),
        interface: interface.map(str::to_owned),
        options: AddressOptions::default(),
    };
    NetworkConfig { addresses: vec![section], ..NetworkConfig::default() }
}

pub(super) fn answer<T>(mut asked: oneshot::Receiver<T>) -> T {
    asked.try_recv().expect("everything that was asked has been done")
}
