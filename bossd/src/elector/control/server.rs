//! The server of the control socket, on its own thread. It accepts connections and answers the
//! calls of each in order. The number of connections, the size of calls and all waiting times are
//! limited. Queries are answered in [`answers`], requests to the election thread are made in
//! [`hand_over`], and those about tokens and tasks in [`token_requests`] and [`task_requests`].

mod answers;
mod hand_over;
mod task_requests;
mod token_requests;

use std::io;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::thread;

use control::interface::{Refusal, RefusalKind};
use control::preview::PreviewReply;
use control::varlink::{self, Call, Decoder, Fault, FrameError, MAX_MESSAGE, MAX_REPLY, Reply};
use election::{Moment, Span};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::methods::{self, Asked};
use super::permissions::{Access, Rights, groups_of};
use super::{Caller, Channels};
use crate::clock::{AlarmTimer, now, pause};
use crate::config::Attach;
use crate::elector::view::picture::Picture;
use crate::sys;

/// The largest number of open connections. Each uses two descriptors and up to two megabytes.
const CONNECTIONS: usize = 64;
/// The number of connections reserved for root and the daemon's own user, so that readers cannot
/// lock them out.
const RESERVED: usize = 8;
/// The number of bytes read at once.
const CHUNK: usize = 4096;
/// The pause after the system refused a connection, most likely because no descriptors are left.
const ACCEPT_PAUSE: Span = Span::from_millis(100);

/// How long the control server waits for clients and for the parts that it depends on.
#[derive(Clone, Copy, Debug)]
pub struct ControlLimits {
    /// For a client to send its next call or to read a reply. After that, it is disconnected.
    pub stall: Span,
    /// For the election thread to answer a command. After that, the client is told to try again.
    pub command: Span,
    /// For the user database. After that, only the caller's primary group counts.
    pub look_up: Span,
    /// The shortest time between two statuses of a stream, because the status changes with each
    /// heartbeat.
    pub stream_pause: Span,
    /// The longest time between two statuses of a stream, so that the client sees that the server
    /// is alive.
    pub stream_quiet: Span,
}

impl Default for ControlLimits {
    fn default() -> Self {
        Self {
            stall: Span::from_secs(10),
            command: Span::from_secs(10),
            look_up: Span::from_secs(3),
            stream_pause: Span::from_millis(50),
            stream_quiet: Span::from_secs(1),
        }
    }
}

/// Serves `listener` on a new thread until the receiver of `commands` is dropped. The thread also
/// runs `chores`, such as the reports, which need the same statuses
/// ([`crate::elector::view::reports`]).
///
/// The thread returns an error only if the system has no descriptors or memory at the start.
pub fn spawn(
    listener: UnixListener,
    access: watch::Receiver<Access>,
    limits: ControlLimits,
    pictures: watch::Receiver<Arc<Picture>>,
    channels: Channels,
    chores: impl Future<Output = ()> + Send + 'static,
) -> io::Result<thread::JoinHandle<io::Result<()>>> {
    thread::Builder::new().name("control".to_owned()).spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        runtime.spawn(chores);
        runtime.block_on(serve(listener, access, limits, pictures, channels))
    })
}

/// Serves `listener` until the receiver of `commands` is dropped.
pub async fn serve(
    listener: UnixListener,
    access: watch::Receiver<Access>,
    limits: ControlLimits,
    pictures: watch::Receiver<Arc<Picture>>,
    channels: Channels,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = tokio::net::UnixListener::from_std(listener)?;
    let shared = Arc::new(ServerContext { access, limits, pictures, channels });
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => admit(&shared, stream, &mut connections),
                Err(error) => {
                    tracing::warn!("a control connection was refused by the system: {error}");
                    pause(ACCEPT_PAUSE).await?;
                }
            },
            Some(_) = connections.join_next() => {}
            // The election thread has ended, so no answers are possible.
            () = shared.channels.commands.closed() => return Ok(()),
        }
    }
}

/// The data that all connections share.
struct ServerContext {
    access: watch::Receiver<Access>,
    limits: ControlLimits,
    pictures: watch::Receiver<Arc<Picture>>,
    channels: Channels,
}

/// Starts a task for the connection, or refuses it.
fn admit(shared: &Arc<ServerContext>, stream: UnixStream, connections: &mut JoinSet<()>) {
    let credentials = match stream.peer_cred() {
        Ok(credentials) => credentials,
        Err(error) => {
            tracing::warn!("a control connection without credentials was closed: {error}");
            return;
        }
    };
    let caller = Caller { uid: credentials.uid(), pid: credentials.pid() };
    let room =
        if shared.access.borrow().owns(caller.uid) { CONNECTIONS } else { CONNECTIONS - RESERVED };
    if connections.len() >= room {
        tracing::warn!("control connection of {caller} turned away: too many are open");
        let full = Refusal::new(RefusalKind::TryAgain, "too many control connections are open");
        if let Ok(bytes) = varlink::encode(&Reply::from(Fault::from(full)), MAX_REPLY) {
            // This does not wait. What the socket does not accept at once is lost.
            drop(stream.try_write(&bytes));
        }
        return;
    }
    let shared = Arc::clone(shared);
    connections.spawn(async move {
        let ended = match Connection::new(shared, stream, caller, credentials.gid()) {
            Ok(mut connection) => connection.answer_calls().await.err(),
            Err(error) => Some(ConnectionEnd::Io(error)),
        };
        if let Some(end) = ended {
            tracing::debug!("control connection of {caller} closed: {end}");
        }
    });
}

/// Returns what the log calls the end of an order for the executor that was not done.
fn in_log(refusal: &Refusal) -> &'static str {
    if refusal.kind == RefusalKind::TryAgain { "not confirmed" } else { "refused" }
}

/// Why a connection ends.
#[derive(Debug, thiserror::Error)]
enum ConnectionEnd {
    #[error("the client stalled")]
    Stalled,
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the client left")]
    Closed,
    #[error("bossd is ending")]
    Ending,
}

/// A connection to one client.
struct Connection {
    shared: Arc<ServerContext>,
    stream: UnixStream,
    caller: Caller,
    primary_group: u32,
    /// All groups of the caller's process when it connected.
    groups: Vec<u32>,
    /// The users and groups with rights, which a reload can change.
    access: watch::Receiver<Access>,
    /// Its groups in the user database. Looked up when first needed, and again after such a change.
    known_groups: Option<Vec<u32>>,
    decoder: Decoder,
    alarm: AlarmTimer,
}

impl Connection {
    fn new(
        shared: Arc<ServerContext>,
        stream: UnixStream,
        caller: Caller,
        primary_group: u32,
    ) -> io::Result<Self> {
        let decoder = Decoder::new(MAX_MESSAGE);
        let alarm = AlarmTimer::new()?;
        let access = shared.access.clone();
        let mut groups = sys::groups_of_peer(&stream).unwrap_or_default();
        groups.push(primary_group);
        Ok(Self {
            shared,
            stream,
            caller,
            primary_group,
            groups,
            access,
            known_groups: None,
            decoder,
            alarm,
        })
    }

    /// Answers calls until the client closes the connection.
    async fn answer_calls(&mut self) -> Result<(), ConnectionEnd> {
        while let Some(message) = self.next_message().await? {
            let call: Call = varlink::decode(&message)?;
            let silent = call.oneway;
            let last = match self.answer(call).await? {
                Ok(parameters) => Reply::last(parameters),
                Err(fault) => Reply::from(fault),
            };
            if !silent {
                self.send(&last).await?;
            }
        }
        Ok(())
    }

    /// Returns the last reply to a call, or its error.
    async fn answer(&mut self, call: Call) -> Result<Result<Value, Fault>, ConnectionEnd> {
        let silent = call.oneway;
        let me = self.shared.pictures.borrow().snapshot.me.clone();
        let asked = match methods::understand(call, me.as_str()) {
            Ok(asked) => asked,
            Err(fault) => return Ok(Err(fault)),
        };
        if let Err(refusal) = self.require(asked.needs()).await {
            if let Some(what) = asked.change() {
                let is_unknown = refusal.kind == RefusalKind::TryAgain;
                let why = if is_unknown { "its rights are unknown" } else { "not permitted" };
                tracing::info!("{what} asked for by {}: {why}", self.caller);
            }
            return Ok(Err(refusal.into()));
        }
        let attach = self.shared.pictures.borrow().background.config().node.attach;
        if attach == Attach::Follows
            && let Some(text) = asked.refusal_of_observer(me.as_str())
        {
            return Ok(Err(Refusal::new(RefusalKind::Refused, text).into()));
        }
        match asked {
            Asked::Fixed(reply) => Ok(Ok(reply)),
            Asked::StatusStream if !silent => {
                self.stream_status().await?;
                Ok(Ok(self.status()))
            }
            Asked::Status | Asked::StatusStream => Ok(Ok(self.status())),
            Asked::Explanation { node } => Ok(self.explanation(node.as_deref())),
            Asked::History => Ok(Ok(self.history())),
            Asked::Hooks => Ok(Ok(self.hooks())),
            Asked::Plan(event) => Ok(Ok(self.plan(event))),
            Asked::Comparison(asked) => Ok(self.comparison(&asked)),
            Asked::Apply(asked) => self.apply(&asked).await,
            Asked::Reload { wait } => self.reload(wait).await,
            Asked::Preview(order) => Ok(match self.preview(order).await? {
                Ok(preview) => Ok(serde_json::to_value(PreviewReply { preview }).expect("JSON")),
                Err(refusal) => Err(refusal.into()),
            }),
            Asked::FoundAnew(asked) => self.found_anew(&asked, silent).await,
            Asked::CreateToken(asked) => Ok(self.create_token(asked).await),
            Asked::Tokens => Ok(Ok(self.tokens())),
            Asked::RevokeToken(node) => Ok(self.revoke_token(node).await),
            Asked::Tasks => Ok(Ok(self.tasks())),
            Asked::ChangeTask(change) => Ok(self.change_task(change).await),
            Asked::Message(text) => self.say(text).await,
            Asked::Change(command) => self.change(command.clone(), &command.to_string()).await,
        }
    }

    /// Returns why the caller does not have the `needed` rights. The user database is asked only if the
    /// groups of the caller's process are not enough.
    async fn require(&mut self, needed: Rights) -> Result<(), Refusal> {
        if self.access.has_changed().unwrap_or(false) {
            self.access.mark_unchanged();
            self.known_groups = None;
        }
        let uid = self.caller.uid;
        // A process keeps a group that its user has lost, so such a group is only enough to read.
        let primary = [self.primary_group];
        let groups = if needed > Rights::Read { &primary[..] } else { &self.groups };
        if self.access.borrow().decide(uid, groups) >= needed {
            return Ok(());
        }
        if self.known_groups.is_none() {
            let (look_ups, patience) = (&self.shared.channels.look_ups, self.shared.limits.look_up);
            let Some(groups) = groups_of(look_ups, uid, self.primary_group, patience).await else {
                tracing::warn!("the groups of uid {uid} could not be looked up in time");
                let text = "bossd could not look up your groups in time: try again, or use root";
                return Err(Refusal::new(RefusalKind::TryAgain, text));
            };
            self.known_groups = Some(groups);
        }
        let access = self.access.borrow();
        if access.decide(uid, self.known_groups.as_deref().unwrap_or_default()) >= needed {
            Ok(())
        } else if access.is_complete {
            Err(Refusal::new(RefusalKind::NotPermitted, access.needed_for(needed)))
        } else {
            let text = "bossd has not looked up the groups with rights yet: try again, or use root";
            Err(Refusal::new(RefusalKind::TryAgain, text))
        }
    }

    /// Sends the status after each change, within the limits for its frequency, until the client
    /// sends another call. The caller then sends the last reply.
    async fn stream_status(&mut self) -> Result<(), ConnectionEnd> {
        let mut status = self.shared.pictures.clone();
        let ControlLimits { stream_pause, stream_quiet, .. } = self.shared.limits;
        while self.decoder.is_empty() {
            status.mark_unchanged();
            self.send(&Reply { continues: true, ..Reply::last(self.status()) }).await?;
            let sent = now();
            self.listen_until(sent.plus(stream_pause), std::future::pending()).await?;
            self.listen_until(sent.plus(stream_quiet), async {
                status.changed().await.map_err(|_| ConnectionEnd::Ending)
            })
            .await?;
        }
        Ok(())
    }

    /// Waits for `event`, for the moment, or for data from the client, which is stored.
    async fn listen_until(
        &mut self,
        moment: Moment,
        event: impl Future<Output = Result<(), ConnectionEnd>>,
    ) -> Result<(), ConnectionEnd> {
        if !self.decoder.is_empty() {
            return Ok(());
        }
        let mut chunk = [0_u8; CHUNK];
        self.alarm.set(moment)?;
        tokio::select! {
            fired = self.alarm.fired() => Ok(fired?),
            happened = event => happened,
            read = self.stream.read(&mut chunk) => match read? {
                0 => Err(ConnectionEnd::Closed),
                count => {
                    self.decoder.push(&chunk[..count]);
                    Ok(())
                }
            },
        }
    }

    /// Returns the next call, or `None` if the client has closed the connection. The whole call
    /// must arrive within the time limit, so a slow client cannot block a connection.
    async fn next_message(&mut self) -> Result<Option<Vec<u8>>, ConnectionEnd> {
        let deadline = now().plus(self.shared.limits.stall);
        loop {
            if let Some(message) = self.decoder.next_message()? {
                return Ok(Some(message));
            }
            let mut chunk = [0_u8; CHUNK];
            let read = self.stream.read(&mut chunk);
            match before(&self.alarm, deadline, read).await?? {
                0 => return Ok(None),
                count => self.decoder.push(&chunk[..count]),
            }
        }
    }

    async fn send(&mut self, reply: &Reply) -> Result<(), ConnectionEnd> {
        let (bytes, too_long) = match varlink::encode(reply, MAX_REPLY) {
            Ok(bytes) => (bytes, None),
            Err(error) => {
                let refusal = Refusal::new(RefusalKind::Refused, TOO_LONG);
                (varlink::encode(&Reply::from(Fault::from(refusal)), MAX_REPLY)?, Some(error))
            }
        };
        let written = self.stream.write_all(&bytes);
        within(&self.alarm, self.shared.limits.stall, written).await??;
        // A stream must not go on after its error.
        too_long.map_or(Ok(()), |error| Err(error.into()))
    }
}

/// The answer in place of one that no client would accept.
const TOO_LONG: &str = "the answer is longer than 1 MB, because many members report checks or \
                        problems. Let observers attach instead of being members (bossd(8))";

async fn within<T>(
    alarm: &AlarmTimer,
    span: Span,
    work: impl Future<Output = T>,
) -> Result<T, ConnectionEnd> {
    before(alarm, now().plus(span), work).await
}

/// Returns the result of `work`, or an error if it is not ready at the deadline.
async fn before<T>(
    alarm: &AlarmTimer,
    deadline: Moment,
    work: impl Future<Output = T>,
) -> Result<T, ConnectionEnd> {
    alarm.set(deadline)?;
    tokio::select! {
        biased;
        done = work => Ok(done),
        fired = alarm.fired() => {
            fired?;
            Err(ConnectionEnd::Stalled)
        }
    }
}
