//! Which role a node has, and why, or why it has none (PROTOCOL.md 5, G1 to G6).

use control::history::History;
use control::model::Role;

use super::ExplainedNode;
use crate::clock::utc;
use crate::elector::view::member_log::ROLE;
use crate::elector::view::posture::detached;
use crate::elector::view::roles::{count_there, is_without_leader, obstacle, waits_for};

impl ExplainedNode<'_> {
    /// Returns one sentence, or `None` if the cluster has no roles.
    pub(super) fn role(&self, history: &History) -> Option<String> {
        let name = self.name();
        let roles = &self.status.roles;
        if detached(self.status).is_some() && !self.is_me() {
            let text = format!("{} cannot tell the role of {name}: ask a member", self.status.node);
            return (!roles.is_empty()).then_some(text);
        }
        let Some(own) = &self.member.role else {
            return (!roles.is_empty()).then(|| format!("{name} has no role: {}", self.why_none()));
        };
        if own.ending {
            return Some(format!("{name} gives up the role {}, epoch {}", own.name, own.epoch));
        }
        if is_without_leader(self.status, self.member) {
            return Some(format!(
                "{name} had the role {}, epoch {}, but a role ends within seconds if no leader is known",
                own.name, own.epoch
            ));
        }
        let change = history.members.iter().find(|it| it.member == name && it.event == ROLE);
        let since = change.map_or_default(|it| format!(" since {}", utc(it.at_s)));
        let rule = roles.iter().find(|role| role.name == own.name);
        let why = rule.map_or_default(|role| format!(", because {}", self.share(role)));
        Some(format!("{name} has the role {}, epoch {}{since}{why}", own.name, own.epoch))
    }

    /// Returns how many members should have a role, in words.
    fn share(&self, role: &Role) -> String {
        let there = count_there(&self.status.members);
        match role.share.as_str() {
            "rest" => "all members without another role should have it".to_owned(),
            part if part.contains('/') => format!("{part} of {there} members should have it"),
            count => format!("{count} of {there} members should have it"),
        }
    }

    fn why_none(&self) -> String {
        if self.status.shadow {
            return "a shadow has none".to_owned();
        }
        if self.member.is_attached() && self.status.roles.iter().all(|role| role.share != "rest") {
            return "an attached observer gets only a role with `share = \"rest\"`".to_owned();
        }
        if detached(self.status).is_some() {
            return "it is attached to no voter".to_owned();
        }
        if let Some(why) = obstacle(self.member) {
            return why;
        }
        if is_without_leader(self.status, self.member) {
            return "only a leader gives roles, and none is known".to_owned();
        }
        if self.status.roles.iter().any(|role| role.has < role.wanted) {
            return waits_for(self.status);
        }
        "each role has enough members".to_owned()
    }
}
