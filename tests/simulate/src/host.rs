//! What the simulator knows of a host in addition to [`world::Host`], and the loss of its power.

use election::{HardState, LastVoters, Moment};
use world::prelude::*;
use world::{HostId, Instant};

use crate::simulation::World;

pub(crate) type Host = world::Host<Own>;

#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(crate) struct Own {
    /// The previous generation of the state, which is kept but never used (PROTOCOL.md 8).
    pub(crate) previous: HardState,
    /// M8: what the host has noted outside of its state directory.
    pub(crate) voters: Option<LastVoters>,
    /// The state file is damaged.
    pub(crate) torn: bool,
    pub(crate) disk_full: bool,
    /// The longest additional delay of a write.
    pub(crate) disk_delay: u64,
    /// An additional delay of every write, also after the faults.
    pub(crate) disk_steady: u64,
    /// The longest additional delay of a message between the two processes.
    pub(crate) channel_delay: u64,
    /// If the executor was killed while it demoted: the end of the fence window.
    pub(crate) fence_ends: Option<Instant>,
    /// The executor is killed as soon as it promotes, if that is before this time.
    pub(crate) doomed: Instant,
    /// The elector was told to leave.
    pub(crate) leaving: bool,
    /// When it has left, the host is switched off.
    pub(crate) stays_off: bool,
    /// With [`ShellMutant::CachedNow`](crate::mutants::ShellMutant::CachedNow): the time that the
    /// elector read before it was stopped.
    pub(crate) cached_now: Option<Moment>,
}

impl Own {
    pub(crate) fn new(disk: HardState) -> Self {
        Self {
            previous: disk,
            voters: None,
            torn: false,
            disk_full: false,
            disk_delay: 0,
            disk_steady: 0,
            channel_delay: 0,
            fence_ends: None,
            doomed: 0,
            leaving: false,
            stays_off: false,
            cached_now: None,
        }
    }
}

impl World {
    pub(crate) fn power_off(&mut self, host: HostId) {
        self.may_tear(host);
        self.lose_power(host);
        self.oracle.power_is_gone(host);
    }

    pub(crate) fn power_on(&mut self, host: HostId) {
        if std::mem::take(&mut self.cluster.hosts[host].off) {
            self.restart(host);
        }
    }
}
