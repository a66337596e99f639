//! Serves the observers of this member, on its own thread. The election's thread has no part in it: the
//! news come from the composed status, and the port is another one than that of the members. The thread
//! also lets others go first, and begins a limited number of handshakes in a second.

use std::cell::LazyCell;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use election::{NodeId, Span};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tracing::{debug, error, info, warn};

use super::Own;
use super::attached::Attached;
use super::follow::link::INTRODUCTION;
use super::news::{Bulletin, Editor};
use super::security;
use super::silence::Silence;
use super::wire::{self, AttachRequest, End, MOST_FROM_OBSERVER, kind};
use crate::config::{Attach, NodeConfig};
use crate::elector::allowance::Allowance;
use crate::elector::http;
use crate::elector::peers::hello::{self, Hello};
use crate::tls::TlsMaterial;
use crate::{clock, journal, sys};

/// The name of the thread.
pub const THREAD: &str = "observers";
/// The most observers of one member. Each has a descriptor and about 10 kB.
pub const MOST: usize = 4_096;
/// The descriptors that observers must leave. Without one for its state file, the elector would end.
const RESERVED: u64 = 512;
/// At most 200 handshakes in a second, so that a thousand observers leave the processor to the election.
const BETWEEN_HANDSHAKES: Duration = Duration::from_millis(5);
/// The connections that wait for that in the kernel. The last one must get its turn long before its observer
/// gives up. Otherwise a crowd keeps the queue full, and every handshake comes too late.
const BACKLOG: i32 = 256;
const _: () =
    assert!(BETWEEN_HANDSHAKES.as_millis() * BACKLOG as u128 <= INTRODUCTION.as_millis() / 3);
/// How long an observer may take for its introduction, and to read what it is sent.
const PATIENCE: Duration = Duration::from_secs(15);
/// The pause after the system has refused a connection.
const PAUSE: Duration = Duration::from_millis(100);
/// The log lines about connections that are not accepted, and about the number of observers.
const LINES: u32 = 4;
const BETWEEN_LINES: Span = Span::from_secs(60);

/// The port for observers. The sandbox forbids to open one, so this comes before it.
pub struct RelayPort {
    listener: io::Result<TcpListener>,
    number: u16,
}

impl RelayPort {
    /// Opens the port if this node accepts observers.
    pub fn open(node: &NodeConfig) -> Option<Self> {
        if node.attach != Attach::Accepts {
            return None;
        }
        let number = node.listen.rsplit_once(':')?.1.parse().ok()?;
        let listen = |ip: IpAddr| http::listen(SocketAddr::new(ip, number), BACKLOG);
        let listener = match node.listen.parse::<SocketAddr>() {
            Ok(address) => listen(address.ip()),
            // The name service may not answer yet. On a host without IPv6, the first one fails.
            Err(_) => listen(Ipv6Addr::UNSPECIFIED.into())
                .or_else(|_| listen(Ipv4Addr::UNSPECIFIED.into())),
        };
        // The usual limit is below the number of observers.
        if let Ok((_, most)) = getrlimit(Resource::RLIMIT_NOFILE) {
            let _ = setrlimit(Resource::RLIMIT_NOFILE, most, most);
        }
        Some(Self { listener, number })
    }

    /// Serves the port on a new thread. Returns the problem if that is not possible. The node takes part
    /// in elections nevertheless.
    pub(super) fn serve(self, own: Own, attached: Arc<Attached>) -> Result<(), String> {
        let number = self.number;
        let started = self.listener.and_then(|listener| {
            thread::Builder::new().name(THREAD.to_owned()).spawn(move || {
                if let Err(error) = sys::let_others_go_first() {
                    debug!("the thread for observers has normal priority: {error}");
                }
                if let Err(error) = run(listener, own, attached) {
                    let what = "observers are not served: restart bossd";
                    error!(message_id = journal::SYSTEM_REFUSES, "{what}: {error}");
                }
            })
        });
        started.map(drop).map_err(|error| {
            format!(
                "observers cannot attach, because TCP port {number} cannot be used: {error}. End the \
                 program that has it, or remove `attach` from [node], and restart bossd"
            )
        })
    }
}

fn run(listener: TcpListener, own: Own, attached: Arc<Attached>) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(serve(listener, own, attached))
}

/// What the connections share.
struct Office {
    own: Own,
    attached: Arc<Attached>,
    bulletins: watch::Sender<Arc<Bulletin>>,
    trust: Mutex<Arc<Trust>>,
    removed: watch::Sender<Removed>,
}

/// What follows from ca.crt. If it changes, all observers prove their identity again.
#[derive(PartialEq)]
struct Trust {
    /// The ids of the cluster. That of a removed authority can stay among them.
    ids: Vec<u128>,
    authorities: Vec<u128>,
}

impl Trust {
    fn of(own: &Own, material: &TlsMaterial) -> Self {
        Self { ids: own.ids(material), authorities: own.authorities(material) }
    }
}

/// The members that were removed.
#[derive(Default, PartialEq)]
struct Removed {
    /// An observer can have been one of them meanwhile.
    others: Vec<NodeId>,
    /// This server hears nothing of the cluster any more.
    this_server: bool,
}

/// Writes the bulletins until the election's thread ends.
pub(super) async fn serve(
    listener: TcpListener,
    own: Own,
    attached: Arc<Attached>,
) -> io::Result<()> {
    let listener = tokio::net::TcpListener::from_std(listener)?;
    // The first status says which servers are refused. Until then, connections wait in the kernel.
    if own.composed.clone().wait_for(Option::is_some).await.is_err() {
        return Ok(());
    }
    let (mut composed, mut editor) = (own.composed.clone(), Editor::default());
    let (bulletins, _) = watch::channel(Arc::new(editor.last()));
    let trust = Mutex::new(Trust::of(&own, &own.tls.borrow().clone()).into());
    let (removed, _) = watch::channel(Removed::default());
    let office = Arc::new(Office { own, attached, bulletins, trust, removed });
    tokio::spawn(accept(listener, Arc::clone(&office)));
    let mut lines = Allowance::new(LINES, BETWEEN_LINES, clock::now());
    let mut logged = 0;
    // There is a composed status at least once a second.
    while composed.changed().await.is_ok() {
        let picture = composed.borrow_and_update().clone();
        let Some(picture) = picture else { continue };
        if let Some(bulletin) = editor.edit(clock::now(), &picture) {
            office.bulletins.send_replace(Arc::new(bulletin));
        }
        let state = &picture.snapshot.state;
        let this_server = state.members.find(&office.own.me).is_none();
        office.set_removed(Removed { others: state.removed.clone(), this_server });
        let attached = LazyCell::new(|| picture.background.whereabouts(&state.members));
        office.attached.tell(clock::now(), |name| {
            let is_member = state.members.find(&NodeId::new(name)).is_some();
            this_server || is_member || attached.may_have(name)
        });
        let attached = office.attached.told().list.attached;
        if attached != logged && lines.take(clock::now()).is_some() {
            info!("{attached} observers are attached here; there were {logged}");
            logged = attached;
        }
    }
    Ok(())
}

async fn accept(listener: tokio::net::TcpListener, office: Arc<Office>) {
    let most = getrlimit(Resource::RLIMIT_NOFILE).map_or(MOST, |(limit, _)| most_with(limit));
    let places = Arc::new(Semaphore::new(most));
    let mut files = office.own.tls.clone();
    files.mark_changed();
    let mut acceptor = None;
    let mut lines = Allowance::new(LINES, BETWEEN_LINES, clock::now());
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => Some(accepted),
            // A new authority also counts for those that are attached already.
            Ok(()) = files.changed() => None,
        };
        if accepted.is_none() || files.has_changed().unwrap_or(false) {
            // Not borrowed for longer, because the election's thread would wait for that.
            let material = files.borrow_and_update().clone();
            match security::server(&material) {
                Ok(config) => acceptor = Some(TlsAcceptor::from(Arc::new(config))),
                Err(error) => warn!(
                    message_id = journal::CERTIFICATES_UNUSABLE,
                    "observers are served with the last certificate: {error}"
                ),
            }
            office.set_trust(Trust::of(&office.own, &material));
        }
        let Some(accepted) = accepted else { continue };
        let place = Arc::clone(&places).try_acquire_owned();
        match (accepted, place, &acceptor) {
            (Ok((stream, from)), Ok(place), Some(acceptor)) => {
                let (acceptor, office) = (acceptor.clone(), Arc::clone(&office));
                let trust = office.trust();
                tokio::spawn(async move {
                    let _place = place;
                    if let Err(end) = attend(stream, &acceptor, trust, &office).await {
                        debug!("the connection of an observer at {from} has ended: {end}");
                    }
                });
            }
            (Err(error), ..) => {
                if let Some(missed) = lines.take(clock::now()) {
                    warn!(
                        message_id = journal::SYSTEM_REFUSES,
                        "the system refuses connections of observers: {error} ({missed} more before \
                         it)"
                    );
                }
                sleep(PAUSE).await;
            }
            // There is no certificate, and the log says why.
            (Ok(_), Ok(_), None) => {}
            // The observer tries the next member.
            (Ok(_), Err(_), _) => {
                if let Some(missed) = lines.take(clock::now()) {
                    warn!(
                        message_id = journal::TOO_MANY_OBSERVERS,
                        "{most} observers are attached here, and no more can be: see MANY OBSERVERS \
                         in bossd(8) ({missed} more before it)"
                    );
                }
            }
        }
        sleep(BETWEEN_HANDSHAKES).await;
    }
}

/// Returns how many observers a process with this limit of descriptors accepts.
fn most_with(descriptors: u64) -> usize {
    usize::try_from(descriptors.saturating_sub(RESERVED)).map_or(MOST, |left| left.min(MOST))
}

/// An observer that was accepted.
struct Introduced {
    stream: TlsStream<TcpStream>,
    attach: AttachRequest,
    /// What its certificate was checked with.
    trust: Arc<Trust>,
}

async fn attend(
    stream: TcpStream,
    acceptor: &TlsAcceptor,
    trust: Arc<Trust>,
    office: &Office,
) -> Result<(), End> {
    // Each part of the news is one packet. A host that is lost is noticed with the next sign of life.
    // Errors have no consequence.
    let _ = stream.set_nodelay(true);
    let _ = SockRef::from(&stream).set_tcp_user_timeout(Some(PATIENCE));
    // Boxed, because it needs much more memory than what follows.
    let introduction = timeout(PATIENCE, Box::pin(introduce(stream, acceptor, trust, office)));
    let mut observer = introduction.await.map_err(|_| End::Silent)??;
    let name = observer.attach.hello.node.clone();
    let (life, report) = (observer.attach.hello.incarnation, observer.attach.report.clone());
    let connection = office.attached.add(&name, life, report);
    let outcome = tell(&mut observer, &name, connection, office).await;
    office.attached.set(&name, connection, None);
    outcome
}

async fn introduce(
    stream: TcpStream,
    acceptor: &TlsAcceptor,
    trust: Arc<Trust>,
    office: &Office,
) -> Result<Introduced, End> {
    let mut stream = acceptor.accept(stream).await?;
    let certificate = security::certified(stream.get_ref().1)?;
    let frame = wire::read(&mut stream, MOST_FROM_OBSERVER).await?;
    let attach: AttachRequest = wire::body(&frame)?;
    let checked = hello::check(&attach.hello, &certificate, &office.own.local(&trust.ids));
    if let Err(why) = checked.and_then(|()| office.check_list(&attach.hello)) {
        wire::write(&mut stream, &wire::frame(kind::REFUSED, &why)).await?;
        stream.shutdown().await?;
        return Err(End::Refused(why));
    }
    let own = office.own.hello(&trust.ids);
    wire::write(&mut stream, &wire::frame(kind::ATTACHED, &own)).await?;
    Ok(Introduced { stream, attach, trust })
}

/// Sends the news, and takes the reports of the observer.
async fn tell(
    observer: &mut Introduced,
    name: &str,
    connection: u64,
    office: &Office,
) -> Result<(), End> {
    let Introduced { stream, attach, trust } = observer;
    let mut bulletins = office.bulletins.subscribe();
    let mut removed = office.removed.subscribe();
    let (mut told, mut arrived, mut bytes) = (None, Vec::new(), [0_u8; 256]);
    let (mut end, mut silence) = (None, Silence::default());
    loop {
        // After each of these ends, the next introduction gets the reason.
        let is_last = {
            let removed = removed.borrow_and_update();
            if removed.others.iter().any(|gone| gone.as_str() == name) {
                return Ok(());
            }
            removed.this_server
        };
        let bulletin = Arc::clone(&bulletins.borrow_and_update());
        let mut frames = bulletin.after(clock::now(), told, attach.has);
        if told.is_none() {
            frames.extend(bulletin.sights(clock::now()));
        }
        told = Some(bulletin.number);
        drop(bulletin);
        if !frames.is_empty() {
            timeout(PATIENCE, send(stream, frames)).await.map_err(|_| End::Silent)??;
        }
        if is_last {
            // The last bulletin names the voters that remain.
            return Ok(());
        }
        if silence.is_too_long(clock::now()) {
            return Err(End::Silent);
        }
        if !Arc::ptr_eq(trust, &office.trust()) {
            let end = end.get_or_insert_with(|| clock::now().plus(security::time_to_renew()));
            if end.over_when_either(clock::now()) {
                return Err(End::Renewed);
            }
        }
        tokio::select! {
            changed = bulletins.changed() => if changed.is_err() { return Ok(()) },
            changed = removed.changed() => if changed.is_err() { return Ok(()) },
            read = stream.read(&mut bytes) => {
                let length = read?;
                if length == 0 {
                    return Ok(());
                }
                arrived.extend(bytes.iter().take(length));
                while let Some(frame) = wire::next(&mut arrived, MOST_FROM_OBSERVER)? {
                    match frame.kind {
                        kind::ALIVE => {
                            silence.heard(clock::now());
                            office.attached.heard(name, connection);
                        }
                        kind::REPORT => office.attached.set(name, connection, Some(wire::body(&frame)?)),
                        // Later versions may send other kinds.
                        _ => {}
                    }
                }
            }
        }
    }
}

async fn send(stream: &mut TlsStream<TcpStream>, frames: Vec<Arc<[u8]>>) -> Result<(), End> {
    for frame in frames {
        stream.write_all(&frame).await?;
    }
    Ok(stream.flush().await?)
}

impl Office {
    fn trust(&self) -> Arc<Trust> {
        Arc::clone(&self.trust.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn set_trust(&self, trust: Trust) {
        let mut known = self.trust.lock().unwrap_or_else(PoisonError::into_inner);
        if **known != trust {
            *known = trust.into();
        }
    }

    /// Ends the connections of servers that were removed since, or all of them.
    fn set_removed(&self, removed: Removed) {
        self.removed.send_if_modified(|known| {
            let has_changed = *known != removed;
            *known = removed;
            has_changed
        });
    }

    /// Refuses a member, because the election needs its connections to the others, and a server that
    /// was removed (M6). Refuses all if this server was removed.
    fn check_list(&self, hello: &Hello) -> Result<(), String> {
        let (cluster, name) = (&self.own.cluster, NodeId::new(&hello.node));
        let composed = self.own.composed.borrow();
        let Some(picture) = composed.as_ref() else { return Ok(()) };
        let state = &picture.snapshot.state;
        if state.members.find(&self.own.me).is_none() {
            return Err(format!(
                "it was removed from cluster {cluster}. If all voters were replaced, give {name} a \
                 cluster.toml with the present ones, and restart bossd on {name}"
            ));
        }
        if state.members.find(&name).is_some() {
            return Err(format!(
                "{name} is a member of cluster {cluster}, but its own cluster.toml does not list it: \
                 add its section [[member]] there, and restart bossd on {name}"
            ));
        }
        if state.removed.contains(&name) {
            return Err(format!(
                "{name} was removed from cluster {cluster}, so its certificate is refused: run \
                 `bossctl member add` on a member to take it back, or issue a certificate with \
                 another name and empty its state directory"
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
