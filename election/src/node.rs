//! The node: each input enters through a `handle_*` method (`input`, `executor_reports`), and each
//! output leaves through [`Node::ready`]. This file holds the state of a node and how it starts. Each
//! other concern has its own file.

use std::collections::{BTreeMap, BTreeSet};

use crate::boss::Phase;
use crate::candidate::{Candidate, PreCandidate};
use crate::executor_reports::ExecutorView;
use crate::follower::{Campaign, LeaderPhase};
use crate::founding::Doubts;
use crate::handover::Trial;
use crate::hard_state::HardState;
use crate::hearing::Listed;
use crate::hung_disk::WriteTimes;
use crate::id::{ClusterId, Epoch, Incarnation, NodeId, Term};
use crate::jitter::Jitter;
use crate::leader::Leader;
use crate::lease::{Lease, Promise};
use crate::message::Facts;
use crate::moment::{Moment, Span};
#[cfg(feature = "mutants")]
use crate::mutant::Mutant;
use crate::mutant::Sabotage;
use crate::own_role::OwnRole;
use crate::ready::Outbox;
use crate::record::RecordNews;
use crate::released::Released;

/// What a node knows when it starts: the input of [`Node::start`].
#[derive(Clone, Debug)]
pub struct InitialState {
    pub me: NodeId,
    pub incarnation: Incarnation,
    pub cluster: ClusterId,
    /// The content of the state directory.
    pub hard: HardState,
    /// The lowest first term of an unborn cluster: the wall clock's seconds, so that epochs grow
    /// even across a cluster that was wiped.
    pub first_term: Term,
    /// The last epoch that the executor knows, from its report "idle" (X5).
    pub last_epoch: Epoch,
    /// X7: effects of that epoch may still be active, because a demote has failed. The node votes,
    /// but does not become boss before the executor has said "idle".
    pub stuck: bool,
    /// Whether the node's hooks are in order.
    pub ready: bool,
    /// The seed of the jitter.
    pub seed: u64,
}

/// The node's standing in its term, with the state that belongs to it. Status shows it as
/// [`Standing`](crate::Standing). Operators use the word "role" for something else.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Mode {
    Follower,
    PreCandidate(PreCandidate),
    Candidate(Candidate),
    Leader(Box<Leader>),
}

/// A peer whose Hello was accepted.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Peer {
    pub incarnation: Incarnation,
    pub connected: bool,
}

/// The election's state machine of one node. It does no IO and reads no clock: the caller, called
/// the shell, provides time, messages and results.
///
/// # Methods
///
/// * [`Node::start`] creates a node from the content of its state directory.
/// * Seven methods configure it: [`Node::take_roles`] lets it have a role,
///   [`Node::wait_for_others`] delays its first campaign, [`Node::set_founds`] allows or forbids
///   it to found a cluster, [`Node::set_outdated`] says that its state is from a backup,
///   [`Node::found_anew_after`] how long it then waits for others,
///   [`Node::follow_only`] that it is no member, and [`Node::warn_of_disks`] whose next write may fail.
/// * `handle_*` methods take an input: a message, the passing of time, a new or lost connection, a
///   report of the executor, the result of a write, or a command. Read both clocks after the input
///   was received, and pass them as `now`.
/// * [`Node::ready`] returns the output: effects to carry out, and at most one write.
/// * [`Node::wake`] returns how long the node can wait for the next [`Node::handle_timeout`].
/// * The features `model` and `mutants` add methods for tests.
/// * All other methods only read, for example [`Node::snapshot`] and [`Node::preview`].
///
/// # Order of calls
///
/// 1. Pass one input to its `handle_*` method.
/// 2. Call [`Node::ready`]. Carry out its effects in their order, and start its write if there is
///    one.
/// 3. Arm a timer with [`Node::wake`], and wait for the next input. The result of the write is an
///    input too: pass it to [`Node::handle_written`]. Other inputs may come first.
///
/// The node itself holds back each effect that depends on a write until that write is durable.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    pub(crate) me: NodeId,
    pub(crate) incarnation: Incarnation,
    pub(crate) cluster: ClusterId,
    pub(crate) hard: HardState,
    /// The state that is on disk.
    pub(crate) durable: HardState,
    pub(crate) outbox: Outbox,
    /// The generation that made the present term and `promise_hiwater` durable. Heartbeats and
    /// their replies depend on nothing else.
    pub(crate) term_generation: u64,
    pub(crate) promise: Promise,
    /// V2: this node's own lease while it is not released, in any standing.
    pub(crate) own_lease: Option<Lease>,
    pub(crate) standing: Mode,
    pub(crate) leader: Option<NodeId>,
    pub(crate) phase: Phase,
    pub(crate) executor: ExecutorView,
    /// X6: what this node may report as released.
    pub(crate) own_released: Option<Released>,
    pub(crate) released: BTreeMap<(NodeId, Incarnation), Released>,
    pub(crate) peers: BTreeMap<NodeId, Peer>,
    /// Peers that have stopped in order and have not connected since.
    pub(crate) stopped: BTreeSet<NodeId>,
    pub(crate) record: RecordNews,
    /// The last ignored incarnation of each member, and whether it was ignored for its term.
    pub(crate) complaints: BTreeMap<NodeId, (Incarnation, bool)>,
    pub(crate) hold_off_ends: BTreeMap<NodeId, (u64, Moment)>,
    pub(crate) campaign: Campaign,
    /// Nodes that this node told to take over and has not heard leading since.
    pub(crate) trials: BTreeMap<NodeId, Trial>,
    pub(crate) highest_term: Term,
    pub(crate) first_term: Term,
    pub(crate) facts: Facts,
    /// K2: the members whose disk is likely to refuse the next write.
    pub(crate) full_disks: BTreeSet<NodeId>,
    pub(crate) leaving: bool,
    pub(crate) left: bool,
    pub(crate) doubts: Doubts,
    pub(crate) listed: Listed,
    pub(crate) retry_write_at: Option<Moment>,
    pub(crate) writes: WriteTimes,
    pub(crate) followed: Option<(NodeId, Epoch)>,
    pub(crate) leader_phase: Option<LeaderPhase>,
    pub(crate) role: OwnRole,
    pub(crate) jitter: Jitter,
    pub(crate) sabotage: Sabotage,
}

impl Node {
    /// Delays the first campaign of a node that could found a cluster alone. If its state directory was
    /// lost, its file may lack voters that were added later. They connect within this time.
    pub fn wait_for_others(&mut self, until: Moment) {
        let state = &self.hard.state;
        if state.is_unborn() && state.members.quorum() == 1 {
            self.campaign.not_before = self.campaign.not_before.latest(until);
        }
    }

    /// S1: a node always starts as a follower. It withholds its vote for the longest promise that
    /// it may have made.
    pub fn start(now: Moment, initial: InitialState) -> Self {
        let InitialState {
            me,
            incarnation,
            cluster,
            hard,
            first_term,
            last_epoch,
            stuck,
            ready,
            seed,
        } = initial;
        let silence = hard.promise_hiwater.max(hard.state.timing.promise());
        let claimed = hard.state.claim.held_by(&me, incarnation).map(|held| held.epoch);
        let last = last_epoch.max(claimed.unwrap_or_default());
        let mut node = Self {
            incarnation,
            cluster,
            durable: hard.clone(),
            outbox: Outbox::default(),
            term_generation: 0,
            promise: Promise { until: now.plus(silence), to: None, term: hard.term },
            own_lease: None,
            standing: Mode::Follower,
            leader: None,
            phase: if stuck { Phase::Fencing } else { Phase::Idle },
            executor: ExecutorView { sent: last, idle: last, stuck },
            own_released: (!stuck).then_some(Released {
                epoch: last,
                term: hard.term,
                confirmed: false,
            }),
            released: BTreeMap::new(),
            peers: BTreeMap::new(),
            stopped: BTreeSet::new(),
            record: RecordNews::default(),
            complaints: BTreeMap::new(),
            hold_off_ends: BTreeMap::new(),
            campaign: Campaign {
                failures: 0,
                votes: 0,
                jitter: Span::ZERO,
                not_before: now,
                // An answer to an attempt before the restart must not fit an attempt after it.
                attempt: seed,
                yielded: false,
                without_lease: 0,
                no_lease_until: now,
                gives_way_until: Moment::default(),
                gives_way_uncommitted: false,
                cut_off_until: now,
                answered: BTreeSet::new(),
            },
            trials: BTreeMap::new(),
            // X4, 9.13: an epoch is a term. This disk does not know it if the state directory was
            // replaced.
            highest_term: hard.term.max(Term(last.0)),
            first_term,
            facts: Facts { ready, ..Facts::default() },
            full_disks: BTreeSet::new(),
            leaving: false,
            left: false,
            doubts: Doubts::default(),
            listed: Listed::InCluster,
            retry_write_at: None,
            writes: WriteTimes::default(),
            followed: None,
            leader_phase: None,
            role: OwnRole::default(),
            jitter: Jitter::new(seed),
            sabotage: Sabotage::default(),
            me,
            hard,
        };
        node.time_hold_offs(now);
        node.try_disk_if_replaced(now);
        node
    }

    /// Breaks one rule on purpose.
    #[cfg(feature = "mutants")]
    pub fn set_mutant(&mut self, now: Moment, mutant: Option<Mutant>) {
        self.sabotage = Sabotage::of(mutant);
        if self.sabotage.is(Mutant::S1WaitsHalf) {
            self.promise.until = now.plus(self.promise.left(now).part(2));
        }
        if self.sabotage.is(Mutant::S1VotesAtOnce) && self.promise.to.is_none() {
            self.promise.until = now;
        }
        if self.sabotage.is(Mutant::X7ForgetsWhatStands) && self.executor.stuck {
            let (epoch, term) = (self.executor.idle, self.hard.term);
            self.executor.stuck = false;
            self.phase = Phase::Idle;
            self.own_released = Some(Released { epoch, term, confirmed: false });
        }
        if self.sabotage.is(Mutant::X4ReusesEpochs) {
            self.highest_term = self.hard.term;
        }
    }

    /// Returns whether the cluster knows this incarnation of this node.
    pub(crate) fn counts(&self) -> bool {
        self.hard.state.knows(&self.me, self.incarnation)
    }

    /// Enters a higher term without a vote. A candidate becomes a follower. A leader has stepped
    /// down before.
    pub(crate) fn adopt_term(&mut self, term: Term) {
        if term > self.hard.term {
            self.hard.term = term;
            self.hard.voted_for = None;
            self.term_generation = self.outbox.changed();
            self.standing = Mode::Follower;
        }
    }
}
