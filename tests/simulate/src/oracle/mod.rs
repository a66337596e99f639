//! The oracle outside the nodes. It sees real time, every effect, every message and every disk, and
//! checks the promises of PROTOCOL.md 9, one file per promise:
//!
//! ```text
//! 9.1 one_boss      9.6  claimed      9.11 claim_none      9.16 durable
//! 9.2 one_leader    9.7  permit       9.12 after_the_last  9.17 choice
//! 9.3 one_vote      9.8  leases       9.13 epochs          9.18 hooks
//! 9.4 never_falls   9.9  promises     9.14 adjacent        9.19 refresh
//! 9.5 committed     9.10 released     9.15 lives           9.20 liveness, cut_off, and crate::heal
//!                                                          9.21 in_turn
//!                                                          9.22 sharing
//! ```
//!
//! `intervals` has the live effects, which several checks use, and `record` the vote of a store. The
//! simulator reports to `events` and `election_events`.

mod adjacent;
mod after_the_last;
mod choice;
mod claim_none;
mod claimed;
mod committed;
mod cut_off;
mod durable;
mod election_events;
mod epochs;
mod events;
mod hooks;
mod in_turn;
mod intervals;
mod leases;
mod liveness;
mod lives;
mod never_falls;
mod one_boss;
mod one_leader;
mod one_vote;
mod permit;
mod promises;
mod record;
mod refresh;
mod released;
mod sharing;

use election::{ClusterState, Epoch, Incarnation, RoleRule, Span, Timing, Version};
use world::{HostId, Instant};

use crate::rules::Exercised;

pub(crate) use events::Heard;

pub(crate) struct Oracle {
    intervals: intervals::Intervals,
    leaders: one_leader::OneLeader,
    votes: one_vote::OneVote,
    committed: committed::Committed,
    claimed: claimed::Claimed,
    permits: permit::Permits,
    leases: leases::Leases,
    promises: promises::Promises,
    released: released::Released,
    epochs: epochs::Epochs,
    adjacent: adjacent::Adjacent,
    choice: choice::Choice,
    refreshes: refresh::Refreshes,
    stopped: liveness::Stopped,
    handovers: liveness::Handovers,
    cut_off: cut_off::CutOff,
    in_turn: in_turn::InTurn,
    sharing: sharing::Sharing,
    record: record::Recorded,
    /// What each leader reported last that it waits for, until it promotes.
    waiting: Vec<Option<u8>>,
    /// The last incarnation of each host that was wiped, and when.
    wiped: Vec<Option<(Incarnation, Instant)>>,
    /// Whether the node had a lease before its current event.
    had_lease: bool,
    lease: Span,
    slot: Span,
    margin: Span,
    /// X3: whether each host's elector demotes gracefully.
    demotes: Vec<bool>,
    clocks_jump: bool,
    /// The first violation. It ends the world.
    pub(crate) violation: Option<String>,
    pub(crate) rules: Exercised,
}

/// The error describes the violation.
pub(crate) type Verdict = Result<(), String>;

impl Oracle {
    /// `least` and `most`: the shortest and the longest times that the cluster can ever have.
    pub(crate) fn new(
        hosts: usize,
        unborn: &ClusterState,
        (least, most): &(Timing, Timing),
        clocks_jump: bool,
    ) -> Self {
        Self {
            intervals: intervals::Intervals::new(hosts),
            leaders: one_leader::OneLeader::default(),
            votes: one_vote::OneVote::new(hosts),
            committed: committed::Committed::default(),
            claimed: claimed::Claimed::default(),
            permits: permit::Permits::new(hosts),
            leases: leases::Leases::new(hosts),
            promises: promises::Promises::new(hosts),
            released: released::Released::new(hosts),
            epochs: epochs::Epochs::new(hosts),
            adjacent: adjacent::Adjacent::default(),
            choice: choice::Choice::new(hosts),
            refreshes: refresh::Refreshes::new(hosts),
            stopped: liveness::Stopped::new(hosts),
            handovers: liveness::Handovers::new(hosts, least),
            cut_off: cut_off::CutOff::new(hosts, least),
            in_turn: in_turn::InTurn::new(hosts, unborn.policy.hold_off),
            sharing: sharing::Sharing::new(unborn),
            record: record::Recorded::default(),
            waiting: vec![None; hosts],
            wiped: vec![None; hosts],
            had_lease: false,
            lease: most.lease,
            slot: unborn.timing.slot,
            margin: least.promote_margin(),
            demotes: vec![false; hosts],
            clocks_jump,
            violation: None,
            rules: Exercised::default(),
        }
    }

    /// Letting go has failed, and an alarm reported it: the protocol promises nothing more for this
    /// effect.
    pub(crate) fn excuse(&mut self, host: HostId) {
        self.intervals.excuse(host);
    }

    pub(crate) fn has_given_up(&self, host: HostId) -> bool {
        self.intervals.has_given_up(host)
    }

    pub(crate) fn only_effect(&self) -> Option<(HostId, Epoch)> {
        self.intervals.only()
    }

    /// An operator has ended a hold-off.
    pub(crate) fn clears(&mut self) {
        self.in_turn.begin_anew();
    }

    /// An operator defines other roles.
    pub(crate) fn defines_roles(&mut self, rules: &[RoleRule]) {
        self.sharing.defines(rules);
    }

    /// The hooks of this host got `epoch` in an earlier cluster.
    pub(crate) fn knows_epoch(&mut self, host: HostId, epoch: Epoch) {
        self.epochs.knows(host, epoch);
    }

    pub(crate) fn promotions(&self) -> u64 {
        self.intervals.promotions
    }

    pub(crate) fn excuses(&self) -> u64 {
        self.intervals.excuses
    }

    pub(crate) fn longest_without(&self) -> Instant {
        self.intervals.longest_without
    }

    pub(crate) fn end_of_safety(&mut self, now: Instant) {
        self.intervals.end_of_safety(now);
    }

    pub(crate) fn newest_committed(&self) -> Version {
        self.committed.newest()
    }

    pub(crate) fn last_leader(&self) -> Option<HostId> {
        self.leaders.last
    }

    fn take(&mut self, verdict: Verdict) {
        if let Err(text) = verdict {
            self.fail(text);
        }
    }

    pub(crate) fn fail(&mut self, text: String) {
        self.violation.get_or_insert(text);
    }
}
