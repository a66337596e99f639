//! The follower: accepts a leader (A1), adopts its cluster state (A2), and campaigns when its
//! promise is over (C1).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::boss::Phase;
use crate::candidate::PreCandidate;
use crate::cluster_state::ClusterState;
use crate::id::{Epoch, NodeId, Term};
use crate::lease::Promise;
use crate::message::{Envelope, Facts, Message, VoteKind};
use crate::moment::{Moment, Span};
use crate::mutant::Mutant;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::quorum::VoteTally;
use crate::ready::{Act, Reason};
use crate::role::RolePermit;

/// What the last accepted heartbeat has said about its sender.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct LeaderPhase {
    pub(crate) leader: NodeId,
    pub(crate) term: Term,
    pub(crate) phase: Phase,
    pub(crate) epoch: Option<Epoch>,
}

/// This node's attempts at an election.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Campaign {
    /// Attempts that have failed since the last promise.
    pub failures: u32,
    /// C2: votes that this node gave, to itself too, since it last saw a boss or held a lease.
    pub votes: u32,
    /// Drawn for each attempt from the second one on.
    pub jitter: Span,
    /// No attempt begins before BOTH clocks have reached this.
    pub not_before: Moment,
    /// The number of the present attempt. Answers to earlier ones do not count (C2).
    pub attempt: u64,
    /// Whether this node has already yielded to a better candidate.
    pub yielded: bool,
    /// How often in a row this node led without a lease (L2).
    pub without_lease: u32,
    /// L2: until then this node neither campaigns nor takes over from another leader.
    pub no_lease_until: Moment,
    /// N11: until then this node does not campaign, unless it can be boss.
    pub gives_way_until: Moment,
    /// N11: that wait began with a version that was not committed.
    pub gives_way_uncommitted: bool,
    /// Fewer than a quorum answered lately. Until then no leader hands over to this node by
    /// preference.
    pub cut_off_until: Moment,
    /// The nodes that answered the present attempt, by grant or refusal.
    pub answered: BTreeSet<NodeId>,
}

impl Campaign {
    pub(crate) fn count_vote(&mut self, kind: &VoteKind) {
        if *kind == VoteKind::Normal {
            self.votes = self.votes.saturating_add(1);
        }
    }
}

/// How often the waits between attempts double at most.
pub(crate) const MOST_DOUBLINGS: u32 = 3;

impl Node {
    /// A1: accepts a heartbeat whose term is not below this node's, makes the promise, then
    /// replies.
    pub(crate) fn handle_heartbeat(
        &mut self,
        now: Moment,
        env: &Envelope,
        seq: u64,
        promise: Span,
        (phase, epoch): (Phase, Option<Epoch>),
        permit: Option<RolePermit>,
    ) {
        let votes = self.hard.state.members.has_vote(&env.from);
        let accepted = votes && self.accept_leader(now, env, promise);
        if accepted {
            self.leader_phase =
                Some(LeaderPhase { leader: env.from.clone(), term: env.term, phase, epoch });
        }
        if let Some(permit) = permit.filter(|_| accepted) {
            self.accept_permit(now, env.term, permit);
        }
        if let Some(epoch) = epoch.filter(|_| accepted && phase.has_permit()) {
            self.revoke_confirmation(env, epoch);
        }
        match (phase, epoch) {
            (Phase::Boss, Some(epoch)) if accepted => {
                self.campaign.votes = 0;
                let boss = (env.from.clone(), epoch);
                if self.followed.as_ref() != Some(&boss) {
                    self.followed = Some(boss);
                    self.act(Act::Follow { boss: env.from.clone(), epoch });
                }
            }
            (Phase::Waiting, _) if accepted && self.is_cut_off(now) => {
                // The leader could hand over to this node if a quorum answers it again. The pre-vote
                // is refused (V1) and changes nothing (P1), but it is answered.
                let proposed = self.proposed_term();
                self.send_pre_vote(now, proposed);
            }
            _ => {}
        }
        // A heartbeat that causes no promise (V5, V7) earns no lease.
        let released = accepted && self.is_released(&env.from, env.incarnation, env.term);
        if accepted && !released {
            self.record_reply(now, env.term, seq);
        }
        let reply = Message::HeartbeatReply {
            seq: (accepted && !released).then_some(seq),
            version: self.durable.state.version,
            facts: Facts {
                ready: self.could_take_over(now),
                disk_ok: self.disk_works(now),
                cut_off: self.is_cut_off(now),
                epoch: self.epoch_beyond(env.term),
                released,
                role: self.role_facts(now),
                ..self.facts
            },
        };
        self.send_after_term(env.from.clone(), reply);
    }

    /// X4, 9.13: returns an epoch that the executor knows and `term` has not reached. This happens
    /// if the state directory is younger than the executor's marker. The next term would not be
    /// above that epoch.
    pub(crate) fn epoch_beyond(&self, term: Term) -> Option<Epoch> {
        let known = self.executor.sent.max(self.executor.idle);
        (known.0 > term.0 && !self.sabotage.is(Mutant::X4ReusesEpochs)).then_some(known)
    }

    /// L2: returns whether this node led without a lease lately. It would probably get none now
    /// either.
    pub(crate) fn lacks_lease(&self, now: Moment) -> bool {
        !self.campaign.no_lease_until.over_when_both(now)
    }

    /// What the leader is told as `ready`: no reason that only this node knows prevents it from
    /// taking over.
    pub(crate) fn could_take_over(&self, now: Moment) -> bool {
        self.facts.ready
            && !self.leaving
            && self.phase == Phase::Idle
            && self.executor.is_idle()
            && !self.lacks_lease(now)
            && self.lost_version().is_none()
    }

    /// A1, A2: accepts a cluster state of a term that is not below this node's.
    pub(crate) fn handle_publish(
        &mut self,
        now: Moment,
        env: &Envelope,
        state: &Arc<ClusterState>,
    ) {
        if state.version.term != env.term {
            let (node, why) = (env.from.clone(), "its version is not of its leader's term");
            self.note(Note::Ignored { node, what: "publish", rule: "A2", why });
            return;
        }
        let mine = &self.hard.state;
        let newer = state.version > mine.version || self.sabotage.is(Mutant::A2AdoptsOlder);
        if state.members.find(&self.me).is_none() {
            if newer {
                // M6: this node neither follows the sender nor promises anything, and does not
                // campaign any more.
                if state.founding == mine.founding {
                    self.step_down_for(now, env);
                } else {
                    // M7: this node may lead some of the members that were considered lost.
                    self.leave_leadership(Reason::HigherTerm);
                }
                self.adopt_term(state.version.term);
                self.standing = Mode::Follower;
                self.leader = None;
                return self.adopt_state(now, state.clone());
            }
            if mine.members.find(&self.me).is_none() {
                // M6: this node knows it already.
                return;
            }
        }
        let promise = mine.timing.promise().max(state.timing.promise());
        // The state may be the one that gives the leader its vote.
        let votes = mine.members.has_vote(&env.from) || state.members.has_vote(&env.from);
        if votes && self.accept_leader(now, env, promise) && newer {
            self.adopt_state(now, state.clone());
        }
        let version = self.hard.state.version;
        if self.sabotage.is(Mutant::A2RepliesEarly) {
            return self.send_after_term(env.from.clone(), Message::PublishReply { version });
        }
        self.send(env.from.clone(), Message::PublishReply { version });
    }

    /// A1: adopts the leader's term and makes the promise. Returns false for a lower term.
    fn accept_leader(&mut self, now: Moment, env: &Envelope, promise: Span) -> bool {
        if env.term < self.hard.term {
            return false;
        }
        self.step_down_for(now, env);
        self.judge_interrupted_campaign(now);
        self.adopt_term(env.term);
        self.standing = Mode::Follower;
        if !self.promise.runs(now) {
            // The leader may have gone on meanwhile, and only a heartbeat tells its phase.
            self.leader_phase = None;
        }
        let promise = promise.min(crate::timing::LONGEST_PROMISE);
        if self.hard.promise_hiwater < promise {
            // The longest promise is on disk before it is made, because a restart waits for it
            // (S1).
            self.hard.promise_hiwater = promise;
            self.term_generation = self.outbox.changed();
        }
        let promise =
            if self.sabotage.is(Mutant::A1PromisesNothing) { Span::ZERO } else { promise };
        let short = self.sabotage.is(Mutant::PromiseShorterThanLease);
        let promise = if short { promise.part(2) } else { promise };
        // V5: the sender's Released may have overtaken this datagram.
        if !self.is_released(&env.from, env.incarnation, env.term) {
            let until = now.plus(promise);
            let shortens = self.sabotage.is(Mutant::A1ShortensPromise);
            self.promise = Promise {
                until: if shortens { until } else { self.promise.until.latest(until) },
                to: Some((env.from.clone(), env.incarnation)),
                term: env.term,
            };
        }
        self.campaign.failures = 0;
        self.campaign.jitter = Span::ZERO;
        self.campaign.not_before = now;
        self.campaign.gives_way_until = self.campaign.gives_way_until.earliest(now);
        self.campaign.yielded = false;
        self.trials.remove(&env.from);
        if self.leader.as_ref() != Some(&env.from) {
            self.leader = Some(env.from.clone());
            self.note(Note::Following { leader: env.from.clone(), term: env.term });
            self.announce_released(Some(&env.from));
        }
        true
    }

    /// Called when this node leads and accepts another leader. This node's lease must be over or
    /// released (9.8). If it is live, a clock is worse than rho, and the operator is told.
    fn step_down_for(&mut self, now: Moment, env: &Envelope) {
        if !matches!(self.standing, Mode::Leader(_)) {
            return;
        }
        if self.own_lease.is_some_and(|lease| lease.is_live(now)) {
            self.note(Note::LeaseViolated { by: env.from.clone(), term: env.term });
        }
        self.leave_leadership(Reason::HigherTerm);
    }

    /// A2: replaces the whole cluster state.
    pub(crate) fn adopt_state(&mut self, now: Moment, state: Arc<ClusterState>) {
        let before = std::mem::replace(&mut self.hard.state, state);
        self.outbox.changed();
        self.time_hold_offs(now);
        let me = self.hard.state.members.find(&self.me);
        let known = me.and_then(|member| member.incarnation);
        if me.is_none() && before.members.find(&self.me).is_some() {
            let founding = self.hard.state.founding.filter(|it| Some(*it) != before.founding);
            self.note(match founding {
                Some(founding) => Note::FoundedAnew { term: founding.term, is_member: false },
                None => Note::NoMember,
            });
        } else if known.is_some() && !self.counts() {
            let way_back = self.hard.state.way_back(&self.me, self.incarnation);
            self.note(Note::NotReadmitted { known, way_back });
        }
    }

    /// Times each hold-off from when this node first sees it.
    pub(crate) fn time_hold_offs(&mut self, now: Moment) {
        let state = self.hard.state.clone();
        self.hold_off_ends.retain(|node, (begun, _)| {
            state.hold_offs.get(node).is_some_and(|h| h.begun == *begun && !h.ended)
        });
        for (node, hold_off) in state.hold_offs.iter().filter(|(_, h)| !h.ended) {
            self.hold_off_ends
                .entry(node.clone())
                .or_insert((hold_off.begun, now.plus(hold_off.span)));
        }
    }

    /// C1: returns when to check again whether this node may campaign, or `None` if it never does.
    /// The slot is computed only after the promise is over: it needs a look at every member, and
    /// each heartbeat extends the promise.
    pub(crate) fn campaign_at(&self, now: Moment) -> Option<Moment> {
        let may = self.phase == Phase::Idle
            && self.executor.is_idle()
            // Its term must be durable before it asks for the next one.
            && self.outbox.is_durable(self.term_generation)
            && self.disk_works(now)
            && !self.leaving
            && self.counts()
            && self.hard.state.members.has_vote(&self.me)
            && !self.holds_back();
        if !may {
            return None;
        }
        let free = self.promise.until.latest(self.campaign.not_before);
        let free = free.latest(self.campaign.no_lease_until);
        let gives_way = self.gives_way_for(now) > Span::ZERO;
        let free = if gives_way { free.latest(self.campaign.gives_way_until) } else { free };
        let free = self.own_lease.map_or(free, |lease| free.latest(lease.until));
        if !free.over_when_both(now) {
            return Some(free);
        }
        Some(free.plus(self.slot(now)).plus(self.campaign.jitter))
    }

    /// C1: returns how long this node waits for better candidates.
    fn slot(&self, now: Moment) -> Span {
        let timing = &self.hard.state.timing;
        let rank = if self.sabotage.is(Mutant::C1IgnoresRank) { Some(0) } else { self.rank(now) };
        if let Some(rank) = rank {
            return timing.slot.times(u64::from(rank));
        }
        // The last resort: no eligible node has campaigned. These nodes start one after the other
        // too, by name.
        let place = self.hard.state.members.voting().position(|name| *name == self.me);
        let slots = self.voters() + place.unwrap_or_default();
        timing.slot.times(slots as u64).plus(timing.promise().part(2))
    }

    /// C1, P1: if the promise is over and the slot has come, asks whether this node would win an
    /// election.
    pub(crate) fn campaign_if_due(&mut self, now: Moment) {
        if self.campaign_at(now).is_none_or(|at| !at.over_when_both(now)) {
            return;
        }
        self.leader = None;
        let proposed = self.proposed_term();
        if self.sabotage.is(Mutant::P1SkipsPreVote) {
            return self.start_vote(now, proposed, VoteKind::Normal);
        }
        let mut tally = VoteTally::default();
        // The node's own pre-vote changes nothing on disk, so it counts at once.
        tally.count(&self.me, true);
        self.standing = Mode::PreCandidate(PreCandidate {
            proposed,
            tally,
            deadline: now.plus(self.hard.state.timing.attempt()),
            refusals: BTreeMap::new(),
            promises_left: BTreeMap::new(),
        });
        self.send_pre_vote(now, proposed);
    }

    /// Schedules the next attempt after a random delay, so that liveness never depends on rank.
    /// `free` is when enough of the refusing voters are free to vote.
    pub(crate) fn attempt_failed(&mut self, now: Moment, free: Moment) {
        self.standing = Mode::Follower;
        self.campaign.failures = self.campaign.failures.saturating_add(1);
        let most = 1_u64 << self.campaign.failures.min(MOST_DOUBLINGS);
        self.campaign.jitter = self.jitter.up_to(self.hard.state.timing.slot.times(most));
        self.campaign.not_before = free.latest(now);
    }

    /// Sends a pre-vote to all voters. Answers to earlier ones do not count (C2).
    fn send_pre_vote(&mut self, now: Moment, proposed: Term) {
        self.campaign.attempt = self.campaign.attempt.wrapping_add(1);
        self.campaign.answered = BTreeSet::from([self.me.clone()]);
        let (attempt, version) = (self.campaign.attempt, self.hard.state.version);
        let rank = self.rank(now).unwrap_or_else(|| u32::try_from(self.voters()).unwrap_or(0));
        self.send_to_voters(&Message::PreVote { proposed, version, attempt, rank });
    }
}
