//! Collects the facts that status shows: the node's snapshot, the links, and what the driver has
//! learned. The election's thread publishes them as a [`Picture`], and [`painting`] composes the
//! [`Status`] when it is first read. Nothing is decided here.

mod candidates;
mod certificates;
mod healths;
mod lagging;
mod member_news;
mod observers;
mod painting;
mod presences;
mod readiness;
mod virtual_addresses;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use control::history::History;
use control::hooks::{HookFile, RunnerInUse};
use control::message::Message;
use control::model::{self, Status};
use election::{ClusterId, Epoch, Members, Moment, Node, NodeId, Snapshot, Span, Timing};
use rustls_pki_types::UnixTime;
use tracing::warn;

pub use self::readiness::ExecutorLife;
use super::chronicle::{Chronicle, Sight};
use super::copy_on_write::CopyOnWrite;
use super::member_log::MemberLog;
use super::roles::{IdleLeader, ShortRoles};
use super::saved_history::{SavedHistory, SavedTimes};
use super::store_status::StoreFacts;
use crate::elector::loop_gap::LoopGaps;
use crate::elector::observers::Observers;
use crate::elector::peers::LinkStatus;
use crate::elector::peers::health::{Health, HealthAlarm};
use crate::elector::peers::presence::ChangeId;
use crate::elector::peers::wire::Said;
use crate::elector::prepare;
use crate::tls::CertFacts;
use candidates::Candidates;
use certificates::Certificates;
use healths::Healths;
use lagging::LaggingVoters;
use presences::Presences;
use virtual_addresses::VirtualAddresses;

use crate::clock;
use crate::config::Config;
use crate::ipc::{Part, StartUp};
use crate::journal;

/// The facts at one moment, which the control socket answers from.
pub struct Picture {
    taken: Moment,
    pub snapshot: Snapshot,
    links: Vec<LinkStatus>,
    pub background: Background,
    /// Composed when it is first read.
    status: OnceLock<Status>,
}

pub(super) type HistoryRevision = (u64, Option<ChangeId>);

/// The hooks, as reported by the executor.
#[derive(Clone, Debug)]
pub struct HookList {
    /// Whether the hooks can run, or why not.
    pub ready: Result<(), String>,
    /// Each file. Empty until the executor has reported them.
    pub files: Vec<HookFile>,
    /// The number of systemd units that a promote starts, or `None` if it is unknown.
    pub followers: Option<u32>,
}

impl Picture {
    /// Returns the status at the time of this picture.
    #[must_use]
    pub fn status(&self) -> &Status {
        self.status.get_or_init(|| self.background.status(self.taken, &self.snapshot, &self.links))
    }

    /// Returns whether the status was composed.
    #[cfg(test)]
    pub(in crate::elector) fn is_composed(&self) -> bool {
        self.status.get().is_some()
    }

    /// Returns the status for a test to change.
    #[cfg(test)]
    pub(in crate::elector) fn status_mut(&mut self) -> &mut Status {
        let _ = self.status();
        self.status.get_mut().expect("it is composed")
    }

    /// Returns this node's health, as the other members should show it.
    #[must_use]
    pub fn health(&self) -> Health {
        self.background.health(self.taken, self.status(), &self.snapshot, &self.links)
    }

    /// Returns the history of bosses and members at the time of this picture.
    #[must_use]
    pub fn history(&self) -> History {
        let (cluster, node) = (self.background.cluster(), self.snapshot.me.as_str());
        let members = self.background.member_log.tell();
        let mut bosses =
            self.background.chronicle.tell(self.taken, cluster, node, &self.snapshot.state);
        if matches!(self.background.observers, Observers::Follows(_)) {
            // Its boss stays known for longer than a failover takes.
            for entry in &mut bosses.entries {
                entry.without_boss_ms = None;
            }
        }
        self.background.member_log.name_failed_checks(&mut bosses.entries);
        History { members, ..bosses }
    }

    pub(in crate::elector) fn chronicle(&self) -> &Chronicle {
        &self.background.chronicle
    }

    /// Returns the text of the history for the state directory.
    pub(in crate::elector) fn saved_history(&self) -> String {
        let bosses = self.history().entries.iter().filter_map(SavedTimes::of).collect();
        SavedHistory { bosses, members: self.background.member_log.saved() }.render()
    }

    /// Returns a value that changes when the saved history does.
    pub(super) fn history_revision(&self) -> HistoryRevision {
        (self.background.chronicle.revision(), self.background.member_log.latest())
    }
}

/// The data that does not come from the node: the configuration, the executor's reports and
/// measurements. Each picture has a copy, which costs much less than a status.
#[derive(Clone)]
pub struct Background {
    pub(in crate::elector) config: Arc<Config>,
    /// The cluster-wide part of the file, as last read.
    file: Arc<str>,
    certificates: CopyOnWrite<Certificates>,
    /// Problems on this server, as reported by the executor.
    troubles: BTreeMap<Part, String>,
    cluster: ClusterId,
    pub(in crate::elector) executor_pid: u32,
    /// Whether this process cleans up after a dead executor.
    pub(in crate::elector) cleans_up: bool,
    runner: RunnerInUse,
    pub(in crate::elector) hooks: CopyOnWrite<HookList>,
    /// Whether this node's hooks fit into the cluster's fence window, or why not.
    room: Result<(), String>,
    /// An error while the host is about to sleep.
    awake: Result<(), String>,
    /// The timing in the cluster state.
    timing: Timing,
    /// The executor has ended.
    pub(in crate::elector) executor_gone: bool,
    /// The last epoch that the executor has begun to demote.
    pub(in crate::elector) demoted: Epoch,
    /// The demote has succeeded, and only its record is missing (X5).
    pub(in crate::elector) lacks_record: bool,
    executor_life: ExecutorLife,
    /// The members that have founded another cluster since they were connected.
    second_clusters: BTreeSet<String>,
    /// The executor's alarm.
    pub(in crate::elector) alarm: Option<String>,
    /// Why a lost peer could not be confirmed to be off.
    pub(in crate::elector) fence_trouble: Option<String>,
    /// Why this node's certificate was not renewed.
    not_renewed: Option<String>,
    /// How long the hooks took to demote.
    pub(in crate::elector) demotes: Vec<model::DemoteTime>,
    /// The number of processes on this host, once they are counted.
    pub(in crate::elector) processes: Option<u64>,
    /// When the state directory was created, in seconds since 1970.
    pub(in crate::elector) since_s: Option<u64>,
    gaps: LoopGaps,
    chronicle: Chronicle,
    /// Why the last promote of this node failed, or `None` if it succeeded.
    pub(in crate::elector) promote_failed: Option<String>,
    healths: CopyOnWrite<Healths>,
    candidates: Candidates,
    lagging: LaggingVoters,
    presences: CopyOnWrite<Presences>,
    /// The problems of the members without a vote, as the leader tells them.
    told_troubles: Vec<(String, HealthAlarm)>,
    /// The member whose view an attached observer shows, and its verdict unless that is SAFE.
    told_verdict: Option<(NodeId, model::Level)>,
    pub(in crate::elector) member_log: CopyOnWrite<MemberLog>,
    /// How this node looks for other servers.
    pub(in crate::elector) discovery: Vec<model::Discovery>,
    /// The checks of this server.
    pub(in crate::elector) checks: CopyOnWrite<Vec<model::Check>>,
    /// The latest messages of operators, newest first.
    pub(in crate::elector) messages: Vec<Message>,
    /// The same for observers that are not members.
    said: Arc<Vec<Said>>,
    pub(in crate::elector) observers: Observers,
    addresses: CopyOnWrite<VirtualAddresses>,
    pub(in crate::elector) short_roles: ShortRoles,
    idle_leader: IdleLeader,
    /// What this node knows of the member that is a store; `None` if it does not ask it.
    pub(in crate::elector) store: Option<StoreFacts>,
}

impl Background {
    /// Creates it from the executor's data for the start.
    pub fn new(start: &StartUp, config: Config, cluster: ClusterId) -> Self {
        Self {
            room: Ok(()),
            awake: Ok(()),
            executor_life: ExecutorLife::Answers,
            second_clusters: BTreeSet::new(),
            timing: config.cluster.state.timing,
            file: prepare::canonical(start)
                .unwrap_or_else(|_| config.cluster.canonical.clone())
                .into(),
            config: Arc::new(config),
            certificates: Certificates::new(start.tls.facts(UnixTime::now()).ok()).into(),
            troubles: BTreeMap::new(),
            cluster,
            executor_pid: start.executor_pid,
            cleans_up: start.cleans_up,
            runner: start.runner.clone(),
            hooks: HookList { ready: start.ready.clone(), files: Vec::new(), followers: None }
                .into(),
            executor_gone: false,
            demoted: Epoch::default(),
            lacks_record: start.lacks_record,
            alarm: None,
            fence_trouble: None,
            not_renewed: None,
            demotes: start.demotes.clone(),
            processes: None,
            since_s: None,
            gaps: LoopGaps::new(),
            chronicle: Chronicle::new(clock::wall_s()),
            promote_failed: None,
            healths: CopyOnWrite::default(),
            candidates: Candidates::default(),
            presences: CopyOnWrite::default(),
            lagging: LaggingVoters::default(),
            told_troubles: Vec::new(),
            told_verdict: None,
            member_log: CopyOnWrite::default(),
            discovery: Vec::new(),
            checks: start.health.checks.clone().into(),
            messages: Vec::new(),
            said: Arc::default(),
            observers: Observers::None,
            addresses: CopyOnWrite::default(),
            short_roles: ShortRoles::default(),
            idle_leader: IdleLeader::default(),
            store: None,
        }
    }

    pub fn me(&self) -> &NodeId {
        &self.config.node.name
    }

    pub fn cluster(&self) -> &str {
        &self.config.cluster.name
    }

    pub fn cluster_id(&self) -> ClusterId {
        self.cluster
    }

    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the cluster-wide part of the file in its canonical form.
    pub fn file(&self) -> &str {
        &self.file
    }

    /// Applies a reload. Returns whether the node is ready, if that has changed.
    pub fn take(
        &mut self,
        config: Config,
        file: String,
        certificate: CertFacts,
    ) -> Option<Result<(), String>> {
        (self.config, self.file) = (Arc::new(config), file.into());
        self.certificates.own = Some(certificate);
        let timing = self.timing;
        self.set_timing(&timing)
    }

    /// Sets why the certificates on the disk cannot be used, or `None` if they can.
    pub fn set_tls_trouble(&mut self, why: Option<String>) {
        self.certificates.trouble = why;
    }

    /// Returns the facts of this node's certificate, or `None` if it cannot be read.
    pub fn certificate(&self) -> Option<&CertFacts> {
        self.certificates.own.as_ref()
    }

    /// Sets when another member's certificate ends, and whether it renews itself, as that member
    /// reported.
    pub fn set_certificate_end(&mut self, member: &str, not_after: i64, renews: bool) {
        self.certificates.set_other(member, not_after, renews);
    }

    /// Returns whether this node's certificate renews itself.
    pub fn renews(&self) -> bool {
        self.certificates.renews
    }

    /// Sets whether this node's certificate renews itself, and why the last attempts failed, if an
    /// operator should know. Returns whether anything has changed.
    pub fn set_renewal(&mut self, renews: bool, not_renewed: Option<String>) -> bool {
        let has_changed = renews != self.certificates.renews || not_renewed != self.not_renewed;
        (self.certificates.renews, self.not_renewed) = (renews, not_renewed);
        has_changed
    }

    /// Sets the problem with a part of this server, or `None` if none exists.
    pub fn set_trouble(&mut self, with: Part, why: Option<String>) {
        self.troubles.remove(&with);
        self.troubles.extend(why.map(|why| (with, why)));
    }

    /// Handles a change of the members: forgets what is known of nodes that were removed, and which
    /// nodes waited to be added.
    pub fn set_members(&mut self, before: Option<&Members>, members: &Members) {
        let is_new = |name: &NodeId| before.is_some_and(|before| before.find(name).is_none());
        self.presences.add(members.iter().filter(|(name, _)| is_new(name)));
        self.certificates.retain(|name| members.find(&NodeId::new(name)).is_some());
        self.healths.retain(|name| members.find(name).is_some());
        self.presences.retain(|name| members.find(name).is_some());
        self.candidates.retain(|name| members.find(&NodeId::new(name)).is_none());
    }

    /// Handles an attempt to connect or an announcement by a node that waits to be added.
    pub fn note_candidate(
        &mut self,
        name: &str,
        address: &str,
        version: Option<String>,
        is_witness: Option<bool>,
    ) {
        self.candidates.note(clock::now(), name, address, version, is_witness);
    }

    /// Records that the timer fired this late.
    pub fn record_late(&mut self, gap: Span) {
        self.warn_of_delay(gap);
        self.gaps.record_late(gap);
    }

    /// Records the duration of an iteration.
    pub fn record_iteration(&mut self, gap: Span) {
        self.warn_of_delay(gap);
        self.gaps.record(gap);
    }

    fn warn_of_delay(&self, gap: Span) {
        let third = self.timing.lease.part(3);
        if gap > third {
            warn!(
                message_id = journal::LOOP_STOOD_STILL,
                "the election's loop was blocked for {gap}: more than a third of the lease"
            );
        }
    }

    /// Returns when this node saw bosses act.
    pub fn sights(&self) -> Vec<Sight> {
        self.chronicle.sights(clock::now())
    }

    /// Learns when another member saw bosses act.
    pub fn learn(&mut self, sights: &[Sight]) {
        self.chronicle.learn(clock::now(), clock::wall_s(), sights);
    }

    /// Continues the history that an earlier elector of this node has saved.
    pub(in crate::elector) fn restore(&mut self, saved: SavedHistory) {
        self.chronicle.restore(clock::now(), clock::wall_s(), &saved.bosses);
        for (id, change) in saved.members {
            self.member_log.add(id, change);
        }
    }

    /// Sets what the executor knows about the virtual addresses.
    pub fn set_addresses(&mut self, all: Vec<model::VirtualAddress>) {
        self.addresses.set(clock::now(), all);
    }

    /// Returns the picture for the time before the loop starts.
    pub fn first_picture(&self, node: &Node) -> Picture {
        let now = clock::now();
        self.picture(now, node.snapshot(now), Vec::new())
    }

    /// Records which boss acts, and returns the current picture.
    pub fn paint(
        &mut self,
        now: Moment,
        mut snapshot: Snapshot,
        links: Vec<LinkStatus>,
    ) -> Picture {
        self.chronicle.look(now, clock::wall_s(), &snapshot);
        if let Some(store) = &self.store {
            self.chronicle.look_at_store(now, &snapshot, &store.view);
        }
        self.lagging.look(now, &snapshot);
        self.idle_leader.look(now, &snapshot);
        // A voter forgets a silent leader when it asks for votes. An observer never does that.
        let me = snapshot.state.members.find(&snapshot.me);
        if me.is_some_and(|me| !me.kind.votes()) && snapshot.promise_left == Span::ZERO {
            snapshot.leader.take_if(|leader| *leader != snapshot.me);
        }
        if let Some(reported) = self.reported_boss(now, &snapshot, &links) {
            self.chronicle.acts_unseen(now, reported.epoch);
        }
        self.picture(now, snapshot, links)
    }

    fn picture(&self, taken: Moment, snapshot: Snapshot, links: Vec<LinkStatus>) -> Picture {
        Picture { taken, snapshot, links, background: self.clone(), status: OnceLock::new() }
    }
}
