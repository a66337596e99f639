//! What a node learns about the other members: from them, from the leader and by its connections.

use election::{Members, NodeId};

use super::Background;
use crate::clock;
use crate::elector::orders::FullDisks;
use crate::elector::peers::health::{Health, LostMember};
use crate::elector::peers::presence::PresenceReport;
use crate::elector::view::posture::denies_store;
use crate::elector::view::store_status::MISSING;
use crate::ipc::Part;
use crate::state::directory::HAS_TO_WRITE;

impl Background {
    /// Stores what another member reports about itself.
    pub fn set_health(&mut self, member: NodeId, health: Health) {
        self.healths.set(member, health, clock::now());
    }

    /// Returns whether this member warns that its disk is likely to refuse the next write.
    pub(in crate::elector) fn has_full_disk(&self, member: &NodeId) -> bool {
        if member == self.me() {
            return self.troubles.contains_key(&Part::Disk);
        }
        // The warning ends when a write has failed.
        self.healths.of(member).is_some_and(|health| !health.stores_votes)
            || self.has_alarm(member, |text| text.contains(HAS_TO_WRITE))
    }

    /// Returns what the voters have told about their next write.
    pub(in crate::elector) fn full_disks(&self, members: &Members) -> FullDisks {
        let warned = members.voting().filter(|it| self.has_full_disk(it)).cloned().collect();
        let other_lacks_store = members.store().is_some_and(|(tie, _)| {
            members.voting().any(|server| {
                self.has_alarm(server, |text| denies_store(text, server.as_str(), tie.as_str()))
            })
        });
        FullDisks { warned, other_lacks_store }
    }

    /// Returns whether another voter has found no record in the store.
    pub(in crate::elector) fn misses_record(&self, members: &Members) -> bool {
        members.voting().any(|server| self.has_alarm(server, |text| text.contains(MISSING)))
    }

    fn has_alarm(&self, member: &NodeId, is_it: impl Fn(&str) -> bool) -> bool {
        self.healths.of(member).is_some_and(|it| it.alarms.iter().any(|alarm| is_it(&alarm.text)))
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
