//! A read-only view of a node for status and explanations, and the time of its next wake-up.

use std::fmt;
use std::sync::Arc;

use crate::boss::{Phase, Wait};
use crate::cluster_state::{Claim, ClusterState};
use crate::eligibility::Ineligible;
use crate::fence_window::FenceWindow;
use crate::follower::LeaderPhase;
use crate::id::{Epoch, Incarnation, NodeId, Term, Version};
use crate::members::Kind;
use crate::message::Facts;
use crate::moment::{Moment, Span};
use crate::node::{Mode, Node};
use crate::preference::Criterion;

/// A node's standing in the election.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Standing {
    /// It follows a leader, or waits for one.
    Follower,
    /// It asks whether it would win.
    PreCandidate,
    /// It asks for votes.
    Candidate,
    Leader,
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        })
    }
}

/// What a node knows now. Moments are given as spans from now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Snapshot {
    pub me: NodeId,
    pub incarnation: Incarnation,
    pub standing: Standing,
    /// The leader that the node follows, or itself.
    pub leader: Option<NodeId>,
    /// The boss that this node knows, and its epoch.
    pub boss: Option<(NodeId, Epoch)>,
    /// The leader that this node follows, its epoch and its phase, while its hooks may act.
    pub acting_leader: Option<(NodeId, Epoch, Phase)>,
    /// The phase in the last heartbeat of `leader`, if it has sent one in this term and since its last silence.
    pub leader_phase: Option<Phase>,
    pub phase: Phase,
    pub term: Term,
    /// The term in which this node leads. During a refresh, `term` is a higher one that it may never win.
    pub won_term: Option<Term>,
    pub state: Arc<ClusterState>,
    /// W2: the epoch of the claim, if its node has released it or was confirmed to be off. The claim stays
    /// until a leader can become boss.
    pub released_claim: Option<Epoch>,
    /// Whether the current version is committed. `None` if this node does not lead.
    pub committed: Option<bool>,
    /// The rest of the lease, if this node leads.
    pub lease_left: Option<Span>,
    /// The rest of the node's promise.
    pub promise_left: Span,
    /// N11: for how much longer this node leaves the election to the other server.
    pub gives_way_for: Span,
    /// K2: this boss puts off changes, because its disk is full.
    pub spares_disk: bool,
    pub promise_to: Option<NodeId>,
    pub facts: Facts,
    /// Why the node cannot be boss. With [`Ineligible::Ill`] it can be if all others are ill too
    /// ([`Policy::when_all_fail`](crate::Policy::when_all_fail)).
    pub ineligible: Option<Ineligible>,
    /// Why a waiting leader does not promote.
    pub waits_for: Option<Wait>,
    /// A demote has failed and is being retried (X7).
    pub stuck: bool,
    /// The rest of each hold-off that keeps a node from being boss.
    pub hold_offs: Vec<(NodeId, Span)>,
    /// H6: for how much longer no boss hands over to these nodes, because their checks have failed
    /// again and again. They can still win an election.
    pub limited: Vec<(NodeId, Span)>,
    pub peers: Vec<PeerView>,
}

/// Another member, as this node sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerView {
    pub node: NodeId,
    /// The incarnation in its Hello.
    pub incarnation: Option<Incarnation>,
    pub connected: bool,
    /// The time since its last answer to a heartbeat. Known only to the leader.
    pub heard: Option<Span>,
    /// The facts in its last answer. Known only to the leader.
    pub facts: Option<Facts>,
    /// K1: the version that it has acknowledged in this term. Known only to the leader.
    pub accepted: Option<Version>,
    /// This leader has sent a later version.
    pub is_behind: bool,
}

impl Node {
    /// Returns what this node knows now. This copies it, so it costs much more than the methods that
    /// return a single fact.
    pub fn snapshot(&self, now: Moment) -> Snapshot {
        let (won_term, lease, waits_for) = match &self.standing {
            Mode::Follower | Mode::PreCandidate(_) | Mode::Candidate(_) => (None, None, None),
            Mode::Leader(leader) => {
                let waits = if self.phase == Phase::Waiting || self.phase == Phase::Idle {
                    self.promote_waits_for(now)
                } else {
                    None
                };
                (Some(leader.term), leader.lease, waits)
            }
        };
        let left = |of: fn(&Self, &NodeId, Moment) -> Option<Span>| -> Vec<(NodeId, Span)> {
            let nodes = self.hold_off_ends.keys();
            nodes.filter_map(|node| Some((node.clone(), of(self, node, now)?))).collect()
        };
        Snapshot {
            me: self.me.clone(),
            incarnation: self.incarnation,
            standing: self.standing(),
            leader: self.leader.clone(),
            boss: self.known_boss(now),
            acting_leader: self.acting_leader(now),
            leader_phase: self.leader_phase.as_ref().and_then(|told| {
                let is_present = told.term == self.hard.term;
                (is_present && self.leader.as_ref() == Some(&told.leader)).then_some(told.phase)
            }),
            phase: self.phase,
            term: self.hard.term,
            won_term,
            state: self.hard.state.clone(),
            released_claim: match &self.hard.state.claim {
                Claim::Held(held) => self.has_released(held).then_some(held.epoch),
                _ => None,
            },
            committed: self.committed(),
            lease_left: lease.map(|lease| lease.left(now)),
            promise_left: self.promise.left(now),
            gives_way_for: self.gives_way_for(now),
            spares_disk: self.spares_disk(now),
            promise_to: self.promise.to.as_ref().map(|(node, _)| node.clone()),
            facts: Facts { disk_ok: self.disk_works(now), ..self.facts },
            ineligible: self.ineligible(&self.me, now).or_else(|| self.unhealthy(&self.me, now)),
            waits_for,
            stuck: self.executor.stuck,
            hold_offs: left(Self::held_off),
            limited: left(Self::limited),
            peers: self.peer_views(now),
        }
    }

    pub fn standing(&self) -> Standing {
        match &self.standing {
            Mode::Follower => Standing::Follower,
            Mode::PreCandidate(_) => Standing::PreCandidate,
            Mode::Candidate(_) => Standing::Candidate,
            Mode::Leader(_) => Standing::Leader,
        }
    }

    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// Returns whether the current version is committed, or `None` if this node does not lead.
    pub fn committed(&self) -> Option<bool> {
        matches!(self.standing, Mode::Leader(_)).then(|| self.is_committed())
    }

    /// Returns whether the other node is connected.
    pub fn is_connected(&self, node: &NodeId) -> bool {
        self.peers.get(node).is_some_and(|peer| peer.connected)
    }

    /// Returns whether the other node is connected with the incarnation that the cluster knows. With another
    /// state directory, its vote does not count.
    pub fn is_connected_and_known(&self, node: &NodeId) -> bool {
        let state = &self.hard.state;
        self.peers.get(node).is_some_and(|it| it.connected && state.knows(node, it.incarnation))
    }

    /// Returns whether the node has left in order after [`crate::Command::Leave`].
    pub fn has_left(&self) -> bool {
        self.left
    }

    /// The node's term, which may not be on disk yet.
    pub fn term(&self) -> Term {
        self.hard.term
    }

    /// The node's vote in that term, which may not be on disk yet.
    pub fn voted_for(&self) -> Option<&NodeId> {
        self.hard.voted_for.as_ref()
    }

    /// The cluster state, which may not be on disk yet.
    pub fn state(&self) -> &Arc<ClusterState> {
        &self.hard.state
    }

    /// Returns the newest cluster state that no refused write can take back.
    pub fn kept_state(&self) -> &ClusterState {
        &self.durable.state
    }

    /// The end of the node's own lease while it is not released, in any standing (V2).
    pub fn unreleased_lease(&self) -> Option<Moment> {
        self.own_lease.map(|lease| lease.until)
    }

    /// The highest epoch of a permit or revoke that was sent to the executor.
    pub fn last_permit(&self) -> Epoch {
        self.executor.sent
    }

    /// Returns the boss: this node, or its leader from the end of the promote to the end of the
    /// demote.
    pub fn known_boss(&self, now: Moment) -> Option<(NodeId, Epoch)> {
        if self.phase == Phase::Boss {
            return Some((self.me.clone(), self.executor.sent));
        }
        let (leader, epoch, _) = self.acting_leader(now)?;
        self.followed.clone().filter(|followed| *followed == (leader, epoch))
    }

    /// Returns the leader while the promise to it runs and it reports a phase with a permit.
    fn acting_leader(&self, now: Moment) -> Option<(NodeId, Epoch, Phase)> {
        let LeaderPhase { leader, phase, epoch, .. } = self.leader_phase.clone()?;
        let follows = self.leader.as_ref() == Some(&leader) && self.promise.runs(now);
        (follows && phase.has_permit()).then_some((leader, epoch?, phase))
    }

    fn peer_views(&self, now: Moment) -> Vec<PeerView> {
        let others = self.hard.state.members.iter().filter(|(name, _)| **name != self.me);
        others
            .map(|(name, _)| {
                let peer = self.peers.get(name);
                let progress = match &self.standing {
                    Mode::Leader(leader) => leader.progress.get(name),
                    _ => None,
                };
                let (accepted, sent) =
                    (progress.and_then(|p| p.accepted), self.durable.state.version);
                let has_sent = matches!(&self.standing, Mode::Leader(it) if it.term == sent.term);
                PeerView {
                    node: name.clone(),
                    incarnation: peer.map(|p| p.incarnation),
                    connected: peer.is_some_and(|p| p.connected),
                    heard: progress.and_then(|p| p.heard).map(|heard| heard.elapsed(now)),
                    facts: progress.map(|p| p.facts),
                    accepted,
                    is_behind: has_sent && accepted < Some(sent),
                }
            })
            .collect()
    }

    /// Returns how long from `now` the node can wait for the next [`Node::handle_timeout`]. When
    /// the shell's timer fires, it reads both clocks again and calls that method in any case.
    pub fn wake(&self, now: Moment) -> Span {
        let mut wake = IDLE_WAKE;
        for at in self.retry_write_at.into_iter().chain(self.role_wake()) {
            wake = wake.min(at.left_until_either(now));
        }
        match &self.standing {
            Mode::Follower => {
                if let Some(at) = self.campaign_at(now) {
                    wake = wake.min(at.left_until_both(now));
                }
            }
            Mode::PreCandidate(candidate) => {
                wake = wake.min(candidate.deadline.left_until_either(now));
            }
            Mode::Candidate(candidate) => {
                if let Some(deadline) = candidate.deadline {
                    wake = wake.min(deadline.left_until_either(now));
                }
            }
            Mode::Leader(leader) => {
                let next = match &leader.refresh {
                    Some(refresh) => refresh.deadline,
                    None => Some(leader.next_heartbeat),
                };
                let lease = leader.lease.map(|lease| lease.until);
                for at in next.into_iter().chain(lease) {
                    wake = wake.min(at.left_until_either(now));
                }
                if self.phase == Phase::Waiting
                    && let FenceWindow::Open(left) = self.fence_window(now)
                {
                    wake = wake.min(left);
                }
                if let Some(left) = self.wait_of_ill_leader(now) {
                    wake = wake.min(left);
                }
            }
        }
        wake
    }
}

impl Snapshot {
    /// Returns whether the leader has released and demoted. It extends no role then (G4).
    pub fn is_leader_idle(&self) -> bool {
        if self.standing == Standing::Leader {
            return self.phase == Phase::Idle;
        }
        // A silent leader may have a successor by now.
        self.leader_phase == Some(Phase::Idle) && self.promise_left > Span::ZERO
    }

    /// Returns the voters without a number of [`Criterion::Script`], which is therefore left out. Only
    /// the leader knows them.
    pub fn unscored(&self) -> Vec<&NodeId> {
        let prefers = self.state.policy.prefer.contains(&Criterion::Script);
        if self.standing != Standing::Leader || !prefers {
            return Vec::new();
        }
        let facts = |name: &NodeId| {
            let peer = self.peers.iter().find(|peer| peer.node == *name);
            if *name == self.me { Some(self.facts) } else { peer?.facts }
        };
        let voters = self.state.members.iter().filter(|(_, member)| member.kind == Kind::Voter);
        let lacks = |name: &&NodeId| facts(name).is_some_and(|it| it.health.score.is_none());
        voters.map(|(name, _)| name).filter(lacks).collect()
    }
}

/// The longest time without a wake-up. It bounds the delay of everything that is checked only then.
const IDLE_WAKE: Span = Span::from_millis(500);
