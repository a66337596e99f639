//! Refuses an operator's command that a full or read-only disk would turn into a loss of the boss. The
//! core learns of such a disk only when a write has failed, and the boss has demoted by then.

use control::interface::{Refusal, RefusalKind};
use election::{Command, NodeId, Preview, Snapshot};

/// Why a node with such a disk is no successor.
const UNFIT: &str = "its disk is full or read-only";

/// The members that have warned that their disk is likely to refuse the next write.
#[derive(Debug, Default)]
pub(in crate::elector) struct FullDisks(pub(in crate::elector) Vec<NodeId>);

impl FullDisks {
    /// Takes these members out of the successors in the core's preview of `command`. Returns the refusal
    /// if the command should not be given to the core. A refusal of the core comes first.
    pub(super) fn judge(
        &self,
        command: &Command,
        leader: &Snapshot,
        preview: &mut Preview,
    ) -> Option<Refusal> {
        if self.0.is_empty() {
            return None;
        }
        let planned = preview.successor.clone();
        self.exclude(command, preview);
        let or_force = match command {
            Command::Resign { force: false } | Command::Drain { force: false, .. } => {
                ", or use --force to carry out the command anyway"
            }
            Command::Switchover { .. } | Command::Pause { .. } | Command::Apply(_) => "",
            // The others are forced, or may be needed for a repair.
            _ => return None,
        };
        if preview.refused.is_some() {
            return None;
        }
        let (kind, why) = if let Some(why) = self.lacks_votes(leader) {
            (RefusalKind::Refused, why)
        } else if let Some(next) = planned.filter(|_| preview.successor.is_none()) {
            let is_chosen = matches!(command, Command::Switchover { .. });
            let kind = if is_chosen { RefusalKind::Refused } else { RefusalKind::NobodyEligible };
            (kind, format!("{next} cannot take over: {UNFIT}"))
        } else if self.0.contains(&leader.me) && !preview.lets_go && is_boss(leader) {
            let why = "is full or read-only, so it would demote and lose this command";
            (RefusalKind::Refused, format!("the disk of the boss {} {why}", leader.me))
        } else {
            return None;
        };
        Some(Refusal::new(kind, format!("{why}. Repair that first{or_force}")))
    }

    fn exclude(&self, command: &Command, preview: &mut Preview) {
        for (node, why_not) in &mut preview.candidates {
            if self.0.contains(node) {
                why_not.get_or_insert_with(|| UNFIT.to_owned());
            }
        }
        preview.candidates.sort_by_key(|(_, why_not)| why_not.is_some());
        if preview.successor.take_if(|next| self.0.contains(next)).is_some()
            && !matches!(command, Command::Switchover { .. })
        {
            // The others elect the next one when its vote has failed.
            let fit = preview.candidates.iter().find(|(_, why_not)| why_not.is_none());
            preview.successor = fit.map(|(node, _)| node.clone());
        }
    }

    /// Returns the reason if the voters that can write are no quorum because of these disks.
    fn lacks_votes(&self, leader: &Snapshot) -> Option<String> {
        let members = &leader.state.members;
        let could_vote = |name: &&NodeId| {
            let peer = leader.peers.iter().find(|peer| peer.node == **name && peer.connected);
            **name == leader.me || peer.is_some_and(|it| it.facts.is_none_or(|it| it.disk_ok))
        };
        let (full, able): (Vec<_>, Vec<_>) =
            members.voting().filter(could_vote).partition(|name| self.0.contains(name));
        let names: Vec<_> = full.iter().map(|name| name.as_str()).collect();
        (able.len() < members.quorum() && !full.is_empty()).then(|| {
            format!(
                "the disk of {} is full or read-only, so only {} of the {} voters that are needed \
                 could store a change",
                names.join(", "),
                able.len(),
                members.quorum()
            )
        })
    }
}

fn is_boss(leader: &Snapshot) -> bool {
    leader.boss.as_ref().is_some_and(|(boss, _)| *boss == leader.me)
}

#[cfg(test)]
mod tests;
