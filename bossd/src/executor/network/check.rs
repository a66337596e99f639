//! What `bossd --check` finds on this server about virtual addresses. It reads only.

use super::holder::Holder;
use super::host::HostFiles;
use super::kernel::Kernel;
use super::{NetworkConfig, NetworkOrder, Placed};
use crate::clock;
use crate::config::Config;
use crate::executor::record::Record;

/// Returns what keeps this server from having the virtual addresses.
pub(crate) fn check(config: &Config) -> Vec<String> {
    if config.addresses.is_empty() {
        return Vec::new();
    }
    // In a sandbox, the kernel may not answer. That says nothing about bossd.
    let Ok(listed) = Kernel::open().and_then(|mut kernel| kernel.list()) else {
        return Vec::new();
    };
    let record = Record::of_addresses(&config.node.record_directory()).read();
    let recorded: Vec<Placed> = record.iter().filter_map(|line| line.parse().ok()).collect();
    let mut holder = Holder::new(HostFiles::REAL);
    let now = clock::now();
    holder.handle_list(now, Ok(listed));
    let network = NetworkConfig::of(config).with_own(super::present_address(config));
    holder.handle_order(now, NetworkOrder::Configure(network));
    holder.problems(now, &recorded)
}
