//! Breaks one rule after the other on the same seeds, and shows which check noticed it. The
//! unbroken election has to pass on that seed.

use std::process::ExitCode;
use std::time::SystemTime;

use election::Mutant;
use simulate::{Broken, Outcome, Summary, Tell, faults_of, regressions, run};

use crate::Arguments;
use crate::many::Worlds;

enum Result {
    Caught,
    Survived,
    /// The unbroken election fails as well.
    NotItsFault,
}

/// After this many worlds the unbroken election has used every rule. A broken rule that no longer
/// decides anything is noticed by that.
const FOR_EVERY_RULE: u64 = 600;

/// Rules about a host that was wrongly confirmed off (V7). The simulator never does that, because a
/// second boss is then the operator's own doing. The members (M1 to M7) change in few worlds, too
/// few to notice each of their mutants in time, and so do checks that fail in turn (H6). No operator
/// errs about a demote by hand (X7). Most mutants of the roles (G3 to G6) need a rare order of events, or
/// cost only time. N10 decides something only if a store breaks its word, and N3's comparison of versions only
/// if a write lands between a pre-vote and its vote. No proxy is replaced while its node leads (N8).
/// The scripts `confirm_alive`, `member_*`,
/// `no_ping_pong`, `demote_again`, `role_*` and `store_*` notice them. A boss that hands over before its
/// first result breaks no property; `boss_without_result` notices that. Nor does one that demotes
/// for a full disk (K2); `full_disk_spared` notices that mutant. No disk hangs for ever (K3), as in `hung_disk`.
const OUTSIDE: [Broken; 33] = [
    Broken::Core(Mutant::V7BelievesForEver),
    Broken::Core(Mutant::W2KeepsSmallRho),
    Broken::Core(Mutant::R1IgnoresUnpromised),
    Broken::Core(Mutant::M1ChangesUncommitted),
    Broken::Core(Mutant::M1KeepsOldLease),
    Broken::Core(Mutant::M1TrustsOldAnswers),
    Broken::Core(Mutant::M1TrustsOldRecord),
    Broken::Core(Mutant::M2CountsUnwritten),
    Broken::Core(Mutant::M2AsksOwnList),
    Broken::Core(Mutant::M3TakesAnybody),
    Broken::Core(Mutant::M4RemovesItself),
    Broken::Core(Mutant::M5KeepsVote),
    Broken::Core(Mutant::M5CountsNewLife),
    Broken::Core(Mutant::M6SaysNothing),
    Broken::Core(Mutant::M6TellsEarly),
    Broken::Core(Mutant::M7FoundsBesideOthers),
    Broken::Core(Mutant::M7ForgetsClaims),
    Broken::Core(Mutant::H3LeavesWithoutResult),
    Broken::Core(Mutant::H6ForgetsChanges),
    Broken::Core(Mutant::G3DecidesAtOnce),
    Broken::Core(Mutant::K2WritesToFullDisk),
    Broken::Core(Mutant::K3WaitsForDisk),
    Broken::Core(Mutant::G4CountsFromReceipt),
    Broken::Core(Mutant::G4PermitsAfterRelease),
    Broken::Core(Mutant::G4RestsOnLongLease),
    Broken::Core(Mutant::G4EndsWithOwnFence),
    Broken::Core(Mutant::G5IgnoresMark),
    Broken::Core(Mutant::G6TrustsNextMark),
    Broken::Core(Mutant::N3IgnoresVersion),
    Broken::Core(Mutant::N8ForgetsEarlierProxy),
    Broken::Core(Mutant::N10TrustsTheStore),
    Broken::Core(Mutant::X7TrustsAnyEpoch),
    Broken::Core(Mutant::X7TrustsTooEarly),
];

pub(crate) fn try_all(arguments: &Arguments) -> ExitCode {
    let unbroken = look(arguments, Broken::Nothing, FOR_EVERY_RULE, None).0.missing(false);
    if !unbroken.is_empty() {
        println!("the unbroken election never exercised {}", unbroken.join(", "));
        return ExitCode::FAILURE;
    }
    let (mut caught, mut bad) = (0, Vec::new());
    for broken in Broken::all() {
        if OUTSIDE.contains(&broken) {
            println!("{:26} is nothing that happens here; a script notices it", broken.name());
            continue;
        }
        match try_one(arguments, broken) {
            Result::Caught => caught += 1,
            Result::Survived => bad.push(format!("{} survives", broken.name())),
            Result::NotItsFault => bad.push(format!("{}: unbroken fails too", broken.name())),
        }
    }
    println!("{caught} noticed, {} not: {}", bad.len(), bad.join(", "));
    if bad.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn try_one(arguments: &Arguments, broken: Broken) -> Result {
    let begun = SystemTime::now();
    let name = broken.name();
    let patience = arguments.patience;
    // The seeds that once failed show the rarest mutants.
    let known = found_before(name).into_iter().chain(regressions());
    let mut known = known.map(|seed| run(seed, faults_of(seed), broken, Tell::Nothing));
    if let Some(outcome) = known.find(|outcome| outcome.violation.is_some()) {
        return tell(broken, &outcome, "a known one");
    }
    let (mut summary, mut failure) = look(arguments, broken, FOR_EVERY_RULE, Some(patience));
    let pairs = broken.needs_store();
    let missing = if failure.is_none() { summary.missing(pairs) } else { Vec::new() };
    let complete = summary.worlds >= FOR_EVERY_RULE;
    if failure.is_none() && missing.is_empty() {
        (summary, failure) = look(arguments, broken, u64::MAX, Some(patience));
    }
    let seconds = begun.elapsed().unwrap_or_default().as_secs_f64();
    let (count, taken) = (summary.worlds, format!("{seconds:.1} s"));
    let Some(outcome) = failure else {
        return if complete && !missing.is_empty() {
            let rules = missing.join(", ");
            println!("{name:26} {count} worlds, {taken}: never exercised: {rules}");
            Result::Caught
        } else {
            println!("{name:26} SURVIVES {count} worlds, {taken}");
            Result::Survived
        };
    };
    tell(broken, &outcome, &format!("{count} worlds, {taken}"))
}

/// Returns the seed of this mutant in `mutants.txt`.
fn found_before(name: &str) -> Option<u64> {
    let seed = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
    include_str!("../mutants.txt").lines().find_map(seed)
}

/// Prints how the mutant was noticed, and checks that the unbroken election passes on the same
/// seed.
fn tell(broken: Broken, outcome: &Outcome, after: &str) -> Result {
    let (name, seed) = (broken.name(), outcome.seed);
    let how = outcome.violation.as_deref().unwrap_or_default();
    println!("{name:26} seed {seed}, {after}: {how}");
    let unbroken = run(seed, faults_of(seed), Broken::Nothing, Tell::Nothing);
    match unbroken.violation {
        None => Result::Caught,
        Some(how) => {
            println!("{name:26} UNBROKEN FAILS on seed {seed}: {how}");
            Result::NotItsFault
        }
    }
}

fn look(
    arguments: &Arguments,
    broken: Broken,
    seeds: u64,
    seconds: Option<u64>,
) -> (Summary, Option<Outcome>) {
    let (from, pairs) = (arguments.from, broken.needs_store());
    Worlds { broken, from, seeds, seconds, pairs, tells: false }.run(arguments.threads)
}
