//! The output of a node, in the right order relative to its writes. An [`Outbox`] holds back each
//! effect until the hard state that it depends on is durable, so the shell cannot send too early
//! (PROTOCOL.md 3, "durable before dependent").

use std::collections::VecDeque;
use std::fmt;

use crate::cluster_state::Cause;
use crate::command::Answer;
use crate::executor_messages::Permit;
use crate::hard_state::{HardState, Write};
use crate::id::{Epoch, NodeId};
use crate::message::Envelope;
#[cfg(feature = "model")]
use crate::moment::Passed;
use crate::moment::{Moment, Span};
use crate::note::Note;
use crate::role::RoleName;

/// An action for the shell.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Effect {
    Send {
        to: NodeId,
        envelope: Envelope,
    },
    /// An order to the executor.
    Act(Act),
    /// The answer to a command that was accepted earlier.
    Answer {
        /// The id that was given with the command.
        id: u64,
        answer: Answer,
    },
    /// An event for the log.
    Note(Note),
    /// The node has left in order after [`crate::Command::Leave`], so the elector may end.
    Left,
}

/// An order to the executor.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Act {
    Promote {
        permit: Permit,
        cause: Cause,
        /// The previous boss, if the history contains one.
        previous: Option<NodeId>,
    },
    /// The lease was extended.
    Extend {
        epoch: Epoch,
        /// The new end of the permit.
        until: Moment,
    },
    /// Begin a planned demote.
    Demote { epoch: Epoch, reason: Reason },
    /// Begin an urgent demote.
    Revoke { epoch: Epoch, reason: Reason },
    /// Another node is boss.
    Follow { boss: NodeId, epoch: Epoch },
    /// This node has the role until this moment. The executor ends it by itself then, within `fence`.
    TakeRole { role: RoleName, epoch: Epoch, until: Moment, fence: Span },
    /// It keeps the role of this epoch until this later moment.
    KeepRole { epoch: Epoch, until: Moment, fence: Span },
    /// It gives the role up at once.
    DropRole { epoch: Epoch },
}

/// Why a boss gives up, or a leader steps down.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Reason {
    /// An operator asked the boss to resign.
    Resigned,
    /// An operator chose another boss.
    Switchover,
    /// A better node has been healthy for the failback delay.
    Failback,
    /// The node is drained, held off, or not ready.
    Ineligible,
    /// There is a better node, and no hook has run yet.
    BetterNode,
    /// H3 to H5: its checks fail, or have no result yet.
    Unhealthy,
    PromoteFailed,
    /// The executor's permit ended while the lease was live.
    PermitOver,
    /// The daemon stops.
    Leaving,
    DiskRefused,
    /// K3: a write does not return.
    DiskHangs,
    /// The demote hooks and the escalation have failed (X7).
    LettingGoFailed,
    /// No effect is active, but the marker cannot say so (X5).
    NotRecorded,
    /// L2: the lease is over.
    LeaseOver,
    /// L2: no quorum acknowledged a heartbeat within P.
    NoLease,
    /// Another node leads in a higher term.
    HigherTerm,
    /// N11: it cannot be boss, and only its promise in the record keeps the other server out.
    GivesWay,
}

/// The output of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Ready {
    /// Carry them out in this order.
    pub effects: Vec<Effect>,
    /// Make this durable. At most one write is outstanding.
    pub write: Option<Write>,
}

/// How many effects may wait for a disk that hangs. Beyond this the oldest message is dropped,
/// which the protocol tolerates. Fifteen voters exchange only a few messages per attempt.
const MOST_WAITING: usize = 1024;

/// Effects, and the writes that they wait for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Outbox {
    /// Counts the changes of the hard state.
    generation: u64,
    /// The last generation that the shell was given to write.
    submitted: u64,
    /// The last generation that is on disk.
    durable: u64,
    in_flight: Option<HardState>,
    now: Vec<Effect>,
    waiting: VecDeque<(u64, Effect)>,
}

impl Outbox {
    pub(crate) fn changed(&mut self) -> u64 {
        self.generation += 1;
        self.generation
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    pub(crate) fn is_durable(&self, generation: u64) -> bool {
        generation <= self.durable
    }

    /// Returns whether a change is not on disk yet.
    pub(crate) fn is_outstanding(&self) -> bool {
        self.durable < self.generation
    }

    pub(crate) fn push(&mut self, after: u64, effect: Effect) {
        if self.is_durable(after) {
            self.now.push(effect);
        } else {
            self.waiting.push_back((after, effect));
            if self.waiting.len() > MOST_WAITING
                && let Some(oldest) =
                    self.waiting.iter().position(|(_, e)| matches!(e, Effect::Send { .. }))
            {
                self.waiting.remove(oldest);
            }
        }
    }

    pub(crate) fn take(&mut self, hard: &HardState) -> Ready {
        let write = if self.in_flight.is_none() && self.submitted < self.generation {
            self.submitted = self.generation;
            self.in_flight = Some(hard.clone());
            Some(Write { generation: self.generation, hard: hard.clone() })
        } else {
            None
        };
        Ready { effects: std::mem::take(&mut self.now), write }
    }

    /// Releases the effects that waited for this write, and returns the state that is durable.
    pub(crate) fn written(&mut self, generation: u64) -> Option<HardState> {
        if generation != self.submitted {
            return None;
        }
        let hard = self.in_flight.take()?;
        self.durable = generation;
        let (free, waiting): (VecDeque<_>, VecDeque<_>) =
            std::mem::take(&mut self.waiting).into_iter().partition(|(g, _)| *g <= generation);
        self.waiting = waiting;
        self.now.extend(free.into_iter().map(|(_, effect)| effect));
        Some(hard)
    }

    /// Drops all changes since the last durable write, and the effects that waited for them. Returns
    /// the commands whose answers are among these, or `None` if this was not the present write.
    pub(crate) fn refused(&mut self, generation: u64) -> Option<Vec<u64>> {
        if generation != self.submitted || self.in_flight.take().is_none() {
            return None;
        }
        self.durable = self.generation;
        self.submitted = self.generation;
        let dropped = std::mem::take(&mut self.waiting).into_iter();
        let unanswered = dropped.filter_map(|(_, effect)| match effect {
            Effect::Answer { id, .. } => Some(id),
            _ => None,
        });
        Some(unanswered.collect())
    }
}

#[cfg(feature = "model")]
impl Outbox {
    /// Makes every moment `passed` earlier.
    pub(crate) fn shift(&mut self, passed: Passed) {
        let Self { generation: _, submitted: _, durable: _, in_flight: _, now, waiting } = self;
        let waiting = waiting.iter_mut().map(|(_, effect)| effect);
        now.iter_mut().chain(waiting).for_each(|effect| effect.shift(passed));
    }

    /// Renumbers the generations from the durable one, and returns its old number.
    pub(crate) fn count_from_durable(&mut self) -> u64 {
        let base = self.durable;
        self.generation -= base;
        self.submitted = self.submitted.saturating_sub(base);
        self.durable = 0;
        for (generation, _) in &mut self.waiting {
            *generation = generation.saturating_sub(base);
        }
        base
    }
}

#[cfg(feature = "model")]
impl Effect {
    fn shift(&mut self, passed: Passed) {
        match self {
            Self::Act(act) => act.shift(passed),
            // Messages and notes contain spans, but no moments.
            Self::Send { .. } | Self::Answer { .. } | Self::Note(_) | Self::Left => {}
        }
    }
}

#[cfg(feature = "model")]
impl Act {
    /// Makes every moment `passed` earlier.
    pub fn shift(&mut self, passed: Passed) {
        match self {
            Self::Promote { permit, cause: _, previous: _ } => permit.shift(passed),
            Self::Extend { epoch: _, until }
            | Self::TakeRole { role: _, epoch: _, until, fence: _ }
            | Self::KeepRole { epoch: _, until, fence: _ } => *until = until.before(passed),
            Self::Demote { epoch: _, reason: _ }
            | Self::Revoke { epoch: _, reason: _ }
            | Self::Follow { boss: _, epoch: _ }
            | Self::DropRole { epoch: _ } => {}
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Resigned => "resigned",
            Self::Switchover => "switchover",
            Self::Failback => "failback",
            Self::Ineligible => "not eligible",
            Self::BetterNode => "a better node is there",
            Self::Unhealthy => "not healthy",
            Self::PromoteFailed => "promote failed",
            Self::PermitOver => "permit over",
            Self::Leaving => "leaving",
            Self::DiskRefused => "the disk refuses writes",
            Self::DiskHangs => "its disk does not answer",
            Self::LettingGoFailed => "demote failed",
            Self::NotRecorded => "the end of its job cannot be recorded",
            Self::LeaseOver => "lease over",
            Self::NoLease => "no quorum acknowledged in time",
            Self::GivesWay => {
                "it cannot be boss, and gives way to the server that it does not hear"
            }
            Self::HigherTerm => "another node leads a higher term",
        })
    }
}
