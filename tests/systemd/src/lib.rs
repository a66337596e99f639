//! Hosts with systemd, to test boss as it is installed. [`Machine`] is a container that boots from
//! a Debian tree ([`Tree`]), with its own disk and network, on which the real .deb ([`Packages`])
//! is installed. [`Site`] is a cluster of three, and checks by the log of the hooks that there were
//! never two bosses at once.
//!
//! Tests run in parallel: all names contain the test's process id and a number, and each site has
//! its own network, directories and control groups.
//!
//! It needs root, debootstrap, systemd-nspawn, nftables, overlayfs and the packages; [`obstacle`]
//! says what is missing. The next test removes what a killed test leaves.
#![forbid(unsafe_code)]

mod cgroup;
mod installed;
mod machine;
mod memory;
mod obstacle;
mod packages;
mod site;
mod tree;
mod turn;

pub use machine::{Machine, Output};
pub use memory::Memory;
pub use obstacle::{debian_13, obstacle, tree};
pub use packages::Packages;
pub use site::{NAMES, Site};
pub use tree::Tree;
