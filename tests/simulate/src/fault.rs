//! The kinds of faults, and which of them a seed draws. A few kinds at once find bugs that all
//! kinds at once would hide. Each kind has its own stream of random numbers, so leaving one out
//! does not change the others.
//!
//! The members change in every seventh world only, checks fail in every ninth, and every eleventh has a
//! store. The seeds in `seeds.txt` that failed before that are not among them, so these worlds stay as they were.

use crate::random::Random;
use crate::store::is_pair;

macro_rules! faults {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[repr(u8)]
        pub enum Fault { $($(#[$doc])* $name,)* }

        impl Fault {
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The name in the output and for `--without`.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

faults! {
    /// Both clocks of a host run fast or slow, within rho.
    Rates = "rates",
    /// One clock of a host is set to another time.
    Jumps = "jumps",
    /// SIGSTOP of an elector.
    FreezeElector = "freeze-elector",
    /// SIGSTOP of an executor.
    FreezeExecutor = "freeze-executor",
    /// A host sleeps: RAW stops, BOOTTIME advances.
    Suspend = "suspend",
    /// A whole host is frozen, but its clocks advance.
    FreezeHost = "freeze-host",
    /// A virtual machine is paused, and both its clocks stop.
    VmPause = "vm-pause",
    /// SIGKILL of an elector.
    KillElector = "kill-elector",
    /// SIGKILL of an executor.
    KillExecutor = "kill-executor",
    /// A host loses its power.
    Power = "power",
    /// Datagrams are lost, other messages arrive late.
    Loss = "loss",
    /// Messages arrive twice.
    Duplicate = "duplicate",
    /// Messages overtake each other.
    Reorder = "reorder",
    /// Messages are lost in one direction between two hosts.
    OneWay = "one-way",
    /// The cluster is split, or connected only by a bridge, a ring or a star.
    Partition = "partition",
    /// All messages take long for a while.
    Latency = "latency",
    /// Pre-votes, votes and their replies arrive late, so a candidate can win after another one has
    /// won.
    Straggle = "straggle",
    /// Writes to the disk of one host are delayed for a while.
    DiskSlow = "disk-slow",
    /// A host cannot write to its disk for a while, because no space is left.
    DiskFull = "disk-full",
    /// An fsync fails: the elector ends, and it is unknown whether the write is on disk.
    DiskError = "disk-error",
    /// Power or disk fails during a write, and leaves a file that is neither the old nor the new
    /// one.
    TornWrite = "torn-write",
    /// A host loses its power and its disk.
    Wipe = "wipe",
    /// Messages between elector and executor arrive late.
    ChannelSlow = "channel-slow",
    /// A run of hooks may take longer than usual, with a chance of 30 %.
    HookSlow = "hook-slow",
    /// A run of hooks ends with a failure, with a chance of 20 %.
    HookFail = "hook-fail",
    /// A run of hooks never ends by itself, with a chance of 15 %.
    HookHang = "hook-hang",
    /// Hooks leave children behind which left the process group, so killing them takes longer.
    HookEscape = "hook-escape",
    /// An operator drains and undrains.
    Drain = "drain",
    /// An operator makes the boss resign.
    Resign = "resign",
    /// An operator chooses the next boss.
    Switchover = "switchover",
    /// An operator pauses and resumes.
    Pause = "pause",
    /// An operator ends hold-offs.
    Clear = "clear",
    /// Several commands follow each other closely.
    Flurry = "flurry",
    /// A daemon is stopped gracefully and started again.
    Leave = "leave",
    /// The hooks of a node are not ready for a while.
    Ready = "ready",
    /// An operator confirms that a host without power is off.
    Confirm = "confirm",
    /// The hosts were in another cluster before, and their state directories were removed. Their
    /// executors know epochs above the terms of the new cluster.
    Reinstalled = "reinstalled",
    /// An operator changes the timing and the priorities.
    Apply = "apply",
    /// An operator removes a member, and adds it again later.
    Member = "member",
    /// An operator changes the kind of a member.
    Kind = "kind",
    /// A member with a new state directory gets its vote back.
    Readmit = "readmit",
    /// The checks of a host fail, have no result, or change its priority.
    Ill = "ill",
    /// Some requests to the store take up to two seconds.
    StoreSlow = "store-slow",
    /// A few requests reach the store up to half a minute late, and are still carried out.
    StoreLate = "store-late",
    /// The answers to a few requests are lost.
    StoreLost = "store-lost",
    /// One server or all of them cannot reach the store.
    StoreAway = "store-away",
    /// An operator deletes the record.
    StoreDeleted = "store-deleted",
}

/// The kinds that change the members (M1 to M6).
const OF_MEMBERS: [Fault; 3] = [Fault::Member, Fault::Kind, Fault::Readmit];
/// The kinds that hit a record in a store (N1 to N10).
const OF_STORE: [Fault; 5] =
    [Fault::StoreSlow, Fault::StoreLate, Fault::StoreLost, Fault::StoreAway, Fault::StoreDeleted];
/// Returns whether the members can change in the world of this seed.
fn members_change(seed: u64) -> bool {
    seed % 7 == 4
}

/// Returns whether checks can fail in the world of this seed.
fn checks_fail(seed: u64) -> bool {
    seed % 9 == 2
}

/// Returns whether an operator makes the times many times longer and shorter in the world of this seed.
pub(crate) fn times_change_widely(seed: u64) -> bool {
    seed % 17 == 6
}

/// A set of kinds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Faults(u64);

impl Faults {
    pub(crate) fn draw(seed: u64, random: &mut Random) -> Self {
        let percent = [8, 20, 20, 45, 75][random.below(5)];
        let is_usual = |fault: &&Fault| {
            !OF_MEMBERS.contains(fault) && !OF_STORE.contains(fault) && **fault != Fault::Ill
        };
        let usual = Fault::ALL.iter().filter(is_usual);
        let chosen = usual.filter(|_| random.chance(percent));
        let mut faults = chosen.fold(Self(0), |faults, fault| faults.with(*fault));
        if members_change(seed) {
            let chosen = OF_MEMBERS.iter().filter(|_| random.chance(60));
            faults = chosen.fold(faults, |faults, fault| faults.with(*fault));
        }
        if checks_fail(seed) && random.chance(60) {
            faults = faults.with(Fault::Ill);
        }
        if times_change_widely(seed) {
            faults = faults.with(Fault::Apply);
        }
        if is_pair(seed) {
            let chosen = OF_STORE.iter().filter(|_| random.chance(50));
            faults = chosen.fold(faults, |faults, fault| faults.with(*fault));
            // A cluster with a store has two servers with a vote, no more and no less.
            faults = faults.without(Fault::Member).without(Fault::Kind);
        }
        // Only a wiped disk gives a member another life.
        if faults.has(Fault::Readmit) { faults.with(Fault::Wipe) } else { faults }
    }

    pub fn has(self, fault: Fault) -> bool {
        self.0 & (1 << fault as u8) != 0
    }

    fn with(self, fault: Fault) -> Self {
        Self(self.0 | 1 << fault as u8)
    }

    #[must_use]
    pub fn without(self, fault: Fault) -> Self {
        Self(self.0 & !(1 << fault as u8))
    }

    pub fn iter(self) -> impl Iterator<Item = Fault> {
        Fault::ALL.iter().copied().filter(move |fault| self.has(*fault))
    }
}

impl std::fmt::Display for Faults {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.iter().map(Fault::name).collect();
        f.write_str(if names.is_empty() { "none" } else { "" })?;
        f.write_str(&names.join(", "))
    }
}
