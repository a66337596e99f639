//! The part of 9.20 that can be checked during faults: a leader without a quorum stops extending
//! promises within L, and no node repeatedly hands over to a node that cannot win. `heal` checks
//! that a boss comes back.

use election::{Moment, Reason, Span, Timing, WhenAllFail};
use world::{HostId, Instant};

use super::Verdict;

/// A leader's lease, as far as its heartbeats may depend on it.
#[derive(Clone, Copy, Default)]
struct Lease {
    until: Option<Moment>,
    /// A lease of an earlier leadership. It withholds votes (V2) but does not cover this
    /// leadership.
    stale: Option<Moment>,
}

#[derive(Default)]
pub(super) struct Stopped(Vec<Lease>);

impl Stopped {
    pub(super) fn new(hosts: usize) -> Self {
        Self(vec![Lease::default(); hosts])
    }

    /// The node's current unreleased lease.
    pub(super) fn holds(&mut self, host: HostId, until: Option<Moment>) {
        let lease = &mut self.0[host];
        lease.until = until.filter(|_| until != lease.stale);
    }

    /// The node won a term.
    pub(super) fn leads(&mut self, host: HostId) {
        let lease = &mut self.0[host];
        lease.stale = lease.until.take().or(lease.stale);
    }

    /// The elector ended.
    pub(super) fn dies(&mut self, host: HostId) {
        self.0[host] = Lease::default();
    }

    /// The node sends a heartbeat. `waited`: a write may have delayed it.
    pub(super) fn extends(&self, host: HostId, now: Moment, lease: Span, waited: bool) -> Verdict {
        match self.0[host].until {
            Some(until) if !waited && until.plus(lease).over_when_both(now) => {
                Err(format!("9.20: host {host} extends promises, L after its lease ended"))
            }
            _ => Ok(()),
        }
    }
}

/// For each host: the node that it told to take over by preference, and when. The entry is removed
/// when that node is heard as leader.
pub(super) struct Handovers {
    told: Vec<Vec<(HostId, Instant)>>,
    /// The least time before the same node is told again.
    spared: Instant,
}

impl Handovers {
    pub(super) fn new(hosts: usize, timing: &Timing) -> Self {
        // Twice the time of an unplanned change, less the difference that clocks may have.
        let change = timing.promise().plus(timing.fence_wait());
        Self { told: vec![Vec::new(); hosts], spared: change.times(19).part(10).as_nanos() }
    }

    /// A new process does not know which members it told.
    pub(super) fn starts(&mut self, host: HostId) {
        self.told[host].clear();
    }

    /// The successor has won after all.
    pub(super) fn hears(&mut self, host: HostId, leader: HostId) {
        self.told[host].retain(|(to, _)| *to != leader);
    }

    pub(super) fn tells(
        &mut self,
        now: Instant,
        host: HostId,
        to: HostId,
        reason: Reason,
        when_all_fail: WhenAllFail,
    ) -> Verdict {
        let told = &mut self.told[host];
        let before = told.iter().find(|(other, _)| *other == to).map(|(_, at)| *at);
        told.retain(|(other, _)| *other != to);
        told.push((to, now));
        // H4: with `release`, an ill leader has no boss to lose by another try.
        let preferred = matches!(reason, Reason::BetterNode | Reason::Failback)
            || (reason, when_all_fail) == (Reason::Unhealthy, WhenAllFail::Keep);
        match before.filter(|at| preferred && now - at < self.spared) {
            Some(at) => {
                let ms = (now - at) / 1_000_000;
                Err(format!("9.20: host {host} steps back for host {to} again after {ms} ms"))
            }
            None => Ok(()),
        }
    }
}
