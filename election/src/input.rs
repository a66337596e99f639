//! The inputs of a [`Node`]: a message, a connection, the time, the result of a write, or a command.
//! After each of them the node does what has become possible, and [`Node::ready`] returns the
//! output. The reports of the executor are handled in `executor_reports`.

use std::sync::Arc;

use crate::boss::Phase;
use crate::command::{Answer, Command, CommandError};
use crate::hard_state::Written;
use crate::hearing::Listed;
use crate::id::{Incarnation, NodeId};
use crate::message::{Envelope, Message};
use crate::moment::{Moment, Span};
use crate::node::{Mode, Node, Peer};
use crate::note::Note;
use crate::ready::{Effect, Ready, Reason};
use crate::released::Released;

/// How often a write is retried after the disk has refused one.
const WRITE_RETRY: Span = Span::from_secs(1);
/// One event can lead through this many standings: follower, pre-candidate, candidate, leader.
const MOST_STEPS: usize = 4;

impl Node {
    /// Handles a message. The shell has authenticated the sender.
    pub fn handle_message(&mut self, now: Moment, env: &Envelope) {
        if !self.listens_to(env) {
            return self.advance(now);
        }
        let from = &env.from;
        match &env.message {
            Message::PreVote { proposed, version, attempt, rank } => {
                self.handle_pre_vote(now, env, (*proposed, *version), *attempt, *rank);
            }
            Message::PreVoteReply { attempt, refusal, better, promise_left, .. } => {
                let (refusal, better) = (refusal.as_ref(), better.as_ref());
                self.handle_pre_vote_reply(now, from, *attempt, refusal, better, *promise_left);
            }
            Message::Vote { version, kind } => self.handle_vote(now, env, *version, kind),
            Message::VoteReply { vote, refusal } => {
                self.handle_vote_reply(env, *vote, refusal.as_ref());
            }
            Message::Heartbeat { seq, promise, phase, epoch, permit, .. } => {
                self.handle_heartbeat(now, env, *seq, *promise, (*phase, *epoch), *permit);
            }
            Message::HeartbeatReply { seq, version, facts } => {
                self.handle_heartbeat_reply(now, from, env.term, *seq, *version, *facts);
            }
            Message::Publish { state } => self.handle_publish(now, env, state),
            Message::PublishReply { version } => {
                self.handle_publish_reply(from, env.term, *version);
            }
            Message::TakeOver { version, window } => {
                self.handle_take_over(now, env, *version, *window);
            }
            Message::Released { epoch, term } => {
                let released = Released { epoch: *epoch, term: *term, confirmed: false };
                if released.term <= env.term {
                    self.record_released(now, from, env.incarnation, released, "V5");
                }
            }
            Message::Confirmed { node, incarnation, term } => {
                self.handle_confirmed(now, env, (node, *incarnation, *term));
            }
        }
        self.advance(now);
    }

    /// Does what has become due.
    pub fn handle_timeout(&mut self, now: Moment) {
        if self.retry_write_at.is_some_and(|at| at.over_when_either(now)) {
            self.retry_write_at = Some(now.plus(WRITE_RETRY));
            self.outbox.changed();
        }
        self.advance(now);
    }

    /// Handles a new connection to a peer whose Hello was accepted.
    pub fn handle_connected(&mut self, now: Moment, peer: &NodeId, incarnation: Incarnation) {
        self.peers.insert(peer.clone(), Peer { incarnation, connected: true });
        self.stopped.remove(peer);
        self.announce_released(Some(peer));
        self.send_state(peer);
        self.advance(now);
    }

    /// Handles the loss of a connection. It proves nothing about the peer (PROTOCOL.md 7), so only
    /// the status changes.
    pub fn handle_lost(&mut self, now: Moment, peer: &NodeId) {
        if self.hard.state.members.find(peer).is_none() {
            // Servers that come and go must not fill the memory.
            self.peers.remove(peer);
        } else if let Some(peer) = self.peers.get_mut(peer) {
            peer.connected = false;
        }
        self.advance(now);
    }

    /// Handles the result of a write: it is durable, or it was refused before it reached the disk.
    pub fn handle_written(&mut self, now: Moment, written: Written) {
        self.writes.end(now);
        if written.durable {
            if let Some(hard) = self.outbox.written(written.generation) {
                let before = std::mem::replace(&mut self.durable, hard);
                self.leave_winner_time(now, &before);
                self.retry_write_at = None;
                if !self.facts.disk_ok {
                    self.facts.disk_ok = true;
                    self.note(Note::DiskRecovered);
                }
            }
        } else if self.listed == Listed::InOwnCopy {
            // No vote depends on this state, so the node goes on with it, and writes it later.
            if let Some(hard) = self.outbox.written(written.generation) {
                self.durable = hard;
                self.retry_write(now);
            }
        } else if let Some(unanswered) = self.outbox.refused(written.generation) {
            self.undo_refused_write(now, unanswered);
        }
        self.advance(now);
    }

    /// Handles a command of an operator or the shell. Returns `Ok(true)` if it is done, and
    /// `Ok(false)` if the answer follows as an [`Effect::Answer`](crate::Effect::Answer) with this
    /// `id`.
    pub fn handle_command(
        &mut self,
        now: Moment,
        id: u64,
        command: Command,
    ) -> Result<bool, CommandError> {
        let answer = self.take_command(now, id, command);
        self.advance(now);
        answer
    }

    /// Returns the effects that may be carried out, and the next write.
    pub fn ready(&mut self) -> Ready {
        self.outbox.take(&self.hard)
    }

    /// Does whatever has become possible or due. Called at the end of every event.
    pub(crate) fn advance(&mut self, now: Moment) {
        for _ in 0..MOST_STEPS {
            let before = std::mem::discriminant(&self.standing);
            match &self.standing {
                Mode::Follower => self.campaign_if_due(now),
                Mode::PreCandidate(_) => self.advance_pre_candidate(now),
                Mode::Candidate(_) => self.advance_candidate(now),
                Mode::Leader(_) => self.lead(now),
            }
            if before == std::mem::discriminant(&self.standing) {
                break;
            }
        }
        self.advance_role(now);
        // Messages to the successor wait for the writes. If the disk refuses a write, they are
        // dropped.
        let is_done = matches!(self.standing, Mode::Follower)
            && self.phase == Phase::Idle
            && self.role.may_leave()
            && !self.outbox.is_outstanding();
        if self.leaving && !self.left && is_done {
            self.left = true;
            self.outbox.push(0, Effect::Left);
        }
        self.time_write(now);
        self.check_invariants(now);
    }

    /// Handles a start at which the disk has refused to write the stored state again. That state may exist
    /// only in memory, so the node must not repeat its vote before a write has succeeded.
    pub fn handle_unconfirmed_state(&mut self, now: Moment) {
        self.retry_write(now);
    }

    /// Plans the next attempt after a write that the disk has refused.
    fn retry_write(&mut self, now: Moment) {
        self.retry_write_at = Some(now.plus(WRITE_RETRY));
        if std::mem::replace(&mut self.facts.disk_ok, false) {
            self.note(Note::DiskRefused);
        }
    }

    /// Takes back the changes of a write that the disk has refused. `unanswered` are the commands
    /// whose answers waited for it.
    fn undo_refused_write(&mut self, now: Moment, mut unanswered: Vec<u64>) {
        if let Mode::Leader(leader) = &mut self.standing
            && !Arc::ptr_eq(&self.hard.state, &self.durable.state)
        {
            // Their changes were in the version that is taken back.
            unanswered.append(&mut leader.answers);
        }
        self.hard = self.durable.clone();
        self.term_generation = self.outbox.generation();
        self.retry_write(now);
        for id in unanswered {
            let error = CommandError::TryAgain(
                "the state directory refused to write the change, so that server cannot lead: repair its disk",
            );
            self.outbox.push(0, Effect::Answer { id, answer: Answer::Refused(error) });
        }
        let durable = self.hard.term;
        match &mut self.standing {
            Mode::Leader(leader) => {
                // An earlier attempt of the refresh may already be durable. Its term still has to
                // be won.
                leader.refresh = None;
                // M5: an incarnation that only the refused list knew may have answered.
                leader.progress.clear();
                if self.hard.state.has_roles() {
                    // G3: no member is lost because of that. What permits have named is in `rights`.
                    leader.roles_since = Some(now);
                }
                if durable > leader.term {
                    leader.higher_term = leader.higher_term.max(Some(durable));
                }
                self.give_up(None, Reason::DiskRefused);
            }
            Mode::PreCandidate(_) | Mode::Candidate(_) => {
                self.standing = Mode::Follower;
            }
            Mode::Follower => {}
        }
    }
}
