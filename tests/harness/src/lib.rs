//! The test bed that all whole-system tests share. [`Bed`] is a cluster of real daemons with
//! witness hooks, and the waits that tests need. [`judge`] reads what the witnesses wrote and
//! checks that there were never two bosses at once. The harness never decides what a daemon does.
#![forbid(unsafe_code)]

mod bed;
mod binaries;
pub mod certificate;
pub mod clock;
mod crowd;
pub mod http;
pub mod judge;
mod lease;
pub mod observers;
pub mod programs;
pub mod python;
mod stalling;
mod standstills;
mod steering;
pub mod store;
mod turn;

pub use bed::{Acting, Bed, Seen, acting, agreed, plan, until, until_closely, until_seen};
pub use binaries::{bossctl, bossd, cargo, first_bossd, target_directory, witness};
pub use clock::boot_ns;
pub use crowd::Crowd;
pub use judge::{Edge, Line};
pub use lease::renewals;
pub use stalling::StallingDisk;
pub use standstills::{BROKEN, Standstills};
pub use turn::wait_for_turn;
