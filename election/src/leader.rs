//! The leader: the state that only a leader has, and how leadership begins (E1) and ends (L2). Its
//! heartbeats and its lease are in `heartbeat`.

use std::collections::{BTreeMap, VecDeque};

use crate::boss::Phase;
use crate::cluster_state::{Cause, Claim, HoldOffCause};
use crate::command::{Answer, Command, CommandError};
use crate::fence_window::FenceWindow;
use crate::handover::Handover;
use crate::heartbeat::SentHeartbeat;
use crate::id::{Epoch, NodeId, Term, Version};
use crate::lease::{Lease, Promise};
use crate::membership::WaitingOrder;
use crate::message::Facts;
use crate::moment::Moment;
use crate::node::{Mode, Node};
use crate::note::Note;
use crate::ready::{Effect, Reason};
use crate::refresh::Refresh;
use crate::released::Released;
use crate::sharing::ToldRole;

/// The state that only a leader has.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Leader {
    /// The term that this node leads. During a refresh the term of the hard state is higher.
    pub term: Term,
    /// The clocks are read after the event that won the term.
    pub elected_at: Moment,
    /// How this node won its term.
    pub cause: Cause,
    pub votes: Vec<NodeId>,
    /// How W2 was met, for the log.
    pub fence_window_closed_by: &'static str,
    /// W2: when the predecessor's fence window is closed, as the node that handed over said.
    pub fence_window_end: Option<Moment>,
    /// No effect of this term will become active.
    pub released: bool,
    pub lease: Option<Lease>,
    /// The epoch of this node's claim.
    pub epoch: Option<Epoch>,
    pub committed: Version,
    pub progress: BTreeMap<NodeId, Progress>,
    pub sent: VecDeque<SentHeartbeat>,
    pub seq: u64,
    pub next_heartbeat: Moment,
    pub handover: Option<Handover>,
    /// A hold-off of this node, published together with the release.
    pub hold_off_me: Option<HoldOffCause>,
    pub set_stay: bool,
    pub handovers_failed: u32,
    /// No successor is sought before BOTH clocks have reached this.
    pub seek_after: Moment,
    pub better_since: Option<(NodeId, Moment)>,
    /// H6: since when this node has been boss and healthy. `None` also if that does not matter.
    pub well_since: Option<Moment>,
    pub refresh: Option<Refresh>,
    /// R1: the higher term that another member has reached.
    pub higher_term: Option<Term>,
    /// Commands that wait for the next version.
    pub commands: VecDeque<(u64, Command)>,
    pub order: Option<WaitingOrder>,
    /// Commands to answer when the present version is committed.
    pub answers: Vec<u64>,
    /// G6: when each member that got a permit has given up its role, if it hears nothing more.
    pub rights: BTreeMap<NodeId, Moment>,
    /// G3, G6: when this leader had to begin to learn again which members are there, or for how long
    /// they can act in their roles. `None` if that was its election.
    pub roles_since: Option<Moment>,
}

/// What the leader knows about another member.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Progress {
    /// L1: the heartbeats that this member acknowledged support a lease until then.
    pub supports_until: Option<Moment>,
    /// K1: the version that it acknowledged in this term.
    pub accepted: Option<Version>,
    pub facts: Facts,
    /// When it last answered a heartbeat. Only these answers carry its facts.
    pub heard: Option<Moment>,
    pub published: Option<Moment>,
    /// `None` if it has said nothing about roles.
    pub role: Option<ToldRole>,
}

impl Node {
    /// E1: begins to lead the term that this node has won.
    pub(crate) fn become_leader(
        &mut self,
        now: Moment,
        cause: Cause,
        votes: Vec<NodeId>,
        fence_window_end: Option<Moment>,
    ) {
        let term = self.hard.term;
        self.promise = Promise { until: now, to: Some((self.me.clone(), self.incarnation)), term };
        self.leader = Some(self.me.clone());
        self.phase = Phase::Waiting;
        // N11: a leader waits for nobody.
        self.campaign.gives_way_until = Moment::default();
        let what = if cause == Cause::Handover { " by handover" } else { "" };
        self.note(Note::BecameLeader { term, votes: votes.clone(), ground: what });
        self.standing = Mode::Leader(Box::new(Leader {
            term,
            elected_at: now,
            cause,
            votes,
            fence_window_closed_by: "no node had effects",
            fence_window_end,
            released: false,
            lease: None,
            epoch: None,
            committed: Version::default(),
            progress: BTreeMap::new(),
            sent: VecDeque::new(),
            seq: 0,
            next_heartbeat: now,
            handover: None,
            hold_off_me: None,
            set_stay: false,
            handovers_failed: 0,
            seek_after: now,
            better_since: None,
            well_since: None,
            refresh: None,
            higher_term: None,
            commands: VecDeque::new(),
            order: None,
            answers: Vec::new(),
            rights: BTreeMap::new(),
            roles_since: None,
        }));
        self.republish(now);
        if let FenceWindow::Open(left) = self.fence_window(now) {
            let predecessor = match &self.hard.state.claim {
                Claim::Held(held) => Some(held.node.clone()),
                Claim::Unknown | Claim::None => None,
            };
            self.note(Note::WaitingForFence { predecessor, left });
        }
    }

    /// Does everything that a leader does by itself. Called after every event.
    pub(crate) fn lead(&mut self, now: Moment) {
        self.renew_lease(now);
        if self.has_lost_its_lease(now) {
            return;
        }
        if self.is_held_up_by_disk(now) {
            return self.leave_leadership(Reason::DiskHangs);
        }
        self.commit_if_acknowledged();
        self.advance_refresh(now);
        self.heartbeat_if_due(now);
        if matches!(&self.standing, Mode::Leader(l) if l.refresh.is_none()) {
            self.advance_phase(now);
            self.advance_handover(now);
            self.publish_if_due(now);
            self.give_way_if_due(now);
        }
    }

    /// Stops leading and demotes urgently if effects are active. An unreleased lease still
    /// withholds this node's vote (V2).
    pub(crate) fn leave_leadership(&mut self, reason: Reason) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        let (term, released) = (leader.term, leader.released);
        let lost = leader.answers.drain(..).chain(leader.commands.drain(..).map(|(id, _)| id));
        let lost: Vec<u64> = lost.collect();
        let handed_over = released && reason == Reason::HigherTerm;
        self.standing = Mode::Follower;
        self.leader = None;
        for id in lost {
            let error = CommandError::TryAgain("leadership was lost on the way");
            self.outbox.push(0, Effect::Answer { id, answer: Answer::Refused(error) });
        }
        if !handed_over {
            self.note(Note::SteppedDown { term, reason });
        }
        if matches!(self.phase, Phase::Waiting | Phase::Idle)
            && self.executor.is_idle()
            && let Some(held) = self.own_claim()
        {
            // The claim was written, but no permit was sent. So no effect of it will become active.
            let epoch = self.executor.idle.max(held.epoch);
            self.own_released = Some(Released { epoch, term, confirmed: false });
        }
        self.fence(reason);
        self.announce_released(None);
    }

    /// Releases the leadership, so that the others can elect at once. No effect of this node is
    /// active.
    pub(crate) fn release_leadership(&mut self, reason: Reason) {
        let Mode::Leader(leader) = &self.standing else { return };
        let claimed = self.own_claim().map_or_default(|held| held.epoch);
        let epoch = self.executor.idle.max(claimed);
        let released = Released { epoch, term: leader.term, confirmed: false };
        self.own_released = Some(released);
        self.own_lease = None;
        let announced = self.own_claim().is_some();
        self.leave_leadership(reason);
        if !announced {
            self.send_released(released, None);
        }
    }
}
