//! Hosts for whole-system tests: each is a network namespace with an address on a bridge, a
//! firewall, a plug that can be pulled, and a real bossd. [`Site`] combines all of it for one test,
//! from the parts [`Lan`], [`Firewall`], [`Relay`] and [`SharedAddress`]. [`storm`] inflicts random
//! faults on a site. Two independent checks find two bosses at once: the log of the hooks
//! (`harness::judge`) and the shared address. [`Service`] is a site for addresses that bossd sets.
//!
//! It needs root, iproute2 and nftables; [`obstacle`] says what is missing.
#![forbid(unsafe_code)]

mod balanced;
mod bounds;
mod client;
mod clock_step;
pub mod command;
pub mod disk;
mod firewall;
mod frames;
pub mod hooks;
mod hosts_file;
mod lan;
mod name_server;
mod neighbours;
mod owners;
mod questions;
mod random;
mod relay;
mod service;
mod service_manager;
mod shared_address;
mod site;
mod store;
pub mod storm;
mod sweep;
mod term;
mod threads;

pub use balanced::{Balancer, BossService};
pub use bounds::Bounds;
pub use client::{Client, WebSite};
pub use firewall::Firewall;
pub use hosts_file::HostsFiles;
pub use lan::{Lan, SHARED, SHARED6, Space, address, address6, listen};
pub use name_server::NameServer;
pub use neighbours::Neighbours;
pub use owners::Double;
pub use random::Random;
pub use relay::{Relay, Weather};
pub use service::{HOLD_OFF_S, Service, service_plan};
pub use shared_address::{SharedAddress, Stretch};
pub use site::{Options, Site, Target, names, obstacle, plan};
pub use store::RemoteStore;
pub use sweep::remove_own;
