//! The elector's part of a reload. A request on the control socket goes to the executor, which
//! reads the files. A thread checks them, and one iteration of the loop applies them. The result
//! returns to the client that asked.

use std::collections::BTreeMap;

use control::reload::{Change, Effect, ReloadOutcome};
use election::{Moment, Phase, Snapshot, Span};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;
use tracing::info;

use super::Driver;
use crate::clock;
use crate::config::{Attach, HooksConfig, can_be_applied, canonical_of, differences, is_order};
use crate::elector::control::{Access, ReloadRequest};
use crate::elector::look_ups::LookUps;
use crate::elector::prepare::{Before, Prepared, prepare};
use crate::ipc::{Anew, AppliedReload, ToExecutor};
use crate::logging;

/// The time limit for the check, in case the database of groups hangs.
const PREPARING: Span = Span::from_secs(4);
/// More than the number of control connections. If there are more requests, the oldest are
/// forgotten, because their clients have given up.
const WAITING: usize = 256;

/// The result of a check, with its number.
pub(super) type CheckedFiles = (u64, Result<Box<Prepared>, RefusedFiles>);

pub(super) enum RefusedFiles {
    Invalid(Vec<String>),
    /// They have failed their trial with the store, for this reason.
    ByStore(String),
}

/// The reloads in progress.
pub(in crate::elector) struct Reloading {
    host_name: String,
    look_ups: LookUps,
    access: watch::Sender<Access>,
    /// The task that still looks up the groups from the first configuration.
    first_access: AbortHandle,
    /// The number of the last request.
    asked: u64,
    waiting: BTreeMap<u64, oneshot::Sender<ReloadOutcome>>,
    /// The number of the last check, and its deadline. `until` is `None` while no check runs.
    checks: u64,
    until: Option<Moment>,
    done: mpsc::UnboundedSender<CheckedFiles>,
    pub(super) checked: mpsc::UnboundedReceiver<CheckedFiles>,
}

impl Reloading {
    pub(super) fn new(
        host_name: String,
        look_ups: LookUps,
        (access, first_access): (watch::Sender<Access>, AbortHandle),
    ) -> Self {
        let (done, checked) = mpsc::unbounded_channel();
        Self {
            host_name,
            look_ups,
            access,
            first_access,
            asked: 0,
            waiting: BTreeMap::new(),
            checks: 0,
            until: None,
            done,
            checked,
        }
    }
}

impl Driver {
    /// Handles a request on the control socket.
    #[inline(never)]
    pub(super) fn handle_reload_asked(&mut self, request: ReloadRequest) {
        let ReloadRequest { by, reply } = request;
        info!("reload asked for by {by}");
        let reloading = &mut self.reloading;
        reloading.asked += 1;
        if let Some(reply) = reply {
            reloading.waiting.retain(|_, reply| !reply.is_closed());
            while reloading.waiting.len() >= WAITING {
                reloading.waiting.pop_first();
            }
            reloading.waiting.insert(reloading.asked, reply);
        }
        let ask = reloading.asked;
        self.send_to_executor(ToExecutor::Reload { ask });
    }

    /// Checks the files that the executor has read.
    pub(super) fn handle_new_files(&mut self, files: Anew) {
        let before = Before {
            config: self.background.config.clone(),
            cluster: self.background.cluster_id(),
            host_name: self.reloading.host_name.clone(),
            place: self.storage.place().clone(),
            look_ups: self.reloading.look_ups.clone(),
            runtime: Handle::current(),
        };
        self.reloading.checks += 1;
        let (number, done) = (self.reloading.checks, self.reloading.done.clone());
        self.reloading.until = Some(clock::now().plus(PREPARING));
        let thread = std::thread::Builder::new().name("reload".to_owned());
        let store_accepts = self.try_store_files(files.store.as_ref());
        let check = move || {
            let prepared = prepare(files, &before).map_err(RefusedFiles::Invalid)?;
            store_accepts().map(|()| Box::new(prepared)).map_err(RefusedFiles::ByStore)
        };
        let started = thread.spawn(move || drop(done.send((number, check()))));
        if let Err(error) = started {
            self.answer_executor(Err(vec![format!("no thread could be started: {error}")]));
        }
    }

    /// Gives up a check that takes too long.
    pub(super) fn end_late_check(&mut self) {
        if self.reloading.until.is_some_and(|until| until.over_when_either(clock::now())) {
            self.answer_executor(Err(vec![format!(
                "the files could not be checked within {PREPARING}: does the database of groups \
                 ([control] operators) answer?"
            )]));
        }
    }

    #[inline(never)]
    pub(super) fn handle_checked(&mut self, (number, found): CheckedFiles) {
        if self.reloading.until.is_none() || number != self.reloading.checks {
            return;
        }
        let taken = match found {
            Ok(prepared) => self.take(*prepared),
            Err(RefusedFiles::Invalid(problems)) => Err(problems),
            Err(RefusedFiles::ByStore(why)) => Err(vec![self.refuse_store_files(&why)]),
        };
        self.answer_executor(taken);
        self.pictured = None;
    }

    fn answer_executor(&mut self, taken: Result<AppliedReload, Vec<String>>) {
        self.reloading.until = None;
        self.send_to_executor(ToExecutor::Taken(taken));
    }

    /// X2: refuses a longer escalation that does not fit into D of this node's claim. The next boss waits only
    /// for that, whatever the cluster or the file says by now. After a failed demote, that time is over.
    fn require_room(&self, hooks: &HooksConfig) -> Result<(), String> {
        let Snapshot { me, incarnation, phase, stuck, state, .. } =
            self.node.snapshot(clock::now());
        let held = state.claim.held_by(&me, incarnation).filter(|_| phase != Phase::Idle && !stuck);
        let Some(fence) = held.map(|held| held.fence) else { return Ok(()) };
        let needs = hooks.escalation_budget();
        let grows = needs > self.background.config.hooks.escalation_budget();
        if !grows || hooks.check_room(fence).is_ok() {
            return Ok(());
        }
        Err(format!(
            "this server became boss with a fence window of {fence}, which is too short for the {needs} \
             that on-fence-failure would take. Apply the longer fence-window, hand over with `bossctl \
             resign`, then reload again"
        ))
    }

    /// Applies the whole configuration, or nothing.
    fn take(&mut self, prepared: Prepared) -> Result<AppliedReload, Vec<String>> {
        let Prepared { config, canonical, tls, facts, cluster_ids, access, mut notes, store } =
            prepared;
        self.require_room(&config.hooks).map_err(|why| vec![why])?;
        self.peers.renew(&tls, &cluster_ids).map_err(|error| vec![error.to_string()])?;
        logging::set_level(config.log.level);
        self.reloading.first_access.abort();
        self.reloading.access.send_replace(access);
        self.peers.set_virtual_ips(config.virtual_ips());
        self.discovery.restart(&config, &tls, &cluster_ids);
        self.copy_settings();
        self.tls.send_replace(tls);
        self.renew_store(store);
        notes.extend(self.store.needs_restart(&config));
        self.background.discovery.clear();
        let ready = self.background.take(config, canonical, facts);
        self.renewal.check_soon(clock::now());
        self.send_certificate(None);
        self.handle_readiness(ready);
        Ok(AppliedReload { changes: self.differences_from_cluster(), notes })
    }

    /// Returns the keys in which the file differs from the cluster's settings.
    fn differences_from_cluster(&self) -> Vec<Change> {
        let state = self.node.snapshot(clock::now()).state;
        let agreed = canonical_of(self.background.cluster(), &state);
        let judge = |key: &str| {
            if state.is_unborn() {
                (Effect::Restart, "the cluster has not started yet: restart bossd on every node")
            } else if can_be_applied(key) {
                (
                    Effect::Cluster,
                    "the cluster's value applies until `bossctl apply` publishes the file's",
                )
            } else if self.background.config().node.attach == Attach::Follows {
                (
                    Effect::Cluster,
                    "the cluster's members apply; if this observer reaches none of them, restart bossd",
                )
            } else {
                (
                    Effect::Cluster,
                    "the cluster's members apply; `bossctl member` changes them: see MEMBERS AND \
                     ADDRESSES in bossd(8)",
                )
            }
        };
        let mut differing = differences(&agreed, self.background.file());
        // The order in the file counts only at the first start, and no command changes it.
        differing.retain(|(key, _, _)| state.is_unborn() || !is_order(key));
        let changes = differing.into_iter().map(|(key, old, new)| {
            let (effect, why) = judge(&key);
            Change { key, old, new, effect, why: Some(why.to_owned()) }
        });
        changes.collect()
    }

    /// Sends the result of a reload to the clients that asked for it.
    pub(super) fn handle_reloaded(&mut self, asks: &[u64], outcome: &ReloadOutcome) {
        for ask in asks {
            if let Some(reply) = self.reloading.waiting.remove(ask) {
                // This fails if the client has given up.
                let _ = reply.send(outcome.clone());
            }
        }
    }
}
