//! An operator's changes of members: their form on the wire, their checks and their answers. They
//! wait until every voter knows how members change (PROTOCOL.md 6).

pub(in crate::elector) mod size;
pub(in crate::elector) mod store_conflicts;

use std::fmt;

use control::identity::{NameOf, check_name};
use control::interface::{Refusal, RefusalKind};
use control::model;
use election::{
    Address, Command, Kind, MemberChange, MemberChanges, Members, NodeId, Snapshot, Standing,
};
use serde::{Deserialize, Serialize};

use super::order::existing;
use crate::config;
use crate::elector::peers::hello;
use crate::state::document::NO_SERVER;

/// A change of members, which is also its form on the wire. New variants come last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberOrder {
    Add {
        node: String,
        /// Where the other members reach it, with a port.
        address: String,
        /// From 1 to 254.
        priority: u8,
        /// The kind that it gets when it has caught up.
        kind: model::Kind,
    },
    Remove {
        node: String,
    },
    SetKind {
        node: String,
        kind: model::Kind,
    },
    SetAddress {
        node: String,
        address: String,
    },
    /// Sets the cluster-wide key `readmit`.
    SetReadmit {
        readmit: bool,
    },
}

impl fmt::Display for MemberOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add { node, address, kind, .. } => {
                write!(f, "addition of {node} at {address} as {}", core_kind(*kind).name())
            }
            Self::Remove { node } => write!(f, "removal of {node}"),
            Self::SetKind { node, kind } => {
                write!(f, "change of {node} to {}", core_kind(*kind).name())
            }
            Self::SetAddress { node, address } => write!(f, "move of {node} to {address}"),
            Self::SetReadmit { readmit } => write!(f, "readmit = {readmit}"),
        }
    }
}

/// Checks a change, which may come from another node, and converts it to a command for the
/// election. `wall_s` is the leader's wall clock in seconds since 1970.
pub(super) fn core_command(order: &MemberOrder, wall_s: u64) -> Result<Command, Refusal> {
    Ok(Command::Member(match order {
        MemberOrder::Add { node, address, priority, kind } => {
            check_name(NameOf::Node, node).map_err(|error| refused(error.to_string()))?;
            if !(1..=254).contains(priority) {
                return Err(refused(format!("a priority is from 1 to 254, not {priority}")));
            }
            let (node, address) = (NodeId::new(node), parse_address(address)?);
            let (priority, kind, at_s) = (*priority, core_kind(*kind), Some(wall_s));
            MemberChange::Add { node, address, priority, kind, at_s }
        }
        MemberOrder::Remove { node } => MemberChange::Remove { node: existing(node)? },
        MemberOrder::SetKind { node, kind } => {
            MemberChange::SetKind { node: existing(node)?, kind: core_kind(*kind) }
        }
        MemberOrder::SetAddress { node, address } => {
            MemberChange::SetAddress { node: existing(node)?, address: parse_address(address)? }
        }
        MemberOrder::SetReadmit { readmit } => {
            let changes =
                if *readmit { MemberChanges::Automatic } else { MemberChanges::ByCommand };
            return Ok(Command::SetMemberChanges(changes));
        }
    }))
}

fn parse_address(text: &str) -> Result<Address, Refusal> {
    config::member_address(text).map_err(refused)
}

fn refused(text: String) -> Refusal {
    Refusal::new(RefusalKind::Refused, text)
}

pub(in crate::elector) fn core_kind(kind: model::Kind) -> Kind {
    match kind {
        model::Kind::Voter => Kind::Voter,
        model::Kind::Witness => Kind::Witness,
        model::Kind::Observer => Kind::Observer,
    }
}

pub(in crate::elector) fn model_kind(kind: Kind) -> model::Kind {
    match kind {
        Kind::Voter => model::Kind::Voter,
        Kind::Witness => model::Kind::Witness,
        Kind::Observer => model::Kind::Observer,
    }
}

/// Describes an accepted change, and returns the command that reverts it. `before` is the list
/// before the change.
pub(super) fn done(change: &MemberChange, before: &Members) -> (String, Option<String>) {
    match change {
        MemberChange::Add { node, address, .. } if address.is_store() => {
            let text = format!(
                "{node} is a member, and gets its vote when both servers have used the store for some \
                 seconds. Each bossd must have started with [store] in node.toml, and profile = \"pair\" \
                 suits most stores: see boss-witness(7)"
            );
            (text, Some(format!("{MEMBER} remove {node}")))
        }
        MemberChange::Add { node, kind, .. } => {
            let kind = match kind {
                Kind::Observer => "an observer".to_owned(),
                kind => format!(
                    "an observer until it has caught up; then it becomes a {} by itself",
                    kind.name()
                ),
            };
            let text = format!(
                "{node} is a member: {kind}. Next, {node} needs a cluster.toml that lists it as an \
                 observer, and a certificate if it has none yet. Then start or restart bossd there"
            );
            (text, Some(format!("{MEMBER} remove {node}")))
        }
        MemberChange::Remove { node }
            if before.find(node).is_some_and(|was| was.address.to_string() == NO_SERVER) =>
        {
            // Only cluster.toml still has the address of this store.
            (format!("{node} is no longer a member. To add it again, run `bossctl apply`"), None)
        }
        MemberChange::Remove { node } => {
            let next = if before.find(node).is_some_and(|was| was.address.is_store()) {
                "delete the record in the store"
            } else {
                "stop bossd there: `systemctl disable --now bossd`"
            };
            let text = format!("{node} is no longer a member. Next, {next}");
            let undo = before.find(node).map(|was| {
                let kind = was.returns_as.unwrap_or(was.kind).name();
                let (address, priority) = (as_one_word(&was.address), was.priority);
                format!("{MEMBER} add --kind {kind} --priority {priority} {node} {address}")
            });
            (text, undo)
        }
        MemberChange::SetKind { node, kind } => {
            let was = before.find(node).map(|was| was.returns_as.unwrap_or(was.kind));
            let was = was.filter(|was| was != kind);
            let undo = was.map(|was| format!("{MEMBER} set-kind {node} {}", was.name()));
            (format!("the kind of {node} is {}", kind.name()), undo)
        }
        MemberChange::SetAddress { node, address } => {
            let was = before.find(node).map(|was| &was.address).filter(|was| *was != address);
            let text = if address.is_store() && was.is_none() {
                format!("{node} is the record at {address} already")
            } else if address.is_store() {
                format!(
                    "{node} is the record at {address}, and gets its vote there when both servers have \
                     used it for some seconds. Until then, neither may be lost. The address was not \
                     tried: see `bossctl status`. If the record was in another store or had another \
                     key, delete it there when the status is SAFE"
                )
            } else {
                format!(
                    "the other members connect to {node} at {address}. If that server has a new \
                     address, set listen to it in node.toml there, and restart bossd"
                )
            };
            (text, was.map(|was| format!("{MEMBER} set-address {node} {}", as_one_word(was))))
        }
    }
}

/// Formats an address for a shell. That of a program has spaces.
fn as_one_word(address: &election::Address) -> String {
    let text = address.to_string();
    if text.contains(' ') { format!("'{}'", text.replace('\'', r"'\''")) } else { text }
}

/// Describes which changes of members are allowed.
pub(in crate::elector) fn allowed(changes: MemberChanges) -> &'static str {
    match changes {
        MemberChanges::Frozen => "members cannot change until every voter runs a version for that",
        MemberChanges::ByCommand => {
            "members can change; one with a new state directory gets no vote by itself (readmit = \
             false)"
        }
        MemberChanges::Automatic => {
            "members can change; one with a new state directory gets its vote back by itself"
        }
    }
}

/// The voters that have not announced that they know how members change, each with whether it has
/// connected. `features` returns what a member announced last.
pub(in crate::elector) fn unprepared<'a>(
    members: &'a Members,
    me: &NodeId,
    features: impl Fn(&str) -> Option<u64>,
) -> Vec<(&'a NodeId, bool)> {
    // The rules of a record in a store are those of the servers. A leader of the first release leaves
    // only its placeholder, which an operator must be able to remove.
    let is_server = |address: &Address| !address.is_store() && address.to_string() != NO_SERVER;
    let servers = members.iter().filter(|(_, member)| is_server(&member.address));
    let voters = servers.filter(|(_, member)| member.kind.votes()).map(|(name, _)| name);
    let others = voters.filter(|voter| *voter != me);
    let announced = others.map(|voter| (voter, features(voter.as_str())));
    announced
        .filter(|(_, features)| features.is_none_or(|features| features & hello::MEMBERS == 0))
        .map(|(voter, features)| (voter, features.is_some()))
        .collect()
}

/// Returns why this leader cannot make this change, or not yet. `None` if it can, or does not lead.
pub(super) fn conflict(
    command: &Command,
    snapshot: &Snapshot,
    features: impl Fn(&str) -> Option<u64>,
) -> Option<Refusal> {
    if snapshot.standing != Standing::Leader {
        return None;
    }
    let of_change = match command {
        Command::Member(change) => store_conflicts::conflict(change, &snapshot.state)
            .or_else(|| size::too_long(change, &snapshot.state).map(refused)),
        _ => None,
    };
    of_change.or_else(|| not_yet(snapshot, features))
}

/// Returns why this leader cannot change members yet, or `None` if it can or does not lead.
fn not_yet(snapshot: &Snapshot, features: impl Fn(&str) -> Option<u64>) -> Option<Refusal> {
    let is_frozen = snapshot.state.member_changes == MemberChanges::Frozen;
    if snapshot.standing != Standing::Leader || !is_frozen {
        return None;
    }
    let unprepared = unprepared(&snapshot.state.members, &snapshot.me, features);
    let (old, silent): (Vec<_>, Vec<_>) =
        unprepared.into_iter().partition(|(_, has_connected)| *has_connected);
    let names = |of: &[(&NodeId, bool)]| {
        of.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ")
    };
    let mut waits = Vec::new();
    if !old.is_empty() {
        waits.push(format!("upgrade and restart bossd on {}", names(&old)));
    }
    if !silent.is_empty() {
        waits.push(format!(
            "start bossd on {}, whose version is unknown because it has not connected (if it is lost, \
             see MEMBERS AND ADDRESSES in bossd(8))",
            names(&silent)
        ));
    }
    if waits.is_empty() {
        // The leader has just begun, and publishes this next.
        let text = "the leader has not yet published that members can change: try again";
        return Some(Refusal::new(RefusalKind::TryAgain, text));
    }
    Some(refused(format!(
        "members cannot change until every voter runs a version for that: {}",
        waits.join("; ")
    )))
}

/// Returns the refusal if the leader runs a version that cannot change members. `features` is what
/// it announced last.
pub(super) fn too_old(leader: &NodeId, features: Option<u64>) -> Option<Refusal> {
    let features = features?;
    (features & hello::MEMBERS == 0).then(|| {
        refused(format!(
            "{leader} leads the cluster, and its bossd cannot change members: upgrade and restart \
             bossd on {leader}"
        ))
    })
}

/// The subcommand that changes members.
const MEMBER: &str = "bossctl member";

#[cfg(test)]
mod tests;
