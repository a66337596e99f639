//! The kinds of faults in a storm, with their numbers in the list of faults (PROTOCOL.md 10).

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// A host, usually the boss's, loses its power.
    PowerLoss,
    /// The elector gets SIGKILL.
    KillElector,
    /// The executor gets SIGKILL.
    KillExecutor,
    /// SIGKILL of both processes; a service manager cleans up.
    KillBoth,
    /// SIGSTOP for longer than a lease.
    StopElector,
    /// SIGSTOP for longer than a lease.
    StopExecutor,
    /// The boss is disconnected in both directions.
    Isolated,
    /// The others receive the boss's messages, but it receives none.
    RepliesLost,
    /// One voter does not receive the boss's messages.
    OneDeaf,
    /// One host connects the old boss with the rest.
    Bridge,
    /// Each host reaches two neighbours.
    Ring,
    /// As `Ring`, but with two ends.
    Chain,
    /// A voter returns with a higher term.
    HigherTerm,
    /// Leaders are lost one after the other, until there is no quorum.
    ThreeInARow,
    /// Voters restart while the boss is lost.
    RestartInPromise,
    /// All hosts lose their power at once.
    AllRestart,
    /// The time of day of one host jumps.
    SteppedClock,
    /// A vote cannot be written.
    FullDisk,
    /// The successor dies while it takes over.
    SuccessorDies,
    /// Commands arrive at all hosts during a handover.
    Commands,
    /// A node that missed two versions returns while the boss is lost.
    TwoBehind,
    /// An even split, and one voter that changes sides.
    Flapping,
    /// Promote hooks hang.
    PromoteHangs,
    /// Demote hooks hang.
    DemoteHangs,
    /// A failed promote leaves a process in another session.
    Stray,
    /// Random packet loss.
    Noise,
    /// Datagrams are delayed, duplicated and reordered.
    Weather,
    /// No host reaches another.
    NoQuorum,
    /// A network manager removes the address that the boss's hook has set.
    AddressTaken,
    /// No host name can be looked up.
    NamesGone,
    /// Writes to the disk with a node's state do not end.
    DiskHangs,
    /// The disk with a hook does not answer.
    HooksDiskHangs,
    /// Writes to the run directory do not end.
    RunDiskHangs,
    /// SIGSTOP while a node waits, promotes or demotes.
    FrozenInPhase,
    /// systemd does not answer while the boss demotes.
    BusySystemd,
    /// A running member is removed, and added again.
    MemberRemoved,
    /// A member is removed while it is off, and returns with its old list.
    RemovedReturns,
    /// A voter becomes a witness or an observer, and a voter again.
    MemberKind,
    /// A member gets another address, and returns to the first one.
    MemberMoves,
    /// A voter loses its state directory.
    NewDisk,
    /// As `NewDisk`, and later the old state directory returns.
    OldDisk,
    /// The cluster is paused, all nodes are drained, or the timing changes.
    Settings,
    /// A follower runs the first release.
    MixedVersions,
    /// The certificate of a host expires while it is cut off.
    ExpiredCertificate,
    /// A further host sends datagrams to all others.
    PacketStorm,
    /// One thread for each processor is busy.
    NoProcessorTime,
    /// Checks fail and succeed again, on any host.
    ChecksFail,
    /// No host reaches the store with the record.
    StoreAway,
    /// The store answers or writes late.
    StoreSlow,
}

impl Fault {
    pub const ALL: [Self; 49] = [
        Self::PowerLoss,
        Self::KillElector,
        Self::KillExecutor,
        Self::KillBoth,
        Self::StopElector,
        Self::StopExecutor,
        Self::Isolated,
        Self::RepliesLost,
        Self::OneDeaf,
        Self::Bridge,
        Self::Ring,
        Self::Chain,
        Self::HigherTerm,
        Self::ThreeInARow,
        Self::RestartInPromise,
        Self::AllRestart,
        Self::SteppedClock,
        Self::FullDisk,
        Self::SuccessorDies,
        Self::Commands,
        Self::TwoBehind,
        Self::Flapping,
        Self::PromoteHangs,
        Self::DemoteHangs,
        Self::Stray,
        Self::Noise,
        Self::Weather,
        Self::NoQuorum,
        Self::AddressTaken,
        Self::NamesGone,
        Self::DiskHangs,
        Self::HooksDiskHangs,
        Self::RunDiskHangs,
        Self::FrozenInPhase,
        Self::BusySystemd,
        Self::MemberRemoved,
        Self::RemovedReturns,
        Self::MemberKind,
        Self::MemberMoves,
        Self::NewDisk,
        Self::OldDisk,
        Self::Settings,
        Self::MixedVersions,
        Self::ExpiredCertificate,
        Self::PacketStorm,
        Self::NoProcessorTime,
        Self::ChecksFail,
        Self::StoreAway,
        Self::StoreSlow,
    ];

    /// Describes the fault in a few words.
    pub fn name(self) -> &'static str {
        match self {
            Self::PowerLoss => "power loss",
            Self::KillElector => "elector killed",
            Self::KillExecutor => "executor killed",
            Self::KillBoth => "both killed",
            Self::StopElector => "elector frozen",
            Self::StopExecutor => "executor frozen",
            Self::Isolated => "boss cut off",
            Self::RepliesLost => "replies lost",
            Self::OneDeaf => "one voter deaf",
            Self::Bridge => "bridge node",
            Self::Ring => "ring",
            Self::Chain => "chain",
            Self::HigherTerm => "higher term",
            Self::ThreeInARow => "leaders lost in a row",
            Self::RestartInPromise => "restart in a promise",
            Self::AllRestart => "all restart",
            Self::SteppedClock => "wall clock stepped",
            Self::FullDisk => "full disk",
            Self::SuccessorDies => "successor dies",
            Self::Commands => "commands in a handover",
            Self::TwoBehind => "two versions behind",
            Self::Flapping => "even split, flapping",
            Self::PromoteHangs => "promote hangs",
            Self::DemoteHangs => "demote hangs",
            Self::Stray => "promote leaves a child",
            Self::Noise => "random loss",
            Self::Weather => "late, doubled, overtaken",
            Self::NoQuorum => "no quorum",
            Self::AddressTaken => "address taken away",
            Self::NamesGone => "name service gone",
            Self::DiskHangs => "disk hangs",
            Self::HooksDiskHangs => "disk of a hook hangs",
            Self::RunDiskHangs => "run directory hangs",
            Self::FrozenInPhase => "frozen in a phase",
            Self::BusySystemd => "systemd busy",
            Self::MemberRemoved => "member removed",
            Self::RemovedReturns => "removed member returns",
            Self::MemberKind => "kind of a member changed",
            Self::MemberMoves => "member moves",
            Self::NewDisk => "state directory lost",
            Self::OldDisk => "old state directory returns",
            Self::Settings => "pause, drain or timing",
            Self::MixedVersions => "first release",
            Self::ExpiredCertificate => "certificate expired",
            Self::PacketStorm => "packet storm",
            Self::NoProcessorTime => "no processor time",
            Self::ChecksFail => "checks fail",
            Self::StoreAway => "store away",
            Self::StoreSlow => "store slow or late",
        }
    }

    /// Returns its number in PROTOCOL.md 10, or 0 if it is not in that list.
    pub fn number(self) -> u8 {
        match self {
            Self::PowerLoss => 1,
            Self::KillElector | Self::KillExecutor | Self::KillBoth => 2,
            Self::StopElector | Self::StopExecutor | Self::FrozenInPhase => 3,
            Self::Isolated => 4,
            Self::RepliesLost => 5,
            Self::OneDeaf => 6,
            Self::Bridge => 7,
            Self::Ring | Self::Chain => 8,
            Self::HigherTerm => 9,
            Self::ThreeInARow => 10,
            Self::RestartInPromise => 11,
            Self::AllRestart => 12,
            Self::SteppedClock => 13,
            Self::FullDisk => 15,
            Self::DiskHangs => 16,
            Self::NewDisk | Self::OldDisk => 17,
            Self::SuccessorDies => 18,
            Self::Commands => 19,
            Self::MemberRemoved | Self::MemberKind => 20,
            Self::RemovedReturns => 21,
            Self::TwoBehind => 22,
            Self::Flapping => 23,
            Self::PromoteHangs | Self::DemoteHangs | Self::Stray => 24,
            Self::Settings | Self::MixedVersions | Self::ExpiredCertificate => 25,
            Self::PacketStorm | Self::NoProcessorTime => 25,
            Self::ChecksFail => 27,
            Self::StoreAway | Self::StoreSlow => 31,
            Self::Noise | Self::Weather | Self::NoQuorum => 0,
            Self::AddressTaken | Self::NamesGone => 0,
            Self::HooksDiskHangs | Self::RunDiskHangs => 0,
            Self::BusySystemd | Self::MemberMoves => 0,
        }
    }

    /// Returns whether even a storm that is too short for all faults has this one: those around changes of
    /// the members and of the settings.
    pub(super) fn comes_first(self) -> bool {
        matches!(self.number(), 19..=23 | 25)
            || matches!(self, Self::MemberMoves | Self::NewDisk | Self::OldDisk)
    }

    /// Returns whether the fault is possible with this number of hosts. Two have a record in a store.
    pub fn fits(self, hosts: usize) -> bool {
        match self {
            Self::Bridge | Self::Ring | Self::Chain | Self::ThreeInARow | Self::Flapping => {
                hosts >= 5
            }
            // The record needs both servers with a vote, and the first release does not know it. An
            // expired certificate cuts a boss off, which then stays boss by the record.
            Self::MemberRemoved | Self::RemovedReturns | Self::MemberKind => hosts >= 3,
            Self::TwoBehind | Self::MixedVersions | Self::ExpiredCertificate => hosts >= 3,
            Self::StoreAway | Self::StoreSlow => hosts == 2,
            _ => true,
        }
    }
}
