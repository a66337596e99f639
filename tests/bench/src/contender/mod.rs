//! The contenders. Each is a cluster manager on three hosts with a bridge of their own. All run at
//! the same time, and the bench breaks and repairs them in the same ways.

mod bare;
mod boss;
mod daemons;
mod etcd;
mod keepalived;
mod service;

use std::time::Duration;

use nix::unistd::Pid;

use harness::judge::{Edge, Line};
use network::{Bounds, Lan};

pub use bare::Bare;
pub use boss::Boss;
pub(crate) use boss::{HEALTH, sections};
pub use etcd::{CLIENT as ETCDCTL, Etcd, PROGRAM as ETCD, Timing as EtcdTiming};
pub use keepalived::{Keepalived, PROGRAM as KEEPALIVED, TOP, USUAL};
pub use service::{FOUR, ONE, Service};

/// A cluster manager on three hosts, one of which acts.
pub trait Contender: Send {
    /// Returns a short name for the tables.
    fn name(&self) -> String;

    /// Describes the configuration for the results.
    fn configured(&self) -> String;

    /// Returns the number of hosts that run the daemon.
    fn hosts(&self) -> usize {
        HOSTS
    }

    /// Waits until one host acts and both others could take over. Returns the one that acts.
    fn settled(&mut self) -> usize;

    /// Returns whether this fault applies to it.
    fn knows(&self, fault: Fault) -> bool;

    /// Inflicts the fault on a host that acts. Returns when that is done, not when it has had its
    /// effect.
    fn inflict(&mut self, fault: Fault, host: usize);

    /// Repairs the host.
    fn mend(&mut self, fault: Fault, host: usize);

    /// Returns what its actions wrote.
    fn lines(&self) -> Vec<Line>;

    fn lan(&self) -> &Lan;

    /// Returns the processes of its daemon on a host, without scripts and clients.
    fn daemon(&self, host: usize) -> Vec<Pid>;

    /// Returns its processes on a host with what each one does, if that is of interest.
    fn processes(&self, _host: usize) -> Vec<(&'static str, Pid)> {
        Vec::new()
    }

    /// Returns whether it has a command for a planned move, during which all processes keep
    /// running.
    fn plans(&self) -> bool;

    /// Runs that command. Returns `false` if none exists.
    fn hand_on(&mut self, host: usize) -> bool;

    /// Returns whether it can be traced. Tracing stops the processes at each system call, which
    /// timeouts of a few milliseconds do not tolerate.
    fn bears_tracing(&self) -> bool;

    /// Returns the thread of a host that sends or answers the heartbeats, and the time between two.
    fn heartbeats(&self, _host: usize) -> Option<(Pid, Duration)> {
        None
    }

    /// Returns figures that only this contender has, with their names.
    fn own_figures(&mut self) -> Vec<(String, f64)> {
        Vec::new()
    }

    /// Returns when a new leader was elected that does not act yet, if that can be observed.
    fn led_after(&self, _moment: u64) -> Option<u64> {
        None
    }

    /// Returns its guaranteed bounds for a lost host, if it has any.
    fn bounds(&self) -> Option<Bounds> {
        None
    }

    /// Returns how often two hosts acted at once, if that can be observed.
    fn doubles(&self) -> Option<u32> {
        None
    }

    /// Ends the bench if its actions show a violation.
    fn judge(&mut self) {}

    /// Returns when a host first acted at or after this time.
    fn acted_after(&self, moment: u64) -> Option<u64> {
        promotes(&self.lines()).into_iter().filter(|at| *at >= moment).min()
    }
}

/// Returns the times at which actions started.
pub fn promotes(lines: &[Line]) -> Vec<u64> {
    let starts = lines.iter().filter(|line| line.event == "promote" && line.edge == Edge::Start);
    starts.map(|line| line.at_ns).collect()
}

/// What happens to the host that acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Its power fails: all processes and the network are gone at once.
    HostLost,
    /// All processes of the daemon are killed; the host keeps running.
    AllKilled,
    /// As `AllKilled`, followed by what a service manager does for boss: the clean-up and a
    /// restart, as in `bossd.service`.
    CleanedUp,
    /// The process that talks to the network is killed.
    NetworkKilled,
    /// The main process is killed.
    MainKilled,
    /// The daemon is stopped regularly.
    Stopped,
    /// The network of the host fails; its processes keep running.
    Unplugged,
    /// A check of the host fails.
    Ill,
}

impl Fault {
    /// The faults whose time to the next action is measured, in the order of the table.
    pub const MEASURED: [Self; 6] = [
        Self::HostLost,
        Self::AllKilled,
        Self::CleanedUp,
        Self::NetworkKilled,
        Self::MainKilled,
        Self::Stopped,
    ];

    /// Returns the name in the tables and in the recorded results.
    pub fn name(self) -> &'static str {
        match self {
            Self::HostLost => "host lost",
            Self::AllKilled => "all processes killed",
            Self::CleanedUp => "all killed, cleaned up after",
            Self::NetworkKilled => "network process killed",
            Self::MainKilled => "main process killed",
            Self::Stopped => "stopped in order",
            Self::Unplugged => "network lost",
            Self::Ill => "check fails",
        }
    }
}

/// Number of hosts of each contender.
pub const HOSTS: usize = 3;

pub fn host_name(host: usize) -> &'static str {
    network::names()[host]
}

/// Returns the value, or ends the bench with the error.
fn done<T>(result: Result<T, String>) -> T {
    result.unwrap_or_else(|why| panic!("{why}"))
}
