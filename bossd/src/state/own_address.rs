//! The address of a member that its own cluster.toml does not list, because the file is older than the
//! list of the running cluster. The state directory has that list, or else the copy beside the
//! certificate, and reading them waits for a disk. So only starts, reloads and checks read them. A
//! clean-up uses what its daemon has saved.

use super::directory::own_entry;
use super::settings_copy::{self, SettingsCopy};
use crate::config::{NodeBasics, Sources};

/// Adds this server's address in the running cluster, unless cluster.toml lists this server.
#[must_use]
pub fn with_own_address(sources: Sources, host_name: &str) -> Sources {
    let unlisted = NodeBasics::of(&sources, host_name).filter(|basics| !basics.is_listed);
    let own_address = unlisted.and_then(|me| {
        let entry = own_entry(&me.state_directory, &me.name);
        let known = entry.map(|entry| entry.address.to_string());
        // The copy is for a server that has lost its state directory.
        let in_copy = || {
            let text = settings_copy::read(&me.certificate)?;
            SettingsCopy::parse(&text, &me.name)?.address_of(&me.name)
        };
        // The elector may not read the copy, but gets the address from the executor.
        known.or_else(in_copy).or_else(|| sources.own_address.clone())
    });
    Sources { own_address, ..sources }
}
