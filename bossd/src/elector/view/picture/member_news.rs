//! What a node learns about the other members: from them, from the leader and by its connections.

use control::model::{Alarm, Level};
use election::{Members, NodeId, Snapshot};

use super::Background;
use crate::clock;
use crate::elector::observers::Observers;
use crate::elector::orders::MemberWarnings;
use crate::elector::peers::health::{Health, LostMember};
use crate::elector::peers::presence::PresenceReport;
use crate::elector::store::Rival;
use crate::elector::view::posture::{broke_its_word, cannot_use, denies_store};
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

    /// Returns the name of the store if the other server says that it cannot use it.
    pub(in crate::elector) fn store_lacked_by_other<'a>(
        &self,
        members: &'a Members,
    ) -> Option<&'a NodeId> {
        let (tie, _) = members.store()?;
        let lacks = |server: &NodeId| {
            self.has_alarm(server, |text| denies_store(text, server.as_str(), tie.as_str()))
                || self.ignores_store(server)
        };
        members.voting().any(lacks).then_some(tie)
    }

    fn ignores_store(&self, server: &NodeId) -> bool {
        self.healths.of(server).is_some_and(|health| health.ignores_store)
    }

    /// Returns an alarm for each server that has got its vote since its last report. That report
    /// could not say whether the server can use the store.
    pub(super) fn new_to_store<'a>(
        &'a self,
        snapshot: &'a Snapshot,
    ) -> impl Iterator<Item = (&'a str, Alarm)> {
        let members = &snapshot.state.members;
        let voters = snapshot.peers.iter().filter(|it| it.connected && members.has_vote(&it.node));
        voters.filter(|it| self.ignores_store(&it.node)).filter_map(|it| {
            let (server, (tie, _)) = (it.node.as_str(), members.store()?);
            let text = format!("{}it has not asked it yet", cannot_use(server, tie.as_str()));
            Some((server, Alarm { level: Level::Degraded, text }))
        })
    }

    /// Returns what the members have told that matters for a command.
    pub(in crate::elector) fn warnings(&self, members: &Members) -> MemberWarnings {
        let full = members.voting().filter(|it| self.has_full_disk(it)).cloned().collect();
        let other_lacks_store = self.store_lacked_by_other(members).is_some();
        let is_alarmed = |node: &&NodeId| {
            self.healths.of(node).is_some_and(|it| it.alarms.iter().any(|alarm| alarm.is_unsafe))
        };
        let alarmed = members.iter().map(|(node, _)| node).filter(is_alarmed).cloned().collect();
        let lacks_store =
            self.store.as_ref().is_some_and(|it| it.cannot_write || it.view.broke_its_word);
        let virtual_ips = self.config.virtual_ips().collect();
        MemberWarnings {
            full,
            lacks_store,
            other_lacks_store,
            alarmed,
            rival: Rival::None,
            virtual_ips,
        }
    }

    /// Returns whether another voter has found no record in the store, or an older one.
    pub(in crate::elector) fn misses_record(&self, members: &Members) -> bool {
        let is_older = |text: &str| {
            members.store().is_some_and(|it| text.starts_with(&broke_its_word(it.0.as_str())))
        };
        let is_lost = |text: &str| text.contains(MISSING) || is_older(text);
        members.voting().any(|server| self.has_alarm(server, is_lost))
    }

    /// Returns whether a voter has last reported that it is connected to another one.
    pub(in crate::elector) fn reaches(&self, voter: &NodeId, other: &NodeId) -> bool {
        self.healths.of(voter).is_some_and(|it| it.voters.iter().any(|name| name == other.as_str()))
    }

    pub(super) fn has_alarm(&self, member: &NodeId, is_it: impl Fn(&str) -> bool) -> bool {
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
        // An attached observer goes only by the reports of the members.
        if !matches!(self.observers, Observers::Follows(_)) {
            self.presences.connected(member);
        }
        self.second_clusters.remove(member.as_str());
    }

    /// Handles the news that a member has founded another cluster.
    pub fn found_second_cluster(&mut self, member: &NodeId) {
        self.second_clusters.insert(member.to_string());
    }

    /// Handles the last message of a member that stops in order.
    pub fn left(&mut self, member: &NodeId) {
        self.presences.left(member);
    }

    /// Learns from the leader which members are there.
    #[inline(never)]
    pub fn learn_presence(&mut self, leader: NodeId, report: PresenceReport) {
        self.told_verdict = report.verdict.map(|level| (leader.clone(), level));
        self.presences.learn(clock::now(), leader, report.youngest, report.absent);
        self.member_log.learn(clock::wall_s(), report.changes);
        self.told_troubles = report.troubles;
    }

    /// Handles the loss of a member's connection.
    pub fn lost(&mut self, member: &NodeId) {
        self.healths.lost(member);
        self.presences.lost(member);
    }

    /// Forgets a node that is no member. Its last report may have come after its removal.
    pub fn forget(&mut self, node: &NodeId) {
        self.healths.retain(|name| name != node);
    }

    /// Handles the confirmation that a member's host is off.
    pub fn is_off(&mut self, member: &NodeId) {
        self.healths.is_off(member, clock::now());
    }
}
