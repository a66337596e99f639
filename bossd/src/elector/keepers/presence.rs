//! Tells others which members are there: that this node stops in order, to all members; what the
//! leader knows about all of them, to all members; and each change, to the `members` hooks of this
//! server. Only the leader records the changes for the history.

use std::collections::BTreeSet;

use control::history::MemberEvent;
use control::model::{Boss, Phase, Presence, Standing, Status};
use election::{ClusterState, Kind, Members, Moment, NodeId, Span};

use crate::clock;
use crate::elector::driver::Driver;
use crate::elector::peers::Frame;
use crate::elector::peers::health::HealthAlarm;
use crate::elector::peers::presence::{Absence, ChangeId, PresenceReport, Youngest};
use crate::elector::peers::wire::kind;
use crate::elector::view::member_log::{BACK, LEFT, LOST, list_changes, role_changes};
use crate::ipc::{ListedMember, ToExecutor};

/// The shortest time between two reports to all members, in case a link is unstable.
const BETWEEN_TWO: Span = Span::from_secs(1);
/// How long the hooks wait for a boss, and after the start for all members. So they are not called
/// in the middle of a failover, where a promote would have to end them.
const PATIENCE: Span = Span::from_secs(5);

/// What others were told.
#[derive(Default)]
pub(crate) struct ToldPresence {
    /// The last report to all members. `None` if this node does not lead.
    report: Option<ToldReport>,
    /// Members that have connected since.
    newcomers: BTreeSet<NodeId>,
    /// The last list for the hooks.
    hooks: Option<Vec<ListedMember>>,
    /// Since when a newer list waits.
    waits: Option<Moment>,
}

struct ToldReport {
    /// The absent members, and whether they left in order.
    absent: Vec<(String, bool)>,
    troubles: Vec<(String, HealthAlarm)>,
    latest: Option<ChangeId>,
    youngest: Option<Youngest>,
    at: Moment,
}

impl ToldPresence {
    /// Handles a new connection.
    pub(crate) fn connected(&mut self, peer: &str) {
        self.newcomers.insert(NodeId::new(peer));
    }
}

impl Driver {
    /// Tells all members that this node stops in order.
    pub(crate) fn send_leaving(&self) {
        let frame = Frame::new(kind::LEAVING, Vec::new());
        for (name, _) in self.node.state().members.iter() {
            drop(self.peers.send(name.as_str(), &frame));
        }
    }

    /// Handles the last message of a member that stops in order.
    pub(crate) fn handle_leaving(&mut self, peer: &NodeId) {
        self.background.left(peer);
        self.node.handle_stopped(clock::now(), peer);
        self.pictured = None;
    }

    /// Tells others what has changed, if the control thread has composed a new status.
    pub(crate) fn tell_new_presence(&mut self, now: Moment) {
        if !self.reports.composed.has_changed().unwrap_or(false) {
            return;
        }
        let picture = self.reports.composed.borrow_and_update().clone();
        if let Some(picture) = picture {
            self.tell_presence(now, picture.status(), &picture.snapshot.state.members);
        }
    }

    #[inline(never)]
    fn tell_presence(&mut self, now: Moment, status: &Status, members: &Members) {
        self.background.short_roles.see(now, &status.roles);
        if status.this.standing == Standing::Leader {
            self.record_presence(status);
            self.report_presence(now, status, members);
        } else {
            self.told_presence.report = None;
            self.told_presence.newcomers.clear();
        }
        if !self.background.executor_gone {
            self.tell_members_hooks(now, status);
        }
    }

    /// Records for the history which members left, were lost or came back, and which checks and
    /// demotes fail.
    fn record_presence(&mut self, status: &Status) {
        let (term, wall_s) = (status.this.state_version.term, clock::wall_s());
        for member in &status.members {
            let name = &member.name;
            let (event, text) = match (member.presence, self.background.member_log.is_away(name)) {
                (Some(Presence::Connected), true) => (BACK, format!("{name} came back")),
                (Some(Presence::Left), false) => (LEFT, format!("{name} left")),
                // One that was never connected is not lost.
                (Some(Presence::Lost), false) if member.last_seen_ms.is_some() => {
                    (LOST, format!("{name} was lost"))
                }
                _ => continue,
            };
            let ago_ms = member.last_seen_ms.filter(|_| event != BACK).unwrap_or_default();
            let at_s = wall_s.saturating_sub(ago_ms / 1_000);
            let (member, event) = (name.clone(), event.to_owned());
            self.background.member_log.record(term, MemberEvent { at_s, member, event, text });
        }
        let log = &mut self.background.member_log;
        let checks = log.new_checks(wall_s, &status.members);
        for change in checks.into_iter().chain(log.new_demotes(wall_s, status)) {
            log.record(term, change);
        }
    }

    /// Records for the history what has changed in the list of members and in their roles. `before` is
    /// the state before `state`.
    pub(super) fn record_list_changes(
        &mut self,
        before: Option<&ClusterState>,
        state: &ClusterState,
    ) {
        if before.is_none_or(|before| before.members != state.members) {
            let observers = state.members.iter().filter(|(_, it)| it.kind == Kind::Observer);
            self.background.member_log.set_observers(observers.map(|(name, _)| name.as_str()));
        }
        let has_changed =
            |before: &&ClusterState| before.members != state.members || before.roles != state.roles;
        let Some(before) = before.filter(has_changed) else { return };
        let leads = self.node.standing() == election::Standing::Leader;
        // M7: the founder removes the others before it leads.
        let me = self.background.me();
        let has_founded =
            before.founding != state.founding && state.members.iter().all(|(name, _)| name == me);
        if before.is_unborn() || !(leads || has_founded) {
            return;
        }
        let at_s = clock::wall_s();
        let of_roles = role_changes(at_s, &before.roles, &state.roles);
        let changes = list_changes(at_s, &before.members, &state.members).into_iter();
        for change in changes.chain(of_roles) {
            self.background.member_log.record(state.version.term.0, change);
        }
    }

    /// Sends a report to all members if it has changed, and a complete one to new connections. `members`
    /// are those of the status.
    fn report_presence(&mut self, now: Moment, status: &Status, members: &Members) {
        let newcomers = std::mem::take(&mut self.told_presence.newcomers);
        let absent = status.members.iter().filter(|it| it.presence != Some(Presence::Connected));
        let absent: Vec<Absence> = absent
            .map(|it| Absence {
                name: it.name.clone(),
                left: it.presence == Some(Presence::Left),
                for_ms: it.last_seen_ms,
            })
            .collect();
        let names: Vec<_> = absent.iter().map(|it| (it.name.clone(), it.left)).collect();
        let log = &self.background.member_log;
        let (latest, youngest) = (log.latest(), Youngest::of(members));
        let troubles = self.background.troubles_without_vote(status);
        let told = self.told_presence.report.as_ref();
        let is_new = told.is_none_or(|told| {
            told.absent != names
                || told.latest != latest
                || told.youngest != youngest
                || told.troubles != troubles
        });
        let is_due = told.is_none_or(|told| told.at.plus(BETWEEN_TWO).over_when_either(now));
        let to_all = is_new && is_due;
        if !to_all && newcomers.is_empty() {
            return;
        }
        let frame = |known: Option<ChangeId>| {
            let changes = log.after(clock::wall_s(), known);
            let (absent, troubles, youngest) = (absent.clone(), troubles.clone(), youngest.clone());
            let report = PresenceReport { absent, changes, troubles, verdict: None, youngest };
            Frame::new(kind::PRESENCE, report.to_body())
        };
        let (whole, news) = (frame(None), frame(told.and_then(|told| told.latest)));
        for (name, _) in self.node.state().members.iter() {
            // If the peer is not connected, it gets this when it connects.
            if newcomers.contains(name) {
                drop(self.peers.send(name.as_str(), &whole));
            } else if to_all {
                drop(self.peers.send(name.as_str(), &news));
            }
        }
        if to_all {
            let report = ToldReport { absent: names, troubles, latest, youngest, at: now };
            self.told_presence.report = Some(report);
        }
    }

    /// Gives the executor the list of members if it has changed, when a boss acts.
    fn tell_members_hooks(&mut self, now: Moment, status: &Status) {
        let (shown, kept) = (status.this.state_version, self.node.kept_state().version);
        let may_fail = !status.this.disk_ok || self.background.has_full_disk(self.background.me());
        if may_fail && (shown.term, shown.index) > (kept.term.0, kept.index) {
            // The leader sends this state again and again, and each refused write takes it back.
            return;
        }
        let members: Vec<_> = status.members.iter().map(ListedMember::of).collect();
        let told = &mut self.told_presence;
        if told.hooks.as_ref() == Some(&members) {
            told.waits = None;
            return;
        }
        // With a long lease, the connection to a lost boss ends before the promise to it.
        let is_here = |name: &str| status.member(name).is_some_and(|member| member.connected);
        let acts = |boss: &&Boss| boss.phase == Phase::Boss && is_here(&boss.node);
        let boss = status.boss.as_ref().filter(acts);
        let are_all_here = || members.iter().all(|it| it.presence == Presence::Connected);
        // An attached observer knows a boss for some seconds after its end.
        let may_be_gone = status.is_attached() && status.quorum.connected < status.quorum.needed;
        let is_settled = boss.is_some() && !may_be_gone && (told.hooks.is_some() || are_all_here());
        let since = *told.waits.get_or_insert(now);
        if !is_settled && !since.plus(PATIENCE).over_when_either(now) {
            return;
        }
        let epoch = boss.map(|boss| boss.epoch);
        let current = boss.map(|boss| NodeId::new(&boss.node));
        let mut facts = self.hook_facts(epoch, current.as_ref(), String::new());
        // The cluster state can be newer than this status.
        facts.members = members.iter().map(|member| member.name.clone()).collect();
        if self.executor.send(ToExecutor::Members { facts, members: members.clone() }) {
            (self.told_presence.hooks, self.told_presence.waits) = (Some(members), None);
        }
    }
}
