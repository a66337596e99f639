//! A cluster in simulated time: hosts with an elector and an executor each, clocks, disks, hooks
//! and a network. Nothing here reads a real clock or runs in parallel, so every run can be
//! repeated.
//!
//! [`Cluster`] is the state, and what happens next is an [`Event`] in its queue. The traits of the
//! [`prelude`] are the behaviour that all worlds share. A world implements [`Environment`] for what
//! differs: how long things take, how they end, and what observes them. Two worlds do so: the election's
//! scripts (`election/tests/script`), with fixed times, and the simulator (`tests/simulate`), which
//! draws them from a seed.
#![forbid(unsafe_code)]

mod clock;
mod cluster;
mod elector;
mod environment;
mod executor;
mod hooks;
mod host;
mod network;
mod queue;
mod roles;
mod store;

pub use clock::Clock;
pub use cluster::{Cluster, Event, Settings};
pub use elector::{Elector, ElectorInput};
pub use environment::{Environment, Launch, Process, Synced};
pub use executor::{Executing, ExecutorInput, MARKER};
pub use hooks::Outcome;
pub use host::Host;
pub use roles::HeldRole;
pub use store::{Breaks, SimulatedStore};

use election::ClusterId;

/// The behaviour that all worlds share, as methods of every [`Environment`].
pub mod prelude {
    pub use crate::Environment;
    pub use crate::cluster::Events;
    pub use crate::elector::Electors;
    pub use crate::executor::Executors;
    pub use crate::hooks::Hooks;
    pub use crate::host::Hosts;
    pub use crate::network::Network;
    pub use crate::roles::Roles;
    pub use crate::store::Stores;
}

/// Real time in nanoseconds since the world began.
pub type Instant = u64;
/// The index of a host in [`Cluster::hosts`].
pub type HostId = usize;

pub const MILLI: u64 = 1_000_000;
pub const SECOND: u64 = 1_000_000_000;
pub const CLUSTER: ClusterId = ClusterId(0xb055);
