//! Measures what a thousand servers cost that follow a cluster without being members: memory and processor
//! time of the voters, the time until all of them know a new boss, and what they do to the election when
//! their voter dies. They speak the real protocol, but run no hooks. All of them share one thread of this
//! process, and everything is on loopback.

pub mod rush;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io, thread};

use anyhow::Context;
use bossctl::ca;
use bossd::config::{Source, Sources, parse};
use bossd::elector::look_ups::LookUps;
use bossd::elector::observers::follow::Follower;
use bossd::elector::observers::relay::THREAD;
use bossd::elector::observers::{Beginning, Own};
use bossd::elector::peers::PeerEvent;
use bossd::elector::peers::wire::{FrameSender, decode_election};
use bossd::elector::view::picture::Picture;
use bossd::tls::{ClusterKind, TlsFile, TlsMaterial, cluster_ids};
use election::{ClusterId, Incarnation, Message, NodeId, Phase};
use harness::observers::{attach, places};
use harness::{Acting, Bed, Edge, Seen, boot_ns, until};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd::Pid;
use tokio::sync::{mpsc, watch};

use crate::field::{Settings, pass};
use crate::milliseconds;
use crate::proc::{pss_kb, thread_ns};
use crate::results::Part;

pub const PART: &str = "observers";
pub const NAME: &str = "boss lan, 1000 observers";
const MEMORY: &str = "memory for each, kB";
const CPU: &str = "CPU of the thread, %";
const ATTACHED: &str = "all attached, ms";
const MOVED: &str = "all moved, ms";
const KNOWN: &str = "all know a new boss, ms";
const GAP_BEFORE: &str = "longest loop gap before they came, ms";
const GAP: &str = "longest loop gap, ms";
pub const FAILOVERS: &str = "unwanted failovers";
/// The figures, in the order of the table.
pub const COLUMNS: [&str; 8] = [MEMORY, CPU, ATTACHED, MOVED, KNOWN, GAP_BEFORE, GAP, FAILOVERS];
/// What each of them must stay below. Zero allows none.
pub const LIMITS: [(&str, f64); 4] =
    [(MEMORY, 20.0), (KNOWN, 1_000.0), (GAP, 10.0), (FAILOVERS, 0.0)];

const VOTERS: usize = 3;
const COUNT: u32 = 1_000;
/// Each observer is attached to two voters.
const CONNECTIONS: u32 = 2 * COUNT;
/// The longest time until an observer that has lost one of its voters has another one, and a bit more.
const SETTLES: Duration = Duration::from_secs(10);
/// The events that can wait for an observer.
const WAITING: usize = 64;

pub fn run(settings: &Settings, part: &mut Part) -> anyhow::Result<()> {
    if !settings.has("boss") {
        return Ok(());
    }
    let (mut bed, mut boss) = voters(NAME, part)?;
    pass(SETTLES);
    add_gaps(&mut bed, part, GAP_BEFORE);

    let electors = (0..VOTERS).map(|index| bed.node(index).elector());
    let electors: Vec<Pid> = electors.collect::<Option<_>>().context("a voter does not answer")?;
    let before_kb = pss_kb(&electors);
    let observers = Observers::prepare(&bed, COUNT)?;
    let from_ns = boot_ns();
    let crowd = observers.start()?;
    crowd.all_attached(None);
    part.add(NAME, ATTACHED, milliseconds(from_ns, boot_ns()));
    all_counted(&mut bed, None);
    pass(SETTLES);

    let spent = |pid: &Pid| thread_ns(*pid, THREAD);
    let (begun_ns, before_ns) = (boot_ns(), electors.iter().map(spent).collect::<Vec<_>>());
    pass(settings.window);
    for (pid, before_ns) in electors.iter().zip(before_ns) {
        let used_ns = (spent(pid) - before_ns) as f64;
        part.add(NAME, CPU, used_ns * 100.0 / (boot_ns() - begun_ns) as f64);
    }
    let grown_kb = pss_kb(&electors).saturating_sub(before_kb);
    part.add(NAME, MEMORY, grown_kb as f64 / f64::from(CONNECTIONS));

    for _ in 0..settings.runs {
        another_voter_dies(&mut bed, &boss, &crowd, part);
        boss = the_boss_dies(&mut bed, &crowd, part);
    }
    bed.judge(Some(&boss));
    Ok(())
}

/// Starts the voters, and enters them as the contender of this name. Returns them and their boss.
fn voters(name: &str, part: &mut Part) -> anyhow::Result<(Bed, Acting)> {
    // For the connections. The voters inherit it.
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
    let mut bed = Bed::prepare_at(&harness::plan(&["alpha", "beta", "gamma"]), &places(VOTERS));
    attach(&bed);
    // The default of an installed bossd. Otherwise the gaps are those of the observers in this process.
    for index in 0..VOTERS {
        let file = bed.node(index).dir.join("node.toml");
        let text = fs::read_to_string(&file)?;
        fs::write(&file, text.replace("realtime = \"off\"", "realtime = \"auto\""))?;
    }
    bed.start_all()?;
    let boss = bed.boss();
    let log = fs::read_to_string(bed.node(0).log())?;
    let realtime = if log.contains("runs with realtime priority") { "with" } else { "without" };
    let configured = format!(
        "three voters with `profile = \"lan\"` and `attach = true`, on loopback, {realtime} \
         realtime priority"
    );
    part.enter(name.to_owned(), configured);
    Ok((bed, boss))
}

/// The observers lose a voter: two thirds of them at first, and later all. The election must not
/// notice that they connect again.
fn another_voter_dies(bed: &mut Bed, boss: &Acting, crowd: &Crowd, part: &mut Part) {
    // One that was restarted has no observers for a minute or two.
    let others = (0..VOTERS).filter(|index| *index != boss.index);
    let lost = others.max_by_key(|index| crowd.at(&bed.node(*index).name)).expect("there are two");
    let (from_ns, name) = (boot_ns(), bed.node(lost).name.clone());
    bed.host_dies(lost);
    crowd.all_attached(Some(&name));
    part.add(NAME, MOVED, milliseconds(from_ns, boot_ns()));
    all_counted(bed, Some(&name));
    pass(SETTLES);
    let still = bed.boss();
    part.add(NAME, FAILOVERS, if still == *boss { 0.0 } else { 1.0 });
    add_gaps(bed, part, GAP);
    bed.start_node(lost).unwrap_or_else(|error| panic!("{error}"));
    all_vote(bed);
}

fn the_boss_dies(bed: &mut Bed, crowd: &Crowd, part: &mut Part) -> Acting {
    let before = bed.boss();
    bed.host_dies(before.index);
    let next = bed.boss_after(&before);
    let last_ns = until("all observers know the boss", || crowd.all_know(next.epoch));
    // It is the boss as soon as its hooks have ended.
    let acts_ns = bed.lines().into_iter().find_map(|line| {
        let is_it = line.node == next.name && line.epoch == Some(next.epoch);
        (is_it && line.event == "promote" && line.edge == Edge::End).then_some(line.at_ns)
    });
    part.add(NAME, KNOWN, milliseconds(acts_ns.expect("it was promoted"), last_ns));
    crowd.all_attached(Some(&before.name));
    all_counted(bed, Some(&before.name));
    let still = bed.boss();
    part.add(NAME, FAILOVERS, if still == next { 0.0 } else { 1.0 });
    add_gaps(bed, part, GAP);
    bed.start_node(before.index).unwrap_or_else(|error| panic!("{error}"));
    all_vote(bed);
    still
}

/// Adds the longest time between two turns of the election since the start of each voter.
fn add_gaps(bed: &mut Bed, part: &mut Part, what: &str) {
    for status in bed.statuses().into_iter().flatten() {
        part.add(NAME, what, status.max_loop_gap_us as f64 / 1_000.0);
    }
}

fn all_vote(bed: &mut Bed) {
    bed.until("three votes", |seen| {
        let has_all = |seen: &Seen| seen.status().is_some_and(|it| it.quorum.connected == 3);
        seen.iter().all(has_all).then_some(())
    });
    pass(SETTLES);
}

/// Waits until the running voters count all observers, and none of them at the one that is away.
fn all_counted(bed: &mut Bed, away: Option<&str>) {
    bed.until("all observers are counted", |seen| {
        let counts = |seen: &Seen| {
            let Some(status) = seen.status() else { return matches!(seen, Seen::Down) };
            let observers = &status.observers;
            observers.attached == COUNT
                && observers.at.iter().all(|at| Some(at.member.as_str()) != away)
        };
        seen.iter().all(counts).then_some(())
    });
}

/// What each observer needs.
struct Observers {
    cluster: String,
    text: String,
    materials: Vec<(String, TlsMaterial)>,
}

/// When each observer got to know a boss, on the boot clock, by the epoch of the boss.
type Known = Arc<Mutex<BTreeMap<u64, Vec<u64>>>>;

/// The numbers of the observers that are attached to each voter.
type Links = Arc<Mutex<BTreeMap<String, BTreeSet<usize>>>>;

/// The observers. They end with this.
struct Crowd {
    known: Known,
    links: Links,
    _end: watch::Sender<Option<Arc<Picture>>>,
}

impl Observers {
    /// Issues the certificates.
    fn prepare(bed: &Bed, count: u32) -> anyhow::Result<Self> {
        let authority = bed.dir().join("ca");
        let issue = |number: u32| {
            let name = format!("web-{number}");
            let to = bed.dir().join("observers").join(&name);
            let request = ca::Issue { node: &name, dir: &authority, to: Some(&to), addresses: &[] };
            ca::issue(&request, &mut io::sink())?;
            anyhow::Ok((name, material(&to)?))
        };
        let text = fs::read_to_string(bed.node(0).config())?;
        Ok(Self {
            cluster: "test".to_owned(),
            text: format!("{text}\n[node]\nattach = true\n"),
            materials: (0..count).map(issue).collect::<anyhow::Result<_>>()?,
        })
    }

    /// Starts the observers on a thread.
    fn start(self) -> anyhow::Result<Crowd> {
        let (end, composed) = watch::channel(None);
        let (known, links) = (Known::default(), Links::default());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut followers = Vec::new();
        for (number, (name, material)) in self.materials.into_iter().enumerate() {
            let cluster_ids = cluster_ids(&material.ca.pem, &self.cluster, ClusterKind::Real)?;
            let cluster = ClusterId(cluster_ids[0]);
            let source = Source { path: "cluster.toml".into(), text: self.text.clone() };
            let directory = "/etc/boss".into();
            let sources = Sources { cluster: source, node: None, directory, own_address: None };
            let own = Own {
                cluster: self.cluster.clone(),
                cluster_ids,
                kind: ClusterKind::Real,
                me: NodeId::new(&name),
                incarnation: Incarnation(number as u128 + 1),
                tls: watch::channel(material).1,
                composed: composed.clone(),
            };
            let (events, heard) = mpsc::channel(WAITING);
            let state = Arc::new(parse(&sources, &name)?.cluster.state);
            let look_ups = LookUps::new(|_, _| false);
            let listed = state.members.clone();
            let beginning = Beginning { state, listed, look_ups, events };
            let listener = listen(heard, number, cluster, Arc::clone(&known), Arc::clone(&links));
            followers.push((own, beginning, listener));
        }
        thread::spawn(move || {
            runtime.block_on(async {
                let mut running = Vec::new();
                for (own, beginning, listener) in followers {
                    tokio::spawn(listener);
                    let follower = Follower::new(own, beginning, Arc::default());
                    running.push(tokio::spawn(follower.run()));
                }
                for follower in running {
                    follower.await.expect("it does not panic");
                }
            });
        });
        Ok(Crowd { known, links, _end: end })
    }
}

impl Crowd {
    /// Returns the number of observers that are attached to this voter.
    fn at(&self, voter: &str) -> usize {
        lock(&self.links).get(voter).map_or(0, BTreeSet::len)
    }

    /// Waits until each observer has two voters, and none has the one that is away. The voters cannot
    /// tell this: they count an observer only at its first one.
    fn all_attached(&self, away: Option<&str>) {
        until("all observers have two voters", || {
            let links = lock(&self.links);
            let others = links.iter().filter(|(voter, _)| Some(voter.as_str()) != away);
            let count: usize = others.map(|(_, observers)| observers.len()).sum();
            (count >= CONNECTIONS as usize).then_some(())
        });
    }

    /// Returns when the last observer got to know the boss of this epoch.
    fn all_know(&self, epoch: u64) -> Option<u64> {
        let known = lock(&self.known);
        let times = known.get(&epoch)?;
        (times.len() == COUNT as usize).then(|| times.iter().copied().max())?
    }
}

/// Notes to which voters an observer is attached, and when it gets to know a boss.
async fn listen(
    mut events: mpsc::Receiver<PeerEvent>,
    number: usize,
    cluster: ClusterId,
    known: Known,
    links: Links,
) {
    let mut last = 0;
    while let Some(event) = events.recv().await {
        if let PeerEvent::Connected { peer, .. } = &event {
            lock(&links).entry(peer.clone()).or_default().insert(number);
        } else if let PeerEvent::Lost { peer, .. } = &event {
            lock(&links).entry(peer.clone()).or_default().remove(&number);
        }
        let Some(epoch) = acting(event, cluster).filter(|epoch| *epoch > last) else { continue };
        last = epoch;
        lock(&known).entry(epoch).or_default().push(boot_ns());
    }
}

/// Returns the epoch of the boss if this says that it acts.
fn acting(event: PeerEvent, cluster: ClusterId) -> Option<u64> {
    let PeerEvent::Received { peer, incarnation, frame } = event else { return None };
    let (node, incarnation) = (NodeId::new(&peer), Incarnation(incarnation));
    let sender = FrameSender { cluster, node, incarnation };
    match decode_election(&frame, sender).ok()?.message {
        Message::Heartbeat { phase: Phase::Boss, epoch: Some(epoch), .. } => Some(epoch.0),
        _ => None,
    }
}

fn material(dir: &Path) -> io::Result<TlsMaterial> {
    let read = |name: &str| -> io::Result<TlsFile> {
        let path = dir.join(name);
        Ok(TlsFile { pem: fs::read(&path)?, path })
    };
    Ok(TlsMaterial { ca: read("ca.crt")?, certificate: read("node.crt")?, key: read("node.key")? })
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
