//! An operator's command: its form on the wire, the [`Command`] for the election, and the text of
//! the answer.

use std::fmt;

use control::interface::{Done, MAX_FOR_S, MAX_REASON, Refusal, RefusalKind};
use election::{Command, CommandError, Extensions, NodeId, Settings, Snapshot, Term};
use serde::{Deserialize, Serialize};

use super::members::{self, MemberOrder};
use crate::clock::utc;
use crate::state::extensions::{decode, encode};
use crate::state::{SchemaError, SettingsDoc, document};

/// A command for the leader: the body of a frame of [`kind::COMMAND`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardedOrder {
    /// The sender's number for the command, which the [`CommandReport`] repeats.
    pub id: u64,
    pub command: ClusterCommand,
    /// The user id on the sender's host, for the log only.
    pub uid: u32,
}

impl ForwardedOrder {
    pub fn to_body(&self) -> Vec<u8> {
        let extensions = match &self.command {
            ClusterCommand::Apply { settings } => settings.extensions(),
            _ => Extensions::new(),
        };
        encode(self, &extensions)
    }

    pub fn of_body(body: &[u8]) -> Result<Self, SchemaError> {
        let (mut order, extensions): (Self, _) = decode(body)?;
        if let ClusterCommand::Apply { settings } = &mut order.command {
            settings.extend(&extensions)?;
        }
        Ok(order)
    }
}

/// An operator's command, which is also its form on the wire. New variants come last, so that the
/// numbers of the others stay, and are sent only to members that announce them. [`core_command`]
/// checks a command and makes the election's command of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterCommand {
    /// Takes a node out of service.
    Drain {
        node: String,
        /// At most [`MAX_REASON`] bytes without control characters. May be empty.
        reason: String,
        /// Drain the boss even if no other node could take over.
        force: bool,
        /// The drain ends after this many seconds: 1 to [`MAX_FOR_S`].
        for_s: Option<u64>,
    },
    /// Takes a node back into service.
    Undrain { node: String },
    /// The boss gives up; with `force` even if no other node could take over.
    Resign { force: bool },
    /// The boss hands over to a node.
    Switchover { to: String },
    /// Ends the hold-off of a node.
    Clear { node: String },
    /// No new boss is promoted. The fields are those of a drain.
    Pause { reason: String, for_s: Option<u64> },
    /// Ends a pause.
    Resume,
    /// Publishes other settings for the whole cluster.
    Apply { settings: SettingsDoc },
    /// Confirms that a host is off (V7). It is never forwarded, because only the node that the
    /// operator asks can compare it with what it receives.
    Confirm { node: String },
    /// Adds, removes or changes a member. Only for leaders that have announced
    /// [`MEMBERS`](crate::elector::peers::hello::MEMBERS).
    Member(MemberOrder),
    /// Founds the cluster anew on the node that the operator asks (M7). It is never forwarded.
    FoundAnew,
}

impl ClusterCommand {
    /// Returns whether an operator expects the effect to outlast a restart of all members.
    pub(in crate::elector) fn lasts(&self) -> bool {
        matches!(
            self,
            Self::Drain { .. }
                | Self::Pause { .. }
                | Self::Apply { .. }
                | Self::Member(_)
                | Self::FoundAnew
        )
    }
}

impl fmt::Display for ClusterCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ending = |for_s: &Option<u64>, reason: &str| {
            let length = for_s.map_or_default(|s| format!(" for {s} s"));
            if reason.is_empty() { length } else { format!("{length} ({reason})") }
        };
        match self {
            Self::Drain { node, reason, for_s, .. } => {
                write!(f, "drain of {node}{}", ending(for_s, reason))
            }
            Self::Undrain { node } => write!(f, "undrain of {node}"),
            Self::Resign { force: false } => f.write_str("resign"),
            Self::Resign { force: true } => f.write_str("forced resign"),
            Self::Switchover { to } => write!(f, "switchover to {to}"),
            Self::Clear { node } => write!(f, "clear of {node}"),
            Self::Pause { reason, for_s } => write!(f, "pause{}", ending(for_s, reason)),
            Self::Resume => f.write_str("resume"),
            Self::Apply { .. } => f.write_str("apply"),
            Self::Confirm { node } => write!(f, "confirm-dead of {node}"),
            Self::Member(order) => write!(f, "{order}"),
            Self::FoundAnew => f.write_str("force-new-cluster"),
        }
    }
}

/// The leader's answer: the body of a frame of [`kind::ANSWER`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandReport {
    /// The number of the [`ForwardedOrder`].
    pub id: u64,
    result: Result<DoneDoc, CommandRefusalDoc>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct DoneDoc {
    text: String,
    undo: Option<String>,
    epoch: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct CommandRefusalDoc {
    kind: u8,
    text: String,
}

impl CommandReport {
    pub fn new(id: u64, result: Result<Done, Refusal>) -> Self {
        let result = match result {
            Ok(Done { text, undo, epoch }) => Ok(DoneDoc { text, undo, epoch }),
            Err(Refusal { kind, text }) => Err(CommandRefusalDoc { kind: number_of(kind), text }),
        };
        Self { id, result }
    }

    pub fn outcome(self) -> Result<Done, Refusal> {
        match self.result {
            Ok(DoneDoc { text, undo, epoch }) => Ok(Done { text, undo, epoch }),
            Err(CommandRefusalDoc { kind, text }) => Err(Refusal::new(kind_of(kind), text)),
        }
    }
}

/// Checks a command, which may come from another node, and converts it to one for the election. A
/// refusal contains the text for the operator.
///
/// `wall_s` is the leader's wall clock in seconds since 1970, rounded up. Time limits count from
/// it, because the clock of the operator's host may differ.
pub fn core_command(command: &ClusterCommand, wall_s: u64) -> Result<Command, Refusal> {
    let node = existing;
    Ok(match command {
        ClusterCommand::Drain { node: name, reason, force, for_s } => {
            check_reason(reason)?;
            let until = end_of(*for_s, wall_s)?;
            let (node, reason) = (node(name)?, reason.clone());
            Command::Drain { node, until, reason, force: *force }
        }
        ClusterCommand::Undrain { node: name } => Command::Undrain { node: node(name)? },
        ClusterCommand::Pause { reason, for_s } => {
            check_reason(reason)?;
            Command::Pause { until: end_of(*for_s, wall_s)?, reason: reason.clone() }
        }
        ClusterCommand::Resume => Command::Resume,
        ClusterCommand::Apply { settings } => {
            let settings = Settings::try_from(settings.clone()).map_err(|error| {
                Refusal::new(RefusalKind::Refused, format!("these settings are refused: {error}"))
            })?;
            Command::Apply(Box::new(settings))
        }
        ClusterCommand::Clear { node: name } => Command::Clear { node: node(name)? },
        ClusterCommand::Resign { force } => Command::Resign { force: *force },
        ClusterCommand::Switchover { to } => Command::Switchover { to: node(to)? },
        ClusterCommand::Confirm { node: name } => Command::Confirm { node: node(name)? },
        ClusterCommand::FoundAnew => Command::FoundAnew { least: Term(wall_s) },
        ClusterCommand::Member(order) => members::core_command(order, wall_s)?,
    })
}

/// Checks the name of a member. An invalid name belongs to none.
pub(super) fn existing(name: &str) -> Result<NodeId, Refusal> {
    document::node(name).map_err(|_| {
        let error = CommandError::UnknownNode(NodeId::new(name));
        Refusal::new(RefusalKind::UnknownNode, error.to_string())
    })
}

/// Checks the reason of a drain or a pause. The control socket checks it as well, but the command
/// may come from another node, and the other members would reject a cluster state with an invalid
/// reason.
fn check_reason(reason: &str) -> Result<(), Refusal> {
    if reason.len() > MAX_REASON || reason.chars().any(char::is_control) {
        let text = format!("a reason has at most {MAX_REASON} bytes and no control characters");
        return Err(Refusal::new(RefusalKind::Refused, text));
    }
    Ok(())
}

fn end_of(for_s: Option<u64>, wall_s: u64) -> Result<Option<u64>, Refusal> {
    match for_s {
        Some(seconds) if !(1..=MAX_FOR_S).contains(&seconds) => {
            let text = format!("it may end after 1 to {MAX_FOR_S} seconds, not {seconds}");
            Err(Refusal::new(RefusalKind::Refused, text))
        }
        _ => Ok(for_s.map(|seconds| wall_s.saturating_add(seconds))),
    }
}

/// The answer to an accepted command. `before` is the state before it.
pub(super) fn done(command: &Command, before: &Snapshot) -> Done {
    let epoch = before.boss.as_ref().map(|(_, epoch)| epoch.0);
    let (text, undo) = match command {
        Command::Drain { node, until, .. } => {
            let effect = if before.state.members.has_vote(node) {
                "it votes, and does not become boss"
            } else {
                "it gets no role"
            };
            let text = format!("{node} is drained{}: {effect}", until_text(*until));
            (text, Some(format!("bossctl undrain {node}")))
        }
        Command::Undrain { node } => {
            let member = before.state.members.find(node);
            let was = member.is_some_and(|member| member.drained.is_some());
            (format!("{node} {} drained", no_longer(was)), None)
        }
        Command::Pause { until, .. } => (
            format!(
                "paused{}: no new boss is promoted, and a boss that loses its lease still demotes",
                until_text(*until)
            ),
            Some("bossctl resume".to_owned()),
        ),
        Command::Resume => {
            (format!("the cluster {} paused", no_longer(before.state.paused.is_some())), None)
        }
        Command::Apply(settings) => {
            let is_new = settings.timing.fence != before.state.timing.fence;
            let fence =
                if is_new { "; a new fence window applies from the next boss on" } else { "" };
            let text = format!(
                "the cluster has the timing, policy and priorities of the file{fence}. Run `bossctl \
                 reload` on each server whose file has changed"
            );
            (text, None)
        }
        Command::Clear { node } => {
            let mut held_off = before.hold_offs.iter().chain(&before.limited);
            let was = held_off.any(|(held, _)| held == node);
            (format!("{node} {} held off", no_longer(was)), None)
        }
        Command::Resign { .. } => ("the boss resigns".to_owned(), None),
        Command::Switchover { to } => (format!("the boss hands over to {to}"), None),
        Command::Confirm { node } if before.is_waited_for(node) => {
            let store = before.state.members.store();
            let but = store.map(|(tie, _)| format!(", unless it has a promise in {tie}"));
            let but = but.unwrap_or_default();
            (format!("{node} is confirmed to be off: no node waits for it any longer{but}"), None)
        }
        Command::Confirm { node } => {
            (format!("{node} is confirmed to be off; no node was waiting for it"), None)
        }
        Command::FoundAnew { .. } => (founded_anew(before), None),
        Command::Member(change) => members::done(change, &before.state.members),
        Command::SetMemberChanges(changes) => (members::allowed(*changes).to_owned(), None),
        // No `ClusterCommand` becomes one of these.
        Command::Leave | Command::SetReady(_) | Command::SetHealth(_) => (String::new(), None),
    };
    Done { text, undo, epoch }
}

/// M7: says what this node waits for, and what could let old servers found a cluster of their own.
fn founded_anew(before: &Snapshot) -> String {
    let Snapshot { me, state, .. } = before;
    let is_drained = state.members.find(me).is_some_and(|own| own.drained.is_some());
    let when = match (is_drained, state.paused.is_some()) {
        (false, false) => "when a fence window is over".to_owned(),
        (false, true) => "after `bossctl resume`".to_owned(),
        (true, false) => format!("after `bossctl undrain {me}`"),
        (true, true) => format!("after `bossctl undrain {me}` and `bossctl resume`"),
    };
    // M8: voters without a state wait only for voters.
    let unknown = if state.members.has_vote(me) {
        ""
    } else {
        " It had no vote, so the old voters would not wait for it even with empty disks: prepare them \
         as force-new-cluster in bossctl(8) says before they start."
    };
    // The record in a store and one old server are a majority of the old cluster.
    let record = before.state.members.store().map(|(tie, _)| {
        format!(
            " If the record of {tie} exists or comes back, delete it before an old server starts: \
             that server could become a second boss by it."
        )
    });
    format!(
        "{me} is the only member of the cluster now, and becomes boss {when}.{unknown}{} To add the \
         others again, see MEMBERS AND ADDRESSES in bossd(8)",
        record.unwrap_or_default()
    )
}

fn no_longer(was: bool) -> &'static str {
    if was { "is no longer" } else { "was not" }
}

fn until_text(until: Option<u64>) -> String {
    until.map_or_default(|until| format!(" until {}", utc(until)))
}

pub(super) fn refusal(error: &CommandError) -> Refusal {
    let kind = match error {
        CommandError::NotLeader(_) => RefusalKind::NoQuorum,
        CommandError::UnknownNode(_) => RefusalKind::UnknownNode,
        CommandError::NobodyEligible(_) => RefusalKind::NobodyEligible,
        CommandError::Unfit(..)
        | CommandError::AlreadyBoss(_)
        | CommandError::Paused
        | CommandError::Unsound(_)
        | CommandError::MembersStay(_)
        | CommandError::Alive(_)
        | CommandError::NeverJoined(_)
        | CommandError::NoHost(_) => RefusalKind::Refused,
        CommandError::NoBoss => RefusalKind::NotBoss,
        CommandError::TryAgain(_) => RefusalKind::TryAgain,
    };
    Refusal::new(kind, error.to_string())
}

pub(super) const KINDS: [RefusalKind; 7] = [
    RefusalKind::NotPermitted,
    RefusalKind::UnknownNode,
    RefusalKind::NotBoss,
    RefusalKind::NobodyEligible,
    RefusalKind::NoQuorum,
    RefusalKind::TryAgain,
    RefusalKind::Refused,
];

pub(super) fn number_of(kind: RefusalKind) -> u8 {
    let number = KINDS.iter().position(|known| *known == kind);
    number.and_then(|n| u8::try_from(n).ok()).unwrap_or(u8::MAX)
}

pub(super) fn kind_of(number: u8) -> RefusalKind {
    KINDS.get(usize::from(number)).copied().unwrap_or(RefusalKind::Refused)
}
