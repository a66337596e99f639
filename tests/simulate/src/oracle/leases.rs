//! 9.8: the unreleased leases of two nodes never overlap in real time. A lease ends by its own
//! host's clocks. Whether it has ended is checked at the real instant at which another one begins.

use election::{Moment, Span, Term};
use world::{HostId, Instant, MILLI};

use super::Verdict;

#[derive(Default)]
pub(super) struct Leases(Vec<Option<Lease>>);

struct Lease {
    until: Moment,
    /// The lease was seen to be over, and stays over even if a clock is set back.
    is_over: bool,
    since: Instant,
    term: Term,
}

/// How a lease changed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    None,
    Longer { before: Moment },
    Begins,
}

impl Leases {
    pub(super) fn new(hosts: usize) -> Self {
        Self((0..hosts).map(|_| None).collect())
    }

    /// The lease that the node reports after an event.
    pub(super) fn holds(
        &mut self,
        host: HostId,
        until: Option<Moment>,
        (now, here): (Instant, Moment),
        term: Term,
    ) -> Change {
        let lease = &mut self.0[host];
        let Some(until) = until else {
            *lease = None;
            return Change::None;
        };
        let is_over = until.over_when_either(here);
        match lease {
            Some(lease) if lease.until == until => {
                lease.is_over |= is_over;
                Change::None
            }
            Some(lease) if !lease.is_over && !lease.until.over_when_either(here) => {
                lease.term = term;
                Change::Longer { before: std::mem::replace(&mut lease.until, until) }
            }
            _ => {
                *lease = Some(Lease { until, is_over, since: now, term });
                if is_over { Change::None } else { Change::Begins }
            }
        }
    }

    /// L1, A1: every lease is backed by the promises of a quorum, which last longer. `ends`: for
    /// each voter, the remaining real time of its promise to `host` or to no node.
    pub(super) fn is_backed(
        &self,
        host: HostId,
        lasts: u64,
        ends: impl Iterator<Item = u64>,
        quorum: usize,
    ) -> Verdict {
        let enough = ends.filter(|ends| *ends >= lasts).count();
        if enough >= quorum {
            return Ok(());
        }
        let term = self.0[host].as_ref().map(|lease| lease.term);
        let lasts = lasts / MILLI;
        Err(format!(
            "9.8: the lease of host {host} in term {term:?} lasts {lasts} ms, as long only {enough} \
             promises do, {quorum} must"
        ))
    }

    /// W4: a promote begins only if at least the margin is left.
    pub(super) fn promotes(&self, host: HostId, here: Moment, margin: Span) -> Verdict {
        let left = self.0[host].as_ref().filter(|lease| !lease.is_over);
        let left = left.map_or(Span::ZERO, |lease| lease.until.left_until_either(here));
        if left >= margin {
            Ok(())
        } else {
            Err(format!("9.7: host {host} promotes with {left} of its lease left (W4)"))
        }
    }

    /// The elector has ended and cannot use its lease any more. 9.7 checks the permit.
    pub(super) fn dies(&mut self, host: HostId) {
        self.0[host] = None;
    }

    /// Returns whether `host` has a live lease by its own clocks.
    pub(super) fn is_live(&self, host: HostId, here: Moment) -> bool {
        self.0[host].as_ref().is_some_and(|lease| lease.is_live(here))
    }

    /// V2: whether `host` must refuse its vote.
    pub(super) fn withholds(&self, host: HostId, here: Moment) -> bool {
        self.0[host].as_ref().is_some_and(|lease| !lease.until.over_when_both(here))
    }

    /// `counts`: returns the host's clocks, or `None` if it is excused.
    pub(super) fn at_most_one(&self, counts: impl Fn(HostId) -> Option<Moment>) -> Verdict {
        let mut live = self.0.iter().enumerate().filter_map(|(host, lease)| {
            let lease = lease.as_ref()?;
            lease.is_live(counts(host)?).then_some((host, lease))
        });
        let (Some((first, one)), Some((second, other))) = (live.next(), live.next()) else {
            return Ok(());
        };
        let since = |lease: &Lease| format!("term {} since {} ms", lease.term, lease.since / MILLI);
        let (one, other) = (since(one), since(other));
        Err(format!("9.8: hosts {first} ({one}) and {second} ({other}) hold leases at once"))
    }
}

impl Lease {
    fn is_live(&self, here: Moment) -> bool {
        !self.is_over && !self.until.over_when_either(here)
    }
}
