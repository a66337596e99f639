//! Operators' commands. The leader carries them out. Any other node forwards them to the leader
//! over the peer connections, and the answer returns the same way.

#[cfg(test)]
mod first_release;
pub(super) mod members;
mod old_voters;
mod order;
mod preview;
mod warnings;

use std::collections::BTreeMap;

use control::interface::{Done, Refusal, RefusalKind};
use control::preview::Preview;
use election::{Answer, Command, CommandError, Node, NodeId};
use tokio::sync::oneshot;
use tracing::{debug, info};

pub use members::MemberOrder;
pub use order::{ClusterCommand, CommandReport, ForwardedOrder, core_command};
pub use preview::Foreseen;
pub(super) use warnings::MemberWarnings;

use self::members::store_conflicts::useless_store;
use self::members::{conflict, too_old};
use self::old_voters::needs_upgrade;
use self::order::{done, refusal};
use super::control::{ControlRequest, Request};
use super::peers::wire::kind;
use super::peers::{Frame, Peers};
use crate::clock;
use crate::state::extensions::to_bytes;

/// The number of commands that can be in progress. Operators give one at a time.
const UNDER_WAY: usize = 64;

type DoneSender = oneshot::Sender<Result<Done, Refusal>>;

/// A command in progress, with the receiver of its answer.
enum PendingCommand {
    /// A client of this node's control socket waits for this node's core.
    Here { reply: DoneSender, done: Done },
    /// Another node, which forwarded the command, waits for this node's core.
    Peer { node: String, id: u64, done: Done },
    /// A client of this node's control socket waits for the answer of this leader.
    Leader { reply: DoneSender, leader: NodeId },
    /// A client of this node's control socket waits for a preview from this leader.
    Preview { reply: oneshot::Sender<Result<Preview, Refusal>>, leader: NodeId },
    /// Nothing waits: the command ended a drain or a pause whose time was over.
    Internal,
}

/// The commands in progress.
pub(super) struct Forwards {
    next: u64,
    waiting: BTreeMap<u64, PendingCommand>,
}

impl Forwards {
    /// Ids begin near `first`, which differs from process to process, so that an answer to a
    /// command of an earlier process does not match a new one.
    pub(super) fn new(first: u64) -> Self {
        // Halved, to leave room for counting. The id 0 is never used.
        Self { next: first / 2, waiting: BTreeMap::new() }
    }

    /// Handles a request from this node's control socket.
    #[inline(never)]
    pub(super) fn take(
        &mut self,
        request: Request,
        node: &mut Node,
        peers: &Peers,
        warnings: &MemberWarnings,
    ) {
        let ControlRequest { command, by, reply } = match request {
            Request::Change(change) => change,
            Request::Preview(preview) => return self.take_preview(preview, node, peers, warnings),
            // The driver sends messages itself, because they need no leader.
            Request::Say(_) => return,
        };
        self.remove_abandoned();
        if reply.is_closed() {
            return;
        }
        match self.carry_out(&command, node, peers, warnings) {
            CommandOutcome::Answered(result) => {
                let _ = reply.send(result);
            }
            CommandOutcome::Later { id, done } => {
                self.waiting.insert(id, PendingCommand::Here { reply, done });
            }
            CommandOutcome::NotLeader(Some(leader)) => {
                if matches!(command, ClusterCommand::Member(_))
                    && let Some(refusal) = too_old(&leader, peers.features(leader.as_str()))
                {
                    let _ = reply.send(Err(refusal));
                    return;
                }
                self.next += 1;
                let order = ForwardedOrder { id: self.next, command, uid: by.uid };
                let frame = Frame::new(kind::COMMAND, order.to_body());
                // If it cannot be sent, the client runs into its own timeout.
                if peers.send(leader.as_str(), &frame).is_ok() {
                    self.waiting.insert(order.id, PendingCommand::Leader { reply, leader });
                }
            }
            CommandOutcome::NotLeader(leader) => {
                let _ = reply.send(Err(refusal(&CommandError::NotLeader(leader))));
            }
        }
    }

    /// Passes on the core's answer to a command that it accepted earlier.
    pub(super) fn answer(&mut self, id: u64, answer: Answer, peers: &Peers) {
        let Some(waiting) = self.waiting.remove(&id) else { return };
        let result = |done: Done| match answer {
            Answer::Done => Ok(done),
            Answer::Refused(error) => Err(refusal(&error)),
        };
        match waiting {
            PendingCommand::Here { reply, done } => {
                let _ = reply.send(result(done));
            }
            PendingCommand::Peer { node, id, done } => report(peers, &node, id, result(done)),
            PendingCommand::Leader { .. }
            | PendingCommand::Preview { .. }
            | PendingCommand::Internal => {}
        }
    }

    /// Answers all clients that wait for a node whose connection was lost.
    pub(super) fn lost(&mut self, peer: &NodeId) {
        let theirs = |waiting: &PendingCommand| {
            let (PendingCommand::Leader { leader, .. } | PendingCommand::Preview { leader, .. }) =
                waiting
            else {
                return false;
            };
            leader == peer
        };
        let ids = self.waiting.iter().filter(|(_, waiting)| theirs(waiting)).map(|(id, _)| *id);
        for id in ids.collect::<Vec<_>>() {
            let refusal = |text| Refusal::new(RefusalKind::TryAgain, text);
            match self.waiting.remove(&id) {
                Some(PendingCommand::Leader { reply, .. }) => {
                    let _ = reply.send(Err(refusal(format!(
                        "the leader {peer} was lost before it answered: the command may have \
                         been carried out. Check the status, then try again"
                    ))));
                }
                Some(PendingCommand::Preview { reply, .. }) => {
                    let text = format!("the leader {peer} was lost before it answered: try again");
                    let _ = reply.send(Err(refusal(text)));
                }
                _ => {}
            }
        }
    }

    /// Returns whether this node's core has an unanswered command.
    pub(super) fn is_waiting_for_core(&self) -> bool {
        let here = |waiting: &PendingCommand| {
            !matches!(waiting, PendingCommand::Leader { .. } | PendingCommand::Preview { .. })
        };
        self.waiting.values().any(here)
    }

    /// Gives a command of this node itself to its core. Returns whether the core accepted it.
    pub(super) fn command(&mut self, command: Command, node: &mut Node) -> bool {
        self.next += 1;
        match node.handle_command(clock::now(), self.next, command) {
            Ok(true) => true,
            Ok(false) => {
                self.waiting.insert(self.next, PendingCommand::Internal);
                true
            }
            Err(error) => {
                debug!("command refused: {error}");
                false
            }
        }
    }

    /// Carries out a command that another node forwarded.
    pub(super) fn take_order(
        &mut self,
        peer: &str,
        order: ForwardedOrder,
        node: &mut Node,
        peers: &Peers,
        warnings: &MemberWarnings,
    ) {
        let ForwardedOrder { id, command, uid } = order;
        self.remove_abandoned();
        info!("{peer} forwards a command of its uid {uid}: {command}");
        if matches!(command, ClusterCommand::Confirm { .. } | ClusterCommand::FoundAnew) {
            // Only the node that the operator asks can compare what he says with what it receives.
            let text = "this command cannot be forwarded to another node";
            return report(peers, peer, id, Err(Refusal::new(RefusalKind::Refused, text)));
        }
        match self.carry_out(&command, node, peers, warnings) {
            CommandOutcome::Answered(result) => report(peers, peer, id, result),
            CommandOutcome::Later { id: own, done } => {
                self.waiting.insert(own, PendingCommand::Peer { node: peer.to_owned(), id, done });
            }
            CommandOutcome::NotLeader(leader) => {
                report(peers, peer, id, Err(refusal(&CommandError::NotLeader(leader))));
            }
        }
    }

    /// Passes on an answer, but only if it comes from the leader that was asked.
    pub(super) fn take_report(&mut self, peer: &str, report: CommandReport) {
        match self.waiting.get(&report.id) {
            Some(PendingCommand::Leader { leader, .. }) if leader.as_str() == peer => {}
            _ => return,
        }
        let Some(PendingCommand::Leader { reply, .. }) = self.waiting.remove(&report.id) else {
            return;
        };
        let _ = reply.send(report.outcome());
    }

    fn carry_out(
        &mut self,
        command: &ClusterCommand,
        node: &mut Node,
        peers: &Peers,
        warnings: &MemberWarnings,
    ) -> CommandOutcome {
        // The current second does not count, so that nothing ends too early.
        let order = match core_command(command, clock::wall_s() + 1) {
            Ok(order) => order,
            Err(refusal) => return CommandOutcome::Answered(Err(refusal)),
        };
        if matches!(command, ClusterCommand::FoundAnew)
            && let Some(why) = peers.refusal()
        {
            // M7: the core knows only connected members.
            let text = format!(
                "{why}. So that member is running, and two nodes could act as boss at once. \
                 Correct the reason, or stop bossd there first"
            );
            return CommandOutcome::Answered(Err(Refusal::new(RefusalKind::Refused, text)));
        }
        let now = clock::now();
        let before = node.snapshot(now);
        if matches!(command, ClusterCommand::Member(_))
            && let Some(refusal) = conflict(&order, &before, |member| peers.features(member))
        {
            return CommandOutcome::Answered(Err(refusal));
        }
        // Each node tests this, because the leader may be the old one.
        if let Some(refusal) = needs_upgrade(&order, &before.state, |it| peers.features(it)) {
            return CommandOutcome::Answered(Err(refusal));
        }
        let preview = &mut node.preview(now, &order);
        // Only the leader has the facts.
        let useless = || useless_store(&order, &before.state, &warnings.virtual_ips);
        let hidden = warnings.hidden_job(&order, &before).or_else(useless);
        let hidden = hidden.filter(|_| preview.refused.is_none());
        let hidden = hidden.or_else(|| warnings.hidden_record(&order, &before));
        if let Some(refusal) = hidden.or_else(|| warnings.judge(&order, &before, preview)) {
            return CommandOutcome::Answered(Err(refusal));
        }
        let mut done = done(&order, &before);
        done.text.extend(warnings.needed_vote(&order, &before));
        self.next += 1;
        let id = self.next;
        match node.handle_command(now, id, order) {
            Ok(true) => CommandOutcome::Answered(Ok(done)),
            Ok(false) => CommandOutcome::Later { id, done },
            Err(CommandError::NotLeader(leader)) => CommandOutcome::NotLeader(leader),
            Err(error) => CommandOutcome::Answered(Err(refusal(&error))),
        }
    }

    /// Forgets clients that gave up. If there are too many commands, forgets the oldest, whose
    /// client runs into its timeout.
    fn remove_abandoned(&mut self) {
        self.waiting.retain(|_, waiting| match waiting {
            PendingCommand::Here { reply, .. } | PendingCommand::Leader { reply, .. } => {
                !reply.is_closed()
            }
            PendingCommand::Preview { reply, .. } => !reply.is_closed(),
            PendingCommand::Peer { .. } | PendingCommand::Internal => true,
        });
        while self.waiting.len() >= UNDER_WAY {
            self.waiting.pop_first();
        }
    }
}

enum CommandOutcome {
    Answered(Result<Done, Refusal>),
    Later { id: u64, done: Done },
    NotLeader(Option<NodeId>),
}

fn report(peers: &Peers, to: &str, id: u64, result: Result<Done, Refusal>) {
    // If it cannot be sent, the other node's timeout tells the client to try again.
    let _ = peers.send(to, &Frame::new(kind::ANSWER, to_bytes(&CommandReport::new(id, result))));
}

#[cfg(test)]
mod tests;
