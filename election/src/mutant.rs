//! Deliberate faults. Each one breaks one rule, so that scripts, model and simulator can show that
//! they notice it. Only the feature `mutants` can set the [`Sabotage`] of a node, and release
//! builds refuse that feature. Without it no rule is ever broken, and the compiler removes the
//! checks.

#[cfg(all(feature = "mutants", not(debug_assertions)))]
compile_error!("the feature `mutants` breaks the election on purpose: never in a release build");

/// The rule that is broken, if a test has chosen one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Sabotage {
    #[cfg(feature = "mutants")]
    mutant: Option<Mutant>,
}

impl Sabotage {
    #[cfg(feature = "mutants")]
    pub(crate) const fn of(mutant: Option<Mutant>) -> Self {
        Self { mutant }
    }

    #[cfg(feature = "mutants")]
    pub(crate) fn is(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    #[cfg(not(feature = "mutants"))]
    #[expect(clippy::unused_self, reason = "the same call as with the feature")]
    pub(crate) const fn is(&self, _: Mutant) -> bool {
        false
    }

    #[cfg(feature = "mutants")]
    pub(crate) const fn is_any(&self) -> bool {
        self.mutant.is_some()
    }

    #[cfg(not(feature = "mutants"))]
    #[expect(clippy::unused_self, reason = "the same call as with the feature")]
    pub(crate) const fn is_any(&self) -> bool {
        false
    }
}

macro_rules! mutants {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A broken rule.
        #[allow(unreachable_pub, dead_code, reason = "exported and set only with the feature")]
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Mutant {
            $($(#[$doc])* $name,)*
        }

        impl Mutant {
            #[cfg(feature = "mutants")]
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The name in scripts.
            #[cfg(feature = "mutants")]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }
        }
    };
}

mutants! {
    /// T0: the pre-vote proposes one term above the node's own, whatever it has seen.
    T0IgnoresTermsSeen,
    /// V1: a running promise does not withhold votes.
    V1VotesWithinPromise,
    /// V2: a live lease does not withhold votes.
    V2VotesWithinOwnLease,
    /// V3: the candidate's version is not compared.
    V3IgnoresVersion,
    /// V3: a second vote in the same term.
    V3VotesTwice,
    /// V4: handover votes are treated as normal ones.
    V4RefusesHandover,
    /// V4: a TakeOver of an old term is followed.
    V4FollowsLateTakeOver,
    V5IgnoresReleased,
    /// V5: Released ends a promise of a later term.
    V5WithoutTerm,
    /// V5: Released ends a promise to another node.
    V5FromAnybody,
    /// V6: a refresh is withheld like any vote.
    V6WithholdsRefresh,
    /// V6: granting a refresh clears the promise.
    V6ClearsPromise,
    /// V7: Confirmed is ignored.
    V7IgnoresConfirmed,
    /// V7: a confirmation counts although the node hears from the host.
    V7BelievesAgainstHearing,
    /// V7: Confirmed names the sender's own term, which the host may still come to lead.
    V7NamesOwnTerm,
    /// V7: a wrong Confirmed is never revoked.
    V7BelievesForEver,
    /// P1: no pre-vote; a candidate asks for votes at once.
    P1SkipsPreVote,
    /// C1: all nodes campaign at once, whatever their rank.
    C1IgnoresRank,
    /// C2: an answer to an earlier attempt counts.
    C2CountsStaleReplies,
    /// C2: the time for a vote never increases.
    C2VotesAlike,
    /// E1: the state is not published again in the new term.
    E1SkipsRestamp,
    /// E1: a candidate gives its state a version of the new term before it is elected.
    E1PublishesEarly,
    /// A1: an accepted heartbeat promises nothing.
    A1PromisesNothing,
    /// A1: a heartbeat with a shorter promise ends a longer one.
    A1ShortensPromise,
    /// A2: an older state replaces a newer one.
    A2AdoptsOlder,
    /// K1: one reply is enough for a commit.
    K1CommitsAlone,
    /// L1: the lease counts from the receipt of the reply.
    L1CountsFromReceipt,
    /// L2: the leader continues to act after its lease.
    L2KeepsActing,
    /// R1: a leader steps down when it hears of a higher term.
    R1StepsDown,
    /// R1: a leader never refreshes.
    R1NeverRefreshes,
    /// R1: a leader continues in a term in which a voter promises it nothing.
    R1IgnoresUnpromised,
    /// R2: a leader with a spent epoch never renews.
    R2NeverRenews,
    /// S1: a restarted voter votes at once.
    S1VotesAtOnce,
    /// W1, W3: promotes before the claim is committed.
    W3PromotesUncommitted,
    /// W2: a leader does not wait for a predecessor's fence window.
    W2SkipsFenceWait,
    /// W2: Released of any epoch closes the window.
    W2WithoutEpoch,
    /// W2: a successor regards the predecessor's fence window as closed.
    W2InheritsClosed,
    /// W2: the claim is written before the window is closed.
    W2ClaimsEarly,
    /// W4: promotes when the lease is almost over.
    W4NoMargin,
    /// W5: a drained, paused or held-off node promotes.
    W5PromotesIneligible,
    /// A waiting leader that hands over publishes `None` over another node's claim.
    WaitingErasesForeignClaim,
    /// A handover tells the successor before the demote has ended.
    TakeOverWithoutRelease,
    /// X1: the executor ignores the permit's end.
    X1IgnoresExpiry,
    /// X1: an expired permit is revived by an extension.
    X1RevivesPermit,
    /// X2: the end of the channel does not demote.
    X2OutlivesChannel,
    /// X3: extensions end as soon as a graceful demote begins.
    X3StopsExtending,
    /// X4: a report "idle" about an earlier epoch counts.
    X4AcceptsOldIdle,
    /// X4, 9.13: a leader acts in a term that is not above the epoch known to its executor.
    X4ReusesEpochs,
    /// X5: the executor ignores the marker when it starts.
    X5IgnoresMarker,
    /// X6: Released is sent before the executor has said "idle".
    X6ReleasesEarly,
    /// X6: Released is sent again with the current term.
    X6ResendsCurrentTerm,
    /// V6: a refresh is granted although the promise is to another node.
    V6FromAnybody,
    /// X5: the marker is written after the first effect.
    X5MarksLate,
    /// L2, X1: a lease and a permit are over only when both clocks have reached the end.
    LeaseNeedsBothClocks,
    /// V1: a promise is over as soon as one clock has reached the end.
    PromiseNeedsOneClock,
    /// 9.15: messages of an unknown incarnation count.
    HearsUnknownLives,
    /// 9.15: a member that was never bound counts as its certificate names it.
    CountsUnbound,
    /// 9.16: nothing waits for the disk.
    SendsBeforeDurable,
    /// P < L: promises are shorter than the leases that rest on them.
    PromiseShorterThanLease,
    /// D' < D: a successor waits for only half of the fence window.
    W2WaitsTooShort,
    /// W2: the wait ignores a rho that was raised after the claim.
    W2KeepsSmallRho,
    /// C2: the node's own vote counts before it is on disk.
    C2CountsOwnVoteEarly,
    /// R2: the claim keeps the spent epoch.
    R2KeepsEpoch,
    /// R1: a successful refresh starts a new lease.
    R1ExtendsLease,
    /// A1: the reply does not wait for the term to be durable.
    A1RepliesEarly,
    /// A2: the reply does not wait for the state to be durable.
    A2RepliesEarly,
    /// V3: only the terms of the versions are compared.
    V3IgnoresIndex,
    /// K1: the leader's own copy counts before it is on disk.
    K1CountsOwnCopyEarly,
    /// K2: a boss with a full disk publishes by itself, although no other node could follow it.
    K2WritesToFullDisk,
    /// K3: a node waits for a write for ever, and says that its disk works.
    K3WaitsForDisk,
    /// S1: a restarted voter waits half of what it may have promised.
    S1WaitsHalf,
    /// E1: an elected leader has a lease at once.
    E1AssumesLease,
    /// L1: any voter's acknowledgement is enough.
    L1CountsAnyReply,
    /// L1: a heartbeat counts for a lease that is longer than the promise in it.
    L1ReliesEarly,
    /// L1: a reply in another term counts.
    L1CountsOtherTerms,
    /// W5: a node forgets its own hold-off.
    W5ForgetsHoldOff,
    /// Section 6: a leader binds the new incarnation of a member whose old one is bound.
    RebindsLives,
    /// Section 6: a member that is not bound here is ignored, whatever it brings.
    DeafToUnbound,
    /// M1: the members change although this leader has committed no version.
    M1ChangesUncommitted,
    /// M1: the voters change although the lease still rests on an earlier list.
    M1KeepsOldLease,
    /// M1: a change counts on answers that are older than the order.
    M1TrustsOldAnswers,
    /// M1: a change counts on a record that was last written before the order.
    M1TrustsOldRecord,
    /// M2: the lease rests on a list of voters that is not on disk.
    M2CountsUnwritten,
    /// M2: a node without a vote in its own state gives none to a candidate with a newer one.
    M2AsksOwnList,
    /// M3: a node gets a vote although it promises nothing to the leader.
    M3TakesAnybody,
    /// M4: the leader removes itself.
    M4RemovesItself,
    /// M5: a member with a new state directory keeps its vote.
    M5KeepsVote,
    /// M5: while the list with a new life is written, its promise counts as that of the old life.
    M5CountsNewLife,
    /// M6: a node that was removed is not told.
    M6SaysNothing,
    /// M6: a node is told that it loses its vote before that is committed.
    M6TellsEarly,
    /// M7: the cluster is founded anew although another member is connected.
    M7FoundsBesideOthers,
    /// M7: the next boss waits for no fence window.
    M7ForgetsClaims,
    /// M8: a node that has lost the state of its cluster helps to found another one.
    M8FoundsAnother,
    /// Preference: a leader hands over again and again to a node that cannot win.
    ForgetsTrials,
    /// Preference: a node that is cut off does not say so.
    HidesCutOff,
    /// Preference: failback happens although a switchover set `stay`.
    FailbackIgnoresStay,
    /// H2: the checks of a node do not change its priority.
    H2IgnoresWeights,
    /// H3: a node becomes boss although a check fails or has no result.
    H3PromotesIll,
    /// H3: a boss hands over while a new check has no result.
    H3LeavesWithoutResult,
    /// H4: a boss stays although a check fails and a healthy node is there.
    H4KeepsIllBoss,
    /// H5: a boss stays although its checks put it below another node.
    H5KeepsWorseBoss,
    /// H6: nodes whose checks fail in turn hand over to each other without end.
    H6ForgetsChanges,
    /// G3: a new leader shares out the roles before the others have answered it.
    G3DecidesAtOnce,
    /// G4: the right to act in a role counts from the receipt of the permit.
    G4CountsFromReceipt,
    /// G4: a leader permits members to act in their roles after it has released.
    G4PermitsAfterRelease,
    /// G4: the leader's own right lasts as long as a lease that was earned with a longer L.
    G4RestsOnLongLease,
    /// G4: a member gives its role up within the D of its own state, not that of the permit.
    G4EndsWithOwnFence,
    /// G5: a member goes on in its role although its entry is marked.
    G5IgnoresMark,
    /// G6: a member gets a role before the one that had it has given it up.
    G6GivesAtOnce,
    /// G6: an entry goes with the version that marks it, although no member has seen the mark.
    G6TrustsNextMark,
    /// N1: a write of the record repeats its count and nonce.
    N1RepeatsContent,
    /// N2: the record votes although it has promised another node not to.
    N2VotesWithinPromise,
    /// N2: a promise in the record is over after half of its time.
    N2WaitsHalf,
    /// N3: the record votes for a candidate with an older state than its own.
    N3IgnoresVersion,
    /// N4: a leader writes its promise over a record of a later term.
    N4AcceptsLowerTerm,
    /// N4: after a change to a shorter lease, a short promise replaces the long one in the record.
    N4ShortensPromise,
    /// N5: a promise counts from the answer of the store, not from the request.
    N5CountsFromAnswer,
    /// N5: an answer of the record supports a lease that is as long as its promise.
    N5LeasesForLong,
    /// N5: heartbeats are answered although the promise in the record does not cover them.
    N5AnswersBeyond,
    /// N6: a node does not adopt the newer state in the record.
    N6KeepsOldState,
    /// N8: the record is released while a lease may rest on it.
    N8ReleasesEarly,
    /// N8: the promise of an earlier write counts after the release has left.
    N8CountsOldWrites,
    /// N8: a new proxy releases the record although the lease rests on the answers of the one before.
    N8ForgetsEarlierProxy,
    /// N10: a promise that was lost, and a record that was brought back, go unnoticed.
    N10TrustsTheStore,
    /// N11: a leader that cannot be boss goes on renewing its promise in the record.
    N11KeepsTheRecord,
    /// N11: it gives way at once although it has won alone.
    N11GivesWayAtOnce,
    /// N11: one that has won alone never gives way.
    N11GivesWayOnce,
    /// N12: both servers of a record ask for any term.
    N12SharesTerms,
    /// X7: a demote that has failed is not tried again.
    X7GivesUp,
    /// X7: a new elector reports no effects although some may be active.
    X7ForgetsWhatStands,
    /// X7: a demote that fails again ends like one that an operator has completed by hand.
    X7NeedsNoOperator,
    /// X7: an operator's declaration about another epoch counts.
    X7TrustsAnyEpoch,
    /// X7: an operator's declaration counts before the demote has failed.
    X7TrustsTooEarly,
}
