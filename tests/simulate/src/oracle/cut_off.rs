//! 9.20: a node that lost its lease because no quorum answered reports that to its leader, until a
//! quorum answers it again. So the leader does not hand over to it (preference).

use std::collections::BTreeSet;

use election::{Moment, Span, Timing};
use world::HostId;

use super::Verdict;

/// For each host: when its lease was lost, and which voters have answered it since.
pub(super) struct CutOff {
    lost: Vec<Option<Lost>>,
    /// How long a node reports it at least.
    said: Span,
}

#[derive(Clone)]
struct Lost {
    at: Moment,
    answered: BTreeSet<HostId>,
}

impl CutOff {
    pub(super) fn new(hosts: usize, timing: &Timing) -> Self {
        // P + D', less the difference that clocks may have.
        let said = timing.promise().plus(timing.fence_wait()).times(9).part(10);
        Self { lost: vec![None; hosts], said }
    }

    /// A new process does not know that it was cut off, and a new leader has its quorum.
    pub(super) fn forgets(&mut self, host: HostId) {
        self.lost[host] = None;
    }

    pub(super) fn loses(&mut self, host: HostId, at: Moment) {
        self.lost[host] = Some(Lost { at, answered: BTreeSet::from([host]) });
    }

    /// A voter's reply to a pre-vote arrives. `quorum`: that of the members that the node knows.
    pub(super) fn is_answered(&mut self, host: HostId, voter: HostId, quorum: usize) {
        if let Some(lost) = &mut self.lost[host] {
            lost.answered.insert(voter);
            if lost.answered.len() >= quorum {
                self.lost[host] = None;
            }
        }
    }

    /// The node accepts a heartbeat, with `cut_off` set or not.
    pub(super) fn says(&self, host: HostId, now: Moment, cut_off: bool) -> Verdict {
        match &self.lost[host] {
            Some(lost) if !cut_off && !lost.at.plus(self.said).over_when_either(now) => {
                Err(format!("9.20: host {host} lost its quorum and does not tell its leader"))
            }
            _ => Ok(()),
        }
    }
}
