//! The election's loop, and the only owner of the [`Node`]. Each iteration handles one event,
//! performs the standing duties ([`super::keepers`]), carries out what the node requests and sets
//! the timer. The loop does not decide which node may be boss, and never waits for a disk, a hook,
//! an operator or a peer.

mod alarm;
mod apply_reload;
mod effects;
mod events;
mod executor;
mod paint;
mod peer_frames;
mod store_updates;

use std::collections::BTreeSet;
use std::sync::Arc;

use election::{ClusterState, Epoch, Incarnation, Moment, Node, NodeId, Span};
use tokio::signal::unix::Signal;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tracing::{debug, error, info, warn};

use super::acting::Acting;
use super::allowance::Allowance;
use super::control::{Access, ReloadRequest, Request};
use super::discovery::Discovery;
use super::keepers::authority::Authorities;
use super::keepers::fence::Fences;
use super::keepers::known_boss::KnownBoss;
use super::keepers::lost_state::LostState;
use super::keepers::new_incarnation::farewell;
use super::keepers::own_copy::OwnCopy;
use super::keepers::presence::ToldPresence;
use super::keepers::renewal::RenewalKeeper;
use super::keepers::roster::KnownNodes;
use super::keepers::silent_executor::ExecutorWatch;
use super::keepers::sleep::GoingToSleep;
use super::look_ups::LookUps;
use super::orders::{ClusterCommand, Forwards};
use super::peers::{PeerEvent, Peers, is_stop};
use super::says::Says;
use super::store::StoreMember;
use super::view::picture::{Background, Picture};
use super::view::reports::Reports;
use crate::state::directory::{Storage, StorageEvent};
use crate::tls::TlsMaterial;
use apply_reload::Reloading;
use events::{DriverEvent, EventSources};
use peer_frames::{BETWEEN_IGNORED, IGNORED_LINES};

use crate::clock::{self, AlarmTimer};
use crate::ipc::marker::OpenMarker;
use crate::ipc::{self, Part, ToElector, ToExecutor};
use crate::memory::WholeProgram;
use crate::parent::OpenParent;
use crate::{journal, sysexits};

/// An event updates the status if it is older than this, so that its times are accurate.
const PICTURE: Span = Span::from_millis(100);
/// The same on a follower while there is a boss.
const QUIET_PICTURE: Span = Span::from_millis(200);
/// While there is a boss, the loop turns at least this often, for the status and the standing duties.
/// This is longer than most heartbeats, which do that too: so a follower wakes up only for them.
const QUIET: Span = Span::from_millis(250);
/// The longest time between two messages to the executor, so that it sees that the elector is
/// alive.
pub(super) const SIGN_OF_LIFE: Span = Span::from_secs(1);

/// The sources of events.
pub struct Inputs {
    pub peers: mpsc::Receiver<PeerEvent>,
    pub storage: mpsc::UnboundedReceiver<StorageEvent>,
    pub operators: mpsc::Receiver<Request>,
    pub reloads: mpsc::Receiver<ReloadRequest>,
    /// Publishes the users and groups with rights on the control socket, and stops the task that
    /// looks them up at the start.
    pub access: (watch::Sender<Access>, AbortHandle),
    /// The default name of a member.
    pub host_name: String,
    pub look_ups: LookUps,
    pub reports: Reports,
    pub discovery: Discovery,
    /// What the executor has recorded, for the time after its death.
    pub marker: OpenMarker,
    /// The process of the executor.
    pub parent: OpenParent,
    /// Tells other threads what this node may do.
    pub acting: Arc<Acting>,
    /// Tells other threads the files with this node's certificate.
    pub tls: watch::Sender<TlsMaterial>,
    /// `None` if this node has a state, or was in no cluster before.
    pub lost_state: Option<LostState>,
    pub own_copy: OwnCopy,
    /// The member that is a record in a store.
    pub(super) store: StoreMember,
}

/// The elector's main task.
pub struct Driver {
    pub(super) node: Node,
    pub(super) peers: Peers,
    pub(super) storage: Storage,
    pub(super) executor: ipc::Sender<ToExecutor>,
    pub(super) background: Background,
    pub(super) pictures: watch::Sender<Arc<Picture>>,
    pub(super) forwards: Forwards,
    pub(super) reloading: Reloading,
    pub(super) roster: KnownNodes,
    /// Members that were connected before, but are not connected at the moment.
    pub(super) lost_members: BTreeSet<NodeId>,
    pub(super) peer_events: mpsc::Receiver<PeerEvent>,
    pub(super) storage_events: mpsc::UnboundedReceiver<StorageEvent>,
    pub(super) operators: mpsc::Receiver<Request>,
    pub(super) reloads: mpsc::Receiver<ReloadRequest>,
    pub(super) alarm: AlarmTimer,
    /// The time that the timer is set for. The delay of the loop is measured from it.
    pub(super) armed: Moment,
    pub(super) pictured: Option<Moment>,
    /// The start of the current iteration.
    pub(super) turn: Moment,
    /// The cluster state of the last iteration.
    pub(super) last_state: Option<Arc<ClusterState>>,
    /// Why the state directory refused the last write, or `None` if it did not.
    pub(super) refused: Option<String>,
    /// Whether a write has succeeded since the start.
    pub(super) has_written: bool,
    pub(super) reports: Reports,
    pub(super) says: Says,
    /// When the last report was due.
    pub(super) reported: Moment,
    /// When this node's health was last sent to all members.
    pub(super) health_sent: Moment,
    /// Limits the log lines about ignored messages.
    pub(super) ignored: Allowance,
    pub(super) known_boss: KnownBoss,
    pub(super) fences: Fences,
    pub(super) executor_watch: ExecutorWatch,
    pub(super) going_to_sleep: GoingToSleep,
    pub(super) told_presence: ToldPresence,
    pub(super) discovery: Discovery,
    pub(super) renewal: RenewalKeeper,
    pub(super) authorities: Authorities,
    pub(super) unborn: bool,
    pub(super) lost_state: Option<LostState>,
    /// M8: why this node holds back in elections, as status says it.
    pub(super) holds_back: Option<String>,
    pub(super) store: StoreMember,
    pub(super) own_copy: OwnCopy,
    pub(super) marker: OpenMarker,
    pub(super) parent: OpenParent,
    /// The role that the executor was given last, and until when.
    pub(super) role: Option<(Epoch, Moment)>,
    acting: Arc<Acting>,
    pub(super) whole_program: WholeProgram,
    tls: watch::Sender<TlsMaterial>,
    /// The end of the permit that the executor was given last.
    permitted: Moment,
    pub(super) end: Option<u8>,
}

impl Driver {
    pub fn new(
        node: Node,
        peers: Peers,
        storage: Storage,
        executor: ipc::Sender<ToExecutor>,
        background: Background,
        pictures: watch::Sender<Arc<Picture>>,
        inputs: Inputs,
    ) -> std::io::Result<Self> {
        let unborn = node.snapshot(clock::now()).state.is_unborn();
        let Inputs {
            peers: peer_events,
            storage: storage_events,
            operators,
            reloads,
            access,
            host_name,
            look_ups,
            reports,
            discovery,
            marker,
            parent,
            acting,
            tls,
            lost_state,
            own_copy,
            store,
        } = inputs;
        Ok(Self {
            node,
            peers,
            storage,
            executor,
            background,
            pictures,
            forwards: Forwards::new(super::seed()),
            reloading: Reloading::new(host_name, look_ups, access),
            roster: KnownNodes::default(),
            lost_members: BTreeSet::new(),
            peer_events,
            storage_events,
            operators,
            reloads,
            alarm: AlarmTimer::new()?,
            armed: clock::now(),
            turn: clock::now(),
            last_state: None,
            refused: None,
            has_written: false,
            reports,
            says: Says::new(super::seed(), clock::now()),
            reported: Moment::default(),
            health_sent: Moment::default(),
            ignored: Allowance::new(IGNORED_LINES, BETWEEN_IGNORED, clock::now()),
            pictured: None,
            known_boss: KnownBoss::default(),
            fences: Fences::default(),
            executor_watch: ExecutorWatch::default(),
            going_to_sleep: GoingToSleep::default(),
            told_presence: ToldPresence::default(),
            discovery,
            renewal: RenewalKeeper::new(clock::now(), super::seed()),
            authorities: Authorities::default(),
            unborn,
            lost_state,
            holds_back: None,
            store,
            own_copy,
            marker,
            parent,
            role: None,
            whole_program: WholeProgram::default(),
            acting,
            tls,
            permitted: Moment::default(),
            end: None,
        })
    }

    /// Runs until the node has left or cannot continue. Returns the exit status. The executor
    /// counts as gone when its channel closes or when its end is signalled, whichever comes first.
    pub async fn run(mut self, executor: mpsc::Receiver<ToElector>, life: Signal) -> u8 {
        let (me, cluster) = (self.background.me(), self.background.cluster());
        info!(message_id = journal::STARTED, "{me} of cluster {cluster} is up");
        self.executor.send(ToExecutor::Serving);
        self.executor_watch.heard(clock::now());
        let (cleaned, cleanings) = mpsc::unbounded_channel();
        let mut sources = EventSources::new(executor, life, cleanings);
        loop {
            self.finish_iteration();
            if let Some(status) = self.end {
                self.pictured = None;
                self.paint_if_due();
                self.peers.close(farewell(status)).await;
                if status == sysexits::OK {
                    let history = self.pictures.borrow().saved_history();
                    self.storage.save_history(history).await;
                }
                return status;
            }
            let now = clock::now();
            // A long iteration is as bad as a late timer.
            self.background.record_iteration(self.turn.elapsed(now));
            if let Err(error) = self.wake_at(now, now.plus(self.rest(now))) {
                let what = "without a timer the end of the lease would be missed (exit 71)";
                error!(message_id = journal::SYSTEM_REFUSES, "timerfd: {error}: {what}");
                return sysexits::SYSTEM;
            }
            let event = self.next_event(&mut sources).await;
            self.turn = clock::now();
            if !matches!(event, DriverEvent::Time) {
                // After a pause, another event can come before that of the timer, which is then set
                // anew and never seen.
                self.background.record_iteration(self.armed.elapsed(self.turn));
            }
            self.handle(event, &cleaned);
        }
    }

    /// Does what follows every event. The duties come first, so that their requests to the node are
    /// carried out at once, whether a new status is due or not.
    fn finish_iteration(&mut self) {
        self.perform_duties();
        // Before the executor gets the order to demote, and after it has got a longer permit.
        self.show_acting();
        self.carry_out();
        self.show_acting();
        self.paint_if_due();
        self.end_late_check();
    }

    /// The clocks are read after the event was received (PROTOCOL.md 3, "Which clock reading").
    fn handle(&mut self, event: DriverEvent, cleaned: &mpsc::UnboundedSender<bool>) {
        match event {
            DriverEvent::Time => {
                let now = clock::now();
                self.background.record_late(self.armed.elapsed(now));
                self.node.handle_timeout(now);
            }
            DriverEvent::Peer(event) => self.handle_peer(event),
            DriverEvent::Storage(event) => self.handle_storage(event),
            DriverEvent::Executor(Some(message)) => self.handle_executor(message),
            DriverEvent::Executor(None) => self.handle_executor_gone(cleaned),
            DriverEvent::CleanedUp(success) => self.handle_cleaned_up(success, cleaned),
            DriverEvent::Store(news) => self.handle_store(news),
            DriverEvent::Operator(Request::Say(request)) => self.handle_say(request),
            DriverEvent::Operator(Request::Change(request))
                if matches!(request.command, ClusterCommand::FoundAnew) =>
            {
                self.handle_new_cluster(request);
            }
            DriverEvent::Operator(request) => {
                let warnings = self.background.warnings(&self.node.state().members);
                self.forwards.take(request, &mut self.node, &self.peers, &warnings);
            }
            DriverEvent::Reload(request) => self.handle_reload_asked(request),
            DriverEvent::Checked(checked) => self.handle_checked(checked),
        }
    }

    fn handle_peer(&mut self, event: PeerEvent) {
        match event {
            PeerEvent::Received { peer, incarnation, frame } => {
                self.handle_frame(&peer, incarnation, &frame);
            }
            PeerEvent::Connected { peer, incarnation } => {
                self.send_certificate(Some(&peer));
                self.send_health(&peer);
                self.told_presence.connected(&peer);
                let (peer, life) = (NodeId::new(&peer), Incarnation(incarnation));
                self.background.connected(&peer);
                self.ask_for_members(peer.as_str());
                self.node.handle_connected(clock::now(), &peer, life);
                self.reassert_after(&peer);
                self.pictured = None;
            }
            PeerEvent::Lost { peer, reason } => {
                let peer = NodeId::new(&peer);
                if is_stop(&reason) {
                    // The first release says it only here.
                    self.handle_leaving(&peer);
                }
                self.node.handle_lost(clock::now(), &peer);
                self.forwards.lost(&peer);
                self.authority_lost(peer.as_str());
                self.background.lost(&peer);
                self.send_last_alarms(peer.as_str());
                self.roster.told(&peer);
                if self.is_member(peer.as_str()) {
                    self.lost_members.insert(peer);
                } else {
                    self.background.forget(&peer);
                }
                self.pictured = None;
            }
            // It may have been added since it tried to connect.
            PeerEvent::Candidate { name, .. } if self.is_member(&name) => {}
            PeerEvent::Candidate { name, address, version, can_join, is_witness } => {
                self.background.note_candidate(&name, &address, version.clone(), Some(is_witness));
                self.handle_candidate(name, &address, version, can_join);
                self.pictured = None;
            }
            PeerEvent::Unlisted { name, address } => {
                debug!("{name} is not in the list of members: asking the others");
                self.handle_unlisted(name, address);
            }
            PeerEvent::Removed { by, state } => self.handle_removed(&by, state),
            // The peer layer has logged this. Status shows it as the link's refusal.
            PeerEvent::Refused { .. } => self.pictured = None,
        }
    }

    /// K2: tells the core which voters warn of their disks, and whether the other server lacks the store.
    fn tell_full_disks(&mut self) {
        let members = &self.node.state().members;
        let store = self.background.store_lacked_by_other(members);
        let full = members.voting().filter(|it| self.background.has_full_disk(it));
        self.node.warn_of_disks(full.chain(store).cloned().collect());
    }

    #[inline(never)]
    fn handle_storage(&mut self, event: StorageEvent) {
        match event {
            StorageEvent::Done { written, took, refused } => {
                // The write is retried. The node reports when writes succeed again.
                if let Some(why) = refused.as_ref().filter(|_| refused != self.refused) {
                    warn!("the state directory refused a write: {why}");
                }
                self.refused = refused;
                self.has_written |= written.durable;
                debug!("write {} took {took}", written.generation);
                self.node.handle_written(clock::now(), written);
            }
            StorageEvent::Shortage(why) => {
                if let Some(why) = &why {
                    warn!(message_id = journal::DISK_SHORTAGE, "{why}");
                } else {
                    info!("the disk of the state directory is no longer full or read-only");
                }
                self.background.set_trouble(Part::Disk, why);
                self.tell_full_disks();
            }
            StorageEvent::Replaced(why) => {
                error!(
                    message_id = journal::STATE_UNKNOWN,
                    "{why}. Nothing was written there; restarting with its content (exit 74)"
                );
                self.end = Some(sysexits::IO);
            }
            StorageEvent::Broken(what) => {
                error!(
                    message_id = journal::STATE_UNKNOWN,
                    "{what}: the content of the disk is unknown (exit 74)"
                );
                self.end = Some(sysexits::IO);
            }
        }
    }
}

#[cfg(test)]
mod tests;
