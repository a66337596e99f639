//! The configuration of the cluster in a storm.

use bossctl::playground::cluster::Plan;
use harness::store::with_record;

use crate::lan::SHARED6;
use crate::store::RemoteStore;
use crate::{hooks, site};

/// The timing profile of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Profile {
    #[default]
    Lan,
    /// The profile that the manual advises for two servers and a store.
    Pair,
}

impl Profile {
    pub fn name(self) -> &'static str {
        match self {
            Self::Lan => "lan",
            Self::Pair => "pair",
        }
    }

    /// Returns how many times as long as with `lan` a fault must last to cause a failover.
    pub(super) fn stretch(self) -> u64 {
        match self {
            Self::Lan => 1,
            Self::Pair => 2,
        }
    }

    /// Returns the line of `[timing]` that selects it.
    pub(super) fn line(self) -> String {
        format!("profile = \"{}\"", self.name())
    }

    /// Returns a lease that is somewhat shorter than its own.
    pub(super) fn shorter_lease(self) -> &'static str {
        match self {
            Self::Lan => "340ms",
            Self::Pair => "1200ms",
        }
    }
}

/// Plans the cluster. A hook moves the shared IPv4 address, and bossd the shared IPv6 address. Two
/// hosts have a record in a store as their third vote.
pub(super) fn plan(hosts: usize, profile: Profile) -> Plan {
    let mut plan = site::plan(hosts);
    plan.timing = profile.line();
    for member in &mut plan.members {
        // A short limit, so that a hanging hook does not delay the storm.
        member.hook_timeout = String::from("1s");
    }
    // The members have names instead of addresses, which do not say which interface to use.
    plan.election = format!(
        "{}\n\n[[address]]\naddress = [\"{SHARED6}\"]\ninterface = \"eth0\"\n\n{}",
        plan.election,
        hooks::health_check()
    );
    if hosts == 2 { with_record(plan, &RemoteStore::address_of("storm")) } else { plan }
}
