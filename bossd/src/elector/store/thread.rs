//! The thread that talks to the store. The election never waits for it: orders and news go through
//! channels. It encodes and signs the record.

use std::cell::Cell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use ::store::check::Unfit;
use ::store::probe::{ProbeResult, Tries, probe};
use ::store::{Expiry, Failure, Object, Store, Swap};
use election::{ClusterState, Span, StoreAnswer, StoreOrder, StoreRequest, Tag};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::sync::oneshot;
use tokio::task::{LocalSet, spawn_blocking};
use tracing::info;

use super::fitness::{self, FILE, FitnessResult, NoVerdict};
use super::object::{Helpers, Related, StoreAccess, StoreObject};
use super::rival::{self, RivalReads};
use super::trial::{FOR_NEW_FILES, TrialResult, try_files, try_write};
use crate::elector::control::ControlRequest;
use crate::ipc::store::StoreFiles;
use crate::local_task::spawn_local;
use crate::state::record::{NoRecord, RecordText};
use crate::tls::AuthorityId;
use crate::{clock, memory};

/// Sends orders to the thread. It ends when this is dropped. The proxy has one request under way, and
/// gives up one a second at most, so the queue stays short.
pub(super) struct StoreThread(UnboundedSender<ToStore>);

pub(super) enum ToStore {
    /// Use this record from now on.
    Open(Box<StoreAccess>),
    Do(StoreWork),
    /// Read the record for a command that founds the cluster anew. The state is that of the node.
    FindRival(Box<ControlRequest>, Arc<ClusterState>),
    /// Find out whether the store accepts these files, without using them for the record yet.
    TryFiles(StoreFiles, oneshot::Sender<Result<(), String>>),
}

/// What the thread does with the record.
pub(super) enum StoreWork {
    /// Read the last verdict on the store.
    Recall,
    /// Check whether the store keeps its word, until `stop` is set.
    Check { stop: Arc<AtomicBool> },
    /// Find out whether this server may write.
    TryWrite,
    /// Find out whether the store still keeps conditions, and whether this server may write the record.
    Probe { with_record: bool },
    /// Carry out a request of the proxy. `state` is that of the node.
    Ask { request: StoreRequest, state: Arc<ClusterState> },
}

/// What the thread tells the driver.
pub(in crate::elector) struct StoreNews {
    pub(super) seat: u64,
    pub(super) what: FromStore,
}

pub(super) enum FromStore {
    Done(StoreResult),
    /// What the reads for this command have shown.
    Rival(Box<ControlRequest>, RivalReads),
}

pub(super) enum StoreResult {
    Answer(Answered),
    /// Other credentials are in use, which state this end.
    Opened(Option<Expiry>),
    Recalled(Option<FitnessResult>),
    /// The end of a check.
    Checked(Result<FitnessResult, NoVerdict>),
    Tried(TrialResult),
    /// With a verdict if the store has failed.
    Probed(ProbeResult, Option<FitnessResult>),
}

/// The answer to a request of the proxy.
pub(super) struct Answered {
    pub(super) id: u64,
    pub(super) answer: StoreAnswer,
    pub(super) origin: Origin,
    /// How long the request has waited for a name server. The store is not to blame for that.
    pub(super) look_up: Span,
}

/// What a request has shown of the writer of the object. The election does not need this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Unknown,
    /// The object is a [rival](NoRecord::is_rival).
    Rival,
    /// A voter has signed it with a certificate of this authority.
    Issued(AuthorityId),
}

impl StoreThread {
    /// Starts the thread. Call this before the election runs in real time.
    pub(super) fn start(helpers: Helpers) -> io::Result<(Self, UnboundedReceiver<StoreNews>)> {
        let (orders, taken) = mpsc::unbounded_channel();
        let (news, told) = mpsc::unbounded_channel();
        // The files of the verdicts need one more thread at times.
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().max_blocking_threads(1).build()?;
        std::thread::Builder::new().name("store".to_owned()).spawn(move || {
            LocalSet::new().block_on(&runtime, serve(taken, &news, &helpers));
            runtime.shutdown_background();
        })?;
        Ok((Self(orders), told))
    }

    pub(super) fn send(&self, order: ToStore) {
        // The thread ends with this process.
        let _ = self.0.send(order);
    }
}

async fn serve(
    mut orders: UnboundedReceiver<ToStore>,
    news: &UnboundedSender<StoreNews>,
    helpers: &Helpers,
) {
    let mut present: Option<Rc<OpenRecord>> = None;
    while let Some(order) = orders.recv().await {
        let news = news.clone();
        // Each in its own task, because an answer can take long.
        match (order, present.clone()) {
            (ToStore::Open(access), former) => {
                let what = FromStore::Done(StoreResult::Opened(access.expiry()));
                let _ = news.send(StoreNews { seat: access.seat, what });
                present = Some(Rc::new(OpenRecord::new(*access, former.as_deref(), helpers)));
            }
            (ToStore::Do(work), Some(record)) => {
                let helpers = helpers.clone();
                spawn_local(async move {
                    let what = FromStore::Done(record.carry_out(work, &helpers).await);
                    let _ = news.send(StoreNews { seat: record.access.seat, what });
                });
            }
            (ToStore::FindRival(request, state), Some(record)) => {
                spawn_local(async move {
                    let read = async || record.ask(StoreOrder::Read, &state).await;
                    let what = FromStore::Rival(request, rival::find(read).await);
                    let _ = news.send(StoreNews { seat: record.access.seat, what });
                });
            }
            (ToStore::TryFiles(files, reply), Some(record)) => {
                let helpers = helpers.clone();
                spawn_local(async move { reply.send(record.try_files(files, &helpers).await) });
            }
            (ToStore::Do(_) | ToStore::FindRival(..) | ToStore::TryFiles(..), None) => {}
        }
    }
}

/// The record, as this thread uses it.
struct OpenRecord {
    access: StoreAccess,
    /// Why it cannot be reached, if that is certain.
    object: Result<StoreObject, String>,
    /// The number of the seat that was opened last, for all records of this thread.
    last_seat: Rc<Cell<u64>>,
}

impl OpenRecord {
    fn new(access: StoreAccess, former: Option<&Self>, helpers: &Helpers) -> Self {
        let last_seat = former.map_or_default(|it| Rc::clone(&it.last_seat));
        last_seat.set(access.seat);
        let former = former.and_then(|it| it.object.as_ref().ok()).map(Related::Former);
        let object = StoreObject::open(&access, access.beside.as_deref(), former, helpers);
        Self { access, object, last_seat }
    }

    async fn carry_out(&self, work: StoreWork, helpers: &Helpers) -> StoreResult {
        match work {
            StoreWork::Recall => StoreResult::Recalled(self.recall(helpers).await),
            StoreWork::Check { stop } => StoreResult::Checked(self.check(&stop, helpers).await),
            StoreWork::TryWrite => StoreResult::Tried(match (self.beside(helpers), &self.object) {
                (Ok(object), Ok(record)) => try_write(&object, record).await,
                _ => TrialResult::CannotRead,
            }),
            StoreWork::Probe { with_record } => self.probe(with_record, helpers).await,
            StoreWork::Ask { request: StoreRequest { id, order }, state } => {
                let begun = clock::now();
                let (answer, origin) = self.ask(order, &state).await;
                let look_up = match &self.object {
                    Ok(StoreObject::Remote(remote)) => remote.waited_since(begun),
                    _ => Span::ZERO,
                };
                StoreResult::Answer(Answered { id, answer, origin, look_up })
            }
        }
    }

    async fn ask(&self, order: StoreOrder, state: &ClusterState) -> (StoreAnswer, Origin) {
        let (mut answer, origin) = match &self.object {
            Ok(object) => ask(object, &self.access.text, order, state).await,
            Err(why) => (StoreAnswer::Failed { why: why.clone() }, Origin::Unknown),
        };
        if let (StoreAnswer::Strange { why, .. }, Some(end)) = (&mut answer, &self.access.beside) {
            *why = format!("{why} (in shadow mode, its key ends with {end})");
        }
        (answer, origin)
    }

    async fn recall(&self, helpers: &Helpers) -> Option<FitnessResult> {
        let (directory, address) = (helpers.directory.clone(), self.access.text.place.clone());
        let read = spawn_blocking(move || fitness::recall(&directory, &address));
        read.await.ok().flatten()
    }

    /// Returns the object for checks.
    fn beside(&self, helpers: &Helpers) -> Result<StoreObject, String> {
        StoreObject::open(
            &self.access,
            Some(&self.access.check),
            self.object.as_ref().ok().map(Related::Record),
            helpers,
        )
    }

    async fn try_files(&self, files: StoreFiles, helpers: &Helpers) -> Result<(), String> {
        // A program reads its own.
        let Ok(present @ StoreObject::Remote(_)) = &self.object else { return Ok(()) };
        let access = StoreAccess { files: Ok(files), ..self.access.clone() };
        let open =
            |beside| StoreObject::open(&access, beside, Some(Related::Record(present)), helpers);
        // A write to the object of a running check would make the store fail it.
        let own = format!("{}.reload", access.check);
        try_files(&open(Some(&own))?, &open(access.beside.as_deref())?, FOR_NEW_FILES).await
    }

    async fn check(
        &self,
        stop: &AtomicBool,
        helpers: &Helpers,
    ) -> Result<FitnessResult, NoVerdict> {
        let object = self.beside(helpers).map_err(NoVerdict::Unreachable)?;
        let verdict = fitness::examine(Rc::new(object), &self.access.text.place, stop).await;
        if !matches!(verdict, Err(NoVerdict::Unreachable(_))) {
            spawn_local(memory::shrink_heap());
        }
        Ok(self.keep(verdict?, helpers).await)
    }

    async fn probe(&self, with_record: bool, helpers: &Helpers) -> StoreResult {
        let result = match (self.beside(helpers), &self.object) {
            (Ok(object), Ok(record)) => {
                probe(&object, with_record.then_some(record), Tries::One).await
            }
            _ => ProbeResult::Impossible,
        };
        if result != ProbeResult::IgnoresCondition {
            return StoreResult::Probed(result, None);
        }
        let verdict = FitnessResult::new(&self.access.text.place, Err(Unfit::IgnoresCondition));
        StoreResult::Probed(result, Some(self.keep(verdict, helpers).await))
    }

    /// Keeps a verdict for the next start, and returns it.
    async fn keep(&self, verdict: FitnessResult, helpers: &Helpers) -> FitnessResult {
        // The record has moved meanwhile, and the file has room for one store.
        if self.last_seat.get() != self.access.seat {
            return verdict;
        }
        let (directory, kept) = (helpers.directory.clone(), verdict.clone());
        let written = spawn_blocking(move || {
            if let Err(error) = fitness::keep(&directory, &kept) {
                info!("the next start will not know of this check of the store: {FILE}: {error}");
            }
        });
        // A store that has failed loses its vote at once, also if the disk hangs.
        if verdict.unfit.is_none() {
            let _ = written.await;
        }
        verdict
    }
}

/// Carries out a request of the proxy.
async fn ask(
    object: &impl Store,
    text: &RecordText,
    order: StoreOrder,
    state: &ClusterState,
) -> (StoreAnswer, Origin) {
    let failed = |failure: Failure| StoreAnswer::Failed { why: failure.to_string() };
    let answer = match order {
        StoreOrder::Read => match object.read().await {
            Ok(None) => StoreAnswer::Missing,
            Ok(Some(Object { tag, bytes })) => {
                let tag = Tag(tag.into());
                match text.parse_with_issuer(&bytes, state) {
                    Ok((record, issuer)) => {
                        let found = StoreAnswer::Found { tag, record: Box::new(record) };
                        return (found, Origin::Issued(issuer));
                    }
                    Err(NoRecord { is_foreign, is_rival, why }) => {
                        let tag = (!is_foreign).then_some(tag);
                        let origin = if is_rival { Origin::Rival } else { Origin::Unknown };
                        return (StoreAnswer::Strange { tag, why }, origin);
                    }
                }
            }
            Err(failure) => failed(failure),
        },
        StoreOrder::Swap { expected, record } => {
            let bytes = match text.render(&record) {
                Ok(bytes) => bytes,
                Err(why) => return (StoreAnswer::Failed { why }, Origin::Unknown),
            };
            match object.swap(expected.as_ref().map(|tag| &*tag.0), &bytes).await {
                Ok(Swap::Done(tag)) => {
                    // A boss that leads by the record does not read it.
                    let origin = text.issuer().map_or(Origin::Unknown, Origin::Issued);
                    return (StoreAnswer::Swapped { tag: Tag(tag.into()) }, origin);
                }
                Ok(Swap::Changed) => StoreAnswer::Changed,
                Err(failure) => failed(failure),
            }
        }
    };
    (answer, Origin::Unknown)
}

#[cfg(test)]
mod tests;
