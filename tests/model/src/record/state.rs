//! What two servers, their proxies and the store remember. Times are ticks that are left.

use std::ops::{Index, IndexMut};

use super::judge::Wrong;

/// How many versions a leader can publish in one term.
const VERSIONS: u8 = 4;
/// The highest term that a [`Document`] can have.
pub(super) const LAST_TERM: u8 = 32 / VERSIONS;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) enum Name {
    Alpha,
    Beta,
}

impl Name {
    pub(super) const ALL: [Self; 2] = [Self::Alpha, Self::Beta];

    pub(super) fn other(self) -> Self {
        match self {
            Self::Alpha => Self::Beta,
            Self::Beta => Self::Alpha,
        }
    }

    fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// One life of the record. Later lives have higher numbers.
pub(super) type Life = u8;

/// The record's place in the list of members.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) enum Tie {
    /// It has a vote, but no life is bound. The vote counts for the size of a quorum only.
    Unbound,
    Voter(Life),
    /// M5: an observer that gets its vote back.
    Returning(Life),
}

/// The cluster state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Document {
    /// One bit for each version that this one was made from, and one for itself. So a change that
    /// is lost can be seen.
    pub(super) history: u32,
    pub(super) tie: Tie,
    /// One bit for each server that is no member any more.
    pub(super) removed: u8,
    /// The address of the record.
    pub(super) place: u8,
    /// Which cluster this is. A cluster that is founded anew is another one.
    pub(super) cluster: u8,
}

impl Document {
    pub(super) const UNBORN: Self =
        Self { history: 0, tie: Tie::Unbound, removed: 0, place: 0, cluster: 0 };

    /// Returns the version: terms first, then the number within the term.
    pub(super) fn version(&self) -> u32 {
        32 - self.history.leading_zeros()
    }

    /// Returns the term in which the version was published.
    pub(super) fn term(&self) -> u8 {
        (1..=LAST_TERM).rev().find(|term| self.version() > first_bit(*term)).unwrap_or(0)
    }

    pub(super) fn is_unborn(&self) -> bool {
        self.history == 0
    }

    /// Returns whether this version contains all changes of `other`.
    pub(super) fn contains(&self, other: &Self) -> bool {
        other.history & !self.history == 0
    }

    /// E1: returns the same content as the first version of `term`.
    pub(super) fn republished(self, term: u8) -> Self {
        Self { history: self.history | 1 << first_bit(term), ..self }
    }

    /// Returns the next version of the same term, or `None` if it has no more numbers.
    pub(super) fn next(self) -> Option<Self> {
        let next = self.version();
        let is_free = next < first_bit(self.term()) + u32::from(VERSIONS);
        is_free.then(|| Self { history: self.history | 1 << next, ..self })
    }

    pub(super) fn without(self, server: Name) -> Self {
        Self { removed: self.removed | server.bit(), ..self }
    }

    pub(super) fn lists(&self, server: Name) -> bool {
        self.removed & server.bit() == 0
    }

    pub(super) fn lists_all(&self) -> bool {
        self.removed == 0
    }

    /// Returns the document with the two servers exchanged.
    pub(super) fn mirrored(self) -> Self {
        let others = Name::ALL.into_iter().filter(|name| !self.lists(name.other()));
        Self { removed: others.fold(0, |bits, name| bits | name.bit()), ..self }
    }

    /// N9: returns whether the record is a member with this life, with or without a vote.
    pub(super) fn knows(&self, life: Life) -> bool {
        matches!(self.tie, Tie::Voter(bound) | Tie::Returning(bound) if bound == life)
    }
}

/// Returns the bit of the first version of a term.
fn first_bit(term: u8) -> u32 {
    u32::from(VERSIONS * (term - 1))
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Role {
    Follower,
    Candidate,
    Leader,
    /// R1: a leader that asks for votes in a higher term. Its lease goes on.
    Refreshing,
}

impl Role {
    pub(super) fn leads(self) -> bool {
        matches!(self, Self::Leader | Self::Refreshing)
    }

    pub(super) fn asks_for_votes(self) -> bool {
        matches!(self, Self::Candidate | Self::Refreshing)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(super) struct Server {
    pub(super) is_up: bool,
    /// It has lost its state directory, so that it has another incarnation than the bound one.
    pub(super) is_wiped: bool,
    pub(super) term: u8,
    pub(super) voted_for: Option<Name>,
    pub(super) document: Document,
    pub(super) promise: u8,
    /// The promise is to the other server, and not to no node after a restart.
    pub(super) follows: bool,

    pub(super) role: Role,
    /// L1: what the last answers of the other server and of the record support.
    pub(super) by_other: u8,
    pub(super) by_record: u8,
    pub(super) lease: u8,
    /// The leader had a lease in this term. When that ends, it steps down (L2).
    pub(super) had_lease: bool,
    /// K1: the leader's version is committed.
    pub(super) is_committed: bool,

    /// How long ago the present record was read, plus one. Zero if it has changed since.
    pub(super) read: u8,
    /// N5: how long the promise in the record covers what the proxy answers.
    pub(super) cover: u8,
    /// N8: how long a promise of the last answer lasts.
    pub(super) rests: u8,
    /// N9: the life that this server has begun.
    pub(super) begun: Option<Life>,
    pub(super) requests: [Option<Request>; 2],
}

impl Server {
    pub(super) const NEW: Self = Self {
        is_up: true,
        is_wiped: false,
        term: 0,
        voted_for: None,
        document: Document::UNBORN,
        promise: 0,
        follows: false,
        role: Role::Follower,
        by_other: 0,
        by_record: 0,
        lease: 0,
        had_lease: false,
        is_committed: false,
        read: 0,
        cover: 0,
        rests: 0,
        begun: None,
        requests: [None; 2],
    };

    /// The lease is over or released, or there was none.
    pub(super) fn step_down(&mut self) {
        self.role = Role::Follower;
        (self.by_other, self.by_record, self.lease) = (0, 0, 0);
        (self.had_lease, self.is_committed) = (false, false);
        (self.cover, self.rests) = (0, 0);
    }

    /// A2: the document is on this server's disk. The record has another proxy at another address.
    pub(super) fn adopt(&mut self, document: Document) {
        if document.place != self.document.place {
            self.forget_record();
        }
        self.document = document;
    }

    pub(super) fn adopt_term(&mut self, term: u8) {
        if term > self.term {
            (self.term, self.voted_for) = (term, None);
        }
    }

    /// The elector has ended. Its requests may still be carried out.
    pub(super) fn stop(&mut self) {
        self.step_down();
        self.is_up = false;
        (self.promise, self.follows) = (0, false);
        self.forget_record();
    }

    /// The proxy is new: it knows nothing of the record, and nothing of the requests before.
    pub(super) fn forget_record(&mut self) {
        (self.read, self.cover, self.rests, self.begun) = (0, 0, 0, None);
        self.give_up_requests();
    }

    /// What the requests change does not count for this server any more.
    pub(super) fn give_up_requests(&mut self) {
        for request in &mut self.requests {
            *request = request
                .filter(|it| it.stage != Stage::Landed)
                .map(|it| Request { stage: Stage::GivenUp, ..it });
        }
    }
}

/// A write of the record, which lands only if the record is still as it was read (N1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Request {
    pub(super) stage: Stage,
    pub(super) purpose: Purpose,
    /// For how long it has been under way.
    pub(super) age: u8,
    pub(super) term: u8,
    pub(super) document: Document,
    /// The address, and the life of the record that it writes.
    pub(super) place: u8,
    pub(super) life: Life,
    pub(super) from: Holder,
    /// There was no record, so it lands only if none exists.
    pub(super) creates: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) enum Stage {
    UnderWay,
    /// It may still land, but its sender does not count on it.
    GivenUp,
    /// It has landed. The sender learns it from the answer, or finds the nonce when it reads.
    Landed,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) enum Purpose {
    Vote,
    Promise,
    Release,
    Begin,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Record {
    pub(super) life: Life,
    pub(super) term: u8,
    pub(super) voted_for: Option<Name>,
    pub(super) promise: Option<Holder>,
    pub(super) document: Document,
    /// Which servers reject its signature. They see that something is there, and nothing of it.
    pub(super) is_rejected: [bool; 2],
}

impl Record {
    /// Returns a record without a vote and without a promise.
    pub(super) fn new(life: Life, document: Document) -> Self {
        let (term, is_rejected) = (document.term(), [false; 2]);
        Self { life, term, voted_for: None, promise: None, document, is_rejected }
    }
}

/// To which server a promise is, and whether that had lost its state directory before.
pub(super) type Holder = (Name, bool);

/// What may still happen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Budget {
    /// An elector ends, and starts again.
    pub(super) crashes: u8,
    /// The state directory of a server that is down is deleted.
    pub(super) wipes: u8,
    /// New lives of the record.
    pub(super) lives: u8,
    /// An operator removes a server, or changes the address of the record.
    pub(super) orders: u8,
    pub(super) deletions: u8,
    /// The store gets the content of a backup.
    pub(super) restores: u8,
    /// The store loses a write that it has acknowledged. Only a broken store does.
    pub(super) losses: u8,
    /// A stranger with access to the store writes a record.
    pub(super) forgeries: u8,
    /// A server stops trusting the certificate that has signed the record.
    pub(super) distrusts: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct State {
    pub(super) servers: [Server; 2],
    /// The record at each address.
    pub(super) records: [Option<Record>; 2],
    pub(super) backup: Option<Record>,
    /// The life that is drawn next.
    pub(super) next_life: Life,
    /// How many ticks the clock of alpha is ahead.
    pub(super) ahead: i8,
    pub(super) left: Budget,

    /// For the judge: the newest committed version, and one bit for each term with a leader.
    pub(super) committed: Document,
    pub(super) led: u16,
    pub(super) wrong: Option<Wrong>,
}

impl State {
    pub(super) fn new(server: Server, record: Option<Record>, left: Budget) -> Self {
        Self {
            servers: [server; 2],
            records: [record, None],
            backup: None,
            next_life: record.map_or(1, |it| it.life + 1),
            ahead: 0,
            left,
            committed: server.document,
            led: 0,
            wrong: None,
        }
    }

    /// Returns the record as this server reads it: none if it rejects the signature.
    pub(super) fn record(&self, server: Name) -> Option<&Record> {
        self.stored(server).filter(|record| !record.is_rejected[server as usize])
    }

    /// Returns what is stored at the address that this server has for the record.
    pub(super) fn stored(&self, server: Name) -> Option<&Record> {
        self.records[usize::from(self[server].document.place)].as_ref()
    }
}

impl Index<Name> for State {
    type Output = Server;

    fn index(&self, name: Name) -> &Server {
        &self.servers[name as usize]
    }
}

impl IndexMut<Name> for State {
    fn index_mut(&mut self, name: Name) -> &mut Server {
        &mut self.servers[name as usize]
    }
}
