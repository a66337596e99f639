//! The virtual addresses in a transition. A promote records and sets them before its first hook. A
//! demote removes them after its last hook, and an urgent one before anything else. The network
//! thread does it ([`crate::executor::network`]); this waits for its answers, each for a limited
//! time.

use std::cell::RefCell;
use std::rc::Rc;

use election::{Epoch, Executor, Moment, Span};
use tokio::sync::{oneshot, watch};
use tracing::warn;

use super::cuts::{demote_cut, reached};
use super::disks::{Disks, PreparedHooks, Preparing, does_not_answer};
use super::sequence::DemoteLimit;
use super::{PATIENCE, Running, Transitions};
use crate::clock;
use crate::config::Config;
use crate::executor::blocking::run_within;
use crate::executor::network::{Network, NetworkConfig, Placed};
use crate::executor::record::Record;
use crate::executor::record::remembered::NotSaved;
use crate::journal;
use crate::local_task::spawn_local;

/// What a promote needs before it calls its first hook.
pub(super) struct Preparation {
    pub(super) config: Rc<Config>,
    pub(super) network: Network,
    pub(super) machine: Rc<RefCell<Executor>>,
    pub(super) disks: Disks,
    pub(super) preparing: Preparing,
    /// Whether a clean-up would find `config`.
    pub(super) saved: oneshot::Receiver<Result<(), NotSaved>>,
}

/// Why no hook is called.
pub(super) enum NotBegun {
    /// For the operator.
    Problem(String),
    Cancelled,
    PermitOver,
}

impl Preparation {
    /// Reads and records the hooks, records the addresses, and then sets them.
    pub(super) async fn carry_out(self, epoch: Epoch) -> Result<PreparedHooks, NotBegun> {
        let Self { config, network, machine, disks, preparing, saved } = self;
        let saved = tokio::select! {
            biased;
            saved = saved => saved.ok(),
            _ = clock::pause(PATIENCE) => None,
        };
        let saved = saved.ok_or_else(|| NotBegun::Problem(NO_RUN_DIRECTORY.to_owned()))?;
        saved.map_err(|why| NotBegun::Problem(why.to_string()))?;
        let places = places(&network, &config).await.map_err(NotBegun::Problem)?;
        let disks = disks.with_addresses(&places);
        let prepared = match preparing.begin() {
            Some(guard) => run_within(PATIENCE, move || guard.carry_out(&disks)).await,
            None => None,
        };
        let prepared = prepared.unwrap_or_else(|| Err(does_not_answer(&config.hooks.directory)));
        let prepared = prepared.map_err(NotBegun::Problem)?;
        if !places.is_empty() {
            let until = permit_end(&machine, epoch);
            let until = until.ok_or(NotBegun::PermitOver)?;
            let set = network.set(epoch, until, places);
            answer_within(PATIENCE, set).await.map_err(NotBegun::Problem)?;
        }
        Ok(prepared)
    }
}

impl Transitions {
    /// Applies changed addresses. If this node is boss, new ones are recorded before they are set.
    pub(super) fn reconfigure_addresses(&mut self) {
        if let Some(earlier) = self.setting_more.take() {
            earlier.abort();
        }
        if let Err(error) = self.network.configure(NetworkConfig::of(&self.config)) {
            warn!(
                message_id = journal::SYSTEM_REFUSES,
                "the virtual addresses cannot be managed: no thread could be started: {error}"
            );
        }
        let acting = match &self.running {
            Running::Promote { epoch, .. } => Some(*epoch),
            _ => self.promoted,
        };
        let Some(epoch) = acting.filter(|_| !self.config.addresses.is_empty()) else { return };
        let (network, machine, config) =
            (self.network.clone(), self.machine.clone(), self.config.clone());
        let task = spawn_local(async move {
            if let Err(why) = set_more(&network, &machine, &config, epoch).await {
                warn!(message_id = journal::ADDRESS_REFUSED, "after the reload: {why}");
            }
        });
        self.setting_more = Some(task.abort_handle());
    }
}

/// Sets the addresses of a reloaded configuration on a node that is boss. The old ones are gone, so it
/// waits for what is missing, such as an interface. The thread itself repeats what the kernel refuses.
async fn set_more(
    network: &Network,
    machine: &RefCell<Executor>,
    config: &Config,
    epoch: Epoch,
) -> Result<(), String> {
    let mut told = None;
    // If a demote has begun, it removes all of them.
    while permit_end(machine, epoch).is_some() {
        match (record_places(network, config).await, permit_end(machine, epoch)) {
            (Ok(places), Some(until)) => {
                return answer_within(PATIENCE, network.set(epoch, until, places)).await;
            }
            (Err(why), Some(_)) => {
                if told.replace(why.clone()).as_ref() != Some(&why) {
                    warn!(message_id = journal::ADDRESS_REFUSED, "after the reload: {why}");
                }
                let _ = clock::pause(BETWEEN_TRIES).await;
            }
            (_, None) => break,
        }
    }
    Ok(())
}

async fn record_places(network: &Network, config: &Config) -> Result<Vec<Placed>, String> {
    let places = places(network, config).await?;
    let record = Record::of_addresses(&config.node.record_directory());
    let lines: Vec<_> = places.iter().map(ToString::to_string).collect();
    let written = run_within(PATIENCE, move || record.add(&lines)).await;
    let written = written.ok_or(NO_RUN_DIRECTORY)?;
    written.map(|()| places).map_err(|error| error.to_string())
}

/// Returns where the addresses will be set. Neighbours are asked whether one of them has an
/// address.
async fn places(network: &Network, config: &Config) -> Result<Vec<Placed>, String> {
    if config.addresses.is_empty() {
        return Ok(Vec::new());
    }
    answer_within(PATIENCE, network.prepare()).await
}

/// X1: returns when the permit ends, if this node may act now.
fn permit_end(machine: &RefCell<Executor>, epoch: Epoch) -> Option<Moment> {
    let machine = machine.borrow();
    let permit = machine.permit().filter(|_| machine.may_act(clock::now(), epoch));
    permit.map(|permit| permit.until)
}

/// Removes the addresses. Returns an error if one may still be set at the end of the demote's time.
pub(super) async fn removed(
    network: &Network,
    epoch: Epoch,
    limit: &mut watch::Receiver<DemoteLimit>,
) -> Result<(), String> {
    let over = async {
        demote_cut(limit, 1, || true).await;
    };
    answer_before(over, network.remove(epoch)).await
}

/// The same with a fixed limit.
pub(in crate::executor) async fn removed_by(
    network: &Network,
    epoch: Epoch,
    limit: Moment,
) -> Result<(), String> {
    let over = async {
        let _ = reached(limit).await;
    };
    answer_before(over, network.remove(epoch)).await
}

async fn answer_within<T>(
    patience: Span,
    asked: oneshot::Receiver<Result<T, String>>,
) -> Result<T, String> {
    let over = async {
        let _ = clock::pause(patience).await;
    };
    answer_before(over, asked).await
}

/// Returns the answer of the network thread. It gets a moment for it even if the time is over
/// already.
async fn answer_before<T>(
    over: impl Future<Output = ()>,
    asked: oneshot::Receiver<Result<T, String>>,
) -> Result<T, String> {
    let over = async {
        over.await;
        let _ = clock::pause(TO_ANSWER).await;
    };
    tokio::select! {
        biased;
        answer = asked => answer.unwrap_or_else(|_| Err(NO_THREAD.to_owned())),
        () = over => Err(TOO_LATE.to_owned()),
    }
}

const BETWEEN_TRIES: Span = Span::from_secs(1);
const NO_RUN_DIRECTORY: &str = "the disk of the run directory does not answer";
const NO_THREAD: &str = "the network thread does not run";
const TOO_LATE: &str = "the kernel does not change virtual addresses in time: another program may \
                        hold its lock for the network";
/// The thread needs some microseconds. This is a part of the reserve for kills.
const TO_ANSWER: Span = Span::from_millis(5);
