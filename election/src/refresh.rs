//! How a leader changes its term without an election: to a higher term that another voter has
//! reached (R1), or for a new epoch after the old one is spent (R2). Meanwhile no hook runs and no
//! heartbeat is sent.

use crate::boss::Phase;
use crate::cluster_state::Cause;
use crate::id::Term;
use crate::lease::Lease;
use crate::message::{Message, VoteKind};
use crate::moment::Moment;
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::quorum::{VoteResult, VoteTally};
use crate::ready::Reason;

/// A running vote of kind Refresh.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Refresh {
    pub term: Term,
    pub tally: VoteTally,
    /// When this node's own vote was given to the disk.
    pub begun: Moment,
    /// `None` until the node's own vote is durable, because no voter is asked before.
    pub deadline: Option<Moment>,
    pub vote_generation: u64,
    /// True for R2, false for R1.
    pub renews: bool,
}

impl Refresh {
    fn rule(renews: bool) -> &'static str {
        if renews { "R2" } else { "R1" }
    }
}

impl Node {
    /// Begins, evaluates or repeats a refresh. The caller has checked that the lease is live.
    pub(crate) fn advance_refresh(&mut self, now: Moment) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        let Some(refresh) = &mut leader.refresh else { return self.refresh_if_due(now) };
        if self.outbox.is_durable(refresh.vote_generation) {
            refresh.tally.count(&self.me, true);
            if refresh.deadline.is_none() {
                let attempt = self.hard.state.timing.attempt_on(refresh.begun.elapsed(now));
                refresh.deadline = Some(now.plus(attempt));
            }
        }
        let over = refresh.deadline.is_some_and(|deadline| deadline.over_when_either(now));
        match refresh.tally.result(&self.hard.state.members) {
            VoteResult::Won => self.finish_refresh(now),
            // A lost attempt lasts until its deadline too. Otherwise two nodes that refuse each
            // other would raise their terms as fast as the network permits.
            VoteResult::Pending | VoteResult::Lost if !over => {}
            VoteResult::Pending | VoteResult::Lost => {
                // It is retried above the highest term seen, while the lease is live.
                let renews = refresh.renews;
                leader.refresh = None;
                self.start_refresh(now, renews);
            }
        }
    }

    fn refresh_if_due(&mut self, now: Moment) {
        let Mode::Leader(leader) = &self.standing else { return };
        if self.sabotage.is(Mutant::R1StepsDown) && leader.higher_term.is_some() {
            let term = leader.higher_term.unwrap_or_default();
            self.own_lease = None;
            self.leave_leadership(Reason::HigherTerm);
            return self.adopt_term(term);
        }
        let Some(lease) = leader.lease else { return };
        let timing = &self.hard.state.timing;
        let quiet = !self.outbox.is_outstanding() && self.facts.disk_ok;
        let fresh = lease.left(now) >= timing.lease.minus(timing.heartbeat.times(2));
        let spent = leader.released
            && leader.handover.is_none()
            && self.phase == Phase::Idle
            && self.executor.is_idle()
            && self.own_claim().is_none()
            && !self.leaving;
        // A leader that cannot renew (a witness, or a leader in a paused cluster) must still reach
        // the node in the higher term. There may be no other node that could become boss.
        let refreshes =
            leader.higher_term.is_some() && (!leader.released || spent) && fresh && quiet;
        let renews = spent
            && quiet
            && self.is_committed()
            && self.hard.state.paused.is_none()
            && (self.cannot_be_boss(now).is_none() || self.leads_for_roles(now))
            && !self.is_in_the_way(leader, now);
        let refreshes = refreshes && !self.sabotage.is(Mutant::R1NeverRefreshes);
        let renews = renews && !self.sabotage.is(Mutant::R2NeverRenews);
        if refreshes || renews {
            self.start_refresh(now, renews);
        }
    }

    fn start_refresh(&mut self, now: Moment, renews: bool) {
        let term = self.own_term(self.hard.term.max(self.highest_term).next());
        self.hard.term = term;
        self.hard.voted_for = Some(self.me.clone());
        self.term_generation = self.outbox.changed();
        let refresh = Refresh {
            term,
            tally: VoteTally::default(),
            begun: now,
            deadline: None,
            vote_generation: self.term_generation,
            renews,
        };
        self.note(Note::Refreshing { term, rule: Refresh::rule(renews) });
        if let Mode::Leader(leader) = &mut self.standing {
            leader.refresh = Some(refresh);
        }
        let version = self.hard.state.version;
        self.send_to_voters(&Message::Vote { version, kind: VoteKind::Refresh });
    }

    /// R1: the claim keeps its epoch, and no hook runs. R2: the leader continues as if freshly
    /// elected.
    fn finish_refresh(&mut self, now: Moment) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        let Some(refresh) = leader.refresh.take() else { return };
        let votes = refresh.tally.voters();
        leader.term = refresh.term;
        // Heartbeats go out at once, and earlier ones do not count.
        leader.next_heartbeat = now;
        leader.sent.clear();
        leader.higher_term = leader.higher_term.filter(|higher| *higher > refresh.term);
        for progress in leader.progress.values_mut() {
            progress.accepted = None;
        }
        // If a handover has begun meanwhile, it continues in the new term without a new epoch.
        let renews = refresh.renews && leader.handover.is_none();
        if !renews && self.sabotage.is(Mutant::R1ExtendsLease) && leader.lease.is_some() {
            leader.lease = Some(Lease { until: now.plus(self.hard.state.timing.lease) });
            self.own_lease = leader.lease;
        }
        if renews {
            // The time already waited for a predecessor's fence window still counts.
            let fence_window_end = now.plus(self.fence_window_left(now));
            let Mode::Leader(leader) = &mut self.standing else { return };
            leader.cause = Cause::Renewed;
            leader.votes = votes;
            leader.elected_at = now;
            leader.fence_window_end = Some(fence_window_end);
            leader.released = false;
            leader.epoch = leader.epoch.filter(|_| self.sabotage.is(Mutant::R2KeepsEpoch));
            leader.lease = None;
            // G6: rights count from this election again.
            leader.rights.clear();
            // Heartbeats that were acknowledged before the renewal may have caused no promise (V5).
            for progress in leader.progress.values_mut() {
                progress.supports_until = None;
            }
            self.phase = Phase::Waiting;
        }
        let rule = Refresh::rule(renews);
        self.note(Note::Refreshed { term: refresh.term, rule });
        self.republish(now);
    }
}
