//! For model checkers only (feature `model`). Shifts time, so that the clock of a model need not
//! grow, and renumbers counters, so that two nodes with the same future behaviour are equal.
//!
//! Each struct that holds a moment is destructured without `..`. A new field therefore does not
//! compile until it is handled here.

use crate::candidate::{Candidate, PreCandidate};
use crate::follower::Campaign;
use crate::handover::{Handover, Stage, Trial};
use crate::heartbeat::SentHeartbeat;
use crate::hung_disk::WriteTimes;
use crate::jitter::Jitter;
use crate::leader::{Leader, Progress};
use crate::lease::{Lease, Promise};
use crate::membership::WaitingOrder;
use crate::moment::{Moment, Passed, Span};
use crate::node::{Mode, Node};
use crate::own_role::{ActiveRole, OwnRole, Replies, RoleRight};
use crate::record::RecordNews;
use crate::refresh::Refresh;
use crate::sharing::ToldRole;

/// No wait doubles beyond this number of failures (candidate, leader, handover).
const MOST_FAILURES: u32 = 6;

/// How the counters of a node were renumbered. Messages and writes under way must be renumbered
/// likewise.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Renumbering {
    /// Generations up to this one are durable. Subtract it from the others.
    pub generation: u64,
    /// The number of the present attempt before. It is 1 afterwards, and every other attempt
    /// is 0.
    pub attempt: u64,
    /// For a leader: its term, and what to subtract from the sequence numbers of its heartbeats.
    pub heartbeats: Option<(crate::id::Term, u64)>,
}

fn earlier(moment: &mut Moment, passed: Passed) {
    *moment = moment.before(passed);
}

fn maybe_earlier(moment: &mut Option<Moment>, passed: Passed) {
    if let Some(moment) = moment {
        earlier(moment, passed);
    }
}

/// How long a moment has been over does not matter.
fn forget_when_over(moment: &mut Moment, now: Moment) {
    if moment.over_when_both(now) {
        *moment = Moment::default();
    }
}

impl Node {
    /// Makes every moment that this node knows `passed` earlier: at `now - passed` it behaves as it
    /// would have at `now`. Moments before zero become zero, so keep `now` above the longest time
    /// for which a past moment matters.
    pub fn shift(&mut self, passed: Passed) {
        let Self {
            me: _,
            incarnation: _,
            cluster: _,
            hard: _,
            durable: _,
            outbox,
            term_generation: _,
            promise,
            own_lease,
            standing,
            leader: _,
            phase: _,
            executor: _,
            own_released: _,
            released: _,
            peers: _,
            stopped: _,
            record: RecordNews { lost: _, written_at },
            complaints: _,
            hold_off_ends,
            campaign,
            trials,
            highest_term: _,
            first_term: _,
            facts: _,
            full_disks: _,
            leaving: _,
            left: _,
            doubts: _,
            listed: _,
            retry_write_at,
            writes: WriteTimes { began, last_took: _ },
            followed: _,
            leader_phase: _,
            role,
            jitter: _,
            sabotage: _,
        } = self;
        outbox.shift(passed);
        promise.shift(passed);
        if let Some(lease) = own_lease {
            lease.shift(passed);
        }
        standing.shift(passed);
        for (_, end) in hold_off_ends.values_mut() {
            earlier(end, passed);
        }
        campaign.shift(passed);
        for trial in trials.values_mut() {
            trial.shift(passed);
        }
        maybe_earlier(retry_write_at, passed);
        maybe_earlier(began, passed);
        maybe_earlier(written_at, passed);
        role.shift(passed);
    }

    /// Renumbers counters and forgets what only the log would show. A renumbered node answers every
    /// event as before, if messages and writes under way are renumbered likewise. Jitter restarts,
    /// so a model gets the same value each time. All jitter stays below `tick`, the model's step of
    /// time, so only its presence matters. A model has no roles, so their numbers stay. Its disks never
    /// hang (K3).
    pub fn renumber(&mut self, now: Moment, tick: Span) -> Renumbering {
        let generation = self.outbox.count_from_durable();
        self.term_generation = self.term_generation.saturating_sub(generation);
        self.complaints.clear();
        self.followed = None;
        self.writes = WriteTimes::default();
        self.leader_phase = None;
        self.jitter = Jitter::new(0);
        if self.hard.state.timing.slot.times(8) < tick {
            self.campaign.failures = self.campaign.failures.min(1);
            self.campaign.jitter = self.campaign.jitter.min(Span::from_nanos(1));
        }
        self.campaign.votes = self.campaign.votes.min(MOST_FAILURES + 1);
        self.campaign.without_lease = self.campaign.without_lease.min(MOST_FAILURES);
        forget_when_over(&mut self.campaign.cut_off_until, now);
        forget_when_over(&mut self.campaign.gives_way_until, now);
        if matches!(self.standing, Mode::Follower) && !self.is_cut_off(now) {
            self.campaign.answered.clear();
        }
        let attempt = std::mem::replace(&mut self.campaign.attempt, 1);
        for trial in self.trials.values_mut() {
            forget_when_over(&mut trial.until, now);
        }
        let promise = self.hard.state.timing.promise();
        let heartbeats = match &mut self.standing {
            Mode::Follower => None,
            Mode::PreCandidate(candidate) => {
                candidate.refusals.clear();
                None
            }
            Mode::Candidate(candidate) => {
                candidate.refusals.clear();
                candidate.vote_generation = candidate.vote_generation.saturating_sub(generation);
                if candidate.deadline.is_some() {
                    candidate.begun = Moment::default();
                }
                if let Some(end) = &mut candidate.fence_window_end {
                    forget_when_over(end, now);
                }
                None
            }
            Mode::Leader(leader) => Some((leader.term, leader.renumber(now, promise, generation))),
        };
        Renumbering { generation, attempt, heartbeats }
    }
}

impl Leader {
    /// Returns the amount subtracted from the heartbeats' sequence numbers. Forgets heartbeats that
    /// were sent longer than a promise ago, because they cannot support a live lease.
    fn renumber(&mut self, now: Moment, promise: Span, generation: u64) -> u64 {
        self.votes.clear();
        self.fence_window_closed_by = "";
        if let Some(end) = &mut self.fence_window_end {
            forget_when_over(end, now);
        }
        self.handovers_failed = self.handovers_failed.min(MOST_FAILURES);
        if let Some(refresh) = &mut self.refresh {
            refresh.vote_generation = refresh.vote_generation.saturating_sub(generation);
            if refresh.deadline.is_some() {
                refresh.begun = Moment::default();
            }
        }
        self.sent.retain(|it| !it.sent.plus(promise.max(it.lease)).over_when_either(now));
        let base = self.sent.front().map_or(self.seq, |it| it.seq - 1);
        self.sent.iter_mut().for_each(|it| it.seq -= base);
        self.seq -= base;
        if let Some(order) = &mut self.order {
            order.seq = order.seq.saturating_sub(base);
        }
        base
    }

    fn shift(&mut self, passed: Passed) {
        let Self {
            term: _,
            elected_at,
            cause: _,
            votes: _,
            fence_window_closed_by: _,
            fence_window_end,
            released: _,
            lease,
            epoch: _,
            committed: _,
            progress,
            sent,
            seq: _,
            next_heartbeat,
            handover,
            hold_off_me: _,
            set_stay: _,
            handovers_failed: _,
            seek_after,
            better_since,
            well_since,
            refresh,
            higher_term: _,
            commands: _,
            order,
            answers: _,
            rights,
            roles_since,
        } = self;
        earlier(elected_at, passed);
        maybe_earlier(fence_window_end, passed);
        if let Some(lease) = lease {
            lease.shift(passed);
        }
        for progress in progress.values_mut() {
            progress.shift(passed);
        }
        for heartbeat in sent {
            heartbeat.shift(passed);
        }
        earlier(next_heartbeat, passed);
        if let Some(handover) = handover {
            handover.shift(passed);
        }
        earlier(seek_after, passed);
        if let Some((_, since)) = better_since {
            earlier(since, passed);
        }
        maybe_earlier(well_since, passed);
        if let Some(refresh) = refresh {
            refresh.shift(passed);
        }
        for end in rights.values_mut() {
            earlier(end, passed);
        }
        maybe_earlier(roles_since, passed);
        if let Some(WaitingOrder { at, seq: _, answered: _ }) = order {
            earlier(at, passed);
        }
    }
}

impl SentHeartbeat {
    fn shift(&mut self, passed: Passed) {
        let Self { seq: _, sent, lease: _ } = self;
        earlier(sent, passed);
    }
}

impl Mode {
    fn shift(&mut self, passed: Passed) {
        match self {
            Self::Follower => {}
            Self::PreCandidate(candidate) => candidate.shift(passed),
            Self::Candidate(candidate) => candidate.shift(passed),
            Self::Leader(leader) => leader.shift(passed),
        }
    }
}

impl PreCandidate {
    fn shift(&mut self, passed: Passed) {
        let Self { proposed: _, tally: _, deadline, refusals: _, promises_left: _ } = self;
        earlier(deadline, passed);
    }
}

impl Candidate {
    fn shift(&mut self, passed: Passed) {
        let Self {
            kind: _,
            tally: _,
            begun,
            deadline,
            refusals: _,
            vote_generation: _,
            fence_window_end,
        } = self;
        earlier(begun, passed);
        maybe_earlier(deadline, passed);
        maybe_earlier(fence_window_end, passed);
    }
}

impl Refresh {
    fn shift(&mut self, passed: Passed) {
        let Self { term: _, tally: _, begun, deadline, vote_generation: _, renews: _ } = self;
        earlier(begun, passed);
        maybe_earlier(deadline, passed);
    }
}

impl Progress {
    fn shift(&mut self, passed: Passed) {
        let Self { supports_until, accepted: _, facts: _, heard, published, role } = self;
        maybe_earlier(supports_until, passed);
        maybe_earlier(heard, passed);
        maybe_earlier(published, passed);
        if let Some(ToldRole { seq: _, at, version: _, active: _ }) = role {
            earlier(at, passed);
        }
    }
}

impl OwnRole {
    fn shift(&mut self, passed: Passed) {
        let Self { takes_part: _, rests: _, executor: _, replies, right, active, ends_since } =
            self;
        let Replies { term: _, sent } = replies;
        for (_, at) in sent {
            earlier(at, passed);
        }
        if let Some(RoleRight { epoch: _, until, fence: _ }) = right {
            earlier(until, passed);
        }
        if let Some(ActiveRole { epoch: _, until }) = active {
            maybe_earlier(until, passed);
        }
        maybe_earlier(ends_since, passed);
    }
}

impl Handover {
    fn shift(&mut self, passed: Passed) {
        let Self { to: _, reason: _, stage } = self;
        match stage {
            Stage::Demoting => {}
            Stage::Publishing { since } => earlier(since, passed),
            Stage::Sent { to: _, at } => earlier(at, passed),
        }
    }
}

impl Trial {
    fn shift(&mut self, passed: Passed) {
        let Self { count: _, until } = self;
        earlier(until, passed);
    }
}

impl Campaign {
    fn shift(&mut self, passed: Passed) {
        let Self {
            failures: _,
            votes: _,
            jitter: _,
            not_before,
            attempt: _,
            yielded: _,
            without_lease: _,
            no_lease_until,
            gives_way_until,
            gives_way_uncommitted: _,
            cut_off_until,
            answered: _,
        } = self;
        earlier(not_before, passed);
        earlier(no_lease_until, passed);
        earlier(gives_way_until, passed);
        earlier(cut_off_until, passed);
    }
}

impl Promise {
    fn shift(&mut self, passed: Passed) {
        let Self { until, to: _, term: _ } = self;
        earlier(until, passed);
    }
}

impl Lease {
    fn shift(&mut self, passed: Passed) {
        let Self { until } = self;
        earlier(until, passed);
    }
}

#[cfg(test)]
mod tests;
