//! Handles a [`Command`] of an operator or the shell: refuses it with a reason, carries it out, or
//! queues it for the next version. Queued commands are answered when that version is committed.

use crate::boss::Phase;
use crate::cluster_state::{HoldOffCause, Paused};
use crate::command::{Answer, Command, CommandError};
use crate::id::NodeId;
use crate::leader::Leader;
use crate::members::{Drained, Member};
use crate::moment::Moment;
use crate::node::{Mode, Node};
use crate::publish::Draft;
use crate::ready::{Effect, Reason};

/// How many commands may wait for the next version.
const MOST_COMMANDS: usize = 16;

impl Node {
    pub(crate) fn take_command(
        &mut self,
        now: Moment,
        id: u64,
        command: Command,
    ) -> Result<bool, CommandError> {
        self.require_no_wait(now, &command).inspect_err(|_| self.end_wait_for(now, &command))?;
        match command {
            Command::SetReady(ready) => self.facts.ready = ready,
            Command::SetHealth(health) => self.facts.health = health,
            Command::Leave => self.leave(now),
            Command::Confirm { node } => self.confirm(now, &node)?,
            Command::FoundAnew { least } => {
                self.found_anew(now, id, least)?;
                return Ok(false);
            }
            Command::Resign { force } => {
                self.may_resign(now, force)?;
                if let Mode::Leader(leader) = &mut self.standing {
                    leader.hold_off_me = Some(HoldOffCause::Resigned);
                }
                self.give_up(None, Reason::Resigned);
            }
            Command::Switchover { to } => {
                self.may_switch_over(now, &to)?;
                if let Mode::Leader(leader) = &mut self.standing {
                    leader.set_stay = true;
                }
                self.give_up(Some(to), Reason::Switchover);
            }
            Command::Drain { ref node, force, .. } => {
                self.may_drain(node, now, force)?;
                return self.enqueue(id, command);
            }
            Command::Undrain { ref node } | Command::Clear { ref node } => {
                self.require_leader()?;
                self.require_member(node)?;
                return self.enqueue(id, command);
            }
            Command::Apply(ref settings) => {
                self.require_leader()?;
                self.require_sound(settings)?;
                return self.enqueue(id, command);
            }
            Command::Member(ref change) => {
                self.require_leader()?;
                self.examine_change(now, change)?;
                return self.enqueue(id, command);
            }
            Command::Pause { .. } | Command::Resume | Command::SetMemberChanges(_) => {
                self.require_leader()?;
                return self.enqueue(id, command);
            }
        }
        Ok(true)
    }

    fn enqueue(&mut self, id: u64, command: Command) -> Result<bool, CommandError> {
        self.require_room()?;
        if let Mode::Leader(leader) = &mut self.standing {
            leader.commands.push_back((id, command));
        }
        Ok(false)
    }

    fn require_room(&self) -> Result<(), CommandError> {
        if self.require_leader()?.commands.len() >= MOST_COMMANDS {
            return Err(CommandError::TryAgain("too many orders wait to be written"));
        }
        Ok(())
    }

    pub(crate) fn require_leader(&self) -> Result<&Leader, CommandError> {
        match &self.standing {
            Mode::Leader(leader) => Ok(leader),
            _ => Err(CommandError::NotLeader(self.leader.clone())),
        }
    }

    pub(crate) fn require_member(&self, node: &NodeId) -> Result<&Member, CommandError> {
        let member = self.hard.state.members.find(node);
        member.ok_or_else(|| CommandError::UnknownNode(node.clone()))
    }

    /// Checks that another node can be boss. A drain that leaves none needs force. For the boss the
    /// conditions are those of a resignation, because a successor has to take over at once.
    pub(crate) fn may_drain(
        &self,
        node: &NodeId,
        now: Moment,
        force: bool,
    ) -> Result<(), CommandError> {
        self.require_leader()?;
        self.require_member(node)?;
        let acts = *node == self.me && self.phase.has_permit();
        if acts {
            self.require_running(force)?;
        }
        let other = if acts {
            self.is_replaceable(now)
        } else {
            self.eligible(now).any(|(candidate, _)| candidate != node)
        };
        if !other && !force {
            return Err(self.nobody_eligible(now));
        }
        self.require_room()
    }

    fn require_running(&self, force: bool) -> Result<(), CommandError> {
        let paused = self.hard.state.paused.is_some();
        if paused && !force { Err(CommandError::Paused) } else { Ok(()) }
    }

    pub(crate) fn may_resign(&self, now: Moment, force: bool) -> Result<(), CommandError> {
        self.require_boss()?;
        self.require_running(force)?;
        if !force && !self.is_replaceable(now) {
            return Err(self.nobody_eligible(now));
        }
        Ok(())
    }

    pub(crate) fn may_switch_over(&self, now: Moment, to: &NodeId) -> Result<(), CommandError> {
        self.require_boss()?;
        self.require_running(false)?;
        self.require_member(to)?;
        if *to == self.me {
            return Err(CommandError::AlreadyBoss(to.clone()));
        }
        match self.unfit_as_chosen(to, now) {
            Some(why) => Err(CommandError::Unfit(to.clone(), why.to_string())),
            None => Ok(()),
        }
    }

    fn require_boss(&self) -> Result<(), CommandError> {
        self.require_leader()?;
        if self.phase == Phase::Boss { Ok(()) } else { Err(CommandError::NoBoss) }
    }

    fn leave(&mut self, now: Moment) {
        self.leaving = true;
        match self.standing {
            Mode::Leader(_) if self.best_successor(now).is_none() && !self.phase.has_permit() => {
                self.release_leadership(Reason::Leaving);
            }
            Mode::Leader(_) => self.give_up(None, Reason::Leaving),
            Mode::PreCandidate(_) | Mode::Candidate(_) => {
                self.standing = Mode::Follower;
            }
            Mode::Follower => {}
        }
    }

    /// Puts the waiting commands into the next version.
    pub(crate) fn carry_out_commands(&mut self, next: &mut Draft, now: Moment) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        for (id, command) in std::mem::take(&mut leader.commands) {
            match command {
                Command::Member(change) => {
                    self.change_member(next, now, id, change);
                    continue;
                }
                Command::SetMemberChanges(changes) => next.change().member_changes = changes,
                Command::Drain { node, until, reason, .. } => {
                    let drained = Drained { until, reason };
                    next.change().members.set_drained(&node, Some(drained));
                    self.end_role_of(next, node);
                }
                Command::Undrain { node } => next.change().members.set_drained(&node, None),
                Command::Pause { until, reason } => {
                    next.change().paused = Some(Paused { until, reason });
                }
                Command::Resume => next.change().paused = None,
                Command::Apply(settings) => settings.put_into(next.change()),
                Command::Clear { node } => {
                    next.change().hold_offs.remove(&node);
                }
                Command::Resign { .. }
                | Command::Switchover { .. }
                | Command::Confirm { .. }
                | Command::FoundAnew { .. }
                | Command::Leave
                | Command::SetReady(_)
                | Command::SetHealth(_) => {}
            }
            self.answer_when_committed(id);
        }
        if let Mode::Leader(leader) = &mut self.standing {
            leader.order.take_if(|_| leader.commands.is_empty());
        }
    }

    pub(crate) fn answer_when_committed(&mut self, id: u64) {
        if let Mode::Leader(leader) = &mut self.standing {
            leader.answers.push(id);
        }
    }

    /// Answers the commands whose result is committed.
    pub(crate) fn answer_commands(&mut self) {
        let Mode::Leader(leader) = &mut self.standing else { return };
        for id in std::mem::take(&mut leader.answers) {
            self.outbox.push(0, Effect::Answer { id, answer: Answer::Done });
        }
    }
}
