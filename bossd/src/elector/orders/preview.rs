//! Previews of commands. The leader answers them. Any other node forwards them to the leader, like
//! the command itself. A preview changes nothing.

use control::interface::{Refusal, RefusalKind};
use control::preview::{Candidate, Preview};
use election::{Command, CommandError, Node, NodeId};
use serde::{Deserialize, Serialize};

use super::order::{self, ClusterCommand, ForwardedOrder, core_command, kind_of};
use super::{Forwards, MemberWarnings, PendingCommand};
use crate::clock;
use crate::elector::control::PreviewRequest;
use crate::elector::peers::wire::kind;
use crate::elector::peers::{Frame, Peers};
use crate::state::extensions::to_bytes;

/// The leader's answer to a preview: the body of a frame of [`kind::PREVIEWED`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foreseen {
    /// The number of the [`ForwardedOrder`].
    pub id: u64,
    result: Result<PreviewDoc, (u8, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PreviewDoc {
    order: String,
    leader: String,
    accepted: bool,
    text: String,
    refusal: Option<String>,
    boss: Option<String>,
    epoch: Option<u64>,
    lets_go: bool,
    successor: Option<String>,
    // Each name, with the reason if the node cannot be boss.
    candidates: Vec<(String, Option<String>)>,
}

impl Foreseen {
    pub fn new(id: u64, result: Result<Preview, Refusal>) -> Self {
        let result = match result {
            Ok(preview) => Ok(preview.into()),
            Err(Refusal { kind, text }) => Err((order::number_of(kind), text)),
        };
        Self { id, result }
    }

    pub fn outcome(self) -> Result<Preview, Refusal> {
        match self.result {
            Ok(preview) => Ok(preview.into()),
            Err((kind, text)) => Err(Refusal::new(kind_of(kind), text)),
        }
    }
}

impl From<Preview> for PreviewDoc {
    fn from(preview: Preview) -> Self {
        let Preview {
            order,
            leader,
            accepted,
            text,
            refusal,
            boss,
            epoch,
            lets_go,
            successor,
            candidates,
        } = preview;
        let candidates = candidates.into_iter();
        let candidates =
            candidates.map(|Candidate { node, fit: _, why_not }| (node, why_not)).collect();
        Self { order, leader, accepted, text, refusal, boss, epoch, lets_go, successor, candidates }
    }
}

impl From<PreviewDoc> for Preview {
    fn from(doc: PreviewDoc) -> Self {
        let PreviewDoc {
            order,
            leader,
            accepted,
            text,
            refusal,
            boss,
            epoch,
            lets_go,
            successor,
            candidates,
        } = doc;
        let candidate =
            |(node, why_not): (_, Option<_>)| Candidate { node, fit: why_not.is_none(), why_not };
        Self {
            order,
            leader,
            accepted,
            text,
            refusal,
            boss,
            epoch,
            lets_go,
            successor,
            candidates: candidates.into_iter().map(candidate).collect(),
        }
    }
}

impl Forwards {
    /// Handles a preview from this node's control socket.
    pub(super) fn take_preview(
        &mut self,
        request: PreviewRequest,
        node: &Node,
        peers: &Peers,
        warnings: &MemberWarnings,
    ) {
        let PreviewRequest { command, by, reply } = request;
        self.remove_abandoned();
        if reply.is_closed() {
            return;
        }
        match preview_command(&command, node, warnings) {
            Err(NotLeader(Some(leader))) => {
                self.next += 1;
                let order = ForwardedOrder { id: self.next, command, uid: by.uid };
                let frame = Frame::new(kind::PREVIEW, to_bytes(&order));
                // If it cannot be sent, the client runs into its own timeout.
                if peers.send(leader.as_str(), &frame).is_ok() {
                    self.waiting.insert(order.id, PendingCommand::Preview { reply, leader });
                }
            }
            Err(NotLeader(None)) => {
                let _ = reply.send(Err(order::refusal(&CommandError::NotLeader(None))));
            }
            Ok(foreseen) => {
                let _ = reply.send(foreseen);
            }
        }
    }

    /// Answers a preview that another node forwarded.
    pub(in crate::elector) fn answer_preview(
        peer: &str,
        order: &ForwardedOrder,
        node: &Node,
        peers: &Peers,
        warnings: &MemberWarnings,
    ) {
        let result =
            preview_command(&order.command, node, warnings).unwrap_or_else(|NotLeader(leader)| {
                Err(order::refusal(&CommandError::NotLeader(leader)))
            });
        let foreseen = Foreseen::new(order.id, result);
        // If it cannot be sent, the other node's timeout tells the client to try again.
        let _ = peers.send(peer, &Frame::new(kind::PREVIEWED, to_bytes(&foreseen)));
    }

    /// Passes on a preview, but only if it comes from the leader that was asked.
    pub(in crate::elector) fn take_preview_answer(&mut self, peer: &str, foreseen: Foreseen) {
        match self.waiting.get(&foreseen.id) {
            Some(PendingCommand::Preview { leader, .. }) if leader.as_str() == peer => {}
            _ => return,
        }
        if let Some(PendingCommand::Preview { reply, .. }) = self.waiting.remove(&foreseen.id) {
            let _ = reply.send(foreseen.outcome());
        }
    }
}

/// Another node leads, or none does.
struct NotLeader(Option<NodeId>);

/// Previews a command. Returns an error if this node does not lead.
fn preview_command(
    command: &ClusterCommand,
    node: &Node,
    warnings: &MemberWarnings,
) -> Result<Result<Preview, Refusal>, NotLeader> {
    let wanted = match core_command(command, clock::wall_s()) {
        Ok(order) => order,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let now = clock::now();
    let mut foreseen = node.preview(now, &wanted);
    if let Some(CommandError::NotLeader(leader)) = foreseen.refused {
        return Err(NotLeader(leader));
    }
    let leader = node.snapshot(now);
    let for_disks = warnings.judge(&wanted, &leader, &mut foreseen);
    let Some(text) = sentence(&wanted, &foreseen) else {
        let text = "only a drain, a resignation or a switchover can be previewed";
        return Ok(Err(Refusal::new(RefusalKind::Refused, text)));
    };
    let election::Preview { refused, boss, lets_go, successor, candidates } = foreseen;
    let mut text = for_disks.as_ref().map_or(text, |refusal| refusal.text.clone());
    let refusal = refused.as_ref().map(order::refusal).or(for_disks);
    text.extend(warnings.needed_vote(&wanted, &leader).filter(|_| refusal.is_none()));
    let paused = refused == Some(CommandError::Paused);
    let candidate = |(node, why_not): (NodeId, Option<String>)| {
        let why_not = why_not.or_else(|| paused.then(|| "the cluster is paused".to_owned()));
        let fit = why_not.is_none();
        Candidate { node: node.to_string(), fit, why_not }
    };
    Ok(Ok(Preview {
        order: command.to_string(),
        leader: leader.me.to_string(),
        accepted: refusal.is_none(),
        text,
        refusal: refusal.map(|refusal| refusal.kind.name().to_owned()),
        epoch: boss.as_ref().map(|(_, epoch)| epoch.0),
        boss: boss.map(|(boss, _)| boss.to_string()),
        lets_go,
        successor: successor.map(|node| node.to_string()),
        candidates: candidates.into_iter().map(candidate).collect(),
    }))
}

/// Describes the result of a command, or the reason why it would be refused. Returns `None` for a
/// command that cannot be previewed.
fn sentence(command: &Command, foreseen: &election::Preview) -> Option<String> {
    let out = match command {
        Command::Drain { node, .. } => Some(node),
        Command::Resign { .. } | Command::Switchover { .. } => None,
        _ => return None,
    };
    if let Some(refused) = &foreseen.refused {
        return Some(refused.to_string());
    }
    let boss = foreseen.boss.as_ref().map(|(boss, _)| boss.as_str());
    let lets_go = boss.unwrap_or("the boss");
    Some(match (foreseen.lets_go, &foreseen.successor, out) {
        (true, Some(next), _) => format!("{lets_go} would demote, and {next} would take over"),
        (true, None, _) => format!("{lets_go} would demote, and no node could take over"),
        (false, _, out) => {
            let out = out.map_or("no node", NodeId::as_str);
            match boss {
                Some(boss) if boss != out => {
                    format!("{out} would be out of service; {boss} stays the boss")
                }
                _ => format!("{out} would be out of service; there is no boss"),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::order::KINDS;
    use super::*;

    fn golden() -> Preview {
        serde_json::from_str(include_str!("../../../../control/tests/preview.json"))
            .expect("the golden document")
    }

    #[test]
    fn a_preview_comes_over_the_wire_as_it_was() {
        let bytes = to_bytes(&Foreseen::new(7, Ok(golden())));
        let read: Foreseen = postcard::from_bytes(&bytes).expect("readable");
        assert_eq!((read.id, read.outcome()), (7, Ok(golden())));
        for kind in KINDS {
            let refusal = Refusal::new(kind, "because");
            let bytes = to_bytes(&Foreseen::new(8, Err(refusal.clone())));
            let read: Foreseen = postcard::from_bytes(&bytes).expect("readable");
            assert_eq!(read.outcome(), Err(refusal));
        }
    }

    #[test]
    fn a_preview_counts_only_from_the_leader_that_was_asked() {
        let mut forwards = Forwards::new(7);
        let (reply, mut answer) = oneshot::channel();
        let leader = NodeId::new("alpha");
        forwards.waiting.insert(9, PendingCommand::Preview { reply, leader });
        forwards.take_preview_answer("beta", Foreseen::new(9, Ok(golden())));
        forwards.take_preview_answer("alpha", Foreseen::new(8, Ok(golden())));
        assert!(answer.try_recv().is_err(), "the leader has not answered");
        assert!(!forwards.is_waiting_for_core(), "another node's core has it");
        forwards.take_preview_answer("alpha", Foreseen::new(9, Ok(golden())));
        assert_eq!(answer.try_recv().expect("answered"), Ok(golden()));
    }

    #[test]
    fn a_preview_fails_at_once_if_its_leader_is_lost() {
        let mut forwards = Forwards::new(7);
        let (reply, mut answer) = oneshot::channel();
        forwards.waiting.insert(9, PendingCommand::Preview { reply, leader: NodeId::new("alpha") });
        forwards.lost(&NodeId::new("beta"));
        assert!(answer.try_recv().is_err());
        forwards.lost(&NodeId::new("alpha"));
        let told = answer.try_recv().expect("told").expect_err("not foreseen");
        assert_eq!(told.kind, RefusalKind::TryAgain);
    }
}
