//! The seat of a record in a store (election/PROTOCOL.md 6, N1 to N12): joins its proxy in the election
//! with the thread that talks to the store. The proxy is used only after the store has passed its check.

mod fitness;
mod object;
mod probing;
mod program;
mod remote;
mod report;
mod rival;
mod seat;
mod setbacks;
mod signature;
mod thread;
mod trial;

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use control::interface::{Refusal, RefusalKind};
use election::{ClusterState, Effect, Moment, Node, NodeId, Proxy, Span, Standing};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::sync::oneshot;

pub(in crate::elector) use self::object::Helpers;
pub(in crate::elector) use self::program::Programs;
pub(in crate::elector) use self::rival::Rival;
pub(in crate::elector) use self::thread::StoreNews;

use self::object::StoreAccess;
use self::seat::Seat;
use self::thread::{FromStore, StoreThread, StoreWork, ToStore};
use super::control::ControlRequest;
use super::view::store_status::{StoreFacts, is_read_by};
use crate::clock;
use crate::config::{self, Attach, Config};
use crate::ipc::store::StoreFiles;
use crate::state::record::RecordText;
use crate::tls::AuthorityId;

/// N7: how often the record is read while the boss warns of its disk, or the other server misses it.
const CLOSELY: Span = Span::from_secs(5);

/// Returns whether an elector with this configuration can connect to a store: it has one, or the
/// operator wants to add one later. An observer that is not a member needs none.
pub(in crate::elector) fn is_wanted(config: &Config) -> bool {
    config.node.attach != Attach::Follows
        && (config.store.is_some() || config::store_of(config).is_some())
}

/// The member that is a record in a store, as the driver has it.
pub(in crate::elector) struct StoreMember {
    me: NodeId,
    is_shadow: bool,
    /// `None` if this elector was started without a store. Its sandbox allows none then.
    thread: Option<StoreThread>,
    news: UnboundedReceiver<StoreNews>,
    files: Result<StoreFiles, String>,
    /// `None` while no member is a store.
    seat: Option<Seat>,
    /// The number of the last seat.
    seats: u64,
}

impl StoreMember {
    /// Starts the thread if the configuration [wants](is_wanted) it. Call this before the election runs
    /// in real time.
    pub(in crate::elector) fn start(
        config: &Config,
        files: Result<StoreFiles, String>,
        helpers: Helpers,
    ) -> io::Result<Self> {
        let member = Self::without_thread(config, files);
        if !is_wanted(config) {
            return Ok(member);
        }
        let (thread, news) = StoreThread::start(helpers)?;
        Ok(Self { thread: Some(thread), news, ..member })
    }

    /// For an elector that can reach no store.
    pub(in crate::elector) fn without_thread(
        config: &Config,
        files: Result<StoreFiles, String>,
    ) -> Self {
        Self {
            me: config.node.name.clone(),
            is_shadow: config.node.shadow,
            thread: None,
            news: mpsc::unbounded_channel().1,
            files,
            seat: None,
            seats: 0,
        }
    }

    /// Returns a note for a reload if this configuration has a store, and the elector can reach none.
    pub(in crate::elector) fn needs_restart(&self, config: &Config) -> Option<String> {
        (self.thread.is_none() && is_wanted(config)).then(|| {
            "bossd was started without a store: restart it, so that it can use one".to_owned()
        })
    }

    /// Returns the next news of the thread.
    pub(in crate::elector) fn poll_news(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<StoreNews>> {
        self.news.poll_recv(context)
    }

    /// Follows the list of members. `text` returns how the record at an address is written and read.
    pub(in crate::elector) fn follow(
        &mut self,
        node: &mut Node,
        text: impl FnOnce(&str) -> RecordText,
    ) {
        let listed = node.state().members.store();
        let listed = listed.map(|(name, member)| (name.clone(), member.address.to_string()));
        if self.seat.as_ref().map(Seat::member) == listed.as_ref().map(|it| (&it.0, it.1.as_str()))
        {
            return;
        }
        if let Some(mut before) = self.seat.take() {
            before.end_proxy(node);
        }
        let Some((store, address)) = listed else { return };
        self.seats += 1;
        let text = text(&address);
        self.seat = Some(Seat::new(self.seats, store, address));
        self.open(text);
        self.order(StoreWork::Recall);
    }

    /// Uses other certificates, and other files if there are any.
    pub(in crate::elector) fn renew(
        &mut self,
        files: Option<StoreFiles>,
        text: impl FnOnce(&str) -> RecordText,
    ) {
        if let Some(files) = files {
            if let Some(seat) = &mut self.seat {
                seat.trial.ask();
            }
            self.files = Ok(files);
        }
        if let Some(seat) = &mut self.seat {
            seat.fitness.files_changed();
            if let Some(proxy) = &mut seat.proxy {
                proxy.handle_reload(clock::now());
            }
            let text = text(seat.member().1);
            self.open(text);
        }
    }

    /// Has the store try the files of a reload, unless they are in use or its record has no vote to lose.
    pub(in crate::elector) fn try_files(
        &self,
        files: &StoreFiles,
        node: &Node,
    ) -> Option<oneshot::Receiver<Result<(), String>>> {
        let (seat, thread) = (self.seat.as_ref()?, self.thread.as_ref()?);
        (self.files.as_ref() != Ok(files) && node.is_connected(seat.member().0)).then(|| {
            let (reply, tried) = oneshot::channel();
            thread.send(ToStore::TryFiles(files.clone(), reply));
            tried
        })
    }

    fn open(&self, text: RecordText) {
        let (Some(seat), Some(thread)) = (&self.seat, &self.thread) else { return };
        let (seat, files, me) = (seat.number, self.files.clone(), &self.me);
        // A shadow cluster must not take the record of the real one. No member has a name with a dot.
        let (beside, check) = if self.is_shadow {
            (Some(".check-shadow.record".to_owned()), format!(".check-{me}.shadow"))
        } else {
            (None, format!(".check-{me}"))
        };
        thread.send(ToStore::Open(Box::new(StoreAccess { seat, text, files, beside, check })));
    }

    fn order(&self, work: StoreWork) {
        if let Some(thread) = &self.thread {
            thread.send(ToStore::Do(work));
        }
    }

    /// Has the store checked if it is time for that. `all_are_here` says whether the other servers with a
    /// vote are connected.
    pub(in crate::elector) fn check_if_due(
        &mut self,
        now: Moment,
        node: &Node,
        all_are_here: impl Fn() -> bool,
    ) {
        let Some(seat) = self.seat.as_mut().filter(|_| self.thread.is_some()) else { return };
        if let Some(work) = seat.due_work(now, node, all_are_here()) {
            self.order(work);
        }
    }

    /// M7: has the record read for a command that founds the cluster anew. [`Self::handle`] returns the
    /// command then. This returns it if there is no store to ask.
    pub(in crate::elector) fn find_rival(
        &self,
        request: ControlRequest,
        node: &Node,
    ) -> Option<ControlRequest> {
        let (Some(_), Some(thread)) = (&self.seat, &self.thread) else { return Some(request) };
        thread.send(ToStore::FindRival(Box::new(request), Arc::clone(node.state())));
        None
    }

    pub(in crate::elector) fn is_member(&self) -> bool {
        self.seat.is_some()
    }

    /// Keeps the knowledge of the store fresh, because this server is likely to need it.
    pub(in crate::elector) fn watch_closely(&mut self, now: Moment) {
        if let Some(proxy) = self.proxy() {
            proxy.read_within(CLOSELY, now);
        }
    }

    /// Returns the name of the store while its record would lose its vote with every authority but `issuer`.
    /// It is read every second meanwhile. Call this only when all servers have a certificate of `issuer`.
    pub(in crate::elector) fn awaits_signature(
        &mut self,
        issuer: AuthorityId,
        now: Moment,
    ) -> Option<&NodeId> {
        let seat = self.seat.as_mut()?;
        if !seat.awaits_signature(issuer) {
            return None;
        }
        if let Some(proxy) = &mut seat.proxy {
            proxy.read_within(Span::from_secs(1), now);
        }
        Some(seat.member().0)
    }

    /// Handles what the thread has found out. Returns a command that has waited for it.
    pub(in crate::elector) fn handle(
        &mut self,
        node: &mut Node,
        news: StoreNews,
    ) -> Option<(ControlRequest, Rival)> {
        // The answers for an earlier seat say nothing about this one.
        match (news.what, self.seat.as_mut().filter(|present| present.number == news.seat)) {
            (FromStore::Done(result), Some(seat)) => seat.handle(node, result),
            (FromStore::Done(_), None) => {}
            (FromStore::Rival(request, reads), Some(seat)) => {
                if node.standing() == Standing::Follower && !is_read_by(&self.me, node.state()) {
                    // The proxy of a former voter reads no more, so the node would count on its last read.
                    seat.restart_proxy(node);
                }
                let (now, promise) = (clock::now(), node.state().timing.record_promise());
                let rival = seat.rival.after(now, reads);
                return Some((*request, seat.rival.deleted(now, promise).unwrap_or(rival)));
            }
            (FromStore::Rival(request, _), None) => {
                let text = "the members have just changed: nothing was done, try again";
                let _ = request.reply.send(Err(Refusal::new(RefusalKind::TryAgain, text)));
            }
        }
        None
    }

    /// Takes the messages to the record out of the node's effects.
    pub(in crate::elector) fn take(&mut self, effects: &mut Vec<Effect>) {
        if let Some(proxy) = self.proxy() {
            proxy.take(clock::now(), effects);
        }
    }

    /// Returns whether the node has got an input.
    pub(in crate::elector) fn advance(&mut self, node: &mut Node) -> bool {
        self.proxy().is_some_and(|proxy| proxy.advance(clock::now(), node))
    }

    /// Sends the proxy's request to the thread, if it has one.
    pub(in crate::elector) fn ask(&mut self, state: &Arc<ClusterState>) {
        if let Some(request) = self.seat.as_mut().and_then(Seat::request) {
            self.order(StoreWork::Ask { request, state: Arc::clone(state) });
        }
    }

    /// Logs what the store has contributed to the end of this leader's lease.
    pub(in crate::elector) fn explain_lost_lease(&self, lease: Span) {
        if let Some(seat) = &self.seat {
            seat.explain_lost_lease(lease);
        }
    }

    /// Returns how long the proxy can wait.
    pub(in crate::elector) fn wake(&self, now: Moment) -> Option<Span> {
        Some(self.seat.as_ref()?.proxy.as_ref()?.wake(now))
    }

    fn proxy(&mut self) -> Option<&mut Proxy> {
        self.seat.as_mut()?.proxy.as_mut()
    }

    /// Returns whether the record has no cluster state, like a voter that can help to found a cluster.
    pub(in crate::elector) fn founds(&self) -> bool {
        self.seat.as_ref().is_some_and(|seat| seat.is_unborn)
    }

    /// Returns what an operator has to do before this server can use the store.
    pub(in crate::elector) fn trouble(&self) -> Option<String> {
        let (store, _) = self.seat.as_ref()?.member();
        if self.thread.is_none() {
            return Some(format!(
                "bossd was started without a store: for {store}, add the section [store] to node.toml \
                 there, and restart bossd"
            ));
        }
        self.files.as_ref().err().cloned()
    }

    /// Returns what the status shows, and logs what has begun or ended. `None` if no member is a store.
    pub(in crate::elector) fn report(&mut self, now: Moment) -> Option<StoreFacts> {
        let trouble = self.trouble();
        self.seat.as_mut().map(|seat| seat.report(now, trouble))
    }
}
