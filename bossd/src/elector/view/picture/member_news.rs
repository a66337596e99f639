//! What a node learns about the other members: from them, from the leader and by its connections.

use election::NodeId;

use super::Background;
use crate::clock;
use crate::elector::orders::FullDisks;
use crate::elector::peers::health::{Health, LostMember};
use crate::elector::peers::presence::PresenceReport;
use crate::ipc::Part;
use crate::state::directory::HAS_TO_WRITE;

impl Background {
    /// Stores what another member reports about itself.
    pub fn set_health(&mut self, member: NodeId, health: Health) {
        self.healths.set(member, health, clock::now());
    }

    /// Returns the members that warn of their disk, including this one.
    pub(in crate::elector) fn full_disks(&self) -> FullDisks {
        let own = self.troubles.contains_key(&Part::Disk).then(|| self.me());
        FullDisks(own.into_iter().chain(self.healths.with_alarm(HAS_TO_WRITE)).cloned().collect())
    }

    /// Learns what another member knows about lost members. The caller has checked that they are
    /// members.
    pub fn learn_lost(&mut self, lost: Vec<LostMember>) {
        let now = clock::now();
        for lost in lost {
            if lost.member != self.me().as_str() {
                self.healths.learn(now, lost);
            }
        }
    }

    /// Returns what lost members last reported, for `peer`.
    pub fn lost_members(&self, peer: &str) -> Vec<LostMember> {
        let mut lost = self.healths.of_lost(clock::now());
        lost.retain(|lost| lost.member != peer);
        lost
    }

    /// Handles a new connection of a member.
    pub fn connected(&mut self, member: &NodeId) {
        self.healths.is_back(member, clock::now());
        self.presences.connected(member);
    }

    /// Handles the last message of a member that stops in order.
    pub fn left(&mut self, member: &NodeId) {
        self.presences.left(member);
    }

    /// Learns from the leader which members are there.
    pub fn learn_presence(&mut self, leader: NodeId, report: PresenceReport) {
        self.told_verdict = report.verdict.map(|level| (leader.clone(), level));
        self.presences.learn(clock::now(), leader, report.absent);
        self.member_log.learn(clock::wall_s(), report.changes);
        self.told_troubles = report.troubles;
    }

    /// Handles the loss of a member's connection.
    pub fn lost(&mut self, member: &NodeId) {
        self.healths.lost(member);
        self.presences.lost(member);
    }

    /// Handles the confirmation that a member's host is off.
    pub fn is_off(&mut self, member: &NodeId) {
        self.healths.is_off(member, clock::now());
    }
}
