//! The state of a small cluster: hosts with the real elector and executor as separate actors,
//! messages in transit, and what an outside observer remembers.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use election::{
    Act, Envelope, Epoch, Executor, ExecutorReport, HardState, Marker, Message, Moment, Node,
    Order, Refusal, Renumbering, Term, Version, Write,
};

use crate::setup::{Budget, Setup, TICK};

/// A message in transit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Parcel {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// It was already delivered once: it may arrive again at any time, or never.
    pub(crate) again: bool,
    pub(crate) envelope: Envelope,
}

/// Hooks that have started and not yet ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Run {
    Promote,
    Demote,
    Escalate,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(crate) struct Host {
    pub(crate) elector: Option<Node>,
    pub(crate) executor: Option<Executor>,
    pub(crate) disk: HardState,
    /// A write that is not yet on disk.
    pub(crate) writing: Option<Write>,
    /// Messages to the executor and from it.
    pub(crate) acts: VecDeque<Act>,
    pub(crate) words: VecDeque<ExecutorReport>,
    pub(crate) marker: Marker,
    /// A marker that is being written to /run. Further orders of the executor wait for it.
    pub(crate) marking: Option<Marker>,
    pub(crate) orders: VecDeque<Order>,
    pub(crate) run: Option<Run>,
    /// The epoch whose effect stands, from the start of the promote to the successful end of the
    /// demote.
    pub(crate) effect: Option<Epoch>,
    /// The host woke up with an effect whose time was over: PROTOCOL.md 7 excuses it until D is
    /// over. Or its demote and its escalation have failed: X7 excuses it until nothing is active.
    pub(crate) excused: bool,
    /// Both processes are dead, and the clean-up ends by this time.
    pub(crate) cleaning: Option<Moment>,
    /// The executor wants to start an elector.
    pub(crate) restart: bool,
    pub(crate) frozen: bool,
    pub(crate) asleep: bool,
    /// The host has no power, which ended every effect.
    pub(crate) off: bool,
    /// How often its state directory was deleted.
    pub(crate) wiped: u8,
}

/// What the observer remembers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Remembered {
    pub(crate) leaders: BTreeMap<Term, usize>,
    pub(crate) last_epoch: Epoch,
    pub(crate) committed: Version,
    /// A bit for each host that has a vote in the committed version.
    pub(crate) voters: u8,
}

/// One state. Whatever a step does not change is shared with the previous state, together with its
/// fingerprint.
#[derive(Clone, Debug)]
pub(crate) struct State {
    pub(crate) hosts: Vec<(u64, Arc<Host>)>,
    /// Messages on the stream of each ordered pair, the oldest first.
    pub(crate) streams: Vec<Vec<(u64, Arc<Parcel>)>>,
    /// Messages that may arrive in any order, sorted by fingerprint.
    pub(crate) bag: Vec<(u64, Arc<Parcel>)>,
    /// A bit for each ordered pair: set if the link is cut.
    pub(crate) cut: u32,
    pub(crate) left: Budget,
    pub(crate) remembered: Remembered,
    /// The violation on the way here, if any.
    pub(crate) violation: Option<Arc<str>>,
}

impl Host {
    pub(crate) fn new(disk: HardState) -> Self {
        Self {
            elector: None,
            executor: None,
            disk,
            writing: None,
            acts: VecDeque::new(),
            words: VecDeque::new(),
            marker: Marker::Missing,
            marking: None,
            orders: VecDeque::new(),
            run: None,
            effect: None,
            excused: false,
            cleaning: None,
            restart: false,
            frozen: false,
            asleep: false,
            off: false,
            wiped: 0,
        }
    }

    /// Returns whether the host's elector reads its input.
    pub(crate) fn listens(&self) -> bool {
        self.elector.is_some() && !self.frozen && !self.asleep
    }

    /// Counts what waits in its channels and for its disk.
    pub(crate) fn waiting(&self) -> usize {
        if self.asleep {
            return 0;
        }
        let words =
            if self.frozen { 0 } else { self.words.len() + usize::from(self.writing.is_some()) };
        self.acts.len() + words + usize::from(self.marking.is_some())
    }
}

impl State {
    /// Returns the highest term on any disk.
    pub(crate) fn term(&self) -> Term {
        self.hosts.iter().map(|(_, host)| host.disk.term).max().unwrap_or_default()
    }

    pub(crate) fn stream(&mut self, from: usize, to: usize) -> &mut Vec<(u64, Arc<Parcel>)> {
        let count = self.hosts.len();
        &mut self.streams[from * count + to]
    }

    /// Returns the bit of an ordered pair.
    fn way(&self, from: usize, to: usize) -> u32 {
        1 << (from * self.hosts.len() + to)
    }

    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cut & self.way(from, to) != 0
    }

    pub(crate) fn set_cut(&mut self, from: usize, to: usize, cut: bool) {
        let way = self.way(from, to);
        self.cut = if cut { self.cut | way } else { self.cut & !way };
    }

    /// Cuts or restores both directions.
    pub(crate) fn isolate(&mut self, a: usize, b: usize, cut: bool) {
        self.set_cut(a, b, cut);
        self.set_cut(b, a, cut);
    }

    /// Drops all messages to and from the host.
    pub(crate) fn lose_all(&mut self, host: usize) {
        let count = self.hosts.len();
        for other in 0..count {
            self.streams[other * count + host].clear();
            self.streams[host * count + other].clear();
        }
        self.bag.retain(|(_, parcel)| parcel.to != host);
    }

    /// Counts the messages in transit to a host that reads them.
    pub(crate) fn late(&self) -> usize {
        let here = |to: usize| self.hosts[to].1.listens() || self.hosts[to].1.elector.is_none();
        let streams = self.streams.iter().flatten();
        let waits = |(_, parcel): &&(u64, Arc<Parcel>)| !parcel.again && here(parcel.to);
        let parcels = streams.chain(&self.bag).filter(waits).count();
        parcels + self.hosts.iter().map(|(_, host)| host.waiting()).sum::<usize>()
    }

    /// Brings the hosts that a step changed (`touched`) into a canonical form: counters start where
    /// they matter ([`Renumbering`]), and what only appears in the log is removed.
    pub(crate) fn canonical(&mut self, setup: &Setup, touched: &[bool]) {
        for (host, _) in touched.iter().enumerate().filter(|(_, touched)| **touched) {
            let here = Arc::make_mut(&mut self.hosts[host].1);
            if let Some(node) = &mut here.elector {
                let renumbering = node.renumber(setup.now(), TICK);
                if let Some(write) = &mut here.writing {
                    write.generation = write.generation.saturating_sub(renumbering.generation);
                }
                for parcel in self.streams.iter_mut().flatten().chain(&mut self.bag) {
                    rename(parcel, host, renumbering);
                }
            }
            self.hosts[host].0 = print_of(&*self.hosts[host].1);
        }
        for (print, parcel) in self.streams.iter_mut().flatten().chain(&mut self.bag) {
            if *print == 0 {
                *print = print_of(&**parcel);
            }
        }
        self.bag.sort_by_key(|(print, _)| *print);
    }
}

/// States are equal if they will develop in the same way.
impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        for (print, _) in &self.hosts {
            hasher.write_u64(*print);
        }
        for stream in &self.streams {
            hasher.write_usize(stream.len());
            for (print, _) in stream {
                hasher.write_u64(*print);
            }
        }
        for (print, _) in &self.bag {
            hasher.write_u64(*print);
        }
        (self.cut, self.left, &self.remembered, self.violation.is_some()).hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        let prints = |state: &Self| {
            let mut hasher = Folded::default();
            state.hash(&mut hasher);
            hasher.finish()
        };
        prints(self) == prints(other)
    }
}

/// Renumbers a message from or to `host` to match the host's canonical numbers.
fn rename((print, parcel): &mut (u64, Arc<Parcel>), host: usize, renumbering: Renumbering) {
    if parcel.from != host && parcel.to != host && *print != 0 {
        return;
    }
    let (from, to, term) = (parcel.from == host, parcel.to == host, parcel.envelope.term);
    let seq_now = |seq: u64| match renumbering.heartbeats {
        Some((led, base)) if led == term => seq.saturating_sub(base),
        _ => 0,
    };
    let mut message = parcel.envelope.message.clone();
    match &mut message {
        Message::PreVote { attempt, .. } if from => {
            *attempt = u64::from(*attempt == renumbering.attempt);
        }
        Message::PreVoteReply { attempt, .. } if to => {
            *attempt = u64::from(*attempt == renumbering.attempt);
        }
        Message::Heartbeat { seq, .. } if from => *seq = seq_now(*seq),
        Message::HeartbeatReply { seq: Some(seq), .. } if to => *seq = seq_now(*seq),
        _ => {}
    }
    if let Message::PreVoteReply { refusal: Some(why), .. }
    | Message::VoteReply { refusal: Some(why), .. } = &mut message
    {
        // The receiver only counts the refusal; the text goes to its log.
        *why = Refusal::Disk;
    }
    if message != parcel.envelope.message {
        Arc::make_mut(parcel).envelope.message = message;
        *print = 0;
    }
}

/// A hasher that multiplies and folds. It is a few times faster than the one in the standard
/// library, and no input here is hostile.
#[derive(Default)]
struct Folded(u64);

impl Hasher for Folded {
    fn finish(&self) -> u64 {
        mixed(self.0, 0x9e37_79b9_7f4a_7c15).max(1)
    }

    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
    }

    fn write_u64(&mut self, word: u64) {
        self.0 = mixed(self.0 ^ 0x2d35_8dcc_aa6c_78a5, word ^ 0x8bb8_4b93_962e_acc9);
    }

    fn write_u8(&mut self, byte: u8) {
        self.write_u64(u64::from(byte));
    }

    fn write_usize(&mut self, word: usize) {
        self.write_u64(word as u64);
    }
}

#[expect(clippy::cast_possible_truncation, reason = "both halves are used")]
fn mixed(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64) ^ a.rotate_left(23)
}

/// Never returns zero, which marks a missing fingerprint.
pub(crate) fn print_of(value: &impl Hash) -> u64 {
    let mut hasher = Folded::default();
    value.hash(&mut hasher);
    hasher.finish()
}
