//! The result of a command that would end the boss's role, without carrying it out: whether it
//! would be refused, and which node could take over. It uses the checks of the command itself.

use crate::command::{Command, CommandError};
use crate::id::{Epoch, NodeId};
use crate::moment::Moment;
use crate::node::{Mode, Node};
use crate::preference::compare;

/// The result that a command would have now. Only the leader knows whether other nodes are fit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Preview {
    /// The reason for a refusal, or `None` if the command would be carried out.
    pub refused: Option<CommandError>,
    /// The present boss and its epoch.
    pub boss: Option<(NodeId, Epoch)>,
    /// Whether the boss would demote.
    pub lets_go: bool,
    /// The node that would take over. `None` if the boss stays, if no node could take over, or
    /// while the cluster is paused.
    pub successor: Option<NodeId>,
    /// All members except the one that the command excludes, each with the reason why it could not
    /// be boss. Nodes without a reason come first, then the preferred ones. Empty if this node does not
    /// lead.
    pub candidates: Vec<(NodeId, Option<String>)>,
}

impl Node {
    /// Returns what `command` would do now. It has details for resign, switchover and drain. For
    /// other commands it only tells whether this node leads.
    pub fn preview(&self, now: Moment, command: &Command) -> Preview {
        let (out, lets_go, allowed) = match command {
            Command::Resign { force } => (Some(&self.me), true, self.may_resign(now, *force)),
            Command::Switchover { to } => (Some(&self.me), true, self.may_switch_over(now, to)),
            Command::Drain { node, force, .. } => {
                let acts = *node == self.me && self.phase.has_permit();
                (Some(node), acts, self.may_drain(node, now, *force))
            }
            _ => (None, false, self.require_leader().map(drop)),
        };
        let chosen = match command {
            Command::Switchover { to } => {
                self.unfit_as_chosen(to, now).is_none().then(|| to.clone())
            }
            _ => self.best_successor(now),
        };
        let paused = self.hard.state.paused.is_some();
        Preview {
            refused: self.require_no_wait(now, command).and(allowed).err(),
            boss: self.snapshot(now).boss,
            lets_go,
            successor: chosen.filter(|_| lets_go && !paused),
            candidates: self.candidates(now, out),
        }
    }

    fn candidates(&self, now: Moment, out: Option<&NodeId>) -> Vec<(NodeId, Option<String>)> {
        if !matches!(self.standing, Mode::Leader(_)) {
            return Vec::new();
        }
        let prefer = &self.hard.state.policy.prefer;
        let others = self.hard.state.members.iter().filter(|(name, _)| Some(*name) != out);
        let fit = self.contenders(now);
        let mut looked: Vec<_> = others
            .map(|(name, member)| {
                let why_not = if *name == self.me {
                    let ill = || self.unhealthy(name, now);
                    self.ineligible(name, now).or_else(ill).map(|why| why.to_string())
                } else {
                    self.unfit_as_chosen(name, now).map(|why| why.to_string())
                };
                let mut contender = self.contender(name, member, now);
                // As in the choice of the successor. The numbers of the others do not count.
                let compared = fit.iter().find(|it| it.node == name && why_not.is_none());
                contender.health.score = compared.and_then(|it| it.health.score);
                (contender, why_not)
            })
            .collect();
        looked.sort_by(|(a, why_a), (b, why_b)| {
            let fit = why_a.is_some().cmp(&why_b.is_some());
            fit.then_with(|| compare(prefer, a, b))
        });
        looked.into_iter().map(|(it, why_not)| (it.node.clone(), why_not)).collect()
    }
}
