//! Judges whether there are enough members for the roles, and whether this node can keep its own. A place
//! that only waits for its next member is an alarm ([`crate::elector::view::roles`]), because that needs
//! the time.

use control::model::Level::{self, Degraded};
use control::model::{Kind, Member, Status};

use crate::elector::view::roles::{cannot_take_role, is_without_leader};

/// Reports that the role which the status shows for this node is only the last one that it was given.
pub(super) fn without_leader(status: &Status) -> Option<(Level, String)> {
    let own = status.member(&status.node).filter(|own| is_without_leader(status, own))?;
    let (node, role) = (&own.name, &own.role.as_ref()?.name);
    let text =
        format!("the role {role} of {node} has ended or ends soon, because no leader is known");
    Some((Degraded, text))
}

/// Reports each role whose `count` is above the number of members that are left for it.
pub(super) fn too_many(status: &Status, found: &mut Vec<(Level, String)>) {
    // Without a quorum, this node may not see the other members. With a store, it has one all the same.
    let has_leader = status.members.iter().any(|member| member.leader);
    if status.shadow || !has_leader || status.quorum.connected < status.quorum.needed {
        return;
    }
    for role in &status.roles {
        let count = role.share.parse::<u32>().unwrap_or_default();
        if count > role.wanted {
            let (name, left) = (&role.name, role.wanted);
            let plural = if count == 1 { "" } else { "s" };
            let is_away = |it: &&Member| {
                it.kind != Kind::Witness
                    && (!it.connected || it.drained.is_some() || cannot_take_role(it))
            };
            let away = status.members.iter().filter(is_away).count();
            let remedy = if away >= (count - left) as usize {
                "bring back the members that are drained or lost"
            } else {
                "add members, or lower its count in [[role]] and run `bossctl apply`"
            };
            let text = format!(
                "{count} member{plural} should have the role {name}, but only {left} can have it: {remedy}"
            );
            found.push((Degraded, text));
        }
    }
}
