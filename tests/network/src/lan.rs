//! A network for one test: a bridge in a namespace of its own, and one namespace with an address
//! for each host, for the client that checks the shared address, and for the relay. Nothing is in
//! the namespace of the test, so removing the namespaces removes everything. Their names contain
//! the test's process id, by which the next test finds what a killed one left ([`crate::sweep`]).
//!
//! ```text
//! host 0 eth0 --- port0 \
//! host 1 eth0 --- port1 -- bridge -- client eth0, relay eth0
//! ```

use std::fmt::Write as _;
use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::process::id;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use nix::errno::Errno;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::LinkAddr;

use crate::command::{run, run_all, run_with};
use crate::firewall::Firewall;
use crate::sweep;

#[derive(Debug)]
pub struct Lan {
    hosts: Vec<Space>,
    bridge: Space,
    client: Space,
    relay: Space,
}

#[derive(Debug)]
pub struct Space {
    name: String,
    file: File,
}

impl Lan {
    /// Creates the network with all hosts connected.
    pub fn new(hosts: usize) -> Result<Self, String> {
        sweep::sweep();
        let prefix = format!("{}{}-{}", sweep::PREFIX, id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let space = |what: &str| Space::new(format!("{prefix}-{what}"));
        let lan = Self {
            bridge: space("bridge")?,
            client: space("client")?,
            relay: space("relay")?,
            hosts: (0..hosts).map(|host| space(&format!("h{host}"))).collect::<Result<_, _>>()?,
        };
        lan.connect()?;
        Ok(lan)
    }

    fn connect(&self) -> Result<(), String> {
        let mut text =
            "link add bridge type bridge mcast_snooping 0\nlink set bridge up\n".to_owned();
        let ends = self.hosts.iter().enumerate().map(|(host, space)| (port(host), space));
        let others = [("client".to_owned(), &self.client), ("relay".to_owned(), &self.relay)];
        for (port, space) in ends.chain(others) {
            let peer = &space.name;
            let _ = writeln!(text, "link add {port} type veth peer name eth0 netns {peer}");
            let _ = writeln!(text, "link set {port} master bridge up");
        }
        self.bridge.ip(&text)?;
        let up = "link set lo up\nlink set eth0 up\n";
        for (host, space) in self.hosts.iter().enumerate() {
            space.ip(&format!("{up}address add {}/24 dev eth0\n", address(host)))?;
        }
        // The client's packets to the shared address reach every host, independent of ARP. Two
        // hosts that hold the address are therefore always noticed.
        self.client.ip(&format!(
            "{up}address add {CLIENT}/24 dev eth0\n\
             neighbour add {SHARED} lladdr ff:ff:ff:ff:ff:ff dev eth0 nud permanent\n"
        ))?;
        let mut text = up.to_owned();
        for host in 0..self.hosts.len() {
            let _ = writeln!(text, "address add {}/24 dev eth0", front(host));
        }
        self.relay.ip(&text)
    }

    pub fn size(&self) -> usize {
        self.hosts.len()
    }

    pub fn host(&self, host: usize) -> &Space {
        &self.hosts[host]
    }

    /// Returns the namespace of the client that checks the shared address.
    pub fn client(&self) -> &Space {
        &self.client
    }

    /// Returns the namespace of the relay, which delays datagrams.
    pub fn relay(&self) -> &Space {
        &self.relay
    }

    /// Connects a host, or disconnects it.
    pub fn set_plug(&self, host: usize, plugged: bool) -> Result<(), String> {
        let state = if plugged { "up" } else { "down" };
        self.bridge.ip(&format!("link set {} {state}\n", port(host)))
    }

    pub fn set_firewall(&self, firewall: &Firewall) -> Result<(), String> {
        let of = |host: usize| {
            let words = ["netns", "exec", self.hosts[host].name(), "nft", "-f", "-"];
            (words.map(str::to_owned).to_vec(), firewall.rules(host))
        };
        run_all("ip", &(0..self.size()).map(of).collect::<Vec<_>>())
    }

    /// Removes the shared address from a host, as a loss of power would.
    pub fn forget_shared(&self, host: usize) -> Result<(), String> {
        self.hosts[host].ip(&format!("address flush dev eth0 to {SHARED}\n"))
    }

    /// The same for the shared IPv6 address.
    pub(crate) fn forget_shared6(&self, host: usize) -> Result<(), String> {
        self.hosts[host].ip(&format!("address flush dev eth0 to {SHARED6}\n"))
    }

    /// Gives each host an IPv6 address as well.
    pub fn add_ipv6(&self) -> Result<(), String> {
        let lines = |host| format!("address add {}/64 dev eth0 nodad\n", address6(host));
        (0..self.size()).try_for_each(|host| self.hosts[host].ip(&lines(host)))
    }

    /// Adds a host that is not in the cluster, with these addresses.
    pub fn add_host(&self, name: &str, addresses: &[String]) -> Result<Space, String> {
        let prefix = self.bridge.name.trim_end_matches("bridge");
        let space = Space::new(format!("{prefix}{name}"))?;
        // The kernel may still be removing the port of an earlier one.
        let port = format!("guest{}", NEXT.fetch_add(1, Ordering::Relaxed));
        self.bridge.ip(&format!(
            "link add {port} type veth peer name eth0 netns {}\n\
             link set {port} master bridge up\n",
            space.name
        ))?;
        let mut text = "link set lo up\nlink set eth0 up\n".to_owned();
        for address in addresses {
            let at_once = if address.contains(':') { " nodad" } else { "" };
            let _ = writeln!(text, "address add {address} dev eth0{at_once}");
        }
        space.ip(&text)?;
        Ok(space)
    }
}

impl Space {
    fn new(name: String) -> Result<Self, String> {
        run("ip", &["netns", "add", &name])?;
        let path = PathBuf::from("/run/netns").join(&name);
        let opened = File::open(&path);
        let file = opened.map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(Self { name, file })
    }

    /// Returns another handle. The namespace is removed with the first one.
    pub(crate) fn again(&self) -> Result<Handle, String> {
        let file = self.file.try_clone().map_err(|error| format!("{}: {error}", self.name))?;
        Ok(Handle { file })
    }

    /// Returns the name for `ip netns exec`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Runs a batch of `ip` commands in the namespace.
    pub fn ip(&self, lines: &str) -> Result<(), String> {
        run_with("ip", &["-n", &self.name, "-batch", "-"], lines).map(drop)
    }

    /// Drops larger packets that arrive there, without a message to their sender. TCP there then sends
    /// single packets, as on a cable, so call this for both ends of a connection.
    pub fn drop_larger_than(&self, bytes: u16) -> Result<(), String> {
        self.ip("link set eth0 gso_max_segs 1\n")?;
        self.drop_arriving(&format!("ip length > {bytes}"))
    }

    /// Drops what meets this condition of nftables, in place of the one before.
    pub fn drop_arriving(&self, condition: &str) -> Result<(), String> {
        let rules = format!(
            "add table ip narrow\nflush table ip narrow\n\
             add chain ip narrow in {{ type filter hook input priority 0; }}\n\
             add rule ip narrow in iifname eth0 {condition} drop\n"
        );
        run_with("ip", &["netns", "exec", &self.name, "nft", "-f", "-"], &rules).map(drop)
    }

    /// Returns all addresses of the interfaces there.
    pub fn addresses(&self) -> Result<Vec<IpAddr>, String> {
        let ip = |entry: InterfaceAddress| -> Option<IpAddr> {
            let address = entry.address?;
            let v4 = address.as_sockaddr_in().map(|address| address.ip().into());
            v4.or_else(|| address.as_sockaddr_in6().map(|address| address.ip().into()))
        };
        let found = self.within(|| getifaddrs().map(|all| all.filter_map(ip).collect()))?;
        found.map_err(|errno| format!("no list of addresses: {errno}"))
    }

    /// Returns the hardware address of eth0 there, as programs write it.
    pub fn mac(&self) -> Result<String, String> {
        let link = self.within(eth0)?;
        link.map(|link| link.to_string()).map_err(|errno| format!("no eth0: {errno}"))
    }

    /// Runs a closure in the namespace, in a thread of its own.
    pub fn within<T: Send>(&self, what: impl FnOnce() -> T + Send) -> Result<T, String> {
        thread::scope(|scope| {
            let inside = scope.spawn(|| enter(&self.file).map(|()| what()));
            inside.join().map_err(|_| format!("a panic in {}", self.name))?
        })
    }
}

/// Lets a thread enter a namespace.
#[derive(Debug)]
pub(crate) struct Handle {
    file: File,
}

impl Handle {
    /// Moves the calling thread into the namespace. Call it only in a thread that does nothing
    /// else.
    pub(crate) fn enter(&self) -> Result<(), String> {
        enter(&self.file)
    }
}

/// Returns the number and the hardware address of eth0 in the namespace of this thread.
pub(crate) fn eth0() -> nix::Result<LinkAddr> {
    let mut all = getifaddrs()?.filter(|entry| entry.interface_name == "eth0");
    all.find_map(|entry| entry.address?.as_link_addr().copied()).ok_or(Errno::ENODEV)
}

fn enter(space: &File) -> Result<(), String> {
    setns(space, CloneFlags::CLONE_NEWNET)
        .map_err(|error| format!("cannot enter a namespace: {error}"))
}

impl Drop for Space {
    fn drop(&mut self) {
        // If the namespace cannot be removed now, the next test removes it.
        drop(run("ip", &["netns", "del", &self.name]));
    }
}

pub fn address(host: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, 1 + last_byte(host))
}

/// Returns the IPv6 address of a host, if it has one.
pub fn address6(host: usize) -> Ipv6Addr {
    Ipv6Addr::new(0xfd77, 0, 0, 0, 0, 0, 0, u16::from(1 + last_byte(host)))
}

/// Returns the other address of a host, to which it can move.
pub(crate) fn second_address(host: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, 51 + last_byte(host))
}

/// Returns the address at which the relay represents a host.
pub(crate) fn front(host: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, 101 + last_byte(host))
}

/// Returns the address on which a host's bossd listens.
pub fn listen(host: usize) -> SocketAddr {
    (address(host), PORT).into()
}

fn last_byte(host: usize) -> u8 {
    u8::try_from(host).expect("a handful of hosts")
}

fn port(host: usize) -> String {
    format!("port{host}")
}

/// The shared address, which the boss holds.
pub const SHARED: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 200);
/// The same for IPv6, in tests that use it.
pub const SHARED6: Ipv6Addr = Ipv6Addr::new(0xfd77, 0, 0, 0, 0, 0, 0, 0x200);
pub(crate) const CLIENT: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 250);
/// The port of bossd.
pub(crate) const PORT: u16 = 26_770;
static NEXT: AtomicU32 = AtomicU32::new(0);
