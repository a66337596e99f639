//! Judges an operator's command by what the members warn of, which the core ignores for commands.
//!
//! - A full or read-only disk can turn a command into a loss of the boss. The core refuses a command for
//!   such a disk only when a write has failed, and the boss has demoted by then.
//! - A drain may leave no vote to spare.
//! - A removal would hide that a demote has failed.
//! - A record that this server cannot use may give its vote to another one.

use std::net::IpAddr;

use control::interface::{Refusal, RefusalKind};
use election::{Command, Kind, MemberChange, NodeId, Preview, Snapshot};

use crate::elector::store::Rival;

/// Why a node with such a disk is no successor.
const UNFIT: &str = "its disk is full or read-only";

/// What the members have told.
#[derive(Debug, Default)]
pub(in crate::elector) struct MemberWarnings {
    /// Their disk is likely to refuse the next write.
    pub(in crate::elector) full: Vec<NodeId>,
    /// This server cannot use the store, although it may be connected to it.
    pub(in crate::elector) lacks_store: bool,
    /// The other server of a pair cannot use the store.
    pub(in crate::elector) other_lacks_store: bool,
    /// They are connected, and raise an alarm of the level UNSAFE.
    pub(in crate::elector) alarmed: Vec<NodeId>,
    /// What a read of the store for this command has shown.
    pub(in crate::elector) rival: Rival,
    /// No store may have one of these addresses.
    pub(in crate::elector) virtual_ips: Vec<IpAddr>,
}

impl MemberWarnings {
    /// Corrects the successor in the core's preview of `command`. Returns the refusal if the command
    /// should not be given to the core. A refusal of the core comes first.
    pub(super) fn judge(
        &self,
        command: &Command,
        leader: &Snapshot,
        preview: &mut Preview,
    ) -> Option<Refusal> {
        let failed = leader.peers.iter().filter(|it| it.facts.is_some_and(|it| !it.disk_ok));
        let own = (!leader.facts.disk_ok).then_some(&leader.me);
        let failed: Vec<_> = failed.map(|peer| &peer.node).chain(own).collect();
        // K3: a member warns of a full disk, so one without a warning may hang.
        let may_hang = failed.iter().any(|node| !self.full.contains(node));
        let full: Vec<_> = self.full.iter().chain(failed).collect();
        if full.is_empty() || preview.refused.is_some() {
            return None;
        }
        let unfit = exclude(&full, command, preview);
        let lost = || lost_by_boss(command, leader, preview).filter(|_| full.contains(&&leader.me));
        let refused = |why| Refusal::new(RefusalKind::Refused, why);
        let mut refusal = match command {
            Command::Resign { force: false }
            | Command::Drain { force: false, .. }
            | Command::Switchover { .. }
            | Command::Pause { .. }
            | Command::Apply(_) => {
                let lacks_votes = self.lacks_votes(&full, leader).map(refused);
                lacks_votes.or(unfit).or_else(|| lost().map(refused))?
            }
            Command::Member(change) => {
                lost().or_else(|| self.ends_quorum(change, &full, leader)).map(refused)?
            }
            // These may wait for a vote, because a repair may need them.
            Command::Undrain { .. } | Command::Resume | Command::Clear { .. } => {
                lost().map(refused)?
            }
            _ => return None,
        };
        if matches!(command, Command::Resign { .. } | Command::Drain { .. }) {
            refusal.text.push_str(", or use --force to try the command anyway");
        }
        if may_hang {
            refusal.text.push_str(". If that disk has room, check whether it hangs");
        }
        preview.successor = None;
        Some(refusal)
    }

    /// Refuses to remove a server on which the job may still be active. Its alarm would end with it.
    pub(super) fn hidden_job(&self, command: &Command, leader: &Snapshot) -> Option<Refusal> {
        let Command::Member(MemberChange::Remove { node }) = command else { return None };
        let peer = leader.peers.iter().find(|peer| peer.node == *node)?;
        let is_idle = peer.facts.is_some_and(|facts| facts.ready);
        (self.alarmed.contains(node) && !is_idle).then(|| {
            let text = format!(
                "{node} stays a member, because the job may still be active there: see `bossctl \
                 status`. Repair its demote, or end the job by hand and say so there with `bossd \
                 --clean-up --by-hand`. Then try again"
            );
            Refusal::new(RefusalKind::Refused, text)
        })
    }

    /// M7: refuses a new cluster beside a record that the core does not see. Its writer may be the boss.
    pub(super) fn hidden_record(&self, command: &Command, own: &Snapshot) -> Option<Refusal> {
        let Command::FoundAnew { .. } = command else { return None };
        let mut others = own.state.members.iter().filter(|(name, _)| **name != own.me);
        if others.any(|(name, _)| own.sign_of_life(name).is_some()) {
            // The core refuses, and names that member.
            return None;
        }
        match &self.rival {
            Rival::None => None,
            Rival::Readable => Some(Refusal::new(
                RefusalKind::Refused,
                "the record in the store can be read: another server may be the boss by it, or become \
                 it. `bossctl status` says why this one cannot. Only if all other servers are off for \
                 good, delete the record, and repeat this command",
            )),
            Rival::Deleted(left) => {
                let text = format!(
                    "the record in the store is gone, but another server could still be the boss by it: \
                     nothing was done, try again in {} s",
                    left.as_millis().div_ceil(1_000)
                );
                Some(Refusal::new(RefusalKind::TryAgain, text))
            }
            Rival::Unread(copy) => {
                let text = format!(
                    "the cluster has got its store after the state of this server, which cannot look there \
                     for another boss. Only if all other servers are off for good: delete the record, \
                     remove {}, and restart bossd here. The next epoch can then be a lower one",
                    copy.display()
                );
                Some(Refusal::new(RefusalKind::Refused, text))
            }
            Rival::Unusable(why) => {
                let text = format!(
                    "this cluster may have gone on without this server, and have a boss: the store has \
                     a record that this server cannot use ({why}). Only if all other servers are off for \
                     good, delete the record, and repeat this command. If the store is lost too, restart \
                     bossd here"
                );
                Some(Refusal::new(RefusalKind::Refused, text))
            }
        }
    }

    /// Returns the clause for a drain of a node whose vote is needed. An operator drains a server to stop
    /// it.
    pub(super) fn needed_vote(&self, command: &Command, leader: &Snapshot) -> Option<String> {
        let Command::Drain { node, .. } = command else { return None };
        // The server that goes on needs the store.
        let lacks_store =
            if *node == leader.me { self.other_lacks_store } else { self.lacks_store };
        let (there, lost) = there_and_lost(leader, lacks_store);
        let members = &leader.state.members;
        let is_needed = there.contains(&node) && there.len() <= members.quorum();
        // Otherwise there is no boss after the drain anyway, unless a lost server is only cut off.
        let is_voter = |it: &NodeId| members.find(it).is_some_and(|it| it.kind == Kind::Voter);
        let has_other = there.iter().any(|it| *it != node && is_voter(it));
        if let Some((store, _)) = members.store()
            && self.other_lacks_store
            && !is_needed
            && node != store
            && there.contains(&node)
        {
            // N7: the leader may learn only in an hour that it has the same trouble.
            return Some(format!(
                ". Before you stop {node}, which cannot use {store}, run `bossctl store check` on {}",
                leader.me
            ));
        }
        (is_needed && has_other).then(|| {
            if lost.is_empty() {
                return format!(
                    ". There is no third vote, so there is no boss while {node} is stopped"
                );
            }
            format!(
                ". Do not stop {node} now: without {}, the cluster needs its vote for a boss",
                joined(&lost)
            )
        })
    }

    /// Returns the reason if this change ends a working vote without which it cannot be stored. It could not
    /// be undone either. Other changes may wait for a vote, because a repair may need them.
    fn ends_quorum(
        &self,
        change: &MemberChange,
        full: &[&NodeId],
        leader: &Snapshot,
    ) -> Option<String> {
        let members = &leader.state.members;
        let (node, quorum) = match change {
            MemberChange::Remove { node }
            | MemberChange::SetKind { node, kind: Kind::Observer } => {
                (node, members.with(node, None).ok()?.quorum())
            }
            // N9: the record at the new address has no vote at first.
            MemberChange::SetAddress { node, address } if address.is_store() => {
                (node, members.quorum())
            }
            _ => return None,
        };
        let works = leader.peers.iter().any(|peer| peer.node == *node && peer.connected);
        let lacks_store = self.other_lacks_store || self.lacks_store;
        let others = there_and_lost(leader, lacks_store).0.into_iter().filter(|it| *it != node);
        let (unable, able): (Vec<_>, Vec<_>) = others.partition(|it| full.contains(it));
        let is_needed = works && members.has_vote(node) && !full.contains(&node);
        (is_needed && able.len() < quorum && !unable.is_empty()).then(|| {
            format!(
                "the disk of {} is full or read-only, so this change cannot be stored without the vote \
                 of {node}, which it ends. Repair that first",
                joined(&unable)
            )
        })
    }

    /// Returns the reason if the voters that can write are no quorum, and some have a full disk.
    fn lacks_votes(&self, full: &[&NodeId], leader: &Snapshot) -> Option<String> {
        let members = &leader.state.members;
        let stays = !full.contains(&&leader.me);
        let (there, lost) =
            there_and_lost(leader, self.other_lacks_store || (stays && self.lacks_store));
        let (full, able): (Vec<_>, Vec<_>) = there.into_iter().partition(|it| full.contains(it));
        if able.len() >= members.quorum() || full.is_empty() {
            return None;
        }
        let and_lost = if lost.is_empty() {
            String::new()
        } else {
            format!(", and {} is lost", joined(&lost))
        };
        Some(format!(
            "the disk of {} is full or read-only{and_lost}, so only {} of the {} voters that are \
             needed could store a change. Repair that first",
            joined(&full),
            able.len(),
            members.quorum()
        ))
    }
}

/// Returns the voters whose vote the leader has, and the others.
fn there_and_lost(leader: &Snapshot, lacks_store: bool) -> (Vec<&NodeId>, Vec<&NodeId>) {
    let members = &leader.state.members;
    let is_there = |name: &&NodeId| {
        let is_store = members.store().is_some_and(|(store, _)| store == *name);
        let peer = leader.peers.iter().find(|it| it.node == **name && it.connected);
        let bound = members.find(name).and_then(|member| member.incarnation);
        // One with another state directory has no vote.
        let is_connected =
            peer.is_some_and(|it| it.incarnation.zip(bound).is_none_or(|(it, bound)| it == bound));
        **name == leader.me || (is_connected && !(is_store && lacks_store))
    };
    members.voting().partition(is_there)
}

fn joined(names: &[&NodeId]) -> String {
    names.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
}

/// Takes the nodes with a full disk out of the successors. Returns a refusal if that leaves none.
fn exclude(full: &[&NodeId], command: &Command, preview: &mut Preview) -> Option<Refusal> {
    for (node, why_not) in &mut preview.candidates {
        if full.contains(&&*node) {
            why_not.get_or_insert_with(|| UNFIT.to_owned());
        }
    }
    preview.candidates.sort_by_key(|(_, why_not)| why_not.is_some());
    let planned = preview.successor.take_if(|next| full.contains(&&*next))?;
    let kind = if matches!(command, Command::Switchover { .. }) {
        RefusalKind::Refused
    } else {
        // The others elect the next one when the vote of the planned one has failed.
        preview.successor = preferred(preview).cloned();
        RefusalKind::NobodyEligible
    };
    let text = format!("{planned} cannot take over: {UNFIT}. Repair that first");
    preview.successor.is_none().then(|| Refusal::new(kind, text))
}

/// Returns the node that the boss would choose. It wins an election too, unless weights or scores decide.
fn preferred(preview: &Preview) -> Option<&NodeId> {
    preview.candidates.iter().find(|(_, why_not)| why_not.is_none()).map(|(node, _)| node)
}

/// Returns why a boss that cannot write must not try this command. Its write would fail, it would
/// demote, and the others would hold an election.
fn lost_by_boss(command: &Command, leader: &Snapshot, preview: &Preview) -> Option<String> {
    let (boss, _) = leader.boss.as_ref().filter(|(boss, _)| *boss == leader.me)?;
    let is_the_same = match command {
        Command::Resign { .. } => true,
        Command::Switchover { to } => preferred(preview) == Some(to),
        _ => false,
    };
    let resign =
        if leader.state.paused.is_none() { "`bossctl resign`" } else { "`bossctl resign --force`" };
    (!is_the_same).then(|| {
        format!(
            "the disk of the boss {boss} is full or read-only, so it would demote and lose this \
             command. Repair that, or run {resign} first"
        )
    })
}

#[cfg(test)]
mod tests;
