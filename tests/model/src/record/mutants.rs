//! The rules that can be broken, to show that the search detects it, and the world that detects
//! each.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mutant {
    /// A write that changes nothing leaves the record as it was for its readers.
    N1RepeatsContent,
    /// The request that creates a record is sent twice.
    N1CreatesTwice,
    N2VotesWithinPromise,
    N2WaitsHalf,
    N3IgnoresVersion,
    N4AcceptsLowerTerm,
    /// The promise covers answers as if its write had left when its answer came.
    N5CountsFromAnswer,
    N5AnswersBeyond,
    /// The answers support a lease as long as the promise in the record.
    N5LeasesForLong,
    N6KeepsOldState,
    N6AdoptsForeignState,
    N8ReleasesEarly,
    /// After a refresh, the answers of the term before are forgotten.
    N8ForgetsRefresh,
    N8CountsOldWrites,
    /// A leader binds any life that it reads.
    N9BindsOnSight,
    N9CountsAnyLife,
    /// A server begins a life without the other one.
    N9BeginsAlone,
    /// A copy of the record at another address is the record.
    N9CountsCopy,
    N9TrustsAnySignature,
    /// A record with a rejected signature counts as one without a vote and without a promise.
    N9TakesRejectedForEmpty,
    S1VotesAtOnce,
    /// A candidate publishes before it is elected.
    E1PublishesEarly,
    StoreIgnoresConditions,
    StoreLosesWrite,
    StoreIsRestored,
}

/// Each mutant, and the name of the world that must detect it.
pub(super) const CAUGHT: &[(Mutant, &str)] = &[
    (Mutant::N1RepeatsContent, "record: elections"),
    (Mutant::N1CreatesTwice, "record: deleted"),
    (Mutant::N2VotesWithinPromise, "record: elections"),
    (Mutant::N2WaitsHalf, "record: elections"),
    (Mutant::N3IgnoresVersion, "record: elections"),
    (Mutant::N4AcceptsLowerTerm, "record: elections"),
    (Mutant::N5CountsFromAnswer, "record: elections"),
    (Mutant::N5AnswersBeyond, "record: elections"),
    (Mutant::N5LeasesForLong, "record: a long promise"),
    (Mutant::N6KeepsOldState, "record: elections"),
    (Mutant::N6AdoptsForeignState, "record: of a cluster before, newer"),
    (Mutant::N8ReleasesEarly, "record: elections"),
    (Mutant::N8ForgetsRefresh, "record: handover and refresh"),
    (Mutant::N8CountsOldWrites, "record: late requests"),
    (Mutant::N9BindsOnSight, "record: replaced by a backup"),
    (Mutant::N9CountsAnyLife, "record: replaced by a backup"),
    (Mutant::N9BeginsAlone, "record: deleted"),
    (Mutant::N9CountsCopy, "record: members change"),
    (Mutant::N9TrustsAnySignature, "record: forged"),
    (Mutant::N9TakesRejectedForEmpty, "record: a signature ends"),
    (Mutant::S1VotesAtOnce, "record: restarts"),
    (Mutant::E1PublishesEarly, "record: three elections"),
    (Mutant::StoreIgnoresConditions, "record: elections"),
    (Mutant::StoreLosesWrite, "record: elections"),
    (Mutant::StoreIsRestored, "record: elections"),
];
