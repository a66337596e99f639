//! 9.3: one vote per term and incarnation, across restarts, both as written and as sent. A voter
//! that is asked twice during a write may answer for a term which its disk never shows.

use std::collections::VecDeque;

use election::{Incarnation, NodeId, Term};
use world::HostId;

use super::Verdict;

struct Vote {
    life: Incarnation,
    term: Term,
    candidate: NodeId,
}

/// How many votes of each host are remembered. A candidate that was stopped may count old ones.
const MOST: usize = 32;

/// The last votes of each host, the newest last. Those of the record in a store come after the hosts.
#[derive(Default)]
pub(super) struct OneVote(Vec<VecDeque<Vote>>);

impl OneVote {
    pub(super) fn new(hosts: usize) -> Self {
        Self((0..=hosts).map(|_| VecDeque::new()).collect())
    }

    /// The vote is on disk or has been sent.
    pub(super) fn votes(
        &mut self,
        host: HostId,
        life: Incarnation,
        term: Term,
        candidate: &NodeId,
    ) -> Verdict {
        let votes = &mut self.0[host];
        let given = votes.iter().rev().find(|vote| vote.life == life && vote.term == term);
        if let Some(Vote { candidate: first, .. }) = given {
            if first == candidate {
                return Ok(());
            }
            return Err(format!(
                "9.3: host {host} votes for {first} and {candidate} in term {term}"
            ));
        }
        if votes.len() == MOST {
            votes.pop_front();
        }
        votes.push_back(Vote { life, term, candidate: candidate.clone() });
        Ok(())
    }

    /// N3: the vote is in the record.
    pub(super) fn record_votes(
        &mut self,
        life: Incarnation,
        term: Term,
        candidate: &NodeId,
    ) -> Verdict {
        self.votes(self.0.len() - 1, life, term, candidate)
    }

    /// The incarnation of `host` that voted for `candidate` in `term`.
    pub(super) fn incarnation(
        &self,
        host: HostId,
        term: Term,
        candidate: &NodeId,
    ) -> Option<Incarnation> {
        let mut votes = self.0[host].iter().rev();
        let vote = votes.find(|vote| vote.term == term && vote.candidate == *candidate)?;
        Some(vote.life)
    }
}
