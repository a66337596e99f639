//! Virtual addresses and network interfaces, by netlink, without any program. One thread does all of
//! it: each change of an address waits for a lock of the kernel, and the permit's loop must not. The
//! thread gets orders from a [`Network`], and answers with [`NetworkNews`].
//!
//! An urgent demote sends [`Network::remove`] before anything else. This needs no disk, no bus and
//! no other process. The addresses are recorded before they are set, so that a clean-up after a
//! crash removes them too. The thread also knows when the permit ends. It sets nothing later, and
//! removes the addresses then even if the permit's loop hangs.
//!
//! [`holder`] decides, and [`thread`] carries it out. [`message`] has the kernel's messages, and
//! [`frame`] what neighbours on the network are told.

mod boss_address;
mod check;
mod frame;
mod holder;
mod host;
mod kernel;
mod message;
mod neighbours;
mod thread;

use std::fmt;
use std::io;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, mpsc};

use control::model::VirtualAddress;
use election::{Address, Epoch, Moment, NodeId};
use nix::sys::eventfd::{EfdFlags, EventFd};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use self::neighbours::Neighbours;
use crate::config::{AddressConfig, CheckKind, ClusterConfig, Config, VirtualIp};
use crate::state::settings_copy;

pub(crate) use check::check;

/// The number that the kernel keeps with each address that bossd has set (`IFA_PROTO`). `ip address`
/// shows it.
const PROTOCOL: u8 = 98;

/// A handle to the thread, which ends with the last one. The thread starts when it has something to
/// do: a host without virtual addresses has none.
#[derive(Debug, Clone)]
pub(super) struct Network {
    link: Arc<OnceLock<ThreadHandle>>,
    permit: Arc<PermitEnd>,
    news: UnboundedSender<NetworkNews>,
    is_realtime: bool,
    /// The result of [`present_address`] at the start. Another one needs a restart.
    present_address: Option<IpAddr>,
}

/// The way to the running thread.
#[derive(Debug)]
struct ThreadHandle {
    orders: mpsc::Sender<NetworkOrder>,
    /// Wakes the thread, which waits for the kernel's messages at the same time.
    wake: Arc<EventFd>,
}

/// When the permit ends. The permit's loop extends it without waking the thread.
#[derive(Debug, Default)]
struct PermitEnd {
    boot: AtomicU64,
    raw: AtomicU64,
}

/// What the thread needs to know of the configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct NetworkConfig {
    pub(super) addresses: Vec<AddressConfig>,
    /// The interfaces of `[[check]]`.
    pub(super) interfaces: Vec<String>,
    /// This member's own addresses, except for host names: in the file, then in the running cluster.
    pub(super) own: Vec<IpAddr>,
}

/// An order to the thread.
#[derive(Debug)]
pub(super) enum NetworkOrder {
    /// The configuration, at the start and after a reload. While the addresses are set, old ones
    /// are removed. New ones are set with the next [`Self::Set`].
    Configure(NetworkConfig),
    /// A promote begins: ask neighbours whether one of them has an address, and tell where the
    /// addresses will be set, so that they can be recorded.
    Prepare {
        done: oneshot::Sender<Result<Vec<Placed>, String>>,
    },
    /// Set these addresses, which are recorded, and announce them. From then on restore them, until
    /// they are removed or the permit ends. Has no effect after a [`Self::Remove`] of the same
    /// epoch or a later one.
    Set {
        epoch: Epoch,
        places: Vec<Placed>,
        done: oneshot::Sender<Result<(), String>>,
    },
    /// Remove the addresses. Repeated without harm.
    Remove {
        epoch: Epoch,
        done: oneshot::Sender<Result<(), String>>,
    },
    /// Remove what an earlier run has left: the recorded addresses, and the configured ones that
    /// are set. If it was not boss (`acted`), only those that bossd has set.
    CleanUp {
        recorded: Vec<Placed>,
        acted: bool,
    },
    /// Announce the addresses again, for example after a partition.
    Announce,
    End,
}

/// What the thread has to report.
#[derive(Debug)]
pub(super) enum NetworkNews {
    /// The addresses have changed, or what is known about them.
    Addresses(Vec<VirtualAddress>),
    /// The state of an interface of a check or of an address, at the start and after each change.
    /// The error says what is wrong with it. The name is empty if no interface was found for an
    /// address without `interface`.
    Interface { name: String, state: Result<(), String> },
}

/// An address on an interface. Written as `192.0.2.10/32 eth0`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Placed {
    pub(super) address: VirtualIp,
    pub(super) interface: String,
}

impl Network {
    /// Creates a handle without a thread, and the channel for the thread's news.
    pub(super) fn new(is_realtime: bool) -> (Self, UnboundedReceiver<NetworkNews>) {
        let (news, receiver) = unbounded_channel();
        let (link, permit) = (Arc::default(), Arc::default());
        (Self { link, permit, news, is_realtime, present_address: None }, receiver)
    }

    /// Reads the address that the running cluster has for this member. This waits for a disk.
    pub(super) fn with_present_address(self, config: &Config) -> Self {
        Self { present_address: present_address(config), ..self }
    }

    /// Sets the configuration. Starts the thread if it has something to do.
    pub(super) fn configure(&self, config: NetworkConfig) -> io::Result<()> {
        if self.link.get().is_some() || config.has_work() {
            let addresses = config.addresses.iter().flat_map(|section| &section.addresses);
            self.start(addresses.map(|address| address.ip).collect())?;
            self.send(NetworkOrder::Configure(config.with_own(self.present_address)));
        }
        Ok(())
    }

    /// Removes what an earlier run has left. `acted`: it may have been boss. Later removals wait
    /// for this one.
    pub(super) fn clean_up(&self, recorded: Vec<Placed>, acted: bool) -> io::Result<()> {
        if self.link.get().is_some() || !recorded.is_empty() {
            self.start(Vec::new())?;
            self.send(NetworkOrder::CleanUp { recorded, acted });
        }
        Ok(())
    }

    /// Begins a promote. Returns at once; the receiver tells where the addresses will be set, or
    /// why they cannot be.
    pub(super) fn prepare(&self) -> oneshot::Receiver<Result<Vec<Placed>, String>> {
        let (done, places) = oneshot::channel();
        self.send(NetworkOrder::Prepare { done });
        places
    }

    /// Sets these addresses under a permit that ends at `until`. They must be recorded. Returns at
    /// once; the receiver tells when they are set, or why not.
    pub(super) fn set(
        &self,
        epoch: Epoch,
        until: Moment,
        places: Vec<Placed>,
    ) -> oneshot::Receiver<Result<(), String>> {
        self.extend(until);
        let (done, result) = oneshot::channel();
        self.send(NetworkOrder::Set { epoch, places, done });
        result
    }

    /// Sets when the permit ends. This never waits.
    pub(super) fn extend(&self, until: Moment) {
        self.permit.set(until);
    }

    /// Removes the addresses. Returns at once; the receiver tells when they are gone, or which are
    /// not.
    pub(super) fn remove(&self, epoch: Epoch) -> oneshot::Receiver<Result<(), String>> {
        let (done, result) = oneshot::channel();
        if self.link.get().is_some() {
            self.send(NetworkOrder::Remove { epoch, done });
        } else {
            // Without a thread, nothing was ever set.
            let _ = done.send(Ok(()));
        }
        result
    }

    /// Announces the addresses again.
    pub(super) fn announce(&self) {
        self.send(NetworkOrder::Announce);
    }

    fn start(&self, addresses: Vec<IpAddr>) -> io::Result<()> {
        if self.link.get().is_some() {
            return Ok(());
        }
        // Opened here, before this process takes the lock of the instance. When a process dies, the
        // kernel closes what was opened last first, and needs some ten milliseconds for these
        // sockets. A clean-up does not have to wait for that. If it fails, the thread tries again.
        let mut neighbours = Neighbours::default();
        let _ = neighbours.hear(addresses);
        let (link, orders) = ThreadHandle::new()?;
        let (wake, permit, news) = (link.wake.clone(), self.permit.clone(), self.news.clone());
        let shared = thread::ThreadChannels { orders, wake, permit, news };
        thread::start(shared, neighbours, self.is_realtime)?;
        // Only the permit's loop starts it.
        let _ = self.link.set(link);
        Ok(())
    }

    /// If there is no thread, the order is dropped, and so is its `done`.
    fn send(&self, order: NetworkOrder) {
        if let Some(link) = self.link.get() {
            link.send(order);
        }
    }

    /// Returns a handle whose orders a test reads in place of the thread.
    #[cfg(test)]
    pub(super) fn of_test() -> (Self, mpsc::Receiver<NetworkOrder>) {
        let (network, _news) = Self::new(false);
        let (link, orders) = ThreadHandle::new().expect("a descriptor");
        network.link.set(link).expect("it is new");
        (network, orders)
    }
}

impl ThreadHandle {
    fn new() -> io::Result<(Self, mpsc::Receiver<NetworkOrder>)> {
        let wake = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?;
        let (orders, receiver) = mpsc::channel();
        Ok((Self { orders, wake: Arc::new(wake) }, receiver))
    }

    fn send(&self, order: NetworkOrder) {
        // Fails if the thread has ended.
        let _ = self.orders.send(order);
        let _ = self.wake.write(1);
    }
}

impl Drop for ThreadHandle {
    fn drop(&mut self) {
        self.send(NetworkOrder::End);
    }
}

impl PermitEnd {
    fn set(&self, end: Moment) {
        self.boot.store(end.boot, Ordering::Relaxed);
        self.raw.store(end.raw, Ordering::Relaxed);
    }

    /// May return an earlier reading of one clock. Then the permit ends earlier.
    fn get(&self) -> Moment {
        let (boot, raw) = (self.boot.load(Ordering::Relaxed), self.raw.load(Ordering::Relaxed));
        Moment { boot, raw }
    }
}

impl NetworkConfig {
    pub(super) fn of(config: &Config) -> Self {
        let interfaces = config.checks.iter().filter_map(|check| match &check.kind {
            CheckKind::Interface(name) => Some(name.clone()),
            CheckKind::Run(_) | CheckKind::Process(_) | CheckKind::Unit(_) | CheckKind::File(_) => {
                None
            }
        });
        let own = Vec::from_iter(address_of(&config.node.name, &config.cluster));
        Self { addresses: config.addresses.clone(), interfaces: interfaces.collect(), own }
    }

    /// The address comes last, because the copy of the settings can be outdated too.
    fn with_own(mut self, own: Option<IpAddr>) -> Self {
        self.own.extend(own);
        self
    }

    fn has_work(&self) -> bool {
        !self.addresses.is_empty() || !self.interfaces.is_empty()
    }
}

/// Returns the address of this member in the copy of the cluster's settings. `member set-address` changes
/// no cluster.toml.
fn present_address(config: &Config) -> Option<IpAddr> {
    address_of(&config.node.name, &settings_copy::present(config)?)
}

fn address_of(member: &NodeId, cluster: &ClusterConfig) -> Option<IpAddr> {
    match &cluster.state.members.find(member)?.address {
        Address::Ip(address) => Some(address.ip()),
        Address::Host(..) | Address::Store(_) => None,
    }
}

impl fmt::Display for Placed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.address, self.interface)
    }
}

impl FromStr for Placed {
    type Err = ();

    fn from_str(line: &str) -> Result<Self, ()> {
        let (address, interface) = line.split_once(' ').ok_or(())?;
        if interface.is_empty() || interface.contains(char::is_whitespace) {
            return Err(());
        }
        let address = address.parse().map_err(|_| ())?;
        Ok(Self { address, interface: interface.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_read_as_it_was_written() {
        for line in ["192.0.2.10/32 eth0", "2001:db8::10/64 br-web"] {
            let placed: Placed = line.parse().expect(line);
            assert_eq!(placed.to_string(), line);
        }
        for wrong in ["", "192.0.2.10/32", "192.0.2.10/32 ", "eth0 192.0.2.10/32", "192.0.2.1 a b"]
        {
            assert_eq!(wrong.parse::<Placed>(), Err(()), "{wrong}");
        }
    }

    #[test]
    fn an_order_wakes_the_thread_and_a_dropped_one_is_noticed() {
        let (network, orders) = Network::of_test();
        let wake = network.link.get().expect("there is one").wake.clone();
        let mut gone = network.remove(Epoch(7));
        assert_eq!(wake.read(), Ok(1));
        assert!(matches!(orders.recv(), Ok(NetworkOrder::Remove { epoch: Epoch(7), .. })));
        assert!(gone.try_recv().is_err(), "the order has not been carried out");
        drop(orders);
        let set = network.set(Epoch(8), Moment::default(), Vec::new());
        assert!(set.blocking_recv().is_err());
    }

    #[test]
    fn without_addresses_there_is_no_thread_and_nothing_to_remove() {
        let (network, _news) = Network::new(false);
        network.configure(NetworkConfig::default()).expect("nothing to do");
        network.clean_up(Vec::new(), true).expect("nothing to do");
        assert!(network.link.get().is_none());
        assert_eq!(network.remove(Epoch(7)).blocking_recv(), Ok(Ok(())));
        assert!(network.prepare().blocking_recv().is_err(), "no thread could set an address");
    }

    /// This needs no privileges, and changes nothing on this host.
    #[test]
    fn the_thread_tells_the_state_of_interfaces_and_ends_with_its_last_handle() {
        let (network, mut news) = Network::new(false);
        let interfaces = ["lo", "no-such-device"].map(str::to_owned).into();
        network
            .configure(NetworkConfig { interfaces, ..NetworkConfig::default() })
            .expect("a thread");
        let mut states = Vec::new();
        for _ in 0..2 {
            match news.blocking_recv() {
                Some(NetworkNews::Interface { name, state }) => states.push((name, state.is_ok())),
                other => panic!("{other:?}"),
            }
        }
        assert_eq!(states, [("lo".to_owned(), true), ("no-such-device".to_owned(), false)]);
        assert_eq!(network.remove(Epoch(7)).blocking_recv(), Ok(Ok(())));
        drop(network);
        assert!(news.blocking_recv().is_none());
    }
}
