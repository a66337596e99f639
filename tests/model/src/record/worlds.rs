//! The worlds: what the servers and the store begin with, how long things last, and what may
//! happen.

use super::mutants::Mutant;
use super::state::{
    Budget, Document, Holder, Name, Purpose, Record, Request, Server, Stage, State, Tie,
};
use crate::worlds::Tier;

#[derive(Clone, Copy, Debug)]
pub(super) struct World {
    pub(super) name: &'static str,
    pub(super) start: Start,
    /// L, P, and Q for the leader and for the other server, in ticks.
    pub(super) lease: u8,
    pub(super) promise: u8,
    pub(super) covered: u8,
    pub(super) wait: u8,
    /// The clocks are apart by up to a tick, either way.
    pub(super) drifts: bool,
    pub(super) highest_term: u8,
    /// How many requests of one server can be under way at once.
    pub(super) slots: usize,
    pub(super) hands_over: bool,
    pub(super) refreshes: bool,
    pub(super) budget: Budget,
    pub(super) broken: Option<Mutant>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Start {
    /// Both servers and the record have a first version.
    Founded,
    /// Nothing has a version, and there is no record.
    New,
    /// Nothing has a version, but there is the record of a cluster before. It ended in this term.
    Reinstalled(u8),
    /// The record has its second life. The store has a backup of the first one.
    SecondLife,
}

const NO_FAULTS: Budget = Budget {
    crashes: 0,
    wipes: 0,
    lives: 0,
    orders: 0,
    deletions: 0,
    restores: 0,
    losses: 0,
    forgeries: 0,
    distrusts: 0,
};

const ELECTIONS: World = World {
    name: "record: elections",
    start: Start::Founded,
    lease: 2,
    promise: 2,
    covered: 2,
    wait: 2,
    drifts: false,
    highest_term: 3,
    slots: 1,
    hands_over: false,
    refreshes: false,
    budget: NO_FAULTS,
    broken: None,
};

const ALL: &[World] = &[
    ELECTIONS,
    World { name: "record: three elections", highest_term: 4, ..ELECTIONS },
    World { name: "record: restarts", budget: Budget { crashes: 1, ..NO_FAULTS }, ..ELECTIONS },
    World { name: "record: late requests", slots: 2, ..ELECTIONS },
    World { name: "record: a long promise", covered: 4, wait: 4, ..ELECTIONS },
    World {
        name: "record: clocks apart",
        lease: 1,
        promise: 3,
        covered: 3,
        wait: 5,
        drifts: true,
        ..ELECTIONS
    },
    World {
        name: "record: handover and refresh",
        highest_term: 5,
        hands_over: true,
        refreshes: true,
        ..ELECTIONS
    },
    World {
        name: "record: first start",
        start: Start::New,
        highest_term: 2,
        budget: Budget { crashes: 1, lives: 2, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: a new life",
        highest_term: 2,
        budget: Budget { lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: deleted",
        slots: 2,
        budget: Budget { deletions: 1, lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: forged",
        budget: Budget { forgeries: 1, lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: a signature ends",
        budget: Budget { distrusts: 2, lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: replaced by a backup",
        start: Start::SecondLife,
        budget: Budget { restores: 2, lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: members change",
        budget: Budget { orders: 1, lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: a server loses its disk",
        budget: Budget { crashes: 1, wipes: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: of a cluster before, older",
        start: Start::Reinstalled(1),
        budget: Budget { lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
    World {
        name: "record: of a cluster before, newer",
        start: Start::Reinstalled(4),
        budget: Budget { lives: 1, ..NO_FAULTS },
        ..ELECTIONS
    },
];

/// Returns the worlds. The deep ones have another term, two requests at once, and a restart.
pub(super) fn all(tier: Tier) -> Vec<World> {
    let deeper = |world: &World| World {
        highest_term: world.highest_term + 1,
        slots: 2,
        budget: Budget { crashes: world.budget.crashes + 1, ..world.budget },
        ..*world
    };
    match tier {
        Tier::Ci => ALL.to_vec(),
        Tier::Deep => ALL.iter().map(deeper).collect(),
    }
}

impl World {
    pub(super) fn first(&self) -> State {
        let mut state = match self.start {
            Start::Founded => {
                let document = founded(1);
                State::new(in_first_term(document), Some(Record::new(1, document)), self.budget)
            }
            Start::New => State::new(Server::NEW, None, self.budget),
            Start::Reinstalled(term) => {
                let document = Document { cluster: 1, ..founded(term) };
                let document = Name::ALL.into_iter().fold(document, Document::without);
                State::new(
                    in_first_term(Document::UNBORN),
                    Some(Record::new(1, document)),
                    self.budget,
                )
            }
            Start::SecondLife => {
                let before = founded(1);
                let next = before.next().expect("the second version of a term");
                let document = Document { tie: Tie::Voter(2), ..next };
                let mut state = State::new(
                    in_first_term(document),
                    Some(Record::new(2, document)),
                    self.budget,
                );
                state.backup = Some(Record::new(1, before));
                state
            }
        };
        match self.broken {
            Some(Mutant::StoreIsRestored) => {
                state.backup = state.records[0];
                state.left.restores = 1;
            }
            Some(Mutant::StoreLosesWrite) => state.left.losses = 1,
            Some(Mutant::N1CreatesTwice) => {
                let alpha = &mut state[Name::Alpha];
                alpha.requests[0] = Some(creation(alpha.document, (Name::Alpha, false)));
            }
            _ => {}
        }
        state
    }
}

/// Returns the first version of a cluster, in which the first life of the record is bound.
fn founded(term: u8) -> Document {
    Document { tie: Tie::Voter(1), ..Document::UNBORN }.republished(term)
}

fn in_first_term(document: Document) -> Server {
    Server { term: 1, document, ..Server::NEW }
}

/// Returns the second copy of the request that has created the first record.
fn creation(document: Document, from: Holder) -> Request {
    Request {
        stage: Stage::GivenUp,
        purpose: Purpose::Begin,
        age: 0,
        term: document.term(),
        document,
        place: 0,
        life: 1,
        from,
        creates: true,
    }
}
