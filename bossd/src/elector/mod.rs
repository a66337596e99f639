//! The elector: the process that talks to the network and runs the election. It has no privileges.
//! At the start, the executor sends it the files that it cannot read itself.

pub mod acting;
mod allowance;
pub mod confine;
pub mod control;
pub mod discovery;
pub mod driver;
pub mod executor_orders;
pub mod http;
pub mod joining;
pub mod keepers;
pub mod look_ups;
mod loop_gap;
pub mod observers;
pub mod orders;
mod own_address;
pub mod peers;
mod prepare;
mod says;
mod start_error;
mod store;
pub mod tasks;
pub mod view;

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::Arc;

use election::{ClusterId, Command, Epoch, InitialState, Node, Span, Term};
use tokio::runtime::{Builder, LocalOptions};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tracing::error;

use self::keepers::lost_state::{self, LostState};
use self::keepers::own_copy::OwnCopy;
use self::peers::{KeepAlive, PeerAddress, PeerSettings, Peers};
use self::start_error::{ElectorStartError, system};
use self::store::{Helpers, Programs, StoreMember};
use self::view::picture::Background;
use self::view::reports::reports;
use self::view::saved_history::SavedHistory;
use crate::config::{Attach, Config};
use crate::ipc::marker::{MarkerFile, OpenMarker};
use crate::ipc::{self, Part, StartUp, ToElector, ToExecutor};
use crate::local_task::spawn_local;
use crate::parent::OpenParent;
use crate::state::directory::{Expect, Owner, StateDir, Storage};
use crate::{clock, journal, logging, memory, parent, sys, systemd};
use acting::Acting;
use confine::Reachable;
use control::{Access, COMMANDS_WAITING, Channels, ControlLimits};
use discovery::Discovery;
use driver::{Driver, Inputs};
use joining::Joining;
use joining::tokens::Tokens;
use look_ups::LookUps;
use own_address::ListenAddresses;
use tasks::Tasks;

/// The number of events from peers that can wait for the election thread. QUIC's own windows hold
/// the rest.
const PEER_EVENTS: usize = 256;
/// A running member can be silent for two seconds between two attempts to dial a lost one, and longer if
/// the look-up of its name is slow.
const OTHERS_CONNECT: Span = Span::from_secs(5);
/// Only root can listen on ports below this one, unless the host is configured otherwise.
const FIRST_FREE_PORT: u16 = 1024;

/// Runs an elector and returns its exit status. Standard input is the channel to the executor, and
/// standard output is the control socket.
#[inline(never)]
pub fn run() -> u8 {
    let runtime = Builder::new_current_thread().enable_all().build_local(LocalOptions::default());
    let result = runtime.map_err(system("starting the runtime")).and_then(|runtime| {
        let result = runtime.block_on(Box::pin(start_and_run()));
        // This leaves behind a thread that waits for a name service or a disk.
        runtime.shutdown_background();
        result
    });
    result.unwrap_or_else(|error| {
        logging::init(tracing::Level::INFO);
        error!(message_id = journal::START_FAILED, "{error}");
        error.status()
    })
}

async fn start_and_run() -> Result<u8, ElectorStartError> {
    // These signals are for the executor. An operator may send one to every bossd process, and the
    // elector must not end because of it.
    let others = [SignalKind::hangup(), SignalKind::user_defined1(), SignalKind::user_defined2()];
    let caught: Result<Vec<_>, _> = others.into_iter().map(signal).collect();
    let _caught = caught.map_err(system("catching signals"))?;
    let mut life =
        signal(SignalKind::from_raw(parent::ENDED as i32)).map_err(system("catching signals"))?;
    if !parent::tell_its_end() {
        return Err(ElectorStartError::NoStart);
    }
    let channel = inherited(&io::stdin()).map_err(system("taking the executor's channel"))?;
    let control = inherited(&io::stdout()).map_err(system("taking the control socket"))?;
    let (to_executor, mut from_executor) =
        ipc::channel::<ToExecutor, ToElector>(UnixStream::from(channel))
            .map_err(system("opening the executor's channel"))?;
    let first = tokio::select! {
        first = from_executor.first() => first,
        _ = life.recv() => None,
    };
    let Some(ToElector::Start(start)) = first else {
        return Err(ElectorStartError::NoStart);
    };
    let asks = to_executor.clone();
    let look_ups =
        LookUps::new(move |ask, question| asks.send(ToExecutor::LookUp { ask, question }));
    let hears = look_ups.clone();
    let orders = to_executor.clone();
    let tokens = Tokens::new(move |ask, order| orders.send(ToExecutor::Token { ask, order }));
    let knows = tokens.clone();
    let changes = to_executor.clone();
    let tasks = Tasks::new(move |ask, change| changes.send(ToExecutor::Task { ask, change }));
    let lists = tasks.clone();
    let calls = to_executor.clone();
    let programs = Programs::new(move |ask, call| calls.send(ToExecutor::Store { ask, call }));
    let results = programs.clone();
    let from_executor = from_executor.into_queue_past(move |message| match message {
        ToElector::LookedUp { ask, answer } => {
            hears.answered(ask, &answer);
            None
        }
        ToElector::Tokens(all) => {
            knows.told(all);
            None
        }
        ToElector::TokenAnswered { ask, answer } => {
            knows.answered(ask, answer);
            None
        }
        ToElector::Tasks(all) => {
            lists.told(all);
            None
        }
        ToElector::TaskAnswered { ask, answer } => {
            lists.answered(ask, answer);
            None
        }
        ToElector::StoreAnswered { ask, answer } => {
            results.answered(ask, answer);
            None
        }
        other => Some(other),
    });
    let control = UnixListener::from(control);
    let services = Services { look_ups, tokens, tasks, programs };
    match start_up(&start, to_executor.clone(), services, control).await {
        // A task, because tokio polls the future of `block_on` only after it has asked the system for
        // events once more. That would be a further system call for each heartbeat.
        Ok(driver) => {
            let ended = spawn_local(driver.run(from_executor, life)).await;
            Ok(ended.expect("a panic aborts the process"))
        }
        Err(error) => {
            let told = to_executor.send(ToExecutor::CannotStart(error.to_string()));
            // If the executor has ended, its log is gone too. This process then writes the error to
            // its own log.
            if told && to_executor.written().await { Ok(error.status()) } else { Err(error) }
        }
    }
}

/// What the executor and the worker do for the elector.
struct Services {
    look_ups: LookUps,
    tokens: Tokens,
    tasks: Tasks,
    programs: Programs,
}

/// Does everything that can fail before the elector serves.
async fn start_up(
    start: &StartUp,
    to_executor: ipc::Sender<ToExecutor>,
    services: Services,
    control: UnixListener,
) -> Result<Driver, ElectorStartError> {
    let look_ups = services.look_ups.clone();
    let config = prepare::config(start)?;
    crate::state::directory::make(&config.node.state_directory, expected(start))?;
    let own_addresses = ListenAddresses::of(&config, start.settings_copy.as_deref());
    let marker = MarkerFile::new(&config.node.record_directory()).open();
    let parent = OpenParent::of(start.executor_pid);
    // The elector of the last run may still have the ports, and the sandbox allows no second attempt.
    crate::state::directory::await_free(&config.node.state_directory)?;
    let http = config.http.as_ref().map(http::Port::open);
    let observers = observers::relay::RelayPort::open(&config.node);
    // The sandbox covers only this thread and those that it starts, so it must come before the
    // first thread.
    let missing = (!start.cleans_up).then(|| {
        confine::lock_in(&Reachable {
            state: &config.node.state_directory,
            root_port: own_addresses.ports().any(|port| (1..FIRST_FREE_PORT).contains(&port)),
            realtime: config.node.realtime && !systemd::is_unit(),
            tcp: config.node.attach == Attach::Follows || store::is_wanted(&config),
        })
    });
    logging::init(config.log.level);
    confine::tell(missing.as_deref());
    let realtime = config.node.realtime;
    let listen = own_address::listen_address(&config, &own_addresses, &look_ups, &to_executor)
        .await
        .map_err(|error| ElectorStartError::Listen { listen: config.node.listen.clone(), error })?;
    let operators = config.control.operators.clone();
    let access = control::begin(look_ups, operators);
    let connections =
        Connections { to_executor, services, control, http, observers, access, marker, parent };
    let driver = assemble(start, config, listen, connections)?;
    if realtime {
        // Only this thread runs in real time, because it runs the election.
        sys::run_in_realtime();
        memory::stay_in_memory("elector");
    }
    Ok(driver)
}

/// Returns whether an empty state directory may be the start of a new incarnation.
fn expected(start: &StartUp) -> Expect {
    if start.served { Expect::TheSameLife } else { Expect::AnyLife }
}

/// Duplicates a descriptor that was inherited as a standard stream.
fn inherited(stream: &impl AsFd) -> io::Result<std::os::fd::OwnedFd> {
    stream.as_fd().try_clone_to_owned()
}

/// The elector's connections to the rest of this host, except its state directory.
struct Connections {
    to_executor: ipc::Sender<ToExecutor>,
    services: Services,
    control: UnixListener,
    http: Option<http::Port>,
    observers: Option<observers::relay::RelayPort>,
    access: (watch::Sender<Access>, AbortHandle),
    marker: OpenMarker,
    parent: OpenParent,
}

/// Creates the parts of the elector: state, peers, node, storage and control socket.
fn assemble(
    start: &StartUp,
    config: Config,
    listen: SocketAddr,
    connections: Connections,
) -> Result<Driver, ElectorStartError> {
    let Connections { to_executor, services, control, http, observers, access, marker, parent } =
        connections;
    let Services { look_ups, tokens, tasks, programs } = services;
    let kind = prepare::kind(&config);
    let found = peers::cluster_ids(&start.tls.ca.pem, &config.cluster.name, kind)?;
    let found: Vec<_> = found.into_iter().map(ClusterId).collect();
    let owner = Owner { clusters: found.clone(), node: config.node.name.clone() };
    let path = &config.node.state_directory;
    let copy = lost_state::found_copy(start, &config, &found);
    let own_copy = OwnCopy::new(copy.as_ref(), &config);
    let lost_state = copy.map(|copy| LostState::new(copy, &config));
    let first = lost_state.as_ref().map_or(&config.cluster, |lost| &lost.cluster);
    let dir = StateDir::open(path, &owner, &first.state, expected(start))?;
    let lost_state = lost_state.filter(|_| dir.stored().hard.state.is_unborn());
    let (stored, is_unconfirmed) = (dir.stored().clone(), dir.is_unconfirmed());
    prepare::check_claim(start, &dir)?;
    to_executor.send(ToExecutor::StateOpened(dir.identity()));
    let cluster = stored.cluster;
    let known = prepare::known_ids(path, cluster, &found);
    let (peer_sender, peer_events) = mpsc::channel(PEER_EVENTS);
    let mut settings = peer_settings(start, &config, listen, &dir, &known, look_ups.clone());
    if let Some(lost) = &lost_state {
        settings.founds &= lost.is_listed;
        settings.copy = lost.is_listed.then(|| lost.cluster.canonical.clone());
    }
    let cluster_ids = settings.cluster_ids.clone();
    let (state, events) = (Arc::clone(&stored.hard.state), peer_sender.clone());
    let in_file = config.cluster.state.members.clone();
    let beginning =
        observers::Beginning { state, listed: in_file, look_ups: look_ups.clone(), events };
    let peers = Peers::start(settings, peer_sender)?;
    peers.set_virtual_ips(config.virtual_ips());
    let discovery = Discovery::start(&config, &start.tls, &cluster_ids, listen, look_ups.clone());
    let mut node = Node::start(
        clock::now(),
        InitialState {
            me: stored.node.clone(),
            incarnation: stored.incarnation,
            cluster,
            hard: stored.hard,
            // The wall clock's time in seconds (PROTOCOL.md 6).
            first_term: Term(clock::wall_s().max(1)),
            last_epoch: Epoch(start.last_epoch),
            stuck: start.stuck,
            ready: start.ready.is_ok(),
            seed: seed(),
        },
    );
    node.set_outdated(own_copy.lost_version(node.state()));
    node.wait_for_others(clock::now().plus(OTHERS_CONNECT));
    node.found_anew_after(clock::now().plus(OTHERS_CONNECT));
    if is_unconfirmed {
        node.handle_unconfirmed_state(clock::now());
    }
    node.set_founds(lost_state.is_none());
    if config.node.attach == Attach::Follows {
        node.follow_only();
    }
    if !config.node.shadow {
        node.take_roles(start.role.map(Epoch));
    }
    // Before the first election, which this node must not win while a check fails.
    let health = Command::SetHealth(start.health.health.into());
    let _ = node.handle_command(clock::now(), 0, health);
    let (since_s, saved, history) = (dir.since_s(), dir.read_history(), dir.history_file());
    let (directory, names) = (config.node.state_directory.clone(), look_ups.clone());
    let helpers = Helpers { look_ups: names, programs, directory };
    let store = StoreMember::start(&config, start.store.clone(), helpers)
        .map_err(system("starting the thread for the store"))?;
    let (storage_sender, storage_events) = mpsc::unbounded_channel();
    let dir = dir.with_settings_file(&config.cluster.name, &start.sources.directory);
    let storage = Storage::spawn(dir, storage_sender).map_err(system("starting the storage"))?;
    let (name, attach) = (config.cluster.name.clone(), config.node.attach);
    let mut background = Background::new(start, config, cluster);
    background.observers = observers::Observers::new(attach);
    background.since_s = since_s;
    background.restore(SavedHistory::parse(&saved.unwrap_or_default()));
    let (paint, pictures) = watch::channel(Arc::new(background.first_picture(&node)));
    let (commands, operator_requests) = mpsc::channel(COMMANDS_WAITING);
    let (reloads, reload_requests) = mpsc::channel(COMMANDS_WAITING);
    let tasks_now = tasks.watch();
    peers.allow_joining(Joining::new(tokens.clone(), commands.clone(), pictures.clone()));
    let channels = Channels { commands, reloads, look_ups: look_ups.clone(), tokens, tasks };
    let (reports, reporter) = reports(pictures.clone(), to_executor.clone(), history);
    let (rights, limits) = (access.0.subscribe(), ControlLimits::default());
    let chores = async {
        tokio::join!(reporter.run(), memory::keep_giving_back());
    };
    control::spawn(control, rights, limits, pictures.clone(), channels, chores)
        .map_err(system("serving the control socket"))?;
    let (acting, tls) = (Arc::<Acting>::default(), watch::Sender::new(start.tls.clone()));
    if let Some(port) = http {
        let (acting, tls) = (acting.clone(), tls.subscribe());
        let sources = http::SiteSources { pictures, acting, tls, tasks: tasks_now };
        background.set_trouble(Part::Http, port.serve(sources).err());
    }
    let own = observers::Own {
        cluster: name,
        cluster_ids,
        kind,
        me: background.me().clone(),
        incarnation: stored.incarnation,
        tls: tls.subscribe(),
        composed: reports.composed.clone(),
    };
    let served = observers::start(&background.observers, own, observers, beginning);
    background.set_trouble(Part::Observers, served.err());
    let inputs = Inputs {
        peers: peer_events,
        storage: storage_events,
        operators: operator_requests,
        reloads: reload_requests,
        access,
        host_name: start.host_name.clone(),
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
    };
    Driver::new(node, peers, storage, to_executor, background, paint, inputs)
        .map_err(system("setting up a timer"))
}

fn peer_settings(
    start: &StartUp,
    config: &Config,
    listen: SocketAddr,
    dir: &StateDir,
    known: &[ClusterId],
    look_ups: LookUps,
) -> PeerSettings {
    let stored = dir.stored();
    let members = stored.hard.state.members.iter();
    let servers = members.filter(|(_, member)| !member.address.is_store());
    let members = servers.map(|(name, member)| PeerAddress {
        name: name.to_string(),
        address: member.address.to_string(),
        votes: member.kind.votes(),
    });
    // An observer that is not a member has no connections of this kind.
    let members = members.filter(|_| config.node.attach != Attach::Follows);
    PeerSettings {
        cluster: config.cluster.name.clone(),
        cluster_ids: known.iter().map(|id| id.0).collect(),
        shadow: config.node.shadow,
        me: stored.node.to_string(),
        incarnation: stored.incarnation.0,
        listen,
        members: members.collect(),
        founds: stored.hard.state.members.has_vote(&stored.node),
        tls: start.tls.clone(),
        reset_secret: dir.reset_secret(),
        keep_alive: KeepAlive::for_lease(stored.hard.state.timing.lease),
        canonical: config.cluster.canonical.clone(),
        copy: None,
        unborn: stored.hard.state.is_unborn(),
        look_ups,
    }
}

/// The seed for jitter, which must differ between nodes that start together.
fn seed() -> u64 {
    let (high, low) = uuid::Uuid::new_v4().as_u64_pair();
    high ^ low
}
